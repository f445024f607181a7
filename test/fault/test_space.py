#!/usr/bin/env python3
"""The disk fills up under load and has room again, several times: nothing acknowledged is lost, reads go
on, and the server serves again by itself.  Needs root for its disk."""
import contextlib
import os
import pathlib
import tempfile
import unittest

import load
from disks import MIB, Disk
from load import srv

ROUNDS = 1 if load.SHORT else 20 if load.LONG else 3


class Filler:
    """Another file on the disk that takes what is free."""

    def __init__(self, disk):
        self.path = disk / "filler"

    def fill(self):
        with open(self.path, "ab", buffering=0) as f:
            for _ in range(2):      # a sync returns what the file system had set aside for the writes
                piece = bytes(1 << 16)
                while len(piece):
                    try:
                        f.write(piece)
                    except OSError:
                        piece = piece[:len(piece) // 2]
                with contextlib.suppress(OSError):
                    os.fsync(f.fileno())

    def free(self):
        self.path.unlink()


class FullDisk(srv.Running, unittest.TestCase):
    def setUp(self):
        self.disk = pathlib.Path(tempfile.mkdtemp(prefix="wkim-disk-"))
        self.addCleanup(self.disk.rmdir)
        self.mounted = self.enterContext(Disk(self.disk, 64 * MIB))

    def refusals(self, server):
        """What a sender, a back-end and an operator are told."""
        status, answer = load.post_message(server, load.ROOMS[0])
        self.assertGreaterEqual(status, 400, answer)
        self.assertRegex(str(answer), "space|storage|written", "the answer does not name the cause")

        def told():
            _, faults = load.readyz(server)
            self.assertEqual(load.slots_in(faults), set(range(load.SLOTS)), faults)
            self.assertIn(str(self.disk), faults[0]["path"])
            self.assertLess(faults[0]["free_bytes"], 8 << 20)
            log = (server.root / "out.log").read_text(errors="replace")
            line = [text for text in log.splitlines() if "node_read_only" in text][-1:]
            self.assertTrue(line, "the log does not say that the node is read-only")
            self.assertIn(str(self.disk), line[0])
            self.assertIn("free_bytes", line[0])
        srv.eventually(told)
        return status, answer

    def fills_and_frees(self, reserve):
        options = srv.merged(load.OPTIONS, {"rootDir": str(self.disk / "root"), "storage": {"reserve": reserve},
                                            "logger": {"dir": str(self.disk / "root" / "logs")}})
        server, filler = self.serve(options), Filler(self.disk)
        with load.Load(server) as senders:
            for _ in range(ROUNDS):
                senders.flows()
                before = sum(senders.refused.values())

                def refused():
                    filler.fill()           # what the server has freed meanwhile, too
                    self.assertGreater(sum(senders.refused.values()), before)
                    return self.refusals(server)
                said = srv.eventually(refused, 40)
                self.assertEqual(load.missing(server, senders.acked), {}, "reading with a full disk")
                filler.free()
                seconds = senders.flows()
                print("full disk, reserve %s: SENDACK %r, HTTP %r, serves again after %.1f s" % (
                    reserve, dict(senders.refused), said, seconds))
            srv.eventually(lambda: self.assertEqual(load.readyz(server), (200, [])))
        self.assertEqual(senders.silent, [])
        self.assertEqual(load.missing(server, senders.acked), {})
        server.kill()
        server.start()
        self.assertEqual(load.missing(server, senders.acked), {}, "after kill -9")
        self.assertLess(set(senders.refused), {15, 22})

    def test_with_a_reserve_of_free_space(self):
        self.fills_and_frees(self.mounted.size // 20)

    def test_to_the_last_byte(self):
        self.fills_and_frees("0")


if __name__ == "__main__":
    unittest.main(verbosity=1)
