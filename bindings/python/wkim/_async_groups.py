"""Node.groups: groups with an owner, admins and muted members."""
import ctypes
from collections.abc import Sequence
from typing import Any

from . import _abi
from ._abi import MUTE_ALWAYS, Err, GroupAction, GroupHistory, GroupWho, Role
from ._aio import Caller
from ._calls import _slices
from ._library import LIB, Error, put, struct
from ._social import (GroupInfo, GroupJoining, GroupPreview, NewGroup, actor, read_changed, read_code, read_group,
                      read_joining, read_preview)


class Groups:
    """A call with login_uid is judged as that user, and Error.refusal says why it was refused.  Without one it acts
    as the back-end."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def _change(self, action: GroupAction, login_uid: str | None, channel_id: str, uids: Sequence[str] = (),
                      **members: Any) -> NewGroup:
        request = struct(_abi.GroupRequestC, action=action, login_uid=actor(login_uid), channel_id=put(channel_id),
                         uids=_slices(uids), n_uids=len(uids), **members)
        return await self._node._call(read_changed, LIB.wkim_group_change, ctypes.byref(request))

    async def create(self, name: str, uids: Sequence[str] = (), *, login_uid: str | None = None,
                     request_id: str = "") -> NewGroup:
        """login_uid becomes the owner.  A repeat with the same request_id returns the same group."""
        return await self._change(GroupAction.CREATE, login_uid, "", uids, name=put(name), request_id=put(request_id))

    async def add(self, channel_id: str, uids: Sequence[str], *, login_uid: str | None = None) -> list[str]:
        """Returns who was skipped: they are banned, or login_uid may not write to them."""
        result = await self._change(GroupAction.ADD, login_uid, channel_id, uids)
        return result.skipped

    async def remove(self, channel_id: str, uids: Sequence[str], *, ban: bool = False,
                     login_uid: str | None = None) -> None:
        await self._change(GroupAction.REMOVE, login_uid, channel_id, uids, ban=int(ban))

    async def leave(self, channel_id: str, *, login_uid: str) -> None:
        await self._change(GroupAction.LEAVE, login_uid, channel_id)

    async def stay_out(self, channel_id: str, on: bool = True, *, login_uid: str) -> None:
        """Leaves, and no user can add login_uid again.  on=False undoes that."""
        await self._change(GroupAction.STAY_OUT, login_uid, channel_id, ban=int(on))

    async def unban(self, channel_id: str, uids: Sequence[str], *, login_uid: str | None = None) -> None:
        """Node.members with of=List.DENY lists the bans."""
        await self._change(GroupAction.UNBAN, login_uid, channel_id, uids)

    async def set_role(self, channel_id: str, member: str, role: Role, *, login_uid: str | None = None) -> None:
        """A new owner makes the previous one an admin."""
        await self._change(GroupAction.ROLE, login_uid, channel_id, member=put(member), role=role)

    async def mute(self, channel_id: str, member: str, until: int = MUTE_ALWAYS, *,
                   login_uid: str | None = None) -> None:
        """until is a Unix time in seconds; 0 unmutes."""
        await self._change(GroupAction.MUTE, login_uid, channel_id, member=put(member), mute_until=until)

    async def configure(self, channel_id: str, *, who_adds: GroupWho | None = None,
                        who_sends: GroupWho | None = None, max_members: int | None = None,
                        login_uid: str | None = None) -> None:
        """Changes the given settings.  Only the back-end may set max_members."""
        if max_members == 0:
            raise Error(Err.EINVAL, "max_members must be at least 1")
        await self._change(GroupAction.SETTINGS, login_uid, channel_id, who_adds=who_adds or 0,
                           who_sends=who_sends or 0, max_members=max_members or 0)

    async def set_url(self, channel_id: str, url: str) -> None:
        """Sets the link to what the group is about, as the back-end.  "" removes it."""
        await self._change(GroupAction.SETTINGS, None, channel_id, url=put(url), remove_url=int(not url))

    async def disband(self, channel_id: str, *, login_uid: str | None = None) -> None:
        await self._change(GroupAction.DISBAND, login_uid, channel_id)

    async def info(self, channel_id: str, *, login_uid: str | None = None) -> GroupInfo:
        """Node.members lists all members."""
        return await self._node._call(read_group, LIB.wkim_group_get, actor(login_uid), put(channel_id))

    async def invite(self, channel_id: str, *, expires_at: int = 0, approval: bool = False,
                     login_uid: str | None = None) -> str:
        """Returns a new invitation code, and ends the old one.  expires_at is a Unix time in seconds; 0 is never.
        With approval, the code shows the group but admits nobody."""
        request = struct(_abi.GroupRequestC, action=GroupAction.INVITE, login_uid=actor(login_uid),
                         channel_id=put(channel_id), expires_at=expires_at, approval=int(approval))
        return await self._node._call(read_code, LIB.wkim_group_change, ctypes.byref(request))

    async def end_invite(self, channel_id: str, *, login_uid: str | None = None) -> None:
        await self._change(GroupAction.END_INVITE, login_uid, channel_id)

    async def preview(self, channel_id: str, code: str, *, login_uid: str | None = None) -> GroupPreview:
        """A wrong or ended code is refused as "channel_not_accessible"."""
        return await self._node._call(read_preview, LIB.wkim_group_preview, actor(login_uid), put(channel_id), put(code))

    async def join(self, channel_id: str, code: str, *, login_uid: str) -> None:
        """Safe to repeat.  An invitation with approval is refused as "approval_required"."""
        await self._change(GroupAction.JOIN, login_uid, channel_id, code=put(code))

    async def set_history(self, channel_id: str, history: GroupHistory, *, login_uid: str | None = None) -> None:
        """The owner chooses whether members see the messages from before they joined."""
        await self._change(GroupAction.SETTINGS, login_uid, channel_id, history=history)

    async def joining(self, channel_id: str, *, login_uid: str | None = None) -> GroupJoining:
        return await self._node._call(read_joining, LIB.wkim_group_joining, actor(login_uid), put(channel_id))
