"""Webhook events and data source questions as callbacks."""
import base64
import gzip
import inspect
import json
import threading
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field, fields
from typing import Any

from . import _abi
from ._abi import ChannelFlag, Flag, HookRequest, HookTarget, Presence, PushDevice
from ._discovery import Provider, add_provider
from ._extras import SYSTEM_UID, Content
from ._library import LIB, check, put
from ._native import LOGGER, Native, Pump, Value
from ._results import from_json
from ._social import GroupEvent, read_report

type Answer[T] = T | Awaitable[T]
type Function = Callable[..., Any]


@dataclass(frozen=True)
class HookMessage(Content):
    """A message as hooks see it.  In a person chat, channel_id is the recipient's uid."""
    message_id: int
    message_seq: int
    timestamp: int  # Unix seconds
    expire_s: int
    flags: int
    setting: int
    channel_type: int
    channel_id: str
    from_uid: str
    client_msg_no: str
    topic: str
    payload: bytes

    @property
    def to(self) -> str:
        """Who was written to: the other person, or the id of the channel."""
        return self.channel_id.removesuffix("____cmd")


def locate(message: _abi.Message | HookMessage) -> tuple[str, str]:
    """The channel_id and login_uid under which a message is stored."""
    if not isinstance(message, HookMessage):
        return message.channel_id, ""
    return message.to + ("____cmd" if message.flags & Flag.SYNC_ONCE else ""), message.from_uid or SYSTEM_UID


@dataclass(frozen=True)
class Offline:
    """A message and its recipients who are not connected."""
    message: HookMessage
    uids: list[str]


@dataclass(frozen=True)
class StreamEnd:
    """An item of msg.stream: a streamed answer that has ended."""
    message: HookMessage
    state: str  # finished, cancelled, failed or abandoned
    text: str  # of the lane "main"
    private: bool  # only its writer may see the text


@dataclass(frozen=True)
class Reminder:
    """An item of msg.unread: a chat that has stayed unread for webhook.unreadAfter."""
    uid: str
    channel_id: str  # In a person chat, it is the other user's uid.
    channel_type: int
    unread: int
    messages: list[HookMessage]  # up to five, newest first
    id: str = ""  # It is the same whenever this reminder arrives again.


@dataclass(frozen=True)
class SessionStatus:
    """An item of user.session.status: a connection that has opened or closed."""
    uid: str
    device_flag: int
    device_id: str
    session_id: int
    node_id: int
    online: bool
    device_online_count: int  # the user's connections with this flag afterwards
    total_online_count: int
    timestamp_ms: int
    close_reason: str = ""
    reason_code: int = 0  # These two are of its DISCONNECT.
    reason: str = ""


@dataclass(frozen=True)
class PushTarget(PushDevice):
    """A device to notify."""
    mentioned: bool = False
    badge: int | None = None  # the user's unread total, with push.badge


@dataclass(frozen=True)
class Push:
    """A message and up to 500 devices to notify of it."""
    message: HookMessage
    devices: list[PushTarget]
    event: dict[str, Any] = field(repr=False)  # the same as the JSON of msg.push


@dataclass(frozen=True)
class DataSource:
    """Functions that answer from the application's database.  Most take a channel's id and type.

    With `subscribers`, the three lists replace the stored ones, and a list without a function is empty.
    `channel_flags` returns ChannelFlag bits: BAN, DISBAND and LARGE.  Answers are cached for datasource.cacheExpire.
    """
    subscribers: Callable[[str, int], Answer[Iterable[str]]] | None = None
    allowlist: Callable[[str, int], Answer[Iterable[str]]] | None = None
    denylist: Callable[[str, int], Answer[Iterable[str]]] | None = None
    channel_flags: Callable[[str, int], Answer[int]] | None = None
    system_uids: Callable[[], Answer[Iterable[str]]] | None = None

    def __post_init__(self) -> None:
        if self.subscribers is None and (self.allowlist or self.denylist or self.channel_flags):
            raise TypeError("a DataSource with allowlist, denylist or channel_flags also needs subscribers")


def _read_message(body: dict[str, Any]) -> HookMessage:
    flags = sum(flag for flag in Flag if body["header"].get(flag.name.lower()))
    return HookMessage(body["message_id"], body["message_seq"], body["timestamp"], body["expire"], flags,
                       body["setting"], body["channel_type"], body["channel_id"], body["from_uid"],
                       body["client_msg_no"], body.get("topic", ""), base64.b64decode(body["payload"]))


