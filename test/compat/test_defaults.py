"""Without `defaults: 0.6` this build acts as 0.5.0 does, where programs of that release could tell the difference.

Each probe returns whether it sees the new behaviour of its switch.
"""
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

from releases import NEW, ROOT, V0_5, Case, run, srv, start, wkproto

# isort: split
from room_moderation import STAGE, event
from updates import User, enable_hints

LIBRARY_PROGRAM = """
import sys, wkim, wkim.sync
for compat in sys.argv[2:]:
    config = {"compat": compat, "cluster.slotCount": 2, "clients.groupAddsPerHour": 2}
    with wkim.sync.Node(sys.argv[1], config) as node:
        try:
            node.groups.create("Hiking", ["ben", "cy", "dee"], login_uid="ann")
        except wkim.Refused as error:
            print(error.refusal, int(error.reason), error.retryable)
"""


class Defaults(Case):
    old = V0_5

    def viewer(self, node: srv.Server, uid: str, version: int) -> wkproto.Client:
        User(node, uid).ok("/user/token", uid=uid, token=uid, device_flag=0)
        client = wkproto.login(node.tcp, uid, token=uid, version=version)
        self.addCleanup(client.close)
        self.assertEqual(client.join("stage"), 1)
        return client

    def viewers_get_updates(self, program: Path, node: srv.Server) -> bool:
        host = User(node, "host", **STAGE)
        host.ok("/channel", open=1)
        viewers = [self.viewer(node, "ann", 5), self.viewer(node, "ben", 4)]
        asker = self.viewer(node, "cy", 5)
        enable_hints(asker, changes=True)
        host.ok("/channel", slow_mode=7)
        for uid in "ann", "ben", "cy":
            self.assertEqual(node.post("/group/member", {**STAGE, "member": uid, "role": "admin"})[0], 200)
        if program == NEW:  # with one shard, the others have been told by then too
            event(asker, "room_updated", slow_mode=7)
            event(asker, "room_member", role="admin")
        host.send("the end")
        heard = []
        for viewer in viewers:
            self.assertTrue(viewer.wait("RECV", 60, fromUid="host"))
            heard.append(sorted(frame.get("event") or json.loads(frame["payload"])["cmd"] for frame in viewer.kept))
        self.assertIn(heard, ([[], []], [["room_member", "room_updated"]] * 2))
        return bool(heard[0])

    def visitors_history_is_cut(self, node: srv.Server) -> bool:
        host = User(node, "host", channel_id="long", channel_type=9)
        host.ok("/channel", open=1)
        for i in range(201):
            host.send(str(i))
        [first] = User(node, "guest___vstr", **host.channel).history(enforce=True, start_message_seq=1, pull_mode=1, limit=1)
        return first["message_seq"] > 1

    def event_refuses_a_uid(self, node: srv.Server) -> bool:
        bot = User(node, "bot", channel_id="ann", channel_type=1)
        bot.send("{}", client_msg_no="answer", is_stream=1, wait=1)
        delta = {**bot.channel, "from_uid": "bot", "client_msg_no": "answer", "event_id": "1", "enforce": True,
                 "event_type": "stream.delta", "payload": {"kind": "text", "delta": "Hello"}}
        self.assertEqual([node.post("/message/event", {**delta, "login_uid": uid})[0] for uid in ("", None, "bot")], [400, 400, 200])
        statuses = [node.post("/message/event", {**delta, name: "ann"})[0] for name in ("uid", "loginUid")]
        self.assertIn(statuses, ([200, 200], [400, 400]))
        return statuses[0] == 400

    def observed(self, program: Path, **options: Any) -> set[str]:
        node = start(program, self.node(limits={"shards": 1}, storage={"sync": False}, customerService={"visitorsOn": True}, **options))
        probes = {"roomUpdates": self.viewers_get_updates(program, node),
                  "visitorsReadRooms": self.visitors_history_is_cut(node),
                  "checkedEventUser": self.event_refuses_a_uid(node)}
        return {name for name, holds in probes.items() if holds}

    def test_a_server_changes_only_with_the_switches(self) -> None:
        self.assertEqual((self.observed(V0_5.server), self.observed(NEW)), (set(), set()))
        self.assertEqual(self.observed(NEW, compat=["roomUpdates"]), {"roomUpdates"})
        self.assertEqual(self.observed(NEW, defaults="0.6", compat=["-roomUpdates"]), {"visitorsReadRooms", "checkedEventUser"})

    def test_a_call_beyond_a_whole_budget_keeps_its_reason_and_is_not_retryable(self) -> None:
        def refusals(tree: Path, *compat: str) -> list[str]:
            output = run(sys.executable, "-c", LIBRARY_PROGRAM, tempfile.mkdtemp(dir=self.folder), *compat,
                         env=self.python_environment(tree))
            return [line for line in output.splitlines() if line.startswith("budget_exceeded")]

        self.assertEqual(refusals(V0_5.tree, ""), ["budget_exceeded 22 False"])
        self.assertEqual(refusals(ROOT, "", "finalOverBudget"), ["budget_exceeded 22 False", "budget_exceeded 11 False"])
