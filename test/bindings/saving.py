"""Crosses each way to save a server with each way to bring it back.  Each pair ends with every file readable, or has said that it
leaves the files out.  To add a way, add a row to SAVES or to RETURNS.

Each binding has a program in savers/: `PROGRAM ACTION CONFIG PLACE DATA_DIR FILES_DIR`, where PLACE is the backup or the bundle.  If
its call has a result for the attachments, it prints "result: N files, place N", with the number of enum wkim_left_out.

The bindings call the same functions of the library, so only Python's ways are crossed fully with each other and the server's.  A way of
Go or C++, and a way that leaves the files out, meets one way of the other side, in turn.  LONG=1 crosses them all."""
import itertools
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test/api"), str(ROOT / "test/runner")]
import client_api  # noqa: E402
import results  # noqa: E402
import server as srv  # noqa: E402
from file_store import Owner, fetch, in_folder  # noqa: E402
from updates import ROOM, User  # noqa: E402

BUILD, SAVERS = ROOT / "build", ROOT / "test/bindings/savers"
OUT = BUILD / "test/saving"
PROGRAMS = {"python": f"{sys.executable} {SAVERS}/saver.py", "go": f"{OUT}/go", "cpp": f"{OUT}/cpp"}
ENVIRONMENT = {**os.environ, "LD_LIBRARY_PATH": str(BUILD),
               "PATH": f"{pathlib.Path(srv.PROGRAM).parent}:{ROOT}/server/tools:{os.environ['PATH']}"}
LEFT_OUT = re.compile(r"place [12]$|attachments.*(not included|left out)|leaves the attachments out", re.M)
AT_ONCE, PORTS = 3, threading.Lock()  # A restore mostly waits.
CONTENTS = {"image/png": b"p" * 70_000, "audio/webm; codecs=opus": b"a", "text/html": b"<p>"}


class Way(NamedTuple):
    kind: str  # "backup" or "bundle"
    has_files: bool
    script: str  # for bash, with $config, $place, $data and $files
    needs_server: bool = False


def calls(language: str, action: str) -> str:
    return f"{PROGRAMS[language]} {action} $config $place $data $files"


def in_bindings(*rows: tuple[str, str, bool]) -> dict[str, Way]:
    return {f"{language} {action}": Way(kind, has_files, calls(language, action)) for language in PROGRAMS for action, kind, has_files in rows}


NAMED = "wkim-server backup $(basename $place) -c $config"
NIGHTLY = "wkim-backup $place.all 1 -c $config"
SAVES = {
    "server backup": Way("backup", True, NAMED, needs_server=True),
    "server backup-no-files": Way("backup", False, f"{NAMED} --no-files", needs_server=True),
    "server stream": Way("backup", False, "wkim-server backup - -c $config >$place", needs_server=True),
    "server stream-files": Way("backup", True, "mkdir $place; wkim-server backup - --files-to $place/files -c $config >$place/cluster.backup",
                               needs_server=True),
    "server export": Way("bundle", True, "wkim-server export --out $place -c $config"),
    "server export-no-files": Way("bundle", False, "wkim-server export --out $place --no-files -c $config"),
    "script": Way("backup", True, f"{NIGHTLY}; mv $place.all/auto-* $place", needs_server=True),
    "script twice": Way("backup", True, f"{NIGHTLY}; {NIGHTLY}; mv $place.all/auto-* $place", needs_server=True),
    "script no-files": Way("backup", False, f"{NIGHTLY} --no-files; mv $place.all/auto-* $place", needs_server=True),
    **in_bindings(("backup", "backup", True), ("backup-no-files", "backup", False), ("stream", "backup", False),
                  ("export", "bundle", True), ("export-no-files", "bundle", False)),
}
RETURNS = {
    "server restore": Way("backup", True, "wkim-server restore $place -c $config"),
    "server restore-no-files": Way("backup", False, "wkim-server restore $place --no-files -c $config"),
    "server restore-online": Way("backup", True, "wkim-server restore $place --online -c $config", needs_server=True),
    "server import": Way("bundle", True, "wkim-server import $place -c $config"),
    **in_bindings(("restore", "backup", True), ("restore-plain", "backup", False), ("restore-online", "backup", True), ("import", "bundle", True)),
}


def pairs() -> list[tuple[str, str]]:
    every = [(save, back) for save in SAVES for back in RETURNS if SAVES[save].kind == RETURNS[back].kind]
    if os.environ.get("LONG"):
        return every
    with_files = [(save, back) for save, back in every if SAVES[save].has_files and RETURNS[back].has_files]
    once = [name for name, way in (SAVES | RETURNS).items() if way.has_files and name.startswith(("go ", "cpp "))]
    chosen = [pair for pair in with_files if set(pair).isdisjoint(once)]
    for turn, name in enumerate(once):
        others = [pair for pair in with_files if set(pair).intersection(once) == {name}]
        chosen.append(others[turn % len(others)])
    for turn, name in enumerate(name for name, way in (SAVES | RETURNS).items() if not way.has_files):
        others = [(save, back) for save, back in every if save == name or (back == name and SAVES[save].has_files)]
        chosen.append(others[turn % len(others)])
    return chosen


