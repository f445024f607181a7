"""Runs examples/cluster and its demo in network namespaces, with the settings that Compose reads from it."""

import json
import re
import shutil
import signal
import unittest

from example import DEMO, EXAMPLE, PROXY_TOOLS, ExampleTest, compose_config, program, proxy_service
from hosts import ROOT, SERVER, can_log_in, eventually, http, run, send, stored

# isort: split
from file_store import fetch

API = "http://127.0.0.1:15001"
CLIENTS = ("127.0.0.1", 15100)
# WuKongIM's published deployment sets these variables and nothing else.
PUBLISHED = {
    "WK_MODE",
    "WK_CLUSTER_NODEID",
    "WK_CLUSTER_APIURL",
    "WK_CLUSTER_SERVERADDR",
    "WK_CLUSTER_INITNODES",
    "WK_INTRANET_TCPADDR",
    "WK_EXTERNAL_TCPADDR",
    "WK_EXTERNAL_WSADDR",
    "WK_TRACE_PROMETHEUSAPIURL",
}
ADDED = {"WK_COMPAT": "wukongim2", "WK_HTTPOPEN": "true"}


class Compose(ExampleTest):
    def up(self, folder=DEMO):
        self.read_example(folder)
        self.start_nodes()
        self.proxy = self.start_proxy("nginx", self.services["nginx"])

    def start_prometheus(self):
        for volume in self.services["prometheus"]["volumes"]:
            if volume["type"] == "bind":
                shutil.copy(volume["source"], self.dir)
        flags = [f"--config.file={self.dir}/prometheus.yml", f"--storage.tsdb.path={self.dir}/tsdb"]
        self.start_host("prometheus", [program("prometheus"), *flags])

    def prometheus(self, path):
        status, body = http(f"http://{self.addresses['prometheus']}:9090/api/v1/{path}")
        if status != 200:
            raise RuntimeError(body)
        return json.loads(body)["data"]

    def query(self, expression):
        return {"node" + row["metric"]["id"] for row in self.prometheus(f"query?query={expression}")["result"]}

    def public_ports(self):
        ports = [port for service in self.services.values() for port in service.get("ports", [])]
        return {port["target"] for port in ports if port.get("host_ip") != "127.0.0.1"}

    def verify(self):
        run("node", ROOT / "test/deploy/verify.mjs", str(len(self.nodes)))
        self.assertEqual(http(f"{API}/user/token", {"uid": "carl", "token": "secret", "device_flag": 1})[0], 200)
        self.assertEqual([can_log_in(CLIENTS, "carl", token) for token in ("secret", "any")], [True, False])
        self.assertEqual(send(API), 200)
        counted = f'wkim_cluster_nodes{{state="online"}}=={len(self.nodes)}'
        eventually(lambda: self.query(counted) == set(self.nodes), counted)
        eventually(lambda: len(self.query("wkim_cluster_leader==1")) == 1, "one leader in Prometheus")

    def test_published_deployment_survives_a_killed_node(self):
        self.up()
        for name in self.nodes:
            environment = self.services[name]["environment"]
            self.assertEqual(set(environment), PUBLISHED | set(ADDED))
            self.assertLessEqual(ADDED.items(), environment.items())
        self.assertNotIn("proxy_set_header Host", (EXAMPLE / "nginx.conf").read_text())
        self.assertEqual(self.public_ports(), set())
        for service in self.services.values():
            self.assertIn("max-size", service["logging"]["options"])
        self.start_prometheus()
        self.verify()
        self.assertTrue(self.prometheus("rules")["groups"])

        (leader,) = self.query("wkim_cluster_leader==1")
        self.nodes.pop(leader).stop(signal.SIGKILL)
        self.verify()

        self.nodes[leader] = self.start_node(leader)
        self.wait_until_healthy()
        self.assertEqual(stored(f"http://{self.addresses[leader]}:5001"), 2)

    def test_public_variant_requires_tokens(self):
        self.up(EXAMPLE)
        self.verify_public()
        # Nothing of the demo is left.
        settings = run(SERVER, "check-config", "-v", env=self.services["node1"]["environment"])
        for setting in "compat: ", "httpOpen: false", "demo.on: false", "limits.sendPerSecond: 50":
            self.assertRegex(settings, f"(?m)^{setting}(  #|$)")

        for proxy in "traefik", "haproxy":
            self.proxy.stop()
            self.services["nginx"] = proxy_service(f"compose.{proxy}.yaml")
            self.proxy = self.start_proxy("nginx", self.services["nginx"])
            self.verify_public()

    def verify_public(self):
        self.assertEqual(self.public_ports(), {15100, 15200, 15400})
        self.assertIn("Bearer", http("http://127.0.0.1:15400/route", token="manager")[1])
        self.assert_tokens_required(API, CLIENTS, "manager")
        self.assertIn("ws://im.example.com:15200", http(f"{API}/route", token="manager")[1])
        user = {"Authorization": "Bearer secret", "X-WK-Uid": "anna", "X-WK-Device-Flag": "1"}
        wanted = {"channel_id": "ben", "channel_type": 1, "size": 1, "content_type": "text/plain"}
        target = json.loads(http("http://127.0.0.1:15400/file/upload", wanted, **user)[1])
        self.assertEqual(fetch(target["url"], "PUT", b"x", target["headers"]).status, 200)
        self.assertEqual((self.dir / "volumes/files" / target["file_id"]).read_bytes(), b"x")


class Versions(unittest.TestCase):
    def test_the_images_have_the_versions_that_run_here(self):
        proxies = compose_config(cwd=DEMO, env={})["services"]["nginx"], proxy_service(), proxy_service("compose.traefik.yaml")
        nginx = re.search(r"nginx/(\d+\.\d+)", run("sh", "-c", '"$0" -v 2>&1', PROXY_TOOLS / "sbin/nginx"))[1]
        traefik = re.search(r"Version: +(\d+\.\d+)", run(program("traefik"), "version"))[1]
        self.assertEqual([proxy["image"] for proxy in proxies], [f"nginx:{nginx}", f"nginx:{nginx}", f"traefik:v{traefik}"])

    def test_haproxy_sections_have_different_names(self):
        """HAProxy 3.3 and later refuse the file otherwise, but Debian's does not."""
        names = re.findall(r"(?m)^(?:frontend|backend|listen) +(\S+)", (EXAMPLE / "haproxy.cfg").read_text())
        self.assertCountEqual(names, {"api", *names})


if __name__ == "__main__":
    unittest.main()
