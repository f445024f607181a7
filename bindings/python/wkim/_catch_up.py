"""Fetches what a client has missed from the client API (docs/features/client-api.md)."""
import asyncio
import base64
import contextlib
import http.client
import json
import ssl
import urllib.parse
from collections.abc import AsyncIterator, Callable
from typing import Any

from ._abi import ChannelType, Err, Flag, Message
from ._extras import SYSTEM_UID
from ._library import Error

type Channel = tuple[str, int]
SYSTEM_CHAT = (SYSTEM_UID, ChannelType.PERSON)  # it is never listed as a conversation
FLAGS = {"no_persist": Flag.NO_PERSIST, "red_dot": Flag.RED_DOT, "sync_once": Flag.SYNC_ONCE}
PAGE = 200
REQUEST_S = 10


def stored_id(uid: str, channel_id: str, channel_type: int) -> str:
    """The channel_id of a Message, from the one that the server tells a client."""
    return uid + "@" + channel_id if channel_type == ChannelType.PERSON else channel_id


def named_url(socket_url: str, address: str) -> str:
    """The URL of the client API that a login has named, or "".  The token of an encrypted connection stays encrypted."""
    if address.startswith(":"):
        host = urllib.parse.urlsplit(socket_url).hostname or ""
        address = "http://" + ("[%s]" % host if ":" in host else host) + address
    is_safe = address.startswith("https://") or (address.startswith("http://") and socket_url.startswith("ws://"))
    return address if is_safe else ""


