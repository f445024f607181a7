"""Loads. Each starts the servers of one side, measures them and returns its figures.

per_s is the rate of operations, us_each the CPU time of all server threads for one operation.
"""

import base64
import contextlib
import dataclasses
import re
import subprocess
import time
from collections.abc import Iterator, Mapping
from typing import Any

import redis_stream
from paired import Figures, Run
from programs import ROOT, Api, Failed, Nats, Node, NodeOfVersion2, Wkim, srv

PAYLOAD_BYTES = 256


@dataclasses.dataclass(frozen=True)
class Side:
    """How a side differs from a wkim-server with TCP clients."""

    listener: str = "tcp"
    client_options: tuple[str, ...] = ()
    nodes: int = 0
    node: type[Node] = Node
    start_s: float = 0  # how long it needs after reporting that it is ready


SIDES = {
    "build": Side(),
    "release": Side(),
    "ws": Side("ws"),
    "wss": Side("wss"),
    "jsonrpc": Side("ws", ("--jsonrpc",)),
    "single": Side(nodes=1),
    "profiles": Side(),
    "nats": Side("nats", node=Nats),
    "nats3": Side("nats", nodes=3),
    "three": Side(nodes=3),
    "sdk": Side("ws"),
    "version2": Side(node=NodeOfVersion2, start_s=5),
}


@contextlib.contextmanager
def servers(run: Run, nodes: int = 1, settings: Mapping[str, object] = {}) -> Iterator[Wkim]:
    side = SIDES[run.side]
    if side.listener == "wss":
        certificate, key = srv.certificate(run.folder)
        settings = {**settings, "wssConfig.certFile": certificate, "wssConfig.keyFile": key}
    server = Wkim(run.folder, run.side, side.nodes or run.nodes or nodes, run.program, side.node, settings)
    time.sleep(side.start_s)
    yield server
    server.check()
    if side.node is Node:
        server.stop()  # fails unless every node exits with 0


def warm_up(server: Wkim, listener: str = "tcp") -> None:
    """A new log writes a spare file when it is first used; that should not fall into the measurement."""
    server.load("pairs", 0.5, "--pairs", 20, "--window", 16, listener=listener)


@dataclasses.dataclass(frozen=True)
class Wkload:
    scenario: str
    counted: str  # the rate in wkload's report that counts as operations
    options: str = ""
    nodes: int = 1
    synced: bool = True

    def __call__(self, run: Run) -> Figures:
        side = SIDES[run.side]
        with servers(run, self.nodes, {} if self.synced else {"storage.sync": "false"}) as server:
            if self.scenario != "connect":
                warm_up(server, side.listener)
            report = server.load(self.scenario, run.seconds, "--size", PAYLOAD_BYTES, *self.options.split(),
                                 *side.client_options, listener=side.listener)
        rate = report[self.counted]
        if not rate:
            raise Failed("no operation ended in the measured time")
        figures = {"per_s": rate, "us_each": 1e6 * report["server_cores"] / rate,
                   "client_us_each": 1e6 * report["client_cores"] / rate}
        if self.scenario != "connect":
            figures["ack_p50_ms"] = report["send_ack_us"]["p50"] / 1e3
            figures["ack_p99_ms"] = report["send_ack_us"]["p99"] / 1e3
            figures["recv_p99_ms"] = report["send_recv_us"]["p99"] / 1e3
        return figures


@dataclasses.dataclass(frozen=True)
class Pairs:
    """Senders with a window of unacknowledged messages. Redis gets as many clients with the same pipeline."""

    pairs: int
    window: int
    nodes: int = 1

    def __call__(self, run: Run) -> Figures:
        if run.side == "redis":
            return redis_stream.measure(run, self.pairs, self.window, PAYLOAD_BYTES)
        return Wkload("pairs", "acks_per_s", f"--pairs {self.pairs} --window {self.window}", self.nodes)(run)


def check_conversation_page(page: list[dict[str, Any]], newest: list[str]) -> None:
    found = sorted((c["channel_id"], c["unread"], c["last_msg_seq"],
                    [base64.b64decode(message["payload"]) for message in c["recents"]]) for c in page)
    if found != sorted((peer, 1, 2, [peer.encode()]) for peer in newest):
        raise Failed(f"/conversation/sync does not return the {len(newest)} newest conversations: {found}")


