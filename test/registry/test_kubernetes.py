"""Discovery through a real kube-apiserver. The test writes the slices, as the controller would."""

import http.server
import json
import os
import shutil
import threading
import urllib.parse

import scenario
from scenario import host, srv

# isort: split
from kubernetes_api import KubernetesApi

SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"


def endpoint_slice(name, *numbers, service="wkim"):
    return {
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": service}},
        "addressType": "IPv4",
        "ports": [{"name": "http", "port": 5001}, {"name": "cluster", "port": scenario.PORT}],
        "endpoints": [{"addresses": [host(n)], "conditions": {"ready": False}} for n in numbers],
    }


def issue_token(api, name, folder):
    """Creates an account with the documented permissions, and replaces the token file."""
    named = {"metadata": {"name": name}}
    rule = {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list", "watch"]}
    binding = {"roleRef": {"kind": "Role", "name": name}, "subjects": [{"kind": "ServiceAccount", "name": name}]}
    api.call("POST", ACCOUNTS, named)
    api.call("POST", RBAC + "/roles", named | {"rules": [rule]})
    api.call("POST", RBAC + "/rolebindings", named | binding)
    (folder / "new").write_text(api.call("POST", f"{ACCOUNTS}/{name}/token", {"spec": {}})["status"]["token"])
    (folder / "new").replace(folder / "token")


class ExpiringApi(http.server.BaseHTTPRequestHandler):
    """Returns 410 for the second page of listing 1, and as an event in the watch of listing 2."""

    def do_GET(self):
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        status = 200
        if "watch" in query:
            self.server.watched.append(query["resourceVersion"])
            body = {"type": "ERROR", "object": {"code": 410}} if self.server.version == 2 else None
        elif query.get("continue") != "a+b/=":
            self.server.version += 1
            body = {"metadata": {"continue": "a+b/="}, "items": [endpoint_slice("a", 1)]}
        elif self.server.version == 1:
            status, body = 410, {"message": "expired"}
        else:
            body = {"metadata": {"resourceVersion": str(self.server.version)}, "items": [endpoint_slice("b", 2)]}
        self.send_response(status)
        self.end_headers()
        if body:
            self.wfile.write(json.dumps(body).encode() + b"\n")
        if "watch" in query:
            self.rfile.read()  # until the client closes the watch

    def log_message(self, *_):
        pass


class KubernetesTest(scenario.RegistryTest):
    provider = "kubernetes"

    @classmethod
    def setUpClass(cls):
        os.environ.pop("KUBERNETES_SERVICE_HOST", None)
        cls.api = cls.enterClassContext(KubernetesApi())

    def test_no_send_fails_while_the_api_server_is_killed_emptied_and_restarted(self):
        api, account = self.api, self.folder()
        issue_token(api, "wkim", account)
        api.call("POST", SLICES, endpoint_slice("wkim", 1, 2, 3))

        def restart_empty(nodes):
            shutil.rmtree(api.dir / "etcd")
            api.start()
            issue_token(api, "wkim", account)
            for node in nodes:
                srv.eventually(lambda n=node: self.assertIn("its list is empty", self.status(n)))
            api.call("POST", SLICES, endpoint_slice("wkim", 1, 2, 3))

        settings = {
            "service": "wkim",
            "namespace": "default",
            "portName": "cluster",
            "apiUrl": api.url,
            "caFile": str(api.ca_file),
            "tokenFile": str(account / "token"),
        }
        for node in self.survive_outage(settings, api.kill, restart_empty):
            node.kill()
        self.await_failure(self.node(1, settings | {"portName": "typo"}).start(), "no port named")

    def test_pod_defaults_paging_watch_and_token_rotation(self):
        api, run = self.api, self.folder()
        account = run / "secrets/kubernetes.io/serviceaccount"
        account.mkdir(parents=True)
        shutil.copy(api.ca_file, account / "ca.crt")
        (account / "namespace").write_text("default")
        issue_token(api, "first", account)
        for i in range(55):
            api.call("POST", SLICES, endpoint_slice(f"page-{i:02}", 1 if i < 54 else 2, service="paged"))
        api.call("POST", SLICES, endpoint_slice("unrelated", 9, service="unrelated"))
        node = self.node(
            1,
            {"service": "paged"},
            refresh="60s",  # only the watch can report changes in time
            prefix=["unshare", "-m", "sh", "-c", 'mount -n --bind "$0" /var/run && exec "$@"', run],
            environment={"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(api.port)},
        ).start()
        self.await_healthy(node, 2)
        api.call("DELETE", RBAC + "/rolebindings/first")
        api.call("POST", SLICES, endpoint_slice("added", 3, service="paged"))
        self.await_failure(node, "403.*cannot list")
        issue_token(api, "second", account)
        self.await_healthy(node, 3)

    def test_expired_versions_cause_a_new_listing(self):
        mock = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), ExpiringApi))
        mock.version, mock.watched = 0, []
        threading.Thread(target=mock.serve_forever, daemon=True).start()
        self.addCleanup(mock.shutdown)
        settings = {"service": "wkim", "namespace": "default", "apiUrl": f"http://127.0.0.1:{mock.server_port}"}
        node = self.node(1, settings, "60s").start()
        srv.eventually(lambda: self.assertEqual(mock.watched, ["2", "3"]))
        self.await_healthy(node, 2)
        self.assertNotIn("registry_failed", node.tail(1000))

    def test_configuration_errors_name_the_key(self):
        settings = {"service": "wkim", "namespace": "default", "tokenFile": os.devnull}
        self.assert_refused(settings, "kubernetes.apiUrl is needed")
        self.assert_refused(settings | {"apiUrl": self.api.url, "service": "a&b"}, "kubernetes.service")


if __name__ == "__main__":
    scenario.main()
