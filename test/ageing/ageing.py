#!/usr/bin/env python3
"""Years of an app's traffic on small disks: nothing may grow without a bound, and no send is refused."""

import argparse
import collections
import contextlib
import http.client
import pathlib
import signal
import sys
import time

import bounds
import nodes
from nodes import DAY, MIB, ROOT, srv
from traffic import PERIOD, STAY, Traffic

sys.path.append(str(ROOT / "test" / "runner"))
import checksums
import results
from disks import NoDisk

BACKUP_WEEKS = 13
FORGET_WEEKS = 3  # from the removal of a chat's last message to that of its other rows
OVERHEAD = 1.06  # bytes of tables for a byte of payload


class Run:
    def __init__(self, cleanup: contextlib.ExitStack, a: argparse.Namespace) -> None:
        self.a, self.began = a, time.monotonic()
        self.replicas, kept_weeks = min(a.nodes, 3), min(26, a.weeks // 3)
        self.nodes = nodes.Nodes(cleanup, a.nodes, a.shards, a.disk * MIB, (7 * kept_weeks - 3) * DAY)
        most_slots = -(-nodes.load.SLOTS * self.replicas // a.nodes)
        payload = (a.disk * MIB * a.full - nodes.LOG_BYTES - 2 * MIB) / OVERHEAD * nodes.load.SLOTS / most_slots
        self.traffic = Traffic(self.nodes, kept_weeks, int(payload / kept_weeks))
        last = a.weeks - 1
        self.steady = max(kept_weeks + STAY + FORGET_WEEKS, last // 2)  # from this week on
        self.census_weeks = last - (last - self.steady) // PERIOD * PERIOD, last
        self.samples: list[list[bounds.Sample]] = []  # by week and node
        self.censuses: list[bounds.Census] = []

    def week(self, week: int) -> None:
        node = self.nodes.all[week % len(self.nodes.all)]
        self.nodes.set_day(7 * week)
        with self.nodes.stopped(node):
            pass
        self.nodes.wait_for_clocks()
        self.traffic.run_week(week)
        if (week + 1) % BACKUP_WEEKS == 0:
            self.nodes.back_up(node)
        self.traffic.wait_for_removals()
        self.nodes.wait_for_background_work()
        chats = list(self.traffic.history)
        self.traffic.verify(chats[week % len(chats)])
        self.samples.append([bounds.Sample(self.nodes.fullness(n), nodes.file_bytes(n), n.memory()) for n in self.nodes.all])
        if self.a.verbose or (week + 1) % BACKUP_WEEKS == 0:
            self.print_week(week)
        if week in self.census_weeks:
            self.census(week)

    def print_week(self, week: int) -> None:
        sample = max(self.samples[week], key=lambda s: s.fullness)
        sizes = ", ".join(f"{name} {n / MIB:.1f}" for name, n in {**sample.files, "memory": sample.memory}.items())
        print(f"week {week}: {sample.fullness:.0%} full; MiB: {sizes}; {time.monotonic() - self.began:.0f} s", flush=True)

    def census(self, week: int) -> None:
        for chat in self.traffic.history:
            self.traffic.verify(chat)
        for _ in range(8):  # until the week's work has ended
            idle_rows = self.nodes.idle_rows()
            if idle_rows < bounds.IDLE_ROWS:
                break
        rows: collections.Counter[str] = collections.Counter()
        for node in self.nodes.all:
            with self.nodes.stopped(node):
                rows += nodes.count_rows(node)
        self.censuses.append(bounds.Census(week, idle_rows, rows))
        print(f"week {week}: {idle_rows} rows read while idle; rows:",
              ", ".join(f"{table} {n // self.replicas}" for table, n in rows.most_common()), flush=True)

    def checks(self) -> dict[str, list[str]]:
        """Lives through all weeks, and returns the problems by check."""
        serves = "no request is refused and no message is lost"
        for week in range(self.a.weeks):
            try:
                self.week(week)
            except (AssertionError, RuntimeError, OSError, http.client.HTTPException) as error:
                print(self.nodes.server.tail(4))
                disks = [f"{self.nodes.fullness(n):.0%} full: {dict(nodes.file_bytes(n))}" for n in self.nodes.all]
                return {serves: [f"week {week}: {type(error).__name__}: {error}", *disks]}
        steady = self.samples[self.steady:]
        by_node = [list(samples) for samples in zip(*steady, strict=False)]
        fullest = [max(samples, key=lambda s: s.fullness) for samples in steady]
        return {serves: [],
                "the checksums are equal": checksums.problems(self.nodes.all),
                "the disks stay full": list(bounds.fullness(fullest, self.a.full)),
                "disk use levels off": [p for samples in by_node for p in bounds.disk_use(samples)],
                "the log keeps to its size": [p for samples in by_node for p in bounds.log_size(samples)],
                "memory levels off": [p for samples in by_node for p in bounds.memory(samples)],
                "rows level off": list(bounds.rows(*self.censuses, self.replicas)),
                "idle nodes do not read every chat": list(bounds.idle_reads(self.censuses))}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("server", nargs="?", type=pathlib.Path, default=srv.PROGRAM, help="the wkim-server to test")
    parser.add_argument("--nodes", type=int, default=1, help="size of the cluster")
    parser.add_argument("--shards", type=int, default=1, help="of each node")
    parser.add_argument("--weeks", type=int, default=261, help="at least 15")
    parser.add_argument("--disk", type=int, default=64, help="MiB for each node")
    parser.add_argument("--full", type=float, default=0.8, help="share of the disk that live data and the log take")
    parser.add_argument("--keep", type=pathlib.Path, help="a new folder for the aged data and its configuration")
    parser.add_argument("--verbose", action="store_true", help="print every week")
    a = parser.parse_args()
    if a.weeks < 15 or a.nodes < 1 or not 0 < a.full < 1 or a.disk * a.full < 8:
        parser.error("a run needs 15 weeks, a node, --full between 0 and 1, and 8 MiB of data")
    if a.keep and a.keep.exists():
        parser.error(f"{a.keep} already exists")
    return a


def main() -> int:
    a = arguments()
    srv.PROGRAM = str(a.server.resolve())
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # stops the servers and unmounts their disks
    with contextlib.ExitStack() as cleanup:
        try:
            run = Run(cleanup, a)
        except NoDisk as error:
            print(f"skipped: {error}")
            return results.finish(results.Counts(skipped=1))
        checks = run.checks()
        for name, problems in checks.items():
            print(f"{'FAILED' if problems else 'ok':8} {name}", *problems, sep="\n           ", flush=True)
        if a.keep:
            run.nodes.copy_to(a.keep)
    failed = sum(map(bool, checks.values()))
    return results.finish(results.Counts(passed=len(checks) - failed, failed=failed))


if __name__ == "__main__":
    sys.exit(main())
