"""Servers that each have a small disk and share a calendar, and what can be measured on them."""

import collections
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test" / folder) for folder in ("api", "cluster", "fault")]
import load
import receiver
import server as srv
import three
from disks import Disk

MIB, DAY = 1 << 20, 86400
LOG_BYTES, SEGMENT_BYTES = 4 * MIB, MIB
WAIT_S = 90
TOKEN = "the-token-of-the-ageing-test"
IDLE_S = 2  # two intervals of the retention worker


def table_names() -> dict[int, str]:
    rows = re.findall(r"WK_TABLE_(\w+) = (\d+),", (ROOT / "lib/store/key.h").read_text())
    rows += re.findall(r"^IM_TABLE\((\w+), (\d+)", (ROOT / "lib/im/tables.def").read_text(), re.MULTILINE)
    return {int(number): name for name, number in rows}


def accepts(setting: str) -> bool:
    """Older releases lack some keys."""
    command = [srv.PROGRAM, "check-config", "--config", "/dev/null", "--set", setting]
    return subprocess.run(command, capture_output=True, timeout=WAIT_S).returncode == 0


def metrics(node: srv.Server) -> dict[str, float]:
    """Those without labels."""
    status, text = node.call("GET", "/metrics", port="manager", timeout=WAIT_S)
    assert status == 200, text
    return {name: float(value) for name, value in re.findall(r"\n(\w+) (\S+)", text)}


def disk_of(node: srv.Server) -> pathlib.Path:
    return pathlib.Path(node.options["rootDir"])


def writes_tables(node: srv.Server) -> bool:
    now = metrics(node)
    return bool(now["db_flush_num_in_progress"] or now["db_compact_num_in_progress"])


def file_bytes(node: srv.Server) -> collections.Counter[str]:
    found = collections.Counter(tables=0, log=0, other=0)
    for path in disk_of(node).rglob("*"):
        if path.parent.name == "padding":
            continue
        kind = "tables" if path.suffix in (".sst", ".blob") else "log" if path.parent.name == "log" else "other"
        with contextlib.suppress(FileNotFoundError):
            found[kind] += path.stat().st_blocks * 512
    return found


def count_rows(node: srv.Server) -> collections.Counter[str]:
    """By table. The node must be stopped."""
    folder, names = next(disk_of(node).glob("**/state")).parent, table_names()
    done = subprocess.run([ROOT / "build/test/perf/data_rows", folder], capture_output=True, text=True, timeout=WAIT_S)
    assert done.returncode == 0, done.stderr
    return collections.Counter({names.get(int(table), table): int(rows)
                                for table, rows in map(str.split, done.stdout.splitlines())})


