"""Calls and events for threads: each call waits for its answer on a queue that it has for itself."""
from __future__ import annotations

import inspect
import queue
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Mapping, Optional, Sequence, TypeVar, Union

from . import _native
from ._abi import Err, Offer, Sent
from ._admit import Admission, Decision, Verdict
from ._batch import Batch, Outgoing
from ._library import LIB, Error, call, check
from ._native import Event, Native, Queue, Value

T = TypeVar("T")
Handler = Callable[[Offer], Verdict]
# Threads of each handler; logins have their own, so that they cannot hold up messages.
WORKERS = 16


class Caller:
    """Starts a node, and gives each call its answer.  Used by any number of threads."""

    def __init__(self, values: Mapping[str, Value], admission: Admission) -> None:
        self._values, self._admission = values, admission
        self._native: Optional[Native] = None
        self._free: queue.SimpleQueue[Queue] = queue.SimpleQueue()
        self._made = 0
        self._lock = threading.Lock()
        self._streams: list[Events] = []
        self._ending = threading.RLock()
        if any(map(inspect.iscoroutinefunction, admission.handlers.values())):
            raise TypeError("wkim.sync.Node takes plain functions as handlers; `async def` is for wkim.Node")

    def _start(self, timeout: float) -> None:
        """After a failure the caller stops the node."""
        native = Native(self._values)
        self._offers = Offers(self._admission)
        self._native = native
        self._admission.register(native, self._offers.queue)
        native.start(timeout)

    def _stop(self) -> None:
        with self._ending:
            with self._lock:
                native, self._native = self._native, None
            if native is not None:
                self._end(native)

    def _end(self, native: Native) -> None:
        native.stop()
        self._offers.close()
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
                made = Queue()
                self._made += 1
                return made

    def _slow_call(self, function: Any, *arguments: Any) -> None:
        self._running().call(function, *arguments)

    def _running(self) -> Native:
        native = self._native
        if native is None:
            raise _native.stopped()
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


class Offers:
    """Hands offers to the threads that run the handlers."""

    def __init__(self, admission: Admission) -> None:
        self._admission = admission
        self.queue = Queue()
        self._closed = False
        self._thread = threading.Thread(target=self._run, name="wkim-offers", daemon=True)
        if admission.handlers:
            self._thread.start()

    def _run(self) -> None:
        pools = {kind: ThreadPoolExecutor(WORKERS, "wkim-handler") for kind in self._admission.handlers}
        while not self._closed:
            reply = self.queue.wait()
            if reply is not None:
                decision = Decision(self._admission, reply)
                pools[decision.offer.kind].submit(self._decide, decision).add_done_callback(decision.drop)
        for pool in pools.values():
            pool.shutdown(wait=False, cancel_futures=True)  # it may be a handler that closes the node

    @staticmethod
    def _decide(decision: Decision) -> None:
        try:
            if time.monotonic() > decision.deadline:
                raise TimeoutError("all %d threads of the handler were busy for admit_timeout" % WORKERS)
            decision.answer(decision.handler(decision.offer))
        except BaseException:
            decision.report()

    def close(self) -> None:
        self._closed = True
        LIB.wkim_queue_wake(self.queue.address)
        if self._admission.handlers:
            self._thread.join()
        self.queue.free()


class Events:
    """Events of a node since this object was made.  One thread reads; it ends when the node stops."""

    def __init__(self, caller: Caller, mask: int, limit: int, keep: Callable[[Event], bool]) -> None:
        self._caller, self._keep = caller, keep
        self._reading = threading.Lock()
        self._closed = False
        with caller._lock:
            self._node = caller._running()
            if caller._streams:
                raise Error(Err.EEXIST, "events of this node are being read already: close() the first reader")
            self._queue = Queue()
            check(LIB.wkim_node_events(self._node.address, self._queue.address, mask, limit))
            caller._streams.append(self)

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
            LIB.wkim_node_events(self._node.address, None, 0, 0)
            self._caller._streams.remove(self)
        LIB.wkim_queue_wake(self._queue.address)
        with self._reading:
            self._queue.free()
