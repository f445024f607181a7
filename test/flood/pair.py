"""Two well-behaved clients that chat: how long a message takes from one to the other."""
import os
import pathlib
import select
import socket
import struct
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import server as srv  # noqa: E402
import wkproto  # noqa: E402

TOKEN = "t"
PAUSE_S = 0.005                             # from one message to the next
PATIENCE_S = 60.0                           # a message that takes longer is lost
UPGRADE = ("GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n").encode()


def ws_frame(payload, opcode=2):
    """A whole message of a client; the mask is zeros."""
    n = len(payload)
    size = bytes([0x80 | n]) if n < 126 else b"\xfe" + struct.pack(">H", n) if n < 65536 else \
        b"\xff" + struct.pack(">Q", n)
    return bytes([0x80 | opcode]) + size + bytes(4) + payload


class Line:
    """A connection that takes and gives protocol bytes."""

    def __init__(self, address, ws):
        self.sock, self.ws, self.data = socket.create_connection(address, timeout=PATIENCE_S), ws, b""
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if ws:
            self.sock.sendall(UPGRADE)
            while b"\r\n\r\n" not in self.data:
                self.more()
            self.data = self.data.partition(b"\r\n\r\n")[2]

    def more(self):
        got = self.sock.recv(65536)
        if not got:
            raise EOFError("the server closed the connection of the pair")
        self.data += got

    def write(self, data):
        self.sock.sendall(ws_frame(data) if self.ws else data)

    def read(self):
        """What came, without the frames around it."""
        if not self.ws:
            self.more()
            out, self.data = self.data, b""
            return out
        while len(self.data) < 2 or len(self.data) < 2 + self.data[1]:
            self.more()                     # answers of less than 126 bytes are all there is
        n = 2 + self.data[1]
        out, self.data = self.data[2:n], self.data[n:]
        return out


class Client:
    def __init__(self, address, uid, ws):
        self.line, self.split, self.seq = Line(address, ws), wkproto.Splitter(), 0
        self.line.write(wkproto.connect_frame(uid, 5, 0, "d", TOKEN))
        if self.wait("CONNACK")["reasonCode"] != 1:
            raise RuntimeError("the pair cannot log in")

    def wait(self, kind):
        while True:
            for one in self.split.feed(self.line.read()):
                if one["type"] == kind:
                    return one

    def say(self, to):
        self.seq += 1
        body = b"\0" + struct.pack(">I", self.seq) + wkproto.text("") + wkproto.text(to) + b"\1"
        self.line.write(wkproto.frame(wkproto.SEND, 0, body + struct.pack(">I", 0) + wkproto.text("") + b"hello"))

    def acknowledge(self, one):
        self.line.write(wkproto.frame(wkproto.RECVACK, one["flags"],
                                      struct.pack(">qI", one["messageId"], one["messageSeq"])))


class Pair:
    """Chats on a thread of its own from the first to the last moment; `since` cuts out a part."""

    def __init__(self, name, server, ws=False):
        self.name, self.delays, self.failed = name, [], None
        mark = os.urandom(4).hex()
        self.names = ["%s-%s-%s" % (name, who, mark) for who in "ab"]
        for uid in self.names:
            server.post("/user/token", {"uid": uid, "token": TOKEN, "device_flag": 0, "device_level": 0})
        self.clients = [Client(server.ws if ws else server.tcp, uid, ws) for uid in self.names]
        self.going = True
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        try:
            while self.going:
                began = time.monotonic()
                self.clients[0].say(self.names[1])
                one = self.clients[1].wait("RECV")
                if one["messageSeq"] != self.clients[0].seq:
                    raise ValueError("message %d came instead of %d" % (one["messageSeq"], self.clients[0].seq))
                self.delays.append((began, time.monotonic() - began))
                self.clients[1].acknowledge(one)
                while select.select([self.clients[0].line.sock], [], [], 0)[0]:
                    self.clients[0].line.read()          # SENDACKs
                time.sleep(PAUSE_S)
        except (OSError, EOFError, ValueError) as e:
            self.failed = "%s: %r" % (self.name, e)

    def still_chats(self):
        """Waits for the message under way, and tells whether it arrived."""
        count, deadline = len(self.delays), time.monotonic() + PATIENCE_S
        while len(self.delays) == count and self.thread.is_alive() and time.monotonic() < deadline:
            time.sleep(PAUSE_S)
        return len(self.delays) > count and not self.failed

    def since(self, moment):
        """Seconds of the messages that were begun after a moment; one under way counts with its age."""
        return sorted(took for began, took in list(self.delays) if began >= moment)

    def end(self):
        self.going = False
        self.thread.join(PATIENCE_S)
