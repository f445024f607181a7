"""Leaders are killed during edits: replicas agree, and following the cursor equals reading the history."""
import concurrent.futures
import contextlib
import http.client
import json
import random
import threading
import unittest

import three
from three import srv

# isort: split
import wkproto
from updates import User, b64, edit, enable_hints

DRAW = random.Random(srv.SEED)


class Retrying:
    """Repeats a request on any node until its outcome is known, as a back-end does."""

    def __init__(self, cluster):
        self.nodes = cluster.nodes

    def post(self, path, body):
        def attempt():
            status, answer = 503, "no connection"
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, answer = DRAW.choice(self.nodes).post(path, body)
            assert status < 500, (path, answer)
            return status, answer
        return srv.eventually(attempt, 60)


def contents(messages):
    return {m["message_idstr"]: (int(m.get("version", 0)), m["payload"]) for m in messages}


class Failover(three.Running, unittest.TestCase):
    def leader(self):
        status, answer = self.cluster.up[0].call("GET", "/cluster/slots/0/config")
        self.assertTrue(status == 200 and answer["leader_id"], answer)
        return self.cluster.nodes[answer["leader_id"] - three.FIRST_ID]

    def make_leader(self, node):
        node.post("/cluster/slots/0/leader", {"node_id": node.options["cluster"]["nodeId"]})
        self.assertIs(self.leader(), node)

    def keep_editing(self, message):
        while not self.stop.wait(0.005):
            version = self.written[message][0]
            text = f"{message} after {version}"
            result = self.ann.ok("/message/update", **edit(message, text, version))["data"]
            self.assertEqual(int(result["version"]), version + 1)
            self.written[message] = (version + 1, b64(text))

    def follow(self):
        page = self.bob.page(limit=3)
        self.assertFalse(page["reset_required"])
        for message, content in contents(page["updates"]).items():
            self.assertGreaterEqual(content[0], self.cache[message][0])
            self.cache[message] = content
        return page["more"]

    def keep_following(self):
        while not self.stop.wait(0.005):
            self.follow()

    def await_edits(self):
        goal = {message: version + 5 for message, (version, _) in self.written.items()}
        srv.eventually(lambda: self.assertTrue(all(self.written[m][0] >= v for m, v in goal.items())), 60)

    def test_leaders_are_killed_during_edits(self):
        self.cluster = self.serve({"cluster": {"slotCount": 1}})
        self.ann, self.bob = (User(Retrying(self.cluster), uid) for uid in ("ann", "bob"))
        self.ann.ok("/channel", subscribers=["ann", "bob"])
        messages = [self.ann.send("original", client_msg_no=str(i)) for i in range(6)]
        self.bob.page()
        self.cache = contents(self.bob.history())
        self.written, self.stop = dict(self.cache), threading.Event()

        with concurrent.futures.ThreadPoolExecutor(len(messages) + 1) as pool:
            jobs = [pool.submit(self.keep_following), *(pool.submit(self.keep_editing, m) for m in messages)]
            try:
                for _ in range(3):
                    self.await_edits()
                    leader = srv.eventually(self.leader)
                    leader.kill()
                    self.await_edits()
                    leader.start(60)
            finally:
                self.stop.set()
                for job in jobs:
                    job.result()

        # A recall reaches a connection on every node.
        clients = [wkproto.login(node.tcp, "bob", flag=i) for i, node in enumerate(self.cluster.nodes)]
        for client in clients:
            self.addCleanup(client.close)
            enable_hints(client)
        recall = self.ann.ok("/message/revoke", message_id=messages[0], payload=b64("recalled"))["data"]
        self.written[messages[0]] = (self.written[messages[0]][0] + 1, b64("recalled"))
        for client in clients:
            hint = {}
            while (hint.get("message_id"), hint.get("version")) != (messages[0], recall["version"]):
                hint = json.loads(client.wait("EVENT", event="message_updated")["data"])

        while self.follow():
            pass
        self.assertEqual(self.cache, self.written)
        history = self.bob.history()
        self.assertEqual(contents(history), self.written)
        # Only leaders serve reads, so each replica takes a turn.
        for node in self.cluster.nodes:
            srv.eventually(lambda node=node: self.make_leader(node), 60)
            self.assertEqual(self.ann.send("original", client_msg_no="0"), messages[0])
            self.assertEqual(self.bob.history(), history)
            self.assertEqual(self.bob.page()["updates"], [])
