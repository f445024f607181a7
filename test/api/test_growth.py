#!/usr/bin/env python3
"""A page costs what it returns: each paged route reads as many rows on a node with ten times the data.

The routes come from the OpenAPI descriptions, so a new one fails until it has a row in CASES. The cost is
wkim_store_rows_read_total, which includes skipped tombstones. It is that of a repeated request: the first one
after a change of leader may have to find the gaps of a channel. -v prints the figures.

Retention is held at first, so that pages have to pass expired messages that are still stored. The last test lets it
run, accounts for all that it reads, and measures the pages again.
"""
import concurrent.futures
import contextlib
import itertools
import json
import re
import sys
import typing
import unittest
import zlib

import client_api
import server as srv
import test_docs as docs
import wkproto
from manager import ACCOUNTS, Manager
from receiver import Receiver
from updates import RED, b64

SIZE, PAGE, KEPT = 100, 20, 25
SLOTS = 2
EXPIRED = 'wkim_retention_removed_total{reason="expired"}'
ROWS_PER_REMOVAL = 40   # About 23 are read, including the scans that a new leader makes once.
# Ten times the data for a route that scans, and as much again for superseded versions of rows. How many of those are
# left depends on timing: only the large node makes conversations dormant and wakes them. A quadratic cost would be 100.
SCAN_FACTOR = 20
PAGING = re.compile(r"(\w+_)?(limit|cursors?)|page(_size)?|offset(_\w+)?|msg_count|after")
TEXT = json.dumps({"type": 1, "content": "hello"})
# Bob's chats. Each starts with KEPT messages; those that are `buried` end with as many.
CHATS = ["plain", "expired", "deleted", "mixed", "expired-buried", "deleted-buried", "expiring"]


def group(name):
    return {"channel_id": name, "channel_type": 2}


class Case(typing.NamedTuple):
    """The fields of a request; a callable value is given the node."""
    name: str
    fields: dict
    empty: bool = False     # this test has nothing for it to list
    scans: str = ""         # why the cost does grow; it must then be linear at most


def per_chat(fields):
    return [Case(chat, fields(group(chat))) for chat in CHATS]


def history(**common):
    def window(name, **fields):
        return [Case(f"{chat}, {name}", {**common, **group(chat), "limit": PAGE, **fields}) for chat in CHATS]
    return (window("newest") + window("up", start_message_seq=KEPT - 5, pull_mode=1)
            + window("down", start_message_seq=lambda node: node.size + KEPT, pull_mode=0))


def search(fields):
    return [Case("all match", {"payload": {"content": "hello"}, "limit": PAGE, **fields})]


BY_AGE = "no table is ordered by time"
BOB, READER, LIMIT = {"uid": "bob"}, {"login_uid": "bob"}, {"limit": PAGE}
NOT_IN_THE_STORE = [Case("from memory or files", LIMIT, empty=True)]
MEMBERS = [Case("first", {**group("lists"), **LIMIT}),
           Case("after removals", {**group("emptied"), **LIMIT}, scans="their tombstones stay until a compaction")]
EVENTS = [Case("oldest message", {**group("deleted"), "client_msg_no": "stream", "from_uid": "anna"},
               scans="the search for a client_msg_no reads a row for each block of later messages")]
