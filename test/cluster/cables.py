"""A forwarder in front of every cluster port, so that a test can break single links without root."""
import contextlib
import socket
import threading
import time
from collections.abc import Iterator

from three import srv


class Cables:
    """Create it before the nodes start. Each node gets a loopback address of its own, from which it dials."""

    def __init__(self, nodes):
        self.hosts = {node: f"127.0.0.{11 + i}" for i, node in enumerate(nodes)}
        self.lost = set()  # (from, to)
        self.callers: set[socket.socket] = set()
        self.resets = False
        self.delay_s = 0.0  # the least time that bytes take in each direction
        self.withheld = b""  # a connection waits in front of these bytes
        self.listeners = {node: socket.create_server((host, 0)) for node, host in self.hosts.items()}
        fronts = {node: f"{self.hosts[node]}:{s.getsockname()[1]}" for node, s in self.listeners.items()}
        listed = [f"{node.options['cluster']['nodeId']}@{fronts[node]}" for node in nodes]
        for node in nodes:
            node.options = srv.merged(node.options, {"cluster": {
                "addr": f"tcp://{self.hosts[node]}:{node.ports['cluster']}", "serverAddr": fronts[node], "initNodes": listed}})
            node.write_config()
            threading.Thread(target=self.accept, args=(node,), daemon=True).start()

    def lose(self, sender, receiver):
        """What one node sends to the other vanishes."""
        self.lost.add((self.hosts[sender], self.hosts[receiver]))

    def cut(self, a, b):
        self.lose(a, b)
        self.lose(b, a)

    def heal(self):
        self.lost.clear()

    @contextlib.contextmanager
    def resetting(self) -> Iterator[None]:
        """Ends every connection, and each new one at once."""
        self.resets = True
        while self.callers:
            with contextlib.suppress(OSError):
                self.callers.pop().shutdown(socket.SHUT_RDWR)
        try:
            yield
        finally:
            self.resets = False

    def close(self):
        self.withheld = b""
        for listener in self.listeners.values():
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def accept(self, node):
        with contextlib.suppress(OSError):
            while True:
                caller, (source, _) = self.listeners[node].accept()
                threading.Thread(target=self.connect, args=(caller, source, node), daemon=True).start()

    def connect(self, caller, source, node):
        host = self.hosts[node]
        if self.resets:
            caller.close()
            return
        self.callers.add(caller)
        with caller, contextlib.suppress(OSError), \
                socket.create_connection((host, node.ports["cluster"]), source_address=(source, 0)) as callee:
            back = threading.Thread(target=self.copy, args=(callee, caller, (host, source)), daemon=True)
            back.start()
            self.copy(caller, callee, (source, host))
            back.join()

    def copy(self, source, target, direction):
        """After a loss the stream has a gap, so nothing more of it may arrive, not even its end."""
        whole = True
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                if self.delay_s:
                    time.sleep(self.delay_s)
                while self.withheld and self.withheld in data:
                    time.sleep(0.05)
                whole = whole and direction not in self.lost
                if whole:
                    target.sendall(data)
        if whole and direction not in self.lost:
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)
