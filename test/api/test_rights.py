"""A request that names a user has that user's rights, and the other defaults of access.

ROWS has every route of the API port that takes a uid, and says what a user gets who may not read the channel.  The
requests have no `enforce`.  A new route that takes a uid fails Coverage until it has a row.
"""
import json
import unittest
import urllib.parse
from collections.abc import Iterator
from typing import Any

import client_api
import server as srv
import wkproto
from access import SEARCH, Reader, seqs
from fields import taken
from pushed import Pushed, register
from test_docs import names, operations
from updates import ROOM, User, b64

# It is refused, unless the request has `enforce: false`.
REFUSED = """/channel/messagesync /messages /message /message/eventsync /cluster/message/eventsync /message/update
    /conversations/clearUnread /conversations/setUnread /conversations/activate /conversations/settings /conversations/read
    /conversations/clear /message/event /message/send /message/revoke /message/delete /messages/retention /channel/retention
    GET:/message/byclientmsgno GET:/channel/last_message GET:/channel/max_message_seq GET:/message/trace
    GET:/channel/retention GET:/debug/diagnostics/{what}""".split()
# It is refused in any case.
MEMBERS_ONLY = """/channel/messageupdates /message/reaction /message/reactions /message/pin /channel/read /channel/reads
    /channel/thread/summaries
    /message/report /file/upload /file/links /file/list /profile/set /group/info /group/add /group/remove /group/bans
    /group/mutes /group/unban /group/member /group/settings /group/invite /group/disband""".split()
# It succeeds without anything of that channel.
LEFT_OUT = f"""/channel/messagesyncbatch /conversation/sync /conversation/syncByChannels /conversation/syncMessages
    /conversation/list /conversation/retry /conversations/unread /message/sync /profiles {SEARCH}""".split()
ROWS = {**dict.fromkeys(REFUSED + MEMBERS_ONLY, "refused"), **dict.fromkeys(LEFT_OUT, "left out")}
# The other routes that take a uid, by the reason why they have no row.
NO_ROW = {
    "it names no channel that exists, or touches only the user's own data":
        "/conversation/channels /conversations/delete /message/syncack /push/register /push/devices /push/unregister "
        "/user/block /user/blocked /user/unblock /user/privacy /user/presence /group/create /group/leave /room/leave "
        "/device/list",
    "a stranger has rights there, which test_invitations.py, test_rooms.py and test_publishing.py try":
        "/group/preview /group/join /room/join GET:/room/info /message/sendbatch",
    "the back-end or an operator acts, and the uid is its object or a filter":
        "/user/token /user/token/batch /user/device_quit GET:/user/devices /user/update_plugin_no /user/send_ban "
        "GET:/user/send_ban /message/cmd/bind /message/cmd/unbind GET:/route GET:/cluster/users GET:/cluster/devices "
        "GET:/cluster/conversations GET:/cluster/messages GET:/connz /conn/kick /conn/remove "
        "/channel /channel/subscriber_add /channel/member_attributes "
        "/plugins/wk.plugin.search/search /plugin/bind GET:/plugin/bind /plugin/unbind",
}
USER_FIELDS = {"uid", "login_uid", "from_uid", "sender_uid"}
QUICK = {"search": {"on": False}, "storage": {"sync": False}}
DENIED, BANNED = 4, 19  # reasons in a SENDACK
# These show no message, and publish nothing.
DESPITE_A_BAN = {"/message/report", "/group/info", "/profiles"}


def fields_of(op: dict[str, Any]) -> set[str]:
    schema = op.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    return {place.rpartition(".")[2] for place, _ in names(schema, "")} | {p["name"] for p in op["parameters"]}


def routes_with_a_user(spec: dict[str, Any]) -> Iterator[str]:
    for path, method, op in operations(spec):
        if fields_of(op) & USER_FIELDS and not path.startswith("/manager/"):
            yield path if method == "POST" else f"{method}:{path}"


