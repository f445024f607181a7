"""The machines of the random operator, and the single steps from which its procedures are made.

Each machine has a network and a disk (a tmpfs) of its own. An Installation is a Field, so the
faults of faults.py apply to it.
"""
import concurrent.futures
import http.client
import itertools
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable

import network
from nemesis import Field
from three import srv

TOKEN = "boss"
OPTIONS = {"managerToken": TOKEN, "cluster": {"joinToken": "secret"}, "logger": {"level": "info"},
           "storage": {"segmentSize": "1MiB", "memtableSize": "1MiB", "logSize": "1MiB", "cacheSize": "1MiB"}}
PATIENCE_S, POLL_S = 150, 0.5
DISK_BYTES = 1 << 30
WAYS = ("initNodes", "seed", "discovery")  # the keys by which a node finds the others


class Violation(Exception):
    """The product has broken a rule. The text begins with the rule's name."""


class Node(srv.Server):
    def __init__(self, host, folder: pathlib.Path, number: int | None, program: str, slots: int):
        folder.mkdir()
        super().__init__(srv.merged(OPTIONS, {"cluster": {"slotCount": slots}}), root=folder, **Field.place(host))
        self.id, self.program = number, program  # without cluster.nodeId, the id that it last reported
        self.address = f"{self.host}:{self.ports['cluster']}"
        self.disk = folder / "data"
        self.data = self.disk / "data"
        self.disk.mkdir()
        network.run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "none", str(self.disk))
        self.configure(nodeId=number, serverAddr=self.address)
        Field.preload(self)

    def __repr__(self):
        return f"node {self.id}" if self.id else self.root.name

    def configure(self, **keys):
        """Sets keys of `cluster`. None removes one."""
        self.options["cluster"] = {key: value for key, value in {**self.options["cluster"], **keys}.items() if value}
        self.write_config()

    def find_others_by(self, **keys):
        self.configure(**{**dict.fromkeys(WAYS), **keys})

    def launch(self, *flags):
        self.flags = flags
        super().launch()

    def ask(self, path, body=None, timeout=10, port="http"):
        """The status and the document. The status is 0 if the node does not answer."""
        try:
            status, answer = self.call("GET" if body is None else "POST", path, body, timeout=timeout, port=port)
        except (OSError, http.client.HTTPException):
            return 0, {}
        return status, answer if isinstance(answer, dict) else {}

    def view(self) -> dict:
        status, view = self.ask("/cluster/status")
        if status == 200 and view["slots"] and any(n["id"] == view["node"] for n in view["nodes"]):
            self.id = view["node"]
        return view if status == 200 else {}

    def is_ready(self) -> bool:
        return self.ask("/readyz", timeout=3)[0] == 200

    def run(self, *words, program: str = "") -> subprocess.CompletedProcess:
        """A command of wkim-server on this machine."""
        return subprocess.run([*self.prefix, program or self.program, *map(str, words), "-c", self.config], text=True,
                              check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=2 * PATIENCE_S)

    def resize_disk(self, size: int):
        network.run("mount", "-o", f"remount,size={size}", str(self.disk))

    def move_data_aside(self):
        if self.data.exists():
            self.data.rename(tempfile.mkdtemp(prefix="data.old", dir=self.disk))

    def lose_disk(self):
        for path in self.disk.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()


def new_authority(folder: pathlib.Path) -> dict[str, str]:
    """The keys of cluster.tls for a certificate that signs itself."""
    own = pathlib.Path(tempfile.mkdtemp(prefix="authority", dir=folder))
    cert, key = str(own / "cert.pem"), str(own / "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={own.name}", "-keyout", key, "-out", cert],
                   check=True, capture_output=True)
    return {"caFile": cert, "certFile": cert, "keyFile": key}


def each(work: Callable, items: Iterable) -> list:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(work, items))


