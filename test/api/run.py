#!/usr/bin/env python3
"""Runs the suites of this folder; ends with "N passed, N failed".

usage: python3 test/api/run.py [--quick | --long | --timed] [OPTION...] [NAME...]

--quick is what make check runs: fewer kill -9 rounds, no slow suites or scenarios, no privileged tests.
--long runs only the suites that --quick shortens or leaves out, in full.
--timed runs the suites with timed tests or assertions, one at a time; it needs an idle machine.
--slow is for sanitized servers: fewer kill -9 rounds, more time for all.
Each suite is a process of its own with its own ports and starts its own servers; a suite that needs a
server from outside is given one.  WKIM_SERVER names another program than build/wkim-server.
"""
import argparse
import concurrent.futures
import os
import pathlib
import queue
import re
import subprocess
import sys
import time

import server as srv

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "runner"))
import results

HERE = pathlib.Path(__file__).resolve().parent
FIRST_PORT, PORTS = 27000, 1000             # shared out among the workers
MAX_JOBS = 12
PATIENCE, SLOW_PATIENCE = 3, 6              # times the seconds below: the limit is for a hang, not a busy machine
# Slowest first.  (name, arguments of the quick run or None if it leaves the suite out, arguments of the whole run, seconds)
SUITES = [
    ("test_export", None, [], 600),
    ("test_datasource", [], [], 600),
    ("test_visitors", [], [], 600),
    ("test_strangers", None, [], 600),
    ("test_damage", None, [], 600),
    ("test_input_bound", None, [], 600),
    ("test_budgets", None, [], 300),
    ("test_read_memory", ["Routes", "WhileItIsFull"], [], 300),
    ("test_fair_use", None, [], 600),
    ("test_capacity", None, [], 300),
    ("test_people", None, [], 300),
    ("test_invitations", None, [], 300),
    ("test_stream_model", None, [], 300),
    ("test_erased_streams", ["OneNode.test_after_a_crash"], [], 300),
    ("test_publishing", ["Coverage", "Rooms"], [], 300),
    ("test_stream_life", ["Text"], [], 300),
    ("test_wire", [], [], 300),
    ("test_kill", ["--rounds", "5"], ["--rounds", "100"], 1200),
    ("test_growth", None, [], 300),
    ("test_kill_routes", ["--rounds", "12"], ["--rounds", "100"], 600),
    ("test_scenarios", ["--quick"], [], 300),
    ("test_abuse", [], [], 300),
    ("test_defaults", None, [], 300),       # these two need a network namespace throughout
    ("test_webhook_dns", None, [], 300),
    ("test_webhook_outage", None, ["--seconds", "60"], 600),
    ("test_public_address", None, [], 300),
    ("test_webhook_visitors", None, [], 300),
    ("test_client_rules", None, [], 300),
    ("test_attachments", None, [], 300),
    ("test_file_dir", None, [], 300),
    ("test_shown", [], [], 300),
    ("test_devices", ["OneNode"], [], 300),
    ("test_visibility", ["Coverage", "BesideTheTable", "LiveEvents"], [], 300),
    ("test_long_lists", None, [], 300),
    ("test_reminders", None, [], 300),
    ("test_socket_requests", ["BothWays"], [], 300),
    ("test_pins", None, [], 300),
    ("test_polls", None, [], 300),
    ("test_readers", None, [], 300),
    ("test_offline_commands", None, [], 300),
    ("test_webhook_receivers", ["Answers"], [], 300),
    ("test_webhook", [], [], 300),
    ("test_http_v2", [], [], 300),
    ("test_config", [], [], 120),
    ("test_containers", None, [], 120),
    ("test_http_protocol", [], [], 120),
]
NEED_SERVER = ("test_http_protocol",)       # through WKIM_API


def others():
    """Suites that are not in the list above run as they are."""
    known = {s[0] for s in SUITES}
    return [(p.stem, [], [], 300) for p in sorted(HERE.glob("test_*.py")) if p.stem not in known]


def mentions(suite, pattern):
    return re.search(pattern, (HERE / (suite[0] + ".py")).read_text())


def port_ranges(jobs):
    """A range for each worker, which its suites use one after the other."""
    ranges, size = queue.SimpleQueue(), PORTS // jobs
    for first in range(FIRST_PORT, FIRST_PORT + jobs * size, size):
        ranges.put("%d-%d" % (first, first + size - 1))
    return ranges


