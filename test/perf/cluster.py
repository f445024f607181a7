"""Three nodes beside one: rates, latencies, and what a cluster takes that nobody uses.

Both run at the same time and are loaded in turns.  In the cluster sender and receiver of a pair are
on different nodes.  All of them share the cores with each other and with the load client.

If WKIM_REFERENCE names a program of WuKongIM 2, three nodes of that take their turns, too."""
import os
import statistics
import time

from programs import NodeOfVersion2, Wkim, cores

ROUNDS, PAIRS, SIZE, WINDOWS, IDLE_S = 3, 20, 256, (1, 16), 20
STEPS = 2 * len(WINDOWS) * ROUNDS + 8  # as perf.py counts time: the start and the idle time are some
REFERENCE = os.environ.get("WKIM_REFERENCE")


def figures(got):
    return {"per_s": got["acks_per_s"], "p50_ms": got["send_ack_us"]["p50"] / 1e3,
            "p99_ms": got["send_ack_us"]["p99"] / 1e3, "cores": got["server_cores"]}


def median(rounds, side, key):
    return statistics.median(r[side][key] for r in rounds)


def load(row, side, nodes):
    got = nodes.load("pairs", 3, "--pairs", PAIRS, "--window", row["window"], "--size", SIZE)
    row[side] = figures(got)
    print("round %d window %2d %-9s %7.0f/s p50 %6.2f p99 %6.2f ms (%s)" % (
        row["round"], row["window"], side, row[side]["per_s"],
        row[side]["p50_ms"], row[side]["p99_ms"], cores(got)), flush=True)


def load_in_turns(report, sides):
    rounds = [{"round": number + 1, "window": window} for number in range(ROUNDS) for window in WINDOWS]
    for row in rounds:
        for side, nodes in sides.items():
            report.calm.wait()
            load(row, side, nodes)
    report.data["cluster_rounds"] = rounds
    return rounds


def idle(report, three):
    report.calm.wait()
    before, began = three.cpu_s(), time.monotonic()
    time.sleep(IDLE_S)
    took = (three.cpu_s() - before) / (time.monotonic() - began)
    report.goal("three idle nodes, 64 slots", 100 * took, 3, "% of a core", False)


def beside_reference(report, folder, three):
    """It runs only for its own turns: without load it still takes much of the processors."""
    rounds = [{"round": number + 1, "window": 16} for number in range(ROUNDS)]
    for row in rounds:
        report.calm.wait()
        load(row, "three", three)
        theirs = Wkim(folder, "reference-%d" % row["round"], 3, REFERENCE, NodeOfVersion2)
        time.sleep(5)  # it is healthy before its nodes know the addresses of each other
        theirs.load("pairs", 2, "--pairs", PAIRS, "--window", 16, "--size", SIZE)
        load(row, "reference", theirs)
        before = theirs.cpu_s()
        time.sleep(2)
        print("%26s afterwards, without load: %.2f cores" % ("", (theirs.cpu_s() - before) / 2))
        for node in theirs.nodes:
            node.stop()
    report.data["reference_rounds"] = rounds
    for key, name, goal, unit in (("per_s", "rate", 10, "/s"), ("p99_ms", "p99", 0.1, " ms")):
        ours, other = median(rounds, "three", key), median(rounds, "reference", key)
        report.goal("window 16, beside WuKongIM 2", ours / other, goal, "of its " + name, goal > 1,
                    "%.1f%s and %.1f%s" % (ours, unit, other, unit))


def beside_one_node(report, folder):
    three, one = Wkim(folder, "three", 3), Wkim(folder, "one")
    for nodes in (three, one):  # a young log writes a file ahead when it is first used
        nodes.load("pairs", 2, "--pairs", PAIRS, "--window", 16, "--size", SIZE)
    time.sleep(3)
    idle(report, three)
    rounds = load_in_turns(report, {"one": one, "three": three})
    for window in WINDOWS:
        some = [r for r in rounds if r["window"] == window]
        ours, single = median(some, "three", "per_s"), median(some, "one", "per_s")
        note = "%.0f/s and %.0f/s; p50 %.2f and %.2f ms" % (
            ours, single, median(some, "three", "p50_ms"), median(some, "one", "p50_ms"))
        report.goal("window %d, three nodes beside one" % window, ours / single, 0.3, "of its rate", True, note)
    one.stop()
    if REFERENCE:
        beside_reference(report, folder, three)
    three.stop()
