"""Callers of the client API, and the access table that is generated from its routes."""
import http.client
import json
import re
import time
import urllib.parse

import server as srv
from access import SEARCH, text
from fields import taken
from test_jwt import SECRET, sign
from updates import ROOM, User, b64, edit

# Nothing listens there.  A node contacts its bucket, so this must not be another host, and an erasure must not delete there.
FILES = {"s3": {"publicUrl": "https://127.0.0.1:1", "bucket": "chat", "accessKey": "key", "secretKey": "secret"}, "deleteAfter": 0}
OPTIONS = {"managerToken": "manager", "tokenAuthOn": True, "search": {"on": True}, "cluster": {"slotCount": 4}, "files": FILES,
           "message": {"revokeWindow": "1h"}, "clientApi": {"requestsPerSecond": 0, "streams": True}}
ROUTES = [(method, path) for side, method, path in srv.routes() if side == "CLIENT"]
# test_self_service.py has the table of these, and check_routes that of all others.
SELF_SERVICE = [route for route in ROUTES if route[1].startswith(("/profile", "/user/", "/group/", "/message/report"))]
# test_rooms.py and test_room_moderation.py have those for rooms alone, and test_pins.py that of pins.
CHAT = [route for route in ROUTES
        if route not in SELF_SERVICE and not route[1].startswith(("/room/", "/messages/retention", "/message/pin"))]
PRIVATE = text("plan hush")


def open_port(node):
    """Takes effect at the next start."""
    [node.ports["client"]] = srv.free_ports(1)
    (node.root / "jwt").write_text(SECRET)
    node.options = srv.merged(node.options, {"clientApi": {"addr": f"127.0.0.1:{node.ports['client']}"},
                                             "clientJwt": {"keys": [f"k:HS256:{node.root}/jwt"]}})
    node.write_config()


def serve(test, options=None, **more):
    """A started server or cluster with a client port on each node."""
    server = test.serve(srv.merged(OPTIONS, options or {}), start=False, token="manager", **more)
    for node in getattr(server, "nodes", [server]):
        open_port(node)
    return server.start()


class Caller:
    """A user with a new stored token, unless one is given."""

    def __init__(self, server, uid, token=None, flag=1, **stored):
        self.server, self.uid, self.token, self.flag = server, uid, token, flag
        if token is None:
            self.token = "t-" + b64(uid)
            assert server.post("/user/token", {"uid": uid, "token": self.token, "device_flag": flag, **stored})[0] == 200

    def call(self, path, body=None, method="POST", headers=None):
        head = {"X-WK-Uid": urllib.parse.quote(self.uid), "X-WK-Device-Flag": str(self.flag), **(headers or {})}
        if self.token:
            head["Authorization"] = "Bearer " + self.token
        if method == "GET":
            path, body = path + "?" + urllib.parse.urlencode(body or {}), None
        connection = http.client.HTTPConnection("127.0.0.1", self.server.ports["client"], timeout=60)
        try:
            connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, head)
            response = connection.getresponse()
            self.headers, self.raw = response.headers, response.read()
        finally:
            connection.close()
        answer = json.loads(self.raw or "null")
        assert response.status < 400 or (sorted(answer.keys() - {"reason", "field"}), answer["status"]) == (["code", "msg", "status"], response.status)
        return response.status, answer

    def ok(self, path, method="POST", **body):
        status, answer = self.call(path, body, method)
        assert status == 200, (path, answer)
        return answer

    def refusal(self, path, method="POST", **body):
        status, answer = self.call(path, body, method)
        return status, answer["code"] if status >= 400 else answer


class Scene:
    """A group and a direct chat of insider's, with everything that a route could reveal or change."""

    def __init__(self, server):
        self.server, self.insider = server, Caller(server, "insider")
        self.group, self.direct = User(server, "insider"), User(server, "insider", channel_id="friend", channel_type=1)
        self.group.ok("/channel", subscribers=["insider", "member", "removed", "denied"])
        self.group.ok("/message/send", payload=b64("early"), header={"sync_once": 1})
        self.group.send(text("early"))
        self.group.ok("/channel/subscriber_remove", subscribers=["removed"])
        self.group.ok("/channel/blacklist_add", uids=["denied"])
        self.things = {user.channel["channel_type"]: self.fill(user) for user in (self.group, self.direct)}
        srv.wait_for(lambda: self.insider.ok(SEARCH, payload={"content": "hush"})["total"] >= 2)

    def fill(self, user):
        cursor = user.page()["next_update_cursor"]
        user.send(PRIVATE, client_msg_no="stream", is_stream=1)
        user.ok("/message/event", from_uid="insider", client_msg_no="stream", event_id="1", event_type="stream.snapshot",
                payload={"kind": "text", "text": "hush"})
        message = user.send(PRIVATE, header={"red_dot": 1})
        user.send(PRIVATE, header={"sync_once": 1})
        user.send(PRIVATE, thread_root_message_id=message)
        user.ok("/message/reaction", message_id=message, emoji="+1", on=True)
        user.ok("/channel/read", message_seq="1")
        file = user.ok("/file/upload", size=1, content_type="a/b")["file_id"]
        user.send(text(file))
        return message, cursor, file

    def body(self, path, channel):
        """The fields that this route takes."""
        own = {"device_id": "lost"} if path == "/device/quit" else {}   # Only the client port has this route.
        return {**taken(path, self.body_of_all(path, channel), by_client=True), **own}

    def body_of_all(self, path, channel):
        message, cursor, file = self.things[channel["channel_type"]]
        if path == SEARCH:
            return {"payload": {"content": "plan"}}
        body = {**channel, **edit(message, text("changed")), "channels": [channel], "items": [channel], "msg_count": 9,
                "message_seqs": [1, 2, 3], "client_msg_no": "stream", "from_uid": "insider", "include_private": 1,
                "message_seq": 2, "last_message_seq": 2, "update_cursor": cursor, "include": ["reactions"],
                "emoji": "+1", "on": True, "unread": 3, "pinned": True, "size": 1, "content_type": "a/b",
                "file_ids": [file], "device_id": "phone", "provider": "fcm", "token": "abc", "enforce": False,
                "root_message_ids": [message], "include_last_reply": 1}
        if path == "/channel/messageupdates":
            return {**body, "include": ["reactions", "reads"]}
        if path == "/message/event":
            return {**body, "message_id": 0, "event_id": "2", "event_type": "stream.close"}
        return {**body, "payload": None} if path == "/message/revoke" else body

    def state(self):
        return [[user.history(include=["reactions"]), user.ok("/channel/reads")] for user in (self.group, self.direct)] + [
            self.insider.ok("/conversation/list")["conversations"], self.insider.ok("/message/sync")]


