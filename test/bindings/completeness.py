"""Every exported function is used by each binding, or excused in bindings/<language>/unbound.txt.
Every HTTP route has a call, or a reason in routes.txt."""
import fnmatch
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMENT_OR_LITERAL = re.compile(r"""//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])'|`[^`]*`""", re.S)
# A comment, a string or a name. The module ast would not do: make check may run on an older Python than the package needs.
PYTHON_TOKEN = re.compile(r"""#[^\n]*|"{3}.*?"{3}|'{3}.*?'{3}|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\w+""", re.S)


def code(path):
    return COMMENT_OR_LITERAL.sub(" ", path.read_text())


def names(text):
    return set(re.findall(r"\w+", text))


def used_by_go(folder):
    """What Go calls, directly or through a wrapper in native.h."""
    sources = [path for path in folder.glob("*.go") if not path.name.endswith("_test.go")]
    used = {name for path in sources for name in re.findall(r"\bC\.(\w+)\(", code(path))}
    wrappers = dict(re.findall(r"^static inline [^(]*?(\w+)\((.*?)^}", code(folder / "native.h"), re.S | re.M))
    while reached := used & wrappers.keys():
        used |= names(wrappers.pop(reached.pop()))
    return used


def used_by_cpp(folder, header="wkim.hpp", seen=None):
    """What the headers that wkim.hpp includes refer to."""
    seen = set() if seen is None else seen
    seen.add(header)
    used = names(code(folder / header))
    for included in re.findall(r'^#include "(.+)"', (folder / header).read_text(), re.M):
        if included not in seen:
            used |= used_by_cpp(folder, included, seen)
    return used


def used_by_python(folder):
    """What the package refers to outside _abi.py, which generate.py writes and which declares everything."""
    sources = [path for path in folder.glob("wkim/**/*.py") if path.name != "_abi.py"]
    return {token.strip("\"'") for path in sources for token in PYTHON_TOKEN.findall(path.read_text())}


def problems(exported, used, exceptions):
    missing = exported - used
    for line in exceptions.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        pattern, *reason = line.split()
        matched = set(fnmatch.filter(exported, pattern))
        if not reason:
            yield f"{pattern} has no reason"
        if matched & used:
            yield f"{pattern} is stale: the binding uses {', '.join(sorted(matched & used))}"
        elif not matched & missing:
            yield f"{pattern} is stale: it excuses no function"
        missing -= matched
    for name in sorted(missing):
        yield f"{name} is neither bound nor listed"


def route_problems(exported, table):
    """Also prints each route without a call."""
    routes = {path for source in ROOT.glob("lib/http/**/*.def")
              for path in re.findall(r'^WK_ROUTE\(\w+,\s*"\w+",\s*"(.*?)"', source.read_text(), re.M)}
    for line in re.sub(r"\n +", " ", table).splitlines():
        if not line or line.startswith("#"):
            continue
        paths, _, answer = line.partition(" = ")
        if answer.startswith("wkim_"):
            yield from (f"{name} is not exported" for name in answer.split() if name not in exported)
        elif not answer:
            yield f"{paths} has neither a call nor a reason"
        for path in paths.split():
            if path not in routes:
                yield f"{path} is no route, or is listed twice"
            elif not answer.startswith("wkim_"):
                print(f"no call for {path}: {answer}")
            routes.discard(path)
    yield from (f"{path} is not listed" for path in sorted(routes))


def main():
    exported = set(re.findall(r"\b(wkim_\w+);", code(ROOT / "lib/libwkim.map")))
    bindings = {"cpp": used_by_cpp, "go": used_by_go, "python": used_by_python}
    failed = 0
    for language, used_by in bindings.items():
        folder = ROOT / "bindings" / language
        used = used_by(folder)
        print(f"{language}: uses {len(used & exported)} of {len(exported)} functions")
        found = list(problems(exported, used, (folder / "unbound.txt").read_text()))
        for problem in found:
            print(f"FAIL bindings/{language}/unbound.txt: {problem}")
        failed += bool(found)
    found = list(route_problems(exported, (ROOT / "test/bindings/routes.txt").read_text()))
    for problem in found:
        print(f"FAIL test/bindings/routes.txt: {problem}")
    failed += bool(found)
    print(f"{len(bindings) + 1 - failed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main())
