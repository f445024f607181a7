"""Discovery through a real etcd."""

import base64
import contextlib
import http.client
import json
import shutil
import signal
import subprocess

import scenario
from scenario import address, srv


def encode(text):
    return base64.b64encode(text.encode()).decode()


ALL_NODES = {"key": encode("/wkim/nodes/"), "range_end": encode("/wkim/nodes0")}


class Etcd(scenario.Program):
    def start(self, *flags, scheme="http"):
        self.url, self.headers = f"{scheme}://127.0.0.1:{self.port}", {}
        self.spawn(
            "etcd",
            "--data-dir=data",
            f"--listen-client-urls={self.url}",
            f"--advertise-client-urls={self.url}",
            f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}",
            *flags,
        )
        return self

    def call(self, path, **body):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)) as connection:
            connection.request("POST", "/v3/" + path, json.dumps(body), self.headers)
            response = connection.getresponse()
            assert response.status == 200, response.read()
            return json.load(response)

    def entries(self):
        return self.call("kv/range", **ALL_NODES).get("kvs", [])

    def addresses(self):
        return [json.loads(base64.b64decode(entry["value"]))["address"] for entry in self.entries()]


class EtcdTest(scenario.RegistryTest):
    provider = "etcd"

    def await_registered(self, etcd, *numbers):
        srv.eventually(lambda: self.assertEqual(etcd.addresses(), [address(n) for n in numbers]))

    def test_no_send_fails_while_etcd_is_killed_emptied_and_restarted(self):
        etcd = Etcd(self).start()

        def restart_empty(_):
            shutil.rmtree(etcd.dir / "data")
            self.await_registered(etcd.start(), 1, 2, 3)
            etcd.call("kv/deleterange", **ALL_NODES)
            self.await_registered(etcd, 1, 2, 3)
            for entry in etcd.entries():
                etcd.call("lease/revoke", ID=entry["lease"])
            self.await_registered(etcd, 1, 2, 3)

        nodes = self.survive_outage({"endpoints": [etcd.url]}, etcd.kill, restart_empty)
        self.assertEqual(nodes[2].stop(), 0)
        self.assertNotIn(address(3), etcd.addresses())
        nodes[1].kill()
        self.await_registered(etcd, 1)
        nodes[0].kill()

    def test_failover_watch_and_frozen_server(self):
        etcd = Etcd(self).start()
        node = self.node(1, {"endpoints": [f"http://127.0.0.1:{srv.free_ports(1)[0]}", etcd.url + "/"]}, "60s")
        node.options["cluster"]["discovery"]["ttl"] = "10m"  # only the watch can report changes in time
        node.write_config()
        node.start()
        srv.eventually(lambda: self.assertTrue(any(b'"cluster_id":""' not in base64.b64decode(e["value"]) for e in etcd.entries())))
        for name in ("readme", "not an:address", "x" * 2000, "nested/" + address(8), address(9)):
            etcd.call("kv/put", key=encode("/wkim/nodes/" + name))
        self.await_healthy(node, 2)
        etcd.process.send_signal(signal.SIGSTOP)
        self.assertEqual(node.stop(), 0)

    def test_tls_and_password(self):
        etcd = Etcd(self).start("--bcrypt-cost=4")
        etcd.call("auth/user/add", name="root", password='pass"word')
        etcd.call("auth/user/grant", user="root", role="root")
        etcd.call("auth/enable")
        etcd.kill()
        command = (
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /O=test"
            " -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem"
        )
        subprocess.run(command.split(), cwd=etcd.dir, check=True, capture_output=True)
        flags = ["--cert-file=cert.pem", "--key-file=key.pem", "--trusted-ca-file=cert.pem", "--client-cert-auth"]
        etcd.start(*flags, scheme="https")
        settings = {
            "endpoints": [etcd.url],
            "username": "root",
            "password": 'pass"word',
            "caFile": str(etcd.dir / "cert.pem"),
            "certFile": str(etcd.dir / "cert.pem"),
            "keyFile": str(etcd.dir / "key.pem"),
        }
        node = self.node(1, settings).start()
        self.await_healthy(node, 1)
        for wrong, reason in (({"password": "mistyped"}, "authentication failed"), ({"caFile": ""}, "certificate")):
            other = self.node(2, settings | wrong)
            other.launch()
            self.await_failure(other, reason)
            self.assertNotIn("mistyped", other.tail(1000))
            self.assertEqual(other.stop(), 0)
        etcd.kill()
        self.await_failure(node, "")
        etcd.start(*flags, scheme="https")
        self.await_healthy(node, 1)

    def test_a_reload_changes_the_user(self):
        etcd = Etcd(self).start("--bcrypt-cost=4")
        for name in "root", "old", "new":
            etcd.call("auth/user/add", name=name, password=name + "-password")
            etcd.call("auth/user/grant", user=name, role="root")
        etcd.call("auth/enable")
        etcd.headers = {"Authorization": etcd.call("auth/authenticate", name="root", password="root-password")["token"]}
        node = self.node(1, {"endpoints": [etcd.url], "username": "old", "password": "old-password"}).start()
        self.await_healthy(node, 1)
        node.options["cluster"]["discovery"]["etcd"].update(username="new", password="new-password")
        node.write_config()
        node.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertRegex(node.tail(1000), "config_changed.*etcd.password"))
        etcd.call("auth/user/delete", name="old")
        etcd.call("kv/deleterange", **ALL_NODES)
        srv.wait_for(etcd.entries, what="the node to register again")
        self.assertNotIn("registry_failed", node.tail(1000))

    def test_configuration_errors_name_the_key(self):
        settings = {"endpoints": [f"http://127.0.0.1:{srv.free_ports(1)[0]}"]}
        self.assert_refused({"endpoints": ["127.0.0.1"]}, "etcd.endpoints.*URL")
        self.assert_refused(settings | {"prefix": "/"}, "etcd.prefix")
        self.assert_refused(settings | {"password": "secret"}, "etcd.username")
        self.assert_refused(settings | {"certFile": __file__}, "etcd.keyFile")


if __name__ == "__main__":
    scenario.main()
