"""The calls of Node for sending, streaming, finding and expiring messages."""
import contextlib
import ctypes
import json
import uuid
from collections.abc import AsyncIterator, Sequence
from typing import Any

from . import _abi
from ._abi import Action, ChannelType, Deleted, Err, Flag, History, Message, Sent, Setting, View
from ._aio import Caller, current, repeating
from ._async_streams import StreamWriter
from ._batch import read_sent
from ._calls import _chat, _enforce, _json, _kind, _messages, _nothing, _numbers, _slices
from ._closing import answering
from ._extras import SYSTEM_UID, Payload, encode
from ._library import LIB, Error, put, put_bytes, struct
from ._results import EventState, MessageEvent, Trace, from_json
from ._social import actor
from ._text import KEEP_ALIVE_S
from ._views import ViewPage, read_view


def _selection(channel_id: str, channel_type: int, login_uid: str, seqs: Sequence[int], ids: Sequence[int],
               client_msg_nos: Sequence[str], enforce: bool | None = None) -> Any:
    return ctypes.byref(struct(
        _abi.MessageFindC, login_uid=put(login_uid), channel_id=put(channel_id), channel_type=_kind(channel_type),
        seqs=_numbers("message_seq", ctypes.c_uint64, seqs), n_seqs=len(seqs),
        ids=_numbers("message_id", ctypes.c_int64, ids), n_ids=len(ids), enforce=_enforce(enforce),
        client_msg_nos=_slices(client_msg_nos, "client_msg_nos"), n_client_msg_nos=len(client_msg_nos)))


def _trace(reply: int) -> Trace:
    text = _abi.read_trace(LIB.wkim_reply_trace(reply)).json.decode("utf-8", "surrogateescape")
    return from_json(Trace, json.loads(text))


