"""Runs examples/caddy/Caddyfile for a test or a benchmark.  Only its name, its upstreams and its certificate change.

Caddy gets no admin endpoint, asks no certificate authority, installs no trust, and writes only below the given folder."""

import re
from pathlib import Path

MAIN = """{
    admin off
    auto_https off
    skip_install_trust
    default_sni localhost
}
import site.caddy
"""


def command(program: Path, file: Path, folder: Path, address: str, upstreams: dict[int, list[str]], certificate: tuple[Path, Path]) -> list[str]:
    """`upstreams` has the addresses that replace each port of the file.  The certificate is for localhost."""
    text = file.read_text().replace("chat.example.com {", f"{address} {{\n\ttls {certificate[0]} {certificate[1]}")
    (folder / "site.caddy").write_text(re.sub(r"127\.0\.0\.1:(\d+)", lambda found: " ".join(upstreams[int(found[1])]), text))
    (folder / "Caddyfile").write_text(MAIN)
    homes = [f"{name}={folder}" for name in ("HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME")]
    return ["env", *homes, str(program), "run", "--config", str(folder / "Caddyfile")]
