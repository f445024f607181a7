"""The server on different hosts: listen addresses, CPU affinity, the open-file limit."""
import os
import pathlib
import resource
import socket
import subprocess
import sys
import unittest

import mounts
import server as srv

MANY_CORES = """
#include <unistd.h>
long __sysconf(int);
long sysconf(int name) { return name == _SC_NPROCESSORS_ONLN ? 64 : __sysconf(name); }
"""


class Hosts(srv.Running, unittest.TestCase):
    def listening_on(self, host, http_host):
        server = self.serve({"cluster": {"joinToken": "t", "slotCount": 1}}, start=False)
        at = {name: f"{host}:{port}" for name, port in server.ports.items()}
        server.options.update(addr="tcp://" + at["tcp"], wsAddr="ws://" + at["ws"], manager={"addr": at["manager"]},
                              httpAddr=f"{http_host}:{server.ports['http']}")
        server.options["cluster"].update(addr="tcp://" + at["cluster"], serverAddr=f"127.0.0.1:{server.ports['cluster']}")
        server.write_config()
        return server

    def expect_served(self, server, host):
        server.host = host
        for name in ("tcp", "ws", "manager", "cluster"):
            socket.create_connection((host, server.ports[name]), timeout=20).close()
        self.assertEqual(server.call("GET", "/cluster/status")[0], 200)

    @srv.privileged
    def test_wildcards_take_ipv4_and_ipv6(self):
        for host, http_host in (("", "0.0.0.0"), ("[::]", "[::]")):
            server = self.listening_on(host, http_host).start()
            self.expect_served(server, "127.0.0.1")
            self.expect_served(server, "::1")

    @srv.privileged
    def test_a_host_name_is_resolved(self):
        server = self.listening_on("node1", "node1")
        (server.root / "hosts").write_text("127.0.0.1 localhost node1\n")
        server.prefix = mounts.over_etc(server.root / "hosts")
        self.expect_served(server.start(), "127.0.0.1")

    def test_pinned_to_one_core_of_64_it_starts_one_shard(self):
        server = self.serve(start=False, pinned=False, prefix=["taskset", "-c", str(min(os.sched_getaffinity(0)))])
        shim = server.root / "cores.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", shim, "-"], input=MANY_CORES, text=True, check=True)
        server.environment = {"LD_PRELOAD": str(shim)}
        threads = {p.read_text().strip() for p in pathlib.Path(f"/proc/{server.start().process.pid}/task").glob("*/comm")}
        self.assertEqual({name for name in threads if name.startswith("wk-shard")}, {"wk-shard-0"})

    def test_the_open_file_limit_is_not_lowered(self):
        server = self.serve({"limits": {"maxConnections": 100}}, files=4096)
        self.assertEqual(resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE)[0], 4096)

    def test_status_shows_an_api_url_that_leads_elsewhere(self):
        other = self.serve(start=False)
        other.options["cluster"]["apiUrl"] = other.base
        other.write_config()
        other.start()
        server = self.serve({"cluster": {"apiUrl": other.base}})
        command = [srv.PROGRAM, "status", "--config", server.config]
        srv.eventually(lambda: self.assertIn(f"warning: cluster.apiUrl {other.base} does not lead to node 1001",
                                             subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout))
        self.assertNotIn("warnings", other.call("GET", "/cluster/status")[1]["nodes"][0])


if __name__ == "__main__":
    # Wildcard listeners stay in a network namespace.
    if "privileged" in srv.TAGS and "WKIM_HOSTS_ISOLATED" not in os.environ:
        os.environ["WKIM_HOSTS_ISOLATED"] = "1"
        os.execvp("sh", ["sh", str(srv.ROOT / "test" / "network.sh"), sys.executable, *sys.argv])
    unittest.main()
