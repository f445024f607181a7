"""Runs the commands of docs/operations/deployment.md as they stand, with engine.py in place of Docker."""

import contextlib
import json
import re
import shutil
import socket
import sys
import unittest
from http.client import HTTPConnection

from example import EXAMPLE, NODES, address_of, compose_config
from hosts import PATH, ROOT, attach, download, eventually, http, run, send, stored
from image import ImageTest, unpack_version_2
from kubernetes_api import TOOLS

import test_from_v3
from test_websocket import frame

MANUAL = (ROOT / "docs/operations/deployment.md").read_text()
SINGLE, PROXY = "http://127.0.0.1:5001", "http://127.0.0.1:15001"
UPGRADE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}


def blocks(heading):
    section = re.search(rf"(?ms)^##+ {heading}\n(.*?)^##", MANUAL)[1]
    return re.findall(r"(?ms)^```sh\n(.*?)^```", section)


def history(api, channel, channel_type=2, uid="ann"):
    ask = {"login_uid": uid, "channel_id": channel, "channel_type": channel_type, "limit": 1000, "pull_mode": 1}
    status, body = http(f"{api}/channel/messagesync", ask)
    assert status == 200, body
    return [message["client_msg_no"] for message in json.loads(body)["messages"]]


def recorded(name, channel):
    rows = map(json.loads, (ROOT / f"test/vectors/import-v2/{name}.expected.jsonl").read_text().splitlines())
    numbers = {row["client_msg_no"] for row in rows if row["t"] == "message" and row["channel_id"] == channel}
    assert numbers
    return numbers