class MessageCalls(Caller):
    async def send(self, channel_id: str, payload: Payload, *, from_uid: str = "",
                   channel_type: int = ChannelType.PERSON, client_msg_no: str = "", flags: int = 0,
                   expire_s: int = 0, topic: str = "", setting: int = 0, device_id: str = "",
                   message_id: int = 0, enforce: bool = False, file_ids: Sequence[str] = ()) -> Sent:
        """Returns when the message is on disk.  Without from_uid it is from the system account.

        The sender's connections with device_id get no copy.  message_id is 0 or from new_message_id.
        With enforce, the message is checked and moderated like one from a client of from_uid.
        file_ids are attachments that it carries although its payload does not show their ids."""
        request = struct(_abi.SendC, from_uid=put(from_uid), channel_id=put(channel_id),
                         payload=put_bytes(encode(payload)), client_msg_no=put(client_msg_no), topic=put(topic),
                         channel_type=channel_type, flags=flags, expire_s=expire_s)
        if topic or setting or device_id or message_id or enforce or file_ids:  # each member costs time, and these are rare
            request = struct(_abi.SendC, **request.kept, setting=setting | (Setting.TOPIC if topic else 0),
                             device_id=put(device_id), message_id=message_id, enforce=int(enforce),
                             file_ids=_slices(file_ids), n_file_ids=len(file_ids))
        return await self._call(read_sent, LIB.wkim_message_send, ctypes.byref(request))

    def new_message_id(self) -> int:
        """An id for one later send, for callers who need it before the message is stored."""
        return self._running().call(LIB.wkim_message_id_make)

    async def send_command(self, uids: Sequence[str], payload: Payload, *, from_uid: str = "", flags: int = 0) -> Sent:
        """Sends a command to these users, outside any chat.  Those who are offline find it in `commands`."""
        request = struct(_abi.SendC, from_uid=put(from_uid), payload=put_bytes(encode(payload)),
                         subscribers=_slices(uids), n_subscribers=len(uids), flags=flags | Flag.SYNC_ONCE)
        return await self._call(read_sent, LIB.wkim_message_send, ctypes.byref(request))

    @contextlib.asynccontextmanager
    async def send_stream(self, channel_id: str, payload: Payload = "", *, from_uid: str = "",
                          channel_type: int = ChannelType.PERSON, client_msg_no: str = "",
                          flags: int = 0, enforce: bool = False, topic: str = "") -> AsyncIterator[StreamWriter]:
        """Sends a message whose text follows in pieces:

            async with node.send_stream("alice", from_uid="bot") as stream:
                await stream.write("Hello")

        The stream ends with stream.close, after an exception with stream.error, or with stream.cancel.  Text that a
        crash has lost is posted again.  With enforce, all of it is checked and moderated as for a client of from_uid."""
        with answering(self._running(), current()):
            sent = await self.send(channel_id, payload, from_uid=from_uid, channel_type=channel_type, client_msg_no=client_msg_no,
                                   flags=flags, setting=Setting.STREAM, enforce=enforce, topic=topic)
            writer = StreamWriter(self, sent, channel_id, channel_type, from_uid or SYSTEM_UID, enforce=enforce)
            try:
                async with repeating(writer._keep_alive, KEEP_ALIVE_S):
                    yield writer
            except BaseException as error:
                with contextlib.suppress(Error):
                    await writer._end("stream.error" if isinstance(error, Exception) else "stream.cancel")
                raise
            await writer._end("stream.close")

    async def event_put(self, channel_id: str, client_msg_no: str, event_type: str,
                        payload: dict[str, Any] | None = None, *, from_uid: str = "",
                        channel_type: int = ChannelType.PERSON, event_id: str = "", event_key: str = "main",
                        visibility: str = "", occurred_ms: int = 0, login_uid: str | None = None) -> EventState:
        """Adds an event to the lane event_key of a message.  A person chat needs from_uid.
        Give an event_id if you may repeat the call.  With login_uid, the event is checked as one from that user's
        client, and channel_id is that user's name for the channel."""
        request = struct(_abi.EventC, channel_id=put(channel_id), from_uid=put(from_uid),
                         client_msg_no=put(client_msg_no), event_id=put(event_id or uuid.uuid4().hex),
                         event_type=put(event_type), event_key=put(event_key), visibility=put(visibility),
                         payload=put_bytes(b"" if payload is None else encode(payload)), occurred_ms=occurred_ms,
                         channel_type=_kind(channel_type), login_uid=actor(login_uid), enforce=int(login_uid is not None))
        return from_json(EventState, await self._call(_json, LIB.wkim_event_put, ctypes.byref(request)))

    async def message_events(self, channel_id: str, client_msg_no: str, *, from_uid: str = "",
                             channel_type: int = ChannelType.PERSON, event_key: str = "", after_seq: int = 0,
                             include_private: bool = False, login_uid: str = "",
                             enforce: bool | None = None) -> list[MessageEvent]:
        """The newest state of each lane of a message, or of the lane event_key."""
        found: list[MessageEvent] = []
        while True:
            request = struct(_abi.EventRangeC, channel_id=put(channel_id), from_uid=put(from_uid),
                             client_msg_no=put(client_msg_no), event_key=put(event_key), from_seq=after_seq,
                             channel_type=_kind(channel_type), include_private=int(include_private),
                             login_uid=put(login_uid), enforce=_enforce(enforce))
            page = await self._call(_json, LIB.wkim_event_sync, ctypes.byref(request))
            found += [from_json(MessageEvent, event) for event in page["events"]]
            if not page["more"]:
                return found
            after_seq = page["next_msg_event_seq"]

    async def history_view(self, channel_id: str, view: int = View.MAIN, *, root_seq: int = 0, login_uid: str = "",
                           channel_type: int = ChannelType.PERSON, start_seq: int = 0, end_seq: int = 0,
                           limit: int = 100, forward: bool = False, reactions: bool = False,
                           enforce: bool | None = None) -> ViewPage:
        """One page of the main view, of the thread of root_seq, or of the pinned messages; the range is as in `history`.

        To reply in a thread, send with topic=f"re:{root.message_seq}"."""
        if not login_uid and _kind(channel_type) == ChannelType.PERSON and "@" not in channel_id:
            raise Error(Err.EINVAL, f"login_uid is empty: say who has this chat with {channel_id!r}")
        request = struct(_abi.MessageRangeC, login_uid=put(login_uid), channel_id=put(channel_id),
                         channel_type=_kind(channel_type), view=view, root_seq=root_seq, start_seq=start_seq,
                         end_seq=end_seq, limit=limit, pull_up=int(forward), with_threads=1,
                         with_reactions=int(reactions), enforce=_enforce(enforce))
        return await self._call(read_view, LIB.wkim_message_sync, ctypes.byref(request))

    async def find(self, channel_id: str, *, login_uid: str = "", channel_type: int = ChannelType.PERSON,
                   seqs: Sequence[int] = (), ids: Sequence[int] = (),
                   client_msg_nos: Sequence[str] = (), enforce: bool | None = None) -> list[Message]:
        """Messages of one channel in the order asked for.  Missing ones are left out."""
        return await self._call(_messages, LIB.wkim_message_get,
                                _selection(channel_id, channel_type, login_uid, seqs, ids, client_msg_nos, enforce))

    async def check_access(self, channel_id: str, *, login_uid: str, channel_type: int = ChannelType.PERSON,
                           action: int = Action.READ) -> int:
        """The first message_seq that the user sees.  Raises Refused if the action is not allowed."""
        return await self._call(lambda r: _abi.read_access(LIB.wkim_reply_access(r)).first_seq, LIB.wkim_access_check,
                                put(login_uid), put(channel_id), _kind(channel_type), action)

    async def check_token(self, uid: str, token: str, *, device_flag: int = 0) -> None:
        """Checks a stored token or JWT as the client API does.  Raises Refused if it is invalid or uid is banned."""
        await self._call(_nothing, LIB.wkim_token_check, put(uid), put(token), device_flag)

    async def trace(self, *, message_id: int = 0, client_msg_no: str = "", channel_id: str = "", login_uid: str = "",
                    channel_type: int = ChannelType.PERSON, enforce: bool | None = None) -> Trace:
        """What became of a message, or ENOTFOUND.  Without channel_id only recent messages are found."""
        selection = _selection(channel_id, channel_type, login_uid, (), [message_id] if message_id else [],
                               [client_msg_no] if client_msg_no else [], enforce)
        return await self._call(_trace, LIB.wkim_message_trace, selection)

    async def pin(self, channel_id: str, message_id: int, on: bool = True, *,
                  channel_type: int = ChannelType.PERSON) -> None:
        """Pins or unpins as the back-end, which names a direct chat "a@b".  Updates.pin does it for a user."""
        await self._call(_nothing, LIB.wkim_message_pin, ctypes.byref(struct(
            _abi.PinC, channel_id=put(channel_id), channel_type=_kind(channel_type), message_id=message_id, on=int(on))))

    async def history_delete(self, channel_id: str, through_seq: int, *, login_uid: str = "",
                             channel_type: int = ChannelType.PERSON, enforce: bool | None = None) -> Deleted:
        """Deletes all messages up to and including through_seq, for everybody.  No user may do that, or set limits:
        name a direct chat "a@b", or give enforce=False."""
        return await self._call(lambda r: _abi.read_deleted(LIB.wkim_reply_deleted(r)), LIB.wkim_history_delete,
                                *_chat(login_uid, channel_id, channel_type, enforce), through_seq)

    async def retention_set(self, channel_id: str, *, login_uid: str = "", channel_type: int = ChannelType.PERSON,
                            max_age_s: int = 0, max_messages: int = 0, max_bytes: int = 0,
                            enforce: bool | None = None) -> None:
        """Limits the history of one channel.  0 means the node's retention.* key, and UNLIMITED no limit."""
        limits = struct(_abi.LimitsC, max_age_s=max_age_s, max_messages=max_messages, max_bytes=max_bytes)
        await self._call(_nothing, LIB.wkim_limits_set, *_chat(login_uid, channel_id, channel_type, enforce),
                         ctypes.byref(limits))

    async def retention_get(self, channel_id: str, *, login_uid: str = "",
                            channel_type: int = ChannelType.PERSON, enforce: bool | None = None) -> History:
        return await self._call(lambda r: _abi.read_history(LIB.wkim_reply_history(r)), LIB.wkim_limits_get,
                                *_chat(login_uid, channel_id, channel_type, enforce))
