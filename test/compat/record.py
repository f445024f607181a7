"""Records the data of the previous release with its own build: make record-data.  recorded/README has the details."""
import itertools
import json
import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from record_writes import Writes, logged
from recordings import GIVEN_UP, SETTINGS, archive, await_webhooks, cluster_of, data_of, reminding
from releases import ROOT, Case, command, launch, run, said, srv, start, three

# isort: split
import client_api
import test_erased_streams as streams
from feed import Sink
from programs import Postgres
from receiver import Receiver
from updates import RED, User

# Diagnostics, which name the folder and the machine.
LEFT_OUT = shutil.ignore_patterns("LOG", "LOG.old.*", "*.sock")


def pack(folder: Path, path: Path, effort: int = 9) -> None:
    for file in folder.rglob("*"):
        assert not (file.is_file() and re.search(re.escape(bytes(ROOT)) + b"|/tmp/", file.read_bytes())), f"{file} names a path"
    run("tar", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--sparse", "-I", f"xz -{effort}", "-cf", path,
        "-C", folder, *sorted(os.listdir(folder)))
    print(f"{path.name}: {path.stat().st_size} bytes")


def tables(*nodes: srv.Server) -> set[Path]:
    return {path for node in nodes for path in data_of(node).rglob("*.sst")}


