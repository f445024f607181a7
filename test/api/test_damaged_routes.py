#!/usr/bin/env python3
"""Damage on the server's disk is not the caller's fault: no route refuses a request because of it.

The requests are the examples of the API's description, so a new route is covered by itself.

usage: python3 test/api/test_damaged_routes.py
"""
import base64
import random
import shutil
import unittest
import urllib.parse

import server as srv
import test_docs
from test_docs import GROUP, operations, request

OPTIONS = {"cluster": {"slotCount": 1}, "storage": {"sync": False}}
LEFT_OUT = ("/cluster/", "/debug/")     # these are about the files, and some change the node
NOT_WRITTEN = ("POST", "/store/get")    # it reads what an earlier example has failed to write


class DamagedRoutes(srv.Running, unittest.TestCase):
    def setUp(self):
        docs = test_docs.Docs()
        docs.addCleanup = self.addCleanup
        docs.serve = lambda options: self.serve(srv.merged(options, OPTIONS))
        docs.begin()
        docs.send("long-1", payload=base64.b64encode(random.Random(1).randbytes(200000)).decode())
        self.server, self.account = docs.server, docs.account
        self.routes = [(path, method, op) for path, method, op in operations(docs.spec) if not path.startswith(LEFT_OUT)]
        self.message_id = docs.ok("POST", "/message", {**GROUP, "client_msg_no": "hello-1"})["message_idstr"]
        self.assertEqual(self.server.stop(), 0)
        self.data, self.intact = self.server.root / "data", self.server.root / "intact"
        shutil.copytree(self.data, self.intact)

    def answers(self):
        self.server.start()
        found = {}
        for path, method, op in self.routes:
            where, query, body = request(path, op)
            if isinstance(body, dict) and isinstance(body.get("message_id"), str):
                body = {**body, "message_id": self.message_id}
            found[method, path] = self.server.call(method, where + "?" + urllib.parse.urlencode(query), body,
                                                   headers=self.account if "account" in str(op["security"]) else None)
        self.server.kill()
        return found

    def damage(self, family, offset):
        """Restores the intact data, and overwrites a few bytes in the largest table of this column family."""
        shutil.rmtree(self.data)
        shutil.copytree(self.intact, self.data)
        tables = [path for path in self.data.rglob("*.sst") if b"name" + family in path.read_bytes()]
        with max(tables, key=lambda path: path.stat().st_size).open("r+b") as file:
            file.seek(offset)
            file.write(b"wrong")

    def test_a_route_that_meets_damage_answers_with_a_5xx(self):
        intact = self.answers()
        for family, offset in (b"metadata", 20), (b"messages", 100000):
            with self.subTest(family):
                self.damage(family, offset)
                got = self.answers()
                self.assertEqual(got["POST", "/channel/messagesync"][0], 503)
                refused = {route: answer for route, (status, answer) in got.items()
                           if 400 <= status < 500 and status != intact[route][0] and route != NOT_WRITTEN}
                self.assertEqual(refused, {})


if __name__ == "__main__":
    unittest.main()
