"""The calls of Node for a user's conversations and stored commands."""
import ctypes
from collections.abc import AsyncIterator, Sequence
from typing import Any

from . import _abi
from ._abi import ChannelName, ChannelType, ConversationSettings, Coverage, Message, Page, Unread, UnreadTotal
from ._aio import Caller
from ._calls import _each, _enforce, _kind, _messages, _nothing, _numbers
from ._library import LIB, Error, fit, put, struct
from ._results import ChannelPosition, Conversation


def _conversations(reply: int) -> list[Conversation]:
    found = []
    for i, row in enumerate(_each(LIB.wkim_reply_conversation, _abi.read_conversation)(reply)):
        recents = tuple(_abi.read_message(LIB.wkim_reply_recent(reply, i, k)) for k in range(row.n_recents))
        found.append(Conversation(**vars(row), recents=recents))
    return found


def _changes(reply: int) -> tuple[list[Conversation], Page, Coverage]:
    return (_conversations(reply), _abi.read_page(LIB.wkim_reply_page(reply)),
            _abi.read_coverage(LIB.wkim_reply_coverage(reply)))


def _positions(channels: Sequence[ChannelPosition]) -> Any:
    out: Any = (_abi.ChannelPosC * len(channels))()
    out.kept = [put(channel.channel_id) for channel in channels]
    for row, name, channel in zip(out, out.kept, channels, strict=True):
        fit("channel_type", channel.channel_type, ctypes.c_uint8)
        fit("message_seq", channel.message_seq, ctypes.c_uint64)
        row.channel_id, row.channel_type, row.message_seq = name, _kind(channel.channel_type), channel.message_seq
    return out


def _change(uid: str, channel_id: str, channel_type: int, enforce: bool | None, **members: Any) -> Any:
    return ctypes.byref(struct(_abi.ConversationChangeC, uid=put(uid), channel_id=put(channel_id),
                               channel_type=_kind(channel_type), enforce=_enforce(enforce), **members))


