"""Brings a lost machine back from the backup volume.

Clients must not reach an empty node, whoever runs the proxy. So the backup is restored without a running node, into a
folder that gets the data directory's name only when it is whole. Until then, systemd refuses to start the node.

A machine of a cluster needs no backup while the other nodes have the data: it gets the settings and joins them. Its
private address tells which one it replaces.

A rehearsal runs while the original serves. It only reads the volume, and gets the node alone: no proxy, which would ask for
the name's certificate, no backups, which would prune the original's, and no alerts.
"""

from __future__ import annotations

import argparse
import json
import shutil
import socket
from pathlib import Path

from . import backups, bundle, caddyfile, certificates, checks, cluster, node, server, system
from .config import CLUSTER_PORT, Config
from .plan import Phase, Plan
from .system import Failure

RESTORES = "wkim-restores.json"
# More messages than one channel gets between two backups.
SKIP = 1_000_000


def reserve_skip(volume: Path, backup: Path) -> int:
    """Returns the --skip-seq for this restore.

    The volume records for each backup the sum of the skips since it was made. Clients may have seen numbers up to
    that far beyond the backup's, and up to SKIP more. An entry ends with its backup.
    """
    try:
        skipped = dict(json.loads(system.read(volume / RESTORES) or b"{}"))
    except (ValueError, TypeError) as error:
        raise Failure(f"{volume / RESTORES} is damaged: {error}") from None
    skip = int(skipped.get(backup.name, 0)) + SKIP
    after = {path.name: skipped.get(path.name, 0) + skip for path in backups.complete_backups(volume)}
    system.write(volume / RESTORES, json.dumps(after, indent=1).encode(), 0o600)
    return skip


def answers(address: str) -> bool:
    try:
        socket.create_connection((address, CLUSTER_PORT), 3).close()
    except OSError:
        return False
    return True


def leave_cluster(plan: Plan) -> None:
    """The next `grow` makes a new join token, so a node of the lost cluster that turns up cannot mix with this one."""
    state = plan.state
    others = [address for address in state.nodes if not checks.is_own_address(address)]
    if running := [address for address in others if not state.rehearsal and answers(address)]:
        raise Failure(f"the node at {running[0]} still runs, and may have newer data. Leave out --alone to join it. "
                      "To go back to the backup, stop all nodes first")
    state.nodes, state.address, state.join_token, state.shared_folder = {}, "", "", ""
    state.is_cluster = False
    for path in certificates.AUTHORITY_KEY, plan.layout.authority, plan.layout.certificate:
        plan.brought.files.pop(path, None)


def take_place(plan: Plan, volume: Path, address: str) -> None:
    """Any machine may have saved the newest settings, but its certificate and its other sites are not this one's."""
    brought = plan.brought
    plan.state.address = address
    if brought.state.address != address:
        own = backups.machine_settings(volume, address)
        sites = bundle.read(own, plan.layout).files if own.exists() else {}
        brought.files = {path: file for path, file in brought.files.items() if not path.is_relative_to(caddyfile.FOLDER)}
        brought.files.update({path: file for path, file in sites.items() if path.is_relative_to(caddyfile.FOLDER) and path != caddyfile.SITE})
    if certificates.AUTHORITY_KEY not in brought.files:
        raise Failure(f"the settings in {volume} lack {certificates.AUTHORITY_KEY}. Use `wkim-setup grow` and `join` instead")
    authority, issued = certificates.issue(brought.files[certificates.AUTHORITY_KEY].content, [address])
    cluster.plan_certificate(plan, authority, issued[address])


def plan_rejoin(plan: Plan, volume: Path) -> None:
    state = plan.state
    own = [address for address in state.nodes if checks.is_own_address(address)]
    others = [address for address in state.nodes if address not in own]
    if not any(answers(address) for address in others):
        raise Failure(f"this machine was part of a cluster, and none of its other nodes answers ({', '.join(others)}). "
                      "Start them, and nothing is lost. If their data is gone too, repeat the command with --alone")
    if len(own) != 1:
        raise Failure(f"give this machine the private address of the one that it replaces: one of {', '.join(state.nodes)}")
    take_place(plan, volume, own[0])
    if not state.restore.get("joins"):
        state.restore = {"joins": True}
    state.is_cluster = True  # Without its seeds, the empty node would start a cluster of its own.
    config = server.plan_machine(plan)
    cluster.check_shared_folder(config)
    cluster.plan_copy(plan)
    plan.closing.append("The node has copied the data from the other nodes, so no backup was needed.")


