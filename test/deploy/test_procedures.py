"""Runs the commands of docs/operations/docker.md and compose.md as they stand, with engine.py in place of Docker."""

import contextlib
import json
import re
import shutil
import socket
import sys
import unittest
from http.client import HTTPConnection
from pathlib import Path

from blocks import blocks, paste_command, with_each_failure
from example import DEMO, NODES, address_of, compose_config, copy_checkout
from hosts import PATH, ROOT, SERVER, attach, can_log_in, download, eventually, http, run, send, stored
from image import LAYER, ImageTest, unpack_version_2
from kubernetes_api import TOOLS

from test_websocket import frame

SINGLE, PROXY = "http://127.0.0.1:5001", "http://127.0.0.1:15001"
UPGRADE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}


def history(api, channel, channel_type=2, uid="ann", **headers):
    ask = {"login_uid": uid, "enforce": False, "channel_id": channel, "channel_type": channel_type, "limit": 1000, "pull_mode": 1}
    status, body = http(f"{api}/channel/messagesync", ask, **headers)
    assert status == 200, body
    return [message["client_msg_no"] for message in json.loads(body)["messages"]]


def recorded(name, channel):
    rows = map(json.loads, (ROOT / f"test/vectors/import-v2/{name}.expected.jsonl").read_text().splitlines())
    numbers = {row["client_msg_no"] for row in rows if row["t"] == "message" and row["channel_id"] == channel}
    assert numbers
    return numbers


class EngineTest(ImageTest):
    def setUp(self):
        super().setUp()
        self.work = self.checkout = copy_checkout(self.dir / "checkout")
        services = compose_config(cwd=DEMO, env={})["services"]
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
        if self.uses_layer:
            self.build("first", SERVER)

    def build(self, name: str, server: Path, tree: Path = ROOT) -> None:
        """Stands for `docker build`. The image has its name in /etc/image."""
        self.machine.execute("sh", "-ec", f"umask 022; mkdir /run/{name}; cd /run/{name}{LAYER}echo {name} >etc/image", "sh", server, tree)
        self.files = f"/run/{name}:/"

    def execute(self, *command):
        env = {"PATH": f"{self.dir}/bin:{PATH}", "ENGINE_DIR": self.dir, "ENGINE_IMAGE": self.files}
        env.update(KUBERNETES_TOOLS=TOOLS.parent, HOME=self.dir, WAIT_SECONDS="90")
        return self.machine.execute("env", "-C", self.work, *command, env=env)

    def type(self, *scripts):
        return "".join(self.execute("bash", "-ec", script) for script in scripts)

    def in_checkout(self, block: str) -> str:
        """Types a block that begins in the checkout, and ends in the cluster's folder."""
        self.work = self.checkout
        output: str = self.type(block)
        self.work = self.dir / "wkim"
        return output

    def setting(self, name: str) -> str:
        return str(re.findall(rf"(?m)^{name}=(.*)", (self.work / ".env").read_text())[0])

    def write_env(self, *lines: str) -> str:
        """Makes the folder of a public cluster, and returns its managerToken."""
        self.in_checkout(blocks("Serve real users")[0])
        self.type(*(f"echo {line} >>.env" for line in lines))
        return self.setting("MANAGER_TOKEN")

    def upgrade(self) -> None:
        keep, prepare, *others = blocks("Upgrade")
        self.type(keep)
        self.in_checkout(prepare)
        self.type(*others)

    def wait_for(self, api):
        eventually(lambda: http(f"{api}/readyz")[0] == 200, api)


