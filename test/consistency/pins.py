"""Pinned messages: their actions, their view, and clients that follow them with the update cursor."""
import itertools
from dataclasses import dataclass, field

import actions
import views
from actions import action
from followers import Follower
from model import ADMIN, GROUP, USERS
from views import view
from world import eventually, same

SITUATIONS = ["/message/pin succeeds", "/message/pin forbidden", "/message/pin channel_not_accessible",
              "/message/pin message_not_found", "an unpin", "a pin from before the join", "a cleared pin",
              "a pin in a direct chat", "a pinned stream", "a pin is edited", "a pin is recalled", "a pin is deleted",
              "a pin is trimmed", "a pin is expired", "a pin is erased"]


def refusals(w, message, uid, on):
    c = message.channel
    hidden = uid in c.members and (message.seq <= c.cleared(uid) or (on and c.hides(message, uid)))
    return {"channel_not_accessible": uid and not w.model.may_send(uid, c),
            "forbidden": uid and c.type == GROUP and c.role(uid) < ADMIN,
            "message_not_found": message.gone or hidden, "message_not_updatable": on and message.recalled}


def request(message, uid, on):
    c = message.channel
    return {**(c.address(uid) if uid else {"channel_id": c.id, "channel_type": c.type}), "message_id": message.id, "on": on}


def set_pin(w, message, uid, on):
    """As a user, or as the back-end for None."""
    if w.attempt("/message/pin", request(message, uid, on), refusals(w, message, uid, on)):
        w.reach("an unpin", message.pinned and not on)
        message.pinned = on


def pinner(w, c):
    """Usually somebody who has the role for it."""
    return w.pick([None, *(uid for uid in USERS if uid in c.members and (c.type != GROUP or c.role(uid) >= ADMIN))] * 2 + [None])


@action(6)
def pin(w):
    message = actions.target(w, lambda m: not m.pinned)
    set_pin(w, message, pinner(w, message.channel), on=True)


@action(2)
def unpin(w):
    message = actions.target(w, lambda m: m.pinned)
    set_pin(w, message, pinner(w, message.channel), on=False)


@action(4)
def pin_anything(w):
    """Every user tries, so most are refused.  An expiring message may still exist, so its answer is not known."""
    known = [m for m in w.model.messages if m.gone != "expired" and not m.channel.disbanded]
    message = w.pick([*known, *[m for m in known if m.pinned or not m.intact] * 2])
    on = w.pick([True, True, False])
    for uid in USERS if message.channel.type == GROUP else message.channel.members:
        set_pin(w, message, uid, on)


@action(1)
def pin_expiring(w):
    """It also gets a reply.  On a slow machine the message can expire before the pin, which leads to the same state."""
    message = actions.post_expiring(w, *actions.speaker(w), seconds=2)
    answer = w.change("/message/pin", request(message, None, on=True), None)
    assert answer["status"] == 200 or answer["code"] == "message_not_found", answer
    message.pinned = True
    actions.post(w, message.channel, message.sender, topic=f"re:{message.seq}")


def note_situations(w, c):
    for m in c.messages:
        if m.pinned:
            w.reach(f"a pin is {m.gone or ('recalled' if m.recalled else 'edited')}", m.gone or m.version)
    for m, uid in itertools.product(c.pins, filter(c.admits, USERS)):
        w.reach("a pin from before the join", c.hides(m, uid) and m in c.pins_for(uid))
        w.reach("a cleared pin", m not in c.pins_for(uid))
        w.reach("a pin in a direct chat", c.type != GROUP)
        w.reach("a pinned stream", m.is_stream)


@view
def pinned(w):
    paging = itertools.cycle([(True, 1), (False, 1), (False, 20)])
    for c in w.model.channels:
        note_situations(w, c)
        for uid, address, visible in views.readers(c):
            found = views.read_view(w, {**address, "view": "pinned"}, *next(paging))
            views.same_rows(w, found, c.pins_for(uid), visible, f"{uid} in {c.id}")
        for uid in [uid for uid in USERS if c.pins and c.type == GROUP and not c.admits(uid)]:
            status, _ = w.call("/channel/messagesync", {**c.address(uid), "enforce": True, "view": "pinned"})
            assert status == 403, f"{uid} gets {status} in {c.id}"


@dataclass
class Client:
    reactions: bool     # whether it asks for them and shows them; the server reports pins in another way then
    cursor: str = ""
    pins: list = field(default_factory=list)


class PinCursors(Follower):
    """Each reader has a client that reads the pins only when the update cursor says pins_changed.  It catches up after
    every action that touches a pin, because a later change would hide a missing report."""

    def __init__(self, w):
        super().__init__(w)
        self.clients, self.seen = {}, {}

    def catch_up(self, c, uid):
        """Returns the client and whether it was told of a change.  A client starts anew after a clear of its own."""
        client = self.clients.setdefault((c, uid, c.cleared(uid)), Client(reactions=uid in USERS[::2]))
        address, page, changed = {**c.address(uid), "enforce": True}, {"more": True}, False
        while page["more"]:
            page = self.w.ok("/channel/messageupdates", {**address, "update_cursor": client.cursor, "limit": 3,
                                                         "include": ["pins", "deletions", *["reactions"] * client.reactions]})
            client.cursor, changed = page["next_update_cursor"], changed or page["pins_changed"]
        if changed:
            client.pins = views.read_view(self.w, {**address, "view": "pinned"})
        return client, changed

    def compare(self, c, ignored=()):
        for uid in filter(c.admits, USERS):
            client, _ = self.catch_up(c, uid)
            same({m["message_seq"]: (self.w.state(m), client.reactions and views.reactions_of(m))
                  for m in client.pins if m["message_seq"] not in ignored},
                 {m.seq: (m.state, client.reactions and views.reaction_counts(m)) for m in c.pins_for(uid)},
                 f"pins of {uid} in {c.id}")

    def glance(self):
        for c in self.w.model.channels:
            state = [(m.seq, m.state, m.gone, sorted(m.reactions)) for m in c.messages if m.pinned]
            if state != self.seen.get(c, []):
                self.seen[c] = state
                self.compare(c, ignored={m.seq for m in c.messages if m.gone == "expired"})

    def check(self):
        def current_and_quiet(c):
            self.compare(c)
            assert not any(self.catch_up(c, uid)[1] for uid in filter(c.admits, USERS)), f"pins_changed stays true in {c.id}"

        for c in self.seen:
            eventually(lambda c=c: current_and_quiet(c))    # an expiry is reported when retention removes the message
