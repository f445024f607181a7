"""The events that follow a change: hints for members, and pages of changes for the viewers of a room."""
import base64
import json
import unittest

import server as srv
import wkproto
from updates import ROOM, User, edit, enable_hints

SHOW = {"channel_id": "show", "channel_type": 9}


def data_of(client, event):
    return json.loads(client.wait("EVENT", event=event)["data"])


class Announcements(srv.Running, unittest.TestCase):
    def start(self, **options):
        self.server = self.serve({"disableEncryption": True, "storage": {"sync": False}, **options})
        self.host = User(self.server, "host", **SHOW)
        self.host.ok("/channel", open=1, subscribers=["listed"])

    def connect(self, uid, join=True, token="", **hints):
        client = wkproto.login(self.server.tcp, uid, token=token)
        self.addCleanup(client.close)
        enable_hints(client, **hints)
        if join:
            self.assertEqual(1, client.join("show"))
        return client

    def pages(self, client, until):
        """The rows of a chain of pages without a gap, by sequence number and None if deleted, once `until` accepts them."""
        rows, revision = {}, "0" * 16
        while not until(rows):
            event = client.wait("EVENT", event="messages_changed")
            page = json.loads(event["data"])
            self.assertLess(len(event["data"]), 50_000)
            self.assertEqual(revision, page["from"])
            revision = page["to"]
            rows |= {int(row["message_seq"]): row for row in page.get("updates", [])}
            rows |= {int(seq): None for seq in page.get("deleted", [])}
        return rows

    def test_members_are_told_of_every_removal(self):
        self.start(retention={"on": True, "scanInterval": "1s"})
        ann, bob = User(self.server, "ann"), self.connect("bob", join=False)
        ann.ok("/channel", subscribers=["ann", "bob"])
        for text in "abc":
            ann.send(text)
        for remove in (lambda: ann.ok("/message/delete", message_seqs=[3]), lambda: ann.ok("/messages/retention", through_seq=1),
                       lambda: ann.send("brief", expire=1)):
            remove()
            self.assertEqual({**ROOM, "removed": True}, data_of(bob, "channel_updated"))

    def test_a_viewer_gets_either_hints_or_pages(self):
        self.start()
        old, new = self.connect("old"), self.connect("new", changes=True)
        message = self.host.send("oops")
        self.host.ok("/message/revoke", message_id=message)
        self.assertEqual(message, data_of(old, "message_updated")["message_id"])
        page = data_of(new, "messages_changed")
        self.assertEqual([(message, 1, "host")], [(r["message_idstr"], r["revoke"], r["revoker"]) for r in page["updates"]])
        self.assertEqual(page["to"], self.host.page()["next_update_cursor"][:16])
        self.host.ok("/messages/retention", through_seq=1)
        self.assertEqual({**SHOW, "removed": True}, data_of(old, "channel_updated"))
        srv.wait_for(lambda: data_of(new, "messages_changed").get("deleted_to_seq") == "1")
        self.host.send("marker")
        for client, others in (old, ["messages_changed"]), (new, ["message_updated", "channel_updated"]):
            self.assertTrue(client.wait("RECV", plain=b"marker"))
            self.assertEqual([], [event for event in others if client.wait("EVENT", 0, event=event)])

    def test_long_edits_come_in_several_pages_and_longer_ones_without_their_text(self):
        self.start()
        ann = self.connect("ann", changes=True)
        messages = [self.host.send("short") for _ in range(6)]
        for message, size in zip(messages, [32768] * 5 + [32769], strict=True):
            self.host.ok("/message/update", **edit(message, "x" * size))
        rows = self.pages(ann, lambda rows: len(rows) == 6)
        self.assertEqual([32768] * 5 + [0], [len(base64.b64decode(rows[seq].get("payload", ""))) for seq in range(1, 7)])

    def test_changes_beyond_the_budget_wait_and_none_is_lost(self):
        self.start(limits={"roomCopiesPerSecond": 1})
        ann = self.connect("ann", changes=True)
        edited, recalled = self.host.send("one"), self.host.send("two")
        for version in range(20):
            self.host.ok("/message/update", **edit(edited, str(version), version))
        self.host.ok("/message/revoke", message_id=recalled)
        rows = self.pages(ann, lambda rows: 2 in rows)
        self.assertEqual(("20", 1), (rows[1]["version"], rows[2]["revoke"]))

    def test_a_page_has_no_lane_of_a_stream(self):
        self.start()
        ann = self.connect("ann", changes=True)
        message = self.host.send("{}", is_stream=1, client_msg_no="s")
        for number, kind in enumerate(["stream.delta", "stream.close"]):
            self.host.ok("/message/event", from_uid="host", client_msg_no="s", event_id=str(number), event_type=kind,
                         event_key="notes", visibility="private", payload={"kind": "text", "delta": "secret"})
        self.host.ok("/message/reaction", message_id=message, emoji="+", on=True)
        rows = self.pages(ann, lambda rows: rows.get(1, {}).get("reactions"))
        self.assertEqual({"message_idstr": message, "message_seq": "1", "reactions": [{"emoji": "+", "count": 1}]}, rows[1])

    def test_visitors_get_no_message_that_has_left_their_history(self):
        self.start(tokenAuthOn=True, customerService={"visitorsOn": True})
        self.host.ok("/user/token", uid="ann", token="t")
        ann, guest = self.connect("ann", token="t", changes=True), self.connect("guest___vstr", changes=True)
        messages = [self.host.send(str(i)) for i in range(202)]
        self.host.ok("/message/update", **edit(messages[0], "new"))
        for message in messages[1:3]:
            self.host.ok("/message/reaction", message_id=message, emoji="+", on=True)
        self.assertEqual({1, 2, 3}, set(self.pages(ann, lambda rows: 3 in rows)))
        seen = self.pages(guest, lambda rows: 3 in rows)
        self.assertEqual(({1, 3}, None), (set(seen), seen[1]))

    def test_the_subscribers_of_a_room_that_closes_get_only_a_hint(self):
        self.start()
        listed, message = self.connect("listed", join=False, changes=True), self.host.send("one")
        for uid in "ab":
            self.host.ok("/message/reaction", login_uid=uid, message_id=message, emoji="+", on=True)
        self.host.ok("/channel", open=0)
        self.host.ok("/message/delete", message_seqs=[1])
        srv.wait_for(lambda: data_of(listed, "channel_updated").get("removed"))
        self.assertIsNone(listed.wait("EVENT", 0, event="messages_changed"))


if __name__ == "__main__":
    unittest.main()
