"""Actions that combine invitations, pins and threads in ways that chance alone would rarely find."""
import actions
import invitations
import pins
import threads
from actions import action
from model import USERS
from world import NotNow


def welcome_to(w, c):
    """Somebody joins between a pinned message and a reply to it."""
    root = actions.post(w, c, threads.sender(w, c))
    pins.set_pin(w, root, None, on=True)
    invitations.make(w, c, None)
    invitations.join_with(w, c.invitation, invitations.outsider(w, c))
    if any(w.model.may_send(uid, c) for uid in USERS):
        threads.reply_to(w, root)


def lively_group(w):
    return w.pick(c for c in w.model.groups if c.owned and any(w.model.may_send(uid, c) for uid in USERS))


@action(1)
def welcome(w):
    """In a group that hides its history, so the newcomer sees the root only as a pin."""
    c = lively_group(w)
    w.change("/group/settings", {"channel_id": c.id, "history": "joined"})
    c.history = "joined"
    welcome_to(w, c)


def fail_over(w):
    """Changes a group just before its leader is killed, and again before that node is back."""
    if w.replicas == 1:
        raise NotNow
    c = lively_group(w)
    w.settle()
    node = w.server.leader_of(c.id)
    welcome_to(w, c)
    replaced = c.invitation
    w.server.lose(node)
    try:
        invitations.join_with(w, replaced, c.owner)
        welcome_to(w, c)
        invitations.join_with(w, replaced, c.owner)
        w.reach("a failover")
    finally:
        actions.come_back(w, node)
        w.server.lost.remove(node)
        w.server.begin_anew()
