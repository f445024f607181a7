"""Writes a streamed answer through the client API (docs/features/streams.md).

All answers of a client share the user's request rate.  They take turns in order, and a delta holds whatever has been
written when its turn comes.  So a busy bot posts fewer and longer deltas, and no answer starves until the server
takes it for abandoned.
"""
import asyncio
import contextlib
import http.client
import json
import random
import time
import uuid
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor

from ._abi import Err, Reason, Sent
from ._catch_up import CatchUp
from ._library import Error, Refused
from ._room import pauses
from ._text import KEEP_ALIVE_S, SILENCE_S_MAX, Pieces, character_start

type Piece = str | tuple[str, str | None] | None
type Fields = dict[str, object]
BATCH_S = 0.1  # pieces that come faster are joined
DELTA_BYTES_MAX = 65536
REQUESTS_MAX = 8  # under way at once
WAITING_MAX = 300  # no answer begins while so many wait: they take 15 s at the default clientApi.requestsPerSecond
THROTTLED_S_MAX = 600
CODES = {401: Err.EDENIED, 403: Err.EDENIED, 404: Err.ENOTFOUND, 413: Err.ETOOBIG}


class Turns:
    """The queue of one client's answers."""

    def __init__(self) -> None:
        self._requests = asyncio.Semaphore(REQUESTS_MAX)
        self._waiting = 0

    @contextlib.contextmanager
    def _counted(self) -> Iterator[None]:
        self._waiting += 1
        try:
            yield
        finally:
            self._waiting -= 1

    @contextlib.asynccontextmanager
    async def take(self) -> AsyncIterator[None]:
        with self._counted():
            async with self._requests:
                yield

    async def begin(self, send: Callable[[], Awaitable[Sent]], timeout: float, in_room: bool) -> Sent:
        """Sends the opening message, and repeats it while the server is busy.  It does not wait for a room's slow mode."""
        delays, began = pauses(), time.monotonic()
        while True:
            while self._waiting >= WAITING_MAX:
                await asyncio.sleep(random.uniform(0.5, 1))
                began = time.monotonic()
            try:
                with self._counted():
                    return await send()
            except Refused as error:
                patience = {Reason.RATE_LIMIT: 0 if in_room else THROTTLED_S_MAX, Reason.SYSTEM_ERROR: timeout}
                if time.monotonic() - began >= patience.get(error.reason, 0):
                    raise
            await asyncio.sleep(next(delays))


class Lane:
    def __init__(self, key: str) -> None:
        self.key, self.pieces, self.text = key, Pieces(), bytearray()
        self.posted = 0
        self.full = False
        self.shared = False  # somebody else has changed the text, so only deltas without an offset may follow

    def delta(self) -> Fields:
        offset, self.posted = self.posted, character_start(self.text, self.posted + DELTA_BYTES_MAX)
        event: Fields = {"payload": {"kind": "text", "delta": self.text[offset:self.posted].decode()}}
        return event if self.shared else {**event, "text_offset": offset}

    def snapshot(self) -> Fields:
        self.posted = len(self.text)
        return {"payload": {"kind": "text", "text": self.text.decode()}}

    def restored(self) -> Fields:
        """A snapshot that the server refuses if somebody else has changed the text."""
        return {**self.snapshot(), "append_only": True}

    def final(self) -> Fields:
        """An empty final text would withdraw what somebody else has written."""
        if not self.text or self.shared:
            return {}
        return {"payload": {"snapshot": self.snapshot()["payload"]}}


class Stopped(Exception):
    """Somebody else has ended the stream, or has taken it over."""


