"""What three nodes cost while nobody uses them, and how soon they take writes again when one is killed."""

import concurrent.futures
import itertools
import json
import signal
import time
import zlib

from loads import servers
from paired import Figures, Run
from programs import Api, Failed, Node, Wkim

SETTLE_S = 4  # from the last write to the idle measurement
WRITE_LIMIT_S = 60
CONNECTIONS = 16  # a batch request has only 64 writes under way


def uid_per_slot(slots: int) -> list[str]:
    found: dict[int, str] = {}
    names = (f"u{i}" for i in itertools.count())
    while len(found) < slots:
        uid = next(names)
        found.setdefault(zlib.crc32(uid.encode()) % slots, uid)
    return list(found.values())


def write_all(node: Node, uids: list[str]) -> float:
    """Gives each user a new token, repeating the writes that fail. Returns the seconds until all have succeeded."""
    began = time.monotonic()

    def write(rest: list[str]) -> None:
        api = Api(node.http)
        while rest:
            if time.monotonic() - began > WRITE_LIMIT_S:
                raise Failed(f"some slots take no write for {WRITE_LIMIT_S} s")
            answer = api.post("/user/token/batch", {"users": [{"uid": uid, "token": str(began)} for uid in rest]})
            rest = [rest[failure["index"]] for failure in answer["data"]["failed"]]
            if rest:
                time.sleep(0.02)

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(write, (uids[i::CONNECTIONS] for i in range(CONNECTIONS))))
    return time.monotonic() - began


def sent_bytes(server: Wkim) -> float:
    return sum(node.metric("wkim_peer_sent_bytes_total") for node in server.nodes)


def idle_cost(server: Wkim, seconds: float) -> Figures:
    """Sums over the nodes. Reading the metrics costs CPU time, so it stays outside that interval."""
    sent, sent_at = sent_bytes(server), time.monotonic()
    cpu, cpu_at = server.cpu_s(), time.monotonic()
    time.sleep(seconds)
    return {
        "cpu_percent": 100 * (server.cpu_s() - cpu) / (time.monotonic() - cpu_at),
        "traffic_kib_per_s": (sent_bytes(server) - sent) / 1024 / (time.monotonic() - sent_at),
    }


def idle_cluster(run: Run, slots: int) -> Figures:
    """failover_s includes one write to every slot; write_all_s is what these writes take once the failover is done."""
    uids = uid_per_slot(slots)
    with servers(run, 3, {"cluster.slotCount": slots}) as server:
        if len(server.nodes) < 3:
            raise Failed("a failover needs at least three nodes")
        write_all(server.nodes[0], uids)
        time.sleep(SETTLE_S)
        figures = idle_cost(server, run.seconds)
        # The worst case: the node that leads the cluster's metadata as well as its share of the slots.
        controller = json.loads(Api(server.http).request("GET", "/cluster/status"))["controller"]
        victim = server.nodes.pop(controller - 1)
        killed_at = time.monotonic()
        victim.stop(signal.SIGKILL)
        write_all(server.nodes[0], uids)
        figures["failover_s"] = time.monotonic() - killed_at
        figures["write_all_s"] = write_all(server.nodes[0], uids)
        while server.nodes:  # without a majority, an orderly stop would wait for its time limit
            server.nodes.pop().stop(signal.SIGKILL)
    return figures
