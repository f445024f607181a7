"""The settings that delete belong to the cluster: while the nodes' files differ, the value that keeps the most applies."""
import signal
import unittest

import failures as f
import three
from three import srv

# isort: split
import trimming

OPTIONS = {"cluster": {"slotCount": trimming.SLOTS}, "retention": {"on": True, "maxMessages": 2, "scanInterval": "1s"}}


class SharedRetention(three.Running, unittest.TestCase):
    def test_the_longest_limit_applies_also_while_its_node_is_away(self) -> None:
        cluster = self.serve(OPTIONS, start=False)
        generous, *strict = cluster.nodes
        f.configure(generous, {"retention": {"maxMessages": 4}})
        cluster.start().settle()
        trimming.write(strict[0], 6)
        trimming.await_lengths(strict[0], 4)
        self.assertEqual(trimming.problems(strict[0]), [("retention_differs", (
            "retention.maxMessages differs: node 1002 has 2, but the value of node 1001 applies, which keeps the most: 4"))])
        srv.wait_for(lambda: f.command(generous, "status", "--ok-to-stop").returncode == 0, 60)

        for node in cluster.nodes:
            node.stop()
        cluster.lost.append(generous)
        for node in strict:
            node.launch()
        trimming.write(strict[0], 2)
        trimming.await_lengths(strict[0], 4)

        f.configure(generous, {"retention": {"maxMessages": 2}})
        generous.start(three.READY_S)
        cluster.lost.clear()
        trimming.await_lengths(generous, 2)
        srv.eventually(lambda: self.assertEqual(trimming.problems(strict[1]), []))

    def test_every_key_that_deletes_is_compared_also_after_a_reload(self) -> None:
        cluster = self.serve(OPTIONS, start=False, count=2)
        first, second = cluster.nodes
        f.configure(first, {"retention": {"maxAge": "0h90m", "maxBytes": 5000, "forgetAfter": "60m", "keepAbuseRecords": False}})
        f.configure(second, {"retention": {"on": False, "maxAge": "90d", "forgetAfter": 0},
                             "feed": {"on": True, "maxAge": "1h", "maxBytes": 2048}})
        checked = f.command(first, "check-config", "--strict-config", "--set", "tokenAuthOn=true", "--set", "httpOpen=false")
        self.assertEqual(checked.returncode, 0, checked.stdout)
        self.assertIn("retention.forgetAfter: 60m means 60 minutes", checked.stdout)
        cluster.start()
        applied = {"retention.on": "false", "retention.maxAge": "90d", "retention.maxBytes": "no limit",
                   "retention.forgetAfter": "no limit", "retention.keepAbuseRecords": "true",
                   "feed.on": "true", "feed.maxAge": "3d", "feed.maxBytes": str(64 << 20)}

        def named() -> None:
            for node in cluster.nodes:
                self.assertEqual({text.split()[0]: text.rsplit(": ", 1)[1] for _, text in trimming.problems(node)}, applied)
        srv.eventually(named, 60)
        f.configure(first, {"retention": {"clockStepDelay": "48h"}})
        first.process.send_signal(signal.SIGHUP)
        applied["retention.clockStepDelay"] = "2d"
        srv.eventually(named, 60)
