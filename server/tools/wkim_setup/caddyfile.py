"""Debian's Caddy beside the operator's own sites: its main file, and its service.

Only Caddy can tell what a Caddyfile imports and whether it is valid. So it is asked about a draft of its folder, which
takes the folder's place in a mount namespace that nothing else sees.
"""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path

from . import system
from .bundle import File
from .plan import Phase, Plan, digest

SERVICE = "caddy.service"
FOLDER = Path("/etc/caddy")
MAIN = FOLDER / "Caddyfile"
SITE = FOLDER / "wkim.caddy"
IMPORT = f"import {SITE}"
# Only the draft has this site, so it shows whether Caddy has read our file.
MARK = "wkim-setup.invalid"


def variables(folder: Path) -> dict[str, str]:
    """The values that the running Caddy has for each {$NAME} in these files."""
    names = {name for path in folder.rglob("*") if path.is_file() for name in re.findall(rb"\{\$(\w+)", path.read_bytes())}
    environment = system.read(Path("/proc", system.unit_property(SERVICE, "MainPID"), "environ")) or b""
    pairs = (entry.partition(b"=") for entry in environment.split(b"\0"))
    return {name.decode(): value.decode(errors="surrogateescape") for name, _, value in pairs if name in names}


def ask_caddy(files: dict[Path, bytes]) -> tuple[bool, str]:
    """Returns whether Caddy would load our site if its folder had these files, and its error if it would load nothing."""
    with tempfile.TemporaryDirectory(prefix="wkim-setup-") as private:
        draft = Path(private, "caddy")
        system.run("cp", "-a", f"{FOLDER}/.", draft)
        script = f'mount --bind "$0" {FOLDER} && exec caddy adapt --adapter caddyfile --config {MAIN}'
        for path, content in files.items():
            target = draft / path.relative_to(FOLDER)
            if target.parent.resolve().is_relative_to(draft.resolve()):  # A link must not lead to the real files.
                system.write(target, content, 0o600)
        result = system.attempt("unshare", "--mount", "sh", "-c", script, draft, variables=variables(draft))
    if result.returncode != 0:
        return False, result.stdout.strip().rpartition("\n")[2] or "it gave no reason"
    return MARK in result.stdout, ""


def check(plan: Plan, site: bytes) -> None:
    """Refuses unless Caddy will load the site. It advises only a change that Caddy has accepted."""
    files = {path: file.content for path, file in plan.brought.files.items() if path.is_relative_to(FOLDER) and not path.exists()}
    stays_as_it_is = plan.owns(SITE) and digest(site) in plan.state.written[str(SITE)]
    files[SITE] = (SITE.read_bytes() if stays_as_it_is else site) + f"\nhttp://{MARK} {{\n}}\n".encode()
    is_loaded, error = ask_caddy(files)
    if is_loaded:
        return
    if not error:
        is_loaded, error = ask_caddy({**files, MAIN: MAIN.read_bytes() + f"\n{IMPORT}\n".encode()})
    if is_loaded:
        raise system.Failure(f"{MAIN} does not import the chat's site. Add the line `{IMPORT}` at its end, or give --no-proxy")
    raise system.Failure(f"Caddy would refuse {MAIN} together with the chat's site\n{error}\n"
                         "The chat needs a name that no other site has, each site needs its braces, and no file may be "
                         "imported twice. Correct that, or give --no-proxy")


def plan_caddy(plan: Plan, site: bytes) -> None:
    """The site has a file of its own, so that the main file is free for the operator's other sites."""
    plan.file(SITE, File(site, 0o644), SERVICE)
    plan.keep_alive(SERVICE, "Debian's unit leaves Caddy dead after a crash, or after the kernel has killed it for lack of memory.")
    plan.planned.add(MAIN)
    if plan.is_vacant(MAIN):
        main = plan.brought.files.get(MAIN) or File(f"{IMPORT}\n\n# Add your other sites below.\n".encode(), 0o644)
        plan.file(MAIN, main, SERVICE)
    elif shutil.which("caddy"):
        check(plan, site)
    else:
        plan.add(Phase.PREPARE, f"check {MAIN}", lambda: check(plan, site))
    plan.service(SERVICE, "reload-or-restart")
