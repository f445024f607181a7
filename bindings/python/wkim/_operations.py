"""Results of erasure and of the health check."""
from __future__ import annotations

from ._compat import growing


@growing(frozen=True)
class Erasure:
    """The progress of erasing a user, with the numbers of messages and memberships deleted so far."""
    started_ms: int
    finished_ms: int
    messages: int
    memberships: int
    slots_done: int
    slots_total: int

    @property
    def done(self) -> bool:
        return self.finished_ms != 0


@growing(frozen=True)
class HealthProblem:
    key: str
    severity: str  # critical, degraded or notice
    text: str
    advice: str = ""
    node: int = 0  # 0: the whole cluster
    since_ms: int = 0


@growing(frozen=True)
class Health:
    verdict: str  # healthy, degraded or critical
    ready: bool  # of the node that answers
    reasons: list[HealthProblem]
