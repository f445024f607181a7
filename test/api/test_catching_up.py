"""The incremental conversation list and the update cursor report every change to stored messages."""
import time
import unittest

import server as srv
import wkproto
from manager import ACCOUNTS, Manager
from updates import RED, User, edit, enable_hints

EVERYTHING = ["deletions", "streams"]


class CatchingUp(srv.Running, unittest.TestCase):
    def start(self, **options):
        self.server = self.serve({**ACCOUNTS, "cluster": {"slotCount": 2}, **options})

    def chat(self, name, **last):
        """(ben, who has a cursor; the ids of three messages by a user named like the group)"""
        ben, author = (User(self.server, uid, channel_id=name, channel_type=2) for uid in ("ben", name))
        ben.ok("/channel", subscribers=["ben", name])
        ben.page()
        return ben, [author.send("one", **RED), author.send("two", **RED), author.send("three", **RED, **last)]

    def now(self):
        """A coverage without the overlap of 30 seconds."""
        time.sleep(0.003)
        return int(time.time() * 1000)

    def listed(self, since):
        page = User(self.server, "ben").ok("/conversation/list", uid="ben", completed_coverage=since)
        return {c["channel_id"]: c.get("unread") for c in page["conversations"] + page["deletes"]}

    def changes(self, ben):
        found, page = [], {"more": True}
        while page["more"]:
            page = ben.page(include=EVERYTHING, limit=1)
            self.assertFalse(page["reset_required"])
            found += ["changed " + m["message_seq"] for m in page["updates"]]
            found += ["deleted " + seq for seq in page.get("deleted", [])]
            found += ["through " + page["deleted_to_seq"]] if "deleted_to_seq" in page else []
        return found

    def erase(self, uid):
        admin = Manager([self.server], "admin")
        self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 202)
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid=uid)["state"], "done"), 90)

    def test_each_kind_of_change(self):
        self.start()
        close = {"from_uid": "stream", "client_msg_no": "s", "event_id": "e", "event_type": "stream.close"}
        # The change, the unread count (None: nothing is left to show), and what the cursor reports.
        table = {
            "edit": (lambda ben, ids: ben.ok("/message/update", **edit(ids[0], "new")), 3, ["changed 1"]),
            "recall": (lambda ben, ids: ben.ok("/message/revoke", message_id=ids[2]), 2, ["changed 3"]),
            "delete": (lambda ben, _: ben.ok("/message/delete", message_seqs=[1, 3]), 1, ["deleted 1", "deleted 3"]),
            "trim": (lambda ben, _: ben.ok("/messages/retention", through_seq=2), 1, ["through 2"]),
            "erase": (lambda *_: self.erase("erase"), None, ["deleted 1", "deleted 2", "deleted 3"]),
            "stream": (lambda ben, _: ben.ok("/message/event", **close), 3, ["changed 3"]),
        }
        chats = {name: self.chat(name, is_stream=1, client_msg_no="s") for name in table}
        for name, (change, unread, _) in table.items():
            since = self.now()
            self.assertEqual(self.listed(since), {})
            change(*chats[name])
            self.assertEqual(self.listed(since), {name: unread})
        self.server.kill()
        self.server.start()
        for name, (ben, _) in chats.items():
            self.assertEqual((self.changes(ben), self.changes(ben)), (table[name][2], []), name)

    def test_a_client_that_knows_no_deletions_is_hinted_and_reset(self):
        self.start()
        ben, _ = self.chat("room")
        client = wkproto.login(self.server.tcp, "ben")
        self.addCleanup(client.close)
        enable_hints(client)
        ben.ok("/messages/retention", through_seq=1)
        self.assertFalse(ben.page()["reset_required"])
        ben.ok("/message/delete", message_seqs=[2])
        self.assertTrue(client.wait("EVENT", event="channel_updated"))
        self.assertEqual([ben.page()["reset_required"] for _ in range(2)], [True, False])

    def test_expiry_shows_in_the_list_at_once_and_in_the_cursor_after_removal(self):
        self.start(retention={"on": False})
        ben, _ = self.chat("room", expire=3)
        since = (ben.history()[1]["timestamp"] + 2) * 1000
        srv.eventually(lambda: self.assertEqual(self.listed(since), {"room": 2}))
        self.server.stop()
        self.server.options["retention"] = {"on": True, "scanInterval": "1s"}
        self.server.write_config()
        self.server.start()
        srv.eventually(lambda: self.assertEqual(self.changes(ben), ["deleted 3"]))


if __name__ == "__main__":
    unittest.main()
