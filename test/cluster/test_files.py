"""Attachments in a folder that three nodes share, or fail to share."""
import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest
from typing import Any

import three
from three import srv

# isort: split
from file_owner import UPLOAD, await_trouble, command, with_short_lease
from file_store import Owner, begin_put, drafts, fetch, in_folder, put, response_on, start, stored, troubles
from updates import ROOM, User
from visibility import erase


def at(node: Any, url: str) -> str:
    return f"http://127.0.0.1:{node.ports['client']}/" + url.split("/", 3)[3]


class Files(three.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        self.folder = self.dir / "shared"
        self.cluster, _, _ = start(self, in_folder(self.folder))
        self.nodes = self.cluster.nodes
        self.ann, self.bob = Owner(self.nodes[0], "ann"), Owner(self.nodes[1], "bob")

    def restart(self, node: Any, folder: object) -> None:
        node.stop()
        node.options = srv.merged(node.options, {"files": {"dir": str(folder)}})
        node.write_config()
        node.start(60)

    def test_a_loss_that_one_node_finds_clears_on_all(self) -> None:
        first, second, third = self.nodes
        missing, damaged = files = [self.ann.store(b"right") for _ in range(2)]
        for file in files:
            User(first, "ann").send(json.dumps({"type": 8, "url": file}))
        backup = srv.eventually(lambda: first.post("/cluster/backup", {"name": "one"})[1]["dir"])
        (self.folder / missing).unlink()
        (self.folder / damaged).write_bytes(b"wrong")
        self.assertEqual(second.post("/cluster/verify", {})[0], 200)
        srv.eventually(lambda: self.assertIn("(2)", troubles(third).get("attachments_lost", "")), 60)
        second.kill()
        subprocess.run([srv.PROGRAM, "restore", backup, "--lost-files", "-c", third.config], check=True, timeout=60, stdout=subprocess.DEVNULL)
        srv.wait_for(lambda: not troubles(first) and not troubles(third), 60)
        self.assertEqual([(self.folder / file).read_bytes() for file in files], [b"right"] * 2)

    def test_every_node_takes_every_url_and_one_may_die(self) -> None:
        first, second, third = self.nodes
        self.assertEqual(troubles(first), {})
        dying, living = self.ann.ask(2), self.ann.ask(2)
        with begin_put({**dying, "url": at(third, dying["url"])}, b"ab", 1), begin_put({**living, "url": at(second, living["url"])}, b"cd", 1) as upload:
            srv.wait_for(lambda: len(drafts(self.folder)) == 2)
            third.kill()
            self.assertEqual(put(dying, b"ab").status, 200)
            srv.eventually(lambda: self.ann.store(b"meanwhile"), 60)
            third.start(60)
            srv.wait_for(lambda: len(drafts(self.folder)) == 1)   # its own, and not the other node's
            upload.sendall(b"d")
            self.assertEqual(response_on(upload).status, 200)
        url = srv.eventually(lambda: self.bob.link(living["file_id"]))
        self.assertEqual([fetch(at(node, url)).body for node in self.nodes], [b"cd"] * 3)
        self.assertEqual(put({**dying, "url": at(third, dying["url"])}, b"xy").status, 412)
        erase(second, "ann")
        self.assertEqual((stored(self.folder), troubles(first)), (set(), {}))

    def test_a_replaced_node_begins_no_folder_on_an_empty_mount_point(self) -> None:
        first, _, third = self.nodes
        self.ann.store(b"ab")
        third.stop()
        shutil.rmtree(third.root / "data/data")
        (self.dir / "mount").mkdir()
        self.restart(third, self.dir / "mount")
        await_trouble(first, "attachments_missing")
        self.assertEqual((Owner(third, "cleo").call("/file/upload", UPLOAD)[0], list((self.dir / "mount").iterdir())), (503, []))
        self.ann.store(b"the others go on")

    def test_a_recovered_cluster_watches_before_it_deletes(self) -> None:
        first, *lost = self.nodes
        file = self.ann.store(b"ab")
        for node in lost:
            node.kill()
        srv.eventually(lambda: command(first, "recover", 1002, 1003, "--yes"), 60)
        await_trouble(first, "attachments_waiting")
        self.assertEqual(first.post("/file/delete", {"file_id": file})[0], 200)
        self.assertIn(file, stored(self.folder))
        (self.dir / "mark").write_bytes(with_short_lease((self.folder / "meta/owner").read_bytes()))
        (self.dir / "mark").replace(self.folder / "meta/owner")
        srv.wait_for(lambda: not stored(self.folder) and not troubles(first), 60)

    def test_nodes_with_different_folders_refuse_uploads(self) -> None:
        first, _, third = self.nodes
        file, target = self.ann.store(b"ab"), self.bob.ask(2)
        copy = shutil.copytree(self.folder, self.dir / "copy")   # it has the same key

        def assert_refused(cause: str, *nodes: Any) -> None:
            for node in nodes:
                status, answer = Owner(node, "bob").call("/file/upload", {**ROOM, "size": 1, "content_type": "a/b"})
                self.assertEqual((status, cause in answer.get("msg", "")), (503, True), answer)
            self.assertIn("attachments_differ", troubles(first))

        self.restart(third, "")
        srv.eventually(lambda: assert_refused("node 1003 does not use files.dir", *self.nodes[:2]))
        self.restart(third, copy)
        srv.eventually(lambda: assert_refused("has another folder", *self.nodes))
        self.assertEqual((put(target, b"cd").status, self.bob.read(file)), (503, (200, b"ab")))
        erase(first, "ann")
        self.assertEqual((stored(self.folder), stored(copy)), (set(), set()))
        self.restart(third, self.folder)
        srv.wait_for(lambda: not troubles(first))
        self.assertEqual(put({**target, "url": at(third, target["url"])}, b"cd").status, 200)


if __name__ == "__main__":
    unittest.main()
