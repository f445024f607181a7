#!/usr/bin/env python3
"""Attachments in a folder while the process is killed, the disk fills, or the share fails (shim.c).  No partial file
is ever readable, no acknowledged one is lost, and messages go on."""
import contextlib
import errno
import http.client
import os
import pathlib
import random
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import disks
import load

# isort: split
import server as srv
from file_store import MIB, Owner, Target, begin_put, drafts, fetch, in_folder, put, response_on, start, stored, troubles
from updates import ROOM, User

KILLS = 4 if os.environ.get("WKIM_FAULT_SHORT") else 20


def content(target: Target, size: int) -> bytes:
    return random.Random(target["file_id"]).randbytes(size)


class Files(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        self.folder = self.dir / "share"

    def start(self, options: dict[str, Any] | None = None, **more: Any) -> None:
        self.server, self.ann, self.bob = start(self, in_folder(self.folder), options, **more)

    def start_with_faults(self) -> load.Faults:
        faults = load.Faults(self.dir)
        self.start(environment=faults.environment)
        self.addCleanup(faults.end)
        return faults

    def assert_chat_works(self) -> None:
        User(self.server, "ann").send("still here", wait=1)
        self.assertTrue(self.bob.ok("/channel/messagesync", **ROOM)["messages"])

    def test_kill_9_during_uploads(self) -> None:
        self.start()
        chance = random.Random(srv.SEED)
        begun: list[tuple[Target, int]] = []
        acknowledged: set[str] = set()

        def upload_until_killed(sizes: random.Random) -> None:
            ann = Owner(self.server, "ann", self.ann.token)   # a caller keeps its last response, so threads cannot share one
            with contextlib.suppress(OSError, http.client.HTTPException):
                while True:
                    size = sizes.choice([1, 5000, 300_000, 2 * MIB])
                    target = ann.ask(size)
                    begun.append((target, size))
                    response = put(target, content(target, size))
                    assert response.status == 200, response
                    acknowledged.add(target["file_id"])

        for _ in range(KILLS):
            half, enough, first = self.ann.ask(MIB), len(acknowledged) + chance.randint(1, 15), len(begun)
            begun.append((half, MIB))
            with begin_put(half, content(half, MIB), MIB // 2), ThreadPoolExecutor(6) as pool:
                srv.wait_for(lambda: drafts(self.folder))
                uploaders = [pool.submit(upload_until_killed, random.Random(chance.random())) for _ in range(6)]
                try:
                    srv.wait_for(lambda enough=enough: len(acknowledged) >= enough)
                finally:
                    self.server.kill()
            for each in uploaders:
                each.result()
            self.assertTrue(drafts(self.folder))
            self.server.start()
            srv.wait_for(lambda: not drafts(self.folder))
            for target, size in begun[first:]:
                status, data = self.bob.read(target["file_id"])
                self.assertTrue(data == content(target, size) or (status == 404 and target["file_id"] not in acknowledged), status)
                self.assertEqual(put(target, content(target, size)).status, 412 if status == 200 else 200)
        self.assertEqual(stored(self.folder), {target["file_id"] + end for target, _ in begun for end in ("", ".type")})
        self.assertTrue(all(self.bob.read(target["file_id"]) == (200, content(target, size)) for target, size in begun))

    def test_uploads_are_refused_before_messages(self) -> None:
        disk = self.enterContext(disks.Disk(self.dir / "disk", 200 * MIB))
        self.folder = disk.path / "files"
        self.start({"dataDir": str(disk.path / "data"), **disk.options()})
        data = os.urandom(60 * MIB)
        first, second, third = (self.ann.ask(len(data)) for _ in range(3))
        with begin_put(first, data, 1) as one, begin_put(second, data, 1) as two:
            srv.wait_for(lambda: len(drafts(self.folder)) == 2)
            with begin_put(third, data, 0) as refused:   # the disk is almost empty, but the space is promised
                self.assertEqual(response_on(refused).status, 507)
            for connection in one, two:
                connection.sendall(data[1:])
                self.assertEqual(response_on(connection).status, 200)
        files = {first["file_id"]: data, second["file_id"]: data}
        while (answer := self.ann.call("/file/upload", {**ROOM, "size": 2 * MIB, "content_type": "a/b"}))[0] == 200:
            with begin_put(answer[1], data[:2 * MIB], 2 * MIB) as connection:
                if response_on(connection).status == 200:
                    files[answer[1]["file_id"]] = data[:2 * MIB]
        self.assertEqual((answer[0], answer[1]["code"]), (507, "storage_full"))
        self.assertEqual(list(troubles(self.server)), ["attachments_full"])
        self.assertGreater(disk.free(), 30 * MIB)
        self.assert_chat_works()
        self.assertEqual(put(first, data).status, 412)
        self.assertTrue(all(self.bob.read(file) == (200, expected) for file, expected in files.items()))
        (self.folder / first["file_id"]).unlink()
        srv.wait_for(lambda: not troubles(self.server))
        self.ann.store(data[:2 * MIB])

    def test_another_program_fills_the_disk_during_uploads(self) -> None:
        disk = self.enterContext(disks.Disk(self.folder, 40 * MIB))
        self.start()
        data = os.urandom(4 * MIB)
        kept, large, small = self.ann.store(data), self.ann.ask(len(data)), self.ann.ask(2)
        with begin_put(large, data, MIB) as one, begin_put(small, b"ab", 1) as two:
            srv.wait_for(lambda: sorted(draft.stat().st_size for draft in drafts(self.folder)) == [1, MIB])
            with contextlib.suppress(OSError), (disk.path / "other").open("wb", buffering=0) as other:
                while other.write(bytes(4096)):
                    pass
            two.sendall(b"b")    # its bytes fit into its last block, but its type does not fit
            self.assertEqual(response_on(two).status, 507)
            one.sendall(data[MIB:])
            self.assertEqual(response_on(one).status, 507)
        self.assertEqual((drafts(self.folder), stored(self.folder)), ([], {kept, kept + ".type"}))
        self.assertEqual((self.bob.read(kept) == (200, data), self.bob.read(large["file_id"])[0]), (True, 404))
        self.assert_chat_works()
        (disk.path / "other").unlink()
        self.assertEqual((put(large, data).status, put(small, b"ab").status), (200, 200))

    def test_the_verdict_says_full_for_as_long_as_a_photo_does_not_fit(self) -> None:
        self.enterContext(disks.Disk(self.folder, 40 * MIB))
        self.start()
        photo = os.urandom(3 * MIB)
        while (answer := self.ann.call("/file/upload", {**ROOM, "size": len(photo), "content_type": "a/b"}))[0] == 200:
            with begin_put(answer[1], photo, 0) as connection, contextlib.suppress(OSError):
                connection.sendall(photo)
                response_on(connection)
        self.server.stop()   # the new process knows of no refusal
        self.server.start()
        self.assertEqual(list(troubles(self.server)), ["attachments_full"])
        self.ann.store(b"a small file still fits")
        for name in stored(self.folder):
            (self.folder / name).unlink()
        srv.wait_for(lambda: not troubles(self.server))

    def test_the_verdict_says_full_until_a_quota_is_raised(self) -> None:
        faults = self.start_with_faults()
        target = self.ann.ask(2)
        faults.set("share", "write", errno.EDQUOT)
        self.assertEqual(put(target, b"ab").status, 507)
        failed = faults.met("share", "write")
        srv.wait_for(lambda: faults.met("share", "write") >= failed + 2)   # the node tries by itself
        self.assertEqual(list(troubles(self.server)), ["attachments_full"])
        faults.end()
        srv.wait_for(lambda: not troubles(self.server))
        self.assertEqual(drafts(self.folder), [])

    def test_no_200_unless_every_step_has_succeeded(self) -> None:
        faults = self.start_with_faults()
        for operation in "write", "sync", "folder sync", "rename", "link":
            target = self.ann.ask(2)
            with begin_put(target, b"ab", 1) as connection:
                srv.wait_for(lambda: drafts(self.folder))
                faults.set("share", operation, errno.EIO)
                connection.sendall(b"b")
                self.assertEqual(response_on(connection).status, 503, operation)
            self.assertEqual((put(target, b"ab").status, drafts(self.folder)), (503, []), operation)
            self.assertIn("Input/output error", srv.wait_for(lambda: troubles(self.server))["attachments_failing"])
            faults.end()
            placed = operation == "folder sync"
            self.assertEqual(target["file_id"] + ".type" in stored(self.folder), placed)
            self.assertEqual((put(target, b"ab").status, self.bob.read(target["file_id"])), (412 if placed else 200, (200, b"ab")))

    def test_a_share_without_hard_links_and_sendfile(self) -> None:
        faults = load.Faults(self.dir)
        for operation, error in ("link", errno.EPERM), ("sendfile", errno.EINVAL), ("folder sync", errno.EINVAL):
            faults.set("share", operation, error)
        faults.set("share", "rename", delay_ms=20)   # all would pass the check before one renames
        self.folder.mkdir()
        self.start(environment=faults.environment)
        versions = [os.urandom(MIB) for _ in range(4)]
        for _ in range(3):
            target = self.ann.ask(MIB)
            with ThreadPoolExecutor(4) as pool:
                statuses = [response.status for response in pool.map(put, [target] * 4, versions)]
            self.assertEqual(sorted(statuses), [200, 412, 412, 412])
            self.assertTrue(self.bob.read(target["file_id"]) == (200, versions[statuses.index(200)]))
        self.assertTrue(faults.met("share", "link") and faults.met("share", "sendfile"))
        self.assertEqual((drafts(self.folder), troubles(self.server)), ([], {}))

    def test_a_share_that_hangs_holds_up_nothing_else(self) -> None:
        faults = self.start_with_faults()
        url, targets = self.bob.link(self.ann.store(b"ab")), [self.ann.ask(2) for _ in range(40)]
        faults.set("share", "open", delay_ms=600_000)
        with ThreadPoolExecutor(len(targets)) as pool:
            try:
                uploads = [pool.submit(put, target, b"ab") for target in targets]
                srv.wait_for(lambda: faults.met("share", "open") > 16)   # every worker, and the watcher
                self.assert_chat_works()
                self.assertEqual(self.server.call("GET", "/manager/v1/audit", port="manager")[0], 200)   # it has a worker too
                self.assertIn("does not answer", srv.wait_for(lambda: troubles(self.server))["attachments_failing"])
                self.assertEqual((fetch(url).status, self.ann.refusal("/file/upload", **ROOM, size=1, content_type="a/b")), (503, (503, "unavailable")))
            finally:
                faults.end()
        self.assertEqual({upload.result().status for upload in uploads}, {200})
        srv.wait_for(lambda: not troubles(self.server))


if __name__ == "__main__":
    unittest.main()
