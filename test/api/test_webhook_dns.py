#!/usr/bin/env python3
"""webhook.grpcAddr as a host name, with name servers that do not answer.

Runs in network and mount namespaces of its own, where it can use port 53 and replace resolv.conf.
"""
import contextlib
import os
import socket
import sys
import threading
import unittest

import mounts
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


if __name__ == "__main__":
    if sys.argv[1:2] != ["--isolated"]:
        os.execvp("sh", ["sh", srv.ROOT / "test/network.sh", sys.executable, __file__, "--isolated", *sys.argv[1:]])
    del sys.argv[1]
    unittest.main()
