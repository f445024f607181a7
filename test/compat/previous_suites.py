"""The previous release's test suites: the trees in which they run, their commands and their results."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass

from releases import BUILD, PREVIOUS, ROOT, run
from repeated import Changes

# isort: split
from results import Counts, count

WHOLE = ""  # in place of a test's name: the whole suite
SECONDS = 1200
SLOWEST_FIRST = ("python", "cpp", "go", "api/test_datasource", "api/test_visitors", "api/test_jwt", "api/test_access", "go/client")
# Left out of the short run, or cut down to one class: slow suites, and those that apply load.
LONG = {"api/test_export": None, "api/test_damage": None, "api/test_strangers": None, "api/test_abuse": None,
        "api/test_growth": None, "api/test_budgets": None,
        "api/test_cores": None, "api/test_webhook_outage": None, "api/test_webhook_receivers": "Answers"}
WITHOUT_A_SERVER = ("api/test_harness", "api/test_table_rules")
SEED = {"api/test_kill": ["--seed", "1"], "api/test_kill_routes": ["--seed", "1"]}
SHORT = {"api/test_kill": ["--rounds", "2"], "api/test_kill_routes": ["--rounds", "12"], "api/test_scenarios": ["--quick"]}
WITH_A_SERVER = """
import os, subprocess, sys, server
node = server.Server().start()
code = subprocess.call(sys.argv[1:], env=dict(os.environ, WKIM_API=node.base))
node.close()
sys.exit(code)
"""


def all_suites(long: bool) -> list[str]:
    api = sorted(f"api/{path.stem}" for path in (PREVIOUS.tree / "test/api").glob("test_*.py"))
    suites = [suite for suite in dict.fromkeys([*SLOWEST_FIRST, *api]) if suite not in WITHOUT_A_SERVER]
    return suites if long else [f"{suite}:{part}" for suite in suites if (part := LONG.get(suite, WHOLE)) is not None]


@dataclass
class Run:
    suite: str
    test: str
    output: str
    counts: Counts
    seconds: float
    failures: dict[str, list[str]]

    def covers(self, test: str) -> bool:
        return self.test in (WHOLE, test) or test.startswith(self.test + ".")

    def failures_of(self, test: str) -> list[str]:
        return self.failures.get(WHOLE) or self.failures.get(test, [])


def failures_in(output: str, counts: Counts) -> dict[str, list[str]]:
    """The reports of unittest or `go test -v` by test.  A failure that no test explains is that of the whole."""
    found: dict[str, list[str]] = {}
    for report, name in re.findall(r"^={70}\n((?:FAIL|ERROR): \w+ \(([\w.]+)\).*?)(?=^={70}$|^-{70}\nRan )", output, re.M | re.S):
        found.setdefault(name.removeprefix("__main__").lstrip("."), []).append(report)
    for name in re.findall(r"^--- FAIL: (\w+)", output, re.M):
        found[name] = re.findall(rf"^=== RUN +{name}\n.*?(?=^=== RUN +\w+$|\Z)", output, re.M | re.S)[:1]
    ended = re.search(r"^(Ran \d+ tests? in |FAIL$)", output, re.M)
    if counts.failed and (WHOLE in found or not found or not ended):
        return {WHOLE: [output or "no output"]}
    return found


def install_packages(suites: set[str]) -> None:
    """What the release's binding tests need, in its own tree and at its own versions."""
    tree = PREVIOUS.tree
    done = tree / "build/packages-installed"
    if done.exists() or not suites & {"python", "go", "go/client"}:
        return
    run(sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--target", tree / "build/packages",
        "-r", tree / "bindings/python/test/requirements.txt", "setuptools>=70.1")
    run("go", "build", "-buildvcs=false", "-mod=readonly", "-o", tree / "build/say", "./say", cwd=tree / "test/sdk/go")
    run("go", "mod", "download", cwd=tree / "bindings/go/client")
    run("sh", tree / "test/sdk/npm.sh")
    done.touch()


def install_without_library(build: pathlib.Path, product: pathlib.Path) -> None:
    """Lays out what test_client.py looks for beside the staged package."""
    shutil.rmtree(build / "pure", ignore_errors=True)
    run(sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--no-build-isolation", "--no-compile",
        "--target", build / "pure", product / "bindings/python",
        env=dict(os.environ, PATH="/nonexistent", CC="", PYTHONPATH=str(build.parent / "packages")))
    (build / "packages").unlink(missing_ok=True)
    (build / "packages").symlink_to("../packages")


def is_go_test_of_the_interface(path: pathlib.Path) -> bool:
    """A test inside the package wkim uses its private names, so it only compiles with its own release."""
    return path.name.endswith("_test.go") and "package wkim" not in path.read_text().splitlines()


