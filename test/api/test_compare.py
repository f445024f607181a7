"""wkim-compare. A second node plays WuKongIM, behind a proxy that hides the routes which that version lacks."""

from __future__ import annotations

import collections
import gzip
import hashlib
import http.server
import json
import shutil
import sys
import tarfile
import threading
import unittest
from collections.abc import Callable
from typing import Any

import server as srv
import test_from_v3

TOOL = sys.executable, str(srv.ROOT / "server/tools/compare.py")
RECORDED = srv.VECTORS / "import-v2"
ABSENT = {2: "/conversation/list", 3: "/cluster/"}
READING = {"/conversation/list", "/conversation/sync", "/channel/messagesync", "/cluster/users", "/cluster/conversations",
           "/conversation/channels", "/conversation/syncByChannels", "/channel/thread/summaries", "/channel/members",
           "/channel/whitelist", "/channel/send_ban", "/user/send_ban"}


class OldServer(http.server.ThreadingHTTPServer):
    def __init__(self, node: srv.Server | Recording, version: int) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.node, self.version, self.paths = node, version, set()
        self.unreadable = ""  # a channel whose history is refused
        self.refusal = 403, {}
        self.rewrite: Callable[[dict[str, Any]], dict[str, Any]] = lambda value: value  # for each object of an answer
        self.url = f"http://127.0.0.1:{self.server_address[1]}"


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self) -> None:
        old = self.server
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        old.paths.add(self.path.partition("?")[0])
        if self.path.startswith(ABSENT[old.version]):
            status, answer = 404, {}
        elif body and body.get("channel_id") == old.unreadable:
            status, answer = old.refusal
        else:
            status, answer = old.node.call(self.command, self.path, body)
        data = json.dumps(json.loads(json.dumps(answer), object_hook=old.rewrite)).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST

    def log_message(self, *_: Any) -> None:
        pass


class Recording:
    """Answers with the conversations and messages that were recorded from WuKongIM 2."""

    def __init__(self) -> None:
        self.conversations, self.messages = {}, collections.defaultdict(dict)
        for step in map(json.loads, (RECORDED / "single.http.jsonl").read_text().splitlines()):
            path, body = (step.get("request", {}).get(name) for name in ("path", "body"))
            if path == "/conversation/sync":
                for chat in self.conversations.setdefault(body["uid"], step["response"]["body"]):
                    self.history(body["uid"], chat).update({row["message_seq"]: row for row in chat["recents"]})
            elif path == "/channel/messagesync":
                rows = step["response"]["body"]["messages"]
                self.history(body["login_uid"], body).update({row["message_seq"]: row for row in rows})

    def history(self, uid: str, chat: dict[str, Any]) -> dict[int, Any]:
        return self.messages[frozenset((uid, chat["channel_id"])) if chat["channel_type"] == 1 else chat["channel_id"]]

    def call(self, _method: str, path: str, body: Any) -> tuple[int, Any]:
        if path == "/conversation/sync":
            return 200, self.conversations.get(body["uid"], [])
        if path == "/channel/messagesync":
            rows = sorted(self.history(body["login_uid"], body).items())
            return 200, {"more": 0, "messages": [row for seq, row in rows if seq >= body["start_message_seq"]]}
        return 200, {"more": 0, "data": [{"uid": uid} for uid in self.conversations]}


