"""Runs the table TOLD of visibility.py.  Each way to lose access or interest has a group of its own, with an author and a reader."""
import json
import re
from collections.abc import Callable
from typing import Any

import client_api
import server as srv
from pushed import register, say
from receiver import Endpoint
from updates import User
from visibility import TOLD, cells, erase

DEAD = "/manager/v1/webhooks/dead"
EVENTS = {"push": "msg.push", "offline": "msg.offline", "reminder": "msg.unread"}


class Hooks(Endpoint):
    """Takes all three events.  After an outage it refuses each body once more, since that try may be older than a change."""

    def __init__(self) -> None:
        self.is_down, self.is_recovering = False, False
        self.refused_once: set[bytes] = set()
        self.taken: list[tuple[str, Any]] = []
        super().__init__(self.respond)

    def respond(self, path: str, _headers: Any, body: bytes) -> tuple[int, dict[str, str], bytes]:
        if self.is_down:
            return 503, {}, b""
        if self.is_recovering and body not in self.refused_once:
            self.refused_once.add(body)
            return 503, {}, b""
        self.taken.append((path.partition("event=")[2], json.loads(body)))
        return 200, {}, b"ok"

    def of(self, outlet: str) -> list[Any]:
        return [body for event, body in list(self.taken) if event == EVENTS[outlet]]

    def tells(self, outlet: str, uid: str, message: str) -> bool:
        if outlet == "reminder":
            return any(r["uid"] == uid and m["message_idstr"] == message for body in self.of(outlet) for r in body for m in r["messages"])
        return any(body["message_idstr"] == message and uid in body.get("to_uids", [d["uid"] for d in body.get("devices", ())])
                   for body in self.of(outlet))


class Chat:
    def __init__(self, server: Any, phase: str, way: str) -> None:
        self.server, self.way, self.message = server, way, ""
        self.channel = {"channel_id": f"{phase}-{way}", "channel_type": 2}
        self.author, self.reader = (User(server, f"{role}-{phase}-{way}", **self.channel) for role in ("author", "reader"))
        self.members = [self.author.uid, "witness", *([] if way == "joined" else [self.reader.uid])]
        self.author.ok("/channel", subscribers=self.members, history="all")
        register(server, self.reader.uid)
        self.author.send("before", header={"red_dot": 0})
        self.seq = 1

    def write(self) -> None:
        self.message = say(self.author, mention={"all": 1})
        self.seq = self.author.history()[-1]["message_seq"]

    def post(self, path: str, **body: Any) -> None:
        status, answer = self.server.post(path, body)
        assert status == 200, (path, answer)

    def row(self) -> dict[str, Any]:
        status, answer = self.server.post("/conversation/list", {"uid": self.reader.uid})
        rows = [row for row in answer["conversations"] if row["channel_type"] == 2] if status == 200 else []
        return rows[0] if rows else {}

    def is_read_by_reader(self) -> bool:
        status, answer = self.author.post("/channel/reads")
        return status == 200 and any(
            r["uid"] == self.reader.uid and int(r.get("first_seq", 1)) <= self.seq <= int(r["message_seq"]) for r in answer["reads"])


def remove(c: Chat) -> None:
    c.author.ok("/channel/subscriber_remove", subscribers=[c.reader.uid])


def join(c: Chat) -> None:
    """The newcomer reads one later message."""
    c.author.ok("/channel/subscriber_add", subscribers=[c.reader.uid])
    c.author.send("later", header={"red_dot": 0})
    c.reader.ok("/channel/read", message_seq=c.seq + 1)


def rejoin(c: Chat) -> None:
    remove(c)
    join(c)


def block(c: Chat) -> None:
    c.post("/user/block", login_uid=c.reader.uid, uids=[c.author.uid])


def block_system_account(c: Chat) -> None:
    block(c)
    c.post("/user/systemuids_add", uids=[c.author.uid])


WAYS: dict[str, Callable[[Chat], object]] = {
    "stays": lambda _: None,
    "removed": remove,
    "denied": lambda c: c.author.ok("/channel/blacklist_add", uids=[c.reader.uid]),
    "banned": lambda c: c.post("/channel/info", channel_id=c.reader.uid, channel_type=1, ban=1),
    "erased": lambda c: erase(c.server, c.reader.uid),
    "joined": join,
    "rejoined": rejoin,
    "deleted": lambda c: c.author.ok("/channel/delete"),
    "disbanded": lambda c: c.author.ok("/channel/info", disband=1),
    "blocks": block,
    "blocks_bot": block_system_account,
    "muted": lambda c: c.reader.ok("/conversations/settings", uid=c.reader.uid, mute_until=-1),
    "read": lambda c: c.reader.ok("/conversations/read", uid=c.reader.uid, message_seq=c.seq),
    "cleared": lambda c: c.reader.ok("/conversations/clear", uid=c.reader.uid, message_seq=c.seq),
    "answered": lambda c: c.reader.send("mine", header={"red_dot": 0}, enforce=True),
    "notice": lambda c: c.reader.send("in the reader's name", header={"red_dot": 0}),
}
ENDED = ("deleted", "disbanded")
Told = dict[tuple[str, str], bool]


