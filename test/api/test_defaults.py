"""A server that nobody configured: no file, no key, no variable, on its own ports.

The whole suite moves into a network of its own, where those ports are free and nobody else is; that
needs root or user namespaces, else it is skipped.
"""
import ctypes
import fcntl
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import unittest

import server as srv
import wkproto

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, SIOCSIFADDR, IFF_UP = 0x8914, 0x8916, 1
API, DEMO, CONSOLE = ("127.0.0.1", 5001), ("127.0.0.1", 5172), ("127.0.0.1", 5300)
OTHER = "192.0.2.1"     # the address of the machine in that network, besides loopback
OPEN = {"WK_COMPAT": "wukongim2", "WK_HTTPOPEN": "true"}
BAD_TOKEN = 2


def own_network():
    """Only a loopback interface, up; None or why it cannot be had."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET) and libc.unshare(CLONE_NEWUSER | CLONE_NEWNET):
        return "no network namespace can be made: " + os.strerror(ctypes.get_errno())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        fcntl.ioctl(s, SIOCSIFADDR, struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET, socket.inet_aton(OTHER)))
    return None


def setUpModule():
    why = own_network()
    if why:
        raise unittest.SkipTest(why)


class Start(unittest.TestCase):
    OPTIONS, VARIABLES, program = (), {}, srv.PROGRAM

    @classmethod
    def setUpClass(cls):
        cls.home = tempfile.TemporaryDirectory(prefix="wkim-api-")
        cls.addClassCleanup(cls.home.cleanup)
        cls.log = pathlib.Path(cls.home.name, "out.log")
        with open(cls.log, "wb") as log:
            cls.process = subprocess.Popen([cls.program, *cls.OPTIONS], cwd=cls.home.name, stdout=log, stderr=log,
                                           stdin=subprocess.DEVNULL, env={"HOME": cls.home.name, **cls.VARIABLES})
        cls.addClassCleanup(cls.stop)
        srv.eventually(cls.is_open)

    @classmethod
    def is_open(cls):
        if cls.process.poll() is not None:
            raise RuntimeError(cls.log.read_text())
        last = "demo" if "WK_COMPAT" in cls.VARIABLES else "console"
        assert " open page=%s " % last in cls.log.read_text(), cls.log.read_text()

    @classmethod
    def stop(cls):
        cls.process.send_signal(signal.SIGTERM)
        code = cls.process.wait(60)
        text = cls.log.read_text()
        assert code == 0 and not srv.REPORT.search(text), text

    @property
    def token(self):
        """From the file that the log names."""
        return pathlib.Path(self.log.read_text().split(" api_token file=")[1].split()[0].strip('"')).read_text()

    def get(self, path, host=None, at=API, **headers):
        """(status, headers, body)"""
        conn = http.client.HTTPConnection(*at, timeout=20)
        self.addCleanup(conn.close)
        token = {"token": self.token} if at[1] == API[1] and "WK_HTTPOPEN" not in self.VARIABLES else {}
        conn.request("GET", path, headers={"Host": host or "127.0.0.1:%d" % at[1], **token, **headers})
        answer = conn.getresponse()
        return answer.status, answer.headers, answer.read().decode()

    def route(self, host=None, **headers):
        status, _, body = self.get("/route?uid=u", host, **headers)
        self.assertEqual(status, 200)
        return json.loads(body)

    def addresses(self, host):
        return {"tcp_addr": host + ":5100", "ws_addr": "ws://%s:5200" % host, "wss_addr": ""}

    def check_links(self, *pages):
        links = dict(re.findall(r" open page=(\S+) url=(\S+)", self.log.read_text()))
        self.assertLessEqual(set(pages), set(links))
        for link in links.values():
            port, path = link.split(":")[2].split("/", 1)
            self.assertIn(self.get("/" + path, at=("127.0.0.1", int(port)))[0], (200, 302), link)


class Defaults(Start):
    def test_the_api_asks_every_address_for_the_token(self):
        for at in API, (OTHER, API[1]):
            self.assertEqual([self.get("/connz", at=at, token=token)[0] for token in ("", self.token)], [401, 200])
            self.assertEqual(self.get("/health", at=at, token="")[0], 200)

    def test_nobody_signs_in_without_a_token(self):
        for uid in "ann", "____manager", "support___vstr":
            client = wkproto.Client(("127.0.0.1", 5100), uid, token="", encrypt=True)
            self.addCleanup(client.close)
            self.assertEqual(client.wait("CONNACK")["reasonCode"], BAD_TOKEN, uid)

    def test_there_is_no_demo(self):
        self.assertRaises(ConnectionRefusedError, socket.create_connection, DEMO, 20)

    def test_the_verdict_names_no_open_door(self):
        reasons = json.loads(self.get("/cluster/health")[2])["reasons"]
        self.assertEqual([reason for reason in reasons if reason["key"] in ("door_open", "sign_in_open")], [])

    def test_route_names_addresses_that_answer(self):
        told = self.route()
        self.assertEqual(told, self.addresses(OTHER))
        for url in (told["tcp_addr"], told["ws_addr"][5:]):
            host, port = url.rsplit(":", 1)
            socket.create_connection((host, int(port)), timeout=20).close()
        conn = http.client.HTTPConnection(*API, timeout=20)
        self.addCleanup(conn.close)
        conn.request("POST", "/route/batch", '["a","b"]', {"token": self.token})
        self.assertEqual(json.loads(conn.getresponse().read()), [{**told, "uids": ["a", "b"]}])
        self.assertEqual(json.loads(self.get("/route?intranet=1")[2]),
                         {"tcp_addr": OTHER + ":5100", "ws_addr": "", "wss_addr": ""})

    def test_every_link_of_the_start_opens(self):
        self.check_links("health", "metrics", "console")

    def test_the_console_can_be_entered_with_what_the_log_names(self):
        self.assertIn(" open page=console ", self.log.read_text())
        file = pathlib.Path(self.home.name, self.log.read_text().split("password_file=")[1].split()[0].strip('"'))
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        answers = []
        for password in ("", file.read_text()):
            conn = http.client.HTTPConnection(*CONSOLE, timeout=20)
            self.addCleanup(conn.close)
            conn.request("POST", "/manager/login", json.dumps({"username": "admin", "password": password}))
            answers.append(json.load(conn.getresponse()).get("token"))
        self.assertIsNone(answers[0])
        self.assertEqual(self.get("/manager/v1/cluster", at=CONSOLE, Authorization="Bearer " + answers[1])[0], 200)

    def test_the_log_says_which_address_is_missing(self):
        self.assertIn("external.ip is not set", self.log.read_text())


class Release(Defaults):
    """As operators start it."""
    OPTIONS = ("--mode", "release")


class LikeWuKongIM(Start):
    """With the two variables that WuKongIM's own deployments need."""
    VARIABLES = OPEN

    def test_who_came_by_a_name_or_address_goes_on_by_it(self):
        for host in ("im.example.com", "203.0.113.9", "[2001:db8::1]"):
            self.assertEqual(self.route(host + ":5001"), self.addresses(host))
            self.assertEqual(self.get("/route", host)[1]["Cache-Control"], "no-store")
        varz = json.loads(self.get("/varz", "im.example.com")[2])
        self.assertEqual((varz["api_url"], varz["manager_addr"]),
                         ("http://im.example.com:5001", "im.example.com:5300"))

    def test_a_name_that_only_the_caller_knows_is_for_pages_it_opened(self):
        for host in ("localhost", "imserver"):
            self.assertEqual(self.route(host), self.addresses(OTHER))
            self.assertEqual(self.route(host, Origin="http://%s:5172" % host), self.addresses(host))
            self.assertEqual(self.route(host, Origin="http://elsewhere:5172"), self.addresses(OTHER))

    def test_a_host_that_is_none_is_not_told_on(self):
        for host in ('"},{"', "a b", "a/b", "0.0.0.0:5001", "0", "127.1", "[::]:5001", "[::1", "[x]", "a..", "-a.b",
                     "user@im.example.com", "x" * 300 + ".example.com", "224.0.0.1", "\xff.example", "a\\.b", ":5001"):
            self.assertEqual(self.route(host), self.addresses(OTHER), host)

    def test_nobody_may_name_the_host_of_somebody_else(self):
        self.assertEqual(self.route(**{"X-Forwarded-Host": "evil.example.com"}), self.addresses(OTHER))

    def test_the_demo_finds_the_api(self):
        for host in ("127.0.0.1", "localhost", "im.example.com"):
            status, headers, _ = self.get("/", host + ":5172", at=DEMO)
            self.assertEqual((status, headers["Location"]), (302, "/chatdemo?apiurl=http://%s:5001" % host))

    def test_every_link_of_the_start_opens(self):
        self.check_links("health", "api", "metrics", "console", "demo")


