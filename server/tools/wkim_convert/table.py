"""Reads a table of messages, and the optional tables of users, groups, members and uids."""

from __future__ import annotations

import base64
import dataclasses
import json
import re
import unicodedata

from . import ids
from .account import Unreadable, quoted
from .attachments import Attachment, Downloads, WrongFile
from .history import ADMIN, MEMBER, OWNER, Group, History, Message, marks_of, text_payload
from .rows import Columns, Reader, Row, Source
from .times import Clock

MESSAGES = Columns((("time",), ("from",), ("to", "group"), ("text", "payload")), ("id", "thread"),
                   aliases={"_id": "id"}, are_messages=True)
WITH_FILES = dataclasses.replace(MESSAGES, required=(*MESSAGES.required[:-1], ("text", "payload", "file")),
                                 optional=(*MESSAGES.optional, "file_name"))
USERS = Columns((("uid",), ("name", "avatar")), aliases={"user": "uid", "id": "uid", "_id": "uid", "picture": "avatar"})
GROUPS = Columns((("group",), ("name", "avatar")), aliases={"id": "group", "_id": "group", "picture": "avatar"})
MEMBERS = Columns((("group",), ("uid",)), ("role",), aliases={"user": "uid", "member": "uid"})
UIDS = Columns((("id",), ("uid",)))

ROLES = {"": MEMBER, "member": MEMBER, "admin": ADMIN, "owner": OWNER}
NULLS = {"", "NULL", "null", "\\N", "NaN", "#N/A", "N/A", "n/a"}
ID_MAX = 1000
# A data frame writes 12.0 in a column of numbers that has empty cells, and ="012" keeps a spreadsheet's zeros.
DISGUISED = re.compile(r'(?P<whole>\d+)[.,]0{1,2}|="(?P<text>.*)"|(?P<grouped>[1-9]\d{0,2}(?:[,\xa0\u202f’]\d{3})+)'
                       r"|(?P<exponent>\d(?:[.,]\d+)?[eE]\+\d\d?)", re.ASCII)
OBJECT_ID = re.compile(r"""ObjectI[dD]\((["']?)([0-9a-fA-F]{24})\1\)""")  # as mongoexport's CSV and MongoDB's shell write it


def value(row: Row, name: str) -> str:
    """A cell that is no free text, so that spaces around it and a database's word for null mean nothing."""
    text = row.get(name, "").strip()
    return "" if text in NULLS else text


def identifier(row: Row, name: str, required: bool = False) -> str:
    text = value(row, name)
    if not text and required:
        raise Unreadable(f"{name} is empty")
    if wrapped := OBJECT_ID.fullmatch(text):
        return wrapped[2]
    found = DISGUISED.fullmatch(text)
    if not found:
        return text
    if found["exponent"]:
        digits, _, exponent = re.sub("[.,]", "", text.lower()).partition("e+")
        if len(digits) <= int(exponent) or digits[int(exponent) + 1:].strip("0"):
            raise Unreadable(f"a spreadsheet has rounded the number in {name}; save the column as text", text)
        return digits[:int(exponent) + 1]
    return re.sub(r"\D", "", text) if found["grouped"] else found["whole"] or found["text"]


def skeleton(name: str) -> str:
    """What is left of an id without the differences that a reader, or a database's collation, overlooks."""
    return unicodedata.normalize("NFKC", name).casefold().rstrip(".")


def payload_of(row: Row) -> bytes:
    """Empty if the row has no content."""
    text, payload = row.get("text", ""), value(row, "payload")
    if not payload:
        return text_payload(text) if text and text != "\\N" else b""
    if value(row, "text"):
        raise Unreadable("the row has both text and payload")
    try:
        if not payload.startswith("{"):
            return base64.b64decode(payload.replace("\n", ""), validate=True)
        json.loads(payload)
        return payload.encode(errors="replace")
    except (ValueError, RecursionError):
        raise Unreadable("the payload is neither a JSON object nor base64; plain text belongs in the column text",
                         payload) from None


def read_uids(reader: Reader, source: Source, uids: ids.Uids) -> None:
    def take(row: Row, _line: int) -> None:
        if identifier(row, "uid"):  # a row that nobody has filled in keeps the id
            uids.add(identifier(row, "id", required=True), identifier(row, "uid"))

    reader.read(source, UIDS, take)


