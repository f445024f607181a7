"""Installing, supervising and stopping plugins, and their socket."""
import functools
import hashlib
import http.server
import os
import pathlib
import signal

import fixture
import server as srv


def process_state(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
    except OSError:
        return None


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *args):
        pass


class Processes(fixture.Case):
    def replaced(self, node, pid):
        srv.eventually(lambda: self.assertIsNone(process_state(pid)))
        return self.state(node)["pid"]

    def test_life_cycle(self):
        node = self.serve()
        self.assertFalse(fixture.socket_path(node).exists())
        fixture.install(node)
        state = self.state(node)
        self.assertEqual(state["argv"], ["./sample.wkp", "--socket", str(fixture.socket_path(node)),
                                         "--sandbox", str(fixture.folder(node) / "plugindata")])
        self.assertEqual(state["descriptors"], 5)  # the standard three, its socket and the listing
        self.assertEqual(fixture.socket_path(node).stat().st_mode & 0o777, 0o600)
        pid = state["pid"]
        for seconds in (1, 2):
            os.kill(pid, signal.SIGKILL)
            self.logs(node, f"killed by signal 9; restarting in {seconds} s")
            pid = self.replaced(node, pid)
        fixture.install(node)
        pid = self.replaced(node, pid)
        self.assertEqual(fixture.metric(node, "wkim_plugin_restarts_total"), 2)
        self.ok(fixture.manage(node, "/pluginconfig/sample", {"node_id": 1001, "config": {"word": "kept"}}))
        self.ok(node.call("GET", "/plugins/sample/hang"))
        node.kill()
        srv.eventually(lambda: self.assertIn(process_state(pid), (None, "Z")))
        pid = self.state(node.start())["pid"]
        self.assertEqual(self.state(node)["config"], {"word": "kept"})
        self.ok(node.call("GET", "/plugins/sample/hang"))
        (fixture.folder(node) / "sample.wkp").unlink()
        srv.eventually(lambda: self.assertIsNone(process_state(pid)))

    def test_the_server_starts_without_its_socket(self):
        other = self.host()
        for path, cause in ((other.root / ("x" * 120), "longer than 107"), (other.config / "s", "Not a directory"),
                            (other.config, "is not a socket"), (fixture.socket_path(other), "another server")):
            node = self.serve({"plugin": {"socketPath": str(path)}}, start=False)
            fixture.install(node)
            self.logs(node.start(), cause)
            self.assertEqual(node.call("GET", "/plugins"), (200, []))
            self.assertEqual(node.stop(), 0)
        self.plugin(other, "unharmed")

    def test_damaged_files_are_reported_and_kept(self):
        node = self.serve(start=False)
        fixture.install(node)
        (fixture.folder(node) / "empty.wkp").touch(0o755)
        state = fixture.folder(node) / ".state/plugins.json"
        state.parent.mkdir()
        state.write_text("{")
        self.logs(node.start(), "plugins.json is unreadable")
        # TSan turns vfork into fork, so the child cannot pass on its errno.
        tsan = b"__tsan_init" in pathlib.Path(srv.PROGRAM).read_bytes()
        self.logs(node, "exited with status 127" if tsan else "Exec format error")
        self.assertEqual(state.read_text(), "{")

    def test_install_from_urls(self):
        node = self.serve(start=False)
        fixture.install(node)
        source = (fixture.folder(node) / "sample.wkp").rename(node.root / "sample-linux.wkp")
        (node.root / "wrong.wkp").write_text("other")
        site = http.server.HTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=node.root))
        self.addCleanup(site.server_close)
        self.background(site.serve_forever)
        self.addCleanup(site.shutdown)
        checksum = "#sha256=" + hashlib.sha256(source.read_bytes()).hexdigest()
        names = ("missing.wkp", "wrong.wkp" + checksum, "sample-${os}.wkp" + checksum)
        node.options["plugin"] = {"install": [f"http://127.0.0.1:{site.server_port}/{name}" for name in names]}
        node.write_config()
        self.state(node.start())
        self.assertEqual([p.name for p in fixture.folder(node).glob("*.wkp")], [source.name])
        self.logs(node, "checksum does not match")
