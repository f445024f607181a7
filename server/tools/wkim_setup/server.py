"""The plan for a whole machine, which every command ends in. All machines of a cluster get the same one."""

from __future__ import annotations

import argparse
import secrets
from pathlib import Path

from . import alerts, app_key, backups, caddyfile, certificates, checks, node, probe, proxy, public, system
from .arguments import OLD_KEY
from .config import Config
from .plan import Phase, Plan
from .state import State
from .system import Failure

DIFFERENCES = ("setting_differs", "sign_in_differs")
AGREE_SECONDS = 20  # The nodes compare their settings within seconds of a reload.


def plan_packages(plan: Plan) -> None:
    state = plan.state
    needed = ["ca-certificates", "openssl", *(["caddy"] if state.proxy else []), *(alerts.PACKAGES if state.alerts else [])]
    missing = [package for package in needed if not system.is_installed(package)]
    if missing:
        plan.add(Phase.PREPARE, f"install with apt: {', '.join(missing)}", lambda: system.install(missing))


def plan_machine(plan: Plan, receivers: Path | None = None, begins_backups: bool = False) -> Config:
    state = plan.state
    checks.name_resolves(state.name)
    if not (plan.layout.share / "chatdemo").is_dir():
        raise Failure("this installation lacks the chat's pages. Install Node.js 18 or later, and repeat `make install`")
    plan_packages(plan)
    is_served = state.proxy or public.find_operators_proxy(state)
    config = node.plan_node(plan)
    node.plan_start(plan, config)
    backups.plan_backups(plan, config, begins_backups)
    if state.alerts:
        alerts.plan_alerts(plan, receivers)
    if state.proxy:
        proxy.plan_proxy(plan, config)
    elif plan.owns(caddyfile.SITE):
        plan.notes.append(f"Caddy and {caddyfile.SITE} stay as they are, and are yours to change or remove.")
    public.plan_test(plan, config, is_served)
    remind_of_old_things(plan)
    return config


def retire(state: State, things: list[str]) -> None:
    in_use = [*state.origins, *state.former_names, *([OLD_KEY] if state.has_old_key else [])]
    if unknown := [thing for thing in things if thing not in in_use]:
        raise Failure(f"cannot retire {unknown[0]}. The origins, former names and old keys are: {', '.join(in_use)}")
    if set(state.origins) <= set(things):
        raise Failure("one origin has to stay. Add another with --origin first")
    state.origins = [origin for origin in state.origins if origin not in things]
    state.former_names = [name for name in state.former_names if name not in things]
    state.has_old_key = state.has_old_key and OLD_KEY not in things


def check_nodes_agree(plan: Plan) -> None:
    """A machine that has missed a change may still need the old key, name or origin, and may lack the new one."""
    api = probe.local_api(Config(plan.layout, plan.layout.config.read_bytes()))

    def differences() -> str:
        return "\n".join(reason["text"] for reason in api.call("/cluster/health")["reasons"] if reason["key"] in DIFFERENCES)

    system.wait("all machines to have the earlier changes, which `wkim-setup join` gives them", AGREE_SECONDS, differences)


def plan_change(plan: Plan, args: argparse.Namespace) -> None:
    """`rotate-key` and `retire` change the state once, however often an interruption makes the operator repeat them."""
    state, words = plan.state, [args.command, *getattr(args, "retired", [])]
    if not plan.owns(plan.layout.config):
        raise Failure(f"run `{args.command}` on a machine that wkim-setup has set up")
    if state.nodes:
        certificates.authority_key(plan.layout)
    if state.unfinished != words:
        if state.nodes:
            check_nodes_agree(plan)
        state.unfinished = words
        if args.command == "retire":
            retire(state, args.retired)
        else:
            app_key.begin_rotation(plan)
    plan_machine(plan)
    if args.command == "rotate-key":
        plan.closing.append(f"{plan.layout.app_key} has a new key. {'Once all machines have it, give' if state.nodes else 'Give'} it to your back-end.")


def remind_of_old_things(plan: Plan) -> None:
    for name in plan.state.former_names:
        plan.closing.append(f"{name} is {'still served' if plan.state.proxy else 'a former name, which your proxy should still serve'}. "
                            f"Once no page or app uses it, run `wkim-setup retire {name}`.")
    if plan.state.has_old_key:
        plan.closing.append(f"The old key is still valid. Once the tokens that it signed have expired, run `wkim-setup retire {OLD_KEY}`.")


def plan_setup(plan: Plan, args: argparse.Namespace) -> None:
    state = plan.state
    if state.nodes:
        certificates.authority_key(plan.layout)  # A machine without it also lacks the receivers of the alerts.
    if not state.server and not (args.name and args.origin and args.backups):
        raise Failure("a new server needs its name, --origin and --backups. See `wkim-setup --help`")
    state.server = state.server or secrets.token_hex(16)
    if args.name:
        state.name, state.former_names = args.name, [name for name in state.names if name not in ("", args.name)]
    state.origins = list(dict.fromkeys(state.origins + (args.origin or [])))
    state.backups = str(args.backups or state.backups)
    state.alerts = state.alerts or bool(args.alerts)
    # A command that names the server describes it anew, so it can also return to Caddy.
    state.proxy = not args.no_proxy and (state.proxy or bool(args.name))
    proxy.choose_backends(state, args.backend, args.remove_backend)
    config = plan_machine(plan, args.alerts, bool(args.backups))
    plan.closing.append(f"""Put these two lines into a page of {" or ".join(state.origins)}:

  <script type="module" src="https://{state.name}/im/chat/embed.js"></script>
  <wkim-chat token-url="/chat-token" style="height: 32em"></wkim-chat>

Your back-end signs the tokens with the key in {plan.layout.app_key} (HS256, audience "chat").
The settings are in {plan.layout.config}, and the data in {config.root_dir}.""")
