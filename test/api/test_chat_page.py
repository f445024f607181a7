"""The routes of <wkim-chat> on the client API. A copy of the server finds these files, so the tests need no built page."""
import gzip
import http.client
import json
import shutil
import tempfile
import unittest
from pathlib import Path

import server as srv

FILES = {"embed.js": b"// the element\n" * 50, "frame.html": b"<!doctype html>", "frame-ABCD2345.js": b"// the chat\n" * 50}
CACHING = {"embed.js": "max-age=5, stale-while-revalidate=2592000", "frame.html": "no-cache", "frame-ABCD2345.js": "public, max-age=31536000, immutable"}
APP = "https://app.example.com"
Response = tuple[int, http.client.HTTPMessage, bytes]


class ChatPage(srv.Running, unittest.TestCase):
    home: Path
    port: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.home = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="wkim-page-")))
        (cls.home / "bin").mkdir()
        shutil.copy(srv.PROGRAM, cls.home / "bin/wkim-server")

    def start(self, **client_api: object) -> None:
        self.folder = self.home / "share/wkim/chatdemo/chat"
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder.parent / "index.html").write_text("the demo")
        for name, content in FILES.items():
            (self.folder / name).write_bytes(content)
            (self.folder / f"{name}.gz").write_bytes(gzip.compress(content))
        (self.port,) = srv.free_ports(1)
        options = {"tokenAuthOn": True, "cluster": {"slotCount": 4}, "clientApi": {"addr": f"127.0.0.1:{self.port}", **client_api}}
        server = self.serve(options, start=False)
        server.program = str(self.home / "bin/wkim-server")
        server.start()

    def get(self, name: str, method: str = "GET", **headers: str) -> Response:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)
        self.addCleanup(connection.close)
        connection.request(method, f"/chat/{name}", headers={key.replace("_", "-"): value for key, value in headers.items()})
        response = connection.getresponse()
        return response.status, response.headers, response.read()

    def test_it_is_off_by_default(self) -> None:
        self.start()
        for name in (*FILES, "config.js"):
            status, _, body = self.get(name)
            self.assertEqual((status, json.loads(body)["msg"]), (404, "clientApi.page is off"))

    def test_files_are_public_compressed_and_cacheable(self) -> None:
        self.start(page=True)
        for name, content in FILES.items():
            status, headers, body = self.get(name, Accept_Encoding="br, gzip;q=0.5", Origin=APP)
            self.assertEqual((status, headers["Content-Encoding"], gzip.decompress(body)), (200, "gzip", content))
            self.assertEqual(headers.get_all("Content-Type"), [f"text/{'html' if 'html' in name else 'javascript'}; charset=utf-8"])
            self.assertEqual(headers.get_all("Cache-Control"), [CACHING[name]])
            self.assertEqual((headers["Access-Control-Allow-Origin"], headers["Vary"]), ("*", "Accept-Encoding"))
            for refusal in "identity", "gzip;q=0", "gzip; q=0.0, br;q=1":
                self.assertEqual(self.get(name, Accept_Encoding=refusal)[2], content)
        self.assertEqual(self.get("embed.js", "HEAD")[1]["Content-Length"], str(len(FILES["embed.js"])))
        (self.folder / "embed.js.br").write_bytes(b"packed")
        for taken, coding in ("gzip, br", "br"), ("br;q=0, gzip", "gzip"):
            self.assertEqual(self.get("embed.js", Accept_Encoding=taken)[1]["Content-Encoding"], coding)

        tag = self.get("frame.html")[1]["ETag"]
        status, headers, _ = self.get("frame.html", If_None_Match=f"W/{tag}")
        self.assertEqual((status, headers["Content-Length"]), (304, None))
        self.assertTrue(headers["Content-Security-Policy"].endswith("; frame-ancestors 'self'"))
        (self.folder / "frame.html").write_text("upgraded")
        self.assertEqual(self.get("frame.html", If_None_Match=tag)[::2], (200, b"upgraded"))

        for name in "", "frame-GONE2345.js", "../index.html", "..%2findex.html", "x" * 300:
            status, headers, _ = self.get(name)
            self.assertEqual((status, headers["Cache-Control"]), (404, "no-store"), name)
        shutil.rmtree(self.folder)
        status, _, body = self.get("embed.js")
        self.assertEqual((status, json.loads(body)["msg"]), (503, "the chat page is not built: run make web, or name its folder in demo_dir"))

    def test_only_listed_origins_may_frame_it(self) -> None:
        origins = [APP, "capacitor://localhost", "file://", "null"]
        self.start(page=True, origins=origins, selfService=True)
        policy = self.get("frame.html")[1]["Content-Security-Policy"]
        self.assertTrue(policy.startswith("default-src 'self';"), policy)
        self.assertTrue(policy.endswith(f"; frame-ancestors 'self' {APP} capacitor://localhost file:"), policy)
        self.assertEqual([self.get(name)[0] for name in ("frame.htm%6c", "frame.html/", "./frame.html")], [404] * 3)
        config = json.loads(self.get("config.js")[2].removeprefix(b"export default ").rstrip(b";\n"))
        self.assertEqual((config["origins"], config["self_service"], config["start_chats"]), (origins, 1, 1))

    def test_the_frame_has_an_embedder_policy_on_request(self) -> None:
        self.start(page=True)
        for asked, given in ("", None), ("credentialless", "credentialless"), ("require-corp", "require-corp"), ("other", None):
            self.assertEqual(self.get(f"frame.html?embedder={asked}")[1]["Cross-Origin-Embedder-Policy"], given)

    def test_a_star_admits_every_origin(self) -> None:
        self.start(page=True, origins=[APP, "*"])
        self.assertTrue(self.get("frame.html")[1]["Content-Security-Policy"].endswith("object-src 'none'"))


if __name__ == "__main__":
    unittest.main()
