"""The keys of wk.yaml that wkim-setup sets. It changes their lines alone, so the rest of the file is the operator's.

Only the server reads YAML. The values come from its `check-config -v`, and `check` asks it whether the result of a
change is valid and means what was intended.
"""

from __future__ import annotations

import json
import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from . import system
from .layout import ROOT_DIR, Layout
from .state import State

TCP_PORT, WEBSOCKET_PORT, API_PORT, MANAGER_PORT, CLIENT_API_PORT, CLUSTER_PORT = 5100, 5200, 5001, 5300, 5400, 11110
LOCAL_API = f"127.0.0.1:{API_PORT}"
ENTRY = re.compile(r"( *)([\w.]+):(?=\s|$)(.*)")
# A line of `check-config -v` for a key that the file sets, and what it has in place of a secret.
SHOWN = re.compile(r"([\w.]+): ((?:(?!  # ).)*)(?:  # no effect)?")
MASK = "******"
PLAIN_SECRET = re.compile(r"""\s*(?:"([^"\\]*)"|'([^']*)'|([^\s"'*&!>|]\S*))(?:\s+#.*)?\s*""")


def wanted_keys(layout: Layout, state: State) -> dict[str, Any]:
    host = state.address or "127.0.0.1"
    keys: dict[str, Any] = {
        "rootDir": str(ROOT_DIR),
        "addr": f"tcp://127.0.0.1:{TCP_PORT}",
        "wsAddr": f"ws://{host}:{WEBSOCKET_PORT}",
        "httpAddr": f"{host}:{API_PORT}" if state.backends else LOCAL_API,
        "clientApi.addr": f"{host}:{CLIENT_API_PORT}",
        "manager.addr": f"{host}:{MANAGER_PORT}",
        "proxyProtocol.trusted": state.hosts,
        "cluster.nodeId": state.nodes.get(host, 1),
        "clientJwt.keys": [f"app:HS256:{layout.app_key}"],
        "clientJwt.audience": "chat",
        "clientApi.origins": state.origins,
        "external.wssAddr": f"wss://{state.name}/ws",
        "files.publicUrl": f"https://{state.name}/im",
        "files.dir": state.shared_folder or "files",
    }
    if state.rehearsal:  # The name leads to the original.
        del keys["external.wssAddr"], keys["files.publicUrl"]
    if state.nodes:
        keys.update({
            "cluster.addr": f"tcp://{host}:{CLUSTER_PORT}",
            "cluster.serverAddr": f"{host}:{CLUSTER_PORT}",
            "cluster.joinToken": state.join_token,
            "cluster.tls.caFile": str(layout.authority),
            "cluster.tls.certFile": str(layout.certificate),
            "cluster.tls.keyFile": str(layout.certificate),
        })
    if state.is_cluster:
        keys["cluster.seed"] = state.peers
    return keys


def items(value: object) -> list[str]:
    """A value as a list of words, so that it compares equal however it is written."""
    return [] if value is None else [word for word in re.findall(r"""[^\s"',\[\]]+""", str(value)) if word != "-"]


class Config:
    def __init__(self, layout: Layout, content: bytes) -> None:
        self.layout = layout
        self.values: dict[str, str] | None = None
        try:
            self.lines = content.decode("utf-8-sig").splitlines()
        except UnicodeDecodeError as error:
            raise system.Failure(f"{layout.config} is not UTF-8: {error}") from None

    def encode(self) -> bytes:
        return "".join(line + "\n" for line in self.lines).encode()

    def ask_server(self, *options: str) -> subprocess.CompletedProcess[str]:
        with tempfile.NamedTemporaryFile(prefix="wkim-setup-", suffix=".yaml") as draft:
            draft.write(self.encode())
            draft.flush()
            return system.attempt(self.layout.server, "check-config", "-c", draft.name, *options)

    def refusal(self, result: subprocess.CompletedProcess[str]) -> system.Failure:
        return system.Failure(f"the server would refuse {self.layout.config}\n{result.stdout}".rstrip())

    def read_values(self) -> dict[str, str]:
        """The server also shows the values of a file that it refuses, as it does until the files of the keys are written."""
        result = self.ask_server("-v")
        shown = (SHOWN.fullmatch(line) for line in result.stdout.split("\n"))
        values = {row[1]: row[2] for row in shown if row and row[1] not in ("config", "warning", "info")}
        if result.returncode != 0 and not values:
            raise self.refusal(self.ask_server())
        return values

    def find(self, key: str) -> tuple[range, re.Match[str]] | None:
        """The lines of a key, which may be dotted or stand in sections. The last one wins, as in the server."""
        sections: list[tuple[int, str]] = []
        found = None
        for number, line in enumerate(self.lines):
            if entry := ENTRY.match(line):
                depth = len(entry[1])
                sections = [section for section in sections if section[0] < depth] + [(depth, entry[2])]
                if ".".join(name for _, name in sections).lower() == key.lower():
                    end = number + 1
                    while end < len(self.lines) and re.match(rf" {{{depth}}}( +[^ #]|- )", self.lines[end]):
                        end += 1
                    found = range(number, end), entry
        return found

    def get(self, key: str) -> str:
        """The value that the file gives to a key. A default is not one."""
        if self.values is None:
            self.values = self.read_values()
        value = self.values.get(key, "")
        return self.secret(key) if value == MASK else value

    def secret(self, key: str) -> str:
        """The server shows no secret, so that has to stand plainly in its own line."""
        found = self.find(key)
        plain = found and PLAIN_SECRET.fullmatch("\n".join([found[1][3], *self.lines[found[0].start + 1 : found[0].stop]]))
        if not plain:
            raise system.Failure(f"cannot read {key} in {self.layout.config}. Write that key and its value on a line of their own")
        return "".join(plain.groups(""))

    def set(self, key: str, value: object) -> None:
        """None removes the key."""
        place, name = range(len(self.lines), len(self.lines)), key
        if found := self.find(key):
            place, name = found[0], found[1][1] + found[1][2]
        self.lines[place.start : place.stop] = [] if value is None else [f"{name}: {json.dumps(value, ensure_ascii=False)}"]
        self.values = None

    @property
    def root_dir(self) -> Path:
        return Path(self.get("rootDir") or ROOT_DIR)

    @property
    def data_dir(self) -> Path:
        return Path(self.get("dataDir") or self.root_dir / "data")

    @property
    def files_dir(self) -> Path | None:
        """The folder of the attachments, unless they are in a bucket or are off."""
        if self.get("files.s3.publicUrl") or not self.get("files.dir"):
            return None
        return self.root_dir / self.get("files.dir")


def from_init(layout: Layout, keys: dict[str, Any]) -> Config:
    with tempfile.TemporaryDirectory(prefix="wkim-setup-") as folder:
        options = [word for key, value in keys.items() for word in ("--set", f"{key}={','.join(items(value))}")]
        system.run(layout.server, "init", "--out", folder, *options)
        return Config(layout, Path(folder, "wk.yaml").read_bytes())


def check(config: Config, changed: dict[str, Any], strict: bool) -> None:
    result = config.ask_server(*(["--strict-config"] if strict else []))
    if result.returncode != 0:
        raise config.refusal(result)
    for key, value in changed.items():
        if items(config.get(key)) != items(value):
            raise system.Failure(f"cannot set {key} in {config.layout.config}. Write that key on a line of its own")
