"""Attachments in a folder, on one node.  test/fault and test/cluster have a test_files.py each."""
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import unittest
import zipfile
from typing import Any

import server as srv
from file_store import MIB, ORIGIN, Owner, StoreChecks, begin, begin_put, drafts, fetch, in_folder, path_of, put, response_on, start, stored, troubles
from updates import ROOM, User
from visibility import erase


class InFolder(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        self.folder = self.dir / "files"

    def files(self) -> dict[str, Any]:
        return in_folder(self.folder)

    def start(self, options: dict[str, Any] | None = None, **files: Any) -> None:
        self.server, self.ann, self.bob = start(self, {**self.files(), **files}, options)

    def shell(self, script: str, code: int = 0) -> str:
        path = f"{pathlib.Path(srv.PROGRAM).parent}:{srv.ROOT}/server/tools:{os.environ['PATH']}"
        done = subprocess.run(["bash", "-ec", script], cwd=self.dir, env={"PATH": path, "HOME": str(self.dir)}, text=True,
                              timeout=120, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout


class AsInABucket(StoreChecks, InFolder):
    files = InFolder.files


class Transfers(InFolder):
    def test_a_download_cannot_run_on_the_origin(self) -> None:
        self.start()
        for uploaded, served in (("text/html", "text/html"), ("image/svg+xml", "image/svg+xml"), ("text/css", "application/octet-stream"),
                                 ("image/png,text/JavaScript", "application/octet-stream")):
            url = self.bob.link(self.ann.store(b"<script>", uploaded), "a\r\nSet-Cookie: b=c")
            for more in {}, {"Range": "bytes=1-"}:
                headers = fetch(url, headers=more).headers
                self.assertEqual([headers.get_all(name) for name in ("Content-Type", "X-Content-Type-Options", "Content-Security-Policy", "Set-Cookie")],
                                 [[served], ["nosniff"], ["sandbox; default-src 'none'"], None])
                self.assertRegex(headers["Content-Disposition"], '^attachment; filename="a__Set')

    def test_only_ids_name_files(self) -> None:
        self.start()
        file = self.ann.store(b"ab")
        url = self.bob.link(file)
        for path in "meta/key", file + ".type", file[:33] + "../meta/key", file.upper(), file.replace("/", "%2F"):
            self.assertEqual(fetch(url.replace(file, path)).status, 404, path)
        self.assertEqual(put(self.ann.ask(2), iter([b"ab"])).status, 411)

    def test_only_the_origins_of_the_app_get_cors(self) -> None:
        self.start()
        target = self.ann.ask(2)
        asked = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type,if-none-match"}
        status, headers, _ = fetch(target["url"], "OPTIONS", None, {"Origin": ORIGIN, **asked})
        self.assertEqual((status, headers["Access-Control-Allow-Methods"], headers["Access-Control-Allow-Headers"]),
                         (204, "GET, HEAD, PUT", "content-type,if-none-match"))
        self.assertEqual(fetch(target["url"], "OPTIONS", None, {"Origin": "https://other.example.com", **asked}).status, 403)
        responses = [put(target, data, Origin=ORIGIN) for data in (b"abc", b"ab", b"ab")]
        responses.append(fetch(self.bob.link(target["file_id"]), headers={"Origin": ORIGIN}))
        self.assertEqual([(each.status, each.headers["Access-Control-Allow-Origin"], each.headers["Vary"]) for each in responses],
                         [(status, ORIGIN, "Origin") for status in (403, 200, 412, 200)])

    def test_head_and_conditional_ranges(self) -> None:
        self.start()
        url = self.bob.link(self.ann.store(b"0123456789"))
        status, headers, body = fetch(url, "HEAD")
        self.assertEqual((status, headers["Content-Length"], body), (200, "10", b""))
        for condition, expected in (headers["ETag"], (206, b"89")), ('"other"', (200, b"0123456789")):
            self.assertEqual(fetch(url, headers={"Range": "bytes=8-", "If-Range": condition})[::2], expected)
        for ignored in "bytes=0-1,4-5", "bytes=5-2", "bytes=-", "bytes=a-", "lines=1-2":
            self.assertEqual(fetch(url, headers={"Range": ignored})[::2], (200, b"0123456789"), ignored)
        for beyond in "bytes=-0", "bytes=99999999999999999999999-":
            response = fetch(url, headers={"Range": beyond})
            self.assertEqual((response.status, response.headers["Content-Range"]), (416, "bytes */10"))
        self.assertRegex(self.server.call("GET", "/metrics", port="manager")[1], r'"/files/\*",\w+="4xx"} 2\n')

    def test_requests_in_a_row_share_a_connection(self) -> None:
        self.start()
        target = self.ann.ask(2)
        get = f"GET {path_of(self.bob.link(target['file_id']))} HTTP/1.1\r\nHost: a\r\n"
        rest = f"ab{get}\r\n{get.replace('GET', 'HEAD')}\r\n{get}Connection: close\r\n\r\n".encode()
        with begin(target["url"], "PUT", {**target["headers"], "Content-Length": 2}, rest) as connection:
            answers = connection.makefile("rb").read().split(b"HTTP/1.1 ")[1:]
        self.assertEqual([(answer[:3], answer.split(b"\r\n\r\n")[1]) for answer in answers],
                         [(b"200", b'{"status":200}'), (b"200", b"ab"), (b"200", b""), (b"200", b"ab")])

    def test_a_client_that_expects_100_sends_no_needless_body(self) -> None:
        self.start()
        data = os.urandom(20 * MIB)
        target = self.ann.ask(len(data))
        with begin_put(target, data, 0, Expect="100-continue") as connection:
            self.assertEqual(connection.recv(100), b"HTTP/1.1 100 Continue\r\n\r\n")
            connection.sendall(data)
            self.assertEqual(response_on(connection).status, 200)
        with begin_put(target, data, 0, Expect="100-continue") as connection:
            self.assertEqual(response_on(connection).status, 412)
        self.assertEqual(put(target, data).status, 412)

    def test_silent_clients_lose_their_places(self) -> None:
        self.start({"limits": {"httpRequestTimeout": "1s", "maxHttpConnections": 24}})
        data = os.urandom(30 * MIB)
        url, target = self.bob.link(self.ann.store(data)), self.ann.ask(len(data))
        uploads = [self.enterContext(begin_put(target, data, 100)) for _ in range(4)]
        srv.wait_for(lambda: len(drafts(self.folder)) == 4)
        self.assertEqual(put(target, data).status, 409)
        downloads = [self.enterContext(begin(url, "GET", {})) for _ in range(2)]
        for each in downloads:
            self.assertEqual(each.recv(12, socket.MSG_PEEK), b"HTTP/1.1 200")
        self.assertEqual(fetch(url, "HEAD").status, 503)
        with socket.create_connection(("127.0.0.1", self.server.ports["client"]), 60, ("127.0.0.2", 0)) as other:
            other.sendall(f"HEAD {path_of(url)} HTTP/1.1\r\nHost: a\r\n\r\n".encode())
            self.assertEqual(other.recv(12), b"HTTP/1.1 200")
        self.assertEqual([response_on(each).status for each in uploads], [408] * 4)
        self.assertEqual(drafts(self.folder), [])
        descriptors = pathlib.Path(f"/proc/{self.server.process.pid}/fd")
        srv.wait_for(lambda: not any(os.path.realpath(fd).startswith(str(self.folder)) for fd in descriptors.iterdir()), 60)
        self.assertLess(len(downloads[0].makefile("rb").read()), len(data))

    def test_a_stop_leaves_no_draft_and_urls_outlive_it(self) -> None:
        self.start()
        url, target = self.bob.link(self.ann.store(b"kept")), self.ann.ask(4)
        with begin_put(target, b"late", 2):
            srv.wait_for(lambda: drafts(self.folder))
            self.assertEqual((self.server.stop(), drafts(self.folder)), (0, []))
        self.server.start()
        self.assertEqual((fetch(url).body, put(target, b"late").status), (b"kept", 200))
        (self.folder / "meta/key").unlink()
        srv.wait_for(lambda: fetch(url).status == 403)
        self.assertEqual(self.bob.read(target["file_id"]), (200, b"late"))


class Addresses(InFolder):
    def address(self, **headers: str) -> Any:
        status, answer = self.ann.call("/file/upload", {**ROOM, "size": 1, "content_type": "a/b"},
                                       headers={name.replace("_", "-"): value for name, value in headers.items()})
        return answer["url"].split("/files/")[0] if status == 200 else (status, "files.publicUrl" in answer["msg"])

    def for_back_end(self) -> str:
        return str(User(self.server, "ann").ok("/file/upload", size=1, content_type="a/b")["url"].split("/files/")[0])

    def test_a_client_gets_the_address_that_it_called(self) -> None:
        self.start()
        self.assertEqual(self.for_back_end(), f"http://127.0.0.1:{self.server.ports['client']}")
        self.assertEqual(self.address(Host="[::1]:81"), "http://[::1]:81")
        self.assertEqual(self.address(Host="a.example", X_Forwarded_For="192.0.2.1", X_Forwarded_Proto="https"), "https://a.example")
        self.assertEqual(self.address(X_Forwarded_Host="a.example:8443, inner", X_Forwarded_Proto="https", X_Forwarded_Prefix="/im/"),
                         "https://a.example:8443/im")
        for unusable in {"X_Forwarded_For": "192.0.2.1"}, {"Host": "a/b?"}, {"X_Forwarded_Prefix": "im"}:
            self.assertEqual(self.address(**unusable), (404, True))

    def test_the_configured_address_wins(self) -> None:
        self.start(publicUrl="https://example.com/im/")
        self.assertEqual({self.for_back_end(), self.address(X_Forwarded_For="192.0.2.1")}, {"https://example.com/im"})

    def test_settings_without_effect_are_reported(self) -> None:
        bucket = "--set files.s3.publicUrl=https://s3.example.com --set files.s3.bucket=b --set files.s3.accessKey=a --set files.s3.secretKey=s"
        self.shell(f"wkim-server init --set rootDir=a; wkim-server init -c bucket.yaml --set rootDir=b {bucket}; wkim-server init a.example b.example")
        self.assertEqual([path.name for path in self.dir.glob("*.yaml") if "files.dir" in path.read_text()], ["wk.yaml"])
        check = "wkim-server check-config -c wk.yaml "
        self.assertNotIn("files", self.shell("printf 'files:\\n  maxSize: 1MiB\\n' >>wk.yaml; " + check + "--strict-config"))
        self.assertIn("files.dir: has no effect", self.shell(f"{check} --strict-config {bucket}"))
        self.assertIn("attachments are off", self.shell(check + "--set clientApi.addr="))
        self.assertIn("files.publicUrl: has no effect", self.shell(check + "--set files.dir= --set files.publicUrl=https://a.example"))
        self.assertIn("[/path]", self.shell(check + "--set 'files.publicUrl=https://a.example/?b'", 78))
        self.start(s3={})
        self.assertRegex(self.ann.ask(1)["url"], "^https://127.0.0.1:1/")
        self.assertFalse(self.folder.exists())


class Life(InFolder):
    def test_erasure_deletes_the_files_of_one_user(self) -> None:
        self.start()
        kept, url = self.bob.store(b"bob"), self.bob.link(self.ann.store(b"ann"))
        self.assertEqual(put(self.ann.ok("/file/upload", avatar=True, size=1, content_type="image/png"), b"a").status, 200)
        unused, running = self.ann.ask(2), self.ann.ask(2)
        with begin_put(running, b"ab", 1) as connection:
            srv.wait_for(lambda: drafts(self.folder))
            erase(self.server, "ann")
            connection.sendall(b"b")
            self.assertEqual(response_on(connection).status, 403)
        self.assertEqual((put(unused, b"ab").status, fetch(url).status), (403, 404))
        self.assertEqual((stored(self.folder), {path.name for path in self.folder.iterdir()}), ({kept, kept + ".type"}, {"meta", kept[:32]}))
        User(self.server, "bob").ok("/channel/subscriber_add", subscribers=["ann"])
        self.assertEqual(self.bob.read(Owner(self.server, "ann").store(b"new")), (200, b"new"))

    def test_a_missing_mount_is_reported_and_not_written_to(self) -> None:
        self.start()
        file, target = self.ann.store(b"ann"), self.bob.ask(2)
        url = self.bob.link(file)
        self.folder.rename(self.dir / "away")
        self.folder.mkdir()
        self.assertEqual((put(target, b"ab").status, fetch(url).status), (503, 503))
        self.server.stop()
        self.server.start()
        self.assertEqual(list(troubles(self.server)), ["attachments_missing"])
        status, answer = self.bob.call("/file/upload", {**ROOM, "size": 1, "content_type": "a/b"})
        self.assertEqual((status, "mounted" in answer["msg"], fetch(url).status), (503, True, 503))
        self.assertEqual(self.server.call("POST", "/manager/v1/user/erase", {"uid": "ann"}, port="manager")[0], 202)
        srv.wait_for(lambda: "erasure_delayed" in self.server.tail(100))
        self.assertEqual(list(self.folder.iterdir()), [])
        (self.dir / "away").rename(self.folder)
        srv.wait_for(lambda: self.server.call("GET", "/manager/v1/user/erase?uid=ann", port="manager")[1]["state"] == "done")
        srv.wait_for(lambda: put(target, b"ab").status == 200)
        self.assertEqual(fetch(url).status, 404)
        shutil.rmtree(self.folder)
        (self.folder / "meta").mkdir(parents=True)
        srv.wait_for(lambda: (self.folder / "meta/key").exists() and not troubles(self.server))
        srv.eventually(lambda: self.assertEqual(self.bob.read(self.bob.store(b"new")), (200, b"new")))

    def test_the_manuals_job_deletes_old_files_but_no_avatar(self) -> None:
        self.start()
        avatar, old = self.ann.ok("/file/upload", avatar=True, size=1, content_type="image/png"), self.ann.store(b"old")
        put(avatar, b"a")
        self.shell("find files -exec touch -d '40 days ago' {} +")
        new, url = self.ann.store(b"new"), self.bob.link(old)
        job = re.search(r"^find FOLDER .*", (srv.ROOT / "docs/operations/old-data.md").read_text(), re.M)
        assert job
        self.shell(job[0].replace("FOLDER", "files"))
        self.assertEqual(stored(self.folder), {file + end for file in (avatar["file_id"], new) for end in ("", ".type")})
        self.assertEqual(fetch(url).status, 404)


class OwnData(InFolder):
    def test_the_example_exports_what_the_user_may_see(self) -> None:
        self.start()
        ann, cat = User(self.server, "ann"), Owner(self.server, "cat")
        ann.send("before Cat joined")
        ann.ok("/channel/info", history="joined")
        ann.ok("/channel/subscriber_add", subscribers=["cat"])
        avatar = cat.ok("/file/upload", avatar=True, size=2, content_type="image/png")
        put(avatar, b"me")
        cat.ok("/profile/set", name="Cat", avatar=avatar["file_id"])
        picture = ann.ok("/file/upload", size=3, content_type="image/jpeg")
        put(picture, b"sea")
        contents = [{"type": 8, "url": self.ann.store(b"plan"), "name": "../plan.pdf"}, {"type": 8, "url": avatar["file_id"]},
                    {"type": 2, "url": picture["file_id"]}, {"type": 8, "url": picture["file_id"], "name": "รูปที่ रिपोर्ट 10.32"},
                    {"type": 2, "url": "file:///etc/passwd"}, *({"type": 1, "content": f"é{n}"} for n in range(501))]
        for content in contents:
            ann.send(json.dumps(content))
        User(self.server, "ann", channel_id="cat", channel_type=1).send("no JSON")
        User(self.server, "ann", channel_id="bob", channel_type=1).send("not for Cat")
        command = f"WKIM_API={self.server.base} WKIM_TOKEN='{self.server.token}' {srv.ROOT}/examples/python/export_user.py cat"
        srv.eventually(lambda: self.assertEqual(len(cat.ok("/conversation/list")["conversations"]), 2))
        self.assertIn("2 chats, 1 missing files", self.shell(f"{command} cat.zip"))
        with zipfile.ZipFile(self.dir / "cat.zip") as archive:
            user = json.loads(archive.read("user.json"))
            chats = {chat["channel_id"]: [json.loads(line) for line in archive.open(chat["folder"] + "/messages.jsonl")] for chat in user["chats"]}
            room = chats[ROOM["channel_id"]]
            self.assertEqual(([message["content"] for message in room], len(chats["ann"])), (contents, 1))
            self.assertEqual((user["profile"]["name"], archive.read("avatar.png"), archive.read(room[0]["file"])), ("Cat", b"me", b"plan"))
            self.assertEqual((user["missing_files"], len(archive.namelist())), ([room[1]["file"]], 7))
            self.assertEqual([(room[n]["file"].partition("-")[2], archive.read(room[n]["file"])) for n in (2, 3)],
                             [("file.jpg", b"sea"), ("รูปที่_रिपोर्ट_10.32.jpg", b"sea")])
        self.assertIn("File exists", self.shell(f"{command} cat.zip", 1))
        self.server.stop()
        self.assertIn("refused", self.shell(f"{command} again.zip", 1))
        self.assertEqual([path.name for path in self.dir.glob("*.zip")], ["cat.zip"])


if __name__ == "__main__":
    unittest.main()
