#!/usr/bin/env python3
"""kill -9 behind every route that changes something: what was answered with 200 is there afterwards.

usage: python3 test/api/test_kill_routes.py [--rounds N] [--seed N]

The routes come out of lib/http/routes.def: a new one without a case here, or without a line among
those that keep nothing, fails.  A round makes the calls of some cases one after the other, kills the
server as soon as the last one is answered, starts it again and looks at all of them.  Without --rounds
every case is the last one once.
"""
import argparse
import base64
import random
import sys
import time
import unittest
import urllib.parse

import pushed
import server as srv
import wkproto
from updates import User, edit

OPTIONS = {"tokenAuthOn": True, "auth": {"users": ["root:root-pw:*"]}, "jwt": {"secret": "kill-routes-secret"},
           "event": {"allowOrphan": True}, "message": {"idempotent": True}, "feed": {"on": True}}
# They answer, or change what is in memory only.
KEEPS_NOTHING = {
    "/route/batch", "/user/onlinestatus", "/channel/messagesync", "/channel/messagesyncbatch", "/messages",
    "/message", "/message/eventsync", "/conversation/sync", "/conversation/syncByChannels",
    "/conversation/channels", "/conversation/syncMessages", "/conversation/list", "/conversation/retry",
    "/channel/messageupdates", "/message/reactions", "/channel/reads", "/file/get", "/file/links", "/file/list",
    "/conversations/unread", "/push/devices", "/profiles", "/user/blocked", "/user/presence", "/group/info",
    "/group/bans", "/group/mutes", "/group/preview", "/channel/thread/summaries", "/device/list", "/room/join", "/room/leave",
    "/store/get", "/store/scan", "/manager/login", "/conn/kick", "/conn/remove", "/tag/remove", "/user/systemuids_add_to_cache",
    "/user/systemuids_remove_from_cache", "/cluster/*", "/plugins/*",
    "/plugins/wk.plugin.search/usersearch", "/plugins/wk.plugin.search/search",
    "/pluginconfig/:no", "/plugin/uninstall",       # need a running plugin: test/plugin
    "/cluster/backup",                              # changes nothing in the node
    "/cluster/backup/stream", "/cluster/backup/stream/read", "/cluster/backup/stream/renew",
    "/cluster/backup/stream/close", "/cluster/backup/stream/files",
    "/cluster/upgrade",                             # changes only old data: test/compat kills after it
    "/cluster/verify/merge",                        # a single node has nothing to merge
    "/cluster/verify",                              # only its progress: test/cluster/test_repair.py
    "/cluster/recover",                             # refused by a node without a cluster
    "/cluster/proceed",                             # refused by a node that waits for nothing
    "/slot/skip",                                   # refused without an entry that cannot be applied
    "/cluster/nodes/:id/leave", "/cluster/nodes/:id/stay", "/cluster/nodes/:id/remove",     # refused by a node alone
    "/cluster/slots/:id/leader", "/cluster/slots/:id/migrate", "/cluster/slots/:id/election", "/cluster/replicas",
    "/cluster/message/eventsync", "/cluster/channel/status",
    "/cluster/channels/:id/:type/start", "/cluster/channels/:id/:type/stop", "/cluster/channels/:id/:type/migrate",  # 501
}
# Routes for which another suite kills the server.
ELSEWHERE = {"/store/put": "test_records", "/store/delete": "test_records", "/rpc/v1/:function": "test_records",
             "/file/upload": "test_file_life", "/file/delete": "test_file_life",
             "/manager/v1/webhooks/dead/replay": "test_webhook_dead", "/manager/v1/webhooks/dead/drop": "test_webhook_dead",
             **dict.fromkeys(["/profile/set", "/user/block", "/user/unblock", "/user/privacy", "/message/report",
                              "/group/create", "/group/add", "/group/remove", "/group/leave", "/group/member",
                              "/group/settings", "/group/disband", "/group/unban"], "test_people")}
GROUP = {"channel_type": 2}


def b64(text):
    return base64.b64encode(text.encode()).decode()


def mutating_routes():
    return {path for side, method, path in srv.routes() if side == "API" and method != "GET"}


def route(path):
    def mark(f):
        f.route = path
        return f
    return mark


