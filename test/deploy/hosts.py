"""Runs programs as a container engine would: each with its own address, mounts and process ids."""

import base64
import json
import os
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "api"))
import server as srv

ROOT = srv.ROOT
SERVER = Path(srv.PROGRAM).resolve()
PATH = f"{SERVER.parent}:/usr/sbin:/usr/bin:/sbin:/bin"
CHAT = {"login_uid": "anna", "channel_id": "ben", "channel_type": 1}
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False, **options)
    if done.returncode:
        raise RuntimeError(f"{command[0]} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def eventually(condition, what):
    def check():
        try:
            return condition()
        except (OSError, RuntimeError) as error:
            raise AssertionError(f"timed out waiting for {what}: {error}") from error
    srv.wait_for(check, 60, what)


def http(url, body=None, **headers):
    """Returns the status and the body."""
    request = urllib.request.Request(url, body and json.dumps(body).encode(), headers)
    try:
        response = OPENER.open(request, timeout=20)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


def send(api, **headers):
    message = {"from_uid": "anna", "channel_id": "team", "channel_type": 2, "payload": "aGk="}
    return http(f"{api}/message/send", message, **headers)[0]


def stored(api, **headers):
    """The number of messages that send() has stored."""
    _, body = http(f"{api}/channel/max_message_seq?channel_id=team&channel_type=2", **headers)
    return json.loads(body)["message_seq"]


def ask_upload(api, **headers):
    status, body = http(f"{api}/file/upload", {**CHAT, "size": 5, "content_type": "text/plain"}, **headers)
    assert status == 200, body
    return json.loads(body)


def fetch_file(api, url, data=None, headers=None):
    """Asks the client API of the same node, whichever of its addresses the URL has."""
    own = f"{api.removesuffix(':5001')}:5400/{url.split('/', 3)[3]}"
    with OPENER.open(urllib.request.Request(own, data, headers or {}, method="PUT" if data else "GET"), timeout=20) as response:
        return response.status, response.read().decode()


def attach(api, **headers):
    """Uploads "hello" to a node, sends it in a message, and returns the file's id."""
    eventually(lambda: ask_upload(api, **headers), "the nodes to share their folder")
    target = ask_upload(api, **headers)
    assert fetch_file(api, target["url"], b"hello", target["headers"])[0] == 200
    payload = base64.b64encode(json.dumps({"type": 8, "url": target["file_id"]}).encode()).decode()
    assert http(f"{api}/message/send", {"from_uid": "anna", "channel_id": "ben", "channel_type": 1, "payload": payload}, **headers)[0] == 200
    return target["file_id"]


def download(api, file, **headers):
    status, body = http(f"{api}/file/links", {**CHAT, "file_ids": [file]}, **headers)
    assert status == 200, body
    return fetch_file(api, json.loads(body)["links"][0]["url"])


def can_log_in(address, uid, token, may_be_cut_off=False):
    """A node that is cut off closes the connection without an answer. Any other must answer."""
    request = {"id": "1", "method": "connect", "params": {"uid": uid, "token": token, "deviceFlag": 1}}
    with socket.create_connection(address, timeout=20) as connection:
        connection.sendall(json.dumps(request).encode())
        answer = connection.recv(4096)
        if not answer and may_be_cut_off:
            return False
        return json.loads(answer).get("result", {}).get("reasonCode") == 1


def isolated(setup, command, env, namespaces=()):
    """The command line that runs `setup` in new namespaces, then `command` as their process 1."""
    lines = [*setup, ["exec", "env", "-i", *(f"{key}={value}" for key, value in env.items()), *command]]
    script = "\n".join(shlex.join(map(str, line)) for line in lines)
    return ["unshare", "--mount", "--pid", "--kill-child", *namespaces, "sh", "-ec", script]


def beside(pid):
    """The command prefix that enters the namespaces of a process."""
    return ["nsenter", "-t", str(pid), "--net", "--mount", "--pid", "--root", "--wd"]


class Host:
    """Runs the `setup` commands in new namespaces, then `command` as their process 1."""

    def __init__(self, log, setup, command, env, namespaces=()):
        self.log = log
        with log.open("w") as output:
            self.process = subprocess.Popen(
                isolated(setup, command, env, namespaces),
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
            )

    @property
    def pid(self):
        return Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().strip()

    def execute(self, *command, env=None):
        return run(*beside(self.pid), *command, env=env)

    def stop(self, how=signal.SIGTERM):
        if self.process.poll() is None and (pid := self.pid):
            os.kill(int(pid), how)
        self.process.stdin.close()
        return self.process.wait(60)


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class HostsTest(unittest.TestCase):
    def setUp(self):
        self.assertEqual(run("ip", "route", "show", "default"), "", "run this test inside test/network.sh")
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-deploy-")))
        self.logs = ROOT / "build/test/deploy" / self.id().rsplit(".", 1)[1]
        self.logs.mkdir(parents=True, exist_ok=True)

    def assert_tokens_required(self, api, clients, manager_token):
        user = {"uid": "anna", "token": "secret", "device_flag": 1, "device_level": 1}
        self.assertEqual(http(f"{api}/user/token", user)[0], 401)
        self.assertEqual(http(f"{api}/user/token", user, token=manager_token)[0], 200)
        self.assertTrue(can_log_in(clients, "anna", "secret"))
        self.assertFalse(can_log_in(clients, "anna", "wrong"))
        self.assertFalse(can_log_in(clients, "eve___vstr", "any"))

    def launch(self, name, *arguments):
        host = Host(self.logs / f"{name}.log", *arguments)
        self.addCleanup(host.stop, signal.SIGKILL)
        return host

    def create_network(self, own_address):
        self.own_address = own_address
        run("ip", "link", "add", "hosts", "address", "02:00:00:00:01:00", "up", "type", "bridge")
        self.addCleanup(run, "ip", "link", "delete", "hosts")
        run("ip", "address", "add", f"{own_address}/24", "dev", "hosts")

    def set_names(self, addresses):
        """Sets the host names that all hosts, also running ones, can resolve."""
        self.addresses = addresses
        entries = "".join(f"{address} {name}\n" for name, address in addresses.items())
        (self.dir / "hosts").write_text("::1 localhost\n127.0.0.1 localhost\n" + entries)

    def start_host(self, name, command, env=None, setup=()):
        """The host at the test's own address shares its network, so its ports are also on loopback."""
        address = self.addresses[name]
        env = {"PATH": PATH, **(env or {})}
        setup = [["mount", "--bind", self.dir / "hosts", "/etc/hosts"], *setup]
        if address == self.own_address:
            return self.launch(name, setup, command, env)
        mac = f"02:00:00:00:00:{int(address.rsplit('.', 1)[1]):02x}"
        network = [
            ["read", "connected"],
            ["ip", "link", "set", "lo", "up"],
            ["ip", "link", "set", "eth0", "address", mac, "up"],
            ["ip", "address", "add", f"{address}/24", "dev", "eth0"],
        ]
        host = self.launch(name, network + setup, command, env, ["--net", "--mount-proc"])
        eventually(lambda: host.pid, f"the namespaces of {name}")
        run(*f"ip link add v{host.pid} master hosts up type veth peer eth0 netns {host.pid}".split())
        host.process.stdin.write(b"\n")
        host.process.stdin.flush()
        return host
