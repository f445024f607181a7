"""A bot that retries and a reader that reconnects, both as docs/features/streams.md describes them, while leaders are killed."""
import base64
import contextlib
import json
import zlib
from typing import Any

from world import SLOTS, World, client_api, eventually

# isort: split
import wkproto

ROOM = {"channel_id": "answers", "channel_type": 2}


class User:
    def __init__(self, w: World, uid: str) -> None:
        self.w, self.uid, self.token = w, uid, w.token(uid, 1)
        self.text = b""

    def node(self) -> Any:
        return self.w.pick(node for node in self.w.nodes if node.alive())

    def call(self, path: str, **body: Any) -> Any:
        caller = client_api.Caller(self.node(), self.uid, self.token)

        def answered() -> Any:
            status, answer = caller.call(path, {**ROOM, **body})
            assert status in (200, 409), (path, body, answer)
            return answer
        return eventually(answered)

    def connect(self) -> Any:
        node = self.node()

        def logged_in() -> Any:
            client = wkproto.Client(node.tcp, self.uid, flag=1, token=self.token)
            self.w.case.addCleanup(client.close)
            assert (ack := client.wait("CONNACK")) and ack["reasonCode"] == 1, ack
            return client
        return eventually(logged_in)

    def stored(self) -> bytes:
        return base64.b64decode(self.call("/channel/messagesync", limit=1)["messages"][0].get("stream_data", ""))


class Bot(User):
    """One with `offsets` repairs a loss with a snapshot.  The other posts all its deltas again."""

    def __init__(self, w: World, offsets: bool) -> None:
        super().__init__(w, "bot")
        self.number, self.offsets = w.word(), offsets
        self.deltas: list[dict[str, Any]] = []
        with contextlib.closing(self.connect()) as client:
            eventually(lambda: w.case.assertEqual(client.say("answers", 2, "{}", 60, number=self.number, setting=2)["reasonCode"], 1))

    def post(self, kind: str, **event: Any) -> None:
        self.w.log.append(f"  {kind} {event}")
        if self.call("/message/event", client_msg_no=self.number, event_type="stream." + kind, **event)["status"] == 409:
            self.post("snapshot", event_id=self.w.word(), payload={"kind": "text", "text": self.text.decode()})

    def write(self) -> None:
        piece = self.w.pick(["0", "0", "好", "🙂", self.w.word()])
        self.deltas.append({"event_id": self.w.word(), "payload": {"kind": "text", "delta": piece},
                            **({"text_offset": len(self.text)} if self.offsets else {})})
        self.text += piece.encode()
        for event in [self.deltas[-1], self.w.pick(self.deltas)] if self.offsets else self.deltas:
            self.post("delta", **event)


class Reader(User):
    def __init__(self, w: World, number: str) -> None:
        super().__init__(w, "reader")
        self.number, self.joined, self.client = number, 0, self.connect()

    def reconnect(self) -> None:
        self.client.close()
        self.client = self.connect()
        self.text = self.stored()

    def follow(self, wanted: bytes) -> None:
        while self.text != wanted:
            assert wanted.startswith(self.text), (self.text, wanted)
            if not (event := self.client.wait("EVENT", 2)):
                self.reconnect()
                assert self.text == wanted, (self.text, wanted)
                return
            data = json.loads(event["data"])
            if data.get("client_msg_no") != self.number:
                continue
            if data.get("text_offset") == len(self.text):
                self.text += data["payload"]["delta"].encode()
                self.joined += 1
            elif event["event"] == "stream.snapshot":
                self.text = data["payload"]["text"].encode()
            elif not self.text.startswith(data["payload"]["delta"].encode(), data["text_offset"]):
                self.text = self.stored()


def play(w: World, rounds: int) -> None:
    w.configure({"clientApi": {"streams": True}})
    w.start()
    w.settle()
    w.ok("/channel", {**ROOM, "subscribers": ["bot", "reader"]})
    joined = 0
    for number in range(rounds):
        bot = Bot(w, offsets=number % 2 == 0)
        reader = Reader(w, bot.number)
        slot = w.ok("/cluster/status")["slots"][zlib.crc32(b"answers") % SLOTS]
        leader = w.nodes[w.node_ids().index(slot["leader"])]
        away, saved, crash = sorted(w.random.sample(range(2, 9), 3))
        for step in range(12):
            bot.write()
            if step == away:
                reader.reconnect()
            reader.follow(bot.text)
            if step == saved:
                eventually(lambda text=bot.text: w.case.assertIn(base64.b64encode(text).decode(), str(
                    w.ok("/messages", {**ROOM, "message_seqs": list(range(1, rounds + 1))}))))
            if step == crash:
                w.log.append(f"kill node {slot['leader']}")
                leader.kill()
        bot.post("finish", event_id="end")  # without a snapshot, which would hide a wrong text
        reader.client.close()
        leader.start(120)
        w.settle()
        w.case.assertEqual((reader.text, reader.stored()), (bot.text, bot.text))
        joined += reader.joined
    w.case.assertGreater(joined, 0)
