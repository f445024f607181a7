"""The floor of feature levels, beside the real builds of earlier releases.  test_floor.py has the cases that need none."""
import re

from load import Load
from recordings import SETTINGS, await_webhooks
from releases import NEW, PREVIOUS, V0_1, V0_8, command, launch, long, said, srv, start, status
from test_recorded import Recording, stored_level
from test_rolling import Clusters

# isort: split
import checksums

OLD = PREVIOUS.server
ADVICE = "stop all nodes, or go through 0.9.0"


class FromLevel1(Recording):
    old = V0_1

    def test_raised_data_opens_in_the_previous_release(self) -> None:
        node = self.killed(**PREVIOUS.own_options).start(60)
        self.assert_raised(node)
        node.kill()
        await_webhooks(start(OLD, node))
        self.assertEqual(status(node)["level"], PREVIOUS.level)
        self.assertEqual(node.stop(), 0)
        command(OLD, node, "check-data")
        said(OLD, node, "export", "--out", node.root / "export")    # A webhook may still wait.
        self.assert_same(node.root / "export", "export")


class FromLevel7(FromLevel1, Clusters):
    old = V0_8

    def test_a_cluster_of_the_previous_release_at_level_7_rolls_forward_and_back_under_load(self) -> None:
        cluster = self.killed_cluster(3, SETTINGS | PREVIOUS.own_options)
        for node in cluster.nodes:
            launch(OLD, node)
        cluster.wait()
        self.settle(cluster, 7)
        load = self.load(cluster)
        for step, (program, index) in enumerate(((NEW, 0), (NEW, 1), (NEW, 2), (OLD, 1), (OLD, 0), (OLD, 2))):
            start(program, cluster.nodes[index])
            load.wait_for_progress()
            self.settle(cluster, PREVIOUS.level)
            self.chat(cluster, f"chat{step}-", encrypt=True)
        load.verify()
        self.assertEqual(checksums.problems(cluster.nodes), [])

    @long
    def test_replacing_one_node_of_0_8_0_harms_nothing_and_says_what_to_do(self) -> None:
        cluster = self.cluster(*[V0_8.server] * 3)
        *others, replaced = cluster.nodes
        self.settle(cluster, 7)
        verify = self.fill(cluster)
        cluster.lost.append(replaced)   # Nobody asks it.
        cluster.begin_anew()
        load = Load(others)
        self.addCleanup(load.stop)
        self.assertEqual(replaced.stop(), 0)
        launch(NEW, replaced)
        srv.eventually(lambda: self.assertIn(ADVICE, replaced.tail(1000)), 60)
        srv.eventually(lambda: self.assertRegex(said(NEW, replaced, "status"), re.compile("stop all nodes.*go through 0.9.0", re.I)), 60)
        load.wait_for_progress()
        self.assertFalse(replaced.ready())
        self.assertEqual(replaced.stop(), 0)
        self.assertEqual([stored_level(node) for node in cluster.nodes], [7] * 3)

        start(V0_8.server, replaced)
        self.settle(cluster, 7)
        load.wait_for_progress()
        load.verify()
        verify()
        self.assertEqual(checksums.problems(cluster.nodes), [])

        for node in cluster.nodes:      # as advised
            self.assertEqual(node.stop(), 0)
        cluster.start()
        self.settle(cluster, PREVIOUS.level)
        load.verify()
