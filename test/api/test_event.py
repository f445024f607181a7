#!/usr/bin/env python3
"""Events on messages: /message/event, /message/eventsync, EVENT frames, what readers see.

usage: python3 test/api/test_event.py        (build/wkim-server; WKIM_SERVER: another one)
"""
import base64
import json
import time
import unittest

import server as srv
import wkproto


class Events(srv.Running, unittest.TestCase):
    def ready(self, options=None):
        server = self.serve(options)
        server.post("/channel", {"channel_id": "g", "channel_type": 2, "subscribers": ["ann", "bob"]})
        status, answer = server.post("/message/send", {
            "from_uid": "ann", "channel_id": "g", "channel_type": 2, "is_stream": 1, "client_msg_no": "m1",
            "payload": base64.b64encode(b"base").decode()})
        self.assertEqual(status, 200, answer)
        return server

    def connect(self, server, uid, version=5):
        client = wkproto.Client(server.tcp, uid, version=version)
        self.addCleanup(client.close)
        client.wait("CONNACK")
        return client

    def event(self, server, number, kind, **more):
        body = {"channel_id": "g", "channel_type": 2, "client_msg_no": "m1", "event_id": number,
                "event_type": kind, **more}
        return server.post("/message/event", body)

    def delta(self, server, number, text, **more):
        status, answer = self.event(server, number, "stream.delta",
                                    payload={"kind": "text", "delta": text}, **more)
        self.assertEqual(status, 200, answer)
        return answer["data"]

    def message(self, server, **more):
        _, answer = server.post("/channel/messagesync", {"login_uid": "bob", "channel_id": "g",
                                                         "channel_type": 2, "limit": 5, **more})
        return answer["messages"][0]

    def sender_found(self, server, number):
        status, answer = server.post("/message/event", {
            "channel_id": "alice", "channel_type": 1, "client_msg_no": number, "event_id": "e",
            "event_type": "stream.delta", "payload": {"kind": "text", "delta": "secret"}})
        return answer["data"]["from_uid"] if status == 200 else status

    def test_a_message_of_a_visitor_takes_no_events_with_it(self):
        server = self.serve(srv.VISITORS)
        eve, hall = self.connect(server, "eve___vstr"), {"channel_id": "g", "channel_type": 6}
        hers = eve.say("g", 6, "x", number="m1", setting=2)["messageSeq"]
        server.post("/message/send", {**hall, "from_uid": "ann", "is_stream": 1, "client_msg_no": "m1", "payload": "eA=="})
        self.delta(server, "e1", "answer", **hall)
        self.assertEqual(self.event(server, "e2", "stream.close", **hall)[0], 200)
        self.assertEqual(server.post("/message/delete", {**hall, "message_seqs": [hers]})[0], 200)
        self.assertIn("answer", str(server.post("/message/eventsync", {**hall, "client_msg_no": "m1"})))

    def test_a_visitor_takes_no_events_of_a_message_that_is_not_stored(self):
        server = self.serve(srv.VISITORS)
        eve, hall = self.connect(server, "eve___vstr"), {"channel_id": "g", "channel_type": 6}
        self.assertEqual(eve.say("g", 6, "x", number="m1", setting=2)["reasonCode"], 1)
        for number in ("m1", "m2"):
            server.post("/message/send", {**hall, "header": {"no_persist": 1}, "from_uid": "ann", "is_stream": 1,
                                          "client_msg_no": number, "payload": "eA=="})
        self.assertEqual(eve.say("g", 6, "x", number="m2", setting=2)["reasonCode"], 11)
        self.assertEqual(self.delta(server, "e1", "answer", **hall)["from_uid"], "ann")

    def test_messages_of_a_visitor_do_not_multiply_a_stream(self):
        server = self.serve(srv.merged(srv.VISITORS, {"customerService": {"visitorsBytesPerSecond": 0}}))
        eve, hall = self.connect(server, "eve___vstr"), {"channel_id": "g", "channel_type": 6}
        for i in range(50):
            self.assertEqual(eve.say("g", 6, "%d" % i, number="m1", setting=2)["reasonCode"], 1)
        server.post("/message/send", {**hall, "from_uid": "ann", "is_stream": 1, "client_msg_no": "m1", "payload": "eA=="})
        self.delta(server, "e1", "x" * 100000, **hall)
        page = server.post("/channel/messagesync", {**hall, "login_uid": "ann", "enforce": False, "limit": 100})[1]["messages"]
        shown = [m["from_uid"] for m in page if "event_meta" in m]
        self.assertEqual((len(page), shown[-1]), (51, "ann"))
        self.assertLess(len(shown), 25)     # 1 MiB from the store, if it is saved by then, and 1 MiB from memory

    def test_no_client_takes_the_place_of_the_sender_of_a_stream(self):
        server, stream, no_persist = self.serve(srv.VISITORS), 2, 1
        clients = {}
        for uid in ("bot", "mal", "eve___vstr"):
            server.post("/user/token", {"uid": uid, "token": "t", "device_flag": 0, "device_level": 0})
            clients[uid] = wkproto.login(server.tcp, uid, token="t")
            self.addCleanup(clients[uid].close)
        bot, mal, eve = clients.values()
        for first, second, number in ((bot, mal, "a"), (bot, eve, "b"), (eve, bot, "c")):
            for client in (first, second):
                client.say("alice", 1, "x", number=number, setting=stream)
            self.assertEqual(self.sender_found(server, number), "bot", number)
        eve.say("alice", 1, "x", number="hers", setting=stream)
        self.assertEqual(self.sender_found(server, "hers"), 404)
        bot.say("alice", 1, "x", number="passing", setting=stream, flags=no_persist)
        for i in range(300):
            eve.say("alice", 1, "", number="n%d" % i, setting=stream, flags=no_persist)
        self.assertEqual(self.sender_found(server, "passing"), "bot")

    def wait_until_logged(self, server, text):
        def logged(path):
            with open(path, "rb") as segment:
                return text.encode() in segment.read(1 << 20)
        if srv.TIMED:
            time.sleep(1.2)                      # the promise: in the log within a second
        else:
            srv.wait_for(lambda: any(map(logged, server.root.glob("data/**/log/*"))), what="the text in the log")

    def test_text_survives_kill(self):
        server = self.ready()
        self.delta(server, "e1", "Hel")
        self.delta(server, "e2", "lo ☃\n\"")
        self.wait_until_logged(server, "lo ☃")
        server.kill()
        server.start()
        seen = self.message(server)
        self.assertEqual(base64.b64decode(seen["stream_data"]).decode(), "Hello ☃\n\"")
        self.assertEqual(seen["event_meta"]["open_event_count"], 1)
        self.delta(server, "e3", "!", text_offset=len("Hello ☃\n\"".encode()))    # It shows that the crash has cut nothing.
        status, answer = self.event(server, "e4", "stream.close", payload={"end_reason": 2})
        self.assertEqual((status, answer["data"]["msg_event_seq"]), (200, 1))
        server.kill()
        server.start()
        seen = self.message(server)
        self.assertEqual(base64.b64decode(seen["stream_data"]).decode(), "Hello ☃\n\"!")
        self.assertEqual((seen["end"], seen["end_reason"]), (1, 2))
        self.assertNotIn("open_event_count", seen["event_meta"])

    def test_both_readers_see_the_events(self):
        server = self.ready()
        self.delta(server, "e1", "Hi")
        full = self.message(server)
        basic = self.message(server, event_summary_mode="basic")
        _, answer = server.post("/conversation/sync", {"uid": "bob", "msg_count": 5})
        self.assertEqual(answer[0]["recents"][0]["event_meta"], full["event_meta"])
        self.assertEqual(full["event_meta"]["events"],
                         [{"event_key": "main", "status": "open", "snapshot": {"kind": "text", "text": "Hi"}}])
        self.assertEqual(basic["event_meta"]["events"], [{"event_key": "main", "status": "open"}])
        for mode, same in (("full", full), ("", full)):
            self.assertEqual(self.message(server, event_summary_mode=mode), same, mode)
        self.assertEqual(full["event_sync_hint"], {"client_msg_no": "m1", "from_msg_event_seq": 0})

    def test_every_connection_of_the_receivers_gets_the_frame(self):
        server = self.ready()
        clients = [self.connect(server, "ann"), self.connect(server, "bob")]
        self.delta(server, "e1", "Hi", occurred_at=1700000000009)
        self.delta(server, "e2", "!")
        for client in clients:
            one = client.wait("EVENT")
            self.assertGreater(client.wait("EVENT")["timestamp"], 1700000000009)
            self.assertEqual((one["id"], one["event"], one["timestamp"]),
                             ("e1", "stream.delta", 1700000000009))
            data = json.loads(one["data"])
            self.assertEqual(data["payload"], {"kind": "text", "delta": "Hi"})
            self.assertEqual((data["from_uid"], data["channel_id"], data["event_key"]), ("ann", "g", "main"))

    def test_who_does_not_know_the_frame_gets_none_and_stays(self):
        server = self.ready()
        phone = self.connect(server, "bob", version=4)
        self.delta(server, "e1", "Hi")
        server.post("/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2, "is_stream": 1,
                                      "payload": base64.b64encode(b"plain").decode()})
        frame = phone.wait("RECV")
        self.assertEqual((frame["setting"], frame["payload"], phone.kept), (0, b"plain", []))

    def test_clients_get_the_type_as_it_was_written(self):
        server = self.ready()
        bob = self.connect(server, "bob")
        for i, kind in enumerate((" Stream.DELTA", "Tool.Call", "note")):
            self.assertEqual(self.event(server, "e%d" % i, kind, event_key="k%d" % i, payload={})[0], 200)
            self.assertEqual(bob.wait("EVENT")["event"], kind)
        events = server.post("/message/eventsync", {"channel_id": "g", "channel_type": 2, "client_msg_no": "m1"})[1]
        self.assertEqual([e["event_type"] for e in events["data"]["events"]], ["tool.call", "note"])

    def test_checks_in_order(self):
        server = self.serve({"compat": ["wukongim2"]})
        body = {"channel_type": 2, "limit": -1}
        for key in ("channel_id", "client_msg_no", "event_id", "event_type"):
            self.assertEqual(server.post("/message/event", body),
                             (400, {"detail": key + " is missing", "msg": key + "不能为空！", "status": 400}))
            body[key] = "x"
        self.assertEqual(server.post("/message/eventsync", {"limit": -1})[1]["msg"], "channel_id不能为空！")
        self.assertEqual(server.post("/message/eventsync", {"limit": -1, "channel_id": "g"})[1]["msg"],
                         "client_msg_no不能为空！")
        self.assertEqual(server.post("/message/eventsync", {"limit": -1, "channel_id": "g",
                                                            "client_msg_no": "x"})[1]["msg"],
                         "limit不能为负数！")

    def test_events_without_a_message(self):
        server = self.ready()
        self.assertEqual(self.event(server, "e1", "custom", client_msg_no="nosuch")[0], 404)
        free = self.ready({"event": {"allowOrphan": True}})
        status, answer = self.event(free, "e1", "custom", client_msg_no="nosuch", from_uid="u2")
        self.assertEqual((status, answer["data"]["stream_status"], answer["data"]["from_uid"]), (200, "", "u2"))
        self.assertEqual(self.event(free, "e2", "Custom.B ", client_msg_no="nosuch")[1]["data"]["from_uid"], "u2")

    def test_lanes_of_eventsync(self):
        server = self.ready()
        self.event(server, "a", "stream.snapshot", event_key="k1", payload={"n": 1})
        self.event(server, "b", "note", event_key="k2", visibility="restricted")
        self.event(server, "c", "stream.error", event_key="k3", payload={"error": "boom"})
        sync = {"channel_id": "g", "channel_type": 2, "client_msg_no": "m1"}

        def ids(**more):
            data = server.post("/message/eventsync", {**sync, **more})[1]["data"]
            return [e["event_id"] for e in data["events"]], data["more"], data["next_msg_event_seq"]
        self.assertEqual(ids(), (["a", "c"], 0, 3))
        self.assertEqual(ids(include_private=1), (["a", "b", "c"], 0, 3))
        self.assertEqual(ids(limit=1), (["a"], 1, 1))
        self.assertEqual(ids(from_msg_event_seq=1), (["c"], 0, 3))
        self.assertEqual(ids(event_key="k1"), (["a"], 0, 1))
        events = server.post("/message/eventsync", sync)[1]["data"]["events"]
        self.assertEqual(events[0]["payload"], {"n": 1})
        self.assertEqual(events[1]["payload"], {"status": "error", "end_reason": 0, "error": "boom"})

    def test_payloads_of_other_types_are_kept(self):
        server = self.ready()
        sync = {"channel_id": "g", "channel_type": 2, "client_msg_no": "m1"}

        def payloads():
            events = server.post("/message/eventsync", sync)[1]["data"]["events"]
            return {e["event_key"]: (e["event_type"], e["payload"]) for e in events}
        self.delta(server, "d", "text")
        self.event(server, "a", "Tool.Call", payload={"n": [1, "☃"]})
        self.event(server, "b", "note", event_key="k2", payload="plain")
        self.event(server, "c", "note", event_key="k3")
        want = {"main": ("tool.call", {"n": [1, "☃"]}), "k2": ("note", "plain"),
                "k3": ("note", {"end_reason": 0, "status": ""})}
        self.assertEqual(payloads(), want)
        self.assertEqual(base64.b64decode(self.message(server)["stream_data"]), b"text")
        server.kill()
        server.start()
        self.assertEqual(payloads(), want)
        self.event(server, "d", "stream.close")
        self.assertEqual(payloads()["main"], ("stream.close", {"kind": "text", "text": "text"}))

    # ---- a person channel whose sender the back-end leaves out ----

    def to_bob(self, server, number, query="", **more):
        status, answer = server.post("/message/send" + query, {
            "from_uid": "robot", "channel_id": "bob", "channel_type": 1, "is_stream": 1, "client_msg_no": number,
            "payload": base64.b64encode(b"...").decode(), **more})
        self.assertEqual(status, 200, answer)

    def tell_bob(self, server, number, text, kind="stream.delta", **more):
        status, answer = server.post("/message/event", {
            "channel_id": "bob", "channel_type": 1, "client_msg_no": number, "event_id": "e-" + text,
            "event_type": kind, "payload": {"kind": "text", "delta": text}, **more})
        self.assertEqual(status, 200, answer)
        self.assertEqual((answer["data"]["from_uid"], answer["data"]["channel_id"]), ("robot", "bob"))

    def test_the_sender_of_a_person_channel_is_known(self):
        server = self.ready()
        bob = self.connect(server, "bob")
        self.to_bob(server, "p1")
        self.tell_bob(server, "p1", "Hello there")
        self.assertEqual(json.loads(bob.wait("EVENT")["data"])["from_uid"], "robot")
        self.wait_until_logged(server, "Hello there")
        server.kill()                            # what was in memory is gone, the message is not
        server.start()
        self.tell_bob(server, "p1", "y", kind="stream.close")
        events = server.post("/message/eventsync", {"channel_id": "bob", "channel_type": 1, "client_msg_no": "p1"})
        self.assertEqual(events[1]["data"]["events"][0]["payload"], {"kind": "text", "text": "Hello there"})
        status, _ = server.post("/message/event", {"channel_id": "bob", "channel_type": 1, "client_msg_no": "nosuch",
                                                   "event_id": "e", "event_type": "note"})
        self.assertEqual(status, 404)

    def test_events_find_a_message_that_was_just_sent_or_is_not_stored(self):
        server = self.ready()
        bob = self.connect(server, "bob")
        for i in range(20):
            self.to_bob(server, "a%d" % i, query="?async=1")
            self.tell_bob(server, "a%d" % i, "now")
        self.to_bob(server, "n1", header={"no_persist": 1})
        for text, kind in (("Hi", "stream.delta"), ("!", "stream.delta"), ("end", "stream.close")):
            self.tell_bob(server, "n1", text, kind=kind)
            self.assertEqual(bob.wait("EVENT", id="e-" + text)["event"], kind)
        self.event(server, "x", "note")          # as before in a group
        group = {"channel_id": "g", "channel_type": 2, "client_msg_no": "n2"}
        server.post("/message/send", {**group, "from_uid": "ann", "is_stream": 1, "header": {"no_persist": 1},
                                      "payload": base64.b64encode(b"x").decode()})
        self.assertEqual(self.delta(server, "g1", "Hi", client_msg_no="n2")["from_uid"], "ann")
        self.assertEqual(server.post("/message/eventsync", {**group, "channel_id": "h"})[1]["data"]["events"], [])

    def test_the_end_of_a_message_ends_its_lanes(self):
        server = self.ready()
        self.delta(server, "e1", "Hello")
        self.delta(server, "e2", "thinking", event_key="thought")
        self.event(server, "e3", "stream.close", event_key="done")
        status, answer = self.event(server, "e4", "stream.finish", payload={"end_reason": 3})
        self.assertEqual((status, answer["data"]["msg_event_seq"]), (200, 2))
        for _ in range(2):                       # now, and read from the store
            seen = self.message(server)
            self.assertTrue(seen["event_meta"]["completed"])
            self.assertNotIn("open_event_count", seen["event_meta"])
            self.assertEqual({e["event_key"]: (e["status"], e.get("snapshot")) for e in seen["event_meta"]["events"]}, {
                "done": ("closed", None), "main": ("closed", {"kind": "text", "text": "Hello"}),
                "thought": ("closed", {"kind": "text", "text": "thinking"})})
            self.assertEqual((seen["end"], seen["end_reason"]), (1, 3))
            sync = {"channel_id": "g", "channel_type": 2, "client_msg_no": "m1", "from_msg_event_seq": 1, "limit": 1}
            data = server.post("/message/eventsync", sync)[1]["data"]
            self.assertEqual({e["event_key"] for e in data["events"]}, {"main", "thought", "__finish__"})
            self.assertEqual((data["more"], data["next_msg_event_seq"]), (0, 2))
            server.kill()
            server.start()
        self.assertEqual(self.delta(server, "e5", "late")["stream_status"], "closed")

    def test_limits(self):
        server = self.ready({"streamCache": {"maxChunksPerStream": 3}})
        for i in range(3):
            self.delta(server, "e%d" % i, "x")
        status, _ = self.event(server, "e4", "stream.delta", payload={"kind": "text", "delta": "x"})
        self.assertEqual(status, 413)
        bob = self.connect(server, "bob")
        most = 1032192 - 2                          # with its quotes what one frame has room for
        self.assertEqual(self.event(server, "e5", "stream.snapshot", payload="y" * (most + 1))[0], 413)
        self.assertEqual(self.event(server, "e5", "note", payload="y" * most, event_key="k")[0], 200)
        self.assertEqual(bob.wait("EVENT", id="e5")["event"], "note")
        self.assertEqual(self.event(server, "e6", "stream.close")[0], 200)
        self.assertEqual(base64.b64decode(self.message(server)["stream_data"]), b"xxx")


if __name__ == "__main__":
    unittest.main()
