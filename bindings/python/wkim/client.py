"""A WebSocket client for bots and tests.  It needs the extra: pip install "wkim[client]"."""
import asyncio
import base64
import collections
import contextlib
import itertools
import json
import random
import ssl
import threading
import time
import uuid
from collections.abc import AsyncIterable, AsyncIterator, Callable, Coroutine, Iterable, Iterator
from typing import Any, Literal, NamedTuple

from ._abi import ChannelType, Err, Flag, Message, Reason, Sent
from ._catch_up import PAGE, CatchUp, named_url, stored_id
from ._extras import SYSTEM_UID, Payload, encode
from ._library import RETRY_REASONS, Error, Path, Refused
from ._native import LOGGER
from ._room import Room, SyncRoom, pauses, until_closed
from ._streaming import Answer, Piece, Turns

try:
    from websockets.asyncio.client import ClientConnection, connect
    from websockets.exceptions import WebSocketException
except ImportError as missing:
    raise ImportError('wkim.client needs websockets 17.4 or later: pip install "wkim[client]"') from missing

__all__ = ["Client", "Gap", "Room", "SyncClient", "SyncRoom"]
PING_S = 30
CONNECT_S = 10
PAUSE_S_MAX = 5
CATCH_UP_S = 60  # for so long an API that the server has named may fail
JOIN_TRIES = 5  # of the first join; later ones go on
UNREAD_MAX = 100000
REMEMBERED_IDS = 10000
REQUEST_BYTES_MAX = 1 << 20  # the server closes the connection after a longer one
FLAGS = {"noPersist": Flag.NO_PERSIST, "redDot": Flag.RED_DOT, "syncOnce": Flag.SYNC_ONCE}
SETTINGS = {"receipt": 0x80, "signal": 0x20, "topic": 0x08, "stream": 0x02}


class Gap(Error):
    """Raised by receive, in the place of messages that may have been missed during a reconnect.  The client goes on."""


class _Request(NamedTuple):
    text: str
    repeatable: bool
    response: asyncio.Future[dict[str, Any]]


def _refused(what: str, reason: int) -> Refused:
    known = reason in Reason.__members__.values()
    return Refused(Err.EDENIED, "%s: %s" % (what, Reason(reason).name if known else "reason %d" % reason), reason)


def _result(what: str, response: dict[str, Any]) -> dict[str, Any]:
    reason = response["error"]["code"] if "error" in response else response["result"].get("reasonCode", Reason.SUCCESS)
    if reason < 0:
        raise Error(Err.EINVAL, "%s: %s" % (what, response["error"]["message"]))
    if reason != Reason.SUCCESS:
        raise _refused(what + " was refused", reason)
    return dict(response["result"])


def _frame(text: str | bytes) -> dict[str, Any]:
    """With the server's switch easySdk, a payload comes as a JSON object and the system account's chat has a name.
    The app gets the same from both forms, so the payload keeps the bytes that were sent."""
    text = text if isinstance(text, str) else text.decode()
    head, found, rest = text.partition(',"payload":{')  # within a string, its quotes would be escaped
    if found:
        rest = "{" + rest
        _, end = json.JSONDecoder(parse_int=str).raw_decode(rest)  # int() refuses very long numbers
        text = '%s,"payload":"%s"%s' % (head, base64.b64encode(rest[:end].encode()).decode(), rest[end:])
    frame: dict[str, Any] = json.loads(text)
    params = frame["params"] if frame.get("method") == "recv" else {}
    if (params.get("channelId"), params.get("channelType")) == (SYSTEM_UID, ChannelType.PERSON):
        params["channelId"] = ""
    if params.get("fromUid") == SYSTEM_UID:
        params["fromUid"] = ""
    return frame


