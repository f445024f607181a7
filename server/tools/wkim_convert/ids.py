"""The server's rules for uids and channel ids (lib/proto/id.c), and the map from the old system's users to uids."""

from __future__ import annotations

import functools
import re
import sqlite3
import zlib
from pathlib import Path

from .account import Account, Unreadable, quoted

SYSTEM_UID = "____system"
UID_BYTES_MAX, GROUP_BYTES_MAX = 2044, 4089
FORBIDDEN = re.compile(r"[@#&\x00\ud800-\udfff]|.:\d+:\d+\||____cmd$", re.DOTALL)
RULE = "cannot be empty, contain @, # or &, or have a reserved form"


def group_id(name: str) -> str:
    if not name.strip() or FORBIDDEN.search(name):
        raise Unreadable(f"a group's id {RULE}", name)
    if len(name.encode()) > GROUP_BYTES_MAX:
        raise Unreadable(f"a group's id has at most {GROUP_BYTES_MAX} bytes", name)
    return name


def checked_uid(name: str) -> str:
    if not name.strip() or FORBIDDEN.search(name):
        raise Unreadable(f"a uid {RULE}; --uids can map it to another one", name)
    if len(name.encode()) > UID_BYTES_MAX:
        raise Unreadable(f"a uid has at most {UID_BYTES_MAX} bytes", name)
    return name


def direct_chat(one: str, other: str) -> str:
    """The stored id of two users' chat. Only such an id contains "@"."""
    a, b = one.encode(), other.encode()
    return f"{one}@{other}" if (zlib.crc32(a), a) > (zlib.crc32(b), b) else f"{other}@{one}"


class Uids:
    """Users keep their ids unless they are mapped. The map is on disk, because it can have millions of rows."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db
        self.mapped = self.applied = False
        self.of = functools.lru_cache(maxsize=1 << 14)(self.find)
        db.execute("create table uids (id text primary key, uid text) without rowid")
        db.execute("create table unmapped (id text primary key) without rowid")
        db.execute("create index uids_by_uid on uids (uid)")

    def add(self, old: str, uid: str) -> None:
        self.mapped = True
        self.db.execute("insert or ignore into uids values (?, ?)", (old, checked_uid(uid)))
        if self.db.execute("select uid from uids where id = ?", (old,)).fetchone() != (uid,):
            raise Unreadable("an id is mapped to two uids", old)

    def find(self, old: str) -> str:
        if not self.mapped:
            return checked_uid(old)
        if row := self.db.execute("select uid from uids where id = ?", (old,)).fetchone():
            self.applied = True
            return str(row[0])
        if self.db.execute("select 1 from uids where uid = ?", (old,)).fetchone():  # two people would share their chats
            raise Unreadable("a user is missing in --uids, and their id is another user's uid there", old)
        self.db.execute("insert or ignore into unmapped values (?)", (checked_uid(old),))
        return old

    def warn(self, path: Path, account: Account) -> None:
        """Call it after all users were looked up."""
        if not self.applied:
            account.warn("no user is in --uids, so all keep their ids", path)
        first, count = self.db.execute("select min(id), count(*) from unmapped").fetchone()
        if self.applied and count:
            account.remarks.add("a user has no uid in --uids, and keeps the old id", quoted(first), count)
        for (uid,) in self.db.execute("select uid from uids group by uid having count(*) > 1"):
            account.warn("several ids are mapped to one uid, which gets all their chats", quoted(uid))
