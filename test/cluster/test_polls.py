"""A poll costs what has changed on three nodes too, and the account's next leader misses no change."""
import unittest

import three

# isort: split
import polls


class Polls(three.Running, unittest.TestCase):
    def test_ten_times_the_chats_cost_at_most_twice_as_much(self) -> None:
        cluster = self.serve(polls.OPTIONS).settle()
        polls.Check(self, cluster).run(lambda uid: cluster.lose(cluster.leader_of(uid)))


if __name__ == "__main__":
    unittest.main()