class Calls:
    """One case per route: makes the call for number n and returns what must hold after the restart."""

    def __init__(self, test, server):
        self.test, self.server = test, server

    def ok(self, path, body, headers=None):
        status, answer = self.server.call("POST", path, body, headers=headers)
        self.test.assertEqual(status, 200, (path, body, answer))
        return answer

    def get(self, path, **query):
        status, answer = self.server.call("GET", path + "?" + urllib.parse.urlencode(query))
        self.test.assertEqual(status, 200, (path, answer))
        return answer

    def same(self, have, want):
        self.test.assertEqual(have, want)

    def login(self, uid, token, flag=0):
        client = wkproto.Client(self.server.tcp, uid, token=token, flag=flag)
        try:
            return client.wait("CONNACK")["reasonCode"]
        finally:
            client.close()

    def members(self, name, channel, kind=2):
        if name == "subscribers":
            return self.get("/channel/subscribers", channel_id=channel, channel_type=kind, limit=100)["subscribers"]
        return [m["uid"] for m in self.get("/channel/" + name, channel_id=channel, channel_type=kind)]

    def send(self, n, channel, kind=2, **more):
        return self.ok("/message/send", {"from_uid": "boss", "channel_id": channel, "channel_type": kind,
                                         "payload": b64(n), **more})["data"]

    def history(self, channel, kind=2, uid="boss"):
        return self.ok("/channel/messagesync", {"login_uid": uid, "enforce": False, "channel_id": channel, "channel_type": kind,
                                                "limit": 100})["messages"]

    def conversation(self, uid, channel):
        found = self.ok("/conversation/sync", {"uid": uid, "msg_count": 5})
        return next((c for c in found if c["channel_id"] == channel), None)

    def commands(self, uid):
        return [base64.b64decode(m["payload"]).decode() for m in self.ok("/message/sync", {"uid": uid})]

    def group(self, n, *uids):
        self.ok("/channel", {"channel_id": n, "subscribers": list(uids), **GROUP})

    # ---- users

    @route("/user/token")
    def token(self, n):
        self.ok("/user/token", {"uid": n, "token": "t-" + n, "device_flag": 1})
        return lambda: self.same(self.login(n, "t-" + n, flag=1), 1)

    @route("/user/token/batch")
    def tokens(self, n):
        self.ok("/user/token/batch", {"users": [{"uid": n + x, "token": x} for x in ("a", "b")]})
        return lambda: self.same([self.login(n + x, x) for x in ("a", "b")], [1, 1])

    @route("/user/device_quit")
    def quit(self, n):
        self.ok("/user/token", {"uid": n, "token": "t"})
        self.ok("/user/device_quit", {"uid": n, "device_flag": -1})
        return lambda: self.same(self.login(n, "t"), 2)

    @route("/user/systemuids_add")
    def system(self, n):
        self.ok("/user/systemuids_add", {"uids": [n]})
        return lambda: self.test.assertIn(n, self.get("/user/systemuids"))

    @route("/user/systemuids_remove")
    def no_system(self, n):
        self.ok("/user/systemuids_add", {"uids": [n]})
        self.ok("/user/systemuids_remove", {"uids": [n]})
        return lambda: self.test.assertNotIn(n, self.get("/user/systemuids"))

    def bindings(self, n):
        return [b["plugin_no"] for b in self.get("/plugin/bind", uid=n)]

    @route("/user/update_plugin_no")
    def plugin_no(self, n):
        self.ok("/user/update_plugin_no", {"uid": n, "plugin_no": "p"})
        return lambda: self.same(self.bindings(n), ["p"])

    def permitted(self):
        answer = self.ok("/manager/login", {"username": "root", "password": "root-pw"})
        return {"Authorization": "Bearer " + answer["token"]}

    @route("/plugin/bind")
    def bind(self, n):
        self.ok("/plugin/bind", {"uid": n, "plugin_no": "p1"}, self.permitted())
        return lambda: self.same(self.bindings(n), ["p1"])

    @route("/plugin/unbind")
    def unbind(self, n):
        for path in ("/plugin/bind", "/plugin/unbind"):
            self.ok(path, {"uid": n, "plugin_no": "p1"}, self.permitted())
        return lambda: self.same(self.bindings(n), [])

    # ---- channels

    def info(self, n):
        return self.get("/channel/info", channel_id=n, channel_type=2)

    @route("/channel")
    def channel(self, n):
        self.ok("/channel", {"channel_id": n, "large": 1, "subscribers": ["u1", "u2"], **GROUP})
        return lambda: self.same((self.info(n)["large"], self.members("subscribers", n)), (1, ["u1", "u2"]))

    @route("/channel/info")
    def flags(self, n):
        self.ok("/channel/info", {"channel_id": n, "ban": 1, **GROUP})
        return lambda: self.same(self.info(n)["ban"], 1)

    @route("/channel/send_ban")
    def channel_send_ban(self, n):
        self.group(n, "u1")
        answer = self.ok("/channel/send_ban", {"channel_id": n, "send_ban": 1, **GROUP})
        return lambda: self.same(self.get("/channel/send_ban", channel_id=n, **GROUP), answer)

    @route("/user/send_ban")
    def user_send_ban(self, n):
        answer = [self.ok("/user/send_ban", {"uid": n, "send_ban": on}) for on in (1, 0, 1)][-1]
        return lambda: self.same(self.get("/user/send_ban", uid=n), answer)

    @route("/channel/batch")
    def channels(self, n):
        self.ok("/channel/batch", {"channels": [{"channel_id": n + x, "subscribers": [x], **GROUP} for x in "ab"]})
        return lambda: self.same([self.members("subscribers", n + x) for x in "ab"], [["a"], ["b"]])

    @route("/channel/delete")
    def disband(self, n):
        self.group(n, "u1")
        self.send(n, n)
        self.ok("/channel/delete", {"channel_id": n, "purge": 1, **GROUP})
        return lambda: self.same((self.info(n)["disband"], self.members("subscribers", n), self.history(n)), (1, [], []))

    @route("/channel/subscriber_add")
    def add(self, n):
        self.ok("/channel/subscriber_add", {"channel_id": n, "subscribers": ["u1"], **GROUP})
        return lambda: self.same(self.members("subscribers", n), ["u1"])

    @route("/channel/subscriber_remove")
    def remove(self, n):
        self.group(n, "u1", "u2")
        self.ok("/channel/subscriber_remove", {"channel_id": n, "subscribers": ["u1"], **GROUP})
        return lambda: self.same(self.members("subscribers", n), ["u2"])

    @route("/channel/subscriber_remove_all")
    def remove_all(self, n):
        self.group(n, "u1", "u2")
        self.ok("/channel/subscriber_remove_all", {"channel_id": n, **GROUP})
        return lambda: self.same(self.members("subscribers", n), [])

    @route("/channel/member_attributes")
    def attributes(self, n):
        team = {"channel_id": n, "channel_type": 12}
        self.ok("/channel", {**team, "member_specs": [{"uid": "u1", "role": "agent"}]})
        self.ok("/channel/member_attributes", {**team, "updates": [{"uid": "u1", "read_only": True}]})
        return lambda: self.same(self.get("/channel/members", **team)["members"][0]["read_only"], True)

    @route("/tmpchannel/subscriber_set")
    def temporary(self, n):
        self.ok("/tmpchannel/subscriber_set", {"channel_id": n, "uids": ["u1", "u2"]})
        return lambda: self.same(self.members("subscribers", n, 8), ["u1", "u2"])

    def list_case(self, name, op, n):
        self.ok("/channel/%s_add" % name, {"channel_id": n, "uids": ["u1", "u2"], **GROUP})
        uids = {"add": ["u3"], "remove": ["u1"], "set": ["u4"]}.get(op)
        self.ok("/channel/%s_%s" % (name, op), {"channel_id": n, **GROUP, **({"uids": uids} if uids else {})})
        want = {"add": ["u1", "u2", "u3"], "remove": ["u2"], "set": ["u4"], "remove_all": []}[op]
        return lambda: self.same(self.members(name, n), want)

    # ---- messages

    @route("/message/send")
    def message(self, n):
        sent = self.send(n, n, wait=1)
        return lambda: self.same([(m["message_id"], m["message_seq"]) for m in self.history(n)],
                                 [(sent["message_id"], 1)])

    @route("/message/sendbatch")
    def messages(self, n):
        self.ok("/message/sendbatch", {"from_uid": "boss", "subscribers": [n + "a", n + "b"], "payload": b64(n)})
        return lambda: self.same([[m["payload"] for m in self.history(n + x, 1)] for x in "ab"], [[b64(n)]] * 2)

    @route("/message/event")
    def event(self, n):
        self.send(n, n, is_stream=1, client_msg_no=n)
        body = {"channel_id": n, "client_msg_no": n, **GROUP}
        self.ok("/message/event", dict(body, event_id="e1", event_type="stream.close", payload={"end_reason": 2}))
        return lambda: self.same([m["event_meta"]["events"][0]["status"] for m in self.history(n)], ["closed"])

    @route("/message/sync")
    def handed_out(self, n):
        self.group(n, n + "u")
        self.send("c1", n, header={"sync_once": 1})
        self.same(self.commands(n + "u"), ["c1"])

        def check():                            # what was handed out can be acknowledged
            self.ok("/message/syncack", {"uid": n + "u", "last_message_seq": 1})
            self.same(self.commands(n + "u"), [])
        return check

    @route("/message/syncack")
    def acknowledged(self, n):
        check = self.handed_out(n)
        check()
        return lambda: self.same(self.commands(n + "u"), [])

    @route("/message/cmd/bind")
    def cmd_bind(self, n):
        self.ok("/message/cmd/bind", {"uid": n, "channel_id": n, **GROUP})

        def check():
            self.send("c1", n, header={"sync_once": 1})
            self.same(self.commands(n), ["c1"])
        return check

    @route("/message/cmd/unbind")
    def cmd_unbind(self, n):
        for path in ("bind", "unbind"):
            self.ok("/message/cmd/" + path, {"uid": n, "channel_id": n, **GROUP})

        def check():
            self.send("c1", n, header={"sync_once": 1})
            self.same(self.commands(n), [])
        return check

    def three(self, n):
        for i in range(3):
            self.send(n, n)

    def author(self, n):
        user = User(self.server, n, channel_id=n, **GROUP)
        user.ok("/channel", subscribers=[n])
        return user, user.send("original")

    @route("/message/update")
    def message_update(self, n):
        user, message = self.author(n)
        user.ok("/message/update", **edit(message, "edited"))
        return lambda: self.same(user.history()[0]["payload"], b64("edited"))

    @route("/message/revoke")
    def message_revoke(self, n):
        user, message = self.author(n)
        user.ok("/message/revoke", message_id=message)
        return lambda: self.same(user.history()[0].get("revoker"), n)

    @route("/message/reaction")
    def message_reaction(self, n):
        user, message = self.author(n)
        user.ok("/message/reaction", message_id=message, emoji="+1", on=True)
        return lambda: self.same(user.ok("/message/reactions", message_id=message, emoji="+1")["uids"], [n])

    @route("/message/pin")
    def message_pin(self, n):
        user, message = self.author(n)
        self.same(user.server.post("/message/pin", {**user.channel, "message_id": message, "on": True})[0], 200)
        return lambda: self.same([m["message_idstr"] for m in user.history(view="pinned")], [message])

    @route("/channel/read")
    def channel_read(self, n):
        user, _ = self.author(n)
        user.ok("/channel/read", message_seq="1")
        return lambda: self.same(user.ok("/channel/reads")["reads"], [{"uid": n, "message_seq": "1"}])

    @route("/message/delete")
    def delete(self, n):
        self.three(n)
        self.ok("/message/delete", {"channel_id": n, "message_seqs": [2], **GROUP})
        return lambda: self.same([m["message_seq"] for m in self.history(n)], [1, 3])

    @route("/messages/retention")
    def retention(self, n):
        self.three(n)
        self.ok("/messages/retention", {"channel_id": n, "through_seq": 2, **GROUP})
        return lambda: self.same([m["message_seq"] for m in self.history(n)], [3])

    @route("/channel/retention")
    def channel_retention(self, n):
        self.ok("/channel/retention", {"channel_id": n, "max_messages": 7, **GROUP})
        return lambda: self.same(self.get("/channel/retention", channel_id=n, channel_type=2)["max_messages"], 7)

    # ---- the change feed

    def feed_page(self, cursor="", **more):
        return self.ok("/feed/read", {"cursors": [{"slot": 0, "cursor": cursor}], **more})["slots"][0]

    @route("/feed/read")
    def feed_read(self, n):
        def generation():
            return int(self.feed_page()["changes"][0]["generation"])
        taken = generation()
        return lambda: self.same(generation() > taken, True)

    @route("/feed/ack")
    def feed_ack(self, n):
        self.ok("/feed/ack", {"consumer": n, "slot": 0, "cursor": self.feed_page()["cursor"]})

        def check():
            self.same(self.feed_page(consumer=n)["changes"][0]["kind"] == "copy_begin", False)
            self.ok("/feed/ack", {"consumer": n, "slot": 0, "cursor": ""})
        return check

    # ---- conversations

    def talk(self, n):
        for i in range(3):
            self.send(n, n, kind=1, header={"red_dot": 1})
        return {"uid": n, "channel_id": "boss", "channel_type": 1}

    @route("/conversations/clearUnread")
    def clear(self, n):
        self.ok("/conversations/clearUnread", self.talk(n))
        return lambda: self.same(self.conversation(n, "boss")["unread"], 0)

    @route("/conversations/setUnread")
    def unread(self, n):
        self.ok("/conversations/setUnread", dict(self.talk(n), unread=2))
        return lambda: self.same(self.conversation(n, "boss")["unread"], 2)

    @route("/conversations/delete")
    def hide(self, n):
        self.ok("/conversations/delete", self.talk(n))
        return lambda: self.same(self.conversation(n, "boss"), None)

    @route("/conversations/activate")
    def activate(self, n):
        self.ok("/conversations/activate", {"uid": n, "channel_id": "peer", "channel_type": 1})
        return lambda: self.same([c["channel_id"] for c in self.ok("/conversation/list", {"uid": n})["conversations"]],
                                 ["peer"])

    def state_case(self, n, name, field, value, **change):
        self.group(n, n)
        self.send(n, n, wait=1)
        self.ok("/conversations/" + name, {"uid": n, "channel_id": n, **GROUP, **change})
        return lambda: self.same(self.ok("/conversation/list", {"uid": n})["conversations"][0][field], value)

    @route("/conversations/settings")
    def configure(self, n):
        return self.state_case(n, "settings", "extra", n, extra=n)

    @route("/conversations/clear")
    def clear_to(self, n):
        return self.state_case(n, "clear", "deleted_to_seq", 1, message_seq=1)

    @route("/conversations/read")
    def read_to(self, n):
        return self.state_case(n, "read", "read_seq", 1, message_seq=1)

    # ---- push

    @route("/push/register")
    def register(self, n):
        pushed.register(self.server, n)
        return lambda: self.same(list(pushed.devices(self.server, n)), ["phone"])

    @route("/push/unregister")
    def unregister(self, n):
        pushed.register(self.server, n)
        self.ok("/push/unregister", {"uid": n, "device_id": "phone"})
        return lambda: self.same(pushed.devices(self.server, n), {})

    # ---- invitations

    def invitation(self, n):
        self.group(n, "boss")
        self.ok("/group/member", {"channel_id": n, "member": "boss", "role": "owner"})
        return {"channel_id": n, **self.ok("/group/invite", {"channel_id": n, "expires_at": 2**32})}

    @route("/group/invite")
    def group_invite(self, n):
        code = self.invitation(n)["code"]
        return lambda: self.same(self.ok("/group/info", {"channel_id": n, "include": ["joining"]})["invite"],
                                 {"code": code, "expires_at": 2**32, "approval": False})

    @route("/group/join")
    def group_join(self, n):
        self.ok("/group/join", {**self.invitation(n), "login_uid": n + "-guest"})
        return lambda: self.same(self.ok("/group/info", {"channel_id": n, "login_uid": n + "-guest"})["member_count"], 2)

    def all(self):
        cases = {f.route: f for f in (getattr(self, name) for name in dir(self)) if hasattr(f, "route")}
        for name in ("blacklist", "whitelist"):
            for op in ("add", "remove", "set", "remove_all"):
                cases["/channel/%s_%s" % (name, op)] = lambda n, name=name, op=op: self.list_case(name, op, n)
        return cases


