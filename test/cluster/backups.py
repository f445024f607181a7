"""What the tests of cluster backups share: pipelines, load, and restores that are compared with it."""
import base64
import contextlib
import itertools
import os
import pathlib
import random
import re
import signal
import subprocess
import threading

import three
from three import srv

SLOTS = 14
GROUPS = [f"g{i}" for i in range(40)]


def payload(number, size):
    return base64.b64encode(random.Random(number).randbytes(size)).decode()


def recipe(tools: str) -> list[str]:
    """The manual's commands that back up and restore with these tools."""
    row = next(line for line in (three.ROOT / "docs/operations/restic.md").read_text().splitlines() if line.startswith("| " + tools))
    return [command.replace("\\|", "|") for command in re.findall("`(.*?)`", row)]


class Backups(three.Running):
    def setUp(self):
        self.acknowledged, self.numbers = [], itertools.count()
        self.environment = {"PATH": f"{pathlib.Path(srv.PROGRAM).parent}:{three.ROOT}/server/tools:{os.environ['PATH']}"}

    def shell(self, node, script, code=0):
        """Runs in the node's folder, where `wk` is wkim-server with its configuration. Returns all output."""
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", 'wk() { wkim-server "$@" -c wk.json; }\n' + script],
                              cwd=node.root, env=self.environment, text=True, timeout=900, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def ok(self, node, path, **body):
        def post():
            status, answer = node.post(path, body, timeout=60)
            self.assertEqual(status, 200, answer)
            return answer
        return srv.eventually(post, 90)

    def cluster(self, count):
        cluster = self.serve({"cluster": {"slotCount": SLOTS}, "api": {"metrics": True}}, count=count)
        for group in GROUPS:
            self.ok(cluster, "/channel", channel_id=group, channel_type=2, subscribers=["ann", "ben"])
        return cluster

    def empty_node(self, node_id, **cluster):
        return srv.Running.serve(self, {"cluster": {"nodeId": node_id, "slotCount": SLOTS, **cluster}}, start=False)

    def send(self, node, count, size):
        for number in itertools.islice(self.numbers, count):
            self.ok(node, "/message/send", from_uid="ann", channel_id=GROUPS[number % len(GROUPS)], channel_type=2,
                    client_msg_no=str(number), payload=payload(number, size), header={"red_dot": 1})
            self.acknowledged.append((number, size))

    @contextlib.contextmanager
    def load(self, nodes):
        """Sends through each node. Yields what was acknowledged before."""
        stop, before = threading.Event(), len(self.acknowledged)

        def write(node):
            while not stop.is_set():
                self.send(node, 1, 100)

        threads = [threading.Thread(target=write, args=[node]) for node in nodes]
        for thread in threads:
            thread.start()
        try:
            srv.eventually(lambda: self.assertGreater(len(self.acknowledged), before + 20), 90)
            yield list(self.acknowledged)
            self.assertTrue(all(thread.is_alive() for thread in threads))
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    def assert_survives_a_death(self, save: str, restore: str, reader: str) -> None:
        """The node dies during a second backup, when the program `reader` has yet to read most of it."""
        node = self.empty_node(1).start(three.READY_S)
        self.environment["WK_HTTPADDR"] = node.options["httpAddr"]
        for group in GROUPS:
            self.ok(node, "/channel", channel_id=group, channel_type=2, subscribers=["ann", "ben"])
        self.send(node, 120, 200_000)
        self.shell(node, save)
        held = node.root / "bin" / reader
        held.parent.mkdir()
        held.write_text(f'#!/bin/sh\nuntil [ -e go ] || [ "$1" = snapshots ]; do sleep 0.1; done\nPATH=${{PATH#*:}} exec {reader} "$@"\n')
        held.chmod(0o755)
        with subprocess.Popen(["bash", "-c", save], cwd=node.root, start_new_session=True,
                              env={**self.environment, "PATH": f"{held.parent}:{self.environment['PATH']}"}) as second:
            try:
                srv.wait_for(lambda: (now := node.call("GET", "/cluster/backup")[1])["running"] and now["bytes"] > 1 << 20, 120)
                node.kill()
                (node.root / "go").touch()
                self.assertNotEqual(second.wait(300), 0)
            finally:
                if second.poll() is None:
                    os.killpg(second.pid, signal.SIGKILL)
        node = self.empty_node(1).start(three.READY_S)
        self.environment["WK_HTTPADDR"] = node.options["httpAddr"]
        self.shell(node, restore)
        self.assert_has(node, self.acknowledged)

    def assert_has(self, node, messages):
        missing = dict(messages)
        for group in GROUPS:
            seq = 1
            while page := self.ok(node, "/channel/messagesync", login_uid="ann", enforce=False, channel_id=group, channel_type=2,
                                  start_message_seq=seq, pull_mode=1, limit=50)["messages"]:
                for message in page:
                    number = int(message["client_msg_no"])
                    self.assertEqual(message["message_seq"], seq)
                    if number in missing:
                        self.assertTrue(message["payload"] == payload(number, missing.pop(number)), number)
                    seq += 1
        self.assertEqual(missing, {})
        conversations = self.ok(node, "/conversation/sync", uid="ben", msg_count=1)
        self.assertCountEqual([c["channel_id"] for c in conversations], GROUPS)

    def assert_restores(self, source, messages):
        """The output of the command `source` restores onto one node, and onto three."""
        single, first = self.empty_node(9), self.empty_node(1, joinToken="secret")
        for node in (single, first):
            self.assertIn(f"all {SLOTS} slots", self.shell(node, source + " | wk restore -"))
        self.assert_has(single.start(three.READY_S), messages)
        first.start(three.READY_S)
        seed = [f"127.0.0.1:{first.ports['cluster']}"]
        others = [self.empty_node(i, joinToken="secret", seed=seed).start(three.READY_S) for i in (2, 3)]

        def replicated():
            status = first.call("GET", "/cluster/status")[1]
            self.assertEqual([n["replicas"] for n in status["nodes"]], [SLOTS] * 3)
            self.shell(first, "wk status")

        srv.eventually(replicated, 600)
        first.kill()
        self.assert_has(others[0], messages)
