#!/usr/bin/env python3
"""Storage that is slow, and storage that answers with errors for a while, call by call, for the log and for
the state (shim.c).  Nothing acknowledged is lost, reads go on, and the server serves again by itself."""
import errno
import random
import time
import unittest

import load
from load import srv

ROUNDS = 5 if load.LONG else 1
KINDS = [("log", "write"), ("log", "sync"), ("log", "open"), ("log", "rename"), ("log", "allocate"),
         ("state", "write"), ("state", "sync"), ("state", "open"), ("state", "rename"), ("state", "allocate"),
         ("log", "folder sync"), ("state", "folder sync")]
SHORT_KINDS = [("log", "write"), ("log", "sync"), ("state", "write"), ("state", "open"), ("state", "folder sync")]
FLICKER_S = 10 if load.SHORT else 300 if load.LONG else 60
TOO_SLOW = "the disk is too slow for so many writes"
SEEN = 3                                    # failed calls until the fault ends
ENOUGH = 500                                # acknowledged messages after which a fault that nobody meets ends


class Storage(srv.Running, unittest.TestCase):
    def setUp(self):
        self.server = self.serve(load.OPTIONS, start=False)
        self.faults = load.Faults(self.server.root)
        self.server.environment = self.faults.environment
        self.server.start()

    def after_a_kill(self, acked):
        self.server.kill()
        self.server.start()
        self.assertEqual(load.missing(self.server, acked), {}, "after kill -9")

    def fails_for_a_while(self, senders, area, operation, error):
        senders.flows()
        before = senders.count()
        senders.refused.clear()
        self.faults.set(area, operation, error=error)

        def met():
            self.assertTrue(self.faults.met(area, operation) >= SEEN or senders.count() > before + ENOUGH,
                            "%s of the %s is not met" % (operation, area))
        srv.eventually(met, 60)
        self.assertEqual(load.missing(self.server, senders.acked), {}, "reading while storage fails")
        calls = self.faults.met(area, operation)
        self.faults.end()
        seconds = senders.flows()
        srv.eventually(lambda: self.assertEqual(load.readyz(self.server), (200, [])))
        print("%s of the %s: %s, %d calls failed, refused %r, serves again after %.1f s" % (
            operation, area, errno.errorcode[error], calls, dict(senders.refused), seconds), flush=True)

    def test_errors_end_without_a_restart(self):
        with load.Load(self.server) as senders:
            for _ in range(ROUNDS):
                for area, operation in SHORT_KINDS if load.SHORT else KINDS:
                    with self.subTest(area=area, operation=operation):
                        self.fails_for_a_while(senders, area, operation, errno.EIO)
        self.assertEqual(senders.silent, [])
        self.after_a_kill(senders.acked)

    def test_a_send_during_a_stall_gets_504_and_is_stored_once(self):
        chat = {"from_uid": "a", "login_uid": "a", "enforce": False, "channel_id": "b", "channel_type": 1, "payload": "aGk=", "limit": 9}
        self.assertEqual(self.server.post("/message/send", chat)[0], 200)
        self.faults.set("log", "sync", delay_ms=15000)
        status, _ = self.server.post("/message/send", chat, timeout=50)
        self.faults.end()
        self.assertEqual(status, 504)
        srv.eventually(lambda: self.assertEqual(len(self.server.post("/channel/messagesync", chat)[1].get("messages", [])), 2))

    def test_no_error_of_the_disk_is_taken_for_a_row_that_is_not_there(self):
        change = {"channel_id": load.ROOMS[0], "channel_type": 2, "uids": ["eve"]}
        with load.Load(self.server, pause=0.0) as senders:
            senders.flows()
            for area, operation in (("log", "open"), ("log", "write")):
                self.faults.set(area, operation, error=errno.ENOENT)
            srv.eventually(lambda: self.assertIn(load.slot_of(load.ROOMS[0]), load.slots_in(load.readyz(self.server)[1])), 60)
            self.assertEqual(self.server.post("/channel/blacklist_add", change)[0], 503)
            self.faults.end()
            senders.flows()

    def test_a_disk_that_flickers_leaves_no_flush_hanging(self):
        """So a merge fails while a flush beside it works."""
        end = time.monotonic() + FLICKER_S
        with load.Load(self.server, pause=0.0) as senders:
            while time.monotonic() < end:
                operation = random.choice(("folder sync", "folder sync", "sync", "write", "open"))
                self.faults.set("state", operation, error=random.choice((errno.EIO, errno.ENOSPC)))
                time.sleep(random.random() * random.choice((0.02, 0.1, 1)))
                self.faults.end()
                senders.flows()
        self.after_a_kill(senders.acked)

    def test_reads_go_on_while_writers_are_far_ahead_of_a_slow_flush(self):
        def reads():
            for room in load.ROOMS:
                last = {"login_uid": "reader", "enforce": False, "channel_id": room, "channel_type": 2, "limit": 1}
                self.assertEqual(self.server.post("/channel/messagesync", last, timeout=10)[0], 200)

        with load.Load(self.server, pause=0.0) as senders:
            senders.flows()
            for operation in ("write", "sync"):     # a flush takes a minute
                self.faults.set("state", operation, delay_ms=3000)
            end = time.monotonic() + 60
            while not senders.refused:
                self.assertLess(time.monotonic(), end, "no sender is refused")
                reads()
            reads()
            self.assertEqual({f["reason"] for f in load.readyz(self.server)[1]}, {TOO_SLOW})
            self.faults.end()
            senders.flows()
        self.assertEqual(load.readyz(self.server), (200, []))
        self.assertEqual(senders.silent, [])
        print("a slow flush: refused %r" % dict(senders.refused), flush=True)
        self.after_a_kill(senders.acked)

    def test_a_second_for_each_call(self):
        with load.Load(self.server) as senders:
            for area, operation in [("log", "sync"), ("log", "write"), ("state", "sync"), ("state", "write")]:
                senders.flows()
                self.faults.set(area, operation, delay_ms=1000)
                before = senders.count()
                srv.eventually(lambda: self.assertGreater(self.faults.met(area, operation), 1), 60)
                self.assertEqual(load.missing(self.server, senders.acked), {}, "reading from slow storage")
                srv.eventually(lambda: self.assertGreater(senders.count(), before + len(senders.senders)), 60)
                status, faults = load.readyz(self.server)
                self.assertEqual(status, 200)
                self.assertLessEqual({f["reason"] for f in faults}, {TOO_SLOW} if area == "state" else set())
                self.faults.end()
                if (area, operation) == ("log", "sync"):
                    self.assertEqual(dict(senders.refused), {})
        # A flush is many calls: who waits for it longer than 8 s is told so.
        self.assertEqual((senders.silent, set(senders.refused) - {15}), ([], set()))
        self.after_a_kill(senders.acked)


if __name__ == "__main__":
    unittest.main(verbosity=1)
