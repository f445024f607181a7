#!/usr/bin/env python3
"""Measures the steps of a staged move: a bulk import, and a last one with 1% new, 0.1% edited and 0.1% deleted messages."""

from __future__ import annotations

import argparse
import csv
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from convert_table import TOOL, write_table


def run(step: str, *command: object) -> None:
    began = time.monotonic()
    with tempfile.TemporaryFile("w+") as log:
        process = subprocess.Popen([str(word) for word in command], stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        log.seek(0)
        lines = log.read().splitlines()
    if process.returncode not in (0, 1):
        sys.exit("\n".join(lines[-20:]))
    print(f"{step}: {usage.ru_utime + usage.ru_stime:.1f} s of CPU, {time.monotonic() - began:.1f} s elapsed, "
          f"{usage.ru_maxrss >> 10} MiB", *(line for line in lines if line.startswith(("messages:", "chats:"))), sep="; ", flush=True)


def split(whole: Path, count: int, bulk: Path, last: Path) -> None:
    """Rows 7 and 13 of each thousand are no roots of threads, so no message has to move."""
    with whole.open() as rows, bulk.open("w") as earlier, last.open("w") as later:
        header = next(rows)
        earlier.write(header)
        later.write(header)
        for row in csv.reader(rows):
            n = int(row[0])
            if n < count * 0.99:
                earlier.write(",".join(row) + "\n")
            row[5] += " (edited)" * (n % 1000 == 7)
            if n % 1000 != 13:
                later.write(",".join(row) + "\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--server", default=TOOL.parents[1] / "build" / "wkim-server")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="build") as name:
        folder = Path(name).resolve()
        write_table(folder / "whole.csv", args.rows)
        split(folder / "whole.csv", args.rows, folder / "bulk.csv", folder / "last.csv")
        take = args.server, "import", "-i", "--set", f"rootDir={folder / 'node'}"
        for stage in "bulk", "last":
            run(f"convert {stage}", sys.executable, TOOL, "table", "--writers-are-members", folder / f"{stage}.csv", "--out", folder / stage)
        run("import bulk", *take, folder / "bulk")
        run("dry run", *take, "--continue", "--dry-run", folder / "last")
        run("continue", *take, "--continue", folder / "last")


if __name__ == "__main__":
    main()
