"""Rows of `make perf-growth` for large groups and for users with many connections. Each figure has a limit."""

import base64
import concurrent.futures
import contextlib
import functools
import json
import pathlib
import queue
import signal
import socket
import statistics
import time
import zlib
from collections.abc import Callable, Iterator, Sequence

from programs import Api, Failed, Node, Wkim

# isort: split
import server as srv
import wkproto
from receiver import Endpoint

FEW, MANY = 2000, 100_000
ONLINE, DEVICES, CONNECTIONS = 20, 1000, 1000
GROUP_RATIO_MAX, CONNECTIONS_RATIO_MAX = 3, 8
ROUNDS, SLOTS = 5, 64
SETTINGS = {"storage.sync": "false", "disableEncryption": "true", "cluster.slotCount": SLOTS}

Figure = tuple[str, float, float]  # its name, its value, and the most that is allowed


class Connection:
    """A client without a thread of its own, so that there can be thousands."""

    def __init__(self, node: Node, uid: str, device: str = "d") -> None:
        host, _, port = node.address.partition(":")
        self.socket, self.frames = socket.create_connection((host, int(port)), 60), wkproto.Splitter()
        self.socket.sendall(wkproto.connect_frame(uid, flag=1, device=device))

    def expect(self, kind: str) -> None:
        frames: list[dict[str, object]] = []
        while not frames and (data := self.socket.recv(65536)):
            frames = list(self.frames.feed(data))
        if [(frame["type"], frame.get("reasonCode", 1)) for frame in frames] != [(kind, 1)]:
            raise Failed(f"a client expected one {kind} and got {frames}")


@contextlib.contextmanager
def started(folder: pathlib.Path, name: str, nodes: int, settings: dict[str, object]) -> Iterator[Wkim]:
    server = Wkim(folder, name, nodes, settings={**SETTINGS, **settings})
    try:
        yield server
        server.check()
    finally:
        for node in server.nodes:
            node.stop(signal.SIGKILL)


def owes_effects(node: Node) -> bool:
    return b'wkim_queue_depth{queue="outbox"} 0\n' not in Api(node.manager).request("GET", "/metrics")


def rest(server: Wkim) -> None:
    """Waits until the work that requests have left behind is done."""
    for _ in range(600):
        before = server.cpu_s()
        time.sleep(0.3)
        if server.cpu_s() - before < 0.01 * len(server.nodes) and not any(map(owes_effects, server.nodes)):
            return
    raise Failed("the server does not come to rest")


class Groups:
    """Two groups whose first members are the same. Somebody joins and somebody logs in before each message."""

    def __init__(self, server: Wkim) -> None:
        self.server, self.api, self.newcomers = server, Api(server.http), 0
        for size in (FEW, MANY):
            for first in range(0, size, FEW):
                self.api.post("/channel/subscriber_add" if first else "/channel",
                              {**self.channel(size), "subscribers": [f"u{i}" for i in range(first, first + FEW)]})
            self.send(size)
        rest(server)

    def channel(self, size: int) -> dict[str, object]:
        return {"channel_id": f"g{size}", "channel_type": 2}

    def send(self, size: int) -> None:
        payload = base64.b64encode(json.dumps({"type": 1, "content": "x" * 200}).encode()).decode()
        self.api.post("/message/send", {**self.channel(size), "from_uid": "u0", "header": {"red_dot": 1},
                                        "payload": payload, "wait": 1})

    def cpu_s(self, size: int, await_receivers: Callable[[], None]) -> float:
        self.newcomers += 1
        self.api.post("/channel/subscriber_add", {**self.channel(size), "subscribers": [f"u{self.newcomers}-new"]})
        stranger = Connection(self.server.nodes[0], f"stranger{self.newcomers}")
        stranger.expect("CONNACK")
        before = self.server.cpu_s()
        self.send(size)
        await_receivers()
        time.sleep(0.02)  # shards without a receiver may end later
        spent = self.server.cpu_s() - before
        stranger.socket.close()
        return float(spent)

    def ratio(self, messages: int, await_receivers: Callable[[], None]) -> float:
        pairs = [[self.cpu_s(size, await_receivers) for size in (FEW, MANY)] for _ in range(messages)]
        few, many = (statistics.mean(costs) for costs in zip(*pairs, strict=True))
        print(f"  {1e3 * few:.2f} ms of CPU time for {FEW:,} members, {1e3 * many:.2f} ms for {MANY:,}", flush=True)
        return many / few


