#!/usr/bin/env python3
"""Back-ends with a host name, with name servers that do not answer.

Runs in network and mount namespaces of its own, where it can use port 53 and replace resolv.conf.
"""
import contextlib
import os
import socket
import sys
import threading
import unittest
from collections.abc import Callable

import grpc_receiver
import mounts
import receiver
import server as srv
from test_webhook_receivers import Base

SILENT, WORKING = "127.0.0.2", "127.0.0.3"


def answer_with_loopback(sock):
    with contextlib.suppress(OSError):
        while True:
            query, client = sock.recvfrom(512)
            ipv4 = query[-3] == 1
            record = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4\x7f\0\0\1" if ipv4 else b""
            sock.sendto(query[:2] + b"\x81\x80\0\1\0" + bytes([ipv4]) + bytes(4) + query[12:] + record, client)


class NameServers(Base):
    @classmethod
    def setUpClass(cls):
        for address in (SILENT, WORKING):
            sock = socket.socket(type=socket.SOCK_DGRAM)
            cls.addClassCleanup(sock.close)
            sock.bind((address, 53))
        threading.Thread(target=answer_with_loopback, args=(sock,), daemon=True).start()

    def resolving_with(self, *servers, **webhook):
        b = self.backend(lambda *_: 200)
        b.server = self.serve({"webhook": {"grpcAddr": f"hook.test:{b.grpc.port}", **webhook}}, start=False,
                              environment={"MALLOC_CONF": "junk:free"})
        (b.server.root / "resolv.conf").write_text("".join(f"nameserver {s}\n" for s in servers) + "options timeout:3\n")
        b.server.prefix = mounts.over_etc(b.server.root / "resolv.conf")
        b.server.start()
        self.send(b, "one")
        return b

    def test_one_working_name_server_is_enough(self):
        for servers in ((SILENT, WORKING), (WORKING, SILENT)):
            self.expect(self.resolving_with(*servers), "one")

    def test_the_server_stops_cleanly_during_a_lookup(self):
        b = self.resolving_with(SILENT, requestTimeout="1s")
        self.expect_log(b, "is not answered")
        self.assertEqual(b.server.stop(), 0)


