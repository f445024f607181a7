"""Runs the image that build_image.sh built. Every container gets a fresh overlay of its files."""

import gzip
import os
import re
import shlex
import unittest
from pathlib import Path

import engine
from hosts import ROOT, eventually, http, run, send, stored
from image import BUILDAH, ImageTest, unpack_version_2

API = "http://127.0.0.1:5001"
PUBLISHED = "/root/wukongim"
OWN = "/var/lib/wkim"
PROTECTED = "managerToken: manager\n"


class Image(ImageTest):
    def create(self, mounts, *arguments, env=(), **options):
        self.set_names({})
        mounts = {"/etc/hosts": self.dir / "hosts", **mounts}
        command = [*self.config["Entrypoint"], *arguments]
        return self.launch("container", *engine.container(self.files, self.config, self.volume(), mounts, command, **options),
                           {**self.env, **dict(env)})

    def finish(self, code, *arguments, **options):
        """Runs a container to its end and returns its output."""
        container = self.create(*arguments, **options)
        self.assertEqual(container.process.wait(120), code, container.log.read_text())
        return container.log.read_text()

    def start(self, *arguments, env=(), **options):
        """The tests send without a token. The commands in the container still need the generated one."""
        container = self.create(*arguments, env={"WK_HTTPOPEN": "true", **dict(env)}, **options)
        eventually(lambda: container.process.poll() is not None or http(f"{API}/health")[0] == 200, "the server")
        self.assertIsNone(container.process.poll(), container.log.read_text())
        uid = options.get("user", "10001").partition(":")[0]
        self.assertIn("Uid:" + f"\t{uid}" * 4, Path(f"/proc/{container.pid}/status").read_text())
        return container

    def assert_refused(self, text, *arguments, **options):
        container = self.create(*arguments, **options)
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
        volume = self.volume(PROTECTED + "demo.on: true\n")
        container = self.start({PUBLISHED: volume})
        wget = "wget -q -Y off -O /dev/null http://localhost:5001/health"
        for command in (wget, shlex.join(self.config["Healthcheck"]["Test"][1:]), "wkim-server status", "wkim-server backup one"):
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

    def test_attachments_need_a_volume_and_are_not_walked(self) -> None:
        volume = self.volume("files.dir: files")
        container = self.start({PUBLISHED: volume})
        (volume / "files/of-root").touch()
        container.execute("wkim-server", "check-config", env=self.env)
        self.assertEqual([(volume / "files" / name).stat().st_uid for name in ("meta", "of-root")], [10001, 0])
        self.assertEqual(container.stop(), 0)
        self.assertNotIn("wkim-server: ", container.log.read_text())
        container = self.start({PUBLISHED: self.volume("files.dir: /srv/files")})
        self.assertIn("/srv/files is not in a volume", container.log.read_text())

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

    def test_another_user_keeps_data_in_their_folder(self):
        for target, env in (PUBLISHED, {}), ("/data", {"WK_ROOTDIR": "/data"}):
            folder = self.volume()
            os.chown(folder, 1000, 1000)
            mounts = {target: folder, OWN: engine.fill_volume(self.files, OWN, self.volume())}
            self.assert_keeps_data(folder / "data", mounts, user="1000:1000", env=env)

    def test_another_user_does_not_overlook_data_or_a_configuration(self):
        folder, used, configured = self.volume(), *(engine.fill_volume(self.files, OWN, self.volume()) for _ in range(2))
        os.chown(folder, 1000, 1000)
        self.start({OWN: used}).stop()
        (configured / "wk.yaml").write_text(PROTECTED)
        (configured / "wk.yaml").chmod(0o600)
        for volume, text in (used, OWN), (configured, "Permission denied"), (self.volume(), f"cannot read {OWN}"):
            self.assert_refused(text, {PUBLISHED: folder, OWN: volume}, user="1000:1000")

    def test_secret_file_is_read_once_the_group_may(self):
        secret = self.volume() / "token"
        secret.write_text("manager\n")
        secret.chmod(0o600)
        mounts, env = {OWN: self.volume(), "/run/secrets/token": secret}, {"WK_MANAGERTOKEN_FILE": "/run/secrets/token"}
        self.assert_refused("Permission denied", mounts, env=env)
        os.chown(secret, 0, 10001)
        secret.chmod(0o640)
        self.start(mounts, env=env)
        self.assertEqual([send(API), send(API, token="manager")], [401, 200])

    def test_second_volume_does_not_hide_data(self):
        volume = self.volume()
        self.start({OWN: volume}).stop()
        self.assert_refused("WK_ROOTDIR", {OWN: volume, PUBLISHED: self.volume()})

    def test_dropped_capabilities_name_the_remedy(self):
        volume = self.volume()
        os.chown(volume, 10001, 10001)
        self.assertIn("--user 10001:10001", self.finish(78, {OWN: volume}, capabilities=""))

    def test_commands_get_the_configuration_of_the_server(self):
        backups = self.volume()
        private = {"/conf": self.volume(PROTECTED)}
        private["/conf"].chmod(0o755)
        for mounts, arguments in (
            ({PUBLISHED: self.volume(PROTECTED)}, []),
            (private, ["--config", "/conf/wk.yaml"]),
            ({}, ["--set", "managerToken=manager"]),
        ):
            server = self.start({OWN: self.volume(), "/backups": backups, **mounts}, *arguments)
            server.execute("sh", "-ec", "wkim-server status; wkim-backup /backups 1", env=self.env)
            (backup,) = backups.glob("auto-*/cluster.backup")
            self.assertEqual(backup.stat().st_uid, 10001)
            server.stop()

    def test_restic_stores_a_backup(self):
        server = self.start({PUBLISHED: self.volume(PROTECTED), "/restic": self.volume()})
        script = "restic init; wkim-backup --restic -- --tag test; restic dump latest wkim | wkim-server check-backup -"
        server.execute("sh", "-ec", script, env={**self.env, "RESTIC_REPOSITORY": "/restic", "RESTIC_PASSWORD": "test"})

    def test_stop_says_how_to_stop_a_container(self):
        mounts = {OWN: self.volume()}
        server = self.start(mounts)
        with self.assertRaisesRegex(RuntimeError, "process 1 .*docker stop"):
            server.execute("wkim-server", "stop", env=self.env)
        self.assertIn("runs in another container", self.finish(1, mounts, "stop"))
        self.assertEqual(send(API), 200)

    def test_advice_on_old_data_stays_in_the_volume(self):
        for target, inside in (PUBLISHED, "data"), (f"{PUBLISHED}/data", ""):
            mounts = {target: self.volume()}
            unpack_version_2("single", mounts[target] / inside)
            mounts[target].chmod(0o755)
            (mounts[target] / inside / "db").chmod(0o700)
            advice = re.search("wkim-server (import .*); then", self.finish(78, mounts))[1]
            self.assertIn("everything is stored", self.finish(0, mounts, *shlex.split(advice)))
            server = self.start(mounts, *shlex.split(advice)[1:3])
            self.assertGreater(stored(API), 10)
            server.stop()

    def test_results_outside_a_volume_are_not_called_stored(self):
        anonymous = self.dir / "volumes" / ("0a" * 32) / "_data"
        anonymous.mkdir(parents=True)
        mounts = {OWN: self.volume(), "/old": self.volume(), "/anonymous": anonymous}
        unpack_version_2("single", mounts["/old"])
        server = self.start(mounts)
        self.assertEqual(send(API), 200)
        server.execute("wkim-server", "backup", "one", env=self.env)
        server.stop()
        for arguments in (
            "import --from-v2 /old --set rootDir=/root/wukongim-wkim",
            "import --from-v2 /old --set rootDir=/anonymous",
            f"restore {OWN}/wukongim/backups/one --data=restored",
            "export --out /tmp/bundle",
        ):
            output = self.finish(0, mounts, *arguments.split())
            self.assertIn("will be lost with this container", output)
            self.assertNotRegex(output, "everything is|start it")
        self.assertIn("everything is in", self.finish(0, mounts, "export", "--out", "/old/bundle"))

    def test_table_in_a_private_folder_is_converted_and_imported(self) -> None:
        mounts = {OWN: self.volume(), "/old": self.volume()}
        (mounts["/old"] / "chats.csv").write_text("time,from,to,text\n2024-01-02 11:00:00,anna,ben,Hello\n")
        convert = "wkim-convert table /old/chats.csv --zone Europe/Berlin --out".split()
        self.assertIn("/tmp/bundle is not in a volume", self.finish(0, mounts, *convert, "/tmp/bundle"))
        self.assertNotIn("not in a volume", self.finish(0, mounts, *convert, "/old/bundle"))
        self.assertEqual([(mounts["/old"] / name).stat().st_uid for name in ("chats.csv", "bundle")], [0, 10001])
        (file,) = mounts["/old"].glob("bundle/*.gz")
        self.assertIn(b"1704189600000", gzip.decompress(file.read_bytes()))
        self.assertIn("everything is stored", self.finish(0, mounts, "import", "/old/bundle"))

    def test_init_keeps_its_file_and_says_what_cannot_be_published(self) -> None:
        volume, folder = self.volume(), self.volume()
        self.assertIn("add --listen 0.0.0.0", self.finish(0, {OWN: volume}, "init"))
        self.assertIn('httpAddr: "127.0.0.1:5001"', (volume / "wk.yaml").read_text())
        self.assertIn("exists already", self.finish(1, {OWN: volume}, "init"))
        os.chown(folder, 10001, 10001)
        self.finish(0, {OWN: self.volume(), "/home": folder}, "init")
        self.assertTrue((folder / "wk.yaml").exists())

    def test_every_program_runs(self):
        for program in Path(self.files, "usr/bin").glob("wkim-*"):
            usage = self.finish(0, {OWN: self.volume()}, program.name, "--help")
            self.assertIn("usage", usage)

    def test_wkim_convert_has_the_old_names_of_time_zones(self) -> None:
        for zone in "Europe/Berlin", "US/Eastern", "Asia/Calcutta":
            self.assertTrue(Path(self.files, "usr/share/zoneinfo", zone).is_file(), zone)

    def test_classic_builder_and_mirror(self):
        dockerfile = ROOT / "pkgconfig/Dockerfile"
        self.assertNotRegex(dockerfile.read_text(), r"(?m)^(RUN|COPY|ADD) (--(?!from=|chown=)|.*<<)")
        options = "--isolation=chroot --pull-never --ulimit=nofile=4096:4096 --ulimit=nproc=4096:4096 --target=base"
        arguments = "--build-arg=BASE=localhost/wkim-base:trixie", "--build-arg=APT_MIRROR=http://mirror.invalid/debian/"
        run(*BUILDAH, "build", *options.split(), *arguments, f"--output={self.dir}/base", "-t=mirrored", "-f", dockerfile, self.volume())
        self.addCleanup(run, *BUILDAH, "rmi", "mirrored")
        self.assertIn("deb http://mirror.invalid/debian trixie", (self.dir / "base/etc/apt/sources.list").read_text())


if __name__ == "__main__":
    unittest.main()
