#!/usr/bin/env python3
"""Lints and type-checks the files added after the baseline commit. `make lint` runs this."""
import argparse
import json
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

from clang_tidy import CXX, clang_tidy
from files import BASELINE, is_test, language, nearest, new_files
from tools import HERE, install_dependencies, npm_tools, python_tool, run

CLANG_FORMAT = "clang-format-22"
C = {".c", ".h"}
JAVASCRIPT = {".js", ".jsx", ".mjs", ".cjs"}
TYPESCRIPT = {".ts", ".tsx", ".mts", ".cts"}


def grouped(paths, key):
    groups = {}
    for path in paths:
        groups.setdefault(key(path), []).append(path)
    return groups.items()


def clang_format(paths):
    if not run(CLANG_FORMAT, "--dry-run", "--Werror", *paths):
        return
    for path in paths:
        problems = run(CLANG_FORMAT, "--dry-run", "--Werror", "--ferror-limit=1", path)
        if problems:
            yield f"{problems}To format it: make format FILES={path}\n"


def ruff(paths):
    yield run(python_tool("ruff"), "check", "--no-cache", "--output-format=concise",
              "--config", HERE / "ruff.toml", *paths)


def python_version(path):
    """The version that ruff.toml holds the file to, such as "3.11"."""
    config = tomllib.loads((HERE / "ruff.toml").read_text())
    listed = (target for pattern, target in config["per-file-target-version"].items() if path.full_match(pattern))
    return next(listed, config["target-version"]).replace("py3", "3.")


def mypy(paths):
    # One run per folder, since scripts in different folders may have the same module name.
    for _, group in grouped(paths, lambda path: path.parent):
        yield run("env", "MYPYPATH=bindings/python", python_tool("mypy"), "--config-file", HERE / "mypy.ini",
                  f"--python-version={python_version(group[0])}", "--cache-dir=build/lint/mypy", "--scripts-are-modules",
                  *group)


def go_vet(paths):
    # go vet takes whole packages. env.sh lets cgo find the headers of this checkout.
    for folder, group in grouped(paths, lambda path: path.parent):
        if folder.name == "v3data":  # With the flags of its build.sh, Pebble is not compiled again.
            yield run("env", "CGO_ENABLED=0", "go", "vet", "-C", folder, "-trimpath", ".")
            continue
        targets = ["."] if nearest(group[0], "go.mod") else [path.name for path in group]
        yield run("sh", "-c", 'root=$PWD; . bindings/go/env.sh && cd "$0" && go vet "$@"', folder, *targets)


def eslint(paths):
    tools = npm_tools()
    yield run(tools / "node_modules/.bin/eslint", "--max-warnings=0", "--config", tools / "eslint.config.mjs", *paths)


def tsc(paths):
    for project, group in grouped(paths, lambda path: nearest(path, "tsconfig.json")):
        if not project:
            yield from (f"{path}: there is no tsconfig.json in its folder or above it\n" for path in group)
            continue
        package = nearest(group[0], "package-lock.json")
        if package:
            install_dependencies(package)
        compiler = "node_modules/.bin/tsc"
        # The project's options and ambient declarations, applied to these files and not to its tests.
        with tempfile.NamedTemporaryFile("w", dir=project, prefix=".tsconfig-", suffix=".json") as config:
            json.dump({"extends": "./tsconfig.json", "include": ["**/*.d.ts"],
                       "files": [str(path.relative_to(project)) for path in group],
                       "compilerOptions": {"composite": False, "incremental": False}}, config)
            config.flush()
            yield run((nearest(group[0], compiler) or npm_tools()) / compiler, "--noEmit", "-p", config.name)


def shellcheck(paths):
    for path in paths:
        # A file without a #! line is sourced by a POSIX shell script.
        dialect = [] if path.read_bytes().startswith(b"#!") else ["--shell=sh"]
        yield run("shellcheck", "--format=gcc", "--external-sources", "--source-path=SCRIPTDIR",
                  "--exclude=SC1091,SC2015,SC2016,SC2317,SC2329", *dialect, path)


# name, check, languages, whether tests are checked too
CHECKS = [
    ("clang-format", clang_format, C | CXX, True),
    ("clang-tidy", clang_tidy, C | CXX, True),
    ("ruff", ruff, {".py", ".pyi"}, True),
    ("mypy", mypy, {".py", ".pyi"}, False),
    ("go vet", go_vet, {".go"}, True),
    ("eslint", eslint, JAVASCRIPT | TYPESCRIPT, True),
    ("tsc", tsc, TYPESCRIPT, False),
    ("shellcheck", shellcheck, {".sh", ".bash"}, True),
]


def lint(paths):
    passed = failed = 0
    for name, check, languages, with_tests in CHECKS:
        chosen = [path for path in paths if language(path) in languages and (with_tests or not is_test(path))]
        if not chosen:
            continue
        began = time.monotonic()
        try:
            problems = "".join(check(chosen))
        except subprocess.CalledProcessError as error:
            problems = f"{error}\n{error.stdout}{error.stderr}"
        except OSError as error:
            problems = f"{error}\n"
        print(f"{'FAILED' if problems else 'ok    '} {name} ({len(chosen)} files, {time.monotonic() - began:.1f} s)")
        print(problems, end="", flush=True)
        passed += not problems
        failed += bool(problems)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", default=BASELINE)
    parser.add_argument("--format", action="store_true", help="format the C and C++ files instead")
    parser.add_argument("path", nargs="*", type=Path, help="check only the new files among these files and folders")
    arguments = parser.parse_args()
    if not Path(".git").exists():
        parser.error("run this from the top of a git checkout")
    try:
        paths = new_files(arguments.baseline)
    except subprocess.CalledProcessError as error:
        parser.error(f"the git history back to {arguments.baseline} is needed: {error.stderr.strip()}")
    if arguments.path:
        chosen = set()
        for wanted in arguments.path:
            if not wanted.exists():
                parser.error(f"{wanted} does not exist")
            found = [path for path in paths if path.resolve().is_relative_to(wanted.resolve())]
            if not found:
                print(f"{wanted}: exempt, nothing there was added after {arguments.baseline}")
            chosen.update(found)
        paths = sorted(chosen)
    if arguments.format:
        return "".join(run(CLANG_FORMAT, "-i", path) for path in paths if path.suffix in C | CXX) or 0
    return lint(paths)


if __name__ == "__main__":
    sys.exit(main())
