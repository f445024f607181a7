"""Rows of `make perf-growth` for long lists and large responses. Each has a node of its own, and a limit."""

import base64
import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

from programs import Api, Failed, LimitedNode, Node, Wkim

from receiver import Endpoint  # programs.py has put test/api on the path

SETTINGS = {"storage.sync": "false", "clientApi.addr": "", "clientApi.requestsPerSecond": 0,
            "clientApi.selfService": "true", "managerToken": "back-end",
            "cluster.slotCount": 4}
FEW, MANY = 400, 4000  # a group has room for about 5,000 UUIDs
LIST_RATIO_MAX, THREAD_RATIO_MAX, BATCHES_MIB_MAX = 15, 3, 64
POLL_RATIO_MAX = 2
LISTINGS = 10
FIRST_PAGE_RATIO_MAX = 3
BUSY_ERASURE_RATIO_MAX, QUEUED_ERASURES_RATIO_MAX = 1.5, 2
ERASURE_CHATS = 20000
NAMES, NAMES_RATIO_MAX, STRANGERS_RATIO_MAX = 200, 3, 3
REMINDING_RATIO_MAX, REMINDING_TURNS, BUSY_CHATS = 1.1, 7, 20

Body = dict[str, Any]
Figure = tuple[str, float, float]  # its name, its value, and the most that is allowed


class Rig:
    """A node, its back-end, and the user ann."""

    def __init__(self, node: Node) -> None:
        self.node, self.api, self.channels = node, Api(node.http, "back-end"), 0
        self.api.post("/user/token", {"uid": "ann", "token": "t", "device_flag": 1})
        self.ann = self.client()

    def client(self) -> Api:
        api = Api(self.node.client_api)
        api.headers.update({"Authorization": "Bearer t", "X-WK-Uid": "ann", "X-WK-Device-Flag": "1"})
        return api

    def channel(self, members: list[str], room: bool = False) -> Body:
        """A group that ann owns, or an open room."""
        self.channels += 1
        channel: Body = {"channel_id": f"c{self.channels}", "channel_type": 9 if room else 2}
        self.api.post("/channel", {**channel, **({"open": 1} if room else {"subscribers": ["ann", *members]})})
        self.api.post("/group/member", {**channel, "member": "ann", "role": "admin" if room else "owner"})
        return channel

    def send(self, channel: Body, payload: bytes, **more: object) -> None:
        self.api.post("/message/send", {**channel, "from_uid": "ann", "wait": 1,
                                        "payload": base64.b64encode(payload).decode(), **more})

    def cpu_s(self, work: Callable[[], object], times: int = 1) -> float:
        before = self.node.cpu_s()
        for _ in range(times):
            work()
        return float(self.node.cpu_s() - before)


@contextlib.contextmanager
def started(folder: pathlib.Path, name: str) -> Iterator[Rig]:
    server = Wkim(folder, name, node=LimitedNode, settings=SETTINGS)
    yield Rig(server.nodes[0])
    server.stop()


def list_costs(rig: Rig, count: int, change: Callable[[str], tuple[str, Body]], listing: str, room: bool) -> list[float]:
    """The CPU time to put so many users on a list one by one, and to read all its pages."""
    uids = [os.urandom(18).hex() for _ in range(count)]
    channel = rig.channel(uids, room)

    def fill() -> None:
        for path, body in map(change, uids):
            rig.api.post(path, {**channel, **body})

    def read() -> None:
        page: Body = {"more": 1, "next_cursor": ""}
        listed = 0
        while page["more"]:
            page = rig.ann.post(listing, {**channel, "cursor": page["next_cursor"]})
            listed += sum(len(value) for value in page.values() if isinstance(value, list))
        if listed != count:
            raise Failed(f"{listing} has {listed} of {count}")

    return [rig.cpu_s(fill), *([rig.cpu_s(read, LISTINGS)] if listing else [])]


