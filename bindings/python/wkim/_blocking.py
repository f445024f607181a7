"""Calls and events for threads: each call waits for its answer on a queue that it has for itself."""
import contextlib
import inspect
import queue
import threading
import time
from typing import Any, Callable, Iterator, Mapping, Optional, Sequence, Union

from . import _closing, _native
from ._abi import AdmitKind, Err, HookTarget, Offer, Sent
from ._admit import Admission, Decision, Verdict
from ._batch import Batch, Outgoing
from ._hooks import Hooks, Request
from ._library import LIB, Error, call, check
from ._native import Backlog, Event, Native, Pump, Queue, Value

type Handler = Callable[[Offer], Verdict]
type Hook[T] = Callable[[T], object]
# Threads of each handler; logins have their own, so that they cannot hold up messages.
WORKERS = 16
EDITS = 0  # the line of edits and other calls in a user's name, beside those of each AdmitKind
OFFERED = {"wkim_message_edit", "wkim_message_send", "wkim_profile_set", "wkim_group_change", "wkim_event_put"}
Lock, sleep, current = threading.Lock, time.sleep, threading.current_thread
_worker = threading.local()  # `line`: on a thread that decides on edits


@contextlib.contextmanager
def repeating(function: Callable[[], None], seconds: float) -> Iterator[None]:
    """Calls the function at this interval, on a thread of its own, while the block runs."""
    def repeat() -> None:
        while not ended.wait(seconds):
            function()

    ended = threading.Event()
    threading.Thread(target=repeat, name="wkim-repeat", daemon=True).start()
    try:
        yield
    finally:
        ended.set()


def uninterrupted[T](result: T) -> T:
    """Nothing cancels a thread."""
    return result


class Caller:
    """Starts a node, and gives each call its answer.  Used by any number of threads."""

    def __init__(self, values: Mapping[str, Value], admission: Admission, hooks: Hooks) -> None:
        self._values, self._admission, self.__hooks = values, admission, hooks
        self._native: Optional[Native] = None
        self._last: Optional[Native] = None  # also while it ends
        self._idle: list[Queue] = []
        self._streams: list[Events] = []
        _native.OF_PROCESS.add(self)
        if any(map(inspect.iscoroutinefunction, [*admission.handlers.values(), *hooks.functions])):
            raise TypeError("wkim.sync.Node takes plain functions as handlers; `async def` is for wkim.Node")

    def _start(self, timeout: float) -> None:
        """After a failure the caller stops the node."""
        self.__attach().start(timeout)

    def _start_unready(self) -> None:
        """As _start, but returns once the node runs."""
        self.__attach().begin()

    def __attach(self) -> Native:
        self._streams = []
        self._native = self._last = native = self._new_native()
        if self._admission.handlers:
            _serve_offers(native, self._admission)
        _serve_hooks(native, self.__hooks)
        return native

    def _open_remote(self) -> None:
        """Gives a remote node a C node in this process, unless it has one."""
        if self._native is None:
            self._start(0)

    def _stop(self) -> None:
        native, streams = self._last, self._streams
        if native is not None and (_closing.has_work(native, streams) or self.__hooks.events or self.__hooks.pushes):
            _closing.mark_closer(native, streams, current())
            try:
                last_events = _closing.LastEvents(native, streams, native.prepare_stop())
                while last_events.pending():
                    time.sleep(_closing.PAUSE_S)
            finally:  # also after Ctrl-C
                self.__close(native, streams)
        else:
            self.__close(native, streams)

    def __close(self, native: Optional[Native], streams: list[Events]) -> None:
        if native is self._last:  # else another thread has closed it and started the next one
            self._native, self._idle = None, []
        if native is not None:
            native.close()
            if native.quiet:  # else this has interrupted another close, which goes on
                for stream in list(streams):
                    stream._node_stopped()

    def _new_native(self) -> Native:
        return Native(self, self._values)

    def _disown(self) -> None:
        for stream in self._streams:
            stream._queue = None
        self._native, self._last, self._idle, self._streams = None, None, [], []

    def _aside(self, function: Callable[..., object], *arguments: Any) -> Any:
        return function(*arguments)

    def _slow_call(self, function: Any, *arguments: Any) -> None:
        self._running().call(function, *arguments)

    def _running(self) -> Native:
        native = self._native
        if native is None:
            raise _native.stopped()
        return native

    def _call[T](self, read: Callable[[int], T], function: Any, *arguments: Any) -> T:
        idle, node = self._idle, self._running()
        answers = _borrow(idle)
        line = _stand_in(node) if function.__name__ in OFFERED else None
        try:
            answers.tag += 1
            with node:
                call(function, node.address, *arguments, answers.address, answers.tag)
            while True:
                reply = answers.wait()
                if reply is None:
                    continue
                if LIB.wkim_reply_tag(reply) == answers.tag:
                    return _native.answer(reply, read)
                LIB.wkim_reply_free(reply)  # of a call that an exception ended
        finally:
            idle.append(answers)
            if line is not None:
                line.put(None)

    def _send_many(self, messages: Sequence[Outgoing], enforce: bool) -> list[Union[Sent, Error]]:
        idle, node = self._idle, self._running()
        answers = _borrow(idle)
        line = _stand_in(node) if enforce else None
        try:
            with node:
                batch = Batch(node, answers, messages, enforce)
                while not batch.done:
                    if batch.step():
                        answers.ready()
            return batch.results
        finally:
            idle.append(answers)
            if line is not None:
                line.put(None)


