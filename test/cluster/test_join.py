"""Servers that join a cluster by an address alone, and servers that move to other addresses."""
import subprocess
import time
import unittest

import test_lost
import three
import wkproto
from three import srv

SLOTS = 16


class Grown(three.Running, unittest.TestCase):
    def server(self, number=None, **more):
        """A server of its own that others may join, or that joins."""
        server = srv.Server({"cluster": {"joinToken": "secret", "slotCount": SLOTS, **more}})
        server.options["cluster"]["nodeId"] = number
        if not number:
            del server.options["cluster"]["nodeId"]
        server.write_config()
        self.addCleanup(srv.Running.end, self, server)
        return server

    @staticmethod
    def address(server):
        return "127.0.0.1:%d" % server.ports["cluster"]

    def nodes(self, server):
        status, body = server.call("GET", "/cluster/status")
        self.assertEqual(status, 200, body)
        return {n["id"]: n for n in body["nodes"]}

    def assert_replicas(self, server, wanted):
        self.assertEqual({i: n["replicas"] for i, n in self.nodes(server).items()}, wanted)

    def login(self, server):
        try:
            return wkproto.login(server.tcp, "ann")
        except RuntimeError as e:
            return self.fail(str(e))                # her slot changes its leader

    def comes_back(self, server):
        """It answers, though it will not be ready."""
        def answers():
            try:
                self.assertEqual(server.call("GET", "/cluster/status")[0], 200)
            except OSError as e:
                self.fail(str(e))
        server.launch()
        srv.eventually(answers, 60)

    def refused(self, server, *words):
        """It ends by itself, and says why."""
        server.launch()
        self.assertNotEqual(server.process.wait(60 * srv.PATIENCE), 0)
        said = (server.root / "out.log").read_text()
        for word in words:
            self.assertIn(word, said)

    def test_an_address_is_enough_to_join(self):
        first = self.server(7).start()
        first.post("/channel", {"channel_id": "old", "channel_type": 2, "subscribers": ["ann"]})
        second = self.server(8, seed=[self.address(first)]).start(three.READY_S)
        third = self.server(9, seed=[self.address(second)]).start(three.READY_S)
        for node in (second, third):
            self.assertEqual(node.call("GET", "/cluster/channels/old/2/subscribers")[1], ["ann"])
        srv.eventually(lambda: self.assert_replicas(first, {7: SLOTS, 8: SLOTS, 9: SLOTS}), 60)
        srv.eventually(lambda: self.assertEqual({i: n["addresses"] for i, n in self.nodes(third).items()},
                                                {7: self.address(first), 8: self.address(second),
                                                 9: self.address(third)}))
        self.assertEqual(third.stop(), 0)
        third.start(three.READY_S)              # with the same seed

    def test_who_listens_on_one_address_names_that_one(self):
        first = self.server(7).start()
        address = "127.0.0.8:%d" % srv.free_ports(1)[0]
        self.server(8, seed=[self.address(first)], addr="tcp://" + address).start(three.READY_S)
        srv.eventually(lambda: self.assertEqual(self.nodes(first)[8]["addresses"], address))

    def test_who_is_given_no_id_takes_a_free_one(self):
        first = self.server(1001).start()
        second = self.server(slotCount=64)
        second.environment = {"WK_CLUSTER_SEED": self.address(first)}
        second.start(three.READY_S)

        def check():
            nodes = self.nodes(first)
            self.assertEqual(len(nodes), 2)
            self.assertEqual({n["replicas"] for n in nodes.values()}, {SLOTS})
            return next(i for i in nodes if i != 1001)
        number = srv.eventually(check, 60)
        self.assertEqual(second.stop(), 0)
        second.start(three.READY_S)
        self.assertEqual(second.call("GET", "/varz")[1]["server_id"], str(number))

    def command(self, server, *words):
        """What `wkim-server WORDS` says."""
        done = subprocess.run([srv.PROGRAM, *map(str, words), "--config", str(server.config)], capture_output=True,
                              text=True, timeout=120 * srv.PATIENCE, check=False)
        return done.returncode, done.stdout + done.stderr

    def done(self, server, *words):
        code, said = self.command(server, *words)
        self.assertEqual((code, said.splitlines()[-1]), (0, "done"), said)

    def test_a_dead_node_is_replaced(self):
        dead, stays, _ = self.serve({"cluster": {"joinToken": "secret", "slotCount": SLOTS}}).nodes
        dead.kill()
        self.server(4, seed=[self.address(stays)]).start(three.READY_S)
        self.done(stays, "leave", three.FIRST_ID)
        self.done(stays, "remove", three.FIRST_ID)

    def test_a_removed_node_among_the_seeds_keeps_nobody_out(self):
        gone = self.server(1).start()
        stays = self.server(2, seed=[self.address(gone)]).start(three.READY_S)
        srv.eventually(lambda: self.assertEqual(self.nodes(gone)[2]["state"], "active"), 60)
        self.done(stays, "leave", 1)
        self.done(stays, "remove", 1)
        srv.eventually(lambda: self.assertFalse(gone.ready()))
        seeds = [self.address(gone), self.address(stays)]
        self.server(3, seed=seeds).start(three.READY_S)
        self.assertEqual(gone.stop(), 0)
        self.comes_back(gone)
        self.server(4, seed=seeds).start(three.READY_S)

    def test_nobody_is_content_while_it_shows_a_node_that_joins(self):
        first = self.server(1).start()
        second = self.server(2, seed=[self.address(first)]).start(three.READY_S)
        srv.eventually(lambda: self.assert_replicas(second, {1: SLOTS, 2: SLOTS}), 60)
        srv.eventually(lambda: self.assertEqual(self.command(second, "status")[0], 0), 60)
        self.server(3, seed=[self.address(first)]).launch()
        end, state = time.monotonic() + three.READY_S, None
        while state != "active":
            self.assertLess(time.monotonic(), end)
            for server in (first, second):
                said = server.call("GET", "/cluster/status")[1]
                state = {n["id"]: n["state"] for n in said["nodes"]}.get(3)
                self.assertFalse(state == "joining" and not said["waits"], said["nodes"])

    def test_a_seed_that_missed_its_removal_keeps_nobody_out(self):
        gone = self.server(1).start()
        stays = self.server(2, seed=[self.address(gone)]).start(three.READY_S)
        self.server(3, seed=[self.address(gone)]).start(three.READY_S)
        srv.eventually(lambda: self.assert_replicas(stays, {1: SLOTS, 2: SLOTS, 3: SLOTS}), 60)
        srv.eventually(lambda: self.assertEqual(self.command(stays, "status")[0], 0), 60)
        gone.kill()
        self.server(4, seed=[self.address(stays)]).start(three.READY_S)
        self.done(stays, "leave", 1)
        self.done(stays, "remove", 1)
        self.comes_back(gone)
        self.server(5, seed=[self.address(gone)]).start(three.READY_S)
        self.server(6, seed=[self.address(gone), self.address(stays)]).start(three.READY_S)

    def test_from_one_node_to_five_and_back_to_three(self):
        servers = {1: self.server(1).start()}
        self.assertEqual(self.command(servers[1], "leave", 1),
                         (1, "wkim-server: node 1 cannot leave: there is no other one to hold the data\n"))
        for number in range(2, 6):
            servers[number] = self.server(number, seed=[self.address(servers[1])]).start(three.READY_S)
        writer = test_lost.Sender(servers[5], "room")
        writer.start()
        self.addCleanup(writer.ending.set)

        def check_spread():
            nodes = self.nodes(servers[4])
            self.assertEqual(len(nodes), 5)
            even = 3 * SLOTS // 5                   # until then the slot below may move by itself
            self.assertTrue(all(n["replicas"] in (even, even + 1) and n["state"] == "active"
                                for n in nodes.values()), nodes)
        srv.eventually(check_spread, 60)
        slot = servers[4].call("GET", "/cluster/status")[1]["slots"][3]
        other = next(n for n in servers if n not in slot["replicas"])
        self.done(servers[4], "move", 3, slot["replicas"][0], other)
        self.done(servers[5], "lead", 3, slot["replicas"][1])
        self.assertEqual(servers[1].call("GET", "/cluster/status")[1]["slots"][3]["leader"], slot["replicas"][1])
        code, said = self.command(servers[4], "remove", 2)
        self.assertEqual(code, 1)
        self.assertIn("node 2 still has replicas of", said)
        for gone in (1, 2):
            self.done(servers[3], "leave", gone)
            client = srv.eventually(lambda: self.login(servers[gone]))
            self.done(servers[3], "remove", gone)
            self.assertTrue(client.closed.wait(8), "it would hear nothing there")
            srv.eventually(lambda: self.assertFalse(servers[gone].ready()))
            self.assertEqual(servers[gone].stop(), 0)
        srv.eventually(lambda: self.assert_replicas(servers[3], {3: SLOTS, 4: SLOTS, 5: SLOTS}), 60)
        writer.ending.set()
        writer.join(60)
        self.assertEqual([seq for seq, _ in writer.acked], list(range(1, len(writer.acked) + 1)))

    def test_data_of_another_server_do_not_join(self):
        first, second = self.server(7).start(), self.server(8).start()
        self.assertEqual(second.stop(), 0)
        second.options["cluster"]["seed"] = [self.address(first)]
        second.write_config()
        self.refused(second, "node 7 belongs to cluster", "this node to")
        alone = srv.Server({"cluster": {"nodeId": 9}})
        self.addCleanup(srv.Running.end, self, alone)
        self.assertEqual(alone.start().stop(), 0)
        alone.options["cluster"].update(seed=[self.address(first)], joinToken="secret")
        alone.write_config()
        self.refused(alone, str(alone.root), self.address(first), "begin with an empty dataDir")


