"""What the server should hold, as plain data.  No I/O."""
import re
import zlib
from dataclasses import dataclass, field

USERS = ["ann", "ben", "cat", "dan"]
WATCHER = "watcher"     # in every group from its start; never sends and never acknowledges a RECV
PERSON, GROUP = 1, 2
MEMBER, ADMIN, OWNER = 1, 2, 3
REPLY_TOPIC = r"re:([1-9][0-9]*)"
MENTIONS = [{}, {}, {"mention": {"all": 1}}, *({"mention": {"uids": USERS[i:i + 2]}} for i in range(3))]


def mention_of(word):
    """Part of the payload with this word, so an edit changes it too."""
    return MENTIONS[zlib.crc32(word.encode()) % len(MENTIONS)]


@dataclass(eq=False)
class Message:
    channel: "Channel"
    seq: int
    id: str
    sender: str
    request: dict           # the body of its send
    word: str
    counts: bool            # as unread
    version: int = 0
    recalled: bool = False
    gone: str = ""          # deleted, trimmed, expired or erased
    streaming: bool = False
    pinned: bool = False    # by the last request; the pin counts only while the message is intact
    answer: list = field(default_factory=list)      # the words of its stream
    reactions: set = field(default_factory=set)     # (emoji, uid)

    @property
    def number(self):
        return self.request["client_msg_no"]

    @property
    def namesakes(self):
        return [m for m in self.channel.messages if m.number == self.number and m is not self]

    @property
    def is_stream(self):
        return "is_stream" in self.request

    @property
    def topic(self):
        return self.request.get("topic", "")

    @property
    def root(self):
        """The message to which this one replies, if any."""
        named = re.fullmatch(REPLY_TOPIC, self.topic)
        return self.channel.messages[int(named[1]) - 1] if named and int(named[1]) < self.seq else None

    @property
    def replies(self):
        return [m for m in self.channel.live if m.root is self]

    @property
    def is_quiet(self):
        return not self.request["header"]["red_dot"]

    @property
    def intact(self):
        return not self.gone and not self.recalled

    @property
    def words(self):
        """What a reader must see.  Pieces of a running stream are optional."""
        return sorted([self.word, *([] if self.streaming else self.answer)]) if self.intact else []

    @property
    def state(self):
        return self.words, self.version, self.recalled


@dataclass
class Conversation:
    read: int = 0
    deleted: int = 0
    hidden: bool = False    # deleted, and not cleared since
    listed: bool = False    # even without a message
    settings: dict = field(default_factory=lambda: {"mute_until": 0, "pinned": False, "extra": ""})
    forced: int = 0         # the last message when the user marked it as unread; own ones up to there count

    def has_unread(self, message, uid):
        return message.seq > self.read and message.counts and (message.sender != uid or message.seq <= self.forced)


@dataclass(frozen=True)
class Invitation:
    channel_id: str
    code: str
    expires_at: int
    approval: bool


