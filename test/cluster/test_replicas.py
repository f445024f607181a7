"""The replica count changes online, zones spread the replicas, and the cluster survives what it says."""
import contextlib
import itertools
import shutil
import signal
import subprocess
import threading
import time
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor

import three
from cables import Cables
from three import srv

SLOTS = 4
ROOMS = list({zlib.crc32(f"room{i}".encode()) % SLOTS: f"room{i}" for i in range(50)}.values())


def command(node, *words):
    done = subprocess.run([srv.PROGRAM, *map(str, words), "--config", str(node.config)], capture_output=True,
                          text=True, timeout=240 * srv.PATIENCE, check=False)
    return done.returncode, done.stdout + done.stderr


def status(node):
    return node.call("GET", "/cluster/status")[1]


def overview(node):
    return node.call("GET", "/manager/v1/overview", port="manager")[1]


def node_id(node):
    return node.options["cluster"]["nodeId"]


def reload(node, **cluster):
    node.options = srv.merged(node.options, {"cluster": cluster})
    node.write_config()
    node.process.send_signal(signal.SIGHUP)


def send(node, room, number):
    return node.post("/message/send", {"from_uid": "bot", "channel_id": room, "channel_type": 2, "payload": "eA==",
                                       "client_msg_no": number, "wait": 1})[0]


def history(node, room):
    messages = []
    while True:
        code, page = node.post("/channel/messagesync", {"login_uid": "bot", "enforce": False, "channel_id": room, "channel_type": 2,
                                                        "start_message_seq": len(messages) + 1, "pull_mode": 1,
                                                        "limit": 1000})
        assert code == 200, page
        if not page["messages"]:
            return {message["client_msg_no"] for message in messages}
        messages += page["messages"]


