"""The manual's backups, restores, upgrades and changes of tokens with containers, on the built server without an image.

A restore with Compose is ended at two of its steps, and with LONG=1 at each, in both ways."""

import contextlib
import os
import json
import re
import shutil
import signal
import socket
import sys
import unittest
from pathlib import Path

from blocks import blocks
from example import NODES, copy_checkout
from hosts import ROOT, SERVER, attach, download, eventually, http, send
from test_procedures import PROXY, SINGLE, EngineTest, history

sys.path.append(str(ROOT / "test/compat"))
from releases import PREVIOUS

LONG = bool(os.environ.get("LONG"))
STEPS = 16
# Stands before the stand-in for Docker, and ends restore.sh at the call with the number $STEP. A command in a container
# is killed while it works, if it takes so long. The engine finishes its own work, as Docker's daemon would.
FAULTY_DOCKER = """#!/bin/sh
[ "$2" != logs ] || exit 0
echo "$*" >>calls
[ "$(wc -l <calls)" = "$STEP" ] || PATH=${PATH#*:} exec docker "$@"
[ "$HOW" = kill ] || exit 1
case $2 in run | exec) limit=0.7 ;; *) limit=0 ;; esac
PATH=${PATH#*:} timeout --foreground -s KILL $limit docker "$@"
kill -KILL "$(cat pid)"
"""


class Containers(EngineTest):
    uses_layer = True

    def refused(self, script: str) -> str:
        with self.assertRaises(RuntimeError) as failure:
            self.type(script)
        return str(failure.exception)

    def old_data(self) -> list[Path]:
        return sorted(self.dir.glob("volumes/*/_data/wukongim/data.old.*"))

    def problems(self, api: str) -> dict[str, str]:
        """The texts of the verdict's problems, by their keys."""
        verdict = json.loads(http(f"{api}/cluster/health", token=self.token)[1])
        return {reason["key"]: reason["text"] for reason in verdict["reasons"]}

    def assert_job_fails(self, api: str, job: str, reason: str) -> None:
        self.refused(job)
        eventually(lambda: reason in self.problems(api).get("backup_failed", ""), f"the verdict to say: {reason}")

    def count(self, api: str) -> int:
        return len(history(api, "team", uid="anna", token=self.token))

    def assert_count(self, api: str, count: int) -> None:
        self.wait_for(api)
        self.assertEqual(self.count(api), count)

    def cut_off_a_copy(self) -> Path:
        """Returns the whole file of the newest backup."""
        newest = max(self.work.glob("backups/auto-*")) / "cluster.backup"
        (self.work / "backups/cut").mkdir()
        (self.work / "backups/cut/cluster.backup").write_bytes(newest.read_bytes()[:-20])
        return newest


