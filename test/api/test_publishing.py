"""Every rule holds for every way to publish, in every kind of channel, through every entry.

publishing.py has the table.  A cell is checked twice: by the answer that the user gets, and by what another user
receives or can read afterwards.  The entry `library` is the Python binding on a remote node, so it needs `make all`.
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
from client_api import Caller
from publishing import CODES, DROPPED, KINDS, NO_COLUMN, NO_ROW, PUBLISHED, RULES, WAYS, Rule, Way, cells
from receiver import Endpoint
from updates import b64, edit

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
            self.call("/channel", **self.channel, open=1, subscribers=[self.user, self.witness] if kind == "group" else [])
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


class Rooms(Servers):
    """What a table of single attempts cannot show."""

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
        wkim, long, own = binding(), "x" * 20000, self.message("own")
        self.assertEqual(self.say(long), 11)
        with wkim.sync.RemoteNode(self.server.base, token="manager") as node:
            for call in (lambda: node.send(payload=long, **self.s.channel, from_uid=self.s.user, enforce=True),
                         lambda: node.updates(**self.s.channel, login_uid=self.s.user).edit(int(own), long)):
                with self.assertRaisesRegex(wkim.Refused, "too long for limits.roomCopiesPerSecond") as refused:
                    call()
                self.assertEqual(refused.exception.outcome(), wkim.Outcome.REFUSED)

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


if __name__ == "__main__":
    unittest.main()
