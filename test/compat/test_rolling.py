"""Nodes of the previous release and of the current build form one cluster."""
import contextlib
import re
import shutil
import subprocess

from load import CHANNELS, Load, history
from releases import LEVEL, NEW, Case, command, launch, run, srv, start, status, three, with_a_new_level, wkproto

# isort: split
import checksums


class Clusters(Case):
    def settle(self, cluster, level):
        def settled():
            for node in cluster.nodes:
                seen = status(node)
                self.assertEqual((seen["level"], seen["waits"], [n["linked"] for n in seen["nodes"]]),
                                 (level, [], [True] * 3))
                self.assertTrue(all(n["leads"] for n in seen["nodes"]))
        # Earlier releases have no barrier, and without a managerToken they do not report to it.
        if all(node.launched == str(NEW) for node in cluster.nodes):
            cluster.settle()
        srv.eventually(settled, 40)

    def load(self, cluster):
        load = Load(cluster.nodes)
        self.addCleanup(load.stop)
        load.wait_for_progress()
        return load

    def chat(self, cluster, prefix, **login):
        """A client on each node sends to the clients on the others."""
        with contextlib.ExitStack() as stack:
            clients = []
            for i, node in enumerate(cluster.nodes):
                self.assertEqual(node.post("/user/token", {"uid": f"{prefix}{i}", "token": "t"})[0], 200)
                clients.append(wkproto.login(node.tcp, f"{prefix}{i}", token="t", **login))
                stack.callback(clients[-1].close)
            for sender in clients:
                for receiver in set(clients) - {sender}:
                    self.assertEqual(sender.say(receiver.uid, 1, "hello", number=sender.uid)["reasonCode"], 1)
                    self.assertIsNotNone(receiver.wait("RECV", fromUid=sender.uid, plain=b"hello"))

    def refused(self, node, reason):
        code, answer = node.post("/cluster/upgrade", {})
        self.assertEqual(code, 400, answer)
        self.assertIn(reason, answer["msg"])


class Rolling(Clusters):
    def test_upgrade_and_rollback_under_load_lose_nothing(self):
        cluster = self.cluster(*[self.old.server] * 3)
        self.settle(cluster, self.old.level)
        load, verify = self.load(cluster), self.fill(cluster)
        old = self.old.server
        steps = [(NEW, 0), (NEW, 1), (NEW, 2), (old, 1), (old, 0), (old, 2), (NEW, 2), (NEW, 1), (NEW, 0)]
        for step, (program, index) in enumerate(steps):
            if step % 2:
                cluster.nodes[index].kill()
            start(program, cluster.nodes[index])
            load.wait_for_progress()
            self.settle(cluster, self.old.level)
            verify()
            verify = self.fill(cluster, f"step{step}-")
            self.chat(cluster, f"chat{step}-")
        command(NEW, cluster.nodes[1], "upgrade")
        self.settle(cluster, LEVEL)
        load.wait_for_progress()
        load.verify()
        verify()
        self.assertEqual(checksums.problems(cluster.nodes), [])
        for node in cluster.nodes:
            node.kill()
            if self.old.level < LEVEL:
                self.assert_old_release_refuses(node)
        for node in cluster.nodes:    # without a new level, the way back stays open
            launch(NEW if self.old.level < LEVEL else old, node)
        cluster.wait()
        self.settle(cluster, LEVEL)
        load.verify()

    def test_the_new_program_tells_whether_an_old_node_may_be_stopped(self):
        def says(node, code, words):
            srv.eventually(lambda: self.assertIn(words, command(NEW, node, "status", "--ok-to-stop", code=code)), 60)

        first, _, third = self.cluster(*[self.old.server] * 3).nodes
        says(first, 0, "this node may be stopped")
        third.stop()
        says(first, 1, "do not stop this node")
        fragile = self.cluster(*[self.old.server] * 3, options={"cluster": {"slotCount": 6, "slotReplicaCount": 1}})
        says(fragile.nodes[0], 1, "slots would have no majority without it")

    def test_the_old_program_leads_through_a_rollback(self):
        cluster = self.cluster(*[self.old.server] * 3)
        for program in NEW, self.old.server:
            for node in cluster.nodes:
                srv.eventually(lambda node=node: command(self.old.server, node, "status", "--ok-to-stop"), 60)
                start(program, node)
                for other in cluster.nodes:
                    srv.eventually(lambda one=other: self.assertIn("verdict: healthy", command(self.old.server, one, "status")), 60)

    @with_a_new_level
    def test_upgrade_names_the_member_that_prevents_it(self):
        cluster = self.cluster(NEW, self.old.server, NEW)
        first, second, third = cluster.nodes
        version, level = re.search(r"\d+\.\d+\.\d+", run(NEW, "version"))[0], self.old.level
        self.settle(cluster, self.old.level)
        listed = first.call("GET", "/cluster/nodes")[1]
        self.assertEqual((listed["level"], [(n["app_version"], n["level"]) for n in listed["data"]]),
                         (level, [(version, LEVEL), (self.old.version, level), (version, LEVEL)]))
        self.assertRegex(srv.eventually(lambda: command(NEW, first, "status")),
                         rf"1002 .* {self.old.version}\n1003 .* {version}\n.* replicas per slot.*\n(storage of .*\n)*feature level {level}\n")
        self.assertIn(f"node 1002 supports only feature level {level}", command(NEW, first, "upgrade", code=1))
        self.assertIn(f"node 1002 still runs release {self.old.version[:3]}", command(NEW, second, "upgrade", code=1))

        start(NEW, second)
        srv.eventually(lambda: self.assertEqual([n["level"] for n in status(first)["nodes"]], [LEVEL] * 3))
        third.stop()
        srv.eventually(lambda: self.assertEqual([n["linked"] for n in status(first)["nodes"]], [True, True, False]))
        self.refused(first, "node 1003 is not reachable")
        start(self.old.server, third)
        self.refused(first, "node 1003")
        start(NEW, third)
        self.assertIn(f"feature level {LEVEL}", command(NEW, third, "upgrade"))
        self.settle(cluster, LEVEL)