def _read_offline(body: dict[str, Any]) -> Offline:
    packed = body.get("compress_to_uids")
    uids = json.loads(gzip.decompress(base64.b64decode(packed))) if packed else body["to_uids"]
    return Offline(_read_message(body), uids)


def read_push(body: dict[str, Any]) -> Push:
    absent = {"token": "", "fid": "", "endpoint": "", "p256dh": "", "auth": "", "sandbox": False, "badge": None}
    names = [member.name for member in fields(PushTarget)]
    devices = ({**absent, **device} for device in body["devices"])
    return Push(_read_message(body), [PushTarget(*(device[name] for name in names)) for device in devices], body)


def _read_stream_end(body: dict[str, Any]) -> StreamEnd:
    text = base64.b64decode(body.get("stream_data", "")).decode(errors="replace")
    return StreamEnd(_read_message(body), body["event_meta"]["state"], text, bool(body.get("stream_private")))


def _read_reminder(body: dict[str, Any]) -> Reminder:
    messages = [_read_message(message) for message in body["messages"]]
    return Reminder(body["uid"], body["channel_id"], body["channel_type"], body["unread"], messages, body.get("id", ""))


def _read_status(text: str) -> Presence:
    uid, *numbers = text.rsplit("-", 5)
    device_flag, online, conn_id, device_count, user_count = map(int, numbers)
    return Presence(uid, conn_id, device_count, user_count, device_flag, online)


READERS: dict[str, Callable[[Any], object]] = {
    "msg.offline": _read_offline,
    "msg.push": read_push,
    "msg.report": lambda body: [read_report(row) for row in body],
    "msg.stream": lambda body: [_read_stream_end(row) for row in body],
    "msg.unread": lambda body: [_read_reminder(row) for row in body],
    "group.change": lambda body: [from_json(GroupEvent, row) for row in body],
    "msg.notify": lambda body: [_read_message(message) for message in body],
    "user.session.status": lambda body: [from_json(SessionStatus, row) for row in body],
    "user.onlinestatus": lambda body: [_read_status(text) for text in body]}


def _encode_answer(question: str, result: Any) -> str:
    if question == "getChannelInfo":
        return json.dumps({flag.name.lower(): int(bool(result & flag))
                           for flag in (ChannelFlag.BAN, ChannelFlag.DISBAND, ChannelFlag.LARGE)})
    if isinstance(result, str):
        raise TypeError("the data source returned the str %r: return a list of uids" % result)
    return json.dumps(list(result), ensure_ascii=False)


def _log_dead_letter(request: HookRequest) -> None:
    LOGGER.error("%s was given up after %d attempts: %s", request.event, request.attempt,
                 request.body.decode("utf-8", "replace"))


def _present(functions: Mapping[str, Function | None]) -> dict[str, Function]:
    return {name: function for name, function in functions.items() if function is not None}


class Hooks:
    """The callbacks of a node, other than admission."""

    def __init__(self, offline: Function | None, notify: Function | None, status: Function | None,
                 dead_letter: Function | None, source: DataSource | None,
                 discovery: Mapping[str, Provider] | None, push: Function | None = None,
                 report: Function | None = None, group: Function | None = None,
                 stream: Function | None = None, unread: Function | None = None, session: Function | None = None) -> None:
        source = source or DataSource()
        self.events = _present({"msg.offline": offline, "msg.notify": notify, "user.onlinestatus": status,
                                "msg.report": report, "group.change": group, "msg.stream": stream, "msg.unread": unread,
                                "user.session.status": session})
        self.questions = _present({"getSubscribers": source.subscribers, "getWhitelist": source.allowlist,
                                   "getBlacklist": source.denylist, "getChannelInfo": source.channel_flags,
                                   "getSystemUIDs": source.system_uids})
        self.pushes = _present({"msg.push": push})
        self.dead_letter = dead_letter or _log_dead_letter
        self.functions = [*self.events.values(), *self.questions.values(), *self.pushes.values(), self.dead_letter]
        self._providers = dict(discovery or {})
        if any(map(inspect.iscoroutinefunction, self._providers.values())):
            raise TypeError("a discovery provider runs on its own thread: give a plain function, not `async def`")

    def config(self) -> dict[str, Value]:
        """The keys that turn these callbacks on."""
        values: dict[str, Value] = {"push.inProcess": True} if self.pushes else {}
        if self.events:
            values["webhook.inProcessEvents"] = " ".join(self.events)
        if self.questions:
            values.update({"datasource.inProcess": True, "datasource.membersOn": "getSubscribers" in self.questions,
                           "datasource.channelInfoOn": "getChannelInfo" in self.questions})
        return values

    def register(self, node: Native, submit: Callable[[Request], None],
                 then: Callable[[], None] = lambda: None) -> None:
        """submit gets each request on a background thread, which calls `then` when the node is gone."""
        for name, provider in self._providers.items():
            add_provider(node, name, provider)
        if not self.events and not self.questions and not self.pushes:
            return
        inbox = Inbox(node, self, submit, then)
        if self.events:
            node.on_prepare.append(lambda address: check(LIB.wkim_node_hooks(address, inbox.queue.address)))
        if self.questions:
            node.on_prepare.append(lambda address: check(LIB.wkim_node_datasource(address, inbox.queue.address)))
        if self.pushes:
            node.on_prepare.append(lambda address: check(LIB.wkim_node_push(address, inbox.queue.address)))
        node.on_release.append(inbox.release)
        node.run(inbox)


