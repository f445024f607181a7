"""Restores, imports and denials reach incremental readers, and the client port serves the mobile SDKs."""
import json
import subprocess
import time
import unittest

import client_api
import server as srv
import wkproto
from access import text
from client_api import Caller
from receiver import Endpoint
from updates import ROOM, User, b64, edit

OVERLAP_MS = 30000


def now():
    """A coverage without the overlap."""
    time.sleep(0.003)
    return int(time.time() * 1000)


def version_now():
    return (now() + OVERLAP_MS) * 10**6


class Case(srv.Running, unittest.TestCase):
    def start(self, environment=None, **options):
        self.server = client_api.serve(self, srv.merged({"conversation": {"countQuiet": True}}, options), environment=environment)
        self.bob = Caller(self.server, "bob")

    def group(self, name="room", count=3):
        ann = User(self.server, "ann", channel_id=name, channel_type=2)
        ann.ok("/channel", subscribers=["ann", "bob"])
        return ann, [ann.send(text(str(n)), header={"red_dot": 1}) for n in range(count)]

    def command(self, server, *words):
        subprocess.run([srv.PROGRAM, *words, "--config", server.config], check=True, capture_output=True, timeout=120)

    def replace(self, *words):
        self.server = self.serve(client_api.OPTIONS, start=False, token="manager")
        client_api.open_port(self.server)
        self.command(self.server, *words)
        self.bob = Caller(self.server.start(), "bob")

    def export(self):
        self.assertEqual(self.server.stop(), 0)
        self.command(self.server, "export", "--out", self.server.root / "bundle")
        return self.server.root / "bundle"

    def listed(self, since=0):
        page = self.bob.ok("/conversation/list", completed_coverage=since)
        return {c["channel_id"]: c.get("unread") for c in page["conversations"] + page["deletes"]}

    def sync(self, version=0, has="", **more):
        return self.bob.ok("/conversation/sync", version=version, last_msg_seqs=has, msg_count=10, **more)

    def synced(self, *args, **more):
        return {c["channel_id"]: "gone" if c["is_deleted"] else (c["unread"], [m["message_seq"] for m in c["recents"]])
                for c in self.sync(*args, **more)}


class Epochs(Case):
    def readers(self):
        coverage = self.bob.ok("/conversation/list")["coverage"]
        return (coverage, self.bob.ok("/channel/messageupdates", **ROOM)["next_update_cursor"],
                self.bob.headers["X-WK-Content-Epoch"])

    def resets(self, coverage, cursor, epoch):
        return [self.bob.ok("/conversation/list", completed_coverage=coverage)["reset_required"],
                self.bob.ok("/channel/messageupdates", update_cursor=cursor, include=["deletions"], **ROOM)["reset_required"],
                self.bob.headers["X-WK-Content-Epoch"] != epoch]

    def assert_one_reset(self, before):
        self.assertEqual(self.resets(*before), [True] * 3)
        self.assertEqual(self.resets(*self.readers()), [False] * 3)

    def test_each_import_resets_readers_once(self):
        self.start()
        ann, _ = self.group()
        before = self.readers()
        ann.ok("/message/delete", message_seqs=[2])
        self.replace("import", self.export())
        self.assert_one_reset(before)
        before = self.readers()
        self.replace("import", self.export())
        self.assert_one_reset(before)

    def test_a_merge_resets_readers_but_not_the_feed(self):
        self.start()
        self.group("other")
        bundle = self.export()
        self.start()
        self.group()
        before, feed = self.readers(), {"cursors": [{"slot": 0, "cursor": ""}]}
        feed["cursors"][0]["cursor"] = self.server.post("/feed/read", feed)[1]["slots"][0]["cursor"]
        self.assertEqual(self.server.stop(), 0)
        self.command(self.server, "import", "--merge", bundle)
        self.server.start()
        self.assert_one_reset(before)
        self.assertFalse(self.server.post("/feed/read", feed)[1]["slots"][0]["epoch_changed"])

    def test_a_restore_resets_lists_and_syncs(self):
        self.start()
        ann, _ = self.group()
        backup = ann.ok("/cluster/backup", name="b")["dir"]
        ann.send(text("lost"))
        User(self.server, "ann", channel_id="bob", channel_type=1).send(text("lost"))
        before, version, old = self.readers(), self.sync()[0]["version"], self.bob
        self.replace("restore", backup)
        self.assert_one_reset(before)
        late = old.ok("/conversation/list")["coverage"]     # the old cluster still serves
        self.assertTrue(self.bob.ok("/conversation/list", completed_coverage=late)["reset_required"])
        self.assertEqual(self.synced(version, "room:2:4|ann:1:1"), {"room": (3, [3, 2, 1]), "ann": "gone"})


