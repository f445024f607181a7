#!/usr/bin/env python3
"""Checks that every layout has recorded bytes, and that this build writes and reads them unchanged.

Each release has a file VERSION.txt with what was new in it. Only the file of the version in development is ever
written, and only while everything in the earlier files still holds. See README.
"""
from __future__ import annotations

import argparse
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import sources

HERE = Path(__file__).resolve().parent
# For each layout or writer, the lines of one file: the second word of each, and the rest.
Records = dict[str, dict[str, str]]
FROZEN = "# Released: this file never changes."
OPEN = "# Not released yet: `make layouts-record` writes this file."
GONE = "nothing"
# The decoder refuses these kinds when they are empty, so every sample has them.
REQUIRED = ("key", "uid")
TAG = re.compile(r"tag(\d+)(?:_str)?")
# No value of these kinds begins with the mark of a tag (lib/im/request.c).
AFTER_TAG = ("flag", "opt_flag", "varint", "str", "uid", "key", "u64s", "strs")
# These read whatever follows them, even if they were written without bytes.
GREEDY = ("bytes", "viewer")

ADVICE = {
    "changed": """\
A released layout has changed. Stored rows, logs and older nodes still have the old bytes, which this build would
misread. Undo the change, and do one of these instead:
  - To add a field to an IM_REQUEST, put X(tag1, name) or X(tag1_str, name) in front of a flag, varint, str, uid, key
    or list that is not the first field. It has no bytes while it is 0 or empty. The next one is tag2.
    If the layout has no such place, define a new one.
  - To add a field to a hand-written row, write a new format only when the field is set (lib/store/README).
  - To remove, move or retype a field, leave this layout as it is and define a new one, for a new operation or table.
Set the new field, or use the new layout, only from a new feature level. Then run `make layouts-record`.
CONTRIBUTING.md has an example: "A new setting of a group". For a mere new name, see test/layouts/README.""",
    "tag": """\
A decoder could not tell whether this field is there. A new layout needs no tags, so give it plain fields.
test/layouts/README says where a tag may stand.""",
    "unrecorded": """\
A layout or a field that is new since the last release has no recorded bytes, or other ones. Make sure that it is
only stored or sent from a new feature level, run `make layouts-record`, and commit the file that it writes.""",
    "writer": """\
A hand-written encoder of a release appends other fields than it did. If its bytes reach a row, a log or a peer,
keep them, and write anything new only from a new feature level, as an IM_REQUEST or as a new format.
If what releases stored or sent keeps its bytes, or if these bytes never leave the process, say so with
  make layouts-record REVIEWED="FUNCTION ..."
If the codec is in test/layouts/codecs.c, add its new members there first.""",
}


@dataclass(frozen=True)
class Problem:
    advice: str
    name: str
    text: str


@dataclass(frozen=True)
class Field:
    kind: str
    names: tuple[str, ...]

    @property
    def tag(self) -> str | None:
        """The number of a numbered tag."""
        found = TAG.fullmatch(self.kind)
        return found[1] if found else None

    def continues(self, released: Field) -> bool:
        """A field may gain further names, as long as its first one stays."""
        return (self.kind, self.names[0]) == (released.kind, released.names[0]) and {*released.names} <= {*self.names}


def fields_of(line: str) -> list[Field]:
    return [Field(kind, tuple(names.split(","))) for kind, names in (word.split(":") for word in line.split())]


def read(path: Path) -> Records:
    records: Records = {}
    for line in path.read_text().splitlines() if path.exists() else []:
        if line and not line.startswith("#"):
            name, key, rest = line.split(" ", 2)
            records.setdefault(name, {})[key] = rest
    return records


def write(path: Path, heading: str, records: Records) -> None:
    names = sorted(records, key=lambda name: ("/" in name, name))
    lines = [f"{name} {key} {rest}" for name in names for key, rest in records[name].items()]
    path.write_text("\n".join([heading, *lines]) + "\n")