def plan_data(plan: Plan, config: Config, volume: Path, backup: Path) -> None:
    state, data = plan.state, config.data_dir
    draft = data.with_name(data.name + ".restoring")
    files = config.files_dir
    if files and not files.is_relative_to(config.root_dir) and not files.is_dir():
        raise Failure(f"there is no folder {files}, which had the attachments. Mount or make it, for the user wkim")
    files_from = ["--files-from", backup / "files"] if files and (backup / "files").is_dir() else []
    rehearsal = ["--rehearsal"] if state.rehearsal else []

    def close_gate() -> None:
        (data / checks.NEW_MARK).unlink(missing_ok=True)
        gate = f"[Unit]\n# `wkim-setup restore` removes this file when it has ended.\nAssertDirectoryNotEmpty={data}\n"
        system.write(node.RESTORE_GATE, gate.encode(), 0o644)
        system.run("systemctl", "daemon-reload")

    def fill() -> None:
        if not state.restore.get("whole"):
            if "skip" not in state.restore:
                state.restore["skip"] = SKIP if state.rehearsal else reserve_skip(volume, backup)
                state.save()
            if draft.exists():
                shutil.rmtree(draft)
            system.run(plan.layout.server, "restore", backup, "--data", draft, "--skip-seq", state.restore["skip"],
                       *files_from, *rehearsal, "-c", plan.layout.config, as_user=True, show=True)
            state.restore["whole"] = True
            state.save()
        if draft.exists():
            draft.rename(data)
            system.sync_folder(data.parent)
        node.RESTORE_GATE.unlink(missing_ok=True)

    plan.add(Phase.PREPARE, "keep the node from starting until the restore has ended", close_gate)
    plan.add(Phase.DATA, f"restore {backup}; what was written after it is lost", fill)
    plan.closing.append(f"The server is back as of {backup.name}. If this machine has no record of a later erasure, erase that user again.")


def choose_backup(plan: Plan, volume: Path, source: Path) -> Path:
    """A repeated command goes on with its backup, although it may have made a newer one since."""
    progress, complete = plan.state.restore, backups.complete_backups(volume)
    if progress.get("whole"):
        return volume / "wkim" / str(progress["backup"])
    if not complete or (source != volume and source not in complete):
        raise Failure(f"there is no complete backup in {volume / 'wkim' if source == volume else source}")
    backup = backups.newest_backup(plan.layout, volume) if source == volume else source
    if progress.get("backup") != backup.name:
        plan.state.restore = {"backup": backup.name}
    return backup


def plan_rehearsal(plan: Plan, volume: Path, source: Path) -> None:
    state, layout = plan.state, plan.layout
    state.backups, state.proxy, state.alerts = "", False, False
    if state.nodes:
        leave_cluster(plan)
    own_units = node.RESTORE_GATE.parent
    plan.brought.files = {path: file for path, file in plan.brought.files.items()
                          if path == backups.ENVIRONMENT or path.is_relative_to(layout.config_dir) or path.is_relative_to(own_units)}
    backup = choose_backup(plan, volume, source)
    config = node.plan_node(plan)
    node.plan_start(plan, config)
    plan_data(plan, config, volume, backup)
    plan.closing = [f"This is a rehearsal of {backup.name}, and only this machine can reach it. It deletes no attachments, sends no "
                    f"webhooks, notifications or alerts, and makes no backups.\nLook at it with `wkim-server status -c {layout.config}`."]


def refuse_data(plan: Plan) -> None:
    config = Config(plan.layout, plan.layout.config.read_bytes())
    if checks.has_data(config.data_dir) or system.is_running(node.SERVICE):
        raise Failure("this machine has a server with data, so nothing is restored. To give that data up, run "
                      f"`systemctl stop wkim`, and move {config.root_dir} aside")


def plan_restore(plan: Plan, args: argparse.Namespace) -> None:
    source: Path = args.source
    volume = source.parent.parent if source.parent.name == "wkim" and "auto-" in source.name else source
    if args.rehearsal and plan.state.server and not plan.state.rehearsal:
        raise Failure("this machine has a server of its own. Rehearse on a new machine")
    if args.rehearsal:
        checks.is_mounted(volume)  # It may be read-only.
    else:
        checks.volume_is_there(volume)
    if not (volume / backups.SETTINGS).exists():
        raise Failure(f"{volume} has no {backups.SETTINGS}. Name the volume that wkim-setup got as --backups")
    plan.brought = bundle.read(volume / backups.SETTINGS, plan.layout)
    if not plan.state.server:
        plan.state = plan.brought.state.for_another_machine()
    state = plan.state
    if state.server != plan.brought.state.server:
        raise Failure(f"this machine is not the one whose backups are in {volume}. Restore on a new machine")
    state.backups, state.rehearsal = str(volume), args.rehearsal
    joins = bool(state.nodes) and not args.alone and not args.rehearsal
    data_is_from_this_restore = state.restore.get("joins" if joins else "whole")
    if plan.owns(plan.layout.config) and not data_is_from_this_restore:
        refuse_data(plan)
    if joins and source != volume:
        raise Failure("to take a cluster back to a backup, stop all its nodes, and add --alone")
    if joins:
        plan_rejoin(plan, volume)
    elif args.rehearsal:
        plan_rehearsal(plan, volume, source)
    else:
        if state.nodes:
            leave_cluster(plan)
            plan.closing.append("It is a single node now, with its attachments on its own disk. `wkim-setup grow` adds nodes.")
        backup = choose_backup(plan, volume, source)
        plan_data(plan, server.plan_machine(plan), volume, backup)
    plan.add_brought_files()

    def end() -> None:
        state.restore = {}
        state.save()

    plan.add(Phase.FINISH, "end the restore", end)
