#!/usr/bin/env python3
"""What is done to the process: a second one on the same data, a minute of standing still, a clock that is
stepped by a day.  Nothing acknowledged is lost, and it goes on by itself."""
import signal
import time
import unittest

import load
from load import srv, wkproto

from access import Reader, text
from test_metrics import scrape

STILL_S = 5 if load.SHORT else 60
DAY_S = 86400


class Process(srv.Running, unittest.TestCase):
    def test_a_second_server_on_the_same_data_is_refused(self):
        first = self.serve(load.OPTIONS)
        data = first.root / "data" / "data"
        with load.Load(first) as senders:
            senders.flows()
            second = self.serve(srv.merged(load.OPTIONS, {"dataDir": str(data)}), start=False)
            second.launch()
            self.assertNotEqual(second.process.wait(30), 0)
            self.assertIn(str(data), second.tail())
            self.assertIn(str(first.process.pid), second.tail(), "it does not say who has the data")
            senders.flows()
        self.assertEqual((senders.silent, dict(senders.refused)), ([], {}))
        self.assertEqual(load.missing(first, senders.acked), {})

    def test_a_process_that_stands_still(self):
        server = self.serve(load.OPTIONS)
        with load.Load(server) as senders:
            senders.flows()
            server.process.send_signal(signal.SIGSTOP)
            time.sleep(STILL_S)
            server.process.send_signal(signal.SIGCONT)
            senders.flows()
            self.assertEqual(load.readyz(server), (200, []))
        self.assertEqual(dict(senders.refused), {})
        self.assertEqual(load.missing(server, senders.acked), {})

    def test_search_starts_at_the_join_whatever_the_clock_said(self):
        server = self.serve({**load.OPTIONS, "search": {"on": True}, "channel": {"history": "joined"}}, start=False)
        faults = load.Faults(server.root)
        server.environment = faults.environment
        ann = Reader(server.start(), "ann")
        ann.ok("/channel", subscribers=["ann"])
        ann.send(text("plan"))
        for uid, seconds in ("behind", -60), ("ahead", 60):
            faults.step_clock(seconds)
            srv.eventually(lambda: self.assertEqual(scrape(server).get("wkim_clock_offset_seconds"), 0))
            ann.ok("/channel/subscriber_add", subscribers=[uid])
        faults.step_clock(0)
        srv.eventually(lambda: self.assertEqual(scrape(server).get("wkim_clock_offset_seconds"), 0))
        ann.send(text("plan"))
        srv.eventually(lambda: self.assertEqual(ann.finds(), [1, 2]))
        self.assertEqual([Reader(server, uid).finds() for uid in ("behind", "ahead")], [[2], [2]])

    def test_a_clock_that_is_stepped(self):
        server = self.serve(load.OPTIONS, start=False)
        faults = load.Faults(server.root)
        server.environment = faults.environment
        server.start()
        reader = wkproto.login(server.tcp, "reader")
        self.addCleanup(reader.close)
        segments = server.root / "data" / "data" / "log"
        with load.Load(server) as senders:
            for seconds in (DAY_S, -DAY_S):
                senders.flows()
                faults.step_clock(seconds)
                before = senders.count()
                srv.eventually(lambda: self.assertGreater(senders.count(), before + 1000), 60)
                # What looks after the log goes on, too: it keeps 2 MiB.
                srv.eventually(lambda: self.assertLess(len(list(segments.glob("*.seg"))), 5), 20)
            self.assertEqual(load.readyz(server), (200, []))
        self.assertEqual((senders.silent, dict(senders.refused)), ([], {}))
        self.assertFalse(reader.closed.is_set(), "a client was closed by the step")

        def all_came():
            ids = {one["messageId"] for one in list(reader.inbox.queue) if one["type"] == "RECV"}
            self.assertGreaterEqual(len(ids), senders.count())
        srv.eventually(all_came)
        self.assertEqual(load.missing(server, senders.acked), {})


if __name__ == "__main__":
    unittest.main(verbosity=1)