class Nodes:
    def __init__(self, cleanup: contextlib.ExitStack, count: int, shards: int, disk_bytes: int, max_age_s: int) -> None:
        self.folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="wkim-ageing-")))
        self.calendar = load.Faults(self.folder)
        back_end = receiver.Endpoint(lambda *_: (200, {}, b"{}"))
        cleanup.callback(back_end.close)
        options = {
            "cluster": {"slotCount": load.SLOTS}, "limits": {"shards": shards}, "whitelistOffOfPerson": True,
            "storage": {"segmentSize": SEGMENT_BYTES, "logSize": LOG_BYTES, "memtableSize": MIB, "cacheSize": 2 * MIB},
            "retention": {"on": True, "maxAge": f"{max_age_s}s", "scanInterval": "1s", "clockStepDelay": 0},
            "webhook": {"httpAddr": back_end.url, "focusEvents": ["msg.notify", "msg.report", "group.change"]},
            "search": {"on": True}, "managerToken": TOKEN}
        if accepts("retention.forgetAfter=6d"):
            options["retention"]["forgetAfter"] = "6d"
        each = [{"root": self.folder / f"node{i + 1}", "environment": self.calendar.environment, "token": TOKEN}
                for i in range(count)]
        disks = [cleanup.enter_context(Disk(one["root"] / "data", disk_bytes)) for one in each]
        options = srv.merged(options, disks[0].options())
        self.server = three.Cluster(options, each=each) if count > 1 else srv.Server(options, **each[0])
        self.all = self.server.nodes if count > 1 else [self.server]
        cleanup.callback(self.server.close)
        self.disks = dict(zip(self.all, disks, strict=True))
        self.server.start()

    def fullness(self, node: srv.Server) -> float:
        return self.disks[node].fullness()

    def call(self, path: str, body: Any = None) -> Any:
        """Repeats a request whose outcome is unknown, as a back-end does. Sends do not use it."""
        def answered() -> tuple[int, Any]:
            status, answer = self.server.call("GET" if body is None else "POST", path, body, timeout=WAIT_S,
                                              port="manager" if path.startswith("/manager") else "http")
            assert status != 503, f"{path}: {answer}"
            return status, answer

        status, answer = srv.eventually(answered, 30)
        assert status < 300, f"{path}: {status} {answer}"
        return answer

    def set_day(self, day: int) -> None:
        self.calendar.step_clock(day * DAY)

    def wait_for_clocks(self) -> None:
        srv.wait_for(lambda: all(abs(metrics(node)["wkim_clock_offset_seconds"]) < 60 for node in self.all),
                     WAIT_S, "the nodes to accept the date")

    @contextlib.contextmanager
    def stopped(self, node: srv.Server) -> Any:
        assert node.stop() == 0, node.tail()
        yield
        node.start(WAIT_S)
        srv.wait_for(lambda: node.call("GET", "/readyz")[0] == 200, WAIT_S, "a restarted node")

    def wait_for_background_work(self) -> None:
        """A real week leaves time for it. On a busy machine, compactions get hardly any CPU."""
        for node in self.all:
            srv.wait_for(lambda node=node: not (metrics(node)["wkim_retention_erasing_slots"] or writes_tables(node)),
                         4 * WAIT_S, "removals and compactions to end")

    def allow_time_to_reclaim(self) -> None:
        """A day's traffic takes less time here than one compaction, and a node up to 5 s to flush its deletions."""
        def has_room(node: srv.Server) -> bool:
            return self.fullness(node) < 0.8 or (not writes_tables(node) and self.fullness(node) < 0.87)

        with contextlib.suppress(AssertionError):  # if space does not return, a send will be refused
            srv.wait_for(lambda: all(map(has_room, self.all)), 20)

    def idle_rows(self) -> int:
        """The rows that all nodes read in IDLE_S."""
        def total() -> float:
            return sum(metrics(node)["wkim_store_rows_read_total"] for node in self.all)

        before = total()
        time.sleep(IDLE_S)
        return int(total() - before)

    def back_up(self, node: srv.Server) -> None:
        """Streams a backup to another disk, and verifies it."""
        def run(*words: Any, **streams: Any) -> None:
            done = subprocess.run([srv.PROGRAM, *words], stderr=subprocess.PIPE, timeout=WAIT_S, **streams)
            assert done.returncode == 0, f"{words[0]}: {done.stderr.decode()}"

        with tempfile.TemporaryFile(dir=self.folder) as file:
            run("backup", "-", "--config", node.config, stdout=file)
            file.seek(0)
            run("check-backup", "-", stdin=file, stdout=subprocess.DEVNULL)

    def copy_to(self, target: pathlib.Path) -> None:
        """Stops the nodes. The copy needs nothing of this run: see the README."""
        for node in self.all:
            assert node.stop() == 0, node.tail()
        shutil.copytree(self.folder, target)
        shutil.copy(load.SHIM, target)
        for node in self.all:
            options = {key: value for key, value in node.options.items() if key != "webhook"}
            text = json.dumps(options, indent=1).replace(str(node.root), ".")
            (target / node.root.name / node.config.name).write_text(text)
