"""Compares what libwkim.so exports with its headers and its map.  Older versions: frozen.py.

The names stand in lib/libwkim.map below the version that brought them; --update adds new ones to the
version of include/wkim/version.h and takes away none of an older version."""
import glob
import os
import re
import subprocess
import sys
import tempfile

INCLUDE = "include"
MAP = "lib/libwkim.map"


def run(*argv, text=""):
    p = subprocess.run(argv, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return p.returncode, p.stdout


def headers():
    return sorted(h[len(INCLUDE) + 1:] for h in glob.glob(INCLUDE + "/wkim/**/*.h", recursive=True))


def exported(build):
    """"name version" of each."""
    code, out = run("nm", "-D", "--defined-only", build + "/libwkim.so")
    if code:
        sys.exit("abi: " + out)
    return sorted(line.split()[-1].replace("@@", " ") for line in out.splitlines() if line.split()[-2] != "A")


def versions():
    """[(version, names)] of the map, the oldest first."""
    with open(MAP, encoding="utf-8") as f:
        text = f.read()
    return [(m.group(1), re.findall(r"\bwkim_\w+", m.group(2)))
            for m in re.finditer(r"^(WKIM_[\d.]+) \{(.*?)^\}", text, flags=re.M | re.S)]


def write_map(found):
    """Names that no older version has belong to the version of the headers."""
    with open(os.path.join(INCLUDE, "wkim/version.h"), encoding="utf-8") as f:
        now = "WKIM_" + ".".join(re.findall(r"_(?:MAJOR|MINOR) (\d+)", f.read()))
    older = [v for v in found if v[0] != now]
    known = {n for _, names in older for n in names}
    blocks, before = [], ""
    for version, names in older + [(now, [n for n in declared() if n not in known])]:
        local = "" if before else "local:\n\t*;\n"
        blocks.append("%s {\nglobal:\n%s%s}%s;\n" % (version, "".join("\t%s;\n" % n for n in sorted(names)),
                                                   local, before and " " + before))
        before = version
    with open(MAP, "w", encoding="utf-8") as f:
        f.write("".join(blocks))


def declared():
    """Names with WKIM_API in the headers."""
    names = set()
    for h in headers():
        source = re.sub(r"/\*.*?\*/", " ", open(os.path.join(INCLUDE, h), encoding="utf-8").read(), flags=re.S)
        names |= set(re.findall(r"WKIM_API[^;(]*?\b(wkim_\w+)\s*\(", source))
    return sorted(names)


def structs():
    """(header, type, [fields]) of every struct whose members the headers show."""
    found = []
    for h in headers():
        source = re.sub(r"/\*.*?\*/", " ", open(os.path.join(INCLUDE, h), encoding="utf-8").read(), flags=re.S)
        for m in re.finditer(r"typedef\s+struct\s+(\w+)\s*\{(.*?)\}\s*(\w+)\s*;", source, flags=re.S):
            fields = []
            for part in m.group(2).split(";"):
                pointer = re.search(r"\(\s*\*\s*(\w+)\s*\)\s*\(", part)
                if pointer:
                    fields.append(pointer.group(1))
                    continue
                if not part.strip():
                    continue
                for piece in part.split(","):
                    fields.append(re.search(r"(\w+)\s*(?:\[[^\]]*\])?\s*$", piece.strip()).group(1))
            found.append((h, m.group(3), fields))
    return found


def layout():
    lines = ["#include <stddef.h>", "#include <stdio.h>"]
    lines += ["#include <%s>" % h for h in headers()]
    lines.append("int main(void) {")
    for _, name, fields in structs():
        lines.append('printf("%s %%zu\\n", sizeof(%s));' % (name, name))
        for f in fields:
            lines.append('printf("  %s %%zu %%zu\\n", offsetof(%s, %s), sizeof(((%s *)0)->%s));' % (f, name, f, name, f))
    lines.append("return 0; }")
    with tempfile.TemporaryDirectory() as tmp:
        program = os.path.join(tmp, "layout")
        code, out = run("cc", "-std=c11", "-I" + INCLUDE, "-x", "c", "-", "-o", program, text="\n".join(lines))
        if code:
            sys.exit("abi: the layout program does not compile\n" + out)
        code, out = run(program)
    if code:
        sys.exit("abi: the layout program fails")
    return out.splitlines()


def padding(lines):
    """Bytes that no member names: a later member could lie there, where older programs have garbage."""
    gaps, name, end, size = [], "", 0, 0
    for line in lines + ["end 0"]:
        words = line.split()
        if line.startswith("  "):
            if int(words[1]) != end:
                gaps.append("%s has padding before %s: name it reserved" % (name, words[0]))
            end = int(words[1]) + int(words[2])
            continue
        if end != size:
            gaps.append("%s has padding at its end: name it reserved" % name)
        name, size, end = words[0], int(words[1]), 0
    return gaps


def stand_alone():
    """Every header by itself, twice, in the oldest C and the oldest C++; then all of them in use."""
    bad = []
    kinds = [("cc", "-std=c99", "c"), ("c++", "-std=c++11", "c++")]
    for h in headers():
        for compiler, std, language in kinds:
            text = "#include <%s>\n#include <%s>\nint main(void) { return 0; }\n" % (h, h)
            code, out = run(compiler, std, "-pedantic", "-Wall", "-Wextra", "-Werror", "-I" + INCLUDE,
                            "-fsyntax-only", "-x", language, "-", text=text)
            if code:
                bad.append("%s with %s:\n%s" % (h, std, out))
    for compiler, std, language in kinds:
        text = "#include <wkim/wkim.h>\nint main(void) { wkim_send s = WKIM_INIT(wkim_send);" \
               " s.channel_id = wkim_str(\"g\"); return WKIM_HAS(&s, device_id) ? 0 : 1; }\n"
        code, out = run(compiler, std, "-pedantic", "-Wall", "-Wextra", "-Werror", "-I" + INCLUDE,
                        "-fsyntax-only", "-x", language, "-", text=text)
        if code:
            bad.append("WKIM_INIT with %s:\n%s" % (std, out))
    return bad


def main(argv):
    update = "--update" in argv
    rest = [a for a in argv if a != "--update"]
    build = rest[0] if rest else "build"
    if update:
        write_map(versions())
    listed = sorted(n + " " + v for v, names in versions() for n in names)
    names = [n.split()[0] for n in listed]
    problems = []
    if not update: # the library is linked anew with the new map
        symbols = exported(build)
        problems += ["in %s but not exported: %s" % (MAP, n) for n in listed if n not in symbols]
        problems += ["exported but not in %s: %s" % (MAP, n) for n in symbols if n not in listed]
    problems += ["declared but not in %s: %s" % (MAP, n) for n in declared() if n not in names]
    problems += ["in %s but not declared: %s" % (MAP, n) for n in names if n not in declared()]
    problems += padding(layout()) + stand_alone()
    for p in problems:
        print("abi: " + p)
    passed = not problems
    print("abi: %d names, %d structs, %d headers: %s" %
          (len(names), len(structs()), len(headers()), "passed" if passed else "FAILED"))
    print("%d passed, %d failed" % (passed, not passed))
    return 0 if passed else 1


sys.exit(main(sys.argv[1:]))
