"""The rules for publishing, the ways to publish, and what each rule does to each way.

test_publishing.py tries every cell of TABLE through every entry.  A new feature that shows a user's content to others
needs a class here, and a row for each kind of channel.  A new rule needs an entry in RULES, and a column.
"""
import json
import urllib.parse
from dataclasses import dataclass, field
from typing import Any, Callable

from updates import b64
from wkproto import TOPIC

#   .  It is published.                          x  It is refused with the rule's answer.
#   d  It is acknowledged, and dropped.          f  It is refused as forbidden.
#   -  The rule cannot meet it.                  t  It is refused as too_large.
#                                                s  It is refused as snapshot_required.
TABLE = """
                none uban mum  ban  gone hush deny out  list block known mute role type cmd  max  hook rate slow copy size card given
approach direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    x    x    x    x    -    -    .    x    x
send     direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    x    x    x    x    -    -    .    x    .
send     group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    x    x    x    x    -    .    .    x    .
send     room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    x    x    x    x    x    x    x    x    .
reply    direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    x    x    x    x    -    -    .    x    .
reply    group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    x    x    x    x    -    .    .    x    .
reply    room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    x    x    x    x    x    x    x    x    .
batch    direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    x    x    x    x    -    -    .    x    .
typing   direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    -    .    x    -    -    -    -    .
typing   group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    -    .    x    -    -    -    -    .
typing   room   d    x    x    x    x    x    x    x    x    d     d     x    x    x    -    -    d    x    d    d    -    -    d
edit     direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    x    x    x    x    -    -    .    x    .
edit     group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    x    x    x    x    -    .    .    x    .
edit     room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    x    x    x    x    x    x    x    x    .
delta    direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    t    s    x    -    -    .    -    .
delta    group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    t    s    x    -    .    .    -    .
delta    room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    t    s    x    x    x    t    -    .
snapshot direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    t    x    x    -    -    .    -    .
snapshot group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    t    x    x    -    .    .    -    .
snapshot room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    t    x    x    x    x    t    -    .
ending   direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    t    x    x    -    -    .    -    .
ending   group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    t    x    x    -    .    .    -    .
ending   room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    t    x    x    x    x    t    -    .
like     direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    -    x    x    -    -    -    -    .
like     group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    -    x    x    -    .    -    -    .
like     room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    -    x    x    .    .    -    -    .
words    direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    -    x    x    -    -    -    -    .
words    group  .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    -    x    x    -    .    -    -    .
words    room   .    x    x    x    x    x    x    x    x    .     .     x    x    x    -    -    x    x    x    x    -    -    .
pin      direct .    x    x    -    -    x    -    -    -    x     x     -    -    x    -    -    .    .    -    -    -    -    .
pin      group  .    x    x    x    x    x    x    x    x    .     .     x    .    x    -    -    .    .    -    .    -    -    .
pin      room   .    x    x    x    x    x    x    x    x    .     .     x    .    x    -    -    .    .    .    .    -    -    .
name     direct .    f    f    -    -    .    -    -    -    .     .     -    -    .    -    -    x    x    -    -    -    -    .
name     group  .    f    f    x    x    f    x    x    f    .     .     f    .    x    -    -    x    x    -    .    -    -    .
name     room   .    f    f    x    x    f    x    x    f    .     .     f    .    x    -    -    x    x    .    .    -    -    .
notice   group  .    f    f    x    x    f    x    x    f    .     .     f    .    x    -    -    x    x    -    .    -    -    .
notice   room   .    f    f    x    x    f    x    x    f    .     .     f    .    x    -    -    x    x    .    .    -    -    .
founding group  .    f    f    -    -    -    -    -    -    -     -     -    -    f    -    -    x    x    -    -    -    -    f
inviting group  .    f    f    f    x    .    x    x    .    .     .     f    .    .    -    -    .    .    -    -    -    -    f
joining  group  .    f    f    x    x    .    x    .    .    .     .     .    .    f    -    -    .    .    -    -    -    -    f
"""
KINDS = {"direct": 1, "group": 2, "room": 9}
PUBLISHED, DROPPED = "published", "dropped"
CODES = {"f": "forbidden", "t": "too_large", "s": "snapshot_required"}


