"""Profiles, avatars, blocks, privacy, presence and reports on one node."""
import base64
import json
import shutil
import time
import unittest

import server as srv
import test_export
from client_api import Caller
from feed import Sink
from fields import taken
from people_checks import BLOCKED, EMPTY, FOR_ALL_CHECKS, HIDDEN, STRANGER, People, to
from receiver import Endpoint
from test_jwt import sign
from updates import ROOM, User, b64, enable_hints

PICTURE = {"avatar": True, "size": 600, "content_type": "image/png"}
WRITES = {"/profile/set": {"name": "Ann"}, "/user/block": {"uids": ["eve"]}, "/user/unblock": {"uids": ["eve"]},
          "/user/privacy": {"who_may_write": "known"}, "/message/report": {**ROOM, "message_id": "1"},
          "/file/upload": PICTURE}


class OneNode(People, srv.Running, unittest.TestCase):
    def endpoint(self, answer):
        endpoint = Endpoint(lambda _path, _headers, body: (200, {}, json.dumps(answer(json.loads(body))).encode()))
        self.addCleanup(endpoint.close)
        return endpoint.url

    def export_when_drained(self):
        """An export fails while a webhook or a change of conversations is under way."""
        for backoff in 1, 2, 4, 8:
            try:
                return test_export.export(self.server)
            except AssertionError as failure:
                self.assertIn("are under way", str(failure))
            self.server.start()
            time.sleep(backoff)
        return test_export.export(self.server)

    def test_from_profile_to_erasure(self):
        self.start(**FOR_ALL_CHECKS)
        self.check_profiles()
        self.check_blocks_and_presence()
        self.check_privacy()
        self.check_reports()
        self.manager().post("profile/set", uid="bob", name="Robert Secret")
        self.check_erasure()
        left = json.dumps([self.manager().get("audit"), test_export.records(self.export_when_drained())])
        self.assertIn("profile/set", left)
        self.assertNotRegex(left, "Robert|" + b64("insult"))

    def test_what_was_answered_is_there_after_a_kill(self):
        def killed_after(path, uid="ann", **body):
            answer = self.ok(path, login_uid=uid, **body)
            self.server.kill()
            self.server.start()
            return answer

        self.start()
        killed_after("/message/report", **ROOM, message_id=User(self.server, "bob").send("insult"))
        self.assertEqual([report["payload"] for report in self.reports()], [b64("insult")])
        killed_after("/profile/set", name="Ann")
        self.assertEqual(self.profile("ann")["name"], "Ann")
        killed_after("/user/privacy", who_may_write="known")
        self.assertEqual(self.ok("/user/privacy", uid="ann"), {"who_may_write": "known"})
        for path, blocked in ("/user/block", ["eve"]), ("/user/unblock", []):
            killed_after(path, uids=["eve"])
            self.assertEqual(self.ok("/user/blocked", uid="ann")["uids"], blocked)
        group = {"channel_id": killed_after("/group/create", uids=["bob"])["channel_id"]}
        for action, body, field, value in [
                ("add", {"uids": ["eve"]}, "member_count", 3), ("remove", {"uids": ["eve"], "ban": True}, "member_count", 2),
                ("unban", {"uids": ["eve"]}, "member_count", 2), ("add", {"uids": ["eve"]}, "member_count", 3),
                ("member", {"member": "bob", "role": "admin"}, "role", "admin"),
                ("settings", {"who_sends": "admins"}, "who_sends", "admins"), ("leave", {}, "owner", "bob")]:
            killed_after("/group/" + action, **group, **body)
            self.assertEqual(self.bob.ok("/group/info", **group)[field], value)
        killed_after("/group/disband", "bob", **group)
        self.assertEqual(self.bob.refusal("/group/info", **group), (403, "channel_not_accessible"))

    def test_bad_input_names_its_field(self):
        self.start()
        private = self.ann.ok("/file/upload", **ROOM, size=1, content_type="image/png")["file_id"]
        longest = {"name": "😀" * 100, "avatar": "https://" + "a" * 2040, "extra": "x" * 2048}
        self.ok("/profile/set", uid="ann", avatar=longest["avatar"])
        self.ann.ok("/profile/set", name=longest["name"], extra=longest["extra"])
        for url in "javascript:alert(1)", 'https://a/"x', longest["avatar"] + "a", private:
            status, answer = self.server.post("/profile/set", {"uid": "ann", "avatar": url})
            self.assertEqual((status, "avatar" in answer["msg"]), (400, True), url)
        for path, field, values in [
                ("/profile/set", "name", ["x" * 101, "a\nb", "a\0b", "\u202egnp", " \u3000", 5, None]),
                ("/profile/set", "avatar", ["javascript:alert(1)", 'https://a/"x', longest["avatar"] + "a", private]),
                ("/profile/set", "extra", ["x" * 2049, "\0", {}]),
                ("/profile/set", "channel_id", ["", "x" * 5000]),
                ("/profiles", "uids", [[""], "ann"]),
                ("/user/block", "uids", [[], [" "], ["ann"], ["a@b"], ["x" * 3000]]),
                ("/user/privacy", "who_may_write", ["", "nobody", 1]),
                ("/message/report", "message_id", [None, "x"]),
                ("/message/report", "reason", ["x" * 2049]),
                ("/file/upload", "content_type", ["text/html", "image/svg+xml", "image/png,text/html"])]:
            for value in values:
                status, answer = self.ann.call(path, {**WRITES.get(path, {}), field: value})
                self.assertEqual((status, answer.get("code")), (400, "invalid_request"), (field, value))
                self.assertIn(field, answer["msg"])
        self.assertEqual(self.eve.refusal("/profile/set", **to("ann"), name="x")[0], 400)
        self.assertEqual(self.profile("ann"), {"uid": "ann", **longest})

    def test_only_the_back_end_sets_the_url_of_an_avatar(self):
        self.start()
        self.ok("/group/member", **ROOM, member="ann", role="owner")
        for of, whose in ({}, {"uid": "ann"}), (ROOM, ROOM):
            self.ok("/profile/set", **whose, avatar="https://example.com/ours.png")
            for url in "https://example.com/a.png", "HTTP://example.com/a.png":
                change = {**of, "name": "New", "avatar": url}
                for status, answer in self.ann.call("/profile/set", change), self.server.post("/profile/set", {"login_uid": "ann", **change}):
                    self.assertEqual((status, answer.get("code")), (400, "invalid_request"))
                    self.assertIn("only the back-end may set a URL", answer["msg"])
        seen = self.bob.ok("/profiles", uids=["ann"], channels=[ROOM])
        self.assertEqual([(p["name"], p["avatar"]) for p in seen["users"] + seen["channels"]], [("", "https://example.com/ours.png")] * 2)

    def test_locks_roles_and_moderation(self):
        def moderate(offer):
            payload = json.loads(base64.b64decode(offer["payload"]))
            offers.append((offer["from_uid"], offer["channel_id"], offer["client_msg_no"]))
            content = payload["content"].replace("darn", "****").replace("long", "x" * 101)
            return {"allow": "evil" not in str(payload) and picture != payload["avatar"], "payload": b64(json.dumps({"content": content}))}

        offers = []
        self.start(webhook={"before_send": {"enabled": True, "http_addr": self.endpoint(moderate), "timeout": "20s"}})
        picture = self.ann.ok("/file/upload", **PICTURE)["file_id"]
        self.ann.ok("/profile/set", name="darn Ann", extra="kept")
        for change in {"name": "evil"}, {"extra": "evil"}, {"avatar": picture}, {"name": "long"}:
            self.assertEqual(self.ann.refusal("/profile/set", **change), (403, "moderation_refused"))
        self.assertEqual(self.profile("ann"), {"uid": "ann", "name": "**** Ann", "avatar": "", "extra": "kept"})
        self.ok("/profile/set", uid="ann", name="darn", name_locked=True)
        self.assertEqual(offers, [("ann", "ann@ann", "____profile")] * 5)
        self.assertEqual(self.ann.refusal("/profile/set", name="Other"), (403, "name_locked"))
        self.assertEqual(self.ann.refusal("/profile/set", name_locked=False), (403, "forbidden"))
        self.ann.ok("/profile/set", extra="new")
        seen = [caller.ok("/profiles", uids=["ann"])["users"][0] for caller in (self.ann, self.bob)]
        self.assertEqual([(p["name"], p.get("name_locked")) for p in seen], [("darn", True)] * 2)

        self.ok("/group/member", **ROOM, member="ann", role="owner")
        bob = self.connect(self.bob)
        enable_hints(bob)
        self.ann.ok("/profile/set", channel_id="room", name="darn room")
        self.assertTrue(bob.wait("EVENT", event="group_updated"))
        self.assertEqual(self.bob.refusal("/profile/set", **ROOM, name="Mine"), (403, "forbidden"))
        self.assertEqual(self.bob.ok("/profiles", channels=[ROOM])["channels"][0]["name"], "**** room")
        self.ok("/channel/delete", **ROOM, purge=1)
        self.assertEqual(self.ok("/profiles", channels=[ROOM])["channels"], [{**ROOM, **EMPTY}])

    def test_login_uid_acts_as_the_user(self):
        moderator = self.endpoint(lambda offer: {"allow": b"evil" not in base64.b64decode(offer["payload"])})
        checked = ["name_locked", "moderation_refused"]
        self.start(webhook={"before_send": {"enabled": True, "http_addr": moderator, "timeout": "20s"}})
        self.ok("/profile/set", uid="ann", name="Ann", name_locked=True)
        for actor, codes in (({"login_uid": "ann"}, checked), ({"login_uid": "ann", "uid": "ann"}, checked),
                             ({"login_uid": "ann", "enforce": None}, checked),
                             ({"login_uid": "ann", "enforce": False}, [None, None]), ({"uid": "ann"}, [None, None])):
            answers = [self.server.post("/profile/set", {**actor, **change})[1] for change in ({"name": "Bo"}, {"extra": "evil"})]
            self.assertEqual([answer.get("code") for answer in answers], codes, actor)
        self.ok("/profile/set", login_uid="ann", extra="fine")

    def test_a_token_fills_only_what_nobody_has_chosen(self):
        def visit(age, **claims):
            jo = Caller(self.server, "jo", sign(sub="jo", iat=now - age, **claims))
            jo.ok("/user/unblock", uids=["nobody"])  # It follows the filling in the same log.
            return jo, self.profile("jo")

        def log_entries():
            return sum(slot["log_index"] for slot in self.server.call("GET", "/cluster/allslot")[1]["data"])

        self.start(feed={"on": False})
        now = time.time()
        self.assertEqual(visit(50, name="é" * 120, picture="data:x")[1], {"uid": "jo", **EMPTY, "name": "é" * 100})
        jo, profile = visit(30, name="Jo", picture="https://example.com/1")
        self.assertEqual((profile["name"], profile["avatar"]), ("Jo", "https://example.com/1"))
        before = log_entries()
        for _ in range(40):
            jo.ok("/user/privacy")
        self.assertEqual(visit(40, name="Older")[1], profile)
        self.assertLess(log_entries() - before, 10)
        self.assertEqual(visit(24, name="Jo", picture="https://example.com/1")[1], profile)
        self.assertEqual(visit(27, name="Between", picture="https://example.com/0")[1], profile)
        jo.ok("/profile/set", avatar="")
        self.assertEqual(visit(20, name="Joanna", picture="https://example.com/2")[1], {"uid": "jo", **EMPTY, "name": "Joanna"})
        jo.ok("/profile/set", name="Mine")
        self.assertEqual(visit(10, name="Newest")[1]["name"], "Mine")
        self.start(clientJwt={"profileClaims": False})
        self.assertEqual(visit(0, name="Jo")[1]["name"], "")

    def test_avatars_are_public_and_other_files_are_not(self):
        self.start(files={"bytesPerDay": 1000})
        private = self.ann.ok("/file/upload", **ROOM, size=1, content_type="image/png")["file_id"]
        avatar = self.ann.ok("/file/upload", **PICTURE)["file_id"]
        self.assertEqual(self.ann.refusal("/file/upload", **PICTURE), (429, "budget_exceeded"))
        self.ok("/file/upload", login_uid="ann", enforce=False, **PICTURE)
        self.assertEqual(self.server.post("/file/upload", {"uid": "ann", **PICTURE, "size": 11 << 20})[0], 413)
        self.ann.ok("/profile/set", avatar=avatar)
        for flag in True, None:
            self.assertIn(avatar, self.eve.ok("/file/links", avatar=flag, file_ids=[avatar])["links"][0]["url"])
            self.assertEqual(self.eve.refusal("/file/links", avatar=flag, file_ids=[avatar, private]), HIDDEN)

    def test_blocks_and_reports_are_bounded(self):
        self.start(clients={"reportsPerHour": 5})
        self.ok("/channel/blacklist_add", **to("ann"), uids=[f"u{i}" for i in range(9999)])
        for _ in range(2):
            self.ann.ok("/user/block", uids=["eve"])
        self.assertEqual(self.ann.refusal("/user/block", uids=["bob"]), (429, "resource_exhausted"))
        long_uids = [[f"{page}-{i}".ljust(2000, "x") for i in range(200)] for page in range(6)]
        self.assertEqual([self.eve.refusal("/user/block", uids=uids)[0] for uids in long_uids], [200] * 5 + [429])
        messages = [User(self.server, "bob").send("x" * 70000) for _ in range(6)]
        for message in messages[:5]:
            self.ann.ok("/message/report", **ROOM, message_id=message)
        self.assertEqual(self.ann.refusal("/message/report", **ROOM, message_id=messages[5]), (429, "budget_exceeded"))
        self.assertGreater(int(self.ann.headers["Retry-After"]), 0)
        self.ok("/channel/delete", **ROOM, purge=1)
        self.assertEqual({(r["payload"], r["truncated"]) for r in self.reports()}, {(b64("x" * 65536), True)})
        admin, guest = self.manager(), self.manager("guest")
        self.assertEqual(guest.column("message_id", "reports", limit=2), messages[4::-1])
        self.assertNotIn("payload", guest.get("reports")["items"][0])
        ids = guest.column("id", "reports")
        self.assertEqual([guest.call("GET", "reports", reveal=1)[0], guest.call("POST", "reports/dismiss", ids=ids)[0]], [403, 403])
        self.assertIn("ids[1]", admin.call("POST", "reports/dismiss", ids=[ids[0], "x"])[1]["error"]["message"])
        admin.post("reports/dismiss", ids=ids[1:])
        self.assertEqual(guest.column("id", "reports"), ids[:1])

    def test_a_late_webhook_keeps_a_recalled_text_and_drops_an_erased_one(self):
        for tries in 1, 100:
            self.start(webhook={"msgNotifyEventRetryMaxCount": tries}, retention={"keepAbuseRecords": False})
            self.hook.status, manager = 500, self.manager()
            for uid in "bob", "eve":
                message = User(self.server, uid).send("by " + uid)
                self.ann.ok("/message/report", **ROOM, message_id=message)
                if uid == "eve":
                    self.bob.ok("/message/report", **ROOM, message_id=message)
                self.ok("/message/revoke", **ROOM, login_uid=uid, message_id=message, enforce=False)
            srv.wait_for(lambda: self.hooked(accepted=False))
            if tries == 1:
                srv.wait_for(lambda m=manager: sum(m.column("items", "webhooks/dead")) == 3)
            self.erase("bob")
            self.hook.status = 200
            if tries == 1:
                self.assertEqual(manager.call("POST", "webhooks/dead/replay", all=1)[0], 202)
            srv.wait_for(self.hooked)
            srv.wait_for(lambda m=manager: not m.column("items", "webhooks/dead"))
            self.assertEqual([(r["reporter"], r["payload"]) for r in self.hooked().values()], [("ann", b64("by eve"))])

    def test_backups_and_exports_carry_everything(self):
        def state():
            sink = Sink(self.server)
            sink.drain()
            return [self.ok("/profiles", uids=["ann"], channels=[ROOM]), self.reports(), sink.of("channel", "room")[()]["profile"],
                    self.say(self.connect(self.bob), "ann"), self.say(self.connect(self.eve), "ann")]

        self.start(webhook={"httpAddr": ""})
        self.ok("/profile/set", uid="ann", name="安", extra="x" * 2048, name_locked=True)
        self.ok("/profile/set", **ROOM, name="Room")
        for path in "/user/block", "/user/privacy":
            self.ann.ok(path, **WRITES[path])
        self.ann.ok("/message/report", **ROOM, message_id=User(self.server, "bob").send("insult"), reason="rude")
        before = state()
        self.assertEqual(before[3:], [STRANGER, BLOCKED])
        self.ok("/cluster/backup", name="one")
        backup = shutil.move(self.server.root / "data/backups/one", self.server.root)
        self.server.stop()
        shutil.rmtree(self.server.root / "data")
        test_export.run(self.server, "restore", backup)
        test_export.move(self.server)
        self.server.start()
        self.assertEqual(state(), before)

    def test_what_cannot_work_says_why(self):
        self.start(clientApi={"selfService": False})
        Caller(self.server, "jo", sign(sub="jo", name="Jo")).ok("/user/privacy")
        self.ok("/profile/set", uid="jo", extra="x")
        self.assertEqual(self.profile("jo")["name"], "")
        for path, body in WRITES.items():
            self.assertEqual(self.ann.refusal(path, **body), (404, "not_configured"))
            self.assertIn(b"clientApi.selfService", self.ann.raw)

        source = self.endpoint(lambda question: ["eve"] if question["cmd"] == "getSubscribers" else [])
        self.start(datasource={"addr": source, "membersOn": True})
        for path in "/user/block", "/user/blocked", "/user/privacy", "/user/presence":
            self.assertEqual(self.ann.refusal(path, **taken(path, {"uids": ["eve"]})), (404, "not_configured"))
        self.ok("/profile/set", **ROOM, name="Room")
        self.assertEqual([c.ok("/profiles", channels=[ROOM])["channels"][0]["name"] for c in (self.ann, self.eve)], ["", "Room"])


if __name__ == "__main__":
    unittest.main()
