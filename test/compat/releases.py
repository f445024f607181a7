"""The releases, and test servers that can switch between the previous one and the current build."""
import importlib.util
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "test" / folder) for folder in ("api", "cluster", "abi", "mirror", "lint", "runner")]
import console  # noqa: E402, F401
import server as srv  # noqa: E402
import three  # noqa: E402
import wkproto  # noqa: E402, F401

BUILD = ROOT / "build"
NEW = BUILD / "wkim-server"
ADAPTER = "bindings/typescript/dist/index.js"
LEVEL = int(re.findall(r"WKIM_FEATURE_LEVEL (\d+)", (ROOT / "include/wkim/version.h").read_text())[0])
OPTIONS = {"tokenAuthOn": True, "auth": {"users": ["root:root-pw:*"]}, "jwt": {"secret": "secret-of-the-compat-tests"},
           "event": {"allowOrphan": True}, "message": {"idempotent": True}, "cluster": {"slotCount": 6},
           "api": {"metrics": True}, "conversation": {"countQuiet": True}}    # The releases' cases send without red_dot.


class Release:
    def __init__(self, commit, version, level):
        self.commit, self.tree, self.version, self.level = commit, BUILD / "compat" / commit, version, level
        self.server = self.tree / "build/wkim-server"
        self.options = srv.merged(OPTIONS, {"feed": {"on": True}})

    def build(self, *targets):
        subprocess.run(["sh", ROOT / "test/compat/build.sh", self.commit, *targets], check=True)


# Each release has an archive in recorded/.  Only the previous one is built.
FIRST = Release("9114ef45", "", 1)
NUMBERED = [
    Release("3ff2f577", "0.1.0", 1),
    Release("69c2cc8b", "0.2.0", 2),
    Release("1e9a0660", "0.3.0", 3),
    Release("e7f753c0", "0.4.0", 4),
    Release("1200d9ea", "0.5.0", 5),
    Release("06dae310", "0.6.0", 6),
    Release("38844edc", "0.7.0", 7),
    Release("107f96da", "0.8.0", 7),
    Release("1ccc7bde", "0.9.0", 8),
    Release("6484a553", "0.10.0", 9),
]
V0_1, V0_4, V0_8, V0_9 = (NUMBERED[minor - 1] for minor in (1, 4, 8, 9))
PREVIOUS = NUMBERED[-1]
FLOOR = int(re.findall(r"WK_LEVEL_FLOOR (\d+)", (ROOT / "lib/base/level.h").read_text())[0])
LONG = bool(os.environ.get("LONG"))


def long(test):
    """Tags a test that needs the build of 0.9.0, which only `make compat LONG=1` makes."""
    return test if LONG else None


def with_a_new_level(test):
    """Tags a test of `wkim-server upgrade`, which has something to do only if this build has a higher level than the previous release."""
    return test if PREVIOUS.level < LEVEL else None


def run(*argv, code=0, **more):
    """The output of a command that must exit with `code`."""
    done = subprocess.run(argv, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600,
                          check=False, **more)
    assert done.returncode == code, f"{argv} exited with {done.returncode}\n{done.stdout}"
    return done.stdout


def go(folder, *words, **more):
    """Runs the go command with the current library and C headers."""
    return run("sh", "-ec", '. "$root/bindings/go/env.sh"; exec go "$@"', "go", *words,
               cwd=folder, env=dict(os.environ, root=str(ROOT)), **more)


def environment_for(program, node):
    """The previous release knows no generated token, so it is given the file, as the change log says."""
    file = node.root / "data/manager.token"
    needs_it = str(program) != str(NEW) and node.alive() and "managerToken" not in node.options and file.exists()
    return dict(os.environ, WK_MANAGERTOKEN_FILE=str(file)) if needs_it else None


def command(program, node, *words, code=0):
    return run(program, *words, "--config", node.config, code=code, env=environment_for(program, node))


def said(program, node, *words):
    """The output of a command, whatever its exit code is."""
    return subprocess.run([program, *words, "--config", node.config], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=600, check=False, env=environment_for(program, node)).stdout


def launch(program, node):
    with mock.patch.object(srv, "PROGRAM", str(program)):
        node.launch()


def start(program, node):
    """Stops the node if it runs, then starts it with this program and waits until it serves."""
    if node.alive():
        assert node.stop() == 0, node.tail()
    with mock.patch.object(srv, "PROGRAM", str(program)):
        return node.start(60)


def status(node):
    code, answer = node.call("GET", "/cluster/status")
    assert code == 200, answer
    return answer


class Case(srv.Running, unittest.TestCase):
    old = PREVIOUS

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def python_environment(self, tree=ROOT):
        """The environment in which `import wkim` finds the package and the library of this tree."""
        path = self.folder / tree.name
        run("sh", tree / "bindings/python/stage.sh", tree / "build", path / "wkim")
        return dict(os.environ, PYTHONPATH=str(path))

    def node(self, **options):
        return self.serve(srv.merged(self.old.options, options), start=False)

    def cluster(self, *programs, options=None):
        """Three nodes, of which as many are started as there are programs."""
        cluster = three.Cluster(options or self.old.options)
        self.addCleanup(self.end, cluster)
        for program, node in zip(programs, cluster.nodes, strict=False):
            launch(program, node)
        cluster.wait()
        return cluster

    def fill(self, server, prefix="k", without=()):
        """Writes through every mutating route of the release.  Returns a function that verifies it all, once."""
        spec = importlib.util.spec_from_file_location("cases", self.old.tree / "test/api/test_kill_routes.py")
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)

        cases = module.Calls(self, server).all()
        self.assertGreater(len(cases), 30)
        checks = {path: case(f"{prefix}{i}") for i, (path, case) in enumerate(cases.items()) if path not in without}

        def verify():
            for path, check in checks.items():
                try:
                    check()
                except AssertionError as error:
                    self.fail(f"what {path} stored has changed: {error}")
        return verify

    def assert_old_release_refuses(self, node):
        """It names the cause and leaves the stored data untouched."""
        def files():
            return {path: path.read_bytes() for folder in ("state", "log")
                    for path in (node.root / "data/data" / folder).rglob("*") if path.is_file()}
        node.stop()
        before = files()
        self.assertTrue(before)
        for word, code in (("server", 1), ("repair-data", 2)):
            self.assertIn(f"format {LEVEL + 2} is newer than {self.old.level + 2}",
                          command(self.old.server, node, word, code=code))
        self.assertTrue(files() == before, "the old release changed the data")


if __name__ == "__main__":  # make compat-builds
    if sys.argv[1:] == ["server"]:
        PREVIOUS.build("server")
        sys.exit()
    PREVIOUS.build("all", "examples", "mirror")
    if LONG:
        V0_8.build("all")
        V0_9.build("server")
    if not (PREVIOUS.tree / ADAPTER).exists():
        run("npm", "run", "prepare", cwd=PREVIOUS.tree / "bindings/typescript")
