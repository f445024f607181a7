#!/usr/bin/env python3
"""A full disk has a way out, the verdict warns of one, and the log forgets.  Needs root for its disks."""

import base64
import os
import pathlib
import shutil
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import load
from disks import Disk
from load import srv
from test_space import Filler

sys.path.append(str(load.ROOT / "test" / "cluster"))
import three
from manager import ACCOUNTS, Manager

MIB, DAY = 1 << 20, 86400
DEFAULTS = {"cluster": {"slotCount": load.SLOTS}}


def disk_of(node: srv.Server) -> pathlib.Path:
    return pathlib.Path(node.root, "data")


def channel(room: str, **more: Any) -> dict[str, Any]:
    return {"channel_id": room, "channel_type": 2, **more}


class SmallDisks(srv.Running, unittest.TestCase):
    def prepare(self, sizes: list[int], options: dict[str, Any]) -> list[srv.Server]:
        """One node for each size: the MiB that other files leave of a disk of at least 64."""
        self.site: Any = three.Cluster(options, len(sizes)) if sizes[1:] else srv.Server(options)
        nodes: list[srv.Server] = self.site.nodes if sizes[1:] else [self.site]
        self.addCleanup(self.end, self.site)
        self.disks = {}
        for node, size in zip(nodes, sizes, strict=True):
            self.disks[node] = self.enterContext(Disk(disk_of(node), max(size, 64) * MIB))
            self.disks[node].leave_free(size * MIB)
            node.options = srv.merged(node.options, self.disks[node].options())
            node.write_config()
        self.acked: dict[str, set[str]] = {room: set() for room in load.ROOMS}
        self.pool = self.enterContext(ThreadPoolExecutor(2 * load.SLOTS))
        return nodes

    def fullest(self, nodes: list[srv.Server]) -> float:
        return max(self.disks[node].fullness() for node in nodes)

    def start(self) -> None:
        self.site.start()
        for room in load.ROOMS:
            self.accepted("/channel", channel(room, subscribers=["reader", "ann"]))

    def accepted(self, path: str, body: dict[str, Any]) -> None:
        srv.eventually(lambda: self.assertEqual((a := self.site.post(path, body))[0], 200, a), 60)

    def send(self, size: int = 20000) -> int:
        """Two messages to each room at once.  Returns how many were accepted."""

        def one(room: str) -> bool:
            number, payload = os.urandom(8).hex(), base64.b64encode(os.urandom(size)).decode()
            body = channel(room, from_uid="reader", payload=payload, client_msg_no=number)
            if self.site.post("/message/send", body)[0] == 200:
                self.acked[room].add(number)
            return number in self.acked[room]

        return sum(self.pool.map(one, load.ROOMS * 2))

    def send_until(self, size: int) -> None:
        while sum(map(len, self.acked.values())) * 20000 < size:
            srv.wait_for(self.send, 60, "an accepted send")

    def fill(self, nodes: list[srv.Server]) -> None:
        def full() -> bool:
            while self.send():
                pass
            return self.fullest(nodes) > 0.93

        srv.wait_for(full, 120, "a full disk")

    def history(self, room: str) -> dict[str, int]:
        numbers: dict[str, int] = srv.eventually(lambda: load.stored(self.site, room))
        self.assertLessEqual(self.acked[room], set(numbers))
        return numbers

    def delete(self, percent: int) -> None:
        for room in load.ROOMS:
            numbers = self.history(room)
            through = max(numbers.values()) * percent // 100
            self.accepted("/messages/retention", channel(room, through_seq=through))
            self.acked[room] = {number for number, seq in numbers.items() if seq > through}

    def erased(self, nodes: list[srv.Server]) -> None:
        """Waits until the rows of the deleted messages are gone, which takes a majority."""
        for node in nodes:
            srv.eventually(lambda node=node: self.assertRegex(
                node.call("GET", "/metrics", port="manager")[1], r"\nwkim_retention_erasing_slots\S* 0\n"), 60)

    def recovers(self, nodes: list[srv.Server]) -> None:
        srv.eventually(lambda: self.assertLess(self.fullest(nodes), 0.92), 120)
        srv.eventually(lambda: self.assertEqual([load.readyz(n) for n in nodes], [(200, [])] * len(nodes)), 60)
        srv.eventually(lambda: self.assertEqual(self.send(10), 2 * load.SLOTS), 90)
        for room in load.ROOMS:
            self.history(room)

    def never_failed_to_write(self, nodes: list[srv.Server]) -> None:
        for node in nodes:
            self.assertNotRegex(node.tail(5000), "cannot be written|flush_failed")


