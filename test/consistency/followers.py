"""Views with a memory: clients and consumers that keep a copy and fetch only what has changed."""
import collections
import json

import groups
import views
from model import GROUP, USERS
from world import TOKEN, eventually, same, words_in

# isort: split
from feed import Sink
from programs import Mirror, Postgres


class Follower:
    """Created before the servers start."""

    def __init__(self, w):
        self.w = w

    def prepare(self):
        """Runs before the actions of each round."""

    def glance(self):
        """Runs after each action."""

    def check(self):
        raise NotImplementedError


class UpdateCursors(Follower):
    def __init__(self, w):
        super().__init__(w)
        self.cursors, self.copies = collections.defaultdict(str), collections.defaultdict(dict)

    def catch_up(self, channel, copy):
        page = {"more": True}
        while page["more"]:
            page = self.w.ok("/channel/messageupdates", {**channel.address(), "update_cursor": self.cursors[channel],
                                                         "limit": 3, "include": ["reactions", "deletions", "streams"]})
            self.cursors[channel] = page["next_update_cursor"]
            if page["reset_required"]:
                copy.clear()
            copy.update({int(m["message_seq"]): m for m in page["updates"] if int(m["message_seq"]) in copy})
            for seq in list(copy):
                if seq <= int(page.get("deleted_to_seq", 0)) or str(seq) in page.get("deleted", []):
                    del copy[seq]
        newer = views.read_history(self.w, channel, max(copy, default=0) + 1, include=["reactions"])
        copy.update({m["message_seq"]: m for m in newer})

    def check(self):
        eventually(self.compare)    # an expiry is reported when retention removes the message

    def compare(self):
        for channel in self.w.model.channels:
            if not channel.disbanded:
                copy = self.copies[channel]
                self.catch_up(channel, copy)
                # The cursor is always a user's, so it tells nothing of the messages from before their erasure.
                hidden_to = channel.erased_through.get(channel.reader, 0)
                copy = {seq: m for seq, m in copy.items() if seq > hidden_to}
                live = [m for m in channel.live if m.seq > hidden_to]
                same(views.states(self.w, copy.values()), views.expected(live), channel.id)
                same({seq: views.reactions_of(m) for seq, m in copy.items()},
                     {seq: found for seq, found in views.expected_reactions(channel).items() if seq > hidden_to},
                     f"reactions in {channel.id}")


class ConversationLists(Follower):
    def __init__(self, w):
        super().__init__(w)
        self.copies, self.coverage = collections.defaultdict(dict), collections.defaultdict(int)

    def check(self):
        for uid in USERS:
            account = uid, self.w.model.erased.count(uid)     # who signs up again has a new client
            self.coverage[account] = views.refresh_list(self.w, uid, self.copies[account], self.coverage[account])


def expected_rows(model):
    rows = {}
    for c in model.channels:
        rows.update({("message", c.id, str(m.seq)): m.state for m in c.live})
        rows.update({("reaction", c.id, str(m.seq), *r): True for m in c.live for r in m.reactions})
        rows.update({("read", c.id, uid): seq for uid, seq in c.reads.items()})
        rows.update({("member", c.id, "subscriber", uid): True for uid in c.members if c.type == GROUP})
        rows.update({("member", c.id, "deny", uid): True for uid in c.denied})
    return rows


class CheckedSink(Sink):
    """Also looks at the records that a later one replaces."""

    def __init__(self, w, limit=0):
        super().__init__(w.server, limit)
        self.w = w

    def apply(self, change):
        self.w.assert_no_code(json.dumps(change), "the feed")
        super().apply(change)


class Feed(Follower):
    """One consumer follows from the start, and a new one copies in each round."""
    sink = None

    def prepare(self):
        self.sink = self.sink or CheckedSink(self.w, limit=20).drain()

    def compare(self, sink, what):
        values = {"message": self.w.state, "read": lambda row: int(row["read_seq"]), "reaction": bool, "member": bool}
        same({key: values[key[0]](row) for key, row in sink.drain().rows.items() if key[0] != "channel"},
             expected_rows(self.w.model), what)
        for c in self.w.model.groups:
            rows = {uid: sink.rows["member", c.id, "subscriber", uid] for uid in c.members}
            same({uid: (row.get("role", "member"), row.get("mute_until", 0)) for uid, row in rows.items()},
                 groups.expected_state(c)[0], f"{what} roles in {c.id}")
            assert sink.rows["channel", c.id].get("owner", "") == c.owner, f"{what} owner of {c.id}"
        same({key[1]: row["pins"] for key, row in sink.rows.items() if key[0] == "channel" and "pins" in row},
             {c.id: [str(m.seq) for m in c.pins] for c in self.w.model.channels if c.pins}, f"{what} pins")
        same({key[1:]: row.get("topic", "") for key, row in sink.rows.items() if key[0] == "message"},
             {(c.id, str(m.seq)): m.topic for c in self.w.model.channels for m in c.live}, f"{what} topics")
        names = words_in([row for key, row in sink.rows.items() if key[0] == "channel"])
        assert names == {*self.w.model.names.values()}, f"{what} names: {names}"

    def check(self):
        eventually(lambda: self.compare(self.sink, "followed"))
        eventually(lambda: self.compare(CheckedSink(self.w), "copied"))


class MirrorTables(Follower):
    mirror = None

    def prepare(self):
        if not self.mirror:
            self.database = Postgres()
            self.w.case.addCleanup(self.database.close)
            self.mirror = Mirror(self.database, self.w.nodes, "--jobs=1", token=TOKEN)
            self.w.case.addCleanup(self.mirror.close)
            self.check()

    def compare(self):
        assert self.mirror.process.poll() is None, self.mirror.output()
        rows = {}
        for kind, key, value, convert in (
                ("message", "message_seq::text", "json_build_object('payload', wkim.as_text(payload), 'stream', event_meta, "
                                                 "'version', version, 'revoke', recalled)", self.w.state),
                ("reaction", "message_seq::text, wkim.as_text(emoji), wkim.as_text(uid)", "true", bool),
                ("read", "wkim.as_text(uid)", "message_seq", int),
                ("member", "wkim.as_text(list), wkim.as_text(uid)", "true", bool)):
            found = self.database.rows(f"SELECT ARRAY[wkim.as_text(channel_id), {key}] k, {value} v FROM wkim.{kind}s")
            rows.update({(kind, *k): convert(v) for k, v in found})
        same(rows, expected_rows(self.w.model), "tables")

    def check(self):
        eventually(self.compare)
