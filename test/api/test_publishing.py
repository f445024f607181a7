"""Every rule holds for every way to publish, in every kind of channel, through every entry.

publishing.py has the table.  A cell is checked twice: by the answer that the user gets, and by what another user
receives or can read afterwards.  The entry `library` is the Python binding on a remote node, so it needs `make all`
and Python 3.15.  make check also runs on an older Python, so the classes that it runs (see run.py) must not call binding().
"""
import base64
import fnmatch
import functools
import importlib
import itertools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from typing import Any

import client_api
import server as srv
import wkproto
from access import data_source
from client_api import Caller
from fields import taken
from publishing import CODES, DROPPED, KINDS, NO_COLUMN, NO_ROW, OWN_FIELDS, PUBLISHED, RULES, STRANGERS, WAYS, Rule, Way, cells, towards
from receiver import Endpoint
from updates import b64, edit, enable_hints

OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False}, "storage": {"sync": False}}
CAUSES = {name: "".join(re.findall(r'"([^"]*)"', text)) for name, text in
          re.findall(r'^IM_REFUSAL\((\w+), \w+,(.*?")\)$', (srv.ROOT / "lib/im/refusal.def").read_text(), re.M | re.S)}
ATTEMPTS = 9    # to exceed a rate; a user has at most ten reactions on a message
PACKAGES = tempfile.TemporaryDirectory(prefix="wkim-python-")
numbers = itertools.count()


def tearDownModule() -> None:
    PACKAGES.cleanup()


@functools.lru_cache(None)
def binding() -> Any:
    """The package wkim of this checkout."""
    source, package = srv.ROOT / "bindings/python", PACKAGES.name + "/wkim"
    shutil.copytree(source / "wkim", package)
    subprocess.run([sys.executable, source / "generate.py", srv.ROOT / "include/wkim", package], check=True)
    os.environ.setdefault("WKIM_LIBRARY", str(srv.ROOT / "build/libwkim.so"))
    sys.path.insert(0, PACKAGES.name)
    importlib.import_module("wkim.sync")
    return sys.modules["wkim"]


def readable(value: Any, name: str = "") -> str:
    """All texts in an answer or a frame."""
    if isinstance(value, dict):
        return " ".join(readable(item, key) for key, item in value.items())
    if isinstance(value, list):
        return " ".join(map(readable, value))
    if isinstance(value, str) and name in ("payload", "stream_data"):
        value = base64.b64decode(value)
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


class Scene:
    """A new user in a new channel, and a witness who is connected and watches it."""

    def __init__(self, server: Any, kind: str, rule: Rule = RULES["none"], admin: bool = False) -> None:
        number = next(numbers)
        self.server, self.kind, self.rule = server, kind, rule
        self.user, self.witness = f"user{number}", f"witness{number}"
        self.channel = {"channel_id": self.witness if kind == "direct" else f"{kind}{number}", "channel_type": KINDS[kind]}
        self.caller = Caller(server, self.user)
        self.clients: list[Any] = []
        if kind != "direct":
            self.call("/channel", **self.channel, open=int(kind != "group"), subscribers=[self.user, self.witness] if kind == "group" else [])
        if admin and kind == "group":
            self.call("/group/member", **self.channel, member=self.witness, role="owner")
        if admin and kind != "direct":
            self.call("/group/member", **self.channel, member=self.user, role="admin")

    def call(self, path: str, **body: Any) -> Any:
        """As the back-end."""
        status, answer = self.server.post(path, body)
        assert status == 200, (path, body, answer)
        return answer

    def stored_id(self) -> str:
        return f"{self.user}@{self.witness}" if self.kind == "direct" else str(self.channel["channel_id"])

    def connect(self, caller: Caller) -> tuple[Any, int]:
        """The client, and the reason of its CONNACK."""
        self.clients.append(wkproto.Client(self.server.tcp, caller.uid, flag=1, token=caller.token))
        return self.clients[-1], self.clients[-1].wait("CONNACK")["reasonCode"]

    def watch(self) -> None:
        self.watcher = self.connect(Caller(self.server, self.witness))[0]
        assert self.kind != "room" or self.watcher.join(self.channel["channel_id"]) == 1

    def seen(self) -> str:
        """What the witness has received so far, and what the store shows."""
        assert self.watcher.ping()
        channel = {**self.channel, "channel_id": self.user} if self.kind == "direct" else self.channel
        return readable([self.watcher.kept,
                         self.call("/channel/messagesync", **channel, login_uid=self.witness, limit=100, include=["reactions"],
                                   enforce=False),
                         self.call("/conversation/list", uid=self.witness, include_profiles=True, enforce=False),
                         self.call("/profiles", uids=[self.user], channels=[self.channel] if self.kind != "direct" else [])])

    def close(self) -> None:
        for client in self.clients:
            client.close()


