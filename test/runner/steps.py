"""Runs the make targets that test/suites.txt assigns to a run, and prints the time of each.

KEEP_GOING=1 goes on after a failed step. Steps start while those that run need fewer cores than the machine has,
or than STEP_CORES. The output of a running step is in build/logs. A step fails after STEP_SECONDS (one hour, or four
in a release run). A release run leaves out the steps that have passed on this commit, unless AGAIN=1.

A failed run ends with each failed test, its seed and the command that runs it again. Nothing is retried.
Each step has a mount namespace of its own, so its mounts end with it, even if it is killed.
"""
import argparse
import ctypes
import os
import re
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import table
from results import Counts, count, failed_tests, failure_note, failure_notes, finish, skip_notes
from table import Step

OWN_MOUNTS = ["unshare", "--mount", "--propagation", "private"]
PRCTL, PR_SET_CHILD_SUBREAPER = ctypes.CDLL(None).prctl, 36
NOTES_OF_A_STEP = 3  # one fault often fails many tests


@dataclass
class Job:
    step: Step
    log: Path
    process: subprocess.Popen[bytes]
    began: float
    watchdog: threading.Timer


def clean_commit() -> str:
    """HEAD, or "" if there is none or the tree differs from it."""
    try:
        if subprocess.check_output(["git", "status", "--porcelain"], stderr=subprocess.DEVNULL):
            return ""
        return subprocess.check_output(["git", "rev-parse", "HEAD"], text=True, stderr=subprocess.DEVNULL).strip()
    except (OSError, subprocess.CalledProcessError):
        return ""


def file_name(step: Step) -> str:
    return "-".join((step.run, step.target, *step.arguments))


def first_failure(output: str) -> list[str]:
    """Lines for the summary, since CI services often show only the end of a log."""
    found = re.search(r"^(FAILED|FAIL:|ERROR: |--- FAIL|not ok|\[  ERROR   \])", output, re.M)
    lines = output[found.start():].splitlines()[:12] if found else output.splitlines()[-12:]
    return ["    | " + line[:160] for line in lines]


def notes_of(step: Step, output: str) -> list[str]:
    """What the step's suites say about their failures, or else the step as a whole."""
    again = f"CI=true {step}" if os.environ.get("CI") == "true" else str(step)
    notes = failure_notes(output) or [failure_note([*failed_tests(output), str(step)][0], output, again)]
    more = len(notes) - NOTES_OF_A_STEP
    return notes[:NOTES_OF_A_STEP] + ([f"and {more} more in the log of {step}"] if more > 0 else [])


def can_have_own_mounts() -> bool:
    """Whoever may not create the namespace may not mount either."""
    return subprocess.run(["env", *OWN_MOUNTS, "true"], capture_output=True, check=False).returncode == 0


