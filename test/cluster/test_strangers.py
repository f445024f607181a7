"""Strangers at the ports between nodes: who does not know cluster.joinToken learns nothing of what the nodes
keep, ends no link and keeps no node out."""
import contextlib
import os
import socket
import struct
import subprocess
import tempfile
import unittest

import three
from nodeproto import HELLO, PING, PROOF, REFUSE, SLOTS, frame, hello, proof

SECRET = b"secret"
STRANGERS = three.ROOT / "build" / "test" / "flood" / "strangers"
OTHER = three.FIRST_ID + 1                      # who the strangers say they are

# What is sent to node FIRST_ID -> kinds of the frames that it answers before it closes.
HOSTILE = {
    "noise": (os.urandom(5000), []),
    "HTTP": (b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", []),
    "nothing in a frame": (frame(HELLO, b""), []),
    "a frame of 2 GiB": (frame(HELLO, b"", length=1 << 31), []),
    "a hello that is too long": (frame(HELLO, bytes(16385)), []),
    "a hello in pieces": (frame(HELLO, hello(OTHER), cut=1), []),
    "a damaged hello": (frame(HELLO, hello(OTHER))[:-1] + b"x", []),
    "no hello": (frame(PROOF, bytes(40)), []),
    "its own name": (frame(HELLO, hello(three.FIRST_ID)), [HELLO, REFUSE]),
    "no token": (frame(HELLO, hello(OTHER, token=0)), [HELLO, REFUSE]),
    "another cluster": (frame(HELLO, hello(OTHER, cluster=b"x" * 16)), [HELLO, REFUSE]),
    "a version to come": (frame(HELLO, hello(OTHER, min=9, max=9)), [HELLO, REFUSE]),
    "two hellos": (frame(HELLO, hello(OTHER)) * 2, [HELLO]),
    "a guessed proof": (frame(HELLO, hello(OTHER)) + frame(PROOF, bytes(40)), [HELLO, REFUSE]),
    "entries without a proof": (frame(HELLO, hello(OTHER)) + frame(SLOTS, bytes(9)), [HELLO]),
    "a ping without a proof": (frame(HELLO, hello(OTHER)) + frame(PING, bytes(8)), [HELLO]),
    "a refusal with words": (frame(HELLO, hello(OTHER)) + frame(REFUSE, b"\x0a" + b'"\n' * 5000), [HELLO]),
    "your data is outdated": (frame(HELLO, hello(OTHER)) + frame(REFUSE, b"\x0b"), [HELLO]),
}


class Peer:
    """Somebody who dials a node, or whom a node has dialled."""

    def __init__(self, node=None, sock=None):
        self.sock = sock or socket.create_connection(("127.0.0.1", node.ports["cluster"]), 20 * three.srv.PATIENCE)

    def send(self, data):
        with contextlib.suppress(ConnectionError):
            self.sock.sendall(data)

    def read(self):
        """The next frame: (kind, bytes); None at the end."""
        with contextlib.suppress(ConnectionError):
            head = self.sock.recv(12, socket.MSG_WAITALL)
            if len(head) == 12:
                n, _, _, kind, _ = struct.unpack(">IBBHI", head)
                return kind, self.sock.recv(n, socket.MSG_WAITALL) if n else b""
        return None

    def rest(self):
        """Kinds of the frames until the node closes."""
        found = []
        while (one := self.read()) is not None:
            found.append(one[0])
        self.sock.close()
        return found


class Strangers(three.Running, unittest.TestCase):
    def cluster(self):
        return self.serve({"cluster": {"slotCount": 16, "joinToken": SECRET.decode()}})

    def ups(self, node):
        """How often the node has got a link."""
        return node.tail(10000).count('"msg":"up","room":"link"')

    def test_who_does_not_know_the_token_is_not_heard(self):
        cluster = self.cluster()
        node = cluster.nodes[0]
        before = self.ups(node)
        for name, (data, answers) in HOSTILE.items():
            with self.subTest(name):
                peer = Peer(node)
                peer.send(data)
                found = peer.rest()
                # The end may overtake what was said before it.
                self.assertEqual(found, answers[:len(found)])
        self.assertEqual(self.ups(node), before)
        self.assertTrue(all(n["linked"] for n in node.call("GET", "/cluster/status")[1]["nodes"]))

    def opens(self, node, own, told=None):
        """Kinds that follow the node's hello; `told`: a proof that was heard elsewhere."""
        peer = Peer(node)
        self.addCleanup(peer.sock.close)
        peer.send(frame(HELLO, own))
        kind, theirs = peer.read()
        self.assertEqual(kind, HELLO)
        told = told or proof(SECRET, own, theirs)
        peer.send(frame(PROOF, told))
        return peer.read()[0], told

    def test_a_proof_that_was_heard_is_worth_nothing(self):
        node, own = self.cluster().nodes[0], hello(900)
        kind, told = self.opens(node, own)
        self.assertEqual(kind, PROOF)
        self.assertEqual(self.opens(node, own, told)[0], REFUSE)

    def squat(self, port, said, until):
        """Answers those who dial with a hello and no proof, until the ids that they told are enough."""
        seen = []
        with socket.create_server(("127.0.0.1", port)) as door:
            door.settimeout(20 * three.srv.PATIENCE)
            while not until(seen):
                peer = Peer(sock=door.accept()[0])
                with peer.sock:
                    seen.append(peer.read()[1][8:10])
                    peer.send(frame(HELLO, said))
                    peer.read()
        return seen

    def test_who_answers_in_the_place_of_a_node_does_not_keep_it_out(self):
        cluster = self.cluster()
        node = cluster.nodes[1]
        peer = Peer(node)
        with peer.sock:
            peer.send(frame(HELLO, hello(900)))
            told = peer.read()[1]
        node.kill()
        self.squat(node.ports["cluster"], hello(OTHER, cluster=told[18:34], uuid=told[34:50], position=1 << 62),
                   lambda seen: len(set(seen)) == 2)
        node.launch()
        cluster.wait()

    def test_who_answers_at_a_seed_gives_a_new_node_no_id(self):
        port, = three.srv.free_ports(1)
        node = three.srv.Server({"cluster": {"seed": ["127.0.0.1:%d" % port], "joinToken": SECRET.decode()}})
        self.addCleanup(node.close)
        node.options["cluster"].pop("nodeId", None)
        node.write_config()
        node.launch()
        seen = self.squat(port, hello(OTHER, cluster=b"x" * 16, notes=bytes(128)), lambda seen: len(seen) == 3)
        self.assertEqual(seen, [bytes(2)] * 3)

    def test_a_crowd_at_every_port_keeps_no_node_out(self):
        cluster = self.cluster()
        with tempfile.NamedTemporaryFile() as opening:
            opening.write(frame(HELLO, hello(OTHER)))
            opening.flush()
            crowds = [subprocess.Popen([STRANGERS, str(n.ports["cluster"]), "500", "600", *more], stdout=subprocess.DEVNULL)
                      for n in cluster.nodes for more in ([], ["--opening", opening.name, "--hold", "50"])]
            try:
                cluster.nodes[0].kill()
                cluster.nodes[0].launch()
                cluster.wait()
            finally:
                for crowd in crowds:
                    crowd.kill()
                    crowd.wait()


if __name__ == "__main__":
    unittest.main()
