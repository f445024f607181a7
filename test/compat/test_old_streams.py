"""Release 0.2.0 found a stream by its client_msg_no alone.  recorded/README describes these streams.  Part of make old-data."""
import base64
import time
from typing import Any

from recordings import FOLDER, SETTINGS, data_of, unpack
from releases import Case

# isort: split
from updates import User, b64


class Streams(Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve(SETTINGS, start=False)
        unpack(FOLDER / "streams.tar.xz", self.folder)
        data_of(self.server).parent.mkdir()
        (self.folder / "node").rename(data_of(self.server))
        self.server.start(60)

    def enter(self, group: str) -> None:
        self.ann = User(self.server, "ann", channel_id=group, channel_type=2)

    def event(self, number: str, kind: str, text: str = "", **more: Any) -> None:
        self.ann.ok("/message/event", client_msg_no=number, event_id=f"new-{kind}", event_type="stream." + kind,
                    payload={"kind": "text", "delta": text}, **more)

    def texts(self) -> list[str]:
        return [base64.b64decode(message.get("stream_data", "")).decode() for message in self.ann.history()]

    def test_rows_with_the_id_of_a_newer_message_belong_to_their_writer(self) -> None:
        self.enter("newer")
        self.assertEqual(self.texts(), ["hers", ""])

    def test_a_stream_stays_with_its_sender(self) -> None:
        self.enter("older")
        self.assertEqual(self.texts(), ["old ", ""])
        for uid, text in ("bob", "his"), ("ann", "new"):
            self.event("m", "delta", text, from_uid=uid)
            self.event("m", "close", from_uid=uid)
        self.assertEqual(self.texts(), ["old new", "his"])
        self.ann.ok("/message/delete", message_seqs=[2])
        self.assertEqual(self.texts(), ["old new"])

    def test_catching_up_sees_the_end_of_a_stream(self) -> None:
        self.enter("ending")
        for kind in "close", "finish":
            self.ann.page(include=["deletions", "streams"])
            since = int(time.time() * 1000)
            self.event(kind, kind)
            listed = self.ann.ok("/conversation/list", uid="ann", completed_coverage=since)["conversations"]
            self.assertIn("ending", [chat["channel_id"] for chat in listed])
            self.assertEqual([message["stream_data"] for message in self.ann.page(include=["deletions", "streams"])["updates"]],
                             [b64(kind)])
