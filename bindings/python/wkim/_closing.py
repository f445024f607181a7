"""Lets a program answer its last events before its node is closed.

The library first closes the clients and hands over the node's slots, and calls keep working.  close() then waits for the
reader of events.  It waits only for the events that exist at that moment, since the program's own sends may cause more without
end, and it never waits for a reader that is itself closing the node."""
from __future__ import annotations

import select
import time
from typing import Any, Iterable, Optional

from ._native import STOP_MS, Backlog, Native

PAUSE_S = 0.005
ANSWER_S = 1  # calls work for so long after the last event, which may have been passed to another task
PATIENCE_S = 2  # a reader that has no event and takes none for so long has left
RESERVE_S = 0.15 * STOP_MS / 1000  # of the time limit, for the rest of the stop


def mark_closer(readers: Iterable[Backlog], closer: Any) -> None:
    """This thread or task is about to wait in close(), so it cannot read."""
    for reader in list(readers):
        reader._closes |= reader._reader is not None and reader._reader() is closer


class LastEvents:
    """Make it once Native.prepare_stop has returned `count`."""

    def __init__(self, native: Native, readers: Iterable[Backlog], count: int) -> None:
        self._native = native
        self._reader = reader = next(iter(readers), None)
        self._last = count + (reader._taken if reader else 0)
        self._began = time.monotonic()
        self._until: Optional[float] = None

    def pending(self) -> bool:
        """Whether close() should wait on."""
        reader, now = self._reader, time.monotonic()
        if reader is None or reader._reader is None or reader._closes or self._native.closed:
            return False
        if now >= self._native.stop_deadline - RESERVE_S:
            return False
        if self._until is None:
            waiting = not reader._forsaken and _has_events(reader)  # before `busy`, which is set before an event is taken
            busy = reader._busy and not reader._forsaken and reader._queue is not None and reader._reader_lives()
            if reader._taken - busy <= self._last and (busy or waiting):
                if busy:
                    self._began = now
                return now < max(self._began, reader._given_at) + PATIENCE_S
            self._until = reader._given_at + ANSWER_S
        return now < self._until


def _has_events(reader: Backlog) -> bool:
    events, poll = reader._queue, select.poll()
    if events is None:
        return False
    poll.register(events.fd, select.POLLIN)
    return bool(poll.poll(0))
