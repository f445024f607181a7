"""Late sends ask the leaders on other nodes, and a leaving node hands over its dead letters."""

import subprocess
import unittest
from collections import Counter

import three
from three import srv

# isort: split
from test_late_sends import DEAD, RECALLED, Scene, User


class DeadLetters(three.Running, Scene):
    def serve(self, options, **more):
        return super().serve(options, count=4, **more)

    def command(self, *words):
        return subprocess.run([srv.PROGRAM, *words, "--config", self.nodes[0].config], capture_output=True,
                              text=True, timeout=180, check=False)

    def choose_leaver(self):
        leaver = max(self.nodes, key=lambda node: len(self.letters(node)))
        self.nodes = [node for node in self.nodes if node is not leaver]
        return leaver, str(leaver.options["cluster"]["nodeId"])

    def test_queued_webhooks_and_repeated_recvs(self):
        self.start(self.options())
        self.check_queued_copies()

    def test_letters_outlive_their_node(self):
        self.start(self.options(msgNotifyEventRetryMaxCount=1))
        self.send_all()
        # Delivery is at least once: a slot whose leader changes may give up on a message twice.
        srv.wait_for(lambda: Counter(self.shown()) >= Counter(list(self.ids) * 2))
        before = Counter(self.shown())
        leaver, number = self.choose_leaver()
        for verb in ("leave", "remove"):
            done = self.command(verb, number)
            self.assertEqual(done.returncode, 0, done)
        self.server.lose(leaver)
        self.assertGreaterEqual(Counter(self.shown()), before)
        self.change()
        self.erase()
        self.replay()
        self.assert_taken(["final", "kept", RECALLED], ["final", "kept"])

    def test_a_node_whose_letters_fit_nowhere_is_not_removed(self):
        self.start(self.options(msgNotifyEventRetryMaxCount=1, deadMaxBytes="1MiB"))
        User(self.server, "ann", channel_id="away", channel_type=1).send("x" * 760_000)
        srv.eventually(lambda: self.assertTrue(any(map(self.letters, self.nodes))))
        leaver, number = self.choose_leaver()
        self.assertIn("before you stop it", self.command("leave", number).stdout)
        self.assertIn("dead letters", self.command("remove", number).stderr)
        leaver.post(DEAD + "/drop", {"all": 1})
        self.assertEqual(self.command("remove", number).returncode, 0)
        self.server.lose(leaver)


if __name__ == "__main__":
    unittest.main()
