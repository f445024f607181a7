#!/usr/bin/env python3
"""Moving in with the data of version 2: recorded folders, and what clients got from them before.

usage: python3 test/api/test_import.py [-v]
"""
import fcntl
import hashlib
import json
import subprocess
import tarfile
import unittest

import server as srv
import test_http_v2

RECORDED = srv.VECTORS / "import-v2"


def digest(folder):
    """Names and contents of every file."""
    return {str(p.relative_to(folder)): hashlib.sha256(p.read_bytes()).hexdigest()
            for p in sorted(folder.rglob("*")) if p.is_file()}


class Import(srv.Running, unittest.TestCase):
    def unpack(self, server, name):
        with tarfile.open(RECORDED / (name + ".tar.gz")) as archive:
            archive.extractall(server.root / "old")
        return server.root / "old" / name

    def move(self, server, *args, code=0, timeout=60):
        done = subprocess.run([srv.PROGRAM, "import", "--config", str(server.config), *map(str, args)],
                              cwd=server.root, timeout=timeout, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr + done.stdout)
        return done.stdout + done.stderr

    def play(self, server):
        """What the old server answered; tokens and the next number included."""
        transcript = test_http_v2.Transcript(server, set(test_http_v2.EXPLAINED["added"]))
        with open(RECORDED / "single.http.jsonl", encoding="utf-8") as f:
            steps = [json.loads(line) for line in f]
        self.assertEqual(len(steps), 47)
        for step in steps:
            self.assertEqual(transcript.step(step, True), [], step.get("note"))

    def test_clients_get_the_same_answers_from_one_node(self):
        server = self.serve({"compat": ["wukongim2"], "tokenAuthOn": True, "disableEncryption": False}, start=False)
        old = self.unpack(server, "single")
        before = digest(old)
        said = self.move(server, "--from-v2", old, "--dry-run")
        self.assertIn("42 messages in 9 logs", said)
        self.assertFalse((server.root / "data").exists())
        self.assertIn("everything is stored", self.move(server, "--from-v2", old))
        self.assertIn("has data already", self.move(server, "--from-v2", old, code=2))
        self.assertIn("42 messages were here already", self.move(server, "--from-v2", old, "--merge"))
        self.assertEqual(digest(old), before)
        server.start()
        self.play(server)

    def test_expired_messages_are_not_unread(self):
        """In "team", ann wrote one message and bob three that expired.  In "mid", the first of bob's two expired."""
        server = self.serve({"compat": ["wukongim2"], "cluster": {"slotCount": 4}}, start=False)
        old = self.unpack(server, "expired")
        self.assertIn("5 messages were left out because their time is over", self.move(server, "--from-v2", old))
        self.assertNotIn("conflict", self.move(server, "--from-v2", old, "--merge"))
        server.start()
        for uid, unread in ("ann", {"team": 0, "mid": 1}), ("bob", {"team": 0, "mid": 0}):
            _, chats = server.post("/conversation/sync", {"uid": uid, "msg_count": 9})
            self.assertEqual({chat["channel_id"]: chat["unread"] for chat in chats}, unread)
            self.assertEqual([len(chat["recents"]) for chat in chats], [1, 1])

    def test_an_old_server_that_runs_is_followed_until_it_stops(self):
        server = self.serve({"compat": ["wukongim2"], "tokenAuthOn": True, "disableEncryption": False}, start=False)
        old = self.unpack(server, "single")
        with open(old / "db" / "wukongimdb" / "shard000" / "LOCK", "r+b") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)    # as the old server does
            self.assertIn("the old server runs: stop it first", self.move(server, "--from-v2", old, code=2))
            follower = subprocess.Popen([srv.PROGRAM, "import", "--config", str(server.config), "--from-v2", str(old),
                                         "--follow"], stderr=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            self.addCleanup(follower.kill)
            self.assertIn("in step with the old server: 42 new messages", follower.stderr.readline())
            self.assertIn("in step with the old server: 0 new messages", follower.stderr.readline())
        said, _ = follower.communicate(timeout=60)
        self.assertEqual(follower.returncode, 0)
        self.assertIn("7 tokens", said)
        server.start()
        self.play(server)

    def test_a_lock_that_cannot_be_asked_is_not_taken_for_a_server_that_has_stopped(self):
        server = self.serve(start=False)
        old = self.unpack(server, "single")
        lock = old / "db" / "wukongimdb" / "shard000" / "LOCK"
        lock.unlink()
        lock.symlink_to(lock)                   # not even root can open it
        self.assertIn("cannot tell whether the old server runs", self.move(server, "--from-v2", old, code=2))

    def test_half_of_an_import_does_not_serve(self):
        server = self.serve(start=False)
        old = self.unpack(server, "single")
        broken = old / "db" / "wukongimdb" / "shard007" / "marker.format-version.000013.014"
        aside = broken.rename(broken.with_name("marker.format-version.000013.013"))
        self.assertIn("format 013 is not known", self.move(server, "--from-v2", old, code=2))
        done = subprocess.run([srv.PROGRAM, "--config", str(server.config)], timeout=20, capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, 78)
        self.assertIn("is not finished", done.stderr)
        aside.rename(broken)
        self.move(server, "--from-v2", old)
        server.start()

    def test_a_cut_log_ends_the_import_or_is_reported(self):
        server = self.serve(start=False)
        old = self.unpack(server, "single")
        (old / "db" / "wukongimdb" / "shard003" / "000005.log").write_bytes(b"")
        self.assertIn("shard003: 000005.log is cut", self.move(server, "--from-v2", old, code=2))
        self.move(server, "--from-v2", old, "--lossy", code=1)
        report = (server.root / "data" / "import-left-out.jsonl").read_text().splitlines()
        self.assertIn("000005.log is cut", json.loads(report[0])["why"])

    def test_a_cluster_becomes_one_node(self):
        server = self.serve(start=False)
        old = self.unpack(server, "cluster")
        said = self.move(server, *(a for n in (2, 3, 1) for a in ("--from-v2", old / ("node%d" % n))), code=1)
        self.assertIn("6 records were left out", said)
        report = (server.root / "data" / "import-left-out.jsonl").read_text().splitlines()
        with open(RECORDED / "cluster.expected.jsonl", encoding="utf-8") as f:
            want = [json.loads(line) for line in f]
        lost = {r["message_id"] for r in want if r["t"] == "orphan"}
        self.assertEqual({json.loads(line)["record"]["message_id"] for line in report}, lost)
        server.start()
        for group in sorted({r["channel_id"] for r in want if r["t"] == "log"}):
            _, got = server.post("/channel/messagesync", {"login_uid": "m0", "channel_id": group, "channel_type": 2,
                                                          "limit": 1000, "pull_mode": 1})
            rows = {m["message_seq"]: m["message_idstr"] for m in got["messages"]}
            self.assertEqual(rows, {r["seq"]: r["message_id"] for r in want
                                    if r["t"] == "message" and r["channel_id"] == group}, group)


if __name__ == "__main__":
    unittest.main(verbosity=1)
