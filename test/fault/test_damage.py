#!/usr/bin/env python3
"""After a kill -9 under load every file of the log and of the state in turn is removed, cut, emptied,
changed or made unreadable.  Each start ends whole or with a loss that is named; slots that lost nothing
serve; check-data and repair-data agree with it, and no file is deleted that may hold what is lost.

usage: test_damage.py [--only TEXT]        cases whose name holds the text"""
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import load
from load import srv

MESSAGES = 400 if load.SHORT else 1500     # before the kill
TABLES = 0 if load.SHORT else 1000 if load.LONG else 3
UNREADABLE = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]   # root is asked for permission, too
ONLY = sys.argv.pop(sys.argv.index("--only") + 1) if "--only" in sys.argv else ""


# ---- what is done to a file -----------------------------------------------------------------------
def remove(path):
    shutil.rmtree(path) if path.is_dir() else path.unlink()


def halve(path):
    """Half of what was written: files of the log are longer than that."""
    with open(path, "r+b") as f:
        f.truncate(len(f.read().rstrip(b"\0")) // 2)


def nip(path):
    """The last byte."""
    os.truncate(path, max(0, path.stat().st_size - 1))


def empty(path):
    os.truncate(path, 0)


def flip(path):
    """One bit in the middle."""
    bits(path, 1)


def wound(path):
    """Bits in many places."""
    bits(path, 39)


def bits(path, count):
    with open(path, "r+b") as f:
        size = len(f.read().rstrip(b"\0"))
        for at in {size * i // (count + 1) for i in range(1, count + 1)} if size else ():
            f.seek(at)
            byte = f.read(1)[0]
            f.seek(at)
            f.write(bytes([byte ^ 0x14]))


def lock(path):
    """No permission; see Damage.unreadable()."""
    path.chmod(0)


# ---- what is there --------------------------------------------------------------------------------
def tree(data):
    """{inode: path} of all files."""
    return {p.stat().st_ino: str(p.relative_to(data)) for p in data.rglob("*") if p.is_file()}


def state_of(data):
    return {str(p.relative_to(data)): (p.stat().st_size, p.stat().st_mtime_ns) for p in data.rglob("*")}


def command(name, data):
    """(exit code, output) of check-data or repair-data."""
    done = subprocess.run([*UNREADABLE, srv.PROGRAM, name, "--data", str(data)], capture_output=True, text=True,
                          timeout=120, check=False)
    return done.returncode, done.stdout + done.stderr


def losses(text):
    """{slot: messages that are lost at most} of what check-data or repair-data print."""
    out = {}
    for slot, first, last in re.findall(r"^slot (\d+): entries (\d+) to (\d+) are lost", text, re.M):
        out[int(slot)] = (int(last) - int(first) + 1) * len(load.SENDERS)   # one of each in an entry
    for slot in re.findall(r"^slot (\d+): (?:its state is damaged|entries from)", text, re.M):
        out[int(slot)] = float("inf")
    return out


def server_said(root):
    return (root / "out.log").read_text(errors="replace")


class Damage(srv.Running, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(tempfile.mkdtemp(prefix="wkim-damage-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        (cls.folder / "base").mkdir()
        server = srv.Server(load.OPTIONS, root=cls.folder / "base").start()
        with load.Load(server, pause=0.0) as senders:
            def enough():
                assert senders.count() >= MESSAGES
            srv.eventually(enough, 120)
            server.kill()
        cls.acked = senders.acked

    def copy(self):
        root = self.folder / "case"
        shutil.rmtree(root, ignore_errors=True)
        subprocess.run(["cp", "-a", self.folder / "base", root], check=True)
        (root / "out.log").unlink()
        return root, root / "data" / "data"

    def start(self, root):
        """(server, faults); server is None when the start is refused."""
        server = self.serve(load.OPTIONS, root=root, start=False, prefix=UNREADABLE)
        server.launch()

        def settled():
            try:
                answer = server.call("GET", "/readyz")[1] if server.alive() else None
            except OSError:
                answer = {"slots": {"ready": 0}}
            waiting = answer and load.slots_in(answer.get("faults", []))
            assert not answer or answer["slots"]["ready"] + len(waiting) >= load.SLOTS, "%r\n%s" % (
                answer, server.tail())
        srv.eventually(settled, 40)
        if not server.alive():
            return None, []
        return server, load.readyz(server)[1]

    def unreadable(self, name):
        """Nothing is judged, nothing is changed; with the permission all is there."""
        root, data = self.copy()
        mode = (data / name).stat().st_mode
        (data / name).chmod(0)
        code, said = command("check-data", data)
        server, faults = self.start(root)
        if server is not None:
            self.assertEqual((code, faults), (0, []), said)
            server.stop()
            return "whole"
        self.assertIn("Permission denied", server_said(root))
        self.assertIn(pathlib.Path(name).name, server_said(root))
        for repair in ("check-data", "repair-data"):
            code, said = command(repair, data)
            self.assertTrue(code == 2 and "Permission denied" in said, said)
        (data / name).chmod(mode)
        server, faults = self.start(root)
        self.assertEqual(faults, [])
        self.whole(server, load.ROOMS)
        server.stop()
        return "start refused, whole with the permission"

    def one(self, name, change):
        if change is lock:
            return self.unreadable(name)
        root, data = self.copy()
        change(data / name)
        before, files = state_of(data), tree(data)
        code, said = command("check-data", data)
        self.assertIn(code, (0, 1), said)
        self.assertEqual(state_of(data), before, "check-data changed something")
        lost = losses(said)
        server, faults = self.start(root)
        told = load.slots_in(faults)
        out = server_said(root)
        if server is None:
            self.assertIn("repair-data", out, "a refused start does not say what to do")
        else:
            self.whole(server, [r for r in load.ROOMS if load.slot_of(r) not in lost])
            self.assertEqual(server.stop(), 0)
            self.assertLessEqual(told, set(lost), said + out)
        if "MANIFEST" in name and server is not None:
            self.assertEqual(lost, {}, "it began with an older state, which deletes the newer tables")
        verdict = "start refused" if server is None else "slots %s are damaged" % sorted(lost) if lost else "whole"
        if server is None or lost:
            verdict += ", repaired: " + self.repaired(root, data, lost, files, server is not None)
        return verdict

    def whole(self, server, rooms):
        self.assertEqual(load.missing(server, self.acked, rooms), {})
        for room in rooms:
            status, answer = load.post_message(server, room)
            self.assertEqual(status, 200, answer)

    def repaired(self, root, data, lost, files, started):
        """What is missing afterwards lies within what was told, and the damaged files are still there."""
        tables = {i: name for i, name in (tree(data) if started else files).items() if name.endswith(".sst")}
        code, said = command("repair-data", data)
        self.assertIn(code, (0, 1), said)
        kept = tree(data)
        needed = {i: name for i, name in files.items() if name.endswith(".seg")}
        if list(data.glob("state.aside-*")):    # else tables go when they are merged, as ever
            needed.update(tables)
        self.assertEqual([name for i, name in needed.items() if i not in kept], [], "deleted")
        lost = {**lost, **losses(said)}
        server, faults = self.start(root)
        self.assertIsNotNone(server, "no start after repair-data\n" + said)
        self.assertEqual(faults, [], said)
        gone = {}
        for room, acked in self.acked.items():
            # Numbers are given when an entry is applied: right behind a lost one they may be others.
            count = len(set(acked) - set(load.stored(server, room)))
            if count:
                gone[load.slot_of(room)] = count
        for slot, count in gone.items():
            self.assertLessEqual(count, lost.get(slot, 0), "slot %d lost more than was told\n%s" % (slot, said))
        for room in load.ROOMS:
            status, answer = load.post_message(server, room)
            self.assertEqual(status, 200, answer)
        self.assertEqual(server.stop(), 0)
        return "%d messages of slots %s are lost" % (sum(gone.values()), sorted(gone)) if gone else "nothing is lost"

    def cases(self):
        data = self.folder / "base" / "data" / "data"
        names = sorted(str(p.relative_to(data)) for p in data.rglob("*") if p.is_file())
        tables = [n for n in names if n.endswith(".sst")]
        some = set(random.Random(1).sample(tables, min(TABLES, len(tables))))
        some.add(max(tables, key=lambda n: (data / n).stat().st_size))
        for name in names:
            if name.endswith(".old") or (name in tables and name not in some):
                continue
            if load.SHORT and not name.endswith((".seg", "FORMAT", ".sst")):
                continue
            for change in (remove, flip) if load.SHORT else (remove, halve, nip, empty, flip, wound, lock):
                yield name, change
        for folder in ("log",) if load.SHORT else ("log", "state", "state/rows"):
            yield folder, remove
            yield folder, lock

    def test_a_damaged_table_stops_nobody(self):
        """Merging meets it sooner or later."""
        root, data = self.copy()
        tables = [p for p in data.rglob("*.sst") if b"messages" in p.read_bytes()]    # the name of their family
        largest = max(p.stat().st_size for p in tables)    # the only block of a small one has rows of all slots
        for path in [p for p in tables if p.stat().st_size > largest * 0.7][-3:]:
            with open(path, "r+b") as f:    # the first block: one in the middle may be an index of all slots
                f.seek(20)
                f.write(b"wrong")
        lost = losses(command("check-data", data)[1])
        server, _ = self.start(root)
        self.assertIsNotNone(server, server_said(root))

        def told():
            for room in whole * 10:     # tables are merged when a megabyte is new
                status, answer = load.post_message(server, room, random.randbytes(20000))
                self.assertEqual(status, 200, answer)
            self.assertIn("state_damaged", server_said(root))
        whole = [room for room in load.ROOMS if load.slot_of(room) not in lost]
        self.assertTrue(whole, lost)
        srv.eventually(told, 60)
        self.whole(server, whole)

    def test_a_lost_list_of_tables_loses_nothing_unless_a_table_went_too(self):
        for pattern, change, table in (("MANIFEST-*", remove, None), ("MANIFEST-*", halve, None), ("CURRENT", empty, None),
                                       ("MANIFEST-*", remove, remove), ("CURRENT", remove, flip)):
            with self.subTest(pattern=pattern, change=change, table=table):
                root, data = self.copy()
                server, _ = self.start(root)    # the kill may have come before the list was written
                # A whole log would make up for any table.
                srv.wait_for(lambda log=data / "log": not (log / "0000000001.seg").exists(), 30)
                self.assertEqual(server.stop(), 0)
                for path in (data / "state/rows").glob(pattern):
                    change(path)
                if table:
                    table(max(data.rglob("*.sst"), key=lambda p: p.stat().st_size))
                for name in ("check-data", "repair-data"):
                    code, said = command(name, data)
                    self.assertEqual((code, bool(losses(said))), (1, True) if table else (0, False), said)
                if not table:
                    server, _ = self.start(root)
                    self.whole(server, load.ROOMS)
                    server.stop()

    def test_a_repair_that_is_killed_is_finished_by_the_next(self):
        """A table is gone and the log has all.  The kill comes when the old state is put aside."""
        server = self.serve({"cluster": load.OPTIONS["cluster"], "whitelistOffOfPerson": True})
        with load.Load(server) as senders:
            senders.flows()
        server.stop()
        data = server.root / "data" / "data"
        table = max(data.rglob("*.sst"), key=lambda p: p.stat().st_size)
        with load.Load(server.start(), senders.acked) as senders:   # a newer table has the applied indexes
            senders.flows()
        server.stop()
        table.unlink()
        slow = load.Faults(server.root)
        slow.set("state", "open", delay_ms=20)
        with subprocess.Popen([srv.PROGRAM, "repair-data", "--data", data], stdout=subprocess.DEVNULL,
                              env={**os.environ, **slow.environment}) as repair:
            while repair.poll() is None and not list(data.glob("state.aside-*")):
                time.sleep(0.001)
            repair.kill()
        self.assertEqual(command("repair-data", data)[0], 0)
        self.assertEqual(load.missing(server.start(), senders.acked), {})

    def test_a_repair_that_is_killed_has_its_losses_told_by_the_next(self):
        """The kill comes when the new log, which shows no loss, is in its place."""
        root, data = self.copy()
        for path in (data / "log").glob("*.seg"):
            wound(path)
        lost, log = losses(command("check-data", data)[1]), (data / "log").stat().st_ino
        slow = load.Faults(root)
        slow.set("state", "open", delay_ms=5)
        with subprocess.Popen([srv.PROGRAM, "repair-data", "--data", data], stdout=subprocess.DEVNULL,
                              env={**os.environ, **slow.environment}) as repair:
            while repair.poll() is None and (data / "log").stat().st_ino == log:
                time.sleep(0.001)
            repair.kill()
        code, said = command("repair-data", data)
        self.assertEqual((code, set(losses(said))), (1, set(lost)), said)
        self.assertEqual(command("repair-data", data)[0], 0)

    def test_a_lost_applied_index_has_nothing_applied_twice(self):
        """It is in the last block of the newest table of messages.  The log has those, but not all."""
        options = {**load.OPTIONS, "cluster": {"slotCount": 1}, "message": {"idempotent": False},
                   "storage": {**load.OPTIONS["storage"], "logSize": "4MiB"}}
        server, room = self.serve(options), load.ROOMS[0]
        server.post("/channel", {"channel_id": room, "channel_type": 2, "subscribers": ["reader"]})
        for _ in range(700):
            self.assertEqual(load.post_message(server, room, random.randbytes(8000))[0], 200)
        data = server.root / "data" / "data"
        srv.eventually(lambda: self.assertFalse((data / "log" / "0000000001.seg").exists()))
        server.stop()
        table = max(p for p in data.rglob("*.sst") if p.stat().st_size > 16000)
        with open(table, "r+b") as f:
            for at in (100, table.stat().st_size - 9000):
                f.seek(at)
                f.write(b"wrong")
        self.assertEqual(command("repair-data", data)[0], 1)
        self.assertIn(len(load.stored(server.start(), room)), range(690, 700))
        load.post_message(server, room)
        self.assertEqual(max(load.stored(server, room).values()), 1_000_701, "the numbers of the lost are not used again")

    def test_messages_behind_a_lost_entry_keep_their_numbers(self):
        """Else the deletion that follows them in the log would take another one."""
        server, room = self.serve({"cluster": {"slotCount": 1}}), load.ROOMS[0]
        channel = {"channel_id": room, "channel_type": 2}
        server.post("/channel", {**channel, "subscribers": ["reader"]})
        for seq in range(1, 10):
            server.post("/message/send", {**channel, "from_uid": "reader", "payload": "eA==", "client_msg_no": "no-%d" % seq})
            server.post("/message/send", {**channel, "from_uid": "ann", "payload": "eA==", "client_msg_no": "do-%d" % seq,
                                          "header": {"sync_once": 1}})
        self.assertEqual(server.post("/message/delete", {**channel, "message_seqs": [7]})[0], 200)
        server.kill()
        data = server.root / "data" / "data"
        with open(data / "log" / "0000000001.seg", "r+b") as f:
            log = f.read(1 << 20)
            for number in (b"no-3", b"do-3"):
                f.seek(log.index(number))
                f.write(b"!")
        self.assertEqual(command("repair-data", data)[0], 1)
        self.assertEqual(load.stored(server.start(), room), {"no-%d" % seq: seq for seq in (1, 2, 4, 5, 6, 8, 9)})
        self.assertEqual(server.post("/message/sync", {"uid": "reader", "limit": 20})[1][-1]["message_seq"], 9)
        load.post_message(server, room)
        self.assertEqual(max(load.stored(server, room).values()), 1_000_010, "only new messages skip numbers")

    def test_each_file_in_turn(self):
        for name, change in self.cases():
            if ONLY not in "%s %s" % (change.__name__, name):
                continue
            with self.subTest(case="%s %s" % (change.__name__, name)):
                verdict = "FAILED"
                try:
                    verdict = self.one(name, change)
                finally:
                    print("%-7s %-28s %s" % (change.__name__, name, verdict), flush=True)


if __name__ == "__main__":
    unittest.main(verbosity=1, argv=[a for a in sys.argv if a != "--only"])
