#!/usr/bin/env python3
"""Strangers on the HTTP ports pay for what they use: unfinished and slow requests, silent connections,
guessed passwords and long bodies cost others neither memory nor their turn.

usage: python3 test/api/test_strangers.py
"""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import resource
import select
import signal
import socket
import subprocess
import time

import unittest

import server as srv
from test_metrics import scrape

MEGABYTE = 1 << 20


def opened(server, port="http", source=None):
    sock = socket.create_connection(("127.0.0.1", server.ports[port]), 20, source and (source, 0))
    sock.settimeout(20)
    return sock


def head(path, length=None, *fields, method="POST"):
    lines = ["%s %s HTTP/1.1" % (method, path), "Host: x", *fields]
    if length is not None:
        lines.append("Content-Length: %d" % length)
    return "\r\n".join(lines).encode() + b"\r\n\r\n"


def status(sock):
    """Status of the next answer, 0: the connection ended."""
    try:
        data = sock.recv(4096)
    except ConnectionError:
        return 0
    return int(data.split()[1]) if data else 0


def ended(sock):
    """Whether the connection is at its end, without waiting."""
    sock.setblocking(False)
    try:
        while sock.recv(65536):
            pass
        return True
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def answered(sock):
    """Whether an answer, or the end, is there to be read."""
    return bool(select.select([sock], [], [], 0)[0])


def send_some(sock, data):
    """As much as the socket takes at once."""
    sock.setblocking(False)
    with contextlib.suppress(BlockingIOError, ConnectionError):
        while data:
            data = data[sock.send(data):]


class Strangers(srv.Running, unittest.TestCase):
    def crowd(self, server, count, **more):
        """Connections that the test closes."""
        socks = [opened(server, **more) for _ in range(count)]
        for sock in socks:
            self.addCleanup(sock.close)
        return socks

    def honest(self, server, times=5):
        for _ in range(times):
            self.assertEqual(server.post("/user/token", {"uid": "ann", "token": "t" * 20000}),
                             (200, {"status": 200}))


class Memory(Strangers):
    def test_unfinished_bodies_stay_within_the_budget_and_others_are_served(self):
        budget = 64 * MEGABYTE
        s = self.serve({"limits": {"maxHttpMemory": "64MiB", "maxHttpBody": "4MiB"}})
        self.honest(s)
        before, most = s.memory(), 0
        flood = self.crowd(s, 600)
        for sock in flood:
            sock.sendall(head("/message/send", 4 * MEGABYTE))
        for _ in range(6):
            for i, sock in enumerate(flood):
                send_some(sock, b" " * 300000)
                if i % 100 == 0:
                    self.honest(s, 1)
                    most = max(most, s.memory())
        if srv.TIMED:
            self.assertLess(most - before, budget + 16 * MEGABYTE)
        m = scrape(s)
        self.assertGreater(m.get("wkim_http_evicted_total"), 0)
        self.assertLess(m.get("wkim_http_memory_bytes"), budget)
        for sock in flood:
            sock.close()

        def back():
            self.assertLess(s.memory() - before, 16 * MEGABYTE)
        if srv.TIMED:
            srv.eventually(back)
        srv.eventually(lambda: self.assertLess(scrape(s).get("wkim_http_memory_bytes"), MEGABYTE))

    def test_who_makes_room_is_told(self):
        s = self.serve({"limits": {"maxHttpMemory": "16MiB", "maxHttpBody": "1MiB"}})
        flood = self.crowd(s, 16)
        for sock in flood:
            sock.sendall(head("/message/send", MEGABYTE) + b" " * 600000)
            self.honest(s, 1)
        self.assertEqual(status(flood[0]), 503)

    def test_a_body_without_end_is_refused_at_the_limit(self):
        s = self.serve({"limits": {"maxHttpBody": "64KiB"}})
        sock, = self.crowd(s, 1)
        sock.sendall(head("/message/send", None, "Transfer-Encoding: chunked"))
        with contextlib.suppress(ConnectionError):
            for _ in range(3):
                sock.sendall(b"8000\r\n" + b"x" * 0x8000 + b"\r\n")
        self.assertEqual(status(sock), 413)


    def test_an_answer_beyond_the_budget_arrives(self):
        s = self.serve({"limits": {"maxHttpMemory": "32MiB", "maxHttpBody": "2MiB"}})
        payload = base64.b64encode(b"x" * 800000).decode()
        for _ in range(30):
            self.assertEqual(s.post("/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2,
                                                      "payload": payload})[0], 200)
        status, answer = s.post("/channel/messagesync", {"login_uid": "ann", "channel_id": "g", "channel_type": 2,
                                                         "limit": 30, "enforce": False})
        self.assertEqual((status, [m["payload"] for m in answer["messages"]]), (200, [payload] * 30))

    @srv.timed
    def test_requests_in_a_row_are_never_late(self):
        s = self.serve({"limits": {"httpRequestTimeout": "1s"}})
        sock, = self.crowd(s, 1)
        one, found = head("/health", method="GET"), 0
        sock.sendall(one[:10])
        for _ in range(40):
            time.sleep(0.1)
            sock.sendall(one[10:] + one[:10])
            found += status(sock) == 200
        self.assertEqual(found, 40)


