"""Paired runs: the same load on two sides, one right after the other, in an order that alternates by round.

Every measurement starts its own servers on empty folders, and nothing else of ours runs meanwhile. Two
processes of one program can differ by a tenth for as long as they live, so each round needs new ones.
"""

import dataclasses
import http.client
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import machine
from programs import Failed, stop_all

Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Run:
    """What a load is given for one measurement."""

    folder: pathlib.Path
    seconds: float
    side: str
    program: pathlib.Path
    nodes: int  # 0: as many as the load asks for
    size: float = 1

    def scaled(self, full: int) -> int:
        return max(1, round(full * self.size))


Load = Callable[[Run], Figures]


@dataclasses.dataclass(frozen=True)
class Row:
    """One comparison. Its ratios are side / reference."""

    title: str
    load: Load
    side: str = "build"
    reference: str = "release"
    targets: Mapping[str, str] = dataclasses.field(default_factory=dict)  # by figure; printed, never enforced
    default: bool = False


class Rounds:
    """Measures rows. Those that share a load and a side share the measurement."""

    def __init__(self, rows: Mapping[str, Row], programs: Mapping[str, pathlib.Path], seconds: float,
                 nodes: int = 0, size: float = 1) -> None:
        """`programs` are by side; a side without one runs that of "build"."""
        self.rows, self.programs, self.seconds, self.nodes, self.size = rows, programs, seconds, nodes, size
        self.rounds: list[dict[tuple[Load, str], Figures]] = []
        self.failures: list[str] = []
        self.others_cores: list[float] = []

    def measure(self, load: Load, side: str) -> Figures:
        others = machine.Others()
        with tempfile.TemporaryDirectory(prefix="wkim-perf-") as folder:
            try:
                return load(Run(pathlib.Path(folder), self.seconds, side,
                                self.programs.get(side, self.programs["build"]), self.nodes, self.size))
            finally:
                stop_all()
                self.others_cores.append(others.cores())

    def plan(self, backwards: bool) -> list[tuple[str, Load, str]]:
        """A label, a load and a side for each measurement of a round, with the sides of a load next to each other."""
        sides: dict[Load, list[str]] = {}
        labels: dict[Load, str] = {}
        for name, row in self.rows.items():
            labels.setdefault(row.load, name)
            known = sides.setdefault(row.load, [])
            known += [side for side in dict.fromkeys((row.reference, row.side)) if side not in known]
        return [(labels[load], load, side) for load, known in sides.items() for side in known[::-1 if backwards else 1]]

    def run(self, count: int, verbose: bool = False) -> None:
        """A measurement that fails is recorded in `failures` and does not keep the others from running."""
        for number in range(count):
            self.rounds.append({})
            for label, load, side in self.plan(backwards=number % 2 == 1):
                where = f"round {number + 1} {label} {side}"
                try:
                    figures = self.rounds[-1][load, side] = self.measure(load, side)
                except (Failed, OSError, subprocess.SubprocessError, http.client.HTTPException) as error:
                    self.failures.append(f"{where}: {type(error).__name__}: {error}")
                    print("FAILED", self.failures[-1], flush=True)
                    continue
                if verbose:
                    text = ", ".join(f"{key} {machine.number(value)}" for key, value in figures.items())
                    print(f"{where}: {text}; others {self.others_cores[-1]:.1f} cores", file=sys.stderr, flush=True)

    def summary(self, row: Row) -> dict[str, dict[str, Any]]:
        """By figure: each side's values and their median, and the median and range of the rounds' ratios."""
        keys = (row.load, row.side), (row.load, row.reference)
        pairs = [(found[keys[0]], found[keys[1]]) for found in self.rounds if all(key in found for key in keys)]
        result = {}
        for figure in [name for name in pairs[0][0] if name in pairs[0][1]] if pairs else []:
            ours, theirs = ([pair[i][figure] for pair in pairs] for i in (0, 1))
            ratios = [ours[i] / theirs[i] for i in range(len(pairs)) if theirs[i]]
            result[figure] = {
                "side": statistics.median(ours),
                "reference": statistics.median(theirs),
                "ratio": statistics.median(ratios) if ratios else None,
                "range": [min(ratios), max(ratios)] if ratios else None,
                "target": row.targets.get(figure),
                "rounds": {"side": ours, "reference": theirs},
            }
        return result


def ratio_text(figure: Mapping[str, Any]) -> str:
    if figure["ratio"] is None:
        return "-"
    digits = 2 if figure["ratio"] >= 0.1 else 3
    low, high = figure["range"]
    return f"x {figure['ratio']:.{digits}f} ({low:.{digits}f} to {high:.{digits}f})"


def select(table: Mapping[str, Row], names: Sequence[str]) -> dict[str, Row]:
    unknown = [name for name in names if name not in table]
    if unknown:
        raise ValueError(f"unknown: {', '.join(unknown)}; choose from {', '.join(table)}")
    return {name: table[name] for name in names}
