"""Views without a memory: each reads the server in one way and compares the result with the model."""
import itertools
from urllib.parse import urlencode

from model import GROUP, USERS, WATCHER
from world import eventually, same

VIEWS = []


def view(function):
    VIEWS.append(function)
    return function


def states(w, messages):
    return {int(m["message_seq"]): w.state(m) for m in messages}


def expected(messages):
    return {m.seq: m.state for m in messages}


def read_history(w, channel, start=1, **more):
    found = []
    while page := w.ok("/channel/messagesync", {**channel.address(), "pull_mode": 1, "limit": 20,
                                                "start_message_seq": start, **more})["messages"]:
        found += page
        start = page[-1]["message_seq"] + 1
    return found


def read_view(w, request, up=True, limit=20):
    """All pages of a view of the history, read in one direction and returned in ascending order."""
    found, start = [], int(up)
    while True:
        page = w.ok("/channel/messagesync", {**request, "start_message_seq": start, "pull_mode": int(up), "limit": limit,
                                             "include": ["threads", "reactions"]})
        found = found + page["messages"] if up else page["messages"] + found
        seqs = [m["message_seq"] for m in found]
        assert len(page["messages"]) <= limit and seqs == sorted(set(seqs)), f"{request} gives {seqs}"
        if not page["more"]:
            return found
        assert page["messages"], f"{request} has an empty page at {start}"      # no channel here has 1,000 replies
        start = page["through_seq"] + (1 if up else -1)


def same_rows(w, found, messages, visible, what):
    """Compares the result of read_view with `messages`.  Their threads count only what is in `visible`."""
    def thread(root):
        seqs = [m.seq for m in root.replies if m in visible]
        return {"count": len(seqs), "last_seq": seqs[-1]} if seqs else None

    same({m["message_seq"]: (w.state(m), m.get("topic", ""), m.get("thread"), reactions_of(m)) for m in found},
         {m.seq: (m.state, m.topic, thread(m), reaction_counts(m)) for m in messages}, what)


def readers(channel):
    """The users who may read, each with the fields of their requests and their plain history.  None is the back-end."""
    yield None, channel.address(), channel.live
    for uid in USERS:
        if channel.admits(uid):
            yield uid, {**channel.address(uid), "enforce": True}, readable(channel, uid)


def reactions_of(message):
    return {r["emoji"]: r["count"] for r in message.get("reactions") or []}


def reaction_counts(message):
    return {emoji: sum(e == emoji for e, _ in message.reactions) for emoji, _ in message.reactions}


def expected_reactions(channel):
    return {m.seq: reaction_counts(m) for m in channel.live}


@view
def history(w):
    for channel in w.model.channels:
        found = read_history(w, channel, include=["reactions"])
        same(states(w, found), expected(channel.live), channel.id)
        same({m["message_seq"]: reactions_of(m) for m in found}, expected_reactions(channel), f"reactions in {channel.id}")


def readable(channel, uid):
    visible = channel.shown(uid) if uid in channel.conversations else channel.live
    return [m for m in visible if not channel.hides(m, uid)]


@view
def enforced_history(w):
    for channel in w.model.channels:
        for uid in USERS if channel.type == GROUP else channel.members:
            status, answer = w.call("/channel/messagesync", {**channel.address(uid), "limit": 10000, "enforce": True})
            assert status == (200 if channel.admits(uid) else 403), f"{uid} gets {status} in {channel.id}"
            if status == 200:
                same(states(w, answer["messages"]), expected(readable(channel, uid)), f"{uid} in {channel.id}")


@view
def client_history_and_files(w):
    clients = {uid: w.client(uid) for uid in USERS}
    for channel in w.model.channels:
        users = USERS if channel.type == GROUP else channel.members
        uploads = {uid: clients[uid]("/file/upload", {**channel.address(uid), "size": 1, "content_type": "image/png"})
                   for uid in users}
        files = {uid: answer["file_id"] for uid, (status, answer) in uploads.items() if status == 200}
        same({uid: uid in files for uid in users}, {uid: w.model.may_send(uid, channel) for uid in users}, f"uploads to {channel.id}")
        for uid in users:
            wanted, what = 200 if channel.admits(uid) else 403, f"{uid} in {channel.id}"
            status, answer = clients[uid]("/channel/messagesync", {**channel.address(uid), "limit": 100})
            assert status == wanted, f"{what} gets {status}"
            if status == 200:
                same(states(w, answer["messages"]), expected(readable(channel, uid)[-100:]), what)
            if files:
                status, _ = clients[uid]("/file/links", {**channel.address(uid), "file_ids": list(files.values())})
                assert status == wanted, f"{what} gets {status} for links"


@view
def lookups(w):
    for channel in w.model.channels:
        for selector, keys in (("message_ids", {m: int(m.id) for m in channel.messages}),
                               ("message_seqs", {m: m.seq for m in channel.messages}),
                               ("client_msg_nos", {m: m.number for m in channel.messages if not m.namesakes})):
            if keys:
                found = w.ok("/messages", {**channel.address(), selector: list(keys.values())})["messages"]
                same(states(w, found), expected(m for m in keys if not m.gone), f"{selector} in {channel.id}")


