#!/usr/bin/env python3
"""Search latency, memory and freshness on one node.  The user is in 50 of 1,000 groups, and each message
has eight words from a Zipf vocabulary of 20,000, half of them Chinese.  Queries follow the same distribution.
A table adds users in 3 and in all groups, by kind of word."""
import argparse
import base64
import concurrent.futures
import ctypes
import itertools
import json
import pathlib
import random
import re
import socket
import statistics
import time

import server as srv
from manager import send

WORDS = [f"word{i}" if i % 2 else chr(0x4E00 + i % 2999) + chr(0x4E00 + i // 7) for i in range(20000)]
WEIGHTS = list(itertools.accumulate(1 / rank for rank in range(1, len(WORDS) + 1)))
GROUPS, JOINED, CONNECTIONS, RATE = 1000, 50, 200, 2000
USERS = {"few": 3, "reader": JOINED, "many": GROUPS}
KINDS = {"commonest (Chinese)": WORDS[:1], "second (Latin)": WORDS[1:2], "rank 100": WORDS[95:105], "rare": WORDS[-10:],
         "one character": [WORDS[0][0]], "common and rank 100": [f"{WORDS[0]} {word}" for word in WORDS[95:105]]}
REQUEST = b"POST /message/send HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%b"


def words(count):
    return " ".join(random.choices(WORDS, cum_weights=WEIGHTS, k=count))


def load(node, count, rate=float("inf")):
    """Sends `count` messages and returns the achieved rate."""
    sockets = [socket.create_connection(("127.0.0.1", int(node.base.rsplit(":", 1)[1])), 60) for _ in range(CONNECTIONS)]
    began = time.monotonic()
    for sent in range(0, count, CONNECTIONS):
        time.sleep(max(0, began + sent / rate - time.monotonic()))
        for conn in sockets[:count - sent]:
            group = random.randrange(GROUPS)
            payload = base64.b64encode(b'{"type": 1, "content": %b}' % json.dumps(words(8)).encode())
            body = b'{"channel_id": "g%d", "channel_type": 2, "payload": "%b"}' % (group, payload)
            conn.sendall(REQUEST % (len(body), body))
        for conn in sockets[:count - sent]:
            answer = conn.recv(4096)
            assert answer.startswith(b"HTTP/1.1 200"), answer
    for conn in sockets:
        conn.close()
    return count / (time.monotonic() - began)


def search(node, text, uid="reader"):
    status, answer = node.post("/plugins/wk.plugin.search/usersearch", {"uid": uid, "payload": {"content": text}})
    assert status == 200, answer
    return answer


def milliseconds(call, *args):
    began = time.monotonic()
    call(*args)
    return (time.monotonic() - began) * 1000


def send_and_find(node, complete=False):
    marker, deadline = f"marker{time.time_ns()}", time.monotonic() + 3600
    send(node, "", "g0", json.dumps({"content": marker}))
    while not (answer := search(node, marker))["messages"] or (complete and answer["partial"]):
        assert time.monotonic() < deadline, "the index does not catch up"
        time.sleep(0.02)


def cpu_ms(node):
    """The CPU time of the server's threads, which a busy machine changes less than wall time."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(node.process.pid, ctypes.byref(clock)) == 0
    return time.clock_gettime_ns(clock.value) / 1e6


def costs(node, texts, uid="reader"):
    """The wall times and the server's CPU times of the searches."""
    walls, cpus = [], []
    for text in texts:
        before = cpu_ms(node)
        walls.append(milliseconds(search, node, text, uid))
        cpus.append(cpu_ms(node) - before)
    return walls, cpus


def fill(node, count):
    for i in range(GROUPS):
        members = ["other", *(uid for uid, joined in USERS.items() if i < joined)]
        assert node.post("/channel", {"channel_id": f"g{i}", "channel_type": 2, "subscribers": members})[0] == 200
    print(f"sent {count} messages at {load(node, count):.0f}/s; indexed {milliseconds(send_and_find, node, True):.0f} ms later; "
          f"server CPU for both: {cpu_ms(node) / 1000:.0f} s")


def measure_searches(node):
    print("search (target: p95 under 50 ms at 1 million)")
    for name, values in zip(("wall", "server CPU"), costs(node, [words(1 + i % 2) for i in range(300)]), strict=True):
        cuts = statistics.quantiles(values, n=100)
        print(f"  {name}: p50 {cuts[49]:.1f} ms, p95 {cuts[94]:.1f} ms, p99 {cuts[98]:.1f} ms")


def measure_kinds(node):
    print(f"{'median wall / CPU, ms':22}" + "".join(f"{joined:>11} groups" for joined in USERS.values()))
    for kind, texts in KINDS.items():
        cells = [map(statistics.median, costs(node, (texts * 5)[:5], uid)) for uid in USERS]
        print(f"{kind:22}" + "".join(f"{wall:10.1f} /{cpu:6.1f}" for wall, cpu in cells))


def measure_size(node):
    peak = int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1])
    print(f"index: {sum(p.stat().st_size for p in node.root.rglob('index.db*')) >> 20} MiB; peak server memory: {peak >> 10} MiB")


def measure_freshness(node):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sender, delays = pool.submit(load, node, 5 * RATE, RATE), []
        while not sender.done():
            delays.append(milliseconds(send_and_find, node))
    print(f"at {sender.result():.0f}/s, new messages were found within {max(delays):.0f} ms (target: 1000 at {RATE}/s)")


if __name__ == "__main__":
    srv.SHARDS = 0
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=1000000)
    parser.add_argument("--folder", type=pathlib.Path, help="keep the data here; if it exists, search it without loading")
    args = parser.parse_args()
    loaded = args.folder and args.folder.exists()
    if args.folder:
        args.folder.mkdir(exist_ok=True)
    random.seed(1)
    server = srv.Server({"search": {"on": True}}, root=args.folder and args.folder.resolve())
    try:
        server.start(300)
        if loaded:
            send_and_find(server, complete=True)
        else:
            fill(server, args.messages)
        for measure in (measure_size, measure_searches, measure_freshness, measure_kinds, measure_size):
            measure(server)
    finally:
        server.close()