def adopt_orphans() -> None:
    """Runs in a step's make, which then reaps processes that outlive their parents, such as Chromium's helpers.

    Only the CPU time of a reaped process counts as the step's.
    """
    PRCTL(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def process_tree(pid: int) -> dict[int, str]:
    """The command lines of a process and its descendants, parents first."""
    found = {}
    with suppress(OSError):  # the process has ended
        found[pid] = Path(f"/proc/{pid}/cmdline").read_text(errors="replace").replace("\0", " ")
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            for child in children.read_text().split():
                found |= process_tree(int(child))
    return found


def end_overdue(pid: int, log: Path, seconds: int) -> None:
    """Ends a step that hangs, and lists its processes in its log, the innermost first."""
    processes = process_tree(pid)
    with log.open("a") as output:
        print(f"\nFAILED: the step did not end within {seconds} s. These processes were running:",
              *(command[:300] for command in reversed(processes.values())), sep="\n", file=output)
    for each in processes:
        with suppress(OSError):
            os.kill(each, signal.SIGKILL)


class Run:
    def __init__(self, steps: list[Step], cores: int, seconds: int, commit: str) -> None:
        """With a commit, it records the steps that pass."""
        self.steps, self.cores, self.seconds, self.commit = steps, cores, seconds, commit
        self.running: dict[int, Job] = {}
        self.ended: dict[Step, Counts] = {}
        self.summary: dict[Step, str] = {}
        self.notes: list[str] = []
        self.prefix = OWN_MOUNTS if can_have_own_mounts() else []

    def record(self, step: Step) -> Path:
        return Path("build/passed", self.commit, file_name(step))

    def resume(self) -> None:
        for step in self.steps:
            if self.commit and self.record(step).exists():
                self.ended[step] = count(self.record(step).read_text(), 0)
                self.summary[step] = f"{'passed earlier':27} {step}"

    def can_start(self, step: Step) -> bool:
        running = [job.step for job in self.running.values()]
        above = [other for other in self.steps[:self.steps.index(step)] if other not in self.ended]
        if step in running or step in self.ended:
            return False
        if any(other.mode == "alone" or other.target in step.after for other in above):
            return False
        if step.mode == "alone":
            return all(other.mode == "idle" for other in above)
        if step.mode != "own" and any(other.mode == step.mode for other in running):
            return False
        # The host steps follow each other, so a pause between two of them would lengthen the whole run.
        return step.mode != "own" or sum(other.cores for other in running if other.mode != "idle") < self.cores

    def start(self, step: Step) -> None:
        log = Path("build/logs", file_name(step) + ".log")
        log.parent.mkdir(parents=True, exist_ok=True)
        if self.commit:
            self.record(step).unlink(missing_ok=True)
        print(f"==== {step} starts (output in {log})", flush=True)
        with log.open("w") as output:
            process = subprocess.Popen([*self.prefix, "make", "--no-print-directory", step.target, *step.arguments],
                                       stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                       preexec_fn=adopt_orphans)  # noqa: PLW1509 - the other threads only sleep
        watchdog = threading.Timer(self.seconds, end_overdue, (process.pid, log, self.seconds))
        watchdog.daemon = True
        watchdog.start()
        self.running[process.pid] = Job(step, log, process, time.monotonic(), watchdog)

    def wait_for_one(self) -> None:
        pid, status, usage = os.wait4(-1, 0)
        job = self.running.pop(pid, None)
        if not job:  # inherited from the shell that became this process
            return
        job.watchdog.cancel()
        job.watchdog.join()  # one that has fired first ends all processes of the step
        job.process.returncode = os.waitstatus_to_exitcode(status)
        output = job.log.read_text(errors="replace")
        reports = re.search(r"^\d+ passed, \d+ failed", output, re.M)
        counts = count(output, status) if status or reports else Counts(passed=0 if job.step.prepares else 1)
        line = (f"{counts.label} {time.monotonic() - job.began:5.0f} s {usage.ru_utime + usage.ru_stime:5.0f} s CPU  "
                f"{job.step}" + (f" ({counts})" if reports else ""))
        self.ended[job.step] = counts
        if self.commit and counts.passed and not counts.failed and self.commit == clean_commit():
            self.record(job.step).parent.mkdir(parents=True, exist_ok=True)
            self.record(job.step).write_text(f"{counts}\n")
        failures = first_failure(output) if counts.failed else []
        self.notes += notes_of(job.step, output) if counts.failed else []
        self.summary[job.step] = "\n".join([line, *dict.fromkeys(skip_notes(output)), *failures])
        print(f"==== {job.step}\n{output}==== {line}", flush=True)

    def total(self) -> Counts:
        return sum(self.ended.values(), Counts())

    def complete(self, keep_going: bool) -> int:
        began = time.monotonic()
        while True:
            for step in self.steps:
                if (keep_going or not self.total().failed) and self.can_start(step):
                    self.start(step)
            if not self.running:
                break
            self.wait_for_one()
        used = os.times()
        print("==== summary", *(self.summary.get(step, f"{'not run':27} {step}") for step in self.steps), sep="\n")
        print(f"total  {time.monotonic() - began:5.0f} s {used.children_user + used.children_system:5.0f} s CPU")
        for note in self.notes:
            print(note)
        return finish(self.total()) if self.total() != Counts() else 0


def positive_setting(name: str, default: int) -> int:
    value = os.environ.get(name) or str(default)
    if not value.isdecimal() or int(value) < 1:
        raise ValueError(f"{name} must be a positive number, not {value}")
    return int(value)


def part_of(text: str) -> tuple[int, int]:
    number, _, parts = text.partition("/")
    if not (number.isdecimal() and parts.isdecimal() and 1 <= int(number) <= int(parts)):
        raise argparse.ArgumentTypeError(f"expected a part and the number of parts, such as 2/4, not {text}")
    return int(number), int(parts)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("run", choices=table.RUNS)
    parser.add_argument("target", nargs="*", help="run only these steps, one at a time")
    parser.add_argument("--part", type=part_of, metavar="K/N", help="run the share of machine K, of N machines")
    arguments = parser.parse_intermixed_args()
    try:
        steps = table.of_run(table.read(Path()), arguments.run)
        cores = positive_setting("STEP_CORES", len(os.sched_getaffinity(0)))
        seconds = positive_setting("STEP_SECONDS", 4 * 3600 if arguments.run == "release" else 3600)
    except ValueError as error:
        parser.error(str(error))
    if arguments.part:
        steps = table.part(steps, *arguments.part)
    known = [step.target for step in steps]
    for target in arguments.target:
        if target not in known:
            parser.error(f"{target} is not a step of {arguments.run}; these are: {' '.join(known)}")
    if arguments.target:
        steps = [replace(step, mode="alone") for step in steps if step.target in arguments.target]
    if not steps:
        parser.error(f"{table.TABLE} has no step for {arguments.run}")
    run = Run(steps, cores, seconds, clean_commit() if arguments.run == "release" else "")
    if os.environ.get("AGAIN") != "1":
        run.resume()
    return run.complete(os.environ.get("KEEP_GOING") == "1")


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
