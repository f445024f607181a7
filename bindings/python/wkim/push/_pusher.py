"""Tries each device of an event once, and retries failures in the background."""
# mypy: disable-error-code="import-not-found,import-untyped"
import asyncio
import base64
import contextlib
import functools
import hmac
import json
import logging
import random
import time
from collections import Counter, OrderedDict
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from .._async_push import PushRegistry
from .._hooks import Push
from . import _config
from ._note import Note
from ._provider import CONCURRENCY, TIMEOUT_S, Gone, Json, Later, Provider, Rejected, check_status, kind
from ._source import Embedded, Source
from ._watch import Watcher

# The package works without its extra, and loads only the providers in use.
lazy import aiohttp
lazy from ._apns import Apns
lazy from ._fcm import Fcm
lazy from ._web import Web

LOGGER = logging.getLogger("wkim.push")
WAITING_MAX = 10_000  # first tries
RETRIES_MAX, RETRY_BYTES_MAX = 10_000, 64 << 20
REMEMBERED_MAX = 50_000  # deliveries, so that a repeated event is not shown twice
TRIES_MAX, BACKOFF_S, RETRY_FOR_S = 5, 10, 3600
STALE_S = 30  # a first try that has waited this long is checked like a retry
COUNT_S = 3  # for a chat's unread count; then the notification goes without

type Unregister = Callable[[str, str, int], Awaitable[object]]  # uid, device_id, registered_ms
type Attempt = Callable[[bool], Awaitable[str]]  # is told whether to ask the node first, and returns the result to count


class Overloaded(Exception):
    """Too many devices wait.  Nothing of the event was sent, and the node will repeat it."""


def signature(secret: str, body: bytes) -> str:
    return "sha256=" + hmac.new(secret.encode(), body, "sha256").hexdigest()


def _source_of(unregister: Unregister, node: Any) -> Source | None:
    """The node that was given, or else the one whose method `unregister` is."""
    owner = getattr(unregister, "__self__", None)
    if node is None and isinstance(owner, PushRegistry):
        node = owner._node
    return Embedded(node) if node is not None else owner if isinstance(owner, Source) else None


