"""The table of what clients may send, on five nodes from `init`: senders, victim and channels are on different ones."""
import unittest

import three

# isort: split
import client_rules
from enforced_sends import EnforcedSends


class Table(three.Running, unittest.TestCase):
    maxDiff = None

    def test_five_nodes_that_offer_every_type(self):
        client_rules.check_table(self, {"cluster": {"slotCount": 10}, "clients": {"channelTypes": client_rules.TYPES}}, ["tcp"], count=5)


class Enforced(EnforcedSends, three.Running, unittest.TestCase):
    def start(self, **options):
        self.server = self.serve({"cluster": {"slotCount": 6}, **options}).settle()


if __name__ == "__main__":
    unittest.main()
