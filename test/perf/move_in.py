#!/usr/bin/env python3
"""Moving in with a large data folder of version 2: rate, memory, kills on the way, the pause of a cut-over.

usage: test/perf/move_in.py [--messages 10000000] [--kills 10]

The folder is made by old_data.c.  It is imported once while its "server" (a lock on its files) still runs and
writes: what clients would wait is the time from the end of that server to the new one's first answer.  Then once
more, with kill -9 at random moments.  Both must end with the same rows (data_sum.c).  Needs 1 kB of disk a message.
"""
import argparse
import contextlib
import fcntl
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "api"))
import server as srv  # noqa: E402

GROUP = 1000                                    # messages in each
MORE = GROUP // 100                             # come while it is followed
MEMORY, MEMORY_A_MESSAGE = 768 << 20, 16        # the bound that examples/move-in/README.md states


def make(folder, groups, *more):
    subprocess.run([ROOT / "build" / "test" / "perf" / "old_data", folder, str(groups), str(GROUP), *map(str, more)],
                   check=True)


class Import:
    """One run of the command; it is killed at the end of `with`."""
    most = 0                                    # resident bytes, of all runs

    def __init__(self, server, old, *args):
        self.log, self.code = server.root / "import.log", None
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([srv.PROGRAM, "import", "--config", server.config, "--from-v2", old, *args],
                                            stdout=log, stderr=log)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        if self.code is None:
            os.kill(self.process.pid, signal.SIGKILL)
            self.reap(0)

    def reap(self, flags):
        pid, status, usage = os.wait4(self.process.pid, flags)
        if pid:
            self.code = self.process.returncode = os.waitstatus_to_exitcode(status)
            Import.most = max(Import.most, usage.ru_maxrss * 1024)
        return pid

    def written(self):
        """Bytes, which tell how far it is however busy the machine."""
        with contextlib.suppress(OSError):
            return int(re.search(r"wchar: (\d+)", pathlib.Path("/proc/%d/io" % self.process.pid).read_text())[1])
        return 0

    def wait(self, condition=None):
        """For the condition, or without one for a good end."""
        end = time.monotonic() + 1800
        while time.monotonic() < end and not self.reap(os.WNOHANG):
            if condition and condition():
                return
            time.sleep(0.01)
        if condition or self.code != 0:
            sys.exit("import: exit code %s\n%s\n0 passed, 1 failed" % (self.code, self.log.read_text()[-2000:]))


def rows(server):
    """[messages, checksum]"""
    return subprocess.check_output([ROOT / "build" / "test" / "perf" / "data_sum", server.root / "data" / "data"],
                                   text=True).split()


def followed(server, old, groups):
    """The newest number that clients get after the cut-over."""
    with open(old / "db" / "wukongimdb" / "shard000" / "LOCK", "r+b") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        began = time.monotonic()
        with Import(server, old, "--follow") as run:
            run.wait(lambda: "in step" in run.log.read_text())
            seconds = time.monotonic() - began
            print("import: %.1f s, %d messages a second" % (seconds, groups * GROUP / seconds), flush=True)
            run.process.send_signal(signal.SIGSTOP)     # none of these is copied before the old server ends
            make(old, groups, MORE)
            lock.close()
            run.process.send_signal(signal.SIGCONT)
            began = time.monotonic()
            run.wait()
    copied = time.monotonic() - began
    _, got = server.start(wait=120).post("/channel/messagesync", {"login_uid": "u0-0", "enforce": False, "channel_id": "g0",
                                                                  "channel_type": 2, "limit": 1})
    print("cut-over with 1 %% new messages: %.1f s for the rest, clients are served after %.1f s" % (
        copied, time.monotonic() - began), flush=True)
    server.stop()
    return got["messages"][0]["message_seq"]


def killed(server, old, kills, messages):
    """A message is more than 250 bytes in the log alone, so all runs together leave something to do."""
    for n in range(kills):
        share = random.uniform(0.6, 1) * 250 * messages / kills
        with Import(server, old) as run:
            run.wait(lambda: run.written() > share)
        print("killed: %d" % (n + 1), end="\r" if sys.stdout.isatty() else "\n", flush=True)
    with Import(server, old) as run:
        run.wait()
    print("the last run:", *re.findall(r"\d+ messages were here already", run.log.read_text()), flush=True)


def main():
    p = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    p.add_argument("--messages", type=int, default=10000000)
    p.add_argument("--kills", type=int, default=10)
    args = p.parse_args()
    groups = max(1, args.messages // GROUP)
    with tempfile.TemporaryDirectory(prefix="wkim-move-in-") as folder:
        old = pathlib.Path(folder) / "old"
        make(old, groups)
        size = sum(f.stat().st_size for f in old.rglob("*") if f.is_file())
        print("%d messages in %d groups, %d MB" % (groups * GROUP, groups, size >> 20), flush=True)
        with contextlib.closing(srv.Server()) as server:
            newest, whole = followed(server, old, groups), rows(server)
        with contextlib.closing(srv.Server()) as server:
            killed(server, old, args.kills, groups * GROUP)
            again = rows(server)
    bound = MEMORY + MEMORY_A_MESSAGE * groups * GROUP
    checks = {"%s messages arrived" % whole[0]: int(whole[0]) == groups * (GROUP + MORE) and newest == GROUP + MORE,
              "the same rows after %d kills: %s, %s" % (args.kills, whole[1], again[1]): whole == again,
              "%d MiB of memory, the bound is %d" % (Import.most >> 20, bound >> 20): Import.most <= bound}
    for text, good in checks.items():
        print("ok    " if good else "FAILED", text)
    print("%d passed, %d failed" % (sum(checks.values()), len(checks) - sum(checks.values())))
    sys.exit(not all(checks.values()))


if __name__ == "__main__":
    srv.SHARDS = 0
    main()
