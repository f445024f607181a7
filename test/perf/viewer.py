"""Viewers without a thread of their own: they read only when they are asked to."""

import socket
from typing import Any

from programs import Api, Failed, Node

import wkproto  # isort: skip

LIVE = 9
PUBLIC_KEY = "hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo="  # of RFC 7748; payloads are never decrypted
HEAP = "go_memstats_alloc_bytes"


def open_room(node: Node, room: str) -> None:
    Api(node.http).post("/channel", {"channel_id": room, "channel_type": LIVE, "open": 1})


class Viewer:
    """Call confirm() once for the login and once for each join."""

    def __init__(self, node: Node, uid: str, small_buffers: bool = False) -> None:
        self.uid, self.sock, self.splitter = uid, socket.socket(), wkproto.Splitter()
        self.packets: list[dict[str, Any]] = []
        self.sock.settimeout(30)
        if small_buffers:  # the kernel sizes the server's send buffer by the segment size
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        host, port = node.address.split(":")
        self.sock.connect((host, int(port)))
        self.log_in()

    def log_in(self) -> None:
        self.sock.sendall(wkproto.connect_frame(self.uid, device=self.uid, key=PUBLIC_KEY))

    def join(self, room: str) -> None:
        body = b"\0" + wkproto.text("") + wkproto.text(room) + bytes([LIVE, 0]) + wkproto.text("")
        self.sock.sendall(wkproto.frame(wkproto.SUB, 0, body))

    def read(self) -> bytes:
        data = self.sock.recv(16384)
        if not data:
            raise Failed(f"the server has closed {self.uid}")
        return data

    def packet(self) -> dict[str, Any]:
        while not self.packets:
            self.packets = self.splitter.feed(self.read())
        return self.packets.pop(0)

    def confirm(self) -> None:
        answer = self.packet()
        if answer.get("reasonCode") != 1:
            raise Failed(f"{self.uid} is refused: {answer}")


class NatsViewer(Viewer):
    """+OK confirms a subscription on the viewer's own node."""

    def log_in(self) -> None:
        self.sock.sendall(b'CONNECT {"verbose":true}\r\n')

    def join(self, room: str) -> None:
        self.sock.sendall(f"SUB {room} {room}\r\n".encode())

    def confirm(self) -> None:
        data = b""
        while b"+OK" not in data:
            data += self.read()