class Single(Containers):
    def start(self) -> None:
        _, start, show_token, _ = blocks("The image")
        self.type(start)
        self.token = self.type(show_token).split()[-1].strip('"')
        self.assertEqual(send(SINGLE, token=self.token), 200)

    def test_a_container_comes_back_and_leaves_no_zombies(self) -> None:
        self.start()
        self.assertEqual(json.loads((self.dir / "wkim.json").read_text())["restart"], ["unless-stopped"])
        check = json.loads(re.findall(r"(?m)^ +CMD (.*)", (ROOT / "pkgconfig/Dockerfile").read_text())[0])
        self.execute("docker", "exec", "wkim", *check)
        # Docker kills only the first process of a check that has timed out. The server stands still, so this one does.
        parent = json.loads((self.dir / "wkim.json").read_text())["parent"]
        server = self.type(f"cat /proc/{parent}/task/{parent}/children").strip()
        self.type(f"kill -{signal.SIGSTOP} {server}")
        with self.assertRaisesRegex(RuntimeError, "exited with 137"):
            self.execute("docker", "exec", "wkim", "timeout", "--foreground", "-s", "KILL", "2", *check)
        self.assertEqual(self.type(f"cat /proc/{server}/task/*/children"), "")

    def test_a_configuration_of_root_is_used_and_a_failed_start_is_shown(self) -> None:
        self.start()
        config, replace = self.dir / "volumes/wkim/_data/wk.yaml", blocks("Upgrade a container")[1]
        os.chown(config, 0, 0)
        config.chmod(0o600)
        self.type("docker restart wkim")
        self.assert_count(SINGLE, 1)
        self.assertRegex(self.refused(replace.replace("5400 localhost/wkim", "5400 localhost/wkim --set tokenAuthOn=perhaps")), "tokenAuthOn.*perhaps")

    def test_the_job_needs_a_folder_of_the_host(self) -> None:
        self.start()
        make, daily = blocks("Back up a container")
        self.assert_job_fails(SINGLE, daily, "could not start the job")
        self.assert_job_fails(SINGLE, "docker exec wkim wkim-backup /backups 7", "/backups lies inside the container")
        self.assert_job_fails(SINGLE, "docker exec wkim wkim-backup --restic -- --repo=local:/mnt/usb", "/mnt/usb lies inside the container")
        self.type(make, daily)
        eventually(lambda: "backup_failed" not in self.problems(SINGLE), "the verdict to clear")

    def test_a_restore_replaces_only_what_was_meant(self) -> None:
        self.start()
        attach(SINGLE, token=self.token)
        make, daily = blocks("Back up a container")
        self.type(make, daily)
        (older,) = self.work.glob("backups/auto-*")
        self.assertEqual(send(SINGLE, token=self.token), 200)
        self.type("sleep 1; mv backups first; mkdir backups", daily, "rm -r backups; mv first backups")

        self.assertIn("this is a rehearsal", self.type(*blocks("Rehearse a restore")))
        self.assert_count(SINGLE, 2)
        (restore,) = blocks("Restore a container")
        for arguments, reason in ((f"{older.name} --rehearsal", "docker.md#rehearse-a-restore"), ("", "To restore the older one, name it"),
                                  (f"{older.name} --set files.dir=", "give --no-files"), (str(older), "in the container")):
            self.assertIn(reason, self.refused(restore.replace("wkim-restore", f"wkim-restore {arguments}")))
        self.assertEqual(self.old_data(), [])

        # A time in the future comes from a wrong clock, and is as good as none.
        (self.dir / "volumes/wkim/_data/wukongim/data/LAST_BACKUP").write_text("99999999999999999999\n")
        self.type(restore.replace("wkim-restore", "wkim-restore --set files.dir= --no-files"))
        self.assert_count(SINGLE, 1)

    def test_a_container_is_backed_up_and_restored(self) -> None:
        self.start()
        self.assertIn("1 messages", self.type(*blocks("Back up a container")))
        self.assertEqual(send(SINGLE, token=self.token), 200)
        whole, (restore,) = self.cut_off_a_copy(), blocks("Restore a container")
        self.assertIn("still runs", self.refused(restore.replace("docker stop -t 60 wkim", "")))
        self.assertIn("cut off", self.refused(restore.replace("wkim-restore", "wkim-restore backups/cut")))
        self.assertEqual(self.old_data(), [])

        # The attachments' folder cannot be made, so this fails after the old data has gone aside.
        self.refused(restore.replace("wkim-restore", "wkim-restore --files-from /tmp --set files.dir=/etc/passwd/files"))
        self.assertEqual(len(self.old_data()), 1)
        self.assertIn("has not finished", self.refused("docker run --rm -v wkim:/var/lib/wkim localhost/wkim status"))
        self.assertIn("1 messages", self.type(restore.replace("wkim-restore", f"wkim-restore - <{whole}")))
        self.assert_count(SINGLE, 1)
        self.assertEqual((len(self.old_data()), list(self.work.glob("backups/.restore*"))), (1, []))

    def test_a_container_is_upgraded_and_rolled_back(self) -> None:
        self.build("previous", PREVIOUS.server, PREVIOUS.tree)
        self.start()
        before = self.type("docker exec wkim cat /etc/image")
        keep, replace, finish = blocks("Upgrade a container")
        self.type(*blocks("Back up a container"), keep)
        self.build("next", SERVER)
        back = replace.replace("localhost/wkim", "localhost/wkim:previous")
        restore = blocks("Restore a container")[0] + "docker exec wkim wkim-server status --wait\n"
        for block, image in (replace, "next\n"), (back, before), (restore, before), (replace + finish, "next\n"):
            self.type(block)
            self.assertEqual(self.type("docker exec wkim cat /etc/image"), image)
            self.assert_count(SINGLE, 1)
        self.assertNotIn("kept", self.type("docker exec wkim wkim-backup /backups 1 2>&1"))
        self.assertEqual(len(list(self.work.glob("backups/auto-*"))), 1)


