"""Streams whose deltas split a UTF-16 pair, and answers that their author withdraws."""
import base64
import itertools
import json
import unittest
from typing import Any

import client_api
import server as srv
import wkproto
from access import SEARCH
from fields import taken
from pushed import Pushed, register
from receiver import Receiver

CLUB = {"channel_id": "club", "channel_type": 2}
FIRST, SECOND, PAIR, ALONE = "\ud83c", "\udf89", "🎉", "\ufffd"
ENDS = "finish", "close", "cancel", "error"
IDS = itertools.count()
OPTIONS = {"cluster": {"slotCount": 4}}


def final(text: str) -> dict[str, Any]:
    return {"snapshot": {"kind": "text", "text": text}}


class Streams(srv.Running, unittest.TestCase):
    def ok(self, node: srv.Server, path: str, **body: Any) -> Any:
        status, answer = node.post(path, {**taken(path, CLUB), **body})
        self.assertEqual(status, 200, (path, answer))
        return answer

    def restart(self, node: srv.Server) -> None:
        self.assertEqual(node.stop(), 0)
        node.start()

    def open(self, node: srv.Server, number: str, **more: Any) -> None:
        self.ok(node, "/channel", subscribers=["anna", "bot"])
        self.ok(node, "/message/send", from_uid="bot", payload=base64.b64encode(b'{"type":1}').decode(), is_stream=1, wait=1,
                client_msg_no=number, **more)

    def event(self, number: str, kind: str, payload: Any = None, **more: Any) -> dict[str, Any]:
        return {**CLUB, "from_uid": "bot", "client_msg_no": number, "event_id": str(next(IDS)), "event_type": "stream." + kind,
                "payload": payload, **more}

    def post(self, node: srv.Server, number: str, kind: str, payload: Any = None, **more: Any) -> int:
        return int(node.post("/message/event", self.event(number, kind, payload, **more))[0])

    def write(self, node: srv.Server, number: str, *pieces: str, **more: Any) -> None:
        for piece in pieces:
            self.assertEqual(self.post(node, number, "delta", {"kind": "text", "delta": piece}, **more), 200, ascii(piece))

    def message(self, node: srv.Server, number: str) -> Any:
        return next(m for m in self.ok(node, "/channel/messagesync", login_uid="anna", limit=100)["messages"]
                    if m["client_msg_no"] == number)

    def text(self, node: srv.Server, number: str, lane: str = "main") -> str:
        lanes = self.message(node, number)["event_meta"]["events"]
        return str(next(one for one in lanes if one["event_key"] == lane)["snapshot"]["text"])

    def listen(self, node: srv.Server) -> wkproto.Client:
        self.ok(node, "/user/token", uid="anna", token="anna", device_flag=0)
        client = wkproto.login(node.tcp, "anna", token="anna")
        self.addCleanup(client.close)
        return client

    def test_halves_are_joined_or_replaced(self) -> None:
        node = self.serve(OPTIONS)
        anna = self.listen(node)
        cases = {("a" + FIRST, SECOND + "b"): f"a{PAIR}b", (FIRST, "", SECOND + FIRST, SECOND): PAIR * 2,
                 (FIRST, "b"): ALONE + "b", (FIRST, FIRST, SECOND): ALONE + PAIR, ("a", SECOND, SECOND): "a" + ALONE * 2,
                 (FIRST + "a" + SECOND,): f"{ALONE}a{ALONE}", (FIRST, ALONE): ALONE * 2,
                 ("\\ud83c", "\\" + FIRST, SECOND + '"'): f'\\ud83c\\{PAIR}"'}
        for number, (pieces, text) in enumerate(cases.items()):
            self.open(node, str(number))
            for piece in pieces:
                self.write(node, str(number), piece, piece, event_id=str(next(IDS)))  # each is retried
            self.assertEqual(self.text(node, str(number)), text)
            heard = ""
            for _ in pieces:
                event = json.loads(anna.wait("EVENT", event="stream.delta")["data"])
                self.assertEqual(event["text_offset"], len(heard.encode()))
                heard += event["payload"]["delta"]
            self.assertEqual(heard, text)

        self.open(node, "offsets")
        for count, counted in enumerate((0, 1, 3)):  # what encoders make of a lone half
            self.write(node, "offsets", FIRST, text_offset=4 * count)
            self.write(node, "offsets", FIRST, event_key="other")
            self.assertEqual(self.post(node, "offsets", "delta", {"kind": "text", "delta": "x"}, text_offset=4 * count + 4), 409)
            self.write(node, "offsets", SECOND, text_offset=4 * count + counted)
        self.assertEqual([self.text(node, "offsets", lane) for lane in ("main", "other")], [PAIR * 3, ALONE * 2])
        self.assertEqual(self.post(node, "offsets", "snapshot", {"kind": "text", "text": "new" + FIRST}), 200)
        self.write(node, "offsets", SECOND, text_offset=6)
        self.assertEqual(self.text(node, "offsets"), "new" + PAIR)

    def test_a_waiting_half_survives_a_restart_and_every_end(self) -> None:
        node = self.serve(OPTIONS)
        for number in (*ENDS, "final", "goes on", "abandoned"):
            self.open(node, number)
            self.write(node, number, "a" + FIRST)
        self.restart(node)
        self.write(node, "goes on", SECOND)
        for end in ENDS:
            self.assertEqual(self.post(node, end, end), 200)
        self.assertEqual(self.post(node, "final", "finish", final("b")), 200)
        node.options["streamCache"] = {"chunkInactivityTimeout": "200ms"}
        node.write_config()
        self.restart(node)
        srv.eventually(lambda: self.assertEqual(self.text(node, "abandoned"), "a" + ALONE), 60)
        self.assertEqual([self.text(node, number) for number in (*ENDS, "final", "goes on")], ["a" + ALONE] * 4 + ["b", "a" + PAIR])
        self.assertIn(json.dumps("a" + ALONE), json.dumps(self.ok(node, "/message/eventsync", client_msg_no="finish")))

    def test_a_cancel_or_an_error_with_an_empty_text_withdraws_the_answer(self) -> None:
        node = self.serve(OPTIONS)
        for end in ENDS:
            self.open(node, end)
            self.write(node, end, "4711")
            self.assertEqual([self.post(node, end, end, final("")) for _ in range(2)], [200, 200])
        self.assertEqual([self.text(node, end) for end in ENDS], ["4711", "4711", "", ""])
        self.assertEqual(self.post(node, "close", "cancel", final("")), 400)
        body = json.dumps(self.event("close", "delta", {"kind": "text", "delta": "?"})).encode().replace(b"?", b"\xe4")
        self.assertEqual(node.call("POST", "/message/event", raw=body)[0], 400)

    def test_a_withdrawn_answer_shows_nowhere_and_a_stop_withdraws_nothing(self) -> None:
        pushed, hook = Pushed(self), Receiver()
        self.addCleanup(hook.close)
        node = client_api.serve(self, {"push": {"httpAddr": pushed.url}, "feed": {"on": True},
                                       "webhook": {"httpAddr": hook.url, "focusEvents": ["msg.stream"]}})
        users = {uid: client_api.Caller(node, uid) for uid in ("anna", "bot")}
        register(node, "anna", device_flag=1)
        for number in "cancel", "error", "stopped":
            self.open(node, number, header={"red_dot": 1})
            self.write(node, number, "kept" if number == "stopped" else "doorcode" + FIRST)
        self.assertEqual(self.post(node, "cancel", "cancel", final("")), 200)
        self.assertEqual(users["bot"].call("/message/event", self.event("error", "error", {**final(""), "error": "filter"}))[0], 200)
        self.ok(node, "/group/member", member="anna", role="admin")
        self.assertEqual(users["anna"].call("/message/event", self.event("stopped", "cancel", final("")))[0], 403)
        self.assertEqual(users["anna"].call("/message/event", self.event("stopped", "cancel"))[0], 200)

        def notified() -> list[str]:
            return sorted(json.loads(base64.b64decode(e["payload"])).get("content", "") for e in pushed.accepted)

        def hooked() -> dict[str, bytes]:
            return {m["client_msg_no"]: base64.b64decode(m.get("stream_data", "")) for _, body in hook.all("msg.stream") for m in body}

        def found(word: str) -> int:
            return len(users["anna"].ok(SEARCH, payload={"content": word})["messages"])
        srv.eventually(lambda: self.assertEqual(notified(), ["", "", "kept…"]), 60)
        srv.eventually(lambda: self.assertEqual(hooked(), {"cancel": b"", "error": b"", "stopped": b"kept"}), 60)
        srv.eventually(lambda: self.assertEqual((found("kept"), found("doorcode")), (1, 0)), 60)
        self.restart(node)
        for number in "cancel", "error":
            shown = [self.message(node, number), self.ok(node, "/message/eventsync", client_msg_no=number),
                     self.ok(node, "/messages", login_uid="anna", client_msg_nos=[number])]
            self.assertNotRegex(json.dumps(shown), "doorcode|ZG9vcmNv")


if __name__ == "__main__":
    unittest.main()
