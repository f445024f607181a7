"""Node.people: profiles, blocking, presence and reports."""
import ctypes
from collections.abc import AsyncIterator, Sequence
from typing import Any

from . import _abi
from ._abi import ChannelType, File, ProfileField, Slice
from ._aio import Caller
from ._calls import _each, _json, _kind, _nothing, _slices
from ._library import LIB, put, struct
from ._social import Profile, Report, actor, read_profile, read_report

_files = _each(LIB.wkim_reply_file, _abi.read_file)


def _profile(of: Slice, channel_type: int, **members: Any) -> Any:
    if _kind(channel_type) == ChannelType.PERSON:
        return struct(_abi.ProfileC, uid=of, **members)
    return struct(_abi.ProfileC, channel_id=of, channel_type=channel_type, **members)


class People:
    """A call with login_uid is judged as that user, and Error.refusal says why it was refused.  Without one it acts
    as the back-end."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def set_profile(self, of: str, *, name: str | None = None, avatar: str | None = None,
                          extra: str | None = None, name_locked: bool | None = None,
                          known_only: bool | None = None, channel_type: int = ChannelType.PERSON,
                          login_uid: str | None = None) -> None:
        """Changes the given fields of a user, or with channel_type of a channel.  known_only refuses strangers."""
        fields: dict[str, str | bool | None] = {
            "name": name, "avatar": avatar, "extra": extra, "name_locked": name_locked, "known_only": known_only}
        given = {key: put(value) if isinstance(value, str) else value for key, value in fields.items()
                 if value is not None}
        await self._node._call(_nothing, LIB.wkim_profile_set, actor(login_uid),
                               ctypes.byref(_profile(put(of), channel_type, **given)),
                               sum(ProfileField[key.upper()] for key in given))

    async def profiles(self, ids: Sequence[str], *, channel_type: int = ChannelType.PERSON,
                       login_uid: str | None = None) -> list[Profile]:
        """One for each uid or channel id, in this order."""
        rows = [_profile(of, channel_type) for of in _slices(ids, "ids").kept]
        return await self._node._call(_each(LIB.wkim_reply_profile, read_profile), LIB.wkim_profiles_get,
                                      actor(login_uid), (_abi.ProfileC * len(rows))(*rows), len(rows))

    async def avatar_upload(self, size: int, content_type: str, *, login_uid: str) -> File:
        """As Node.file_upload, for a picture that every user may see."""
        files = await self._node._call(_files, LIB.wkim_avatar_upload, actor(login_uid), size, put(content_type))
        return files[0]

    async def avatar_links(self, file_ids: Sequence[str]) -> list[File]:
        return await self._node._call(_files, LIB.wkim_avatar_links, _slices(file_ids, "file_ids"), len(file_ids))

    async def block(self, uids: Sequence[str], *, login_uid: str) -> None:
        """Node.members(login_uid, of=List.DENY, channel_type=ChannelType.PERSON) lists who is blocked."""
        await self._node._call(_nothing, LIB.wkim_user_block, actor(login_uid), _slices(uids), len(uids), 1)

    async def unblock(self, uids: Sequence[str], *, login_uid: str) -> None:
        await self._node._call(_nothing, LIB.wkim_user_block, actor(login_uid), _slices(uids), len(uids), 0)

    async def online(self, uids: Sequence[str], *, login_uid: str) -> list[str]:
        """Those who are online, have written to login_uid and have not blocked login_uid."""
        return await self._node._call(_each(LIB.wkim_reply_name, _abi._text), LIB.wkim_user_presence, actor(login_uid),
                                      _slices(uids), len(uids))

    async def report(self, channel_id: str, message_id: int, reason: str = "", *, login_uid: str,
                     channel_type: int = ChannelType.PERSON) -> None:
        await self._node._call(_nothing, LIB.wkim_message_report, actor(login_uid), put(channel_id), _kind(channel_type),
                               message_id, put(reason))

    async def reports(self, *, page_size: int = 100) -> AsyncIterator[Report]:
        """All open reports, those of the newest message first."""
        cursor = ""
        while True:
            page = await self._node._call(_json, LIB.wkim_reports_get, put(cursor), page_size)
            for row in page["items"]:
                yield read_report(row)
            if not (cursor := page.get("next_cursor", "")):
                return

    async def dismiss_reports(self, ids: Sequence[str]) -> None:
        await self._node._call(_nothing, LIB.wkim_reports_dismiss, _slices(ids, "ids"), len(ids))