class Cluster(Containers):
    def setUp(self) -> None:
        super().setUp()
        self.token = self.write_env()
        self.node = f"http://{self.addresses['node3']}:5001"
        self.type(blocks("Serve real users")[1])
        eventually(lambda: send(PROXY, token=self.token) == 200, "a message")
        self.file = attach(self.node, token=self.token)

    def assert_restored(self) -> None:
        self.assert_count(PROXY, 1)
        eventually(lambda: download(self.node, self.file, token=self.token) == (200, "hello"), "the restored file")

    def lose_volumes(self) -> None:
        self.type("docker compose stop nginx node1 node2 node3")
        shutil.rmtree(self.dir / "volumes")


class Restores(Cluster):
    def assert_never_empty(self) -> None:
        """Whatever answers a client, directly or through the proxy, has the history."""
        for name in NODES:
            if (self.dir / "volumes").joinpath(self.volume_of(name), "_data/wukongim/RESTORE_PENDING").exists():
                for port in 5001, 5100, 5200, 5300, 5400:
                    self.assertRaises(ConnectionRefusedError, socket.create_connection, (self.addresses[name], port), 20)
        for api in PROXY, *(f"http://{self.addresses[name]}:5001" for name in NODES):
            with contextlib.suppress(OSError):
                if http(f"{api}/readyz")[0] == 200:
                    self.assertGreater(self.count(api), 0, api)

    def volume_of(self, node: str) -> str:
        return f"{self.setting('COMPOSE_PROJECT_NAME')}_{node}"

    def interrupt(self, step: int, how: str) -> None:
        (self.work / "calls").write_text("")
        self.refused(f"echo $$ >pid; STEP={step} HOW={how} PATH=$PWD/faulty:$PATH exec ./restore.sh")
        self.assertEqual(len((self.work / "calls").read_text().splitlines()), step)

    def test_a_restore_ends_at_any_step_and_is_repeated(self) -> None:
        self.type(*blocks("Back up"))
        (self.work / "faulty").mkdir()
        (self.work / "faulty/docker").write_text(FAULTY_DOCKER)
        (self.work / "faulty/docker").chmod(0o755)
        every = [(step, how) for step in range(1, STEPS + 1) for how in ("fail", "kill")]
        for step, how in every if LONG else [(8, "kill"), (11, "fail")]:
            with self.subTest(step=step, how=how):
                self.assertEqual(send(PROXY, token=self.token), 200)
                marks = [data / f"mark-{step}-{how}" for data in self.dir.glob("volumes/*/_data/wukongim/data")]
                for mark in marks:
                    mark.touch()
                self.interrupt(step, how)
                self.assert_never_empty()
                self.type("docker compose up -d")  # An impatient operator, or a reboot.
                for name in NODES:
                    probe = f"docker compose exec {name} wget -q -Y off -O /dev/null http://127.0.0.1:5001/livez"
                    eventually(lambda probe=probe: self.type(probe) == "", name)
                self.assert_never_empty()

                self.type("rm calls; STEP=0 PATH=$PWD/faulty:$PATH ./restore.sh")
                self.assertEqual(len((self.work / "calls").read_text().splitlines()), STEPS)
                self.assert_restored()
                self.assertEqual(sum((old / marks[0].name).exists() for old in self.old_data()), len(NODES))

    def test_only_a_whole_backup_of_the_real_cluster_is_restored(self) -> None:
        self.type(*blocks("Back up"))
        whole = self.cut_off_a_copy()
        for command in "./restore.sh backups/cut", "./restore.sh - <backups/cut/cluster.backup":
            self.assertRegex(self.refused(command), "(?s)cut off.*nothing was changed")
        self.assertIn("node of a cluster", self.refused("docker compose exec node2 wkim-restore"))
        self.assertEqual((self.old_data(), self.count(PROXY)), ([], 1))

        self.lose_volumes()
        self.type("docker compose up -d --wait", "./backup.sh 1")
        eventually(lambda: whole.parent.name in http(f"{PROXY}/cluster/health", token=self.token)[1], "the verdict")
        self.assertRegex(self.refused(*blocks("Restore")), f"began empty.*{whole.parent.name}")
        # The shell reads its commands from standard input, and so does the restore its backup.
        script = f"cat {whole} | ./restore.sh - --files-from backups/{whole.parent.name}/files\necho the next line\n"
        self.assertIn("the next line", self.type(f"bash -e <<'END'\n{script}END"))
        self.assert_restored()
        file = attach(self.node, token=self.token)  # The folder that the empty cluster has made is now this one's.
        self.assertEqual(download(self.node, file, token=self.token), (200, "hello"))


