#!/usr/bin/env python3
"""House rules that a compiler does not check: rooms and layers, sizes, banned calls, documents.

One line per check; each violation is a line "file:line: text".  Ends with "N passed, N failed".
usage: test/tidy/tidy.py [ROOT]
"""
import fnmatch
import os
import pathlib
import re
import sys
import tomllib

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / name) for name in ("runner", "sim")]
import mutants
import table as suite_table

ROOT = os.path.abspath(sys.argv[1] if __name__ == "__main__" and len(sys.argv) > 1 else
                       os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
FILE_LINES, FUNCTION_LINES, COLUMNS = 800, 70, 100
SKIP_DIRS = {".git", "build", "node_modules", "__pycache__", ".pytest_cache"}
TEXT_ENDINGS = (".c", ".h", ".cpp", ".hpp", ".def", ".py", ".sh", ".js", ".mjs", ".css", ".html", ".md", ".mk", ".go",
                ".yaml", ".yml", ".in", ".map", ".txt", ".json", ".mod", ".svg")
TEXT_NAMES = {"README", "Makefile", "LICENSE", "Dockerfile", ".editorconfig", ".clang-format", ".gitignore"}
LOAD_CLIENT = "server/tools/wkload/"
GENERATED = {"test/vectors", "server/web/package-lock.json"}

# Functions that no file of lib/ or server/ calls, with what to use.
BANNED = {"strcpy": "a sized copy", "strcat": "wk_buf", "sprintf": "snprintf", "vsprintf": "vsnprintf",
          "gets": "fgets", "strtok": "wk_cursor", "rand": "wk_rng", "srand": "wk_rng", "atoi": "strtol",
          "atol": "strtol", "atof": "strtod", "assert": "WK_ASSERT", "alloca": "wk_arena",
          "pthread_cond_timedwait": "wk_cond_wait_until", "system": "no shell", "popen": "no shell", "tmpnam": "mkstemp"}
# In lib/ memory comes through base/mem.h, so that every failure can be tested.
BANNED_LIB = {"malloc", "calloc", "realloc", "free", "strdup", "strndup", "asprintf", "vasprintf"}
# These disturb an embedding program. The cjose calls pass a string of Jansson's allocator to free().
BANNED_EMBEDDED = {"json_dumps": "wk_json_dump or wk_json_dup", "pthread_create": "base/thread.h",
                   **dict.fromkeys(("cjose_jws_sign", "cjose_jwe_encrypt", "cjose_jwk_to_json", "cjose_header_get_raw"),
                                   "OpenSSL and base/json.h")}
# libc and POSIX headers by room: everything else needs a THIRD_ line in rooms.mk.
LIBC = set("""assert.h ctype.h errno.h fcntl.h inttypes.h limits.h math.h poll.h pthread.h signal.h stdarg.h
 stdatomic.h stdbool.h stddef.h stdint.h stdio.h stdlib.h string.h strings.h time.h unistd.h dirent.h netdb.h
 arpa/inet.h netinet/in.h netinet/tcp.h sys/epoll.h sys/eventfd.h sys/timerfd.h sys/file.h sys/mman.h sys/random.h
 sys/resource.h sys/socket.h sys/stat.h sys/statvfs.h sys/time.h sys/types.h sys/uio.h sys/un.h sys/utsname.h
 sys/wait.h sys/ioctl.h sys/syscall.h malloc.h sched.h getopt.h grp.h pwd.h libgen.h ifaddrs.h net/if.h
 setjmp.h sys/auxv.h sys/sysinfo.h sys/queue.h dlfcn.h glob.h syslog.h sys/prctl.h sys/vfs.h semaphore.h endian.h float.h stdalign.h locale.h""".split())
SERVER_THIRD = ["event2/*", "jemalloc/*", "curl/*", "jansson.h"]

checks = []


def check(name):
    """Registers a function that yields (file, line, text) for each violation."""
    def add(f):
        checks.append((name, f))
        return f
    return add


def walk():
    for top, dirs, names in os.walk(ROOT):
        dirs[:] = sorted(d for d in dirs if d not in SKIP_DIRS)
        for n in sorted(names):
            yield os.path.relpath(os.path.join(top, n), ROOT)


FILES = list(walk())
TEXT = [f for f in FILES if (f.endswith(TEXT_ENDINGS) or os.path.basename(f) in TEXT_NAMES)
        and not any(f == g or f.startswith(g + "/") for g in GENERATED)]
cache = {}


def read(f):
    if f not in cache:
        with open(os.path.join(ROOT, f), encoding="utf-8", errors="replace") as h:
            cache[f] = h.read()
    return cache[f]


def lines(f):
    return enumerate(read(f).split("\n"), 1)


def c_files(*tops, ends=(".c", ".h")):
    """The C files below some top-level folders. The load client is a program of its own, with the rules for tests."""
    return [f for f in FILES if f.endswith(ends) and ("test" if f.startswith(LOAD_CLIENT) else f.split("/")[0]) in tops]


def code_of(f):
    """Text of a C file with comments and literals blanked, line breaks kept."""
    key = "code:" + f
    if key not in cache:
        keep = lambda m: re.sub(r"[^\n]", " ", m.group(0)) if m.group(0)[0] == "/" else '""'
        cache[key] = re.sub(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])+\'', keep, read(f),
                            flags=re.S)
    return cache[key]


