"""Finds the tests of the previous release that today's suites do not repeat.

Most of a release's tests are still in this tree, and CI already runs them against this build.  Running the release's
copy as well shows nothing new.  So the two sources are compared, definition by definition.  A definition differs if it
was changed or removed, if it reads a file of its own tree, or if it mentions the name of one that differs.

Names are compared without their module or class.  That can only make more tests differ, so a test that is left out
has the same code and the same helpers today.
"""
import ast
import filecmp
import functools
import re
import unittest
from dataclasses import dataclass
from pathlib import Path

MODULE = ""  # the name of the code that runs for every test of a file
HOOKS = {"setUpModule", "tearDownModule", "load_tests", "TestMain", "init"}
OWN_TREE = {"ROOT", "HERE"}
PROGRAMS = {"PROGRAM", "SERVER", "LOAD"}  # paths in the tree that lead to this build
RECORDINGS = {"VECTORS", "TESTS"}
RIGS = ("test/api", "test/cluster")


@dataclass(frozen=True)
class Definition:
    name: str
    place: str
    text: str
    mentions: frozenset[str] = frozenset()


def is_test(name: str) -> bool:
    return name.startswith(("test", "Test", "Example"))


@functools.cache
def parsed(path: Path) -> ast.Module:
    return ast.parse(path.read_text())


@functools.cache
def code_of(node: ast.AST) -> str:
    return ast.dump(node)


@functools.cache
def imported(path: Path) -> set[str]:
    nodes = list(ast.walk(parsed(path)))
    return ({each.name for node in nodes if isinstance(node, ast.Import) for each in node.names}
            | {node.module for node in nodes if isinstance(node, ast.ImportFrom) and node.module})


@functools.cache
def mentioned(node: ast.AST) -> frozenset[str]:
    words = (getattr(each, field, None) for each in ast.walk(node) for field in ("id", "attr", "name"))
    return frozenset(word for word in words if isinstance(word, str))


def defined(statement: ast.stmt) -> str:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        return MODULE if statement.name in HOOKS else statement.name
    if isinstance(statement, ast.Assign) and [type(target) for target in statement.targets] == [ast.Name]:
        return ast.unparse(statement.targets[0])
    return ast.unparse(statement.target) if isinstance(statement, ast.AnnAssign) else MODULE


def class_definitions(place: str, node: ast.ClassDef, known: set[str] | None) -> list[Definition]:
    """A test stands for itself, and any other member for its class, unless the release cannot know of that member."""
    found = [Definition(node.name, place, code_of(part), mentioned(part)) for part in (*node.bases, *node.decorator_list)]
    for member in node.body:
        name = defined(member)
        is_called = known is None or name in known or name.startswith(("__", "do_")) or hasattr(unittest.IsolatedAsyncioTestCase, name)
        if is_test(name):
            found.append(Definition(name, f"{place}.{node.name}", code_of(member), mentioned(member)))
        elif is_called or name == MODULE:
            found.append(Definition(node.name, place, code_of(member), mentioned(member)))
    return found


class PythonSource:
    """A test file and the files of the tree that it imports.  `known` has the names that the release mentions."""

    def __init__(self, tree: Path, file: str, known: set[str] | None = None) -> None:
        self.folders, self.known = [(tree / file).parent, *(tree / rig for rig in RIGS)], known
        self.main = Path(file).stem
        self.definitions: set[Definition] = set()
        self.classes: dict[str, list[ast.ClassDef]] = {}
        self.body = parsed(tree / file).body if (tree / file).exists() else []
        self.read(self.main)

    def read(self, module: str) -> None:
        path = next((path for folder in self.folders if (path := folder / f"{module}.py").exists()), None)
        if not path or module in self.classes:
            return
        source = parsed(path)
        self.classes[module] = [node for node in source.body if isinstance(node, ast.ClassDef)]
        for node in source.body:
            is_main = isinstance(node, ast.If) and "__name__" in mentioned(node.test)
            if isinstance(node, ast.ClassDef):
                self.definitions.update(class_definitions(module, node, self.known))
            elif isinstance(node, ast.Import | ast.ImportFrom):
                origin = getattr(node, "module", "")
                self.definitions.update(Definition(each.asname or each.name, module, f"import {origin} {each.name}",
                                                   frozenset([each.name])) for each in node.names)
            elif {"sys", "path"} <= mentioned(node) and defined(node) == MODULE and not is_main:
                self.definitions.add(Definition(MODULE, module, code_of(node)))  # what it leads to is compared too
            elif module == self.main or not is_main:
                self.definitions.add(Definition(defined(node), module, code_of(node), mentioned(node)))
        for name in imported(path):
            self.read(name)

    def ancestry(self, node: ast.ClassDef) -> list[ast.ClassDef]:
        names = {name for base in node.bases for name in mentioned(base)}
        bases = [base for classes in self.classes.values() for base in classes if base.name in names and base is not node]
        return [node, *(each for base in bases for each in self.ancestry(base))]

    def tests(self) -> list[tuple[str, str]]:
        """The class and name of each test that unittest finds in the file, without those that only `make timed` runs."""
        def is_timed(each: ast.AST) -> bool:
            return any("timed" in mentioned(tag) for tag in getattr(each, "decorator_list", []))
        brought = {each.name for node in self.body if isinstance(node, ast.ImportFrom) for each in node.names}
        found = set()
        for node in (node for classes in self.classes.values() for node in classes if node in self.body or node.name in brought):
            ancestry = self.ancestry(node)
            if not is_timed(node) and any("TestCase" in ast.unparse(base) for each in ancestry for base in each.bases):
                found |= {(node.name, defined(member)) for each in ancestry for member in each.body
                          if is_test(defined(member)) and not is_timed(member)}
        return sorted(found)


