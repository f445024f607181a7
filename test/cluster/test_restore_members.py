"""Nodes whose data directories were moved aside form one cluster again, or say what they wait for."""
import json
import os
import tempfile
import unittest

import three
from failures import command
from three import srv

OPTIONS = {"cluster": {"joinToken": "secret", "slotCount": 2}}
MESSAGE = {"from_uid": "ann", "channel_id": "team", "channel_type": 2, "payload": "aGk="}


def address(node):
    return f"127.0.0.1:{node.ports['cluster']}"


def configure(node, **keys):
    node.options["cluster"] = {key: value for key, value in {**node.options["cluster"], **keys}.items() if value}
    node.write_config()


def clear(*nodes):
    for node in nodes:
        node.stop()
    for node in nodes:
        os.rename(node.root / "data" / "data", tempfile.mkdtemp(dir=node.root))


def get(node, path):
    try:
        answer = node.call("GET", path)[1]
    except OSError as error:
        raise AssertionError(node.tail(8)) from error
    assert isinstance(answer, dict), answer  # a node that is starting answers in text
    return answer


class Members(three.Running, unittest.TestCase):
    def server(self, **keys):
        node = srv.Server(OPTIONS)
        self.addCleanup(self.end, node)
        configure(node, **keys)
        return node

    def await_one_cluster(self, nodes):
        def check():
            views = [get(node, "/cluster/status") for node in nodes]
            self.assertEqual([(len(v.get("nodes", [])), v.get("waits"), v.get("ready")) for v in views],
                             [(len(nodes), [], True)] * len(nodes))
            self.assertEqual(len({v["cluster_id"] for v in views}), 1)
            return [v["node"] for v in views]
        return srv.eventually(check, 90)

    def await_text(self, node, text):
        srv.eventually(lambda: self.assertIn(text, json.dumps(get(node, "/cluster/health"))), 60)
        done = command(node, "status")
        self.assertEqual(done.returncode, 1)
        return done.stdout

    def with_seeds_only(self):
        nodes = self.serve(OPTIONS).nodes
        self.await_one_cluster(nodes)
        for node in nodes:
            configure(node, initNodes=None, seed=[address(other) for other in nodes if other is not node])
        return nodes

    def test_a_node_whose_file_names_no_other_is_part_of_the_restored_cluster(self):
        nodes = [*self.serve(OPTIONS).nodes, self.server(nodeId=None)]
        configure(nodes[3], seed=[address(nodes[0])])
        nodes[3].launch()
        self.await_one_cluster(nodes)
        configure(nodes[3], seed=None)
        self.assertEqual(nodes[3].post("/message/send", MESSAGE)[0], 200)
        self.assertEqual(command(nodes[0], "backup", "monday").returncode, 0)
        clear(*nodes)
        nodes[3].launch()
        self.await_text(nodes[3], address(nodes[0]))
        for node in nodes[:3]:
            node.launch()
        self.await_one_cluster(nodes)
        done = command(nodes[1], "restore", str(nodes[0].root / "data" / "backups" / "monday"), "--online")
        self.assertEqual(done.returncode, 0, done.stdout)
        srv.eventually(lambda: self.assertEqual(get(nodes[3], "/channel/max_message_seq?channel_id=team&channel_type=2"),
                                                {"message_seq": 1}))

    def test_nodes_with_seeds_and_no_ids_found_a_cluster_only_when_all_are_empty(self):
        nodes = self.with_seeds_only()
        for node in nodes:
            configure(node, nodeId=None)
        clear(*nodes)
        for node in nodes[:2]:
            node.launch()
        for node in nodes[:2]:
            self.await_text(node, "waits for the nodes 1003 of its last cluster")
        nodes[2].launch()
        self.assertEqual(self.await_one_cluster(nodes), [1001, 1002, 1003])

    def test_the_advice_forms_a_cluster_without_a_node_that_is_gone(self):
        *nodes, gone = self.with_seeds_only()
        clear(*nodes, gone)
        for node in nodes:
            node.launch()
        self.assertIn("wkim-server proceed", self.await_text(nodes[1], "nodes 1003 of its last cluster"))
        self.assertEqual(command(nodes[1], "proceed", "--yes").returncode, 0)
        self.await_one_cluster(nodes)

    def test_nodes_that_remember_nothing_name_the_way_out(self):
        nodes = [self.server(nodeId=None) for _ in range(2)]
        (nodes[0].root / "data").mkdir()
        (nodes[0].root / "data" / "members.json").write_text('{"node": 7, "members": [{"id"')
        for node, other in zip(nodes, reversed(nodes), strict=True):
            configure(node, seed=[address(other)])
            node.launch()
        for node in nodes:
            said = self.await_text(node, "the node there belongs to no cluster yet")
            self.assertIn("wkim-server proceed", said)
            self.assertIn("set its cluster.nodeId", node.post("/cluster/proceed", {})[1]["msg"])
            self.assertNotIn("duplicate_node_id", node.tail(1000))
        self.assertIn("members_not_read", nodes[0].tail(1000))

    def test_status_names_empty_nodes_and_clearing_all_starts_afresh(self):
        nodes = self.with_seeds_only()
        clear(*nodes[1:])
        for node in nodes[1:]:
            node.launch()
        for node in nodes:
            said = self.await_text(node, "node_empty")
            self.assertIn("mount its disk", said)
            self.assertNotIn("does not lead to node", said)
        srv.eventually(lambda: self.assertIn("has no majority", nodes[1].post("/cluster/proceed", {})[1]["msg"]), 60)
        clear(*nodes)
        for node in nodes:
            node.launch()
        self.await_one_cluster(nodes)

    def test_a_node_forgets_a_cluster_that_was_cleared_before_it_could_join(self):
        first, *others = nodes = self.serve(OPTIONS).nodes
        self.await_one_cluster(nodes)
        clear(first, others[1])
        first.launch()
        srv.wait_for(lambda: get(first, "/cluster/status").get("cluster_id"), 60)
        clear(others[0])
        for node in others:
            node.launch()
        self.await_one_cluster(nodes)


if __name__ == "__main__":
    unittest.main()
