"""The verdict watches the public address, this machine's proxy and the certificate.

The public name is localhost. One stand-in listens where the name leads, and another one is the node's own proxy."""

from __future__ import annotations

import contextlib
import datetime
import http.client
import http.server
import pathlib
import ssl
import subprocess
import tempfile
import threading
import unittest

import server as srv

AUTHORITY = """[ca]
default_ca = own
[own]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
unique_subject = no
copy_extensions = copy
policy = policy
[policy]
commonName = supplied
"""
KEYS = ("proxy_down", "public_")


class Proxy(http.server.ThreadingHTTPServer):
    """Ends TLS and passes requests to a node's client API, unless it has an answer of its own or is down."""

    def __init__(self, certificate: pathlib.Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.certificate = certificate
        self.node: srv.Server | None = None
        self.is_down = False
        self.answer: tuple[int, bytes] | None = None
        self.asked: set[tuple[str | None, str, str]] = set()
        self.served = 0


class Handler(http.server.BaseHTTPRequestHandler):
    server: Proxy
    name: str | None = None

    def handle(self) -> None:
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(self.server.certificate)
        context.sni_callback = lambda _socket, name, _context: setattr(self, "name", name)
        if not self.server.is_down:
            with contextlib.suppress(OSError), context.wrap_socket(self.request.dup(), server_side=True) as self.request:
                self.setup()
                super().handle()

    def do_GET(self) -> None:
        assert self.server.node
        self.server.asked.add((self.name, self.headers["Host"], self.path))
        if self.server.answer:
            status, body = self.server.answer
        else:
            with contextlib.closing(http.client.HTTPConnection(self.server.node.options["clientApi"]["addr"], timeout=20)) as node:
                node.request("GET", self.path.removeprefix("/im"))
                answer = node.getresponse()
                status, body = answer.status, answer.read()
        self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))
        self.server.served += 1


class Site:
    def __init__(self, node: srv.Server, name: Proxy, proxy: Proxy) -> None:
        self.node, self.name, self.proxy = node, name, proxy

    def problems(self) -> list[dict[str, str]]:
        return [problem for problem in self.node.call("GET", "/cluster/health")[1]["reasons"] if problem["key"].startswith(KEYS)]


