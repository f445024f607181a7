"""/message/trace and send_ban hold for clients on all nodes, whichever node is asked."""
import unittest
import urllib.parse

import three
import wkproto
from manager import ACCOUNTS, Manager
from three import srv

ROOMS = ["room%d" % i for i in range(8)]


class Trace(three.Running, unittest.TestCase):
    def setUp(self):
        self.cluster = self.serve({"cluster": {"slotCount": 8}, **ACCOUNTS})
        self.people = {"on%d" % i: wkproto.login(node.tcp, "on%d" % i) for i, node in enumerate(self.cluster.nodes)}
        for client in self.people.values():
            self.addCleanup(client.close)
        for room in ROOMS:
            self.ok("/channel", channel_id=room, channel_type=2, subscribers=["ann", "away", *self.people])

    def ok(self, path, **body):
        status, answer = self.cluster.post(path, body)
        self.assertEqual(status, 200, answer)

    def trace(self, **query):
        status, answer = self.cluster.call("GET", "/message/trace?" + urllib.parse.urlencode(query))
        self.assertEqual(status, 200, answer)
        return answer

    def receivers_are(self, query, **expected):
        def look():
            got = self.trace(**query)["receivers"]
            self.assertEqual({state: got[state] for state in expected}, expected, got)
        srv.eventually(look)

    def test_receivers_of_all_nodes_and_those_of_a_lost_one(self):
        for room in ROOMS:
            self.ok("/message/send", from_uid="ann", channel_id=room, channel_type=2, client_msg_no=room, payload="eA==")
            for client in self.people.values():
                self.assertIsNotNone(client.wait("RECV"))
            self.receivers_are({"client_msg_no": room}, acknowledged=3, offline=1, unknown=0)
        self.assertEqual(self.trace(client_msg_no=ROOMS[0])["unreachable"], [])
        for client in self.people.values():
            self.assertEqual(client.say("elsewhere", 2, "x")["reasonCode"], 3)
        admin = Manager(self.cluster.nodes[1:], "admin")
        for node_id, uid in enumerate(self.people, three.FIRST_ID):
            self.assertEqual(admin.column("node_id", "refusals", from_uid=uid), [node_id])
        self.cluster.lose(self.cluster.nodes[0])
        for room in ROOMS:
            self.receivers_are({"client_msg_no": room, "channel_id": room, "channel_type": 2},
                               acknowledged=2, offline=0, unknown=2)
        refusals = admin.get("refusals", from_uid="on0")
        self.assertEqual((refusals["items"], refusals["unreachable"]), ([], [three.FIRST_ID]))
        srv.eventually(self.names_the_lost_node, 60)
        # Nodes that start afterwards have never had a link to it.
        for node in self.cluster.up:
            node.kill()
            node.launch()
        self.cluster.wait()
        srv.eventually(self.names_the_lost_node, 60)

    def names_the_lost_node(self):
        for room in ROOMS:
            trace = self.trace(client_msg_no=room, channel_id=room, channel_type=2)
            self.assertEqual(trace["unreachable"], [three.FIRST_ID])
            status, answer = self.cluster.call("GET", "/message/trace?client_msg_no=none")
            self.assertEqual(status, 404, answer)
            self.assertIn("node %d did not answer" % three.FIRST_ID, answer["msg"])

    def test_a_ban_holds_once_it_is_answered_and_its_refusals_are_found(self):
        for turn in range(40):
            for uid, client in self.people.items():
                banned, number = turn % 2, "%s-%d" % (uid, turn)
                self.ok("/channel/info", channel_id=uid, channel_type=1, send_ban=banned)
                self.assertEqual(client.say(ROOMS[0], 2, "x", number=number)["reasonCode"], 25 if banned else 1)
                self.assertEqual(len(self.trace(client_msg_no=number)["refused"]), banned)


if __name__ == "__main__":
    unittest.main()
