"""What must hold before anything changes. No check writes."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
from pathlib import Path

from . import system
from .system import Failure

LISTENING = "0A"
# With storage.requireDataDir, this file lets a node begin in an empty data folder.
NEW_MARK = "NEW"


def machine() -> None:
    if os.getuid() != 0:
        raise Failure("run it as root")
    if not Path("/run/systemd/system").is_dir() or not shutil.which("apt-get"):
        raise Failure("it needs Debian or Ubuntu, running systemd. For containers, see docs/operations/docker.md")


def name_resolves(name: str) -> None:
    try:
        socket.getaddrinfo(name, 443)
    except socket.gaierror as error:
        raise Failure(f"the name {name} does not resolve ({error.strerror}). Point it at this machine") from None


def is_own_address(address: str) -> bool:
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.bind((address, 0))
        return True
    return False


def sockets_of(process: str) -> set[str]:
    found = set()
    with contextlib.suppress(OSError):
        for link in Path(f"/proc/{process}/fd").iterdir():
            with contextlib.suppress(OSError):
                found.add(os.readlink(link))
    return found


def ports_are_free(ports: list[int], service: str, advice: str = "") -> None:
    """Only `service` may listen on these ports."""
    tables = [system.read(Path("/proc/net", name)) or b"" for name in ("tcp", "tcp6")]
    rows = [line.split() for table in tables for line in table.decode().splitlines()[1:]]
    own = sockets_of(system.unit_property(service, "MainPID"))
    for row in rows:
        port, listener = int(row[1].rpartition(":")[2], 16), f"socket:[{row[9]}]"
        if row[3] == LISTENING and port in ports and listener not in own:
            holder = next((entry for entry in Path("/proc").glob("[0-9]*") if listener in sockets_of(entry.name)), None)
            program = (holder / "comm").read_text().strip() if holder else "another program"
            raise Failure(f"port {port} is in use by {program}, and {service} needs it. Stop that program{advice}")


def volume_is_there(folder: Path) -> None:
    if not folder.is_dir():
        raise Failure(f"there is no folder {folder}. Mount the volume there")
    is_mounted(folder)
    if os.statvfs(folder).f_flag & os.ST_RDONLY:
        raise Failure(f"{folder} is read-only")


def is_mounted(folder: Path) -> None:
    real = folder.resolve()
    for line in (system.read(Path("/etc/fstab")) or b"").decode(errors="replace").splitlines():
        fields = line.partition("#")[0].split()
        is_above = len(fields) > 1 and real.is_relative_to(fields[1])
        if is_above and system.attempt("mountpoint", "-q", fields[1]).returncode != 0:
            raise Failure(f"/etc/fstab has a volume for {fields[1]}, which is not mounted")


def on_one_disk(one: Path, other: Path) -> bool:
    devices = {next(path for path in (start, *start.parents) if path.exists()).stat().st_dev for start in (one, other)}
    return len(devices) == 1


def has_data(data_dir: Path) -> bool:
    return data_dir.is_dir() and any(entry.name != NEW_MARK for entry in data_dir.iterdir())


def has_entries(folder: Path) -> bool:
    return folder.is_dir() and any(folder.iterdir())
