#!/usr/bin/env python3
"""The change feed of one node: copies, changes, acknowledgements, trimming and restores."""
import base64
import random
import subprocess
import threading
import time
import unittest

import server as srv
from feed import Sink
from fields import taken

G = {"channel_id": "g", "channel_type": 2}


def b64(text):
    return base64.b64encode(text.encode()).decode()


class Feed(srv.Running, unittest.TestCase):
    maxDiff = None

    def begin(self, slots=1, **feed):
        self.options = {"feed": {"on": True, **feed}, "cluster": {"slotCount": slots}, "api": {"metrics": True}}
        self.server = self.serve(self.options)
        self.ok("/channel", subscribers=["ann", "bob"])

    def ok(self, path, **body):
        status, answer = self.server.post(path, {**taken(path, G), **body})
        self.assertEqual(status, 200, (path, answer))
        return answer

    def send(self, text, **more):
        return self.ok("/message/send", payload=b64(text), **more)["data"]

    def history(self, channel):
        found = self.ok("/channel/messagesync", channel_id=channel, login_uid="ann", limit=1000)["messages"]
        return {m["message_seq"]: base64.b64decode(m["payload"]).decode() for m in found}

    def assert_metric(self, line):
        self.assertIn(line + "\n", self.server.call("GET", "/metrics")[1])

    def test_a_copy_lists_each_row_once_at_any_page_size(self):
        self.begin()
        self.ok("/channel", channel_id="h", subscribers=["cy"])
        self.ok("/channel/blacklist_add", uids=["eve"])
        for i in range(1, 6):
            self.send(str(i))
        self.ok("/messages/retention", through_seq=1)
        self.ok("/message/delete", message_seqs=[3])
        for limit in (1, 2, 3, 0):
            sink = Sink(self.server, limit).drain()
            self.assertEqual(sink.texts("g"), {2: "2", 4: "4", 5: "5"})
            self.assertEqual(set(sink.of("member", "g")),
                             {("subscriber", "ann"), ("subscriber", "bob"), ("deny", "eve")})
            self.assertEqual(sink.kinds[:11],
                             ["copy_begin"] + ["channel"] * 2 + ["member"] * 4 + ["message"] * 3 + ["copy_end"])

    def test_consumers_that_start_during_changes_end_equal_to_the_history(self):
        self.begin(slots=2)
        chance, sinks = random.Random(1), []
        for i in range(200):
            uids = chance.sample(["u1", "u2", "u3", "u4"], 2)
            path, body = chance.choice([("/message/send", {"payload": b64(str(i))})] * 8 + [
                ("/channel/subscriber_add", {"subscribers": uids}),
                ("/channel/subscriber_remove", {"subscribers": uids}),
                ("/channel/whitelist_set", {"uids": uids}),
                ("/message/delete", {"message_seqs": [1 + i // 8]}),
                ("/messages/retention", {"through_seq": 1 + i // 20})])
            channel = chance.choice("ghi")
            if i % 70 == 69:
                self.ok("/channel/delete", channel_id=channel, purge=1)
                self.ok("/channel", channel_id=channel)
            self.ok(path, channel_id=channel, **body)
            if i % 40 == 0:
                sinks.append(Sink(self.server, 2))
            chance.choice(sinks).step()
        self.server.kill()
        self.server.start()
        for channel in "ghi":
            self.ok("/channel/subscriber_add", channel_id=channel, subscribers=["ann"])
        copy = Sink(self.server).drain()
        for channel in "ghi":
            self.assertEqual(copy.texts(channel), self.history(channel))
        for sink in sinks:
            self.assertEqual(sink.drain().rows, copy.rows)
        self.assertIn("members_cleared", sinks[0].kinds)

    def test_long_channels_and_large_messages_take_several_pages(self):
        self.begin(slots=64)
        follower = Sink(self.server).drain()
        self.ok("/channel/subscriber_add", subscribers=["u%d" % i for i in range(2500)])
        for i in range(300):
            self.send("x" * 30000 if i % 20 == 0 else str(i))
        copy = Sink(self.server).drain()
        self.assertEqual((copy.kinds.count("message"), copy.kinds.count("member")), (300, 2502))
        self.assertTrue(copy.texts("g") == self.history("g"))
        self.assertTrue(follower.drain().rows == copy.rows)

    def test_edits_recalls_reactions_and_read_positions(self):
        self.begin()
        sink = Sink(self.server).drain()
        one, two = (str(self.send(text, from_uid="ann")["message_id"]) for text in ("one", "two"))
        for uid in ("ann", "bob"):
            self.ok("/channel/read", login_uid=uid, message_seq="2")
            for message in (one, two):
                self.ok("/message/reaction", login_uid=uid, message_id=message, emoji="👍", on=True)
        self.assertEqual(sink.drain().rows, Sink(self.server, 1).drain().rows)
        self.ok("/message/reaction", login_uid="bob", message_id=one, emoji="👍", on=False)
        self.ok("/message/update", login_uid="ann", message_id=one, expected_version="0",
                expected_content_epoch="0", request_id="r", payload=b64("edited"))
        self.ok("/message/revoke", login_uid="ann", message_id=two, payload=b64("recalled"))
        self.ok("/channel/subscriber_remove", subscribers=["bob"])
        self.ok("/channel/subscriber_add", subscribers=["bob"])
        self.assertEqual(sink.drain().rows, Sink(self.server).drain().rows)
        self.assertEqual(sink.texts("g"), {1: "edited", 2: "recalled"})
        self.assertEqual(list(sink.of("reaction", "g")), [("1", "👍", "ann")])
        self.assertAlmostEqual(sink.rows["reaction", "g", "1", "👍", "ann"]["created_ms"] / 1000, time.time(), delta=600)
        self.assertEqual(sink.of("read", "g"), {("ann",): {"read_seq": "2"}})

    def test_a_stream_appears_again_when_it_ends(self):
        self.begin()
        self.send("x", from_uid="ann", client_msg_no="s", is_stream=1)
        sink = Sink(self.server).drain()
        for kind, payload in (("stream.delta", {"kind": "text", "delta": "hello"}), ("stream.finish", {})):
            self.ok("/message/event", from_uid="ann", client_msg_no="s", event_id=kind, event_type=kind,
                    payload=payload)
        self.assertIn("hello", str(sink.drain().rows["message", "g", "1"]["event_meta"]))

    def test_an_id_that_is_not_text_keeps_its_bytes(self):
        self.begin()
        self.send("x", client_msg_no="a\0b")
        data = Sink(self.server).drain().rows["message", "g", "1"]
        self.assertEqual((data["client_msg_no"], data["client_msg_no_base64"]), ("", b64("a\0b")))

    def test_a_read_waits_for_a_change(self):
        self.begin(slots=4)
        sink = Sink(self.server).drain()
        began = time.monotonic()
        self.assertEqual([page["changes"] for page in sink.pages(wait_ms=200)], [[]] * 4)
        self.assertGreaterEqual(time.monotonic() - began, 0.19)
        with self.assertRaises(OSError):  # a client that gives up
            self.server.post("/feed/read", {"cursors": [{"slot": 0, "cursor": sink.cursors[0]}], "wait_ms": 30000},
                             timeout=0.1)
        sender = threading.Timer(0.2, self.send, ["late"])
        sender.start()
        sink.step(wait_ms=30000)
        sender.join()
        self.assertEqual(sink.texts("g"), {1: "late"})

    def test_a_consumer_resumes_at_its_acknowledgement(self):
        self.begin()
        sink = Sink(self.server).drain()
        self.ok("/feed/ack", consumer="a", slot=0, cursor=sink.cursors[0])
        self.send("one")
        self.assert_metric('wkim_feed_lag_changes{consumer="a"} 1')
        self.assertEqual([c["data"]["payload"] for c in sink.read(consumer="a")["slots"][0]["changes"]], [b64("one")])
        statuses = [self.server.post("/feed/ack", {"consumer": str(i), "slot": 0, "cursor": sink.cursors[0]})[0]
                    for i in range(64)]
        self.assertEqual(statuses, [200] * 63 + [413])
        self.ok("/feed/ack", consumer="a", slot=0, cursor="")
        self.assertEqual(sink.read(consumer="a")["slots"][0]["changes"],
                         [{"position": "1", "kind": "copy_begin", "generation": "2"}])

    def test_only_a_slow_consumer_expires(self):
        for limits in ({"maxAge": "3s"}, {"maxBytes": "4KiB"}):
            self.begin(**limits)
            slow, fast = Sink(self.server).drain(), Sink(self.server).drain()
            self.ok("/feed/ack", consumer="slow", slot=0, cursor=slow.cursors[0])
            for part in range(10):
                self.ok("/channel/subscriber_add", subscribers=["u%d-%d" % (part, i) for i in range(30)])
                fast.drain()
            srv.eventually(lambda slow=slow: self.assertTrue(slow.pages()[0]["expired"]))
            self.assert_metric('wkim_feed_expired_slots{consumer="slow"} 1')
            self.send("new")
            self.assertEqual(fast.drain().rows, Sink(self.server).drain().rows)

    def test_no_change_is_missed_silently_while_the_feed_is_off(self):
        self.begin()
        sink = Sink(self.server).drain()

        def restart(on):
            self.server.stop()
            self.server.options["feed"]["on"] = on
            self.server.write_config()
            self.server.start()

        def off_and_on():
            restart(False)
            status, answer = self.server.post("/feed/read", {})
            self.assertEqual(status, 503)
            self.assertIn("feed.on", answer["msg"])
            self.assertEqual(self.server.post("/feed/read", {"cursors": []}), (status, answer))
            time.sleep(1.2)  # the leader checks once a second
            self.send("unrecorded")
            restart(True)
            self.assertIn("unrecorded", Sink(self.server).drain().texts("g").values())
            self.assertTrue(sink.pages()[0]["expired"])

        srv.eventually(off_and_on)

    def test_each_restore_has_a_new_epoch(self):
        self.begin(slots=2)
        self.send("saved")
        sink, epochs = Sink(self.server).drain(), {"0"}
        self.ok("/cluster/backup", name="one")
        for _ in range(2):
            sink.server = node = self.serve(self.options, start=False)
            subprocess.run([srv.PROGRAM, "restore", self.server.root / "data/backups/one", "--config", node.config],
                           check=True, capture_output=True, timeout=60)
            node.start()
            for page in sink.pages():
                self.assertEqual((page["epoch_changed"], page["expired"], page["changes"]), (True, False, []))
                epochs.add(page["epoch"])
            self.assertEqual(node.post("/feed/ack", {"consumer": "a", "slot": 0, "cursor": sink.cursors[0]})[0], 409)
            self.assertEqual(Sink(node).drain().rows, sink.rows)
        self.assertEqual(len(epochs), 3)

    def test_bad_requests_name_their_cause(self):
        self.begin(slots=2)
        cursor = Sink(self.server).drain().cursors[0]
        for path, body, word in (
                ("read", {"cursors": [{"slot": 2}]}, "last slot"),
                ("read", {"cursors": [{"slot": 0, "cursor": cursor}, {"slot": 1, "cursor": cursor}]}, "slot 1"),
                ("read", {"cursors": [{"slot": 0, "cursor": cursor[:-2]}]}, "cursor"),
                ("read", {"cursors": [{"slot": 0, "cursor": "nonsense"}]}, "cursor"),
                ("read", {"consumer": 'a"b'}, "consumer"),
                ("ack", {"slot": 0, "cursor": cursor}, "consumer"),
                ("ack", {"consumer": "a", "slot": 0, "cursor": None}, "required"),
                ("ack", {"consumer": "a", "cursor": cursor}, "required")):
            status, answer = self.server.post("/feed/" + path, body)
            self.assertEqual(status, 400, body)
            self.assertIn(word, answer["msg"])


if __name__ == "__main__":
    unittest.main()
