"""The procedures of the manual. Each begins and ends with a settled cluster.

To add one, write a function and mark it with @step. Its first line names the section of the manual.
"""
import json
import shutil
import time
from collections.abc import Callable
from typing import NamedTuple

import advice
import rules
from installation import WAYS, Installation, Node, Violation
from rules import Book

NODES_MAX, SKIP, SELF_REPAIR_S = 5, 1000, 25
RETENTION_S = 8     # a node's wait for its peers after a start, and some passes
DAMAGE_KEYS = ("state_damaged", "replicas_differ", "rows_set_aside")


class Step(NamedTuple):
    run: Callable[[Installation, Book], None]
    weight: float
    applies: Callable[[Installation], bool]


STEPS: dict[str, Step] = {}


def step(weight: float = 1, applies: Callable[[Installation], bool] = lambda site: True):
    def register(function):
        STEPS[function.__name__] = Step(function, weight, applies)
        return function
    return register


def is_redundant(site: Installation) -> bool:
    return site.per_slot() >= 3


def grow_from(site: Installation, first: Node):
    """The other nodes, which are empty, join this one."""
    site.until(first.is_ready, "the first node")
    for node in site.others(first):
        site.join(node, [first])
    if site.way == "discovery":
        first.find_others_by(discovery={"dns": [node.address for node in site.others(first) or [first]]})
    advice.settle(site)
    if site.way == "seed":
        advice.give_seeds(site)


def install(site: Installation, count: int):
    """operations/cluster.md#start-three-nodes, operations/cluster.md#add-a-node, operations/discovery.md#start-a-cluster"""
    site.way = site.rng.choice(("initNodes", "--join", *WAYS))
    site.say(f"{count} nodes with {site.slots} slots, by {site.way}")
    first, *_ = [site.machine(i == 0 or site.way == "initNodes" or site.rng.random() < 0.7) for i in range(count)]
    if site.way == "initNodes" or count == 1:
        site.list_all()
        for node in site.nodes:
            node.launch()
        advice.settle(site)
    else:
        first.launch()
        grow_from(site, first)


# ---- members -------------------------------------------------------------------------------------------

@step(2, lambda site: len(site.nodes) < NODES_MAX)
def add_node(site: Installation, book: Book):
    """operations/cluster.md#add-a-node"""
    members = list(site.nodes)
    node = site.machine(with_id=site.rng.random() < 0.7)
    site.join(node, members)
    site.until(lambda: node.view() and node.id, "the new node to join")
    book.write()
    if site.rng.random() < 0.5:
        rules.check_promise(site, book, weak=[node])


@step(2, lambda site: len(site.nodes) > 1)
def remove_node(site: Installation, book: Book):
    """operations/cluster.md#remove-a-node"""
    node, asked = site.rng.sample(site.nodes, 2)
    asked.ask(f"/cluster/nodes/{node.id}/leave", {})
    book.write()
    if site.rng.random() < 0.3:
        rules.check_promise(site, book)
    if site.rng.random() < 0.2:
        site.must(asked, "stay", node.id)
        return
    site.must(asked, "leave", node.id)
    site.must(asked, "remove", node.id)
    site.retire(node)


def replace(site: Installation, node: Node):
    node.move_data_aside()
    node.find_others_by(seed=[other.address for other in site.others(node)])
    node.launch()


@step(3, is_redundant)
def replace_node(site: Installation, book: Book):
    """operations/recovery.md#replace-a-dead-node"""
    node, slowly = site.any(), site.rng.random() < 0.4
    book.holders()
    site.say(f"  {node} dies")
    node.kill()
    book.write()
    if site.rng.random() < 0.5:
        node.lose_disk()
    if slowly:
        book.write(2, 400_000, [0])
        for other in site.others(node):
            site.host(other).crawl([site.host(node)], "1mbit")
    replace(site, node)
    if slowly:
        site.within(6, lambda: node.view().get("slots") and rules.promised(site.others(node)[0]))
        rules.check_promise(site, book, weak=[node])
        site.network.heal()


@step(1, is_redundant)
def discard_node(site: Installation, book: Book):
    """operations/recovery.md#replace-a-dead-node, for a node that does not return"""
    node = site.any()
    book.holders()
    node.kill()
    site.nodes.remove(node)
    site.must(site.any(), "discard", node.id)
    if site.rng.random() < 0.7:
        add_node(site, book)


