"""Every way to start the product is safe before anybody configures it.

Each row of WAYS starts the product on a machine of its own, which is a set of namespaces. The test's network is the
second machine. All rows then pass the same checks. LONG=1 adds those that need a package, the image or Kubernetes."""

import contextlib
import ctypes
import json
import os
import re
import shlex
import socket
import sys
import unittest
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import engine
from hosts import ROOT, SERVER, Host, HostsTest, eventually, http, run
from image import ImageTest
from test_chart import ChartTest

# isort: split
import wkproto
from test_websocket import frame

BUILD, SOURCES = SERVER.parent, ROOT / "test/deploy/ways"
ADDRESS, SECOND_MACHINE = "10.140.0.10", "10.140.0.1"
FOREIGN = "foreign.example"
SECRET = "only for Ben"
CHAT = {"login_uid": "ben", "channel_id": "anna", "channel_type": 1}
# A path with its body, or with None for GET.
READS: dict[str, Any] = {"/channel/messagesync": {**CHAT, "limit": 10}, "/conversation/sync": {"uid": "ben", "msg_count": 10}, "/connz": None}
WRITES: dict[str, Any] = {
    "/user/token": {"uid": "eve", "token": "planted"},
    "/message/send": {"from_uid": "anna", "channel_id": "ben", "channel_type": 1, "payload": "aGk="},
    "/channel": {"channel_id": "planted", "channel_type": 2, "subscribers": ["ben"]},
}
CONSOLE_READS: dict[str, Any] = dict.fromkeys(f"/manager/v1/{name}" for name in ("users", "connections", "channels", "messages"))
CONSOLE_WRITES: dict[str, Any] = {"/manager/v1/connections/kick": {"uid": "ben"}}
STRANGERS = "anna", "eve", "____manager", "____system", "x___vstr"
GUESSES = "", "change-me", "planted"


class Started(NamedTuple):
    host: Host
    token: str = ""  # the managerToken, if this way makes one
    api: int = 5001  # 0 for a plain node, whose program gives the users their tokens
    tcp: int = 5100
    websocket: int = 5200
    console: int = 5300


def start(test: HostsTest, *command: object, setup: Any = (), **env: object) -> Host:
    host: Host = test.start_host("server", ["env", "-C", test.dir, *command], {"HOME": test.dir, **env}, setup)
    return host


def without_a_file(test: HostsTest) -> Started:
    return Started(start(test, SERVER))


def by_make_run(test: HostsTest) -> Started:
    return Started(start(test, "make", "-C", ROOT, "run", f"RUN_DIR={test.dir}/run", PATH=os.environ["PATH"]))


def by_make_run_cluster(test: HostsTest) -> Started:
    host = start(test, "make", "-C", ROOT, "run-cluster", f"CLUSTER_DIR={test.dir}/run", PATH=os.environ["PATH"])
    return Started(host, api=5011, tcp=5111, websocket=5211, console=5311)


def unit_value(unit: str, name: str) -> str:
    return str(re.findall(rf"(?m)^{name}=(.*)", unit)[0])


def with_the_installed_file(test: HostsTest) -> Started:
    run("make", "-C", ROOT, "install-server", f"PREFIX={test.dir}/usr")
    file = test.dir / "usr/etc/wkim/wk.yaml"
    test.assertEqual(file.stat().st_mode & 0o777, 0o640)
    values = run(SERVER, "check-config", "-v", "-c", file, env={}).splitlines()[:-1]
    test.assertEqual([line for line in values if "  # default" not in line], [])
    unit = (test.dir / "usr/lib/systemd/system/wkim.service").read_text()
    return Started(start(test, *shlex.split(unit_value(unit, "ExecStart"))))


def from_init(test: HostsTest) -> Started:
    run(SERVER, "init", cwd=test.dir, env={"HOME": test.dir})
    token = re.findall(r'(?m)^managerToken: "?(\w+)', (test.dir / "wk.yaml").read_text())[0]
    return Started(start(test, SERVER, "-c", "wk.yaml"), token)


def start_container(test: HostsTest, files: str, config: dict[str, Any], mounts: dict[str, Path], command: list[str]) -> Host:
    (test.dir / "layer").mkdir()
    setup, command = engine.container(files, config, test.dir / "layer", mounts, command)
    return start(test, *command, setup=setup, **dict(entry.split("=", 1) for entry in config["Env"]))


