"""Pins survive the loss of their leader: the cursor reports each change, and every replica has the same list."""
import unittest

import three
from three import srv

# isort: split
from test_edits import Retrying
from updates import User


class Failover(three.Running, unittest.TestCase):
    def leader(self, cluster):
        status, answer = cluster.up[0].call("GET", "/cluster/slots/0/config")
        self.assertTrue(status == 200 and answer["leader_id"], answer)
        return cluster.nodes[answer["leader_id"] - three.FIRST_ID]

    def test_a_new_leader_has_the_pins_and_continues_the_cursor(self):
        cluster = self.serve({"cluster": {"slotCount": 1}})
        ann, cleo = (User(Retrying(cluster), uid) for uid in ("ann", "cleo"))
        ann.ok("/channel", subscribers=["ann"], history="joined")
        self.assertEqual(ann.server.post("/group/member", {**ann.channel, "member": "ann", "role": "owner"})[0], 200)
        messages = [ann.send("text", client_msg_no=str(i)) for i in range(3)]
        ann.ok("/channel/subscriber_add", subscribers=["cleo"])
        cleo.page()

        def seen():
            changed = cleo.page(include=["pins"], enforce=True)["pins_changed"]
            return changed, [m["message_idstr"] for m in cleo.history(view="pinned", limit=20, enforce=True)]
        for message in messages:
            ann.ok("/message/pin", message_id=message, on=True)
        leader = srv.eventually(lambda: self.leader(cluster), 60)
        leader.kill()
        self.assertEqual(seen(), (True, messages))
        ann.ok("/message/pin", message_id=messages[0], on=True)
        self.assertEqual(seen(), (False, messages))
        ann.ok("/message/pin", message_id=messages[0], on=False)
        ann.ok("/message/revoke", message_id=messages[1])
        self.assertEqual(seen(), (True, messages[2:]))

        # Only leaders serve reads, so each replica takes a turn, also the one that has missed these changes.
        leader.start(60)
        for node in cluster.nodes:
            def lead(node=node):
                node.post("/cluster/slots/0/leader", {"node_id": node.options["cluster"]["nodeId"]})
                self.assertIs(self.leader(cluster), node)
            srv.eventually(lead, 60)
            self.assertEqual(seen(), (False, messages[2:]))


if __name__ == "__main__":
    unittest.main()
