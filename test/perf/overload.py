"""Offers a node of 512 MiB on one core four times the messages that it can serve, while 500 HTTP clients read pages.

The node must stay under 90% of its memory, answer every SEND within 5 seconds, close no connection, and deliver all that it
acknowledged. It reads its limit from a stand-in for its cgroup, so that an excess is measured instead of killed. Needs root and two cores.
"""

import argparse
import base64
import concurrent.futures
import json
import os
import pathlib
import resource
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from bounds import Figure
from programs import ROOT, SERVER, Api, Failed, Node, Wkim, stop_all

LIMIT_MIB, PAIRS, READERS = 512, 1000, 500
STAND_IN = ("mount -t tmpfs none /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory && echo %d | "
            'tee /sys/fs/cgroup/memory.max >/sys/fs/cgroup/memory/memory.limit_in_bytes && exec "$@"')
CORES = sorted(os.sched_getaffinity(0))
GROUP = {"channel_id": "long", "channel_type": 2}
PAGE = {**GROUP, "login_uid": "ann", "limit": 100}
FAULTS = {"CLOSED": "connections_closed", "MISSING_ACK": "sends_unanswered", "MISSING_RECV": "deliveries_missing", "GAP": "gaps",
          "SURPLUS_RECV": "deliveries_unacknowledged"}


class SmallNode(Node):
    limit_mib = LIMIT_MIB

    def start(self) -> None:
        self.command = ["taskset", "-c", str(CORES[0]), "unshare", "-m", "sh", "-c", STAND_IN % (self.limit_mib << 20), "sh", *self.command]
        super().start()


def start_readers(node: Node) -> subprocess.Popen[bytes]:
    api = Api(node.http)
    api.post("/channel", {**GROUP, "subscribers": ["ann"]})
    for _ in range(100):
        api.post("/message/send", {**GROUP, "from_uid": "ann", "payload": base64.b64encode(b"x" * 900).decode()})
    return subprocess.Popen(["wrk", "-t1", f"-c{READERS}", "-d1h", "--timeout", "30s", "-s", ROOT / "test/perf/http/post.lua",
                             f"http://127.0.0.1:{node.http}", "/channel/messagesync", json.dumps(PAGE)], stdout=subprocess.DEVNULL)


def measure(folder: pathlib.Path, args: argparse.Namespace) -> Iterator[Figure]:
    server = Wkim(folder, "overload", 1, args.program, SmallNode, {"search.on": "true"})
    node, peak_kib = server.nodes[0], 0
    chats = "--pairs", PAIRS, "--both", "--text", "--size", args.size
    readers = start_readers(node)
    try:
        capacity = server.load("pairs", 5, *chats, "--window", 1, listener="ws")["acks_per_s"]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            load = pool.submit(server.load, "pairs", args.seconds, *chats, "--rate", round(args.times * capacity), "--drain", 30,
                               listener="ws", tolerated={"REFUSED", *FAULTS})
            while concurrent.futures.wait([load], 0.1).not_done:
                peak_kib = max(peak_kib, node.proc("status", "RssAnon"))
    finally:
        readers.kill()
        readers.wait()
    report = load.result()
    print(f"capacity {capacity:.0f} messages a second; offered {report['rate']:.0f}, delivered {report['deliveries_per_s']:.0f}; "
          f"median answer {report['send_ack_us']['p50'] / 1e6:.2f} s; the client was up to {report['late_send_us']['max'] / 1e6:.2f} s late")
    yield "peak_share_of_memory", peak_kib / 1024 / LIMIT_MIB, 0.9
    yield "slowest_answer_s", report["send_ack_us"]["max"] / 1e6, 5
    yield "refusals_other_than_22", sum(count for reason, count in report["refused"].items() if reason != "22"), 0
    for kind, name in FAULTS.items():
        yield name, report["failures"].get(kind, {"count": 0})["count"], 0


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--times", type=float, default=4, help="the load, as a multiple of the capacity")
    parser.add_argument("--size", type=int, default=256, help="bytes of a payload")
    parser.add_argument("--program", type=pathlib.Path, default=SERVER, help="another wkim-server")
    args = parser.parse_args()
    if os.geteuid() or len(CORES) < 2:
        parser.error("this needs root and two cores")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.sched_setaffinity(0, CORES[1:])
    with tempfile.TemporaryDirectory(prefix="wkim-overload-") as folder:
        try:
            figures = list(measure(pathlib.Path(folder), args))
        finally:
            stop_all()
    for name, value, most in figures:
        print(f"  {name:26} {value:12.2f}   at most {most}")
    if missed := [name for name, value, most in figures if value > most]:
        raise Failed("above the limit: " + ", ".join(missed))


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"FAILED {error}")
