"""Results of erasure, of the health check, of verification and of recovery."""
from dataclasses import dataclass


@dataclass(frozen=True)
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


@dataclass(frozen=True)
class HealthProblem:
    key: str
    severity: str  # critical, degraded or notice
    text: str
    advice: str = ""
    node: int = 0  # 0: the whole cluster
    since_ms: int = 0


@dataclass(frozen=True)
class Health:
    verdict: str  # healthy, degraded or critical
    ready: bool  # of the node that answers
    reasons: list[HealthProblem]


@dataclass(frozen=True)
class StopAnswer:
    """Whether a node may be stopped now.  As a condition, it is true only if the node may."""
    node: int
    may_stop: bool
    reason: str  # why not; empty if it may
    settled: bool  # all slots are served, no change is pending, and there is no fault
    fault: bool  # there is an outage, or a problem that a restart would worsen

    def __bool__(self) -> bool:
        return self.may_stop


@dataclass(frozen=True)
class Verification:
    """The progress of a node's latest check of its data, and what is not repaired yet (docs/operations/repair.md)."""
    state: str  # idle, running or done
    started_ms: int
    finished_ms: int  # 0 until then
    last_pass_ms: int  # the end of the last complete pass; 0 if none is known
    tables_checked: int
    slots_compared: int
    slots_left: int
    differences: int  # comparisons that found one
    damaged_tables: int
    damaged_slots: int
    disputed_slots: int  # without a majority of equal replicas
    lossy_slots: int  # left incomplete by repair-data
    aside_slots: int  # with messages that a repair has set aside

    @property
    def done(self) -> bool:
        return self.state == "done"


@dataclass(frozen=True)
class RecoverySlot:
    """A slot without a majority, and the survivor that continues it."""
    slot: int
    node: int
    replica: str  # intact, lossy, partial or empty


@dataclass(frozen=True)
class RecoveryPlan:
    """What a recovery does (docs/operations/recovery.md)."""
    nodes: list[int]  # whose data is given up
    controller: int  # the node that continues the cluster metadata
    slots: list[RecoverySlot]
    text: str  # the same in English, with what can be lost
