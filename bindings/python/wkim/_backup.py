"""Backups without a node.  These calls block; in a loop that serves others use asyncio.to_thread."""
import contextlib
import ctypes
import dataclasses
import os
from typing import Any, Callable, Optional

from ._abi import Backup, BackupC, BackupFilesC, LeftOut, RemoteOptionsC, RestoreOptionsC, read_backup, read_backup_files
from ._library import LIB, Path, call, struct, terminated
from ._native import LOGGER, configuration
from ._transfer import _tell

type OnMissingFile = Callable[[str], object]
MISSING = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_char_p)
SKIP_SEQ_NONE = 2**64 - 1


def backup_of(reply: Any) -> Backup:
    return dataclasses.replace(read_backup(LIB.wkim_reply_backup(reply)), files=read_backup_files(LIB.wkim_reply_backup_files(reply)))


def warn_of_left_out(done: Backup, advice: str) -> Backup:
    """For programs that do not look at `files`."""
    if done.files and done.files.left_out == LeftOut.FOLDER:
        LOGGER.warning("the attachments are left out: %s", advice)
    elif done.files and done.files.left_out == LeftOut.BUCKET:
        LOGGER.warning("the attachments are left out, because they are in a bucket")
    if done.files and done.files.damaged:
        LOGGER.warning("%d attachments are damaged, and were left out", done.files.damaged)
    return done


def _read(function: Any, folder: Path, on_missing: Optional[OnMissingFile], **members: Any) -> Backup:
    damaged = MISSING(lambda _, file_id: LOGGER.warning("the backup's attachment %s is damaged", file_id.decode()))
    out, files = struct(BackupC), struct(BackupFilesC)
    missing = MISSING(lambda _, file_id: _tell(on_missing, file_id.decode())) if on_missing else None
    options = struct(RestoreOptionsC, dir=terminated(folder), files=ctypes.addressof(files), damaged=ctypes.cast(damaged, ctypes.c_void_p),
                     missing=ctypes.cast(missing, ctypes.c_void_p) if missing else None, **members)
    call(function, ctypes.byref(options), ctypes.byref(out))
    return dataclasses.replace(read_backup(ctypes.addressof(out)), files=read_backup_files(ctypes.addressof(files)))


def check_backup(folder: Path, *, on_missing: Optional[OnMissingFile] = None) -> Backup:
    """Reads a backup, and raises unless it can be restored.

    Attachments that messages carry and the backup lacks are no error: `files.missing` counts them, and on_missing gets each id.
    Nor are damaged ones: `files.damaged` counts them, and each is logged."""
    return _read(LIB.wkim_backup_check_with, folder, on_missing)


def _restore(folder: Path, files_dir: Optional[Path], on_missing: Optional[OnMissingFile], skip_seq: Optional[int], **members: Any) -> Backup:
    if skip_seq is not None:
        members["skip_seq"] = skip_seq or SKIP_SEQ_NONE
    with contextlib.ExitStack() as stack:
        if files_dir is not None:
            members["config"] = stack.enter_context(configuration({"files.dir": os.fsdecode(os.path.abspath(files_dir))}))
        done = warn_of_left_out(_read(LIB.wkim_restore, folder, on_missing, **members), "give files_dir to restore them")
    if done.files and done.files.missing and on_missing is None:
        LOGGER.warning("the backup lacks %d attachments that its messages carry", done.files.missing)
    return done


def restore(folder: Path, data_dir: Path, *, skip_seq: Optional[int] = None, files_dir: Optional[Path] = None,
            on_missing: Optional[OnMissingFile] = None, rehearsal: bool = False) -> Backup:
    """Makes a new data directory from a backup.  Data that are there are never overwritten (EEXIST).
    Every channel continues skip_seq sequence numbers later.  The default is a million or more, and 0 uses the lost numbers again.

    The backup's attachments go into files_dir, the folder that files.dir will name.  Without it, they are left out.
    on_missing is as for check_backup.  A rehearsal never deletes attachments, and sends no webhooks or notifications."""
    return _restore(folder, files_dir, on_missing, skip_seq=skip_seq, data_dir=terminated(data_dir), rehearsal=int(rehearsal))


def restore_online(folder: Path, url: str, *, token: str = "", skip_seq: Optional[int] = None, files_dir: Optional[Path] = None,
                   on_missing: Optional[OnMissingFile] = None, rehearsal: bool = False) -> Backup:
    """Restores into the running, empty cluster with this HTTP API and managerToken.  files_dir is its files.dir, as mounted here."""
    node, options = ctypes.c_void_p(), struct(RemoteOptionsC, urls=terminated(url), token=terminated(token))
    call(LIB.wkim_remote_new, ctypes.byref(node), ctypes.byref(options))
    try:
        return _restore(folder, files_dir, on_missing, skip_seq=skip_seq, node=node.value, rehearsal=int(rehearsal))
    finally:
        LIB.wkim_node_free(node)
