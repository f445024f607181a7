#!/usr/bin/env python3
"""People chat over a cluster of real servers while its nodes and cables fail; after each fault every message
has to be where it belongs.  usage: nemesis.py [--rounds N] [--seed S] [--nodes 5] [--replace] [--keep] [FAULT...]"""
import argparse
import collections
import itertools
import os
import pathlib
import random
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
for room in ("api", "cluster", "fault"):
    sys.path.insert(0, str(HERE.parent / room))
import three  # noqa: E402
from three import srv  # noqa: E402
import check  # noqa: E402
import defects  # noqa: E402, F401 (it registers its faults)
import faults  # noqa: E402
import lasting  # noqa: E402
import load  # noqa: E402
import network  # noqa: E402
import people  # noqa: E402

OPTIONS = {"cluster": {"slotCount": 16, "joinToken": "secret"}, "whitelistOffOfPerson": True, "limits": {"shards": 2},
           "retention": {"on": True, "maxAge": "30d", "scanInterval": "1s"},
           "managerToken": "boss"}      # who asks is on another host
SPREAD_S = 90                       # slots move within this time


def number(node):
    return node.options["cluster"]["nodeId"]


class Field:
    """Where it happens."""

    def __init__(self, seed, count=3):
        self.rng, self.network = random.Random(seed), network.Network(count)
        self.cluster = three.Cluster(OPTIONS, each=[self.place(h) for h in self.network.hosts])
        self.nodes = self.cluster.nodes
        self.numbers = itertools.count(1)
        for node in self.nodes:
            self.preload(node)

    @staticmethod
    def preload(node):
        """node.faults steers its disk and its clock."""
        node.faults = load.Faults(node.root)
        node.environment = node.faults.environment

    @staticmethod
    def place(host):
        return {"host": host.address, "prefix": host.prefix, "token": OPTIONS["managerToken"]}

    def any(self):
        return self.rng.choice(self.nodes)

    def host(self, node):
        return next(h for h in self.network.hosts if h.address == node.host)

    def keep(self):
        for node in self.nodes:
            print("node %d: %s" % (number(node), node.root))
            node.own_root = False

    def write(self, node):
        """The configuration of a node whose host has another address."""
        listed = ["%d@%s:%d" % (number(n), n.host, n.ports["cluster"]) for n in self.nodes]
        own = node.defaults(None)
        own["cluster"].update(nodeId=number(node), initNodes=listed)
        node.options["cluster"].pop("seed", None)
        node.options = srv.merged(node.options, own)
        node.write_config()

    # ---- more and fewer nodes ----------------------------------------------------------------------------
    def newcomer(self):
        """A server that joins when it is started."""
        node = srv.Server(OPTIONS, **self.place(self.network.add()))
        node.options["cluster"].update(nodeId=next(self.numbers),
                                       seed=["%s:%d" % (n.host, n.ports["cluster"]) for n in self.nodes])
        node.write_config()
        self.preload(node)
        return node

    def join(self):
        self.nodes.append(self.newcomer().start(three.READY_S))

    def begin_to_replace(self):
        """One node joins and another is told to leave; `leave` ends it."""
        goes = self.any()
        self.join()
        self.change(goes, "leave")
        return goes

    def settle(self):
        """Waits until the cluster is at rest: every slot has all its replicas, and every node has some."""
        held = {n["id"]: n["replicas"] for n in self.nodes[-1].settle(SPREAD_S)["nodes"]}
        assert all(held.get(number(n)) for n in self.nodes), "a node gets no slots: %r" % held

    def change(self, node, what):
        def check():
            other = self.rng.choice([n for n in self.nodes if n is not node])
            status, body = other.post("/cluster/nodes/%d/%s" % (number(node), what), {})
            assert status == 200, "%s: %r" % (what, body)
        srv.eventually(check, SPREAD_S)

    def leave(self, node):
        """It serves until all that it holds is elsewhere."""
        self.change(node, "leave")
        self.change(node, "remove")
        self.nodes.remove(node)
        node.close()
        host = self.host(node)
        self.network.hosts.remove(host)
        host.close()


def longest_pause(chat, since, until):
    """Seconds in which no message of a group was acknowledged, from the beginning of the fault."""
    found = 0
    for of in (chat.book[group] for group in chat.groups):
        times = [since, *sorted(m.acked for m in of if m.acked > since), until]
        found = max(found, *[b - a for a, b in zip(times, times[1:])])
    return found


def longest_answer(chat):
    """Seconds that a SEND waited which was sent only once: its connection stayed."""
    return max((m.acked - m.first for of in chat.book.values() for m in of if m.tries == 1), default=0)


def play(field, chat, checker, name, replace):
    """One round: the lines of what is wrong.  replace: replicas move to a new node meanwhile."""
    goes = field.begin_to_replace() if replace and name not in faults.CHANGE_MEMBERS else None
    lasts, began = field.rng.choice((0.5, 2, 5, 8)), time.monotonic()
    happens = faults.FAULTS[name](field)
    next(happens)
    time.sleep(lasts)
    before, waits = checker.messages, None
    if name in faults.WHILE_SERVED:             # a look silences the chat and forgets its messages
        waits = longest_pause(chat, began, time.monotonic()), longest_answer(chat)
        if wrong := checker.look():
            return wrong
    for _ in happens:
        pass
    lasting.await_ready(field)
    if goes:
        field.leave(goes)
    time.sleep(1)
    pause, answer = waits or (longest_pause(chat, began, time.monotonic()), longest_answer(chat))
    chat.closed[:] = [process for process in chat.closed if process.poll() is None]
    wrong = checker.look()
    print("%-13s %3.1f s: %4d messages, no answer for %.2f s, none in a group for %.2f s, %d closed, refused %s" % (
        name, lasts, checker.messages - before, answer, pause, len(chat.closed), dict(chat.refused) or "none"), flush=True)
    chat.refused.clear()
    return wrong


def rounds(field, seed, count, chosen, replace):
    """True: nothing was wrong in any round."""
    field.cluster.start()
    chat = people.Chat(field.nodes, seed)
    chat.start()
    checker, closed = check.Checker(chat), collections.Counter()
    try:
        for done in range(count):
            name = field.rng.choice(chosen)
            wrong = play(field, chat, checker, name, replace)
            closed[name] += len(chat.closed)
            chat.closed.clear()
            if wrong:
                print("\n".join(wrong[:40]))
                print("%d passed, 1 failed" % done)
                return False
    finally:
        chat.stop()
    print("%d messages, %d came to a client twice; connections closed by servers that went on: %s" % (
        checker.messages, checker.repeated, dict(+closed) or "none"))
    print("%d passed, 0 failed" % count)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=20)
    given = os.environ.get("SEED", "")  # as in the command that repeats a failure
    parser.add_argument("--seed", type=int, default=int(given) if given.isdecimal() else int.from_bytes(os.urandom(3), "big"))
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--replace", action="store_true", help="a node is replaced during each fault")
    parser.add_argument("--keep", action="store_true", help="leave data and logs where they are")
    parser.add_argument("faults", nargs="*", metavar="FAULT", help="of these: " + " ".join(faults.FAULTS))
    opt = parser.parse_args()
    print("SEED=%d" % opt.seed, flush=True)
    field, fine = Field(opt.seed, opt.nodes), False
    try:
        fine = rounds(field, opt.seed, opt.rounds, opt.faults or list(faults.FAULTS), opt.replace)
    finally:
        if opt.keep or not fine:
            field.keep()
        field.cluster.close()
        field.network.close()
    return 0 if fine else 1


if __name__ == "__main__":
    sys.exit(main())
