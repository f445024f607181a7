#!/usr/bin/env python3
"""The bytes that one node writes for each byte that it stores, while retention keeps its size steady.

Each day of a moved calendar brings the same amount of messages, in random chats, and retention removes those
of the oldest day. A turnover is the time in which all messages are replaced. The node is filled, warmed up
and measured, and each day ends when its removals and compactions have.
"""

import argparse
import contextlib
import json
import pathlib
import random
import struct
import sys
import tempfile
import threading
import time

from programs import ROOT, Failed, read, same_behaviour, srv
from retention import Wire, cpu

sys.path.append(str(ROOT / "test" / "ageing"))
import wkproto
from nodes import DAY, MIB, file_bytes, load, metrics

POOL_BYTES = 32 * MIB  # payloads are random parts of so much noise: far more than a compressed block
BATCH_BYTES, BATCH_MESSAGES = 2 * MIB, 1000
CHATS_PER_SENDER = 1000
WAIT_S = 3600


class Peak(threading.Thread):
    """The most that the node's files have taken since `bytes` was reset."""

    def __init__(self, server: srv.Server) -> None:
        super().__init__(daemon=True)
        self.server, self.bytes, self.ended = server, 0, threading.Event()

    def run(self) -> None:
        while not self.ended.wait(0.25):
            now = sum(file_bytes(self.server).values())
            self.bytes = max(self.bytes, now)


