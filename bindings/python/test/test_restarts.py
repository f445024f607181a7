"""Programs that restart as soon as may_stop has said yes keep their cluster's majority."""
import concurrent.futures
import tempfile
import unittest

import wkim.sync
from test_remote import srv
from test_wkim import LIMIT

NODES = (1, 2, 3)


class Restarts(unittest.TestCase):
    def test_the_next_program_asks_right_after_a_stop_has_begun(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(3))
        addresses = {number: f"127.0.0.1:{port}" for number, port in zip(NODES, srv.free_ports(3), strict=True)}
        nodes = {}

        def start(number: int) -> None:
            nodes[number] = wkim.sync.Node(f"{folder}/{number}", {
                "cluster.slotCount": 3, "storage.segmentSize": "4MiB", "cluster.nodeId": number,
                "cluster.joinToken": "the-join-token-of-this-test", "cluster.addr": "tcp://" + addresses[number],
                "cluster.initNodes": ",".join(f"{i}@{address}" for i, address in addresses.items())}, ready_timeout=LIMIT).__enter__()

        def has_begun_to_stop(number: int) -> bool:
            try:
                nodes[number].check_ready()
            except wkim.Error as error:
                return "stop" in str(error)
            return False
        self.addCleanup(lambda: [node.close() for node in nodes.values()])
        list(threads.map(start, NODES))
        for number in NODES:
            following, third = nodes[number % 3 + 1], nodes[(number + 1) % 3 + 1]
            srv.wait_for(following.cluster.may_stop, 90)    # so that only the stop can be its reason to say no
            srv.wait_for(nodes[number].cluster.may_stop, 90)
            with nodes[number].answering():     # the stop waits for this block
                stop = threads.submit(nodes[number].close)
                srv.wait_for(lambda number=number: has_begun_to_stop(number))
                self.assertRegex(following.cluster.may_stop().reason, f"node {number} (is stopping|does not answer)")
            stop.result()
            self.assertFalse(following.cluster.may_stop())
            srv.eventually(lambda third=third: self.assertTrue(third.send("ben", "hello", from_uid="ann")), 60)
            start(number)
