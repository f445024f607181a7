"""Roles, mutes and names: their actions and their views.  The rules are in model.py."""
import concurrent.futures
import contextlib
import copy
import http.client
import itertools
import zlib

import actions
from actions import DISRUPTIONS, action
from model import ADMIN, GROUP, MEMBER, OWNER, USERS, WATCHER, Channel
from views import view
from world import SLOTS, NotNow, same

# isort: split
import wkproto

ROLES = {MEMBER: "member", ADMIN: "admin", OWNER: "owner"}


def expected_state(c):
    return ({uid: (ROLES[c.role(uid)], -(uid in c.silenced)) for uid in c.members}, c.denied, c.owner, c.settings)


def read_state(w, c):
    path = f"/manager/v1/channel/members?channel_id={c.id}&channel_type={GROUP}"
    info = w.ok("/group/info", {"channel_id": c.id})
    members = {m["uid"]: (m.get("role", "member"), m.get("mute_until", 0)) for m in w.ok(path)["items"]}
    owners = [uid for uid, (role, _) in members.items() if role == "owner"]
    assert len(owners) == c.owned, f"{c.id} has the owners {owners}"
    return members, {m["uid"] for m in w.ok(path + "&list=denylist")["items"]}, info["owner"], {key: info[key] for key in c.settings}


def apply(w, c, request):
    """Changes the model's channel if the request is allowed, and says whether it is."""
    route, body = request
    actor, uid = body["login_uid"], body.get("member") or body.get("uids", [body["login_uid"]])[0]
    role = {name: role for role, name in ROLES.items()}.get(body.get("role"))
    needed = {"leave": MEMBER, "settings": ADMIN, "add": MEMBER if c.settings["who_adds"] == "all" else ADMIN}
    if not (c.owned and c.admits(actor)) or c.role(actor) < needed.get(route, OWNER if role else c.role(uid) + 1):
        return False
    if route != "leave" and actor in w.model.muted:
        return False
    if (route == "add" and actor in c.silenced) or (route == "member" and uid not in c.members):
        return False
    if role and (uid in c.denied if role == OWNER else uid == c.owner):
        return False
    if role:
        c.appoint(uid, role)
    elif route == "member":
        (c.silenced.add if body["mute_until"] else c.silenced.discard)(uid)
    elif route == "settings":
        c.settings = {key: body.get(key, value) for key, value in c.settings.items()}
    elif route == "leave":
        c.members.pop(uid, None)
    elif route == "remove":
        c.remove(uid)
        c.denied = c.denied | ({uid} if body.get("ban") else set())
    elif uid not in c.denied:
        c.members.setdefault(uid, c.last)
    c.follow_membership()
    return True


def perform(w, c, requests, meanwhile=lambda: None):
    """Sends the requests at once.  Their answers and the result must be those of some order; a request without a
    definite answer may be missing from it."""
    def attempt(node, request):
        with contextlib.suppress(OSError, http.client.HTTPException):
            status, _ = node.call("POST", "/group/" + request[0], {"channel_id": c.id, **request[1]}, timeout=120)
            return status == 200 if status < 500 else None

    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        running = [pool.submit(attempt, *pair) for pair in zip(itertools.cycle(w.nodes), requests)]
        concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED)
        meanwhile()
        answers = [future.result() for future in running]
    w.log.append(f"  {c.id} {requests} -> {answers}")
    if None in answers:
        w.settle()
    found, certain = read_state(w, c), {i for i, answer in enumerate(answers) if answer is not None}
    for order in (order for n in range(len(requests) + 1) for order in itertools.permutations(range(len(requests)), n)):
        trial = copy.deepcopy(c, {id(c.messages): c.messages, id(c.barred): c.barred})
        if (certain <= set(order) and all(answers[i] in (apply(w, trial, requests[i]), None) for i in order)
                and expected_state(trial) == found):
            vars(c).update(vars(trial))
            return
    raise AssertionError(f"no order leads from {expected_state(c)} to {found}")


def draw(w, actor, uid, *more):
    route, body = w.pick([("member", {"member": uid, "role": w.pick(ROLES.values())}),
                          ("remove", {"uids": [uid], "ban": w.random.random() < 0.2}), *more,
                          ("settings", {w.pick(["who_adds", "who_sends"]): w.pick(["all", "admins"])}),
                          *([("leave", {})] if actor != WATCHER else [])])
    return route, {"login_uid": actor, **body}


@action(1)
def found_group(w):
    uid, number = w.pick(uid for uid in USERS if uid not in w.model.muted), next(w.counter)
    uids = [WATCHER, uid, *w.random.sample(USERS, 3)]
    for member in WATCHER, *USERS:      # all have signed in, which counts when an owner is chosen
        w.token(member, 1)
    made = w.change("/group/create", {"login_uid": uid, "uids": uids, "request_id": f"r{number}"})
    channel = Channel(made["channel_id"], GROUP, dict.fromkeys(uids, 0), history="joined", barred=w.model.muted)
    channel.appoint(uid, OWNER)
    channel.follow_membership()
    w.model.channels.append(channel)
    return channel


