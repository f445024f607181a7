"""A whole app, and two of its parts alone: reconnects and badges. The README describes the loads."""

import asyncio
import collections
import contextlib
import functools
import json
import math
import os
import queue
import random
import signal
import statistics
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from typing import Any

from app_cluster import (ACTIVE, GROUP_SIZES, OVERLAP_S, PEERS, SEARCH, AppCluster, Proxy, T, in_parallel, message, payload,
                         post_all, registration, words)
from app_user import AppUser, Key
from counts import Counts
from device import Device, Times, Unavailable
from growth import settle
from loads import servers
from paired import Figures, Row, Run
from programs import Api, Failed, Node

from receiver import Endpoint  # programs.py has put test/api on the path

USERS = 1000
SESSIONS, SESSIONS_PER_S = 500, 10  # two cores carry this rate with room to spare
# The threads that a node starts on four cores, whatever this machine has.
FOUR_CORES = {"limits.shards": "3", "limits.wsThreads": "2", "limits.httpThreads": "2", "storage.writeThreads": "1"}
ONE_SHARD, ONE_NODE, REMINDING = "one-shard", "one-node", "reminding"  # sides that run this build with that one difference
SESSION_EVERY_S = 600  # how often a user opens the app, for users_per_core
POLL_S = 60  # how often the adapter asks for changes
OPENED = 3  # conversations in a session, beside the active group
STAY_S = 1  # in a chat, before and after writing
SEARCH_EVERY = WRITE_EVERY = 5  # sessions for one that searches, and for one that writes in the active group
WATCH_EVERY = 5  # users who stay online for one who has the active group open
NO_REQUESTS = {"login", "send", "group_send"}
LIMIT_S = 300  # of each step, beyond its schedule
IN_TIME_MS = 200  # At its capacity, a node answers 99% of all requests, sends and logins within this time.
STEP_S, STEP_FACTOR, STEPS = 18, 1.12, 6  # The search for the capacity tries each rate for so long.
SESSION_S = 2 * (OPENED + 1) * STAY_S  # A session takes at most about this long.
AFTER_KILL = "after-kill"
WARM_UP_PASSES = 8  # of reconnects, during which the server indexes the accounts, one at a time

aged_cluster = functools.cache(AppCluster)


@contextlib.contextmanager
def back_end(take: Callable[[str, Any], None]) -> Iterator[str]:
    """Yields the URL of a receiver that passes each event's name and body to `take`."""
    def respond(path: str, _headers: object, body: bytes) -> tuple[int, Mapping[str, str], bytes]:
        take(path.partition("event=")[2], json.loads(body))
        return 200, {}, b""

    with contextlib.closing(Endpoint(respond)) as endpoint:
        yield endpoint.url


async def finish(what: str, work: Iterable[Awaitable[T]], seconds: float = 0) -> list[T]:
    try:
        return await asyncio.wait_for(asyncio.gather(*work), seconds + LIMIT_S)
    except asyncio.TimeoutError:
        raise Failed(f"{what}: not done after {seconds + LIMIT_S:.0f} s") from None
    except EOFError:
        raise Failed(f"{what}: a node has closed a connection") from None


async def for_each(what: str, devices: Sequence[T], step: Callable[[T], Coroutine[Any, Any, None]]) -> None:
    """A few at a time."""
    async def part(first: int) -> None:
        for device in devices[first::8]:
            await step(device)

    await finish(what, map(part, range(8)))


def p99(values: Iterable[float]) -> float:
    ordered = sorted(values)
    return ordered[math.ceil(0.99 * len(ordered)) - 1]


@contextlib.contextmanager
def on_cores(cores: set[int]) -> Iterator[None]:
    """Holds the threads of this process, and the programs that it starts meanwhile, to these cores."""
    def move(to: set[int]) -> None:
        for thread in os.listdir("/proc/self/task"):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), to)

    before = os.sched_getaffinity(0)
    move(cores)
    try:
        yield
    finally:
        move(before)


