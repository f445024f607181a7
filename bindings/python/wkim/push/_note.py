"""What a notification shows."""
import base64
import hashlib
import json
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from ._config import Config
from ._provider import Json, Rejected

PERSON = 1
TITLE_CHARS, BODY_CHARS, THREAD_CHARS = 100, 4096, 64
TOPIC_BYTES = 128  # a longer one is left out, because the sender chooses it and a notification has little room
TTL_S = 86400  # how long a provider keeps trying a device that is switched off


def encode(document: Json) -> bytes:
    return json.dumps(document, ensure_ascii=False).encode()


def _text(value: Any, limit: int) -> str:
    """Payloads come from users: any type, and strings with lone surrogates."""
    return value[:limit].encode(errors="replace").decode() if isinstance(value, str) else ""


def _object(value: Any) -> Json:
    return value if isinstance(value, dict) else {}


def read_payload(payload: bytes) -> Json:
    try:
        return _object(json.loads(payload))
    except (ValueError, RecursionError):
        return {}


class Chat(NamedTuple):
    id: str  # as the recipient names it
    type: int


@dataclass(frozen=True)
class Note:
    id: str
    chat: Chat
    seq: int
    data: dict[str, str]  # lets the app open the conversation
    expires: float  # Unix time
    title: str = ""
    body: str = ""
    withdrawn: bool = False  # it replaces the notification of the same id, without a sound
    covered: bool = False  # the device has had a later notification of this chat

    @classmethod
    def of(cls, event: Json, config: Config) -> Note:
        data = {name: _text(str(event[name]), BODY_CHARS)
                for name in ("message_id", "message_seq", "channel_id", "channel_type", "from_uid")}
        if event["channel_type"] == PERSON:
            data["channel_id"] = data["from_uid"]
        if 0 < len(event.get("topic", "").encode("utf-8", "replace")) <= TOPIC_BYTES:
            data["topic"] = _text(event["topic"], TOPIC_BYTES)
        expires = min(time.time() + TTL_S, event["timestamp"] + (event["expire"] or float("inf")))
        note = cls(data["message_id"], Chat(data["channel_id"], event["channel_type"]), event["message_seq"], data, expires)
        return note.showing(base64.b64decode(event["payload"]), config)

    def showing(self, payload: bytes, config: Config) -> Note:
        content = read_payload(payload) if config["preview"] else {}
        own = _object(content.get("push"))
        body = _text(own.get("body"), BODY_CHARS) or _text(content.get("content"), BODY_CHARS) or config["text"]
        return replace(self, title=_text(own.get("title"), TITLE_CHARS), body=body)

    def titled(self, device: Json, config: Config) -> Note:
        """The node gives each device the title to show, and the sender's name if the title is a group's."""
        if not config["preview"] or "title" not in device:
            return self
        sender = _text(device.get("sender_name"), TITLE_CHARS)
        return replace(self, title=_text(device["title"], TITLE_CHARS), body=f"{sender}: {self.body}" if sender else self.body)

    def withdrawal(self, text: str, covered: bool) -> Note:
        return replace(self, title="", body=text, data={**self.data, "recalled": "1"}, withdrawn=True, covered=covered)

    @property
    def thread(self) -> str:
        """Groups the notifications of a chat."""
        name = f"{self.chat.type}:{self.chat.id}"
        return name if len(name) <= THREAD_CHARS else hashlib.sha256(name.encode()).hexdigest()

    def aps(self, device: Json) -> Json:
        """What Apple's devices need beside the alert."""
        return {"thread-id": self.thread, **({"interruption-level": "passive"} if self.withdrawn else {"sound": "default"}),
                **({"badge": device["badge"]} if "badge" in device else {})}

    @property
    def ttl(self) -> int:
        return max(0, int(self.expires - time.time()))

    def fit(self, limit: int, build: Callable[[Json], Json]) -> Json:
        """Returns build({title, body}), with the body cut so that the encoded result has at most `limit` bytes."""
        def cut(chars: int) -> Json:
            body = self.body if chars == len(self.body) else self.body[:chars] + "…"
            return build({"title": self.title, "body": body} if self.title else {"body": body})

        fitting, too_many, chars = -1, len(self.body) + 1, len(self.body)
        while too_many - fitting > 1:
            fitting, too_many = (chars, too_many) if len(encode(cut(chars))) <= limit else (fitting, chars)
            chars = (fitting + too_many) // 2
        if fitting < 0:
            raise Rejected(f"the title and ids alone exceed {limit} bytes")
        return cut(fitting)
