#!/usr/bin/env python3
"""Measures how many messages a second a running cluster carries, and what saturates first.

It raises the load of wkload step by step until latency gives way, and reads every step's messages back.
It uses only users and groups of its own, but it slows down everybody else, and its messages reach your webhooks.
The managerToken goes into the environment variable WKIM_TOKEN. See docs/operations/performance.md.

Exit status: 0 measured, 1 messages were lost or damaged, 2 not measured."""

from __future__ import annotations

import argparse
import http.client
import json
import math
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

Metrics = dict[str, float]  # by the name with its labels

GROUP = 2
CONNECTIONS = 180  # for each listener, since a public address may have 200 by default
WARM_UP_S, DRAIN_S, SETTLE_S, TIMEOUT_S, PROGRESS_S = 2, 30, 120, 30, 5
RATE_MIN = 10
BISECTIONS = 2
PAGE = 1000
SATURATED = 0.9  # of a thread's time, or of a machine's cores
THROTTLED = 0.8  # of a CPU limit, which applies to each tenth of a second and so holds up bursts below its mean
BEHIND_S = 5  # the indexer lets changes wait for 4 s even when it is idle
LATE_MS = 20  # a client that wakes up later than this is short of cores
CHART_COLUMNS = 40
RATE_LIMITED = "22"
DAMAGE = ("GAP", "REPEAT", "VERIFY", "SURPLUS_RECV", "PROTOCOL")  # failures of wkload that no overload excuses
NOT_STARTED = ("SETUP", "CONNECT", "LOGIN")
SEND_LIMITS = ('wkim_rate_limited_total{scope="send"}', 'wkim_budget_refused_total{budget="sends"}')
SCRAPED = "scraped_s"  # beside the metrics: when they came
BUSY = re.compile(r'wkim_thread_busy_ratio\{role="(.+)"\}')
# Threads of low priority are left out, because they wait for a core whenever another thread wants it.
ROLES = {"shard": "a shard", "stream": "a WebSocket and TLS thread", "http": "an HTTP thread", "log": "the log writer",
         "store": "a store writer", "read": "a storage reader", "flush": "the flush", "index": "the search indexer",
         "webhook": "the webhook sender", "hook-queue": "the webhook queue", "before-send": "the msg.before_send caller",
         "plugin": "the plugin host", "grpc": "the gRPC webhook sender", "source": "the data source's caller"}
BACKLOGS = {"wkim_search_lag_seconds": "the search indexer", "wkim_webhook_oldest_seconds": "the webhook sender"}


class Failure(Exception):
    """The measurement cannot go on."""


def read_token() -> None:
    """Removes the line end that a token from a file has, for wkload too."""
    token = os.environ.pop("WKIM_TOKEN", "").strip()
    if not token.isprintable():
        raise Failure("WKIM_TOKEN contains a line break or another control character")
    if token:
        os.environ["WKIM_TOKEN"] = token


def without_token(text: str) -> str:
    """For text from outside: the error page of a proxy may quote the request's headers."""
    token = os.environ.get("WKIM_TOKEN")
    return text.replace(token, "[WKIM_TOKEN]") if token else text


