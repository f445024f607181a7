"""The nightly backup. The volume holds all that a new machine needs:

  wkim/auto-TIME          the backups of wkim-backup, which belong to the node's user
  wkim-settings.tar.gz    the settings and secrets, which only root reads. Each backup saves them first
  wkim-restores.json      how far restores have moved the sequence numbers; see restore.py
  wkim-keep               how many backups stay, so that no machine prunes what another would keep

In a cluster, every machine that has the volume has the timer. They take turns under a lock, and the first makes the backup.
Each also saves its settings as wkim-settings-ADDRESS.tar.gz, because the other sites of its Caddy are its own.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import re
import time
from collections.abc import Iterator
from pathlib import Path

from . import bundle, caddyfile, changes, checks, node, system
from .bundle import Bundle, File
from .config import Config
from .layout import LOCAL_UNITS, STATE_DIR, Layout
from .plan import Phase, Plan
from .state import State
from .system import USER, Failure

SETTINGS = "wkim-settings.tar.gz"
ENVIRONMENT = Path("/etc/wkim.env")
# The unit only wants the volume, because a backup that systemd does not start could not report its failure.
DROP_IN = """[Unit]
Wants={mounts}
After={mounts}

[Service]
Environment=BACKUP_DIR={volume}/wkim
EnvironmentFile=-{keep}
# With the plus sign it runs as root, which can read all secrets.
ExecStartPre=+{prefix}/bin/wkim-setup save-settings
"""
DROP_IN_PATH = LOCAL_UNITS / "wkim-backup.service.d/wkim-setup.conf"

AGREED_KEEP, OFFERED_KEEP = Path("/run/wkim-backup-keep.env"), STATE_DIR / "keep"
KEEP_LINE = re.compile(rb"(?m)^\s*BACKUP_KEEP=[\"']?(.*?)[\"']?\s*$")
KEEP_IN_UNIT = re.compile(rb"(?m)^\s*Environment\s*=.*\bBACKUP_KEEP=")
NIGHTLY_PATH, TIMER_PATH = LOCAL_UNITS / "wkim-nightly.service", LOCAL_UNITS / "wkim-backup.timer.d/wkim-setup.conf"
CLUSTER_DROP_IN = f"""# {NIGHTLY_PATH.name} repeats a failed backup, unless another machine has made it by then.
Restart=no
"""
NIGHTLY = """[Unit]
Description=Nightly backup of the wkim cluster, unless another machine has made it
Wants={mounts}
After=wkim.service {mounts}

[Service]
Type=oneshot
ExecStart={prefix}/bin/wkim-setup nightly
"""
# The timers of the machines fire within a quarter of an hour.
SAME_ROUND_SECONDS = 20 * 60
RETRY_SECONDS, TURN_SECONDS, SAVE_SECONDS = 3600, 12 * 3600, 120
# The mount options and file systems with which a lock holds only on the machine that takes it.
LOCAL_LOCKS = re.compile(r"\b(nolock|local_lock=(all|flock)|nobrl|9p|virtiofs|fuse\.(?!glusterfs|ceph)[\w-]+)\b")


def complete_backups(volume: Path) -> list[Path]:
    """The newest is the last."""
    return sorted((volume / "wkim").glob("auto-????-??-??T??????.???Z"))


def newest_backup(layout: Layout, volume: Path) -> Path:
    """Refuses if that is of a cluster that began empty, and its predecessor's is there too."""
    result = system.attempt(layout.server, "auto-backup", "--newest", volume / "wkim")
    answer = result.stdout.strip()
    if result.returncode != 0:
        raise Failure(f"{answer.removeprefix('wkim-backup: ')}, as in `wkim-setup restore {volume}/wkim/NAME`")
    return volume / "wkim" / Path(answer).name


def check_owner(layout: Layout, state: State, volume: Path) -> None:
    """Our backups would replace the settings of another server, and in time prune its backups."""
    if (volume / SETTINGS).exists():
        if bundle.read(volume / SETTINGS, layout).state.server != state.server:
            raise Failure(f"{volume} has the backups of another server. To bring that one back, run "
                          f"`wkim-setup restore {volume}`. Otherwise name another folder")
    elif complete_backups(volume) and State.load().backups != str(volume):
        raise Failure(f"{volume}/wkim has backups that wkim-setup did not set up. Name another folder")


@contextlib.contextmanager
def locked(volume: Path, name: str, seconds: int) -> Iterator[None]:
    path = volume / f".wkim-{name}.lock"
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600), "wb") as file:

        def is_taken() -> str:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return "another machine or command holds it"
            return ""

        system.wait(f"the lock {path}", seconds, is_taken)
        yield