class ConversationCalls(Caller):
    async def conversations(self, uid: str, *, only_unread: bool = False, recents: int = 1, version: int = 0,
                            known: Sequence[ChannelPosition] = (), exclude_types: Sequence[int] = (), page: int = 0,
                            page_size: int = 100, enforce: bool | None = None) -> list[Conversation]:
        """The chats of uid, newest first, each with up to `recents` messages.

        version and known leave out what a client already has.  Pages count from 1, and 0 means all."""
        request = struct(_abi.ConversationQueryC, uid=put(uid), only_unread=int(only_unread), recents=recents,
                         version=version, last_msg_seqs=_positions(known), n_last_msg_seqs=len(known),
                         exclude_types=_numbers("exclude_types", ctypes.c_uint8, exclude_types),
                         n_exclude_types=len(exclude_types), page=page, page_size=page_size, enforce=_enforce(enforce))
        return await self._call(_conversations, LIB.wkim_conversation_sync, ctypes.byref(request))

    async def conversations_get(self, uid: str, channels: Sequence[ChannelPosition], *,
                                recents: int = 1, enforce: bool | None = None) -> list[Conversation]:
        """One conversation for each channel, in this order.  Unknown ones are empty."""
        if channels:
            request = struct(_abi.ConversationQueryC, uid=put(uid), channels=_positions(channels),
                             n_channels=len(channels), recents=recents, enforce=_enforce(enforce))
            return await self._call(_conversations, LIB.wkim_conversation_sync, ctypes.byref(request))
        return await self._call(_conversations, LIB.wkim_conversation_sync_channels, put(uid), _positions(channels),
                                len(channels), recents)

    async def conversation_changes(self, uid: str, *, cursor: str = "", coverage_ms: int = 0,
                                   limit: int = 100,
                                   enforce: bool | None = None) -> tuple[list[Conversation], Page, Coverage]:
        """One page of the conversations that changed since an earlier Coverage, deleted ones included."""
        request = struct(_abi.ConversationPageC, uid=put(uid), cursor=put(cursor), coverage_ms=coverage_ms, limit=limit,
                         enforce=_enforce(enforce))
        return await self._call(_changes, LIB.wkim_conversation_list, ctypes.byref(request))

    async def iter_conversations(self, uid: str, *, page_size: int = 100,
                                 enforce: bool | None = None) -> AsyncIterator[Conversation]:
        """All chats of uid, in an order that new messages do not change.  EAGAIN: one cannot be read now."""
        page = Page(cursor="", more=1)
        while page.more:
            found, page, _ = await self.conversation_changes(uid, cursor=page.cursor, limit=page_size, enforce=enforce)
            for one in found:
                if one.state == _abi.ConversationState.UNRESOLVED:
                    raise Error(_abi.Err.EAGAIN, "the conversation %r cannot be read now" % one.channel_id)
                if one.state == _abi.ConversationState.LIVE:
                    yield one

    async def conversations_retry(self, uid: str, channels: Sequence[ChannelPosition], *,
                                  enforce: bool | None = None) -> list[Conversation]:
        """Reads again what conversation_changes gave as UNRESOLVED."""
        if channels:
            request = struct(_abi.ConversationPageC, uid=put(uid), channels=_positions(channels),
                             n_channels=len(channels), enforce=_enforce(enforce))
            return await self._call(_conversations, LIB.wkim_conversation_list, ctypes.byref(request))
        return await self._call(_conversations, LIB.wkim_conversation_retry, put(uid), _positions(channels),
                                len(channels))

    async def conversation_channels(self, uid: str) -> list[ChannelName]:
        """The channels in which uid has a conversation, at most 100,000."""
        return await self._call(_each(LIB.wkim_reply_channel, _abi.read_channel_name), LIB.wkim_conversation_channels,
                                put(uid))

    async def unread(self, uid: str) -> Unread:
        """The total over all conversations of uid."""
        return await self._call(lambda r: _abi.read_unread(LIB.wkim_reply_unread(r)), LIB.wkim_conversation_unread,
                                put(uid))

    async def unread_total(self, uid: str, *, enforce: bool | None = None) -> UnreadTotal:
        """The unread messages outside and inside muted conversations."""
        return await self._call(lambda r: _abi.read_unread_total(LIB.wkim_reply_unread_total(r)),
                                LIB.wkim_conversation_unread_total, put(uid), _enforce(enforce))

    async def conversation_configure(self, uid: str, channel_id: str, *, channel_type: int = ChannelType.PERSON,
                                     mute_until: int | None = None, pinned: bool | None = None,
                                     extra: str | None = None, enforce: bool | None = None) -> None:
        """Changes the settings that are given.  mute_until is a Unix time in seconds, 0 (off) or MUTE_ALWAYS."""
        field = _abi.ConversationField
        given = {field.MUTE: mute_until, field.PIN: pinned, field.EXTRA: extra}
        change = _change(uid, channel_id, channel_type, enforce, fields=sum(f for f in given if given[f] is not None),
                         mute_until=mute_until or 0, pinned=int(bool(pinned)), extra=put(extra or ""))
        await self._call(_nothing, LIB.wkim_conversation_configure, change)

    async def conversation_settings(self, uid: str, channels: Sequence[ChannelPosition], *,
                                    enforce: bool | None = None) -> list[ConversationSettings]:
        """The settings of each channel, in this order."""
        request = struct(_abi.ConversationQueryC, uid=put(uid), channels=_positions(channels), n_channels=len(channels),
                         enforce=_enforce(enforce))
        read = _each(LIB.wkim_reply_conversation_settings, _abi.read_conversation_settings)
        return await self._call(read, LIB.wkim_conversation_sync, ctypes.byref(request)) if channels else []

    async def conversation_mentions(self, uid: str, channels: Sequence[ChannelPosition], *,
                                    enforce: bool | None = None) -> list[int]:
        """For each channel, the message_seq of the first unread message that mentions the user, or 0."""
        request = struct(_abi.ConversationQueryC, uid=put(uid), channels=_positions(channels), n_channels=len(channels),
                         enforce=_enforce(enforce))
        read = _each(LIB.wkim_reply_conversation_mention, lambda at: _abi.read_mention(at).message_seq if at else 0)
        return await self._call(read, LIB.wkim_conversation_sync, ctypes.byref(request)) if channels else []

    async def conversation_read(self, uid: str, channel_id: str, message_seq: int, *,
                                channel_type: int = ChannelType.PERSON, enforce: bool | None = None) -> None:
        """Marks the messages up to message_seq as read, and advances the receipt where the channel has receipts."""
        await self._call(_nothing, LIB.wkim_conversation_read,
                         _change(uid, channel_id, channel_type, enforce, message_seq=message_seq))

    async def conversation_clear(self, uid: str, channel_id: str, message_seq: int, *,
                                 channel_type: int = ChannelType.PERSON, enforce: bool | None = None) -> None:
        """Hides the messages up to message_seq from uid.  The conversation stays listed."""
        await self._call(_nothing, LIB.wkim_conversation_clear,
                         _change(uid, channel_id, channel_type, enforce, message_seq=message_seq))

    async def mark_read(self, uid: str, channel_id: str, *, channel_type: int = ChannelType.PERSON) -> None:
        await self._call(_nothing, LIB.wkim_conversation_clear_unread, put(uid), put(channel_id), _kind(channel_type))

    async def unread_set(self, uid: str, channel_id: str, unread: int, *,
                         channel_type: int = ChannelType.PERSON) -> None:
        await self._call(_nothing, LIB.wkim_conversation_set_unread, put(uid), put(channel_id), _kind(channel_type),
                         unread)

    async def conversation_delete(self, uid: str, channel_id: str, *, channel_type: int = ChannelType.PERSON) -> None:
        """Hides a conversation until its next message."""
        await self._call(_nothing, LIB.wkim_conversation_delete, put(uid), put(channel_id), _kind(channel_type))

    async def conversation_activate(self, uid: str, channel_id: str, *, channel_type: int = ChannelType.PERSON) -> None:
        """Makes conversation_changes show a conversation that has no message."""
        await self._call(_nothing, LIB.wkim_conversation_activate, put(uid), put(channel_id), _kind(channel_type))

    async def commands(self, uid: str, *, limit: int = 200) -> list[Message]:
        """The commands (messages with Flag.SYNC_ONCE) that uid has not acknowledged."""
        return await self._call(_messages, LIB.wkim_command_sync, put(uid), limit)

    async def commands_ack(self, uid: str, last_message_seq: int) -> None:
        """Acknowledges the result of `commands` that ended with this message."""
        await self._call(_nothing, LIB.wkim_command_ack, put(uid), last_message_seq)

    async def commands_bind(self, uid: str, channel_id: str, *, channel_type: int = ChannelType.GROUP,
                            bind: bool = True) -> None:
        """Gives uid the commands of a channel without being a member, or ends that."""
        await self._call(_nothing, LIB.wkim_command_bind, put(uid), put(channel_id), _kind(channel_type), int(bind))
