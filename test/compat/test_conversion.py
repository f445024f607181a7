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
import shutil
import socket
import sys
import tempfile

from releases import NEW, ROOT, V0_4, V0_5, Case, launch, run, srv, start, wkproto

sys.path.append(str(ROOT / "test/fault"))
from disks import MIB, Disk

Faults = runpy.run_path(str(ROOT / "test/fault/load.py"))["Faults"]
KINDS, CODECS = ("ext4", "xfs", "btrfs", "ext3"), ("lz4", "zstd", "none")
ROUNDS = int(os.environ.get("WKIM_TEST_ROUNDS", len(KINDS)))
CHATS, MESSAGES = 6, 100
OPTIONS = {"cluster": {"slotCount": 2}, "storage": {"reserve": "1MiB", "segmentSize": "1MiB"}}


def text(chat, seq):
    """LZ4 halves it, and ZSTD at its default level halves that again."""
    source = random.Random(chat * 10000 + seq)
    return b"".join(source.randbytes(100).hex().encode() * 2 for _ in range(100))


def noise(chat, seq):
    return random.Random(chat * 10000 + seq).randbytes(30000)


def probe(node, path, port="http"):
    with contextlib.suppress(OSError, http.client.HTTPException):
        return node.call("GET", path, port=port, timeout=5)[0]
    return None


class Conversion(Case):
    @classmethod
    def setUpClass(cls):
        cls.samples = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def sample(self, codecs, payload):
        """A data folder of 0.4.0 with two tables of messages, one in each codec."""
        root = self.samples / "-".join((*codecs, payload.__name__))
        if root.exists():
            return root / "data"
        root.mkdir()
        node = self.serve(srv.merged(OPTIONS, {"storage": {"memtableSize": "256MiB"}}), start=False, root=root)
        for half, codec in enumerate(codecs):
            node.options["storage"]["compression"] = codec
            node.write_config()
            start(V0_4.server, node)
            for chat in range(CHATS):
                node.post("/channel", {"channel_id": f"g{chat}", "channel_type": 2, "subscribers": ["ann"]})
            ann = wkproto.login(node.tcp, "ann")
            for seq in range(half * MESSAGES // 2 + 1, (half + 1) * MESSAGES // 2 + 1):
                for number in [ann.send(f"g{chat}", 2, payload(chat, seq)) for chat in range(CHATS)]:
                    self.assertEqual(ann.wait("SENDACK", 60, clientSeq=number)["reasonCode"], 1)
            ann.close()
            self.assertEqual(node.stop(), 0)
        return root / "data"

    @contextlib.contextmanager
    def old_node(self, kind, free, codecs=("lz4", "lz4"), codec="lz4", payload=noise):
        """A stopped node on a disk of its own, with so many bytes free."""
        root = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        sample, self.payload = self.sample(codecs, payload), payload
        with Disk(root / "disk", 96 * MIB, kind) as self.disk:
            shutil.copytree(sample, root / "disk/node")
            self.disk.leave_free(free)
            options = srv.merged(OPTIONS, {"rootDir": str(root / "disk/node"), "storage": {"compression": codec}})
            self.state, self.faults = root / "disk/node/data/state", Faults(root)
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
            _, page = node.post("/channel/messagesync", {"login_uid": "ann", "channel_id": f"g{chat}", "channel_type": 2,
                                                         "pull_mode": 1, "start_message_seq": 1, "limit": MESSAGES}, 120)
            found = [base64.b64decode(m["payload"]) for m in page["messages"]]
            self.assertTrue(found == [self.payload(chat, seq) for seq in range(1, MESSAGES + 1)], (chat, len(found)))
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
            codecs, codec = (draw.choice(CODECS), draw.choice(CODECS)), draw.choice(CODECS)
            free, payload = int(2 * MIB * 6 ** draw.random()), draw.choice((text, noise))
            kills = [(draw.randrange(1, 90), draw.choice((srv.Server.kill, srv.Server.stop)))
                     for _ in range(draw.randrange(1, 3))]
            with self.subTest(seed=srv.SEED, round=number, kind=kind, codecs=codecs, codec=codec, free=free, kills=kills), \
                    self.old_node(kind, free, codecs, codec, payload) as node:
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
            self.assert_serves_all(node, V0_4.server)

    def strand_with_0_5(self, node):
        for _ in range(2):
            launch(V0_5.server, node)
            self.assert_start_fails(node)
        self.assertTrue((self.state / "messages.part").exists())

    def test_a_folder_that_0_5_left_half_converted_opens(self):
        with self.old_node("tmpfs", 4 * MIB, ("lz4", "none"), "none", text) as node:  # the output outgrows the input
            self.strand_with_0_5(node)
            self.assert_serves_all(node)

    def test_or_the_message_says_how_much_space_it_needs(self):
        with self.old_node("btrfs", 4 * MIB) as node:
            self.strand_with_0_5(node)
            launch(NEW, node)
            self.assert_start_fails(node)
            more = int(re.findall(r"needs (\d+) MiB more", node.tail())[-1])
            self.assertLess(more, 30)  # the tables have 18 MB
            self.disk.sync()
            self.disk.leave_free(self.disk.free() + more * MIB)
            self.assert_serves_all(node)
