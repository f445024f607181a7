"""Makes bundle.md.  The kinds of record, their members and the members' types come from the table in lib/bundle/item.c,
the scopes from lib/bundle/file.c, and all descriptions from bundle.toml.  Each must have the other.

usage: bundle.py            fails if the descriptions or the page are stale
       bundle.py --write    writes the page
"""
import re
import sys
from collections.abc import Iterator
from typing import Any

import tomllib
from generated import FOLDER, ROOT, anchor, page, table, write_or_check

Table = dict[str, Any]
Members = dict[str, str]  # the form of each member, by its name
FIELD = r'^ +(?:FIELD\("(\w+)",|OPTIONAL\((\w+),) ([^,]+), (\w+)[,)]'


def strings_of(array: str, source: str) -> list[str]:
    (body,) = re.findall(rf"\b{array}\[\w*\] = {{(.*?)}};", source, re.S)
    return re.findall(r'"(\w+)"', body)


def read_kinds(source: str) -> dict[str, Members]:
    sets = dict(re.findall(r"^#define (\w+) (.*)", source.replace("\\\n", ""), re.M))

    def kinds_in(expression: str) -> Iterator[str]:
        for kind, name in re.findall(r"\bK\((\w+)\)|(\w+)", expression):
            yield from [kind.lower()] if kind else kinds_in(sets[name])

    rows = re.findall(FIELD, source, re.M)
    if len(rows) != len(re.findall(r"(?<!#define )\b(?:FIELD|OPTIONAL)\(", source)):
        sys.exit("FAIL bundle.py cannot read a row of the table in lib/bundle/item.c")
    kinds: dict[str, Members] = {name: {} for name in strings_of("names", source)}
    for name, optional_name, expression, form in rows:
        for kind in kinds_in(expression):
            kinds[kind][name or optional_name] = form
    return kinds


def described_kinds(whole: Table) -> dict[str, Table]:
    return {kind["name"]: kind for section in whole["section"] for kind in section.get("kind", [])}


def descriptions(kind: Table, whole: Table) -> Table:
    """A kind's own descriptions, and the shared ones that it asks for."""
    own = described_kinds(whole)[kind["like"]] if "like" in kind else kind
    return {name: whole["shared"][name] for name in own.get("shared", [])} | own.get("members", {})


def differences(what: str, real: Table, described: Table) -> Iterator[str]:
    yield from (f"bundle.toml does not describe {what} {name}" for name in real if not described.get(name))
    yield from (f"bundle.toml describes {what} {name}, which lib/bundle does not have" for name in described if name not in real)


def problems(whole: Table, kinds: dict[str, Members], scopes: list[str]) -> Iterator[str]:
    described = described_kinds(whole)
    yield from differences("the scope", dict.fromkeys(scopes), whole["scopes"])
    yield from differences("the type", {form: None for members in kinds.values() for form in members.values()}, whole["types"])
    yield from differences("the kind", kinds, {name: kind.get("text") for name, kind in described.items()})
    for name in sorted(kinds.keys() & described.keys()):
        yield from differences(f"the {name} record's member", kinds[name], descriptions(described[name], whole))
    used = {name: None for kind in described.values() for name in kind.get("shared", [])}
    yield from differences("the shared member", used, whole["shared"])


def render(whole: Table, kinds: dict[str, Members], lists: list[str]) -> str:
    def link(title: str) -> str:
        return f"[{title}](#{anchor(title)})"

    types = whole["types"]
    inserts = {"{scopes}": table(["Scope", "Meaning"], ([f"`{name}`", text] for name, text in whole["scopes"].items())),
               "{types}": table(["Type", "Form"], types.values()),
               "{lists}": ", ".join(f'`"{name}"`' for name in lists)}
    contents = [f"- {link(section['title'])}" + (": " if "kind" in section else "")
                + ", ".join(link(kind["name"]) for kind in section.get("kind", [])) for section in whole["section"]]
    parts = [whole["introduction"], "\n".join(contents)]
    for section in whole["section"]:
        parts += [f"## {section['title']}", section.get("text", "")]
        for kind in section.get("kind", []):
            parts += [f"### {kind['name']}", kind["text"]]
            if "like" not in kind:
                parts.append(table(["Field", "Type", "Description"], ([f"`{name}`", types[kinds[kind["name"]][name]][0], text]
                                                                       for name, text in descriptions(kind, whole).items())))
    text = page("lib/bundle/item.c and docs/reference/bundle.toml", parts)
    for mark, insert in inserts.items():
        text = text.replace(mark, insert)
    return text


def main() -> bool:
    item, file = ((ROOT / "lib/bundle" / name).read_text(encoding="utf-8") for name in ("item.c", "file.c"))
    whole, kinds = tomllib.loads((FOLDER / "bundle.toml").read_text(encoding="utf-8")), read_kinds(item)
    found = list(problems(whole, kinds, strings_of("names", file)))
    return write_or_check({} if found else {"bundle.md": render(whole, kinds, strings_of("lists", item))}, found)


if __name__ == "__main__":
    sys.exit(main())
