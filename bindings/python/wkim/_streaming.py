"""Writes a streamed answer through the client API (docs/streams.md)."""
from __future__ import annotations

import asyncio
import contextlib
import http.client
import json
import random
import time
import uuid
from collections.abc import AsyncIterable, Iterable
from concurrent.futures import ThreadPoolExecutor

from ._abi import Err
from ._catch_up import CatchUp
from ._library import Error

BATCH_S = 0.1  # pieces that come faster are joined, to stay within clientApi.requestsPerSecond
CODES = {401: Err.EDENIED, 403: Err.EDENIED, 404: Err.ENOTFOUND, 413: Err.ETOOBIG}


class Answer:
    def __init__(self, api: CatchUp, timeout: float, **address: object) -> None:
        self._api, self._timeout, self._address = api, timeout, address
        self._urls = list(api.urls)
        self._text = bytearray()
        self._news = asyncio.Event()

    async def write(self, pieces: Iterable[str] | AsyncIterable[str]) -> bool:
        self._api.authorize()
        reading = asyncio.create_task(self._read(pieces))
        reading.add_done_callback(lambda _: self._news.set())
        try:
            complete = await self._follow(reading)
            if complete:
                end = "error" if reading.exception() else "close"
                complete = await self._post(end, payload={"snapshot": self._snapshot()}) == "closed"
                reading.result()
        except BaseException:
            reading.cancel()
            with contextlib.suppress(Error):
                await self._post("error")
                await self._post("finish")
            raise
        reading.cancel()
        await self._post("finish")
        return complete

    def _add(self, piece: str) -> None:
        self._text += piece.encode(errors="replace")
        self._news.set()

    async def _read(self, pieces: Iterable[str] | AsyncIterable[str]) -> None:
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

    def _snapshot(self) -> dict[str, str]:
        return {"kind": "text", "text": self._text.decode()}

    async def _follow(self, reading: asyncio.Task[None]) -> bool:
        """Posts the text as it grows.  False: somebody else has ended the stream."""
        posted, moderated, status = 0, False, "open"
        while status == "open" and (posted < len(self._text) or not reading.done()):
            if posted == len(self._text):
                self._news.clear()
                await self._news.wait()
                continue
            offset, posted = posted, len(self._text)
            if not moderated:
                status = await self._post("delta", text_offset=offset,
                                          payload={"kind": "text", "delta": self._text[offset:].decode()})
                moderated = status == "snapshot_required"
            if moderated or status == "offset_mismatch":
                posted = len(self._text)
                status = await self._post("snapshot", payload=self._snapshot())
            await asyncio.wait([reading], timeout=BATCH_S)
        return status == "open"

    async def _post(self, kind: str, **fields: object) -> str:
        """Repeats one event until it is answered.  Returns the lane's status, or the code of a 409."""
        body = {**self._address, **fields, "event_id": uuid.uuid4().hex, "event_type": "stream." + kind}
        deadline, pause, renewed = time.monotonic() + self._timeout, BATCH_S, False
        while True:
            url = self._urls[0].rstrip("/")
            try:
                status, text = await asyncio.to_thread(self._api.exchange, url + "/message/event", body)
                if status in (200, 409):
                    answer = json.loads(text)
                    return str(answer["code"] if status == 409 else answer["data"]["stream_status"])
                failure = f"cannot stream at {url}: HTTP {status} {text:.200}"
            except (OSError, ValueError, http.client.HTTPException) as error:
                status, failure = 503, f"cannot stream at {url}: {error}"
            if status == 401 and not renewed:
                self._api.authorize()
                renewed = True
            elif status < 500 and status not in (408, 429):
                raise Error(Err.ECONFIG if "not_configured" in failure else CODES.get(status, Err.EINVAL), failure)
            elif time.monotonic() > deadline:
                raise Error(Err.ETIMEOUT, failure)
            self._urls.append(self._urls.pop(0))
            await asyncio.sleep(pause * random.uniform(0.5, 1))
            pause = min(pause * 2, 1)
