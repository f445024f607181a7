"""Runs the image that build_image.sh built. Every container gets a fresh overlay of its files."""

import json
import os
import tempfile
import unittest
from pathlib import Path

from hosts import ROOT, HostsTest, eventually, http, run, send, stored

STORE = ROOT / "build/image"
BUILDAH = ["buildah", "--storage-driver=vfs", f"--root={STORE}/storage", f"--runroot={STORE}/run"]
API = "http://127.0.0.1:5001"
PUBLISHED = "/root/wukongim"
OWN = "/var/lib/wkim"
PROTECTED = "managerToken: manager\ntokenAuthOn: true\ncustomerService: {visitorsOn: false}\n"


class Image(HostsTest):
    @classmethod
    def setUpClass(cls):
        cls.config = json.loads(run(*BUILDAH, "inspect", "--type=image", "localhost/wkim"))["Docker"]["config"]
        cls.env = dict(entry.split("=", 1) for entry in cls.config["Env"])
        container = run(*BUILDAH, "from", "--pull-never", "localhost/wkim").strip()
        cls.addClassCleanup(run, *BUILDAH, "rm", container)
        cls.files = run(*BUILDAH, "mount", container).strip()

    def volume(self, config=None):
        path = Path(tempfile.mkdtemp(dir=self.dir))
        if config:
            (path / "wk.yaml").write_text(config)
        return path

    def create(self, mounts, *arguments, user="0:0", read_only=False):
        layer = self.volume()
        top = layer / "merged"
        options = f"lowerdir={self.files},upperdir={layer}/upper,workdir={layer}/scratch"
        setup = [
            ["mount", "-t", "tmpfs", "none", layer],
            ["mkdir", "-m", "755", top, layer / "upper", layer / "scratch"],
            ["mount", "-t", "overlay", "-o", options, "none", top],
            ["mount", "-t", "proc", "none", top / "proc"],
            ["mount", "-t", "tmpfs", "none", top / "tmp"],
            ["mount", "--rbind", "/dev", top / "dev"],
        ]
        self.set_names({})
        for target, source in {"/etc/hosts": self.dir / "hosts", **mounts}.items():
            at = top / target[1:]
            setup.append(["mkdir", "-p", at] if source.is_dir() else ["install", "-D", "/dev/null", at])
            setup.append(["mount", "--bind", "-o", "rw" if source.is_dir() else "ro", source, at])
        if read_only:
            setup.append(["mount", "-o", "remount,bind,ro", top])
        enter = ["chroot", f"--userspec={user}", top, "env", "-C", self.config["WorkingDir"]]
        return self.launch("container", setup, [*enter, *self.config["Entrypoint"], *arguments], self.env)

    def start(self, *arguments, **options):
        container = self.create(*arguments, **options)
        eventually(lambda: container.process.poll() is not None or http(f"{API}/health")[0] == 200, "the server")
        self.assertIsNone(container.process.poll(), container.log.read_text())
        self.assertIn("Uid:" + "\t10001" * 4, Path(f"/proc/{container.pid}/status").read_text())
        return container

    def assert_refused(self, text, *arguments):
        container = self.create(*arguments)
        self.assertEqual(container.process.wait(60), 78)
        self.assertIn(text, container.log.read_text())

    def assert_keeps_data(self, data, *arguments, **options):
        for count in (1, 2):
            container = self.start(*arguments, **options)
            self.assertEqual(send(API), 200)
            self.assertEqual(stored(API), count)
            self.assertEqual(container.stop(), 0)
            self.assertNotIn("wkim-server: ", container.log.read_text())
        self.assertTrue(any(data.iterdir()))

    def test_health_checks_demo_and_commands(self):
        volume = self.volume(PROTECTED)
        container = self.start({PUBLISHED: volume})
        wget = "wget -q -Y off -O /dev/null http://localhost:5001/health"
        for command in (wget, self.config["Healthcheck"]["Test"][1], "wkim-server status", "wkim-server backup one"):
            container.execute("sh", "-c", command, env=self.env)
        self.assertTrue((volume / "backups/one").is_dir())
        self.assertEqual((volume / "wk.yaml").stat().st_uid, 0)
        self.assertEqual(http("http://127.0.0.1:5172/chatdemo/app.js")[0], 200)
        self.assertIn("/web/app.js", http("http://127.0.0.1:5300/web/")[1])

    def test_root_owned_published_volume_keeps_data(self):
        volume = self.volume()
        self.assert_keeps_data(volume / "data", {PUBLISHED: volume, OWN: self.volume()})

    def test_own_volume_keeps_data_without_root(self):
        volume = self.volume()
        os.chown(volume, 10001, 10001)
        arguments = [{OWN: volume}, "--config", "/etc/wkim/wk.yaml"]
        self.assert_keeps_data(volume / "wukongim/data", *arguments, user="10001:10001", read_only=True)

    def test_mounted_file_does_not_move_the_data(self):
        volume = self.volume()
        mounts = {OWN: volume, f"{PUBLISHED}/wk.yaml": self.volume("mode: release") / "wk.yaml"}
        self.assert_keeps_data(volume / "wukongim/data", mounts)

    def test_configured_directory_keeps_data(self):
        volume = self.volume()
        self.assert_keeps_data(volume / "data", {PUBLISHED: self.volume("rootDir: /srv/my im"), "/srv/my im": volume})

    def test_data_outside_a_volume_is_reported(self):
        container = self.start({PUBLISHED: self.volume("rootDir: ./wukongimdata")})
        self.assertIn("wukongimdata/data is not in a volume", container.log.read_text())

    def test_mounted_configuration_applies(self):
        private = self.volume(PROTECTED)
        (private / "wk.yaml").chmod(0o600)
        file = self.volume(PROTECTED) / "wk.yaml"
        places = [{f"{folder}/wk.yaml": file} for folder in (PUBLISHED, OWN, f"{OWN}/wukongim", "/etc/wkim", "/home")]
        for mounts in [{PUBLISHED: private}, *places]:
            container = self.start({OWN: self.volume(), **mounts}, "--mode", "release")
            self.assert_tokens_required(API, ("127.0.0.1", 5100), "manager")
            container.stop()

    def test_unusable_configuration_stops_the_start(self):
        file = self.volume(PROTECTED) / "wk.yaml"
        self.assert_refused("would hide", {PUBLISHED: self.volume(PROTECTED), "/etc/wkim/wk.yaml": file})
        self.assert_refused("would hide", {PUBLISHED: self.volume(PROTECTED)}, "--config", "/etc/wkim/wk.yaml")
        self.assert_refused("is a directory", {f"{PUBLISHED}/wk.yaml": self.volume()})
        self.assert_refused("tokenAuthOn", {PUBLISHED: self.volume("tokenAuthOn: perhaps")})
        file.chmod(0o600)
        self.assert_refused("Permission denied", {f"{PUBLISHED}/wk.yaml": file}, "--ignoreMissingConfig=true")

    def test_volume_that_the_user_cannot_read_stops_the_start(self):
        container = self.create({PUBLISHED: self.volume(PROTECTED)}, user="10001:10001")
        self.assertEqual(container.process.wait(60), 78)
        self.assertIn(f"cannot read {PUBLISHED}", container.log.read_text())

    def test_second_volume_does_not_hide_data(self):
        volume = self.volume()
        self.start({OWN: volume}).stop()
        self.assert_refused("WK_ROOTDIR", {OWN: volume, PUBLISHED: self.volume()})


if __name__ == "__main__":
    unittest.main()
