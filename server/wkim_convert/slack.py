"""Reads the export of a Slack workspace.

An export has lists of users and chats, and beside them a folder for each chat with a file for each day. An Enterprise
Grid export repeats this for each workspace. A folder that no list names is left out, because its members are unknown."""

from __future__ import annotations

import json
import re
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from . import ids, slack_export
from .account import Unreadable, quoted
from .emoji import emoji_of
from .history import MEMBER, NAME_MAX, OWNER, Group, History, Message, text_payload
from .slack_text import Object, Texts, object_in, objects_in, text_in

CHAT_LISTS = "channels.json", "groups.json", "mpims.json", "dms.json"
USER_LISTS = "users.json", "org_users.json"
WORKSPACE_ROLES = "is_admin", "is_owner", "is_primary_owner"
NOTICE = 1000
NOTICES = re.compile(r"(channel|group)_\w+|bot_(add|remove|enable|disable)|(un)?pinned_item|tombstone|reminder_add")
# Exports for compliance also log what users have since changed or deleted.
LOGGED = {"message_changed": "it is Slack's record of an edit", "message_deleted": "its author has deleted it",
          "message_replied": "it is Slack's record of a reply"}
ADDED_BOT = re.compile(r"/services/(B\w+)\|([^<>]+)>")
SLACKBOT = "USLACKBOT"


@dataclass
class Chat:
    id: str  # as stored
    lacks_members: bool = False  # archiving empties a public channel's list, so those who took part stand in
    pins: set[str] = field(default_factory=set)


def microseconds_of(ts: object) -> int:
    found = re.fullmatch(r"(\d{9,10})(?:\.(\d{1,9}))?", str(ts), re.ASCII)
    if not found or int(found[1]) > time.time() + 86400:
        raise Unreadable("it has no valid time", ts)
    return int(found[1]) * 10**6 + int((found[2] or "")[:6].ljust(6, "0"))


def texts_in(value: object) -> list[str]:
    return [item for item in value if isinstance(item, str)] if isinstance(value, list) else []


def name_in(profile: Object) -> str:
    return next(filter(None, (text_in(profile.get(key)).strip() for key in ("real_name", "display_name", "name"))), "")


def picture_in(profile: Object) -> str:
    return next(filter(None, (text_in(profile.get(f"image_{size}")) for size in (192, 72, 48))), "")