class Installation(Field):
    def __init__(self, seed: int, folder: pathlib.Path, program: str):
        self.rng, self.network, self.folder, self.program = random.Random(seed), network.Network(0), folder, program
        self.slots = self.rng.choice((1, 2, 2, 3))
        self.nodes: list[Node] = []     # those that should run
        self.machines: list[Node] = []  # all that have ever run
        self.numbers, self.began = itertools.count(1), time.monotonic()
        self.way = "initNodes"          # how new nodes find the cluster: one of WAYS, or "--join" beside seeds
        self.tls = new_authority(folder) if seed % 3 == 0 else None

    def say(self, text: str):
        print(f"{time.monotonic() - self.began:6.1f} {text}", flush=True)

    def machine(self, with_id: bool = True) -> Node:
        number = next(self.numbers)
        node = Node(self.network.add(), self.folder / f"machine{number}", number if with_id else None, self.program, self.slots)
        node.configure(tls=self.tls)
        self.machines.append(node)
        self.nodes.append(node)
        return node

    def others(self, *nodes: Node) -> list[Node]:
        return [node for node in self.nodes if node not in nodes]

    def some(self) -> list[Node]:
        """One node, several or all."""
        count = len(self.nodes)
        return self.rng.sample(self.nodes, min(count, self.rng.choice((1, 1, 2, max(1, count - 1), count))))

    def until(self, condition: Callable, what: str, seconds: float = PATIENCE_S):
        """The first true result of `condition`. Without one in time, the procedure is stuck."""
        if result := self.within(seconds, condition):
            return result
        raise Violation(f"stuck: waited {seconds:g} s for {what}")

    def within(self, seconds: float, condition: Callable):
        """The first true result of `condition`, or its last one. Time counts less on an overloaded machine."""
        left, last = seconds * srv.PATIENCE, time.monotonic()
        while not (result := condition()):
            slowness = max(1.0, os.getloadavg()[0] / (4 * (os.cpu_count() or 1)))
            left, last = left - (time.monotonic() - last) / slowness, time.monotonic()
            if left <= 0:
                break
            self.check_processes()
            time.sleep(POLL_S * min(slowness, 3))
        return result

    def check_processes(self):
        for node in self.nodes:
            if node.process and not node.alive() and (problem := node.problem()):
                raise Violation(f"crash: {node}: {problem}")

    def view(self) -> dict:
        """The cluster as a node that runs sees it."""
        return self.until(lambda: next((view for n in self.nodes if n.alive() and (view := n.view())), None), "a status")

    def per_slot(self) -> int:
        return self.view()["replication"]["per_slot"]

    def must(self, node: Node, *words, codes=(0,)) -> str:
        """Runs a command, and repeats it while the cluster refuses."""
        said = []

        def done():
            result = node.run(*words)
            said[:] = [result.stdout]
            return result.returncode in codes or time.sleep(1.5)
        self.say(f"  {node}: wkim-server {' '.join(map(str, words))}")
        if not self.within(PATIENCE_S, done):
            raise Violation(f"stuck: `{words[0]}` keeps failing on {node}: {said[0][-600:]}")
        return said[0]

    def stop(self, *nodes: Node):
        running = [node for node in nodes if node.alive()]
        for node, code in zip(running, each(Node.stop, running), strict=True):
            if code:
                raise Violation(f"crash: {node} ended with {code} after SIGTERM")

    def list_all(self):
        """Writes the same cluster.initNodes on every node, as `init` does."""
        for node in self.nodes:
            node.configure(nodeId=node.id)
            node.find_others_by(initNodes=[f"{other.id}@{other.address}" for other in self.nodes])

    def join(self, node: Node, members: list[Node]):
        """Starts an empty node so that it joins these."""
        addresses = [member.address for member in members]
        way = self.way if self.way != "initNodes" else self.rng.choice(("--join", "seed"))
        self.say(f"  {node} joins by {way}")
        node.find_others_by(**({"discovery": {"dns": addresses}} if way == "discovery" else {"seed": addresses}))
        node.launch(*(["--join", self.rng.choice(addresses)] if way == "--join" else []))

    def retire(self, node: Node):
        self.stop(node)
        self.nodes.remove(node)
        for other in self.nodes:
            keys, remaining = other.options["cluster"], [each.address for each in self.others(other)]
            if remaining and node.address in keys.get("seed", []):
                other.find_others_by(seed=remaining)
            elif remaining and node.address in keys.get("discovery", {}).get("dns", []):
                other.find_others_by(discovery={"dns": remaining})

    def close(self):
        for node in self.machines:
            if node.alive():
                node.kill()
        self.network.close()
