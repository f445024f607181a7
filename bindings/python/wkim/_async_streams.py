"""Writes a lane of a stream so that a crash leaves no hole in it.

A node that dies can lose the last second of deltas.  The writer therefore keeps what it has written, and each event
says what it expects to find (append_only in wkim/event.h).  After a loss it posts its text again.  If somebody else
writes to the lane too, the writer no longer knows the whole text, and from then on only appends.
"""
import contextlib
import ctypes
import random
import time
import uuid
import zlib
from typing import Any

from . import _abi
from ._abi import Err, Reason, Sent
from ._aio import Caller, Lock, sleep
from ._calls import _json, _kind
from ._extras import encode
from ._library import LIB, Error, Refused, put, put_bytes, struct
from ._results import EventState, from_json
from ._text import KEEP_ALIVE_S, SILENCE_S_MAX, Pieces, character_start

RETRY_S = 30
TEMPORARY = (Err.EBUSY, Err.ENOLEADER, Err.ENOTLEADER, Err.ETIMEOUT, Err.EUNKNOWN)
# The limits of docs/features/streams.md.  A part fits into an event even if JSON escapes all of it.
PAYLOAD_BYTES_MAX, PART_BYTES_MAX = 1032192, 128 << 10
LANE_BYTES_MAX, USER_LANE_BYTES_MAX = 4 << 20, 1 << 20


def _whole(text: bytearray) -> dict[str, Any]:
    return {"kind": "text", "text": text.decode()}


def _delta(piece: bytes) -> dict[str, Any]:
    return {"kind": "text", "delta": piece.decode()}


def _parts(piece: bytes, room: int) -> list[bytes]:
    """Cuts a piece that is too long for one event, unless the lane cannot hold it anyway."""
    if not PART_BYTES_MAX < len(piece) <= room or len(encode(_delta(piece))) <= PAYLOAD_BYTES_MAX:
        return [piece]
    parts = []
    while piece:
        end = character_start(piece, PART_BYTES_MAX)
        parts.append(piece[:end])
        piece = piece[end:]
    return parts