def includes(f):
    for n, text in lines(f):
        m = re.match(r'\s*#\s*include\s*([<"])([^>"]+)[>"]', text)
        if m:
            yield n, m.group(1), m.group(2)


def rooms():
    r = {}
    for text in read("lib/rooms.mk").replace("\\\n", " ").split("\n"):
        m = re.match(r"([\w/]+)\s*:=\s*(.*)", text)
        if m:
            r[m.group(1)] = m.group(2).split()
    return r


ROOMS = rooms()


def room_of(path):
    """The room of a path below lib/: the nearest folder that has a layer."""
    folder = room = os.path.dirname(path)
    while room and "LAYER_" + room not in ROOMS:
        room = os.path.dirname(room)
    return room or folder


def inside(room, other):
    """Whether `room` may see what is private to `other`: it is that room, or a part of it."""
    return room == other or room.startswith(other + "/")


@check("every room is in lib/rooms.mk, uses only lower layers, and has a README")
def room_table():
    folders = sorted({os.path.dirname(f[4:]) for f in c_files("lib")})
    for d in folders:
        if d not in ROOMS["ROOMS"]:
            yield "lib/rooms.mk", 0, "room %s is missing" % d
        if "lib/%s/README" % d not in FILES:
            yield "lib/%s" % d, 0, "no README"
    for r in ROOMS["ROOMS"]:
        if r not in folders:
            yield "lib/rooms.mk", 0, "room %s has no folder" % r
        r = room_of(r + "/")
        layer = int(ROOMS["LAYER_" + r][0])
        for u in ROOMS["USES_" + r]:
            if int(ROOMS["LAYER_" + u][0]) >= layer:
                yield "lib/rooms.mk", 0, "%s uses %s, which is not below it" % (r, u)


@check("rooms include what lib/rooms.mk lists, and nothing else")
def room_includes():
    for f in c_files("lib", ends=(".c", ".h", ".def")):
        room = room_of(f[4:])
        third = ROOMS.get("THIRD_" + room, [])
        for n, kind, what in includes(f):
            if kind == '"':
                other = room_of(what)
                if "/" not in what or other not in ROOMS["ROOMS"]:
                    yield f, n, "\"%s\": write \"room/header.h\"" % what
                elif other != room and other not in ROOMS["USES_" + room]:
                    yield f, n, "%s may not include %s" % (room, what)
                elif not inside(room, other) and os.path.basename(what) == "internal.h":
                    yield f, n, "%s is inside room %s" % (what, other)
                elif "lib/" + what not in FILES:
                    yield f, n, "%s does not exist" % what
            elif what.startswith("wkim/"):
                if "include/" + what not in FILES:
                    yield f, n, "%s does not exist" % what
            elif what not in LIBC and not any(fnmatch.fnmatch(what, p) for p in third):
                yield f, n, "room %s has no THIRD line for <%s>" % (room, what)


@check("the server includes the public API, its own headers and its libraries")
def server_includes():
    for f in c_files("server"):
        for n, kind, what in includes(f):
            if kind == '"':
                if "server/" + what not in FILES:
                    yield f, n, "\"%s\": write the path of a header below server/" % what
            elif not (what.startswith("wkim/") or what in LIBC
                      or any(fnmatch.fnmatch(what, p) for p in SERVER_THIRD)):
                yield f, n, "<%s>" % what


