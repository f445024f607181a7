"""The row `recover` of `make perf-growth`: how long a cluster takes to serve again after two of its three nodes are lost."""

import concurrent.futures
import itertools
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import time
import zlib
from collections.abc import Iterator

from bounds import Figure
from programs import Api, Failed, Node, Wkim, srv

SLOTS, BATCH, ROUNDS = 64, 500, 3
FEW, MANY = 10_000, 100_000
SECONDS_MAX, RATIO_MAX = 60, 2
SETTINGS = {"cluster.slotCount": SLOTS}
ROOMS = [next(name for i in itertools.count() if zlib.crc32((name := f"room{i}").encode()) % SLOTS == slot) for slot in range(SLOTS)]


def fill(node: Node, messages: int) -> None:
    def send(batch: int) -> None:
        Api(node.http).send_batch(f"s{batch % 10}", [f"r{i}" for i in range(BATCH)], os.urandom(256))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(send, range(messages // BATCH)))


def seconds_to_serve(folder: pathlib.Path, name: str, messages: int) -> float:
    """From the start of the command until every slot has stored a message."""
    cluster = Wkim(folder, name, 3, settings=SETTINGS)
    survivor, *lost = cluster.nodes
    fill(survivor, messages)
    for node in lost:
        node.stop(signal.SIGKILL)
    api = Api(survivor.http)
    srv.wait_for(lambda: b"wkim-server recover 2 3" in api.request("GET", "/cluster/status"), SECONDS_MAX, "the advice")
    began = time.monotonic()
    done = subprocess.run([*survivor.command, "recover", "2", "3", "--yes"], capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(f"recover has failed: {done.stderr}")
    for room in ROOMS:
        api.post("/message/send", {"from_uid": "ann", "channel_id": room, "channel_type": 2, "payload": "aGk=", "wait": 1})
    seconds = time.monotonic() - began
    survivor.stop()
    shutil.rmtree(cluster.root)
    return seconds


def recover(folder: pathlib.Path) -> Iterator[Figure]:
    rounds = [[seconds_to_serve(folder, f"recover-{size}-{i}", size) for size in (FEW, MANY)] for i in range(ROUNDS)]
    few, many = map(statistics.median, zip(*rounds, strict=True))
    yield "recover_few_s", few, SECONDS_MAX
    yield "recover_many_s", many, SECONDS_MAX
    yield "recover_ratio", many / few, RATIO_MAX


ROWS = {"recover": recover}
