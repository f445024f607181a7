"""The table of the access rule, where user, peer and channel have different leaders."""
import unittest

import three

# isort: split
import access


class Table(three.Running, unittest.TestCase):
    maxDiff = None

    def test_each_user_state_against_each_action(self):
        options, lists = access.data_source(self)
        cluster = self.serve({"cluster": {"slotCount": 6}, "search": {"on": True}, "datasource": options,
                              "message": {"revokeWindow": "1h"}})
        access.check_table(self, cluster.nodes[0], lists)


if __name__ == "__main__":
    unittest.main()
