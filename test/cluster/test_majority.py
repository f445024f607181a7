"""Nodes are lost for good: a minority is discarded, and the export of a survivor has all its data."""
import base64
import signal
import subprocess
import unittest

import three
from three import srv

# isort: split
import checksums

OPTIONS = {"cluster": {"joinToken": "secret", "slotCount": 4}}
ROOMS = ["room%d" % i for i in range(12)]
WAY_OUT = "docs/operations/recovery.md"


class Majority(three.Running, unittest.TestCase):
    def says(self, code, text, node, *words):
        done = subprocess.run([srv.PROGRAM, *map(str, words), "--config", str(node.config)], capture_output=True,
                              text=True, timeout=60 * srv.PATIENCE, check=False)
        said = done.stdout + done.stderr
        self.assertEqual(done.returncode, code, said)
        self.assertIn(text, said)
        return said

    def content(self, count):
        nodes = self.serve(OPTIONS, count=count).nodes
        for node in nodes:
            srv.eventually(lambda: self.says(0, "4 of 4", node, "status"), 60)
        return nodes

    def send(self, node, text):
        for room in ROOMS:
            status, body = node.post("/message/send", {"from_uid": "boss", "channel_id": room, "channel_type": 2,
                                                       "wait": 1, "payload": base64.b64encode(text).decode()})
            self.assertEqual(status, 200, body)

    def history(self, node, room):
        status, body = node.post("/channel/messagesync", {"login_uid": "boss", "enforce": False, "channel_id": room, "channel_type": 2,
                                                          "start_message_seq": 1, "pull_mode": 1, "limit": 10})
        self.assertEqual(status, 200, body)
        return [base64.b64decode(m["payload"]) for m in body["messages"]]

    def holds_all(self, node, others):
        def applied(one):
            return [s["applied"] for s in one.call("GET", "/cluster/status")[1]["slots"]]
        srv.eventually(lambda: self.assertTrue(all(applied(node) == applied(one) for one in others)), 30)

    def leave_behind(self, survivor):
        """Moves its data to a new cluster, and returns a node that has joined that."""
        if survivor.alive():
            srv.eventually(lambda: self.says(1, WAY_OUT, survivor, "status"), 30)
            self.assertEqual(survivor.stop(), 0)
        self.says(0, "may be missing", survivor, "export", "--out", survivor.root / "bundle")
        first = srv.Server(srv.merged(OPTIONS, {"cluster": {"nodeId": 1}}))
        self.addCleanup(srv.Running.end, self, first)
        self.assertNotIn("unreachable", self.says(0, "everything is stored", first, "import", survivor.root / "bundle"))
        first.start(three.READY_S)
        second = srv.Server(srv.merged(OPTIONS, {"cluster": {
            "nodeId": 2, "seed": ["%s:%d" % (first.host, first.ports["cluster"])]}}))
        self.addCleanup(srv.Running.end, self, second)
        second.start(three.READY_S)
        second.settle()
        self.assertEqual(checksums.problems([first, second]), [])
        return second

    def test_only_the_dead_one_of_three_is_discarded(self):
        asked, _, dead = self.content(3)
        dead.kill()
        self.says(1, "answers", asked, "discard", three.FIRST_ID + 1)
        srv.eventually(lambda: self.says(0, "done", asked, "discard", three.FIRST_ID + 2), 30)

    def test_a_node_that_has_just_died_is_told_to_leave_and_then_discarded(self):
        asked, _, dead = self.content(3)
        dead.kill()
        leave = subprocess.Popen([srv.PROGRAM, "leave", str(three.FIRST_ID + 2), "-c", asked.config], text=True,
                                 stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(leave.kill)
        self.assertIn("node", leave.stdout.readline())
        leave.send_signal(signal.SIGSTOP)  # so that it cannot see the end of the drain
        srv.eventually(lambda: self.says(0, "done", asked, "discard", three.FIRST_ID + 2), 30)
        leave.send_signal(signal.SIGCONT)
        self.assertIn("was removed", leave.communicate(timeout=60)[0])
        self.assertEqual(leave.returncode, 1)
        self.send(asked, b"one")

    def test_one_of_two_is_lost(self):
        nodes = self.content(2)
        leader = nodes[0].call("GET", "/cluster/status")[1]["controller"] - three.FIRST_ID
        survivor, lost, lost_id = nodes[leader], nodes[1 - leader], three.FIRST_ID + 1 - leader
        srv.eventually(lambda: self.assertIn(lost_id, [s["leader"] for s in lost.call("GET", "/cluster/status")[1]["slots"]]))
        self.says(1, "answers", survivor, "discard", lost_id)
        self.send(survivor, b"one")
        self.holds_all(survivor, [lost])
        lost.kill()
        srv.eventually(lambda: self.says(1, WAY_OUT, survivor, "discard", lost_id), 30)
        node = self.leave_behind(survivor)
        self.send(node, b"two")
        self.assertEqual([self.history(node, room) for room in ROOMS], [[b"one", b"two"]] * len(ROOMS))

    def test_two_of_three_are_lost_and_the_third_was_killed(self):
        survivor, *lost = self.content(3)
        self.send(survivor, b"one")
        self.send(survivor, b"two")
        self.holds_all(survivor, lost)
        for node in (survivor, *lost):
            node.kill()
        node = self.leave_behind(survivor)
        self.assertEqual([self.history(node, room) for room in ROOMS], [[b"one", b"two"]] * len(ROOMS))


if __name__ == "__main__":
    unittest.main()
