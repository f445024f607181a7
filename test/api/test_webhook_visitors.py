#!/usr/bin/env python3
"""Anybody can be a visitor: what the receiver does not take of them holds up no event of users.

usage: python3 test/api/test_webhook_visitors.py        (build/wkim-server; WKIM_SERVER: another one)
"""
import json
import socket
import threading
import unittest

import grpc_receiver
import server as srv
import wkproto
from receiver import Endpoint, Receiver
from updates import User, b64, edit

PERSON, SERVICE, INFO = 1, 3, 6
CROWD, VISITOR_REQUESTS = 300, 48


class Visitors(srv.Running, unittest.TestCase):
    def setUp(self):
        self.hook = Receiver()
        self.addCleanup(self.hook.close)
        self.hook.refuses = b"poison"
        self.server = self.serve({**srv.VISITORS, "cluster": {"slotCount": 2}, "webhook": {
            "httpAddr": "http://127.0.0.1:%d/hook" % self.hook.port, "workers": 1,
            "msgNotifyEventPushInterval": "20ms"}})

    def login(self, uid):
        if not uid.endswith("___vstr"):
            self.server.post("/user/token", {"uid": uid, "token": "t", "device_flag": 0, "device_level": 1})
        client = wkproto.login(self.server.tcp, uid, token="t")
        self.addCleanup(client.close)
        return client

    def say(self, client, channel, kind, number, **more):
        self.assertEqual(client.say(channel, kind, "x", number=number, **more)["reasonCode"], 1)

    def poison(self):
        """Of each event and in each slot; the numbers of the stored messages."""
        numbers = []
        for i in range(8):
            visitor = self.login("poison-%d-___vstr" % i)
            self.server.post("/channel", {"channel_id": "news-%d" % i, "channel_type": INFO, "subscribers": ["away"]})
            for channel, kind in (("away-%d" % i, PERSON), ("news-%d" % i, INFO)):
                numbers.append("poison-%s" % channel)
                self.say(visitor, channel, kind, numbers[-1])
            self.say(visitor, "away-%d" % i, PERSON, "poison-unstored", flags=1)
        return numbers

    def offline(self):
        return [body["client_msg_no"] for _, body in self.hook.all("msg.offline")]

    def notified(self):
        return [m["client_msg_no"] for m in self.hook.messages()]

    def user_is_told_of(self, uid):
        user = self.login(uid)
        self.say(user, "away", PERSON, uid)
        self.say(user, "away", PERSON, uid + "-unstored", flags=1)
        srv.eventually(lambda: self.assertIn(uid, self.notified()))
        srv.eventually(lambda: self.assertLessEqual({uid, uid + "-unstored"}, set(self.offline())))
        srv.eventually(lambda: self.assertIn(uid, [e.split("-")[0] for e in self.hook.entries()]))

    def test_users_go_on_and_nothing_of_visitors_is_lost(self):
        numbers = self.poison()
        self.user_is_told_of("ann")
        self.server.kill()
        self.server.start()
        self.user_is_told_of("bob")
        self.hook.refuses = None
        srv.eventually(lambda: self.assertLessEqual(set(numbers), set(self.notified())), 70)
        srv.eventually(lambda: self.assertLessEqual(set(numbers), set(self.offline())), 70)
        srv.eventually(lambda: self.assertEqual(len([e for e in self.hook.entries() if "poison" in e]), 16), 70)
        self.assertEqual(sorted(n for n in self.notified() if "poison" in n), sorted(numbers))

    def test_a_channel_of_visitors_and_users_keeps_its_order(self):
        visitor, agent = self.login("guest___vstr"), self.login("agent")
        for channel, kind, answered in (("desk", SERVICE, "desk"), ("agent", PERSON, "guest___vstr")):
            self.say(visitor, channel, kind, "poison-%d" % kind)
            self.say(agent, answered, kind, "answer-%d" % kind)
        srv.eventually(lambda: self.assertTrue(self.hook.messages(accepted=False)))
        self.hook.refuses = None                    # before the refused ones may be overtaken
        srv.eventually(lambda: self.assertEqual(len(self.notified()), 4), 70)
        for kind in (SERVICE, PERSON):
            self.assertEqual([n for n in self.notified() if n.endswith("-%d" % kind)],
                             ["poison-%d" % kind, "answer-%d" % kind])

    def test_on_many_shards_visitors_leave_connections_to_the_receiver(self):
        silent = socket.create_server(("127.0.0.1", 0), backlog=256)
        self.addCleanup(silent.close)
        self.server = self.serve({**srv.VISITORS, "limits": {"shards": 8}, "webhook": {
            "httpAddr": "http://127.0.0.1:%d/" % silent.getsockname()[1], "focusEvents": ["msg.offline"]}})
        visitor, heard = self.login("eve___vstr"), []
        # Pipelined, because more requests go out once the first have waited for 8 s.
        for seq in [visitor.send("away-%d" % i, PERSON, "x") for i in range(CROWD)]:
            self.assertEqual(visitor.wait("SENDACK", clientSeq=seq)["reasonCode"], 1)
        self.say(self.login("ann"), "away", PERSON, "")
        silent.settimeout(20)
        while not heard or b"___vstr" in heard[-1]:
            sock = silent.accept()[0]
            self.addCleanup(sock.close)
            heard.append(b"")
            while b"to_uids" not in heard[-1]:
                heard[-1] += sock.recv(4096) or self.fail("a request was cut off")
        self.assertLessEqual(len(heard), 17)

    def hanging_receiver(self):
        """Its URL, the bodies it got, and the event that it awaits before it answers those of visitors."""
        heard, recovered = [], threading.Event()

        def respond(path, headers, body):
            heard.append(body)
            if b"___vstr" in body:
                recovered.wait(120)
            return 200, {}, b""

        endpoint = Endpoint(respond)
        endpoint.server.socket.listen(256)
        self.addCleanup(endpoint.close)
        self.addCleanup(recovered.set)
        return endpoint.url, heard, recovered

    def crowd(self, **webhook):
        """Makes more requests of visitors than a transport carries at once, as many shards would."""
        self.server = self.serve({**srv.VISITORS, "webhook": {
            "focusEvents": ["msg.offline"], "workers": 1024, "requestTimeout": "120s", **webhook}})
        visitor = self.login("eve___vstr")
        for i in range(CROWD):
            self.say(visitor, "away-%d" % i, PERSON, "")

    def assert_a_user_passes(self, heard):
        self.say(self.login("ann"), "away", PERSON, "")
        srv.eventually(lambda: self.assertEqual(sum(b"___vstr" not in body for body in heard()), 1))
        srv.eventually(lambda: self.assertEqual(len(heard()), VISITOR_REQUESTS + 1))

    def test_visitors_leave_http_connections_to_users(self):
        url, heard, recovered = self.hanging_receiver()
        self.crowd(httpAddr=url)
        self.assert_a_user_passes(lambda: heard)
        recovered.set()
        srv.eventually(lambda: self.assertEqual(len(set(heard)), CROWD + 1))

    def test_visitors_leave_grpc_calls_to_users_and_the_rest_survives_a_stop(self):
        receiver = grpc_receiver.Receiver()
        self.addCleanup(receiver.close)
        receiver.behave = lambda *call: None
        self.crowd(grpcAddr="127.0.0.1:%d" % receiver.port)
        self.assert_a_user_passes(lambda: receiver.bodies("msg.offline", accepted=False))
        self.assertEqual(self.server.stop(), 0)
        receiver.behave = None
        self.server.start()
        srv.eventually(lambda: self.assertEqual(len(set(receiver.bodies("msg.offline"))), CROWD + 1))

    def test_a_request_that_has_waited_carries_the_current_message(self):
        url, heard, recovered = self.hanging_receiver()
        self.crowd(httpAddr=url)
        visitor, edited = self.login("zed___vstr"), range(190, 200)
        for i in range(200):  # enough recalls to take every place, if they kept theirs
            message_id = str(visitor.say("peer-%d" % i, PERSON, "secret")["messageId"])
            chat = User(self.server, "zed___vstr", channel_id="peer-%d" % i, channel_type=PERSON)
            if i in edited:
                chat.ok("/message/update", **edit(message_id, "edited"))
            else:
                chat.ok("/message/revoke", message_id=message_id)
        recovered.set()
        srv.eventually(lambda: self.assertGreaterEqual(len(heard), CROWD + len(edited)))
        self.assertEqual(self.server.stop(), 0)
        self.assertEqual([json.loads(body)["payload"] for body in heard if b"zed___vstr" in body],
                         [b64("edited")] * len(edited))

    def test_a_request_that_times_out_in_the_queue_is_retried(self):
        url, heard, recovered = self.hanging_receiver()
        self.crowd(httpAddr=url, requestTimeout="2s")
        srv.eventually(lambda: self.assertIn("timed out behind other requests", self.server.tail(1000)))
        recovered.set()
        srv.eventually(lambda: self.assertEqual(len(set(heard)), CROWD), 70)


if __name__ == "__main__":
    unittest.main()
