"""Prometheus with our rules, and Alertmanager with the operator's receivers.

Every machine has both, and watches all nodes. Their pages and APIs listen on loopback only. In a cluster, the
Alertmanagers tell each other over the private network what they have sent, so that an alert is sent once.
"""

from __future__ import annotations

import json
import tempfile
from pathlib import Path

from . import checks, probe, system
from .bundle import File
from .config import MANAGER_PORT
from .plan import Phase, Plan
from .state import State

PACKAGES = ["prometheus", "prometheus-alertmanager"]
PROMETHEUS, ALERTMANAGER = "prometheus.service", "prometheus-alertmanager.service"
PROMETHEUS_PORT, ALERTMANAGER_PORT, GOSSIP_PORT = 9090, 9093, 9094
FOLDER = Path("/etc/prometheus")
RECEIVERS = FOLDER / "alertmanager.yml"
ADVICE = "If you run Prometheus yourself, add the node to it as docs/operations/monitoring.md says"
SETTINGS = """global: {{scrape_interval: 5s, evaluation_interval: 15s}}
rule_files: [wkim-alerts.yml]
alerting:
  alertmanagers: [{{static_configs: [{{targets: ["127.0.0.1:{port}"]}}]}}]
scrape_configs:
  - job_name: wkim
    file_sd_configs: [{{files: [wkim-nodes.json]}}]
"""


def check_receivers(source: Path, content: bytes) -> None:
    with tempfile.NamedTemporaryFile(prefix="wkim-setup-") as draft:
        draft.write(content)
        draft.flush()
        result = system.attempt("amtool", "check-config", draft.name)
    if result.returncode != 0:
        raise system.Failure(f"Alertmanager refuses {source}\n{result.stdout.replace(draft.name, str(source))}".rstrip())


def check_after_install(plan: Plan, source: Path, content: bytes) -> None:
    try:
        check_receivers(source, content)
    except system.Failure:
        plan.state.alerts = plan.owns(RECEIVERS)
        plan.state.save()
        raise


def rehearse() -> None:
    def unread() -> str:
        answer = system.attempt("promtool", "query", "instant", f"http://127.0.0.1:{PROMETHEUS_PORT}", "wkim_ready").stdout
        return "" if "=> 1" in answer else answer.strip() or "it has no metric of the node"

    system.wait("Prometheus to read the node", 120, unread)
    system.wait("Alertmanager", 120, lambda: probe.obstacle(f"http://127.0.0.1:{ALERTMANAGER_PORT}/-/ready"))
    system.run("amtool", "alert", "add", "Rehearsal", f"--alertmanager.url=http://127.0.0.1:{ALERTMANAGER_PORT}")


def gossip_options(state: State) -> str:
    if not state.nodes:
        return "--cluster.listen-address="
    peers = "".join(f" --cluster.peer={peer}:{GOSSIP_PORT}" for peer in state.peers)
    return f"--cluster.listen-address={state.address}:{GOSSIP_PORT}{peers}"


def plan_alerts(plan: Plan, receivers: Path | None) -> None:
    checks.ports_are_free([PROMETHEUS_PORT], PROMETHEUS)
    checks.ports_are_free([ALERTMANAGER_PORT, *([GOSSIP_PORT] if plan.state.nodes else [])], ALERTMANAGER)
    for service, options in (
        (PROMETHEUS, f"--web.listen-address=127.0.0.1:{PROMETHEUS_PORT}"),
        (ALERTMANAGER, f"--web.listen-address=127.0.0.1:{ALERTMANAGER_PORT} {gossip_options(plan.state)}"),
    ):
        path = Path("/etc/default", service.removesuffix(".service"))
        plan.file(path, File(f'ARGS="{options}"\n'.encode(), 0o644), service, ADVICE, Phase.CONFINE)
        plan.keep_alive(service, "Debian's unit gives up after five quick starts, but an address or a disk can come late at a boot.")
    nodes = [{"targets": [f"{host}:{MANAGER_PORT}" for host in plan.state.hosts]}]
    for name, text, service in (
        ("prometheus.yml", SETTINGS.format(port=ALERTMANAGER_PORT), PROMETHEUS),
        ("wkim-alerts.yml", (plan.layout.share / "alerts.yml").read_text(), PROMETHEUS),
        # Prometheus watches this file. After a restart, it would report a former address as down for five minutes.
        ("wkim-nodes.json", json.dumps(nodes) + "\n", ""),
    ):
        plan.file(FOLDER / name, File(text.encode(), 0o644), service, ADVICE)
    if receivers:
        content = receivers.read_bytes()
        # A wrong file is refused before any change, unless the program that checks it has yet to be installed.
        if system.is_installed("prometheus-alertmanager"):
            check_receivers(receivers, content)
        else:
            plan.add(Phase.PREPARE, f"check {receivers}", lambda: check_after_install(plan, receivers, content))
        plan.file(RECEIVERS, File(content, 0o640, "prometheus"), ALERTMANAGER, ADVICE)
        plan.add(Phase.FINISH, "wait until Prometheus reads the node, and raise the alert Rehearsal", rehearse)
        plan.closing.append("The alert Rehearsal should reach you within a minute. If it does not, "
                            "`journalctl -u prometheus-alertmanager` says why.")
    elif RECEIVERS in plan.brought.files:
        plan.file(RECEIVERS, plan.brought.files[RECEIVERS], ALERTMANAGER, ADVICE)
    elif not plan.owns(RECEIVERS):
        raise system.Failure("the alerts have no receiver yet. Repeat the command with --alerts FILE")
    plan.service(PROMETHEUS)
    plan.service(ALERTMANAGER)
