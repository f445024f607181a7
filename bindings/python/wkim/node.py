"""A node inside your program, for asyncio: one event loop uses a node."""
import contextlib
import ctypes
import json
import math
import os
import threading
import time
import weakref
from typing import Any, AsyncIterator, Callable, ContextManager, Coroutine, Iterable, Mapping, Optional, Self, Sequence, Union, cast

from . import _abi, _closing
from ._abi import (AdmitKind, Backup, ChannelInfo, ChannelName, ChannelType, Deleted, Device, Err, HookRequest, List,
                   ListOp, Member, Message, Newest, NodeStats, Page, Presence, ReplyKind, Sent)
from ._abi import Unread as Unread
from ._admit import Admission
from ._aio import Events, Handler, Hook, Lock, current, sleep, uninterrupted
from ._async_cluster import Cluster as Cluster
from ._async_conversations import ConversationCalls
from ._async_erasure import ErasureCalls
from ._async_feed import Feed as Feed
from ._async_files import FileCalls
from ._async_groups import Groups as Groups
from ._async_messages import MessageCalls
from ._async_people import People as People
from ._async_push import PushRegistry as PushRegistry
from ._async_rooms import LiveRooms as LiveRooms
from ._async_store import Store as Store
from ._async_streams import StreamWriter as StreamWriter
from ._async_transfer import TransferCalls
from ._async_updates import Updates as Updates
from ._async_users import UserCalls
from ._backup import backup_of, warn_of_left_out
from ._batch import Outgoing
from ._calls import _chat, _each, _enforce, _json, _kind, _messages, _nothing, _owned_text, _page, _slices
from ._discovery import Provider
from ._extras import SYSTEM_UID as SYSTEM_UID
from ._extras import Payload
from ._hooks import DataSource, HookMessage, Hooks, Offline, Push, Reminder, SessionStatus, StreamEnd, locate
from ._library import LIB, Error, Path, fit, put, struct, terminated
from ._native import Event, Native, Value, log_level, stopped, value_text
from ._operations import Health
from ._remote import NativeRemote, remote_options
from ._results import Conversation as Conversation
from ._results import from_json
from ._service import ConfigFile, NativeService
from ._social import GroupEvent, Report

READY_POLL_S = 0.02


class Stream[E]:
    """Events as they come.  A loop over it ends with its close(), or when the node has ended and all are read."""

    def __init__(self, events: Events) -> None:
        self._events = events
        events._read_by(self)

    def close(self) -> None:
        self._events.close()

    def __aiter__(self) -> AsyncIterator[E]:
        return self

    def __anext__(self) -> Coroutine[Any, Any, E]:
        self._events._ordered()
        return self.__fetch()

    async def __fetch(self) -> E:
        found: Any = await self._events._next()
        if found is None:
            raise StopAsyncIteration
        return found  # type: ignore[no-any-return]


def _admission(on_login: Optional[Handler], on_send: Optional[Handler], timeout: float, on_failure: bool) -> Admission:
    handlers = {AdmitKind.LOGIN: on_login, AdmitKind.SEND: on_send}
    return Admission({kind: handler for kind, handler in handlers.items() if handler is not None}, timeout, on_failure)


class _Hold:
    """The rest of the start of a node that is held."""

    def __init__(self, listen: Iterable[str]) -> None:
        self.lock = Lock()  # one task or thread at a time continues it
        self.is_ready = False
        self.unopened = list(listen)


