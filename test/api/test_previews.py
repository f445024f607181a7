"""Lists and pages that cost what they show: preview_bytes and page_bytes."""

import base64
import json
import random
import unittest
from typing import Any

import server as srv
from updates import ROOM, User

LIMIT = 1024


class Chat(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.node = self.serve({"cluster": {"slotCount": 4}, "storage": {"sync": False}})
        self.ann, self.bot = User(self.node, "ann"), User(self.node, "bot")
        self.ann.ok("/channel", subscribers=["ann", "bot"])

    def send(self, payload: bytes, **more: Any) -> str:
        sent = self.bot.ok("/message/send", from_uid="bot", payload=base64.b64encode(payload).decode(), wait=1, **more)
        return str(sent["data"]["message_id"])

    def answer(self, name: str, **lanes: str) -> None:
        self.send(b'{"type":1,"content":""}', client_msg_no=name, is_stream=1)
        for key, text in lanes.items():
            self.bot.ok("/message/event", from_uid="bot", client_msg_no=name, event_id=key, event_key=key,
                        event_type="stream.delta", payload={"kind": "text", "delta": text})
        self.bot.ok("/message/event", from_uid="bot", client_msg_no=name, event_id="end", event_type="stream.finish")


class Previews(Chat):
    def last(self, **more: Any) -> Any:
        [listed] = self.ann.ok("/conversation/list", uid="ann", include_profiles=True, **more)["conversations"]
        [named] = self.ann.ok("/conversation/retry", uid="ann", channels=[ROOM], **more)["conversations"]
        self.assertEqual(listed["last_message"], named["last_message"])
        return listed["last_message"]

    def shortened(self, payload: bytes) -> bytes:
        self.send(payload)
        whole, short = self.last(), self.last(preview_bytes=LIMIT)
        self.assertEqual(base64.b64decode(whole["payload"]), payload)
        self.assertNotIn("truncated", whole)
        self.assertEqual(short, {**whole, "payload": short["payload"], "truncated": True})
        self.assertLessEqual(len(shown := base64.b64decode(short["payload"])), LIMIT)
        return shown

    def test_a_message_that_fits_is_whole(self) -> None:
        self.send(b"x" * LIMIT)
        for limit in 0, 1, LIMIT:
            self.assertEqual(self.last(preview_bytes=limit), self.last())

    def test_json_keeps_its_structure_and_the_beginning_of_each_string(self) -> None:
        chance = random.Random(srv.SEED)
        for number in range(60):
            text = "".join(chance.choices('a"\\\n\x01é好😀', k=2000))
            value: Any = {"content": text, "reply": {"payload": {"content": text[::-1]}}, "mention": {"uids": ["ann"]}, "type": 1}
            shown = json.loads(self.shortened(json.dumps(value, ensure_ascii=number % 2 == 0).encode()).decode())
            for whole, part in (value, shown), (value["reply"]["payload"], shown["reply"]["payload"]):
                self.assertGreater(len(part["content"]), 15)
                self.assertTrue(whole["content"].startswith(part["content"]), part)
                part["content"] = whole["content"]
            self.assertEqual(shown, value)

    def test_anything_else_keeps_its_first_bytes(self) -> None:
        for payload in b"plain " * 1000, bytes(range(256)) * 20, json.dumps({"numbers": [0] * 5000}).encode():
            self.assertEqual(self.shortened(payload), payload[:LIMIT])

    def test_broken_json_stays_within_the_limit(self) -> None:
        for end in b"", b"\\", b"\\u", b"\\ud8", b'"', b'","':
            for filling in b"a", b"\x80", b"\\udc00":
                self.assertTrue(self.shortened(b'{"content":"' + filling * 2000 + end).startswith(b'{"content":"'))

    def test_a_streamed_answer_keeps_its_state_and_the_beginning_of_each_lane(self) -> None:
        lanes = {"thinking": "Let me see. " * 900, "main": "The answer is long. " * 900}
        self.answer("a1", **lanes)
        short = self.last(preview_bytes=LIMIT)
        self.assertLess(len(json.dumps(short, separators=(",", ":"))), 2 * LIMIT)
        self.assertEqual((short["truncated"], short["event_meta"]["completed"]), (True, True))
        texts = {one["event_key"]: one["snapshot"]["text"] for one in short["event_meta"]["events"]}
        for key, text in *texts.items(), ("main", base64.b64decode(short["stream_data"], validate=True).decode()):
            self.assertTrue(len(text) >= 40 and lanes[key].startswith(text), text)

    def test_a_long_client_msg_no_is_left_out(self) -> None:
        self.send(b"hi", client_msg_no="n" * 2000)
        self.assertEqual(self.last(preview_bytes=LIMIT), {**self.last(), "client_msg_no": "", "truncated": True})


class Pages(Chat):
    def test_short_pages_add_up_to_the_whole_history(self) -> None:
        most = 12000
        for number in range(1, 25):
            if number % 3 == 0:
                self.answer(f"a{number}", main="word " * 60 * number)
                continue
            sent = self.send(b"x" * 150 * number, topic="re:1" if number % 2 and number > 1 else "")
            self.ann.ok("/message/reaction", message_id=sent, emoji=str(number), on=True)
        view: dict[str, Any]
        for view in {}, {"view": "main"}, {"view": "thread", "root_seq": 1}:
            asked = {**view, "include": ["reactions", "threads"]}
            whole = self.ann.history(**asked)
            for forward, start in (0, 0), (1, 1):
                pages: list[Any] = []
                while not pages or pages[-1]["more"]:
                    page = self.ann.ok("/channel/messagesync", **asked, start_message_seq=start, pull_mode=forward, page_bytes=most)
                    pages.append(page)
                    bare = [{k: v for k, v in one.items() if k not in ("reactions", "thread")} for one in page["messages"]]
                    self.assertTrue(len(bare) == 1 or sum(len(json.dumps(one, separators=(",", ":"))) for one in bare) <= most)
                    start = page.get("through_seq", bare[-forward]["message_seq"]) + (1 if forward else -1)
                self.assertTrue(1 < len(pages) < len(whole), len(pages))
                self.assertEqual([one for page in pages[::1 if forward else -1] for one in page["messages"]], whole)
        self.assertEqual(self.ann.history(pull_mode=1, page_bytes=1), self.ann.history(limit=1))


if __name__ == "__main__":
    unittest.main()
