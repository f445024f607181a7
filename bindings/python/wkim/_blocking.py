"""Calls and events for threads: each call waits for its answer on a queue that it has for itself."""
from __future__ import annotations

import queue
import threading
from typing import Any, Callable, Iterable, Mapping, Optional, Sequence, TypeVar, Union

from . import _native
from ._abi import Err, Sent
from ._batch import Batch, Outgoing
from ._library import LIB, Error, call, check
from ._native import Event, Native, Queue, Value

T = TypeVar("T")


class Caller:
    """Starts a node, and gives each call its answer.  Used by any number of threads."""

    def __init__(self, values: Mapping[str, Value]) -> None:
        self._values = values
        self._native: Optional[Native] = None
        self._free: queue.SimpleQueue[Queue] = queue.SimpleQueue()
        self._made = 0
        self._lock = threading.Lock()
        self._streams: list[Events] = []

    def _start(self, listen: Iterable[str], timeout: float) -> list[str]:
        native = Native(self._values)
        native.start(timeout)
        self._native = native
        try:
            return [native.listen(address) for address in listen]
        except BaseException:
            self._stop()
            raise

    def _stop(self) -> None:
        with self._lock:
            native, self._native = self._native, None
        if native is None:
            return
        native.stop()
        for stream in list(self._streams):
            stream.close()
        # Who is inside a call has its queue, and gives it back before the node is freed.
        for _ in range(self._made):
            self._free.get().free()
        self._made = 0
        native.free()

    def _borrow(self) -> Queue:
        try:
            return self._free.get_nowait()
        except queue.Empty:
            with self._lock:
                self._running()
                self._made += 1
                return Queue()

    def _running(self) -> Native:
        native = self._native
        if native is None:
            raise Error(Err.ESTOPPED, "the node does not run: use it inside `with`")
        return native

    def _call(self, read: Callable[[int], T], function: Any, *arguments: Any) -> T:
        answers = self._borrow()
        try:
            node = self._running()
            answers.tag += 1
            call(function, node.address, *arguments, answers.address, answers.tag)
            while True:
                reply = answers.wait()
                if reply is None:
                    continue
                if LIB.wkim_reply_tag(reply) == answers.tag:
                    return _native.answer(reply, read)
                LIB.wkim_reply_free(reply)  # of a call that an exception ended
        finally:
            self._free.put(answers)

    def _send_many(self, messages: Sequence[Outgoing]) -> list[Union[Sent, Error]]:
        answers = self._borrow()
        try:
            batch = Batch(self._running(), answers, messages)
            while not batch.done:
                if batch.step():
                    answers.ready()
            return batch.results
        finally:
            self._free.put(answers)


class Events:
    """Events of a node since this object was made.  One thread reads; it ends when the node stops."""

    def __init__(self, caller: Caller, mask: int, limit: int, keep: Callable[[Event], bool]) -> None:
        node = caller._running()
        with caller._lock:
            if caller._streams:
                raise Error(Err.EEXIST, "events of this node are being read already: close() the first reader")
            caller._streams.append(self)
        self._caller, self._keep = caller, keep
        self._queue = Queue()
        self._reading = threading.Lock()
        self._closed = False
        self._node = node
        check(LIB.wkim_node_events(node.address, self._queue.address, mask, limit))

    def _next(self) -> Optional[Event]:
        """None: there are no more."""
        with self._reading:
            while not self._closed:
                reply = self._queue.wait()
                if reply is not None:
                    found = _native.event(reply)
                    if self._keep(found):
                        return found
        return None

    def close(self) -> None:
        """Stops reading; a loop over these events ends.  Any thread."""
        with self._caller._lock:
            if self._closed:
                return
            self._closed = True
            self._caller._streams.remove(self)
        LIB.wkim_queue_wake(self._queue.address)
        LIB.wkim_node_events(self._node.address, None, 0, 0)
        with self._reading:
            self._queue.free()
