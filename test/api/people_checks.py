"""Profiles, blocks, privacy, presence and reports.  These checks run on one node and on a cluster."""
import json

import client_api
import server as srv
import wkproto
from client_api import Caller
from feed import Sink
from manager import Manager
from receiver import Receiver
from test_jwt import sign
from updates import ROOM, User, b64, edit

OK, BLOCKED, STRANGER = 1, 4, 13
EMPTY = {"name": "", "avatar": "", "extra": ""}
HIDDEN = (403, "channel_not_accessible")
# check_privacy sends a command, and check_erasure expects the reports to go. test_safety.py has the records that are kept.
FOR_ALL_CHECKS = {"clients": {"systemContent": True}, "retention": {"keepAbuseRecords": False}}
OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False}, "feed": {"on": True},
           "auth": {"users": ["admin:pwd:*", "guest:pwd:[*:r]"]}}


def to(uid):
    return {"channel_id": uid, "channel_type": 1}


class People:
    """Mix-in for a TestCase with `serve`."""

    def start(self, **options):
        self.hook = Receiver()
        self.addCleanup(self.hook.close)
        webhook = {"webhook": {"httpAddr": self.hook.url, "focusEvents": ["msg.report"]}}
        self.server = client_api.serve(self, srv.merged({**OPTIONS, **webhook}, options))
        self.ann, self.bob, self.eve = (Caller(self.server, uid) for uid in ("ann", "bob", "eve"))
        self.ok("/channel", **ROOM, subscribers=["ann", "bob"])
        return self.server

    def ok(self, path, **body):
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, answer)
        return answer

    def manager(self, user="admin"):
        return Manager(getattr(self.server, "up", [self.server]), user)

    def connect(self, caller):
        client = wkproto.login(self.server.tcp, caller.uid, flag=1, token=caller.token)
        self.addCleanup(client.close)
        return client

    def say(self, client, uid, **more):
        return client.say(uid, 1, "hi", number=f"n{client.seq}", **more)["reasonCode"]

    def profile(self, uid):
        return self.ok("/profiles", uids=[uid])["users"][0]

    def online(self, caller, *uids):
        return [user["online"] for user in caller.ok("/user/presence", uids=uids)["users"]]

    def reports(self):
        return self.manager().get("reports", reveal=1, limit=100)["items"]

    def hooked(self, accepted=True):
        return {report["id"]: report for _, body in self.hook.all("msg.report", accepted) for report in body}

    def erase(self, uid):
        manager = self.manager()
        self.assertEqual(manager.call("POST", "user/erase", uid=uid)[0], 202)
        srv.wait_for(lambda: manager.get("user/erase", uid=uid)["state"] == "done")

    def check_profiles(self):
        whole = {"name": '<b>"安"</b> 👩‍💻', "avatar": "https://example.com/a.png", "extra": '{"bio":"a\nb"}'}
        self.ann.ok("/profile/set", name=whole["name"], extra=whole["extra"])
        self.ok("/profile/set", uid="ann", avatar=whole["avatar"])
        self.ok("/profile/set", **ROOM, name="Room")
        asked = {"uids": ["nobody", "ann", "ann"], "channels": [ROOM, to("ann"), {**ROOM, "channel_id": "none"}]}
        for caller, name in (self.bob, "Room"), (self.eve, ""):
            self.assertEqual(caller.ok("/profiles", **asked), {
                "users": [{"uid": "nobody", **EMPTY}, {"uid": "ann", **whole}, {"uid": "ann", **whole}],
                "channels": [{**ROOM, **EMPTY, "name": name}, {**to("ann"), **whole}, {**asked["channels"][2], **EMPTY}]})
        self.ann.ok("/profile/set", avatar="", extra=None)
        self.assertEqual(self.profile("ann"), {"uid": "ann", **whole, "avatar": ""})
        many = self.eve.ok("/profiles", uids=["ann", "bob"] * 100)["users"]
        self.assertEqual([user["name"] for user in many], [whole["name"], ""] * 100)
        members = self.bob.ok("/channel/subscribers", "GET", **ROOM, include_profiles="true")["subscribers"]
        self.assertEqual([member["profile"] for member in members], [{**whole, "avatar": ""}, EMPTY])
        self.assertEqual(self.ann.refusal("/profile/set", **ROOM, name="Mine"), (403, "forbidden"))
        self.assertEqual(self.eve.refusal("/profile/set", **ROOM, name="Mine"), HIDDEN)
        self.connect(Caller(self.server, "jo", sign(sub="jo", name="Jo")))
        srv.wait_for(lambda: self.profile("jo")["name"] == "Jo")

    def check_blocks_and_presence(self):
        ann, bob = self.connect(self.ann), self.connect(self.bob)
        self.assertEqual(self.say(bob, "ann"), OK)
        self.assertEqual(self.online(self.bob, "ann"), [False])
        message = str(ann.say("bob", 1, "hello")["messageId"])
        self.assertEqual(self.online(self.bob, "nobody", "ann", "ann", "ann@bob"), [False, True, True, False])
        self.assertEqual(self.online(self.eve, "ann", "bob", "ann@bob"), [False] * 3)

        def bob_can():
            members = self.bob.ok("/channel/subscribers", "GET", **ROOM)["subscribers"]
            reaction = self.bob.refusal("/message/reaction", **to("ann"), message_id=message, emoji="x", on=True)
            return [self.say(bob, "ann"), reaction[0], *self.online(self.bob, "ann"), members[0]["online"]]

        self.ann.ok("/user/block", uids=["bob", "zed"])
        self.assertEqual(bob_can(), [BLOCKED, 403, False, False])
        self.assertEqual(self.ann.ok("/user/blocked", limit=1), {"uids": ["bob"], "next_cursor": "bob", "more": 1})
        self.ann.ok("/user/unblock", uids=["bob"])
        self.assertEqual(self.ann.ok("/user/blocked"), {"uids": ["zed"], "next_cursor": "", "more": 0})
        self.assertEqual(bob_can(), [OK, 200, True, True])
        ann.close()
        srv.wait_for(lambda: self.online(self.bob, "ann") == [False])

    def check_privacy(self):
        callers = [Caller(self.server, uid) for uid in ("shy", "friend", "listed")]
        shy, friend, listed, eve = map(self.connect, [*callers, self.eve])
        earlier = str(eve.say("shy", 1, "spam")["messageId"])
        self.assertEqual(self.say(shy, "friend"), OK)
        self.assertEqual(callers[0].ok("/user/privacy"), {"who_may_write": "everyone"})
        callers[0].ok("/user/privacy", who_may_write="known")
        self.ok("/channel/info", **to("shy"), allow_stranger=1)
        self.assertEqual(callers[0].ok("/user/privacy"), {"who_may_write": "known"})
        self.ok("/channel/whitelist_add", **to("shy"), uids=["listed"])
        self.assertEqual([self.say(client, "shy") for client in (shy, friend, listed)], [OK] * 3)
        self.assertEqual([self.say(eve, "shy", flags=flags) for flags in (0, 1, 4)], [STRANGER] * 3)
        self.assertEqual(self.eve.refusal("/message/update", **to("shy"), **edit(earlier, "more")), HIDDEN)
        self.assertEqual(self.eve.refusal("/file/upload", **to("shy"), size=1, content_type="a/b"), HIDDEN)
        User(self.server, "eve", **to("shy")).send("from the back-end")
        self.assertEqual(self.say(shy, "eve"), OK)
        burst = [eve.send("shy", 1, "hi", f"burst{i}") for i in range(50)]
        self.assertEqual([eve.wait("SENDACK", clientSeq=seq)["messageSeq"] for seq in burst], list(range(4, 54)))
        self.eve.ok("/message/update", **to("shy"), **edit(earlier, "sorry"))

    def check_reports(self):
        message = User(self.server, "bob").send("insult")
        for reason in "rude", "again":
            self.ann.ok("/message/report", **ROOM, message_id=message, reason=reason)
        self.assertEqual(self.eve.refusal("/message/report", **ROOM, message_id=message), HIDDEN)
        self.assertEqual(self.ann.refusal("/message/report", **to("bob"), message_id=message), (404, "message_not_found"))
        self.bob.ok("/message/revoke", **ROOM, message_id=message)
        [report] = self.reports()
        self.assertEqual(report, {**report, **ROOM, "reporter": "ann", "reason": "rude", "from_uid": "bob",
                                  "message_id": message, "payload": b64("insult"), "truncated": False})
        srv.wait_for(lambda: self.hooked() == {report["id"]: report})

    def check_erasure(self):
        self.bob.ok("/profile/set", name="Robert Secret")
        self.bob.ok("/user/privacy", who_may_write="known")
        message = User(self.server, "ann").send("fine")
        for caller in self.ann, self.bob:
            caller.ok("/message/report", **ROOM, message_id=message)
        sink = Sink(self.server)
        sink.drain()
        self.assertEqual(sink.of("channel", "bob")[()]["profile"], {**EMPTY, "name": "Robert Secret"})
        self.erase("bob")
        sink.drain()
        self.assertNotIn("Robert", json.dumps(list(sink.rows.values())))
        self.assertEqual(self.profile("bob"), {"uid": "bob", **EMPTY})
        self.assertEqual(self.ok("/user/privacy", uid="bob"), {"who_may_write": "everyone"})
        self.assertEqual([(r["reporter"], r["from_uid"]) for r in self.reports()], [("ann", "ann")])