class Servers(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, options: dict[str, Any]) -> None:
        self.server = client_api.serve(self, srv.merged(OPTIONS, options))

    def moderate(self, verdict: Any) -> dict[str, Any]:
        """The options for a webhook that answers with verdict(request)."""
        hook = Endpoint(lambda path, headers, body: (200, {}, json.dumps(verdict(json.loads(body))).encode()))
        self.addCleanup(hook.close)
        return {"webhook": {"before_send": {"enabled": True, "timeout": "60s", "http_addr": hook.url}}}


class Coverage(unittest.TestCase):
    def test_the_table_has_every_way_and_rule(self) -> None:
        self.assertEqual({rule for rule, _, _ in cells()}, set(RULES))
        self.assertEqual({way for _, way, _ in cells()}, set(WAYS))

    def test_every_refusal_has_a_column_or_a_reason_for_none(self) -> None:
        named = " ".join([*(rule.causes for rule in RULES.values()), *NO_COLUMN.values()]).split()
        self.assertEqual(sorted(named), sorted(CAUSES), "see RULES and NO_COLUMN in publishing.py")

    def test_every_route_has_rows_or_a_reason_for_none(self) -> None:
        exact = {word for words in NO_ROW.values() for word in words.split()}
        for side, method, path in srv.routes():
            ways = [way for way in WAYS.values() if way.route == path]
            if side == "CLIENT" and method != "GET":
                self.assertTrue(all("client API" in way.entries for way in ways), path)
                self.assertTrue(ways or path in exact, f"{path}: see WAYS and NO_ROW in publishing.py")
            elif side == "API" and method != "GET":
                self.assertTrue(ways or any(fnmatch.fnmatchcase(path, word) for word in exact),
                                f"{path}: see WAYS and NO_ROW in publishing.py")


