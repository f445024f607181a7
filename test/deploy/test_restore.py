"""The manual's backups, restores, upgrades and changes of tokens with containers, on the built server without an image.

A restore with Compose is ended at two of its steps, and with LONG=1 at each, in both ways. With LONG=1, the single
container also begins with the last release."""

import contextlib
import os
import re
import shutil
import socket
import sys
import unittest
from pathlib import Path

from blocks import blocks
from example import NODES
from hosts import ROOT, SERVER, attach, download, eventually, http, send
from test_procedures import PROXY, SINGLE, EngineTest, history

sys.path.append(str(ROOT / "test/compat"))
from releases import PREVIOUS

LONG = bool(os.environ.get("LONG"))
STEPS = 12
# Stands before the stand-in for Docker, and ends restore.sh at the call with the number $STEP. A command in a container
# is killed while it works, if it takes so long. The engine finishes its own work, as Docker's daemon would.
FAULTY_DOCKER = """#!/bin/sh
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

    def test_a_container_is_backed_up_and_restored(self) -> None:
        self.start()
        self.assertIn("1 messages", self.type(*blocks("Back up a container")))
        self.assertEqual(send(SINGLE, token=self.token), 200)
        whole, (restore,) = self.cut_off_a_copy(), blocks("Restore a container")
        self.assertIn("still runs", self.refused("docker exec wkim wkim-restore"))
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
        if LONG:
            self.build("previous", PREVIOUS.server)
            self.machine.execute("cp", PREVIOUS.tree / "server/tools/wkim-backup", "/run/previous/usr/bin/")
            self.machine.execute("install", PREVIOUS.tree / "pkgconfig/entrypoint.sh", "/run/previous/usr/local/bin/wkim-server")
        self.start()
        before = self.type("docker exec wkim cat /etc/image")
        keep, replace, finish = blocks("Upgrade a container")
        self.type(keep)
        self.build("next", SERVER)
        for block, image in (replace, "next\n"), (replace.replace("localhost/wkim", "localhost/wkim:previous"), before), (replace + finish, "next\n"):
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
        return f"{re.findall('COMPOSE_PROJECT_NAME=(.*)', (self.work / '.env').read_text())[0]}_{node}"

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
        for step, how in every if LONG else [(4, "kill"), (7, "fail")]:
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
        self.type("docker compose up -d --wait", "docker compose exec -T node1 wkim-backup /backups 1")
        eventually(lambda: whole.parent.name in http(f"{PROXY}/cluster/health", token=self.token)[1], "the verdict")
        self.assertRegex(self.refused(*blocks("Restore")), f"began empty.*{whole.parent.name}")
        # The shell reads its commands from standard input, and so does the restore its backup.
        script = f"cat {whole} | ./restore.sh - --files-from backups/{whole.parent.name}/files\necho the next line\n"
        self.assertIn("the next line", self.type(f"bash -e <<'END'\n{script}END"))
        self.assert_restored()
        file = attach(self.node, token=self.token)  # The folder that the empty cluster has made is now this one's.
        self.assertEqual(download(self.node, file, token=self.token), (200, "hello"))


class Routines(Cluster):
    def roll(self) -> None:
        self.type(blocks("Upgrade")[2])

    def test_restic_forgets_and_restores_after_the_machine_is_lost(self) -> None:
        (self.work / "restic.env").write_text("RESTIC_REPOSITORY=/backups/restic\nRESTIC_PASSWORD=test\n")
        create, daily = blocks("Back up with restic")
        self.type(create)
        for _ in range(2):
            self.type("docker compose up -d --no-deps --force-recreate --wait node1", daily.replace("--keep-last 7", "--keep-last 1"))
        self.assertEqual(self.type("docker compose exec -T node1 restic list snapshots").count("\n"), 2)
        self.lose_volumes()
        self.type("./restore.sh --restic")
        self.assert_restored()

    def test_the_tokens_change_and_an_upgrade_is_rolled_back(self) -> None:
        add, remove = blocks("Change the tokens")
        self.type(add)
        self.refused(add)
        self.roll()
        old = self.token
        self.assert_count(PROXY, 1)
        (self.token,) = re.findall(r"(?m)^MANAGER_TOKEN=(\w+)", (self.work / ".env").read_text())
        self.assert_count(PROXY, 1)
        self.type(remove, blocks("Upgrade")[0])
        self.build("next", SERVER)
        self.roll()
        self.assertEqual((send(PROXY, token=old), self.type("docker compose exec node2 cat /etc/image")), (401, "next\n"))
        self.type(*blocks("Roll back"))
        self.roll()
        self.assertEqual({self.type(f"docker compose exec {name} cat /etc/image") for name in NODES}, {"first\n"})
        self.assert_count(PROXY, 1)


if __name__ == "__main__":
    unittest.main()
