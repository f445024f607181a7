"""Measures how one node's costs grow with its data.

Two series, each on a node that is filled to a tenth, measured, filled to the full size and measured again:
  channels   person channels with one message each
  messages   messages in a fixed number of person channels
Every user has 100 conversations at both sizes. A third series gives one group 1,000 replies, and then the full number:
  replies    pages of a thread and of the main view, by the number of replies in the channel
The rows of audience.py, bounds.py, storms.py, lost_majority.py and shown_chats.py, and the row `room` of rows_rooms.py, fail above a limit.
CPU times stay comparable on a busy machine; wall times do not.
"""

import argparse
import base64
import collections
import concurrent.futures
import json
import os
import pathlib
import random
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence

import audience
import bounds
import lost_majority
import machine
import rows_rooms
import shown_chats
import storms
from programs import BUILD, Api, Failed, Node, Wkim, read, stop_all

PEERS = 100  # channels of a sender; one request writes a message to each
CONNECTIONS = 8
PAYLOAD_BYTES = 256
PAGE = 20
READS = 300
FEW_REPLIES = 1000
THREAD = 50  # replies to each root
SERIES = ("channels", "messages", "replies")
LIMITED = {**audience.ROWS, **bounds.ROWS, **storms.ROWS, **shown_chats.ROWS, **lost_majority.ROWS, "room": rows_rooms.against_release}

Figures = dict[str, float]


def recipients(sender: int) -> list[str]:
    return [f"r{sender // PEERS}-{i}" for i in range(PEERS)]


def settle(node: Node) -> None:
    """Waits until flushes and compactions have ended. A node that never rests shows in idle_cpu_percent."""
    for _ in range(120):
        before = node.cpu_s()
        time.sleep(0.5)
        threads = pathlib.Path(f"/proc/{node.pid}/task").glob("*/stat")
        # On a busy machine the low-priority compaction thread may be runnable without getting any time.
        waiting = any(read(stat).rpartition(") ")[2][:1] in ("R", "D") for stat in threads)
        if not waiting and node.cpu_s() - before < 0.025:
            return