class Node(MessageCalls, ConversationCalls, UserCalls, FileCalls, ErasureCalls, TransferCalls):
    """A whole messaging node.  It runs inside `with`:

        async with Node("data", listen="tcp://0.0.0.0:5100") as node:
            await node.send("bob", "hello", from_uid="alice")

    config has the keys of wk.yaml, as {"cluster.nodeId": 1}.  A channel is named as a client names
    it: a person's by the uid of the other one, with login_uid to say whose view that is.

    listen has addresses as the method `listen` takes them; cert_file and key_file are PEM files for those with TLS.

    on_login and on_send get each login and each message of a client as an Offer before it counts.  They
    return True, False, a Reason to refuse with, or Replace(payload).  An exception, any other value, and
    no answer within admit_timeout seconds are logged and refuse, or accept with admit_on_failure.

    on_offline, on_notify, on_online_status, on_report, on_group_change, on_stream_end, on_unread and on_session_status
    get the webhook events.
    If one raises, it gets the event again later, also after a restart.  Events that are given up go to on_dead_letter, or else to the log.
    on_push gets the devices to notify of a message in the same way; wkim.push.Pusher sends to them.
    discovery maps names to blocking functions that list the cluster's addresses.
    """

    addresses: list[str]
    _closed: bool
    __hold: Optional[_Hold] = None

    def __init__(self, data_dir: Path, config: Optional[Mapping[str, Value]] = None, *,
                 listen: Union[str, Iterable[str]] = (), cert_file: Path = "", key_file: Path = "",
                 on_login: Optional[Handler] = None, on_send: Optional[Handler] = None, admit_timeout: float = 3,
                 admit_on_failure: bool = False, ready_timeout: float = 60,
                 on_offline: Optional[Hook[Offline]] = None, on_notify: Optional[Hook[list[HookMessage]]] = None,
                 on_online_status: Optional[Hook[list[Presence]]] = None,
                 on_dead_letter: Optional[Hook[HookRequest]] = None, data_source: Optional[DataSource] = None,
                 discovery: Optional[Mapping[str, Provider]] = None, on_push: Optional[Hook[Push]] = None,
                 on_report: Optional[Hook[list[Report]]] = None,
                 on_group_change: Optional[Hook[list[GroupEvent]]] = None,
                 on_stream_end: Optional[Hook[list[StreamEnd]]] = None,
                 on_unread: Optional[Hook[list[Reminder]]] = None,
                 on_session_status: Optional[Hook[list[SessionStatus]]] = None) -> None:
        if not os.fsdecode(data_dir).strip():
            raise Error(Err.EINVAL, 'data_dir is empty: name a folder for the data of the node, such as "data"')
        # Not self._setup: a subclass may have a method of that name.
        Node._setup(self, {**(config or {}), "dataDir": os.fsdecode(data_dir)},
                    _admission(on_login, on_send, admit_timeout, admit_on_failure),
                    Hooks(on_offline, on_notify, on_online_status, on_dead_letter, data_source, discovery, on_push,
                          on_report, on_group_change, on_stream_end, on_unread, on_session_status),
                    ready_timeout, listen, cert_file, key_file)

    def _setup(self, config: Mapping[str, Value], admission: Admission, hooks: Hooks, ready_timeout: float,
               listen: Union[str, Iterable[str]] = (), cert_file: Path = "", key_file: Path = "") -> None:
        super().__init__({**config, **hooks.config()}, admission, hooks)
        self._listen = (listen,) if isinstance(listen, str) else tuple(listen)
        self._tls = struct(_abi.ListenOptionsC, cert_file=terminated(cert_file), key_file=terminated(key_file))
        self._ready_timeout = ready_timeout
        self._reader: Optional[tuple[weakref.ref[Any], Events]] = None
        self._voices = {SYSTEM_UID}  # as whom `reply` has spoken in channels
        self.addresses = []

    @property
    def store(self) -> Store:
        """The application's own replicated records."""
        return Store(self)

    def updates(self, channel_id: str, *, login_uid: str, channel_type: int = ChannelType.PERSON) -> Updates:
        """Edits, recalls, reactions and read receipts in a channel, as this user."""
        return Updates(self, login_uid, channel_id, channel_type)

    @property
    def push(self) -> PushRegistry:
        """The devices that are registered for push notifications."""
        return PushRegistry(self)

    @property
    def people(self) -> People:
        """Profiles, blocking, presence and reports."""
        return People(self)

    @property
    def groups(self) -> Groups:
        """Groups with an owner, admins and muted members."""
        return Groups(self)

    @property
    def live_rooms(self) -> LiveRooms:
        """Live rooms, which anybody may watch."""
        return LiveRooms(self)

    @property
    def feed(self) -> Feed:
        """The change feed."""
        return Feed(self)

    @property
    def cluster(self) -> Cluster:
        """Status and changes of the cluster."""
        return Cluster(self)

    async def __end_earlier_run(self) -> None:
        if self._native is not None and not self._closed:
            raise Error(Err.EEXIST, "the node runs already")
        await self._stop()  # it may still be ending
        self.addresses, self.__hold = [], None

    async def __aenter__(self) -> Self:
        await self.__end_earlier_run()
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

    def hold(self) -> contextlib.AbstractAsyncContextManager[Self]:
        """Takes the node's place in `with`.  The block begins as soon as the node runs, even if it still waits for its cluster:

            async with node.hold():
                while not await node.wait_ready(5):
                    print(node.cluster.status().waits)

        cluster.proceed() ends such a wait.  ready_timeout does not apply.  The end of the block closes the node."""
        self._require_own_data("be held")
        return self.__holding()

    @contextlib.asynccontextmanager
    async def __holding(self) -> AsyncIterator[Self]:
        await self.__end_earlier_run()
        self._closed, self.__hold = False, _Hold(self._listen)
        await self.__begin()
        try:
            yield self
        finally:
            await self.close()

    async def __begin(self) -> None:
        try:
            if not self._closed:
                await self._start_unready()
            if self._closed:  # by another task or thread, which may not have seen this C node
                raise stopped()
        except BaseException:
            await self._stop()
            raise

    async def wait_ready(self, timeout: Optional[float] = None) -> bool:
        """Continues the start of a held node.  Returns True once it is ready, and False after timeout seconds.

        The client ports open only in this call, so repeat it until it returns True.  It replaces a node that has joined a cluster
        with an empty folder, and calls from other tasks or threads can fail in that moment.  An Error means that the node will not
        become ready.  After a cancellation, the node is still held."""
        self._require_own_data("be held")
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        while not await uninterrupted(self.__continue_start()):
            left = deadline - time.monotonic()
            if left <= 0:
                return False
            await sleep(min(left, READY_POLL_S))
        return True

    async def __continue_start(self) -> bool:
        hold = self.__hold
        if hold is None:
            return self._running().serves
        async with hold.lock:
            hold.is_ready = hold.is_ready or await self.__advance()
            if not hold.is_ready:
                return False
            while hold.unopened:
                await self.listen(hold.unopened[0])
                del hold.unopened[0]
        return self._running().serves

    async def __advance(self) -> bool:
        try:
            ready: bool = await self._aside(self._running().advance, 0)
        except Error as error:
            if error.code != Err.EAGAIN:
                raise
            await self._stop()
            await self.__begin()
            return False
        if ready:
            self._note_configured_addresses()
        return ready

    def _note_configured_addresses(self) -> None:
        """A node has none."""

    def __require_ready(self, what: str) -> None:
        """A held node may still be replaced, and this would be lost with it."""
        if self.__hold is not None and not self._running().serves:
            raise Error(Err.EAGAIN, "the node is not ready: %s after wait_ready has returned True" % what)

    async def close(self) -> None:
        """Ends the node within about ten seconds; what was acknowledged is on disk.  Later calls raise Error with ESTOPPED.

        A loop over events that runs elsewhere gets the last ones first, and its calls still work.  After a loop that has
        ended, calls work until its last event is a second old, because it may have passed that on."""
        self._closed = True
        await self._stop()

    def answering(self) -> ContextManager[None]:
        """close() of an embedded node waits for this `with` block, within its time limit.  Use it for an answer that is
        written outside the loop over events."""
        return _closing.answering(self._running(), current())

    async def listen(self, address: str) -> str:
        """Serves clients at tcp://, tls://, ws:// or wss://HOST:PORT; an empty host means all IPv4 addresses.
        Returns the address with the port that was chosen for 0, and adds it to `addresses`."""
        self.__require_ready("listen")
        port = ctypes.c_uint16()
        tls = ctypes.byref(self._tls) if address.startswith(("tls://", "wss://")) else None
        await self._slow_call(LIB.wkim_node_listen, terminated(address), tls, ctypes.byref(port))
        address = "%s:%d" % (address.rpartition(":")[0], port.value)
        self.addresses.append(address)
        return address

    async def stop_listening(self) -> None:
        """Closes all client ports.  Clients that are connected stay."""
        await self._slow_call(LIB.wkim_node_listen_close)
        self.addresses = [address for address in self.addresses if address.startswith("http")]

    async def reload_certificates(self) -> None:
        """Reads certificates and keys again; connections keep theirs."""
        await self._slow_call(LIB.wkim_node_listen_reload)

    def configure(self, key: str, value: Union[str, int, bool]) -> None:
        """Changes a key while the node runs, such as limits.sendPerSecond; it is not saved.
        EUNSUPPORTED: this key is read at the start only."""
        self.__require_ready("configure it")
        self._running().call(LIB.wkim_node_configure, terminated(key), value_text(value))

    async def backup(self, folder: Path, *, files: bool = True, previous: Optional[Path] = None) -> Backup:
        """Saves the data into a folder while the node goes on serving; wkim.restore brings them back.

        It saves the attachments of files.dir too, and those that the backup in `previous` has become hard links.
        With files=False it leaves them out, and does not count as the last good backup."""
        options = struct(_abi.BackupOptionsC, dir=terminated(folder), no_files=not files,
                         previous=None if previous is None else terminated(previous))
        done = await self._call(backup_of, LIB.wkim_node_backup_with, ctypes.byref(options))
        return warn_of_left_out(done, "this is not the last good backup")

    async def backup_stream(self, *, dedup: bool = False) -> AsyncIterator[bytes]:
        """Yields a backup of the whole cluster in chunks.  It counts as good when the loop runs to its end.

        With dedup, unchanged history gives unchanged bytes, for tools such as restic.  A stream has no attachments."""
        stream, offset = ctypes.c_uint64(), 0
        start = LIB.wkim_backup_stream_open_dedup if dedup else LIB.wkim_backup_stream_open
        self._running().call(start, 0, ctypes.byref(stream))
        try:
            while chunk := await self._call(lambda r: _abi._bytes(LIB.wkim_reply_backup_bytes(r)),
                                            LIB.wkim_backup_stream_read, stream.value, offset):
                yield chunk
                offset += len(chunk)
            done = await self._call(backup_of, LIB.wkim_backup_stream_close, stream.value, 1)
            warn_of_left_out(done, "this is not the last good backup; backup(folder) saves them")
        except BaseException:
            with contextlib.suppress(Error):
                await self._call(lambda _: None, LIB.wkim_backup_stream_close, stream.value, 0)
            raise

    def backup_status(self) -> _abi.BackupStatus:
        """The progress of this node's latest backup, and the time of the cluster's last good one."""
        out = struct(_abi.BackupStatusC)
        self._running().call(LIB.wkim_node_backup_status, ctypes.byref(out))
        return _abi.read_backup_status(ctypes.addressof(out))

    # ---- messages ----

    async def send_many(self, messages: Iterable[Outgoing], *, enforce: bool = False) -> list[Union[Sent, Error]]:
        """Some times faster than one by one; each has its own result, in the order given."""
        return await self._send_many(list(messages), enforce)

    async def reply(self, message: Union[Message, HookMessage], payload: Payload, *, from_uid: str = "") -> Sent:
        """Answers where the message was written; to a person by default as the one it was written to."""
        if message.channel_type == ChannelType.PERSON:
            return await self.send(message.from_uid or SYSTEM_UID, payload, from_uid=from_uid or message.to)
        self._voices.add(from_uid)
        return await self.send(message.to, payload, from_uid=from_uid, channel_type=message.channel_type)

    async def history(self, channel_id: str, *, login_uid: str = "", channel_type: int = ChannelType.PERSON,
                      start_seq: int = 0, end_seq: int = 0, limit: int = 100, forward: bool = False,
                      enforce: Optional[bool] = None) -> list[Message]:
        """Messages by rising number: the newest ones; with start_seq those up to it, or forward from it.

        A call that names a user has that user's rights, here and elsewhere, unless enforce is False."""
        if not login_uid and _kind(channel_type) == ChannelType.PERSON and "@" not in channel_id:
            raise Error(Err.EINVAL, "login_uid is empty: say who has this chat with %r" % channel_id)
        forward = forward and bool(start_seq or end_seq)
        limit = limit if limit > 0 else _abi.SYNC_LIMIT_DEFAULT
        found: list[Message] = []
        while True:  # the library cuts a page at 32 MiB
            request = struct(_abi.MessageRangeC, login_uid=put(login_uid), channel_id=put(channel_id),
                             start_seq=start_seq, end_seq=end_seq, limit=limit - len(found), pull_up=int(forward),
                             channel_type=_kind(channel_type), enforce=_enforce(enforce))
            part, page = await self._call(_page(_messages), LIB.wkim_message_sync, ctypes.byref(request))
            found = found + part if forward else part + found
            if not page.more or not part or len(found) >= limit:
                return found
            start_seq = part[-1].message_seq + 1 if forward else part[0].message_seq - 1
            if start_seq == end_seq:
                return found

    async def iter_history(self, channel_id: str, *, login_uid: str = "", channel_type: int = ChannelType.PERSON,
                           after_seq: int = 0, newest_first: bool = False, page_size: int = 100,
                           enforce: Optional[bool] = None) -> AsyncIterator[Message]:
        """All messages above after_seq, read page by page."""
        start = 0 if newest_first else after_seq + 1
        while page := await Node.history(self, channel_id, login_uid=login_uid, channel_type=channel_type,
                                         start_seq=start, limit=page_size, forward=not newest_first, enforce=enforce):
            for message in reversed(page) if newest_first else page:
                if message.message_seq > after_seq:
                    yield message
            start = page[0].message_seq - 1 if newest_first else page[-1].message_seq + 1
            if start <= after_seq or len(page) < page_size:
                return

    async def delete(self, message: Union[Message, HookMessage]) -> Deleted:
        """Removes one message from the history.  Clients that have it already keep it."""
        fit("message_id", message.message_id, ctypes.c_int64)
        ids = (ctypes.c_int64 * 1)(message.message_id)
        channel_id, login_uid = locate(message)
        _, stored_id, _ = _chat(login_uid, channel_id, message.channel_type, False)
        request = struct(_abi.MessageFindC, channel_id=stored_id, ids=ids, n_ids=1, channel_type=message.channel_type)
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
        """Makes a channel, or overwrites its flags (ChannelFlag).

        A deleted channel is purged first and starts empty.  With ChannelFlag.UNDELETE, it comes back as it was.
        """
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

    def iter_members(self, channel_id: str, *, of: List = List.SUBSCRIBER, channel_type: int = ChannelType.GROUP,
                     page_size: int = 100) -> AsyncIterator[Member]:
        """The whole list by rising uid, read page by page."""
        return self._all(LIB.wkim_channel_list_get, _each(LIB.wkim_reply_member, _abi.read_member), page_size,
                         of, put(channel_id), _kind(channel_type))

    async def is_member(self, channel_id: str, uid: str, *, of: List = List.SUBSCRIBER,
                        channel_type: int = ChannelType.GROUP) -> bool:
        return await self._call(lambda r: bool(LIB.wkim_reply_count(r)), LIB.wkim_channel_list_has, of,
                                put(channel_id), _kind(channel_type), put(uid))

    def channels(self, *, page_size: int = 100) -> AsyncIterator[ChannelName]:
        """All channels that were made, in no order; they are read page by page."""
        return self._all(LIB.wkim_channels, _each(LIB.wkim_reply_channel, _abi.read_channel_name), page_size)

    async def _all[E](self, function: Any, read: Callable[[int], list[E]], page_size: int,
                      *arguments: Any) -> AsyncIterator[E]:
        page = Page(cursor="", more=1)
        while page.more:
            found, page = await self._call(_page(read), function, *arguments, put(page.cursor), page_size)
            for one in found:
                yield one

    # ---- users ----

    def users(self, *, page_size: int = 100) -> AsyncIterator[str]:
        """All uids that were ever given a token, in no order; they are read page by page."""
        return self._all(LIB.wkim_users, _each(LIB.wkim_reply_name, _abi._text), page_size)

    async def token_set(self, uid: str, token: str, *, device_flag: int = 0, device_level: int = 0,
                        expire: int = 0) -> None:
        """Unless tokenAuthOn is off, only clients with this token are let in as uid.

        The token is refused after `expire` seconds; 0 means never."""
        await self._call(_nothing, LIB.wkim_user_token_set_expiring, put(uid), put(token), device_flag, device_level,
                         expire)

    async def online(self, uids: Sequence[str]) -> list[Device]:
        """A device for each live connection of these users."""
        return await self._call(_each(LIB.wkim_reply_device, _abi.read_device), LIB.wkim_user_online, _slices(uids),
                                len(uids))

    async def kick(self, uid: str, *, device_flag: int = -1) -> None:
        """Ends the connections of a user, however they were let in, and takes the tokens away."""
        await self._call(_nothing, LIB.wkim_user_kick, put(uid), device_flag)

    # ---- events and figures ----

    def _stream(self, mask: int, limit: int, keep: Callable[[Event], bool]) -> Stream[Any]:
        self.__require_ready("read events")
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

    def changes(self, *, messages: bool = False, limit: int = 100000) -> Stream[Union[_abi.Change, Message]]:
        """Changes to stored messages from now on; with `messages` also new messages, as a node has one reader."""
        return self._stream(1 << ReplyKind.EVENT_CHANGE | messages << ReplyKind.EVENT_MESSAGE, limit, lambda _: True)

    def metrics(self) -> str:
        """All figures in the text form of Prometheus."""
        return _owned_text(self._running(), LIB.wkim_node_metrics)

    def stats(self) -> NodeStats:
        """Counters of this node's connections, messages and bytes."""
        out = struct(_abi.NodeStatsC)
        self._running().call(LIB.wkim_node_stats_get, ctypes.byref(out))
        return _abi.read_node_stats(ctypes.addressof(out))

    @property
    def ready(self) -> bool:
        """Whether every slot has a leader.  For a readiness probe, use probe()."""
        try:
            return bool(self._running().call(LIB.wkim_node_ready))
        except Error:
            return False

    def check_ready(self) -> None:
        """Raises an Error with the reason unless a load balancer should send clients here, by the rule of /readyz.
        On a remote node it blocks for one request, so use probe() in an event loop."""
        self._running().call(LIB.wkim_node_check_ready)

    async def probe(self) -> None:
        """As check_ready, but in asyncio it is a coroutine, and other tasks run while a remote node waits for its server."""
        native = self._running()
        if native.embedded:
            native.call(LIB.wkim_node_check_ready)
        else:
            await self._aside(native.call, LIB.wkim_node_check_ready)

    def set_log_level(self, level: int) -> None:
        """Passes lines from this `logging` level on to the logger "wkim".  The start takes that logger's level."""
        self._running().call(LIB.wkim_node_set_log_level, log_level(level))