class StreamWriter:
    """Appends text to a message, which clients see as it arrives."""

    def __init__(self, node: Caller, sent: Sent, channel_id: str, channel_type: int, from_uid: str, *,
                 enforce: bool = False) -> None:
        self.sent = sent
        self._node, self._channel_id, self._channel_type, self._from_uid = node, channel_id, channel_type, from_uid
        self.__enforce, self.__name, self.__lock = enforce, uuid.uuid4().hex, Lock()
        self.__pieces, self.__text = Pieces(), bytearray()
        self.__checked, self.__moderated, self.__written = True, False, time.monotonic()
        self.__key = "main"
        self.__others: dict[str, StreamWriter] = {}

    def lane(self, event_key: str) -> StreamWriter:
        """The writer of another lane, such as "reasoning".  The lane ends with the stream."""
        if event_key in ("", self.__key):
            return self
        other = StreamWriter(self._node, self.sent, self._channel_id, self._channel_type, self._from_uid, enforce=self.__enforce)
        other.__key = event_key
        return self.__others.setdefault(event_key, other)

    async def write(self, text: str) -> None:
        """Raises Refused once the stream has ended, for example by a stream.cancel from elsewhere."""
        async with self.__lock:
            with self.__pieces.attempt():
                await self.__write(self.__pieces.encode("" if text is None else text))
            self.__written = time.monotonic()

    async def __write(self, piece: bytes) -> None:
        """After a failure it forgets the parts that were added, so that a repeat gives them the same ids."""
        added = 0
        try:
            for part in _parts(piece, (USER_LANE_BYTES_MAX if self.__enforce else LANE_BYTES_MAX) - len(self.__text)):
                state = await self.__append(part)
                if state.stream_status != "open":
                    raise Refused(Err.EDENIED, "the stream has ended: " + state.stream_status, Reason.NOT_ALLOW_SEND)
                self.__text += part
                added += len(part)
        except BaseException:
            self.__text = self.__text.removesuffix(piece[:added])
            raise

    async def _keep_alive(self) -> None:
        """Tells the node that a silent answer is still being written."""
        written = max(lane.__written for lane in (self, *self.__others.values()))
        if KEEP_ALIVE_S <= time.monotonic() - written < SILENCE_S_MAX:
            with contextlib.suppress(Error):  # the next write reports it
                async with self.__lock:
                    await self.__append(b"")

    async def __append(self, piece: bytes) -> EventState:
        delta = _delta(piece)
        while not (self.__moderated and piece):
            try:
                return await self.__post("stream.delta", delta, self.__checked, len(self.__text))
            except Error as error:
                if error.refusal == "snapshot_required" and piece:
                    await self.__learn_text()
                    self.__moderated, self.__checked = True, False
                elif self.__checked and error.code == Err.ECONFLICT:
                    self.__checked = await self.__restore()
                else:
                    raise
        return await self.__post("stream.snapshot", _whole(self.__text + piece))

    async def __learn_text(self) -> None:
        """Makes sure that this writer has the lane's text, which a snapshot will replace."""
        empty = {"kind": "text", "delta": ""}
        try:
            await self.__post("stream.delta", empty, True, len(self.__text))
            return
        except Error as error:
            if error.code != Err.ECONFLICT:
                raise
        if await self.__restore():
            return
        query = struct(_abi.EventRangeC, channel_id=put(self._channel_id), channel_type=_kind(self._channel_type),
                       from_uid=put(self._from_uid), client_msg_no=put(self.sent.client_msg_no), event_key=put(self.__key),
                       include_private=1, login_uid=put(self._from_uid), enforce=1)
        for event in (await self._node._call(_json, LIB.wkim_event_sync, ctypes.byref(query)))["events"]:
            found = event["payload"].get("text") if isinstance(event["payload"], dict) else None
            if isinstance(found, str):
                self.__text = bytearray(found.encode())
        await self.__post("stream.delta", empty, True, len(self.__text))

    async def __restore(self) -> bool:
        """Posts the text again.  False: the lane has other text than a part of it."""
        try:
            if self.__text:
                await self.__post("stream.snapshot", _whole(self.__text), True)
        except Error as error:
            if error.code != Err.ECONFLICT:
                raise
            return False
        return bool(self.__text)

    async def _end(self, event_type: str) -> None:
        for other in list(self.__others.values()):
            with contextlib.suppress(Refused):  # The main lane must still end.
                await other._end(event_type)
        async with self.__lock:
            if rest := self.__pieces.rest():
                with contextlib.suppress(Error):  # The lane must still end.
                    await self.__append(rest)
                    self.__text += rest
            if self.__checked and self.__text:
                try:
                    await self.__post(event_type, {"snapshot": _whole(self.__text)}, True)
                    return
                except Error as error:
                    if error.code == Err.ETOOBIG:  # for one event, so only its length can be checked
                        with contextlib.suppress(Refused):
                            await self.__append(b"")
                    elif error.code not in (Err.ECONFLICT, Err.EDENIED):
                        raise
            await self.__post(event_type, None)

    async def __post(self, event_type: str, payload: dict[str, Any] | None, checked: bool = False,
                     offset: int = 0) -> EventState:
        body = b"" if payload is None else encode(payload)
        # A delta that the program repeats after a failure has the same id, and so is added once.
        adds = payload and payload.get("delta")
        event_id = "%s-%d-%x" % (self.__name, offset, zlib.crc32(body)) if adds else uuid.uuid4().hex
        request = struct(_abi.EventC, channel_id=put(self._channel_id), channel_type=_kind(self._channel_type),
                         from_uid=put(self._from_uid), client_msg_no=put(self.sent.client_msg_no),
                         event_id=put(event_id), event_type=put(event_type), event_key=put(self.__key),
                         payload=put_bytes(body), append_only=int(checked), text_offset=offset if checked else 0,
                         login_uid=put(self._from_uid if self.__enforce else ""), enforce=int(self.__enforce))
        deadline = time.monotonic() + RETRY_S
        while True:
            try:
                return from_json(EventState, await self._node._call(_json, LIB.wkim_event_put, ctypes.byref(request)))
            except Error as error:
                if (error.code not in TEMPORARY and error.refusal != "budget_exceeded") or time.monotonic() > deadline:
                    raise
            await sleep(random.uniform(0.1, 0.5))
