"""Attachments in a folder, and compression, through the two nginx files for one node.  test_compose.py has the cluster's proxies."""

import gzip
import http.client
import json
import os
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from hosts import ROOT, eventually, run, srv

# isort: split
from file_store import MIB, drafts, path_of

USER = {"Authorization": "Bearer secret", "X-WK-Uid": "anna", "X-WK-Device-Flag": "1"}
CHAT = {"channel_id": "ben", "channel_type": 1}


def assert_files_pass(test: unittest.TestCase, address: str, folder: Path, context: ssl.SSLContext | None = None) -> None:
    """As anna, whose token is "secret", at that address of the client API.  The file exceeds every other limit."""
    def connect() -> http.client.HTTPConnection:
        host = address.split("/")[2]
        connection = http.client.HTTPSConnection(host, timeout=60, context=context) if context else http.client.HTTPConnection(host, timeout=60)
        test.addCleanup(connection.close)
        return connection

    def call(method: str, url: str, body: Any, headers: dict[str, str]) -> tuple[int, bytes]:
        test.assertTrue(url.startswith(address + "/"), url)
        connection = connect()
        connection.request(method, path_of(url), body, headers)
        response = connection.getresponse()
        return response.status, response.read()

    def ask(route: str, **body: Any) -> Any:
        status, answer = call("POST", address + route, json.dumps({**CHAT, **body}), USER)
        test.assertEqual(status, 200, answer)
        return json.loads(answer)

    data = os.urandom(12 * MIB)
    target = ask("/file/upload", size=len(data), content_type="video/mp4")
    upload = connect()
    upload.request("PUT", path_of(target["url"]), data[:MIB], {**target["headers"], "Content-Length": str(len(data))})
    eventually(lambda: any(draft.stat().st_size for draft in drafts(folder)), "the proxy to pass the first bytes on")
    upload.send(data[MIB:])
    test.assertEqual((upload.getresponse().status, call("PUT", target["url"], data, target["headers"])[0]), (200, 412))
    url = ask("/file/links", file_ids=[target["file_id"]], names=["a b/é+%41.mp4"])["links"][0]["url"]
    test.assertTrue(call("GET", url, None, {}) == (200, data))
    test.assertEqual(call("GET", url, None, {"Range": "bytes=-3"}), (206, data[-3:]))

    def encoding_of(method: str, url: str, body: Any, headers: dict[str, str]) -> str | None:
        connection = connect()
        connection.request(method, path_of(url), body, {**headers, "Accept-Encoding": "gzip"})
        response = connection.getresponse()
        encoding, data = response.getheader("Content-Encoding"), response.read()
        test.assertEqual(response.status, 200)
        test.assertTrue(json.loads(gzip.decompress(data) if encoding else data))
        return encoding

    # The client API is compressed, but not a file that happens to be JSON.
    data = json.dumps(list(range(5000))).encode()
    target = ask("/file/upload", size=len(data), content_type="application/json")
    test.assertEqual(call("PUT", target["url"], data, target["headers"])[0], 200)
    links = {"file_ids": [target["file_id"]] * 20}
    test.assertEqual(encoding_of("POST", address + "/file/links", json.dumps({**CHAT, **links}), USER), "gzip")
    test.assertIsNone(encoding_of("GET", ask("/file/links", **links)["links"][0]["url"], None, {}))


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class OneNode(srv.Running, unittest.TestCase):
    def start(self, config: str) -> None:
        self.assertEqual(run("ip", "route", "show", "default"), "", "run this test inside test/network.sh")
        node = self.serve({"tokenAuthOn": True, "clientApi": {"addr": "127.0.0.1:5400"}, "files": {"dir": str(self.dir / "files")}})
        self.assertEqual(node.post("/user/token", {"uid": "anna", "token": "secret", "device_flag": 1})[0], 200)
        (self.dir / "nginx.conf").write_text(config)
        nginx = self.enterContext(subprocess.Popen(["/usr/sbin/nginx", "-p", self.dir, "-c", "nginx.conf", "-g", "daemon off;"]))
        self.addCleanup(nginx.terminate)
        eventually((self.dir / "nginx.pid").exists, "nginx")

    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-proxy-")))

    def test_the_app(self) -> None:
        self.start((ROOT / "examples/app/nginx.conf").read_text())
        assert_files_pass(self, "http://127.0.0.1:8080/im", self.dir / "files")

    def test_one_name_with_tls(self) -> None:
        certificate, key = srv.certificate(self.dir)
        site = (ROOT / "examples/nginx/im.conf").read_text().replace("/etc/ssl/certs/im.pem", str(certificate))
        self.start("pid nginx.pid; error_log stderr; events {} http { access_log off;\n" + site.replace("/etc/ssl/private/im.key", str(key)) + "}")
        assert_files_pass(self, "https://localhost/im", self.dir / "files", ssl.create_default_context(cafile=certificate))


if __name__ == "__main__":
    unittest.main()
