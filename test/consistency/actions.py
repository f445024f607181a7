"""Each action makes one kind of change, both on the server and in the model."""
import time

from model import GROUP, USERS, WATCHER, Channel, Message
from world import SLOTS, NotNow, payload, srv

ACTIONS, DISRUPTIONS = [], []


def action(times, deck=ACTIONS):
    """Registers an action that runs so many times in each shuffled deck."""
    def register(function):
        deck.extend([function] * times)
        return function
    return register


def target(w, matches=lambda m: True):
    """A stored message, often the newest of its channel, which previews show, or a pin or part of a thread."""
    found = [m for m in w.model.messages if not m.gone and not m.channel.disbanded and matches(m)]
    special = [m for m in found if m.pinned] * 2 + [m for m in found if m.root or m.replies]
    if special and w.random.random() < 0.4:
        return w.pick(special)
    newest = [m for m in found if m is m.channel.live[-1]]
    return w.pick(newest if newest and w.random.random() < 0.4 else found)


def speaker(w):
    return w.pick((c, uid) for c in w.model.channels for uid in USERS if w.model.may_send(uid, c))


def post(w, channel, uid, **more):
    word, number = w.word(), next(w.counter)
    request = {**channel.address(uid), "from_uid": uid, "client_msg_no": f"no{number}", "wait": 1,
               "header": {"red_dot": int(number % 3 > 0)}, "payload": payload(word), **more}
    if number % 4 == 1:
        request["keep_unread"] = True
    sent = w.change("/message/send", request)["data"]
    w.log[-1] += f" -> {channel.id} {sent['message_seq']} {sent['message_id']}"
    assert sent["message_seq"] == channel.last + 1, f"{sent} follows {channel.last}"
    counts = w.conversation["countQuiet"] or bool(request["header"]["red_dot"])
    channel.append(Message(channel, channel.last + 1, sent["message_idstr"], uid, request, word, counts))
    return channel.messages[-1]


# ---- messages

@action(20)
def send(w):
    post(w, *speaker(w), enforce=w.pick([False, True]))


@action(3)
def resend(w):
    """A retry changes nothing, whatever became of the message."""
    sent = [m for m in w.model.messages if w.model.may_send(m.sender, m.channel) and m.gone != "erased"]
    message = w.pick(m for m in sent if m.gone or m.version)
    answer = w.change("/message/send", message.request)["data"]
    assert answer["message_seq"] == message.seq, f"{message.channel.id} {message.seq} ({message.gone}) was stored again"


@action(6)
def edit(w):
    message, word, enforce = target(w, lambda m: not m.is_stream), w.word(), w.pick([False, True])
    allowed = not message.recalled and (not enforce or w.model.may_send(message.sender, message.channel))
    w.change("/message/update", {
        **message.channel.address(message.sender), "message_id": message.id, "request_id": f"r{next(w.counter)}",
        "expected_version": str(message.version), "expected_content_epoch": "0", "payload": payload(word),
        "enforce": enforce}, allowed)
    if allowed:
        message.word, message.version = word, message.version + 1


def revoke(w, message):
    w.change("/message/revoke", {**message.channel.address(), "message_id": message.id})
    message.version += not message.recalled
    message.recalled, message.reactions = True, set()
    message.counts = w.conversation["countQuiet"]


@action(3)
def recall(w):
    revoke(w, target(w))


@action(3)
def delete(w):
    message = target(w)
    selector = w.pick([{"message_ids": [int(message.id)]}, {"message_seqs": [message.seq]}])
    w.change("/message/delete", {**message.channel.address(), **selector})
    message.gone = "deleted"


@action(1)
def delete_history(w):
    channel = target(w).channel
    through = w.pick(channel.live[:3]).seq
    w.change("/messages/retention", {**channel.address(), "through_seq": through})
    for message in channel.messages[:through]:
        message.gone = message.gone or "trimmed"


@action(1)
def limit_history(w):
    """The limit is lifted again once retention has applied it."""
    channel = w.pick(c for c in w.model.groups if len(c.live) > 3 and c.live[-3:] == c.messages[-3:])
    w.change("/channel/retention", {**channel.address(), "max_messages": 3})
    path = f"/channel/retention?channel_id={channel.id}&channel_type={GROUP}"
    srv.wait_for(lambda: w.ok(path)["first_message_seq"] == channel.last - 2, 120, "retention")
    w.change("/channel/retention", channel.address())
    for message in channel.live[:-3]:
        message.gone = "trimmed"


def post_expiring(w, channel, uid, seconds=1, **more):
    """The model drops the message at once; views are compared after its time."""
    message = post(w, channel, uid, expire=seconds, **more)
    message.gone, w.expiry = "expired", max(w.expiry, time.time() + seconds + 1)
    return message


@action(2)
def expire(w):
    message = post_expiring(w, *speaker(w), **w.pick([{}, {"is_stream": 1}]))
    if message.is_stream:
        finish(w, message)


