"""The chats of the old system, in a working database on disk, so that memory does not grow with their size.

Messages arrive in any order and are only appended. Two external sorts then number them: the first by time, which
makes the ids unique, and the second by chat, which gives the sequence numbers."""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Sequence
from dataclasses import astuple, dataclass
from pathlib import Path
from typing import NamedTuple

from .account import Account, Unreadable, quoted
from .attachments import Attachment
from .coverage import Coverage
from .ids import SYSTEM_UID

MEMBER, ADMIN, OWNER = 1, 2, 3
PAYLOAD_BYTES_MAX = 1_000_000  # with its ids, it still fits into a frame of 1 MiB
NAME_MAX, URL_BYTES_MAX = 100, 2048
CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\u202d\u202e\ud800-\udfff]+")
URL = re.compile(r'https?://[^ "<>\\]{2,}', re.IGNORECASE)

SCHEMA = """
pragma journal_mode = off;
pragma synchronous = off;
pragma temp_store = file;
pragma secure_delete = off;
pragma cache_size = -32768;
create table staged (chat, us, tie, id, root, sender, payload, marks, place);
create table users (uid text primary key, name, avatar) without rowid;
create table groups (id text primary key, name, avatar, created_ms, archived, history_all, listed) without rowid;
create table members (chat text, uid text, role, primary key (chat, uid)) without rowid;
"""
REPEATS = """
create index staged_by_id on staged (chat, id) where id is not null;
create table repeats as
    select n, id, place, same from (
        select b.rowid as n, b.id, b.place, d.n as first_n,
               row_number() over (partition by d.n, b.us, b.sender, b.root, b.payload order by b.rowid) > 1 as same
        from (select chat, id, min(rowid) as n from staged where id is not null group by chat, id having count(*) > 1) d
        cross join staged b on b.chat = d.chat and b.id = d.id)
    where n != first_n;
drop index staged_by_id;
delete from staged where rowid in (select n from repeats where same);
"""
# At equal times a root precedes its replies, and otherwise the input's order stays.
BY_TIME = """
create table timed as select chat, us / 1000 as ms, id, root, sender, payload, marks, place from staged
    order by us, tie, root is not null, rowid;
drop table staged;
"""
BY_CHAT = """
create table messages as select *, rowid as rank from timed order by chat, rowid;
drop table timed;
create index messages_by_id on messages (chat, id);
"""
# A message's sequence number is its rowid less the `before` of its chat.
CHATS = """
create table chats (id text primary key, before, count, first_ms, last_ms) without rowid;
insert into chats select chat, a - 1, b - a + 1, (select ms from messages where rowid = a),
                         (select ms from messages where rowid = b)
    from (select chat, min(rowid) as a, max(rowid) as b from messages group by chat);
insert or ignore into chats select id, 0, 0, created_ms, created_ms from groups;
insert or ignore into groups select id, '', '', 0, 0, 0, 0 from chats where not instr(id, '@');
"""
WRITERS = f"""
insert or ignore into members select chat, sender, 1 from messages
    where chat in (select id from groups where not listed) and sender != '{SYSTEM_UID}' group by chat, sender;
"""


class Message(NamedTuple):
    chat: str  # a group's id, or that of ids.direct_chat
    microseconds: int
    tie: int  # orders the messages of the same time
    id: str | None  # in the old system
    root: str | None  # the id of its thread's root
    sender: str
    payload: bytes
    marks: str | None  # the result of marks_of
    place: int | str  # for warnings: a line of the table, or a text


@dataclass
class Group:
    id: str
    name: str = ""
    avatar: str = ""
    created_ms: int = 0
    archived: bool = False
    history_all: bool = False  # also for those who join later
    listed: bool = False  # the source says who its members are


def text_payload(text: str, content_type: int = 1) -> bytes:
    content: str = json.encoder.encode_basestring(text)  # type: ignore[attr-defined, unused-ignore]
    return f'{{"type":{content_type},"content":{content}}}'.encode(errors="replace")


def marks_of(reactions: Sequence[tuple[str, str]] = (), pinned: bool = False, edited_ms: int = 0,
             file: Attachment | None = None, file_hidden: bool = False, partial_reactions: Sequence[str] = ()) -> str | None:
    """What few messages have, as JSON."""
    given = {"reactions": reactions, "pinned": pinned, "edited_ms": edited_ms, "file": file, "file_hidden": file_hidden,
             "partial_reactions": partial_reactions}
    return json.dumps(given) if any(given.values()) else None


