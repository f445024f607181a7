"""Read marks that can wait share log entries, and are stored and visible once they are answered."""
import concurrent.futures
import functools
import itertools
import time
import unittest
import zlib

import three
from three import srv

# isort: split
import client_api

SLOTS, READERS, MESSAGES = 4, 8, 6
RIDE_S = 0.4
TEAM = {"channel_id": "team", "channel_type": 2}
UIDS = [f"reader{i}" for i in range(READERS)]


class ReadMarks(three.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = client_api.serve(self, {"cluster": {"slotCount": SLOTS}, "search": {"on": False}}).settle()
        self.tokens = {uid: client_api.Caller(self.cluster, uid).token for uid in UIDS}
        self.assertEqual(self.cluster.post("/channel", TEAM | {"subscribers": UIDS})[0], 200)
        for _ in range(MESSAGES):
            message = TEAM | {"from_uid": "writer", "payload": "aGk=", "header": {"red_dot": 1}}
            self.assertEqual(self.cluster.post("/message/send", message)[0], 200)
        for node, uid in itertools.product(self.cluster.nodes, UIDS):
            self.assertEqual(self.positions(node, uid), (0, 0))

    def caller(self, node: srv.Server, uid: str) -> client_api.Caller:
        return client_api.Caller(node, uid, self.tokens[uid])

    def mark(self, node: srv.Server, uid: str, seq: int) -> None:
        self.caller(node, uid).ok("/conversations/read", message_seq=seq, can_wait=True, **TEAM)

    def positions(self, node: srv.Server, uid: str) -> tuple[int, int]:
        """The read position and the receipt."""
        caller = self.caller(node, uid)
        [row] = caller.ok("/conversation/retry", channels=[TEAM])["conversations"]
        receipts = {one["uid"]: int(one["message_seq"]) for one in caller.ok("/channel/reads", **TEAM)["reads"]}
        return int(row["read_seq"]), receipts.get(uid, 0)

    def entries(self) -> int:
        texts = (node.call("GET", "/metrics", port="manager")[1] for node in self.cluster.nodes)
        return sum(int(text.partition("\ncluster_channel_propose_count_total ")[2].split()[0]) for text in texts)

    def test_marks_that_follow_each_other_share_entries(self) -> None:
        marks = list(itertools.product(range(1, MESSAGES + 1), UIDS))
        began, before = time.monotonic(), self.entries()
        with concurrent.futures.ThreadPoolExecutor(len(marks)) as pool:
            calls = []
            for (seq, uid), node in zip(marks, itertools.cycle(self.cluster.nodes)):
                calls.append(pool.submit(self.mark, node, uid, seq))
                time.sleep(0.01)  # Marks that arrive in one round would share an entry anyway.
            for call in calls:
                call.result()
        entries = self.entries() - before
        departures = (time.monotonic() - began) // RIDE_S + 2
        self.assertLessEqual(entries, SLOTS * departures, f"for {2 * len(marks)} commands")
        for uid in UIDS:
            self.assertEqual(self.positions(self.cluster.nodes[0], uid), (MESSAGES, MESSAGES))

    def test_an_answered_mark_is_visible_and_survives_its_leaders(self) -> None:
        def expect_everywhere(seq: int) -> None:
            for node in self.cluster.up:
                first_answer = srv.eventually(functools.partial(self.positions, node, uid), 60)
                self.assertEqual(first_answer, (seq, seq))

        uid = next(uid for uid in UIDS if (zlib.crc32(uid.encode()) - zlib.crc32(b"team")) % SLOTS)
        self.mark(self.cluster.nodes[0], uid, 1)
        expect_everywhere(1)
        for seq, name in enumerate(("team", uid), 2):
            leader = self.cluster.settle().leader_of(name)
            self.mark(leader, uid, seq)
            self.cluster.lose(leader)
            expect_everywhere(seq)
            self.cluster.lost.remove(leader)
            leader.launch()
            self.cluster.wait()
        status, _ = self.cluster.post("/conversations/read", TEAM | {"uid": uid, "message_seq": 4, "can_wait": True})
        for node in self.cluster.nodes:
            node.kill()
        self.assertEqual(status, 200)
        self.cluster.start()
        expect_everywhere(4)