class Slips(Cluster):
    def test_the_job_and_the_restore_follow_the_folder(self) -> None:
        (daily,), (restore,) = blocks("Back up"), blocks("Restore")
        self.type(daily)
        (older,) = self.work.glob("backups/auto-*")
        self.assertEqual(send(PROXY, token=self.token), 200)

        self.type(f"rm ../volumes/*_files/_data/{self.file}", "docker compose exec node1 wkim-server verify")
        eventually(lambda: "attachments_lost" in self.problems(PROXY), "the loss")
        self.type(*blocks("Bring back attachments"))
        self.assertEqual(download(self.node, self.file, token=self.token), (200, "hello"))

        # The folder is renamed, and a disk is mounted while the cluster runs.
        self.work = self.work.rename(self.dir / "renamed")
        older = self.work / "backups" / older.name
        self.type("mkdir ../disk; mount --bind ../disk backups; sleep 1", daily, "umount backups")
        self.assertEqual(len(list(self.dir.glob("disk/auto-*"))), 1)
        self.type("mv backups away")
        self.assert_job_fails(PROXY, daily, "renamed/backups is missing")
        self.type("mv away backups")
        (self.work / "restic.env").write_text("RESTIC_REPOSITORY=/mnt/usb/chat\nRESTIC_PASSWORD=test\n")
        create, with_restic = blocks("Back up with restic")
        self.assertIn("inside the container", self.refused(create))
        self.assert_job_fails(PROXY, with_restic, "/mnt/usb/chat lies inside the container")

        # Node 1 has lost its data, so only the others know of the newer backup.
        self.type("docker compose stop node1", f"rm -r ../volumes/{self.setting('COMPOSE_PROJECT_NAME')}_node1")
        self.assertRegex(self.refused(restore), "(?s)To restore the older one, name it.*nothing was changed")
        self.assertRegex(self.refused(f"./restore.sh {older} --rehearsal"), "(?s)rehearse-a-restore.*nothing was changed")
        self.assertEqual((self.old_data(), self.count(self.node)), ([], 2))
        self.type(f"cd /; {self.work}/restore.sh {older}")
        self.assert_restored()

    def test_a_wait_ends_and_says_why(self) -> None:
        self.type("sed -i 's/^      WK_CLUSTER_NODEID: 1/&\\n      WK_TOKENAUTHON: perhaps/' compose.yaml")
        self.assertRegex(self.refused("./roll.sh"), "(?s)perhaps.*node1 does not run")
        self.assertRegex(self.refused("WAIT_SECONDS=0 ./wait.sh --ok-to-stop node2"), "(?s)do not stop this node.*node2 has not got there in time")
        self.assertIn("wrote /backups/auto-", self.type(*blocks("Back up")))
        self.type("sed -i /WK_TOKENAUTHON/d compose.yaml", "./roll.sh")
        self.assert_count(PROXY, 1)


