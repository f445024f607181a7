"""Servers that find each other by a name, and what they say when a name or an address is wrong."""
import os
import pathlib
import re
import tempfile
import time
import unittest

import three
import mounts  # in test/api, which three puts on the path
from three import srv
import wkproto

SECONDS = float(os.environ.get("WKIM_DISCOVERY_SECONDS", 2))        # of load; 3600: as CL-051 has it
SENDS_A_SECOND, WINDOW = 5000, 250


def metrics(node):
    lines = node.call("GET", "/metrics")[1].splitlines()
    return {name: float(value) for name, value in (x.rsplit(" ", 1) for x in lines if not x.startswith("#"))}


class Named(three.Running, unittest.TestCase):
    """The servers have a hosts file of their own and no name server."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.hosts = pathlib.Path(folder.name) / "hosts"
        self.hosts.with_name("nsswitch.conf").write_text("hosts: files\n")
        self.name([])
        self.port, = srv.free_ports(1)
        self.prefix = mounts.over_etc(self.hosts, self.hosts.with_name("nsswitch.conf"))

    def name(self, hosts):
        self.hosts.write_text("".join("127.0.7.%d nodes.test\n" % h for h in hosts))

    def place(self, node, host):
        at = "127.0.7.%d:%d" % (host, self.port)
        node.options["cluster"].update(addr="tcp://" + at, serverAddr=at)
        node.write_config()

    def start(self, refresh):
        """The first founds; the last has not even an id."""
        self.name([1, 2, 3])
        nodes = []
        for i in (1, 2, 3):
            node = srv.Server({"api": {"metrics": True}, "whitelistOffOfPerson": True,
                               "cluster": {"nodeId": i, "joinToken": "secret", "slotCount": 4,
                                           "discovery": {"dns": ["nodes.test"], "refresh": refresh}}},
                              prefix=self.prefix, environment={"RESOLV_MULTI": "on"})
            self.addCleanup(srv.Running.end, self, node)
            if i == 1:
                node.options["cluster"]["initNodes"] = ["1@127.0.7.1:%d" % self.port]
            if i == 3:
                del node.options["cluster"]["nodeId"]
            self.place(node, i)
            nodes.append(node.start(three.READY_S))
        self.settle(nodes, [1, 2, 3])
        return nodes

    def settle(self, nodes, hosts):
        def check():
            for node in nodes:
                self.assertTrue(node.ready())
                said = node.call("GET", "/cluster/status")[1]
                self.assertEqual(sorted((n["addresses"], n["linked"], n["replicas"]) for n in said["nodes"]),
                                 [("127.0.7.%d:%d" % (h, self.port), True, 4) for h in hosts])
        srv.eventually(check, 90)
        nodes[0].settle()

    def test_a_name_is_enough_to_join_and_to_find_all_at_new_addresses(self):
        nodes = self.start("200ms")
        del nodes[0].options["cluster"]["initNodes"]
        for node in nodes:
            node.kill()
        for i, node in enumerate(nodes):
            self.place(node, 4 + i)
            node.launch()

        def has_the_old_list(node):
            try:
                self.assertEqual(metrics(node).get('wkim_discovery_addresses{provider="dns"}'), 3)
            except OSError as e:
                self.fail(str(e))
        for node in nodes:
            srv.eventually(lambda: has_the_old_list(node), 60)
        self.name([4, 5, 6])
        self.settle(nodes, [4, 5, 6])

    def send(self, client, first):
        for seq in range(first, first + WINDOW):
            client.send("to%d" % (seq % 8), 1, "x")
        for _ in range(WINDOW):
            self.assertEqual(client.wait("SENDACK", 60)["reasonCode"], 1)
        return first + WINDOW

    def test_a_name_that_comes_and_goes_is_a_warning_and_fails_no_send(self):
        nodes = self.start("4ms")
        client = wkproto.login(nodes[1].tcp, "ann")
        self.addCleanup(client.close)

        def lists():
            return metrics(nodes[1])['wkim_discovery_lists_total{provider="dns"}']
        before, began, sent = lists(), time.monotonic(), 0
        while time.monotonic() < began + SECONDS or lists() < before + 100:
            self.assertLess(time.monotonic(), began + SECONDS + 120)
            self.name([[], [1, 2, 3], [8, 9]][sent // WINDOW % 3])
            sent = self.send(client, sent)
            time.sleep(max(0, began + sent / SENDS_A_SECOND - time.monotonic()))
        took = time.monotonic() - began
        print("%d sends a second, %d lookups a minute on each node" % (sent / took, (lists() - before) * 60 / took))

        def warnings():
            status, body = nodes[1].call("GET", "/readyz")
            self.assertEqual((status, body["ready"]), (200, True))
            return " ".join(body.get("warnings", []))
        self.name([])
        srv.eventually(lambda: self.assertRegex(warnings(), "discovery by dns .* its list is empty"))
        self.assertGreater(metrics(nodes[1])['wkim_discovery_addresses{provider="dns"}'], 0)
        self.send(client, sent)
        self.name([1, 2, 3])
        srv.eventually(lambda: self.assertEqual(warnings(), ""))


class Told(three.Running, unittest.TestCase):
    OPTIONS = {"api": {"metrics": True}, "cluster": {"slotCount": 4}}

    def test_an_api_url_that_leads_elsewhere_is_a_warning(self):
        foreign = srv.Running.serve(self, {"cluster": {"nodeId": 1005, "joinToken": "other", "slotCount": 1}})
        cluster = self.serve(self.OPTIONS, start=False, count=5)
        asked = cluster.nodes[0]
        for node, url in zip(cluster.nodes[2:], ("http://127.0.0.1:9", asked.base, foreign.base)):
            node.options["cluster"]["apiUrl"] = url
            node.write_config()
        cluster.start()

        def check():
            said = [" ".join(n.get("warnings", [])) for n in asked.call("GET", "/cluster/nodes")[1]["data"]]
            for text, wanted in zip(said, ("^$", "^$", ":9 does not lead to node 1003: .*connect", "another node",
                                           "no node of this cluster")):
                self.assertRegex(text, wanted)
            self.assertEqual([metrics(asked).get('wkim_peer_api_url_wrong{peer="%d"}' % i) for i in range(1002, 1006)],
                             [0, 1, 1, 1])
            self.assertIn("api_url_wrong", asked.tail(1000))
        srv.eventually(check, 90)
        self.assertEqual(asked.call("GET", "/varz?node_id=1004")[1]["server_id"], "1004")

    def test_metrics_tell_of_providers_links_and_presence_and_alerts_name_them(self):
        nodes = self.serve(self.OPTIONS).nodes
        now = metrics(nodes[0])
        self.assertEqual(now['wkim_discovery_addresses{provider="static"}'], 3)
        self.assertAlmostEqual(now['wkim_discovery_last_success_seconds{provider="static"}'], time.time(), delta=600)
        lost, left = three.FIRST_ID + 2, nodes[:2]
        for i in range(24):                             # in all slots
            self.addCleanup(wkproto.login(left[0].tcp, "u%d" % i).close)

        def total(name):
            return sum(v for node in left for k, v in metrics(node).items() if k.startswith(name))
        dials = 'wkim_peer_dial_failures_total{peer="%d",reason="' % lost
        srv.eventually(lambda: self.assertEqual(total('wkim_peer_links{peer="%d",state="up"}' % lost), 2))
        failed = total(dials)
        srv.eventually(lambda: self.assertGreater(nodes[2].call("GET", "/cluster/node")[1].get("slot_leader_count", 0), 0), 60)
        nodes[2].kill()

        def check():
            self.assertEqual(total('wkim_peer_links{peer="%d",state="down"}' % lost), 2)
            self.assertGreater(total(dials), failed)
            self.assertGreater(total("wkim_presence_reregister_total"), 0)
        srv.eventually(check, 60)
        named = set(re.findall(r"wkim_\w+", (three.ROOT / "examples/monitoring/alerts.yml").read_text()))
        self.assertEqual(named - set(re.findall(r"# TYPE (\w+)", left[0].call("GET", "/metrics")[1])), set())


if __name__ == "__main__":
    unittest.main()
