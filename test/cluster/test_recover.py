"""`wkim-server recover` continues a cluster without its lost nodes, and `status` advises only what will work.

The simulator (test/sim/nodes/recovery.c) has lagging survivors, interruptions and changes of members."""
import re
import shutil
import signal
import subprocess
import unittest

import three
import trimming
from failures import command, configure
from test_restore_members import get
from three import srv

OPTIONS = {"cluster": {"slotCount": trimming.SLOTS, "joinToken": "the-join-token-of-this-test"}}


def lose_disk(node: srv.Server) -> None:
    node.kill()
    (node.root / "data").rename(node.root / "lost")


def sequences(node: srv.Server) -> list[list[int]]:
    pages = [node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": room, "channel_type": 2, "limit": 100})[1]
             for room in trimming.ROOMS]
    return [[message["message_seq"] for message in page["messages"]] for page in pages]


class Recover(three.Running, unittest.TestCase):
    def says(self, node: srv.Server, words: str, code: int = 1) -> str:
        def check() -> str:
            done = command(node, "status")
            self.assertIn(words, done.stdout)
            self.assertEqual(done.returncode, code, done.stdout)
            return done.stdout
        return srv.eventually(check, 90)

    def runs(self, node: srv.Server, line: str, code: int, words: str) -> str:
        done = subprocess.run([srv.PROGRAM, *line.split(), "-c", node.config], input="no\n", text=True, check=False, timeout=120,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertIn(words, done.stdout)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def filled(self, count: int, options: dict = OPTIONS) -> list[srv.Server]:
        """Every replica has two messages in each slot."""
        nodes = self.serve(options, count=count).settle().nodes
        trimming.write(nodes[0], 2)

        def are_equal() -> bool:
            slots = zip(*(get(node, "/cluster/status")["slots"] for node in nodes), strict=True)
            return all(len({copy["applied"] for copy in copies if "applied" in copy}) == 1 for copies in slots)
        srv.wait_for(are_equal)
        return nodes

    def follow_advice(self, node: srv.Server) -> str:
        line, asked = re.search(r"`wkim-server (recover [^`]*)` on node (\d+)", self.says(node, "`wkim-server recover 1")).groups()
        self.assertEqual(int(asked), node.options["cluster"]["nodeId"])
        return self.runs(node, line + " --yes", 0, "the cluster is recovered")

    def test_two_of_three_are_lost_and_wait_empty(self) -> None:
        survivor, *lost = nodes = self.filled(3)
        self.runs(survivor, "recover 1002 1003 --yes", 1, "node 1002 answers with its data")
        self.runs(survivor, "recover 9 --yes", 1, "the cluster has no node 9")
        self.runs(survivor, "recover two", 64, "needs the ids of all lost nodes")
        lose_disk(lost[0])
        self.says(survivor, "`wkim-server discard 1002`")
        self.runs(survivor, "recover 1002 --yes", 1, "every group still has a majority")
        lose_disk(lost[1])
        for node in lost:
            node.launch()
        for node in nodes:
            said = self.says(node, "run `wkim-server recover 1002 1003` on node 1001")
            self.assertNotRegex(said, "wkim-server (proceed|discard)")
        self.runs(lost[0], "recover 1002 1003 --yes", 1, "this node is empty")
        self.runs(survivor, "recover 1002 --yes", 1, "node 1003 runs without its data")
        self.runs(survivor, "recover 1002 1003", 1, "nothing was changed")
        self.runs(survivor, "recover 1002 1003 --dry-run", 0, "Node 1001 continues these slots with its intact replica: 0-2.")
        self.says(survivor, "0 of 3 slots are served")

        self.follow_advice(survivor)
        trimming.write(survivor, 1)
        for node in nodes:
            self.says(node, "verdict: healthy", 0)
        self.runs(survivor, "recover 1002 1003 --yes", 1, "answers with its data")
        survivor.kill()
        trimming.await_lengths(lost[0], 3)
        for numbers in sequences(lost[0]):
            self.assertEqual(numbers[:2], [1, 2])
            self.assertGreater(numbers[2], 1_000_000)

    def test_lost_nodes_that_return_with_a_majority_stop(self) -> None:
        survivor, *lost = self.filled(3)
        for node in lost:
            node.kill()
        self.assertIn("only out of reach", self.follow_advice(survivor))
        survivor.stop()
        for node in lost:
            node.launch()
        trimming.write(lost[0], 2)
        survivor.launch()
        for node in lost:
            self.says(node, "Keep its data directory")
            srv.wait_for(lambda node=node: not node.ready())
        trimming.write(survivor, 1)
        trimming.await_lengths(survivor, 3)
        lose_disk(lost[0])
        lost[0].launch()
        srv.wait_for(lost[0].ready, 90)
        trimming.await_lengths(lost[0], 3)

    def test_one_of_two_is_lost(self) -> None:
        nodes = list(self.filled(2))
        survivor = nodes.pop(get(nodes[0], "/cluster/status")["controller"] - three.FIRST_ID)
        lose_disk(nodes[0])
        nodes[0].launch()
        self.says(survivor, "has started without its data")
        for node in survivor, nodes[0]:
            self.assertNotIn("wkim-server proceed", self.says(node, "`wkim-server recover 1"))
        self.follow_advice(survivor)
        self.says(nodes[0], "3 of 3", 0)
        trimming.await_lengths(nodes[0], 2)

    def test_a_pair_has_not_settled_while_its_second_replicas_are_copied(self) -> None:
        nodes = self.serve(srv.merged(OPTIONS, {"cluster": {"slotCount": 16}}), count=2).settle().nodes
        # A founder that answers late gets no vote in a pair, so its loss would need no recovery.
        survivor, lost = nodes if get(nodes[0], "/cluster/status")["nodes"][1]["leads"] else reversed(nodes)
        lose_disk(lost)
        self.follow_advice(survivor)
        lost.launch()
        srv.wait_for(lambda: command(lost, "status").returncode == 0, 90)
        self.assertEqual([slot["id"] for slot in get(lost, "/cluster/status")["slots"] if not slot.get("applied")], [])

    def test_a_recovery_is_no_fault_of_the_storage(self) -> None:
        *survivors, lost = self.serve(srv.merged(OPTIONS, {"cluster": {"slotCount": 12, "slotReplicaCount": 1}})).settle().nodes
        lose_disk(lost)
        self.follow_advice(survivors[0])
        seen: set[str] = set()

        def has_settled() -> bool:
            waits = [wait["key"] for node in survivors for wait in get(node, "/cluster/status")["waits"]]
            seen.update(waits)
            return not waits
        srv.wait_for(has_settled, 90)
        self.assertNotIn("node_sick", seen)

    def test_a_slot_without_a_replica_needs_lossy(self) -> None:
        survivor, _, lost = self.filled(3, srv.merged(OPTIONS, {"cluster": {"slotReplicaCount": 1}}))
        kept = [2 * (slot["replicas"] != [1003]) for slot in get(survivor, "/cluster/status")["slots"]]
        lose_disk(lost)
        self.assertNotIn("discard", self.says(survivor, "restore a backup, or run `wkim-server recover 1003 --lossy`"))
        self.runs(survivor, "recover 1003 --yes", 1, "restore.md#restore-a-backup")
        self.assertIn("ALL their data is lost", self.follow_advice(survivor))
        srv.eventually(lambda: self.assertEqual(trimming.lengths(survivor), kept), 60)

    def test_chats_that_survive_return_to_the_lists_that_were_lost(self) -> None:
        cluster = self.serve(srv.merged(OPTIONS, {"cluster": {"slotReplicaCount": 1}})).settle()
        survivor, other, lost = cluster.nodes
        names = [f"user{i}" for i in range(30)]
        ann = next(uid for uid in names if cluster.leader_of(uid) is lost)
        bob = next(uid for uid in names if cluster.leader_of(uid) is not lost)
        peers = [uid for uid in names if uid != ann]
        for room in trimming.ROOMS:
            self.assertEqual(survivor.post("/channel", {"channel_id": room, "channel_type": 2, "subscribers": [ann, bob]})[0], 200)
        for sender, to, kind in [(peer, ann, 1) for peer in peers] + [("carl", room, 2) for room in trimming.ROOMS] * 2:
            message = {"from_uid": sender, "channel_id": to, "channel_type": kind, "payload": "aGk=", "header": {"red_dot": 1}, "wait": 1}
            self.assertEqual(survivor.post("/message/send", message)[0], 200)
        deleted, kept = rooms = [room for room in trimming.ROOMS if cluster.leader_of(room) is not lost]
        self.assertEqual(survivor.post("/conversations/delete", {"uid": bob, "channel_id": deleted, "channel_type": 2})[0], 200)
        lose_disk(lost)
        self.follow_advice(survivor)
        other.kill()
        other.launch()

        def listed(uid: str) -> dict[str, int]:
            status, rows = survivor.post("/conversation/sync", {"uid": uid, "msg_count": 1})
            self.assertEqual(status, 200)
            return {row["channel_id"]: row["unread"] for row in rows}
        srv.eventually(lambda: self.assertLessEqual(set(rooms), set(listed(ann))), 60)
        chats = [peer for peer in peers
                 if survivor.post("/channel/messagesync", {"login_uid": ann, "channel_id": peer, "channel_type": 1})[1]["messages"]]
        self.assertTrue(chats)
        srv.eventually(lambda: self.assertEqual(listed(ann), dict.fromkeys(rooms, 2) | dict.fromkeys(chats, 1)), 60)
        self.assertEqual([room for room in rooms if room in listed(bob)], [kept])

    def test_nodes_that_have_all_moved_are_told_to_list_each_other(self) -> None:
        cluster = self.serve(OPTIONS).settle()
        for node in cluster.nodes:
            node.stop()
        for node, port in zip(cluster.nodes, srv.free_ports(3), strict=True):
            node.ports["cluster"] = port
            configure(node, {"cluster": {"addr": f"tcp://{node.host}:{port}", "serverAddr": f"{node.host}:{port}"}})
            node.launch()
        self.says(cluster.nodes[0], "its present address in cluster.initNodes")
        for node in cluster.nodes:
            node.stop()
        cluster.write_config()
        trimming.write(cluster.start().nodes[0], 1)

    def test_a_replacement_that_proceeded_alone_gives_way_to_its_cluster(self) -> None:
        *others, new = self.filled(3)
        new.kill()
        shutil.rmtree(new.root / "data" / "data")
        for node in others:
            node.process.send_signal(signal.SIGSTOP)
        try:
            new.launch()
            self.says(new, "wkim-server proceed")
            srv.eventually(lambda: self.runs(new, "proceed --yes", 0, "a single node acknowledges all writes"), 60)
            srv.wait_for(new.ready, 60)
        finally:
            for node in others:
                node.process.send_signal(signal.SIGCONT)
        self.says(new, "this node founded a second cluster")
        self.assertFalse(new.ready())
        trimming.await_lengths(others[0], 2)
