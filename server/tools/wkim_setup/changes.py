"""How the settings of one machine become those of another, which keeps what is its own.

The server marks the keys that all nodes need alike, and `join` always takes those. It takes any other key or file
unless the operator has edited it on this machine alone. That is not so if this machine's last `join` brought the value,
or if the other machine's did. For this comparison, a value has placeholders for its machine's address and folder.

The history has an entry for each version of what must be alike. A machine accepts only settings that grew out of its
own, so neither an old file nor one from a machine that has missed a change can undo that change. For the
other keys and files, it is enough that a file is no older than the last one that the machine has joined.
"""

from __future__ import annotations

import ipaddress
import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import checks, system
from .config import Config, Setting, items
from .plan import Plan, digest
from .state import State
from .system import Failure

ADDRESS, FOLDER = "\0address", "\0folder/"
LOOPBACK = "127.0.0.1"
HISTORY_LENGTH = 100
HOST = re.compile(r"(?:\w+://)?(\[[^]]*\]|[^:/]*)")
LISTENER_TYPES = ("address", "host:port")
# The keys with which a node tells others where it is, and those that give its place in the cluster.
ANNOUNCING = ("external.", "intranet.", "cluster.apiUrl")
PLACING = ("cluster.nodeId", "cluster.seed", "cluster.zone", "cluster.role")


def each(value: Any, change: Callable[[str], str]) -> Any:
    if isinstance(value, list):
        return [each(item, change) for item in value]
    return change(value) if isinstance(value, str) else value


def host_of(value: object) -> str:
    found = HOST.match(str(value))
    assert found
    return found[1]


