"""The nightly backup. The volume holds all that a new machine needs:

  wkim/auto-TIME          the backups of wkim-backup, which belong to the node's user
  wkim-settings.tar.gz    the settings and secrets, which only root reads. Each backup saves them first
  wkim-restores.json      how far restores have moved the sequence numbers; see restore.py
"""

from __future__ import annotations

import pwd
import re
from pathlib import Path

from . import bundle, checks, node, proxy, system
from .bundle import Bundle, File
from .config import Config
from .layout import LOCAL_UNITS, Layout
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
# With the plus sign it runs as root, which can read all secrets.
ExecStartPre=+{prefix}/bin/wkim-setup save-settings
"""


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


def save_settings(layout: Layout, state: State) -> None:
    if not state.backups or not state.is_first:
        raise Failure("wkim-setup has set up no backups on this machine")
    volume = Path(state.backups)
    if not (volume / "wkim").is_dir():
        raise Failure(f"there is no folder {volume}/wkim. Mount the backup volume")
    check_owner(layout, state, volume)
    system.run(layout.server, "check-config", "-c", layout.config)  # A broken file must not replace the saved one.
    saved = Bundle(state)
    own_units = [LOCAL_UNITS / f"{name}.d" for name in layout.units]
    for path in (layout.config_dir, ENVIRONMENT, *own_units, *map(Path, state.written), *([proxy.FOLDER] if state.proxy else [])):
        saved.add(path)
    # Another machine may have another kind of installation, so it makes its own units.
    for path in (*(LOCAL_UNITS / name for name in layout.units), node.RESTORE_GATE):
        saved.files.pop(path, None)
    saved.write(volume / SETTINGS, layout)


def begin_nightly_backup(layout: Layout, state: State) -> None:
    """After a failure here, wkim-backup does not run, so the node must hear of it in another way."""
    try:
        save_settings(layout, state)
    except (Failure, OSError) as error:
        reason = f"the settings cannot be saved: {error}".splitlines()[0]
        system.attempt(layout.server, "auto-backup", "--failed", reason, "-c", layout.config, as_user=True, show=True)
        raise


def plan_backups(plan: Plan, config: Config) -> None:
    volume, layout = Path(plan.state.backups), plan.layout
    folder = volume / "wkim"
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
    if names and not plan.state.restore and not plan.state.nodes and not checks.has_entries(config.data_dir):
        raise Failure(f"{config.data_dir} has no data, and the node would serve an empty history. Mount its disk, or "
                      f"run `wkim-setup restore {volume}`")

    def prepare() -> None:
        # The user of a lost machine may have had another id.
        if folder.exists() and folder.stat().st_uid != pwd.getpwnam(USER).pw_uid:
            system.run("chown", "-hR", f"{USER}:", folder)
        node.make_folder(folder, 0o700)
        if system.attempt("test", "-w", folder, as_user=True).returncode != 0:
            raise Failure(f"the user {USER} cannot write to {folder}. Let it enter the folders above that one")

    def back_up() -> None:
        save_settings(layout, plan.state)
        if needs_backup:
            system.systemctl("start", "wkim-backup.service")

    plan.add(Phase.PREPARE, f"give {folder} to the user {USER}", prepare)
    mounts = system.run("systemd-escape", "--path", "--suffix=mount", volume, *volume.parents[:-1]).strip()
    drop_in = DROP_IN.format(mounts=mounts, volume=volume, prefix=layout.prefix)
    plan.file(LOCAL_UNITS / "wkim-backup.service.d/wkim-setup.conf", File(drop_in.encode(), 0o644))
    plan.service("wkim-backup.timer")
    now = ", and make a backup" if needs_backup else ""
    plan.add(Phase.FINISH, f"save the settings and secrets in {volume / SETTINGS}{now}", back_up)
