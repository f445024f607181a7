"""What happens to the nodes.  Each fault is a generator: it begins, yields while it lasts, and ends what it
began.  `field`: nodes, network and random numbers of the run."""
import errno
import pathlib
import signal
import time

from three import srv

FAULTS = {}
WHILE_SERVED = set()        # every client must have all its messages before the fault ends
CHANGE_MEMBERS = ("damage", "grow", "new_address", "new_addresses")     # by themselves


def fault(f):
    FAULTS[f.__name__] = f
    return f


def stop_in_order(node):
    code = node.stop()
    if code:
        raise AssertionError("a node ended with %d after SIGTERM\n%s" % (code, node.tail()))


@fault
def kill(field):
    """kill -9"""
    node = field.any()
    node.kill()
    yield
    node.launch()


@fault
def damage(field):
    """kill -9, and a part of its log is gone"""
    node = field.any()
    node.kill()
    for path in pathlib.Path(node.options["rootDir"]).rglob("*.seg"):
        with open(path, "r+b") as f:
            size = len(f.read().rstrip(b"\0"))
            f.seek(size // 2)
            f.write(bytes(min(1000, size // 2)))
    yield
    node.launch()
    field.cluster.wait()
    field.settle()                              # a second damage before that would be one too many


@fault
def stop(field):
    """SIGTERM, then started again."""
    node = field.any()
    stop_in_order(node)
    yield
    node.launch()


@fault
def freeze(field):
    """SIGSTOP"""
    node = field.any()
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


@fault
def kill_majority(field):
    """kill -9 of most nodes at once"""
    nodes = field.rng.sample(field.nodes, len(field.nodes) // 2 + 1)
    for node in nodes:
        node.kill()
    yield
    for node in nodes:
        node.launch()


@fault
def kill_all(field):
    """The power fails."""
    for node in field.nodes:
        node.kill()
    yield
    for node in field.rng.sample(field.nodes, len(field.nodes)):
        node.launch()


@fault
def stop_all(field):
    """SIGTERM to all at once"""
    for node in field.nodes:
        node.process.terminate()
    yield
    for node in field.nodes:
        stop_in_order(node)
        node.launch()


@fault
def rolling(field):
    """Every node is restarted in order, the next one when the last one serves."""
    yield
    for node in field.nodes:
        stop_in_order(node)
        node.launch()
        field.cluster.wait()


@fault
def slow_disk(field):
    """Every sync of one node's log takes a second."""
    node = field.any()
    node.faults.set("log", "sync", delay_ms=1000)
    yield
    node.faults.end()


@fault
def full_disk(field):
    """One node can write nothing."""
    node = field.any()
    for area in node.faults.AREAS:
        for operation in ("write", "allocate"):
            node.faults.set(area, operation, errno.ENOSPC)
    yield
    node.faults.end()


@fault
def clock_step(field):
    """The clock of one node jumps by an hour, and back."""
    node = field.any()
    node.faults.step_clock(field.rng.choice((-3600, 3600)))
    yield
    node.faults.step_clock(0)


def await_clock_problems(field, wanted):
    def check():
        for node in field.nodes:
            reasons = node.call("GET", "/cluster/health")[1]["reasons"]
            assert [(r["key"], r["node"]) for r in reasons if "clock" in r["key"]] == wanted, reasons
    srv.eventually(check, 30)


@fault
def wrong_clock(field):
    """The clock of one node is months off, perhaps from its start.  Every node's verdict names it, and
    retention takes no message."""
    node = field.any()
    node.faults.step_clock(86400 * field.rng.choice((-60, 365)))
    if field.rng.random() < 0.5:
        node.kill()
        node.launch()
        field.cluster.wait()
    await_clock_problems(field, [("clock_offset", node.options["cluster"]["nodeId"])])
    yield
    node.faults.step_clock(0)
    await_clock_problems(field, [])


def move(field, nodes):
    for node in nodes:
        stop_in_order(node)
        host = field.host(node)
        host.move(field.network.number())
        node.host = host.address
    yield
    for node in nodes:
        field.write(node)
        node.launch()


@fault
def new_address(field):
    """One node comes back at another address; the others are not told."""
    yield from move(field, [field.any()])


@fault
def new_addresses(field):
    """All nodes do, with a new list."""
    yield from move(field, field.nodes)


@fault
def grow(field):
    """Two nodes join; then two of all leave."""
    for _ in range(2):
        field.join()
    yield
    field.settle()
    for node in field.rng.sample(field.nodes, 2):
        field.leave(node)


def both_ways(a, b):
    a.lose(b)
    b.lose(a)


@fault
def cut_off(field):
    """One node loses all others."""
    one, *others = field.network.shuffled(field.rng)
    for other in others:
        both_ways(one, other)
    yield
    field.network.heal()


@fault
def mute(field):
    """One node hears the others, which do not hear it."""
    one, *others = field.network.shuffled(field.rng)
    for other in others:
        one.lose(other)
    yield
    field.network.heal()


@fault
def deaf(field):
    """The others hear a node that does not hear them."""
    one, *others = field.network.shuffled(field.rng)
    for other in others:
        other.lose(one)
    yield
    field.network.heal()


@fault
def bridge(field):
    """Two nodes lose each other; both have the third."""
    a, b, *_ = field.network.shuffled(field.rng)
    both_ways(a, b)
    yield
    field.network.heal()


@fault
def flapping(field):
    """A node is cut off and back, again and again."""
    one, *others = field.network.shuffled(field.rng)
    for _ in range(4):
        for other in others:
            both_ways(one, other)
        time.sleep(field.rng.random() * 4)
        field.network.heal()
        time.sleep(field.rng.random() * 2)
    yield


@fault
def crawl(field):
    """What one node sends to the others leaves at 400 kbit/s."""
    one, *others = field.network.shuffled(field.rng)
    one.crawl(others)
    yield
    field.network.heal()