def _message(uid: str, m: dict[str, Any]) -> Message:
    return Message(
        message_id=int(m["messageId"]), message_seq=m["messageSeq"], timestamp_ms=m["timestamp"] * 1000,
        expire_s=m.get("expire", 0), flags=sum(FLAGS.get(name, 0) for name in m.get("header", ())),
        setting=sum(SETTINGS.get(name, 0) for name in m.get("setting", ())), channel_type=m["channelType"],
        channel_id=stored_id(uid, m["channelId"], m["channelType"]),
        from_uid=m["fromUid"], client_msg_no=m.get("clientMsgNo", ""), topic=m.get("topic", ""),
        payload=base64.b64decode(m["payload"] or ""), events=b"")


class Client:
    """One device of a user, for asyncio:

        async with Client("ws://127.0.0.1:5200", "robot", token="secret") as robot:
            async for message in robot:
                try:
                    await robot.reply(message, "You said: " + message.text)
                except wkim.Error as error:  # the user has blocked the robot, or there is an outage
                    logging.warning("no answer to %s: %s", message.from_uid, error)

    After a lost connection it tries the urls in turn and repeats unanswered sends.  A kick or a refused login ends it.
    token may be a function, which is called for each login.  on_connect runs after each login, and on_event gets the
    pieces of streamed messages; neither may block.  timeout limits a send.

    After each reconnect the client fetches the stored messages that it has missed from the client API, and delivers
    them before newer ones.  The server says where that API is.  If the client cannot use it, receive raises Gap.
    catch_up gives its URL instead, or several, and the client then waits for it.  With False, gaps pass unnoticed.
    """

    def __init__(self, urls: str | Iterable[str], uid: str, *, token: str | Callable[[], str] = "",
                 device_flag: int = 0, device_id: str = "", ca_file: Path = "", timeout: float = 30,
                 on_connect: Callable[[], object] | None = None,
                 on_event: Callable[[dict[str, Any]], object] | None = None,
                 catch_up: str | Iterable[str] | Literal[False] | None = None) -> None:
        self.uid = uid
        self._urls = [urls] if isinstance(urls, str) else list(urls)
        if not self._urls or not all(url.startswith(("ws://", "wss://")) for url in self._urls):
            raise Error(Err.EINVAL, "urls must start with ws:// or wss://, as in ws://127.0.0.1:5200")
        apis = [catch_up] if isinstance(catch_up, str) else list(catch_up or ())
        secure = any(url.startswith(("wss", "https")) for url in self._urls + apis)
        self._tls = ssl.create_default_context() if secure or ca_file else None
        if self._tls and ca_file:
            self._tls.load_verify_locations(ca_file)
        self._device: dict[str, Any] = {"uid": uid, "deviceId": device_id or uuid.uuid4().hex, "deviceFlag": device_flag}
        self._token, self._timeout, self._on_connect, self._on_event = token, timeout, on_connect, on_event
        self._catch_up = CatchUp(apis, uid, device_flag, self._device["deviceId"], self._current_token, self._tls) if apis else None
        self._finds_api = not apis and catch_up is not False
        self._named_api = ""  # by the latest login that has named one
        self._login_token = ""  # for that API, since asking for another token may end the connection's
        self._held: list[Message] | None = None  # what arrives while a catch-up is due
        self._fetched: set[int] = set()  # ids of the latest catch-up, however many
        self._joined: dict[str, Room] = {}
        self._watched: set[str] = set()  # by this connection, as the server has answered
        self._ids = itertools.count(1)
        self._requests: dict[str, _Request] = {}
        self._seen: collections.OrderedDict[int, None] = collections.OrderedDict()
        self._unread: collections.deque[Message | Gap] = collections.deque()
        self._outbox: asyncio.Queue[str] | None = None  # of the current connection
        self._task: asyncio.Task[None] | None = None
        self._ended: Error | None = Error(Err.ESTOPPED, "the client is not open: use it inside `with`")

    @property
    def connected(self) -> bool:
        return self._outbox is not None

    async def __aenter__(self) -> Client:
        if self._ended is None:
            raise Error(Err.EEXIST, "the client is open already")
        socket = await self._connect()
        try:
            if self._finds_api:
                self._catch_up = await self._start_named_api()
            elif self._catch_up is not None:
                await self._catch_up.start()
        except BaseException:
            await socket.close()
            raise
        self._held = None
        self._ended, self._news, self.__turns = None, asyncio.Event(), Turns()
        self._task = asyncio.create_task(self._run(socket))
        await asyncio.sleep(0)  # the task takes the socket over
        return self

    async def _start_named_api(self) -> CatchUp | None:
        if not self._named_api:
            return None
        catch_up = CatchUp([self._named_api], self.uid, self._device["deviceFlag"], self._device["deviceId"],
                           lambda: self._login_token, self._tls)
        try:
            await catch_up.start()
        except Error as error:
            LOGGER.warning("client %r will report gaps instead of filling them: %s", self.uid, error.text)
            return None
        return catch_up

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        if self._task is not None:
            self._end(Error(Err.ESTOPPED, "the client was closed"))
            self._task.cancel()
            await asyncio.wait([self._task])

    async def send(self, channel_id: str, payload: Payload, *, channel_type: int = ChannelType.PERSON,
                   client_msg_no: str = "", flags: int = Flag.RED_DOT, expire_s: int = 0, topic: str = "") -> Sent:
        """Returns when the message is stored.  Raises Refused, or ETIMEOUT if the outcome is unknown.

        The topic "re:7" makes it a reply in the thread of message 7."""
        return await self._send_message(channel_id, payload, channel_type, client_msg_no, flags, expire_s, topic)

    async def stream(self, channel_id: str, pieces: Iterable[Piece] | AsyncIterable[Piece], *,
                     channel_type: int = ChannelType.PERSON, client_msg_no: str = "", topic: str = "") -> bool:
        """Sends a message whose text appears piece by piece.  Returns False if it was stopped before its end.

        A piece is text of the answer, or (lane, text) for another lane, such as "reasoning".  None adds nothing.
        It needs the client API, and clientApi.streams on the server.  A failed request is repeated for up to timeout, a
        throttled one for longer, and no text is doubled or left out.  A plain iterable runs on a thread of its own, so
        it may block.  If it raises, the stream ends with an error.  If this call is cancelled, so is the stream.
        A later call with the same client_msg_no, also of another process, takes an open answer over."""
        if self._catch_up is None:
            raise Error(Err.EINVAL, "stream() needs catch_up, the URL of the client API")
        if self._ended is not None:
            raise self._ended
        number = client_msg_no or uuid.uuid4().hex
        sent = await self.__turns.begin(lambda: self._send_message(
            channel_id, "", channel_type, number, Flag.RED_DOT, 0, topic, stream=True), self._timeout, channel_type == ChannelType.LIVE)
        return await Answer(self._catch_up, self.__turns, self._timeout, may_repeat=bool(client_msg_no), channel_id=channel_id,
                            client_msg_no=number, channel_type=channel_type or ChannelType.PERSON,
                            message_id=sent.message_id).write(pieces)

    async def _send_message(self, channel_id: str, payload: Payload, channel_type: int, client_msg_no: str, flags: int,
                            expire_s: int, topic: str, stream: bool = False) -> Sent:
        more = {"topic": topic, "setting": {"topic": bool(topic), "stream": stream}} if topic or stream else {}
        client_msg_no = client_msg_no or uuid.uuid4().hex
        result = await self._request("send", not flags & Flag.NO_PERSIST, {
            "channelId": channel_id, "channelType": channel_type or ChannelType.PERSON, "clientMsgNo": client_msg_no,
            "payload": base64.b64encode(encode(payload)).decode(), "expire": expire_s, **more,
            "header": {name: bool(flags & bit) for name, bit in FLAGS.items()}})
        if channel_type == ChannelType.LIVE and channel_id in self._joined and not flags & Flag.SYNC_ONCE:
            self._joined[channel_id]._sent.append(result["messageSeq"])
        return Sent(int(result["messageId"]), result["messageSeq"], client_msg_no)

    async def reply(self, message: Message, payload: Payload, *, topic: str = "") -> Sent:
        """Answers in the chat of the message; a notice without a sender is answered to the system account.

        With topic=message.topic, the answer stays in the message's thread."""
        to_sender = message.channel_type == ChannelType.PERSON and message.to == self.uid
        return await self.send((message.from_uid if to_sender else message.to) or SYSTEM_UID, payload,
                               channel_type=message.channel_type, topic=topic)

    async def receive(self, timeout: float | None = None) -> Message:
        """The next message.  Raises ETIMEOUT, Gap, or what ended the client once all messages are read."""
        while not self._unread:
            if self._ended is not None:
                raise self._ended
            self._news.clear()
            try:
                await asyncio.wait_for(self._news.wait(), timeout)
            except TimeoutError:
                raise Error(Err.ETIMEOUT, "no message came within %s s" % timeout) from None
        if isinstance(found := self._unread.popleft(), Gap):
            raise found
        return found

    async def __aiter__(self) -> AsyncIterator[Message]:
        with until_closed():
            while True:
                yield await self.receive()

    async def join(self, channel_id: str, *, history: int = 0) -> Room:
        """Watches a live room, also after a reconnect, starting with its last `history` messages.  Raises Refused.

        History, and filling gaps from it, need the client API."""
        if not 0 <= history <= PAGE:
            raise Error(Err.EINVAL, "history must be from 0 to %d, not %r" % (PAGE, history))
        if history and self._catch_up is None:
            raise Error(Err.EINVAL, "a room's history needs catch_up, the URL of the client API")
        if channel_id in self._joined:
            raise Error(Err.EEXIST, "the room %r is joined already" % channel_id)
        self._joined[channel_id] = room = Room(channel_id, self.uid, self._catch_up, self._unsubscribe)
        try:
            await self._subscribe(room, JOIN_TRIES)
            await room._start(history)
        except BaseException:
            await room.leave()
            raise
        return room

    async def _subscribe(self, room: Room, tries: int | None) -> None:
        for tried, pause in enumerate(pauses(), 1):
            if room._ended is not None:
                raise room._ended
            try:
                await self._request("subscribe", True, {"channelId": room.channel_id, "channelType": ChannelType.LIVE})
                return
            except Error as error:
                again = error.reason in RETRY_REASONS if isinstance(error, Refused) else error.code == Err.ETIMEOUT and not tries
                if not again or tried == tries:
                    raise
            await asyncio.sleep(pause)

    async def _rejoin(self, room: Room) -> None:
        try:
            await self._subscribe(room, None)
            room._resume()
        except Error as error:
            room._end(error)

    def _unsubscribe(self, channel_id: str) -> None:
        del self._joined[channel_id]
        if self._outbox is not None:
            self._outbox.put_nowait(json.dumps({"id": str(next(self._ids)), "method": "unsubscribe",
                                                "params": {"channelId": channel_id, "channelType": ChannelType.LIVE}}))

    async def _request(self, method: str, repeatable: bool, params: dict[str, Any]) -> dict[str, Any]:
        if self._ended is not None:
            raise self._ended
        key = str(next(self._ids))
        text = json.dumps({"id": key, "method": method, "params": params})
        if len(text) > REQUEST_BYTES_MAX:
            raise Error(Err.ETOOBIG, "the encoded message has %d bytes, at most %d fit" % (len(text), REQUEST_BYTES_MAX))
        self._requests[key] = request = _Request(text, repeatable, asyncio.get_running_loop().create_future())
        if self._outbox is not None:
            self._outbox.put_nowait(text)
        try:
            return _result(method, await asyncio.wait_for(request.response, self._timeout))
        except TimeoutError:
            raise Error(Err.ETIMEOUT, "%s got no answer within %g s" % (method, self._timeout)) from None
        finally:
            del self._requests[key]

    def _current_token(self) -> str:
        """The function may ask a back-end that is down for now, so its failure is one that may pass."""
        try:
            return self._token() if callable(self._token) else self._token
        except Exception as error:
            raise Error(Err.EAGAIN, "the token function failed: %r" % error) from error

    async def _log_in(self, url: str) -> ClientConnection:
        token = self._current_token()
        socket = await connect(url, ssl=self._tls if url.startswith("wss") else None, proxy=None, max_size=None,
                               ping_interval=None, close_timeout=1)
        try:
            login = {**self._device, "token": token, "clientApi": int(self._finds_api)}
            await socket.send(json.dumps({"id": "0", "method": "connect", "params": login}))
            result = _result("the login", json.loads(await socket.recv()))
            self._named_api = named_url(url, result.get("clientApi", "")) or self._named_api
            self._login_token = token
        except BaseException:
            await socket.close()
            raise
        return socket

    async def _connect(self) -> ClientConnection:
        """Tries each URL once.  EAGAIN: it may work later."""
        failures = []
        for url in self._urls:
            try:
                return await asyncio.wait_for(self._log_in(url), CONNECT_S)
            except (OSError, ValueError, WebSocketException, Refused) as error:
                if isinstance(error, Refused) and error.reason not in RETRY_REASONS:
                    raise
                failures.append("%s: %s" % (url, str(error) or "timed out"))
        raise Error(Err.EAGAIN, "cannot log in over JSON-RPC: " + "; ".join(failures))

    async def _reconnect(self) -> ClientConnection:
        pause = 0.1
        while True:
            await asyncio.sleep(pause * random.uniform(0.5, 1))
            try:
                return await self._connect()
            except Error as error:
                if error.code != Err.EAGAIN or self._ended is not None:
                    raise
                LOGGER.warning("client %r: %s", self.uid, error.text)
            pause = min(pause * 2, PAUSE_S_MAX)

    async def _run(self, socket: ClientConnection) -> None:
        try:
            while self._ended is None:
                with contextlib.suppress(WebSocketException):
                    await self._serve(socket)
                for request in self._requests.values():
                    if not request.repeatable and not request.response.done():
                        request.response.set_exception(Error(Err.EUNKNOWN, "the connection was lost"))
                if self._catch_up is not None and self._held is None:
                    self._held, self._fetched = [], set()
                socket = await self._reconnect()
                if self._finds_api and self._catch_up is None:
                    self._report_gap("the client cannot use the server's client API")
                elif self._finds_api and self._catch_up is not None:
                    self._catch_up.urls = [self._named_api]
            await socket.close()
        except Exception as error:
            self._fail(error)

    async def _recover(self, catch_up: CatchUp, socket: ClientConnection) -> None:
        try:
            await self._fetch_missed(catch_up)
            held, self._held = self._held or [], None
            for message in held:
                self._keep(message)
        except Exception as error:
            self._fail(error)
            socket.transport.abort()

    async def _fetch_missed(self, catch_up: CatchUp) -> None:
        pause, deadline = 0.1, None
        while self._held is not None:
            try:
                async for message in catch_up.missed():
                    while len(self._unread) >= UNREAD_MAX // 2:
                        await asyncio.sleep(0.1)
                    self._keep(message)
                    self._fetched.add(message.message_id)
                break
            except Error as error:
                deadline = deadline or time.monotonic() + CATCH_UP_S
                if self._finds_api and (error.code != Err.EAGAIN or time.monotonic() >= deadline):
                    self._report_gap(error.text)
                    break
                if error.code != Err.EAGAIN:
                    raise
                LOGGER.warning("client %r: %s", self.uid, error.text)
                await asyncio.sleep(pause)
                pause = min(pause * 2, PAUSE_S_MAX)

    def _report_gap(self, cause: str) -> None:
        if not self._unread or not isinstance(self._unread[-1], Gap):
            self._unread.append(Gap(Err.EUNKNOWN, "messages may have been missed during a reconnect: %s.  Give catch_up the "
                                                  "URL of the client API, or False to ignore gaps" % cause))
            self._news.set()

    def _fail(self, error: Exception) -> None:
        self._end(error if isinstance(error, Error) else Error(Err.EPROTO, "the client failed: %r" % error))

    def _end(self, error: Error) -> None:
        self._ended = self._ended or error
        self._news.set()
        for room in list(self._joined.values()):
            room._end(error)
        for request in self._requests.values():
            if not request.response.done():
                request.response.set_exception(error)

    async def _serve(self, socket: ClientConnection) -> None:
        outbox: asyncio.Queue[str] = asyncio.Queue()
        self._outbox, self._watched = outbox, set()
        for request in self._requests.values():
            outbox.put_nowait(request.text)
        tasks = [asyncio.create_task(_write(socket, outbox)), asyncio.create_task(self._ping(socket))]
        tasks += [asyncio.create_task(self._rejoin(room)) for room in self._joined.values()]
        if self._catch_up is not None:
            tasks.append(asyncio.create_task(self._recover(self._catch_up, socket)))
        try:
            if self._on_connect is not None:
                asyncio.get_running_loop().call_soon(self._on_connect)
            async for text in socket:
                self._handle(_frame(text), outbox)
        finally:
            self._outbox = None
            for task in tasks:
                task.cancel()
            await socket.close()

    async def _ping(self, socket: ClientConnection) -> None:
        with contextlib.suppress(Error):
            while self._ended is None:
                await asyncio.sleep(PING_S)
                await self._request("ping", True, {})
        socket.transport.abort()

    def _handle(self, frame: dict[str, Any], outbox: asyncio.Queue[str]) -> None:
        method, params = frame.get("method"), frame.get("params", {})
        self._follow_rooms(frame)
        if method == "recv" and params["channelType"] == ChannelType.LIVE and params["channelId"] in self._watched:
            if room := self._joined.get(params["channelId"]):
                room._arrived(_message(self.uid, params))
        elif method == "recv":
            self._arrived(_message(self.uid, params))
            receipt = {name: params[name] for name in ("header", "messageId", "messageSeq") if name in params}
            outbox.put_nowait(json.dumps({"method": "recvack", "params": receipt}))
        elif method == "disconnect":
            raise _refused("the server ended the session (%s)" % params.get("reason", "no text"), params["reasonCode"])
        elif method == "event" and self._on_event is not None:
            asyncio.get_running_loop().call_soon(self._on_event, params)
        elif (request := self._requests.get(frame.get("id", ""))) and not request.response.done():
            request.response.set_result(frame)

    def _follow_rooms(self, frame: dict[str, Any]) -> None:
        result = frame.get("result") or {}
        if result.get("channelType") == ChannelType.LIVE and result.get("reasonCode") == Reason.SUCCESS:
            (self._watched.discard if result.get("action") else self._watched.add)(result.get("channelId", ""))
        elif frame.get("method") == "event" and frame["params"].get("type") == "room_left" and self._watched:
            with contextlib.suppress(ValueError, KeyError, TypeError):  # a back-end's own event may have this type
                left = json.loads(frame["params"]["data"])
                error = _refused("removed from the room %r" % left["channel_id"], left["reason"])
                self._watched.remove(left["channel_id"])
                self._joined[left["channel_id"]]._end(error)

    def _arrived(self, message: Message) -> None:
        if self._held is None:
            self._keep(message)
        elif len(self._held) < UNREAD_MAX:
            self._held.append(message)
        else:
            raise Error(Err.EBUSY, "%d messages wait for the client to catch up" % UNREAD_MAX)

    def _keep(self, message: Message) -> None:
        if message.message_id in self._seen or message.message_id in self._fetched:
            return
        if len(self._unread) >= UNREAD_MAX:
            raise Error(Err.EBUSY, "%d messages are unread: call receive()" % UNREAD_MAX)
        self._seen[message.message_id] = None
        if len(self._seen) > REMEMBERED_IDS:
            self._seen.popitem(last=False)
        if self._catch_up is not None:
            self._catch_up.delivered(message)
        self._unread.append(message)
        self._news.set()


