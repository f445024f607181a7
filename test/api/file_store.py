"""Moving the bytes of attachments, and what a folder and a bucket must both do with them."""
import http.client
import os
import pathlib
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple
from urllib.parse import unquote, urlsplit

import client_api
import server as srv
from client_api import Caller
from updates import ROOM, User

ORIGIN = "https://app.example.com"
MIB = 1 << 20
Target = dict[str, Any]


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes


def in_folder(folder: object) -> dict[str, Any]:
    """The section `files`, without the bucket that client_api.serve sets."""
    return {"dir": str(folder), "s3": dict.fromkeys(client_api.FILES["s3"], "")}


def path_of(url: str) -> str:
    return "/" + url.split("/", 3)[3]


def fetch(url: str, method: str = "GET", body: Any = None, headers: dict[str, str] | None = None) -> Response:
    connection = http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)
    try:
        connection.request(method, path_of(url), body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


def put(target: Target, data: Any, **headers: str) -> Response:
    return fetch(target["url"], "PUT", data, {**target["headers"], **headers})


def begin(url: str, method: str, headers: dict[str, Any], body: bytes = b"") -> socket.socket:
    """A connection on which the head and this much of a request are sent."""
    address = urlsplit(url)
    connection = socket.create_connection((address.hostname, address.port), timeout=60)
    fields = "".join(f"{name}: {value}\r\n" for name, value in {"Host": address.netloc, **headers}.items())
    connection.sendall(f"{method} {path_of(url)} HTTP/1.1\r\n{fields}\r\n".encode() + body)
    return connection


def begin_put(target: Target, data: bytes, sent: int, **headers: str) -> socket.socket:
    return begin(target["url"], "PUT", {**target["headers"], "Content-Length": len(data), **headers}, data[:sent])


def response_on(connection: socket.socket) -> Response:
    response = http.client.HTTPResponse(connection)
    response.begin()
    return Response(response.status, response.headers, response.read())


def drafts(folder: pathlib.Path) -> list[pathlib.Path]:
    return sorted(folder.glob("meta/upload-*"))


def stored(folder: pathlib.Path) -> set[str]:
    """The names below the uploaders' folders."""
    return {str(path.relative_to(folder)) for path in folder.glob("*/*/*") if path.parts[-3] != "meta"}


def troubles(server: Any) -> dict[str, str]:
    """What the verdict says about attachments."""
    reasons = server.call("GET", "/cluster/health")[1]["reasons"]
    return {reason["key"]: reason["text"] for reason in reasons if reason["key"].startswith("attachments_")}


class Owner(Caller):
    """A member of the room, on the client API."""

    def ask(self, size: int, content_type: str = "image/png") -> Target:
        target: Target = self.ok("/file/upload", **ROOM, size=size, content_type=content_type)
        return target

    def store(self, data: bytes, content_type: str = "image/png") -> str:
        target = self.ask(len(data), content_type)
        response = put(target, data)
        assert response.status == 200, response
        return str(target["file_id"])

    def link(self, file_id: str, name: str = "") -> str:
        return str(self.ok("/file/links", **ROOM, file_ids=[file_id], names=[name])["links"][0]["url"])

    def read(self, file_id: str) -> tuple[int, bytes]:
        response = fetch(self.link(file_id))
        return response.status, response.body


def start(test: Any, files: dict[str, Any], options: dict[str, Any] | None = None, **more: Any) -> tuple[Any, Owner, Owner]:
    """A server, or a cluster if the test serves those, with two members of a room."""
    base = {"files": {"bytesPerDay": 0, **files}, "search": {"on": False}, "clientApi": {"origins": [ORIGIN], "selfService": True}}
    server = client_api.serve(test, srv.merged(base, options or {}), **more)
    srv.eventually(lambda: User(server, "ann").ok("/channel", subscribers=["ann", "bob"]))
    return server, Owner(server, "ann"), Owner(server, "bob")


class StoreChecks(srv.Running):
    """Mix-in for a test case whose `files()` gives the section of the configuration."""

    files: Any
    assertEqual: Any  # noqa: N815

    def test_a_link_can_forbid_caching(self) -> None:
        _, ann, bob = start(self, self.files())
        url = bob.ok("/file/links", **ROOM, file_ids=[ann.store(b"x", "image/png")], no_store=True)["links"][0]["url"]
        status, headers, body = fetch(url)
        self.assertEqual((status, headers["Cache-Control"], body), (200, "no-store", b"x"))

    def test_a_file_comes_back_with_its_type_and_name(self) -> None:
        _, ann, bob = start(self, self.files())
        name = '季度 "报告"; 100%.xlsx'
        for size, content_type in (1, "text/html"), (70_000, "audio/webm; codecs=opus"), (9 * MIB + 1, "video/mp4"):
            data = os.urandom(size)
            url = bob.link(ann.store(data, content_type), name)
            status, headers, body = fetch(url)
            self.assertEqual((status, body == data, headers["Content-Type"]), (200, True, content_type))
            self.assertEqual((headers["Cache-Control"], headers["Accept-Ranges"]), ("private,max-age=1350", "bytes"))
            kind, _, encoded = headers["Content-Disposition"].split("; ")
            self.assertEqual((kind, unquote(encoded)), ("attachment", "filename*=UTF-8''" + name))

    def test_a_url_does_only_what_was_signed(self) -> None:
        _, ann, bob = start(self, self.files())
        target, other = ann.ask(2), ann.ask(2)
        self.assertEqual(target["headers"], {"Content-Type": "image/png", "If-None-Match": "*"})
        self.assertEqual(bob.read(target["file_id"])[0], 404)
        moved = {**target, "url": target["url"].replace(target["file_id"], other["file_id"])}
        refused = put(target, b"abc"), put(target, b"a"), put(target, b"ab", **{"Content-Type": "text/html"}), put(moved, b"ab")
        self.assertEqual([response.status for response in refused], [403] * 4)
        self.assertEqual([put(target, data).status for data in (b"ab", b"cd")], [200, 412])
        url = bob.link(target["file_id"])
        for wrong in (url.split("?")[0], url.replace("=attachment", "=inline"), url.replace("Expires=1350", "Expires=9350"),
                      url[:-1] + ("1" if url[-1] == "0" else "0"), target["url"]):
            self.assertEqual(fetch(wrong).status, 403, wrong)
        self.assertEqual([fetch(url, "PUT", b"cd").status, fetch(url, "DELETE").status], [403, 403])
        self.assertEqual(bob.read(target["file_id"]), (200, b"ab"))

    def test_an_expired_url_is_refused(self) -> None:
        _, ann, _ = start(self, {**self.files(), "linkExpire": "1s"})
        target = ann.ask(2)
        url = ann.link(target["file_id"])
        srv.wait_for(lambda: time.time() > target["expires_at"] + 1 and fetch(url).status == 403)
        self.assertEqual(put(target, b"ab").status, 403)

    def test_ranges_and_validators(self) -> None:
        _, ann, bob = start(self, self.files())
        data = os.urandom(1000)
        url = bob.link(ann.store(data))
        for asked, first, last in ("0-0", 0, 0), ("10-", 10, 999), ("-10", 990, 999), ("990-5000", 990, 999), ("-5000", 0, 999):
            status, headers, body = fetch(url, headers={"Range": "bytes=" + asked})
            self.assertEqual((status, headers["Content-Range"], body), (206, f"bytes {first}-{last}/1000", data[first:last + 1]))
        self.assertEqual(fetch(url, headers={"Range": "bytes=1000-"}).status, 416)
        etag = fetch(url).headers["ETag"]
        self.assertEqual(fetch(url, headers={"If-None-Match": etag})[::2], (304, b""))
        self.assertEqual(fetch(url, headers={"If-Match": '"other"'}).status, 412)

    def test_a_broken_upload_stores_nothing_and_can_be_repeated(self) -> None:
        _, ann, bob = start(self, self.files())
        data = os.urandom(3 * MIB)
        target = ann.ask(len(data))
        with begin_put(target, data, 2 * MIB):
            self.assertEqual(bob.read(target["file_id"])[0], 404)
        self.assertEqual(bob.read(target["file_id"])[0], 404)
        self.assertEqual(put(target, data).status, 200)
        self.assertEqual(bob.read(target["file_id"]) == (200, data), True)

    def test_one_of_several_uploads_wins(self) -> None:
        _, ann, bob = start(self, self.files())
        versions = [bytes([i]) * 200_000 for i in range(4)]

        def upload(target: Target, data: bytes) -> int:
            """The manual says to try again after these."""
            return int(srv.wait_for(lambda: (status := put(target, data).status) != 409 and status < 500 and status))

        for _ in range(5):
            target = ann.ask(len(versions[0]))
            with ThreadPoolExecutor(4) as pool:
                statuses = list(pool.map(upload, [target] * 4, versions))
            self.assertEqual(sorted(statuses), [200, 412, 412, 412])
            self.assertEqual(bob.read(target["file_id"]) == (200, versions[statuses.index(200)]), True)

    def test_an_avatar(self) -> None:
        _, ann, bob = start(self, self.files())
        target = ann.ok("/file/upload", avatar=True, size=2, content_type="image/png")
        self.assertEqual(put(target, b"me").status, 200)
        self.assertEqual(fetch(bob.ok("/file/links", avatar=True, file_ids=[target["file_id"]])["links"][0]["url"]).body, b"me")
