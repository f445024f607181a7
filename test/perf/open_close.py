"""What an empty node costs beside nats-server with JetStream: the time to open and close it, and its idle threads.

Each side is a process that starts on a new folder, says that it is ready, and ends at SIGTERM.  The sides take turns."""
import argparse
import contextlib
import os
import pathlib
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

import machine

RATIO_TARGET, THREADS_TARGET = 2, 10


@contextlib.contextmanager
def running(command):
    """Yields the process once it is ready."""
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen([*command, folder], stderr=subprocess.PIPE, text=True) as process:
        try:
            for line in process.stderr:
                if line.startswith("warning"):
                    print(line, end="")
                if "Server is ready" in line:
                    break
            else:
                sys.exit(f"{command[0]} did not start")
            yield process
        finally:
            process.terminate()


def cpu_ms():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (usage.ru_utime + usage.ru_stime)


def measure(command):
    """Milliseconds to open, to close, for both, and of CPU time."""
    cpu, began = cpu_ms(), time.monotonic()
    with running(command) as process:
        ready = time.monotonic()
        process.terminate()
        process.wait()
        ended = time.monotonic()
    return 1000 * (ready - began), 1000 * (ended - ready), 1000 * (ended - began), cpu_ms() - cpu


def idle_threads(sides, seconds):
    with contextlib.ExitStack() as stack:
        processes = {side: stack.enter_context(running(command)) for side, command in sides.items()}
        time.sleep(seconds)
        return {side: len(os.listdir(f"/proc/{process.pid}/task")) for side, process in processes.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="empty_node.c, built")
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--idle", type=float, default=60, help="seconds before the threads are counted")
    args = parser.parse_args()
    nats = os.environ.get("NATS_SERVER") or shutil.which("nats-server") or "/usr/sbin/nats-server"
    sides = {"libwkim": [args.program], "nats": [nats, "--jetstream", "--addr", "127.0.0.1", "--port", "-1", "--store_dir"]}
    machine.describe(pathlib.Path(tempfile.gettempdir()))
    print(machine.first_line([nats, "--version"]))
    rounds = [{side: measure(command) for side, command in sides.items()} for _ in range(args.rounds)]
    threads = idle_threads(sides, args.idle)
    print(f"{'medians':10}{'open ms':>10}{'close ms':>10}{'both ms':>10}{'CPU ms':>10}{'threads':>10}")
    for side in sides:
        medians = map(statistics.median, zip(*(one[side] for one in rounds), strict=True))
        print(f"{side:10}" + "".join(f"{value:10.1f}" for value in medians) + f"{threads[side]:10}")
    wall, cpu = (statistics.median(one["libwkim"][i] / one["nats"][i] for one in rounds) for i in (2, 3))
    print(f"time: {wall:.1f} times that of NATS (target: at most {RATIO_TARGET}); CPU time: {cpu:.1f} times\n"
          f"threads after {args.idle:g} s: {threads['libwkim']} (target with one shard: at most {THREADS_TARGET})")


if __name__ == "__main__":
    main()