@action(1)
def give_group_away(w):
    c, uid = w.pick((c, uid) for c in w.model.groups[1:] for uid in USERS if c.admits(uid))
    w.change("/group/member", {"channel_id": c.id, "member": uid, "role": "owner"})
    c.appoint(uid, OWNER)
    c.barred = w.model.muted


@action(6)
def change_group(w):
    c, uid = w.pick([*w.model.groups, *(c for c in w.model.groups * 3 if c.owned)]), w.pick(USERS)
    perform(w, c, [draw(w, w.pick([*USERS, *sorted(c.roles) * 3]), uid, *[("add", {"uids": [uid]})] * 3,
                        ("member", {"member": uid, "mute_until": -1}))])


@action(3)
def mute_member(w):
    """The next send meets the acknowledged state, on whichever node it enters."""
    c, uid = w.pick((c, uid) for c in w.model.groups for uid in USERS if c.owned and c.admits(uid) and uid != c.owner)
    perform(w, c, [("member", {"login_uid": c.owner, "member": uid, "mute_until": -(uid not in c.silenced)})])
    if not w.model.may_send(uid, c):
        w.settle()
        with contextlib.closing(wkproto.login(w.pick(w.nodes).tcp, uid, flag=1, token=w.token(uid, 1))) as client:
            assert client.say(c.id, GROUP, b"muted", 60)["reasonCode"] != 1, f"{uid} wrote to {c.id}"


@action(2)
def promote(w):
    c, uid = w.pick((c, uid) for c in w.model.groups for uid in USERS if c.owned and uid in c.members and uid != c.owner)
    perform(w, c, [("member", {"login_uid": c.owner, "member": uid, "role": "admin"})])


@action(2)
def race_admins(w, meanwhile=lambda c: None):
    """In a group that is disbanded afterwards, so that the rest of the run depends on the seed alone."""
    c = found_group(w)
    others = w.random.sample([uid for uid in USERS if uid != c.owner], 3)
    for uid in others:
        perform(w, c, [("add", {"login_uid": c.owner, "uids": [uid]})])
    for uid in others[:2]:
        perform(w, c, [("member", {"login_uid": c.owner, "member": uid, "role": "admin"})])
    perform(w, c, [("member", {"login_uid": c.owner, "member": others[0], "role": "owner"}), draw(w, c.owner, others[1]),
                   draw(w, others[0], others[1]), draw(w, others[1], others[2])], lambda: meanwhile(c))
    w.change("/group/disband", {"channel_id": c.id} if c.owner in w.model.muted else c.address(c.owner), None)    # a repeat is refused
    assert w.call("/group/info", c.address())[0] == 403
    c.disbanded, c.members, c.denied = True, {}, set()
    c.follow_membership()


@action(2, DISRUPTIONS)
def race_while_the_leader_dies(w):
    def kill_leader(c):
        node = w.nodes[w.node_ids().index(leaders[zlib.crc32(c.id.encode()) % SLOTS])]
        node.kill()
        actions.come_back(w, node)

    if w.replicas == 1:
        raise NotNow
    w.settle()
    leaders = [slot["leader"] for slot in w.ok("/cluster/status")["slots"]]
    race_admins(w, kill_leader)


@action(2)
def recall_as_admin(w):
    message = actions.target(w, lambda m: m.channel.owned and m.intact)
    c = message.channel
    uid = w.pick(uid for uid in USERS if uid != message.sender)
    allowed = c.admits(uid) and c.role(uid) >= ADMIN and not c.hides(message, uid) and uid not in w.model.muted
    w.change("/message/revoke", {**c.address(uid), "message_id": message.id, "enforce": True}, allowed)
    if allowed:
        message.version, message.recalled, message.reactions = message.version + 1, True, set()
        message.counts = w.conversation["countQuiet"]


@view
def roles(w):
    for c in w.model.groups:
        same({c.id: read_state(w, c)}, {c.id: expected_state(c)}, "roles")
        for uid in [uid for uid in USERS if c.admits(uid)][:1]:
            listed = w.client(uid).caller.ok("/channel/subscribers", "GET", channel_id=c.id, channel_type=GROUP)["subscribers"]
            same({m["uid"]: (m.get("role", "member"), m.get("mute_until", 0)) for m in listed}, expected_state(c)[0], c.id)


@view
def names(w):
    found = w.ok("/profiles", {"uids": USERS})["users"]
    same({p["uid"]: p["name"] for p in found if p["name"]}, w.model.names, "names")
