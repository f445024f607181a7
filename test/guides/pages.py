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


def files(*endings):
    for directory, children, names in os.walk(ROOT):
        children[:] = [c for c in children if c not in ("build", "node_modules") and c[0] != "."]
        yield from (Path(directory, name) for name in names if name.endswith(endings))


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


def messages_name_existing_sections():
    for source in files(".c", ".h", ".def", ".yaml", "README"):
        text = source.read_text(errors="replace")
        for path, anchor in re.findall(r"\b(docs/[\w.-]+\.md)(?:#([\w-]+))?", text):
            if not resolves(ROOT / path, anchor):
                yield f"{source.relative_to(ROOT)}: no such section {path}#{anchor}"


def readme_lists_every_page():
    listed = (ROOT / "README.md").read_text()
    for page in ROOT.glob("docs/*.md"):
        if f"(docs/{page.name})" not in listed:
            yield f"README.md does not link to docs/{page.name}"


def translations_have_the_tested_commands():
    for page in ROOT.glob("docs/*.zh-CN.md"):
        original = page.with_name(page.name.replace(".zh-CN", ""))
        if BLOCK.findall(page.read_text()) != BLOCK.findall(original.read_text()):
            yield f"the code blocks of {page.name} differ from those of {original.name}"


def configuration_reference_is_current():
    if config_reference.PAGE.read_text() != config_reference.render():
        yield "docs/configuration.md is out of date: run make docs"
    if config_reference.RELOAD_PAGE.read_text() != config_reference.render_reload():
        yield "docs/operations/monitoring.md is out of date: run make config-docs"


def main():
    checks = [
        links_resolve,
        messages_name_existing_sections,
        readme_lists_every_page,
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
