"""The command line. Its values end up in configuration files, so each is checked strictly."""

from __future__ import annotations

import argparse
import ipaddress
import os
import re
from pathlib import Path
from urllib.parse import urlsplit

USAGE = """%(prog)s NAME --origin URL --backups DIR [--alerts FILE] [--backend ADDRESS] [--no-proxy]
       %(prog)s rotate-key
       %(prog)s retire old-key|NAME|URL...
       %(prog)s restore DIR [--alone] [--rehearsal]
       %(prog)s grow ADDRESS... [--files DIR]
       %(prog)s join FILE [--replace]
       %(prog)s save-settings"""
OLD_KEY = "old-key"
LABEL = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"


def dns_name(text: str) -> str:
    name = text.lower().removesuffix(".")
    if len(name) > 253 or not re.fullmatch(rf"({LABEL}\.)+(?![0-9]+$){LABEL}", name):
        raise argparse.ArgumentTypeError(f"{text!r} is neither a command nor a DNS name such as chat.example.com")
    return name


def origin(text: str) -> str:
    """Returns the origin as a browser sends it."""
    url = text.lower().removesuffix("/")
    if not re.fullmatch(r"[a-z][a-z0-9+.-]*://([a-z0-9_.-]+|\[[0-9a-f:]+\])(:[0-9]{1,5})?", url):
        raise argparse.ArgumentTypeError(f"{text!r} is no origin such as https://app.example.com, which has no path")
    return url.removesuffix({"https": ":443", "http": ":80"}.get(urlsplit(url).scheme, ""))


def retired(text: str) -> str:
    if text == OLD_KEY:
        return text
    return origin(text) if "://" in text else dns_name(text)


def folder(text: str) -> Path:
    path = os.path.abspath(text)
    if not text or not re.fullmatch(r"[\w/.+@:=-]+", path):
        raise argparse.ArgumentTypeError(f"{text!r} must be a path of letters, digits and the signs /._+@:=-")
    return Path(path)


def private_address(text: str) -> str:
    try:
        address = ipaddress.IPv4Address(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is no IPv4 address") from None
    if address.is_global or address.is_loopback or address.is_unspecified or address.is_multicast:
        raise argparse.ArgumentTypeError(f"{text} is not the address of a machine in a private network")
    return text


def network(text: str) -> str:
    try:
        return str(ipaddress.ip_network(text if "%" not in text else ""))
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text!r} is neither an IP address nor a network such as 203.0.113.0/24") from None


def parse(words: list[str], description: str) -> argparse.Namespace:
    first = next((word for word in words if word != "--dry-run"), "")
    command = first if first in ("rotate-key", "retire", "restore", "grow", "join", "save-settings", "nightly") else ""
    if command:
        words.remove(command)
        parser = argparse.ArgumentParser(prog=f"wkim-setup {command}")
    else:
        parser = argparse.ArgumentParser(prog="wkim-setup", usage=USAGE, description=description,
                                         epilog="A later run keeps what you leave out. Each command has its own --help.")
    parser.allow_abbrev = False
    parser.set_defaults(command=command)
    add = parser.add_argument
    if command == "save-settings":
        parser.description = "Saves the settings and secrets on the backup volume, as each nightly backup does."
        return parser.parse_args(words)
    if command == "nightly":
        parser.description = "Makes the night's backup, unless another machine of the cluster has. The timer runs this."
        return parser.parse_args(words)
    if command == "rotate-key":
        parser.description = f"Replaces app.key. The old key stays valid until `wkim-setup retire {OLD_KEY}`."
    elif command == "retire":
        add("retired", type=retired, nargs="+", metavar=f"{OLD_KEY}|NAME|URL",
            help="the key from before `rotate-key`, a former name, or the origin of an app")
    elif command == "restore":
        add("source", type=folder, metavar="DIR", help="the backup volume, or one backup on it in place of the newest")
        add("--alone", action="store_true", help="the cluster's other nodes are lost too: come back as a single node")
        add("--rehearsal", action="store_true", help="make a private trial copy, which is safe while the server runs elsewhere")
    elif command == "grow":
        add("addresses", type=private_address, nargs="*", metavar="ADDRESS",
            help="the private addresses of all nodes, with this one; none: only renew the certificates")
        add("--files", type=folder, metavar="DIR", help="a folder that all machines share, for the attachments")
    elif command == "join":
        add("file", type=Path, metavar="FILE", help="the file that wkim-setup wrote on another machine")
        add("--replace", action="store_true", help="give up a change of this machine that the file lacks")
    else:
        add("name", type=dns_name, nargs="?", metavar="NAME", help="the DNS name that leads to this machine")
        add("--origin", type=origin, action="append", metavar="URL", help="add the origin of an app; may be repeated")
        add("--backups", type=folder, metavar="DIR", help="a volume that outlasts this machine")
        add("--alerts", type=Path, metavar="FILE", help="add Prometheus, and Alertmanager with this configuration")
        add("--backend", type=network, action="append", default=[], metavar="ADDRESS",
            help="let this address or network call the HTTP API at https://NAME/api; may be repeated")
        add("--remove-backend", type=network, action="append", default=[], metavar="ADDRESS", help="take that permission back")
        add("--no-proxy", action="store_true", help="leave TLS and the proxy to you")
    add("--dry-run", action="store_true", help="check, print the plan, and change nothing")
    return parser.parse_args(words)
