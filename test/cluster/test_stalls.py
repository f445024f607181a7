"""A thread that stalls again and again, but never long enough to count as hung."""
import sys
import time
import unittest

import gray
import three
from three import srv

# isort: split
sys.path.append(str(three.ROOT / "test" / "fault"))
import load


class Stalls(unittest.TestCase):
    def test_the_node_is_not_ready_between_its_stalls(self):
        cluster = three.Cluster({"cluster": {"slotCount": 4}, "limits": {"shards": 2}})
        self.addCleanup(cluster.close)
        node = cluster.nodes[-1]
        faults = load.Faults(node.root)
        node.environment = faults.environment
        cluster.start()

        def stall():
            faults.set("shard 1", "turn", delay_ms=600_000)
            time.sleep(4)   # the length of the fault, and of the gap after it
            faults.end()
            time.sleep(1)
            self.assertIn("has a thread that hangs", str(node.call("GET", "/health")[1]))
        srv.eventually(stall, 40)
        cluster.wait()
        srv.eventually(lambda: gray.check_served([node]))
