#!/usr/bin/env python3
"""The client API through a user's WebSocket gives the answers of HTTP, and holds up no message."""
import base64
import contextlib
import functools
import json
import random
import re
import time
import unittest
from typing import Any

import client_api
import server as srv
import visibility
import wkproto
from client_api import Caller, Scene
from socket_api import PIECE, Response, Socket, event, is_offered
from test_jwt import sign
from test_metrics import scrape
from updates import ROOM, User

HTTP_ONLY = {"/route", "/file/upload", "/file/links", "/file/list"}
HEADERS = "X-WK-Content-Epoch", "X-WK-Upgrade-Needed", "Retry-After", "WWW-Authenticate"
# These depend on the moment of the call.
VOLATILE = re.compile(rb'"(cost|version|coverage|next_cursor|cursor|next_update_cursor|current)": ?("[^"]*"|\w+)')
LONG_PAGE = {**ROOM, "limit": 100}
PATIENT = {"limits": {"httpRequestTimeout": "10m"}}
PUBLISHED = {"clientApi": {"onSockets": True}}


class Case(srv.Running, unittest.TestCase):
    def start(self, options: dict[str, Any] | None = None) -> Caller:
        self.server = client_api.serve(self, srv.merged({**PATIENT, **PUBLISHED}, options or {}))
        return Caller(self.server, "insider")

    def connect(self, caller: Caller, origin: str | None = None) -> Socket:
        socket = Socket(self.server, caller.uid, caller.token, caller.flag, origin)
        self.addCleanup(socket.close)
        return socket

    def fill_page(self, messages: int = 5) -> User:
        """Makes LONG_PAGE take several pieces, even if it is deflated."""
        user, noise = User(self.server, "insider"), random.Random(1)
        user.ok("/channel", subscribers=["insider", "member"])
        for _ in range(messages):
            user.send(base64.b64encode(noise.randbytes(22000)).decode())
        return user

    def same(self, socket: Socket, caller: Caller, path: str, body: Any, method: str = "POST") -> int:
        """Makes the call both ways, and returns its status."""
        status = int(caller.call(path, body, method)[0])
        response = socket.call(path, body, method, caller.token)
        self.assertEqual((response.status, VOLATILE.sub(b"", response.body), [response.headers.get(name) for name in HEADERS]),
                         (status, VOLATILE.sub(b"", caller.raw), [caller.headers[name] for name in HEADERS]), (caller.uid, path))
        return status

    def metric_reaches(self, name: str, value: int) -> None:
        srv.eventually(lambda: self.assertEqual(scrape(self.server).get(name), value))

    def all_is_given_back(self) -> None:
        self.metric_reaches("wkim_http_reads_waiting", 0)
        srv.eventually(lambda: self.assertLess(scrape(self.server).get("wkim_http_memory_bytes"), 32768))


