#!/usr/bin/env python3
"""Thousands of senders on a node with little memory: they wait or are refused, and every message is answered.

The node runs in a cgroup of the test's own, so the kernel kills it if it takes too much.
With --long, the limit is 512 MiB and there are 2,000 senders.
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import unittest
import urllib.request

import server as srv
import wkproto

LONG = "--long" in sys.argv
LOAD = os.environ.get("WKIM_LOAD", srv.ROOT / "build" / "wkload")
MEMORY_MIB, SENDERS = (512, 2000) if LONG else (192, 800)
OVERLOADED = 'wkim_rate_limited_total{.*scope="overload"}'
SHARDS = MEMORY_MIB // 128  # what the node takes on a host with many cores


def new_cgroup(controller="memory"):
    """Returns a new cgroup below this process's own, and the name of its memory limit."""
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controller in controllers.split(","):
            return pathlib.Path(f"/sys/fs/cgroup/{controller}{path}/wkim-test-{os.getpid()}"), "memory.limit_in_bytes"
    return pathlib.Path(f"/sys/fs/cgroup/wkim-test-{os.getpid()}"), "memory.max"


@srv.privileged
class SmallNode(unittest.TestCase):
    def setUp(self):
        group, limit = new_cgroup()
        group.mkdir()
        self.addCleanup(group.rmdir)
        (group / limit).write_text(str(MEMORY_MIB << 20))
        enter = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', str(group)]
        config = {"cluster": {"slotCount": 8 * SHARDS}, "limits": {"shards": SHARDS}, "api": {"metrics": True}}
        self.server = srv.Server(config, prefix=enter, files=16384)
        self.addCleanup(self.server.close)
        self.server.start()
        if srv.SANITIZED:  # the node has sized its budgets by now, and the sanitizer needs memory of its own
            (group / limit).write_text(str(1 << 40))

    def load(self, listener, senders, window, size, seconds):
        return [LOAD, "pairs", f"--{listener}", f"127.0.0.1:{self.server.ports[listener]}", "--pairs", str(senders), "--window", str(window),
                "--size", str(size), "--warmup", "0", "--duration", str(seconds), "--drain", "200", "--no-encrypt", "--quiet"]

    def burst(self, listener, senders, window, size):
        """The machine's speed decides how much is refused, and whether a receiver lags until it is closed and has to sync.
        Every connection that stays open gets all of its messages."""
        path = self.server.root / "report.json"
        # The priority keeps closes rare.
        done = subprocess.run(["nice", "-n", "-20", *self.load(listener, senders, window, size, 0.5), "--json", path],
                              capture_output=True, text=True, timeout=900, check=False)
        self.assertTrue(self.server.alive(), "the kernel has killed the node")
        report, overloaded = json.loads(path.read_text()), self.metric(OVERLOADED)
        closed = self.metric('wkim_rate_limited_total{.*scope="clients"}')
        expected = {"REFUSED": overloaded, "CLOSED": closed, "MISSING_RECV": report["missing_on_closed"]}
        self.assertEqual({kind: failure["count"] for kind, failure in report["failures"].items()},
                         {kind: count for kind, count in expected.items() if count}, done.stdout + done.stderr)
        self.assertEqual(report["refused"], {"22": overloaded} if overloaded else {})
        self.assertEqual(report["received"] + report["missing_on_closed"], report["sent"] - overloaded)
        self.assertGreaterEqual(report["received"], senders)
        self.assertLessEqual(self.metric('wkim_memory_bytes{.*area="log_cache"}'), (MEMORY_MIB << 20) // 16)

    def metric(self, series):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.server.ports['http']}/metrics", timeout=60) as answer:
            return float(re.search(rf"^{series} (\S+)", answer.read().decode(), re.M)[1])

    def test_a_lasting_overload_is_refused_and_the_node_serves_again_after_it(self):
        with subprocess.Popen(self.load("tcp", SENDERS, 64, 4096, 600), stdout=subprocess.DEVNULL) as senders:
            try:
                srv.wait_for(lambda: self.metric(OVERLOADED), 120)
            finally:
                senders.kill()
        ann = wkproto.Client(self.server.tcp, "ann")
        self.addCleanup(ann.close)
        srv.wait_for(lambda: ann.say("bob", 1, b"hello", wait=60)["reasonCode"] == 1, 120)

    def test_a_burst_over_tcp(self):
        self.burst("tcp", SENDERS, 64, 4096)

    def test_a_burst_over_websocket(self):
        self.burst("ws", SENDERS, 64, 4096)

    def test_incomplete_frames_that_fill_the_bound_hold_up_nobody_for_good(self):
        stuck = [wkproto.Client(self.server.tcp, f"stuck{i}") for i in range(MEMORY_MIB // 12)]
        for client in stuck:
            self.addCleanup(client.close)
            client.raw(b"\x30\xff\xff\x3f" + bytes(900_000))  # a SEND of 1 MiB that never ends
        ann = wkproto.Client(self.server.tcp, "ann")
        self.addCleanup(ann.close)
        for size in (10, 300_000, 10):
            self.assertEqual(ann.say("bob", 1, bytes(size), wait=60)["reasonCode"], 1)


if __name__ == "__main__":
    unittest.main(argv=[word for word in sys.argv if word != "--long"])
