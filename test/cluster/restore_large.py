"""`make restore-large`: seven nodes onto five small disks (root), and a restore's memory and rate."""
import pathlib
import re
import shutil
import subprocess
import sys
import time
import unittest
import zlib

import restores
import three
from backups import GROUPS, SLOTS
from restores import SKIP
from three import srv

sys.path.append(str(three.ROOT / "test/mirror"))
from programs import Mirror, Postgres

MIB = 1 << 20
SMALL = {"storage": {"logSize": "8MiB", "segmentSize": "2MiB", "memtableSize": "8MiB", "cacheSize": "8MiB"}}


class SevenOntoFive(restores.Restores, unittest.TestCase):
    def nodes(self, count, ports=None):
        cluster = self.serve({"cluster": {"slotCount": SLOTS}, "feed": {"on": True}, "tokenAuthOn": True,
                              "storage": {**SMALL["storage"], "memtableSize": "32MiB"}}, count=count, start=False)
        first = cluster.nodes[0]
        first.ports = ports or first.ports
        cluster.write_config()
        first.options.update(clientApi={"addr": "127.0.0.1:5400"}, disableEncryption=False)
        first.write_config()
        return cluster

    def mirror(self, database, cluster, code=0):
        mirror = Mirror(database, cluster.nodes, "--once")
        self.addCleanup(mirror.close)
        self.assertEqual(mirror.process.wait(600), code, mirror.output())
        return mirror.output()

    def test_with_load_a_kill_and_all_consumers(self):
        database, old = Postgres(), self.nodes(7).start()
        self.addCleanup(database.close)
        for group in GROUPS:
            self.ok(old, "/channel", channel_id=group, channel_type=2, subscribers=["ann", "ben"])
        self.mirror(database, old)
        self.send(old, len(GROUPS), 100)
        one_per_slot = {zlib.crc32(group.encode()) % SLOTS: i for i, group in enumerate(GROUPS)}.values()
        self.numbers = filter(lambda number: number % len(GROUPS) in one_per_slot, self.numbers)
        self.send(old, 1500, 200_000)
        app = self.enterContext(subprocess.Popen(["node", three.ROOT / "test/app/restored.mjs", old.base, "127.0.0.1:5400"],
                                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(app.kill)
        self.assertEqual(app.stdout.readline(), "back up\n")
        with self.load(old.nodes[:3]) as before:
            data = memoryview(self.save(old.nodes[3]).read_bytes())
        cursors = [{"slot": s["slot"], "cursor": s["cursor"]} for s in self.ok(old, "/feed/read")["slots"]]
        print(file=app.stdin, flush=True)
        self.assertEqual(app.stdout.readline(), "restore\n")
        for node in old.nodes:
            node.kill()

        new = self.nodes(5, old.nodes[0].ports)
        for node in new.nodes:
            (node.root / "data").mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={len(data) * 95 // 100}", "none", node.root / "data"],
                           check=True)
            self.addCleanup(subprocess.run, ["umount", "-l", node.root / "data"], check=True)
            self.addCleanup(node.stop)
        restore = self.begin(new.start().nodes[1], data[:len(data) // 3])
        self.assert_closed(new.nodes[4])
        new.lose(new.nodes[2])
        self.finish(restore, data[len(data) // 3:])
        print(f"\nbackup {len(data) // MIB} MiB; on the disks",
              [shutil.disk_usage(node.root / "data").used // MIB for node in new.nodes], flush=True)
        self.assert_has(new, before)
        for node in new.nodes:  # In operation, compactions need as much again as a node's three fifths.
            subprocess.run(["mount", "-o", f"remount,size={len(data) * 2}", node.root / "data"], check=True)
        new.lost.pop().start(three.READY_S)
        new.settle()
        self.assertGreater(self.say(new, "g0"), SKIP)

        app.communicate("\n", timeout=120)
        self.assertEqual(app.returncode, 0)
        self.assertEqual([s["epoch_changed"] for s in self.ok(new, "/feed/read", cursors=cursors)["slots"]], [True] * SLOTS)
        database.run(self.mirror(database, new, 3).split("then run: ")[1].splitlines()[0])
        self.mirror(database, new)
        mirrored = {row[0] for row in database.rows("SELECT wkim.as_text(client_msg_no) n FROM wkim.messages")}
        self.assertEqual({str(number) for number, _ in before} - mirrored, set())


def peak(process):
    return int(re.findall(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[0]) // 1024


class Size(restores.Restores, unittest.TestCase):
    def measure(self, saved, options):
        """Restores onto three nodes. The peak MiB of the command and of the largest node."""
        cluster = self.serve({"cluster": {"slotCount": SLOTS}, **options})
        data = memoryview(saved.read_bytes())
        began = time.monotonic()
        restore = self.begin(cluster.nodes[0], data[:-1])
        command = peak(restore)
        self.finish(restore, data[-1:])
        seconds, node = time.monotonic() - began, max(peak(node.process) for node in cluster.nodes)
        print(f"\n{len(data) // MIB} MiB in {seconds:.1f} s: {len(data) / MIB / seconds:.1f} MiB/s; "
              f"peak memory: command {command} MiB, node {node} MiB", flush=True)
        for each in cluster.nodes:
            each.kill()
        return command, node

    def test_memory_at_ten_times_the_data(self):
        source = self.single()
        self.send(source, 300, 200_000)
        small = self.measure(self.save(source), SMALL)
        self.send(source, 2700, 200_000)
        large = self.measure(self.save(source), SMALL)
        for one, ten in zip(small, large, strict=True):
            self.assertLess(ten, 1.5 * one)

    def test_rate_with_short_messages(self):
        source = self.single({"storage": {"sync": False}})
        subprocess.run([pathlib.Path(srv.PROGRAM).with_name("wkload"), "pairs", "--tcp", f"127.0.0.1:{source.ports['tcp']}",
                        "--pairs", "500", "--rate", "50000", "--duration", "20", "--warmup", "0", "--no-encrypt", "--quiet"],
                       check=True)
        saved = self.save(source)
        source.kill()
        self.measure(saved, {})
