"""Turns the rows of version 3 into the records of a bundle (docs/reference/bundle.md)."""

from __future__ import annotations

import base64
import hmac
import itertools
from collections.abc import Iterator
from typing import Any

from .bundle import GROUP, PERSON, RED_DOT, SYNC_ONCE
from .exports import (
    BINDINGS,
    CHANNELS,
    CHATS,
    COMMANDS,
    DEVICES,
    EDITS,
    FLAGS,
    SUBSCRIBERS,
    TASKS,
    USERS,
    Channel,
    Exports,
    Row,
    channel_of,
    name_of,
    number,
)

LISTS, SYSTEM_UIDS = "__wk_internal_memberlist__/", "__wk_internal_system_uids__"
LIST_NAMES = {"allow": "allow", "deny": "deny", "temp": "subscriber"}


def milliseconds(row: Row, name: str) -> int:
    """Even fields named _ms may hold nanoseconds."""
    value = number(row, name)
    return value // 10**6 if value > 10**15 else value


def record(t: str, channel: Channel, **fields: Any) -> Row:
    return {"t": t, "channel_id": channel[0], "channel_type": channel[1], **fields}


def users(old: Exports) -> Iterator[Row]:
    for row in old.rows(USERS):
        yield {"t": "user", "uid": row["uid"]}
        if row.get("send_ban"):
            flags = old.find(CHANNELS, row["uid"], PERSON) | {"send_ban": 1}
            yield record("channel", (row["uid"], PERSON), **{f: bool(flags.get(f)) for f in FLAGS}, send_ban_direct=True)
        if row.get("token") and not old.find(DEVICES, "", 0, row["uid"]):
            old.report.warn("a token belongs to no device, and is not carried; set it with /user/token", row["uid"])
    for row in old.rows(DEVICES):
        yield dict(t="device", uid=row["uid"], flag=row["device_flag"], level=row["device_level"], token=row["token"])


def channels(old: Exports) -> Iterator[Row]:
    for row in old.rows(CHANNELS):
        name, kind = channel_of(row)
        if name.startswith((LISTS, SYSTEM_UIDS)) or name.endswith(COMMANDS):
            old.report.left_out["flags of internal channels"] += 1
        else:
            direct = bool(row["send_ban"]) and kind == PERSON and "@" in name
            yield record("channel", (name, kind), **{flag: bool(row[flag]) for flag in FLAGS}, send_ban_direct=direct)


def members(old: Exports) -> Iterator[Row]:
    for row in old.rows(SUBSCRIBERS):
        channel, uid = channel_of(row), row["uid"]
        if channel[0] == SYSTEM_UIDS:
            yield {"t": "system_uid", "uid": uid}
        elif channel[0].startswith(LISTS):
            _, name, kind, encoded = channel[0].split("/")
            owner = base64.urlsafe_b64decode(encoded + "==").decode(), int(kind)
            if name in LIST_NAMES:
                yield record("member", owner, uid=uid, list=LIST_NAMES[name])
            else:
                old.report.warn(f"members of the unknown list {name} are not carried", name_of(owner))
        else:
            chat = old.find(CHATS, *channel, uid)
            if not chat:
                old.report.warn("a member has no read position; is an export missing?", f"{uid} in {channel[0]}")
            joined = number(chat, "join_seq") if chat else old.last_seq(channel) + 1
            yield record("member", channel, uid=uid, list="subscriber", join_seq=joined)


def is_barrier(message: Row) -> bool:
    """A new channel leader appends a record of 25 bytes that no reader is shown."""
    anonymous = not message["from_uid"] and not message["client_msg_no"]
    return anonymous and len(message["payload_b64"]) == 36 and message["payload_b64"].startswith("AQ")


def original_digest(payload_b64: str) -> str:
    """What im_payload_digest computes. With it, the node knows a repeated SEND of a message that was edited since."""
    payload = base64.b64decode(payload_b64)
    return base64.b64encode(len(payload).to_bytes(4, "big") + hmac.digest(b"payload", payload, "sha256")).decode()


def message(channel: Channel, row: Row) -> Row:
    return record(
        "message",
        channel,
        seq=number(row, "message_seq"),
        message_id=str(row["message_id"]),
        from_uid=row["from_uid"],
        client_msg_no=row["client_msg_no"],
        timestamp_ms=row["server_timestamp_ms"],
        flags=SYNC_ONCE if channel[0].endswith(COMMANDS) else RED_DOT,
        payload=row["payload_b64"],
    )


