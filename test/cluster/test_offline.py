"""msg.offline names all who are away, whichever nodes lead their slots, also when one of these is lost."""
import signal
import unittest

import three
import receiver
import wkproto
from three import srv

AWAY = {"away%d" % i for i in range(20)}
ROOMS = ["room%d" % i for i in range(12)]


class Offline(three.Running, unittest.TestCase):
    def setUp(self):
        self.hook = receiver.Receiver()
        self.addCleanup(self.hook.close)
        self.cluster = self.serve({"cluster": {"slotCount": 8},
                                   "webhook": {"httpAddr": "http://127.0.0.1:%d/" % self.hook.port}})

    def send_to_all(self, **header):
        for room in ROOMS:
            channel = {"channel_id": room, "channel_type": 2}
            self.assertEqual(self.cluster.post("/channel", {**channel, "subscribers": ["ann", *AWAY]})[0], 200)
            self.assertEqual(self.cluster.post("/message/send", {**channel, "from_uid": "ann", "payload": "eA==",
                                                                 "header": header, "wait": 1})[0], 200)

    def all_are_named(self):
        named = {(body["channel_id"], uid) for _, body in self.hook.all("msg.offline") for uid in body["to_uids"]}
        self.assertEqual(len(named ^ {(room, uid) for room in ROOMS for uid in AWAY}), 0)

    def test_of_messages_that_are_not_stored(self):
        self.send_to_all(no_persist=1)
        srv.eventually(self.all_are_named, 20)

    def test_of_rows_that_a_lost_leader_left(self):
        self.hook.status = 500
        self.send_to_all()
        self.cluster.lose(self.cluster.nodes[0])
        self.hook.status = 200
        srv.eventually(self.all_are_named, 30)


class Connected(three.Running, unittest.TestCase):
    """Clients of a failed node are reported, and clients of the other nodes are not."""

    def reported_after(self, fault):
        hook = receiver.Receiver()
        self.addCleanup(hook.close)
        cluster = self.serve({"cluster": {"slotCount": 8}, "tokenAuthOn": True,
                              "webhook": {"httpAddr": "http://127.0.0.1:%d/" % hook.port}})
        homes = {"user%d" % i: cluster.nodes[i % 3] for i in range(24)}
        for uid, node in homes.items():
            self.assertEqual(node.post("/user/token", {"uid": uid, "token": "t", "device_level": 1})[0], 200)
            self.addCleanup(wkproto.login(node.tcp, uid, token="t").close)
        failed, survivor = cluster.nodes[:2]
        for room in ROOMS:
            channel = {"channel_id": room, "channel_type": 2, "subscribers": list(homes)}
            self.assertEqual(survivor.post("/channel", channel)[0], 200)
        self.addCleanup(cluster.lose, failed)
        failed.process.send_signal(fault)
        for room in ROOMS:
            message = {"channel_id": room, "channel_type": 2, "client_msg_no": room, "payload": "eA==", "wait": 1}
            srv.eventually(lambda: self.assertEqual(survivor.post("/message/send", message)[0], 200), 60)
        expected = {(room, uid) for room in ROOMS for uid, node in homes.items() if node is failed}
        srv.eventually(lambda: self.assertEqual(
            {(body["channel_id"], uid) for _, body in hook.all("msg.offline") for uid in body["to_uids"]}, expected), 40)

    def test_a_node_is_killed(self):
        self.reported_after(signal.SIGKILL)

    def test_a_node_freezes(self):
        self.reported_after(signal.SIGSTOP)


if __name__ == "__main__":
    unittest.main()
