"""Follows the notifications that were sent, to lower badges after a read and to withdraw recalled messages.

It polls.  The change feed has read receipts but not the conversations' read positions, and begins with a full copy."""
import asyncio
import dataclasses
import logging
import time
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable, Iterator

from ._config import Config
from ._note import PERSON, TTL_S, Note
from ._provider import Json, address, kind
from ._source import Source

LOGGER = logging.getLogger("wkim.push")
WATCHED_MAX = 100_000
PAUSE_MIN_S, PAUSE_MAX_S, TICK_S = 2, 60, 0.5
WEB_FLAG = 1
WORKERS, SEQS_MAX = 8, 100

# Sends the note, or with True only the badge.  Returns the seconds until the next try, or 0 if there is none.
type Amend = Callable[[Source, Json, Note, bool], Awaitable[float]]
type Entries = dict[Hashable, tuple[Json, Note]]


def _is_browser(device: Json) -> bool:
    service = kind(device["provider"])
    return service == "web" or (service == "fcm" and device.get("device_flag") == WEB_FLAG)


@dataclasses.dataclass
class _Watch:
    """The notified devices of one user, or the notifications of one chat; oldest first."""
    check: Callable[[_Watch], Awaitable[None]]
    source: Source
    entries: Entries = dataclasses.field(default_factory=dict)
    since: float = 0
    due: float = float("inf")
    not_before: float = 0  # as a provider has asked


class Watcher:
    def __init__(self, config: Config, amend: Amend) -> None:
        self._config, self._amend = config, amend
        self._watches: OrderedDict[Hashable, _Watch] = OrderedDict()
        self._size, self._warned = 0, False

    def sent(self, source: Source, device: Json, note: Note) -> None:
        uid, note = device["uid"], dataclasses.replace(note, title="", body="")
        if self._config["updateBadge"] and "badge" not in device and not self._warned:
            self._warned = True
            LOGGER.warning("updateBadge is set, but a device came without a badge: set push.badge on the nodes")
        if self._config["updateBadge"] and device.get("badge") and not _is_browser(device):
            self._add(uid, _Watch(self._check_badges, source), address(device), device,
                      dataclasses.replace(note, expires=time.time() + TTL_S))
        if self._config["withdraw"]:
            self._add((note.chat, uid if note.chat.type == PERSON else ""), _Watch(self._check_recalls, source),
                      (note.seq, address(device)), device, note)

    def _add(self, name: Hashable, new: _Watch, key: Hashable, device: Json, note: Note) -> None:
        watch = self._watches.setdefault(name, new)
        self._watches.move_to_end(name)
        self._size += key not in watch.entries
        watch.entries[key] = device, note
        watch.since = time.monotonic()
        watch.due = min(watch.due, watch.since + PAUSE_MIN_S)
        while self._size > WATCHED_MAX:
            oldest = next(iter(self._watches.values()))
            if oldest.entries:
                self._remove(oldest, next(iter(oldest.entries)))
            if not oldest.entries:
                self._watches.popitem(last=False)

    def _remove(self, watch: _Watch, key: Hashable) -> None:
        self._size -= watch.entries.pop(key, None) is not None

    async def run(self) -> None:
        while True:
            await asyncio.sleep(TICK_S)
            now = time.monotonic()
            due = iter([name for name, watch in self._watches.items() if max(watch.due, watch.not_before) <= now])
            errors = [error for some in await asyncio.gather(*(self._work(due) for _ in range(WORKERS))) for error in some]
            if errors:
                LOGGER.warning("%d checks for reads and recalls failed, and will be repeated: %s", len(errors), errors[0])

    async def _work(self, due: Iterator[Hashable]) -> list[str]:
        errors = []
        for name in due:
            if not (watch := self._watches.get(name)):
                continue
            for key in [key for key, (_, note) in watch.entries.items() if not note.ttl]:
                self._remove(watch, key)
            now = time.monotonic()
            watch.due = now + min(max((now - watch.since) / 4, PAUSE_MIN_S), PAUSE_MAX_S)
            try:
                if watch.entries:
                    await watch.check(watch)
            except Exception as error:
                errors.append(f"{type(error).__name__} {error}")
            if not watch.entries and self._watches.get(name) is watch:
                del self._watches[name]
        return errors

    async def _send(self, watch: _Watch, device: Json, note: Note, badge_only: bool) -> bool:
        """False: it is to be tried again."""
        pause = await self._amend(watch.source, device, note, badge_only)
        watch.not_before = max(watch.not_before, time.monotonic() + pause)
        return not pause

    async def _check_badges(self, watch: _Watch) -> None:
        before = dict(watch.entries)
        total = await watch.source.total(next(iter(before.values()))[0]["uid"])
        for key, entry in before.items():
            device, note = entry
            if total >= device["badge"] or watch.entries.get(key) is not entry:  # a later notification has its own total
                continue
            device = {**device, "badge": total}
            if await self._send(watch, device, note, True) and watch.entries.get(key) is entry:
                watch.entries[key] = device, note
                if not total:
                    self._remove(watch, key)

    async def _check_recalls(self, watch: _Watch) -> None:
        before = dict(watch.entries)
        first, note = next(iter(before.values()))
        seqs, present = sorted({note.seq for _, note in before.values()}), dict[int, bytes | None]()
        for at in range(0, len(seqs), SEQS_MAX):
            present.update(await watch.source.payloads(first["uid"], note.chat, seqs[at:at + SEQS_MAX], False))
        if len(present) < len(seqs):
            await self._forget_old(watch, {key: entry for key, entry in before.items() if entry[1].seq not in present})
        newest: dict[Hashable, int] = {}
        for device, note in watch.entries.values():
            newest[address(device)] = max(note.seq, newest.get(address(device), 0))

        async def withdraw(key: Hashable, device: Json, note: Note) -> None:
            note = note.withdrawal(self._config["withdrawnText"], covered=note.seq < newest.get(address(device), 0))
            if await self._send(watch, {name: device[name] for name in device if name != "badge"}, note, False):
                self._remove(watch, key)

        await asyncio.gather(*(withdraw(key, device, note) for key, (device, note) in before.items()
                               if present.get(note.seq) is None and note.ttl and key in watch.entries))

    async def _forget_old(self, watch: _Watch, removed: Entries) -> None:
        """It is no news that retention has removed a message, or that one was deleted after it was read."""
        device, note = next(iter(removed.values()))
        first_seq, standings = await watch.source.first_seq(device["uid"], note.chat), {}
        for key, (device, note) in removed.items():
            uid = device["uid"]
            if note.seq >= first_seq and uid not in standings:
                standings[uid] = await watch.source.standing(uid, note.chat)
            if note.seq < first_seq or note.seq <= standings[uid].seen_seq:
                self._remove(watch, key)