class Build:
    """The layouts and writers of the source, and the probe that was built from it."""

    def __init__(self, root: Path, probe: str) -> None:
        self.probe = probe
        self.layouts = dict(line.split(" ", 1) for line in self.ask("fields", []))
        self.writers = sources.writers(root)

    def ask(self, command: str, lines: list[str]) -> list[str]:
        done = subprocess.run([self.probe, command], input="".join(f"{line}\n" for line in lines), text=True,
                              stdout=subprocess.PIPE, check=True, timeout=300)
        return done.stdout.splitlines()

    def sample(self, layouts: dict[str, str]) -> Records:
        """Encodes and decodes samples of these fields. A value follows from the field's position in the given list."""
        keys, questions = [], []
        for name, line in layouts.items():
            fields = fields_of(line)
            values = [f"{field.names[0]}={n}" for n, field in enumerate(fields, 1)]
            required = [value for value, field in zip(values, fields, strict=True) if field.kind in REQUIRED]
            samples = {"all": values, "none": required}
            for value, field in zip(values, fields, strict=True):
                # These fields may look like their neighbours in "all", or select a format.
                if field.kind in ("flag", "opt_flag", "tagged", "member") or field.tag:
                    samples[f"only:{field.names[0]}"] = [*required, value]
            keys += [(name, key) for key in samples]
            questions += [" ".join([name, *chosen]) for chosen in samples.values()]
        records = {name: {"fields": line} for name, line in layouts.items()}
        answers = self.ask("samples", questions)
        assert len(answers) == len(keys)
        for (name, key), answer in zip(keys, answers, strict=True):
            data, shortest, *lost = answer.split()
            # A member that came later may decode to a default other than 0.
            sampled = {"everything", *(field.names[0] for field in fields_of(layouts[name]))}
            lost = [field for field in lost if field in sampled]
            notes = [f"shortest={shortest}"] if key == "all" else []
            notes += [f"lost={','.join(lost)}"] if lost else []
            records[name][key] = " ".join([data[1:] or "-", *notes])
        return records


def tag_problem(fields: list[Field]) -> str | None:
    """Why a decoder could mistake a numbered tag for other bytes, or other bytes for it."""
    numbers: dict[str, str] = {}
    for i, field in enumerate(fields):
        if not field.tag:
            continue
        name = field.names[0]
        following = next((other for other in fields[i:] if not other.tag), None)
        if field.tag in numbers:
            return f"{name} has the number of {numbers[field.tag]}"
        if i == 0:
            return f"{name} is the first field, which is also read without the layout, as to find a request's slot"
        if greedy := [other for other in fields[:i] if other.kind in GREEDY]:
            return f"{name} would be read as a part of {greedy[0].names[0]}"
        if not following:
            return f"whatever follows the layout could be read as {name}"
        if following.kind not in AFTER_TAG:
            return f"the first bytes of {following.kind} {following.names[0]} could be read as {name}"
        numbers[field.tag] = name
    return None


def field_problem(released: list[Field], now: list[Field]) -> str | None:
    """Why `now` is neither the released list nor a safe extension of it."""
    kept = {old: next((field for field in now if field.continues(old)), None) for old in released}
    for old, field in kept.items():
        if not field:
            return f"{old.kind} {old.names[0]} is gone, or has another kind or name"
    if released[0].kind == "member":
        return None
    for old, field in zip(released, [field for field in now if field in kept.values()], strict=False):
        if field != kept[old]:
            return f"{field.names[0]} has taken the place of {old.names[0]}"
    for field in now:
        if field not in kept.values() and not field.tag:
            return f"{field.kind} {field.names[0]} was added, and only a numbered tag can be"
    return tag_problem(now)


def check_release(build: Build, version: str, records: Records) -> list[Problem]:
    problems, comparable = [], {}
    for name, lines in records.items():
        if "fields" not in lines:
            continue
        if name not in build.layouts:
            problems.append(Problem("changed", name, f"release {version} has this layout, and it is gone"))
        elif why := field_problem(fields_of(lines["fields"]), fields_of(build.layouts[name])):
            problems.append(Problem("changed", name, f"since release {version}, {why}"))
        else:
            comparable[name] = lines["fields"]
    for name, lines in build.sample(comparable).items():
        for key in [key for key in lines if lines[key] != records[name].get(key)][:1]:
            problems.append(Problem("changed", name, f"the sample '{key}' differs\n"
                                    f"  {version + ':':8}{records[name].get(key)}\n  {'now:':8}{lines[key]}"))
    return problems


def unsafe_new_layouts(released: Records, new: Records) -> list[Problem]:
    """The layouts that no release has, and whose tags are ambiguous."""
    problems = []
    for name in sorted(new.keys() - released.keys()):
        fields = fields_of(new[name]["fields"])
        unnumbered = [field.names[0] for field in fields if field.kind == "tagged"]
        if why := f"{unnumbered[0]} is a tag without a number" if unnumbered else tag_problem(fields):
            problems.append(Problem("tag", name, why))
    return problems


