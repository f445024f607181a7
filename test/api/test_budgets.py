#!/usr/bin/env python3
"""New chats, upload bytes and the send rate of a user, on one node."""
import unittest

import server as srv
from budgets import CHATS, MIB, NOT_ALLOWED, OK, PERSON, UNSTORED, Budgets, to
from client_api import Caller
from test_datasource import Source


class OneNode(Budgets, srv.Running, unittest.TestCase):
    def test_a_budget_outlasts_caches_and_connections(self):
        self.start({"channel": {"cacheCount": 1}})
        for i in range(3 * CHATS):
            [eve], [other] = self.login("eve"), self.login(f"other{i}")
            self.assertEqual(self.first(eve, f"victim{i}"), [OK if i < CHATS else NOT_ALLOWED])
            self.assertEqual(self.first(other, *"abcd"), [OK] * 4)
            eve.close()

    def test_a_busy_user_meets_no_budget(self):
        """With the values of `init`: a queue of messages after being offline, many new contacts, an album and videos."""
        self.start({"limits": {"sendPerSecond": 50, "sendPerSecondPerUser": 100}, "clients": {"newChatsPerHour": 30},
                    "files": {"bytesPerDay": 1024 * MIB}})
        phone, desktop = self.login("ann", 2)
        sends = [(c, f"contact{i % 25}", PERSON, UNSTORED if i < 25 else 0) for i in range(50) for c in (phone, desktop)]
        self.assertEqual(self.reasons(sends), [OK] * 100)
        ann = Caller(self.server, "ann", flag=2)
        for size in [4 * MIB] * 50 + [100 * MIB] * 5:
            ann.ok("/file/upload", size=size, content_type="a/b", **to("contact0"))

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