@check("examples and the load client use the public API only")
def example_includes():
    for f in c_files("examples") + [f for f in FILES if f.startswith(LOAD_CLIENT) and f.endswith((".c", ".h"))]:
        for n, kind, what in includes(f):
            if kind == '"' and os.path.normpath(os.path.join(os.path.dirname(f), what)) not in FILES:
                yield f, n, "%s is not public" % what


@check("each .c includes its own header first")
def own_header():
    # <stem>.h beside the file where there is one; elsewhere the header of the room that declares it,
    # which is any quoted header of the same room, or, in a part of a room, of the room above.
    for f in c_files("lib", "server", ends=(".c",)):
        first = next(includes(f), None)
        own = f[:-2] + ".h"
        if first is None:
            yield f, 1, "includes nothing"
            continue
        n, kind, what = first
        path = f.split("/")[0] + "/" + what
        if own in FILES and path != own:
            yield f, n, "includes <%s> before its own %s" % (what, own)
        elif kind != '"' or not inside(os.path.dirname(f), os.path.join(f.split("/")[0], room_of(what)).rstrip("/")) \
                or path not in FILES:
            yield f, n, "\"%s\" is no header of its room" % what


@check("headers have an include guard named after their path")
def guards():
    for f in c_files("lib", "server", "include", ends=(".h",)):
        t = code_of(f)
        m = re.search(r"#ifndef (\w+)\s*\n#define (\w+)", t)
        if not m or m.group(1) != m.group(2):
            yield f, 1, "no include guard"
            continue
        words = re.sub(r"[^A-Z0-9]+", "_", os.path.basename(f).upper())
        if not m.group(1).endswith(words):
            yield f, 1, "guard %s is not named after the file" % m.group(1)
        if not t.rstrip().endswith("#endif"):
            yield f, 1, "text behind the guard"


@check("public headers have extern \"C\" and stay bindable C")
def public_headers():
    for f in c_files("include", ends=(".h",)):
        t = read(f)
        if "extern \"C\"" not in t and "WKIM_API" in t:
            yield f, 1, "no extern \"C\""
        for n, kind, what in includes(f):
            if kind != "<" or (not what.startswith("wkim/") and what not in LIBC):
                yield f, n, "\"%s\" is not installed" % what
        for n, text in enumerate(code_of(f).split("\n"), 1):
            if re.search(r"\bssize_t\b|\blong\b|\binline\b|\.\.\.|\bw?char\w* *: *\d", text) \
                    and not text.lstrip().startswith("#"):
                yield f, n, "not bindable: %s" % text.strip()


@check("no banned calls")
def banned_calls():
    call = re.compile(r"(?<![\w.>])(\w+)\s*\(")
    for f in c_files("lib", "server"):
        for n, text in enumerate(code_of(f).split("\n"), 1):
            for m in call.finditer(text):
                name = m.group(1)
                if name in BANNED and (f, name) != ("lib/base/clock.c", "pthread_cond_timedwait"):
                    yield f, n, "%s(): use %s" % (name, BANNED[name])
                if name in BANNED_EMBEDDED and f.startswith("lib/") and f != "lib/base/thread.c":
                    yield f, n, "%s(): use %s" % (name, BANNED_EMBEDDED[name])
                # What getline returns was allocated by libc and is freed there.
                own = f == "lib/base/mem.c" or (name == "free" and "getline(" in read(f))
                own = own or os.path.dirname(f) == "lib/sim"  # its README says why
                if name in BANNED_LIB and f.startswith("lib/") and not own:
                    yield f, n, "%s(): use base/mem.h" % name
            if re.search(r"#\s*include\s*<assert.h>", text):
                yield f, n, "assert.h: use WK_ASSERT"


@check("lib/ does not take an error of the disk for a missing file or the end of a folder")
def absence():
    for f in c_files("lib"):
        if f not in ("lib/base/folder.c", "lib/wal/fs_posix.c"):
            for n, text in lines(f):
                if re.search(r"\b(readdir|access)\(", text):
                    yield f, n, "use wk_folder_next or wk_folder_has"