class Coverage(srv.Running, unittest.TestCase):
    def test_every_route_that_names_a_user_has_a_row_or_a_reason_for_none(self) -> None:
        spec = self.serve({"mode": "debug", "api": {"debug": True}}).call("GET", "/docs/openapi.json")[1]
        self.assertEqual(set(routes_with_a_user(spec)), {*ROWS, *" ".join(NO_ROW.values()).split()}, "see ROWS and NO_ROW")


class NoUser(srv.Running, unittest.TestCase):
    def test_it_may_repeat_the_uid_of_a_user_who_acts(self) -> None:
        server = self.serve(QUICK)
        for path, user, status in ("/conversation/list", "ann", 200), ("/conversation/list", "eve", 400), ("/user/token", "ann", 400):
            self.assertEqual(server.post(path, {**taken(path, {"uid": "ann", "token": "t"}), "login_uid": user})[0], status, (path, user))

    def test_it_changes_nothing_outside_the_dialects(self) -> None:
        for compat in [], ["wukongim2"], ["wukongim3"]:
            server = self.serve({**QUICK, "compat": compat})
            long = {"ignored": "x" * 70000}  # It is parsed on another thread.
            for uid, more in enumerate(({"login_uid": "eve"}, {"Login_Uid": ""}, {"login_uid": "eve", **long})):
                status, _ = server.post("/channel/subscriber_add", {**ROOM, "subscribers": [str(uid)], **more})
                self.assertEqual(status, 200 if compat else 400, compat)
            self.assertEqual(server.post("/channel/subscriber_add", {**ROOM, "subscribers": ["login_uid"]})[0], 200)
            members = server.call("GET", "/channel/subscribers?" + urllib.parse.urlencode(ROOM))[1]
            self.assertEqual('"0"' in json.dumps(members), bool(compat))


