"""msg.offline names all who are away, whichever nodes lead their slots, also when one of these is lost."""
import unittest

import three
import test_webhook
from three import srv

AWAY = {"away%d" % i for i in range(20)}
ROOMS = ["room%d" % i for i in range(12)]


class Offline(three.Running, unittest.TestCase):
    def setUp(self):
        self.hook = test_webhook.Receiver()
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


if __name__ == "__main__":
    unittest.main()
