"""The node of this machine: its user, its configuration and its service."""

from __future__ import annotations

import functools
import grp
import json
import os
import pwd
import shutil
import time
from pathlib import Path
from typing import Any

from . import app_key, changes, checks, config, probe, system
from .bundle import File
from .config import Config, items
from .layout import LOCAL_UNITS, ROOT_DIR
from .plan import Decision, Phase, Plan, decide, digest
from .system import USER, Failure

# The same id on all machines lets them share the attachments and the backups.
USER_ID = 10001
SERVICE = "wkim.service"
START_SECONDS, RELOAD_SECONDS = 600, 30
# While this file exists, the node cannot start without the restored data.
RESTORE_GATE = LOCAL_UNITS / f"{SERVICE}.d/wkim-restore.conf"
# A reload applies the first two of these keys, and only an empty node reads the third.
NEED_NO_RESTART = {"clientJwt.keys", "cluster.revision", "cluster.seed"}


def plan_user(plan: Plan) -> None:
    users = {user.pw_name: user.pw_uid for user in pwd.getpwall()}
    id_is_free = USER_ID not in users.values()
    if USER not in users:
        group = ["--gid", USER] if any(group.gr_name == USER for group in grp.getgrall()) else ["--user-group"]
        number = ["--uid", str(USER_ID)] if id_is_free else ["--system"]
        plan.add(Phase.PREPARE, f"create the user {USER}", lambda: system.run(
            "useradd", *number, *group, "--no-create-home", "--home-dir", ROOT_DIR.parent, "--shell", "/usr/sbin/nologin", USER))
    elif id_is_free and not plan.owns(plan.layout.config):
        plan.add(Phase.PREPARE, f"give the user {USER} the id {USER_ID}, which is the same on all machines",
                 lambda: system.run("usermod", "--uid", USER_ID, USER))


def make_folder(path: Path, mode: int = 0o750) -> None:
    path.mkdir(mode=mode, parents=True, exist_ok=True)
    if path.stat().st_uid != pwd.getpwnam(USER).pw_uid:
        shutil.chown(path, USER, USER)


def refuse_foreign_config(plan: Plan) -> None:
    path = plan.layout.config
    if not plan.is_vacant(path) and not plan.owns(path):
        raise Failure(f"{path} is not the installed sample, and wkim-setup did not write it. If it belongs to a server, "
                      "go on running that without wkim-setup. Otherwise move the file aside")


def new_config(plan: Plan, wanted: dict[str, Any]) -> Config:
    """The file for a machine that has none of ours. It refuses a machine that has a server of somebody else."""
    layout = plan.layout
    if brought := plan.brought.files.get(layout.config):
        result = Config(layout, brought.content)
        changes.adapt_copy(plan, result)
    else:
        result = config.from_init(layout, wanted)
        if not plan.owns(layout.app_key):
            plan.file(layout.app_key, app_key.file(app_key.generate()))
    if checks.has_data(result.data_dir):
        raise Failure(f"{result.data_dir} has data of a server whose configuration wkim-setup does not have. If you "
                      f"do not need it, stop that server and move {result.root_dir} aside")
    if system.is_running(SERVICE):
        raise Failure(f"{SERVICE} is running with a configuration that wkim-setup did not write")
    return result


def keys_to_change(plan: Plan, present: Config, wanted: dict[str, Any], is_copy: bool) -> dict[str, Any]:
    """A copy of another machine's file replaces nothing here, so its edits give way where a key has to change."""
    result: dict[str, Any] = {}
    for key in {**plan.state.keys, **wanted}:
        has, written, needs = (items(values.get(key)) for values in (present.values, plan.state.keys, wanted))
        decision = decide(has, [written], needs)
        is_list = isinstance(wanted.get(key), list)
        if decision is Decision.CONFLICT and is_list and (set(written) <= set(has) or set(needs) <= set(has)):
            merged = needs + [item for item in has if item not in written + needs]  # The operator has added these.
            if set(merged) != set(has):
                result[key] = merged
        elif decision is Decision.WRITE or (decision is Decision.CONFLICT and is_copy):
            result[key] = wanted.get(key)
        elif decision is Decision.CONFLICT:
            remedy = f"Set it to {', '.join(needs)}" if needs and key != "cluster.joinToken" else "Remove it"
            raise Failure(f"{key} has to change, but it was edited in {plan.layout.config}. {remedy}, and repeat the command")
    return result


