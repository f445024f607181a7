"""Crosses every kind of offer with every way to take offers and to call, in four languages.

Each host in moderator/ refuses "casino" with reason 200.  It makes each kind of call in each way that it is given, prints
"WAY KIND TEXT REASON" (0: it passed), then "serving", and goes on to judge clients.  Needs a network of its own."""
import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import results  # noqa: E402
import wkproto  # noqa: E402
from server import wait_for  # noqa: E402

HOSTS, BUILD, ADDRESS = ROOT / "test/bindings/moderator", ROOT / "build", ("127.0.0.1", 7100)
KINDS = ["send", "edit", "profile", "create", "rename"]
CHECKED, FAILS = ({"fine": fine, "casino": casino} for fine, casino in ((0, 200), (15, 15)))
PASS, FAIL, OFFER, WAIT = "0123"  # enum wkim_own_calls

# language, who takes the offers, ways to call, result
TABLE = [
    *(("c", f"{taker} {own}", "block poll", CHECKED)
      for taker in ("callback", "thread", "both") for own in (PASS, FAIL, OFFER, WAIT)),
    *(("c", f"caller {own}", "poll one-queue", CHECKED) for own in (PASS, FAIL, OFFER, WAIT)),
    ("c", f"caller {OFFER}", "block", CHECKED),
    ("c", f"caller {FAIL}", "block", FAILS),
    ("c", f"caller {PASS}", "block", FAILS),
    *(("cpp", taker, "get wait then co_await caller thread moved nested", CHECKED) for taker in ("now", "later")),
    *(("python", taker, "direct batch nested remote", CHECKED) for taker in ("asyncio", "threads")),
    ("go", "", "direct nested", CHECKED),
]


class Admission(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.host = self.folder / "host"

    def compile(self, *words):
        subprocess.run([*words, "-pthread", "-I", ROOT / "include", "-L", BUILD, "-lwkim", "-o", self.host], check=True)

    def check_clients(self):
        with contextlib.closing(wkproto.Client(ADDRESS, "eve", token="casino", encrypt=True)) as eve:
            self.assertEqual(eve.wait("CONNACK")["reasonCode"], 200)
        with contextlib.closing(wkproto.login(ADDRESS, "ann", token="fine", encrypt=True)) as ann:
            self.assertEqual([ann.say("bob", 1, text)["reasonCode"] for text in CHECKED], [1, 200])

    def check_row(self, folder, command, ways, expected):
        out, log = folder / "out", folder / "log"
        with out.open("w") as stdout, log.open("w") as stderr, subprocess.Popen(
                [*command, *ways], cwd=folder, stdout=stdout, stderr=stderr,
                env={**os.environ, "LD_LIBRARY_PATH": str(BUILD)}) as host:
            try:
                wait_for(lambda: "serving" in out.read_text() or host.poll() is not None, 120)
                lines = [f"{way} {kind} {text} {reason}" for way in ways for kind in KINDS for text, reason in expected.items()]
                self.assertEqual(set(out.read_text().splitlines()), {*lines, "serving"}, log.read_text())
                self.check_clients()
            finally:
                host.kill()

    def check(self, language, *command):
        for _, taker, ways, expected in (row for row in TABLE if row[0] == language):
            with self.subTest(taker=taker, ways=ways), tempfile.TemporaryDirectory() as folder:
                self.check_row(pathlib.Path(folder), [*command, *taker.split()], ways.split(), expected)

    def test_c(self):
        self.compile("cc", "-D_GNU_SOURCE", HOSTS / "host.c")
        self.check("c", self.host)

    def test_cpp(self):
        (self.folder / "wkim").symlink_to(ROOT / "bindings/cpp")
        self.compile("c++", "-std=c++20", "-I", self.folder, HOSTS / "cpp/host.cpp")
        self.check("cpp", self.host)

    def test_python(self):
        self.check("python", sys.executable, HOSTS / "host.py")

    def test_go(self):
        subprocess.run(["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; go build -buildvcs=false -o "$1"', ROOT, self.host],
                       cwd=HOSTS / "go", check=True)
        self.check("go", self.host)


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
