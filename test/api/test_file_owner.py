"""The owner of a folder, and buckets with versions or with odd listings.  test/deploy has the same on SeaweedFS."""
import pathlib
import shutil
import subprocess
import tempfile
import unittest
from typing import Any

import server as srv
import test_file_life
from file_owner import UPLOAD, OwnerChecks, await_trouble, command, erasure_state
from file_store import Owner, begin_put, drafts, in_folder, put, response_on, stored, troubles
from visibility import erase


class InFolder(OwnerChecks, unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        self.folder = self.dir / "share"

    def files(self) -> dict[str, Any]:
        return in_folder(self.folder)

    def kept(self) -> set[str]:
        return {name.removesuffix(".type") for name in stored(self.folder)}

    def read_mark(self) -> bytes:
        return (self.folder / "meta/owner").read_bytes()

    def write_mark(self, text: bytes) -> None:
        (self.dir / "mark").write_bytes(text)
        (self.dir / "mark").replace(self.folder / "meta/owner")

    def unmount(self) -> None:
        self.original.stop()
        self.folder.rename(self.dir / "away")
        self.folder.mkdir()

    def test_a_restored_node_takes_no_uploads_on_an_empty_mount_point(self) -> None:
        self.begin()
        self.unmount()
        offline = self.restored("--no-files")
        await_trouble(offline, "attachments_missing")
        self.assertEqual((Owner(offline, "bob").call("/file/upload", UPLOAD)[0], list(self.folder.iterdir())), (503, []))
        offline.stop()
        online = self.another().start()   # An empty cluster cannot know, and makes a folder.
        command(online, "restore", self.backup, "--online", "--no-files")
        await_trouble(online, "attachments_missing")
        self.assertEqual(Owner(online, "bob").call("/file/upload", UPLOAD)[0], 503)
        self.folder.rename(self.dir / "hidden")
        (self.dir / "away").rename(self.folder)
        await_trouble(online, "attachments_waiting")
        srv.eventually(lambda: self.assertEqual(Owner(online, "bob").read(self.picture), (200, b"picture")))
        Owner(online, "bob").store(b"new")

    def test_a_folder_that_a_restore_has_filled_is_owned_at_once(self) -> None:
        self.begin()
        self.unmount()
        offline = self.restored()
        self.assert_deletes(offline)
        offline.stop()
        shutil.rmtree(self.folder)
        online = self.another().start()
        command(online, "restore", self.backup, "--online")
        self.assert_deletes(online)
        self.assertEqual((self.kept(), troubles(online)), (self.all, {}))

    def delete_picture(self) -> None:
        self.assertEqual(self.original.post("/file/delete", {"file_id": self.picture})[0], 200)
        srv.wait_for(lambda: self.picture not in self.kept())

    def assert_serves_picture(self, node: Any) -> None:
        srv.eventually(lambda: self.assertEqual(Owner(node, "bob").read(self.picture), (200, b"picture")))

    def test_a_copy_puts_nothing_back_into_the_folder_of_the_original(self) -> None:
        self.begin()
        self.delete_picture()
        said = command(self.another(), "restore", self.backup)
        self.assertEqual(self.kept(), self.all - {self.picture})
        self.assertRegex(said, "(?s)another cluster may be using.*lacks 1 of.*--lost-files")
        self.assertNotIn("cp -r", said)
        copy = self.another().start()
        command(copy, "restore", self.backup, "--online")
        srv.wait_for(lambda: "attachments_lost" in troubles(copy))
        self.assertIn("wkim-server proceed", command(copy, "restore", self.backup, "--lost-files", code=1))
        self.assertEqual((self.kept(), list(self.folder.glob("meta/lost-*"))), (self.all - {self.picture}, []))

        erase(self.original, "ann")
        self.original.stop()
        next(self.folder.glob("meta/erased-*")).unlink()   # This note ends after two weeks.
        for uploader in self.folder.glob("?" * 32):   # An empty folder is still the original's.
            shutil.rmtree(uploader)
        for flags in [], ["--rehearsal"]:
            command(self.another(), "restore", self.backup, *flags)
            self.assertEqual(self.kept(), set())

    def test_an_import_puts_nothing_back_into_the_folder_of_another_cluster(self) -> None:
        self.begin()
        self.original.stop()
        bundle = self.dir / "bundle"
        command(self.original, "export", "--out", bundle)
        command(self.another(), "import", bundle)   # The folder lacks nothing.
        self.original.start()
        self.delete_picture()
        heir = self.another()
        self.assertRegex(command(heir, "import", bundle, code=1), "another cluster may be using.*lacks 1 of")
        self.assertEqual(self.kept(), self.all - {self.picture})
        self.original.stop()
        await_trouble(heir.start(), "attachments_waiting")
        before = self.read_mark()
        command(heir, "proceed", "--yes")
        srv.wait_for(lambda: self.read_mark() != before)
        heir.stop()
        command(heir, "import", bundle, "--merge")
        self.assertEqual(self.kept(), self.all)

    def test_an_heir_gets_the_files_that_its_restore_has_withheld(self) -> None:
        self.begin()
        self.delete_picture()
        self.original.stop()
        heir = self.restored()
        srv.wait_for(lambda: "attachments_lost" in troubles(heir))
        command(heir, "proceed", "--yes")
        self.assertIn("1 lost attachments are back", command(heir, "restore", self.backup, "--lost-files"))
        self.assert_serves_picture(heir)

    def test_a_server_that_is_restored_in_place_refills_the_folder_beside_its_data(self) -> None:
        self.files = lambda: in_folder("files")  # type: ignore[method-assign]
        self.kept = lambda: {name.removesuffix(".type") for name in stored(self.original.root / "data/files")}  # type: ignore[method-assign]
        self.begin()
        self.delete_picture()
        root = self.original.root / "data"
        (self.dir / "linked").mkdir()
        (self.dir / "linked/files").symlink_to(root / "files")
        for flags in (["--data", self.dir / "trial", "--files-from", self.backup / "files"], ["--set", f"dataDir={root}/trial"],
                      ["--set", f"rootDir={self.dir}/linked", "--set", f"dataDir={self.dir}/linked/data"]):
            self.assertIn("another cluster may be using", command(self.original, "restore", self.backup, *flags))
            self.assertNotIn(self.picture, self.kept())
        for is_folder_lost in False, True:
            self.original.stop()
            shutil.rmtree(root / "data")
            if is_folder_lost:   # The server starts empty, and takes an upload.
                shutil.rmtree(root / "files")
                put(Owner(self.original.start(), "bob").ok("/file/upload", avatar=True, size=2, content_type="image/png"), b"me")
                self.original.stop()
                shutil.rmtree(root / "data")
            command(self.original, "restore", self.backup)
            await_trouble(self.original.start(), "attachments_waiting")
            self.assert_serves_picture(self.original)
            Owner(self.original, "bob").store(b"new")

    @srv.privileged
    def test_a_share_that_is_mounted_beside_the_data_may_be_the_originals(self) -> None:
        self.begin()
        self.delete_picture()
        copy = self.another()
        mount = copy.root / "data/files"
        mount.mkdir(parents=True)
        subprocess.run(["mount", "--bind", self.folder, mount], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", mount], check=True)
        self.assertIn("another cluster may be using", command(copy, "restore", self.backup, "--set", "files.dir=files"))
        self.assertNotIn(self.picture, self.kept())

    def begin_empty(self) -> None:
        """All volumes are lost, and a server has run without them."""
        shutil.rmtree(self.folder)
        empty = self.another().start()
        srv.wait_for((self.folder / "meta/owner").exists)
        empty.stop()

    def test_a_restore_takes_the_folder_of_a_server_that_began_empty(self) -> None:
        self.begin()
        self.original.stop()
        for flags in [], ["--online"]:
            self.begin_empty()
            heir = self.another().start() if flags else self.another()
            label = self.backup / "files" / f"{self.picture}.type"
            label.rename(self.dir / "label")
            label.mkdir()   # This interrupts the first attempt when the folder is no longer empty.
            self.assertIn("Is a directory", command(heir, "restore", self.backup, *flags, code=1))
            label.rmdir()
            (self.dir / "label").rename(label)
            command(heir, "restore", self.backup, *flags)
            if not flags:
                heir.start()
            await_trouble(heir)
            self.assert_deletes(heir)
            self.assertEqual((self.kept(), troubles(heir), list(self.folder.glob("meta/vacant-*"))), (self.all, {}, []))
            heir.stop()
        await_trouble(self.restored(), "attachments_waiting")   # The folder has kept the id that the backup knows.

    def test_lost_files_are_not_called_back_without_a_list_of_them(self) -> None:
        self.begin()
        self.original.stop()
        self.assertNotIn("are back", command(self.original, "restore", self.backup, "--lost-files", code=2))
        (self.dir / "nothing").mkdir()
        for flags in ["--no-files"], ["--files-from", self.dir / "nothing"]:
            self.begin_empty()
            heir = self.another().start()
            command(heir, "restore", self.backup, "--online", *flags)
            if "--no-files" in flags:
                await_trouble(heir, "attachments_missing")
                self.assertIn("not this cluster's", command(heir, "restore", self.backup, "--lost-files", code=1))
                command(heir, "proceed", "--yes")
            self.assertIn("1 lost attachments are back", command(heir, "restore", self.backup, "--lost-files"))
            self.assert_serves_picture(heir)
            heir.stop()

    def test_a_copy_does_not_sweep_the_uploads_of_the_original(self) -> None:
        self.begin()
        with begin_put(self.ann.ask(2), b"ab", 1) as upload:
            srv.wait_for(lambda: drafts(self.folder))
            await_trouble(self.restored(), "attachments_waiting")
            upload.sendall(b"b")
            self.assertEqual(response_on(upload).status, 200)

    def test_a_clone_of_the_whole_disk_is_noticed(self) -> None:
        """It has the same inode, so the test puts old data back into the same directory."""
        self.begin()
        data = self.original.root / "data/data"
        self.original.stop()
        shutil.copytree(data, self.dir / "snapshot")
        before = self.read_mark()
        self.original.start()
        srv.wait_for(lambda: self.read_mark() != before)
        self.original.stop()
        for part in "state", "log":
            shutil.rmtree(data / part)
        shutil.copytree(self.dir / "snapshot", data, dirs_exist_ok=True)
        self.original.start()
        await_trouble(self.original, "attachments_disputed")


class OddBuckets(test_file_life.WithBucket):
    def test_an_empty_page_does_not_end_an_erasure(self) -> None:
        self.start(deleteAfter="1s")
        avatars = sorted(self.upload(avatar=True, channel_id="") for _ in range(7))
        self.bucket.passed_over = {avatars[0] + "!" * n for n in range(1, 6)}
        erase(self.server, "ann")
        self.assertEqual(self.kept(), set())

    def test_a_version_id_proves_no_versions_but_a_delete_marker_does(self) -> None:
        self.bucket.lacks_versions = True
        self.start(deleteAfter="1s")
        deleted, _ = self.upload(), self.upload()
        self.server.post("/file/delete", {"file_id": deleted})
        srv.wait_for(lambda: self.get(deleted)["state"] == "deleted")
        erase(self.server, "ann")
        self.assertEqual((self.kept(), troubles(self.server)), (set(), {}))
        self.bucket.marks_deletions = True
        self.server.post("/file/delete", {"file_id": self.bob.store(b"hidden")})
        srv.eventually(lambda: self.assertIn("old versions stay", str(troubles(self.server))))

    def test_a_backup_passes_its_check_without_the_configuration(self) -> None:
        self.start(deleteAfter="1s")
        self.send(self.upload())
        erase(self.server, "bob")   # This makes the cluster record its bucket at once.
        command(self.server, "backup", "one")
        done = subprocess.run([srv.PROGRAM, "check-backup", self.server.root / "data/backups/one"], text=True, check=False, capture_output=True)
        self.assertEqual((done.returncode, done.stderr), (0, "check-backup: the attachments in the bucket are not included\n"))

    def test_versions_that_stay_are_in_the_verdict(self) -> None:
        self.bucket.hides = True
        self.start(deleteAfter="1s")
        file = self.upload()
        self.server.post("/file/delete", {"file_id": file})
        self.server.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")
        srv.eventually(lambda: self.assertIn("old versions stay", troubles(self.server).get("attachments_backlog", "")))
        srv.wait_for(lambda: "erasure_delayed" in self.server.tail(100))
        self.assertEqual((self.kept(), self.get(file)["state"], erasure_state(self.server, "ann") == "done"), (set(), "deleting", False))


if __name__ == "__main__":
    unittest.main()