@step(1.5, lambda site: len(site.nodes) > 1)
def change_replicas(site: Installation, book: Book):
    """operations/cluster.md#change-the-replica-count"""
    now = site.view()["replication"]["count"]
    count = site.rng.choice([count for count in (1, 3, 3, 5) if count != now])
    if site.rng.random() < 0.5:
        site.any().ask("/cluster/replicas", {"count": count})
        site.until(lambda: all(node.view().get("slot_replicas") == count for node in site.nodes), "all nodes to know the count")
        rules.check_promise(site, book)
    site.must(site.any(), "replicas", count)


@step(0.5, lambda site: len(site.nodes) > 2)
def move_slot(site: Installation, book: Book):
    """operations/cluster.md#move-a-slot"""
    slot = site.rng.choice(site.view()["slots"])
    source = site.rng.choice(slot["replicas"])
    target = site.rng.choice([node.id for node in site.nodes if node.id != source])
    asked = site.any()
    if target == slot["leader"]:
        source, target = target, source
    site.say(f"  {asked} moves slot {slot['id']} to node {target}")

    def moved():
        """Only the leadership can go to a node that has a replica."""
        origin = site.view()["slots"][slot["id"]]["leader"] if target in slot["replicas"] else source
        return origin == target or asked.run("move", slot["id"], origin, target).returncode == 0 or time.sleep(1.5)
    site.until(moved, "`move` to succeed")
    book.write()


# ---- restarts ------------------------------------------------------------------------------------------

def stop_in_turn(site: Installation, book: Book, node: Node):
    """operations/cluster.md#restart-a-node. With fewer than three replicas, the operator accepts an outage."""
    if not is_redundant(site) or "--ok-to-stop" not in node.run("help", program=site.program).stdout:
        site.stop(node)
        return
    site.until(lambda: node.run("status", "--ok-to-stop", program=site.program).returncode == 0 or time.sleep(1),
               f"permission to stop {node}")
    site.stop(node)
    if not site.within(rules.FAILOVER_S, lambda: book.serves(site.others(node)[0])):
        raise Violation(f"promise: `status --ok-to-stop` let {node} go, but without it not every slot serves")


def restart(site: Installation, book: Book, node: Node):
    stop_in_turn(site, book, node)
    node.launch()
    advice.settle(site)
    book.write()


@step(1)
def change_storage(site: Installation, book: Book):
    """operations/cluster.md#restart-a-node, with other keys of `storage`"""
    choices = {"compression": ("lz4", "zstd", "none"), "memtableSize": ("1MiB", "4MiB"), "cacheSize": ("1MiB", "8MiB"),
               "writeThreads": (1, 2), "verifyInterval": ("168h", "20s")}
    for node in site.some():
        node.options["storage"] = {**node.options["storage"], **{key: site.rng.choice(of) for key, of in choices.items()}}
        node.write_config()
        restart(site, book, node)


@step(1, lambda site: len(site.nodes) > 1)
def retention_differs(site: Installation, book: Book):
    """disk.md#retention-in-a-cluster, with a mistake in the files of all nodes but one at most"""
    mistake = site.rng.choice(({"maxAge": "1s"}, {"maxMessages": 1}, {"maxBytes": 100}))
    wrong = site.rng.sample(site.nodes, site.rng.randrange(1, len(site.nodes)))
    site.say(f"  {wrong} have {mistake}")

    def configure(nodes: list[Node], retention: dict):
        for node in nodes:
            node.options["retention"] = retention
            node.write_config()
            restart(site, book, node)
    if site.rng.random() < 0.5:     # otherwise retention.on differs too
        configure(site.others(*wrong), {"on": True, "maxAge": "90d"})
    configure(wrong, {"on": True, "scanInterval": "1s", **mistake})
    site.must(wrong[0], "lead", 0, wrong[0].id, codes=(0, 1))
    if is_redundant(site) and site.rng.random() < 0.5:
        away = site.others(*wrong)[0]
        site.say(f"  {wrong[0]} restarts while {away} is away")
        site.stop(away, wrong[0])
        wrong[0].launch()
        book.write()
        time.sleep(RETENTION_S)
        away.launch()
        advice.settle(site)
    time.sleep(RETENTION_S)
    book.check()
    if not any(problem["key"] == "retention_differs" for problem in advice.problems(site)):
        raise Violation(f"silent: no verdict names {mistake} on {wrong}")
    configure(wrong + [node for node in site.others(*wrong) if node.options.get("retention")], {})