async def _write(socket: ClientConnection, outbox: asyncio.Queue[str]) -> None:
    with contextlib.suppress(WebSocketException):
        while True:
            await socket.send(await outbox.get())


class SyncClient:
    """Client for threads, with the same arguments.  It runs on a thread of its own, as do its callbacks."""

    def __init__(self, urls: str | Iterable[str], uid: str, *, token: str | Callable[[], str] = "",
                 device_flag: int = 0, device_id: str = "", ca_file: Path = "", timeout: float = 30,
                 on_connect: Callable[[], object] | None = None,
                 on_event: Callable[[dict[str, Any]], object] | None = None,
                 catch_up: str | Iterable[str] | Literal[False] | None = None) -> None:
        self.uid = uid
        self._client = Client(urls, uid, token=token, device_flag=device_flag, device_id=device_id, ca_file=ca_file,
                              timeout=timeout, on_connect=on_connect, on_event=on_event, catch_up=catch_up)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._lock = threading.RLock()

    @property
    def connected(self) -> bool:
        return self._client.connected

    def __enter__(self) -> SyncClient:
        if self._loop is not None:
            raise Error(Err.EEXIST, "the client is open already")
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="wkim-client", daemon=True)
        self._thread.start()
        try:
            self._wait(self._client.__aenter__())
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        with self._lock:
            loop, self._loop = self._loop, None
        if loop is not None:
            asyncio.run_coroutine_threadsafe(self._finish(), loop).result()
            loop.call_soon_threadsafe(loop.stop)
            self._thread.join()
            loop.close()

    async def _finish(self) -> None:
        await self._client.close()
        if calls := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(calls, timeout=CONNECT_S)

    def _wait[T](self, call: Coroutine[Any, Any, T]) -> T:
        with self._lock:
            if self._loop is None:
                call.close()
                raise Error(Err.ESTOPPED, "the client is not open: use it inside `with`")
            if threading.current_thread() is self._thread:
                call.close()
                raise Error(Err.EINVAL, "a callback cannot wait for its own client: call it from another thread")
            future = asyncio.run_coroutine_threadsafe(call, self._loop)
        try:
            return future.result()
        finally:
            future.cancel()

    def send(self, channel_id: str, payload: Payload, *, channel_type: int = ChannelType.PERSON,
             client_msg_no: str = "", flags: int = Flag.RED_DOT, expire_s: int = 0, topic: str = "") -> Sent:
        return self._wait(self._client.send(channel_id, payload, channel_type=channel_type,
                                            client_msg_no=client_msg_no, flags=flags, expire_s=expire_s, topic=topic))

    def stream(self, channel_id: str, pieces: Iterable[Piece] | AsyncIterable[Piece], *,
               channel_type: int = ChannelType.PERSON, client_msg_no: str = "", topic: str = "") -> bool:
        return self._wait(self._client.stream(channel_id, pieces, channel_type=channel_type, client_msg_no=client_msg_no, topic=topic))

    def join(self, channel_id: str, *, history: int = 0) -> SyncRoom:
        return SyncRoom(self._wait(self._client.join(channel_id, history=history)), self._wait)

    def reply(self, message: Message, payload: Payload, *, topic: str = "") -> Sent:
        return self._wait(self._client.reply(message, payload, topic=topic))

    def receive(self, timeout: float | None = None) -> Message:
        return self._wait(self._client.receive(timeout))

    def __iter__(self) -> Iterator[Message]:
        with until_closed():
            while True:
                yield self.receive()
