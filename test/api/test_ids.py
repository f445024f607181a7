#!/usr/bin/env python3
"""Ids of users and channels: how long they may be, which names are refused, and that no id stops a slot.

usage: python3 test/api/test_ids.py
"""
import base64
import unittest

import server as srv
import wkproto

CHANNEL_MAX, USER_MAX = 4089, 2044
SUFFIX = "____cmd"
WRONG_CHANNEL = 16
GROUP, PERSON = 2, 1


class Lengths(srv.Running, unittest.TestCase):
    def writes(self, server, name, kind):
        """Every route that keeps something for a channel."""
        one, users = {"channel_id": name, "channel_type": kind}, ["u1", "u" * (USER_MAX + 1), "u" * 4096]
        payload = base64.b64encode(b"x").decode()
        for path, more in (
                ("/channel", {"subscribers": ["u1"]}), ("/channel/info", {"large": 0}),
                ("/channel/subscriber_add", {"subscribers": users}), ("/channel/subscriber_remove", {"subscribers": users}),
                ("/channel/whitelist_add", {"uids": users}), ("/channel/whitelist_set", {"uids": users}),
                ("/channel/whitelist_remove", {"uids": users}), ("/channel/blacklist_add", {"uids": users}),
                ("/channel/blacklist_set", {"uids": users}), ("/channel/blacklist_remove", {"uids": users}),
                ("/message/send", {"from_uid": "u1", "payload": payload}),
                ("/message/send", {"from_uid": "u1", "payload": payload, "header": {"sync_once": 1}}),
                ("/message/send", {"from_uid": "u" * 4096, "payload": payload}),
                ("/message/event", {"client_msg_no": "n" * 4096, "event_id": "e", "event_type": "stream.close",
                                    "event_key": "k" * 4096, "payload": {}}),
                ("/message/cmd/bind", {"uid": "u1"}),
                ("/conversations/clearUnread", {"uid": "u1", "enforce": False}), ("/conversations/delete", {"uid": "u1"}),
                ("/messages/retention", {"through_seq": 1}), ("/channel/delete", {})):
            status, answer = server.post(path, dict(one, **more))
            long = len(name.removesuffix(SUFFIX)) > CHANNEL_MAX or "u" * (USER_MAX + 1) in str(more)
            self.assertIn(status, (400, 404, 413) if long else (200, 400, 404, 413), (path, kind, len(name), answer))

    def test_no_id_stops_a_slot(self):
        server = self.serve({"event": {"allowOrphan": True}, "cluster": {"slotCount": 1}, "clients": {"channelTypes": []}})
        client = wkproto.login(server.tcp, "u1")
        ids = []
        for length in (USER_MAX, USER_MAX + 1, CHANNEL_MAX - 7, CHANNEL_MAX - 2, CHANNEL_MAX, CHANNEL_MAX + 1, 4096):
            ids += ["i" * length, "i" * (length - len(SUFFIX)) + SUFFIX]
        for name in ids:
            for kind in (PERSON, GROUP, 3, 8, 10, 11):
                client.say(name, kind, b"x")
                self.writes(server, name, kind)
        self.assertTrue(client.ping())
        client.close()
        for again in range(2):
            client = wkproto.login(server.tcp, "u1")
            self.assertEqual(client.say("info", 6, b"x")["reasonCode"], 1)
            client.close()
            if not again:
                server.kill()
                server.start()

    def test_the_longest_names_work(self):
        server = self.serve()
        long = "u" * USER_MAX
        a, b = wkproto.login(server.tcp, long), wkproto.login(server.tcp, "v" * USER_MAX)
        self.assertEqual(a.say("v" * USER_MAX, PERSON, b"hello")["reasonCode"], 1)
        self.assertEqual(b.wait("RECV")["plain"], b"hello")
        self.assertEqual(a.say("v" * (USER_MAX + 1), PERSON, b"x")["reasonCode"], WRONG_CHANNEL)
        self.assertEqual(server.post("/channel", {"channel_id": "g" * CHANNEL_MAX, "channel_type": GROUP,
                                                  "subscribers": [long]})[0], 200)
        self.assertEqual(a.say("g" * CHANNEL_MAX, GROUP, b"x")["reasonCode"], 1)
        status, answer = server.post("/channel", {"channel_id": "g" * (CHANNEL_MAX + 1), "channel_type": GROUP})
        self.assertEqual((status, "ids of channels %d" % CHANNEL_MAX in answer["detail"]), (413, True))
        a.close()
        b.close()


