#!/usr/bin/env python3
"""Moves in a WuKongIM 3 cluster of three. A million messages may take ten minutes and 1 GiB.

The data is the recorded cluster of test/vectors/import-v3, with further groups of 1,000 messages, whose payloads
have 100 bytes and 2 kB in turn. It needs about 5 kB of disk for each message."""

import argparse
import os
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test/api"))
import server as srv  # noqa: E402

MILLION, SECONDS, MEBIBYTES = 1_000_000, 600, 1024


def measure(name: str, *command: str | Path) -> tuple[float, int]:
    """Returns the seconds that a command takes, and its highest resident memory in MiB."""
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{name} exited with {os.waitstatus_to_exitcode(status)}")
    seconds, memory = time.monotonic() - began, usage.ru_maxrss >> 10
    print(f"{name}: {seconds:.0f} s, {usage.ru_utime + usage.ru_stime:.0f} s of CPU, {memory} MiB", flush=True)
    return seconds, memory


def unread_in(node: srv.Server) -> int:
    unread, request = 0, {"uid": "reader", "limit": 200}
    while True:
        status, page = node.post("/conversation/list", request)
        assert status == 200, page
        unread += sum(chat["unread"] for chat in page["conversations"])
        if page["done"]:
            return unread
        request["cursor"] = page["next_cursor"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=MILLION)
    messages = parser.parse_args().messages
    with tempfile.TemporaryDirectory(prefix="wkim-move-") as name:
        work = Path(name)
        with tarfile.open(srv.VECTORS / "import-v3/cluster.tar.gz") as archive:
            archive.extractall(work, filter="data")
        folders = sorted(work.glob("node*"))
        measure("making the data", ROOT / "build/test/v3data", f"-grow={messages}", *folders)
        node = srv.Server({"compat": ["wukongim3"]}, preset={})
        try:
            steps = [
                measure("conversion", sys.executable, ROOT / "server/tools/from_v3.py", "data", *folders, "--out", work / "bundle"),
                measure("import", srv.PROGRAM, "import", "-c", node.config, work / "bundle"),
            ]
            node.start()
            arrived = unread_in(node)
        finally:
            node.close()
    seconds, memory = sum(step[0] for step in steps), max(step[1] for step in steps)
    allowed = SECONDS * max(messages / MILLION, 1)
    print(f"{arrived} of {messages} messages moved in within {seconds:.0f} s of {allowed:.0f}, and {memory} MiB of {MEBIBYTES}")
    has_passed = arrived == messages and seconds <= allowed and memory <= MEBIBYTES
    print(f"{int(has_passed)} passed, {int(not has_passed)} failed")
    return int(not has_passed)


if __name__ == "__main__":
    sys.exit(main())
