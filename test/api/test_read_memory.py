#!/usr/bin/env python3
"""All reads share one memory budget until their last byte is sent. A client that does not read keeps it full here."""
import contextlib
import http.client
import json
import re
import select
import unittest

import client_api
import reading
import server as srv
import wkproto
from reading import Request, begin, finish, group
from test_metrics import scrape

SIZE = 60000
# Nobody is late within a test, unless it says so.
OPTIONS = {"storage": {"sync": False}, "limits": {"maxHttpMemory": "4MiB", "maxHttpBody": "256KiB", "httpRequestTimeout": "10m"}}
VOLATILE = re.compile(rb'"(cost|version|coverage|next_cursor|cursor|next_update_cursor)": ?("[^"]*"|\d+)')


def stable(answer):
    return answer[0], len(VOLATILE.sub(b"", answer[1]))


def page(world, side="API"):
    return Request(side, "POST", "/channel/messagesync", world.long()["/channel/messagesync"])


def hog(test, world, ports=None):
    """Takes all the memory with a response that no socket buffer holds, and does not read it yet."""
    body = {"login_uid": "ann", **world.groups[0], "message_seqs": [1] * 200}
    link = test.enterContext(begin(ports or world.ports, Request("API", "POST", "/messages", body), window=4096))
    test.assertTrue(select.select([link], [], [], 120)[0])
    return link


class Case(srv.Running, unittest.TestCase):
    def start(self, more=None):
        self.server = client_api.serve(self, srv.merged(OPTIONS, more or {}))
        self.ports = self.server.ports
        return reading.World(self.ports, ["cat"], groups=2, messages=3, size=SIZE)

    def reaches(self, name, value):
        srv.eventually(lambda: self.assertEqual(scrape(self.server).get(name), value))

    def all_is_given_back(self):
        self.reaches("wkim_http_reads_waiting", 0)
        srv.eventually(lambda: self.assertLess(scrape(self.server).get("wkim_http_memory_bytes"), 32768))


class Routes(Case):
    def test_every_long_read_waits_for_memory_and_is_then_answered_in_full(self):
        world = self.start()
        idle = [(request, finish(begin(self.ports, request))) for request in world.requests()]
        for request, (status, body) in idle:
            if request.long:
                self.assertEqual(status, 200, (str(request), body[:300]))
        full, waiting, hasty = hog(self, world), [], []
        for request, answer in idle:
            if not request.long:
                continue
            link = self.enterContext(begin(self.ports, request))
            waiting.append((request, answer, link))
            srv.wait_for(lambda link=link: select.select([link], [], [], 0)[0]
                         or scrape(self.server).get("wkim_http_reads_waiting") == len(waiting))
            if select.select([link], [], [], 0)[0]:
                hasty.append((str(waiting.pop()[0]), len(answer[1])))
        self.assertEqual(hasty, [])
        self.assertEqual(len(json.loads(finish(full)[1])["messages"]), 200)
        for request, answer, link in waiting:
            self.assertEqual(stable(finish(link)), stable(answer), str(request))
        self.all_is_given_back()

    def test_the_remote_calls_that_wait_are_those_that_only_read(self):
        source = "".join(path.read_text() for path in (srv.ROOT / "lib/node").rglob("*.c"))
        reads = set(re.findall(r"^int (wkim_\w+)\([^{;]*\{\s*WK_REMOTE_READ\(", source, re.M))
        listed = set(re.findall(r"/rpc/v1/(\w+)", (srv.ROOT / "lib/http/reads.def").read_text()))
        short = {"access_check", "avatar_upload", "channel_get", "channel_list_has", "conversation_unread_total", "device_token_check", "file_upload",
                 "file_upload_with", "group_joining", "group_preview", "limits_get", "message_own", "node_health", "node_may_stop", "room_get",
                 "room_state_get", "token_check", "user_erasure"}
        self.assertEqual(reads - listed, {"wkim_" + name for name in short})
        self.assertEqual(listed - reads, {"wkim_command_sync", "wkim_service_search"})


