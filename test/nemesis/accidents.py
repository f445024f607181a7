"""What happens to the random operator's nodes: to one, to several, or to all."""
import contextlib
import os
import pathlib
import shutil
import time
import types
from collections.abc import Callable

import advice
import faults
import rules
from installation import DISK_BYTES, Installation, Node, Violation
from procedures import cure, is_redundant, repair, step
from rules import Book

OF_A_NODE = ("kill", "stop", "freeze", "slow_disk", "full_disk")
OF_THE_NETWORK = ("cut_off", "mute", "deaf", "bridge")
FOREVER_MS = 3_600_000
NOTICE_S = 6    # by then every node has heard of a lasting fault


def recover(site: Installation, book: Book):
    rules.check_readiness(site, book)
    advice.settle(site)
    rules.check_readiness(site, book)


@step(3)
def passing_fault(site: Installation, book: Book):
    name = site.rng.choice(OF_A_NODE + OF_THE_NETWORK * (len(site.nodes) > 1))
    if name in OF_A_NODE:
        victims = site.some()
        happening = [faults.FAULTS[name](types.SimpleNamespace(any=lambda node=node: node)) for node in victims]
    else:
        victims, happening = [], [faults.FAULTS[name](site)]
    site.say(f"  {name} {victims or ''}")
    for fault in happening:
        next(fault)
    time.sleep(site.rng.choice((0.5, 2, 5)))
    for node in site.others(*victims)[:2]:
        book.serves(node, timeout=1)
    for fault in happening:
        next(fault, None)
    recover(site, book)


def twice(site: Installation, book: Book, switch: Callable[[bool], None], seconds: float):
    """A short fault that comes back is taken for a lasting one."""
    for pause in (3.5, 0):
        switch(True)
        time.sleep(seconds)
        switch(False)
        time.sleep(pause)
    for _ in range(4):
        time.sleep(1)
        rules.check_readiness(site, book)
    recover(site, book)


@step(1, lambda site: len(site.nodes) > 1)
def links_reset(site: Installation, book: Book):
    victims = site.some()
    site.say(f"  of {victims}")

    def switch(bad: bool):
        for node in site.nodes:
            far = site.others(node) if node in victims else victims
            site.host(node).drop([site.host(other) for other in far if bad], "tcp flags & rst == 0", "reject with tcp reset")
    twice(site, book, switch, 1)


@step(1)
def threads_stall(site: Installation, book: Book):
    victims = site.some()
    site.say(f"  of {victims}")

    def switch(bad: bool):
        for node in victims:
            node.faults.set("shard 0", "turn", delay_ms=FOREVER_MS * bad)
    twice(site, book, switch, 3.3)


@step(1)
def nodes_fail(site: Installation, book: Book):
    rules.check_promise(site, book)


@step(1, is_redundant)
def no_room_for_a_copy(site: Installation, book: Book):
    """A node falls behind by more than the log holds, and comes back with too little space for a snapshot."""
    slot = site.rng.randrange(site.slots)
    node = site.rng.choice(book.holders()[slot])
    site.say(f"  {node}, slot {slot}")
    site.stop(node)
    book.write(8, 400_000, [slot])
    node.resize_disk(shutil.disk_usage(node.disk).used + (2 << 20))
    node.launch()
    time.sleep(NOTICE_S)
    site.within(NOTICE_S, lambda: rules.promised(site.others(node)[0]) or time.sleep(1))
    rules.check_promise(site, book, weak=[node])
    node.resize_disk(DISK_BYTES)


# ---- disks that are not mounted ------------------------------------------------------------------------

def start_unmounted(site: Installation, nodes: list[Node]):
    """Returns when each of the stopped nodes serves, or says what it waits for."""
    for node in nodes:
        node.configure(nodeId=node.id)
        node.data.rename(node.disk / "unmounted")
        node.launch()
    site.within(3 * NOTICE_S, lambda: all(node.is_ready() or "wkim-server" in str(node.ask("/readyz")[1]) for node in nodes))


def mount(site: Installation, nodes: list[Node]):
    site.stop(*nodes)
    for node in nodes:
        node.move_data_aside()
        (node.disk / "unmounted").rename(node.data)
        node.launch()


@step(1.5, lambda site: len(site.nodes) > 1)
def start_without_disk(site: Installation, book: Book):
    """recovery.md#a-node-is-empty. If the node was replaced meanwhile, the others must have everything."""
    node = site.any()
    site.say(f"  {node}")
    book.holders()
    site.stop(node)
    start_unmounted(site, [node])
    mount(site, [node])

    def is_outdated():
        return "an old copy of the data" in str(node.view())
    site.until(lambda: is_outdated() or advice.settle(site, seconds=NOTICE_S, insist=False), f"{node} to serve or to be refused")
    if is_outdated():
        site.say(f"  advice: {node} was replaced, and starts empty")
        site.stop(node)
        node.move_data_aside()
        node.launch()


