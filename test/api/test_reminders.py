#!/usr/bin/env python3
"""msg.unread: who is reminded of a chat, once until it is read, and what the reminder names."""
import base64
import itertools
import json
import subprocess
import unittest

import server as srv
from receiver import Receiver
from updates import ROOM, User, edit

DEAD = "/manager/v1/webhooks/dead"
MARKS = itertools.count()


def texts(reminder):
    return [base64.b64decode(m["payload"]).decode() for m in reminder["messages"]]


class Case(srv.Running, unittest.TestCase):
    def start(self, after, options=None, **webhook):
        self.hook = Receiver()
        self.addCleanup(self.hook.close)
        # One slot handles its periods in order, so a later reminder shows that the earlier ones are complete.
        self.server = self.serve({"cluster": {"slotCount": 1}, "message": {"revokeWindow": "1h"}, **(options or {}), "webhook": {
            "httpAddr": self.hook.url, "focusEvents": ["msg.unread"], "unreadAfter": after, **webhook}})

    def restart(self, after):
        self.server.kill()
        self.server.options["webhook"]["unreadAfter"] = after
        self.server.write_config()
        self.server.start()

    def group(self, name, *uids):
        """Its first member."""
        self.assertEqual(self.server.post("/channel", {"channel_id": name, "channel_type": 2, "subscribers": uids})[0], 200)
        return User(self.server, uids[0], channel_id=name, channel_type=2)

    def direct(self, uid, other):
        return User(self.server, uid, channel_id=other, channel_type=1)

    def received(self):
        return [reminder for _, body in self.hook.all("msg.unread") for reminder in body]

    def reminders(self):
        """All that are due for the messages so far, as (uid, channel_id, unread, texts)."""
        for mark in [f"mark{next(MARKS)}" for _ in range(2)]:
            self.direct("clock", mark).send("now")
            srv.wait_for(lambda mark=mark: any(r["uid"] == mark for r in self.received()), 60, "a reminder")
        return sorted((r["uid"], r["channel_id"], r["unread"], texts(r)) for r in self.received() if r["channel_id"] != "clock")


