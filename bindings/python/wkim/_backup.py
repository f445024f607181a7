"""Backups without a node.  These calls block; in a loop that serves others use asyncio.to_thread."""
from __future__ import annotations

import ctypes
from typing import Any

from ._abi import Backup, BackupC, RemoteOptionsC, RestoreOptionsC, read_backup
from ._library import LIB, Path, call, struct, terminated


def _read(function: Any, *paths: Path) -> Backup:
    out = struct(BackupC)
    call(function, *map(terminated, paths), ctypes.byref(out))
    return read_backup(ctypes.addressof(out))


def check_backup(folder: Path) -> Backup:
    """Reads a backup, and raises unless it can be restored."""
    return _read(LIB.wkim_backup_check, folder)


def _restore(folder: Path, skip_seq: int, **target: Any) -> Backup:
    options, out = struct(RestoreOptionsC, dir=terminated(folder), skip_seq=skip_seq, **target), struct(BackupC)
    call(LIB.wkim_restore, ctypes.byref(options), ctypes.byref(out))
    return read_backup(ctypes.addressof(out))


def restore(folder: Path, data_dir: Path, *, skip_seq: int = 0) -> Backup:
    """Makes a new data directory from a backup.  Data that are there are never overwritten (EEXIST).
    Every channel continues skip_seq sequence numbers later."""
    return _restore(folder, skip_seq, data_dir=terminated(data_dir))


def restore_online(folder: Path, url: str, *, token: str = "", skip_seq: int = 0) -> Backup:
    """Restores into the running, empty cluster with this HTTP API and managerToken."""
    node, options = ctypes.c_void_p(), struct(RemoteOptionsC, urls=terminated(url), token=terminated(token))
    call(LIB.wkim_remote_new, ctypes.byref(node), ctypes.byref(options))
    try:
        return _restore(folder, skip_seq, node=node.value)
    finally:
        LIB.wkim_node_free(node)
