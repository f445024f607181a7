#!/usr/bin/env python3
"""Why a message did not arrive, or a client could not log in: what the log says at debug level.

usage: python3 test/api/test_trace.py
"""
import base64
import json
import time
import unittest
import urllib.parse

import receiver
import server as srv
import wkproto
from access import data_source
from manager import ACCOUNTS, Manager, send

SECRET = "not-for-the-log"


def b64(text):
    return base64.b64encode(text.encode()).decode()


def states(trace):
    return [(one["uid"], one["state"]) for one in trace["receivers"]["list"]]


class Trace(srv.Running, unittest.TestCase):
    """GET /message/trace"""

    def ok(self, server, path, body):
        status, answer = server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def trace(self, server, until=None, **query):
        """The story of a message; until: what its receivers must be counted as by then."""
        def look():
            status, answer = server.call("GET", "/message/trace?" + urllib.parse.urlencode(query))
            self.assertEqual(status, 200, answer)
            for state, n in (until or {}).items():
                self.assertEqual(answer["receivers"][state], n, answer)
            return answer
        return srv.eventually(look)

    def client(self, server, uid):
        client = wkproto.login(server.tcp, uid, ack=False)
        self.addCleanup(client.close)
        return client

    def test_a_group_message_by_receiver(self):
        server = self.serve()
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2,
                                     "subscribers": ["ann", "bob", "carl", "dora"]})
        bob, carl, ann = (self.client(server, uid) for uid in ("bob", "carl", "ann"))
        ack = ann.say("g", 2, "hi", number="no-1")
        self.assertEqual(ack["reasonCode"], 1)
        got = bob.wait("RECV")
        bob.recvack(got)
        self.assertIsNotNone(carl.wait("RECV"))     # and says nothing
        for query in ({"client_msg_no": "no-1"}, {"message_id": ack["messageId"]},
                      {"client_msg_no": "no-1", "channel_id": "g", "channel_type": 2}):
            answer = self.trace(server, {"acknowledged": 1, "pushed": 1, "offline": 1, "total": 3}, **query)
            self.assertEqual(answer["message_idstr"], str(ack["messageId"]))
            self.assertEqual((answer["channel_id"], answer["from_uid"], answer["client_msg_no"]),
                             ("g", "ann", "no-1"))
            self.assertEqual((answer["stored"]["message_seq"], answer["stored"]["deleted"]), (1, False))
            self.assertEqual([(r["uid"], r["state"]) for r in answer["receivers"]["list"]],
                             [("carl", "pushed"), ("dora", "offline"), ("bob", "acknowledged")])
            self.assertEqual((answer["refused"], answer["webhooks"]), ([], {"msg.notify": "off", "msg.offline": "off"}))

    def test_a_person_message_and_one_that_is_not_stored(self):
        server = self.serve()
        ann, bob = self.client(server, "ann"), self.client(server, "bob")
        ack = ann.say("bob", 1, "hi", number="no-1")
        bob.recvack(bob.wait("RECV"))
        for query in ({"channel_id": "bob", "login_uid": "ann"}, {"channel_id": "ann@bob"}, {"channel_id": "bob"}):
            answer = self.trace(server, {"acknowledged": 1, "total": 1}, client_msg_no="no-1", channel_type=1, **query)
            self.assertEqual(answer["message_id"], ack["messageId"])
        self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": b64("x"),
                                          "client_msg_no": "no-2", "header": {"no_persist": 1}})
        self.assertIsNotNone(bob.wait("RECV"))
        answer = self.trace(server, {"pushed": 2, "total": 2}, client_msg_no="no-2")  # the API's sender gets it, too
        self.assertIsNone(answer["stored"])

    def test_a_refused_one_says_why(self):
        server = self.serve()
        ann = self.client(server, "ann")
        self.assertEqual(ann.say("g", 2, "hi", number="no-1")["reasonCode"], 3)
        answer = self.trace(server, client_msg_no="no-1")
        self.assertNotIn("stored", answer)
        (row,) = answer["refused"]
        self.assertEqual((row["uid"], row["channel_id"], row["reason"]), ("ann", "g", 3))
        self.assertRegex(row["cause"], "not among the subscribers.*the channel does not exist")
        for _ in range(12):
            last = ann.say("g", 2, "hi", number="no-1")
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["ann"]})
        self.assertEqual(ann.say("g", 2, "hi", number="no-1")["reasonCode"], 1)     # tried again
        answer = self.trace(server, client_msg_no="no-1")
        self.assertEqual((answer["stored"]["message_seq"], len(answer["refused"])), (1, 10))
        self.assertEqual(answer["refused"][-1]["message_id"], last["messageId"])

    def test_what_nobody_knows_is_404_and_says_how_far_back_it_looked(self):
        server = self.serve()
        status, answer = server.call("GET", "/message/trace?client_msg_no=none")
        self.assertEqual(status, 404)
        self.assertRegex(answer["msg"], r"remembered since 20\d\d-\d\d-\d\dT")
        self.assertEqual(server.call("GET", "/message/trace")[0], 400)

    def test_after_a_restart_rows_tell_and_receivers_are_unknown(self):
        server = self.serve()
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["ann", "bob"]})
        self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2,
                                          "client_msg_no": "no-1", "payload": b64("x")})
        self.assertEqual(server.stop(), 0)
        server.start()
        answer = self.trace(server, {"unknown": 1, "total": 1}, client_msg_no="no-1", channel_id="g", channel_type=2)
        self.assertEqual(answer["stored"]["message_seq"], 1)
        self.assertEqual(server.call("GET", "/message/trace?client_msg_no=no-1")[0], 404)

    def test_a_large_group_is_counted_and_its_first_hundred_are_named(self):
        server = self.serve()
        people = ["u%03d" % i for i in range(300)]
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": people})
        clients = [self.client(server, uid) for uid in people[:3]]
        self.ok(server, "/message/send", {"from_uid": "u299", "channel_id": "g", "channel_type": 2,
                                          "client_msg_no": "no-1", "payload": b64("x")})
        for client in clients:
            client.recvack(client.wait("RECV"))
        answer = self.trace(server, {"acknowledged": 3, "offline": 296, "total": 299}, client_msg_no="no-1")
        self.assertEqual([r["uid"] for r in answer["receivers"]["list"]], people[3:103])

    def test_a_webhook_that_was_given_up_says_so(self):
        server = self.serve({"webhook": {"httpAddr": "http://127.0.0.1:%d" % srv.free_ports(1)[0],
                                         "msgNotifyEventPushInterval": "10ms", "msgNotifyEventRetryMaxCount": 1}})
        self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "bob", "channel_type": 1,
                                          "client_msg_no": "no-1", "payload": b64("x")})

        def given_up():
            hooks = self.trace(server, client_msg_no="no-1")["webhooks"]
            self.assertEqual(hooks, {"msg.notify": "given_up", "msg.offline": "given_up"})
        srv.eventually(given_up)

    def test_without_memory_for_it_no_receiver_is_called_offline(self):
        server = self.serve({"limits": {"traceMemory": "0"}})
        ann, bob = self.client(server, "ann"), self.client(server, "bob")
        self.assertEqual(ann.say("bob", 1, "hi", number="no-1")["reasonCode"], 1)
        bob.recvack(bob.wait("RECV"))
        answer = self.trace(server, {"unknown": 1, "total": 1}, client_msg_no="no-1", channel_id="ann@bob", channel_type=1)
        self.assertEqual(answer["stored"]["message_seq"], 1)
        self.assertEqual(server.call("GET", "/message/trace?client_msg_no=no-1")[0], 404)

    def test_a_command_and_a_deleted_message(self):
        server = self.serve()
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["ann", "bob"]})
        for number, header in (("no-1", {}), ("no-2", {"sync_once": 1})):
            self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2, "header": header,
                                              "client_msg_no": number, "payload": b64("x")})
        answer = self.trace(server, {"offline": 1}, client_msg_no="no-2", channel_id="g", channel_type=2)
        self.assertEqual((answer["stored"]["deleted"], answer["client_msg_no"]), (False, "no-2"))
        self.ok(server, "/message/delete", {"channel_id": "g", "channel_type": 2, "client_msg_nos": ["no-1"]})
        answer = self.trace(server, {"offline": 1, "total": 1}, client_msg_no="no-1")
        self.assertEqual(states(answer), [("bob", "offline")])
        self.assertEqual((answer["stored"]["message_seq"], answer["stored"]["deleted"]), (1, True))

    def test_the_sender_of_a_message_without_a_row_is_not_offline(self):
        server = self.serve()
        send(server, "ann", "bob", "x", kind=1, client_msg_no="deleted")
        self.ok(server, "/message/delete", {"channel_id": "ann@bob", "channel_type": 1, "client_msg_nos": ["deleted"]})
        send(server, "ann", "bob", "x", kind=1, client_msg_no="unstored", header={"no_persist": 1})
        for number in ("deleted", "unstored"):
            self.assertEqual(states(self.trace(server, client_msg_no=number)), [("bob", "offline")])

    def test_who_joined_later_is_not_offline_and_who_left_is_counted(self):
        server = self.serve()
        group = {"channel_id": "g", "channel_type": 2}
        self.ok(server, "/channel", {**group, "subscribers": ["ann", "bob", "gone"]})
        gone = self.client(server, "gone")
        kinds = {"stored": {}, "deleted": {}, "command": {"sync_once": 1}, "unstored": {"no_persist": 1}}
        for number, header in kinds.items():
            send(server, "ann", "g", "x", client_msg_no=number, header=header)
            self.assertIsNotNone(gone.wait("RECV"))
        self.ok(server, "/message/delete", {**group, "client_msg_nos": ["deleted"]})
        sent_s = time.time()
        srv.wait_for(lambda: time.time() > sent_s + 0.02, 5, "a later time of joining")
        self.ok(server, "/channel/subscriber_add", {**group, "subscribers": ["abel"]})
        self.ok(server, "/channel/subscriber_remove", {**group, "subscribers": ["gone"]})
        for number in kinds:
            answer = self.trace(server, {"total": 2, "offline": 1, "pushed": 1, "joined_later": 1}, client_msg_no=number)
            self.assertEqual(states(answer), [("bob", "offline"), ("abel", "joined_later")], number)
        send(server, "ann", "g", "x", client_msg_no="next")
        self.assertEqual(states(self.trace(server, client_msg_no="next")), [("abel", "offline"), ("bob", "offline")])
        self.assertEqual(server.stop(), 0)
        server.start()
        answer = self.trace(server, client_msg_no="stored", **group)
        self.assertEqual(states(answer), [("bob", "unknown"), ("abel", "joined_later")])

    def test_members_of_a_data_source_are_offline_only_if_they_are_on_record(self):
        options, lists = data_source(self)
        server = self.serve({"datasource": options})
        self.ok(server, "/channel", {"channel_id": "large", "channel_type": 2, "large": 1})
        for channel, state in (("small", "offline"), ("large", "unknown")):
            lists["getSubscribers", channel] = ["ann", "bob"]
            send(server, "ann", channel, "x", client_msg_no=channel)
            self.assertEqual(states(self.trace(server, client_msg_no=channel)), [("bob", state)])

    def test_a_webhook_is_queued_while_its_receiver_is_away_then_done(self):
        port, = srv.free_ports(1)
        server = self.serve({"webhook": {"httpAddr": "http://127.0.0.1:%d" % port,
                                         "msgNotifyEventPushInterval": "10ms"}})
        self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "bob", "channel_type": 1,
                                          "client_msg_no": "no-1", "payload": b64("x")})
        answer = self.trace(server, {"offline": 1}, client_msg_no="no-1")
        self.assertEqual(answer["webhooks"], {"msg.notify": "queued", "msg.offline": "queued"})
        self.addCleanup(receiver.Receiver(port).close)

        def done():
            hooks = self.trace(server, client_msg_no="no-1")["webhooks"]
            self.assertEqual(hooks, {"msg.notify": "done", "msg.offline": "done"})
        srv.eventually(done, 60)