class Workspace:
    def __init__(self, files: slack_export.Files, history: History, uids: ids.Uids) -> None:
        self.files, self.history, self.uids, self.account = files, history, uids, history.account
        self.texts = Texts()
        self.ranks: dict[str, int] = {}  # of the workspace's admins and owners, who manage every channel
        self.chats: dict[PurePosixPath, list[Chat]] = defaultdict(list)  # by the folders that they may have
        self.places = {path.parent for path in files if path.name in CHAT_LISTS}

    def listed(self, names: tuple[str, ...]) -> Iterator[tuple[PurePosixPath, Object]]:
        for path in sorted(self.files):
            if path.name in names and path.parent in self.places:
                try:
                    yield from ((path, item) for item in objects_in(slack_export.load(self.files, path)))
                except Unreadable as error:
                    self.account.refuse(error, quoted(str(path)))

    def read(self) -> None:
        for names, take in (USER_LISTS, self.listed_user), (CHAT_LISTS, self.listed_chat):
            for path, item in self.listed(names):
                try:
                    take(path, item)
                except (Unreadable, UnicodeError) as error:
                    self.account.refuse(error if isinstance(error, Unreadable) else Unreadable("a text is no Unicode"),
                                        quoted(str(path)))
        days = sorted(path for path in self.files if path.parent not in self.places)
        for done, path in enumerate(days, 1):
            self.day(path)
            self.account.progress("files read", done, len(days))

    def user(self, slack_id: str, name: str, picture: str) -> str:
        """Returns the uid. Guests and bots are in no list, and are known from their first message."""
        uid = self.uids.of(slack_id)
        if name and slack_id not in self.texts.users:
            self.texts.users[slack_id] = name
            self.history.add_user(uid, name, picture)
        return uid

    def listed_user(self, _path: PurePosixPath, item: Object) -> None:
        profile = object_in(item.get("profile"))
        self.user(text_in(item.get("id")), name_in(profile) or name_in(item), picture_in(profile))
        if not item.get("deleted") and (rank := sum(bool(item.get(flag)) for flag in WORKSPACE_ROLES)):
            self.ranks[item["id"]] = rank

    def listed_chat(self, path: PurePosixPath, item: Object) -> None:
        slack_id, name = text_in(item.get("id")), text_in(item.get("name"))
        members = list(dict.fromkeys(texts_in(item.get("members"))))
        if path.name != "dms.json" and not item.get("is_im"):
            chat = self.group(path.name, item, members)
        elif len(members) in (1, 2):
            chat = Chat(ids.direct_chat(self.uids.of(members[0]), self.uids.of(members[-1])))
        else:
            self.account.warn("a direct chat does not list its two members", quoted(slack_id))
            return
        chat.pins = {str(pin.get("id")) for pin in objects_in(item.get("pins"))}
        for folder in {slack_id, slack_export.normal(name)} - {""}:
            self.chats[path.parent / folder].append(chat)

    def group(self, listed_in: str, item: Object, members: list[str]) -> Chat:
        group = Group(ids.group_id(text_in(item.get("id"))), text_in(item.get("name")), listed=True)
        of_people = listed_in == "mpims.json" or bool(item.get("is_mpim"))
        public = listed_in == "channels.json" and not item.get("is_private") and not of_people
        if public:
            self.texts.channels[group.id] = group.name
        if of_people:  # Slack's own name is like "mpdm-anna--ben-1"
            group.name = ", ".join(self.texts.users.get(member, member) for member in members)[:NAME_MAX]
        if re.fullmatch(r"\d{1,10}", created := str(item.get("created")), re.ASCII):
            group.created_ms = int(created) * 1000
        group.archived, group.history_all = bool(item.get("is_archived")), not of_people
        self.history.add_group(group)
        owner = None if of_people else item.get("creator")
        if not of_people and owner not in members:
            owner = max(filter(self.ranks.get, members), key=self.ranks.__getitem__, default=None)
        if self.history.db.execute("select 1 from members where chat = ? and role = ?", (group.id, OWNER)).fetchone():
            owner = None  # a channel that workspaces share is listed in each
        for member in members:
            self.history.add_member(group.id, self.uids.of(member), OWNER if member == owner else MEMBER)
        return Chat(group.id, lacks_members=public and not members)

    def day(self, path: PurePosixPath) -> None:
        chats = self.chats.get(path.parent, [])
        if not chats and not re.fullmatch(r"\d{4}-\d\d-\d\d", path.stem):
            return  # an uploaded file, for example
        try:
            messages = slack_export.load(self.files, path)
        except Unreadable as error:
            self.account.refuse(error, quoted(str(path)))
            return
        for number, message in enumerate(messages, 1):
            self.account.messages_read += 1
            place = f"message {number} of {quoted(str(path))}"
            try:
                if not chats:
                    raise Unreadable("its folder belongs to no chat that the export lists")
                if any(chat.id != chats[0].id for chat in chats):
                    raise Unreadable("two chats have the name of its folder, and one may be private")
                self.message(chats[0], object_in(message), place)
            except Unreadable as error:
                self.account.leave_out(error.reason, place)
            except (UnicodeError, RecursionError):
                self.account.leave_out("it is malformed", place)

    def sender(self, message: Object) -> tuple[str, str]:
        """Returns the uid, and the name under which a bot wrote this message if that is not its usual one."""
        person = text_in(message.get("user")) or text_in(object_in(message.get("comment")).get("user"))
        bot, alias = object_in(message.get("bot_profile")), text_in(message.get("username"))
        slack_id = person or text_in(message.get("bot_id")) or SLACKBOT
        profile = object_in(message.get("user_profile"))
        name = "Slackbot" if slack_id == SLACKBOT else name_in(profile) or name_in(bot) or alias
        uid = self.user(slack_id, name, picture_in(profile) or picture_in(object_in(bot.get("icons") or message.get("icons"))))
        by_bot = not person or message.get("subtype") == "bot_message"
        return uid, alias if by_bot and alias.lower() != self.texts.users.get(slack_id, "").lower() else ""

    def reactions(self, message: Object, place: str) -> list[tuple[str, str]]:
        found = []
        for reaction in objects_in(message.get("reactions")):
            name, users, count = text_in(reaction.get("name")), texts_in(reaction.get("users")), reaction.get("count")
            emoji = emoji_of(name).encode().decode()  # raises UnicodeError for half of a surrogate pair
            found += [(self.uids.of(user), emoji) for user in users]
            if isinstance(count, int) and count > len(users):
                self.account.warn("a reaction is left out, because the export does not say whose it is", place,
                                  count - len(users))
        return found

    def message(self, chat: Chat, message: Object, place: str) -> None:
        subtype = text_in(message.get("subtype"))
        if subtype in LOGGED:
            self.account.leave_out(LOGGED[subtype])
            return
        microseconds, ts = microseconds_of(message.get("ts")), str(message["ts"])
        uid, alias = self.sender(message)
        if chat.lacks_members and message.get("user"):
            self.history.add_member(chat.id, uid, MEMBER)
        text = self.texts.message(message)
        if not text and message.get("reply_count"):
            text = "(a message without text)"  # it holds a thread together
        if not text:
            self.account.leave_out("it has no text and no file")
            return
        if subtype == "bot_add" and (bot := ADDED_BOT.search(text_in(message.get("text")))):
            self.user(bot[1], bot[2], "")  # older exports name a bot nowhere else
        if NOTICES.fullmatch(subtype):  # apps show a notice as such only if it has no sender
            actor = self.texts.users.get(text_in(message.get("user")))
            unnamed = actor and subtype != "tombstone" and not text.startswith("@")
            uid, payload = ids.SYSTEM_UID, text_payload(f"@{actor} {text}" if unnamed else text, NOTICE)
        else:
            payload = text_payload(f"{alias}: {text}" if alias else text)
        reactions, pinned = self.reactions(message, place), ts in chat.pins or bool(message.get("pinned_to"))
        marks = json.dumps({"reactions": reactions, "pinned": pinned}) if reactions or pinned else None
        root = str(message.get("thread_ts") or ts)
        self.history.add_message(Message(chat.id, microseconds, 0, ts, ascii(root)[1:-1] if root != ts else None, uid,
                                         payload, marks, place))


def read(source: Path, history: History, uids: ids.Uids) -> None:
    with slack_export.opened(source) as files:
        workspace = Workspace(files, history, uids)
        if not workspace.places:
            raise ValueError(f"{source} is no Slack export: it has none of {', '.join(CHAT_LISTS)}")
        workspace.read()
    history.sort()
