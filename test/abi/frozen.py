"""The headers of today keep what each frozen version promised.  See README.

usage: frozen.py BUILD_DIR      ends with "N passed, N failed"
       frozen.py --freeze       (make abi-freeze)
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as xml

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
INCLUDE, MAP, DUMP = ROOT / "include", ROOT / "lib/libwkim.map", "libwkim.abi"
SONAME = "libwkim.so." + re.search(r"^SOVERSION := (\d+)", (ROOT / "Makefile").read_text(), re.M)[1]
ADDITIONS = [   # (text in the frozen declarations, what takes its place); these pass, all at once
    ("} wkim_send;", "uint64_t later; wkim_slice more; } wkim_send; int wkim_later(wkim_send *s);"),
    ("} wkim_message;", "uint64_t later; } wkim_message;"),
    ("WKIM_LIST_DENY = 3", "WKIM_LIST_DENY = 3, WKIM_LIST_LATER = 4"),
]
BREAKS = {      # each fails, alone and beside the additions
    "a call goes": ("void wkim_queue_wake(wkim_queue *q);", ""),
    "a parameter comes": ("wkim_queue_wake(wkim_queue *q", "wkim_queue_wake(wkim_queue *q, int all"),
    "a result is narrower": ("uint64_t wkim_reply_tag", "uint32_t wkim_reply_tag"),
    "a member comes in the middle": ("size_t n_subscribers;", "size_t n_subscribers, other;"),
    "the last member goes": ("wkim_slice events;", ""),
    "members change places": ("uint64_t start_seq, end_seq;", "uint64_t end_seq, start_seq;"),
    "a member has another type": ("size_t n_subscribers;", "double n_subscribers;"),
    "a struct without size grows": ("} wkim_channel_pos;", "uint64_t later; } wkim_channel_pos;"),
    "an enumerator has another value": ("WKIM_LIST_ALLOW = 2", "WKIM_LIST_ALLOW = 9"),
    "an enumerator goes": ("WKIM_LIST_ALLOW = 2,", ""),
    "a callback has other parameters": ("(*on_ready)(void *user", "(*on_ready)(int why, void *user"),
}


def must(*argv, **more):
    return subprocess.run(argv, check=True, text=True, stdout=subprocess.PIPE, **more).stdout


def declarations(include):
    text = "".join("#include <wkim/%s>\n" % h.name for h in sorted(include.glob("wkim/*.h")))
    return must("gcc", "-std=c11", "-E", "-P", "-I", include, "-", input=text).replace(
        '__attribute__((visibility("default")))', "")


def without_later_members(text, dump):
    """Ends each struct that may grow behind the last member that the dump knows."""
    for struct in xml.parse(dump).iter("class-decl"):
        name, members = struct.get("name"), [m.get("name") for m in struct.iter("var-decl")]
        held_by_value = re.search(r"[;{(,]\s*(const )?%s \w" % name, text)
        if members[:1] == ["size"] and not held_by_value:
            text = re.sub(r"(struct %s \{[^}]*\b%s\b(?:\[[^]]*\]|\)\([^)]*\))?)[,;](?![^(;]*\))[^}]*"
                          % (name, members[-1]), r"\1;", text)
    return text


def probe(text, folder, versions):
    """A library with these declarations and empty functions.  Calls take enums as int, so each gets a variable."""
    text = re.sub(r"(\bwkim_\w+\([^;{}]*\));", r"\1 {}", text)
    text += "".join("enum %s enum_%s = 0;\n" % (e, e) for e in re.findall(r"enum (wkim_\w+) \{", text))
    (folder / "probe.c").write_text(text)
    (folder / "probe.map").write_text(versions.replace("global:", "global: enum_*;", 1))
    must("gcc", "-std=c11", "-w", "-gdwarf-4", "-fPIC", "-shared", "-nostdlib", "-o", SONAME, "probe.c",
         "-Wl,--undefined-version,--version-script=probe.map,-soname," + SONAME, cwd=folder)
    return folder / SONAME


def unreachable(version):
    """The symbols that no program of that version links, because its headers make their names stand for others."""
    return re.findall(r"^#define (wkim_\w+) wkim_\w+$", "".join(h.read_text() for h in version.glob("wkim/*.h")), re.M)


def difference(version, text, folder, versions):
    """What abidiff objects to; empty: nothing."""
    library = probe(without_later_members(text, version / DUMP), folder, versions)
    (folder / "may_go").write_text("".join("[suppress_function]\nsymbol_name = %s\nchange_kind = deleted-function\n" % name
                                           for name in unreachable(version)))
    done = subprocess.run(["abidiff", "--suppressions", folder / "may_go",
                           "--no-default-suppression", "--no-architecture", "--no-added-syms",
                           version / DUMP, library], text=True, stdout=subprocess.PIPE)
    if done.returncode not in (0, 4, 12):       # 4: a change, 8: an incompatible one
        sys.exit("abidiff itself failed with %d" % done.returncode)
    return done.stdout or "it differs" if done.returncode else ""


def planted(text, changes):
    for old, new in changes:
        if old not in text:
            sys.exit("frozen.py: the frozen headers have no \"%s\" to plant a change in" % old)
        text = text.replace(old, new)
    return text


def old_program(version, folder, build):
    """Compiled and linked with nothing of today."""
    library = probe(declarations(version), folder, MAP.read_text())
    must("gcc", "-Wall", "-Wextra", "-Werror", "-I", version, "-o", folder / "old", HERE / "old_program.c", library)
    code = subprocess.call([folder / "old", folder / version.name], timeout=300,
                           env=dict(os.environ, LD_LIBRARY_PATH=os.path.abspath(build), LD_BIND_NOW="1"))
    return "it ended with %d" % code if code else ""


def comparisons(frozen, folder):
    """Yields (what, problem)."""
    versions = MAP.read_text()
    for version in frozen:
        yield "the headers keep " + version.name, difference(version, declarations(INCLUDE), folder, versions)
    first, text = frozen[0], declarations(frozen[0])
    versions = versions.replace("global:", "global: wkim_later;", 1)
    yield "additions pass", difference(first, planted(text, ADDITIONS), folder, versions)
    for what, change in BREAKS.items():
        found = all(difference(first, planted(text, [change] + more), folder, versions) for more in ([], ADDITIONS))
        yield "found: " + what, "" if found else "it passes"
    found = difference(first, text, folder, versions.replace("WKIM_", "OTHER_"))
    yield "found: symbols have another version", "" if found else "it passes"


def check(folder, build):
    frozen = sorted(dump.parent for dump in HERE.glob("*/" + DUMP))
    results = list(comparisons(frozen, folder))
    results += [("a program of %s runs" % v.name, old_program(v, folder, build)) for v in frozen]
    for what, problem in results:
        print("FAILED %s\n%s" % (what, problem) if problem else "ok     " + what)
    failed = sum(bool(problem) for _, problem in results)
    if failed:
        print("test/abi/README says what may change, and when make abi-freeze is right")
    print("%d passed, %d failed" % (len(results) - failed, failed))
    return failed > 0


def freeze(folder):
    version = HERE / ".".join(re.findall(r"_(?:MAJOR|MINOR) (\d+)", (INCLUDE / "wkim/version.h").read_text()))
    dump = must("abidw", "--no-architecture", "--no-corpus-path", "--no-comp-dir-path", "--no-show-locs",
                "--no-parameter-names", "--type-id-style", "hash", probe(declarations(INCLUDE), folder, MAP.read_text()))
    shutil.rmtree(version, ignore_errors=True)
    (version / "wkim").mkdir(parents=True)
    (version / DUMP).write_text(re.sub(r"\n {6,}|(?<=\n) +", "", dump))     # one line for each type or call
    for header in INCLUDE.glob("wkim/*.h"):
        code = re.sub(r"/\*.*?\*/", "", header.read_text(), flags=re.S)
        (version / "wkim" / header.name).write_text("".join(x.rstrip() + "\n" for x in code.splitlines() if x.strip()))
    print("frozen: %s" % version.relative_to(ROOT))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as tmp:
        sys.exit(freeze(pathlib.Path(tmp)) if sys.argv[1] == "--freeze" else check(pathlib.Path(tmp), sys.argv[1]))
