"""What the operator has asked for, and what wkim-setup has written. Every run plans from this record."""

from __future__ import annotations

import dataclasses
import json
from dataclasses import dataclass, field
from typing import Any

from . import system
from .layout import STATE_DIR

PATH = STATE_DIR / "state.json"


@dataclass
class State:
    # A random id, which tells this server's backups and nodes from those of others. It is empty before the set-up.
    server: str = ""
    name: str = ""
    origins: list[str] = field(default_factory=list)
    # The networks from which a back-end may call the HTTP API under the public name.
    backends: list[str] = field(default_factory=list)
    backups: str = ""
    proxy: bool = True
    alerts: bool = False
    # The machine has a trial copy of the server, without its name, backups and alerts.
    rehearsal: bool = False

    # The id of each node by its private address. A single server has none.
    nodes: dict[str, int] = field(default_factory=dict)
    highest_id: int = 1
    address: str = ""
    # The first node has started as a cluster. Before that, it refuses to start with cluster.seed.
    is_cluster: bool = False
    join_token: str = ""
    shared_folder: str = ""

    # The hashes of what was written to each path. A path has two while it is being replaced.
    written: dict[str, list[str]] = field(default_factory=dict)
    # The values that were written to keys of wk.yaml.
    keys: dict[str, Any] = field(default_factory=dict)
    # The services that have not yet read their changed files.
    stale: list[str] = field(default_factory=list)
    # The progress of a restore that has not ended.
    restore: dict[str, Any] = field(default_factory=dict)

    @property
    def hosts(self) -> list[str]:
        return list(self.nodes) or ["127.0.0.1"]

    @property
    def peers(self) -> list[str]:
        return [address for address in self.nodes if address != self.address]

    @staticmethod
    def decode(content: bytes, source: object) -> State:
        try:
            return State(**json.loads(content))
        except (ValueError, TypeError) as error:
            raise system.Failure(f"{source} is damaged, or a later release wrote it: {error}") from None

    @staticmethod
    def load() -> State:
        content = system.read(PATH)
        return State() if content is None else State.decode(content, PATH)

    def encode(self) -> bytes:
        fields = dataclasses.asdict(self)
        if not self.rehearsal:
            del fields["rehearsal"]  # After a rollback, 0.9.0 would refuse it.
        return json.dumps(fields, indent=1).encode() + b"\n"

    def for_another_machine(self) -> State:
        return dataclasses.replace(self, written={}, stale=[], restore={})

    def save(self) -> None:
        STATE_DIR.mkdir(mode=0o700, exist_ok=True)
        system.write(PATH, self.encode(), 0o600)
