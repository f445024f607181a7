"""Typing signals, unread mentions, and profiles in lists and push titles."""
import json
import re
import subprocess
import time
import unittest

import client_api
import server as srv
import wkproto
from client_api import Caller
from pushed import Pushed, register, say
from receiver import Receiver
from updates import ROOM, User, b64, edit

OK, NO_MEMBER, NOT_ALLOWED = 1, 3, 11
UNSTORED, RED_DOT = 1, 2
TYPING = '{"type":99,"cmd":"typing"}'
ALL = {"all": 1}


def naming(*uids):
    return json.dumps({"type": 1, "mention": {"uids": uids}})


class Case(srv.Running, unittest.TestCase):
    def start(self, on=True, **options):
        self.server = client_api.serve(self, {"clientApi": {"selfService": on}, "search": {"on": False}, **options})
        self.open_room()

    def open_room(self):
        self.ann = User(self.server, "ann")
        self.ann.ok("/channel", subscribers=["ann", "bob", "cat"])

    def login(self, uid, flag=1):
        client = wkproto.login(self.server.tcp, uid, flag=flag, token=Caller(self.server, uid, flag=flag).token)
        self.addCleanup(client.close)
        return client

    def views(self, uid, **more):
        """The user's conversations by name, from each route that has them."""
        body = {"uid": uid, "login_uid": uid, "msg_count": 1, **more}
        listed = self.ann.ok("/conversation/list", **body)["conversations"]
        body["channels"] = [{key: row[key] for key in ROOM} for row in listed] or [ROOM]
        for asker in self.ann, Caller(self.server, uid, flag=0):
            for route in "list", "retry", "sync", "syncByChannels":
                answer = asker.ok(f"/conversation/{route}", **body)
                yield {row["channel_id"]: row for row in (answer if "sync" in route else answer["conversations"])}


class Typing(Case):
    def type(self, client, channel="room", kind=2):
        return client.say(channel, kind, TYPING, flags=UNSTORED | RED_DOT)["reasonCode"]

    def signals(self, client):
        """How many have come to the room since the last call."""
        self.ann.send("end", header={"no_persist": 1})
        return sum(1 for _ in iter(lambda: client.wait("RECV")["payload"], b"end"))

    def test_one_in_three_seconds_for_a_sender_and_chat(self):
        self.start()
        phone, desk, bob, cat = self.login("ann"), self.login("ann", 2), self.login("bob"), self.login("cat")
        began = time.monotonic()
        self.assertEqual({self.type(client) for client in [phone, desk] * 10}, {OK})
        self.assertTrue(1 <= self.signals(bob) <= 1 + (time.monotonic() - began) / 3)
        self.assertEqual((self.type(cat), self.signals(bob)), (OK, 1))
        self.assertEqual(self.type(phone, "bob", 1), OK)
        self.assertEqual(bob.wait("RECV")["payload"].decode(), TYPING)
        self.assertEqual((self.type(self.login("eve")), self.signals(bob)), (NO_MEMBER, 0))
        srv.wait_for(lambda: self.type(desk) and self.signals(bob))
        self.assertGreater(time.monotonic() - began, 2.9)

    def start_with_hooks(self, on):
        self.hooks = Receiver()
        self.addCleanup(self.hooks.close)
        self.start(on, clients={"newChatsPerHour": 1}, push={"httpAddr": self.hooks.url},
                   webhook={"httpAddr": self.hooks.url, "before_send": {
                       "enabled": True, "http_addr": self.hooks.url, "timeout": "60s", "on_error": "allow"}})
        register(self.server, "cat")
        return self.login("ann")

    def events(self, text):
        return {path.split("event=")[1] for path, _, body, _ in list(self.hooks.requests) if b64(text).encode() in body}

    def test_it_leaves_no_trace(self):
        ann = self.start_with_hooks(True)
        self.assertEqual({self.type(ann), *(self.type(ann, uid, 1) for uid in ("bob", "cat", "dan"))}, {OK})
        self.assertEqual(self.ann.ok("/conversation/list", uid="cat")["conversations"], [])
        self.assertEqual([ann.say(uid, 1, "hello", flags=RED_DOT)["reasonCode"] for uid in ("cat", "bob")], [OK, NOT_ALLOWED])
        ann.say("room", 2, "unstored", flags=UNSTORED)
        srv.wait_for(lambda: len(self.events("hello")) == 4 and len(self.events("unstored")) == 2)
        self.assertEqual(self.events(TYPING), set())

    def test_without_self_service_it_is_any_unstored_message(self):
        ann, bob = self.start_with_hooks(False), self.login("bob")
        self.assertEqual(([self.type(ann) for _ in range(3)], self.signals(bob)), ([OK] * 3, 3))
        self.assertEqual([self.type(ann, uid, 1) for uid in ("cat", "dan")], [OK, NOT_ALLOWED])
        srv.eventually(lambda: self.assertEqual(self.events(TYPING), {"msg.before_send", "msg.offline"}))


