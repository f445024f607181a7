#!/usr/bin/env python3
"""New chats, upload bytes and the send rate of a user, on one node."""
import unittest

import server as srv
from budgets import CHATS, NOT_ALLOWED, OK, PERSON, Budgets
from test_datasource import Source


class OneNode(Budgets, srv.Running, unittest.TestCase):
    def test_a_budget_outlasts_caches_and_connections(self):
        self.start({"channel": {"cacheCount": 1}})
        for i in range(3 * CHATS):
            [eve], [other] = self.login("eve"), self.login(f"other{i}")
            self.assertEqual(self.first(eve, f"victim{i}"), [OK if i < CHATS else NOT_ALLOWED])
            self.assertEqual(self.first(other, *"abcd"), [OK] * 4)
            eve.close()

    def test_a_budget_refills(self):
        self.start({"clients": {"newChatsPerHour": 1800}})      # one in two seconds
        [eve] = self.login("eve")
        reasons = self.reasons([(eve, f"victim{i}", PERSON, 1) for i in range(2000)])
        self.assertTrue(1800 <= reasons.count(OK) < 2000, reasons.count(OK))
        srv.wait_for(lambda: self.first(eve, "ben") == [OK])

    def test_with_a_data_source(self):
        source = Source()
        self.addCleanup(source.close)
        source.say("getSystemUIDs", ["helpdesk"])
        self.start({"datasource": {"addr": source.url}})
        self.check_system_accounts()
        [ann] = self.login("ann")
        queued = [ann.send("ben", PERSON, str(i), f"q{i}") for i in range(50)]
        self.assertEqual([ann.wait("SENDACK", clientSeq=seq)["messageSeq"] for seq in queued], list(range(1, 51)))
        self.assertEqual(self.first(ann, *"abcd"), [OK] * 3 + [NOT_ALLOWED])

    def test_a_rate_that_connections_multiply_is_reported(self):
        server = self.serve({"limits": {"sendPerSecond": 50, "sendPerSecondPerUser": 0}})
        srv.wait_for(lambda: "set limits.sendPerSecondPerUser" in server.tail(200))


if __name__ == "__main__":
    unittest.main()
