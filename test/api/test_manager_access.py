#!/usr/bin/env python3
"""Every route of the manager port refuses callers who lack its grant.  The routes come from the route table."""
import re
import unittest

import server as srv
from manager import ACCOUNTS, Manager

PUBLIC = re.compile(r"/|/web(/.*)?|/(health|healthz|livez|readyz)|/metrics|/docs(/openapi.json)?|/manager/log(in|out)")
ANY_ACCOUNT = {"/metrics/app", "/metrics/cluster", "/metrics/system"}
GUEST_GRANTS = {"overview:r", "node:r", "slot:r", "metrics:r"}
READING_POSTS = {"/cluster/channel/status", "/manager/v1/profiles"}


def routes():
    """(method, path with its parameters filled in, grant)"""
    text = "".join(path.read_text() for path in sorted((srv.ROOT / "lib/http").rglob("*.def")))
    rows = re.findall(r'^WK_ROUTE\(MANAGER,\s+"(\w+)",\s+"([^"]+)",\s+\w+,\s+\w+,\s+"?([\w:]+)', text, re.M)
    assert len(rows) == sum(side == "MANAGER" for side, _, _ in srv.routes())
    return [(one, re.sub(r":\w+|\*", "1", path), grant) for method, path, grant in rows
            for one in (("GET", "POST") if method == "ANY" else (method,))]


def protected():
    return [row for row in routes() if not PUBLIC.fullmatch(row[1])]


class Access(srv.Running, unittest.TestCase):
    def check(self, client, allowed):
        """Calls every route, and returns the answers of the allowed ones."""
        answers = []
        for method, path, grant in protected():
            with self.subTest(f"{method} {path}"):
                status, answer = client.call(method, path)
                if allowed(grant) or path in ANY_ACCOUNT:
                    self.assertNotIn(status, (401, 403, 500), answer)
                    answers.append(answer)
                elif path.startswith("/manager/v1/"):
                    self.assertEqual((status, answer["error"]["code"]), (403, "forbidden"))
                else:
                    self.assertEqual((status, answer["code"]), (403, "forbidden"))
        return str(answers)

    def serve_private_data(self, options):
        server = self.serve(options)
        self.assertEqual(server.post("/user/token", {"uid": "private-uid", "token": "private-token"})[0], 200)
        self.assertEqual(server.post("/message/send", {"from_uid": "ann", "channel_id": "private-uid", "channel_type": 1,
                                                       "payload": "privatePayload00"})[0], 200)
        return server

    def test_every_route_names_a_grant_and_changes_need_write_access(self):
        for method, path, grant in protected():
            if path not in ANY_ACCOUNT:
                self.assertRegex(grant, r":[rw]$" if method == "GET" or path in READING_POSTS else r":w$", path)

    def test_without_a_valid_token(self):
        client = Manager([self.serve({"managerToken": "secret", "mode": "debug"})])
        for headers in ({}, {"Authorization": "Bearer abc"}, {"token": "wrong"}):
            client.headers = headers
            for method, path, _ in protected():
                self.assertEqual(client.call(method, path)[0], 401, path)
        for method, path, _ in set(routes()) - set(protected()):
            self.assertNotIn(client.call(method, path)[0], (401, 403, 500), path)
        client.headers = {"token": "secret"}
        self.assertEqual(client.get("/cluster/nodes")["total"], 1)

    def test_as_guest(self):
        guest = Manager([self.serve_private_data({})], "guest", "guest")
        self.assertNotIn("private-uid", self.check(guest, GUEST_GRANTS.__contains__))
        self.assertEqual(guest.call("GET", "/varz", show="conn")[0], 403)

    def test_as_a_read_only_account(self):
        reader = Manager([self.serve_private_data({**ACCOUNTS, "mode": "debug"})], "reader")
        seen = self.check(reader, lambda grant: grant.endswith(":r"))
        self.assertIn("private-uid", seen)
        self.assertNotIn("private-token", seen)
        self.assertNotIn("privatePayload00", seen)
        self.assertEqual(reader.call("GET", "messages", text="a")[0], 403)
        self.assertEqual(reader.call("GET", "/cluster/messages", payload="YQ==")[1]["status"], 403)

    def test_a_grant_of_version_2_covers_only_its_action(self):
        server = self.serve({"auth": {"users": ["old:pwd:[slotElection:w]", "new:pwd:[slot:w]"]}})
        self.check(Manager([server], "old"), lambda grant: grant == "slotElection:w")
        answer = Manager([server], "new").call("POST", "/cluster/slots/1/election")[1]
        self.assertEqual(answer["msg"], "slot has one replica")


if __name__ == "__main__":
    unittest.main()
