"""Installs examples/kubernetes in a real API server. The test takes the place of the kubelet."""

import base64
import json
import os
import shutil
import unittest

from hosts import PATH, ROOT, HostsTest, ask_upload, attach, download, eventually, http, run, send, stored
from kubernetes_api import TOOLS, KubernetesApi

CHART = ROOT / "examples/kubernetes"
CORE = "/api/v1/namespaces/chat"
BATCH = "/apis/batch/v1/namespaces/chat"
FILES = ["files.size=1Gi", "config.clientApi.addr=0.0.0.0:5400"]
ZONE = "topology.kubernetes.io/zone"


class ChartTest(HostsTest):
    @classmethod
    def setUpClass(cls):
        cls.api = cls.enterClassContext(KubernetesApi("--feature-gates=PodTopologyLabelsAdmission=true"))
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        cls.api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "chat", "labels": labels}})
        cls.api.call("POST", f"{CORE}/serviceaccounts", {"metadata": {"name": "default"}})
        for zone in ("west-1a", "west-1b"):
            cls.api.call("POST", "/api/v1/nodes", {"metadata": {"name": f"in-{zone}", "labels": {ZONE: zone}}})

    def helm(self, *arguments):
        return run(TOOLS / "helm", "-n", "chat", *arguments, env={"KUBECONFIG": self.api.kubeconfig, "HOME": self.dir})

    def install(self, release, *values):
        self.helm("upgrade", "--install", release, CHART, "--set", ",".join(["image=localhost/wkim", *values]))
        return self.api.call("GET", f"/apis/apps/v1/namespaces/chat/statefulsets/{release}")["spec"]

    def secret(self, name):
        data = self.api.call("GET", f"{CORE}/secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def environment(self, container, pod, zone=""):
        def value(variable):
            if "value" in variable:
                return variable["value"]
            if reference := variable["valueFrom"].get("secretKeyRef"):
                return self.secret(reference["name"])[reference["key"]]
            fields = {"metadata.name": pod, f"metadata.labels['{ZONE}']": zone}
            return fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]

        return {variable["name"]: value(variable) for variable in container["env"]}

    def with_files(self, container, env):
        """One folder stands for the shared volume."""
        if "WK_FILES_DIR" not in env:
            return env
        self.assertIn({"name": "attachments", "mountPath": env["WK_FILES_DIR"]}, container["volumeMounts"])
        (self.dir / "files").mkdir(exist_ok=True)
        return {**env, "WK_FILES_DIR": self.dir / "files"}

    def start_pods(self, container, names):
        pods = []
        for name in names:
            pod = name.split(".")[0]
            env = self.with_files(container, self.environment(container, pod, zone=f"zone-of-{pod}"))
            env["WK_ROOTDIR"] = env["WK_ROOTDIR"].replace("/var/lib/wkim", str(self.dir / pod))
            command = [word.replace("/etc/wkim", str(self.dir)) for word in container["command"]]
            pods.append(self.start_host(name, command, env))
        probes = [container[kind]["httpGet"] for kind in ("startupProbe", "livenessProbe", "readinessProbe")]
        urls = [f"http://{self.addresses[name]}:{probe['port']}{probe['path']}" for name in names for probe in probes]
        eventually(lambda: all(http(url)[0] == 200 for url in urls), "the probes")
        return pods


