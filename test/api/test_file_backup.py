"""Attachments in backups, restores, exports and imports, and what a failed backup leaves."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest

import server as srv
import test_file_dir
import test_file_life
from file_store import MIB, fetch, put, stored, troubles
from updates import User
from visibility import erase

LAST_SUCCESS = "wkim_backup_last_success_timestamp_seconds"


def flip(path: pathlib.Path, at: int = 0) -> None:
    """Changes one bit as a failing disk would, which leaves the file's times alone."""
    before, data = path.stat(), bytearray(path.read_bytes())
    data[at] ^= 1
    path.write_bytes(data)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


class WithBackups(test_file_dir.InFolder):
    def run_tool(self, command: str, code: int = 0) -> str:
        return self.shell(f"{command} -c {self.server.config}", code)

    def metric(self, name: str) -> float:
        found = re.search(rf"^{name}(?:{{.*}})? (\S+)$", self.server.call("GET", "/metrics", port="manager")[1], re.M)
        assert found, name
        return float(found[1])

    def shows_failure(self) -> bool:
        return '"backup_failed"' in self.verdict()

    def verdict(self) -> str:
        return json.dumps(self.server.call("GET", "/cluster/health")[1])

    def send(self, data: bytes, content_type: str = "audio/ogg") -> str:
        file = self.ann.store(data, content_type)
        User(self.server, "ann").send(json.dumps({"type": 8, "url": file}))
        return file

    def lose_everything(self) -> None:
        self.server.stop()
        shutil.rmtree(self.server.root / "data/data")
        shutil.rmtree(self.folder)

    def assert_serves(self, file: str, data: bytes) -> None:
        response = srv.eventually(lambda: fetch(self.ann.link(file)))
        self.assertEqual((response.status, response.body, response.headers["Content-Type"]), (200, data, "audio/ogg"))

    def backups(self, kind: str = "auto") -> list[pathlib.Path]:
        return sorted(self.dir.glob(f"backups/{kind}-*"))


