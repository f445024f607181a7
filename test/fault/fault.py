#!/usr/bin/env python3
"""Runs the suites of this folder, two at a time; ends with "N passed, N failed".

usage: python3 test/fault/fault.py [--short | --long] [NAME...]

--short is part of make integration: each kind of fault once, in less than a minute.  --long repeats them and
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

HERE = pathlib.Path(__file__).resolve().parent
FIRST_PORT, PORTS = 28500, 100              # of a suite
SUITES = ["test_damage", "test_process", "test_storage", "test_space", "test_descriptors",    # slowest first
          "test_dead_letters", "test_looking"]
LIMIT_S = {"": 900, "--short": 300, "--long": 7200}


def run(place, name, form):
    env = {k: v for k, v in os.environ.items() if not k.startswith("WKIM_FAULT_")}
    first = FIRST_PORT + place * PORTS
    env["WKIM_TEST_PORTS"] = "%d-%d" % (first, first + PORTS - 1)
    if form:
        env["WKIM_FAULT_" + form.strip("-").upper()] = "1"
    began = time.monotonic()
    try:
        done = subprocess.run([sys.executable, "-W", "ignore", HERE / (name + ".py")], env=env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=LIMIT_S[form], check=False)
        text, code = done.stdout + done.stderr, done.returncode
    except subprocess.TimeoutExpired as e:
        text, code = "%s\nnot finished in time" % (e.stdout or b"").decode("utf-8", "replace"), 1
    ran = sum(map(int, re.findall(r"^Ran (\d+) tests? in", text, re.M)))
    bad = sum(map(int, re.findall(r"(?:failures|errors)=(\d+)", text))) or int(code != 0 or ran == 0)
    return name, max(0, ran - bad), bad, time.monotonic() - began, text


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--short", action="store_const", dest="form", const="--short", default="")
    parser.add_argument("--long", action="store_const", dest="form", const="--long")
    parser.add_argument("name", nargs="*")
    a = parser.parse_args()
    unknown = set(a.name) - set(SUITES)
    if unknown:
        sys.exit("fault: no such suite: %s (there are %s)" % (", ".join(unknown), ", ".join(SUITES)))
    passed = failed = 0
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for one in concurrent.futures.as_completed(
                pool.submit(run, i, name, a.form) for i, name in enumerate(a.name or SUITES)):
            name, good, bad, seconds, text = one.result()
            passed, failed = passed + good, failed + bad
            print("%s %s, %.0f s" % ("FAILED" if bad else "ok    ", name, seconds))
            print(text[-20000:] if bad else "\n".join(
                "         " + line.lstrip(".") for line in text.splitlines() if re.search(
                    r"serves again|skipped|lost", line)), flush=True)
    print("%d passed, %d failed" % (passed, failed))
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
