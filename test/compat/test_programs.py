"""Programs written for a release run unchanged with the current library, and with its bindings or their own.

Examples whose clients sign in without a token are left out, because a node now asks for one.
"""
import os
import re
import shutil
import subprocess
import sys

from releases import BUILD, NEW, NUMBERED, ROOT, V0_1, V0_2, V0_3, V0_4, V0_7, Case, go, long, run, srv, start

# isort: split
import client_api
import frozen

KEPT = {folder.name: folder for tree in (V0_7.tree, ROOT) for folder in sorted(tree.glob("test/abi/[0-9]*"))}  # by version
GO_EXAMPLES = ["Example_" + name for name in ("send", "receive", "history", "group", "metrics", "backup")]


class Programs(Case):
    def test_public_signatures(self):
        library = frozen.probe(frozen.declarations(self.old.tree / "include"), self.folder,
                               (self.old.tree / "lib/libwkim.map").read_text())
        run("abidw", "--out-file", self.folder / frozen.DUMP, library)
        changes = frozen.difference(self.folder, frozen.declarations(frozen.INCLUDE), self.folder, frozen.MAP.read_text())
        self.assertFalse(changes)

    def test_exported_symbols(self):
        old, new = (set(re.findall(r"(wkim_\w+)@+(\S+)", run("nm", "-D", "--defined-only", build / "libwkim.so")))
                    for build in (self.old.tree / "build", BUILD))
        self.assertGreater(len(old), 100)
        self.assertEqual(old - new, set())

    def test_the_frozen_abi_is_untouched(self):
        folders = list(self.old.tree.glob("test/abi/[0-9]*"))
        self.assertTrue(folders)
        for folder in folders:
            run("diff", "-r", folder, KEPT[folder.name])

    def test_c_binaries(self):
        env = dict(os.environ, LD_LIBRARY_PATH=str(BUILD), LD_BIND_NOW="1")
        for name in ("embed_node", "simulate"):
            binary = self.old.tree / "build/examples" / name
            self.assertIn(str(BUILD / "libwkim.so.0"), run("ldd", binary, env=env))
            run(binary, self.folder / name, env=env)

    def test_its_own_cpp_headers(self):
        cpp = self.old.tree / "bindings/cpp"
        (self.folder / "wkim").symlink_to(cpp)
        run("c++", "-std=c++20", "-pthread", "-I", self.folder, "-I", ROOT / "include", cpp / "test/rules.cpp",
            "-o", self.folder / "rules", "-L", BUILD, "-lwkim", f"-Wl,-rpath,{BUILD}")
        run(self.folder / "rules", cwd=self.folder)

    def test_its_own_go_package(self):
        output = go(self.old.tree / "bindings/go", "test", "-vet=off", "-count=1", "-v", "-timeout=3m",
                    "-run=" + "|".join([*GO_EXAMPLES, "Record", "Feed", "Edit"]))
        self.assertEqual(output.count("--- PASS: Example"), len(GO_EXAMPLES), output)


class Frozen(Case):
    def test_the_frozen_abi_is_that_of_the_release(self):
        for release in NUMBERED[1:]:
            self.assertEqual(frozen.declarations(KEPT[release.version.rpartition(".")[0]]).split(),
                             frozen.declarations(release.tree / "include").split())

    def test_the_abi_of_the_releases_that_only_git_has(self):
        older = [folder for folder in KEPT.values() if folder.is_relative_to(V0_7.tree)]
        self.assertEqual(len(older), 5)
        for version in older:
            self.assertEqual(frozen.difference(version, frozen.declarations(frozen.INCLUDE), self.folder, frozen.MAP.read_text()), "")
            self.assertEqual(frozen.old_program(version, self.folder, BUILD), "")


class ProgramsOfLevel3(Case):
    old = V0_3
    test_c_binaries = Programs.test_c_binaries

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


class ProgramsOfLevel2(Case):
    old = V0_2
    test_c_binaries = Programs.test_c_binaries

    def test_a_moderator_of_any_release_refuses_edits(self):
        for i, headers in enumerate((KEPT["0.2"], KEPT["0.3"], KEPT["0.4"], ROOT / "include")):
            run("cc", ROOT / "test/compat/edit_offers.c", "-I", headers, "-o", self.folder / "edit",
                "-L", BUILD, "-lwkim", f"-Wl,-rpath,{BUILD}")
            self.assertEqual(run(self.folder / "edit", self.folder / str(i)).split()[-2:], ["1", "EDENIED"], headers)

    @long
    def test_cpp_sources(self):
        (self.folder / "wkim").symlink_to(ROOT / "bindings/cpp")
        run("c++", "-std=c++20", "-fsyntax-only", "-I", self.folder, "-I", ROOT / "include",
            self.old.tree / "bindings/cpp/test/features.cpp")


class ProgramsOfLevel1(Programs):
    old = V0_1
    test_its_own_cpp_headers = long(Programs.test_its_own_cpp_headers)
    test_its_own_go_package = long(Programs.test_its_own_go_package)

    @long
    def test_cpp_examples(self):
        # The release's own tests of its examples, in a tree whose installed library is the current one.
        cpp = shutil.copytree(self.old.tree / "bindings/cpp", self.folder / "bindings/cpp",
                              ignore=shutil.ignore_patterns("wkim.hpp", "rules.cpp", "exit.cpp"))
        (self.folder / "test").symlink_to(self.old.tree / "test")
        (self.folder / "build").mkdir()
        (self.folder / "build/stage").symlink_to(BUILD / "stage")
        tests = [f"-ktest_{name}" for name in ("send", "metrics", "receive")]
        self.assertIn("3 passed, 0 failed", run(sys.executable, cpp / "test/run.py", *tests))

    def test_a_new_feature_on_old_data_names_the_upgrade_command(self):
        node = start(self.old.server, self.node())
        node.stop()
        output = run(sys.executable, ROOT / "test/compat/embedded.py", node.root / "data/data",
                     env=self.python_environment())
        self.assertRegex(output, "(?s)EUNSUPPORTED: .*`wkim-server upgrade`.*b'stored'")
        self.assert_old_release_refuses(node)

    def test_python_examples(self):
        output = run(sys.executable, self.old.tree / "bindings/python/test/test_wkim.py", "-ktest_examples_that_end",
                     env=self.python_environment())
        self.assertIn("1 passed, 0 failed", output)

    @long
    def test_go_examples(self):
        for name in ("example_test.go", "client_test.go"):
            shutil.copy(self.old.tree / "bindings/go" / name, self.folder)
        (self.folder / "go.mod").write_text(
            f'module examples\ngo 1.19\nrequire wkim v0.0.0\nreplace wkim => "{ROOT}/bindings/go"\n')
        output = go(self.folder, "test", "-mod=mod", "-vet=off", "-count=1", "-v", "-run=" + "|".join(GO_EXAMPLES))
        self.assertEqual(output.count("--- PASS: Example"), len(GO_EXAMPLES), output)


class ProgramsOfLevel4(Case):
    old = V0_4
    test_c_binaries = Programs.test_c_binaries
    test_exported_symbols = Programs.test_exported_symbols
    test_cpp_sources = ProgramsOfLevel2.test_cpp_sources
    test_go_examples = ProgramsOfLevel1.test_go_examples