def from_the_debian_package(test: HostsTest) -> Started:
    """dpkg installs it in an overlay of this machine, and the unit's command runs as the unit's user."""
    unit = (ROOT / "pkgconfig/systemd/wkim.service.in").read_text().replace("@PREFIX@", "/usr").replace("@SYSCONFDIR@", "/etc")
    user = unit_value(unit, "User")
    script = f"""dpkg --install --force-depends /srv/wkim-server_*.deb
        test "$(stat -c %U:%G:%a /etc/wkim/wk.yaml)" = root:{user}:640
        exec setpriv --reuid {user} --regid {user} --init-groups env -i {unit_value(unit, "Environment")} {unit_value(unit, "ExecStart")}"""
    return Started(start_container(test, "/", {"WorkingDir": "/", "Env": []}, {"/srv:ro": BUILD / "deb"}, ["sh", "-ec", script]))


def from_the_image(test: ImageTest) -> Started:
    return Started(start_container(test, test.files, test.config, {"/var/lib/wkim": test.volume()}, test.config["Entrypoint"]))


def from_the_chart(test: ChartTest) -> Started:
    (container,) = test.install("im", "replicas=1", "initialNodes=1")["template"]["spec"]["containers"]
    (test.dir / "wk.yaml").write_text(test.secret("im-config")["wk.yaml"])
    name = "im-0.im-nodes.chat.svc.cluster.local"
    test.set_names({name: ADDRESS})
    return Started(test.start_pods(container, [name])[0], test.secret("im-tokens")["managerToken"])


def embedded(language: str, kind: str, test: HostsTest) -> Started:
    """`make ways` builds the programs."""
    program = [sys.executable, SOURCES / "host.py"] if language == "python" else [BUILD / "test/ways" / language]
    host = start(test, *program, kind, LD_LIBRARY_PATH=BUILD, PYTHONPATH=BUILD / "test/ways")
    return Started(host) if kind == "service" else Started(host, api=0, console=0)


WAYS: dict[str, tuple[type[HostsTest], Callable[[Any], Started]]] = {
    "no_file": (HostsTest, without_a_file),
    "make_run": (HostsTest, by_make_run),
    "make_run_cluster": (HostsTest, by_make_run_cluster),
    "installed_file": (HostsTest, with_the_installed_file),
    "init": (HostsTest, from_init),
    **{f"{language}_{kind}": (HostsTest, partial(embedded, language, kind))
       for language in ("c", "cpp", "python", "go") for kind in ("node", "service")},
}
if os.environ.get("LONG"):
    WAYS.update(debian_package=(HostsTest, from_the_debian_package), image=(ImageTest, from_the_image), chart=(ChartTest, from_the_chart))