class Inbox(Pump):
    """Owns the C requests.  They must be freed before their node, even while a callback still runs."""

    def __init__(self, node: Native, hooks: Hooks, submit: Callable[[Request], None], then: Callable[[], None]) -> None:
        super().__init__("wkim-hooks", self._accept, then)
        self.node, self.hooks, self._submit = node, hooks, submit
        self.unanswered: dict[Request, int] = {}
        self._lock = threading.RLock()

    def run(self) -> None:
        while not self.node.freed:
            self.queue.ready()
            with self._lock:
                if (reply := self.queue.take()) is not None:
                    self._each(reply)
        self._then()

    def _accept(self, reply: int) -> None:
        address = LIB.wkim_reply_hook(reply)
        if not address:  # out of memory: it comes again
            LIB.wkim_hook_answer(reply, 0)
            return
        request = Request(self, _abi.read_hook_request(address))
        self.unanswered[request] = reply
        self._submit(request)

    def answer(self, request: Request, status: int, body: str) -> None:
        if not self.queue.address:  # in a forked child
            return
        data = put(body)
        with self._lock:
            if (reply := self.unanswered.pop(request, None)) is not None:
                LIB.wkim_hook_answer_body(reply, status, data)

    def release(self) -> None:
        with self._lock:
            for reply in [*self.unanswered.values(), *self.queue.rest()]:
                LIB.wkim_reply_free(reply)
            self.unanswered.clear()


class Request:
    """One call of a callback.  Only the first of answer, fail and drop counts."""

    def __init__(self, inbox: Inbox, request: HookRequest) -> None:
        self._inbox, self._request = inbox, request
        self.is_question: bool = request.target == HookTarget.DATASOURCE
        self.target: int = HookTarget.MAIN if request.target == HookTarget.AGENT else request.target
        self.timeout: float = request.timeout_ms / 1000 if self.is_question else inbox.node.hook_timeout

    def run(self) -> object:
        hooks, request = self._inbox.hooks, self._request
        if self not in self._inbox.unanswered:
            return None  # the node is gone
        if request.dead:
            return hooks.dead_letter(request)
        body = json.loads(request.body.decode("utf-8", "surrogateescape"))
        if not self.is_question:
            return (hooks.events | hooks.pushes)[request.event](READERS[request.event](body))
        function, channel = hooks.questions.get(request.event), body["data"]
        if function is None:
            return []
        return function(channel["channel_id"], channel["channel_type"]) if channel else function()

    def answer(self, result: object) -> None:
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the callback returned a coroutine that nothing awaits")
        if self in self._inbox.unanswered:
            self._inbox.answer(self, 200, _encode_answer(self._request.event, result) if self.is_question else "")

    def fail(self, error: BaseException) -> None:
        LOGGER.error("the callback for %s failed", self._request.event, exc_info=error)
        self._inbox.answer(self, 0 if self.is_question else 500, type(error).__name__)

    def drop(self, _: object = None) -> None:
        self._inbox.answer(self, 0, "the callback was cancelled")