class WayOut(SmallDisks):
    def test_one_node_with_default_sizes(self) -> None:
        [node] = self.prepare([16], DEFAULTS)
        self.start()
        self.assertGreater(shutil.disk_usage(disk_of(node)).free, 12 * MIB)
        self.send_until(8 * MIB)
        self.fill([node])
        node.kill()
        node.start()
        self.delete(70)
        self.recovers([node])
        self.never_failed_to_write([node])

    def test_removals_work_inside_the_reserve(self) -> None:
        [node] = self.prepare([64], {**DEFAULTS, **ACCOUNTS})
        self.start()
        self.send()
        (disk_of(node) / "other").write_bytes(bytes(shutil.disk_usage(disk_of(node)).free - 5 * MIB // 2))
        srv.wait_for(lambda: not self.send(10))
        room = load.ROOMS[0]
        self.accepted("/channel/retention", channel(room, max_messages=1000000))
        self.accepted("/channel/subscriber_remove", channel(room, subscribers=["ann"]))
        admin = Manager([node], "admin")
        self.assertEqual(admin.call("POST", "user/erase", uid="reader")[0], 202)
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid="reader")["state"], "done"), 60)
        self.assertEqual(admin.call("POST", "storage/scrub")[0], 202)
        srv.eventually(lambda: self.assertEqual((s := admin.get("storage/scrub"))["state"], "done", s), 60)
        self.assertEqual(node.post("/channel/subscriber_add", channel(room, subscribers=["bob"]))[0], 503)

    def test_starts_after_another_program_took_the_last_byte(self) -> None:
        [node] = self.prepare([64], load.OPTIONS)
        self.start()
        self.send_until(12 * MIB)
        node.stop()
        Filler(disk_of(node)).fill()
        node.start()
        self.delete(90)
        self.recovers([node])
        for _ in range(2):
            node.kill()
            Filler(disk_of(node)).fill()
            node.start()
            self.history(load.ROOMS[0])

    def fill_together(self, sizes: list[int]) -> None:
        nodes = self.prepare(sizes, load.OPTIONS)
        self.start()
        self.fill(nodes)
        self.delete(70)
        self.recovers(nodes)
        self.never_failed_to_write(nodes)

    def test_a_majority_fills_and_the_leader_has_space(self) -> None:
        self.fill_together([16, 16, 200])

    if not load.SHORT:

        def test_five_fill_together(self) -> None:
            self.fill_together([16] * 5)

    def test_one_of_three_fills_and_the_others_go_on(self) -> None:
        nodes = self.prepare([200, 200, 16], load.OPTIONS)
        self.start()
        self.send_until(17 * MIB)
        srv.eventually(lambda: self.assertIn("storage.reserve", nodes[2].tail(5000)), 60)
        self.delete(85)
        self.recovers(nodes)
        self.site.lose(nodes[0])  # now nothing commits without the small node
        self.recovers(nodes[1:])
        self.never_failed_to_write(nodes)

    def test_a_needed_node_fills_while_it_catches_up(self) -> None:
        nodes = self.prepare([200, 200, 16], load.OPTIONS)
        self.start()
        self.site.lose(nodes[2])
        self.send_until(17 * MIB)
        self.delete(85)
        self.erased(nodes[:2])  # until then, the snapshots are larger than the small disk
        srv.eventually(lambda: self.assertEqual(self.send(10), 2 * load.SLOTS))
        self.site.lost.clear()
        self.site.lose(nodes[0])
        nodes[2].launch()
        self.site.wait()
        self.recovers(nodes[1:])
        self.never_failed_to_write(nodes)


class Calendar(SmallDisks):
    def begin(self, options: dict[str, Any]) -> srv.Server:
        [node] = self.prepare([100], {**DEFAULTS, **options})
        self.faults = load.Faults(node.root)
        node.environment = self.faults.environment
        self.start()
        return node

    def restart_at(self, seconds: int) -> None:
        self.site.stop()
        self.faults.step_clock(seconds)
        self.site.start()

    def test_removed_text_leaves_the_log_of_a_quiet_node_within_a_day(self) -> None:
        node, text = self.begin({"retention": {"on": True}}), os.urandom(16).hex()

        def in_log() -> bool:
            grep = ["grep", "-rqs", "--include=*.seg", "--include=*.old", text, str(disk_of(node))]
            return subprocess.run(grep, check=False).returncode != 1

        self.assertEqual(load.post_message(node, load.ROOMS[0], text.encode())[0], 200)
        self.accepted("/messages/retention", channel(load.ROOMS[0], through_seq=1))
        self.restart_at(DAY // 2)
        self.assertTrue(in_log())
        self.restart_at(DAY)
        srv.wait_for(lambda: not in_log())

    def test_the_verdict_counts_the_days_across_restarts(self) -> None:
        node = self.begin({})

        def warnings() -> list[tuple[str, int]]:
            reasons = node.call("GET", "/cluster/health")[1]["reasons"]
            return [(r["severity"], r["n"]) for r in reasons if r["key"] == "disk_filling"]

        for day in range(1, 5):
            (disk_of(node) / f"other{day}").write_bytes(bytes(8 * MIB))
            self.disks[node].sync()  # btrfs counts a file only once it is written out
            self.restart_at(day * DAY)
        srv.eventually(lambda: self.assertEqual(warnings(), [("degraded", 7)]))
        self.assertRegex(node.call("GET", "/metrics", port="manager")[1], r"wkim_disk_time_left_seconds\S* 6\d{5}\n")
        status = [str(srv.PROGRAM), "status", "--config", str(node.config)]
        srv.wait_for(lambda: subprocess.run(status, capture_output=True, check=False).returncode == 0)
        (disk_of(node) / "other4").unlink()
        self.disks[node].sync()
        srv.eventually(lambda: self.assertEqual(warnings(), []))


if __name__ == "__main__":
    unittest.main()
