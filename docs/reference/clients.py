"""Makes the pages on what clients receive: events.md from events.toml, and payloads.md from payloads.toml.
It also makes element-texts.md, from the English texts of <wkim-chat>.

The library writes its events in several places and has no table of them.  So this script checks that every event that
lib names has a row, and that lib names every event, event field and command of the tables.

usage: clients.py            fails if a table or a page is stale
       clients.py --write    writes the pages
"""
import re
import sys
from collections.abc import Iterator
from typing import Any

import tomllib
from generated import FOLDER, ROOT, anchor, page, table, write_or_check

Table = dict[str, Any]
# How lib spells the type of an event where it makes or filters one.
EVENT_TYPE = (r'(?:e->type, (?:wk_str|WK_LIT)\(|\.type = WK_LIT\(|#define WK_(?:HINTS_|REQUEST|RESPONSE)\w* )"([\w.]+)"'
              r'|"(stream\.\w+)", IM_EVENT_')


def fields_of(item: Table, whole: Table) -> list[list[str]]:
    return [row for field in item.get("fields", []) for row in (whole["shared"][field] if isinstance(field, str) else [field])]


def render(name: str, whole: Table) -> str:
    def described(level: str, title: str, item: Table) -> Iterator[str]:
        yield from (f"{level} {title}", item["text"])
        if rows := fields_of(item, whole):
            yield table(["Field", "Type", "Description"], ([f"`{field}`", *rest] for field, *rest in rows))

    def link(title: str) -> str:
        return f"[{title}](#{anchor(title)})"

    contents = [f"- {link(section['title'])}" + (": " if "row" in section else "")
                + ", ".join(link(row["name"]) for row in section.get("row", [])) for section in whole["section"]]
    parts = [whole["introduction"], "\n".join(contents)]
    for section in whole["section"]:
        parts += described("##", section["title"], section)
        for row in section.get("row", []):
            parts += described("###", row["name"], row)
    return page(f"docs/reference/{name}.toml", parts)


def element_texts() -> str:
    def between(file: str, start: str, end: str) -> str:
        return (ROOT / "server/web/chatdemo" / file).read_text(encoding="utf-8").partition(start)[2].partition(end)[0]

    source = between("texts.en.js", "TEXTS = {", "\n};") + between("texts.notes.js", "en: {", "},")
    texts = sorted(re.findall(r"(\w+): '([^']*)'", source), key=lambda entry: entry[0].lower())
    return page("server/web/chatdemo/texts.en.js", [
        "# The element's texts",
        "These are the keys for the [property `texts`](../features/element-shaping.md#your-own-words) of `<wkim-chat>`, with their English "
        "texts.\nThe element fills in the words in braces. Besides these keys, `reason` with any number names a reason code, as in `reason200`.",
        table(["Key", "English"], ([f"`{key}`", text] for key, text in texts))])


def problems(events: Table, payloads: Table) -> Iterator[str]:
    source = "".join(path.read_text(encoding="utf-8") for folder in ("im", "node", "proto")
                     for path in ROOT.glob(f"lib/{folder}/**/*.[ch]"))
    strings = set(re.findall(r'(?<=")[\w.]+(?=\\?")', source))
    rows = [row for section in events["section"] for row in section["row"]]
    listed, sent = {row["name"] for row in rows}, {"".join(groups) for groups in re.findall(EVENT_TYPE, source)}
    yield from (f"events.toml has no row for the event {name}" for name in sorted(sent - listed))
    yield from (f"events.toml: lib has no event {name}" for name in sorted(listed - sent))
    names = {field.rpartition(".")[2] for item in rows + events["section"] for field, *_ in fields_of(item, events)}
    yield from (f"events.toml: lib writes no field {name}" for name in sorted(names - strings))
    commands = next(section for section in payloads["section"] if section["title"] == "Commands")
    yield from (f"payloads.toml: lib has no command {row['name']}" for row in commands["row"] if row["name"] not in strings)


def main() -> bool:
    tables = {name: tomllib.loads((FOLDER / f"{name}.toml").read_text(encoding="utf-8")) for name in ("events", "payloads")}
    pages = {f"{name}.md": render(name, whole) for name, whole in tables.items()}
    return write_or_check(pages | {"element-texts.md": element_texts()}, problems(**tables))


if __name__ == "__main__":
    sys.exit(main())
