"""Three nodes under load get a tenth of the time, for WKIM_STARVED_S seconds (`make starved`)."""
import concurrent.futures
import os
import random
import signal
import threading
import time
import unittest

import gray
import three
from test_monitoring import values
from three import srv

SECONDS = float(os.environ.get("WKIM_STARVED_S", "600"))
PERIOD_S, SHARE = 0.25, 0.1


def confine(node: srv.Server, over: threading.Event) -> None:
    """Acts like a CPU quota, but needs no cgroup. Each node has its own rhythm."""
    while not over.wait(PERIOD_S * SHARE):
        node.process.send_signal(signal.SIGSTOP)
        over.wait(PERIOD_S * (1 - SHARE) * random.uniform(0.5, 1.5))
        node.process.send_signal(signal.SIGCONT)


class Starved(three.Running, unittest.TestCase):
    def test_no_leader_moves_and_every_node_stays_ready(self) -> None:
        nodes = self.serve({"cluster": {"slotCount": 12}}).settle().nodes
        srv.wait_for(lambda: values(nodes, "wkim_slot_leaders") == [4] * 3, 120)
        elections, over = values(nodes, "wkim_elections_total"), threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(len(nodes)))
        self.addCleanup(over.set)
        quotas = [pool.submit(confine, node, over) for node in nodes]
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            gray.check_served(nodes, size=2000)
            self.assertEqual(gray.ready(nodes), nodes)
            self.assertEqual(values(nodes, "wkim_elections_total"), elections)
            self.assertFalse([r for r in gray.reasons(nodes[0]) if r["key"] in (*gray.LINK_KEYS, "node_stalled")])
            self.assertTrue(all(quota.running() for quota in quotas))
