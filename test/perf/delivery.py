"""What it costs to watch for unacknowledged messages, and to validate requests.

`send` and `delivery` count the instructions of one node under callgrind, beside another program.  A send is a direct message
to a user who is offline, and a delivery is one copy of a group's message with its RECVACK.  Each runs without and with
msg.offline and msg.push.  The clients send one message at a time, so that both programs have the same rounds.  Background work
only adds instructions, so the least of several counts is taken.  `http-send` and `http-page` count a back-end's direct
message and a page of 20 messages in the same way.  `agents` counts a message that wakes one agent of an agent group, with 500
against 5 idle agents who are all connected.  It needs no baseline.

`silent` is the rate of a group in which a tenth of the members never acknowledge, as a ratio to that of the same group when all
acknowledge, and when that tenth is offline and so causes the same events.  It is measured once the first messages are overdue.
"""

import argparse
import base64
import contextlib
import itertools
import os
import pathlib
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping

from app_cluster import post_all, registration
from programs import SERVER, Api, Failed, Node, Program, Wkim

import wkproto  # programs.py has put test/api on the path
from receiver import Endpoint

INSTRUCTIONS_TARGET, RATE_TARGET, AGENTS_TARGET = 1.03, 0.9, 2
ROWS = ["send", "delivery", "http-send", "http-page", "agents", "silent"]
GROUP_SIZE, PAGE_SIZE, COUNTS = 40, 20, 6
OVERDUE_S = 11
COMMON = {"storage.segmentSize": "8MiB", "cluster.slotCount": "4", "disableEncryption": "true"}


class CountedNode(Node):
    """Runs under callgrind, which counts only while `counting` is open."""

    def start(self) -> None:
        self.command = ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--fair-sched=yes",
                        f"--callgrind-out-file={self.folder}.counts", *self.command]
        super().start()

    def wait(self, seconds: float = 20) -> None:
        super().wait(10 * seconds)

    def control(self, *command: str) -> None:
        subprocess.run(["vgdb", f"--pid={self.pid}", *command], check=True, capture_output=True, timeout=120)

    @contextlib.contextmanager
    def counting(self, counts: list[int]) -> Iterator[None]:
        self.control("instrumentation", "on")
        self.control("zero")
        yield
        self.control("dump")
        found = re.search(r"^totals: (\d+)", pathlib.Path(f"{self.folder}.counts.{len(counts) + 1}").read_text(), re.MULTILINE)
        if not found:
            raise Failed("callgrind has written no total")
        counts.append(int(found[1]))


@contextlib.contextmanager
def running(program: pathlib.Path, node: type[Node], nodes: int, with_events: bool,
            more: Mapping[str, str]) -> Iterator[tuple[Wkim, threading.Semaphore]]:
    """Also yields the count of the requests that the receiver of the events has got."""
    requests = threading.Semaphore(0)

    def respond(_path: str, _headers: object, _body: bytes) -> tuple[int, Mapping[str, str], bytes]:
        requests.release()
        return 200, {}, b""

    with tempfile.TemporaryDirectory(prefix="wkim-perf-") as folder, contextlib.closing(Endpoint(respond)) as endpoint:
        events = {"webhook.httpAddr": endpoint.url, "webhook.focusEvents": "msg.offline", "push.httpAddr": endpoint.url}
        try:
            yield Wkim(pathlib.Path(folder), "nodes", nodes, program, node, {**more, **(events if with_events else {})}), requests
        finally:
            for started in Program.started:
                started.stop(signal.SIGKILL)


def instructions(program: pathlib.Path, load: str, with_events: bool, messages: int) -> float:
    """Of one send, or of one copy of a group's message."""
    members = [f"user{i}" for i in range(GROUP_SIZE)] if load == "delivery" else []
    channel = ("group", 2) if members else ("away", 1)
    counts: list[int] = []
    with running(program, CountedNode, 1, with_events, COMMON) as (server, requests), contextlib.ExitStack() as clients:
        node = server.nodes[0]
        Api(server.http).post("/channel", {"channel_id": "group", "channel_type": 2, "subscribers": ["sender", *members]})
        post_all(node, "/push/register", map(registration, ["away", *members]))
        host, port = node.address.split(":")
        sender, *readers = (clients.enter_context(contextlib.closing(wkproto.login((host, int(port)), uid)))
                            for uid in ["sender", *members])

        def send(count: int) -> None:
            for _ in range(count):
                answer = sender.say(*channel, "x" * 200, flags=wkproto.RED_DOT, number=os.urandom(8).hex())
                if not answer or answer["reasonCode"] != 1 or not all(reader.wait("RECV") for reader in readers):
                    raise Failed(f"a message was refused or not delivered: {answer}")
                if with_events and not members and not (requests.acquire(timeout=60) and requests.acquire(timeout=60)):
                    raise Failed("msg.offline or msg.push did not arrive")

        send(10)
        for _ in range(COUNTS):
            with node.counting(counts):
                send(messages)
    return min(counts) / messages / max(1, len(members))


