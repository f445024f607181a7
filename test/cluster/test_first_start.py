"""The default retention.forgetAfter counts from the first start on older data, for the whole cluster."""
import datetime
import re
import time
import unittest

import failures as f
import three
from three import srv

# isort: split
from receiver import Receiver

DAY_S = 86400
DROPPED = re.compile(r"^(\S+) .* webhook_dead_letters_dropped ", re.MULTILINE)


class Forgetting(three.Running, unittest.TestCase):
    def test_an_old_letter_stays_until_the_time_of_every_node_has_passed(self):
        hook = Receiver()
        hook.status = 503
        self.addCleanup(hook.close)
        cluster = self.serve({"cluster": {"slotCount": 2}, "retention": {"clockStepDelay": "0"},
                              "webhook": {"httpAddr": hook.url, "msgNotifyEventRetryMaxCount": 1, "focusEvents": ["msg.notify"]}},
                             start=False)
        for node in cluster.nodes:
            f.faults(node).step_clock(-40 * DAY_S)
        cluster.start()
        srv.eventually(lambda: self.assertEqual(cluster.post("/message/send", {**f.MESSAGE, "client_msg_no": "old"})[0], 200))
        holder = srv.wait_for(lambda: [node for node in cluster.nodes if any(
            path.stat().st_size for path in node.root.rglob("webhook-dead/*"))], 60, "the dead letter")[0]
        for node in cluster.nodes:
            node.environment = {}
        for node in cluster.nodes:
            node.stop()

        # Only another node was upgraded so recently that its 30 days have not quite passed.
        end_s = int(time.time()) + 20
        upgraded = next(node for node in cluster.nodes if node is not holder)
        (upgraded.root / "data/data/FIRST_START").write_text(f"{(end_s - 30 * DAY_S) * 1000}\n")
        cluster.start()
        dropped = srv.wait_for(lambda: DROPPED.search((holder.root / "out.log").read_text()), 120, "the letter to be dropped")
        self.assertGreaterEqual(datetime.datetime.fromisoformat(dropped[1]).timestamp(), end_s)
        self.assertNotIn("retention_differs", [reason["key"] for reason in holder.call("GET", "/cluster/health")[1]["reasons"]])


if __name__ == "__main__":
    unittest.main()
