#!/usr/bin/env python3
"""The PROXY header on the HTTP ports, and health checks on the ports that clients use."""

import itertools
import signal
import socket
import unittest

import server as srv

SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
LOCAL = SIGNATURE + b"\x20\0\0\0"
WITH_TLVS = SIGNATURE + b"\x21\x11\x08\x0c" + bytes([192, 0, 2, 7, 127, 0, 0, 1]) + bytes(4 + 2048)


def line(source: str) -> bytes:
    return f"PROXY TCP{6 if ':' in source else 4} {source} {source} 40000 443\r\n".encode()


def request(target: str = "GET /readyz", fields: str = "", body: str = "") -> bytes:
    return f"{target} HTTP/1.1\r\nHost: im\r\n{fields}Content-Length: {len(body)}\r\n\r\n{body}".encode()


class Balancers(srv.Running, unittest.TestCase):
    def start(self, *trusted: str, **options: str) -> None:
        port, demo = srv.free_ports(2)
        self.node = self.serve({"clientApi": {"addr": f"127.0.0.1:{port}"}, "tokenAuthOn": True, "auth": {"users": ["admin:right:*"]},
                                "proxyProtocol": {"trusted": list(trusted)}, "cluster": {"slotCount": 4},
                                "demo": {"on": True, "addr": f"127.0.0.1:{demo}"}, **options})
        self.node.ports.update(client=port, demo=demo)

    def status(self, port: str, *pieces: bytes) -> int:
        with socket.create_connection(("127.0.0.1", self.node.ports[port]), 60) as sock, sock.makefile("rb") as answer:
            for piece in pieces[:-1]:
                sock.sendall(piece)
                self.node.call("GET", "/livez")  # its one HTTP thread has read the piece by then
            sock.sendall(pieces[-1])
            return int(answer.readline().split()[1])

    def test_every_port_takes_the_header_and_a_health_check(self) -> None:
        self.start("127.0.0.1")
        for port in "http", "manager", "client", "ws":
            for header in b"", line("192.0.2.7"), line("2001:db8::7"), b"PROXY UNKNOWN\r\n", LOCAL, WITH_TLVS:
                with self.subTest(port=port, header=header[:30]):
                    self.assertEqual(self.status(port, header + request()), 200)
                    self.assertEqual(self.status(port, header[:3], header[3:], request("HEAD /readyz?a=b")), 200)
        self.assertEqual(self.node.call("GET", "/readyz", port="client"), (200, {"ready": True}))
        self.assertEqual(self.status("client", LOCAL + request("GET /route")), 401)
        self.assertEqual(self.status("ws", request("GET /readyzz")), 426)
        upgrade = f"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {'A' * 22}==\r\n"
        self.assertEqual(self.status("ws", request(fields=upgrade)), 101)
        for bad in b"PROXY TCP4 nobody\r\n", line("192.0.2.7") * 2:
            self.assertEqual(self.status("http", bad + request()), 400)

    def test_health_paths_answer_each_method_alike_on_every_port(self) -> None:
        self.start()
        for port, method, path in itertools.product(("http", "manager", "demo", "client", "ws"), ("GET", "HEAD", "OPTIONS"),
                                                    ("/readyz", "/health", "/healthz", "/livez")):
            with self.subTest(port=port, method=method, path=path):
                self.assertEqual(self.status(port, f"{method} {path} HTTP/1.0\r\n\r\n".encode()), 200)
        preflight = request("OPTIONS /readyz", "Origin: http://page.example\r\nAccess-Control-Request-Method: GET\r\n")
        self.assertEqual([self.status(port, preflight) for port in ("http", "manager", "client")], [204, 204, 403])

    def test_a_stop_answers_the_connections_that_wait_to_be_accepted(self) -> None:
        self.start()
        send = request("POST /message/send", "X-WK-Retry: 425\r\n", '{"channel_id":"room","channel_type":2,"payload":"aGk="}')
        self.node.process.send_signal(signal.SIGSTOP)
        try:
            waiting = [self.enterContext(socket.create_connection(("127.0.0.1", self.node.ports["http"]), 60)) for _ in range(100)]
            for sock in waiting:
                sock.sendall(send)
            self.node.process.terminate()
        finally:
            self.node.process.send_signal(signal.SIGCONT)
        self.assertLessEqual({sock.recv(12) for sock in waiting}, {b"HTTP/1.1 200", b"HTTP/1.1 425"})
        self.assertEqual(self.node.process.wait(60 * srv.PATIENCE), 0)  # A second signal would cut the stop short.

    def test_only_a_listed_balancer_may_send_one(self) -> None:
        for trusted in [], ["192.0.2.1"]:
            self.start(*trusted)
            self.assertEqual(self.status("http", line("192.0.2.7") + request()), 400)

    def test_the_named_address_counts_and_is_never_this_host(self) -> None:
        self.start("127.0.0.1", managerToken="change-me")   # A sample counts only in direct requests.
        backup = request("GET /cluster/backup", "token: change-me\r\n")
        self.assertEqual(self.status("http", backup), 200)
        for header in line("127.0.0.1"), LOCAL:
            self.assertEqual(self.status("http", header + backup), 403)

        def mistype(source: str, forwarded: int) -> int:
            fields = f"X-Forwarded-For: 198.51.100.{forwarded}\r\nContent-Type: application/json\r\n"
            return self.status("manager", line(source) + request("POST /manager/login", fields, '{"username":"admin","password":"x"}'))

        self.assertIn(429, [mistype("192.0.2.7", i) for i in range(12)])
        self.assertIn(400, [mistype(f"203.0.113.{i}", 1) for i in range(3)])  # addresses may share a counter


if __name__ == "__main__":
    unittest.main()
