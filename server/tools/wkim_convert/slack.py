"""Reads the export of a Slack workspace.

An export has lists of users and chats, and beside them a folder for each chat with a file for each day. An Enterprise
Grid export repeats this for each workspace. A folder that no list names is left out, because its members are unknown."""

from __future__ import annotations

import contextlib
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from . import coverage, ids, slack_export, times
from .account import Unreadable, quoted
from .attachments import Attachment, Downloads, WrongFile
from .emoji import emoji_of
from .history import ADMIN, MEMBER, NAME_MAX, OWNER, Group, History, Message, marks_of, text_payload
from .slack_text import Object, Texts, files_in, is_preview, name_of, object_in, objects_in, text_in

CHAT_LISTS = "channels.json", "groups.json", "mpims.json", "dms.json"
USER_LISTS = "users.json", "org_users.json"
OTHER_LISTS = {"canvases.json": "a canvas", "lists.json": "a list", "usergroups.json": "a user group"}
WORKSPACE_ROLES = "is_admin", "is_owner", "is_primary_owner"
NOTICE = 1000
NOTICES = re.compile(r"(channel|group)_\w+|bot_(add|remove|enable|disable)|(un)?pinned_item|tombstone|reminder_add")
# Exports for compliance also log what users have since changed or deleted.
LOGGED = {"message_changed": "it is Slack's record of an edit", "message_deleted": "its author has deleted it",
          "message_replied": "it is Slack's record of a reply"}
LEAVES = "channel_leave", "group_leave"
ADDED_BOT = re.compile(r"/services/(B\w+)\|([^<>]+)>")
SLACKBOT = "USLACKBOT"
CLOCK = times.Clock(None, None)


@dataclass
class Chat:
    id: str  # as stored
    lacks_members: bool = False  # archiving empties a public channel's list, so those who took part stand in
    took_part: dict[str, tuple[int, bool]] = field(default_factory=dict)  # each user's last time, and whether they left then
    pins: set[str] = field(default_factory=set)


def microseconds_of(ts: object) -> int:
    try:
        return CLOCK.microseconds(str(ts))
    except Unreadable:
        raise Unreadable("it has no valid time", ts) from None


def export_of(place: PurePosixPath) -> PurePosixPath:
    """An Enterprise Grid export has its workspaces in teams/."""
    return place.parent.parent if place.parent.name == "teams" else place


def texts_in(value: object) -> list[str]:
    return [item for item in value if isinstance(item, str)] if isinstance(value, list) else []


def name_in(profile: Object) -> str:
    return next(filter(None, (text_in(profile.get(key)).strip() for key in ("real_name", "display_name", "name"))), "")


def picture_in(profile: Object) -> str:
    return next(filter(None, (text_in(profile.get(f"image_{size}")) for size in (192, 72, 48))), "")


def can_be_downloaded(file: Object) -> bool:
    return file.get("mode") in ("hosted", "snippet", None) and not file.get("is_external")


def is_hidden(file: Object) -> bool:
    """After 90 days, the exports of Slack's free plan have only a file's id."""
    return file.get("mode") == "hidden_by_limit"