class Whole(WithBackups):
    def test_the_script_stores_each_file_once_and_a_restore_brings_it_back(self) -> None:
        self.start()
        large = os.urandom(2 * MIB + 1)
        first, erased = self.send(large), self.bob.store(b"bob")
        self.assertNotIn("not included", self.run_tool("wkim-backup backups 2"))
        second = self.send(b"second")
        erase(self.server, "bob")
        self.assertIn("2 attachments, 1 of them new", self.run_tool("wkim-backup backups 2"))
        older, newer = self.backups()
        self.assertEqual([{name for name in stored(each / "files") if "." not in name} for each in (older, newer)],
                         [{first, erased}, {first, second}])
        self.assertTrue((older / "files" / first).samefile(newer / "files" / first))
        self.assertIn("not included", self.run_tool("wkim-backup without 1 --no-files"))

        self.lose_everything()
        self.folder.touch()   # This interrupts the restore after the messages.
        self.run_tool(f"wkim-server restore {newer}", 1)
        self.folder.unlink()
        (self.folder / first).parent.mkdir(parents=True)
        (self.folder / first).write_bytes(large[:10])
        self.assertIn("2 attachments", self.run_tool(f"wkim-server restore {newer}"))
        self.assertIn("without data", self.run_tool(f"wkim-server restore {newer}", 1))
        self.server.start()
        self.assert_serves(first, large)
        self.assert_serves(second, b"second")

    def test_the_script_keeps_the_last_copy_of_a_file_that_the_folder_has_lost(self) -> None:
        self.start()
        deleted, files = self.send(b"deleted"), [self.send(b"lost") for _ in range(21)]   # check-backup shows only 20.
        for _ in range(2):
            self.run_tool("wkim-backup backups 2")
        last_copy = self.backups()[-1]
        self.assertEqual(self.server.post("/file/delete", {"file_id": deleted})[0], 200)
        srv.wait_for(lambda: not (self.folder / deleted).exists())
        for file in files:
            (self.folder / file).unlink()
        for _ in range(2):
            self.assertIn(f"kept {last_copy}, which has 21 attachments", self.run_tool("wkim-backup backups 1"))
            self.assertEqual(self.backups()[:-1], [last_copy])
        for file in files:
            shutil.copy(last_copy / "files" / file, self.folder / file)
        self.run_tool("wkim-backup backups 1")
        self.assertNotIn(last_copy, self.backups())

    def test_the_node_saves_files_and_restores_them_online(self) -> None:
        self.start()
        file, backups = self.send(b"one"), self.server.root / "data/backups"
        self.assertIn(f"attachments in {self.folder} are not included", self.run_tool("wkim-server backup plain --no-files"))
        self.assertIn(f"lacks 1 attachments that messages carry:\n  {file}", self.shell(f"wkim-server check-backup {backups}/plain", 3))
        self.shell(f"wkim-server check-backup {backups}/plain --no-files")
        self.assertIn("1 attachments", self.run_tool("wkim-server backup one"))
        self.run_tool("wkim-server backup two --files --previous one")
        self.assertTrue((backups / "one/files" / file).samefile(backups / "two/files" / file))
        self.assertNotIn("lacks", self.shell(f"wkim-server check-backup {backups}/two"))
        self.run_tool("wkim-server backup - --files-to fetched >stream")
        shutil.rmtree(backups / "two/files/meta")   # An older backup's is empty, so a copy through object storage loses it.
        for source in f"{backups}/two", "- --files-from fetched <stream":
            self.lose_everything()
            self.server.start()
            self.assertNotIn("not included", self.run_tool(f"wkim-server restore {source} --online"))
            self.assert_serves(file, b"one")
        (backups / "one/files" / file).unlink()
        self.assertEqual(self.shell(f"wkim-server check-backup {backups}/one", 3).count(file), 1)

    def test_a_backup_passes_its_check_only_with_all_that_it_has_saved(self) -> None:
        self.start()
        never, unsent = self.ann.ask(4), self.ann.store(b"unsent")
        User(self.server, "ann").send(json.dumps({"type": 8, "url": never["file_id"]}))
        srv.wait_for(lambda: any(self.folder.glob(f"meta/awaited-*{never['file_id'][-32:]}")))
        self.run_tool("wkim-server backup one")
        self.assertNotIn("lacks", self.run_tool("wkim-backup backups 1"))
        for backup in self.server.root / "data/backups/one", *self.backups():
            self.assertIn("1 attachments, 6 bytes", self.shell(f"wkim-server check-backup {backup}"))
            (backup / "files" / unsent).unlink()
            self.assertIn(unsent, self.shell(f"wkim-server check-backup {backup} --quick", 3))
            (backup / "files/meta/saved").rename(backup / "files/meta/saved.part")   # An interrupted --files-to leaves this.
            self.assertIn("unfinished", self.shell(f"wkim-server check-backup {backup}", 1))

    def test_only_a_backup_with_all_files_is_the_last_good_one(self) -> None:
        self.start()

        def counts(command: str) -> bool:
            before = self.metric(LAST_SUCCESS)
            self.run_tool(command)
            return self.metric(LAST_SUCCESS) > before

        self.assertTrue(counts("wkim-server backup - >stream"), "an empty folder cannot be left out")
        file = self.send(b"one")
        for command in "wkim-server backup bare --no-files", "wkim-server backup - >stream", "wkim-backup backups 1 --no-files":
            self.assertFalse(counts(command), command)
        self.assertEqual((self.metric("wkim_backup_failures_total"), self.shows_failure()), (0, False))
        for command in "wkim-server backup whole", "wkim-server backup - --files-to fetched >stream":
            self.assertTrue(counts(command), command)
        self.assertIn("take another folder", self.run_tool("wkim-server backup whole", 1))
        self.server.stop()
        self.server.start()
        self.assertFalse(self.shows_failure())
        self.assertEqual(self.server.post("/cluster/backup", {"name": "route"})[1]["files"], 1)
        self.assertEqual(self.server.call("POST", "/manager/v1/backups", {"name": "button"}, port="manager")[0], 202)
        srv.wait_for((self.server.root / "data/backups/button/files" / file).exists)

    def test_an_online_restore_waits_for_a_missing_share(self) -> None:
        self.start()
        file = self.send(b"one")
        self.run_tool("wkim-backup backups 1")
        restore = f"wkim-server restore {self.backups()[0]} --online"
        self.lose_everything()
        self.server.start()
        srv.wait_for((self.folder / "meta/key").exists)
        self.folder.rename(self.dir / "away")
        self.assertIn("may not be mounted", self.run_tool(restore, 1))
        elsewhere = f"{restore} --set rootDir={self.dir}/elsewhere --set dataDir={self.dir}/elsewhere/data"
        self.run_tool(f"{elsewhere} --files-from {self.backups()[0]}/files", 1)
        self.folder.mkdir()   # This is the empty mount point.
        self.run_tool(elsewhere, 1)
        (self.dir / "away").rename(self.folder)
        self.assertIn("1 attachments", self.run_tool(restore))
        self.assert_serves(file, b"one")

    def test_another_host_restores_the_messages_and_says_so(self) -> None:
        self.start()
        self.send(b"one")
        self.run_tool("wkim-backup backups 1")
        self.lose_everything()
        self.server.start()
        elsewhere = f"--set dataDir={self.dir}/elsewhere/data --set files.dir={self.dir}/elsewhere/files"
        self.assertIn("attachments are not included", self.run_tool(f"wkim-server restore {self.backups()[0]} --online {elsewhere}"))

    def test_a_restore_into_another_directory_leaves_the_folder_alone(self) -> None:
        self.start()
        erased = self.bob.store(b"bob")
        self.run_tool("wkim-backup backups 1")
        [backup] = self.backups()
        erase(self.server, "bob")
        self.assertIn("attachments are not included", self.run_tool(f"wkim-server restore {backup} --data trial"))
        self.assertFalse((self.folder / erased).exists())
        self.run_tool(f"wkim-server restore {backup} --data second --files-from {backup}/files --set files.dir={self.dir}/copy")
        self.assertEqual((self.dir / "copy" / erased).read_bytes(), b"bob")

    def test_a_stream_hands_out_only_attachments(self) -> None:
        self.start()
        stream = self.server.post("/cluster/backup/stream?files=1", {})[1]["stream_id"]

        def ask(route: str, **body: object) -> tuple[int, bytes]:
            response = fetch(f"{self.server.base}/cluster/backup/stream/{route}", "POST", json.dumps({"stream_id": stream, **body}).encode(),
                             {"token": self.server.token})
            return response.status, response.body

        self.assertEqual(ask("files")[0], 400)
        offset = 0
        while chunk := ask("read", offset=offset)[1]:
            offset += len(chunk)
        self.assertEqual([ask("files"), ask("files", name="meta/key")[0]], [(200, b""), 400])

    def test_an_export_carries_the_files(self) -> None:
        self.start()
        file, avatar = self.send(b"moved"), self.ann.ok("/file/upload", avatar=True, size=2, content_type="image/png")
        put(avatar, b"me")
        before = stored(self.folder)
        self.server.stop()
        self.assertRegex(self.run_tool("wkim-server export --out small --no-files"), "(?s)not included.*everything else")
        self.assertFalse((self.dir / "small/attachments").exists())
        self.shell(f"wkim-server export --out bundle --data {self.server.root}/data/data")
        (self.dir / "bundle/manifest.json").unlink()   # This is what an interruption leaves.
        self.assertIn("2 attachments", self.run_tool("wkim-server export --out bundle"))
        shutil.rmtree(self.folder)
        self.assertIn("not included", self.run_tool("wkim-server export --out lacking", 1))
        shutil.rmtree(self.server.root / "data/data")
        self.assertIn("no place", self.shell("wkim-server import bundle --set rootDir=bare", 1))
        self.run_tool("wkim-server import bundle")
        self.assertEqual(stored(self.folder), before)
        self.server.start()
        self.assert_serves(file, b"moved")

    def test_an_export_moves_into_a_bucket_and_a_bucket_is_named(self) -> None:
        self.start()
        file = self.send(b"moved")
        self.server.stop()
        self.run_tool("wkim-server export --out bundle")
        bucket = self.enterContext(test_file_life.Bucket())
        self.addCleanup(bucket.shutdown)
        s3 = {"publicUrl": f"http://127.0.0.1:{bucket.server_port}", "bucket": "chat", "region": "r", "accessKey": "a", "secretKey": "s"}
        self.server = self.serve({"files": {"s3": s3}}, start=False)
        self.run_tool("wkim-server import bundle")
        self.assertEqual(bucket.objects, {file: b"moved"})
        self.assertIn("bucket are not included", self.run_tool("wkim-server export --out again"))
        self.server.start()
        for command in "wkim-server backup one --files", "wkim-backup backups 1":
            self.assertIn("bucket are not included", self.run_tool(command))

    @srv.privileged
    def test_root_restores_for_the_owner_of_the_folder(self) -> None:
        self.start()
        self.send(b"owned")
        self.run_tool("wkim-backup backups 1")
        self.lose_everything()
        self.folder.mkdir()
        os.chown(self.folder, 1234, 1234)
        self.run_tool(f"wkim-server restore {self.backups()[0]}")
        self.assertEqual([each.stat().st_uid for each in self.folder.rglob("*")], [1234] * 5)