def lists(folder: pathlib.Path) -> Iterator[Figure]:
    """Ten times the entries."""
    def mute(uid: str) -> tuple[str, Body]:
        return "/group/member", {"login_uid": "ann", "member": uid, "mute_until": int(time.time()) + 3600}

    kinds: list[tuple[str, Callable[[str], tuple[str, Body]], str]] = [
        ("mutes", mute, "/group/mutes"),
        ("room_mutes", mute, "/group/mutes"),
        ("admins", lambda uid: ("/group/member", {"login_uid": "ann", "member": uid, "role": "admin"}), ""),
        ("bans", lambda uid: ("/group/remove", {"login_uid": "ann", "uids": [uid], "ban": True}), "/group/bans"),
        ("allowed", lambda uid: ("/channel/whitelist_add", {"uids": [uid]}), ""),
    ]
    with started(folder, "lists") as rig:
        for name, change, listing in kinds:
            # The short list takes so little time that one sample is mostly noise, so it is measured before and after.
            a, b, many, c, d = (list_costs(rig, n, change, listing, name == "room_mutes") for n in (FEW, FEW, MANY, FEW, FEW))
            few = [sum(samples) / len(samples) for samples in zip(a, b, c, d, strict=True)]
            for step, small, large in zip(("set", "list"), few, many, strict=False):
                yield f"{name}_{step}_ratio", large / small, LIST_RATIO_MAX


def expired_thread_cost(rig: Rig, count: int) -> float:
    channel = rig.channel([])
    rig.send(channel, b"root")
    for _ in range(count):
        rig.send(channel, b"reply", topic="re:1", expire=1)
    time.sleep(2)

    def read() -> None:
        [root] = rig.ann.post("/channel/messagesync",
                              {**channel, "include": ["threads"], "start_message_seq": 1, "limit": 1})["messages"]
        if "thread" in root or rig.ann.post("/channel/messagesync", {**channel, "view": "thread", "root_seq": 1})["messages"]:
            raise Failed("a reply has not expired")

    return rig.cpu_s(read, 100)


def expired_replies(folder: pathlib.Path) -> Iterator[Figure]:
    """A root and its empty thread after ten times the replies, including the first read."""
    with started(folder, "expired") as rig:
        few, many = (expired_thread_cost(rig, count) for count in (800, 8000))
        yield "expired_replies_ratio", many / few, THREAD_RATIO_MAX


def oversized_batches(folder: pathlib.Path) -> Iterator[Figure]:
    """Four of a user's batches at once, each for 200 pages of a message of 700 kB."""
    with started(folder, "batches") as rig:
        channel = rig.channel([])
        rig.send(channel, b"log line " * 78000)

        def ask(_: int) -> None:
            try:
                rig.client().post("/channel/messagesyncbatch", {"items": [{**channel, "view": "main"}] * 200})
            except Failed as error:
                if ": 413 " not in str(error):
                    raise
            else:
                raise Failed("an oversized batch was answered")

        before = rig.node.proc("status", "VmRSS")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(ask, range(4)))
        yield "four_batches_mib", (rig.node.proc("status", "VmHWM") - before) / 1024, BATCHES_MIB_MAX


class Shop:
    """A user whose direct chats each have an unread message."""

    def __init__(self, rig: Rig, chats: int) -> None:
        self.rig, self.uid, self.chats, self.unread = rig, f"shop{chats}", chats, 0
        self.coverage = 0
        for _ in range(chats):
            self.hear()

    def hear(self) -> None:
        self.rig.api.post("/message/send", {"from_uid": f"{self.uid}-{self.unread % self.chats}", "channel_id": self.uid,
                                            "channel_type": 1, "payload": "aGk=", "header": {"red_dot": 1}, "wait": 1})
        self.unread += 1

    def total(self) -> None:
        if (total := self.rig.api.post("/conversations/unread", {"uid": self.uid, "enforce": True})["total"]) != self.unread:
            raise Failed(f"the total is {total}, not {self.unread}")

    def list_all(self) -> None:
        page: Body = {"done": False, "next_cursor": ""}
        listed = 0
        while not page["done"]:
            page = self.rig.api.post("/conversation/list", {"uid": self.uid, "enforce": True, "limit": 200, "cursor": page["next_cursor"]})
            listed += len(page["conversations"])
        if listed != self.chats:
            raise Failed(f"the list has {listed} of {self.chats}")

    def poll(self) -> int:
        """Returns the number of changed chats. The coverage has no overlap, so a change is told once."""
        since, self.coverage = self.coverage, int(time.time() * 1000) + 1
        page: Body = {"done": False, "next_cursor": ""}
        listed = 0
        while not page["done"]:
            page = self.rig.api.post("/conversation/list", {"uid": self.uid, "enforce": True, "limit": 200,
                                                            "completed_coverage": since, "cursor": page["next_cursor"]})
            listed += len(page["conversations"])
        time.sleep(0.002)
        return listed

    def cost(self, read: Callable[[], None]) -> float:
        """The CPU time of a read that follows a new message."""
        self.hear()
        return self.rig.cpu_s(read)


