"""nginx, HAProxy and Traefik, all in front of the same three nodes, while one node or the proxies fail.

A run draws one fault and prints its seed; SEED repeats it. With LONG=1, the nodes start as the last release
and meet every fault, also behind Traefik and Debian's nginx.  test_proxy_table.py has the cases of single requests."""

import base64
import collections
import contextlib
import itertools
import json
import os
import random
import re
import signal
import socket
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPException

from example import DEBIAN, NODES, PROXY_TOOLS, ExampleTest, proxy_service
from hosts import ROOT, SERVER, eventually, run

sys.path.append(str(ROOT / "test/compat"))
from releases import PREVIOUS

LONG = bool(os.environ.get("LONG"))
ALL_PROXIES = "nginx", "haproxy", "traefik", "debian-nginx"
PROXIES = ALL_PROXIES if LONG else ALL_PROXIES[:2]  # those that meet the faults
TOKEN = "a-manager-token-for-tests"
CHANNELS = 8
TIMEOUT = 5  # an attempt that takes longer has failed
GRACE = 15  # seconds after a fault in which attempts may fail
SAMPLE = 60  # attempts of each kind that are judged after that
Attempt = collections.namedtuple("Attempt", "kind proxy began error")


def post(address, path, body, port=15001, timeout=TIMEOUT):
    with contextlib.closing(HTTPConnection(address, port, timeout=timeout)) as connection:
        connection.request("POST", path, json.dumps(body), {"token": TOKEN})
        response = connection.getresponse()
        return response.status, response.read()


def connect_request(uid):
    return json.dumps({"id": "1", "method": "connect", "params": {"uid": uid, "token": "any", "deviceFlag": 1}}).encode()


class Traffic:
    """Sends and logs in through each proxy at a steady rate, whether or not earlier attempts have ended."""

    def __init__(self, addresses):
        self.addresses, self.attempts, self.acknowledged = addresses, [], set()
        self.pool, self.stopped = ThreadPoolExecutor(400), threading.Event()
        self.ticker = self.pool.submit(self.tick)

    def tick(self):
        for number in itertools.count():
            if self.stopped.wait(len(PROXIES) / 16):
                return
            for kind, proxy in itertools.product((self.send, self.tcp_login, self.websocket_login), PROXIES):
                name = f"{kind.__name__}-{proxy}-{number}"
                self.attempts.append((time.monotonic(), self.pool.submit(self.attempt, kind, proxy, name, number)))

    def attempt(self, kind, proxy, name, number):
        began, error = time.monotonic(), None
        try:
            kind(self.addresses[proxy], name, number)
        except (OSError, HTTPException, AssertionError) as failure:
            error = repr(failure)
        return Attempt(kind.__name__, proxy, began, error)

    def send(self, address, name, number):
        # Without a client_msg_no, a request that a proxy repeats would be stored twice.
        payload = base64.b64encode(name.encode()).decode()
        message = {"from_uid": "anna", "channel_id": f"g{number % CHANNELS}", "channel_type": 2, "payload": payload}
        answer = post(address, "/message/send", message)
        assert answer[0] == 200, answer
        self.acknowledged.add(payload)

    def tcp_login(self, address, name, _):
        with socket.create_connection((address, 15100), TIMEOUT) as connection:
            connection.sendall(connect_request(name))
            answer = connection.recv(4096)
            assert b'"reasonCode":1,' in answer.replace(b"}", b","), answer

    def websocket_login(self, address, name, _):
        with socket.create_connection((address, 15200), TIMEOUT) as connection, connection.makefile("rb") as reader:
            connection.sendall(
                b"GET / HTTP/1.1\r\nHost: im\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n"
            )
            status = reader.readline()
            assert b" 101 " in status, status
            while reader.readline().strip():
                pass
            request = connect_request(name)
            connection.sendall(bytes([0x81, 0x80 | len(request), 0, 0, 0, 0]) + request)
            answer = reader.read1(4096)
            assert b'"reasonCode":1,' in answer.replace(b"}", b","), answer

    def since(self, moment, count):
        """The outcomes of the attempts since `moment`, by proxy and kind, once there are `count` of each."""
        eventually(lambda: sum(at >= moment for at, _ in self.attempts) >= 3 * len(PROXIES) * count, "enough attempts")
        outcomes = collections.defaultdict(list)
        for attempt in [future.result() for at, future in list(self.attempts) if at >= moment]:
            outcomes[attempt.proxy, attempt.kind].append(attempt.error)
        return outcomes

    def stop(self):
        self.stopped.set()
        self.ticker.result()
        self.pool.shutdown()


