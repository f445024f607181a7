"""`wkim-server init`: its files start as they are, in a network where the default ports are free."""
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from three import ROOT, srv

START = """
trap 'kill $pids; wait' EXIT
for file; do "$SERVER" --strict-config --noStdout -c "$file" & pids="$pids $!"; done
for file; do "$SERVER" status --wait --timeout 120 -c "$file" || exit 1; done
curl -s -H "token: $(sed -n 's/^managerToken: //p' "$1")" --noproxy '*' 127.0.0.1:5001/cluster/status
curl -s -o /dev/null -w 'anonymous=%{http_code}\n' --noproxy '*' 127.0.0.1:5001/route
"""


class Init(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_here(self, code, *command):
        env = {"PATH": os.environ["PATH"], "HOME": str(self.dir), "SERVER": srv.PROGRAM}
        done = subprocess.run(command, cwd=self.dir, env=env, text=True, timeout=400, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def init(self, *words, code=0):
        return self.run_here(code, srv.PROGRAM, "init", *words)

    def secrets(self, name):
        return re.findall(r"Token: ([0-9a-f]{64})$", (self.dir / name).read_text(), re.MULTILINE)

    def assert_starts(self, *files):
        said = self.run_here(0, "sh", ROOT / "test/network.sh", "sh", "-c", START, "sh", *files)
        self.assertIn("anonymous=401", said)
        logs = list(self.dir.glob("*/logs/*.log"))
        self.assertTrue(logs)
        for log in logs:
            self.assertNotRegex(log.read_text(), "unprotected|config_warning|api_url_wrong")
        return re.findall(r'"api": ?"([^"]+)"', said)

    def test_one_node(self):
        self.init()
        self.init("-c", "other.yaml", "--set", "rootDir=other")
        self.assertNotEqual(self.secrets("wk.yaml"), self.secrets("other.yaml"))
        self.assertEqual((self.dir / "wk.yaml").stat().st_mode & 0o777, 0o600)
        self.assertIn('files.minCharge: "8KiB"', (self.dir / "wk.yaml").read_text())
        self.assert_starts("wk.yaml")

    def test_three_nodes_on_one_machine(self):
        self.init("127.0.0.1,127.0.0.1", "7@127.0.0.2:12000", "--set", "cluster.slotCount=3")
        self.assertEqual(len(set(self.secrets("node1.yaml"))), 2)
        self.assertEqual(self.secrets("node1.yaml"), self.secrets("node7.yaml"))
        self.assertEqual(self.assert_starts("node1.yaml", "node2.yaml", "node7.yaml"),
                         [f"http://127.0.0.1:{port}" for port in (5001, 5002, 5003)])

    def test_an_api_on_loopback_is_not_advertised_to_other_machines(self):
        self.init("192.0.2.1", "--set", "cluster.slotCount=1")
        self.assertEqual(self.assert_starts("node1.yaml"), [])

    def test_nodes_on_their_own_machines_keep_the_default_ports(self):
        self.init("a.example", "[2001:db8::2]", "--out", "all", "--set", 'rootDir=a: "b" #c')
        values = self.run_here(0, srv.PROGRAM, "check-config", "--strict-config", "-v", "-c", "all/node2.yaml")
        for line in (f'rootDir: {self.dir}/a: "b" #c', "httpAddr: 127.0.0.1:5001", "cluster.addr: tcp://[::]:11110",
                     "cluster.initNodes: 1@a.example:11110 2@[2001:db8::2]:11110"):
            self.assertIn(line, values.splitlines())

    def test_a_failure_changes_no_file(self):
        (self.dir / "node3.yaml").write_text("mine")
        for words, reason in (("a b c", "never overwrites"), ("1@a 1@b", "twice"), ("a:1 a:1", "one address"),
                              ("a b:152000", "152000"), ("http://a", "HOST"), ("0.0.0.0", "HOST"), (",", "empty"),
                              ("a localhost", "loopback"), ("a b -c x", "--out"), ("--set nokey=1", "nokey"),
                              ("a a --set rootDir=x", "rootDir: init sets it"), ("../x@a", "nodeId")):
            self.assertIn(reason, self.init(*words.split(), code=1))
            self.assertEqual({p.name: p.read_text() for p in self.dir.iterdir()}, {"node3.yaml": "mine"})