class Chart(ChartTest):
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

    def zones(self, address, token):
        return [node["zone"] for node in json.loads(http(f"http://{address}:5001/cluster/status", token=token)[1])["nodes"]]

    def schedule(self, name, pod, node):
        pod["metadata"]["name"] = name
        pod["spec"]["volumes"].append({"name": "data", "emptyDir": {}})
        self.api.call("POST", f"{CORE}/pods", pod)
        self.api.call("POST", f"{CORE}/pods/{name}/binding", {"metadata": {"name": name}, "target": {"kind": "Node", "name": node}})
        return self.api.call("GET", f"{CORE}/pods/{name}")

    def test_a_pod_has_its_zone_its_ids_and_time_to_stop(self):
        spec = self.install("plain", "preStopSeconds=25", "podSecurityContext.runAsUser=1000650000")
        pod = self.schedule("plain-0", spec["template"], "in-west-1a")
        self.assertEqual(pod["metadata"]["labels"][ZONE], "west-1a")
        self.assertEqual(pod["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"], ["sleep", "25"])
        self.assertEqual(pod["spec"]["terminationGracePeriodSeconds"], 85)
        self.assertEqual([pod["spec"]["securityContext"][key] for key in ("runAsUser", "fsGroup")], [1000650000, 10001])
        self.assertRaisesRegex(RuntimeError, "whole number", self.install, "plain", "preStopSeconds=5s")

    def test_a_pod_looks_up_its_zone_and_runs_under_an_assigned_uid(self):
        spec = self.install("up", "zoneLookup=true", "assignedUid=true", "replicas=1", "initialNodes=1")
        pod = self.schedule("up-0", spec["template"], "in-west-1b")["spec"]
        self.assertFalse({"runAsUser", "runAsGroup", "fsGroup"} & set(pod["securityContext"]))
        account = self.api.call("POST", f"{CORE}/serviceaccounts/{pod['serviceAccountName']}/token", {"spec": {}})
        (self.dir / "token").write_text(account["status"]["token"])
        (self.dir / "wk.yaml").write_text(self.secret("up-config")["wk.yaml"])
        shutil.copy(self.api.ca_file, self.dir / "ca.crt")
        shutil.copy(shutil.which("wkim-server", path=PATH), self.dir)
        os.chmod(self.dir, 0o770)

        def command(container):
            *shell, script = container["command"]
            for mount in ("/tmp", "/run/zone", "/etc/wkim"):
                script = script.replace(mount, str(self.dir))
            return ["setpriv", "--reuid=1000650000", "--clear-groups", *shell, script]

        (init,), (server,) = pod["initContainers"], pod["containers"]
        env = {"PATH": PATH, "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self.api.port)}
        self.api.call("POST", "/api/v1/nodes", {"metadata": {"name": "bare"}})
        self.assertRaisesRegex(RuntimeError, "node bare has no", run, *command(init), env={**env, "NODE_NAME": "bare"})
        run(*command(init), env={**env, "NODE_NAME": pod["nodeName"]})
        name = "up-0.up-nodes.chat.svc.cluster.local"
        self.create_network("10.244.0.1")
        self.set_names({name: "10.244.0.30"})
        env = {**self.environment(server, "up-0"), "WK_ROOTDIR": str(self.dir / "up-0"), "PATH": f"{self.dir}:{PATH}"}
        self.start_host(name, command(server), env)
        eventually(lambda: send("http://10.244.0.30:5001", token=env["WK_MANAGERTOKEN"]) == 200, "a message")
        self.assertEqual(self.zones("10.244.0.30", env["WK_MANAGERTOKEN"]), ["west-1b"])

    def test_tokens_survive_upgrade_and_reinstallation(self):
        before = self.install("kept")
        tokens = self.secret("kept-tokens")
        self.assertNotEqual(tokens["joinToken"], tokens["managerToken"])
        self.assertNotEqual(self.install("kept", "config.connIdleTime=1m")["template"], before["template"])
        self.helm("uninstall", "kept")
        self.install("kept")
        self.assertEqual(self.secret("kept-tokens"), tokens)

    def test_the_cron_job_backs_up_and_its_backup_starts_a_new_cluster(self):
        values = ["initialNodes=1", "replicas=2", "config.cluster.slotCount=4", "backup.schedule=@daily", "backup.keep=1", *FILES]
        spec = self.install("saved", *values)
        cron = self.api.call("GET", f"{BATCH}/cronjobs/saved-backup")
        pod = cron["spec"]["jobTemplate"]["spec"]["template"]
        self.assertFalse(spec["selector"]["matchLabels"].items() <= pod["metadata"]["labels"].items())
        pod["metadata"]["name"] = "saved-backup-1"
        (job,) = self.api.call("POST", f"{CORE}/pods", pod)["spec"]["containers"]
        (container,) = spec["template"]["spec"]["containers"]
        (self.dir / "wk.yaml").write_text(self.secret("saved-config")["wk.yaml"])
        token = self.secret("saved-tokens")["managerToken"]
        names = [f"saved-{n}.{spec['serviceName']}.chat.svc.cluster.local" for n in range(2)]
        self.create_network("10.245.0.1")
        self.set_names({name: f"10.245.0.1{n}" for n, name in enumerate(names)})
        (first,) = self.start_pods(container, names[:1])
        self.assertEqual(send("http://10.245.0.10:5001", token=token), 200)
        file = attach("http://10.245.0.10:5001", token=token)

        command = [word.replace("/backups", f"{self.dir}/backups") for word in job["command"]]
        env = {"PATH": f"{PATH}:{ROOT}/server/tools", **self.environment(job, "saved-backup-1")}
        for _ in range(2):
            first.execute(*command, env=env)
        with self.assertRaisesRegex(RuntimeError, "401"):
            first.execute(*command, env={**env, "WK_MANAGERTOKEN": "wrong"})
        (backup,) = self.dir.glob("backups/auto-*")
        first.stop()
        (self.dir / "saved-0").rename(self.dir / "lost")
        shutil.rmtree(self.dir / "files")

        values.append(f"restore.from={backup.name}")
        self.assertRaisesRegex(RuntimeError, "new installation", self.install, "saved", *values)
        self.helm("uninstall", "saved")
        (container,) = self.install("saved", *values, "initialNodes=2")["template"]["spec"]["containers"]
        (restore,) = self.api.call("GET", f"{BATCH}/jobs?labelSelector=app.kubernetes.io/name=wkim-restore")["items"]
        (job,) = restore["spec"]["template"]["spec"]["containers"]
        self.assertIn({"name": "attachments", "persistentVolumeClaim": {"claimName": "saved-files"}}, restore["spec"]["template"]["spec"]["volumes"])
        env = {"PATH": PATH, **self.with_files(job, self.environment(job, "saved-restore"))}
        first, _ = self.start_pods(container, names)
        first.execute(*(word.replace("/backups", f"{self.dir}/backups") for word in job["command"]), env=env)
        eventually(lambda: send("http://10.245.0.11:5001", token=token) == 200, "the restored cluster")
        self.assertGreaterEqual(stored("http://10.245.0.11:5001", token=token), 1_000_002)
        eventually(lambda: download("http://10.245.0.11:5001", file, token=token) == (200, "hello"), "the restored file")

        def closed():
            services = [self.api.call("GET", f"{CORE}/services/saved-{name}")["spec"] for name in ("api", "clients")]
            suspended = self.api.call("GET", f"{BATCH}/cronjobs/saved-backup")["spec"]["suspend"]
            return {suspended, *(service["selector"] != spec["selector"]["matchLabels"] for service in services)}

        self.assertEqual(closed(), {True})
        self.helm("upgrade", "saved", CHART, "--reuse-values", "--set", "restore.from=")
        self.assertEqual(closed(), {False})

    def test_attachments_have_one_place(self):
        api = "config.clientApi.addr=0.0.0.0:5400"
        refused = {"files.size=1Gi": "client API", "files.className=nfs": "needs files.size",
                   f"{api},files.size=1Gi,config.files.dir=files": "remove config.files.dir",
                   f"{api},files.existingClaim=nfs,config.files.s3.publicUrl=http://s3.test": "only one"}
        for values, text in refused.items():
            with self.subTest(values), self.assertRaisesRegex(RuntimeError, text):
                self.install("share", values)
        pod = self.install("share", api, "files.existingClaim=nfs")["template"]["spec"]
        self.assertIn({"name": "attachments", "persistentVolumeClaim": {"claimName": "nfs"}}, pod["volumes"])
        self.install("share", api, "files.size=5Gi", "files.className=nfs")
        self.helm("uninstall", "share")
        claim = self.api.call("GET", f"{CORE}/persistentvolumeclaims/share-files")["spec"]
        self.assertEqual((claim["accessModes"], claim["storageClassName"]), (["ReadWriteMany"], "nfs"))

    def test_a_pod_signs_urls_with_the_secret_of_a_bucket(self):
        self.api.call("POST", f"{CORE}/secrets", {"metadata": {"name": "s3"}, "stringData": {"accessKey": "the-id", "secretKey": "k" * 40}})
        spec = self.install("bucket", "replicas=1", "initialNodes=1", "config.cluster.slotCount=4", "files.bucketSecret=s3",
                            "config.files.s3.publicUrl=http://10.246.0.1:8333", "config.files.s3.bucket=chat")
        (self.dir / "wk.yaml").write_text(self.secret("bucket-config")["wk.yaml"])
        name = "bucket-0.bucket-nodes.chat.svc.cluster.local"
        self.create_network("10.246.0.1")
        self.set_names({name: "10.246.0.10"})
        self.start_pods(spec["template"]["spec"]["containers"][0], [name])
        target = ask_upload("http://10.246.0.10:5001", token=self.secret("bucket-tokens")["managerToken"])
        self.assertRegex(target["url"], r"^http://10.246.0.1:8333/chat/.*Credential=the-id")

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
        spec = self.install("im", *FILES)
        (container,) = spec["template"]["spec"]["containers"]
        (self.dir / "wk.yaml").write_text(self.secret("im-config")["wk.yaml"])
        token = self.secret("im-tokens")["managerToken"]
        names = [f"im-{n}.{spec['serviceName']}.chat.svc.cluster.local" for n in range(4)]
        self.create_network("10.244.0.1")
        self.set_names({name: f"10.244.0.1{n}" for n, name in enumerate(names)})
        pods = self.start_pods(container, names[:3])
        self.assert_tokens_required("http://10.244.0.10:5001", ("10.244.0.11", 5100), token)
        self.assertEqual(send("http://10.244.0.10:5001", token=token), 200)
        self.assertEqual(self.zones("10.244.0.10", token)[0], "zone-of-im-0")
        file = attach("http://10.244.0.10:5001", token=token)

        self.assertEqual([pod.stop() for pod in pods], [0, 0, 0])
        self.set_names({name: f"10.244.0.2{n}" for n, name in enumerate(names)})
        self.assertEqual(self.install("im", *FILES, "replicas=4")["template"], spec["template"], "scaling restarts the pods")
        pods = self.start_pods(container, names)
        self.assertEqual(stored("http://10.244.0.23:5001", token=token), 1)
        eventually(lambda: download("http://10.244.0.23:5001", file, token=token) == (200, "hello"), "the file on the new pod")

        def members():
            _, body = http("http://10.244.0.20:5001/cluster/status", token=token)
            return [node["id"] for node in json.loads(body)["nodes"]]

        eventually(lambda: members() == [1, 2, 3, 4], "node 4 to join")
        for command in ("leave", "remove"):
            pods[0].execute("wkim-server", command, "4", env={"PATH": PATH, **self.environment(container, "im-0")})
        eventually(lambda: members() == [1, 2, 3], "node 4 to be removed")


if __name__ == "__main__":
    unittest.main()
