"""A poll costs what has changed, and misses no change, also after a crash."""
import unittest

import polls
import server as srv


class Polls(srv.Running, unittest.TestCase):
    def test_ten_times_the_chats_cost_at_most_twice_as_much(self) -> None:
        server = self.serve(polls.OPTIONS)

        def crash(_uid: str) -> None:
            server.kill()
            server.start()
        polls.Check(self, server).run(crash)


if __name__ == "__main__":
    unittest.main()