@dataclass(eq=False)
class Channel:
    id: str
    type: int
    members: dict = field(default_factory=dict)     # uid: the last sequence number before joining
    denied: set = field(default_factory=set)
    disbanded: bool = False
    history: str = "default"
    messages: list = field(default_factory=list)
    reads: dict = field(default_factory=dict)
    conversations: dict = field(default_factory=dict)
    suspended: dict = field(default_factory=dict)   # the conversations of denied members
    erased_through: dict = field(default_factory=dict)  # in a direct chat, uid: the last sequence number at their erasure
    owned: bool = False
    roles: dict = field(default_factory=dict)
    seniority: list = field(default_factory=list)
    silenced: set = field(default_factory=set)      # muted here, also after leaving
    barred: set = field(default_factory=set)        # Model.muted itself, once there is an owner
    settings: dict = field(default_factory=lambda: {"who_adds": "admins", "who_sends": "all"})
    invitation: Invitation | None = None            # the valid one
    uninvited: set = field(default_factory=set)     # (invitation, uid) for each member whom somebody has removed

    @property
    def owner(self):
        return next((uid for uid, role in self.roles.items() if role == OWNER), "")

    def role(self, uid):
        return self.roles.get(uid, MEMBER)

    def appoint(self, uid, role):
        if role == OWNER:
            self.owned, self.roles = True, {other: min(had, ADMIN) for other, had in self.roles.items()}
            self.silenced.discard(uid)
        self.roles[uid] = role

    def hand_over(self):
        self.seniority = [uid for uid in self.seniority if uid in self.members] + sorted({*self.members} - {*self.seniority})
        self.roles = {uid: role for uid, role in self.roles.items() if uid in self.members}
        if self.owned and self.members:
            self.appoint(max((uid for uid in self.seniority if uid not in self.denied),
                             key=lambda uid: (uid == self.owner, uid not in self.silenced | self.barred, self.role(uid))), OWNER)

    def silences(self, uid):
        return uid in self.silenced or (self.settings["who_sends"] == "admins" and self.role(uid) < ADMIN)

    def may_add(self, uid):
        return (self.owned and self.admits(uid) and uid not in self.silenced | self.barred
                and (self.role(uid) >= ADMIN or self.settings["who_adds"] == "all"))

    def accepts(self, invitation, uid):
        return (invitation == self.invitation and uid not in self.denied and not self.disbanded
                and (uid in self.members or (invitation, uid) not in self.uninvited))

    def remove(self, uid):
        if self.members.pop(uid, None) is not None and self.invitation:
            self.uninvited.add((self.invitation, uid))

    @property
    def last(self):
        return len(self.messages)

    @property
    def live(self):
        return [m for m in self.messages if not m.gone]

    @property
    def pins(self):
        return [m for m in self.messages if m.pinned and m.intact]

    @property
    def reader(self):
        return WATCHER if self.type == GROUP else min(self.members)

    def name(self, uid):
        return self.id if self.type == GROUP else min(set(self.members) - {uid})

    def address(self, uid=None):
        uid = uid or self.reader
        return {"login_uid": uid, "enforce": False, **self.named(uid)}

    def named(self, uid=None):
        """For the routes that take no login_uid."""
        return {"channel_id": self.name(uid or self.reader), "channel_type": self.type}

    def admits(self, uid):
        return uid in self.members and uid not in self.denied and not self.disbanded

    def shown(self, uid):
        """The messages of the user's conversation."""
        return [m for m in self.live if uid in self.conversations and m.seq > self.cleared(uid)]

    def cleared(self, uid):
        """The last sequence number that the user has cleared or deleted, or that an erasure has hidden from them."""
        return max(self.conversations.get(uid, Conversation()).deleted, self.erased_through.get(uid, 0))

    def pins_for(self, uid):
        """The position at which the user joined hides no pin."""
        return [m for m in self.pins if m.seq > self.cleared(uid)]

    def lists(self, uid):
        return self.shown(uid) or (uid in self.conversations and self.conversations[uid].listed)

    def notifies(self, uid, message):
        row = self.conversations.get(uid, Conversation())
        named = uid in mention_of(message.word).get("mention", {}).get("uids", [])
        return (message.intact and self.admits(uid) and uid != message.sender and (named or not row.settings["mute_until"])
                and not message.is_quiet and not message.streaming and message.seq > max(row.read, row.deleted))

    def unread(self, uid, enforce=False):
        return sum(self.conversations[uid].has_unread(m, uid)
                   and (not enforce or (self.admits(uid) and not self.hides(m, uid))) for m in self.shown(uid))

    def mention(self, uid):
        unread = (m for m in self.shown(uid) if m.seq > self.conversations[uid].read and m.counts and m.intact)
        return next((m.seq for m in unread if m.sender != uid and (named := mention_of(m.word).get("mention"))
                     and uid in named.get("uids", [uid])), None)

    def hides(self, message, uid):
        return message.seq <= self.erased_through.get(uid, 0) or (self.history == "joined" and message.seq <= self.members[uid])

    def searchable(self, uid):
        return [m for m in self.shown(uid) if self.admits(uid) and m.intact and not self.hides(m, uid)]

    def follow_membership(self):
        self.hand_over()
        for row in self.suspended.values():
            row.read = self.last
        rows = self.conversations | self.suspended
        self.conversations = {uid: rows.get(uid, Conversation(read=self.last, listed=self.owned))
                              for uid in self.members if uid not in self.denied}
        self.suspended = {uid: row for uid, row in rows.items() if uid in self.members and uid in self.denied}
        self.reads = {uid: seq for uid, seq in self.reads.items() if uid in self.members}

    def append(self, message):
        if self.type == PERSON:
            self.follow_membership()
        self.messages.append(message)
        if message.request.get("enforce") and not message.request.get("keep_unread") and not re.fullmatch(REPLY_TOPIC, message.topic):
            self.conversations[message.sender].read = self.last


@dataclass
class Model:
    channels: list = field(default_factory=list)
    muted: set = field(default_factory=set)
    erased: list = field(default_factory=list)
    names: dict = field(default_factory=dict)
    tokens: dict = field(default_factory=dict)      # push token, which is also the device id: uid
    invitations: list = field(default_factory=list)     # also those that have ended
    joins: set = field(default_factory=set)         # (channel id, uid) of those who joined with a code

    @property
    def messages(self):
        return [m for channel in self.channels for m in channel.messages]

    @property
    def groups(self):
        return [c for c in self.channels if c.type == GROUP and not c.disbanded]

    def channel(self, name):
        return next(c for c in self.channels if c.id == name)

    def may_send(self, uid, channel):
        return channel.admits(uid) and uid not in self.muted and not channel.silences(uid)

    def may_react(self, uid, message):
        return self.may_send(uid, message.channel) and message.intact and not message.channel.hides(message, uid)

    def sign_out(self, uid):
        self.tokens = {token: owner for token, owner in self.tokens.items() if owner != uid}

    def erase(self, uid):
        """The groups' bans and mutes of the uid stay."""
        self.sign_out(uid)
        self.erased.append(uid)
        self.names.pop(uid, None)
        self.joins = {join for join in self.joins if join[1] != uid}
        for channel in self.channels:
            channel.conversations.pop(uid, None)
            channel.suspended.pop(uid, None)
            channel.reads.pop(uid, None)
            if channel.type == GROUP:
                channel.remove(uid)
                channel.hand_over()
            elif uid in channel.members:
                channel.erased_through[uid] = channel.last
        for message in self.messages:
            message.reactions = {r for r in message.reactions if r[1] != uid}
            if message.sender == uid:
                message.gone = "erased"
