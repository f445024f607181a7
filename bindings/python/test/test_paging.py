"""Every paged call and route ends, with each item once, at sizes around a multiple of the page."""
import itertools
import json
import time
import urllib.parse
import urllib.request

import wkim
from test_remote import Served
from test_wkim import LIMIT
from wkim.client import SyncClient

# isort: split
from receiver import Receiver

PAGE = 3
ROOM = {"channel_id": "room", "channel_type": 2}
READER = {**ROOM, "login_uid": "u1"}
LISTS = {"channel_id": "lists", "channel_type": 2}
PORTS = {"api": "httpAddr", "manager": "manager.addr", "client": "clientApi.addr"}
V1 = "manager GET /manager/v1/"


class Paging(Served):
    def http(self, route, **fields):
        side, method, path = route.split()
        headers = {"X-WK-Uid": "u1", "X-WK-Device-Flag": "0", "Authorization": "Bearer t"} if side == "client" else {"token": "secret"}
        query, body = ("?" + urllib.parse.urlencode(fields), None) if method == "GET" else ("", json.dumps(fields).encode())
        request = urllib.request.Request(self.service.address(PORTS[side]) + path + query, body,
                                         {"Content-Type": "application/json", **headers})
        with self.opener.open(request, timeout=LIMIT) as response:
            return json.load(response)

    def until(self, condition):
        deadline = time.monotonic() + LIMIT
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def setUp(self):
        super().setUp()
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        receiver = Receiver()
        receiver.status = 500
        self.addCleanup(receiver.close)
        self.serve({"manager.on": True, "manager.addr": "127.0.0.1:0", "clientApi.addr": "127.0.0.1:0", "feed.on": True,
                    "clientApi.requestsPerSecond": 0, "clientApi.selfService": True, "search.on": True, "limits.shards": 2,
                    "webhook.httpAddr": receiver.url, "webhook.focusEvents": "msg.notify", "webhook.msgNotifyEventCountPerPush": 1,
                    "webhook.msgNotifyEventRetryMaxCount": 1, "tokenAuthOn": True})
        self.size = 0

    def grow(self):
        """Adds one item to every list."""
        self.size += 1
        node, uid = self.service, f"u{self.size}"
        node.token_set(uid, "t")
        self.enter(SyncClient(node.address("wsAddr"), uid, token="t"))
        self.http("manager POST /manager/v1/channel/members/add", **ROOM, list="subscribers", uids=[uid])
        node.channel_set(uid, channel_type=4)
        for of in wkim.List.ALLOW, wkim.List.DENY:
            node.members_change(**LISTS, op=wkim.ListOp.ADD, uids=[uid], of=of)
        node.people.block(["x" + uid], login_uid="u1")
        node.store.put("p", uid, "")
        sent = node.send(**ROOM, payload="hello", from_uid="poster")
        if self.size == 1:
            self.first, self.cursor = sent.message_id, node.updates(**READER).sync().cursor
            node.send("s", "", channel_type=2, client_msg_no="s", setting=wkim.Setting.STREAM)
        else:
            node.send("u1", "hi", from_uid=uid)
        node.event_put("s", "s", "stream.close", channel_type=2, event_key=uid)
        node.updates(**READER).edit(sent.message_id, "hello again", enforce=False)
        node.updates(**ROOM, login_uid=uid).react(self.first, "+")
        node.people.report(**ROOM, message_id=sent.message_id, login_uid=uid)

    def each_once(self, name, items, size=None):
        with self.subTest(name, size=self.size):
            found = [str(item) for item in itertools.islice(items, 999)]
            self.assertEqual((len(found), len(set(found))), (self.size if size is None else size,) * 2, found)

    def walk(self, route, items, key, advance, **fields):
        """advance gives the fields of the next request, or nothing after the last page."""
        for _ in range(300):
            page = self.http(route, **{"limit": PAGE, **fields})
            yield from (row[key] if key else row for row in items(page))
            if not (following := advance(page, fields)):
                return
            fields.update(following)
        self.fail(route + " does not end")

    def by_cursor(self, route, name, key, **fields):
        return self.walk(route, lambda page: page[name], key,
                         lambda page, _: page.get("next_cursor") and {"cursor": page["next_cursor"]}, **fields)

    def history(self, side, batch, up, **fields):
        """`more` leads to an empty page only at end_message_seq."""
        fields = {**READER, "limit": PAGE, "pull_mode": up, "start_message_seq": up, **fields}
        while True:
            page = (self.http(side + " POST /channel/messagesyncbatch", login_uid="u1", items=[fields])["items"][0] if batch
                    else self.http(side + " POST /channel/messagesync", **fields))
            seqs = [message["message_seq"] for message in page["messages"]]
            if not seqs and fields["start_message_seq"] == fields.get("end_message_seq") and not page["more"]:
                return
            fields["start_message_seq"] = seqs[-1] + 1 if up else seqs[0] - 1
            yield from seqs
            if not page["more"]:
                return

    def check_history(self, size):
        for way in itertools.product(("api", "client"), (False, True), (0, 1)):
            self.each_once(way, self.history(*way), size)
        for backwards, enforce in itertools.product((False, True), repeat=2):
            seqs = [m.message_seq for m in self.service.iter_history(**READER, page_size=PAGE, newest_first=backwards, enforce=enforce)]
            self.assertEqual((len(seqs), seqs), (size, sorted(set(seqs), reverse=backwards)))

    def check_calls(self, node):
        self.each_once("members", node.iter_members("room", page_size=PAGE))
        self.each_once("conversations", node.iter_conversations("u1", page_size=PAGE))
        self.each_once("users", node.users(page_size=PAGE))
        self.each_once("channels", (c for c in node.channels(page_size=PAGE) if c.channel_type == 4))
        self.each_once("records", node.store.scan("p", page_size=PAGE))
        self.each_once("reports", node.people.reports(page_size=PAGE))
        for backwards in False, True:
            self.each_once("after", node.iter_history(**ROOM, after_seq=1, page_size=PAGE, newest_first=backwards), self.size - 1)

    def check_cursors(self):
        for route, name, key, fields in (
                ("api GET /channel/subscribers", "subscribers", None, ROOM), ("client GET /channel/subscribers", "subscribers", "uid", ROOM),
                ("api GET /channel/blacklist", "members", "uid", LISTS), ("api GET /channel/whitelist", "members", "uid", LISTS),
                (V1 + "connections", "items", "uid", {}), (V1 + "connections", "items", "uid", {"sort": "idDesc"}),
                (V1 + "users", "items", "uid", {}), (V1 + "user/conversations", "items", "channel_id", {"uid": "u1"}),
                (V1 + "channels", "items", "channel_id", {"channel_type": 4}), (V1 + "channel/members", "items", "uid", ROOM),
                (V1 + "messages", "items", "message_seq", ROOM), (V1 + "messages", "items", "message_seq", {"from_uid": "poster"}),
                (V1 + "reports", "items", "id", {}), (V1 + "audit", "items", "id", {"q": "members/add"}),
                (V1 + "audit/node", "items", "id", {"q": "members/add"})):
            self.each_once(route, self.by_cursor(route, name, key, **fields))
        self.each_once("records", self.walk("api POST /store/scan", lambda p: p["records"], "key",
                                            lambda p, _: p["more"] and {"cursor": p["cursor"]}, partition="p"))
        feed = (change for slot in range(4) for change in self.walk(
            "api POST /feed/read", lambda p: p["slots"][0]["changes"], None,
            lambda p, _: p["slots"][0]["more"] and {"cursors": p["slots"]}, cursors=[{"slot": slot, "cursor": ""}]))
        self.each_once("feed", (c["key"] for c in feed if (c["kind"], c.get("channel_id")) == ("message", "room")))

    def check_chat(self, post):
        search = post + "/plugins/wk.plugin.search/usersearch"
        words = {"uid": "u1", "payload": {"content": "again"}}
        self.until(lambda: self.http(search, **words)["total"] == self.size)
        for name, items in {
            "blocked": self.by_cursor(post + "/user/blocked", "uids", None, login_uid="u1"),
            "list": self.by_cursor(post + "/conversation/list", "conversations", "channel_id", uid="u1"),
            "sync": self.walk(post + "/conversation/sync", list, "channel_id", lambda p, f: p and {"page": f["page"] + 1},
                              uid="u1", msg_count=1, page=1, page_size=PAGE),
            "search": self.walk(search, lambda p: p["messages"], "message_seq", lambda p, f: p["messages"] and {"page": f["page"] + 1},
                                **words, page=1),
            "updates": self.walk(post + "/channel/messageupdates", lambda p: p["updates"], "message_id",
                                 lambda p, _: p["more"] and {"update_cursor": p["next_update_cursor"]}, **READER, update_cursor=self.cursor),
            "reactions": self.walk(post + "/message/reactions", lambda p: p["uids"], None, lambda p, _: p["more"] and {"after": p["uids"][-1]},
                                   **READER, message_id=str(self.first), emoji="+"),
        }.items():
            self.each_once(post + name, items)

    def check_offsets(self):
        self.each_once("events", self.walk("api POST /message/eventsync", lambda p: p["data"]["events"], "event_key",
                                           lambda p, _: p["data"]["more"] and {"from_msg_event_seq": p["data"]["next_msg_event_seq"]},
                                           channel_id="s", channel_type=2, client_msg_no="s"))
        for order in "id", "idDesc":
            self.each_once(order, self.walk("api GET /connz", lambda p: p["connections"] or [], "uid",
                                            lambda p, f: p["connections"] and {"offset": f["offset"] + PAGE}, offset=0, sort=order))
        for up, (path, key, fields) in itertools.product((0, 1), (
                ("users", "created_at", {}), ("devices", "created_at", {}), ("channels", "created_at", {"channel_type": 4}),
                ("nodes/1001/channels", "created_at", {"channel_type": 4}), ("messages", "message_id", {"from_uid": "poster"}),
                ("messages", "message_seq", ROOM))):
            def advance(page, _, key=key, up=up):
                return page["more"] and {"offset_" + key: page["data"][up - 1][key]}
            rows = self.walk("api GET /cluster/" + path, lambda p: p["data"], key, advance, **fields, pre=up, **{"offset_" + key: up})
            self.each_once((path, key, up), rows, self.size - (up and key == "message_seq"))

    def commands(self):
        uid = f"cat{self.size}"
        for _ in range(self.size):
            self.service.send_command([uid], "go")
        while page := self.http("api POST /message/sync", uid=uid, limit=PAGE):
            yield from (message["message_id"] for message in page)
            self.http("api POST /message/syncack", uid=uid, last_message_seq=page[-1]["message_seq"])

    def test_lists(self):
        remote = self.connect()
        for size in 2 * PAGE - 1, 2 * PAGE, 2 * PAGE + 1:
            while self.size < size:
                self.grow()
            for side, node in ("api", self.service), ("client", remote):
                self.check_chat(side + " POST ")
                self.check_calls(node)
            self.check_history(size)
            self.each_once("up to an end", self.history("api", False, 1, end_message_seq=size), size - 1)
            self.each_once("down to an end", self.history("api", False, 0, start_message_seq=size, end_message_seq=1), size - 1)
            self.check_cursors()
            self.check_offsets()
            self.each_once("commands", self.commands())
        for size, index in (6, 0), (5, 2), (4, 0), (3, -1):  # holes at both ends and within
            self.service.delete(self.service.history(**ROOM)[index])
            self.check_history(size)

    def test_dead_letters_and_their_log_lines(self):
        while self.size <= 2 * PAGE:
            self.size += 1
            self.service.send("bob", "hello")
            self.until(lambda: self.http(V1 + "webhooks/dead")["total"] == self.size)
            self.each_once("letters", self.by_cursor(V1 + "webhooks/dead", "items", "id"))
            self.each_once("log", self.by_cursor(V1 + "logs", "items", None, q="reason=attempts"))
