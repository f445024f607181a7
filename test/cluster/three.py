"""Three servers that found one cluster.  Where a test of test/api has a Server it may have a Cluster: each
call and each client goes to the next node."""
import contextlib
import itertools
import os
import pathlib
import sys
import time
import zlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test" / "api"))      # behind: names of this folder count
os.environ.setdefault("WKIM_TEST_PORTS", "26000-26999")
import server as srv  # noqa: E402

FIRST_ID, READY_S = 1001, 60
JOIN_TOKEN = "the-join-token-of-the-rig"


def findings(reasons):
    """A verdict's reasons, without the notices of the doors that the rig opens."""
    return [r for r in reasons if r["key"] != "door_open" or r["subject"] not in srv.RIG]


class Cluster:
    def __init__(self, options=None, count=3, each=None, join_token=True, **more):
        """`each`: what a Server is given, one dict a node. Without `join_token`, a new cluster needs a dialect."""
        options = srv.merged({"cluster": {"joinToken": JOIN_TOKEN}} if join_token else {}, options or {})
        self.nodes = [srv.Server(options, **more, **one) for one in each or [{}] * count]
        self.options, self.lost = self.nodes[0].options, []
        self.begin_anew()
        self.write_config()

    def listed(self):
        """cluster.initNodes"""
        return ["%d@%s:%d" % (FIRST_ID + i, n.host, n.ports["cluster"]) for i, n in enumerate(self.nodes)]

    def write_config(self):
        """What stands in `options` holds for all nodes, but for what each has alone."""
        listed = self.listed()
        for i, node in enumerate(self.nodes):
            own = {k: v for k, v in node.defaults(None).items() if k not in ("cluster", "disableEncryption")}
            node.options = srv.merged(srv.merged(self.options, own), {"cluster": {
                "nodeId": FIRST_ID + i, "addr": "tcp://%s:%d" % (node.host, node.ports["cluster"]), "initNodes": listed}})
            node.write_config()

    def start(self):
        for node in self.nodes:
            node.launch()
        self.wait()
        return self

    def wait(self, seconds=READY_S):
        """Until all nodes whose process runs serve."""
        end = time.monotonic() + seconds * srv.PATIENCE
        for node in self.nodes:
            while node.alive() and not node.ready():
                if time.monotonic() > end:
                    raise RuntimeError("a node is not ready\n" + self.tail())
                time.sleep(0.05)

    @property
    def up(self):
        return [n for n in self.nodes if n.alive()]

    def settle(self, seconds=120):
        """Waits until the cluster is at rest (Server.settle), for which every member must run."""
        next(node for node in self.up if node.launched == srv.PROGRAM).settle(seconds)     # not one of the previous release
        return self

    @contextlib.contextmanager
    def hold(self, work):
        """Server.hold on all nodes."""
        with contextlib.ExitStack() as holds:
            for node in self.nodes:
                holds.enter_context(node.hold(work))
            yield

    def leader_of(self, name):
        """The node that leads the slot of a group or uid.  During a change of leader, it waits for the next one."""
        def leader():
            slots = self.call("GET", "/cluster/status")[1]["slots"]
            return slots[zlib.crc32(name.encode()) % len(slots)]["leader"]
        return self.nodes[srv.wait_for(leader, 60, f"a leader for {name}") - FIRST_ID]

    def lose(self, node):
        """kill -9, and nobody asks it any more."""
        self.lost.append(node)
        node.kill()
        self.begin_anew()

    # ---- as a Server: the next node -----------------------------------------------------------------
    def begin_anew(self):
        self.turn = itertools.cycle([n for n in self.nodes if n not in self.lost])

    @property
    def ports(self):
        return next(self.turn).ports

    @property
    def tcp(self):
        return next(self.turn).tcp

    @property
    def base(self):
        return self.nodes[0].base

    @property
    def token(self):
        return self.nodes[0].token

    def post(self, path, body, timeout=20):
        return self.call("POST", path, body, timeout=timeout)

    def call(self, *args, **more):
        return next(self.turn).call(*args, **more)

    def alive(self):
        return len(self.up) == len(self.nodes) - len(self.lost)

    def tail(self, lines=30):
        return "\n".join("==== node %d\n%s" % (FIRST_ID + i, n.tail(lines)) for i, n in enumerate(self.nodes))

    def close(self):
        problems = [str(n.options["cluster"]["nodeId"]) + ": " + p for n in self.nodes if (p := n.problem())]
        for node in self.nodes:
            try:
                node.close()
            except AssertionError:
                pass                            # told above
        if problems:
            raise AssertionError("\n".join(problems))


class Running(srv.Running):
    """Mix-in: `serve` gives a cluster, which ends with the test."""

    def serve(self, options=None, start=True, **more):
        cluster = Cluster(options, **more)
        self.addCleanup(self.end, cluster)
        return cluster.start() if start else cluster

    def serve_without_token(self, options=None, **more):
        """A cluster whose nodes trust each other's addresses, which only a dialect allows a new one."""
        return self.serve({"compat": ["wukongim2"], **(options or {})}, join_token=False, **more)
