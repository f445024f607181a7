"""Every route about people and groups, as each kind of user, against a client's group and the back-end's.

The routes come from the client port's table, so a new one fails until it has a row in CASES.  After each request, the
group and all users are read again, and must differ by exactly what the row allows.
"""
import itertools
import typing
import unittest

import client_api
import server as srv
import wkproto
from client_api import Caller
from fields import taken
from pushed import say
from test_jwt import sign
from updates import User

# `blocked` is an admin whom `target` and `guest` have blocked.  In the back-end's group, `owner` is a plain member.
ADMINS = {"owner", "admin", "blocked"}
MEMBERS = ADMINS | {"member", "muted"}
ACTORS = MEMBERS | {"outsider", "removed"}
# Each row is also tried by an owner with `send_ban` or `ban`, and by a back-end that fails to name its user.
NAMELESS = [{"login_uid": ""}, {"login_uid": None}, {"login_uid": " "}, {"LOGIN_UID": ""}, {"uid": ""}, {"uid": None},
            {"loginUid": "member"}, {"LoginUID": "member"}, {"login-uid": "member"}, {"login_id": "member"}, {"logn_uid": "member"},
            {"login_udi": "member"}, {"login_uids": ["member"]}, {"loginUserId": "member"}]
PROTECTIVE = {"/user/block", "/user/unblock", "/user/privacy", "/message/report", "/group/leave"}
BY_CODE = {"/group/preview", "/group/join"}     # the code admits, not the membership
OWNER, NOBODY = {"owner"}, set()
USERS = sorted(ACTORS | {"target", "deputy", "guest"})
SETTINGS = ["owner", "who_adds", "who_sends", "max_members", "history"]
OPTIONS = {"search": {"on": False}, "storage": {"sync": False}, "clients": {"adminsModerate": True}}


class Case(typing.NamedTuple):
    body: dict
    allowed: set
    effect: typing.Callable = lambda me: {}     # on the state; None removes a key
    answer: typing.Callable = lambda me, got: True
    kind: str = "manages"       # a group that has an owner; "uses" any group; "own": no group is named
    writes: bool = True


def own(body, effect=lambda me: {}, allowed=ACTORS, **more):
    return Case(body, allowed, effect, kind="own", **more)


def gone(*uids):
    return {("member", uid): None for uid in uids}


def skips(me, got):
    return got["skipped"] == ["guest"] * (me == "blocked")


def handover(to):
    return {("member", to): ("owner", 0), ("group", "owner"): to}