class Run:
    """On what test.serve gives: a server or a cluster."""

    def __init__(self, test: Any, **webhook: Any) -> None:
        self.test, self.hooks = test, Hooks()
        test.addCleanup(self.hooks.close)
        self.server = client_api.serve(test, {
            "search": {"on": False}, "storage": {"sync": False}, "clientApi": {"selfService": True},
            "api": {"metrics": True}, "push": {"httpAddr": self.hooks.url, "badge": True},
            "webhook": {"httpAddr": self.hooks.url, "focusEvents": ["msg.offline", "msg.unread"], "unreadAfter": "1s", **webhook}})
        self.nodes = getattr(self.server, "nodes", [self.server])
        register(self.server, "witness")

    def waiting(self, event: str) -> int:
        pages = [node.call("GET", "/metrics")[1] for node in self.nodes]
        depths = re.findall(rf'^wkim_webhook_queue_depth{{event="{event}"}} (\d+)', "".join(pages), re.M)
        self.test.assertEqual(len(depths), len(pages))
        return sum(map(int, depths))

    def letters(self, event: str) -> int:
        return sum(item["items"] for node in self.nodes for item in node.call("GET", DEAD + "?limit=1000")[1]["items"] if item["event"] == event)

    def notified(self, chats: list[Chat], suffix: str) -> Told:
        """The witness is told through each outlet together with the reader."""
        for c in (c for c in chats if c.way not in ENDED):
            srv.wait_for(lambda: all(self.hooks.tells(o, "witness", c.message) for o in EVENTS), 120, f"the witness of {c.way}")  # noqa: B023
        srv.wait_for(lambda: not any(map(self.waiting, EVENTS.values())), 120, "the other requests")
        return {(c.way, o + suffix): self.hooks.tells(o, c.reader.uid, c.message) for c in chats for o in EVENTS}

    def at_once(self) -> Told:
        chats = [Chat(self.server, "now", way) for way in WAYS]
        srv.wait_for(lambda: not self.waiting("msg.offline"), 120, "the first lists")   # The node now knows that nobody is banned.
        for c in chats:
            WAYS[c.way](c)
            if c.way not in ENDED:
                c.write()
        return self.notified(chats, "")

    def change_in_outage(self, phase: str, held: Callable[[str], int]) -> list[Chat]:
        chats = [Chat(self.server, phase, way) for way in WAYS]
        srv.wait_for(lambda: not self.waiting("msg.offline"), 120, "the first lists")
        self.hooks.is_down = True
        for c in chats:
            c.write()
            if c.way != "joined":
                c.reader.ok("/channel/read", message_seq=c.seq)
        srv.wait_for(lambda: held("msg.unread") >= sum(len(c.members) - 1 for c in chats), 120, "the reminders")
        for c in chats:
            WAYS[c.way](c)
        return chats

    def late(self) -> Told:
        chats = self.change_in_outage("late", self.waiting)
        self.hooks.is_recovering, self.hooks.is_down = True, False
        told = self.notified(chats, "_late")
        self.hooks.is_recovering = False
        for c in chats:
            row = c.row()
            told |= {(c.way, "count"): row.get("unread", 0) > 0, (c.way, "mention"): row.get("mention_seq") == c.seq,
                     (c.way, "badge"): self.badge(c) > 0, (c.way, "receipt"): c.is_read_by_reader()}
        return told

    def badge(self, c: Chat) -> int:
        """What the push of one further message counts besides that one.  A user who gets no push has no badge."""
        if c.way in ("banned", "erased"):
            return int(self.server.post("/conversations/unread", {"uid": c.reader.uid})[1].get("total", 0))
        ring = say(User(self.server, "bell", channel_id=c.reader.uid, channel_type=1))
        pushes = srv.wait_for(lambda: [body for body in self.hooks.of("push") if body["message_idstr"] == ring], 120, "a badge")
        return int(pushes[0]["devices"][0]["badge"]) - 1

    def dead(self) -> Told:
        """The node must give a request up after one try."""
        chats = self.change_in_outage("dead", self.letters)
        srv.wait_for(lambda: not any(map(self.waiting, EVENTS.values())), 120, "the dead letters")
        self.hooks.is_down = False
        for node in self.nodes:
            self.test.assertEqual(node.post(DEAD + "/replay", {"all": 1})[0], 202)
        srv.wait_for(lambda: not any(map(self.letters, EVENTS.values())), 120, "the replay")
        return self.notified(chats, "_dead")

    def check(self, told: Told) -> None:
        expected = cells(TOLD)
        self.test.assertEqual({cell: is_told for cell, is_told in told.items() if is_told != (expected[cell] == "+")}, {})