class Table(Servers):
    """Each entry returns PUBLISHED, the reason of a send, or the code of another call."""

    def by_socket(self, s: Scene, way: Any, text: str) -> Any:
        client, reason = s.connect(s.caller)
        if reason == 1:
            ack = way.socket(client, text)
            reason = ack["reasonCode"] if ack else "disconnected"
        return PUBLISHED if reason == 1 else reason

    def of_answer(self, s: Scene, way: Way, status: int, answer: Any) -> Any:
        if status == 200 and answer.get("fail_uids"):
            cause = "larger than the limit" if s.rule is RULES["max"] else CAUSES.get(s.rule.causes, "?")
            return s.rule.reason if cause in answer["reason"][0] else answer
        if status == 200:
            return PUBLISHED
        if "limits.maxPayload" in json.dumps(answer) and status != 403:
            return s.rule.reason if way.sends else "too_large"
        return answer.get("reason" if way.sends else "code", answer)

    def by_client_api(self, s: Scene, way: Way, text: str) -> Any:
        return self.of_answer(s, way, *s.caller.call(way.route, way.request(text)))

    def by_http_api(self, s: Scene, way: Way, text: str) -> Any:
        return self.of_answer(s, way, *self.server.post(way.route, {**way.request(text), "login_uid": s.user}))

    def by_library(self, s: Scene, way: Way, text: str) -> Any:
        wkim = binding()
        try:
            way.library(self.node, text)
        except wkim.Error as error:
            if error.code == wkim.ErrorCode.ETOOBIG:
                return s.rule.reason if way.sends else "too_large"
            if way.sends:
                return error.reason if CAUSES.get(s.rule.causes, "?") in error.text else error
            return error.refusal or ("channel_not_accessible" if isinstance(error, wkim.Refused) else error)
        return PUBLISHED

    ENTRIES = {"socket": by_socket, "client API": by_client_api, "HTTP API": by_http_api, "library": by_library}

    def expected(self, rule: Rule, way: Way, entry: str, cell: str) -> Any:
        if cell == ".":
            return PUBLISHED
        if cell == "d":
            return DROPPED
        return rule.entries.get(entry) or CODES.get(cell) or (rule.reason if way.sends else rule.code)

    def attempt(self, s: Scene, way: Way, entry: str, expected: Any) -> tuple[Any, str]:
        """The outcome and the mark of the last attempt."""
        tries = 1 if not s.rule.repeats else 3 if expected in (PUBLISHED, DROPPED) else ATTEMPTS
        for attempt in range(tries):
            self.offensive = mark = way.mark(attempt)
            outcome = self.ENTRIES[entry](self, s, way, mark + "x" * s.rule.padding)
            if outcome != PUBLISHED:
                break
            way.done += 1
        return outcome, mark

    def play(self, rule: Rule, kind: str, entry: str, row: dict[str, str]) -> dict[str, Any]:
        """Tries the ways of `row`, which maps them to their cells, in one scene.  Returns what is wrong."""
        s = Scene(self.server, kind, rule, WAYS[next(iter(row))].admin)
        try:
            ways = {name: WAYS[name](s) for name in row}
            s.watch()
            rule.impose(s)
            expected = {name: self.expected(rule, way, entry, row[name]) for name, way in ways.items()}
            results = {name: self.attempt(s, way, entry, expected[name]) for name, way in ways.items()}
            due = [mark for name, (outcome, mark) in results.items() if outcome == expected[name] == PUBLISHED]

            def all_arrived() -> str:
                seen = s.seen() + "".join(way.shown() for way in ways.values())
                assert all(mark in seen for mark in due), (kind, entry, [mark for mark in due if mark not in seen])
                return seen
            seen = srv.eventually(all_arrived)
        finally:
            s.close()
        got = {name: (outcome if mark in seen else DROPPED) if outcome == PUBLISHED else
               f"{outcome}, but published" if mark in seen else outcome for name, (outcome, mark) in results.items()}
        return {f"{name}, {kind}, {entry}": f"{got[name]!r}, not {expected[name]!r}" for name in row if got[name] != expected[name]}

    def check(self, options: dict[str, Any]) -> None:
        """The rules that need these options."""
        table = {key: cell for key, cell in cells().items() if RULES[key[0]].options == options and cell != "-"}
        self.offensive = "?"
        if "webhook" in options:
            options = self.moderate(lambda request: {"allow": self.offensive not in readable(request["payload"], "payload")})
        self.start(options)
        scenes: dict[tuple[str, str, str, Any], dict[str, str]] = {}
        for (rule, way, kind), cell in table.items():
            for entry in WAYS[way].entries:
                scenes.setdefault((rule, kind, entry, way if WAYS[way].alone else WAYS[way].admin), {})[way] = cell
        with binding().sync.RemoteNode(self.server.base, token="manager") as self.node:
            wrong = {f"{rule}: {cell}": problem for (rule, kind, entry, _), row in scenes.items()
                     for cell, problem in self.play(RULES[rule], kind, entry, row).items()}
        self.server.stop()
        self.assertFalse(wrong, "".join(f"\n{cell}: {problem}" for cell, problem in wrong.items()))

    def test_every_cell(self) -> None:
        for options in {json.dumps(rule.options): rule.options for rule in RULES.values()}.values():
            with self.subTest(options=options):
                self.check(options)


