"""Attachments on SeaweedFS: the checks that a folder passes too, and the manual's move of a folder into a bucket."""

import os
import re
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "cluster"))
from test_backup_s3 import Seaweed, srv

# isort: split
import visibility
from file_owner import OwnerChecks
from file_store import StoreChecks, fetch, in_folder, put, start


class Bucket(Seaweed):
    def setUp(self) -> None:
        super().setUp()
        self.start_s3()
        self.idle = self.empty_node(2)
        srv.eventually(lambda: self.shell(self.idle, "rclone mkdir s3:chat && rclone touch s3:chat/a && rclone delete s3:chat"), 180)

    def files(self) -> dict[str, Any]:
        secret = self.environment["RCLONE_CONFIG_S3_SECRET_ACCESS_KEY"]
        return {"s3": {"publicUrl": "http://127.0.0.1:8333", "bucket": "chat", "accessKey": "test", "secretKey": secret}}


class Visibility(Bucket, unittest.TestCase):
    def test_nothing_hidden_reaches_a_reader(self) -> None:
        visibility.check_table(self, self.files())


class OneNode(Bucket, StoreChecks, unittest.TestCase):
    serve = srv.Running.serve

    def test_a_folder_moves_into_the_bucket(self) -> None:
        folder = self.dir / "my files"
        server, ann, bob = start(self, in_folder(folder))
        script = re.search(r"```bash\n(.*?)```", (srv.ROOT / "docs/features/attachments.md").read_text(), re.S)
        assert script
        (self.idle.root / "to-bucket").write_text(script[1])
        types = ["image/png", "image/png", 'audio/webm; codecs="a:b, c"', "a/$(x) `y` \\z 'w'", "image/pn"]
        files = {ann.store(data, kind): (data, kind) for kind in types for data in [os.urandom(1000)]}
        self.shell(self.idle, f"bash to-bucket '{folder}' s3:chat")
        files[bob.store(b"late", "text/plain")] = b"late", "text/plain"
        avatar = ann.ok("/file/upload", avatar=True, size=2, content_type="image/webp")
        self.assertEqual(put(avatar, b"me").status, 200)
        server.stop()
        self.shell(self.idle, f"bash to-bucket '{folder}' s3:chat && rm -r '{folder}'")
        server.options["files"] = self.files()
        server.write_config()
        server.start()
        urls = {bob.link(file): expected for file, expected in files.items()}
        urls[bob.ok("/file/links", avatar=True, file_ids=[avatar["file_id"]])["links"][0]["url"]] = b"me", "image/webp"
        self.assertEqual({url: (got.body, got.headers["Content-Type"]) for url in urls for got in [fetch(url)]}, urls)
        self.assertEqual(sorted(self.shell(self.idle, "rclone lsf -q -R --files-only --exclude '/meta/**' s3:chat").split()), sorted([*files, avatar["file_id"]]))


class Owned(Bucket, OwnerChecks):
    serve = srv.Running.serve

    def objects(self, flags: str = "") -> list[str]:
        return str(self.shell(self.idle, f"rclone lsf -q -R --fast-list --files-only {flags} s3:chat")).split()

    def kept(self) -> set[str]:
        return set(self.objects()) - {"meta/owner"}

    def read_mark(self) -> bytes:
        return str(self.shell(self.idle, "rclone cat -q s3:chat/meta/owner")).encode()

    def write_mark(self, text: bytes) -> None:
        (self.dir / "mark").write_bytes(text)
        self.shell(self.idle, "rclone copyto -q --ignore-times ~/mark s3:chat/meta/owner")


class WithoutVersions(Owned, unittest.TestCase):
    pass


class WithVersions(Bucket, unittest.TestCase):
    serve = srv.Running.serve
    objects = Owned.objects

    def test_no_version_or_marker_of_a_deleted_or_erased_file_stays(self) -> None:
        self.shell(self.idle, "rclone backend versioning s3:chat Enabled")
        files = srv.merged(self.files(), {"deleteAfter": "1s", "s3": {"conditionalWrites": False}})
        server, ann, bob = start(self, files)
        twice, kept = bob.ask(2), bob.store(b"kept")
        self.assertEqual([put(twice, data).status for data in (b"ab", b"cd")], [200, 200])
        hidden = ann.store(b"an earlier release has only hidden this")
        self.shell(self.idle, f"rclone deletefile s3:chat/{hidden}")
        for _ in range(60):   # With their markers, they fill more than a page.
            put(ann.ok("/file/upload", avatar=True, size=2, content_type="image/png"), b"me")
        everything = "--s3-versions --s3-version-deleted"
        self.assertEqual(len(self.objects(everything + " --exclude '/meta/**'")), 65)
        server.post("/file/delete", {"file_id": twice["file_id"]})
        srv.wait_for(lambda: server.post("/file/get", {"file_id": twice["file_id"]})[1]["state"] == "deleted", 60)
        server.stop()
        server.start()   # It renews the mark.
        visibility.erase(server, "ann")
        srv.eventually(lambda: self.assertEqual(sorted(self.objects(everything)), sorted([kept, "meta/owner"])))


if __name__ == "__main__":
    unittest.main()
