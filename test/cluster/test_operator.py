"""The operator routes of the manager port: any node answers for any other."""
import json
import signal
import subprocess
import unittest

import three
from three import srv

# isort: split
import wkproto
from manager import ACCOUNTS, Manager, send
from receiver import Receiver

SMALL = {"cluster": {"slotCount": 6}, **ACCOUNTS}
IDS = [three.FIRST_ID + i for i in range(3)]


def bodies(answer):
    return {node["node_id"]: node["body"] for node in answer["nodes"]}


def reasons(admin):
    return {(reason["key"], reason.get("node")) for reason in three.findings(admin.get("overview")["reasons"])}


class Cluster(three.Running, unittest.TestCase):
    def test_overview_explains_hanging_and_killed_nodes(self):
        cluster = self.serve(SMALL, start=False)
        self.enterContext(cluster.hold("health"))
        admin = Manager(cluster.start().nodes[:1], "admin")
        for i, node in enumerate(cluster.nodes):
            client = wkproto.login(node.tcp, f"u{i}")
            self.addCleanup(client.close)
            client.say("u0", 1, b"hello")

        def healthy():
            got = admin.get("overview")
            self.assertEqual((got["nodes_online"], got["slots_with_leader"]), (3, 6))
            if not any(reason["key"] == "disk_low" for reason in got["reasons"]):
                self.assertEqual(got["verdict"], "healthy", got)
            tiles = got["tiles"]
            self.assertEqual((tiles["connections"], tiles["online_users"], tiles["send_failures_rate"]), (3, 3, 0))
            for name in ("messages_in_rate", "ack_p99_ms", "memory_bytes", "disk_free_bytes", "open_files"):
                self.assertGreater(tiles[name], 0, name)
        srv.eventually(healthy)
        cluster.nodes[2].process.send_signal(signal.SIGSTOP)
        try:
            explained = {("figures_missing", IDS[2]), ("node_offline", IDS[2])}
            srv.eventually(lambda: self.assertTrue(reasons(admin) & explained))
        finally:
            cluster.lose(cluster.nodes[2])
        srv.eventually(lambda: self.assertIn(("node_offline", IDS[2]), reasons(admin)))
        self.assertNotEqual(admin.get("overview")["verdict"], "healthy")
        self.assertEqual(admin.call("GET", "logs", on_node=IDS[2])[0], 503)
        self.assertEqual([admin.get(path)["unreachable"] for path in ("audit", "config")], [IDS[2:]] * 2)
        cluster.lose(cluster.nodes[1])
        srv.eventually(lambda: self.assertIn(("slots_without_leader", None), reasons(admin)))
        self.assertEqual(admin.get("overview")["verdict"], "critical")

    def test_dead_letters_and_backups_through_another_node(self):
        hook = Receiver()
        self.addCleanup(hook.close)
        hook.status = 400
        cluster = self.serve({**SMALL, "webhook": {"httpAddr": f"http://127.0.0.1:{hook.port}/hook",
                                                   "msgNotifyEventRetryMaxCount": 1, "focusEvents": ["msg.notify"]}})
        admin = Manager(cluster.nodes, "admin")
        send(cluster, "ann", "bob", "hello", kind=1)

        def holders():
            return [i for i, body in bodies(admin.get("webhooks", on_node="all")).items() if body["dead"]["letters"]]
        srv.eventually(lambda: self.assertTrue(holders()))
        holder = holders()[0]
        other = Manager([cluster.nodes[IDS.index(holder) - 1]], "admin")
        letter = other.get("webhooks/dead", on_node=holder)["items"][0]["id"]
        self.assertEqual(other.get(f"webhooks/dead/{letter}", on_node=holder)["body"][0]["from_uid"], "ann")
        hook.status = 200
        self.assertEqual(other.call("POST", f"webhooks/dead/replay?on_node={holder}", ids=[letter])[0], 202)
        srv.eventually(lambda: self.assertNotIn(holder, holders()))
        self.assertEqual([(e["node_id"], e["actor"], e["address"], e["status"])
                          for e in admin.get("audit", q="webhooks/dead")["items"]],
                         [(holder, "admin", "127.0.0.1", status) for status in (202, 200)])

        admin.post("backups?on_node=all", name="first")
        for i in IDS:
            srv.eventually(lambda i=i: self.assertNotIn("running", admin.get("backups", on_node=i)))
            items = admin.get("backups", on_node=i)["items"]
            self.assertEqual([(b["name"], b["complete"]) for b in items], [("first", True)])
        self.assertEqual(admin.call("POST", "backups", name="../up")[0], 400)

    def test_configuration_logs_slots_and_drain(self):
        cluster = self.serve(srv.merged(SMALL, {"cluster": {"slotReplicaCount": 1}}))
        admin, changed = Manager(cluster.nodes, "admin"), cluster.nodes[1]
        changed.options = srv.merged(changed.options, {"logger": {"level": 1}, "tokenAuthOn": False,
                                                       "storage": {"compression": "zstd"}})
        changed.write_config()
        changed.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertEqual(
            admin.column("text", "logs", on_node=IDS[1], level="warn", q="needs_restart"), ["key=storage.compression"]))
        config = admin.get("config")
        self.assertEqual([i["key"] for i in config["items"] if i["differs"] and not i["per_node"]], ["logger.level"])
        for secret in ("admin:pwd", ACCOUNTS["jwt"]["secret"]):
            self.assertNotIn(secret, json.dumps(config))
        ids = admin.column("id", "logs", on_node=IDS[0], limit=2)
        self.assertEqual(ids, list(range(ids[0], 0, -1)))
        for query, status in (({"on_node": 7}, 404), ({"on_node": "x"}, 400), ({"limit": -1}, 400),
                              ({"level": "x"}, 400)):
            self.assertEqual(admin.call("GET", "logs", **query)[0], status)

        source = admin.get("cluster")["slots"][0]["replicas"][0]
        target = IDS[IDS.index(source) - 1]
        admin.post("slots/0/move", migrate_from=source, migrate_to=target)
        srv.eventually(lambda: self.assertEqual(admin.get("cluster")["slots"][0]["replicas"], [target]), 60)
        admin.post(f"nodes/{IDS[2]}/drain")
        first = Manager(cluster.nodes[:1], "admin")
        srv.eventually(lambda: self.assertFalse([s for s in first.get("cluster")["slots"] if IDS[2] in s["replicas"]]), 60)

    def test_audit_is_merged_paged_durable_and_without_secrets(self):
        cluster = self.serve(SMALL)
        admin, reader = Manager(cluster.nodes, "admin"), Manager(cluster.nodes, "reader")
        uids = [f'用户"\n{i}' for i in range(7)]
        for uid in uids:
            admin.post(f"user/kick?Authorization={admin.token}", uid=uid)
        self.assertEqual(reader.call("POST", "nodes/1/drain")[0], 403)
        self.assertEqual(reader.call("POST", "/manager/login", username="eve", password="a-wrong-guess")[0], 400)
        cluster.nodes[0].kill()
        with open(cluster.nodes[0].root / "data/audit/actions.jsonl", "a") as file:
            file.write('{"id":"1","torn')
        cluster.nodes[0].start()
        srv.eventually(lambda: self.assertEqual([reader.get("audit")["unreachable"] for _ in IDS], [[]] * 3))
        for uid in uids:
            admin.post("user/kick", uid=uid)
        self.assertEqual([d["uid"] for d in reader.column("details", "audit", q='用户"', limit=3)], uids[::-1] * 2)
        items = reader.get("audit", limit=100)["items"]
        self.assertEqual([(e["actor"], e["status"]) for e in items if "kick" not in e["action"]],
                         [("eve", 400), ("reader", 403), ("reader", 200), ("admin", 200)])
        for secret in (admin.token, "pwd", "a-wrong-guess"):
            self.assertNotIn(secret, json.dumps(items))