class Mentions(Case):
    def expect(self, **wanted):
        for uid, seq in wanted.items():
            self.assertEqual({view.get("room", {}).get("mention_seq") for view in self.views(uid)}, {seq}, uid)

    def test_it_follows_every_change(self):
        self.start()
        ann = self.ann
        plain = say(ann)
        ann.ok("/message/update", **edit(plain, naming("cat")))
        ids = {seq: ann.send(naming("bob", "ann")) for seq in range(2, 10)}
        self.expect(ann=None, bob=2, cat=1)
        for path, body, seq in [("/conversations/read", {"uid": "bob", "message_seq": 2}, 3),
                                ("/conversations/setUnread", {"uid": "bob", "unread": 9}, 2),
                                ("/conversations/clear", {"uid": "bob", "message_seq": 3}, 4),
                                ("/message/revoke", {"message_id": ids[4]}, 5),
                                ("/message/update", edit(ids[5], naming("cat")), 6),
                                ("/message/delete", {"message_seqs": [6]}, 7),
                                ("/conversations/setUnread", {"uid": "ann", "unread": 9}, 7)]:
            ann.ok(path, **body)
            self.expect(ann=None, bob=seq)
        say(User(self.server, "bob"), mention=ALL)
        ann.ok("/channel/subscriber_add", subscribers=["dan"])
        say(ann)
        self.expect(bob=None, cat=1, dan=None)
        say(ann, mention={"uids": ["dan"]}, visibles=["bob"])
        say(ann, mention=ALL, visibles=["bob"])
        ann.send(naming("dan"), header={"sync_once": 1})
        self.expect(bob=13, dan=None)
        ann.send(naming("dan"), expire=1)
        say(ann, mention=ALL)
        srv.eventually(lambda: self.expect(bob=13, dan=15))

    def test_a_hundred_names(self):
        self.start()
        ann, others = self.login("ann"), [f"u{i}" for i in range(99)]
        self.assertEqual(ann.say("room", 2, naming(*others, "bob", "cat"))["reasonCode"], NOT_ALLOWED)
        self.assertEqual(ann.say("room", 2, naming(*others, "bob"))["reasonCode"], OK)
        sent = self.ann.send(naming(*others, "bob", "cat"))
        self.expect(bob=1, cat=None)
        status, answer = self.ann.post("/message/update", **edit(sent, naming(*others, "cat", "bob"), enforce=True))
        self.assertEqual((status, answer["code"]), (403, "content_not_allowed"))
        self.assertIn("mention names more than 100", answer["msg"])

    def test_a_list_does_not_read_the_mentions_of_others(self):
        self.start(api={"metrics": True})

        def rows():
            return int(re.search(r"^wkim_store_rows_read_total (\d+)", self.server.call("GET", "/metrics")[1], re.M)[1])

        def cost():
            before = rows()
            self.assertEqual(self.ann.ok("/conversation/list", uid="bob")["conversations"][0]["mention_seq"], 301)
            return rows() - before

        ann = self.login("ann")
        for _ in range(300):
            ann.send("room", 2, naming("cat"))
        ann.say("room", 2, naming("bob"))
        self.assertLess(min(cost() for _ in range(3)), 30)

    def test_the_field_needs_self_service_and_the_index_level_4(self):
        self.server = self.serve(client_api.OPTIONS, token="manager")
        self.server.stop()
        client_api.open_port(self.server)
        self.server.at_level_2().start()
        self.open_room()
        say(self.ann, mention=ALL)
        subprocess.run([srv.PROGRAM, "upgrade", "-c", self.server.config], check=True, capture_output=True)
        self.assertEqual(self.login("ann").say("room", 2, naming("bob", *map(str, range(200))))["reasonCode"], OK)
        self.expect(bob=None)
        self.server.kill()
        self.server.options["clientApi"]["selfService"] = True
        self.server.write_config()
        self.server.start()
        self.expect(bob=2, cat=None)


if __name__ == "__main__":
    unittest.main()
