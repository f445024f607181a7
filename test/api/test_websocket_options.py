#!/usr/bin/env python3
"""Close codes, subprotocols, compression and proxies on the WebSocket and TLS ports."""
import json
import os
import random
import socket
import ssl
import struct
import subprocess
import unittest
import zlib

import server as srv
import wkproto
from test_websocket import BINARY, CLOSE, FIN, PING, PONG, UPGRADE, Client, frame

TEXT, COMPRESSED = 1, 0x40
OFFER = "Sec-WebSocket-Extensions: permessage-deflate"
TRAILER = b"\0\0\xff\xff"
PROXY_V1 = b"PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\r\n"
PROXY_V2 = b"\r\n\r\n\0\r\nQUIT\n"


def deflate(data):
    z = zlib.compressobj(wbits=-15)
    return (z.compress(data) + z.flush(zlib.Z_SYNC_FLUSH))[:-4]


def final_block(data, earlier=b""):
    z = zlib.compressobj(wbits=-15, zdict=earlier)
    return z.compress(data) + z.flush()


def compressed(data, opcode=BINARY):
    return frame(COMPRESSED | opcode, deflate(data))


def send_packet(to, payload, client_seq=0):
    empty = wkproto.text("")
    return wkproto.frame(wkproto.SEND, 0, client_seq.to_bytes(5, "big") + empty + wkproto.text(to)
                         + b"\1" + bytes(4) + empty + payload)


class Socket(Client):
    def upgrade(self, *headers):
        self.send(UPGRADE[:-2] + "".join(h + "\r\n" for h in headers).encode() + b"\r\n")
        while b"\r\n\r\n" not in self.data and self.more():
            pass
        head, _, self.data = self.data.partition(b"\r\n\r\n")
        self.inflater = zlib.decompressobj(-15)
        return dict(line.split(": ", 1) for line in head.decode().split("\r\n")[1:])

    def message(self):
        """The next message, inflated. Sets opcode and wire_size."""
        flags, data = 0, b""
        while not flags & FIN:
            first, size = self.take(2)
            if size >= 126:
                size = int.from_bytes(self.take(2 if size == 126 else 8), "big")
            flags, data = flags | first, data + self.take(size)
        self.opcode, self.wire_size = flags & 15, len(data)
        return self.inflater.decompress(data + TRAILER) if flags & COMPRESSED else data

    def close_code(self):
        while True:
            data = self.message()
            if self.opcode == CLOSE:
                return int.from_bytes(data[:2], "big")


class Ports(srv.Running, unittest.TestCase):
    def start(self, files=None, **options):
        cert, key = srv.certificate(self.serve(start=False).root)
        port = srv.free_ports(1)[0]
        tls = {"tlsAddr": f"tls://127.0.0.1:{port}", "tlsConfig": {"certFile": str(cert), "keyFile": str(key)}}
        self.server = self.serve({**tls, **options}, wss=(cert, key), files=files)
        self.server.ports["tls"] = port

    def dial(self, port="ws", before=()):
        client = Socket(self.server.ports[port], False)
        self.addCleanup(lambda: client.sock.close())
        client.send(*before)
        if port != "ws":
            client.sock = ssl._create_unverified_context().wrap_socket(client.sock)
        return client

    def login(self, uid, *headers, port="ws", before=()):
        client = self.dial(port, before)
        if port == "tls":
            client.send(wkproto.connect_frame(uid))
            self.assertTrue(client.more())
            return client
        self.assertIn("Sec-WebSocket-Accept", client.upgrade(*headers))
        client.send(frame(BINARY, wkproto.connect_frame(uid)))
        self.assertEqual(client.message()[0] >> 4, wkproto.CONNACK)
        return client


class Protocol(Ports):
    def test_close_codes(self):
        self.start()
        cases = {struct.pack(">H", c): 1002 for c in (0, 999, 1004, 1005, 1006, 1015, 2999, 5000)}
        cases |= {struct.pack(">H", c) + "é".encode(): c for c in (1000, 1003, 1007, 1014, 3000, 4999)}
        cases |= {b"": 0, b"\3": 1002, b"\x03\xe8\xff": 1007, b"\x03\xe8\xc3": 1007}
        for payload, code in cases.items():
            client = self.dial()
            client.upgrade()
            client.send(frame(CLOSE, payload))
            self.assertEqual(client.close_code(), code, payload)

    def test_long_subprotocols(self):
        self.start()
        for size in (64, 1000, 16000):
            headers = self.dial().upgrade("Sec-WebSocket-Protocol: " + "t" * size + ", other")
            self.assertEqual(headers.get("Sec-WebSocket-Protocol"), "t" * size)


