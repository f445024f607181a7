#!/usr/bin/env python3
"""Replaces the data of a stopped container with a backup, and keeps the old data beside it.
See docs/operations/docker.md.

The backup is verified before anything changes. From then on until the restore has succeeded, the server takes
no connections from outside its container. After a failure, repeat the command."""

import argparse
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

# The real programs, because the entry point has already chosen the user and the configuration.
SERVER, BACKUP = "/usr/bin/wkim-server", "/usr/bin/wkim-backup"
BACKUPS = Path("/backups")
# The entry point looks for this file in rootDir. It says CLEARED once the old data is safe, and whatever lies in
# dataDir after that is only the remains of an earlier attempt.
GATE, CLOSED, CLEARED = "RESTORE_PENDING", "closed\n", "cleared\n"
RESTORABLE = 0, 3  # With 3, the backup lacks attachments or has damaged ones, and the rest can be restored.
LAST_BACKUP = "LAST_BACKUP"  # This file in dataDir says when the newest good backup began, in Unix milliseconds.


class Failure(Exception):
    pass


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        raise Failure(f"{Path(command[0]).name} {command[1]} has failed")
    return done.stdout


def verify(backup: Path, *options: str) -> str:
    """Shows the report of check-backup while it comes, and returns it."""
    report = ""
    with subprocess.Popen([SERVER, "check-backup", backup, *options], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as check:
        for line in check.stdout or ():
            print(line, end="", file=sys.stderr)
            report += line
    if check.returncode not in RESTORABLE:
        raise Failure("wkim-server check-backup has failed")
    return report


def in_backups(name: str) -> Path:
    path = BACKUPS if name == "backups" else BACKUPS / name.removeprefix("./").removeprefix("backups/")
    if not path.exists():
        raise Failure(f"{path} does not exist in the container, which sees only the folder that is mounted at {BACKUPS}. "
                      "Name a backup in that folder, as backups/NAME")
    return path


def sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def fetch_from_restic(snapshot: str | None, folder: Path) -> None:
    """The attachments are in the next snapshot that the same job has made, if there are any."""
    snapshot = snapshot or output_of(BACKUP, "--newest", "--restic").strip()
    found = json.loads(output_of("restic", "snapshots", "--json", snapshot))
    if not found:
        raise Failure(f"restic has no snapshot {snapshot}")
    of_host = json.loads(output_of("restic", "snapshots", "--json", "--host", found[0]["hostname"]))
    later = of_host[[each["id"] for each in of_host].index(found[0]["id"]) + 1:]
    with (folder / "cluster.backup").open("wb") as file:
        subprocess.run(["restic", "dump", found[0]["id"], "wkim"], stdout=file, check=False)  # The check follows.
    if later and later[0]["paths"] != ["/wkim"]:
        output_of("restic", "restore", later[0]["id"], "--target", folder / "snapshot")
        (folder / "snapshot" / later[0]["paths"][0].lstrip("/")).rename(folder / "files")


class Restore:
    def __init__(self, args: argparse.Namespace) -> None:
        self.args = args
        self.config = [word for path in args.config for word in ("--config", path)]
        self.config += [word for setting in args.set for word in ("--set", setting)]
        lines = output_of(SERVER, "check-config", "-v", *self.config)
        self.settings: dict[str, str] = dict(re.findall(r"(?m)^([\w.]+): (.*?)(?:  # default)?$", lines))
        self.data = Path(self.settings["dataDir"])
        self.gate = Path(self.settings["rootDir"], GATE)
        self.fetched = (BACKUPS if BACKUPS.is_dir() else self.gate.parent) / ".restore-input"

    def files_from(self) -> list[str]:
        return ["--files-from", str(in_backups(self.args.files_from))] if self.args.files_from else []

    def has_data(self) -> bool:
        """What an earlier attempt has left in dataDir does not count."""
        if not self.data.is_dir() or (self.gate.exists() and self.gate.read_text() == CLEARED):
            return False
        return not {each.name for each in self.data.iterdir()} <= {"LOCK", "NEW"}

    def refuse_rehearsal_on_data(self) -> None:
        if self.args.rehearsal and (self.has_data() or any(self.data.parent.glob(f"{self.data.name}.old.*"))):
            raise Failure("this volume has data, and a rehearsal would replace it. Make the trial copy in a new volume, with "
                          "`docker run`, as docs/operations/docker.md#rehearse-a-restore shows")

    def last_backup(self) -> int:
        """When this node's cluster last began a good backup, in Unix seconds. It is 0 if that is unknown, or comes from a wrong clock."""
        try:
            seconds = int((self.data / LAST_BACKUP).read_text()) // 1000
        except (OSError, ValueError):
            return 0
        return seconds if 0 < seconds <= time.time() else 0

    def refuse_outdated(self, report: str) -> None:
        """A newer backup lies elsewhere, as on a disk that is not mounted."""
        last = datetime.fromtimestamp(max([self.last_backup(), *self.args.last_backup]), UTC)
        taken = datetime.fromisoformat(re.findall(r"slots as of (.*) UTC", report)[-1]).replace(tzinfo=UTC)
        if datetime.fromtimestamp(0, UTC) < taken < last:
            raise Failure(f"the newest backup here is from {taken:%F %T} UTC, but this server has made one at {last:%F %T} UTC. "
                          "Look for that one, as on a disk that is not mounted. To restore the older one, name it")

    def refuse_dropping_files(self, report: str) -> None:
        has_place = self.settings["files.dir"] or self.settings["files.s3.publicUrl"]
        has_files = re.search(r"(?m)^check-backup: (the backup lacks )?(\d+ attachments|the attachments in the bucket)", report)
        if has_files and not has_place and not self.args.no_files:
            raise Failure("the backup has attachments, but this server has neither files.dir nor a bucket. "
                          "Bring its settings back, or give --no-files to restore only the messages")

    def choose(self) -> tuple[Path, bool]:
        """Returns the backup, and whether the caller has named it. What comes from elsewhere is saved first, because it is read twice."""
        source: str | None = self.args.source
        if source == "-" or self.args.restic:
            shutil.rmtree(self.fetched, ignore_errors=True)
            self.fetched.mkdir(mode=0o700)
            if self.args.restic:
                fetch_from_restic(source, self.fetched)
            else:
                with (self.fetched / "cluster.backup").open("wb") as file:
                    shutil.copyfileobj(sys.stdin.buffer, file)
            return self.fetched, source not in (None, "latest")
        path = in_backups(source or "backups")
        if path == BACKUPS or any(path.glob("auto-*Z")):
            return Path(output_of(BACKUP, "--newest", path).removesuffix("\n")), False
        return path, True

    def check(self, *, is_cluster: bool) -> Path:
        if os.path.ismount(self.data):
            raise Failure(f"{self.data} is a mount point, so its data cannot be moved aside. Mount the folder above it")
        if not is_cluster and any(self.settings[f"cluster.{key}"].strip('[]"') for key in ("initNodes", "seed")):
            raise Failure("this is a node of a cluster, and all its nodes are restored together. With Compose, run restore.sh")
        self.refuse_rehearsal_on_data()
        backup, is_named = self.choose()
        report = verify(backup, *self.files_from())
        self.refuse_dropping_files(report)
        if not is_named:
            self.refuse_outdated(report)
        slots = re.findall(r"has all (\d+) slots", report)[-1]
        if is_cluster and slots != self.settings["cluster.slotCount"]:
            raise Failure(f"the backup has {slots} slots: set WK_CLUSTER_SLOTCOUNT to that on all nodes")
        return backup

    def set_gate(self, state: str) -> None:
        draft = self.gate.with_suffix(".new")
        with draft.open("w") as file:
            file.write(state)
            file.flush()
            os.fsync(file.fileno())
        draft.rename(self.gate)
        sync_folder(self.gate.parent)

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Holds the lock that a node takes."""
        self.data.mkdir(parents=True, exist_ok=True)
        with (self.data / "LOCK").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise Failure("the server still runs. Stop its container, and run this with `docker run --rm`") from None
            yield

    def clear(self) -> None:
        with self.stopped():
            self.refuse_rehearsal_on_data()
            if not self.has_data():
                self.set_gate(CLEARED)
                remains = self.data.with_name(".restore-remains")
                shutil.rmtree(remains, ignore_errors=True)
                shutil.rmtree(self.data.rename(remains))
                return
            self.set_gate(CLOSED)
            old = self.data.rename(self.data.with_name(f"{self.data.name}.old.{time.time_ns() // 1_000_000}"))
            sync_folder(old.parent)
            self.set_gate(CLEARED)
            print(f"wkim-restore: the old data is now in {old}", file=sys.stderr)

    def fill(self, backup: Path, *how: str) -> None:
        options = [*how, *self.files_from(), *self.config]
        options += [] if self.args.skip_seq is None else ["--skip-seq", str(self.args.skip_seq)]
        options += ["--no-files"] if self.args.no_files else []
        options += ["--rehearsal"] if self.args.rehearsal else []
        print(output_of(SERVER, "restore", backup, *options), end="")

    def open(self) -> None:
        self.gate.unlink(missing_ok=True)
        sync_folder(self.gate.parent)
        shutil.rmtree(self.fetched, ignore_errors=True)

    def run(self) -> None:
        step = self.args.step
        if step == "inspect":
            self.refuse_rehearsal_on_data()
            print(self.last_backup())
        elif step == "check":
            print(self.check(is_cluster=True))
        elif step == "clear":
            self.clear()
        elif step == "fill":
            self.fill(self.args.checked, "--online")
        elif step == "open":
            self.open()
        else:
            backup = self.check(is_cluster=False)
            self.clear()
            self.fill(backup)
            self.open()


def skip_count(text: str) -> int:
    if not 0 <= int(text) <= 1_000_000_000:
        raise ValueError(text)
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(prog="wkim-restore", description=__doc__, allow_abbrev=False)
    parser.add_argument("source", nargs="?", help="a backup in /backups, - for standard input, or a snapshot; default: the newest")
    parser.add_argument("--restic", action="store_true", help="take the backup from RESTIC_REPOSITORY")
    files = parser.add_mutually_exclusive_group()
    files.add_argument("--files-from", metavar="DIR", help="take the attachments from this folder")
    files.add_argument("--no-files", action="store_true", help="leave the attachments out")
    parser.add_argument("--skip-seq", type=skip_count, metavar="N", help="as for wkim-server restore")
    parser.add_argument("--rehearsal", action="store_true", help="make a trial copy, in a volume without data")
    parser.add_argument("-c", "--config", action="append", default=[], metavar="FILE")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    # examples/cluster/restore.sh takes the steps one by one, on several nodes.
    parser.add_argument("--step", choices=("inspect", "check", "clear", "fill", "open"), help=argparse.SUPPRESS)
    parser.add_argument("--checked", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--last-backup", type=int, action="append", default=[], help=argparse.SUPPRESS)
    try:
        Restore(parser.parse_args()).run()
    except (Failure, OSError) as error:
        print(f"wkim-restore: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
