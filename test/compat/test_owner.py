"""Below level 9, the previous release marks its folder or bucket, but stores no record of that."""
import json
import pathlib
from typing import Any

from recordings import data_of
from releases import NEW, Case, command, srv, start, status

# isort: split
import client_api
from file_owner import await_trouble, erasure_state
from file_store import Owner, fetch, in_folder, stored, troubles
from test_file_life import Bucket
from updates import User


class Checks(Case):
    def place(self) -> dict[str, Any]:
        raise NotImplementedError

    def kept(self) -> set[str]:
        raise NotImplementedError

    def mark(self) -> bytes:
        raise NotImplementedError

    def server(self) -> srv.Server:
        options = {"files": {**self.place(), "deleteAfter": "1s"}, "search": {"on": False}}
        node: srv.Server = self.serve(srv.merged(client_api.OPTIONS, options), start=False, token="manager")
        client_api.open_port(node)
        return node

    def assert_deletes(self, node: srv.Server) -> None:
        file = Owner(node, "bob").store(b"scrap")
        node.post("/file/delete", {"file_id": file})
        srv.wait_for(lambda: file not in self.kept(), 60)
        self.assertEqual(troubles(node), {})

    def switch(self, node: srv.Server, program: pathlib.Path) -> None:
        node.stop()
        start(program, node)

    def at_level_8(self) -> srv.Server:
        """Like a node that has joined a cluster of that level, it does not know that earlier releases have run on the data."""
        node, empty = self.server(), start(self.old.server, self.node(cluster=client_api.OPTIONS["cluster"]))
        self.assertEqual(empty.stop(), 0)
        (data_of(empty) / "state/FORMAT").write_text("wkim store 10\n")
        data_of(node).parent.mkdir(exist_ok=True)
        data_of(empty).rename(data_of(node))
        self.assertEqual(status(start(self.old.server, node))["level"], 8)
        return node

    def check(self) -> None:
        original, copy = self.at_level_8(), self.server()
        User(original, "ann").ok("/channel", subscribers=["ann", "bob"])
        picture = Owner(original, "ann").store(b"picture")
        User(original, "ann").send(json.dumps({"type": 2, "url": picture}))
        command(self.old.server, original, "backup", "night")
        backup = original.root / "data/backups/night"
        self.assert_deletes(original)
        original.stop()
        mark = self.mark()
        self.assertIn(b"level 8", mark)

        command(NEW, copy, "restore", backup)
        start(NEW, copy)
        online = self.server()
        start(NEW, online)
        command(NEW, online, "restore", backup, "--online")
        for node in copy, online:
            await_trouble(node, "attachments_unowned")
            node.post("/file/delete", {"file_id": picture})
            node.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")
            srv.wait_for(lambda node=node: "erasure_delayed" in node.tail(100))
        online.stop()
        self.assertEqual((self.kept(), self.mark()), ({picture}, mark))

        # The raise is followed by a restart at once, after which only the record shows whose the mark is.
        start(NEW, original)
        srv.wait_for(lambda: b"level 9" in self.mark(), 30, "the renewal of the mark")
        for program in NEW, self.old.server, NEW:
            self.switch(original, program)
            self.assert_deletes(original)
            self.assertEqual(self.mark().split()[:4], mark.split()[:4], "the place or its owner has changed")
        await_trouble(copy, "attachments_copy")
        srv.wait_for(lambda: erasure_state(copy, "ann") == "done")
        self.assertEqual(fetch(Owner(original, "bob").link(picture)).body, b"picture")


class InFolder(Checks):
    def place(self) -> dict[str, Any]:
        return in_folder(self.folder / "share")

    def kept(self) -> set[str]:
        return {name.removesuffix(".type") for name in stored(self.folder / "share")}

    def mark(self) -> bytes:
        return b"".join(path.read_bytes() for path in self.folder.glob("share/meta/owner"))

    def test_the_original_keeps_the_mark_and_its_copies_delete_nothing(self) -> None:
        self.check()


class InBucket(Checks):
    def place(self) -> dict[str, Any]:
        return {"s3": {"publicUrl": f"http://127.0.0.1:{self.bucket.server_port}"}}

    def kept(self) -> set[str]:
        return set(self.bucket.objects) - {"meta/owner"}

    def mark(self) -> bytes:
        return self.bucket.objects.get("meta/owner", b"")

    def test_the_original_keeps_the_mark_and_its_copies_delete_nothing(self) -> None:
        self.bucket = self.enterContext(Bucket())
        self.addCleanup(self.bucket.shutdown)
        self.check()
