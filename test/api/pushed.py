"""Helpers for tests of push."""
import json
import socket

import server as srv
import wkproto
from receiver import Receiver


class Pushed(Receiver):
    """Receives events that hold one message each, until the end of a test."""

    def __init__(self, test):
        super().__init__()
        test.addCleanup(self.close)

    @property
    def accepted(self):
        return [json.loads(body) for _, _, body, status in list(self.requests) if status == 200]

    @property
    def refused(self):
        return sum(status != 200 for *_, status in list(self.requests))

    def named(self, uid):
        """The ids of the messages whose msg.push or msg.offline names the user."""
        return {e["message_idstr"] for e in self.accepted
                if uid in e.get("to_uids", ()) or any(d["uid"] == uid for d in e.get("devices", ()))}

    def recover(self):
        """Refuses one more try, which may have been prepared before this call, and then accepts."""
        before = self.refused
        srv.wait_for(lambda: self.refused > before, what="another try")
        self.status = 200

    def wait(self, message_id):
        return srv.wait_for(lambda: [e for e in self.accepted if e["message_idstr"] == message_id], what="the event")[0]


class Stalled:
    """A client that logs in, over TCP or WebSocket, and then reads nothing."""

    def __init__(self, test, server, uid, websocket, token=""):
        self.sock = socket.socket()
        test.addCleanup(self.sock.close)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        self.sock.settimeout(20 * srv.PATIENCE)
        self.sock.connect((server.host, server.ports["ws"]) if websocket else server.tcp)
        self.input = self.sock.makefile("rb")
        test.addCleanup(self.input.close)
        login = wkproto.connect_frame(uid, device="phone", token=token)
        if websocket:
            self.sock.sendall(b"GET / HTTP/1.1\r\nHost: node\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                              b"Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==\r\nSec-WebSocket-Version: 13\r\n\r\n")
            while self.input.readline().strip():
                pass
            login = bytes([0x82, 0x80 | len(login), 0, 0, 0, 0]) + login
        self.sock.sendall(login)
        test.assertTrue(self.input.read1(1000))

    def written(self, message_ids):
        """Those that its socket had begun to take.  Reads until the connection ends."""
        data = self.input.read()
        return {one for one in message_ids if int(one).to_bytes(8, "big") in data}


def fill_sockets(user):
    """Sends more than a socket holds, and returns the ids."""
    return [say(user, "x" * 30000) for _ in range(160)]


def register(server, uid, device_id="phone", **fields):
    status, answer = server.post("/push/register", {"uid": uid, "device_id": device_id, "provider": "fcm",
                                                    "token": f"{uid}-{device_id}", **fields})
    assert status == 200, answer


def devices(server, uid):
    status, answer = server.post("/push/devices", {"uid": uid})
    assert status == 200, answer
    return {device["device_id"]: device for device in answer["devices"]}


def say(user, content="hello", **payload):
    """Sends a text as the SDKs do, and returns its id."""
    return user.send(json.dumps({"type": 1, "content": content, **payload}), header={"red_dot": 1})
