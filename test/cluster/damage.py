"""Fills a cluster with messages, damages its files, and checks what is left."""
import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import subprocess
import threading
import unittest
from collections.abc import Iterator
from typing import Any

import three
from failures import command
from three import srv

# isort: split
import checksums
from manager import ACCOUNTS, Manager, b64

DRAW = random.Random(srv.SEED)
ROOMS = [f"room{i}" for i in range(24)]
TEAM: dict[str, Any] = {"channel_id": "team", "channel_type": 2}
NOISE = {"acks_slow", "disk_slow"}  # of a busy machine


def table_of(node: srv.Server, family: str = "messages") -> pathlib.Path:
    tables = [path for path in node.root.rglob("*.sst") if b"name" + family.encode() in path.read_bytes()]
    return max(tables, key=lambda path: path.stat().st_size)


def flip(table: pathlib.Path, share: float) -> pathlib.Path:
    at = int(table.stat().st_size * share)
    with table.open("r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 4]))
    return table


def reviews(*nodes: srv.Server) -> list[dict[str, Any]]:
    return [json.loads(line) for node in nodes for path in node.root.rglob("aside/*.review")
            for line in path.read_text().splitlines()]


def reasons(node: srv.Server) -> dict[str, str]:
    return {reason["key"]: reason.get("advice", "") for reason in three.findings(node.call("GET", "/cluster/health")[1]["reasons"])}


def logged(node: srv.Server, text: str) -> bool:
    return text in node.tail(100_000)


class Damage(three.Running, unittest.TestCase):
    renumbered = False  # messages may have other numbers than were acknowledged

    def small_disk(self, node: srv.Server, mebibytes: int) -> None:
        disk = node.root / "data"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "none", disk], check=False).returncode:
            self.skipTest("mounting a small disk needs root")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)

    def fill(self, slots: int, count: int = 3, last_disk_mib: int = 0, **storage: Any) -> list[srv.Server]:
        """Afterwards the messages are in one table of each node, and in no log."""
        self.cluster = self.serve({**ACCOUNTS, "cluster": {"slotCount": slots}, "storage": storage}, False, count=count)
        if last_disk_mib:
            self.small_disk(self.cluster.nodes[-1], last_disk_mib)
        self.cluster.start().settle()
        self.acknowledged: set[tuple[str, int, str]] = set()
        nodes: list[srv.Server] = self.cluster.nodes
        for room in ROOMS:
            channel = {"channel_id": room, "channel_type": 2, "subscribers": ["ann"]}
            srv.wait_for(lambda body=channel: nodes[0].post("/channel", body)[0] == 200)
        for room in ROOMS * 2:
            srv.wait_for(lambda room=room: self.send(nodes[0], room, 20000))
        self.scrub(*nodes)
        return nodes

    def send(self, node: srv.Server, room: str, size: int) -> bool:
        payload = base64.b64encode(DRAW.randbytes(size)).decode()
        code, answer = node.post("/message/send", {"from_uid": "ann", "channel_id": room, "channel_type": 2,
                                                   "payload": payload, "wait": 1})
        if code == 200:
            self.acknowledged.add((room, answer["data"]["message_seq"], payload))
        return bool(code == 200)

    def must(self, node: srv.Server, path: str, **body: Any) -> Any:
        return srv.wait_for(lambda: (answer := node.post(path, body))[0] == 200 and [answer[1]], 60)[0]

    def say(self, node: srv.Server, name: str, sender: str = "ann", **more: Any) -> Any:
        """A message in TEAM, whose client_msg_no is its name."""
        return self.must(node, "/message/send", from_uid=sender, client_msg_no=name, payload=b64(name), wait=1, **TEAM, **more)["data"]

    def said(self, node: srv.Server, **view: Any) -> dict[str, Any]:
        page = self.must(node, "/channel/messagesync", login_uid="ann", enforce=False, pull_mode=1, start_message_seq=1, limit=100, **TEAM, **view)
        found = {message["client_msg_no"]: message for message in page["messages"]}
        self.assertEqual(len(found), len(page["messages"]), page)
        return found

    def erase(self, node: srv.Server, uid: str) -> None:
        admin = Manager([node], "admin")
        admin.call("POST", "user/erase", uid=uid)
        srv.wait_for(lambda: admin.get("user/erase", uid=uid)["state"] == "done", 60)

    def scrub(self, *nodes: srv.Server) -> None:
        """Afterwards no log has the entries so far."""
        admins = [Manager([node], "admin") for node in nodes]
        for admin in admins:
            admin.call("POST", "storage/scrub")
        srv.wait_for(lambda: all(admin.get("storage/scrub")["state"] == "done" for admin in admins), 120)

    def write(self, node: srv.Server) -> None:
        for room in ROOMS:
            srv.wait_for(lambda room=room: self.send(node, room, 16), 60)

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        over, before = threading.Event(), len(self.acknowledged)

        def write(node: srv.Server) -> None:
            for room in itertools.takewhile(lambda _: not over.wait(0.02), itertools.cycle(ROOMS)):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    self.send(node, room, 16)
        with contextlib.ExitStack() as stack:
            for node in self.cluster.nodes:
                writer = threading.Thread(target=write, args=(node,))
                writer.start()
                stack.callback(writer.join)
            stack.callback(over.set)
            srv.wait_for(lambda: len(self.acknowledged) > before, 60)
            yield

    @contextlib.contextmanager
    def stopped(self, *nodes: srv.Server) -> Iterator[None]:
        for node in nodes:
            node.stop()
        yield
        for node in nodes:
            node.launch()
        self.cluster.wait()

    def lose_a_block(self, node: srv.Server, share: float) -> None:
        """The tables are intact afterwards, but lack a message."""
        flip(table_of(node), share)
        done = command(node, "repair-data", "--lossy")
        self.assertEqual(done.returncode, 1, done.stdout)

    @contextlib.contextmanager
    def unmarked(self, *nodes: srv.Server) -> Iterator[None]:
        """repair-data marks no replica as lossy, as in release 0.5.0: the nodes seem never to have had a peer."""
        files = [next(node.root.rglob("MET")) for node in nodes]
        for file in files:
            file.rename(file.with_name("hidden"))
        yield
        for file in files:
            file.with_name("hidden").rename(file)

    def assert_has_every_message(self, node: srv.Server) -> None:
        stored = set()
        for room in ROOMS:
            code, page = node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": room, "channel_type": 2,
                                                            "pull_mode": 1, "start_message_seq": 1, "limit": 10000})
            self.assertEqual(code, 200, page)
            stored |= {(room, m["message_seq"], m["payload"]) for m in page["messages"]}
        payloads = {payload for _, _, payload in stored} if self.renumbered else set()
        self.assertEqual([lost[:2] for lost in self.acknowledged - stored if lost[2] not in payloads], [])

    def await_repair(self, *tables: pathlib.Path) -> None:
        def repaired() -> None:
            self.assertEqual([table for table in tables if table.exists()], [], self.cluster.tail(15))
            self.assertEqual(set(reasons(self.cluster.nodes[0])) - NOISE - {"merge_needs_review"}, set(), self.cluster.tail(15))
        srv.eventually(repaired, 120)

    def assert_whole(self, slots: int) -> None:
        first = self.cluster.nodes[0]
        self.assertEqual(command(first, "verify").returncode, 0)
        seen = checksums.finished(first)
        self.assertEqual([seen[key] for key in checksums.FINDINGS], [0] * 4, seen)
        self.assertGreaterEqual(seen["slots_compared"], slots)
        srv.eventually(lambda: self.assert_has_every_message(first), 60)
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            done = command(node, "check-data")
            self.assertEqual(done.returncode, 0, done.stdout)
