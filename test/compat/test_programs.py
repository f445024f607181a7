"""Programs written for the previous release run unchanged with the current library, and with its bindings or their own.

Examples whose clients sign in without a token are left out, because a node now asks for one.
"""
import os
import re
import subprocess
import sys

from releases import BUILD, NEW, PREVIOUS, ROOT, Case, go, run, srv, start

# isort: split
import client_api
import frozen

FROZEN = "test/abi/" + PREVIOUS.version.rpartition(".")[0]
GO_EXAMPLES = ["Example_" + name for name in ("send", "receive", "history", "group", "metrics", "backup")]
WITH_CURRENT_LIBRARY = dict(os.environ, LD_LIBRARY_PATH=str(BUILD), LD_BIND_NOW="1")


class Programs(Case):
    def test_public_signatures(self):
        (self.folder / "wkim").symlink_to(PREVIOUS.tree / "include/wkim")
        library = frozen.probe(frozen.declarations(self.folder), self.folder, (PREVIOUS.tree / "lib/libwkim.map").read_text())
        run("abidw", "--out-file", self.folder / frozen.DUMP, library)
        changes = frozen.difference(self.folder, frozen.declarations(frozen.INCLUDE), self.folder, frozen.MAP.read_text())
        self.assertFalse(changes)

    def test_exported_symbols(self):
        old, new = (set(re.findall(r"(wkim_\w+)@+(\S+)", run("nm", "-D", "--defined-only", build / "libwkim.so")))
                    for build in (PREVIOUS.tree / "build", BUILD))
        self.assertGreater(len(old), 100)
        self.assertEqual({name for name, _ in old - new} - set(frozen.unreachable(PREVIOUS.tree / "include")), set())

    def test_the_frozen_abi_is_that_of_the_release(self):
        self.assertEqual(frozen.declarations(ROOT / FROZEN).split(), frozen.declarations(PREVIOUS.tree / "include").split())

    def test_c_binaries(self):
        for name in ("embed_node", "simulate"):
            binary = PREVIOUS.tree / "build/examples" / name
            self.assertIn(str(BUILD / "libwkim.so.0"), run("ldd", binary, env=WITH_CURRENT_LIBRARY))
            run(binary, self.folder / name, env=WITH_CURRENT_LIBRARY)

    def test_a_moderator_refuses_edits(self):
        for i, tree in enumerate((PREVIOUS.tree, ROOT)):
            run("cc", ROOT / "test/compat/edit_offers.c", "-I", tree / "include", "-o", self.folder / "edit",
                "-L", tree / "build", "-lwkim")
            output = run(self.folder / "edit", self.folder / str(i), env=WITH_CURRENT_LIBRARY)
            self.assertEqual(output.split()[-2:], ["1", "EDENIED"], tree)

    def test_its_own_cpp_headers(self):
        cpp = PREVIOUS.tree / "bindings/cpp"
        (self.folder / "wkim").symlink_to(cpp)
        run("c++", "-std=c++20", "-pthread", "-I", self.folder, "-I", ROOT / "include", cpp / "test/rules.cpp",
            "-o", self.folder / "rules", "-L", BUILD, "-lwkim", f"-Wl,-rpath,{BUILD}")
        run(self.folder / "rules", cwd=self.folder)

    def test_cpp_sources(self):
        (self.folder / "wkim").symlink_to(ROOT / "bindings/cpp")
        source = PREVIOUS.tree / "bindings/cpp/test/features.cpp"
        run("c++", "-std=c++20", "-fsyntax-only", "-I", self.folder, "-I", ROOT / "include", source)

    def test_its_own_go_package(self):
        output = go(PREVIOUS.tree / "bindings/go", "test", "-vet=off", "-count=1", "-v", "-timeout=3m",
                    "-run=" + "|".join([*GO_EXAMPLES, "Record", "Feed", "Edit"]))
        self.assertEqual(output.count("--- PASS: Example"), len(GO_EXAMPLES), output)

    def test_python_examples(self):
        env = self.python_environment()
        for name, shown in {"send": "stored as number 1\n", "history": "message 3, message 4\n", "group": "alice bob\nclimbers\n",
                            "metrics": "# HELP ", "backup": "['before the backup']\n"}.items():
            (self.folder / name).mkdir()
            example = PREVIOUS.tree / f"bindings/python/examples/{name}.py"
            self.assertIn(shown, run(sys.executable, example, cwd=self.folder / name, env=env))

    def test_a_job_sends_a_batch_through_the_adapter_and_closes(self) -> None:
        node = self.node(disableEncryption=False)
        client_api.open_port(node)
        shop = client_api.Caller(start(NEW, node), "shop")
        job = self.enterContext(subprocess.Popen([
            "node", ROOT / "test/compat/adapter_job.mjs", f"http://127.0.0.1:{node.ports['client']}",
            f"ws://127.0.0.1:{node.ports['ws']}", shop.token, "300"], cwd=ROOT / "examples/app", stdout=subprocess.DEVNULL))
        self.addCleanup(job.kill)  # the SDK's timers keep it running
        srv.eventually(lambda: self.assertEqual(
            [chat["last_msg_seq"] for chat in node.post("/conversation/sync", {"uid": "shop", "msg_count": 1})[1]], [1] * 300), 120)
