"""Backups without a node.  These calls block; in a loop that serves others use asyncio.to_thread."""
from __future__ import annotations

import ctypes
from typing import Any

from ._abi import Backup, BackupC, read_backup
from ._library import LIB, Path, call, struct, terminated


def _read(function: Any, *paths: Path) -> Backup:
    out = struct(BackupC)
    call(function, *map(terminated, paths), ctypes.byref(out))
    return read_backup(ctypes.addressof(out))


def check_backup(folder: Path) -> Backup:
    """Reads a backup, and raises unless it can be restored."""
    return _read(LIB.wkim_backup_check, folder)


def restore(folder: Path, data_dir: Path) -> Backup:
    """Makes a new data directory from a backup.  Data that are there are never overwritten (EEXIST)."""
    return _read(LIB.wkim_backup_restore, folder, data_dir)