class PublicAddress(srv.Running, unittest.TestCase):
    """Each test runs its cases side by side, because a node takes seconds to believe a failure."""

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in ("ca.conf", AUTHORITY), ("index", ""), ("serial", "01\n"):
            (self.folder / name).write_text(text)
        self.good = self.issue("good", -1, 89)

    def issue(self, file: str, first_day: float, last_day: float, name: str = "localhost") -> pathlib.Path:
        """A self-signed certificate with its key. The days count from now."""
        start, end = (f"{datetime.datetime.now(datetime.UTC) + datetime.timedelta(days):%Y%m%d%H%M%SZ}" for days in (first_day, last_day))
        for words in (f"req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -addext subjectAltName=DNS:{name} "
                      "-keyout key -out request",
                      f"ca -batch -config ca.conf -selfsign -keyfile key -in request -startdate {start} -enddate {end} -notext -out signed"):
            subprocess.run(["openssl", *words.split()], cwd=self.folder, check=True, capture_output=True)
        (self.folder / file).write_text((self.folder / "signed").read_text() + (self.folder / "key").read_text())
        return self.folder / file

    def site(self, *, has_proxy: bool = True) -> Site:
        name, proxy = self.enterContext(Proxy(self.good)), self.enterContext(Proxy(self.good))
        external = {"watchUrl": f"https://localhost:{name.server_port}/im", "proxyAddr": f"127.0.0.1:{proxy.server_port}" if has_proxy else ""}
        node = self.serve({"external": external, "outbound": {"caFile": str(self.good)}, "cluster": {"slotCount": 1}, "tokenAuthOn": True,
                           "clientApi": {"addr": f"127.0.0.1:{srv.free_ports(1)[0]}"}}, start=False)
        for listener in name, proxy:
            listener.node = node
            threading.Thread(target=listener.serve_forever, args=(0.05,), daemon=True).start()
            self.addCleanup(listener.shutdown)
        return Site(node, name, proxy)

    def expect(self, site: Site, *problem: str) -> None:
        """Waits until the site has no problem, or only the one with this key, severity and text."""

        def check() -> None:
            found = site.problems()
            self.assertEqual([(each["key"], each["severity"]) for each in found], [problem[:2]] if problem else [], found)
            for each in found:
                self.assertIn(problem[2], each["text"])

        srv.eventually(check, 90)

    def test_what_has_worked_and_fails_is_an_alarm(self) -> None:
        sites = dead_proxy, outage, moved, guarded = [self.site() for _ in range(4)]
        for site in sites:
            site.node.start()
        for site in sites:
            srv.wait_for(lambda site=site: site.name.served and site.proxy.served, 90)
            self.assertEqual(site.proxy.asked, {("localhost", f"localhost:{site.name.server_port}", "/im/livez")})
        dead_proxy.proxy.is_down = outage.proxy.is_down = outage.name.is_down = True
        moved.name.certificate = self.issue("stranger", -1, 89)
        guarded.name.answer = 403, b"error code: 1010"
        self.expect(dead_proxy, "proxy_down", "degraded", f"at 127.0.0.1:{dead_proxy.proxy.server_port}")
        self.expect(outage, "proxy_down", "critical", "does not serve the public address")
        self.expect(moved, "public_address_down", "degraded", "certificate")
        self.expect(guarded, "public_address_unwatched", "notice", "status 403")

        srv.wait_for(lambda: "\nwkim_verdict 2" in outage.node.call("GET", "/metrics", port="manager")[1])
        status = subprocess.run([srv.PROGRAM, "status", "-c", outage.node.config], capture_output=True, text=True, check=False)
        self.assertIn("verdict: critical", status.stdout)
        self.assertIn("Start the proxy", status.stdout)
        for site in sites:
            site.proxy.is_down = site.name.is_down = False
            site.name.certificate, site.name.answer = self.good, None
        for site in sites:
            self.expect(site)

    def test_what_fails_from_the_start(self) -> None:
        no_hairpin, other_app, other_name, no_node = (self.site() for _ in range(4))
        only_name = self.site(has_proxy=False)
        no_hairpin.name.is_down = only_name.name.is_down = True
        other_app.proxy.answer = 200, b"<html>" * 10000
        other_name.proxy.certificate = self.issue("other", -1, 89, "other.localhost")
        no_node.proxy.answer = no_node.name.answer = 502, b""
        for site in no_hairpin, other_app, other_name, no_node, only_name:
            site.node.start()
        self.expect(no_hairpin, "public_address_unwatched", "notice", "cannot tell whether users reach")
        self.expect(other_app, "proxy_down", "degraded", "is no node")
        self.expect(other_name, "proxy_down", "degraded", "subject name")
        self.expect(no_node, "proxy_down", "critical", "status 502")
        self.expect(only_name, "public_address_down", "degraded", "does not answer")

    def test_an_overdue_renewal(self) -> None:
        """Only `good` is trusted, so these also stand for the certificates that a CDN issues to its origins."""
        sites = expiring, expired, short_lived = [self.site() for _ in range(3)]
        expiring.proxy.certificate = self.issue("expiring", -80, 10)
        expired.proxy.certificate = self.issue("expired", -91, -1)
        short_lived.proxy.certificate = self.issue("short", -4, 2)
        for site in sites:
            site.node.start()
        self.expect(expiring, "public_certificate_expiring", "degraded", "expires on")
        self.expect(expired, "public_certificate_expired", "critical", "expired on")
        expiring.proxy.certificate = expired.proxy.certificate = self.good
        srv.wait_for(lambda: short_lived.proxy.served >= 2, 90)
        for site in sites:
            self.expect(site)

    def test_settings_that_cannot_work_are_named(self) -> None:
        node = self.serve(start=False)
        for setting, code, text in (("external.proxyAddr=127.0.0.1:443", 0, "has no effect without external.watchUrl"),
                                    ("external.watchUrl=https://me:secret@localhost/im", 1, "must be scheme://host")):
            done = subprocess.run([srv.PROGRAM, "check-config", "-c", node.config, "--set", setting],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            self.assertEqual(bool(done.returncode), bool(code), done.stdout)
            self.assertIn(text, done.stdout)


if __name__ == "__main__":
    unittest.main()
