#!/usr/bin/env python3
"""Damaged data: every file of the log in turn removed, cut and with a flipped bit after kill -9 of a
server under load.  check-data names what is lost, per slot; what it does not name is there; repair-data
lets every slot serve again and keeps what it replaced.

usage: python3 test/api/test_damage.py
"""
import base64
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
import zlib

import server as srv

SLOTS = 16
CHANNELS = ["damage%d" % i for i in range(24)]
OPTIONS = {"storage": {"segmentSize": "1MiB", "logSize": "64MiB"}, "cluster": {"slotCount": SLOTS}}
PAYLOAD = base64.b64encode(b"." * 3000).decode()


def slot_of(channel):
    return zlib.crc32(channel.encode()) % SLOTS


def segments(data):
    return sorted((data / "log").glob("*.seg"))


def remove(path):
    path.unlink()


def cut(path):
    """Half of what was written; the file is longer than that."""
    with open(path, "r+b") as f:
        f.truncate(len(f.read().rstrip(b"\0")) // 2)


def flip(path):
    with open(path, "r+b") as f:
        at = len(f.read().rstrip(b"\0")) * 2 // 3
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 16]))


def command(name, data):
    """(exit code, output) of check-data or repair-data."""
    p = subprocess.run([srv.PROGRAM, name, "--data", str(data)], capture_output=True, text=True,
                       timeout=120 * srv.PATIENCE)
    return p.returncode, p.stdout + p.stderr


class Damage(unittest.TestCase, srv.Running):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(tempfile.mkdtemp(prefix="wkim-damage-"))
        cls.addClassCleanup(shutil.rmtree, cls.root, ignore_errors=True)
        cls.acked = {c: 0 for c in CHANNELS}
        server = srv.Server(OPTIONS, root=cls.root / "base" if (cls.root / "base").mkdir() is None else None)
        server.start()
        cls.data = pathlib.Path(next((cls.root / "base").rglob("LOCK")).parent)
        senders = [threading.Thread(target=cls.send, args=(server, CHANNELS[i::4])) for i in range(4)]
        for t in senders:
            t.start()
        srv.eventually(lambda: cls.enough(), 120)
        code, out = command("check-data", cls.data)
        assert code == 2 and "a server runs on" in out, out
        server.kill()
        for t in senders:
            t.join()
        server.close()

    @classmethod
    def enough(cls):
        assert len(segments(cls.data)) >= 4

    @classmethod
    def send(cls, server, channels):
        try:
            while True:
                for c in channels:
                    status, _ = server.post("/message/send", {
                        "from_uid": "u", "channel_id": c, "channel_type": 2, "payload": PAYLOAD})
                    if status == 200:
                        cls.acked[c] += 1
        except (OSError, srv.http.client.HTTPException):
            return

    def stored(self, server, channel):
        status, got = server.post("/channel/messagesync", {
            "login_uid": "u", "enforce": False, "channel_id": channel, "channel_type": 2, "start_message_seq": 0,
            "end_message_seq": 0, "limit": 1, "pull_mode": 0})
        self.assertEqual(status, 200, got)
        return got["messages"][-1]["message_seq"] if got["messages"] else 0

    def look(self, root, lost):
        """Every slot serves; channels of slots that lost nothing are complete."""
        server = self.serve(OPTIONS, root=root)
        for c in CHANNELS:
            have = srv.eventually(lambda: self.stored(server, c))
            if slot_of(c) not in lost:
                self.assertGreaterEqual(have, self.acked[c], c)
            status, got = server.post("/message/send", {
                "from_uid": "u", "channel_id": c, "channel_type": 2, "payload": PAYLOAD})
            self.assertEqual(status, 200, got)
        self.assertEqual(server.stop(), 0)

    def one(self, index, change):
        root = self.root / ("%s-%d" % (change.__name__, index))
        shutil.copytree(self.root / "base", root)
        data = root / self.data.relative_to(self.root / "base")
        path = segments(data)[index]
        change(path)
        before = {p.name: p.read_bytes() for p in segments(data)}
        code, out = command("check-data", data)
        self.assertIn(code, (0, 1), out)
        self.assertIn(path.name, out)
        self.assertEqual(before, {p.name: p.read_bytes() for p in segments(data)}, "check-data changed it")
        lost = {int(n) for n in re.findall(r"^slot (\d+): entries .*lost", out, flags=re.M)}
        self.assertEqual(code, 1 if lost else 0, out)
        code, out = command("repair-data", data)
        self.assertEqual(code, 1 if lost else 0, out)
        aside = next(data.glob("log.aside-*"))
        self.assertEqual(before, {p.name: p.read_bytes() for p in aside.glob("*.seg")}, out)
        code, out = command("check-data", data)
        self.assertEqual(code, 0, out)
        self.look(root, lost)
        shutil.rmtree(root)

    def test_every_file_damaged_in_turn(self):
        for index in range(len(segments(self.data))):
            for change in (remove, cut, flip):
                with self.subTest(file=index, change=change.__name__):
                    self.one(index, change)

    def test_a_start_without_repair_names_the_file_and_serves_what_is_whole(self):
        root = self.root / "unrepaired"
        shutil.copytree(self.root / "base", root)
        data = root / self.data.relative_to(self.root / "base")
        path = segments(data)[-2]
        flip(path)
        code, out = command("check-data", data)
        lost = {int(n) for n in re.findall(r"^slot (\d+): entries .*lost", out, flags=re.M)}
        server = self.serve(OPTIONS, root=root)
        self.assertIn(path.name, server.tail(400))
        for c in (c for c in CHANNELS if slot_of(c) not in lost):
            self.assertGreaterEqual(srv.eventually(lambda: self.stored(server, c)), self.acked[c], c)
        self.assertTrue(path.exists() or list(data.rglob(path.name + "*")), "the damaged file is gone")

    def test_whole_data_stays_as_it_is(self):
        code, out = command("check-data", self.data)
        self.assertEqual((code, out.count("\n")), (0, 1), out)
        code, out = command("repair-data", self.data)
        self.assertEqual((code, out.count("\n")), (0, 1), out)
        self.assertFalse(list(self.data.glob("*.aside*")))

    def test_no_data(self):
        code, out = command("check-data", self.root)
        self.assertEqual(code, 2, out)
        self.assertIn("no data directory", out)


if __name__ == "__main__":
    unittest.main()
