"""Clients that send faster than the nodes deliver."""
import concurrent.futures
import struct
import unittest

import three
import wkproto
from wkproto import frame, text

NO_PERSIST, COUNT = 1, 60000


class Floods(three.Running, unittest.TestCase):
    def flood(self, client, channel):
        """Reasons of the SENDACKs, until the connection ends."""
        body = b"\0" + struct.pack(">I", 1) + text("") + text(channel) + b"\3" + bytes(4) + text("") + b"z"
        client.raw(frame(wkproto.SEND, NO_PERSIST, body) * COUNT)
        reasons = []
        while len(reasons) < COUNT and (ack := client.wait("SENDACK")):
            reasons.append(ack["reasonCode"])
        return reasons

    def test_who_floods_with_messages_that_are_not_stored_is_slowed_down_and_not_closed(self):
        cluster = self.serve()
        clients = [wkproto.login(cluster.tcp, "u%d" % i) for i in range(6)]
        for client in clients:
            self.addCleanup(client.close)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            for reasons in pool.map(self.flood, clients, ["sink|%d" % i for i in range(6)]):
                self.assertEqual((len(reasons), set(reasons)), (COUNT, {1}))
