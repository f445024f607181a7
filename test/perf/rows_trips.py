"""How many round trips between nodes each usual call takes, counted by the clock on links with a long delay."""

import asyncio
import collections
import contextlib
import dataclasses
import json
import math
import statistics
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from app_cluster import payload, post_all
from device import Device, Json, Times
from distance import ROUND_TRIP_S, DistantNode
from paired import Figures, Row, Run
from programs import Api, Failed, LimitedNode, Node, Wkim, srv

USERS, GROUP_SIZE, AT_ONCE = 12, 6, 6
SLACK = 0.4
BUDGETS = "budgets"  # the side that keeps the default limits, which charge sends and new groups to budgets
# On three nodes, without and with those budgets.
REACHABLE = {
    "first_login": (2.7, 2.7), "login": (1.7, 1.7), "new_group": (4.7, 5.3), "first_direct_send": (4.2, 5.1),
    "direct_send": (2.3, 2.6), "group_send": (1.7, 2.3), "list": (1.7, 1.7), "first_sync": (1.7, 1.7),
    "unread_total": (1.7, 1.7), "history": (1, 1), "update_cursor": (1, 1), "set_receipt": (2.7, 2.7),
    "read_receipts": (1, 1), "mark_as_read": (2.9, 2.9), "reaction": (2.7, 2.7), "list_of_changes": (1.7, 1.7),
    "catch_up": (1.7, 1.7),
}


class LimitedDistantNode(DistantNode, LimitedNode):
    pass


class Visit:
    """What one user does through one node, in steps. All visits finish a step before the next one begins."""

    def __init__(self, user: int, turn: int, node: Node, trips: dict[str, list[float]]) -> None:
        self.node, self.trips = node, trips
        self.device = Device(f"user{user}", "secret", Times())
        self.direct = {"channel_id": f"user{(user + turn + 1) % USERS}", "channel_type": 1}
        self.members = [f"user{(user + i) % USERS}" for i in range(1, GROUP_SIZE)]

    @contextlib.contextmanager
    def counting(self, call: str) -> Iterator[None]:
        """Rounding down to one crossing of a link leaves out the time for CPU and disk."""
        began = time.monotonic()
        yield
        self.trips[call].append(math.floor(2 * (time.monotonic() - began) / ROUND_TRIP_S) / 2)

    async def post(self, call: str, path: str, **body: object) -> Any:
        with self.counting(call):
            return await self.device.post(call, path, body)

    async def write(self) -> None:
        for call in "first_login", "login":
            with self.counting(call):
                await self.device.connect(self.node)
        await self.device.total()  # a node checks a token that it has never accepted before it does anything else
        created = await self.post("new_group", "/group/create", name="group", uids=self.members)
        self.group = {"channel_id": created["channel_id"], "channel_type": 2}
        for call, channel in (("first_direct_send", self.direct), ("direct_send", self.direct),
                              ("group_send", self.group), ("group_send", self.group)):
            with self.counting(call):
                await self.device.send(channel, payload())

    async def open(self) -> None:
        self.listed = await self.post("list", "/conversation/list")
        self.synced: list[Json] = await self.post("first_sync", "/conversation/sync", msg_count=1)
        await self.post("unread_total", "/conversations/unread")
        if not self.listed["conversations"] or not self.synced:
            raise Failed(f"{self.device.uid} has no conversations")

    async def read(self) -> None:
        page = await self.post("history", "/channel/messagesync", **self.group, limit=20)
        await self.post("update_cursor", "/channel/messageupdates", **self.group, update_cursor="")
        await self.post("set_receipt", "/channel/read", **self.group, message_seq=1)
        await self.post("read_receipts", "/channel/reads", **self.group)
        await self.post("mark_as_read", "/conversations/read", **self.group, message_seq=2)
        await self.post("reaction", "/message/reaction", **self.group, emoji="+1", on=True,
                        message_id=page["messages"][0]["message_idstr"])

    async def catch_up(self) -> None:
        listed = await self.post("list_of_changes", "/conversation/list", completed_coverage=self.listed["coverage"])
        synced = await self.post("catch_up", "/conversation/sync", msg_count=1,
                                 version=max(row["version"] for row in self.synced))
        if not listed["conversations"] or not synced:
            raise Failed(f"{self.device.uid} is told no changes")


async def visit_all(nodes: list[Node]) -> dict[str, list[float]]:
    """Every user calls through every node, so a fixed share of the calls starts at the leader of the user's slot."""
    trips: dict[str, list[float]] = collections.defaultdict(list)
    limit = asyncio.Semaphore(AT_ONCE)

    async def in_turn(step: Callable[[Visit], Awaitable[None]], visit: Visit) -> None:
        async with limit:
            await step(visit)

    for turn in range(len(nodes)):
        visits = [Visit(user, turn, nodes[(user + turn) % len(nodes)], trips) for user in range(USERS)]
        for step in Visit.write, Visit.open, Visit.read, Visit.catch_up:
            await asyncio.gather(*(in_turn(step, visit) for visit in visits))
        for visit in visits:
            visit.device.disconnect()
    return trips


@dataclasses.dataclass(frozen=True)
class RoundTrips:
    nodes: int

    def __call__(self, run: Run) -> Figures:
        budgets = run.side == BUDGETS
        server = Wkim(run.folder, "cluster", self.nodes, run.program, LimitedDistantNode if budgets else DistantNode, {
            "tokenAuthOn": "true", "clientApi.addr": "", "clientApi.selfService": "true", "storage.sync": "false",
            "cluster.slotCount": 64})
        srv.wait_for(lambda: not json.loads(Api(server.http).request("GET", "/cluster/status"))["waits"], 120,
                     "the leaders to spread")
        post_all(server.nodes[0], "/user/token", ({"uid": f"user{i}", "token": "secret"} for i in range(USERS)))
        trips = asyncio.run(visit_all(server.nodes))
        server.check()
        server.stop()
        figures = {call: statistics.mean(trips[call]) for call in REACHABLE}
        if self.nodes == 3:
            figures["calls_over"] = sum(figures[call] > REACHABLE[call][budgets] + SLACK for call in REACHABLE)
        return figures


def targets(side: str) -> dict[str, str]:
    return {**{call: f"{side} near {figures[side == BUDGETS]}" for call, figures in REACHABLE.items()},
            "calls_over": f"{side} 0, with a slack of {SLACK}"}


ROWS = {
    "trips": Row("round trips of a call, three nodes", RoundTrips(3), targets=targets("build"), default=True),
    "trips-budgets": Row("round trips of a call, three nodes", RoundTrips(3), BUDGETS, "build", targets(BUDGETS),
                     default=True),
    "trips5": Row("round trips of a call, five nodes", RoundTrips(5), default=True),
    "trips5-budgets": Row("round trips of a call, five nodes", RoundTrips(5), BUDGETS, "build"),
}
