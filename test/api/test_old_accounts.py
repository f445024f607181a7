"""Accounts with more conversations than one answer, or one chunk of rows, holds. CHATS=200000 makes a larger one."""

import concurrent.futures
import itertools
import os
import re
import time
import unittest
from typing import Any

import client_api
import server as srv
from fields import taken
from updates import RED, User, b64

CHATS = int(os.environ.get("CHATS", "9000"))
CHUNK = 8192  # rows that a request works on at a time
OPTIONS = {"tokenAuthOn": True, "clientApi": {"requestsPerSecond": 0}, "storage": {"sync": False}, "api": {"metrics": True},
           "cluster": {"slotCount": 8}}


class OldAccounts(srv.Running, unittest.TestCase):
    def start(self, eager: bool = False, **options: Any) -> None:
        self.node = self.serve({**OPTIONS, **options}, start=False, environment=srv.EAGER_DORMANCY if eager else {})
        client_api.open_port(self.node)
        self.node.start()
        self.phone = client_api.Caller(self.node, "support")

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.node.post(path, {**taken(path, {"uid": "support"}), **body}, timeout=120)
        self.assertEqual(status, 200, answer)
        return answer

    def write_to(self, peers: list[str], **header: int) -> None:
        for at in range(0, len(peers), 500):
            self.ok("/message/sendbatch", from_uid="support", subscribers=peers[at:at + 500], payload=b64("hi"), header=header)

    def hear_from(self, peers: list[str]) -> None:
        for peer in peers:
            User(self.node, peer, channel_id="support", channel_type=1).send("help", **RED)

    def rows_read(self) -> int:
        return int(re.findall(r"^wkim_store_rows_read_total\S* (\d+)", self.node.call("GET", "/metrics")[1], re.M)[0])

    def catch_up(self, version: int) -> list[Any]:
        rows = []
        for page in itertools.count(1):
            rows += self.phone.ok("/conversation/sync", version=version, msg_count=1, page=page, page_size=5)
            if len(rows) < 5 * page:
                break
        return rows

    def test_early_customers_come_back(self) -> None:
        def expect_unread(peers: list[str]) -> None:
            self.assertEqual(self.ok("/conversations/unread"), {"total": len(peers), "muted": 0, "partial": False})
            for ask in self.ok, self.phone.ok:
                page = ask("/conversation/sync", msg_count=1, page=1, page_size=20)
                self.assertEqual(len(page), 20)
                self.assertCountEqual([row["channel_id"] for row in page if row["unread"]], peers)

        def total_is_cheap() -> None:
            before = self.rows_read()
            self.ok("/conversations/unread")
            self.assertLess(self.rows_read() - before, 2000)

        self.start(eager="CHATS" not in os.environ, conversation={} if "CHATS" in os.environ else {"cacheSize": "32KiB"})
        peers = [f"customer{i}" for i in range(CHATS)]
        self.write_to(peers[:-100])
        for peer in peers[-100:]:  # a page reads all chats that share a millisecond with its last
            self.write_to([peer])
        self.hear_from([peers[0], peers[-1]])
        expect_unread([peers[0], peers[-1]])
        srv.eventually(total_is_cheap, 600)
        self.hear_from(peers[1:3])
        before = self.rows_read()
        expect_unread([*peers[:3], peers[-1]])
        self.assertLess(self.rows_read() - before, 6000)

    def test_a_total_of_many_unread_chats_reads_only_those_that_changed(self) -> None:
        def expect(total: int, muted: int) -> None:
            before = self.rows_read()
            self.assertEqual(self.ok("/conversations/unread"), {"total": total, "muted": muted, "partial": False})
            self.assertLess(self.rows_read() - before, 500)

        self.start()
        peers = [f"customer{i:06}" for i in range(CHATS)]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(self.hear_from, (peers[i::4] for i in range(4))))
        srv.eventually(lambda: expect(CHATS, 0), 600)
        for step, at in enumerate((0, CHUNK - 2, CHATS - 3), 1):  # both ends, and where the second chunk begins
            read, muted, removed = ({"channel_id": peer, "channel_type": 1} for peer in peers[at:at + 3])
            self.ok("/conversations/clearUnread", **read)
            self.ok("/conversations/settings", **muted, mute_until=-1)
            self.ok("/conversations/delete", **removed)
            self.hear_from([f"new{step}", peers[100 + step]])
            self.assertEqual(self.ok("/conversations/unread"), {"total": CHATS - step, "muted": step, "partial": False})
        srv.eventually(lambda: expect(CHATS - 3, 3), 600)

    def test_a_page_of_new_chats_reads_no_more_than_a_page(self) -> None:
        def page_is_cheap(newest: list[str]) -> None:
            before = self.rows_read()
            page = self.ok("/conversation/sync", msg_count=1, page=1, page_size=20)
            self.assertCountEqual([row["channel_id"] for row in page], newest)
            self.assertLess(self.rows_read() - before, 1000)

        self.start()
        peers = [f"customer{i}" for i in range(3000)]
        for written, newest in (peers, peers[:20]), ([], peers[20:40]):
            self.write_to(written)
            stamp = time.time()
            srv.wait_for(lambda stamp=stamp: time.time() > stamp + 0.01)  # the newest share no millisecond with these
            self.hear_from(newest)
            srv.eventually(lambda newest=newest: page_is_cheap(newest), 300)

    def test_a_phone_gets_more_changes_than_a_sync_holds(self) -> None:
        self.start(conversation={"userMaxCount": 10})
        unread, answered = [f"a{i}" for i in range(13)], [f"b{i}" for i in range(14)]
        self.hear_from(unread)
        self.write_to(answered)
        first = self.catch_up(0)
        self.assertCountEqual([row["channel_id"] for row in first if row["unread"]], unread)
        self.assertLessEqual(len(first), 10 + len(unread))
        self.write_to(unread + answered)
        version = first[-1]["version"]
        self.assertCountEqual([row["channel_id"] for row in self.catch_up(version)], unread + answered)
        self.assertEqual(len(self.phone.ok("/conversation/sync", version=version, msg_count=1)), 27)
        self.assertEqual(len(self.ok("/conversation/sync", msg_count=1)), 10)

    def test_commands_behind_the_last_page_come_too(self) -> None:
        self.start(eager=True, conversation={"cacheSize": "32KiB"})
        peers, found = [f"peer{i}" for i in range(100)], list[tuple[str, int]]()
        self.write_to(peers, sync_once=1)
        while page := self.phone.ok("/message/sync", limit=30):
            self.assertEqual(self.phone.ok("/message/sync", limit=30), page)
            self.phone.ok("/message/syncack", last_message_seq=page[-1]["message_seq"])
            found += [(command["channel_id"], command["message_seq"]) for command in page]
            if len(found) == 90:
                self.write_to(peers, sync_once=1)
        self.assertCountEqual(found, itertools.product(peers, (1, 2)))


if __name__ == "__main__":
    unittest.main()