class App:
    def __init__(self, cluster: AppCluster, proxy: Proxy) -> None:
        self.cluster, self.proxy, self.times, self.random = cluster, proxy, Times(), random.Random(1)
        self.devices = [AppUser(uid, cluster.jwts[uid], self.times) for uid in cluster.uids]
        self.random.shuffle(self.devices)
        self.active_groups = [name for name, members in cluster.groups.items() if len(members) == ACTIVE]
        self.active = {uid: (name, 2) for name in self.active_groups for uid in cluster.groups[name]}

    async def sign_in(self, device: AppUser) -> None:
        await device.sign_in(self.proxy)
        if len(device.rows) != PEERS + len(GROUP_SIZES):
            raise Failed(f"{device.uid} has {len(device.rows)} conversations")

    async def watch(self, device: AppUser) -> None:
        await device.open(self.active[device.uid])

    def chats(self, device: AppUser, number: int) -> dict[Key, bool]:
        """Those that a session opens, and whether it writes there."""
        active = self.active[device.uid]
        others = random.Random(number).sample(sorted(device.rows.keys() - {active}), OPENED)
        return {active: number % WRITE_EVERY == 1} | dict.fromkeys(others, True)

    async def pass_time(self, online: Sequence[AppUser], sessions: int) -> None:
        """Posts the messages of earlier sessions, so that the average user has missed ten minutes of them."""
        earlier = enumerate(self.devices[:max(0, len(self.devices) - sessions // 2)], sessions)
        bodies = [message(device.uid, name, channel_type=kind)
                  for number, device in earlier for (name, kind), writes in self.chats(device, number).items() if writes]
        await asyncio.to_thread(post_all, self.cluster.nodes[0], "/message/send", bodies, self.cluster.token)
        await asyncio.sleep(OVERLAP_S)
        await for_each("polls", online, AppUser.poll)

    async def session(self, device: AppUser, number: int) -> None:
        await self.sign_in(device)
        for chat, writes in self.chats(device, number).items():
            await device.open(chat)
            await asyncio.sleep(STAY_S)
            if writes:
                await device.write(payload())
                await asyncio.sleep(STAY_S)
        device.leave()
        if number % SEARCH_EVERY == 0:
            await device.call("search", SEARCH, {"text": words(2)})
        await device.rest()
        device.disconnect()

    async def sessions(self, online: Sequence[AppUser], away: Sequence[AppUser], count: int, per_s: float = SESSIONS_PER_S) -> None:
        """On a schedule, so that slow answers do not lower the load."""
        idle: asyncio.Queue[AppUser] = asyncio.Queue()
        for device in away:
            idle.put_nowait(device)

        async def one(number: int) -> None:
            await asyncio.sleep(number / per_s)
            device = await idle.get()
            await self.session(device, number)
            idle.put_nowait(device)

        # The sessions come faster than these users would make them, so the polls do too.
        polls = round(count * len(online) / len(self.devices) * SESSION_EVERY_S / POLL_S)

        async def poll(number: int) -> None:
            await asyncio.sleep(number / polls * count / per_s)
            await online[number % len(online)].poll()

        await finish("sessions", [*map(one, range(count)), *map(poll, range(polls))], count / per_s)
        await finish("the last reads", (device.rest() for device in online))
        for device in self.devices:
            if device.failure:
                raise Failed(f"{device.uid}: {device.failure!r}")

    async def catch_up(self, device: AppUser) -> None:
        """Until it has the message that follows the kill, live or from history."""
        coverage = device.coverage
        while not device.online or AFTER_KILL not in device.received:
            device.news.clear()
            if device.online:
                await device.news.wait()
                continue
            try:
                device.coverage = coverage
                await device.sign_in(self.proxy)
            except (Unavailable, EOFError, OSError):
                device.disconnect()
                await asyncio.sleep(0.25)

    def announce(self, node: Node) -> None:
        """One message for every user."""
        def send(api: Api, group: str) -> None:
            for _ in range(LIMIT_S):
                with contextlib.suppress(Failed):
                    api.post("/message/send", body | {"channel_id": group})
                    return
                time.sleep(0.1)
            raise Failed(f"{group} takes no message after the kill")

        body = message("announcer", "", client_msg_no=AFTER_KILL)
        in_parallel(node, self.active_groups, send, self.cluster.token)

    async def failover(self) -> Figures:
        """The controller's node is killed while all users are online."""
        await for_each("logins", [device for device in self.devices if not device.online], self.sign_in)
        nodes = self.cluster.nodes
        victim = nodes[json.loads(self.cluster.api(nodes[0]).request("GET", "/cluster/status"))["controller"] - 1]
        survivors = [node for node in nodes if node is not victim]
        began, cpu = time.monotonic(), sum(node.cpu_s() for node in survivors)
        victim.stop(signal.SIGKILL)
        await finish("catching up", [asyncio.to_thread(self.announce, survivors[0]),
                                     *(self.catch_up(device) for device in self.devices)])
        return {"caught_up_s": time.monotonic() - began, "failover_cpu_s": sum(node.cpu_s() for node in survivors) - cpu}

    async def settle(self) -> None:
        for node in self.cluster.nodes:
            await asyncio.to_thread(settle, node)

    async def prepare(self, sessions: int) -> Figures:
        server, online = self.cluster.server, len(self.devices) // 4
        cpu = server.cpu_s()
        await for_each("first lists", self.devices, self.sign_in)
        figures = {"first_open_us": 1e6 * (server.cpu_s() - cpu) / len(self.devices)}
        for device in self.devices[online:]:
            device.disconnect()
        await self.pass_time(self.devices[:online], sessions)
        await for_each("open chats", self.devices[:online:WATCH_EVERY], self.watch)
        await finish("first reads", (device.rest() for device in self.devices))
        await self.settle()
        return figures

    async def measure(self, sessions: int) -> Figures:
        server, online = self.cluster.server, len(self.devices) // 4
        figures = await self.prepare(sessions)
        self.times.clear()
        counts = Counts(self.cluster.nodes, self.cluster.token)
        began, cpu, proxy_cpu, own = time.monotonic(), server.cpu_s(), self.proxy.cpu_s(), time.process_time()
        await self.sessions(self.devices[:online], self.devices[online:], sessions)
        seconds, own = time.monotonic() - began, time.process_time() - own
        await asyncio.to_thread(settle, self.cluster.nodes[0])  # the last webhooks and notifications
        cpu, proxy_cpu = server.cpu_s() - cpu, self.proxy.cpu_s() - proxy_cpu
        figures |= {"client_cores": own / seconds, "busy_cores": (cpu + proxy_cpu + own) / seconds}
        figures = {"us_each": 1e6 * cpu / sessions, "proxy_us_each": 1e6 * proxy_cpu / sessions,
                   "total_us_each": 1e6 * (cpu + proxy_cpu) / sessions, "users_per_core": SESSION_EVERY_S * sessions / (cpu + proxy_cpu),
                   "send_p50_ms": statistics.median(self.times["send"] + self.times["group_send"]), **counts.per(sessions),
                   "requests_each": sum(len(self.times[kind]) for kind in self.times.keys() - NO_REQUESTS) / sessions, **figures}
        figures |= {f"{kind}_p99_ms": p99(ms) for kind, ms in sorted(self.times.items())}
        return figures

    async def try_rate(self, away: collections.deque[AppUser], per_s: float, seconds: float) -> Figures:
        """The percentile leaves out the read marks that ask the node to wait."""
        count = round(per_s * seconds)
        self.times.clear()
        cpu, own = self.cluster.server.cpu_s() + self.proxy.cpu_s(), time.process_time()
        await self.sessions(self.devices[:len(self.devices) // 4], away, count, per_s)
        away.rotate(-count)
        figures = {"sessions_per_s": per_s, "users_per_core": SESSION_EVERY_S * per_s,
                   "p99_ms": p99(ms for kind, times in self.times.items() if kind != "patient_read" for ms in times),
                   "total_us_each": 1e6 * (self.cluster.server.cpu_s() + self.proxy.cpu_s() - cpu) / count,
                   "client_cores": (time.process_time() - own) / seconds}
        print("   ", ", ".join(f"{name} {value:.1f}" for name, value in figures.items()), file=sys.stderr, flush=True)
        return figures

    async def capacity(self) -> Figures:
        """Begins below the rate that the CPU time of a session suggests, and goes up or down until the verdict changes."""
        away = collections.deque(self.devices[len(self.devices) // 4:])
        await self.prepare(len(away))
        most_per_s = len(away) / SESSION_S  # Beyond this rate, sessions would wait for a user.
        per_s = min(0.8e6 / (await self.try_rate(away, SESSIONS_PER_S, STEP_S / 2))["total_us_each"], most_per_s)
        best: Figures = {}
        too_high = 0.0
        for _ in range(STEPS):
            try:
                figures = await self.try_rate(away, per_s, STEP_S)
            except Failed as error:
                if not best:
                    raise
                print(f"    sessions_per_s {per_s:.1f}: {error}", file=sys.stderr, flush=True)
                return best | {"too_high_per_s": per_s}
            if figures["p99_ms"] < IN_TIME_MS:
                best, per_s = figures, per_s * STEP_FACTOR
            else:
                too_high, per_s = per_s, per_s / STEP_FACTOR
            if (best and too_high) or per_s > most_per_s:
                break
        if not best:
            raise Failed(f"even at {too_high:.1f} sessions a second, more than 1% take {IN_TIME_MS} ms")
        return best | {"too_high_per_s": too_high}


def whole_app(run: Run, nodes: int = 3, finds_capacity: bool = False) -> Figures:
    """For the capacity, the node and the proxy share one core, and the simulated users have the others."""
    nodes = 1 if run.side == ONE_NODE else nodes
    cores = os.sched_getaffinity(0)
    servers_cores = {min(cores)} if finds_capacity else cores
    if finds_capacity and len(cores) < 2:
        raise Failed("the capacity needs two cores")
    counts: collections.Counter[str] = collections.Counter()

    def take(event: str, body: Any) -> None:
        counts[event] += 1
        if event == "msg.push":
            counts["devices"] += len(body["devices"])
            counts["badges"] += sum("badge" in device for device in body["devices"])

    async def main() -> Figures:
        app = App(cluster, proxy)
        try:
            if finds_capacity:
                return await app.capacity()
            figures = await app.measure(run.scaled(SESSIONS))
            return figures if nodes == 1 or run.side in (ONE_SHARD, REMINDING) else figures | await app.failover()
        finally:
            for device in app.devices:
                device.disconnect()

    random.seed(1)
    cluster = aged_cluster(run.program, max(GROUP_SIZES) * run.scaled(USERS // max(GROUP_SIZES)), nodes)
    threads = ({} if finds_capacity else FOUR_CORES) | ({"limits.shards": "1"} if run.side == ONE_SHARD else {})
    reminding = {"webhook.unreadAfter": "10s"} if run.side == REMINDING else {}   # most are due within the run
    with back_end(take) as url:
        try:
            with on_cores(servers_cores):
                cluster.start(reminding | threads | {"webhook.httpAddr": url, "push.httpAddr": url, "push.badge": "true", "connIdleTime": "30m"})
                proxy = Proxy(run.folder, cluster.nodes)
            proxy.wait()
            with on_cores(cores - servers_cores or cores):
                figures = asyncio.run(main())
            cluster.server.check()
        finally:
            for node in cluster.nodes:  # without a majority, an orderly stop would wait for its time limit
                node.stop(signal.SIGKILL)
    events = ["msg.notify", "msg.offline", "user.onlinestatus", "msg.push", *(["msg.unread"] if reminding else [])]
    if not all(counts[event] for event in events):
        raise Failed(f"some events have not come: {dict(counts)}")
    return figures | {"badge_percent": 100 * counts["badges"] / counts["devices"]}


def reconnects(run: Run, nodes: int) -> Figures:
    uids, peers = [f"user{i}" for i in range(run.scaled(100))], [f"peer{i}" for i in range(200)]

    async def reconnect(device: Device, node: Node, listed: int) -> None:
        await device.connect(node)
        found = len(await device.list_changes()), await device.total()
        device.disconnect()
        if found != (listed, len(peers)):
            raise Failed(f"{device.uid} has {found[0]} changed conversations and {found[1]} unread messages")

    async def reconnect_all(devices: Sequence[Device]) -> None:
        await for_each("reconnects", devices, lambda device: reconnect(device, random.choice(server.nodes), 0))

    async def main() -> Figures:
        devices = [Device(uid, "secret", Times()) for uid in uids]
        cpu = server.cpu_s()
        await for_each("first lists", devices, lambda device: reconnect(device, server.nodes[0], len(peers)))
        first_us = 1e6 * (server.cpu_s() - cpu) / len(devices)
        cpu = server.cpu_s()
        await reconnect_all(devices)
        second_us = 1e6 * (server.cpu_s() - cpu) / len(devices)
        for _ in range(WARM_UP_PASSES):
            await reconnect_all(devices)
        count, began, cpu = 0, time.monotonic(), server.cpu_s()
        while time.monotonic() - began < run.seconds:
            await reconnect_all(devices)
            count += len(devices)
        return {"us_each": 1e6 * (server.cpu_s() - cpu) / count, "first_us": first_us, "second_us": second_us}

    with servers(run, nodes, {"tokenAuthOn": "true", "clientApi.addr": "", "clientApi.requestsPerSecond": 0}) as server:
        post_all(server.nodes[0], "/user/token", ({"uid": uid, "token": "secret"} for uid in uids))
        in_parallel(server.nodes[0], peers, lambda api, peer: api.send_batch(peer, uids, payload()))
        time.sleep(OVERLAP_S)
        return asyncio.run(main())


def badges(run: Run) -> Figures:
    uids, peers = [f"user{i}" for i in range(run.scaled(1000))], [f"peer{i}" for i in range(49)]
    arrivals: queue.Queue[Any] = queue.Queue()

    def notify(messages: int) -> tuple[float, list[int | None]]:
        """The CPU time until every device is notified of each message, and their badges."""
        cpu = server.cpu_s()
        found: list[int | None] = []
        post_all(node, "/message/send", (message("sender", "room") for _ in range(messages)))
        while len(found) < messages * len(uids):
            try:
                found += [device.get("badge") for device in arrivals.get(timeout=LIMIT_S)["devices"]]
            except queue.Empty:
                raise Failed(f"only {len(found)} notifications have come") from None
        return 1e6 * (server.cpu_s() - cpu), found

    with back_end(lambda _, body: arrivals.put(body)) as url, \
            servers(run, 1, {"push.httpAddr": url, "push.badge": "true"}) as server:
        node = server.nodes[0]
        in_parallel(node, peers, lambda api, peer: api.send_batch(peer, uids, payload()))
        Api(node.http).post("/channel", {"channel_id": "room", "channel_type": 2, "subscribers": ["sender", *uids]})
        settle(node)  # these messages find no device
        post_all(node, "/push/register", map(registration, uids))
        singles = [notify(1) for _ in range(6)]
        burst_us, burst = notify(20)
    for unread, (_, found) in enumerate(singles, len(peers) + 1):
        if set(found) - {unread, None}:
            raise Failed(f"badges of {set(found)} in place of {unread}")
    return {"us_each": statistics.median(us for us, _ in singles[1:]), "first_us": singles[0][0], "burst_us": burst_us,
            "badge_percent": 100 - 100 * burst.count(None) / len(burst)}


def reminders(run: Run) -> Figures:
    """The CPU time of a reminder, on a node with few and with twenty times as many chats that are unread and not due."""
    arrivals: queue.Queue[Any] = queue.Queue()
    batch = run.scaled(500)

    def remind(sender: str, chats: int) -> float:
        Api(server.nodes[0].http).send_batch(sender, [f"user{i}" for i in range(chats)], payload())
        cpu, left = server.cpu_s(), chats
        while left > 0:
            try:
                left -= len(arrivals.get(timeout=LIMIT_S))
            except queue.Empty:
                raise Failed(f"{left} reminders have not come") from None
        return 1e6 * (server.cpu_s() - cpu) / chats

    with back_end(lambda _, body: arrivals.put(body)) as url, \
            servers(run, 1, {"webhook.httpAddr": url, "webhook.focusEvents": "msg.unread", "webhook.unreadAfter": "2s"}) as server:
        remind("first", batch)
        few = remind("second", batch)
        for i in range(18):
            remind(f"more{i}", batch)
        many = remind("last", batch)
    return {"us_each": few, "growth_percent": 100 * many / few}


RECONNECT = "login, list and total with 200 conversations and nothing new"
ROWS = {
    "app": Row("a whole app on three nodes with three shards each, behind Caddy, then kill -9 of one", whole_app,
               targets={"us_each": "<= 0.6", "send_p50_ms": "<= 1", "requests_each": "<= 1.05", "raft_each": "<= 1.1, build <= 340",
                        "syncs_each": "<= 1.1, build <= 20", "rows_read_each": "<= 1.1, build <= 1600",
                        "wake_ups_each": "<= 1.15, build <= 1000", "badge_percent": "build 100"}),
    "app-shards": Row("the app with three shards a node and with one", whole_app, reference=ONE_SHARD,
                      targets={"us_each": "<= 1.15"}),
    "app-single": Row("the app on one node and on three", whole_app, side=ONE_NODE, reference="build"),
    "app-session": Row("the app on one node: a session's CPU time in the node and in Caddy", functools.partial(whole_app, nodes=1),
                       targets={"total_us_each": "<= 1.05"}),
    "app-capacity": Row("the sessions a second at which one core, with a node and Caddy, answers 99% within 200 ms",
                        functools.partial(whole_app, nodes=1, finds_capacity=True), reference="build"),
    "app-reminders": Row("the app with webhook.unreadAfter and without", whole_app, side=REMINDING, reference="build",
                         targets={"us_each": "<= 1.1"}),
    "reminders": Row("500 reminders beside 500 and beside 10,000 unread chats", reminders, reference="build",
                     targets={"growth_percent": "build <= 150"}),
    "reconnect": Row(RECONNECT, functools.partial(reconnects, nodes=1), targets={"us_each": "<= 1.1"}),
    "reconnect-cluster": Row("three nodes, " + RECONNECT, functools.partial(reconnects, nodes=3),
                             targets={"us_each": "<= 1.1"}),
    "badges": Row("a message to 1,000 offline members with 50 conversations each, then a burst of 20", badges,
                  targets={"us_each": "<= 1.1", "badge_percent": "build 100"}),
}