@action(5)
def react(w):
    message = target(w)
    uid = w.pick(USERS if message.channel.type == GROUP else message.channel.members)
    allowed, emoji = w.model.may_react(uid, message), w.pick(["+1", "🙂"])
    w.change("/message/reaction", {**message.channel.address(uid), "message_id": message.id, "emoji": emoji, "on": True},
             allowed)
    if allowed:
        message.reactions.add((emoji, uid))


@action(1)
def unreact(w):
    message = target(w, lambda m: m.reactions)
    emoji, uid = w.pick(r for r in sorted(message.reactions) if w.model.may_react(r[1], message))
    w.change("/message/reaction", {**message.channel.address(uid), "message_id": message.id, "emoji": emoji, "on": False})
    message.reactions.remove((emoji, uid))


@action(2)
def receipt(w):
    channel, uid = speaker(w)
    seq = w.pick(channel.messages).seq
    w.change("/channel/read", {**channel.address(uid), "message_seq": str(seq)})
    channel.reads[uid] = max(seq, channel.reads.get(uid, 0))


# ---- streams

def event(w, message, kind, **content):
    certain = message.intact and w.model.may_send(message.sender, message.channel)
    w.change("/message/event", {
        **message.channel.address(message.sender), "from_uid": message.sender, "client_msg_no": message.number,
        "event_id": f"e{next(w.counter)}", "event_type": kind,
        **({"message_id": int(message.id)} if message.gone and message.namesakes else {}),
        **({"payload": {"kind": "text", **content}} if content else {})}, certain or None)


def append(w, message):
    message.answer.append(w.word())
    event(w, message, "stream.delta", delta=message.answer[-1] + " ")


def finish(w, message):
    """The snapshot replaces pieces that a restart or a leader change may have lost."""
    append(w, message)
    event(w, message, "stream.snapshot", text=" ".join(message.answer))
    event(w, message, "stream.close")
    message.streaming = False


def begin(w, channel, uid, **more):
    message = post(w, channel, uid, is_stream=1, **more)
    message.streaming = True
    append(w, message)
    return message


@action(3)
def open_stream(w):
    begin(w, *speaker(w))


@action(1)
def stream_with_another_senders_number(w):
    other = target(w, lambda m: m.is_stream)
    used = {m.sender for m in (other, *other.namesakes)}
    uid = w.pick(uid for uid in USERS if uid not in used and w.model.may_send(uid, other.channel))
    finish(w, begin(w, other.channel, uid, client_msg_no=other.number))


@action(3)
def finish_stream(w):
    """Also streams whose message was removed meanwhile."""
    finish(w, w.pick(m for m in w.model.messages if m.streaming and (w.model.may_send(m.sender, m.channel) or not m.intact)))


# ---- conversations

def conversation(w):
    channel, uid = w.pick((c, uid) for c in w.model.channels for uid in USERS if c.admits(uid) and c.shown(uid))
    return channel, channel.conversations[uid], {**channel.address(uid), "uid": uid}


@action(2)
def mark_read(w):
    channel, row, address = conversation(w)
    w.change("/conversations/clearUnread", address)
    row.read = channel.last


@action(1)
def mark_unread(w):
    channel, row, address = conversation(w)
    if channel.messages[-1].gone or not channel.messages[-1].counts:
        raise NotNow
    w.change("/conversations/setUnread", {**address, "unread": 1})
    row.read, row.forced = channel.last - 1, channel.last


@action(1)
def delete_conversation(w):
    channel, row, address = conversation(w)
    w.change("/conversations/delete", address)
    row.deleted, row.hidden, row.listed = channel.last, True, False


@action(3)
def configure_conversation(w):
    _, row, address = conversation(w)
    choices = {"mute_until": [0, -1], "pinned": [False, True], "extra": ["", f"draft{next(w.counter)}"]}
    change = {name: w.pick(choices[name]) for name in w.random.sample(list(choices), 2)}
    w.change("/conversations/settings", {**address, **change, "enforce": True})
    row.settings, row.listed = row.settings | change, not row.hidden


@action(2)
def clear_conversation(w):
    channel, row, address = conversation(w)
    row.deleted, row.hidden, row.listed = w.pick(channel.shown(address["uid"])).seq, False, True
    w.change("/conversations/clear", {**address, "message_seq": row.deleted})


@action(2)
def read_conversation(w):
    channel, row, address = conversation(w)
    uid, seq = address["uid"], w.pick(channel.messages).seq
    w.change("/conversations/read", {**address, "message_seq": seq})
    row.read, channel.reads[uid] = max(seq, row.read), max(seq, channel.reads.get(uid, 0))


# ---- push

def register(w, uid, token):
    """No client connects with this device flag."""
    w.change("/push/register", {"uid": uid, "device_id": token, "device_flag": 7, "provider": "fcm", "token": token})
    w.model.tokens[token] = uid


@action(6)
def register_device(w):
    """There are few tokens, so they change hands."""
    register(w, w.pick(USERS), f"token{w.pick(range(5))}")


