#!/usr/bin/env python3
"""Compares the mirror's rate with the node's send rate, for the first copy and for a backlog in the feed."""
import argparse
import contextlib
import json
import os
import subprocess
import time

from programs import ROOT, Mirror, Postgres, srv

TARGET = 0.3


def send(server, prefix, seconds):
    report = server.root / "load.json"
    subprocess.run([ROOT / "build" / "wkload", "pairs", "--tcp", f"127.0.0.1:{server.ports['tcp']}", "--no-encrypt",
                    "--prefix", prefix, "--duration", str(seconds), "--warmup", "0.1", "--quiet", "--json", report],
                   check=True, stdout=subprocess.DEVNULL)
    return json.loads(report.read_text())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=5, help="how long to send before each measurement")
    seconds = parser.parse_args().seconds
    with contextlib.closing(Postgres()) as database, contextlib.closing(srv.Server({"feed": {"on": True}})) as server:
        server.start()
        total = 0
        for phase in ("copy", "backlog"):
            load = send(server, phase, seconds)
            total += load["acked"]
            start = time.monotonic()
            with contextlib.closing(Mirror(database, [server], "--once")) as mirror:
                assert mirror.process.wait(120 + 60 * seconds) == 0, mirror.output()
            rate = load["acked"] / (time.monotonic() - start)
            assert int(database.run("SELECT count(*) FROM wkim.messages")) == total
            ratio = rate / load["acks_per_s"]
            print(f"{phase}: {load['acked']} messages, node {load['acks_per_s']:.0f}/s, mirror {rate:.0f}/s,",
                  f"ratio {ratio:.2f} (target {TARGET})", "BELOW TARGET" if ratio < TARGET else "")
    print(f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    srv.SHARDS = 0
    main()
