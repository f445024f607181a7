"""Rotating the join token, source addresses, seeds that cannot be joined, and restarting the whole cluster."""
import contextlib
import itertools
import signal
import threading
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor

import three
import wkproto
from three import srv

SMALL = {"cluster": {"slotCount": 6}, "logger": {"level": "info"}}


def send(node, to):
    return node.post("/message/send", {"from_uid": "bot", "channel_id": to, "channel_type": 1, "payload": "eA==",
                                       "wait": 1})


def configure(node, **cluster):
    node.options = srv.merged(node.options, {"cluster": cluster})
    node.write_config()


class Maintenance(three.Running, unittest.TestCase):
    def settle(self, nodes):
        for node in nodes:  # Each one reaches all others.
            self.assertEqual(len(node.settle()["nodes"]), len(nodes))

    def logs(self, node, text, times=1):
        srv.eventually(lambda: self.assertGreaterEqual((node.root / "out.log").read_text().count(text), times,
                                                       node.tail()))

    @contextlib.contextmanager
    def every_send_succeeds(self, nodes):
        done = threading.Event()

        def load():
            for i in itertools.count():
                status, answer = send(nodes[i % len(nodes)], f"user{i % 23}")
                self.assertEqual(status, 200, answer)
                if done.wait(0.01) and i >= 23:
                    return
        with ThreadPoolExecutor() as pool:
            sending = pool.submit(load)
            try:
                yield
            finally:
                done.set()
            sending.result()

    def joiner(self, seed, token, **more):
        node = srv.Server(srv.merged(SMALL, {"cluster": {"nodeId": 1004, "joinToken": token,
                                                         "seed": f"127.0.0.1:{seed.ports['cluster']}", **more}}))
        self.addCleanup(self.end, node)
        node.launch()
        return node

    def test_rotation_by_rolling_restarts_fails_no_send(self):
        nodes = self.serve(srv.merged(SMALL, {"cluster": {"joinToken": "old"}})).nodes
        self.settle(nodes)
        for previous, node in itertools.product(("old", ""), nodes):
            with self.every_send_succeeds([n for n in nodes if n is not node]):
                node.stop()
                configure(node, joinToken="new", previousJoinToken=previous)
                node.start(three.READY_S)
                self.settle(nodes)
        self.logs(self.joiner(nodes[0], "old"), "cluster.joinToken differs")

    def test_rotation_by_reload_fails_no_send(self):
        nodes = self.serve(srv.merged(SMALL, {"cluster": {"joinToken": "old"}})).nodes
        self.settle(nodes)
        with self.every_send_succeeds(nodes):
            for (times, previous), node in itertools.product(enumerate(("old", ""), 1), nodes):
                configure(node, joinToken="new", previousJoinToken=previous)
                node.process.send_signal(signal.SIGHUP)
                self.logs(node, "cluster.previousJoinToken", times)
        refused = self.joiner(nodes[0], "old")
        self.logs(refused, "cluster.joinToken differs")
        refused.stop()
        ahead = self.joiner(nodes[0], "next", previousJoinToken="new")
        srv.eventually(lambda: self.assertTrue(ahead.ready()), 60)
        self.assertEqual(*[(node.root / "data/admin.password").read_text() for node in (ahead, nodes[0])])

    def test_the_first_token_comes_by_restart_or_reload_and_fails_no_send(self):
        nodes = self.serve_without_token(SMALL).nodes
        self.settle(nodes)
        with self.every_send_succeeds(nodes[1:]):
            for times, optional in enumerate((True, False), 1):
                for node in nodes:
                    configure(node, joinToken="new", joinTokenOptional=optional)
                nodes[0].stop()
                nodes[0].start(three.READY_S)
                self.settle(nodes)
                for node in nodes[1:]:
                    node.process.send_signal(signal.SIGHUP)
                    self.logs(node, "key=cluster.joinTokenOptional", times)
        nodes[0].stop()
        configure(nodes[0], joinToken="")
        nodes[0].launch()
        self.logs(nodes[0], "joinToken is set on the other node and not on this one")
        self.assertFalse(nodes[0].ready())
        joiner = self.joiner(nodes[1], "new")
        srv.eventually(lambda: self.assertTrue(joiner.ready()), 60)

    def test_nodes_dial_from_the_address_they_listen_on(self):
        self.settle(self.serve_without_token(SMALL, each=[{"host": f"127.0.0.{i}"} for i in (2, 3, 4)]).nodes)

    def test_a_refusal_for_the_source_address_names_it_on_both_nodes(self):
        nodes = self.serve_without_token(SMALL, start=False, each=[{"host": f"127.0.0.{i}"} for i in (2, 3, 4)]).nodes
        configure(nodes[1], addr=f"tcp://127.0.0.9:{nodes[1].ports['cluster']}")
        for node in nodes:
            node.launch()
        text = "node 1002 connects from source address 127.0.0.9,"
        self.logs(nodes[0], text)
        self.logs(nodes[1], text)

    def test_a_node_says_that_its_seed_lacks_the_token(self):
        single = srv.Server(SMALL)
        self.addCleanup(self.end, single)
        self.logs(self.joiner(single.start(), "t"), "lacks cluster.joinToken")
        self.logs(self.joiner(self.serve_without_token(SMALL).nodes[0], "t"), "joinToken is set on this node and not on the other")

    def test_a_late_election_after_a_restart_closes_no_client_that_has_reconnected(self):
        nodes = self.serve(SMALL, count=4).nodes
        *early, late, gateway = nodes
        self.settle(nodes)
        slots = early[0].call("GET", "/cluster/status")[1]["slots"]

        def name_in_slot(on):
            return next(name for name in map("name{}".format, range(100))
                        if on <= set(slots[zlib.crc32(name.encode()) % len(slots)]["replicas"]))
        uid, room = name_in_slot({1001, 1002}), {"channel_id": name_in_slot({1003, 1004}), "channel_type": 2}

        def say():
            code, answer = early[0].post("/message/send", dict(room, from_uid="bot", payload="eA==", wait=1))
            self.assertEqual(code, 200, answer)
            return answer["data"]["message_id"]
        self.assertEqual(early[0].post("/channel", dict(room, subscribers=[uid]))[0], 200)
        self.addCleanup(wkproto.login(gateway.tcp, uid).close)
        gateway.kill()  # so the cluster stops with a message that its client may lack
        srv.eventually(say)
        with ThreadPoolExecutor() as pool:
            list(pool.map(srv.Server.stop, nodes))
        waited = (late.root / "out.log").read_text().count("unreachable")
        late.launch()
        self.logs(late, "unreachable", waited + 3)  # it has opened its replicas
        late.process.send_signal(signal.SIGSTOP)
        self.addCleanup(late.process.send_signal, signal.SIGCONT)
        for node in early:
            node.launch()

        def login():
            with contextlib.suppress(OSError, RuntimeError):
                return wkproto.login(early[0].tcp, uid)
            return self.fail("no login")
        client = self.enterContext(contextlib.closing(srv.eventually(login, 60)))
        late.process.send_signal(signal.SIGCONT)
        message_id = srv.eventually(say, 60)
        gateway.start(three.READY_S)
        self.assertTrue(client.wait("RECV", 60, messageId=message_id), "the client was closed")

    def test_clients_stay_connected_after_a_restart_of_the_whole_cluster(self):
        cluster = self.serve(SMALL)
        users = [f"user{i}" for i in range(12)]
        for how in (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM):
            for uid in users:
                self.assertEqual(send(cluster, uid)[0], 200)
            for node in cluster.nodes:
                node.process.send_signal(how)
            for node in cluster.nodes:
                node.process.wait(60)
            cluster.start()
            clients = [self.enterContext(contextlib.closing(wkproto.login(cluster.tcp, uid))) for uid in users]
            # A leader closes clients before it delivers anything new, so receiving shows that they stay.
            for client, sender in itertools.product(clients, clients):
                if client is not sender:
                    ack = sender.say(client.uid, 1, "hello")
                    self.assertTrue(ack and client.wait("RECV", messageId=ack["messageId"]), "a client was closed")
