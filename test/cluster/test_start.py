"""Servers with one list of nodes become one cluster, in whatever order they start."""
import itertools
import os
import random
import signal
import socket
import sys
import threading
import time
import unittest

import three
from three import srv

sys.path.append(str(three.ROOT / "test" / "fault"))
import load  # noqa: E402


class Start(three.Running, unittest.TestCase):
    def assert_one_cluster(self, cluster):
        """What one node stores all others read."""
        for i, node in enumerate(cluster.nodes):
            self.assertEqual(node.post("/user/token", {"uid": "u%d" % i, "token": "t", "device_flag": 0})[0], 200)
            for other in cluster.nodes:
                status, body = other.post("/channel", {"channel_id": "g%d" % i, "channel_type": 2,
                                                       "subscribers": ["u%d" % i]})
                self.assertEqual(status, 200, body)
                self.assertEqual(other.call("GET", "/cluster/channels/g%d/2/subscribers" % i)[1], ["u%d" % i])

    def test_any_order_with_pauses(self):
        orders = list(itertools.permutations(range(3)))
        for order in random.Random(srv.SEED).sample(orders, 2):
            with self.subTest(order=order):
                cluster = self.serve({"cluster": {"slotCount": 16}}, start=False)
                first, second, third = (cluster.nodes[i] for i in order)
                first.launch()
                srv.eventually(lambda: self.waits(first))
                second.launch()
                srv.eventually(lambda: self.waits(second))
                third.launch()
                cluster.wait()
                self.assert_one_cluster(cluster)

    def waits(self, node):
        """It serves nobody, and says what it waits for."""
        try:
            status, body = node.call("GET", "/readyz", timeout=2)
        except OSError as e:
            self.fail(str(e))
        self.assertEqual(status, 503, body)
        self.assertIn("faults", body)
        self.assertIn("belongs to no cluster yet", body["faults"][0]["reason"])

    def test_who_asks_before_the_start_is_over_hears_so(self):
        cluster = self.serve(start=False)
        lonely = cluster.nodes[0]
        lonely.launch()
        srv.eventually(lambda: self.waits(lonely))
        self.assertEqual(lonely.call("GET", "/livez")[0], 200)
        status, body = lonely.post("/message/send", {"from_uid": "a", "channel_id": "b", "channel_type": 1, "payload": "aGk="})
        self.assertEqual(status, 503, body)
        self.assertIn("msg", body)
        with self.assertRaises(OSError):
            socket.create_connection(lonely.tcp, timeout=2)     # clients are let in when they can be served

    def test_a_start_may_have_a_limit(self):
        cluster = self.serve({"cluster": {"startTimeout": "1s"}}, start=False)
        lonely = cluster.nodes[0]
        lonely.launch()
        self.assertEqual(lonely.process.wait(20), 75)
        self.assertIn("cluster.startTimeout: ", lonely.tail())

    def test_a_list_of_itself_alone_is_a_cluster_of_one(self):
        cluster = self.serve(count=1)
        node, = cluster.nodes[0].call("GET", "/cluster/nodes")[1]["data"]
        self.assertEqual(node["api_server_addr"], "http://127.0.0.1:%d" % cluster.nodes[0].ports["http"])

    def test_all_nodes_are_listed_also_those_that_are_away(self):
        cluster = self.serve({"cluster": {"slotCount": 16, "apiUrl": "http://127.0.0.1:9"}})    # nodes need it for nothing
        self.assert_one_cluster(cluster)
        cluster.nodes[2].kill()
        for node in cluster.nodes[:2]:
            for path in ("/cluster/nodes", "/cluster/simpleNodes"):
                status, body = node.call("GET", path)
                self.assertEqual((status, [n["id"] for n in body["data"]]), (200, [1001, 1002, 1003]))

    @unittest.skipIf(srv.SANITIZED, "nothing can be preloaded before a sanitizer")
    def test_a_tenth_of_one_processor_and_a_slow_disk_are_enough(self):
        """All three share 10 ms of every 100, as under the quota of a control group; signals need no rights."""
        cluster = self.serve(start=False, prefix=["taskset", "-c", str(max(os.sched_getaffinity(0)))])
        disk, over = load.Faults(cluster.nodes[0].root), threading.Event()
        for area in disk.AREAS:
            disk.set(area, "sync", delay_ms=50)

        def throttle():
            while not over.is_set():
                for what, seconds in ((signal.SIGSTOP, 0.09), (signal.SIGCONT, 0.01)):
                    for node in cluster.nodes:
                        node.process.send_signal(what)
                    time.sleep(seconds)
        for node in cluster.nodes:
            node.environment = disk.environment
            node.launch()
        thread = threading.Thread(target=throttle)
        thread.start()
        try:
            srv.eventually(lambda: self.assertTrue(all(node.ready() for node in cluster.nodes)), 300)
            srv.eventually(lambda: self.assertEqual(cluster.post("/user/token", {"uid": "u", "token": "t"})[0], 200), 120)
            self.assertGreater(disk.met("log", "sync"), 0)
        finally:
            over.set()
            thread.join()
            disk.end()

    def test_all_stop_and_start_again(self):
        cluster = self.serve({"cluster": {"slotCount": 16}})
        self.assert_one_cluster(cluster)
        for node in cluster.nodes:
            self.assertEqual(node.stop(), 0)
        cluster.start()
        self.assert_one_cluster(cluster)

    def one_more(self, number, **more):
        """A server of its own that others may join, or that joins."""
        server = srv.Server({"cluster": {"nodeId": number, "joinToken": "secret", "slotCount": 16, **more}})
        server.options["cluster"]["serverAddr"] = "127.0.0.1:%d" % server.ports["cluster"]
        server.write_config()
        self.addCleanup(srv.Running.end, self, server)
        return server.start(three.READY_S)

    def test_a_node_with_data_is_joined_by_another_and_by_a_proxy(self):
        first = self.one_more(7)
        first.post("/channel", {"channel_id": "old", "channel_type": 2, "subscribers": ["ann"]})
        seed = ["7@" + first.options["cluster"]["serverAddr"]]
        for node in (self.one_more(8, seed=seed), self.one_more(9, seed=seed, role="proxy")):
            self.assertEqual(node.call("GET", "/cluster/channels/old/2/subscribers")[1], ["ann"])
            room = "of%d" % node.options["cluster"]["nodeId"]
            self.assertEqual(node.post("/channel", {"channel_id": room, "channel_type": 2, "subscribers": ["bob"]})[0], 200)
            self.assertEqual(first.call("GET", "/cluster/channels/%s/2/subscribers" % room)[1], ["bob"])

        def check():
            nodes = first.call("GET", "/cluster/nodes")[1]["data"]
            self.assertEqual({n["id"]: n.get("slot_count", 0) for n in nodes}, {7: 16, 8: 16, 9: 0})
        srv.eventually(check, 60)


if __name__ == "__main__":
    unittest.main()