class Procedures(EngineTest):
    def assert_three_replicas(self):
        status = self.type("docker compose exec node2 wkim-server status --wait")
        for number in 1, 2, 3:
            self.assertRegex(status, rf"(?m)^{number} +active +yes +8 ")
        self.wait_for(PROXY)

    def assert_client_api(self, api: str, uid: str, token: str) -> str:
        """Returns the WebSocket address that this user is given."""
        status, body = http(f"{api}/route", **{"Authorization": f"Bearer {token}", "X-WK-Uid": uid, "X-WK-Device-Flag": "1"})
        self.assertEqual(status, 200, body)
        return str(json.loads(body)["ws_addr"])

    def assert_many_users_pass_a_proxy(self, token: str) -> None:
        """The node sees each user's own address behind a proxy on the host.  Nobody else reaches that port."""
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
            self.assertIn("203.0.113.204", http(f"{SINGLE}/connz?uid=user204", token=token)[1])

    def test_development_server_under_other_port_numbers(self) -> None:
        pasted = re.sub("docker build .*\n", "", blocks("The image")[0])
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
        _, start, show_token, list_gateway = blocks("The image")
        self.type("export ENGINE_SLOW=1\n" + start)
        token = self.type(show_token).split()[-1].strip('"')
        self.assert_tokens_required(SINGLE, ("127.0.0.1", 5100), token)
        self.assertEqual(self.assert_client_api("http://127.0.0.1:5400", "anna", "secret"), "ws://127.0.0.1:5200")
        self.assertIn("/web/app.js", http("http://127.0.0.1:5300/web/")[1])
        self.type(list_gateway)
        self.wait_for(SINGLE)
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
        token = self.write_env("COMPAT=wukongim2")
        unpack_version_2("cluster", self.work / "old")
        version_2, _, *start = blocks("Move in")
        # The recorded cluster has messages that only a node without a majority stored, and the import reports them.
        with self.assertRaisesRegex(RuntimeError, "(?s)exited with 1.*everything else is stored"):
            self.type(version_2)
        self.type(*start)
        self.assert_three_replicas()
        self.assertEqual(set(history(PROXY, "g0", token=token)), recorded("cluster", "g0"))

    def test_cluster_of_version_3_moves_in(self):
        token = self.write_env("COMPAT=wukongim3")
        (self.work / "old").mkdir(mode=0o700)
        run("tar", "xzf", ROOT / "test/vectors/import-v3/cluster.tar.gz", "-C", self.work / "old")
        _, version_3, *start = blocks("Move in")
        self.assertIn("everything is stored", self.type(version_3, *start))
        self.assert_three_replicas()
        self.assertEqual(history(PROXY, "large", token=token), ["a27", "a28"])

    def test_attachments_come_back_after_the_machine_is_lost(self) -> None:
        token = self.write_env()
        self.type(blocks("Serve real users")[1])
        api = f"http://{self.addresses['node3']}:5001"
        file = attach(api, token=token)
        self.type(*blocks("Back up"), "docker compose stop nginx node1 node2 node3")
        shutil.rmtree(self.dir / "volumes")
        self.type(*blocks("Restore"))
        eventually(lambda: download(api, file, token=token) == (200, "hello"), "the restored file")

    def test_cluster_is_backed_up_restored_upgraded_and_repaired(self):
        token = self.write_env()
        self.type(blocks("Serve real users")[1])
        self.wait_for(PROXY)
        self.assertEqual(send(PROXY, token=token), 200)
        self.type(*blocks("Back up"))
        self.assertEqual(len(list(self.work.glob("backups/auto-*"))), 1)
        self.assertEqual(send(PROXY, token=token), 200)
        with self.assertRaisesRegex(RuntimeError, "Address already in use"):
            self.type("docker compose run --rm node1 check-config")
        for heading in "Restore", "Upgrade", "Replace a node", "Repair":
            if heading == "Upgrade":
                # This stands for `git pull`.
                self.type("sed -i 's|listen 15001;|& location = /pulled { return 204; }|' ../checkout/examples/cluster/nginx.conf")
                self.upgrade()
            else:
                self.type(*blocks(heading))
            self.assert_three_replicas()
            self.assertEqual(http(f"{PROXY}/pulled")[0], 401 if heading == "Restore" else 204)
            for name in NODES:
                self.assertEqual(len(history(f"http://{self.addresses[name]}:5001", "team", uid="anna", token=token)), 1, heading)
        self.type("docker compose stop node2 node3")
        for name in NODES[1:]:
            shutil.rmtree(self.dir / f"volumes/{self.setting('COMPOSE_PROJECT_NAME')}_{name}/_data/wukongim")
        self.type(*blocks("Recover a lost majority"))
        self.assert_three_replicas()
        self.assertEqual(len(history(PROXY, "team", uid="anna", token=token)), 1)


