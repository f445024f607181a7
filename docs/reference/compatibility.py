"""Makes compatibility.md from lib/config/compat.def and compatibility.toml.

Every row of compat.def must be placed under exactly one feature of compatibility.toml, so that none is left out.

usage: compatibility.py            fails if the page is stale, or if the two tables disagree
       compatibility.py --write    writes the page
"""
import re
import sys
import tomllib
from collections.abc import Iterator
from typing import Any, NamedTuple

from generated import FOLDER, ROOT, anchor, page, table, write_or_check

sys.path.append(str(ROOT / "test/guides"))
from config_reference import compat_rows, key_rows

Feature = dict[str, Any]


class Row(NamedTuple):
    """Something that `defaults` or `compat` selects."""
    name: str  # of a switch or a key; an effect has none
    selectors: list[str]  # the settings that turn it on
    text: str
    is_switch: bool = False


def selectors() -> dict[str, str]:
    """The settings as one writes them, by their ids in compat.def."""
    defaults = {f"D{key}": f"defaults: {name}" for key, _, name in reversed(compat_rows("WK_DEFAULTS"))}
    return defaults | {key: f"compat: [{name}]" for key, name, _ in compat_rows("WK_PRESET")}


def rows_of_compat_def() -> Iterator[Row]:
    by_id, values = selectors(), compat_rows("WK_VALUE")
    built_in = {key: f"`{default}`" if default else "empty" for key, _, default, *_ in key_rows()}
    for _, name, among, text in compat_rows("WK_SWITCH"):
        implied = "".join(f". `{key}` defaults to `{value}`" for switch, key, value in values if switch == name and key not in text)
        yield Row(name, [by_id[key] for key in re.findall(r"[A-Z]\w+", among)], text + implied, is_switch=True)
    for name, text in compat_rows("WK_EFFECT"):
        preset = f"compat: [{name}]"
        yield Row("", [preset if preset in by_id.values() else f"defaults: {name}"], text)
    for name, key, value in values:
        if f"defaults: {name}" in by_id.values():
            yield Row(key, [f"defaults: {name}"], f"`{key}` is `{value}` instead of {built_in[key]}")


def named_by(reference: str, row: Row) -> bool:
    """A reference is the name of a switch or key, or for an effect its version and some of its words, as in `0.7: a mention`."""
    version, _, words = reference.partition(": ")
    if not words:
        return row.name == reference
    return not row.name and version in row.selectors[0] and words in row.text


def disagreements(features: dict[str, Feature], rows: list[Row]) -> Iterator[str]:
    references = [reference for feature in features.values() for reference in feature.get("settings", {})]
    for reference in references:
        if sum(named_by(reference, row) for row in rows) != 1:
            yield f"compatibility.toml: '{reference}' must name exactly one row of lib/config/compat.def"
    for row in rows:
        if sum(named_by(reference, row) for reference in references) != 1:
            yield f"compatibility.toml must place this row of lib/config/compat.def exactly once: {row.name or row.text}"


def placed(feature: Feature, rows: list[Row]) -> list[tuple[Row, str]]:
    """The rows of a feature, each with the sentences that compatibility.toml adds to it."""
    return [(row, more) for reference, more in feature.get("settings", {}).items() for row in rows if named_by(reference, row)]


def section(title: str, feature: Feature, rows: list[Row]) -> Iterator[str]:
    yield f"## {title}"
    yield feature["text"]
    if settings := placed(feature, rows):
        yield table(["Setting", "Switch", "Effect"],
                    ([", ".join(f"`{one}`" for one in row.selectors), f"`{row.name}`" if row.is_switch else "", f"{row.text}. {more}"]
                     for row, more in settings))
    yield "\n".join(f"- **{when}:** {' '.join(text.split())}" for when, text in feature.get("facts", {}).items())


def overview(features: dict[str, Feature], rows: list[Row], purposes: dict[str, str]) -> str:
    purposes = purposes | {f"compat: [{name}]": text for _, name, text in compat_rows("WK_PRESET")}

    def affected(selector: str) -> str:
        return ", ".join(f"[{title}](#{anchor(title)})" for title, feature in features.items()
                         if any(selector in row.selectors for row, _ in placed(feature, rows)))

    return table(["Setting", "For", "Affects"], ([f"`{one}`", purposes[one], affected(one)] for one in selectors().values()))


def main() -> bool:
    source = tomllib.loads((FOLDER / "compatibility.toml").read_text(encoding="utf-8"))
    features, rows = source["feature"], list(rows_of_compat_def())
    parts = [source["introduction"], overview(features, rows, source["purposes"]), source["reading"]]
    for title, feature in features.items():
        parts += section(title, feature, rows)
    return write_or_check({"compatibility.md": page("lib/config/compat.def and compatibility.toml", parts)}, disagreements(features, rows))


if __name__ == "__main__":
    sys.exit(main())