def many_chats(folder: pathlib.Path) -> Iterator[Figure]:
    """Ten times the active chats. The medians leave out the first reads, which index an account in the background."""
    with started(folder, "chats") as rig:
        for name, read, count in ("total", Shop.total, 1000), ("list", Shop.list_all, 500):
            shops = Shop(rig, count), Shop(rig, 10 * count)
            costs: list[list[float]] = []
            for _ in range(60):
                costs.append([shop.cost(functools.partial(read, shop)) for shop in shops])
                time.sleep(0.05)
            few, many = map(statistics.median, zip(*costs, strict=True))
            yield f"chats_{name}_ratio", many / few, LIST_RATIO_MAX


def poll_costs(server: Wkim, shop: Shop) -> list[float]:
    """The CPU time of all nodes for a poll without a change, for one after three messages, and for the total then."""
    def cpu_s(read: Callable[[], int | None], expected: int | None) -> float:
        time.sleep(0.02)  # The nodes finish the work of the last request.
        before = sum(node.cpu_s() for node in server.nodes)
        if (listed := read()) != expected:
            raise Failed(f"a poll has {listed} chats, not {expected}")
        return float(sum(node.cpu_s() for node in server.nodes) - before)

    idle = cpu_s(shop.poll, 0)
    for _ in range(3):
        shop.hear()
    return [idle, cpu_s(shop.poll, 3), cpu_s(shop.total, None)]


def polls(folder: pathlib.Path) -> Iterator[Figure]:
    """5,000 unread chats and 500. The medians leave out the first polls, which make chats dormant in the background."""
    for count in 1, 3:
        server = Wkim(folder, f"polls{count}", count, node=LimitedNode, settings={**SETTINGS, "cluster.slotCount": 16})
        rig = Rig(server.nodes[0])
        shops = Shop(rig, 500), Shop(rig, 5000)
        for shop in shops:
            shop.poll()
        rounds = [[poll_costs(server, shop) for shop in shops] for _ in range(60)]
        for i, name in enumerate(["idle_poll", "poll", "total"]):
            few, many = (statistics.median(costs[size][i] for costs in rounds) for size in (0, 1))
            print(f"{name} on {count} node(s): {1000 * few:.2f} ms with 500 chats, {1000 * many:.2f} ms with 5,000", flush=True)
            yield f"{name}_{count}_ratio", many / few, POLL_RATIO_MAX
        server.stop()