@step(1.5, lambda site: len(site.nodes) > 2)
def majority_boots_empty(site: Installation, book: Book):
    """recovery.md#a-node-is-empty, after a power failure"""
    empty = site.rng.sample(site.nodes, len(site.nodes) // 2 + 1)
    site.say(f"  {empty}")
    book.holders()
    for node in site.nodes:
        node.kill()
    start_unmounted(site, empty)
    time.sleep(NOTICE_S)
    if serving := [node for node in empty if node.is_ready()]:
        raise Violation(f"split: {serving} serve an empty history, while {site.others(*empty)} have the data")
    mount(site, empty)
    for node in site.others(*empty):
        node.launch()


# ---- damage --------------------------------------------------------------------------------------------

def message_tables(node: Node) -> list[pathlib.Path]:
    """The largest comes last."""
    tables = [path for path in node.data.glob("state/**/*.sst") if b"namemessages" in path.read_bytes()]
    return sorted(tables, key=lambda path: path.stat().st_size)


def flip_bits(table: pathlib.Path, share: float):
    data = bytearray(table.read_bytes())
    data[int(len(data) * share)] ^= 4
    table.write_bytes(data)


HARMS: dict[str, Callable[[pathlib.Path, float], None]] = {
    "deleted": lambda table, _: table.unlink(),
    "flipped": flip_bits,
    "truncated": lambda table, share: os.truncate(table, int(table.stat().st_size * share)),
}


def scrub(site: Installation, *absent: Node):
    """Afterwards the messages are in tables, and no log could bring them back."""
    def state(node, body=None):
        return node.ask("/manager/v1/storage/scrub", body, port="manager")[1].get("state")
    for node in site.others(*absent):
        state(node, {})
    site.until(lambda: all(state(node) == "done" for node in site.others(*absent)), "the scrubs")


@step(5)
def tables_damaged(site: Installation, book: Book):
    book.write(4, 8000)
    scrub(site)
    book.write()
    holders, victims, intact = book.holders(), site.some(), []
    harm = site.rng.choice(("deleted", *HARMS))
    site.say(f"  {harm} on {victims}")
    site.stop(*victims)
    for node in victims:
        with contextlib.suppress(IndexError):   # it holds no slot
            tables = message_tables(node)
            HARMS[harm](tables.pop(), site.rng.uniform(0.05, 0.6))
            intact += tables
    book.write_off(holders, victims, intact)
    cure(site, book, victims, may_replace=len(victims) == 1 and len(holders[0]) >= 3)


def pause_at_random(site: Installation):
    """As on a busy machine."""
    for _ in range(30):
        with site.any().paused():
            time.sleep(site.rng.uniform(0.02, 0.15))


@step(1.5, lambda site: 3 <= len(site.nodes) == site.per_slot())
def merge_under_pauses(site: Installation, book: Book):
    """repair.md#replicas-differ, on a node that had lost rows and was away during deletions"""
    node = site.any()
    book.write(4, 8000)
    name = book.grant()
    book.write(4, 8000)
    book.holders()
    scrub(site)
    site.stop(node)
    flip_bits(message_tables(node)[-1], 0.02)
    repair(site, node)
    book.take_back(name)
    scrub(site, node)
    cure(site, book, [node], may_replace=False)
    site.must(node, "verify", "--merge")
    pause_at_random(site)
    advice.settle(site)
    cure(site, book, [], may_replace=False)


@step(1.5, lambda site: 1 < len(site.nodes) == site.per_slot())
def no_replica_is_whole(site: Installation, book: Book):
    """repair.md#if-no-replica-is-whole.  One node loses its newest changes, and the others lose old messages."""
    first = site.any()
    book.write(4, 8000)
    name = book.grant()
    book.holders()
    scrub(site)
    old = set(first.data.glob("state/**/*.sst"))
    book.take_back(name)
    book.holders()
    site.stop(*site.nodes)
    for table in set(first.data.glob("state/**/*.sst")) - old:
        if b"namemetadata" in table.read_bytes():
            table.unlink()
    for node in site.others(first):
        flip_bits(message_tables(node)[-1], site.rng.uniform(0.05, 0.6))
    for node in site.nodes:
        repair(site, node)
    for node in site.nodes:
        node.launch()
    pause_at_random(site)
    cure(site, book, site.nodes, may_replace=False)
