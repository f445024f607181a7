#!/usr/bin/env python3
"""The echo robot of the demo: signs in when a page asks for it, answers word by word as message events.

usage: python3 test/api/test_robot.py        (build/wkim-server; WKIM_SERVER: another one)
"""
import base64
import json
import unittest
import urllib.request

import server as srv
import wkproto

ROBOT = "echo-robot"


def said(text):
    return json.dumps({"type": 1, "content": text})


class Robot(srv.Running, unittest.TestCase):
    def demo(self, **options):
        """A server with the demo; its robot's uid as the page learns it."""
        port = srv.free_ports(1)[0]
        self.page = "http://127.0.0.1:%d" % port
        return self.serve({"demo": {"on": True, "addr": "127.0.0.1:%d" % port}, "disableEncryption": False,
                           "tokenAuthOn": True, **options})

    def ask(self):
        with urllib.request.urlopen(self.page + "/chatdemo/robot", timeout=20) as answer:
            return json.load(answer)["uid"]

    def online(self, server):
        return [one["uid"] for one in server.post("/user/onlinestatus", [ROBOT])[1] or []]

    def connect(self, server, uid, **more):
        server.post("/user/token", {"uid": uid, "token": "t", "device_flag": 0, "device_level": 0})
        client = wkproto.login(server.tcp, uid, token="t", **more)
        self.addCleanup(client.close)
        return client

    def ready(self, **options):
        server = self.demo(**options)
        self.assertEqual(self.ask(), ROBOT)
        srv.eventually(lambda: self.assertEqual(self.online(server), [ROBOT]))
        return server

    def answer(self, client):
        """Its message and the text that the events tell, piece by piece."""
        message = client.wait("RECV", fromUid=ROBOT)
        pieces = []
        while True:
            one = client.wait("EVENT")
            data = json.loads(one["data"])
            self.assertEqual((data["client_msg_no"], data["from_uid"]), (message["clientMsgNo"], ROBOT))
            if one["event"] == "stream.finish":
                return message, pieces
            if one["event"] == "stream.delta":
                pieces.append(data["payload"]["delta"])

    def test_it_is_not_there_before_the_page_asks(self):
        server = self.demo()
        self.assertEqual(self.online(server), [])
        self.assertEqual(self.ask(), ROBOT)
        self.assertEqual(self.ask(), ROBOT)
        srv.eventually(lambda: self.assertEqual(self.online(server), [ROBOT]))

    def test_it_answers_word_by_word(self):
        for sealed in (True, False):
            server = self.ready(disableEncryption=not sealed)
            ann = self.connect(server, "ann", encrypt=sealed)
            ann.say(ROBOT, 1, said("good morning robot"))
            message, pieces = self.answer(ann)
            self.assertEqual(pieces, ["echo:", " good", " morning", " robot"])
            self.assertEqual(json.loads(message["plain"]), {"type": 1, "content": "echo: good morning robot"})
            ann.say(ROBOT, 1, said("你好 👍"))
            self.assertEqual(self.answer(ann)[1], ["echo:", " ", "你", "好", " ", "👍"])
            _, read = server.post("/channel/messagesync", {"login_uid": "ann", "channel_id": ROBOT,
                                                           "channel_type": 1, "limit": 9})
            last = read["messages"][-1]
            self.assertTrue(last["event_meta"]["completed"], last)
            self.assertEqual(base64.b64decode(last["stream_data"]).decode(), "echo: 你好 👍")

    def test_who_writes_much_gets_all_answers(self):
        server = self.ready()
        ann = self.connect(server, "ann", encrypt=True)
        texts = ["number %d" % i for i in range(80)]
        for text in texts:
            ann.send(ROBOT, 1, said(text))
        got = [json.loads(ann.wait("RECV", fromUid=ROBOT)["plain"])["content"] for _ in texts]
        self.assertEqual(sorted(got), sorted("echo: " + t for t in texts))

    def test_what_is_no_text_gets_no_answer_and_does_no_harm(self):
        server = self.ready()
        ann = self.connect(server, "ann", encrypt=True)
        for payload in ("", "{", "[]", "7", '{"type":1}', '{"type":1,"content":7}', '{"type":2,"content":"x"}'):
            ann.say(ROBOT, 1, payload)
        ann.say(ROBOT, 1, said("long " * 3000))
        text = json.loads(ann.wait("RECV", fromUid=ROBOT)["plain"])["content"]
        self.assertEqual(text, "echo: " + "long " * 800 + "…")
        ann.say(ROBOT, 1, said("long " * 4000))     # too long to be parsed
        self.assertEqual(json.loads(ann.wait("RECV", fromUid=ROBOT)["plain"])["content"], "echo: …")

    def test_it_can_be_switched_off(self):
        server = self.demo(**{"demo.robot": False})
        self.assertEqual(self.ask(), "")
        self.assertEqual(self.online(server), [])


if __name__ == "__main__":
    unittest.main()
