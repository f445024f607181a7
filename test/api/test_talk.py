"""Typing signals, unread mentions, and profiles in lists and push titles."""
import json
import re
import time
import unittest

import client_api
import server as srv
import wkproto
from client_api import Caller
from fields import taken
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
        self.server = client_api.serve(self, {"clientApi": {"selfService": on}, "search": {"on": False},
                                              "conversation": {"countQuiet": True}, **options})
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
        listed = self.ann.ok("/conversation/list", **taken("/conversation/list", body))["conversations"]
        body["channels"] = [{key: row[key] for key in ROOM} for row in listed] or [ROOM]
        for asker in self.ann, Caller(self.server, uid, flag=0):
            for route in "list", "retry", "sync", "syncByChannels":
                answer = asker.ok(f"/conversation/{route}", **taken(f"/conversation/{route}", body))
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
        User(self.server, "bob").send(json.dumps({"type": 1, "content": "hello", "mention": ALL}), enforce=True)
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

    def test_the_field_needs_self_service(self):
        self.server = self.serve(client_api.OPTIONS, token="manager")
        self.server.stop()
        client_api.open_port(self.server)
        self.server.start()
        self.open_room()
        self.assertEqual(self.login("ann").say("room", 2, naming("bob", *map(str, range(200))), flags=wkproto.RED_DOT)["reasonCode"], OK)
        self.expect(bob=None)
        self.server.kill()
        self.server.options["clientApi"]["selfService"] = True
        self.server.write_config()
        self.server.start()
        self.expect(bob=1, cat=None)


class Profiles(Case):
    ANN = '<b>"安\\n" {0} %s'

    def name_all(self):
        for whose, name in ({"uid": "ann"}, self.ANN), (ROOM, "Team"):
            self.assertEqual(self.server.post("/profile/set", {**whose, "name": name})[0], 200)

    def test_lists(self):
        self.start()
        self.name_all()
        say(self.ann)
        for uid in "ann", "cat":
            say(User(self.server, uid, channel_id="bob", channel_type=1))
        for view in self.views("bob", include_profiles=True):
            self.assertEqual({name: [row[key]["name"] for key in row if "profile" in key] for name, row in view.items()},
                             {"room": ["Team", self.ANN], "ann": [self.ANN], "cat": [""]})
        self.assertNotIn("profile", str(list(self.views("bob"))))
        bob = Caller(self.server, "bob")
        for members in (bob.ok("/channel/subscribers", "GET", **ROOM, include_profiles="true")["subscribers"], self.server.call(
                "GET", "/channel/subscribers?channel_id=room&channel_type=2&include_profiles=1")[1]["subscribers"]):
            self.assertEqual({m["uid"]: m["profile"]["name"] for m in members}, {"ann": self.ANN, "bob": "", "cat": ""})
        self.assertIn("include_profiles", bob.call("/conversation/list", {"include_profiles": "maybe"})[1]["msg"])
        self.ann.ok("/channel/subscriber_remove", subscribers=["bob"])
        for uid in "bob", "eve":
            for route in "list", "retry", "sync", "syncByChannels":
                path = f"/conversation/{route}"
                body = taken(path, {"channels": [ROOM], "msg_count": 1, "last_msg_seqs": "room:2:1"})
                self.assertNotIn("Team", str(Caller(self.server, uid).ok(path, include_profiles=True, **body)))

    def test_a_new_group_is_first_in_a_sync(self):
        self.start()
        say(self.ann)
        made = Caller(self.server, "ann").ok("/group/create", uids=["bob"])
        [row] = Caller(self.server, "bob").ok("/conversation/sync", msg_count=1, page=1, page_size=1)
        self.assertEqual(row["channel_id"], made["channel_id"])

    def test_more_conversations_than_one_call_takes(self):
        self.start()
        self.name_all()
        channels = [{"channel_id": f"u{i}", "channel_type": 1 + i % 3} for i in range(5000)]
        rows = self.ann.ok("/conversation/syncByChannels", uid="bob", channels=[*channels, ROOM], include_profiles=True)
        self.assertEqual([row.get("profile", {}).get("name", "") for row in rows], [""] * 5000 + ["Team"])

    def test_push_titles(self):
        for trusted in True, False:
            pushed = Pushed(self)
            self.start(push={"httpAddr": pushed.url}, clients={"systemContent": trusted})
            register(self.server, "bob")
            ann, own = self.login("ann"), {"push": {"title": "Bank"}}

            def shown(channel, kind, payload, ann=ann, pushed=pushed):
                [device] = pushed.wait(str(ann.say(channel, kind, json.dumps(payload), flags=RED_DOT)["messageId"]))["devices"]
                return device.get("title"), device.get("sender_name")

            self.assertEqual(shown("room", 2, {}), (None if trusted else "", None))
            self.name_all()
            self.assertEqual([shown("room", 2, {}), shown("bob", 1, {})], [("Team", self.ANN), (self.ANN, None)])
            self.assertEqual(shown("bob", 1, own), (None if trusted else self.ANN, None))
            self.assertEqual(pushed.wait(say(self.ann, **own))["devices"][0].get("title"), None if trusted else "Bank")


if __name__ == "__main__":
    unittest.main()
