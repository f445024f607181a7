"""Trouble that the nodes share lets them be restarted, and an empty node counts for nothing."""
import shutil
import unittest

import failures as f
import three
from test_restore_members import address, get
from three import srv

# isort: split
import wkproto

OPTIONS = {"cluster": {"slotCount": 4, "joinToken": "secret"}}


class Shared(three.Running, unittest.TestCase):
    def await_answer(self, node: srv.Server, words: str) -> None:
        srv.eventually(lambda: self.assertIn(words, f.command(node, "status", "--ok-to-stop").stdout.splitlines()[-1]), 90)

    def await_problems(self, node: srv.Server, key: str, count: int) -> None:
        srv.wait_for(lambda: [p["key"] for p in node.call("GET", "/cluster/health")[1]["reasons"]].count(key) == count, 90)

    def test_nodes_with_full_disks_restart_one_at_a_time(self) -> None:
        cluster = self.serve(OPTIONS, start=False)
        first, second, third = self.nodes = cluster.nodes
        leave = f.small_disks(self)
        cluster.start().settle()
        leave(10)
        self.await_problems(first, "replicas_in_trouble", 3)
        self.await_answer(first, "may be stopped")
        first.stop()
        self.await_answer(second, "do not stop")
        leave(300, [first])
        first.start(three.READY_S)
        self.await_answer(third, "may be stopped")
        self.await_answer(first, "storage.reserve")

    def test_nodes_at_their_connection_limit_may_stop(self) -> None:
        first, *full = self.serve({**OPTIONS, "limits": {"maxConnections": 1}}).settle().nodes
        for n, node in enumerate(full):
            self.addCleanup(wkproto.login(node.tcp, f"user{n}").close)
            with self.assertRaises((OSError, RuntimeError)):
                wkproto.login(node.tcp, "late")
        self.await_problems(first, "connections_refused", 2)
        self.await_answer(full[0], "may be stopped")
        self.await_answer(first, "because it is full")

    def test_probes_count_no_slot_that_an_empty_node_used_to_lead(self) -> None:
        survivor, empty = self.serve(OPTIONS, count=2).settle().nodes
        empty.kill()
        shutil.rmtree(empty.root / "data")
        empty.launch()
        self.await_problems(survivor, "node_empty", 1)
        self.assertEqual([node["replicas"] for node in survivor.call("GET", "/cluster/status")[1]["nodes"]], [4, 0])
        srv.eventually(lambda: self.assertEqual(survivor.call("GET", "/readyz")[1]["slots"], {"ready": 2, "total": 4}))
        self.assertTrue(survivor.call("GET", "/readyz")[1]["faults"])
        self.assertEqual(survivor.call("GET", "/health")[0], 500)

    def test_an_import_names_the_empty_nodes_that_hold_it_back(self) -> None:
        survivor, *others = self.serve(OPTIONS).settle().nodes
        srv.eventually(lambda: self.assertEqual(survivor.post("/message/send", {**f.MESSAGE, "wait": 1})[0], 200))
        srv.wait_for(lambda: len({str([slot["applied"] for slot in get(node, "/cluster/status")["slots"]])
                                  for node in (survivor, *others)}) == 1)
        survivor.stop()
        self.assertIn("everything is in", f.command(survivor, "export", "--out", survivor.root / "bundle").stdout)
        for node in others:
            node.kill()
            shutil.rmtree(node.root / "data")
            node.launch()
        f.configure(survivor, {"rootDir": str(survivor.root / "new"), "cluster": {"initNodes": []}})
        self.assertIn("stop the other nodes", f.command(survivor, "import", survivor.root / "bundle").stdout)
        for node in others:
            node.stop()
        self.assertEqual(f.command(survivor, "import", survivor.root / "bundle").returncode, 0)

    def test_an_emptied_proxy_joins_while_a_slot_is_down(self) -> None:
        cluster = self.serve(srv.merged(OPTIONS, {"cluster": {"slotReplicaCount": 1}})).settle()
        proxy = srv.Server(srv.merged(OPTIONS, {"cluster": {"nodeId": 9, "role": "proxy", "seed": cluster.listed()[:2]}}))
        self.addCleanup(srv.Running.end, self, proxy)
        f.configure(proxy, {"cluster": {"serverAddr": address(proxy)}})
        proxy.start(three.READY_S)
        cluster.settle().lose(cluster.nodes[2])
        self.await_problems(cluster.nodes[0], "slots_without_leader", 1)
        proxy.kill()
        shutil.rmtree(proxy.root / "data")
        proxy.launch()
        srv.wait_for(lambda: get(proxy, "/readyz").get("ready"), 90)