def run_on_free_range(ranges, *arguments):
    ports = ranges.get()
    try:
        return run(ports, *arguments)
    finally:
        ranges.put(ports)


def run(ports, suite, quick, slow):
    name, fast, full, limit = suite
    limit *= SLOW_PATIENCE if slow else PATIENCE
    if slow and name.startswith("test_kill"):
        full = fast
    env, server = dict(os.environ, WKIM_TEST_PORTS=ports), None
    began = time.monotonic()
    try:
        if name in NEED_SERVER:
            server = srv.Server({"compat": ["wukongim2"]}, ports=ports).start()
            env.update(WKIM_API=server.base, WKIM_TOKEN=server.token)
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
    counts = results.count(text, code)
    if counts.failed:
        text += "\n" + failure_note(name, text, fast if quick else full)
    return name, counts, time.monotonic() - began, text


def failure_note(name, text, arguments):
    """Its command runs the first failed test alone, unless the suite needs this runner or names no test."""
    tests = results.failed_tests(text)
    alone = tests and re.fullmatch(r"\w+(\.\w+)?", tests[0]) and name not in NEED_SERVER
    options = arguments if arguments and arguments[0].startswith("--") else []     # the others name classes
    command = ["python3", f"test/api/{name}.py", *options, tests[0]] if alone else ["python3", "test/api/run.py", name]
    return results.failure_note(" ".join([name, *tests[:1]]), text, "sh test/network.sh " + " ".join(command))


def notes(text):
    """Lines in which a suite tells its figures and known limits."""
    printed = text.split(" (__main__.")[0].rpartition("\n")[0]     # unittest's own lines follow
    return [line for line in printed.splitlines() if re.search(
        r"as specified|known limit|as recorded|acknowledged|^seed ", line)
        and not line.startswith("{")]


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    form = parser.add_mutually_exclusive_group()
    for name in ("--quick", "--long", "--timed"):
        form.add_argument(name, action="store_true")
    parser.add_argument("--kills", type=int, help="rounds of the kill -9 suites in their full form")
    parser.add_argument("--outage", type=int, help="seconds for which test_webhook_outage has no receiver")
    parser.add_argument("--slow", action="store_true")
    parser.add_argument("--jobs", type=int, default=6, choices=range(1, MAX_JOBS + 1), metavar="N",
                        help="suites at a time; they mostly wait")
    parser.add_argument("name", nargs="*")
    a = parser.parse_args()
    unknown = set(a.name) - {s[0] for s in SUITES + others()}
    if unknown:
        parser.error("no such suite: " + ", ".join(sorted(unknown)))
    if a.timed and srv.SANITIZED:
        parser.error("--timed measures nothing under a sanitizer")
    return a


def main():
    a = arguments()
    if not os.access(srv.PROGRAM, os.X_OK):
        print("there is no %s: run make first" % srv.PROGRAM)
        print("0 passed, 1 failed")
        return 1
    chosen = [s for s in SUITES + others() if not a.name or s[0] in a.name]
    if a.quick and not a.name:
        chosen = [s for s in chosen if s[1] is not None]
    if a.long:
        chosen = [s for s in chosen if s[1] != s[2] or mentions(s, r"@srv\.privileged")]
    if a.timed:
        chosen, a.jobs = [s for s in chosen if mentions(s, r"srv\.(timed|TIMED)\b")], 1
    for option, size in ("--rounds", a.kills), ("--seconds", a.outage):
        chosen = [(name, fast, [option, str(size)] if size and option in full else full, limit)
                  for name, fast, full, limit in chosen]
    print("WKIM_TEST_SEED=%d WKIM_TEST_SHARDS=%d" % (srv.SEED, srv.SHARDS), flush=True)
    os.environ.update(WKIM_TEST_SEED=str(srv.SEED),
                      WKIM_TEST_TAGS="" if a.quick else "timed" if a.timed else "privileged")
    total, ranges = results.Counts(), port_ranges(a.jobs)
    with concurrent.futures.ThreadPoolExecutor(a.jobs) as pool:
        for one in concurrent.futures.as_completed(
                pool.submit(run_on_free_range, ranges, s, a.quick or a.timed, a.slow) for s in chosen):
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
