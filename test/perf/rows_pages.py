"""Reads whose cost must not follow the size of the data. `growth` is the CPU time at the large size over the small."""

import functools
import statistics
import time
from collections.abc import Callable, Mapping
from typing import Any

from app_cluster import message, post_all
from cluster import uid_per_slot
from growth import settle
from loads import servers
from paired import Figures, Row, Run
from programs import Api, Failed, Node

SLOTS = 8
SETTINGS = {"storage.sync": "false", "cluster.slotCount": SLOTS}
EXPIRE_S = 1


def group(node: Node, name: str, *members: str) -> dict[str, object]:
    channel = {"channel_id": name, "channel_type": 2}
    Api(node.http).post("/channel", {**channel, "subscribers": ["anna", *members]})
    return channel


def write(node: Node, name: str, count: int, **more: object) -> None:
    post_all(node, "/message/send", (message("anna", name, **more) for _ in range(count)))


def cost_us(node: Node, path: str, body: Mapping[str, object], right: Callable[[Any], bool]) -> float:
    """The median CPU time of a request."""
    api, times = Api(node.http), []
    settle(node)
    for _ in range(15):
        cpu = node.cpu_s()
        answer = api.post(path, body)
        times.append(node.cpu_s() - cpu)
        if not right(answer):
            raise Failed(f"{path}: {str(answer)[:400]}")
    return 1e6 * statistics.median(times)


def growth(small_us: float, large_us: float) -> Figures:
    return {"us_each": large_us, "small_us": small_us, "growth": large_us / small_us}


def total_beside_expired(run: Run) -> Figures:
    groups, unread = 10, run.scaled(5000)
    with servers(run, 1, SETTINGS) as server:
        node = server.nodes[0]

        def total_us() -> float:
            return cost_us(node, "/conversations/unread", {"uid": "bob"}, lambda got: got["total"] == groups * unread)

        for i in range(groups):
            group(node, f"room{i}", "bob")
            write(node, f"room{i}", unread)
        without = total_us()
        for name in uid_per_slot(SLOTS):
            group(node, name, "cleo")
            write(node, name, 260, expire=EXPIRE_S)
        time.sleep(EXPIRE_S + 1)
        return growth(without, total_us())


def list_with_expired(run: Run) -> Figures:
    """The chat's first message stays, and so is the last one that a list can show."""
    costs = []
    with servers(run, 1, SETTINGS) as server:
        node = server.nodes[0]
        for uid, count in ("bob", run.scaled(3000)), ("cleo", run.scaled(30000)):
            group(node, f"of-{uid}", uid)
            write(node, f"of-{uid}", 1)
            write(node, f"of-{uid}", count, expire=EXPIRE_S)
            time.sleep(EXPIRE_S + 1)
            costs.append(cost_us(node, "/conversation/list", {"uid": uid}, lambda got: [
                row["last_message"] and int(row["last_message"]["message_seq"]) for row in got["conversations"]] == [1]))
    return growth(*costs)


def cursor_through_deletions(run: Run) -> Figures:
    costs = []
    with servers(run, 1, SETTINGS) as server:
        node, api = server.nodes[0], Api(server.http)
        for count in 100 * run.scaled(10), 1000 * run.scaled(10):
            channel = group(node, f"room{count}", "bob")
            write(node, f"room{count}", count + 1)
            request = {**channel, "login_uid": "bob", "include": ["deletions"]}
            start = api.post("/channel/messageupdates", request)["next_update_cursor"]
            for first in range(2, count + 2, 100):
                api.post("/message/delete", {**channel, "message_seqs": list(range(first, first + 100))})
            settle(node)
            page, deleted, cpu = {"more": True, "next_update_cursor": start}, 0, node.cpu_s()
            while page["more"]:
                page = api.post("/channel/messageupdates", {**request, "update_cursor": page["next_update_cursor"]})
                deleted += len(page.get("deleted", []))
            costs.append(1e6 * (node.cpu_s() - cpu))
            if deleted != count:
                raise Failed(f"the cursor reports {deleted} of {count} deletions")
    return growth(*costs)