class WhileItIsFull(Case):
    def test_short_reads_sends_logins_and_probes_are_served(self):
        world = self.start()
        hog(self, world)
        self.enterContext(begin(self.ports, page(world, "CLIENT")))
        self.reaches("wkim_http_reads_waiting", 1)
        world.send(group("short"), world.text[:1000])
        bob = client_api.Caller(self.server, "bob", token="t")
        self.assertEqual(len(bob.ok("/channel/messagesync", **group("short"))["messages"]), 2)
        self.assertEqual(len(bob.ok("/conversation/sync", msg_count=5)), 1)
        wkproto.login(self.server.tcp, "bob", flag=1, token="t").close()
        for path in "/readyz", "/health", "/cluster/health":
            self.assertEqual(self.server.call("GET", path)[0], 200)

    def test_a_partial_sync_is_not_made_partial(self):
        world = self.start()
        full = hog(self, world)
        link = begin(self.ports, Request("CLIENT", "POST", "/conversation/sync", {"msg_count": 3, "allow_partial": True}))
        self.reaches("wkim_http_reads_waiting", 1)
        full.close()
        answer = json.loads(finish(link)[1])
        recents = {row["channel_id"]: len(row["recents"]) for row in answer["conversations"]}
        self.assertEqual((answer["partial"], recents["g0"], recents["g1"]), (False, 3, 3))

    def test_a_token_that_was_revoked_meanwhile_gets_nothing(self):
        world = self.start()
        self.assertEqual(finish(begin(self.ports, page(world, "CLIENT")))[0], 200)
        full = hog(self, world)
        link = begin(self.ports, page(world, "CLIENT"))
        self.reaches("wkim_http_reads_waiting", 1)
        world.post("/user/token", uid="ann", token="new", device_flag=1)
        full.close()
        self.assertEqual(finish(link)[0], 401)
        self.all_is_given_back()

    def test_those_who_cannot_wait_get_503_and_a_stop_refuses_the_rest(self):
        world = self.start({"limits": {"maxHttpRequests": 16}})
        hog(self, world)
        waiting = [begin(self.ports, page(world)) for _ in range(5)]
        self.reaches("wkim_http_reads_waiting", 5)
        cat = client_api.Caller(self.server, "cat", token="t")
        self.assertEqual(cat.refusal("/channel/messagesync", **world.groups[0]), (503, "unavailable"))
        self.assertEqual(cat.headers["Retry-After"], "1")
        self.server.stop()
        self.assertEqual([finish(link)[0] for link in waiting], [503] * 5)

    def test_a_stop_lets_a_proxy_repeat_the_waiting_reads_and_logs_a_response_that_it_cuts(self):
        world = self.start()
        hog(self, world)
        waiting = [begin(self.ports, page(world, side)._replace(headers={"X-WK-Retry": 425})) for side in ("API", "CLIENT")]
        self.reaches("wkim_http_reads_waiting", 2)
        self.server.stop()
        self.assertEqual([finish(link)[0] for link in waiting], [425] * 2)
        self.assertRegex(self.server.tail(), r"http_response_cut.*the node is stopping")


class Clients(Case):
    def test_one_user_cannot_take_the_memory_of_others(self):
        world = self.start({"limits": {"maxHttpMemory": "160MiB"}})
        long = Request("CLIENT", "POST", "/messages", {**world.groups[0], "message_seqs": [1] * 100})
        links = [self.enterContext(begin(self.ports, long, window=4096)) for _ in range(12)]
        srv.wait_for(lambda: scrape(self.server).get("wkim_http_reads_waiting") + len(select.select(links, [], [], 0)[0]) == 12)
        self.assertLessEqual(len(select.select(links, [], [], 0)[0]), 6)
        self.assertEqual(finish(begin(self.ports, long, "cat"))[0], 200)
        while links:
            link = select.select(links, [], [], 120)[0][0]
            links.remove(link)
            self.assertEqual(finish(link)[0], 200)
        self.all_is_given_back()

    def test_one_that_has_stopped_reading_is_closed_logged_and_counted(self):
        world = self.start({"limits": {"httpRequestTimeout": "1s"}})
        link = hog(self, world)
        self.reaches("wkim_http_stalled_total", 1)
        srv.eventually(lambda: self.assertRegex(self.server.tail(), r"http_response_cut.*127\.0\.0\.1.*stopped reading"))
        self.assertRaises((http.client.IncompleteRead, ConnectionError), finish, link)
        self.all_is_given_back()

    def test_one_that_reads_slowly_outlasts_the_limit_and_a_read_behind_it_gets_503(self):
        """It takes too little for the socket to accept another write, so only acknowledgements show its progress."""
        world = self.start({"limits": {"httpRequestTimeout": "2s"}})
        slow = hog(self, world)
        behind = begin(self.ports, page(world))
        with contextlib.closing(http.client.HTTPResponse(slow)) as response:
            response.begin()
            body = b""
            while not select.select([behind], [], [], 0.25)[0]:
                body += response.read(2048)
            self.assertEqual(finish(behind)[0], 503)
            self.assertEqual(len(json.loads(body + response.read())["messages"]), 200)
        self.assertEqual(scrape(self.server).get("wkim_http_stalled_total"), 0)


if __name__ == "__main__":
    unittest.main()