def _stand_in(node: Native) -> Optional[queue.SimpleQueue[Optional[Decision]]]:
    """A call may be offered to the very threads that wait for it, so one more serves their line until it gets None."""
    line: Optional[queue.SimpleQueue[Optional[Decision]]] = getattr(_worker, "line", None)
    if line is not None:
        _start_deciding(node, line, True)
    return line


def _borrow(idle: list[Queue]) -> Queue:
    try:
        return idle.pop()
    except IndexError:
        return Queue()


def _serve_offers(node: Native, admission: Admission) -> None:
    """Runs the handlers on threads of our own: an executor takes no work once the main thread has returned.
    Nobody waits for their end, since a handler may close the node."""
    lines: dict[int, queue.SimpleQueue[Optional[Decision]]] = {kind: queue.SimpleQueue() for kind in admission.handlers}
    if AdmitKind.SEND in lines:  # a handler of messages may wait for an edit
        lines[EDITS] = queue.SimpleQueue()

    def hand_over(reply: int) -> None:
        decision = Decision(admission, offers, reply)
        offer = decision.offer
        lines[EDITS if offer.kind == AdmitKind.SEND and not offer.conn_id else offer.kind].put(decision)

    def end() -> None:
        for line in [*lines.values()] * WORKERS:
            line.put(None)

    pump = Pump("wkim-offers", hand_over, end)
    offers = pump.queue
    admission.register(node, offers)
    node.run(pump)
    for kind in [*lines] * WORKERS:
        _start_deciding(node, lines[kind], kind == EDITS)


def _start_deciding(node: Native, line: queue.SimpleQueue[Optional[Decision]], edits: bool) -> None:
    threading.Thread(target=_decide, args=(node, line, edits), name="wkim-handler", daemon=True).start()


def _decide(node: Native, line: queue.SimpleQueue[Optional[Decision]], edits: bool) -> None:
    _worker.line = line if edits else None
    while (decision := line.get()) is not None:
        try:
            if node.address is None:
                continue
            if time.monotonic() > decision.deadline:
                raise TimeoutError("all %d threads of the handler were busy for admit_timeout" % WORKERS)
            decision.answer(decision.handler(decision.offer))
        except BaseException:
            decision.report()
        finally:
            decision.drop()


def _serve_hooks(node: Native, hooks: Hooks) -> None:
    """The data source has its own threads: a hook may send a message that waits for it.  So has push."""
    kinds = {HookTarget.MAIN: hooks.events, HookTarget.DATASOURCE: hooks.questions, HookTarget.PUSH: hooks.pushes}
    lines: dict[int, queue.SimpleQueue[Optional[Request]]] = {
        target: queue.SimpleQueue() for target, handlers in kinds.items() if handlers}

    def end() -> None:
        for line in [*lines.values()] * WORKERS:
            line.put(None)

    hooks.register(node, lambda request: lines[request.target].put(request), end)
    for line in [*lines.values()] * WORKERS:
        threading.Thread(target=_handle, args=(line,), name="wkim-hook", daemon=True).start()


def _handle(line: queue.SimpleQueue[Optional[Request]]) -> None:
    while (request := line.get()) is not None:
        try:
            request.answer(request.run())
        except BaseException as error:
            request.fail(error)


class Events(Backlog):
    """Events of a node since this object was made.  One thread reads, until the node has stopped and none is left."""

    def __init__(self, caller: Caller, mask: int, limit: int, keep: Callable[[Event], bool]) -> None:
        super().__init__(caller._running(), keep)
        self._caller = caller  # a node runs while somebody has its events
        self._streams = caller._streams
        self._reading = threading.Lock()
        self._queue = events = Queue()
        with self._node, self._node.lock:
            if self._streams:
                raise Error(Err.EEXIST, "events of this node are being read already: close() the first reader")
            check(LIB.wkim_node_events(self._node.address, events.address, mask, limit))
            self._streams.append(self)
        if self._node.closed:
            self.close()

    def _ordered(self) -> None:
        """A thread fetches its events itself, so _next notes it."""

    def _next(self) -> Optional[Event]:
        """None: there are no more."""
        self._asks += 1
        try:
            self._asked_by(current())
            return self.__wait()
        finally:
            self._asks -= 1

    def __wait(self) -> Optional[Event]:
        while self._queue is not None:
            with self._reading:
                events, complete = self._queue, self._complete
                if events is not None and not complete:
                    events.ready()
                taken, found = (False, None) if events is None else self._take(events)
            if found is not None:
                return found
            if complete and not taken:
                self._queue = None
        return None

    def _node_stopped(self) -> None:
        events = self._queue
        super()._node_stopped()
        if events is not None:
            events.wake()

    def close(self) -> None:
        """Stops reading; a loop over these events ends.  Any thread, or a signal handler."""
        self._discard()
        events, self._queue = self._queue, None
        if events is not None:
            with contextlib.suppress(Error, ValueError), self._node, self._node.lock:
                self._streams.remove(self)
                LIB.wkim_node_events(self._node.address, None, 0, 0)
            events.wake()
