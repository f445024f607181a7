"""What the asyncio node and the synchronous one share: the C node and its queues."""
import contextlib
import ctypes
import logging
import math
import os
import select
import threading
import time
import traceback
import weakref
from typing import Any, Callable, Iterable, Iterator, Mapping, Optional, Union

from . import _abi
from ._abi import Err, ReplyKind
from ._library import LIB, Error, Missing, call, check, reply_error, terminated

type Value = str | int | bool | Iterable[str]
type Event = _abi.Message | _abi.Presence | _abi.Change
STOP_MS = 10000
# A start waits this long before it looks for signals and for a stop again.
LOOK_MS = 50
# The end of a node waits this long for its last lines: a handler may wait for who ends it.
LAST_LINES_S = 1
LOGGER = logging.getLogger("wkim")
LEVELS = {_abi.LogLevel.DEBUG: logging.DEBUG, _abi.LogLevel.INFO: logging.INFO,
          _abi.LogLevel.WARN: logging.WARNING, _abi.LogLevel.ERROR: logging.ERROR}
# What holds something of the library.  A forked child shares the descriptors, and must touch nothing.
OF_PROCESS: weakref.WeakSet[Any] = weakref.WeakSet()


def _forked() -> None:
    for inherited in list(OF_PROCESS):
        inherited._disown()
    if Native.ever and hasattr(LIBC, "on_exit"):
        # RocksDB's destructors would wait for threads that a child lacks: it ends once Python has cleaned up.
        LIBC.on_exit(LIBC._exit, None)


if not isinstance(LIB, Missing):  # Windows has neither
    LIBC = ctypes.CDLL(None)
    os.register_at_fork(after_in_child=_forked)


class Queue:
    """Answers or events of a node.  One thread at a time takes them.  Freed at the latest when nobody has it."""

    def __init__(self) -> None:
        address = ctypes.c_void_p()
        check(LIB.wkim_queue_new(ctypes.byref(address)))
        self.address = address.value
        self.fd: int = LIB.wkim_queue_fd(self.address)
        self.tag = 0
        self._reply = ctypes.c_void_p()
        self._out = ctypes.byref(self._reply)
        self.free = weakref.finalize(self, LIB.wkim_queue_free, self.address)
        self.free.atexit = False  # daemon threads may still wait here
        OF_PROCESS.add(self)

    def _disown(self) -> None:
        self.free.detach()
        self.address = None

    def take(self) -> Optional[int]:
        """The oldest reply, to be freed by the caller, or None."""
        return self._reply.value if self.address and LIB.wkim_queue_next(self.address, self._out, 0) == 0 else None

    def rest(self) -> Iterator[int]:
        """As take until there is none, also while another thread takes."""
        reply = ctypes.c_void_p()
        while self.address and LIB.wkim_queue_next(self.address, ctypes.byref(reply), 0) == 0:
            yield reply.value or 0

    def ready(self) -> None:
        """Waits until there is something to take.  Python handles signals meanwhile."""
        poll = select.poll()
        poll.register(self.fd, select.POLLIN)
        poll.poll()

    def wait(self) -> Optional[int]:
        """As take, but waits; None when somebody woke the queue."""
        self.ready()
        return self.take()

    def wake(self) -> None:
        LIB.wkim_queue_wake(self.address)


class Pump(threading.Thread):
    """A thread that gives the replies of its queue to `each`, which frees them."""

    def __init__(self, name: str, each: Callable[[int], None], then: Callable[[], None] = lambda: None) -> None:
        super().__init__(name=name, daemon=True)
        self.queue, self._each, self._then = Queue(), each, then

    def run(self) -> None:
        """Ends when the queue was woken and is empty."""
        while (reply := self.queue.wait()) is not None:
            self._each(reply)
        self._then()


class Log:
    """Lines go to `logging` on a thread that is not the node's, so that handlers may wait and call the node."""

    def __init__(self) -> None:
        self._dropped = 0

    def write(self, reply: int) -> None:
        line = _abi.read_log_line(LIB.wkim_reply_log(reply))
        LIB.wkim_reply_free(reply)
        lost, self._dropped = line.dropped - self._dropped, max(line.dropped, self._dropped)
        try:
            if lost > 0:
                LOGGER.warning("%d lines were dropped: the handlers of the log are too slow", lost)
            LOGGER.log(LEVELS[_abi.LogLevel(line.level)], "%s %s %s", line.room, line.event,
                       line.fields.encode("utf-8", "surrogateescape").decode("utf-8", "replace"))
        except Exception:
            traceback.print_exc()


def answer[T](reply: int, read: Callable[[int], T]) -> T:
    """The value of an answer, or its error.  Frees it."""
    try:
        error = reply_error(reply)
        if error is not None:
            raise error
        return read(reply)
    finally:
        LIB.wkim_reply_free(reply)


