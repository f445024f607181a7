#!/usr/bin/env python3
"""Runs the suites of this folder; ends with "N passed, N failed".

usage: python3 test/api/run.py [--quick | --long] [--slow] [--kills N] [--jobs N] [NAME...]

--quick is what make check runs: fewer kill -9 rounds, no slow scenarios.
--long runs only the suites that --quick shortens or leaves out, in full.
--slow is for sanitized servers: fewer kill -9 rounds, more time for all.
Each suite is a process of its own with its own ports and starts its own servers; a suite that needs a
server from outside is given one.  WKIM_SERVER names another program than build/wkim-server.
"""
import argparse
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time

import server as srv

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "runner"))
import results

HERE = pathlib.Path(__file__).resolve().parent
FIRST_PORT, PORTS = 27000, 80
PATIENCE = 6                                # times the seconds below, with --slow
# Slowest first.  (name, arguments of the quick run or None if it leaves the suite out, arguments of the whole run, seconds)
SUITES = [
    ("test_export", None, [], 600),
    ("test_datasource", [], [], 600),
    ("test_visitors", [], [], 600),
    ("test_strangers", [], [], 600),
    ("test_damage", None, [], 600),
    ("test_wire", [], [], 300),
    ("test_kill", ["--rounds", "5"], ["--rounds", "100"], 1200),
    ("test_kill_routes", ["--rounds", "12"], ["--rounds", "100"], 600),
    ("test_scenarios", ["--quick"], [], 300),
    ("test_abuse", [], [], 300),
    ("test_webhook_outage", [], ["--seconds", "60"], 600),
    ("test_webhook_receivers", ["Answers"], [], 300),
    ("test_webhook", [], [], 300),
    ("test_http_v2", [], [], 300),
    ("test_config", [], [], 120),
    ("test_http_protocol", [], [], 120),
]
NEED_SERVER = ("test_http_protocol",)       # through WKIM_API


def others():
    """Suites that are not in the list above run as they are."""
    known = {s[0] for s in SUITES}
    return [(p.stem, [], [], 300) for p in sorted(HERE.glob("test_*.py")) if p.stem not in known]


def run(place, suite, quick, slow):
    name, fast, full, limit = suite
    if slow:
        limit, full = limit * PATIENCE, fast if name.startswith("test_kill") else full
    first = FIRST_PORT + place * PORTS
    ports = "%d-%d" % (first, first + PORTS - 1)
    env, server = dict(os.environ, WKIM_TEST_PORTS=ports), None
    began = time.monotonic()
    try:
        if name in NEED_SERVER:
            server = srv.Server(ports=ports).start()
            env["WKIM_API"] = server.base
        done = subprocess.run([sys.executable, "-W", "ignore", HERE / (name + ".py"), "-v",
                               *(fast or [] if quick else full)],
                              env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=limit, check=False, errors="replace")
        text, code = done.stdout + done.stderr, done.returncode
    except subprocess.TimeoutExpired as e:
        text, code = "%s\nnot finished after %d s" % ((e.stdout or b"").decode("utf-8", "replace"), limit), 1
    except RuntimeError as e:
        text, code = str(e), 1
    try:
        if server:
            server.close()
    except AssertionError as e:
        text, code = text + str(e), 1
    return name, results.count(text, code), time.monotonic() - began, text


def notes(text):
    """Lines in which a suite tells its figures and known limits."""
    printed = text.split(" (__main__.")[0].rpartition("\n")[0]     # unittest's own lines follow
    return [line for line in printed.splitlines() if re.search(
        r"as specified|known limit|as recorded|acknowledged|^seed ", line)
        and not line.startswith("{")]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--long", action="store_true")
    parser.add_argument("--kills", type=int, help="rounds of the kill -9 suites in their full form")
    parser.add_argument("--slow", action="store_true")
    parser.add_argument("--jobs", type=int, default=4, help="suites at a time; they mostly wait")
    parser.add_argument("name", nargs="*")
    a = parser.parse_args()
    if not os.access(srv.PROGRAM, os.X_OK):
        print("there is no %s: run make first" % srv.PROGRAM)
        print("0 passed, 1 failed")
        return 1
    chosen = [s for s in SUITES + others() if not a.name or s[0] in a.name]
    unknown = set(a.name) - {s[0] for s in chosen}
    if unknown:
        parser.error("no such suite: " + ", ".join(sorted(unknown)))
    if a.quick and not a.name:
        chosen = [s for s in chosen if s[1] is not None]
    if a.long:
        chosen = [s for s in chosen if s[1] != s[2]]
    if a.kills:
        chosen = [(name, fast, ["--rounds", str(a.kills)] if "--rounds" in full else full, limit)
                  for name, fast, full, limit in chosen]
    total = results.Counts()
    with concurrent.futures.ThreadPoolExecutor(a.jobs) as pool:
        for one in concurrent.futures.as_completed(
                pool.submit(run, i, s, a.quick, a.slow) for i, s in enumerate(chosen)):
            name, counts, seconds, text = one.result()
            total += counts
            print("%s %-18s %s, %.1f s" % (counts.label, name, counts, seconds), *results.skip_notes(text),
                  sep="\n", flush=True)
            for line in notes(text):
                print("         " + line.lstrip(".FE"), flush=True)
            if counts.failed:
                print(text[-12000:], flush=True)
    return results.finish(total)


if __name__ == "__main__":
    sys.exit(main())
