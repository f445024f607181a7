"""Controls slow_disk.c in one server."""

import contextlib
import mmap
import pathlib
from collections.abc import Iterator

BUILD = pathlib.Path(__file__).resolve().parents[2] / "build"


class SlowDisk:
    """Start the server with `environment`. The counts cover all table files, since a compaction may replace the old ones."""

    def __init__(self, folder: pathlib.Path, build: pathlib.Path = BUILD) -> None:
        library, path = build / "test/fault/slow_disk.so", folder / "slow-disk"
        if not library.exists():
            raise FileNotFoundError(f"{library} is missing: make it")
        path.write_bytes(bytes(mmap.PAGESIZE))
        with open(path, "r+b") as file:
            self.control = memoryview(mmap.mmap(file.fileno(), 0)).cast("Q")
        self.environment = {"LD_PRELOAD": str(library), "WKIM_SLOW_DISK": str(path)}

    @property
    def reads(self) -> int:
        return self.control[0]

    @property
    def shard_reads(self) -> int:
        return self.control[1]

    def reset_counts(self) -> None:
        self.control[0] = self.control[1] = 0

    def hold_compactions(self) -> None:
        """Keeps the old tables: a compaction can replace one between a prefetch and its read. Release before a stop."""
        self.control[3] = 1

    def release_compactions(self) -> None:
        self.control[3] = 0

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """No such read ends meanwhile."""
        self.control[2] = 1
        try:
            yield
        finally:
            self.control[2] = 0
