"""Finds and loads libwkim, and turns its error codes into exceptions."""
import ctypes
import functools
import operator
import os
from typing import Any, Callable, NoReturn, Optional

from . import _abi
from ._abi import Err, Outcome, Slice

type Path = str | os.PathLike[str]


class Missing:
    """Takes the place of a library that cannot be loaded.  Only calls fail, and wkim.client makes none."""

    def __init__(self, cause: OSError) -> None:
        self._text = ("%s.  Without libwkim only wkim.client works: install the wheel for Linux, or install again "
                      "with make and a C compiler" % cause)

    def __getattr__(self, name: str) -> Callable[..., NoReturn]:
        def fail(*_: object) -> NoReturn:
            raise OSError(self._text)

        if name not in _abi.FUNCTIONS:
            raise AttributeError(name)
        fail.__name__ = name
        return fail


def _load(how: Any) -> Any:
    """$WKIM_LIBRARY, the library inside this package, or the installed one."""
    bundled = os.path.join(os.path.dirname(__file__), "lib", "libwkim.so.0")
    name = os.environ.get("WKIM_LIBRARY") or (bundled if os.path.exists(bundled) else "libwkim.so.0")
    try:
        library = how(name)
    except OSError as error:
        return Missing(error)
    _abi.declare(library)
    return library


LIB = _load(ctypes.CDLL)
# Keeps the interpreter's lock, which is quicker.  Only for calls that neither wait nor log.
QUICK = _load(ctypes.PyDLL)
RANGES: dict[Any, range] = {
    ctypes.c_uint8: range(2**8), ctypes.c_uint16: range(2**16), ctypes.c_uint32: range(2**32),
    ctypes.c_uint64: range(2**64), ctypes.c_int32: range(-2**31, 2**31), ctypes.c_int64: range(-2**63, 2**63)}
# As wkim_err_outcome, which wkim.client cannot call.
RETRY_CODES = {Err.ENOMEM, Err.EAGAIN, Err.ENOTLEADER, Err.EBUSY, Err.ENOLEADER, Err.ENOSPC}
UNKNOWN_CODES = {Err.ETIMEOUT, Err.ESTOPPED, Err.EUNKNOWN, Err.EIO, Err.ECORRUPT, Err.EVERSION}
RETRY_REASONS = {_abi.Reason.TOKEN_QUERY, _abi.Reason.SYSTEM_ERROR, _abi.Reason.RATE_LIMIT}


class Error(Exception):
    """A call that failed: `code` for programs, `text` for people."""

    refusal = ""  # why a call of Updates was refused, such as "not_author"
    reason: _abi.Reason  # what a client would be told; only Refused and a call's EBUSY have one

    def __init__(self, code: int, text: str) -> None:
        super().__init__(code, text)
        self.code = Err(code) if code in Err.__members__.values() else code
        self.text = text

    def __str__(self) -> str:
        return "%s: %s" % (next((e.name for e in Err if e == self.code), "UNNAMED"), self.text)

    def outcome(self) -> Outcome:
        """Whether the call was refused for good, should be repeated, or may have been done."""
        if self.code in RETRY_CODES or isinstance(self, Refused) and self.reason in RETRY_REASONS:
            return Outcome.RETRY
        if self.code >= 0:
            return Outcome.DONE
        return Outcome.UNKNOWN if self.code in UNKNOWN_CODES or not isinstance(self.code, Err) else Outcome.REFUSED

    @property
    def retryable(self) -> bool:
        """The same call may succeed later, by its code alone.  It is False for a rate limit, which `outcome()` knows."""
        return self.code == Err.ETIMEOUT or self.code in RETRY_CODES


def _reason(number: int) -> _abi.Reason:
    return _abi.Reason(number) if number in _abi.Reason.__members__.values() else _custom_reason(number)