def upgrade(site: Installation, book: Book, program: str):
    """operations/upgrade.md#rolling-upgrade and operations/upgrade.md#rollback"""
    previous, site.program = site.program, program
    site.say("upgrade")
    order = site.rng.sample(site.nodes, len(site.nodes))
    back = order[:site.rng.choice((0, 1))]
    for node, release in [(n, program) for n in back] + [(n, previous) for n in back] + [(n, program) for n in order]:
        site.say(f"  {node} restarts with the {'new' if release == program else 'old'} release")
        node.program = release
        restart(site, book, node)
    site.must(site.any(), "upgrade")


# ---- backups -------------------------------------------------------------------------------------------

def back_up(site: Installation, book: Book, node: Node) -> tuple[str, list[set[str]]]:
    """operations/backup.md#back-up. Returns the copy on another machine, and what it must hold."""
    name, held = f"backup{next(site.numbers)}", book.copy()
    site.must(node, "backup", name)
    return shutil.move(node.disk / "backups" / name, site.folder), held


def restore(site: Installation, book: Book, backup: str, held: list[set[str]], disks_lost: bool = False):
    site.stop(*site.nodes)
    for node in site.nodes:
        node.lose_disk() if disks_lost else node.move_data_aside()
    ways = [{key for key in WAYS if key in node.options["cluster"]} for node in site.nodes]
    if disks_lost and not all(keys and "initNodes" not in keys for keys in ways):
        site.list_all()
    site.say(f"  all nodes start empty{', on new disks' * disks_lost}, with {[sorted(keys) for keys in ways]}")
    for node in site.rng.sample(site.nodes, len(site.nodes)):
        node.launch()
        time.sleep(site.rng.choice((0, 0, 0, 2)))
    advice.settle(site, may_name_founder=disks_lost or len(site.nodes) == 1)
    site.must(site.any(), "restore", backup, "--online", "--skip-seq", SKIP)
    book.owed = held


@step(3)
def restore_online(site: Installation, book: Book):
    """operations/restore.md#restore-a-backup"""
    backup, held = back_up(site, book, site.any())
    book.write()
    restore(site, book, backup, held, disks_lost=site.rng.random() < 0.25)


def begin_anew(site: Installation, first: Node, *command, codes=(0,)):
    """Fills one empty node by this command, and lets the others join it."""
    first.find_others_by()
    first.configure(nodeId=first.id)
    site.must(first, *command, "--skip-seq", SKIP, codes=codes)
    first.launch()
    grow_from(site, first)


@step(1)
def restore_offline(site: Installation, book: Book):
    """operations/restore.md#restore-without-a-running-node"""
    backup, book.owed = back_up(site, book, site.any())
    site.stop(*site.nodes)
    for node in site.nodes:
        node.move_data_aside()
    begin_anew(site, site.any(), "restore", backup)


def start_empty(site: Installation, node: Node):
    """A node whose file lists the others keeps that file, as under a supervisor."""
    if len(node.options["cluster"].get("initNodes", ())) > 1:
        node.launch()
    else:
        replace(site, node)


def lose_nodes(site: Installation, book: Book, with_disks: bool) -> list[Node]:
    """Several nodes fail at once. Returns them when the survivors run."""
    if len(site.nodes) == 1:
        add_node(site, book)
        advice.settle(site)
    count = len(site.nodes)
    lost = site.rng.sample(site.nodes, site.rng.randrange(min(2, count - 1), count))
    survivors, holders, applied = site.others(*lost), book.holders(), book.copy()
    lagging = site.rng.sample(survivors, site.rng.choice((0, 1)))
    site.say(f"  {lost} are lost, and {lagging} lag")
    for node in lagging:
        node.kill()
    for slot in list(range(site.slots)) * 2:
        book.send(lost[0], slot, timeout=3)
    for node in lost + survivors * (site.rng.random() < 0.3):
        node.kill()
    book.keep_those_of(survivors, holders, applied)
    for node in lost * with_disks:
        node.lose_disk()
    for node in survivors:
        if not node.alive():
            node.launch()
    site.until(lambda: all(node.view() for node in survivors), "the survivors to start")
    return lost


