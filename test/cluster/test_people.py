"""Profiles, privacy and reports hold over the nodes of a cluster, and through the loss of a leader."""
import unittest

import three  # isort: split

from people_checks import FOR_ALL_CHECKS, STRANGER, People


class ThreeNodes(People, three.Running, unittest.TestCase):
    def test_all_nodes_agree_and_survive_a_leader(self):
        cluster = self.start(cluster={"slotCount": 6}, **FOR_ALL_CHECKS).settle()
        self.check_profiles()
        self.check_blocks_and_presence()
        self.check_privacy()
        self.check_reports()
        before = self.profile("ann"), self.reports()
        cluster.lose(cluster.leader_of("shy"))
        up = {node.options["cluster"]["nodeId"] for node in cluster.up}
        for node in cluster.up:
            three.srv.wait_for(lambda n=node: {s["leader"] for s in n.call("GET", "/cluster/status")[1]["slots"]} <= up)
        cluster.wait()
        self.assertEqual((self.profile("ann"), self.reports()), before)
        self.assertEqual(self.say(self.connect(self.ann), "shy"), STRANGER)
        self.check_erasure()


if __name__ == "__main__":
    unittest.main()