class NameServer:
    """Answers with `address`. `rcode` is the response code, or None to lose the query."""

    def __init__(self) -> None:
        self.address = "127.0.0.1"
        self.rcode: int | None = 0
        self.asked = 0
        self.sock = socket.socket(type=socket.SOCK_DGRAM)
        self.sock.bind(("127.0.0.4", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                query, client = self.sock.recvfrom(512)
                rcode, ipv4 = self.rcode, query[-3] == 1
                self.asked += ipv4
                record = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4" + socket.inet_aton(self.address) if ipv4 and not rcode else b""
                if rcode is not None:
                    head = query[:2] + bytes([0x81, 0x80 | rcode, 0, 1, 0, bool(record), 0, 0, 0, 0])
                    self.sock.sendto(head + query[12:] + record, client)


class Cache(Base):
    @classmethod
    def setUpClass(cls) -> None:
        cls.dns = NameServer()
        cls.addClassCleanup(cls.dns.sock.close)

    def setUp(self) -> None:
        self.dns.address, self.dns.rcode, self.dns.asked = "127.0.0.1", 0, 0

    def node(self, webhook: dict, first: str = "options timeout:30") -> srv.Server:
        node = self.serve({"webhook": webhook}, start=False)
        (node.root / "resolv.conf").write_text(f"{first}\nnameserver 127.0.0.4\n")
        node.prefix = mounts.over_etc(node.root / "resolv.conf")
        return node.start()

    def moderated(self, timeout: str = "20s") -> Callable[[], bool]:
        """Returns a function that tells whether a message passes. Each check needs a new connection."""
        endpoint = receiver.Endpoint(lambda *_: (200, {"Connection": "close"}, b'{"allow":true}'))
        self.addCleanup(endpoint.close)
        self.server = self.node({"before_send": {"enabled": True, "timeout": timeout,
                                                 "http_addr": f"http://check.test:{endpoint.port}/"}})
        message = {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "aGk=", "wait": 1}
        return lambda: self.server.post("/message/send", message, 60)[0] == 200

    def test_a_lost_query_holds_up_neither_later_messages_nor_the_stop(self) -> None:
        self.dns.rcode = None
        passes = self.moderated("200ms")
        self.assertFalse(passes())
        self.dns.rcode = 0
        srv.wait_for(passes, 20)
        self.assertEqual(self.server.stop(20), 0)

    def test_an_answer_that_is_too_late_for_one_request_serves_the_next(self) -> None:
        b = self.backend(lambda *_: 200)
        with socket.socket(type=socket.SOCK_DGRAM) as silent:
            silent.bind(("127.0.0.5", 53))
            b.server = self.node({"httpAddr": f"http://hook.test:{b.http.port}/", "requestTimeout": "1s"},
                                 "options timeout:2\nnameserver 127.0.0.5")
            self.send(b, "one")
            self.expect(b, "one", seconds=60)

    def test_the_last_answer_stays_while_dns_fails_and_a_new_one_replaces_it(self) -> None:
        passes = self.moderated()
        self.assertTrue(passes())
        for rcode in (2, None):  # SERVFAIL, then silence
            self.dns.rcode, self.dns.asked = rcode, 0
            results = []
            srv.wait_for(lambda results=results: results.append(passes()) or self.dns.asked)
            self.assertEqual({*results, *(passes() for _ in range(10))}, {True})
        self.dns.address, self.dns.rcode = "127.0.0.9", 0
        srv.wait_for(lambda: not passes())

    def test_open_connections_are_retired_when_their_address_leaves_the_answer(self) -> None:
        def machine(host, http_port=0, grpc_port=0):
            paths = []
            http = receiver.Endpoint(lambda path, *_: paths.append(path.split("?")[0]) or (200, {}, b'{"allow":true}'),
                                     http_port, host)
            grpc = grpc_receiver.Receiver(grpc_port, host)
            self.addCleanup(http.close)
            self.addCleanup(grpc.close)
            return http.port, grpc.port, lambda: [paths.count("/check"), paths.count("/hook"), len(grpc.calls)]

        http_port, grpc_port, old = machine("127.0.0.1")
        new = machine("127.0.0.9", http_port, grpc_port)[2]
        url, often = f"http://backend.test:{http_port}", {"msgNotifyEventPushInterval": "20ms"}
        nodes = [self.node({"httpAddr": f"{url}/hook", "before_send": {"enabled": True, "http_addr": f"{url}/check"}, **often}),
                 self.node({"grpcAddr": f"backend.test:{grpc_port}", **often})]

        def only_reaches(wanted, other):
            before, unwanted = wanted(), other()
            for _ in range(5):
                for node in nodes:
                    node.post("/message/send", {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "aGk=", "wait": 1})
            srv.wait_for(lambda: all(now > then for now, then in zip(map(sum, zip(wanted(), other(), strict=False)), map(sum, zip(before, unwanted, strict=False)), strict=False)))
            return other() == unwanted

        self.assertTrue(only_reaches(old, new))
        self.dns.address = "127.0.0.9"
        srv.wait_for(lambda: only_reaches(new, old), 60)

    def test_an_unknown_name_is_reported_and_asked_for_again(self) -> None:
        self.dns.rcode = 3
        passes = self.moderated()
        self.assertFalse(passes())
        srv.eventually(lambda: self.assertIn("Could not resolve host: check.test", self.server.tail(200)))
        self.dns.rcode = 0
        srv.wait_for(passes)


if __name__ == "__main__":
    if sys.argv[1:2] != ["--isolated"]:
        os.execvp("sh", ["sh", srv.ROOT / "test/network.sh", sys.executable, __file__, "--isolated", *sys.argv[1:]])
    del sys.argv[1]
    unittest.main()
