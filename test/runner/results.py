"""Counts test results and applies the rule for skips: reported to a user, a failure when CI=true.

usage: results.py skip REASON        report that a whole suite cannot run
       results.py count STATUS <LOG  print the closing line for a test framework's output
"""
import os
import re
import shlex
import sys
from dataclasses import dataclass

# The variables by which a make target chooses what its suites do.
SETTINGS = re.compile(r"PYTHONPATH|(WKIM|WK|FUZZ)_\w+|\w*SEEDS?|\w+_TOOLS|LONG")
# How unittest, cmocka, Go, `node --test` and our own rigs name a failed test.
FAILED_TEST = re.compile(r"^(?:(?:FAIL|ERROR): \w+ \((?:__main__\.)?([\w.]+)\)|\[  FAILED  \] (\w+)$|--- FAIL: (\S+)"
                         r"|not ok \d+ - (.*)|FAILED:? +(?![ (]|[\d.]+ s )(.*))", re.M)
FAILURE_NOTE = re.compile(r"^failed: .*\n  seed: .*\n again: .*", re.M)


@dataclass(frozen=True)
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __add__(self, other):
        return Counts(self.passed + other.passed, self.failed + other.failed, self.skipped + other.skipped)

    def __str__(self):
        return f"{self.passed} passed, {self.failed} failed" + (f", {self.skipped} skipped" if self.skipped else "")

    @property
    def label(self):
        return "FAILED" if self.failed else "SKIP  " if self.skipped else "ok    "


def total(pattern, text):
    return sum(map(int, re.findall(pattern, text, re.M)))


def framework_counts(text):
    """Adds up the summaries of unittest, cmocka, `go test -v` and `node --test`."""
    counts = Counts()
    for ran, verdict in re.findall(r"^Ran (\d+) tests? in .*\n\n(.*)", text, re.M):
        failed = total(r"(?:\(|, )(?:failures|errors|unexpected successes)=(\d+)", verdict)
        skipped = total(r"(?:skipped|expected failures)=(\d+)", verdict)
        counts += Counts(max(0, int(ran) - failed - skipped), failed, skipped)
    counts += Counts(*(total(rf"^\[ +{word} +\] (?:.*: )?(\d+) test\(s\)", text)
                       for word in ("PASSED", "FAILED", "SKIPPED")))
    counts += Counts(*(len(re.findall(pattern, text, re.M))
                       for pattern in ("^--- PASS: ", "^--- FAIL: ", "^ *--- SKIP: ")))
    return counts + Counts(*(total(rf"^[#ℹ] (?:{words}) (\d+)$", text)
                             for words in ("pass", "fail|cancelled", "skipped|todo")))


def count(text, status):
    """The results of a suite, from its output and exit status. One that reports no test has failed."""
    counts = framework_counts(text)
    closing = re.findall(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", text, re.M)
    if closing:
        passed, failed, skipped = (int(number or 0) for number in closing[-1])
        # A wrapper's closing line may leave out the skips that its framework printed.
        counts = Counts(passed, failed, skipped if failed else max(skipped, counts.skipped))
    if not counts.failed and (status or counts == Counts()):
        counts += Counts(failed=1)
    return counts


def skip_notes(text):
    """The lines that name a skipped test or give the reason."""
    return re.findall(r"^(?:(?:.* \.\.\. )?skipped[ :]|\[  SKIPPED \] | *--- SKIP: ).*", text, re.M)


def failed_tests(text):
    """The names of the tests that failed, in the order of the output."""
    return list(dict.fromkeys("".join(groups) for groups in FAILED_TEST.findall(text)))


def seed_of(text):
    """The seed that a failure names, or else the last one that the suite has printed."""
    named = re.findall(r"^(?:FAIL|ERROR).*?\bseed[ =](\d+)", text, re.M)
    printed = re.findall(r"^(?:seed |SEED=)(\d+)", text, re.M)
    return next(iter(named + printed[::-1]), None)


def failure_note(test, text, command, environment=os.environ):
    """Three lines that name a failed test, its seed and the command that runs it again from the checkout's root."""
    settings = {name: value for name, value in environment.items() if SETTINGS.fullmatch(name)}
    if drawn := re.findall(r"^SEED=(\d+)", text, re.M):
        settings["SEED"] = drawn[-1]
    seed = seed_of(text) or settings.get("WKIM_TEST_SEED") or "the test's own, which is fixed"
    words = [f"{name}={shlex.quote(value)}" for name, value in sorted(settings.items())]
    if words and re.search(r"[;&|]", command):
        command = "sh -c " + shlex.quote(command)
    return f"failed: {test[:200]}\n  seed: {seed}\n again: {' '.join([*words, command.strip()])}"


def failure_notes(text):
    """The notes in an output.  A runner that finds some adds none, because the inner one knows the test better."""
    return list(dict.fromkeys(FAILURE_NOTE.findall(text)))


def finish(counts):
    """Prints the closing line and returns the exit status."""
    if counts == Counts():
        print("FAILED no test ran")
        counts = Counts(failed=1)
    if counts.skipped and os.environ.get("CI") == "true":
        print(f"FAILED {counts.skipped} skipped, and a skip is a failure when CI=true")
        counts = Counts(counts.passed, counts.failed + counts.skipped)
    print(counts, flush=True)
    return 1 if counts.failed else 0


def finish_unittest(result):
    for test, reason in result.skipped:
        print(f"skipped: {test}: {reason}")
    failed = len(result.failures) + len(result.errors) + len(result.unexpectedSuccesses)
    skipped = len(result.skipped) + len(result.expectedFailures)
    return finish(Counts(max(0, result.testsRun - failed - skipped), failed, skipped))


def main(command=None, argument=None):
    if command == "skip" and argument:
        print(f"skipped: {argument}")
        return finish(Counts(skipped=1))
    if command == "count" and argument:
        return finish(count(sys.stdin.buffer.read().decode(errors="replace"), int(argument)))
    return __doc__


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
