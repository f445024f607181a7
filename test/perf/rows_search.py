"""What search.on costs a node that has no text to index, and how fast it indexes and searches text."""

import dataclasses
import os
import pathlib
import random
import signal
import statistics
import sys
import time
from unittest import mock

from cluster import SETTLE_S, uid_per_slot, write_all
from loads import PAYLOAD_BYTES, servers, warm_up
from paired import Figures, Row, Run
from programs import ROOT, srv

sys.path.append(str(ROOT / "test" / "fulltext"))
import bench

SLOTS = 64
MESSAGES = int(os.environ.get("SEARCH_MESSAGES", "100000"))
KEPT = os.environ.get("SEARCH_DATA")  # a folder that keeps each side's messages and index between runs


def apart(run: Run, name: str) -> Run:
    (run.folder / name).mkdir()
    return dataclasses.replace(run, folder=run.folder / name)


def pairs(run: Run) -> Figures:
    rates, cpu = {}, {}
    for on in random.sample(["false", "true"], 2):
        with servers(apart(run, on), settings={"search.on": on}) as server:
            warm_up(server)
            report = server.load("pairs", run.seconds, "--size", PAYLOAD_BYTES, "--pairs", 20, "--window", 16)
            rates[on] = report["acks_per_s"]
            cpu[on] = report["server_cores"] / rates[on]
    return {"per_s": rates["true"], "of_search_off": rates["true"] / rates["false"],
            "cpu_of_search_off": cpu["true"] / cpu["false"]}


def idle_raft_rate(run: Run, on: str) -> float:
    with servers(apart(run, on), 3, {"search.on": on, "cluster.slotCount": SLOTS}) as server:
        def sent() -> float:
            return float(sum(node.metric("wkim_raft_messages_sent_total") for node in server.nodes))
        write_all(server.nodes[0], uid_per_slot(SLOTS))
        time.sleep(SETTLE_S)
        before, began = sent(), time.monotonic()
        time.sleep(run.seconds)
        rate = (sent() - before) / (time.monotonic() - began)
        while server.nodes:
            server.nodes.pop().stop(signal.SIGKILL)
    return rate


def idle(run: Run) -> Figures:
    return {"raft_per_s": idle_raft_rate(run, "true"), "search_off_raft_per_s": idle_raft_rate(run, "false")}


def queries(run: Run) -> Figures:
    folder = pathlib.Path(KEPT or run.folder).resolve() / f"{run.side}-{MESSAGES}"
    loaded = folder.exists()
    folder.mkdir(parents=True, exist_ok=True)
    node = srv.Server({"search": {"on": True}}, root=folder, pinned=False)
    try:
        with mock.patch.object(srv, "PROGRAM", str(run.program)):
            node.start(300)
        random.seed(1)
        if not loaded:
            bench.fill(node, MESSAGES)
        bench.send_and_find(node, complete=True)
        random.seed(2)
        walls, cpus = bench.costs(node, [bench.words(1 + i % 2) for i in range(300)])
        node.stop()
    finally:
        node.close()
    return {"p50_ms": statistics.median(walls), "p95_ms": statistics.quantiles(walls, n=20)[-1],
            "cpu_p95_ms": statistics.quantiles(cpus, n=20)[-1],
            "index_mib": sum(path.stat().st_size for path in folder.rglob("index.db*")) / 2**20}


ROWS = {
    "search-pairs": Row("20 pairs, window 16, search on, binary payloads", pairs,
                        targets={"of_search_off": "itself at least 0.85"}, default=True),
    "search-idle": Row("three idle nodes, search on", idle, targets={"raft_per_s": "as with search off"}, default=True),
    "search-queries": Row(f"searches in {MESSAGES:,} messages", queries, targets={"p95_ms": "at most 1.1"}),
}
