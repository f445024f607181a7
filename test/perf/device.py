"""One device of a user, on asyncio: an encrypted connection for messages, and the client API on that or on another."""

import asyncio
import base64
import collections
import contextlib
import gzip
import json
import os
import ssl
import struct
import time
from collections.abc import Iterator
from typing import Any

from fast_keys import FastKeys
from programs import Failed, Node

import socket_api  # programs.py has put test/api on the path
import wkproto

Json = dict[str, Any]
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE
KEY = os.urandom(32)
PUBLIC_KEY = base64.b64encode(wkproto.public_key(KEY))
UPGRADE = (b"GET %b HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           b"Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==\r\nSec-WebSocket-Version: 13\r\n\r\n")
VERSION = 5
USE_HTTP = 421


class Unavailable(Failed):
    """A real client would try again."""


class Times(collections.defaultdict[str, list[float]]):
    """The milliseconds of each successful request, by kind."""

    def __init__(self) -> None:
        super().__init__(list)

    @contextlib.contextmanager
    def of(self, kind: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        self[kind].append(1000 * (time.monotonic() - began))


async def read_body(reader: asyncio.StreamReader, head: bytes) -> bytes:
    """A proxy compresses larger answers, and sends the largest in chunks."""
    fields, body = head.lower(), b""
    if b"transfer-encoding: chunked" in fields:
        while size := int(await reader.readuntil(b"\r\n"), 16):
            body += (await reader.readexactly(size + 2))[:-2]
        await reader.readexactly(2)
    else:
        body = await reader.readexactly(int(fields.partition(b"content-length:")[2].split()[0]))
    return gzip.decompress(body) if b"content-encoding: gzip" in fields else body


class Link:
    """The binary protocol over WSS, or over TCP if the node has no certificate."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, websocket: bool) -> None:
        self.reader, self.writer, self.websocket = reader, writer, websocket
        self.splitter = wkproto.Splitter(VERSION)

    @classmethod
    async def open(cls, node: Node) -> "Link":
        secure = "wss" in node.listeners
        host, port = node.listeners["wss" if secure else "tcp"].split(":")
        link = cls(*await asyncio.open_connection(host, port, ssl=TLS if secure else None), secure)
        if secure:
            link.writer.write(UPGRADE % node.WS_PATH.encode())
            status = (await link.reader.readuntil(b"\r\n\r\n")).split()[1]
            if status != b"101":
                link.writer.transport.abort()
                raise Unavailable(f"the handshake got {status.decode()}")
        return link

    def write(self, packet: bytes) -> None:
        if self.websocket:
            size = bytes([0x80 | len(packet)]) if len(packet) < 126 else struct.pack(">BH", 0xFE, len(packet))
            packet = b"\x82" + size + bytes(4) + packet
        self.writer.write(packet)

    async def read(self) -> list[Json]:
        """Raises EOFError or OSError at the end."""
        if self.websocket:
            first, size = await self.reader.readexactly(2)
            if size >= 126:
                size = int.from_bytes(await self.reader.readexactly(2 if size == 126 else 8), "big")
            data = await self.reader.readexactly(size) if first == 0x82 else b""
        else:
            data = await self.reader.read(65536)
        if not data:
            raise EOFError
        return list(self.splitter.feed(data))


class Device:
    def __init__(self, uid: str, token: str, times: Times) -> None:
        self.uid, self.token, self.times = uid, token, times
        self.coverage = 0
        self.received: set[str] = set()  # the client_msg_no of each message, live or from history
        self.news = asyncio.Event()  # a message has come, or the connection has ended
        self.answers: asyncio.Queue[Json] = asyncio.Queue()
        self.listener: asyncio.Task[None] | None = None
        self.writers: list[asyncio.StreamWriter] = []
        self.socket_takes_requests = False  # It does once the node has offered that.
        self.requests = 0

    @property
    def online(self) -> bool:
        return self.listener is not None and not self.listener.done()

    async def connect(self, node: Node) -> None:
        await self.log_in(node)
        await self.connect_api()

    async def log_in(self, node: Node) -> None:
        """The first request that needs HTTP opens that connection."""
        self.disconnect()
        self.socket_takes_requests = False
        self.hints_ready = asyncio.Event()  # An offer comes before message_updates.ready.
        self.pieces: asyncio.Queue[Json] = asyncio.Queue()
        self.api: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None
        with self.times.of("login"):
            self.link, self.answers = await Link.open(node), asyncio.Queue()
            self.writers.append(self.link.writer)
            self.listener = asyncio.create_task(self.listen())
            self.connack = await self.ask(wkproto.connect_frame(self.uid, VERSION, 0, "phone", self.token,
                                                                key=PUBLIC_KEY))
        self.turn = asyncio.Lock()  # one request at a time
        self.keys: FastKeys | None = None  # They are derived at the first send.
        self.entrance = node

    async def connect_api(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        self.api = await asyncio.open_connection("127.0.0.1", self.entrance.client_api, ssl=TLS if self.entrance.API_HAS_TLS else None)
        self.writers.append(self.api[1])
        return self.api

    def disconnect(self) -> None:
        if self.listener:
            self.listener.cancel()
        while self.writers:
            self.writers.pop().transport.abort()
        self.listener = None

    async def listen(self) -> None:
        with contextlib.suppress(EOFError, OSError):
            while True:
                for packet in await self.link.read():
                    if packet["type"] == "RECV":
                        self.link.write(wkproto.frame(wkproto.RECVACK, packet["flags"],
                                                      struct.pack(">qI", packet["messageId"], packet["messageSeq"])))
                        self.received.add(packet["clientMsgNo"])
                        self.news.set()
                    elif packet["type"] in ("CONNACK", "SENDACK"):
                        self.answers.put_nowait(packet)
                    elif packet.get("event") in ("response", "response.more"):
                        self.pieces.put_nowait(packet)
                        continue
                    elif packet.get("event") == "requests.ready":
                        self.socket_takes_requests = True
                    elif packet.get("event") == "message_updates.ready":
                        self.hints_ready.set()
                    self.heard(packet)
        for waiting in self.answers, self.pieces:
            waiting.put_nowait({"type": "the end of the connection"})
        self.hints_ready.set()
        self.news.set()

    def heard(self, packet: Json) -> None:
        """For subclasses: each packet of the server."""

    async def ask(self, packet: bytes) -> Json:
        self.link.write(packet)
        answer = await self.answers.get()
        if answer.get("reasonCode") != 1:
            raise Unavailable(f"{self.uid} got {answer}")
        return answer

    async def send(self, channel: Json, payload: bytes) -> Json:
        number, name, kind = os.urandom(16).hex(), channel["channel_id"], channel["channel_type"]
        self.keys = self.keys or FastKeys(KEY, self.connack["serverKey"], self.connack["salt"])
        sealed = self.keys.seal(payload)
        signature = self.keys.sign(1, number, name, kind, sealed)
        body = (struct.pack(">BI", 0, 1) + wkproto.text(number) + wkproto.text(name) + struct.pack(">BI", kind, 0) +
                wkproto.text(signature) + sealed)
        with self.times.of("send" if kind == 1 else "group_send"):
            return await self.ask(wkproto.frame(wkproto.SEND, wkproto.RED_DOT, body))

    async def next_piece(self, name: str) -> Json:
        while (packet := await self.pieces.get())["type"] == "EVENT":
            if packet["id"] == name:
                return packet
        self.pieces.put_nowait(packet)  # Later requests find the end too.
        raise EOFError

    async def request_on_socket(self, method: str, path: str, text: str) -> tuple[int, bytes]:
        self.requests += 1
        name = str(self.requests)
        self.link.write(socket_api.request(name, method, path, self.token, text.encode()))
        response = socket_api.Response.begin((await self.next_piece(name))["data"])
        while not response.is_whole:
            self.link.write(socket_api.event("request.more", name))
            piece = await self.next_piece(name)
            if piece["event"] == "response":
                response = socket_api.Response.begin(piece["data"])
            else:
                response.data += piece["data"]
        return response.status, response.body

    async def request_over_http(self, method: str, path: str, text: str) -> tuple[int, bytes]:
        # A node closes an HTTP connection that has been silent for two minutes.
        reader, writer = self.api if self.api and not self.api[0].at_eof() else await self.connect_api()
        writer.write(f"{method} {self.entrance.API_PREFIX}{path} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                     f"Accept-Encoding: gzip\r\nAuthorization: Bearer {self.token}\r\n"
                     f"X-WK-Uid: {self.uid}\r\nX-WK-Device-Flag: 0\r\nContent-Type: application/json\r\n"
                     f"Content-Length: {len(text)}\r\n\r\n{text}".encode())
        head = await reader.readuntil(b"\r\n\r\n")
        return int(head.split()[1]), await read_body(reader, head)

    async def post(self, kind: str, path: str, body: Json | None) -> Any:
        """Without a body, it is a GET."""
        method, text = ("GET", "") if body is None else ("POST", json.dumps(body))
        async with self.turn:
            with self.times.of(kind):
                status, answer = USE_HTTP, b""
                if self.socket_takes_requests and path != "/route":
                    status, answer = await self.request_on_socket(method, path, text)
                if status == USE_HTTP:
                    status, answer = await self.request_over_http(method, path, text)
                if status != 200:
                    raise (Unavailable if status in (307, 429, 502, 503) else Failed)(f"{path}: {status} {answer[:300]!r}")
        return json.loads(answer)

    async def call(self, kind: str, path: str, body: Json) -> Json:
        """For a route that answers with an object."""
        return dict(await self.post(kind, path, body))

    async def list_changes(self) -> list[Json]:
        """The conversations that have changed since the last call; all of them the first time."""
        changed: list[Json] = []
        page: Json = {"done": False}
        while not page["done"]:
            page = await self.call("list", "/conversation/list", {"completed_coverage": self.coverage, "limit": 200,
                                                                  "cursor": page.get("next_cursor", "")})
            if page["unresolved"]:
                raise Unavailable(f"{len(page['unresolved'])} conversations of {self.uid} are unresolved")
            changed += page["conversations"]
        self.coverage = page["coverage"]
        return changed

    async def total(self) -> int:
        answer = await self.call("total", "/conversations/unread", {})
        if answer["partial"]:
            raise Unavailable(f"the total of {self.uid} is partial")
        return int(answer["total"])
