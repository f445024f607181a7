#!/usr/bin/env python3
"""The disk fails when a folder is listed or a file is asked for (shim.c).  A command that took this for "nothing
there" would write over what is there; each must fail and leave the files as they are."""
import errno
import os
import subprocess
import unittest

import load
from load import srv


def files_of(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class Looking(srv.Running, unittest.TestCase):
    def setUp(self):
        self.server = self.serve({"cluster": {"slotCount": 4}, "webhook": {"httpAddr": "http://127.0.0.1:1/"}})
        self.assertEqual(self.server.post("/message/send", {
            "from_uid": "a", "channel_id": "b", "channel_type": 1, "payload": "eA=="})[0], 200)
        self.server.stop()
        self.faults = load.Faults(self.server.root)
        self.data = next(self.server.root.glob("**/state")).parent

    def command(self, *words):
        done = subprocess.run([srv.PROGRAM, *map(str, words), "--data", self.data], capture_output=True, text=True,
                              env={**os.environ, **self.faults.environment}, timeout=60, check=False)
        return done.returncode, done.stdout + done.stderr

    def test_no_bundle_is_written_over(self):
        folder = self.server.root / "copies"
        self.command("export", "--out", folder)
        before = files_of(folder)
        self.assertIn(folder / "manifest.json", before)
        self.faults.set("copies", "look", error=errno.EIO)
        code, text = self.command("export", "--out", folder)
        self.assertEqual((code, os.strerror(errno.EIO) in text), (2, True), text)
        self.assertTrue(files_of(folder) == before)

    def test_dead_letters_are_not_taken_for_none(self):
        self.server.environment = self.faults.environment
        self.faults.set("webhook-dead", "look", error=errno.EIO)
        with self.assertRaisesRegex(Exception, "webhook-dead: " + os.strerror(errno.EIO)):
            self.server.start()


if __name__ == "__main__":
    unittest.main()
