"""Causes each failure of docs/operations/troubleshooting.md, and checks the verdict, `status` and /readyz.

The quick rows run by default, and all with WKIM_ALL_FAILURES=1 (`make failures`).
"""
import collections
import http.server
import itertools
import json
import os
import re
import threading
import time
import unittest

import failures as f
import three
from cables import Cables
from three import srv

# isort: split
import wkproto
from manager import ACCOUNTS, Manager
from receiver import Receiver
from test_metrics import scrape

OPTIONS = {"cluster": {"slotCount": f.load.SLOTS}, **ACCOUNTS}
DOWN, MAJORITY, DISK = "one-node-is-down", "the-majority-is-lost", "the-disk-is-full-failing-or-slow"
LINK = "a-link-between-two-nodes-is-down"
CERTIFICATE, REFUSED, CLOCK = "a-certificate-expires", "connections-are-refused", "a-clock-is-wrong"
# `status` still exits with 0
EARLY = {"certificate_expiring", "disk_low", "webhook_lag", "clock_offset", "clock_undecided", "clock_stepped",
         "setting_differs"}
OUTAGE = "slots_without_leader node_offline:-1 node_offline:-2 recovery_possible"

# ready: /readyz of each node: + is 200, - is 503, x is not asked. problems: key, or key:index of its node.
Row = collections.namedtuple("Row", "cause ready verdict problems section options", defaults=[{}])
QUICK = {
    "partial_outage": Row(f.kill_two_that_share_a_slot, "+++xx", "critical", OUTAGE, MAJORITY),
    "link_down": Row(f.lose_link_one_way, "+++", "degraded", "link_down", LINK),
    "thread_hangs": Row(f.hang_thread, "++-", "critical", "node_stalled:2", "a-node-stalls"),
    "all_disks_full": Row(f.fill_disks, "+++", "critical",
                          "replicas_in_trouble:0 replicas_in_trouble:1 replicas_in_trouble:2", DISK),
    "unknown_command": Row(f.log_unknown_command, "+", "critical", "replicas_in_trouble:0", "a-slot-cannot-apply-a-log-entry"),
    "certificate_expiring": Row(f.expiring_certificate, "++", "degraded", "certificate_expiring:1", CERTIFICATE),
    "token_changes": Row(f.change_token, "++", "degraded", "setting_differs:0 setting_differs:1 " * 2 + "certificate_expiring:1",
                         "settings-that-must-be-equal"),
    "certificate_expired": Row(f.expired_certificate, "+", "critical", "certificate_expired:0 clock_stepped:0", CERTIFICATE),
    "node_full": Row(f.connect_until_refused, "+", "degraded", "connections_refused:0", REFUSED,
                     {"limits": {"maxConnections": 3}}),
}
SLOW = {
    "one_node_down": Row(f.kill_last, "++x", "degraded", "node_offline:2", DOWN),
    "node_hangs": Row(f.freeze, "++x", "degraded", "node_offline:2", DOWN),
    "disk_lost": Row(f.lose_disk, "++x", "degraded", "node_offline:2", DOWN),
    "link_down_of_five": Row(f.lose_link_one_way, "+++++", "degraded", "link_down", LINK),
    "link_down_at_start": Row(f.start_without_a_link, "+++", "degraded", "link_down", LINK),
    "link_without_relay": Row(f.form_a_chain, "-++-", "critical", "link_not_relayed link_down link_down", LINK,
                              {"cluster": {"slotReplicaCount": 1}}),
    "majority_lost": Row(f.kill_two, "-xx", "critical", OUTAGE, MAJORITY),
    "cut_off_with_own_slots": Row(f.kill_two, "-xx", "critical", OUTAGE, MAJORITY, {"cluster": {"slotReplicaCount": 1}}),
    "two_of_seven_down": Row(f.kill_two_that_share_a_slot, "+++++xx", "critical", OUTAGE, MAJORITY),
    "catching_up": Row(f.return_far_behind, "++-", "critical", "node_not_ready:2 disk_slow:2", "readiness"),
    "no_cluster_yet": Row(f.start_alone, "-xx", "critical", "no_cluster", "a-node-does-not-start"),
    "outdated_data": Row(f.start_on_old_copy, "++-", "critical", "replicas_in_trouble:2", "a-node-has-outdated-data"),
    "two_clusters": Row(f.form_two_clusters, "-++", "critical", "second_cluster:0", "two-clusters-have-met"),
    "founder_replaced": Row(f.replace_founder, "-xx", "critical", "second_cluster:0", "two-clusters-have-met"),
    "disk_low": Row(f.nearly_fill_disk, "+", "degraded", "disk_low:0", DISK),
    "disk_fails": Row(f.fail_disk, "+++", "critical", "replicas_in_trouble:2", DISK),
    "disk_slow": Row(f.slow_disk, "+", "degraded", "disk_slow:0", DISK),
    "one_disk_slow": Row(f.slow_one_disk, "+++", "degraded", "disk_slow:2", "one-disk-is-slower-than-the-others"),
    "reads_hang": Row(f.hang_reads, "++-", "critical", "node_not_ready:2 disk_slow:2", "readiness"),
    "disk_hangs": Row(f.hang_disk, "+++", "critical", "disk_slow:2", DISK),
    "corrupt_in_cluster": Row(f.damage_table, "+++", "critical", "state_damaged:2", "corrupt-data-in-a-cluster",
                              {"cluster": {"slotReplicaCount": 1}}),
    "corrupt_alone": Row(f.damage_table, "+", "critical", "state_damaged:0", "corrupt-data-on-a-single-node"),
    "cluster_certificate": Row(f.expiring_cluster_certificate, "++", "degraded",
                               "certificate_expiring:1 certificate_expiring:1", CERTIFICATE),
    "clock_ahead": Row(f.clock_ahead, "+++", "degraded", "clock_offset:2", CLOCK),
    "clock_behind": Row(f.clock_behind, "+++", "degraded", "clock_offset:2", CLOCK),
    "clock_wrong_at_start": Row(f.start_with_clock_behind, "+++", "degraded", "clock_offset:2", CLOCK),
    "two_clocks_differ": Row(f.start_with_clock_behind, "++", "degraded", "clock_undecided:0 clock_undecided:1", CLOCK),
    "single_clock_steps": Row(f.clock_ahead, "+", "degraded", "clock_stepped:0", CLOCK),
    "single_clock_steps_while_down": Row(f.restart_with_clock_ahead, "+", "healthy", "clock_stepped:0", CLOCK),
    "no_descriptors": Row(f.use_up_descriptors, "+", "degraded", "connections_refused:0", REFUSED),
    "address_limited": Row(f.connect_until_refused, "+", "healthy", "connections_limited:0", REFUSED,
                           {"limits": {"maxConnectionsPerIp": 3}, "proxyProtocol": {"trusted": ["127.0.0.9"]}}),
    "group_flooded": Row(f.flood_group, "+", "degraded", "delivery_behind:0", "delivery-is-behind"),
    "webhooks_stall": Row(f.stall_webhooks, "+", "degraded", "webhook_lag:0", "webhook-failures"),
    "webhooks_rejected": Row(f.reject_webhooks, "+", "healthy", "dead_letters:0", "webhook-failures",
                             {"webhook": {"msgNotifyEventRetryMaxCount": 1}}),
}