class Replicas(three.Running, unittest.TestCase):
    def server(self, number, **cluster):
        node = srv.Server({"managerToken": "operator", "cluster": {"nodeId": number, "slotCount": SLOTS, **cluster}},
                          token="operator")
        self.addCleanup(self.end, node)
        return node

    def survives(self, nodes, node_failures, zone_failures, settled=True):
        def check():
            for seen in map(status, nodes):
                figures = seen["replication"]
                self.assertEqual((figures["survives_nodes"], figures["survives_zones"]),
                                 (node_failures, zone_failures), seen)
        srv.eventually(check, 180)
        if settled:     # The figures must also hold once the replicas have stopped moving.
            nodes[0].settle(180)
            srv.eventually(check, 180)

    @contextlib.contextmanager
    def nothing_is_lost(self, nodes):
        """Sends to all slots through the living `nodes`. In the end every slot serves and has what was acknowledged."""
        self.assertEqual(len(ROOMS), SLOTS)
        done, acknowledged = threading.Event(), {room: set() for room in ROOMS}

        def load(room):
            for i in itertools.count():
                with contextlib.suppress(OSError):
                    if send(nodes[i % len(nodes)], room, str(i)) == 200:
                        acknowledged[room].add(str(i))
                if done.wait(0.03):
                    return

        def verify():
            for node, room in itertools.product(filter(srv.Server.alive, nodes), ROOMS):
                self.assertEqual(send(node, room, f"last{node_id(node)}"), 200)
                self.assertEqual(acknowledged[room] - history(node, room), set())

        with ThreadPoolExecutor(SLOTS) as pool:
            senders = [pool.submit(load, room) for room in ROOMS]
            try:
                srv.eventually(lambda: self.assertTrue(all(acknowledged.values())))
                yield
            finally:
                done.set()
            for sender in senders:
                sender.result()
        srv.eventually(verify, 60)

    def set_replicas(self, node, count):
        code, said = command(node, "replicas", count)
        self.assertEqual((code, said.splitlines()[-1]), (0, "done"), said)
        self.assertEqual({len(slot["replicas"]) for slot in status(node)["slots"]}, {count})
        self.assertNotRegex(said, r"\b0 replicas|groups")
        self.assertEqual("removes all redundancy" in said, count == 1, said)
        return said

    def test_a_problem_that_all_nodes_share_is_listed_once(self):
        nodes = self.serve({"cluster": {"slotCount": SLOTS}}).nodes

        def listed_once(text):
            said = command(nodes[1], "status")[1]
            self.assertEqual((said.count(text), said.count("replica count is 7")), (1, 1), said)
            return said

        self.assertEqual(command(nodes[0], "replicas", 7)[0], 0)
        self.assertNotIn("slotReplicaCount", srv.eventually(lambda: listed_once("Add nodes, or lower")))
        for node in nodes:
            reload(node, slotReplicaCount=1)
        srv.eventually(lambda: listed_once("on nodes 1001, 1002, 1003, cluster.slotReplicaCount is 1"))
        self.set_replicas(nodes[0], 1)

    def test_a_lower_count_lowers_the_tolerance_before_any_replica_goes(self):
        nodes = self.serve({"cluster": {"slotCount": SLOTS}}).nodes
        self.survives(nodes, 1, 0)
        self.assertEqual(nodes[0].post("/cluster/replicas", {"count": 1})[0], 200)
        for node in nodes:
            figures = srv.wait_for(lambda node=node: (seen := status(node)["replication"])["count"] == 1 and seen)
            self.assertEqual(figures["survives_nodes"], 0)

    def test_a_replica_that_gets_only_heartbeats_does_not_count(self):
        cluster = self.serve({"cluster": {"slotCount": 1}}, start=False)
        cables = Cables(cluster.nodes)
        self.addCleanup(cables.close)
        self.survives(cluster.start().nodes, 1, 0)
        leader = status(cluster.nodes[0])["slots"][0]["leader"]
        first, _, late = sorted(cluster.nodes, key=lambda node: node_id(node) != leader)
        late.stop()
        srv.wait_for(lambda: send(first, "room", "the missed entry") == 200)
        cables.withheld = b"the missed entry"
        late.launch()
        srv.wait_for(lambda: all(node["linked"] for node in status(first)["nodes"]))
        for _ in range(15):     # several reports of the replica's standing
            self.assertEqual(status(first)["replication"]["survives_nodes"], 0)
            time.sleep(0.2)
        cables.withheld = b""
        self.survives(cluster.nodes, 1, 0)

    def test_a_replacement_does_not_count_from_the_moment_that_it_joins(self):
        cluster = self.serve({"cluster": {"slotCount": 1}}, start=False)
        cables = Cables(cluster.nodes)
        self.addCleanup(cables.close)
        self.survives(cluster.start().nodes, 1, 0)
        *others, empty = cluster.nodes
        srv.wait_for(lambda: send(empty, "room", "the missed entry") == 200)
        self.survives(cluster.nodes, 1, 0)
        empty.kill()
        shutil.rmtree(empty.options["rootDir"])
        self.survives(others, 0, 0, settled=False)
        cables.withheld = b"the missed entry"
        before = status(others[0])["version"]
        empty.launch()
        deadline, answers_since_join = time.monotonic() + 60, 0
        while answers_since_join < 200:     # these span several heartbeats of the controller
            self.assertLess(time.monotonic(), deadline)
            seen = [status(node) for node in others]
            self.assertEqual([view["replication"]["survives_nodes"] for view in seen], [0, 0])
            answers_since_join += all(view["version"] > before for view in seen)
            time.sleep(0.01)
        cables.withheld = b""
        self.survives(cluster.nodes, 1, 0)

    def test_one_node_grows_to_five_replicas_loses_two_nodes_and_shrinks(self):
        first = self.server(1, slotReplicaCount=1).start()
        self.assertEqual(send(first, ROOMS[0], "alone"), 200)
        first.stop()
        first.options["cluster"]["joinToken"] = "secret"
        first.write_config()
        nodes = [first.start(three.READY_S)]
        with self.nothing_is_lost(nodes):
            for number in range(2, 6):
                nodes.append(self.server(number, joinToken="secret", slotReplicaCount=5,
                                         seed=f"127.0.0.1:{first.ports['cluster']}").start(three.READY_S))
            self.assertIn("`wkim-server replicas 5`", command(nodes[1], "status")[1])
            self.assertIn("`wkim-server replicas 5`", (nodes[1].root / "out.log").read_text())
            srv.eventually(lambda: self.assertIn(("setting_not_used", "degraded", "on nodes 2, 3, 4, 5"), [
                (reason["key"], reason["severity"], reason["text"][:19]) for reason in three.findings(overview(first)["reasons"])]))
            self.assertRegex(self.set_replicas(nodes[1], 5), "yet to be added|finishing")
            self.survives(nodes, 2, 0)
            srv.eventually(lambda: self.assertIn("survives 2 node failures and 0 zone", command(first, "status")[1]))
            srv.eventually(lambda: self.assertEqual(overview(first)["replication"]["survives_nodes"], 2))
            self.assertIn("cluster.slotReplicaCount is 1", command(first, "status")[1])
            reload(first, slotReplicaCount=5)
            srv.eventually(lambda: self.assertNotIn("slotReplicaCount", command(first, "status")[1]))
            controller = srv.eventually(lambda: status(first)["controller"] or self.fail("no controller"))
            nodes.sort(key=lambda node: node_id(node) != controller)
            nodes[0].kill()
            nodes[1].kill()
            self.survives(nodes[2:], 0, 0, settled=False)
        with self.nothing_is_lost(nodes):
            self.set_replicas(nodes[2], 3)  # which needs the controller's majority
            self.survives(nodes[2:], 1, 0, settled=False)
        self.assertIn("alone", history(nodes[2], ROOMS[0]))

    def test_six_running_nodes_get_three_zones_and_survive_the_loss_of_one(self):
        nodes = self.serve({"cluster": {"slotCount": SLOTS}}, count=6).nodes
        with self.nothing_is_lost(nodes):
            self.survives(nodes, 1, 0)
            zones = dict(zip(nodes, ["a", "a", '机房 "b"', '机房 "b"', "c", "c"], strict=False))
            for node in nodes[:-1]:
                reload(node, zone=zones[node])
            srv.eventually(lambda: self.assertIn("node 1006, cluster.zone is missing", command(nodes[0], "status")[1]))
            reload(nodes[-1], zone="c")
            self.survives(nodes, 1, 1)
            seen = status(nodes[0])
            self.assertEqual([node["zone"] for node in seen["nodes"]], list(zones.values()))
            lost = zones[nodes[seen["controller"] - three.FIRST_ID]]
            left = [node for node in nodes if zones[node] != lost]
            for node in set(nodes) - set(left):
                node.kill()
            self.survives(left, 0, 0, settled=False)
        srv.eventually(lambda: self.assertIn(status(left[0])["controller"], list(map(node_id, left))))

    def test_a_single_node_names_the_settings_that_it_does_not_use(self):
        node = self.server(1).start()
        self.assertNotIn("Count", command(node, "status")[1])
        for count, text in ((0, "1, 3, 5, 7 or 9"), (4, "1, 3, 5, 7 or 9"), (11, "1, 3, 5, 7 or 9"), (3, "alone")):
            code, said = command(node, "replicas", count)
            self.assertEqual(code, 1)
            self.assertIn(text, said)
        for body in ({}, {"count": -1}, {"count": "x"}, {"count": 2**32 + 3}):
            self.assertEqual(node.post("/cluster/replicas", body)[0], 400)
        node.stop()
        node.options["cluster"].update(slotCount=8, slotReplicaCount=3, channelReplicaCount=5)
        node.write_config()
        said = command(node.start(), "status")[1]
        for text in ("slotCount is 8", "wkim-server export", "slotReplicaCount is 3", "--join", "channelReplicaCount is 5"):
            self.assertIn(text, said)

    def test_a_zone_that_the_metadata_cannot_hold_is_refused(self):
        for zone in ("x" * 64, "a\tb"):
            code, said = command(self.server(1, zone=zone), "check-config")
            self.assertEqual(code, 78)
            self.assertIn("cluster.zone", said)


if __name__ == "__main__":
    unittest.main()
