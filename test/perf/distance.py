"""Nodes that are far apart. Each is known to the others by the address of a forwarder that delays every byte."""

import contextlib
import pathlib
import queue
import socket
import threading
import time
from collections.abc import Mapping
from typing import Any

from programs import Node

ROUND_TRIP_S = 0.1
HOST, FRONT = "127.0.0.1", "127.0.0.2"  # a node and its forwarder have the same port


def carry(source: socket.socket, target: socket.socket) -> None:
    """One direction of a connection. It goes on reading while earlier bytes are under way."""
    under_way: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

    def deliver() -> None:
        with contextlib.suppress(OSError):
            for due, data in iter(under_way.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    writer = threading.Thread(target=deliver, daemon=True)
    writer.start()
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            under_way.put((time.monotonic() + ROUND_TRIP_S / 2, data))
    under_way.put((0, b""))
    writer.join()


def forward(caller: socket.socket, port: int) -> None:
    with caller, contextlib.suppress(OSError), socket.create_connection((HOST, port)) as callee:
        back = threading.Thread(target=carry, args=(callee, caller), daemon=True)
        back.start()
        carry(caller, callee)
        back.join()


class DistantNode(Node):
    def arguments(self, folder: pathlib.Path, options: Mapping[str, Any]) -> list[str]:
        port = int(options["cluster.addr"].rpartition(":")[2])
        self.front = socket.create_server((FRONT, port))
        threading.Thread(target=self.accept, args=(port,), daemon=True).start()
        return list(super().arguments(folder, {**options, "cluster.serverAddr": f"{FRONT}:{port}",
                                               "cluster.initNodes": options["cluster.initNodes"].replace(HOST, FRONT)}))

    def accept(self, port: int) -> None:
        with self.front, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=forward, args=(self.front.accept()[0], port), daemon=True).start()

    def stop(self, *how: Any) -> None:
        super().stop(*how)
        with contextlib.suppress(OSError):
            self.front.shutdown(socket.SHUT_RDWR)
