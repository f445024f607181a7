"""A user's budgets hold over the nodes of a cluster, and through the loss of any node but the one that counts them."""
import unittest

import three  # isort: split

from budgets import CHATS, NOT_ALLOWED, OK, PERSON, Budgets


class ThreeNodes(Budgets, three.Running, unittest.TestCase):
    def start(self, options=None, **more):
        return super().start(three.srv.merged({"cluster": {"slotCount": 6}}, options or {}), **more).settle()

    def test_only_a_new_leader_of_the_users_slot_refills_it(self):
        cluster = self.start()
        counter = cluster.leader_of("eve")
        other = next(uid for uid in "abcdefghij" if cluster.leader_of(uid) is not counter)
        for uid in "eve", other:
            self.assertEqual(self.first(self.login(uid)[0], *"uvwxy"), [OK] * CHATS + [NOT_ALLOWED])
        cluster.lose(counter)
        up = {node.options["cluster"]["nodeId"] for node in cluster.up}
        for node in cluster.up:
            three.srv.wait_for(lambda n=node: {s["leader"] for s in n.call("GET", "/cluster/status")[1]["slots"]} <= up)
        cluster.wait()
        for uid, fresh in ("eve", CHATS), (other, 0):
            clients = self.login(uid, 2)
            reasons = self.reasons([(clients[i % 2], f"victim{i}", PERSON, 0) for i in range(20)])
            self.assertEqual(sorted(reasons), [OK] * fresh + [NOT_ALLOWED] * (20 - fresh))


if __name__ == "__main__":
    unittest.main()
