"""Turns the sorted history into the records of a bundle (docs/reference/bundle.md).

Each chat's log comes before its other records, because the import decides at the log whether the chat collides."""

from __future__ import annotations

import base64
import itertools
import json
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from . import attachments
from .account import Account, quoted
from .attachments import Attachment
from .bundle import GROUP, PERSON, RED_DOT
from .history import MEMBER, OWNER, History, describe

Record = dict[str, Any]

HAS_TOPIC = 8
CHOSEN_NAME, CHOSEN_AVATAR = 1, 2
ID_EPOCH_MS, ID_TIME_SHIFT = 1288834974657, 22
PINS_MAX, ROLES_BYTES_MAX = 20, 256 << 10
EMOJI_MAX, REACTIONS_OF_A_USER_MAX, REACTIONS_MAX, EMOJI_BYTES_MAX = 50, 10, 10_000, 64


def record(t: str, chat: str, **fields: Any) -> Record:
    return {"t": t, "channel_id": chat, "channel_type": PERSON if "@" in chat else GROUP, **fields}


def file_id(file: Attachment, chat: str, sender: str, seq: int, old_id: str | None) -> str:
    return attachments.file_id(file, sender, bytes([PERSON if "@" in chat else GROUP]) + chat.encode(), seq, old_id)


def histories(old: History) -> Iterator[Record]:
    (total,) = old.db.execute("select coalesce(max(rowid), 0) from messages").fetchone()
    messages = old.db.execute("""
        select rowid, ms, rank, id, sender, payload, marks, root, place,
               case when root is not null then (select min(rowid) from messages where chat = m.chat and id = m.root) end
        from messages m order by rowid""")
    for chat, before, count in old.db.execute("select id, before, count from chats order by id"):
        yield record("log", chat, last_seq=count)
        channel_type = PERSON if "@" in chat else GROUP
        for n, ms, rank, old_id, sender, payload, marked, root, place, root_n in itertools.islice(messages, count):
            assert before < n <= before + count, "messages and chats are in the same order"
            # Like the server's own ids, it begins with the time. The rank among all messages makes it unique.
            message_id = (max(ms - ID_EPOCH_MS, 0) << ID_TIME_SHIFT) + rank
            given = json.loads(marked) if marked else {}
            if given.get("file"):
                file = Attachment(*given["file"])
                payload = payload.replace(file.sha256.encode(), file_id(file, chat, sender, n - before, old_id).encode(), 1)
            item = {
                "t": "message",
                "channel_id": chat,
                "channel_type": channel_type,
                "seq": n - before,
                "message_id": str(message_id),
                "from_uid": sender,
                "client_msg_no": f"import-{message_id}-{old_id}" if old_id else f"import-{message_id}",
                "timestamp_ms": ms,
                "flags": RED_DOT,
                "payload": base64.b64encode(payload).decode(),
            }
            if given.get("edited_ms"):
                item.update(version=1, updated_ms=given["edited_ms"])
            if given.get("file_hidden"):
                item.update(file_hidden=True)
            if given.get("partial_reactions"):
                item.update(partial_reactions=" ".join(given["partial_reactions"]))
            if root_n and root_n < n:
                item.update(topic=f"re:{root_n - before}", setting=HAS_TOPIC)
            elif root and root != "0":  # many databases have 0 for "no thread"
                item.update(root_id=root)  # an earlier import may have brought it
                if old.coverage.has_day_files:  # a later export may lack the reply for want of its root
                    item.update(setting=HAS_TOPIC)
                old.account.warn("a reply is carried as an ordinary message, because its root is no earlier message of "
                                 "its chat", f"{quoted(root)} in {describe(place)}")
            if n % 4096 == 0 or n == total:
                old.account.progress("messages written", n, total)
            yield item


def fitting(reactions: list[list[str]], place: str, account: Account) -> Iterator[tuple[str, str]]:
    """Those within the server's limits, which would drop the others without a word."""
    emojis: set[str] = set()
    given: Counter[str] = Counter()
    taken = 0
    for uid, emoji in dict.fromkeys((uid, emoji) for uid, emoji in reactions):
        too_many = len(emojis | {emoji}) > EMOJI_MAX or given[uid] == REACTIONS_OF_A_USER_MAX or taken == REACTIONS_MAX
        if too_many or len(emoji.encode()) > EMOJI_BYTES_MAX:
            account.warn("a reaction is left out, because it exceeds the server's limits", place)
            continue
        emojis.add(emoji)
        given[uid] += 1
        taken += 1
        yield uid, emoji