def event(reply: int) -> Event:
    try:
        if LIB.wkim_reply_kind(reply) == ReplyKind.EVENT_MESSAGE:
            return _abi.read_message(LIB.wkim_reply_message(reply, 0))
        if LIB.wkim_reply_kind(reply) == ReplyKind.EVENT_CHANGE:
            return _abi.read_change(LIB.wkim_reply_change(reply))
        return _abi.read_presence(LIB.wkim_reply_presence(reply))
    finally:
        LIB.wkim_reply_free(reply)


class Backlog:
    """The queue of a reader of events.  It outlives the node until it is read or given up."""

    def __init__(self, node: Native, keep: Callable[[Event], bool]) -> None:
        self._node, self._keep = node, keep
        self._queue: Optional[Queue] = None  # None: closed, or read to its end
        self._complete = False  # the node has stopped, so no more come
        self._forsaken = False
        # How far the reader has come, for _closing.py.
        self._reader: Optional[weakref.ref[Any]] = None  # the thread or task that last asked for an event
        self._closes = False  # it has called close()
        self._relayed = False  # others ask in the reader's place, as with asyncio.wait_for, so their end means nothing
        self._busy = False  # it is taking an event, or has one and has not asked for the next
        self._asks = 0  # reads under way; a cancelled one may end after the next has begun
        self._taken = 0
        self._earlier_at = node.given_at  # when the readers before this one got their last event

    def _asked_by(self, reader: Any) -> None:
        self._relayed |= self._reader is not None and self._reader() is not reader
        self._reader, self._busy = None if reader is None else weakref.ref(reader), False

    def _reader_lives(self) -> bool:
        reader = self._reader() if self._reader else None
        if isinstance(reader, threading.Thread):
            return reader.is_alive()
        return reader is not None and not reader.done()

    def _has_ended(self) -> bool:
        if self._reader is None or self._queue is None or self._closes or self._forsaken:
            return True
        return not self._relayed and not self._reader_lives()

    def _take(self, events: Queue) -> tuple[bool, Optional[Event]]:
        """Whether there was an event, and the event if the reader wants it."""
        self._busy = True
        reply = events.take()
        if reply is not None:
            self._taken += 1
            found = event(reply)
            if self._keep(found):
                self._node.given_at = time.monotonic()
                return True, found
        self._busy = False
        return reply is not None, None

    def _read_by(self, reader: object) -> None:
        weakref.finalize(reader, self._forsake).atexit = False  # an exit handler may close the node and read
        weakref.finalize(reader, self._discard)

    def _forsake(self) -> None:
        self._forsaken = True
        self._discard()

    def _node_stopped(self) -> None:
        self._complete = True
        if self._forsaken:
            self._discard()

    def _discard(self) -> None:
        """Gives up what the node has left behind."""
        if not self._complete:
            return
        events, self._queue = self._queue, None
        if events is not None and (lost := sum(self._keep(event(reply)) for reply in events.rest())):
            LOGGER.warning("%d events were dropped: the node has ended and their reader did not take them", lost)