class Reminders(Case):
    def test_only_a_user_who_has_something_to_read_is_reminded(self):
        self.start("30s")   # All of the following happens in time.  The restart then shortens the wait.
        uids = ["ann", "away", "read", "partly", "answered", "cleared", "muted", "blocks", "left", "banned", "unseen"]
        ann = self.group("room", *uids)
        user = {uid: User(self.server, uid) for uid in uids}
        secret = json.dumps({"content": "three", "visibles": ["away", "partly"]})
        ann.send("one")
        user["unseen"].ok("/conversations/read", uid="unseen", message_seq=1)
        ann.send(secret)
        user["read"].ok("/conversations/read", uid="read", message_seq=2)
        user["partly"].ok("/conversations/read", uid="partly", message_seq=1)
        user["answered"].send("quiet", header={"red_dot": 0}, enforce=True)
        user["cleared"].ok("/conversations/delete", uid="cleared")
        user["muted"].ok("/conversations/settings", uid="muted", mute_until=-1)
        self.assertEqual(self.server.post("/user/block", {"login_uid": "blocks", "uids": ["ann"]})[0], 200)
        self.assertEqual(self.server.post("/channel/subscriber_remove", {**ROOM, "subscribers": ["left"]})[0], 200)
        self.assertEqual(self.server.post("/channel/subscriber_add", {**ROOM, "subscribers": ["late"]})[0], 200)
        self.assertEqual(self.server.post("/channel/info", {"channel_id": "banned", "channel_type": 1, "ban": 1})[0], 200)

        chats = {uid: self.direct("eve", uid) for uid in ("recalled", "deleted", "edited", "quiet", "command", "many", "blocker")}
        chats["recalled"].ok("/message/revoke", message_id=chats["recalled"].send("oops"))
        chats["deleted"].ok("/message/delete", message_ids=[int(chats["deleted"].send("oops"))])
        chats["edited"].ok("/message/update", **edit(chats["edited"].send("tpyo"), "typo"))
        chats["quiet"].send("psst", header={"red_dot": 0})
        chats["command"].send("do", header={"red_dot": 1, "sync_once": 1})
        for i in range(7):
            chats["many"].send(f"m{i}")
        chats["blocker"].send("buy")
        self.assertEqual(self.server.post("/user/block", {"login_uid": "blocker", "uids": ["eve"]})[0], 200)
        self.restart("1s")
        srv.wait_for(lambda: any(r["uid"] == "many" for r in self.received()), 60, "the first period")
        self.assertEqual(self.reminders(), [
            ("away", "room", 2, [secret, "one"]), ("edited", "eve", 1, ["typo"]), ("many", "eve", 7, ["m6", "m5", "m4", "m3", "m2"]),
            ("partly", "room", 1, [secret])])

    def test_one_reminder_until_the_chat_is_read(self):
        self.start("1s")
        ann, bob = self.direct("ann", "bob"), self.direct("bob", "ann")
        ann.send("one")
        first = [("bob", "ann", 1, ["one"])]
        self.assertEqual(self.reminders(), first)
        ann.send("two")
        self.assertEqual(self.reminders(), first)
        bob.ok("/conversations/read", uid="bob", message_seq=2)
        three = ann.send("three")
        self.assertEqual(self.reminders(), [*first, ("bob", "ann", 1, ["three"])])
        ann.ok("/message/revoke", message_id=three)     # Nothing is left that Bob could read.
        ann.send("four")
        self.assertCountEqual(self.reminders(), [("bob", "ann", 1, [text]) for text in ("one", "three", "four")])

    def test_a_message_after_a_mute_brings_a_reminder(self):
        self.start("1s")
        ann, bob = self.group("room", "ann", "bob"), User(self.server, "bob")
        bob.ok("/conversations/settings", uid="bob", mute_until=-1)
        ann.send("one")
        self.assertEqual(self.reminders(), [])
        bob.ok("/conversations/settings", uid="bob", mute_until=0)
        ann.send("two")
        self.assertEqual(self.reminders(), [("bob", "room", 2, ["two", "one"])])

    def test_a_chat_that_no_list_has_brings_none(self):
        self.start("1s", {"conversation": {"on": False}})
        ann = self.group("room", "ann", "unlisted")
        self.server.options["conversation"]["on"] = True
        self.restart("1s")
        ann.ok("/channel/subscriber_add", subscribers=["listed"])
        ann.send("one")
        self.direct("____system", "bob").send("shipped", header={"red_dot": 1})
        self.assertEqual(self.reminders(), [("listed", "room", 1, ["one"])])

    def test_nothing_is_recorded_while_it_is_off(self):
        self.start(0)
        self.direct("ann", "bob").send("one")
        self.restart("1s")
        self.assertEqual(self.reminders(), [])

    def test_every_member_of_a_large_group_gets_one(self):
        self.start("1s")
        uids = [f"user{i:04}" for i in range(1201)]
        self.group("room", *uids).send("hello")
        self.assertEqual(self.reminders(), [(uid, "room", 1, ["hello"]) for uid in uids[1:]])

    def test_the_answer_of_a_bot_has_its_text(self):
        self.start("30s")
        bot = self.direct("bot", "ann")
        bot.send("{}", is_stream=1, client_msg_no="a", wait=1)
        bot.ok("/message/event", from_uid="bot", client_msg_no="a", event_id="1", event_type="stream.finish",
               payload={"snapshot": {"kind": "text", "text": "It is 42"}})
        self.restart("1s")
        [reminder] = srv.wait_for(self.received, 60, "a reminder")
        self.assertEqual(json.loads(texts(reminder)[0])["content"], "It is 42")


