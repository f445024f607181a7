"""Programs written for the previous release run unchanged with the current library and bindings."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from releases import BUILD, OLD, PREVIOUS, ROOT, Case, run, srv, start, wkproto

# isort: split
import frozen


class Programs(Case):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_public_signatures(self):
        library = frozen.probe(frozen.declarations(PREVIOUS / "include"), self.folder,
                               (PREVIOUS / "lib/libwkim.map").read_text())
        run("abidw", "--out-file", self.folder / frozen.DUMP, library)
        changes = frozen.difference(self.folder, frozen.declarations(frozen.INCLUDE), self.folder, frozen.MAP.read_text())
        self.assertFalse(changes)

    def test_exported_symbols(self):
        old, new = (set(re.findall(r"(wkim_\w+)@+(\S+)", run("nm", "-D", "--defined-only", build / "libwkim.so")))
                    for build in (PREVIOUS / "build", BUILD))
        self.assertGreater(len(old), 100)
        self.assertEqual(old - new, set())

    def test_the_frozen_abi_is_untouched(self):
        run("diff", "-r", PREVIOUS / "test/abi/0.1", ROOT / "test/abi/0.1")

    def test_c_binaries(self):
        env = dict(os.environ, LD_LIBRARY_PATH=str(BUILD), LD_BIND_NOW="1")
        for name in ("embed_node", "feed_session", "moderate", "simulate"):
            binary = PREVIOUS / "build/examples" / name
            self.assertIn(str(BUILD / "libwkim.so.0"), run("ldd", binary, env=env))
            run(binary, self.folder / name, env=env)

    def test_cpp_examples(self):
        # The release's own tests of its examples, in a tree whose installed library is the current one.
        cpp = shutil.copytree(PREVIOUS / "bindings/cpp", self.folder / "bindings/cpp",
                              ignore=shutil.ignore_patterns("wkim.hpp", "rules.cpp", "exit.cpp"))
        (self.folder / "test").symlink_to(PREVIOUS / "test")
        (self.folder / "build").mkdir()
        (self.folder / "build/stage").symlink_to(BUILD / "stage")
        tests = [f"-ktest_{name}" for name in ("embed", "send", "metrics", "receive", "authentication", "moderation", "bot")]
        self.assertIn("7 passed, 0 failed", run(sys.executable, cpp / "test/run.py", *tests))

    def python_environment(self):
        run("sh", ROOT / "bindings/python/stage.sh", BUILD, self.folder / "wkim")
        return dict(os.environ, PYTHONPATH=str(self.folder))

    def test_a_new_feature_on_old_data_names_the_upgrade_command(self):
        node = start(OLD, self.node())
        node.stop()
        output = run(sys.executable, ROOT / "test/compat/embedded.py", node.root / "data/data",
                     env=self.python_environment())
        self.assertRegex(output, "(?s)EUNSUPPORTED: .*`wkim-server upgrade`.*b'stored'")
        self.assert_old_release_refuses(node)

    def test_python_examples(self):
        env = self.python_environment()
        output = run(sys.executable, PREVIOUS / "bindings/python/test/test_wkim.py", "-ktest_example", env=env)
        self.assertIn("4 passed, 0 failed", output)

        bot = self.enterContext(subprocess.Popen([sys.executable, PREVIOUS / "bindings/python/examples/bot.py"],
                                                 cwd=self.folder, env=env))
        self.addCleanup(bot.kill)

        def login():
            try:
                return wkproto.login(("127.0.0.1", 5100), "ann", encrypt=True)
            except OSError as error:
                raise AssertionError("the bot does not listen") from error
        ann = srv.eventually(login)
        self.addCleanup(ann.close)
        ann.say("robot", 1, '{"type":1,"content":"hello"}')
        self.assertIn(b"You said: hello", ann.wait("RECV", fromUid="robot")["plain"])

    def test_go_examples(self):
        for name in ("example_test.go", "client_test.go"):
            shutil.copy(PREVIOUS / "bindings/go" / name, self.folder)
        (self.folder / "go.mod").write_text(
            f'module examples\ngo 1.19\nrequire wkim v0.0.0\nreplace wkim => "{ROOT}/bindings/go"\n')
        output = run("sh", "-ec", '. "$root/bindings/go/env.sh"; go test -mod=mod -vet=off -count=1 -v .',
                     cwd=self.folder, env=dict(os.environ, root=str(ROOT)))
        self.assertEqual(output.count("--- PASS: Example"), 10, output)