@check("ids are taken apart in lib/proto/id.c only")
def ids_in_one_place():
    """Whoever else looks for a separator or the suffix of commands gives an id a second meaning."""
    rooms = ("lib/im/", "lib/hook/", "lib/node/api/", "lib/node/conn/", "lib/http/api/")
    for f in c_files("lib", "server"):
        text = re.sub(r"/\*.*?\*/", lambda m: "\n" * m.group(0).count("\n"), read(f), flags=re.S)
        for n, line in enumerate(text.split("\n"), 1):
            if f.startswith(rooms) and re.search(r"""'[@#&]'|"(____cmd|@#&|@)"|memchr\([^;]*'\|'""", line):
                yield f, n, "use wkim/id.h: " + line.strip()


@check("files have at most %d lines" % FILE_LINES)
def file_sizes():
    for f in c_files("lib", "server", "include", "test", "examples"):
        n = read(f).count("\n")
        if n > FILE_LINES:
            yield f, n, "%d lines" % n


@check("functions have at most %d lines" % FUNCTION_LINES)
def function_sizes():
    # House style: a function's braces stand alone in column 0.
    for f in c_files("lib", "server", "test", "examples", ends=(".c", ".h")):
        start = None
        for n, text in lines(f):
            if text == "{":
                start = n
            elif text == "}" and start is not None:
                if n - start - 1 > FUNCTION_LINES:
                    yield f, start, "%d lines" % (n - start - 1)
                start = None


@check("lines of C have at most %d columns" % COLUMNS)
def columns():
    for f in c_files("lib", "server", "include", "test", "examples"):
        for n, text in lines(f):
            if len(text) > COLUMNS:
                yield f, n, "%d columns" % len(text)


@check("one statement a line")
def statements():
    for f in c_files("lib", "server"):
        for n, text in enumerate(code_of(f).split("\n"), 1):
            if text.lstrip().startswith(("for ", "#", "case ", "default")) or re.search(r"\bfor \(", text):
                body = text.lstrip()
                if not body.startswith(("case ", "default")):
                    continue
                # `case X: return y;` and `case X: f(); break;` are one thought in a table of cases.
                body = re.sub(r"^(case [^:?]+|default):", "", body).strip()
                if body.endswith("break;"):
                    body = body[:-6].rstrip()
                if body.count(";") > 1:
                    yield f, n, text.strip()
                continue
            depth, count = 0, 0
            for ch in text:
                depth += (ch in "({") - (ch in ")}")
                count += ch == ";" and depth <= 0
            if count > 1:
                yield f, n, text.strip()


@check("text hygiene: no trailing blanks, one final newline, spaces in code")
def hygiene():
    for f in TEXT:
        t = read(f)
        if not t:
            continue
        if not t.endswith("\n") or t.endswith("\n\n"):
            yield f, t.count("\n"), "final newline"
        if "\r" in t:
            yield f, 1, "carriage return"
        for n, text in lines(f):
            if text != text.rstrip():
                yield f, n, "trailing blanks"
            if "\t" in text and f.endswith((".c", ".h", ".py", ".js", ".def")):
                yield f, n, "tab"


# Built from pieces so that this file passes its own check.
WORDS = [
    ("unfinished work", r"\b(TO" r"DO|FIX" r"ME|XX" r"X|HA" r"CK)\b"),
    ("path of one machine", r"(?<![\w.])/(wo" r"rk|ro" r"ot|ho" r"me/\w+|Us" r"ers)(/|\b)(?!\w*:)"),
]
# Paths inside the container image: the volume of WuKongIM's deployments, and access to its parent.
IMAGE_PATHS = re.compile(r"/ro" r"ot/wukongim\b|chmod 711 /ro" r"ot$")


@check("no unfinished marks or machine paths")
def words():
    for f in TEXT:
        if f.endswith(("package-lock.json", "go.sum", ".svg")) or f == "LICENSE":
            continue
        met = [(name, pattern) for name, pattern in WORDS if re.search(pattern, read(f))]
        for n, text in lines(f) if met else ():
            for name, pattern in met:
                m = re.search(pattern, IMAGE_PATHS.sub("", text))
                if m:
                    yield f, n, "%s: %s" % (name, m.group(0))


@check("each folder of code has a README, and the files that it names exist")
def readmes():
    for folder in sorted({os.path.dirname(c) for c in c_files("lib", "server", ends=(".c",))}):
        f = folder + "/README"
        if f not in FILES:
            yield folder, 0, "no README"
            continue
        t = read(f)
        for m in re.finditer(r"\b([a-z0-9_]+\.[ch])\b", t):
            name = m.group(1)
            if not any(os.path.basename(x) == name for x in FILES) and name not in LIBC and "/" not in name:
                yield f, t[:m.start()].count("\n") + 1, "%s does not exist" % name