def _custom_reason(number: int) -> _abi.Reason:
    """Moderation and admission may use numbers of their own, and handlers expect a Reason with a name."""
    reason = int.__new__(_abi.Reason, number)
    vars(reason).update(_name_="CUSTOM_%d" % number, _value_=number, __reduce_ex__=lambda _: (_custom_reason, (number,)))
    return reason


class Refused(Error):
    """The rules of the channel refuse it; `reason` is what a client would be told."""

    def __init__(self, code: int, text: str, reason: int) -> None:
        super().__init__(code, text)
        self.args = (code, text, reason)
        reason = _reason(reason)
        self.reason = _abi.Reason(reason)


class Conflict(Error):
    """A conditional write found another version of the record, and changed nothing."""


def version() -> str:
    if isinstance(LIB, Missing):
        return "%d.%d.%d" % (_abi.VERSION_MAJOR, _abi.VERSION_MINOR, _abi.VERSION_PATCH)
    return str(LIB.wkim_version().decode())


def last_error() -> Error:
    """Why the call that this thread just made failed."""
    error = _abi.ErrorC.from_address(LIB.wkim_last_error())
    return Error(error.code, error.text.decode("utf-8", "replace"))


def check(code: int) -> int:
    if code < 0:
        raise last_error()
    return code


def reply_error(reply: int) -> Optional[Error]:
    code = LIB.wkim_reply_code(reply)
    if code == 0:
        return None
    text = LIB.wkim_reply_error(reply).decode("utf-8", "replace")
    kind = Conflict if code == Err.ECONFLICT else Error
    error = Refused(code, text, LIB.wkim_reply_reason(reply)) if code == Err.EDENIED else kind(code, text)
    if code == Err.EBUSY:
        error.reason = _reason(LIB.wkim_reply_reason(reply))
    error.refusal = (LIB.wkim_reply_refusal(reply) or b"").decode()
    return error


def put(text: str) -> Slice:
    """The bytes of a text; they live as long as the slice."""
    return put_bytes(text.encode("utf-8", "surrogateescape"))


def terminated(text: Path) -> bytes:
    """A path or a text as a string of C."""
    data = os.fsencode(text)
    if b"\0" in data:
        raise Error(Err.EINVAL, "%r holds a NUL character: remove it" % text)
    return data


def address_of(data: bytes) -> int:
    return ctypes.c_size_t.from_buffer(ctypes.c_char_p(data)).value


def put_bytes(data: bytes) -> Slice:
    if not data:
        return Slice()
    out = Slice(address_of(data), len(data))
    out.data = data
    return out


def fit(name: str, value: Any, kind: Any) -> None:
    """Refuses a number that its C type cannot hold; ctypes would cut it without a word."""
    allowed = RANGES.get(kind)
    if allowed is not None and not allowed.start <= operator.index(value) < allowed.stop:
        raise Error(Err.EINVAL, "%s is %d: it must be from %d to %d" % (name, value, allowed.start, allowed.stop - 1))


def call(function: Any, *arguments: Any) -> int:
    """Calls the library with numbers that a user gave, and raises its error."""
    for i, name, kind in _number_arguments(function.__name__):
        fit(name, arguments[i], kind)
    return check(function(*arguments) or 0)


@functools.lru_cache(maxsize=None)
def _number_arguments(function: str) -> list[tuple[int, str, Any]]:
    return [(i, name, kind) for i, (name, kind) in enumerate(_abi.FUNCTIONS[function][1]) if kind in RANGES]


@functools.lru_cache(maxsize=None)
def _members(kind: Any) -> dict[str, Any]:
    return dict(kind._fields_)


def struct(kind: Any, **members: Any) -> Any:
    """A C structure of these values.  It keeps the texts and arrays that it points to."""
    out, kinds = kind(size=ctypes.sizeof(kind)), _members(kind)
    out.kept = members
    for name, value in members.items():
        fit(name, value, kinds[name])
        setattr(out, name, ctypes.addressof(value) if isinstance(value, ctypes.Array) else value)
    return out