class Successors(WithBackups):
    def night(self) -> str:
        return self.run_tool("wkim-backup backups 2")

    def newest(self, code: int = 0) -> str:
        return self.shell("wkim-backup --newest backups", code).strip()

    def test_a_cluster_that_began_empty_keeps_the_last_backup_of_its_predecessor(self) -> None:
        self.start()
        self.assertIn("No such file", self.newest(1))
        lost, file = self.send(b"lost"), self.send(b"real")
        self.assertIn("2 messages, 2 attachments", self.night())
        (self.folder / lost).unlink()
        self.night()
        last_copy, last = self.backups()
        self.assertEqual(self.newest(), str(last))

        self.lose_everything()
        self.start()
        for _ in range(5):   # Its logs are now longer than the predecessor's.
            self.send(b"new")
        self.assertIn("5 messages", self.run_tool("wkim-server backup by-hand"))
        for _ in range(3):
            self.assertIn(f"kept {last}", self.night())
        self.assertEqual(self.backups()[:-2], [last_copy, last])
        self.assertRegex(self.newest(1), f"{self.backups()[-1].name}.*began empty.*{last.name}")
        self.server.stop()
        self.server.start()
        srv.wait_for(lambda: '"backup_of_predecessor"' in self.verdict() and str(last) in self.verdict())

        # A restore of the successor is no reason to let the predecessor go, but its own is.
        for source, is_kept in (self.backups()[-1], True), (last, False):
            self.lose_everything()
            self.assertRegex(self.run_tool(f"wkim-server restore {source}"), f"restore: {5 if is_kept else 2} messages")
            self.server.start()
            self.assertEqual(f"kept {last}," in self.night(), is_kept)
            self.assertEqual(last.exists(), is_kept)
        self.assertEqual(self.backups()[:-2], [last_copy])
        self.assertEqual(self.newest(), str(self.backups()[-1]))
        self.assertNotIn("predecessor", self.verdict())
        self.assert_serves(file, b"real")

    def test_the_verdict_ends_when_the_backups_are_moved_away(self) -> None:
        self.start()
        self.night()
        self.lose_everything()
        self.start()
        self.night()
        srv.wait_for(lambda: "backup_of_predecessor" in self.verdict())
        self.backups()[0].rename(self.dir / "backups/given-up")
        self.night()
        srv.wait_for(lambda: "backup_of_predecessor" not in self.verdict())


