"""Data folders, backups and bundles of the previous release open whole, and a single node can roll back."""
import gzip
import shutil
from unittest import mock

from releases import LEVEL, NEW, Case, command, srv, start, status, with_a_new_level

# isort: split
import file_store


def export(program, node, name):
    """Writes a bundle and returns its records."""
    assert node.stop() == 0
    command(program, node, "export", "--out", node.root / name)
    return {line for path in (node.root / name).glob("*.gz") for line in gzip.decompress(path.read_bytes()).splitlines()}


class Folders(Case):
    def reopen(self, how):
        node = start(self.old.server, self.node())
        verify = self.fill(node)
        getattr(node, how)()
        start(NEW, node)
        verify()
        self.assertEqual(status(node)["level"], self.old.level)
        # Exports also show the fields that no route returns.
        self.assertEqual(export(self.old.server, node, "old"), export(NEW, node, "new"),
                         "the releases read the rows differently")
        command(NEW, node, "check-data")

    def test_after_sigterm(self):
        self.reopen("stop")

    def test_after_kill(self):
        self.reopen("kill")

    def test_rollback_reads_new_rows_and_log_entries(self):
        node = start(self.old.server, self.node())
        for how in ("stop", "kill"):
            verify = self.fill(start(NEW, node), how)
            getattr(node, how)()
            start(self.old.server, node)
            verify()
        self.assertEqual(export(self.old.server, node, "old"), export(NEW, node, "new"))

    @with_a_new_level
    def test_upgrade_survives_a_kill_and_locks_the_old_release_out(self):
        node = start(self.old.server, self.node())
        verify = self.fill(node)
        start(NEW, node)
        self.assertIn(f"feature level {self.old.level}; `wkim-server upgrade`", command(NEW, node, "status"))
        for _ in range(2):
            self.assertIn(f"feature level {LEVEL}", command(NEW, node, "upgrade"))
        node.kill()
        self.assert_old_release_refuses(node)
        self.assertEqual(status(start(NEW, node))["level"], LEVEL)
        verify()

    def test_repair_keeps_the_level(self):
        for program, level in ((self.old.server, self.old.level), (NEW, LEVEL)):
            node = start(program, self.node())
            verify = self.fill(node)
            node.stop()
            (node.root / "data/data/state/rows/CURRENT").write_text("damaged")
            self.assertIn("state: written anew", command(NEW, node, "repair-data"))
            self.assertEqual(status(start(NEW, node))["level"], level)
            verify()

    def test_a_single_node_keeps_its_level_when_it_becomes_a_cluster(self):
        for program, level in ((self.old.server, self.old.level), (NEW, LEVEL)):
            node = start(program, self.node())
            verify = self.fill(node)
            node.options["cluster"]["joinToken"] = "token-of-the-compat-tests"
            node.write_config()
            self.assertEqual(status(start(NEW, node))["level"], level)
            start(program, node)
            verify()


class Attachments(Case):
    def test_a_rollback_uses_the_folder_and_the_backups_that_have_digests(self):
        folder, backups = self.folder / "files", self.folder / "backups"
        with mock.patch.object(srv, "PROGRAM", str(self.old.server)):
            node, ann, _ = file_store.start(self, file_store.in_folder(folder), {"backup": {"dir": str(backups)}})
        files = [ann.store(b"picture")]
        start(NEW, node)
        ann = file_store.Owner(node, "ann")
        files.append(ann.store(b"picture"))
        command(NEW, node, "backup", "new")
        node.stop()
        for lost in folder, node.root / "data/data":
            shutil.rmtree(lost)
        command(self.old.server, node, "restore", backups / "new")
        self.assertEqual([b"xxh3" in label.read_bytes() for label in folder.glob("*/*/*.type")], [True, True])
        ann = file_store.Owner(start(self.old.server, node), "ann")
        for file in files:
            code, headers, body = file_store.fetch(ann.link(file))
            self.assertEqual((code, headers["Content-Type"], body), (200, "image/png", b"picture"))
        command(self.old.server, node, "backup", "old", "--files")
        (backups / "old/files" / files[0]).write_bytes(b"PICTURE")
        self.assertIn(files[0], command(NEW, node, "check-backup", backups / "old", code=3))
        self.assertEqual(node.post("/file/delete", {"file_id": files[0]})[0], 200)
        srv.wait_for(lambda: file_store.stored(folder) == {files[1], files[1] + ".type"})


class Copies(Case):
    FEED = ("/feed/read", "/feed/ack")  # a restore or an import invalidates feed cursors

    def backup(self, program, node):
        """Leaves nothing of the node's data but a backup."""
        node.options["backup"] = {"dir": str(node.root / "backups")}
        node.write_config()
        verify = self.fill(start(program, node), without=self.FEED)
        command(program, node, "backup", "saved")
        node.stop()
        shutil.rmtree(node.root / "data")
        return node.root / "backups/saved", verify

    def test_backups_of_the_old_level_restore_in_both_directions(self):
        for writer, reader in ((self.old.server, NEW), (NEW, self.old.server)):
            node = start(self.old.server, self.node())
            folder, verify = self.backup(writer, node)
            command(reader, node, "restore", folder, "--skip-seq", "0")
            self.assertEqual(status(start(reader, node))["level"], self.old.level)
            verify()

    def test_a_backup_of_the_old_release_restores_online(self):
        node = start(self.old.server, self.node())
        folder, verify = self.backup(self.old.server, node)
        command(NEW, start(NEW, node), "restore", folder, "--online", "--skip-seq", "0")
        verify()

    def test_a_backup_of_the_new_level_needs_the_new_release(self):
        node = self.node()
        folder, verify = self.backup(NEW, node)
        if self.old.level < LEVEL:
            self.assertIn("a newer version wrote", command(self.old.server, node, "restore", folder, code=1))
        command(NEW, node, "restore", folder, "--skip-seq", "0")
        if self.old.level < LEVEL:
            self.assert_old_release_refuses(node)
        self.assertEqual(status(start(NEW, node))["level"], LEVEL)
        verify()

    def test_a_bundle_of_the_old_release_imports_whole(self):
        node = start(self.old.server, self.node())
        verify = self.fill(node, without=self.FEED)
        records = export(self.old.server, node, "old")
        self.assertGreater(len(records), 100)
        self.assertEqual(export(NEW, node, "same"), records)
        shutil.rmtree(node.root / "data")
        command(NEW, node, "import", node.root / "old")
        self.assertEqual(export(NEW, node, "new"), records)
        start(NEW, node)
        verify()