class Mixed(Clusters):
    def test_a_mixed_cluster_restarts_and_replaces_lost_nodes(self):
        cluster = self.cluster(NEW, self.old.server, NEW)
        first, second, third = cluster.nodes
        self.settle(cluster, self.old.level)
        verify = self.fill(cluster)
        for order in ([(self.old.server, second), (NEW, third), (NEW, first)],
                      [(NEW, third), (NEW, first), (self.old.server, second)]):
            for node in cluster.nodes:
                node.kill()
            launch(*order[0])
            start(*order[1])
            start(*order[2])
            cluster.wait()
            self.settle(cluster, self.old.level)
        for program, node in ((NEW, third), (self.old.server, second), (self.old.server, first)):
            node.kill()
            shutil.rmtree(node.root / "data")
            start(program, node)
            self.settle(cluster, self.old.level)
        start(self.old.server, third)   # its data folder was created by the new release
        self.settle(cluster, self.old.level)
        verify()

    def test_either_release_backs_up_a_mixed_cluster_and_the_other_restores_it(self):
        old = self.old.server
        cluster = three.Cluster(self.old.options, count=4)
        self.addCleanup(self.end, cluster)
        for node in cluster.nodes:
            launch(old, node)
        cluster.wait()
        for node in cluster.nodes[2:]:
            start(NEW, node)
        for node in cluster.nodes:
            srv.eventually(lambda node=node: command(NEW, node, "status"), 120)
        srv.wait_for(lambda: not status(cluster)["waits"], 120)     # Without a managerToken, 0.9.0 does not report to the barrier.
        self.assertTrue(all(node["replicas"] < 6 for node in status(cluster)["nodes"]), "a node needs no peer")
        load = self.load(cluster)
        load.stop()
        expected = [history(cluster, channel) for channel in CHANNELS]
        for writer, reader, node in (old, NEW, cluster.nodes[0]), (NEW, old, cluster.nodes[3]):
            self.assertIn("6 of 6 slots", command(writer, node, "backup", "whole"))
            stream = node.root / "stream"
            stream.write_bytes(subprocess.check_output([writer, "backup", "-", "--dedup", "-c", node.config], timeout=600))
            for backup in node.root / "data/backups/whole", stream:
                restored = self.node()
                command(reader, restored, "restore", backup)
                self.assertEqual(status(start(reader, restored))["level"], self.old.level)
                self.assertEqual([history(restored, channel) for channel in CHANNELS], expected)

    def test_an_old_node_follows_the_purge_of_a_reused_id(self):
        def ok(node, path, **body):
            code, answer = node.post(path, {"channel_id": "class", "channel_type": 2, **body})
            self.assertEqual(code, 200, answer)
            return answer

        cluster = self.cluster(NEW, self.old.server, NEW, options=srv.merged(self.old.options, {"cluster": {"slotCount": 3}}))
        first, second, _ = cluster.nodes
        self.settle(cluster, self.old.level)
        ok(first, "/channel", subscribers=["ann"])
        ok(first, "/message/send", from_uid="ann", payload="b2xk", wait=1)
        ok(first, "/channel/delete")
        second.stop()       # A leader of the old release would bring the group back.
        srv.eventually(lambda: ok(first, "/channel", subscribers=["ben"]), 60)
        for node in second, *cluster.nodes[::2]:
            start(self.old.server, node)
            self.settle(cluster, self.old.level)
        self.assertEqual(ok(second, "/channel/messagesync", login_uid="ben", enforce=True)["messages"], [])
        self.assertEqual(second.call("GET", "/channel/subscribers?channel_id=class&channel_type=2")[1]["subscribers"], ["ben"])
        self.assertEqual(checksums.problems(cluster.nodes), [])

    def test_a_new_cluster_is_at_the_new_level_and_refuses_an_old_node(self):
        cluster = self.cluster(NEW, NEW, NEW)
        self.settle(cluster, LEVEL)
        late = cluster.nodes[2]
        late.kill()
        shutil.rmtree(late.root / "data")
        if self.old.level < LEVEL:
            launch(self.old.server, late)
            srv.eventually(lambda: self.assertIn(f"the cluster is at {LEVEL}: install a newer release", late.tail()))
        start(NEW, late)
        self.settle(cluster, LEVEL)