class Support(srv.Running, unittest.TestCase):
    """What the manager API tells somebody who looks into a complaint."""

    def start(self, **options):
        self.server = self.serve({"cluster": {"slotCount": 4}, **ACCOUNTS, **options})
        self.admin = Manager([self.server], "admin")

    def api(self, path, **body):
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def client(self, uid):
        client = wkproto.login(self.server.tcp, uid)
        self.addCleanup(client.close)
        return client

    def test_a_refused_send_is_found_by_its_sender_with_the_block_behind_it(self):
        self.start()
        ann, eve = self.client("ann"), self.client("eve")
        self.assertEqual(self.admin.get("channel/blocks", channel_id="ann@bob")["items"], [])
        self.api("/user/block", login_uid="bob", uids=["ann"])
        self.assertEqual(ann.say("g", 2, SECRET)["reasonCode"], 3)
        self.assertEqual(eve.say("g", 2, SECRET)["reasonCode"], 3)
        ack = ann.say("bob", 1, SECRET)
        found = self.admin.get("refusals", from_uid="ann")
        self.assertEqual([(r["channel_id"], r["reason"]) for r in found["items"]], [("bob", 4), ("g", 3)])
        self.assertEqual((found["total"], found["unreachable"]), (2, []))
        self.assertEqual(found["items"][0]["message_id"], str(ack["messageId"]))
        self.assertLessEqual(found["known_since_ms"], found["items"][1]["at_ms"])
        newest = self.admin.get("refusals", from_uid="ann", limit=1)
        self.assertEqual((newest["items"], newest["total"]), (found["items"][:1], 2))
        self.assertEqual(self.admin.get("refusals", from_uid="an")["items"], [])
        for pair in ("ann@bob", "bob@ann"):
            (block,) = self.admin.get("channel/blocks", channel_id=pair)["items"]
            self.assertEqual((block["uid"], block["blocked_uid"]), ("bob", "ann"))
        for path, query in (("refusals", {}), ("refusals", {"from_uid": "ann", "limit": "x"}),
                            ("channel/blocks", {"channel_id": "ann"})):
            self.assertEqual(self.admin.call("GET", path, **query)[0], 400, query)

    def test_refusals_are_filtered_and_paged(self):
        self.start()
        ann = self.client("ann")
        self.api("/user/block", login_uid="bob", uids=["ann"])
        ann.say("bob", 1, "x")
        for i in range(30):
            ann.say(f"g{i}", 2, "x")
        everything = self.admin.get("refusals", from_uid="ann", limit=100)["items"]
        self.assertEqual([r["channel_id"] for r in everything], [*(f"g{i}" for i in range(29, -1, -1)), "bob"])
        for limit in (1, 7):
            self.assertEqual(self.admin.column("channel_id", "refusals", from_uid="ann", limit=limit),
                             [r["channel_id"] for r in everything])
        oldest = everything[-1]
        for query in ({"channel_id": "bob"}, {"channel_id": "bob@ann"}, {"channel_type": 1}, {"message_id": oldest["message_id"]},
                      {"channel_type": 1, "since_ms": oldest["at_ms"], "until_ms": oldest["at_ms"]}):
            found = self.admin.get("refusals", from_uid="ann", **query)
            self.assertEqual((found["items"], found["total"]), ([oldest], 1), query)
        for query in ({"until_ms": oldest["at_ms"] - 1}, {"since_ms": everything[0]["at_ms"] + 1}, {"client_msg_no": "other"}):
            self.assertEqual(self.admin.get("refusals", from_uid="ann", **query)["items"], [], query)
        self.assertEqual(self.admin.call("GET", "refusals", from_uid="ann", cursor="AAAA")[0], 400)

    def test_a_trace_gives_the_cause_in_a_direct_chat(self):
        def cause(uid):
            (entry,) = self.admin.get("message/trace", client_msg_no=uid)["receivers"]["list"]
            return entry["state"], entry.get("cause")
        for records_sign_ins in (True, False):
            self.start(tokenAuthOn=records_sign_ins)
            for uid in ("away", "banned", "reader", "typo"):
                if uid != "typo":
                    self.api("/user/token", uid=uid, token="t")
                self.api("/message/send", from_uid="ann", channel_id=uid, channel_type=1, client_msg_no=uid, payload="eA==")
            self.server.settle()
            self.admin.post("user/ban", uid="banned", banned=True)
            self.api("/conversations/clearUnread", uid="reader", channel_id="ann", channel_type=1)
            self.assertEqual([cause(uid) for uid in ("away", "banned", "reader", "typo")],
                             [("offline", why) for why in (None, "banned", "read", "unknown_uid" if records_sign_ins else None)])

    def test_old_refusals_make_room_and_the_answer_says_so(self):
        self.start()
        ann, eve = self.client("ann"), self.client("e" * 600)
        ann.say("g", 2, "x")
        (old,) = self.admin.get("refusals", from_uid="ann")["items"]
        for _ in range(300):
            self.assertEqual(eve.say("g" * 600, 2, "x")["reasonCode"], 3)
        self.assertEqual(self.admin.get("refusals", from_uid="ann")["items"], [])
        found = self.admin.get("refusals", from_uid="e" * 600)
        self.assertEqual(len(found["items"]), 20)
        self.assertIn(found["total"], range(200, 300))
        self.assertGreaterEqual(found["known_since_ms"], old["at_ms"])

    def test_a_user_is_known_by_any_sign_and_shows_who_may_write(self):
        self.start()
        self.api("/user/token", uid="token", token="t")
        self.api("/profile/set", uid="named", name="N")
        self.api("/user/privacy", login_uid="private", who_may_write="known")
        self.client("online")
        send(self.server, "writer", "reader", "x", kind=1)
        for uid in ("token", "named", "private", "online", "writer", "reader"):
            srv.eventually(lambda uid=uid: self.assertTrue(self.admin.get("user", uid=uid)["known"], uid))
        self.assertEqual(self.admin.get("user", uid="private")["who_may_write"], "known")
        self.assertEqual(len(self.admin.get("user", uid="token")["devices"]), 1)
        typo = self.admin.get("user", uid="tokne")
        self.assertEqual(typo, {"uid": "tokne", "slot": typo["slot"], "known": False, "banned": False, "devices": [],
                                "send_banned": False, "who_may_write": "everyone", "allowlist_only": False,
                                "lists_in_data_source": False, "erasure_keeps_reports": True})
        self.assertTrue(self.admin.call("POST", "user/erase", uid="token")[1]["keeps_reports"])

    def test_settings_that_change_who_may_write_and_what_an_erasure_keeps(self):
        self.start(whitelistOffOfPerson=False, retention={"keepAbuseRecords": False}, datasource=data_source(self)[0])
        user = self.admin.get("user", uid="ann")
        self.assertEqual((user["allowlist_only"], user["lists_in_data_source"], user["erasure_keeps_reports"]),
                         (True, True, False))
        self.assertEqual(self.admin.get("channel/blocks", channel_id="ann@bob"), {"items": [], "lists_in_data_source": True})
        self.assertFalse(self.admin.call("POST", "user/erase", uid="ann")[1]["keeps_reports"])

    def test_a_group_is_found_by_its_name_and_shows_its_url(self):
        self.start()
        club = self.api("/group/create", login_uid="ann", name="Hiking Club 登山", uids=["bob"])["channel_id"]
        self.api("/channel", channel_id="order", channel_type=2, subscribers=["ann"])
        self.api("/group/settings", channel_id="order", url="https://shop.example.com/17")
        self.api("/profile/set", uid="ann", name="Hiking Ann")
        for text, found in (("hiking", [club]), ("ing Cl", [club]), ("登山", [club]), ("ord", ["order"]), ("sailing", [])):
            self.assertEqual(self.admin.column("channel_id", "channels", q=text), found, text)
        self.assertEqual(self.admin.get("channel", channel_id="order", channel_type=2)["url"], "https://shop.example.com/17")
        self.assertNotIn("url", self.admin.get("channel", channel_id=club, channel_type=2))


