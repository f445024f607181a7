"""Damaged tables and differing replicas are found, remembered and repaired."""
import base64
import contextlib
import http.client
import itertools
import pathlib
import random
import threading
import time
import unittest
from collections.abc import Iterator
from typing import Any

import three
from failures import command, configure
from three import srv

# isort: split
import checksums
from manager import ACCOUNTS, Manager

ROOMS = [f"room{i}" for i in range(24)]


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


def reasons(node: srv.Server) -> dict[str, str]:
    return {reason["key"]: reason.get("advice", "") for reason in node.call("GET", "/cluster/health")[1]["reasons"]}


def logged(node: srv.Server, text: str) -> bool:
    return text in node.tail(100_000)


class Repair(three.Running, unittest.TestCase):
    def fill(self, slots: int, count: int = 3, **storage: Any) -> list[srv.Server]:
        """Afterwards the messages are in one table of each node, and in no log."""
        self.cluster = self.serve({**ACCOUNTS, "cluster": {"slotCount": slots}, "storage": storage}, count=count).settle()
        self.acknowledged: set[tuple[str, int, str]] = set()
        nodes: list[srv.Server] = self.cluster.nodes
        for room in ROOMS:
            channel = {"channel_id": room, "channel_type": 2, "subscribers": ["ann"]}
            srv.wait_for(lambda body=channel: nodes[0].post("/channel", body)[0] == 200)
        for room in ROOMS * 2:
            srv.wait_for(lambda room=room: self.send(nodes[0], room, 20000))
        admins = [Manager([node], "admin") for node in nodes]
        for admin in admins:
            admin.call("POST", "storage/scrub")
        srv.wait_for(lambda: all(admin.get("storage/scrub")["state"] == "done" for admin in admins), 120)
        return nodes

    def send(self, node: srv.Server, room: str, size: int) -> bool:
        payload = base64.b64encode(random.randbytes(size)).decode()
        code, answer = node.post("/message/send", {"from_uid": "ann", "channel_id": room, "channel_type": 2,
                                                   "payload": payload, "wait": 1})
        if code == 200:
            self.acknowledged.add((room, answer["data"]["message_seq"], payload))
        return bool(code == 200)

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

    def assert_has_every_message(self, node: srv.Server) -> None:
        stored = set()
        for room in ROOMS:
            code, page = node.post("/channel/messagesync", {"login_uid": "ann", "channel_id": room, "channel_type": 2,
                                                            "pull_mode": 1, "start_message_seq": 1, "limit": 10000})
            self.assertEqual(code, 200, page)
            stored |= {(room, m["message_seq"], m["payload"]) for m in page["messages"]}
        self.assertEqual([lost[:2] for lost in self.acknowledged - stored], [])

    def await_repair(self, *tables: pathlib.Path) -> None:
        def repaired() -> None:
            self.assertEqual([table for table in tables if table.exists()], [], self.cluster.tail(15))
            self.assertEqual(set(reasons(self.cluster.nodes[0])) - {"acks_slow", "disk_slow"}, set(), self.cluster.tail(15))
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

    def test_damage_on_every_node_under_load_and_with_a_kill(self) -> None:
        nodes = self.fill(12)
        with self.stopped(*nodes):
            tables = [flip(table_of(node), share) for node, share in zip(nodes, (0.2, 0.5, 0.8), strict=True)]
        with self.load():
            for node in nodes:
                node.post("/cluster/verify", {})
            srv.wait_for(lambda: logged(nodes[1], "rows are refilled") or not tables[1].exists(), 120)
            nodes[1].kill()
            nodes[1].start(three.READY_S)
            self.await_repair(*tables)
        self.assertFalse(any(logged(node, "replicas_differ") for node in nodes))
        self.assert_whole(12)

    def test_a_backup_goes_around_damage_that_nobody_knew_of(self) -> None:
        nodes = self.fill(12)
        with self.stopped(*nodes):
            for node, share in zip(nodes, (0.2, 0.5, 0.8), strict=True):
                flip(table_of(node), share)
        done = command(nodes[0], "backup", "saved")
        self.assertEqual(done.returncode, 0, done.stdout)
        restored = srv.Server()
        self.addCleanup(restored.close)
        self.assertEqual(command(restored, "restore", next(nodes[0].root.rglob("saved"))).returncode, 0)
        self.assert_has_every_message(restored.start(three.READY_S))

    def test_blocks_with_all_slots_and_their_applied_indexes(self) -> None:
        nodes = self.fill(4, verifyInterval="3s")
        for room in ROOMS:
            srv.wait_for(lambda room=room: self.send(nodes[0], room, 16))
        nodes[2].stop()
        newest = max(path for path in nodes[2].root.rglob("*.sst") if b"namemessages" in path.read_bytes())
        tables = [flip(table, 0) for table in {newest, table_of(nodes[2], "metadata"), table_of(nodes[2], "default")}]
        configure(nodes[0], {"storage": {"verifyInterval": 0}})
        nodes[2].launch()
        self.await_repair(*tables)
        with self.stopped(nodes[0]):
            pass
        self.assert_whole(4)

    def test_a_finding_outlasts_a_restart_and_waits_for_a_verified_copy(self) -> None:
        first, second, third = self.fill(1)
        first.stop()
        with self.stopped(third):
            third_table = flip(table_of(third), 0.7)
        third.post("/cluster/verify", {})
        srv.wait_for(lambda: logged(third, "repair_waits"), 60)
        third.kill()
        second.stop()
        second_table = flip(table_of(second), 0.3)
        second.launch()
        third.start(three.READY_S)
        self.assertEqual(checksums.status(third)["damaged_tables"], 1)
        srv.wait_for(lambda: logged(second, "repair_waits"), 60)
        self.assertTrue(second_table.exists() and third_table.exists())
        first.start(three.READY_S)
        self.await_repair(second_table, third_table)
        self.assert_whole(1)

    def test_a_leader_that_differs_is_refilled_from_the_majority(self) -> None:
        nodes = self.fill(1)
        leader = self.cluster.leader_of(ROOMS[0])
        with self.stopped(leader):
            self.lose_a_block(leader, 0.5)
        other = next(node for node in nodes if node is not leader)
        self.cluster.settle()
        with self.load():
            other.post("/cluster/verify", {})
            self.assertEqual(checksums.finished(other)["differences"], 1)
            srv.wait_for(lambda: logged(leader, "replica_repaired"), 120)
        self.await_repair()
        self.assert_whole(1)

    def test_without_a_majority_a_difference_is_only_reported(self) -> None:
        nodes = self.fill(1)
        with self.stopped(*nodes[1:]):
            self.lose_a_block(nodes[1], 0.3)
            self.lose_a_block(nodes[2], 0.7)
        nodes[0].post("/cluster/verify", {})
        srv.wait_for(lambda: all(checksums.status(node)["disputed_slots"] for node in nodes), 60)
        nodes[2].kill()
        with self.stopped(nodes[0]):
            pass
        srv.eventually(lambda: self.assertIn("replicas_differ", reasons(nodes[0])))
        self.assertEqual(checksums.status(nodes[0])["disputed_slots"], 1)
        self.assertFalse(any(logged(node, "refilled") for node in nodes))

    def test_a_single_node_resumes_its_pass_and_names_repair_data(self) -> None:
        node, = self.fill(1, count=1, verifyRate="64KiB")
        with self.stopped(node):
            flip(table_of(node), 0.7)
        node.post("/cluster/verify", {})
        with self.stopped(node):
            stopped_ms = time.time() * 1000
            configure(node, {"storage": {"verifyRate": "32MiB"}})
        seen = checksums.finished(node)
        self.assertLess(seen["started_ms"], stopped_ms)
        self.assertEqual(seen["damaged_tables"], 1)
        with self.stopped(node):
            pass
        srv.eventually(lambda: self.assertIn("repair-data", reasons(node).get("state_damaged", "")))
        with self.stopped(node):
            self.assertEqual(command(node, "repair-data").returncode, 1)
        self.assertEqual(checksums.problems([node]), [])
