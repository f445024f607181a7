"""Apps that keep conversations and messages by the documented catch-up alone, on the client port."""
import base64
import functools
import json
from dataclasses import dataclass, field

import views
from followers import Follower
from model import USERS
from world import eventually, same, words_in

# The server repeats the last 30 s, which would hide a missed change.  All nodes here share one clock, so an app
# skips most of that, until a content epoch makes its position more than a time.
SKIPPED_MS = 29500


@dataclass
class Chat:
    row: dict
    cursor: str = ""
    messages: dict = field(default_factory=dict)    # seq: (words, recalled, reactions)


def address(row):
    return {"channel_id": row["channel_id"], "channel_type": row["channel_type"]}


def shown(message):
    return sorted(words_in(base64.b64decode(message["payload"]).decode())), bool(message.get("revoke"))


class App:
    def __init__(self):
        self.chats, self.position, self.epoch = {}, 0, "0"

    def changed(self, message, _cached):
        """What the app shows of a cached message that comes again."""
        return shown(message)

    def history(self, post, chat):
        found, start = {}, 1
        while page := post("/channel/messagesync", **address(chat.row), start_message_seq=start, pull_mode=1, limit=200,
                           include=["reactions"])["messages"]:
            found.update({m["message_seq"]: m for m in page})
            start = page[-1]["message_seq"] + 1
        return found

    def update(self, chat, messages):
        for m in messages:
            if (seq := int(m["message_seq"])) in chat.messages:
                chat.messages[seq] = (*self.changed(m, chat.messages[seq][:2]), views.reactions_of(m))

    def follow(self, post, row):
        chat = self.chats.setdefault(row["channel_id"], Chat(row))
        chat.row, page, floor = row, {"more": True}, row.get("deleted_to_seq", 0)
        while page["more"]:
            page = post("/channel/messageupdates", **address(row), update_cursor=chat.cursor, limit=5,
                        include=["reactions", "deletions"])
            chat.cursor, floor = page["next_update_cursor"], max(floor, int(page.get("deleted_to_seq", 0)))
            if page["reset_required"]:
                self.reset(post, chat)
            self.update(chat, page["updates"])
            chat.messages = {seq: m for seq, m in chat.messages.items() if seq > floor and str(seq) not in page.get("deleted", [])}
        for seq, m in self.history(post, chat).items():     # only what is missing
            chat.messages.setdefault(seq, (*shown(m), views.reactions_of(m)))

    def reset(self, _post, chat):
        chat.messages.clear()


class Adapter(App):
    """docs/features/client-api.md, which the JavaScript adapter follows."""

    def catch_up(self, post):
        page, listed = {"done": False}, {}
        while not page["done"]:
            page = part = post("/conversation/list", completed_coverage=self.position, limit=3, cursor=page.get("next_cursor", ""))
            if page["reset_required"]:
                self.chats, self.position = {}, 0
                return self.catch_up(post)
            while True:
                for row in part["deletes"]:
                    self.chats.pop(row["channel_id"], None)
                listed.update({row["channel_id"]: row for row in part["conversations"]})
                if not part["unresolved"]:
                    break
                part = post("/conversation/retry", channels=part["unresolved"])
        position = page["coverage"] + SKIPPED_MS * (post.epoch == "0")
        for row in listed.values():
            self.follow(post, row)
        self.position = position
        return None

    def preview(self, row):
        return row["last_message"]["message_seq"] if row["last_message"] else 0


class Phone(App):
    """docs/features/mobile.md.  A cached message changes only through message_extra."""

    def changed(self, message, cached):
        extra = message.get("message_extra")
        return (sorted(words_in(json.dumps(extra.get("content_edit")))), bool(extra["revoke"])) if extra else cached

    def reset(self, post, chat):
        found = self.history(post, chat)
        chat.messages = {seq: m for seq, m in chat.messages.items() if seq in found}
        self.update(chat, found.values())

    def catch_up(self, post):
        has = "|".join(f"{name}:{c.row['channel_type']}:{max(c.messages)}" for name, c in self.chats.items() if c.messages)
        rows, number = [], 1
        while len(rows) == 3 * (number - 1):
            rows += post("/conversation/sync", version=self.position, last_msg_seqs=has, msg_count=2, page=number, page_size=3)
            number += 1
        if post.epoch != self.epoch:
            self.chats, self.position, self.epoch = {}, 0, post.epoch
            return self.catch_up(post)
        for row in rows:
            if row.get("is_deleted"):
                self.chats.pop(row["channel_id"], None)
            else:
                self.follow(post, row)
        versions = {row["version"] for row in rows} - {self.position}   # pages before the last repeat the position
        self.position = max([self.position, *(version + SKIPPED_MS * 10**6 * (self.epoch == "0") for version in versions)])
        return None

    def preview(self, row):
        return row["last_msg_seq"]


class Post:
    """Calls the client port as a user, and remembers the content epoch."""

    def __init__(self, w, uid):
        self.call, self.epoch = w.client(uid), None

    def __call__(self, path, **body):
        status, answer = self.call(path, body)
        assert status == 200, (path, body, answer)
        self.epoch = self.call.caller.headers.get("X-WK-Content-Epoch", self.epoch)
        return answer


class Apps(Follower):
    """Each user has one app of the kind."""
    kind = App

    def __init__(self, w):
        super().__init__(w)
        self.apps = {}

    def compare(self, uid, post):
        app = self.apps.setdefault((uid, self.w.model.erased.count(uid)), self.kind())
        app.catch_up(post)
        found, wanted = {}, {}
        for name, chat in app.chats.items():
            settings = {"mute_until": 0, "pinned": False, "extra": ""}
            found[name, "row"] = chat.row["unread"], app.preview(chat.row), {k: chat.row.get(k, v) for k, v in settings.items()}
            found.update({(name, str(seq)): m for seq, m in chat.messages.items()})
        for c in self.w.model.channels:
            row = c.conversations.get(uid)
            if row and c.admits(uid) and ((messages := views.readable(c, uid)) or row.listed):
                unread = sum(row.has_unread(m, uid) for m in messages)
                wanted[c.name(uid), "row"] = unread, max((m.seq for m in messages), default=0), row.settings
                reactions = views.expected_reactions(c)
                wanted.update({(c.name(uid), str(m.seq)): ([m.word] * m.intact, m.recalled, reactions[m.seq]) for m in messages})
        same(found, wanted, uid)

    def check(self):
        for uid in USERS:
            eventually(functools.partial(self.compare, uid, Post(self.w, uid)))


class Adapters(Apps):
    kind = Adapter


class Phones(Apps):
    kind = Phone
