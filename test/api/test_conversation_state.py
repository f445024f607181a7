"""Mute, pin, clear, read and the unread total, and the hints that keep a user's devices in step."""
import json
import time
import unittest

import server as srv
import wkproto
from updates import ROOM, User, enable_hints

SETTINGS, CLEAR, READ, UNREAD = (f"/conversations/{name}" for name in ("settings", "clear", "read", "unread"))


class Reader(User):
    def post(self, path, **body):
        return super().post(path, **{"uid": self.uid, **body})

    def shown(self, *names):
        (entry,) = self.ok("/conversation/retry", channels=[self.channel])["conversations"]
        return [entry[name] for name in names]

    def totals(self, **more):
        answer = self.ok(UNREAD, **more)
        assert answer["partial"] is False
        return answer["total"], answer["muted"]

    def sync(self, **more):
        return self.ok("/conversation/sync", msg_count=1, **more)


class State(srv.Running, unittest.TestCase):
    def setUp(self):
        self.server = self.serve({"clientApi": {"notifyCmd": True}})
        self.ann, self.bob, self.eve = (Reader(self.server, uid) for uid in ("ann", "bob", "eve"))
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        for text in "abc":
            self.ann.send(text)

    def test_settings_change_one_by_one_and_end_with_the_membership(self):
        bob, names = self.bob, ("mute_until", "pinned", "extra")
        self.assertNotIn("pinned", bob.sync()[0])
        soon, long = int(time.time()) + 3600, '"<\0 é' + "x" * 1018
        for change, expected, totals in [
            ({"pinned": True, "extra": long}, [0, True, long], (3, 0)),
            ({"mute_until": -1}, [-1, True, long], (0, 3)),
            ({"mute_until": 1, "extra": ""}, [1, True, ""], (3, 0)),
            ({"mute_until": soon, "pinned": False}, [soon, False, ""], (0, 3)),
            ({"extra": "draft", "mute_until": None}, [soon, False, "draft"], (0, 3)),
        ]:
            bob.ok(SETTINGS, **change)
            self.assertEqual((bob.shown(*names), bob.totals()), (expected, totals))
            self.assertEqual([bob.sync()[0][name] for name in names], expected)
        self.assertEqual(self.ann.shown(*names), [0, False, ""])
        bob.ok("/conversations/delete")
        self.assertEqual(bob.sync(), [])
        self.ann.send("d")
        self.assertEqual(bob.shown(*names), expected)
        bob.ok("/channel/subscriber_remove", subscribers=["bob"])
        bob.ok("/channel/subscriber_add", subscribers=["bob"])
        self.assertEqual(bob.shown(*names), [0, False, ""])

    def test_incremental_lists_report_a_setting(self):
        self.bob.ok(READ, message_seq=3)
        known = {"version": self.bob.sync()[0]["version"], "last_msg_seqs": "room:2:3"}
        time.sleep(0.02)
        since = {"completed_coverage": int(time.time() * 1000) - 10}
        self.assertEqual((self.bob.sync(**known), self.bob.ok("/conversation/list", **since)["conversations"]), ([], []))
        self.bob.ok(SETTINGS, pinned=True)
        self.assertTrue(self.bob.ok("/conversation/list", **since)["conversations"][0]["pinned"])
        (entry,) = self.bob.sync(**known)
        self.assertEqual((entry["pinned"], entry["last_msg_seq"]), (True, 3))
        self.assertEqual(self.bob.sync(version=entry["version"]), [])

    def test_read_and_clear_only_advance_and_spare_later_messages(self):
        bob = self.bob
        for seq, reached in [(2, 2), (1, 2), (0, 2), ("99", 3)]:
            bob.ok(READ, message_seq=seq, enforce=True)
            self.assertEqual(bob.shown("read_seq", "unread"), [reached, 3 - reached])
            self.assertEqual(bob.ok("/channel/reads")["reads"], [{"uid": "bob", "message_seq": str(reached)}])
        for seq, left in [(2, 1), (1, 1), (99, 0)]:
            bob.ok(CLEAR, message_seq=seq)
            self.assertEqual(len(bob.history(enforce=True)), left)
        self.assertEqual(bob.shown("deleted_to_seq", "last_message"), [3, None])
        self.assertEqual([entry["recents"] for entry in bob.sync()], [[]])
        self.ann.send("d")
        self.assertEqual((bob.totals(), len(self.ann.history(enforce=True))), ((1, 0), 4))
        bob.ok("/channel/subscriber_add", subscribers=[f"u{i}" for i in range(1000)])  # too large for receipts
        bob.ok(READ, message_seq=4)
        self.assertEqual(bob.totals(), (0, 0))

    def test_mute_until_in_finer_units_means_that_moment(self):
        self.ann.send("a")
        moment = 4_000_000_000
        for given, kept in [(moment, moment), (moment * 1000 - 999, moment), (moment * 10**6, moment), (moment * 10**9, moment),
                            (253402300799, 253402300799), (10**12, 10**12), (2**63 - 1, 2**63 - 1)]:
            self.bob.ok(SETTINGS, mute_until=given)
            srv.eventually(lambda kept=kept: self.assertEqual([entry["mute_until"] for entry in self.bob.sync()], [kept]))

    def test_refusals(self):
        for path, body in [(SETTINGS, {}), (SETTINGS, {"extra": "x" * 1025}), (SETTINGS, {"mute_until": -2}),
                           (SETTINGS, {"pinned": "yes"}), (READ, {}), (CLEAR, {"message_seq": -1}), (UNREAD, {"uid": ""}),
                           (READ, {"message_seq": 1, "channel_type": 0}),
                           (READ, {"message_seq": 1, "channel_type": 1, "channel_id": "ann@eve"})]:
            self.assertEqual(self.bob.refusal(path, **body), (400, "invalid_request"), body)
        self.bob.ok(SETTINGS, extra="draft")
        self.bob.ok("/channel/blacklist_add", uids=["bob"])
        for path in SETTINGS, CLEAR, READ:
            for user in self.bob, self.eve:
                self.assertEqual(user.refusal(path, enforce=True, pinned=True, message_seq=1),
                                 (403, "channel_not_accessible"))
        self.assertEqual(self.eve.sync(), [])
        self.eve.ok("/conversations/setUnread", unread=2)
        self.assertEqual((self.eve.totals(), self.eve.totals(enforce=True)), ((2, 0), (0, 0)))
        self.assertNotIn("draft", str(self.bob.ok("/conversation/syncByChannels", channels=[ROOM], enforce=True)))

    def test_devices_get_an_event_or_a_command(self):
        Reader(self.server, "ann", channel_id="bob", channel_type=1).send("hello")
        bob = Reader(self.server, "bob", channel_id="ann", channel_type=1)
        web, phone = (wkproto.login(self.server.tcp, "bob", flag=flag) for flag in (1, 0))
        self.addCleanup(web.close)
        self.addCleanup(phone.close)
        enable_hints(web)
        for name in "settings", "read", "setUnread", "clearUnread", "clear", "delete":
            bob.ok(f"/conversations/{name}", pinned=True, message_seq=1, unread=1)
            self.assertEqual(json.loads(web.wait("EVENT", event="conversation_updated")["data"]), bob.channel)
            self.assertEqual(json.loads(phone.wait("RECV")["payload"]),
                             {"type": 99, "cmd": "conversationUpdated", "param": bob.channel})
            if name != "settings":
                self.assertEqual(json.loads(phone.wait("RECV")["payload"])["cmd"],
                                 "conversationDelete" if name == "delete" else "unreadClear")
        self.assertEqual(bob.ok("/message/sync", limit=10), [])

    def test_a_removed_member_gets_the_event(self):
        web = wkproto.login(self.server.tcp, "bob", flag=1)
        self.addCleanup(web.close)
        enable_hints(web)
        self.bob.ok("/channel/subscriber_remove", subscribers=["bob"])
        self.assertEqual(json.loads(web.wait("EVENT", event="conversation_updated")["data"]), ROOM)
        page = self.bob.ok("/conversation/retry", channels=[ROOM], enforce=True)
        self.assertEqual([row["channel_id"] for row in page["deletes"]], ["room"])


if __name__ == "__main__":
    unittest.main()