# By path, for every port that has it. None: the parameter does not page through rows.
CASES = {
    "/channel/messagesync": history(**READER),
    "/channel/messagesyncbatch": per_chat(lambda chat: {**READER, "items": [{**chat, **LIMIT}]}),
    "/channel/messageupdates": [
        Case(chat, {**READER, **group(chat), **LIMIT, "include": ["deletions"],
                    "update_cursor": lambda node, chat=chat: node.cursors[chat]})
        for chat in ("deleted", "mixed", "deleted-buried")],
    "/message/reactions": [
        Case(name, {**READER, **group("lists"), **LIMIT, "emoji": "+1", "message_id": lambda node: node.vote,
                    "after": after}) for name, after in (("first", ""), ("later", "u00050"))],
    "/message/eventsync": EVENTS,
    "/cluster/message/eventsync": EVENTS,
    "/message/sync": [Case("after expired ones", {**BOB, **LIMIT})],
    "/file/list": [Case(kind or "all", {"login_uid": "anna", "uid": "anna", **group("files"), **LIMIT, "kind": kind}) for kind in ("", "image")],
    "/channel/subscribers": MEMBERS,
    "/channel/blacklist": MEMBERS[:1],
    "/channel/whitelist": MEMBERS[:1],
    "/user/blocked": [Case("first", {**BOB, **LIMIT})],
    "/group/bans": [Case("first", {**READER, **group("lists"), **LIMIT})],
    "/group/mutes": [Case("first", {**READER, **group("lists"), **LIMIT})],
    "/manager/v1/reports": [Case("first", LIMIT)],
    "/conversation/list": [
        Case("long chats", {**BOB, **LIMIT}), Case("many chats", {"uid": "carl", **LIMIT}),
        Case("changes", {**BOB, **LIMIT, "completed_coverage": lambda node: node.coverage})],
    "/conversation/sync": [
        Case("long chats", {**BOB, "msg_count": 5}),
        Case("many chats", {"uid": "carl", "msg_count": 1, "page": 1, "page_size": PAGE})],
    "/conversation/syncByChannels": per_chat(lambda chat: {**BOB, "msg_count": PAGE, "channels": [chat]}),
    "/conversation/syncMessages": [
        case._replace(name=f"{case.name}, order {order}") for order in (0, 1)
        for case in per_chat(lambda chat, order=order: {
            **BOB, "msg_count": PAGE, "order_by_last": order, "channels": [{**chat, "last_msg_seq": KEPT - 5}]})],
    "/plugins/wk.plugin.search/usersearch": search(BOB),
    "/plugins/wk.plugin.search/search": search({"channels": [{"channelId": "plain", "channelType": 2}]}),
    "/store/scan": [Case("first", {"partition": "anna", **LIMIT})],
    "/feed/read": [Case("copy", {"cursors": [{"slot": 0, "cursor": ""}], **LIMIT}),
                   Case("changes", {"cursors": lambda node: node.feed, **LIMIT})],
    "/feed/ack": None,
    "/cluster/backup/stream/read": None,
    "/cluster/backup/stream/files": None,
    "/manager/v1/users": [Case("all", LIMIT, scans=BY_AGE)],
    "/manager/v1/user/conversations": [Case("long chats", {**BOB, **LIMIT}),
                                       Case("many chats", {"uid": "carl", **LIMIT})],
    "/manager/v1/channels": [Case("all", LIMIT, scans=BY_AGE)],
    "/manager/v1/channel/members": MEMBERS,
    "/manager/v1/messages": [*per_chat(lambda chat: {**chat, **LIMIT}), Case("all", LIMIT, scans=BY_AGE)],
    "/cluster/users": [Case("one", {**BOB, **LIMIT}), Case("all", LIMIT, scans=BY_AGE)],
    "/cluster/devices": [Case("one", {**BOB, **LIMIT}), Case("all", LIMIT, scans=BY_AGE)],
    "/cluster/conversations": [Case("long chats", {**BOB, **LIMIT}), Case("all", LIMIT, scans=BY_AGE)],
    "/cluster/messages": [*per_chat(lambda chat: {**chat, **LIMIT}), Case("all", LIMIT, scans=BY_AGE)],
    "/cluster/channels": [*per_chat(lambda chat: {**chat, **LIMIT}), Case("all", LIMIT, scans=BY_AGE)],
    "/cluster/nodes/{id}/channels": [Case("all", LIMIT, scans=BY_AGE)],
    **dict.fromkeys(["/connz", "/varz", "/manager/v1/connections", "/manager/v1/logs", "/manager/v1/audit",
                     "/manager/v1/audit/node", "/manager/v1/webhooks/dead"], NOT_IN_THE_STORE),
    **dict.fromkeys(["/manager/v1/refusals", "/manager/v1/refusals/node"],
                    [Case("in memory", {"from_uid": "bob", **LIMIT}, empty=True)]),
}


def longest_list(value):
    inner = value.values() if isinstance(value, dict) else value if isinstance(value, list) else []
    return max([len(value) if isinstance(value, list) else 0, *map(longest_list, inner)])


