"""Release 0.4.0 does not know enforced sends.  As a leader it checks them all the same, and it refuses a remote node's."""
import sys

from releases import NEW, NUMBERED, Case, run

# isort: split
import enforced_sends

REMOTE = """
import sys, wkim.sync
with wkim.sync.RemoteNode(sys.argv[1]) as node:
    for uid in "abcdef":
        sent = node.send_many([wkim.Outgoing("zoe", "hi", uid)] * 300, enforce=True)
        print(sent[0] if isinstance(sent[0], wkim.Error) else [s.message_seq for s in sent] == list(range(1, 301)))
"""


class Enforce(Case):
    old = NUMBERED[3]

    def test_a_mixed_cluster_checks_enforced_sends_and_keeps_their_order(self):
        options = {"cluster": {"slotCount": 6}, "clients": {"systemContent": True}}
        new, old, _ = self.cluster(NEW, self.old.server, self.old.server, options=options).settle().nodes
        enforced_sends.check_people(self, new)
        environment = self.python_environment()
        self.assertEqual(run(sys.executable, "-c", REMOTE, old.base, env=environment).count("enforce"), 6)
        self.assertEqual(run(sys.executable, "-c", REMOTE, new.base, env=environment).split(), ["True"] * 6)