class Compression(Ports):
    def test_is_off_by_default(self):
        self.start()
        client = self.dial()
        self.assertNotIn("Sec-WebSocket-Extensions", client.upgrade(OFFER))
        client.send(compressed(b"x"))
        self.assertEqual(client.close_code(), 1002)

    def test_negotiation(self):
        self.start(wsCompression=True)
        agreed = "permessage-deflate; client_no_context_takeover"
        for params, answer in {
            "; client_max_window_bits": agreed,
            "; server_no_context_takeover": agreed + "; server_no_context_takeover",
            '; server_max_window_bits="10"': agreed + "; server_max_window_bits=10",
            "; server_max_window_bits=8, permessage-deflate": agreed,
            "; server_max_window_bits=16": None,
            "; unknown": None,
        }.items():
            self.assertEqual(self.dial().upgrade(OFFER + params).get("Sec-WebSocket-Extensions"), answer, params)

    def test_messages_of_all_sizes_pass_in_both_directions(self):
        self.start(wsCompression=True)
        noise = random.Random(1).randbytes
        for port in ("ws", "wss"):
            ann, bob = (self.login(name + port, OFFER, port=port) for name in ("ann", "bob"))
            for payload in [*map(noise, (1, *range(3990, 4100), 60000)), *[b"a" * 900000] * 3]:
                ann.send(compressed(send_packet("bob" + port, payload)))
                self.assertTrue(bob.message().endswith(payload), len(payload))
            self.assertLess(bob.wire_size, 10000)

    def test_a_burst_waits_for_a_busy_session(self):
        self.start(wsCompression=True)
        ann = self.login("ann", OFFER)
        ann.send(b"".join(compressed(send_packet("bob", b"a" * 500000, i)) for i in range(1, 41)))
        acks = [ann.message() for _ in range(40)]
        # They are stored in order, but a SENDACK that takes over 500 ms may be overtaken.
        self.assertEqual({ack["clientSeq"]: ack["messageSeq"] for ack in wkproto.Splitter().feed(b"".join(acks))},
                         {i: i for i in range(1, 41)})

    def test_context_is_dropped_on_request(self):
        self.start(wsCompression=True)
        ann, bob = self.login("ann"), self.login("bob", OFFER + "; server_no_context_takeover")
        for _ in range(3):
            ann.send(frame(BINARY, send_packet("bob", b"hello " * 100)))
            bob.inflater = zlib.decompressobj(-15)
            self.assertTrue(bob.message().endswith(b"hello " * 100))
            self.assertLess(bob.wire_size, 300)

    def test_fragments_and_final_blocks(self):
        self.start(wsCompression=True)
        client = self.dial()
        client.upgrade(OFFER)
        request = {"method": "connect", "id": "é", "params": {"uid": "ann", "token": "t", "deviceFlag": 0}}
        data = zlib.compress(json.dumps(request, ensure_ascii=False).encode())[2:-4] + b"\0"
        client.send(frame(COMPRESSED | TEXT, data[:9], fin=0), frame(PING, b"p"))
        self.assertEqual(client.frame(), (PONG, b"p"))
        client.send(frame(0, data[9:], fin=0), frame(0, b""))
        self.assertEqual(json.loads(client.message())["id"], "é")
        client.send(compressed(json.dumps({"method": "ping", "id": "p" * 60}).encode(), TEXT))
        self.assertEqual((json.loads(client.message())["id"], client.opcode), ("p" * 60, TEXT))

    def test_data_after_a_final_block_arrives(self):
        self.start(wsCompression=True)
        ann, bob = self.login("ann", OFFER), self.login("bob")
        payload = random.Random(1).randbytes(1000) * 20
        packet = send_packet("bob", payload)
        for cut in (0, 1, 8192, len(packet)):
            head, rest = packet[:cut], packet[cut:]
            for tail in (deflate(rest), final_block(rest), final_block(b"") + final_block(rest, head) + b"\0"):
                ann.send(frame(COMPRESSED | BINARY, final_block(head) + tail))
                self.assertTrue(bob.message().endswith(payload), cut)

    def test_bad_messages_close_only_their_connection(self):
        self.start(wsCompression=True)
        for data, code in (
            (compressed(send_packet("bob", bytes(600000)) * 20), 1009),
            (frame(COMPRESSED | BINARY, final_block(send_packet("bob", bytes(600000))) * 20), 1009),
            (frame(COMPRESSED | BINARY, final_block(b"") + b"\xff" * 9), 1007),
            (frame(COMPRESSED | BINARY, b"\xff" * 9), 1007),
            (compressed(b"\xff", TEXT), 1007),
            (frame(COMPRESSED | PING, b""), 1002),
        ):
            client = self.login("ann", OFFER)
            client.send(data)
            self.assertEqual(client.close_code(), code)

    def test_descriptors_are_bounded_and_returned(self):
        self.start(wsCompression=True, files=400)
        ann, clients = self.login("ann"), []

        def descriptors():
            return len(os.listdir(f"/proc/{self.server.process.pid}/fd"))

        before = descriptors()
        for i in range(60):
            clients.append(self.login(f"u{i}", OFFER))
            ann.send(frame(BINARY, send_packet(f"u{i}", b"a" * 1000)))
            self.assertTrue(clients[-1].message().endswith(b"a" * 1000))
        self.assertLess(clients[0].wire_size, 200)
        self.assertGreater(clients[-1].wire_size, 1000)
        for client in clients:
            client.sock.close()
        srv.eventually(lambda: self.assertLess(descriptors(), before + 5))


