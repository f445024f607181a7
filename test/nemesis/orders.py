#!/usr/bin/env python3
"""Three servers start in each of the six orders, with pauses between them; all become one cluster by
themselves, and who waits says for whom.  usage: orders.py [--pause SECONDS]"""
import argparse
import itertools
import pathlib
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
import three  # noqa: E402
from three import srv  # noqa: E402

APART_S = 5     # between the beginnings of runs with pauses


def reason(node):
    """What a node that serves nobody says it waits for."""
    try:
        status, body = node.call("GET", "/readyz", timeout=5)
    except OSError as e:
        raise AssertionError("a node that waits does not answer: %s" % e) from e
    assert status == 503 and body.get("faults"), "%s %r" % (status, body)
    return body["faults"][0]["reason"]


def bring_up(cluster, order, pause):
    """Seconds from the start of the second node until two serve, or all three when there are no pauses."""
    first, second, third = (cluster.nodes[i] for i in order)
    first.launch()
    if pause:
        srv.eventually(lambda: reason(first))
        time.sleep(pause)
        reason(first)                           # alone it stays up, and explains itself
    since = time.monotonic()
    second.launch()
    if pause:
        cluster.wait()
        took = time.monotonic() - since
        time.sleep(pause)
    third.launch()
    cluster.wait()
    return took if pause else time.monotonic() - since


def start(cluster, order, pause, told):
    """Appends (order, seconds, what is wrong)."""
    took, wrong = None, []
    try:
        took = bring_up(cluster, order, pause)
        for node in cluster.nodes:
            status, body = node.post("/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["u"]})
            assert status == 200, body
    except Exception as e:                      # a thread that ends early is a failure, too
        wrong.append("%s: %s" % (type(e).__name__, e))
    try:
        cluster.close()
    except AssertionError as e:
        wrong.append(str(e))
    told.append((order, took, "\n".join(wrong)))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pause", type=float, default=0)
    pause, told = parser.parse_args().pause, []
    runs = [threading.Thread(target=start, args=(three.Cluster({"cluster": {"slotCount": 16}}), order, pause, told))
            for order in itertools.permutations(range(3))]
    for run in runs:
        run.start()
        run.join(APART_S if pause else None)    # they would take the processor from each other
    for run in runs:
        run.join()
    for order, took, wrong in told:
        print("order %s, pauses of %g s: %s" % (order, pause, wrong or "served after %.1f s" % took))
    failed = sum(1 for _, _, wrong in told if wrong)
    print("%d passed, %d failed" % (len(told) - failed, failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
