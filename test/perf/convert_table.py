#!/usr/bin/env python3
"""Converts an unsorted table and a tenth of it with wkim-convert, and checks the memory and the growth of the time.

With --switch, it instead times the last stage of a move (docs/operations/import-history.md#downtime).  That starts a server on the
default ports, so run it through test/network.sh.
"""

import argparse
import contextlib
import os
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

TOOL = Path(__file__).resolve().parents[2] / "server/tools/convert.py"
MEMORY_MIB_MAX, GROWTH_MAX = 512, 12
WORDS = "the plan for today is to ship it and then we see what our users say about that über 你好".split()


def write_table(path, count):
    """Half of the messages are in direct chats, a tenth in one large group, and a tenth are replies."""
    rng, users, groups = random.Random(1), max(count // 100, 10), max(count // 1000, 2)
    texts = [" ".join(rng.choices(WORDS, k=rng.randint(2, 25))) for _ in range(1000)]
    with path.open("w") as file:
        file.write("id,time,from,to,group,text,thread\n")
        for row in range(count):
            n = row * 1000003 % count  # every number once, in no order
            to, group, root = "", "", ""
            if n % 10 < 5:
                sender = rng.randrange(users)
                to = f"user{(sender + rng.randrange(1, 6)) % users}"
            else:
                number = 0 if n % 10 == 5 else n // 10 % groups
                sender = (number * 10 + rng.randrange(30 if number else users)) % users
                group, root = f"group{number}", n - 1 if n % 10 == 9 else ""
            moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1500000000 + n * 200000000 // count))
            file.write(f"{n},{moment},user{sender},{to},{group},{texts[row % 1000]},{root}\n")


def disk_bytes(pid):
    """Of the tool's open working files, which include deleted ones."""
    total = 0
    with contextlib.suppress(OSError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            total += link.stat().st_size if "/bundle" in os.readlink(link) else 0
    return total


def measure(count):
    with tempfile.TemporaryDirectory(dir="build") as folder:
        table, log = Path(folder, "messages.csv"), Path(folder, "log")
        write_table(table, count)
        began, disk = time.monotonic(), 0
        with log.open("w") as output:
            tool = subprocess.Popen([sys.executable, TOOL, "table", "--writers-are-members", table, "--out", Path(folder, "bundle")],
                                    stdout=output, stderr=output)
        while not (ended := os.wait4(tool.pid, os.WNOHANG))[0]:
            disk = max(disk, disk_bytes(tool.pid))
            time.sleep(0.2)
        tool.returncode, usage = os.waitstatus_to_exitcode(ended[1]), ended[2]
        if tool.returncode or f"carried: {count} messages" not in log.read_text():
            sys.exit(log.read_text()[-2000:])
        cpu, memory, size = usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10, table.stat().st_size
        print(f"{count} rows, {size >> 20} MiB: {cpu:.1f} s of CPU, {time.monotonic() - began:.1f} s elapsed, "
              f"{memory} MiB of memory, {disk / size:.1f} times the table's size on disk", flush=True)
        return cpu, memory


def time_switch(server: Path, count: int) -> None:
    """Imports the oldest 99% of a table in bulk, and then goes through the switch with all of it."""
    with tempfile.TemporaryDirectory(dir="build") as folder:
        env = {name: value for name, value in os.environ.items() if not name.startswith("WK_")}
        env["WK_ROOTDIR"] = str(Path(folder, "node").resolve())  # the default is in the user's home

        def step(name: str, *command: str | Path) -> None:
            began, before = time.monotonic(), os.times()
            done = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)
            if done.returncode:
                sys.exit(f"{name} failed: {(done.stdout + done.stderr)[-2000:]}")
            cpu = sum(os.times()[2:4]) - sum(before[2:4])
            print(f"{name}: {time.monotonic() - began:.1f} s elapsed, {cpu:.1f} s of CPU\n{done.stdout[-600:]}", flush=True)

        write_table(Path(folder, "last.csv"), count)
        with Path(folder, "last.csv").open() as last, Path(folder, "bulk.csv").open("w") as bulk:
            bulk.write(next(last))
            bulk.writelines(row for row in last if int(row.partition(",")[0]) < count * 99 // 100)
        step("init", server, "init")
        step("bulk conversion", sys.executable, TOOL, "table", "--writers-are-members", "bulk.csv", "--out", "bulk")
        step("bulk import", server, "import", "-c", "wk.yaml", "bulk")
        step("last conversion", sys.executable, TOOL, "table", "--writers-are-members", "last.csv", "--out", "last")
        step("dry run", server, "import", "-c", "wk.yaml", "--continue", "--dry-run", "last")
        step("last import", server, "import", "-c", "wk.yaml", "--continue", "last")
        step("start", server, "-d", "-c", "wk.yaml")
        step("stop", server, "stop", "-c", "wk.yaml")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=10_000_000)
    parser.add_argument("--switch", type=Path, metavar="SERVER", help="the wkim-server that imports")
    args = parser.parse_args()
    rows = args.rows
    if args.switch:
        time_switch(args.switch.resolve(), rows)
        return 0
    (small, _), (large, memory) = measure(rows // 10), measure(rows)
    print(f"ten times the rows take {large / small:.1f} times the CPU time (limit {GROWTH_MAX}), "
          f"and {memory} MiB (limit {MEMORY_MIB_MAX})")
    return 0 if large / small <= GROWTH_MAX and memory < MEMORY_MIB_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
