"""Resident memory per idle connection and per replica. These figures do not depend on the machine's load."""
import os
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "cluster"))
import three  # noqa: E402
from three import srv  # noqa: E402

WKLOAD = Path(srv.PROGRAM).with_name("wkload")
CONNECTIONS = int(os.environ.get("CONNECTIONS", 5000))


def per_connection(nodes, transport):
    """Growth of all nodes together, from a tenth of the connections to all, so that one-time costs stay out."""
    clients, sizes, expected = [], [], 0
    addresses = [word for node in nodes for word in ("--" + transport, f"127.0.0.1:{node.ports[transport]}")]

    def logged_in():
        assert sum(node.call("GET", "/varz")[1]["connections"] for node in nodes) == expected

    try:
        for count in (CONNECTIONS // 10, CONNECTIONS - CONNECTIONS // 10):
            clients.append(subprocess.Popen([WKLOAD, "idle", *addresses, "--connections", str(count), "--duration", "600",
                                             "--login-limit", "300", "--quiet"]))
            expected += count
            srv.eventually(logged_in, 300)
            sizes.append(sum(node.memory() for node in nodes))
    finally:
        for client in clients:
            client.kill()
            client.wait()
    return (sizes[1] - sizes[0]) / count / 1024


def with_slots(count):
    with closing(srv.Server({"cluster": {"slotCount": count}})) as server:
        return server.start().memory()


def main():
    with tempfile.TemporaryDirectory() as folder:
        for transport in ("tcp", "ws", "wss"):
            with closing(srv.Server({"disableEncryption": False}, wss=srv.certificate(Path(folder)))) as server:
                print(f"one node, {transport}: {per_connection([server.start()], transport):.1f} KiB per connection", flush=True)
    with closing(three.Cluster({"disableEncryption": False})) as cluster:
        print(f"three nodes, tcp: {per_connection(cluster.start().nodes, 'tcp'):.1f} KiB per connection", flush=True)
    print(f"an empty slot with its replica: {(with_slots(1024) - with_slots(64)) / (1024 - 64) / 1024:.1f} KiB")


if __name__ == "__main__":
    srv.SHARDS = 0
    main()