class CatchUp:
    """Knows how far each chat has been delivered.  Its calls raise EAGAIN if they may work later."""

    def __init__(self, urls: list[str], uid: str, device_flag: int, device_id: str, token: Callable[[], str],
                 tls: ssl.SSLContext | None) -> None:
        if not all(url.startswith(("http://", "https://")) for url in urls):
            raise Error(Err.EINVAL, "catch_up must be the URL of clientApi.addr, as in http://127.0.0.1:5400")
        self.urls, self._uid, self._tls, self._token = urls, uid, tls, token
        self._headers = {"X-WK-Uid": urllib.parse.quote(uid, safe=""), "X-WK-Device-Flag": str(int(device_flag)),
                         "X-WK-Device-Id": urllib.parse.quote(device_id, safe=""), "Content-Type": "application/json"}
        self._positions: dict[Channel, int] = {}
        self._listed: set[Channel] = set()
        self._coverage = 0

    async def start(self) -> None:
        """Takes all that is stored now as delivered."""
        self.authorize()
        self._positions, self._listed, self._coverage = {}, set(), 0
        rows, self._coverage = await self._list()
        self._positions = {channel: _newest(row) for channel, row in rows.items()}
        self._listed = set(rows)
        notices = (await self._history(SYSTEM_CHAT, limit=1))["messages"]
        self._positions[SYSTEM_CHAT] = int(notices[-1]["message_seq"]) if notices else 0

    def delivered(self, message: Message) -> None:
        if message.flags & (Flag.NO_PERSIST | Flag.SYNC_ONCE):  # these have no place in the history
            return
        person = message.channel_type == ChannelType.PERSON
        name = message.channel_id.removeprefix(self._uid + "@") if person else message.channel_id
        channel = name or SYSTEM_UID, message.channel_type
        self._positions[channel] = max(self._positions.get(channel, 0), message.message_seq)

    async def missed(self) -> AsyncIterator[Message]:
        """What others have written since, in the order of each chat."""
        self.authorize()
        rows, coverage = await self._list()
        for channel, row in rows.items():  # a group that is new to the user has been read up to the join
            self._positions.setdefault(channel, 0 if channel[1] == ChannelType.PERSON else row["read_seq"])
        self._listed.update(rows)
        behind = [channel for channel, seq in self._positions.items()
                  if channel not in self._listed or (channel in rows and _newest(rows[channel]) > seq)]
        for channel in behind:
            page: dict[str, Any] = {"more": True}
            while page["more"] and page.get("messages", True):
                page = await self._history(channel, start_message_seq=self._positions[channel] + 1, pull_mode=1,
                                           limit=PAGE)
                for row in page["messages"]:
                    if row["from_uid"] != self._uid:
                        yield self._message(channel, row)
                    self._positions[channel] = int(row["message_seq"])
        self._coverage = coverage

    async def latest(self, channel: Channel, after: int, last: int, limit: int) -> list[Message]:
        """The newest messages of a range.  With last 0 it has no end."""
        self.authorize()
        if after and not last:  # the route needs both bounds, or none
            last = max((message.message_seq for message in await self.latest(channel, 0, 0, 1)), default=0)
            if last <= after:
                return []
        page = await self._history(channel, start_message_seq=last, end_message_seq=after, limit=limit)
        return [self._message(channel, row) for row in page["messages"]]

    async def viewers(self, channel_id: str) -> int:
        self.authorize()
        if not (info := await self._call("/room/info?channel_id=" + urllib.parse.quote(channel_id, safe=""))):
            raise Error(Err.EDENIED, "the room %r is not accessible" % channel_id)
        return int(info["viewers"])

    def authorize(self) -> None:
        self._headers["Authorization"] = "Bearer " + self._token()

    def _message(self, channel: Channel, row: dict[str, Any]) -> Message:
        return Message(
            message_id=int(row["message_idstr"]), message_seq=int(row["message_seq"]),
            timestamp_ms=row["timestamp"] * 1000, expire_s=row.get("expire", 0), setting=row.get("setting", 0),
            flags=sum(bit for name, bit in FLAGS.items() if row["header"].get(name)), channel_type=channel[1],
            channel_id=stored_id(self._uid, "" if channel == SYSTEM_CHAT else channel[0], channel[1]),
            from_uid=row["from_uid"], client_msg_no=row.get("client_msg_no", ""), topic=row.get("topic", ""),
            payload=base64.b64decode(row["payload"] or ""), events=b"")

    async def _list(self) -> tuple[dict[Channel, dict[str, Any]], int]:
        """The conversations that have changed, and the coverage for the next time."""
        rows: dict[Channel, dict[str, Any]] = {}
        cursor = ""
        while True:
            page = await self._call("/conversation/list", limit=PAGE, completed_coverage=self._coverage, cursor=cursor)
            if page["unresolved"]:
                raise Error(Err.EAGAIN, "cannot catch up: %d chats are unavailable" % len(page["unresolved"]))
            rows.update(((row["channel_id"], row["channel_type"]), row) for row in page["conversations"])
            if page["reset_required"] and self._coverage:
                self._coverage, cursor = 0, ""
            elif not (cursor := page.get("next_cursor", "")):
                return rows, page["coverage"]

    async def _history(self, channel: Channel, **request: int) -> dict[str, Any]:
        page = await self._call("/channel/messagesync", channel_id=channel[0], channel_type=channel[1], **request)
        return {"messages": page.get("messages") or [], "more": page.get("more")}

    async def _call(self, path: str, **body: object) -> dict[str, Any]:
        """Tries each URL once, with GET if there is no body.  A chat that the user may no longer read gives {}."""
        failures = []
        for url in self.urls:
            try:
                while (response := await asyncio.to_thread(self.exchange, url.rstrip("/") + path, body))[0] == 429:
                    await asyncio.sleep(1)
            except (OSError, http.client.HTTPException) as error:
                failures.append("%s: %s" % (url, error))
                continue
            status, text = response
            with contextlib.suppress(ValueError):
                if status == 200:
                    return dict(json.loads(text))
            if status == 403 and "channel_not_accessible" in text:
                return {}
            failures.append("%s: HTTP %d %.200s" % (url, status, text))
            if status < 500 and status != 408:
                raise Error(Err.EDENIED if status in (401, 403) else Err.ECONFIG, "cannot catch up at " + failures[-1])
        raise Error(Err.EAGAIN, "cannot catch up at " + "; ".join(failures))

    def exchange(self, url: str, body: object) -> tuple[int, str]:
        parts = urllib.parse.urlsplit(url)
        connection = (http.client.HTTPSConnection(parts.netloc, timeout=REQUEST_S, context=self._tls)
                      if parts.scheme == "https" else http.client.HTTPConnection(parts.netloc, timeout=REQUEST_S))
        with contextlib.closing(connection):
            connection.request("POST" if body else "GET", parts.path if body else parts.path + "?" + parts.query,
                               json.dumps(body) if body else None,
                               {name: value.encode() for name, value in self._headers.items()})
            response = connection.getresponse()
            return response.status, response.read().decode("utf-8", "replace")


def _newest(row: dict[str, Any]) -> int:
    return int(row["last_message"]["message_seq"] if row["last_message"] else max(row["deleted_to_seq"], row["read_seq"]))