class KillRoutes(srv.Running, unittest.TestCase):
    rounds, seed = 0, 1

    def test_every_mutating_route_has_a_case(self):
        routes, cases = mutating_routes(), set(Calls(None, None).all())
        self.assertGreater(len(routes), 50)
        self.assertEqual(routes - cases - KEEPS_NOTHING - set(ELSEWHERE), set(), "routes without a case")
        self.assertEqual((cases | KEEPS_NOTHING | set(ELSEWHERE)) - routes, set(), "cases without a route")
        for suite in ELSEWHERE.values():
            self.assertIn("kill()", (srv.ROOT / "test" / "api" / (suite + ".py")).read_text())

    def test_what_was_answered_is_there_after_kill(self):
        began, chance = time.monotonic(), random.Random(self.seed)
        server = self.serve(OPTIONS)
        cases = sorted(Calls(self, server).all().items())
        order = chance.sample(cases, len(cases))
        rounds = self.rounds or len(cases)
        bad = []
        for r in range(rounds):
            some = chance.sample(cases, chance.randrange(4)) + [order[r % len(order)]]
            checks = [(path, case("k%d-%d" % (r, i))) for i, (path, case) in enumerate(some)]
            server.kill()
            server.start()
            for path, check in checks:
                try:
                    check()
                except AssertionError as e:
                    bad.append("round %d (seed %d), %s after %s: %s" % (
                        r, self.seed, path, " ".join(p for p, _ in some), e))
        self.assertEqual(bad, [], "\n".join(bad))
        print("%d rounds, %d routes, all acknowledged effects kept, %.0f s" % (
            rounds, len(cases), time.monotonic() - began))


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=0)
    parser.add_argument("--seed", type=int, default=srv.SEED)
    known, rest = parser.parse_known_args()
    KillRoutes.rounds, KillRoutes.seed = known.rounds, known.seed
    print("seed %d" % KillRoutes.seed)
    unittest.main(argv=sys.argv[:1] + rest, verbosity=1)
