"""A replica that has lost rows never outranks a whole one, and no recovery loses a message that a node still has."""
import os
import pathlib
import shutil
from typing import Any

import three
from damage import ROOMS, TEAM, Damage, flip, logged, reasons, reviews, table_of
from failures import command
from three import srv

# isort: split
import checksums


def repair(node: srv.Server) -> None:
    done = command(node, "repair-data", "--lossy")
    assert done.returncode == 1, done.stdout


def folder(node: srv.Server, name: str) -> pathlib.Path:
    return next(node.root.glob(f"**/data/{name}"))


def fill_disk(node: srv.Server, free: int) -> pathlib.Path:
    filler = node.root / "data" / "filler"
    with filler.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(filler).free - free)
    return filler


class Standing(Damage):
    def lose_messages(self, *nodes: srv.Server) -> None:
        for node in nodes:
            table_of(node).unlink()
            repair(node)

    def gather(self, node: srv.Server) -> None:
        self.must(node, "/channel", subscribers=["ann", "ben", "eve"], **TEAM)
        self.recalled = self.say(node, "recalled")["message_id"]
        self.say(node, "deleted")
        self.say(node, "erased", "eve")
        self.say(node, "kept")

    def take_back(self, node: srv.Server) -> None:
        self.must(node, "/message/revoke", login_uid="ann", enforce=False, message_id=str(self.recalled), **TEAM)
        self.must(node, "/message/delete", client_msg_nos=["deleted"], **TEAM)
        self.must(node, "/channel/subscriber_remove", subscribers=["ben"], **TEAM)
        self.erase(node, "eve")

    def facts(self, node: srv.Server) -> Any:
        def ask() -> Any:
            code, members = node.call("GET", "/channel/subscribers?channel_id=team&channel_type=2")
            return code == 200 and ({name: message["payload"] for name, message in self.said(node).items()}, members)
        return srv.wait_for(ask, 60)

    def await_lossy(self, node: srv.Server, advice: str) -> None:
        srv.eventually(lambda: self.assertIn(advice, reasons(node).get("state_damaged", "")), 60)
        self.assertEqual(command(node, "status").returncode, 1)


class WholeCopy(Standing):
    def test_two_lossy_replicas_neither_serve_nor_outvote_it(self) -> None:
        whole, *others = self.fill(3)
        with self.stopped(whole, *others):
            self.lose_messages(*others)
        self.assert_has_every_message(others[0])
        self.await_repair()
        self.assertFalse(logged(whole, "refilled"))
        self.assert_whole(3)

    def test_it_is_awaited_and_merged_with_the_newer_messages_of_lossy_ones(self) -> None:
        whole, *others = self.fill(1)
        self.gather(whole)
        whole.stop()
        self.write(others[0])
        self.take_back(others[0])
        before = self.facts(others[0])
        self.scrub(*others)
        for node in others:
            node.stop()
        for node, share in zip(others, (0.3, 0.7), strict=True):
            self.lose_a_block(node, share)
            node.launch()
        srv.wait_for(lambda: command(others[0], "status").returncode == 1)
        self.await_lossy(others[0], "Start the missing nodes")
        self.assertFalse(any(node.ready() for node in others))
        whole.start(three.READY_S)
        self.await_repair()
        self.assertTrue(any(logged(node, "replicas_merged") for node in self.cluster.nodes))
        self.assertEqual(self.facts(whole), before)
        self.assert_whole(1)

    def test_its_node_is_not_discarded(self) -> None:
        *others, whole = self.fill(1)
        with self.stopped(*others, whole):
            for node in others:
                self.lose_a_block(node, 0.3)
                node.launch()

            def led_by_a_lossy_one() -> bool:
                status = others[0].call("GET", "/cluster/status")[1]
                keys = {wait["key"] for wait in status["waits"]}
                return "node_silent" in keys and "slot_leaderless" not in keys
            srv.wait_for(lambda: command(others[0], "status").returncode == 1)
            srv.wait_for(led_by_a_lossy_one, 60)
            done = command(others[0], "discard", str(three.FIRST_ID + 2))
            self.assertEqual(done.returncode, 1, done.stdout)
            self.assertIn("no whole replica", done.stdout)
            for node in others:
                node.stop()
        self.await_repair()
        self.assert_whole(1)

    def test_it_is_not_dropped_with_the_replica_count(self) -> None:
        *others, whole = nodes = self.fill(3)
        with self.stopped(*nodes):
            self.lose_messages(*others)
        srv.wait_for(lambda: whole.post("/cluster/replicas", {"count": 1})[0] == 200)
        srv.wait_for(lambda: whole.call("GET", "/cluster/status")[1]["replication"]["pending"] == 0, 120)
        self.await_repair()
        self.assert_has_every_message(whole)

    def test_a_member_that_lost_every_table_finds_its_cluster(self) -> None:
        nodes = self.fill(2)
        with self.stopped(nodes[0]):
            for table in folder(nodes[0], "state").rglob("*.sst"):
                table.unlink()
            repair(nodes[0])
        self.await_repair()
        self.assert_whole(2)