class Procedures(ImageTest):
    def setUp(self):
        super().setUp()
        self.work = shutil.copytree(EXAMPLE, self.dir / "cluster")
        services = compose_config(cwd=self.work, env={})["services"]
        self.set_names({name: address_of(service) for name, service in services.items()})
        self.create_network(self.addresses["nginx"])
        (self.dir / "image.json").write_text(json.dumps(self.config))
        shutil.rmtree(self.logs)
        self.logs.mkdir()
        (self.dir / "logs").symlink_to(self.logs)
        (self.dir / "bin").mkdir()
        (self.dir / "bin/docker").write_text(f'#!/bin/sh\nexec {sys.executable} {ROOT}/test/deploy/engine.py "$@"\n')
        (self.dir / "bin/docker").chmod(0o755)
        # All containers are below this process 1, and end with it.
        setup = [["mount", "-t", "tmpfs", "none", "/run"]]
        self.machine = self.launch("machine", setup, ["bash", "-c", "sleep infinity & wait"], {"PATH": PATH}, ["--mount-proc"])
        eventually(lambda: "sleep" in self.machine.execute("cat", "/proc/1/cmdline").split("exec")[0], "the machine")

    def type(self, *scripts):
        env = {"PATH": f"{self.dir}/bin:{PATH}", "ENGINE_DIR": self.dir, "ENGINE_IMAGE": self.files}
        env["KUBERNETES_TOOLS"] = TOOLS.parent
        return "".join(self.machine.execute("env", "-C", self.work, "bash", "-ec", script, env=env) for script in scripts)

    def wait_for(self, api):
        eventually(lambda: http(f"{api}/readyz")[0] == 200, api)

    def assert_three_replicas(self):
        status = self.type("until docker compose exec node2 wkim-server status; do sleep 1; done")
        for number in 1, 2, 3:
            self.assertRegex(status, rf"(?m)^{number} +active +yes +8 ")
        self.wait_for(PROXY)

    def assert_client_api(self, api: str, uid: str, token: str) -> str:
        """Returns the WebSocket address that this user is given."""
        status, body = http(f"{api}/route", **{"Authorization": f"Bearer {token}", "X-WK-Uid": uid, "X-WK-Device-Flag": "1"})
        self.assertEqual(status, 200, body)
        return str(json.loads(body)["ws_addr"])

    def assert_many_users_pass_a_proxy(self, token: str) -> None:
        """More users than one address may have connect as a proxy on the host passes them on.  Nobody else reaches that port."""
        listeners = {line.split()[3] for line in run("ss", "-Hltn").splitlines()}
        self.assertEqual({address for address in listeners if not address.startswith("127.")}, {"0.0.0.0:5100"})
        with contextlib.ExitStack() as stack:
            for number in range(205):
                user = {"uid": f"user{number}", "token": "secret"}
                self.assertEqual(http(f"{SINGLE}/user/token", {**user, "device_flag": 1}, token=token)[0], 200)
                client = stack.enter_context(socket.create_connection(("127.0.0.1", 5200), 20))
                headers = {**UPGRADE, "Host": "im", "X-Forwarded-For": f"203.0.113.{number}"}
                client.sendall(("GET / HTTP/1.1\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\n").encode())
                self.assertIn(b" 101 ", client.recv(4096), number)
                client.sendall(frame(1, json.dumps({"id": "1", "method": "connect", "params": {**user, "deviceFlag": 1}}).encode()))
                self.assertRegex(client.recv(4096), rb'"reasonCode":1\b', number)

    def test_development_server_under_other_port_numbers(self) -> None:
        _build, pasted = blocks("The image")[0].split("\n", 1)
        self.type("export ENGINE_SLOW=1\n" + pasted.replace("-p 127.0.0.1:", "-p 127.0.0.1:2"))
        demo = "http://127.0.0.1:25172"
        eventually(lambda: "Ctrl-C" in (self.logs / "wkim-dev.log").read_text(), "the greeting")
        self.assertNotRegex((self.logs / "wkim-dev.log").read_text(), "(?m)^(wkim-server|dev): ")
        self.assertEqual(http(f"{demo}/chatdemo/app.js")[0], 200)
        self.assertIn("/web/app.js", http("http://127.0.0.1:25300/web/")[1])
        self.assertEqual(json.loads(http(f"{demo}/chatdemo/config")[1])["client_api_url"], "//127.0.0.1:25172")
        session = json.loads(http(f"{demo}/chatdemo/login", {"uid": "zoe"}, Origin=demo)[1])
        self.assertEqual(self.assert_client_api(demo, "zoe", session["token"]), "ws://127.0.0.1:25172/chatdemo/ws")
        with contextlib.closing(HTTPConnection("127.0.0.1", 25172, timeout=20)) as connection:
            connection.request("GET", "/chatdemo/ws", headers=UPGRADE)
            self.assertEqual(connection.getresponse().status, 101)
        sample = history("http://127.0.0.1:25001", session["group"])
        self.assertGreater(len(sample), 5)
        self.type("docker stop wkim-dev; docker start wkim-dev")
        self.wait_for("http://127.0.0.1:25001")
        self.assertEqual(history("http://127.0.0.1:25001", session["group"]), sample)

    def test_server_from_init_is_reached_and_repaired(self) -> None:
        _, start, show_token = blocks("The image")
        self.type("export ENGINE_SLOW=1\n" + start)
        token = self.type(show_token).split()[-1].strip('"')
        self.assert_tokens_required(SINGLE, ("127.0.0.1", 5100), token)
        self.assertEqual(self.assert_client_api("http://127.0.0.1:5400", "anna", "secret"), "ws://127.0.0.1:5200")
        self.assertIn("/web/app.js", http("http://127.0.0.1:5300/web/")[1])
        self.assert_many_users_pass_a_proxy(token)
        self.assertEqual(send(SINGLE, token=token), 200)
        self.assertEqual(self.type(*blocks("Commands")).count("nothing is lost"), 2)
        self.wait_for(SINGLE)
        self.assertEqual(stored(SINGLE, token=token), 1)

    def test_single_node_of_version_2_moves_in(self):
        unpack_version_2("single", self.work / "wukongim/data")
        self.assertIn("everything is stored", self.type(*blocks("Replace the WuKongIM image")))
        self.wait_for(SINGLE)
        self.assertEqual(set(history(SINGLE, "team")), recorded("single", "team"))

    def test_cluster_of_version_2_moves_in(self):
        unpack_version_2("cluster", self.work / "old")
        version_2, _, start = blocks("Move in")
        # The recorded cluster has messages that only a node without a majority stored, and the import reports them.
        with self.assertRaisesRegex(RuntimeError, "(?s)exited with 1.*everything else is stored"):
            self.type(version_2)
        self.type(start)
        self.assert_three_replicas()
        self.assertEqual(set(history(PROXY, "g0")), recorded("cluster", "g0"))

    def test_cluster_of_version_3_moves_in(self):
        old = test_from_v3.Data()
        old.dir = self.work / "old"
        old.dir.mkdir(mode=0o700)
        for number in 1, 2, 3:
            old.export(f"export-{number}", 5, ["ann", "bob"])
        _, version_3, start = blocks("Move in")
        self.assertIn("everything is stored", self.type(version_3, start))
        self.assert_three_replicas()
        self.assertEqual(history(PROXY, "room"), ["n1", "n3", "n4", "n5"])

    def test_attachments_come_back_after_the_machine_is_lost(self) -> None:
        self.type(*blocks("Serve real users"))
        token = re.findall(r"MANAGER_TOKEN=(\w+)", (self.work / ".env").read_text())[0]
        api = f"http://{self.addresses['node3']}:5001"
        file = attach(api, token=token)
        self.type(*blocks("Back up"), "docker compose stop nginx node1 node2 node3")
        shutil.rmtree(self.dir / "volumes")
        self.type(blocks("Restore")[0].split("\n", 4)[4])
        eventually(lambda: download(api, file, token=token) == (200, "hello"), "the restored file")

    def test_cluster_is_backed_up_restored_upgraded_and_repaired(self):
        self.type("docker compose up -d --wait")
        self.wait_for(PROXY)
        self.assertEqual(send(PROXY), 200)
        self.type(*blocks("Back up"))
        self.assertEqual(len(list(self.work.glob("backups/auto-*"))), 1)
        self.assertEqual(send(PROXY), 200)
        with self.assertRaisesRegex(RuntimeError, "Address already in use"):
            self.type("docker compose run --rm node1 check-config")
        for heading in "Restore", "Upgrade", "Replace a node", "Repair":
            if heading == "Upgrade":
                # Like `git pull`, sed gives the name to a new file.
                self.type("sed -i 's|listen 15001;|& location = /pulled { return 204; }|' nginx.conf", "docker compose up -d")
                self.assertEqual(http(f"{PROXY}/pulled")[0], 404)
            self.type(*blocks(heading))
            self.assert_three_replicas()
            self.assertEqual(http(f"{PROXY}/pulled")[0], 404 if heading == "Restore" else 204)
            for name in NODES:
                self.assertEqual(len(history(f"http://{self.addresses[name]}:5001", "team", uid="anna")), 1, heading)
        self.type("docker compose stop node2 node3")
        for name in NODES[1:]:
            shutil.rmtree(self.dir / f"volumes/wkim_{name}/_data/wukongim")
        self.type(*blocks("Recover a lost majority"))
        self.assert_three_replicas()
        self.assertEqual(len(history(PROXY, "team", uid="anna")), 1)


if __name__ == "__main__":
    unittest.main()