class Bytes(Strangers):
    PARTS = [head("/user/token", 25), b'{"uid":"ann","token":"t"}', head("/health", method="GET"), b"\r\n", b"\0", b"\n",
             head("/user/token", None, "Transfer-Encoding: chunked"), b"19\r\n", b"0\r\n\r\n", b"GET ", b"x" * 5000,
             head("/message/send", 70000), b" " * 70000, head("/health", 3, method="GET"), b"HTTP/1.1\r\n",
             head("/user/token", 25, "Expect: 100-continue"), head("/no", 25, "Connection: close"),
             b"POST /user/token HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\n{}"]

    def disturb(self, server, rng):
        data = b"".join(rng.choice(self.PARTS) for _ in range(rng.randint(1, 12)))
        with opened(server) as sock, contextlib.suppress(OSError):
            sock.settimeout(0.05)
            while data:
                n = rng.choice((1, 30, 1000, 20000, 100000))
                sock.sendall(data[:n])
                data = data[n:]
                if rng.random() < 0.1:
                    sock.recv(rng.choice((1, 100000)))
                if rng.random() < 0.02:
                    return
            sock.shutdown(socket.SHUT_WR)
            while sock.recv(100000):
                pass

    def test_requests_in_front_of_a_half_close_are_all_answered(self):
        body = b'{"from_uid":"ann","channel_id":"bob","channel_type":1,"payload":"eA=="}'
        with opened(self.serve()) as sock:
            sock.sendall((head("/message/send", len(body)) + body) * 10)
            sock.shutdown(socket.SHUT_WR)
            self.assertEqual(sock.makefile("rb").read().count(b"HTTP/1.1 200"), 10)

    def test_any_order_of_pieces_is_survived(self):
        s = self.serve({"limits": {"maxHttpMemory": "1MiB", "maxHttpBody": "64KiB", "httpRequestTimeout": "1s"}})
        seed = srv.SEED
        print("seed %d" % seed)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda i: self.disturb(s, random.Random(seed + i)), range(600)))
        self.honest(s)

        def gone():
            m = scrape(s)
            self.assertEqual((m.get("wkim_http_connections"), m.get("wkim_http_requests_inflight")), (1, 1))
        srv.eventually(gone)


