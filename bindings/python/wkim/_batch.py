"""Many messages in one call: the C structures are packed at once, and answers are read in a row."""
import ctypes
import itertools
import struct
from typing import Any, NamedTuple, Sequence, Union

from ._abi import ChannelType, Err, SendC, Sent, Setting
from ._extras import Payload, encode
from ._library import LIB, QUICK, Error, address_of, fit, last_error, reply_error
from ._native import Native, Queue

# Under way at a time: more would only wait in the node.
WINDOW = 4096
# Sent or answered in a row before others get their turn.
TURN = 512
# The members of wkim_send in their order, up to the setting; the rest is zero, except for enforce.
FORM = struct.Struct("@N" + "PN" * 6 + "I3B%dxQ%dx" % (SendC.enforce.offset - SendC.keep_type_zero.offset,
                                                      ctypes.sizeof(SendC) - SendC.file_ids.offset))
assert FORM.size == ctypes.sizeof(SendC)
# The members of wkim_sent that every version has.
SENT = struct.Struct("@NqQPN")
SENT_BYTES = ctypes.c_char * SENT.size


class Outgoing(NamedTuple):
    """One message of send_many."""
    channel_id: str
    payload: Payload
    from_uid: str = ""
    channel_type: int = ChannelType.PERSON
    flags: int = 0
    client_msg_no: str = ""
    expire_s: int = 0
    topic: str = ""


def _pack(messages: Sequence[Outgoing], enforce: bool) -> tuple[bytes, bytes]:
    """The structures, and the bytes that they point to."""
    texts: list[bytes] = []
    for to, payload, sender, _, _, number, _, topic in messages:
        texts += (sender.encode("utf-8", "surrogateescape"), to.encode("utf-8", "surrogateescape"),
                  number.encode("utf-8", "surrogateescape") if number else b"",
                  topic.encode("utf-8", "surrogateescape") if topic else b"",
                  payload if isinstance(payload, bytes) else encode(payload))
    blob = b"".join(texts)
    n = map(len, texts)
    at = itertools.accumulate(map(len, texts), initial=address_of(blob))
    _, _, _, kinds, flags, _, expiries, topics = zip(*messages)
    for name, values, kind in (("channel_type", kinds, ctypes.c_uint8), ("flags", flags, ctypes.c_uint8),
                               ("expire_s", expiries, ctypes.c_uint32)):
        for value in set(values):
            fit(name, value, kind)
    zero = itertools.repeat(0)
    settings = [Setting.TOPIC if topic else 0 for topic in topics] if any(topics) else zero
    return b"".join(map(FORM.pack, itertools.repeat(FORM.size), *(at, n) * 5, zero, zero,
                        expiries, kinds, flags, settings, itertools.repeat(enforce))), blob


class Batch:
    """Sends on a queue that it has for itself while it runs."""

    def __init__(self, node: Native, queue: Queue, messages: Sequence[Outgoing], enforce: bool) -> None:
        self._node, self._queue = node, queue
        # All are packed first, so that nothing is sent when one of them has a wrong type.
        self._rows, self._blob = _pack(messages, enforce) if messages else (b"", b"")
        self._first = queue.tag + 1
        self._total = len(messages)
        queue.tag += self._total
        self._sent = self._answered = 0
        self._replies: Any = (ctypes.c_void_p * TURN)()
        stopped = Error(Err.ESTOPPED, "the node stopped before it answered")
        self.results: list[Union[Sent, Error]] = [stopped] * self._total

    def step(self) -> bool:
        """True: there is nothing to do until the queue has an answer."""
        sent = self._send()
        return not self.take() and not sent

    @property
    def done(self) -> bool:
        return self._answered == self._total

    def _send(self) -> int:
        at = self._sent
        count = min(self._total, at + TURN, self._answered + WINDOW) - at
        begun: int = LIB.wkim_message_send_many(self._node.address, address_of(self._rows) + at * FORM.size, count,
                                                self._queue.address, self._first + at)
        self._sent += max(begun, 0)
        if begun < count:
            error = last_error()
            if error.code != Err.EBUSY or self._sent == self._answered:
                self.results[self._sent] = error
                self._sent += 1
                self._answered += 1
        return self._sent - at

    def take(self) -> int:
        """Reads answers that are there; how many."""
        replies = self._replies[:max(0, LIB.wkim_queue_take(self._queue.address, self._replies, TURN, 0))]
        try:
            for reply, tag, code in zip(replies, map(QUICK.wkim_reply_tag, replies),
                                        map(QUICK.wkim_reply_code, replies)):
                if tag >= self._first:  # else of an earlier call, which an exception ended
                    self.results[tag - self._first] = (code and reply_error(reply)) or read_sent(reply)
                    self._answered += 1
        finally:
            for reply in replies:
                QUICK.wkim_reply_free(reply)
        return len(replies)


def read_sent(reply: int) -> Sent:
    """As read_sent of the C interface, in a fraction of its time."""
    _, message_id, message_seq, at, size = SENT.unpack(SENT_BYTES.from_address(QUICK.wkim_reply_sent(reply)))
    return Sent(message_id, message_seq, ctypes.string_at(at, size).decode("utf-8", "surrogateescape"))