class Late(Case):
    def two_reminders(self):
        """Their first try fails.  Then Bob's only message and one of Cleo's two are recalled."""
        self.hook.status = 500
        to_bob, to_cleo = self.direct("ann", "bob"), self.direct("ann", "cleo")
        recalled = [(to_bob, to_bob.send("oops")), (to_cleo, to_cleo.send("oops"))]
        to_cleo.send("stays")
        self.restart("1s")
        srv.wait_for(lambda: sum(len(body) for _, body in self.hook.all("msg.unread", accepted=False)) >= 2, 60, "the first try")
        for chat, message_id in recalled:
            chat.ok("/message/revoke", message_id=message_id)

    def test_a_retry_leaves_out_what_was_recalled(self):
        self.start("30s")
        self.two_reminders()
        tries = len(self.hook.requests)
        srv.wait_for(lambda: len(self.hook.requests) > tries, 60, "a try that may have begun before the recalls")
        self.hook.status = 200
        self.assertEqual(self.reminders(), [("cleo", "ann", 1, ["stays"])])

    def test_a_dropped_reminder_leaves_room_for_the_next(self):
        self.start("1s")
        ann, bob = self.group("room", "ann", "bob"), User(self.server, "bob")
        self.hook.status = 500
        ann.send("one")
        srv.wait_for(lambda: self.hook.requests, 60, "the first try")
        bob.ok("/conversations/settings", uid="bob", mute_until=-1)
        self.direct("clock", "cleo").send("now")
        srv.wait_for(lambda: "cleo" in str(self.hook.all("msg.unread", accepted=False)), 60, "a try after the mute")
        self.hook.status = 200
        self.assertEqual(self.reminders(), [])
        bob.ok("/conversations/settings", uid="bob", mute_until=0)
        ann.send("two")
        self.assertEqual(self.reminders(), [("bob", "room", 2, ["two", "one"])])

    def test_the_id_outlasts_a_change_of_the_messages_and_a_restart(self):
        self.start("30s")
        self.two_reminders()
        ids = {r["uid"]: r["id"] for _, body in self.hook.all("msg.unread", accepted=False) for r in body}
        self.assertEqual(len(set(ids.values())), 2)
        self.server.kill()
        self.hook.status = 200
        self.server.start()
        [reminder] = srv.wait_for(self.received, 60, "a reminder")
        self.assertEqual((reminder["id"], texts(reminder)), (ids["cleo"], ["stays"]))

    def test_a_dead_letter_leaves_out_what_was_recalled(self):
        self.start("30s", msgNotifyEventRetryMaxCount=1)
        self.two_reminders()
        srv.wait_for(lambda: sum(item["items"] for item in self.server.call("GET", DEAD)[1]["items"]) == 2, 60, "the dead letters")
        self.hook.status = 200
        self.assertEqual(self.server.post(DEAD + "/replay", {"all": 1})[0], 202)
        srv.wait_for(self.received, 60, "the replay")
        self.assertEqual(self.reminders(), [("cleo", "ann", 1, ["stays"])])


class Settings(srv.Running, unittest.TestCase):
    def test_a_key_that_has_no_effect_is_reported(self):
        address = {"httpAddr": "http://127.0.0.1:9/"}
        for options, warning in [
            ({"webhook": {"unreadAfter": "5m"}}, "has no effect without webhook.httpAddr"),
            ({"webhook": {**address, "unreadAfter": "5m", "focusEvents": ["msg.notify"]}}, "until webhook.focusEvents lists"),
            ({"webhook": {**address, "unreadAfter": "5m"}, "conversation": {"on": False}}, "while conversation.on is false"),
            ({"webhook": {**address, "focusEvents": ["msg.unread"]}}, "is 0, so the event msg.unread is never sent"),
            ({"webhook": {**address, "unreadAfter": "5m"}}, None),
        ]:
            with self.subTest(warning):
                node = self.serve(options, start=False)
                said = subprocess.run([srv.PROGRAM, "check-config", "--config", node.config], text=True, check=True,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
                lines = [line for line in said.splitlines() if "webhook.unreadAfter" in line]
                self.assertEqual([warning in line for line in lines], [True] if warning else [], said)


if __name__ == "__main__":
    unittest.main()
