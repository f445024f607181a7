"""Refusals, given-up directories and stops, in a cluster with nodes of the previous release."""
import signal

from releases import NEW, Case, command, launch, said, srv

# isort: split
import trimming

TOKEN = "the-join-token-of-this-test"
OPTIONS = {"cluster": {"slotCount": trimming.SLOTS, "joinToken": TOKEN}}
# While a stopping node hands over its slots, a slot without a leader may be the first reason.
REFUSED_FOR_1002 = r"(?s)\n- node 1002 .*\ndo not stop this node: "


def set_token(node: srv.Server, token: str) -> None:
    node.kill()
    node.options["cluster"]["joinToken"] = token
    node.write_config()
    launch(NEW, node)


class Refusals(Case):
    def says(self, node: srv.Server, words: str, *flags: str) -> None:
        srv.eventually(lambda: self.assertIn(words, said(NEW, node, "status", *flags)), 90)

    def test_old_nodes_refuse_stop_and_give_up_a_new_one(self) -> None:
        old = self.old.server
        survivor, other, new = self.cluster(old, old, NEW, options=OPTIONS).nodes
        command(NEW, new, "status", "--wait")
        trimming.write(new, 1)
        set_token(new, "a-join-token-with-a-typo")
        self.says(new, "node 1002 runs, but its link is refused: cluster.joinToken differs")
        self.assertIn("joinToken differs", command(NEW, new, "recover", "1001", "1002", "--yes", code=1))
        set_token(new, TOKEN)

        self.says(new, "this node may be stopped", "--ok-to-stop")
        other.process.send_signal(signal.SIGTERM)
        srv.wait_for(lambda: not other.ready())
        self.assertRegex(said(NEW, new, "status", "--ok-to-stop"), REFUSED_FOR_1002)
        other.process.wait(60)

        new.kill()
        srv.eventually(lambda: command(old, survivor, "recover", "1002", "1003", "--yes"), 60)
        launch(NEW, new)
        self.says(new, "a recovery has given up this directory")
        survivor.kill()
        new.kill()
        for program in old, NEW:    # Either release finds the mark.
            launch(program, new)
            self.says(new, "a recovery has given up this directory")
            new.kill()