class Charts(srv.Running, unittest.TestCase):
    def test_built_in_and_from_prometheus(self):
        address = f"127.0.0.1:{srv.free_ports(1)[0]}"
        node = self.serve({**SMALL, "trace": {"prometheusApiUrl": f"http://{address}"}})
        admin, target = Manager([node], "admin"), f"127.0.0.1:{node.ports['manager']}"
        self.assertEqual(admin.call("GET", "series/prometheus", name="connections")[0], 502)
        self.assertEqual(admin.call("GET", "series/prometheus", name="up")[0], 400)
        (node.root / "prometheus.yml").write_text(json.dumps({"scrape_configs": [
            {"job_name": "wkim", "scrape_interval": "1s", "static_configs": [{"targets": [target]}]}]}))
        process = subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                                    f"--web.listen-address={address}"], cwd=node.root, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        client = wkproto.login(node.tcp, "ann")
        self.addCleanup(client.close)

        def charted():
            client.say("bob", 1, b"hello")
            series = admin.get("series", on_node="all")["nodes"][0]["body"]["series"]
            for name, values in series.items():
                lines = admin.get("series/prometheus", name=name, range_s=60)["lines"]
                if name in ("connections", "messages_in_rate", "ack_p99_ms"):
                    self.assertGreater(values[-1], 0)
                    self.assertEqual([line["instance"] for line in lines if line["points"]], [target])
                    self.assertGreater(lines[0]["points"][-1][1], 0)
        srv.eventually(charted, 60)