@check("Chinese answers of version 2 say the same in English")
def english():
    known = tuple(re.findall(r'WK_ENGLISH\("([^"]+)"', read("lib/http/english.def")))
    values = ("本地连接", "已加入", "加入中", "正常", "候选中",   # what fields hold
              *"未知 个人 群组 客服 社区 话题 资讯 数据 临时 直播 访客 智能体 智能体群".split(),
              "主设备", "从设备", "聊天", "已解散", "已封禁", "运行中")
    for f in [f for f in c_files("lib") if f.startswith("lib/http/")]:
        if os.path.basename(f) == "openapi.c":  # has both languages beside each other
            continue
        for m in re.finditer(r'"((?:\\.|[^"\\\n])*[\u4e00-\u9fff](?:\\.|[^"\\\n])*)"', read(f)):
            if not (m[1].startswith(known) or m[1] in values or "失败" in m[1] or "detail" in m[1]):
                yield f, read(f)[:m.start()].count("\n") + 1, "english.def lacks " + m[1]


@check("comments name files that exist")
def file_names():
    names = {os.path.basename(f) for f in FILES}
    for f in c_files("lib", "server", "include", ends=(".c", ".h", ".def")):
        for c in re.finditer(r"/\*.*?\*/", read(f), flags=re.S):
            for m in re.finditer(r"(?<![\w.<*/-])(?:\w+/)*(\w+\.(?:c|h|def))\b", c.group(0)):
                if m.group(1) not in names and m.group(1) not in LIBC:
                    line = read(f)[:c.start() + m.start()].count("\n") + 1
                    yield f, line, "%s does not exist" % m.group(0)


@check("the tests that test/cluster/requirements.txt names exist")
def requirements():
    f = "test/cluster/requirements.txt"
    for i, line in lines(f):
        m = re.match(r"    (\S+/\S+) (\w+)$", line)
        if m and (m.group(1) not in FILES or not re.search(r"\b%s\(" % m.group(2), read(m.group(1)))):
            yield f, i, "there is no %s in %s" % (m.group(2), m.group(1))


@check("the table of lib/README.md names what exists, and every room")
def where_is_it():
    f = "lib/README.md"
    t = read(f)
    start = t.find("## Where is it?")
    if start < 0:
        yield f, 1, "no table \"Where is it?\""
        return
    at = t[:start].count("\n") + 1
    named = re.findall(r"`((?:lib|server|test|include|examples|bindings)/[^`]+)`", t[start:])
    for p in named:
        if not os.path.exists(os.path.join(ROOT, p)):
            yield f, at, "%s does not exist" % p
    for r in ROOMS["ROOMS"]:
        if r not in ("base", "crypto", "shard", "event") and not any(p.startswith("lib/%s" % r) for p in named):
            yield f, at, "room %s is not in the table" % r


@check("links of pages lead to files, and both languages of README.md have the same ones")
def links():
    found = {}
    for f in [f for f in FILES if f.endswith(".md")]:
        found[f] = []
        for m in re.finditer(r"\]\(([^)#:]+)\)", read(f)):
            path = os.path.normpath(os.path.join(os.path.dirname(f), m.group(1)))
            found[f].append(path)
            if not os.path.exists(os.path.join(ROOT, path)):
                yield f, read(f)[:m.start()].count("\n") + 1, "%s does not exist" % path
    one, other = ({path.replace(".zh-CN", "") for path in found.get(f, [])} - {"README.md"}     # a translation counts as its page
                  for f in ("README.md", "README.zh-CN.md"))
    for path in sorted(one ^ other):
        yield "README.zh-CN.md" if path in one else "README.md", 1, "does not link to %s" % path


def def_rows(f, macro):
    """(line, list of arguments) of each X(...) row of a table."""
    t = re.sub(r'"(?:\\.|[^"\\\n])*"|/\*.*?\*/',
               lambda m: m.group(0) if m.group(0)[0] == '"' else re.sub(r"[^\n]", " ", m.group(0)), read(f),
               flags=re.S)
    for m in re.finditer(r"^\s*%s\((.*?)\)\s*(?:\\)?$" % macro, t, flags=re.S | re.M):
        args = re.findall(r'(?:"(?:\\.|[^"\\])*"|[^,"])+', m.group(1))
        yield t[:m.start(1)].count("\n") + 1, [a.strip() for a in args if a.strip()]


