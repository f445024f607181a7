#!/usr/bin/env python3
"""A seeded model of streamed answers: every stream ends, and its text is exactly what was accepted.

A round mixes deltas in several lanes, empty and split chunks, ends, stops, recalls, restarts and crashes, with or
without moderation.  Bots that are still writing at its end have died, and a short timeout must end their answers.
SEED and ROUNDS repeat or lengthen a run.  To test another way to write or read, subclass Writer or Reader, and return
it from writers() or readers() of a class with the mix-in Model."""
import base64
import dataclasses
import json
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import unittest

import client_api
import server as srv
from receiver import Endpoint
from test_exact_streams import delta, whole
from test_streams import EVENT_IDS
from updates import b64

BOT, OWNER = "bot", "ann"
LANES = "main", "thinking", "tool"
HALVES = "\ud83d", "\ude42"
PIECES = "", None, "0", "0", "好", "🙂", "a\n\"b\"", "spam", *HALVES, *HALVES
STATES = {"finish": "finished", "close": "finished", "cancel": "cancelled", "error": "failed"}
ACCEPTED, REFUSED, ENDED, GONE = "accepted", "refused", "ended", "gone"


def joined(text):
    return text.encode("utf-16-le", "surrogatepass").decode("utf-16-le", "replace")


@dataclasses.dataclass
class Answer:
    channel: dict           # as BOT names it
    number: str
    writer: "Writer"
    message_id: int = 0
    state: str = "open"     # or "gone", after a recall
    texts: dict = dataclasses.field(default_factory=dict)    # as they were written, with halves of UTF-16 pairs

    def shown(self, lane):
        """A first half waits for its second one while the answer is open."""
        text = self.texts.get(lane, "")
        return joined(text.removesuffix(HALVES[0]) if self.state == "open" else text)

    @property
    def owners_channel(self):
        return {**self.channel, "channel_id": BOT} if self.channel["channel_type"] == 1 else self.channel


class Writer:
    """A back-end on the API port.  write and end return ACCEPTED, REFUSED, ENDED or GONE."""
    moderated = False
    pieces = PIECES

    def __init__(self, model):
        self.model = model

    def call(self, body):
        return self.model.server.post("/message/event", body)

    def open(self, answer):
        """Returns the id of the message."""
        return self.model.ok("/message/send", **answer.channel, from_uid=BOT, payload=b64("{}"), is_stream=1, wait=1,
                             client_msg_no=answer.number)["data"]["message_id"]

    def post(self, answer, kind, payload, lane="main", **more):
        status, said = self.call({**answer.channel, "from_uid": BOT, "client_msg_no": answer.number, "event_key": lane,
                                  "event_id": str(next(EVENT_IDS)), "event_type": "stream." + kind, "payload": payload, **more})
        assert status in (200, 404, 503) or said.get("code") in ("invalid_request", "moderation_refused", "snapshot_required"), said
        if status == 200:
            return ACCEPTED if said["data"].get("stream_state", "open") == STATES.get(kind, "open") else ENDED
        return GONE if status == 404 else REFUSED

    def write(self, answer, lane, piece):
        text = answer.texts.get(lane, "")
        if self.moderated and self.model.moderation and piece:
            return self.post(answer, "snapshot", whole(text + piece), lane)
        return self.post(answer, "delta", delta(piece), lane, text_offset=len(joined(text).encode()))

    def end(self, answer, kind, snapshot):
        return self.post(answer, kind, None if snapshot is None else {"snapshot": whole(snapshot)})


class UserWriter(Writer):
    """A bot with its own token, on the client port."""
    moderated = True

    def call(self, body):
        return self.model.users[BOT].call("/message/event", body)


class Reader:
    """The owner's history."""

    def __init__(self, model):
        self.model = model

    def read(self, answer):
        """(state, {lane: text}); lanes without text are left out."""
        history = self.model.users[OWNER].ok("/channel/messagesync", **answer.owners_channel, limit=200)
        [message] = [m for m in history["messages"] if m["client_msg_no"] == answer.number]
        if message.get("revoke"):
            assert "event_meta" not in message, message
            return "gone", {}
        meta = message.get("event_meta", {"state": "open"})
        texts = {e["event_key"]: text for e in meta.get("events", ()) if (text := e.get("snapshot", {}).get("text"))}
        assert base64.b64decode(message.get("stream_data", "")).decode() == texts.get("main", ""), message
        assert meta["state"] == "open" or not meta.get("open_event_count") or message["end"] and not meta["completed"], message
        return meta["state"], texts


