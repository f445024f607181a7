#!/usr/bin/env python3
"""The manager port describes its routes, and they agree on paging and errors."""
import re
import unittest

import server as srv
import test_docs as docs
from manager import ACCOUNTS, Manager, send

# Their examples need a live connection, Prometheus, a webhook or a second node.
NEED_MORE = re.compile(r"/connections/kick|/prometheus|/webhooks|/nodes/|/slots/|/cluster/replicas")


class ManagerApi(srv.Running, unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.server = self.serve({"mode": "debug", "cluster": {"slotCount": 4}, **ACCOUNTS,
                                  "files": {"dir": "files", "publicUrl": "http://127.0.0.1"}})
        self.admin = Manager([self.server], "admin")

    def test_every_route_is_described_and_its_example_works(self):
        spec = self.admin.get("/docs/openapi.json")
        self.assertEqual(
            {(re.sub(r"\{\w+\}", "*", path), method) for path, method, _ in docs.operations(spec)},
            {(re.sub(r":\w+", "*", path), one) for side, method, path in srv.routes()
             for one in (("GET", "POST") if method == "ANY" else (method,))
             if side == "MANAGER" and not re.fullmatch(r"/|/web.*", path)})
        self.server.post("/channel", {**docs.GROUP, "subscribers": ["alice"]})
        self.server.post("/user/token", {"uid": "alice", "token": "secret"})
        sent = send(self.server, "alice", "room", "hello", client_msg_no="hello-1")
        for path, method, op in docs.operations(spec):
            with self.subTest(f"{method} {path}"):
                self.assertEqual([p for p in [op, *op["parameters"]] if not p.get("x-description-zh")], [])
                self.assertIn(op["tags"][0], [tag["name"] for tag in spec["tags"]])
                if path.startswith("/manager/v1/") and not NEED_MORE.search(path):
                    where, query, body = docs.request(path, op)
                    if body and "message_id" in body:
                        body["message_id"] = sent
                    if body and "file_id" in body:
                        upload = {**docs.GROUP, "login_uid": "alice", "size": 1, "content_type": "text/plain"}
                        body["file_id"] = self.server.post("/file/upload", upload)[1]["file_id"]
                    if path.endswith("/backups/verify"):
                        srv.eventually(lambda: self.assertNotIn("running", self.admin.get("backups")))
                    status, answer = self.admin.call(method, where, **(body or query))
                    shown, response = next(iter(op["responses"].items()))
                    content = response["content"]["application/json"]
                    self.assertEqual(str(status), shown, answer)
                    self.assertEqual(docs.differences(spec, content["schema"], answer), [])
                    if content["schema"].get("additionalProperties"):
                        self.assertLessEqual(content["example"].keys(), answer.keys())

    def test_a_transcript_needs_the_grant_for_payloads(self):
        pair = {"channel_id": "ann@ben", "channel_type": 1}
        first, _, _ = (send(self.server, "ann", "ben", text, kind=1) for text in "abc")
        self.admin.post("message/recall", **pair, message_id=first)
        self.admin.post("message/delete", **pair, message_seqs=[2])
        self.assertEqual(self.admin.call("POST", "message/recall", **pair, message_id="7")[0], 404)
        kept, recalled = self.admin.get("messages", **pair, reveal=1)["items"]
        self.assertEqual((kept["payload"], recalled["revoker"]), ("Yw==", "____system"))
        reader = Manager([self.server], "reader")
        self.assertEqual(reader.call("GET", "messages", **pair, reveal=1)[0], 403)
        self.assertNotIn("payload", reader.get("messages", **pair)["items"][0])

    def test_all_lists_take_the_same_limits(self):
        for path in ("users", "channels", "connections", "logs", "audit"):
            for limit in (0, 5, 5000):
                self.assertIn("items", self.admin.get(path, limit=limit))

    def test_errors_have_both_released_forms(self):
        for (status, answer), code in [
            (self.admin.call("GET", "users", limit=-1), "bad_request"),
            (self.admin.call("GET", "logs", limit=-1), "bad_parameter"),
            (self.admin.call("POST", "user/ban", uid=7), "bad_request"),
            (self.admin.call("GET", "user/erase", uid="nobody"), "not_found"),
            (Manager([self.server]).call("GET", "users"), "unauthorized"),
        ]:
            self.assertEqual((answer["status"], answer["error"]), (status, {"code": code, "message": answer["msg"]}))


if __name__ == "__main__":
    unittest.main()
