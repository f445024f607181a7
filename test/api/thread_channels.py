"""Helpers for tests of thread channels."""
import base64
from typing import Any

from updates import User, b64

THREAD = 13


def thread_of(parent: dict[str, Any], root: str) -> dict[str, Any]:
    """The channel of the replies to a message."""
    name = base64.urlsafe_b64encode(parent["channel_id"].encode()).decode().rstrip("=")
    return {"channel_id": f"t1/{parent['channel_type']}/{root}/{name}", "channel_type": THREAD}


def texts(messages: list[dict[str, Any]]) -> list[str]:
    return [base64.b64decode(message["payload"] or "").decode() for message in messages]


class Thread:
    """A new group, a root that its first member has sent, and the thread of that root."""

    def __init__(self, server: Any, name: str, members: list[str], **settings: Any) -> None:
        self.server, self.parent = server, {"channel_id": name, "channel_type": 2}
        self.backend = User(server, members[0], **self.parent)
        self.backend.ok("/channel", subscribers=members, **settings)
        self.root = self.backend.send("root")
        self.channel = thread_of(self.parent, self.root)
        self.id: str = self.channel["channel_id"]

    def ok(self, path: str, **body: Any) -> Any:
        """The back-end's request about the thread."""
        status, answer = self.server.post(path, {**self.channel, **body})
        assert status == 200, (path, answer)
        return answer

    def reply(self, uid: str, text: str, **more: Any) -> str:
        """Sends with the user's rights, and returns the id."""
        return str(self.ok("/message/send", login_uid=uid, payload=b64(text), **more)["data"]["message_id"])

    def stored(self) -> list[str]:
        """What the back-end reads."""
        return texts(User(self.server, self.backend.uid, **self.channel).history(limit=100))

    def seen_by(self, uid: str) -> list[str] | None:
        """What the user reads, or None if they are refused.  The summary must agree."""
        status, page = self.server.post("/channel/messagesync", {"login_uid": uid, **self.channel, "limit": 100})
        other, answer = self.server.post("/channel/thread/summaries", {"login_uid": uid, **self.parent, "root_message_ids": [self.root]})
        assert status == other and status in (200, 403), (page, answer)
        if status == 403:
            return None
        assert sum(summary["reply_count"] for summary in answer["summaries"]) == len(page["messages"]), (page, answer)
        return texts(page["messages"])
