"""What may grow, and by how much. Each check yields the bounds that were exceeded."""

import collections
import dataclasses
import statistics
from collections.abc import Iterator

from nodes import IDLE_S, LOG_BYTES, MIB, SEGMENT_BYTES, load
from traffic import FRIENDS, WEEKLY_MESSAGES

# What comes and goes in a week.
USER, GROUP, DIRECT_CHAT, DRAFT = 1, 1, len(FRIENDS), 1
ORDERS, AWAKE = 4, 128  # index rows of a chat; an account's chats become dormant when so many are awake

# The rows that may stay of these for good. No other table may grow.
KEPT = {
    "CHANNEL": USER + GROUP + DIRECT_CHAT,  # sequence numbers never repeat, and bans outlive a user
    "SENT": DIRECT_CHAT,  # who_may_write "known" asks whether the peer who stays has ever written
    "REVOKED": USER,  # the user's JWTs stay invalid
    "CONVERSATION": DRAFT,  # the peer who stays still sees the chat with a draft
    "CONV_EXTRA": DRAFT,
    "CONV_INDEX": ORDERS * DRAFT,  # these two belong to that conversation once its account is large
    "SLEEPERS": DRAFT,
}
# By how many rows two counts may differ. The feed is trimmed in steps, a restart can put off the removal of unused
# rows to a later week, and some rows follow the leaders and connections.
NOISE = collections.defaultdict(lambda: 6, FEED=4 * WEEKLY_MESSAGES, TOMBSTONE=80, WITHDRAWN=80, SWEEP=2 * load.SLOTS,
                                HOLDER=3 * load.SLOTS, DELIVERED=load.SLOTS, FORGOTTEN=load.SLOTS,
                                SLEEPERS=AWAKE)
IDLE_ROWS = 30 * load.SLOTS * IDLE_S  # each slot polls its queues, however many chats it has


@dataclasses.dataclass
class Sample:
    """One node at the end of a week."""
    fullness: float
    files: collections.Counter[str]
    memory: int


@dataclasses.dataclass
class Census:
    week: int
    idle_rows: int
    rows: collections.Counter[str]  # by table, the sum of all replicas


def rows(first: Census, last: Census, replicas: int) -> Iterator[str]:
    weeks = last.week - first.week
    for table in sorted(last.rows):
        before, after = first.rows[table] / replicas, last.rows[table] / replicas
        allowed = before * 1.05 + NOISE[table] + KEPT.get(table, 0) * weeks
        if after > allowed:
            yield f"{table} grew from {before:.0f} to {after:.0f} rows in {weeks} weeks; {allowed:.0f} are allowed"


def idle_reads(censuses: list[Census]) -> Iterator[str]:
    for census in censuses:
        if census.idle_rows >= IDLE_ROWS:
            yield f"{census.idle_rows} rows were read while idle in week {census.week}; the limit is {IDLE_ROWS}"


def levels_off(what: str, values: list[int], factor: float, slack: int) -> Iterator[str]:
    half = len(values) // 2
    before, after = statistics.median(values[:half]), statistics.median(values[half:])
    if after > before * factor + slack:
        yield f"{what} grew from {before / MIB:.1f} to {after / MIB:.1f} MiB"


def disk_use(samples: list[Sample]) -> Iterator[str]:
    yield from levels_off("the tables", [s.files["tables"] for s in samples], 1.1, 0)
    yield from levels_off("the other files", [s.files["other"] for s in samples], 1.1, MIB // 4)


def log_size(samples: list[Sample]) -> Iterator[str]:
    size = statistics.median(s.files["log"] for s in samples)
    if size > LOG_BYTES + 2 * SEGMENT_BYTES:
        yield f"the log takes {size / MIB:.1f} MiB with a storage.logSize of {LOG_BYTES // MIB} MiB"


def memory(samples: list[Sample]) -> Iterator[str]:
    yield from levels_off("resident memory", [s.memory for s in samples], 1.2, 8 * MIB)


def fullness(samples: list[Sample], wanted: float) -> Iterator[str]:
    """A run on emptier disks would prove less than it says."""
    median = statistics.median(s.fullness for s in samples)
    if median < wanted - 0.05:
        yield f"the disks were only {median:.0%} full"