class Strangers(Servers):
    """clients.startChats"""

    NAME = "Sam Secret"
    LAST = ("/message/revoke", "/user/block", "/conversations/delete", "/group/leave", "/group/disband")   # they end other ways

    def open(self, options: dict[str, Any]) -> None:
        self.start(srv.merged({"clients": {"startChats": False}}, options))
        self.user = Caller(self.server, "user")

    def call(self, path: str, **body: Any) -> Any:
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def connect(self, caller: Caller) -> Any:
        client = wkproto.login(self.server.tcp, caller.uid, flag=1, token=caller.token)
        self.addCleanup(client.close)
        enable_hints(client)
        return client

    def write(self, sender: str, channel_id: str, kind: int, **more: Any) -> int:
        """As the back-end."""
        return int(self.call("/message/send", from_uid=sender, channel_id=channel_id, channel_type=kind, payload=b64("{}"), wait=1,
                             **more)["data"]["message_id"])

    def name(self, *uids: str) -> None:
        for uid in uids:
            self.call("/profile/set", uid=uid, name=uid.title())

    def named(self, uids: list[str], **more: Any) -> list[str]:
        """Those of them whose names the user gets."""
        return [row["uid"] for row in self.user.ok("/profiles", uids=uids, **more)["users"] if row["name"]]

    def try_packets(self, channels: list[tuple[str, int]], payload: bytes) -> None:
        client = self.connect(self.user)
        rpc = wkproto.JsonClient(self.server.tcp, "user", token=self.user.token, deviceFlag=1)
        self.addCleanup(rpc.close)
        for channel_id, kind in channels:
            for flags in wkproto.RED_DOT, wkproto.NO_PERSIST, wkproto.SYNC_ONCE:
                self.assertTrue(client.say(channel_id, kind, payload, flags=flags))
            self.assertTrue(client.say(channel_id, kind, '{"type":99,"cmd":"typing"}', flags=wkproto.NO_PERSIST))
            self.assertTrue(rpc.call("send", channelId=channel_id, channelType=kind, payload=base64.b64encode(payload).decode()))

    def try_routes(self, channels: list[tuple[str, int]], body: dict[str, Any]) -> list[str]:
        """Returns the routes that have shown the stranger's name, or that they are online."""
        shown, understood = [], set()
        routes = [("POST", "/message/send"), ("POST", "/message/sendbatch"), *client_api.ROUTES]
        routes += [route for route in routes if route[1].startswith("/conversation/")]    # after the rows that others make
        for (method, path), (channel_id, kind) in itertools.product(sorted(routes, key=lambda route: route[1] in self.LAST), channels):
            channel = {"channel_id": channel_id, "channel_type": kind}
            request = {**body, **channel, "channels": [channel], "items": [channel], **OWN_FIELDS.get(path, {})}
            answers = [self.user.call(path, {**channel, "include_profiles": "true"} if method == "GET" else taken(path, request), method)[1]]
            if method == "POST" and path.startswith(("/message/send", "/group/", "/profiles")):
                for more in {}, {"subscribers": body["uids"], "channel_id": "", "header": {"sync_once": 1}}:
                    answers.append(self.server.post(path, taken(path, {**request, "login_uid": "user", "from_uid": "user", **more}))[1])
            if any(not isinstance(answer, dict) or answer.get("status") != 400 for answer in answers):
                understood.add(path)
            if self.NAME in str(answers) or "'uid': 'sam', 'online': True" in str(answers):
                shown.append(path)
        self.assertEqual({path for _, path in routes} - understood, set(), "see OWN_FIELDS in publishing.py")
        return sorted(set(shown))

    def approach(self, options: dict[str, Any]) -> tuple[list[str], list[Any]]:
        """Tries everything.  Returns the routes that have shown the stranger, and what has reached them."""
        self.open(options)
        sam = Caller(self.server, "sam")
        self.call("/profile/set", uid="sam", name=self.NAME)
        self.call("/channel", channel_id="own", channel_type=2, subscribers=["user"])
        self.call("/group/member", channel_id="own", member="user", role="owner")
        self.call("/channel", channel_id="sams", channel_type=2, subscribers=["sam"])
        self.call("/group/member", channel_id="sams", member="sam", role="owner")
        self.call("/profile/set", channel_id="sams", name=self.NAME)
        self.call("/channel", channel_id="show", channel_type=9, open=1)
        body = towards("sam", self.write("user", "own", 2, client_msg_no="own", is_stream=1), self.call("/group/invite", channel_id="sams")["code"])
        channels = [(form.format("sam"), kind) for form, kind in STRANGERS] + [("own", 2), ("sams", 2), ("show", 9)]
        client = self.connect(sam)
        self.try_packets(channels, base64.b64decode(body["payload"]))
        shown = self.try_routes(channels, body)
        self.write("marker", "sam", 1)
        self.assertTrue(client.wait("RECV", fromUid="marker") and client.ping())
        rows = [row for row in sam.ok("/conversation/list")["conversations"] if row["channel_id"] not in ("marker", "sams")]
        frames = [frame for frame in client.kept if "marker" not in readable(frame)]
        commands = sam.ok("/message/sync")
        self.server.stop()
        return shown, frames + rows + commands

    def test_nothing_reaches_a_stranger_or_their_name(self) -> None:
        for clients in {"channelTypes": list(range(1, 13))}, {"channelTypes": [], "systemContent": True}:
            with self.subTest(clients=clients):
                self.assertEqual(self.approach({"clients": clients}), ([], []))

    def test_the_same_attempts_succeed_by_default(self) -> None:
        shown, reached = self.approach({"clients": {"startChats": True}})
        self.assertLessEqual({"/profiles", "/conversation/list", "/group/preview"}, set(shown))
        self.assertIn("hello", readable(reached))

    def test_a_chat_that_names_its_users_needs_the_back_end_first(self) -> None:
        self.open({"clients": {"channelTypes": [1, 2, 3, 10, 11]}})
        client = self.connect(self.user)
        self.call("/user/systemuids_add", uids=["robot"])
        robot = self.connect(Caller(self.server, "robot"))
        beginnings: dict[tuple[str, int], Any] = {
            ("ann", 1): lambda: self.write("ann", "user", 1),
            ("bob", 1): lambda: self.write("user", "bob", 1),
            ("robot", 1): lambda: robot.say("user", 1, "hello"),
            ("user|shop", 3): lambda: self.call("/channel", channel_id="user|shop", channel_type=3),
            ("user", 10): lambda: self.call("/channel/subscriber_add", channel_id="user", channel_type=10, subscribers=["ann"]),
            ("bot", 11): lambda: self.write("user", "bot", 11)}
        for channel, begin in beginnings.items():
            self.assertEqual(client.say(*channel, "first")["reasonCode"], 13, channel)
            begin()
            self.assertEqual(client.say(*channel, "second")["reasonCode"], 1, channel)
        self.call("/group/create", login_uid="robot", uids=["user"])

    def test_the_next_holder_of_an_erased_uid_is_a_stranger(self) -> None:
        self.open({})
        self.write("ann", "user", 1)
        self.assertEqual(self.server.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")[0], 202)
        client = self.connect(self.user)
        srv.wait_for(lambda: self.server.call("GET", "/manager/v1/user/erase?uid=ann", port="manager")[1]["state"] == "done")
        self.name("ann")
        self.assertEqual((client.say("ann", 1, "hello")["reasonCode"], self.named(["ann"])), (13, []))
        self.write("ann", "user", 1)
        self.assertEqual((client.say("ann", 1, "hello")["reasonCode"], self.named(["ann"])), (1, ["ann"]))

    def test_users_see_the_people_in_their_chats(self) -> None:
        self.open({})
        people = ["user", "peer", "member", "writer", "speaker", "listener", "viewer", "stranger"]
        self.name(*people)
        self.write("user", "peer", 1)
        self.call("/channel", channel_id="order", channel_type=2, subscribers=["user", "member"])
        self.write("writer", "order", 2)
        self.call("/channel", channel_id="news", channel_type=6, subscribers=["user", "listener"])
        room = {"channel_id": "show", "channel_type": 9}
        self.call("/channel", **room, open=1, subscribers=["viewer"])
        self.write("speaker", "show", 9)
        srv.eventually(lambda: self.assertEqual(self.named(people), people[:4]))
        self.assertEqual(self.named(people, channels=[room]), people[:5])
        self.assertEqual([row["name"] for row in self.call("/profiles", uids=people)["users"]], [uid.title() for uid in people])
        rows = {row["channel_id"]: row for row in self.user.ok("/conversation/list", include_profiles=True)["conversations"]}
        self.assertEqual((rows["peer"]["profile"]["name"], rows["order"]["sender_profile"]["name"]), ("Peer", "Writer"))
        message_id = str(self.write("member", "order", 2))
        self.user.ok("/message/report", channel_id="order", channel_type=2, message_id=message_id)
        self.user.ok("/user/block", uids=["member", "stranger"])
        self.call("/channel/subscriber_remove", channel_id="order", channel_type=2, subscribers=["user"])
        self.assertEqual(self.named(people, channels=[{"channel_id": "order", "channel_type": 2}]), people[:2])

    def test_many_names_in_many_chats_follow_the_same_rule(self) -> None:
        """With these numbers, shared groups are found from the others' lists, and short lists and histories are scanned."""
        self.open({"cluster": {"slotCount": 4}})
        members, strangers = ([f"{kind}{i}" for i in range(24)] for kind in ("member", "stranger"))
        writers = ["in-short", "in-long", "of-deleted", "has-left"]
        unlisted, hidden = "unlisted", ["removed", "listener", "pretender"]
        self.name(*members, *strangers, *writers, unlisted, *hidden)
        for i, member in enumerate(members):
            self.call("/channel", channel_id=f"g{i // 2 * 2}" if i < 4 else f"g{i}", channel_type=2, subscribers=["user", member])
        self.call("/channel", channel_id="theirs", channel_type=2, subscribers=strangers + members)
        self.call("/channel", channel_id="news", channel_type=6, subscribers=["user", "listener"])
        self.call("/channel/subscriber_add", channel_id="g4", channel_type=2, subscribers=["removed", "has-left", unlisted])
        self.write("has-left", "g4", 2)
        self.call("/channel/subscriber_remove", channel_id="g4", channel_type=2, subscribers=["removed", "has-left"])
        self.call("/conversations/delete", uid=unlisted, channel_id="g4", channel_type=2)
        self.call("/conversations/setUnread", uid="pretender", channel_id="g5", channel_type=2, unread=1, enforce=False)
        self.write("in-short", "g5", 2)
        for sender in ["member6"] * 40 + ["in-long"]:
            self.write(sender, "g6", 2)
        for sender in "of-deleted", "member7":
            self.write(sender, "g7", 2)
        self.call("/messages/retention", channel_id="g7", channel_type=2, through_seq=1)
        seen = [*members, *writers, unlisted]
        self.assertEqual(self.named(strangers + seen + hidden), seen)
        self.assertEqual(self.named(members), members)
        self.call("/channel/blacklist_add", channel_id="g9", channel_type=2, uids=["user"])
        self.assertEqual(self.named(members + strangers), members[:9] + members[10:])

    def test_users_see_the_members_that_a_data_source_names(self) -> None:
        source, lists = data_source(self)
        lists.update({("getSubscribers", "order"): ["user", "member"], ("getSubscribers", "other"): ["stranger"]})
        self.open({"datasource": source})
        self.name("member", "stranger")
        for group in "order", "other":
            self.write("shop", group, 2)
        srv.eventually(lambda: self.assertEqual(self.named(["member", "stranger"]), ["member"]))


class InRoom(Servers):
    def open(self, options: dict[str, Any], slow_mode: int = 0, admin: bool = False) -> None:
        self.start(options)
        self.s = Scene(self.server, "room", admin=admin)
        self.addCleanup(self.s.close)
        self.s.watch()
        self.s.call("/channel/info", **self.s.channel, slow_mode=slow_mode)

    def message(self, number: str, **more: Any) -> str:
        """One of the user's that has taken no turn."""
        return str(self.s.call("/message/send", **self.s.channel, from_uid=self.s.user, payload=b64("{}"),
                               client_msg_no=number, **more)["data"]["message_id"])

    def post(self, path: str, **body: Any) -> int:
        status, self.answer = self.s.caller.call(path, {**self.s.channel, **body})
        return int(status)

    def event(self, number: str, kind: str, payload: Any = None, event_id: str = "") -> int:
        return self.post("/message/event", client_msg_no=number, event_id=event_id or f"e{next(numbers)}",
                         event_type="stream." + kind, payload=payload)

    def say(self, payload: str, **more: Any) -> int:
        return int(self.s.connect(self.s.caller)[0].say(*self.s.channel.values(), payload, **more)["reasonCode"])


class Rooms(InRoom):
    """What a table of single attempts cannot show."""

    def test_an_edit_takes_the_turn_and_its_repeat_is_free(self) -> None:
        self.open({}, slow_mode=3600)
        own, other = self.message("own"), str(self.s.call("/message/send", **self.s.channel, payload=b64("{}"))["data"]["message_id"])
        self.assertEqual(self.post("/message/update", **edit(other, "not mine")), 403)
        self.assertEqual([self.post("/message/update", **edit(own, "first")) for _ in "12"], [200, 200])
        self.assertEqual(self.post("/message/update", **edit(own, "stale")), 409)
        self.assertEqual(self.post("/message/update", **edit(own, "second", 1)), 429)
        self.assertIn("slow_mode", self.answer["msg"])
        self.assertTrue(3000 < int(self.s.caller.headers["Retry-After"]) <= 3601)
        self.assertEqual((self.say("more"), self.post("/message/revoke", message_id=own)), (22, 200))

    def test_a_stream_can_be_kept_alive_and_ended_without_a_turn(self) -> None:
        self.open({}, slow_mode=3600)
        for number in "abc":
            self.message(number, is_stream=1)
        self.assertEqual([self.event("a", "delta", {"kind": "text", "delta": "one"}, "same") for _ in "12"], [200, 200])
        whole, other = ({"snapshot": {"kind": "text", "text": text}} for text in ("one", "two"))
        for kind, payload in (("delta", {"kind": "tool", "name": "two"}), ("custom", {"text": "two"}), ("finish", other),
                              ("cancel", other), ("error", {"error": "two"}), ("close", {"text": "two"}),
                              ("finish", {**whole, "note": "two"}), ("cancel", "two"),
                              ("error", {"error": {"text": "two"}}), ("close", {"end_reason": "two"})):
            self.assertEqual(self.event("a", kind, payload), 429, kind)
        self.assertEqual([self.event("a", "delta", {"kind": "text", "delta": ""}), self.event("a", "finish", whole),
                          self.event("b", "close"), self.event("c", "error")], [200] * 4)
        self.assertNotIn("two", self.s.seen())

    def test_a_finish_with_its_text_takes_one_turn(self) -> None:
        self.open({}, slow_mode=3600)
        self.message("a", is_stream=1)
        self.assertEqual((self.event("a", "finish", {"snapshot": {"kind": "text", "text": "all"}}), self.say("more")), (200, 22))

    def test_only_a_reaction_in_words_takes_a_turn(self) -> None:
        self.open({}, slow_mode=3600)
        message = self.message("m")
        self.assertEqual([self.post("/message/reaction", message_id=message, emoji="bravo", on=True) for _ in "12"], [200, 200])
        free = ["+1", "赞", "❤️", "👍🏽", "👨‍👩‍👧‍👦", "🇩🇪", "1️⃣"]
        for emoji in *free, "buy", "加微信", "🅑🅤🅨", "👍 buy":
            self.assertEqual(self.post("/message/reaction", message_id=message, emoji=emoji, on=True), 200 if emoji in free else 429, emoji)
        self.assertEqual(self.post("/message/reaction", message_id=message, emoji="bravo", on=False), 200)

    def test_admins_have_the_size_limit_but_no_slow_mode(self) -> None:
        self.open({}, slow_mode=3600, admin=True)
        self.message("a", is_stream=1)
        self.assertEqual([self.event("a", "delta", {"kind": "text", "delta": "x" * 16384}) for _ in "123"], [200, 200, 413])
        self.assertEqual(self.event("a", "finish", {"snapshot": {"kind": "text", "text": "x" * 32768}}), 200)
        self.assertEqual([self.say("x" * 32000), self.say("x" * 32000, number="n" * 1000)], [1, 11])
        self.s.call("/message/send", **self.s.channel, from_uid=self.s.user, payload=b64("x" * 40000))

    def test_text_that_alone_exceeds_the_copy_budget_is_refused_for_good(self) -> None:
        self.open({"limits": {"roomCopiesPerSecond": 1}})
        self.assertEqual(self.say("x" * 20000), 11)

    def test_viewers_get_no_red_dot(self) -> None:
        self.open({})
        self.assertEqual([self.say("hi", flags=wkproto.RED_DOT | more) for more in (0, wkproto.NO_PERSIST)], [1, 1])
        self.assertEqual([self.s.watcher.wait("RECV")["flags"] for _ in "12"], [0, wkproto.NO_PERSIST])

    def test_moderation_sees_a_new_reaction_and_cannot_rewrite_it(self) -> None:
        asked = []

        def verdict(request: dict[str, Any]) -> dict[str, Any]:
            asked.append((request["client_msg_no"], json.loads(base64.b64decode(request["payload"]))))
            return {"allow": True, "payload": b64(json.dumps(asked[-1][1]).replace("casino", "******"))}
        self.open(self.moderate(verdict))
        message = self.message("m")
        self.assertEqual([self.post("/message/reaction", message_id=message, emoji=emoji, on=on)
                          for emoji, on in (("👍", True), ("👍", False), ("casino", True))], [200, 200, 403])
        self.assertEqual(asked[1:], [("____reaction", {"type": 1, "content": text}) for text in ("👍", "casino")])


class RoomsByLibrary(InRoom):
    def test_text_that_alone_exceeds_the_copy_budget_is_refused_for_good(self) -> None:
        self.open({"limits": {"roomCopiesPerSecond": 1}})
        wkim, long, own = binding(), "x" * 20000, self.message("own")
        with wkim.sync.RemoteNode(self.server.base, token="manager") as node:
            for call in (lambda: node.send(payload=long, **self.s.channel, from_uid=self.s.user, enforce=True),
                         lambda: node.updates(**self.s.channel, login_uid=self.s.user).edit(int(own), long)):
                with self.assertRaisesRegex(wkim.Refused, "too long for limits.roomCopiesPerSecond") as refused:
                    call()
                self.assertEqual(refused.exception.outcome(), wkim.Outcome.REFUSED)


if __name__ == "__main__":
    unittest.main()
