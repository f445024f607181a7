"""Operators put an old copy in the place of a node's data, or none: nothing that was acknowledged is lost."""
import os
import shutil
import subprocess
import unittest

import three
from three import srv

OPTIONS = {"cluster": {"joinToken": "secret", "slotCount": 4}}


def save(node):
    node.stop()
    subprocess.run(["cp", "-a", node.options["rootDir"], node.root / "copy"], check=True)
    node.start(three.READY_S)


def wipe(node):
    node.kill()
    shutil.rmtree(node.options["rootDir"])


def restore(node):
    wipe(node)
    os.rename(node.root / "copy", node.options["rootDir"])


def write(node, member):
    return node.post("/channel/subscriber_add", {"channel_id": "g", "channel_type": 2, "subscribers": [member]})[0]


def listens(node):
    try:
        return bool(node.call("GET", "/livez"))
    except ConnectionRefusedError:
        return False


class Restored(three.Running, unittest.TestCase):
    def writes(self, node, member):
        srv.eventually(lambda: self.assertEqual(write(node, member), 200), 60)

    def has(self, node, *members):
        srv.eventually(lambda: self.assertEqual(node.call("GET", "/cluster/channels/g/2/subscribers")[1], [*members]), 60)

    def settled(self, node):
        def check():
            status = node.call("GET", "/cluster/status")[1]
            self.assertEqual([(n["linked"], n["replicas"]) for n in status["nodes"]], [(True, 4)] * 3)
        srv.eventually(check, 60)   # An emptied node may not have joined yet.
        node.settle()

    def stands_aside(self, node):
        srv.eventually(lambda: self.assertIn('"msg":"data_outdated"', node.tail(1000)), 60)
        srv.eventually(lambda: self.assertTrue(listens(node)), 60)  # the links come up before the API
        self.assertFalse(node.ready())
        self.assertNotEqual(write(node, "lost"), 200)
        self.assertIn("begin with an empty dataDir", str(node.call("GET", "/cluster/status")[1]["waits"]))

    def server(self, number, first=None):
        seed = {"seed": ["%s:%d" % (first.host, first.ports["cluster"])]} if first else {}
        server = srv.Server(srv.merged(OPTIONS, {"cluster": {"nodeId": number, **seed}}))
        self.addCleanup(srv.Running.end, self, server)
        return server.start(three.READY_S)

    def test_a_copy_elects_nobody_with_a_node_that_was_away(self):
        whole, behind, copied = self.serve({"cluster": {"slotCount": 4}}).nodes
        save(copied)
        self.settled(behind)
        behind.kill()
        self.writes(whole, "ann")
        whole.kill()
        restore(copied)
        behind.launch()
        copied.launch()
        self.stands_aside(copied)
        whole.launch()
        wipe(copied)
        copied.start(three.READY_S)
        self.has(copied, "ann")

    def test_a_member_without_its_log_is_neither_started_nor_repaired_unasked(self):
        cluster = self.serve(OPTIONS)
        node = cluster.nodes[0]
        self.writes(node, "ann")
        self.settled(node)
        for one in cluster.nodes:
            one.stop()
        shutil.rmtree(next(node.root.glob("**/data/log")))
        for words, code, said in (([], 1, "/log is gone"), (["repair-data"], 2, "a member of a cluster"),
                                  (["repair-data", "--lossy"], 1, "serves again")):
            done = subprocess.run([srv.PROGRAM, *words, "--config", node.config], capture_output=True, text=True,
                                  timeout=60 * srv.PATIENCE, check=False)
            self.assertIn(said, done.stdout + done.stderr)
            self.assertEqual(done.returncode, code)
        cluster.nodes[1].launch()
        self.has(node.start(three.READY_S), "ann")

    def test_a_copy_from_before_others_joined_stops_serving(self):
        first = self.server(1)
        save(first)
        self.server(2, first)
        self.settled(self.server(3, first))
        restore(first)
        first.launch()
        self.stands_aside(first)

    def test_a_folder_that_was_replaced_stands_aside(self):
        other, node, _ = self.serve(OPTIONS).nodes
        self.writes(other, "ann")
        self.settled(other)
        node.kill()
        os.rename(node.options["rootDir"], node.root / "copy")      # its disk is not mounted
        self.has(node.start(three.READY_S), "ann")
        self.settled(other)
        restore(node)
        for _ in range(2):                                          # a restart does not make it a new node
            node.launch()
            srv.eventually(lambda: self.assertIn("empty dataDir", str(other.call("GET", "/cluster/status")[1]["waits"])), 30)
            self.stands_aside(node)
            node.stop()
            srv.eventually(lambda: self.assertIn("refused", str(other.call("GET", "/cluster/status")[1]["waits"])), 30)
        shutil.rmtree(node.options["rootDir"])
        self.has(node.start(three.READY_S), "ann")

    def test_the_first_node_without_its_data_joins_instead_of_founding(self):
        first = self.server(1)
        self.writes(first, "ann")
        self.server(2, first)
        self.settled(self.server(3, first))
        wipe(first)
        self.has(first.start(three.READY_S), "ann")


if __name__ == "__main__":
    unittest.main()
