"""Describes the machine that a benchmark runs on, and how busy it is."""

import os
import pathlib
import platform
import re
import statistics
import subprocess
import time
from typing import Any

from programs import ROOT, read


def first_line(command: list[str]) -> str:
    try:
        out = subprocess.run(command, capture_output=True, text=True, timeout=10).stdout
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return out.splitlines()[0].strip() if out else ""


def sync_us(folder: pathlib.Path) -> float:
    """Median time of a 4 KiB append and fdatasync, which every acknowledgement waits for."""
    times, path = [], folder / "sync"
    with open(path, "ab", buffering=0) as file:
        for _ in range(100):
            began = time.perf_counter()
            file.write(b"x" * 4096)
            os.fdatasync(file)
            times.append(time.perf_counter() - began)
    path.unlink()
    return statistics.median(times) * 1e6


def describe(folder: pathlib.Path) -> dict[str, Any]:
    """Prints and returns the hardware, the file system of `folder` and the commit."""
    cpus = re.findall(r"model name\s*: (.*)", read("/proc/cpuinfo"))
    git = ["git", "-C", str(ROOT)]
    changed = " with changes" if first_line([*git, "status", "--porcelain"]) else ""
    about = {
        "cpu": cpus[0] if cpus else platform.machine(),
        "cores": os.cpu_count(),
        "memory_gib": round(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30, 1),
        "kernel": platform.release(),
        "file_system": first_line(["findmnt", "-n", "-o", "FSTYPE,OPTIONS", "-T", str(folder)]),
        "sync_us": round(sync_us(folder)),
        "commit": first_line([*git, "rev-parse", "--short", "HEAD"]) + changed,
        "date": time.strftime("%Y-%m-%d %H:%M:%S %z"),
        "load_average": os.getloadavg()[0],
    }
    print("machine  {cpu}, {cores} cores, {memory_gib} GiB, Linux {kernel}\n"
          "disk     {file_system}; 4 KiB append and fdatasync: {sync_us} µs\n"
          "started  {date} at commit {commit}, load average {load_average:.2f}\n".format(**about), flush=True)
    return about


class Others:
    """Counts the CPU time of other programs. Our child processes count as ours once they have ended."""

    def __init__(self) -> None:
        self.began, self.before = time.monotonic(), self.cpu_s()

    @staticmethod
    def cpu_s() -> float:
        user, nice, system, _idle, _iowait, irq, softirq, steal = map(int, read("/proc/stat").split()[1:9])
        return (user + nice + system + irq + softirq + steal) / os.sysconf("SC_CLK_TCK") - sum(os.times()[:4])

    def cores(self) -> float:
        """The average since this object was created."""
        return max(0.0, self.cpu_s() - self.before) / (time.monotonic() - self.began)


def number(value: float) -> str:
    """At least three significant digits, without an exponent."""
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2 if value >= 1 else 3}f}"
