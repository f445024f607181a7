"""Counts test results and applies the rule for skips: reported to a user, a failure when CI=true.

usage: results.py skip REASON        report that a whole suite cannot run
       results.py count STATUS <LOG  print the closing line for a test framework's output
"""
import os
import re
import sys
from dataclasses import dataclass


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
