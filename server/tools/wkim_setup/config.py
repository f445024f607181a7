"""The keys of wk.yaml that wkim-setup sets. It changes their values alone, so the rest of the file is the operator's.

Only the server reads YAML. Its `describe-config` gives each key's value and place, and shows whether an edit has done
what was intended and nothing else.
"""

from __future__ import annotations

import json
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import system
from .layout import ROOT_DIR, Layout
from .plan import digest
from .state import LOCAL_API, State

TCP_PORT, WEBSOCKET_PORT, API_PORT, MANAGER_PORT, CLIENT_API_PORT, CLUSTER_PORT = 5100, 5200, 5001, 5300, 5400, 11110
OWN_PROXY = "127.0.0.1:443"


def wanted_keys(layout: Layout, state: State) -> dict[str, Any]:
    host = state.address or "127.0.0.1"
    keys: dict[str, Any] = {
        "rootDir": str(ROOT_DIR),
        "addr": f"tcp://127.0.0.1:{TCP_PORT}",
        "wsAddr": f"ws://{host}:{WEBSOCKET_PORT}",
        "httpAddr": f"{host}:{API_PORT}" if state.backends else LOCAL_API,
        "clientApi.addr": f"{host}:{CLIENT_API_PORT}",
        "clientApi.onSockets": "true",
        "storage.requireDataDir": "true",
        "manager.addr": f"{host}:{MANAGER_PORT}",
        "proxyProtocol.trusted": state.hosts,
        "cluster.nodeId": state.nodes.get(host, 1),
        # Both keys have one id, so the back-end's tokens keep their `kid`.
        "clientJwt.keys": [f"app:HS256:{path}" for path in (layout.app_key, *([layout.old_key] if state.has_old_key else []))],
        "clientJwt.audience": "chat",
        "clientApi.origins": state.origins,
        "external.wssAddr": f"wss://{state.name}/ws",
        "files.publicUrl": f"https://{state.name}/im",
        "files.dir": state.shared_folder or "files",
    }
    if state.rehearsal:  # The name leads to the original.
        del keys["external.wssAddr"], keys["files.publicUrl"]
    elif state.proxy or state.watched:
        keys["external.watchUrl"] = f"https://{state.name}/im"
        if state.proxy or "proxy" in state.watched:
            keys["external.proxyAddr"] = OWN_PROXY
    if state.nodes:
        keys.update({
            "cluster.addr": f"tcp://{host}:{CLUSTER_PORT}",
            "cluster.serverAddr": f"{host}:{CLUSTER_PORT}",
            "cluster.joinToken": state.join_token,
            # Only Caddy's site has these, so the nodes could not otherwise see that a machine has missed their change.
            "cluster.revision": digest(json.dumps([state.names, state.backends]).encode())[:16],
            "cluster.tls.caFile": str(layout.authority),
            "cluster.tls.certFile": str(layout.certificate),
            "cluster.tls.keyFile": str(layout.certificate),
        })
    if state.is_cluster:
        keys["cluster.seed"] = state.peers
    return keys


def items(value: object) -> list[str]:
    """A value as a list of texts, which is empty if there is no value."""
    if isinstance(value, list):
        return [str(item) for item in value]
    return [] if value in (None, "") else [str(value)]


@dataclass
class Setting:
    """A key that the file names. wkim_config_describe in wkim/service.h explains the fields."""

    value: str | list[str] | None
    type: str
    equal: bool
    place: list[list[int]]


class Config:
    def __init__(self, layout: Layout, content: bytes) -> None:
        self.layout = layout
        self.described: dict[str, Setting] | None = None
        try:
            self.text = content.decode("utf-8-sig")
        except UnicodeDecodeError as error:
            raise system.Failure(f"{layout.config} is not UTF-8: {error}") from None

    def encode(self) -> bytes:
        return self.text.encode()

    def ask_server(self, *words: str) -> str:
        with tempfile.NamedTemporaryFile(prefix="wkim-setup-", suffix=".yaml") as draft:
            draft.write(self.encode())
            draft.flush()
            result = system.attempt(self.layout.server, *words, "-c", draft.name)
        if result.returncode != 0:
            cause = result.stdout.replace(draft.name, str(self.layout.config))
            raise system.Failure(f"the server would refuse {self.layout.config}\n{cause}".rstrip())
        return result.stdout

    @property
    def settings(self) -> dict[str, Setting]:
        if self.described is None:
            self.described = {key: Setting(**fields) for key, fields in json.loads(self.ask_server("describe-config")).items()}
        return self.described

    @property
    def values(self) -> dict[str, str | list[str]]:
        return {key: setting.value for key, setting in self.settings.items() if setting.value is not None}

    def get(self, key: str) -> str:
        """The value that the file gives to a key. A default is not one."""
        return " ".join(items(self.values.get(key)))

    def text_with(self, key: str, value: object) -> str:
        """JSON is valid wherever YAML has a value."""
        written = ": " + json.dumps(value, ensure_ascii=False)
        lines = self.text.splitlines(keepends=True)
        if key not in self.settings:
            newline = "\r\n" if "\r\n" in self.text else "\n"
            return "".join([self.text, newline if lines and not lines[-1].endswith("\n") else "", key, written, newline])
        start, name_end, end = (sum(map(len, lines[:line])) + column for line, column in self.settings[key].place)
        end = len(self.text[:end].rstrip())  # The place of a folded value includes its line breaks.
        first_line = self.settings[key].place[0][0]
        above = "".join(lines[:first_line])
        rest, _, below = self.text[end:].partition("\n")
        if end < name_end:  # The place of an alias is that of its anchor.
            return self.text
        if value is None and not self.text[len(above) : start].strip() and rest.strip()[:1] in ("", "#"):
            return above + below
        return self.text[:name_end] + written + self.text[end:]

    def set(self, key: str, value: object) -> None:
        """None removes the key."""
        if value is None and key not in self.settings:
            return
        edited = Config(self.layout, self.text_with(key, value).encode())
        advice = f"cannot set {key} in {self.layout.config}. Write that key once, on a line of its own and without an anchor or alias"
        try:
            others = dict(edited.values)
        except system.Failure as error:
            raise system.Failure(f"{advice}\n{error}") from None
        if items(others.pop(key, None)) != items(value) or others != {name: old for name, old in self.values.items() if name != key}:
            raise system.Failure(advice)
        self.text, self.described = edited.text, edited.described

    @property
    def root_dir(self) -> Path:
        return Path(self.get("rootDir") or ROOT_DIR)

    def api_token(self) -> str:
        """The managerToken, or else the token that the node has generated."""
        generated = self.root_dir / "manager.token"
        return self.get("managerToken") or (generated.read_text("utf-8-sig").strip() if generated.exists() else "")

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
        # Planning changes nothing, so init must not create the data folder.
        system.run(layout.server, "init", "--out", folder, *options, "--set", "storage.requireDataDir=false")
        result = Config(layout, Path(folder, "wk.yaml").read_bytes())
    result.set("storage.requireDataDir", "true")
    return result
