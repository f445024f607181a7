"""Converts wukongim.toml into wk.yaml.

Every value is removed from the old settings when it is carried. Whatever remains at the end is
either known to be harmless (keys.py) or gets a warning, so no key, and no field of a listener, node
or account, can be dropped silently."""

from __future__ import annotations

import ipaddress
import json
import posixpath
import re
import tomllib
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .keys import HARMLESS, MEANINGFUL
from .report import Report

Table = dict[str, Any]

# The forms of v3_keys.def that change one value. The others are lists of tables, and have a method of Settings.
FORMS: dict[str, Callable[[Any], Any]] = {
    "PLAIN": lambda value: value,
    "LIST": lambda value: value,
    "TCP_URL": "tcp://{}".format,
    "MEGABYTES": "{}MB".format,
    "DAYS": "{}d".format,
    "INVERTED": lambda value: not value if isinstance(value, bool) else value,  # check-config names a wrong type
}
LISTENERS = {"tcp": ("addr", "tcp", 5100), "websocket": ("wsAddr", "ws", 5200)}
ZEROS: tuple[object, ...] = ("", "0", "0s", 0, [])  # Version 3 takes these for "the default".
PROXIES = "proxy_protocol_trusted_cidrs"


def key_table() -> dict[str, tuple[str, str]]:
    """Our key and the form of the value, by version 3's key."""
    text = Path(__file__).with_name("v3_keys.def").read_text(encoding="utf-8")
    rows = re.findall(r'^WK_V3_KEY\("([^"]+)",\s*"\w+",\s*"([^"]+)",\s*(\w+)\)', text, re.MULTILINE)
    return {name: (ours, form) for name, ours, form in rows}