class BothWays(Case):
    def test_every_route_answers_members_and_strangers_alike(self) -> None:
        self.start()
        scene = Scene(self.server)
        for caller in scene.insider, Caller(self.server, "an outsider/%41ü"):
            socket, statuses = self.connect(caller), set()
            for method, path in client_api.ROUTES:
                body = scene.body(path, ROOM)
                if path in HTTP_ONLY:
                    self.assertEqual(socket.call(path, body, method).status, 421, path)
                    continue
                statuses.add(socket.call(path, body, method).status)
                # Both calls repeat that change. The search index and the lists follow a change after a moment.
                srv.eventually(functools.partial(self.same, socket, caller, path, body, method))
            self.assertLessEqual({200, 404}, statuses)
        self.assertIn(403, statuses)

    def test_refusals_are_the_same(self) -> None:
        caller = self.start()
        socket = self.connect(caller)
        for status, body in (403, {"uid": "member"}), (403, {"login_uid": "member"}), (400, b"{"), (200, b""), (400, {"Limit": 1}):
            self.assertEqual(self.same(socket, caller, "/conversation/list", body), status, body)
        others = {(method, path) for _, method, path in srv.routes() if method in ("GET", "POST")} - set(client_api.ROUTES)
        self.assertIn(("POST", "/user/token"), others)
        for method, path in [*sorted(others), ("GET", "/chat/"), ("GET", "/chat/index.html"), ("GET", "/files/a"), ("GET", "/readyz")]:
            response = socket.call(path, {}, method)
            self.assertEqual((response.status, json.loads(response.body)["code"]), (404, "not_found"), path)

    def test_each_request_has_its_own_token_checked(self) -> None:
        stored = self.start()
        socket = self.connect(Caller(self.server, "insider", sign(sub="insider")))
        tokens = [sign(sub="insider", iat=1000, exp=int(time.time()) - 120), sign(sub="member"), Caller(self.server, "member").token,
                  sign(sub="insider", device_flag=2), "manager", ""]
        for path in "/conversation/list", "/user/blocked":  # The first runs beside its check, and the second behind it.
            self.assertEqual(self.same(socket, stored, path, {}), 200)
            for token in tokens:
                self.assertEqual(self.same(socket, Caller(self.server, "insider", token), path, {}), 401, token)
        self.assertEqual(self.server.post("/user/token", {"uid": "insider", "token": "new", "device_flag": 1})[0], 200)
        self.assertEqual(socket.call("/conversation/list", {}, token=stored.token).status, 401)
        self.assertEqual(socket.call("/conversation/list", {}, token="new").status, 200)

    def test_a_ban_and_an_erasure_end_the_requests_of_an_open_socket(self) -> None:
        self.start()
        banned, erased = (self.connect(Caller(self.server, uid)) for uid in ("banned", "erased"))
        self.assertEqual([socket.call("/conversation/list", {}).status for socket in (banned, erased)], [200, 200])
        self.assertEqual(self.server.post("/channel/info", {"channel_id": "banned", "channel_type": 1, "ban": 1})[0], 200)
        self.assert_refused_or_closed(banned, 403)
        visibility.erase(self.server, "erased")
        self.assert_refused_or_closed(erased, 401)

    def assert_refused_or_closed(self, socket: Socket, status: int) -> None:
        """The node closes such a socket, but not at once."""
        with contextlib.suppress(OSError):
            packet = socket.wait("EVENT", 60, event="response", id=socket.start("/conversation/list", {}))
            self.assertTrue(Response.begin(packet["data"]).status == status if packet else socket.closed.is_set(), packet)

    def test_both_ways_share_one_rate_and_the_counters(self) -> None:
        caller = self.start({"clientApi": {"requestsPerSecond": 1}})
        socket, began = self.connect(caller), time.monotonic()
        responses = [socket.call("/user/blocked", {}) for _ in range(20)]
        statuses = [response.status for response in responses] + [caller.call("/user/blocked", {})[0] for _ in range(20)]
        self.assertEqual(statuses[:5], [200] * 5)
        self.assertLessEqual(statuses.count(200), 6 + time.monotonic() - began)
        self.assertLessEqual({(response.status, response.headers.get("Retry-After")) for response in responses}, {(200, None), (429, "1")})
        text = self.server.call("GET", "/metrics", port="manager")[1]
        self.assertEqual(sum(map(int, re.findall(r'^wkim_http_requests_total\{.*"/user/blocked".* (\d+)$', text, re.M))), 40)

    def test_malformed_requests_are_refused_and_the_socket_stays(self) -> None:
        caller = self.start()
        socket, token = self.connect(caller), caller.token.encode()
        good = b"POST /user/blocked\n" + token + b"\n{}"
        rows = [(400, "", good), (400, "i" * 33, good), (421, "long", good + b" " * 65536)]
        rows += [(400, "bad", data) for data in (
            b"", b"POST /user/blocked", b"POST /user/blocked\n" + token, good.replace(b"POST", b"PUT"), good.replace(b"POST", b"GET"),
            good.replace(b" /", b" http://h/"), good.replace(b"blocked", b"blocked gzip"), good.replace(b"blocked", b"blocked?\0"),
            good.replace(b"\n{", b"\rX-WK-Uid: member\n{"), good.replace(b"\n{", b"\r\n{"))]
        for status, name, data in [*rows, (200, "i" * 32, good)]:
            socket.raw(event("request.more", name))
            socket.raw(event("request", name, data))
            self.assertEqual(socket.first(name or "response").status, status, data[:80])


