"""Nodes of the previous release and of the current build form one cluster."""
import contextlib
import re
import shutil
import subprocess
from collections.abc import Callable

from load import CHANNELS, Load, history
from recordings import SETTINGS, archive, cluster_of, data_of, stored_level, unpack
from releases import LEVEL, NEW, NUMBERED, Case, command, launch, run, srv, start, status, three, with_a_new_level, wkproto

# isort: split
import checksums
import client_api
from file_store import Owner, stored, troubles
from updates import User


class Clusters(Case):
    def settle(self, cluster, level):
        cluster.nodes[0].settle()
        self.await_level(cluster, level)

    def await_level(self, cluster: three.Cluster, level: int) -> None:
        def settled():
            for node in cluster.nodes:
                seen = status(node)
                self.assertEqual((seen["level"], seen["waits"], [n["linked"] for n in seen["nodes"]]),
                                 (level, [], [True] * 3))
                self.assertTrue(all(n["leads"] for n in seen["nodes"]))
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


class UnderLoad(Clusters):
    """The short proof of a rolling upgrade and a rollback: make compat ONLY=test_rolling.UnderLoad."""

    def roll(self, cluster: three.Cluster, check: Callable[[int], None]) -> None:
        """Replaces each node with this build, and then with the previous release.  `check` gets the number of each step."""
        load, old = self.load(cluster), self.old.server
        for step, (program, index) in enumerate(((NEW, 0), (NEW, 1), (NEW, 2), (old, 1), (old, 0), (old, 2))):
            if step % 2:
                cluster.nodes[index].kill()
            start(program, cluster.nodes[index])
            load.wait_for_progress()
            with load.paused():
                self.settle(cluster, self.old.level)
                self.chat(cluster, f"chat{step}-")
                check(step)
        load.verify()
        self.assertEqual(checksums.problems(cluster.nodes), [])

    def test_upgrade_and_rollback_under_load_lose_nothing(self) -> None:
        """Every mutating route is used while one node runs this build, and again while one runs the previous release."""
        cluster = self.cluster(*[self.old.server] * 3)
        written: list[Callable[[], None]] = []

        def check(step: int) -> None:
            if step in (0, 3):
                written.append(self.fill(cluster, f"step{step}-"))
            elif step in (2, 5):
                written.pop()()
        self.roll(cluster, check)

    def test_a_cluster_below_the_floor_is_raised_and_keeps_its_attachments(self) -> None:
        """The previous release runs on the recorded data of the one before it, and nobody has run `wkim-server upgrade`."""
        earlier = next(release for release in reversed(NUMBERED) if release.level < self.old.level)
        share, mark = self.folder / "share", self.folder / "share/meta/owner"
        cluster = cluster_of(srv.merged(SETTINGS, {"files": {"dir": str(share), "deleteAfter": "1s"}}))
        self.addCleanup(self.end, cluster)
        unpack(archive(earlier), self.folder, "nodes-3")
        for number, node in enumerate(cluster.nodes):
            shutil.copytree(self.folder / f"nodes-3/{number}", data_of(node))
            (data_of(node) / "CLOCK").unlink()      # After such a long stop, a node would put off what it deletes by age.
            client_api.open_port(node)
            launch(self.old.server, node)
        cluster.wait()
        self.settle(cluster, earlier.level)
        picture = srv.eventually(lambda: Owner(cluster.nodes[0], "ann").store(b"picture"))
        User(cluster, "ann").send(f'{{"type":2,"url":"{picture}"}}', wait=1)
        before = srv.wait_for(lambda: mark.exists() and mark.read_text())
        self.assertIn(f"level {earlier.level}", before)

        def check(step: int) -> None:
            self.assertEqual([stored_level(node) for node in cluster.nodes], [self.old.level] * 3)
            for node in cluster.nodes:
                srv.eventually(lambda: self.assertEqual((troubles(node), Owner(node, "ben").read(picture)), ({}, (200, b"picture"))))  # noqa: B023
            if step in (0, 2, 5):
                scrap = Owner(cluster.nodes[0], "ben").store(b"scrap")
                self.assertEqual(cluster.post("/file/delete", {"file_id": scrap})[0], 200)
                srv.wait_for(lambda: scrap not in stored(share), 60, "the deletion")
                self.assertIn(f"level {self.old.level}", mark.read_text())
                self.assertEqual(mark.read_text().split()[:4], before.split()[:4], "the place or its owner has changed")
        self.roll(cluster, check)


class Rolling(Clusters):
    def test_a_cluster_without_a_token_rolls_forward_and_back(self) -> None:
        """Its back-end sends the token from the moment that there is one, and the commands of each release serve their node."""
        cluster = self.cluster(*[self.old.server] * 3, options={**self.old.options, "httpOpen": False})
        first, old = cluster.nodes[0], self.old.server
        for step, (program, index) in enumerate(((NEW, 1), (NEW, 0), (NEW, 2), (old, 1), (old, 0), (old, 2), (NEW, 0))):
            start(program, cluster.nodes[index])
            self.settle(cluster, self.old.level)
            token = cluster.nodes[1].token
            for node in cluster.nodes:
                is_new = node.launched == str(NEW)
                self.assertEqual([node.call("GET", "/route", headers={"token": given})[0] for given in (token, "")], [200, 401 if is_new else 200])
                self.assertTrue(node.token == token or not is_new, "an upgraded node takes the token of the first")
                verdict = srv.eventually(lambda node=node: command(node.launched, node, "status"), 60)
                self.assertNotRegex(verdict, "retention|managerToken differs")
            self.chat(cluster, f"chat{step}-")
        self.assertNotIn(token, first.tail(1000))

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
        self.assertIn(f"node 1002 still runs release {self.old.version}", command(NEW, second, "upgrade", code=1))

        start(NEW, second)
        srv.eventually(lambda: self.assertEqual([n["level"] for n in status(first)["nodes"]], [LEVEL] * 3))
        third.stop()
        srv.eventually(lambda: self.assertEqual([n["linked"] for n in status(first)["nodes"]], [True, True, False]))
        self.refused(first, "node 1003 is not reachable")
        start(self.old.server, third)
        self.refused(first, "node 1003")
        start(NEW, third)
        load = self.load(cluster)
        self.assertIn(f"feature level {LEVEL}", command(NEW, third, "upgrade"))
        load.wait_for_progress()
        load.verify()
        self.settle(cluster, LEVEL)
        for node in cluster.nodes:
            node.kill()
            self.assert_old_release_refuses(node)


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
        cluster.settle()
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
