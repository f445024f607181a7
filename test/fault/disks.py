"""Small disks for tests: a tmpfs, or a real file system on a loop device. Both need root.

WKIM_TEST_FS chooses the kind where a test does not. ext3 stands for file systems without fallocate.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

MIB = 1 << 20
KIND = os.environ.get("WKIM_TEST_FS", "tmpfs")
# The options of mkfs, and the MiB that the file system needs beyond the test's.
REAL = {"ext4": (["-m0", "-b4096"], 24), "ext3": (["-m0", "-b4096"], 24), "xfs": ([], 300), "btrfs": ([], 200)}


class NoDisk(unittest.SkipTest):
    pass


def run(*argv: str | pathlib.Path) -> None:
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        raise NoDisk(f"a small disk needs root and a free loop device: {done.stderr.strip()}")


class Disk:
    """A context in which `path` is a mounted disk with `size` free bytes. Padding takes the rest."""

    def __init__(self, path: pathlib.Path, size: int, kind: str = KIND) -> None:
        self.path, self.size, self.kind = path, size, kind

    def __enter__(self) -> "Disk":
        self.path.mkdir(parents=True, exist_ok=True)
        if self.kind == "tmpfs":
            run("mount", "-t", "tmpfs", "-o", f"size={self.size}", "none", self.path)
            return self
        options, overhead = REAL[self.kind]
        with tempfile.NamedTemporaryFile(prefix="wkim-disk-") as image:
            image.truncate(self.size * 9 // 8 + overhead * MIB)
            run(f"mkfs.{self.kind}", "-q", *options, image.name)
            run("mount", "-o", "loop", image.name, self.path)  # the unmount detaches the device
        with contextlib.ExitStack() as undo:
            undo.push(self)
            self.leave_free(self.size)
            undo.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        subprocess.run(["umount", "-l", self.path], check=True)

    def sync(self) -> None:
        subprocess.run(["sync", "-f", self.path], check=True)

    def free(self) -> int:
        return shutil.disk_usage(self.path).free

    def fullness(self) -> float:
        return 1 - self.free() / self.size

    def options(self) -> dict[str, dict[str, int]]:
        """The reserve that a node would take on a disk without the padding."""
        return {} if self.kind == "tmpfs" else {"storage": {"reserve": self.size // 20}}

    def leave_free(self, size: int) -> None:
        """Adds or removes padding. That is one file for each MiB, because btrfs frees only whole extents."""
        padding = self.path / "padding"
        padding.mkdir(exist_ok=True)
        self.sync()
        while self.free() < size:
            files = sorted(padding.iterdir())
            assert files, f"the disk is too small to have {size} bytes free"
            for file in files[(self.free() - size) // MIB:]:
                file.unlink()
            self.sync()
        number, excess = len(list(padding.iterdir())), self.free() - size
        for at in range(0, excess, MIB):
            with (padding / f"{number + at // MIB:05}").open("wb") as out:
                os.posix_fallocate(out.fileno(), 0, min(MIB, excess - at))
        self.sync()
