"""Rows of `make perf-growth` that send a crowd to every route that reads (test/api/reading.py), on one node and on three.

Each long route gets FEW callers at once and then ten times as many, all of which read slowly at first. One node serves all storms,
so what the allocator has kept from earlier ones counts too. Meanwhile another user reads, sends and logs in.
"""

import asyncio
import collections
import contextlib
import pathlib
import re
import socket
import sys
import time
from collections.abc import Iterator

from bounds import SETTINGS, Figure
from programs import Failed, LimitedNode, Node, Wkim

import reading
import wkproto
from reading import Request

BUDGET_MIB = 160
FEW, MANY = 40, 400
HESITATION_S = 1  # before a caller reads its response
OTHERS_S_MAX = 10  # the manager's lists of messages come closest, because the HTTP thread builds them
STORMS = {**SETTINGS, "managerToken": reading.TOKEN, "search.on": "true", "cluster.slotCount": 16, "limits.httpThreads": 1,
          "limits.maxHttpMemory": f"{BUDGET_MIB}MiB", "disableEncryption": "true"}

Ports = dict[str, int]


def ports_of(node: Node) -> Ports:
    return {"http": node.http, "manager": node.manager, "client": node.client_api}


async def call(ports: Ports, request: Request, uid: str, hesitation_s: float = 0) -> int | str:
    """The status, or "cut". The kernel buffers little for this caller, as on a slow link."""
    loop, head = asyncio.get_running_loop(), b""
    with socket.socket() as link:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 8000)  # buffers grow with it
        link.setblocking(False)
        await loop.sock_connect(link, ("127.0.0.1", ports[reading.PORTS[request.side]]))
        await loop.sock_sendall(link, request.encode(uid))
        await asyncio.sleep(hesitation_s)
        with contextlib.suppress(ConnectionError):
            while b"\r\n\r\n" not in head and (part := await loop.sock_recv(link, 4096)):
                head += part
            length = re.search(rb"Content-Length: (\d+)\r\n.*?\r\n", head, re.S)
            left = int(length[1]) - len(head.partition(b"\r\n\r\n")[2]) if length else 1
            while left and (part := await loop.sock_recv(link, 1 << 18)):
                left -= len(part)
            if not left:
                return int(head[9:12])
    return "cut"


class Storms:
    def __init__(self, server: Wkim, world: reading.World) -> None:
        self.server, self.world, self.ports = server, world, ports_of(server.nodes[0])
        self.idle_kib = [node.proc("status", "VmRSS") for node in server.nodes]
        self.outcomes: collections.Counter[int | str] = collections.Counter()
        self.others_s = 0.0
        for node in server.nodes:
            pathlib.Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # restarts the peak

    def peak_mib(self) -> float:
        return float(max(node.proc("status", "VmHWM") - idle for node, idle in zip(self.server.nodes, self.idle_kib, strict=True)) / 1024)

    def serve_another_user(self) -> float:
        """The seconds that it took."""
        began, short = time.monotonic(), reading.group("short")
        self.world.send(short, b"hello")
        for request in Request("CLIENT", "POST", "/channel/messagesync", {**short, "limit": 20}), Request("API", "GET", "/readyz", {}):
            status, _ = reading.finish(reading.begin(self.ports, request, "bob"))
            if status != 200:
                raise Failed(f"another user's {request} got {status}")
        host, port = self.server.nodes[0].address.split(":")
        wkproto.login((host, int(port)), "bob", flag=1, token="t").close()
        return time.monotonic() - began

    async def storm(self, request: Request, callers: int) -> None:
        usual = await call(self.ports, request, "ann")
        if request.long and usual != 200:
            raise Failed(f"{request} gets {usual} on an idle node")
        began, others_s = time.monotonic(), 0.0
        crowd = asyncio.gather(*(call(self.ports, request, uid, HESITATION_S * request.long) for uid in self.world.readers[:callers]))
        while not crowd.done():
            others_s = max(others_s, await asyncio.to_thread(self.serve_another_user))
            await asyncio.wait([crowd], timeout=0.5)
        outcomes = collections.Counter(crowd.result())
        if not outcomes[usual] or outcomes.keys() - {usual, 503, "cut"}:
            raise Failed(f"{request} usually gets {usual}, and in a storm {dict(outcomes)}")
        self.outcomes += outcomes
        self.others_s = max(self.others_s, others_s)
        if request.long or outcomes["cut"]:
            print(f"{callers} x {request}: {dict(outcomes)} in {time.monotonic() - began:.1f} s, peak {self.peak_mib():.0f} MiB, "
                  f"another user {others_s:.1f} s", file=sys.stderr, flush=True)


def measure(folder: pathlib.Path, name: str, nodes: int) -> Iterator[Figure]:
    server = Wkim(folder, name, nodes, node=LimitedNode, settings=STORMS)
    world = reading.World(ports_of(server.nodes[0]), [f"u{i}" for i in range(MANY)], groups=2, messages=12, size=60000)
    storms = Storms(server, world)
    for callers in FEW, MANY:
        for request in world.requests():
            if request.long or nodes == 1:
                asyncio.run(storms.storm(request, callers))
        yield f"peak_of_{callers}_mib", storms.peak_mib(), 2 * BUDGET_MIB
    yield "responses_cut", storms.outcomes["cut"], 0
    yield "another_user_slowest_s", storms.others_s, OTHERS_S_MAX
    server.check()
    server.stop()


ROWS = {"storms": lambda folder: measure(folder, "storms", 1), "cluster-storms": lambda folder: measure(folder, "cluster-storms", 3)}
