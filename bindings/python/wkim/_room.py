"""The messages of a live room (docs/features/rooms.md).

They are kept apart from the client's chats, so that they cannot crowd those out.
"""
import asyncio
import collections
import contextlib
import random
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Protocol

from ._abi import ChannelType, Err, Flag, Message
from ._catch_up import PAGE, CatchUp
from ._library import Error
from ._native import LOGGER

PAUSE_S_MAX = 5
WAITING_MAX = 1000
WAITING_BYTES_MAX = 16 << 20


@contextlib.contextmanager
def until_closed() -> Iterator[None]:
    try:
        yield
    except Error as error:
        if error.code != Err.ESTOPPED:
            raise


def pauses() -> Iterator[float]:
    pause = 0.1
    while True:
        yield pause * random.uniform(0.5, 1)
        pause = min(pause * 2, PAUSE_S_MAX)


class Room:
    """A room that Client.join has joined.  Iterate over it for its messages, until it is left or the client closes."""

    def __init__(self, channel_id: str, uid: str, api: CatchUp | None, on_end: Callable[[str], None]) -> None:
        self.channel_id = channel_id
        self._uid, self._api, self._on_end = uid, api, on_end
        self._ready: collections.deque[Message] = collections.deque()  # checked for gaps and duplicates
        self._waiting: collections.deque[Message] = collections.deque()
        self._waiting_bytes = 0
        self._seq = self._id = 0  # of the last stored message that was checked
        self._sent: collections.deque[int] = collections.deque(maxlen=PAGE)  # these leave gaps that need no request
        self._rejoined = False
        self._filling: asyncio.Task[None] | None = None
        self._ended: Error | None = None
        self._news = asyncio.Event()

    async def receive(self, timeout: float | None = None) -> Message:
        """The next message.  Raises ETIMEOUT, or once all are read what ended the room: Refused if access was lost."""
        clock = asyncio.get_running_loop().time
        start = clock()
        while not self._advance():
            if self._ended is not None and self._filling is None:
                raise self._ended
            self._news.clear()
            try:
                await asyncio.wait_for(self._news.wait(), None if timeout is None else start + timeout - clock())
            except TimeoutError:
                raise Error(Err.ETIMEOUT, f"no message came within {timeout} s") from None
        return self._ready.popleft()

    async def __aiter__(self) -> AsyncIterator[Message]:
        with until_closed():
            while True:
                yield await self.receive()

    async def viewers(self) -> int:
        """The number of connections in the room.  It needs the client API."""
        if self._api is None:
            raise Error(Err.EINVAL, "viewers() needs catch_up, the URL of the client API")
        return await self._api.viewers(self.channel_id)

    async def leave(self) -> None:
        self._end(Error(Err.ESTOPPED, "the room was left"))

    async def _start(self, history: int) -> None:
        if self._api is not None:  # even without history, a later gap needs a beginning
            await self._fetch(self._api, 0, history or 1)
        if not history:
            self._ready.clear()

    def _resume(self) -> None:
        self._rejoined = True
        self._news.set()

    def _end(self, error: Error) -> None:
        if self._ended is None:
            self._ended = error
            if self._filling is not None:
                self._filling.cancel()
            self._news.set()
            self._on_end(self.channel_id)

    def _arrived(self, message: Message) -> None:
        self._waiting.append(message)
        self._waiting_bytes += len(message.payload)
        while len(self._waiting) > WAITING_MAX or self._waiting_bytes > WAITING_BYTES_MAX:
            self._pop()
        self._news.set()

    def _pop(self) -> Message:
        self._waiting_bytes -= len(self._waiting[0].payload)
        return self._waiting.popleft()

    def _advance(self) -> bool:
        """Returns whether a message is ready."""
        api = None if self._ended else self._api
        while self._waiting and not self._ready and self._filling is None:
            message = self._pop()
            if message.flags & (Flag.NO_PERSIST | Flag.SYNC_ONCE):
                self._ready.append(message)
            elif api and any(seq not in self._sent for seq in range(self._seq + 1, message.message_seq)):
                self._fill(api, message)
            elif self._is_new(message):
                self._ready.append(message)
        if api and self._rejoined and not self._ready and self._filling is None:
            self._rejoined = False
            self._fill(api, None)
        return bool(self._ready)

    def _is_new(self, message: Message) -> bool:
        new = message.message_seq > self._seq or message.message_id > self._id  # a restore reuses sequence numbers
        if new:
            self._seq, self._id = message.message_seq, message.message_id
        return new

    def _fill(self, api: CatchUp, before: Message | None) -> None:
        """Fetches the last page of a gap.  It is a task, so that it outlasts the timeout of a receive."""
        def filled(_: object) -> None:
            if before is not None and self._is_new(before):
                self._ready.append(before)
            self._filling = None
            self._news.set()

        self._filling = asyncio.create_task(self._fetch_patiently(api, before.message_seq - 1 if before else 0))
        self._filling.add_done_callback(filled)

    async def _fetch_patiently(self, api: CatchUp, last: int) -> None:
        for pause in pauses():
            try:
                return await self._fetch(api, last, PAGE)
            except Exception as error:
                if not isinstance(error, Error) or error.code != Err.EAGAIN:
                    return self._end(error if isinstance(error, Error) else Error(Err.EPROTO, f"the room failed: {error!r}"))
                LOGGER.warning("room %r: %s", self.channel_id, error.text)
            await asyncio.sleep(pause)

    async def _fetch(self, api: CatchUp, last: int, limit: int) -> None:
        page = await api.latest((self.channel_id, ChannelType.LIVE), self._seq, last, limit)
        self._ready.extend(message for message in page if self._is_new(message) and message.from_uid != self._uid)


class _Wait(Protocol):
    def __call__[T](self, call: Coroutine[Any, Any, T]) -> T: ...


class SyncRoom:
    """Room for threads, from SyncClient.join."""

    def __init__(self, room: Room, wait: _Wait) -> None:
        self.channel_id = room.channel_id
        self._room, self._wait = room, wait

    def receive(self, timeout: float | None = None) -> Message:
        return self._wait(self._room.receive(timeout))

    def __iter__(self) -> Iterator[Message]:
        with until_closed():
            while True:
                yield self.receive()

    def viewers(self) -> int:
        return self._wait(self._room.viewers())

    def leave(self) -> None:
        with until_closed():
            self._wait(self._room.leave())