class Moved(three.Running, unittest.TestCase):
    def move(self, cluster, nodes):
        """They stop and start at other addresses; the configuration of the others stays."""
        for node in nodes:
            self.assertEqual(node.stop(), 0)
            node.ports["cluster"] = srv.free_ports(1)[0]
            node.options["cluster"].pop("initNodes")
        listed = cluster.listed()
        for i, node in enumerate(cluster.nodes):
            if node in nodes:
                node.options["cluster"].update(addr="tcp://" + listed[i].split("@")[1], initNodes=listed)
                node.write_config()
                node.launch()
        cluster.wait()

    def test_one_and_then_all_get_new_addresses(self):
        cluster = self.serve_without_token({"cluster": {"slotCount": SLOTS}})
        for round_, nodes in enumerate(([cluster.nodes[1]], cluster.nodes)):
            self.move(cluster, nodes)

            def check():
                for node in cluster.nodes:
                    said = node.call("GET", "/cluster/status")[1]
                    self.assertEqual(["%d@%s" % (n["id"], n["addresses"]) for n in said["nodes"]], cluster.listed())
            srv.eventually(check, 60)
            cluster.settle()
            self.assertEqual(cluster.post("/channel", {"channel_id": "g%d" % round_, "channel_type": 2,
                                                       "subscribers": ["ann"]})[0], 200)


if __name__ == "__main__":
    unittest.main()
