"""Runs clang-tidy without repeating work.

Most of its time goes into starting and into the system's headers, so files share a process, and the headers of the
C++ binding share a translation unit. When a shared run fails, each of its files is checked alone, and only that
result is reported. A file that has passed is not checked again until the tool, its configuration, the command or
any file that it includes changes.
"""
import contextlib
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from files import is_test, nearest
from tools import CACHE, HERE, run

CLANG, CLANG_TIDY, SCAN_DEPS = "clang-22", "clang-tidy-22", "clang-scan-deps-22"
CONFIG = HERE / "clang-tidy.yaml"
CXX = {".cc", ".cpp", ".hpp"}
C_FLAGS = ["-D_GNU_SOURCE", '-DWKIM_COMMIT=""', "-Iinclude", "-Ilib", "-Iserver", "-Ibuild/gen",
           "-Ibuild/lint/include", "-Itest/support", "-Itest/sim", "-Wno-pragma-once-outside-header"]
BINDING = Path("bindings/cpp")
FILES_PER_PROCESS = 12
PASSED = CACHE / "passed"  # an empty file for each key
# This bounds the cache at about 8 MB on ext4. An empty file has no data block, so it takes only an inode of
# 256 bytes and a directory entry of 72 bytes, in blocks that are at least half full.
PASSED_MAX = 20000


def compiler_flags(path):
    flags = ["-xc++", "-std=c++17"] if path.suffix in CXX else ["-xc", "-std=gnu23"]
    if path.suffix in CXX and "lib/store" in str(path):  # as in the Makefile; the C++ binding has its own compile_flags.txt
        flags.append("-std=c++23")
    folder = nearest(path, "compile_flags.txt")
    if folder:
        flags += [f"-I{folder / flag[2:]}" if flag.startswith("-I") else flag
                  for flag in (folder / "compile_flags.txt").read_text().split()]
    return [*flags, *C_FLAGS]


def arguments(path):
    # The analyzer does not know that a failed cmocka assertion ends the test.
    checks = ["--checks=-clang-analyzer-*"] if is_test(path) else []
    return (*checks, "--", *compiler_flags(path))


def tidy(paths, words):
    # Huge pages save about a seventh of the time.
    return run("env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1", CLANG_TIDY, "--quiet", f"--config-file={CONFIG}",
               *paths, *words)


def included_files(paths):
    """For each path that can be preprocessed, all the files that it reads, itself included."""
    compiler = os.path.realpath(shutil.which(CLANG_TIDY) or CLANG_TIDY).removesuffix("-tidy")
    with tempfile.NamedTemporaryFile("w", suffix=".json") as commands:
        json.dump([{"directory": os.getcwd(), "file": str(path), "arguments": [
            compiler, *compiler_flags(path), "-D__clang_analyzer__", "-c", str(path), "-o", f"{number}.o"]}
            for number, path in enumerate(paths)], commands)
        commands.flush()
        rules = subprocess.run([SCAN_DEPS, f"--compilation-database={commands.name}"], capture_output=True, text=True).stdout
    return {paths[int(number)]: names.split()
            for number, names in re.findall(r"^(\d+)\.o:(.*)", rules.replace("\\\n", " "), re.M)}


def keys(paths):
    """A hash of all that decides each file's result. Names are relative, so that checkouts share results."""
    @functools.cache
    def digest(name):
        return name.removeprefix(os.getcwd()), hashlib.sha256(Path(name).read_bytes()).hexdigest()
    tool = [digest(str(name))[1] for name in (shutil.which(CLANG_TIDY), CONFIG, __file__)]
    found = {}
    for path, names in included_files(paths).items():
        with contextlib.suppress(OSError):  # a name with a space, for example: such a file is always checked
            found[path] = hashlib.sha256(repr((tool, arguments(path), [*map(digest, names)])).encode()).hexdigest()
    return found


def remember(passed):
    PASSED.mkdir(parents=True, exist_ok=True)
    for key in passed:
        (PASSED / key).touch()
    with contextlib.suppress(FileNotFoundError):  # another checkout is removing the same ones
        for oldest in sorted(PASSED.iterdir(), key=os.path.getmtime)[:-PASSED_MAX]:
            oldest.unlink()


def is_binding_header(path):
    return path.parent == BINDING and path.suffix == ".hpp"


def joined(headers):
    """Their texts in one, each after those that it includes: the analyzer looks only at the main file."""
    texts = {}

    def add(path):
        if path not in texts and path.is_file():
            text = path.read_text()
            for name in re.findall(r'^#include "(\w+\.hpp)"', text, re.M):
                add(BINDING / name)
            texts[path] = text if path in headers else f'#include "{path.name}"'
    for header in headers:
        add(header)
    return "\n".join(texts.values())


def check_binding_headers(headers):
    flags = compiler_flags(headers[0])
    with tempfile.TemporaryDirectory() as folder:
        whole, core = Path(folder, "joined.hpp"), Path(folder, "core.pch")
        whole.write_text(joined(headers))
        # The joined text would hide a missing #include, so each header is also parsed alone, after core.hpp.
        return (tidy([whole], [*arguments(headers[0]), "-iquote", BINDING])
                or run(CLANG, *flags, "-xc++-header", "-fpch-instantiate-templates", BINDING / "core.hpp", "-o", core)
                or run(CLANG, *flags, "-fsyntax-only", "-include-pch", core, *headers))


def check_batch(batch):
    """The problems of each file; "" if it has none."""
    words = arguments(batch[0])
    if len(batch) > 1 and not (check_binding_headers(batch) if is_binding_header(batch[0]) else tidy(batch, words)):
        return dict.fromkeys(batch, "")
    return {path: tidy([path], words) for path in batch}


def batches(paths):
    """The slow C++ files come first, so that no core waits for one at the end."""
    if headers := [path for path in paths if is_binding_header(path)]:
        yield headers
    alike = {}
    for path in paths:
        if path.suffix not in CXX:
            alike.setdefault(arguments(path), []).append(path)
        elif not is_binding_header(path):
            yield [path]
    for group in alike.values():
        yield from (group[first:first + FILES_PER_PROCESS] for first in range(0, len(group), FILES_PER_PROCESS))


def clang_tidy(paths):
    before = keys(paths)
    known = {path: key for path, key in before.items() if (PASSED / key).exists()}
    problems = dict.fromkeys(known, "")
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for found in pool.map(check_batch, batches([path for path in paths if path not in known])):
            problems.update(found)
    # A file that was edited meanwhile has another key now, and it is unknown which text passed.
    after = keys([path for path in paths if path not in known and not problems[path]])
    remember([*known.values(), *(key for path, key in after.items() if key == before.get(path))])
    return [problems[path] for path in paths]
