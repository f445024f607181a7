"""The folder and the buckets of file_model.py, as they look from outside the servers."""
import enum
import os
import pathlib
import sys
from typing import Any, Protocol

from releases import ROOT, Case, run, srv

# isort: split
from file_store import stored

sys.path.append(str(ROOT / "test/deploy"))
from test_backup_s3 import Seaweed

ID_BYTES = 98


class Harm(enum.Enum):
    FLIP = "a flipped bit"
    CUT = "a cut"
    REMOVAL = "a removal"
    LABEL = "a flipped bit in the label"


def harm_file(path: pathlib.Path, harm: Harm) -> None:
    """As a failing disk would: the times stay, and all hard links get the damage."""
    if harm is Harm.REMOVAL:
        path.unlink()
        return
    if harm is Harm.LABEL:
        path = path.with_suffix(".type")
    before, data = path.stat(), path.read_bytes()
    path.write_bytes(data[:-1] if harm is Harm.CUT else bytes([data[0] ^ 1]) + data[1:])
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


class Place(Protocol):
    settings: dict[str, Any]   # the section `files`

    def kept(self) -> set[str]:
        """The ids of which anything is left: bytes, a label, an old version or a delete marker."""

    def read(self, name: str) -> bytes: ...

    def write(self, name: str, data: bytes) -> None: ...


class Folder:
    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.settings: dict[str, Any] = {"dir": str(path)}

    def kept(self) -> set[str]:
        return {name.removesuffix(".type") for name in stored(self.path)}

    def read(self, name: str) -> bytes:
        return (self.path / name).read_bytes()

    def write(self, name: str, data: bytes) -> None:
        draft = self.path.with_name("draft")
        draft.write_bytes(data)
        draft.replace(self.path / name)


class Bucket:
    """It runs on a SeaweedFS that ends with the test."""

    def __init__(self, test: Case, has_versions: bool) -> None:
        self.has_versions, self.folder = has_versions, test.folder
        self.environment = test.environment = {"PATH": os.environ["PATH"]}
        Seaweed.start_s3(test)
        srv.eventually(lambda: self.rclone("mkdir s3:chat && rclone touch s3:chat/a && rclone delete s3:chat"), 180)
        if has_versions:
            self.rclone("backend versioning s3:chat Enabled")
        secret = self.environment["RCLONE_CONFIG_S3_SECRET_ACCESS_KEY"]
        self.settings: dict[str, Any] = {"s3": {"publicUrl": "http://127.0.0.1:8333", "bucket": "chat", "accessKey": "test", "secretKey": secret}}

    def rclone(self, words: str) -> str:
        return str(run("sh", "-c", f"rclone -q {words}", env=self.environment))

    def listed(self, flags: str) -> list[str]:
        return self.rclone(f"lsf -R --fast-list --files-only --exclude '/meta/**' {flags} s3:chat").split()

    def kept(self) -> set[str]:
        """rclone appends the time to the name of an old version."""
        return {name[:ID_BYTES] for name in self.listed("--s3-versions --s3-version-deleted" if self.has_versions else "")}

    def versions(self, name: str) -> list[bytes]:
        return [self.read(version, "--s3-versions") for version in self.listed("--s3-versions") if version.startswith(name)]

    def read(self, name: str, flags: str = "") -> bytes:
        self.rclone(f"cat {flags} s3:chat/{name} >{self.folder}/object")
        return (self.folder / "object").read_bytes()

    def write(self, name: str, data: bytes) -> None:
        (self.folder / "object").write_bytes(data)
        self.rclone(f"copyto --ignore-times {self.folder}/object s3:chat/{name}")

    def remove(self, name: str) -> None:
        self.rclone(f"deletefile s3:chat/{name}")
