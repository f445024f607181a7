"""Lets a program answer its last events before its node is closed.

The library first closes the clients and hands over the node's slots, and calls keep working.  close() then tells it what the
program is doing, and waits for as long as wkim_node_stop_waits says.  Only the events that exist at that moment count, since the
program's own sends may cause more without end, and a task or thread that is itself closing the node never counts.

A reader that no longer asks for events may have passed the last one to work that we cannot see, however it has ended.  It is
reported as GONE.  Only a reader that comes back for more is IDLE."""
import contextlib
import math
import select
import time
from collections.abc import Collection, Iterable, Iterator
from typing import Any

from ._abi import ReaderState
from ._native import Backlog, Native

PAUSE_S = 0.005


@contextlib.contextmanager
def answering(native: Native, writer: Any) -> Iterator[None]:
    """This thread or task writes an answer while the block runs."""
    key = object()
    native.writers[key] = writer
    try:
        yield
    finally:
        native.writers.pop(key, None)


def mark_closer(native: Native, readers: Iterable[Backlog], closer: Any) -> None:
    """This thread or task is about to wait in close(), so it can neither read nor write."""
    for reader in list(readers):
        reader._closes |= reader._reader is not None and reader._reader() is closer
    for key, writer in native.writers.copy().items():
        if writer is closer:
            native.writers.pop(key, None)


def has_work(native: Native, readers: Collection[Backlog]) -> bool:
    """Whether the program may still want to answer an event."""
    return bool(readers or native.writers) or native.given_at > -math.inf


class LastEvents:
    """Make it once Native.prepare_stop has returned `count`."""

    def __init__(self, native: Native, readers: Iterable[Backlog], count: int) -> None:
        self._native = native
        self._reader = reader = next(iter(readers), None)
        self._last = count + (reader._taken if reader else 0)
        self._active_at = time.monotonic()
        self._finished = False

    def pending(self) -> bool:
        """Whether close() should wait on."""
        native, now = self._native, time.monotonic()
        state = self._reader_state()
        if native.stop_waits(ReaderState.BUSY if native.writers else state, max(0, now - self._active_at)):
            return True
        earlier_at = self._reader._earlier_at if self._reader else -math.inf
        return earlier_at > -math.inf and native.stop_waits(ReaderState.GONE, now - earlier_at)

    def _reader_state(self) -> ReaderState:
        native, reader = self._native, self._reader
        if reader is None or reader._has_ended():
            self._active_at = native.given_at
            return ReaderState.GONE if native.given_at > -math.inf else ReaderState.NONE
        if self._finished:
            return _finished_state(reader)
        waiting, busy = _has_events(reader), reader._busy  # in this order: `busy` is set before an event is taken
        if reader._taken - busy > self._last or not (busy or waiting):
            self._finished, self._active_at = True, native.given_at
            return _finished_state(reader)
        if busy and reader._reader_lives():
            self._active_at = time.monotonic()
            return ReaderState.BUSY
        self._active_at = max(self._active_at, native.given_at) if waiting else native.given_at
        return ReaderState.AWAY


def _finished_state(reader: Backlog) -> ReaderState:
    """A task or thread can outlive its loop, if it catches the cancellation or the exception that ended a read."""
    still_reads = reader._asks or reader._busy
    return ReaderState.IDLE if still_reads else ReaderState.GONE


def _has_events(reader: Backlog) -> bool:
    events, poll = reader._queue, select.poll()
    if events is None:
        return False
    poll.register(events.fd, select.POLLIN)
    return bool(poll.poll(0))
