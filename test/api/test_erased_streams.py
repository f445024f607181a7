#!/usr/bin/env python3
"""Text that was removed from a stream stays removed, whatever the node has forgotten when its writer goes on."""
import base64
import gzip
import json
import unittest
from typing import Any

import server as srv
from feed import Sink
from fields import taken
from manager import Manager, send
from test_streams import EVENT_IDS, OPTIONS, Case

BEGINNING, SECRET, LATER = "The word is ", "swordfish", " Bye."
WRITTEN = BEGINNING + SECRET


def whole(text: str) -> dict[str, str]:
    return {"kind": "text", "text": text}


def shows_the_secret(value: Any) -> bool:
    """As text, or in base64 at any position."""
    forms = [base64.b64encode(SECRET.encode()[start:start + 6]).decode() for start in range(3)]
    return any(form in json.dumps(value) for form in (SECRET, *forms))


class Answer:
    """A stream in a group of its own, so that one way to remove text cannot hide the failure of another."""

    def __init__(self, server: Any, name: str, lane: str = "main", writer: str = "bot") -> None:
        self.server, self.name, self.lane, self.writer = server, name, lane, writer
        self.channel = {"channel_id": name, "channel_type": 2}
        self.ok("/channel", subscribers=["ann", "bot", writer])
        self.id = send(server, "bot", name, "{}", client_msg_no="m", is_stream=1, wait=1)

    def call(self, path: str, **body: Any) -> tuple[int, Any]:
        """Repeats the request while the cache is full or a leader is missing."""
        def answered() -> Any:
            status, answer = self.server.post(path, {**taken(path, self.channel), **body})
            return status not in (429, 503) and (status, answer)
        return tuple(srv.wait_for(answered, 60, path))

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.call(path, **body)
        assert status == 200, (self.name, path, answer)
        return answer

    def post(self, kind: str, payload: Any = None, **more: Any) -> int:
        return self.call("/message/event", client_msg_no="m", from_uid=self.writer, event_key=self.lane, event_id=str(next(EVENT_IDS)),
                         event_type="stream." + kind, payload=payload, **more)[0]

    def put(self, kind: str, payload: Any = None, **more: Any) -> "Answer":
        assert self.post(kind, payload, **more) == 200, (self.name, kind)
        return self

    def write(self, text: str = WRITTEN) -> "Answer":
        return self.put("delta", {"kind": "text", "delta": text})

    def go_on(self) -> None:
        """As the writers of the bindings do when the lane is shorter than they expect."""
        self.post("snapshot", whole(WRITTEN), append_only=True)
        self.post("delta", {"kind": "text", "delta": LATER})
        if self.post("close", {"snapshot": whole(WRITTEN + LATER)}, append_only=True) == 409:
            self.put("close")

    def text(self) -> str:
        events = self.ok("/message/eventsync", client_msg_no="m", from_uid="bot", event_key=self.lane)["data"]["events"]
        return "".join(event["payload"].get("text", "") for event in events)

    def reads(self) -> dict[str, Any]:
        bodies = {"/channel/messagesync": {}, "/messages": {"message_seqs": [1]}, "/message": {"message_id": int(self.id)},
                  "/message/eventsync": {"client_msg_no": "m", "include_private": 1},
                  "/channel/messageupdates": {"update_cursor": "", "include": ["streams"]}}
        return {path: self.call(path, login_uid="ann", **body)[1] for path, body in bodies.items()}


def replace_in_every_way(server: Any) -> dict[Answer, str]:
    """The answers from which a back-end has taken the secret, and what each has left once its writer has gone on."""
    def begun(name: str, lane: str = "main") -> Answer:
        return Answer(server, name, lane).write()

    return {begun("emptied").put("snapshot", whole("")): LATER,
            begun("cut").put("snapshot", whole(BEGINNING)): BEGINNING + LATER,
            begun("other-lane", "reasoning").put("snapshot", whole("")): LATER,
            begun("noted").put("snapshot", whole(BEGINNING)).put("note", {"by": "filter"}): BEGINNING + LATER,
            begun("withdrawn").put("cancel", {"snapshot": whole("")}): "",
            begun("closed").put("close", {"snapshot": whole(BEGINNING)}): BEGINNING}