class Refusals(srv.Running, unittest.TestCase):
    def lines(self, server, event, **fields):
        """Log lines of the event with these fields, as soon as there are any."""
        def look():
            found = []
            for line in (server.root / "logs" / "info.log").read_text().splitlines():
                row = json.loads(line)
                if row["msg"] == event and all(str(row.get(k)) == str(v) for k, v in fields.items()):
                    found.append(row)
            self.assertTrue(found, "no %s with %s\n%s" % (event, fields, server.tail(40)))
            return found
        return srv.eventually(look)

    def one(self, server, event, **fields):
        found = self.lines(server, event, **fields)
        self.assertEqual(len(found), 1, found)
        return found[0]

    def ok(self, server, path, body):
        status, answer = server.post(path, body)
        self.assertEqual(status, 200, (path, answer))

    def debug(self, **more):
        return self.serve(dict({"logger": {"level": 1}}, **more))

    def test_every_refused_send_says_why_whatever_it_came_by(self):
        server = self.debug(whitelistOffOfPerson=False)
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["bob"]})
        self.ok(server, "/channel/blacklist_add", {"channel_id": "bob", "channel_type": 1, "uids": ["ann"]})
        ann = wkproto.login(server.tcp, "ann")
        self.addCleanup(ann.close)
        self.assertEqual(ann.say("g", 2, SECRET)["reasonCode"], 3)
        line = self.one(server, "send_refused", uid="ann", channel="g")
        self.assertEqual((line["type"], line["reason"], line["name"]), (2, 3, "ReasonSubscriberNotExist"))
        self.assertIn("not among the subscribers", line["cause"])
        self.assertEqual(ann.say("bob", 1, SECRET)["reasonCode"], 4)
        self.assertIn("deny list of the receiver", self.one(server, "send_refused", channel="bob")["cause"])
        self.assertEqual(ann.say("carl", 1, SECRET)["reasonCode"], 13)
        self.assertIn("whitelistOffOfPerson", self.one(server, "send_refused", channel="carl")["cause"])
        self.assertEqual(ann.say("a@b", 2, SECRET)["reasonCode"], 16)
        self.assertIn("reserved", self.one(server, "send_refused", channel="a@b")["cause"])

        dora = wkproto.JsonClient(server.tcp, "dora")
        self.addCleanup(dora.close)
        answer = dora.call("send", channelId="g", channelType=2, payload=b64(SECRET))
        self.assertEqual(answer["result"]["reasonCode"], 3)
        self.one(server, "send_refused", uid="dora", channel="g", reason=3)

        self.ok(server, "/channel/info", {"channel_id": "g", "channel_type": 2, "ban": 1})
        status, _ = server.post("/message/send", {"from_uid": "eve", "channel_id": "g", "channel_type": 2,
                                                  "client_msg_no": "no-1", "payload": b64(SECRET)})
        self.assertEqual(status, 400)
        line = self.one(server, "send_refused", uid="eve", client_msg_no="no-1")
        self.assertEqual((line["reason"], line["cause"]), (19, "the channel has the flag ban"))
        status, _ = server.post("/message/send", {"channel_id": "g", "channel_type": 2})
        self.assertEqual(status, 400)
        self.one(server, "http_refused", route="/message/send", status=400)
        text = (server.root / "logs" / "info.log").read_text()
        self.assertNotIn(SECRET, text)
        self.assertNotIn(b64(SECRET), text)

    def test_every_refused_login_says_why(self):
        server = self.debug(tokenAuthOn=True)
        self.ok(server, "/user/token", {"uid": "ann", "token": "right", "device_flag": 0, "device_level": 1})
        self.ok(server, "/user/token", {"uid": "bob", "token": "right", "device_flag": 0, "device_level": 1})
        self.ok(server, "/channel/info", {"channel_id": "bob", "channel_type": 1, "ban": 1})
        for uid, token, flag, reason, cause in (("ann", SECRET, 0, 2, "another token"),
                                                ("ann", "right", 1, 2, "no token was set"),
                                                ("carl", "", 0, 2, "sent no token"),
                                                ("bob", "right", 0, 19, "flag ban"),
                                                ("____system", "", 0, 2, "system account")):
            client = wkproto.Client(server.tcp, uid, token=token, flag=flag)
            self.addCleanup(client.close)
            self.assertEqual(client.wait("CONNACK")["reasonCode"], reason, uid)
            line = self.one(server, "login_refused", uid=uid, device_flag=flag)
            self.assertEqual(line["reason"], reason)
            self.assertIn(cause, line["cause"])
        client = wkproto.Client(server.tcp, "x@y")
        self.addCleanup(client.close)
        self.assertIsNone(client.wait("CONNACK"))
        self.assertIn("closed without a CONNACK", self.one(server, "login_refused", uid="x@y")["cause"])
        client = wkproto.Client(server.tcp, "", login=False)
        self.addCleanup(client.close)
        client.raw(b'{"jsonrpc":"2.0","method":"connect","params":{"token":"%s"' % SECRET.encode() + b"}}}]")
        client.wait("CLOSED")
        self.one(server, "input_refused")
        self.assertNotIn(SECRET, (server.root / "logs" / "info.log").read_text())

    def test_nothing_is_said_at_other_levels(self):
        server = self.serve()
        ann = wkproto.login(server.tcp, "ann")
        self.addCleanup(ann.close)
        self.assertEqual(ann.say("nobodys", 2, "x")["reasonCode"], 3)
        self.assertEqual(server.stop(), 0)
        self.assertNotIn("send_refused", (server.root / "logs" / "info.log").read_text())


if __name__ == "__main__":
    unittest.main()