class GrowingNode:
    def __init__(self, folder: pathlib.Path, name: str, sample: int) -> None:
        self.server = Wkim(folder, name)
        self.node = self.server.nodes[0]
        self.sample = sample
        self.stored: collections.Counter[int] = collections.Counter()  # by sender: messages in each of its channels
        self.random = random.Random(1)

    def files(self) -> list[pathlib.Path]:
        return [path for path in self.node.folder.rglob("*") if path.is_file()]

    def send(self, name: str, senders: Sequence[int]) -> Figures:
        """One message to every channel of each sender. The CPU time includes the compactions that follow."""

        def work(part: Sequence[int]) -> None:
            api = Api(self.node.http)
            for sender in part:
                api.send_batch(f"s{sender}", recipients(sender), base64.b64encode(os.urandom(PAYLOAD_BYTES * 3 // 4)))

        began, cpu = time.monotonic(), self.node.cpu_s()
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(work, (senders[i::CONNECTIONS] for i in range(CONNECTIONS))))
        seconds, count = time.monotonic() - began, len(senders) * PEERS
        self.stored.update(senders)
        settle(self.node)
        return {f"{name}_per_s": count / seconds, f"{name}_cpu_us": 1e6 * (self.node.cpu_s() - cpu) / count}

    def fill(self, channels: int, messages: int) -> Figures:
        senders = range(channels // PEERS)
        return self.send("fill", [s for n in range(messages // channels) for s in senders if self.stored[s] <= n])

    def send_to_random_channels(self, name: str) -> Figures:
        return self.send(name, self.random.choices(range(len(self.stored)), k=self.sample // PEERS))

    def send_to_pairs(self) -> Figures:
        report = self.server.load("pairs", 2, "--pairs", 20, "--window", 16, "--drain", 60)
        rate = report["acks_per_s"]
        return {"pairs_per_s": rate, "pairs_cpu_us": 1e6 * report["server_cores"] / max(1, rate)}

    def at_rest(self) -> Figures:
        began, cpu = time.monotonic(), self.node.cpu_s()
        time.sleep(2)
        return {
            "idle_cpu_percent": 100 * (self.node.cpu_s() - cpu) / (time.monotonic() - began),
            "memory_mib": self.node.proc("status", "VmRSS") / 1024,
            "peak_memory_mib": self.node.proc("status", "VmHWM") / 1024,
            "disk_mib": sum(path.stat().st_blocks for path in self.files()) / 2048,
        }

    def drop_page_cache(self) -> None:
        for path in self.files():
            with open(path, "rb") as file:
                os.fdatasync(file)  # dirty pages would stay
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def restart(self, name: str, how: signal.Signals) -> Figures:
        """From the start of the process, with nothing in the page cache, until /readyz answers 200."""
        self.node.stop(how)
        self.drop_page_cache()
        began = time.monotonic()
        self.node.start()
        self.node.wait(300)
        return {
            f"{name}_s": time.monotonic() - began,
            f"{name}_cpu_s": self.node.cpu_s(),
            f"{name}_memory_mib": self.node.proc("status", "VmRSS") / 1024,
        }

    def read_page(self, api: Api, sender: int, last: int) -> None:
        page = api.post("/channel/messagesync", {
            "login_uid": f"s{sender}", "channel_id": self.random.choice(recipients(sender)), "channel_type": 1,
            "start_message_seq": last, "limit": PAGE, "pull_mode": 0})
        found = [message["message_seq"] for message in page["messages"]]
        if found != list(range(max(1, last - PAGE + 1), last + 1)):
            raise Failed(f"the page up to message {last} of a channel of s{sender} holds {found}")

    def cold_reads(self) -> Figures:
        """Full pages at random positions of random channels, one at a time."""
        settle(self.node)
        self.drop_page_cache()
        api, times = Api(self.node.http), []
        cpu, read_bytes = self.node.cpu_s(), self.node.proc("io", "read_bytes")
        for sender in self.random.choices(range(len(self.stored)), k=READS):
            began = time.perf_counter()
            self.read_page(api, sender, self.random.randint(min(PAGE, self.stored[sender]), self.stored[sender]))
            times.append(1e3 * (time.perf_counter() - began))
        return {
            "cold_read_p50_ms": statistics.median(times),
            "cold_read_p99_ms": statistics.quantiles(times, n=100)[98],
            "cold_read_cpu_us": 1e6 * (self.node.cpu_s() - cpu) / READS,
            "cold_read_disk_kib": (self.node.proc("io", "read_bytes") - read_bytes) / 1024 / READS,
        }

    def crash(self) -> Figures:
        """Follows an orderly restart, so that the log to replay has the same length at both sizes."""
        before = self.stored.copy()
        figures = {**self.send_to_random_channels("cold_send"), **self.restart("start_after_kill", signal.SIGKILL)}
        api = Api(self.node.http)
        for sender in self.stored - before:
            self.read_page(api, sender, self.stored[sender])
        return figures

    def measure(self, channels: int, messages: int) -> Figures:
        """Reports each step as it ends, so that a later failure does not lose it."""
        figures: Figures = {}
        for step in (
            lambda: self.fill(channels, messages),
            self.at_rest,
            lambda: self.send_to_random_channels("send"),
            lambda: self.restart("start", signal.SIGTERM),
            self.cold_reads,
            self.crash,
            self.send_to_pairs,
        ):
            found = step()
            text = ", ".join(f"{key} {machine.number(value)}" for key, value in found.items())
            print(f"{messages:,} messages in {channels:,} channels: {text}", file=sys.stderr, flush=True)
            figures.update(found)
        return figures


class Forum:
    """One group in which each root is followed by its replies, and whose first thread spans the whole history."""

    CHANNEL = {"channel_id": "forum", "channel_type": 2}

    def __init__(self, node: Node) -> None:
        self.node, self.replies = node, 0
        Api(node.http).post("/channel", {**self.CHANNEL, "subscribers": ["ann"]})
        self.roots = [self.send(Api(node.http), "")]

    def send(self, api: Api, topic: str) -> int:
        payload = base64.b64encode(os.urandom(PAYLOAD_BYTES)).decode()
        sent = api.post("/message/send", {**self.CHANNEL, "from_uid": "ann", "payload": payload, "topic": topic, "wait": 1})
        return int(sent["data"]["message_seq"])

    def add_thread(self, _: int) -> int:
        api = Api(self.node.http)
        root = self.send(api, "")
        for i in range(THREAD):
            self.send(api, f"re:{self.roots[0] if i < THREAD // 10 else root}")
        return root

    def pages(self, name: str, views: Sequence[dict[str, object]]) -> Figures:
        api, times = Api(self.node.http), []
        request = {**self.CHANNEL, "login_uid": "ann", "enforce": True, "limit": PAGE, "include": ["threads", "reactions"]}
        cpu = self.node.cpu_s()
        for view in random.Random(1).choices(views, k=READS):
            began = time.perf_counter()
            page = api.post("/channel/messagesync", {**request, **view})
            times.append(1e3 * (time.perf_counter() - began))
            if not page["messages"]:
                raise Failed(f"the page of {view} is empty")
        return {f"{name}_p50_ms": statistics.median(times), f"{name}_cpu_us": 1e6 * (self.node.cpu_s() - cpu) / READS}

    def measure(self, replies: int) -> Figures:
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            self.roots += pool.map(self.add_thread, range(self.replies // THREAD, replies // THREAD))
        self.replies = replies
        settle(self.node)
        return {
            **self.pages("thread", [{"view": "thread", "root_seq": root} for root in self.roots[1:]]),
            **self.pages("long_thread", [{"view": "thread", "root_seq": self.roots[0]}]),
            **self.pages("main", [{"view": "main"}]),
        }


def run_series(folder: pathlib.Path, name: str, args: argparse.Namespace) -> dict[str, object]:
    node = GrowingNode(folder, name, args.sample)
    if name == "replies":
        sizes = FEW_REPLIES, args.replies
        small, large = map(Forum(node.node).measure, sizes)
    else:
        sizes = getattr(args, name) // 10, getattr(args, name)
        small, large = (node.measure(size if name == "channels" else args.message_channels, size) for size in sizes)
    node.server.stop()
    ratios = {key: large[key] / small[key] for key in small if small[key]}
    print(f"{name:28} {sizes[0]:12,} {sizes[1]:12,}   large / small")
    for key in small:
        ratio = f"{ratios[key]:.2f}" if key in ratios else "-"
        print(f"  {key:26} {machine.number(small[key]):>12} {machine.number(large[key]):>12}   {ratio}")
    print(flush=True)
    return {"sizes": sizes, "small": small, "large": large, "ratios": ratios}


def run_limited(folder: pathlib.Path, name: str, missed: list[str]) -> Figures:
    """Prints the figures of a row, and adds those above their limit to `missed`."""
    figures: Figures = {}
    print(name, flush=True)
    for key, value, most in LIMITED[name](folder):
        print(f"  {key:26} {value:12.2f}   at most {most}", flush=True)
        figures[key] = value
        if value > most:
            missed.append(f"{name} {key}")
    print(flush=True)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    names = [*LIMITED, *SERIES]
    parser.add_argument("series", nargs="*", help=f"{', '.join(names)} (default: all)")
    parser.add_argument("--channels", type=int, default=1_000_000, help="full size of the first series")
    parser.add_argument("--messages", type=int, default=10_000_000, help="full size of the second series")
    parser.add_argument("--message-channels", type=int, default=10_000, help="channels of the second series")
    parser.add_argument("--replies", type=int, default=100_000, help="full size of the third series")
    parser.add_argument("--sample", type=int, default=10_000, help="messages of each send measurement")
    args = parser.parse_args()
    if not set(args.series) <= set(names):
        parser.error(f"the series are {', '.join(names)}")
    if args.replies < FEW_REPLIES:
        parser.error(f"--replies must be at least {FEW_REPLIES}")
    if min(args.channels // 10, args.message_channels, args.sample) < PEERS:
        parser.error(f"each size needs at least {PEERS} channels, and --sample as many messages")
    if args.messages // 10 < args.message_channels:
        parser.error("--messages must be at least ten times --message-channels")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    missed: list[str] = []
    with tempfile.TemporaryDirectory(prefix="wkim-growth-") as name:
        folder = pathlib.Path(name)
        try:
            report = {"machine": machine.describe(folder)}
            for series in dict.fromkeys(args.series or names):
                report[series] = run_limited(folder, series, missed) if series in LIMITED else run_series(folder, series, args)
        finally:
            stop_all()
    (BUILD / "perf-growth.json").write_text(json.dumps(report, indent=1) + "\n")
    if missed:
        raise Failed("above the limit: " + ", ".join(missed))


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"FAILED {error}")
