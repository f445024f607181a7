"""The table of what clients may send, on five nodes from `init`: senders, victim and channels are on different ones."""
import unittest

import three

# isort: split
import client_rules


class Table(three.Running, unittest.TestCase):
    maxDiff = None

    def test_five_nodes_from_init(self):
        client_rules.check_table(self, {"cluster": {"slotCount": 10}}, count=5)

    def test_five_nodes_that_offer_every_type(self):
        client_rules.check_table(self, {"cluster": {"slotCount": 10}, "clients": {"channelTypes": client_rules.TYPES}}, count=5)


if __name__ == "__main__":
    unittest.main()