class NamedUser(srv.Running, unittest.TestCase):
    maxDiff = None

    def start(self, **options: Any) -> None:
        self.server = client_api.serve(self, {"mode": "debug", "api": {"debug": True}, "storage": {"sync": False}, **options})
        self.scene = client_api.Scene(self.server)
        self.assertEqual(self.server.post("/group/member", {**ROOM, "member": "insider", "role": "owner"})[0], 200)

    def ask(self, route: str, user: str, **more: Any) -> tuple[int, Any]:
        path = route.removeprefix("GET:").replace("{what}", "message")
        if route.startswith("GET:"):
            query = {**ROOM, "client_msg_no": "stream", "login_uid": user, **{k: json.dumps(v) for k, v in more.items()}}
            return self.server.call("GET", f"{path}?{urllib.parse.urlencode(query)}")
        body = {name: value for name, value in self.scene.body_of_all(path, ROOM).items() if name != "enforce"}
        own = {"/message/send": {"from_uid": user, "client_msg_no": "new", "payload": b64("x")},
               "/message": {"message_id": 0}, "/messages/retention": {"through_seq": 1}, "/profile/set": {"name": "x"},
               "/message/delete": {"message_seqs": [1]}, "/group/member": {"member": "member", "role": "admin"},
               "/group/settings": {"who_sends": "admins"}, "/conversations/read": {"message_seq": 1},
               "/conversations/clear": {"message_seq": 1}}.get(path, {})
        if path.startswith("/group/"):
            body = {**ROOM, "uids": ["member"]}
        elif path in ("/message/pin", "/profile/set"):
            body = {**ROOM, "message_id": body["message_id"], "on": True}
        return self.server.post(path, taken(path, {**body, **own, "login_uid": user, "uid": user, **more}))

    def outcome(self, route: str, user: str) -> Any:
        status, answer = self.ask(route, user)
        if client_api.reveals(answer):
            return answer
        if status == 403 or (status == 400 and answer.get("reason") in (3, DENIED, BANNED)):
            return "refused"
        return "left out" if status == 200 else answer

    def test_who_may_not_read_gets_and_changes_nothing(self) -> None:
        self.start()
        before = self.scene.state()
        for user in "stranger", "removed", "denied":
            self.assertEqual(self.ask("/conversations/setUnread", user, enforce=False)[0], 200)  # It grants nothing.
            self.assertEqual({route: self.outcome(route, user) for route in ROWS}, ROWS, user)
        self.assertEqual(self.scene.state(), before)

    def test_a_banned_member_gets_and_changes_nothing(self) -> None:
        self.start()
        before, member = self.scene.state(), {"channel_id": "member", "channel_type": 1}
        self.assertEqual(self.server.post("/channel/info", {**member, "ban": 1})[0], 200)
        expected = {route: "left out" if route in ("/channel/messagesyncbatch", "/conversation/syncMessages", SEARCH) else "refused"
                    for route in ROWS if route not in DESPITE_A_BAN}
        self.assertEqual({route: self.outcome(route, "member") for route in expected}, expected)
        self.assertEqual(self.scene.state(), before)
        for route in "/channel/messagesync", "/conversation/list", "/conversations/read", "/conversations/unread", "/message/sync":
            self.assertEqual(self.ask(route, "member", enforce=False)[0], 200, route)
        self.assertEqual(self.server.post("/channel/info", {**member, "ban": 0})[0], 200)
        self.assertTrue(client_api.reveals(self.ask("/channel/messagesync", "member")[1]))

    def test_a_ban_is_found_on_the_disk(self) -> None:
        self.start()
        self.assertEqual(self.server.post("/channel/info", {"channel_id": "member", "channel_type": 1, "ban": 1})[0], 200)
        self.assertEqual(self.server.post("/channel/info", {"channel_id": "insider", "channel_type": 1, "send_ban": 1})[0], 200)
        self.server.stop()
        self.server.start()
        self.assertEqual([self.ask("/conversation/list", user)[0] for user in ("member", "insider")], [403, 200])

    def test_a_member_changes_no_message_of_another(self) -> None:
        self.start()
        before = self.scene.state()
        for route in "/message/update", "/message/revoke", "/message/event", "/message/delete", "/messages/retention":
            self.assertEqual(self.ask(route, "member")[0], 403, route)
        self.assertEqual(self.ask("/message/send", "member", from_uid="insider")[0], 400)
        self.assertEqual(self.scene.state(), before)

    def test_enforce_false_gives_the_rights_of_the_back_end(self) -> None:
        self.start()
        reads_first = sorted(REFUSED, key=lambda route: not route.startswith("GET:"))
        self.assertEqual({route: self.ask(route, "stranger", enforce=False)[0] for route in reads_first},
                         dict.fromkeys(REFUSED, 200))

    def test_wukongim2_trusts_its_own_reads_only(self) -> None:
        self.start(compat=["wukongim2"])
        trusted = {"/channel/messagesync", "/messages", "/message", "GET:/message/byclientmsgno", "GET:/channel/last_message",
                   "GET:/channel/max_message_seq", "/conversations/clearUnread", "/conversations/setUnread"}
        self.assertEqual({route for route in REFUSED if self.ask(route, "stranger")[0] == 200}, trusted)


