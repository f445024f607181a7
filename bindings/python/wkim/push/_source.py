"""Asks a node what has changed since it selected a device."""
# mypy: disable-error-code="import-not-found,import-untyped"
import abc
import base64
import dataclasses
import time
from http import HTTPStatus
from typing import Any, NamedTuple

from .._abi import ConversationState, Err
from .._library import Error
from .._results import ChannelPosition
from ._config import Config
from ._note import Chat, Note, read_payload
from ._provider import Json, Later, address, check_status


class Standing(NamedTuple):
    """Of a user in a chat."""
    seen_seq: int = 0  # read or cleared
    unread: int = 0
    mute_until: int = 0

    @property
    def muted(self) -> bool:
        return self.mute_until < 0 or self.mute_until > time.time()


class Source(abc.ABC):
    @abc.abstractmethod
    async def devices(self, uid: str) -> list[Json]: ...

    @abc.abstractmethod
    async def payloads(self, uid: str, chat: Chat, seqs: list[int], enforce: bool) -> dict[int, bytes | None]:
        """None for a recalled message.  Leaves out removed ones, and with `enforce` those that the user may not read."""

    @abc.abstractmethod
    async def first_seq(self, uid: str, chat: Chat) -> int:
        """Retention has removed the earlier messages."""

    @abc.abstractmethod
    async def standing(self, uid: str, chat: Chat) -> Standing: ...

    @abc.abstractmethod
    async def total(self, uid: str) -> int: ...

    async def registration(self, device: Json) -> Json | None:
        """The device as it is registered now, unless its user has lost it.  Apps register again at each start."""
        return next(({**device, **now} for now in await self.devices(device["uid"]) if address(now) == address(device)), None)

    async def recheck(self, device: Json, note: Note) -> tuple[Json, bytes] | None:
        """The device and the payload as they are now, or None if the notification is obsolete."""
        uid = device["uid"]
        payload = (await self.payloads(uid, note.chat, [note.seq], True)).get(note.seq)
        if payload is None:
            return None
        visibles, standing = read_payload(payload).get("visibles"), await self.standing(uid, note.chat)
        hidden = isinstance(visibles, list) and visibles and uid not in visibles
        if hidden or standing.seen_seq >= note.seq or (standing.muted and not device.get("mentioned")):
            return None
        badge = {"badge": await self.total(uid)} if "badge" in device else {}
        now = await self.registration(device)  # last, so that it is the freshest answer
        title: dict[str, Any] = {key: device[key] for key in ("title", "sender_name") if key in device}
        return ({**now, **badge, **title}, payload) if now else None


class Embedded(Source):
    def __init__(self, node: Any) -> None:
        self._node = node

    async def devices(self, uid: str) -> list[Json]:
        return [{name: value for name, value in dataclasses.asdict(device).items() if value != ""}
                for device in await self._node.push.devices(uid)]

    async def payloads(self, uid: str, chat: Chat, seqs: list[int], enforce: bool) -> dict[int, bytes | None]:
        try:
            found = await self._node.find(chat.id, channel_type=chat.type, login_uid=uid, seqs=seqs, enforce=enforce)
        except Error as error:
            if error.code != Err.EDENIED:
                raise
            return {}
        return {message.message_seq: None if message.revoker else message.payload for message in found}

    async def first_seq(self, uid: str, chat: Chat) -> int:
        return int((await self._node.retention_get(chat.id, login_uid=uid, channel_type=chat.type, enforce=False)).first_seq)

    async def standing(self, uid: str, chat: Chat) -> Standing:
        channels = [ChannelPosition(chat.id, chat.type)]
        (settings,) = await self._node.conversation_settings(uid, channels)
        for one in await self._node.conversations_retry(uid, channels, enforce=True):
            if one.state == ConversationState.UNRESOLVED:
                raise Later("the node cannot read the conversation now", 0)
            return Standing(max(one.readed_to_msg_seq, one.deleted_to_seq), one.unread, settings.mute_until)
        return Standing()

    async def total(self, uid: str) -> int:
        return int((await self._node.unread_total(uid, enforce=True)).total)


class Api(Source):
    """A node's HTTP API."""

    def __init__(self, config: Config, session: Any) -> None:
        self._url, self._headers, self._session = config["apiUrl"].rstrip("/"), {"token": config["managerToken"]}, session

    def _post(self, path: str, body: Json) -> Any:
        return self._session.post(self._url + path, json=body, headers=self._headers, allow_redirects=False)

    async def unregister(self, uid: str, device_id: str, registered_ms: int) -> None:
        async with self._post("/push/unregister", {"uid": uid, "device_id": device_id, "registered_ms": registered_ms}) as answer:
            check_status(answer.status, answer.headers, f"from {answer.url.path}")

    async def _read(self, path: str, query: Json | None = None, **body: Any) -> Any:
        async with (self._session.get(self._url + path, params=query, headers=self._headers, allow_redirects=False)
                    if query else self._post(path, body)) as answer:
            if answer.status == HTTPStatus.OK:
                return await answer.json(content_type=None, encoding="utf-8")
            text = await answer.text(errors="replace")
            if answer.status == HTTPStatus.FORBIDDEN and "channel_not_accessible" in text:
                return {"messages": []}
            raise Later(f"HTTP {answer.status} from the node's {path}; check apiUrl and managerToken: {text[:200]}", 0)

    async def devices(self, uid: str) -> list[Json]:
        return list((await self._read("/push/devices", uid=uid))["devices"])

    async def payloads(self, uid: str, chat: Chat, seqs: list[int], enforce: bool) -> dict[int, bytes | None]:
        found = await self._read("/messages", login_uid=uid, channel_id=chat.id, channel_type=chat.type, message_seqs=seqs,
                                 enforce=enforce)
        return {one["message_seq"]: None if one.get("revoke") else base64.b64decode(one["payload"] or "")
                for one in found["messages"] or ()}

    async def first_seq(self, uid: str, chat: Chat) -> int:
        found = await self._read("/channel/retention", {"login_uid": uid, "channel_id": chat.id, "channel_type": chat.type,
                                                        "enforce": "false"})
        return int(found["first_message_seq"])

    async def standing(self, uid: str, chat: Chat) -> Standing:
        found = await self._read("/conversation/retry", uid=uid, enforce=True,
                                 channels=[{"channel_id": chat.id, "channel_type": chat.type}])
        if found["unresolved"]:
            raise Later("the node cannot read the conversation now", 0)
        for one in found["conversations"] + found["deletes"]:
            return Standing(max(one.get("read_seq", 0), one["deleted_to_seq"]), one.get("unread", 0), one.get("mute_until", 0))
        return Standing()

    async def total(self, uid: str) -> int:
        return int((await self._read("/conversations/unread", uid=uid, enforce=True))["total"])