def cells() -> dict[tuple[str, str, str], str]:
    """The letter for each (rule, way, kind)."""
    head, *rows = (line.split() for line in TABLE.strip().splitlines())
    assert all(len(row) == len(head) + 2 for row in rows), "a row of TABLE lacks a cell"
    return {(rule, row[0], row[1]): cell for row in rows for rule, cell in zip(head, row[2:], strict=True)}


# ---- rules ----

@dataclass(frozen=True)
class Rule:
    causes: str = ""                        # its rows of lib/im/refusal.def
    reason: int = 0                         # what a send gets
    code: str = "channel_not_accessible"    # what any other call gets
    impose: Callable[[Any], Any] = lambda scene: None
    options: dict[str, Any] = field(default_factory=dict)   # of the server
    padding: int = 0                        # bytes that are added to the text
    content: dict[str, Any] = field(default_factory=dict)   # members that are set in the payload
    repeats: bool = False                   # it is a rate, which only several attempts exceed
    entries: dict[str, Any] = field(default_factory=dict)   # the answer of an entry that refuses the user as a whole


def flag_user(**flags: int) -> Callable[[Any], Any]:
    return lambda s: s.call("/channel", channel_id=s.user, channel_type=1, **flags)


def hush(s: Any) -> None:
    s.call("/channel/send_ban", **{**s.channel, "channel_id": s.stored_id()}, send_ban=1)


def shut_out(s: Any) -> None:
    if s.kind == "room":
        s.call("/channel", **s.channel, open=0)
    else:
        s.call("/channel/subscriber_remove", **s.channel, subscribers=[s.user])


def use_up_turn(s: Any) -> None:
    s.call("/channel/info", **s.channel, slow_mode=3600)
    s.call("/message/send", **s.channel, from_uid=s.user, payload=b64("first"), enforce=True)


RULES = {
    "none": Rule(),
    "uban": Rule("USER_BAN", 19, impose=flag_user(ban=1), entries={"client API": "user_banned"}),
    "mum": Rule("SENDER_SEND_BAN", 25, impose=flag_user(send_ban=1)),
    "ban": Rule("BAN", 19, impose=lambda s: s.call("/channel/info", **s.channel, ban=1)),
    "gone": Rule("DISBAND", 24, impose=lambda s: s.call("/channel/info", **s.channel, disband=1)),
    "hush": Rule("CHANNEL_SEND_BAN", 25, impose=hush),
    "deny": Rule("DENIED", 4, impose=lambda s: s.call("/channel/blacklist_add", **s.channel, uids=[s.user])),
    "out": Rule("NO_SUBSCRIBER", 3, impose=shut_out),
    "list": Rule("NOT_ALLOWED", 13, impose=lambda s: s.call("/channel/whitelist_add", **s.channel, uids=[s.witness])),
    "block": Rule("DENIED_BY_PEER", 4, impose=lambda s: s.call("/user/block", login_uid=s.witness, uids=[s.user])),
    "known": Rule("UNKNOWN_TO_PEER", 13, impose=lambda s: s.call("/user/privacy", login_uid=s.witness, who_may_write="known")),
    "mute": Rule("MUTED", 25, impose=lambda s: s.call("/group/member", **s.channel, member=s.user, mute_until=-1)),
    "role": Rule("ROLE", 25, impose=lambda s: s.call("/group/settings", **s.channel, who_sends="admins")),
    "type": Rule("CHANNEL_TYPE", 23, options={"clients": {"channelTypes": [3]}}),
    "cmd": Rule("CLIENT_CONTENT", 11, "content_not_allowed", content={"type": 1001}),
    "card": Rule("CLIENT_BUTTONS", 11, "content_not_allowed", content={"buttons": [{"label": "Pay", "action": "pay"}]}),
    "max": Rule("PAYLOAD_LONG", 11, "content_not_allowed", options={"limits": {"maxPayload": 2048}}, padding=2048),
    "hook": Rule("WEBHOOK", 11, "moderation_refused", options={"webhook": {"before_send": {"enabled": True, "timeout": "60s"}}}),
    "rate": Rule("USER_SEND_RATE", 22, "budget_exceeded", options={"limits": {"sendPerSecondPerUser": 1}}, repeats=True),
    "slow": Rule("SLOW_MODE", 22, "budget_exceeded", impose=use_up_turn),
    "copy": Rule("LIVE_COPIES", 22, "budget_exceeded", options={"limits": {"roomCopiesPerSecond": 1}}, repeats=True),
    "size": Rule("ROOM_LONG", 11, "content_not_allowed", padding=32768),
    # The ways of a scene share a chat, in which the back-end has sent the messages that they add to.  Approach has its own.
    "given": Rule("NOT_BEGUN", 13, options={"clients": {"startChats": False}}),
}

