"""A file ends with its last message, and its bytes are then deleted.  test/unit/node/test_files.c lets a week pass."""
import http.server
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import server as srv
from file_store import Owner, fetch, in_folder, put, start, stored, troubles
from updates import ROOM, User, edit
from visibility import erase

ENDED, HIDDEN, LINKED = (403, "file_ended"), (403, "channel_not_accessible"), (200, None)


class Bucket(http.server.ThreadingHTTPServer):
    """Keeps objects in memory, and checks no signature.  test/deploy has a real one."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), BucketRequest)
        self.objects: dict[str, bytes] = {}
        self.refuses = ""   # a part of the request lines that get 403
        self.passed_over: set[str] = set()   # These names count towards a page of a listing, and are not shown.
        self.hides = False  # It has versions, and does not list them.
        self.lacks_versions = False  # It names a version of each object, and answers their listing with 501.
        self.marks_deletions = False
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()


class BucketRequest(http.server.BaseHTTPRequestHandler):
    server: Bucket

    def serve(self) -> None:
        url, objects = urlsplit(self.path), self.server.objects
        name, status, body = url.path.removeprefix("/chat/"), 200, b""
        if self.server.refuses and self.server.refuses in self.requestline:
            status, body = 403, b"<Error><Code>AccessDenied</Code></Error>"
        elif self.server.lacks_versions and "versions=" in url.query:
            status, body = 501, b"<Error><Code>NotImplemented</Code></Error>"
        elif self.command == "PUT":
            objects[name] = self.rfile.read(int(self.headers["Content-Length"]))
        elif self.command == "DELETE":
            objects.pop(name, None)
        elif name:
            status, body = (200, objects[name]) if name in objects else (404, b"<Error><Code>NoSuchKey</Code></Error>")
        else:
            body = self.listing(dict(parse_qsl(url.query)))
        self.send_response(status)
        if (self.server.hides or self.server.lacks_versions) and name and status == 200:
            self.send_header("x-amz-version-id", "v1")
        if self.server.marks_deletions and self.command == "DELETE":
            self.send_header("x-amz-delete-marker", "true")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def listing(self, query: dict[str, str]) -> bytes:
        names = sorted({*self.server.objects, *self.server.passed_over})
        rest = [name for name in names if name.startswith(query.get("prefix", "")) and name > query.get("continuation-token", "&")[:-1]]
        shown = "".join(f"<Contents><Key>{name}</Key></Contents>" for name in rest[:2] if name in self.server.objects)
        more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{rest[1]}&amp;</NextContinuationToken>" if rest[2:] else ""
        return f"<ListBucketResult>{more}{shown}</ListBucketResult>".encode()

    do_GET = do_PUT = do_DELETE = serve  # noqa: N815

    def log_message(self, *_: Any) -> None:
        pass


class Life(srv.Running, unittest.TestCase):
    """Helpers, for a node with a folder."""

    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))

    def place(self) -> dict[str, Any]:
        return in_folder(self.dir / "files")

    def kept(self) -> set[str]:
        return {name.removesuffix(".type") for name in stored(self.dir / "files")}

    def start(self, options: dict[str, Any] | None = None, **files: Any) -> None:
        self.server, self.ann, self.bob = start(self, {**self.place(), **files}, srv.merged({"storage": {"sync": False}}, options or {}))
        self.backend = User(self.server, "ann")

    def upload(self, content_type: str = "image/png", **more: Any) -> str:
        target = self.ann.ok("/file/upload", **{**ROOM, **more}, size=2, content_type=content_type)
        self.assertEqual(put(target, b"ab").status, 200)
        return str(target["file_id"])

    def send(self, *files: str, uid: str = "ann", **more: Any) -> str:
        """As the user, with escaped slashes."""
        return User(self.server, uid).send(json.dumps({"type": 2, "urls": files}).replace("/", "\\/"), **{"enforce": True, **more})

    def change(self, message: str, text: str, version: int = 0, uid: str = "ann") -> None:
        User(self.server, uid).ok("/message/update", **edit(message, json.dumps({"type": 1, "content": text}), version), enforce=True)

    def link(self, file: str, uid: str = "bob", **channel: Any) -> tuple[int, str | None]:
        result: tuple[int, str | None] = User(self.server, uid, **channel).refusal("/file/links", file_ids=[file])
        return result

    def get(self, file: str) -> dict[str, Any]:
        status, answer = self.server.post("/file/get", {"file_id": file})
        self.assertEqual(status, 200, answer)
        return dict(answer)

    def listed(self, reader: Any = None, **body: Any) -> list[str]:
        return [file["file_id"] for file in (reader or self.bob).ok("/file/list", **ROOM, **body)["files"]]

    def metric(self, name: str) -> float:
        found = re.search(rf"^{name}\S* (\S+)$", self.server.call("GET", "/metrics", port="manager")[1], re.M)
        assert found, name
        return float(found[1])

    def await_kept(self, files: set[str]) -> None:
        srv.eventually(lambda: self.assertEqual(self.kept(), files), 60)

    def check_every_end(self) -> None:
        self.start({"retention": {"on": False}}, deleteAfter="1s")
        trimmed, recalled, edited, deleted, expired, erased, live, loose = (self.upload() for _ in range(8))
        self.send(trimmed)
        messages = {file: self.send(file) for file in (recalled, edited, deleted, live)}
        self.send(expired, expire=1)
        self.send(trimmed, recalled, edited, deleted, expired, uid="bob")   # a quote keeps nothing
        self.backend.ok("/messages/retention", through_seq=1)
        self.backend.ok("/message/revoke", message_id=messages[recalled])
        self.change(messages[edited], "no picture")
        self.backend.ok("/message/delete", message_ids=[int(messages[deleted])])
        self.assertEqual([self.link(file, uid) for file in (trimmed, recalled, edited, deleted) for uid in ("ann", "bob")], [ENDED] * 8)
        srv.wait_for(lambda: self.link(expired) == ENDED)
        self.send(trimmed, recalled, edited, deleted, expired)
        self.change(messages[edited], edited, 1)
        self.await_kept({erased, live, loose})
        self.assertEqual((self.listed(), self.link(live), self.link(loose), self.link(recalled)), ([live], LINKED, LINKED, ENDED))
        srv.wait_for(lambda: (self.metric(r"wkim_files\b"), self.metric("wkim_files_bytes")) == (3, 6))

        self.backend.ok("/channel/delete", purge=1)
        self.await_kept({erased, loose})
        avatar = self.upload(avatar=True, channel_id="")
        other = self.bob.ok("/file/upload", channel_id="ann", channel_type=1, size=1, content_type="a/b")
        put(other, b"b")
        self.assertIn(avatar, self.kept())
        erase(self.server, "ann")
        self.assertEqual(self.kept(), {other["file_id"]})
        srv.wait_for(lambda: self.metric(r"wkim_files\b") == 1)

    def check_deletion_by_id(self) -> None:
        self.start()
        target = self.ann.ask(2)
        file, kept = target["file_id"], self.upload()
        put(target, b"ab")
        self.send(file, kept)
        self.assertEqual(self.server.call("POST", "/manager/v1/file/delete", {"file_id": file}, port="manager")[0], 200)
        self.server.kill()
        self.server.start()
        self.assertEqual((self.link(file), self.listed()), (ENDED, [kept]))
        srv.wait_for(lambda: self.get(file)["state"] == "deleted")
        self.assertEqual((self.kept(), "url" in self.get(file)), ({kept}, False))
        put(target, b"ab")   # its URL has not expired
        self.assertEqual((self.link(file), self.server.post("/file/delete", {"file_id": file})[0]), (ENDED, 200))
        unknown = file[:-8] + "0" * 8
        self.assertEqual([self.server.post("/file/delete", {"file_id": each})[1]["code"] for each in (unknown, "x", "")],
                         ["not_found", "invalid_request", "invalid_request"])
        self.assertEqual(self.get(unknown)["state"], "unrecorded")
        self.assertEqual([self.ann.call(path, {"file_id": kept})[0] for path in ("/file/get", "/file/delete")], [404, 404])

    def set_avatar(self, avatar: str, **whose: Any) -> None:
        self.assertEqual(self.server.post("/profile/set", {**whose, "avatar": avatar})[0], 200)

    def await_state(self, file: str, state: str) -> None:
        srv.eventually(lambda: self.assertEqual(self.get(file)["state"], state))

    def report(self, message: str, uid: str = "bob") -> None:
        User(self.server, uid).ok("/message/report", message_id=message, reason="spam")

    def dismiss(self, count: int = 100) -> None:
        ids = [item["id"] for item in self.server.call("GET", "/manager/v1/reports", port="manager")[1]["items"]][:count]
        self.assertEqual(self.server.call("POST", "/manager/v1/reports/dismiss", {"ids": ids}, port="manager")[0], 200)

    def check_evidence(self) -> None:
        self.start(deleteAfter="1s")
        recalled, erased, hidden, witness, quoted = (self.upload() for _ in range(5))
        first, second = self.send(recalled), self.send(erased, file_ids=[hidden])
        for message in first, second, self.send(quoted, uid="bob"):
            self.report(message)
        for message in first, self.send(witness):
            self.backend.ok("/message/revoke", message_id=message)
        self.await_kept({recalled, erased, hidden, quoted})
        erase(self.server, "ann")
        self.assertEqual(self.kept(), {recalled, erased, hidden})
        self.assertEqual((self.link(erased), fetch(self.get(erased)["url"]).body), (ENDED, b"ab"))
        self.dismiss(2)   # The newest message is first.
        self.await_kept({recalled})
        self.dismiss()
        self.await_kept(set())

    def command(self, *words: object) -> str:
        done = subprocess.run([srv.PROGRAM, *map(str, words), "--config", self.server.config], capture_output=True, text=True, check=False)
        self.assertIn(done.returncode, (0, 1), done)
        return done.stdout + done.stderr

    def take_over(self) -> None:
        """The place has the mark of the former data, or none yet."""
        srv.wait_for(lambda: {"attachments_waiting", "attachments_unowned"} & troubles(self.server).keys())
        self.command("proceed", "--yes")

    def check_newer_files(self, *flags: object) -> tuple[str, int]:
        """Returns what the restore has said, and how many files were counted after it."""
        self.start(deleteAfter="1h")
        old = self.upload()
        self.send(old)
        self.command("backup", "early")
        recalled, sent_again = self.upload(), self.upload(for_message=True)
        self.backend.ok("/message/revoke", message_id=self.send(recalled))
        direct = self.upload(channel_id="bob", channel_type=1)   # The backup does not know this channel.
        self.server.stop()
        shutil.rmtree(self.server.root / "data/data")
        said = self.command("restore", self.server.root / "data/backups/early", *flags)
        self.server.start()
        self.take_over()
        counted = srv.wait_for(lambda: self.metric(r"wkim_files\b"))
        self.send(recalled, uid="bob")
        self.send(sent_again)
        self.assertEqual([self.link(file) for file in (old, recalled, sent_again)], [LINKED, ENDED, LINKED])
        self.assertEqual(self.link(direct, channel_id="ann", channel_type=1), ENDED)
        self.assertEqual((self.get(recalled)["state"], self.kept()), ("unrecorded", {old, recalled, sent_again, direct}))
        self.assertEqual([self.server.post("/file/delete", {"file_id": file})[0] for file in (recalled, direct, old[:-8] + "0" * 8)], [200, 200, 404])
        self.await_kept({old, sent_again})
        return said, int(counted)


class InFolder(Life):
    def test_a_report_keeps_its_files_until_it_is_dismissed(self) -> None:
        self.check_evidence()

    def test_a_lost_file_that_only_a_report_holds_is_noticed(self) -> None:
        self.start(deleteAfter="1h")
        evidence = self.upload()
        self.report(self.send(evidence))
        erase(self.server, "ann")
        (self.dir / "files" / evidence).unlink()
        self.command("verify")
        srv.eventually(lambda: self.assertIn(evidence, troubles(self.server).get("attachments_lost", "")))
        self.dismiss()
        srv.eventually(lambda: self.assertNotIn("attachments_lost", troubles(self.server)), 90)

    def test_an_avatar_ends_with_its_last_profile(self) -> None:
        self.start({"clientApi": {"selfService": True}}, deleteAfter="1h")
        shared, other = (self.upload(avatar=True, channel_id="") for _ in range(2))
        self.ann.ok("/profile/set", avatar=shared)
        self.bob.ok("/profile/set", avatar=shared)   # He has not uploaded it, so he does not hold it.
        self.set_avatar(shared, **ROOM)
        self.ann.ok("/profile/set", avatar=other)
        self.await_state(other, "carried")
        self.await_state(shared, "carried")
        self.backend.ok("/channel/delete", purge=1)
        self.await_state(shared, "ended")
        self.assertEqual(self.bob.refusal("/file/links", file_ids=[shared]), ENDED)
        self.assertEqual([link["file_id"] for link in self.bob.ok("/file/links", file_ids=[shared, other])["links"]], [other])
        self.ann.ok("/profile/set", avatar=shared)
        self.await_state(shared, "carried")
        self.await_state(other, "ended")
        (self.dir / "files" / shared).unlink()
        self.command("verify")
        srv.eventually(lambda: self.assertIn(shared, troubles(self.server).get("attachments_lost", "")))
        older = other[:-6] + "0" * 6   # An id from below level 10 has no mark.
        shutil.copy(self.dir / "files" / other, self.dir / "files" / older)
        self.assertEqual([self.server.post("/file/delete", {"file_id": file})[0] for file in (shared, older)], [200, 200])
        self.await_kept({other})

    def test_held_deletion_runs_when_it_is_released(self) -> None:
        self.start()
        file = self.upload()
        with self.server.hold("deletion"):
            self.server.stop()  # This ends any deletion that began before the hold.
            self.assertEqual(self.server.start().post("/file/delete", {"file_id": file})[0], 200)
            for _ in range(2):
                srv.wait_for(lambda: self.metric("wkim_files_deleting") == 1)  # The deleter has seen it.
                self.assertEqual(self.server.stop(), 0)
                self.server.start()
            self.assertEqual((self.kept(), self.get(file)["state"]), ({file}, "deleting"))
        self.await_kept(set())
        srv.wait_for(lambda: self.get(file)["state"] == "deleted")

    def test_files_that_are_newer_than_a_backup_are_counted_hidden_and_deletable(self) -> None:
        said, counted = self.check_newer_files()
        self.assertEqual(("3 attachments (6 bytes) are newer" in said, counted), (True, 4))
        srv.wait_for(lambda: (self.metric(r"wkim_files\b"), self.metric("wkim_files_bytes")) == (2, 4))
        self.server.stop()
        self.assertNotIn("rror", self.command("check-data") + self.command("export", "--out", self.dir / "bundle"))

    def test_a_message_lists_the_files_that_its_payload_hides(self) -> None:
        self.start(deleteAfter="1s")
        first, second, third, plain = (self.upload(for_message=True) for _ in range(4))
        self.send(uid="bob", file_ids=[first])
        self.assertEqual(self.link(first), HIDDEN)
        message = self.send(plain, file_ids=[first, second, first])
        self.assertEqual((self.link(first), self.listed()), (LINKED, [plain, first, second]))
        self.assertNotIn(first, json.dumps(self.backend.history()))
        self.change(message, "another secret")
        self.assertEqual(self.listed(), [first, second])
        self.ann.ok("/message/update", **ROOM, **edit(message, "a third", 1, file_ids=[second, third]))
        self.await_kept({second, third})
        self.assertEqual(self.ann.refusal("/message/update", **ROOM, **edit(message, "a third", 1, file_ids=[third]))[0], 409)
        self.change(message, "none", 2)
        other = self.upload()
        self.backend.ok("/message/update", **edit(self.send(file_ids=[other]), "none", file_ids=[]))
        self.await_kept({second, third})

        self.server.stop()
        self.command("export", "--out", self.dir / "bundle")
        shutil.rmtree(self.server.root / "data/data")
        self.command("import", self.dir / "bundle")
        self.server.start()
        self.take_over()
        self.assertCountEqual(self.listed(), [second, third])
        self.backend.ok("/message/revoke", message_id=message)
        self.await_kept(set())

    def test_wrong_file_ids_store_nothing(self) -> None:
        self.start()
        file, direct = self.upload(), self.upload(channel_id="bob", channel_type=1)
        message = self.send()
        for ids, cause in (["x"], "file_ids[0] is not"), ([file, direct], "file_ids[1] belongs"), ([file] * 101, "at most 100"):
            for path, body in ("/message/send", {"from_uid": "ann", "payload": "eA=="}), ("/message/update", edit(message, "x")):
                status, answer = self.backend.post(path, **body, file_ids=ids)
                self.assertEqual((status, cause in str(answer)), (400, True), answer)
        self.assertEqual(self.backend.post("/message/send", from_uid="ann", payload="eA==", file_ids=[file], header={"no_persist": 1})[0], 400)
        self.assertEqual((len(self.backend.history()), self.get(file)["state"]), (1, "uploaded"))

    def test_every_end_of_a_message_ends_its_file(self) -> None:
        self.check_every_end()
        self.assertGreater(self.metric("wkim_files_free_bytes"), 0)

    def test_a_file_is_deleted_by_its_id(self) -> None:
        self.check_deletion_by_id()

    def test_retention_deletes_the_files_of_its_messages(self) -> None:
        self.start({"retention": {"on": True, "maxMessages": 2, "scanInterval": "1s"}}, deleteAfter="1s")
        logo, *files = (self.upload() for _ in range(6))
        for file in files:
            self.send(file, logo)
        self.await_kept({logo, *files[3:]})
        self.assertEqual(self.listed(), [files[4], logo, files[3], logo])

    def test_a_file_lasts_until_its_last_message_and_its_bytes_until_the_key_is_set(self) -> None:
        self.start()
        file, thumbnail = self.upload(), self.upload()
        first, second = self.send(file, thumbnail), self.send(file, uid="bob", enforce=False)
        self.change(first, thumbnail)
        self.change(second, "still " + file, uid="bob")
        self.assertEqual((self.link(file), self.listed()), (LINKED, [file, thumbnail]))
        self.backend.ok("/message/revoke", message_id=second)
        self.assertEqual((self.link(file), self.link(thumbnail), self.listed()), (ENDED, LINKED, [thumbnail]))
        found = self.get(file)
        self.assertEqual((found["state"], found["size"], found["content_type"], fetch(found["url"]).body), ("ended", 2, "image/png", b"ab"))
        later = self.upload()
        self.server.post("/file/delete", {"file_id": later})
        self.await_kept({file, thumbnail})   # so the worker has passed the other one over
        self.server.stop()
        self.server.options = srv.merged(self.server.options, {"files": {"deleteAfter": "1s"}})
        self.server.write_config()
        self.server.start()
        self.await_kept({thumbnail})

    def test_a_message_carries_its_file_however_the_slashes_are_written(self) -> None:
        self.start(deleteAfter="1s")
        slashes = "%2F", "%2f", "%252F", "\\u002f", "&#x2F;", "&#47;"
        files, witness = [self.upload() for _ in slashes], self.upload()
        plain = self.send(*files, witness)
        for file, slash in zip(files, slashes, strict=True):
            self.backend.send("https://example.com/view?id=" + file.replace("/", slash) + "&a=b", enforce=True)
        self.backend.ok("/message/revoke", message_id=plain)
        self.assertEqual(self.listed(), files[::-1])
        self.await_kept(set(files))

    def test_a_declared_file_is_the_uploaders_until_it_is_sent(self) -> None:
        self.start()
        file = self.upload(for_message=True)
        self.send(file, uid="bob")
        self.send(file, header={"no_persist": 1})
        self.assertEqual((self.link(file, "ann"), self.link(file), self.get(file)["state"]), (LINKED, HIDDEN, "declared"))
        self.change(self.send(), file)
        self.assertEqual((self.link(file), self.get(file)["state"]), (LINKED, "carried"))
        self.assertEqual(self.ann.refusal("/file/upload", avatar=True, for_message=True, size=1, content_type="image/png")[0], 400)

    def test_the_list_comes_in_pages_and_by_kind(self) -> None:
        self.start()
        files = [self.upload(kind) for kind in ("image/png", "VIDEO/mp4", "audio/ogg", "application/pdf", "image/gif")]
        self.send(*files[:3], files[0])
        message = self.send(*files[3:])
        whole = [*files[3:], *files[:3]]
        for limit in 1, 2, 4, 5:
            pages = [{"next_cursor": "", "more": 1, "files": []}]
            while pages[-1]["more"]:
                pages.append(self.bob.ok("/file/list", **ROOM, limit=limit, cursor=pages[-1]["next_cursor"]))
            self.assertEqual(([each["file_id"] for page in pages for each in page["files"]], len(pages) - 1), (whole, -(-5 // limit)))
        self.assertEqual([self.listed(kind=kind) for kind in ("image", "video", "audio", "other")],
                         [[files[4], files[0]], [files[1]], [files[2]], [files[3]]])
        first = self.server.post("/file/list", ROOM)[1]["files"][0]
        self.assertEqual(first, {"file_id": files[3], "content_type": "application/pdf", "size": 2, "from_uid": "ann", "message_id": message,
                                 "message_seq": 2, "timestamp": self.backend.history()[1]["timestamp"]})
        for wrong in {"kind": "png"}, {"cursor": "x"}, {"cursor": "1."}, {"cursor": "9" * 30 + ".0"}, {"channel_id": ""}:
            self.assertEqual(self.bob.refusal("/file/list", **{**ROOM, **wrong})[0], 400, wrong)
        self.assertEqual(Owner(self.server, "cleo").refusal("/file/list", **ROOM), HIDDEN)

    def test_a_tiny_file_costs_its_size_by_default(self) -> None:
        self.start(bytesPerDay="32KiB")
        statuses = [self.ann.call("/file/upload", {**ROOM, "size": size, "content_type": "a/b"})[0] for size in [1] * 40 + [32728, 100]]
        self.assertEqual(statuses, [200] * 41 + [429])

    def test_a_minimum_charge_above_the_budget_admits_one_file(self) -> None:
        self.start(bytesPerDay=1000, minCharge="8KiB")
        self.assertEqual([self.ann.call("/file/upload", {**ROOM, "size": 1, "content_type": "a/b"})[0] for _ in range(2)], [200, 429])

    def test_a_tiny_file_costs_the_minimum_charge(self) -> None:
        self.start(bytesPerDay="32KiB", minCharge="8KiB")
        statuses = [self.ann.call("/file/upload", {**ROOM, "size": 1, "content_type": "a/b"})[0] for _ in range(5)]
        self.assertEqual(statuses, [200] * 4 + [429])
        self.bob.ask(32768)
        srv.wait_for(lambda: self.metric(r"wkim_files\b") == 5)   # the refused one has no record

    def test_an_export_carries_the_records(self) -> None:
        self.start()
        shared, recalled, declared, loose = self.upload(), self.upload(), self.upload(for_message=True), self.upload()
        first, second = self.send(shared), self.send(shared, uid="bob", enforce=False)
        self.backend.ok("/message/revoke", message_id=self.send(recalled))
        self.send(recalled, declared, uid="bob")
        self.send(recalled)
        avatar, evidence = self.upload(avatar=True, channel_id=""), self.upload()
        self.set_avatar(avatar, uid="bob")
        self.report(reported := self.send(file_ids=[evidence]))
        self.backend.ok("/message/revoke", message_id=reported)
        self.await_state(avatar, "carried")
        self.server.stop()
        old = self.server
        self.server = self.serve({"files": {**self.place(), "deleteAfter": "1s", "publicUrl": "http://127.0.0.1:1"}, "cluster": {"slotCount": 3},
                                  "managerToken": "manager"}, start=False, token="manager")
        for words, node in (["export", "--out"], old), (["import"], self.server):
            done = subprocess.run([srv.PROGRAM, *words, self.dir / "bundle", "--config", node.config], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done)
        self.server.start()
        self.assertEqual(self.server.post("/cluster/proceed", {"confirm": "take_attachments"})[0], 200)   # The folder has the old mark.
        self.backend = User(self.server, "ann")
        self.await_state(avatar, "carried")
        self.await_kept({shared, declared, loose, avatar, evidence})
        self.set_avatar("", uid="bob")
        self.dismiss()
        self.await_kept({shared, declared, loose})
        self.assertEqual([self.get(file)["state"] for file in (shared, declared, loose)], ["carried", "declared", "uploaded"])
        self.backend.ok("/message/revoke", message_id=first)
        self.assertEqual(self.link(shared), LINKED)
        self.backend.ok("/message/revoke", message_id=second)
        self.await_kept({declared, loose})

    def test_a_merged_record_does_not_end_the_file_of_a_message_that_the_export_lacks(self) -> None:
        run = self.command
        self.start(deleteAfter="1s")
        self.send()
        run("backup", "early")
        file = self.upload()
        self.send(file)
        self.server.stop()
        run("export", "--out", self.dir / "bundle")
        shutil.rmtree(self.server.root / "data/data")
        run("restore", self.server.root / "data/backups/early", "--skip-seq", 1000)
        self.server.start()
        self.send(file)   # The restore has forgotten the file's record.
        self.server.stop()
        self.assertIn("deleted or skipped here", run("import", "--merge", self.dir / "bundle"))
        self.server.start()
        self.assertEqual((self.get(file)["state"], self.link(file), self.kept()), ("unrecorded", LINKED, {file}))


class WithBucket(Life):
    def setUp(self) -> None:
        self.bucket = self.enterContext(Bucket())
        self.addCleanup(self.bucket.shutdown)

    def place(self) -> dict[str, Any]:
        return {"s3": {"publicUrl": f"http://127.0.0.1:{self.bucket.server_port}"}}

    def kept(self) -> set[str]:
        return set(self.bucket.objects) - {"meta/owner"}


class InBucket(WithBucket):
    def test_every_end_of_a_message_ends_its_file(self) -> None:
        self.check_every_end()

    def test_a_file_is_deleted_by_its_id(self) -> None:
        self.check_deletion_by_id()

    def test_files_that_are_newer_than_a_backup_are_hidden_and_deletable(self) -> None:
        self.assertEqual(self.check_newer_files("--skip-seq", 0)[1], 1)

    def test_a_report_keeps_its_files_until_it_is_dismissed(self) -> None:
        self.check_evidence()

    def test_an_erasure_deletes_by_default_and_one_that_is_refused_blocks_no_other(self) -> None:
        self.start(deleteAfter=None)
        stuck = self.bucket.refuses = self.upload()
        self.bob.store(b"b")
        self.server.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")
        srv.eventually(lambda: self.assertIn("403 AccessDenied", troubles(self.server).get("attachments_backlog", "")))
        erase(self.server, "bob")
        self.assertEqual((self.kept(), "attachments_backlog" in troubles(self.server)), ({stuck}, True))

    def test_a_verification_finds_what_the_bucket_has_lost(self) -> None:
        self.start()
        returns, gone, loose = (self.upload() for _ in range(3))
        self.send(returns, gone, self.upload())
        data = [self.bucket.objects.pop(file) for file in (returns, gone, loose)]
        self.command("verify")
        srv.eventually(lambda: self.assertIn("(2)", troubles(self.server).get("attachments_lost", "")))
        self.server.stop()
        self.bucket.objects[returns] = data[0]
        self.server.start()
        srv.eventually(lambda: self.assertRegex(troubles(self.server).get("attachments_lost", ""), rf"\(1\).*{gone}"))
        self.server.post("/file/delete", {"file_id": gone})
        srv.wait_for(lambda: not troubles(self.server))

    def test_an_erasure_deletes_nothing_if_files_stay_for_good(self) -> None:
        self.start(deleteAfter=0)
        file, other = self.upload(), self.bob.store(b"b")
        erase(self.server, "ann")
        self.server.post("/file/delete", {"file_id": other})
        self.await_kept({file})
        self.assertEqual(self.link(file), ENDED)

    def test_a_refusal_is_in_the_verdict_until_it_ends(self) -> None:
        """test/unit/sim/test_jobs.c has the retries and the kills."""
        self.start(deleteAfter="1s")
        files = [self.upload() for _ in range(5)]
        stuck = self.bucket.refuses = min(files)
        self.backend.ok("/message/revoke", message_id=self.send(*files))
        self.await_kept({stuck})
        srv.eventually(lambda: self.assertIn("403 AccessDenied", troubles(self.server).get("attachments_backlog", "")))
        self.assertGreater(self.metric('wkim_job_failures_total{name="deletion"}'), 0)
        self.bucket.refuses = "list-type"
        self.await_kept(set())
        srv.wait_for(lambda: not troubles(self.server))
        self.server.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")
        srv.eventually(lambda: self.assertIn("an erasure waits", troubles(self.server).get("attachments_backlog", "")))
        self.bucket.refuses = ""
        srv.wait_for(lambda: not troubles(self.server))


if __name__ == "__main__":
    unittest.main()
