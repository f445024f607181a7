"""Invitations: a code, its preview, joining, and the owner's choice of history.

Who may call which route is in test_self_service.py, and what bans and mutes do to them in publishing.py.
"""
import concurrent.futures
import json
import shutil
import subprocess
import time
import unittest

import client_api
import server as srv
import wkproto
from access import SEARCH, data_source
from client_api import Caller
from feed import Sink
from fields import taken
from manager import Manager
from pushed import say
from receiver import Receiver
from updates import RED, User, enable_hints

NO_ACCESS, FORBIDDEN, INVALID = (403, "channel_not_accessible"), (403, "forbidden"), (400, "invalid_request")
BY_CODE = ("/group/preview", "/group/join")
OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False}, "cluster": {"slotCount": 4}}


class Invitations(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options):
        self.server = client_api.serve(self, srv.merged(OPTIONS, options))
        self.ann, self.bob, self.cat, self.dan = (Caller(self.server, uid) for uid in ("ann", "bob", "cat", "dan"))

    def create(self, *uids):
        self.group = {"channel_id": self.backend("/group/create", login_uid="ann", name="Hiking", uids=uids)["channel_id"],
                      "channel_type": 2}
        return self.group

    def backend(self, path, **body):
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def invite(self, **terms):
        """The body of a preview or a join."""
        return {**self.group, **self.ann.ok("/group/invite", **self.group, **terms)}

    def joining(self, caller):
        info = caller.ok("/group/info", **self.group, include=["joining"])
        return {key: info[key] for key in ("history", "invite") if key in info}

    def count(self):
        return self.backend("/group/info", **self.group)["member_count"]

    def history(self, caller):
        return [m["message_seq"] for m in caller.ok("/channel/messagesync", **self.group, limit=10)["messages"]]

    def connect(self, caller):
        client = wkproto.login(self.server.tcp, caller.uid, flag=1, token=caller.token)
        self.addCleanup(client.close)
        enable_hints(client)
        return client

    def command(self, *words, code=0):
        done = subprocess.run([srv.PROGRAM, *words, "--config", self.server.config], capture_output=True, text=True,
                              timeout=120 * srv.PATIENCE, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)

    def test_a_stranger_joins_and_only_admins_ever_see_the_code(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        self.start(webhook={"httpAddr": f"http://127.0.0.1:{hook.port}/hook"}, feed={"on": True}, logger={"level": "debug"},
                   auth={"users": ["root:pwd:*"]}, jwt={"secret": "a secret for invitations"})
        g, sink, root = self.create("bob"), Sink(self.server).drain(), Manager([self.server], "root")
        member, stranger = self.connect(self.bob), self.connect(self.cat)
        say(User(self.server, "ann", **g))
        plain, link = self.ann.ok("/group/info", **g), self.invite()
        self.assertRegex(link["code"], "^[0-9a-f]{32}$")
        self.assertEqual(self.ann.ok("/group/info", **g), plain)
        self.assertEqual(self.cat.ok("/group/preview", **link), {
            "profile": {"name": "Hiking", "avatar": "", "extra": ""}, "member_count": 2, "history": "joined", "approval": False})
        self.assertEqual(self.cat.refusal("/group/info", **g, include=["joining"]), NO_ACCESS)
        self.assertEqual([self.cat.ok("/group/join", **link) for _ in "12"], [{"status": 200}] * 2)
        self.assertEqual(json.loads(stranger.wait("EVENT", event="conversation_updated")["data"]), g)
        while not (hint := json.loads(member.wait("EVENT", event="group_updated")["data"])).get("member_count") == 3:
            self.assertNotIn(link["code"], str(hint))
        self.assertEqual(hint["members"], [{"uid": "cat", "role": "member", "mute_until": 0}])
        self.assertEqual(stranger.say(g["channel_id"], 2, b"hello")["reasonCode"], 1)
        self.assertEqual(self.history(self.cat), [2])
        self.assertEqual([row["channel_id"] for row in self.cat.ok("/conversation/list")["conversations"]], [g["channel_id"]])
        self.assertEqual(self.server.call("POST", "/group/join?code=" + link["code"], {**link, "login_uid": "dan"},
                                          headers=root.headers)[0], 200)
        root.post("user/kick?code=ticket-7", uid="nobody")
        self.assertEqual(root.get("audit")["items"][0]["details"], {"code": "ticket-7", "uid": "nobody"})
        self.ann.ok("/group/settings", **g, history="all")
        srv.eventually(lambda: self.assertEqual(
            [(e["action"], e["operator"], e["uids"], e.get("history")) for _, body in hook.all("group.change") for e in body][1:],
            [("add", "cat", ["cat"], None), ("add", "dan", ["dan"], None), ("settings", "ann", [], "all")]))
        self.assertEqual(len(sink.drain().of("member", g["channel_id"])), 4)
        shown = [hook.all("group.change"), sink.rows, Sink(self.server).drain().rows, root.get("audit"), root.get("logs"),
                 root.get("channel", **g), root.get("channels"), root.get("/cluster/channels", **g), self.server.tail(10000)]
        for place in shown:
            self.assertNotIn(link["code"], str(place))

    def test_the_code_is_for_those_who_may_add_people(self):
        self.start()
        g = self.create("bob", "cat")
        self.assertEqual(self.joining(self.ann), {"history": "joined"})
        self.ann.ok("/group/member", **g, member="bob", role="admin")
        code = self.invite(expires_at=4_000_000_000_000)["code"]     # milliseconds are understood
        whole = {"history": "joined", "invite": {"code": code, "expires_at": 4_000_000_000, "approval": False}}
        self.assertEqual([self.joining(user) for user in (self.ann, self.bob, self.cat)], [whole, whole, {"history": "joined"}])
        self.assertEqual(self.backend("/group/info", **g, include=["joining"])["invite"], whole["invite"])
        self.ann.ok("/group/settings", **g, who_adds="all")
        self.ann.ok("/group/member", **g, member="bob", mute_until=-1)
        self.assertEqual([self.joining(user) for user in (self.bob, self.cat)], [{"history": "joined"}, whole])
        for user in self.bob, self.cat:
            for on in True, False:
                self.assertEqual(user.refusal("/group/invite", **g, on=on), FORBIDDEN)
        self.ann.ok("/group/leave", **g)    # the code belongs to the group, not to who made it
        self.dan.ok("/group/join", **g, code=code)

    def test_a_user_whose_account_is_banned_does_not_get_the_code(self):
        self.start()
        g, link = self.create(), self.invite()
        for flag in "send_ban", "ban":
            for banned in 1, 0:
                self.backend("/channel/info", channel_id="ann", channel_type=1, **{flag: banned})
                info = self.backend("/group/info", **g, login_uid="ann", include=["joining"])
                self.assertEqual([info["owner"], info.get("invite", {}).get("code")], ["ann", None if banned else link["code"]])

    def test_every_code_that_does_not_work_gets_the_same_answer(self):
        def link_to(*change, **body):
            self.create()
            link = self.invite()
            for path in change:
                self.backend(path, **self.group, **body)
            return link

        self.start()
        self.create()
        expiring = self.invite(expires_at=int(time.time()) + 3600)
        self.bob.ok("/group/preview", **expiring)
        self.create()
        expired = srv.eventually(lambda: self.invite(expires_at=int(time.time()) + 2))
        srv.wait_for(lambda: "invite" not in self.joining(self.ann))
        good, without = link_to(), self.create()
        self.backend("/channel", channel_id="class", channel_type=2, subscribers=["ann"])
        self.backend("/channel", channel_id="stage", channel_type=9, open=1)
        links = [expired, link_to("/group/invite"), link_to("/group/invite", on=False), link_to("/group/disband"),
                 link_to("/group/remove", uids=["bob"], ban=True), link_to("/channel/info", ban=1),
                 link_to("/channel/info", disband=1), link_to("/channel/delete", purge=1), link_to("/group/leave", login_uid="ann"),
                 *({**good, "channel_id": other} for other in (without["channel_id"], "class", "stage", "unknown",
                                                               good["channel_id"] + "____cmd")),
                 *({**good, "code": code} for code in (expiring["code"], good["code"][:-1], good["code"] + "0", "é" * 16,
                                                       "\0" * 32, "x" * 5000)),
                 {**without, "code": "short"}]
        self.backend("/group/settings", channel_id=good["channel_id"], max_members=1)
        answers = {json.dumps(self.bob.call(path, link)) for link in links for path in BY_CODE}
        answers |= {json.dumps(self.server.post(path, {**link, "login_uid": "bob"})) for link in links for path in BY_CODE}
        self.assertEqual([(status, answer["code"]) for status, answer in map(json.loads, answers)], [NO_ACCESS])
        self.assertEqual(self.bob.ok("/conversation/list")["conversations"], [])
        self.assertEqual(self.ann.refusal("/group/join", **{**good, "code": expiring["code"]}), NO_ACCESS)
        self.assertEqual(self.bob.refusal("/group/join", **good), (409, "group_full"))

    def test_a_code_does_not_come_back_with_the_members(self):
        self.start()
        for path, body in ("/group/leave", {"login_uid": "ann"}), ("/channel/subscriber_remove_all", {}), ("/group/disband", {}):
            g, link = self.create(), self.invite()
            self.backend(path, **g, **body)
            self.backend("/channel", **g, subscribers=["ann"])
            self.assertEqual(self.bob.refusal("/group/join", **link), NO_ACCESS, path)

    def test_bans_and_mutes_hold_but_staying_out_ends(self):
        self.start(clients={"adminsModerate": True})
        g, link = self.create("bob"), self.invite()
        self.ann.ok("/group/member", **g, member="bob", mute_until=-1)
        self.bob.ok("/group/leave", **g, stay_out=True)
        self.bob.ok("/group/join", **link)
        self.assertEqual(self.bob.ok("/group/info", **g)["mute_until"], -1)
        self.ann.ok("/group/remove", **g, uids=["bob"])
        self.assertEqual(self.ann.ok("/group/add", **g, uids=["bob"]), {"skipped": []})
        self.ann.ok("/group/remove", **g, uids=["bob"], ban=True)
        later = self.invite()
        self.assertEqual(self.bob.refusal("/group/join", **later), NO_ACCESS)
        self.ann.ok("/group/unban", **g, uids=["bob"])
        self.bob.ok("/group/join", **later)
        self.assertEqual(self.count(), 2)

    def test_a_removal_ends_the_invitation_for_that_user_alone(self):
        self.start(clients={"newChatsPerHour": 100}, auth={"users": ["root:pwd:*"]}, jwt={"secret": "a secret for invitations"})
        root = Manager([self.server], "root")
        ways = {
            "an admin": lambda g: self.ann.ok("/group/remove", **g, uids=["bob", "dan"]),
            "a lifted ban": lambda g: [self.ann.ok(path, **g, uids=["bob"], **more)
                                       for path, more in (("/group/remove", {"ban": True}), ("/group/unban", {}))],
            "the back-end": lambda g: self.backend("/group/remove", **g, uids=["bob"]),
            "the list": lambda g: self.backend("/channel/subscriber_remove", **g, subscribers=["bob", "dan"]),
            "a new list": lambda g: self.backend("/channel/subscriber_add", **g, subscribers=["ann", "cat"], reset=1),
            "the console": lambda g: root.post("channel/members/remove", **g, uids=["bob"])}
        for way, remove in ways.items():
            g, link = self.create("bob", "cat"), self.invite()
            remove(g)
            self.cat.ok("/group/leave", **g)
            self.assertEqual([self.bob.refusal(path, **link) for path in BY_CODE], [NO_ACCESS] * 2, way)
            for user in self.cat, self.dan:     # One has left by choice, and the other was never a member.
                user.ok("/group/join", **link)
            self.bob.ok("/group/join", **self.invite())

    def test_a_removed_user_cannot_revive_the_invitation(self):
        self.start()
        for approval in False, True:
            g, link = self.create("bob"), self.invite(approval=approval)
            self.ann.ok("/group/remove", **g, uids=["bob"])
            for stay_out in True, False:
                srv.eventually(lambda g=g, stay_out=stay_out: self.bob.ok("/group/leave", **g, stay_out=stay_out))
                self.assertEqual(self.bob.refusal("/group/join", **link), NO_ACCESS)
            self.ann.ok("/group/add", **g, uids=["bob"])
            for path in BY_CODE:    # A member's link still opens the group.
                self.bob.ok(path, **link)
            self.bob.ok("/group/leave", **g)
            self.assertEqual(self.bob.refusal("/group/join", **link), NO_ACCESS)

    def test_a_pasted_code_works_with_what_surrounds_it(self):
        self.start()
        self.create()
        link = self.invite()
        for form in " {} ", "{}\r\n", "({}).", "<{}>", "\u300c{}\u300d\u3002", "\u200b{}\u00a0", "{}%20", "%3C{}%3E", "Code: {}!":
            self.assertEqual(self.bob.ok("/group/preview", **{**link, "code": form.format(link["code"])})["member_count"], 1, form)
        self.assertEqual(self.bob.refusal("/group/join", **{**link, "code": link["code"][1:] + "%"}), NO_ACCESS)
        self.bob.ok("/group/join", **{**link, "code": link["code"] + "."})
        self.assertEqual(self.count(), 2)

    def test_a_code_works_in_capitals(self):
        self.start()
        self.create()
        link = self.invite()
        self.assertEqual(self.bob.ok("/group/preview", **{**link, "code": link["code"].title()})["member_count"], 1)
        self.bob.ok("/group/join", **{**link, "code": link["code"].upper()})
        self.assertEqual(self.count(), 2)

    def test_an_applicant_no_longer_stays_out_and_an_add_says_why_it_skips(self):
        self.start()
        g, link = self.create("bob", "cat"), self.invite(approval=True)
        eve = Caller(self.server, "eve")
        eve.ok("/user/block", uids=["ann", "cat"])
        self.ann.ok("/group/member", **g, member="bob", mute_until=-1)
        self.bob.ok("/group/leave", **g, stay_out=True)
        self.ann.ok("/group/remove", **g, uids=["dan"], ban=True)
        self.ann.ok("/group/settings", **g, who_adds="all")
        self.assertEqual(self.bob.refusal("/group/join", **{**link, "code": "0" * 32}), NO_ACCESS)
        for caller, ban in (self.ann, "banned"), (self.cat, "refused"):
            self.assertEqual(caller.ok("/group/add", **g, uids=["eve", "dan", "cat", "bob"]),
                             {"skipped": ["bob", "dan", "eve"], "skipped_because": ["stays_out", ban, "refused"]})
        self.assertEqual((self.bob.refusal("/group/join", **link), self.count()), ((403, "approval_required"), 2))
        self.assertEqual(self.ann.ok("/group/add", **g, uids=["bob"]), {"skipped": []})
        self.assertEqual(self.bob.ok("/group/info", **g)["mute_until"], -1)

    def test_with_approval_the_owner_adds_the_applicant(self):
        self.start()
        g, link = self.create(), self.invite(approval=True)
        preview = self.bob.ok("/group/preview", **link)
        self.assertEqual((preview["approval"], preview["owner"], self.joining(self.ann)["invite"]["approval"]), (True, "ann", True))
        self.assertEqual((self.bob.refusal("/group/join", **link), self.count()), ((403, "approval_required"), 1))
        self.ann.ok("/group/add", **g, uids=["bob"])
        self.bob.ok("/group/join", **link)
        self.ann.ok("/group/member", **g, member="bob", role="owner")
        self.assertEqual(self.cat.ok("/group/preview", **link)["owner"], "bob")

    def test_racing_joins_never_exceed_max_members(self):
        self.start()
        g, link = self.create(), self.invite()
        self.backend("/group/settings", **g, max_members=4)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            answers = list(pool.map(lambda i: self.server.post("/group/join", {**link, "login_uid": f"u{i}"})[0], range(12)))
        self.assertEqual((sorted(answers), self.count()), ([200] * 3 + [409] * 9, 4))
        self.backend("/group/join", **link, login_uid=f"u{answers.index(200)}")

    def test_a_join_is_a_new_chat_and_repeats_and_refusals_are_free(self):
        self.start(clients={"newChatsPerHour": 3, "groupAddsPerHour": 100})
        links = [self.create() and self.invite() for _ in "123"]
        approval = self.invite(approval=True)
        for _ in range(4):
            self.bob.ok("/group/join", **links[0])
            self.assertEqual([self.bob.refusal("/group/join", **link)[0] for link in (links[2], approval)], [403, 403])
        self.bob.ok("/group/create")
        self.bob.ok("/group/join", **links[1])
        self.assertEqual((self.bob.refusal("/group/join", **self.invite()), self.count()), ((429, "budget_exceeded"), 1))
        self.assertGreater(int(self.bob.headers["Retry-After"]), 0)
        self.bob.ok("/group/join", **links[1])

    def test_history_changes_for_current_members_in_both_directions(self):
        self.start(search={"on": True})
        g, link = self.create(), self.invite()
        User(self.server, "ann", **g).send('{"type":1,"content":"early bird"}', **RED)
        srv.wait_for(lambda: self.ann.ok(SEARCH, payload={"content": "bird"})["total"])
        self.bob.ok("/group/join", **link)
        device = self.connect(self.bob)
        for history, seen in ("all", [1]), ("joined", []):
            self.ann.ok("/group/settings", **g, history=history)
            while json.loads(device.wait("EVENT", event="group_updated")["data"]).get("history") != history:
                pass
            [row] = self.bob.ok("/conversation/list")["conversations"]
            self.assertEqual((self.history(self.bob), bool(row.get("last_message")), row["unread"]), (seen, bool(seen), 0))
            self.assertEqual(self.bob.ok(SEARCH, payload={"content": "bird"})["total"], len(seen))
            self.assertEqual((self.joining(self.bob), self.cat.ok("/group/preview", **link)["history"]), ({"history": history}, history))
        self.backend("/channel/info", **g, history="default")
        self.assertEqual((self.joining(self.bob), self.history(self.bob)), ({"history": "all"}, [1]))

    def test_bad_input_names_its_field(self):
        self.start()
        g, link = self.create(), self.invite()
        self.backend("/channel", channel_id="stage", channel_type=9, open=1)
        room = {"channel_id": "stage", "channel_type": 9, "code": link["code"], "history": "all", "include": ["joining"]}
        for path, body, field in [
                *(("/group/invite", {**g, "expires_at": value}, "expires_at") for value in (-1, 3600, "soon", int(time.time()) - 1)),
                *(("/group/settings", {**g, "history": value}, "history") for value in ("default", "", 1)),
                *((path, taken(path, room), "channel_type") for path in (*BY_CODE, "/group/invite", "/group/settings", "/group/info"))]:
            status, answer = self.ann.call(path, body)
            self.assertEqual((status, answer["code"], field in answer["msg"]), (*INVALID, True), (path, body, answer))
        self.assertIn("login_uid", self.server.post("/group/join", link)[1]["msg"])
        self.backend("/channel", channel_id="class", channel_type=2, subscribers=["ann"])
        self.assertEqual(self.server.post("/group/invite", {"channel_id": "class"})[1]["code"], "owner_required")
        self.assertEqual(self.joining(self.ann)["invite"]["code"], link["code"])

    def test_a_data_source_keeps_the_members(self):
        self.start(datasource=data_source(self)[0])
        for path in *BY_CODE, "/group/invite", "/group/settings", "/group/info":
            body = taken(path, {"channel_id": "class", "code": "0" * 32, "history": "all", "include": ["joining"]})
            self.assertEqual(self.ann.refusal(path, **body), (404, "not_configured"), path)

    def test_a_backup_and_a_bundle_have_the_invitation_of_their_time(self):
        self.start()
        g, link = self.create("cat"), self.invite(expires_at=4_000_000_000)
        self.ann.ok("/group/remove", **g, uids=["cat"])
        self.ann.ok("/group/settings", **g, history="all")
        before, root = self.joining(self.ann), self.server.root
        self.command("backup", "monday")
        self.ann.ok("/group/invite", **g, on=False)
        self.assertEqual(self.server.stop(), 0)
        next(root.rglob("monday")).rename(root / "monday")
        shutil.rmtree(root / "data")
        self.command("restore", root / "monday")
        self.server.start()
        self.assertEqual(self.joining(self.ann), before)
        self.assertEqual(self.server.stop(), 0)
        self.command("export", "--out", root / "bundle")
        shutil.rmtree(root / "data")
        self.command("import", root / "bundle")
        self.server.start()
        self.dan.ok("/group/join", **link)
        self.ann.ok("/group/remove", **g, uids=["dan"])
        self.assertEqual(self.server.stop(), 0)
        self.command("import", "--merge", root / "bundle", code=1)     # It reports that the group differs.
        self.server.start()
        self.assertEqual(self.joining(self.ann), before)
        self.assertEqual([user.refusal("/group/join", **link) for user in (self.cat, self.dan)], [NO_ACCESS] * 2)
        self.bob.ok("/group/join", **link)


if __name__ == "__main__":
    unittest.main()
