"""The site for Debian's Caddy, which gets and renews the certificate by itself."""

from __future__ import annotations

import re
from pathlib import Path

from . import checks, system
from .bundle import File
from .config import CLIENT_API_PORT, WEBSOCKET_PORT
from .plan import Plan

SERVICE = "caddy.service"
FOLDER = Path("/etc/caddy")
MAIN = FOLDER / "Caddyfile"
SITE = FOLDER / "wkim.caddy"
IMPORT = f"import {SITE}"


def site(template: str, name: str, hosts: list[str]) -> str:
    for port in WEBSOCKET_PORT, CLIENT_API_PORT:
        template = template.replace(f"127.0.0.1:{port}", " ".join(f"{host}:{port}" for host in hosts))
    return template.replace("chat.example.com", name)


def plan_proxy(plan: Plan) -> None:
    checks.ports_are_free([80, 443], SERVICE, ", or give --no-proxy to use a proxy of your own")
    text = site((plan.layout.share / "Caddyfile").read_text(), plan.state.name, plan.state.hosts)
    plan.file(SITE, File(text.encode(), 0o644), SERVICE)
    # The site has a file of its own, so that the main file is free for the operator's other sites.
    present = (system.read(MAIN) or b"").decode(errors="replace")
    if re.search(rf"(?m)^\s*import\s+({FOLDER}/)?{re.escape(SITE.name)}\s*$", present):
        plan.planned.add(MAIN)
    else:
        main = plan.brought.files.get(MAIN) or File(f"{IMPORT}\n\n# Add your other sites below.\n".encode(), 0o644)
        plan.file(MAIN, main, SERVICE, f"Add the line `{IMPORT}` to it, or give --no-proxy")
    plan.service(SERVICE, "reload-or-restart")
