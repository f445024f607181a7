"""A command first plans and then acts, so that a refusal changes nothing.

Two rules hold for every command:

- It can be repeated. The plan follows from the state and from what is on the machine, and each step is safe to
  do again. The state is saved before the first change.
- It replaces only its own work. The state records what was written to each file and to each key of wk.yaml, and
  `decide` compares that with what is there and what is wanted.
"""

from __future__ import annotations

import enum
import hashlib
from collections.abc import Callable, Sequence
from pathlib import Path

from . import system
from .bundle import Bundle, File
from .layout import LOCAL_UNITS, Layout
from .state import State


class Phase(enum.IntEnum):
    PROVE = enum.auto()  # These checks have to send something, so a dry run leaves them out.
    CONFINE = enum.auto()  # Debian starts a service as it installs it, so its address has to be set before that.
    PREPARE = enum.auto()
    FILES = enum.auto()
    DATA = enum.auto()
    START = enum.auto()
    FINISH = enum.auto()


class Decision(enum.Enum):
    SAME = enum.auto()
    WRITE = enum.auto()
    KEEP_EDIT = enum.auto()
    CONFLICT = enum.auto()


def decide(present: object, written: Sequence[object], wanted: object) -> Decision:
    if present == wanted:
        return Decision.SAME
    if present in written:
        return Decision.WRITE
    if wanted in written:
        return Decision.KEEP_EDIT
    return Decision.CONFLICT


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


class Plan:
    def __init__(self, layout: Layout, state: State) -> None:
        self.layout = layout
        self.state = state
        # The settings of another machine, if this one is being restored or is joining.
        self.brought = Bundle(State())
        # This machine already has a node, and takes over what has changed in those settings.
        self.follows = False
        self.steps: list[tuple[Phase, str, Callable[[], object]]] = []
        self.planned: set[Path] = set()
        self.notes: list[str] = []
        self.closing: list[str] = []

    def add(self, phase: Phase, text: str, action: Callable[[], object]) -> None:
        self.steps.append((phase, text, action))

    def is_vacant(self, path: Path) -> bool:
        """The file is missing, or is provably as its package installed it."""
        content = system.read(path)
        if path.is_symlink():
            return False
        if content is None or (path == self.layout.config and content == system.read(self.layout.share / "wk.yaml")):
            return True
        listed = system.attempt("dpkg-query", "-W", "-f", "${Conffiles}\n", "caddy", "prometheus*", "wkim-server").stdout
        stock = [str(path), hashlib.md5(content, usedforsecurity=False).hexdigest()]
        return any(line.split()[:2] == stock for line in listed.splitlines())

    def owns(self, path: Path) -> bool:
        """wkim-setup has created the file, which may have been edited since."""
        return str(path) in self.state.written and not self.is_vacant(path)

    def file(self, path: Path, wanted: File, service: str = "", advice: str = "", phase: Phase = Phase.FILES) -> None:
        """Plans that `path` has this content. `service` reads it."""
        self.planned.add(path)
        mark = digest(wanted.content)
        if self.is_vacant(path):
            content = self.with_brought_edits(path, wanted)
            self.add(phase, f"write {path}", lambda: self.write(path, content, service, mark))
            return
        written = self.state.written.get(str(path), [])
        decision = decide(digest(system.read(path) or b""), written, mark)
        if decision is Decision.SAME:
            self.state.written[str(path)] = [mark]
        elif decision is Decision.WRITE:
            self.add(phase, f"update {path}", lambda: self.write(path, wanted, service))
        elif decision is Decision.KEEP_EDIT:
            self.notes.append(f"{path} was edited, and stays as it is.")
        elif written:
            raise system.Failure(f"{path} has to change, but it was edited. Move it aside, repeat the command, and "
                                 "make your edits again")
        else:
            raise system.Failure(f"{path} exists, and wkim-setup did not write it. {advice or 'Move it aside'}")

    def with_brought_edits(self, path: Path, wanted: File) -> File:
        brought, written = self.brought.files.get(path), self.brought.state.written.get(str(path), [])
        decision = decide(digest(brought.content), written, digest(wanted.content)) if brought else Decision.WRITE
        if brought and decision is Decision.KEEP_EDIT:
            return brought
        if brought and decision is Decision.CONFLICT:
            aside = path.with_name(path.name + ".edited")
            self.brought.files[aside] = brought
            self.closing.append(f"{path} had to change. Your edited version is {aside}.")
        return wanted

    def add_brought_files(self) -> None:
        """Plans those of the other machine's files that no part has planned: its secrets, and the operator's own."""
        for path, file in list(self.brought.files.items()):
            if path not in self.planned and (self.follows or not self.owns(path)):
                self.file(path, file)

    def may_replace(self, path: Path) -> None:
        """Counts the file's present content as our own work."""
        if (content := system.read(path)) is not None:
            self.state.written[str(path)] = [digest(content)]

    def write(self, path: Path, file: File, service: str = "", mark: str = "") -> None:
        """`mark` is the hash to record, if the content already has the operator's edits."""
        if str(path) not in self.state.written and not self.is_vacant(path):
            raise system.Failure(f"{path} has appeared, and wkim-setup did not write it")
        mark = mark or digest(file.content)
        self.state.written[str(path)] = [*self.state.written.get(str(path), []), mark]
        if service and service not in self.state.stale:
            self.state.stale.append(service)
        self.state.save()
        system.write(path, file.content, file.mode, file.group, file.owner)
        self.state.written[str(path)] = [mark]
        self.state.save()

    def mark_current(self, service: str) -> None:
        self.state.stale = [name for name in self.state.stale if name != service]
        self.state.save()

    def keep_alive(self, service: str, reason: str) -> None:
        """Plans that systemd restarts the service whenever it ends, however often."""
        text = f"# {reason}\n[Unit]\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=2s\n"
        self.file(LOCAL_UNITS / f"{service}.d/wkim-setup.conf", File(text.encode(), 0o644))

    def service(self, name: str, refresh: str = "restart") -> None:
        """Plans that a service runs, now and after a boot, with its present files."""

        def start() -> None:
            system.systemctl("enable", name)
            system.systemctl(refresh if name in self.state.stale else "start", name)
            self.mark_current(name)

        self.add(Phase.START, f"run {name}", start)

    def show(self) -> None:
        self.steps.sort(key=lambda step: step[0])
        print("The plan:")
        for _, text, _ in self.steps:
            print(f"  - {text}")
        for note in self.notes:
            print(f"Note: {note}")

    def carry_out(self) -> None:
        saved = False
        for number, (phase, text, action) in enumerate(self.steps, 1):
            if phase > Phase.PROVE and not saved:
                self.state.save()
                saved = True
            print(f"[{number}/{len(self.steps)}] {text}", flush=True)
            action()
        if self.state.unfinished:
            self.state.unfinished = []
            self.state.save()
        print("", *self.closing, sep="\n")