def page_of_reactors(run: Run) -> Figures:
    costs = []
    with servers(run, 1, SETTINGS) as server:
        node = server.nodes[0]
        for count in 20 * run.scaled(25), 200 * run.scaled(25):
            uids = [f"user{i}" for i in range(count)]
            channel = group(node, f"room{count}", *uids)
            sent = Api(node.http).post("/message/send", message("anna", f"room{count}"))["data"]
            at = {**channel, "message_id": sent["message_idstr"], "emoji": "+1"}
            post_all(node, "/message/reaction", ({**at, "login_uid": uid, "on": True} for uid in uids))
            costs.append(cost_us(node, "/message/reactions", {**at, "login_uid": "anna", "limit": 20},
                                 lambda got: len(got["uids"]) == 20))
    return growth(*costs)


def page_of_sync(run: Run) -> Figures:
    """One account grows. Its first reads at each size, which make rows dormant in the background, do not count."""
    costs, written = [], 0
    request = {"uid": "bob", "msg_count": 1, "page": 1, "page_size": 20}
    with servers(run, 1, {"storage.sync": "false"}) as server:
        node, api = server.nodes[0], Api(server.http)
        for count in 20 * run.scaled(25), 200 * run.scaled(25):
            for first in range(written, count - 20, 500):
                api.send_batch("bob", [f"user{i}" for i in range(first, min(first + 500, count - 20))], b"hello")
            newest, written = [f"user{i}" for i in range(count - 20, count)], count
            for peer in newest:
                time.sleep(0.002)
                api.send_batch(peer, ["bob"], b"hello")
            for _ in range(3):
                api.post("/conversation/sync", request)
                settle(node)
            costs.append(cost_us(node, "/conversation/sync", request, functools.partial(is_page_of, newest[::-1])))
    return growth(*costs)


def is_page_of(peers: list[str], page: Any) -> bool:
    return [row["channel_id"] for row in page] == peers


def list_with_profiles(run: Run) -> Figures:
    """Half of the chats are groups, so a list has 75 profiles. The node has the default number of slots."""
    with servers(run, 1, {"storage.sync": "false"}) as server:
        node, api = server.nodes[0], Api(server.http)
        for i in range(50):
            sender, look = f"user{i}", {"name": f"Name {i}", "avatar": f"https://example.com/{i}.png"}
            chat = group(node, f"room{i}", "bob", sender) if i % 2 else {"channel_id": "bob", "channel_type": 1}
            for whose in [{"uid": sender}, chat][:1 + i % 2]:
                api.post("/profile/set", {**whose, **look})
            api.post("/message/send", {**message(sender, ""), **chat})
        settle(node)
        included, requests, before = run.side == "profiles", run.scaled(1000), node.cpu_s()
        for _ in range(requests):
            page = api.post("/conversation/list", {"uid": "bob", "enforce": True, "include_profiles": included})
            if [bool(row.get("profile", {}).get("name")) for row in page["conversations"]] != [included] * 50:
                raise Failed(f"the list is {str(page)[:400]}")
        return {"us_each": 1e6 * (node.cpu_s() - before) / requests}


INDEPENDENT = {"growth": "build near 1"}
ROWS = {
    "expired-total": Row("an unread total, with and without expired messages in other people's chats",
                         total_beside_expired, targets=INDEPENDENT),
    "expired-list": Row("listing a chat with 30,000 expired messages, and with 3,000", list_with_expired,
                        targets=INDEPENDENT),
    "deletions": Row("an update cursor through 10,000 deletions, and through 1,000", cursor_through_deletions,
                     targets={"growth": "build <= 12"}),
    "profiles": Row("a list of 50 conversations, with profiles and without", list_with_profiles,
                    side="profiles", reference="build", targets={"us_each": "<= 1.5"}),
    "sync-page": Row("a page of 20 of /conversation/sync with 5,000 conversations, and with 500", page_of_sync,
                     targets={"growth": "build <= 3"}, default=True),
    "reactors": Row("a page of 20 of 5,000 reactors, and of 500", page_of_reactors, targets=INDEPENDENT),
}