def copy_attachments(source: Path | None, target: str) -> None:
    """Leaves the node stopped, unless the copy fails."""
    system.systemctl("stop", SERVICE)
    try:
        system.run("cp", "-r", f"{source}/.", target, as_user=True)
        system.run("sync", "-f", target, as_user=True)
    except (Failure, KeyboardInterrupt):
        system.attempt("systemctl", "start", "--no-block", SERVICE)
        raise


def plan_config(plan: Plan) -> Config:
    """Returns the configuration as it will be."""
    path, state = plan.layout.config, plan.state
    wanted = config.wanted_keys(plan.layout, state)
    is_new = not plan.owns(path)
    result = new_config(plan, wanted) if is_new else Config(plan.layout, path.read_bytes())
    old_files, old_content, old_values = result.files_dir, result.encode(), result.values
    if not is_new:
        plan_edits(plan, result)
    if plan.follows:
        changes.merge(plan, result, wanted)
    own_changes = keys_to_change(plan, result, wanted, is_new)
    for key, value in own_changes.items():
        result.set(key, value)
    changed = [key for key in {**old_values, **result.values} if old_values.get(key) != result.values.get(key)]
    # A node that has started without any seeds warns of that until its next start.
    needs_restart = is_new or not set(changed) <= NEED_NO_RESTART or ("cluster.seed" in changed and "cluster.seed" not in old_values)
    plan.planned.add(path)
    moves_files = not is_new and "files.dir" in own_changes and bool(state.shared_folder)

    def write() -> None:
        result.ask_server("check-config", *(["--strict-config"] if is_new and not plan.brought.files else []))
        if moves_files:
            copy_attachments(old_files, state.shared_folder)
        if not is_new and Config(plan.layout, path.read_bytes()).encode() != old_content:
            raise Failure(f"{path} was edited just now. Repeat the command")
        plan.write(path, File(result.encode(), 0o640, USER), SERVICE if needs_restart else "")
        state.keys = wanted
        state.save()

    if moves_files:
        plan.add(Phase.DATA, f"stop the node, copy {old_files} to {state.shared_folder}, and set in {path}: {', '.join(changed)}", write)
        plan.closing.append(f"The node no longer uses {old_files}. Delete it, because no erasure of a user reaches it.")
    elif is_new or changed:
        plan.add(Phase.DATA, f"write {path}" if is_new else f"set in {path}: {', '.join(changed)}", write)
    else:
        state.keys = wanted
    return result


def describe_run(settings: Config) -> dict[str, str]:
    values = {key: value for key, value in settings.values.items() if key not in NEED_NO_RESTART}
    return {"id": system.unit_property(SERVICE, "InvocationID"), "settings": digest(json.dumps(values).encode()),
            "httpAddr": settings.get("httpAddr")}


def plan_edits(plan: Plan, present: Config) -> None:
    """Restarts a node whose file the operator has edited since it started."""
    if SERVICE in plan.state.stale or not system.is_running(SERVICE):
        return
    last, now = plan.state.running, describe_run(present)
    if last.get("id") == now["id"]:
        is_edited = last["settings"] != now["settings"]
    else:
        age = time.monotonic() - int(system.unit_property(SERVICE, "ExecMainStartTimestampMonotonic")) / 1e6
        is_edited = time.time() - plan.layout.config.stat().st_ctime < age
    if is_edited:
        plan.state.stale.append(SERVICE)
        plan.notes.append(f"{plan.layout.config} was edited after the node started, so the node restarts.")


