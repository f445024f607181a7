"""A read counts against the memory of the nodes that answer it, and not only of the one that was asked."""
import unittest

import three  # isort: split

import client_api
import reading
from reading import begin, finish
from test_metrics import scrape
from test_read_memory import OPTIONS, SIZE, hog, page


class Leaders(three.Running, unittest.TestCase):
    def test_a_leader_without_memory_makes_the_reads_of_another_node_wait(self):
        cluster = client_api.serve(self, OPTIONS).settle()
        world = reading.World(cluster.nodes[0].ports, [], groups=1, messages=3, size=SIZE)
        leader = cluster.leader_of("g0")
        asked = next(node for node in cluster.nodes if node is not leader)
        requests = [page(world), page(world, "CLIENT"),
                    reading.Request("API", "POST", "/conversation/syncByChannels", world.long()["/conversation/syncByChannels"])]
        idle = [finish(begin(asked.ports, request)) for request in requests]
        before = scrape(asked).get("wkim_http_reads_delayed_total")
        full = hog(self, world, leader.ports)
        self.assertEqual([finish(begin(asked.ports, request)) for request in requests], idle)
        self.assertEqual(scrape(asked).get("wkim_http_reads_delayed_total") - before, len(requests))
        full.close()
        for node in cluster.nodes:
            three.srv.eventually(lambda node=node: self.assertLess(scrape(node).get("wkim_http_memory_bytes"), 32768))