class Site(three.Running, unittest.TestCase):
    def plan(self, count, options=None):
        self.cluster = self.serve(srv.merged(OPTIONS, options or {}), start=False, count=count)
        self.nodes, self.asked, self.admin, self.traffic = self.cluster.nodes, None, None, lambda: None

    def start(self):
        self.cluster.start()
        self.await_healthy()

    def webhook(self, status):
        receiver = Receiver()
        receiver.status = status
        self.addCleanup(receiver.close)
        for node in self.nodes:
            f.configure(node, {"webhook": {"httpAddr": f"http://127.0.0.1:{receiver.port}/"}})
        return receiver

    def readyz(self, node):
        try:
            return node.call("GET", "/readyz")
        except ConnectionError as error:
            raise AssertionError(node.tail(5)) from error

    def overview(self):
        self.admin = self.admin or Manager([self.asked or self.nodes[0]], "admin")
        return self.admin.get("overview")

    def logs_in(self, node, uid):
        try:
            self.addCleanup(wkproto.login(node.tcp, uid).close)
        except (OSError, RuntimeError):
            return False
        return True

    def await_healthy(self):
        def check():
            self.traffic()
            for node in self.nodes:
                self.assertEqual(self.readyz(node), (200, {"ready": True, "slots": dict.fromkeys(("ready", "total"), f.load.SLOTS)}))
            self.assertEqual(three.findings(self.nodes[0].call("GET", "/cluster/health")[1]["reasons"]), [])
            self.assertEqual(f.command(self.nodes[0], "status").returncode, 0)
        srv.eventually(check, 90)


