"""The owner of a folder, and buckets with versions or with odd listings.  test/deploy has the same on SeaweedFS."""
import pathlib
import shutil
import tempfile
import unittest
from typing import Any

import server as srv
import test_file_life
from file_owner import UPLOAD, OwnerChecks, await_trouble, command, erasure_state
from file_store import Owner, begin_put, drafts, in_folder, response_on, stored, troubles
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
