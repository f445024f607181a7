"""Writes what is mechanical: the C interface from the headers, the synchronous twin from the asyncio one.

usage: generate.py INCLUDE_DIR PACKAGE_DIR

From include/wkim/*.h comes _abi.py: an IntEnum for each enum, a ctypes structure for each struct, a
frozen dataclass with a reader for each struct that an answer holds, and the types of all functions.
From node.py comes sync.py, and from each _async_X.py comes _sync_X.py: the same calls without async and await.
"""
import os
import re
import sys

NUMBERS = {"int": "c_int", "uint8_t": "c_uint8", "uint16_t": "c_uint16", "uint32_t": "c_uint32", "int32_t": "c_int32",
           "uint64_t": "c_uint64", "int64_t": "c_int64", "size_t": "c_size_t", "wkim_ssize": "c_int64"}
# Bytes that need not be text.
BYTES = {"payload", "json", "events", "value", "body"}
# Structs that a call fills, which get a dataclass like those of answers.
FILLED = ["wkim_backup_status", "wkim_slot_info", "wkim_node_stats", "wkim_discovery_info", "wkim_import_counts",
          "wkim_import_changes", "wkim_import_missing"]
# Dataclasses with methods written by hand in _extras.py.
EXTRAS = {"Message", "Offer"}
# Results that also say what a backup, a check, a restore or an export has done with the attachments.
WITH_FILES = {"wkim_backup", "wkim_import_counts"}
# Every field has a default, so that a new member of a struct breaks no call of a constructor.
DEFAULTS = {"int": "0", "str": '""', "bytes": 'b""'}

HEAD = '''"""The C interface of libwkim, made from its headers by generate.py."""
import ctypes
import enum
from ctypes import (Structure, c_char, c_char_p, c_int, c_int32, c_int64, c_size_t, c_uint8,
                    c_uint16, c_uint32, c_uint64, c_void_p)
from dataclasses import dataclass, field
from typing import Any, Optional

from . import _extras


class Slice(Structure):
    _fields_ = [("p", c_void_p), ("n", c_size_t)]


def _bytes(s: Any) -> bytes:
    return ctypes.string_at(s.p, s.n) if s.n else b""


def _text(s: Any) -> str:
    return ctypes.string_at(s.p, s.n).decode("utf-8", "surrogateescape") if s.n else ""


def _string(s: Optional[bytes]) -> str:
    return (s or b"").decode("utf-8", "surrogateescape")


def _copy(kind: Any, address: int) -> Any:
    """What the library handed out; members that an older library does not know are zero."""
    size = min(ctypes.sizeof(kind), c_size_t.from_address(address).value)
    out = kind()
    ctypes.memmove(ctypes.byref(out), address, size)
    return out
'''


def read_headers(folder):
    text = ""
    for name in sorted(n for n in os.listdir(folder) if n.endswith(".h")):
        with open(os.path.join(folder, name), encoding="utf-8") as f:
            text += f.read()
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.S)
    return re.sub(r"\\\n", " ", text)


def camel(name):
    return "".join(word.capitalize() for word in name.replace("wkim_", "", 1).split("_"))


def enums(text):
    for tag, body in re.findall(r"enum (wkim_\w+) \{(.*?)\}", text, flags=re.S):
        members = re.findall(r"(WKIM_\w+) = (0x[0-9a-fA-F]+|-?\d+)", body)
        common = members[0][0].rpartition("_")[0] + "_"
        while not all(m.startswith(common) for m, _ in members):
            common = common[:-1].rpartition("_")[0] + "_"
        yield "\n\nclass %s(enum.IntEnum):\n%s\n" % (
            camel(tag), "\n".join("    %s = %s" % (m[len(common):], v) for m, v in members))
    for name, value in re.findall(r"#define WKIM_(\w+) \(?(-?\d+)u?\)?\s*$", text, flags=re.M):
        yield "%s = %s\n" % (name, value)


def field_type(kind, stars, structs):
    if stars:
        return "c_char_p" if kind == "char" and stars == 1 else "c_void_p"
    if kind.endswith("_fn"):
        return "c_void_p"
    if kind == "wkim_slice":
        return "Slice"
    return NUMBERS.get(kind) or (camel(kind) + "C" if kind in structs else None)


def fields(body, structs):
    """(name, ctypes type) of each member; callbacks are addresses."""
    for line in body.split(";"):
        line = " ".join(line.split())
        if not line:
            continue
        callback = re.match(r".*\(\*(\w+)\)\(", line)
        if callback:
            yield callback[1], "c_void_p"
            continue
        kind, names = re.match(r"(?:const )?(\w+) (.*)", line).groups()
        for name in names.replace("const ", "").split(","):
            stars, word, many = re.match(r" ?(\**)(\w+)(?:\[(\d+)\])?", name).groups()
            one = "c_char" if kind == "char" and many else field_type(kind, len(stars), structs)
            yield word, "%s * %s" % (one, many) if many else one


