"""The operator waits for the cluster, reads what the nodes print, and does as they say."""
import re
import time
from collections.abc import Callable

import rules
from installation import PATIENCE_S, Installation, Node, Violation, each

ADVICE_AFTER_S = 4  # a person does not act on what is gone a moment later
RECOVERY_S = 60


def problems(site: Installation) -> list[dict]:
    """The verdict's reasons on every node."""
    answers = each(lambda node: node.ask("/cluster/health")[1], site.nodes)
    return [{**reason, "on": node} for node, answer in zip(site.nodes, answers, strict=True) for reason in answer.get("reasons", [])]


def is_settled(site: Installation, views: dict[Node, dict]) -> bool:
    ids = sorted(node.id or 0 for node in site.nodes)
    return all(view.get("ready") and not view["waits"] and all(slot["leader"] for slot in view["slots"])
               and [n["id"] for n in view["nodes"]] == ids for view in views.values())


def forget_departed(site: Installation, views: dict[Node, dict]):
    """Nodes that the cluster waits for, although their machines or ids are gone for good."""
    if not all(view and any(n["id"] == view["node"] for n in view["nodes"]) for view in views.values()):
        return
    asked, present = site.nodes[0], {node.id for node in site.nodes}
    for gone in {n["id"] for n in views[asked]["nodes"]} - present:
        if asked.run("discard", gone).returncode == 0:
            site.say(f"  advice: discarded node {gone}")
    for node, view in views.items():
        if any("take it out of cluster.initNodes" in wait["text"] and wait["node"] not in present for wait in view["waits"]):
            site.say(f"  advice: {node} restarts with seeds in place of cluster.initNodes")
            site.stop(node)
            node.find_others_by(seed=[other.address for other in site.others(node)])
            node.launch()


def name_founder(site: Installation, views: dict[Node, dict]) -> bool:
    """After the nodes have lost their memory of each other too. Returns whether it has acted."""
    if not all(view and not view["slots"] for view in views.values()):
        return False
    node = site.nodes[0]
    if "wkim-server proceed" not in str(views[node]):
        return False
    if "cluster.nodeId" in node.ask("/cluster/proceed", {})[1].get("msg", ""):
        site.stop(node)
        node.configure(nodeId=node.id)
        node.launch()
        return False
    site.say(f"  advice: {node} proceeds")
    return node.run("proceed", "--yes").returncode == 0


def settle(site: Installation, may_name_founder: bool = False, seconds: float = PATIENCE_S, insist: bool = True) -> bool:
    """Waits until all nodes are members of one cluster that waits for nothing."""
    acted, views = time.monotonic(), {}

    def settled():
        nonlocal acted, may_name_founder
        if ended := [node for node in site.nodes if not node.alive()]:
            site.check_processes()
            raise Violation(f"stuck: {ended[0]} has ended with {ended[0].process.returncode}")
        views.update((node, node.view()) for node in site.nodes)
        rules.check_one_cluster(views)
        if is_settled(site, views):
            return True
        if time.monotonic() > acted + ADVICE_AFTER_S:
            may_name_founder = may_name_founder and not name_founder(site, views)
            forget_departed(site, views)
            acted = time.monotonic()
        return False
    if site.within(seconds, settled):
        return True
    if insist:
        waits = {node: [wait["text"] for wait in view.get("waits", [])][:3] for node, view in views.items()}
        raise Violation(f"stuck: the cluster does not settle: {waits}")
    return False


def advised_commands(site: Installation) -> set[tuple[str, int]]:
    """The commands that `status` names for data which is lost for good, each with the node to run it on."""
    said = "".join(each(lambda node: node.run("status").stdout, [node for node in site.nodes if node.alive()]))
    found = re.findall(r"run `wkim-server (recover [^`]*)` on node (\d+)", said)
    found += [("proceed", node) for node in re.findall(r"node (\d+) is lost for good, run `wkim-server proceed`", said)]
    found += [("start", node) for node in re.findall(r"node (\d+) does not answer.*\n.*start it with an empty data directory", said)]
    return {(command, int(node)) for command, node in found}


def follow_status(site: Installation, book: rules.Book, lost: list[Node], start_empty: Callable[[Node], None]):
    """Does what `status` says twice in a row, until all slots serve and all nodes run. Such advice must work."""
    earlier: set[tuple[str, int]] = set()

    def carry_out(command: str, node: Node):
        site.say(f"  advice: {command} on {node}")
        if command == "start":
            if not node.alive():
                node.configure(nodeId=node.id)  # the advice says "under the same id"
                start_empty(node)
            return
        done = node.run(*command.split(), "--yes")
        if done.returncode:
            raise Violation(f"advice: `{command}` fails on {node}: {done.stdout}")
        if command != "proceed" and not site.within(RECOVERY_S, lambda: book.serves(node, 3)):
            raise Violation(f"advice: not all slots serve {RECOVERY_S} s after `{command}`")
        for stopped in lost:    # as the last line of `recover` says
            if command != "proceed" and not stopped.alive():
                start_empty(stopped)

    def is_done():
        nonlocal earlier
        if all(node.alive() and node.is_ready() for node in site.nodes) and book.serves(lost[0], 3):
            return True
        now = advised_commands(site)
        lasting, earlier = now & earlier, now
        for command, number in sorted(lasting)[:1]:
            if node := next((node for node in site.nodes if node.id == number), None):
                carry_out(command, node)
            earlier = set()
        return time.sleep(ADVICE_AFTER_S / 2)
    site.until(is_done, "`status` to lead to a serving cluster")


def give_seeds(site: Installation):
    """`seed_missing` asks for them. They apply at the next start."""
    for node in {p["on"] for p in problems(site) if p["key"] == "seed_missing" and p.get("node") == p["on"].id}:
        node.find_others_by(seed=[other.address for other in site.others(node)])
