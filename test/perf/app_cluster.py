"""The cluster of the app load: nodes from `wkim-server init`, their proxy, and the data of their users."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from growth import settle
from programs import PORTS, ROOT, Api, Failed, LimitedNode, Node, Program, Wkim, srv
from rows_cold import link_or_copy

sys.path += [str(ROOT / "test" / folder) for folder in ("deploy", "fulltext")]
import caddy_site
from bench import words

PEERS = 40  # a user's direct chats
ACTIVE = 200  # the members of the group that a user opens in every session
GROUP_SIZES = [10] * 9 + [100, ACTIVE]  # of a user's groups
DIRECT_MESSAGES, GROUP_MESSAGES = 10, 20
OVERLAP_S = 31  # for so long, incremental lists repeat a change
CONNECTIONS = 16
SEARCH = "/plugins/wk.plugin.search/usersearch"
T = TypeVar("T")


def payload() -> bytes:
    """About 256 bytes: words for the search index, and random bytes that storage cannot compress."""
    return json.dumps({"type": 1, "content": words(8), "extra": base64.b64encode(os.urandom(105)).decode()}).encode()


def message(sender: str, group: str, **more: object) -> dict[str, object]:
    return {"from_uid": sender, "channel_id": group, "channel_type": 2, "header": {"red_dot": 1},
            "payload": base64.b64encode(payload()).decode(), **more}


def in_parallel(node: Node, items: Iterable[T], work: Callable[[Api, T], object], token: str = "") -> None:
    """Several connections to the HTTP API share the items."""
    every = list(items)

    def part(first: int) -> None:
        api = Api(node.http, token)
        for item in every[first::CONNECTIONS]:
            work(api, item)

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(part, range(CONNECTIONS)))


def post_all(node: Node, path: str, bodies: Iterable[Mapping[str, object]], token: str = "") -> None:
    in_parallel(node, bodies, lambda api, body: api.post(path, body), token)


def registration(uid: str) -> dict[str, object]:
    return {"uid": uid, "device_id": "phone", "provider": "apns", "token": uid.encode().hex().zfill(64)}


def openssl(*arguments: str | pathlib.Path, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


def sign(key: pathlib.Path, uid: str) -> str:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    now = int(time.time())
    parts = {"alg": "RS256", "kid": "app"}, {"sub": uid, "aud": "chat", "iat": now, "exp": now + 86400}
    text = b".".join(encode(json.dumps(part).encode()) for part in parts)
    return (text + b"." + encode(openssl("dgst", "-sha256", "-sign", key, data=text))).decode()


class NodeFromInit(LimitedNode):
    """Reads the file that its own program's `init` has written. The options move it to free ports."""

    def arguments(self, folder: pathlib.Path, options: Mapping[str, Any]) -> list[str]:
        members = [options["cluster.initNodes"]] if "cluster.initNodes" in options else []
        self.config = folder.parent / (f"node{options['cluster.nodeId']}.yaml" if members else "wk.yaml")
        if not self.config.exists():
            subprocess.run([self.program, "init", *(members or ["--set", f"rootDir={folder}"]), "--out", folder.parent], check=True, stdout=subprocess.DEVNULL)
        return ["--config", str(self.config), *super().arguments(folder, options)[2:]]


class Proxy(Node):
    """Caddy with the site that we ship.  A device connects to it as to a node."""

    WS_PATH, API_PREFIX, API_HAS_TLS = "/ws", "/im", True

    def __init__(self, folder: pathlib.Path, nodes: Sequence[Node]) -> None:
        (self.client_api,) = srv.free_ports(1, PORTS)
        self.listeners = {"wss": f"127.0.0.1:{self.client_api}"}
        upstreams = {5200: [node.listeners["ws"] for node in nodes], 5400: [f"127.0.0.1:{node.client_api}" for node in nodes]}
        self.certificate = srv.certificate(folder)
        command = caddy_site.command(pathlib.Path(os.environ.get("CADDY", "caddy")), ROOT / "examples/caddy/Caddyfile", folder,
                                     f":{self.client_api}", upstreams, self.certificate)
        Program.__init__(self, command, folder / "caddy.log")

    def wait(self, seconds: float = 20) -> None:
        context = ssl.create_default_context(cafile=self.certificate[0])
        context.check_hostname = False

        def is_ready() -> bool:
            self.check()
            connection = http.client.HTTPSConnection("127.0.0.1", self.client_api, timeout=seconds, context=context)
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.request("GET", self.API_PREFIX + self.READY)
                return connection.getresponse().status == 200
            return False

        srv.wait_for(is_ready, seconds, "Caddy")


