#!/usr/bin/env python3
"""The description of the API is true: each example of /docs is sent to a server and gets what is shown.

usage: python3 test/api/test_docs.py        (build/wkim-server; WKIM_SERVER: another one)

A route without purpose, example or a meaning for each of its names fails, and so does a name in a real
answer that the description does not have.
"""
import base64
import json
import re
import unittest
import urllib.parse

import file_store
import server as srv
import wkproto
from receiver import Endpoint, Receiver

GROUP = {"channel_id": "room", "channel_type": 2}
TEAM = {"channel_id": "team", "channel_type": 12}
HELLO = base64.b64encode(b'{"type":1,"content":"hello"}').decode()
KINDS = {"string": str, "integer": int, "number": (int, float), "boolean": bool, "array": list, "object": dict,
         "null": type(None)}


def operations(spec):
    for path, methods in spec["paths"].items():
        for method, op in methods.items():
            yield path, method.upper(), op


def resolved(spec, node):
    while "$ref" in node:
        at = spec
        for part in node["$ref"].split("/")[1:]:
            at = at[part]
        node = at
    return node


def differences(spec, schema, value, where="answer"):
    """What in a value is not as the schema says."""
    schema = resolved(spec, schema)
    if "oneOf" in schema:                       # the closest one
        return min((differences(spec, one, value, where) for one in reversed(schema["oneOf"])), key=len)
    kind = schema.get("type")
    if kind is None:
        return []
    if not isinstance(value, KINDS[kind]) or (kind == "integer" and isinstance(value, bool)):
        return ["%s is %r, no %s" % (where, value, kind)]
    found = []
    if kind == "array":
        for i, item in enumerate(value):
            found += differences(spec, schema["items"], item, "%s[%d]" % (where, i))
    if kind == "object" and not schema.get("additionalProperties"):
        known = schema["properties"]
        found += ["%s has no %s" % (where, k) for k in schema["required"] if k not in value]
        found += ["%s.%s is not described" % (where, k) for k in value if k not in known]
        for key in value.keys() & known.keys():
            found += differences(spec, known[key], value[key], where + "." + key)
    return found


def names(schema, where):
    """(place, schema) of each member that has a name."""
    for key, member in schema.get("properties", {}).items():
        yield where + "." + key, member
        yield from names(member, where + "." + key)
    for inner in [schema.get("items"), *schema.get("oneOf", [])]:
        yield from names(inner, where) if inner else ()


def request(path, op):
    """(path with query, body) of the example."""
    query = {}
    for p in op["parameters"]:
        if "example" in p and p["in"] == "path":
            path = path.replace("{%s}" % p["name"], urllib.parse.quote(str(p["example"])))
        elif "example" in p:
            query[p["name"]] = p["example"]
    body = op["requestBody"]["content"]["application/json"]["example"] if "requestBody" in op else None
    return path, query, body


