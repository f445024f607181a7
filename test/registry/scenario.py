"""What the tests of all registries share."""

import contextlib
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / name) for name in ("api", "deploy")]
import server as srv  # noqa: E402
import wkproto  # noqa: E402

PORT = 11110


def host(number):
    """Kubernetes refuses loopback addresses, so the namespace gets a documentation range."""
    return f"192.0.2.{number}"


def address(number):
    return f"{host(number)}:{PORT}"


def main():
    if subprocess.check_output(["ip", "-o", "address", "show", "scope", "global"]):
        sys.exit("run this test through test/network.sh")
    subprocess.run(["ip", "address", "add", host(254) + "/24", "dev", "lo"], check=True)
    unittest.main()


class Program:
    """A registry process that keeps its data in `dir`."""

    def __init__(self, test):
        self.dir = test.folder()
        self.port, self.peer_port = srv.free_ports(2)
        self.process = None
        test.addCleanup(self.kill)

    def spawn(self, *command):
        with (self.dir / "log").open("w") as log:
            self.process = subprocess.Popen(command, cwd=self.dir, stdout=log, stderr=log)

        def listens():
            with socket.socket() as probe:
                assert probe.connect_ex(("127.0.0.1", self.port)) == 0, (self.dir / "log").read_text()

        srv.eventually(listens, 60)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


class RegistryTest(srv.Running, unittest.TestCase):
    provider = ""

    def folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def node(self, number, settings, refresh="1s", **more):
        """Node 1 founds the cluster. Node 3 is configured with neither an id nor its address."""
        cluster = {
            "nodeId": number,
            "addr": "tcp://" + address(number),
            "serverAddr": address(number),
            "joinToken": "secret",
            "slotCount": 4,
            "discovery": {self.provider: settings, "refresh": refresh, "ttl": "3s"},
        }
        if number == 1:
            cluster["initNodes"] = ["1@" + address(1)]
        options = {"api": {"metrics": True}, "whitelistOffOfPerson": True, "cluster": cluster}
        node = self.serve(options, start=False, **more)
        if number == 3:
            del node.options["cluster"]["nodeId"], node.options["cluster"]["serverAddr"]
            node.write_config()
        return node

    def status(self, node):
        command = [srv.PROGRAM, "status", "--config", node.config]
        return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout

    def addresses(self, node):
        pattern = rf'wkim_discovery_addresses{{provider="{self.provider}"}} (\d+)'
        return int(re.search(pattern, node.call("GET", "/metrics")[1])[1])

    def await_healthy(self, node, addresses):
        def check():
            self.assertEqual(node.call("GET", "/cluster/status")[1].get("warnings", []), [])
            self.assertEqual(self.addresses(node), addresses)

        srv.eventually(check, 40)

    def await_failure(self, node, reason):
        logged = f"registry_failed.*{self.provider}.*{reason}"
        shown = f"warning: discovery by {self.provider} .*{reason}"
        srv.eventually(lambda: self.assertRegex(node.tail(1000), logged), 30)
        srv.eventually(lambda: self.assertRegex(self.status(node), shown))

    def assert_refused(self, settings, reason):
        with self.assertRaisesRegex(RuntimeError, reason):
            self.node(1, settings).start()

    def await_cluster(self, nodes):
        for node in nodes:
            self.assertEqual([n["linked"] for n in node.settle(90)["nodes"]], [True] * len(nodes))
            self.await_healthy(node, len(nodes))

    @contextlib.contextmanager
    def load(self, nodes):
        """Sends through every node, without retries. Each send must succeed."""
        stop = threading.Event()

        def send(node):
            count = 0
            with contextlib.closing(wkproto.login(node.tcp, f"sender{node.tcp[1]}")) as client:
                while not stop.wait(0.05):
                    for i in range(16):
                        client.send(f"receiver{i}", 1, "hello")
                    for _ in range(16):
                        self.assertEqual(client.wait("SENDACK", 30)["reasonCode"], 1)
                        count += 1
                    self.assertGreater(self.addresses(node), 0)
            return count

        with ThreadPoolExecutor(len(nodes)) as pool:
            senders = [pool.submit(send, node) for node in nodes]
            try:
                yield
            finally:
                stop.set()
            counts = [sender.result() for sender in senders]
        self.assertGreater(min(counts), 0)
        print(f"{self.provider}: all {sum(counts)} sends succeeded", flush=True)

    def survive_outage(self, settings, kill, restart_empty):
        """`restart_empty` returns when the new registry lists the three nodes again."""
        nodes = [self.node(number, settings).start(60) for number in (1, 2, 3)]
        self.await_cluster(nodes)
        with self.load(nodes):
            kill()
            for node in nodes:
                self.await_failure(node, "connect")
                srv.eventually(lambda n=node: self.assertIn("warnings", n.call("GET", "/readyz")[1]))
                self.assertTrue(node.ready())
                self.assertEqual(self.addresses(node), 3)
            restart_empty(nodes)
            self.await_cluster(nodes)
        for node in nodes:
            self.assertRegex(node.tail(1000), "(?s)registry_failed.*registry_connected")
        return nodes