class Damage(WithBackups):
    def night(self, keep: int = 2) -> pathlib.Path:
        self.run_tool(f"wkim-backup backups {keep}")
        return self.backups()[-1] / "files"

    def lost(self) -> int:
        found = re.search(r"\((\d+)\)", troubles(self.server).get("attachments_lost", "(0)"))
        assert found
        return int(found[1])

    def assert_lost(self, count: int) -> None:
        srv.eventually(lambda: self.assertEqual(self.lost(), count), 30)

    def verify(self) -> None:
        self.run_tool("wkim-server verify")
        srv.wait_for(lambda: self.server.call("GET", "/cluster/verify")[1]["state"] == "done", 60)

    def test_a_damaged_copy_is_named_and_neither_linked_nor_restored(self) -> None:
        self.start()
        data = os.urandom(2 * MIB + 1)
        file, labelled, sound = self.send(data), self.send(b"label"), self.send(b"sound")
        first = self.night()
        flip(first / file, -1)
        flip(first / f"{labelled}.type")
        said = self.shell(f"wkim-server check-backup {first.parent}", 3)
        self.assertCountEqual(re.findall(r"damaged attachment: (\S+)", said), [file, labelled])
        self.shell(f"wkim-server check-backup {first.parent} --quick")
        second = self.night()
        self.assertEqual([(first / each).samefile(second / each) for each in (file, sound)], [False, True])
        self.assertIn("3 attachments", self.shell(f"wkim-server check-backup {second.parent}"))

        self.lose_everything()
        self.assertIn(f"damaged attachment: {file}", self.run_tool(f"wkim-server restore {first.parent}"))
        self.server.start()
        self.assert_serves(sound, b"sound")
        self.assertEqual(fetch(self.ann.link(file)).status, 404)
        self.verify()
        self.assert_lost(2)
        self.run_tool("wkim-server restore backups --lost-files")
        self.assert_serves(file, data)
        self.assert_serves(labelled, b"label")
        self.assert_lost(0)

    def test_seven_nights_read_every_copy_of_a_large_folder(self) -> None:
        self.start()
        chat = (self.folder / self.send(b"one")).parent
        names = [f"{number:032x}" for number in range(1500)]
        for name in names:
            (chat / name).write_bytes(b"sound")
        first = self.night()
        for name in names:
            flip(first / chat.relative_to(self.folder) / name)
        left = []
        for _ in range(7):
            newest = self.night(1) / chat.relative_to(self.folder)
            left.append(sum((newest / name).read_bytes() != b"sound" for name in names))
        self.assertTrue(0 < left[0] < 500 and left[-1] == 0, left)

    def test_a_damaged_source_displaces_no_copy_and_comes_back(self) -> None:
        self.start()
        files = [self.send(b"right") for _ in range(4)]
        avatar = self.ann.ok("/file/upload", avatar=True, size=5, content_type="image/png")
        put(avatar, b"right")
        self.night()
        for file in files[0], avatar["file_id"]:
            flip(self.folder / file)
        (self.folder / files[1]).write_bytes(b"rig")
        (self.folder / files[2]).write_bytes(b"righter")
        for _ in range(2):
            newest = self.night(1)
            self.assertEqual([(newest / file).read_bytes() for file in (*files, avatar["file_id"])], [b"right"] * 5)
            self.assert_lost(4)
        self.server.stop()
        self.server.start()
        self.assert_lost(4)
        self.assertIn("4 lost attachments are back", self.run_tool(f"wkim-server restore {newest.parent} --lost-files"))
        for file in files:
            self.assert_serves(file, b"right")
        self.assert_lost(0)

    def test_a_backup_without_an_earlier_one_leaves_a_damaged_file_out(self) -> None:
        self.start()
        file = self.send(b"right")
        flip(self.folder / file)
        self.assertIn("1 damaged attachments", self.run_tool("wkim-server backup one"))
        self.assertIn(f"messages carry:\n  {file}", self.shell(f"wkim-server check-backup {self.server.root}/data/backups/one", 3))
        self.assert_lost(1)

    def test_lost_files_are_in_the_verdict_until_they_are_back_or_deleted(self) -> None:
        self.start()
        saved, by_hand, deleted, unsent = self.send(b"saved"), self.send(b"by hand"), self.send(b"deleted"), self.ann.store(b"unsent")
        backup = self.night()
        unsaved = self.send(b"unsaved")
        self.assertEqual(self.server.post("/file/delete", {"file_id": deleted})[0], 200)
        srv.wait_for(lambda: not any(self.folder.glob(f"{deleted}*")))    # The file with its type goes last.
        shutil.rmtree(self.folder / saved[:32])
        self.night()
        self.assert_lost(3)
        self.assertIn("--lost-files", json.dumps(self.server.call("GET", "/cluster/health")[1]))
        srv.wait_for(lambda: self.metric("wkim_verdict") == 1)
        shutil.copytree((backup / by_hand).parent, (self.folder / by_hand).parent, ignore=lambda _, names: set(names) - {by_hand[-32:]})
        self.assert_lost(2)
        self.assertIn("no backup", self.run_tool("wkim-server restore files/meta --lost-files", 1))
        self.assertIn(f"messages carry:\n  {unsaved}", self.run_tool("wkim-server restore backups --lost-files", 1))
        self.assert_serves(saved, b"saved")
        self.assertEqual([(self.folder / file).exists() for file in (deleted, unsent)], [False, False])
        self.assert_lost(1)
        self.assertEqual(self.server.post("/file/delete", {"file_id": unsaved})[0], 200)
        self.assert_lost(0)

    def test_without_folder_or_bucket_the_last_copies_stay_until_the_files_are_back_or_deleted(self) -> None:
        self.start()
        restored, deleted, _ = self.send(b"restored"), self.send(b"deleted"), self.ann.store(b"unsent")
        last_copy = self.night().parent
        self.lose_everything()
        self.server.options["files"]["dir"] = ""
        self.server.write_config()
        self.server.start()
        self.run_tool(f"wkim-server restore {last_copy} --online --no-files")
        self.assert_lost(2)
        self.assertIn("neither files.dir nor a bucket", self.verdict())
        for _ in range(2):
            self.assertIn(f"kept {last_copy}, which has 2 attachments", self.run_tool("wkim-backup backups 1"))
        self.assertEqual(self.backups()[:-1], [last_copy])
        self.server.stop()
        self.server.start()
        self.assert_lost(2)
        self.assertEqual(self.server.post("/file/delete", {"file_id": deleted})[0], 200)
        self.assert_lost(1)
        self.assertEqual(list(troubles(self.server)), ["attachments_lost"])
        self.assertIn("which has 1 attachments", self.run_tool("wkim-backup backups 1"))

        self.server.stop()
        self.server.options["files"]["dir"] = str(self.folder)
        self.server.write_config()
        (self.folder / "meta").mkdir(parents=True)
        self.server.start()
        self.run_tool("wkim-server restore backups --lost-files")
        self.assert_serves(restored, b"restored")
        self.assertFalse((self.folder / deleted).exists())
        self.assertEqual(self.backups()[:-1], [last_copy])
        self.night(1)
        self.assertNotIn(last_copy, self.backups())

    def test_an_upload_that_never_finished_is_no_loss(self) -> None:
        self.start()
        never, late = self.ann.ask(4), self.ann.ask(4)
        for target in never, late:
            User(self.server, "ann").send(json.dumps({"type": 8, "url": target["file_id"]}))
        self.verify()
        self.server.stop()
        self.server.start()
        self.verify()
        self.assertEqual(self.lost(), 0)
        self.assertEqual(put(late, b"late").status, 200)
        (self.folder / late["file_id"]).unlink()
        self.verify()
        self.assert_lost(1)

    def test_an_older_file_gets_its_digest_at_its_next_backup(self) -> None:
        self.start()
        file = self.send(b"older")
        (self.folder / f"{file}.type").write_text("audio/ogg")
        old = self.dir / "old"   # This is a backup without digests.
        shutil.copytree(self.folder, old)
        self.run_tool("wkim-server backup - --files-to new --previous old >stream")
        self.assertTrue((old / file).samefile(self.dir / "new" / file))
        self.assert_serves(file, b"older")
        flip(self.folder / file)
        self.verify()
        self.assert_lost(1)
        self.run_tool("wkim-server restore old --lost-files")
        self.assert_serves(file, b"older")
        self.assert_lost(0)

    def test_exports_and_imports_pass_no_damage_on(self) -> None:
        self.start()
        before, after, sound = self.send(b"before"), self.send(b"after"), self.send(b"sound")
        self.server.stop()
        flip(self.folder / before)
        self.assertIn(f"{before} is damaged", self.run_tool("wkim-server export --out bundle", 1))
        flip(self.dir / "bundle/attachments" / after)
        self.lose_everything()
        for flags in "--dry-run", "":
            self.assertIn(f"{after} is damaged", self.run_tool(f"wkim-server import bundle {flags}", 1))
        self.assertEqual(stored(self.folder), {sound, f"{sound}.type"})
        self.server.start()
        self.assert_lost(2)


