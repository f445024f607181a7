"""Servers of other toolchains, processors and packages.  targets.mk builds what each class needs."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from base64 import b64decode
from pathlib import Path
from unittest import mock

sys.path.append(str(Path(__file__).resolve().parents[1] / "api"))
import server as srv
import wkproto

BUILD = srv.ROOT / "build"
PAYLOAD = bytes(range(256)) * 4


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done
    return done.stdout


class Case(srv.Running, unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-ports-")))

    def node(self, **cluster):
        return self.serve({"disableEncryption": False, "cluster": {"slotCount": 6, **cluster}}, start=False)

    def start(self, node, *command):
        *node.prefix, program = command
        with mock.patch.object(srv, "PROGRAM", program):
            return node.start(180)

    def chat(self, here, there):
        ann, ben = wkproto.login(here.tcp, "ann", encrypt=True), wkproto.login(there.tcp, "ben", encrypt=True)
        for sender, recipient in (ann, ben), (ben, ann):
            self.assertEqual(sender.say(recipient.uid, 1, PAYLOAD, 60)["reasonCode"], 1)
            self.assertEqual(recipient.wait("RECV", 60)["plain"], PAYLOAD)
        ann.close()
        ben.close()

    def assert_history(self, node):
        def check():
            status, page = node.post("/channel/messagesync", {"login_uid": "ann", "channel_id": "ben", "channel_type": 1, "limit": 9})
            self.assertEqual(status, 200, page)
            self.assertEqual([b64decode(m["payload"]) for m in page["messages"]], [PAYLOAD] * 2)
        srv.eventually(check, 120)

    def assert_serves(self, node, *command):
        self.chat(self.start(node, *command), node)
        self.assertEqual(node.stop(), 0)
        self.assert_history(self.start(node, *command))

    def assert_console(self, node):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{node.ports['manager']}/web/", timeout=60) as page:
            self.assertEqual(page.read(), (BUILD / "web/console/index.html").read_bytes())

    def inside(self, node, *more):
        """The prefix for commands that see only self.dir, the node's folder and `more`."""
        script = 'for d in $1; do mkdir -p "$0$d"; mount --rbind $d "$0$d"; done; shift; exec chroot "$0" "$@"'
        return ["unshare", "--mount", "sh", "-ec", script, self.dir, " ".join(map(str, ["/proc /dev", node.root, *more]))]


class Server(Case):
    def test_people_chat(self):
        self.assert_serves(self.node(), srv.PROGRAM)


class OtherRocksDB(Server):
    def test_both_builds_open_what_the_other_wrote(self):
        node, builds = self.node(), (srv.PROGRAM, str(BUILD / "wkim-server"))
        self.chat(self.start(node, builds[0]), node)
        for turn in range(1, 13):  # each stop flushes, so both builds also compact
            self.assertEqual(node.stop(), 0)
            self.assert_history(self.start(node, builds[turn % 3 == 1]))
            self.assertEqual(node.post("/channel", {"channel_id": f"g{turn}", "channel_type": 2})[0], 200)


class Archive(Case):
    def test_it_needs_no_other_file(self):
        run("tar", "-C", self.dir, "-xf", *BUILD.glob("archive/*.tar.gz"))
        (tree,) = self.dir.iterdir()
        tree = tree.rename(self.dir / "any where")
        for library in (tree / "lib").glob("lib*"):
            self.assertIn(library.name, (tree / "licenses/BUNDLED").read_text())
        (self.dir / "link").symlink_to("any where/bin/wkim-server")
        node = self.node()
        command = [*self.inside(node), "/link"]
        self.assert_serves(node, *command)
        self.assert_console(node)
        node.stop()

        subprocess.run([*command, "-d", "-c", node.config], check=True, timeout=180)
        try:
            self.assert_history(node)
        finally:
            run(*command, "stop", "-c", node.config)

    def test_it_takes_no_part_of_glibc_from_the_host_and_backs_up_from_anywhere(self) -> None:
        run("tar", "-C", self.dir, "--strip-components=1", "-xf", *BUILD.glob("archive/*.tar.gz"))
        parts = ["libdl.so.2", "librt.so.1", "libutil.so.1", "libpthread.so.0", "libanl.so.1", "libnsl.so.1"]
        node = self.node()
        node.environment = {"LD_PRELOAD": " ".join(parts)}
        self.start(node, self.dir / "bin/wkim-server")
        mapped = {Path(word) for word in Path(f"/proc/{node.process.pid}/maps").read_text().split()}
        self.assertLessEqual({self.dir.resolve() / "lib" / part for part in parts}, mapped)
        (self.dir / "link").symlink_to("bin/wkim-backup")
        self.assertIn("wrote", run("env", "PATH=/usr/bin:/bin", self.dir / "link", self.dir / "saved", "1", "-c", node.config))

    def test_it_converts_a_table_from_anywhere(self) -> None:
        run("tar", "-C", self.dir, "--strip-components=1", "-xf", *BUILD.glob("archive/*.tar.gz"))
        (self.dir / "link").symlink_to("bin/wkim-convert")
        (self.dir / "chats.csv").write_text("time,from,to,text\n2024-01-02 11:00:00,anna,ben,Hello\n")
        run(self.dir / "link", "table", self.dir / "chats.csv", "--zone", "Europe/Berlin", "--out", self.dir / "bundle")
        node = self.node()
        run(self.dir / "bin/wkim-server", "import", self.dir / "bundle", "-c", node.config)
        self.start(node, self.dir / "bin/wkim-server")
        page = node.post("/channel/messagesync", {"login_uid": "ben", "channel_id": "anna", "channel_type": 1, "limit": 9})[1]
        self.assertEqual([message["timestamp"] for message in page["messages"]], [1704189600])