@action(1)
def unregister_device(w):
    token, uid = w.pick(item for item in w.model.tokens.items() if item[1] != WATCHER)
    if w.pick([False, True]):
        w.change("/user/device_quit", {"uid": uid, "device_flag": -1})
        w.model.sign_out(uid)
    else:
        w.change("/push/unregister", {"uid": w.model.tokens.pop(token), "device_id": token})


# ---- members and users

def create_group(w):
    channel = Channel(f"group{next(w.counter)}", GROUP, dict.fromkeys([WATCHER, *w.random.sample(USERS, 3)], 0))
    w.change("/channel", {**channel.named(), "subscribers": list(channel.members)})
    channel.follow_membership()
    w.model.channels.append(channel)
    return channel


@action(3)
def join(w):
    channel, uid = w.pick((c, uid) for c in w.model.groups for uid in USERS if uid not in c.members)
    w.change("/channel/subscriber_add", {**channel.named(), "subscribers": [uid]})
    channel.members[uid] = channel.last
    channel.follow_membership()


@action(1)
def leave(w):
    channel, uid = w.pick((c, uid) for c in w.model.groups for uid in USERS if uid in c.members)
    w.change("/channel/subscriber_remove", {**channel.named(), "subscribers": [uid]})
    channel.remove(uid)
    channel.follow_membership()


@action(1)
def replace_members(w):
    channel, uids = w.pick(w.model.groups), [WATCHER, *w.random.sample(USERS, 3)]
    w.change("/channel/subscriber_add", {**channel.named(), "subscribers": uids, "reset": 1})
    for uid in {*channel.members} - {*uids}:
        channel.remove(uid)
    channel.members = {uid: channel.members.get(uid, channel.last) for uid in uids}
    channel.follow_membership()


@action(3)
def deny(w):
    channel, uid = w.pick(w.model.groups), w.pick(USERS)
    how = "remove" if uid in channel.denied else w.pick(["add", "set", "set"])
    w.change(f"/channel/blacklist_{how}", {**channel.named(), "uids": [uid]})
    channel.denied = {uid} if how == "set" else channel.denied ^ {uid}
    channel.follow_membership()


@action(1)
def set_history(w):
    channel = w.pick(w.model.groups)
    channel.history = w.pick(choice for choice in ("all", "joined", "default") if choice != channel.history)
    w.change("/channel/info", {**channel.named(), "history": channel.history})


@action(2)
def mute_or_unmute(w):
    uid = w.pick(sorted(w.model.muted) or USERS)
    w.model.muted ^= {uid}
    w.change("/channel/info", {"channel_id": uid, "channel_type": 1, "send_ban": int(uid in w.model.muted)})


@action(1)
def disband(w):
    """The oldest group stays, so that one history grows long."""
    channel, purge = w.pick(c for c in w.model.groups[1:] if c.live), w.pick([0, 1])
    w.change("/channel/delete", {**channel.named(), "purge": purge})
    channel.disbanded = True
    if purge:
        channel.members, channel.denied = {}, set()
        channel.follow_membership()
        for message in channel.live:
            message.gone = "deleted"
    else:
        revoke(w, channel.live[-1])
    create_group(w)


@action(2)
def set_name(w, uid=None):
    """A name is a unique word, so it is noticed wherever it stays behind."""
    uid = uid or w.pick(USERS)
    w.model.names[uid] = w.word()
    w.change("/profile/set", {"uid": uid, "name": w.model.names[uid]})


@action(1)
def erase(w):
    """Later actions use the uid again."""
    uid = w.pick(uid for uid in USERS if uid not in w.model.muted)
    set_name(w, uid)
    w.change("/manager/v1/user/erase", {"uid": uid})
    srv.eventually(lambda: w.case.assertEqual(w.ok(f"/manager/v1/user/erase?uid={uid}")["state"], "done"), 120)
    w.model.erase(uid)
    w.token(uid, 1)


# ---- disruptions, which change nothing in the model

def come_back(w, node):
    node.start(120)
    w.settle()


@action(1, DISRUPTIONS)
def restart(w):
    node = w.pick(w.nodes)
    assert node.stop() == 0, node.tail()
    come_back(w, node)


@action(1, DISRUPTIONS)
def crash(w):
    node = w.pick(w.nodes)
    node.kill()
    come_back(w, node)


@action(2, DISRUPTIONS)
def move_slot(w):
    """Moves the data if the other node has no replica, and else the leadership.  The next actions do not wait."""
    if len(w.nodes) == 1:
        raise NotNow
    w.settle()
    slot = w.ok("/cluster/status")["slots"][w.pick(range(SLOTS))]
    w.change(f"/cluster/slots/{slot['id']}/migrate", {
        "migrate_from": slot["leader"], "migrate_to": w.pick(n for n in w.node_ids() if n != slot["leader"])})


@action(1, DISRUPTIONS)
def scrub(w):
    node = w.pick(w.nodes)
    w.ok("/manager/v1/storage/scrub", {}, node)
    srv.eventually(lambda: w.case.assertEqual(w.ok("/manager/v1/storage/scrub", node=node)["state"], "done"), 120)