# The other rows of refusal.def, by the reason why they have no column.
NO_COLUMN = {
    "another form of a rule that has one, decided by the same function":
        "BAN_OF_SOURCE DISBAND_OF_SOURCE NOT_CREATED NOT_ALLOWED_BY_PEER VISITOR_WATCHES CLIENT_COMMAND MENTIONS "
        "LIVE_LONG PROGRAM_SEND PLUGIN PROFILE_REWRITE EVENT_REWRITE REACTION_REWRITE READ_ONLY",
    "it concerns only a connection, or only a new message":
        "KICKED SEND_RATE PAYLOAD_KEY PAYLOAD_EMPTY RECV_LONG MALFORMED ID_LONG CHANNEL_NAME NEW_CHATS FANOUT_BEHIND VISITORS_RATE "
        "VISITORS_COPIES VISITORS_MEMBER VISITOR_NUMBER VISITOR_CHANNEL_LONG VISITOR_NAME_LONG VISITOR_PAYLOAD_LONG "
        "VISITORS_READS VISITORS_ROWS VISITORS_SOURCE VISITOR_HEAVY VISITORS_MEMORY OVERLOAD "
        "THREAD_LEVEL THREAD_ID THREAD_COMMAND THREAD_ROOT AGENT_WAKES_ALL AGENT_LOOP ROUTING_MISPLACED ROUTING_LEVEL",
    "it is a failure, and no verdict":
        "CHANNEL_UNREADABLE LIST_UNREADABLE SOURCE_SILENT SOURCE_BEHIND MEMORY PROGRAM_SILENT PROGRAM_BEHIND "
        "PROGRAM_BLOCKED PLUGIN_TIMEOUT PLUGIN_ERROR PLUGIN_OVERLOAD WEBHOOK_TIMEOUT WEBHOOK_ERROR WEBHOOK_OVERLOAD "
        "STOPPING BUDGET_SILENT SENDER_SILENT",
    "it refuses a login":
        "UID VISITOR_ID_LONG UID_SILENT DEVICE_ID SYSTEM_ACCOUNT MANAGER_TOKEN TOKEN_MISSING TOKEN_UNKNOWN TOKEN_WRONG "
        "TOKEN_UNREADABLE TOKEN_EXPIRED USER_CONNECTIONS KEY_EMPTY KEY_BAD KEY_FAILED PROGRAM_LOGIN VISITORS_PLACES "
        "JWT_MALFORMED JWT_KEY JWT_SIGNATURE JWT_CLAIMS JWT_SUBJECT JWT_AUDIENCE JWT_EARLY JWT_REVOKED JWT_LEVEL "
        "JWT_PENDING JWT_PROVIDER JWT_DEVICE DEVICE_SIGNED_OUT",
    "it refuses a call that publishes nothing": "UPLOAD_BYTES REPORTS GROUP_ADDS EMPTY_CHATS NOT_OPEN",
}


# ---- ways ----

