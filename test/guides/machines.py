"""Servers for a page that installs services: copies of this machine that boot systemd, as in run.sh.

What a copy changes is kept in memory and goes with it.  Machine N has the address 10.0.0.N on a bridge in the
caller's network namespace, which leads nowhere else.  The page's directory is ~/chat-app on each machine, and its
subfolder `share` is /mnt/share, where it stands in for a network file system.
"""

from __future__ import annotations

import contextlib
import os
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
    name = f"wkim-{os.getpid()}-{number}"
    root, share = home / "machines" / name, home / "share"
    root.mkdir(parents=True)
    share.mkdir(exist_ok=True)
    if number == 1:
        subprocess.run(["ip", "link", "add", BRIDGE, "up", "type", "bridge"], check=True)
    with own_cgroups(name) as groups:
        options = ["-q", "-D", str(root), "-M", name, "--volatile=overlay", "--link-journal=no", "--console=pipe",
                   f"--network-bridge={BRIDGE}", f"--overlay={ROOT}::{ROOT}", f"--bind={share}:/mnt/share",
                   f"--bind={home}:{HOME}/chat-app", *(["--register=no", "--keep-unit"] if groups else [])]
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
                subprocess.run([*enter, "sh", "-ec", f"ip address add 10.0.0.{number}/24 dev host0; ip link set host0 up"],
                               check=True)
                yield enter
            finally:
                os.kill(int(init), signal.SIGKILL)  # This ends every process of the machine.
                nspawn.wait(60)
        finally:
            nspawn.kill()
            nspawn.wait()


class Operator(guides.Reader):
    """A reader who can go to other machines.  Each starts when it is first named, and ends with `close`."""

    def __init__(self, page: Path) -> None:
        super().__init__(page)
        self.stack = contextlib.ExitStack()
        self.machines: dict[int, list[str]] = {}
        self.current: list[int] = []

    def go_to(self, numbers: list[int]) -> None:
        for number in numbers:
            if number not in self.machines:
                self.machines[number] = self.stack.enter_context(machine(number, Path.cwd()))
        self.current = numbers

    def start(self, commands: str) -> None:
        remote = [shlex.join([*self.machines[number], "bash", "-ec", commands]) for number in self.current]
        super().start("\n".join(remote) or commands)

    def close(self) -> None:
        self.stack.close()

    def journals(self) -> str:
        """The last lines of the services on the current machines, for the report of a failure."""
        command = ["journalctl", "--no-pager", "-q", "-n", "25", "-u", "wkim*", "-u", "chat-app", "-u", "nginx", "-u", "prometheus*"]
        return "".join(subprocess.run([*self.machines[number], *command], capture_output=True, text=True, check=False).stdout
                       for number in self.current)