class Workspace:
    def __init__(self, files: slack_export.Files, history: History, uids: ids.Uids, downloads: Downloads | None) -> None:
        self.files, self.history, self.uids, self.account = files, history, uids, history.account
        self.downloads, self.downloaded = downloads, downloads.by_slack_id() if downloads else {}
        self.shown: set[tuple[str, str]] = set()  # each chat's attached files
        self.deactivated: set[str] = set()
        self.full_members: set[str] = set()  # unlike guests, they may read every public channel
        self.first_lists: dict[str, tuple[PurePosixPath, frozenset[str]]] = {}  # each group's export and members
        self.texts = Texts()
        self.ranks: dict[str, int] = {}  # of the workspace's admins and owners, who manage every channel
        self.chats: dict[PurePosixPath, list[Chat]] = defaultdict(list)  # by the folders that they may have
        self.coverage = history.coverage
        self.coverage.has_day_files = self.coverage.has_member_lists = True
        self.places = {path.parent for path in files if path.name in CHAT_LISTS}

    def listed(self, names: tuple[str, ...], optional: bool = False) -> Iterator[tuple[PurePosixPath, Object]]:
        for path in sorted(self.files):
            if path.name in names and path.parent in self.places:
                try:
                    yield from ((path, item) for item in objects_in(slack_export.load(self.files, path)))
                except Unreadable as error:
                    if not optional:
                        self.account.refuse(error, quoted(str(path)))

    def read(self) -> None:
        for names, take in (USER_LISTS, self.listed_user), (CHAT_LISTS, self.listed_chat):
            for path, item in self.listed(names):
                try:
                    take(path, item)
                except (Unreadable, UnicodeError) as error:
                    self.account.refuse(error if isinstance(error, Unreadable) else Unreadable("a text is no Unicode"),
                                        quoted(str(path)))
        for path, item in self.listed(tuple(OTHER_LISTS), optional=True):
            self.account.omit(OTHER_LISTS[path.name], quoted(name_of(item)))
        days = sorted(path for path in self.files if path.parent not in self.places)
        for done, path in enumerate(days, 1):
            self.day(path)
            self.account.progress("files read", done, len(days))
        for chats in self.chats.values():
            for chat in chats:
                self.add_stand_ins(chat)

    def add_stand_ins(self, chat: Chat) -> None:
        """An export need not record that somebody has left, so only those stand in who could read the channel anyway."""
        for slack_id, (_, has_left) in chat.took_part.items():
            if self.history.writers_are_members or (slack_id in self.full_members and not has_left):
                self.history.add_member(chat.id, self.uids.of(slack_id), MEMBER)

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
        if not any(item.get(flag) for flag in ("deleted", "is_restricted", "is_ultra_restricted", "is_stranger")):
            self.full_members.add(item["id"])
        if item.get("deleted"):
            self.deactivated.add(item["id"])
        elif rank := sum(bool(item.get(flag)) for flag in WORKSPACE_ROLES):
            self.ranks[item["id"]] = rank

    def listed_chat(self, path: PurePosixPath, item: Object) -> None:
        slack_id, name = text_in(item.get("id")), text_in(item.get("name"))
        members = list(dict.fromkeys(texts_in(item.get("members"))))
        if path.name != "dms.json" and not item.get("is_im"):
            export = export_of(path.parent)
            first_export, first_members = self.first_lists.setdefault(slack_id, (export, frozenset(members)))
            if first_export != export and first_members != set(members):  # somebody who has left would read on
                raise Unreadable("two exports in this folder give a chat different members; convert them one by one, and "
                                 "import the later with --continue", name)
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
        if not of_people and any(object_in(item.get(key)).get("value") for key in ("topic", "purpose")):
            self.account.omit("a channel's topic or description", quoted(group.name))
        owner = None if of_people else item.get("creator")
        if not of_people and owner not in members:
            owner = max(filter(self.ranks.get, members), key=self.ranks.__getitem__, default=None)
        if self.history.db.execute("select 1 from members where chat = ? and role = ?", (group.id, OWNER)).fetchone():
            owner = None  # a channel that workspaces share is listed in each
        roles = dict.fromkeys(members, MEMBER)
        if owner in members:
            roles[owner] = OWNER
        if owner in members and owner in self.deactivated:
            roles.update(dict.fromkeys(filter(self.ranks.get, members), ADMIN))
            if ADMIN not in roles.values():
                self.account.remarks.add("a group's owner is deactivated, and no admin of the workspace is a member",
                                         quoted(group.name))
        for member, role in roles.items():
            self.history.add_member(group.id, self.uids.of(member), role)
        if not members:
            self.coverage.unlisted.add(group.id)
        return Chat(group.id, lacks_members=public and not members)

    def day(self, path: PurePosixPath) -> None:
        chats = self.chats.get(path.parent, [])
        if not chats and not re.fullmatch(r"\d{4}-\d\d-\d\d", path.stem):
            return  # an uploaded file, for example
        day = coverage.day_number(path.stem)
        try:
            messages = slack_export.load(self.files, path)
        except Unreadable as error:
            self.coverage.damaged_days.add(day)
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
                self.message(chats[0], object_in(message), place, day)
            except (Unreadable, UnicodeError, RecursionError) as error:
                self.account.leave_out(error.reason if isinstance(error, Unreadable) else "it is malformed", place)
                if chats:
                    self.coverage.damaged_days.add(day)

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

    def reactions(self, message: Object, place: str) -> tuple[list[tuple[str, str]], list[str]]:
        """Returns each uid with its emoji, and the emoji whose lists of users Slack has cut."""
        found, partial = [], []
        for reaction in objects_in(message.get("reactions")):
            name, users, count = text_in(reaction.get("name")), texts_in(reaction.get("users")), reaction.get("count")
            emoji = emoji_of(name).encode().decode()  # raises UnicodeError for half of a surrogate pair
            found += [(self.uids.of(user), emoji) for user in users]
            if isinstance(count, int) and count > len(users):
                partial.append(emoji)
                self.account.warn("a reaction is left out, because the export does not say whose it is", place,
                                  count - len(users))
        return found, partial

    def download(self, downloads: Downloads, file: Object) -> tuple[bytes, Attachment] | None:
        """The first copy that fits the export's description. Raises WrongFile if there are only others."""
        slack_id, size, wrong = text_in(file.get("id")), file.get("size"), None
        for path, saved_name in self.downloaded.get(slack_id, ()):
            try:
                if read := downloads.read(path, name_of(file) or saved_name or slack_id, text_in(file.get("mimetype")),
                                          size if can_be_downloaded(file) and isinstance(size, int) else 0):
                    return read
            except WrongFile as error:
                wrong = error
        if wrong:
            raise wrong
        return None

    def attached(self, chat: Chat, message: Object, place: str) -> tuple[dict[str, tuple[bytes, Attachment]], list[Object]]:
        """Returns the files that were downloaded, by their ids, and the other ones."""
        found, linked = {}, []
        for file in files_in(message):
            slack_id, case = text_in(file.get("id")), f"{quoted(name_of(file))} in {place}"
            if message.get("subtype") == "file_comment" and (chat.id, slack_id) in self.shown:
                continue  # older exports repeat a file in each comment on it
            read, problem = None, ""
            try:
                read = self.download(self.downloads, file) if self.downloads else None
            except WrongFile as error:
                problem = str(error)
            if read:
                found[slack_id] = read
                self.shown.add((chat.id, slack_id))
                continue
            linked.append(file)
            if self.downloads and can_be_downloaded(file):
                problem = problem or f"a file is not in {self.downloads.named} or is empty"
            if self.downloads and (problem or is_hidden(file)):
                self.downloads.complete = False
            if problem:
                self.account.warn(f"{problem}, so only its name and link are carried", case)
            else:
                self.account.omit("the content of a file, which keeps its name and link", case)
        return found, linked

    def message(self, chat: Chat, message: Object, place: str, day: int) -> None:
        subtype = text_in(message.get("subtype"))
        if subtype in LOGGED:
            self.account.leave_out(LOGGED[subtype])
            return
        microseconds, ts = microseconds_of(message.get("ts")), str(message["ts"])
        uid, alias = self.sender(message)
        if chat.lacks_members and (user := text_in(message.get("user"))):
            chat.took_part[user] = max(chat.took_part.get(user, (0, False)), (microseconds, subtype in LEAVES))
        files, linked = self.attached(chat, message, place)
        text = self.texts.message(message, linked)
        if not text and not files and message.get("reply_count"):
            text = "(a message without text)"  # it holds a thread together
        if not text and not files:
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
        for item in objects_in(message.get("attachments")):
            if is_preview(item, message):
                self.account.omit("the preview of a link", place)
        root = str(message.get("thread_ts") or ts)
        whole = Message(chat.id, microseconds, 0, ts, ascii(root)[1:-1] if root != ts else None, uid, payload, None, place)
        self.history.add_parts(self.parts(whole, message, chat, files, bool(text)))
        self.coverage.add_message(day, microseconds // 1000, is_root=bool(message.get("reply_count")))

    def parts(self, whole: Message, message: Object, chat: Chat, files: dict[str, tuple[bytes, Attachment]],
              has_text: bool) -> list[Message]:
        """The text and each file are a message. The first has the id, and so the replies, and also the reactions."""
        edited_ms = 0
        if has_text and message.get("edited"):
            edited_ms = whole.microseconds // 1000
            with contextlib.suppress(Unreadable):
                edited_ms = microseconds_of(object_in(message["edited"]).get("ts")) // 1000
        nameless = {text_in(file.get("id")) for file in files_in(message) if not name_of(file)}
        links_hidden_file = any(is_hidden(file) and text_in(file.get("id")) not in files for file in files_in(message))
        contents: list[tuple[str, bytes, Attachment | None, bool]] = [("", whole.payload, None, links_hidden_file)] if has_text else []
        contents += [(slack_id, *file, slack_id in nameless) for slack_id, file in files.items()]
        parts = [whole._replace(id=f"{whole.id}.{slack_id}" if n else whole.id, payload=payload,
                                marks=marks_of(edited_ms=0 if file else edited_ms, file=file, file_hidden=hidden))
                 for n, (slack_id, payload, file, hidden) in enumerate(contents)]
        if whole.root and message.get("subtype") in ("thread_broadcast", "reply_broadcast"):
            parts += [part._replace(id=f"{part.id}.channel", root=None) for part in parts]
        pinned = whole.id in chat.pins or bool(message.get("pinned_to"))
        reactions, partial = self.reactions(message, str(whole.place))
        parts[0] = parts[0]._replace(marks=marks_of(reactions, pinned, edited_ms, *contents[0][2:], partial))
        return parts


def read(source: Path, history: History, uids: ids.Uids, downloads: Downloads | None) -> None:
    with slack_export.opened(source) as files:
        workspace = Workspace(files, history, uids, downloads)
        if not workspace.places:
            raise ValueError(f"{source} is no Slack export: it has none of {', '.join(CHAT_LISTS)}")
        workspace.read()
    history.sort()
