"""Mute, pin, clear, read and the unread total, and the hints that keep a user's devices in step."""
import json
import re
import time
import unittest

import server as srv
import wkproto
from fields import taken
from test_datasource import Source
from updates import RED, ROOM, User, edit, enable_hints

SETTINGS, CLEAR, READ, UNREAD = (f"/conversations/{name}" for name in ("settings", "clear", "read", "unread"))


class Reader(User):
    def post(self, path, **body):
        return super().post(path, **{**taken(path, {"uid": self.uid}), **body})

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
            self.ann.send(text, **RED)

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
        self.ann.send("d", **RED)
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
        self.ann.send("d", **RED)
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
                           (SETTINGS, {"mute_until": 3600}),
                           (SETTINGS, {"pinned": "yes"}), (READ, {}), (CLEAR, {"message_seq": -1}), (UNREAD, {"uid": ""}),
                           (READ, {"message_seq": 1, "channel_type": 0}),
                           (READ, {"message_seq": 1, "channel_type": 1, "channel_id": "ann@eve"})]:
            self.assertEqual(self.bob.refusal(path, **body), (400, "invalid_request"), body)
        self.bob.ok(SETTINGS, extra="draft")
        self.bob.ok("/channel/blacklist_add", uids=["bob"])
        for path in SETTINGS, CLEAR, READ:
            for user in self.bob, self.eve:
                self.assertEqual(user.refusal(path, enforce=True, **taken(path, {"pinned": True, "message_seq": 1})),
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
            path = f"/conversations/{name}"
            bob.ok(path, **taken(path, {"pinned": True, "message_seq": 1, "unread": 1}))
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


def now_ms():
    """A position that is later than all changes so far, and not later than the next."""
    moment = int(time.time() * 1000) + 1
    srv.wait_for(lambda: time.time() * 1000 > moment + 20)
    return moment


class Cached(srv.Running, unittest.TestCase):
    """Every question comes twice, so that the second answer is from the cache."""

    def start(self, **options):
        self.server = self.serve(srv.merged({"cluster": {"slotCount": 4}}, options))
        self.ann, self.bob = Reader(self.server, "ann"), Reader(self.server, "bob")

    def loud(self, **more):
        return self.ann.send("loud", header={"red_dot": 1}, **more)

    def expect(self, total):
        self.assertEqual([self.bob.totals(enforce=True)[0] for _ in range(2)], [total] * 2)

    def news(self, since):
        pages = [self.bob.ok("/conversation/list", completed_coverage=since, enforce=True) for _ in range(2)]
        found = [[row["channel_id"] for row in page["conversations"] + page["deletes"]] for page in pages]
        self.assertEqual(found[0], found[1])
        return found[0]

    def misses(self):
        text = self.server.call("GET", "/metrics", port="manager")[1]
        return int(re.search(r'wkim_conversation_cache_total\{.*result="miss".*\} (\d+)', str(text))[1])

    def test_only_what_has_changed_is_read(self):
        self.start()
        for i in range(40):
            self.ann.ok("/channel", channel_id=f"g{i}", subscribers=["ann", "bob"])
            self.loud(channel_id=f"g{i}")
        since = now_ms()
        self.expect(40)
        self.assertEqual(self.news(since), [])
        before = self.misses()
        self.loud(channel_id="g7")
        self.expect(41)
        self.assertEqual((self.news(since), self.misses()), (["g7"], before))
        self.bob.send("answer", channel_id="g7", enforce=True)
        self.expect(39)
        self.assertEqual(self.misses(), before + 1)

    def follow_changes(self):
        ann = self.ann
        ann.ok("/channel", subscribers=["ann", "bob"])
        ids = [self.loud() for _ in range(6)]
        for path, body, total in [
            ("/message/update", edit(ids[5], "edited"), 6),
            ("/message/revoke", {"message_id": ids[4]}, 5),
            ("/message/delete", {"message_seqs": [3]}, 4),
            ("/messages/retention", {"through_seq": 1}, 3),
            (READ, {"uid": "bob", "message_seq": 4}, 1),
            ("/conversations/setUnread", {"uid": "bob", "unread": 3}, 3),
            ("/channel/info", {"disband": 1}, 0),
        ]:
            since = now_ms()
            self.assertEqual(self.news(since), [], path)
            ann.ok(path, **body)
            self.assertEqual(self.news(since), ["room"], path)
            self.expect(total)

    def test_changes_show_at_once(self):
        self.start()
        self.follow_changes()

    def test_changes_show_without_a_cache(self):
        self.start(conversation={"cacheSize": 0})
        self.follow_changes()

    def test_expiry_needs_no_command(self):
        self.start()
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        self.loud()
        for cached_before in False, True, False:
            if cached_before:
                self.expect(1)
            else:
                self.ann.ok("/channel/info")  # drops the summary
            self.loud(expire=1)
            (stored,) = [m["timestamp"] for m in self.ann.history(limit=1)]
            since = min(now_ms(), (stored + 1) * 1000)
            self.bob.totals(enforce=True)
            self.bob.ok("/conversation/list", completed_coverage=since, enforce=True)
            srv.wait_for(lambda: len(self.ann.history()) == 1)
            self.expect(1)
            self.assertEqual((self.news(since), self.news(now_ms())), (["room"], []))

    def test_a_data_source_decides(self):
        source = Source()
        self.addCleanup(source.close)
        source.group("room", ["ann", "bob"])
        self.start(datasource={"addr": source.url, "membersOn": True, "channelInfoOn": True, "cacheExpire": "300ms"})
        self.loud()
        for change in {"members": ["ann", "bob"], "deny": ["bob"]}, {"members": ["ann"]}, {"members": ["bob"], "disband": 1}:
            self.expect(1)
            since = now_ms()
            self.assertEqual(self.news(since), [])
            source.group("room", **change)
            srv.eventually(lambda: self.expect(0))
            self.assertEqual(self.news(since), ["room"])
            since = now_ms()
            source.group("room", ["ann", "bob"])
            srv.eventually(lambda: self.expect(1))
            self.assertEqual(self.news(since), ["room"])

    def counts(self):
        return [self.bob.totals()[0], self.bob.totals(enforce=True)[0], *self.bob.shown("unread"), self.bob.sync()[0]["unread"],
                self.bob.ok("/conversation/list")["conversations"][0]["unread"],
                self.bob.ok("/conversation/syncByChannels", channels=[ROOM])[0]["unread"]]

    def test_quiet_messages_count_only_on_request(self):
        self.start(conversation={"countQuiet": True})
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        for _ in range(3):
            self.loud()
            for _ in range(20):
                self.ann.send("quiet", red_dot=0)
        self.assertEqual(self.counts(), [63] * 6)
        self.assertEqual(self.server.stop(), 0)
        del self.server.options["conversation"]
        self.server.write_config()
        self.server.start()
        self.assertEqual(self.counts(), [3] * 6)
        for change, unread in [
            (lambda: self.ann.send("quiet", red_dot=0), 3),
            (self.loud, 4),
            (lambda: self.ann.ok("/message/delete", message_seqs=[2, 22]), 3),
            (lambda: self.bob.ok(READ, message_seq=5), 2),
            (lambda: self.ann.send("quiet", red_dot=0, expire=1), 2),
            (lambda: srv.wait_for(lambda: self.ann.history(limit=1)[0]["message_seq"] == 65), 2),
            (lambda: self.bob.ok("/conversations/setUnread", unread=3), 3),
            (lambda: self.bob.send("quiet", enforce=True), 0),
        ]:
            change()
            self.assertEqual(self.counts(), [unread] * 6)

    def test_known_red_dots_hide_no_quiet_message(self):
        self.start(conversation={"countQuiet": False})
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        unread = 0
        for red_dot in 1, 1, 0, 1, 1, 0, 0, 1, 1:
            self.ann.send("text", header={"red_dot": red_dot})
            unread += red_dot
            self.assertEqual(self.counts(), [unread] * 6)
        for read, unread in (2, 4), (3, 4), (5, 2), (6, 2), (7, 2), (8, 1):
            self.bob.ok(READ, message_seq=read)
            self.assertEqual(self.counts(), [unread] * 6)

    def test_a_recalled_message_is_not_unread(self):
        self.start()
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        # A few messages are counted from the channel's summary, and many from a cached block.
        for sent, recalled, unread in (3, [2], 2), (0, [2, 3], 1), (60, [], 61), (0, [1], 60), (1, [40, 64], 59):
            for _ in range(sent):
                self.loud()
            ids = {m["message_seq"]: m["message_idstr"] for m in self.ann.history(limit=100)}
            self.counts()
            for seq in recalled:
                self.ann.ok("/message/revoke", message_id=ids[seq])
            self.assertEqual(self.counts(), [unread] * 6)
        self.assertEqual(self.server.stop(), 0)
        self.server.start()
        self.assertEqual(self.counts(), [59] * 6)


if __name__ == "__main__":
    unittest.main()
