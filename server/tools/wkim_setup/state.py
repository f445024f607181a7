"""What the operator has asked for, and what wkim-setup has written. Every run plans from this record."""

from __future__ import annotations

import dataclasses
import json
from dataclasses import dataclass, field
from typing import Any

from . import system
from .layout import STATE_DIR

PATH = STATE_DIR / "state.json"
LOCAL_API = "127.0.0.1:5001"
# 0.9.0 refuses a field that it does not know, and after a rollback its nightly backup reads this record. So later
# fields are stored below this name in `keys`, where it ignores them. `rehearsal` is not, because it must refuse that.
LATER = "wkim-setup"
FIRST_FIELDS = ("server", "name", "origins", "backups", "proxy", "alerts", "nodes", "highest_id", "address", "is_cluster",
                "join_token", "shared_folder", "written", "keys", "stale", "restore")


@dataclass
class State:
    # A random id, which tells this server's backups and nodes from those of others. It is empty before the set-up.
    server: str = ""
    name: str = ""
    # The proxy still serves these, because pages and open clients have them.
    former_names: list[str] = field(default_factory=list)
    # The key from before the last rotation is still valid.
    has_old_key: bool = False
    origins: list[str] = field(default_factory=list)
    # The networks from which a back-end may call the HTTP API under the public name.
    backends: list[str] = field(default_factory=list)
    backups: str = ""
    proxy: bool = True
    # How this machine has reached the operator's own proxy: by "name", and as its local "proxy". The verdict watches those.
    watched: list[str] = field(default_factory=list)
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
    # The words of a `rotate-key`, `retire` or first `join` that has not ended, and the key that is about to replace app.key.
    unfinished: list[str] = field(default_factory=list)
    new_key: str = ""
    # Which run of the node wkim-setup saw last, and with which settings.
    running: dict[str, str] = field(default_factory=dict)
    # The latest versions of what all machines must have, and the hashes of what `join` last brought. See changes.py.
    history: list[str] = field(default_factory=list)
    received: dict[str, str] = field(default_factory=dict)
    # When the file of this machine's last `join` was written. In such a file, it is that file's own time.
    file_time: float = 0

    @property
    def names(self) -> list[str]:
        return [self.name, *self.former_names]

    @property
    def hosts(self) -> list[str]:
        return list(self.nodes) or ["127.0.0.1"]

    @property
    def peers(self) -> list[str]:
        return [address for address in self.nodes if address != self.address]

    @staticmethod
    def decode(content: bytes, source: object) -> State:
        try:
            fields = json.loads(content)
            later = fields.get("keys", {}).pop(LATER, {})
            api = later.pop("httpAddr", LOCAL_API)
            if fields.get("keys"):
                fields["keys"]["httpAddr"] = api
            return State(**fields, **later)
        except (ValueError, TypeError, AttributeError) as error:
            raise system.Failure(f"{source} is damaged, or a later release wrote it: {error}") from None

    @staticmethod
    def load() -> State:
        content = system.read(PATH)
        return State() if content is None else State.decode(content, PATH)

    def encode(self) -> bytes:
        later = dataclasses.asdict(self)
        fields = {name: later.pop(name) for name in (*FIRST_FIELDS, *(["rehearsal"] if self.rehearsal else []))}
        # 0.9.0 left httpAddr to `init`. It would remove the key from wk.yaml, and so open the API on all addresses.
        later["httpAddr"] = fields["keys"].pop("httpAddr", LOCAL_API)
        fields["keys"][LATER] = later
        return json.dumps(fields, indent=1).encode() + b"\n"

    def for_another_machine(self) -> State:
        return dataclasses.replace(self, written={}, stale=[], watched=[], restore={}, unfinished=[], new_key="", running={})

    def save(self) -> None:
        STATE_DIR.mkdir(mode=0o700, exist_ok=True)
        system.write(PATH, self.encode(), 0o600)
