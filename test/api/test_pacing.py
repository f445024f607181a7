#!/usr/bin/env python3
"""Senders to a large group are paced by its delivery, and nothing that is acknowledged is lost.

usage: python3 test/api/test_pacing.py        (build/wkim-server; WKIM_SERVER: another one)
"""
import threading
import unittest

import server as srv
import test_datasource

GROUP, SUCCESS, RATE_LIMIT, NO_PERSIST = 2, 1, 22, 1
MEMBERS = ["ann", "bob", "deaf", *(f"m{i}" for i in range(50000))]  # a burst is about 15 messages
COUNT = 120


class Pacing(test_datasource.Base):
    def begin(self, **datasource):
        """The data source answers when `self.go` is set, so that the sends reach the channel together."""
        self.go = threading.Event()
        self.addCleanup(self.go.set)
        self.source.group("g", [], large=1)
        self.source.say(("getSubscribers", "g"), lambda _: self.go.wait(60) and MEMBERS)
        self.server = self.node(datasource=datasource)
        self.ann, self.bob = self.connect(self.server, "ann"), self.connect(self.server, "bob")
        self.connect(self.server, "deaf").ack = False

    def check_paced(self):
        if srv.TIMED:
            self.assertGreater(self.metric(self.server, "wkim_delivery_delayed_sends_total") or 0, 0)
        for gauge in ("backlog_messages", "backlog_seconds", "waiting_sends"):
            srv.wait_for(lambda name=gauge: self.metric(self.server, f"wkim_delivery_{name}") == 0)

    def flood(self, flags=0):
        for i in range(1, COUNT + 1):
            self.ann.send("g", GROUP, str(i), flags=flags)
        self.waiting(self.server, COUNT)
        self.go.set()
        reasons = {i: self.ann.wait("SENDACK", 60, clientSeq=i)["reasonCode"] for i in range(1, COUNT + 1)}
        self.assertLessEqual(set(reasons.values()), {SUCCESS, RATE_LIMIT})
        taken = [i for i, reason in reasons.items() if reason == SUCCESS]
        self.assertGreater(len(taken), 0)
        if srv.TIMED:
            self.assertGreater(len(taken), 8)
        self.assertEqual([int(self.bob.wait("RECV")["plain"]) for _ in taken], taken)
        self.check_paced()

    def test_a_client_keeps_its_order(self):
        self.begin()
        self.flood()

    def test_unstored_messages_keep_their_order(self):
        self.begin()
        self.flood(NO_PERSIST)

    def test_the_members_expire_while_sends_wait(self):
        self.begin(cacheExpire="5ms")
        self.flood()

    def test_an_asynchronous_backend_does_not_run_ahead(self):
        self.begin()
        statuses = []

        def send_all():
            for i in range(COUNT):
                body = {"from_uid": "ann", "channel_id": "g", "channel_type": GROUP, "payload": "aGk=", "client_msg_no": str(i)}
                statuses.append(self.server.post("/message/send?async=1", body, timeout=60)[0])
        backend = threading.Thread(target=send_all)
        backend.start()
        self.waiting(self.server, 33)
        self.assertEqual(statuses, [200] * 32)
        self.go.set()
        backend.join()
        self.check_paced()
        refused = int(self.metric(self.server, "wkim_delivery_refused_sends_total"))     # they waited for 5 s
        if srv.TIMED:
            self.assertEqual(refused, 0)
        self.assertGreaterEqual(statuses.count(200), COUNT - refused)
        got = {int(self.bob.wait("RECV")["clientMsgNo"]) for _ in range(COUNT - refused)}
        self.assertEqual(len(got), COUNT - refused)
        self.assertLessEqual(got, {i for i, status in enumerate(statuses) if status == 200})


if __name__ == "__main__":
    unittest.main()
