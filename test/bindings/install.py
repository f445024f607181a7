"""Builds consumer/ outside the checkout against an installed library. Two clients chat through each service.

usage: sh test/network.sh python3 test/bindings/install.py
"""
import contextlib
import http.client
import json
import os
import pathlib
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import results  # noqa: E402
import wkproto  # noqa: E402
from server import eventually  # noqa: E402

ASYNCHRONOUS = [signal.Signals["SIG" + name] for name in "HUP INT QUIT TERM USR1 USR2 ALRM CHLD PIPE RTMIN".split()]
PAGES = [(5400, "/chat/embed.js", "chatdemo/chat/embed.js"), (5172, "/chatdemo/", "chatdemo/index.html"),
         (5300, "/web/", "console/index.html")]


class Installed(unittest.TestCase):
    targets = ["install-lib"]

    @classmethod
    def setUpClass(cls):
        cls.prefix = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "prefix")
        # A DESTDIR keeps make from running ldconfig.
        subprocess.run(["make", "-s", "-C", ROOT, *cls.targets, f"PREFIX={cls.prefix}", "DESTDIR=/"], check=True)

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.env = {"PKG_CONFIG_PATH": self.prefix / "lib/pkgconfig", "LD_LIBRARY_PATH": self.prefix / "lib"}
        shutil.copytree(ROOT / "test/bindings/consumer", self.folder, dirs_exist_ok=True)
        for example in "codec.c", "embed_node.c":
            shutil.copy(ROOT / "examples" / example, self.folder)

    def shell(self, command, status=0):
        done = subprocess.run(command, shell=True, cwd=self.folder, env={**os.environ, **self.env}, text=True,
                              capture_output=True, timeout=600)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def build(self, source, package, more="", static=False):
        """Makes ./app. static takes our archive, and the shared libraries that it needs."""
        flags = self.shell(f"pkg-config --cflags --libs {'--static' * static} {package}").strip()
        flags = flags.replace(f"-l{package}", f"-l:lib{package}.{'a' if static else 'so'} {more}")
        self.shell(f"{'c++ -std=c++20' if source.endswith('.cpp') else 'cc'} {source} {flags} -o app")

    @contextlib.contextmanager
    def running(self, program, *arguments):
        with (self.folder / "log").open("w") as log, subprocess.Popen(
                [self.folder / program, *arguments], cwd=self.folder, env={**self.env, "HOME": self.folder}, text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log) as process:
            try:
                self.assertTrue(select.select([process.stdout], [], [], 120)[0])
                self.assertEqual(process.stdout.readline(), "ready\n", (self.folder / "log").read_text())
                yield process
                process.communicate(timeout=60)
                self.assertEqual(process.returncode, 0)
            finally:
                process.kill()

    def request(self, port: int, path: str, body: object = None, **headers: str) -> tuple[int, bytes]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
            answer = connection.getresponse()
            return answer.status, answer.read()

    def call(self, path, body=None, **headers):
        status, answer = self.request(5001, path, body, token="the-back-end", **headers)
        self.assertEqual(status, 200, path)
        return json.loads(answer)

    def check_pages(self) -> None:
        """The programs name no folder of pages."""
        for port, path, file in PAGES:
            self.assertEqual(self.request(port, path), (200, (ROOT / "build/web" / file).read_bytes()), path)

    def check_that_it_named_its_data(self) -> None:
        """wk.yaml has no rootDir, and the programs leave their binding's log as it is."""
        self.assertRegex((self.folder / "log").read_text(), f'default_data_dir dir="?{self.folder}/wukongim/')

    def chat(self, payload):
        for uid in "ann", "ben":
            self.call("/user/token", {"uid": uid, "token": f"of {uid}", "device_flag": 0})
        clients = {uid: wkproto.Client(("127.0.0.1", 5100), uid, token=f"of {uid}", encrypt=True) for uid in ("ann", "ben")}
        for client in clients.values():
            self.addCleanup(client.close)
            self.assertEqual(client.wait("CONNACK")["reasonCode"], 1)
        for sender, receiver in (("ann", "ben"), ("ben", "ann")):
            clients[sender].say(receiver, 1, payload)
            self.assertEqual(clients[receiver].wait("RECV", fromUid=sender)["plain"], payload.encode())
        return clients["ann"]


class PkgConfig(Installed):
    def test_wkim(self):
        self.build("chat.c", "wkim")
        with self.running("app"):
            self.chat("hello")
            status, text = self.request(5400, "/chat/embed.js")  # make install-lib installs no pages
            self.assertEqual(status, 503)
            self.assertIn(b"demo_dir", text)

    def test_wkim_node(self):
        for static in True, False:
            self.build("embed_node.c", "wkim-node", static=static)
            self.shell(f"./app data-{static}")
        self.assertNotRegex(self.shell("ldd app"), "curl|cjose|yaml|nghttp2|protobuf|sqlite")

    def test_wkim_codec(self):
        for static in True, False:
            self.build("codec.c", "wkim-codec", static=static)
            self.assertIn("hello in", self.shell("./app"))
        self.assertEqual(set(re.findall(r"\tlib(\S+)\.so", self.shell("ldd app"))) - {"z", "zstd"},
                         {"wkim-codec", "crypto", "utf8proc", "c"})

    def test_wkim_node_refuses_moderation_also_beside_the_codec(self):
        self.build("forks.c -lwkim-codec", "wkim-node")
        self.assertIn("link wkim instead of wkim-node", self.shell("./app webhook.before_send.enabled true", 1))


