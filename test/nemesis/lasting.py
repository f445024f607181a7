"""Faults that last until the cluster has coped with them, which it must do within 15 s."""
import itertools

import gray
from faults import WHILE_SERVED, fault
from three import READY_S, srv

LIMIT_S = 15
RECOVERY_S = 1000  # one disk or link that keeps relapsing is trusted later each time
LINK_TRUST_S = 120  # after relapses, a link must work for so long before it counts


def recovered(field, within_s=RECOVERY_S):
    srv.eventually(lambda: gray.check_healthy(field.nodes), within_s)


def await_ready(field):
    """After any fault. Only a node whose peers do better gets the time in which its links regain trust."""
    def majority_is_ready():
        return 2 * sum(node.ready() for node in field.cluster.up) > len(field.cluster.up)
    srv.wait_for(majority_is_ready, READY_S, "most nodes to be ready")
    field.cluster.wait(READY_S + LINK_TRUST_S)


def break_links(field, pairs, all_ready=True):
    """Each link loses one direction or both."""
    recovered(field)
    for pair in pairs:
        for sender, receiver in field.rng.sample(list(itertools.permutations(pair)), field.rng.choice((1, 2))):
            field.host(sender).lose(field.host(receiver))

    def rules():
        gray.check_links(field.nodes, pairs)
        ready = gray.ready(field.nodes)
        assert ready == field.nodes if all_ready else ready, [gray.node_id(node) for node in ready]
        gray.check_served(ready)
    srv.eventually(rules, LIMIT_S)
    yield
    rules()
    field.network.heal()
    recovered(field)


@fault
def broken_link(field):
    """One link is down. In half of the rounds, one of its ends leads the cluster."""
    nodes = field.rng.sample(field.nodes, len(field.nodes))
    if field.rng.random() < 0.5:
        controller = gray.status(nodes[0])["controller"]
        nodes.sort(key=lambda node: gray.node_id(node) != controller)
    yield from break_links(field, [nodes[:2]])


@fault
def star(field):
    """Only the links of one node work."""
    yield from break_links(field, list(itertools.combinations(field.rng.sample(field.nodes, len(field.nodes) - 1), 2)))


@fault
def long_tail(field):
    """One node has a single link. With five nodes, its neighbour lacks a link too, so some traffic has no relay."""
    end, neighbour, *rest = field.rng.sample(field.nodes, len(field.nodes))
    pairs = [(end, node) for node in rest] + [(neighbour, node) for node in rest[1:2]]
    yield from break_links(field, pairs, all_ready=len(rest) < 2)


@fault
def lagging_disk(field):
    """Every sync of the node that leads the most slots takes 300 ms."""
    recovered(field)
    node = max(field.nodes, key=gray.leads)
    node.faults.set("log", "sync", delay_ms=300)
    srv.eventually(lambda: gray.check_slow(field.nodes, node), LIMIT_S)
    yield
    gray.check_slow(field.nodes, node)
    gray.check_served(field.nodes)
    node.faults.end()
    srv.wait_for(lambda: gray.leads(node), RECOVERY_S, "the node to lead again")


WHILE_SERVED.update(("broken_link", "star", "lagging_disk"))