def changed_writers(build: Build, known: Records) -> dict[str, str]:
    """The recorded writers that append something else now, with what that is. A function may move or be renamed."""
    unrecorded = {writes for place, writes in build.writers.items() if place not in known}
    changed = {}
    for place, lines in known.items():
        now = build.writers.get(place, GONE)
        if lines.get("writes", now) != now and not (now == GONE and lines["writes"] in unrecorded):
            changed[place] = now
    return changed


def report(problems: list[Problem], total: int) -> int:
    for advice, text in ADVICE.items():
        found = [problem for problem in problems if problem.advice == advice]
        for problem in found:
            print(f"{problem.name}: {problem.text}")
        if found:
            print(f"\n{text}\n")
    failed = len({problem.name for problem in problems})
    print(f"{total - failed} passed, {failed} failed")
    return int(failed > 0)


def version_of(root: Path) -> str:
    return ".".join(re.findall(r"_(?:MAJOR|MINOR|PATCH) (\d+)", (root / "include/wkim/version.h").read_text()))


def run(options: argparse.Namespace) -> int:
    build = Build(options.root, options.probe)
    own = options.records / f"{version_of(options.root)}.txt"
    files = sorted(options.records.glob("*.*.*.txt"), key=lambda path: [int(n) for n in path.stem.split(".")])
    frozen = [path for path in files if path != own or FROZEN in path.read_text()]
    if own in frozen and options.command != "check":
        raise SystemExit(f"{own.stem} is released, so its bytes stay. Raise the version in include/wkim/version.h.")

    problems: list[Problem] = []
    released: Records = {}
    for path in frozen:
        records = read(path)
        problems += check_release(build, path.stem, records)
        released.update(records)
    broken = {problem.name for problem in problems}
    new = build.sample({name: line for name, line in build.layouts.items()
                        if name not in broken and line != released.get(name, {}).get("fields")})
    problems += unsafe_new_layouts(released, new)

    pending = {} if own in frozen else read(own)
    reviewed = {place: lines for place, lines in pending.items() if "writes" in lines}
    known = {**released, **reviewed}
    changed = changed_writers(build, known)
    for place, now in changed.items():
        if options.command == "record" and {place, place.partition(":")[2]} & {*options.reviewed}:
            reviewed[place] = {"writes": now}
        else:
            problems.append(Problem("writer", place, f"its fields differ\n  before: {known[place]['writes']}\n"
                                                     f"  now:    {now}"))

    total = len({*build.layouts, *known, *pending})
    if options.command == "check":
        stale = (new.keys() | pending.keys()) - reviewed.keys() - {problem.name for problem in problems}
        problems += [Problem("unrecorded", name, f"{own.name} does not have its present bytes")
                     for name in sorted(stale) if new.get(name) != pending.get(name)]
        return report(problems, total)
    if options.command == "freeze":
        if problems:
            return report(problems, total)
        for place in {*build.writers, *(place for place in known if "writes" in known[place])}:
            now = {"writes": build.writers.get(place, GONE)}
            if now != released.get(place):
                reviewed[place] = now
    elif any(problem.advice in ("changed", "tag") for problem in problems):
        return report(problems, total)
    write(own, FROZEN if options.command == "freeze" else OPEN, {**new, **reviewed})
    print(f"{own.name} has {len(new)} layouts and {len(reviewed)} hand-written encoders")
    return report(problems, total) if problems else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=("source", "check", "record", "freeze"))
    parser.add_argument("probe", help="the built probe; for `source`, the C file to write for it")
    parser.add_argument("reviewed", nargs="*", help="for `record`, the hand-written encoders whose change is meant")
    parser.add_argument("--root", type=Path, default=HERE.parents[1], help="the tree that the probe was built from")
    parser.add_argument("--records", type=Path, default=HERE, help="the folder of the recorded bytes")
    options = parser.parse_args()
    if options.command != "source":
        return run(options)
    target, source = Path(options.probe), sources.probe_source(options.root)
    # An unchanged file keeps its time, so that make does not compile it again.
    if not target.exists() or target.read_text() != source:
        target.write_text(source)
    return 0


if __name__ == "__main__":
    sys.exit(main())