class Failures(WithBackups):
    def setUp(self) -> None:
        super().setUp()
        self.start()
        self.file = self.send(b"kept")

    def back_up(self) -> None:
        self.run_tool("wkim-backup backups 1")
        self.good, self.failures = (self.metric(LAST_SUCCESS), self.backups()), self.metric("wkim_backup_failures_total")
        srv.wait_for(lambda: not self.shows_failure())
        self.assertEqual(self.backups("incomplete"), [])

    def assert_failed(self) -> None:
        srv.wait_for(lambda: self.metric("wkim_backup_failures_total") > self.failures and self.shows_failure(), 60)
        self.failures = self.metric("wkim_backup_failures_total")
        self.assertEqual((self.metric(LAST_SUCCESS), self.backups()[:1]), self.good)
        self.assertEqual((self.good[1][0] / "files" / self.file).read_bytes(), b"kept")

    def test_a_missing_share_keeps_the_messages_and_raises_the_alert(self) -> None:
        self.back_up()
        self.folder.rename(self.dir / "away")
        for _ in range(2):
            said = self.run_tool("wkim-backup backups 1", 1)
            self.assertEqual(said.count("may not be mounted"), 1, said)
            self.assert_failed()
        [messages] = self.backups("incomplete")
        self.assertIn("has all", self.shell(f"wkim-server check-backup {messages}", 3))
        self.assertIn("only the messages", self.run_tool("wkim-server backup on-node", 1))
        on_node = self.server.root / "data/backups"
        self.assertRegex(" ".join(str(each.relative_to(on_node)) for each in on_node.glob("*/*")), r"^on-node\.incomplete-\d+/node-\d+\.backup$")
        self.server.stop()
        (self.dir / "away").rename(self.folder)
        self.server.start()
        srv.wait_for(self.shows_failure)
        srv.wait_for(lambda: self.metric("wkim_verdict") == 1)   # WkimVerdictDegraded fires on this.
        self.run_tool("wkim-server backup on-node")
        self.assertEqual([each.name for each in on_node.iterdir()], ["on-node"])
        self.back_up()

    @srv.privileged
    def test_a_full_volume_keeps_the_messages(self) -> None:
        self.shell("mkdir backups; mount -t tmpfs -o size=2m none backups")
        self.addCleanup(self.shell, "umount -l backups")
        self.back_up()
        self.send(os.urandom(3 * MIB))
        self.assertIn("no space", self.run_tool("wkim-backup backups 1", 1))
        self.assert_failed()
        self.assertEqual([[each.name for each in backup.iterdir()] for backup in self.backups("incomplete")], [["cluster.backup"]])
        self.shell("mount -o remount,size=8m backups")
        self.back_up()

    def test_a_killed_job_never_counts(self) -> None:
        """A pipe in place of the older backup holds the job between the messages and its confirmation."""
        self.back_up()
        older = self.backups()[0] / "cluster.backup"
        for how in signal.SIGTERM, signal.SIGKILL:
            older.rename(self.dir / "saved")
            os.mkfifo(older)
            command = [srv.PROGRAM, "auto-backup", self.dir / "backups", "1", "-c", self.server.config]
            with subprocess.Popen(command, stderr=subprocess.DEVNULL) as job, older.open("wb"):
                self.assertIn("another backup", self.run_tool("wkim-backup backups 1", 1))
                job.send_signal(how)
                self.assertNotEqual(job.wait(60), 0)
            (self.dir / "saved").rename(older)
            self.assert_failed()
        self.back_up()

    def test_a_backup_that_cannot_start_reaches_the_verdict(self) -> None:
        (self.dir / "no-volume").touch()
        for command, code, cause in (("no-volume/wkim 1", 1, "Not a directory"), ("no-volume/wkim 1 --no-files", 1, "Not a directory"),
                                     ("--failed 'it is not mounted'", 0, "it is not mounted")):
            self.back_up()
            self.run_tool(f"wkim-backup {command}", code)
            self.assert_failed()
            srv.wait_for(lambda cause=cause: cause in self.verdict())

    def test_a_killed_node_shows_its_unfinished_backup(self) -> None:
        self.back_up()
        self.server.post("/cluster/backup/stream?files=1", {})
        mark = self.server.root / "data/data/BACKUP_FAILED"
        srv.wait_for(lambda: mark.exists() and mark.read_text())    # the backup begins once the mark has its time
        self.server.kill()
        self.server.start()
        srv.wait_for(self.shows_failure)
        self.assertEqual(self.metric(LAST_SUCCESS), self.good[0])


if __name__ == "__main__":
    unittest.main()