class OnlyTheIp(Start):
    VARIABLES = {**OPEN, "WK_EXTERNAL_IP": "198.51.100.7", "WK_EXTERNAL_WSADDR": "ws://0.0.0.0:5200"}

    def test_the_ports_are_those_of_the_listeners(self):
        for host in ("127.0.0.1", "im.example.com"):
            self.assertEqual(self.route(host), self.addresses("198.51.100.7"))
        self.assertEqual(self.get("/", at=DEMO)[1]["Location"], "/chatdemo?apiurl=http://198.51.100.7:5001")
        self.assertIn("is no address that clients can connect to", self.log.read_text())


class Installed(Start):
    """Started from elsewhere; the page comes later than the server."""
    VARIABLES = {"WK_COMPAT": "wukongim2"}

    @classmethod
    def setUpClass(cls):
        cls.prefix = tempfile.TemporaryDirectory(prefix="wkim-api-")
        cls.addClassCleanup(cls.prefix.cleanup)
        cls.pages = pathlib.Path(cls.prefix.name, "share", "wkim")
        cls.pages.mkdir(parents=True)
        (cls.pages.parent.parent / "bin").mkdir()
        cls.program = shutil.copy(srv.PROGRAM, cls.pages.parent.parent / "bin")
        super().setUpClass()

    def test_the_demo_page_is_found(self):
        status, headers, _ = self.get("/chatdemo/", at=DEMO)
        self.assertEqual((status, headers["Refresh"]), (503, "2"))
        (self.pages / "chatdemo").mkdir()
        (self.pages / "chatdemo" / "index.html").write_text("the page")
        self.assertEqual(self.get("/chatdemo/", at=DEMO)[::2], (200, "the page"))


class BehindAProxy(Start):
    VARIABLES = {"WK_HTTPOPEN": "true"}

    def test_the_host_that_the_proxy_was_asked_for_counts(self):
        self.assertEqual(self.route("upstream", **{"X-Forwarded-Host": "im.example.com"}),
                         self.addresses("im.example.com"))


if __name__ == "__main__":
    unittest.main()
