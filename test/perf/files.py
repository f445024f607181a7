"""Attachments in a folder: the node's memory while 100 slow clients move files of 100 MiB and others chat, the CPU
time of a download as a ratio to nginx with sendfile, and that of an upload as a ratio to the last release.  It needs
about 5 GiB of free disk space, and the build of that release that `make perf-files` makes, or the server that LAST_RELEASE names."""
import contextlib
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor, wait
from unittest import mock

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import server as srv
import wkproto
from file_store import MIB, Owner, Target, begin, begin_put, in_folder, response_on, start

SIZE, PIECE, CLIENTS, SLOW_RATE = 100 * MIB, 256 * 1024, 100, 2 * MIB
MEMORY_MAX, RATIO_MAX, ROUNDS = 64 * MIB, 1.5, 5
LAST_RELEASE = os.environ.get("LAST_RELEASE", srv.ROOT / "build/6484a553/build/wkim-server")
UPLOADS, UPLOAD_RATIO_MAX = {2000: 400, MIB: 100, SIZE: 2}, 1.1   # For each size, a round has so many files.
NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { access_log off; sendfile on; tcp_nopush on; client_body_temp_path .; proxy_temp_path .; server { listen 127.0.0.1:%d; root %s; } }"""


def pace(began: float, moved: int, rate: int) -> None:
    if rate:
        time.sleep(max(0, began + moved / rate - time.monotonic()))


def upload(target: Target, data: bytes) -> None:
    began, view = time.monotonic(), memoryview(data)
    with begin_put(target, data, 0) as connection:
        for at in range(0, SIZE, PIECE):
            connection.sendall(view[at:at + PIECE])
            pace(began, at, SLOW_RATE)
        assert response_on(connection).status == 200


def download(url: str, rate: int) -> None:
    began, moved, piece = time.monotonic(), 0, bytearray(PIECE)
    with begin(url, "GET", {"Connection": "close"}) as connection:
        while count := connection.recv_into(piece):
            moved += count
            pace(began, moved, rate)
    assert SIZE < moved < SIZE + 1000, moved


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)   # the process's clock, as clock_getcpuclockid makes it


def cost(pid: int, url: str, clients: int, each: int, rate: int) -> float:
    """Milliseconds of the whole process for one download, with whatever it does when it is idle."""
    before = cpu_seconds(pid)
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(download, [url] * clients * each, [rate] * clients * each))
    return (cpu_seconds(pid) - before) * 1000 / clients / each


class Files(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        self.server, self.ann, self.bob = start(self, in_folder(self.folder), {"limits": {"sendPerSecondPerUser": 0}})
        self.data = os.urandom(SIZE)
        self.file = self.ann.store(self.data)
        self.url = self.bob.link(self.file)

    def test_memory_with_slow_clients(self) -> None:
        anna, ben = (self.enterContext(contextlib.closing(wkproto.login(self.server.tcp, user.uid, flag=1, token=user.token)))
                     for user in (Owner(self.server, "anna"), Owner(self.server, "ben")))

        def chat() -> float:
            began = time.monotonic()
            anna.say("ben", 1, b'{"type":1}')
            assert ben.wait("RECV")
            return (time.monotonic() - began) * 1000

        quiet, busy = [chat() for _ in range(200)], []
        before = peak = self.server.memory()
        with ThreadPoolExecutor(CLIENTS) as pool:
            running = [pool.submit(upload, self.ann.ask(SIZE), self.data) for _ in range(CLIENTS // 2)]
            running += [pool.submit(download, self.url, SLOW_RATE) for _ in range(CLIENTS // 2)]
            while wait(running, 0.05).not_done:
                busy.append(chat())
                peak = max(peak, self.server.memory())
        for each in running:
            each.result()
        print(f"the node gained {(peak - before) / MIB:.1f} MiB")
        for name, times in ("before", quiet), ("meanwhile", busy):
            print(f"a message {name}: median {statistics.median(times):.1f} ms, p99 {statistics.quantiles(times, n=100)[98]:.1f} ms")
        self.assertLessEqual(peak - before, MEMORY_MAX)

    def test_cpu_time_beside_nginx(self) -> None:
        [port] = srv.free_ports(1)
        (self.server.root / "nginx.conf").write_text(NGINX % (port, self.folder))
        nginx = self.enterContext(subprocess.Popen([shutil.which("nginx") or "/usr/sbin/nginx", "-p", self.server.root, "-c", "nginx.conf"]))
        self.addCleanup(nginx.terminate)
        srv.wait_for((self.server.root / "nginx.pid").exists)
        sides = (self.server.process.pid, self.url), (nginx.pid, f"http://127.0.0.1:{port}/{self.file}")
        for name, load, rounds in ("one fast client", (1, 20, 0), ROUNDS), ("100 slow clients", (CLIENTS, 1, 2 * SLOW_RATE), 1):
            pairs = [[cost(pid, url, *load) for pid, url in sides] for _ in range(rounds)]
            ratio = statistics.median(node / other for node, other in pairs)
            node, other = map(statistics.median, zip(*pairs, strict=True))
            print(f"{name}: {node:.1f} ms a download, nginx {other:.1f} ms, ratio {ratio:.2f}")
            with self.subTest(name):
                self.assertLessEqual(ratio, RATIO_MAX)


class Uploads(srv.Running, unittest.TestCase):
    def uploader(self) -> tuple[int, Owner, pathlib.Path]:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        server, ann, _ = start(self, in_folder(folder), {"clientApi": {"requestsPerSecond": 0}})
        return server.process.pid, ann, folder

    def test_cpu_time_beside_the_last_release(self) -> None:
        new = self.uploader()
        with mock.patch.object(srv, "PROGRAM", str(LAST_RELEASE)):
            old = self.uploader()

        def upload_cost(pid: int, ann: Owner, folder: pathlib.Path, data: bytes) -> float:
            """Milliseconds of the node for one file, with the request for its URL."""
            count, before = UPLOADS[len(data)], cpu_seconds(pid)
            files = [ann.store(data) for _ in range(count)]
            seconds = cpu_seconds(pid) - before
            for file in files:
                (folder / file).unlink()
            return seconds * 1000 / count

        for size in UPLOADS:
            data = os.urandom(size)
            pairs = [[upload_cost(*side, data) for side in (new, old)] for _ in range(ROUNDS)]
            ratio = statistics.median(now / then for now, then in pairs)
            now, then = map(statistics.median, zip(*pairs, strict=True))
            print(f"an upload of {size} bytes: {now:.2f} ms, in the last release {then:.2f} ms, ratio {ratio:.2f}, at most {UPLOAD_RATIO_MAX}")
            with self.subTest(size):
                self.assertLessEqual(ratio, UPLOAD_RATIO_MAX)


if __name__ == "__main__":
    srv.SHARDS = 0
    unittest.main()
