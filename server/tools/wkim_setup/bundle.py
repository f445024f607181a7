"""The tar file that carries settings to another machine: on the backup volume, or to a new node.

It has state.json, the files of the configuration's folder below config/, and other files below root/. It is only
ever read into memory, and the plan decides which of its files are written.
"""

from __future__ import annotations

import grp
import io
import pwd
import tarfile
import time
import zlib
from dataclasses import dataclass, field
from pathlib import Path

from . import system
from .layout import Layout
from .state import State


@dataclass
class File:
    content: bytes
    mode: int = 0o600
    group: str = "root"
    owner: str = "root"


@dataclass
class Bundle:
    state: State
    files: dict[Path, File] = field(default_factory=dict)
    # Contents that belong to no path, by name.
    extras: dict[str, bytes] = field(default_factory=dict)

    def add(self, path: Path) -> None:
        """Adds a file, or all files below a folder. Links are followed."""
        for file in sorted(path.rglob("*")) if path.is_dir() else [path]:
            if file.is_file() and not file.name.endswith(".draft"):
                found = file.stat()
                owner = next((user.pw_name for user in pwd.getpwall() if user.pw_uid == found.st_uid), "root")
                group = next((group.gr_name for group in grp.getgrall() if group.gr_gid == found.st_gid), "root")
                self.files[file] = File(file.read_bytes(), found.st_mode & 0o777, group, owner)

    def write(self, path: Path, layout: Layout) -> None:
        members = {name: File(content) for name, content in {"state.json": self.state.encode(), **self.extras}.items()}
        for source, file in self.files.items():
            if source.is_relative_to(layout.config_dir):
                members[f"config/{source.relative_to(layout.config_dir)}"] = file
            else:
                members[f"root{source}"] = file
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz") as archive:
            for name, file in members.items():
                info = tarfile.TarInfo(name)
                info.size, info.mtime = len(file.content), int(time.time())
                info.mode, info.uname, info.gname = file.mode, file.owner, file.group
                archive.addfile(info, io.BytesIO(file.content))
        system.write(path, packed.getvalue(), 0o600)


def read(path: Path, layout: Layout) -> Bundle:
    files, extras = {}, {}
    places = {"config": layout.config_dir, "root": Path("/")}
    try:
        # tarfile alone would stop before the checksum.
        with tarfile.open(fileobj=io.BytesIO(zlib.decompress(path.read_bytes(), wbits=31))) as archive:
            for info in archive:
                place, _, name = info.name.partition("/")
                stream = archive.extractfile(info) if info.isfile() else None
                if not stream or name.startswith("/") or ".." in name.split("/"):
                    raise tarfile.TarError(f"it has the unexpected entry {info.name}")
                if place in places:
                    files[places[place] / name] = File(stream.read(), info.mode & 0o777, info.gname, info.uname)
                else:
                    extras[info.name] = stream.read()
        if "state.json" not in extras or layout.config not in files:
            raise tarfile.TarError("it has no settings")
    except (tarfile.TarError, zlib.error) as error:
        raise system.Failure(f"{path} is damaged, or wkim-setup did not write it: {error}") from None
    return Bundle(State.decode(extras.pop("state.json"), path), files, extras)
