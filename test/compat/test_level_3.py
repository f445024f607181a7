"""What 0.3.0 introduced survives a rollback and the upgrade: conversation settings, push registrations, cluster backups."""
import shutil
import subprocess

from releases import LEVEL, NEW, V0_3, Case, command, launch, srv, start, status, three

# isort: split
import pushed
from updates import User

UIDS = [f"user{i}" for i in range(12)]  # some in every slot
FIELDS = ("mute_until", "pinned", "extra", "deleted_to_seq", "read_seq", "unread")


class Level3(Case):
    old = V0_3

    def write(self, server, stage):
        """Changes each user's settings and adds a device.  One token moves on to the next user."""
        ann = User(server, "ann")
        ann.ok("/channel", subscribers=["ann", *UIDS])
        for _ in range(3):
            pushed.say(ann)
        for uid in UIDS:
            ann.ok("/conversations/settings", uid=uid, mute_until=-(stage % 2), pinned=stage % 2 == 0, extra=f"{uid}{stage}")
            ann.ok("/conversations/clear", uid=uid, message_seq=3 * stage - 2)
            ann.ok("/conversations/read", uid=uid, message_seq=3 * stage - 1)
            pushed.register(server, uid, f"phone{stage}")
        pushed.register(server, UIDS[stage], "shared", token="handed-on")

    def verify(self, server, stage):
        for uid in UIDS:
            user, muted = User(server, uid), stage % 2
            [shown] = user.ok("/conversation/list", uid=uid)["conversations"]
            self.assertEqual([shown[name] for name in FIELDS],
                             [-muted, not muted, f"{uid}{stage}", 3 * stage - 2, 3 * stage - 1, 1])
            totals = user.ok("/conversations/unread", uid=uid)
            self.assertEqual((totals["total"], totals["muted"]), (1 - muted, muted))
            tokens = {f"phone{i}": f"{uid}-phone{i}" for i in range(1, stage + 1)}
            self.assertEqual({name: device["token"] for name, device in pushed.devices(server, uid).items()},
                             tokens | ({"shared": "handed-on"} if uid == UIDS[stage] else {}))

    def step(self, server, stage):
        """What the stage before wrote is there, and can be changed."""
        if stage > 1:
            srv.eventually(lambda: self.verify(server, stage - 1))
        self.write(server, stage)
        srv.eventually(lambda: self.verify(server, stage))

    def test_a_single_node_through_rollback_and_upgrade(self):
        node = self.node()
        for stage, program in enumerate((self.old.server, NEW, self.old.server, NEW), 1):
            self.step(start(program, node), stage)
            if stage == 2:
                node.kill()
        command(NEW, node, "upgrade")
        self.step(node, 5)

    def test_an_apns_token_replaces_the_spellings_that_were_stored(self):
        node, token = start(self.old.server, self.node()), bytes(range(160, 192))
        mixed = token.hex().replace("a", "A")
        for uid, spelling in ("ann", token.hex().upper()), ("bob", f"<{token.hex(' ', 4)}>"), ("eve", token.hex().upper()), ("cy", mixed):
            pushed.register(node, uid, "old", provider="apns", token=spelling)
        pushed.register(start(NEW, node), "bob", "older", provider="apns", token=token.hex().upper())
        srv.eventually(lambda: self.assertEqual(pushed.devices(node, "eve"), {}))
        command(NEW, node, "upgrade")
        pushed.register(node, "bob", "new", provider="apns", token=mixed)
        srv.eventually(lambda: self.assertEqual([(d["uid"], d["device_id"], d["token"]) for uid in ("ann", "bob", "cy")
                                                 for d in pushed.devices(node, uid).values()], [("bob", "new", token.hex())]))

    def test_either_release_backs_up_a_mixed_cluster_and_either_restores_it(self):
        old = self.old.server
        cluster = three.Cluster(self.old.options, count=4)
        self.addCleanup(self.end, cluster)
        for node in cluster.nodes:
            launch(old, node)
        cluster.wait()
        self.step(cluster.settle(), 1)
        for node in cluster.nodes[2:]:
            start(NEW, node)
        for program in (old, NEW):
            for node in cluster.nodes:
                srv.eventually(lambda program=program, node=node: command(program, node, "status"), 120)
        self.step(cluster.settle(), 2)

        self.assertTrue(all(node["replicas"] < 6 for node in status(cluster)["nodes"]), "a node needs no peer")
        for writer, reader, node in ((old, NEW, cluster.nodes[0]), (NEW, old, cluster.nodes[3])):
            self.assertIn("6 of 6 slots", command(writer, node, "backup", "whole"))
            folder, restored = node.root / "data/backups/whole", self.node()
            command(reader, restored, "check-backup", folder)
            command(reader, restored, "restore", folder)
            self.assertEqual(status(start(reader, restored))["level"], self.old.level)
            self.step(restored, 3)

            stream = subprocess.check_output([writer, "backup", "-", "--config", node.config], timeout=600)
            restored.stop()
            shutil.rmtree(restored.root / "data")
            subprocess.run([reader, "restore", "-", "--config", restored.config], input=stream, timeout=600, check=True)
            self.assertEqual(status(start(NEW, restored))["level"], self.old.level)
            self.assertIn(f"feature level {LEVEL}", command(NEW, restored, "upgrade"))
            self.step(restored, 3)
