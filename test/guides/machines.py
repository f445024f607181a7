"""Servers for a page that installs services: copies of this machine that boot systemd, as in run.sh.

What a copy changes is kept in memory and goes with it.  Machine N has the address 10.0.0.N on a bridge in the
caller's network namespace, which leads nowhere else.  The page's directory is /mnt/page on each machine.  Its
subfolders `share` and `backups` are /mnt/share and /srv/backups, and stand in for volumes that outlast a machine.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import guides

ROOT = Path(__file__).resolve().parents[2]
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
BRIDGE = "lan"
HOME = Path("~root").expanduser()
SERIALS = itertools.count(1)


def can_start() -> bool:
    return os.getuid() == 0 and shutil.which("systemd-nspawn") is not None


def tracking_cgroups() -> list[Path]:
    """Our own cgroups in the hierarchies by which systemd tracks its services."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "name=systemd" not in own:
        return [Path("/sys/fs/cgroup" + own[""])]
    return [Path(f"/sys/fs/cgroup/{folder}{own[name]}") for name, folder in (("name=systemd", "systemd"), ("", "unified"))
            if name in own]


@contextlib.contextmanager
def own_cgroups(name: str) -> Iterator[list[Path]]:
    """Without a systemd that separates the machines, they would take each other's services for their own."""
    groups = [] if Path("/run/systemd/system").exists() else [parent / name for parent in tracking_cgroups()]
    try:
        for group in groups:
            group.mkdir()
        yield groups
    finally:
        for group in groups:
            for folder, _, _ in os.walk(group, topdown=False):
                os.rmdir(folder)


def init_process(nspawn: subprocess.Popen[bytes], console: Path) -> str:
    """Waits until the machine's systemd takes commands, and returns its process id."""
    end = time.monotonic() + guides.SECONDS
    while nspawn.poll() is None and time.monotonic() < end:
        for child in Path(f"/proc/{nspawn.pid}/task/{nspawn.pid}/children").read_text().split():
            with contextlib.suppress(OSError):
                booted = Path(f"/proc/{child}/comm").read_text() == "systemd\n"
                if booted and subprocess.call(["nsenter", "-t", child, "-m", "test", "-S", "/run/systemd/private"]) == 0:
                    return child
        time.sleep(0.1)
    raise guides.Wrong("a machine did not start: " + console.read_text()[-2000:])


@contextlib.contextmanager
def machine(number: int, home: Path) -> Iterator[list[str]]:
    """Yields the words that run a command on the machine, as root."""
    serial = next(SERIALS)
    name = f"wkim-{os.getpid()}-{serial}"
    root, share, backups = home / "machines" / name, home / "share", home / "backups"
    for folder in root, share, backups:
        folder.mkdir(parents=True, exist_ok=True)
    if serial == 1:
        subprocess.run(["ip", "link", "add", BRIDGE, "up", "type", "bridge"], check=True)
    with own_cgroups(name) as groups:
        options = ["-q", "-D", str(root), "-M", name, "--volatile=overlay", "--link-journal=no", "--console=pipe",
                   f"--network-bridge={BRIDGE}", f"--overlay={ROOT}::{ROOT}", f"--bind={share}:/mnt/share",
                   f"--bind={backups}:/srv/backups", f"--bind={home}:/mnt/page",
                   *(["--register=no", "--keep-unit"] if groups else [])]
        boot = ["-b", "systemd.unit=basic.target", "systemd.mask=systemd-tmpfiles-setup.service"]
        script = [f"echo $$ >{group}/cgroup.procs" for group in groups]
        script += ["mount --mkdir -t tmpfs tmpfs /run/systemd/nspawn", f"mount --bind / {root}",
                   "exec " + shlex.join(["systemd-nspawn", *options, *boot])]
        console = root.with_suffix(".log")
        with console.open("w") as log:
            nspawn = subprocess.Popen(["unshare", "-m", "sh", "-ec", "\n".join(script)], stdin=subprocess.DEVNULL,
                                      stdout=log, stderr=log, env={**os.environ, "SYSTEMD_NSPAWN_TMPFS_TMP": "0"})
        try:
            init = init_process(nspawn, console)
            try:
                enter = ["nsenter", "-t", init, "-a", "env", "-C", str(HOME), f"HOME={HOME}",
                         f"PATH={PATH}:{os.environ['PATH']}"]
                subprocess.run([*enter, "sh", "-ec", f"ip link set host0 address 02:00:00:00:00:{number:02x} up; "
                                f"ip address add 10.0.0.{number}/24 dev host0"], check=True)
                yield enter
            finally:
                # As after a power cut, nobody is told that the machine's connections have ended.
                subprocess.run(["nsenter", "-t", init, "-n", "ip", "link", "set", "host0", "down"], check=False)
                os.kill(int(init), signal.SIGKILL)  # This ends every process of the machine.
                nspawn.wait(60)
        finally:
            nspawn.kill()
            nspawn.wait()


class Operator(guides.Reader):
    """A reader who can go to other machines.  Each starts when it is first named, and ends with `close`."""

    def __init__(self, page: Path) -> None:
        super().__init__(page)
        self.stacks: dict[int, contextlib.ExitStack] = {}
        self.machines: dict[int, list[str]] = {}
        self.current: list[int] = []
        self.typed = 0

    def go_to(self, numbers: list[int]) -> None:
        for number in numbers:
            if number not in self.machines:
                self.stacks[number] = contextlib.ExitStack()
                self.machines[number] = self.stacks[number].enter_context(machine(number, Path.cwd()))
        self.current = numbers

    def power_off(self, numbers: list[int]) -> None:
        for number in numbers:
            del self.machines[number]
            self.stacks.pop(number).close()
        self.current = [number for number in self.current if number not in numbers]

    def lose(self, numbers: list[int]) -> None:
        """Cuts the machines' power, and goes to a new one that has the address of the first."""
        self.power_off(numbers)
        self.go_to(numbers[:1])

    def count(self, block: str) -> None:
        """Counts the commands that the reader types, on all current machines.  A here-document is part of its command."""
        commands = re.split(r"\n|;|&&|\|+", re.sub(r"(?s)<<'END'\n.*?\nEND|\\\n", "", block).strip())
        self.typed += len(commands) * len(self.current)

    def start(self, commands: str) -> None:
        remote = [shlex.join([*self.machines[number], "bash", "-ec", commands]) for number in self.current]
        super().start("\n".join(remote) or commands)

    def close(self) -> None:
        with contextlib.ExitStack() as all_machines:
            for stack in self.stacks.values():
                all_machines.push(stack)

    def journals(self) -> str:
        """The last lines of the services on the current machines, for the report of a failure."""
        command = ["journalctl", "--no-pager", "-q", "-n", "25", "-u", "wkim*", "-u", "caddy", "-u", "nginx", "-u", "prometheus*"]
        return "".join(subprocess.run([*self.machines[number], *command], capture_output=True, text=True, check=False).stdout
                       for number in self.current)
