#!/usr/bin/env python3
"""Every stream ends in one of four ways, only a withdrawal erases its text, and those who are away get it."""
import base64
import json
import signal
import subprocess
import unittest

import client_api
import server as srv
import wkproto
from fields import taken
from pushed import Pushed, register
from receiver import Receiver
from test_exact_streams import delta, whole
from test_streams import EVENT_IDS, ROOM
from updates import b64

TIMEOUT = "chunkInactivityTimeout"


class Case(srv.Running, unittest.TestCase):
    def start(self, options=None):
        self.server = client_api.serve(self, {"search": {"on": False}, **(options or {})})
        self.users = {uid: client_api.Caller(self.server, uid) for uid in ("bot", "ann", "bob", "cat")}
        self.ok("/channel", subscribers=list(self.users))

    def restart(self, timeout):
        self.server.kill()
        self.server.options["streamCache"] = {TIMEOUT: timeout}
        self.server.write_config()
        self.server.start()

    def ok(self, path, **body):
        status, answer = self.server.post(path, {**taken(path, ROOM), **body})
        self.assertEqual(status, 200, (path, answer))
        return answer

    def open(self, number, **more):
        body = {"from_uid": "bot", "payload": b64("{}"), "is_stream": 1, "client_msg_no": number, "wait": 1, **more}
        return self.ok("/message/send", **body)

    def post(self, number, kind, payload=None, lane="main", user=None, **more):
        """The lane's status, or else the HTTP status and the message."""
        call = self.users[user].call if user else self.server.post
        status, answer = call("/message/event", {
            **ROOM, "from_uid": "bot", "client_msg_no": number, "event_id": str(next(EVENT_IDS)), "event_key": lane,
            "event_type": "stream." + kind, "payload": payload, **more})
        return answer["data"]["stream_status"] if status == 200 else f"{status} {answer['msg']}"

    def write(self, number, text, lane="main", **more):
        self.assertEqual(self.post(number, "delta", delta(text), lane, **more), "open")

    def message(self, number, **more):
        messages = self.ok("/channel/messagesync", login_uid="ann", limit=100, **more)["messages"]
        return next(m for m in messages if m["client_msg_no"] == number)

    def text(self, number):
        return base64.b64decode(self.message(number).get("stream_data", "")).decode()

    def seen(self, number, **more):
        meta = self.message(number, **more).get("event_meta", {})
        return meta.get("state"), {lane["event_key"]: lane["status"] for lane in meta.get("events", ())}

    def listen(self, uid):
        client = wkproto.login(self.server.tcp, uid, flag=1, token=self.users[uid].token)
        self.addCleanup(client.close)
        return client

    def receiver(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        return hook


def ended(hook):
    return {m["client_msg_no"]: (m["event_meta"]["state"], base64.b64decode(m.get("stream_data", "")).decode())
            for _, body in hook.all("msg.stream") for m in body}


class Text(Case):
    def test_only_a_withdrawal_erases_text(self):
        self.start()
        ann = self.listen("ann")
        for end in "close", "finish", "cancel", "error":
            self.open(end)
            self.write(end, "Hello")
            for payload in delta(None), {"kind": "text"}, None, {}, whole(""), {"delta": None}, delta(""):
                self.assertEqual(self.post(end, "delta", payload), "open")
            for payload in None, {}, whole(None), delta("x"):
                self.assertRegex(self.post(end, "snapshot", payload), "400 .*new content")
            self.assertRegex(self.post(end, "delta", delta(5)), "400 .*must be a string")
            self.write(end, " \ufffd🎉", text_offset=5)
            self.post(end, end, {"snapshot": whole("")})
            text, told = ("", {"snapshot": whole("")}) if end in ("cancel", "error") else ("Hello \ufffd🎉", {})
            self.assertEqual(self.text(end), text)
            self.assertEqual(json.loads(ann.wait("EVENT", event="stream." + end)["data"])["payload"], told)
        self.assertEqual([json.loads(ann.wait("EVENT")["data"])["payload"]["delta"] for _ in range(3)], ["Hello", "", ""])

    def test_reasoning_leaves_room_for_the_answer_and_limits_are_named(self):
        self.start()
        self.open("m")
        for _ in range(10):
            self.write("m", "x" * 100000, "thinking", user="bot")
        self.assertRegex(self.post("m", "delta", delta("x" * 100000), "tool", "bot"), "413 .*beside main.* 1 MiB")
        self.write("m", "It is", user="bot")
        self.assertEqual(self.post("m", "finish", {"snapshot": whole("42" * 50000)}, user="bot"), "closed")
        self.assertEqual(self.text("m"), "42" * 50000)
        self.open("lanes")
        for lane in range(32):
            self.write("lanes", "x", str(lane), user="bot")
        self.assertRegex(self.post("lanes", "delta", delta("x"), "more", "bot"), "413 .*32 lanes")
        for _ in range(4):
            self.write("lanes", "x" * 1000000)
        self.assertRegex(self.post("lanes", "delta", delta("x" * 1000000)), "413 .*4 MiB")
        self.assertRegex(self.post("lanes", "delta", delta("x"), user="bot"), "413 .*lane main")

    def test_deltas_are_counted_only_on_request(self):
        settings = subprocess.run([srv.PROGRAM, "check-config", "-v", "-c", "/dev/null"], capture_output=True, text=True, check=True)
        self.assertIn("streamCache.maxChunksPerStream: 0 ", settings.stdout)
        self.start({"streamCache": {"maxChunksPerStream": 1}})
        self.open("m")
        self.write("m", "a")
        self.assertRegex(self.post("m", "delta", delta("b")), "413 .*streamCache.maxChunksPerStream")


class Ends(Case):
    def test_a_stop_ends_every_lane(self):
        self.start({"clientApi": {"selfService": True}})
        group = {"channel_id": self.users["ann"].ok("/group/create", name="g", uids=["bot", "bob", "cat"], request_id="1")["channel_id"]}
        self.users["ann"].ok("/group/member", member="bob", role="admin", channel_type=2, **group)
        bot = self.listen("bot")
        for uid, lanes in ("ann", []), ("bob", ["thinking", "tool"]):
            self.open(uid, **group)
            for lane in lanes:
                self.write(uid, "hm", lane, user="bot", **group)
            self.assertRegex(self.post(uid, "cancel", user="cat", **group), "403")
            self.assertEqual(self.post(uid, "cancel", None, "thinking", uid, **group), "cancelled")
            told = [json.loads(bot.wait("EVENT", event="stream.cancel")["data"]) for _ in [*lanes, "main"]]
            self.assertEqual([(e["event_key"], e["channel_id"]) for e in told], [(k, group["channel_id"]) for k in [*lanes, "main"]])
            self.restart("0")
            bot = self.listen("bot")
            for lane, user in ("thinking", "bot"), ("main", "bot"), ("new", "bot"), ("new", None):
                self.assertEqual(self.post(uid, "delta", delta("more"), lane, user, **group), "cancelled")
            self.assertEqual(self.seen(uid, **group)[1], dict.fromkeys([*lanes, "main"], "cancelled"))

    def test_no_event_id_makes_a_stream_abandoned(self):
        self.start()
        direct = {"channel_id": "ann", "channel_type": 1}
        self.open("a", **direct)
        forged = {"event_id": "inactivity-timeout", "channel_type": 1}
        self.assertRegex(self.post("a", "cancel", user="ann", channel_id="bot", **forged), "400 .*event_id")
        self.assertRegex(self.post("a", "error", user="bot", channel_id="ann", **forged), "400 .*event_id")
        self.assertEqual(self.post("a", "cancel", channel_id="ann", **forged), "cancelled")   # a back-end passes the stop on
        self.assertEqual(self.seen("a", channel_id="bot", channel_type=1)[0], "cancelled")

    def test_the_writer_ends_all_lanes(self):
        self.start()
        for kind, status, state in ("cancel", "cancelled", "cancelled"), ("error", "error", "failed"):
            self.open(kind)
            self.write(kind, "hm", "thinking")
            self.assertEqual(self.seen(kind)[0], "open")
            self.write(kind, "text")
            self.assertEqual((self.post(kind, "delta", {"kind": "tool"}), self.text(kind)), ("open", "text"))
            self.assertEqual(self.post(kind, kind, {"snapshot": whole("Sorry"), "error": "boom"}), status)
            self.assertEqual(self.seen(kind), (state, {"main": status, "thinking": status}))
            self.assertEqual(self.post(kind, "delta", delta("x"), "fallback"), status)
            self.assertEqual(self.post(kind, "finish"), "closed")
            sync = self.ok("/message/eventsync", client_msg_no=kind, event_key="thinking")["data"]
            self.assertEqual(sync.get("stream_state"), state)
            self.assertEqual(sync["events"][0]["payload"]["text"], "hm")

    def test_abandoned_answers_end_after_a_crash(self):
        hook = self.receiver()
        self.start({"streamCache": {TIMEOUT: "1h"}, "webhook": {"httpAddr": hook.url, "focusEvents": ["msg.stream"]}})
        for number in "silent", "thinking", "snapshots", "closed", "recalled":
            message = self.open(number)
        self.ok("/message/revoke", login_uid="bot", message_id=str(message["data"]["message_id"]))
        self.write("thinking", "hm", "thinking")
        self.write("closed", "hm", "thinking")
        self.post("snapshots", "snapshot", whole("Half"))
        self.post("closed", "close", {"snapshot": whole("Whole")})
        self.assertEqual(self.server.stop(), 0)
        self.restart("1s")
        srv.eventually(lambda: self.assertEqual(ended(hook), {  # no read has found them
            "silent": ("abandoned", ""), "thinking": ("abandoned", ""), "snapshots": ("abandoned", "Half"),
            "closed": ("finished", "Whole")}))
        self.assertEqual(self.seen("thinking"), ("abandoned", {"main": "error", "thinking": "error"}))
        srv.eventually(lambda: self.assertEqual(self.seen("closed")[1], {"main": "closed", "thinking": "closed"}))
        self.assertEqual([self.post("silent", kind, delta("late")) for kind in ("delta", "finish")], ["error"] * 2)
        self.assertEqual(self.text("silent"), "")

    def test_an_open_stream_ends_in_a_copy_too(self):
        def command(server, *words):
            done = subprocess.run([srv.PROGRAM, *words, "-c", server.config], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.start({"streamCache": {TIMEOUT: "1h"}})
        self.open("m")
        self.write("m", "Half")
        self.post("m", "snapshot", whole("Half an"))
        root = self.server.root
        backup = self.ok("/cluster/backup", name="saved")["dir"]
        self.assertEqual(self.server.stop(), 0)
        command(self.server, "export", "--out", root / "bundle")
        for how, source in ("restore", backup), ("import", root / "bundle"):
            hook = self.receiver()
            self.server = self.serve({"cluster": {"slotCount": 4}, "streamCache": {TIMEOUT: "1s"},
                                      "webhook": {"httpAddr": hook.url, "focusEvents": ["msg.stream"]}}, start=False)
            command(self.server, how, source)
            self.server.start()

            def has_ended(hook=hook, how=how):
                if how == "import":     # a bundle has no time, so a read must notice the stream
                    self.message("m")
                self.assertEqual(ended(hook), {"m": ("abandoned", "Half an")})
            srv.eventually(has_ended)

    def test_a_stop_in_a_direct_chat_ends_every_lane_and_survives_a_crash(self):
        self.start()
        self.open("m", channel_id="ann", channel_type=1)
        to_ann, to_bot = ({"channel_id": uid, "channel_type": 1} for uid in ("ann", "bot"))
        self.write("m", "hm", "thinking", user="bot", **to_ann)
        self.assertEqual(self.post("m", "cancel", user="ann", **to_bot), "cancelled")
        self.assertEqual(self.post("m", "delta", delta("x"), "new", "bot", **to_ann), "cancelled")
        self.restart("1s")
        self.assertEqual(self.seen("m", **to_bot), ("cancelled", {"main": "cancelled", "thinking": "cancelled"}))


class Away(Case):
    def test_the_notification_waits_for_the_text(self):
        pushed, hook = Pushed(self), self.receiver()
        self.start({"push": {"httpAddr": pushed.url}, "webhook": {"httpAddr": hook.url}, "streamCache": {TIMEOUT: "1h"}})
        for uid in "ann", "bob":
            register(self.server, uid, device_flag=1)
        self.listen("bob")
        for number in "answer", "secret", "long", "dead":
            self.open(number, header={"red_dot": 1}, payload=b64('{"type":1,"content":"","app":7}'))
            self.write(number, "hm", "thinking")
            self.write(number, "好" * 400 if number == "long" else number, visibility="private" * (number == "secret"))
        self.open("plain", header={"red_dot": 1}, is_stream=0)
        srv.eventually(lambda: self.assertEqual([e["client_msg_no"] for e in pushed.accepted], ["plain"]))
        self.assertEqual([self.post(*end) for end in (("answer", "close"), ("answer", "finish"), ("secret", "finish"),
                                                      ("long", "finish"))], ["closed"] * 4)

        def shown():
            return [(json.loads(base64.b64decode(e["payload"])), [d["uid"] for d in e["devices"]]) for e in pushed.accepted[1:]]
        srv.eventually(lambda: self.assertEqual(shown(), [({"type": 1, "content": text, "app": 7}, ["ann"])
                                                          for text in ("answer", "", "好" * 333 + "…")]))
        self.assertEqual(self.server.stop(), 0)
        self.restart("1s")
        srv.eventually(lambda: self.assertEqual(shown()[-1][0]["content"], "dead…"))
        self.assertEqual((len(shown()), hook.all("msg.stream")), (4, []))

    def test_a_waiting_webhook_does_not_carry_a_recalled_answer(self):
        hook = self.receiver()
        hook.status = 500
        self.start({"webhook": {"httpAddr": hook.url, "focusEvents": ["msg.stream"]}})
        ids = {number: self.open(number)["data"]["message_id"] for number in ("recalled", "kept")}
        for number in ids:
            self.post(number, "finish", {"snapshot": whole(number)})
        srv.wait_for(lambda: hook.requests)
        self.ok("/message/revoke", login_uid="bot", message_id=str(ids["recalled"]))
        tries = len(hook.requests)
        srv.wait_for(lambda: len(hook.requests) > tries)
        hook.status = 200
        srv.eventually(lambda: self.assertEqual(ended(hook), {"kept": ("finished", "kept")}))


class Budgets(Case):
    def test_a_bot_has_its_own_budgets(self):
        self.start({"limits": {"sendPerSecond": 1, "sendPerSecondPerUser": 1, "userBudgets": ["a b:c:2", "bot:1000"]},
                    "clientApi": {"requestsPerSecond": 1}})

        def refused(uid):
            client = self.listen(uid)
            sends = [client.say("g", 2, "{}")["reasonCode"] for _ in range(50)]
            return 22 in sends, 429 in [self.users[uid].call("/route", method="GET")[0] for _ in range(50)]
        self.assertEqual([refused("bot"), refused("ann")], [(False, False), (True, True)])
        self.server.options["limits"]["userBudgets"] = ["bob:1000"]
        self.server.write_config()
        self.server.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertEqual([refused("bot"), refused("bob")], [(True, True), (False, False)]), 60)
        for item in "bot", "bot:0", ":5", "bot:1.5":
            done = subprocess.run([srv.PROGRAM, "check-config", "-c", "/dev/null", "--set", "limits.userBudgets=" + item],
                                  capture_output=True, text=True, check=False)
            self.assertIn("must be uid:factor", done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