def graft(tree: pathlib.Path) -> None:
    """Copies the release, and replaces its server, library, headers and bindings with the current ones."""
    old = PREVIOUS.tree
    shutil.rmtree(tree, ignore_errors=True)
    shutil.copytree(old, tree, symlinks=True, ignore=lambda folder, _: (
        ["build", "include"] if folder == str(old) else ["node_modules"]))
    for path in (tree / "bindings/go").rglob("*"):
        if path.suffix in (".go", ".h", ".c") and not is_go_test_of_the_interface(path):
            path.unlink()
    shutil.copytree(ROOT / "bindings/go", tree / "bindings/go", dirs_exist_ok=True,
                    ignore=shutil.ignore_patterns("*_test.go", "README.md"))
    (tree / "build").mkdir()
    for name in ("include", "build/wkim-server", "build/wkload", "build/libwkim.so", "build/libwkim.so.0", "build/stage"):
        (tree / name).symlink_to(ROOT / name)
    for name in ("build/examples", "build/packages", "build/say", "test/sdk/node_modules"):
        (tree / name).symlink_to(old / name)


def share_go_package(tree: pathlib.Path) -> None:
    """Go would compile the tree's copy of the package again.  With this overlay, the release's tests use the original."""
    package, copy = ROOT / "bindings/go", tree / "bindings/go"
    files = {str(path): "" for path in package.glob("*_test.go")}
    files |= {str(package / path.name): str(path) for path in copy.glob("*_test.go")}
    (tree / "build/overlay.json").write_text(json.dumps({"Replace": files}))
    (copy / "README.md").write_text((copy / "README.md").read_text().replace("CLONE", str(ROOT)))


class Trees:
    """The release as it was, and a copy with the current product under its tests and examples.

    With `changed_only`, a whole suite stands for those of its tests that today's suites do not repeat.
    """

    def __init__(self, suites: set[str], long: bool, changed_only: bool) -> None:
        self.grafted, self.long = BUILD / "previous", long
        changes = Changes(PREVIOUS.tree, ROOT)
        self.selected = {suite: tests for suite in suites if changed_only and (tests := changes.tests(suite)) is not None}
        install_packages(suites)
        graft(self.grafted)
        share_go_package(self.grafted)
        for path in changes.unchanged_cpp_programs() if "cpp" in self.selected else []:
            (self.grafted / path.relative_to(PREVIOUS.tree)).unlink()  # the suite compiles all that it finds
        for tree, product in ((self.grafted, ROOT), (PREVIOUS.tree, PREVIOUS.tree)):
            (tree / "build/python").mkdir(exist_ok=True)
            (tree / "build/python/sitecustomize.py").write_text("import random\nrandom.seed(1)\n")
            if "python" in suites:
                run("sh", product / "bindings/python/stage.sh", product / "build", tree / "build/python/wkim")
                install_without_library(tree / "build/python", product)

    def is_repeated(self, suite: str) -> bool:
        return self.selected.get(suite) == []

    def command(self, suite: str, test: str, own: bool) -> tuple[str, list[str]]:
        """The folder in the tree, and what to run there."""
        python, only = [sys.executable, "-W", "ignore"], [test] if test else self.selected.get(suite, [])
        if suite == "python":
            return "bindings/python/test", [*python, "-m", "unittest", "-v", *(only or ["test_wkim"])]
        if suite == "cpp":
            return ".", [*python, "bindings/cpp/test/run.py", "-v", *only]
        if suite.startswith("go"):
            go = ["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; exec go "$@"', str(PREVIOUS.tree if own else ROOT)]
            shared = [] if own or suite != "go" else [
                "-C", f"{ROOT}/bindings/go", f"-overlay={self.grafted}/build/overlay.json",
                f"-exec=env -C '{self.grafted}/bindings/go'"]
            return f"bindings/{suite}", [*go, "test", *shared, "-vet=off", "-count=1", "-v", f"-run=^({'|'.join(only) or '.*'})$"]
        words = [*python, f"{suite.removeprefix('api/')}.py", "-v", *SEED.get(suite, []),
                 *([] if self.long else SHORT.get(suite, [])), *only]
        return "test/api", [*python, "-c", WITH_A_SERVER, *words] if suite == "api/test_http_protocol" else words

    def run(self, suite: str, test: str, own: bool = False, place: int = 0) -> Run:
        """Runs a test in a network of its own, with fixed seeds.  Two cores give the same threads on any machine."""
        tree = PREVIOUS.tree if own else self.grafted
        folder, words = self.command(suite, test, own)
        cores = sorted(os.sched_getaffinity(0))
        pair = ",".join(str(cores[(2 * place + i) % len(cores)]) for i in range(2))
        env = dict(os.environ, SAY=str(tree / "build/say"), JOBS="2", PYTHONHASHSEED="0",
                   PYTHONPATH=f"{tree}/build/python:{tree}/build/packages", GOFLAGS="-buildvcs=false")
        if suite == "api/test_old_accounts":  # the release took a tiny conversation cache for this option
            env["WKIM_TEST_EAGER_DORMANCY"] = "1"
        if suite == "cpp" and not self.long:
            env.setdefault("CXX", shlex.quote(str(ROOT / "test/bindings/cxx.sh")))
        began = time.monotonic()
        with tempfile.TemporaryFile("w+", errors="replace") as log, subprocess.Popen(
                ["taskset", "-c", pair, "sh", str(ROOT / "test/network.sh"), *words], cwd=tree / folder, env=env,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True) as process:
            try:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(SECONDS)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)  # also the servers of a suite that broke off
            status = process.wait()
            log.seek(0)
            output = log.read()
        counts = count(output, status)
        return Run(suite, test, output, counts, time.monotonic() - began, failures_in(output, counts))
