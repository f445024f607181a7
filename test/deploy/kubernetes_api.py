"""A real kube-apiserver with its etcd, on loopback. It has no controllers and runs no pods.

Run `make kubernetes-tools` first, then use `with KubernetesApi() as api` inside test/network.sh.
"""

import json
import os
import secrets
import socket
import ssl
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOOLS = Path(os.environ.get("KUBERNETES_TOOLS", ROOT / "build/kubernetes")).resolve() / "bin"


def free_ports(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


class KubernetesApi:
    """Clients use `url`, `ca_file` and the administrator's `token`, or `kubeconfig`. RBAC is on."""

    def __init__(self, *flags):
        self.flags = flags
        self.processes = []
        self.temporary = tempfile.TemporaryDirectory(prefix="wkim-kubernetes-")
        self.dir = Path(self.temporary.name)
        self.port, self.etcd_port, self.peer_port = free_ports(3)
        self.url = f"https://127.0.0.1:{self.port}"
        self.token = secrets.token_hex(16)
        self.ca_file = self.dir / "cert.pem"
        self.kubeconfig = self.dir / "kubeconfig"
        certificate = (
            "openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes"
            " -addext subjectAltName=IP:127.0.0.1,DNS:localhost -keyout key.pem -out cert.pem"
        )
        subprocess.run(certificate.split(), cwd=self.dir, check=True, capture_output=True)
        (self.dir / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        cluster = {"server": self.url, "certificate-authority": str(self.ca_file)}
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        }
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(config))
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca_file)),
        )

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.kill()
        self.temporary.cleanup()

    def spawn(self, *command):
        with (self.dir / "log").open("a") as log:
            self.processes.append(subprocess.Popen(command, cwd=self.dir, stdout=log, stderr=log))

    def start(self):
        """Starts both programs. After kill(), the ports, credentials and objects stay the same."""
        etcd = f"http://127.0.0.1:{self.etcd_port}"
        self.spawn(
            "etcd",
            "--data-dir=etcd",
            f"--listen-client-urls={etcd}",
            f"--advertise-client-urls={etcd}",
            f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}",
        )
        self.spawn(
            TOOLS / "kube-apiserver",
            f"--etcd-servers={etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={self.port}",
            "--endpoint-reconciler-type=none",
            "--tls-cert-file=cert.pem",
            "--tls-private-key-file=key.pem",
            "--token-auth-file=tokens.csv",
            "--authorization-mode=RBAC",
            f"--service-account-issuer={self.url}",
            "--service-account-key-file=key.pem",
            "--service-account-signing-key-file=key.pem",
            "--service-cluster-ip-range=10.96.0.0/16",
            *self.flags,
        )
        deadline = time.monotonic() + 120
        while not self.ready():
            if time.monotonic() > deadline or any(p.poll() is not None for p in self.processes):
                raise RuntimeError("kube-apiserver did not start:\n" + (self.dir / "log").read_text()[-4000:])
            time.sleep(0.2)

    def ready(self):
        try:
            return self.call("GET", "/readyz") == "ok" and bool(self.call("GET", "/api/v1/namespaces/default"))
        except OSError:
            return False

    def kill(self):
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.wait()

    def call(self, method, path, body=None):
        """Returns the decoded response, or raises OSError with the server's explanation."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, headers, method=method)
        try:
            with self.opener.open(request, timeout=30) as response:
                text = response.read().decode()
                return json.loads(text) if response.headers.get_content_subtype() == "json" else text
        except urllib.error.HTTPError as error:
            raise OSError(f"{method} {path}: {error.code} {error.read().decode()}") from None
