"""Seven nodes under load are backed up through age and rclone to SeaweedFS, and restored."""

import json
import os
import re
import secrets
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "cluster"))
from backups import Backups, recipe, srv

TOOLS = Path(os.environ.get("S3_TOOLS", srv.ROOT / "build/s3")).resolve() / "bin"
MIB = 1 << 20
MESSAGES, SIZE = 200, 200_000
MEASURED = "/usr/bin/time -f peak=%M wkim-server -c wk.json"


def peak(output):
    return int(re.search(r"peak=(\d+)", output)[1]) * 1024


class Seaweed(Backups):
    def start_s3(self):
        routes = subprocess.check_output(["ip", "route", "show", "default"])
        self.assertEqual(routes, b"", "run this test inside test/network.sh")
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-s3-")))
        secret = secrets.token_hex(16)
        account = {"name": "test", "actions": ["Admin"], "credentials": [{"accessKey": "test", "secretKey": secret}]}
        (self.dir / "s3.json").write_text(json.dumps({"identities": [account]}))
        remote = {"TYPE": "s3", "PROVIDER": "SeaweedFS", "ENDPOINT": "http://127.0.0.1:8333", "ENV_AUTH": "false",
                  "ACCESS_KEY_ID": "test", "SECRET_ACCESS_KEY": secret}
        self.environment.update({"RCLONE_CONFIG_S3_" + key: value for key, value in remote.items()},
                                HOME=str(self.dir), PATH=f"{self.environment['PATH']}:{TOOLS}")
        command = [TOOLS / "weed", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3",
                   "-s3.config=s3.json", "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=32"]
        log = self.enterContext((self.dir / "weed.log").open("w"))
        weed = subprocess.Popen(command, cwd=self.dir, env=self.environment, stdout=log, stderr=log)
        self.addCleanup(weed.wait)
        self.addCleanup(weed.kill)


class S3(Seaweed, unittest.TestCase):
    def back_up(self, cluster, name):
        """Returns what must be in the backup, and the memory of each step."""
        script = f"{MEASURED} backup - | age -e -i ~/key | rclone rcat s3:backups/{name}"
        with self.load(cluster.nodes) as before, ThreadPoolExecutor() as pool:
            start, growth = [node.memory() for node in cluster.nodes], 0
            backup = pool.submit(self.shell, cluster.nodes[3], script)
            while not wait([backup], 0.05).done:
                growth = max(growth, *(node.memory() - was for node, was in zip(cluster.nodes, start, strict=True)))
        restore = self.shell(self.empty_node(1), f"rclone cat s3:backups/{name} | age -d -i ~/key | {MEASURED} restore -")
        memory = {"growth of a node": growth, "backup": peak(backup.result()), "restore": peak(restore)}
        print(re.search("backup: .*", backup.result())[0], {step: f"{n // MIB} MiB" for step, n in memory.items()})
        return before, memory

    def test_a_failed_backup_does_not_replace_the_good_one(self) -> None:
        self.start_s3()
        idle = self.empty_node(2)
        srv.eventually(lambda: self.shell(idle, "rclone mkdir s3:bucket"), 180)
        self.shell(idle, "age-keygen -o ~/key")
        save, restore = recipe("age, rclone")
        self.assert_survives_a_death(save.replace("RECIPIENT", "$(age-keygen -y ~/key)"), restore.replace("KEY", "~/key"), "age")
        upload = save.rpartition("|")[2].partition("&&")[0]
        self.assertRegex(self.shell(idle, f"head -c 70M /dev/zero | {upload} -vv"), "maximum file size of 625")

    def test_seven_nodes_under_load(self):
        self.start_s3()
        cluster = self.cluster(7)
        srv.eventually(lambda: self.shell(cluster.nodes[0], "rclone mkdir s3:backups"), 180)
        self.shell(cluster.nodes[0], "age-keygen -o ~/key")
        self.send(cluster, MESSAGES, SIZE)
        _, small = self.back_up(cluster, "small")
        self.send(cluster, 9 * MESSAGES, SIZE)
        before, large = self.back_up(cluster, "large")
        for step in small:
            with self.subTest(step):
                self.assertLess(large[step], small[step] + 64 * MIB)
        for node in cluster.nodes:
            node.kill()

        download = "rclone cat s3:backups/large {} | age -d -i ~/key"
        node = self.empty_node(1)
        self.shell(node, download.format("") + " | wk check-backup -")
        self.assertIn("cut off", self.shell(node, download.format("--count 30000000") + " | wk restore -", 1))
        self.assert_restores(download.format(""), before)


if __name__ == "__main__":
    unittest.main()
