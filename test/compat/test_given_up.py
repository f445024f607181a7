"""Refusals, given-up directories and stops, in a cluster with nodes of 0.8.0."""
import signal
import socket
import subprocess

from releases import NEW, V0_8, Case, command, launch, srv, start

# isort: split
import trimming

TOKEN = "the-join-token-of-this-test"
OPTIONS = {"defaults": "0.7", "cluster": {"slotCount": trimming.SLOTS, "joinToken": TOKEN}}
# While a stopping node hands over its slots, a slot without a leader may be the first reason.
REFUSED_FOR_1002 = r"(?s)\n- node 1002 .*\ndo not stop this node: "


def status(node: srv.Server, *flags: str) -> str:
    return subprocess.run([NEW, "status", *flags, "-c", node.config], text=True, capture_output=True, check=False, timeout=60).stdout


def set_token(node: srv.Server, token: str) -> None:
    node.kill()
    node.options["cluster"]["joinToken"] = token
    node.write_config()
    launch(NEW, node)


class Refusals(Case):
    old = V0_8

    def says(self, node: srv.Server, words: str, *flags: str) -> None:
        srv.eventually(lambda: self.assertIn(words, status(node, *flags)), 90)

    def test_an_old_node_that_still_serves_a_request_has_begun_to_stop(self) -> None:
        _, other, new = self.cluster(self.old.server, self.old.server, NEW, options=OPTIONS).settle().nodes
        self.says(new, "this node may be stopped", "--ok-to-stop")
        with socket.create_connection((other.host, other.ports["http"]), 60) as slow:
            slow.sendall(b"POST /channel HTTP/1.1\r\nHost: node\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n")
            self.assertIn(b" 100 ", slow.recv(1000))
            other.process.send_signal(signal.SIGTERM)
            srv.wait_for(lambda: not other.ready())
            for _ in range(5):
                self.assertRegex(status(new, "--ok-to-stop"), REFUSED_FOR_1002)
        other.process.wait(60)

    def test_old_nodes_refuse_stop_and_give_up_a_new_one(self) -> None:
        old = self.old.server
        survivor, other, new = self.cluster(old, old, NEW, options=OPTIONS).settle().nodes
        trimming.write(new, 1)
        set_token(new, "a-join-token-with-a-typo")
        self.says(new, "node 1002 runs, but its link is refused: cluster.joinToken differs")
        self.assertIn("joinToken differs", command(NEW, new, "recover", "1001", "1002", "--yes", code=1))
        set_token(new, TOKEN)

        self.says(new, "this node may be stopped", "--ok-to-stop")
        other.process.send_signal(signal.SIGTERM)
        srv.wait_for(lambda: not other.ready())
        self.assertRegex(status(new, "--ok-to-stop"), REFUSED_FOR_1002)
        other.process.wait(60)

        new.kill()
        srv.eventually(lambda: command(old, survivor, "recover", "1002", "1003", "--yes"), 60)
        launch(NEW, new)
        self.says(new, "a recovery has given up this directory")
        survivor.kill()
        new.kill()
        launch(old, other)
        start(old, new)     # a rollback ignores the mark, and leaves it
        trimming.await_lengths(new, 1)
        new.kill()
        launch(NEW, new)
        self.says(new, "a recovery has given up this directory")