class Compare(test_from_v3.Folder):
    def start_old(self, version: int, fill: Callable[[], None] = lambda: None, **options: Any) -> None:
        """Fills a node, exports it into `whole`, and serves it as the old server."""
        self.options = {"compat": ["wukongim2", "wukongim3"] if version == 3 else ["wukongim2"], "cluster": {"slotCount": 4}}
        self.start(*self.options["compat"], **options)
        self.ok("/user/token", uid="ann", token="t")
        for _ in range(230):
            self.send("ann", wait=1)
        self.ok("/conversations/setUnread", uid="bob", channel_id="room", channel_type=2, unread=5)
        for sender, to in ("ann", "bob"), ("ann", "cat"), ("dan", "eve"):
            self.send(sender, to, 1, wait=1)
        seventh = self.history("ann", "message_idstr", start_message_seq=7, limit=1)[0]
        self.ok("/message/update", login_uid="ann", channel_id="room", channel_type=2, message_id=seventh, payload="WzFd",
                expected_version="0", expected_content_epoch="0", request_id="edit")
        fill()
        self.node.stop()
        self.command(0, srv.PROGRAM, "export", "-c", str(self.node.config), "--out", "whole")
        self.node.start()
        self.serve_old(self.node, version)

    def serve_old(self, node: srv.Server | Recording, version: int) -> None:
        self.old = OldServer(node, version)
        threading.Thread(target=self.old.serve_forever, daemon=True).start()
        self.addCleanup(self.old.server_close)
        self.addCleanup(self.old.shutdown)

    def move_in(self, change: Callable[[dict[str, Any]], dict[str, Any] | None], **options: Any) -> None:
        """Starts the new server on the export, after `change` has replaced or removed each record."""
        bundle = self.dir / "changed"
        shutil.copytree(self.dir / "whole", bundle, dirs_exist_ok=True)
        manifest = json.loads((bundle / "manifest.json").read_bytes())
        for entry in manifest["files"]:
            path = bundle / entry["path"]
            records = list(filter(None, map(change, map(json.loads, gzip.decompress(path.read_bytes()).splitlines()))))
            data = gzip.compress("".join(json.dumps(record) + "\n" for record in records).encode())
            path.write_bytes(data)
            entry.update(rows=len(records), bytes=len(data), sha256=hashlib.sha256(data).hexdigest())
        (bundle / "manifest.json").write_text(json.dumps(manifest))
        self.new = self.serve({**self.options, **options}, start=False, token=options.get("managerToken", ""))
        self.command(0, srv.PROGRAM, "import", "-c", str(self.new.config), str(bundle))
        self.new.start()

    def uids(self, *uids: str) -> str:
        (self.dir / "uids").write_text("\n".join(uids))
        return "uids"

    def compare(self, code: int, *words: str, **variables: str) -> str:
        generated = {} if "managerToken" in self.new.options else {"WKIM_NEW_TOKEN": self.new.token}
        return self.command(code, *TOOL, self.old.url, self.new.base, *words, **{**generated, **variables})

    @staticmethod
    def damage(record: dict[str, Any]) -> dict[str, Any] | None:
        """Removes a history, an edit and a read position."""
        if record["t"] in ("log", "message") and "cat" in record["channel_id"]:
            return None
        if record["t"] == "message" and record.get("version"):
            return {**record, "version": 0, "payload": "e30="}
        return {**record, "read_seq": 0} if record["t"] == "conversation" and record["uid"] == "bob" else record

    def check_version(self, version: int) -> None:
        self.start_old(version)
        self.move_in(lambda record: record)
        self.assertRegex(self.compare(0, "--all"), f"(?s)WuKongIM {version}. Differences: none.*users compared: 5 of 5")
        self.assertRegex(self.compare(0, "--sample", "2"), "Compared 2 users(.|\n)*a sample")
        self.move_in(self.damage)
        said = self.compare(1, "--all", "--jobs", "1")
        self.assertIn('user "ann", chat "cat" of type 1: message 1: missing', said)
        self.assertIn('chat "room" of type 2: message 7: another payload', said)
        self.assertIn('user "bob", chat "room" of type 2: unread was 5 and is 230', said)
        self.assertNotIn('"dan"', said)
        self.assertNotIn("message 7", self.compare(1))  # it is not among the newest
        self.assertLessEqual(self.old.paths, READING)

    def test_version_2(self) -> None:
        self.check_version(2)

    def test_the_recorded_version_2_moves_in_without_differences(self) -> None:
        with tarfile.open(RECORDED / "single.tar.gz") as archive:
            archive.extractall(self.dir)
        self.new = self.serve({"compat": ["wukongim2"], "cluster": {"slotCount": 4}}, start=False)
        self.command(0, srv.PROGRAM, "import", "-c", str(self.new.config), "--from-v2", "single")
        self.new.start()
        self.serve_old(Recording(), 2)
        self.assertIn("7 users, 16 conversations and 38 messages", self.compare(0, "--all", "--jobs", "1"))

    def test_lower_unread_counts_name_the_dialect(self) -> None:
        self.start_old(2)
        self.move_in(lambda record: record, compat=[])
        self.assertRegex(self.compare(1, "--all"), r"(?s)unread was 5 and is 0.*compat: \[wukongim2\]")

    def test_version_3(self) -> None:
        self.check_version(3)

    def test_version_3_makes_up_a_missing_client_msg_no(self) -> None:
        def made_up(value: dict[str, Any]) -> dict[str, Any]:
            return {**value, "client_msg_no": f"wk3-legacy-{value['message_id']}"} if "client_msg_no" in value else value

        self.start_old(3)
        self.old.rewrite = made_up
        self.move_in(lambda record: {**record, "client_msg_no": ""} if record["t"] == "message" and record["seq"] != 9 else record)
        self.assertRegex(self.compare(1, "--all"), "message 9: another client_msg_no\n.*Differences: 1\\.")

    def test_chats_beyond_the_limit_of_a_sync_are_compared(self) -> None:
        self.start_old(2, conversation={"userMaxCount": 1})
        self.move_in(lambda record: record, conversation={"userMaxCount": 2})
        self.assertIn("1 users, 3 conversations", self.compare(0, "--users", self.uids("ann")))
        self.move_in(self.damage, conversation={"userMaxCount": 1})
        said = self.compare(1, "--all", "--users", "uids")
        self.assertIn('chat "room" of type 2: message 7: another payload', said)
        self.assertIn('chat "cat" of type 1: message 1: missing', said)

    def test_threads_agents_and_bans_of_version_3(self) -> None:
        def fill() -> None:
            self.ok("/channel", channel_id="crew", channel_type=12, subscribers=["ann"], member_specs=[{"uid": "bot", "role": "agent"}])
            root = self.send("ann", "crew", 12, agent_routing={"wake_uids": ["bot"]})["message_id"]
            for _ in range(2):
                self.send("bot", "crew", 12, thread_root_message_id=str(root))
            self.ok("/user/send_ban", uid="dan", send_ban=1)

        def damage(record: dict[str, Any]) -> dict[str, Any] | None:
            if record["t"] == "message" and record["channel_type"] == 13:
                return {**record, "payload": "WzFd"} if record["seq"] == 2 else record
            return {name: value for name, value in record.items() if name not in ("routing", "targeted", "send_ban")}

        self.start_old(3, fill)
        self.move_in(lambda record: record)
        self.assertIn("Differences: none.\nThese include the replies of 1 threads", self.compare(0, "--all"))
        self.move_in(damage)
        said = self.compare(1, "--all")
        for text in ("the thread of message 1: message 2: another payload", "message 1: another agent_routing",
                     'member "bot" was ["agent", "targeted", false] and is ["agent", "always", false]', '"dan": send_ban was 1 and is 0'):
            self.assertIn(text, said)

    def test_a_disbanded_group_that_version_3_still_lists_is_not_missing(self) -> None:
        self.start_old(3)
        self.move_in(lambda record: None if record.get("channel_id") == "room" else record)
        self.assertIn('chat "room" of type 2: the conversation is missing', self.compare(1))
        self.old.unreadable, self.old.refusal = "room", (400, {"msg": "internal/message: channel disbanded"})
        self.compare(0)

    def test_lost_users_and_failures_never_pass(self) -> None:
        self.start_old(3)
        self.move_in(lambda record: None if "dan" in record.get("channel_id", "") else record, managerToken="secret")
        self.assertIn("WKIM_NEW_TOKEN", self.compare(2))
        token = {"WKIM_NEW_TOKEN": "secret"}
        self.assertIn("add --users BUNDLE/users.txt", self.compare(0, "--all", **token))
        self.assertIn('"eve", chat "dan" of type 1: the conversation is missing', self.compare(1, "--users", self.uids("eve"), **token))
        (self.dir / "uids").write_text("nobody\n")
        self.assertIn("nothing was compared", self.compare(2, "--users", "uids", **token))
        (self.dir / "uids").write_text("eve\n", encoding="utf-16")
        self.assertIn("uids is not UTF-8", self.compare(2, "--users", "uids", **token))
        self.old.unreadable = "room"
        self.assertIn('not compared: user "bob", chat "room"', self.compare(2, **token))
        self.assertIn("Name the old server first", self.command(2, *TOOL, self.new.base, self.old.url, WKIM_OLD_TOKEN="secret"))
        self.assertIn("same server", self.command(2, *TOOL, self.old.url, self.old.url + "/"))


if __name__ == "__main__":
    unittest.main()
