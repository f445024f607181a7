"""Makes the table of calls: docs/reference/calls.md, and a page of the C reference.

calls.txt says what each call answers.  The headers, the error table and lib/remote supply the rest, and
every name in calls.txt is checked against them.

usage: calls.py            fails if calls.txt or docs/reference/calls.md is stale
       calls.py --write    writes docs/reference/calls.md
       calls.py calls.txt  Doxygen's input filter
"""
import html
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference/calls.md"
HEADERS = {path.name: re.sub(r"/\*.*?\*/", "", path.read_text(), flags=re.S)
           for path in sorted(ROOT.glob("include/wkim/*.h"))}
CALL = r"WKIM_API \w+ wkim_(\w+)\([^;]*wkim_queue \*\w+,\s*uint64_t tag\)"
# An accessor of a list takes an index.
ACCESSORS = {name: bool(index) for text in HEADERS.values() for name, index in
             re.findall(r"WKIM_API (?:const )?wkim_\w+ \*?wkim_reply_(\w+)\(const wkim_reply \*r(,)?", text)}
OF_EVENTS = {"offer", "hook", "log", "presence", "change"}
CODES = dict(re.findall(r"X\((E\w+), (\w+),", (ROOT / "lib/base/error.h").read_text()))
REMOTE = {*re.findall(r"WK_CALL\(wkim_(\w+)", (ROOT / "lib/remote/interface.def").read_text()), "message_send_many"}

OUTCOMES = {
    "REFUSED": "A rule or an argument is against the call. Tell the user, and do not repeat it",
    "RETRY": "It could not be done now. Make the same call again later",
    "UNKNOWN": "It may have been done. Check, or repeat a call that allows it, such as a send with the same `client_msg_no`",
}
INTRODUCTION = ("Each call below answers once through its queue. Check `wkim_reply_code` first, then read the reply with the "
                "accessors in its row. One with `i` reads a list, up to `wkim_reply_count` or until it returns nothing.")
OUTCOME_TEXT = ("`wkim_err_outcome` gives one of these for a reply's code and reason, or `WKIM_OUTCOME_DONE`. "
                "An outage is never `REFUSED`.")
LIMITS_TEXT = ("Some limits differ from the table's advice. Beyond `clients.newChatsPerHour`, a first message, a join or a new group is "
               "`REFUSED` with reason 11, although it succeeds once the budget has refilled.")
COMMON_TEXT = ("Every call can fail with the codes of `RETRY` and `UNKNOWN`. It can also fail with `EINVAL` or `ETOOBIG` for an "
               "argument, and with `EUNSUPPORTED` if the cluster has to be upgraded first. The last column lists its other errors, "
               "with the names that `wkim_reply_refusal` gives. A local call does not work on a remote node.")
Table = list[list[str]]


class Call(NamedTuple):
    kind: str
    accessors: list[str]
    paging: str
    errors: dict[str, list[str]]  # the names of refusals, by code


def read_calls() -> dict[str, Call]:
    calls = {}
    for line in pathlib.Path(__file__).with_suffix(".txt").read_text().splitlines():
        if line and not line.startswith("#"):
            name, kind, accessors, paging, errors = (cell.strip() for cell in line.split("|"))
            codes = {code: names.split() for code, names in re.findall(r"(\w+)(?:\((.*?)\))?", errors)}
            calls[name] = Call(kind, accessors.split(), paging, codes)
    return calls


def problems(calls: dict[str, Call]) -> Iterator[str]:
    declared = {name for text in HEADERS.values() for name in re.findall(CALL, text)}
    source = "".join(path.read_text() for folder in ("node", "im") for path in ROOT.glob(f"lib/{folder}/**/*.c"))
    listed = {name for call in calls.values() for name in call.accessors}
    yield from (f"wkim_{name} has no row" for name in sorted(declared - calls.keys()))
    yield from (f"wkim_{name} is no call" for name in sorted(calls.keys() - declared))
    yield from (f"no row leads to wkim_reply_{name}" for name in sorted(ACCESSORS.keys() - listed - OF_EVENTS))
    yield from (f"wkim_reply_{name} is no accessor" for name in sorted(listed - ACCESSORS.keys()))
    writes = set(re.findall(r"^int wkim_(\w+)\([^{]*\{\s*WK_REMOTE_WRITE", source, re.M))
    for name, call in calls.items():
        if call.kind not in (("write",) if name in writes else ("read", "write", "files")):
            yield f"wkim_{name} cannot have the kind {call.kind}"
        if "page" in call.accessors and not call.paging:
            yield f"wkim_{name} has a page, but its row does not say how to get the next one"
        for code, refusals in call.errors.items():
            if code not in CODES:
                yield f"wkim_{name}: {code} is no error code"
            yield from (f"wkim_{name}: no source has the refusal {text}" for text in refusals if f'"{text}"' not in source)