class Docs(srv.Running, unittest.TestCase):
    maxDiff = None

    def begin(self):
        self.hook = Receiver()
        self.hook.status = 500
        self.addCleanup(self.hook.close)
        self.server = self.serve({
            "mode": "debug", "api": {"debug": True, "metrics": True}, "auth": {"users": ["admin:pwd:*"]},
            "feed": {"on": True},
            "files": {"s3": {"publicUrl": "https://127.0.0.1:1", "bucket": "chat", "accessKey": "a", "secretKey": "s"}},
            "webhook": {"httpAddr": "http://127.0.0.1:%d/hook" % self.hook.port, "focusEvents": ["msg.notify"],
                        "msgNotifyEventPushInterval": "20ms", "msgNotifyEventRetryMaxCount": 1},
            "search": {"on": True}})
        self.spec = self.ok("GET", "/docs/openapi.json")
        self.clients = [wkproto.login(self.server.tcp, uid, flag=1) for uid in ("alice", "bob")]
        for client in self.clients:
            self.addCleanup(client.close)
        self.people()
        self.assertTrue(srv.eventually(self.letter))
        account = self.ok("POST", "/manager/login", {"username": "admin", "password": "pwd"})
        self.account = {"Authorization": "Bearer " + account["token"]}

    def ok(self, method, path, body=None):
        status, answer = self.server.call(method, path, body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def letter(self):
        letters = self.ok("GET", "/manager/v1/webhooks/dead")["items"]
        self.assertTrue(letters)
        return letters

    def send(self, number, **more):
        self.ok("POST", "/message/send", {"from_uid": "alice", **GROUP, "client_msg_no": number, "payload": HELLO, **more})

    def people(self):
        """What the examples speak of; again before each, since some of them change it."""
        for channel in ("room", "old-room"):
            self.ok("POST", "/channel", {**GROUP, "channel_id": channel, "subscribers": ["alice", "bob", "carol"]})
        self.ok("POST", "/channel", {**TEAM, "member_specs": [{"uid": "coder", "role": "agent"}]})
        self.ok("POST", "/channel/blacklist_set", {**GROUP, "uids": ["mallory"]})
        self.ok("POST", "/channel/whitelist_set", {**GROUP, "uids": ["alice", "bob"]})
        self.ok("POST", "/user/systemuids_add", {"uids": ["support"]})
        self.ok("POST", "/user/update_plugin_no", {"uid": "robot", "plugin_no": "wk.plugin.ai"})
        self.send("hello-1")
        self.send("mistake-1")
        self.send("command-1", header={"sync_once": 1})
        self.send("old-1", channel_id="old-room")
        for number, kind in (("answer-1", "stream.snapshot"), ("answer-2", "stream.close")):
            self.send(number, is_stream=1)
            self.ok("POST", "/message/event", {**GROUP, "client_msg_no": number, "event_id": "e0", "event_type": kind,
                                               "payload": {"kind": "text", "text": "Hello"}})

    def example(self, path, method, op, body=None, without=None):
        where, query, whole = request(path, op)
        if isinstance(whole, dict) and isinstance(whole.get("message_id"), str):    # no example can know an id
            sent = self.ok("POST", "/message/send", {"from_uid": "alice", **GROUP, "payload": HELLO})
            whole = {**whole, "message_id": str(sent["data"]["message_id"])}
        if path.startswith("/group/") and "channel_id" in whole:
            made = self.ok("POST", "/group/create", {"login_uid": "alice", "uids": ["bob", "carol"]})
            whole = {**whole, "channel_id": made["channel_id"]}
            if "code" in whole:
                whole |= self.ok("POST", "/group/invite", {"channel_id": made["channel_id"]})
        if path.startswith("/room/"):
            self.ok("POST", "/channel", {"channel_id": "stage", "channel_type": 9, "open": 1})
            self.addCleanup(wkproto.login(self.server.tcp, "viewer", flag=0).close)
        if path == "/feed/ack":    # nor a cursor of this cluster
            [page] = self.ok("POST", "/feed/read", {"cursors": [{"slot": whole["slot"], "cursor": ""}]})["slots"]
            whole = {**whole, "cursor": page["cursor"]}
        if path == "/cluster/backup/stream":
            status, opened = self.server.call(method, where)
            self.stream = {"stream_id": opened["stream_id"]}
            return status, opened
        if body is None and path == "/cluster/backup/stream/files":   # It needs a stream with files that was read to its end.
            self.ok("POST", "/cluster/backup/stream/close", self.stream)
            self.stream, offset = {"stream_id": self.ok("POST", "/cluster/backup/stream?files=1")["stream_id"]}, 0
            while chunk := file_store.fetch(self.server.base + "/cluster/backup/stream/read", "POST",
                                            json.dumps({**self.stream, "offset": offset}), {"token": self.server.token}).body:
                offset += len(chunk)
        if body is None and path.startswith("/cluster/backup/stream/"):
            whole = {**whole, **self.stream}
        if body is None and path in ("/file/delete", "/manager/v1/file/delete"):
            upload = {"login_uid": "alice", "channel_id": "bob", "channel_type": 1, "size": 1, "content_type": "a/b"}
            whole = {"file_id": self.server.post("/file/upload", upload)[1]["file_id"]}
        if without:
            query = {k: v for k, v in query.items() if k != without}
        return self.server.call(method, where + "?" + urllib.parse.urlencode(query), whole if body is None else body,
                                headers=self.account if "account" in str(op["security"]) else None)

    def test_every_route_is_described(self):
        self.begin()
        shown = {(re.sub(r"\{(\w+)\}", "*", path), method) for path, method, _ in operations(self.spec)}
        for side, method, path in srv.routes():
            if side == "API":
                self.assertIn((re.sub(r":\w+", "*", path), "GET" if method == "ANY" else method), shown)
        missing = []
        for path, method, op in operations(self.spec):
            at = "%s %s" % (method, path)
            self.assertEqual(re.findall(r"{(\w+)}", path), [p["name"] for p in op["parameters"] if p["in"] == "path"], at)
            places = [(at, op)] + [(at + " ?" + p["name"], p) for p in op["parameters"]]
            for part in [op.get("requestBody", {}), *op["responses"].values()]:
                for content in resolved(self.spec, part).get("content", {}).values():
                    places += names(content["schema"], at)
            missing += [w for w, p in places if not p.get("description") or not p.get("x-description-zh")]
        for name, schema in self.spec["components"]["schemas"].items():
            missing += [w for w, p in names(schema, name) if not p.get("description")]
        self.assertEqual(sorted(set(missing)), [])

    def test_every_parameter_that_is_read_is_described(self):
        self.begin()
        code = "".join(p.read_text() for p in (srv.ROOT / "lib" / "http" / "api").glob("*.c"))
        shown = {p["name"] for _, _, op in operations(self.spec) for p in op["parameters"]}
        self.assertEqual(set(re.findall(r'wk_req_query\w*\(r, "(\w+)"', code)) - shown, set())

    def test_every_example_gets_the_answer_that_is_shown(self):
        self.begin()
        wrong = []
        for path, method, op in operations(self.spec):
            with self.subTest(method + " " + path):
                self.people()
                status, answer = self.example(path, method, op)
                self.assertEqual(str(status), next(iter(op["responses"])), answer)
                content = next(iter(op["responses"].values())).get("content", {})
                shown = content.get("application/json")
                if shown:
                    self.assertEqual(differences(self.spec, shown["schema"], answer), [], json.dumps(answer))
                    self.assertEqual(bool(answer), bool(shown["example"]), "an example with nothing in it")
                else:
                    self.assertIsInstance(answer, str)

    def test_not_found_with_status_200_fits_the_schema(self):
        self.server = self.serve({"mode": "debug"})
        spec, missing = self.ok("GET", "/docs/openapi.json"), []
        for path, method, op in operations(spec):
            if '{"status":404}' in op["description"]:
                _, query, body = request(path, op)
                answer = self.ok(method, path + "?" + urllib.parse.urlencode({**query, "enforce": "false"}),
                                 body and {**body, "enforce": False})
                schema = op["responses"]["200"]["content"]["application/json"]["schema"]
                self.assertEqual(differences(spec, schema, answer), [], path)
                missing.append(answer)
        self.assertEqual(missing, [{"status": 404}] * 4)

    def test_both_forms_of_a_sync_fit_the_schema(self):
        self.begin()
        for spec in self.spec, self.ok("GET", "/docs/client.json"):
            schema = spec["paths"]["/conversation/sync"]["post"]["responses"]["200"]["content"]["application/json"]["schema"]
            for partial in False, True:
                answer = self.ok("POST", "/conversation/sync", {"uid": "bob", "msg_count": 1, "allow_partial": partial})
                self.assertTrue(answer["conversations"] if partial else answer)
                self.assertEqual(differences(spec, schema, answer), [])

    def test_pages_and_refusals_are_described(self):
        self.begin()
        for path in "/channel/blacklist", "/channel/whitelist":
            schema = self.spec["paths"][path]["get"]["responses"]["200"]["content"]["application/json"]["schema"]
            self.assertEqual(differences(self.spec, schema, self.ok("GET", path + "?channel_id=room&channel_type=2&limit=1")), [])
        for path, method, op in operations(self.spec):
            body = request(path, op)[2]
            if isinstance(body, dict) and "channel_id" in body:
                with self.subTest(path):
                    status, _ = self.example(path, method, op, {**body, "login_uid": "stranger", "enforce": True})
                    self.assertTrue(str(status) in op["responses"], status)

    def test_what_is_required_is_required(self):
        self.begin()
        for path, method, op in operations(self.spec):
            if next(iter(op["responses"])) != "200":
                continue
            _, query, body = request(path, op)
            content = op.get("requestBody", {}).get("content", {}).get("application/json", {})
            for name in content.get("schema", {}).get("required", []):
                with self.subTest(path, name=name):
                    self.assertIn(name, body)
                    status, answer = self.example(path, method, op, {k: v for k, v in body.items() if k != name})
                    self.assertEqual(status, 400, answer)
                    self.assertEqual(differences(self.spec, {"$ref": "#/components/schemas/Problem"}, answer), [])
            for name in [p["name"] for p in op["parameters"] if p.get("required") and p["in"] == "query"]:
                with self.subTest(path, name=name):
                    self.assertEqual(self.example(path, method, op, without=name)[0], 400)

    def test_webhooks_have_the_bodies_that_are_described(self):
        got = {}

        def respond(path, _, body):
            got[path.partition("event=")[2]] = json.loads(body)
            return 200, {}, b'{"allow":true}'

        hook = Endpoint(respond)
        self.addCleanup(hook.close)
        self.server = self.serve({"mode": "debug", "push": {"httpAddr": hook.url, "badge": True}, "webhook": {
            "focusEvents": ["msg.notify", "msg.offline", "user.onlinestatus", "group.change", "msg.report", "msg.stream", "msg.unread",
                            "user.session.status", "agent.loop_limit"],
            "unreadAfter": "1s",
            "httpAddr": hook.url, "before_send": {"enabled": True, "http_addr": hook.url, "timeout": "30s"}}})
        spec = self.ok("GET", "/docs/openapi.json")
        self.addCleanup(wkproto.login(self.server.tcp, "alice").close)
        self.ok("POST", "/channel", {**GROUP, "subscribers": ["alice", "bob"]})
        self.ok("POST", "/push/register", {"uid": "bob", "device_id": "phone", "provider": "own", "token": "t"})
        self.send("hello-1", header={"red_dot": 1})
        message_id = self.ok("POST", "/message", {**GROUP, "client_msg_no": "hello-1"})["message_idstr"]
        self.ok("POST", "/message/report", {**GROUP, "login_uid": "bob", "message_id": message_id})
        self.ok("POST", "/group/create", {"login_uid": "alice", "uids": ["bob"]})
        self.ok("POST", "/channel", {**TEAM, "member_specs": [{"uid": "coder", "role": "agent"}]})
        self.server.post("/message/send", {**TEAM, "from_uid": "coder", "payload": HELLO, "agent_routing": {"hop_depth": 17}})
        self.send("answer-1", is_stream=1)
        self.ok("POST", "/message/event", {**GROUP, "client_msg_no": "answer-1", "event_id": "1", "event_type": "stream.finish",
                                           "payload": {"snapshot": {"kind": "text", "text": "hello"}}})
        srv.eventually(lambda: self.assertEqual(set(got), set(spec["webhooks"])))
        for event, body in got.items():
            schema = spec["webhooks"][event]["post"]["requestBody"]["content"]["application/json"]["schema"]
            self.assertEqual(differences(spec, schema, body, event), [])
            self.assertEqual([where for where, member in names(schema, event) if "description" not in member], [])

    def test_generators_learn_the_size_of_numbers_and_which_texts_are_bytes(self):
        self.server, nodes = self.serve({"mode": "debug"}), []
        json.loads(json.dumps(self.ok("GET", "/docs/openapi.json")), object_hook=lambda o: nodes.append(o) or o)
        self.assertEqual({n.get("format") for n in nodes if n.get("type") == "integer" and n.get("maximum") != 255}, {"int64"})
        for name, kind in ("payload", "byte"), ("cursor", None):
            members = [n["properties"][name] for n in nodes if name in n.get("properties", ())]
            self.assertEqual({m.get("format") for m in members if m.get("type") == "string"}, {kind})

    def test_a_browser_opens_it_although_a_token_is_set(self):
        paths = ("/docs", "/docs/openapi.json")
        open_to_all = srv.Server({"mode": "debug", "managerToken": "secret"}, token="secret").start()
        self.addCleanup(open_to_all.close)
        for path in paths:
            self.assertEqual(open_to_all.call("GET", path, headers={"token": ""})[0], 200)
        self.assertEqual(open_to_all.call("GET", "/varz", headers={"token": ""})[0], 401)
        release = self.serve({"mode": "release"})
        self.assertEqual([release.call("GET", path)[0] for path in paths], [403, 403])


if __name__ == "__main__":
    unittest.main()