class Bench:
    def __init__(self, server: srv.Server, calendar: load.Faults, a: argparse.Namespace, megabytes: int) -> None:
        self.server, self.calendar, self.a = server, calendar, a
        self.chats = max(1, round(megabytes * a.chats_per_mb))
        self.senders = -(-self.chats // CHATS_PER_SENDER)
        self.per_sender = max(1, megabytes * 10**6 // (a.payload * a.days * self.senders))
        self.daily = self.per_sender * self.senders
        self.live = self.daily * a.days * a.payload
        self.random, self.day, self.sent = random.Random(1), 0, 0
        self.pool = memoryview(self.random.randbytes(POOL_BYTES + a.payload))

    def send(self, wire: Wire, count: int) -> None:
        """To offline users. Only the number and the recipient differ between the frames' headers."""
        fields, size = struct.Struct(">BIH12sH8sBIH"), self.a.payload
        head = wkproto.frame(wkproto.SEND, 0, bytes(fields.size + size))[:-fields.size - size]
        parts, peers, fraction = [], self.chats // self.senders, self.random.random
        for number in range(self.sent + 1, self.sent + count + 1):
            at, peer = int(fraction() * POOL_BYTES), b"user%04d" % (fraction() * peers)
            parts += head, fields.pack(0, number, 12, b"%012d" % number, 8, peer, 1, 0, 0), self.pool[at:at + size]
        self.sent += count
        wire.sock.sendall(b"".join(parts))
        for kind, body in wire.frames(count):
            if kind != wkproto.SENDACK or body[-1] != 1:
                raise Failed(f"a send was refused with reason {body[-1]}\n{self.server.tail()}")

    def removed(self) -> float:
        lines = self.server.call("GET", "/metrics", port="manager", timeout=120)[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith("wkim_retention_removed_total"))

    def written(self) -> int:
        """By all write calls of the process."""
        return int(read(f"/proc/{self.server.process.pid}/io").split("wchar:")[1].split()[0])

    def catch_up(self, quiet_s: float) -> None:
        """Until all that is due is removed, no compaction runs, and next to nothing was written for quiet_s."""
        due, deadline = max(0, self.day - self.a.days) * self.daily, time.monotonic() + WAIT_S
        while time.monotonic() < deadline:
            before = self.written()
            time.sleep(quiet_s)
            now = metrics(self.server)
            busy = now["db_compact_num_in_progress"] or now["db_flush_num_in_progress"]
            if not busy and self.written() - before < MIB // 2 and self.removed() >= due:
                return
        raise Failed(f"retention and compactions do not catch up\n{self.server.tail()}")

    def run_days(self, phase: str, turnovers: float) -> dict[str, float]:
        days, batch = round(turnovers * self.a.days), min(BATCH_MESSAGES, BATCH_BYTES // self.a.payload)
        before, written, tables, peak = metrics(self.server), self.written(), [], Peak(self.server)
        peak.start()
        try:
            for left in reversed(range(days)):
                self.calendar.step_clock(self.day * DAY)
                srv.wait_for(lambda: abs(metrics(self.server)["wkim_clock_offset_seconds"]) < 60, 120, "the date")
                wires = [Wire(self.server, f"sender{i}") for i in range(self.senders)]
                for at in range(0, self.per_sender, batch):
                    for wire in wires:
                        self.send(wire, min(batch, self.per_sender - at))
                for wire in wires:
                    wire.sock.close()
                self.day += 1
                self.catch_up(self.a.quiet if left else 10 * self.a.quiet)
                tables.append(file_bytes(self.server)["tables"] / self.live)
                print(f"{phase}, day {self.day}: tables {tables[-1]:.2f} of the live bytes, {self.written() / 1e6:.0f} MB "
                      f"written, {cpu(self.server.process.pid):.0f} s of CPU", file=sys.stderr, flush=True)
        finally:
            peak.ended.set()
            peak.join()
        after, stored = metrics(self.server), days * self.daily * self.a.payload
        return {"live_mb": self.live / 1e6, "chats": self.chats, "stored_mb": stored / 1e6,
                **{name: (after[metric] - before[metric]) / stored for name, metric in (
                    ("table_writes", "wkim_store_bytes_written_total"), ("log_writes", "db_wal_bytes_written"))},
                "all_writes": (self.written() - written) / stored, "peak_disk": peak.bytes / self.live,
                "tables_mean": sum(tables) / days, "tables_at_end": tables[-1]}


def measure(a: argparse.Namespace, megabytes: int) -> dict[str, float]:
    options = {**same_behaviour(a.server), "whitelistOffOfPerson": True,
               "retention": {"on": True, "maxAge": f"{24 * a.days - 12}h", "scanInterval": "1s", "clockStepDelay": 0}}
    for setting in a.set:
        key, _, value = setting.partition("=")
        for name in reversed(key.split(".")):
            value = {name: value}
        options = srv.merged(options, value)
    with tempfile.TemporaryDirectory(prefix="wkim-perf-") as folder:
        calendar = load.Faults(folder)
        server = srv.Server(options, root=folder, environment=calendar.environment, pinned=False)
        with contextlib.closing(server):
            bench = Bench(server.start(120), calendar, a, megabytes)
            tables = bench.run_days("fill", 1)["tables_at_end"]
            for _ in range(round(4 * a.warmup)):
                before, tables = tables, bench.run_days("warm-up", 0.25)["tables_at_end"]
                if tables < 1.02 * before:
                    break
            else:
                print("warning: the dead space was still growing; raise --warmup", flush=True)
            return {**bench.run_days("measure", a.measure), "tables_at_start": tables}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("megabytes", type=int, nargs="*", default=[1000, 10000], help="live payload of each run")
    parser.add_argument("--server", type=pathlib.Path, default=srv.PROGRAM, help="the wkim-server to measure")
    parser.add_argument("--payload", type=int, default=4096, help="bytes of a message")
    parser.add_argument("--chats-per-mb", type=float, default=2, help="of live payload")
    parser.add_argument("--days", type=int, default=30, help="of retention")
    parser.add_argument("--warmup", type=float, default=2, help="turnovers at most; it ends when the tables stop growing")
    parser.add_argument("--measure", type=float, default=1, help="turnovers")
    parser.add_argument("--quiet", type=float, default=0.5, help="seconds without writes that end a day")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of the server")
    parser.add_argument("--json", type=pathlib.Path, help="also write the results to this file")
    a = parser.parse_args()
    if a.days < 4 or a.measure * a.days < 1 or not 0 < a.payload <= 1000000 or min(a.megabytes) < 1:
        parser.error("a run needs 4 days of retention, a day to measure, 1 MB, and payloads of 1 to 1,000,000 bytes")
    srv.PROGRAM, rows = str(a.server.resolve()), []
    for megabytes in a.megabytes:
        rows.append(measure(a, megabytes))
        print(*(f"{name}={round(value, 2):g}" for name, value in rows[-1].items()), flush=True)
        if a.json:
            a.json.write_text(json.dumps(rows, indent=1) + "\n")


if __name__ == "__main__":
    main()
