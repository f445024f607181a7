"""Runs suites or cmocka programs, prints the result and duration of each, and adds them up."""
import argparse
import os
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass

from results import Counts, count, failed_tests, failure_note, failure_notes, finish, skip_notes

# Unlike network.sh, this never maps the user to root, which would change what the suites test.
ISOLATE = ["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


@dataclass
class Outcome:
    name: str
    output: str
    status: int
    counts: Counts
    seconds: float
    isolated: bool

    def notes(self):
        if not self.counts.failed:
            return []
        again = f"sh test/network.sh sh -c {shlex.quote(self.name)}" if self.isolated else self.name
        return failure_notes(self.output) or [failure_note([*failed_tests(self.output), self.name][0], self.output, again)]

    def __str__(self):
        name = self.name if len(self.name) <= 90 else self.name[:87] + "..."
        status = f", exit status {self.status}" if self.status else ""
        return "\n".join([f"{self.counts.label} {self.seconds:6.1f} s  {name} ({self.counts}{status})",
                          *dict.fromkeys(skip_notes(self.output))])


def run(name, command):
    began = time.monotonic()
    # With a pipe, a process that the suite left behind would keep us waiting.
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        status = subprocess.call(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        log.seek(0)
        output = log.read()
    return Outcome(name, output, status, count(output, status), time.monotonic() - began, command[0] == ISOLATE[0])


def run_parallel(names, prefix, jobs):
    pool = ThreadPoolExecutor(jobs)
    try:
        for future in as_completed([pool.submit(run, name, [*prefix, name]) for name in names]):
            yield future.result()
    finally:
        pool.shutdown(cancel_futures=True)


def run_programs(programs):
    timeout = ["timeout", "-k", "10", os.environ.get("TEST_TIMEOUT") or "600"]
    emulator = os.environ.get("EMULATOR", "").split()
    for outcome in run_parallel(programs, timeout + emulator, int(os.environ.get("JOBS") or 2)):
        print(outcome, flush=True)
        if outcome.counts.failed:
            lines = [line for line in outcome.output.splitlines() if not line.startswith(("[       OK ]", "[ RUN"))]
            print(*lines[-60:], sep="\n", flush=True)
        yield outcome


def run_suites(serial, parallel):
    jobs = int(os.environ.get("SUITE_JOBS") or 1)
    if parallel and run("probe", ["env", *ISOLATE, "true"]).status:
        print("cannot create a network namespace, so the suites run one at a time")
        serial, parallel = serial + parallel, []
    for suite in serial:
        print(f"== {suite}", flush=True)
        outcome = run(suite, ["sh", "-c", suite])
        print(outcome.output.rstrip(), flush=True)
        yield outcome
    for outcome in run_parallel(parallel, [*ISOLATE, "sh", "-c"], jobs):
        print(f"== {outcome.name}\n{outcome.output.rstrip()}", flush=True)
        yield outcome


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", nargs="*", help="shell commands that run one at a time")
    parser.add_argument("--parallel", nargs="*", default=[], help="shell commands that run SUITE_JOBS at a time")
    parser.add_argument("--programs", nargs="*", default=[], help="cmocka programs that run JOBS at a time")
    arguments = parser.parse_args()
    programs = list(run_programs(arguments.programs))
    suites = list(run_suites(arguments.suite, arguments.parallel))
    if suites:
        print("== all suites", *suites, sep="\n")
    for outcome in programs + suites:
        for note in outcome.notes():
            print(note)
    return finish(sum((outcome.counts for outcome in programs + suites), Counts()))


if __name__ == "__main__":
    sys.exit(main())
