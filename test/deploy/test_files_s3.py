"""Attachments on SeaweedFS: the checks that a folder passes too, and the manual's move of a folder into a bucket.  Deletion also on Garage."""

import os
import re
import secrets
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "cluster"))
from test_backup_s3 import TOOLS, Backups, Seaweed, srv

# isort: split
import visibility
from file_owner import OwnerChecks
from file_store import StoreChecks, fetch, in_folder, put, start, troubles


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


class Deletion(Backups):
    """Mix-in for a test case whose `files` and rclone's remote `s3` lead to the bucket `chat`."""

    serve = srv.Running.serve
    objects, kept = Owned.objects, Owned.kept
    files: Any

    def test_deletion_and_erasure_finish(self) -> None:
        server, ann, bob = start(self, {**self.files(), "deleteAfter": "1s"})
        kept, deleted, never = bob.store(b"kept"), bob.store(b"deleted"), bob.ask(1)["file_id"]
        ann.store(b"erased")
        self.assertEqual(put(ann.ok("/file/upload", avatar=True, size=2, content_type="image/png"), b"me").status, 200)
        self.assertEqual(len(self.kept()), 4)
        for file in deleted, never:
            self.assertEqual(server.post("/file/delete", {"file_id": file})[0], 200)
            srv.wait_for(lambda file=file: server.post("/file/get", {"file_id": file})[1]["state"] == "deleted", 60)
        server.stop()
        server.start()   # It learns anew what the store can do.
        for uid in "ann", "without-files":
            visibility.erase(server, uid)
        self.assertEqual((self.kept(), troubles(server), bob.read(kept)), ({kept}, {}, (200, b"kept")))


class DeletionOnSeaweed(Bucket, Deletion, unittest.TestCase):
    pass


class DeletionOnGarage(Deletion, unittest.TestCase):
    """Garage names a version of each object, as Cloudflare R2 does, and keeps only one."""

    SETTINGS = """metadata_dir = "{dir}/meta"
data_dir = "{dir}/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:3901"
rpc_public_addr = "127.0.0.1:3901"
rpc_secret = "{secret}"

[s3_api]
s3_region = "garage"
api_bind_addr = "127.0.0.1:3900"
"""

    def setUp(self) -> None:
        super().setUp()
        self.assertEqual(subprocess.check_output(["ip", "route", "show", "default"]), b"", "run this test inside test/network.sh")
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-garage-")))
        (folder / "garage.toml").write_text(self.SETTINGS.format(dir=folder, secret=secrets.token_hex(32)))
        self.key, self.secret = "GK" + secrets.token_hex(12), secrets.token_hex(32)
        remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": "http://127.0.0.1:3900", "REGION": "garage", "ENV_AUTH": "false",
                  "ACCESS_KEY_ID": self.key, "SECRET_ACCESS_KEY": self.secret}
        self.environment.update({"RCLONE_CONFIG_S3_" + key: value for key, value in remote.items()}, HOME=str(folder),
                                GARAGE_CONFIG_FILE=str(folder / "garage.toml"), PATH=f"{self.environment['PATH']}:{TOOLS}")
        log = self.enterContext((folder / "garage.log").open("w"))
        garage = subprocess.Popen([TOOLS / "garage", "server"], env=self.environment, stdout=log, stderr=log)
        self.addCleanup(garage.wait)
        self.addCleanup(garage.kill)
        self.idle = self.empty_node(2)
        srv.eventually(lambda: self.shell(self.idle, "garage status"), 60)
        self.shell(self.idle, "garage layout assign -z here -c 1G $(garage node id -q | cut -d@ -f1) && garage layout apply --version 1 && "
                              f"garage bucket create chat && garage key import --yes {self.key} {self.secret} && "
                              f"garage bucket allow --read --write chat --key {self.key}")

    def files(self) -> dict[str, Any]:
        return {"s3": {"publicUrl": "http://127.0.0.1:3900", "bucket": "chat", "region": "garage", "accessKey": self.key, "secretKey": self.secret}}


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