class Table:
    def __init__(self, reader: Reader, history: History, uids: ids.Uids, clock: Clock, downloads: Downloads | None) -> None:
        self.reader, self.history, self.uids, self.clock = reader, history, uids, clock
        self.account, self.downloads = history.account, downloads

    def read(self, messages: Source, users: Source | None, groups: Source | None, members: Source | None) -> None:
        for source, columns, take in ((users, USERS, self.user), (groups, GROUPS, self.group),
                                      (members, MEMBERS, self.member), (messages, WITH_FILES if self.downloads else MESSAGES, self.message)):
            if source:
                self.reader.read(source, columns, take)
        coverage = self.history.coverage
        coverage.has_member_lists, coverage.lacks_rows = bool(members), self.account.has_unreadable_messages
        self.check_members(members)
        self.history.sort()
        if members:
            coverage.unlisted = {group for (group,) in self.history.db.execute("select id from groups where not listed")}
        self.warn_of_lookalikes()

    def check_members(self, members: Source | None) -> None:
        """Messages do not say who has left a group, so its writers become members only on request."""
        by_writers = self.history.writers_are_members
        if by_writers and not members:
            return
        self.account.stop_if_unreadable()
        self.history.flush()
        for (group,) in self.history.db.execute("""select chat from staged where not instr(chat, '@')
                and chat not in (select id from groups where listed) group by chat"""):
            if not members:
                raise ValueError(f"the members of groups such as {quoted(group)} are unknown. List them with --members. With "
                                 "--writers-are-members instead, all who ever wrote in a group read all of it, also those "
                                 "who have left")
            result = "those who wrote in it are its members" if by_writers else "it gets no members"
            self.account.warn(f"a group is not in {members.path}, so {result}", quoted(group))

    def warn_of_lookalikes(self) -> None:
        """Ids are compared exactly, so each spelling is a user or a group of its own."""
        db = self.history.db
        db.create_function("skeleton", 1, skeleton)
        users = """select uid as id from members union all select uid from users
                   union all select substr(id, 1, instr(id, '@') - 1) from chats where instr(id, '@')
                   union all select substr(id, instr(id, '@') + 1) from chats where instr(id, '@')"""
        for kind, names in ("users", users), ("groups", "select id from groups"):
            for pair in db.execute(f"""select min(id), max(id) from (select id from ({names}) group by id)
                                       group by skeleton(id) having count(*) > 1"""):
                self.account.warn(f"ids that look alike are carried as different {kind}", " and ".join(map(ascii, pair)))
            for (name,) in db.execute(f"""select id from ({names})
                                          where id glob '[1-9]*.[0-9][0-9][0-9]' or instr(id, '??') group by id"""):
                if "??" in name:
                    self.account.warn("an id has question marks, as if the export had lost its letters; export in "
                                      "UTF-8", quoted(name))
                elif re.fullmatch(r"\d{1,3}(\.\d{3}){1,2}", name):
                    self.account.warn("an id is carried as it is, but may be a number that was formatted", quoted(name))

    def uid(self, row: Row, name: str) -> str:
        return self.uids.of(identifier(row, name, required=True))

    def user(self, row: Row, line: int) -> None:
        uid = self.uid(row, "uid")
        if not self.history.add_user(uid, value(row, "name"), value(row, "avatar")):
            self.account.warn("a user has two profiles, and keeps the first", f"{quoted(uid)} in line {line}")

    def group(self, row: Row, line: int) -> None:
        group = ids.group_id(identifier(row, "group", required=True))
        if not self.history.add_group(Group(group, value(row, "name"), value(row, "avatar"))):
            self.account.warn("a group has two profiles, and keeps the first", f"{quoted(group)} in line {line}")

    def member(self, row: Row, _line: int) -> None:
        role = ROLES.get(value(row, "role").lower())
        if not role:
            raise Unreadable("the role is not owner, admin or member", row["role"])
        self.history.add_member(ids.group_id(identifier(row, "group", required=True)), self.uid(row, "uid"), role)

    def file(self, row: Row, line: int) -> list[tuple[bytes, Attachment | None]]:
        """The row's file, if it has one. The name of one that is missing stays as a text."""
        path = value(row, "file")
        if not path or not self.downloads:
            return []
        name = value(row, "file_name") or re.split(r"[/\\]", path)[-1]
        problem = f"a file is not in {self.downloads.named} or is empty"
        try:
            if found := self.downloads.read(path, name) or self.downloads.read(path.replace("\\", "/"), name):
                return [found]
        except WrongFile as error:
            problem = str(error)
        self.downloads.complete = False
        self.account.warn(f"{problem}, so only its name is carried", f"{quoted(path)} in line {line}")
        return [(text_payload(name or path), None)]

    def message(self, row: Row, line: int) -> None:
        time = value(row, "time")
        if not time:
            raise Unreadable("time is empty")
        microseconds = self.clock.microseconds(time)
        sender, to, group = self.uid(row, "from"), identifier(row, "to"), identifier(row, "group")
        if bool(to) == bool(group):
            raise Unreadable("the row has both to and group" if to else "the row has neither to nor group")
        chat = ids.direct_chat(sender, self.uids.of(to)) if to else ids.group_id(group)
        own, root = identifier(row, "id"), identifier(row, "thread")
        if len(own.encode()) > ID_MAX or len(root.encode()) > ID_MAX:
            raise Unreadable(f"id or thread has more than {ID_MAX} bytes")
        payload = payload_of(row)
        contents = ([(payload, None)] if payload else []) + self.file(row, line)
        if not contents:
            self.account.leave_out("it has neither text nor payload", f"line {line}")
            return
        if self.clock.in_doubt:
            self.account.warn("a change of the clocks makes a time ambiguous; it is read with the offset before the "
                              "change", f"{quoted(time)} in line {line}")
        number = min(int(own), (1 << 63) - 1) if own.isascii() and own.isdigit() else 0
        part_ids = (own, f"{own}.file") if own else (None, None)
        self.history.add_parts([Message(chat, microseconds, number, part_id, root if root not in ("", own) else None, sender,
                                        content, marks_of(file=file) if file else None, line)
                                for part_id, (content, file) in zip(part_ids, contents, strict=False)])
