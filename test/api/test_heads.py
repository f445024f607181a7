"""Syncs and pages that the caches serve: they read few rows, need no reader thread, and show every change."""
import base64
import itertools
import json
import pathlib
import re
import time
import unittest
from collections.abc import Callable
from typing import Any

import client_api
import server as srv
from updates import User, edit


def texts(messages: list[dict[str, Any]]) -> list[str]:
    return [base64.b64decode(message["payload"] or "").decode() for message in messages]


class Heads(srv.Running, unittest.TestCase):
    def start(self, cache: str = "1MiB", **options: Any) -> None:
        self.server = client_api.serve(self, {"api": {"metrics": True}, "search": {"on": False}, **options,
                                              "clientApi": {"selfService": True}, "conversation": {"cacheSize": cache, "countQuiet": True}})
        self.ann, self.bob = User(self.server, "ann"), User(self.server, "bob")
        self.ann.ok("/channel", subscribers=["ann", "bob"])

    def sync(self, count: int) -> Any:
        return self.bob.ok("/conversation/sync", uid="bob", msg_count=count)[0]

    def expect(self, shown: list[str], unread: int, mention: int = 0) -> None:
        for count in 1, 3, 2, 20, 20:
            row = self.sync(count)
            self.assertEqual(texts(row["recents"]), shown[::-1][:count])
            self.assertEqual((row["unread"], row.get("mention_seq", 0)), (unread, mention))
            page = self.bob.ok("/channel/messagesync", limit=count, enforce=True)
            self.assertEqual((texts(page["messages"]), page["more"]), (shown[-count:], len(shown) > count))
            found = self.bob.ok("/messages", message_seqs=list(range(1, 9)), enforce=True)
            self.assertEqual(texts(found["messages"]), shown)

    def change_everything(self) -> None:
        shown = ["one", "long" * 5000, "three", "four"]
        ids = [self.ann.send(text) for text in shown]
        self.expect(shown, 4)
        shown[2] = json.dumps({"type": 1, "mention": {"uids": ["bob"]}})
        self.ann.ok("/message/update", **edit(ids[2], shown[2]))
        self.expect(shown, 4, mention=3)
        self.bob.send("five", enforce=True)
        self.expect([*shown, "five"], 0)
        self.ann.ok("/message/revoke", message_id=ids[3])
        shown[3] = '{"type":1006,"content":"This message was recalled"}'
        self.expect([*shown, "five"], 0)
        self.ann.send("six")
        self.expect([*shown, "five", "six"], 1)
        self.ann.send("brief", expire=1)
        srv.wait_for(lambda: texts(self.sync(1)["recents"]) == ["six"])
        self.ann.ok("/message/delete", message_seqs=[1, 6])
        self.expect([*shown[1:], "five"], 0)

    def test_every_change_shows(self) -> None:
        self.start()
        self.change_everything()

    def test_every_change_shows_without_a_cache(self) -> None:
        self.start("0")
        self.change_everything()

    def test_a_cached_page_ends_where_the_reader_has_deleted(self) -> None:
        self.start()
        self.ann.send("old")
        self.bob.ok("/conversations/delete", uid="bob")
        self.ann.send("new")
        for _ in range(3):
            self.assertEqual(texts(self.ann.history(limit=20, enforce=True)), ["old", "new"])
            self.expect(["new"], 1)

    def rows_read(self) -> int:
        return int(re.findall(r"^wkim_store_rows_read_total (\d+)", self.server.call("GET", "/metrics")[1], re.MULTILINE)[0])

    def test_a_whole_list_prepares_the_total_and_the_list_of_changes(self) -> None:
        def cost(path: str, **body: Any) -> int:
            before = self.rows_read()
            self.ann.ok(path, enforce=True, **body)
            return self.rows_read() - before

        def attempt() -> None:
            uid = next(uids)
            for sender, count in (uid, chats), (f"not-{uid}", 300):  # the later chats push the first out of memory
                self.ann.ok("/message/sendbatch", from_uid=sender, subscribers=[f"peer{i}" for i in range(count)], payload="aGk=",
                            login_uid=sender, enforce=True)
            self.assertGreater(cost("/conversation/list", uid=uid), 3 * chats)
            self.assertLess(cost("/conversations/unread", uid=uid), chats / 2)
            self.assertLess(cost("/conversation/list", uid=uid, completed_coverage=int(time.time() * 1000) + 1), 1.5 * chats)

        chats, uids = 40, (f"user{i}" for i in itertools.count())
        self.start(cluster={"slotCount": 4}, channel={"cacheCount": 1})
        srv.eventually(attempt)  # background work reads rows too

    def reader_sleeps(self) -> int:
        threads = [path.read_text() for path in pathlib.Path(f"/proc/{self.server.process.pid}/task").glob("*/status")]
        readers = [text for text in threads if "\twk-read\n" in text]
        self.assertTrue(readers)
        return sum(int(re.findall(r"\nvoluntary_ctxt_switches:\s*(\d+)", text)[0]) for text in readers)

    def test_repeated_reads_are_served_from_memory(self) -> None:
        def cost(counter: Callable[[], int], read: Callable[[], object]) -> int:
            before = counter()
            for _ in range(5):
                read()
            return (counter() - before) // 5

        self.start()
        for i in range(30):
            self.ann.send(str(i))
        srv.wait_for(lambda: cost(self.rows_read, lambda: self.sync(20)) < 10)
        srv.wait_for(lambda: cost(self.rows_read, lambda: self.bob.history(limit=20)) < 10)
        srv.wait_for(lambda: cost(self.reader_sleeps, lambda: self.bob.history(limit=20, enforce=True)) == 0)
        srv.wait_for(lambda: cost(self.reader_sleeps, lambda: self.bob.ok("/messages", message_seqs=[3])) == 0)


if __name__ == "__main__":
    unittest.main()
