"""Three copies of an example form a cluster without wkim-server, and do what an operator does with it.

Each binding has such an example.  `PROGRAM DATA_DIR [KEY=VALUE...]` holds a plain node without listeners, ready or not.  It reads one
command a line from its standard input, and prints one line for each, or "error: TEXT" if the library returns an error:

  wait        waits up to a second for the node: "ready", or "waiting: " and the texts of its waits, joined by "; "
  proceed     ends that wait: "proceeded"
  plan NODE...     makes the plan of a recovery without these nodes: "plan: N slots without N nodes"
  recover NODE...  carries it out: "recover: N slots without N nodes"
  may-stop    "yes", or "no: REASON"
  stop        asks until the answer is yes, closes the node, prints "stopped", and exits with 0
  verify      starts a verification and awaits its end: "verified: N slots, N differences"
  send TEXT   sends TEXT from ann to ben: "sent"
  history     "history: " and the texts of their chat, joined by spaces

At the end of its input it closes the node without asking, and exits with 0.  `PROGRAM --export BUNDLE DATA_DIR` and
`PROGRAM --import BUNDLE DATA_DIR [KEY=VALUE...]` print "N messages", or "error: TEXT" with another exit code than 0.

The ports are fixed, so run this through test/network.sh."""
import os
import pathlib
import select
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import results  # noqa: E402
import server as srv  # noqa: E402

BUILD = ROOT / "build"
OUT = BUILD / "test/operators"
ENVIRONMENT = {**os.environ, "LD_LIBRARY_PATH": str(BUILD)}
NODES, PEER_PORT, LIMIT = (1, 2, 3), 7000, 90
ALONE = ["cluster.slotCount=4"]


def member(node):
    peers = ",".join(f"{i}@127.0.0.1:{PEER_PORT + i}" for i in NODES)
    return [*ALONE, f"cluster.nodeId={node}", "cluster.joinToken=the-join-token-of-this-test", f"cluster.initNodes={peers}",
            f"cluster.addr=tcp://127.0.0.1:{PEER_PORT + node}", f"cluster.serverAddr=127.0.0.1:{PEER_PORT + node}"]


class Copy(subprocess.Popen):
    def __init__(self, *command):
        super().__init__(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT)

    def tell(self, command):
        print(command, file=self.stdin, flush=True)

    def answers_within(self, seconds):
        return bool(select.select([self.stdout], [], [], seconds)[0])

    def answer(self):
        assert self.answers_within(LIMIT), "no answer"
        return self.stdout.readline().rstrip("\n")

    def ask(self, command):
        self.tell(command)
        return self.answer()