class Way:
    """One user's attempts in one scene.  It is made before the rule is imposed.

    request() gives the body for `route`, and library() makes the same call on a wkim.sync node.  A way that clients
    have on their connection has socket() instead of a route on the client API."""

    route = ""
    entries: tuple[str, ...] = ("client API", "HTTP API", "library")
    sends = False   # a refusal has a reason, not a code
    admin = False   # only an admin has this way
    alone = False   # it would disturb the other ways of a scene

    def __init__(self, scene: Any) -> None:
        self.s = scene
        self.done = 0   # attempts that were accepted

    def mark(self, attempt: int) -> str:
        """What shows that this attempt was published."""
        return f"<{type(self).__name__} {attempt}>"

    def shown(self) -> str:
        """Its mark, if the attempt has had an effect that the scene's witness does not look at."""
        return ""

    def payload(self, text: str) -> str:
        return json.dumps({"type": 1, "content": text, **self.s.rule.content})

    def request(self, text: str) -> dict[str, Any]:
        raise NotImplementedError

    def library(self, node: Any, text: str) -> None:
        raise NotImplementedError


class Send(Way):
    route, entries, sends, flags = "/message/send", ("socket", "HTTP API", "library"), True, 0
    topic = ""

    def number(self, text: str) -> str:
        return text[:20]

    def socket(self, client: Any, text: str) -> Any:
        return client.say(*self.s.channel.values(), self.payload(text), number=self.number(text), flags=self.flags,
                          topic=self.topic, setting=TOPIC if self.topic else 0)

    def request(self, text: str) -> dict[str, Any]:
        return {**self.s.channel, "from_uid": self.s.user, "payload": b64(self.payload(text)),
                "client_msg_no": self.number(text), "header": {"no_persist": self.flags}, "topic": self.topic}

    def library(self, node: Any, text: str) -> None:
        node.send(payload=self.payload(text).encode(), **self.s.channel, from_uid=self.s.user, flags=self.flags,
                  client_msg_no=self.number(text), topic=self.topic, enforce=True)


class Approach(Send):
    """The first message to a stranger.  STRANGERS below has all other ways towards one."""

    alone = True


class Reply(Send):
    """In the thread of a message of the user's."""

    def __init__(self, scene: Any) -> None:
        super().__init__(scene)
        root = scene.call("/message/send", **scene.channel, from_uid=scene.user, payload=b64("{}"), wait=1)
        self.topic = f"re:{root['data']['message_seq']}"


class Batch(Way):
    route, entries, sends = "/message/sendbatch", ("HTTP API",), True

    def request(self, text: str) -> dict[str, Any]:
        return {"from_uid": self.s.user, "subscribers": [self.s.witness], "payload": b64(self.payload(text))}


class Typing(Send):
    flags = 1

    def payload(self, text: str) -> str:
        return json.dumps({"type": 99, "cmd": "typing"})


class OnMessage(Way):
    """It adds to a message of the user's."""

    stream = 0

    def __init__(self, scene: Any) -> None:
        super().__init__(scene)
        self.number = type(self).__name__
        self.message = scene.call("/message/send", **scene.channel, from_uid=scene.user, payload=b64("{}"),
                                  client_msg_no=self.number, is_stream=self.stream)["data"]["message_id"]

    def updates(self, node: Any) -> Any:
        return node.updates(**self.s.channel, login_uid=self.s.user)


class Edit(OnMessage):
    route = "/message/update"

    def request(self, text: str) -> dict[str, Any]:
        return {**self.s.channel, "message_id": str(self.message), "expected_version": str(self.done),
                "expected_content_epoch": "0", "request_id": text[:20], "payload": b64(self.payload(text))}

    def library(self, node: Any, text: str) -> None:
        self.updates(node).edit(self.message, self.payload(text).encode(), version=self.done)


class Delta(OnMessage):
    route, stream, event_type = "/message/event", 1, "stream.delta"

    def event(self, text: str) -> dict[str, Any]:
        return {"payload": {"kind": "text", "delta": text}}

    def request(self, text: str) -> dict[str, Any]:
        return {**self.s.channel, "client_msg_no": self.number, "event_id": str(self.done), "event_type": self.event_type,
                **self.event(text)}

    def library(self, node: Any, text: str) -> None:
        node.event_put(**self.request(text), from_uid=self.s.user, login_uid=self.s.user)


class Snapshot(Delta):
    event_type = "stream.snapshot"

    def event(self, text: str) -> dict[str, Any]:
        return {"payload": {"kind": "text", "text": text}}


class Ending(Delta):
    event_type = "stream.close"

    def event(self, text: str) -> dict[str, Any]:
        return {"event_key": f"lane{self.done}", "payload": {"snapshot": {"kind": "text", "text": text}}}


