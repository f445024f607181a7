"""Lasting faults from the product of resource, manner and place. Each is called like `link_lossy`,
or `all_link_lossy` if every node has it."""
import contextlib
import functools
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import gray
from faults import FAULTS
from lasting import LIMIT_S, recovered
from three import srv

FOREVER_MS = 3_600_000
SHARED_RECOVERY_S = 90  # a first recovery, and the minute for which figures show slow acknowledgements
MANNERS = ("hung", "slow", "lossy", "flapping")
DROPS = {"hung": "", "flapping": "", "lossy": "numgen random mod 100 < 30", "by_size": "meta length > 1400"}
Switch = Callable[[bool], None]


def node_switch(node: Any, resource: str, manner: str, rng: random.Random) -> Switch:
    """A disk or a thread loses no work: it is lossy in that work waits for retries."""
    place = {"sync": ("log", "sync"), "read": ("state", "read"),
             "thread": (rng.choice(("shard 0", "shard 1")), "turn")}[resource]
    delay_ms = FOREVER_MS if manner != "slow" else 700 if resource == "thread" else 300
    return lambda bad: node.faults.set(*place, delay_ms=delay_ms * bad)


def link_switch(host: Any, others: list[Any], manner: str) -> Switch:
    def switch(bad: bool) -> None:
        if manner != "slow":
            for near, far in [(host, others)] + [(other, [host]) for other in others]:
                near.drop(far if bad else [], DROPS[manner])
        elif bad:
            host.crawl(others, "80kbit")
        else:
            host.heal(others)
    return switch


@contextlib.contextmanager
def acting(switch: Switch, phases_s: tuple[float, float]) -> Iterator[None]:
    over = threading.Event()

    def alternate() -> None:
        for bad, seconds in itertools.cycle(zip((True, False), phases_s, strict=True)):
            switch(bad)
            if over.wait(seconds):
                return
    thread = threading.Thread(target=alternate, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
        switch(False)


def defect(resource: str, manner: str, field: Any) -> Iterator[None]:
    recovered(field)
    node, *sound = field.rng.sample(field.nodes, len(field.nodes))
    ends = field.rng.choice((sound[:1], sound)) if resource == "link" else []
    switch = (link_switch(field.host(node), [field.host(end) for end in ends], manner) if ends
              else node_switch(node, resource, manner, field.rng))
    phases_s = (FOREVER_MS / 1000, 0.0)
    if manner == "flapping":
        phases_s = (field.rng.uniform(3, 5), field.rng.uniform(1, 2))
    elif manner == "lossy" and not ends:
        phases_s = (field.rng.uniform(1.5, 2), 0.2)

    def rules() -> None:
        if len(ends) == 1:
            gray.check_links(field.nodes, [(node, ends[0])])
        else:
            gray.check_blamed(sound, node)
        ready = gray.ready(field.nodes)
        assert set(ready) >= set(field.nodes if len(ends) == 1 else sound), [gray.node_id(n) for n in ready]
        gray.check_served(ready, size=2000)
        if manner == "hung" and len(field.nodes) == 3:
            assert gray.status(sound[0])["replication"]["survives_nodes"] == 0

    print(f"{resource} of node {gray.node_id(node)}: {manner}", *map(gray.node_id, ends), flush=True)
    with acting(switch, phases_s):
        time.sleep(LIMIT_S * srv.PATIENCE)
        rules()
        yield
    recovered(field)


def shared_defect(resource: str, manner: str, field: Any) -> Iterator[None]:
    """No node does better than another, so none may blame itself, and none is trusted later than after a first fault."""
    recovered(field)
    hosts, seed = [field.host(node) for node in field.nodes], field.rng.random()

    def cut(host: Any, bad: bool) -> None:
        host.drop([other for other in hosts if bad and other is not host], DROPS[manner])
    switches = ([functools.partial(cut, host) for host in hosts] if resource == "link"
                else [node_switch(node, resource, manner, random.Random(seed)) for node in field.nodes])

    def switch(bad: bool) -> None:
        for one in switches:
            one(bad)
    phases_s = (FOREVER_MS / 1000, 0.0)
    if manner == "flapping":
        phases_s = (field.rng.uniform(2.5, 4), field.rng.uniform(2, 4))
    with acting(switch, phases_s):
        gray.check_none_outdone(field.nodes, LIMIT_S)
    yield
    gray.check_none_outdone(field.nodes, LIMIT_S)
    recovered(field, SHARED_RECOVERY_S)


for pair in [*itertools.product(("sync", "read", "thread"), ("slow", "flapping")), ("link", "lossy"), ("link", "flapping")]:
    FAULTS["all_" + "_".join(pair)] = functools.partial(shared_defect, *pair)
for pair in [*itertools.product(("sync", "read", "thread", "link"), MANNERS), ("link", "by_size")]:
    FAULTS["_".join(pair)] = functools.partial(defect, *pair)