class Failures(EngineTest):
    """Pastes each block with each of its commands failing in turn. Afterwards no server is open, and no data is gone."""

    def running(self) -> dict[str, str]:
        """The containers that run, with their first process."""
        parents = {file.stem: json.loads(file.read_text()).get("parent") for file in self.dir.glob("*.json")}
        alive = self.execute("ls", "/proc").split()
        return {name: str(parent) for name, parent in parents.items() if str(parent) in alive}

    def precious(self) -> set[str]:
        """Marks every folder of data, so that it is found under any name."""
        for folder in self.dir.glob("volumes/*/_data/wukongim/data"):
            (folder / f"mark-{folder.parents[2].name}").touch()
        return self.remains()

    def remains(self) -> set[str]:
        marks = {path.name for path in self.dir.glob("volumes/*/_data/wukongim/data*/mark-*")}
        return marks | {path.read_text() for path in self.work.glob(".env")} | {path.name for path in self.work.glob("backups/auto-*")}

    def assert_closed(self, host: str) -> None:
        eventually(lambda: http(f"http://{host}:5001/livez")[0] == 200, host)
        self.assertIn(http(f"http://{host}:5001/connz")[0], (401, 403), host)
        with contextlib.suppress(ConnectionRefusedError):  # a node that is not ready takes no clients
            self.assertFalse(can_log_in((host, 5100), "eve", "any", may_be_cut_off=True), host)

    def paste(self, block: str) -> None:
        before = self.precious()
        output = self.execute(*paste_command(block, self.dir))
        self.assertLessEqual(before, self.remains(), output)

    def test_a_single_server_stays_closed(self) -> None:
        _, start, *others = blocks("The image")
        no_init, no_run, no_wait = with_each_failure(start)
        for block in no_init, no_run:
            self.paste(block)
            self.assertEqual(self.running(), {})
        shutil.rmtree(self.dir / "volumes")
        self.paste(no_wait)
        self.wait_for(SINGLE)
        token = self.type(others[0]).split()[-1].strip('"')
        self.assertEqual(send(SINGLE, token=token), 200)
        for block in start, *(pasted for each in others + blocks("Commands") for pasted in with_each_failure(each)):
            with self.subTest(block=block):
                self.paste(block)
                self.type("docker start wkim")
                self.wait_for(SINGLE)
                self.assert_closed("127.0.0.1")
                self.assertEqual(stored(SINGLE, token=token), 1)

    def test_no_server_starts_after_a_failed_import(self) -> None:
        unpack_version_2("single", self.work / "wukongim/data")
        for block in with_each_failure(*blocks("Replace the WuKongIM image")):
            self.paste(block)
            self.assertEqual(self.running(), {})

    def test_no_cluster_starts_without_its_secrets(self) -> None:
        self.write_env()
        (self.work / ".env").unlink()
        for block in blocks("Serve real users")[1], *blocks("Move in")[2:], *blocks("Restore"):
            self.paste(block)
            self.assertEqual(self.running(), {})

    def assert_cluster_is_safe(self, token: str) -> None:
        running = self.running()
        for name in running.keys() & NODES:
            self.assert_closed(self.addresses[name])
        if "nginx" in running:
            ask = {"login_uid": "anna", "enforce": False, "channel_id": "team", "channel_type": 2, "limit": 10}
            status, body = http(f"{PROXY}/channel/messagesync", ask, token=token)
            if status == 200:
                self.assertEqual(len(json.loads(body)["messages"]), 1, "the proxy shows an empty cluster")

    def start_again(self) -> None:
        self.type("docker compose stop nginx node1 node2 node3", "rm -r ../volumes; cp -a ../saved ../volumes", "docker compose up -d --wait")

    def test_a_public_cluster_stays_closed(self) -> None:
        token = self.write_env()
        unpack_version_2("cluster", self.work / "old")
        self.type("docker compose up -d --wait")
        eventually(lambda: send(PROXY, token=token) == 200, "a message")
        (self.work / "examples").symlink_to(self.checkout / "examples")  # Some blocks begin in the checkout.
        self.type(*blocks("Back up"), "docker compose stop nginx node1 node2 node3", "cp -a ../volumes ../saved", "docker compose up -d --wait")

        # These belong to a new cluster, so they fail beside this one by themselves.
        untouched = self.running()
        for block in blocks("Serve real users") + blocks("Move in"):
            self.paste(block)
            self.assertEqual(self.running(), untouched, block)
        self.assert_cluster_is_safe(token)

        lose_two = "docker compose stop node2 node3; rm -r ../volumes/*_node[23]/_data/wukongim"
        before = {blocks("Repair")[1]: blocks("Repair")[0], blocks("Recover a lost majority")[0]: lose_two}
        for heading in "Move in", "Back up", "Upgrade", "Replace a node", "Recover a lost majority", "Repair":
            for block in blocks(heading):
                for pasted in with_each_failure(block):
                    with self.subTest(block=pasted):
                        self.type(before.get(block, ""))
                        self.paste(pasted)
                        self.assert_cluster_is_safe(token)
                    if self.running() != untouched:
                        self.start_again()
                        untouched = self.running()


if __name__ == "__main__":
    unittest.main()
