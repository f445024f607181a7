"""A node inside your program, for asyncio: one event loop uses a node."""
from __future__ import annotations

import ctypes
import os
import weakref
from typing import Any, AsyncIterator, Callable, Generic, Iterable, Mapping, Optional, Sequence, TypeVar, Union

from . import _abi
from ._abi import (AdmitKind, Backup, ChannelInfo, ChannelName, ChannelType, Conversation, Deleted, Device, Err, List,
                   ListOp, Member, Message, Newest, Page, Presence, ReplyKind, Sent, Slice, Unread)
from ._admit import Admission
from ._aio import Caller, Events, Handler
from ._batch import Outgoing, read_sent
from ._extras import Payload, encode
from ._library import LIB, Error, Path, fit, put, put_bytes, struct, terminated
from ._native import Event, Value, value_text

E = TypeVar("E")
SYSTEM_UID = "____system"


def _nothing(reply: int) -> None:
    return None


def _each(get: Any, read: Callable[[int], E]) -> Callable[[int], list[E]]:
    """Reads a list of an answer."""
    return lambda reply: [read(get(reply, i)) for i in range(LIB.wkim_reply_count(reply))]


def _page(read: Callable[[int], list[E]]) -> Callable[[int], tuple[list[E], Page]]:
    return lambda reply: (read(reply), _abi.read_page(LIB.wkim_reply_page(reply)))


def _kind(channel_type: int) -> int:
    """0 is a person in every call, as in a send."""
    return channel_type or ChannelType.PERSON


def _slices(texts: Sequence[str]) -> Any:
    if isinstance(texts, str):
        raise TypeError("uids is the str %r: give a list" % texts)
    rows = [put(text) for text in texts]
    out: Any = (Slice * len(rows))(*rows)
    out.kept = rows
    return out


_messages = _each(LIB.wkim_reply_message, _abi.read_message)


class Stream(Generic[E]):
    """Events as they come.  A loop over it ends with its close(), or when the node has ended and all are read."""

    def __init__(self, events: Events) -> None:
        self._events = events
        events._read_by(self)

    def close(self) -> None:
        self._events.close()

    def __aiter__(self) -> AsyncIterator[E]:
        return self

    async def __anext__(self) -> E:
        found: Any = await self._events._next()
        if found is None:
            raise StopAsyncIteration
        return found  # type: ignore[no-any-return]


