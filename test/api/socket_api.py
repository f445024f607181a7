"""Requests of the client API on a WebSocket: their events, and a client that sends them."""
import contextlib
import dataclasses
import json
import struct
import urllib.parse
import zlib
from typing import Any

import wkproto

PIECE = 48 << 10


def event(kind: str, name: str, data: bytes = b"") -> bytes:
    return bytes(wkproto.frame(wkproto.EVENT, 0, wkproto.text(name) + wkproto.text(kind) + bytes(8) + data))


def request(name: str, method: str, target: str, token: str, body: bytes, deflate: bool = True) -> bytes:
    return event("request", name, f"{method} {target}{' deflate' if deflate else ''}\n{token}\n".encode() + body)


@dataclasses.dataclass
class Response:
    status: int
    headers: dict[str, str]
    data: bytes  # These are the pieces that have come so far.

    @classmethod
    def begin(cls, data: bytes) -> "Response":
        head, _, piece = data.partition(b"\r\n\r\n")
        status, *lines = head.decode().split("\r\n")
        return cls(int(status), dict(line.split(": ", 1) for line in lines), piece)

    @property
    def is_whole(self) -> bool:
        return len(self.data) == int(self.headers["Content-Length"])

    @property
    def body(self) -> bytes:
        return zlib.decompress(self.data) if self.headers.get("Content-Encoding") == "deflate" else self.data


class Socket(wkproto.Client):
    """A user who is logged in over a WebSocket, and has asked whether it may carry requests."""

    def __init__(self, server: Any, uid: str, token: str, flag: int = 1, origin: str | None = None) -> None:
        super().__init__(server.ws, uid, flag=flag, login=False)
        self.token, self.requests = token, 0
        self.sock.sendall(("GET / HTTP/1.1\r\nHost: im.test\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
                           (f"Origin: {origin}\r\n" if origin else "") +
                           "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n").encode())
        self.raw(wkproto.connect_frame(uid, 5, flag, f"socket-{id(self)}", token))
        assert self.wait("CONNACK", reasonCode=1), self.kept
        self.is_offered = is_offered(self)

    def raw(self, data: bytes) -> None:
        size = len(data)
        head = bytes([0x80 | size]) if size < 126 else struct.pack(">BH", 0xFE, size) if size < 65536 else struct.pack(">BQ", 0xFF, size)
        super().raw(b"\x82" + head + bytes(4) + data)

    def read(self) -> None:
        split = wkproto.Splitter(self.version)
        with contextlib.suppress(OSError), self.sock.makefile("rb") as stream:
            while stream.readline().strip():
                pass
            while (head := stream.read(2))[:1] == b"\x82":
                size = head[1] if head[1] < 126 else int.from_bytes(stream.read(2 if head[1] == 126 else 8), "big")
                for one in split.feed(stream.read(size)):
                    self.take(one)
        self.closed.set()
        self.inbox.put({"type": "CLOSED"})

    def start(self, path: str, body: Any = None, method: str = "POST", token: str | None = None, deflate: bool = True) -> str:
        """Sends a request, and returns its id."""
        if method == "GET":
            path, body = path + "?" + urllib.parse.urlencode(body or {}), b""
        self.requests += 1
        name = str(self.requests)
        self.raw(request(name, method, path, self.token if token is None else token,
                         body if isinstance(body, bytes) else json.dumps(body).encode(), deflate))
        return name

    def first(self, name: str) -> Response:
        return Response.begin(self.wait("EVENT", 60, event="response", id=name)["data"])

    def finish(self, name: str, response: Response) -> Response:
        while not response.is_whole:
            self.raw(event("request.more", name))
            piece = self.wait("EVENT", 60, event="response.more", id=name)["data"]
            assert 0 < len(piece) <= PIECE
            response.data += piece
        return response

    def call(self, path: str, body: Any = None, method: str = "POST", token: str | None = None, deflate: bool = True) -> Response:
        name = self.start(path, body, method, token, deflate)
        return self.finish(name, self.first(name))


def is_offered(client: wkproto.Client) -> bool:
    client.raw(event("message_updates.enable", "", b'{"enabled":true,"requests":true}'))
    assert client.wait("EVENT", event="message_updates.ready")
    return any(one.get("event") == "requests.ready" for one in client.kept)
