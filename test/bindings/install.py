"""Builds consumer/ outside the checkout against an installed library. Two clients chat through each program.

usage: sh test/network.sh python3 test/bindings/install.py
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import results  # noqa: E402
import wkproto  # noqa: E402


class Install(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.prefix = self.folder / "prefix"
        shutil.copytree(ROOT / "test/bindings/consumer", self.folder, dirs_exist_ok=True)
        # A DESTDIR keeps make from running ldconfig.
        subprocess.run(["make", "-s", "-C", ROOT, "install-lib", f"PREFIX={self.prefix}", "DESTDIR=/"], check=True)

    def shell(self, command, **env):
        done = subprocess.run(command, shell=True, cwd=self.folder, env={**os.environ, **env}, text=True,
                              capture_output=True, timeout=300)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def chat(self, program, **env):
        with subprocess.Popen(["timeout", "120", self.folder / program], cwd=self.folder, env=env, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            self.assertEqual(process.stdout.readline(), "ready\n")
            clients = {uid: wkproto.Client(("127.0.0.1", 5100), uid, encrypt=True) for uid in ("ann", "ben")}
            for client in clients.values():
                self.addCleanup(client.close)
                self.assertEqual(client.wait("CONNACK")["reasonCode"], 1)
            for sender, receiver in (("ann", "ben"), ("ben", "ann")):
                clients[sender].say(receiver, 1, program)
                self.assertEqual(clients[receiver].wait("RECV", fromUid=sender)["plain"], program.encode())
        self.assertEqual(process.returncode, 0)

    def test_pkg_config(self):
        self.shell("cc chat.c $(pkg-config --cflags --libs wkim) -o chat", PKG_CONFIG_PATH=self.prefix / "lib/pkgconfig")
        self.chat("chat", LD_LIBRARY_PATH=self.prefix / "lib")

    def test_cmake_with_a_moved_installation(self):
        moved = self.prefix.rename(self.folder / "moved prefix")
        self.shell("cmake -B build && cmake --build build", CMAKE_PREFIX_PATH=moved)
        self.chat("build/chat_c")
        self.chat("build/chat_cpp")


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
