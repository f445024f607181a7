"""The floor of feature levels, beside the real builds of earlier releases.  test_floor.py has the cases that need none."""
import re

from load import Load
from recordings import await_webhooks, stored_level
from releases import NEW, PREVIOUS, V0_1, V0_9, command, launch, long, said, srv, start, status
from test_recorded import Recording
from test_rolling import Clusters

# isort: split
import checksums

OLD = PREVIOUS.server
ADVICE = "stop all nodes, or go through 0.10.0"


class FromLevel1(Recording):
    old = V0_1

    def test_raised_data_opens_in_the_previous_release(self) -> None:
        node = self.killed().start(60)
        self.assert_raised(node)
        node.kill()
        await_webhooks(start(OLD, node))
        self.assertEqual(status(node)["level"], PREVIOUS.level)
        self.assertEqual(node.stop(), 0)
        command(OLD, node, "check-data")
        said(OLD, node, "export", "--out", node.root / "export")    # A webhook may still wait.
        self.assert_same(node.root / "export", "export")


class FromLevel8(FromLevel1, Clusters):
    old = V0_9

    def test_a_dead_member_of_an_earlier_release_holds_the_raise_up_until_it_is_discarded(self) -> None:
        cluster = self.killed_cluster(3)
        replaced, other, dead = cluster.nodes
        cluster.lost.append(dead)
        for node in replaced, other:
            launch(OLD, node)
        cluster.wait()
        srv.eventually(lambda: self.assertEqual(other.post("/channel", {"channel_id": "before", "channel_type": 2})[0], 200), 60)
        self.assertEqual(replaced.stop(), 0)
        launch(NEW, replaced)
        srv.eventually(lambda: self.assertRegex(said(NEW, replaced, "status"), "(?s)waits for node 1003.*wkim-server discard 1003"), 60)
        # The new node serves nothing, but its vote keeps the other one serving.
        load = Load([other])
        self.addCleanup(load.stop)
        load.wait_for_progress()
        self.assertEqual(replaced.post("/channel", {"channel_id": "early", "channel_type": 2}, 60)[0], 503)
        self.assertEqual([stored_level(replaced), stored_level(other)], [8, 8])
        srv.eventually(lambda: command(NEW, replaced, "discard", "1003"), 60)
        srv.eventually(lambda: self.assertEqual([stored_level(replaced), stored_level(other)], [PREVIOUS.level] * 2), 60)
        srv.eventually(lambda: self.assertEqual(replaced.post("/channel", {"channel_id": "late", "channel_type": 2})[0], 200), 60)
        load.wait_for_progress()
        load.verify()

    @long
    def test_replacing_one_node_of_0_9_0_harms_nothing_and_says_what_to_do(self) -> None:
        cluster = self.cluster(*[V0_9.server] * 3, options=self.old.options | {"defaults": "0.7"})
        *others, replaced = cluster.nodes
        self.await_level(cluster, 8)
        verify = self.fill(cluster)
        cluster.lost.append(replaced)   # Nobody asks it.
        cluster.begin_anew()
        load = Load(others)
        self.addCleanup(load.stop)
        self.assertEqual(replaced.stop(), 0)
        launch(NEW, replaced)
        srv.eventually(lambda: self.assertIn(ADVICE, replaced.tail(1000)), 60)
        srv.eventually(lambda: self.assertRegex(said(NEW, replaced, "status"), re.compile("stop all nodes.*go through 0.10.0", re.I)), 60)
        load.wait_for_progress()
        self.assertFalse(replaced.ready())
        self.assertEqual(replaced.stop(), 0)
        self.assertEqual([stored_level(node) for node in cluster.nodes], [8] * 3)

        start(V0_9.server, replaced)
        self.await_level(cluster, 8)
        load.wait_for_progress()
        load.verify()
        verify()
        self.assertEqual(checksums.problems(cluster.nodes), [])

        for node in cluster.nodes:      # as advised
            self.assertEqual(node.stop(), 0)
        cluster.start()
        self.settle(cluster, PREVIOUS.level)
        load.verify()