class Names(srv.Running, unittest.TestCase):
    """A name never means somebody else's channel."""

    def connack(self, server, uid):
        client = wkproto.Client(server.tcp, uid)
        self.addCleanup(client.close)
        ack = client.wait("CONNACK")
        return ack and ack["reasonCode"]

    def refused(self, server, path, body, text):
        status, answer = server.post(path, body)
        self.assertEqual((status, text in answer["msg"]), (400, True), (path, answer))

    def test_a_visitor_cannot_pass_for_a_user_where_a_nul_ends_names(self):
        self.assertEqual(self.connack(self.serve(), "ann\0___vstr"), 2)

    def test_clients_give_no_name_that_a_back_end_cannot_write(self):
        """JSON would show it as another name, and a kick or a ban of that one would hit nobody."""
        server = self.serve()
        eve = wkproto.login(server.tcp, "eve")
        self.addCleanup(eve.close)
        for name in (b"ann\0", b"ann\xff", b"\xc0\xaf", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"a|\xe4\xb8"):
            self.assertEqual(self.connack(server, name), 2, name)
            self.assertEqual(self.connack(server, name + b"___vstr"), 2, name)
            for kind in (PERSON, GROUP, 3, 6, 10, 11):
                self.assertEqual(eve.say(name, kind, b"x")["reasonCode"], WRONG_CHANNEL, (name, kind))

    def test_no_name_of_a_client_passes_for_positions_in_other_channels(self):
        """Its receiver would tell it in last_msg_seqs, and get no more of the group."""
        server = self.serve()
        eve = wkproto.login(server.tcp, "eve")
        self.addCleanup(eve.close)
        self.assertEqual(self.connack(server, "group:2:999|x___vstr"), 2)
        self.assertEqual(eve.say("ann|a:1:1|group", 3, b"x")["reasonCode"], WRONG_CHANNEL)
        for name in ("a:1|b", "a|b:1:2", "a:1:x|b", "a::1|b", "a:1:|b", "1:2|b"):
            self.assertEqual(self.connack(server, name), 1, name)

    def test_a_back_end_gets_rid_of_a_visitor_by_the_name_it_is_shown(self):
        server = self.serve()

        def ok(path, **body):
            status, answer = server.post(path, body)
            self.assertEqual(status, 200, (path, body, answer))
            return answer

        def conversations():
            return [c["channel_id"] for c in ok("/conversation/sync", uid="ann", msg_count=1)]

        for odd in (" a", "\t\n", "\x01\x7f", '"\\', "%41+", "a|b:c,d", "<\u2028", "\ufffd", "\uffff", "客😀"):
            uid = odd + "___vstr"
            visitor = wkproto.login(server.tcp, uid)
            self.addCleanup(visitor.close)
            self.assertEqual(visitor.say("ann", PERSON, b"x")["reasonCode"], 1)
            srv.eventually(lambda: self.assertEqual(conversations(), [uid]))
            ok("/channel/blacklist_add", channel_id="ann", channel_type=PERSON, uids=[uid])
            self.assertEqual(visitor.say("ann", PERSON, b"x")["reasonCode"], 4, uid)
            ok("/conversations/delete", uid="ann", channel_id=uid, channel_type=PERSON)
            self.assertEqual(conversations(), [])
            shown = [c for c in server.call("GET", "/connz")[1]["connections"] if c["uid"] == uid]
            ok("/conn/kick", uid=uid, conn_id=shown[0]["id"])
            self.assertIsNotNone(visitor.wait("DISCONNECT"), uid)
            ok("/channel/info", channel_id=uid, channel_type=PERSON, ban=1)
            self.assertEqual(self.connack(server, uid), 19, uid)

    def test_who_is_denied_finds_no_other_way(self):
        server = self.serve()
        self.assertEqual(server.post("/channel/blacklist_add", {"channel_id": "bob", "channel_type": PERSON,
                                                                "uids": ["eve"]})[0], 200)
        bob, eve = wkproto.login(server.tcp, "bob"), wkproto.login(server.tcp, "eve")
        self.addCleanup(bob.close)
        self.addCleanup(eve.close)
        self.assertEqual(eve.say("bob", PERSON, b"x")["reasonCode"], 4)
        for name in ("bob" + SUFFIX, "bob@eve", "eve@bob", "eve@bob" + SUFFIX, SUFFIX):
            for kind in (PERSON, GROUP, 3, 8, 10, 11):
                self.assertEqual(eve.say(name, kind, b"x")["reasonCode"], WRONG_CHANNEL, (name, kind))
        json = wkproto.JsonClient(server.tcp, "eve2", deviceFlag=1)
        self.addCleanup(json.close)
        answer = json.call("send", channelId="bob" + SUFFIX, channelType=PERSON, payload="eA==", clientMsgNo="n")
        self.assertEqual(answer["result"]["reasonCode"], WRONG_CHANNEL, answer)
        self.assertTrue(bob.ping())
        self.assertIsNone(bob.wait("RECV", 0.2))

    def test_nobody_has_a_name_that_is_a_channel(self):
        server = self.serve()
        self.assertEqual(self.connack(server, "bob" + SUFFIX), 2)
        self.assertEqual(self.connack(server, "u" * (USER_MAX + 1)), 2)
        self.assertIsNone(self.connack(server, "a@b"))
        wrong, kind = "g" + SUFFIX, {"channel_type": GROUP}
        self.refused(server, "/user/token", {"uid": "bob" + SUFFIX, "token": "t"}, SUFFIX)
        self.refused(server, "/user/token", {"uid": "a@b", "token": "t"}, "reserved")
        for path, more in (("/channel", {}), ("/channel/info", {}), ("/channel/delete", {}),
                           ("/channel/subscriber_add", {"subscribers": ["u"]}),
                           ("/channel/subscriber_remove", {"subscribers": ["u"]}),
                           ("/channel/subscriber_remove_all", {}), ("/channel/blacklist_add", {"uids": ["u"]}),
                           ("/channel/blacklist_set", {"uids": ["u"]}), ("/channel/whitelist_add", {"uids": ["u"]}),
                           ("/channel/whitelist_remove_all", {}), ("/message/send", {"payload": "eA=="})):
            self.refused(server, path, dict(kind, channel_id=wrong, **more), SUFFIX)
        for sender in ("x@y", "bob" + SUFFIX):
            self.refused(server, "/message/send", {"from_uid": sender, "channel_id": "b", "channel_type": PERSON,
                                                   "payload": "eA=="}, "from_uid")
        status, answer = server.post("/message/send", {"from_uid": "mail@example.org", "channel_id": "g",
                                                       "channel_type": GROUP, "payload": "eA=="})
        self.assertEqual(status, 200, answer)   # of a group the sender is no part of the id

    def test_stored_ids_are_read_in_every_form(self):
        server = self.serve()
        send = {"from_uid": "u1", "channel_id": "u2", "channel_type": PERSON, "payload": "eA=="}
        self.assertEqual(server.post("/message/send", send)[0], 200)
        for _ in range(2):
            self.assertEqual(server.post("/message/send", dict(send, header={"sync_once": 1}))[0], 200)
        for name, login, last in (("u2", "u1", 1), ("u1@u2", "", 1), ("u2@u1", "", 1), ("u2@u1" + SUFFIX, "", 2),
                                  ("u1@u2" + SUFFIX, "", 2), ("u1" + SUFFIX, "u2", 2)):
            status, answer = server.call("GET", "/channel/max_message_seq?channel_type=1&channel_id=%s&login_uid=%s&enforce=false"
                                         % (name, login))
            self.assertEqual((status, answer), (200, {"message_seq": last}), name)

    def test_a_client_tells_its_positions_whatever_its_ids_hold(self):
        server = self.serve()
        names = ["auth0|17", "team:7", "plain", "a|1:2"]
        for name in names:
            for _ in range(2):
                status, answer = server.post("/message/send", {"from_uid": name, "channel_id": "me",
                                                               "channel_type": PERSON, "payload": "eA=="})
                self.assertEqual(status, 200, answer)
        known = "|".join("%s:1:2" % name for name in names)
        for told, left in (("", 4), (known, 0)):
            status, found = server.post("/conversation/sync", {"uid": "me", "msg_count": 5, "last_msg_seqs": told})
            self.assertEqual(status, 200)
            self.assertEqual(sum(len(c["recents"] or []) > 0 for c in found), left, found)

    def test_nobody_is_shown_the_channel_of_two_others(self):
        server = self.serve()
        send = {"from_uid": "u1", "channel_id": "u2", "channel_type": PERSON, "payload": "eA=="}
        self.assertEqual(server.post("/message/send", send)[0], 200)
        body = {"uid": "eve", "channel_id": "u2@u1", "channel_type": PERSON}
        self.assertEqual(server.post("/conversations/activate", body)[0], 403)
        self.assertEqual(server.post("/conversations/activate", {**body, "enforce": False})[0], 400)
        self.assertEqual(server.post("/conversation/sync", {"uid": "eve", "msg_count": 5}), (200, []))


if __name__ == "__main__":
    unittest.main()
