"""wkim-server dev: where it listens, whose folder it opens, its sample, and which web pages it serves."""

import base64
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import server as srv
import wkproto

# The keys of the listeners, and what their values have before the host.
LISTENERS = {"addr": "tcp://", "wsAddr": "ws://", "httpAddr": "", "manager.addr": "", "clientApi.addr": "", "demo.addr": ""}
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WK_")}
PROGRAM = str(Path(srv.PROGRAM).resolve())
TEAM = {"channel_id": "sample-team", "channel_type": 2}
APP = "http://127.0.0.1:3000"


class Dev:
    """One `wkim-server dev` in `home`. With own_network it has the default ports, and otherwise free ones."""

    def __init__(self, home: Path, *arguments: str, own_network: bool = False, demo_host: str = "127.0.0.1") -> None:
        self.ports = dict(zip(LISTENERS, srv.free_ports(len(LISTENERS)), strict=True))
        moved = [f"--set={key}={LISTENERS[key]}127.0.0.1:{port}" for key, port in self.ports.items()]
        moved.append(f"--set=demo.addr={demo_host}:{self.ports['demo.addr']}")
        command = [PROGRAM, "dev", "--set=cluster.slotCount=4", *arguments]
        command = ["sh", str(srv.ROOT / "test/network.sh"), *command] if own_network else command + moved
        self.output = home / "output"
        with self.output.open("w") as output:
            self.process = subprocess.Popen(command, cwd=home, env=ENVIRONMENT, stdout=output, stderr=output)

    def __enter__(self) -> "Dev":
        try:
            srv.wait_for(lambda: self.process.poll() is not None or "Ctrl-C" in self.output.read_text(), 60)
            assert self.process.poll() is None, self.output.read_text()
        except AssertionError:
            self.process.kill()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(60 * srv.PATIENCE) == 0, self.output.read_text()

    def call(self, key: str, path: str, body: object = None, method: str = "", **headers: str) -> tuple[int, Any]:
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[key], timeout=20)
        fields = {"Content-Type": "application/json", **{name.replace("_", "-"): text for name, text in headers.items()}}
        connection.request(method or ("POST" if body else "GET"), path, json.dumps(body) if body else None, fields)
        response = connection.getresponse()
        data = response.read()
        connection.close()
        return response.status, json.loads(data) if "json" in response.getheader("Content-Type", "") else data

    def sign_in(self, uid: str) -> dict[str, str]:
        status, answer = self.call("demo.addr", "/chatdemo/login", {"uid": uid})
        assert status == 200, answer
        return dict(answer)

    def as_user(self, uid: str, path: str, body: object = None, **headers: str) -> Any:
        """Calls the client API on the demo port, as the page does."""
        bearer = "Bearer " + self.sign_in(uid)["token"]
        status, answer = self.call("demo.addr", path, body, Authorization=bearer, X_WK_Uid=uid, X_WK_Device_Flag="1", **headers)
        assert status == 200, answer
        return answer

    def history(self, uid: str, **more: object) -> Any:
        return self.as_user(uid, "/channel/messagesync", {**TEAM, "limit": 100, **more})["messages"]


