#!/usr/bin/env python3
"""Runs the suites of this folder, two at a time; ends with "N passed, N failed".

usage: python3 test/fault/fault.py [--short | --long] [NAME...]

--short is part of make faults-short: each kind of fault once, in less than a minute.  --long repeats them and
damages every table.
"""
import argparse
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "runner"))
import results

HERE = pathlib.Path(__file__).resolve().parent
FIRST_PORT, PORTS = 28500, 100              # of a suite
SUITES = ["test_damage", "test_full_disk", "test_process", "test_storage", "test_space",    # slowest first
          "test_descriptors", "test_dead_letters", "test_looking", "test_files"]
LIMIT_S = {"": 900, "--short": 300, "--long": 7200}


def run(place, name, form):
    env = {k: v for k, v in os.environ.items() if not k.startswith("WKIM_FAULT_")}
    first = FIRST_PORT + place * PORTS
    env["WKIM_TEST_PORTS"] = "%d-%d" % (first, first + PORTS - 1)
    if form:
        env["WKIM_FAULT_" + form.strip("-").upper()] = "1"
    began = time.monotonic()
    try:
        done = subprocess.run([sys.executable, "-W", "ignore", HERE / (name + ".py"), "-v"], env=env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=LIMIT_S[form], check=False)
        text, code = done.stdout + done.stderr, done.returncode
    except subprocess.TimeoutExpired as e:
        text, code = "%s\nnot finished in time" % (e.stdout or b"").decode("utf-8", "replace"), 1
    return name, results.count(text, code), time.monotonic() - began, text


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--short", action="store_const", dest="form", const="--short", default="")
    parser.add_argument("--long", action="store_const", dest="form", const="--long")
    parser.add_argument("name", nargs="*")
    a = parser.parse_args()
    unknown = set(a.name) - set(SUITES)
    if unknown:
        sys.exit("fault: no such suite: %s (there are %s)" % (", ".join(unknown), ", ".join(SUITES)))
    total = results.Counts()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for one in concurrent.futures.as_completed(
                pool.submit(run, i, name, a.form) for i, name in enumerate(a.name or SUITES)):
            name, counts, seconds, text = one.result()
            total += counts
            print("%s %s, %.0f s" % (counts.label, name, seconds), *results.skip_notes(text), sep="\n")
            print(text[-20000:] if counts.failed else "\n".join(
                "         " + line.lstrip(".") for line in text.splitlines() if re.search(
                    r"serves again|\blost\b", line)), flush=True)
    return results.finish(total)


if __name__ == "__main__":
    sys.exit(main())
