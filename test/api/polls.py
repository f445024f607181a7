"""Checks that a poll and the unread total cost what has changed, however many chats the user has, and miss no change.

The cost is counted: requests, the rows that the nodes read, and the chats whose channels they look at.
"""
import concurrent.futures
import functools
import re
import time
import typing
import unittest

import server as srv
from updates import User, edit

FEW, MANY = 200, 2000   # The larger account does not fit into one entry of the cache.
OPTIONS = {"api": {"metrics": True}, "storage": {"sync": False}, "cluster": {"slotCount": 4}}
RED_DOT = {"red_dot": 1}


class Cost(typing.NamedTuple):
    rows: int
    chats: int


def now() -> int:
    """A coverage without the overlap."""
    time.sleep(0.003)
    return int(time.time() * 1000)


class Shop:
    """Every tenth chat is a group. Each has two unread messages or one, and of the later ones some are read, muted or pinned."""

    def __init__(self, server: typing.Any, size: int) -> None:
        self.server, self.uid = server, f"shop{size}"
        self.unread: dict[int, int] = {}
        self.muted: set[int] = set()
        self.last: dict[int, str] = {}
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(self.fill, range(size)))

    def name(self, i: int) -> str:
        return f"{self.uid}-{i}"

    def mine(self, i: int) -> User:
        return User(self.server, self.uid, channel_id=self.name(i), channel_type=1 if i % 10 else 2)

    def theirs(self, i: int) -> User:
        return User(self.server, self.name(i), **({"channel_id": self.uid, "channel_type": 1} if i % 10 else self.mine(i).channel))

    def hear(self, i: int, **more: object) -> None:
        self.last[i] = self.theirs(i).send("hello", header=RED_DOT, wait=1, **more)
        self.unread[i] = self.unread.get(i, 0) + 1

    def read(self, i: int) -> None:
        self.mine(i).ok("/conversations/clearUnread", uid=self.uid)
        self.unread[i] = 0

    def mute(self, i: int) -> None:
        self.mine(i).ok("/conversations/settings", uid=self.uid, mute_until=-1)
        self.muted.add(i)

    def fill(self, i: int) -> None:
        if i % 10 == 0:
            self.mine(i).ok("/channel", subscribers=[self.uid, self.name(i)])
        for _ in range(2 if i < 50 else 1):
            self.hear(i)
        if i >= 50 and i % 19 == 0:
            self.read(i)
        if i >= 50 and i % 23 == 0:
            self.mute(i)
        if i >= 50 and i % 29 == 0:
            self.mine(i).ok("/conversations/settings", uid=self.uid, pinned=True)

    def change(self) -> dict[str, int | None]:
        """Makes one change of each kind, and returns what a poll must tell."""
        self.hear(1)
        self.hear(10)
        self.theirs(2).ok("/message/update", **edit(self.last[2], "edited"))
        self.theirs(3).ok("/message/revoke", message_id=self.last[3])
        self.theirs(4).ok("/message/delete", message_seqs=[1])
        self.unread[3] -= 1
        self.unread[4] -= 1
        self.read(5)
        self.mute(6)
        self.mine(7).ok("/conversations/delete", uid=self.uid)
        self.mine(20).ok("/channel/subscriber_remove", subscribers=[self.uid])
        self.mine(30).ok("/channel/blacklist_add", uids=[self.uid])
        self.hear(8, expire=1)
        self.unread[8] -= 1
        for i in 7, 20, 30:
            del self.unread[i]
        return {self.name(i): self.unread.get(i) for i in (1, 2, 3, 4, 5, 6, 7, 8, 10, 20, 30)}

    def ask(self, path: str, **body: object) -> typing.Any:
        status, answer = self.server.post(path, {"uid": self.uid, "enforce": True, **body})
        assert status == 200, answer
        return answer

    def poll(self, since: int) -> dict[str, int | None]:
        """The unread counts of the changed chats, and None for those that are gone. It must take one request."""
        page = self.ask("/conversation/list", limit=200, completed_coverage=since)
        assert page["done"] and not page["unresolved"] and not page["reset_required"], page
        return {**{row["channel_id"]: row["unread"] for row in page["conversations"]},
                **{row["channel_id"]: None for row in page["deletes"]}}

    def check_total(self) -> None:
        muted = sum(self.unread[i] for i in self.muted)
        expected = {"total": sum(self.unread.values()) - muted, "muted": muted, "partial": False}
        answer = self.ask("/conversations/unread")
        assert answer == expected, (answer, expected)


class Check:
    """`server` is a node or a cluster that runs with OPTIONS."""

    def __init__(self, test: unittest.TestCase, server: typing.Any) -> None:
        self.test, self.server = test, server

    def counters(self) -> list[int]:
        pages = "".join(node.call("GET", "/metrics")[1] for node in getattr(self.server, "up", [self.server]))
        return [sum(map(int, re.findall(rf"^wkim_{name}_total\S* (\d+)", pages, re.M)))
                for name in ("store_rows_read", "conversation_cache")]

    def cost(self, read: typing.Callable[[], object]) -> Cost:
        """Of the second of two equal reads."""
        read()
        before = self.counters()
        read()
        return Cost(*(after - earlier for after, earlier in zip(self.counters(), before, strict=True)))

    def check_costs(self, shops: list[Shop], since: int, changed: int) -> None:
        few, many = (self.cost(functools.partial(shop.poll, since)) for shop in shops)
        self.test.assertLessEqual(many.rows, 2 * few.rows)
        self.test.assertLessEqual(many.chats, changed)
        # A total also reads the rows that have changed since the one that the cache has.
        few, many = (self.cost(shop.check_total) for shop in shops)
        self.test.assertLessEqual(many.rows, 2 * few.rows + FEW)
        self.test.assertLessEqual(many.chats, few.chats)

    def run(self, kill_leader_of: typing.Callable[[str], object]) -> None:
        shops = [Shop(self.server, size) for size in (FEW, MANY)]
        since = now()
        srv.eventually(lambda: self.check_costs(shops, since, 0), 60)   # The first reads make chats dormant in the background.
        self.test.assertEqual([shop.poll(since) for shop in shops], [{}, {}])

        changes = [shop.change() for shop in shops]
        srv.eventually(lambda: self.test.assertEqual([shop.poll(since) for shop in shops], changes))     # One message has to expire.
        for shop in shops:
            shop.check_total()
        srv.eventually(lambda: self.check_costs(shops, since, len(changes[0])))

        kill_leader_of(shops[1].uid)
        self.test.assertEqual(srv.eventually(lambda: [shop.poll(since) for shop in shops], 60), changes)
        shops[1].hear(9)
        self.test.assertEqual(shops[1].poll(since), {**changes[1], shops[1].name(9): 3})
        shops[1].check_total()
        srv.eventually(lambda: self.check_costs(shops, since, len(changes[0]) + 1))
