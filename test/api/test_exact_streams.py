#!/usr/bin/env python3
"""Retried deltas, final snapshots, offsets, and events that users post with their own token."""
import base64
import json
import unittest
from typing import Any

import client_api
import test_streams
import wkproto
from receiver import Endpoint
from test_streams import EVENT_IDS, ROOM


def whole(text: str) -> dict[str, str]:
    return {"kind": "text", "text": text}


def delta(text: str) -> dict[str, str]:
    return {"kind": "text", "delta": text}


class Exact(test_streams.Case):
    def deltas(self, number: str, *pieces: str) -> None:
        for name, text in (piece.split(":") for piece in pieces):
            self.assertEqual(self.event(number, text, event_id=name), 200)

    def restart(self) -> None:
        self.assertEqual(self.server.stop(), 0)
        self.server.start()

    def test_a_repeat_is_applied_once_also_from_saved_rows(self) -> None:
        self.begin()
        self.open("pay")
        self.open("reuse")
        self.deltas("pay", "1:Pay 1", "2:0", "2:0", "3:0", "1:Pay 1")
        self.deltas("reuse", "1:a", "1:b", "1:b")
        for _ in "from chunks", "from the lane's row":
            self.restart()
            self.deltas("pay", "2:0", "3:0", "4: euros")
            self.deltas("reuse", "1:b")
            self.assertEqual([self.event(number, kind="note") for number in ("pay", "reuse")], [200, 200])
        self.assertEqual(self.texts(), ["Pay 100 euros", "abbbb"])

    def test_a_snapshot_keeps_its_further_members_until_its_text_changes(self) -> None:
        def snapshots() -> list[Any]:
            return [m["event_meta"]["events"][0]["snapshot"] for m in self.ok("/channel/messagesync", login_uid="ann")["messages"]]

        cited = {**whole("final"), "sources": ["a"]}
        snapshot, finish = ("snapshot", cited), ("finish", {"snapshot": cited})
        cases = [([finish], cited), ([("close", {"snapshot": cited})], cited), ([snapshot, ("finish", {})], cited),
                 ([snapshot, ("cancel", {})], cited), ([snapshot, ("delta", delta("!"))], whole("final!")),
                 ([snapshot, ("finish", {"snapshot": whole("final")})], whole("final")), ([snapshot, ("snapshot", whole(""))], whole(""))]
        self.begin()
        for number, (events, _) in enumerate(cases):
            self.open(str(number))
            for kind, payload in ("delta", delta("draft")), *events:
                self.assertEqual(self.event(str(number), kind=kind, payload=payload), 200)
        for _ in "from memory", "from rows":
            self.assertEqual(snapshots(), [expected for _, expected in cases])
            self.assertEqual(self.texts()[:4], ["final"] * 4)
            self.restart()

    def test_a_replay_after_a_crash_restores_what_was_lost(self) -> None:
        self.begin()
        self.open("m")
        for _ in range(2):
            self.server.kill()
            self.server.start()
            self.deltas("m", "1:Do ", "2:not")
        self.assertEqual(self.texts(), ["Do not"])

    def test_a_final_snapshot_becomes_the_answer(self) -> None:
        self.begin()
        for kind in "finish", "close", "cancel", "error":
            self.open(kind)
            self.deltas(kind, "1:hole")
            for text in kind, "too late":
                self.assertEqual(self.event(kind, kind=kind, payload={"snapshot": whole(text)}), 200)
        for number, pieces, snapshot in ("bare", [], whole("bare")), ("json", ["1:kept", "1:kept"], {"tokens": 3}):
            self.open(number)
            self.deltas(number, *pieces)
            self.assertEqual(self.event(number, kind="finish", payload={"snapshot": snapshot}), 200)
        before = self.texts()
        self.server.kill()
        self.server.start()
        self.assertEqual([before, self.texts()], [["finish", "close", "cancel", "error", "bare", "kept"]] * 2)
        self.assertEqual(self.event("bare", enforce=True, from_uid="bot"), 200)

    def test_offsets_count_bytes(self) -> None:
        self.begin()
        ann = wkproto.login(self.server.tcp, "ann")
        self.addCleanup(ann.close)
        self.open("m")
        self.deltas("m", "1:你好", "1:你好", "2:, ")
        self.assertEqual([self.event("m", "Ann", event_id="3", text_offset=at) for at in (-1, "8", 7, 9, 8, 8)],
                         [400, 400, 409, 409, 200, 200])
        self.assertEqual([json.loads(ann.wait("EVENT")["data"])["text_offset"] for _ in range(3)], [0, 6, 8])
        self.assertEqual((self.event("m", kind="close", text_offset=11), self.texts()), (400, ["你好, Ann"]))


