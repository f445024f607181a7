"""Threads: replies to every kind of root, and the views that must add up to each reader's plain history."""
import itertools

import actions
import views
from actions import action
from model import USERS
from views import view
from world import eventually, same

SITUATIONS = [*(f"a {part} is {state}" for part in ("root", "reply")
                for state in ("recalled", "deleted", "trimmed", "expired", "erased")),
              "a reply is edited", "a root is a reply", "a root is a stream", "a reply is a stream", "a root is pinned",
              "a root is from before the join", "a root is cleared", "a topic names no root"]


def sender(w, c):
    return w.pick(uid for uid in USERS if w.model.may_send(uid, c))


def reply_to(w, root, kinds=(actions.post,)):
    return w.pick(kinds)(w, root.channel, sender(w, root.channel), topic=f"re:{root.seq}")


@action(7)
def reply(w):
    reply_to(w, actions.target(w), [actions.post] * 4 + [actions.begin, actions.post_expiring])


@action(2)
def reply_to_reply(w):
    reply_to(w, actions.target(w, lambda m: m.root))


@action(2)
def reply_to_removed(w):
    reply_to(w, w.pick(m for m in w.model.messages if not m.intact and not m.channel.disbanded))


@action(2)
def reply_to_hidden(w):
    """At least one member cannot see the root."""
    reply_to(w, actions.target(w, lambda m: any(m not in visible for _, _, visible in views.readers(m.channel))))


@action(1)
def send_with_other_topic(w):
    """Among them are the message's own number and the next one."""
    c, uid = actions.speaker(w)
    actions.post(w, c, uid, topic=w.pick([f"re:{c.last + 1}", f"re:{c.last + 2}", "re:0", "re:01", "re:1x", "RE:1", "news"]))


def note_situations(w, c):
    for m in c.messages:
        w.reach("a topic names no root", m.topic and not m.root)
        if not m.root:
            continue
        w.reach(f"a reply is {m.gone or ('recalled' if m.recalled else 'edited')}", m.gone or m.version)
        if m.gone:
            continue
        w.reach(f"a root is {m.root.gone or 'recalled'}", not m.root.intact)
        w.reach("a root is a reply", m.root.root and not m.root.gone)
        w.reach("a root is a stream", m.root.is_stream and m.root.intact)
        w.reach("a root is pinned", m.root in c.pins)
        w.reach("a reply is a stream", m.is_stream)
        for uid, _, visible in views.readers(c):
            if uid and m in visible and not m.root.gone and m.root not in visible:
                w.reach("a root is from before the join" if c.hides(m.root, uid) else "a root is cleared")


def walk(w, c, address, visible, paging):
    """Reads the main view and every thread that it leads to, and compares each with the model."""
    what = f"{address}, up and limit {paging}"
    reached = views.read_view(w, {**address, "view": "main"}, *paging)
    views.same_rows(w, reached, [m for m in visible if m.root not in visible], visible, f"main view of {what}")
    for row in reached:     # it grows, because a reply can be a root
        if "thread" in row:
            root = c.messages[row["message_seq"] - 1]
            replies = views.read_view(w, {**address, "view": "thread", "root_seq": root.seq}, *paging)
            views.same_rows(w, replies, [m for m in root.replies if m in visible], visible, f"thread {root.seq} of {what}")
            reached.extend(replies)
    return sorted(reached, key=lambda row: row["message_seq"])


@view
def main_view_and_threads(w):
    """The readers take turns with the direction and the size of the pages."""
    paging = itertools.cycle([(True, 2), (False, 3), (True, 5), (False, 1), (True, 1), (False, 2), (False, 100)])
    for c in w.model.channels:
        note_situations(w, c)
        for uid, address, visible in views.readers(c) if any(m.topic for m in c.messages) else ():
            plain = w.ok("/channel/messagesync", {**address, "limit": 10000, "include": ["threads", "reactions"]})["messages"]
            same(dict(enumerate(walk(w, c, address, visible, next(paging)))), dict(enumerate(plain)),
                 f"the views of {uid} in {c.id} against the plain history")


@view
def search_by_topic(w):
    def finds(uid, topic):
        answer = w.ok("/plugins/wk.plugin.search/usersearch", {"uid": uid, "payload": {"content": "all"}, "topic": topic, "limit": 1000})
        same({(m["channel_id"], m["message_seq"]): m["topic"] for m in answer["messages"]},
             {(c.name(uid), m.seq): topic for c in w.model.channels for m in c.searchable(uid) if m.topic == topic}, uid)

    for m in [m for m in w.model.messages if m.root and m.intact][-3:]:
        eventually(lambda m=m: finds(m.sender, m.topic))