class Offers(Case):
    def test_pages_need_an_origin_that_may_call_the_client_api(self) -> None:
        caller = self.start({"clientApi": {"origins": ["https://app.test"]}})
        for origin, offered in ((None, True), ("https://im.test", True), ("https://app.test", True), ("https://other.test", False),
                                (f"http://im.test:{self.server.ports['client']}", True), ("http://im.test:1", False), ("null", False)):
            socket = self.connect(caller, origin)
            self.assertEqual((socket.is_offered, socket.call("/user/blocked", {}).status), (offered, 200 if offered else 421), origin)

    def test_visitors_and_tcp_keep_to_http(self) -> None:
        caller = self.start({"customerService": {"visitorsOn": True}})
        visitor = self.connect(Caller(self.server, "guest___vstr", ""))
        self.assertEqual((visitor.is_offered, visitor.call("/user/blocked", {}).status), (False, 421))
        client = wkproto.login(self.server.tcp, caller.uid, flag=1, token=caller.token)
        self.addCleanup(client.close)
        self.assertFalse(is_offered(client))

    def test_a_client_api_that_is_not_published_is_only_on_its_own_port(self) -> None:
        self.server = client_api.serve(self)
        caller = Caller(self.server, "insider")
        socket = self.connect(caller)
        self.assertEqual((socket.is_offered, socket.call("/user/blocked", {}).status, caller.call("/user/blocked", {})[0]), (False, 421, 200))

    def test_a_node_without_a_client_api_offers_nothing(self) -> None:
        self.server = self.serve({**PUBLISHED, "tokenAuthOn": True, "managerToken": "manager"}, token="manager")
        socket = self.connect(Caller(self.server, "insider"))
        self.assertEqual((socket.is_offered, socket.call("/user/blocked", {}).status, socket.ping()), (False, 421, True))


