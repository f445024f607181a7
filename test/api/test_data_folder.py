"""A single node from `init` has a data folder of its own, and does not start without it."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import server as srv


class Init(unittest.TestCase):
    def setUp(self) -> None:
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.data = self.home / "wukongim/data"

    def init(self, code: int, name: str, *words: str) -> str:
        done = subprocess.run([srv.PROGRAM, "init", "-c", name, *words], cwd=self.home, env={**os.environ, "HOME": str(self.home)},
                              capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, (self.home / name).exists()), (code, code == 0), done.stderr)
        return done.stderr

    def test_it_creates_the_folder_for_one_file_only(self) -> None:
        self.init(0, "first.yaml")
        self.assertIn("requireDataDir: true", (self.home / "first.yaml").read_text())
        self.assertIn("in use", self.init(1, "second.yaml"))
        (self.data / "NEW").unlink()
        (self.data / "state").mkdir()
        self.assertIn("in use", self.init(1, "second.yaml"))
        self.init(0, "second.yaml", "--set", "storage.requireDataDir=false")
        self.assertEqual(os.listdir(self.data), ["state"])

    def test_the_file_of_a_cluster_gets_no_folder(self) -> None:
        self.init(0, "node.yaml", "a.example")
        self.assertEqual(os.listdir(self.home), ["node.yaml"])

    @srv.privileged
    def test_root_leaves_the_folder_to_the_owner_of_its_parent(self) -> None:
        os.chown(self.home, 10001, 10002)
        self.init(0, "wk.yaml")
        self.assertEqual({(path.stat().st_uid, path.stat().st_gid) for path in (self.data.parent, self.data)}, {(10001, 10002)})


class Start(srv.Running, unittest.TestCase):
    def command(self, code: int, *words: str | pathlib.Path) -> str:
        done = subprocess.run([srv.PROGRAM, *words, "-c", self.server.config], capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def last_seq(self) -> int:
        body = {"from_uid": "ann", "channel_id": "ben", "channel_type": 1, "payload": "e30="}
        self.assertEqual(self.server.post("/message/send", body)[0], 200)
        page = self.server.post("/channel/messagesync", {"login_uid": "ann", "channel_id": "ben", "channel_type": 1, "limit": 10})[1]
        return max(int(message["message_seq"]) for message in page["messages"])

    def test_lost_data_comes_back_only_by_a_command(self) -> None:
        self.server = self.serve({"storage": {"requireDataDir": True}, "cluster": {"slotCount": 1}}, start=False)
        root = self.server.root / "data"
        self.assertRegex(self.command(1), "Mount its disk.*restore.*NEW")
        self.assertFalse(root.exists())
        (root / "data").mkdir(parents=True)  # This is an empty mount point.
        self.command(1)
        self.assertIn("would not start", self.command(0, "check-config"))

        (root / "data/NEW").touch()
        self.server.start()
        self.assertEqual((self.last_seq(), (root / "data/NEW").exists()), (1, False))
        self.command(0, "backup", "b")
        self.server.stop()
        self.command(0, "export", "--out", self.server.root / "bundle")

        for way_back in ("restore", root / "backups/b"), ("import", self.server.root / "bundle"):
            shutil.rmtree(root / "data")
            self.command(1)
            self.command(0, *way_back)
            self.server.start()
            self.assertGreater(self.last_seq(), 1)
            self.server.stop()

    def test_a_member_of_a_cluster_needs_no_data(self) -> None:
        self.server = self.serve({"storage": {"requireDataDir": True}}, start=False)
        self.assertNotIn("would not start", self.command(0, "check-config", "--set", "cluster.seed=a", "--set", "cluster.joinToken=9f3c1b7e5a0d4c68"))
        (self.server.root / "data").mkdir()
        (self.server.root / "data/members.json").write_text("{}")
        self.assertNotIn("would not start", self.command(0, "check-config"))


if __name__ == "__main__":
    unittest.main()
