"""Finds layouts in the source: those that IM_REQUEST defines, and functions that write bytes by hand."""
from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

# The modules whose bytes can reach a row, a log, a backup or a peer.
WRITING = ("backup", "cluster", "control", "fulltext", "hook", "im", "link", "members", "node", "peer", "plugin",
           "proto/record.c", "raft", "store", "wal")
# These store a number at an offset, so all their arguments count. The first argument of the others is the buffer.
AT_OFFSET = r"wk_wal_put(?:32|64)|wk_put_be64|hto[bl]e(?:16|32|64)"
FIELD_CALL = (r"wk_buf_(?:u8|u16|u32|u64|varint|str|str16)|wk_key_(?:u8|u32|u64|id|tail|channel)|wk_tlv_put\w*|"
              rf"im_row_a|{AT_OFFSET}")
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)
# By house style, the braces of a function stand alone in the first column.
FUNCTION = re.compile(r"^[A-Za-z_][^\n(;{}]*?\b(\w+)\([^;{}]*\)\n\{\n(.*?)^\}", re.S | re.M)
OPERAND = re.compile(r"\b(\w+)((?:(?:->|\.)\w+|\[\d+\])*)")
NOT_A_VALUE = re.compile(r"u?int\d+_t|size_t|const|struct|sizeof|wk_slice|wk_buf_slice|WK_LIT")


def code_of(path: Path) -> str:
    """The file without comments and the text of its strings. Every character constant becomes ''."""
    def shorten(found: re.Match[str]) -> str:
        return " " if found[0][0] == "/" else found[0][0] * 2
    return COMMENT_OR_LITERAL.sub(shorten, path.read_text(encoding="utf-8"))


def probe_source(root: Path) -> str:
    """C that adds every layout of IM_REQUEST to the probe."""
    includes, layouts = ['#include "probe.h"'], []
    for path in sorted(root.glob("lib/**/*.[ch]")):
        if b"IM_REQUEST" not in path.read_bytes():
            continue
        code = code_of(path)
        found = re.findall(r"(?<!#define )\bIM_REQUEST\s*\(\s*(\w+)\s*,\s*(\w+)\s*\)", code)
        if len(found) != len(re.findall(r"(?<!#define )\bIM_REQUEST\b", code)):
            raise SystemExit(f"{path}: write each layout as IM_REQUEST(name, FIELDS), so that test/layouts finds it")
        if path.suffix == ".h":
            includes += [f'#include "{path.relative_to(root / "lib")}"'] if found else []
            layouts += [f"GENERATED({name}, {name}, {fields})" for name, fields in found]
            continue
        # The layout of a .c file is private, so the probe defines it again from the same list.
        lists = re.findall(r"^(#define (\w+)\(X\)(?:.*\\\n)*.*)", code, re.M)
        layouts += [definition for definition, _ in lists]
        for name, fields in found:
            tag = f"{path.stem}_{name}"
            layouts += [f"IM_REQUEST(private_{tag}, {fields})", f"GENERATED({tag}, private_{tag}, {fields})"]
        layouts += [f"#undef {name}" for _, name in lists]
    return "\n".join(includes + layouts) + "\n"


def calls_in(body: str, names: re.Pattern[str]) -> Iterator[tuple[str, str]]:
    """Each call of these functions, with the arguments that decide on its bytes."""
    for call in re.finditer(r"\b(\w+)\(", body):
        if not names.fullmatch(call[1]):
            continue
        depth, end = 1, call.end()
        while depth and end < len(body):
            depth += {"(": 1, ")": -1}.get(body[end], 0)
            end += 1
        arguments = body[call.end():end - 1]
        yield call[1], arguments if re.fullmatch(AT_OFFSET, call[1]) else arguments.partition(",")[2]


def operands(expression: str, body: str) -> list[str]:
    """What an expression is made of: `row->keep.set` counts as keep.set, and a local array as its elements."""
    found = []
    for name, members in OPERAND.findall(expression):
        array = not members and re.search(rf"\b{name}\[\w*\] = \{{(.*?)\}};", body, re.S)
        if array:
            found += operands(array[1], "")
        elif members.startswith(("->", ".")):
            found.append(members.replace("->", ".")[1:])
        elif not NOT_A_VALUE.fullmatch(name):
            found.append(name + members)
    return found


def writers(root: Path) -> dict[str, str]:
    """For each FILE:FUNCTION that appends a field to a buffer or a key, what it appends, in order."""
    bodies = {}
    for module in WRITING:
        top = root / "lib" / module
        for path in [top] if top.is_file() else sorted(top.rglob("*.[ch]")):
            for name, body in FUNCTION.findall(code_of(path)):
                # A single character belongs to a text such as JSON.
                body = re.sub(r"wk_buf_u8\([^;]*''[^;]*;", "", body)
                if re.search(rf"\b(?:{FIELD_CALL})\(", body):
                    bodies[f"{path.relative_to(root)}:{name}"] = body
    fields = re.compile(rf"{FIELD_CALL}|wk_buf_bytes")
    appending = re.compile(rf"{fields.pattern}|\w+_encode")
    return {place: " ".join(f"{call.removeprefix('wk_buf_')}({','.join(operands(arguments, body))})"
                            if fields.fullmatch(call) else call for call, arguments in calls_in(body, appending))
            for place, body in bodies.items()}