class Node(Caller):
    """A whole messaging node.  It runs inside `with`:

        async with Node("data", listen="tcp://0.0.0.0:5100") as node:
            await node.send("bob", "hello", from_uid="alice")

    config has the keys of wk.yaml, as {"tokenAuthOn": True}.  A channel is named as a client names
    it: a person's by the uid of the other one, with login_uid to say whose view that is.

    listen has addresses as the method `listen` takes them; cert_file and key_file are PEM files for those with TLS.

    on_login and on_send get each login and each message of a client as an Offer before it counts.  They
    return True, False, a Reason to refuse with, or Replace(payload).  An exception, any other value, and
    no answer within admit_timeout seconds are logged and refuse, or accept with admit_on_failure.
    """

    def __init__(self, data_dir: Path, config: Optional[Mapping[str, Value]] = None, *,
                 listen: Union[str, Iterable[str]] = (), cert_file: Path = "", key_file: Path = "",
                 on_login: Optional[Handler] = None, on_send: Optional[Handler] = None, admit_timeout: float = 3,
                 admit_on_failure: bool = False, ready_timeout: float = 60) -> None:
        if not os.fsdecode(data_dir).strip():
            raise Error(Err.EINVAL, 'data_dir is empty: name a folder for the data of the node, such as "data"')
        handlers = {AdmitKind.LOGIN: on_login, AdmitKind.SEND: on_send}
        super().__init__({**(config or {}), "dataDir": os.fsdecode(data_dir)},
                         Admission({kind: handler for kind, handler in handlers.items() if handler is not None},
                                   admit_timeout, admit_on_failure))
        self._listen = (listen,) if isinstance(listen, str) else tuple(listen)
        self._tls = struct(_abi.ListenOptionsC, cert_file=terminated(cert_file), key_file=terminated(key_file))
        self._ready_timeout = ready_timeout
        self._reader: Optional[tuple[weakref.ref[Any], Events]] = None
        self._voices = {SYSTEM_UID}  # as whom `reply` has spoken in channels
        self.addresses: list[str] = []

    async def __aenter__(self) -> Node:
        if self._native is not None:
            raise Error(Err.EEXIST, "the node runs already")
        await self._stop()  # an earlier run may still be ending
        self.addresses = []
        try:
            await self._join()
            for address in self._listen:
                await self.listen(address)
        except BaseException:
            await self._stop()
            raise
        return self

    async def _join(self) -> None:
        """Who joins a cluster is told to begin anew (wkim/node.h), unless it is closed meanwhile."""
        self._closed = False
        for tries_left in (2, 1, 0):
            try:
                return await self._start(self._ready_timeout)
            except Error as error:
                await self._stop()
                if error.code != Err.EAGAIN or not tries_left or self._closed:
                    raise

    async def __aexit__(self, *_: Any) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends the node; what was acknowledged is on disk.  Later calls raise Error with ESTOPPED."""
        self._closed = True
        await self._stop()

    async def listen(self, address: str) -> str:
        """Serves clients at tcp://, tls://, ws:// or wss://HOST:PORT; an empty host means all IPv4 addresses.
        Returns the address with the port that was chosen for 0, and adds it to `addresses`."""
        port = ctypes.c_uint16()
        tls = ctypes.byref(self._tls) if address.startswith(("tls://", "wss://")) else None
        await self._slow_call(LIB.wkim_node_listen, terminated(address), tls, ctypes.byref(port))
        address = "%s:%d" % (address.rpartition(":")[0], port.value)
        self.addresses.append(address)
        return address

    async def reload_certificates(self) -> None:
        """Reads certificates and keys again; connections keep theirs."""
        await self._slow_call(LIB.wkim_node_listen_reload)

    def configure(self, key: str, value: Union[str, int, bool]) -> None:
        """Changes a key while the node runs, such as limits.sendPerSecond; it is not saved.
        EUNSUPPORTED: this key is read at the start only."""
        self._running().call(LIB.wkim_node_configure, terminated(key), value_text(value))

    async def backup(self, folder: Path) -> Backup:
        """Saves the data into a folder while the node goes on serving; wkim.restore brings them back."""
        return await self._call(lambda r: _abi.read_backup(LIB.wkim_reply_backup(r)), LIB.wkim_node_backup,
                                terminated(folder))

    # ---- messages ----

    async def send(self, channel_id: str, payload: Payload, *, from_uid: str = "",
                   channel_type: int = ChannelType.PERSON, client_msg_no: str = "", flags: int = 0,
                   expire_s: int = 0, topic: str = "") -> Sent:
        """Answers when the message is on disk.  Without from_uid the system account speaks."""
        request = struct(_abi.SendC, from_uid=put(from_uid), channel_id=put(channel_id),
                         payload=put_bytes(encode(payload)), client_msg_no=put(client_msg_no), topic=put(topic),
                         channel_type=channel_type, flags=flags, expire_s=expire_s)
        if topic:
            request.setting = _abi.Setting.TOPIC
        return await self._call(read_sent, LIB.wkim_message_send, ctypes.byref(request))

    async def send_many(self, messages: Iterable[Outgoing]) -> list[Union[Sent, Error]]:
        """Some times faster than one by one; each has its own result, in the order given."""
        return await self._send_many(list(messages))

    async def reply(self, message: Message, payload: Payload, *, from_uid: str = "") -> Sent:
        """Answers where the message was written; to a person by default as the one it was written to."""
        if message.channel_type == ChannelType.PERSON:
            return await self.send(message.from_uid, payload, from_uid=from_uid or message.to)
        self._voices.add(from_uid)
        return await self.send(message.to, payload, from_uid=from_uid, channel_type=message.channel_type)

    async def history(self, channel_id: str, *, login_uid: str = "", channel_type: int = ChannelType.PERSON,
                      start_seq: int = 0, end_seq: int = 0, limit: int = 100, forward: bool = False) -> list[Message]:
        """Messages by rising number: the newest ones; with start_seq those up to it, or forward from it."""
        if not login_uid and _kind(channel_type) == ChannelType.PERSON:
            raise Error(Err.EINVAL, "login_uid is empty: say who has this chat with %r" % channel_id)
        forward = forward and bool(start_seq or end_seq)
        limit = limit if limit > 0 else _abi.SYNC_LIMIT_DEFAULT
        found: list[Message] = []
        while True:  # the library cuts a page at 32 MiB
            request = struct(_abi.MessageRangeC, login_uid=put(login_uid), channel_id=put(channel_id),
                             start_seq=start_seq, end_seq=end_seq, limit=limit - len(found), pull_up=int(forward),
                             channel_type=_kind(channel_type))
            part, page = await self._call(_page(_messages), LIB.wkim_message_sync, ctypes.byref(request))
            found = found + part if forward else part + found
            if not page.more or not part or len(found) >= limit:
                return found
            start_seq = part[-1].message_seq + 1 if forward else part[0].message_seq - 1
            if start_seq == end_seq:
                return found

    async def delete(self, message: Message) -> Deleted:
        """Removes one message from the history.  Clients that have it already keep it."""
        fit("message_id", message.message_id, ctypes.c_int64)
        ids = (ctypes.c_int64 * 1)(message.message_id)
        request = struct(_abi.MessageFindC, channel_id=put(message.channel_id), ids=ids, n_ids=1,
                         channel_type=message.channel_type)
        return await self._call(lambda r: _abi.read_deleted(LIB.wkim_reply_deleted(r)), LIB.wkim_message_delete,
                                ctypes.byref(request))

    async def newest(self, channel_id: str, *, login_uid: str = "",
                     channel_type: int = ChannelType.PERSON) -> Newest:
        channel_type = _kind(channel_type)
        own = login_uid or channel_type == ChannelType.PERSON
        return await self._call(lambda r: _abi.read_newest(LIB.wkim_reply_newest(r)),
                                LIB.wkim_message_own if own else LIB.wkim_message_last,
                                put(login_uid), put(channel_id), channel_type, *(() if own else (0,)))

    # ---- channels ----

    async def channel_set(self, channel_id: str, *, channel_type: int = ChannelType.GROUP, flags: int = 0) -> None:
        """Makes a channel, or overwrites its flags (ChannelFlag)."""
        await self._call(_nothing, LIB.wkim_channel_set, put(channel_id), _kind(channel_type), flags)

    async def channel_get(self, channel_id: str, *, channel_type: int = ChannelType.GROUP) -> ChannelInfo:
        return await self._call(lambda r: _abi.read_channel_info(LIB.wkim_reply_channel_info(r)),
                                LIB.wkim_channel_get, put(channel_id), _kind(channel_type))

    async def channel_delete(self, channel_id: str, *, channel_type: int = ChannelType.GROUP,
                             purge: bool = False) -> None:
        """Ends a channel; purge also removes its members and messages."""
        await self._call(_nothing, LIB.wkim_channel_delete, put(channel_id), _kind(channel_type), int(purge))

    async def members_change(self, channel_id: str, op: ListOp, uids: Sequence[str] = (), *,
                             of: List = List.SUBSCRIBER, channel_type: int = ChannelType.GROUP) -> None:
        """Adds, removes, sets or clears subscribers, or who is allowed or denied."""
        await self._call(_nothing, LIB.wkim_channel_list_change, of, op, put(channel_id), _kind(channel_type),
                         _slices(uids), len(uids))

    async def members(self, channel_id: str, *, of: List = List.SUBSCRIBER, channel_type: int = ChannelType.GROUP,
                      after: str = "", limit: int = 0) -> tuple[list[Member], Page]:
        """One page by rising uid; its cursor is `after` of the next one."""
        return await self._call(_page(_each(LIB.wkim_reply_member, _abi.read_member)),
                                LIB.wkim_channel_list_get, of, put(channel_id), _kind(channel_type), put(after),
                                limit)

    async def is_member(self, channel_id: str, uid: str, *, of: List = List.SUBSCRIBER,
                        channel_type: int = ChannelType.GROUP) -> bool:
        return await self._call(lambda r: bool(LIB.wkim_reply_count(r)), LIB.wkim_channel_list_has, of,
                                put(channel_id), _kind(channel_type), put(uid))

    def channels(self, *, page_size: int = 100) -> AsyncIterator[ChannelName]:
        """All channels that were made, in no order; they are read page by page."""
        return self._all(LIB.wkim_channels, _each(LIB.wkim_reply_channel, _abi.read_channel_name), page_size)

    async def _all(self, function: Any, read: Callable[[int], list[E]], page_size: int) -> AsyncIterator[E]:
        page = Page(cursor="", more=1)
        while page.more:
            found, page = await self._call(_page(read), function, put(page.cursor), page_size)
            for one in found:
                yield one

    # ---- users ----

    def users(self, *, page_size: int = 100) -> AsyncIterator[str]:
        """All uids that were ever given a token, in no order; they are read page by page."""
        return self._all(LIB.wkim_users, _each(LIB.wkim_reply_name, _abi._text), page_size)

    async def token_set(self, uid: str, token: str, *, device_flag: int = 0, device_level: int = 0) -> None:
        """With the configuration tokenAuthOn only clients with this token are let in as uid."""
        await self._call(_nothing, LIB.wkim_user_token_set, put(uid), put(token), device_flag, device_level)

    async def online(self, uids: Sequence[str]) -> list[Device]:
        """A device for each live connection of these users."""
        return await self._call(_each(LIB.wkim_reply_device, _abi.read_device), LIB.wkim_user_online, _slices(uids),
                                len(uids))

    async def kick(self, uid: str, *, device_flag: int = -1) -> None:
        """Ends the connections of a user, however they were let in, and takes the tokens away."""
        await self._call(_nothing, LIB.wkim_user_kick, put(uid), device_flag)

    async def conversations(self, uid: str, *, only_unread: bool = False) -> list[Conversation]:
        """The list of chats as uid's client shows it, newest first."""
        request = struct(_abi.ConversationQueryC, uid=put(uid), only_unread=int(only_unread))
        return await self._call(_each(LIB.wkim_reply_conversation, _abi.read_conversation),
                                LIB.wkim_conversation_sync, ctypes.byref(request))

    async def unread(self, uid: str) -> Unread:
        """The total over all conversations of uid."""
        return await self._call(lambda r: _abi.read_unread(LIB.wkim_reply_unread(r)), LIB.wkim_conversation_unread,
                                put(uid))

    # ---- events and figures ----

    def _stream(self, mask: int, limit: int, keep: Callable[[Event], bool]) -> Stream[Any]:
        fit("limit", limit, ctypes.c_size_t)
        if self._reader is not None and self._reader[0]() is None:
            self._reader[1].close()  # nobody has it any more, as after `break`
        stream: Stream[Any] = Stream(Events(self, mask, limit, keep))
        self._reader = weakref.ref(stream), stream._events
        return stream

    def _asks(self, message: Message, to: str) -> bool:
        if message.to != to or message.from_uid == to or not message.channel_type:  # a reply takes 0 for PERSON
            return False
        return message.channel_type == ChannelType.PERSON or message.from_uid not in self._voices

    def messages(self, *, to: str = "", limit: int = 100000) -> Stream[Message]:
        """Messages from now on, as they are stored; `to`: only those that others write to this uid or channel.
        In a channel the system account, and any from_uid that `reply` has had in one, are not others.
        A reader that is more than `limit` events or 256 MiB behind loses the oldest, which the log tells."""
        def keep(event: Event) -> bool:
            return isinstance(event, Message) and (not to or self._asks(event, to))
        return self._stream(1 << ReplyKind.EVENT_MESSAGE, limit, keep)

    def events(self, *, limit: int = 100000) -> Stream[Union[Message, Presence]]:
        """Messages, and clients that come and go."""
        return self._stream(1 << ReplyKind.EVENT_MESSAGE | 1 << ReplyKind.EVENT_ONLINE, limit, lambda _: True)

    def metrics(self) -> str:
        """All figures in the text form of Prometheus."""
        text = ctypes.c_void_p()
        self._running().call(LIB.wkim_node_metrics, ctypes.byref(text))
        try:
            return ctypes.string_at(text.value or 0).decode()
        finally:
            LIB.wkim_text_free(text)
