#!/usr/bin/env python3
"""The WebSocket ports below the protocol: what is no upgrade, and frames without a mask (RFC 6455)."""
import contextlib
import pathlib
import select
import socket
import ssl
import struct
import time
import unittest

import server as srv
import wkproto

UPGRADE = ("GET /chat HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n").encode()
BINARY, CLOSE, PING, PONG, FIN = 2, 8, 9, 10, 0x80
MASK = b"\x05\x06\x07\x08"


def frame(opcode, payload, masked=True, fin=FIN):
    n = len(payload)
    size = bytes([n]) if n < 126 else b"\x7e" + struct.pack(">H", n)
    head = bytes([fin | opcode, size[0] | (0x80 if masked else 0)]) + size[1:]
    return head + (MASK + bytes(b ^ MASK[i % 4] for i, b in enumerate(payload)) if masked else payload)


def client_hello(protocols=()):
    """What opens TLS; whoever sends it again cannot go on from there."""
    context, sent = ssl.create_default_context(), ssl.MemoryBIO()
    context.set_alpn_protocols(protocols)
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="localhost").do_handshake()
    return sent.read()


class Client:
    def __init__(self, port, tls):
        self.sock = socket.create_connection(("127.0.0.1", port), timeout=20)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.sock = ssl._create_unverified_context().wrap_socket(self.sock)
        self.data = b""

    def send(self, *pieces):
        try:
            for piece in pieces:
                self.sock.sendall(piece)
        except (BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
            pass                                    # what was answered is still there to be read

    def more(self):
        try:
            got = self.sock.recv(65536)
        except (ConnectionResetError, ssl.SSLEOFError):
            got = b""
        self.data += got
        return got

    def take(self, n):
        while len(self.data) < n and self.more():
            pass
        out, self.data = self.data[:n], self.data[n:]
        return out

    def status(self):
        """Status of the answer to the request, and the body when the connection ends behind it."""
        while b"\r\n\r\n" not in self.data and self.more():
            pass
        head, _, self.data = self.data.partition(b"\r\n\r\n")
        status = int(head.split(b" ")[1]) if head else None
        if status == 101:
            return status, ""
        while self.more():
            pass
        return status, self.data.decode()

    def frame(self):
        """(opcode, payload); None at the end of the connection."""
        head = self.take(2)
        return (head[0] & 15, self.take(head[1] & 127)) if len(head) == 2 else None


class WebSocket(srv.Running, unittest.TestCase):
    def setUp(self):
        holder = self.serve(start=False)            # its folder holds the certificate
        self.server = self.serve(wss=srv.certificate(holder.root))

    def clients(self, *pieces, close=True):
        for port in ("ws", "wss"):
            client = Client(self.server.ports[port], port == "wss")
            client.send(*pieces)
            yield port, client
            if close:
                client.sock.close()

    def test_what_is_no_http_is_answered_400(self):
        for name, text in (("binary CONNECT", b"\x10\x4b\x04\0\0"), ("JSON", b'{"jsonrpc":"2.0"}'),
                           ("HTTP/2", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), ("zeros", b"\0" * 20),
                           ("TLS", b"\x16\x03\x01\x02\0\x01\0"), ("a method", b"BREW / HTTP/1.1\r\n\r\n")):
            for port, client in self.clients(text):
                status, text = client.status()
                self.assertEqual(status, 400, (port, name))
                self.assertIn("WebSocket", text)

    def test_a_request_without_upgrade_is_answered_426(self):
        for port, client in self.clients(b"GET / HTTP/1.1\r\nHost: h\r\n\r\n"):
            self.assertEqual(client.status()[0], 426, port)

    def test_a_request_that_is_too_long_is_answered_431(self):
        for port, client in self.clients(b"GET /" + b"a" * 16384):
            status, text = client.status()
            self.assertEqual(status, 431, port)
            self.assertIn("16384", text)

    def test_masked_frames_are_served_however_they_come(self):
        whole = UPGRADE + frame(PING, b"one")
        for pieces in ([whole], [UPGRADE, whole[len(UPGRADE):]], [bytes([c]) for c in whole],
                       [whole[:len(UPGRADE) + 1], whole[len(UPGRADE) + 1:]]):
            for port, client in self.clients(*pieces):
                self.assertEqual(client.status()[0], 101, port)
                self.assertEqual(client.frame(), (PONG, b"one"), port)

    def test_pings_without_a_login_have_an_end(self):
        for port, client in self.clients(UPGRADE, frame(PING, b"") * 100):
            self.assertEqual(client.status()[0], 101, port)
            self.assertEqual([opcode for opcode, _ in iter(client.frame, None)], [PONG] * 16 + [CLOSE], port)

    def test_empty_frames_without_a_login_have_an_end(self):
        for port, client in self.clients(UPGRADE, frame(BINARY, b"") * 100):
            self.assertEqual(client.status()[0], 101, port)
            self.assertEqual(client.frame(), (CLOSE, struct.pack(">H", 1008)), port)

    def visitor(self, server, uid):
        client = Client(server.ports["ws"], False)
        self.addCleanup(client.sock.close)
        client.send(UPGRADE, frame(BINARY, wkproto.connect_frame(uid + "___vstr")))
        self.assertEqual((client.status()[0], client.frame()[0]), (101, BINARY))
        return client

    def test_a_visitor_is_read_in_turns_and_its_pings_are_not_all_answered(self):
        client = self.visitor(self.serve(srv.VISITORS), "eve")
        body = bytes(5) + wkproto.text("") + wkproto.text("bob") + b"\1" + bytes(4) + wkproto.text("") + bytes(60000)
        client.send(frame(PING, b"") * 10000, frame(BINARY, wkproto.frame(wkproto.SEND, 0, body)) * 5)
        pongs = acks = 0
        while acks < 5:
            opcode = client.frame()[0]
            pongs, acks = pongs + (opcode == PONG), acks + (opcode == BINARY)
        self.assertIn(pongs, range(1, 1000))

    def test_what_waits_of_visitors_counts_towards_the_memory_of_clients(self):
        server = self.serve({"tokenAuthOn": True, "limits": {"clientMemory": "2MiB", "shards": 1},
                             "customerService": {"visitorsOn": True, "visitorsBytesPerSecond": "64KiB", "visitorsMaxPayload": "1MiB"}})
        eve, more = wkproto.login(server.tcp, "eve___vstr"), frame(BINARY, b"\x70" * 60000) * 2
        self.addCleanup(eve.close)
        eve.say("bob", 1, "x" * 1000000)            # the budget of 15 seconds
        for i in range(60):
            client = self.visitor(server, "v%d" % i)
            client.send(frame(BINARY, b"\x70" * 64))    # as much as a SEND: it is read no more
            client.frame()
            client.send(more)
        srv.eventually(lambda: self.assertIn('"scope":"clients"', server.tail(100)))

    def test_a_frame_without_mask_ends_the_connection_with_1002(self):
        bare = frame(PING, b"", masked=False)       # nothing is on its way when the server closes
        for name, pieces in (
                ("at first", [UPGRADE, bare]),
                ("with the upgrade", [UPGRADE + bare]),
                ("byte by byte", [UPGRADE] + [bytes([c]) for c in bare]),
                ("a close", [UPGRADE, frame(CLOSE, b"", masked=False)]),
                ("in a fragmented message", [UPGRADE, frame(BINARY, b"", fin=0),
                                             frame(0, b"", masked=False)]),
                ("behind a long one", [UPGRADE, frame(BINARY, b"\x10\xff\x7f" + b"x" * 5000) + bare]),
                ("behind the first byte", [UPGRADE, frame(PONG, b"x") + bare[:1], bare[1:]])):
            for port, client in self.clients(*pieces):
                self.assertEqual(client.status()[0], 101, (port, name))
                opcode, payload = client.frame() or (None, b"")
                self.assertEqual((opcode, payload[:2]), (CLOSE, b"\x03\xea"), (port, name))
                client.send(frame(CLOSE, payload))
                self.assertIsNone(client.frame(), (port, name))

    def test_what_came_before_a_refused_frame_is_answered(self):
        for port, client in self.clients(UPGRADE, frame(PING, b"one")):
            self.assertEqual(client.status()[0], 101, port)
            self.assertEqual(client.frame(), (PONG, b"one"), port)
            client.send(frame(PING, b"two", masked=False))
            self.assertEqual(client.frame()[1][:2], b"\x03\xea")

    def served(self, port, sock):
        """Whether the server still holds its end of this connection."""
        ends = "%04X" % self.server.ports[port], "%04X" % sock.getsockname()[1]
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
        return any((row[1][-4:], row[2][-4:]) == ends and row[9] != "0" for row in rows)

    def test_who_reads_nothing_is_gone_soon_after_its_session(self):
        slow = list(self.clients(UPGRADE, close=False))
        sender = wkproto.login(self.server.tcp, "fast")
        self.addCleanup(sender.close)
        for port, client in slow:
            self.addCleanup(client.sock.close)
            client.send(frame(BINARY, wkproto.connect_frame(port)))
            self.assertEqual((client.status()[0], client.frame()[0]), (101, BINARY), port)
            for _ in range(20):                     # more than sockets and session take
                self.assertEqual(sender.say(port, 1, b"x" * 1000000)["reasonCode"], 1)
        self.assertEqual([self.served(port, client.sock) for port, client in slow], [True, True])

        def gone():
            self.assertEqual([self.served(port, client.sock) for port, client in slow], [False, False])
        srv.eventually(gone, 30)

    def test_a_handshake_that_skips_records_without_end_is_ended_in_time(self):
        """OpenSSL skips early data up to a number of bytes, which empty records never reach."""
        def sized(data):
            return len(data).to_bytes(2, "big") + data
        extensions = {43: b"\2\3\4", 10: sized(b"\0\x1d"), 13: sized(b"\4\3"), 51: sized(b"\0\x1d" + sized(b"k" * 32)),
                      42: b""}                      # TLS 1.3, X25519, ECDSA, a key; early data
        hello = b"\3\3" + bytes(33) + sized(b"\x13\1") + b"\1\0" + sized(
            b"".join(bytes([0, kind]) + sized(data) for kind, data in extensions.items()))
        server = self.serve({"limits": {"loginTimeout": "2s"}}, wss=srv.certificate(self.server.root))
        with socket.create_connection(("127.0.0.1", server.ports["wss"]), timeout=20) as sock:
            sock.sendall(b"\x16\3\1" + sized(b"\1\0" + sized(hello)))
            self.assertEqual(sock.recv(1), b"\x16")
            end = time.monotonic() + 15 * srv.PATIENCE
            with self.assertRaises(ConnectionError):
                while time.monotonic() < end:
                    sock.sendall(b"\x17\3\3\0\0" * 10000)

    def test_a_client_cannot_choose_a_costly_key_exchange(self):
        def works(curve):
            context = ssl._create_unverified_context()
            context.set_ecdh_curve(curve)
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.ports["wss"]), 20) as sock:
                with context.wrap_socket(sock) as tls:
                    return bool(tls.cipher())
            return False
        self.assertEqual([works(c) for c in ("prime256v1", "secp384r1", "secp521r1")], [True, False, False])

    def test_a_hello_counts_with_what_it_announces_and_may_not_be_long(self):
        """Half of 4 MiB is enough for 11, which is less than the 16 that may always stay."""
        server = self.serve({"limits": {"loginMemory": "4MiB", "loginTimeout": "60s"}}, wss=srv.certificate(self.server.root))
        waiting = [self.enterContext(socket.create_connection(("127.0.0.1", server.ports["wss"]), timeout=20))
                   for _ in range(40)]
        for one in waiting:
            one.sendall(bytes.fromhex("16030100040101ffb8"))
        srv.eventually(lambda: self.assertEqual(len(select.select(waiting, [], [], 0)[0]), 40 - 16))    # closed
        context = ssl._create_unverified_context()
        context.set_alpn_protocols(["%0200d" % i for i in range(100)])
        with self.assertRaises(OSError), socket.create_connection(("127.0.0.1", server.ports["wss"]), timeout=20) as sock:
            context.wrap_socket(sock).close()

    def test_a_long_hello_that_arrives_in_one_piece_gets_no_server_hello(self):
        server = self.serve(wss=srv.certificate(self.server.root))
        handshake, alert = b"\x16", b"\x15"
        for count, answers in ((50, [handshake]), (70, [alert, b""]), (100, [alert, b""])):
            with socket.create_connection(("127.0.0.1", server.ports["wss"]), timeout=20) as sock:
                answer = b""
                with contextlib.suppress(ConnectionError):
                    sock.sendall(client_hello(["%0200d" % i for i in range(count)]))
                    answer = sock.recv(1)
                with self.subTest(count):
                    self.assertIn(answer, answers)

    def test_tls_handshakes_count_towards_the_memory_of_logins(self):
        """Each is taken for 41 KiB: half of 4 MiB is enough for 49, the oldest make way for others."""
        server = self.serve({"limits": {"loginMemory": "4MiB", "loginTimeout": "60s"}}, wss=srv.certificate(self.server.root))
        hello, waiting = client_hello(), []
        for _ in range(200):
            waiting.append(socket.create_connection(("127.0.0.1", server.ports["wss"]), timeout=20))
            waiting[-1].sendall(hello)
            self.assertTrue(waiting[-1].recv(1))    # the server has answered, and waits
        client = Client(server.ports["wss"], True)
        client.send(UPGRADE)
        self.assertEqual(client.status()[0], 101)
        for one in waiting[:150]:
            while one.recv(65536):                  # a time-out fails the test
                pass
        waiting[-1].setblocking(False)
        with self.assertRaises(BlockingIOError):
            while waiting[-1].recv(65536):
                pass
        for one in [client.sock] + waiting:
            one.close()


if __name__ == "__main__":
    unittest.main()