def setUpModule() -> None:
    OUT.mkdir(parents=True, exist_ok=True)
    (OUT / "wkim").unlink(missing_ok=True)
    (OUT / "wkim").symlink_to(ROOT / "bindings/cpp")
    subprocess.run(["c++", "-std=c++20", SAVERS / "cpp/saver.cpp", "-pthread", "-I", OUT, "-I", ROOT / "include", "-L", BUILD, "-lwkim",
                    "-o", OUT / "cpp"], check=True)
    subprocess.run(["sh", "-ec", 'root=$0; . "$root/bindings/go/env.sh"; go build -buildvcs=false -o "$1"', ROOT, OUT / "go"],
                   cwd=SAVERS / "go", check=True)


class Saving(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.saved = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-saving-")))

    def new_server(self, files: dict[str, Any] | None = None) -> Any:
        options = {"files": files or in_folder("files"), "search": {"on": False}, "cluster": {"slotCount": 2}, "backup": {"dir": str(self.saved)}}
        with PORTS:
            server = self.serve(srv.merged(client_api.OPTIONS, options), start=False, token="manager")
            client_api.open_port(server)
        return server

    def run_way(self, way: Way, server: Any, name: str) -> str:
        if way.needs_server and not server.alive():
            server.start()
        elif not way.needs_server:
            self.assertEqual(server.stop(), 0)
        words = {"config": server.config, "place": self.saved / name.replace(" ", "-"), "data": server.root / "data/data", "files": server.root / "data/files"}
        done = subprocess.run(["bash", "-ec", way.script], env={**ENVIRONMENT, **words}, cwd=self.saved, text=True, timeout=120, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, 0, f"{way.script}\n{done.stdout}")
        return done.stdout

    def filled_server(self) -> tuple[Any, dict[str, str]]:
        """Returns a server, and the types of the files that its messages carry."""
        server = self.new_server().start()
        ann = User(server, "ann")
        ann.ok("/channel", subscribers=["ann"])
        types = {Owner(server, "ann").store(content, kind): kind for kind, content in CONTENTS.items()}
        for file in types:
            ann.send(f'{{"type": 8, "url": "{file}"}}')
        return server, types

    def bring_back(self, save: str, back: str, types: dict[str, str]) -> None:
        server = self.new_server()
        try:
            said = self.run_way(RETURNS[back], server, save)
            if SAVES[save].has_files:
                self.assertEqual(not LEFT_OUT.search(said), RETURNS[back].has_files, said)
            if not server.alive():
                server.start()
            ann = srv.eventually(lambda: Owner(server, "ann"))
            self.assertEqual(len(ann.ok("/channel/messagesync", **ROOM, limit=10)["messages"]), len(types))
            if SAVES[save].has_files and RETURNS[back].has_files:
                for file, kind in types.items():
                    status, headers, body = fetch(ann.link(file))
                    self.assertEqual((status, headers["Content-Type"], body == CONTENTS[kind]), (200, kind, True))
        finally:
            server.stop()

    def test_each_save_with_each_return(self) -> None:
        source, types = self.filled_server()
        for name, way in SAVES.items():
            with self.subTest(name):
                said = self.run_way(way, source, name)
                self.assertEqual(not LEFT_OUT.search(said), way.has_files, said)
        for language, save in itertools.product(PROGRAMS, ("script", "script no-files")):
            with self.subTest(check=language, save=save):
                said = self.run_way(Way("backup", True, calls(language, "check")), source, save)
                self.assertCountEqual(re.findall(r"(?m)^missing (\S+)$", said), [] if SAVES[save].has_files else types, said)
        with ThreadPoolExecutor(AT_ONCE) as pool:
            for pair, done in [(pair, pool.submit(self.bring_back, *pair, types)) for pair in pairs()]:
                with self.subTest(pair):
                    done.result()

    def test_each_save_says_that_it_leaves_a_bucket_out(self) -> None:
        bucket = self.enterContext(socket.create_server(("127.0.0.1", 0)))  # No save has anything to ask it.
        source = self.new_server({"s3": {"publicUrl": f"http://127.0.0.1:{bucket.getsockname()[1]}"}}).start()
        User(source, "ann").ok("/channel", subscribers=["ann"])
        Owner(source, "ann").ask(5)
        for name, way in SAVES.items():
            with self.subTest(name):
                self.assertRegex(self.run_way(way, source, name), LEFT_OUT)


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(exit=False).result))
