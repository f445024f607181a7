"""Wrong clocks in a cluster that mixes releases: the hello of a node before 0.4.0 counts as its vote."""
import runpy
import time

from releases import NEW, ROOT, V0_3, Case, launch, srv, three

Faults = runpy.run_path(str(ROOT / "test/fault/load.py"))["Faults"]  # this folder has a load.py, too


class Clocks(Case):
    def mixed(self, programs, seconds):
        """The clock of the last node is wrong from its start."""
        cluster = self.cluster()
        faults = Faults(cluster.nodes[2].root)
        cluster.nodes[2].environment = faults.environment
        faults.step_clock(seconds)
        for program, node in zip(programs, cluster.nodes, strict=True):
            launch(program, node)
        cluster.wait()

        def named():
            reasons = cluster.nodes[0].call("GET", "/cluster/health")[1]["reasons"]
            self.assertEqual([(r["key"], r["node"]) for r in reasons if "clock" in r["key"]],
                             [("clock_offset", three.FIRST_ID + 2)])
        srv.eventually(named, 60)
        return cluster

    def test_a_new_node_takes_the_time_of_older_ones(self):
        began_s = time.time()
        node = self.mixed((V0_3.server, self.old.server, NEW), -60 * 86400).settle().nodes[2]
        for room in (f"room{i}" for i in range(30)):
            channel = {"channel_id": room, "channel_type": 2}
            self.assertEqual(node.post("/message/send", {"from_uid": "ann", "payload": "aGk=", "wait": 1, **channel})[0], 200)
            [message] = node.post("/channel/messagesync", {"login_uid": "ann", "limit": 9, **channel})[1]["messages"]
            self.assertGreater(message["timestamp"], began_s - 15)

    def test_new_nodes_name_the_clock_of_an_older_one(self):
        self.mixed((NEW, NEW, V0_3.server), 3600)
