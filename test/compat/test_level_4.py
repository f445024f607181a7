"""What 0.4.0 introduced survives a rollback and the upgrade: profiles, blocks, groups, reports, backups with --dedup."""
import subprocess
from pathlib import Path

from releases import LEVEL, NEW, V0_4, Case, command, console, srv, start, status
from test_data import export

# isort: split
import pushed
from updates import User, b64

UIDS = [f"user{i}" for i in range(6)]


class Level4(Case):
    old = V0_4

    def setUp(self) -> None:
        super().setUp()
        self.groups: dict[str, str] = {}  # by owner

    def group(self, node: srv.Server, owner: str, uid: str) -> User:
        if owner not in self.groups:
            self.groups[owner] = node.post("/group/create", {"login_uid": owner, "uids": ["ann"]})[1]["channel_id"]
        return User(node, uid, channel_id=self.groups[owner], channel_type=2)

    def write(self, node: srv.Server, stage: int) -> None:
        for uid in UIDS:
            user, owner = User(node, uid, login_uid=uid), self.group(node, uid, uid)
            user.ok("/profile/set", name=f"{uid} {stage}")
            user.ok("/user/block", uids=[f"pest{stage}"])
            user.ok("/user/privacy", who_may_write="known" if stage % 2 else "everyone")
            owner.ok("/group/add", uids=[f"member{stage}"])
            owner.ok("/group/member", member="ann", role="admin" if stage % 2 else "member")
            owner.ok("/group/settings", who_sends="admins" if stage % 2 else "all")
            owner.ok("/message/report", message_id=self.group(node, uid, "ann").send(f"insult {uid} {stage}"))

    def verify(self, node: srv.Server, stage: int) -> None:
        stages = range(1, stage + 1)
        for uid in UIDS:
            user = User(node, uid, login_uid=uid)
            self.assertEqual(user.ok("/profiles", uids=[uid])["users"][0]["name"], f"{uid} {stage}")
            self.assertEqual(user.ok("/user/blocked")["uids"], [f"pest{i}" for i in stages])
            self.assertEqual(user.ok("/user/privacy")["who_may_write"] == "known", stage % 2)
            info = self.group(node, uid, "ann").ok("/group/info")
            self.assertEqual((info["owner"], info["member_count"], info["role"] == "admin", info["who_sends"] == "admins"),
                             (uid, 2 + stage, stage % 2, stage % 2))
        port = node.ports["manager"]
        reports = console.call(port, "/manager/v1/reports?reveal=1&limit=100", token=console.login(port, "root", "root-pw"))[1]
        self.assertCountEqual([report["payload"] for report in reports["items"]],
                              [b64(f"insult {uid} {i}") for uid in UIDS for i in stages])

    def step(self, node: srv.Server, stage: int) -> None:
        """What the stage before wrote is there, and can be changed."""
        if stage > 1:
            srv.eventually(lambda: self.verify(node, stage - 1))
        self.write(node, stage)
        srv.eventually(lambda: self.verify(node, stage))

    def test_a_single_node_through_rollback_and_upgrade(self) -> None:
        node = self.node()
        for stage, program in enumerate((self.old.server, NEW, self.old.server, NEW), 1):
            self.step(start(program, node), stage)
            if stage == 2:
                node.kill()
        self.assertEqual(export(self.old.server, node, "old"), export(NEW, node, "new"))
        imported = self.node()
        command(NEW, imported, "import", node.root / "old")
        self.step(start(NEW, imported), 5)
        command(NEW, start(NEW, node), "upgrade")
        self.step(node, 5)

    def test_either_release_backs_up_a_mixed_cluster_with_dedup_and_the_other_restores_it(self) -> None:
        def restore(program: Path, node: srv.Server, stream: bytes, *flags: str) -> srv.Server:
            subprocess.run([program, "restore", "-", *flags, "-c", node.config], input=stream, timeout=600, check=True)
            return node
        old = self.old.server
        cluster = self.cluster(NEW, old, old).settle()
        for stage, node in enumerate(cluster.nodes[:2], 1):
            self.step(node, stage)
        for writer, reader, node in (NEW, old, cluster.nodes[0]), (old, NEW, cluster.nodes[1]):
            stream = subprocess.check_output([writer, "backup", "-", "--dedup", "-c", node.config], timeout=600)
            restored = start(reader, restore(reader, self.node(), stream))
            self.assertEqual(status(restored)["level"], self.old.level)
            self.step(restored, 3)
        restored = restore(NEW, start(NEW, self.node()), stream, "--online")
        self.assertEqual(status(restored)["level"], LEVEL)
        self.step(restored, 3)

    def test_a_renewal_keeps_push_registrations_also_when_the_release_replays_it(self) -> None:
        node = start(NEW, start(self.old.server, self.node()))
        pushed.register(node, "bob")
        for token in "first", "second":
            User(node, "bob").ok("/user/token", uid="bob", token=token, expire=3600)
        self.assertIn("phone", pushed.devices(node, "bob"))
        node.kill()
        self.assertIn("phone", pushed.devices(start(self.old.server, node), "bob"))
