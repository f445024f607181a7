"""The C++ header as it is installed (make examples): its examples, with real clients, and the programs in this folder.

usage: sh test/network.sh python3 bindings/cpp/test/run.py [NAME...]      ends with "N passed, N failed"
"""
import concurrent.futures
import functools
import os
import pathlib
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import unittest

CPP = pathlib.Path(__file__).resolve().parents[1]
ROOT = CPP.parents[1]
OUT, STAGE, PORT = ROOT / "build/cpp", ROOT / "build/stage/usr", ("127.0.0.1", 5100)
sys.path.append(str(ROOT / "test/api"))
import wkproto  # noqa: E402

COMPILE = [*shlex.split(os.environ.get("CXX", "c++")), "-std=c++20", "-O0", "-pedantic", "-Wall", "-Wextra", "-Wshadow",
           "-Wconversion", "-Werror", "-pthread", "-I", STAGE / "include"]
SANITIZED = ["-g1", "-fsanitize=address"]
FLAGS = {"rules": SANITIZED, "features": SANITIZED, "embed": ["-fno-exceptions", "-fno-rtti"]}     # others: precompiled


@functools.cache
def build(source):
    subprocess.check_call([*COMPILE, *FLAGS.get(source.stem, ["-include", OUT / "all.hpp"]), source,
                           "-o", OUT / source.stem, "-L", STAGE / "lib", "-lwkim", "-Wl,-rpath,%s/lib" % STAGE])
    return OUT / source.stem


def setUpModule():
    OUT.mkdir(exist_ok=True)
    (OUT / "all.hpp").write_text("#include <wkim/wkim.hpp>\n#include <iostream>\n")
    subprocess.check_call([*COMPILE, "-x", "c++-header", OUT / "all.hpp", "-o", OUT / "all.hpp.gch"])
    if sys.argv[1:]:    # Named tests build only their own programs.
        return
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("JOBS", os.cpu_count()))) as pool:
        list(pool.map(build, [*CPP.glob("test/*.cpp"), *CPP.glob("examples/*.cpp")]))


class Cpp(unittest.TestCase):
    def start(self, source):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        process = self.enterContext(subprocess.Popen(["timeout", "120", build(source)], cwd=folder, text=True,
                                                     stdout=subprocess.PIPE))
        self.addCleanup(process.terminate)
        return process

    def output(self, source):
        process = self.start(source)
        text = process.stdout.read()
        self.assertEqual(process.wait(), 0)
        return text

    def prints_what_it_says(self, name):
        source = CPP / "examples" / name
        self.assertEqual(self.output(source), source.read_text().split("// Output:\n")[1].replace("// ", ""))

    def serve(self, name):
        out = self.start(CPP / "examples" / name).stdout
        self.assertEqual(out.readline(), "port 5100\n")
        return out

    def client(self, uid, token="", reason=1):
        client = wkproto.Client(PORT, uid, token=token, encrypt=True)
        self.addCleanup(client.close)
        self.assertEqual(client.wait("CONNACK")["reasonCode"], reason)
        return client

    def test_rules(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        done = subprocess.run(build(CPP / "test/rules.cpp"), cwd=folder, timeout=120, text=True, stderr=subprocess.PIPE)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("2000 events were dropped", done.stderr)

    def test_features(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        done = subprocess.run(build(CPP / "test/features.cpp"), cwd=folder, timeout=240, text=True, stderr=subprocess.PIPE)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_operating(self):
        self.output(CPP / "test/operating.cpp")

    def test_a_global_node_serves_and_stops_during_exit(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test "
                       "-keyout key.pem -out cert.pem".split(), cwd=folder, check=True, capture_output=True)
        for _ in range(2):  # the second one has read tables before it exits
            subprocess.run(build(CPP / "test/exit.cpp"), cwd=folder, check=True, timeout=120, env={"MALLOC_PERTURB_": "165"})

    def test_embed_without_exceptions(self):
        self.prints_what_it_says("embed.cpp")

    def test_send_history_group_backup(self):
        for name in ("send.cpp", "history.cpp", "group.cpp", "backup.cpp"):
            self.prints_what_it_says(name)

    def test_metrics(self):
        self.assertIn("# TYPE wkim_", self.output(CPP / "examples/metrics.cpp"))

    def test_receive(self):
        out, ann = self.serve("receive.cpp"), self.client("ann", "sesame")
        self.assertEqual(out.readline(), "ann came\n")
        ann.say("ben", 1, "hi")
        self.assertEqual(out.readline(), "ann to ben: hi\n")
        ann.close()
        self.assertEqual(out.readline(), "ann went\n")

    def test_authentication(self):
        self.serve("authentication.cpp")
        self.client("ann", "guess", reason=2)
        self.assertEqual(self.client("ann", "sesame").say("ben", 1, "hi")["reasonCode"], 1)

    def test_moderation(self):
        self.serve("moderation.cpp")
        self.client("ann", reason=2)
        ann, ben = self.client("ann", "sesame"), self.client("ben", "barley")
        self.assertEqual([ann.say("ben", 1, text)["reasonCode"] for text in ("a casino", "darn it")], [11, 1])
        self.assertEqual(ben.wait("RECV")["plain"], b"**** it")

    def test_bot_which_is_in_the_readme(self):
        self.assertEqual(re.search(r"```cpp\n(.*?)```", (CPP / "README.md").read_text(), re.S)[1],
                         (CPP / "examples/bot.cpp").read_text())
        self.serve("bot.cpp")
        for port in 5100, 5200:  # a listener on all interfaces would answer at this address too
            self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.2", port))
        ann = self.client("ann")
        ann.say("ben", 1, "not for it")
        ann.say("robot", 1, "hello")
        self.assertEqual(ann.wait("RECV", fromUid="robot")["plain"], b"hello")


if __name__ == "__main__":
    sys.path.append(str(ROOT / "test/runner"))
    import results
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
