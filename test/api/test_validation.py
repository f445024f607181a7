"""The server never says yes to what it has not understood.

Mistakes takes its cases from the descriptions that the server makes of its table of routes, so a new route or field is tried without
a row here.  test_docs.py and test_manager_docs.py show that no route lacks a description, and that each example works.
"""
import copy
import http.client
import json
import re
import unittest
import urllib.parse

import client_api
import server as srv
import wkproto
from manager import ACCOUNTS, Manager
from test_docs import operations, request

GROUP = {"channel_id": "team", "channel_type": 2}
QUICK = {"storage": {"sync": False}, "cluster": {"slotCount": 2}}
OMISSION = re.compile(r"left out|leaves it out|omitted|without|default|empty:|with neither", re.IGNORECASE)
# These sentences of a route's description hold for each of its optional fields.
ALL_OMISSIONS = re.compile(r"An omitted flag stays|Fields that are left out keep|Each limit: -1 or omitted")
# These pass a request on, or refuse every request.
OPAQUE = re.compile(r"/rpc/.*|/(plugins|cluster)/\{path\}|/cluster/channels/.*/(start|stop|migrate)")
DROP = object()


def places(schema, example, path=()):
    """Yields the path and the schema of each field that can be reached in the example, and whether the example has it."""
    for name, field in schema.get("properties", {}).items():
        yield (*path, name), field, name in example
        inner = field.get("items", field)
        if "properties" in inner and "items" in field:
            yield from places(inner, example.get(name, [{}])[0], (*path, name, 0))
        elif "properties" in inner:
            yield from places(inner, example.get(name, {}), (*path, name))


def changed(example, path, value, name=None):
    """Returns the example with this value at the path, or under another name."""
    whole = at = copy.deepcopy(example)
    for step, after in zip(path, path[1:], strict=False):
        at = at[step] if step == 0 else at.setdefault(step, [{}] if after == 0 else {})
    old = at.pop(path[-1], 1)
    if value is not DROP or name:
        at[name or path[-1]] = old if name else value
    return whole


def written(path):
    return "".join("[0]" if step == 0 else "." + step for step in path)[1:]


def misspellings(name, has_loose_names=False):
    camel = re.sub(r"_(\w)", lambda letter: letter[1].upper(), name)
    return ([camel] if camel != name and not has_loose_names else []) + [name + name[-1]] + ([name[:-2] + name[-1], name[1::-1] + name[2:]] if len(name) > 5 else [])


def wrong_values(field):
    return {"string": [True, {"a": 1}], "integer": ["x", True, -1.5], "boolean": ["true", 1], "array": ["x", [None], [True]],
            "object": ["x", []], None: []}[field.get("type")]


