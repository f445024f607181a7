"""Every proxy file that we ship passes the same cases.  proxy_files.py lists the files, and each `case_` method is a case.

All proxies run at once, in front of the same nodes.  CASE=word runs only the cases with that word in their names."""

import contextlib
import gzip
import http.server
import itertools
import json
import os
import re
import socket
import ssl
import struct
import threading
import time
import unittest
import weakref
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPException, HTTPMessage, HTTPSConnection
from typing import Any, NamedTuple

from hosts import ROOT, HostsTest, eventually, run, srv
from proxy_files import ADDRESSES, CLIENT, FILES, GATEWAY, SUBNET, ProxyFile, shipped

# isort: split
from file_store import MIB, drafts, path_of

HOST = "chat.example.com:8443"
USER = {"Authorization": "Bearer secret", "X-WK-Uid": "anna", "X-WK-Device-Flag": "1"}
CHAT = {"channel_id": "ben", "channel_type": 1}
UPGRADE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}
ROUND = len(ADDRESSES) + 1  # so many requests reach every node
REDIRECTS = 20  # a browser follows so many


class Answer(NamedTuple):
    status: int
    headers: HTTPMessage
    body: bytes


class Proxy:
    """A client of one running proxy."""

    def __init__(self, file: ProxyFile, address: str, context: ssl.SSLContext, source: str = CLIENT) -> None:
        self.file, self.address, self.context, self.source = file, address, context, (source, 0)
        self.scheme, port = file.site.split(":")
        self.port = int(port)

    def connect(self, port: int = 0) -> HTTPConnection:
        if self.scheme == "https":
            return HTTPSConnection(self.address, port or self.port, timeout=120, source_address=self.source, context=self.context)
        return HTTPConnection(self.address, port or self.port, timeout=120, source_address=self.source)

    def call(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None, port: int = 0) -> Answer:
        for _ in range(1 + REDIRECTS * self.file.redirects):
            with contextlib.closing(self.connect(port)) as connection:
                connection.request(method, path, body, {"Host": HOST, **(headers or {})})
                response = connection.getresponse()
                answer = Answer(response.status, response.headers, response.read())
            if (answer.status, answer.headers["Location"]) != (307, path):
                break
        return answer

    def post(self, route: str, body: Any, headers: dict[str, str] | None = None, port: int = 0) -> Answer:
        return self.call("POST", self.file.prefix + route, json.dumps(body), {**USER, **(headers or {})}, port)

    def transfer(self, method: str, name: str = "picture") -> int:
        """The status of a scripted node's file, or 0 if the connection broke."""
        try:
            return self.call(method, f"{self.file.prefix}/files/{name}", bytes(200_000) if method == "PUT" else None).status
        except (OSError, HTTPException):
            return 0

    def handshake(self) -> int:
        port, path = self.file.websocket.split("/")
        return self.call("GET", "/" + path, None, UPGRADE, int(port)).status


class Table(HostsTest):
    def setUp(self) -> None:
        super().setUp()
        addresses = {file.name: f"{SUBNET}.{number}" for number, file in enumerate(FILES, 20)}
        self.set_names({**ADDRESSES, **addresses})
        self.create_network(CLIENT)
        for address in GATEWAY, *ADDRESSES.values():
            run("ip", "address", "add", f"{address}/24", "dev", "hosts")
        self.certificate = srv.certificate(self.dir)
        context = ssl.create_default_context(cafile=self.certificate[0])
        context.check_hostname = False
        self.proxies = [Proxy(file, addresses[file.name], context) for file in FILES]
        self.clusters = [proxy for proxy in self.proxies if proxy.file.nodes > 1]

    def run_cases(self) -> None:
        for file in FILES:
            (self.dir / file.name).mkdir()
            setup, command = file.launch(ROOT / file.path, self.dir / file.name, self.certificate)
            self.start_host(file.name, command, setup=setup)
        self.wait_for_proxies()
        for name in vars(type(self)):
            if name.startswith("case_") and os.environ.get("CASE", "") in name:
                with self.subTest(name):
                    getattr(self, name)()

    def wait_for_proxies(self, proxies: list[Proxy] | None = None) -> None:
        for proxy in proxies or self.proxies:
            eventually(lambda p=proxy: p.call("GET", p.file.prefix + "/readyz").status == 200, proxy.file.name)
            eventually(lambda p=proxy: p.handshake() in (101, 200) and p.transfer("GET") not in (0, 502, 503), proxy.file.name)


