"""Every call with a queue works on a remote node or is listed here, and lib/remote/interface.def matches the headers.

usage: lib/remote/tables.py [--write]

--write regenerates interface.def, and gives new calls and accessors their first line (lib/node/service/remote.h).
A new call gets WK_REMOTE_WRITE: change that to WK_REMOTE_READ if it is safe to repeat.
"""
import fnmatch
import pathlib
import re
import sys
import textwrap
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
TABLE = ROOT / "lib/remote/interface.def"
LOCAL = [
    # Operators have routes for these, with grants and an audit log.
    "wkim_node_backup", "wkim_node_backup_with",
    "wkim_backup_stream_*", "wkim_reply_backup*", "wkim_node_cluster_change", "wkim_node_slot_skip",
    "wkim_node_recover", "wkim_node_report", "wkim_node_scrub", "wkim_node_verify", "wkim_search", "wkim_channel_tags",
    "wkim_*_plugin*",
    # Events and connections stay in the node's process.
    "wkim_session_*", "wkim_reply_log", "wkim_reply_offer", "wkim_reply_hook", "wkim_reply_presence",
    "wkim_reply_change",
]
PLAIN = {"int", "int32_t", "int64_t", "uint8_t", "uint16_t", "uint32_t", "uint64_t", "size_t", "wkim_slice"}
HEADERS = re.sub(r"/\*.*?\*/", "", "".join(p.read_text() for p in sorted(ROOT.glob("include/wkim/*.h"))), flags=re.S)
STRUCTS = dict(re.findall(r"typedef struct (wkim_\w+) \{(.*?)\n\}", HEADERS, flags=re.S))
CALL = r"int (wkim_\w+)\(\s*wkim_node \*\w+,([^()]*?)\s*wkim_queue \*\w+,\s*uint64_t tag\)"
ACCESSOR = r"(?:const )?(wkim_\w+) \*?(wkim_reply_\w+)\(const wkim_reply \*r(,\s*size_t i)?\)"


def is_local(name: str) -> bool:
    return any(fnmatch.fnmatch(name, pattern) for pattern in LOCAL)


def variables(declarations: list[str]) -> Iterator[tuple[str, bool, str]]:
    """(type, is a pointer, name) of each."""
    for declaration in filter(str.strip, declarations):
        kind, names = declaration.replace("const ", "").split(None, 1)
        yield from ((kind, "*" in name, name.strip("* \n")) for name in names.split(","))


def fields(rows: dict[str, str], members: list[tuple[str, bool, str]], numbered: bool) -> str:
    """The fields of a row.  Adds the structs that they need to rows."""
    found = []
    counts: set[int] = set()
    for i, (kind, pointer, name) in enumerate(members):
        if i in counts or name.startswith("reserved") or (i, kind, name) == (0, "size_t", "size"):
            continue
        if "[" in name or kind not in {*PLAIN, *STRUCTS}:
            sys.exit(f"FAIL {kind} {name} cannot be sent to a remote node: use numbers, slices, structs and lists")
        add_struct(rows, kind)
        if pointer and members[i + 1:i + 2] and members[i + 1][0] == "size_t":
            counts.add(i + 1)
            found.append(f"LIST({kind},{i if numbered else name},{i + 1 if numbered else members[i + 1][2]})")
        else:
            found.append(f"{'POINTER' if pointer else 'VALUE'}({kind},{i if numbered else name})")
    return " ".join(found)


def add_struct(rows: dict[str, str], name: str) -> None:
    if name not in PLAIN and name not in rows:
        members = list(variables(STRUCTS[name].split(";")))
        rows[name] = f"WK_STRUCT({name},{int(members[0][2] == 'size')}, {fields(rows, members, False)})"


def wrapped(line: str, indent: int) -> str:
    return textwrap.fill(line, 92, subsequent_indent=" " * indent, break_long_words=False)


def table() -> str:
    rows: dict[str, str] = {}
    add_struct(rows, "wkim_node_stats")
    for name, parameters in re.findall("WKIM_API " + CALL, HEADERS):
        if not is_local(name):
            rows["call " + name] = f"WK_CALL({name}, {fields(rows, list(variables(parameters.split(','))), True)})"
    for kind, name, index in re.findall("WKIM_API " + ACCESSOR, HEADERS):
        if not is_local(name):
            add_struct(rows, kind)
            rows[name] = f"WK_PART({name},{kind},{'SLICE' if kind == 'wkim_slice' else 'ITEM'}{'S' if index else ''})"
    return ("/* Generated from include/wkim by lib/remote/tables.py --write. */\n"
            + "".join(re.sub(r",(?=\S)", ", ", wrapped(row, 4)) + "\n" for row in rows.values())
            + "#undef WK_STRUCT\n#undef WK_CALL\n#undef WK_PART\n")


def with_branches(source: str, seen: set[str]) -> str:
    def call(match: re.Match[str]) -> str:
        seen.add(match[2])
        arguments = ", ".join("&" + name for _, _, name in variables(match[3].split(","))) or "NULL"
        if is_local(match[2]) or " ".join((match[5] or "").split()) == arguments:
            return match[0]
        return match[1] + wrapped(f"    WK_REMOTE_{match[4] or 'WRITE'}({arguments});", 20) + "\n"

    def accessor(match: re.Match[str]) -> str:
        seen.add(match[3])
        line = f"    WK_REMOTE_{'SLICE' if match[2] == 'wkim_slice' else 'PART'}({'i' if match[4] else 0});\n"
        return match[0] if is_local(match[3]) else match[1] + line

    source = re.sub(rf"^({CALL}\n{{\n)(?:    WK_REMOTE_(\w+)\(([^;]*)\);\n)?", call, source, flags=re.M)
    return re.sub(rf"^({ACCESSOR}\n{{\n)(?:    WK_REMOTE_.*\n)?", accessor, source, flags=re.M)


def main() -> bool:
    seen: set[str] = set()
    wanted = {path: with_branches(path.read_text(), seen) for path in ROOT.glob("lib/node/**/*.c")}
    wanted[TABLE] = table()
    problems = [f"{name} is neither defined in lib/node nor listed as local"
                for name in re.findall(r"WK_(?:CALL|PART)\((\w+)", wanted[TABLE]) if name not in seen]
    for path, text in wanted.items():
        if path.read_text() == text:
            continue
        if "--write" in sys.argv:
            path.write_text(text)
        else:
            problems.append(f"{path.relative_to(ROOT)} is outdated: run lib/remote/tables.py --write")
    for problem in problems:
        print("FAIL", problem)
    print(f"{int(not problems)} passed, {len(problems)} failed")
    return bool(problems)


if __name__ == "__main__":
    sys.exit(main())