class Doors(Strangers):
    def test_who_sends_many_requests_at_once_takes_turns_with_others(self):
        server, request = self.serve(), head("/metrics", method="HEAD")
        with opened(server, "manager") as many, opened(server, "manager") as one:
            for sock in (many, one):
                sock.sendall(request)
                sock.recv(4096)
            server.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, server.process.pid, os.WSTOPPED)
            many.sendall(request * 300 + head("/no/such", None, "Connection: close", method="GET"))
            one.sendall(head("/metrics", None, "Connection: close", method="GET"))
            server.process.send_signal(signal.SIGCONT)
            told, answers = (b"".join(iter(lambda: sock.recv(65536), b"")) for sock in (one, many))
        self.assertEqual(answers.count(b"HTTP/1.1 "), 301)
        before = sum(float(line.split()[-1]) for line in told.splitlines() if line.startswith(b"wkim_http_requests_total"))
        self.assertTrue(2 <= before < 300, before)

    def test_a_body_is_read_only_from_who_may_send_it(self):
        s = self.serve({"managerToken": "right", "auth": {"users": ["eve:pwd:[webhook:r]"]}}, token="right")
        before = s.memory()
        for port, path, fields, want in (
                ("http", "/message/send", [], 401), ("http", "/message/send", ["token: wrong"], 401),
                ("http", "/no/such", ["token: right"], 404),
                ("http", "/plugin/bind", ["token: right"], 400),
                ("http", "/message/send", ["token: right"], 100),
                ("manager", "/manager/v1/webhooks/dead/drop", [], 401)):
            sock, = self.crowd(s, 1, port=port)
            sock.sendall(head(path, 60000, "Expect: 100-continue", *fields))
            self.assertEqual(status(sock), want, path)
        flood = self.crowd(s, 200)
        for sock in flood:
            sock.sendall(head("/message/send", 10 * MEGABYTE))
            send_some(sock, b" " * 500000)
        if srv.TIMED:
            self.assertLess(s.memory() - before, 16 * MEGABYTE)
        self.assertLess(scrape(s).get("wkim_http_memory_bytes"), 16 * MEGABYTE)
        self.honest(s)
        for sock in flood:
            sock.settimeout(20)
            self.assertEqual(status(sock), 401)

    def test_a_connection_goes_on_behind_a_refused_request(self):
        s = self.serve({"managerToken": "right"}, token="right")
        sock, = self.crowd(s, 1)
        for _ in range(3):
            sock.sendall(head("/message/send", 5000) + b"x" * 5000)
            self.assertEqual(status(sock), 401)
            sock.sendall(head("/user/token", 25, "token: right") + b'{"uid":"ann","token":"t"}')
            self.assertEqual(status(sock), 200)

    def test_a_body_that_was_not_asked_for_is_never_the_next_request(self):
        """Its client may leave it out after the refusal, or a proxy in front of it."""
        s = self.serve({"managerToken": "right"}, token="right")
        sock, = self.crowd(s, 1)
        sock.sendall(head("/message/send", 50, "Expect: 100-continue"))
        answer = sock.recv(4096)
        self.assertIn(b" 401 ", answer)
        self.assertIn(b"Connection: close\r\n", answer)
        sock.sendall(head("/user/token", 25, "token: right") + b'{"uid":"ann","token":"t"}')
        self.assertEqual(status(sock), 0)

    def test_a_page_of_another_site_cannot_write_with_a_form(self):
        s = self.serve({"httpOpen": True})
        body = {"uid": "ann", "token": "t"}
        for headers, want in (({"Content-Type": "text/plain"}, 200),
                              ({"Content-Type": "text/plain", "Origin": "http://evil.example"}, 403),
                              ({"Content-Type": "text/plain", "Origin": "http://127.0.0.1:%d" % s.ports["http"]}, 200),
                              ({"Content-Type": "application/json", "Origin": "http://127.0.0.1:5172"}, 200)):
            self.assertEqual(s.call("POST", "/user/token", body, headers)[0], want, headers)


