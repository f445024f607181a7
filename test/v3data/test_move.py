"""The recorded data folders of WuKongIM 3.4.6 move in, and libwkim then answers as that server did."""

from __future__ import annotations

import gzip
import json
import sys
import tarfile
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "api"))
import scenario
import server as srv
import test_from_v3

RECORDED = srv.VECTORS / "import-v3"
MESSAGE = ("message_id", "message_seq", "client_msg_no", "from_uid", "timestamp", "header", "setting", "topic", "expire", "payload",
           "version", "updated_at_ms", "stream_data", "end", "end_reason", "error", "agent_routing")
STREAM = "completed", "last_msg_event_seq", "open_event_count", "events", "finish_wake_uids", "finish_wake_all"


def pick(row: dict[str, Any], *names: str) -> dict[str, Any]:
    """A field that is 0 or empty is the same as none."""
    return {name: row[name] for name in names if row.get(name) not in (None, 0, "0", "")}


def essence(path: str, answer: Any) -> Any:
    """The part of an answer that depends on the stored data. The dialect's tests compare the rest."""
    match path:
        case "/channel/messagesync":
            return [pick(message, *MESSAGE) | pick(message.get("event_meta", {}), *STREAM) for message in answer["messages"]]
        case "/message/sync":
            return [pick(message, *MESSAGE) for message in answer]
        case "/conversation/list":
            return {(chat["channel_id"], chat["channel_type"]): pick(chat, "unread", "deleted_to_seq")
                    | {"active_ms": chat["active_at"] // 10**6}
                    | pick(chat["last_message"] or {}, "message_seq", "payload") for chat in answer["conversations"]}
        case "/message/send":
            return pick(answer, "reason", "message_seq")
        case _:
            return answer


class Move(test_from_v3.Folder):
    maxDiff = None

    def files(self) -> dict[Path, tuple[int, int]]:
        return {path: (path.stat().st_size, path.stat().st_ctime_ns) for path in self.dir.glob("node*/**/*")}

    def check(self, name: str, *folders: str) -> None:
        with tarfile.open(RECORDED / f"{name}.tar.gz") as archive:
            archive.extractall(self.dir, filter="data")
        before = self.files()
        self.command(0, *test_from_v3.TOOL, "data", *folders, "--out", "bundle")
        self.assertEqual(self.files(), before)
        self.assertIn("not empty", self.command(2, *test_from_v3.TOOL, "data", *folders, "--out", "bundle"))
        self.assertLessEqual({"ann", "eve", "小明"}, set((self.dir / "bundle/users.txt").read_text().split()))
        records = gzip.decompress((self.dir / "bundle/records.jsonl.gz").read_bytes()).decode()
        self.assertIn('"plugin_user","uid":"coder","plugin_no":"wk.plugin.example"', records)

        self.node = self.serve({"compat": ["wukongim3", "easySdk"], "cluster": {"slotCount": 4}}, start=False, preset={})
        self.command(0, srv.PROGRAM, "import", "-c", str(self.node.config), "bundle")
        self.node.start()
        steps = gzip.decompress((RECORDED / f"{name}.answers.jsonl.gz").read_bytes()).splitlines()
        self.assertGreater(len(steps), 100)
        for step in map(json.loads, steps):
            with self.subTest(step.get("sign_in") or (step["path"], step["body"])):
                self.replay(step)

    def replay(self, step: dict[str, Any]) -> None:
        if "sign_in" in step:
            self.assertEqual(scenario.sign_in(self.node.tcp, *step["sign_in"]), step["reason"])
            return
        status, answer = self.node.call("POST" if step["body"] else "GET", step["path"], step["body"] or None)
        self.assertEqual(status, step["status"], answer)
        if status == 200:
            self.assertEqual(essence(step["path"], answer), essence(step["path"], step["answer"]))

    def test_a_cluster_of_three(self) -> None:
        self.check("cluster", "node1", "node2", "node3")

    def test_a_single_node(self) -> None:
        self.check("single", "node1")


if __name__ == "__main__":
    unittest.main()
