"""Each switch of the key `compat` changes a result by itself.  test_version3.py has the preset as a whole."""

import json
import os
import re
import subprocess
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import receiver
import server as srv
import wkproto
from test_version3 import ROOM, Node

STREAM = {"channel_id": "bob", "channel_type": 1, "from_uid": "ann", "client_msg_no": "s"}


class Switches(Node):
    def check(self, switch: str, probe: Callable[[], Any], without: Any, with_it: Any, **options: Any) -> None:
        for compat, expected in ([], without), ([switch], with_it):
            self.start(*compat, cluster={"slotCount": 1}, storage={"sync": False}, **options)
            self.assertEqual(probe(), expected, compat)
            self.node.stop()

    def delta(self) -> Any:
        self.send("ann", "bob", 1, is_stream=1, wait=1, client_msg_no="s")
        return self.ok("/message/event", **STREAM, event_id="1", event_type="stream.delta", payload={"kind": "text", "delta": "x"})

    def hooks(self) -> receiver.Receiver:
        hooks = receiver.Receiver()
        self.addCleanup(hooks.close)
        return hooks

    def test_every_switch_has_a_test(self) -> None:
        switches = re.findall(r'^WK_SWITCH\(\w+, "(\w+)"', (srv.ROOT / "lib/config/compat.def").read_text(), re.M)
        here = re.findall(r'self\.check\("(\w+)"', Path(__file__).read_text())
        self.assertCountEqual([*here, "v3Variables"], switches)

    def test_easy_sdk(self) -> None:
        def type_of_the_payload() -> type:
            client = wkproto.JsonClient(self.node.tcp, "bob")
            self.addCleanup(client.close)
            self.send("ann")
            return type(client.next()["params"]["payload"])

        self.check("easySdk", type_of_the_payload, str, dict)

    def test_send_result(self) -> None:
        self.check("sendResult", lambda: self.send("ann").get("reason"), None, 1)

    def test_checked_sends(self) -> None:
        body = {**ROOM, "from_uid": "eve", "payload": "e30=", "wait": 1}
        self.check("checkedSends", lambda: self.node.post("/message/send", body)[0] == 200, True, False)

    def test_checked_reads(self) -> None:
        self.check("checkedReads", lambda: self.node.post("/channel/messagesync", {**ROOM, "login_uid": "eve"})[0], 403, 400)

    def test_unchecked_edits(self) -> None:
        def edit_of_another_member() -> int:
            edit = {**ROOM, "message_id": self.send("ann", wait=1)["message_idstr"], "payload": "WzFd", "expected_version": "0"}
            return int(self.node.post("/message/update", {**edit, "login_uid": "bob", "request_id": "r", "expected_content_epoch": "0"})[0])

        self.check("uncheckedEdits", edit_of_another_member, 403, 200)

    def test_muting_deny_list(self) -> None:
        def read_of_a_denied_member() -> int:
            self.ok("/channel/blacklist_add", **ROOM, uids=["bob"])
            return int(self.node.post("/channel/messagesync", {**ROOM, "login_uid": "bob"})[0])

        self.check("mutingDenyList", read_of_a_denied_member, 403, 200)

    def test_timed_signature(self) -> None:
        hooks = self.hooks()

        def has_timestamp() -> bool:
            number = self.send("ann")["data"]["client_msg_no"]
            heads = srv.wait_for(lambda: [head for head, body in hooks.all("msg.notify") if body[0]["client_msg_no"] == number])
            return "X-WK-Timestamp" in heads[0]

        self.check("timedSignature", has_timestamp, False, True, webhook={"httpAddr": hooks.url, "secret": "0123456789abcdef"})

    def test_stream_events_only(self) -> None:
        def event_of_an_own_type() -> int:
            self.delta()
            return int(self.node.post("/message/event", {**STREAM, "event_id": "2", "event_type": "note"})[0])

        self.check("streamEventsOnly", event_of_an_own_type, 200, 400)

    def test_bound_commands(self) -> None:
        def commands() -> list[int]:
            self.ok("/message/cmd/bind", **ROOM, uid="ann")
            self.send("ann", sync_once=1, wait=1)
            return [len(self.ok("/message/sync", uid=uid)) for uid in ("ann", "bob")]

        self.check("boundCommands", commands, [1, 1], [1, 0])

    def test_peer_channel_ids(self) -> None:
        def id_in_the_history() -> Any:
            self.send("ann", "bob", 1, wait=1)
            return self.history("ann", "channel_id", "bob", 1) == ["bob"], self.history("bob", "channel_id", "ann", 1) == ["ann"]

        def id_of_a_command() -> Any:
            self.send("ann", sync_once=1)
            return srv.wait_for(lambda: self.ok("/message/sync", uid="bob"))[0]["channel_id"]

        self.check("peerChannelIds", lambda: (all(id_in_the_history()), id_of_a_command()), (False, "room____cmd"), (True, "room"))

    def test_pair_channel_ids(self) -> None:
        hooks = self.hooks()

        def notified_id() -> Any:
            number = self.send("ann", "bob", 1)["data"]["client_msg_no"]
            return srv.wait_for(lambda: [m["channel_id"] for m in hooks.messages() if m["client_msg_no"] == number])[0]

        self.check("pairChannelIds", notified_id, "bob", "bob@ann", webhook={"httpAddr": hooks.url})

    def test_string_event_ids(self) -> None:
        def type_of_the_id() -> type:
            bob = self.login("bob")
            self.delta()
            return type(json.loads(bob.wait("EVENT")["data"])["message_id"])

        self.check("stringEventIds", type_of_the_id, int, str)

    def test_any_device_online(self) -> None:
        hooks = self.hooks()

        def offline() -> list[str]:
            number = self.send("ann")["data"]["client_msg_no"]
            bodies = srv.wait_for(lambda: [body for _, body in hooks.all("msg.offline") if body["client_msg_no"] == number])
            return sorted(bodies[0]["to_uids"])

        self.check("anyDeviceOnline", offline, ["bob"], ["ann", "bob"], webhook={"httpAddr": hooks.url})

    def test_keep_bans(self) -> None:
        def disbanded_after_an_update() -> Any:
            self.ok("/channel/info", **ROOM, disband=1)
            self.ok("/channel/info", **ROOM, disband=0)
            return self.ok("/channel/info?channel_id=room&channel_type=2")["disband"]

        self.check("keepBans", disbanded_after_an_update, 0, 1)

    def test_protocol_6(self) -> None:
        def version() -> Any:
            self.login("ann", version=6)
            return self.connack["serverVersion"]

        self.check("protocol6", version, 5, 6)

    def test_joined_history(self) -> None:
        def seen_by_a_newcomer() -> list[Any]:
            self.send("ann", wait=1)
            self.ok("/channel/subscriber_add", **ROOM, subscribers=["cat"])
            self.send("ann", wait=1)
            return self.history("cat", "message_seq", enforce=True)

        self.check("joinedHistory", seen_by_a_newcomer, [1, 2], [2])

    def test_known_groups(self) -> None:
        body = {"channel_id": "nowhere", "channel_type": 2, "from_uid": "ann", "payload": "e30=", "wait": 1}
        self.check("knownGroups", lambda: self.node.post("/message/send", body)[0] == 200, True, False)

    def test_v3_variables(self) -> None:
        def obeys_the_variable(compat: str) -> bool:
            environment = {**os.environ, "WK_COMPAT": compat, "WK_NODE_ID": "77"}
            shown = subprocess.check_output([srv.PROGRAM, "check-config", "-v"], env=environment, text=True, stderr=subprocess.STDOUT)
            return "cluster.nodeId: 77" in shown

        self.assertEqual([obeys_the_variable(""), obeys_the_variable("v3Variables")], [False, True])


if __name__ == "__main__":
    unittest.main()
