"""A user's budgets hold over the nodes of a cluster, and through the loss of any node but the one that counts them."""
import unittest

import three  # isort: split

from budgets import CHATS, DENIED, NOT_ALLOWED, OK, PERSON, RATE_LIMIT, Budgets


class ThreeNodes(Budgets, three.Running, unittest.TestCase):
    def start(self, options=None, **more):
        return super().start(three.srv.merged({"cluster": {"slotCount": 6}}, options or {}), **more).settle()

    def test_direct_sends_ask_the_receiver_beside_their_charge_and_keep_their_order(self):
        self.start({"limits": {"sendPerSecondPerUser": 20}})
        self.ok("/channel/blacklist_add", channel_id="cleo", channel_type=PERSON, uids=["eve"])
        for client in self.login("eve", 3):  # One on each node.
            sent = [(peer, client.send(peer, PERSON, "hi", f"{client.sock.fileno()}-{client.seq}", 0)) for peer in ["ben", "cleo"] * 8]
            acks = [(peer, client.wait("SENDACK", clientSeq=seq)) for peer, seq in sent]
            stored = [ack["messageSeq"] for _, ack in acks if ack["reasonCode"] == OK]
            self.assertEqual(stored, sorted(set(stored)))
            self.assertLessEqual({(peer, ack["reasonCode"]) for peer, ack in acks},
                                 {("ben", OK), ("ben", RATE_LIMIT), ("cleo", DENIED), ("cleo", RATE_LIMIT)})
            three.srv.wait_for(lambda c=client: self.reasons([(c, "ben", PERSON, 0)]) == [OK])
        # The budget's refusal comes before that of the receiver.
        three.srv.wait_for(lambda: RATE_LIMIT in self.reasons([(client, "cleo", PERSON, 0)] * 100))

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