class Answer:
    def __init__(self, api: CatchUp, turns: Turns, timeout: float, *, may_repeat: bool, **address: object) -> None:
        """With may_repeat, an earlier call may have begun this answer, which then starts again."""
        self._may_repeat = may_repeat
        self._api, self._turns, self._timeout, self._address = api, turns, timeout, address
        if may_repeat:  # The server shuts out the calls that began before this one.
            address["attempt"] = time.time_ns() // 1000
        self._urls = list(api.urls)
        self._main = Lane("main")
        self._lanes = {"main": self._main}
        self._moderated = False
        self._news = asyncio.Event()

    async def write(self, pieces: Iterable[Piece] | AsyncIterable[Piece]) -> bool:
        self._authorize()
        reading = asyncio.create_task(self._read(pieces))
        reading.add_done_callback(lambda _: self._news.set())
        try:
            await self._follow(reading)
            complete = await self._end_lanes("error" if reading.exception() else "close") == "closed"
            reading.result()
        except Stopped:
            complete = False
        except BaseException as error:
            reading.cancel()
            cancelled = not isinstance(error, Exception)
            if cancelled:  # what was written stays
                with contextlib.suppress(Error, Stopped):
                    await self._end_lanes("cancel")
            with contextlib.suppress(Error):
                await self._post(self._main, "cancel" if cancelled else "error")
                await self._post(self._main, "finish")
            raise
        reading.cancel()
        await self._post(self._main, "finish")
        return complete

    def _authorize(self) -> bool:
        """While the token function fails, the last token is used."""
        with contextlib.suppress(Error):
            self._api.authorize()
            return True
        return False

    def _others(self) -> list[Lane]:
        return [lane for lane in self._lanes.values() if lane is not self._main and not lane.full]

    def _add(self, piece: Piece) -> None:
        key, text = piece if isinstance(piece, tuple) else ("main", piece)
        if text is None or text == "":
            return
        lane = self._lanes.get(key or "main") or self._lanes.setdefault(key, Lane(key))
        if not lane.full:
            lane.text += lane.pieces.encode(text)
        self._news.set()

    async def _read(self, pieces: Iterable[Piece] | AsyncIterable[Piece]) -> None:
        if isinstance(pieces, AsyncIterable):
            async for piece in pieces:
                self._add(piece)
                await asyncio.sleep(0)
            return
        thread = ThreadPoolExecutor(1)  # the loop's own threads must stay free for the requests
        boxed = ([piece] for piece in pieces)
        try:
            while box := await asyncio.wrap_future(thread.submit(lambda: next(boxed, None))):
                self._add(box[0])
        finally:
            thread.submit(boxed.close)
            thread.shutdown(wait=False)

    async def _follow(self, reading: asyncio.Task[None]) -> None:
        """Posts the text as it grows, until all is read and posted."""
        heard = posted = time.monotonic()
        while True:
            if self._news.is_set():
                heard = time.monotonic()
            self._news.clear()
            due = [lane for lane in (*self._others(), self._main) if lane.posted < len(lane.text)]
            if not due and reading.done():
                return
            if not due and time.monotonic() - posted < KEEP_ALIVE_S:
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._news.wait(), posted + KEEP_ALIVE_S - time.monotonic())
                continue
            if due or time.monotonic() - heard < SILENCE_S_MAX:
                for lane in due or [self._main]:
                    await self._flush(lane)
            posted = time.monotonic()
            await asyncio.wait([reading], timeout=BATCH_S)

    async def _flush(self, lane: Lane) -> None:
        """Posts what is new.  If nothing is, the empty delta shows that the answer is alive."""
        try:
            if self._moderated and lane.posted == len(lane.text):  # moderation may have changed the length
                status = await self._post(lane, "delta", lambda: {"payload": {"kind": "text", "delta": ""}})
            else:
                status = "snapshot_required" if self._moderated else await self._post_delta(lane)
                self._moderated = status == "snapshot_required"
                if self._moderated:
                    status = await self._post(lane, "snapshot", lane.snapshot)
        except Error as error:
            if error.code != Err.ETOOBIG or lane is self._main:
                raise
            lane.full = True  # long reasoning must not cost the answer
            return
        if status in ("closed", "error", "cancelled", "superseded"):
            raise Stopped

    async def _post_delta(self, lane: Lane) -> str:
        """Also restores text that a crash has lost, but none that somebody has erased."""
        offset = lane.posted
        status = await self._post(lane, "delta", lane.delta)
        if status == "offset_mismatch" and (offset or self._may_repeat):
            status = await self._post(lane, "snapshot", lane.restored if offset else lane.snapshot)
        if status in ("offset_mismatch", "text_replaced"):
            lane.posted, lane.shared = offset, True
            status = await self._post(lane, "delta", lane.delta)
        return status

    async def _end_lanes(self, kind: str) -> str:
        """Posts the rest of the text and ends each lane.  Returns the status of the main one."""
        for lane in (*self._others(), self._main):
            lane.text += lane.pieces.rest()
            while lane.posted < len(lane.text) and not lane.full:
                await self._flush(lane)
        for lane in self._others():
            await self._end(lane, kind)
        return await self._end(self._main, kind)

    async def _end(self, lane: Lane, kind: str) -> str:
        def final() -> Fields:
            fields = lane.final()
            return fields and {**fields, "append_only": not self._moderated}

        try:
            status = await self._post(lane, kind, final)
            return await self._post(lane, kind) if status == "text_replaced" else status
        except Error as error:
            if error.code != Err.ETOOBIG:
                raise
        await self._flush(lane)  # The text is too long for one event, so only its length can be checked.
        return await self._post(lane, kind)

    async def _post(self, lane: Lane, kind: str, fields: Callable[[], Fields] = dict) -> str:
        """Repeats one event until it is answered.  Returns the lane's status, or the code of a 409."""
        body: Fields = {}
        deadline, pause, renewed = 0.0, BATCH_S, False
        while True:
            async with self._turns.take():
                body = body or {**self._address, **fields(), "event_key": lane.key, "event_id": uuid.uuid4().hex,
                                "event_type": "stream." + kind}
                status, result = await self._exchange(body)
                patience = time.monotonic() + THROTTLED_S_MAX
                while status == 429 and time.monotonic() < patience:  # it keeps its turn
                    await asyncio.sleep(random.uniform(BATCH_S, 0.5))
                    status, result = await self._exchange(body)
            if status in (200, 409):
                return result
            deadline = deadline or time.monotonic() + self._timeout
            if status == 401 and not renewed and time.monotonic() <= deadline:
                renewed = self._authorize()
            elif "attempt" in body and "attempt needs feature level" in result:
                del body["attempt"], self._address["attempt"]
            elif status < 500 and status not in (408, 429):
                raise Error(Err.ECONFIG if "not_configured" in result else CODES.get(status, Err.EINVAL), result)
            elif status == 429 or time.monotonic() > deadline:
                raise Error(Err.ETIMEOUT, result)
            await asyncio.sleep(pause * random.uniform(0.5, 1))
            pause = min(pause * 2, 1)

    async def _exchange(self, body: Fields) -> tuple[int, str]:
        """The HTTP status, with what _post returns or the text of a failure.  A failure moves on to the next URL."""
        url = self._urls[0].rstrip("/")
        try:
            status, text = await asyncio.to_thread(self._api.exchange, url + "/message/event", body)
            if status in (200, 409):
                answer = json.loads(text)
                return status, str(answer["code"] if status == 409 else answer["data"]["stream_status"])
            failure = f"cannot stream at {url}: HTTP {status} {text:.200}"
            status = 413 if status == 400 and '"payload has ' in text else status  # more than limits.maxPayload
        except (OSError, ValueError, http.client.HTTPException) as error:
            status, failure = 503, f"cannot stream at {url}: {error}"
        self._urls.append(self._urls.pop(0))
        return status, failure
