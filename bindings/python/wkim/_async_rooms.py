"""Node.live_rooms: channels of type 9 that anybody may watch."""
from __future__ import annotations

from typing import Optional

from ._abi import MUTE_ALWAYS, ChannelType, GroupAction, Role
from ._aio import Caller
from ._async_groups import Groups
from ._calls import _nothing
from ._library import LIB, put
from ._social import LiveRoomInfo, actor, read_room


class LiveRooms:
    """A call with login_uid is judged as that user; without one it acts as the back-end.  Needs feature level 5."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def configure(self, channel_id: str, *, open: Optional[bool] = None, slow_mode: Optional[int] = None) -> None:
        """Changes the given settings, and creates the channel if necessary.  slow_mode is 0 to 3600 seconds."""
        await self._node._call(_nothing, LIB.wkim_room_set, put(channel_id), -1 if open is None else int(open),
                               -1 if slow_mode is None else slow_mode)

    async def info(self, channel_id: str, *, login_uid: Optional[str] = None) -> LiveRoomInfo:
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
                   login_uid: Optional[str] = None) -> None:
        """until is a Unix time in seconds; 0 unmutes."""
        await Groups(self._node)._change(GroupAction.MUTE, login_uid, channel_id, channel_type=ChannelType.LIVE,
                                         member=put(member), mute_until=until)