def flatten(table: Table, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from flatten(value, f"{prefix}{key}.")
        else:
            yield prefix + key, value


def yaml_lines(settings: Table, indent: str = "") -> Iterator[str]:
    sections: dict[str, Table] = defaultdict(dict)
    for key, value in settings.items():
        section, _, rest = key.partition(".")
        if rest:
            sections[section][rest] = value
        else:
            yield f"{indent}{key}: {json.dumps(value, ensure_ascii=False)}\n"
    for section, inner in sections.items():
        yield f"{indent}{section}:\n"
        yield from yaml_lines(inner, indent + "  ")


def is_loopback(address: str) -> bool:
    host = address.rpartition(":")[0].strip("[]")
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def print_keys(heading: str, names: list[str]) -> None:
    sections: dict[str, list[str]] = defaultdict(list)
    for name in names:
        section, dot, rest = name.partition(".")
        sections[section if dot else ""].append(rest if dot else name)
    for section, keys in sections.items():
        print(f"{heading}:" + (f" [{section}]" if section else ""), ", ".join(keys))


class Settings:
    def __init__(self, old: Table, report: Report) -> None:
        self.old, self.report = old, report
        self.new: Table = {
            "mode": "release",
            "compat": ["wukongim3", "easySdk"],
            "httpAddr": "127.0.0.1:5001",
            "manager.on": bool(old.get("manager.listen_addr")),
        }
        self.empty: list[str] = []  # keys that we have, but whose value means "the default" in version 3
        self.notes: list[str] = []

    def leave(self, name: str, entry: Table) -> None:
        """Puts what remains of one entry of a list back among the old settings."""
        self.old.update(flatten(entry, name + "."))

    def values(self, keys: dict[str, tuple[str, str]]) -> None:
        if not self.old.get("api.listen_addr"):
            self.notes.append("The file has no api.listen_addr. The HTTP API listens on 127.0.0.1:5001.")
        for name, (ours, form) in keys.items():
            if name in self.old and form in FORMS:
                value = self.old.pop(name)
                if value is False or value not in ZEROS:
                    self.new[ours] = FORMS[form](value)
                else:
                    self.empty.append(name)
        if self.new.pop("auth.on", True) is not True:
            self.report.warn("manager.auth_on is false", "the console always needs an account of auth.users")

    def doors(self) -> None:
        """What version 3 left open stays closed until the operator opens it."""
        if self.new.get("tokenAuthOn") is False:
            del self.new["tokenAuthOn"]
            self.report.warn(
                "gateway.token_auth_on is false, but clients now need a token",
                "give each user one with /user/token, or set tokenAuthOn: false to let anybody sign in as anybody",
            )
        if not is_loopback(self.new["httpAddr"]):
            self.report.warn(
                f"other machines could use the HTTP API at {self.new['httpAddr']}, but now need a token",
                "set a managerToken and send it from your back-end, or set httpOpen: true to let anybody read and change everything",
            )
        else:
            self.notes.append(
                "WuKongIM's back-ends send no token, so they get 401. Set a managerToken and send it in the header token, "
                "or set httpOpen: true to let whoever reaches the HTTP API read and change everything."
            )

    def retention(self) -> None:
        """Version 3 only hides old messages unless it is told to delete them, and we always delete."""
        deletes = self.old.pop("channel.message_retention_physical_gc_enable", False) is True
        if "retention.maxAge" not in self.new:
            return
        self.new["retention.maxAge"] = re.sub(r"^(?=\d+m$)", "0h", self.new["retention.maxAge"])  # or it could mean months
        if deletes:
            self.new["retention.on"] = True
        else:
            self.report.warn(
                "channel.message_retention_max_age only hid old messages, but retention.maxAge deletes them",
                "the node starts once you set retention.on: true, or remove retention.maxAge, which shows them again",
            )

    def plugins(self, beside: Path) -> None:
        """Plugins are on by default, so only their folder tells whether there are any."""
        named = self.old.pop("plugin.dir", "")
        folder = beside / (named or Path(self.new.get("rootDir", ""), "plugins"))
        may_have_some = any(folder.glob("*.wkp")) if folder.is_dir() else bool(named)
        if self.old.pop("plugin.enable", True) is not False and may_have_some:
            self.report.warn(f"plugin.dir: the plugins in {folder} are left out", "install and configure them again on each node")

    def rest(self) -> list[str]:
        """Warns of what remains and matters. Returns the harmless keys."""
        harmless = []
        for name, value in self.old.items():
            neutral, advice = MEANINGFUL.get(name, ((), "it is no setting of WuKongIM 3.4.6, so check what it did"))
            if name in HARMLESS or value in neutral:
                harmless.append(name)
            else:
                self.report.warn(f"{name} is left out", advice)
        return harmless

    def root_dir(self) -> None:
        """The data directory is often a mount point, and a container loses whatever lies beside it."""
        if "rootDir" in self.new:
            self.new["rootDir"] = posixpath.join(self.new["rootDir"], "wkim")
        else:
            self.notes.append("The file has no node.data_dir. Set rootDir to a new directory in your data volume.")

    def listeners(self) -> None:
        listeners = self.old.pop("gateway.listeners", None)
        if listeners is None:
            return
        unused, trusted = dict(LISTENERS), []
        for listener in listeners:
            network, address = listener.pop("network"), listener.pop("address")
            if network not in unused or listener.get("protocol") == "mqtt":
                self.report.warn(f"listener {address} is left out", "a node has one for TCP and one for WebSocket")
                continue
            key, scheme, _ = unused.pop(network)
            self.new[key] = f"{scheme}://{address}"
            trusted.append(listener.pop(PROXIES, []))
            self.leave("gateway.listeners", listener)
        for network, (key, scheme, port) in unused.items():
            self.new[key] = f"{scheme}://127.0.0.1:{port}"
            self.notes.append(f"The file has no {network} listener. It cannot be off, so {key} is {self.new[key]}.")
        if any(trusted):
            self.new["proxyProtocol.trusted"] = list(dict.fromkeys(cidr for cidrs in trusted for cidr in cidrs))
            if any(set(cidrs) != set(trusted[0]) for cidrs in trusted):
                self.report.warn(f"the listeners differ in {PROXIES}", "proxyProtocol.trusted applies to all of them")

    def accounts(self) -> None:
        accounts = self.new["auth.users"] = []
        for user in self.old.pop("manager.users", []):
            name = user.pop("username")
            account = f"{name}:{user.pop('password')}"
            if account.count(":") == 1 and {"resource": "*", "actions": ["*"]} in user.pop("permissions", []):
                accounts.append(account + ":*")
                self.leave("manager.users", user)
            else:
                self.report.warn(f"add {name} to auth.users by hand", "it has limited permissions or a colon")

    def cluster(self) -> None:
        """The node with the lowest id takes the import, and the others join it."""
        if len(self.old.get("cluster.nodes", [])) < 2:
            return
        addresses = {}
        for node in self.old.pop("cluster.nodes"):
            node_id = node.pop("id")
            addresses[node_id] = node.pop("addr")
            self.leave("cluster.nodes", node)
        own, first = self.new.get("cluster.nodeId"), min(addresses)
        if own not in addresses:
            raise ValueError("node.id must be in the file, and be one of cluster.nodes")
        self.new.setdefault("cluster.serverAddr", addresses[own])
        if own != first:
            self.new["cluster.seed"] = [addresses[first]]
        if "cluster.joinToken" not in self.new:
            self.report.warn("set cluster.joinToken", "all nodes need the same secret")
        self.notes.append(f"Import on node {first} and start it first. The others start empty and join it.")


def convert(source: Path, out: Path, report: Report) -> None:
    keys = key_table()
    try:
        old = dict(flatten(tomllib.loads(source.read_text(encoding="utf-8-sig"))))
    except UnicodeDecodeError as error:
        raise ValueError(f"{source} is not UTF-8: {error}") from None
    if not old.keys() & keys.keys():
        raise ValueError(f"{source} has no settings of WuKongIM 3")
    settings = Settings(old, report)
    settings.values(keys)
    settings.doors()
    settings.retention()
    settings.plugins(source.parent)
    settings.root_dir()
    settings.listeners()
    settings.accounts()
    settings.cluster()
    text = "".join(yaml_lines(settings.new))
    with out.open("x", encoding="utf-8") as file:
        file.write(text)
    print_keys("not needed", settings.rest())
    print_keys("empty or 0, so libwkim's default applies", settings.empty)
    print(*settings.notes, f"Wrote {out}. Next: wkim-server check-config -c {out}", sep="\n")
