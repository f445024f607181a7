"""What test_limits.py and test_visitors.py share: clients that may be refused, and what is counted of them."""
import base64
import contextlib
import json
import re
import socket

import server as srv
import wkproto
from test_websocket import CLOSE, frame

RATE_LIMIT, NOT_EXIST, AUTH_FAIL, NOT_ALLOW_SEND = 22, 5, 2, 11
TEXT, WS_CLOSE = 1, frame(CLOSE, b"")


def request(method, **params):
    return json.dumps({"method": method, "id": "1", "params": params}).encode()


def b64(text):
    return base64.b64encode(text.encode()).decode()


class Limited(srv.Running):
    """Mix-in for unittest.TestCase."""

    def with_visitors(self, options=None):
        return self.serve(srv.merged(srv.VISITORS, options or {}))

    def counted(self, server, series):
        status, text = server.call("GET", "/metrics")
        self.assertEqual(status, 200)
        return int(re.search(r"^%s (\d+)" % re.escape(series), text, re.M).group(1))

    def limited(self, server, scope):
        return self.counted(server, 'wkim_rate_limited_total{scope="%s"}' % scope)

    def connack(self, server, uid, **more):
        client = wkproto.Client(server.tcp, uid, **more)
        self.addCleanup(client.close)
        ack = client.wait("CONNACK")
        return client, ack and ack["reasonCode"]

    def ok(self, server, path, body):
        status, answer = server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def opened(self, address, data=b"", answered=False):
        """A socket that has sent this, and what it was answered."""
        sock = socket.create_connection(address, 20)
        self.addCleanup(sock.close)
        with contextlib.suppress(ConnectionError):
            sock.sendall(data)
            return sock, sock.recv(4096) if answered else b""
        return sock, b""