def outcome_table() -> Table:
    rows = [["`WKIM_OUTCOME_…`", "What to do", "Codes"]]
    for outcome, advice in OUTCOMES.items():
        codes = ", ".join(f"`{code}`" for code in CODES if CODES[code] == outcome)
        rows.append([f"`{outcome}`", advice, codes + (", and `EDENIED` with reason 22" if outcome == "RETRY" else "")])
    return rows


def call_row(name: str, call: Call) -> list[str]:
    accessors = [f"`wkim_reply_{part}`" + (" with `i`" if ACCESSORS[part] else "") for part in call.accessors]
    errors = [f"`{code}`" + (f" ({', '.join(f'`{text}`' for text in refusals)})" if refusals else "")
              for code, refusals in call.errors.items()]
    kind = {"read": "Reads", "write": "Writes", "files": "The node's files"}[call.kind]
    return [f"`wkim_{name}`", kind + ("" if name in REMOTE else "; local"), ", ".join(accessors) or "The code only",
            call.paging, ", ".join(errors)]


def sections(calls: dict[str, Call]) -> Iterator[tuple[str, list[str], Table]]:
    """The title, paragraphs and table of each."""
    yield "Outcomes", [OUTCOME_TEXT, COMMON_TEXT, LIMITS_TEXT], outcome_table()
    for header, text in HEADERS.items():
        if rows := [call_row(name, calls[name]) for name in re.findall(CALL, text)]:
            yield header, [], [["Call", "Kind", "Reply", "Next page", "Its own errors"], *rows]


def markdown(calls: dict[str, Call]) -> str:
    parts = ["# Calls, replies and errors\n\n<!-- Generated from docs/reference/calls.txt by `make config-docs`. -->",
             INTRODUCTION + "\nSee [embedding](../features/embedding.md#errors) for the other languages."]
    for title, paragraphs, (head, *rows) in sections(calls):
        table = [f"| {' | '.join(head)} |", "|---" * len(head) + "|", *(f"| {' | '.join(row)} |" for row in rows)]
        parts += [f"## [{title}](../../include/wkim/{title})" if title in HEADERS else f"## {title}", *paragraphs, "\n".join(table)]
    return "\n\n".join(parts) + "\n"


def doxygen(calls: dict[str, Call]) -> str:
    """Doxygen links a function's name if parentheses follow it."""
    def text(cell: str) -> str:
        linked = re.sub(r"`(wkim_\w+)`", r"\1()", html.escape(cell, quote=False))
        return re.sub(r"`(.*?)`", r"<tt>\1</tt>", linked)

    parts = ["/** @page calls Calls, replies and errors", text(INTRODUCTION)]
    for title, paragraphs, table in sections(calls):
        rows = ["<tr>" + "".join(f"<{tag}>{text(cell)}</{tag}>" for cell in row) + "</tr>"
                for tag, row in zip(["th"] + ["td"] * len(table), table, strict=False)]
        parts += [f"<h2>{title}</h2>", *map(text, paragraphs), "\n".join(["<table>", *rows, "</table>"])]
    return "\n\n".join(parts) + "\n*/"


def main() -> bool:
    calls = read_calls()
    found = [f"docs/reference/calls.txt: {problem}" for problem in problems(calls)]
    if not found and sys.argv[1:] == ["--write"]:
        PAGE.write_text(markdown(calls))
        return False
    if not found and sys.argv[1:]:
        print(doxygen(calls))
        return False
    if not found and PAGE.read_text() != markdown(calls):
        found.append("docs/reference/calls.md is stale: run make config-docs")
    for problem in found:
        print("FAIL", problem)
    print(f"{int(not found)} passed, {len(found)} failed")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
