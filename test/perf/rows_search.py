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
from programs import ROOT, Api, Wkim, read, same_behaviour, srv

sys.path.append(str(ROOT / "test" / "fulltext"))
import bench

SLOTS = 64
INDEXER_S = 12  # several of its passes over the slots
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
    node = srv.Server({**same_behaviour(run.program), "search": {"on": True}}, root=folder, pinned=False)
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


def indexer_us(server: Wkim) -> float:
    """The CPU time of the indexers of all nodes."""
    tasks = [task for node in server.nodes for task in pathlib.Path(f"/proc/{node.pid}/task").iterdir()]
    return sum(int(read(task / "schedstat").split()[0]) for task in tasks if read(task / "comm").strip() == "wk-index") / 1e3


@dataclasses.dataclass(frozen=True)
class Indexer:
    """Messages of eight words in 500 chats, at a fixed rate.  us_each is the time of one node's indexer."""

    rate: int
    nodes: int = 1

    def __call__(self, run: Run) -> Figures:
        with servers(run, self.nodes, {"search.on": "true", "cluster.slotCount": SLOTS}) as server:
            def caught_up() -> float:
                everything = {"text": "absent"}
                srv.wait_for(lambda: not Api(server.http).post("/plugins/wk.plugin.search/search", everything)["partial"], 60)
                srv.wait_for(lambda: not any(node.metric("wkim_search_lag_seconds") for node in server.nodes for _ in range(2)), 60)
                return indexer_us(server)
            before = caught_up()
            report = server.load("pairs", max(run.seconds, INDEXER_S), "--text", "--pairs", 500, "--rate", self.rate)
            return {"us_each": (caught_up() - before) / self.nodes / report["acked"]}


ROWS = {
    "search-pairs": Row("20 pairs, window 16, search on, binary payloads", pairs,
                        targets={"of_search_off": "itself at least 0.85"}, default=True),
    "search-idle": Row("three idle nodes, search on", idle, targets={"raft_per_s": "as with search off"}, default=True),
    "search-indexer": Row("the indexer at 10,000 messages a second", Indexer(10000), targets={"us_each": "at most 0.65"}),
    "search-indexer-light": Row("three indexers at 40 messages a second", Indexer(40, 3), targets={"us_each": "at most 0.65"}),
    "search-queries": Row(f"searches in {MESSAGES:,} messages", queries, targets={"p95_ms": "at most 1.1"}),
}
