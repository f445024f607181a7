"""Decides which files are linted: those added after the baseline commit."""
import re
import subprocess
from pathlib import Path

BASELINE = "3ff2f577"
FROZEN = re.compile(r"test/abi/\d")  # copies of released headers


def git(*arguments):
    return subprocess.run(["git", *arguments], check=True, capture_output=True, text=True).stdout.split("\0")[:-1]


def old_files(baseline):
    """Today's names of the baseline's files.

    Renames are followed commit by commit, because one diff against the baseline takes a file that
    was moved and later rewritten for a new one.
    """
    old = set(git("ls-tree", "-rz", "--name-only", baseline))
    options = ["-z", "--name-status", "-M", "-l0", "--diff-filter=RD"]
    changes = iter(git("log", "--reverse", "--topo-order", "--format=", *options, baseline + "..HEAD")
                   + git("diff", "--cached", *options))
    for status in changes:
        source = next(changes)
        target = next(changes) if status.startswith("R") else None
        if source in old:
            old.remove(source)
            if target:
                old.add(target)
    return old


def new_files(baseline=BASELINE):
    present = set(git("ls-files", "-z", "--cached", "--others", "--exclude-standard"))
    return [Path(name) for name in sorted(present - old_files(baseline))
            if Path(name).is_file() and not FROZEN.match(name)]


def is_test(path):
    return bool({"test", "tests"} & set(path.parts) or re.search(r"^test_|\.(test|spec)\.", path.name))


def language(path):
    """The file's suffix, or the suffix that its #! line implies."""
    if path.suffix:
        return path.suffix
    with path.open("rb") as file:
        match = re.match(rb"#!.*\b(sh|bash|python3?)\b", file.readline(200))
    if not match:
        return ""
    return ".sh" if match[1].endswith(b"sh") else ".py"


def nearest(path, name):
    """The closest folder above `path` that holds a file called `name`, or None."""
    return next((folder for folder in path.parents if (folder / name).is_file()), None)