class LoadClient(Ports):
    def load(self, port, args, flag=None):
        program = os.environ.get("WKIM_LOAD", srv.ROOT / "build" / "wkload")
        common = f"--{flag or port} 127.0.0.1:{self.server.ports[port]} --warmup 0 --duration 0.2 --pairs 4 --no-encrypt"
        report = self.server.root / "load.json"
        run = subprocess.run([program, *args.split(), *common.split(), "--json", report],
                             capture_output=True, text=True, timeout=60, check=False)
        return run, json.loads(report.read_text())

    def test_wkload_speaks_every_transport(self):
        self.start()
        for port, form in (("ws", ""), ("wss", ""), ("tcp", "--jsonrpc"), ("ws", "--jsonrpc"), ("wss", "--jsonrpc")):
            for args in ("--threads 2", "--size 70001 --window 2", "--size 33 --no-persist"):
                run, report = self.load(port, f"pairs --verify all {args} {form}")
                self.assertEqual(run.returncode, 0, run)
                self.assertGreater(report["verified"], 0, run)
                self.assertEqual(report["verified"], report["sent"], run)
            run, report = self.load(port, f"connect --concurrency 4 {form}")
            self.assertEqual(run.returncode, 0, run)

    def test_wkload_reports_a_port_of_another_kind(self):
        self.start()
        for port, flag, text in (("http", "ws", "no WebSocket upgrade"), ("http", "wss", "TLS handshake")):
            run, _ = self.load(port, "pairs", flag)
            self.assertEqual(run.returncode, 1, run)
            self.assertIn(text, run.stdout)


class Proxies(Ports):
    def address(self, uid):
        connections = self.server.call("GET", "/connz?limit=100")[1]["connections"]
        return [c["ip"].strip("[]") for c in connections if c["uid"] == uid]

    def test_proxy_header_on_every_port(self):
        self.start(proxyProtocol={"trusted": ["127.0.0.1", "2001:db8::7"]})
        body = socket.inet_aton("192.0.2.8") + bytes(4) + b"\t\t\1\xbb" + b"\xea\0\7\1vpce-1"
        cases = (
            ([PROXY_V1], "192.0.2.7"),
            ([bytes([c]) for c in PROXY_V1], "192.0.2.7"),
            ([b"PROXY TCP6 2001:db8::7 ::1 4000 443\r\n"], "2001:db8::7"),
            ([PROXY_V2 + b"\x21\x11" + struct.pack(">H", len(body)) + body], "192.0.2.8"),
            ([PROXY_V2 + b"\x20\0\0\0"], "127.0.0.1"),
            ([], "127.0.0.1"),
        )
        for port in ("ws", "wss", "tls"):
            for i, (header, address) in enumerate(cases):
                self.login(f"{port}{i}", port=port, before=header)
                self.assertEqual(self.address(f"{port}{i}"), [address], (port, header))
        self.login("eve", "X-Forwarded-For: 192.0.2.99", before=[PROXY_V1])
        self.assertEqual(self.address("eve"), ["192.0.2.7"])
        self.login("ann", "X-Forwarded-For: 192.0.2.99", before=cases[2][0])
        self.assertEqual(self.address("ann"), ["192.0.2.99"])

    def test_proxy_header_of_an_untrusted_peer_is_refused(self):
        self.start(proxyProtocol={"trusted": ["192.0.2.1"]})
        self.assertEqual(self.dial(before=[PROXY_V1 + UPGRADE]).status()[0], 400)

    def test_forwarded_addresses_with_ports(self):
        self.start(proxyProtocol={"trusted": ["127.0.0.1"]})
        for i, (value, address) in enumerate((
            ("192.0.2.23:5000", "192.0.2.23"),
            ("192.0.2.9, 192.0.2.24:5000, 127.0.0.1:80", "192.0.2.24"),
            ("[2001:db8::1]:5000", "2001:db8::1"),
            ("[2001:db8::2]", "2001:db8::2"),
            ("2001:db8::3:80", "2001:db8::3:80"),
            ("192.0.2.25:x", "127.0.0.1"),
        )):
            self.login(f"u{i}", "X-Forwarded-For: " + value)
            self.assertEqual(self.address(f"u{i}"), [address], value)


if __name__ == "__main__":
    unittest.main()