class Wheel(Case):
    def test_library_and_server_run_with_glibc_2_34(self):
        (wheel,) = BUILD.glob("wheels/*manylinux_2_34*.whl")
        old = BUILD / "old-glibc"
        shutil.copytree(old / "x86_64-conda-linux-gnu/sysroot/lib64", self.dir / "lib64", symlinks=True,
                        ignore=shutil.ignore_patterns("*.a", "locale", "gconv"))
        for name in "libgcc_s.so.1", "libz.so.1":
            shutil.copy(old / "lib" / name, self.dir / "lib64")
        (self.dir / "tmp").mkdir()
        shutil.copy(wheel, self.dir)
        node = self.node()
        inside = self.inside(node, BUILD / "plain-python")
        python = ["env", "PYTHONPATH=/site", *inside, BUILD / "plain-python/bin/python"]
        self.assertEqual(run(*python, "-c", "import os; print(os.confstr('CS_GNU_LIBC_VERSION'))"), "glibc 2.34\n")
        run(*python, "-m", "pip", "--isolated", "install", "--no-index", "--target=/site", f"/{wheel.name}")
        self.assert_serves(node, *inside, "/site/wkim/lib/wkim-server")
        self.assert_console(node)
        node.stop()
        embed = "import wkim.sync\nwith wkim.sync.Node('/data') as n: print(n.send('ben', 'hi', from_uid='ann').message_seq)"
        self.assertEqual(run(*python, "-c", embed), "1\n")
        # Other packages of a program load the system's libstdc++, and some make it global.
        shutil.copy(old / "lib/libstdc++.so.6", self.dir / "lib64")
        for seq, mode in enumerate(("RTLD_LOCAL", "RTLD_GLOBAL"), 2):
            load = f"import ctypes; ctypes.CDLL('/lib64/libstdc++.so.6', ctypes.{mode})\n"
            self.assertEqual(run(*python, "-c", load + embed), f"{seq}\n")


class Arm64(Case):
    def setUp(self):
        super().setUp()
        (package,) = BUILD.glob("arm64/deb/wkim-server_*_arm64.deb")
        self.assertIn("librocksdb", run("dpkg-deb", "--field", package, "Depends"))
        run("dpkg-deb", "--extract", package, self.dir)
        self.emulator = os.environ["EMULATOR"].split()
        self.arm, self.x86 = [*self.emulator, self.dir / "usr/bin/wkim-server"], [srv.PROGRAM]

    def test_the_archive_chats_with_arm_instructions(self):
        run("tar", "-C", self.dir, "--strip-components=1", "-xf", *BUILD.glob("arm64/archive/*.tar.gz"))
        log, lib = self.dir / "instructions", self.dir / "lib"
        # An emulated launcher cannot start another program, so this is its command.
        node = self.start(self.node(), self.emulator[0], "-d", "in_asm", "-D", log, self.dir / "libexec/wkim-server",
                          "--library-path", lib, lib / "wkim-server")
        self.chat(node, node)
        node.stop()
        self.assertEqual({"aese", "aesd", "crc32cx", "ld3", "st3"} - set(log.read_text().split()), set())

    def test_it_joins_and_each_opens_the_data_and_backup_of_the_other(self):
        first = self.start(self.node(nodeId=1, joinToken="secret"), *self.x86)
        join = {"joinToken": "secret", "seed": f"127.0.0.1:{first.ports['cluster']}"}
        second = self.start(self.node(nodeId=2, **join), *self.x86)
        third = self.start(self.node(nodeId=3, **join), *self.arm)
        self.assertEqual([node["replicas"] for node in third.settle(300)["nodes"]], [6] * 3)
        self.chat(first, third)
        for node, other in (first, self.arm), (third, self.x86):
            run(*other, "backup", "saved", "-c", node.config)
            copy = self.node()
            run(*other, "restore", node.root / "data/backups/saved", "-c", copy.config)
            self.assert_history(self.start(copy, *other))
            copy.stop()
        for node, other in (first, self.arm), (third, self.x86):
            self.assertEqual(node.stop(), 0)
            run(*other, "check-data", "-c", node.config)
            self.start(node, *other)
        second.kill()
        self.assert_history(first)
        self.assert_history(third)


if __name__ == "__main__":
    unittest.main()