class Operators(unittest.TestCase):
    def launch(self, name, settings):
        copy = self.enterContext(Copy(*self.command, self.folder / str(name), *settings))
        self.addCleanup(copy.kill)
        return copy

    def until(self, copy, command, pattern):
        srv.eventually(lambda: self.assertRegex(copy.ask(command), pattern), LIMIT)

    def leave(self, copy):
        copy.stdin.close()
        self.assertEqual(copy.wait(LIMIT), 0)

    def found_without_the_others(self):
        first = self.launch(1, member(1))
        self.until(first, "wait", "^waiting: .*have to answer to found the cluster")
        self.assertRegex(first.ask("may-stop"), "^no: .")
        self.assertEqual(first.ask("proceed"), "proceeded")
        self.until(first, "wait", "^ready$")
        self.assertRegex(first.ask("proceed"), "^error: .*waits for nothing")
        self.assertRegex(first.ask("may-stop"), "^no: .")
        self.assertEqual(first.ask("send alone"), "sent")
        return first

    def restart_in_turn(self, copies):
        """The next copy is told to stop while the last one is still down, so only the library's answer keeps the majority."""
        copies[1].tell("stop")
        for node in NODES:
            self.assertEqual((copies[node].answer(), copies[node].wait(LIMIT)), ("stopped", 0))
            following, third = copies[node % 3 + 1], copies[(node + 1) % 3 + 1]
            self.until(following, "may-stop", f"^no: .*node {node} does not answer")
            if node != NODES[-1]:
                following.tell("stop")
            self.assertEqual(third.ask(f"send without{node}"), "sent")
            self.assertFalse(following.answers_within(0), "it stopped while another node was down")
            copies[node] = self.launch(node, member(node))
            self.until(copies[node], "wait", "^ready$")

    def recover_without_two(self, copies):
        self.assertRegex(copies[1].ask("recover 2 3"), "^error: .*node 2 answers with its data")
        for node in NODES[1:]:
            self.leave(copies[node])
        self.until(copies[1], "plan 2 3", "^plan: 4 slots without 2 nodes$")
        self.assertEqual(copies[1].ask("recover 2 3"), "recover: 4 slots without 2 nodes")
        self.until(copies[1], "wait", "^ready$")

    def move(self, *arguments):
        done = subprocess.run([*self.command, *arguments], stdout=subprocess.PIPE, text=True, env=ENVIRONMENT, timeout=LIMIT, check=False)
        self.assertEqual(done.returncode != 0, done.stdout.startswith("error: "), done.stdout)
        return done.stdout.rstrip("\n")

    def check(self, *command):
        self.command, self.folder = command, pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        history, bundle = "history: alone without1 without2 without3", self.folder / "bundle"
        copies = {1: self.found_without_the_others(), **{node: self.launch(node, member(node)) for node in NODES[1:]}}
        for copy in copies.values():
            self.until(copy, "wait", "^ready$")
        self.restart_in_turn(copies)
        self.until(copies[1], "may-stop", "^yes$")
        self.assertEqual(copies[3].ask("history"), history)
        self.assertRegex(copies[1].ask("verify"), r"^verified: [1-9]\d* slots, 0 differences$")
        self.assertRegex(self.move("--export", bundle, self.folder / "1"), "^error: .")  # it runs
        self.recover_without_two(copies)
        self.assertEqual(copies[1].ask("history"), history)
        self.leave(copies[1])

        self.assertEqual(self.move("--export", bundle, self.folder / "1"), "4 messages")
        self.assertRegex(self.move("--import", bundle, self.folder / "member", *member(1)), "^error: .*one of several")
        self.assertEqual(self.move("--import", bundle, self.folder / "new", *ALONE), "4 messages")
        self.assertRegex(self.move("--import", bundle, self.folder / "new", *ALONE), "^error: .*has data already")
        moved = self.launch("new", ALONE)
        self.until(moved, "wait", "^ready$")
        self.assertEqual(moved.ask("history"), history)
        self.leave(moved)

    @classmethod
    def setUpClass(cls):
        OUT.mkdir(parents=True, exist_ok=True)

    def test_cpp(self):
        (OUT / "wkim").unlink(missing_ok=True)
        (OUT / "wkim").symlink_to(ROOT / "bindings/cpp")
        subprocess.run(["c++", "-std=c++20", ROOT / "bindings/cpp/examples/cluster.cpp", "-pthread", "-I", OUT, "-I", ROOT / "include",
                        "-L", BUILD, "-lwkim", "-o", OUT / "cpp"], check=True)
        self.check(OUT / "cpp")

    def test_go(self):
        subprocess.run(["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; go build -buildvcs=false -o "$1"', ROOT, OUT / "go"],
                       cwd=ROOT / "bindings/go/examples/cluster", check=True)
        self.check(OUT / "go")

    def test_a_refusal_keeps_its_advice(self):
        """A long error text comes from the library in the same way in every language."""
        self.command = sys.executable, ROOT / "bindings/python/examples/cluster.py"
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        copies = [self.launch(node, member(node)) for node in NODES]
        for copy in copies:
            self.until(copy, "wait", "^ready$")
        for copy in copies:
            self.leave(copy)
        self.launch(1, member(1))
        empty = self.launch("empty", member(2))
        self.until(empty, "wait", "^waiting: .*its cluster waits for")
        self.assertRegex(empty.ask("proceed"), r"^error: the cluster has no majority.*recovery\.md#a-node-is-empty$")

    def test_python(self):
        self.check(sys.executable, ROOT / "bindings/python/examples/cluster.py")


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