def go_definitions(folder: Path) -> set[Definition]:
    """gofmt starts each declaration in the first column."""
    found = set()
    for path in folder.glob("*_test.go"):
        for text in re.split(r"(?m)^(?=(?:func|type|var|const) )", path.read_text())[1:]:
            named = re.match(r"\w+ (?:\([^)\n]*\) )?(\w+)", text)
            name = named[1] if named and named[1] not in HOOKS else MODULE
            code = re.sub(r"(?m)^//.*", "", text).strip()
            reads = {"ROOT"} if re.search(r'ReadFile\("|Open\("', code) else set()
            found.add(Definition(name, folder.name, code, frozenset({*re.findall(r"\w+", code), *reads})))
    return found


def differing(old: set[Definition], new: set[Definition], same: set[str]) -> set[str]:
    """The names that differ.  What was only added counts if it replaces something, or runs by itself."""
    replaced = {(each.name, each.place) for each in old}
    added = {each.name for each in new - old if each.name == MODULE or (each.name, each.place) in replaced}
    names = OWN_TREE | added | {each.name for each in old - new}
    while more := {each.name for each in old if each.mentions & names} - names - same:
        names |= more
    return names


class Changes:
    """Each method returns the tests that must run, or None for all of the suite."""

    def __init__(self, release: Path, today: Path) -> None:
        self.release, self.today = release, today
        recordings = [path for path in (release / "test/vectors").rglob("*") if path.is_file() and path.name != "README"]
        self.same = PROGRAMS | RECORDINGS if all(map(self.is_unchanged, recordings)) else PROGRAMS

    def is_unchanged(self, path: Path) -> bool:
        twin = self.today / path.relative_to(self.release)
        return twin.exists() and filecmp.cmp(path, twin, shallow=False)

    def python_file(self, file: str) -> list[str] | None:
        old = PythonSource(self.release, file)
        new = PythonSource(self.today, file, {name for each in old.definitions for name in each.mentions})
        names = differing(old.definitions, new.definitions, self.same)
        if MODULE in names:
            return None
        return [f"{case}.{test}" for case, test in old.tests() if {case, test} & names]

    def python_package(self) -> list[str] | None:
        found = []
        for path in sorted((self.release / "bindings/python/test").glob("test_*.py")):
            tests = self.python_file(str(path.relative_to(self.release)))
            if tests is None:
                return None
            found += [f"{path.stem}.{test}" for test in tests]
        return found

    def go_package(self, folder: str) -> list[str] | None:
        names = differing(go_definitions(self.release / folder), go_definitions(self.today / folder), set())
        return None if MODULE in names else sorted(filter(is_test, names))

    def unchanged_cpp_programs(self) -> list[Path]:
        cpp = self.release / "bindings/cpp"
        return list(filter(self.is_unchanged, cpp.glob("*/*.cpp")))

    def cpp_programs(self) -> list[str] | None:
        """A test names its programs in quotes.  It runs if one of them has changed."""
        cpp, unchanged = self.release / "bindings/cpp", self.unchanged_cpp_programs()
        changed = [path for path in cpp.glob("*/*.cpp") if path not in unchanged]
        an_example_changed = any(path.parent.name == "examples" for path in changed)  # its test may need the others
        if an_example_changed or not self.is_unchanged(cpp / "test/run.py"):
            return None
        tests = re.findall(r"(?ms)^    def (test_\w+)(.*?)(?=^    def |^\S)", (cpp / "test/run.py").read_text())
        return [f"Cpp.{name}" for name, code in tests if any(f'"{path.stem}"' in code for path in changed)]

    def tests(self, suite: str) -> list[str] | None:
        if suite == "python":
            return self.python_package()
        if suite == "cpp":
            return self.cpp_programs()
        return self.go_package(f"bindings/{suite}") if suite.startswith("go") else self.python_file(f"test/{suite}.py")