def yaml_keys(f):
    """(dotted key, line) of a plain YAML file; keys that are commented out count too."""
    path = []
    for n, text in lines(f):
        m = re.match(r"( *)(#?)( *)([A-Za-z]\w*):(?: |$)", text)
        if not m or (m.group(2) and len(m.group(3)) % 2):
            continue
        depth = len(m.group(1)) + len(m.group(3))
        path = [p for p in path if p[0] < depth] + [(depth, m.group(4))]
        yield ".".join(p[1] for p in path), n


@check("every configuration key has a text, and the example file knows it")
def config_table():
    f, seen, shown = "lib/config/config.def", set(), dict(yaml_keys("server/wk.yaml"))
    rows = list(def_rows(f, "X"))
    if len(rows) < 50:
        yield f, 1, "only %d keys found" % len(rows)
    for n, a in rows:
        key = a[0].strip('"')
        if key in seen:
            yield f, n, "%s twice" % key
        seen.add(key)
        if len(a) != 8 or len(a[7].strip('"')) < 4:
            yield f, n, "%s has no text" % key
        inert = "I" in re.split(r"[^A-Z]+", a[5])
        if not inert and key not in shown:
            yield "server/wk.yaml", 1, "%s is missing" % key
        if inert and key in shown:
            yield "server/wk.yaml", shown[key], "%s does nothing" % key
    for name in re.findall(r'X\(\w+, "([\w.]+)"\)', read("include/wkim/hook.h")):
        if name not in read("server/wk.yaml"):
            yield "server/wk.yaml", shown["webhook.focusEvents"], "the event %s is missing" % name
    for key, n in shown.items():
        if key not in seen and not any(s.startswith(key + ".") for s in seen):
            yield "server/wk.yaml", n, "%s is no key" % key


def live_keys():
    """The keys that lib/node/live.c and lib/quota/shares.c read through their tables."""
    rows = [*def_rows("lib/node/settings/live.def", "(?:NODE|NUMBER)"), *def_rows("lib/quota/shares.def", "WK_MEMORY_USE")]
    return "".join("".join(a) for _, a in rows)


def key_uses(files: list[str]) -> str:
    """A text that quotes each key which these files read. They read the key compat through wk_compat,
    and cluster.revision is only there to be compared by its mark."""
    return "".join(read(f) for f in files).replace("wk_compat(", '"compat"') + live_keys() + '"cluster.revision"'


@check("keys that do nothing are marked, and only those")
def config_read():
    # Parsing, checking and printing a configuration is no use of a key.
    used = key_uses([f for f in c_files("lib", "server") if not f.startswith("lib/config/")])
    for n, a in def_rows("lib/config/config.def", "X"):
        key = a[0].strip('"')
        inert = "I" in re.split(r"[^A-Z]+", a[5])
        if not inert and '"%s"' % key not in used:
            yield "lib/config/config.def", n, "%s: nothing reads it (flag I says so)" % key
        if inert and '"%s"' % key in used:
            yield "lib/config/config.def", n, "%s: is read, flag I is wrong" % key


@check("a plain node warns of the keys that only a service reads")
def service_keys():
    table = "lib/node/settings/service_keys.def"
    others = tuple("lib/%s/" % room for room in ["config", *ROOMS["SERVICE_ROOMS"]])
    used = key_uses([f for f in c_files("lib") if not f.startswith(others)])
    prefixes = tuple(a[0].strip('"') for _, a in def_rows(table, "X"))
    for n, a in def_rows("lib/config/config.def", "X"):
        if "I" not in a[5] and a[0] not in used and not a[0].strip('"').startswith(prefixes):
            yield "lib/config/config.def", n, "%s needs a row in %s" % (a[0], table)


