#!/usr/bin/env python3
"""A random operator follows the manual on one to five nodes, while faults hit one, several or all of them.

Each seed draws an installation and a few steps (procedures.py, accidents.py, mistakes.py), and checks rules.py on the way.
"""
import argparse
import collections
import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / folder) for folder in ("cluster", "fault")]
import three  # noqa: E402

# isort: split
import accidents  # noqa: E402, F401 (it registers its steps)
import advice  # noqa: E402
import mistakes  # noqa: E402, F401 (likewise)
import network  # noqa: E402
import procedures  # noqa: E402
from installation import Installation, Violation  # noqa: E402
from rules import Book  # noqa: E402

COUNTS = (1, 2, 2, 3, 3, 3, 3, 3, 4, 5)
UPGRADED_SHARE = 0.15


def operate(site: Installation, options: argparse.Namespace):
    count = site.rng.choice(COUNTS)
    upgrades = site.rng.random() < UPGRADED_SHARE and options.previous
    site.program = options.previous if upgrades else options.server
    procedures.install(site, options.nodes or count)
    book = Book(site)
    book.begin_chats()
    book.write(2)
    if upgrades:
        procedures.upgrade(site, book, options.server)
    for number in range(len(options.names) or options.steps):
        possible = {name: step.weight for name, step in procedures.STEPS.items() if step.applies(site)}
        if options.favour and number == 0:
            possible = {name: weight for name, weight in possible.items() if name in options.favour} or possible
        name = options.names[number] if options.names else site.rng.choices(list(possible), list(possible.values()))[0]
        if name not in possible:
            raise Violation(f"usage: {name} does not apply to this cluster")
        site.say(name)
        procedures.STEPS[name].run(site, book)
        advice.settle(site)
        book.check()
        book.write()
    book.check_lists()


def play(seed: int, options: argparse.Namespace) -> int:
    """Runs in a network and mount namespace of its own. The last line of its output is the result."""
    folder = pathlib.Path(options.folder)
    network.run("ip", "link", "set", "lo", "up")
    network.run("mount", "-t", "tmpfs", "none", str(folder))
    site = Installation(seed, folder, options.server)
    try:
        operate(site, options)
        for node in site.machines:
            if node.alive():
                node.kill()
            if problem := node.problem():
                raise Violation(f"crash: {node}: {problem}")
    except Violation as violation:
        kept = pathlib.Path(tempfile.mkdtemp(prefix=f"wkim-operator-{seed}-"))
        for node in site.machines:
            if node.alive():
                (node.root / "status.log").write_text(node.run("status").stdout)
        site.close()
        shutil.copytree(folder, kept, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.sock", "data.old*", "BALLAST"))
        print(f"logs and data: {kept}\n{' '.join(str(violation).split())[:900]}")
        return 1
    finally:
        site.close()
    return 0


def run_seed(seed: int) -> tuple[int, str, float]:
    """The exit code, the output and the CPU seconds of a seed."""
    with tempfile.TemporaryDirectory(prefix="wkim-operator-") as folder, tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(["unshare", "-nm", sys.executable, __file__, *sys.argv[1:],
                                    "--seeds", str(seed), "--folder", folder], stdout=output, stderr=output)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        return process.returncode, output.read(), usage.ru_utime + usage.ru_stime


def seed_list(text: str) -> list[int]:
    ranges = [[int(number) for number in part.split("-", 1)] for part in text.split(",")]
    return [seed for ends in ranges for seed in range(ends[0], ends[-1] + 1)]


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=seed_list, default=[1], help="such as 7, 1-200 or 3,9-12")
    parser.add_argument("--jobs", type=int, default=4, help="seeds that run at once")
    parser.add_argument("--steps", type=int, default=3, help="steps that each seed draws")
    parser.add_argument("--favour", type=lambda text: text.split(","), default=[], metavar="STEP,...", help="draw the first step from these")
    parser.add_argument("--nodes", type=int, choices=range(1, procedures.NODES_MAX + 1), help="nodes at the start")
    parser.add_argument("--server", type=os.path.abspath, default=three.srv.PROGRAM, help="the program under test")
    parser.add_argument("--previous", type=os.path.abspath, help="an earlier release, from which some seeds upgrade")
    parser.add_argument("--verbose", action="store_true", help="also show the steps of seeds that pass")
    parser.add_argument("--folder", help=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="STEP", help="in place of drawn ones: " + " ".join(procedures.STEPS))
    options = parser.parse_args()
    if unknown := {*options.names, *options.favour} - set(procedures.STEPS):
        parser.error(f"no such step: {' '.join(unknown)}")
    return options


def main() -> int:
    options = parse()
    if options.folder:
        return play(options.seeds[0], options)
    failures: collections.Counter[str] = collections.Counter()
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        runs = {pool.submit(run_seed, seed): seed for seed in options.seeds}
        for run in concurrent.futures.as_completed(runs):
            code, output, seconds = run.result()
            print(f"seed {runs[run]}: {'FAILED' if code else 'passed'}, {seconds:.1f} CPU-seconds")
            print(output if code or options.verbose else "", end="", flush=True)
            if code:
                failures[output.strip().rsplit("\n", 1)[-1].split(":")[0]] += 1
    if failures:
        print("broken:", ", ".join(f"{rule} {count}" for rule, count in failures.most_common()))
    print(f"{len(options.seeds) - failures.total()} passed, {failures.total()} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
