#!/usr/bin/env python3
"""Makes this machine a public chat server, brings a lost one back, or grows it into a cluster.
See docs/start/go-live.md.

Exit status: 0 done, 1 refused or failed, 2 wrong arguments."""

from __future__ import annotations

import argparse
import os
import signal
import sys
from pathlib import Path

# The package lies beside this file in a checkout, and in ../share/wkim once installed.
sys.path.insert(1, str(Path(__file__).resolve().parent.parent / "share" / "wkim"))
sys.dont_write_bytecode = True  # or removing the installation would leave files behind

from wkim_setup import arguments, backups, checks, cluster, node, restore, server, system
from wkim_setup.layout import Layout
from wkim_setup.plan import Plan
from wkim_setup.state import State

COMMANDS = {"": server.plan_setup, "rotate-key": server.plan_change, "retire": server.plan_change,
            "restore": restore.plan_restore, "grow": cluster.plan_grow, "join": cluster.plan_join}


def carry_out(args: argparse.Namespace) -> None:
    checks.machine()
    layout = Layout(Path(__file__).resolve().parent.parent)
    if args.command == "save-settings":
        # It takes no lock, because a set-up waits for its first backup.
        backups.begin_nightly_backup(layout, State.load())
        return
    if args.command == "nightly":
        backups.take_turn(layout)
        return
    system.lock(layout.share)
    plan = Plan(layout, State.load())
    node.refuse_foreign_config(plan)
    if plan.state.nodes and not plan.state.restore and not plan.owns(layout.config):
        plan.state = State(written=plan.state.written)  # A join that was refused does not bind the machine.
    if plan.state.rehearsal and not getattr(args, "rehearsal", False):
        raise system.Failure("this machine has a rehearsal, which never serves users. Use a new machine for that")
    if plan.state.restore and args.command != "restore":
        raise system.Failure("a restore has not ended. Repeat `wkim-setup restore`")
    COMMANDS[args.command](plan, args)
    if plan.state.nodes and args.command in ("", "rotate-key", "retire"):
        cluster.plan_join_file(plan)
    plan.show()
    if args.dry_run:
        print("Nothing was changed: this was a dry run.")
    else:
        plan.carry_out()


def main() -> int:
    args = arguments.parse(sys.argv[1:], __doc__)
    os.umask(0o022)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        carry_out(args)
    except KeyboardInterrupt:
        failure = "interrupted. Repeat the command to go on"
    except (system.Failure, OSError) as error:
        failure = str(error)
    else:
        return 0
    sys.stdout.flush()
    print(f"wkim-setup: {failure}", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
