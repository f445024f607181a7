"""Every node shows the same threads, also after the loss of a leader."""
import unittest

import three  # isort: split

import client_api
from replies import check_views_equal_history, outline, say
from updates import User

srv = three.srv


class ThreeNodes(three.Running, unittest.TestCase):
    def test_all_nodes_agree_and_survive_a_leader(self):
        cluster = client_api.serve(self, {"search": {"on": False}}).settle()
        backend = User(cluster, "ann")
        backend.ok("/channel", subscribers=["ann", "bob"])
        bob = client_api.Caller(cluster, "bob")
        first, second = say(cluster), say(cluster)
        for root in first, second, first:
            say(cluster, root)
        for _ in cluster.nodes:
            self.assertEqual(outline(bob), {first: 2, second: 1})

        cluster.lose(cluster.leader_of("room"))
        up = {node.options["cluster"]["nodeId"] for node in cluster.up}
        for node in cluster.up:
            srv.wait_for(lambda n=node: {s["leader"] for s in n.call("GET", "/cluster/status")[1]["slots"]} <= up, 120)
        cluster.wait()
        srv.eventually(lambda: say(cluster, first, client_msg_no="after"), 60)
        srv.eventually(lambda: backend.ok("/message/delete", message_seqs=[second]), 60)
        srv.eventually(lambda: self.assertEqual(outline(bob), {first: 3, 4: 0}), 60)
        for reader in backend, bob:
            srv.eventually(lambda reader=reader: check_views_equal_history(self, reader, limits=[2]), 60)


if __name__ == "__main__":
    unittest.main()
