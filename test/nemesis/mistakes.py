"""The random operator's own mistakes. It then believes whatever `status` says, and that must lose nothing."""
import re
import time

import advice
from installation import Installation, Node, Violation, each, new_authority
from procedures import lose_nodes, start_empty, step
from rules import Book

READING_S = 10      # longer than a node that has just started needs to advise a recovery
UNUSED_PORT = 9
GIVEN_UP = "a recovery has given up this directory"


def status(node: Node) -> str:
    return node.run("status").stdout


def relaunch(site: Installation, nodes: list[Node]):
    site.stop(*nodes)
    for node in nodes:
        node.launch()
    site.until(lambda: all(node.view() for node in nodes), f"{nodes} to start")


def draw_typo(site: Installation, node: Node, kind: str) -> dict:
    """Keys of `cluster`. With a wrong address alone, the node's own dials still open its links."""
    token, port = {"joinToken": "secrte"}, {"addr": f"tcp://{node.host}:{UNUSED_PORT}"}
    if kind == "token":
        starts_without = "initNodes" in node.options["cluster"]     # seeds and discovery require a token
        return site.rng.choice((token, token, {"joinToken": None} if starts_without else token, token | port))
    if kind == "certificate":
        return {"tls": None if site.tls and site.rng.random() < 0.3 else new_authority(site.folder)}
    return site.rng.choice((port, {"serverAddr": f"{node.host}:{UNUSED_PORT}"}))


def await_cause(site: Installation, odd: list[Node], cause: str):
    """Each side names every node of the other, and what differs."""
    def is_named(asked: Node) -> bool:
        said = status(asked)
        return all(re.search(f"node {node.id} runs.*{cause}", said) for node in (site.others(*odd) if asked in odd else odd))
    if not site.within(60, lambda: all(each(is_named, site.nodes))):
        raise Violation(f"silent: {[node for node in site.nodes if not is_named(node)]} do not name the {cause} of {odd}")


def read_status(site: Installation, book: Book, sound: list[Node]):
    """All nodes run with their data, so no advice may give one up."""
    earlier: set[tuple[str, int]] = set()
    end = time.monotonic() + READING_S
    while time.monotonic() < end:
        now = advice.advised_commands(site)
        if lasting := now & earlier:
            raise Violation(f"advice: `status` names {sorted(lasting)}, although every node runs with its data")
        earlier = now
        book.serves(site.rng.choice(sound), timeout=1)
        time.sleep(advice.ADVICE_AFTER_S / 2)


def must_refuse(node: Node, *words: object):
    if (done := node.run(*words)).returncode == 0:
        raise Violation(f"advice: `{' '.join(map(str, words))}` on {node} has given up nodes that run: {done.stdout}")


@step(3, lambda site: len(site.nodes) > 2)
def mistype(site: Installation, book: Book):
    """operations/recovery.md#nodes-refuse-each-other"""
    odd = site.rng.sample(site.nodes, site.rng.randint(1, (len(site.nodes) - 1) // 2))
    sound, kind = site.others(*odd), site.rng.choice(("token", "token", "certificate", "certificate", "address"))
    right = {node: dict(node.options["cluster"]) for node in odd}
    for node in odd:
        node.configure(**(typo := draw_typo(site, node, kind)))
        site.say(f"  {node} has a wrong {kind}: {sorted(typo)}")
    relaunch(site, odd)
    must_refuse(odd[0], "recover", *(node.id for node in site.others(odd[0])), "--yes", "--lossy")
    if site.rng.random() < 0.3:
        site.say(f"  {sound[0]} restarts")
        relaunch(site, sound[:1])
    if kind != "address":
        await_cause(site, odd, "cluster.joinToken" if kind == "token" else "cluster.tls")
    read_status(site, book, sound)
    must_refuse(odd[0], "recover", *(node.id for node in sound), "--yes", "--lossy")
    must_refuse(sound[0], "recover", *(node.id for node in odd), "--yes", "--lossy")
    must_refuse(sound[0], "discard", odd[0].id)
    for node in odd:
        node.options["cluster"] = right[node]
        node.write_config()
    relaunch(site, odd)


def restart_given_up(site: Installation, book: Book, lost: list[Node]):
    """They meet the survivors once. Then the power fails, and the nodes boot in any order."""
    survivors = site.others(*lost)
    figures = survivors[0].view()["replication"]
    is_short = figures["per_slot"] < min(figures["count"], 3, len(site.nodes))
    if is_short and "verdict: healthy" in status(survivors[0]):
        raise Violation(f"silent: {survivors[0]} is healthy with {figures['per_slot']} replicas")
    site.say(f"  {lost} return with their old data")
    for node in lost:
        node.launch()
    site.until(lambda: all(GIVEN_UP in status(node) for node in lost), "the lost nodes to hear that they were given up")
    down = lost + site.rng.choice((survivors, survivors, []))
    for node in down:
        node.kill()
    first = lost + site.rng.sample(down[len(lost):], site.rng.randrange(max(1, len(down) - len(lost))))
    site.say(f"  {down} lose power, and {first} boot first")
    for node in site.rng.sample(first, len(first)):
        relaunch(site, [node])
    time.sleep(advice.ADVICE_AFTER_S)   # for an election among them
    for node in lost:
        if node.is_ready() or any(book.send(node, slot, timeout=2) for slot in range(site.slots)):
            raise Violation(f"split: {node} serves from a directory that was given up")
        if not re.search(GIVEN_UP + ".*\n.*move this directory aside", said := status(node)) or "wkim-server recover" in said:
            raise Violation(f"advice: {node} does not say that it was given up: {said}")
    relaunch(site, [node for node in survivors if not node.alive()])
    site.stop(*lost)


@step(3)
def given_up_nodes_return(site: Installation, book: Book):
    """operations/recovery.md#a-lost-node-returns. The nodes were only out of reach."""
    lost = lose_nodes(site, book, with_disks=False)
    has_returned = False

    def start(node: Node):
        nonlocal has_returned
        members = {member["id"] for member in site.others(*lost)[0].view()["nodes"]}
        if not has_returned and not members & {gone.id for gone in lost} and not any(gone.alive() for gone in lost):
            has_returned = True
            restart_given_up(site, book, lost)
        node.move_data_aside()
        start_empty(site, node)
    advice.follow_status(site, book, lost, start)
