"""Installs examples/kubernetes in a real API server. The test takes the place of the kubelet."""

import base64
import json
import unittest

from hosts import PATH, ROOT, HostsTest, eventually, http, run, send, stored
from kubernetes_api import TOOLS, KubernetesApi

CHART = ROOT / "examples/kubernetes"
CORE = "/api/v1/namespaces/chat"


class Chart(HostsTest):
    @classmethod
    def setUpClass(cls):
        cls.api = cls.enterClassContext(KubernetesApi())
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        cls.api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "chat", "labels": labels}})
        cls.api.call("POST", f"{CORE}/serviceaccounts", {"metadata": {"name": "default"}})

    def helm(self, *arguments):
        return run(TOOLS / "helm", "-n", "chat", *arguments, env={"KUBECONFIG": self.api.kubeconfig, "HOME": self.dir})

    def install(self, release, *values):
        self.helm("upgrade", "--install", release, CHART, "--set", ",".join(["image=localhost/wkim", *values]))
        return self.api.call("GET", f"/apis/apps/v1/namespaces/chat/statefulsets/{release}")["spec"]

    def secret(self, name):
        data = self.api.call("GET", f"{CORE}/secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def environment(self, container, pod):
        def value(variable):
            if "value" in variable:
                return variable["value"]
            if reference := variable["valueFrom"].get("secretKeyRef"):
                return self.secret(reference["name"])[reference["key"]]
            return {"metadata.name": pod}[variable["valueFrom"]["fieldRef"]["fieldPath"]]

        return {variable["name"]: value(variable) for variable in container["env"]}

    def start_pods(self, container, names):
        pods = []
        for name in names:
            pod = name.split(".")[0]
            env = self.environment(container, pod)
            env["WK_ROOTDIR"] = env["WK_ROOTDIR"].replace("/var/lib/wkim", str(self.dir / pod))
            command = [word.replace("/etc/wkim", str(self.dir)) for word in container["command"]]
            pods.append(self.start_host(name, command, env))
        probes = [container[kind]["httpGet"] for kind in ("startupProbe", "livenessProbe", "readinessProbe")]
        urls = [f"http://{self.addresses[name]}:{probe['port']}{probe['path']}" for name in names for probe in probes]
        eventually(lambda: all(http(url)[0] == 200 for url in urls), "the probes")
        return pods

    def test_pods_pass_the_restricted_policy_and_match_the_selectors(self):
        self.helm("lint", "--strict", CHART, "--set", "image=localhost/wkim")
        spec = self.install("policy", "service.type=LoadBalancer", "storage.className=fast")
        pod = spec["template"]
        pod["metadata"]["name"] = "policy-0"
        pod["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data-policy-0"}})
        labels = self.api.call("POST", f"{CORE}/pods", pod)["metadata"]["labels"]
        budget = self.api.call("GET", "/apis/policy/v1/namespaces/chat/poddisruptionbudgets/policy")["spec"]
        self.assertEqual(budget["selector"]["matchLabels"], labels)
        types = {spec["serviceName"]: "ClusterIP", "policy-api": "ClusterIP", "policy-clients": "LoadBalancer"}
        for name, kind in types.items():
            service = self.api.call("GET", f"{CORE}/services/{name}")["spec"]
            self.assertEqual((service["selector"], service["type"]), (labels, kind))
            self.assertEqual("publishNotReadyAddresses" in service, name == spec["serviceName"])

    def test_tokens_survive_upgrade_and_reinstallation(self):
        before = self.install("kept")
        tokens = self.secret("kept-tokens")
        self.assertNotEqual(tokens["joinToken"], tokens["managerToken"])
        self.assertNotEqual(self.install("kept", "config.connIdleTime=1m")["template"], before["template"])
        self.helm("uninstall", "kept")
        self.install("kept")
        self.assertEqual(self.secret("kept-tokens"), tokens)

    def test_existing_secret_is_used(self):
        tokens = {"joinToken": "join", "managerToken": "manager"}
        self.api.call("POST", f"{CORE}/secrets", {"metadata": {"name": "mine"}, "stringData": tokens})
        (container,) = self.install("own", "existingSecret=mine")["template"]["spec"]["containers"]
        self.assertEqual(self.environment(container, "own-0")["WK_CLUSTER_JOINTOKEN"], "join")

    def test_invalid_values_are_refused(self):
        self.install("invalid")
        for value, text in {"image=": "set image", "replicas=2": "between", "initialNodes=1": "must stay 3"}.items():
            with self.subTest(value), self.assertRaisesRegex(RuntimeError, text):
                self.install("invalid", value)

    def test_pods_form_a_cluster_change_addresses_and_scale(self):
        spec = self.install("im")
        (container,) = spec["template"]["spec"]["containers"]
        (self.dir / "wk.yaml").write_text(self.secret("im-config")["wk.yaml"])
        token = self.secret("im-tokens")["managerToken"]
        names = [f"im-{n}.{spec['serviceName']}.chat.svc.cluster.local" for n in range(4)]
        self.create_network("10.244.0.1")
        self.set_names({name: f"10.244.0.1{n}" for n, name in enumerate(names)})
        pods = self.start_pods(container, names[:3])
        self.assert_tokens_required("http://10.244.0.10:5001", ("10.244.0.11", 5100), token)
        self.assertEqual(send("http://10.244.0.10:5001", token=token), 200)

        self.assertEqual([pod.stop() for pod in pods], [0, 0, 0])
        self.set_names({name: f"10.244.0.2{n}" for n, name in enumerate(names)})
        self.assertEqual(self.install("im", "replicas=4")["template"], spec["template"], "scaling restarts the pods")
        pods = self.start_pods(container, names)
        self.assertEqual(stored("http://10.244.0.23:5001", token=token), 1)

        def members():
            _, body = http("http://10.244.0.20:5001/cluster/status", token=token)
            return [node["id"] for node in json.loads(body)["nodes"]]

        eventually(lambda: members() == [1, 2, 3, 4], "node 4 to join")
        for command in ("leave", "remove"):
            pods[0].execute("wkim-server", command, "4", env={"PATH": PATH, **self.environment(container, "im-0")})
        eventually(lambda: members() == [1, 2, 3], "node 4 to be removed")


if __name__ == "__main__":
    unittest.main()