class Running(unittest.TestCase):
    dev: Dev

    @classmethod
    def setUpClass(cls) -> None:
        home = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="wkim-dev-")))
        cls.dev = cls.enterClassContext(Dev(home, f"--set=clientApi.origins={APP}"))

    def test_greeting_is_short_and_its_curl_leaves_a_badge(self) -> None:
        greeting = self.dev.output.read_text()
        self.assertLess(greeting.count("\n"), 20)
        self.assertRegex(greeting, r"\Alibwkim \S+ development server\n")
        self.assertIn("Not for production", greeting)
        self.assertIn(f"http://127.0.0.1:{self.dev.ports['demo.addr']}/", greeting)
        (curl,) = re.findall(r"(?s)curl http.*?\n\n", greeting)
        subprocess.run(["sh", "-c", curl], env={**ENVIRONMENT, "no_proxy": "*"}, capture_output=True, check=True)
        chats = self.dev.as_user("ben", "/conversation/sync", {"msg_count": 1})
        self.assertEqual([chat["unread"] for chat in chats if chat["channel_id"] == "anna"], [1])

    def test_a_new_name_finds_the_whole_sample(self) -> None:
        session = self.dev.sign_in("zoe")
        self.assertEqual(session["group"], TEAM["channel_id"])
        messages = self.dev.history("zoe", view="main", include=["threads", "reactions"])
        self.assertEqual([m["thread"]["count"] for m in messages if "thread" in m], [3])
        self.assertTrue(any(m["reactions"] for m in messages))
        (pin,) = self.dev.history("zoe", view="pinned")
        self.assertIn(b"sample", base64.b64decode(pin["payload"]))
        contents = [json.loads(base64.b64decode(m["payload"])) for m in messages]
        pictures = [content["url"] for content in contents if content["type"] == 2]
        (link,) = self.dev.as_user("zoe", "/file/links", {**TEAM, "file_ids": pictures})["links"]
        path = link["url"].removeprefix(f"http://127.0.0.1:{self.dev.ports['demo.addr']}")
        self.assertEqual(self.dev.call("demo.addr", path)[1][:4], b"<svg")
        self.assertTrue(self.dev.as_user("zoe", f"/room/info?channel_id={session['room']}")["open"])
        srv.wait_for(lambda: self.dev.as_user("zoe", "/plugins/wk.plugin.search/usersearch", {"text": "candidate"})["messages"])

    def test_the_page_needs_one_port_under_any_number(self) -> None:
        config = self.dev.call("demo.addr", "/chatdemo/config", Host="localhost:8080")[1]
        self.assertEqual((config["open_sign_in"], config["client_api_url"]), (1, "//localhost:8080"))
        self.assertEqual(self.dev.as_user("ben", "/route", Host="localhost:8080")["ws_addr"], "ws://localhost:8080/chatdemo/ws")
        with socket.create_connection(("127.0.0.1", self.dev.ports["demo.addr"]), 20) as connection:
            self.check_websocket(connection)

    def check_websocket(self, connection: socket.socket) -> None:
        login = {"uid": "ben", "token": self.dev.sign_in("ben")["token"], "deviceFlag": 1}
        request = json.dumps({"id": "1", "method": "connect", "params": login}).encode()
        connection.sendall(
            b"GET /chatdemo/ws HTTP/1.1\r\nHost: localhost:8080\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        )
        self.assertIn(b" 101 ", connection.recv(4096))
        connection.sendall(b"\x81\xfe" + len(request).to_bytes(2) + bytes(4) + request)
        self.assertIn(b'"reasonCode":1', connection.recv(4096))

    def test_a_websocket_may_follow_requests_on_a_kept_connection(self) -> None:
        for path, body, status in ("/chatdemo/login", '{"uid": "ben"}', 200), ("/chatdemo/config", None, 200), ("/conversation/sync", "{}", 401):
            connection = http.client.HTTPConnection("127.0.0.1", self.dev.ports["demo.addr"], timeout=20)
            self.addCleanup(connection.close)
            for _ in range(2):
                connection.request("POST" if body else "GET", path, body and body.encode())
                with connection.getresponse() as response:
                    self.assertEqual((response.status, bool(response.read())), (status, True))
            self.check_websocket(connection.sock)

    def test_addresses_follow_a_forwarder(self) -> None:
        for forwarded, scheme, host in (
            ("space.example", "https", "space.example"),
            ("space.example:8443, inner:80", "https, http", "space.example:8443"),
            ("localhost:9000", "http", "localhost:9000"),
            ("localhost", "http", "localhost:8080"),
        ):
            headers = {"Host": "localhost:8080", "X_Forwarded_Host": forwarded, "X_Forwarded_Proto": scheme}
            self.assertEqual(self.dev.call("demo.addr", "/chatdemo/config", **headers)[1]["client_api_url"], f"//{host}")
            route = self.dev.as_user("ben", "/route", **headers)
            self.assertEqual(route["ws_addr"], f"ws://{host}/chatdemo/ws")
            self.assertEqual(route["wss_addr"], f"wss://{host}/chatdemo/ws" if "https" in scheme else "")

    def test_clients_still_need_their_token(self) -> None:
        user = {"X_WK_Uid": "ben", "X_WK_Device_Flag": "1"}
        token = self.dev.sign_in("anna")["token"]
        self.assertEqual(self.dev.call("demo.addr", "/route", Authorization=f"Bearer {token}", **user)[0], 401)
        self.assertEqual(self.dev.call("demo.addr", "/user/token", {"uid": "ben", "token": "mine"})[0], 404)
        for uid in "ben", "____manager", "eve___vstr":
            client = wkproto.Client(("127.0.0.1", self.dev.ports["addr"]), uid, flag=1, encrypt=True)
            self.addCleanup(client.close)
            self.assertEqual(client.wait("CONNACK")["reasonCode"], 2, uid)

    def test_bad_names_are_refused(self) -> None:
        for uid in " ", "a@b", "____system", "x" * 3000, 7:
            self.assertEqual(self.dev.call("demo.addr", "/chatdemo/login", {"uid": uid})[0], 400, uid)

    def test_pages_of_other_sites_get_nothing(self) -> None:
        calls = [
            ("httpAddr", "/user/token", {"uid": "mallory", "token": "mine", "device_flag": 1}),
            ("httpAddr", "/varz", None),
            ("manager.addr", "/metrics", None),
            ("manager.addr", "/manager/login", {"username": "guest", "password": "guest"}),
            ("demo.addr", "/chatdemo/login", {"uid": "ben"}),
        ]
        for key, path, body in calls:
            own, rebound = f"127.0.0.1:{self.dev.ports[key]}", f"site.example:{self.dev.ports[key]}"
            for status, headers in (
                (200, {}),
                (200, {"Origin": f"http://{own}"}),
                (200, {"Host": "wkim:5001"}),
                (200 if key == "demo.addr" else 403, {"Origin": APP}),
                (403, {"Origin": "https://site.example"}),
                (403, {"Origin": "https://site.example", "method": "OPTIONS"}),
                (403, {"Origin": "http://127.0.0.1:3001"}),
                (403, {"Origin": "null"}),
                (403, {"Host": rebound}),
                (403, {"Host": rebound, "Origin": f"http://{rebound}"}),
                (403, {"Host": "127.0.0.1.site.example"}),
                (403, {"Host": rebound, "X_Forwarded_Host": own}),
                (403, {"Origin": f"http://{rebound}", "X_Forwarded_Host": rebound}),
                (403, {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "no-cors"}),
            ):
                self.assertEqual(self.dev.call(key, path, body, **headers)[0], status, (path, headers))


class Starts(unittest.TestCase):
    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-dev-")))

    def refusal(self, *arguments: str, **variables: str) -> str:
        done = subprocess.run([PROGRAM, "dev", *arguments], cwd=self.home, env={**ENVIRONMENT, **variables},
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertIn(done.returncode, (64, 78), done.stderr)
        return done.stderr

    def test_data_and_tokens_are_kept_and_the_sample_is_added_once(self) -> None:
        with Dev(self.home) as dev:
            token, before = dev.sign_in("ben")["token"], len(dev.history("ben"))
            dev.call("httpAddr", "/message/send", {**TEAM, "from_uid": "anna", "payload": "aGk="})
            settings = (self.home / "wkim-dev/wk.yaml").read_text()
            self.assertIn("is in use by pid", self.refusal())
            self.assertEqual((self.home / "wkim-dev/wk.yaml").read_text(), settings)
        with Dev(self.home, "--set=managerToken=now-with-a-token") as dev:
            self.assertEqual((dev.sign_in("ben")["token"], len(dev.history("ben"))), (token, before + 1))
            self.assertEqual(dev.call("httpAddr", "/varz")[0], 401)
        shutil.rmtree(self.home / "wkim-dev")
        with Dev(self.home) as dev:
            self.assertNotEqual(dev.sign_in("ben")["token"], token)

    def test_its_folder_is_hidden_from_git_and_its_stop_command_can_be_pasted(self) -> None:
        project = self.home / "Anna's $HOME project"
        project.mkdir()
        moved = [f"--set={key}={start}127.0.0.1:{port}" for (key, start), port in zip(LISTENERS.items(), srv.free_ports(len(LISTENERS)), strict=True)]
        self.addCleanup(subprocess.run, [PROGRAM, "stop", "-c", project / "wkim-dev/wk.yaml"], capture_output=True)
        with (self.home / "output").open("w") as output:
            subprocess.run([PROGRAM, "dev", "-d", "--set=cluster.slotCount=4", *moved], cwd=project, env=ENVIRONMENT, stdout=output, check=True)
        (command,) = re.findall(r"Stop it with: (.*)", (self.home / "output").read_text())
        subprocess.run(["sh", "-c", command], env=ENVIRONMENT, capture_output=True, check=True)
        self.assertEqual((project / "wkim-dev/.gitignore").read_text(), "*\n")

    def test_the_data_of_others_stays_closed(self) -> None:
        (self.home / "real").mkdir()
        (self.home / "real/wk.yaml").write_text("mode: release\n")
        self.assertIn("did not create this folder", self.refusal("--set=rootDir=real"))
        self.assertIn("did not create this folder", self.refusal(WK_ROOTDIR="real"))
        self.assertIn("dataDir", self.refusal("--set=dataDir=real"))
        self.assertIn("dataDir", self.refusal(WK_DATADIR="real"))
        self.assertIn("--config", self.refusal("-c", "real/wk.yaml"))
        self.assertIn("--join", self.refusal("--join", "127.0.0.1:1"))
        for host in "", "127.0.0.1:80":
            self.assertIn("--listen needs a host", self.refusal("--listen", host))
        self.assertIn("nonsense", self.refusal("--set=nonsense=1"))
        self.assertEqual([path.name for path in self.home.rglob("*")], ["real", "wk.yaml"])

    def test_sign_in_makes_no_group_where_the_sample_is_gone(self) -> None:
        with Dev(self.home) as dev:
            self.assertEqual(dev.call("httpAddr", "/group/disband", TEAM)[0], 200)
            session = dev.sign_in("zoe")
            self.assertEqual((session["group"], session["room"]), ("", ""))

    def test_an_open_sign_in_on_a_public_address_fails_the_strict_check(self) -> None:
        for address, code in ("0.0.0.0:5172", 78), (":5172", 78), ("[::]:5172", 78), ("127.0.0.1:5172", 0), ("[::1]:5172", 0):
            with self.subTest(address), tempfile.TemporaryDirectory() as folder:
                run = {"cwd": folder, "env": ENVIRONMENT, "capture_output": True, "text": True}
                subprocess.run([PROGRAM, "init", "-c", "wk.yaml", "--set", "rootDir=."], check=True, **run)
                done = subprocess.run([PROGRAM, "check-config", "-c", "wk.yaml", "--strict-config", "--set=demo.on=true",
                                       "--set=demo.openSignIn=true", f"--set=demo.addr={address}"], check=False, **run)
                self.assertEqual((done.returncode, "demo.openSignIn" in done.stderr), (code, bool(code)), done.stderr)

    def test_the_verdict_reports_an_open_sign_in_on_a_public_address(self) -> None:
        for host, mode, expected in ("127.0.0.1", "release", []), ("0.0.0.0", "release", ["degraded"]), ("0.0.0.0", "test", ["notice"]):
            dev = Dev(self.home, f"--set=mode={mode}", demo_host=host)
            with self.subTest(host=host, mode=mode), dev:
                token = (self.home / "wkim-dev/manager.token").read_text()
                reasons = dev.call("httpAddr", "/cluster/health", token=token)[1]["reasons"]
                self.assertIn("httpOpen", [reason.get("subject") for reason in reasons])
                self.assertEqual([reason["severity"] for reason in reasons if reason["key"] == "sign_in_open"], expected)

    def test_other_servers_sign_nobody_in(self) -> None:
        with Dev(self.home, "--set=demo.openSignIn=false") as dev:
            self.assertEqual(dev.call("demo.addr", "/chatdemo/login", {"uid": "ben"})[0], 404)
            self.assertEqual(dev.call("demo.addr", "/route")[0], 404)
            self.assertEqual(dev.call("demo.addr", "/chatdemo/config")[1]["open_sign_in"], 0)

    @srv.privileged
    def test_it_listens_on_loopback_unless_it_is_told(self) -> None:
        for arguments, host in ((), "127.0.0.1"), (("--listen", "127.0.0.2"), "127.0.0.2"):
            with Dev(self.home, *arguments, own_network=True) as dev:
                sockets = subprocess.check_output(["nsenter", "-t", str(dev.process.pid), "-n", "ss", "-Hltun"], text=True)
                self.assertEqual(sorted(line.split()[4] for line in sockets.splitlines()),
                                 [f"{host}:{port}" for port in (5001, 5100, 5172, 5200, 5300, 5400)])


if __name__ == "__main__":
    unittest.main()
