"""What the asyncio node and the synchronous one share: the C node and its queues."""
from __future__ import annotations

import contextlib
import ctypes
import logging
import select
import threading
import time
import weakref
from typing import Any, Callable, Iterable, Iterator, Mapping, Optional, TypeVar, Union

from . import _abi
from ._abi import Err, ReplyKind
from ._library import LIB, Error, call, check, reply_error, terminated

T = TypeVar("T")
Value = Union[str, int, bool, Iterable[str]]
Event = Union[_abi.Message, _abi.Presence]
STOP_MS = 10000
# A start waits this long before it looks for signals and for a stop again.
LOOK_MS = 50
LOGGER = logging.getLogger("wkim")
LEVELS = {_abi.LogLevel.DEBUG: logging.DEBUG, _abi.LogLevel.INFO: logging.INFO,
          _abi.LogLevel.WARN: logging.WARNING, _abi.LogLevel.ERROR: logging.ERROR}


def _log(_: Any, level: int, room: bytes, event: bytes, fields: bytes) -> None:
    LOGGER.log(LEVELS[_abi.LogLevel(level)], "%s %s %s", room.decode(), event.decode(),
               fields.decode("utf-8", "replace"))


_LOG = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_int, ctypes.c_char_p, ctypes.c_char_p, ctypes.c_char_p)(_log)


class Queue:
    """Answers or events of a node.  One thread at a time takes them."""

    def __init__(self) -> None:
        address = ctypes.c_void_p()
        check(LIB.wkim_queue_new(ctypes.byref(address)))
        self.address = address.value
        self.fd: int = LIB.wkim_queue_fd(self.address)
        self.tag = 0
        self._reply = ctypes.c_void_p()
        self._out = ctypes.byref(self._reply)

    def take(self) -> Optional[int]:
        """The oldest reply, to be freed by the caller, or None."""
        return self._reply.value if LIB.wkim_queue_next(self.address, self._out, 0) == 0 else None

    def ready(self) -> None:
        """Waits until there is something to take.  Python handles signals meanwhile."""
        poll = select.poll()
        poll.register(self.fd, select.POLLIN)
        poll.poll()

    def wait(self) -> Optional[int]:
        """As take, but waits; None when somebody woke the queue."""
        self.ready()
        return self.take()

    def free(self) -> None:
        LIB.wkim_queue_free(self.address)


def answer(reply: int, read: Callable[[int], T]) -> T:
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
        return _abi.read_presence(LIB.wkim_reply_presence(reply))
    finally:
        LIB.wkim_reply_free(reply)


def value_text(value: Union[str, int, bool]) -> bytes:
    return terminated(str(value).lower() if isinstance(value, bool) else str(value))


@contextlib.contextmanager
def _configuration(values: Mapping[str, Value]) -> Iterator[Any]:
    config, source = ctypes.c_void_p(), _abi.ConfigSource.FLAG
    check(LIB.wkim_config_new(ctypes.byref(config)))
    try:
        for key, value in values.items():
            if isinstance(value, (str, int)):
                check(LIB.wkim_config_set(config, terminated(key), value_text(value), source, None))
            else:
                for item in value:
                    check(LIB.wkim_config_add(config, terminated(key), value_text(item), source, None))
        yield config
    finally:
        LIB.wkim_config_free(config)


def _free(address: int) -> None:
    """At the end of the program, or of a node that nobody closed."""
    LIB.wkim_node_stop(address, STOP_MS)
    LIB.wkim_node_free(address)


class Native:
    """A C node between its start and its end."""

    def __init__(self, values: Mapping[str, Value]) -> None:
        node = ctypes.c_void_p()
        with _configuration(values) as config:
            check(LIB.wkim_node_new(ctypes.byref(node), config))
        assert node.value is not None
        self.address: int = node.value
        self._end = weakref.finalize(self, _free, self.address)
        self._lock = threading.RLock()
        self._stopping = False
        level = LOGGER.getEffectiveLevel()
        LIB.wkim_node_set_log(self.address, max(1, min(4, level // 10)), _LOG, None)

    def start(self, timeout: float) -> None:
        """Blocks until clients can be served."""
        self.call(LIB.wkim_node_start)
        deadline = time.monotonic() + timeout
        while True:
            with self._lock:
                code = Err.ESTOPPED if self._stopping else LIB.wkim_node_wait_ready(self.address, LOOK_MS)
            if code == 0:
                return
            if code != Err.ETIMEOUT:
                raise Error(code, "the node will not be ready: " + LIB.wkim_strerror(code).decode())
            if time.monotonic() > deadline:
                raise Error(code, "the node is not ready after %g s" % timeout)

    def call(self, function: Any, *arguments: Any) -> None:
        """A call that needs no queue.  Any thread: the node does not stop meanwhile."""
        with self._lock:
            if self._stopping:
                raise stopped()
            call(function, self.address, *arguments)

    def stop(self) -> None:
        """Calls under way are answered; new ones fail.  The memory stays until free."""
        self._stopping = True
        with self._lock:
            LIB.wkim_node_stop(self.address, STOP_MS)

    def free(self) -> None:
        self._end.detach()
        LIB.wkim_node_free(self.address)


def stopped() -> Error:
    return Error(Err.ESTOPPED, "the node does not run: use it inside `with`")
