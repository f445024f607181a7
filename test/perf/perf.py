"""Measures this build against a release, Redis Streams, NATS and its own TCP listener, and reports ratios.

Each ratio is the median of paired rounds, followed by its range. Absolute figures are medians, for
orientation. Targets are printed, not enforced: the exit code is 0 unless a measurement failed.
The report is also written to build/perf.json.

WKIM_BUILD names another build folder, WKIM_TEST_PORTS the range of ports, NATS_SERVER another
nats-server, and WKIM_REFERENCE a program of WuKongIM 2, which adds the row cluster16-version2.
"""

import argparse
import json
import os
import pathlib
import re
import shutil
import signal
import statistics
import sys
import tempfile
import time
from typing import Any

import machine
import paired
from programs import BUILD, LOAD, SERVER
from rows import ROWS


def obstacles(programs: dict[str, pathlib.Path]) -> dict[str, str]:
    """By row: what it needs and these programs lack."""
    found = {}
    if "version2" not in programs:
        found["cluster16-version2"] = "set WKIM_REFERENCE to a program of WuKongIM 2"
    version = machine.first_line([str(programs["nats"]), "--version"])
    if [int(part) for part in re.findall(r"\d+", version)[:2]] < [2, 10]:
        found["synced-nats"] = "set NATS_SERVER to nats-server 2.10 or later, which can sync each message"
    return found


def parse_arguments() -> tuple[argparse.Namespace, dict[str, paired.Row], dict[str, pathlib.Path]]:
    listing = "\n".join(f"{'*' if row.default else ' '} {name:20}{row.title}: {row.side} / {row.reference}"
                        for name, row in ROWS.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog="rows (* by default):\n" + listing,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help="rows to measure, or all")
    parser.add_argument("--baseline", type=pathlib.Path, default=BUILD / "baseline-107f96da/build/wkim-server",
                        help="wkim-server of the release")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement, after its warm-up")
    parser.add_argument("--size", type=float, default=1,
                        help="scales the data of the rows in rows_app.py, rows_pages.py, rows_cold.py, rows_files.py and rows_rooms.py")
    args = parser.parse_intermixed_args()
    if args.rounds < 1 or args.seconds <= 0 or args.size <= 0:
        parser.error("--rounds, --seconds and --size must be positive")
    nats = os.environ.get("NATS_SERVER") or shutil.which("nats-server") or "/usr/sbin/nats-server"
    programs = {"build": SERVER, "release": args.baseline, "nats": pathlib.Path(nats), "nats3": pathlib.Path(nats)}
    if os.environ.get("WKIM_REFERENCE"):
        programs["version2"] = pathlib.Path(os.environ["WKIM_REFERENCE"])
    names, lacking = args.rows, obstacles(programs)
    args.left_out = lacking if names == ["all"] else {}
    if names in ([], ["all"]):
        names = [name for name, row in ROWS.items()
                 if name not in lacking and (args.rows or row.default or row.reference == "version2")]
    try:
        rows = paired.select(ROWS, names)
    except ValueError as error:
        parser.error(str(error))
    references = {row.reference for row in rows.values()}
    for name in rows.keys() & lacking.keys():
        parser.error(f"{name}: {lacking[name]}")
    for program in (LOAD, SERVER, *(programs[side] for side in references & programs.keys())):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing")
    return args, rows, programs


def print_row(name: str, row: paired.Row, figures: dict[str, dict[str, Any]]) -> None:
    print(f"\n{name}: {row.title}\n  {'':18}{row.side:>12}{row.reference:>12}   {'ratio (range)':27}target")
    for key, figure in figures.items():
        print(f"  {key:18}{machine.number(figure['side']):>12}{machine.number(figure['reference']):>12}   "
              f"{paired.ratio_text(figure):27}{figure['target'] or ''}".rstrip())
    if not figures:
        print("  not measured")


def main() -> int:
    args, rows, programs = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="wkim-perf-") as folder:
        about = machine.describe(pathlib.Path(folder))
    if any(row.reference == "redis" for row in rows.values()):
        about["redis"] = machine.first_line(["redis-server", "--version"])
    if any(row.reference in ("nats", "nats3") for row in rows.values()):
        about["nats"] = machine.first_line([str(programs["nats"]), "--version"])
    rounds = paired.Rounds(rows, programs, args.seconds, size=args.size)
    rounds.run(args.rounds, verbose=True)
    results = {}
    for name, row in rows.items():
        figures = rounds.summary(row)
        print_row(name, row, figures)
        results[name] = {"title": row.title, "side": row.side, "reference": row.reference, "figures": figures}
    others = {"median": statistics.median(rounds.others_cores), "max": max(rounds.others_cores)}
    report = {"machine": about, "programs": {side: str(path) for side, path in programs.items()},
              "rounds": args.rounds, "seconds": args.seconds, "size": args.size, "others_cores": others,
              "rows": results, "left_out": args.left_out, "failures": rounds.failures,
              "duration_s": round(time.monotonic() - began)}
    (BUILD / "perf.json").write_text(json.dumps(report, indent=1) + "\n")
    print("\nother programs used {median:.1f} cores (median; at most {max:.1f})".format(**others))
    for name, reason in args.left_out.items():
        print(f"left out {name}: {reason}")
    print(f"{len(rounds.failures)} measurements failed; {report['duration_s']} s; also in {BUILD / 'perf.json'}")
    return 1 if rounds.failures else 0


if __name__ == "__main__":
    sys.exit(main())