class Erasing(srv.Running):
    """Mix-in for a node or a cluster."""

    def begin(self, **options: Any) -> None:
        self.server = self.serve(srv.merged(OPTIONS, {"event": {"allowOrphan": True}, "search": {"on": True}, **options}))

    def remove_in_every_way(self) -> dict[Answer, str]:
        def saved(name: str) -> Answer:
            return Answer(self.server, name).write().put("note")

        answers = replace_in_every_way(self.server)
        answers[saved("by-a-delta").put("delta", whole(BEGINNING))] = BEGINNING + LATER
        answers[saved("finished").put("finish", {"snapshot": whole(BEGINNING)})] = BEGINNING
        # The secret has not arrived, as if a crash had lost it before the back-end came to erase it.
        answers[Answer(self.server, "lost").write(BEGINNING).put("snapshot", whole(BEGINNING))] = BEGINNING + LATER
        recalled, deleted, trimmed = (saved(name) for name in ("recalled", "deleted", "trimmed"))
        recalled.ok("/message/revoke", login_uid="bot", message_id=recalled.id)
        deleted.ok("/message/delete", message_ids=[int(deleted.id)])
        trimmed.ok("/messages/retention", through_seq=1)
        answers |= {recalled: "", deleted: "", trimmed: ""}
        admin = Manager(getattr(self.server, "nodes", [self.server]), "admin")
        answers[Answer(self.server, "erased-user", "tool", "helper").write()] = LATER
        assert admin.call("POST", "user/erase", uid="helper")[0] == 202
        srv.wait_for(lambda: admin.get("user/erase", uid="helper")["state"] == "done", 90, "the erasure")
        return answers

    def check(self, forget: Any) -> None:
        assert isinstance(self, unittest.TestCase)
        # Only a crash has shortened these two, the second one for the second time.
        intact = [Answer(self.server, "intact").write(BEGINNING).put("note"),
                  Answer(self.server, "restored").write("The").put("snapshot", whole(BEGINNING), append_only=True)]
        answers = self.remove_in_every_way()
        forget()
        for answer in answers:
            answer.go_on()
        self.assertEqual({a.name: a.text() for a in answers}, {a.name: text for a, text in answers.items()})
        reads = {(a.name, path): read for a in answers for path, read in a.reads().items()}
        reads |= {("", path): self.server.post(path, taken(path, {"uid": "ann", "msg_count": 5}))[1] for path in ("/conversation/sync", "/conversation/list")}
        self.assertEqual([name for name, read in reads.items() if shows_the_secret(read)], [])
        self.check_copies()
        for answer in intact:
            answer.go_on()
            self.assertEqual(answer.text(), WRITTEN + LATER, answer.name)
            self.assertTrue(shows_the_secret(answer.reads()["/channel/messagesync"]))

        def found() -> list[str]:
            hits = intact[0].ok("/plugins/wk.plugin.search/usersearch", uid="ann", channel_id="", channel_type=0, payload={"content": SECRET})
            return sorted(message["channel_id"] for message in hits["messages"])
        srv.eventually(lambda: self.assertEqual(found(), ["intact", "restored"]), 60)

    def check_copies(self) -> None:
        """For what only some of the tests can read."""


class OneNode(Erasing, unittest.TestCase):
    def crash(self) -> None:
        self.server.kill()
        self.server.start()

    def check_copies(self) -> None:
        feed = repr(vars(Sink(self.server).drain()))
        self.assertEqual((shows_the_secret(feed), LATER in feed), (False, True))

    def test_in_memory(self) -> None:
        self.begin()
        self.check(lambda: None)

    def test_after_a_crash(self) -> None:
        self.begin()
        self.check(self.crash)

    def test_after_an_eviction(self) -> None:
        self.begin(streamCache={"maxStreams": 1})
        self.check(lambda: None)

    def test_users_who_are_erased_together_lose_saved_and_unsaved_lanes(self) -> None:
        self.begin(cluster={"slotCount": 1})
        erased = ["mia", "al", "zoe"]
        answers = {uid: [Answer(self.server, f"{uid}-saved", "tool", uid).write().put("note"),
                         Answer(self.server, f"{uid}-unsaved", "tool", uid).write()] for uid in [*erased, "kept"]}
        admin = Manager([self.server], "admin")
        for uid in erased:
            self.assertEqual(admin.call("POST", "user/erase", uid=uid)[0], 202)
        srv.wait_for(lambda: all(admin.get("user/erase", uid=uid)["state"] == "done" for uid in erased), 90, "the erasures")
        self.assertEqual([answer.name for pair in answers.values() for answer in pair if shows_the_secret(answer.reads())],
                         ["kept-saved", "kept-unsaved"])

    def test_a_bundle_has_none_of_it(self) -> None:
        self.begin()
        self.remove_in_every_way()
        self.assertEqual(self.server.stop(), 0)
        bundle = self.server.root / "bundle"
        Case.command(self, self.server, "export", "--out", str(bundle))
        lines = "".join(gzip.decompress(path.read_bytes()).decode() for path in bundle.glob("*.jsonl.gz"))
        self.assertEqual((shows_the_secret(lines), "event_state" in lines), (False, True))

    def test_append_only_names_its_refusal_and_means_nothing_without_a_whole_text(self) -> None:
        self.begin()
        answer = Answer(self.server, "g").write().put("snapshot", whole(""))
        status, refusal = answer.call("/message/event", client_msg_no="m", event_id="x", event_type="stream.snapshot",
                                      payload=whole(WRITTEN), append_only=True)
        self.assertEqual((status, refusal["code"]), (409, "text_replaced"))
        answer.put("delta", {"kind": "text", "delta": LATER}, append_only=True).put("close", append_only=True)
        self.assertEqual(answer.text(), LATER)


if __name__ == "__main__":
    unittest.main()
