"""One cluster owns a folder or a bucket: what both must do beside copies of that cluster."""
import json
import re
import shutil
import subprocess
from typing import Any

import client_api
import server as srv
from file_store import Owner, fetch, put, start, troubles
from receiver import Receiver
from updates import ROOM, User
from visibility import erase

UPLOAD = {**ROOM, "size": 1, "content_type": "a/b"}


def command(node: Any, *words: object, code: int = 0) -> str:
    done = subprocess.run([srv.PROGRAM, *map(str, words), "--config", node.config], text=True, timeout=120, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == code, done.stdout
    return done.stdout


def keys(node: Any) -> set[str]:
    return {reason["key"] for reason in node.call("GET", "/cluster/health")[1]["reasons"]}


def await_trouble(node: Any, *expected: str) -> None:
    def check() -> None:
        found = troubles(node)
        found.pop("attachments_lost", None)   # A copy misses what the original has deleted.
        assert sorted(found) == sorted(expected), found
    srv.eventually(check, 60)


def with_short_lease(mark: bytes) -> bytes:
    """The owner promises its renewals in the mark, so this makes the hour of silence a second."""
    return re.sub(rb"lease \d+", b"lease 1", mark)


def erasure_state(node: Any, uid: str) -> str:
    return str(node.call("GET", f"/manager/v1/user/erase?uid={uid}", port="manager")[1]["state"])


class OwnerChecks(srv.Running):
    """Mix-in for a test case that has a place for files, and can reach into it."""

    files: Any        # gives the section of the configuration
    kept: Any         # gives the ids of the files
    read_mark: Any    # gives its bytes, which are empty if there is none
    write_mark: Any
    assertEqual: Any  # noqa: N815
    assertIn: Any     # noqa: N815

    def settings(self) -> dict[str, Any]:
        return {**self.files(), "deleteAfter": "1s"}

    def begin(self, options: dict[str, Any] | None = None) -> None:
        """The original has a picture in a message, an avatar, its mark and a backup."""
        self.options = srv.merged({"storage": {"sync": False}}, options or {})
        self.original, self.ann, self.bob = start(self, self.settings(), self.options)
        self.picture = self.ann.store(b"picture")
        self.message = User(self.original, "ann").send(json.dumps({"type": 2, "url": self.picture}))
        avatar = self.ann.ok("/file/upload", avatar=True, size=2, content_type="image/png")
        put(avatar, b"me")
        self.all = {self.picture, avatar["file_id"]}
        self.assert_deletes(self.original)
        command(self.original, "backup", "night")
        self.backup = self.original.root / "data/backups/night"

    def another(self) -> Any:
        """A server with the original's settings and no data."""
        options = {key: self.original.options[key] for key in (*client_api.OPTIONS, *self.options) if key != "cluster"}
        node = self.serve({**options, "cluster": {"slotCount": 4}}, start=False, token="manager")
        client_api.open_port(node)
        return node

    def restored(self, *flags: str) -> Any:
        node = self.another()
        command(node, "restore", self.backup, *flags)
        return node.start()

    def ask_to_delete(self, node: Any) -> str:
        file = Owner(node, "bob").store(b"scrap")
        self.assertEqual(node.post("/file/delete", {"file_id": file})[0], 200)
        return file

    def assert_deletes(self, node: Any) -> None:
        file = self.ask_to_delete(node)
        srv.wait_for(lambda: node.post("/file/get", {"file_id": file})[1]["state"] == "deleted", 60)
        self.assertEqual(file in self.kept(), False)

    def try_to_destroy(self, copy: Any) -> None:
        """By a recall, by an id and by an erasure.  The erasure asks for the mark after the others have become due."""
        User(copy, "ann").ok("/message/revoke", message_id=self.message)
        self.assertEqual(copy.post("/file/delete", {"file_id": self.picture})[0], 200)
        erase(copy, "ann")
        self.assert_deletes(self.original)
        self.assertEqual(copy.post("/file/get", {"file_id": self.picture})[1]["state"], "deleting")
        self.assertEqual((self.all - self.kept(), fetch(self.bob.link(self.picture)).body), (set(), b"picture"))
        self.assertEqual(troubles(self.original), {})

    def renew(self) -> None:
        """A node renews the mark when it starts."""
        self.original.stop()
        self.original.start()

    def shorten_the_hour(self) -> None:
        self.write_mark(with_short_lease(self.read_mark()))

    def test_a_copy_that_has_seen_a_renewal_never_deletes(self) -> None:
        self.begin()
        copy = self.restored()
        await_trouble(copy, "attachments_waiting")
        self.renew()
        await_trouble(copy, "attachments_copy")
        self.assertIn("belongs to a copy", subprocess.run([srv.PROGRAM, "status", "--config", copy.config], text=True, check=False,
                                                          capture_output=True).stdout)
        self.try_to_destroy(copy)
        self.original.stop()
        copy.stop()
        self.shorten_the_hour()
        copy.start()
        await_trouble(copy, "attachments_copy")
        erase(copy, "bob")
        self.assertEqual(self.all - self.kept(), set())

    def test_silence_gives_the_place_to_a_restored_cluster_until_the_original_returns(self) -> None:
        self.begin()
        self.original.stop()
        heir = self.restored()
        await_trouble(heir, "attachments_waiting")
        file = self.ask_to_delete(heir)
        for uid in "cleo", "dora":   # The first one waits, and does not hold up the second.
            Owner(heir, uid)
            heir.call("POST", "/manager/v1/user/erase", {"uid": uid}, port="manager")
        srv.wait_for(lambda: heir.call("GET", "/manager/v1/user/erase?uid=dora", port="manager")[1]["slots_done"] >= 3)
        self.assertEqual((erasure_state(heir, "cleo") == "done", file in self.kept()), (False, True))
        self.shorten_the_hour()
        await_trouble(heir)
        srv.wait_for(lambda: file not in self.kept() and erasure_state(heir, "cleo") == erasure_state(heir, "dora") == "done", 60)

        self.original.start()
        for node in heir, self.original:
            await_trouble(node, "attachments_disputed")
        waiting = [self.ask_to_delete(node) for node in (heir, self.original)]
        self.assertIn("wkim-server proceed", json.dumps(heir.call("GET", "/cluster/health")[1]))
        self.assertIn("loses those files", command(self.original, "proceed", "--yes"))
        await_trouble(heir, "attachments_copy")
        await_trouble(self.original)
        srv.wait_for(lambda: waiting[1] not in self.kept(), 60)
        self.assertEqual(self.kept(), {*self.all, waiting[0]})

    def test_a_copy_of_the_data_folder_and_a_stranger_do_not_disturb_the_original(self) -> None:
        self.begin()
        self.original.stop()
        copy = self.another()
        shutil.copytree(self.original.root / "data/data", copy.root / "data/data")
        copy.start()
        await_trouble(copy, "attachments_waiting")
        stranger = self.another().start()
        stranger.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")
        await_trouble(stranger, "attachments_waiting")
        self.original.start()
        for node in copy, stranger:
            await_trouble(node, "attachments_copy")
        srv.wait_for(lambda: erasure_state(stranger, "ann") == "done")
        self.try_to_destroy(copy)

    def test_a_rehearsal_leaves_the_original_alone(self) -> None:
        receiver = Receiver()
        self.addCleanup(receiver.close)  # type: ignore[attr-defined]
        receiver.status = 500   # So the backup has webhooks that wait.
        self.begin({"webhook": {"httpAddr": receiver.url, "focusEvents": ["msg.notify"]}})
        self.assertEqual(self.original.post("/file/delete", {"file_id": self.picture})[0], 200)
        srv.wait_for(lambda: self.picture not in self.kept())
        self.assertIn("has data", command(self.original, "restore", self.backup, "--online", "--rehearsal", code=1))
        self.assertEqual("rehearsal" in keys(self.original), False)
        self.original.stop()
        self.shorten_the_hour()
        mark, requests = self.read_mark(), len(receiver.requests)
        online = self.another()
        offline = self.restored("--rehearsal")
        offline.stop()
        seeded = ["--set", f"cluster.seed=127.0.0.1:{self.original.ports['cluster']}", "--set", "cluster.joinToken=" + "a1" * 16]
        self.assertIn("a rehearsal starts alone", command(offline, *seeded, code=78))
        offline.start()
        for copy in offline, online:
            if copy is online:
                self.write_mark(mark := re.sub(rb"lease \d+", b"lease 3600", mark))   # An empty cluster would take over too.
                command(copy.start(), "restore", self.backup, "--online", "--rehearsal")
            User(copy, "bob").send("heard by nobody")
            copy.stop()
            copy.start()
            self.assertIn("rehearsal", keys(copy))
            erase(copy, "ann")
            self.assertIn("makes no backups", command(copy, "backup", "again", code=1))
            self.assertIn("waits for nothing", command(copy, "proceed", "--yes", code=1))
            copy.stop()   # That tries all webhooks once more.
            self.assertEqual((self.kept(), self.read_mark(), len(receiver.requests)), (self.all - {self.picture}, mark, requests))

    def test_a_place_without_the_id_takes_no_uploads_until_it_is_chosen(self) -> None:
        self.begin()
        self.original.stop()
        self.write_mark(re.sub(rb"place \d+", b"place 77", self.read_mark()))
        self.original.start()
        await_trouble(self.original, "attachments_missing")
        status, answer = self.bob.call("/file/upload", UPLOAD)
        self.assertEqual((status, "not this cluster's" in answer["msg"]), (503, True))
        self.assertIn("mount it instead", command(self.original, "proceed", "--yes"))
        await_trouble(self.original)
        self.assert_deletes(self.original)

    def test_silence_without_a_mark_proves_nothing(self) -> None:
        """The original may run a release that keeps none."""
        self.begin()
        self.original.stop()
        self.write_mark(re.sub(rb"level \d+", b"level 8", with_short_lease(self.read_mark())))
        heir = self.restored()
        await_trouble(heir, "attachments_unowned")
        file = self.ask_to_delete(heir)
        command(heir, "proceed", "--yes")
        await_trouble(heir)
        srv.wait_for(lambda: file not in self.kept(), 60)