class Recorder(Case):
    def setUp(self) -> None:
        super().setUp()
        self.facts: dict[str, Any] = {}
        self.options = SETTINGS

    def keep(self, source: Path, name: str) -> None:
        shutil.copytree(source, self.folder / name, ignore=LEFT_OUT)

    def export(self, node: srv.Server, name: str) -> None:
        self.assertEqual(node.stop(), 0)
        command(self.old.server, node, "export", "--out", self.folder / name)

    def write(self, server: srv.Server | three.Cluster, name: str) -> None:
        self.fill(server, name)
        Writes(getattr(server, "nodes", [server])[0], name).all()

    def record_node(self) -> None:
        """The first round of writes ends in tables.  The second is only in the log when the node is killed."""
        hook = Receiver()
        self.addCleanup(hook.close)
        more = {"search": {"on": True}, "retention": {"on": True, "scanInterval": "1s"},
                "webhook": {"httpAddr": hook.url, "msgNotifyEventPushInterval": "20ms", "msgNotifyEventRetryMaxCount": 1000}}
        node = self.serve(srv.merged(self.options, more), start=False)
        node.options["files"] = {"dir": "files"}
        client_api.open_port(node)
        self.facts["files"] = {}
        for name in "stored", "logged":
            start(self.old.server, node)
            flushed = tables(node)
            self.write(node, name)
            writes = Writes(node, name)
            writes.expiry(data_of(node))
            self.facts["files"] |= writes.files(data_of(node)) | writes.listed_files()
            if name == "stored":
                self.record_consumers(node)
                writes.token_spellings()
                self.record_erased_streams(node)
        await_webhooks(node)
        hook.status = 503
        self.facts["unannounced"] = User(node, "ann", channel_id="ben", channel_type=1).send("for the webhook", wait=1)
        self.facts["room"] = [message["payload"] for message in User(node, "ann").history(limit=100)]
        node.kill()
        self.assertEqual(tables(node), flushed, "a flush has stored a part of the second round")
        self.facts["commands"] = sorted(logged(data_of(node)))
        self.keep(data_of(node), "node")
        self.keep(node.root / "data/files", "files")
        node.options["retention"]["on"] = False
        node.write_config()
        hook.status = 200
        start(self.old.server, node)
        srv.wait_for(lambda: self.facts["unannounced"] in [message["message_idstr"] for message in hook.messages()], 60, "the webhook")
        await_webhooks(node)
        self.record_backups(node)
        self.export(node, "export")
        self.record_rehearsal(node)

    def record_rehearsal(self, original: srv.Server) -> None:
        """The folder has a file that is newer than the backup, which the restore counts."""
        writes = Writes(start(self.old.server, original), "later")
        self.facts["stray"] = writes.store("newer than the backup")
        writes.ann.send(self.facts["stray"], wait=1)
        self.assertEqual(original.stop(), 0)
        node = self.serve(srv.merged(self.options, {"files": {"dir": "files"}}), start=False)
        shutil.copytree(original.root / "data/files", node.root / "data/files")
        self.assertIn(self.facts["stray"], command(self.old.server, node, "restore", self.folder / "backup", "--rehearsal"))
        start(self.old.server, node).kill()
        self.keep(data_of(node), "rehearsal/node")
        self.keep(node.root / "data/files", "rehearsal/files")

    def record_reminders(self) -> None:
        """One user has been reminded, the reminder of a second waits for the webhook, and that of a third is not due yet."""
        hook = Receiver()
        self.addCleanup(hook.close)
        node = self.serve(srv.merged(self.options, reminding(hook.url)), start=False)
        for uid, after, answer in ("reminded", "1s", 200), ("pending", "1s", 503), ("queued", "720h", 503):
            node.options["webhook"]["unreadAfter"], hook.status = after, answer
            node.write_config()
            User(start(self.old.server, node), "ann", channel_id=uid, channel_type=1).send("unread", wait=1, **RED)
            if uid != "queued":
                srv.wait_for(lambda: uid in str(hook.all("msg.unread", accepted=False)), 60, "the reminder")  # noqa: B023
            if uid == "reminded":
                await_webhooks(node)
            else:
                node.kill()
        self.assertLessEqual({"REMIND_LATER", "REMIND_PUT", "REMIND_DONE"}, logged(data_of(node), 1).keys())
        self.keep(data_of(node), "reminders")

    def record_erased_streams(self, node: srv.Server) -> None:
        with mock.patch.object(streams, "EVENT_IDS", itertools.count(10**6)):   # The tests count from 0.
            answers = streams.replace_in_every_way(node)
            saved = streams.Answer(node, "by-a-delta").write()
            start(self.old.server, node)    # The stop saves the secret.
            answers[saved.put("delta", streams.whole(streams.BEGINNING))] = streams.BEGINNING + streams.LATER
            answers[streams.Answer(node, "intact").write(streams.BEGINNING)] = streams.WRITTEN + streams.LATER
        self.facts["erased_streams"] = [[answer.name, answer.lane, left] for answer, left in answers.items()]

    def record_consumers(self, node: srv.Server) -> None:
        ann = User(node, "ann")
        ann.page()
        self.facts |= {"feed_cursors": list(Sink(node).drain().cursors.values()), "update_cursor": ann.cursor}
        database = Postgres()
        self.addCleanup(database.close)
        run(self.old.tree / "build/wkim-mirror", "--once", "--api", node.base, "--database", database.conninfo, "--schema", "mirror")
        dump = run(database.bin / "pg_dump", "--no-owner", "--no-comments", "--schema=mirror", database.conninfo)
        (self.folder / "mirror.sql").write_text(re.sub(r"(?m)^(-- Dumped |\\(un)?restrict |SET transaction_timeout).*\n", "", dump))

    def record_backups(self, node: srv.Server) -> None:
        program = self.old.server
        command(program, node, "backup", "saved")
        self.keep(node.root / "data/backups/saved", "backup")
        for name, flags in ("backup.stream", []), ("backup.dedup", ["--dedup"]):
            (self.folder / name).write_bytes(subprocess.check_output([program, "backup", "-", *flags, "-c", node.config], timeout=600))
        run(self.old.tree / "server/tools/wkim-backup", node.root / "nightly", "1", "-c", node.config,
            env={**os.environ, "PATH": f"{program.parent}:{os.environ['PATH']}"})
        [nightly] = (node.root / "nightly").glob("auto-*")
        self.keep(nightly, "backup.nightly")

    def restart(self, cluster: three.Cluster) -> None:
        for node in cluster.up:
            node.process.terminate()
        for node in cluster.nodes:
            node.stop()
        for node in cluster.nodes:
            launch(self.old.server, node)
        cluster.wait()
        for node in cluster.nodes:
            srv.eventually(lambda node=node: command(self.old.server, node, "status"), 120)  # type: ignore[misc]

    def record_cluster(self) -> None:
        cluster = cluster_of(self.options)
        self.addCleanup(self.end, cluster)
        for name in "stored", "logged":
            self.restart(cluster)
            flushed = tables(*cluster.nodes)
            self.write(cluster, name)
        for node in cluster.nodes:
            node.kill()
        self.assertEqual(tables(*cluster.nodes), flushed, "a flush has stored a part of the second round")
        for number, node in enumerate(cluster.nodes):
            self.keep(data_of(node), f"nodes-3/{number}")
        self.restart(cluster)
        command(self.old.server, cluster.nodes[0], "backup", "saved")
        self.keep(cluster.nodes[0].root / "data/backups/saved", "nodes-3/backup")
        self.export(cluster.nodes[0], "nodes-3/export")
        self.record_recovery(cluster)

    def record_recovery(self, cluster: three.Cluster) -> None:
        """The first node gives up the two others.  A node that hears of that marks its directory."""
        self.restart(cluster)
        survivor, other, given_up = cluster.nodes
        other.kill()
        given_up.kill()
        srv.eventually(lambda: command(self.old.server, survivor, "recover", "1002", "1003", "--yes"), 120)
        srv.eventually(lambda: Writes(survivor, "recovered").every_slot(), 120)
        launch(self.old.server, given_up)
        srv.eventually(lambda: self.assertIn(GIVEN_UP, said(self.old.server, given_up, "status")), 120)
        given_up.kill()
        survivor.kill()
        self.keep(data_of(survivor), "recovered/0")
        self.keep(data_of(given_up), "recovered/2")
        start(self.old.server, survivor)
        srv.eventually(lambda: Writes(survivor, "recovered").ann.ok("/conversation/sync", uid="ann"), 120)
        self.export(survivor, "recovered/export")

    def runTest(self) -> None:
        self.record_node()
        self.record_reminders()
        self.record_cluster()
        (self.folder / "facts.json").write_text(json.dumps(self.facts, indent=1))
        pack(self.folder, archive(self.old))


if __name__ == "__main__":
    sys.exit(not unittest.TextTestRunner().run(Recorder()).wasSuccessful())
