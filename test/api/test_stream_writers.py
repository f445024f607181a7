#!/usr/bin/env python3
"""A finished answer is whole and has one writer, and moderation does not multiply what its readers get.

usage: python3 test/api/test_stream_writers.py [-v]
"""
import base64
import json
import unittest
import uuid
from typing import Any

import server as srv
import wkproto
from receiver import Endpoint
from updates import b64

SMALL = {"cluster": {"slotCount": 4}, "search": {"on": False}}


class Answer:
    """A stream from bot to ann."""

    def __init__(self, server: srv.Server, **common: object) -> None:
        self.server, self.common = server, common
        self.address = {"from_uid": "bot", "channel_id": "ann", "channel_type": 1, "client_msg_no": uuid.uuid4().hex}
        assert server.post("/message/send", {**self.address, "is_stream": 1, "payload": b64("{}")})[0] == 200

    def post(self, kind: str, payload: object = None, **more: object) -> Any:
        """The data of the response, or the code of a refusal."""
        event = {"event_id": uuid.uuid4().hex, "event_type": "stream." + kind, "payload": payload}
        answer = self.server.post("/message/event", {**self.address, **self.common, **event, **more})[1]
        return answer.get("data") or answer["code"]

    def append(self, text: str, **more: object) -> Any:
        return self.post("delta", {"kind": "text", "delta": text}, **more)

    def replace(self, text: str, **more: object) -> Any:
        return self.post("snapshot", {"kind": "text", "text": text}, **more)

    def shown(self) -> tuple[str, str]:
        page = self.server.post("/channel/messagesync", {"login_uid": "ann", "channel_id": "bot", "channel_type": 1, "limit": 100})[1]
        [row] = [one for one in page["messages"] if one["client_msg_no"] == self.address["client_msg_no"]]
        return row["event_meta"]["state"], base64.b64decode(row.get("stream_data") or "").decode()


class Writers(srv.Running, unittest.TestCase):
    def test_an_answer_that_a_crash_may_have_cut_finishes_only_with_its_whole_text(self) -> None:
        server = self.serve(SMALL)

        def cut_answers() -> list[Answer]:
            """It fails if the machine stalls before the crash, because the server saves all text during a pause."""
            answers = [Answer(server) for _ in range(5)]
            said = [answer.append(piece) for piece in ("Do ", "not ") for answer in answers]
            server.kill()
            server.start()
            self.assertNotIn("text_lost", str(said))
            self.assertEqual([answer.append("").get("text_lost") for answer in answers], [True] * 5)
            return answers

        careless, silent, closing, mending, final = srv.eventually(cut_answers, 120)
        self.assertEqual([answer.append("pay")["text_lost"] for answer in (careless, closing, mending, final)], [True] * 4)
        self.assertNotIn("text_lost", mending.replace("Do not pay"))
        closing.post("close")
        final.post("finish", {"snapshot": {"kind": "text", "text": "Do not pay"}})
        self.assertEqual([answer.post("finish")["stream_state"] for answer in (careless, silent, mending)], ["failed", "failed", "finished"])
        self.assertEqual([answer.shown()[0] for answer in (careless, silent, closing)], ["failed"] * 3)
        self.assertEqual([answer.shown() for answer in (mending, final)], [("finished", "Do not pay")] * 2)

    def test_a_stop_cuts_nothing_and_a_later_attempt_shuts_out_an_earlier_one(self) -> None:
        server = self.serve(SMALL)
        plain, taken = Answer(server), Answer(server)
        for piece in "Do ", "not ":
            plain.append(piece)
        taken.append("old", text_offset=0, attempt=1)
        taken.replace("new", attempt=2)
        self.assertEqual(taken.append("er", text_offset=3, attempt=1), "superseded")
        self.assertEqual(server.stop(), 0)
        server.start()
        self.assertNotIn("text_lost", plain.append("pay"))
        self.assertEqual([taken.append("x", event_key="notes", attempt=1), taken.post("finish", attempt=1)], ["superseded"] * 2)
        taken.append(" text", text_offset=3, attempt=2)
        plain.post("finish")
        taken.post("finish", attempt=2)
        self.assertEqual([plain.shown(), taken.shown()], [("finished", "Do not pay"), ("finished", "new text")])

    def test_readers_get_only_what_a_moderated_snapshot_adds(self) -> None:
        hook = Endpoint(lambda *_: (200, {}, b'{"allow":true}'))
        self.addCleanup(hook.close)
        server = self.serve({**SMALL, "webhook": {"before_send": {"enabled": True, "http_addr": hook.url, "timeout": "30s"}}})
        ann = wkproto.login(server.tcp, "ann")
        self.addCleanup(ann.close)
        answer, seen = Answer(server, enforce=True), []
        for text in "世界", "世界 is", "other":
            answer.replace(text)
            event = ann.wait("EVENT")
            data = json.loads(event["data"])
            seen.append((event["event"], data.get("text_offset"), data["payload"].get("delta") or data["payload"]["text"]))
        self.assertEqual(seen[1:], [("stream.delta", 6, " is"), ("stream.snapshot", None, "other")])
        self.assertEqual(answer.shown(), ("open", "other"))


if __name__ == "__main__":
    unittest.main()
