#!/usr/bin/env python3
"""Nodes and slots as operators and back-ends of version 2 see them.

usage: python3 test/api/test_cluster.py        (build/wkim-server; WKIM_SERVER: another one)
"""
import subprocess
import unittest

import server as srv


class Cluster(srv.Running, unittest.TestCase):
    def test_nodes_and_slots_have_the_members_of_version_2(self):
        server = self.serve({"cluster": {"slotCount": 8, "apiUrl": "http://10.0.0.1:5001"}})
        _, nodes = server.call("GET", "/cluster/nodes")
        self.assertEqual(nodes["total"], 1)
        node = nodes["data"][0]
        self.assertEqual({k: node[k] for k in ("id", "is_leader", "role", "api_server_addr", "online", "allow_vote",
                                               "slot_count", "slot_leader_count", "status", "status_format")},
                         {"id": 1001, "is_leader": 1, "role": 0, "api_server_addr": "http://10.0.0.1:5001", "online": 1,
                          "allow_vote": 1, "slot_count": 8, "slot_leader_count": 8, "status": 3,
                          "status_format": "已加入"})
        self.assertEqual(server.call("GET", "/cluster/node")[1]["id"], 1001)
        _, slots = server.call("GET", "/cluster/allslot")
        self.assertEqual((slots["total"], [s["id"] for s in slots["data"]]), (8, list(range(8))))
        self.assertEqual({(s["leader_id"], tuple(s["replicas"]), s["status"]) for s in slots["data"]},
                         {(1001, (1001,), 0)})
        _, info = server.call("GET", "/cluster/info")
        self.assertEqual((info["slotCount"], info["nodes"][0]["id"], "id" in info["slots"][0]), (8, 1001, False))

    def test_a_slot_is_found_by_its_number(self):
        server = self.serve({"cluster": {"slotCount": 8}})
        self.assertEqual(server.call("GET", "/cluster/slots"), (200, []))
        self.assertEqual([s["id"] for s in server.call("GET", "/cluster/slots?ids=7,2")[1]], [7, 2])
        self.assertEqual(server.call("GET", "/cluster/slots/7/config")[1]["replicas"], [1001])
        self.assertEqual(server.call("GET", "/cluster/slots/7/replicas")[1][0]["role_format"], "leader")
        for path in ("slots?ids=8", "slots?ids=x", "slots/8/config", "slots/-1/replicas"):
            self.assertEqual(server.call("GET", "/cluster/" + path), (400, {"msg": "slot not found", "code": "invalid_request", "status": 400}))

    def test_status_tells_the_same_on_the_command_line(self):
        server = self.serve({"cluster": {"slotCount": 8}, "managerToken": "secret"}, token="secret")

        def status():
            return subprocess.run([srv.PROGRAM, "status", "--config", str(server.config)], capture_output=True,
                                  text=True, timeout=30, check=False)
        done = status()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("8 of 8 slots are served, node 1001 leads the cluster", done.stdout)
        server.stop()
        done = status()
        self.assertEqual(done.returncode, 2)
        self.assertIn("no server answers", done.stderr)


if __name__ == "__main__":
    unittest.main()
