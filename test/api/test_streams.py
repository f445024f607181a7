#!/usr/bin/env python3
"""A stream belongs to its message: it is not shared, ends with it, and shows wherever the message does."""
import base64
import itertools
import subprocess
import time
import unittest

import server as srv
from feed import Sink
from fields import taken
from manager import ACCOUNTS, Manager, b64, send

ROOM = {"channel_id": "g", "channel_type": 2}
OPTIONS = {**ACCOUNTS, "feed": {"on": True}, "cluster": {"slotCount": 1}, "storage": {"compression": "none"}}
EVENT_IDS = itertools.count()


class Case(srv.Running, unittest.TestCase):
    def begin(self, **options):
        self.server = self.serve({**OPTIONS, **options})
        self.ok("/channel", subscribers=["ann", "bob", "bot"])

    def command(self, server, *words):
        done = subprocess.run([srv.PROGRAM, *words, "-c", server.config], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def ok(self, path, **body):
        status, answer = self.server.post(path, {**taken(path, ROOM), **body})
        self.assertEqual(status, 200, (path, answer))
        return answer

    def open(self, number, sender="bot", **more):
        return send(self.server, sender, "g", "{}", client_msg_no=number, **{"is_stream": 1, **more})

    def event(self, number, text="", kind="delta", **more):
        return self.server.post("/message/event", {
            **ROOM, "client_msg_no": number, "event_id": str(next(EVENT_IDS)), "event_type": "stream." + kind,
            "payload": {"kind": "text", "delta": text}, **more})[0]

    def write(self, number, text, **more):
        self.assertEqual([self.event(number, text, **more), self.event(number, kind="close", **more)], [200, 200])

    def lanes(self, number, **more):
        events = self.ok("/message/eventsync", client_msg_no=number, include_private=1, **more)["data"]["events"]
        return [event["payload"]["text"] for event in events]

    def texts(self):
        messages = self.ok("/channel/messagesync", login_uid="ann")["messages"]
        return [base64.b64decode(m.get("stream_data", "")).decode() for m in messages]

    def run_task(self, path, **fields):
        admin = Manager([self.server], "admin")
        self.assertEqual(admin.call("POST", path, **fields)[0], 202)
        srv.eventually(lambda: self.assertEqual(admin.get(path, **fields)["state"], "done"), 90)

    def scrubbed_files(self):
        self.run_task("storage/scrub")
        self.assertEqual(self.server.stop(), 0)
        return b"".join(path.read_bytes() for path in self.server.root.rglob("*.sst"))


class Streams(Case):
    def test_a_stream_ends_with_its_message(self):
        ends = {"recall": lambda m: self.ok("/message/revoke", login_uid="ann", message_id=m, enforce=False),
                "delete": lambda m: self.ok("/message/delete", message_ids=[int(m)]),
                "trim": lambda m: self.ok("/messages/retention", through_seq=1000)}
        self.begin()
        for (name, end), flag in itertools.product(reversed(ends.items()), (1, 0)):
            with self.subTest(end=name, is_stream=flag):
                number = f"{name}{flag}"
                message = self.open(number, is_stream=flag)
                self.write(number, "swordfish", event_key="saved")
                self.assertEqual(self.event(number, "swordfish"), 200)
                end(message)
                self.assertEqual([self.event(number, "swordfish"), self.event(number, kind="close")], [404, 404])
                self.assertEqual(self.lanes(number), [])
        self.open("kept")
        self.write("kept", "herring")
        files = self.scrubbed_files()
        self.assertEqual((b"swordfish" in files, b"herring" in files), (False, True))

    def test_an_expired_stream_is_closed_and_unreadable(self):
        self.begin(retention={"on": False})
        self.open("m", expire=3)
        self.write("m", "brief", event_key="saved")
        srv.eventually(lambda: self.assertEqual(self.texts(), []))
        self.assertEqual((self.lanes("m"), self.event("m", "late")), ([], 404))

    def test_two_senders_with_one_number_keep_their_texts(self):
        self.begin()
        sink = Sink(self.server).drain()
        ids = {uid: self.open("m", uid) for uid in ("ann", "bob", "bot")}
        for uid in [*ids, *ids]:
            self.assertEqual(self.event("m", uid, from_uid=uid), 200)
        self.assertEqual(self.texts(), ["annann", "bobbob", "botbot"])
        self.ok("/message/delete", message_ids=[int(ids["bot"])])
        self.assertEqual(self.event("m", "stray", from_uid="bot"), 404)
        self.assertEqual(self.server.stop(), 0)
        self.server.start()
        self.write("m", "!", message_id=int(ids["ann"]))
        self.ok("/message/revoke", login_uid="bob", message_id=ids["bob"])
        self.assertEqual(self.event("m", "stray", from_uid="bob"), 404)
        self.assertEqual(self.texts(), ["annann!", ""])
        self.assertEqual([self.lanes("m", from_uid=uid) for uid in ("ann", "bob")], [["annann!"], []])
        self.assertEqual(sink.drain().of("message", "g")[("1",)]["stream_data"], b64("annann!"))

    def test_events_for_a_removed_message_reach_no_other_after_a_restart(self):
        self.begin()
        ids = {uid: int(self.open("m", uid)) for uid in ("bob", "ann", "bot")}
        self.ok("/message/delete", message_ids=[ids["bot"]])
        self.ok("/messages/retention", through_seq=1)
        for _ in range(2):
            for uid in ("bob", "bot"):
                self.assertEqual(self.event("m", "stray", from_uid=uid), 404)
                self.assertEqual(self.event("m", "stray", message_id=ids[uid]), 404)
            self.assertEqual(self.server.stop(), 0)
            self.server.start()
        self.write("m", "guest", from_uid="cat")
        self.assertEqual(self.texts(), ["guest"])

    def test_catching_up_sees_the_end_of_a_stream(self):
        def updates(cursor):
            return self.ok("/channel/messageupdates", login_uid="ann", update_cursor=cursor,
                           include=["deletions", "streams"])

        def listed(since):
            page = self.ok("/conversation/list", uid="ann", completed_coverage=since)
            return [c["channel_id"] for c in page["conversations"]]
        self.begin()
        for kind in ("close", "finish"):
            self.open(kind)
            self.assertEqual(self.event(kind, kind), 200)
        self.open("later", is_stream=0)
        for kind in ("close", "finish"):
            cursor = updates("")["next_update_cursor"]
            since = int(time.time() * 1000)
            self.assertEqual(self.event(kind, kind=kind), 200)
            self.assertEqual(listed(since), ["g"])
            self.assertEqual([m["stream_data"] for m in updates(cursor)["updates"]], [b64(kind)])
            self.assertEqual(self.server.stop(), 0)  # The next stream is read from the store.
            self.server.start()

    def test_erasure_and_scrub_remove_stray_lanes(self):
        self.begin(event={"allowOrphan": True})
        self.write("deleted", "swordfish", message_id=7, from_uid="gone")  # as 0.2.0 left them
        self.open("m", "ann")
        self.write("m", "herring")
        self.write("m", "swordfish", from_uid="bot", event_key="closed")
        self.assertEqual(self.event("m", "swordfish", from_uid="bot", event_key="open"), 200)
        self.assertEqual(self.server.stop(), 0)
        self.server.options["event"]["allowOrphan"] = False
        self.server.write_config()
        self.server.start()
        self.run_task("user/erase", uid="bot")
        self.assertEqual((self.lanes("deleted"), self.lanes("m")), ([], ["herring"]))
        files = self.scrubbed_files()
        self.assertEqual((b"swordfish" in files, b"herring" in files), (False, True))

    def test_enforced_reads_leave_out_private_lanes_of_others(self):
        self.begin()
        message = self.open("m")
        self.write("m", "herring")
        self.assertEqual(self.event("m", "swordfish", event_key="note", visibility="private", from_uid="ann"), 200)
        self.assertEqual(self.event("m", kind="close", event_key="note"), 200)
        reads = {"/channel/messagesync": {}, "/messages": {"message_seqs": [1]},
                 "/message": {"message_id": int(message)}, "/conversation/sync": {"msg_count": 1},
                 "/conversation/list": {}, "/message/eventsync": {"client_msg_no": "m", "include_private": 1}}
        for path, body in reads.items():
            for uid, enforce, sees in (("ann", True, True), ("bob", True, False), ("bob", False, True)):
                answer = str(self.ok(path, uid=uid, login_uid=uid, enforce=enforce, **body))
                self.assertEqual(("herring" in answer, "swordfish" in answer), (True, sees), (path, uid, enforce))
        outsider = {**ROOM, "client_msg_no": "m", "login_uid": "eve", "enforce": True}
        self.assertEqual(self.server.post("/message/eventsync", outsider)[0], 403)
        self.ok("/conversations/delete", uid="bob")
        self.assertEqual(self.lanes("m", login_uid="bob", enforce=True), [])

    def test_a_finished_answer_shows_in_search_and_the_manager_api(self):
        def search(**more):
            return self.ok("/plugins/wk.plugin.search/usersearch", uid="ann", payload={"content": "herring"},
                           **more)["messages"]
        self.begin(search={"on": True})
        self.open("private")
        self.write("private", "secret herring", visibility="private")
        message = self.open("m")
        self.assertEqual([self.event("m", "red herring"), self.event("m", kind="finish")], [200, 200])
        answer = b64("red herring")
        srv.eventually(lambda: self.assertEqual([m["stream_data"] for m in search()], [answer]), 60)
        self.assertIn(b"<mark>herring</mark>", base64.b64decode(search(highlights=["content"])[0]["payload"]))
        admin = Manager([self.server], "admin")
        self.assertEqual(admin.column("message_id", "messages", text="red herring"), [message])
        self.assertEqual(admin.post("message/reveal", **ROOM, message_seq=2)["stream_data"], answer)
        last = self.server.call("GET", "/channel/last_message?channel_id=g&channel_type=2&login_uid=ann")[1]
        self.assertEqual(last["stream_data"], answer)
        self.ok("/message/revoke", login_uid="bot", message_id=message)
        self.assertEqual(search(), [])


if __name__ == "__main__":
    unittest.main()
