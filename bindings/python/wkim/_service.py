"""The C service, in the place of a plain C node."""
import contextlib
import ctypes
import logging
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from . import _abi
from ._abi import Err
from ._library import LIB, Error, check, last_error, struct, terminated
from ._native import LOGGER, LOOK_MS, STOP_MS, Native, Value, configuration, stopped

PREPARE = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)
RELEASE = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p)
REPORT = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_int, ctypes.c_char_p)


class ConfigFile(NamedTuple):
    path: str | None
    env: bool

    def load(self, config: Any) -> int:
        """Raises all errors as one.  Logs the warnings and returns their number."""
        problems: list[tuple[int, str]] = []
        report = REPORT(lambda _, level, text: problems.append((level, text.decode("utf-8", "replace"))))
        code = LIB.wkim_config_load(config, None if self.path is None else terminated(self.path),
                                    _abi.ConfigLoadFlag.ENV if self.env else 0, report, None)
        if code < 0:
            raise Error(code, "\n".join(text for level, text in problems if level > 0) or last_error().text)
        for level, text in problems:
            LOGGER.log(logging.WARNING if level == 0 else logging.INFO, "%s", text)
        return sum(level == 0 for level, _ in problems)


class NativeService(Native):
    """`address` is the service's node, which is replaced during the start if it joins a cluster."""

    def __init__(self, owner: object, values: Mapping[str, Value], file: ConfigFile, console_dir: bytes | None,
                 demo_dir: bytes | None) -> None:
        self._demo_dir = demo_dir
        self._console_dir = console_dir
        self._file = file
        self._service = ctypes.c_void_p()
        self._callbacks = PREPARE(self._prepare_node), RELEASE(self._release_node)
        self._failure: BaseException | None = None
        self._waits_for = ""
        self._control_lock = threading.RLock()
        self._controllers: list[int] = []  # threads that hold or wait for that lock
        super().__init__(owner, values)

    def _create(self, config: Any) -> None:
        prepare, release = (ctypes.cast(callback, ctypes.c_void_p) for callback in self._callbacks)
        options = struct(_abi.ServiceOptionsC, prepare=prepare, release=release,
                         config_warnings=self._file.load(config), console_dir=self._console_dir, demo_dir=self._demo_dir)
        check(LIB.wkim_service_new(ctypes.byref(self._service), config, ctypes.byref(options)))

    @contextlib.contextmanager
    def _control(self) -> Iterator[None]:
        """One thread at a time calls the service.  Callbacks can use the node meanwhile."""
        self._controllers.append(threading.get_ident())
        try:
            with self._control_lock:
                yield
        finally:
            self._controllers.remove(threading.get_ident())

    def _prepare_node(self, _: object, address: int) -> int:
        try:
            self._prepare(address)
            self.address = address
        except BaseException as error:  # it cannot pass through C, so start raises it
            self._failure = error
            return Err.EINVAL
        return Err.OK

    def _release_node(self, *_: object) -> None:
        self.address = None
        while not self.freed and set(self._inside) - set(self._controllers):
            time.sleep(0.001)  # a callback is still calling the old node
        for release in self.on_release:
            release()

    def begin(self) -> None:
        """The first call makes the node, but starts it only if the data directory is free."""
        if not self.advance(0):
            self._wait_for_lock()
            self.advance(0)

    def advance(self, wait_ms: int) -> bool:
        """The service makes its node anew by itself."""
        with self, self._control():
            if LIB.wkim_service_start(self._service, wait_ms) == 0:
                self.serves = True
                return True
            error = last_error()
        if error.code != Err.EAGAIN:
            raise self._failure or error
        self._waits_for = error.text
        return False

    def start(self, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        while not self.advance(LOOK_MS):
            if time.monotonic() > deadline:
                raise Error(Err.ETIMEOUT, "the service is not ready after %g s: %s" % (timeout, self._waits_for))

    def addresses(self) -> dict[str, str]:
        """The URL of each listener by its configuration key."""
        found: dict[str, str] = {}
        key = ctypes.c_char_p()
        with self:
            while url := LIB.wkim_service_address(self._service, len(found), ctypes.byref(key)):
                found[(key.value or b"").decode()] = url.decode()
        return found

    def reload(self, values: Mapping[str, Value]) -> None:
        with configuration(values) as config, self, self._control():
            self._file.load(config)
            if self.closed:
                raise stopped()
            check(LIB.wkim_service_reload(self._service, config))

    def search(self, scope: int, request: str) -> bytes:
        return self._text(LIB.wkim_service_search, scope, terminated(request))

    def token(self) -> str:
        return self._text(LIB.wkim_service_token).decode()

    def _text(self, function: Callable[..., int], *arguments: object) -> bytes:
        text = ctypes.c_void_p()
        with self, self._control():
            if self.closed:
                raise stopped()
            check(function(self._service, *arguments, ctypes.byref(text)))
        try:
            return ctypes.string_at(text.value or 0)
        finally:
            LIB.wkim_text_free(text)

    def _prepare_stop(self) -> int:
        with self._control():
            return int(LIB.wkim_service_prepare_stop(self._service, STOP_MS))

    def prepare_stop(self) -> int:
        return 0 if threading.get_ident() in self._controllers else super().prepare_stop()

    def _halt(self) -> None:
        if threading.get_ident() in self._controllers:
            return  # a signal handler has interrupted a call of the service, which is freed when that returns
        with self._control(), self.lock:
            LIB.wkim_service_stop(self._service, STOP_MS)
            self.quiet = True

    def _destroy(self, address: int | None) -> None:
        LIB.wkim_service_free(self._service)
        self.quiet = True
