#!/usr/bin/env python3
"""Limits and switches an operator sets, each with what clients see and what is counted.

usage: python3 test/api/test_limits.py
"""
import base64
import os
import select
import socket
import subprocess
import time
import unittest

import server as srv
import wkproto
from fields import taken
from limited import NOT_EXIST, RATE_LIMIT, TEXT, WS_CLOSE, Limited, b64, request
from test_websocket import UPGRADE, frame


class Limits(Limited, unittest.TestCase):
    def begin(self, **limits):
        return self.serve({"api": {"metrics": True}, "limits": limits})

    def test_connections_of_one_user(self):
        server = self.begin(maxConnectionsPerUser=2)
        first = self.connack(server, "ann", device="d1")
        self.assertEqual(first[1], 1)
        self.assertEqual(self.connack(server, "ann", device="d2", flag=1)[1], 1)
        self.assertEqual(self.connack(server, "ann", device="d3", flag=2)[1], RATE_LIMIT)
        self.assertEqual(self.connack(server, "bob", device="d3")[1], 1)
        # the same device again replaces its older connection
        self.assertEqual(self.connack(server, "ann", device="d1")[1], 1)
        self.assertEqual(self.limited(server, "user"), 1)
        self.assertIn("limit_reached", server.tail(200))

    def test_connections_of_one_address(self):
        server = self.serve({"api": {"metrics": True}, "limits": {"maxConnectionsPerIp": 3}, "proxyProtocol": {"trusted": []}})
        clients = [self.connack(server, "u%d" % i) for i in range(3)]
        self.assertEqual([c[1] for c in clients], [1, 1, 1])
        self.assertIsNone(self.connack(server, "u4")[1])
        self.assertGreaterEqual(self.limited(server, "ip"), 1)
        clients[0][0].close()
        end = time.monotonic() + 20
        while self.connack(server, "u5")[1] != 1:
            self.assertLess(time.monotonic(), end, "the place of a connection that ended is free again")

    def test_a_listed_proxy_is_not_limited_like_one_client(self):
        for trusted, second in (("127.0.0.1", 1), ("127.0.0.0/8", 1), ("10.9.9.9", None), ("0.0.0.0/0", None)):
            server = self.serve({"limits": {"maxConnectionsPerIp": 1}, "proxyProtocol": {"trusted": [trusted]}})
            srv.eventually(lambda: self.assertEqual(self.connack(server, "u1")[1], 1))
            self.assertEqual(self.connack(server, "u2")[1], second, trusted)
            srv.eventually(lambda: self.assertEqual("proxy_hides_clients" in server.tail(200), second == 1))

    def test_status_names_an_unlisted_proxy_at_the_limit_but_no_public_address(self):
        server = self.serve({"limits": {"maxConnectionsPerIp": 1}, "proxyProtocol": {"trusted": ["127.0.0.1"]}})

        def assert_named(own_address, head, name):
            for uid in "u1", "u2":
                client = self.enterContext(socket.create_connection(server.tcp, source_address=(own_address, 0)))
                client.sendall(head + wkproto.connect_frame(uid, device="d"))
            command = [srv.PROGRAM, "status", "--config", server.config]
            said = rf"(?s): {name} has reached limits.maxConnectionsPerIp.*add it to proxyProtocol.trusted"
            srv.eventually(lambda: self.assertRegex(subprocess.run(command, capture_output=True, text=True, check=False).stdout, said))
        assert_named("127.0.0.9", b"", "127.0.0.9")
        assert_named("127.0.0.1", b"PROXY TCP4 203.0.113.7 10.0.0.1 4711 5100\r\n", "a public address")

    def test_the_address_of_a_proxy_header_counts(self):
        server = self.begin(maxConnectionsPerIp=1)

        def login(uid, source):
            head = ("PROXY TCP4 %s 10.0.0.1 4711 5100\r\n" % source).encode()
            client = wkproto.Client(server.tcp, uid, login=False)
            self.addCleanup(client.close)
            client.raw(head + wkproto.connect_frame(uid, device="d"))
            ack = client.wait("CONNACK")
            return ack and ack["reasonCode"]
        self.assertEqual([login("u1", "10.1.1.1"), login("u2", "10.1.1.2"), login("u3", "10.1.1.1")], [1, 1, None])

    def test_only_a_trusted_proxy_speaks_for_others(self):
        server = self.serve({"proxyProtocol": {"trusted": ["10.9.9.9"]}})
        client = wkproto.Client(server.tcp, "u1", login=False)
        self.addCleanup(client.close)
        client.raw(b"PROXY TCP4 10.1.1.1 10.0.0.1 4711 5100\r\n" + wkproto.connect_frame("u1", device="d"))
        self.assertIsNone(client.wait("CONNACK"))
        self.assertTrue(client.closed.is_set())
        self.assertEqual(self.connack(server, "u1")[1], 1)

    def test_a_message_nobody_could_be_sent_is_refused(self):
        server = self.serve({"disableEncryption": False})
        ann = wkproto.JsonClient(server.tcp, "ann")
        self.addCleanup(ann.close)
        for size, reason in ((780000, 1), (790000, 9)):     # sealed it is a third longer
            answer = ann.call("send", channelId="bob", channelType=1, payload=b64("x" * size))
            self.assertEqual(answer["result"]["reasonCode"], reason, size)
        body = {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": b64("x" * 790000)}
        status, answer = server.post("/message/send", body)
        self.assertEqual(status, 413, answer)

    def test_a_sender_under_ban_hears_of_it_before_its_message_is_opened(self):
        server = self.serve({"disableEncryption": False})
        self.ok(server, "/channel/info", {"channel_id": "ann", "channel_type": 1, "send_ban": 1})
        ann = wkproto.login(server.tcp, "ann", encrypt=True)
        self.addCleanup(ann.close)
        ann.keys = None                                     # neither sealed nor signed
        self.assertEqual(ann.say("bob", 1, "hi")["reasonCode"], 25)
        self.ok(server, "/channel/info", {"channel_id": "ann", "channel_type": 1, "send_ban": 0})
        self.assertEqual(ann.say("bob", 1, "hi")["reasonCode"], 9)

    def test_new_connections_per_second(self):
        server = self.begin(connectRate=5)
        time.sleep(1.1)
        with server.paused():
            clients = [wkproto.Client(server.tcp, "u%d" % i) for i in range(40)]
        acks = [c.wait("CONNACK") for c in clients]
        for c in clients:
            c.close()
        got = [ack and ack["reasonCode"] for ack in acks]
        self.assertGreaterEqual(got.count(1), 5)
        self.assertIn(None, got)
        self.assertGreaterEqual(self.limited(server, "connect"), 1)
        time.sleep(1.1)
        self.assertEqual(self.connack(server, "later")[1], 1)

    def test_sends_of_one_connection_per_second(self):
        server = self.serve({"api": {"metrics": True}, "limit": {"sendPerSecond": 10}}, preset={"tokenAuthOn": False})
        client = wkproto.login(server.tcp, "ann")
        self.addCleanup(client.close)
        with server.paused():
            sent = [client.send("bob", 1, "x") for _ in range(60)]
        acks = [client.wait("SENDACK", clientSeq=n)["reasonCode"] for n in sent]
        self.assertGreaterEqual(acks.count(1), 10)
        self.assertIn(RATE_LIMIT, acks)
        self.assertEqual(self.limited(server, "send"), acks.count(RATE_LIMIT))
        time.sleep(1.1)
        self.assertEqual(client.say("bob", 1, "again")["reasonCode"], 1)

    def test_a_group_must_exist_when_asked_for(self):
        server = self.serve({"channel": {"createIfNoExist": False}})
        body = {"from_uid": "ann", "channel_id": "g", "channel_type": 2, "payload": b64("x")}
        client = wkproto.login(server.tcp, "ann")
        self.addCleanup(client.close)
        self.assertEqual(client.say("g", 2, "x")["reasonCode"], NOT_EXIST)
        self.assertEqual(client.say("bob", 1, "x")["reasonCode"], 1)
        self.assertEqual(server.post("/message/send", dict(body, wait=1)),
                         (404, {"msg": "channel not found", "code": "not_found", "status": 404}))
        self.assertEqual(server.post("/message/send", body)[0], 400)
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["ann"]})
        self.assertEqual(client.say("g", 2, "x")["reasonCode"], 1)
        self.ok(server, "/message/send", dict(body, wait=1))

    def test_a_small_channel_cache_changes_nothing_but_speed(self):
        server = self.serve({"channel": {"cacheCount": 1}, "cluster": {"slotCount": 1}})
        for i in range(60):
            self.ok(server, "/channel", {"channel_id": "g%d" % i, "channel_type": 2, "subscribers": ["ann", "u%d" % i]})
            self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "g%d" % i, "channel_type": 2,
                                              "payload": b64("x")})
        for i in range(60):
            found = self.ok(server, "/conversation/sync", {"uid": "u%d" % i, "msg_count": 1})
            self.assertEqual([c["channel_id"] for c in found], ["g%d" % i])

    def test_without_conversations_none_come_to_exist(self):
        options = {"conversation": {"on": False}}
        server = self.serve(options)
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["ann"]})
        for to, kind in (("ann", 1), ("g", 2)):
            self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": to, "channel_type": kind, "payload": b64("x")})
        self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": "g", "channel_type": 2, "payload": b64("c"),
                                          "header": {"sync_once": 1}})
        for path in ("/conversation/sync", "/conversation/channels"):
            self.assertEqual(self.ok(server, path, taken(path, {"uid": "ann", "msg_count": 5})), [])
        self.assertEqual(self.ok(server, "/conversation/list", {"uid": "ann"})["conversations"], [])
        self.ok(server, "/conversations/clearUnread", {"uid": "ann", "channel_id": "g", "channel_type": 2})
        self.assertEqual(len(self.ok(server, "/channel/messagesync", {
            "login_uid": "ann", "channel_id": "g", "channel_type": 2, "limit": 9})["messages"]), 1)
        self.assertEqual(len(self.ok(server, "/message/sync", {"uid": "ann"})), 1)
        server.stop()
        server.options["conversation"]["on"] = True
        server.write_config()
        server.start()
        self.assertEqual(self.ok(server, "/conversation/sync", {"uid": "ann", "msg_count": 5}), [])

    def test_strangers_of_all_kinds_together_leave_descriptors_to_users(self):
        server = self.serve({**srv.VISITORS, "managerToken": "m", "limits": {"loginTimeout": "60s", "maxConnectionsPerUser": 0}},
                            token="m", files=800)
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        # Clients get 600 descriptors, less those of the server itself, whose number depends on the cores.
        # Strangers may hold 416, and ten are left for files that the server opens for a moment.
        users = 600 - len(os.listdir("/proc/%d/fd" % server.process.pid)) - 416 - 10
        self.assertGreater(users, 0)
        for i in range(300):
            self.opened(server.tcp, request("connect", uid="v%d___vstr" % i), True)
        for _ in range(200):
            self.opened(("127.0.0.1", server.ports["http"]), b"GET /health HTTP/1.1\r\nHost: h\r\n\r\n", True)
        for _ in range(200):
            self.opened(server.tcp)
            self.opened(server.ws)
            self.opened(server.tcp, b'{"a":{}')
        for _ in range(200):                        # refused, and deaf to the goodbye
            self.opened(server.ws, UPGRADE + frame(TEXT, request("connect", uid="nobody", token="x")), True)
        for i in range(users):
            login = request("connect", uid="ann", token="t", deviceFlag=0, deviceId="d%d" % i)
            self.assertIn(b'"reasonCode":1', self.opened(server.tcp, login, True)[1], i)

    def test_json_has_few_values_before_the_login_and_any_number_after_it(self):
        server = self.serve()
        for values, accepted in ((1024, True), (1025, False)):     # method, id, params, uid and x are five
            sock, heard = self.opened(server.tcp, request("connect", uid="u%d" % values, x=[0] * (values - 5)), True)
            self.assertEqual(b'"reasonCode":1' in heard, accepted, heard)
            if accepted:
                sock.sendall(request("send", channelId="bob", channelType=1, payload=[65] * 5000))
                self.assertIn(b'"reasonCode":1', sock.recv(4096))

    def test_a_login_does_not_wait_behind_strangers_that_sent_much(self):
        server = self.serve({"limits": {"loginTimeout": "60s", "shards": 1}})
        heavy = b'{"method":"connect","id":"1","params":{"a":[' + b"{}," * 1000 + b'"' + b"x" * 57000 + b'"]}'
        crowd = [self.opened(server.tcp, heavy)[0] for _ in range(200)]
        srv.eventually(lambda: self.assertGreaterEqual(server.call("GET", "/varz")[1]["in_bytes"], 200 * len(heavy)), 60)
        for sock in crowd:
            sock.sendall(b"}")
        self.assertIn(b'"reasonCode":1', self.opened(server.tcp, request("connect", uid="ann"), True)[1])
        if srv.TIMED:
            self.assertLess(len(select.select(crowd, [], [], 0)[0]), 150)

    def test_a_long_burst_before_a_goodbye_is_stored(self):
        server = self.serve()
        sock, heard = self.opened(server.ws, UPGRADE + frame(TEXT, request("connect", uid="bob")), True)
        while b"reasonCode" not in heard:
            heard += sock.recv(4096) or self.fail("it was closed after %r" % heard)
        sock.sendall(frame(TEXT, request("send", channelId="ann", channelType=1, payload=b64("x"))) * 2000 + WS_CLOSE)
        srv.eventually(lambda: self.assertEqual(
            [c["last_msg_seq"] for c in self.ok(server, "/conversation/sync", {"uid": "ann", "msg_count": 1})], [2000]))
        srv.eventually(lambda: self.assertFalse(server.call("GET", "/connz")[1]["connections"]))

    def test_sends_behind_a_connect_may_go_to_slots_that_are_applied_with_the_login(self):
        """With this webhook each login goes through the log."""
        server = self.serve({"limits": {"shards": 1}, "clients": {"channelTypes": []}, "webhook": {"httpAddr": "http://127.0.0.1:1/"}})
        for first in range(0, 600, 20):
            crowd = [self.opened(server.tcp, request("connect", uid="u%d" % i) + b"".join(
                request("send", channelId="c%d" % k, channelType=6, clientMsgNo="%d" % i, payload="eA==") for k in range(4)))[0]
                for i in range(first, first + 20)]
            for sock in crowd:
                heard = b""
                while heard.count(b'"reasonCode":1') < 5:
                    heard += sock.recv(4096) or self.fail("it was closed after %r" % heard)
                sock.close()

    def test_a_lane_nobody_writes_to_ends_unless_that_is_off(self):
        for timeout, status in (("1500ms", "error"), (0, "open")):
            server = self.serve({"streamCache": {"chunkInactivityTimeout": timeout}})
            self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2,
                                              "payload": b64("x"), "is_stream": 1, "client_msg_no": "s1"})
            event = {"channel_id": "g", "channel_type": 2, "client_msg_no": "s1", "event_type": "stream.delta",
                     "payload": {"kind": "text", "delta": "hel"}}
            self.ok(server, "/message/event", dict(event, event_id="e1"))
            if not timeout:
                time.sleep(4)

            def check():
                message = self.ok(server, "/channel/messagesync", {
                    "login_uid": "ann", "enforce": False, "channel_id": "g", "channel_type": 2, "limit": 1})["messages"][0]
                lane = message["event_meta"]["events"][0]
                self.assertEqual((lane["status"], message["event_meta"]["state"]), (status, "abandoned" if timeout else "open"))
                self.assertEqual(base64.b64decode(message["stream_data"]), b"hel")
            srv.eventually(check)
            if timeout:
                self.assertEqual(server.post("/message/event", dict(event, event_id="e2"))[0], 200)

    def test_the_older_name_of_the_unacked_limit_counts(self):
        server = self.serve({"userMsgQueueMaxSize": 20})
        client = wkproto.login(server.tcp, "ann", ack=False)
        self.addCleanup(client.close)
        for i in range(40):
            server.post("/message/send", {"from_uid": "bob", "channel_id": "ann", "channel_type": 1, "payload": b64("x")})
        self.assertTrue(client.closed.wait(20))


if __name__ == "__main__":
    unittest.main()