class Denials(Case):
    def test_the_deny_list_keeps_the_state_until_the_member_leaves(self):
        self.start()
        ann, _ = self.group()
        self.bob.ok("/conversations/settings", mute_until=-1, pinned=True, extra="draft", **ROOM)
        self.bob.ok("/conversations/clear", message_seq=2, **ROOM)

        def state():
            [row] = self.bob.ok("/conversation/list", completed_coverage=0)["conversations"]
            return [row[name] for name in ("mute_until", "pinned", "extra", "deleted_to_seq", "unread")]

        since = now()
        ann.ok("/channel/blacklist_add", uids=["bob"])
        ann.send(text("meanwhile"))
        page = ann.ok("/conversation/list", uid="bob", completed_coverage=since)
        self.assertEqual((page["conversations"], len(page["deletes"])), ([], 1))
        self.assertEqual(ann.ok("/conversation/retry", uid="bob", channels=[ROOM])["conversations"], [])
        self.assertEqual(ann.ok("/conversation/sync", uid="bob", msg_count=1), [])
        self.assertEqual(ann.ok("/conversations/unread", uid="bob")["muted"], 0)
        self.replace("import", self.export())
        ann = User(self.server, "ann")
        self.assertEqual(ann.ok("/conversation/list", uid="bob")["conversations"], [])
        ann.ok("/channel/blacklist_remove", uids=["bob"])
        self.assertEqual(state(), [-1, True, "draft", 2, 0])
        ann.ok("/channel/blacklist_add", uids=["bob"])
        for route in "subscriber_remove", "subscriber_add":
            ann.ok(f"/channel/{route}", subscribers=["bob"])
        ann.ok("/channel/blacklist_remove", uids=["bob"])
        self.assertEqual(state(), [0, False, "", 0, 0])

    def test_a_data_source_brings_the_conversation_back(self):
        usual = {"getSubscribers": ["ann", "bob"], "getChannelInfo": {}}
        answers = dict(usual)
        source = Endpoint(lambda _path, _head, body: (200, {}, json.dumps(answers.get(json.loads(body)["cmd"], [])).encode()))
        self.addCleanup(source.close)
        self.start(datasource={"addr": source.url, "membersOn": True, "channelInfoOn": True, "cacheExpire": "100ms"})
        User(self.server, "ann").send(text("one"))
        for denial in {"getBlacklist": ["bob"]}, {"getSubscribers": ["ann"]}, {"getChannelInfo": {"disband": 1}}:
            for read in self.listed, self.synced:
                answers.update(denial)
                srv.wait_for(lambda read=read: not read())
                since = now()
                answers.update({"getBlacklist": [], **usual})
                srv.wait_for(lambda: self.bob.ok("/conversations/unread")["total"] == 1)
                for _device in range(2):
                    self.assertEqual(self.listed(since), {"room": 1})
                self.assertEqual(self.listed(now()), {})