def marks(old: History, bundle: Path | None) -> Iterator[Record]:
    """Reactions, pins and files. A chat keeps the pins of its newest messages."""
    rows = old.db.execute("""select chat, m.rowid - before, ms, marks, place, sender, m.id from messages m
                             cross join chats c on c.id = chat where marks is not null order by m.rowid desc""")
    for chat, messages in itertools.groupby(rows, key=lambda row: row[0]):
        pins = 0
        for _, seq, ms, text, place, sender, old_id in messages:
            given = json.loads(text)
            if given["file"]:
                file = Attachment(*given["file"])
                if bundle:
                    attachments.put(file, bundle)
                yield record("file", chat, seq=seq, file_id=file_id(file, chat, sender, seq, old_id),
                             content_type=file.content_type, bytes=file.size, sha256=file.sha256)
            for uid, emoji in fitting(given["reactions"], place, old.account):
                yield record("reaction", chat, seq=seq, uid=uid, emoji=emoji, updated_ms=ms)
            pins += given["pinned"]
            if given["pinned"] and pins > PINS_MAX:
                old.account.warn(f"a pin is left out, because a chat has at most {PINS_MAX}", place)
            elif given["pinned"]:
                yield record("pin", chat, seq=seq, updated_ms=ms)


def with_length(data: bytes) -> bytes:
    length, n = bytearray(), len(data)
    while n > 127:
        length.append(n & 127 | 128)
        n >>= 7
    return bytes(length) + bytes([n]) + data


def roles_value(group: str, roles: list[tuple[str, int]]) -> str:
    """The value of a "group" record with the default settings. The roles are sorted by uid."""
    owners = [uid for uid, role in roles if role == OWNER]
    if len(owners) > 1:
        raise ValueError(f"the group {quoted(group)} has more than one owner: {quoted(owners)}; make the others admins")
    entries = b"".join(with_length(uid.encode()) + bytes([role, 0, 0]) for uid, role in roles)
    if len(entries) + 10 * len(roles) > ROLES_BYTES_MAX:
        raise ValueError(f"the group {quoted(group)} has {len(roles)} admins, which is more than a group can have")
    return base64.b64encode(bytes([len(owners), 0, 0]) + bytes(4) + with_length(entries)).decode()


def profile(name: str, avatar: str) -> Record:
    return {"name": name, "avatar": avatar, "flags": CHOSEN_NAME * bool(name) | CHOSEN_AVATAR * bool(avatar)}


def conversation(chat: str, uid: str, count: int, first_ms: int, last_ms: int) -> Record:
    """Everything is read. A chat without messages is listed only if it is activated."""
    return record("conversation", chat, uid=uid, read_seq=count, activated=not count, created_ms=first_ms,
                  updated_ms=last_ms)


def groups(old: History) -> Iterator[Record]:
    for chat, name, avatar, created_ms, archived, history_all, count, first_ms, last_ms in old.db.execute("""
            select id, name, avatar, created_ms, archived, history_all, count, first_ms, last_ms
            from groups join chats using (id)"""):
        times = {"created_ms": created_ms or first_ms, "updated_ms": created_ms or first_ms}
        yield record("channel", chat, send_ban=bool(archived), history_all=bool(history_all), **times)
        roles, uid = [], None
        for uid, role in old.db.execute("select uid, role from members where chat = ? order by uid", (chat,)):
            yield record("member", chat, uid=uid, list="subscriber", **times)
            yield conversation(chat, uid, count, first_ms, last_ms)
            if role != MEMBER:
                roles.append((uid, role))
        if count and uid is None:
            old.account.warn("a group has no members, so nobody sees it until you add some", quoted(chat))
        if uid is not None and all(role != OWNER for _, role in roles):
            old.account.remarks.add("a group has no owner, so only your back-end can change its members", quoted(name or chat))
        if roles:
            yield record("group", chat, value=roles_value(chat, roles))
        if name or avatar:
            yield record("profile", chat, **profile(name, avatar))


def direct_chats(old: History) -> Iterator[Record]:
    for chat, *positions in old.db.execute("select id, count, first_ms, last_ms from chats where instr(id, '@')"):
        for uid in dict.fromkeys(chat.split("@")):
            yield conversation(chat, uid, *positions)


def users(old: History) -> Iterator[Record]:
    for uid, name, avatar in old.db.execute("select uid, name, avatar from users where name != '' or avatar != ''"):
        yield {"t": "profile", "channel_id": uid, "channel_type": PERSON, **profile(name, avatar)}


def all_records(old: History, bundle: Path | None) -> Iterator[Record]:
    """Also puts the files of the messages into `bundle`."""
    return itertools.chain(histories(old), groups(old), direct_chats(old), marks(old, bundle), users(old))
