"""Orderly restarts of one node after the other, and what is not in the log at once, or never."""
import base64
import itertools
import threading
import time
import unittest

import three
import wkproto
from test_erased_streams import Erasing

ROOMS = [{"channel_id": "room%d" % i, "channel_type": 2} for i in range(8)]


class ErasedStreams(three.Running, Erasing, unittest.TestCase):
    def test_text_stays_erased_under_a_new_leader(self):
        def lose_the_leader():
            self.server.lose(self.server.leader_of("any"))
        self.begin()
        self.check(lose_the_leader)


class Restart(three.Running, unittest.TestCase):
    def setUp(self):
        self.cluster = self.serve({"cluster": {"slotCount": 8}})
        self.stays = self.cluster.nodes[0]

    def post(self, path, **body):
        status, answer = self.stays.post(path, body)
        self.assertEqual(status, 200, answer)
        return answer

    def lead_all(self, index):
        for slot in range(8):
            self.post("/cluster/slots/%d/leader" % slot, node_id=three.FIRST_ID + index)
        three.srv.eventually(lambda: self.assertEqual(self.stays.call("GET", "/cluster/status")[1]["nodes"][index]["leads"], 8), 60)
        self.stays.settle()

    def test_streams_keep_every_piece_that_was_acknowledged(self):
        for room in ROOMS:
            self.post("/message/send", **room, from_uid="bot", is_stream=1, client_msg_no="s", payload="eA==", wait=1)
        acknowledged, count = set(), itertools.count()
        stops = threading.Thread(target=lambda: (self.lead_all(1), self.cluster.nodes[1].stop()))
        while not stops.ident or stops.is_alive():
            for room in ROOMS:
                piece = str(next(count))
                if self.stays.post("/message/event", dict(room, client_msg_no="s", event_type="stream.delta", event_id=piece,
                                                          payload={"kind": "text", "delta": piece + " "}))[0] == 200:
                    acknowledged.add(piece.encode())
            if not stops.ident:
                stops.start()
        self.assertGreater(len(acknowledged), len(ROOMS))
        for room in ROOMS:
            message, = self.post("/channel/messagesync", **room, login_uid="bot", enforce=False, limit=1)["messages"]
            acknowledged -= set(base64.b64decode(message.get("stream_data", "")).split())
        self.assertEqual(acknowledged, set())

    def test_the_first_push_to_a_restarted_node_arrives(self):
        node, people = self.cluster.nodes[1], ["user%d" % i for i in range(8)]
        self.post("/channel", **ROOMS[0], subscribers=people)
        self.lead_all(0)                            # no leader changes, which may cost such a message
        for _ in range(2):
            clients = [wkproto.login(node.tcp, uid) for uid in people]
            time.sleep(three.srv.PATIENCE)          # the leader has asked the node for its clients
            self.post("/message/send", **ROOMS[0], from_uid="bot", payload="eA==", header={"no_persist": 1})
            for client in clients:
                self.assertTrue(client.wait("RECV", 10))
                client.close()
            node.stop()
            node.start(three.READY_S)


class Sole(three.Running, unittest.TestCase):
    def test_the_restart_of_a_node_whose_slots_nobody_can_take_closes_no_client_elsewhere(self):
        stays, goes = self.serve({"cluster": {"slotCount": 8, "slotReplicaCount": 1}}, count=2).nodes
        ann = wkproto.login(stays.tcp, "ann")
        self.addCleanup(ann.close)
        for room in ROOMS:
            self.assertEqual(stays.post("/channel", dict(room, subscribers=["ann"]))[0], 200)

        def say_everywhere():
            for room in ROOMS:
                three.srv.eventually(lambda: self.assertEqual(
                    stays.post("/message/send", dict(room, from_uid="bot", payload="eA==", wait=1))[0], 200))
                self.assertTrue(ann.wait("RECV", 10, channelId=room["channel_id"]))
        say_everywhere()
        goes.stop()
        goes.start(three.READY_S)
        say_everywhere()
        self.assertFalse(ann.closed.is_set())


if __name__ == "__main__":
    unittest.main()
