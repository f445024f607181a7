"""Live channels as their viewers see them: SUB, delivery, the access rule, slow mode and budgets."""
import json
import socket
import threading
import unittest

import receiver
import server as srv
import test_datasource
import wkproto
from fields import taken
from updates import User, edit, enable_hints

SHOW = {"channel_id": "show", "channel_type": 9}
OK, NOT_OPEN, DENIED, VISITOR, NOT_ALLOWED, BANNED, ACTION, LIMIT, TYPE, DISBANDED = 1, 3, 4, 11, 13, 19, 20, 22, 23, 24
TOO_LONG = 11


class Viewers(srv.Running, unittest.TestCase):
    def start(self, options=None, **channel):
        self.server = self.serve(srv.merged({"disableEncryption": True, "storage": {"sync": False}}, options or {}))
        self.host = User(self.server, "host", **SHOW)
        self.post("/channel", open=1, **channel)

    def post(self, path, **body):
        status, answer = self.server.post(path, {**taken(path, SHOW), **body})
        self.assertEqual(200, status, answer)

    def connect(self, uid, **more):
        client = wkproto.login(self.server.tcp, uid, **more)
        self.addCleanup(client.close)
        return client

    def viewer(self, uid, **more):
        client = self.connect(uid, **more)
        self.assertEqual(OK, client.join("show"))
        return client

    def say(self, client, text="hi", **more):
        return client.say("show", 9, text, **more)["reasonCode"]

    def stalled(self, uid, until):
        client = self.viewer(uid)
        self.addCleanup(until.set)
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        take = client.take
        client.take = lambda one: (until.wait(), take(one))
        return client

    def left(self, client):
        event = json.loads(client.wait("EVENT", event="room_left")["data"])
        self.assertEqual(SHOW, {key: event[key] for key in SHOW})
        return event["reason"]

    def test_only_viewers_receive_and_nobody_counts_as_offline(self):
        hooks = receiver.Receiver()
        self.addCleanup(hooks.close)
        self.start({"webhook": {"httpAddr": hooks.url}, "clients": {"systemContent": True}}, subscribers=["listed", "away"])
        ann, bob, listed = self.viewer("ann"), self.viewer("bob"), self.connect("listed")
        self.assertEqual(OK, ann.join("show"))
        flags = (0, wkproto.NO_PERSIST, wkproto.SYNC_ONCE, 0)
        self.assertEqual([OK] * 4, [self.say(bob, str(i), flags=flag) for i, flag in enumerate(flags)])
        self.assertEqual([b"0", b"1", b"2", b"3"], [ann.wait("RECV", channelId="show")["plain"] for _ in flags])
        self.assertEqual([OK, OK], [ann.join("show", 1), ann.join("show", 1)])
        self.host.send("unseen")
        self.assertEqual(b"unseen", bob.wait("RECV")["plain"])
        self.assertEqual([OK, OK], [ann.join("show"), listed.join("show")])
        self.host.send("last")
        self.assertEqual([b"last"] * 2, [client.wait("RECV")["plain"] for client in (ann, listed)])
        self.post("/channel", open=0)
        self.host.send("closed")
        srv.wait_for(lambda: hooks.all("msg.offline"))
        self.assertEqual(1, len(hooks.all("msg.offline")))

    def test_a_viewer_gets_nothing_from_before_the_join(self):
        self.start()
        for i in range(200):    # a large room, whose messages wait for each other
            self.connect(f"v{i}").sub("show")
        ann = self.connect("ann")
        for _ in range(5):
            self.host.send("before")
            self.assertEqual(OK, ann.join("show"))
            self.host.send("after")
            self.assertEqual((b"after", OK), (ann.wait("RECV")["plain"], ann.join("show", 1)))

    def test_every_sub_is_answered_in_order(self):
        self.start()
        self.post("/channel", channel_id="closed", subscribers=["ann"])
        self.post("/channel", channel_id="banned", open=1, ban=1)
        self.post("/channel", channel_id="gone", open=1, disband=1)
        cases = [("show", 9, 0, OK), ("show", 2, 0, TYPE), ("closed", 9, 0, NOT_OPEN), ("", 9, 0, NOT_OPEN),
                 ("x" * 5000, 9, 0, NOT_OPEN), ("show____cmd", 9, 0, NOT_OPEN), ("banned", 9, 0, BANNED),
                 ("show", 9, 2, ACTION), ("gone", 9, 0, DISBANDED), *[("show", 9, 1, OK)] * 1000, ("show", 9, 0, OK)]
        ann = self.connect("ann")
        with self.server.paused():
            for i, (channel, kind, action, _) in enumerate(cases):
                ann.sub(channel, action, kind, str(i))
        for i, case in enumerate(cases):
            ack = ann.wait("SUBACK")
            self.assertEqual((str(i), *case),
                             tuple(ack[key] for key in ("subNo", "channelId", "channelType", "action", "reasonCode")))

    def test_json_rpc(self):
        self.start()
        ann = wkproto.JsonClient(self.server.tcp, "ann")
        self.addCleanup(ann.sock.close)
        show = {"subNo": "n", "channelId": "show", "channelType": 9}
        self.assertEqual({**show, "action": 0, "reasonCode": OK}, ann.call("subscribe", **show)["result"])
        self.assertEqual(self.host.send("hi"), ann.next()["params"]["messageId"])
        self.assertEqual({**show, "action": 1, "reasonCode": OK}, ann.call("unsubscribe", **show)["result"])
        self.assertEqual(-32602, ann.call("subscribe", channelId=5)["error"]["code"])

    def test_limits_of_a_connection(self):
        self.start()
        ann = self.viewer("ann")
        for i in range(16):
            self.post("/channel", channel_id=str(i), open=1)
        self.assertEqual([OK] * 15 + [LIMIT], [ann.join(str(i)) for i in range(16)])
        self.assertEqual([OK, OK, OK], [ann.join("show"), ann.join("0", 1), ann.join("15")])
        for _ in range(500):
            ann.sub("show")
        self.assertEqual({OK, LIMIT}, {ann.wait("SUBACK")["reasonCode"] for _ in range(500)})
        self.host.send("still watching")
        self.assertTrue(ann.wait("RECV"))

    def test_who_loses_access_is_told(self):
        self.start()
        ann, bob = self.viewer("ann"), self.viewer("bob")
        self.post("/channel", ban=1)
        self.post("/channel/blacklist_add", uids=["bob"])
        self.assertEqual(DENIED, self.left(bob))
        self.post("/channel", ban=0)
        self.assertEqual((DENIED, DENIED), (bob.join("show"), self.say(bob)))
        self.host.send("secret")
        self.assertTrue(ann.wait("RECV"))
        self.assertEqual(1, len(User(self.server, "ann", **SHOW).history(enforce=True)))
        self.assertNotEqual(200, User(self.server, "bob", **SHOW).post("/channel/messagesync", enforce=True)[0])
        self.post("/channel", open=0)
        self.assertEqual(NOT_OPEN, self.left(ann))
        self.post("/channel", open=1)
        self.post("/channel/blacklist_remove", uids=["bob"])
        self.assertEqual(OK, bob.join("show"))
        self.post("/channel/delete")
        self.assertEqual(DISBANDED, self.left(bob))
        self.assertIsNone(bob.wait("RECV", 0))

    def test_the_deny_list_of_a_data_source(self):
        source = test_datasource.Source()
        self.addCleanup(source.close)
        source.group("show", [], deny=["bob"])
        self.start({"datasource": {"addr": source.url, "membersOn": True}})
        ann = self.viewer("ann")
        self.assertEqual(DENIED, self.connect("bob").join("show"))
        self.assertEqual(OK, self.say(self.connect("cy")))
        self.assertTrue(ann.wait("RECV"))
        self.assertEqual((NOT_OPEN, 0), (ann.join("other"), source.count("getBlacklist", "other")))
        source.group("show", [], deny=["ann"])
        self.post("/channel/blacklist_add", uids=["cy"])    # which also empties the cache
        self.assertEqual(DENIED, self.left(ann))

    def test_visitors_watch_and_the_allow_list_limits_senders(self):
        self.start({**srv.VISITORS, "channel": {"history": "joined"}})
        self.post("/user/token", uid="ann", token="t")
        guest, ann = self.viewer("guest___vstr"), self.viewer("ann", token="t")
        self.assertEqual((VISITOR, OK), (self.say(guest), self.say(ann)))
        self.assertEqual("ann", guest.wait("RECV")["fromUid"])
        self.post("/channel/whitelist_add", uids=["host"])
        self.assertEqual(NOT_ALLOWED, self.say(ann))
        self.assertEqual(1, len(User(self.server, "late", **SHOW).history(enforce=True)))

    def test_recalls_and_events_reach_viewers(self):
        self.start()
        ann = self.viewer("ann")
        enable_hints(ann)
        message = self.host.send("oops")
        self.host.ok("/message/revoke", message_id=message)
        self.assertEqual(message, json.loads(ann.wait("EVENT", event="message_updated")["data"])["message_id"])
        self.host.send("stream", client_msg_no="s", is_stream=1)
        self.post("/message/event", from_uid="host", client_msg_no="s", event_id="1", event_type="stream.delta",
                  payload={"kind": "text", "delta": "a"})
        self.assertTrue(ann.wait("EVENT", event="stream.delta"))

    def test_slow_mode(self):
        self.start(slow_mode=3600)
        ann, again, bob = self.connect("ann"), self.connect("ann", flag=1), self.connect("bob")
        self.assertEqual([OK, OK], [self.say(ann, number="1"), self.say(ann, number="1")])
        self.assertEqual([LIMIT] * 3, [self.say(ann, "other", number="1"), self.say(again),
                                       self.say(ann, flags=wkproto.NO_PERSIST)])
        self.assertEqual((OK, OK), (self.say(bob), ann.say("bob", 1, "hi")["reasonCode"]))
        self.host.send("one")
        self.host.send("two")
        self.post("/channel", slow_mode=1)
        self.assertEqual(OK, self.say(ann))
        srv.wait_for(lambda: self.say(ann) == OK)
        self.assertEqual(6, len(self.host.history()))

    def test_a_flood_uses_up_the_budget_of_users_only(self):
        self.start({"limits": {"roomCopiesPerSecond": 1}})
        ann, bob = self.viewer("ann"), self.connect("bob")
        self.assertEqual(OK, self.say(bob))
        srv.wait_for(lambda: self.say(bob) == LIMIT)
        self.host.send("announcement")
        self.assertTrue(ann.wait("RECV", plain=b"announcement"))

    def test_one_long_message_cannot_silence_the_room(self):
        self.start({"limits": {"roomCopiesPerSecond": 1}})
        ann, bob = self.viewer("ann"), self.connect("bob")
        self.assertEqual([TOO_LONG, OK], [self.say(bob, "x" * 32_000), self.say(ann)])  # below the limit of 32 KiB

    def test_a_recall_is_announced_when_edits_have_used_up_the_budget(self):
        self.start({"limits": {"roomCopiesPerSecond": 1}})
        ann = self.viewer("ann")
        enable_hints(ann)
        message = self.host.send("oops")
        for version in range(20):
            self.host.ok("/message/update", **edit(message, str(version), version))
        self.host.ok("/message/revoke", message_id=message)
        self.assertEqual(SHOW, json.loads(ann.wait("EVENT", event="channel_updated")["data"]))

    def test_long_messages_disconnect_no_viewer(self):
        self.start({"limits": {"clientMemory": "8MiB", "shards": 1}})
        reads, bob = threading.Event(), self.connect("bob")
        slow = {f"v{i}": self.stalled(f"v{i}", reads) for i in range(30)}
        for _ in range(10):
            self.host.send("x" * 900_000)
        late = self.viewer("late")
        srv.wait_for(lambda: self.host.send("short") and late.wait("RECV", 1, plain=b"short"))
        reads.set()
        for uid, client in slow.items():
            bob.say(uid, 1, "still there")
            self.assertTrue(client.wait("RECV", channelType=1), uid)

    def test_a_slow_viewer_misses_the_room_but_no_direct_message(self):
        self.start()
        reads = threading.Event()
        slow, bob = self.stalled("slow", reads), self.connect("bob")
        for i in range(200):
            self.host.send("x" * 100_000)
            self.assertEqual(OK, bob.say("slow", 1, str(i))["reasonCode"])
        reads.set()
        for i in range(200):
            self.assertTrue(slow.wait("RECV", channelType=1, messageSeq=i + 1))
        seen = [one["messageSeq"] for one in slow.kept if one.get("channelType") == 9]
        self.assertEqual(sorted(set(seen)), seen)
        self.assertLess(len(seen), 150)
        self.host.send("again")
        self.assertTrue(slow.wait("RECV", plain=b"again"))


if __name__ == "__main__":
    unittest.main()