class Pusher:
    """Sends the notifications of an asyncio node.  config has the keys of docs/features/push.md.

        pusher = Pusher({"fcm": {"credentialsFile": "firebase.json"}})
        node = Node("data", on_push=lambda push: pusher.send(push, node.push.unregister))
        async with pusher, node: ...
    """

    def __init__(self, config: Mapping[str, Any]) -> None:
        self.counts: Counter[str] = Counter()  # such as "apns.sent"
        self._config = _config.load(config, _config.DEFAULTS)
        self._providers: dict[str, Provider] = {}
        self._session: Any = None
        self._tried: OrderedDict[int, asyncio.Future[None]] = OrderedDict()
        self._waiting: set[asyncio.Task[None]] = set()
        self._retries: set[asyncio.Task[None]] = set()
        self._retry_bytes = 0
        self._watching: set[asyncio.Task[None]] = set()

    async def __aenter__(self) -> Pusher:
        config = self._config
        async with contextlib.AsyncExitStack() as stack:
            session = await stack.enter_async_context(aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(ssl=_config.tls_context(config)), cookie_jar=aiohttp.DummyCookieJar(),
                timeout=aiohttp.ClientTimeout(total=TIMEOUT_S)))
            stack.callback(self._close_providers)
            tokens: dict[tuple[str, ...], Any] = {}
            for name, own in _config.providers(config).items():
                with _config.in_app(name.partition(":")[2]):
                    self._providers[name] = _open(kind(name), own, session, tokens)
            self._limits = {name: asyncio.Semaphore(CONCURRENCY) for name in [*self._providers, "forward"]}
            self._session, self._resources = session, stack.pop_all()
        self._watcher = Watcher(config, self._amend)
        if config["updateBadge"] or config["withdraw"]:
            _track(self._watching, asyncio.create_task(self._watcher.run()))
        return self

    async def __aexit__(self, *_: object) -> None:
        self._session = None
        if self._retries:
            LOGGER.warning("stopping with %d retries, which are lost", len(self._retries))
        tasks = [*self._waiting, *self._retries, *self._watching]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._tried.clear()
        await self._resources.aclose()

    def _close_providers(self) -> None:
        while self._providers:
            self._providers.popitem()[1].close()

    async def send(self, push: Push, unregister: Unregister, *, node: Any = None) -> None:
        """Returns when every device has been tried once.  Dead tokens go to `unregister`.

        The node is asked before each retry.  Pass it unless `unregister` is its `push.unregister`."""
        if self._session is None:
            raise RuntimeError("use the Pusher inside `async with`")
        if len(self._waiting) >= WAITING_MAX:
            raise Overloaded(f"{len(self._waiting)} notifications wait for their providers")
        source = _source_of(unregister, node)
        if source is None and self._watching:
            raise RuntimeError("updateBadge and withdraw need the node: pass node= to send")
        event, note = push.event, Note.of(push.event, self._config)
        keys = {hash((note.id, d["uid"], d["device_id"], d["registered_ms"])): d for d in event["devices"]}
        others = {}
        for key, device in keys.items():
            if key in self._tried:
                continue
            if device["provider"] in self._providers:
                attempt = functools.partial(self._notify, device, note, unregister, source)
                self._tried[key] = self._start(device["provider"], attempt, note, len(str(device)))
            else:
                others[key] = device
        if others:
            rest = {**event, "devices": list(others.values())}
            forward = functools.partial(self._forward, rest, note, source)
            self._tried.update(dict.fromkeys(others, self._start("forward", forward, note, len(str(rest)))))
        tries = asyncio.gather(*{self._tried[key] for key in keys})
        while len(self._tried) > REMEMBERED_MAX:
            self._tried.popitem(last=False)
        await asyncio.shield(tries)  # if the node gives up waiting, its next request waits for the same tries

    async def post(self, url: str, body: bytes, headers: Mapping[str, str]) -> None:
        """Posts JSON to a server of the operator's own."""
        async with self._session.post(url, data=body, headers={**headers, "Content-Type": "application/json"},
                                      allow_redirects=False) as response:
            check_status(response.status, response.headers, f"from {response.url.path}")

    async def _notify(self, device: Json, note: Note, unregister: Unregister, source: Source | None, recheck: bool) -> str:
        if source and recheck:
            if not (now := await source.recheck(device, note)):
                return "obsolete"
            device, note = now[0], note.showing(now[1], self._config)
        note = note.titled(device, self._config)
        if source and kind(device["provider"]) == "fcm" and "badge" in device:
            device = {**device, "unread": await _count(source, device, note)}
        try:
            await self._providers[device["provider"]].send(device, note)
        except Gone:
            await unregister(device["uid"], device["device_id"], device["registered_ms"])
            return "unregistered"
        if source:
            self._watcher.sent(source, device, note)
        return "sent"

    async def _amend(self, source: Source, device: Json, note: Note, badge_only: bool) -> float:
        async def attempt(_recheck: bool) -> str:
            provider = self._providers[device["provider"]]
            if not (now := await source.registration(device)):
                return "obsolete"
            try:
                await (provider.send_badge if badge_only else provider.send)(now, note)
            except Gone:  # the next notification unregisters it
                return "obsolete"
            return "badge" if badge_only else "withdrawn"

        return await self._try(device["provider"], attempt, note, 1)

    async def _forward(self, event: Json, note: Note, source: Source | None, recheck: bool) -> str:
        url, secret = self._config["forwardUrl"], self._config["secret"]
        if not url:
            raise Rejected(f"neither {sorted({d['provider'][:40] for d in event['devices']})} nor forwardUrl is configured")
        if source and recheck:
            if not (left := [now for device in event["devices"] if (now := await source.recheck(device, note))]):
                return "obsolete"
            event = {**event, "payload": base64.b64encode(left[-1][1]).decode(), "devices": [device for device, _ in left]}
        body = json.dumps(event).encode()
        await self.post(url, body, {"X-WK-Signature": signature(secret, body)} if secret else {})
        return "sent"

    def _start(self, provider: str, attempt: Attempt, note: Note, size: int) -> asyncio.Task[None]:
        async def first() -> None:
            if not (pause := await self._try(provider, attempt, note, 1)):
                return
            if len(self._retries) < RETRIES_MAX and self._retry_bytes < RETRY_BYTES_MAX:
                _track(self._retries, asyncio.create_task(self._retry(provider, attempt, note, size, pause)))
            else:
                self._report(provider, "dropped", note, "too many retries wait")

        return _track(self._waiting, asyncio.create_task(first()))

    async def _retry(self, provider: str, attempt: Attempt, note: Note, size: int, pause: float) -> None:
        deadline = min(time.time() + RETRY_FOR_S, note.expires)
        self._retry_bytes += size + len(note.body)
        try:
            for number in range(2, TRIES_MAX + 1):
                if time.time() + pause > deadline:
                    break
                await asyncio.sleep(pause)
                if not (pause := await self._try(provider, attempt, note, number)):
                    return
            self._report(provider, "dropped", note, "out of tries or time")
        finally:
            self._retry_bytes -= size + len(note.body)

    async def _try(self, provider: str, attempt: Attempt, note: Note, number: int) -> float:
        """Returns the seconds until the next try, or 0 if there is none."""
        stale = time.monotonic() + STALE_S
        try:
            async with self._limits[provider]:
                result = await attempt(number > 1 or time.monotonic() > stale)
        except Rejected as error:
            self._report(provider, "rejected", note, str(error))
        except Exception as error:
            self._report(provider, "failed", note, f"{type(error).__name__} {error}")
            asked = error.seconds if isinstance(error, Later) else 0
            return (asked or BACKOFF_S << (number - 1)) * random.uniform(1, 1.25)
        else:
            self.counts[f"{provider}.{result}"] += 1
        return 0

    def _report(self, provider: str, result: str, note: Note, reason: str) -> None:
        self.counts[f"{provider}.{result}"] += 1
        LOGGER.warning("%s: message %s %s: %r", provider, note.id, result, reason)


def _open(provider: str, config: _config.Config, session: Any, tokens: dict[tuple[str, ...], Any]) -> Provider:
    if provider == "apns":
        return Apns(config, tokens)
    if provider == "fcm":
        return Fcm(config)
    return Web(config, session)


async def _count(source: Source, device: Json, note: Note) -> int | None:
    """The chat's share of the user's badge, which is at least this message."""
    if device["badge"] <= 1:
        return 1
    try:
        standing = await asyncio.wait_for(source.standing(device["uid"], note.chat), COUNT_S)
    except Exception as error:
        LOGGER.warning("fcm: message %s goes without an unread count: %r", note.id, error)
        return None
    return 1 if standing.muted else max(1, standing.unread)


def _track(tasks: set[asyncio.Task[None]], task: asyncio.Task[None]) -> asyncio.Task[None]:
    tasks.add(task)
    task.add_done_callback(tasks.discard)
    return task
