"""Runs the previous release's own API and binding tests against this build; see differences.toml.

usage: python3 test/compat/previous.py [--long] [SUITE[:TEST]...]

SUITE is api/test_NAME, python, go, go/client or cpp.  --long adds the slow API suites.
With neither --long nor a SUITE, it leaves out the tests that today's suites repeat (repeated.py).
"""
import argparse
import os
import signal
import subprocess
import sys
import tomllib
from concurrent.futures import ThreadPoolExecutor

from previous_suites import WHOLE, Run, Trees, all_suites
from releases import PREVIOUS, ROOT

# isort: split
from results import Counts, failure_note, finish, skip_notes

DIFFERENCES = ROOT / "test/compat/differences.toml"
ROUNDS = 3


def has_header(name: str) -> bool:
    """Whether the compiler finds it, and so whether this build has the optional library that it belongs to."""
    return not subprocess.run(["cc", "-E", "-include", name, "-xc", os.devnull], capture_output=True, check=False).returncode


def read_differences() -> dict[str, list[str]]:
    """For each listed SUITE:TEST, the texts that it fails with."""
    listed = {}
    for name, row in tomllib.loads(DIFFERENCES.read_text()).items():
        optional = row.pop("unless_header", None)
        if optional and has_header(optional):
            continue
        if set(row) not in ({"fails_with", "corrected"}, {"fails_with", "internals"}) or not all(row.values()) \
                or not isinstance(row["fails_with"], list) or not all(row["fails_with"]) or not name.partition(":")[2]:
            sys.exit(f'{DIFFERENCES}: "{name}" must be SUITE:TEST, with a list `fails_with` and either '
                     "`corrected` or `internals`")
        listed[name] = row["fails_with"]
    return listed


class Comparison:
    def __init__(self, trees: Trees, listed: dict[str, list[str]]) -> None:
        self.trees, self.listed = trees, listed

    def tests_to_judge(self, run: Run) -> list[str]:
        """Those that failed or should have.  Of a run that broke off, only that is known."""
        if WHOLE in run.failures:
            return [run.test]
        rows = (name.partition(":") for name in self.listed)
        return sorted({*run.failures, *(test for suite, _, test in rows if suite == run.suite and run.covers(test))})

    def as_expected(self, run: Run, test: str) -> bool:
        """Each failure of the test (subtests have several) is listed, and each listed one occurred."""
        texts, failures = self.listed.get(f"{run.suite}:{test}", []), run.failures_of(test)
        return (all(any(text in failure for text in texts) for failure in failures)
                and all(any(text in failure for failure in failures) for text in texts))

    def judge(self, run: Run, test: str) -> Counts:
        """Tells a difference from the effect of a busy machine, by running the test alone with both releases."""
        name = f"{run.suite}:{test}"
        if self.as_expected(run, test):
            print(f"listed   {name}", flush=True)
            return Counts(passed=1)
        if not run.failures_of(test):
            print(f"FAILED   {name} no longer differs: remove it from {DIFFERENCES.name}")
            return Counts(failed=1)
        first, passed_with_its_own = run.failures_of(test)[0], False
        for attempt in range(1, ROUNDS + 1):
            run = self.trees.run(run.suite, test)
            if WHOLE not in run.failures and all(self.as_expected(run, each) for each in self.tests_to_judge(run)):
                print(f"unsteady {name} is as expected in run {attempt + 1}; the first ended with: "
                      + first.strip().splitlines()[-1][:200])
                return Counts(passed=1)
            if passed_with_its_own or attempt == ROUNDS:
                break
            passed_with_its_own = not self.trees.run(run.suite, test, own=True).failures
        print(*(failure[-6000:] for failures in run.failures.values() for failure in failures), sep="\n")
        if passed_with_its_own:
            print(f"FAILED   {name} passes with {PREVIOUS.version}, and fails in a way that {DIFFERENCES.name} does not list")
            return Counts(failed=1)
        print(f"skipped: {name} also fails with {PREVIOUS.version} on this machine")
        return Counts(skipped=1)

    def count(self, run: Run) -> Counts:
        total = Counts(passed=run.counts.passed, skipped=run.counts.skipped)
        for test in self.tests_to_judge(run):
            counts, name = self.judge(run, test), f"{run.suite}:{test}"
            if not counts.passed:
                print(failure_note(name, run.output, f"python3 test/compat/previous.py {name}"))
            total += counts
        return total


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--long", action="store_true")
    parser.add_argument("--jobs", type=int, default=5, help="suites at a time; they mostly wait")
    parser.add_argument("names", nargs="*")
    arguments = parser.parse_args()
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it, and so would the tests
    PREVIOUS.build()
    listed = read_differences()
    if unknown := {name.partition(":")[0] for name in (*arguments.names, *listed)} - set(all_suites(long=True)):
        sys.exit(f"release {PREVIOUS.version} has no suite {', '.join(sorted(unknown))}")
    chosen = [name.partition(":")[::2] for name in arguments.names or all_suites(arguments.long)]
    trees = Trees({suite for suite, _ in chosen}, arguments.long, changed_only=not (arguments.long or arguments.names))
    repeated = [suite for suite, _ in chosen if trees.is_repeated(suite)]
    chosen = [(suite, test) for suite, test in chosen if suite not in repeated]
    if repeated:
        print("left out, because today's suites have the same tests:", *repeated, flush=True)

    def first_run(place: int) -> Run:
        run = trees.run(*chosen[place], place=place)
        print(f"{run.seconds:6.1f} s {run.suite}: {run.counts}", *skip_notes(run.output), sep="\n", flush=True)
        return run
    with ThreadPoolExecutor(arguments.jobs) as pool:
        runs = list(pool.map(first_run, range(len(chosen))))
    return finish(sum(map(Comparison(trees, listed).count, runs), Counts()))


if __name__ == "__main__":
    os.environ.pop("WKIM_SERVER", None)  # each tree has its server
    sys.exit(main())
