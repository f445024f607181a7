"""Reads the data of a stopped node or a backup."""
import ctypes
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from . import _abi
from ._abi import ChannelType, Err, Message, Record, StoreChannel, StoreConversation, StoreInfo, StoreKind, StoreMember
from ._library import LIB, Error, Path, call, put, terminated
from ._native import OF_PROCESS, Native


def _close(store: ctypes.c_void_p, cursors: set[int | None], lock: threading.RLock) -> None:
    with lock:
        while cursors:
            LIB.wkim_store_cursor_close(cursors.pop())
        LIB.wkim_store_close(store)


class Reader:
    """Iterates over a data folder or a backup in constant memory, without a node and without changing it.

        with wkim.Reader("data") as reader:
            for message in reader.messages():
                print(message.text)

    Each method gives all items, or those of one id.  Channel ids are as stored: "a@b" for a person chat.
    The calls block.  scratch_dir (default: $TMPDIR) needs room for the unpacked backup or the node's log.
    """

    def __init__(self, folder: Path, *, scratch_dir: Path | None = None) -> None:
        self._store = ctypes.c_void_p()
        self._cursors: set[int | None] = set()
        self._lock = threading.RLock()
        Native.ever = True  # RocksDB has threads from now on
        call(LIB.wkim_store_open, ctypes.byref(self._store), terminated(folder),
             None if scratch_dir is None else terminated(scratch_dir))
        self._close = weakref.finalize(self, _close, self._store, self._cursors, self._lock)
        self.info: StoreInfo = _abi.read_store_info(LIB.wkim_store_get_info(self._store))
        OF_PROCESS.add(self)

    def _disown(self) -> None:
        self._close.detach()
        self._cursors, self._lock = set(), threading.RLock()

    def close(self) -> None:
        """Releases the folder.  Unfinished iterators raise ESTOPPED."""
        self._close()

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(self, function: Any, *arguments: Any) -> int:
        if not self._close.alive:
            raise Error(Err.ESTOPPED, "the reader is closed")
        return call(function, *arguments)

    def _items[T](self, kind: StoreKind, name: str, channel_type: int, get: Any, read: Callable[[int], T]) -> Iterator[T]:
        cursor = ctypes.c_void_p()
        with self._lock:
            self._call(LIB.wkim_store_cursor_open, ctypes.byref(cursor), self._store, kind, put(name), channel_type)
            self._cursors.add(cursor.value)
        try:
            while True:
                with self._lock:
                    if not self._call(LIB.wkim_store_cursor_next, cursor):
                        return
                    item = read(get(cursor))
                yield item
        finally:
            with self._lock:
                if cursor.value in self._cursors:
                    self._cursors.remove(cursor.value)
                    LIB.wkim_store_cursor_close(cursor)

    def channels(self, channel_id: str = "", *, channel_type: int = ChannelType.GROUP) -> Iterator[StoreChannel]:
        return self._items(StoreKind.CHANNELS, channel_id, channel_type, LIB.wkim_store_cursor_channel,
                           _abi.read_store_channel)

    def members(self, channel_id: str = "", *, channel_type: int = ChannelType.GROUP) -> Iterator[StoreMember]:
        return self._items(StoreKind.MEMBERS, channel_id, channel_type, LIB.wkim_store_cursor_member,
                           _abi.read_store_member)

    def messages(self, channel_id: str = "", *, channel_type: int = ChannelType.GROUP) -> Iterator[Message]:
        return self._items(StoreKind.MESSAGES, channel_id, channel_type, LIB.wkim_store_cursor_message,
                           _abi.read_message)

    def users(self) -> Iterator[str]:
        """The uids that were ever given a token."""
        return self._items(StoreKind.USERS, "", 0, LIB.wkim_store_cursor_user, lambda at: _abi.read_store_user(at).uid)

    def conversations(self, uid: str = "") -> Iterator[StoreConversation]:
        return self._items(StoreKind.CONVERSATIONS, uid, 0, LIB.wkim_store_cursor_conversation,
                           _abi.read_store_conversation)

    def records(self, partition: str = "") -> Iterator[Record]:
        return self._items(StoreKind.RECORDS, partition, 0, LIB.wkim_store_cursor_record, _abi.read_record)
