#!/usr/bin/env python3
"""Checks the manual's links, addresses, index and translations, and that it describes a new server.  Needs no build.

usage: pages.py                          all checks
       pages.py --english                the same without the translations
       pages.py --stamp NAME.zh-CN.md    records that a translation follows its English page as that is now
"""

import functools
import hashlib
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

import config_reference

ROOT = config_reference.ROOT
DOCS = ROOT / "docs"
BLOCK = re.compile(r"^```.*?^```$", re.M | re.S)
SOURCES = (".c", ".h", ".def", ".hpp", ".go", ".py", ".ts", ".tsx", ".js", ".mjs", ".java", ".sh", ".mk", ".yaml", ".yml", ".tpl",
           ".conf", ".cfg", ".txt", "README", "Caddyfile", "Dockerfile", "Makefile", "wkim-backup")
ENGLISH_ONLY = "--english" in sys.argv
ON_OLDER_SERVERS = {"CHANGELOG.md", "docs/operations/upgrade.md", "docs/operations/old-data.md", "docs/internals/feature-levels.md"}
# The wordings that tell of an older server.  A page may set a switch, and explain what a feature level is.
OLDER_SERVER = re.compile("|".join([
    r"\b(with|without|needs?|unless you set|part of) (the server's )?(`defaults|defaults 0)",
    r"(没有|未设置|需要|属于) ?`defaults|`defaults[^`]*` ?时",
    r"(\bcompat[:=]|WK_COMPAT[:=]) ?(\[[^]]*|\S*)0\.\d|\bpresets? (of|`?0\.\d)",
    r"\b(feature|below|from) level \d|(功能|特性)级别(不?低于)? ?\d",
    r"\b(before|older than|written for)( release)? 0\.\d+\.0|\b0\.\d+\.0 (or|and) (earlier|later)|低于 0\.\d+\.0",
]), re.I)
DEFAULTS_VALUE = re.compile(r"""defaults["'`]?[ :=,]+["'`]?0\.\d+""", re.I)
MAY_SET_DEFAULTS = ("CHANGELOG.md",)


def files(*endings):
    for directory, children, names in os.walk(ROOT):
        children[:] = [c for c in children if c not in ("build", "node_modules") and c[0] != "."]
        for name in names:
            if name.endswith(endings) and not (ENGLISH_ONLY and name.endswith(".zh-CN.md")):
                yield Path(directory, name)


@functools.cache
def anchors(page):
    """The ids that GitHub gives to the headings of a page, and those of its <a id="..."></a> tags."""
    prose = BLOCK.sub("", page.read_text())
    slugs = [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in re.findall(r"^#+ (.*)$", prose, re.M)]
    tags = re.findall(r'<a id="([^"]+)"></a>', prose, re.M)
    return {f"{s}-{i}" if i else s for s in slugs for i in range(slugs.count(s))}.union(tags)


def resolves(target, anchor):
    page = target / "README.md" if target.is_dir() else target
    return target.exists() and (not anchor or page.exists() and anchor in anchors(page.resolve()))


def links_resolve():
    for page in files(".md"):
        prose = re.sub(r"`[^`]*`", "", BLOCK.sub("", page.read_text()))
        for link in re.findall(r"\]\(([^):\s]+)\)", prose):
            path, _, anchor = unquote(link).partition("#")
            if not resolves(page.parent / path if path else page, anchor):
                yield f"{page.relative_to(ROOT)}: broken link {link}"


def addresses_in_the_source_exist():
    """Messages, headers, alerts and comments name pages and sections."""
    for source in files(*SOURCES):
        text = source.read_text(errors="replace")
        if source.name == "problems.def":
            text = re.sub(r'"([\w/-]+\.md)', r'"docs/\1', text)
        for path, anchor in re.findall(r"(?<![/\w])(docs/[\w./-]+\.md)(?:#([\w-]+))?", text):
            if not resolves(ROOT / path, anchor):
                yield f"{source.relative_to(ROOT)}: no such page or section {path}#{anchor}"