@check("every route has a handler, and each handler a route")
def route_table():
    table = "lib/http/routes.def"
    files = ["lib/" + p for p in re.findall(r'^#include "(.+)"$', read(table), re.M)] + [table]
    for f in c_files("lib", ends=(".def",)):
        if "WK_ROUTE(" in read(f) and f not in files:
            yield table, 1, "does not include %s" % f
    home = {name: os.path.basename(c) for c in c_files("lib", ends=(".c",))
            for name in re.findall(r"^void (\w+)\(struct wk_req \*r\)$", read(c), flags=re.M)}
    seen = {}
    rows = [(f, n, a) for f in files for n, a in def_rows(f, "WK_ROUTE")]
    if len(rows) < 50:
        yield table, 1, "only %d routes found" % len(rows)
    for f, n, a in rows:
        where = tuple(a[:3])
        if where in seen:
            yield f, n, "%s %s is also in %s:%d" % (a[1], a[2], *seen[where])
        seen[where] = f, n
        if a[3] not in home:
            yield f, n, "no handler %s" % a[3]
    for name in sorted(set(home) - {a[3] for _, _, a in rows}):
        if name.startswith(("wk_api_", "wk_demo_")):
            yield table, 1, "no route has %s of %s" % (name, home[name])


@check("errors: distinct numbers, a text each, and all used")
def error_table():
    f = "include/wkim/error.h"
    numbers = {}
    used = "".join(code_of(c) for c in c_files("lib", "server") if c != f)
    for m in re.finditer(r'WKIM_(E\w+) = (-\d+)', read(f)):
        line = read(f)[:m.start()].count("\n") + 1
        name, value = m.group(1), m.group(2)
        if value in numbers:
            yield f, line, "%s and %s are both %s" % (name, numbers[value], value)
        numbers[value] = name
        if not re.search(r"\bWKIM_%s\b" % name, used):
            yield f, line, "WKIM_%s is never returned" % name
    if len(numbers) < 10:
        yield f, 1, "only %d errors found" % len(numbers)


# Words that name a file's functions beside those of its own name.
ALSO_NAMED = {"server/main.c": {"main"}}


@check("static functions begin with a word of their file's name, so that a backtrace says where it was")
def static_names():
    for f in c_files("lib", "server", ends=(".c",)):
        words = set(os.path.basename(f)[:-2].split("_"))
        words |= {w[:-1] for w in words if w.endswith("s")} | ALSO_NAMED.get(f, set())
        code = code_of(f)
        for m in re.finditer(r"^static (?:[\w]+[ \*]+)+?(\w+)\((?!\*)", code, flags=re.M):
            name = m.group(1)
            if name.split("_")[0] not in words and not name.isupper():
                yield f, code[:m.start()].count("\n") + 1, "%s() names none of: %s" % (name, ", ".join(sorted(words)))


# What one row of a table says of an operation or event is not said again in a switch, where the next row would be
# forgotten.  {table: (macro of a row, how its constants begin)}
ROWS = {"lib/im/ops.def": ("IM_(?:CALL|COMMAND)", "IM_"), "lib/hook/webhook.def": ("WK_WEBHOOK_EVENT", "WK_WEBHOOK_")}


@check("no switch over operations of the slots or events of webhooks: their tables have a column for it")
def switches():
    for table, (macro, prefix) in ROWS.items():
        names = {prefix + a[0] for _, a in def_rows(table, macro)}
        if len(names) < 3:
            yield table, 1, "only %d rows found" % len(names)
        for f in c_files("lib", "server"):
            for m in re.finditer(r"\bcase (\w+)\s*:", code_of(f)):
                if m.group(1) in names:
                    yield f, code_of(f)[:m.start()].count("\n") + 1, "case %s: add a column to %s" % (m.group(1), table)


# Folders whose files still call each other in circles, with how many of their files may.  No folder is added and no
# number raised: cut the file that its callees call in two, or give them a function to call back.
CIRCLES = {"lib/cluster": 15, "lib/link": 4, "lib/node/conn": 7, "lib/raft": 9, "lib/wal": 9,
           "lib/http": 5}


def calls():
    """{file: {file that it calls: function}} of the sources of lib/ and server/.  What only a table (.def) names
    is not seen."""
    sources, home = c_files("lib", "server", ends=(".c",)), {}
    for f in sources:
        for m in re.finditer(r"^(?!static\b)[a-z][\w \*]*?\b(\w+)\([^;{}]*\)\n\{", code_of(f), flags=re.M):
            home[m.group(1), f.split("/")[0]] = f
    result = {f: {} for f in sources}
    for f in sources:
        for kind, name in set(re.findall(r"\b(struct |enum )?(\w+)", code_of(f))):
            other = home.get((name, f.split("/")[0]), f)
            if not kind and other != f and name != "main":
                result[f][other] = name
    return result


