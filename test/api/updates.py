"""Helpers for tests of edits, recalls, reactions and receipts."""
import base64
import json
import re

import wkproto
from fields import taken

ROOM = {"channel_id": "room", "channel_type": 2}
RED = {"header": {"red_dot": 1}}    # Only a message with this flag counts as unread.


def b64(text):
    return base64.b64encode(text.encode()).decode()


# The routes on which naming a user means that user's rights, unless the request has `enforce: false`.
UNCHECKED = re.compile(r"/channel/(messagesync.*|messageupdates|retention)|/conversations?/.*|/file/upload|/messages(/retention)?"
                       r"|/message(/(send.*|update|revoke|reactions?|event.*|sync|delete))?")
# The GET routes that take a login_uid.  All others refuse it.
QUERY_WITH_LOGIN_UID = {"/message/byclientmsgno", "/channel/last_message", "/channel/max_message_seq", "/message/trace",
                        "/channel/retention", "/room/info", "/debug/diagnostics/:what"}


class User:
    """The back-end's requests in one channel, as one user names it.  Give enforce=None for that user's rights by default."""

    def __init__(self, server, uid, **channel):
        self.server, self.uid, self.channel = server, uid, channel or ROOM
        self.cursor = ""

    def post(self, path, **body):
        channel = {} if path == "/message/sendbatch" else self.channel
        unchecked = {"enforce": False} if UNCHECKED.fullmatch(path) else {}
        request = {**taken(path, {"login_uid": self.uid, **unchecked, **channel}), **body}
        if request.get("enforce", True) is None:
            del request["enforce"]
        return self.server.post(path, request)

    def ok(self, path, **body):
        status, answer = self.post(path, **body)
        assert status == 200, (path, answer)
        return answer

    def refusal(self, path, **body):
        status, answer = self.post(path, **body)
        return status, answer.get("code")

    def send(self, text, **more):
        return str(self.ok("/message/send", from_uid=self.uid, payload=b64(text), **more)["data"]["message_id"])

    def history(self, **more):
        return self.ok("/channel/messagesync", **more)["messages"]

    def page(self, **more):
        page = self.ok("/channel/messageupdates", update_cursor=self.cursor, **more)
        self.cursor = page["next_update_cursor"]
        return page


def edit(message_id, text, version=0, **more):
    """The body of /message/update."""
    return {"message_id": message_id, "expected_version": str(version), "expected_content_epoch": "0",
            "request_id": text[:100] or "empty", "payload": b64(text), **more}


def enable_hints(client, enabled=True, **more):
    data = json.dumps({"enabled": enabled, **more}).encode()
    client.raw(wkproto.frame(wkproto.EVENT, 0,
                             wkproto.text("") + wkproto.text("message_updates.enable") + bytes(8) + data))
    assert client.wait("EVENT", event="message_updates.ready", data=data)


def show(client, channels):
    """Sends message_updates.show with a list, None or the bytes of its data, and returns the answer."""
    data = channels if isinstance(channels, bytes) else json.dumps({"channels": channels}).encode()
    client.raw(wkproto.frame(wkproto.EVENT, 0, wkproto.text("") + wkproto.text("message_updates.show") + bytes(8) + data))
    return json.loads(client.wait("EVENT", event="message_updates.shown")["data"])