class Time(Strangers):
    def test_slow_requests_end_and_idle_connections_stay(self):
        s = self.serve({"limits": {"httpRequestTimeout": "2s"}})
        idle = http.client.HTTPConnection("127.0.0.1", s.ports["http"], timeout=20)
        self.addCleanup(idle.close)
        idle.request("GET", "/health")
        idle.getresponse().read()
        silent, heads, bodies = self.crowd(s, 50), self.crowd(s, 50), self.crowd(s, 50)
        for sock in bodies:
            sock.sendall(head("/message/send", 100000))

        def dribble():
            for sock in heads:
                send_some(sock, b"G")
            for sock in bodies[1:]:
                send_some(sock, b" ")
            self.assertTrue(all(map(ended, silent + heads + bodies[1:])))
        srv.eventually(dribble)
        bodies[0].settimeout(20)
        self.assertEqual(status(bodies[0]), 408)
        idle.request("GET", "/health")
        self.assertEqual(idle.getresponse().status, 200)
        self.assertGreater(scrape(s).get("wkim_http_late_total"), 100)

    def test_who_does_not_read_his_answer_is_closed(self):
        s = self.serve({"limits": {"httpRequestTimeout": "1s"}, "api": {"metrics": True}})
        sock, = self.crowd(s, 1)
        send_some(sock, head("/metrics", method="GET") * 2000)

        def closed():
            self.assertEqual(scrape(s).get("wkim_http_connections"), 1)
        srv.eventually(closed)


class Places(Strangers):
    def test_silent_connections_take_no_place_from_others(self):
        s = self.serve({"limits": {"maxHttpConnections": 100}})
        steady = http.client.HTTPConnection("127.0.0.1", s.ports["http"], timeout=20)
        self.addCleanup(steady.close)
        for _ in range(20):
            self.crowd(s, 50)
            steady.request("GET", "/health")
            self.assertEqual(steady.getresponse().read(), b'{"status":"ok"}')
            self.honest(s, 1)
        self.assertLessEqual(scrape(s).get("wkim_http_connections"), 102)

    def test_idle_connections_of_one_address_push_out_no_others(self):
        s = self.serve({"limits": {"maxHttpConnections": 100}})
        steady, = self.crowd(s, 1)
        steady.sendall(head("/health", method="GET"))
        self.assertEqual(status(steady), 200)
        for _ in range(300):
            sock, = self.crowd(s, 1, source="127.0.0.9")
            sock.sendall(b"\r\n" + head("/health", method="GET"))
            self.assertEqual(status(sock), 200)
        self.honest(s, 1)
        self.assertFalse(ended(steady))

    def test_idle_connections_go_when_descriptors_are_short(self):
        s = self.serve()
        idle = self.crowd(s, 100)
        for sock in idle:
            sock.sendall(head("/health", method="GET"))
            self.assertEqual(status(sock), 200)
        used = max(int(fd.name) for fd in pathlib.Path("/proc/%d/fd" % s.process.pid).iterdir()) + 1
        resource.prlimit(s.process.pid, resource.RLIMIT_NOFILE, (used, used))
        self.crowd(s, 5)
        self.honest(s)
        self.assertTrue(ended(idle[0]))
        self.assertFalse(ended(idle[-1]))


