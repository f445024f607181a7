#!/usr/bin/env python3
"""Every command for a stopped node takes that node's own configuration, with all features on."""
import shutil
import socket
import subprocess
import tarfile
import unittest

import server as srv

SECRET = "a-secret-of-more-than-thirty-two-bytes"


class Commands(srv.Running, unittest.TestCase):
    def setUp(self):
        """All outside services are one socket, to which nobody may connect."""
        self.outside = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.outside.setblocking(False)
        self.address = f"127.0.0.1:{self.outside.getsockname()[1]}"

    def node(self, **more):
        url = f"http://{self.address}"
        node = self.serve(start=False)
        certificate, key = map(str, srv.certificate(node.root))
        tls, wss, client = srv.free_ports(3)
        files = {"certFile": certificate, "keyFile": key}
        node.options = srv.merged(srv.merged(node.options, {
            "tlsAddr": f"tls://127.0.0.1:{tls}", "tlsConfig": files, "wssAddr": f"wss://127.0.0.1:{wss}",
            "wssConfig": files, "wsCompression": True, "managerToken": SECRET, "tokenAuthOn": True,
            "auth": {"users": ["root:root-pw:*"]}, "jwt": {"secret": SECRET},
            "clientJwt": {"jwks": f"{url}/jwks", "issuer": url, "audience": "chat"},
            "clientApi": {"addr": f"127.0.0.1:{client}", "notifyCmd": True}, "push": {"httpAddr": url, "badge": True},
            "files": {"s3": {"publicUrl": url, "bucket": "chat", "accessKey": "key", "secretKey": SECRET}},
            "webhook": {"httpAddr": url, "secret": SECRET, "before_send": {"enabled": True, "http_addr": url}},
            "datasource": {"addr": url, "membersOn": True, "channelInfoOn": True},
            "agent": {"webhook": {"httpAddr": url}}, "outbound": {"caFile": certificate},
            "channel": {"history": "joined"}, "retention": {"on": True, "maxMessages": 1000}, "feed": {"on": True},
            "search": {"on": True}, "api": {"metrics": True, "debug": True},
            "cluster": {"slotCount": 4, "joinToken": SECRET, "zone": "a", "serverAddr": f"127.0.0.1:{node.ports['cluster']}",
                        "initNodes": [f"1001@127.0.0.1:{node.ports['cluster']}"],
                        "tls": {"caFile": certificate, **files},
                        "discovery": {"dns": [self.address], "etcd": {"endpoints": [url]},
                                      "kubernetes": {"service": "chat", "namespace": "chat", "apiUrl": url},
                                      "zookeeper": {"servers": [self.address]}}}}), more)
        node.write_config()
        with tarfile.open(srv.VECTORS / "import-v2/single.tar.gz") as archive:
            archive.extractall(node.root / "old")
        return node

    def command(self, node, *words, code=0):
        done = subprocess.run([srv.PROGRAM, *words, "--config", node.config], cwd=node.root, text=True, timeout=300,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertNotIn("nobody carries", done.stdout)
        self.assertRaises(BlockingIOError, self.outside.accept)
        return done.stdout

    def test_data_moves_in_and_out_and_no_outside_service_is_called(self):
        node, data = self.node(), "42 messages in 9 logs"
        self.command(node, "check-config", "--set", "cluster.discovery.zookeeper.servers=")  # its client may be missing
        self.assertIn(data, self.command(node, "import", "--from-v2", "old/single", "--dry-run"))
        self.assertIn(data, self.command(node, "import", "--from-v2", "old/single"))
        self.assertIn("nothing is lost", self.command(node, "check-data"))
        self.assertIn("nothing is lost", self.command(node, "repair-data"))
        self.assertIn(data, self.command(node, "export", "--out", "bundle"))
        self.assertIn("42 messages were here already", self.command(node, "import", "bundle", "--merge"))

        plain = self.serve({"cluster": {"slotCount": 4}}, start=False)
        self.command(plain, "import", node.root / "bundle")
        self.command(plain.start(), "backup", "all")
        backup = next(plain.root.glob("data/**/all"))
        shutil.rmtree(node.root / "data")
        self.command(node, "check-backup", backup)
        self.command(node, "restore", backup)
        self.assertIn(data, self.command(node, "export", "--dry-run"))

    def test_the_configuration_of_an_embedding_program_imports(self):
        node = self.node(datasource={"addr": "", "inProcess": True}, push={"httpAddr": "", "inProcess": True},
                         webhook={"httpAddr": "", "inProcess": True})
        self.assertIn("everything is stored", self.command(node, "import", "--from-v2", "old/single"))

    def test_a_node_that_would_join_by_discovery_is_refused_before_it_writes(self):
        node = self.node()
        del node.options["cluster"]["initNodes"]
        node.write_config()
        self.assertIn("put this node alone into cluster.initNodes",
                      self.command(node, "import", "--from-v2", "old/single", code=2))
        self.assertEqual(list(node.root.glob("data/data/*")), [])


if __name__ == "__main__":
    unittest.main()
