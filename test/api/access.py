"""The table of user states and actions, for tests of the access rule on one node and on several."""
import collections
import json
import urllib.parse

import server as srv
import wkproto
from fields import taken
from receiver import Endpoint
from updates import User, b64, edit

ALL, NOTHING = [1, 2, 3], []
SEARCH = "/plugins/wk.plugin.search/usersearch"
# The user wrote messages 1 to 3, and is then in this state.
State = collections.namedtuple("State", "sees sends updates")
STATES = {
    "member": State(ALL, True, True),
    "joined late": State([3], True, True),
    "rejoined": State([3], True, True),
    "kept by a reset": State(ALL, True, True),
    "deleted the conversation": State([3], True, True),
    "stranger": State(NOTHING, False, False),
    "left": State(NOTHING, False, False),
    "denied": State(NOTHING, False, False),
    "not on the allow list": State(ALL, False, False),
    "muted": State(ALL, False, False),
    "banned": State(NOTHING, False, False),
    "group muted": State(ALL, False, False),
    "group banned": State(ALL, False, False),
    "group disbanded": State(NOTHING, False, False),
    "subscriber of an info channel": State(ALL, False, False),
    "stranger in an info channel": State(NOTHING, False, False),
    "stranger in an open info channel": State(ALL, False, False),
    "denied in an info channel": State(NOTHING, False, False),
    "peer": State(ALL, True, True),
    "blocked peer": State(ALL, False, False),
}
# While clients.channelTypes is empty, everybody who is not denied may write to an info channel.
WITH_ANY_TYPE = {**{state: STATES[state] for state in ("stranger", "blocked peer", "denied in an info channel")},
                 "subscriber of an info channel": State(ALL, True, True),
                 "stranger in an info channel": State(NOTHING, True, False),
                 "stranger in an open info channel": State(ALL, True, True)}


def text(words):
    return json.dumps({"type": 1, "content": words})


def seqs(messages):
    return sorted(int(m["message_seq"]) for m in messages or [])


def data_source(test):
    """(options for a server, its lists by command and channel)"""
    def respond(_path, _headers, body):
        question = json.loads(body)
        channel = (question.get("data") or {}).get("channel_id")
        return 500 if channel == "unanswered" else 200, {}, json.dumps(lists.get((question["cmd"], channel), [])).encode()

    lists, source = {}, Endpoint(respond)
    test.addCleanup(source.close)
    return {"addr": source.url, "membersOn": True}, lists


class Reader(User):
    def read(self, path, pick, **body):
        """What `pick` takes from a read with default arguments; nothing if it is refused."""
        if path.endswith("?"):
            query = urllib.parse.urlencode({**self.channel, **body, "login_uid": self.uid})
            status, answer = self.server.call("GET", path + query)
        else:
            status, answer = self.post(path, enforce=None, **taken(path, {"uid": self.uid, **body}))
        if status == 200:
            return pick(answer)
        assert (status, answer.get("code")) in ((403, "channel_not_accessible"), (404, "message_not_found")), answer
        return []

    def sees(self, **more):
        return self.read("/channel/messagesync", lambda a: seqs(a["messages"]), **more)

    def finds(self):
        return self.read(SEARCH, lambda a: seqs(a["messages"]), payload={"content": "plan"})

    def may(self, path, **body):
        return bool(self.read(path, lambda a: True, **body))


