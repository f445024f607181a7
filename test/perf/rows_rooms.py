"""Live rooms beside core NATS and the last release, on one node and on three. The README describes the method."""

import contextlib
import dataclasses
import os
import pathlib
import resource
import signal
import statistics
import time
from collections.abc import Iterator

from audience import Figure
from loads import PAYLOAD_BYTES, SIDES
from paired import Figures, Row, Run
from programs import BUILD, SERVER, CoreNats, Failed, Node, Wkim, srv
from viewer import HEAP, NatsViewer, Viewer, open_room

VIEWERS = 5000
ROOMS = [f"room{i}" for i in range(11)]
AT_ONCE = 64
PAGES, PAGE_ROUNDS, PAGE_SECONDS = 1000, 3, 12
RELEASE = pathlib.Path(os.environ.get("WKIM_BASELINE", BUILD / "baseline-107f96da/build/wkim-server"))


@contextlib.contextmanager
def servers(run: Run) -> Iterator[Wkim]:
    side = SIDES[run.side]
    server = Wkim(run.folder, run.side, side.nodes or 1, run.program, CoreNats if side.listener == "nats" else Node,
                  {"disableEncryption": "false" if run.side == "sdk" else "true"})
    yield server
    server.check()
    for node in server.nodes:
        node.stop(signal.SIGKILL)


@dataclasses.dataclass(frozen=True)
class Deliveries:
    messages_per_s: int
    viewers: int = VIEWERS

    def __call__(self, run: Run) -> Figures:
        like_nats = () if run.side == "sdk" else ("--no-encrypt", "--no-recvack", "--no-persist")
        with servers(run) as server:
            report = server.load("live", run.seconds, "--members", max(2, run.scaled(self.viewers)), "--size", PAYLOAD_BYTES,
                                 "--rate", self.messages_per_s, "--drain", 3, "--threads", 2, "--apart", *like_nats,
                                 listener=SIDES[run.side].listener,
                                 tolerated={"GAP", "MISSING_RECV", "MISSING_ACK", "SURPLUS_RECV", "REFUSED"})
        rate, offered = report["deliveries_per_s"], report["sent"] * (report["connections"] - 1)
        if not rate:
            raise Failed(f"nothing was delivered: {report['failures']}")
        return {"per_s": rate, "us_each": 1e6 * report["server_cores"] / rate,
                "skipped_percent": 100 - 100 * report["received"] / offered,
                "recv_p50_ms": report["send_recv_us"]["p50"] / 1e3, "recv_p99_ms": report["send_recv_us"]["p99"] / 1e3,
                "server_cores": report["server_cores"], "client_cores": report["client_cores"]}


def join_all(viewers: list[Viewer], room: str) -> None:
    for first in range(0, len(viewers), AT_ONCE):
        for viewer in viewers[first:first + AT_ONCE]:
            viewer.join(room)
        for viewer in viewers[first:first + AT_ONCE]:
            viewer.confirm()


def joins(run: Run) -> Figures:
    nats, count = SIDES[run.side].listener == "nats", run.scaled(VIEWERS)
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    with contextlib.ExitStack() as sockets, servers(run) as server:
        def memory() -> Figures:
            time.sleep(0 if nats else 1.2)  # jemalloc returns free pages within a second
            resident = {"rss": 1024.0 * sum(node.proc("status", "VmRSS") for node in server.nodes)}
            return resident if nats else resident | {"heap": sum(node.metric(HEAP) for node in server.nodes)}

        def arrive(numbers: range) -> list[Viewer]:
            viewers = []
            for i in numbers:
                viewers.append((NatsViewer if nats else Viewer)(server.nodes[i % len(server.nodes)], f"viewer{i}"))
                sockets.enter_context(viewers[-1].sock)
                viewers[-1].confirm()
            join_all(viewers, ROOMS[0])
            return viewers

        for room in [] if nats else ROOMS:
            open_room(server.nodes[0], room)
        arrive(range(count, count + 200))  # these pay the one-time costs
        before = memory()
        audience = arrive(range(count))
        arrived, cpu_s = memory(), server.cpu_s()
        for room in ROOMS[1:]:
            join_all(audience, room)
        cpu_s, joined, further = server.cpu_s() - cpu_s, memory(), count * (len(ROOMS) - 1)
    return {"join_us": 1e6 * cpu_s / further,
            **{f"viewer_{key}_bytes": (arrived[key] - before[key]) / count for key in before},
            **{f"sub_{key}_bytes": (joined[key] - arrived[key]) / further for key in before}}


