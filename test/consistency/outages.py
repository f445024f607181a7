"""A run for the apps alone: a data source names the members, a node hangs, and the cluster is replaced twice."""
import copy
import json
import signal

import actions
import copies
from model import GROUP, USERS, WATCHER, Channel, Conversation
from world import eventually

# isort: split
import checksums
from receiver import Endpoint


class Source:
    """Answers from a model."""

    def __init__(self, w):
        self.model = w.model
        endpoint = Endpoint(self.answer)
        w.case.addCleanup(endpoint.close)
        self.options = {"datasource": {"addr": endpoint.url, "membersOn": True, "cacheExpire": "100ms"}}
        w.configure(self.options)

    def answer(self, _path, _headers, text):
        question = json.loads(text)
        name = (question["data"] or {}).get("channel_id")
        lists = next(({"getSubscribers": c.members, "getBlacklist": c.denied} for c in self.model.groups if c.id == name), {})
        return 200, {}, json.dumps(sorted(lists.get(question["cmd"], []))).encode()


def await_source(w, channel, uid):
    wanted = 200 if channel.admits(uid) else 403
    eventually(lambda: w.case.assertEqual(w.call("/channel/messagesync", {**channel.address(uid), "enforce": True})[0], wanted))


def record_members(w, channel):
    """Conversations follow the source's members with the next message, and ignore its deny list."""
    channel.conversations = {uid: channel.conversations.get(uid, Conversation(read=channel.last)) for uid in channel.members}
    actions.post(w, channel, WATCHER)


def create_group(w):
    w.model.channels.append(Channel(f"group{next(w.counter)}", GROUP, dict.fromkeys([WATCHER, *w.random.sample(USERS, 3)], 0)))
    record_members(w, w.model.channels[-1])


def source_denies(w, channel=None):
    channel = channel or w.pick(w.model.groups)
    uid = w.pick(sorted(channel.denied) or (uid for uid in USERS if uid in channel.members))
    w.log.append(f"  {uid} in {channel.id}")
    channel.denied = channel.denied ^ {uid}
    await_source(w, channel, uid)


def source_changes_members(w):
    channel, uid = w.pick((c, uid) for c in w.model.groups for uid in USERS if uid not in c.denied and len(c.members) > 2)
    channel.members = {name: 0 for name in sorted({uid} ^ set(channel.members))}
    await_source(w, channel, uid)
    record_members(w, channel)


DECK = [source_denies, source_changes_members, actions.send, actions.send, actions.send, actions.edit, actions.recall,
        actions.delete, actions.react, actions.mark_read, actions.read_conversation, actions.clear_conversation,
        actions.configure_conversation, actions.delete_conversation]


def while_frozen(w, work):
    """The apps and the back-end use the other nodes."""
    node = w.pick(w.nodes[:-1])
    w.log.append(f"freeze node {w.nodes.index(node)}")
    node.process.send_signal(signal.SIGSTOP)
    w.server.lost.append(node)
    w.server.begin_anew()
    try:
        work()
    finally:
        node.process.send_signal(signal.SIGCONT)
        w.server.lost.remove(node)
        w.server.begin_anew()
    w.settle()


def play(w, kinds, act, check, rounds):
    """act(count) makes random changes, and check(when, followers) compares."""
    source, following = Source(w), [kind(w) for kind in kinds]

    def play_round(when):
        act(8)
        check(when, following)

    def check_copy(other, when):
        source.model, moved = other.model, [copy.copy(follower) for follower in following]
        for follower in moved:
            follower.w, follower.apps = other, copy.deepcopy(follower.apps)
        check(when, moved)
        source.model = w.model

    w.start()
    w.settle()
    for _ in range(3):
        create_group(w)
    for number in range(rounds):
        play_round(f"round {number + 1}")
    backup, saved = w.ok("/cluster/backup", {"name": "model"})["dir"], copy.deepcopy(w.model)
    create_group(w)
    while_frozen(w, lambda: play_round("with a frozen node"))
    play_round("after the freeze")
    for _ in range(2):  # a denial begins and ends, with no other change
        source_denies(w, w.model.groups[-1])
        check("after a denial by the source", following)
    assert not (differences := checksums.problems(w.nodes)), differences
    restored = copies.load(w, "restore", backup, "--skip-seq", "0", options=source.options)
    restored.model = saved
    check_copy(restored, "after a restore")
    for change in actions.delete, actions.mark_read, actions.recall:
        change(w)
    check_copy(copies.export(w, source.options), "after an import")
