"""Reads test/suites.txt and finds the suites that it leaves out."""
import math
import re
from dataclasses import dataclass
from pathlib import Path

TABLE = "test/suites.txt"
RUNS = ("check", "ci", "full", "release", "manual")
MODES = ("host", "own", "idle", "alone")
DATA_FOLDERS = {"vectors", "__pycache__"}


@dataclass(frozen=True)
class Step:
    run: str
    mode: str
    cores: float  # infinite if it needs the whole machine
    cpu_seconds: int  # 0 if it has not been measured
    after: tuple[str, ...]
    target: str
    arguments: tuple[str, ...]

    def __str__(self) -> str:
        return " ".join(("make", self.target, *self.arguments))

    @property
    def prepares(self) -> bool:
        """It installs or builds, and runs no test."""
        return bool(re.search(r"-(builds?|deps)$", self.target))


def read(root: Path) -> list[Step]:
    """Raises ValueError for a malformed row."""
    steps: list[Step] = []
    for number, line in enumerate((root / TABLE).read_text().splitlines(), 1):
        words = line.partition("#")[0].split()
        if not words:
            continue
        mode = len(words) > 4 and re.fullmatch(rf"({'|'.join(MODES)})(?::(\d+(?:\.\d+)?))?", words[1])
        if not mode or words[0] not in RUNS or not re.fullmatch(r"\d+|-", words[2]):
            raise ValueError(f"{TABLE}:{number}: expected {'|'.join(RUNS)} {'|'.join(MODES)}[:CORES] CPU AFTER TARGET")
        after = () if words[3] == "-" else tuple(words[3].split(","))
        step = Step(words[0], mode[1], float(mode[2] or math.inf), int(words[2].strip("-") or 0), after, words[4], tuple(words[5:]))
        for target in after:
            if target not in (earlier.target for earlier in of_run(steps, step.run)):
                raise ValueError(f"{TABLE}:{number}: {target} is not an earlier step of {step.run}")
        steps.append(step)
    return steps


def of_run(steps: list[Step], run: str) -> list[Step]:
    """The full run also has the steps of ci, apart from those that are short forms of its own."""
    own = {step.target for step in steps if step.run == run}
    return [step for step in steps if step.run == run or (run, step.run) == ("full", "ci") and step.target not in own]


def cpu_seconds(steps: list[Step]) -> int:
    return sum(max(step.cpu_seconds, 1) for step in steps)


def part(steps: list[Step], number: int, count: int) -> list[Step]:
    """The steps for machine `number` of `count`, which together run every step.

    Each machine gets the preparations that hold back all other steps. Steps that AFTER connects stay on one machine.
    """
    shared = [step for step in steps if step.prepares and step.mode == "alone"]
    groups: list[list[Step]] = []
    for step in steps:
        if step not in shared:
            earlier = [group for group in groups if any(other.target in step.after for other in group)]
            groups = [group for group in groups if group not in earlier]
            groups.append([*(other for group in earlier for other in group), step])
    parts: list[list[Step]] = [[] for _ in range(count)]
    for group in sorted(groups, key=cpu_seconds, reverse=True):
        min(parts, key=cpu_seconds).extend(group)
    return [step for step in steps if step in shared or step in parts[number - 1]]


def problems(root: Path) -> list[str]:
    """Targets without a row, rows without a target, and tests that no target runs."""
    make = "\n".join(path.read_text() for path in (root / "Makefile", *sorted(root.glob("*/*/targets.mk"))))
    make = make.replace("\\\n", " ")
    assigned = {step.target for step in read(root)}
    other = " ".join(re.findall(r"^HELP_\w+ [:+]= (.*)", make, re.M)).split()
    targets, suites = set(), set()
    for names, rule in re.findall(r"^([a-z][a-z0-9 -]*):(?!=)(.*(?:\n\t.*)*)", make, re.M):
        targets.update(names.split())
        suites.update(name for name in names.split() if "test/suites.sh" in rule or "## " in rule and name not in other)
    found = [f"make {name} has no row (if it is not a suite, add it to a HELP_ list of the Makefile)"
             for name in sorted(suites - assigned)]
    found += [f"there is no target {name}" for name in sorted(assigned - targets)]
    for folder in sorted(path for path in (root / "test").iterdir() if path.is_dir() and path.name not in DATA_FOLDERS):
        if not re.search(rf"\btest/{re.escape(folder.name)}\b", make):
            found.append(f"no target runs test/{folder.name}")
        elif f"discover -s test/{folder.name}" not in make:
            found += [f"no target runs {path.relative_to(root)}" for path in unreached(folder, make)]
    return found


def unreached(folder: Path, make: str) -> list[Path]:
    """The test_*.py that neither a makefile nor a runner in their folder names."""
    runners = [path for path in folder.iterdir() if path.suffix in (".py", ".sh") and not path.name.startswith("test_")]
    text = make + "".join(path.read_text() for path in runners)
    if 'glob("test_*.py")' in text or f"test/{folder.name}/test_$(" in text:
        return []
    return [path for path in sorted(folder.glob("test_*.py")) if not re.search(rf"\b{path.stem}\b", text)]