class Port:
    """An HTTP port of one node."""

    def __init__(self, address: str, default_port: int, advice: str) -> None:
        try:
            url = urlsplit(address if "://" in address else "http://" + address)
            self.host, self.port = url.hostname or "", url.port or default_port
        except ValueError as error:
            raise Failure(f"{address} is not HOST[:PORT]: {error}") from None
        if url.scheme != "http" or not self.host or url.path.strip("/"):
            raise Failure(f"{address} is not HOST[:PORT]; these ports speak plain HTTP")
        self.name, self.advice = self.beside(self.port), advice

    def beside(self, port: int) -> str:
        return f"[{self.host}]:{port}" if ":" in self.host else f"{self.host}:{port}"

    def call(self, path: str, body: Any = None) -> bytes:
        token = os.environ.get("WKIM_TOKEN")
        connection = http.client.HTTPConnection(self.host, self.port, timeout=TIMEOUT_S)
        try:
            connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body).encode(),
                               {"Content-Type": "application/json", **({"token": token.encode()} if token else {})})
            response = connection.getresponse()
            answer = response.read()
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Failure(f"{self.name} does not answer {path}: {without_token(str(error))}. {self.advice}") from None
        finally:
            connection.close()
        if response.status == 401:
            raise Failure(f"{self.name} needs its managerToken in WKIM_TOKEN, or the generated one of <rootDir>/manager.token")
        if response.status != 200:
            said = " ".join(without_token(answer.decode(errors="replace"))[:400].split())
            raise Failure(f"{self.name} answers {path} with {response.status}: {said}. {self.advice}")
        return answer

    def post(self, path: str, **body: Any) -> Any:
        """Repeats the call, since a cluster that was just overloaded can refuse one."""
        for _ in range(4):
            try:
                return json.loads(self.call(path, body))
            except Failure:
                time.sleep(1)
        return json.loads(self.call(path, body))

    def metrics(self) -> Metrics:
        lines = self.call("/metrics").decode(errors="replace").splitlines()
        pairs = (line.rpartition(" ") for line in lines if line.startswith(("wkim_", "system_cpu", "process_cpu")))
        return {name: float(value) for name, _, value in pairs} | {SCRAPED: time.monotonic()}


@dataclass
class Step:
    rate: int
    report: dict[str, Any] = field(default_factory=dict)  # wkload's
    scrapes: dict[str, list[Metrics]] = field(default_factory=lambda: defaultdict(list))  # by node
    stored: int = 0
    limited: bool = False  # a limit on senders has refused something

    @property
    def latency_ms(self) -> float:
        received = self.report["send_recv_us"]
        return float(received["p99"]) / 1000 if received["count"] else math.inf

    @property
    def acknowledged(self) -> int:
        return int(self.report["acked"] - sum(self.report["refused"].values()))

    def failures(self, *kinds: str) -> list[str]:
        return [f"{without_token(failure['first'])} ({failure['count']:,} in all)"
                for kind, failure in self.report["failures"].items() if not kinds or kind in kinds]

    def growth(self, node: str, name: str) -> float:
        return self.scrapes[node][-1].get(name, 0) - self.scrapes[node][0].get(name, 0)

    def mean(self, node: str, name: str) -> float:
        """Leaves out the first scrape, whose ratios are from before the step."""
        later = self.scrapes[node][1:]
        return sum(metrics.get(name, 0) for metrics in later) / max(1, len(later))

    def cores(self, node: str) -> float:
        seconds = self.growth(node, SCRAPED)
        return self.growth(node, "process_cpu_seconds_total") / seconds if seconds else 0

    def busiest(self) -> tuple[float, str]:
        found = [(self.mean(node, name), f"{ROLES[match[1]]} of {node}") for node, scrapes in self.scrapes.items()
                 for name in scrapes[-1] if (match := BUSY.fullmatch(name)) and match[1] in ROLES]
        return max(found, default=(0, ""))

    def backlog(self) -> str:
        """The thread that falls behind without slowing down the senders, if there is one."""
        late = [(scrapes[-1].get(name, 0), f"{role} of {node}") for node, scrapes in self.scrapes.items()
                for name, role in BACKLOGS.items()]
        seconds, who = max(late, default=(0, ""))
        return f"{who} fell {seconds:.0f} s behind" if seconds > BEHIND_S else ""

    def fault(self, limit_ms: float) -> str:
        """Why the cluster did not carry this rate, or nothing."""
        if refused := self.report["refused"]:
            return f"{sum(refused.values()):,} sends were refused with reason {', '.join(refused)}"
        if failures := self.failures():
            return failures[0]
        if self.latency_ms > limit_ms:
            return f"latency is over {limit_ms:g} ms"
        return self.backlog()

    def losses(self) -> list[str]:
        found = self.failures(*DAMAGE)
        if not self.failures("CLOSED", "MISSING_ACK"):  # otherwise the deliveries may only be late
            found += self.failures("MISSING_RECV")
        if self.stored < self.acknowledged:
            found.append(f"{self.acknowledged:,} messages were acknowledged, but the history has {self.stored:,}")
        if self.stored > self.report["sent"] - self.report["refused"].get(RATE_LIMITED, 0):  # other errors leave the outcome open
            found.append(f"the history has {self.stored:,} messages, which is more than were accepted")
        return found


