"""The key with which the back-end signs its users' tokens, and its rotation.

At every moment the node's files admit the old key: it is copied first, wk.yaml then lists the copy, and only then
does app.key change. Nothing can prove that the back-end has stopped using the old key, so the operator retires it.
"""

from __future__ import annotations

import secrets

from . import system
from .arguments import OLD_KEY
from .bundle import File
from .plan import Phase, Plan
from .system import USER, Failure


def generate() -> str:
    return secrets.token_hex(32)


def file(key: str) -> File:
    return File(key.encode() + b"\n", 0o640, USER)


def begin_rotation(plan: Plan) -> None:
    if plan.state.has_old_key:
        raise Failure(f"the key from before the last rotation is still valid, and its users would be signed out. Once its "
                      f"tokens have expired, run `wkim-setup retire {OLD_KEY}`, and repeat the command")
    plan.state.has_old_key, plan.state.new_key = True, generate()


def notice_missing_old_key(plan: Plan) -> None:
    """The operator may have deleted it, and settings that were saved in the middle of a rotation may lack it."""
    old = plan.layout.old_key
    if not (plan.state.new_key or old.exists() or old in plan.brought.files):
        plan.state.has_old_key = False


def plan_keys(plan: Plan) -> None:
    """It follows the plan for wk.yaml. Any command finishes a rotation that was interrupted."""
    state, current, old = plan.state, plan.layout.app_key, plan.layout.old_key

    def forget_new_key() -> None:
        state.new_key = ""
        state.save()

    def delete_old_key() -> None:
        old.unlink(missing_ok=True)
        del state.written[str(old)]
        state.save()

    if plan.follows:
        # A node with another key locks users out of all nodes, so no edit of these stays.
        for path, phase in (old, Phase.FILES), (current, Phase.DATA):
            if path in plan.brought.files:
                plan.may_replace(path)
                plan.file(path, plan.brought.files[path], phase=phase)
    elif state.new_key:
        new = file(state.new_key)
        if system.read(current) != new.content:
            plan.file(old, File(current.read_bytes(), new.mode, new.group))
            plan.may_replace(current)
            plan.file(current, new, phase=Phase.DATA)
        plan.add(Phase.DATA, "note that the key is replaced", forget_new_key)
    if not state.has_old_key and str(old) in state.written:
        plan.planned.add(old)
        plan.add(Phase.DATA, f"delete {old}", delete_old_key)