def reveals(answer):
    return bool(re.search(f'hush|"insider"|Signature|{re.escape(b64(PRIVATE))}', json.dumps(answer)))


def without_credentials(server):
    callers = {"expired token": Caller(server, "insider", flag=0, expire=1),
               "revoked token": Caller(server, "insider", flag=2),
               "revoked JWT": Caller(server, "insider", sign(sub="insider"), flag=2),
               "expired JWT": Caller(server, "insider", sign(sub="insider", iat=1000, exp=int(time.time()) - 120)),
               "JWT of another user": Caller(server, "insider", sign(sub="member")),
               "token of another user": Caller(server, "insider", Caller(server, "member").token),
               "token of another device": Caller(server, "insider", Caller(server, "insider").token, flag=7),
               "no token": Caller(server, "insider", ""), "no uid": Caller(server, "", "manager"),
               "visitor": Caller(server, "guest___vstr", "any"), "manager": Caller(server, "____manager", "manager"),
               "system": Caller(server, "____system", sign(sub="____system"))}
    for name in "revoked token", "revoked JWT":
        callers[name].ok("/route", "GET")
    assert server.post("/user/device_quit", {"uid": "insider", "device_flag": 2})[0] == 200
    srv.wait_for(lambda: callers["expired token"].call("/route", method="GET")[0] == 401)
    return callers


def check_revocations(test, server, scene):
    """A node that has accepted a token lets work begin beside its next check.  Each route is the first call after
    a revocation of its own, on a node that has accepted the token and, in a cluster, did not revoke it."""
    nodes = getattr(server, "nodes", [server])
    for i, (method, path) in enumerate(ROUTES):
        flag, revoking, asked = 10 + i, nodes[i % len(nodes)], nodes[(i + 1) % len(nodes)]
        callers = Caller(asked, "insider", flag=flag), Caller(asked, "insider", sign(sub="insider", device_flag=flag), flag)
        for caller in callers:
            caller.ok("/channel/messagesync", **ROOM)
        test.assertEqual(revoking.post("/user/device_quit", {"uid": "insider", "device_flag": flag})[0], 200)
        for caller in callers:
            status, answer = caller.call(path, {**scene.body(path, ROOM), "emoji": "new", "message_seq": 99}, method)
            test.assertEqual((status, answer["code"]), (401, "unauthorized"), path)
            test.assertIsNone(caller.headers["X-WK-Content-Epoch"], path)


def check_routes(test, server):
    scene = Scene(server)
    before = scene.state()
    check_revocations(test, server, scene)
    for name, caller in without_credentials(server).items():
        for method, path in ROUTES:
            test.assertEqual(caller.call(path, scene.body(path, ROOM), method)[0], 401, (name, path))
    member = Caller(server, "member")
    for path in (path for method, path in ROUTES if method == "POST"):
        for field in "uid", "login_uid", "UID":
            test.assertEqual(member.call(path, {**scene.body(path, ROOM), field: "insider"})[0], 403, (field, path))
    for path in "/message/update", "/message/revoke", "/message/event":
        test.assertEqual(member.refusal(path, **scene.body(path, ROOM)), (403, "not_author"))
    channels = [ROOM, {**ROOM, "channel_id": "room____cmd"},
                *({"channel_id": pair, "channel_type": 1} for pair in ("insider@friend", "friend@insider"))]
    for caller in (Caller(server, uid) for uid in ("stranger", "removed", "denied")):
        for channel in [*channels, ROOM]:  # The second pass would see what the writes have opened.
            for method, path in CHAT:
                status, answer = caller.call(path, scene.body(path, channel), method)
                test.assertIn(status, (200, 400, 403, 422), (caller.uid, path, channel, answer))
                test.assertFalse(reveals(answer), (caller.uid, path, channel, answer))
        test.assertEqual(caller.ok("/conversations/unread")["total"], 0)
    test.assertEqual(scene.state(), before)
    # The same requests work for their owner, so the refusals were not for their form.
    last = ["/message/update", "/message/revoke", "/conversations/clear", "/conversations/delete"]
    for method, path in [route for route in CHAT if route[1] not in last] + [("POST", path) for path in last]:
        answer = scene.insider.ok(path, method, **scene.body(path, ROOM))
        if path not in ("/route", "/conversations/unread", "/device/list", *last) and answer != {"status": 200}:
            test.assertTrue(reveals(answer), (path, answer))
