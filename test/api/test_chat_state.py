"""include_state brings with a page or a read mark what other routes give alone, and a hint names a read position."""

import base64
import json
import unittest
from typing import Any

import client_api
import server as srv
import wkproto
from updates import ROOM, User, edit, enable_hints

PAGE, READ = "/channel/messagesync", "/conversations/read"
PARTS = ["conversation", "update_cursor", "reads"]


class State(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.node = client_api.serve(self, {"cluster": {"slotCount": 4}, "storage": {"sync": False}, "clientApi": {"selfService": True}})
        self.ann, self.bob = User(self.node, "ann"), client_api.Caller(self.node, "bob")
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        self.ids = [self.say(), self.say(), self.say(mention={"uids": ["bob"]})]

    def say(self, chat: dict[str, Any] = ROOM, **content: object) -> str:
        payload = base64.b64encode(json.dumps({"type": 1, "content": "text", **content}).encode()).decode()
        sent = self.ann.ok("/message/send", **chat, from_uid="ann", payload=payload, header={"red_dot": 1}, wait=1)
        return str(sent["data"]["message_id"])

    def positions(self, chat: dict[str, Any]) -> dict[str, int]:
        [row] = self.bob.ok("/conversation/retry", channels=[chat])["conversations"]
        names = "read_seq", "deleted_to_seq", "unread", "mention_seq"
        return {name: row[name] for name in names if name in row} | {"last_msg_seq": row["last_message"]["message_seq"]}

    def test_a_page_has_what_the_other_routes_give(self) -> None:
        self.say({"channel_id": "bob", "channel_type": 1})
        self.ann.ok("/channel/read", message_seq=2)
        self.ann.ok("/message/reaction", message_id=self.ids[1], emoji="+", on=True)
        self.bob.ok("/conversations/clear", **ROOM, message_seq=1)
        for chat in ROOM, {"channel_id": "ann", "channel_type": 1}:
            alone = {"conversation": self.positions(chat), "reads": self.bob.ok("/channel/reads", **chat)["reads"],
                     "update_cursor": self.bob.ok("/channel/messageupdates", **chat)["next_update_cursor"]}
            plain = self.bob.ok(PAGE, **chat, include=["reactions"])
            self.assertNotIn("state", plain)
            for parts in PARTS, *([part] for part in PARTS):
                self.assertEqual(self.bob.ok(PAGE, **chat, include=["reactions"], include_state=parts),
                                 plain | {"state": {part: alone[part] for part in parts if part in alone}})
        reactions = [message["reactions"] for message in self.bob.ok(PAGE, **ROOM, include=["reactions"])["messages"]]
        self.assertEqual(reactions, [[{"emoji": "+", "count": 1, "mine": False}], []])
        self.assertEqual(self.ann.ok(PAGE, login_uid="bob", enforce=True, include_state=PARTS)["state"],
                         self.bob.ok(PAGE, **ROOM, include_state=PARTS)["state"])

    def test_the_cursor_continues_from_the_page(self) -> None:
        cursor = self.bob.ok(PAGE, **ROOM, include_state=["update_cursor"])["state"]["update_cursor"]
        self.ann.ok("/message/update", **edit(self.ids[0], "new"))
        page = self.bob.ok("/channel/messageupdates", **ROOM, update_cursor=cursor)
        self.assertEqual(([one["message_seq"] for one in page["updates"]], page["reset_required"]), (["1"], False))

    def test_no_part_is_shown_without_access(self) -> None:
        eve = client_api.Caller(self.node, "eve")
        self.bob.ok(PAGE, **ROOM)
        self.ann.ok("/channel/blacklist_add", uids=["bob"])
        for user in eve, eve, self.bob:  # the second request of a token runs beside its check
            for parts in PARTS, *([part] for part in PARTS):
                self.assertEqual(user.refusal(PAGE, **ROOM, include_state=parts), (403, "channel_not_accessible"))
            self.assertEqual(user.refusal(READ, **ROOM, message_seq=1, include_state=["conversation"]), (403, "channel_not_accessible"))
        for parts in PARTS, *([part] for part in PARTS):
            user = client_api.Caller(self.node, "ann")
            user.ok(PAGE, **ROOM, include_state=parts)
            self.ann.ok("/user/token", uid="ann", token="replaced", device_flag=1)
            self.assertEqual(user.refusal(PAGE, **ROOM, include_state=parts)[0], 401)

    def test_what_cannot_be_read_is_left_out(self) -> None:
        self.bob.ok("/conversations/delete", **ROOM)
        self.assertEqual(sorted(self.bob.ok(PAGE, **ROOM, include_state=PARTS)["state"]), ["reads", "update_cursor"])
        self.assertEqual(self.ann.ok(PAGE, login_uid="eve", enforce=False, include_state=PARTS)["state"], {})
        stage = {"channel_id": "stage", "channel_type": 9}
        self.ann.ok("/channel", **stage, subscribers=["ann", "bob"])
        self.say(stage)
        self.assertEqual(self.bob.ok(PAGE, **stage, include_state=PARTS)["state"], {})

    def test_may_send_follows_the_access_rule(self) -> None:
        def may_send(chat: dict[str, Any]) -> Any:
            return self.bob.ok(PAGE, **chat, include_state=["may_send"])["state"]["may_send"]

        chats = [ROOM, {"channel_id": "eve", "channel_type": 1}]
        self.assertEqual([may_send(chat) for chat in chats], [True, True])
        client_api.Caller(self.node, "eve").ok("/user/block", uids=["bob"])
        self.ann.ok("/channel/info", send_ban=1)
        self.assertEqual([may_send(chat) for chat in chats], [False, False])

    def test_a_mark_answers_with_the_positions_after_it(self) -> None:
        self.assertEqual(self.bob.ok(READ, **ROOM, message_seq=1), {"status": 200})
        for seq, left in (2, {"read_seq": 2, "unread": 1, "mention_seq": 3}), (9, {"read_seq": 3, "unread": 0}):
            expected = {"deleted_to_seq": 0, "last_msg_seq": 3, **left}
            self.assertEqual(self.bob.ok(READ, **ROOM, message_seq=seq, include_state=["conversation"]),
                             {"status": 200, "state": {"conversation": expected}})
            self.assertEqual(self.positions(ROOM), expected)

    def test_only_a_connection_that_asks_is_told_the_position(self) -> None:
        devices = {}
        for flag, positions in enumerate((False, True)):
            token = client_api.Caller(self.node, "bob", flag=flag).token
            devices[positions] = device = wkproto.login(self.node.tcp, "bob", flag=flag, token=token)
            self.addCleanup(device.close)
            enable_hints(device, changes=True, positions=positions)
        for name, seq, told in ("read", 1, "read:1"), ("read", 9, "read:3"), ("setUnread", 0, "conversation_updated"):
            self.bob.ok(f"/conversations/{name}", **ROOM, **({"message_seq": seq} if seq else {"unread": 1}))
            for positions, device in devices.items():
                hint = device.wait("EVENT", event="conversation_updated")
                self.assertEqual((hint["id"], json.loads(hint["data"])), (told if positions else "conversation_updated", ROOM))


if __name__ == "__main__":
    unittest.main()
