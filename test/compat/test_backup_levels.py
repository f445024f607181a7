"""With more nodes than replicas, a backup is a failure until the cluster reaches feature level 3."""
import shutil

from releases import NEW, V0_2, Case, command, console, launch, srv, start, three


class Levels(Case):
    old = V0_2

    def test_a_backup_is_incomplete_until_the_upgrade(self):
        cluster = three.Cluster(self.old.options, count=4)
        self.addCleanup(self.end, cluster)
        programs = [self.old.server] * 3 + [NEW]
        for program, node in zip(programs, cluster.nodes, strict=True):
            launch(program, node)
        cluster.wait()
        *others, node = cluster.nodes
        srv.eventually(lambda: command(self.old.server, others[0], "status"), 120)
        self.assertIn("incomplete", command(NEW, node, "backup", "nightly", code=1))
        self.assertIn("lacks slot", command(NEW, node, "check-backup", node.root / "data/backups/nightly", code=1))
        self.assertIn("feature level 3", command(NEW, node, "backup", "-", code=1))
        self.assertIs(node.post("/cluster/backup", {"name": "http"})[1]["complete"], False)

        port = node.ports["manager"]
        token = console.login(port, "root", "root-pw")
        console.call(port, "/manager/v1/backups", {"name": "console"}, token)

        def failed_in_the_console():
            shown = console.call(port, "/manager/v1/backups", token=token)[1]
            self.assertIn("incomplete", str(shown.get("failed")))
            self.assertEqual([item["complete"] for item in shown["items"]], [False] * 3)
            self.assertEqual(shown["progress"]["last_good_ms"], 0)

        srv.eventually(failed_in_the_console, 60)
        for each in (others[0], node):
            command(NEW, each, "backup", "parts", "--partial")
            shutil.copytree(each.root / "data/backups/parts", self.folder, dirs_exist_ok=True)
        for program in (self.old.server, NEW):
            self.assertIn("all 6 slots", command(program, self.node(), "restore", self.folder))
        self.assertIn("all 6 slots", command(NEW, start(NEW, self.node()), "restore", self.folder, "--online"))

        for each in others:
            start(NEW, each)
        srv.eventually(lambda: command(NEW, node, "upgrade"), 120)
        self.assertIn("6 of 6 slots", command(NEW, node, "backup", "whole"))
