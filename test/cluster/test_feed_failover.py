"""Feed cursors and acknowledgements survive the loss of a leader."""
import unittest

import three
from feed import Sink
from three import srv


class Feed(three.Running, unittest.TestCase):
    def post(self, node, path, **body):
        srv.eventually(lambda: self.assertEqual(node.post(path, body)[0], 200), 60)

    def send(self, node, number):
        for channel in "abcdefgh":
            self.post(node, "/message/send", channel_id=channel, channel_type=2, client_msg_no=number, payload="eA==")

    def test_a_consumer_continues_on_another_node(self):
        first, second, third = self.serve({"cluster": {"slotCount": 6}, "feed": {"on": True},
                                           "message": {"idempotent": True}}).nodes
        self.send(first, "copied")
        sink = srv.eventually(Sink(first).drain)
        for slot, cursor in sink.cursors.items():
            self.post(first, "/feed/ack", consumer="sink", slot=slot, cursor=cursor)
        self.send(first, "before")
        first.kill()
        self.send(second, "after")
        sink.server = third
        srv.eventually(sink.drain, 60)
        self.assertEqual((len(sink.rows), sink.kinds.count("message")), (24, 24))
        srv.eventually(lambda: self.assertEqual(
            sorted(c["data"]["client_msg_no"] for page in sink.read(consumer="sink")["slots"] for c in page["changes"]),
            ["after"] * 8 + ["before"] * 8))
        first.start()