class Words(OnMessage):
    route = "/message/reaction"

    def request(self, text: str) -> dict[str, Any]:
        return {**self.s.channel, "message_id": str(self.message), "emoji": text, "on": True}

    def library(self, node: Any, text: str) -> None:
        self.updates(node).react(self.message, text)


class Like(Words):
    def mark(self, attempt: int) -> str:
        return chr(0x1F600 + attempt)


class Pin(Way):
    """It shows an older message to those who join later.  Each attempt has a message of its own."""

    route, admin = "/message/pin", True

    def __init__(self, scene: Any) -> None:
        super().__init__(scene)
        self.messages = [scene.call("/message/send", **scene.channel, from_uid=scene.user, payload=b64("{}"),
                                    client_msg_no=f"pin{i}")["data"]["message_id"] for i in range(3 if scene.rule.repeats else 1)]

    def mark(self, attempt: int) -> str:
        return f"<pinned pin{attempt}>"

    def shown(self) -> str:
        page = self.s.call("/channel/messagesync", **self.s.channel, login_uid=self.s.user, view="pinned", limit=20, enforce=False)
        return " ".join(f"<pinned {message['client_msg_no']}>" for message in page["messages"])

    def request(self, text: str) -> dict[str, Any]:
        return {**self.s.channel, "message_id": str(self.messages[self.done]), "on": True}

    def library(self, node: Any, text: str) -> None:
        node.updates(**self.s.channel, login_uid=self.s.user).pin(self.messages[self.done])


class Name(Way):
    """Of the channel, or in a direct chat that of the user."""

    route, admin, member = "/profile/set", True, "name"

    def request(self, text: str) -> dict[str, Any]:
        return {**({} if self.s.kind == "direct" else self.s.channel), self.member: text}

    def library(self, node: Any, text: str) -> None:
        node.people.set_profile(self.s.user if self.s.kind == "direct" else self.s.channel["channel_id"],
                                channel_type=KINDS[self.s.kind], login_uid=self.s.user, **{self.member: text})


class Notice(Name):
    member = "extra"


class Founding(Way):
    """The name of a new group."""

    route = "/group/create"

    def request(self, text: str) -> dict[str, Any]:
        return {"name": text, "uids": [self.s.witness]}

    def library(self, node: Any, text: str) -> None:
        node.groups.create(text, [self.s.witness], login_uid=self.s.user)


class Inviting(Way):
    """It has no content.  What others get is a code that works."""

    route, admin = "/group/invite", True

    def mark(self, attempt: int) -> str:
        return "<invited>"

    def shown(self) -> str:
        return self.mark(0) * ("invite" in self.s.server.post("/group/info", {**self.s.channel, "include": ["joining"]})[1])

    def request(self, text: str) -> dict[str, Any]:
        return dict(self.s.channel)

    def library(self, node: Any, text: str) -> None:
        node.groups.invite(self.s.channel["channel_id"], login_uid=self.s.user)


class Joining(Way):
    """The user is removed after the rule was imposed, and comes back with a new code.  Others see the new member."""

    route, alone = "/group/join", True

    def __init__(self, scene: Any) -> None:
        super().__init__(scene)
        scene.call("/group/member", **scene.channel, member=scene.witness, role="owner")
        self.code = scene.call("/group/invite", **scene.channel)["code"]

    def mark(self, attempt: int) -> str:
        return "<joined>"

    def shown(self) -> str:
        members = self.s.server.call("GET", "/channel/subscribers?" + urllib.parse.urlencode(self.s.channel))[1]
        return self.mark(0) * (f'"{self.s.user}"' in json.dumps(members))

    def invite_again(self) -> str:
        """A group that has ended makes no new code."""
        shut_out(self.s)
        status, answer = self.s.server.post("/group/invite", self.s.channel)
        return str(answer["code"] if status == 200 else self.code)

    def request(self, text: str) -> dict[str, Any]:
        return {**self.s.channel, "code": self.invite_again()}

    def library(self, node: Any, text: str) -> None:
        node.groups.join(self.s.channel["channel_id"], self.invite_again(), login_uid=self.s.user)