def machine_settings(volume: Path, address: str) -> Path:
    return volume / SETTINGS.replace(".", f"-{address}.", 1)


def agree_on_keep(volume: Path) -> None:
    """The number that the operator wrote last, on any machine, holds for all. A new machine or a default can only raise it."""
    settings = system.unit_property("wkim-backup.service", "Environment").replace(" ", "\n").encode()
    from_file = KEEP_LINE.findall(system.read(ENVIRONMENT) or b"")
    own = (from_file or KEEP_LINE.findall(settings))[-1]
    is_written = from_file or any(KEEP_IN_UNIT.search(system.read(path) or b"") for path in DROP_IN_PATH.parent.glob("*.conf"))
    offer, last_offer = own if is_written else b"default", system.read(OFFERED_KEEP)
    agreed = (system.read(volume / "wkim-keep") or own).strip()
    if not own.isdigit() or not agreed.isdigit():
        raise Failure(f"BACKUP_KEEP in {ENVIRONMENT} and the content of {volume}/wkim-keep must be numbers")
    if offer != last_offer:
        agreed = own if is_written and last_offer is not None else max(agreed, own, key=int)
    system.write(volume / "wkim-keep", agreed + b"\n", 0o600)
    system.write(OFFERED_KEEP, offer, 0o600)
    system.write(AGREED_KEEP, b"BACKUP_KEEP=" + agreed + b"\n", 0o644)


def save_settings(layout: Layout, state: State) -> None:
    if not state.backups:
        raise Failure("wkim-setup has set up no backups on this machine")
    volume = Path(state.backups)
    checks.is_mounted(volume)  # The folder below the mount point may have such a name too.
    if not (volume / "wkim").is_dir():
        raise Failure(f"there is no folder {volume}/wkim. Mount the backup volume")
    check_owner(layout, state, volume)
    system.run(layout.server, "check-config", "-c", layout.config)  # A broken file must not replace the saved one.
    saved = Bundle(state)
    own_units = [LOCAL_UNITS / f"{name}.d" for name in layout.units]
    for path in (layout.config_dir, ENVIRONMENT, *own_units, *map(Path, state.written), *([caddyfile.FOLDER] if state.proxy else [])):
        saved.add(path)
    # Another machine may have another kind of installation, so it makes its own units.
    for path in (*(LOCAL_UNITS / name for name in layout.units), node.RESTORE_GATE, NIGHTLY_PATH, TIMER_PATH):
        saved.files.pop(path, None)
    with locked(volume, "settings", SAVE_SECONDS):
        agree_on_keep(volume)
        if state.nodes:
            saved.write(machine_settings(volume, state.address), layout)
        # A machine that has missed a change must not replace the settings that have it, and may not know all machines.
        common = volume / SETTINGS
        if state.nodes and common.exists() and changes.is_behind(state, bundle.read(common, layout).state):
            return
        saved.write(common, layout)
        if state.nodes:
            for path in set(volume.glob(machine_settings(volume, "*").name)) - {machine_settings(volume, host) for host in state.nodes}:
                path.unlink()


def report_failure(layout: Layout, reason: str) -> None:
    """wkim-backup has not run, so the node must hear of the failure in another way."""
    system.attempt(layout.server, "auto-backup", "--failed", reason.splitlines()[0], "-c", layout.config, as_user=True, show=True)


def begin_nightly_backup(layout: Layout, state: State) -> None:
    try:
        save_settings(layout, state)
    except (Failure, OSError) as error:
        report_failure(layout, f"the settings cannot be saved: {error}")
        raise


def back_up_unless_made(layout: Layout, state: State, since: float) -> bool:
    """Returns whether the volume now has a backup from after that time."""
    volume = Path(state.backups)
    save_settings(layout, state)
    with locked(volume, "nightly", TURN_SECONDS):
        # A name from the future, which a wrong clock has left, must not stop the backups.
        first, last = (time.strftime("auto-%Y-%m-%dT%H%M%S", time.gmtime(at)) for at in (since, time.time() + SAME_ROUND_SECONDS))
        if made := [backup for backup in complete_backups(volume) if first <= backup.name <= last]:
            print(f"{made[-1]} has just been made, so no backup is needed.")
            return True
        return system.attempt("systemctl", "start", "wkim-backup.service", show=True).returncode == 0