CASES = {
    "/profile/set": [own({"name": "Me"}, lambda me: {("name", me): ("Me", False)}),
                     own({"name": "You", "uid": "target"}, allowed=NOBODY),
                     own({"name_locked": True}, allowed=NOBODY),
                     Case({"name": "Ours"}, ADMINS, lambda me: {("group", "name"): ("Ours", False)}),
                     Case({"name_locked": True}, NOBODY)],
    "/profiles": [Case({}, ACTORS, kind="uses", writes=False,
                       answer=lambda me, got: got["channels"][0]["name"] == "Hush" * (me in MEMBERS))],
    "/user/block": [own({"uids": ["deputy"]}, lambda me: {("blocks", me): ["deputy"]})],
    "/user/blocked": [own({}, writes=False, answer=lambda me, got: got["uids"] == ["deputy"])],
    "/user/unblock": [own({"uids": ["deputy", "target", "blocked"]}, lambda me: {("blocks", me): []})],
    "/user/privacy": [*(own({"who_may_write": who}, lambda me, who=who: {("privacy", me): who}) for who in ("known", "everyone")),
                      own({}, writes=False, answer=lambda me, got: got["who_may_write"] == "everyone")],
    "/user/presence": [own({"uids": ["target"]}, writes=False,
                           answer=lambda me, got: got["users"][0]["online"] == (me == "member"))],
    "/message/report": [Case({"reason": "spam"}, MEMBERS | {"removed"}, lambda me: {("report", me): "spam"}, kind="uses")],
    "/group/create": [Case({"name": "Mine", "uids": ["guest"]}, ACTORS, answer=skips, kind="uses")],
    "/group/info": [Case({}, MEMBERS, kind="uses", writes=False, answer=lambda me, got: got["mute_until"] == -(me == "muted"))],
    "/group/add": [Case({"uids": ["guest"]}, ADMINS, lambda me: {} if me == "blocked" else {("member", "guest"): ("member", 0)}, skips),
                   Case({"uids": ["removed", "muted"]}, ADMINS, lambda me: {("member", "removed"): ("member", 0)})],
    "/group/remove": [Case({"uids": ["target"], "ban": True}, ADMINS, lambda me: {**gone("target"), ("group", "bans"): ["target", "troll"]}),
                      Case({"uids": ["target", "deputy"]}, OWNER, lambda me: gone("target", "deputy")),
                      Case({"uids": ["owner"]}, NOBODY)],
    "/group/bans": [Case({}, ADMINS, writes=False, answer=lambda me, got: got["uids"] == ["troll"])],
    "/group/mutes": [Case({}, ADMINS, writes=False, answer=lambda me, got: got["mutes"] == [{"uid": "muted", "mute_until": -1}])],
    "/group/unban": [Case({"uids": ["troll", "target"]}, ADMINS, lambda me: {("group", "bans"): []})],
    "/group/leave": [Case(body, allowed, lambda me: gone(me) | (handover("admin") if me == "owner" else {}))
                     for body, allowed in (({}, MEMBERS), ({"stay_out": True}, MEMBERS | {"removed"}))],
    "/group/member": [
        Case({"member": "member", "role": "admin"}, OWNER, lambda me: {("member", "member"): ("admin", 0)}),
        Case({"member": "deputy", "role": "member"}, OWNER, lambda me: {("member", "deputy"): ("member", 0)}),
        Case({"member": "admin", "role": "owner"}, OWNER, lambda me: {**handover("admin"), ("member", me): ("admin", 0)}),
        Case({"member": "muted", "mute_until": 0}, ADMINS, lambda me: {("member", "muted"): ("member", 0)}),
        Case({"member": "deputy", "mute_until": -1}, OWNER, lambda me: {("member", "deputy"): ("admin", -1)}),
        Case({"member": "owner", "mute_until": -1}, NOBODY, lambda me: {("member", "owner"): ("member", -1)})],
    "/group/settings": [Case({"who_adds": "all", "who_sends": "admins"}, ADMINS,
                             lambda me: {("group", "who_adds"): "all", ("group", "who_sends"): "admins"}),
                        Case({"history": "all"}, OWNER, lambda me: {("group", "history"): "all"}),
                        Case({"max_members": 5000}, NOBODY)],
    "/group/preview": [Case({}, ACTORS, writes=False, answer=lambda me, got: got["profile"]["name"] == "Hush")],
    "/group/join": [Case({}, ACTORS, lambda me: {} if me in MEMBERS else {("member", me): ("member", 0)}),
                    Case({"code": "0" * 32}, NOBODY)],
    "/group/invite": [Case({}, ADMINS, lambda me: {("group", "invite"): "new"}),
                      Case({"on": False}, ADMINS, lambda me: {("group", "invite"): None})],
    "/group/disband": [Case({}, OWNER, lambda me: gone(*USERS) | {("group", key): None for key in SETTINGS}
                            | {("group", "bans"): [], ("group", "invite"): None})],
}