class Releases(Containers):
    def images(self) -> set[str]:
        return {self.type(f"docker compose exec {name} cat /etc/image").strip() for name in NODES}

    def test_a_cluster_of_the_last_release_goes_forward_and_back(self) -> None:
        """It has no project name, as a cluster that is older still. Its .env has no last line end."""
        shutil.rmtree(self.checkout)
        self.work = old = copy_checkout(self.checkout, PREVIOUS.tree) / "examples/cluster"
        self.build("previous", PREVIOUS.server, PREVIOUS.tree)
        (old / "restic.env").write_text("RESTIC_PASSWORD=test\n")
        self.token = "a" * 64
        (old / ".env").write_text(f"COMPOSE_FILE=compose.yaml:compose.public.yaml\nPUBLIC_HOST=im.example.com\nMANAGER_TOKEN={self.token}\nJOIN_TOKEN={'b' * 64}")
        old_job = f"cd {old} && docker compose exec -T node1 wkim-backup /backups 7"
        self.type("docker compose up -d --wait")
        eventually(lambda: send(PROXY, token=self.token) == 200, "a message")

        # The new image has a setting with a notice, and its program gives that notice a key which the last release does not know.
        keep, prepare, roll, proxies, _ = blocks("Upgrade")
        self.type(keep)
        (self.dir / "renamed").write_bytes(SERVER.read_bytes().replace(b"door_open\0", b"door_ajar\0"))
        (self.dir / "renamed").chmod(0o755)
        self.build("next", self.dir / "renamed")
        self.type("echo 'event.pushPrivate: true' >/run/next/etc/wkim/wk.yaml")
        copy_checkout(self.checkout)
        self.type(old_job)
        self.in_checkout(prepare)
        self.assertEqual((self.work / "restic.env").read_text(), "RESTIC_PASSWORD=test\n")

        self.type("docker compose up -d --no-deps --force-recreate node1 && ./wait.sh node1")
        eventually(lambda: "door_ajar" in self.problems(f"http://{self.addresses['node2']}:5001"), "the notice")
        self.assertIn("do not stop this node", self.refused("docker compose exec node2 wkim-server status --ok-to-stop"))
        self.type(roll, proxies, old_job)
        self.assertEqual((self.images(), len(list(old.glob("backups/auto-*")))), ({"next"}, 3))
        self.assert_count(PROXY, 1)

        self.type(*blocks("Roll back"))
        self.assertEqual((self.images(), self.setting("JOIN_TOKEN")), ({"previous"}, "b" * 64))
        self.assertEqual(send(PROXY, token=self.token), 200)
        self.assertIn("nothing was changed", self.refused("./restore.sh --rehearsal"))
        self.type(*blocks("Restore"))
        self.assert_count(PROXY, 1)
        self.assertEqual({path.parent.name for path in self.dir.glob("volumes/wkim_node?/_data")}, {f"wkim_{name}" for name in NODES})


class Routines(Cluster):
    def test_restic_forgets_and_restores_after_the_machine_is_lost(self) -> None:
        (self.work / "restic.env").write_text("RESTIC_REPOSITORY=/backups/restic\nRESTIC_PASSWORD=test\n")
        create, daily = blocks("Back up with restic")
        self.type(create, daily, daily.replace("--restic", "--restic 1"))
        self.assertEqual(self.type("docker compose run --rm backup restic list snapshots").count("\n"), 2)
        self.lose_volumes()
        self.type("./restore.sh --restic")
        self.assert_restored()

    def test_the_tokens_change(self) -> None:
        add, remove = blocks("Change the tokens")
        self.type(add)
        self.refused(add)
        old = self.token
        self.assert_count(PROXY, 1)
        self.token = self.setting("MANAGER_TOKEN")
        self.assert_count(PROXY, 1)
        self.type(remove)
        self.assertEqual((send(PROXY, token=old), (self.work / ".env").stat().st_mode & 0o777), (401, 0o600))
        self.assert_count(PROXY, 1)


if __name__ == "__main__":
    unittest.main()