class Users(test_streams.Case):
    def start(self, **options: Any) -> None:
        self.server = client_api.serve(self, options)
        self.users = {uid: client_api.Caller(self.server, uid) for uid in ("bot", "ann", "eve")}
        self.ok("/channel", subscribers=["ann", "bot"])
        self.open("m")

    def post(self, uid: str, kind: str, payload: Any = None, **more: Any) -> str:
        """The lane's status, or the error's code."""
        status, answer = self.users[uid].call("/message/event", {
            **ROOM, "client_msg_no": "m", "event_id": str(next(EVENT_IDS)), "event_type": "stream." + kind, "payload": payload, **more})
        return str(answer["data"]["stream_status"] if status == 200 else answer["code"])

    def test_only_the_author_writes(self) -> None:
        self.start(limits={"maxPayload": "200KiB"})
        self.open("plain", is_stream=0)
        self.assertEqual(self.event("m", "notes", from_uid="ann", event_key="hers", visibility="private"), 200)
        cases: list[tuple[str, dict[str, Any], str]] = [
            ("bot", {}, "open"), ("ann", {}, "not_author"), ("ann", {"from_uid": "bot"}, "not_author"),
            ("eve", {"from_uid": "bot"}, "channel_not_accessible"), ("bot", {"client_msg_no": "no"}, "message_not_found"),
            ("bot", {"client_msg_no": "plain"}, "message_not_updatable"), ("bot", {"text_offset": 0}, "offset_mismatch"),
            ("bot", {"event_key": "hers", "visibility": "public"}, "not_author"),
            ("bot", {"event_type": "group_updated"}, "invalid_request"), ("bot", {"event_id": "x" * 256}, "invalid_request")]
        for uid, more, wanted in cases:
            self.assertEqual(self.post(uid, "delta", delta("a"), **more), wanted, (uid, more))
        self.assertEqual(self.post("ann", "cancel"), "not_author")
        self.assertEqual([self.post("bot", "delta", delta("x" * n), event_key="long") for n in (210000, *[200000] * 6)],
                         ["invalid_request", *["open"] * 5, "too_large"])
        self.assertEqual([self.event("m", "b", enforce=True, from_uid=uid) for uid in ("", "ann", "eve", "bot")], [400, 403, 403, 200])
        self.assertEqual([self.event("m", "c", enforce=True, from_uid="bot", login_uid=uid) for uid in ("", 7, "ann")], [400, 400, 403])
        self.ok("/channel/info", channel_id="bot", channel_type=1, send_ban=1)
        self.assertEqual([self.post("bot", "finish", payload) for payload in ({"snapshot": whole("x")}, {})],
                         ["channel_not_accessible", "closed"])
        self.assertEqual(self.texts(), ["ab", ""])

    def test_the_reader_of_a_direct_chat_stops_the_answer(self) -> None:
        self.start()
        to_ann, to_bot = ({"channel_id": uid, "channel_type": 1} for uid in ("ann", "bot"))
        bot = wkproto.login(self.server.tcp, "bot", flag=1, token=self.users["bot"].token)
        self.addCleanup(bot.close)
        bot.say("ann", 1, "{}", number="m", setting=2)
        self.assertEqual(self.post("bot", "delta", delta("Once"), **to_ann), "open")
        self.assertEqual(self.post("ann", "cancel", {"snapshot": whole("forged")}, **to_bot), "not_author")
        self.assertEqual(self.post("eve", "cancel", **to_bot), "message_not_found")
        self.assertEqual(self.post("ann", "cancel", **to_bot), "cancelled")
        told = json.loads(bot.wait("EVENT", event="stream.cancel")["data"])
        self.assertEqual((told["from_uid"], told["channel_id"]), ("bot", "ann"))
        self.assertEqual(self.post("bot", "delta", delta(" upon"), **to_ann), "cancelled")
        self.assertEqual(self.post("bot", "finish", {"snapshot": whole("Once upon")}, **to_ann), "closed")
        [message] = self.users["ann"].ok("/channel/messagesync", **to_bot)["messages"]
        self.assertEqual(base64.b64decode(message["stream_data"]), b"Once")

    def test_moderation_sees_whole_texts(self) -> None:
        def moderate(_path: str, _headers: Any, body: bytes) -> tuple[int, dict[str, str], bytes]:
            text = base64.b64decode(json.loads(body)["payload"])
            verdict = {"allow": b"spam" not in text, "payload": base64.b64encode(text.replace(b"darn", b"*")).decode()}
            return 500 if b"fail" in text else 200, {}, json.dumps(verdict).encode()
        hook = Endpoint(moderate)
        self.addCleanup(hook.close)
        self.start(webhook={"before_send": {"enabled": True, "http_addr": hook.url, "timeout": "30s"}})
        for kind, payload, wanted, text in [
                ("delta", delta("sp"), "snapshot_required", ""), ("snapshot", whole("sp"), "open", "sp"),
                ("snapshot", whole("spam"), "moderation_refused", "sp"), ("snapshot", whole("fail"), "unavailable", "sp"),
                ("error", {"snapshot": whole("a"), "error": "spam"}, "moderation_refused", "sp"),
                ("snapshot", {**whole("a"), "sources": "spam"}, "moderation_refused", "sp"),
                ("finish", {"snapshot": {**whole("a"), "sources": "spam"}}, "moderation_refused", "sp"),
                ("note", {"a": "darn"}, "moderation_refused", "sp"), ("snapshot", whole("darn"), "open", "*"),
                ("finish", {"snapshot": whole("darn it")}, "closed", "* it"), ("snapshot", whole("late"), "closed", "* it")]:
            self.assertEqual((self.post("bot", kind, payload), self.texts()), (wanted, [text]), payload)

    def test_events_count_as_sends(self) -> None:
        self.start(limits={"sendPerSecondPerUser": 1})
        self.assertIn("budget_exceeded", (self.post("bot", "delta", delta("a")) for _ in range(500)))

    def test_the_route_needs_its_key(self) -> None:
        self.start(clientApi={"streams": False})
        self.assertEqual(self.post("bot", "close"), "not_configured")


if __name__ == "__main__":
    unittest.main()