class Table(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, on):
        self.server = client_api.serve(self, {**OPTIONS, "clientApi": {"selfService": on}})
        self.callers = {uid: Caller(self.server, uid) for uid in USERS}
        self.numbers = itertools.count()

    def ok(self, path, body=None, **more):
        status, answer = self.server.call("POST" if body else "GET", path, body, **more)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def make_group(self, create):
        """create: the function through which a user does it; None: it is the back-end's."""
        name = create(uids=["admin"])["channel_id"] if create else f"room{next(self.numbers)}"
        self.group = group = {"channel_id": name, "channel_type": 2}
        self.ok("/channel/subscriber_add" if create else "/channel", {**group, "subscribers": sorted({*USERS} - {"outsider", "guest"})})
        self.ok("/profile/set", {**group, "name": "Hush"})
        for uid in "admin", "deputy", "blocked", "removed":
            self.ok("/group/member", {**group, "member": uid, "role": "admin"})
        self.ok("/group/member", {**group, "member": "muted", "mute_until": -1})
        self.message = say(User(self.server, "target", **group))
        self.ok("/group/remove", {**group, "uids": ["removed"]})
        self.ok("/group/remove", {**group, "uids": ["troll"], "ban": True})
        self.code = self.ok("/group/invite", group)["code"] if create else "none"

    def group_state(self):
        query = f"?channel_id={self.group['channel_id']}&channel_type=2"
        members = self.ok(f"/channel/subscribers{query}&include_profiles=1")["subscribers"]
        info = self.ok("/group/info", {**self.group, "include": ["joining"]}) if members else {}
        profiles = self.ok("/profiles", {"uids": USERS, "channels": [self.group]})
        return {**{("member", m["uid"]): (m["role"], m["mute_until"]) for m in members},
                **{("group", key): info[key] for key in SETTINGS if info},
                **({("group", "invite"): "old" if info["invite"]["code"] == self.code else "new"} if "invite" in info else {}),
                ("group", "bans"): [row["uid"] for row in self.ok("/channel/blacklist" + query)],
                **{("name", p["uid"]) if "uid" in p else ("group", "name"): (p["name"], "name_locked" in p)
                   for p in profiles["users"] + profiles["channels"]},
                **{("report", r["reporter"]): r["reason"] for r in self.ok("/manager/v1/reports", port="manager")["items"]
                   if r["message_id"] == self.message}}

    def user_state(self):
        return {(what, uid): self.ok(path, {"uid": uid})[field] for uid in USERS
                for what, path, field in (("blocks", "/user/blocked", "uids"), ("privacy", "/user/privacy", "who_may_write"))}

    def body(self, path, case):
        if case.kind == "own":
            return case.body
        return taken(path, {**self.group, "channels": [self.group], "message_id": self.message, "code": self.code}) | case.body

    def check(self, path, case, create):
        """Runs one row for all actors.  A row about a group compares the users' lists only at its end."""
        def state():
            return self.group_state() | (self.user_state() if case.kind == "own" else {})

        before, users = state(), self.user_state()
        for me in sorted(ACTORS):
            allowed = me in case.allowed and (create or case.kind != "manages")
            if not create and "mute_until" in case.body:    # clients.adminsModerate
                allowed = me in ADMINS - OWNER and case.body["member"] != "deputy"
            if not create and path == "/group/mutes":
                allowed = me in ADMINS - OWNER
            status, answer = self.callers[me].call(path, self.body(path, case))
            after = state()
            with self.subTest(path=path, body=case.body, me=me, of_client=bool(create)):
                self.assertEqual(status, 200 if allowed else 403, answer)
                if allowed:
                    self.assertTrue(case.answer(me, answer), answer)
                elif case.allowed:
                    self.assertEqual(answer["code"], "forbidden" if me in MEMBERS and path not in BY_CODE else "channel_not_accessible")
                wanted = before | (case.effect(me) if allowed else {})
                self.assertEqual(after, {key: value for key, value in wanted.items() if value is not None})
            if after != before and case.kind == "manages":
                self.make_group(create)
                after = state()
            before = after
        if case.kind != "own":
            self.assertEqual(self.user_state(), users)

    def test_every_route_has_a_row(self):
        self.assertEqual(sorted(path for _, path in client_api.SELF_SERVICE), sorted(CASES))

    def test_nobody_changes_what_is_not_theirs(self):
        self.start(True)
        self.addCleanup(wkproto.login(self.server.tcp, "target", flag=1, token=self.callers["target"].token).close)
        for uid in "member", "blocked":
            say(User(self.server, "target", channel_id=uid, channel_type=1))
        for uid in "target", "guest":
            self.callers[uid].ok("/user/block", uids=["blocked"])
        for create in (lambda **body: self.callers["owner"].ok("/group/create", **body)), None:
            self.make_group(create)
            for path, cases in CASES.items():
                for case in (case for case in cases if create or case.kind != "own"):
                    self.check(path, case, create)

    def flag_owner(self, **flags):
        self.ok("/channel/info", {"channel_id": "owner", "channel_type": 1, "ban": 0, "send_ban": 0, **flags})

    def owned_group(self, **flags):
        self.flag_owner()
        self.make_group(lambda **body: self.ok("/group/create", {"login_uid": "owner", **body}))
        self.flag_owner(**flags)

    def requests(self):
        """What the owner may do, as (path, body, writes)."""
        rows = [(path, self.body(path, case), case.writes) for path, cases in CASES.items() for case in cases if case.allowed]
        return [*rows, ("/message/revoke", {**self.group, "message_id": self.message}, True),
                ("/file/upload", {"avatar": True, "size": 1, "content_type": "image/png"}, True)]

    def test_a_silenced_or_banned_owner_only_reads_and_protects_themselves(self):
        self.start(True)
        ports = {"client": self.callers["owner"].call,
                 "api": lambda path, body: self.server.post(path, {**body, "login_uid": "owner", "enforce": True})}
        for flag, port in itertools.product(("send_ban", "ban"), ports):
            self.owned_group(**{flag: 1})
            for i in range(len(self.requests())):
                path, body, writes = self.requests()[i]
                before = self.group_state()
                status, answer = ports[port](path, body)
                code = "not_author" if path == "/message/revoke" else "forbidden" if writes and path not in PROTECTIVE else None
                code = "channel_not_accessible" if (flag, path) == ("ban", "/message/revoke") else code
                code = "user_banned" if (flag, port) == ("ban", "client") else code
                self.assertEqual((status, answer.get("code")), (403 if code else 200, code), (flag, port, path, body))
                if code:
                    self.assertEqual(self.group_state(), before)
                elif path == "/group/leave":
                    self.owned_group(**{flag: 1})

    def test_a_missing_user_never_becomes_the_back_end(self):
        self.start(True)
        self.owned_group()
        before = self.group_state(), self.user_state()
        for (path, body, _), nameless in itertools.product(self.requests(), NAMELESS):
            status, answer = self.server.post(path, {**body, **nameless})
            self.assertEqual((status, "uid" in answer.get("msg", "")), (400, True), (path, body, nameless, answer))
            if "channel_id" in body and path not in ("/profiles", "/group/create", *BY_CODE):
                self.assertIn(self.callers["outsider"].call(path, {**body, **nameless})[0], (400, 403), (path, body, nameless))
        self.assertEqual(self.server.post("/group/disband?login_uid=member", self.group)[0], 400)
        self.assertEqual(self.server.post("/profile/set", {"login_uid": None, "uid": "target", "name": "x"})[0], 400)
        self.assertEqual((self.group_state(), self.user_state()), before)

    def test_without_self_service_no_route_writes(self):
        self.start(False)
        self.make_group(lambda **body: self.ok("/group/create", {"login_uid": "owner", **body}))
        before = self.group_state(), self.user_state()
        requests = [(path, self.body(path, case), case.writes) for path, cases in CASES.items() for case in cases if case.allowed]
        for path, body, writes in [*requests, ("/file/upload", {"avatar": True, "size": 1, "content_type": "image/png"}, True)]:
            status, answer = self.callers["owner"].call(path, body)
            self.assertEqual((status, answer.get("code")), (404, "not_configured") if writes else (200, None), (path, body))
            self.assertEqual("clientApi.selfService" in answer.get("msg", ""), writes)
        self.assertEqual((self.group_state(), self.user_state()), before)

    def test_without_self_service_responses_have_the_fields_of_release_0_3(self):
        self.start(False)
        ann, bob = User(self.server, "ann"), Caller(self.server, "bob", sign(sub="bob", name="Bob"))
        ann.ok("/channel", subscribers=["ann", "bob"])
        say(ann, mention={"all": 1})
        body = {"channels": [ann.channel], "msg_count": 1}
        for route in "list", "retry":
            self.assertEqual(" ".join(bob.ok(f"/conversation/{route}", **taken(f"/conversation/{route}", body))["conversations"][0]),
                             "channel_id channel_type active_at read_seq deleted_to_seq unread mute_until pinned extra last_message")
        for route in "sync", "syncByChannels":
            self.assertEqual(" ".join(ann.ok(f"/conversation/{route}", uid="bob", **taken(f"/conversation/{route}", body))[0]),
                             "channel_id channel_type unread timestamp last_msg_seq last_client_msg_no offset_msg_seq "
                             "readed_to_msg_seq version recents")
        self.assertEqual(bob.ok("/channel/subscribers", "GET", **ann.channel)["subscribers"],
                         [{"uid": uid, "online": False} for uid in ("ann", "bob")])
        self.assertEqual(bob.ok("/profiles", uids=["bob"])["users"][0]["name"], "")


if __name__ == "__main__":
    unittest.main()