def edited(old: Exports, channel: Channel, original: Row) -> Row:
    edit = max(old.rows(EDITS, *channel, original["message_id"]), key=lambda row: number(row, "version"))
    return original | {
        "payload": edit["payload"] or "",
        "version": max(number(edit, "version"), 1),
        "updated_ms": milliseconds(edit, "updated_at_ms"),
        "original_digest": original_digest(original["payload"]),
    }


def history(old: Exports, key: str, channel: Channel, first: int) -> Iterator[Row]:
    """`first` is the number of the first exported message, or 0 if there is none."""
    last = old.last_seq(channel)
    first = expected = first or last + 1
    if last:
        yield record("log", channel, first_seq=first, last_seq=last)
    edits = {str(row["message_id"]): number(row, "message_seq") for row in old.rows(EDITS, *channel)}
    holes: list[range] = []
    for row in old.messages(key):
        seq = number(row, "message_seq")
        if seq > expected:
            old.report.missing.add("messages are in none of the exports", f"{key} number {expected}", seq - expected)
        if hole := range(expected, seq + is_barrier(row)):
            holes.append(hole)
        expected = seq + 1
        if is_barrier(row):
            old.report.left_out["markers of a new channel leader"] += 1
        elif edits.pop(str(row["message_id"]), None) is not None:
            yield edited(old, channel, message(channel, row))
        else:
            yield message(channel, row)
    for seq in itertools.chain(*holes):
        yield record("deleted", channel, seq=seq)
    for seq in edits.values():
        if seq < first:
            old.report.left_out["edits of removed messages"] += 1
        else:
            old.report.warn("an edit belongs to no exported message", f"{key} number {seq}")


def histories(old: Exports) -> Iterator[Row]:
    """A chat whose messages are all gone keeps its last number: clients would take a reused one for a duplicate."""
    logs = """select key, id, type, coalesce((select min(first) from runs where key = logs.key), 0) from logs
              union all select '', id, type, 0 from chats left join logs using (id, type)
              where key is null and mentioned > 0"""
    (total,) = old.db.execute(f"select count(*) from ({logs})").fetchone()
    for done, (key, name, kind, first) in enumerate(old.db.execute(logs)):
        for item in history(old, key, (name, kind), first):
            old.report.progress("histories written", done, total)
            yield item
    old.report.progress("histories written", total, total)


def conversations(old: Exports) -> Iterator[Row]:
    for row in itertools.chain(old.rows(CHATS), old.rows(BINDINGS)):
        channel = channel_of(row)
        if row["tombstone"]:
            old.report.left_out["conversations of former members"] += 1
            continue
        if row.get("channel_id", "").endswith(COMMANDS):
            old.report.left_out["command channels listed as chats"] += 1
            continue
        # Version 3 can fail to mark the row of a removed member.
        of_group = channel[1] == GROUP and "command_channel_id" not in row
        if of_group and not old.find(SUBSCRIBERS, *channel, row["uid"]):
            old.report.warn("a removed member loses the conversation and its history", f"{row['uid']} in {channel[0]}")
            continue
        last, deleted = old.last_seq(channel), number(row, "deleted_to_seq")
        joined = number(row, "join_seq") or number(row, "start_seq")
        read = max(number(row, "read_seq"), number(row, "ack_seq"), deleted, joined - 1)
        activated = milliseconds(row, "activated_at")
        yield record(
            "conversation",
            channel,
            uid=row["uid"],
            kind=int("command_channel_id" in row),
            read_seq=min(read, last),
            deleted_seq=min(deleted, last),
            join_seq=min(max(joined - 1, 0), last),
            activated=activated > 0,
            shown=activated > 0,
            updated_ms=activated or milliseconds(row, "updated_at_ms"),
        )
    for row in old.rows(TASKS):  # direct chats that version 3 had yet to list
        if row["channel_id"].endswith(COMMANDS):
            old.report.left_out["command channels listed as chats"] += 1
            continue
        for uid in row["channel_id"].split("@"):
            if not old.find(CHATS, *channel_of(row), uid):
                yield record("conversation", channel_of(row), uid=uid, read_seq=number(row, "committed_tail"))


def all_records(old: Exports) -> Iterator[Row]:
    for part in channels, users, histories, members, conversations:
        yield from part(old)
