"""Collects the warnings of a conversion, and turns them into the exit status."""

from __future__ import annotations

import sys
import time
from collections import Counter


class Findings:
    """Counts each kind of finding, and keeps its first case as an example."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()
        self.first: dict[str, object] = {}

    def add(self, text: str, case: object, count: int = 1) -> None:
        self.counts[text] += count
        self.first.setdefault(text, case)

    def lines(self) -> list[str]:
        return [
            f"{text}: {self.first[text]}" + (f" ({count} in all)" if count > 1 else "")
            for text, count in self.counts.items()
        ]


class Report:
    """Warnings need the user's attention."""

    def __init__(self) -> None:
        self.warnings = Findings()
        self.left_out: Counter[str] = Counter()  # rows that libwkim does not need, by their description
        self.shown_at = 0.0

    def warn(self, text: str, case: object, count: int = 1) -> None:
        self.warnings.add(text, case, count)

    def progress(self, step: str, done: int, total: int) -> None:
        if done == total or time.monotonic() > self.shown_at + 2:
            self.shown_at = time.monotonic()
            print(f"{step}: {done} of {total}", file=sys.stderr)

    def finish(self) -> int:
        lines = [f"warning: {line}" for line in self.warnings.lines()]
        for line in lines:
            print(line, file=sys.stderr)
        return 1 if lines else 0