class Answers(Strangers):
    """Small questions with long answers."""

    def setUp(self):
        self.server = self.serve()
        self.payload = base64.b64encode(b"x" * 900000).decode()
        for _ in range(20):
            self.assertEqual(self.server.post("/message/send", {
                "from_uid": "ann", "channel_id": "g", "channel_type": 2, "payload": self.payload})[0], 200)
        self.before, self.most = self.server.memory(), 0

    def ask(self, path, body):
        """(status, text); notes what the server needs meanwhile."""
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            answer = pool.submit(self.server.post, path, body, 120)
            while not answer.done():
                self.most = max(self.most, self.server.memory())
                time.sleep(0.01)
            return answer.result()

    def test_a_channel_named_often_is_not_repeated_without_end(self):
        channel = {"channel_id": "g", "channel_type": 2}
        status, answer = self.ask("/channel/messagesyncbatch", {"login_uid": "ann", "enforce": False,
                                                                "items": [{**channel, "limit": 100}] * 100})
        cut = [i for i in answer["items"] if i["messages"] and i["more"]]
        left_out = [i["error"] for i in answer["items"] if "error" in i]
        self.assertEqual((status, len(cut) + len(left_out)), (200, 100))
        self.assertIn(len(cut), range(16, 50))
        status, answer = self.ask("/conversation/syncMessages", {"uid": "ann", "msg_count": 100, "enforce": False,
                                                                 "channels": [channel] * 100})
        self.assertEqual((status, [i["more"] for i in answer]), (200, [1] * 100))
        status, answer = self.ask("/conversation/syncByChannels", {"uid": "ann", "msg_count": 100, "enforce": False,
                                                                   "channels": [channel] * 100})
        self.assertEqual((status, [i["last_msg_seq"] for i in answer]), (200, [20] * 100))
        if srv.TIMED:
            self.assertLess(self.most - self.before, 900 * MEGABYTE)

    def test_many_long_answers_at_once_hold_up_nobody(self):
        body = json.dumps({"login_uid": "ann", "enforce": False, "channel_id": "g", "channel_type": 2, "limit": 100}).encode()
        crowd = self.crowd(self.server, 100)
        for sock in crowd:
            sock.sendall(head("/channel/messagesync", len(body)) + body)
        while not answered(crowd[0]):
            time.sleep(0.01)
        self.assertEqual(self.server.call("GET", "/health")[0], 200)
        if srv.TIMED:
            self.assertFalse(all(answered(sock) for sock in crowd))    # it overtook them
        while not all(answered(sock) for sock in crowd):
            self.most = max(self.most, self.server.memory())
            time.sleep(0.01)
        if srv.TIMED:
            self.assertLess(self.most - self.before, 600 * MEGABYTE)

    def test_long_questions_hold_up_no_short_ones(self):
        body = json.dumps({"login_uid": "ann", "enforce": False, "channel_id": "g", "channel_type": 2,
                           "client_msg_nos": ["unknown-%d" % i for i in range(30000)]}).encode()
        crowd = self.crowd(self.server, 10)
        for sock in crowd:
            sock.sendall(head("/messages", len(body)) + body)
        while not any(map(answered, crowd)):
            time.sleep(0.01)
        self.assertEqual(self.server.post("/channel/messagesync", {
            "login_uid": "ann", "enforce": False, "channel_id": "g", "channel_type": 2, "limit": 1})[0], 200)
        if srv.TIMED:
            self.assertLess(sum(map(answered, crowd)), 6)


class Inbox(Strangers):
    """Whoever writes to bob decides how long his answers are: each of these bytes takes six as JSON."""

    CHANNEL = {"channel_id": "ann", "channel_type": 1, "limit": 10000}
    QUESTIONS = {"/conversation/sync": {"uid": "bob", "msg_count": 10000},
                 "/channel/messagesync": {"login_uid": "bob", **CHANNEL},
                 "/channel/messagesyncbatch": {"login_uid": "bob", "items": [CHANNEL]}}

    def setUp(self):
        self.server = self.serve()
        for i in range(600):
            self.assertEqual(self.server.post("/message/send", {
                "from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "eA==",
                "client_msg_no": "%d" % i + "\1" * 2000, "topic": "\1" * 2000})[0], 200)

    def busy(self, during):
        """Nanoseconds that each thread of the server ran meanwhile."""
        def ran():
            return {t.name: int((t / "schedstat").read_text().split()[0])
                    for t in pathlib.Path("/proc/%d/task" % self.server.process.pid).iterdir()}
        before = ran()
        during()
        return {thread: ns - before.get(thread, 0) for thread, ns in ran().items()}

    def ask(self, sock, path):
        body = json.dumps(self.QUESTIONS[path]).encode()
        sock.sendall(head(path, len(body)) + body)

    def test_a_long_answer_is_not_rendered_by_the_thread_that_serves_all(self):
        probes = self.busy(lambda: [self.server.call("GET", "/health") for _ in range(1000)])
        serving = max(probes, key=probes.get)
        for path in ("/conversation/sync", "/channel/messagesync"):
            with self.subTest(path), opened(self.server) as sock:
                ran = self.busy(lambda: (self.ask(sock, path), self.assertEqual(status(sock), 200)))
                self.assertLess(ran[serving], sum(ran.values()) / 4)

    def test_long_answers_are_whole(self):
        for path, messages in (("/conversation/sync", lambda a: a[0]["recents"]),
                               ("/channel/messagesync", lambda a: a["messages"]),
                               ("/channel/messagesyncbatch", lambda a: a["items"][0]["messages"])):
            code, answer = self.server.post(path, self.QUESTIONS[path], 120)
            self.assertEqual((code, sorted(m["message_seq"] for m in messages(answer))),
                             (200, list(range(1, 601))))

    def test_clients_and_the_server_may_go_while_answers_are_rendered(self):
        crowd = self.crowd(self.server, 30)
        for sock, path in zip(crowd, list(self.QUESTIONS) * 10):
            self.ask(sock, path)
        while not any(map(answered, crowd)):
            time.sleep(0.01)
        for sock in crowd[::2]:
            sock.close()
        self.assertEqual(self.server.stop(), 0)