class Failures(Site):
    def explained(self, row):
        """Returns the start times of the problems."""
        self.traffic()
        for node, mark in zip(self.nodes, row.ready, strict=True):
            if mark != "x":
                status, answer = self.readyz(node)
                self.assertEqual(status, 200 if mark == "+" else 503, answer)
        overview = self.overview()
        reasons = three.findings(overview["reasons"])
        problems = [reason for reason in reasons if "advice" in reason]
        wanted = [(key, self.nodes[int(index)].options["cluster"]["nodeId"] if index else None)
                  for key, _, index in (word.partition(":") for word in row.problems.split())]
        self.assertCountEqual([(p["key"], p.get("node")) for p in problems], wanted, overview["reasons"])
        self.assertEqual([r for r in reasons if r not in problems and r.get("node", 0) in dict(wanted).values()], [])
        self.assertEqual((overview["verdict"], problems[0]["manual"].split("#")[1]), (row.verdict, row.section))
        status = f.command(self.asked or self.nodes[0], "status")
        self.assertEqual(status.returncode, int(row.verdict != "healthy" and problems[0]["key"] not in EARLY), status.stdout)
        self.assertIn(f"verdict: {row.verdict}\n", status.stdout)
        self.assertEqual(re.findall(r"\((\w+) since .*\)\n  (.*) See (.*)", status.stdout),
                         [(p["severity"], p["advice"], p["manual"]) for p in overview["reasons"] if "advice" in p])
        return [p["since_ms"] for p in problems]

    def check(self, row):
        began_ms = time.time() * 1000
        self.plan(len(row.ready), row.options)
        repair = row.cause(self)

        def lasting():
            since = self.explained(row)
            self.assertGreater(min(since), began_ms)
            self.assertEqual(self.explained(row), since)
        srv.eventually(lasting, 100)
        if repair:
            repair()
            self.await_healthy()

    def test_the_rows_and_the_advice_follow_the_manual(self):
        symptoms = (three.ROOT / "docs/operations/troubleshooting.md").read_text().split("## A node does not start")[0]
        procedures = {"check-the-cluster", "replace-a-dead-node", "restore-a-backup", "a-message-did-not-arrive",
                      "the-nodes-have-different-tokens", "a-node-runs-twice", "a-node-is-empty",
                      "a-replica-is-behind", "replicas-differ"}  # test_standing.py and test_repair.py cause these
        procedures |= {"nodes-refuse-each-other", "recover-without-the-lost-nodes", "a-lost-node-returns"}  # test_refusals.py
        procedures |= {"the-public-address-does-not-answer"}  # test/api/test_public_address.py
        procedures |= {"the-data-folder", "unfilled-secrets", "unknown-keys"}  # These need no cluster, and test/api has them.
        procedures |= {"nodes-do-not-find-each-other", "clients-get-the-wrong-address", "websocket-fails-behind-a-proxy",
                       "without-a-managertoken", "logins-are-refused", "acknowledgements-are-slow", "limit-disk-usage",
                       "an-upgrade-is-stuck", "rollback", "retention-in-a-cluster", "all-nodes-were-restored-from-snapshots",
                       "what-saturates-first"}
        self.assertEqual(set(re.findall(r"#([\w-]+)\)", symptoms)) - {row.section for row in (QUICK | SLOW).values()}, procedures)
        for page, anchor in re.findall(r'"([\w/-]+\.md)#([\w-]+)"', (three.ROOT / "lib/node/health/problems.def").read_text()):
            headings = re.findall(r"^#+ (.*)", (three.ROOT / "docs" / page).read_text(), re.MULTILINE)
            self.assertIn(anchor, [re.sub(r"[,.]", "", heading.lower()).replace(" ", "-") for heading in headings])


for name, case in (QUICK | SLOW if os.environ.get("WKIM_ALL_FAILURES") else QUICK).items():
    setattr(Failures, f"test_{name}", lambda self, row=case: self.check(row))


class HungDisk(Site):
    def test_a_handshake_does_not_wait_for_it(self) -> None:
        self.plan(3)
        node, control = self.nodes[0], f.faults(self.nodes[0])
        self.start()
        control.set("MET", "write", delay_ms=600_000)
        self.addCleanup(control.end)
        self.nodes[1].kill()
        self.nodes[1].start(three.READY_S)
        srv.wait_for(lambda: control.met("MET", "write"))
        srv.eventually(lambda: f.gray.check_served([node]), 60)