@view
def streams(w):
    for m in w.model.messages:
        if m.is_stream:
            _, answer = w.call("/message/eventsync", {**m.channel.address(m.sender), "from_uid": m.sender,
                                                      "client_msg_no": m.number})
            # The number of a removed message names the others that have it.
            others = {word for other in m.namesakes for word in other.words if m.gone}
            same({m.seq: set(w.words(answer)) - others}, {m.seq: set(m.words) - {m.word}}, m.channel.id)


@view
def receipts(w):
    for channel in w.model.channels:
        if not channel.disbanded:
            reads = w.ok("/channel/reads", channel.address())["reads"]
            admitted = {uid: seq for uid, seq in channel.reads.items() if uid not in channel.denied}
            same({r["uid"]: int(r["message_seq"]) for r in reads}, admitted, channel.id)


def same_mentions(w, uid, rows):
    same({row["channel_id"]: row["mention_seq"] for row in rows if "mention_seq" in row},
         {c.name(uid): c.mention(uid) for c in w.model.channels if c.mention(uid)}, f"mentions of {uid}")


def refresh_list(w, uid, copy, coverage):
    """Updates a client's copy of /conversation/list, compares it, and returns the new coverage."""
    page = {"done": False, "next_cursor": ""}
    while not page["done"]:
        page = w.ok("/conversation/list", {"uid": uid, "completed_coverage": coverage, "cursor": page["next_cursor"],
                                           "limit": 5, "enforce": False})
        if page["reset_required"]:
            copy.clear()
            return refresh_list(w, uid, copy, 0)
        for row in page["deletes"]:
            copy.pop(row["channel_id"], None)
        copy.update({row["channel_id"]: row for row in page["conversations"]})
    same({name: (row["last_message"]["message_seq"], w.state(row["last_message"]), row["unread"])
          for name, row in copy.items() if row.get("last_message")},
         {c.name(uid): (c.live[-1].seq, c.live[-1].state, c.unread(uid)) for c in w.model.channels if c.shown(uid)}, uid)
    same_mentions(w, uid, copy.values())
    settings = {c.name(uid): c.conversations[uid].settings for c in w.model.channels if c.lists(uid)}
    same({name: {key: row[key] for key in settings[name]} for name, row in copy.items() if name in settings}, settings, uid)
    return page["coverage"]


@view
def previews(w):
    for uid in USERS:
        refresh_list(w, uid, {}, 0)


@view
def recents_and_unread(w):
    for uid in USERS:
        rows = w.ok("/conversation/sync", {"uid": uid, "msg_count": 3, "enforce": False})
        same_mentions(w, uid, rows)
        same({row["channel_id"]: (row["unread"], states(w, row["recents"])) for row in rows},
             {c.name(uid): (c.unread(uid), expected(c.shown(uid)[-3:])) for c in w.model.channels if c.lists(uid)}, uid)


@view
def unread_totals(w):
    for uid, enforce in itertools.product(USERS, [False, True]):
        totals = {"total": 0, "muted": 0, "partial": False}
        for c in w.model.channels:
            if uid in c.conversations:
                totals["muted" if c.conversations[uid].settings["mute_until"] else "total"] += c.unread(uid, enforce)
        same(w.ok("/conversations/unread", {"uid": uid, "enforce": enforce}), totals, f"{uid}, enforce {enforce}")


@view
def push_registrations(w):
    def found():
        return {uid: {d["token"] for d in w.ok("/push/devices", {"uid": uid})["devices"]} for uid in USERS}

    owned = {uid: {token for token, owner in w.model.tokens.items() if owner == uid} for uid in USERS}
    eventually(lambda: same(found(), owned, "tokens"))


@view
def search(w):
    def finds(node, uid, word):
        answer = w.ok("/plugins/wk.plugin.search/usersearch", {"uid": uid, "payload": {"content": word}, "limit": 1000}, node)
        found = {(m["channel_id"], m["message_seq"]): set(w.words(m)) for m in answer["messages"]}
        wanted = {(c.name(uid), m.seq): m for c in w.model.channels for m in c.searchable(uid) if word in ("all", *m.words)}
        same(dict.fromkeys(found, "a hit"), dict.fromkeys(wanted, "a hit"), f"{uid} searches {word}")
        for key, words in found.items():
            assert words and words <= set(wanted[key].words), f"{key} has {words}"

    changed = [m for m in w.model.messages if m.version or (m.answer and not m.streaming)][-8:]
    queries = [(uid, "all") for uid in [*USERS, WATCHER]] + [(m.channel.reader, [m.word, *m.words][-1]) for m in changed]
    for node in w.nodes:
        for query in queries:
            eventually(lambda node=node, query=query: finds(node, *query))


@view
def console(w):
    for channel in w.model.channels:
        address = {"channel_id": channel.id, "channel_type": channel.type}
        items = w.ok("/manager/v1/messages?" + urlencode({**address, "limit": 1000}))["items"]
        same({m["message_seq"]: w.state(m)[1:] for m in items}, {m.seq: m.state[1:] for m in channel.live}, channel.id)
        for m in channel.messages[-20:]:
            _, answer = w.call("/manager/v1/message/reveal", {**address, "message_seq": m.seq})
            same({m.seq: w.words(answer)}, {m.seq: m.words}, f"revealed in {channel.id}")
