"""Verification passes, as the closing check of any test with running servers."""
from collections.abc import Sequence
from typing import Any

import server as srv

FINDINGS = ("differences", "damaged_tables", "damaged_slots", "disputed_slots")


def status(node: srv.Server) -> dict[str, Any]:
    code, answer = node.call("GET", "/cluster/verify")
    assert code == 200, answer
    return dict(answer)


def finished(node: srv.Server) -> dict[str, Any]:
    def done() -> dict[str, Any]:
        seen = status(node)
        assert seen["state"] == "done", (seen, node.tail(10))
        return seen
    return dict(srv.eventually(done, 180))


def problems(nodes: Sequence[srv.Server]) -> list[str]:
    """Runs a pass on every node.  Differences that an earlier pass has repaired count too."""
    for node in nodes:
        assert node.post("/cluster/verify", {})[0] == 200
    found = [str(seen) for seen in map(finished, nodes) if any(seen[key] for key in FINDINGS)]
    return found + [line for node in nodes for line in node.tail(1_000_000).splitlines() if "replicas_differ" in line]