def plan_node(plan: Plan) -> Config:
    """Plans all but the start."""
    layout = plan.layout
    if not all(path.stat().st_mode & os.X_OK for path in layout.server.parents):
        raise Failure(f"the user {USER} cannot reach {layout.server}. Install it elsewhere, such as below /opt")
    app_key.notice_missing_old_key(plan)
    result = plan_config(plan)
    app_key.plan_keys(plan)
    checks.is_mounted(result.data_dir)
    ports = [result.get(key).rpartition(":")[2] for key in ("addr", "wsAddr", "httpAddr", "clientApi.addr", "manager.addr", "cluster.addr")]
    checks.ports_are_free([int(port) for port in ports if port.isdigit()], SERVICE)
    plan_user(plan)
    if not layout.systemd_finds_units:
        for name, text in layout.units.items():
            plan.file(LOCAL_UNITS / name, File(text.encode(), 0o644), SERVICE if name == SERVICE else "")
    disk = f"[Unit]\n# Without its disk, a single node would serve an empty history.\nRequiresMountsFor={result.data_dir}\n"
    plan.file(LOCAL_UNITS / f"{SERVICE}.d/wkim-setup.conf", File(disk.encode(), 0o644))

    begins_empty = not plan.owns(layout.config) and layout.config not in plan.brought.files

    def make_folders() -> None:
        make_folder(ROOT_DIR.parent)
        make_folder(result.root_dir)
        if begins_empty:
            make_folder(result.data_dir)
            (result.data_dir / checks.NEW_MARK).touch()

    if not plan.owns(layout.config) or not result.root_dir.exists():
        plan.add(Phase.PREPARE, f"make {result.root_dir} for the data and the logs", make_folders)
    return result


def status(plan: Plan, *options: str) -> str:
    """Returns nothing if `wkim-server status` is content, and otherwise what it says."""
    result = system.attempt(plan.layout.server, "status", *options, "-c", plan.layout.config)
    return result.stdout if result.returncode else ""


def add_seeds(plan: Plan) -> None:
    plan.state.is_cluster = True
    rest = Plan(plan.layout, plan.state)
    plan_config(rest)
    for _, _, action in rest.steps:
        action()


def wait_until_dispensable(plan: Plan, settings: Config) -> None:
    """The running node may still have the httpAddr from before an edit."""
    for address in settings.get("httpAddr"), plan.state.running.get("httpAddr"):
        running = Config(plan.layout, settings.encode())
        running.set("httpAddr", address or None)
        api = probe.local_api(running)
        if not probe.obstacle(f"{api.url}/readyz"):
            # The reload may not have given it a new managerToken yet.
            system.wait("the node to accept the managerToken", RELOAD_SECONDS,
                        functools.partial(probe.obstacle, f"{api.url}/cluster/status", api.headers))
            if len(api.members()) >= 3:
                options = ["--ok-to-stop", *(["--set", f"httpAddr={address}"] if address else [])]
                system.wait("the cluster to do without this node", START_SECONDS, functools.partial(status, plan, *options))
            return


def plan_start(plan: Plan, settings: Config) -> None:
    api, layout = probe.local_api(settings), plan.layout

    def not_ready() -> str:
        if system.unit_property(SERVICE, "SubState") == "auto-restart":
            raise Failure(f"the node does not start. Correct the cause, and repeat the command\n{system.journal(SERVICE)}")
        is_up = system.unit_property(SERVICE, "ActiveState") == "active"
        return "" if is_up and not probe.obstacle(f"{api.url}/readyz") else status(plan) or "it is not ready"

    def start() -> None:
        system.run("systemctl", "daemon-reload")
        system.systemctl("enable", SERVICE)
        if system.unit_property(SERVICE, "ActiveState") == "active":
            # A mistake, or a file that only root can read, must not stop a node that serves.
            said = system.run(layout.server, "check-config", "-c", layout.config, as_user=True)
            plan.closing += [line for line in said.splitlines() if line.startswith("warning:") and line not in plan.closing]
            system.systemctl("reload", SERVICE)
        if SERVICE in plan.state.stale and system.is_running(SERVICE):
            if plan.state.is_cluster:
                wait_until_dispensable(plan, settings)
            system.systemctl("stop", SERVICE)
        plan.mark_current(SERVICE)
        system.run("systemctl", "start", "--no-block", SERVICE)
        system.wait("the node, whose `wkim-server status` follows", START_SECONDS, not_ready)
        plan.state.running = describe_run(settings)
        changes.record(plan, settings)
        plan.state.save()

    plan.add(Phase.START, f"run {SERVICE}, and wait until it is ready", start)
    if plan.state.nodes and not plan.state.is_cluster:
        plan.add(Phase.START, "list the other nodes in cluster.seed, so that this one finds them if it loses its disk",
                 lambda: add_seeds(plan))
        plan.add(Phase.START, f"restart {SERVICE} with that list", start)