def take_turn(layout: Layout) -> None:
    """Ends when the night's backup exists. If this machine fails or dies, the next one gets the lock and makes it."""
    since = time.time() - SAME_ROUND_SECONDS
    while True:
        try:
            if back_up_unless_made(layout, State.load(), since):
                return
        except (Failure, OSError) as error:
            print(error)
            report_failure(layout, f"the backup cannot start: {error}")
        print("The next attempt is in an hour.", flush=True)
        time.sleep(RETRY_SECONDS)


def reason_to_stay_out(volume: Path) -> str:
    """Why a machine of a cluster cannot share in the backups. A folder that only has the volume's path is not the volume."""
    if f"BACKUP_DIR={volume}/wkim\n".encode() in (system.read(DROP_IN_PATH) or b""):
        return ""
    if not (volume / SETTINGS).exists():
        return f"it does not have the cluster's backup volume at {volume}"
    if found := LOCAL_LOCKS.search(system.run("findmnt", "-no", "FSTYPE,OPTIONS", "-T", volume)):
        return f"{volume} is mounted with {found[0]}, so two machines could prune it at once"
    return ""


def plan_timer(plan: Plan, volume: Path) -> None:
    mounts = system.run("systemd-escape", "--path", "--suffix=mount", volume, *volume.parents[:-1]).strip()
    units = {DROP_IN_PATH: DROP_IN}
    if plan.state.nodes:
        units = {DROP_IN_PATH: DROP_IN + CLUSTER_DROP_IN, NIGHTLY_PATH: NIGHTLY, TIMER_PATH: f"[Timer]\nUnit={NIGHTLY_PATH.name}\n"}
    for path, text in units.items():
        plan.file(path, File(text.format(mounts=mounts, volume=volume, keep=AGREED_KEEP, prefix=plan.layout.prefix).encode(), 0o644))
    plan.service("wkim-backup.timer")


def plan_backups(plan: Plan, config: Config, begins: bool) -> None:
    """`begins` says that the operator has named the volume on this machine, so it may be empty."""
    volume, layout = Path(plan.state.backups), plan.layout
    folder = volume / "wkim"
    if plan.state.nodes and not begins and (reason := reason_to_stay_out(volume)):
        plan.planned.add(DROP_IN_PATH)
        plan.closing.append(f"This machine makes no backups, because {reason}.\nNo backup is made while the machines that have the "
                            "volume are down. To change that, mount it here too, as with NFS 4,\nand run `wkim-setup`.")
        return
    checks.volume_is_there(volume)
    check_owner(layout, plan.state, volume)
    if volume.resolve().is_relative_to(config.root_dir.resolve()):
        raise Failure(f"{volume} is inside the node's own folder. Name a volume that outlasts this machine")
    if checks.on_one_disk(volume, config.data_dir):
        plan.notes.append(f"{volume} is on the same disk as the data, so the backups do not outlast this machine.")
    for value in re.findall(rb"(?m)^\s*BACKUP_DIR=(.*)$", system.read(ENVIRONMENT) or b""):
        if value.strip(b"\"' ") != bytes(folder):
            raise Failure(f"{ENVIRONMENT} sends the backups elsewhere. Remove its BACKUP_DIR")

    # A restore makes one backup however often it is repeated, because each would prune an older one.
    names = [backup.name for backup in complete_backups(volume)]
    if plan.state.restore:
        plan.state.restore.setdefault("newest", names[-1:])
    needs_backup = not names or plan.state.restore.get("newest") == names[-1:]
    if names and not plan.state.restore and not plan.state.nodes and not checks.has_data(config.data_dir):
        raise Failure(f"{config.data_dir} has no data, and the node would serve an empty history. Mount its disk, or "
                      f"run `wkim-setup restore {volume}`")

    def prepare() -> None:
        # The user of a lost machine may have had another id.
        if folder.exists() and folder.stat().st_uid != pwd.getpwnam(USER).pw_uid:
            if plan.state.nodes and not begins:
                raise Failure(f"{folder} belongs to the user id {folder.stat().st_uid}. Give the user {USER} the same id on all "
                              "machines, or leave the volume unmounted here")
            system.run("chown", "-hR", f"{USER}:", folder)
        node.make_folder(folder, 0o700)
        if system.attempt("test", "-w", folder, as_user=True).returncode != 0:
            raise Failure(f"the user {USER} cannot write to {folder}. Let it enter the folders above that one")

    def back_up() -> None:
        save_settings(layout, plan.state)
        if needs_backup:
            system.systemctl("start", "wkim-backup.service")

    plan.add(Phase.PREPARE, f"give {folder} to the user {USER}", prepare)
    plan_timer(plan, volume)
    now = ", and make a backup" if needs_backup else ""
    plan.add(Phase.FINISH, f"save the settings and secrets in {volume / SETTINGS}{now}", back_up)
