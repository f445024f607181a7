"""Admission: what handlers may answer, and how the answer reaches the library."""
import ctypes
import math
import time
from dataclasses import dataclass
from typing import Any, Callable, Optional, Union

from . import _abi
from ._abi import AdmitFallback, AdmitKind, Err, Offer
from ._extras import Payload, encode
from ._library import LIB, Error, check, fit, put_bytes, struct
from ._native import LOGGER, Native, Queue

# Each offer has a task or waits for a thread, so this limit of the library bounds their number, too.
MAX_BYTES = 16 << 20


@dataclass(frozen=True)
class Replace:
    """What on_send returns to accept a message with another payload."""
    payload: Payload


@dataclass(frozen=True)
class EditOffer(Offer):
    """What on_send gets for an enforced edit.  It has no connection."""
    message_id: int = 0


# True accepts, False refuses, a Reason or a number of your own (2 to 255) refuses with it.
Verdict = Union[bool, int, Replace]


@dataclass(frozen=True)
class Admission:
    """The handlers of a node by AdmitKind, and what happens without their answer."""
    handlers: dict[int, Callable[[Offer], Any]]
    timeout: float
    on_failure: bool

    def __post_init__(self) -> None:
        if not self.timeout > 0:
            raise Error(Err.EINVAL, "admit_timeout is %r: give seconds above 0" % self.timeout)

    def register(self, node: Native, queue: Queue) -> None:
        options = struct(_abi.AdmitOptionsC, kinds=sum(self.handlers), timeout_ms=math.ceil(self.timeout * 1000),
                         fallback=AdmitFallback.ACCEPT if self.on_failure else AdmitFallback.REFUSE,
                         max_bytes=MAX_BYTES, own_calls=_abi.OwnCalls.WAIT)
        if self.handlers:
            node.on_prepare.append(lambda at: check(LIB.wkim_node_admit_v2(at, queue.address, ctypes.byref(options))))


class Decision:
    """Owns one offer until it is answered or dropped; both are allowed after the node's end."""

    def __init__(self, admission: Admission, source: Queue, reply: int) -> None:
        self._source = source
        self._reply: Optional[int] = reply
        self.offer = _abi.read_offer(LIB.wkim_reply_offer(reply))
        if self.offer.edited_message_id:
            self.offer = EditOffer(**vars(self.offer), message_id=self.offer.edited_message_id)
        self.handler = admission.handlers[self.offer.kind]
        self.deadline = time.monotonic() + admission.timeout

    def _take(self) -> Optional[int]:
        reply, self._reply = self._reply, None
        return reply if self._source.address else None  # not in a forked child

    def answer(self, verdict: object) -> None:
        if verdict is True:
            check(LIB.wkim_admit_accept(self._take()))
        elif isinstance(verdict, int):
            fit("reason", verdict, ctypes.c_int)
            check(LIB.wkim_admit_refuse(self._take(), verdict))
        elif isinstance(verdict, Replace):
            payload = put_bytes(encode(verdict.payload))
            check(LIB.wkim_admit_replace(self._take(), payload))
        else:
            raise TypeError("the handler returned a %s: return True, False, a wkim.Reason or wkim.Replace(payload)"
                            % type(verdict).__name__)

    def report(self) -> None:
        """Logs the exception that is being handled."""
        LOGGER.exception("on_%s failed for uid %r", AdmitKind(self.offer.kind).name.lower(), self.offer.uid)

    def drop(self, _: object = None) -> None:
        """Leaves an offer that has no answer to admit_on_failure."""
        LIB.wkim_reply_free(self._take())
