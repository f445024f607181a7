"""One backup of a cluster in which no node has all slots. The long form is test/deploy/test_backup_s3.py."""
import re
import shutil
import subprocess
import time
import unittest

import console
from backups import SLOTS, Backups, srv


def last_good(node):
    metrics = console.call(node.ports["manager"], "/metrics")[1]
    return float(re.search(r"^wkim_backup_last_success_timestamp_seconds\S* (\S+)", metrics, re.MULTILINE)[1])


def listed(node):
    answer = console.call(node.ports["manager"], "/manager/v1/backups", token=console.admin(node))[1]
    return {item["name"]: item["complete"] for item in answer["items"]}


class Whole(Backups, unittest.TestCase):
    def stalled_stream(self, node):
        """A backup that has its snapshots and waits for its reader."""
        backup = self.enterContext(subprocess.Popen([srv.PROGRAM, "backup", "-", "-c", node.config],
                                                    stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(backup.kill)
        self.assertTrue(backup.stdout.read(1))
        self.assertRegex(backup.stderr.readline().decode(), rf"saving: \d+%, \d+/{SLOTS} slots")
        return backup

    def test_five_nodes_under_load_restore_onto_one_and_three(self):
        cluster = self.cluster(5)
        node, other, *rest = cluster.nodes
        self.send(cluster, 80, 150_000)
        began = time.time()
        with self.load(rest) as before:
            self.assertIn(f"{SLOTS} of {SLOTS} slots", self.shell(node, "wk backup - --dedup | cat > saved"))
        for each in cluster.nodes:
            srv.eventually(lambda each=each: self.assertGreater(last_good(each), began - 1))

        cluster.lose(rest.pop())
        srv.eventually(lambda: self.shell(other, "wk backup degraded; wk check-backup data/backups/degraded"), 60)
        self.assertEqual(listed(other), {"degraded": True})

        backup = self.stalled_stream(node)
        for lost in (other, *rest):
            cluster.lose(lost)
        self.assertIn(b"was lost before slot", backup.communicate(timeout=200)[1])
        self.assertEqual(backup.returncode, 1)
        node.kill()
        self.assert_restores(f"cat {node.root}/saved", before)

    def test_a_restored_cluster_keeps_the_replica_count(self):
        old, first, *others = (self.empty_node(i, joinToken="secret", slotCount=2) for i in range(1, 7))
        self.shell(old.start(60), f"wk replicas 5; wk backup - > {first.root}/saved")
        self.shell(first, "wk restore saved; wk check-data")
        first.start(60)
        for node in others:
            node.options["cluster"]["seed"] = f"127.0.0.1:{first.ports['cluster']}"
            node.write_config()
            node.start(60)
        srv.eventually(lambda: self.assertIn("5 replicas per slot", self.shell(first, "wk status")), 120)

    def test_only_a_whole_stream_counts_or_restores(self):
        node, copy = self.empty_node(1).start(), self.empty_node(2)
        self.assertIn("Broken pipe", self.shell(node, "wk backup - | head -c 1 > /dev/null", 1))
        self.assertIn("No space", self.shell(node, "wk backup - > /dev/full", 1))
        self.send(node, 20, 150_000)
        backup = self.stalled_stream(node)
        self.assertIn("under way", self.shell(node, "wk backup second", 1))
        backup.terminate()
        self.assertEqual((backup.wait(60), last_good(node)), (143, 0))

        self.shell(node, f"wk backup - > {copy.root}/saved")
        for source, reason in (("head -c 2000000 saved", "cut off"), ("head -c -9 saved", "cut off"),
                               ("true", "cut off"), ("cat saved saved", "damaged"), ("gzip < saved", "no backup")):
            for command in ("check-backup", "restore"):
                self.assertIn(reason, self.shell(copy, f"{source} | wk {command} -", 1))
        self.shell(copy, "wk check-backup <(cat saved); wk restore saved; wk check-data")
        listing = self.empty_node(1, initNodes=["1@127.0.0.1:1", "2@127.0.0.1:2"])
        self.assertIn("remove cluster.initNodes", self.shell(listing, f"wk restore {copy.root}/saved"))
        self.shell(node, "wk backup whole; cp -r data/backups/{whole,cut}; truncate -s -100 data/backups/cut/*")
        self.assertEqual(listed(node), {"whole": True, "cut": False})
        good = last_good(node)
        node.stop()
        self.assertTrue(last_good(node.start()) == good > 0)

    def test_the_reserve_stays_free(self):
        node = self.empty_node(1)
        disk = node.root / "disk"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=80m", "none", disk], check=False).returncode:
            self.skipTest("cannot mount a small disk")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=True)
        node.options["backup"] = {"dir": str(disk)}
        node.write_config()
        self.send(node.start(), 30, 150_000)
        self.shell(node, "fallocate -l 73M disk/other")  # The backup fits, but a twentieth is reserved.
        for command in ("wk backup one", "wk backup - > disk/stream"):
            self.assertIn("storage.reserve", self.shell(node, command, 1))
            self.assertGreater(shutil.disk_usage(disk).free, 4 << 20)
        self.shell(node, "wk backup - | wk check-backup -; rm disk/other; wk backup one")

    def test_scheduled_backups_prune_only_their_own_and_only_after_a_success(self):
        node = self.empty_node(1).start()
        self.shell(node, "wk backup auto-manual")
        command = "wkim-backup data/backups {} -c wk.json"
        made = [re.search(r"wrote .*/(.*)", self.shell(node, command.format(2)))[1] for _ in range(3)]
        self.shell(node, command.format(0), 64)
        node.stop()
        self.shell(node, command.format(1), 2)
        self.assertEqual(listed(node.start()), dict.fromkeys(["auto-manual", *made[1:]], True))
