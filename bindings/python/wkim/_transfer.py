"""Imports and exports data.  The library's calls block, cannot be interrupted, and run their callbacks on the calling thread."""
import ctypes
import dataclasses
import inspect
import os
import threading
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from . import _abi
from ._abi import ImportChanges, ImportCounts, ImportMissing
from ._library import LIB, Path, call, struct, terminated
from ._native import LOGGER, Native, Value, configuration

type Folders = Path | Iterable[Path]
type OnProgress = Callable[[ImportCounts], object]
type OnLeftOut = Callable[[str, str], object]
type OnMissing = Callable[[ImportMissing], object]
type Load = Callable[[Any], object]  # adds a service's file and variables to a C configuration
LEFT_OUT = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_char_p, ctypes.c_char_p)
PROGRESS = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p)
MISSING = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p)
LOGGED_CHARS = 300  # of a record that is left out


def _log_left_out(why: str, record: str) -> None:
    LOGGER.warning("%s: %s", why, record[:LOGGED_CHARS])


def _log_loss(chat: ImportMissing) -> None:
    if chat.deleted or chat.members_removed:
        LOGGER.warning("chat %r loses %d of %d messages and %d members", chat.channel_id, chat.deleted, chat.messages, chat.members_removed)


def _tell(callback: Callable[..., object], *arguments: object) -> None:
    try:
        callback(*arguments)
    except BaseException:  # it cannot pass through C
        LOGGER.exception("a callback of the import or export failed")


def _away_from_signals(work: Callable[[], object]) -> None:
    """On the main thread, Ctrl-C would be raised in a callback and be lost.  This way it is raised when the work has ended."""
    main = threading.main_thread()
    takes_signals = threading.current_thread() is main and main.is_alive()  # in an exit handler, no executor takes work
    if takes_signals:
        with ThreadPoolExecutor(1, "wkim-transfer") as executor:
            executor.submit(work).result()
    else:
        work()


def folder_list(folders: Folders) -> dict[str, Any]:
    """The members of the options that name the sources."""
    names = [terminated(folder) for folder in ([folders] if isinstance(folders, (str, bytes, os.PathLike)) else folders)]
    return {"dirs": (ctypes.c_char_p * len(names))(*names), "n_dirs": len(names)}


class NativeImport(Native):
    """A plain node, also for the data of a service.  The import starts it."""

    def __init__(self, owner: object, values: Mapping[str, Value], load: Load) -> None:
        self._load = load
        super().__init__(owner, values)

    def _create(self, config: Any) -> None:
        self._load(config)
        super()._create(config)
        self._prepare(self.address or 0)


class Transfer:
    """One import or export."""

    def __init__(self, values: Mapping[str, Value], load: Load, on_progress: OnProgress | None,
                 on_left_out: OnLeftOut | None) -> None:
        if any(map(inspect.iscoroutinefunction, (on_progress, on_left_out))):
            raise TypeError("on_progress and on_left_out run on the thread of the transfer: give plain functions, not `async def`")
        self._values, self._load = values, load
        self._on_progress, self._on_left_out = on_progress, on_left_out or _log_left_out
        self._callbacks = {"left_out": LEFT_OUT(self._left_out), "progress": PROGRESS(self._progress)}
        self._counts = struct(_abi.ImportCountsC)

    def _left_out(self, _: object, why: bytes, record: bytes) -> None:
        _tell(self._on_left_out, why.decode("utf-8", "replace"), record.decode("utf-8", "replace"))

    def _progress(self, _: object, counts: int) -> None:
        if self._on_progress is not None:
            _tell(self._on_progress, _abi.read_import_counts(counts))

    def _fill(self, out: Any, perform: Callable[[Any, Any], object], kind: Any, members: Mapping[str, Any]) -> int:
        callbacks = {name: ctypes.cast(callback, ctypes.c_void_p) for name, callback in self._callbacks.items()}
        Native.ever = True  # RocksDB has threads from now on
        options = struct(kind, **members, **callbacks)
        _away_from_signals(lambda: perform(ctypes.byref(options), ctypes.byref(out)))
        return ctypes.addressof(out)

    def _run(self, perform: Callable[[Any, Any], object], kind: Any, members: Mapping[str, Any]) -> ImportCounts:
        return _abi.read_import_counts(self._fill(self._counts, perform, kind, members))

    def continue_chats(self, dry_run: bool, on_missing: OnMissing | None, members: Mapping[str, Any]) -> ImportChanges:
        if inspect.iscoroutinefunction(on_missing):
            raise TypeError("on_missing runs on the thread of the transfer: give a plain function, not `async def`")
        self._callbacks["missing"] = MISSING(lambda _, chat: _tell(on_missing or _log_loss, _abi.read_import_missing(chat)))
        node, changes = NativeImport(self, self._values, self._load), struct(_abi.ImportChangesC)
        try:
            return _abi.read_import_changes(self._fill(
                changes, lambda options, out: node.call(LIB.wkim_import_continue, options, int(dry_run), out),
                _abi.ImportOptionsC, members))
        finally:
            node.close()

    def read(self, function: Any, dry_run: bool, members: Mapping[str, Any]) -> ImportCounts:
        if dry_run:
            return self._run(lambda *arguments: call(function, None, *arguments), _abi.ImportOptionsC, members)
        node = NativeImport(self, self._values, self._load)
        try:
            return self._run(lambda *arguments: node.call(function, *arguments), _abi.ImportOptionsC, members)
        finally:
            node.close()

    def write(self, members: Mapping[str, Any]) -> ImportCounts:
        with configuration(self._values) as config:
            self._load(config)
            files = struct(_abi.BackupFilesC)
            counts = self._run(lambda *arguments: call(LIB.wkim_export_bundle, *arguments), _abi.ExportOptionsC,
                               {**members, "data_dir": LIB.wkim_config_get(config, b"dataDir"),
                                "config": config, "files": ctypes.addressof(files)})
        return dataclasses.replace(counts, files=_abi.read_backup_files(ctypes.addressof(files)))