def describe(place: int | str) -> str:
    return f"line {place}" if isinstance(place, int) else place


class History:
    def __init__(self, db: sqlite3.Connection, folder: Path, account: Account, writers_are_members: bool) -> None:
        self.db, self.account, self.writers_are_members = db, account, writers_are_members
        self.coverage = Coverage()
        self.waiting: list[Message] = []
        self.waiting_bytes = 0
        # The sorts' files belong beside the bundle, since /tmp is often small or in memory.
        db.execute("pragma temp_store_directory = '{}'".format(str(folder).replace("'", "''")))
        db.executescript(SCHEMA)

    def add_message(self, message: Message) -> None:
        if len(message.payload) > PAYLOAD_BYTES_MAX:
            raise Unreadable(f"a message has more than {PAYLOAD_BYTES_MAX} bytes")
        self.waiting.append(message)
        self.waiting_bytes += len(message.payload) + 1024
        if self.waiting_bytes > 1 << 20:
            self.flush()

    def add_parts(self, parts: list[Message]) -> None:
        """Adds one message of the old system, which may have become several. Only the first can be too long."""
        for part in parts:
            self.add_message(part)
        self.account.messages_added += len(parts) - 1

    def flush(self) -> None:
        self.db.executemany("insert into staged values (?, ?, ?, ?, ?, ?, ?, ?, ?)", self.waiting)
        self.waiting, self.waiting_bytes = [], 0

    def profile(self, whose: str, name: str, avatar: str) -> tuple[str, str]:
        """The name and picture as far as the server takes them."""
        name = CONTROLS.sub(" ", name).strip()
        if len(name) > NAME_MAX:
            self.account.warn(f"a name is cut to {NAME_MAX} characters", quoted(whose))
        if avatar and (CONTROLS.search(avatar) or not URL.fullmatch(avatar) or len(avatar.encode()) > URL_BYTES_MAX):
            self.account.warn(f"a picture is left out, because it is no http or https URL of up to {URL_BYTES_MAX} "
                              "bytes", quoted(whose))
            avatar = ""
        return name[:NAME_MAX], avatar

    def add_user(self, uid: str, name: str, avatar: str) -> bool:
        """Keeps the first profile of a user. Returns False if this one differs from it."""
        row = uid, *self.profile(uid, name, avatar)
        self.db.execute("insert or ignore into users values (?, ?, ?)", row)
        return bool(self.db.execute("select * from users where uid = ?", (uid,)).fetchone() == row)

    def add_group(self, group: Group) -> bool:
        """Keeps the first description of a group. Returns False if this one differs from it."""
        group.name, group.avatar = self.profile(group.id, group.name, group.avatar)
        row = astuple(group)
        self.db.execute("insert or ignore into groups values (?, ?, ?, ?, ?, ?, ?)", row)
        return bool(self.db.execute("select * from groups where id = ?", (group.id,)).fetchone() == row)

    def add_member(self, group: str, uid: str, role: int) -> None:
        """Somebody who is listed twice has the higher role."""
        self.db.execute("insert into groups values (?, '', '', 0, 0, 0, 1) on conflict (id) do update set listed = 1",
                        (group,))
        self.db.execute("insert into members values (?, ?, ?) "
                        "on conflict (chat, uid) do update set role = max(role, excluded.role)", (group, uid, role))

    def sort(self) -> None:
        self.account.stop_if_unreadable()
        self.flush()
        steps = REPEATS, BY_TIME, BY_CHAT, CHATS + (WRITERS if self.writers_are_members else "")
        for done, step in enumerate(steps, 1):
            self.db.executescript(step)
            self.account.progress("sorting, step", done, len(steps))
        for old_id, place, same in self.db.execute("select id, place, same from repeats"):
            if same:
                self.account.leave_out("it repeats another message, with the same id")
            else:
                self.account.warn("different messages of a chat have the same id; all are carried, and the earliest "
                                  "gets the replies", f"{quoted(old_id)} in {describe(place)}")

    def chat_count(self) -> int:
        return int(self.db.execute("select count(*) from chats").fetchone()[0])