def first_page(folder: pathlib.Path) -> Iterator[Figure]:
    """The first 20 of the chats that one /message/sendbatch has made: the first reads with all that they start, and later ones."""
    server = Wkim(folder, "first_page", node=LimitedNode, settings={**SETTINGS, "cluster.slotCount": 64})
    rig, sizes = Rig(server.nodes[0]), (500, 5000)
    pages: dict[int, list[str]] = {}

    def read(chats: int) -> None:
        page = rig.api.post("/conversation/list", {"uid": f"shop{chats}", "enforce": True, "limit": 20})
        ids = [row["channel_id"] for row in page["conversations"]]
        if len(ids) != 20 or ids != pages.setdefault(chats, ids):
            raise Failed(f"the first page of {chats} chats is {ids}")

    def cost(chats: int) -> float:
        time.sleep(0.05)
        return rig.cpu_s(functools.partial(read, chats), 3) / 3

    for chats in sizes:
        rig.api.send_batch(f"shop{chats}", [f"r{i:04}" for i in range(chats)], b"hi")
    time.sleep(1)
    cold = [rig.cpu_s(functools.partial(cost, chats), 20) for chats in sizes]
    yield "first_reads_ratio", cold[1] / cold[0], FIRST_PAGE_RATIO_MAX
    rounds = [[cost(chats) for chats in sizes] for _ in range(40)]
    few, many = map(statistics.median, zip(*rounds, strict=True))
    print(f"a first page: {1000 * few:.2f} ms with 500 chats, {1000 * many:.2f} ms with 5,000", flush=True)
    yield "first_page_ratio", many / few, FIRST_PAGE_RATIO_MAX
    server.stop()


def share_at_rest(node: Node) -> float:
    """The share of a core that the node takes in its quietest quarter of a second."""
    def share() -> float:
        began, cpu = time.monotonic(), node.cpu_s()
        time.sleep(0.25)
        return float(node.cpu_s() - cpu) / (time.monotonic() - began)

    return min(share() for _ in range(4))


def erasure_cost(node: Node, uids: list[str]) -> float:
    """The CPU time to erase users who have one message each, less what the node takes at rest in that time."""
    api, manager = Api(node.http, "back-end"), Api(node.manager, "back-end")
    for uid in uids:
        api.send_batch(uid, ["r1"], b"hi")
    at_rest = share_at_rest(node)
    began, cpu = time.monotonic(), node.cpu_s()
    for uid in uids:
        manager.request("POST", "/manager/v1/user/erase", json.dumps({"uid": uid}).encode(), status=202)
    for uid in uids:
        while (task := json.loads(manager.request("GET", f"/manager/v1/user/erase?uid={uid}")))["state"] != "done":
            if time.monotonic() > began + 300:
                raise Failed(f"the erasure of {uid} does not end: {task}")
            time.sleep(0.1)
        if task["messages"] != 1:
            raise Failed(f"the erasure of {uid} has removed {task['messages']} messages")
    return float(node.cpu_s() - cpu - at_rest * (time.monotonic() - began))


