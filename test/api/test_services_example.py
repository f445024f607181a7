"""examples/services.c runs the two nodes of a cluster in one process (needs `make examples`)."""
import os
import subprocess
import tempfile
import unittest

import server as srv


class Example(unittest.TestCase):
    def test_a_message_sent_to_one_service_is_read_from_the_other(self):
        nodes = [srv.Server(root=self.enterContext(tempfile.TemporaryDirectory())) for _ in range(2)]
        members = [f"{i}@127.0.0.1:{node.ports['cluster']}" for i, node in enumerate(nodes, 1)]
        for i, node in enumerate(nodes, 1):
            node.options["cluster"].update(nodeId=i, initNodes=members, slotCount=4, joinToken="9f3c1b7e5a0d4c68")
            node.write_config()
        build = srv.ROOT / "build"
        program = self.enterContext(subprocess.Popen(
            [build / "examples" / "services", *(node.config for node in nodes)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=dict(os.environ, LD_LIBRARY_PATH=str(build))))
        self.addCleanup(program.kill)
        srv.eventually(lambda: self.assertTrue(all(node.ready() for node in nodes)), 60)

        chat = {"channel_id": "ben", "channel_type": 1}
        self.assertEqual(nodes[0].post("/message/send", dict(chat, from_uid="anna", payload="aGk="))[0], 200)
        _, page = nodes[1].post("/channel/messagesync", dict(chat, login_uid="anna", limit=10))
        self.assertEqual([m["payload"] for m in page["messages"]], ["aGk="])
        self.assertIn(b"2 services are ready", program.communicate(timeout=60)[0])
        self.assertEqual(program.returncode, 0)


if __name__ == "__main__":
    unittest.main()