class Model(srv.Running):
    ROUNDS, STEPS, ANSWERS = int(os.environ.get("ROUNDS", "2")), 150, 4

    def writers(self):
        return [Writer(self), UserWriter(self)]

    def readers(self):
        return [Reader(self)]

    def options(self):
        return {"search": {"on": False}, "limits": {"userBudgets": [BOT + ":1000"]},
                "clientApi": {"selfService": True}, "streamCache": {"chunkInactivityTimeout": "1h"}}

    def faults(self):
        return [self.restart, self.crash]

    def ok(self, path, **body):
        status, said = self.server.post(path, body)
        self.assertEqual(status, 200, (path, said))
        return said

    def moderate(self, _path, _headers, body):
        return 200, {}, json.dumps({"allow": b"spam" not in base64.b64decode(json.loads(body)["payload"])}).encode()

    def restart(self, **options):
        self.assertEqual(self.server.stop(), 0)
        self.server.options = srv.merged(self.server.options, options)
        self.server.write_config()
        self.server.start()

    def crash(self):
        """It may cost an open answer its newest deltas, and nothing else."""
        self.server.kill()
        self.server.start()
        for answer in self.answers:
            if answer.state == "open":
                texts = Reader(self).read(answer)[1]
                for lane, text in texts.items():
                    self.assertTrue(answer.shown(lane).startswith(text), (answer, texts))
                for lane in [lane for lane, text in answer.texts.items() if HALVES[0] in text]:  # It may still wait, unseen.
                    self.assertEqual(Writer(self).post(answer, "snapshot", whole(texts.get(lane, "")), lane), ACCEPTED)
                answer.texts = texts

    def check(self, answer):
        for reader in self.all_readers:
            self.assertEqual(reader.read(answer), (answer.state, {k: text for k in answer.texts if (text := answer.shown(k))}), (reader, answer))

    def expected(self, answer, text):
        if answer.state != "open":
            return GONE if answer.state == "gone" else ENDED
        spam = self.moderation and answer.writer.moderated and "spam" in text
        return REFUSED if spam or self.disk_full else ACCEPTED

    def write(self, answer):
        lane, piece = self.random.choice(LANES), self.random.choice(answer.writer.pieces)
        result = answer.writer.write(answer, lane, piece)
        if result == ACCEPTED:
            self.assertEqual(self.expected(answer, piece or ""), ACCEPTED, (answer, piece))
            answer.texts[lane] = answer.texts.get(lane, "") + (piece or "")
        elif answer.state == "open":
            self.assertEqual((result, self.expected(answer, piece or "")), (REFUSED, REFUSED), (answer, piece))

    def conclude(self, answer):
        kind, snapshot = self.random.choice(list(STATES)), self.random.choice([None, "", "The end", "spam"])
        if answer.state != "open":
            return
        wanted = self.expected(answer, snapshot or "")
        self.assertEqual(answer.writer.end(answer, kind, snapshot), wanted, (answer, kind, snapshot))
        if wanted == ACCEPTED:
            answer.state = STATES[kind]
            if snapshot or snapshot == "" and kind in ("cancel", "error"):     # an empty text withdraws the answer
                answer.texts["main"] = snapshot
            if kind == "close":     # the other lanes could go on
                self.assertEqual(answer.writer.end(answer, "finish", None), ACCEPTED)

    def stop(self, answer):
        status, said = self.users[OWNER].call("/message/event", {
            **answer.owners_channel, "from_uid": BOT, "client_msg_no": answer.number, "event_id": "stop", "event_type": "stream.cancel"})
        self.assertEqual(status, {REFUSED: 503, GONE: 404}.get(self.expected(answer, ""), 200), said)
        if status == 200 and answer.state == "open":
            answer.state = "cancelled"

    def recall(self, answer):
        if answer.state != "gone":
            self.ok("/message/revoke", **answer.channel, login_uid=BOT, message_id=str(answer.message_id))
            answer.state, answer.texts = "gone", {}

    def begin(self):
        answer = Answer(self.random.choice(self.channels), f"a{next(EVENT_IDS)}", self.random.choice(self.all_writers))
        answer.message_id = answer.writer.open(answer)
        self.answers.append(answer)

    def step(self, actions=(write,) * 12 + (conclude, stop, recall)):
        running = [a for a in self.answers if a.state == "open"]
        answer = self.random.choice(running if running and self.random.random() < 0.85 else self.answers)
        self.random.choice(actions)(self, answer)
        self.check(answer)

    def play_round(self):
        self.answers = []
        faults = dict(zip(self.random.sample(range(20, self.STEPS), len(self.faults())), self.faults(), strict=False))
        for step in range(self.STEPS):
            while sum(a.state == "open" for a in self.answers) < self.ANSWERS:
                self.begin()
            faults.get(step, self.step)()
        self.restart(streamCache={"chunkInactivityTimeout": "500ms"})
        for answer in self.answers:
            answer.state = "abandoned" if answer.state == "open" else answer.state
            srv.eventually(lambda answer=answer: self.check(answer))
            self.write(answer)
            self.check(answer)
        for channel in self.channels:
            self.assertNotIn("open_event_count", str(self.ok("/channel/messagesync", **channel, login_uid=BOT, limit=1000)))

    def test_the_model(self):
        seed = int(os.environ.get("SEED", "1"))
        self.random, self.disk_full = random.Random(seed), False
        stage = Endpoint(self.moderate)
        self.addCleanup(stage.close)
        self.server = client_api.serve(self, self.options())
        self.users = {uid: client_api.Caller(self.server, uid) for uid in (BOT, OWNER)}
        group = self.users[OWNER].ok("/group/create", name="Trip", uids=[BOT], request_id="1")["channel_id"]
        self.channels = [{"channel_id": OWNER, "channel_type": 1}, {"channel_id": group, "channel_type": 2}]
        self.all_writers, self.all_readers = self.writers(), self.readers()
        for number in range(self.ROUNDS):
            self.moderation = number % 2 == 1
            self.restart(streamCache={"chunkInactivityTimeout": "1h"},
                         webhook={"before_send": {"enabled": self.moderation, "http_addr": stage.url, "timeout": "30s"}})
            self.play_round()