class OtherDefaults(srv.Running, unittest.TestCase):
    def connect(self, server: srv.Server, uid: str) -> Any:
        client = wkproto.login(server.tcp, uid)
        self.addCleanup(client.close)
        return client

    def test_a_block_holds_for_every_type(self) -> None:
        for types in [], [1, 3, 11]:
            server = self.serve({**QUICK, "clients": {"channelTypes": types}})
            eve = self.connect(server, "eve")
            User(server, "eve", channel_id="ann|desk", channel_type=3).ok("/channel", subscribers=["eve"])
            for route, reason in ("/user/unblock", 1), ("/user/block", DENIED):
                self.assertEqual(server.post(route, {"login_uid": "ann", "uids": ["eve"]})[0], 200)
                self.assertEqual([eve.say(*chat, "hi")["reasonCode"] for chat in (("ann", 1), ("ann|desk", 3), ("ann", 11))],
                                 [reason] * 3, types)

    def test_a_member_on_the_deny_list_gets_no_live_message(self) -> None:
        for options, receives in ({}, False), ({"clients": {"channelTypes": []}}, False), ({"compat": ["wukongim2"]}, True):
            server = self.serve({**QUICK, **options})
            ann, eve = User(server, "ann"), self.connect(server, "eve")
            ann.ok("/channel", subscribers=["ann", "eve"])
            ann.ok("/channel/blacklist_add", uids=["eve"])
            ann.send("hidden", client_msg_no="hidden")
            ann.ok("/channel/blacklist_remove", uids=["eve"])
            ann.send("shown", client_msg_no="shown")
            self.assertTrue(eve.wait("RECV", clientMsgNo="shown"))
            self.assertEqual(any(one.get("clientMsgNo") == "hidden" for one in eve.kept), receives, options)

    def test_the_deny_list_holds_for_the_user_whom_the_id_names(self) -> None:
        server = self.serve(QUICK)
        eve, ann = self.connect(server, "eve"), self.connect(server, "ann")
        for name, kind in ("eve|desk", 3), ("eve", 10):
            desk = User(server, "ann", channel_id=name, channel_type=kind)
            desk.ok("/channel", subscribers=["ann"])
            for change, number in ("add", f"hidden{kind}"), ("remove", f"shown{kind}"):
                desk.ok(f"/channel/blacklist_{change}", uids=["eve"])
                desk.ok("/message/send", payload=b64("x"), client_msg_no=number)
                self.assertEqual(ann.wait("RECV", clientMsgNo=number)["channelId"], name)
            self.assertTrue(eve.wait("RECV", clientMsgNo=f"shown{kind}"))
        self.assertEqual([one for client in (eve, ann) for one in client.kept if one["type"] == "RECV"], [])

    def test_an_info_channel_is_public_only_while_it_is_open(self) -> None:
        server = self.serve(QUICK)
        ann, eve = (Reader(server, uid, channel_id="news", channel_type=6) for uid in ("ann", "eve"))
        ann.ok("/channel", subscribers=["ann"])
        ann.send("news")
        for change, sees in ({}, []), ({"open": 1}, [1]), ({"send_ban": 1}, [1]), ({"open": 0}, []):
            ann.ok("/channel/info", **change)
            self.assertEqual((ann.sees(), eve.sees()), ([1], sees), change)
            self.assertEqual(server.call("GET", "/channel/info?channel_id=news&channel_type=6")[1]["open"], len(sees))
        self.assertEqual(ann.post("/channel/info", open=2)[0], 400)

    def test_a_message_with_a_sender_is_unread_and_pushed(self) -> None:
        pushed = Pushed(self)
        server = self.serve({**QUICK, "push": {"httpAddr": pushed.url}})
        ann, bob = User(server, "ann"), User(server, "bob")
        ann.ok("/channel", subscribers=["ann", "bob"])
        register(server, "bob", device_flag=0)
        ann.send("quiet", header={"red_dot": 0})
        ann.send("quiet", red_dot=0)
        ann.ok("/message/send", payload=b64("a notice of the system account"))
        news = ann.send("news")
        srv.wait_for(lambda: news in pushed.named("bob"))
        self.assertEqual(list(pushed.named("bob")), [news])
        self.assertEqual(seqs(m for m in bob.history() if m["header"]["red_dot"]), [4])
        self.assertEqual(bob.ok("/conversations/unread", uid="bob")["total"], 1)

    def test_bound_commands_reach_the_client_api(self) -> None:
        server = client_api.serve(self, QUICK)
        ann, guest = User(server, "ann"), client_api.Caller(server, "guest")
        ann.ok("/channel", subscribers=["ann"])
        ann.ok("/message/cmd/bind", uid="guest")
        ann.send("command", header={"sync_once": 1})
        self.assertEqual([m["payload"] for m in guest.ok("/message/sync")], [b64("command")])
        self.assertEqual(guest.ok("/conversation/list")["conversations"], [])


if __name__ == "__main__":
    unittest.main()
