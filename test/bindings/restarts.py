"""A bot answers every question exactly once while its three nodes are restarted in turn.

Each program in bots/ takes a folder, a client address and KEY=VALUE pairs, prints "ready", and stops in order at SIGTERM.  It
needs 20 ms for a question, sends each answer twice with one client_msg_no, and fails if its node refuses a call for good.
WKIM_RESTARTS sets the number of restarts."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import select
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import wkim.sync

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import results  # noqa: E402
import server as srv  # noqa: E402
import wkproto  # noqa: E402

SOURCES, BUILD = ROOT / "test/bindings/bots", ROOT / "build"
OUT = BUILD / "test/bots"
RESTARTS = int(os.environ.get("WKIM_RESTARTS", "3"))
NODES, USERS = (1, 2, 3), [f"user{i}" for i in range(8)]
CLIENT_PORT, PEER_PORT = 5100, 7000  # plus the node's id, in a network namespace
LIMIT = 90


def settings(node):
    return {"tokenAuthOn": "false", "cluster.slotCount": "6", "cluster.nodeId": str(node), "cluster.joinToken": "test-join-token",
            "cluster.initNodes": ",".join(f"{i}@127.0.0.1:{PEER_PORT + i}" for i in NODES), "disableEncryption": "true",
            "cluster.addr": f"tcp://127.0.0.1:{PEER_PORT + node}", "cluster.serverAddr": f"127.0.0.1:{PEER_PORT + node}"}


class User(threading.Thread):
    """Keeps two questions open, so that the bots are always behind, but on no machine further than a stop can make up.

    Like an SDK, it takes a question without a SENDACK to another node."""

    def __init__(self, uid, over):
        super().__init__(daemon=True)
        self.uid, self.over, self.asked, self.client = uid, over, 0, None
        self.node = USERS.index(uid)

    def ask(self):
        if self.client and self.client.closed.is_set():
            self.leave()
        with contextlib.suppress(OSError, RuntimeError):
            self.client = self.client or wkproto.login(("127.0.0.1", CLIENT_PORT + NODES[self.node % 3]), self.uid)
            ack = self.client.say("robot", 1, str(self.asked), number=str(self.asked))
            if ack and ack["reasonCode"] == 1:
                self.asked += 1
                return True
        self.leave()
        return False

    def leave(self):
        if self.client:
            self.client.close()
        self.client, self.node = None, self.node + 1

    def run(self):
        while not self.over.wait(0.1):
            if self.ask():  # an answer that came between two connections is only in the history
                self.client.wait("RECV", 2, plain=b"%d" % (self.asked - 2))


class Restarts(unittest.TestCase):
    def launch(self, node):
        bot = self.enterContext(subprocess.Popen(
            [*self.command, self.folder / str(node), f"tcp://127.0.0.1:{CLIENT_PORT + node}", *map("=".join, settings(node).items())],
            stdout=subprocess.PIPE, text=True, env={**os.environ, "LD_LIBRARY_PATH": str(BUILD)}))
        self.addCleanup(bot.kill)
        return bot

    def await_ready(self, bot):
        self.assertTrue(select.select([bot.stdout], [], [], LIMIT)[0])
        self.assertEqual(bot.stdout.readline(), "ready\n")
        return bot

    def stop(self, bot):
        began = time.monotonic()
        bot.terminate()
        self.assertEqual(bot.wait(LIMIT), 0, f"after {time.monotonic() - began:.1f} s")

    @staticmethod
    def let_them_ask(users, more):
        goals = [user.asked + more for user in users]
        srv.wait_for(lambda: all(user.asked >= goal for user, goal in zip(users, goals, strict=True)), LIMIT)

    def histories(self):
        """Read by nodes without a bot, so that nothing is answered late."""
        nodes = [wkim.sync.Node(self.folder / str(node), settings(node)) for node in NODES]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            try:
                list(pool.map(wkim.sync.Node.__enter__, nodes))
                return {uid: list(nodes[0].iter_history("robot", login_uid=uid)) for uid in USERS}
            finally:
                list(pool.map(wkim.sync.Node.close, nodes))

    @staticmethod
    def await_answers(user):
        """The answer to one more question follows the earlier ones of this chat, unless a stop has lost them."""
        for _ in range(2):  # the first may repeat a question that was answered on an earlier connection
            srv.wait_for(user.ask, LIMIT)
        assert user.client.wait("RECV", LIMIT, plain=b"%d" % (user.asked - 1)), f"{user.uid} got no last answer"

    def check(self, *command):
        self.command, self.folder = command, pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        bots = [self.await_ready(bot) for bot in [self.launch(node) for node in NODES]]
        over = threading.Event()
        users = [User(uid, over) for uid in USERS]
        for user in users:
            user.start()
            self.addCleanup(user.leave)
        self.addCleanup(over.set)
        for turn in range(RESTARTS):
            self.let_them_ask(users, 5)
            self.stop(bots[turn % 3])
            bots[turn % 3] = self.await_ready(self.launch(NODES[turn % 3]))
        over.set()
        for user in users:
            user.join(LIMIT)
            self.await_answers(user)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(self.stop, bots))
        histories = self.histories()
        for user in users:
            expected = collections.Counter((sender, b"%d" % i) for sender in (user.uid, "robot") for i in range(user.asked))
            stored = collections.Counter((m.from_uid, m.payload) for m in histories[user.uid])
            self.assertEqual((dict(expected - stored), dict(stored - expected)), ({}, {}), "lost, and stored twice")
        print(f"{sum(user.asked for user in users)} questions through {RESTARTS} restarts", file=sys.stderr)

    def compile(self, name, *command):
        subprocess.run([*command, "-pthread", "-I", OUT, "-I", ROOT / "include", "-L", BUILD, "-lwkim", "-o", OUT / name], check=True)
        return OUT / name

    @classmethod
    def setUpClass(cls):
        OUT.mkdir(parents=True, exist_ok=True)
        (OUT / "wkim").unlink(missing_ok=True)
        (OUT / "wkim").symlink_to(ROOT / "bindings/cpp")

    def test_c(self):
        self.check(self.compile("c", "cc", "-D_GNU_SOURCE", SOURCES / "bot.c"))

    def test_cpp(self):
        self.check(self.compile("cpp", "c++", "-std=c++20", SOURCES / "cpp/bot.cpp"))

    def test_go(self):
        subprocess.run(["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; go build -buildvcs=false -o "$1"', ROOT, OUT / "go"],
                       cwd=SOURCES / "go", check=True)
        self.check(OUT / "go")

    def test_python(self):
        self.check(sys.executable, SOURCES / "bot.py")


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
