"""Says in the manifest where the source is complete, because `import --continue` deletes only there what it lacks.

Exports are cut in a zone that they do not state, and can lack any day's file. So nothing is assumed about that zone:
the times of the messages show which part of each day certainly belongs to its file."""

from __future__ import annotations

import contextlib
import json
import sqlite3
from dataclasses import dataclass
from datetime import date
from typing import Any, NamedTuple

from . import times
from .account import Unreadable

HOUR_MS, DAY_MS = 3_600_000, 86_400_000
ZONE_STEP_MS = HOUR_MS // 4  # every zone's midnight is a multiple of it
DAY_ENDS_EVERYWHERE_MS = 36 * HOUR_MS  # after its beginning in UTC
UNLISTED_BYTES_MAX = 1 << 20  # a manifest has at most 4 MiB


class Since(NamedTuple):
    ms: int
    is_exact: bool  # it has a time of day and a zone


class Day(NamedTuple):
    number: int
    first_ms: int
    last_ms: int


def parse_since(text: str | None, zone: str | None, order: str | None) -> Since | None:
    if text is None:
        return None
    if text == "0":
        return Since(0, True)
    try:
        ms = times.Clock(zone or "UTC", order).microseconds(text) // 1000
    except Unreadable as error:
        raise ValueError(f"--since: {error}") from None
    plain = " ".join(text.lower().split())
    found = next(filter(None, (form.fullmatch(plain) for form in times.FORMS)), None)
    return Since(ms, not found or bool(found["h"] and (found["zone"] or zone)))


def day_number(name: str) -> int:
    """The days since 1970 of a file's name. Files with other names share the day 0."""
    with contextlib.suppress(ValueError):
        return max((date.fromisoformat(name) - date(1970, 1, 1)).days, 0)
    return 0


def apart(days: list[Day]) -> list[Day]:
    """Those whose times lie after all earlier days' and before all later ones'. The others were not filed by time."""
    def ascending(values: list[tuple[int, int]]) -> list[bool]:
        found, reached = [], -(1 << 63)
        for first, last in values:
            found.append(first > reached)
            reached = max(reached, last)
        return found

    forwards = ascending([(day.first_ms, day.last_ms) for day in days])
    backwards = ascending([(-day.last_ms, -day.first_ms) for day in reversed(days)])[::-1]
    return [day for day, a, b in zip(days, forwards, backwards, strict=False) if a and b]


def widened(days: list[Day]) -> list[Day]:
    """The times of day that occur on any day belong to every day, apart from an hour for a change of the clocks."""
    opens = min(day.first_ms - day.number * DAY_MS for day in days) + HOUR_MS
    closes = max(day.last_ms - day.number * DAY_MS for day in days) - HOUR_MS
    wide = [Day(n, first - first % ZONE_STEP_MS, last - last % ZONE_STEP_MS + ZONE_STEP_MS - 1) for n, first, last in days]
    if 0 < closes - opens < DAY_MS - HOUR_MS:
        wide = [Day(n, min(first, n * DAY_MS + opens), max(last, n * DAY_MS + closes)) for n, first, last in wide]
    wide[0] = wide[0]._replace(first_ms=days[0].first_ms)  # the export may begin at any time of that day
    return wide if apart(wide) == wide else days


@dataclass
class Span:
    first_ms: int
    last_ms: int
    has_only_roots: bool = True


class Coverage:
    def __init__(self) -> None:
        self.has_day_files = False
        self.spans: dict[int, Span] = {}  # by day, over all chats
        self.damaged_days: set[int] = set()
        self.lacks_rows = False  # some of a table's messages are unreadable
        self.has_member_lists = False
        self.unlisted: set[str] = set()  # groups that are an exception to that

    def add_message(self, day: int, ms: int, is_root: bool) -> None:
        span = self.spans.setdefault(day, Span(ms, ms))
        span.first_ms, span.last_ms = min(span.first_ms, ms), max(span.last_ms, ms)
        span.has_only_roots &= is_root

    def days(self) -> list[Day]:
        """An export of the recent past may begin with the old roots of recent replies, without the rest of their days."""
        begins = min((number for number, span in self.spans.items() if not span.has_only_roots), default=0)
        days = apart([Day(number, span.first_ms, span.last_ms) for number, span in sorted(self.spans.items()) if number >= begins])
        return [day for day in widened(days) if day.number not in self.damaged_days] if days else []

    def manifest(self, db: sqlite3.Connection, since: Since | None, all_read: bool) -> dict[str, Any]:
        """Call it after the sort. Unless all rows were read, any list of members may lack some."""
        unlisted = sorted(self.unlisted)
        all_members = self.has_member_lists and all_read and len(json.dumps(unlisted)) <= UNLISTED_BYTES_MAX
        fields: dict[str, Any] = {"all_members": all_members}
        if all_members and unlisted:
            fields["unlisted"] = unlisted
        if since and since.is_exact:
            fields["since_ms"] = since.ms
        elif since:
            (first,) = db.execute("select min(ms) from messages where ms >= ?", (since.ms,)).fetchone()
            fields["since_ms"] = min(first or 1 << 62, since.ms + DAY_ENDS_EVERYWHERE_MS)
        has_everything = fields.get("since_ms") == 0 and not self.damaged_days
        if self.lacks_rows:
            fields["days"] = []
        elif self.has_day_files and not has_everything:
            fields["days"] = self.days()
        return fields