class ScriptedNode(http.server.BaseHTTPRequestHandler):
    """Records each POST and ends it as its body says, and ends a transfer as the file's name says.  A node that is not ready refuses both."""

    protocol_version = "HTTP/1.1"  # so a connection stays open, unless the proxy closes it
    requests = 0
    server: Any

    def setup(self) -> None:
        super().setup()
        self.server.connections.add(self.connection)

    def answer(self, status: int, **headers: str) -> None:
        self.requests += 1
        if self.requests > 1 and self.path != "/readyz":
            self.server.test.reused.add(self.client_address[0])
        self.send_response(status)
        self.close_connection |= "Upgrade" in self.headers
        if self.close_connection:
            self.send_header("Connection", "close")
        for name, value in headers.items():
            self.send_header(name, value)
        body = json.dumps({name.lower(): value for name, value in self.headers.items()}).encode()
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def refuses(self) -> bool:
        if self.server.server_address[0] == self.server.test.hanging:
            if self.path == "/readyz":
                self.server.test.released.wait()
            self.answer(500)  # so that the test need not wait for the other requests to time out
            return True
        if self.server.server_address[0] not in self.server.test.unready or self.path in ("/livez", "/files/needs-no-slot"):
            return False
        self.answer(503 if self.path == "/readyz" else int(self.headers.get("X-WK-Retry", 503)))
        return True

    def do_GET(self) -> None:
        if self.path.startswith("/files/broken"):
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.close_connection = True
            return
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        if self.path == "/files/long-head":
            self.answer(200, Padding="x" * 48_000)
        elif not self.refuses():
            self.answer(503 if self.path == "/files/away" else 200)

    def do_PUT(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if body.get("refused_by") == self.server.server_address[0]:
            self.answer(425)
        elif not self.refuses():
            self.server.test.handled[self.client_address[0]].append((self.path, body))
            time.sleep(body.get("wait", 0))
            if body["status"]:
                self.answer(body["status"])
            else:
                self.close_connection = True

    def log_message(self, *_: Any) -> None:
        pass


class Listener(http.server.ThreadingHTTPServer):
    request_queue_size = 128
    test: "ScriptedNodes"

    def server_activate(self) -> None:
        self.connections: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        super().server_activate()

    def server_close(self) -> None:
        """A node that stops also closes the connections that a proxy has kept."""
        super().server_close()
        for connection in list(self.connections):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def handle_error(self, *_: Any) -> None:
        """Health checks end with a reset."""


class ScriptedNodes(Table):
    """Scripted nodes end a request in ways that a real node shows only by chance, and stay in each phase of a restart."""

    def test_every_file_with_scripted_nodes(self) -> None:
        self.handled: dict[str, list[tuple[str, Any]]] = {proxy.address: [] for proxy in self.proxies}
        self.reused: set[str] = set()
        self.unready: set[str] = set()
        self.hanging, self.released = "", threading.Event()
        self.caddies = [proxy for proxy in self.proxies if proxy.file.path.endswith("Caddyfile")]
        self.running = {address: self.listen(address) for address in ADDRESSES.values()}
        self.run_cases()

    def listen(self, address: str) -> contextlib.ExitStack:
        stack = self.enterContext(contextlib.ExitStack())
        for port in 3000, 5001, 5172, 5200, 5300, 5400:
            listener = stack.enter_context(Listener((address, port), ScriptedNode))
            listener.test = self
            threading.Thread(target=listener.serve_forever, args=(0.05,)).start()
            stack.callback(listener.shutdown)
        return stack

    def assert_handled_once(self, proxy: Proxy, status: int | None, port: int = 0, **body: Any) -> None:
        self.handled[proxy.address].clear()
        body["status"] = status
        self.assertEqual(proxy.post("/message/send?a=b%20c", body, port=port).status, status or 502, (proxy.file.name, port))
        self.assertEqual(self.handled[proxy.address], [("/message/send?a=b%20c", body)], proxy.file.name)

    def assert_serve(self, proxies: list[Proxy], when: str) -> None:
        def check(proxy: Proxy) -> None:
            def unrepeatable_requests_pass() -> None:
                self.assertEqual({proxy.transfer("PUT") for _ in range(ROUND)}, {200}, "uploads")
                self.assertEqual({proxy.handshake() for _ in range(ROUND)}, {200}, "handshakes")

            for port, size in itertools.product({0, proxy.file.http_api}, (10, 4000) * 2):
                self.assert_handled_once(proxy, 200, port, text="x" * size)
            self.assertEqual({proxy.transfer("GET") for _ in range(ROUND)}, {200}, "downloads")
            if proxy.file.needs_health_check:
                srv.eventually(unrepeatable_requests_pass)
            else:
                unrepeatable_requests_pass()

        with ThreadPoolExecutor(len(proxies)) as pool:
            for proxy, future in [(proxy, pool.submit(check, proxy)) for proxy in proxies]:
                with self.subTest(proxy.file.name, when=when):
                    future.result()

    def case_http2_wherever_there_is_tls(self) -> None:
        for proxy in self.proxies:
            has_tls = re.search(r"(?m)^[^#\n]*\b(ssl|tls|ssl_certificate)\b", (ROOT / proxy.file.path).read_text())
            if has_tls or proxy.scheme == "https":
                url = f"https://{proxy.address}:{proxy.port}{proxy.file.prefix}/files/picture"
                version = run("curl", "-fsSk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_version}", url)
                self.assertEqual(version, "2", proxy.file.name)

    def case_the_back_end_learns_the_host_the_scheme_and_the_client(self) -> None:
        claimed = {"X-Forwarded-For": "203.0.113.7", "X-Forwarded-Host": "other.example.com", "X-Forwarded-Proto": "other"}
        for proxy in self.proxies:
            told = json.loads(proxy.call("GET", proxy.file.prefix + "/route", None, claimed).body)
            self.assertEqual(told["x-forwarded-for"], CLIENT, proxy.file.name)
            if proxy.file.back_end:
                told = json.loads(proxy.call("GET", proxy.file.back_end + "login", None, claimed).body)
                self.assertEqual([told.get(name) for name in ("host", "x-forwarded-host", "x-forwarded-proto", "x-forwarded-for")],
                                 [HOST, HOST, proxy.scheme, CLIENT], proxy.file.name)
                self.assertEqual(proxy.call("PUT", proxy.file.back_end + "avatar", bytes(2 * MIB)).status, 200, proxy.file.name)

    def case_downloads_have_large_buffers(self) -> None:
        """A proxy needs the whole head of a response in one buffer, which shows that buffer's size."""
        for proxy in self.proxies:
            self.assertEqual(proxy.transfer("GET", "long-head"), 200, proxy.file.name)

    def case_every_port_is_served_and_connections_to_nodes_are_reused_only_on_purpose(self) -> None:
        """A request on a kept connection hangs if the node's machine has gone down, and cannot be repeated."""
        asked = [(15001, "/route"), (15001, "/cluster/backup"), (15172, "/chatdemo/"), (15300, "/web")]
        self.assert_serve(self.clusters, "all nodes run")
        for proxy in self.clusters:
            self.assertEqual(proxy.address in self.reused, proxy.file.keeps_connections, proxy.file.name)
            if proxy.file.http_api:
                for (port, path), _ in itertools.product(asked, range(ROUND)):
                    self.assertEqual(proxy.call("GET", path, port=port).status, 200, (proxy.file.name, port))
                self.assertNotIn(proxy.address, self.reused, proxy.file.name)
                location = proxy.call("GET", "/login", port=15172).headers["Location"]
                self.assertEqual(location, "/chatdemo/?apiurl=http://chat.example.com:15001")

    def case_trouble_with_a_file_costs_no_other_request(self) -> None:
        for proxy in self.proxies:
            for method, name, _ in itertools.product(("GET", "PUT"), ("away", "broken"), range(ROUND)):
                self.assertIn(proxy.transfer(method, name), (503,) if name == "away" else (0, 502), (proxy.file.name, method))
            self.assert_serve([proxy], "files have failed")

    def case_a_send_that_may_be_stored_is_not_repeated(self) -> None:
        for proxy, status in itertools.product(self.proxies, (500, 502, 503, 504, None)):
            for port in {0, proxy.file.http_api}:
                self.assert_handled_once(proxy, status, port)

    def case_a_rolling_restart_costs_no_request(self) -> None:
        for name, address in ADDRESSES.items():
            self.unready = {address}
            self.assert_serve(self.clusters, f"{name} stops")
            self.running[address].close()
            self.assert_serve(self.clusters, f"{name} is down")
            self.running[address] = self.listen(address)
            self.assert_serve(self.clusters, f"{name} starts")
            self.unready = set()
            self.wait_for_proxies([proxy for proxy in self.proxies if proxy.file.needs_health_check and proxy.file.nodes == 1])
            self.assert_serve(self.proxies, f"{name} is back")

    def case_without_a_ready_node_callers_get_a_nodes_answer_or_503(self) -> None:
        self.unready = set(ADDRESSES.values())
        try:
            for proxy in self.proxies:
                for port in {0, proxy.file.http_api}:
                    self.assertEqual(proxy.post("/message/send", {}, port=port).status, 503, proxy.file.name)
                if proxy.file.redirects:
                    eventually(lambda p=proxy: p.transfer("GET") != 307, "the health checks")
                self.assertEqual(proxy.transfer("GET"), 503, proxy.file.name)
                if not proxy.file.needs_health_check:
                    self.assertEqual({proxy.transfer(method, "needs-no-slot") for method in ("GET", "PUT")}, {200}, proxy.file.name)
        finally:
            self.unready = set()
            self.wait_for_proxies()

    def case_caddy_avoids_a_node_that_hangs(self) -> None:
        def statuses(proxy: Proxy) -> set[int]:
            rounds = [(proxy.handshake(), proxy.transfer("GET"), proxy.post("/route", {"status": 200}).status) for _ in range(5 * ROUND)]
            return set(itertools.chain(*rounds))

        self.hanging = ADDRESSES["node2"]
        try:
            for proxy in (proxy for proxy in self.caddies if proxy in self.clusters):
                eventually(lambda p=proxy: statuses(p) == {200}, proxy.file.name)
        finally:
            self.hanging = ""
            self.released.set()

    def case_caddy_publishes_nothing_else_and_names_the_client_of_a_websocket(self) -> None:
        for proxy in self.caddies:
            for path in "/", "/api/user/token", "/user/token", "/web/", "/metrics", "/ws/x":
                self.assertEqual(proxy.call("GET", path).status, 404, (proxy.file.name, path))
            told = json.loads(proxy.call("GET", "/ws", None, {**UPGRADE, "X-Forwarded-For": "203.0.113.7"}).body)
            self.assertEqual(told["x-forwarded-for"], CLIENT, proxy.file.name)

    def case_caddy_logs_no_token_and_no_signed_link(self) -> None:
        def fail(proxy: Proxy) -> set[int]:
            sent = proxy.post("/message/send", {"status": None}).status
            return {sent, *(proxy.transfer(method, "broken?signature=secret") for method in ("GET", "PUT"))}

        first = ADDRESSES["node1"]
        for proxy in self.caddies:
            self.assertLessEqual(fail(proxy), {0, 502}, proxy.file.name)
        self.running[first].close()
        try:
            for proxy in (proxy for proxy in self.caddies if proxy not in self.clusters):
                eventually(lambda p=proxy: p.transfer("GET", "broken?signature=secret") == 503, f"{proxy.file.name} to miss its node")
                self.assertLessEqual(fail(proxy), {0, 502, 503}, proxy.file.name)
        finally:
            self.running[first] = self.listen(first)
            self.wait_for_proxies()
        for proxy in self.caddies:
            log = (self.logs / f"{proxy.file.name}.log").read_text()
            self.assertIn("health_checker", log)
            self.assertNotIn("secret", log, proxy.file.name)

    if os.environ.get("LONG"):

        def case_traefik_never_turns_a_refusal_into_200(self) -> None:
            """If one middleware both reconnects and repeats refused requests, about one in 300 gets lost."""
            (traefik,) = (proxy for proxy in self.proxies if proxy.file.name == "traefik")
            body, count = {"status": 200, "refused_by": ADDRESSES["node2"]}, 2400
            self.wait_for_proxies()
            handled = self.handled[traefik.address] = []
            with ThreadPoolExecutor(12) as pool:
                statuses = list(pool.map(lambda _: traefik.post("/message/send", body, port=15001).status, range(count)))
            self.assertEqual(statuses.count(200), len(handled))
            self.assertGreater(len(handled), count * 0.99)

        def case_long_polls_and_backups_are_waited_for(self) -> None:
            def call(case: tuple[Proxy, tuple[str, int]]) -> int:
                proxy, (path, seconds) = case
                return proxy.post(path, {"status": 200, "wait": seconds}, port=proxy.file.http_api).status

            with_api = [proxy for proxy in self.proxies if proxy.file.http_api]
            cases = list(itertools.product(with_api, (("/feed/read", 31), ("/cluster/backup", 65))))
            with ThreadPoolExecutor(len(cases)) as pool:
                self.assertEqual(list(pool.map(call, cases)), [200] * len(cases))


class RealNode(srv.Running, Table):
    """One real node answers at the addresses of all three."""

    def test_every_file_with_a_real_node(self) -> None:
        self.folder = self.dir / "files"
        client_api = {"addr": "0.0.0.0:5400", "requestsPerSecond": 0}  # One user makes the requests of all proxies.
        node = self.serve({"tokenAuthOn": True, "managerToken": "manager", "httpAddr": "0.0.0.0:5001", "wsAddr": "ws://0.0.0.0:5200",
                           "clientApi": client_api, "files": {"dir": str(self.folder)}, "cluster": {"slotCount": 4}},
                          start=False, token="manager")
        node.ports["http"] = 5001
        self.assertEqual(node.start().post("/user/token", {"uid": "anna", "token": "secret", "device_flag": 1})[0], 200)
        self.run_cases()

    def ask(self, proxy: Proxy, route: str, **body: Any) -> Any:
        answer = proxy.post(route, {**CHAT, **body})
        self.assertEqual(answer.status, 200, (proxy.file.name, answer.body))
        return json.loads(answer.body)

    def upload(self, proxy: Proxy, data: bytes, content_type: str) -> str:
        target = self.ask(proxy, "/file/upload", size=len(data), content_type=content_type)
        self.assertEqual(proxy.call("PUT", path_of(target["url"]), data, target["headers"]).status, 200, proxy.file.name)
        return str(target["file_id"])

    def link(self, proxy: Proxy, file_id: str) -> str:
        return str(path_of(self.ask(proxy, "/file/links", file_ids=[file_id], names=["a b/é+%41.mp4"])["links"][0]["url"]))

    def case_urls_have_the_host_and_the_scheme(self) -> None:
        for proxy in self.proxies:
            cases: list[tuple[Proxy, str, dict[str, str]]] = [(proxy, proxy.scheme, {})]
            if proxy.file.behind_tls:
                cases.append((Proxy(proxy.file, proxy.address, proxy.context, GATEWAY), "https", {"X-Forwarded-Proto": "https"}))
            for client, scheme, headers in cases:
                answer = client.post("/file/upload", {**CHAT, "size": 1, "content_type": "image/png"}, headers)
                self.assertIn(f'"{scheme}://{HOST}{proxy.file.prefix}/files/', answer.body.decode(), proxy.file.name)

    def case_websockets_open(self) -> None:
        for proxy in self.proxies:
            self.assertEqual(proxy.handshake(), 101, proxy.file.name)

    def case_large_files_pass_unbuffered(self) -> None:
        """The file exceeds every other limit."""
        data = os.urandom(21 * MIB)
        for proxy in self.proxies:
            with self.subTest(proxy.file.name), contextlib.closing(proxy.connect()) as upload:
                target = self.ask(proxy, "/file/upload", size=len(data), content_type="video/mp4")
                path = path_of(target["url"])
                upload.request("PUT", path, data[:MIB], {**target["headers"], "Content-Length": str(len(data))})
                eventually(lambda: any(draft.stat().st_size for draft in drafts(self.folder)), "the proxy to pass the first bytes on")
                upload.send(data[MIB:])
                self.assertEqual((upload.getresponse().status, proxy.call("PUT", path, data, target["headers"]).status), (200, 412))
                path = self.link(proxy, target["file_id"])
                self.assertTrue(proxy.call("GET", path).body == data)
                end = proxy.call("GET", path, None, {"Range": "bytes=-3"})
                self.assertEqual((end.status, end.body), (206, data[-3:]))
                (self.folder / target["file_id"]).unlink()

    def case_large_files_pass_over_http2(self) -> None:
        data = os.urandom(3 * MIB)
        (self.dir / "sent").write_bytes(data)
        for proxy in (proxy for proxy in self.proxies if proxy.scheme == "https"):
            curl, site = ("curl", "-fsSk", "--noproxy", "*", "--http2"), f"https://{proxy.address}:{proxy.port}"
            target = self.ask(proxy, "/file/upload", size=len(data), content_type="video/mp4")
            run(*curl, "-T", self.dir / "sent", "-H", "Content-Type: video/mp4", site + path_of(target["url"]))
            run(*curl, "-o", self.dir / "received", site + self.link(proxy, target["file_id"]))
            self.assertTrue((self.dir / "received").read_bytes() == data, proxy.file.name)

    def case_the_client_api_is_compressed_but_not_a_file_that_is_json(self) -> None:
        data, accepted = json.dumps(list(range(5000))).encode(), {"Accept-Encoding": "gzip"}
        for proxy in self.proxies:
            file_id = self.upload(proxy, data, "application/json")
            links = proxy.post("/file/links", {**CHAT, "file_ids": [file_id] * 20}, accepted)
            self.assertEqual(links.headers["Content-Encoding"], "gzip", proxy.file.name)
            self.assertTrue(json.loads(gzip.decompress(links.body))["links"])
            self.assertEqual(proxy.call("GET", self.link(proxy, file_id), None, accepted).body, data, proxy.file.name)

    def case_chats_load_while_the_share_is_away(self) -> None:
        paths = {proxy: self.link(proxy, self.upload(proxy, b"picture", "image/png")) for proxy in self.proxies}
        self.folder.rename(self.dir / "away")
        self.folder.mkdir()
        for proxy, path in paths.items():
            eventually(lambda p=proxy, path=path: p.call("GET", path).status == 503, "the node to miss the share")
            self.assertEqual({proxy.call("GET", path).status for _ in range(ROUND)}, {503}, proxy.file.name)
            self.assertEqual({proxy.post("/conversation/list", {}).status for _ in range(ROUND)}, {200}, proxy.file.name)


class Shipped(unittest.TestCase):
    def test_every_shipped_proxy_file_has_a_row(self) -> None:
        self.assertEqual(shipped(), {file.path for file in FILES}, "add a row to test/deploy/proxy_files.py")


if __name__ == "__main__":
    unittest.main()
