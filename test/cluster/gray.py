"""Rules for a cluster with a lasting fault of a link or a disk. failures.py and test/nemesis share them."""
import concurrent.futures
import itertools
import time
import zlib

LINK_KEYS = ("link_down", "link_not_relayed")
OUTAGE_KEYS = ("node_offline", "slots_without_leader", "controller_leaderless")  # their advice is to start nodes

OUTDONE = ("has a thread that hangs", "cannot read from its disk", "has no reliable link")  # reasons that blame one node


def node_id(node):
    return node.options["cluster"]["nodeId"]


def status(node):
    return node.call("GET", "/cluster/status")[1]


def reasons(node):
    return node.call("GET", "/cluster/health")[1]["reasons"]


def ready(nodes):
    return [node for node in nodes if node.call("GET", "/readyz")[0] == 200]


def outdone(nodes: list) -> dict[int, str]:
    """The nodes that are unready because their peers seem to do better, with their reasons."""
    said = {node_id(node): node.call("GET", "/readyz")[1].get("reason") for node in nodes}
    return {node: reason for node, reason in said.items() if reason in OUTDONE}


def check_none_outdone(nodes: list, seconds: float) -> None:
    """Watches for so long: a fault that all nodes share must make none of them unready."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert not (found := outdone(nodes)), found
        time.sleep(0.2)


def check_served(nodes, size: int = 3):
    """Each of these nodes stores a message in every slot."""
    count = status(nodes[0])["slot_count"]
    names = [next(name for i in itertools.count() if zlib.crc32((name := f"probe{i}").encode()) % count == slot)
             for slot in range(count)]

    def send(node, name):
        code, answer = node.post("/message/send", {"from_uid": "probe", "channel_id": name, "channel_type": 2,
                                                   "payload": "aGkh" * (size // 3)})
        assert code == 200, f"node {node_id(node)} is ready, but cannot send to {name}: {answer}"
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda pair: send(*pair), itertools.product(nodes, names)))


def check_links(nodes, broken):
    """Every node names exactly these pairs of nodes, and takes no node for dead."""
    wanted = sorted(sorted(map(node_id, pair)) for pair in broken)
    for node in nodes:
        found = reasons(node)
        assert sorted(r["nodes"] for r in found if r["key"] in LINK_KEYS) == wanted, (node_id(node), found)
        assert not [r for r in found if r["key"] in OUTAGE_KEYS], (node_id(node), found)


def check_blamed(nodes: list, culprit) -> None:
    """Each of these nodes names the culprit or its links, and no other node."""
    for node in nodes:
        found = [r for r in reasons(node) if r["severity"] != "notice"]
        if any(r["key"] == "node_offline" for r in found):  # as after a crash, the figures still show the failover
            found = [r for r in found if r["key"] not in ("acks_slow", "logins_failing")]
        assert found and all(node_id(culprit) in r.get("nodes", [r.get("node")]) for r in found), (node_id(node), found)


def check_healthy(nodes: list) -> None:
    for node in nodes:
        found = [r for r in reasons(node) if r["severity"] != "notice"]
        assert not found, (node_id(node), found)


def leads(node):
    return next(n["leads"] for n in status(node)["nodes"] if n["id"] == node_id(node))


def check_slow(nodes, slow):
    """The slow node leads nothing, and every node names it."""
    assert leads(slow) == 0, f"node {node_id(slow)} is slow and leads slots"
    for node in nodes:
        found = reasons(node)
        assert [r["node"] for r in found if r["key"] == "disk_slow"] == [node_id(slow)], (node_id(node), found)
