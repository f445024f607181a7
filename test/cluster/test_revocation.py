"""A JWT that is revoked through one node is refused by all, whichever node fails."""
import unittest

import three

# isort: split
import server as srv
from test_jwt import ACCEPTED, REFUSED, Keys, sign


class Revocation(Keys, three.Running, unittest.TestCase):
    def test_every_node_refuses_a_revoked_token(self):
        cluster, old = self.serve({"clientJwt": {"keys": [self.shared]}}), sign()
        clients = [self.connect(node, old, flag=flag) for flag, node in enumerate(cluster.nodes)]
        self.quit(cluster.nodes[0], -1)
        for client in clients:
            self.assertIsNotNone(client.wait("DISCONNECT"))
        new = sign()
        for lost in cluster.nodes:
            lost.kill()
            for node in cluster.up:
                srv.eventually(lambda node=node: self.assertEqual(self.reason(node, new), ACCEPTED), 40)
                self.assertEqual(srv.eventually(lambda node=node: self.reason(node, old)), REFUSED)
            lost.start()


if __name__ == "__main__":
    unittest.main()
