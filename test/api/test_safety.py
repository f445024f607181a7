"""Evidence, blocks and names hold against an abusive user, and moderators can work."""
import json
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import server as srv
import test_people
from client_api import Caller
from people_checks import BLOCKED, HIDDEN, People, to
from pushed import Pushed, register, say
from test_jwt import sign
from updates import ROOM, User, b64, edit


class Safety(People, srv.Running, unittest.TestCase):
    endpoint = test_people.OneNode.endpoint

    def visit(self, uid: str, **claims: object) -> str:
        """Signs in by JWT, and returns the name that others then see."""
        Caller(self.server, uid, sign(sub=uid, **claims)).ok("/user/unblock", uids=["nobody"])  # It follows in the same log.
        return str(self.profile(uid)["name"])

    def test_a_received_message_stays_reportable(self) -> None:
        self.start()
        ends = [("/group/remove", {"login_uid": "eve", "uids": ["bob"]}), ("/channel/blacklist_add", {"uids": ["bob"]}),
                ("/group/leave", {"login_uid": "bob"}), ("/group/disband", {"login_uid": "eve"}), ("/channel/delete", {}),
                ("/conversations/delete", {"uid": "bob"})]
        for number, (path, body) in enumerate(ends):
            group = {"channel_id": self.eve.ok("/group/create", uids=["bob"])["channel_id"], "channel_type": 2}
            eve = User(self.server, "eve", **group)
            message = eve.send(path)
            self.ok(path, **group, **body)
            self.bob.ok("/message/report", **group, message_id=message)
            self.assertEqual(self.ann.refusal("/message/report", **group, message_id=message), HIDDEN)
            if number < 3:
                time.sleep(0.05)  # Times have a resolution of milliseconds.
                for unseen in eve.send("later"), "7":
                    self.assertEqual(self.bob.refusal("/message/report", **group, message_id=unseen), HIDDEN)
        self.assertCountEqual([r["payload"] for r in self.reports()], [b64(path) for path, _ in ends])

    def test_a_report_has_the_stream_the_edit_and_the_picture(self) -> None:
        self.start(webhook={"httpAddr": ""}, files={"s3": {"publicUrl": "http://127.0.0.1:9000", "pathStyle": False}})
        bob = User(self.server, "bob")
        own, foreign = (self.bob.ok("/file/upload", **chat, size=1, content_type="image/png")["file_id"] for chat in (ROOM, to("eve")))
        ids = [bob.send("…", client_msg_no="s", is_stream=1), bob.send("rude"), say(bob, url=own), say(bob, url=foreign)]
        self.bob.ok("/message/update", **ROOM, **edit(ids[1], "kind"))
        bob.ok("/message/event", from_uid="bob", client_msg_no="s", event_id="1", event_type="stream.delta",
               payload={"kind": "text", "delta": "insult"})
        for message in ids:
            self.ann.ok("/message/report", **ROOM, message_id=message)
        self.assertNotRegex(json.dumps(self.manager().get("reports")), "stream_data|file_url|payload")
        self.server.stop()
        test_people.test_export.move(self.server)
        self.server.start()
        self.assertEqual([(r.get("stream_data"), r["edited"], r.get("file_url", "").partition("?")[0]) for r in self.reports()[::-1]],
                         [(b64("insult"), False, ""), (None, True, ""), (None, False, "http://127.0.0.1:9000/chat/" + own),
                          (None, False, "")])

    def test_each_text_of_a_stream_gets_its_report(self) -> None:
        self.start()
        bob = User(self.server, "bob")
        message = bob.send("…", client_msg_no="s", is_stream=1)
        for text in "you", "you fool", "you hero":
            bob.ok("/message/event", enforce=True, from_uid="bob", client_msg_no="s", event_id=text,
                   event_type="stream.snapshot", payload={"kind": "text", "text": text})
            self.ann.ok("/message/report", **ROOM, message_id=message)
        self.server.stop()
        self.server.start()
        self.ann.ok("/message/report", **ROOM, message_id=message)
        self.assertCountEqual([(r["stream_data"], r["edited"]) for r in self.reports()],
                              [(b64("you"), False), (b64("you fool"), False), (b64("you hero"), True)])

    def test_an_erasure_keeps_the_record_of_abuse(self) -> None:
        self.start(retention={"keepAbuseRecords": True}, webhook={"msgNotifyEventRetryMaxCount": 100})
        self.hook.status = 500
        group = {"channel_id": self.ann.ok("/group/create", uids=["eve"])["channel_id"]}
        self.ann.ok("/group/member", **group, member="eve", mute_until=-1)
        self.ann.ok("/message/report", **to("eve"), message_id=User(self.server, "eve", **to("ann")).send("threat"))
        self.ann.ok("/user/block", uids=["eve"])
        self.eve.ok("/user/block", uids=["bob"])
        self.ok("/channel/blacklist_add", **ROOM, uids=["eve"])
        self.erase("eve")
        self.hook.status = 200
        eve = Caller(self.server, "eve")
        client = self.connect(eve)
        self.ok("/channel/subscriber_add", **group, channel_type=2, subscribers=["eve"])
        self.assertEqual([self.say(client, "ann"), client.say("room", 2, "hi")["reasonCode"]], [BLOCKED] * 2)
        self.assertEqual((eve.ok("/group/info", **group)["mute_until"], eve.ok("/user/blocked")["uids"]), (-1, []))
        self.assertEqual([r["payload"] for r in [*self.reports(), *srv.wait_for(self.hooked, 60).values()]], [b64("threat")] * 2)

    def test_a_numeric_mention_counts_and_a_blocked_one_does_not_ring(self) -> None:
        pushed = Pushed(self)
        self.start(push={"httpAddr": pushed.url})
        muted = Caller(self.server, "1002")
        self.ok("/channel/subscriber_add", **ROOM, subscribers=["1002", "eve"])
        muted.ok("/user/block", uids=["eve"])
        muted.ok("/conversations/settings", **ROOM, mute_until=-1)
        for uid in "1002", "bob":
            register(self.server, uid)
        for sender, name, rung in ("ann", 1002, ["1002", "bob"]), ("eve", "1002", ["bob"]):
            event = pushed.wait(say(User(self.server, sender), mention={"uids": [name]}))
            self.assertCountEqual([device["uid"] for device in event["devices"]], rung)
        self.assertEqual(muted.ok("/conversation/list")["conversations"][0]["mention_seq"], 1)

    def test_names_are_visible_and_no_addresses(self) -> None:
        self.start()
        for name in "\u3164", "\u200b \u200e", "\u2800", "\ufe0f", "\u115f\u1160", "\U000e0041", "\xad", "\uffa0":
            self.assertEqual([self.ann.refusal(path, name=name)[0] for path in ("/profile/set", "/group/create")], [400] * 2, ascii(name))
        kept = ["علی\u200cرضا", "👩\u200d💻", "Dana @ example.com", "@dana.lee", "M@x Jr.", "."]
        dropped = ["dana@example.com", "Dana <d@example.com>", "x" * 95 + "@example.com", "\u3164"]
        names = {**{name: name for name in kept}, **dict.fromkeys(dropped, ""), "A\tB": "A B", "\u202dA B\u202c": "A B\u202c"}
        self.assertEqual({name: self.visit(f"u{i}", name=name) for i, name in enumerate(names)}, names)

    def test_a_moderator_may_answer_with_the_names_of_a_go_struct(self) -> None:
        answers = [{"Allow": True, "Payload": b64("***"), "ReasonCode": 0}, {"Allow": False, "Payload": None, "ReasonCode": 200}]
        self.start(webhook={"before_send": {"enabled": True, "http_addr": self.endpoint(lambda _: answers.pop(0)), "timeout": "30s"}})
        ann = self.connect(self.ann)
        self.assertEqual([self.say(ann, "bob") for _ in range(2)], [1, 200])
        self.assertEqual(self.manager().column("payload", "messages", reveal=1), [b64("***")])

    def test_users_without_a_stored_token_are_listed_once(self) -> None:
        self.start(manager={"allUsers": True})
        admin, nameless = self.manager(), [f"u{i}" for i in range(12)]
        for uid in [*nameless, "gone"]:
            self.visit(uid)
        self.visit("idp|1", name="Zoë Miller")
        self.ann.ok("/profile/set", name="Ann Miller")
        User(self.server, "ann", **to("unknown")).send("hi")
        admin.post("user/ban", uid="banned", banned=True)
        self.erase("gone")
        for paging in {}, {"limit": 1, "scan_limit": 1}, {"limit": 1, "scan_limit": 50}:
            self.assertCountEqual(admin.column("uid", "users", **paging), ["ann", "bob", "eve", "idp|1", "banned", *nameless])
        self.assertEqual([sorted(admin.column("uid", "users", q=q)) for q in ("zoe", "MILL")], [["idp|1"], ["ann", "idp|1"]])
        self.assertEqual(admin.get("search", q="u1")["users"], [{"uid": "u1"}])

    def test_a_sign_out_ends_a_login(self) -> None:
        self.start()
        reader, kept, *ended = [self.manager("guest"), *(self.manager() for _ in range(5))]
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda one: one.post("/manager/logout"), ended * 2))
        self.assertEqual([one.call("GET", "users")[0] for one in (reader, kept, *ended)], [200] * 2 + [401] * 4)
        self.server.kill()
        self.server.start()
        srv.eventually(lambda: self.assertEqual([one.call("GET", "users")[0] for one in (kept, reader, *ended)], [200] * 2 + [401] * 4))
        for _ in range(258):  # The list is bounded, and forgets none.
            self.manager().post("/manager/logout")
        self.assertEqual([one.call("GET", "users")[0] for one in (reader, kept, *ended)], [200] + [401] * 5)

    def test_a_ban_keeps_a_simultaneous_change_of_another_flag(self) -> None:
        self.start()
        admin, ann = self.manager(), self.connect(self.ann)
        with ThreadPoolExecutor(2) as pool:
            for on in [True, False] * 10:
                ban = pool.submit(admin.post, "user/ban", uid="eve", banned=on)
                pool.submit(admin.post, "channel/flags", **to("eve"), send_ban=on).result()
                ban.result()
                user = admin.get("user", uid="eve")
                self.assertEqual((user["banned"], user["send_banned"]), (on, on))
        admin.post("channel/flags", **to("ann"), send_ban=True)
        admin.post("user/ban", uid="ann", banned=False)
        self.assertNotEqual(self.say(ann, "bob"), 1)

    def test_a_new_password_ends_a_login(self) -> None:
        self.start()
        logins = self.manager(), self.manager("guest")
        self.server.stop()
        self.server.options["auth"] = {"users": ["admin:pwd:*", "guest:new:[*:r]"]}
        self.server.write_config()
        self.server.start()
        self.assertEqual([one.call("GET", "users")[0] for one in logins], [200, 401])

    def test_a_dead_letter_needs_the_grant_for_payloads(self) -> None:
        self.start(webhook={"msgNotifyEventRetryMaxCount": 1, "focusEvents": ["msg.notify"]})
        self.hook.status, reader = 500, self.manager("guest")
        User(self.server, "ann").send("private")
        [letter] = srv.wait_for(lambda: reader.column("id", "webhooks/dead"))
        self.assertEqual([one.call("GET", f"webhooks/dead/{letter}")[0] for one in (reader, self.manager())], [403, 200])


if __name__ == "__main__":
    unittest.main()
