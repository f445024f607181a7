"""Where this installation has its programs, units and configuration."""

from __future__ import annotations

import re
from pathlib import Path

from .system import Failure

STATE_DIR = Path("/var/lib/wkim-setup")
ROOT_DIR = Path("/var/lib/wkim/wukongim")
LOCAL_UNITS = Path("/etc/systemd/system")
UNITS = ("wkim.service", "wkim-user.service", "wkim-backup.service", "wkim-backup.timer")


class Layout:
    def __init__(self, prefix: Path) -> None:
        self.prefix = prefix
        self.server = prefix / "bin/wkim-server"
        self.share = prefix / "share/wkim"
        if not self.server.exists() or not (self.share / "wk.yaml").exists():
            raise Failure("run the installed wkim-setup, which `make install` puts beside wkim-server")
        installed = prefix / "lib/systemd/system"
        self.systemd_finds_units = str(prefix) in ("/usr", "/usr/local") and (installed / UNITS[0]).exists()
        self.units = {name: self.unit_text(installed / name) for name in UNITS}
        self.config = Path(re.findall(r"(?m)^ExecStart=.* --config (\S+)", self.units["wkim.service"])[0])
        self.config_dir = self.config.parent
        self.app_key = self.config_dir / "app.key"
        self.old_key = self.config_dir / "app.key.old"
        self.authority = self.config_dir / "cluster-authority.pem"
        self.certificate = self.config_dir / "cluster-node.pem"

    def unit_text(self, installed: Path) -> str:
        """The archive can be unpacked anywhere, so it has the units as templates."""
        if installed.exists():
            return installed.read_text()
        template = (self.share / "systemd" / installed.name).read_text()
        return template.replace("@PREFIX@", str(self.prefix)).replace("@SYSCONFDIR@", "/etc")
