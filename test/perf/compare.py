#!/usr/bin/env python3
"""One wkim-server beside another: what a change costs or saves.

usage: python3 test/perf/compare.py [--rounds N] [--seconds S] [--nodes N] OLD NEW [LOAD...]
       OLD, NEW: programs; LOAD: some of those below, else %s

They are loaded in turns, so that whatever else the machine does hits both (paired.py).
Each line has medians, and the median of NEW / OLD of a round with its extremes.  CPU time for each
message says more than the rate when others use the machine."""
import argparse
import pathlib
import signal
import sys

import paired
from rows import ROWS

LOADS = {name: row for name, row in ROWS.items() if (row.side, row.reference) == ("build", "release")}
DEFAULT = ("window1", "window16", "groups", "fanout", "logins", "unstored")


def main():
    ask = argparse.ArgumentParser(description=__doc__ % " ".join(DEFAULT),
                                  formatter_class=argparse.RawDescriptionHelpFormatter)
    ask.add_argument("--rounds", type=int, default=3)
    ask.add_argument("--seconds", type=float, default=2, help="of each measurement")
    ask.add_argument("--nodes", type=int, default=0, help="of each side: 3 are a cluster (default: as the load says)")
    ask.add_argument("old", type=pathlib.Path)
    ask.add_argument("new", type=pathlib.Path)
    ask.add_argument("load", nargs="*", help=", ".join(LOADS))
    said = ask.parse_args()
    try:
        rows = paired.select(LOADS, said.load or DEFAULT)
    except ValueError as e:
        ask.error(str(e))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    rounds = paired.Rounds(rows, {"release": said.old, "build": said.new}, said.seconds, said.nodes)
    rounds.run(said.rounds)
    print("%-13s %-17s %10s %10s   new / old" % ("load", "figure", "old", "new"))
    for name, row in rows.items():
        for key, figure in rounds.summary(row).items():
            print("%-13s %-17s %10.1f %10.1f   %s" % (name, key, figure["reference"], figure["side"],
                                                      paired.ratio_text(figure)))
    return 1 if rounds.failures else 0


if __name__ == "__main__":
    sys.exit(main())