class AppCluster:
    """Writes its data once, and starts each measurement on a copy. The data holds the nodes' ports."""

    def __init__(self, program: pathlib.Path, users: int, nodes: int) -> None:
        self.temporary = tempfile.TemporaryDirectory(prefix="wkim-perf-")
        folder = pathlib.Path(self.temporary.name)
        self.uids = [f"user{i}" for i in range(users)]
        self.groups: dict[str, list[str]] = {}
        for layer, size in enumerate(GROUP_SIZES):
            order = random.Random(layer).sample(self.uids, users)
            self.groups |= {f"group{layer}-{i}": order[i:i + size] for i in range(0, users, size)}
        private = folder / "jwt.key"
        openssl("genrsa", "-out", private, "2048")
        openssl("rsa", "-in", private, "-pubout", "-out", folder / "jwt.pem")
        self.jwts = {uid: sign(private, uid) for uid in self.uids}
        self.server = Wkim(folder, "cluster", nodes, program, NodeFromInit, {
            "clientApi.addr": "", "search.on": "true",
            "clientJwt.keys": f"app:RS256:{folder / 'jwt.pem'}", "clientJwt.audience": "chat"})
        self.nodes = self.server.nodes
        self.commands = [node.command for node in self.nodes]
        self.token = re.findall(r"^managerToken: (\w+)", self.nodes[0].config.read_text(), re.MULTILINE)[0]
        self.fill()
        self.server.stop()
        for node in self.nodes:
            node.folder.rename(node.folder.with_suffix(".aged"))

    def fill(self) -> None:
        """The chats are written in turn, so that each is spread over the table files."""
        node, users = self.nodes[0], len(self.uids)

        def write_to_peers(api: Api, item: tuple[int, int]) -> None:
            direction, user = item
            peers = [self.uids[(user + direction * i) % users] for i in range(1, PEERS // 2 + 1)]
            api.send_batch(self.uids[user], peers, payload())

        post_all(node, "/channel", ({"channel_id": name, "channel_type": 2, "subscribers": members}
                                    for name, members in self.groups.items()), self.token)
        post_all(node, "/push/register", map(registration, self.uids), self.token)
        for turn in range(DIRECT_MESSAGES):
            in_parallel(node, ((1 if turn % 2 else -1, user) for user in range(users)), write_to_peers, self.token)
            post_all(node, "/message/send", (message(random.choice(members), name)
                                             for _ in range(GROUP_MESSAGES // DIRECT_MESSAGES)
                                             for name, members in self.groups.items()), self.token)
        self.written_at = time.monotonic()
        self.wait_for_index()

    def api(self, node: Node) -> Api:
        return Api(node.http, self.token)

    def wait_for_index(self) -> None:
        deadline = time.monotonic() + 600
        while self.api(self.nodes[0]).post(SEARCH, {"uid": self.uids[0], "text": "absent"})["partial"]:
            if time.monotonic() > deadline:
                raise Failed("the search index does not catch up")
            time.sleep(0.5)
        for node in self.nodes:
            settle(node)

    def start(self, settings: Mapping[str, str]) -> None:
        time.sleep(max(0.0, self.written_at + OVERLAP_S - time.monotonic()))
        for node in self.nodes:
            shutil.rmtree(node.folder, ignore_errors=True)
            shutil.copytree(node.folder.with_suffix(".aged"), node.folder, copy_function=link_or_copy)
        os.sync()
        for i, node in enumerate(self.nodes):
            node.command = [*self.commands[i], *(word for item in settings.items() for word in ("--set", "=".join(item)))]
            node.start()
        for node in self.nodes:
            node.wait(120)
        self.wait_for_index()
