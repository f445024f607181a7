"""A Redis stream that syncs its append-only file before every reply: the same durability as a SENDACK."""

import csv
import random
import string
import subprocess
import time

from machine import first_line
from paired import Figures, Run
from programs import PORTS, Failed, Program, srv


def add_entries(port: int, clients: int, window: int, size: int, count: int) -> Figures:
    value = "".join(random.choices(string.ascii_letters + string.digits, k=size))
    out = subprocess.run(["redis-benchmark", "-p", str(port), "-c", str(clients), "-P", str(window), "-n", str(count),
                          "--csv", "XADD", "stream", "*", "f", value], capture_output=True, text=True, timeout=300)
    rows = list(csv.DictReader(line for line in out.stdout.splitlines() if line.startswith('"')))
    if out.returncode or not rows:
        raise Failed(f"redis-benchmark: {out.stdout[-500:]}{out.stderr[-500:]}")
    return {"per_s": float(rows[0]["rps"]), "ack_p50_ms": float(rows[0]["p50_latency_ms"]),
            "ack_p99_ms": float(rows[0]["p99_latency_ms"])}


def measure(run: Run, clients: int, window: int, size: int) -> Figures:
    (port,) = srv.free_ports(1, PORTS)
    redis = Program(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", str(run.folder),
                     "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                     "--auto-aof-rewrite-percentage", "0"], run.folder / "redis.log")
    deadline = time.monotonic() + 20
    while first_line(["redis-cli", "-p", str(port), "ping"]) != "PONG":
        redis.check()
        if time.monotonic() > deadline:
            raise Failed("redis-server does not answer")
        time.sleep(0.05)
    # redis-benchmark takes a count, not a duration: the warm-up finds the count.
    rate = add_entries(port, clients, window, size, 200 * clients * window)["per_s"]
    count = max(clients * window, int(rate * run.seconds))
    cpu = redis.cpu_s()
    return {**add_entries(port, clients, window, size, count), "us_each": 1e6 * (redis.cpu_s() - cpu) / count}