def structures(text):
    found = re.findall(r"typedef struct (wkim_\w+) \{(.*?)\n\}", text, flags=re.S)
    names = {name for name, _ in found}
    members = {name: list(fields(body, names)) for name, body in found if name != "wkim_slice"}
    for name, rows in members.items():
        rows = "".join('\n        ("%s", %s),' % row for row in rows)
        yield "\n\nclass %sC(Structure):\n    _fields_ = [%s\n    ]\n" % (camel(name), rows)
    for name in dict.fromkeys(re.findall(r"WKIM_API const (wkim_\w+) \*wkim_(?:reply|store)_", text) + FILLED):
        yield from dataclass_of(name, members[name])
    yield from dataclass_of("wkim_packet", members["wkim_packet"])


def python_type(name, kind):
    if not kind.startswith(("Slice", "c_char")):
        return "int"
    return "bytes" if name in BYTES else "str"


def dataclass_of(name, rows):
    """A class that owns its values, and how it is read from the memory of an answer."""
    rows = [r for r in rows if r[0] not in ("size", "reserved")]
    kinds = [python_type(n, t) for n, t in rows]
    reads = {"bytes": "_bytes(c.%s)", "str": "_text(c.%s)", "int": "c.%s"}
    base = "(_extras.%s)" % camel(name) if camel(name) in EXTRAS else ""
    yield "\n\n@dataclass(frozen=True)\nclass %s%s:\n%s\n" % (
        camel(name), base, "\n".join("    %s: %s = %s" % (n, k, DEFAULTS[k]) for (n, _), k in zip(rows, kinds)))
    if name in WITH_FILES:
        yield "    files: Optional[BackupFiles] = field(default=None, compare=False)  # the attachments; None for an import\n"
    yield "\n\ndef read_%s(address: int) -> %s:\n    c = _copy(%sC, address)\n    return %s(%s)\n" % (
        name[5:], camel(name), camel(name), camel(name),
        ", ".join(("_string(c.%s)" if t.startswith("c_char") else reads[k]) % n for (n, t), k in zip(rows, kinds)))


def functions(text):
    """One line a function: its result and its arguments; pointers are addresses."""
    yield "\n\ndef declare(lib: Any) -> None:\n    \"\"\"Functions that this library does not have stay undeclared.\"\"\"\n"
    yield "    for name, (result, arguments) in FUNCTIONS.items():\n        function = getattr(lib, name, None)\n"
    yield "        if function is not None:\n"
    yield "            function.restype, function.argtypes = result, [kind for _, kind in arguments]\n"
    yield "\n\nFUNCTIONS: dict[str, tuple[Optional[Any], list[tuple[str, Any]]]] = {\n"
    for result, stars, name, args in re.findall(
            r"WKIM_API (?:const )?(\w+) (\**)(\w+)\(((?:[^()]|\([^()]*\))*)\);", text):
        kinds = []
        for arg in re.split(r",(?![^(]*\))", " ".join(args.split())):
            const, kind, pointers, word = re.match(r" ?(const )?(\w+) ?((?:\*|const )*)(\w*)", arg).groups()
            if "(*" in arg or kind.endswith("_fn") or (kind == "char" and not const):
                kinds.append((word, "c_void_p"))
            elif arg != "void":
                many = "[" in arg
                kinds.append((word, field_type(kind, pointers.count("*") + many, ())))
        back = "None" if result == "void" and not stars else field_type(result, len(stars), ())
        yield '    "%s": (%s, [%s]),\n' % (name, back, ", ".join('("%s", %s)' % kind for kind in kinds))
    yield "}\n"


# What differs between node.py and sync.py.
TWIN = [(r"asyncio: one event loop uses a node", "threads: any number of them use a node"), (r"async def ", "def "), (r"async with ", "with "), (r"async for ", "for "), (r"\bawait ", ""),
        (r"__aenter__", "__enter__"), (r"__aexit__", "__exit__"), (r"__aiter__", "__iter__"),
        (r"__anext__", "__next__"), (r"StopAsyncIteration", "StopIteration"), (r"AsyncIterator", "Iterator"),
        (r"from \._aio import", "from ._blocking import"), (r"from \._async_", "from ._sync_"),
        (r"import asyncio\n", ""), (r"AsyncNode", "Node"), (r"asynccontextmanager", "contextmanager"),
        (r"AbstractAsyncContextManager", "AbstractContextManager"), (r"Coroutine\[Any, Any, (\w+)\]", r"\1")]


def twin(source):
    for old, new in TWIN:
        source = re.sub(old, new, source)
    return source


def main(include, package):
    text = read_headers(include)
    with open(os.path.join(package, "_abi.py"), "w", encoding="utf-8") as f:
        f.writelines([HEAD, *enums(text), *structures(text), *functions(text)])
    twins = {name: name.replace("_async_", "_sync_") for name in os.listdir(package) if name.startswith("_async_")}
    for name, twin_name in {"node.py": "sync.py", **twins}.items():
        with open(os.path.join(package, name), encoding="utf-8") as f:
            source = f.read()
        with open(os.path.join(package, twin_name), "w", encoding="utf-8") as f:
            f.write(twin(source))


if __name__ == "__main__":
    main(*sys.argv[1:])