def way_back(graph, start):
    """The shortest circle of calls through start as [(file, function), ...]; [] when there is none."""
    came, queue = {}, [start]
    for f in queue:
        for other, name in sorted(graph[f].items()):
            if other == start:
                way = [(f, name)]
                while way[0][0] != start:
                    way.insert(0, came[way[0][0]])
                return way
            if other not in came:
                came[other] = (f, name)
                queue.append(other)
    return []


@check("files call each other in one direction")
def circles():
    graph, found = calls(), {}
    if sum(map(len, graph.values())) < 500:
        yield "lib", 0, "only %d calls between files found" % sum(map(len, graph.values()))
    for f in graph:
        way = way_back(graph, f)
        if way:
            folder = os.path.commonpath([os.path.dirname(x) for x, _ in way])
            known = next((k for k in CIRCLES if inside(folder, k)), folder)
            found.setdefault(known, []).append((f, way))
    for folder, ways in sorted(found.items()):
        if len(ways) > CIRCLES.get(folder, 0):
            for f, way in ways:
                yield f, 1, "is called by what it calls: " + ", ".join(
                    "%s calls %s" % (os.path.basename(x), name) for x, name in way)
    for folder, most in CIRCLES.items():
        if len(found.get(folder, [])) < most:
            yield "test/tidy/tidy.py", 0, "CIRCLES: %s has %d now, not %d" % (folder, len(found.get(folder, [])), most)


@check("every public function is in one header, documented, and in the map of the library")
def public_functions():
    names = {}
    for f in c_files("include", ends=(".h",)):
        for m in re.finditer(r"WKIM_API\s+[^;{]*?\b(wkim_\w+)\s*\(", code_of(f)):
            line = code_of(f)[:m.start()].count("\n") + 1
            if m.group(1) in names:
                yield f, line, "%s is also in %s" % (m.group(1), names[m.group(1)])
            names[m.group(1)] = f
    defined = {name for f in c_files("lib", ends=(".c",))
               for name in re.findall(r"^[\w \*]*\b(wkim_\w+)\(", code_of(f), flags=re.M)}
    for name, f in sorted(names.items()):
        if name not in defined:
            yield f, 1, "%s is declared and not defined" % name
    listed = set(re.findall(r"\bwkim_\w+", read("lib/libwkim.map")))
    for name in sorted(set(names) - listed):
        yield "lib/libwkim.map", 1, "%s is missing: test/abi/run.sh --update" % name


@check("test/suites.txt says when each suite runs")
def suites():
    for text in suite_table.problems(pathlib.Path(ROOT)):
        yield suite_table.TABLE, 0, text


@check("each planted fault of make mutants still matches the code")
def planted_faults():
    for listed, *_ in mutants.LISTS:
        for name, path, old, _ in mutants.mutants(listed):
            if path not in FILES or read(path).count(old) != 1:
                yield "test/sim/" + listed, 0, "the text of %s is not in %s exactly once" % (name, path)


@check("no code names a feature level up to the floor")
def old_levels():
    floor = int(re.search(r"WK_LEVEL_FLOOR (\d+)", read("lib/base/level.h")).group(1))
    level = r"\b(?:wkim_node_level|im_level|wk_store_level|wk_format_level)\((?:[^()]|\([^()]*\))*\)"
    uses = r"\bWK_LEVEL_(\d+)|%s\s*(?:[<>]=?|[=!]=)\s*([1-9]\d*)|\bwk_api_require_level\([^,]*,\s*(\d+)" % level
    for f in c_files("lib", "server", "bindings", "examples"):
        for m in re.finditer(uses, code_of(f)):
            if int(m.group(m.lastindex)) <= floor:
                yield f, code_of(f).count("\n", 0, m.start()) + 1, "every node that serves has level %d (lib/base/level.h)" % floor


@check("TOML files parse")
def toml_parses():
    for f in fnmatch.filter(FILES, "*.toml"):
        try:
            tomllib.loads(pathlib.Path(ROOT, f).read_text(encoding="utf-8"))
        except tomllib.TOMLDecodeError as error:
            yield f, 1, str(error)


def main():
    passed = failed = 0
    for name, f in checks:
        bad = list(f())
        print("%s %s" % ("ok    " if not bad else "FAILED", name))
        for path, line, text in bad:
            print("    %s:%d: %s" % (path, line, text))
        passed += not bad
        failed += bool(bad)
    print("%d passed, %d failed" % (passed, failed))
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
