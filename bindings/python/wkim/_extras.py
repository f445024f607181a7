"""What the dataclasses of the C interface can do beyond holding values."""
import base64
import json
from typing import Any

type Payload = str | bytes | dict[str, Any]
PERSON = 1
SYSTEM_UID = "____system"


def encode(payload: Payload) -> bytes:
    """Text becomes what client SDKs show as text; a dict becomes JSON; bytes stay as they are."""
    if isinstance(payload, str):
        payload = {"type": 1, "content": payload}
    if isinstance(payload, bytes):
        return payload
    if not isinstance(payload, dict):
        raise TypeError("the payload is a %s: give a str, a dict or bytes" % type(payload).__name__)
    # Half of a surrogate pair, which clients can send, stays an escape of JSON.
    return json.dumps(payload, ensure_ascii=False).encode("utf-8", "backslashreplace")


class Content:
    payload: bytes

    @property
    def text(self) -> str:
        """The text that a person typed; "" for pictures, commands and everything else."""
        try:
            content = json.loads(self.payload.decode("utf-8", "replace"), parse_int=float)
        except (ValueError, RecursionError):
            return ""
        text = content.get("content") if isinstance(content, dict) and content.get("type") == 1 else ""
        return text if isinstance(text, str) else ""


class Offer(Content):
    """A login, or a client's message that is neither stored nor delivered yet."""


class Message(Content):
    channel_id: str
    channel_type: int
    from_uid: str
    events: bytes

    @property
    def stream_text(self) -> str:
        """The text that was streamed into this message so far.  Only history and conversations have it."""
        data = json.loads(b"{%s}" % self.events).get("stream_data", "")
        return base64.b64decode(data).decode("utf-8", "replace")

    @property
    def to(self) -> str:
        """Who was written to: the other person, or the id of the channel."""
        base = self.channel_id.removesuffix("____cmd")
        if self.channel_type != PERSON:
            return base
        first, _, second = base.partition("@")
        return second if first == self.from_uid else first