class OverHttp(Model, unittest.TestCase):
    pass


@srv.privileged
class OnASmallDisk(Model, unittest.TestCase):
    def options(self):
        self.disk = pathlib.Path(tempfile.mkdtemp(prefix="wkim-disk-"))
        self.addCleanup(self.disk.rmdir)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=128m", "none", self.disk], capture_output=True, check=False).returncode:
            self.skipTest("mounting a small disk needs root")
        self.addCleanup(subprocess.run, ["umount", self.disk], check=True)
        return srv.merged(super().options(), {"dataDir": str(self.disk / "data"), "storage": {"segmentSize": "2MiB"}})

    def faults(self):
        return [self.fill_the_disk]

    def await_sends(self, status):
        srv.wait_for(lambda: self.server.post("/message/send", {
            "from_uid": "x", "channel_id": "y", "channel_type": 1, "payload": b64("{}"), "wait": 1})[0] == status, 60)

    def fill_the_disk(self):
        """Deltas go on while the node notices, and it stops before there is room again."""
        answer = next(a for a in self.answers if a.state == "open")
        with open(self.disk / "filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(self.disk).free - (4 << 20))

        def refused():
            result = Writer(self).write(answer, "main", "x")
            answer.texts["main"] = answer.texts.get("main", "") + "x" * (result == ACCEPTED)
            return result == REFUSED
        srv.wait_for(refused, 60)
        self.disk_full = True
        for _ in range(20):
            self.step((Model.write, Model.write, Model.conclude, Model.stop))
        self.assertEqual(self.server.stop(), 0)
        (self.disk / "filler").unlink()
        self.server.start()
        self.await_sends(200)
        self.disk_full = False
        for answer in self.answers:
            self.check(answer)


if __name__ == "__main__":
    unittest.main()
