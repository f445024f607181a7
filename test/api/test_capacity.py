"""wkim-capacity, and the advice of wkload, against a node with the default limits and sign-in."""

import argparse
import http.server
import json
import os
import re
import subprocess
import sys
import threading
import unittest

import server as srv
from test_metrics import scrape

sys.path.append(str(srv.ROOT / "server/tools"))
import capacity

TOKEN = "made-up-token"
OPTIONS = {"managerToken": TOKEN, "disableEncryption": False}
SMALL = "--groups", "3", "--seconds", "3", "--latency", "60000"  # no machine is too slow for that


class Forgetful(http.server.BaseHTTPRequestHandler):
    """Passes the HTTP API on, but leaves the first message out of each history.  Its page for a GET quotes the request."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.answer(502, str(self.headers).encode())

    def do_POST(self):
        status, answer = self.server.node.post(self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        if self.path == "/channel/messagesync":
            del answer["messages"][0]
        self.answer(status, json.dumps(answer).encode())

    def answer(self, status, data):
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass


class Case(srv.Running, unittest.TestCase):
    def serve(self, options: dict[str, object], **more: object) -> srv.Server:
        return super().serve(options, preset={}, **more)


class LoadClient(Case):
    def load(self, node: srv.Server, words: str, token: str = TOKEN) -> tuple[int, str]:
        words += f" --tcp {node.host}:{node.ports['tcp']} --http {node.base} --warmup 0 --duration 0.2 --drain 60 --one-source"
        done = subprocess.run([capacity.find_load(), *words.split()], capture_output=True, text=True, timeout=200, check=False,
                              env={**os.environ, "WKIM_TOKEN": token})
        return done.returncode, done.stdout

    def test_a_refusal_names_the_setting(self) -> None:
        node = self.serve(OPTIONS, token=TOKEN)
        for words, token, cause in (("pairs --pairs 1", TOKEN, "stress: true"),
                                    ("pairs --pairs 1 --token t", "wrong", "managerToken in WKIM_TOKEN"),
                                    ("live --members 2", "wrong", "managerToken in WKIM_TOKEN"),
                                    ("pairs --pairs 1 --token t --rate 5000", TOKEN, "limits.sendPerSecondPerUser to 0")):
            code, said = self.load(node, words, token)
            self.assertEqual((code, cause in said), (1, True), said)
        code, said = self.load(node, "pairs --pairs 1 --token t --rate 20")
        self.assertEqual((code, "advice" in said), (0, False), said)

    def test_a_limit_of_connections_is_named(self) -> None:
        limited = {"stress": True, "limits": {"maxConnectionsPerIp": 2}, "proxyProtocol": {"trusted": ["127.0.0.9"]}}
        code, said = self.load(self.serve({**OPTIONS, **limited}, token=TOKEN), "idle --connections 20")
        self.assertEqual((code, "limits.maxConnectionsPerIp" in said), (1, True), said)

    def test_the_advised_settings_let_it_run(self) -> None:
        node = self.serve({**OPTIONS, "stress": True, "limits": {"sendPerSecond": 0, "sendPerSecondPerUser": 0}}, token=TOKEN)
        for words in "pairs --pairs 1 --rate 5000", "groups --groups 2 --members 3", "live --members 3 --rate 20 --churn 10":
            code, said = self.load(node, words)
            self.assertEqual(code, 0, said)


class Capacity(Case):
    def measure(self, node, *more, token=TOKEN, api=None, manager=None):
        at = {name: f"{node.host}:{port}" for name, port in node.ports.items()}
        done = subprocess.run([sys.executable, srv.ROOT / "server/tools/capacity.py", manager or at["manager"], "--api", api or at["http"],
                               "--tcp", at["tcp"], *SMALL, *more], capture_output=True, text=True, timeout=280,
                              env={**os.environ, "WKIM_TOKEN": token})
        return done.returncode, done.stdout + done.stderr

    def proxy(self, node):
        proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forgetful)
        proxy.node = node
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        return f"127.0.0.1:{proxy.server_address[1]}"

    def history(self, node, channel, uid):
        return node.post("/channel/messagesync", {"channel_id": channel, "channel_type": 2, "login_uid": uid, "enforce": False})[1].get("messages")

    def test_it_measures_and_removes_only_its_own_data(self):
        node = self.serve(OPTIONS, token=TOKEN)
        node.post("/channel", {"channel_id": "cap", "channel_type": 2, "subscribers": ["ann"]})
        node.post("/message/send", {"channel_id": "cap", "channel_type": 2, "from_uid": "ann", "payload": "aGk="})
        code, said = self.measure(node, "--start", "10", "--max-rate", "20", token=TOKEN + "\r\n")
        self.assertEqual(code, 0, said)
        self.assertIn("Capacity: at least 20 messages", said)
        self.assertIn("all 150 acknowledged messages were in the history", said)
        self.assertRegex(said, r"\n +20  #+.*\d% (an?|the) .* of 127.0.0.1:")
        self.assertRegex(said, r"\n +(-+\+){6}-*\n +1ms +10ms +100ms +1s +10s")
        prefix = re.search(r"start with (\w+)", said)[1]
        for step in 1, 2:
            self.assertFalse(self.history(node, f"{prefix}s{step}g0", f"{prefix}u0"))
        self.assertEqual(len(self.history(node, "cap", "ann")), 1)

    def test_a_limit_on_senders_is_not_called_the_capacity_of_a_thread(self):
        node = self.serve(srv.merged(OPTIONS, {"limits": {"sendPerSecond": 4}}), token=TOKEN)  # its burst lasts for 4 of the 5 s
        code, said = self.measure(node, "--start", "10", "--groups", "1")
        self.assertEqual(code, 2, said)
        self.assertIn("Saturated at 10: a limit on each sender", said)

    def test_a_missing_message_fails_the_run(self):
        node = self.serve(OPTIONS, token=TOKEN)
        code, said = self.measure(node, "--start", "10", api=self.proxy(node))
        self.assertEqual(code, 1, said)
        self.assertIn("50 messages were acknowledged, but the history has 47", said)

    def test_what_keeps_it_from_starting_is_named(self):
        node = self.serve(srv.merged(OPTIONS, {"limits": {"maxConnectionsPerIp": 2}, "proxyProtocol": {"trusted": ["127.0.0.9"]}}), token=TOKEN)
        for arguments, token, cause in (((), "wrong", "needs its managerToken in WKIM_TOKEN"),
                                        (("--api", "https://localhost"), TOKEN, "is not HOST[:PORT]"),
                                        (("--size", "2000000"), TOKEN, "--size 2000000: not a proper value"),
                                        ((), TOKEN, "Raise limits.maxConnectionsPerIp")):
            code, said = self.measure(node, *arguments, token=token)
            self.assertEqual(code, 2, said)
            self.assertIn(cause, said)

    def test_the_token_is_never_printed(self):
        node = self.serve(OPTIONS, token=TOKEN)
        for arguments, cause in (({"token": TOKEN + "\nmore"}, "WKIM_TOKEN contains a line break"),
                                 ({"manager": self.proxy(node)}, "token: [WKIM_TOKEN]")):
            code, said = self.measure(node, **arguments)
            self.assertEqual((code, cause in said, TOKEN in said), (2, True, False), said)

    def test_a_fractional_cpu_limit_is_not_called_a_busy_thread(self):
        self.assertGreaterEqual(scrape(self.serve(OPTIONS, token=TOKEN)).get("wkim_cpu_limit_cores"), 0)
        report = {"client_cpu_s": 1, "window_s": 10, "threads": 1, "late_send_us": {"p99": 0}}
        for quota, cause in (0.5, "the CPU limit of n, whose container or cgroup may use 0.5 cores"), (1.5, "a shard"), (0, "a shard"):
            scrapes = [{capacity.SCRAPED: at, "process_cpu_seconds_total": 0.49 * at, "wkim_cpu_limit_cores": quota,
                        'wkim_thread_busy_ratio{role="shard"}': 1} for at in (0, 10)]
            self.assertIn(cause, capacity.bottleneck(capacity.Step(100, report, {"n": scrapes}), argparse.Namespace(latency=200)))


if __name__ == "__main__":
    unittest.main()