class Faults(ExampleTest):
    def setUp(self):
        super().setUp()
        self.read_example()
        others = {name: self.addresses["nginx"][:-1] + str(n) for n, name in enumerate(ALL_PROXIES[1:], 4)}
        self.set_names({**self.addresses, **others})
        self.services["debian-nginx"] = self.services["nginx"]
        for name in "haproxy", "traefik":
            self.services[name] = proxy_service(f"compose.{name}.yaml")

    def start_proxies(self):
        """All start before any is asked, because a request that reaches a hung node takes longer than GRACE."""
        self.proxies = [self.launch_proxy(name, self.services[name], PROXY_TOOLS if name == "nginx" else DEBIAN) for name in PROXIES]
        for name in PROXIES:
            self.wait_for_proxy(name)

    def command(self, address, *words):
        return SERVER, *words, "--set", f"httpAddr={address}", "--set", f"managerToken={TOKEN}", "--set", f"rootDir={self.dir}"

    def wait_for_status(self, name):
        def safe_to_restart():
            time.sleep(0.5)  # the command is too costly to repeat without a pause
            try:
                return run(*self.command(f"{self.addresses[name]}:5001", "status"))
            except RuntimeError as error:
                # On a busy machine, the test's own traffic keeps the acknowledgements slow.
                problems = re.findall(r"(?m)^- .*", str(error))
                if problems and all("acknowledges messages in" in problem for problem in problems):
                    return True
                raise

        eventually(safe_to_restart, f"the status of {name}")

    @contextlib.contextmanager
    def killed(self, name):
        self.nodes[name].stop(signal.SIGKILL)
        yield
        self.nodes[name] = self.start_node(name)

    @contextlib.contextmanager
    def hung(self, name):
        os.kill(int(self.nodes[name].pid), signal.SIGSTOP)
        yield
        os.kill(int(self.nodes[name].pid), signal.SIGCONT)

    @contextlib.contextmanager
    def cut_off(self, name):
        """The node's packets to its peers go to a hardware address that nobody has."""
        peers = [self.addresses[peer] for peer in NODES if peer != name]
        for peer in peers:
            self.nodes[name].execute("ip", "neigh", "replace", peer, "lladdr", "02:00:00:00:ff:ff", "dev", "eth0")
        yield
        for peer in peers:
            self.nodes[name].execute("ip", "neigh", "delete", peer, "dev", "eth0")

    def restart_in_turn(self, traffic):
        began = time.monotonic()
        for name in NODES:
            self.assertEqual(self.nodes[name].stop(), 0)
            self.nodes[name] = self.start_node(name)
            self.wait_for_status(name)
        run(*self.command(f"{self.addresses['node1']}:5001", "upgrade"))
        outcomes = traffic.since(began, 1)
        for proxy in PROXIES:
            self.assertEqual([error for error in outcomes[proxy, "send"] if error], [], proxy)

    def survive(self, traffic, fault, name, restart_proxies):
        what = f"{name} {fault.__name__}{', proxies restarted' if restart_proxies else ''}"
        with fault(name):
            judged_from = time.monotonic() + GRACE
            if restart_proxies:
                for proxy in self.proxies:
                    proxy.stop(signal.SIGKILL)
                self.start_proxies()
            for (proxy, kind), errors in traffic.since(judged_from, SAMPLE).items():
                failed = [error for error in errors if error]
                print(f"{what}: {proxy} {kind}: {len(failed)} of {len(errors)} failed")
                self.assertLessEqual(len(failed), len(errors) / 20, (what, proxy, kind, failed))
            for proxy in PROXIES:
                self.back_up(proxy)
        self.wait_for_status(name)

    def back_up(self, proxy):
        file = self.dir / "streamed.backup"
        run("sh", "-c", '"$@" >"$0"', file, *self.command(f"{self.addresses[proxy]}:15001", "backup", "-"))
        run(SERVER, "check-backup", file)

    def assert_stored_once(self, acknowledged):
        stored = collections.Counter()
        for channel in range(CHANNELS):
            ask = {"login_uid": "anna", "enforce": False, "channel_id": f"g{channel}", "channel_type": 2, "limit": 10000, "pull_mode": 1}
            _, answer = post(self.addresses["node1"], "/channel/messagesync", ask, 5001, 30)
            stored.update(message["payload"] for message in json.loads(answer)["messages"])
        self.assertEqual(set(stored.values()), {1})
        self.assertEqual(acknowledged - set(stored), set())

    def test_one_failing_node_is_not_an_outage(self):
        seed = int(os.environ["SEED"]) if os.environ.get("SEED", "").isdigit() else random.randrange(10**6)
        print(f"SEED={seed}")
        draw = random.Random(seed)
        for name in NODES:
            self.services[name]["environment"].update(WK_MANAGERTOKEN=TOKEN, WK_CLUSTER_SLOTCOUNT=8, WK_TOKENAUTHON="false")
        if LONG:
            self.start_nodes(PREVIOUS.server)
        else:
            self.start_nodes()
        self.wait_for_status("node1")
        self.start_proxies()
        traffic = Traffic(self.addresses)
        self.addCleanup(traffic.stop)
        self.restart_in_turn(traffic)
        faults = list(itertools.product((self.killed, self.hung, self.cut_off), (False, True)))
        for fault, restart_proxies in draw.sample(faults, len(faults) if LONG else 1):
            self.survive(traffic, fault, draw.choice(NODES), restart_proxies)
        traffic.stop()
        self.assert_stored_once(traffic.acknowledged)


if __name__ == "__main__":
    unittest.main()