class ServiceCalls(Node):
    """The calls that need a service, in this process or in another."""

    async def health(self) -> Health:
        """The verdict on the whole cluster and its reasons, as `wkim-server status` shows them."""
        return from_json(Health, await self._call(_json, LIB.wkim_node_health))

    async def search(self, uid: Optional[str], **request: Any) -> dict[str, Any]:
        """Searches what uid may read, as in search("bob", text="hello").  With None, it searches
        `channels` and checks no user.  Needs search.on; docs/features/search.md describes the request and the result."""
        scope = _abi.Scope.CHANNELS if uid is None else _abi.Scope.USER
        native = cast(Union[NativeService, NativeRemote], self._running())
        text = await self._aside(native.search, scope, json.dumps({**request, "uid": uid}))
        return dict(json.loads(text))


class Service(ServiceCalls):
    """A node with everything that wk.yaml describes: client ports, HTTP API, console and webhook delivery.

        async with Service("wk.yaml", on_login=check_token) as service:
            await service.send("bob", "hello")

    Values come from the file (None: no file), then from WK_ variables unless env is false, then from config.
    The callbacks are those of Node.  The start waits for the cluster as long as cluster.startTimeout allows.
    The console, the demo and the element of clientApi.page come with the package.  To serve another build of them
    (`make web`), name its folders in console_dir and demo_dir.
    """

    def __init__(self, path: Optional[Path] = None, config: Optional[Mapping[str, Value]] = None, *, env: bool = True,
                 on_login: Optional[Handler] = None, on_send: Optional[Handler] = None, admit_timeout: float = 3,
                 admit_on_failure: bool = False, ready_timeout: float = math.inf,
                 on_offline: Optional[Hook[Offline]] = None, on_notify: Optional[Hook[list[HookMessage]]] = None,
                 on_online_status: Optional[Hook[list[Presence]]] = None,
                 on_dead_letter: Optional[Hook[HookRequest]] = None, data_source: Optional[DataSource] = None,
                 discovery: Optional[Mapping[str, Provider]] = None, console_dir: Optional[Path] = None,
                 on_push: Optional[Hook[Push]] = None,
                 on_report: Optional[Hook[list[Report]]] = None,
                 on_group_change: Optional[Hook[list[GroupEvent]]] = None,
                 on_stream_end: Optional[Hook[list[StreamEnd]]] = None, demo_dir: Optional[Path] = None,
                 on_unread: Optional[Hook[list[Reminder]]] = None,
                 on_session_status: Optional[Hook[list[SessionStatus]]] = None) -> None:
        self.__configured: set[str] = set()
        self._console_dir = None if console_dir is None else terminated(os.path.abspath(console_dir))
        self._demo_dir = None if demo_dir is None else terminated(os.path.abspath(demo_dir))
        self._file = ConfigFile(None if path is None else os.path.abspath(path), env)
        self._setup(config or {}, _admission(on_login, on_send, admit_timeout, admit_on_failure),
                    Hooks(on_offline, on_notify, on_online_status, on_dead_letter, data_source, discovery, on_push,
                          on_report, on_group_change, on_stream_end, on_unread, on_session_status),
                    ready_timeout)

    def _new_native(self) -> Native:
        return NativeService(self, self._values, self._file, self._console_dir, self._demo_dir)

    async def _join(self) -> None:
        await super()._join()
        self._note_configured_addresses()

    def _complete_c_config(self, config: Any) -> None:
        self._file.load(config)

    def _note_configured_addresses(self) -> None:
        self.addresses = list(cast(NativeService, self._running()).addresses().values())
        self.__configured = set(self.addresses)

    async def listen(self, address: str) -> str:
        """As Node.listen.  From then on `addresses` has only what this method has opened."""
        address = await super().listen(address)
        configured, self.__configured = self.__configured - {address}, set()
        self.addresses = [one for one in self.addresses if one not in configured]
        return address

    def address(self, key: str) -> str:
        """The URL of a listener, as in address("wsAddr"), with the port that was chosen for 0."""
        urls = cast(NativeService, self._running()).addresses()
        if key not in urls:
            raise Error(Err.ENOTFOUND, "the service has no listener %r, only %s" % (key, ", ".join(urls)))
        return urls[key]

    async def token(self) -> str:
        """What callers of the HTTP API send in the header `token`: managerToken, or else the one that the service has generated."""
        token: str = await self._aside(cast(NativeService, self._running()).token)
        return token

    async def reload(self) -> None:
        """Reads the file and the certificates again, and applies the keys that can change at run time.
        If the file is invalid, it raises ECONFIG and no key changes."""
        await self._aside(cast(NativeService, self._running()).reload, self._values)


