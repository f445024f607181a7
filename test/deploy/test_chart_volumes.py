"""The chart's claims and jobs with Kubernetes' own controllers and scheduler. Pods only report a status."""

import contextlib
import unittest
from concurrent.futures import ThreadPoolExecutor

from hosts import ROOT, run, srv
from kubernetes_api import TOOLS, KubernetesApi

CORE, APPS, BATCH = (f"/{group}/v1/namespaces/default" for group in ("api", "apis/apps", "apis/batch"))
CONTROLLERS = "statefulset,job,cronjob,persistentvolume-binder,garbagecollector,serviceaccount,disruption"


class Volumes(unittest.TestCase):
    def setUp(self):
        self.api = api = self.enterContext(KubernetesApi("--disable-admission-plugins=TaintNodesByCondition"))
        flags = [f"--kubeconfig={api.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        api.spawn(TOOLS / "kube-controller-manager", f"--controllers={CONTROLLERS}", *flags)
        api.spawn(TOOLS / "kube-scheduler", *flags)
        room = {"cpu": "8", "memory": "16Gi", "pods": "20"}
        api.call("POST", "/api/v1/nodes", {"metadata": {"name": "one"}, "status": {"capacity": room}})
        api.call("POST", "/apis/storage.k8s.io/v1/storageclasses",
                 {"metadata": {"name": "late"}, "provisioner": "kubernetes.io/no-provisioner",
                  "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True})
        for n in range(4):
            spec = {"storageClassName": "late", "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                    "hostPath": {"path": f"{api.dir}/v{n}"}}
            api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"v{n}"}, "spec": spec})

    def items(self, path, name):
        return self.api.call("GET", f"{path}?labelSelector=app.kubernetes.io/name={name}")["items"]

    def kubelet(self):
        """Scheduled pods start, and run until they are deleted."""
        for pod in self.api.call("GET", f"{CORE}/pods?fieldSelector=spec.nodeName=one")["items"]:
            ready = {"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}
            phase = "Failed" if "deletionTimestamp" in pod["metadata"] else "Running"
            if pod["status"]["phase"] != phase:
                with contextlib.suppress(OSError):
                    self.api.call("PATCH", f"{CORE}/pods/{pod['metadata']['name']}/status",
                                  {"status": {"phase": phase, "conditions": [ready]}})

    def wait_for(self, condition, what):
        srv.wait_for(lambda: self.kubelet() or condition(), 200, what)

    def helm(self, *arguments):
        with ThreadPoolExecutor() as pool:
            done = pool.submit(run, TOOLS / "helm", *arguments, "im", ROOT / "examples/kubernetes", "--wait",
                               env={"KUBECONFIG": self.api.kubeconfig, "HOME": self.api.dir})
            self.wait_for(done.done, "helm")
            done.result()

    def test_install_waits_for_no_backup_volumes_grow_and_a_stuck_job_ends(self):
        self.helm("install", "--set=image=localhost/wkim,storage.className=late,backup.className=late",
                  "--set=backup.schedule=0 0 29 2 *")
        self.assertEqual(self.api.call("GET", f"{CORE}/persistentvolumeclaims/im-backups")["status"]["phase"], "Bound")

        pods = [pod["metadata"]["uid"] for pod in self.items(f"{CORE}/pods", "wkim")]
        larger = {"requests": {"storage": "50Gi"}}
        for n in range(3):
            self.api.call("PATCH", f"{CORE}/persistentvolumeclaims/data-im-{n}", {"spec": {"resources": larger}})
        self.api.call("DELETE", f"{APPS}/statefulsets/im", {"propagationPolicy": "Orphan"})
        self.wait_for(lambda: not self.items(f"{APPS}/statefulsets", "wkim"), "the deletion")
        self.helm("upgrade", "--reuse-values", "--set=storage.size=50Gi,backup.size=200Gi",
                  "--set=backup.schedule=@every 5s,backup.deadlineSeconds=8")
        (nodes,) = self.items(f"{APPS}/statefulsets", "wkim")
        self.assertEqual(nodes["spec"]["volumeClaimTemplates"][0]["spec"]["resources"], larger)
        self.assertEqual([pod["metadata"]["uid"] for pod in self.items(f"{CORE}/pods", "wkim")], pods)

        self.wait_for(lambda: len(self.items(f"{BATCH}/jobs", "wkim-backup")) > 1, "a job after the stuck one")


if __name__ == "__main__":
    unittest.main()