class Work(Strangers):
    def hashed(self, password):
        done = subprocess.run([srv.PROGRAM, "hash-password"], input=password + "\n", text=True,
                              capture_output=True, check=True)
        return done.stdout.strip()

    def login(self, server, password, source, *fields):
        with opened(server, "manager", source) as sock:
            if not srv.TIMED:   # the hashes of other logins come first
                sock.settimeout(300)
            body = json.dumps({"username": "admin", "password": password}).encode()
            sock.sendall(head("/manager/login", len(body), *fields) + body)
            return status(sock)

    def test_guessed_passwords_hold_up_nobody_and_lock_out_nobody(self):
        s = self.serve({"auth": {"users": ["admin:%s:*" % self.hashed("right")]}})
        self.assertEqual(self.login(s, "right", "127.0.0.1"), 200)
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            guesses = [pool.submit(self.login, s, "wrong", "127.0.1.%d" % (i % 40 + 1)) for i in range(400)]
            self.honest(s, 20)
            self.assertEqual(self.login(s, "right", "127.0.0.1"), 200)
            found = [g.result() for g in guesses]
        self.assertEqual(set(found), {400, 429})
        if srv.TIMED:
            self.assertGreater(found.count(429), 200)

    def test_guesses_behind_a_trusted_proxy_count_for_the_address_that_it_names(self):
        s = self.serve({"auth": {"users": ["admin:right:*"]}, "proxyProtocol": {"trusted": ["127.0.0.1"]}})

        def guess(source, *names):
            return self.login(s, "wrong", source, *("X-Forwarded-For: " + name for name in names))

        self.assertIn(429, [guess("127.0.0.1", "6.6.6.%d" % i, "1.2.3.4") for i in range(12)])
        # Several, because addresses may share a counter.
        self.assertIn(400, [guess("127.0.0.1", "1.2.3.4, 5.5.5.%d" % i) for i in range(3)])

    def test_guesses_count_for_the_socket_when_no_proxy_is_trusted(self):
        s = self.serve({"auth": {"users": ["admin:right:*"]}, "proxyProtocol": {"trusted": []}})
        self.assertIn(429, [self.login(s, "wrong", "127.0.0.1", "X-Forwarded-For: 6.6.6.%d" % i) for i in range(12)])

    def test_pages_wait_for_their_turn_and_probes_do_not(self):
        s = self.serve({"limits": {"maxHttpRequests": 64, "httpThreads": 1}})
        pages, probe = self.crowd(s, 40, port="manager"), self.crowd(s, 1, port="manager")[0]
        for sock in pages + [probe]:
            sock.sendall(b"GET /health HTTP/1.1\r\nHost: h\r\n\r\n")
            self.assertEqual(status(sock), 200)
        s.process.send_signal(signal.SIGSTOP)   # so that all come in one round
        os.waitid(os.P_PID, s.process.pid, os.WSTOPPED)
        for sock, path in [*((sock, b"/metrics") for sock in pages), (probe, b"/health")]:
            sock.sendall(b"GET %s HTTP/1.1\r\nHost: h\r\n\r\n" % path)
        s.process.send_signal(signal.SIGCONT)
        self.assertEqual(status(probe), 200)
        self.assertEqual({status(sock) for sock in pages}, {200, 503})

    def test_pages_whose_bodies_end_together_leave_room_for_back_ends(self):
        s = self.serve({"limits": {"maxHttpRequests": 64, "httpThreads": 1}, "managerToken": "m"}, token="m")
        pages = self.crowd(s, 300, port="manager")
        for sock in pages:
            sock.sendall(head("/manager/login", 2, "Expect: 100-continue"))
            self.assertEqual(status(sock), 100)
        s.process.send_signal(signal.SIGSTOP)   # so that all come in one round
        os.waitid(os.P_PID, s.process.pid, os.WSTOPPED)
        for sock in pages:
            sock.sendall(b"{}")
        s.process.send_signal(signal.SIGCONT)
        self.honest(s, 20)
        self.assertIn(503, [status(sock) for sock in pages])

    def test_bodies_of_strangers_do_not_push_out_that_of_a_back_end(self):
        s = self.serve({"managerToken": "boss", "limits": {"maxHttpMemory": "16MiB", "maxHttpBody": "1MiB"}})
        body = b'{"uid": "ann",' + b" " * 900000 + b'"token": "t"}'
        known = self.crowd(s, 1)[0]
        known.sendall(head("/user/token", len(body), "token: boss") + body[:-1])
        strangers = [self.crowd(s, 1, port="manager", source="127.0.1.%d" % (i + 1))[0] for i in range(200)]
        for sock in strangers:
            send_some(sock, head("/manager/login", 65000) + b" " * 64000)
        srv.eventually(lambda: self.assertGreater(sum(map(answered, strangers)), 60))
        known.sendall(body[-1:])
        self.assertEqual(status(known), 200)

    def test_a_back_end_goes_before_strangers_that_came_earlier(self):
        s = self.serve({"managerToken": "boss"})
        strangers, known = self.crowd(s, 20), self.crowd(s, 1)[0]
        token = json.dumps({"uid": "ann", "token": "t"}).encode()
        for sock in strangers:
            sock.sendall(head("/user/token", len(token)) + token)
            self.assertEqual(status(sock), 401)
        known.sendall(head("/user/token", len(token), "token: boss") + token)
        self.assertEqual(status(known), 200)
        s.process.send_signal(signal.SIGSTOP)   # so that all come in one round
        os.waitid(os.P_PID, s.process.pid, os.WSTOPPED)
        with select.epoll() as order:
            for sock in strangers + [known]:
                order.register(sock, select.EPOLLIN | select.EPOLLONESHOT)
                sock.sendall(head("/nothing", None, "token: boss" if sock is known else "X: y", method="GET"))
            s.process.send_signal(signal.SIGCONT)
            self.assertEqual(order.poll(20, 1)[0][0], known.fileno())
        self.assertEqual({status(sock) for sock in strangers}, {401})

    def test_long_bodies_are_parsed_beside_the_others(self):
        s = self.serve()
        body = b"[" + b"[]," * (3 * MEGABYTE) + b"[]]"
        flood = self.crowd(s, 10)
        for sock in flood:
            sock.sendall(head("/message/send", len(body)) + body)
        self.honest(s, 1)
        waiting = 0
        for sock in flood:
            sock.setblocking(False)
            try:
                sock.recv(1, socket.MSG_PEEK)
            except BlockingIOError:
                waiting += 1
        if srv.TIMED:
            self.assertGreater(waiting, 0)      # the short request overtook them
        for sock in flood:
            sock.settimeout(60)
            self.assertIn(status(sock), (400, 413, 503))


if __name__ == "__main__":
    unittest.main(verbosity=1)