class Scene(Reader):
    """A channel with three messages, and a user in one of the STATES."""

    def __init__(self, server, state, lists=None, large=0):
        name = state.replace(" ", "-")
        kind = 1 if "peer" in state else 6 if "info" in state else 2
        super().__init__(server, "u-" + name, channel_id="c-" + name, channel_type=kind)
        self.lists, self.large = lists, large
        self.ok("/channel/info", history="joined", large=large, **({"open": 1} if "open" in state else {}))
        self.set_list("Subscribers", not state.startswith(("stranger", "joined")))
        self.ids = [self.say(1)]
        if state == "rejoined":
            self.set_list("Subscribers", False)
        self.ids.append(self.say(2))
        if state in ("joined late", "rejoined", "kept by a reset"):
            self.set_list("Subscribers", True)
        self.ok("/conversations/setUnread", uid=self.uid, unread=2)
        if state == "deleted the conversation":
            self.ok("/conversations/delete", uid=self.uid)
        self.ids.append(self.say(3))
        self.cursor = self.post("/channel/messageupdates")[1].get("next_update_cursor", "")
        for message in self.ids:
            self.ok("/message/update", **edit(message, text("plan b")))
        self.restrict(state)
        self.ok("/conversations/setUnread", uid=self.uid, unread=3)  # A conversation grants nothing.

    def say(self, seq):
        return self.send(text("plan a"), client_msg_no=f"no{seq}", header={"red_dot": 1})

    def set_list(self, name, listed):
        uids = ["other", self.uid] if listed else ["other"]
        if self.lists is not None:
            self.lists["get" + name, self.channel["channel_id"]] = uids
            self.ok("/channel/info", large=self.large)  # This empties the cache.
        elif name != "Subscribers":
            self.ok(f"/channel/{name.lower()}_set", uids=uids)
        elif self.channel["channel_type"] != 1:
            self.ok("/channel/subscriber_add", subscribers=uids, reset=1)

    def restrict(self, state):
        flag = {"muted": "send_ban", "banned": "ban", "disbanded": "disband"}.get(state.split()[-1])
        if flag:
            whose = {} if state.startswith("group") else {"channel_id": self.uid, "channel_type": 1}
            self.ok("/channel/info", large=self.large, **whose, **{flag: 1})
        elif state.startswith(("denied", "blocked")):
            self.set_list("Blacklist", True)
        elif state in ("left", "not on the allow list"):
            self.set_list("Subscribers" if state == "left" else "Whitelist", False)

    def indexed(self):
        """The index has all three edits."""
        name = self.channel["channel_id"]
        channels = [{"channelId": stored, "channelType": self.channel["channel_type"]}
                    for stored in (name, f"{name}@{self.uid}", f"{self.uid}@{name}")]
        answer = self.server.post(SEARCH.replace("user", ""), {"channels": channels, "payload": {"content": "plan"}})[1]
        assert seqs(answer.get("messages")) == ALL, answer

    def reads(self):
        """The sequence numbers that each read returns."""
        def recents(answer):
            return seqs(m for c in answer for m in c.get("recents") or c.get("messages") or [])

        def each(path, pick, field, values, **more):
            return [seq for seq, value in zip(ALL, values, strict=False) if self.read(path, pick, **{field: value}, **more)]

        numbers, named = [f"no{seq}" for seq in ALL], [self.channel]
        lookups = {"message_seqs": ALL, "message_ids": list(map(int, self.ids)), "client_msg_nos": numbers}
        return {
            "newest": self.sees(),
            "forward": self.sees(start_message_seq=1, pull_mode=1),
            "backward": self.sees(start_message_seq=3),
            "batch": self.read("/channel/messagesyncbatch", lambda a: recents(a["items"]), items=named),
            **{by: self.read("/messages", lambda a: seqs(a["messages"]), **{by: lookups[by]}) for by in lookups},
            "message": each("/message", lambda a: "payload" in a, "client_msg_no", numbers),
            "byclientmsgno": each("/message/byclientmsgno?", lambda a: "payload" in a, "client_msg_no", numbers),
            **{route: self.read("/conversation/" + route, recents, channels=named, msg_count=9)
               for route in ("sync", "syncByChannels", "syncMessages")},
            "updates": self.read("/channel/messageupdates", lambda a: seqs(a["updates"]), update_cursor=self.cursor),
            "reactions": each("/message/reactions", lambda a: True, "message_id", self.ids, emoji="+"),
            "search": self.finds(),
        }

    def previews(self):
        def last(answer):
            return seqs(c["last_message"] for c in answer["conversations"])

        return {"list": self.read("/conversation/list", last),
                "retry": self.read("/conversation/retry", last, channels=[self.channel]),
                "last_message": self.read("/channel/last_message?", lambda a: seqs([a])),
                "max_message_seq": self.read("/channel/max_message_seq?", lambda a: seqs([a]))}

    def sends(self):
        client = wkproto.Client(self.server.tcp, self.uid)
        try:
            return (client.wait("CONNACK")["reasonCode"] == 1
                    and client.say(*self.channel.values(), b"x")["reasonCode"] == 1)
        finally:
            client.close()


def check_table(test, server, lists=None, large=0, states=STATES):
    scenes = {state: Scene(server, state, lists, large) for state in states}
    for state, user in scenes.items():
        sees, sends, updates = states[state]
        if large and "joined" in state:  # Nothing records when a member of a large group joined.
            sees = ALL
        with test.subTest(state):
            srv.eventually(user.indexed, 60)
            for found, expected in (user.reads(), sees), (user.previews(), sees[-1:]):
                test.assertEqual(found, dict.fromkeys(found, expected))
            test.assertEqual(user.read("/conversation/list", lambda a: [c["unread"] for c in a["conversations"]]),
                             [len(sees)] if sees else [])
            last, member = user.ids[-1], bool(sees) and "stranger" not in state
            test.assertEqual({
                "events": user.may("/message/eventsync", client_msg_no="no3"),
                "mark": user.may("/channel/read", message_seq="3"),
                "receipts": user.read("/channel/reads", lambda a: [seqs(a["reads"])]),
                "react": user.may("/message/reaction", message_id=last, emoji="+", on=True),
                "edit": user.may("/message/update", **edit(last, "mine", 1)),
                "recall": user.may("/message/revoke", message_id=last),
                "send": user.sends(),
            }, {"mark": member, "receipts": [[3] if member else []] if sees else [], "react": updates,
                "edit": updates, "recall": bool(sees), "send": sends, "events": bool(sees)})
            user.ok("/message/revoke", message_id=user.ids[0], payload=b64("moderated"))
            test.assertEqual(user.history()[0]["payload"], b64("moderated"))
