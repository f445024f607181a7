"""What servers do, in counts that depend little on the speed of the machine."""

import pathlib
from collections.abc import Sequence

from paired import Figures
from programs import Node, read

METRICS = {"raft_each": "wkim_raft_messages_sent_total", "syncs_each": "wkim_fsync_duration_seconds_count",
           "rows_read_each": "wkim_store_rows_read_total"}


def wake_ups(node: Node) -> int:
    """How often its threads were given a core, also after they had been preempted."""
    return sum(int(line.split()[1]) for path in pathlib.Path(f"/proc/{node.pid}/task").glob("*/status")
               for line in read(path).splitlines() if "ctxt_switches:" in line)


class Counts:
    """Sums over the nodes, from now on."""

    def __init__(self, nodes: Sequence[Node], token: str = "") -> None:
        self.nodes, self.token = nodes, token
        self.before = self.totals()

    def totals(self) -> Figures:
        found = {key: sum(node.metric(name, self.token) for node in self.nodes) for key, name in METRICS.items()}
        return found | {"wake_ups_each": sum(map(wake_ups, self.nodes))}

    def per(self, operations: int) -> Figures:
        return {key: (total - self.before[key]) / operations for key, total in self.totals().items()}
