"""Edits, recalls, reactions and read receipts over HTTP, and the hints that clients get."""
import base64
import json
import subprocess
import unittest
import urllib.error
import urllib.request

import server as srv
import wkproto
from fields import taken
from updates import RED, ROOM, User, b64, edit, enable_hints

UPDATE, REVOKE, REACT = "/message/update", "/message/revoke", "/message/reaction"


class Updates(srv.Running, unittest.TestCase):
    def setUp(self):
        self.server = self.serve({"message": {"revokeWindow": "1ms"}})
        self.ann, self.bob, self.eve = (User(self.server, uid) for uid in ("ann", "bob", "eve"))
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        self.first = self.ann.send("first", client_msg_no="one", **RED)

    def connect(self, uid, **more):
        client = wkproto.login(self.server.tcp, uid, **more)
        self.addCleanup(client.close)
        return client

    def test_every_read_shows_the_edit_and_the_epoch(self):
        self.assertNotIn("version", self.bob.history()[0])
        result = self.ann.ok(UPDATE, **edit(self.first, "new"))["data"]
        self.assertEqual((result["message_id"], result["message_seq"], result["version"]), (self.first, "1", "1"))
        srv.eventually(lambda: self.assertTrue(self.bob.ok("/conversation/sync", uid="bob", msg_count=1)))
        body = {**ROOM, "uid": "bob", "login_uid": "bob", "items": [ROOM], "message_seqs": [1], "msg_count": 1,
                "last_msg_seqs": "room:2:1"}
        for path, pick in {
            "/messages": lambda a: a["messages"][0],
            "/channel/messagesync": lambda a: a["messages"][0],
            "/channel/messagesyncbatch": lambda a: a["items"][0]["messages"][0],
            "/conversation/sync": lambda a: a[0]["recents"][0],
            "/conversation/list": lambda a: a["conversations"][0]["last_message"],
        }.items():
            with self.subTest(path), urllib.request.urlopen(self.server.base + path, json.dumps(taken(path, body)).encode(), 20) as r:
                self.assertEqual(r.headers["X-WK-Content-Epoch"], "0")
                self.assertEqual(r.headers["Access-Control-Expose-Headers"], "X-WK-Content-Epoch")
                m = pick(json.load(r))
                self.assertEqual((m["payload"], m["version"], m["updated_at_ms"]),
                                 (b64("new"), "1", result["updated_at_ms"]))
        self.bob.ok("/conversations/clearUnread", uid="bob")
        self.assertEqual(self.bob.ok("/conversation/sync", uid="bob", msg_count=1, only_unread=1), [])
        self.bob.ok("/conversations/delete", uid="bob")
        self.assertEqual(self.bob.ok("/conversation/sync", **taken("/conversation/sync", body)), [])

    def test_retries_and_refusals(self):
        result = self.ann.ok(UPDATE, **edit(self.first, "a", enforce=True))
        self.ann.ok(UPDATE, **edit(self.first, "b" * 2**20, 1))
        self.assertEqual(self.ann.ok(UPDATE, **edit(self.first, "a", enforce=True)), result)
        invalid = [{"message_id": "x"}, {"message_id": str(2**63)}, {"expected_version": "-1"}, {"payload": ""},
                   {"payload": "!"}, {"payload": b64("b" * (2**20 + 1))}, {"request_id": "r" * 129}, {"enforce": "yes"}]
        for change, expected in [
            ({"expected_version": "1"}, (409, "version_conflict")),
            ({"expected_content_epoch": "7"}, (409, "content_epoch_conflict")),
            ({"request_id": "a"}, (409, "idempotency_conflict")),
            ({"message_id": "5"}, (404, "message_not_found")),
            ({"login_uid": "bob", "enforce": True}, (403, "not_author")),
            ({"message_id": self.ann.send("s", is_stream=1), "expected_version": "0"}, (422, "message_not_updatable")),
            *((change, (400, "invalid_request")) for change in invalid),
        ]:
            with self.subTest(str(change)[:60]):
                self.assertEqual(self.ann.refusal(UPDATE, **{**edit(self.first, "c", 2), **change}), expected)
        self.assertEqual(self.ann.refusal(REVOKE, message_id=self.first, enforce=True), (403, "window_over"))
        self.assertEqual(self.bob.history()[0]["version"], "2")

    def test_refusals_carry_the_epoch_of_a_restored_node(self):
        self.ann.ok("/cluster/backup", name="one")
        node = self.serve(start=False)
        subprocess.run([srv.PROGRAM, "restore", self.server.root / "data/backups/one", "--config", node.config],
                       check=True, capture_output=True, timeout=60)
        node.start()

        def post(path, body):
            data = json.dumps({**ROOM, "login_uid": "ann", **body}).encode()
            try:
                response = urllib.request.urlopen(node.base + path, data, 20)
            except urllib.error.HTTPError as refusal:
                response = refusal
            with response:
                self.assertEqual(response.headers.get_all("Access-Control-Expose-Headers"), ["X-WK-Content-Epoch"])
                return json.load(response).get("code"), response.headers.get_all("X-WK-Content-Epoch")

        code, [epoch] = post(UPDATE, edit(self.first, "a"))  # The node has not looked up its epoch yet.
        self.assertEqual(code, "content_epoch_conflict")
        self.assertNotEqual(epoch, "0")
        current = {"expected_content_epoch": epoch}
        for path, body, code in [
            (UPDATE, edit(self.first, "a", **current), None),
            (UPDATE, edit(self.first, "b", **current), "version_conflict"),
            (UPDATE, edit(self.first, "b", 1, request_id="a", **current), "idempotency_conflict"),
            (REVOKE, {"message_id": "5"}, "message_not_found"),
            ("/channel/messageupdates", {"login_uid": "eve"}, "channel_not_accessible"),
            ("/channel/messageupdates", {}, None),
        ]:
            self.assertEqual(post(path, body), (code, [epoch]), body)

    def test_a_recall_is_final(self):
        self.bob.ok(REACT, message_id=self.first, emoji="+1", on=True)
        result = self.bob.ok(REVOKE, message_id=self.first)
        self.assertEqual(self.bob.ok(REVOKE, message_id=self.first), result)
        self.assertEqual(self.ann.send("first", client_msg_no="one"), self.first)
        self.assertEqual(self.ann.refusal(UPDATE, **edit(self.first, "back", 1)), (422, "message_not_updatable"))
        [m] = self.bob.history(include=["reactions"])
        self.assertEqual((m["revoke"], m["revoker"], m["reactions"]), (1, "bob", []))
        self.assertEqual(json.loads(base64.b64decode(m["payload"]))["type"], 1006)

    def test_the_cursor_pages_through_changes_for_members(self):
        self.assertTrue(self.bob.page()["reset_required"])
        second = self.ann.send("second")
        for body in (edit(self.first, "a"), edit(second, "b"), edit(self.first, "c", 1)):
            self.ann.ok(UPDATE, **body)
        pages = [self.bob.page(limit=1), self.bob.page(), self.bob.page()]
        self.assertEqual([([(m["message_id"], m["payload"]) for m in p["updates"]], p["more"]) for p in pages],
                         [([(second, b64("b"))], True), ([(self.first, b64("c"))], False), ([], False)])
        self.assertEqual(self.eve.refusal("/channel/messageupdates"), (403, "channel_not_accessible"))
        for bad in ({"limit": 201}, {"include": ["typo"]}):
            self.assertEqual(self.bob.refusal("/channel/messageupdates", **bad), (400, "invalid_request"))
        self.bob.ok("/channel/subscriber_remove", subscribers=["bob"])
        self.bob.ok("/channel/subscriber_add", subscribers=["bob"])
        self.assertTrue(self.bob.page()["reset_required"])

    def test_reactions(self):
        self.bob.page(include=["reactions"])
        self.ann.send("long" * 100000)  # such a page is rendered on a worker thread
        third = self.ann.send("third")
        for user, message, emoji, on in [(self.ann, third, '"', True), (self.bob, third, '"', True),
                                         (self.bob, third, '"', False), (self.ann, self.first, "👍", True),
                                         (self.bob, self.first, "👍", True), (self.bob, self.first, "👍", True)]:
            user.ok(REACT, message_id=message, emoji=emoji, on=on)
        expected = [[{"emoji": "👍", "count": 2, "mine": True}], [], [{"emoji": '"', "count": 1, "mine": False}]]
        batch = self.bob.ok("/channel/messagesyncbatch", items=[ROOM] * 2, include=["reactions"])["items"]
        for messages in (self.bob.history(include=["reactions"]), batch[0]["messages"], batch[1]["messages"]):
            self.assertEqual([m["reactions"] for m in messages], expected)
        self.assertEqual([m["reactions"] for m in self.bob.page(include=["reactions"])["updates"]], expected[::-2])
        thumb = {"message_id": self.first, "emoji": "👍"}
        self.assertEqual(self.bob.ok("/message/reactions", **thumb, limit=1), {"uids": ["ann"], "more": True})
        self.assertEqual(self.bob.ok("/message/reactions", **thumb, after="ann"), {"uids": ["bob"], "more": False})
        self.assertEqual(self.eve.refusal(REACT, **thumb, on=True), (403, "channel_not_accessible"))
        self.assertEqual([self.bob.refusal(REACT, message_id=third, emoji=str(i), on=True) for i in range(11)],
                         [(200, None)] * 10 + [(429, "resource_exhausted")])

    def test_read_positions_only_advance(self):
        self.ann.page(include=["reads"])
        self.ann.send("second")
        for seq in ("99", 1):
            self.bob.ok("/channel/read", message_seq=seq)
        expected = [{"uid": "bob", "message_seq": "2"}]
        self.assertEqual(self.ann.ok("/channel/reads")["reads"], expected)
        self.assertEqual(self.ann.page(include=["reads"])["reads"], expected)
        self.assertEqual(self.eve.refusal("/channel/reads"), (403, "channel_not_accessible"))
        self.bob.ok("/channel/subscriber_remove", subscribers=["bob"])
        self.assertEqual(self.ann.ok("/channel/reads")["reads"], [])

    def test_only_connections_that_enabled_hints_get_them(self):
        enabled, disabled, old = (self.connect("bob", flag=flag) for flag in range(3))
        enable_hints(enabled)
        enable_hints(disabled)
        enable_hints(disabled, False)
        self.ann.ok(UPDATE, **edit(self.first, "new"))
        self.assertEqual(json.loads(enabled.wait("EVENT", event="message_updated")["data"]),
                         {**ROOM, "message_id": self.first, "message_seq": "1", "version": "1"})
        self.ann.ok("/channel/read", message_seq="1")
        self.assertEqual(json.loads(enabled.wait("EVENT", event="channel_updated")["data"]), ROOM)
        self.ann.send("marker")
        for client in (disabled, old):
            self.assertTrue(client.wait("RECV", messageSeq=2))
            self.assertIsNone(client.wait("EVENT", 0))

    def test_json_rpc_hints_name_a_person_channel_by_the_peer(self):
        ann = User(self.server, "ann", channel_id="eve", channel_type=1)
        self.assertEqual((ann.page()["updates"], ann.ok("/channel/reads")["reads"]), ([], []))
        message = ann.send("hello")
        client = wkproto.JsonClient(self.server.tcp, "eve")
        self.addCleanup(client.close)
        for data in ("{}", '{"enabled":true}'):
            params = {"type": "message_updates.enable", "data": data}
            client.sock.sendall(json.dumps({"method": "event", "params": params}).encode())
        received = (one for one in iter(client.next, None) if one.get("method") != "recv")
        self.assertEqual(next(received)["error"]["code"], -32602)
        self.assertEqual(next(received)["params"]["type"], "message_updates.ready")
        ann.ok(REVOKE, message_id=message)
        hint = next(received)["params"]
        self.assertTrue(hint["id"])
        self.assertEqual((hint["type"], json.loads(hint["data"])["channel_id"]), ("message_updated", "ann"))
        self.assertEqual([m["revoke"] for m in ann.page()["updates"]], [1])

    def test_notify_cmd_stores_one_command_per_change(self):
        for _ in range(2):
            self.ann.ok(UPDATE, **edit(self.first, "new", notify_cmd=True))
        self.ann.ok(REVOKE, message_id=self.first, notify_cmd=True)
        srv.eventually(lambda: self.assertEqual(
            [json.loads(base64.b64decode(m["payload"])) for m in self.bob.ok("/message/sync", uid="bob", limit=10)],
            [{"type": 99, "cmd": cmd, "param": {"message_id": self.first}}
             for cmd in ("messageUpdated", "messageRevoke")]))


if __name__ == "__main__":
    unittest.main()
