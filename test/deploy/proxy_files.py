"""The proxy files that we ship, and how to run each in front of the nodes.

To add a file, add a row to FILES.  test_proxy_table.py fails until every shipped file has one."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import caddy_site
from example import DEBIAN, NODES, PROXY_TOOLS, proxy_command, proxy_service
from hosts import ROOT, run

SUBNET = "172.29.51"
GATEWAY, CLIENT = f"{SUBNET}.1", f"{SUBNET}.5"  # a proxy on Docker's host comes from the gateway
ADDRESSES = {name: f"{SUBNET}.{number}" for number, name in enumerate(NODES, 11)}

# What gives away the file of nginx, Caddy, HAProxy, Traefik, Apache, Envoy or Kubernetes.
IS_PROXY = re.compile(r"(?m)^[^#\n]*\b(proxy_pass\s|reverse_proxy\s|bind +\S*:\d|loadBalancer:|ProxyPass\s|virtual_hosts:|kind: *(Ingress|HTTPRoute))")

Command = tuple[list[list[Any]], list[Any]]  # the setup and the command of a Host
Launcher = Callable[[Path, Path, tuple[Path, Path]], Command]  # from the file, an empty folder, and a certificate with its key


@dataclass(frozen=True)
class ProxyFile:
    name: str
    path: str
    launch: Launcher
    site: str  # the scheme, and the port of the client API
    prefix: str  # of the client API
    websocket: str  # its port and path
    nodes: int
    back_end: str = ""  # the path at which the app's own back-end is published
    http_api: int = 0  # the port of the HTTP API, if the file spreads its calls over the nodes
    behind_tls: bool = False  # another proxy may have ended TLS
    needs_health_check: bool = False  # uploads and WebSocket handshakes can fail until a health check has noticed a node's absence
    redirects: bool = False  # it cannot send a body twice, so it has the client repeat a refused request
    keeps_connections: bool = False  # to the nodes


def shipped() -> set[str]:
    """The files of the checkout that configure a proxy.  Pages only quote them, and tests have their own.
    wkim-setup adds to the shipped Caddyfile, and make setup-test runs the result."""
    names = run("git", "-C", ROOT, "ls-files", "--cached", "--others", "--exclude-standard", ":!test", ":!*.md",
                ":!server/tools/wkim_setup").splitlines()
    texts = {name: (ROOT / name).read_text(errors="replace") for name in names if (ROOT / name).is_file()}
    return {name for name, text in texts.items() if IS_PROXY.search(text) or "caddyfile" in name.lower()}


def compose(*overrides: str, nginx: Path = DEBIAN) -> Launcher:
    def launch(file: Path, folder: Path, _: tuple[Path, Path]) -> Command:
        service = proxy_service(*overrides)
        assert Path(service["volumes"][0]["source"]) == file, service
        command: Command = proxy_command(service, folder, nginx)
        return command

    return launch


def go_live_upstreams(nodes: int) -> str:
    one, three = re.findall(r"(?ms)^```nginx\n([^`]*^upstream wkim_websocket.*?)^```", (ROOT / "docs/operations/proxies.md").read_text())
    return str(one if nodes == 1 else three)


def site(nginx: Path, upstreams: int = 0) -> Launcher:
    """Runs a file of nginx that is written for the nodes' own machine.  Only its addresses and certificate change."""

    def launch(file: Path, folder: Path, certificate: tuple[Path, Path]) -> Command:
        text = (go_live_upstreams(upstreams) if upstreams else "") + file.read_text()
        text = re.sub(r"(?m)^(pid|error_log) .*", "", text).replace("listen 127.0.0.1:", "listen ")
        text = text.replace("127.0.0.1:", f"{ADDRESSES['node1']}:")
        for number, address in enumerate(ADDRESSES.values(), 1):
            text = text.replace(f"10.0.0.{number}:", f"{address}:")
        for directive, path in zip(("ssl_certificate", "ssl_certificate_key"), certificate, strict=True):
            text = re.sub(rf"{directive} +\S+;", f"{directive} {path};", text)
        if "events {" not in text:
            text = "events {}\nhttp { gzip on;\n" + text + "}\n"  # Debian's main file turns gzip on
        (folder / "site.conf").write_text(text)
        service = {"image": "nginx", "extra_hosts": [], "volumes": [{"source": folder / "site.conf", "target": ""}]}
        command: Command = proxy_command(service, folder, nginx)
        return command

    return launch


def caddy(prefix: Path, nodes: int) -> Launcher:
    def launch(file: Path, folder: Path, certificate: tuple[Path, Path]) -> Command:
        hosts = list(ADDRESSES.values())[:nodes]
        upstreams = {port: [f"{host}:{port}" for host in hosts] for port in (5200, 5400)}
        return [], caddy_site.command(prefix / "bin/caddy", file, folder, ":443", upstreams, certificate)

    return launch


def cluster(name: str, file: str, launch: Launcher, **more: Any) -> ProxyFile:
    return ProxyFile(name, f"examples/cluster/{file}", launch, "http:15400", "", "15200/", 3, http_api=15001, behind_tls=True, **more)


FILES = [
    cluster("haproxy", "haproxy.cfg", compose("compose.haproxy.yaml"), needs_health_check=True),
    cluster("traefik", "traefik.yaml", compose("compose.traefik.yaml"), needs_health_check=True),
]
for version, prefix in ("debian", DEBIAN), ("new", PROXY_TOOLS):
    FILES += [
        cluster(f"nginx-{version}", "nginx.conf", compose(nginx=prefix)),
        ProxyFile(f"go-live-1-{version}", "examples/nginx/app.conf", site(prefix, 1), "https:443", "/im", "443/ws", 1, back_end="/"),
        ProxyFile(f"go-live-3-{version}", "examples/nginx/app.conf", site(prefix, 3), "https:443", "/im", "443/ws", 3, back_end="/"),
        ProxyFile(f"im-{version}", "examples/nginx/im.conf", site(prefix), "https:443", "/im", "443/", 1),
        ProxyFile(f"app-{version}", "examples/app/nginx.conf", site(prefix), "http:8080", "/im", "8080/ws", 1, back_end="/app/"),
    ]
    FILES += [
        ProxyFile(f"caddy-{nodes}-{version}", "examples/caddy/Caddyfile", caddy(prefix, nodes), "https:443", "/im", "443/ws", nodes,
                  needs_health_check=True, redirects=True, keeps_connections=True)
        for nodes in (1, 3)
    ]
