"""Idle slots send no heartbeats, and get new leaders when a node is killed or frozen."""
import itertools
import signal
import time
import unittest
import zlib

import three
from test_monitoring import values
from three import srv

SLOTS = 96
CONTROLLER_MESSAGES = 40    # a second: its group keeps its heartbeats, to two followers and back


def room_of(slot):
    return next(name for name in map("room%d".__mod__, itertools.count()) if zlib.crc32(name.encode()) % SLOTS == slot)


class Quiet(three.Running, unittest.TestCase):
    def become_quiet(self, nodes):
        """With heartbeats, every slot would send as much as the controller's group."""
        def check():
            self.assertEqual(values(nodes, "wkim_slots_quiet"), [SLOTS] * len(nodes))
            self.assertEqual(sum(values(nodes, "wkim_slot_leaders")), SLOTS)
            began, before = time.monotonic(), sum(values(nodes, "wkim_raft_messages_sent_total"))
            time.sleep(0.5)
            sent = sum(values(nodes, "wkim_raft_messages_sent_total")) - before
            self.assertLess(sent, 2 * CONTROLLER_MESSAGES * (time.monotonic() - began))
        srv.eventually(check, 30)

    def write_to_every_slot(self, node, expected_seq):
        for room in map(room_of, range(SLOTS)):
            status, body = node.post("/message/send", {"from_uid": "ann", "channel_id": room, "channel_type": 2,
                                                       "wait": 1, "payload": "aGk="})
            self.assertEqual(status, 200, body)
            self.assertEqual(node.call("GET", "/channel/max_message_seq?channel_type=2&channel_id=" + room),
                             (200, {"message_seq": expected_seq}))

    def test_all_slots_serve_after_a_node_is_frozen_and_after_one_is_killed(self):
        # Different numbers of shards: a slot's neighbours on its thread differ from node to node.
        cluster = three.Cluster({"cluster": {"slotCount": SLOTS}})
        self.addCleanup(self.end, cluster)
        nodes = cluster.nodes
        for shards, node in enumerate(nodes, 1):
            node.options = srv.merged(node.options, {"limits": {"shards": shards}})
            node.write_config()
        cluster.start()
        self.become_quiet(nodes)

        frozen = max(nodes, key=lambda n: values([n], "wkim_slot_leaders"))
        others = [n for n in nodes if n is not frozen]
        frozen.process.send_signal(signal.SIGSTOP)
        try:
            self.become_quiet(others)       # no call woke them
            self.write_to_every_slot(others[0], 1)
        finally:
            frozen.process.send_signal(signal.SIGCONT)
        self.become_quiet(nodes)

        cluster.lose(max(nodes, key=lambda n: values([n], "wkim_slot_leaders")))
        self.become_quiet(cluster.up)
        self.write_to_every_slot(cluster.up[0], 2)
