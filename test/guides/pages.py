#!/usr/bin/env python3
"""Checks links, anchors, translations and the generated reference; needs no build."""

import os
import re
import sys
from pathlib import Path
from urllib.parse import unquote

import config_reference

ROOT = config_reference.ROOT
BLOCK = re.compile(r"^```.*?^```$", re.M | re.S)
SOURCES = (".c", ".h", ".def", ".hpp", ".go", ".py", ".ts", ".tsx", ".js", ".mjs", ".java", ".sh", ".mk", ".yaml", ".yml", ".tpl",
           ".conf", ".cfg", ".txt", "README", "Dockerfile", "Makefile", "wkim-backup")
ENGLISH_ONLY = "--english" in sys.argv


def files(*endings):
    for directory, children, names in os.walk(ROOT):
        children[:] = [c for c in children if c not in ("build", "node_modules") and c[0] != "."]
        for name in names:
            if name.endswith(endings) and not (ENGLISH_ONLY and name.endswith(".zh-CN.md")):
                yield Path(directory, name)


def anchors(page):
    """The ids that GitHub gives to the headings of a page."""
    slugs = [
        re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        for heading in re.findall(r"^#+ (.*)$", BLOCK.sub("", page.read_text()), re.M)
    ]
    return {f"{s}-{i}" if i else s for s in slugs for i in range(slugs.count(s))}


def resolves(target, anchor):
    page = target / "README.md" if target.is_dir() else target
    return target.exists() and (not anchor or page.exists() and anchor in anchors(page))


def links_resolve():
    for page in files(".md"):
        prose = re.sub(r"`[^`]*`", "", BLOCK.sub("", page.read_text()))
        for link in re.findall(r"\]\(([^):\s]+)\)", prose):
            path, _, anchor = unquote(link).partition("#")
            if not resolves(page.parent / path if path else page, anchor):
                yield f"{page.relative_to(ROOT)}: broken link {link}"


def addresses_in_the_source_exist():
    """Messages, headers, alerts and comments name pages.  So do the releases, whose addresses addresses.txt lists."""
    for source in files(*SOURCES):
        text = source.read_text(errors="replace")
        if source.name == "problems.def":
            text = re.sub(r'"([\w/-]+\.md)', r'"docs/\1', text)
        for path, anchor in re.findall(r"(?<![/\w])(docs/[\w./-]+\.md)(?:#([\w-]+))?", text):
            if not resolves(ROOT / path, anchor):
                yield f"{source.relative_to(ROOT)}: no such page or section {path}#{anchor}"


def translations_have_the_tested_commands():
    for page in files(".zh-CN.md"):
        original = page.with_name(page.name.replace(".zh-CN", ""))
        if page.parent != ROOT and BLOCK.findall(page.read_text()) != BLOCK.findall(original.read_text()):
            yield f"the code blocks of {page.name} differ from those of {original.name}"


def configuration_reference_is_current():
    if config_reference.PAGE.read_text() != config_reference.render():
        yield "docs/configuration.md is out of date: run make docs"
    if config_reference.RELOAD_PAGE.read_text() != config_reference.render_reload():
        yield "docs/operations/monitoring.md is out of date: run make config-docs"


def main():
    checks = [
        links_resolve,
        addresses_in_the_source_exist,
        translations_have_the_tested_commands,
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
