"""What differs in a container: the server is process 1, and only mounted folders are kept."""

import pathlib
import re
import shlex
import subprocess
import tempfile
import unittest

import server as srv
import test_input_bound

CONTAINER = "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"


def run(*command):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


@srv.privileged
class Containers(unittest.TestCase):
    def test_stop_names_the_container(self):
        server = srv.Server({"cluster": {"slotCount": 4}}, prefix=CONTAINER)
        self.addCleanup(server.close)
        self.addCleanup(server.kill)
        parent = server.start().process.pid
        pid = pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text().strip()
        command = srv.PROGRAM, "--config", server.config
        for prefix, word, text in (
            (("nsenter", "--pid", "--mount", "--target", pid), "stop", "is process 1 of this container"),
            (CONTAINER, "stop", "runs in another container"),
            (CONTAINER, "server", "in use by another container"),
        ):
            code, output = run(*prefix, *command, word)
            self.assertEqual(code, 1, output)
            self.assertIn(text, output)
        self.assertTrue(server.ready())
        self.assertEqual(run(*command, "stop")[0], 0)  # the host knows the server under another pid
        self.assertEqual(server.process.wait(60), 0)

    def test_a_low_limit_on_processes_is_named(self):
        group = test_input_bound.new_cgroup("pids")[0]
        group.mkdir()
        self.addCleanup(group.rmdir)
        enter = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', str(group)]
        server = srv.Server({"cluster": {"slotCount": 4}, "search": {"on": True}}, prefix=enter)
        self.addCleanup(server.close)
        server.start().stop()   # RocksDB needs more threads to open existing data.
        for limit in range(8, 64):
            (group / "pids.max").write_text(str(limit))
            (server.root / "out.log").write_text("")
            server.launch()
            srv.wait_for(lambda: not server.alive() or server.ready())
            if server.alive():
                break
            self.assertEqual(server.process.returncode, 1, server.tail())
            self.assertIn("--pids-limit", server.tail())
        self.assertTrue(limit > 8 and server.ready())

    def test_advice_on_old_data_stays_in_its_volume(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-api-"))) / "im"
        (root / "data/db/wukongimdb").mkdir(parents=True)
        for volume in root, root / "data":
            mounted = "unshare", "--mount", "sh", "-ec", 'mount --bind "$0" "$0"; exec "$@"', volume
            for more in (), ("--set", f"dataDir={root}/data"):
                check = *mounted, srv.PROGRAM, "check-config", "--set", f"rootDir={root}", *more
                code, output = run(*check)
                self.assertEqual(code, 78, output)
                advice = shlex.split(re.search("import (--set .*) --from-v2", output)[1])
                self.assertEqual(advice[1], f"rootDir={volume}/wkim")
                self.assertEqual(run(*check, *advice)[0], 0)


if __name__ == "__main__":
    unittest.main()
