"""Programs, files and services of this machine."""

from __future__ import annotations

import fcntl
import grp
import os
import pwd
import re
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

USER = "wkim"
APT_SECONDS = 30 * 60
LOCKED = re.compile(r"Could not get lock|locked by another process")


class Failure(Exception):
    """Ends the command. Its text names the cause, and what to do."""


def attempt(*words: object, as_user: bool = False, show: bool = False,
            variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    # The service does not have the caller's WK_ variables, so they must not reach the server's commands.
    env = {name: value for name, value in os.environ.items() if not name.startswith("WK_")}
    env.update(DEBIAN_FRONTEND="noninteractive", PATH=env.get("PATH", "/usr/bin:/bin") + ":/usr/sbin:/sbin")
    env.update(variables or {})
    user = pwd.getpwnam(USER if as_user else "root")
    return subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT,
                          stdout=None if show else subprocess.PIPE, text=True, errors="replace", env=env, cwd="/",
                          user=user.pw_uid, group=user.pw_gid, extra_groups=[], close_fds=False, check=False)


def output_of(result: subprocess.CompletedProcess[str]) -> str:
    if result.returncode != 0:
        raise Failure(f"`{shlex.join(result.args)}` failed\n{result.stdout or ''}".rstrip())
    return result.stdout or ""


def run(*words: object, as_user: bool = False, show: bool = False) -> str:
    return output_of(attempt(*words, as_user=as_user, show=show))


def lock(path: Path) -> None:
    """Our programs inherit the lock, so one that outlives a killed run still keeps the next run out."""
    descriptor = os.open(path, os.O_RDONLY)
    os.set_inheritable(descriptor, True)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Failure("another wkim-setup, or a program that it started, is still running") from None


def read(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None


def sync_folder(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write(path: Path, content: bytes, mode: int, group: str = "root", owner: str = "root") -> None:
    """After a crash, the file is either the old or the new one. Root stands in for names that this machine lacks."""
    uid = next((entry.pw_uid for entry in pwd.getpwall() if entry.pw_name == owner), 0)
    gid = next((entry.gr_gid for entry in grp.getgrall() if entry.gr_name == group), 0)
    draft = path.with_name(f".{path.name}.draft")
    path.parent.mkdir(parents=True, exist_ok=True)
    draft.unlink(missing_ok=True)
    with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        # A backup volume may allow neither call, and its files need neither.
        if uid or gid:
            os.fchown(file.fileno(), uid, gid)
        if mode != 0o600:
            os.fchmod(file.fileno(), mode)
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    draft.replace(path)
    sync_folder(path.parent)


def unit_property(unit: str, name: str) -> str:
    return run("systemctl", "show", "--value", "-p", name, unit).strip()


def is_running(unit: str) -> bool:
    return unit_property(unit, "ActiveState") not in ("inactive", "failed")


def journal(unit: str) -> str:
    return attempt("journalctl", "--no-pager", "-q", "-n", "12", "-u", unit).stdout.rstrip()


def systemctl(verb: str, unit: str) -> None:
    if attempt("systemctl", verb, unit).returncode != 0:
        raise Failure(f"`systemctl {verb} {unit}` failed. Correct the cause, and repeat the command\n{journal(unit)}")


def wait(what: str, seconds: int, obstacle: Callable[[], str]) -> None:
    """Waits until `obstacle` returns no text."""
    end = time.monotonic() + seconds
    while reason := obstacle():
        if time.monotonic() > end:
            raise Failure(f"waited {seconds} seconds for {what}. Repeat the command to go on\n{reason}".rstrip())
        time.sleep(0.5)


def is_installed(package: str) -> bool:
    return attempt("dpkg-query", "-W", "-f", "${db:Status-Status}", package).stdout == "installed"


def run_when_apt_is_free(*words: str) -> None:
    """A new machine installs its updates after the first boot. apt can wait for only one of the locks, and dpkg for none."""
    has_waited = False

    def is_busy() -> str:
        nonlocal has_waited
        result = attempt(*words, variables={"LC_ALL": "C.UTF-8", "LANGUAGE": ""})
        if result.returncode == 0 or not LOCKED.search(result.stdout):
            output_of(result)
            return ""
        if not has_waited:
            print("Another program is installing packages. Waiting for it to finish.", flush=True)
        has_waited = True
        return result.stdout

    wait("another program to finish installing packages", APT_SECONDS, is_busy)


def install(packages: list[str]) -> None:
    run_when_apt_is_free("dpkg", "--configure", "-a")  # An interrupted installation blocks apt until this has run.
    run_when_apt_is_free("apt-get", "update")
    run_when_apt_is_free("apt-get", "install", "-y", "--no-install-recommends", "-o", "Dpkg::Options::=--force-confold", *packages)