class Pair(Standing):
    def test_damage_is_repaired_from_the_learner(self) -> None:
        nodes = self.fill(2, count=2)
        with self.stopped(nodes[0]):
            table = flip(flip(table_of(nodes[0]), 0.2), 0.8)
        with self.load():
            nodes[0].post("/cluster/verify", {})
            self.await_repair(table)
        self.assert_whole(2)

    def test_a_lossy_voter_is_refilled_from_the_learner(self) -> None:
        nodes = self.fill(2, count=2)
        with self.stopped(nodes[0]):
            self.lose_messages(nodes[0])
        self.assert_has_every_message(nodes[0])
        self.await_repair()
        self.assert_whole(2)

    def test_a_voter_without_its_log_takes_the_entries_from_the_learner(self) -> None:
        nodes = self.fill(2, count=2)
        self.write(nodes[0])
        self.assertEqual(checksums.problems(nodes), [])  # so the learner has applied them
        nodes[0].kill()
        shutil.rmtree(folder(nodes[0], "log"))
        repair(nodes[0])
        nodes[0].start(three.READY_S)
        self.await_repair()
        self.assert_whole(2)

    def test_damage_on_both_needs_the_tool_and_loses_nothing(self) -> None:
        nodes = self.fill(1, count=2)
        with self.stopped(*nodes):
            for node, share in zip(nodes, (0.3, 0.7), strict=True):
                flip(table_of(node), share)
        for node in nodes:
            node.post("/cluster/verify", {})
        self.await_lossy(nodes[0], "repair-data --lossy")
        for node in nodes:  # the first cannot serve until the second is repaired too
            node.stop()
            repair(node)
            node.launch()
        self.cluster.wait()
        self.await_repair()
        self.assert_whole(1)


class NoWholeCopy(Standing):
    def test_a_merge_keeps_every_message_and_undoes_no_change(self) -> None:
        first, *others = nodes = self.fill(1)
        self.gather(first)
        self.scrub(*nodes)
        old = set(first.root.rglob("*.sst"))
        self.take_back(first)
        before = self.facts(first)
        with self.stopped(*nodes):  # the changes reach new tables
            pass
        srv.eventually(lambda: self.assertEqual(checksums.problems(nodes), []), 60)
        with self.stopped(*nodes):
            for table in set(first.root.rglob("*.sst")) - old:
                if b"namemetadata" in table.read_bytes():
                    table.unlink()
                elif b"namemessages" in table.read_bytes():
                    flip(table, 0.01)
            self.lose_a_block(first, 0.2)
            for node, share in zip(others, (0.5, 0.8), strict=True):
                self.lose_a_block(node, share)
        self.assert_has_every_message(first)
        self.await_repair()
        self.assertEqual(self.facts(first), before)
        self.assertEqual([line for line in reviews(*nodes) if "note" not in line], [])
        merger, = [node for node in nodes if logged(node, "replicas_merged")]
        self.assertFalse(logged(merger, "slot_seeded slot=0 "))  # it never gave up its rows
        self.assertEqual(sum(node.tail(100_000).count("replica_repaired slot=0") for node in nodes), 2)
        self.assert_whole(1)

    def test_channels_that_no_replica_vouches_for_are_listed(self) -> None:
        nodes = self.fill(1)
        with self.stopped(*nodes):
            for node in nodes:
                self.lose_a_block(node, 0.5)
        self.await_repair()
        short = {room for room in ROOMS if len(self.must(nodes[0], "/channel/messagesync", login_uid="ann", enforce=False, channel_id=room,
                                                         channel_type=2, limit=10)["messages"]) < 2}
        listed = {line["channel_id"] for line in reviews(*nodes)}
        self.assertTrue(short and short <= listed and len(listed) <= 3, (short, listed))
        self.assertTrue(any(logged(node, "merge_needs_review") for node in nodes))


class Truncated(Standing):
    def test_the_node_goes_on_and_its_advice_works(self) -> None:
        *others, node = self.fill(2)
        os.truncate(table_of(node), table_of(node).stat().st_size // 2)
        node.post("/cluster/verify", {})
        self.await_lossy(node, "repair-data --lossy")
        srv.eventually(lambda: self.assert_has_every_message(node))
        with self.stopped(node):
            repair(node)
        self.await_repair()
        self.assert_whole(2)


class SmallDisk(Standing):
    @srv.privileged
    def test_a_replica_without_room_for_its_snapshot_does_not_count(self) -> None:
        first, second, small = self.fill(1, last_disk_mib=64, segmentSize="1MiB", logSize="2MiB")
        small.stop()
        for room in ROOMS:
            srv.wait_for(lambda room=room: self.send(first, room, 400_000))
        self.scrub(first, second)
        filler = fill_disk(small, 8 << 20)
        small.launch()
        srv.eventually(lambda: self.assertIn("Free space", reasons(first).get("replicas_behind", "")), 60)
        status = command(first, "status")
        self.assertEqual(status.returncode, 1)
        self.assertIn("survives 0 node failures", status.stdout)
        filler.unlink()
        srv.wait_for(lambda: (s := command(first, "status")).returncode == 0 and "survives 1 node" in s.stdout, 120)

    @srv.privileged
    def test_damage_is_repaired_inside_the_reserve(self) -> None:
        first, _, full = self.fill(2, last_disk_mib=200, segmentSize="1MiB", logSize="8MiB")
        full.stop()
        table = flip(table_of(full), 0.5)
        fill_disk(full, 8 << 20)
        full.launch()
        srv.wait_for(lambda: command(full, "verify").returncode == 0, 60)
        srv.wait_for(lambda: not table.exists() and logged(full, "replica_repaired"), 120)
        self.assertIn("replicas_in_trouble", reasons(first))