def delivery_ratio(groups: Groups) -> float:
    nodes = groups.server.nodes
    online = [Connection(nodes[i % len(nodes)], f"u{1 + i * (FEW // ONLINE)}") for i in range(ONLINE)]

    def expect(kind: str) -> None:
        for connection in online:
            connection.expect(kind)

    expect("CONNACK")
    return groups.ratio(4 * ROUNDS, functools.partial(expect, "RECV"))


def delivery(folder: pathlib.Path, nodes: int = 1, shard_counts: Sequence[int] = (1, 7)) -> Iterator[Figure]:
    for shards in shard_counts:
        with started(folder, f"delivery{nodes}-{shards}", nodes, {"limits.shards": shards}) as server:
            yield f"online_{shards}_shards_ratio", delivery_ratio(Groups(server)), GROUP_RATIO_MAX


def register(port: int, uids: Sequence[str]) -> None:
    api = Api(port)
    for uid in uids:
        api.post("/push/register", {"uid": uid, "device_id": "phone", "provider": "fcm", "token": uid})


def push_ratio(groups: Groups, notified: queue.Queue[int]) -> float:
    uids = [f"u{i}" for i in range(1, DEVICES + 1)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(functools.partial(register, groups.server.http), (uids[i::8] for i in range(8))))
    rest(groups.server)

    def await_devices() -> None:
        seen = 0
        while seen < DEVICES:
            seen += notified.get(timeout=60)
        if seen != DEVICES:
            raise Failed(f"{seen} devices were notified instead of {DEVICES}")

    return groups.ratio(ROUNDS, await_devices)


def push(folder: pathlib.Path, nodes: int = 1, shard_counts: Sequence[int] = (1, 7)) -> Iterator[Figure]:
    notified: queue.Queue[int] = queue.Queue()

    def receive(_path: str, _headers: object, body: bytes) -> tuple[int, dict[str, str], bytes]:
        notified.put(body.count(b'"device_id"'))
        return 200, {}, b""

    with contextlib.closing(Endpoint(receive)) as endpoint:
        for shards in shard_counts:
            settings = {"limits.shards": shards, "push.httpAddr": endpoint.url}
            with started(folder, f"push{nodes}-{shards}", nodes, settings) as server:
                yield f"devices_{shards}_shards_ratio", push_ratio(Groups(server), notified), GROUP_RATIO_MAX


def change_leader(server: Wkim, uid: str, count: int) -> float:
    """The CPU time of the new leader of the user's slot, until it knows all the connections."""
    api, slot = Api(server.http), zlib.crc32(uid.encode()) % SLOTS
    old = json.loads(api.request("GET", f"/cluster/slots?ids={slot}"))[0]["leader_id"]
    heir = server.nodes[old % 3]
    asks = Api(heir.http)
    before = heir.cpu_s()
    api.post(f"/cluster/slots/{slot}/leader", {"node_id": old % 3 + 1})
    srv.wait_for(lambda: json.loads(asks.request("GET", f"/cluster/slots?ids={slot}"))[0]["leader_id"] != old,
                 60, "the new leader")
    srv.wait_for(lambda: len(asks.post("/user/onlinestatus", [uid])) == count, 60, "all connections")
    return float(heir.cpu_s() - before)


def connections(folder: pathlib.Path) -> Iterator[Figure]:
    held: list[Connection] = []
    costs = []
    with started(folder, "connections", 3, {"limits.shards": 1}) as server:
        for count in (CONNECTIONS // 4, CONNECTIONS):
            while len(held) < count:
                held += [Connection(server.nodes[i % 3], "kiosk", f"d{i}") for i in range(len(held), len(held) + 50)]
                for connection in held[-50:]:
                    connection.expect("CONNACK")
            costs.append(statistics.median(change_leader(server, "kiosk", count) for _ in range(ROUNDS)))
            print(f"  {1e3 * costs[-1]:.1f} ms of CPU time for {count:,} connections", flush=True)
    yield "connections_ratio", costs[1] / costs[0], CONNECTIONS_RATIO_MAX


ROWS: dict[str, Callable[[pathlib.Path], Iterator[Figure]]] = {
    "online": delivery,
    "online-cluster": functools.partial(delivery, nodes=3, shard_counts=[2]),
    "devices": push,
    "devices-cluster": functools.partial(push, nodes=3, shard_counts=[2]),
    "connections": connections,
}
