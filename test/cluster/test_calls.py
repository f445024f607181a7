"""Every call is answered by every node as by one that is alone, and clients write and read on any node."""
import base64
import unittest

import three
import test_http_v2 as recorded
import test_scenarios as played
import wkproto

ROOMS = ["room%d" % i for i in range(24)]       # in most of the 16 slots


OWN = ("/varz", "/connz")                       # about the node that is asked, unless node_id names another


class Transcript(recorded.Transcript):
    """The clients are on the first node; each call goes to the next one, but for those in OWN."""

    def ask(self, request):
        if request["path"] in OWN:
            self.server.begin_anew()
        return super().ask(request)

    def connect(self, step, name, wait):
        self.server.begin_anew()
        return super().connect(step, name, wait)


class Recorded(three.Running, recorded.Recorded):
    """The recorded transcripts of test/api."""
    transcript = Transcript
    test_with_manager_token = None      # The node that is asked checks the token by itself.


class Play(played.Play):
    """Each client and each call goes to the next node; the vectors know of one, 1001."""

    def do_connect(self, step, want):
        have = super().do_connect(step, want)
        if have.get("node_id") in [three.FIRST_ID + i for i in range(len(self.server.nodes))]:
            have["node_id"] = three.FIRST_ID
        return have


class Scenarios(three.Running, played.Scenarios):
    """The messaging scenarios of test/api."""
    quick, player = True, Play


class Clients(three.Running, unittest.TestCase):
    def history(self, node, room):
        status, body = node.post("/channel/messagesync", {"login_uid": "reader", "enforce": False, "channel_id": room,
                                                          "channel_type": 2, "limit": 100})
        self.assertEqual(status, 200, body)
        return [(m["message_seq"], base64.b64decode(m["payload"]).decode()) for m in body["messages"]]

    def test_nodes_that_start_together_number_their_connections_apart(self):
        cluster = self.serve({"cluster": {"slotCount": 16}})
        numbers = []
        for node in cluster.nodes:
            self.addCleanup(wkproto.login(node.tcp, "ann", device=str(len(numbers))).close)
            numbers.append(node.call("GET", "/connz")[1]["connections"][0]["id"])
        numbers.sort()
        self.assertGreater(min(b - a for a, b in zip(numbers, numbers[1:])), 10 ** 11)
        self.assertLess(numbers[-1], 2 ** 53)

    def test_what_clients_send_on_one_node_is_pushed_and_read_on_all(self):
        cluster = self.serve({"cluster": {"slotCount": 16}, "whitelistOffOfPerson": True})
        for room in ROOMS:
            self.assertEqual(cluster.post("/channel", {"channel_id": room, "channel_type": 2,
                                                       "subscribers": ["s0", "s1", "s2", "reader"]})[0], 200)
        clients = [wkproto.login(node.tcp, "s%d" % i) for i, node in enumerate(cluster.nodes)]
        for n in range(3):
            for i, client in enumerate(clients):
                for room in ROOMS:
                    ack = client.say(room, 2, "%d of s%d" % (n, i))
                    self.assertEqual((ack["reasonCode"], ack["messageSeq"]), (1, 3 * n + i + 1))
        for node in cluster.nodes:
            for room in ROOMS:
                self.assertEqual(self.history(node, room),
                                 [(3 * n + i + 1, "%d of s%d" % (n, i)) for n in range(3) for i in range(3)])
        for i, client in enumerate(clients):
            self.assertEqual(self.received(client), {room: [n for n in range(1, 10) if (n - 1) % 3 != i]
                                                     for room in ROOMS})
            client.close()

    def received(self, client):
        """Numbers of the messages that were pushed, by room, in the order in which they came."""
        found = {room: [] for room in ROOMS}
        for _ in range(6 * len(ROOMS)):
            one = client.wait("RECV")
            self.assertIsNotNone(one, found)
            found[one["channelId"]].append(one["messageSeq"])
        return found

    def connections(self, asked, node):
        status, body = asked.call("GET", "/connz?node_id=%d" % node)
        self.assertEqual(status, 200, body)
        self.assertEqual(body["total"], len(body["connections"]), body)
        return {c["uid"]: c["id"] for c in body["connections"] if c["node_id"] == node}

    def test_connections_of_each_node_are_listed_and_ended_by_all(self):
        nodes = self.serve().nodes
        ids = [three.FIRST_ID + i for i in range(3)]
        for i, node in enumerate(nodes):
            other, third = (i + 1) % 3, (i + 2) % 3
            for path, named in (("/conn/kick", {"node_id": ids[i]}), ("/conn/kick", {}),
                                ("/conn/remove", {"node_id": ids[i], "op_node_id": ids[third]})):
                ann = wkproto.login(node.tcp, "ann")
                seen = self.connections(nodes[other], ids[i])
                self.assertEqual(list(seen), ["ann"])
                self.assertEqual(self.connections(node, ids[other]), {})
                body = {"uid": "ann", "conn_id": seen["ann"]}
                self.assertEqual(nodes[other].post(path, dict(body, node_id=ids[other])), (200, {"status": 200}))
                self.assertTrue(ann.ping())             # it is not on that node
                self.assertEqual(nodes[other].post(path, dict(body, **named)), (200, {"status": 200}))
                self.assertTrue(ann.closed.wait(20), (path, named))
                self.assertEqual(ann.wait("DISCONNECT", 1) is not None, path == "/conn/kick")
                ann.close()

    def test_a_node_that_cannot_be_asked_for_its_connections_is_named(self):
        nodes = self.serve().nodes
        self.assertEqual(nodes[0].call("GET", "/connz?node_id=1009")[0], 400)
        self.assertEqual(nodes[0].call("GET", "/varz?node_id=1009")[0], 400)
        nodes[2].kill()
        for path in ("/connz", "/varz"):
            status, body = nodes[0].call("GET", path + "?node_id=1003")
            self.assertEqual((status, body["msg"]), (503, "node 1003 does not answer"))

    def test_the_figures_of_each_node_are_told_by_all(self):
        nodes = self.serve({"cluster": {"slotCount": 4}}).nodes
        self.addCleanup(wkproto.login(nodes[2].tcp, "ann").close)
        own = nodes[2].call("GET", "/varz?show=conn")[1]

        def check():
            status, told = nodes[0].call("GET", "/varz?node_id=1003&show=conn")
            self.assertEqual((status, list(told)), (200, list(own)))
            for name in ("server_id", "tcp_addr", "ws_addr", "api_url"):
                self.assertEqual(told[name], own[name])
            self.assertEqual((told["connections"], [c["uid"] for c in told["conns"]]), (1, ["ann"]))
        three.srv.eventually(check)
        self.assertEqual(nodes[0].call("GET", "/plugins?node_id=1003"), (200, []))


if __name__ == "__main__":
    unittest.main()
