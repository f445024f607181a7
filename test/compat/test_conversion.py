"""The conversion of 0.4.0's large tables never strands a folder, on any file system.

WKIM_TEST_SEED chooses the draws, and WKIM_TEST_ROUNDS their number.
"""
import base64
import collections
import contextlib
import http.client
import os
import pathlib
import random
import re
import runpy
import socket
import sys
import tempfile

from recordings import CHATS, MESSAGES, TABLE_OPTIONS, TABLE_SAMPLES, TABLES, payload, unpack
from releases import NEW, PREVIOUS, ROOT, Case, launch, run, srv

sys.path.append(str(ROOT / "test/fault"))
from disks import MIB, Disk

Faults = runpy.run_path(str(ROOT / "test/fault/load.py"))["Faults"]
KINDS, CODECS = ("ext4", "xfs", "btrfs", "ext3"), ("lz4", "zstd", "none")
ROUNDS = int(os.environ.get("WKIM_TEST_ROUNDS", len(KINDS)))
STRANDED = {"stranded-on-tmpfs": "lz4-none-text", "stranded-on-btrfs": "lz4-lz4-noise"}     # what 0.5.0 has made of which sample
STRANDED_FREE = MIB // 4


def probe(node, path, port="http"):
    with contextlib.suppress(OSError, http.client.HTTPException):
        return node.call("GET", path, port=port, timeout=5)[0]
    return None


