"""With more nodes than replicas, a backup is a failure until the cluster reaches feature level 3."""
import os
import shutil

from releases import NEW, ROOT, V0_2, V0_8, Case, command, console, launch, run, srv, start, three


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


class Attachments(Case):
    old = V0_8

    def test_both_releases_restore_what_either_script_has_saved(self):
        file = "/".join(digit * 32 for digit in "abc")
        files = self.folder / "files"
        node = start(self.old.server, self.node(files={"dir": str(files)}))
        (files / file).parent.mkdir(parents=True)
        (files / file).write_bytes(b"saved")
        (files / f"{file}.type").write_text("a/b")
        old_tree = self.old.server.parent.parent
        for name, tree, tool, server in (("old", old_tree, self.old.server, self.old.server), ("mixed", ROOT, NEW, self.old.server),
                                         ("kept", old_tree, NEW, NEW), ("new", ROOT, NEW, NEW)):
            start(server, node)
            run(tree / "server/tools/wkim-backup", self.folder / name, "1", "-c", node.config,
                env={**os.environ, "PATH": f"{tool.parent}:{os.environ['PATH']}"})
            [backup] = (self.folder / name).glob("auto-*")
            self.assertIn("has all", command(self.old.server, self.node(), "restore", backup))
            target = self.folder / f"restored-{name}"
            command(NEW, self.node(files={"dir": str(target)}), "restore", backup)
            self.assertEqual([(target / file).read_bytes(), (target / f"{file}.type").read_text()], [b"saved", "a/b"])