class CMake(Installed):
    def test_a_moved_installation(self):
        self.env = {"CMAKE_PREFIX_PATH": self.prefix.rename(self.folder / "moved prefix")}
        self.assertIn("hello in", self.shell("cmake -B build && cmake --build build && build/codec"))
        self.shell("build/embed_node node-data")
        for program in "build/chat_c", "build/chat_cpp":
            with self.running(program):
                self.chat(program)


class Pages(Installed):
    targets = ["install-lib", "install-server"]

    def test_after_make_install(self) -> None:
        self.build("chat.c", "wkim")
        with self.running("app"):
            self.check_pages()

    def test_a_static_program_in_the_prefix(self) -> None:
        self.build("chat.c", "wkim", static=True)
        with self.running(shutil.copy(self.folder / "app", self.prefix / "bin")):
            self.check_pages()

    def test_in_the_layout_of_the_debian_package(self) -> None:
        self.build("chat.c", "wkim")
        (self.folder / "usr/lib/multiarch").mkdir(parents=True)
        shutil.copy(self.prefix / "lib/libwkim.so.0", self.folder / "usr/lib/multiarch")
        shutil.copytree(ROOT / "build/web", self.folder / "usr/share/libwkim0")
        (self.folder / "lib").symlink_to("usr/lib")
        self.env = {"LD_LIBRARY_PATH": "lib/multiarch"}
        with self.running("app"):
            self.check_pages()

    def test_in_the_python_package(self) -> None:
        self.env = {"PYTHONPATH": os.environ["PYTHONPATH"]}
        program = "import sys, wkim.sync\nwith wkim.sync.Service('wk.yaml'): print('ready', flush=True); sys.stdin.read()"
        with self.running(sys.executable, "-c", program):
            self.check_pages()
        self.check_that_it_named_its_data()


class Hosts(Installed):
    targets = Pages.targets

    def chat_and_search(self):
        ann = self.chat('{"type":1,"content":"red bike"}')
        query = {"uid": "ben", "payload": {"content": "bike"}}
        eventually(lambda: self.assertEqual(self.call("/plugins/wk.plugin.search/usersearch", query)["total"], 2), 60)
        return ann

    def test_c_with_libev_takes_its_own_signals(self):
        self.build("with_libev.c -lev", "wkim")
        with self.running("app") as host:
            self.chat_and_search()
            threads = [t for t in pathlib.Path(f"/proc/{host.pid}/task").iterdir() if t.name != str(host.pid)]
            self.assertGreater(len(threads), 5)
            for thread in threads:
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    status = (thread / "status").read_text()
                    mask = int(re.search(r"SigBlk:\s*(\w+)", status)[1], 16)
                    self.assertEqual([s for s in ASYNCHRONOUS if not mask >> (s - 1) & 1], [], status)
            host.terminate()

    def test_static_link_with_libev_names_a_cure_that_works(self):
        self.build("with_libev.c", "wkim", "-lev", static=True)
        cure = re.search("libev .* link (.*) before -lev", self.shell("./app", 1))[1]
        self.build("with_libev.c", "wkim", cure + " -lev", static=True)
        with self.running("app") as host:
            self.chat("hello")
            host.terminate()

    def test_cpp_with_asio_and_a_jansson_allocator(self):
        self.build("cpp/with_asio.cpp", "wkim", "-ljansson")
        with self.running("app") as host:
            ann = self.chat_and_search()
            ann.say("echo", 1, "ping")
            self.assertEqual(ann.wait("RECV", fromUid="echo")["plain"], b"ping")
            token = self.call("/manager/login", {"username": "admin", "password": "secret"})["token"]
            for path in "/connz", "/varz", "/cluster/nodes":
                self.assertTrue(self.call(path, Authorization="Bearer " + token))
            self.check_pages()
            host.terminate()
        self.check_that_it_named_its_data()

    def test_go_with_its_own_sqlite(self):
        # Go caches pkg-config's output by the package's folder, and each run has another prefix.
        shutil.copytree(ROOT / "bindings/go", self.folder / "wkim")
        self.shell("cd go && go mod edit -replace wkim=../wkim && "
                   "CGO_ENABLED=1 CGO_CFLAGS='-O0 -w' go build -tags driver -o ../app")
        with self.running("app") as host:
            self.chat_and_search()
            self.check_pages()
            host.terminate()
        self.check_that_it_named_its_data()

    def test_forked_children_work_or_fail_at_once_and_can_exit(self):
        for static in False, True:
            self.build("forks.c", "wkim", static=static)
            self.assertRegex(self.shell("./app"),
                             r"^works, exit handler, status 7\n(.*spawn the child.*, exit handler, status 7\n){3}")


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
