"""Changes every secret of five nodes under load, as docs/operations/security.md describes."""
import base64
import hmac
import json
import pathlib
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import console
import three
import wkproto
from client_api import FILES
from receiver import Endpoint
from three import srv

MANAGER = "____manager"


def secret(name, age):
    return f"{age}-{name}-s3cret-".ljust(40, "x")


def jwt(key, uid):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")
    claims = {"sub": uid, "iat": int(time.time()), "exp": int(time.time()) + 600}
    text = encode(b'{"alg":"HS256"}') + b"." + encode(json.dumps(claims).encode())
    return (text + b"." + encode(hmac.digest(key.encode(), text, "sha256"))).decode()


def signature(age, body):
    return "sha256=" + hmac.digest(secret("hook", age).encode(), body, "sha256").hex()


def served_certificate(port):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 20)) as tls:
        return tls.getpeercert(binary_form=True)


class Secrets(three.Running, unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.certificates = {}
        for age in "old", "new":
            (self.folder / age).mkdir()
            self.certificates[age] = [path.read_text() for path in srv.certificate(self.folder / age)]
            (self.folder / age / "client").write_text(secret("client", age))
        (self.folder / "ca.pem").write_text(self.certificates["old"][0] + self.certificates["new"][0])
        self.age = "old"  # of the secrets that the callers and the webhook receiver use
        self.lock, self.done = threading.Lock(), threading.Event()
        self.sent, self.notified, self.hooks, self.wrongly_signed = [], set(), [], []
        self.endpoint = Endpoint(self.receive)
        self.addCleanup(self.endpoint.close)

    def receive(self, path, headers, body):
        self.hooks.append((path, headers, body))
        if signature(self.age, body) not in (headers.get("X-WK-Signature"), headers.get("X-WK-Signature-Next")):
            self.wrongly_signed.append(path)
        if path.endswith("msg.notify"):
            self.notified.update(message["message_id"] for message in json.loads(body))
        return 200, {}, b'{"allow":true}'

    def options(self, age, previous=None):
        def before(name):
            return secret(name, previous) if previous else ""
        ages = [each for each in (age, previous) if each]
        return {"managerToken": secret("manager", age), "previousManagerToken": before("manager"),
                "webhook": {"secret": secret("hook", age), "previousSecret": before("hook")},
                "jwt": {"secret": secret("console", age), "previousSecret": before("console")},
                "auth": {"users": [f"{each}:{secret('password', each)}:*" for each in ages]
                         + [f"boss:{secret('password', age)}:*"]},
                "clientJwt": {"keys": [f"{each}:HS256:{self.folder / each / 'client'}" for each in ages]},
                "files": {"s3": {"accessKey": age, "secretKey": secret("s3", age)}},
                "cluster": {"joinToken": secret("join", age), "previousJoinToken": before("join")}}

    def install_certificate(self, age):
        for name, text in zip(("cert.pem", "key.pem"), self.certificates[age], strict=True):
            (self.folder / name).write_text(text)

    def start(self):
        self.install_certificate("old")
        pair = {"certFile": str(self.folder / "cert.pem"), "keyFile": str(self.folder / "key.pem")}
        tls = {"caFile": str(self.folder / "ca.pem"), **pair}
        fixed = {"cluster": {"slotCount": 5, "tls": tls}, "storage": {"sync": False}, "files": FILES,
                 "logger": {"level": "info"},
                 "webhook": {"httpAddr": self.endpoint.url, "focusEvents": ["msg.notify"],
                             "msgNotifyEventPushInterval": "20ms",
                             "before_send": {"enabled": True, "http_addr": self.endpoint.url, "timeout": "30s"}}}
        cluster = self.serve(srv.merged(fixed, self.options("old")), start=False, count=5, token=secret("manager", "old"))
        for node in cluster.nodes:
            node.options.update(wssAddr=f"wss://127.0.0.1:{node.ports['wss']}", wssConfig=pair)
            node.write_config()
        self.nodes = cluster.start().settle().nodes
        self.session = console.login(self.nodes[0].ports["manager"], "old", secret("password", "old"))

    def use(self, node):
        """Makes requests that need each secret."""
        status, answer = node.post("/message/send", {"from_uid": "bot", "channel_id": f"user{len(self.sent) % 23}",
                                                     "channel_type": 1, "payload": "eA==", "wait": 1})
        self.assertEqual(status, 200, answer)
        self.sent.append(answer["data"]["message_id"])
        wkproto.login(node.tcp, MANAGER, token=secret("manager", self.age)).close()
        wkproto.login(node.tcp, "anna", token=jwt(secret("client", self.age), "anna")).close()
        self.assertIn(self.access_key(node), ("old", "new"))
        console.login(node.ports["manager"], self.age, secret("password", self.age))
        # These two are passed to every other node.
        for status, answer in (node.call("GET", "/manager/v1/config", port="manager"),
                               console.call(node.ports["manager"], "/manager/v1/config", token=self.session)):
            self.assertEqual(status, 200, answer)
            self.assertEqual(answer["unreachable"], [])
            self.assertNotIn("s3cret", json.dumps(answer))

    def access_key(self, node):
        status, answer = node.post("/file/upload", {"uid": "anna", "channel_id": "ben", "channel_type": 1, "size": 1,
                                                    "content_type": "a/b"})
        self.assertEqual(status, 200, answer)
        return answer["url"].partition("X-Amz-Credential=")[2].partition("%2F")[0]

    def load(self):
        while not self.done.wait(0.005):
            with self.lock:
                self.use(self.nodes[len(self.sent) % len(self.nodes)])

    def await_load(self, requests):
        goal = len(self.sent) + requests
        srv.wait_for(lambda: self.loading.done() or len(self.sent) >= goal, 60)
        if self.loading.done():
            self.loading.result()

    def await_webhooks(self):
        sent = set(self.sent)
        srv.wait_for(lambda: sent <= self.notified, 60, "the webhooks")

    def configure(self, options):
        for node in self.nodes:
            node.options = srv.merged(node.options, options)
            node.write_config()

    def reload_each(self):
        for node in self.nodes:
            def reloads(node=node):
                return (node.root / "out.log").read_text().count("log_files_reopened")
            before = reloads()
            node.process.send_signal(signal.SIGHUP)
            srv.wait_for(lambda reloads=reloads, before=before: reloads() > before)
            self.await_load(1)
        self.await_load(len(self.nodes))
        self.await_webhooks()

    def check_status(self, node):
        done = subprocess.run([srv.PROGRAM, "status", "-c", node.config], capture_output=True, text=True, check=False)
        self.assertEqual(done.stderr, "")
        self.assertIn("1005", done.stdout)

    def rotate(self):
        self.await_load(len(self.nodes))
        self.configure(self.options("new", previous="old"))
        self.check_status(self.nodes[0])  # Its file is ahead of it.
        self.install_certificate("new")
        self.reload_each()
        for path, headers, body in list(self.hooks):  # A receiver that reads one header has not noticed.
            self.assertEqual(headers["X-WK-Signature"], signature("old", body), path)

        with self.lock:
            self.age = "new"
            self.session = console.login(self.nodes[0].ports["manager"], "boss", secret("password", "new"))
            for node in self.nodes:
                node.headers = {"token": secret("manager", "new")}
        self.await_load(len(self.nodes))

        self.configure(self.options("new"))
        self.reload_each()

    def check_only_the_new_secrets_work(self, node, old_session):
        for token in secret("manager", "old"), "":
            self.assertEqual(node.call("GET", "/varz", headers={"token": token})[0], 401)
            self.assertRaises(RuntimeError, wkproto.login, node.tcp, MANAGER, token=token)
        self.assertRaises(RuntimeError, wkproto.login, node.tcp, "anna", token=jwt(secret("client", "old"), "anna"))
        self.assertEqual(console.statuses([node], old_session), [401])
        self.assertRaises(AssertionError, console.login, node.ports["manager"], "boss", secret("password", "old"))
        self.assertEqual(self.access_key(node), "new")
        for port in "wss", "cluster":
            self.assertEqual(served_certificate(node.ports[port]), ssl.PEM_cert_to_DER_cert(self.certificates["new"][0]))
        log = (node.root / "out.log").read_text()
        self.assertIn("key=cluster.joinToken", log)
        for text in "needs_restart", "not_reloaded", "s3cret":
            self.assertNotIn(text, log)

    def test_every_secret_changes_without_a_failed_request_or_a_restart(self):
        self.start()
        old_session = self.session
        with ThreadPoolExecutor() as pool:
            self.loading = pool.submit(self.load)
            try:
                self.rotate()
            finally:
                self.done.set()
            self.loading.result()
        self.await_webhooks()
        self.assertEqual(self.wrongly_signed, [])
        self.hooks.clear()
        for node in self.nodes:
            self.use(node)
            self.check_only_the_new_secrets_work(node, old_session)
        self.await_webhooks()
        self.assertEqual({path.rpartition("=")[2] for path, _, _ in self.hooks}, {"msg.notify", "msg.before_send"})
        for _, headers, body in self.hooks:
            self.assertEqual((headers["X-WK-Signature"], headers.get("X-WK-Signature-Next")), (signature("new", body), None))


if __name__ == "__main__":
    unittest.main()