def watched_pages(folder: pathlib.Path, name: str, program: pathlib.Path, messages_per_s: int) -> Figures:
    """Viewers like the adapter, which acknowledges no message of a room."""
    certificate, key = srv.certificate(folder)
    server = Wkim(folder, name, 1, program, settings={"wssConfig.certFile": certificate, "wssConfig.keyFile": key})
    try:
        report = server.load("live", PAGE_SECONDS, "--members", PAGES, "--size", PAYLOAD_BYTES, "--rate", messages_per_s,
                             "--login-window", 8,  # so that no login times out on a busy machine
                             "--no-recvack", listener="wss")
    finally:
        server.nodes[0].stop(signal.SIGKILL)
    return {"us_each": 1e6 * report["server_cores"] / report["deliveries_per_s"], "p50_ms": report["send_recv_us"]["p50"] / 1e3}


def against_release(folder: pathlib.Path) -> Iterator[Figure]:
    """The row `room` of `make perf-growth`."""
    if not RELEASE.exists():
        raise Failed(f"{RELEASE} is missing; `make perf-growth ARGS=room` builds it")
    for rate, limits in (2, {"p50_ms": 1.3, "us_each": 1.15}), (10, {"p50_ms": 0.5}):
        rounds = []
        for number in range(PAGE_ROUNDS):
            order = list({"build": SERVER, "release": RELEASE}.items())[::-1 if number % 2 else 1]
            rounds.append({side: watched_pages(folder, f"room-{side}-{rate}-{number}", program, rate) for side, program in order})
            print(f"  {rate} a second:", "; ".join(f"{side} {found['us_each']:.1f} µs a delivery, median {found['p50_ms']:.1f} ms"
                                                   for side, found in sorted(rounds[-1].items())), flush=True)
        for key, most in limits.items():
            yield f"{key}_at_{rate}_ratio", statistics.median(pair["build"][key] / pair["release"][key] for pair in rounds), most


def delivery_rows(name: str, messages_per_s: int) -> dict[str, Row]:
    title, load = f"{VIEWERS:,} viewers, {messages_per_s} messages/s", Deliveries(messages_per_s)
    return {f"{name}-release": Row(title, load, "build", "release", {"us_each": "<= 1.05"}),
            f"{name}-nats": Row(title, load, "build", "nats", {"us_each": "<= 0.5"}),
            f"{name}-sdk": Row(f"{title}; sdk: stored, encrypted, WebSocket, RECVACK", load, "sdk", "nats"),
            f"{name}-three": Row(title, load, "three", "build", {"us_each": "<= 1.5"}),
            f"{name}-nats3": Row(title, load, "three", "nats3", {"us_each": "<= 0.5"})}


JOINS = f"{VIEWERS:,} viewers join {len(ROOMS) - 1} further rooms"
ROWS = {
    **delivery_rows("room20", 20),
    **delivery_rows("room200", 200),
    "small10-release": Row(f"{PAGES:,} viewers, 10 messages/s", Deliveries(10, PAGES), targets={"recv_p50_ms": "<= 0.5"}),
    "small-peak-release": Row(f"{PAGES:,} viewers, as many messages as a room accepts", Deliveries(2500, PAGES), targets={"per_s": ">= 1"}),
    "joins-nats": Row(JOINS, joins, "build", "nats", {"sub_rss_bytes": "build <= 200"}),
    "joins-three": Row(JOINS, joins, "three", "build", {"sub_heap_bytes": "both <= 200"}),
    "joins-nats3": Row(JOINS, joins, "three", "nats3"),
}