def log_level(level: int) -> int:
    """The library's level for one of `logging`."""
    return max(1, min(4, level // 10))


def value_text(value: Union[str, int, bool]) -> bytes:
    return terminated(str(value).lower() if isinstance(value, bool) else str(value))


@contextlib.contextmanager
def configuration(values: Mapping[str, Value]) -> Iterator[Any]:
    config, source = ctypes.c_void_p(), _abi.ConfigSource.FLAG
    check(LIB.wkim_config_new(ctypes.byref(config)))
    try:
        # gunicorn overlaps workers in a reload, and exits if one fails.  It kills one that takes 30 s to start.
        if os.environ.get("SERVER_SOFTWARE", "").startswith("gunicorn"):
            check(LIB.wkim_config_set(config, b"storage.lockTimeout", b"25s", _abi.ConfigSource.FILE, b"gunicorn"))
        for key, value in values.items():
            if isinstance(value, (str, int)):
                check(LIB.wkim_config_set(config, terminated(key), value_text(value), source, None))
            else:
                for item in value:
                    check(LIB.wkim_config_add(config, terminated(key), value_text(item), source, None))
        yield config
    finally:
        LIB.wkim_config_free(config)


class Native:
    """A C node.  `address` is valid inside `with`: whoever leaves last after close frees the node.

    A signal handler may close it between any two lines, so no thread ever waits for itself."""
    ever = False  # this process has made an embedded one
    embedded = True

    def __init__(self, owner: object, values: Mapping[str, Value]) -> None:
        self._log = log = Pump("wkim-log", Log().write)
        self.address: Optional[int] = None
        self.on_prepare: list[Callable[[int], object]] = []  # get each C node before it starts
        self.on_release: list[Callable[[], None]] = []  # run before a C node is freed
        with configuration(values) as config:
            self._create(config)
            self.hook_timeout: float = LIB.wkim_config_int(config, b"webhook.requestTimeout") / 1000
        Native.ever |= self.embedded
        self.lock = threading.RLock()
        self.serves = False  # its start has succeeded
        self.writers: dict[object, Any] = {}  # the threads or tasks that are writing an answer
        self.given_at = -math.inf  # when a reader last got an event
        self._preparing = threading.RLock()
        self.closed = False
        self.quiet = False  # it has stopped: no more events come
        self._inside: list[int] = []  # threads, once for each `with`
        self._unfreed = [log]  # who takes it out frees the node
        self._pumps = [log]
        self._end = weakref.finalize(owner, self.close)  # also at the end of the program
        OF_PROCESS.add(self)
        log.start()

    def _create(self, config: Any) -> None:
        node = ctypes.c_void_p()
        check(LIB.wkim_node_new(ctypes.byref(node), config))
        self.address = node.value

    def _prepare(self, address: int) -> None:
        LIB.wkim_node_set_log_queue(address, log_level(LOGGER.getEffectiveLevel()), self._log.queue.address, 0)
        for prepare in self.on_prepare:
            prepare(address)

    def _prepare_stop(self) -> int:
        return int(LIB.wkim_node_prepare_stop(self.address, STOP_MS))

    def prepare_stop(self) -> int:
        """The first half of close, after which calls still work.  Returns how many events wait."""
        with contextlib.suppress(Error), self, self._preparing:
            if self.serves and not self.closed:
                return self._prepare_stop()
        return 0

    def stop_waits(self, state: _abi.ReaderState, age_s: float) -> bool:
        """Whether close should wait on for a program in this state."""
        with contextlib.suppress(Error), self:
            return self.serves and bool(LIB.wkim_node_stop_waits(self.address, state, int(min(1000 * age_s, STOP_MS))))
        return False

    def _halt(self) -> None:
        with self.lock:
            LIB.wkim_node_stop(self.address, STOP_MS)
            self.quiet = True

    def _destroy(self, address: Optional[int]) -> None:
        for release in self.on_release:
            release()
        LIB.wkim_node_free(address)

    @property
    def freed(self) -> bool:
        return not self._unfreed

    def _disown(self) -> None:
        self.address, self.closed, self.lock = None, True, threading.RLock()
        self._inside = [thread for thread in self._inside if thread == threading.get_ident()]
        self._preparing = threading.RLock()
        self._unfreed.clear()

    def __enter__(self) -> Native:
        self._inside.append(threading.get_ident())
        if self.closed:
            self.__exit__()
            raise stopped()
        return self

    def __exit__(self, *_: object) -> None:
        self._inside.remove(threading.get_ident())
        if self.closed and not self._inside:
            self._free()

    def run(self, pump: Pump) -> None:
        """Starts a thread that ends with the node."""
        with self:
            self._pumps.append(pump)
            pump.start()

    def _wait_for_lock(self) -> None:
        code: int = Err.EAGAIN
        while code == Err.EAGAIN:
            with self:
                code = LIB.wkim_node_wait_lock(self.address, LOOK_MS)
        check(code)

    def begin(self) -> None:
        """Blocks until the node runs, ready or not."""
        with self, self.lock:
            self._prepare(self.address or 0)
        self._wait_for_lock()
        self.call(LIB.wkim_node_start)

    def advance(self, wait_ms: int) -> bool:
        """After begin: whether clients can be served.  EAGAIN: the node must be made anew."""
        with self, self.lock:
            code: int = LIB.wkim_node_wait_ready(self.address, wait_ms)
        if code not in (Err.OK, Err.ETIMEOUT):
            raise Error(code, "the node will not be ready: " + LIB.wkim_strerror(code).decode())
        self.serves |= code == Err.OK
        return self.serves

    def start(self, timeout: float) -> None:
        """Blocks until clients can be served."""
        self.begin()
        deadline = time.monotonic() + timeout
        while not self.advance(LOOK_MS):
            if time.monotonic() > deadline:
                raise Error(Err.ETIMEOUT, "the node is not ready after %g s" % timeout)

    def call(self, function: Any, *arguments: Any) -> int:
        """A call that needs no queue.  Any thread: the node does not stop meanwhile."""
        with self, self.lock:
            if self.closed:
                raise stopped()
            return call(function, self.address, *arguments)

    def call_unlocked(self, function: Any, *arguments: Any) -> int:
        """As `call`, for a function that may block for long, and that many threads may be in at once."""
        with self:
            return call(function, self.address, *arguments)

    def close(self) -> None:
        """Calls under way are answered; new ones fail.  Any thread, any number of times."""
        with contextlib.suppress(Error), self:
            with self._preparing:  # and not while it halts: a signal handler may hold the other lock
                self.closed = True
            self._halt()
        if threading.get_ident() not in self._inside:
            while self._inside and not self.freed:
                time.sleep(0.001)
            self._free()

    def _free(self) -> None:
        with self.lock:
            try:
                log = self._unfreed.pop()
            except IndexError:
                return
            address, self.address = self.address, None
            try:
                self._destroy(address)
            finally:
                self._end.detach()
                while self._pumps:
                    self._pumps.pop().queue.wake()
        if log.is_alive() and log is not threading.current_thread():
            log.join(LAST_LINES_S)


def stopped() -> Error:
    return Error(Err.ESTOPPED, "the node does not run: use it inside `with`")