class Mistakes(srv.Running, unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.server = client_api.serve(self, {**QUICK, **ACCOUNTS, "mode": "debug", "api": {"debug": True}, "feed": {"on": True}})
        self.account, self.faults = Manager([self.server], "admin").headers, []

    def expect(self, holds, *case):
        if not holds:
            self.faults.append(" ".join(map(str, case))[:400])

    def expect_refusal(self, answer, field, *case, naming=""):
        status, body = answer
        is_ours = status == 400 and isinstance(body, dict) and body["code"] == "invalid_request" and body["msg"].isascii()
        self.expect(is_ours and body.get("field") == field and field in body["msg"] and naming in body["msg"], *case, answer)

    def expect_omission(self, answer, name, op, field, *case):
        """The request is refused for the missing field, or the description says what its absence means."""
        if answer[0] == 400 and name in answer[1]["msg"]:
            return
        sentences = [one for one in re.split(r"(?<=\.) ", op["description"]) if name in one or ALL_OMISSIONS.search(one)]
        self.expect(OMISSION.search(" ".join([field.get("description", ""), *sentences])), *case, "has no documented meaning")

    def try_body(self, send, path, op, example):
        schema = op["requestBody"]["content"]["application/json"]["schema"]
        if schema["type"] == "array":
            for wrong in None, {}, [None], [1], [""]:
                self.expect_refusal(send(wrong), "body", path, wrong)
            return
        self.expect_refusal(send({**example, "zzzzzz": None}), "zzzzzz", path)
        for place, field, is_in_example in places(schema, example):
            name = place[-1]
            for wrong in wrong_values(field):
                self.expect_refusal(send(changed(example, place, wrong)), written(place), path, place, wrong)
            for typo in set(misspellings(name, "search" in path)) - schema["properties"].keys():
                answer = send(changed(example, place, DROP, typo))
                self.expect_refusal(answer, written((*place[:-1], typo)), path, place, typo, naming=name)
            if name == "login_uid" and len(place) == 1:
                for nobody in None, "", " ":
                    self.expect_refusal(send(changed(example, place, nobody)), name, path, place, nobody)
            if is_in_example:
                for absent in DROP, None:
                    self.expect_omission(send(changed(example, place, absent)), name, op, field, path, place)

    def try_query(self, send, path, op, example):
        parameters = {p["name"]: p for p in op["parameters"] if p["in"] == "query"}
        for name, p in parameters.items():
            value, rest = example.get(name) or p["schema"].get("examples", [""])[0], {k: v for k, v in example.items() if k != name}
            for typo in {name.upper(), *(misspellings(name) if len(name) > 4 else [])} - parameters.keys():
                self.expect_refusal(send({**rest, typo: value}), typo, path, typo, naming=name)
            if p["schema"]["type"] == "integer" or value in ("true", "false"):
                self.expect_refusal(send({**rest, name: "x"}), name, path, name, "x")
            if name == "login_uid":
                self.expect_refusal(send({**rest, name: ""}), name, path, name, "empty")
            if example.get(name):
                for query in rest, {**rest, name: ""}:
                    self.expect_omission(send(query), name, op, p, path, name)

    def try_routes(self, spec, port, headers):
        connection = http.client.HTTPConnection(self.server.host, self.server.ports[port], timeout=60)
        self.addCleanup(connection.close)
        headers = {**self.server.headers, **headers, "Content-Type": "application/json"}
        for path, method, op in operations(spec):
            where, query, body = request(path, op)
            if OPAQUE.fullmatch(path) or (not op["security"] and method == "GET"):
                continue

            def send(query, body, method=method, where=where):
                connection.request(method, where + "?" + urllib.parse.urlencode(query), json.dumps(body) if method == "POST" else None, headers)
                response = connection.getresponse()
                text = response.read()
                return response.status, json.loads(text) if response.status >= 400 else None

            if body is not None:
                self.try_body(lambda wrong, query=query, send=send: send(query, wrong), path, op, body)
            elif method == "POST":
                self.expect_refusal(send(query, {"force": 1}), "force", path)
            self.try_query(lambda wrong, body=body, send=send: send(wrong, body), path, op, query)
            if port != "client" and op["security"]:
                self.expect_refusal(send({**query, "loginUid": "eve"}, body), "loginUid", path, naming="login_uid")
        self.assertFalse(self.faults, "\n" + "\n".join(sorted(set(self.faults))))

    def test_the_back_ends_api(self):
        self.try_routes(self.server.call("GET", "/docs/openapi.json")[1], "http", self.account)

    def test_the_manager_api(self):
        self.try_routes(self.server.call("GET", "/docs/openapi.json", port="manager")[1], "manager", self.account)

    def test_the_client_api(self):
        headers = {"X-WK-Uid": "bob", "X-WK-Device-Flag": "1", "Authorization": "Bearer " + client_api.Caller(self.server, "bob").token}
        self.try_routes(self.server.call("GET", "/docs/client.json")[1], "client", headers)


class Rules(srv.Running, unittest.TestCase):
    """What the examples cannot show."""

    @classmethod
    def setUpClass(cls):
        cls.server = srv.Server(QUICK)
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    def ok(self, path, body=None, **more):
        status, answer = self.server.call("GET" if body is None and not more else "POST", path, body, **more)
        self.assertEqual(status, 200, answer)
        return answer

    def refused(self, text, path, body=None, **more):
        status, answer = self.server.call("GET" if body is None and not more else "POST", path, body, **more)
        self.assertEqual((status, answer["code"]), (400, "invalid_request"), answer)
        self.assertIn(text, answer["msg"])

    def test_a_list_is_replaced_only_by_a_list(self):
        for path, more, name, other, read in [
                ("/channel/blacklist_set", {}, "uids", "subscribers", "blacklist"),
                ("/channel/whitelist_set", {}, "uids", "subscribers", "whitelist"),
                ("/channel", {"reset": 1}, "subscribers", "uids", "subscribers"),
                ("/channel/subscriber_add", {"reset": 1}, "subscribers", "uids", "subscribers")]:
            def listed(read=read):
                return "eve" in json.dumps(self.ok(f"/channel/{read}?" + urllib.parse.urlencode(GROUP)))

            self.ok(path, {**GROUP, **more, name: ["eve"]})
            self.refused(f"did you mean {name}?", path, {**GROUP, **more, other: ["ben"]})
            for absent in {}, {name: None}:
                self.refused(name + " or member_specs" * bool(more) + " is required", path, {**GROUP, **more, **absent})
            self.assertTrue(listed())
            self.ok(path, {**GROUP, **more, name: []})
            self.assertFalse(listed())
        self.refused("channels[0].subscribers is required with reset", "/channel/batch", {"channels": [{**GROUP, "reset": 1}]})
        self.refused("subscribers must not be empty", "/channel/subscriber_add", {**GROUP, "subscribers": []})

    def test_a_stored_direct_message_names_its_sender(self):
        direct = {"channel_id": "ben", "channel_type": 1, "payload": "aGk="}
        for nobody in {}, {"from_uid": ""}, {"from_uid": None}:
            self.refused("from_uid is required", "/message/send", {**direct, **nobody})
        for meant in {"from_uid": "____system"}, {"header": {"no_persist": 1}}, {"header": {"sync_once": 1}}:
            self.ok("/message/send", {**direct, **meant})
        [stored] = self.ok("/channel/messagesync", {"login_uid": "ben", "channel_id": "____system", "channel_type": 1})["messages"]
        self.assertEqual((stored["from_uid"], stored["header"]["red_dot"]), ("", 0))

    def test_a_generated_client_may_write_null_for_all_that_is_unset(self):
        send = {**GROUP, "from_uid": "shop", "payload": "aGk=", "enforce": None, "header": None, "subscribers": None}
        self.ok("/message/send", {**send, "login_uid": None})
        self.ok("/channel", {**GROUP, "member_specs": None})
        self.refused("login_uid must name the acting user", "/message/send", {**send, "login_uid": ""})

    def test_a_value_that_would_have_no_effect_is_refused(self):
        self.refused("ban must be the number 0 or 1, not true", "/channel/info", {**GROUP, "ban": True})
        self.refused("ban must be the number 0 or 1, not 2", "/channel/info", {**GROUP, "ban": 2})
        self.refused("slow_mode is only for", "/channel/info", {**GROUP, "slow_mode": 5})
        self.refused("device_flag must be", "/user/device_quit", {"uid": "ann", "device_flag": 256})
        self.refused("include[0] must be one of: reactions,", "/channel/messagesync", {**GROUP, "login_uid": "a", "include": ["reaction"]})
        self.refused("did you mean expire?", "/user/token", {"uid": "ann", "token": "t", "expires_in": 1})

    def test_nothing_in_the_text_of_a_body_is_dropped(self):
        for text, raw in [("duplicate object key", b'{"uid":"a","uid":"b"}'), ("uid is given twice", b'{"uid":"a","UID":"b"}'),
                          ("end of file expected", b'{"uid":"a"}{"uid":"b"}'), ("line 1, column 12", b'{"uid":"a",}'),
                          ("body must be an object, not null", b"null"), ("uid is required", b"")]:
            self.refused(text, "/user/device_quit", raw=raw)
        self.ok("/channel/info", {"Channel_ID": "cased", "Channel_Type": 2, "Ban": 1})
        self.ok("/channel/info", {"Channel_ID": "cased", "Channel_Type": 2, "Ban": 0})
        self.assertEqual(self.ok("/channel/info?channel_id=cased&channel_type=2")["ban"], 0)

    def test_a_query_may_have_what_proxies_add(self):
        query = "/channel/max_message_seq?channel_id=a&channel_type=2"
        self.ok(query + "&_=17&ts=1&utm_source=x&channel_id=a&%zz=1")
        self.refused("channel_id is given twice", query + "&channel_id=b")
        self.refused("login_uid must be percent-encoded", query + "&login_uid=100%")
        self.refused("wait belongs in the body", "/message/send?wait=1", {**GROUP, "payload": "aGk="})
        self.refused("enforce: this route takes no login_uid", "/channel/subscribers?channel_id=a&channel_type=2&uid=eve&enforce=true")

    def test_an_id_has_blanks_at_its_ends_only_if_it_exists(self):
        old = self.serve({**QUICK, "compat": ["wukongim2"]})
        for path, body in [("/channel", {"channel_id": "old ", "channel_type": 2, "subscribers": [" member"]}),
                           ("/channel/blacklist_add", {**GROUP, "uids": ["banned "]}), ("/user/token", {"uid": "user\n", "token": "t"})]:
            self.assertEqual(old.post(path, body)[0], 200)
        old.stop()
        del old.options["compat"]
        old.write_config()
        self.server = old.start()
        self.refused('uid has blanks at an end of "new "', "/user/token", {"uid": "new ", "token": "t"})
        self.refused("channel_id has blanks", "/channel", {**GROUP, "channel_id": " team"})
        self.refused("subscribers has blanks", "/channel", {**GROUP, "subscribers": ["user\n", "ann ", "ben"]})
        self.refused("channel_id has blanks", "/channel/info?channel_id=team+&channel_type=2")
        self.ok("/message/send", {"from_uid": " member", "channel_id": "user\n", "channel_type": 1, "payload": "aGk="})
        self.ok("/channel/blacklist_remove", {**GROUP, "uids": ["banned "]})
        self.ok("/channel/subscriber_remove", {"channel_id": "old ", "subscribers": [" member"]})
        self.assertEqual(self.ok("/channel/info?channel_id=old+&channel_type=2")["subscriber_count"], 0)

    def test_every_error_is_english_and_has_a_code(self):
        wkproto.login(self.server.tcp, "ann").close()
        self.ok("/channel/info", {"channel_id": "closed", "channel_type": 2, "ban": 1})
        for path, body, code in [
                ("/channel", {**GROUP, "channel_id": "a@b"}, "invalid_request"), ("/nowhere", {}, "not_found"),
                ("/user/token/batch", {"users": [{"uid": "a#", "token": "t"}]}, "invalid_request"),
                ("/manager/login", {"username": "a", "password": "b"}, "invalid_request"), ("/plugins/none/x", {}, "not_found"),
                ("/message/send", {"channel_id": "closed", "channel_type": 2, "payload": "aGk="}, "send_refused"),
                ("/channel", {**GROUP, "channel_id": "x" * 5000}, "too_large")]:
            answer = self.server.post(path, body)[1]
            self.assertEqual((answer["code"], json.dumps(answer, ensure_ascii=False).isascii()), (code, True), answer)


class Dialects(srv.Running, unittest.TestCase):
    def test_each_ignores_and_logs_what_wukongim_ignores_but_not_what_it_applies(self):
        for dialect in "wukongim2", "wukongim3":
            server = self.serve({**QUICK, "compat": [dialect]})
            for _ in range(2):
                self.assertEqual(server.post("/channel?channelId=1", {**GROUP, "sendBan": 1, "ban": 7, "member_specs": []})[0], 200)
                self.assertEqual(server.post("/group/create", {"name": "x", "tenant": 1})[0], 200)
            self.assertEqual(server.post("/channel/blacklist_set", GROUP)[0], 200)
            self.assertEqual(server.post("/channel/subscriber_add", GROUP)[1]["msg"], "订阅者不能为空！")
            for path, body, field in [("/channel/batch", {"channels": [{**GROUP, "member_specs": [{}]}]}, "channels[0].member_specs"),
                                      ("/group/disband", {"channel_id": "team", "loginUid": "eve"}, "loginUid"),
                                      ("/file/list", {**GROUP, "login_uid": None}, "login_uid")]:
                self.assertEqual(server.post(path, body)[1]["field"], field)
            self.assertEqual(server.post("/channel", {**GROUP, **{f"name{i}": 1 for i in range(500)}})[0], 200)
            server.stop()
            named = re.findall(r"http_field_ignored.*field=\W*(\w+)", (server.root / "out.log").read_text())
            self.assertEqual((named[:3], len(named)), (["sendBan", "tenant", "name0"], 100))


if __name__ == "__main__":
    unittest.main()