class Node:
    """A server in which everything that a route lists exists `size` times."""

    def __init__(self, server, size):
        self.server, self.size = server, size
        self.manager, self.api = Manager([server], "admin"), Manager([server])
        self.api.ports, self.api.headers = itertools.repeat(server.ports["http"]), {"token": server.token}
        self.callers = {uid: client_api.Caller(server, uid) for uid in ("anna", "bob", "carl")}
        self.feed = self.end_of_feed()
        self.fill_lists()
        self.fill_files()
        self.coverage = self.ok("/conversation/list", **BOB)["coverage"]
        self.fill_chats()

    def ok(self, path, **body):
        status, answer = self.server.post(path, body, timeout=60)
        assert status == 200, (path, answer)
        return answer

    def in_parallel(self, work, items):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(work, items))

    def command(self, **more):
        self.ok("/message/send", **group("plain"), from_uid="anna", payload=b64("do"), header={"sync_once": 1}, **more)

    def end_of_feed(self):
        page = {"cursor": "", "more": True}
        while page["more"]:
            [page] = self.ok("/feed/read", cursors=[{"slot": 0, "cursor": page["cursor"]}])["slots"]
        return [{"slot": 0, "cursor": page["cursor"]}]

    def fill_lists(self):
        uids = [f"u{i:05}" for i in range(self.size)]
        self.ok("/user/token/batch", users=[{"uid": uid, "token": "t", "device_flag": 1} for uid in uids])
        self.ok("/message/sendbatch", from_uid="carl", subscribers=uids, payload=b64("hi"), **RED)
        self.ok("/channel/batch", channels=[group(uid + "s") for uid in uids])
        self.ok("/channel", **group("lists"), subscribers=["anna", "bob", *uids])
        self.ok("/channel", **group("emptied"), subscribers=["bob", *uids, *(f"v{i}" for i in range(KEPT))])
        self.ok("/channel/subscriber_remove", **group("emptied"), subscribers=uids)
        self.vote = str(self.ok("/message/send", **group("lists"), from_uid="anna",
                                payload=b64("vote"), **RED)["data"]["message_id"])

        def fill(uid):
            self.ok("/message/reaction", **group("lists"), login_uid=uid, message_id=self.vote, emoji="+1", on=True)
            self.ok("/store/put", partition="anna", key=uid, value=b64("v"))
            self.ok("/message/report", **group("lists"), login_uid=uid, message_id=self.vote)
        self.in_parallel(fill, uids)
        self.ok("/channel/whitelist_add", **group("lists"), uids=["anna", "bob", *uids])
        self.ok("/channel/blacklist_add", **group("lists"), uids=["not-" + uid for uid in uids])
        self.ok("/group/member", **group("lists"), member="bob", role="owner")
        self.ok("/group/member", **group("lists"), member=uids[0], mute_until=-1)
        self.ok("/channel/blacklist_add", channel_id="bob", channel_type=1, uids=uids)

    def fill_files(self):
        """The pictures are the oldest files."""
        self.ok("/channel", **group("files"), subscribers=["anna"])

        def attach(content_type):
            file = self.ok("/file/upload", **group("files"), login_uid="anna", size=1, content_type=content_type)["file_id"]
            self.ok("/message/send", **group("files"), from_uid="anna", payload=b64(file))
        for content_type in "image/png", "text/plain":
            self.in_parallel(attach, [content_type] * (self.size // 2))

    def send(self, client, chat, expires):
        """A message for each time limit."""
        for start in range(0, len(expires), 200):
            sent = [client.send(chat, 2, TEXT.encode(), flags=wkproto.RED_DOT, expire=expire) for expire in expires[start:start + 200]]
            for number in sent:
                assert client.wait("SENDACK", clientSeq=number)["reasonCode"] == 1

    def fill_chats(self):
        anna = wkproto.login(self.server.tcp, "anna", flag=1, token=self.callers["anna"].token)
        self.cursors = {}
        for chat in CHATS:
            self.ok("/channel", **group(chat), subscribers=["anna", "bob"])
            stream = {**group(chat), "from_uid": "anna", "client_msg_no": "stream"}
            self.ok("/message/send", **stream, payload=b64(TEXT), is_stream=1, **RED)
            self.ok("/message/event", **stream, event_id="1", event_type="stream.close", payload={})
            self.cursors[chat] = self.ok("/channel/messageupdates", **READER, **group(chat))["next_update_cursor"]
            kind = chat.removesuffix("-buried")
            limits = {"expired": [1, 1], "mixed": [1, 0], "expiring": [3600, 1]}.get(kind, [0, 0])
            self.send(anna, chat, [0] * (KEPT - 1) + limits * (self.size // 2) + [0] * KEPT * (kind != chat))
            doomed = {"deleted": range(KEPT + 1, KEPT + self.size + 1),
                      "mixed": range(KEPT + 2, KEPT + self.size + 1, 2)}.get(kind, [])
            for start in range(0, len(doomed), 100):
                self.ok("/message/delete", **group(chat), message_seqs=list(doomed[start:start + 100]))
        anna.close()
        self.in_parallel(lambda _: self.command(expire=1), range(self.size))
        for _ in range(KEPT):
            self.command()

    def settle(self):
        """Until all messages with a short time limit have expired, and the search index is complete."""
        srv.wait_for(lambda: self.ok("/message/sync", **BOB, limit=1)[0]["message_seq"] > self.size)
        srv.wait_for(lambda: not self.ok("/plugins/wk.plugin.search/search", payload={"content": "hello"})["partial"])

    def metric(self, series):
        return int(re.search(rf"^{series} (\d+)", self.server.call("GET", "/metrics")[1], re.M)[1])

    def rows_read(self):
        return self.metric("wkim_store_rows_read_total")

    def await_passes(self):
        """Lets a message expire in each slot, and waits until retention has removed them. All earlier ones must be gone."""
        removed = self.metric(EXPIRED)
        for name in {zlib.crc32(name.encode()) % SLOTS: name for name in (f"probe{i}" for i in range(16))}.values():
            self.ok("/channel", **group(name), subscribers=["gina"])
            self.ok("/message/send", **group(name), from_uid="gina", payload=b64("soon"), expire=1, wait=1)
        srv.wait_for(lambda: self.metric(EXPIRED) == removed + SLOTS, 60, "a pass in each slot")

    def cost(self, request):
        """Of the second of two equal requests; and its answer."""
        request()
        before = self.rows_read()
        answer = request()
        return self.rows_read() - before, answer

    def request(self, side, method, path, fields):
        fields = {name: value(self) if callable(value) else value for name, value in fields.items()}
        path = path.replace("{id}", "1001")
        if side == "CLIENT":
            return self.callers[fields.get("uid", "bob")].ok(path, method, **fields)
        if side == "MANAGER":
            return self.manager.ok(method, path, **fields)
        return self.api.ok(method, path, **fields)

    def paged_routes(self):
        specs = {"API": self.api.get("/docs/openapi.json"), "CLIENT": self.api.get("/docs/client.json"),
                 "MANAGER": self.manager.get("/docs/openapi.json")}
        for side, spec in specs.items():
            for path, method, op in docs.operations(spec):
                body = op.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
                names = [p["name"] for p in op["parameters"]]
                names += [place.rpartition(".")[2] for place, _ in docs.names(docs.resolved(spec, body), "")]
                if any(PAGING.fullmatch(name) for name in names):
                    yield side, method, path


class Growth(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        hook = Receiver()
        cls.addClassCleanup(hook.close)
        options = {**client_api.OPTIONS, **ACCOUNTS, "mode": "debug", "api": {"metrics": True},
                   "storage": {"sync": False}, "cluster": {"slotCount": SLOTS}, "clients": {"adminsModerate": True},
                   "retention": {"scanInterval": "1s"},
                   "webhook": {"httpAddr": f"http://127.0.0.1:{hook.port}/", "focusEvents": ["user.onlinestatus"]}}
        cls.nodes, cls.holds = [], contextlib.ExitStack()
        for size in SIZE, 10 * SIZE:
            server = srv.Server(options, token="manager")
            cls.addClassCleanup(server.close)
            cls.addClassCleanup(cls.holds.close)
            cls.holds.enter_context(server.hold("retention"))
            client_api.open_port(server)
            cls.nodes.append(Node(server.start(), size))
        for node in cls.nodes:
            node.settle()

    def check(self, name, request, factor=1.0):
        """The slack allows for a binary search, for where the gaps happen to begin, and for a try on the shard that gives
        up among deleted rows, which depends on the last flush. Returns the answers."""
        def compare():
            (small, first), (large, second) = (node.cost(lambda node=node: request(node)) for node in self.nodes)
            self.assertLessEqual(large, small * factor * 1.2 + 80, f"{name}: {small} rows become {large}")
            if "-v" in sys.argv:
                print(f"{small:6} {large:6}  {name}")
            return first, second
        return srv.eventually(compare, seconds=5)   # background work reads too

    def check_paged_routes(self):
        routes = list(self.nodes[0].paged_routes())
        self.assertEqual({path for _, _, path in routes}, set(CASES))
        for side, method, path in routes:
            for case in CASES[path] or []:
                with self.subTest(name := f"{side} {path}: {case.name}"):
                    answers = self.check(name, lambda node, route=(side, method, path), case=case:
                                         node.request(*route, case.fields), SCAN_FACTOR if case.scans else 1)
                    self.assertTrue(case.empty or all(map(longest_list, answers)), answers)

    def test_every_paged_route(self):
        self.check_paged_routes()

    def test_an_unread_total_is_exact_and_does_not_grow_with_the_chats(self):
        answers = self.check("unread total", lambda node: node.ok("/conversations/unread", **BOB))
        self.assertEqual([answer["total"] for answer in answers],
                         [1 + (len(CHATS) + 2) * KEPT + node.size * 3 // 2 for node in self.nodes])

    def test_the_first_total_does_not_pay_for_expired_messages_of_others(self):
        for node in self.nodes:
            node.ok("/channel", **group("other"), subscribers=["anna", "dora"])
            anna = wkproto.login(node.server.tcp, "anna", flag=1, token=node.callers["anna"].token)
            node.send(anna, "other", [0] * node.size)
            anna.close()
            node.settle()
        _, large = self.nodes
        before = large.rows_read()
        self.assertEqual(large.ok("/conversations/unread", uid="dora")["total"], large.size)
        self.assertLess(large.rows_read() - before, large.size + SIZE)    # It reads each unread message for its red_dot.

    def test_dead_chats_cost_nothing(self):
        def whole_list(node):
            page = node.ok("/conversation/list", uid="erik", limit=2 * SIZE)
            self.assertTrue(page["done"])
            return len(page["conversations"])

        for node in self.nodes:
            peers = [f"u{i:05}" for i in range(node.size)]
            node.ok("/message/sendbatch", from_uid="erik", subscribers=peers, payload=b64("hi"))
            node.in_parallel(lambda peer, node=node: node.ok("/conversations/delete", uid="erik", channel_id=peer,
                                                             channel_type=1), peers[10:])
            srv.eventually(lambda node=node: whole_list(node), 120)
        self.assertEqual(self.check("dead chats", whole_list), (10, 10))

    def test_ten_times_the_commands_cost_at_most_fifteen_times(self):
        def fetch(node):
            for _ in range(10):
                node.ok("/message/sendbatch", from_uid="fred", subscribers=[f"u{i:05}" for i in range(node.size // 5)],
                        payload=b64("do"), header={"sync_once": 1})
            before, count = node.rows_read(), 0
            while page := node.ok("/message/sync", uid="fred", limit=50):
                node.ok("/message/syncack", uid="fred", last_message_seq=page[-1]["message_seq"])
                count += len(page)
            self.assertEqual(count, 2 * node.size)
            return node.rows_read() - before
        small, large = self.nodes
        srv.eventually(lambda: self.assertLessEqual(fetch(large), 15 * fetch(small)))   # background work reads too

    def test_an_update_cursor_through_ten_times_the_deletions_costs_at_most_twelve_times(self):
        def follow(node):
            page, deleted = {"more": True, "next_update_cursor": node.cursors["deleted"]}, 0
            while page["more"]:
                page = node.ok("/channel/messageupdates", **READER, **group("deleted"), include=["deletions"],
                               update_cursor=page["next_update_cursor"])
                deleted += len(page.get("deleted", []))
            return deleted
        self.assertEqual(self.check("update cursor", follow, 10), (SIZE, 10 * SIZE))

    def test_when_retention_runs_it_reads_only_what_is_due(self):
        """Its name makes it the last test."""
        before = [node.rows_read() for node in self.nodes]
        self.holds.close()
        for node, start in zip(self.nodes, before, strict=True):
            due = 4 * node.size     # Two chats and the commands have `size` expired messages each, and two chats half as many.
            srv.wait_for(lambda node=node, due=due: node.metric(EXPIRED) == due, 120, "the removal of the expired messages")
            node.await_passes()
            self.assertLessEqual(node.rows_read() - start, ROWS_PER_REMOVAL * due)
        # A pass that stepped over the deleted rows again would read two for each. Every poll of /metrics reads a few too.
        _, large = self.nodes
        srv.eventually(lambda: self.assertLess(large.cost(large.await_passes)[0], large.size, "rows in a pass with little to do"), 60)
        self.check_paged_routes()


if __name__ == "__main__":
    unittest.main()
