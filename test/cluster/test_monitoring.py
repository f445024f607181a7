"""Metrics, status, health, alert rules and the dashboard, against clusters whose state is known."""
import json
import math
import re
import shutil
import signal
import socket
import subprocess
import unittest
import urllib.parse

import console
import three
import wkproto
from test_metrics import scrape
from three import srv

SLOTS = 6
SMALL = {"cluster": {"slotCount": SLOTS}}
VERDICTS = ("healthy", "degraded", "critical")
RULES = three.ROOT / "examples/monitoring/alerts.yml"


def run(*argv):
    return subprocess.run(argv, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False)


def values(nodes, name, **labels):
    return [scrape(node).sum(name, **labels) for node in nodes]


class Monitoring(three.Running, unittest.TestCase):
    def expect(self, nodes, *, healthy, ready=True, **states):
        """Waits until metrics, `status` and /health of every node report this state."""
        def check():
            for node in nodes:
                m, seen = scrape(node), node.call("GET", "/cluster/status")[1]
                own, = [n for n in seen["nodes"] if n["id"] == seen["node"]]
                for state in ("online", "offline", "joining", "leaving"):
                    self.assertEqual(m.get("wkim_cluster_nodes", state=state), states.get(state, 0), state)
                self.assertEqual(m.get("wkim_slots_without_leader"), 0 if ready else SLOTS)
                self.assertEqual(m.get("wkim_slot_leaders"), own["leads"])
                self.assertEqual(m.get("wkim_cluster_leader"), seen["controller"] == seen["node"])
                self.assertEqual(m.get("wkim_slots_read_only"), 0)
                self.assertEqual(VERDICTS[int(m.get("wkim_verdict"))], node.call("GET", "/cluster/health")[1]["verdict"])
                self.assertEqual({int(dict(labels)["peer"]): up for (name, labels), up in m.samples.items()
                                  if name == "wkim_peer_up"},
                                 {n["id"]: n["linked"] for n in seen["nodes"] if n is not own})
                self.assertEqual([m.get("wkim_ready"), seen["ready"], node.ready()], [ready] * 3)
                status = run(srv.PROGRAM, "status", "-c", node.config)
                self.assertEqual(status.returncode, 0 if healthy else 1, status.stdout)
                self.assertIn(f"{SLOTS if ready else 0} of {SLOTS} slots are served", status.stdout)
                if not healthy:
                    self.assertIn("/health: ok" if ready else "/health: error", status.stdout)
            self.assertEqual(sum(values(nodes, "wkim_cluster_leader")), ready)
            self.assertEqual(sum(values(nodes, "wkim_slot_leaders")), SLOTS if ready else 0)
        srv.eventually(check, 60)

    def client(self, node, uid):
        client = wkproto.login(node.tcp, uid)
        self.addCleanup(client.close)
        return client

    def test_nodes_fail_return_and_leave(self):
        cluster = self.serve(SMALL)
        nodes = cluster.nodes
        self.expect(nodes, healthy=True, online=3)
        nodes[2].kill()
        self.expect(nodes[:2], healthy=False, online=2, offline=1)
        ann = self.client(nodes[0], "ann")
        for _ in range(50):
            self.assertEqual(ann.say("bob", 1, "x")["reasonCode"], 1)
        srv.eventually(lambda: self.assertGreaterEqual(max(values(nodes[:2], "wkim_replica_lag_entries")), 50))
        nodes[1].kill()
        self.expect(nodes[:1], healthy=False, ready=False, online=1, offline=2)
        for node in nodes[1:]:
            node.launch()
        cluster.wait()
        self.expect(nodes, healthy=True, online=3)
        srv.eventually(lambda: self.assertEqual(values(nodes, "wkim_replica_lag_entries"), [0] * 3))

        self.assertEqual(nodes[0].post("/cluster/nodes/1003/leave", {})[0], 200)
        srv.eventually(lambda: self.assertEqual(values(nodes, "wkim_cluster_nodes", state="leaving"), [1] * 3))
        srv.eventually(lambda: self.assertEqual(nodes[0].post("/cluster/nodes/1003/remove", {})[0], 200), 60)
        srv.eventually(lambda: self.assertFalse(nodes[2].ready()))
        self.assertIn("/health: error", run(srv.PROGRAM, "status", "-c", nodes[2].config).stdout)
        nodes[2].stop()
        self.expect(nodes[:2], healthy=True, online=2)

    def test_scrapes_alone_reveal_a_problem_between_nodes_and_a_verification_pass(self) -> None:
        first, _, third = nodes = self.serve(srv.merged(SMALL, {"cluster": {"joinToken": "ours"}})).nodes
        srv.eventually(lambda: self.assertEqual(values(nodes, "wkim_verdict"), [0] * 3), 60)
        third.options = srv.merged(third.options, {"cluster": {"joinToken": "theirs"}})
        third.write_config()
        third.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertEqual(values(nodes, "wkim_verdict"), [1] * 3), 60)

        def storage() -> list[str]:
            return re.findall(r"storage of \d+: (.*); days of space left: .*\d", run(srv.PROGRAM, "status", "-c", first.config).stdout)
        self.assertEqual(storage(), ["not verified yet"] * 3)
        self.assertEqual(first.post("/cluster/verify", {})[0], 200)
        srv.eventually(lambda: self.assertGreater(scrape(first).get("wkim_verify_last_pass_timestamp_seconds"), 0), 60)
        passed = storage()[0]
        self.assertRegex(passed, r"^last verified 2\d{3}-.* UTC$")
        third.kill()  # a comparison waits for it
        self.assertEqual(first.post("/cluster/verify", {})[0], 200)
        srv.eventually(lambda: self.assertRegex(storage()[0], rf"^verifying \(tables checked: \d+, slots left: [1-9]\), {passed}$"))
        self.assertEqual(values(nodes[:2], "wkim_verify_running"), [1, 0])

    def test_traffic_adds_up_over_the_nodes(self):
        nodes = self.serve(SMALL).nodes
        self.expect(nodes, healthy=True, online=3)
        ann, bob = self.client(nodes[0], "ann"), self.client(nodes[1], "bob")
        for _ in range(5):
            self.assertEqual(ann.say("bob", 1, "four")["reasonCode"], 1)
            self.assertTrue(bob.wait("RECV"))
        for node in nodes:
            self.assertEqual(node.post("/message/send", {"from_uid": "cy", "channel_id": "bob", "channel_type": 1,
                                                         "payload": "eA==", "wait": 1})[0], 200)

        def check():
            for name, wanted in {"wkim_connections": [1, 1, 0], "app_conn_count_total": [1, 1, 0],
                                 "wkim_auth_total": [1, 1, 0], "wkim_send_ack_total": [5, 0, 0],
                                 "wkim_send_ack_duration_seconds_count": [5, 0, 0],
                                 "wkim_api_send_duration_seconds_count": [1, 1, 1],
                                 "wkim_messages_out_total": [0, 8, 0], "wkim_messages_out_bytes_total": [0, 23, 0],
                                 "wkim_messages_stored_total": [8] * 3, "wkim_recvack_pending": [0] * 3,
                                 "wkim_slot_apply_gap": [0] * 3, "wkim_append_errors_total": [0] * 3,
                                 "wkim_disk_size_bytes": [shutil.disk_usage(nodes[0].root).total] * 3}.items():
                self.assertEqual(values(nodes, name), wanted, name)
            for name, wanted in {"wkim_online_users": 2, "wkim_online_devices": 2, "wkim_messages_in_total": 8,
                                 "wkim_messages_in_bytes_total": 23, "wkim_fanout_recipients_count": 8,
                                 "wkim_deliver_duration_seconds_count": 8}.items():
                self.assertEqual(sum(values(nodes, name)), wanted, name)
        srv.eventually(check)
        for m in map(scrape, nodes):
            self.assertGreater(m.get("system_intranet_outgoing_bytes_total"), 0)
            self.assertEqual(m.get("system_intranet_incoming_bytes_total"), m.sum("wkim_peer_received_bytes_total"))

    def test_alerts_fire_on_lasting_trouble_only(self):
        done = run("promtool", "test", "rules", three.ROOT / "test/cluster/alerts_test.yml")
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_every_alert_is_tested_and_documented(self):
        alerts = set(re.findall(r"- alert: (\w+)", RULES.read_text()))
        self.assertEqual(set(re.findall(r"- alertname: (\w+)", (three.ROOT / "test/cluster/alerts_test.yml").read_text())), alerts)
        self.assertEqual(set(re.findall(r"`(Wkim\w+)`", (three.ROOT / "docs/operations/monitoring.md").read_text())), alerts)

    def prometheus(self, nodes):
        """Starts Prometheus, and returns a function that evaluates a dashboard query to a list of numbers."""
        port, root = srv.free_ports(1)[0], nodes[0].root
        (root / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "wkim", "static_configs": [
                {"targets": [f"127.0.0.1:{node.ports['manager']}" for node in nodes]}]}]}))
        process = subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                                    f"--web.listen-address=127.0.0.1:{port}", "--log.level=error"], cwd=root)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)

        def query(text):
            text = text.replace("$job", "wkim").replace("$instance", ".+").replace("$__rate_interval", "1m")
            try:
                status, answer = console.call(port, "/api/v1/query?" + urllib.parse.urlencode({"query": text}))
            except ConnectionRefusedError:
                self.fail("Prometheus does not listen")
            self.assertEqual(status, 200, answer)
            return [float(row["value"][1]) for row in answer["data"]["result"]]
        return query

    def test_prometheus_answers_every_dashboard_query(self):
        stalled = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        webhook = {"httpAddr": f"http://127.0.0.1:{stalled.getsockname()[1]}/"}
        nodes = self.serve(dict(SMALL, webhook=webhook)).nodes
        query, ann = self.prometheus(nodes), self.client(nodes[0], "ann")
        panels = {panel["title"]: [target["expr"] for target in panel["targets"]]
                  for panel in json.loads((three.ROOT / "examples/monitoring/grafana.json").read_text())["panels"]
                  if panel["type"] != "row"}

        def tiles():
            return [query(panels[title][0]) for title in ("Ready nodes", "Offline nodes", "Slots without a leader")]

        def all_have_data():
            ann.say("bob", 1, "x")
            nodes[0].post("/message/send", {"from_uid": "cy", "channel_id": "bob", "channel_type": 1, "payload": "eA=="})
            self.assertEqual(tiles(), [[3], [0], [0]])
            self.assertGreater(max(query(panels["Webhook lag"][0])), 0)
            for queries in panels.values():
                for text in queries:
                    found = query(text)
                    self.assertTrue(found and all(map(math.isfinite, found)), (text, found))
            self.assertEqual(query('ALERTS{severity="critical"}'), [])
        srv.eventually(all_have_data, 60)
        for node in nodes[1:]:
            node.kill()
        srv.eventually(lambda: self.assertEqual(tiles(), [[0], [2], [SLOTS]]))
        srv.eventually(lambda: self.assertEqual(query('ALERTS{alertname="WkimSlotsWithoutLeader"}'), [1]))
        nodes[0].kill()
        srv.eventually(lambda: self.assertEqual(
            [query(f'ALERTS{{alertname="Wkim{what}Down"}}') for what in ("Node", "Cluster")], [[1] * 3, [1]]))