def request_instructions(program: pathlib.Path, load: str, requests: int) -> float:
    """Of one request of a back-end."""
    chat = {"channel_id": "bob", "channel_type": 1}
    payload = base64.b64encode(b"x" * 200).decode()
    counts: list[int] = []
    with running(program, CountedNode, 1, False, COMMON) as (server, _):
        api = Api(server.http)

        def send() -> None:
            api.post("/message/send", {"header": {"red_dot": 1}, "from_uid": "ann", **chat, "client_msg_no": os.urandom(8).hex(),
                                       "payload": payload})

        def read() -> None:
            if len(api.post("/channel/messagesync", {"login_uid": "ann", **chat, "limit": PAGE_SIZE})["messages"]) != PAGE_SIZE:
                raise Failed("the page is not full")

        for _ in range(PAGE_SIZE):
            send()
        read()
        for _ in range(COUNTS):
            with server.nodes[0].counting(counts):
                for _ in range(requests):
                    (send if load == "http-send" else read)()
    return min(counts) / requests


def waking_instructions(agents: int, messages: int) -> float:
    """Of a message that wakes one of so many agents, each time another."""
    team, uids = {"channel_id": "team", "channel_type": 12}, [f"agent{i}" for i in range(agents)]
    counts: list[int] = []
    with running(SERVER, CountedNode, 1, False, COMMON) as (server, _), contextlib.ExitStack() as clients:
        api, (host, port) = Api(server.http), server.nodes[0].address.split(":")
        api.post("/channel", {**team, "subscribers": ["ann"], "member_specs": [{"uid": uid, "role": "agent"} for uid in uids]})
        readers = itertools.cycle([(uid, clients.enter_context(contextlib.closing(wkproto.login((host, int(port)), uid)))) for uid in uids])
        for _ in range(COUNTS):
            with server.nodes[0].counting(counts):
                for uid, reader in itertools.islice(readers, messages):
                    api.post("/message/send", {**team, "from_uid": "ann", "payload": "aGk=", "agent_routing": {"wake_uids": [uid]}})
                    if not reader.wait("RECV"):
                        raise Failed(f"{uid} was not woken")
    return min(counts) / messages


def print_instructions(name: str, old: float, new: float) -> None:
    print(f"{name:22} {new:12,.0f} instructions, {new / old:.3f} times the baseline's (target: at most {INSTRUCTIONS_TARGET})",
          flush=True)


def group_rate(args: argparse.Namespace, silent: int = 0, offline: int = 0) -> float:
    """Messages per second.  The silent members stay connected, which is the more expensive case."""
    with running(SERVER, Node, args.nodes, True, {"limits.maxUnacked": "1000000"}) as (server, requests):
        uids = [*(f"wu{i}" for i in range(args.members)), *(f"woff{i}" for i in range(offline))]
        post_all(server.nodes[0], "/push/register", map(registration, uids))
        got = server.load("fanout", args.seconds, "--members", args.members - offline, "--offline", offline, "--silent", silent,
                          "--size", 32, "--window", 4, "--warmup", OVERDUE_S)
        if silent and not requests.acquire(blocking=False):
            raise Failed("the silent members were not notified")
        rate: float = got["acks_per_s"]
        return rate


def print_rates(args: argparse.Namespace) -> None:
    tenth = args.members // 10
    rounds = [(group_rate(args, silent=tenth), group_rate(args), group_rate(args, offline=tenth)) for _ in range(args.rounds)]
    rate = statistics.median(rates[0] for rates in rounds)
    of_all, of_offline = (statistics.median(rates[0] / rates[i] for rates in rounds) for i in (1, 2))
    print(f"{'silent':22} {rate:12,.0f} messages a second, {of_all:.3f} times the rate when all acknowledge, "
          f"{of_offline:.3f} times that with the tenth offline (target: at least {RATE_TARGET})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("baseline", type=pathlib.Path, help="the wkim-server of the last release, built with the same options")
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"of {', '.join(ROWS)}; all by default")
    parser.add_argument("--messages", type=int, default=100, help="of each count")
    parser.add_argument("--members", type=int, default=1000, help="of the group with silent members")
    parser.add_argument("--nodes", type=int, default=1, help="for that group")
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement of its rate")
    parser.add_argument("--rounds", type=int, default=3, help="of those measurements")
    args = parser.parse_args()
    rows = args.rows or ROWS
    if unknown := set(rows) - set(ROWS):
        parser.error(f"unknown rows: {', '.join(sorted(unknown))}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    programs = args.baseline, SERVER
    for load in rows:
        if load.startswith("http-"):
            print_instructions(load, *(request_instructions(program, load, args.messages) for program in programs))
        elif load == "agents":
            few, many = (waking_instructions(agents, args.messages) for agents in (5, 500))
            print(f"{load:22} {many:12,.0f} instructions, {many / few:.3f} times those with 5 (target: at most {AGENTS_TARGET})", flush=True)
        elif load != "silent":
            for with_events in False, True:
                print_instructions(load + " with events" * with_events,
                                   *(instructions(program, load, with_events, args.messages) for program in programs))
    if "silent" in rows:
        print_rates(args)


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"FAILED {error}")
