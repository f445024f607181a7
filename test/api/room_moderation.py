"""A moderated show, for one node (test_room_moderation.py) and for three (test/cluster/test_rooms.py)."""
import json
import unittest
from typing import Any

import server as srv
import wkproto
from client_api import Caller
from updates import User

STAGE: dict[str, Any] = {"channel_id": "stage", "channel_type": 9}
SENT, DENIED, NOT_ALLOWED, TOO_FAST, MUTED = 1, 4, 11, 22, 25
FORBIDDEN, NO_ACCESS, NO_TOKEN = (403, "forbidden"), (403, "channel_not_accessible"), (401, "unauthorized")
OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False},
           "storage": {"sync": False}, "customerService": {"visitorsOn": True}}
GUEST = "guest___vstr"
# Each thing that only an admin may do.
MODERATION: list[tuple[str, dict[str, Any]]] = [
    ("/group/remove", {"uids": ["target"], "ban": True}), ("/group/unban", {"uids": ["troll"]}), ("/group/bans", {}),
    ("/group/member", {"member": "target", "mute_until": -1}), ("/group/mutes", {}),
    ("/group/settings", {"slow_mode": 9}), ("/group/settings", {"who_sends": "admins"}),
    ("/profile/set", {"name": "Mine"}), ("/profile/set", {"extra": "Mine"}), ("/messages/retention", {"through_seq": 1})]


def event(client: Any, name: str, **fields: Any) -> dict[str, Any]:
    """The next event with this name and these fields.  Old protocols get it as a command."""
    while True:
        if client.version >= 5:
            frame = client.wait("EVENT", 30, event=name)
            assert frame, f"{client.uid} got no {name} with {fields}"
            data = json.loads(frame["data"])
        else:
            frame = client.wait("RECV", 30, channelType=1)
            assert frame, f"{client.uid} got no {name} with {fields}"
            command = json.loads(frame["plain"])
            assert (command["type"], frame["messageSeq"]) == (99, 0), frame
            data = command["param"] if command["cmd"] == name else {}
        if data and fields.items() <= data.items():
            return dict(data)


class Show:
    """An open room whose admin is mod.  The people are spread over the nodes."""

    def __init__(self, test: unittest.TestCase, nodes: list[srv.Server]) -> None:
        self.test, self.nodes = test, nodes
        srv.eventually(lambda: self.backend("/channel", open=1))
        self.backend("/group/member", member="mod", role="admin")
        self.mod, self.fan = Caller(nodes[0], "mod"), Caller(nodes[-1], "fan")
        self.guest = Caller(nodes[1 % len(nodes)], GUEST, "")

    def backend(self, path: str, **body: Any) -> Any:
        status, answer = self.nodes[0].post(path, {**STAGE, **body})
        self.test.assertEqual(status, 200, answer)
        return answer

    def watch(self, caller: Caller, **more: Any) -> Any:
        client = wkproto.login(caller.server.tcp, caller.uid, flag=1, token=caller.token, **more)
        self.test.addCleanup(client.close)
        self.test.assertEqual(client.join("stage"), SENT)
        return client

    def say(self, client: Any) -> int:
        return int(client.say("stage", 9, b"hi")["reasonCode"])

    def state(self) -> list[Any]:
        return [self.backend(path) for path in ("/group/info", "/group/bans", "/group/mutes")] + [
            User(self.nodes[0], "host", **STAGE).history()]

    def run(self) -> None:
        equal, mod = self.test.assertEqual, self.mod
        troll = Caller(self.nodes[-1], "troll")
        fan, guest, old = self.watch(self.fan), self.watch(self.guest), self.watch(troll, version=4, encrypt=True)
        equal([who.ok("/group/info", **STAGE)["role"] for who in (mod, self.fan, self.guest)], ["admin", "member", "member"])
        equal([self.say(client) for client in (fan, old, guest)], [SENT, SENT, NOT_ALLOWED])

        mod.ok("/profile/set", **STAGE, name="Launch", extra='Be "kind"')
        mod.ok("/group/settings", **STAGE, slow_mode=3600)
        settings = {"slow_mode": 3600, "who_sends": "all", "name": "Launch", "avatar": "", "extra": 'Be "kind"'}
        for client in fan, guest, old:
            equal(event(client, "room_updated", slow_mode=3600), {**STAGE, **settings})
        equal(self.guest.ok("/group/info", **STAGE),
              {"owner": "", "who_adds": "admins", "max_members": 0, "member_count": 0, "role": "member", "mute_until": 0,
               "slow_mode_left_ms": 0, **settings})
        equal([self.say(fan), self.say(fan)], [SENT, TOO_FAST])
        self.test.assertIn(self.fan.ok("/group/info", **STAGE)["slow_mode_left_ms"], range(3_000_000, 3_600_001))

        mod.ok("/group/settings", **STAGE, slow_mode=0, who_sends="admins")
        event(guest, "room_updated", slow_mode=0, who_sends="admins")
        equal([self.say(fan), self.say(self.watch(mod))], [MUTED, SENT])
        mod.ok("/group/settings", **STAGE, who_sends="all")

        mod.ok("/group/member", **STAGE, member="fan", mute_until=-1)
        equal(event(fan, "room_member"), {**STAGE, "role": "member", "mute_until": -1})
        equal((self.say(fan), self.fan.ok("/group/info", **STAGE)["mute_until"]), (MUTED, -1))
        equal(mod.ok("/group/mutes", **STAGE), {"mutes": [{"uid": "fan", "mute_until": -1}], "next_cursor": "", "more": 0})
        mod.ok("/group/member", **STAGE, member="fan", mute_until=0)
        equal((event(fan, "room_member")["mute_until"], self.say(fan)), (0, SENT))
        self.test.assertIsNone(guest.wait("EVENT", 0, event="room_member"))

        mod.ok("/group/remove", **STAGE, uids=["troll"], ban=True)
        equal(event(old, "room_left"), {**STAGE, "reason": DENIED})
        equal((self.say(old), old.join("stage"), mod.ok("/group/bans", **STAGE)["uids"]), (DENIED, DENIED, ["troll"]))
        equal(troll.refusal("/group/info", **STAGE), NO_ACCESS)
        mod.ok("/group/unban", **STAGE, uids=["troll"])
        equal(old.join("stage"), SENT)

        mod.ok("/messages/retention", **STAGE, through_seq=4)
        equal([m["message_seq"] for m in self.guest.ok("/channel/messagesync", **STAGE)["messages"]], [5])