def erasures(folder: pathlib.Path) -> Iterator[Figure]:
    """Beside chats whose rows are still in memory, and after a restart. With one writer, senders' rows are in a hash table."""
    server = Wkim(folder, "erasures", node=LimitedNode,
                  settings={**SETTINGS, "cluster.slotCount": 64, "storage.writeThreads": 1, "limits.shards": 1})
    node = server.nodes[0]
    api = Api(node.http, "back-end")
    for i in range(ERASURE_CHATS // 100):
        api.send_batch(f"s{i}", [f"r{(7 * i + k) % 2000}" for k in range(100)], b"hi")
    busy = statistics.median(erasure_cost(node, [f"ann{turn}"]) for turn in range(3))
    queued = statistics.median(erasure_cost(node, [f"queued{turn}-{i}" for i in range(10)]) for turn in range(3))
    node.stop()
    node.start()
    node.wait(60)
    restarted = statistics.median(erasure_cost(node, [f"ben{turn}"]) for turn in range(3))
    print(f"an erasure: {busy:.2f} s on the running node, {restarted:.2f} s after a restart; ten: {queued:.2f} s", flush=True)
    yield "busy_erasure_ratio", busy / restarted, BUSY_ERASURE_RATIO_MAX
    yield "queued_erasures_ratio", queued / busy, QUEUED_ERASURES_RATIO_MAX
    server.stop()


def names(folder: pathlib.Path) -> Iterator[Figure]:
    """With clients.startChats off, the names of the people in a user's groups, and of strangers. Each group has a message."""
    server = Wkim(folder, "names", node=LimitedNode, settings={**SETTINGS, "cluster.slotCount": 64, "clients.startChats": "false"})
    rig = Rig(server.nodes[0])
    members, strangers = ([f"{kind}{i}" for i in range(NAMES)] for kind in ("member", "stranger"))
    for uid in members + strangers:
        rig.api.post("/profile/set", {"uid": uid, "name": uid})

    def cost(uids: list[str], expected: int) -> float:
        def read() -> None:
            if (named := sum(bool(row["name"]) for row in rig.ann.post("/profiles", {"uids": uids})["users"])) != expected:
                raise Failed(f"{named} users have a name, not {expected}")
        return statistics.median(rig.cpu_s(read) for _ in range(5))

    costs = []
    for chats in NAMES, 10 * NAMES:
        for i in range(rig.channels, chats):
            rig.send(rig.channel([f"member{i}"]), b"hi")
        costs.append((cost(members, NAMES), cost(strangers, 0), cost(strangers[:NAMES // 10], 0)))
        print("{} chats: {:.0f} ms for 200 members, {:.0f} ms for 200 strangers, {:.0f} ms for 20".format(
            chats, *(1000 * seconds for seconds in costs[-1])), flush=True)
    yield "members_by_chats_ratio", costs[1][0] / costs[0][0], NAMES_RATIO_MAX
    yield "strangers_by_names_ratio", costs[1][1] / costs[1][2], STRANGERS_RATIO_MAX
    server.stop()


def reminding_ratio(folder: pathlib.Path, name: str, url: str, after: str, cost: Callable[[Wkim, int], float]) -> float:
    """The median of several turns on a node with webhook.unreadAfter against one without."""
    common = {"storage.sync": "false", "webhook.httpAddr": url, "webhook.focusEvents": "msg.unread"}
    servers = [Wkim(folder, f"reminding_{name}{i}", settings={**common, **more}) for i, more in enumerate(({}, {"webhook.unreadAfter": after}))]
    turns = [[cost(server, turn) for server in servers] for turn in range(REMINDING_TURNS)]
    off, on = map(statistics.median, zip(*turns, strict=True))
    print(f"a message in {name} chats: {1e6 * off:.1f} us without reminders, {1e6 * on:.1f} us with them", flush=True)
    for server in servers:
        server.stop()
    return statistics.median(on / off for off, on in turns)


def reminding(folder: pathlib.Path) -> Iterator[Figure]:
    """The CPU time of a direct message at the peak rate, with webhook.unreadAfter and without.

    Nobody reads the busy chats, so each is checked every 0.4 s, and its recipient is reminded. A new chat has
    a reminder for its one message, which costs more than the message (row `reminders`). So there only the queueing counts."""
    reminded: set[str] = set()

    def receive(_path: str, _headers: object, body: bytes) -> tuple[int, Body, bytes]:
        reminded.update(reminder["uid"] for reminder in json.loads(body))
        return 200, {}, b"{}"

    def in_busy_chats(server: Wkim, _turn: int) -> float:
        report = server.load("pairs", 4, "--pairs", BUSY_CHATS, "--window", 16, "--drain", 60)
        return float(report["server_cores"] / report["acks_per_s"])

    def in_new_chats(server: Wkim, turn: int) -> float:
        api, before = Api(server.http), server.cpu_s()
        for i in range(20):
            api.send_batch(f"s{turn}-{i}", [f"r{k}" for k in range(100)], b"hi")
        return float(server.cpu_s() - before) / 2000

    with contextlib.closing(Endpoint(receive)) as endpoint:
        busy = reminding_ratio(folder, "busy", endpoint.url, "2s", in_busy_chats)
        if len(reminded) != REMINDING_TURNS * BUSY_CHATS:
            raise Failed(f"{len(reminded)} of {REMINDING_TURNS * BUSY_CHATS} recipients were reminded under the load")
        yield "reminding_busy_ratio", busy, REMINDING_RATIO_MAX
        yield "queueing_new_ratio", reminding_ratio(folder, "new", endpoint.url, "15m", in_new_chats), REMINDING_RATIO_MAX


ROWS = {"chats": many_chats, "polls": polls, "first_page": first_page, "lists": lists, "expired": expired_replies,
        "batches": oversized_batches, "erasures": erasures, "names": names, "reminding": reminding}