class Conversion(Case):
    @classmethod
    def setUpClass(cls):
        cls.samples = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        unpack(TABLES, cls.samples, *TABLE_SAMPLES, *STRANDED)

    @contextlib.contextmanager
    def old_node(self, kind, free, sample="lz4-lz4-noise", codec="lz4"):
        """A stopped node on a disk of its own, with so many bytes free."""
        root = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.payload = STRANDED.get(sample, sample).split("-")[-1]
        with Disk(root / "disk", 96 * MIB, kind) as self.disk:
            data = root / "disk/node/data"
            data.parent.mkdir()
            # A conversion leaves holes, which free nothing on btrfs.
            run("cp", "-a", "--sparse=" + ("auto" if sample == "stranded-on-tmpfs" else "never"), self.samples / sample, data)
            self.disk.leave_free(free)
            options = srv.merged(TABLE_OPTIONS, {"rootDir": str(data.parent), "storage": {"compression": codec}})
            self.state, self.faults = data / "state", Faults(root)
            node = srv.Server(options, root=root, environment=self.faults.environment)
            try:
                yield node
            finally:
                node.close()

    def assert_serves_all(self, node, program=NEW):
        launch(program, node)
        srv.wait_for(lambda: not node.alive() or probe(node, "/readyz") == 200, 120, "the start")
        self.assertTrue(node.alive(), node.tail())
        for chat in range(CHATS):
            _, page = node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": f"g{chat}", "channel_type": 2,
                                                         "pull_mode": 1, "start_message_seq": 1, "limit": MESSAGES}, 120)
            found = [base64.b64decode(m["payload"]) for m in page["messages"]]
            self.assertTrue(found == [payload(self.payload, chat, seq) for seq in range(1, MESSAGES + 1)], (chat, len(found)))
        self.assertEqual(node.stop(), 0)

    def assert_start_fails(self, node):
        srv.wait_for(lambda: not node.alive() or probe(node, "/readyz") == 200, 120, "the start")
        self.assertEqual(node.process.poll(), 1, node.tail())

    def interrupt(self, node, syncs, how):
        """Ends a start at that sync, or once it serves."""
        self.faults.set("state", "sync", delay_ms=15)
        launch(NEW, node)
        srv.wait_for(lambda: self.faults.met("state", "sync") >= syncs or not node.alive()
                     or probe(node, "/readyz") == 200, 120)
        self.assertTrue(node.alive(), node.tail())
        how(node)
        self.faults.end()

    def test_drawn_file_systems_codecs_fullness_and_kills(self):
        outcomes = collections.Counter()
        for number in range(ROUNDS):
            draw = random.Random(f"{srv.SEED} {number}")
            kind = KINDS[(srv.SEED + number) % len(KINDS)]
            sample, codec, free = draw.choice(TABLE_SAMPLES), draw.choice(CODECS), int(2 * MIB * 6 ** draw.random())
            kills = [(draw.randrange(1, 90), draw.choice((srv.Server.kill, srv.Server.stop)))
                     for _ in range(draw.randrange(1, 3))]
            with self.subTest(seed=srv.SEED, round=number, kind=kind, sample=sample, codec=codec, free=free, kills=kills), \
                    self.old_node(kind, free, sample, codec) as node:
                for syncs, how in kills:
                    self.interrupt(node, syncs, how)
                self.assert_serves_all(node)
                log = node.tail(1000)
                converted = re.search(r"tables_converting percent=[1-9]", log)
                outcomes[kind, "converted" if converted else "refused" if "tables_too_large" in log else "not needed"] += 1
                self.assertLessEqual(set(os.listdir(self.state)) & {"messages.part", "messages.done", "converting.tmp"}, set())
        print(f"seed {srv.SEED}:", sorted(outcomes.items()))
        self.assertIn("converted", {outcome for _, outcome in outcomes})

    def test_a_table_that_would_not_free_its_space_stays_as_it_is(self):
        for kind, copy, reason in (("btrfs", [], "only whole extents"), ("xfs", ["--reflink=always"], "shares its space"),
                                   ("tmpfs", ["--link"], "shares its space")):
            with self.subTest(kind), self.old_node(kind, 5 * MIB) as node:
                if copy:
                    run("cp", "-a", *copy, self.state / "rows", self.disk.path / "copy")
                self.assert_serves_all(node)
                self.assertRegex(node.tail(1000), f"tables_too_large.*{reason}")

    def test_it_answers_probes_and_obeys_sigterm(self):
        with self.old_node("tmpfs", 5 * MIB) as node:
            self.faults.set("state", "sync", delay_ms=200)
            launch(NEW, node)
            part = self.state / "messages.part"
            srv.wait_for((part / "0.sst").exists, 120)
            self.assertEqual([probe(node, "/livez"), probe(node, "/livez", "manager"), probe(node, "/readyz")], [200, 200, 503])
            self.assertEqual(node.post("/message/send", {"payload": "x" * 100000})[0], 503)
            with socket.create_connection((node.host, node.ports["http"]), 30) as balancer:
                balancer.sendall(b"PROXY UNKNOWN\r\nHEAD /livez HTTP/1.1\r\n\r\n")
                self.assertRegex(balancer.makefile("rb").read(), rb"(?s)^HTTP/1.1 200 .*\r\n\r\n$")
            with node.paused():
                node.process.terminate()
                pieces = len(os.listdir(part))
            self.assertEqual(node.process.wait(60), 0)
            self.assertLessEqual(len(os.listdir(part)), pieces + 1)
            self.assertRegex(node.tail(), "stopping signal=15")
            self.faults.end()
            self.assert_serves_all(node)
            self.assertIn("tables_converting percent=100", node.tail(1000))
            self.assert_serves_all(node, PREVIOUS.server)

    def test_a_folder_that_0_5_left_half_converted_opens(self):
        with self.old_node("tmpfs", STRANDED_FREE, "stranded-on-tmpfs", "none") as node:  # the output outgrows the input
            self.assert_serves_all(node)

    def test_or_the_message_says_how_much_space_it_needs(self):
        with self.old_node("btrfs", STRANDED_FREE, "stranded-on-btrfs") as node:
            launch(NEW, node)
            self.assert_start_fails(node)
            more = int(re.findall(r"needs (\d+) MiB more", node.tail())[-1])
            self.assertLess(more, 30)  # the tables have 18 MB
            self.disk.sync()
            self.disk.leave_free(self.disk.free() + more * MIB)
            self.assert_serves_all(node)