def conversation_sync(run: Run) -> Figures:
    """A user has written to 5,000 others. The 20 who have replied must make up the first page."""
    peers = [f"peer{i}" for i in range(5000)]
    newest = peers[::250]
    request = {"uid": "reader", "version": 0, "msg_count": 1, "page": 1, "page_size": len(newest)}
    with servers(run, settings={"conversation.userMaxCount": len(peers)}) as server:
        api = Api(server.http)
        for first in range(0, len(peers), 1000):
            api.send_batch("reader", peers[first:first + 1000], b"hello")
        time.sleep(1.1)  # message timestamps are in seconds
        for peer in newest:
            api.send_batch(peer, ["reader"], peer.encode())
        cpu = server.cpu_s()
        check_conversation_page(api.post("/conversation/sync", request), newest)
        first_us = 1e6 * (server.cpu_s() - cpu)
        calls, began, cpu = 0, time.monotonic(), server.cpu_s()
        while not calls or time.monotonic() - began < run.seconds:
            check_conversation_page(api.post("/conversation/sync", request), newest)
            calls += 1
        return {"per_s": calls / (time.monotonic() - began), "us_each": 1e6 * (server.cpu_s() - cpu) / calls,
                "first_call_us": first_us}


def wrk(server: Wkim, script: str, seconds: float, *arguments: str, connections: int = 64) -> Figures:
    cpu = server.cpu_s()
    out = subprocess.run(["wrk", "-t1", f"-c{connections}", f"-d{max(1, round(seconds))}", "-s",
                          ROOT / "test/perf/http" / script, f"http://127.0.0.1:{server.http}", *arguments],
                         capture_output=True, text=True, timeout=seconds + 60)
    found = re.search(r"([1-9]\d*) requests in.*Requests/sec: *([\d.]+)", out.stdout, re.DOTALL)
    if out.returncode or not found or "Non-2xx" in out.stdout:
        raise Failed(f"wrk {script}: {out.stdout[-800:]}{out.stderr[-300:]}")
    return {"per_s": float(found[2]), "us_each": 1e6 * (server.cpu_s() - cpu) / int(found[1])}


def create_groups(api: Api) -> None:
    """The groups that the scripts in http/ use."""
    members = [f"u{i}" for i in range(20)]
    for group in range(200):
        api.post("/channel", {"channel_id": f"g{group}", "channel_type": 2, "subscribers": members})


def http_send(run: Run) -> Figures:
    with servers(run) as server:
        create_groups(Api(server.http))
        warm_up(server)
        return wrk(server, "send.lua", run.seconds)


def http_history(run: Run) -> Figures:
    with servers(run) as server:
        api = Api(server.http)
        create_groups(api)
        group = {"channel_id": "g1", "channel_type": 2}
        for _ in range(200):
            api.post("/message/send", {**group, "from_uid": "u0", "payload": "aGVsbG8h" * 8})
        page = api.post("/channel/messagesync", {**group, "login_uid": "u1", "enforce": False, "limit": 100})
        if len(page["messages"]) != 100:
            raise Failed(f"/channel/messagesync returns {len(page['messages'])} of 100 messages")
        return wrk(server, "sync.lua", run.seconds)


def idle_connections(run: Run) -> Figures:
    with servers(run) as server:
        report = server.load("idle", run.seconds, "--connections", 5000)
    grown = report["server_logged_in"]["rss_bytes"] - report["server_before"]["rss_bytes"]
    return {"kib_each": grown / 1024 / report["logins"]}


def disk_writes(run: Run) -> Figures:
    """Everything that the servers wrote, including the flush when they stop."""
    with servers(run) as server:
        report = server.load("pairs", run.seconds, "--pairs", 100, "--size", PAYLOAD_BYTES)
    written = sum(node.usage.ru_oublock for node in server.nodes) * 512
    return {"per_payload_byte": written / (report["acked"] * PAYLOAD_BYTES)}