class MobileSdks(Case):
    def test_sync_reports_what_happened_elsewhere(self):
        self.start()
        names = ["same", "read", "unread", "cleared", "emptied", "deleted", "left", "denied", "disbanded", "recalled",
                 "shortened", "new", "answered"]
        ann, ids = {}, {}
        for name in names:
            ann[name], ids[name] = self.group(name)
        version, has = version_now(), "|".join(f"{name}:2:3" for name in names)
        self.assertEqual(self.synced(version, has), {})
        for name, route, more in (("read", "read", {"message_seq": 2}), ("unread", "setUnread", {"unread": 2}),
                                  ("cleared", "clear", {"message_seq": 1}), ("emptied", "clear", {"message_seq": 3}),
                                  ("deleted", "delete", {})):
            self.bob.ok(f"/conversations/{route}", channel_id=name, channel_type=2, **more)
        ann["left"].ok("/channel/subscriber_remove", subscribers=["bob"])
        ann["denied"].ok("/channel/blacklist_add", uids=["bob"])
        ann["disbanded"].ok("/channel/delete")
        ann["recalled"].ok("/message/revoke", message_id=ids["recalled"][0])
        ann["shortened"].ok("/message/delete", message_seqs=[3])
        ann["new"].send(text("4"))
        User(self.server, "bob", channel_id="answered", channel_type=2).send(text("4"), enforce=True)
        gone = dict.fromkeys(["deleted", "left", "denied", "disbanded"], "gone")
        self.assertEqual(self.synced(version, has), {
            "read": (1, [3, 2, 1]), "unread": (2, [3]), "cleared": (2, [3]), "emptied": (0, []),
            "recalled": (3, [3, 2, 1]), "shortened": (2, [2, 1]), "new": (4, [4]), "answered": (0, [4]), **gone})
        self.assertEqual({c["channel_id"]: c["deleted_to_seq"] for c in self.sync(version, has) if c["deleted_to_seq"]},
                         {"cleared": 1, "emptied": 3, "deleted": 3})
        self.assertEqual({name: state for name, state in self.synced(version).items() if state == "gone"}, gone)
        self.assertNotIn("gone", self.synced().values())
        plain = ann["read"].ok("/conversation/sync", uid="bob", enforce=True, version=version, last_msg_seqs=has, msg_count=10)
        self.assertEqual({c["channel_id"] for c in plain if "is_deleted" not in c}, {"new", "answered"})

    def test_only_the_last_page_advances_the_version(self):
        self.start()
        version = version_now()
        for name in "abc":
            self.group(name, 1)
        first, last = (self.sync(version, page=page, page_size=2) for page in (1, 2))
        self.assertEqual([c["version"] for c in first], [version] * 2)
        self.assertEqual([c["version"] // 10**6 >= version // 10**6 - OVERLAP_MS for c in last], [True])
        self.assertNotEqual(last[0]["version"], version)

    def test_a_conversation_that_moves_between_pages_hides_no_other(self):
        for size, environment in ("0", {}), ("2KiB", {}), ("2KiB", srv.EAGER_DORMANCY), ("64MiB", {}):
            with self.subTest(cache=size, environment=environment):
                self.page_while_one_moves(size, environment)

    def page_while_one_moves(self, cache_size, environment):
        self.start(environment, conversation={"cacheSize": cache_size})
        for name in "abcde":
            self.group(name, 1)
        first = self.sync(0, page=1, page_size=2)
        began = version_now()
        self.bob.ok("/conversations/clear", channel_id=first[0]["channel_id"], channel_type=2, message_seq=1)
        rest = [c for page in (2, 3) for c in self.sync(0, page=page, page_size=2)]
        self.assertEqual({c["channel_id"] for c in first + rest}, set("abcde"))
        self.assertTrue(1 < rest[-1]["version"] <= began - OVERLAP_MS * 10**6, "it is that of the first page")
        self.assertEqual({c["version"] for c in self.sync(0, page=2, page_size=3)}, {1})

    def test_a_channel_that_needs_no_conversation_is_not_removed(self):
        self.start()
        news = User(self.server, "ann", channel_id="news", channel_type=6)
        news.ok("/channel", open=1)
        news.send(text("for all"))
        self.assertEqual(self.synced(version_now(), "news:6:1|draft:1:0|____system:1:4"), {})

    def test_edits_and_recalls_have_a_message_extra(self):
        self.start()
        ann, ids = self.group(count=4)
        cursor = self.bob.ok("/channel/messageupdates", **ROOM)["next_update_cursor"]
        at = [ann.ok(path, **body)["data"]["updated_at_ms"] for path, body in (
            ("/message/update", edit(ids[0], '{"type":1,"content":"é\\""}')), ("/message/update", edit(ids[1], '{"a":1},"b')),
            ("/message/revoke", {"message_id": ids[2]}))]
        own = [{"revoke": 0, "edited_at": at[0] // 1000, "content_edit": {"type": 1, "content": 'é"'}},
               {"revoke": 0, "edited_at": at[1] // 1000}, {"revoke": 1, "revoker": "ann"}]
        wanted = [{"message_id": i, "message_id_str": i, "extra_version": ms, **more} for i, ms, more in zip(ids, at, own, strict=False)]
        for messages in (self.sync()[0]["recents"][::-1],
                         self.bob.ok("/channel/messagesync", include=["reactions"], **ROOM)["messages"],
                         self.bob.ok("/channel/messageupdates", update_cursor=cursor, include=["reactions"], **ROOM)["updates"]):
            self.assertEqual([m["message_extra"] for m in messages if "message_extra" in m], wanted)
        self.assertNotIn("message_extra", json.dumps([ann.history(enforce=True), ann.page()]))

    def test_a_page_of_large_edits_can_be_sent(self):
        self.start()
        ann, ids = self.group(count=5)
        cursor = self.bob.ok("/channel/messageupdates", **ROOM)["next_update_cursor"]
        for message_id in ids:
            ann.ok("/message/update", **{**edit(message_id, "large"), "payload": b64(text("x" * 1000000))})
        updates = self.bob.ok("/channel/messageupdates", update_cursor=cursor, **ROOM)["updates"]
        self.assertEqual(["content_edit" in m["message_extra"] for m in updates[:2]], [False, False])
        self.assertEqual({m["payload"] for m in updates}, {b64(text("x" * 1000000))})

    def test_a_connected_phone_gets_the_commands_that_it_obeys(self):
        self.start(clientApi={"notifyCmd": True})
        ann, _ = self.group()
        phone = wkproto.login(self.server.tcp, "bob", flag=0, token=Caller(self.server, "bob", flag=0).token)
        self.addCleanup(phone.close)

        def command():
            while (found := json.loads(phone.wait("RECV")["plain"]))["cmd"] == "conversationUpdated":
                pass
            return found["cmd"], found["param"]

        self.bob.ok("/conversations/settings", pinned=True, **ROOM)
        for route, more, unread in (("read", {"message_seq": 1}, 2), ("clear", {"message_seq": 2}, 1), ("clearUnread", {}, 0)):
            self.bob.ok(f"/conversations/{route}", **ROOM, **more)
            self.assertEqual(command(), ("unreadClear", {**ROOM, "unread": unread}))
        self.bob.ok("/conversations/delete", **ROOM)
        self.assertEqual(command(), ("conversationDelete", ROOM))
        ann.ok("/channel/subscriber_remove", subscribers=["bob"])
        self.assertEqual(command(), ("conversationDelete", ROOM))


if __name__ == "__main__":
    unittest.main()
