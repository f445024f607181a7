"""Search on five nodes with three replicas, and on a disk that fills up."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import sqlite3
import tempfile
import time

import fixture
import server as srv
import three
from manager import Manager, send
from searching import OPTIONS, ROUTE, Case


def connect(node):
    return contextlib.closing(sqlite3.connect(next(node.root.rglob("index.db")), timeout=30))


class Nodes(Case):
    def replicas(self):
        return {slot["id"]: slot["replicas"] for slot in self.ok(self.node.call("GET", "/cluster/allslot"))["data"]}

    def check_placement(self):
        replicas, rows = self.replicas(), 0
        for number, node in self.nodes.items():
            with connect(node) as db:
                self.assertEqual({slot for slot, in db.execute("SELECT slot FROM cursor")},
                                 {slot for slot, ids in replicas.items() if number in ids})
                rows += db.execute("SELECT count(*) FROM message").fetchone()[0]
        self.assertEqual(rows, 3 * len(self.sent))

    def check_truth(self, node):
        """True if the answer claims to be complete."""
        status, answer = node.post(ROUTE + "usersearch", {"uid": "bob", "text": "消息", "limit": 1000})
        self.assertIn(status, (200, 503), answer)
        if status == 503 or answer["partial"]:
            return False
        if (found := [m["message_idstr"] for m in answer["messages"]]) != self.sent:
            raise RuntimeError(f"a complete answer has {found}, not {self.sent}")  # no wait may retry this
        return True

    def chat(self):
        for i in range(16):
            self.sent.insert(0, self.say("集群消息", f"peer{i}", "bob", kind=1))
        self.check_truth(self.node)

    def all_find(self):
        for node in self.nodes.values():
            srv.wait_for(lambda node=node: self.check_truth(node), 60)

    def check_moved(self, number, holds):
        self.check_truth(self.node)
        self.assertEqual(any(number in ids for ids in self.replicas().values()), holds)
        self.check_placement()

    def check_quiet(self):
        def sent():
            return sum(fixture.metric(node, "wkim_raft_messages_sent_total") for node in self.nodes.values())
        before = sent()
        time.sleep(1)
        self.assertLess(sent() - before, 120)  # the controller's heartbeats; eight polled slots would add 800

    def test_five_nodes(self):
        cluster = three.Cluster(OPTIONS, 5)
        self.addCleanup(cluster.close)
        self.nodes, self.sent = dict(enumerate(cluster.start().nodes, three.FIRST_ID)), []
        self.node = cluster.nodes[-1]
        self.chat()
        self.all_find()
        self.finds("消息", self.sent[5:10], route="search", uid=None, page=2, limit=5)
        srv.eventually(self.check_placement, 60)
        srv.eventually(self.check_quiet, 60)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            self.assertIn(True, list(pool.map(self.check_truth, cluster.nodes[:2] * 16)))

        with contextlib.ExitStack() as locks:
            for node in cluster.nodes[:2]:  # each slot keeps a replica whose index is written
                locks.enter_context(connect(node)).execute("BEGIN IMMEDIATE")
            self.chat()
            self.all_find()
            for node in cluster.nodes[2:]:
                locks.enter_context(connect(node)).execute("BEGIN IMMEDIATE")
            self.chat()
            self.assertFalse(self.check_truth(self.node))
            srv.eventually(lambda: self.assertLessEqual(set(self.sent[32:]), set(self.ids("消息", limit=100))), 60)
        self.all_find()

        moving = three.FIRST_ID + 1
        for order, holds in (("leave", False), ("stay", True)):
            self.post(f"/cluster/nodes/{moving}/{order}")
            self.chat()
            srv.eventually(lambda holds=holds: self.check_moved(moving, holds), 60)
            self.all_find()

        cluster.lose(self.nodes.pop(three.FIRST_ID))
        self.all_find()
        srv.eventually(lambda: [self.say("again", f"peer{i}", "bob", kind=1) for i in range(16)], 60)
        self.chat()
        self.all_find()
        for node in self.nodes.values():
            self.assertNotIn("search_index_rebuilding", node.tail(2000))
            cluster.lose(node)

    def test_many_searches_for_large_messages_end_no_link(self):
        cluster = three.Cluster(srv.merged(OPTIONS, {"cluster": {"slotReplicaCount": 1}, "limits": {"maxHttpMemory": "1GiB"}}), 2)
        self.addCleanup(cluster.close)
        self.begin(cluster.start().nodes[0])
        payload = json.dumps({"type": 1, "content": "needle", "filler": "x" * 700_000})
        sent = [send(self.node, "ann", "room", payload) for _ in range(7)]
        srv.eventually(lambda: self.assertEqual(self.ids("needle", limit=1), sent[-1:]), 60)
        leader = cluster.leader_of("room")
        self.node = next(node for node in cluster.nodes if node is not leader)
        with concurrent.futures.ThreadPoolExecutor(24) as pool:
            list(pool.map(lambda _: self.node.post(ROUTE + "search", {"text": "needle", "limit": 10}, 120)[0], range(24)))
        self.assertNotIn("does not read", leader.tail(2000))
        self.assertCountEqual(self.ids("needle", limit=10), sent)

    def test_the_index_stops_above_the_reserve_and_resumes(self):
        disk = self.enterContext(tempfile.TemporaryDirectory())
        mount = ["unshare", "-m", "sh", "-ec", 'mount -t tmpfs -o size=600m none "$0"; exec "$@"', disk]
        self.begin(self.serve({**OPTIONS, "rootDir": disk, "storage": {"reserve": "24MiB"}}, prefix=mount))
        self.addCleanup(self.node.stop)
        inside, admin = pathlib.Path("/proc", str(self.node.process.pid), "root", disk[1:]), Manager([self.node], "admin")
        early = self.say("news")
        self.finds("news", [early])

        def squeeze():
            with (inside / "other").open("ab") as other:
                size = other.tell() + shutil.disk_usage(inside).free - (35 << 20)
                other.truncate(size)
                os.posix_fallocate(other.fileno(), 0, size)
            self.assertIn("search_index_stopped", json.dumps(admin.get("overview")))
            return self.say("news")
        late = srv.eventually(squeeze, 60)
        self.assertIn("search_index_paused", self.node.tail(200))
        self.assertEqual((self.search("news")["partial"], self.ids("news")), (True, [early]))
        (inside / "other").unlink()
        self.finds("news", [late, early])
        srv.eventually(lambda: self.assertNotIn("search_index_stopped", json.dumps(admin.get("overview"))), 30)
