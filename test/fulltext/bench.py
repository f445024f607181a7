#!/usr/bin/env python3
"""Search latency, memory and freshness on one node.  The user is in 50 of 1,000 groups, and each message
has eight words from a Zipf vocabulary of 20,000, half of them Chinese.  Queries follow the same distribution."""
import argparse
import concurrent.futures
import itertools
import json
import pathlib
import random
import re
import socket
import statistics
import time

import server as srv
from manager import b64, send

WORDS = [f"word{i}" if i % 2 else chr(0x4E00 + i % 2999) + chr(0x4E00 + i // 7) for i in range(20000)]
WEIGHTS = list(itertools.accumulate(1 / rank for rank in range(1, len(WORDS) + 1)))
GROUPS, JOINED, CONNECTIONS, RATE = 1000, 50, 200, 2000


def words(count):
    return " ".join(random.choices(WORDS, cum_weights=WEIGHTS, k=count))


def load(node, count, rate=float("inf")):
    """Sends `count` messages and returns the achieved rate."""
    sockets = [socket.create_connection(("127.0.0.1", int(node.base.rsplit(":", 1)[1])), 60) for _ in range(CONNECTIONS)]
    began = time.monotonic()
    for sent in range(0, count, CONNECTIONS):
        time.sleep(max(0, began + sent / rate - time.monotonic()))
        for conn in sockets[:count - sent]:
            body = json.dumps({"channel_id": f"g{random.randrange(GROUPS)}", "channel_type": 2,
                               "payload": b64(json.dumps({"type": 1, "content": words(8)}))}).encode()
            conn.sendall(b"POST /message/send HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
        for conn in sockets[:count - sent]:
            answer = conn.recv(4096)
            assert answer.startswith(b"HTTP/1.1 200"), answer
    for conn in sockets:
        conn.close()
    return count / (time.monotonic() - began)


def search(node, text):
    status, answer = node.post("/plugins/wk.plugin.search/usersearch", {"uid": "reader", "payload": {"content": text}})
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


def measure(node, count):
    for i in range(GROUPS):
        group = {"channel_id": f"g{i}", "channel_type": 2, "subscribers": ["reader" if i < JOINED else "other"]}
        assert node.post("/channel", group)[0] == 200
    print(f"sent {count} messages at {load(node, count):.0f}/s; indexed {milliseconds(send_and_find, node, True):.0f} ms later")
    cuts = statistics.quantiles([milliseconds(search, node, words(1 + i % 2)) for i in range(300)], n=100)
    print(f"search: p50 {cuts[49]:.1f} ms, p95 {cuts[94]:.1f} ms (target: under 50 at 1 million), p99 {cuts[98]:.1f} ms")
    peak = int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1])
    print(f"index: {sum(p.stat().st_size for p in node.root.rglob('index.db*')) >> 20} MiB; peak server memory: {peak >> 10} MiB")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sender, delays = pool.submit(load, node, 5 * RATE, RATE), []
        while not sender.done():
            delays.append(milliseconds(send_and_find, node))
    print(f"at {sender.result():.0f}/s, new messages were found within {max(delays):.0f} ms (target: 1000 at {RATE}/s)")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=1000000)
    messages = parser.parse_args().messages
    random.seed(1)
    server = srv.Server({"search": {"on": True}})
    try:
        measure(server.start(), messages)
    finally:
        server.close()