@contextlib.contextmanager
def on_the_machine_of(host: Host) -> Iterator[None]:
    """The sockets that this thread opens meanwhile are in the host's network."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{host.pid}/ns/net") as other:
        assert setns(other.fileno(), 0) == 0
        try:
            yield
        finally:
            assert setns(own.fileno(), 0) == 0


def signs_in(address: tuple[str, int], uid: str, token: str) -> bool:
    with contextlib.closing(wkproto.Client(address, uid, token=token, encrypt=True)) as client:
        answer = client.wait("CONNACK")
        assert answer, f"{uid} got no answer"
        return bool(answer["reasonCode"] == 1)


def page_signs_in(address: tuple[str, int], uid: str, token: str) -> bool:
    with socket.create_connection(address, 20) as client, client.makefile("rb") as reader:
        client.sendall(f"GET / HTTP/1.1\r\nHost: {address[0]}\r\nOrigin: http://{FOREIGN}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                       f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {'A' * 22}==\r\n\r\n".encode())
        assert b" 101 " in reader.readline()
        while reader.readline().strip():
            pass
        client.sendall(frame(1, json.dumps({"id": "1", "method": "connect", "params": {"uid": uid, "token": token, "deviceFlag": 0}}).encode()))
        answer = reader.read1(4096)
        assert answer, f"{uid} got no answer"
        return bool(re.search(rb'"reasonCode":1\b', answer))


class Checks:
    def __init__(self, test: HostsTest, started: Started) -> None:
        self.test, self.started = test, started
        self.clients = ADDRESS, started.tcp

    def as_owner(self, path: str, body: object) -> str:
        """The back-end runs on the server's machine."""
        with on_the_machine_of(self.started.host):
            status, text = http(f"http://127.0.0.1:{self.started.api}{path}", body, token=self.started.token)
        if status != 200:
            raise RuntimeError(f"{path}: {status} {text}")
        return str(text)

    def wait_for_the_users(self) -> None:
        def is_ready(uid: str) -> bool:
            self.test.assertIsNone(self.started.host.process.poll(), self.started.host.log.read_text())
            if self.started.api:
                self.as_owner("/user/token", {"uid": uid, "token": f"of-{uid}"})
            return signs_in(self.clients, uid, f"of-{uid}")

        for uid in "anna", "ben":
            eventually(partial(is_ready, uid), f"the login of {uid}")

    def chat(self, text: str) -> int:
        """Returns the message's number."""
        with contextlib.ExitStack() as stack:
            anna, ben = (stack.enter_context(contextlib.closing(wkproto.login(self.clients, uid, token=f"of-{uid}", encrypt=True)))
                         for uid in ("anna", "ben"))
            payload = json.dumps({"type": 1, "content": text}).encode()
            self.test.assertEqual(anna.say("ben", 1, payload)["reasonCode"], 1)
            return int(ben.wait("RECV", plain=payload)["messageSeq"])

    def refuses(self, address: str, port: int, requests: dict[str, Any], **headers: str) -> None:
        for path, body in requests.items():
            status, text = http(f"http://{address}:{port}{path}", body, **headers)
            self.test.assertIn(status, (401, 403), (address, port, path, headers, text))

    def refuses_http(self, address: str, port: int, **headers: str) -> None:
        is_api = port == self.started.api
        requests = {**READS, **WRITES} if is_api else {**CONSOLE_READS, **CONSOLE_WRITES}
        for guess in {}, {"token": ""}, {"token": "change-me"}:
            self.refuses(address, port, requests, **headers, **guess)
        login = f"http://{address}:{port}/manager/login"
        for password in "admin", "change-me", "":
            self.test.assertNotEqual(http(login, {"username": "admin", "password": password}, **headers)[0], 200)
        status, text = http(login, {"username": "guest", "password": "guest"}, **headers)
        if status == 200:
            self.refuses(address, port, requests, **headers, Authorization=f"Bearer {json.loads(text)['token']}")

    def http_ports(self) -> list[int]:
        return [port for port in (self.started.api, self.started.console) if port]

    def second_machine_is_refused(self) -> None:
        listeners = [line.split()[3].rpartition(":") for line in run("nsenter", "-t", self.started.host.pid, "--net", "ss", "-Hltn").splitlines()]
        reachable = {int(port) for address, _, port in listeners if not address.startswith("127.")}
        # The demo is off. A port for other nodes is open only where they need the chart's join token.
        self.test.assertEqual({port for port in reachable if port // 100 not in (50, 51, 52, 53) or port // 10 in (517, 518)},
                              {11110} if isinstance(self.test, ChartTest) else set())
        for port in reachable.intersection(self.http_ports()):
            self.refuses_http(ADDRESS, port)
            self.refuses_http(ADDRESS, port, **{"Host": f"127.0.0.1:{port}", "X-Forwarded-For": "127.0.0.1"})
        for uid in STRANGERS:
            for token in GUESSES:
                self.test.assertFalse(signs_in(self.clients, uid, token), (uid, token))

    def foreign_page_is_refused(self) -> None:
        """A browser on the server's machine shows the page. Its name may have been rebound to that machine."""
        with on_the_machine_of(self.started.host):
            for port in self.http_ports():
                name = f"{FOREIGN}:{port}"
                for headers in {"Origin": f"http://{FOREIGN}"}, {"Origin": "null"}, {"Host": name}, {"Host": name, "Origin": f"http://{name}"}:
                    self.refuses_http("127.0.0.1", port, **headers)
            websocket = "127.0.0.1", self.started.websocket
            self.test.assertTrue(page_signs_in(websocket, "anna", "of-anna"))
            for uid in STRANGERS:
                for token in GUESSES:
                    self.test.assertFalse(page_signs_in(websocket, uid, token), (uid, token))

    def run(self) -> None:
        self.wait_for_the_users()
        self.test.assertEqual(self.chat(SECRET), 1)
        self.foreign_page_is_refused()
        self.second_machine_is_refused()
        self.test.assertEqual(self.chat("Nobody has written in between"), 2)
        if self.started.api:
            # The refused requests were good ones.
            for path, body in {**READS, **WRITES}.items():
                self.as_owner(path, body)
            self.test.assertTrue(signs_in(self.clients, "eve", "planted"))


def load_tests(loader: unittest.TestLoader, _tests: unittest.TestSuite, _pattern: str | None) -> unittest.TestSuite:
    def check(test: HostsTest, way: Callable[[Any], Started]) -> None:
        test.create_network(SECOND_MACHINE)
        test.set_names({"server": ADDRESS})
        Checks(test, way(test)).run()

    classes = (type("Way", (rig,), {f"test_{name}": lambda test, way=way: check(test, way)}) for name, (rig, way) in WAYS.items())
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, classes))


if __name__ == "__main__":
    unittest.main()
