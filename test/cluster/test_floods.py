"""Clients that send faster than the nodes deliver, or than they reach each other."""
import concurrent.futures
import signal
import struct
import unittest

import server as srv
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
        cluster = self.serve({"cluster": {"reqTimeout": "%ds" % (10 * srv.PATIENCE)}, "clients": {"channelTypes": []}})
        clients = [wkproto.login(cluster.tcp, "u%d" % i) for i in range(6)]
        for client in clients:
            self.addCleanup(client.close)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            for reasons in pool.map(self.flood, clients, ["sink|%d" % i for i in range(6)]):
                self.assertEqual((len(reasons), set(reasons)), (COUNT, {1}))

    def test_long_logins_that_wait_for_other_nodes_are_bounded(self):
        cluster = self.serve()
        for node in cluster.nodes[1:]:
            node.process.send_signal(signal.SIGSTOP)
        try:
            for i in range(200):
                self.addCleanup(wkproto.Client(cluster.nodes[0].tcp, "u%d" % i, token="t" * 32000).close)
            srv.eventually(lambda: self.assertIn("limit_reached scope=connect", cluster.nodes[0].tail(200)))
        finally:
            for node in cluster.nodes[1:]:
                node.process.send_signal(signal.SIGCONT)

        def admitted():
            client = wkproto.Client(cluster.nodes[0].tcp, "ann", token="t" * 32000)
            self.addCleanup(client.close)
            self.assertEqual((client.wait("CONNACK") or {}).get("reasonCode"), 1)
        srv.eventually(admitted)
