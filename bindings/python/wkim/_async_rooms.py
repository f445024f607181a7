"""Node.live_rooms: channels of type 9 that anybody may watch."""
from collections.abc import Sequence

from . import _abi
from ._abi import MUTE_ALWAYS, ChannelType, Err, GroupAction, GroupWho, Page, Role
from ._aio import Caller
from ._async_groups import Groups
from ._calls import _each, _nothing, _page
from ._library import LIB, Error, put
from ._social import LiveRoomInfo, LiveRoomState, actor, read_room, read_room_state


class LiveRooms:
    """A call with login_uid is judged as that user; without one it acts as the back-end."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def configure(self, channel_id: str, *, open: bool | None = None, slow_mode: int | None = None) -> None:
        """Changes the given settings, and creates the channel if necessary.  slow_mode is 0 to 3600 seconds."""
        await self._node._call(_nothing, LIB.wkim_room_set, put(channel_id), -1 if open is None else int(open),
                               -1 if slow_mode is None else slow_mode)

    async def info(self, channel_id: str, *, login_uid: str | None = None) -> LiveRoomInfo:
        return await self._node._call(read_room, LIB.wkim_room_get, actor(login_uid), put(channel_id))

    async def join(self, channel_id: str, uid: str, *, device_flag: int, device_id: str = "") -> None:
        """Makes the device's current connections watch the room, and fails if there is none."""
        await self._node._call(_nothing, LIB.wkim_room_watch, put(uid), device_flag, put(device_id), put(channel_id), 1)

    async def leave(self, channel_id: str, uid: str, *, device_flag: int, device_id: str = "") -> None:
        await self._node._call(_nothing, LIB.wkim_room_watch, put(uid), device_flag, put(device_id), put(channel_id), 0)

    async def set_role(self, channel_id: str, member: str, role: Role) -> None:
        """Role.ADMIN or Role.MEMBER; a room has no owner."""
        await Groups(self._node)._change(GroupAction.ROLE, None, channel_id, channel_type=ChannelType.LIVE,
                                         member=put(member), role=role)

    async def mute(self, channel_id: str, member: str, until: int = MUTE_ALWAYS, *,
                   login_uid: str | None = None) -> None:
        """until is a Unix time in seconds; 0 unmutes."""
        await Groups(self._node)._change(GroupAction.MUTE, login_uid, channel_id, channel_type=ChannelType.LIVE,
                                         member=put(member), mute_until=until)

    async def mutes(self, channel_id: str, *, login_uid: str | None = None) -> dict[str, int]:
        """Until when each muted user is muted, by uid.  For admins."""
        read = _page(_each(LIB.wkim_reply_group_member, _abi.read_group_member))
        muted: dict[str, int] = {}
        page: Page | None = None
        while page is None or page.more:
            members, page = await self._node._call(read, LIB.wkim_group_mutes, actor(login_uid), put(channel_id),
                                                   ChannelType.LIVE, put(page.cursor if page else ""), 0)
            muted.update((member.uid, member.mute_until) for member in members)
        return muted

    async def state(self, channel_id: str, *, login_uid: str | None = None) -> LiveRoomState:
        return await self._node._call(read_room_state, LIB.wkim_room_state_get, actor(login_uid), put(channel_id))

    async def ban(self, channel_id: str, uids: Sequence[str], *, login_uid: str | None = None) -> None:
        """Node.members with of=List.DENY lists the bans."""
        await Groups(self._node)._change(GroupAction.REMOVE, login_uid, channel_id, uids,
                                         channel_type=ChannelType.LIVE, ban=1)

    async def unban(self, channel_id: str, uids: Sequence[str], *, login_uid: str | None = None) -> None:
        await Groups(self._node)._change(GroupAction.UNBAN, login_uid, channel_id, uids, channel_type=ChannelType.LIVE)

    async def restrict(self, channel_id: str, *, slow_mode: int | None = None, who_sends: GroupWho | None = None,
                       login_uid: str | None = None) -> None:
        """Changes the given settings, as an admin may.  slow_mode is 0 to 3600 seconds."""
        if slow_mode is not None and slow_mode < 0:
            raise Error(Err.EINVAL, "slow_mode must be 0 to 3600 seconds")
        await Groups(self._node)._change(GroupAction.SETTINGS, login_uid, channel_id, channel_type=ChannelType.LIVE,
                                         slow_mode=0 if slow_mode is None else slow_mode or -1, who_sends=who_sends or 0)

    async def clear(self, channel_id: str, through_seq: int, *, login_uid: str | None = None) -> None:
        """Deletes the messages up to through_seq for everybody."""
        await Groups(self._node)._change(GroupAction.CLEAR, login_uid, channel_id, channel_type=ChannelType.LIVE,
                                         through_seq=through_seq)
