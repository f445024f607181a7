"""Arguments and results of the calls for people and groups."""
import base64
import ctypes
from dataclasses import dataclass
from typing import Any

from . import _abi
from ._abi import GroupHistory, GroupWho, Role
from ._calls import _each
from ._extras import Content
from ._library import LIB, Error, put
from ._results import from_json


@dataclass(frozen=True)
class Profile:
    """Empty if it is unknown or hidden.  Other users do not see a user's flags."""
    name: str = ""
    avatar: str = ""
    extra: str = ""
    name_locked: bool = False
    known_only: bool = False


@dataclass(frozen=True)
class Report(Content):
    """A message as it was when `reporter` reported it.  channel_id is the stored id."""
    id: str
    reporter: str
    reason: str
    reported_ms: int
    channel_id: str
    channel_type: int
    message_id: int
    message_seq: int
    from_uid: str
    timestamp_ms: int
    payload: bytes
    truncated: bool
    stream_text: str = ""  # the text that had been streamed into the message
    edited: bool = False  # the author had edited or recalled the message, or replaced streamed text


@dataclass(frozen=True)
class NewGroup:
    channel_id: str
    skipped: list[str]


@dataclass(frozen=True)
class GroupInfo:
    owner: str  # "": the group belongs to the back-end
    admins: list[str]
    muted: dict[str, int]  # mute_until by uid
    member_count: int
    who_adds: GroupWho
    who_sends: GroupWho
    max_members: int  # 0: no limit
    url: str = ""  # "": the group has no link


@dataclass(frozen=True)
class GroupJoining:
    """What newcomers see, and the invitation."""
    history: GroupHistory
    code: str  # "": there is no invitation, or the user may not add people
    expires_at: int  # Unix time in seconds; 0: never
    approval: bool


@dataclass(frozen=True)
class GroupPreview:
    """What an invitation shows of its group."""
    name: str
    avatar: str
    extra: str
    member_count: int
    history: GroupHistory
    approval: bool
    owner: str  # "" without approval


@dataclass(frozen=True)
class LiveRoomInfo:
    open: bool
    slow_mode: int  # seconds
    viewers: int  # connections


@dataclass(frozen=True)
class LiveRoomState:
    """What a viewer's page shows.  The last three belong to the user who asks."""
    name: str
    avatar: str
    extra: str  # the notice
    slow_mode: int  # seconds
    who_sends: GroupWho
    role: Role | None  # None for the back-end
    mute_until: int
    slow_mode_left_ms: int


@dataclass(frozen=True)
class GroupEvent:
    """An item of group.change.  The optional fields belong to single actions."""
    action: str  # create, add, remove, leave, role, mute, settings or disband
    channel_id: str
    channel_type: int
    operator: str  # "": the back-end
    uids: list[str]
    owner: str
    timestamp_ms: int
    ban: bool | None = None
    role: str | None = None
    mute_until: int | None = None
    who_adds: str | None = None
    who_sends: str | None = None
    max_members: int | None = None
    url: str | None = None
    history: str | None = None  # all or joined, from the change that has set it
    slow_mode: int | None = None  # of a room


def actor(login_uid: str | None) -> _abi.Slice:
    """C takes an empty uid for the back-end, whose rights a missing sign-in must not give."""
    if login_uid == "":
        raise Error(_abi.Err.EINVAL, "login_uid must name the acting user; the back-end leaves it out")
    return put(login_uid or "")


def read_profile(address: int) -> Profile:
    p = _abi.read_profile(address)
    return Profile(name=p.name, avatar=p.avatar, extra=p.extra, name_locked=bool(p.name_locked),
                   known_only=bool(p.known_only))


def read_report(row: dict[str, Any]) -> Report:
    streamed = base64.b64decode(row.get("stream_data", "")).decode("utf-8", "replace")
    return from_json(Report, {**row, "message_id": int(row["message_id"]), "payload": base64.b64decode(row["payload"]),
                              "stream_text": streamed})


def read_changed(reply: int) -> NewGroup:
    result = _abi.read_group_result(LIB.wkim_reply_group_result(reply))
    uids = ctypes.cast(result.skipped, ctypes.POINTER(_abi.Slice))
    return NewGroup(channel_id=result.channel_id, skipped=[_abi._text(uids[i]) for i in range(result.n_skipped)])


def read_group(reply: int) -> GroupInfo:
    group = _abi.read_group(LIB.wkim_reply_group(reply))
    members = _each(LIB.wkim_reply_group_member, _abi.read_group_member)(reply)
    return GroupInfo(owner=group.owner, admins=[m.uid for m in members if m.role == Role.ADMIN],
                     muted={m.uid: m.mute_until for m in members if m.mute_until}, member_count=group.member_count,
                     who_adds=GroupWho(group.who_adds), who_sends=GroupWho(group.who_sends),
                     max_members=group.max_members, url=group.url)


def read_code(reply: int) -> str:
    return _abi.read_group_result(LIB.wkim_reply_group_result(reply)).code


def read_joining(reply: int) -> GroupJoining:
    group = _abi.read_group(LIB.wkim_reply_group(reply))
    return GroupJoining(history=GroupHistory(group.history), code=group.code,
                        expires_at=group.expires_at, approval=bool(group.approval))


def read_preview(reply: int) -> GroupPreview:
    group = _abi.read_group(LIB.wkim_reply_group(reply))
    return GroupPreview(name=group.name, avatar=group.avatar, extra=group.extra, member_count=group.member_count,
                        history=GroupHistory(group.history), approval=bool(group.approval), owner=group.owner)


def read_room(reply: int) -> LiveRoomInfo:
    room = _abi.read_room(LIB.wkim_reply_room(reply))
    return LiveRoomInfo(open=bool(room.open), slow_mode=room.slow_mode, viewers=room.viewers)


def read_room_state(reply: int) -> LiveRoomState:
    state = _abi.read_room_state(LIB.wkim_reply_room_state(reply))
    return LiveRoomState(name=state.name, avatar=state.avatar, extra=state.extra, slow_mode=state.slow_mode,
                         who_sends=GroupWho(state.who_sends), role=Role(state.role) if state.role else None,
                         mute_until=state.mute_until, slow_mode_left_ms=state.slow_mode_left_ms)
