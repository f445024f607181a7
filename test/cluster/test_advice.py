"""`status` leads to the right action, and `status --ok-to-stop` says whether a node may be stopped."""
import shutil
import socket
import subprocess
import unittest

import failures as f
import three
from three import srv

# isort: split
import trimming
import wkproto
from test_metrics import scrape

OPTIONS = {"cluster": {"slotCount": trimming.SLOTS, "joinToken": "secret"}}


def take_snapshot(node: srv.Server) -> None:
    subprocess.run(["cp", "-a", "--sparse=always", node.root / "data", node.root / "snapshot"], check=True)


def restore_snapshots(nodes: list[srv.Server]) -> None:
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.root / "data")
        (node.root / "snapshot").rename(node.root / "data")


class Advice(three.Running, unittest.TestCase):
    def says(self, node: srv.Server, code: int, words: str, *flags: str) -> str:
        def check() -> str:
            done = f.command(node, "status", *flags)
            self.assertIn(words, done.stdout)
            self.assertEqual(done.returncode, code, done.stdout)
            return done.stdout
        return srv.eventually(check, 90)

    def test_a_restart_is_no_lost_majority_and_a_wrong_id_no_old_copy(self) -> None:
        first, second, third = self.serve(OPTIONS).nodes
        self.says(third, 0, "this node may be stopped", "--ok-to-stop")
        third.stop()
        self.says(first, 1, "do not stop this node: node 1003 does not answer", "--ok-to-stop")
        refused = f.command(third, "--set", "cluster.nodeId=1002")
        self.assertNotIn("old copy", refused.stdout)
        self.assertIn("cluster.nodeId is 1002, but the dataDir belongs to node 1003", refused.stdout)
        self.assertNotEqual(refused.returncode, 0)
        third.launch()

        def settled() -> bool:
            done = f.command(third, "status")
            if "the-majority-is-lost" in done.stdout or (done.returncode == 1 and "\n- " not in done.stdout):
                raise RuntimeError(done.stdout)
            return done.returncode == 0
        srv.wait_for(settled, 90)

        third.kill()
        srv.wait_for(lambda: f.command(first, "discard", "1003").returncode == 0, 90)
        self.says(first, 0, "note: slots stop while this node is down")
        self.says(first, 1, "slots would have no majority without it", "--ok-to-stop")
        first.kill()
        self.assertNotIn("with an empty data directory", self.says(second, 1, "an empty node cannot take its place"))

    def test_snapshots_of_stopped_nodes_lead_to_the_newest_one(self) -> None:
        cluster = self.serve(OPTIONS)
        trimming.write(cluster.nodes[0], 2)
        for node in cluster.nodes:
            self.says(node, 0, "this node may be stopped", "--ok-to-stop")
            node.stop()
            take_snapshot(node)
            node.start(three.READY_S)
        restore_snapshots(cluster.nodes)
        *older, newest = cluster.nodes
        for node in cluster.nodes:
            node.launch()
        for node in older:
            self.assertNotIn("replace", self.says(node, 1, "on a node that does not report this"))
        self.assertIn("Empty no node yet", self.says(newest, 1, "run `wkim-server recover 1001 1002` on node 1003"))
        self.assertIn("its data is outdated", f.command(older[0], "recover", "1002", "1003", "--yes").stdout)
        self.assertEqual(f.command(newest, "recover", "1001", "1002", "--yes").returncode, 0)
        trimming.await_lengths(newest, 2)

    def test_a_node_whose_log_contradicts_the_others_promises_no_repair(self) -> None:
        cluster = self.serve(OPTIONS).settle()
        *older, newest = cluster.nodes

        def applied(node: srv.Server) -> list[int]:
            return [slot["applied"] for slot in node.call("GET", "/cluster/status")[1]["slots"]]
        for nodes in older, [newest]:
            trimming.write(newest, 3)
            srv.wait_for(lambda: applied(newest) == applied(older[0]) == applied(older[1]))
            for node in nodes:
                with node.paused():
                    take_snapshot(node)
        restore_snapshots(cluster.nodes)
        for _ in range(2):      # their terms pass the third node's, also if a pause has cost an election
            for node in older:
                node.stop()
                node.launch()
            trimming.write(older[0], 3)
        newest.launch()
        self.assertNotIn("repairs itself", self.says(older[0], 1, "went on without this one"))

        self.says(newest, 0, "this node may be stopped", "--ok-to-stop")
        newest.stop()
        (newest.root / "data").rename(newest.root / "aside")
        newest.launch()
        self.says(newest, 0, "verdict: healthy")

    def test_a_full_node_lets_a_proxy_try_another(self) -> None:
        cluster = self.serve(srv.merged(OPTIONS, {"limits": {"maxConnections": 2}, "api": {"metrics": True}}), count=2)
        full = cluster.nodes[0]
        clients = [wkproto.login(full.tcp, uid) for uid in ("ann", "bob")]
        for client in clients:
            self.addCleanup(client.close)

        def is_refused() -> bool:
            try:
                wkproto.login(full.tcp, "late").close()
            except (OSError, RuntimeError) as error:
                return isinstance(error, ConnectionRefusedError)
            return False
        srv.wait_for(is_refused)
        srv.eventually(lambda: self.assertRaises(ConnectionRefusedError, lambda: socket.create_connection(full.ws).close()))
        self.says(cluster.nodes[1], 1, "because it is full")
        self.assertEqual((full.call("GET", "/readyz")[0], scrape(full).get("wkim_connections_full")), (200, 1))
        clients[0].close()
        srv.wait_for(full.ready)

    def test_clients_that_are_closed_before_their_login_are_counted(self) -> None:
        node = srv.Server({"api": {"metrics": True}}, files=512)
        self.addCleanup(srv.Running.end, self, node)
        node.start()
        for _ in range(40):
            self.enterContext(socket.create_connection(node.tcp))
        srv.wait_for(lambda: scrape(node).get("wkim_connections_refused_total", reason="full") >= 16)
        self.says(node, 1, "because it is full")