@step(3)
def lose_majority(site: Installation, book: Book):
    """operations/recovery.md#the-majority-is-lost. The operator knows only which disks are gone, and does what `status` says."""
    lost = lose_nodes(site, book, with_disks=True)
    for node in site.rng.choice(([], lost[:1], lost)):
        site.say(f"  {node} starts empty")
        start_empty(site, node)
    advice.follow_status(site, book, lost, lambda node: start_empty(site, node))


@step(0.5, lambda site: 1 < len(site.nodes) == site.per_slot())
def export_survivor(site: Installation, book: Book):
    """operations/recovery.md#read-a-data-directory"""
    survivor, bundle = site.any(), site.folder / f"bundle{next(site.numbers)}"
    holders, applied = book.holders(), book.copy()
    book.write()
    if site.rng.random() < 0.7:
        site.say("  the power fails")
        survivor.kill()
    for node in site.others(survivor):
        node.kill()
        node.lose_disk()
    book.keep_those_of([survivor], holders, applied)
    site.stop(survivor)
    site.must(survivor, "export", "--out", bundle, codes=(0, 1))    # 1: conversation updates were pending
    survivor.lose_disk()
    is_whole = json.loads((bundle / "manifest.json").read_text())["scope"] == "full"
    begin_anew(site, survivor, "import", bundle, codes=(0,) if is_whole else (0, 1))    # 1 repeats what the export has said


# ---- damage --------------------------------------------------------------------------------------------

def verify_all(site: Installation, seconds: float = 20):
    for node in site.nodes:
        node.ask("/cluster/verify", {})
    time.sleep(0.5)
    site.within(seconds, lambda: all(node.ask("/cluster/verify")[1].get("state") == "done" for node in site.nodes))


@step(0.5)
def verify(site: Installation, book: Book):
    """operations/repair.md#verify-the-data"""
    site.must(site.any(), "verify")
    book.write()
    verify_all(site)


def repair(site: Installation, node: Node):
    site.stop(node)
    site.must(node, "repair-data", "--lossy", codes=(0, 1))


def start_damaged(site: Installation, damaged: list[Node], may_replace: bool) -> bool:
    """A node that refuses to start is replaced, or repaired as it advises. Returns whether one did refuse."""
    for node in site.nodes:
        if not node.alive():
            node.launch()
    site.until(lambda: all(not node.alive() or node.view() for node in damaged), "the damaged nodes to start or to refuse")
    site.check_processes()
    refusing = [node for node in damaged if not node.alive()]
    for node in refusing:
        if may_replace and site.rng.random() < 0.3:
            site.say(f"  {node} does not start, and is replaced")
            replace(site, node)
        else:
            repair(site, node)
            node.launch()
    return bool(refusing)


def treat(site: Installation, book: Book, found: list[dict], damaged: list[Node]):
    """Runs the commands that the advice names."""
    site.say(f"  the verdict: {sorted({p['text'] for p in found})}")

    def told(words):
        return [node for node in site.nodes if any(p.get("node") == node.id and words in p["advice"] for p in found)]
    if nodes := told("repair-data") or told("repairs itself"):  # if it has not, the manual's last resort applies
        for node in nodes:
            repair(site, node)
        for node in nodes:
            node.launch()
    elif nodes := told("verify --merge"):
        site.must(nodes[0], "verify", "--merge")
    elif told("Decide which node"):
        restore(site, book, *back_up(site, book, (site.others(*damaged) or damaged)[0]))


def cure(site: Installation, book: Book, damaged: list[Node], may_replace: bool):
    """operations/repair.md#corrupt-data-in-a-cluster and operations/repair.md#replicas-differ"""
    def damage():
        return [p for p in advice.problems(site) if p["key"] in DAMAGE_KEYS]

    def is_urgent(found):
        return any("wkim-server" in p["advice"] or "Decide" in p["advice"] for p in found)
    refused = start_damaged(site, damaged, may_replace)
    settled = advice.settle(site, seconds=15, insist=False)
    if site.rng.random() < 0.6 and may_replace and refused and settled and not damage():
        replace_node(site, book)    # the verdict allows it, also before any verification
        advice.settle(site)
    for _ in range(2 + len(site.nodes)):
        verify_all(site)
        site.within(SELF_REPAIR_S, lambda: not (found := damage()) or is_urgent(found) or time.sleep(1))
        if not (found := damage()):
            return
        treat(site, book, found, damaged)
        advice.settle(site, seconds=15, insist=False)
    raise Violation(f"stuck: the advice does not cure {[(p['text'], p['advice']) for p in found]}")