class ExitCode(Site):
    def test_only_what_a_restart_affects_holds_up_an_upgrade(self):
        """A relay in front of a healthy node adds one problem at a time, since some take minutes to cause."""
        self.plan(1)
        self.start()
        node, problem = self.nodes[0], {}

        class Relay(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                answer = node.call("GET", self.path)[1]
                if self.path == "/cluster/health":
                    answer.update(verdict=problem["severity"], reasons=[problem])
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(answer).encode())
        relay = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Relay))
        threading.Thread(target=relay.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(relay.shutdown)
        for code, severity, keys in (
                (0, "degraded", "webhook_lag jwks_unavailable search_index_stopped files_low of_a_later_release"),
                (0, "critical", "disk_low"),
                (1, "degraded", "node_offline node_stalled link_down figures_missing disk_slow connections_refused"),
                (1, "critical", "certificate_expired of_a_later_release")):
            for key in keys.split():
                problem.update(key=key, severity=severity, text="it has " + key)
                status = f.command(node, "status", "--set", f"httpAddr=127.0.0.1:{relay.server_port}")
                self.assertEqual(status.returncode, code, status.stdout)
                self.assertRegex(status.stdout, f"(?s)verdict: {severity}\n.*it has {key}")


class Figures(Site):
    def test_failed_sends_include_every_form_of_http(self):
        self.plan(1)
        self.start()
        node, banned = self.nodes[0], {**f.MESSAGE, "channel_id": "room", "channel_type": 2, "wait": 0}
        node.post("/channel", {"channel_id": "room", "channel_type": 2, "subscribers": ["ann"], "ban": 1})
        client = wkproto.login(node.tcp, "ann")
        self.addCleanup(client.close)
        client.say("room", 2, "x")
        for path, body, status in (("send", f.MESSAGE, 200), ("send", banned, 400), ("send?async=1", banned, 200), ("send", {}, 400),
                                   ("sendbatch", {"from_uid": "ann", "payload": "aGk=", "subscribers": ["bob", "a@b", "c@d"]}, 200)):
            self.assertEqual(node.post(f"/message/{path}", body)[0], status)
        srv.eventually(lambda: self.assertEqual(
            [scrape(node).get("wkim_send_failures_total", source=source) for source in ("client", "api")], [1, 5]))
        srv.eventually(lambda: self.assertGreater(self.overview()["tiles"]["send_failures_rate"], 0))

    def test_send_latency_includes_the_http_api(self):
        self.plan(1)
        node, control = self.nodes[0], f.faults(self.nodes[0])
        self.start()
        control.set("log", "sync", delay_ms=600)
        self.addCleanup(control.end)
        self.assertEqual(node.post("/message/send", f.MESSAGE)[0], 200)
        srv.eventually(lambda: self.assertGreater(self.overview()["tiles"]["ack_p99_ms"], 500))
        advice = {problem["key"]: problem["advice"] for problem in self.admin.get("overview/node")["problems"]}
        self.assertIn("Reduce the load", advice["acks_slow"])

    def test_slow_acknowledgements_name_the_distance(self):
        """A first message waits for several round trips."""
        self.plan(2)
        cables, peers = Cables(self.nodes), itertools.count()
        self.addCleanup(cables.close)
        cables.delay_s = 0.08
        self.cluster.start()

        def named():
            self.nodes[0].post("/message/send", {**f.MESSAGE, "channel_id": f"peer{next(peers)}", "channel_type": 1})
            self.overview()
            slow = [problem for problem in self.admin.get("overview/node")["problems"] if problem["key"] == "acks_slow"]
            self.assertEqual(len(slow), 1)
            self.assertRegex(slow[0]["text"], r"its distance to node 1002 is \d{3} ms")
            self.assertIn("within 30 ms", slow[0]["advice"])
        srv.eventually(named, 120)

    def test_delivery_latency_leaves_out_the_wait_for_the_offline_webhook(self):
        """That wait takes at least 100 ms, so one shorter measurement is proof."""
        self.plan(3)
        self.webhook(200)
        self.start()
        self.assertTrue(self.logs_in(self.nodes[1], "bob"))

        def measured():
            self.nodes[0].post("/message/send", f.MESSAGE)
            self.assertTrue(sum(scrape(node).sum("wkim_deliver_duration_seconds_bucket", le="0.05") for node in self.nodes))
        srv.eventually(measured)

    def test_charts_outlive_a_node(self):
        self.plan(3)
        self.start()
        admin, victim = Manager(self.nodes[:1], "admin"), self.nodes[2]

        def charted(times, offline):
            answer = admin.get("series", on_node="all")["nodes"][2]
            self.assertEqual((answer["status"], answer["body"].get("offline", False)), (200, offline))
            self.assertGreaterEqual(len(answer["body"]["time_ms"]), times)
            return answer["body"]["time_ms"][0], answer["body"]["series"]["memory_bytes"][0]
        oldest = srv.eventually(lambda: charted(3, False), 40)
        victim.kill()
        srv.eventually(lambda: self.assertEqual(charted(1, True), oldest))
        victim.launch()
        srv.eventually(lambda: self.assertEqual(charted(1, False), oldest), 60)