def ip_of(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return None


def names_one_machine(host: str) -> bool:
    ip = ip_of(host)
    return not (ip.is_loopback or ip.is_unspecified) if ip else host not in ("", "localhost")


def is_listener(key: str, setting: Setting) -> bool:
    return setting.type in LISTENER_TYPES and not setting.equal and bool(setting.value) and not key.startswith(ANNOUNCING)


def folder_of(state: State) -> str:
    """The configuration's folder on that machine, whose kind of installation may be another."""
    return f"{Path(state.keys['clientJwt.keys'][0].split(':', 2)[2]).parent}/"


def without_machine(key: str, setting: Setting, state: State) -> Any:
    host = host_of(setting.value)
    if (is_listener(key, setting) and names_one_machine(host)) or (key.startswith(ANNOUNCING) and host and host == state.address):
        return str(setting.value).replace(host, ADDRESS, 1)
    return each(setting.value, lambda text: text.replace(folder_of(state), FOLDER))


def for_this_machine(plan: Plan, value: Any) -> Any:
    address, folder = plan.state.address or LOOPBACK, f"{plan.layout.config_dir}/"
    return each(value, lambda text: text.replace(ADDRESS, address).replace(FOLDER, folder))


def is_foreign_address(key: str, value: object) -> bool:
    """It announces an address that is not the private one, such as the machine's public address."""
    return key.startswith(ANNOUNCING) and bool(ip_of(host_of(value))) and names_one_machine(host_of(value))


def shared_values(config: Config, state: State) -> dict[str, Any]:
    """Leaves out what belongs to the machine: its place, its disks, and what wkim-setup works out for each."""
    result = {}
    for key, setting in config.settings.items():
        value = without_machine(key, setting, state)
        is_own = (key in PLACING or is_foreign_address(key, value) or (setting.type == "path" and not str(value).startswith(FOLDER))
                  or (key in state.keys and items(state.keys[key]) == items(setting.value)))
        if value is not None and (setting.equal or not is_own):
            result[key] = value
    return result


def mark(value: object) -> str:
    return digest(json.dumps(value, sort_keys=True).encode())


def file_name(plan: Plan, path: Path) -> str:
    return str(path).replace(f"{plan.layout.config_dir}/", "./")


def brought_config(plan: Plan) -> Config:
    return Config(plan.layout, plan.brought.files[plan.layout.config].content)


def brought_marks(plan: Plan) -> dict[str, str]:
    marks = {key: mark(value) for key, value in shared_values(brought_config(plan), plan.brought.state).items()}
    return marks | {file_name(plan, path): digest(file.content) for path, file in plan.brought.files.items()}


def translate_keys(plan: Plan) -> dict[str, Any]:
    """What wkim-setup wrote on the other machine, with the paths of this one."""
    source = plan.brought.state
    return {key: each(value, lambda text: text.replace(folder_of(source), f"{plan.layout.config_dir}/")) for key, value in source.keys.items()}


def adapt_copy(plan: Plan, copy: Config) -> None:
    """Gives another machine's wk.yaml the addresses and paths of this one, which has no node yet."""
    state, source = plan.state, plan.brought.state
    for key, setting in copy.settings.items():
        value, host = for_this_machine(plan, without_machine(key, setting, source)), host_of(setting.value)
        if is_listener(key, setting) and state.rehearsal:
            value = f"{str(setting.value).rpartition(':')[0].removesuffix(host)}{LOOPBACK}:{value.rpartition(':')[2]}"
        elif is_listener(key, setting) and host != source.address and checks.is_own_address(host):
            value = setting.value
        elif state.address not in ("", source.address) and is_foreign_address(key, without_machine(key, setting, source)):
            value = None
        if value != setting.value:
            copy.set(key, value)
            if items(source.keys.get(key)) != items(setting.value):
                plan.notes.append(f"{key} was {' '.join(items(setting.value))} on the other machine, and is "
                                  f"{' '.join(items(value)) or 'not set'} on this one.")
    state.keys, state.received = translate_keys(plan), brought_marks(plan)


def is_behind(one: State, other: State) -> bool:
    """The other has a change that this one lacks."""
    return bool(other.history) and other.history[-1] not in one.history


def follow(plan: Plan, before: State, replace: bool) -> None:
    """Begins a `join` on a machine that has a node. The plan has the other machine's state, and `before` is ours."""
    state, source = plan.state, plan.brought.state
    if not replace and (is_behind(source, before) or source.file_time < before.file_time):
        has_crossed = is_behind(source, before) and is_behind(before, source)
        remedy = ("Both machines have a change of their own, so one has to go" if has_crossed else
                  "Either the file is old, or its machine has missed that change: run `wkim-setup` here, and `join` there")
        raise Failure(f"this machine has a change that the file lacks. {remedy}. To give this machine's change up, add --replace")
    if is_behind(source, before):
        # The backup volume may have the version that is given up, and must not take it for a newer one.
        state.history = (before.history + source.history)[-HISTORY_LENGTH:]
    plan.follows = True
    state.keys, state.running, state.received, state.watched = before.keys, before.running, before.received, before.watched
    for path in plan.brought.files:
        content = system.read(path)
        if content is not None and path != plan.layout.config and digest(content) == source.received.get(file_name(plan, path)):
            plan.may_replace(path)


def merge(plan: Plan, config: Config, wanted: dict[str, Any]) -> None:
    state, source, other = plan.state, plan.brought.state, brought_config(plan)
    ours, theirs = shared_values(config, state), shared_values(other, source)
    settings, written_there = config.settings | other.settings, translate_keys(plan)
    kept = []
    for key in ours | theirs:
        if settings[key].equal:
            # wkim-setup's own part in this value is the same as there.
            state.keys = {name: value for name, value in state.keys.items() if name != key}
            state.keys |= {key: written_there[key]} if key in written_there else {}
        if ours.get(key) == theirs.get(key):
            continue
        if key in ours:
            is_ours_alone = mark(ours[key]) not in (state.received.get(key), source.received.get(key))
        else:
            is_ours_alone = key in config.values and items(state.keys.get(key)) != items(config.values[key])
        if is_ours_alone and not settings[key].equal:
            kept.append(key)
        elif key in theirs or settings[key].equal:
            config.set(key, for_this_machine(plan, theirs.get(key)))
        else:
            config.set(key, wanted.get(key))
    if kept:
        plan.notes.append(f"This machine keeps its own {', '.join(kept)}. To take the other's, delete that from {plan.layout.config} and join again.")


def record(plan: Plan, config: Config) -> None:
    """Adds to the history, if the node now runs with something new that all machines need."""
    state = plan.state
    if plan.follows:
        state.received = brought_marks(plan)
    alike = {key: value for key, value in shared_values(config, state).items() if config.settings[key].equal}
    version = mark([state.names, state.origins, state.backends, state.nodes, alike, digest(system.read(plan.layout.app_key) or b"")])[:16]
    number, _, last = (state.history or ["0:"])[-1].partition(":")
    if version != last:
        state.history = [*state.history, f"{int(number) + 1}:{version}"][-HISTORY_LENGTH:]
