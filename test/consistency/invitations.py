"""Invitations and the owner's choice of history: their actions and their views."""
import re
import time
from dataclasses import replace

from actions import action
from model import ADMIN, USERS, Invitation
from views import view
from world import eventually, same

SITUATIONS = ["/group/invite succeeds", "/group/invite forbidden", "/group/settings succeeds", "/group/settings forbidden",
              "/group/join channel_not_accessible", "/group/join approval_required", "/group/join group_full",
              "a code is replaced", "a code is ended", "a code expires", "a join", "a repeated join", "a banned user has the code"]


def owned_group(w):
    return w.pick(c for c in w.model.groups if c.owned)


def inviting_group(w):
    return w.pick(c for c in w.model.groups if c.invitation)


def actor(w, c):
    """Usually the owner or an admin."""
    return w.pick([*USERS, *sorted(uid for uid in c.roles if c.role(uid) >= ADMIN) * 6])


def request(w, c, uid, **fields):
    """Calls /group/invite as a user, or as the back-end for None."""
    if not uid:
        return w.change("/group/invite", {"channel_id": c.id, **fields})
    return w.attempt("/group/invite", {"channel_id": c.id, "login_uid": uid, **fields}, {
        "channel_not_accessible": not c.admits(uid),
        "forbidden": c.role(uid) < ADMIN or uid in c.silenced or uid in w.model.muted})


def make(w, c, uid, expires_at=0, approval=False):
    if answer := request(w, c, uid, expires_at=expires_at, approval=approval):
        assert re.fullmatch("[0-9a-f]{32}", answer["code"]), answer
        assert all(answer["code"] != earlier.code for earlier in w.model.invitations), answer
        w.reach("a code is replaced", c.invitation)
        c.invitation = Invitation(c.id, answer["code"], expires_at, approval)
        w.model.invitations.append(c.invitation)


def await_expiry(invitation):
    """The model ends a short-lived invitation at once.  The others last for a day or for ever."""
    if 0 < (left := invitation.expires_at + 0.1 - time.time()) < 60:
        time.sleep(left)


def join_with(w, invitation, uid, full=False):
    c = w.model.channel(invitation.channel_id)
    valid, new = c.accepts(invitation, uid), uid not in c.members
    await_expiry(invitation)
    if w.attempt("/group/join", {"channel_id": c.id, "login_uid": uid, "code": invitation.code}, {
            "channel_not_accessible": not valid, "forbidden": uid in w.model.muted,
            "approval_required": valid and new and invitation.approval, "group_full": valid and new and full}):
        w.reach("a join" if new else "a repeated join")
        if new:
            c.members[uid] = c.last
            c.follow_membership()
            w.model.joins.add((c.id, uid))


@action(5)
def invite(w):
    c = owned_group(w)
    make(w, c, actor(w, c), w.pick([0, int(time.time()) + 86400]), approval=w.random.random() < 0.4)


@action(1)
def invite_briefly(w):
    """A request that is delayed beyond the expiry is refused, and is made again with a later time."""
    c = owned_group(w)
    eventually(lambda: make(w, c, None, int(time.time()) + 2))
    c.invitation = None
    w.reach("a code expires")


@action(1)
def end_invitation(w):
    c = inviting_group(w)
    if request(w, c, actor(w, c), on=False):
        c.invitation = None
        w.reach("a code is ended")


def outsider(w, c):
    """A user who is not in the group.  If there is none, a member leaves, or is removed if they cannot."""
    uid = w.pick([uid for uid in USERS if uid not in c.members] or USERS)
    if c.admits(uid):
        w.change("/group/leave", {"channel_id": c.id, "login_uid": uid}, None)      # A repeat of it is refused.
        del c.members[uid]
    elif uid in c.members:
        w.change("/channel/subscriber_remove", {**c.named(), "subscribers": [uid]})
        c.remove(uid)
    c.follow_membership()
    return uid


@action(3)
def join_by_invitation(w):
    c = inviting_group(w)
    uid = outsider(w, c)
    for _ in range(2):      # a repeat changes nothing
        join_with(w, c.invitation, uid)


@action(1)
def join_full_group(w):
    c = inviting_group(w)
    uid = outsider(w, c)
    w.change("/group/settings", {"channel_id": c.id, "max_members": len(c.members)})
    join_with(w, c.invitation, uid, full=True)
    w.change("/group/settings", {"channel_id": c.id, "max_members": 1000})


@action(2)
def join_with_any_code(w):
    """Mostly one that has ended, one of another group, or one with a wrong digit."""
    known = w.pick(w.model.invitations)
    wrong = [replace(known, channel_id=w.pick(w.model.groups).id),
             replace(known, code=known.code[:-1] + ("1" if known.code[-1] == "0" else "0"))]
    join_with(w, w.pick([known, known, *wrong]), w.pick(USERS))


@action(2)
def choose_history(w):
    c = owned_group(w)
    uid, history = actor(w, c), "all" if c.history == "joined" else "joined"
    if w.attempt("/group/settings", {"channel_id": c.id, "login_uid": uid, "history": history},
                 {"channel_not_accessible": not c.admits(uid), "forbidden": uid != c.owner or uid in w.model.muted}):
        c.history = history


def history_of(c):
    return "joined" if c.history == "joined" else "all"


@view
def group_previews(w):
    """Everybody tries each valid code, and one user each that has ended.  All refusals are alike."""
    clients = {uid: w.client(uid) for uid in USERS}
    refusal = clients[USERS[0]]("/group/preview", {"channel_id": "unknown", "code": "0" * 32})
    assert (refusal[0], refusal[1]["code"]) == (403, "channel_not_accessible"), refusal
    for invitation in w.model.invitations:
        c = w.model.channel(invitation.channel_id)
        preview = {"profile": {"name": "", "avatar": "", "extra": ""}, "member_count": len(c.members), "history": history_of(c),
                   "approval": invitation.approval, **({"owner": c.owner} if invitation.approval else {})}
        users = USERS if invitation == c.invitation else USERS[:1]
        await_expiry(invitation)
        w.reach("a banned user has the code", invitation == c.invitation and c.denied)
        same({uid: clients[uid]("/group/preview", {"channel_id": c.id, "code": invitation.code}) for uid in users},
             {uid: (200, preview) if c.accepts(invitation, uid) else refusal for uid in users}, invitation)


@view
def joining(w):
    for invitation in w.model.invitations:
        await_expiry(invitation)
    for c in w.model.groups:
        invitation = c.invitation and {key: getattr(c.invitation, key) for key in ("code", "expires_at", "approval")}
        for uid in filter(c.admits, USERS):
            info = w.ok("/group/info", {"channel_id": c.id, "login_uid": uid, "include": ["joining"]})
            same({key: info.get(key) for key in ("history", "invite")},
                 {"history": history_of(c), "invite": invitation if c.may_add(uid) else None}, f"{uid} in {c.id}")


@view
def logs(w):
    for node in w.nodes:
        for path in [node.root / "out.log", *(node.root / "logs").glob("*")]:
            w.assert_no_code(path.read_text(errors="replace"), path)