def index_lists_every_page():
    """The translation of the index, if there is one, can list the other translations."""
    indexes = [index for index in files(".md") if index.parent == DOCS and index.name.startswith("README")]
    listed = "".join(index.read_text() for index in indexes)
    for page in files(".md"):
        if page.parent.parent == DOCS and f"({page.relative_to(DOCS)})" not in listed:
            yield f"docs/README.md does not link to {page.relative_to(DOCS)}"


def original_of(translation):
    return translation.with_name(translation.name.replace(".zh-CN.md", ".md"))


def stamp_of(original):
    digest = hashlib.sha256(original.read_text().encode()).hexdigest()
    return f"<!-- Translation of {original.name}, sha256 {digest[:16]} -->\n"


def translations_are_current():
    for page in files(".zh-CN.md"):
        name, original = page.relative_to(ROOT), original_of(page)
        if not original.exists():
            yield f"{name} has no English page"
            continue
        if BLOCK.findall(page.read_text()) != BLOCK.findall(original.read_text()):
            yield f"the code blocks of {name} differ from those of {original.name}"
        if not page.read_text().startswith(stamp_of(original)):
            yield f"{original.name} has changed: update {name}, then run python3 test/guides/pages.py --stamp {name}"


def stamp(translation):
    text = re.sub(r"\A<!-- Translation of .*? -->\n", "", translation.read_text())
    translation.write_text(stamp_of(original_of(translation)) + text)


def on_a_new_server() -> Iterator[Path]:
    """All pages, apart from those on older servers and their translations."""
    for path in files(".md"):
        if str(original_of(path).relative_to(ROOT)) not in ON_OLDER_SERVERS:
            yield path


def pages_describe_a_new_server() -> Iterator[str]:
    for page in on_a_new_server():
        text = re.sub(r"\[((?:[^][]|\[[^]]*\])*)\]\([^)\s]*\)", r"\1", page.read_text())  # a link becomes its text
        for found in OLDER_SERVER.finditer(" ".join(text.split())):
            yield (f"{page.relative_to(ROOT)}: \"{found[0]}\" tells of an older server. "
                   "Describe a new one, and put what an upgrade needs into CHANGELOG.md or docs/operations/upgrade.md")


def nothing_sets_defaults() -> Iterator[str]:
    """The key has no effect, so only the change log's upgrade steps give it a value."""
    for path in files(".md", ".cpp", ".properties", *SOURCES):
        name = path.relative_to(ROOT)
        is_read_by_users = path.suffix == ".md" or name.parts[0] == "examples" or path.name == "wk.yaml"
        if is_read_by_users and not str(name).startswith(MAY_SET_DEFAULTS):
            for found in DEFAULTS_VALUE.finditer(path.read_text(errors="replace")):
                yield f"{name}: \"{found[0]}\" has no effect, so remove it"


def configuration_reference_is_current():
    for page, text in config_reference.rendered().items():
        if page.read_text() != text:
            yield f"{page.relative_to(ROOT)} is out of date: run make config-docs"


def main():
    if sys.argv[1:2] == ["--stamp"]:
        names = sys.argv[2:]
        if not names or not all(name.endswith(".zh-CN.md") and Path(name).exists() and original_of(Path(name)).exists()
                                for name in names):
            sys.exit("--stamp takes files NAME.zh-CN.md, each of which has its NAME.md beside it")
        for name in names:
            stamp(Path(name))
        return 0
    checks = [
        links_resolve,
        addresses_in_the_source_exist,
        index_lists_every_page,
        translations_are_current,
        pages_describe_a_new_server,
        nothing_sets_defaults,
        configuration_reference_is_current,
    ]
    failed = 0
    for check in checks:
        problems = list(check())
        failed += bool(problems)
        print("FAILED " if problems else "ok     ", check.__name__.replace("_", " "))
        for problem in problems:
            print("       ", problem)
    print(f"{len(checks) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
