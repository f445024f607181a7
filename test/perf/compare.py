#!/usr/bin/env python3
"""One wkim-server beside another: what a change costs or saves.

usage: python3 test/perf/compare.py [--rounds N] [--nodes N] OLD NEW [LOAD...]
       OLD, NEW: programs; LOAD: some of those below, else all

Both run at the same time and are loaded in turns, so that whatever else the machine does hits both.
Each round starts them anew: two processes of one program can differ by a tenth for as long as they live.
Each line has medians, and the median of NEW / OLD of a round with its extremes.  CPU time for each
message says more than the rate when others use the machine."""
import argparse
import pathlib
import shutil
import statistics
import sys
import tempfile

from programs import Failed, Wkim, stop_all

# name: scenario, what it counts, options
LOADS = {
    "window1": ("pairs", "acks_per_s", "--pairs 20 --window 1"),
    "window16": ("pairs", "acks_per_s", "--pairs 20 --window 16"),
    "groups": ("groups", "deliveries_per_s", "--groups 30 --members 10"),
    "fanout": ("fanout", "deliveries_per_s", "--members 1000 --rate 100"),
    "logins": ("connect", "logins_per_s", ""),
    "unstored": ("pairs", "acks_per_s", "--pairs 100 --no-persist"),
}


def figures(wkim, name):
    scenario, counted, options = LOADS[name]
    got = wkim.load(scenario, 2, *options.split())
    found = {"per_s": got[counted], "us_each": 1e6 * got["server_cores"] / max(1, got[counted])}
    if name != "logins":
        found["ack_p99_ms"] = got["send_ack_us"]["p99"] / 1e3
        found["recv_p99_ms"] = got["send_recv_us"]["p99"] / 1e3
    return found


def show(name, old, new):
    for key in old[0]:
        ratios = [n[key] / o[key] for o, n in zip(old, new) if o[key]]
        if ratios:
            print("%-9s %-12s %10.1f %10.1f   x %.2f (%.2f to %.2f)" % (
                name, key, statistics.median(o[key] for o in old), statistics.median(n[key] for n in new),
                statistics.median(ratios), min(ratios), max(ratios)), flush=True)


def measure_round(programs, nodes, order, found):
    """Adds to found[load][side]; order: of the sides, 0 is the old one."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="wkim-compare-"))
    try:
        sides = {side: Wkim(folder, ("old", "new")[side], nodes, programs[side]) for side in order}
        for wkim in sides.values():  # a young log writes a file ahead when it is first used
            figures(wkim, "window16")
        for name in found:
            for side, wkim in sides.items():
                found[name][side].append(figures(wkim, name))
        for wkim in sides.values():
            wkim.stop()
    finally:
        stop_all()
        shutil.rmtree(folder, ignore_errors=True)


def compare(programs, nodes, names, rounds):
    found = {name: ([], []) for name in names}
    for number in range(rounds):  # whoever begins has no advantage
        measure_round(programs, nodes, (0, 1) if number % 2 == 0 else (1, 0), found)
    print("%-9s %-12s %10s %10s   new / old" % ("load", "figure", "old", "new"))
    for name in names:
        show(name, *found[name])


def main():
    ask = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ask.add_argument("--rounds", type=int, default=3)
    ask.add_argument("--nodes", type=int, default=1, help="of each side: 3 are a cluster")
    ask.add_argument("old", type=pathlib.Path)
    ask.add_argument("new", type=pathlib.Path)
    ask.add_argument("load", nargs="*", help=", ".join(LOADS))
    said = ask.parse_args()
    if not LOADS.keys() >= set(said.load):
        ask.error("the loads are " + ", ".join(LOADS))
    try:
        compare((said.old, said.new), said.nodes, said.load or list(LOADS), said.rounds)
    except Failed as e:
        print("FAILED      %s" % e)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