class LongResponses(Case):
    def test_a_message_overtakes_a_long_response(self) -> None:
        caller = self.start()
        user, socket = self.fill_page(), self.connect(caller)
        for deflate in False, True:
            caller.ok("/channel/messagesync", **LONG_PAGE)
            name = socket.start("/channel/messagesync", LONG_PAGE, deflate=deflate)
            response = socket.first(name)
            self.assertEqual((len(response.data), "Content-Encoding" in response.headers), (PIECE, deflate))
            user.send("meanwhile")
            self.assertTrue(socket.wait("RECV", plain=b"meanwhile"))
            self.assertEqual(socket.call("/user/blocked", {}).status, 200)
            self.assertEqual([one for one in socket.kept if one.get("event") == "response.more"], [])
            self.assertEqual(socket.finish(name, response).body, caller.raw)
        self.all_is_given_back()

    def test_a_page_that_a_worker_writes_and_one_that_is_deflated_at_once(self) -> None:
        caller = self.start()
        self.fill_page(12)
        socket = self.connect(caller)
        self.assertEqual(self.same(socket, caller, "/channel/messagesync", LONG_PAGE), 200)
        one = socket.call("/channel/messagesync", {**ROOM, "limit": 1})
        self.assertLess(len(one.data), len(one.body))
        self.assertNotIn("Content-Encoding", socket.call("/user/blocked", {}).headers)

    def open_all(self, socket: Socket) -> dict[str, Response]:
        names = (socket.start("/channel/messagesync", {**ROOM, "limit": 2}, deflate=False) for _ in range(32))
        return {name: socket.first(name) for name in names}

    def test_open_requests_are_bounded_and_end_with_their_socket_or_the_node(self) -> None:
        caller = self.start({"limits": {"maxHttpMemory": "256MiB"}})
        self.fill_page()
        socket, other = self.connect(caller), self.connect(caller)
        responses = self.open_all(socket)
        self.assertEqual({(response.status, response.is_whole) for response in responses.values()}, {(200, False)})
        self.assertEqual(socket.call("/user/blocked", {}).status, 421)
        other.raw(event("request.more", "1"))
        self.assertEqual(other.call("/user/blocked", {}).status, 200)
        self.assertEqual(len({socket.finish(name, response).body for name, response in responses.items()}), 1)
        self.assertEqual(socket.call("/user/blocked", {}).status, 200)
        leaving = self.connect(caller)
        self.open_all(leaving)
        for _ in range(20):
            other.start("/channel/messagesync", LONG_PAGE)
        leaving.close()
        other.close()
        self.all_is_given_back()
        self.open_all(self.connect(caller))
        for _ in range(20):
            socket.start("/channel/messagesync", LONG_PAGE)
        self.assertEqual(self.server.stop(), 0)

    def test_a_response_that_is_not_fetched_is_given_up(self) -> None:
        caller = self.start({"limits": {"httpRequestTimeout": "5s"}})
        self.fill_page()
        socket = self.connect(caller)
        name = socket.start("/channel/messagesync", LONG_PAGE)
        self.assertEqual([socket.first(name).status, socket.first(name).status], [200, 503])
        self.metric_reaches("wkim_http_stalled_total", 1)
        self.all_is_given_back()
        self.assertTrue(socket.ping())

    def test_a_read_waits_for_the_memory_that_an_unfetched_response_holds(self) -> None:
        caller = self.start({"limits": {"maxHttpMemory": "4MiB", "maxHttpBody": "256KiB"}})
        self.fill_page(16)
        socket = self.connect(caller)
        holding = socket.start("/channel/messagesync", LONG_PAGE, deflate=False)
        held = socket.first(holding)
        waiting = socket.start("/channel/messagesync", LONG_PAGE)
        self.metric_reaches("wkim_http_reads_waiting", 1)
        self.assertEqual(socket.finish(holding, held).body, socket.finish(waiting, socket.first(waiting)).body)
        self.all_is_given_back()

    def test_users_who_pull_nothing_hold_up_only_themselves(self) -> None:
        caller = self.start({"limits": {"maxHttpMemory": "4MiB", "maxHttpBody": "256KiB"}})
        uids = [f"idler{i}" for i in range(10)]
        user = self.fill_page(16)
        user.ok("/channel/subscriber_add", subscribers=uids)
        for uid in uids:
            socket = self.connect(Caller(self.server, uid))
            self.assertFalse(socket.first(socket.start("/channel/messagesync", LONG_PAGE, deflate=False)).is_whole)
            socket.start("/channel/messagesync", LONG_PAGE)
        self.metric_reaches("wkim_http_reads_waiting", len(uids))
        self.assertEqual(self.same(self.connect(caller), caller, "/channel/messagesync", LONG_PAGE), 200)
        self.assertEqual(len(user.ok("/channel/messagesync", login_uid="insider", limit=100)["messages"]), 16)

    def test_unpulled_responses_count_as_client_memory_whose_shortage_sends_requests_to_http(self) -> None:
        caller = self.start({"limits": {"clientMemory": "1MiB", "shards": 1}})
        self.fill_page(16)
        socket, other = self.connect(caller), self.connect(Caller(self.server, "member"))
        responses = {name: socket.first(name) for name in (socket.start("/channel/messagesync", LONG_PAGE, deflate=False) for _ in range(2))}
        srv.eventually(lambda: self.assertEqual(other.call("/user/blocked", {}).status, 421))
        for name, response in responses.items():
            socket.finish(name, response)
        srv.eventually(lambda: self.assertEqual(other.call("/user/blocked", {}).status, 200))
        self.all_is_given_back()

    def test_a_request_is_carried_out_after_its_socket_has_closed(self) -> None:
        caller = self.start()
        self.fill_page(1)
        socket = self.connect(caller)
        socket.start("/conversations/settings", {**ROOM, "pinned": True})
        socket.raw(wkproto.frame(wkproto.DISCONNECT, 0, b"\0" + wkproto.text("")))
        self.assertTrue(socket.closed.wait(30))
        srv.wait_for(lambda: caller.ok("/conversation/list")["conversations"][0].get("pinned"))


if __name__ == "__main__":
    unittest.main()
