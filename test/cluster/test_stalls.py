"""A node is unready only while its peers do better: stalls and lost links of one node, and of all."""
import signal
import sys
import time
import unittest

import gray
import three
from cables import Cables
from three import srv

# isort: split
sys.path.append(str(three.ROOT / "test" / "fault"))
import load


class Stalls(unittest.TestCase):
    """Each sleep is the length of a fault, or of the gap after it."""

    def setUp(self):
        self.cluster = three.Cluster({"cluster": {"slotCount": 4}, "limits": {"shards": 2}})
        self.addCleanup(self.cluster.close)
        self.nodes = self.cluster.nodes
        self.faults = [load.Faults(node.root) for node in self.nodes]
        for node, faults in zip(self.nodes, self.faults, strict=True):
            node.environment = faults.environment

    def stall(self, faults, shards, seconds):
        for one in faults:
            for shard in shards:
                one.set(f"shard {shard}", "turn", delay_ms=600_000)
        time.sleep(seconds)
        for one in faults:
            one.end()

    def test_the_node_is_not_ready_between_its_stalls(self):
        node = self.nodes[-1]
        self.cluster.start()

        def stall():
            self.stall(self.faults[-1:], [1], 4)
            time.sleep(1)
            self.assertIn("has a thread that hangs", str(node.call("GET", "/health")[1]))
        srv.eventually(stall, 40)
        send = {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "aGk="}
        self.assertEqual(node.call("POST", "/message/send", send, {"X-WK-Retry": "425"})[0], 425)
        self.assertEqual(node.call("POST", "/message/send", send)[0], 503)
        self.cluster.wait()
        srv.eventually(lambda: gray.check_served([node]))

    def test_stalls_of_all_nodes_make_none_unready(self) -> None:
        self.cluster.start()
        for _ in range(2):
            self.stall(self.faults, [0, 1], 3.3)
            gray.check_none_outdone(self.nodes, 3)
        srv.eventually(lambda: gray.check_served(self.nodes))

    def test_resets_of_all_links_make_no_node_unready(self) -> None:
        cables = Cables(self.nodes)
        self.addCleanup(cables.close)
        self.cluster.start().settle()
        gray.check_none_outdone(self.nodes, 3)
        for _ in range(2):
            with cables.resetting():
                time.sleep(1.5)
            gray.check_none_outdone(self.nodes, 3)
        srv.eventually(lambda: gray.check_served(self.nodes))

    def test_a_node_is_not_blamed_for_frozen_peers(self) -> None:
        self.cluster.start()
        for node in self.nodes[1:]:
            node.process.send_signal(signal.SIGSTOP)
            try:
                gray.check_none_outdone(self.nodes[:1], 5)
            finally:
                node.process.send_signal(signal.SIGCONT)
            gray.check_none_outdone(self.nodes[:1], 2)
        srv.eventually(lambda: gray.check_links(self.nodes[:1], []), 10)
