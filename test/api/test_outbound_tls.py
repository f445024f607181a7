"""Outgoing connections trust a private CA, and read their certificates at the start and on SIGHUP only."""

import concurrent.futures
import contextlib
import http.server
import pathlib
import shutil
import signal
import ssl
import subprocess
import tempfile
import threading
import unittest

import server as srv


class Handler(http.server.BaseHTTPRequestHandler):
    """Closes each connection, so that every request needs a handshake."""

    def handle(self):
        with contextlib.suppress(OSError):
            self.request.do_handshake()
            if client := self.request.getpeercert():
                self.server.seen.add(client["subject"][0][0][1])
            else:
                super().handle()

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        name = self.path.split("?")[0].split("/")[1]
        self.server.seen.add(name)
        if name == "together":
            self.server.together.wait(20)
        body = b"[]" if name == "source" else b'{"allow":true}'
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    do_POST = do_GET


class OutboundTls(srv.Running, unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca = self.issue("ca")
        self.trusted = str(shutil.copy(self.ca, self.folder / "trusted.pem"))
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.ca)
        context.load_cert_chain(self.issue("receiver", "-CA", self.ca))
        context.verify_mode = ssl.CERT_OPTIONAL
        endpoint = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        endpoint.socket = context.wrap_socket(endpoint.socket, server_side=True, do_handshake_on_connect=False)
        endpoint.socket.listen(64)
        endpoint.together = threading.Barrier(12)
        self.seen = endpoint.seen = set()
        threading.Thread(target=endpoint.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(endpoint.shutdown)
        self.address = f"127.0.0.1:{endpoint.server_port}"
        self.url = "https://" + self.address

    def issue(self, name, *more):
        """A file with a key and its certificate."""
        path = str(self.folder / f"{name}.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", path,
                        "-addext", "keyUsage=critical,digitalSignature,keyCertSign",  # Python 3.13 requires it.
                        "-out", path, *more], check=True, capture_output=True)
        return path

    def start(self, options=None, **environment):
        moderation = {"enabled": True, "http_addr": self.url + "/check", "timeout": "20s"}
        options = srv.merged({"webhook": {"before_send": moderation}, "cluster": {"slotCount": 2}}, options or {})
        self.node = self.serve({**options, "managerToken": "secret"}, token="secret", environment=environment)

    def send(self, to="bob"):
        message = {"from_uid": "ann", "channel_id": str(to), "channel_type": 1, "payload": "aGk="}
        return self.node.post("/message/send", message)[0]

    def reload(self, source, target):
        shutil.copy(source, target)
        self.node.process.send_signal(signal.SIGHUP)

    def check_every_connection(self, options, **environment):
        self.start({"webhook": {"httpAddr": self.url + "/hook"},
                    "datasource": {"addr": self.url + "/source", "membersOn": True},
                    "trace": {"prometheusApiUrl": self.url + "/prometheus"},
                    "plugin": {"install": [self.url + "/plugin/a.wkp#sha256=" + "0" * 64]},
                    "cluster": {"apiUrl": self.url + "/probe"}, **options}, no_proxy="*", **environment)
        joining = {"joinToken": "a token of some length", "discovery": {"etcd": {"endpoints": [self.url]}}}
        self.serve({"cluster": joining, **options}, start=False, environment=environment).launch()
        self.assertEqual(self.send(), 200)
        self.node.call("GET", "/manager/v1/series/prometheus?name=connections", port="manager")
        self.node.post("/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2, "payload": "aGk="})
        expected = {"check", "hook", "source", "prometheus", "plugin", "probe", "v3"}
        srv.eventually(lambda: self.assertEqual(self.seen, expected))

    def test_every_connection_trusts_the_configured_ca(self):
        self.check_every_connection({"outbound": {"caFile": self.ca}})

    def test_every_connection_honours_ssl_cert_file(self):
        self.check_every_connection({}, SSL_CERT_FILE=self.ca)

    def test_new_connections_use_the_parsed_certificates_until_a_reload_succeeds(self):
        self.start(SSL_CERT_FILE=self.trusted)
        self.reload(__file__, self.trusted)
        srv.eventually(lambda: self.assertRegex(self.node.tail(), "certificate_not_reloaded.*SSL_CERT_FILE"))
        with concurrent.futures.ThreadPoolExecutor(30) as pool:
            self.assertEqual(list(pool.map(self.send, range(30))), [200] * 30)
        self.reload(self.issue("other"), self.trusted)
        srv.eventually(lambda: self.assertNotEqual(self.send(), 200))
        self.reload(self.ca, self.trusted)
        srv.eventually(lambda: self.assertEqual(self.send(), 200))

    def test_a_slow_moderation_endpoint_gets_a_connection_for_each_check(self):
        self.start({"webhook": {"before_send": {"http_addr": self.url + "/together"}}}, SSL_CERT_FILE=self.ca)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            self.assertEqual(list(pool.map(self.send, range(12))), [200] * 12)

    def test_grpc_uses_the_renewed_client_certificate(self):
        client = self.issue("old", "-CA", self.ca)
        self.start({"outbound": {"caFile": self.ca},
                    "webhook": {"grpcAddr": self.address, "grpcTls": {"certFile": client, "keyFile": client}}})
        srv.eventually(lambda: self.assertIn("old", self.seen))
        self.reload(self.issue("new", "-CA", self.ca), client)
        self.assertEqual(self.send(), 200)
        srv.eventually(lambda: self.assertIn("new", self.seen))

    def test_the_name_in_the_certificate_must_match(self):
        url = self.url.replace("127.0.0.1", "localhost")
        self.start({"webhook": {"before_send": {"http_addr": url}}}, SSL_CERT_FILE=self.ca)
        self.assertNotEqual(self.send(), 200)
        srv.eventually(lambda: self.assertIn("subject name", self.node.tail()))

    def test_an_unusable_file_is_named(self):
        with self.assertRaisesRegex(RuntimeError, "outbound.caFile.*missing.pem"):
            self.start({"outbound": {"caFile": "missing.pem"}})
        self.start(SSL_CERT_FILE="missing.pem")
        srv.eventually(lambda: self.assertRegex(self.node.tail(), "ca_file_unusable.*missing.pem"))


if __name__ == "__main__":
    unittest.main()