WAYS = {way.__name__.lower(): way for way in (Approach, Send, Reply, Batch, Typing, Edit, Delta, Snapshot, Ending, Like, Words, Name,
                                              Notice, Founding, Pin, Inviting, Joining)}

# The other routes that take a body, by the reason why they have no row.  A final * stands for any ending.
NO_ROW = {
    "it reads":
        "/profiles /user/blocked /user/presence /user/onlinestatus /group/info /group/bans /group/mutes /messages /message "
        "/group/preview /device/list /channel/thread/summaries "
        "/channel/messagesync /channel/messagesyncbatch /channel/messageupdates /channel/reads /message/reactions "
        "/message/eventsync /message/sync /file/links /file/list /file/get /push/devices /route/batch /plugins/wk.plugin.search/usersearch "
        "/conversation/sync /conversation/syncByChannels /conversation/syncMessages /conversation/channels "
        "/conversation/list /conversation/retry /conversations/unread",
    "it changes only what the user sees":
        "/conversations/clearUnread /conversations/setUnread /conversations/delete /conversations/activate "
        "/conversations/settings /conversations/read /conversations/clear /message/syncack /push/register /push/unregister "
        "/user/block /user/unblock /user/privacy /room/join /room/leave /device/quit",
    "others see its effect, but no content that the user has chosen":
        "/group/add /group/remove /group/unban /group/leave /group/member /group/settings /group/disband /channel/read "
        "/message/revoke /messages/retention",
    "only moderators see it": "/message/report",
    "others get the file only through a message or a profile": "/file/upload",
    "it is the back-end's or the operator's, and acts as no user":
        "/user/token /user/token/batch /user/device_quit /user/systemuids_* /user/update_plugin_no /user/send_ban /channel "
        "/channel/batch /channel/info /channel/send_ban /channel/delete /channel/retention /channel/subscriber_* /channel/member_attributes "
        "/channel/blacklist_* /channel/whitelist_* /tmpchannel/* /message/cmd/* /message/delete /file/delete /feed/* /store/* /slot/* "
        "/cluster/* /conn/* /tag/* /manager/* /plugin*",
    "it is the entry `library`": "/rpc/v1/:function",
}


# ---- strangers ----

# With clients.startChats off, no packet and no route of the client API reaches a stranger or shows their name.  Each is
# tried on these channels, whose {} is the stranger's uid, on a group of each of the two, and on an open room.
STRANGERS = [("{}", kind) for kind in (*range(1, 13), 200)] + [("{}|shop", 3), ("{}@user", 1), ("{}@user", 11), ("{}____cmd", 1)]
# What a route needs beside the body of towards().
OWN_FIELDS = {"/message/event": {"message_id": 0, "payload": {"kind": "text", "delta": "hello"}},
              "/message/syncack": {"last_message_seq": 1}, "/group/settings": {"who_adds": "all"}, "/file/links": {"file_ids": []},
              "/push/register": {"device_id": "d", "provider": "fcm", "token": "t"}, "/push/unregister": {"device_id": "d"},
              "/channel/thread/summaries": {"root_message_ids": ["1"]}, "/device/quit": {"device_id": "d"}}


def towards(stranger: str, message_id: int, code: str) -> dict[str, Any]:
    """A body for any route, which names the stranger wherever a uid can stand.  It lacks only the channel."""
    payload = b64(json.dumps({"type": 1, "content": "hello", "mention": {"uids": [stranger], "all": 1}, "visibles": [stranger]}))
    return {"uids": [stranger], "member": stranger, "include_profiles": True, "payload": payload,
            "message_id": str(message_id), "message_ids": [message_id], "message_seq": 1, "through_seq": 1, "unread": 1, "msg_count": 5,
            "expected_version": "0", "expected_content_epoch": "0", "request_id": "r", "emoji": "x", "on": True, "pinned": True,
            "client_msg_no": "own", "event_id": "e", "event_type": "stream.delta", "ban": True, "mute_until": 0, "code": code,
            "size": 5, "content_type": "text/plain", "name": "Hello", "limit": 20, "reason": "spam"}