class RemoteNode(ServiceCalls):
    """A Node whose calls run in a service in another process:

        async with RemoteNode("http://127.0.0.1:5001", token="secret") as node:
            await node.send("bob", "hello")

    urls are the HTTP APIs of one cluster, and token is its managerToken or its generated one.  ca_file has PEM certificates to trust in
    addition to the system's.  timeout limits a call, including its retries.

    `with` waits until a service answers.  Without it the node connects on its first call, and again after a fork.
    Events, listeners, backups and changes of the cluster raise EUNSUPPORTED: see docs/features/remote.md.
    """

    def __init__(self, urls: Union[str, Iterable[str]], *, token: str = "", ca_file: Path = "",
                 timeout: float = 30) -> None:
        self._options = remote_options(urls, token, ca_file, timeout)
        self._opening = threading.RLock()
        self._closed = False
        Node._setup(self, {}, _admission(None, None, 3, False), Hooks(None, None, None, None, None, None), timeout)

    def _new_native(self) -> Native:
        return NativeRemote(self, self._options)

    def _require_own_data(self, what: str) -> None:
        raise Error(Err.EUNSUPPORTED, "a remote node cannot %s: do that in the process that runs the service "
                                      "(docs/features/remote.md)" % what)

    def _disown(self) -> None:
        super()._disown()
        self._opening = threading.RLock()

    def _running(self) -> Native:
        with self._opening:
            if not self._closed:
                self._open_remote()
        return super()._running()

    async def __aenter__(self) -> Self:
        self._closed = False
        try:
            await self.system_uids()
        except BaseException:
            await self.close()
            raise
        return self

    async def close(self) -> None:
        """Waits for the calls under way and closes the connections.  The service keeps running."""
        with self._opening:
            if self._native is not None and not self._closed:
                self._open_remote()  # its event loop may have ended
            self._closed = True
        await self._stop()

    def _stream(self, mask: int, limit: int, keep: Callable[[Event], bool]) -> Stream[Any]:
        raise Error(Err.EUNSUPPORTED, "a remote node has no events: use wkim.client for a bot, node.feed or webhooks "
                                      "for all messages, or read them in the service's process (docs/features/remote.md)")
