"""An empty node never guesses, two clusters that meet say so, and `proceed` ends either wait."""

import shutil
import socket
import subprocess
import unittest

import three
from failures import MESSAGE, command, configure
from test_restore_members import address, get
from three import srv

OPTIONS = {"cluster": {"slotCount": 2, "joinToken": "ours"}}
SYNC = {"channel_id": "bob", "channel_type": 1, "login_uid": "ann", "enforce": False, "limit": 9}


def unmount(node: srv.Server) -> None:
    (node.root / "data" / "data").rename(node.root / "disk")


def mount(node: srv.Server) -> None:
    node.stop()
    shutil.rmtree(node.root / "data" / "data")
    (node.root / "disk").rename(node.root / "data" / "data")
    node.launch()


class Case(three.Running, unittest.TestCase):
    def send(self, node: srv.Server) -> None:
        srv.wait_for(node.ready, three.READY_S)
        srv.eventually(lambda: self.assertEqual(node.post("/message/send", {**MESSAGE, "client_msg_no": "one"})[0], 200), 60)

    def assert_messages(self, node: srv.Server, count: int) -> None:
        def check() -> None:
            ready = get(node, "/readyz")
            self.assertTrue(ready["ready"], (ready, get(node, "/cluster/status").get("waits")))
            status, page = node.post("/channel/messagesync", SYNC)
            self.assertEqual(status, 200, page)
            self.assertEqual(len(page["messages"]), count)

        srv.eventually(check, 90)

    def await_wait(self, node: srv.Server, words: str, way_out: str = "proceed") -> None:
        """/readyz and `status` name the nodes and both ways out."""
        srv.eventually(lambda: self.assertRegex(str(get(node, "/readyz").get("waits")), f"{words}.*wkim-server {way_out}"), 60)
        said = command(node, "status").stdout
        self.assertRegex(said, words)
        self.assertRegex(said, f"wkim-server {way_out}")

    def await_problem(self, node: srv.Server, key: str) -> None:
        def check() -> None:
            health = get(node, "/cluster/health")
            self.assertIn(key, [reason["key"] for reason in health["reasons"]])
            self.assertEqual(health["verdict"], "critical")

        srv.eventually(check, 60)

    def proceed(self, node: srv.Server, answer: str) -> subprocess.CompletedProcess[str]:
        words = [srv.PROGRAM, "proceed", "-c", str(node.config)]
        return subprocess.run(words, input=answer, text=True, capture_output=True, check=False, timeout=120)


class Empty(Case):
    def test_a_majority_that_boots_empty_waits_for_the_data(self) -> None:
        first, *others = nodes = self.serve_without_token({"cluster": {"slotCount": 2}}).settle().nodes
        self.send(first)
        for node in nodes:
            node.stop()
        for node in others:
            unmount(node)
            node.launch()
        for node in others:
            self.await_wait(node, "nodes 1001 of its last cluster.*mount its disk")
        srv.wait_for(lambda: "wkim-server proceed" in others[0].tail(200))
        first.launch()
        self.await_wait(others[0], "waits for the nodes 1002, 1003.*Mount", "recover 1002 1003")
        self.assertIn("has no majority", self.proceed(others[0], "yes\n").stderr)
        mount(others[0])
        self.assert_messages(others[1], 1)

    def test_a_node_that_a_slot_needs_is_replaced_only_on_command(self) -> None:
        cluster = self.serve(srv.merged(OPTIONS, {"cluster": {"slotReplicaCount": 1, "slotCount": 3}})).settle()
        self.send(cluster.nodes[0])
        holder = cluster.leader_of(MESSAGE["channel_id"])
        other = next(node for node in cluster.nodes if node is not holder)
        for told in False, True:
            holder.stop()
            unmount(holder)
            holder.launch()
            self.await_wait(holder, "Mount this node's disk", r"recover \d+ --lossy")
            self.await_problem(other, "node_empty")
            if not told:
                self.assertIn("no majority", command(other, "leave", str(other.options["cluster"]["nodeId"])).stdout)
                mount(holder)
                self.assert_messages(other, 1)
        srv.eventually(lambda: self.assertIn("refused for good", self.proceed(holder, "yes\n").stdout), 60)
        srv.wait_for(lambda: "node_empty" not in str(get(other, "/cluster/health")), 60)

    def test_new_nodes_wait_for_the_whole_list_until_one_is_told(self) -> None:
        first, second, late = self.serve(OPTIONS, start=False).nodes
        for node in first, second:
            node.launch()
        self.await_wait(second, "1 more of the nodes 1003 .*mount its disk")
        declined = self.proceed(second, "no\n")
        self.assertEqual(declined.returncode, 1)
        self.assertIn("gives up all data on the nodes 1003", declined.stdout)
        self.assertEqual(second.post("/cluster/proceed", {"confirm": "replace_data"})[0], 400)
        self.assertEqual(get(second, "/cluster/status")["cluster_id"], "")
        self.assertEqual(self.proceed(second, "yes\n").returncode, 0)
        self.send(first)
        self.assertIn("waits for nothing", self.proceed(first, "yes\n").stderr)
        late.launch()
        self.assert_messages(late, 1)

    def test_an_empty_node_that_members_refuse_creates_no_cluster(self) -> None:
        first, _, third = self.serve(OPTIONS).settle().nodes
        third.stop()
        shutil.rmtree(third.root / "data")
        listed = [entry for entry in third.options["cluster"]["initNodes"] if entry.startswith("1001@")]
        configure(third, {"cluster": {"nodeId": 1002, "initNodes": [*listed, f"1002@{address(third)}"]}})
        third.launch()
        srv.eventually(lambda: self.assertRegex(str(get(third, "/readyz").get("waits")), "refuses this node.*duplicate_node_id"), 60)
        self.assertNotIn("proceed", str(get(third, "/readyz")["waits"]))
        refused = command(third, "proceed", "--yes")
        # Both nodes keep dialling, and the command gives the reason of the latest refusal.
        self.assertRegex(refused.stdout, "refuses this node.*(duplicate_node_id|address for that of another)")
        self.assertEqual((refused.returncode, third.ready()), (1, False))
        self.send(first)

    def test_an_empty_node_advises_no_emptying_and_a_discarded_one_no_waiting(self) -> None:
        first, second, third = self.serve(srv.merged(OPTIONS, {"retention": {"on": True}})).settle().nodes
        second.stop()
        third.stop()
        unmount(third)
        third.launch()
        srv.eventually(lambda: self.assertIn("node 1002 does not answer", command(third, "status").stdout), 60)
        srv.wait_for(lambda: "node_starting" not in str(get(third, "/cluster/health")), 60)
        for node in first, third:
            self.assertNotRegex(command(node, "status").stdout, "with an empty data directory|retention is paused")
        mount(third)
        srv.wait_for(lambda: command(first, "discard", "1002").returncode == 0, 90)
        second.launch()
        self.await_problem(second, "node_removed")
        self.assertNotIn("Start the missing nodes", command(second, "status").stdout)

    def test_join_needs_peers_in_the_file(self) -> None:
        node = srv.Running.serve(self, OPTIONS, start=False)
        refused = command(node, "--join", "127.0.0.1:1")
        self.assertEqual(refused.returncode, 78)
        self.assertIn('cluster.seed: ["127.0.0.1:1"]', refused.stdout)
        configure(node, {"cluster": {"seed": ["127.0.0.1:2"]}})
        self.assertEqual(command(node, "check-config", "--join", "127.0.0.1:1").returncode, 0)


