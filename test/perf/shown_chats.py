"""Rows of `make perf-growth` for the changes that a message provokes. The README describes them."""

import json
import os
import pathlib
import signal
import statistics
import subprocess
import sys
from collections.abc import Iterator

from audience import Figure
from programs import ROOT, SERVER, Failed, Wkim, srv
from rows_rooms import RELEASE

SEND_ROUNDS, SEND_SECONDS = 5, 3
CHECKS = {
    "visibility_failures": [sys.executable, "test/cluster/test_visibility.py"],
    "timeline_model_failures": ["node", "test/app/timeline.mjs"],
    "unread_model_failures": ["node", "test/app/unread.mjs"],
    "cache_model_failures": ["env", "ONLY=model", "node", "test/app/offline.mjs"],
}


def run(*command: str, **environment: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["sh", "test/network.sh", *command], cwd=ROOT, stdout=subprocess.PIPE, text=True, timeout=1800,
                          env={**os.environ, "WKIM_SERVER": str(SERVER), **environment})


def install_sdks() -> None:
    subprocess.run(["sh", "test/sdk/npm.sh"], cwd=ROOT, check=True)


def adapters(_: pathlib.Path) -> Iterator[Figure]:
    install_sdks()
    ended = run("node", "test/app/bench_shown.mjs")
    if ended.returncode:
        raise Failed(f"bench_shown.mjs ended with {ended.returncode}:\n{ended.stdout}")
    for line in ended.stdout.splitlines():
        name, value, most = json.loads(line)
        yield name, value, most


def checks(_: pathlib.Path) -> Iterator[Figure]:
    install_sdks()
    for name, command in CHECKS.items():
        ended = run(*command, LOSE="0.3")
        if ended.returncode:
            print(ended.stdout)
        yield name, int(ended.returncode != 0), 0


def send_us(folder: pathlib.Path, name: str, program: pathlib.Path) -> float:
    [port] = srv.free_ports(1)
    server = Wkim(folder, name, 1, program, settings={"storage.sync": "false", "tokenAuthOn": "true", "clientApi.addr": f"127.0.0.1:{port}"})
    try:
        report = server.load("pairs", SEND_SECONDS, "--pairs", 20, "--window", 16, "--drain", 60, "--token", "t")
    finally:
        server.nodes[0].stop(signal.SIGKILL)
    return float(1e6 * report["server_cores"] / report["acks_per_s"])


def sends(folder: pathlib.Path) -> Iterator[Figure]:
    if not RELEASE.exists():
        raise Failed(f"{RELEASE} is missing; `make perf-growth ARGS=sends` builds it")
    ratios = []
    for number in range(SEND_ROUNDS):
        order = list({"build": SERVER, "release": RELEASE}.items())[::-1 if number % 2 else 1]
        spent = {side: send_us(folder, f"sends-{side}-{number}", program) for side, program in order}
        print(f"  build {spent['build']:.1f} µs a message, release {spent['release']:.1f}", flush=True)
        ratios.append(spent["build"] / spent["release"])
    yield "us_each_ratio", statistics.median(ratios), 1.1


ROWS = {"shown": adapters, "shown-checks": checks, "sends": sends}
