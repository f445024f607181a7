"""Discovery through a real ZooKeeper."""

import re
import shutil
import signal
import socket

import scenario
from scenario import address, srv

JARS = ("zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-simple", "metrics-core", "snappy-java")


class ZooKeeper(scenario.Program):
    def start(self):
        (self.dir / "zoo.cfg").write_text(
            f"dataDir={self.dir}/data\nclientPort={self.port}\nclientPortAddress=127.0.0.1\ntickTime=500\n"
            "admin.enableServer=false\n4lw.commands.whitelist=dump\n"
        )
        classes = ":".join(f"/usr/share/java/{name}.jar" for name in JARS)
        main = "org.apache.zookeeper.server.ZooKeeperServerMain"
        self.spawn("java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp", classes, main, "./zoo.cfg")
        return self

    def addresses(self):
        """The names of the ephemeral znodes, or None while the server is starting."""
        try:
            with socket.create_connection(("127.0.0.1", self.port), 3) as connection, connection.makefile() as reply:
                connection.sendall(b"dump")
                return sorted(re.findall(r"/wkim/nodes/(\S+)", reply.read()))
        except OSError:
            return None


class ZooKeeperTest(scenario.RegistryTest):
    provider = "zookeeper"

    def await_registered(self, zookeeper, *numbers):
        srv.eventually(lambda: self.assertEqual(zookeeper.addresses(), [address(n) for n in numbers]), 40)

    def test_no_send_fails_while_zookeeper_is_killed_emptied_and_restarted(self):
        zookeeper = ZooKeeper(self).start()

        def restart_empty(_):
            shutil.rmtree(zookeeper.dir / "data")
            self.await_registered(zookeeper.start(), 1, 2, 3)

        nodes = self.survive_outage({"servers": [f"127.0.0.1:{zookeeper.port}"]}, zookeeper.kill, restart_empty)
        self.assertEqual(nodes[2].stop(), 0)
        self.await_registered(zookeeper, 1, 2)
        for node in nodes:
            node.kill()

    def test_failover_expired_session_and_frozen_server(self):
        zookeeper = ZooKeeper(self).start()
        node = self.node(1, {"servers": [f"127.0.0.1:{p}" for p in (*srv.free_ports(1), zookeeper.port)]}).start()
        self.await_registered(zookeeper, 1)
        node.process.send_signal(signal.SIGSTOP)
        try:
            self.await_registered(zookeeper)
        finally:
            node.process.send_signal(signal.SIGCONT)
        self.await_registered(zookeeper, 1)
        zookeeper.process.send_signal(signal.SIGSTOP)
        self.await_failure(node, "cannot")
        self.assertEqual(node.stop(), 0)
        self.assertNotIn("ZOO_", node.tail(1000))

    def test_a_relative_path_is_refused(self):
        self.assert_refused({"servers": ["127.0.0.1"], "path": "nodes"}, "zookeeper.path")


if __name__ == "__main__":
    scenario.main()