class Progress:
    """Shows a line that the next one replaces.  A file or a pipe gets one every few seconds."""

    def __init__(self) -> None:
        self.due = 0.0

    def __call__(self, text: str) -> None:
        if sys.stderr.isatty():
            print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)
        elif text and time.monotonic() >= self.due:
            print(text, file=sys.stderr, flush=True)
            self.due = time.monotonic() + PROGRESS_S


progress = Progress()


class Cluster:
    """Runs the steps, and removes what they leave."""

    def __init__(self, options: argparse.Namespace, load: str) -> None:
        self.options, self.load = options, load
        self.nodes = [Port(node, 5300, "Name each node's manager port (manager.addr), which must be reachable from here.")
                      for node in options.nodes]
        self.api = Port(options.api or self.nodes[0].beside(5001), 5001,
                        "Give --api an HTTP API port (httpAddr) that is reachable from here.")
        self.listeners = [(f"--{kind}", address) for kind in ("tcp", "ws", "wss") for address in getattr(options, kind)]
        self.listeners = self.listeners or [("--tcp", node.beside(5100)) for node in self.nodes]
        self.groups = options.groups or max(1, CONNECTIONS * len(self.listeners) // options.members)
        self.prefix, self.token = "cap" + secrets.token_hex(4), secrets.token_hex(16)
        self.steps: list[Step] = []
        self.started = self.purged = 0  # steps

    def check(self) -> None:
        for node in self.nodes:
            if not node.metrics().get("wkim_ready"):
                raise Failure(f"{node.name} is not ready. Run `wkim-server status` there")
        self.api.call("/user/onlinestatus", [self.prefix])

    def settle(self) -> None:
        """Waits until the last step no longer keeps a thread busy."""
        deadline = time.monotonic() + SETTLE_S
        while True:
            late = [f"{role} of {node.name}" for node in self.nodes for metrics in [node.metrics()]
                    for name, role in BACKLOGS.items() if metrics.get(name, 0) > BEHIND_S]
            if not late:
                return
            if time.monotonic() > deadline:
                raise Failure(f"{late[0]} is still behind after {SETTLE_S} s without this load. Run `wkim-server status`")
            progress(f"waiting for {late[0]}")
            time.sleep(1)

    def command(self, rate: int, report: Path) -> list[str]:
        o = self.options
        values = {"http": self.api.name, "token": self.token, "prefix": self.prefix, "step": self.started, "rate": rate,
                  "groups": self.groups, "members": o.members, "senders": 2, "size": o.size, "warmup": WARM_UP_S,
                  "duration": o.seconds, "drain": DRAIN_S, "threads": o.threads, "json": report}
        pairs = [*self.listeners, *((f"--{name}", str(value)) for name, value in values.items())]
        return [self.load, "groups", "--text", "--one-source", *(["--no-encrypt"] * o.no_encrypt), *(word for pair in pairs for word in pair)]

    def scrape(self, step: Step) -> None:
        for node in self.nodes:
            step.scrapes[node.name].append(node.metrics())

    def send(self, step: Step, report: Path) -> None:
        complaints: list[str] = []
        due = 0.0
        with subprocess.Popen(self.command(step.rate, report), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                              errors="replace") as process:
            try:
                for line in process.stderr or ():
                    words = line.split()
                    if line.startswith("wkload"):
                        complaints.append(without_token(line.strip()))
                    progress(f"{step.rate:,} a second: {' '.join(words[:3])}")
                    if words[:1] in (["warm-up"], ["run"]) and time.monotonic() >= due:
                        self.scrape(step)
                        due = time.monotonic() + 1.5  # so every second line
            except BaseException:
                process.kill()
                raise
        if not report.exists():
            raise Failure("; ".join(complaints) or f"{self.load} ended with {process.returncode}")
        step.report = json.loads(report.read_text())
        if not step.report["sent"]:
            raise Failure("; ".join(step.failures(*NOT_STARTED) or step.failures() or complaints) + self.refusals())

    def limited_sends(self) -> float:
        return sum(metrics.get(name, 0) for metrics in map(Port.metrics, self.nodes) for name in SEND_LIMITS)

    def refusals(self) -> str:
        if any(node.metrics().get('wkim_rate_limited_total{scope="ip"}') for node in self.nodes):
            return ". Raise limits.maxConnectionsPerIp for the measurement, or lower --groups"
        return ""

    def channels(self, step: int) -> list[dict[str, Any]]:
        return [{"channel_id": f"{self.prefix}s{step}g{group}", "channel_type": GROUP} for group in range(self.groups)]

    def count_stored(self) -> int:
        count = 0
        for number, channel in enumerate(self.channels(self.started)):
            progress(f"reading the messages back: group {number + 1} of {self.groups}")
            seen: set[str] = set()
            start, more = 1, True
            while more:
                page = self.api.post("/channel/messagesync", **channel, login_uid=f"{self.prefix}u{number * self.options.members}",
                                     start_message_seq=start, pull_mode=1, limit=PAGE, enforce=False)
                messages = page.get("messages") or []
                seen.update(message["client_msg_no"] for message in messages)
                more = bool(messages and page.get("more"))
                start = messages[-1]["message_seq"] + 1 if more else 0
            count += len(seen)
        return count

    def run(self, rate: int) -> Step:
        self.purge()
        self.settle()
        self.started += 1
        step = Step(rate)
        progress.due = 0
        progress(f"{rate:,} a second: preparing {self.groups * self.options.members:,} users and their groups, one by one")
        limited = self.limited_sends()
        with tempfile.TemporaryDirectory(prefix="wkim-capacity-") as folder:
            self.send(step, Path(folder, "report.json"))
        step.limited = self.limited_sends() > limited  # a sender's burst may last beyond the step's last scrape
        step.stored = self.count_stored()
        self.steps.append(step)
        return step

    def purge(self) -> None:
        if self.purged < self.started:
            progress("deleting the groups")
            for channel in self.channels(self.started):
                self.api.post("/channel/delete", **channel, purge=1)
            self.purged = self.started

    def clean_up(self) -> None:
        try:
            self.purge()
            progress("revoking the tokens")
            for user in range(self.groups * self.options.members if self.started else 0):
                self.api.post("/user/device_quit", uid=f"{self.prefix}u{user}", device_flag=0)
        except Failure as failure:
            print(f"wkim-capacity: groups or tokens whose names start with {self.prefix} remain: {failure}", file=sys.stderr)
        progress("")


def search(cluster: Cluster, options: argparse.Namespace) -> None:
    """Doubles the rate until a step fails, and then narrows the interval."""
    carried, failed, rate, bisections = 0, 0, min(options.start, options.max_rate), 0
    while True:
        step = cluster.run(rate)
        fault = step.fault(options.latency)
        progress("")
        print(f"{rate:>9,} a second: 99% delivered within {step.latency_ms:,.1f} ms{'; ' + fault if fault else ''}", flush=True)
        carried, failed = (carried, rate) if fault else (rate, failed)
        if step.losses() or carried == options.max_rate or (not carried and rate <= RATE_MIN):
            return
        if not failed:
            rate = min(2 * rate, options.max_rate)
        elif not carried:
            rate = max(RATE_MIN, rate // 4)
        elif bisections < BISECTIONS and failed - carried > 1:
            rate, bisections = (carried + failed) // 2, bisections + 1
        else:
            return


def bottleneck(step: Step, options: argparse.Namespace) -> str:
    """What kept the cluster from carrying the step.  Limits of the measurement itself come first."""
    report = step.report
    client_is_busy = report["client_cpu_s"] > SATURATED * report["window_s"] * report["threads"]
    if step.limited and RATE_LIMITED in report["refused"] and report["send_ack_us"]["p50"] < options.latency * 1000:
        return ("a limit on each sender, so the cluster may carry more. Raise limits.sendPerSecond and\n"
                "limits.sendPerSecondPerUser for the measurement, or --groups and limits.maxConnectionsPerIp.")
    client_is_late = report["late_send_us"]["p99"] > 1000 * max(LATE_MS, options.latency / 2)
    if client_is_busy or client_is_late:
        return "the load client on this machine, so the cluster may carry more. Raise --threads, or use an idle machine."
    for node, scrapes in step.scrapes.items():  # a throttled node's threads all look busy, and fall behind
        quota = scrapes[-1].get("wkim_cpu_limit_cores", 0)
        if quota and step.cores(node) >= THROTTLED * quota:
            return (f"the CPU limit of {node}, whose container or cgroup may use {quota:g} cores.\n"
                    f"It used {step.cores(node):.2f}. Raise that limit.")
    if backlog := step.backlog():
        return backlog + "."
    busy, who = step.busiest()
    if not who:
        return "unknown, because these nodes do not report their threads."
    found = [f"{who}, which was busy for {busy:.0%} of the time."] if busy >= SATURATED else []
    for node in step.scrapes:
        cores = step.mean(node, "system_cpu_percent_total") / 100
        syncs = step.growth(node, "wkim_fsync_duration_seconds_count")
        sync_ms = 1000 * step.growth(node, "wkim_fsync_duration_seconds_sum") / max(1, syncs)
        if cores >= SATURATED:
            found.append(f"the cores of {node}, of which it used {cores:.0%}.")
        if sync_ms > options.latency / 8:  # a message waits for several syncs, and the slowest take longer than the mean
            found.append(f"the disk of {node}, whose syncs took {sync_ms:,.0f} ms.")
    return "\nAlso ".join(found) or (f"no thread. The busiest was {who}, at {busy:.0%}.\n"
                                     "Latency rose in bursts: look at the network, the disks, and other programs on the machines.")


def print_chart(steps: list[Step], limit_ms: float) -> None:
    top_ms = max([2 * limit_ms, *(step.latency_ms for step in steps if step.latency_ms < math.inf)])

    def column(ms: float) -> int:
        return max(1, round(CHART_COLUMNS * math.log1p(min(ms, top_ms)) / math.log1p(top_ms)))

    print(f"\nLatency of 99% of the deliveries, on a logarithmic scale. | marks {limit_ms:g} ms, and x a step that failed.\n")
    print(f"{'A second':>9}  {'':{CHART_COLUMNS}}  {'ms':>9}  Busiest thread")
    for step in sorted(steps, key=lambda step: step.rate):
        bar = list((("x" if step.fault(limit_ms) else "#") * column(step.latency_ms)).ljust(CHART_COLUMNS))
        bar[column(limit_ms) - 1] = "|"
        busy, who = step.busiest()
        print(f"{step.rate:>9,}  {''.join(bar)}  {step.latency_ms:>9,.1f}  {f'{busy:4.0%} {who}' if who else ''}")
    axis, labels = ["-"] * CHART_COLUMNS, ""
    for ms in (10 ** power for power in range(int(math.log10(top_ms)) + 1)):
        axis[column(ms) - 1] = "+"
        if len(labels) < column(ms):
            labels = labels.ljust(column(ms) - 1) + (f"{ms}ms " if ms < 1000 else f"{ms // 1000}s ")
    print(f"{'':9}  {''.join(axis)}\n{'':9}  {labels.rstrip()}")


def print_result(steps: list[Step], options: argparse.Namespace) -> int:
    print_chart(steps, options.latency)
    if losses := [loss for step in steps for loss in step.losses()]:
        print("\nMessages were lost or damaged:", *losses, sep="\n- ")
        return 1
    carried = max((step.rate for step in steps if not step.fault(options.latency)), default=0)
    failed = min((step for step in steps if step.fault(options.latency)), key=lambda step: step.rate, default=None)
    if not carried:
        print(f"\nCapacity: not measured, because even the lowest rate failed: {steps[-1].fault(options.latency)}.")
    else:
        print(f"\nCapacity: {'' if failed else 'at least '}{carried:,} messages and {carried * (options.members - 1):,} "
              f"deliveries a second, with 99% within {options.latency:g} ms.")
    print(f"Saturated at {failed.rate:,}: {bottleneck(failed, options)}" if failed else "Nothing saturated up to --max-rate.")
    print(f"Nothing was lost: all {sum(step.acknowledged for step in steps):,} acknowledged messages were in the history.")
    return 0 if carried else 2


def at_least(least: int) -> Callable[[str], int]:
    def whole_number(text: str) -> int:
        if int(text) < least:
            raise argparse.ArgumentTypeError(f"must be at least {least}")
        return int(text)
    return whole_number


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="wkim-capacity", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("nodes", nargs="+", metavar="NODE", help="HOST[:PORT] of each node's manager port (5300)")
    parser.add_argument("--api", metavar="HOST:PORT", help="an HTTP API port (5001 of the first node)")
    listeners = parser.add_mutually_exclusive_group()
    for kind, text in (("tcp", "a TCP listener (5100 of each node)"), ("ws", "a WebSocket listener"), ("wss", "one with TLS")):
        listeners.add_argument(f"--{kind}", action="append", default=[], metavar="HOST:PORT", help=text + "; may be repeated")
    for name, least, default, text in (
            ("members", 2, 2, "online members of each group, two of whom send"),
            ("groups", 1, 0, f"how many groups (as many as make {CONNECTIONS} connections to each listener)"),
            ("size", 82, 256, "bytes of a message"),
            ("latency", 1, 200, "milliseconds within which 99%% of the deliveries must arrive"),
            ("seconds", 3, 10, "length of a step"),
            ("start", RATE_MIN, 500, "messages a second in the first step"),
            ("max-rate", RATE_MIN, 1_000_000, "messages a second that no step exceeds"),
            ("threads", 1, min(8, max(1, (os.cpu_count() or 1) // 2)), "threads of the load client")):
        parser.add_argument(f"--{name}", type=at_least(least), default=default, metavar="N",
                            help=f"{text} ({default})" if default else text)
    parser.add_argument("--no-encrypt", action="store_true", help="the nodes run with disableEncryption")
    return parser.parse_args()


def find_load() -> str:
    """wkload lies beside this program once installed, and in build/ of a checkout."""
    here = Path(__file__).resolve().parent
    if found := shutil.which("wkload", path=os.pathsep.join([str(here), str(here.parent.parent / "build"), os.environ.get("PATH", "")])):
        return found
    raise Failure("wkload is missing. It comes with the server's package, and `make load` builds it")


def main() -> int:
    options = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        read_token()
        cluster = Cluster(options, find_load())
        cluster.check()
        print(f"Groups: {cluster.groups:,}, of {options.members:,} members each. Messages have {options.size:,} bytes. "
              f"All names start with {cluster.prefix}.", flush=True)
        try:
            search(cluster, options)
        finally:
            cluster.clean_up()
    except Failure as failure:
        print(f"wkim-capacity: {failure}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("wkim-capacity: interrupted", file=sys.stderr)
        return 2
    return print_result(cluster.steps, options)


if __name__ == "__main__":
    sys.exit(main())
