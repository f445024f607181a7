"""A node that refuses is running, a directory that was given up stays so, and a node that is stopping counts as gone."""
import signal
import socket
import subprocess
import unittest

import three
import trimming
from failures import command, configure
from three import srv

OPTIONS = {"cluster": {"slotCount": trimming.SLOTS, "joinToken": "the-join-token-of-this-test"}}
WRONG_TOKEN = {"joinToken": "a-join-token-with-a-typo"}
NO_TLS = {"tls": {"caFile": "", "certFile": "", "keyFile": ""}}
GIVING_UP = "wkim-server (recover|discard|proceed)|empty data directory"


def own_authority(node: srv.Server) -> dict:
    """The keys for a certificate that signs itself."""
    cert, key = str(node.root / "link.pem"), str(node.root / "link.key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={node.ports['cluster']}",
                    "-keyout", key, "-out", cert], check=True, capture_output=True)
    return {"tls": {"caFile": cert, "certFile": cert, "keyFile": key}}


def restart(node: srv.Server, cluster: dict) -> None:
    if node.alive():
        node.kill()
    configure(node, {"cluster": cluster})
    node.launch()
    srv.wait_for(lambda: command(node, "status").returncode != 2, 60)


class Refusals(three.Running, unittest.TestCase):
    def says(self, node: srv.Server, words: str) -> str:
        def check() -> str:
            self.assertRegex(said := command(node, "status").stdout, words)
            return said
        return srv.eventually(check, 90)

    def refuses(self, node: srv.Server, line: str, words: str) -> None:
        done = command(node, *line.split())
        self.assertRegex(done.stdout, words)
        self.assertEqual(done.returncode, 1, done.stdout)

    def gives_up_nothing(self, sound: srv.Server, odd: srv.Server, words: str) -> None:
        """`odd` is node 1003 and has just started."""
        self.refuses(odd, "recover 1001 1002 --yes", "node 1001 runs.*" + words)
        self.assertNotRegex(self.says(odd, "node 1002 runs.*" + words), GIVING_UP)
        self.assertNotRegex(self.says(sound, "node 1003 runs.*" + words), GIVING_UP)

    def test_a_wrong_token_or_certificate_gives_up_no_node(self) -> None:
        cluster = self.serve(OPTIONS, start=False)
        first, _, odd = cluster.nodes
        right = {**OPTIONS["cluster"], **own_authority(first)}
        for node in cluster.nodes:
            configure(node, {"cluster": {"tls": right["tls"]}})
        trimming.write(cluster.start().settle().nodes[0], 1)
        for mistake, words in (WRONG_TOKEN, "joinToken differs"), (own_authority(odd), "certificate"), (NO_TLS, "cluster.tls differs"):
            with self.subTest(words):
                restart(odd, {**right, **mistake})
                self.gives_up_nothing(first, odd, words)
                srv.eventually(lambda: self.refuses(first, "discard 1003", "node 1003 runs"), 60)
                restart(odd, right)
                self.says(odd, "verdict: healthy")

    def test_a_refusal_outlasts_a_restart_but_not_a_loss(self) -> None:
        *others, odd = self.serve(OPTIONS).settle().nodes
        restart(odd, WRONG_TOKEN)
        self.gives_up_nothing(others[0], odd, "joinToken differs")
        for node in others:
            node.kill()
        self.refuses(odd, "recover 1001 1002 --yes", "or did a moment ago")
        self.says(odd, "run `wkim-server recover 1001 1002`")

    def test_a_node_that_cannot_be_dialled_is_known_by_its_own_dials(self) -> None:
        first, second, odd = self.serve(OPTIONS).settle().nodes
        second.kill()
        restart(odd, {**WRONG_TOKEN, "addr": f"tcp://{odd.host}:{srv.free_ports(1)[0]}"})
        self.assertNotRegex(self.says(first, "node 1003 runs.*joinToken differs"), GIVING_UP)
        self.refuses(first, "recover 1002 1003 --yes", "node 1003 runs")

        first.kill()
        (first.root / "data" / "data").rename(first.root / "aside")
        restart(first, {})
        self.says(first, "refuses this node: cluster.joinToken differs")
        self.refuses(first, "proceed --yes", "joinToken differs")
        odd.kill()
        first.kill()
        second.launch()
        restart(first, own_authority(first))
        self.says(first, "refuses this node: cluster.tls differs")
        self.refuses(first, "proceed --yes", "cluster.tls differs")

    def test_a_directory_that_was_given_up_stays_so(self) -> None:
        survivor, told, untold = self.serve(OPTIONS).settle().nodes
        trimming.write(survivor, 1)
        told.kill()
        untold.kill()
        srv.eventually(lambda: self.assertEqual(command(survivor, "recover", "1002", "1003", "--yes").returncode, 0), 60)
        self.assertIn("verdict: degraded", self.says(survivor, "only 1 of 3 replicas"))
        told.launch()
        self.says(told, "a recovery has given up this directory")
        survivor.kill()
        restart(told, {})
        untold.launch()
        self.says(told, "a recovery has given up this directory")
        self.says(untold, "node 1002 runs.*a recovery has continued the cluster without node 1002")
        self.refuses(untold, "recover 1001 1002 --yes", "a recovery has continued")
        self.says(untold, "by a recovery that this node has missed, so this node refuses requests")
        self.refuses(untold, "proceed --yes", "a recovery has continued")
        self.refuses(told, "recover 1001 1003 --yes", "its data is outdated")
        for node in told, untold:
            self.assertFalse(node.ready())
            self.assertNotEqual(node.post("/message/send", {"from_uid": "ann", "channel_id": "g", "channel_type": 2,
                                                            "payload": "aGk=", "wait": 1})[0], 200)
        told.stop()
        command(told, "export", "--out", str(told.root / "bundle"))
        self.assertTrue((told.root / "bundle" / "manifest.json").exists())
        restart(untold, {})     # with nobody to tell it again
        self.says(untold, "node 1002 has been given up by a recovery that this node has missed")
        self.refuses(untold, "proceed --yes", "a recovery has continued")
        self.refuses(untold, "recover 1001 1002 --yes", "a recovery has continued")
        self.assertNotRegex(command(untold, "status").stdout, "wkim-server recover")
        hearsay = untold.root / "data" / "data" / "MISSED_RECOVERY"
        saved = hearsay.read_bytes()

        (survivor.root / "data" / "data" / hearsay.name).write_bytes(saved)     # as if it had heard that before the news
        survivor.launch()
        self.says(untold, "a recovery has given up this directory")
        srv.wait_for(lambda: survivor.ready() and not hearsay.exists(), 60)
        self.assertFalse((survivor.root / "data" / "data" / hearsay.name).exists())
        for node in told, untold:
            node.kill()
            (node.root / "data" / "data").rename(node.root / "aside")
            (node.root / "data" / "data").mkdir()
            (node.root / "aside" / "GIVEN_UP").rename(node.root / "data" / "data" / "GIVEN_UP")     # it is not for new data
            node.launch()
        self.says(survivor, "verdict: healthy")
        trimming.await_lengths(told, 1)

    def test_no_node_may_stop_while_another_is_stopping_or_frozen(self) -> None:
        receiver = self.enterContext(socket.create_server(("127.0.0.1", 0)))    # its silence prolongs a stop
        hook = {"webhook": {"httpAddr": f"http://127.0.0.1:{receiver.getsockname()[1]}/"}}
        first, second, third = self.serve(srv.merged(OPTIONS, hook)).settle().nodes

        def await_permission() -> None:
            srv.wait_for(lambda: command(second, "status", "--ok-to-stop").returncode == 0, 90)
        trimming.write(first, 1)
        await_permission()
        first.process.send_signal(signal.SIGTERM)
        srv.wait_for(lambda: not first.ready())
        # A slot that is changing its leader may be the first reason, so the node is sought among all problems.
        self.refuses(second, "status --ok-to-stop", r"(?s)\n- node 1001 (is stopping|does not answer).*\ndo not stop this node: ")
        first.process.wait(60)
        first.launch()
        await_permission()
        with third.paused():
            self.refuses(second, "status --ok-to-stop", r"(?s)\n- [^\n]*node 1003.*\ndo not stop this node: ")
