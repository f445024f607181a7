"""Edits, recalls, reactions, pins and read receipts."""
import ctypes
from collections.abc import AsyncIterator, Sequence
from typing import Any

from . import _abi
from ._abi import Edited, Include
from ._aio import Caller
from ._calls import _enforce, _kind, _nothing, _slices
from ._extras import Payload, encode
from ._library import LIB, put, put_bytes, struct
from ._social import actor
from ._updates import (CatchUpPage, PinsCatchUpPage, Reaction, UpdatePage, read_catch_up, read_edited, read_page,
                       read_pins_catch_up, read_users)

CATCH_UP = Include.REACTIONS | Include.RECEIPTS | Include.DELETIONS | Include.STREAMS


class Updates:
    """One user's view of a channel.  When a call is refused, Error.refusal names the cause."""

    def __init__(self, node: Caller, login_uid: str, channel_id: str, channel_type: int) -> None:
        self._node, self._uid = node, login_uid
        self._channel = (put(login_uid), put(channel_id), _kind(channel_type))

    def _request(self, kind: Any, **members: Any) -> Any:
        uid, channel_id, channel_type = self._channel
        return ctypes.byref(struct(kind, login_uid=uid, channel_id=channel_id, channel_type=channel_type, **members))

    async def edit(self, message_id: int, payload: Payload, *, version: int = 0, request_id: str = "",
                   epoch: int | None = None, enforce: bool | None = None, window_ms: int = 0,
                   notify_cmd: bool = False, file_ids: Sequence[str] | None = None) -> Edited:
        """Raises Conflict unless the message has this version.  Unless enforce is False, only its author may
        edit it, and only within window_ms (0: at any time).
        notify_cmd also stores a command, for SDKs that get no hints.
        file_ids replace those of the send; with None, they stay."""
        return await self._node._call(read_edited, LIB.wkim_message_edit, self._request(
            _abi.EditC, message_id=message_id, payload=put_bytes(encode(payload)), request_id=put(request_id),
            expected_version=version, expected_epoch=epoch or 0, check_epoch=int(epoch is not None),
            enforce=_enforce(enforce), window_ms=window_ms, notify_cmd=int(notify_cmd),
            file_ids=_slices(file_ids or ()), n_file_ids=len(file_ids or ()), clear_file_ids=int(file_ids is not None)))

    async def revoke(self, message_id: int, placeholder: Payload = b"", *, enforce: bool | None = None,
                     window_ms: int = 0, notify_cmd: bool = False) -> Edited:
        """Recalls a message.  This is final and can be repeated."""
        return await self._node._call(read_edited, LIB.wkim_message_revoke, self._request(
            _abi.EditC, message_id=message_id, payload=put_bytes(encode(placeholder)), enforce=_enforce(enforce),
            window_ms=window_ms, notify_cmd=int(notify_cmd)))

    async def react(self, message_id: int, emoji: str, on: bool = True, *, enforce: bool | None = None) -> None:
        await self._node._call(_nothing, LIB.wkim_reaction_set, self._request(
            _abi.ReactC, message_id=message_id, emoji=put(emoji), on=int(on), enforce=_enforce(enforce)))

    async def reaction_users(self, message_id: int, emoji: str, *, enforce: bool | None = None) -> AsyncIterator[str]:
        after, more = "", True
        while more:
            uids, more = await self._node._call(read_users, LIB.wkim_reaction_users, self._request(
                _abi.ReactC, message_id=message_id, emoji=put(emoji), after=put(after), enforce=_enforce(enforce)))
            for uid in uids:
                after = uid
                yield uid

    async def reactions(self, first_seq: int, last_seq: int) -> list[Reaction]:
        """The reaction counts for a page of history."""
        page = await self._node._call(read_page, LIB.wkim_reaction_counts, *self._channel, first_seq, last_seq)
        return page.reactions

    async def pin(self, message_id: int, on: bool = True) -> None:
        """Pins or unpins as this user, who outside a direct chat must be an admin or the owner.
        Raises Conflict if the channel has 20 pins.  Node.pin does it for the back-end."""
        _, channel_id, channel_type = self._channel
        await self._node._call(_nothing, LIB.wkim_message_pin, ctypes.byref(struct(
            _abi.PinC, login_uid=actor(self._uid), channel_id=channel_id, channel_type=channel_type,
            message_id=message_id, on=int(on))))

    async def mark_read(self, message_seq: int) -> None:
        await self._node._call(_nothing, LIB.wkim_receipt_set, *self._channel, message_seq)

    async def receipts(self) -> dict[str, int]:
        """The members' read positions, by uid."""
        return (await self._node._call(read_page, LIB.wkim_receipts_get, *self._channel)).receipts

    async def sync(self, cursor: str = "", *, limit: int = 100, reactions: bool = False,
                   receipts: bool = False, enforce: bool | None = None) -> UpdatePage:
        """What changed since the cursor.  An empty cursor starts now."""
        include = (Include.REACTIONS if reactions else 0) | (Include.RECEIPTS if receipts else 0)
        return await self._node._call(read_page, LIB.wkim_updates_sync, self._request(
            _abi.UpdatesQueryC, cursor=put(cursor), limit=limit, include=include, enforce=_enforce(enforce)))

    async def catch_up(self, cursor: str = "", *, limit: int = 100, enforce: bool | None = None) -> CatchUpPage:
        """Like sync, with every change of a message.  It lists deletions, after which sync requires a reset."""
        return await self._node._call(read_catch_up, LIB.wkim_updates_sync, self._request(
            _abi.UpdatesQueryC, cursor=put(cursor), limit=limit, include=CATCH_UP, enforce=_enforce(enforce)))

    async def catch_up_with_pins(self, cursor: str = "", *, limit: int = 100, enforce: bool | None = None) -> PinsCatchUpPage:
        """Like catch_up, and also says whether the pins have changed."""
        return await self._node._call(read_pins_catch_up, LIB.wkim_updates_sync, self._request(
            _abi.UpdatesQueryC, cursor=put(cursor), limit=limit, include=CATCH_UP | Include.PINS, enforce=_enforce(enforce)))