class TwoClusters(Case):
    def with_data(self, cluster: three.Cluster, *nodes: srv.Server) -> None:
        for node in nodes:
            node.options["cluster"] = {**node.options["cluster"], "initNodes": [], "joinToken": ""}
            node.write_config()
            self.send(node.start())
            node.stop()
        cluster.write_config()

    def await_founder(self) -> list[srv.Server]:
        """Two empty nodes start before the one with the data."""
        cluster = self.serve(OPTIONS, start=False)
        old, *new = cluster.nodes
        self.with_data(cluster, old)
        for node in new:
            node.launch()
        for node in new:
            self.await_wait(node, "1 more of the nodes 1001")
        return cluster.nodes

    def test_a_bare_majority_waits_for_the_founder_with_the_data(self) -> None:
        old, *new = self.await_founder()
        self.assertEqual(new[0].post("/channel/messagesync", SYNC)[0], 503)
        with self.assertRaises(OSError):
            socket.create_connection(new[0].tcp, timeout=2)
        old.launch()
        for node in old, *new:
            self.assert_messages(node, 1)

    def test_one_that_was_told_to_proceed_keeps_serving_when_that_founder_comes(self) -> None:
        old, *new = self.await_founder()
        self.assertIn("gives up all data on the nodes 1001", self.proceed(new[0], "yes\n").stdout)
        self.assert_messages(new[1], 0)
        old.launch()
        self.await_problem(old, "second_cluster")
        for node in new:
            self.assert_messages(node, 0)
        old.stop()
        unmount(old)
        old.launch()
        self.assert_messages(old, 0)

    def test_what_is_left_of_a_cluster_gives_way_until_it_is_told(self) -> None:
        old, *new = nodes = self.serve(OPTIONS).settle().nodes
        for node in nodes:
            node.kill()
        for node in new:
            unmount(node)
            node.launch()
        self.await_wait(new[0], "nodes 1001 of its last cluster")
        self.assertEqual(command(new[0], "proceed", "--yes").returncode, 0)
        self.assert_messages(new[1], 0)
        old.launch()
        self.await_wait(old, "most members .* the nodes 1002, 1003 have other data")
        self.await_problem(old, "second_cluster")
        self.send(new[0])
        self.assertEqual(command(old, "proceed", "--yes").returncode, 0)
        self.await_problem(old, "other_cluster")

    def test_listed_nodes_that_each_have_data_serve_only_on_command(self) -> None:
        cluster = self.serve(OPTIONS, start=False, count=2)
        self.with_data(cluster, *cluster.nodes)
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            self.await_problem(node, "second_cluster")
        self.assertEqual(command(cluster.nodes[0], "proceed", "--yes").returncode, 0)
        self.assert_messages(cluster.nodes[0], 1)
        self.assertFalse(cluster.nodes[1].ready())

    def test_a_restored_copy_with_the_files_of_production_does_not_stop_it(self) -> None:
        cluster = self.serve(OPTIONS).settle()
        first, second, copy = cluster.nodes
        self.assertEqual(command(first, "backup", "monday").returncode, 0)
        copy.stop()
        unmount(copy)
        self.assertEqual(command(copy, "restore", str(first.root / "data" / "backups" / "monday")).returncode, 0)
        copy.launch()
        for node in cluster.nodes:
            self.await_problem(node, "other_cluster")
        self.send(first)
        self.assert_messages(second, 1)
