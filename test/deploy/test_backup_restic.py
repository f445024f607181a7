"""Incremental backups of five nodes with real restic, and their restore."""

import json
import random
import sys
import tempfile
import time
import unittest
from base64 import b64decode
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "cluster"))
from backups import Backups, recipe, srv

# isort: split
import wkproto
from file_store import in_folder, start
from updates import User

CHANNELS, ROUNDS, SIZE = 2000, 100, 1000
WINDOW = 200
FORGET = "restic forget --keep-last 1 --keep-tag wkim-last-copy"


def payloads(seq):
    source = random.Random(seq)
    return [source.randbytes(SIZE) for _ in range(CHANNELS)]


class Restic(Backups, unittest.TestCase):
    def fill(self, node, seqs):
        """Sends these messages of every channel."""
        ann = wkproto.login(node.tcp, "ann")
        self.addCleanup(ann.close)
        for seq in seqs:
            waiting = dict(enumerate(payloads(seq)))
            for _ in range(10 * CHANNELS // WINDOW):  # a busy node may refuse some
                sent = {ann.send(f"u{i}", 1, waiting[i], number=str(seq)): i for i in list(waiting)[:WINDOW]}
                for client_seq, i in sent.items():
                    if ann.wait("SENDACK", 120, clientSeq=client_seq)["reasonCode"] == 1:
                        del waiting[i]
            self.assertEqual(len(waiting), 0)

    def back_up(self, node):
        """Returns the size of the repository."""
        began = time.monotonic()
        self.shell(node, "wkim-backup --restic -c wk.json -- --tag nightly")
        size = sum(file.stat().st_size for file in (self.dir / "repository").rglob("*") if file.is_file())
        print(f"repository: {size / 2**20:.1f} MiB after {time.monotonic() - began:.0f} s", flush=True)
        return size

    def setUp(self) -> None:
        super().setUp()
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-restic-")))
        self.environment.update(HOME=str(self.dir), RESTIC_REPOSITORY=f"{self.dir}/repository", RESTIC_PASSWORD="test",
                                TMPDIR=str(self.dir))

    def test_a_failed_backup_leaves_no_snapshot(self) -> None:
        idle = self.empty_node(2)
        self.shell(idle, "restic init")
        save, restore = recipe("restic")
        self.assert_survives_a_death(save, "restic backup wk.json && " + restore, "restic")  # a newer, foreign snapshot
        self.shell(idle, "wkim-backup --restic -- --no-such-option", 1)
        self.shell(idle, "env -u WK_HTTPADDR wkim-backup --restic -c wk.json", 2)
        self.assertEqual(len(json.loads(self.shell(idle, "restic snapshots --path /wkim --json"))), 1)

    def test_attachments_are_a_second_snapshot(self) -> None:
        folder = self.dir / "files"
        node, ann, _ = start(self, in_folder(folder), count=1)
        file, node = ann.store(b"kept"), node.nodes[0]
        self.shell(node, "restic init; wkim-backup --restic -c wk.json -- --tag nightly; wkim-backup --restic --no-files -c wk.json")
        self.assertEqual([each["paths"] for each in json.loads(self.shell(node, "restic snapshots --json"))], [["/wkim"], [str(folder)], ["/wkim"]])
        node.stop()
        self.shell(node, f"rm -r {folder}; restic restore latest --path {folder} --target {self.dir}/restored; mv {self.dir}/restored{folder} {folder}")
        self.assertEqual(list((folder / "meta").iterdir()), [])
        node.start()
        self.assertEqual(srv.eventually(lambda: ann.read(file)), (200, b"kept"))

    def wrap_restic(self, node: srv.Server, script: str) -> str:
        """Returns the nightly command with a restic that runs the script in place of its snapshot of attachments."""
        wrapper = node.root / "bin/restic"
        wrapper.parent.mkdir(exist_ok=True)
        wrapper.write_text(f'#!/bin/bash\nPATH=${{PATH#*:}}\ncase "$*" in backup*wkim-files*) {script};; *) exec restic "$@";; esac\n')
        wrapper.chmod(0o755)
        return "PATH=$PWD/bin:$PATH exec wkim-backup --restic -c wk.json"

    def test_the_snapshot_decides_what_was_saved(self) -> None:
        disk, link = self.dir / "disk [2]", self.dir / "files"
        disk.mkdir()
        link.symlink_to(disk)
        cluster, ann, _ = start(self, in_folder(link), count=1)
        kept, deleted, never, node = ann.store(b"kept"), ann.store(b"deleted"), ann.ask(1)["file_id"], cluster.nodes[0]
        User(node, "ann").send(json.dumps({"type": 8, "urls": [kept, never]}))
        srv.wait_for(lambda: any(disk.glob(f"meta/awaited-*{never[-32:]}")))
        self.shell(node, "restic init")

        # restic 0.14 exits with 3 if a file vanishes while it reads.
        self.assertIn("1 messages, 1 attachments", self.shell(node, self.wrap_restic(node, f'rm {link}/{deleted}; restic "$@"; exit 3')))
        whole = self.shell(node, "wkim-backup --newest --restic").strip()
        self.assertIn(f"the snapshot lacks {kept}", self.shell(node, self.wrap_restic(node, f'restic backup --exclude {kept} "${{@:2}}"; exit 3'), 1))
        self.shell(node, self.wrap_restic(node, "kill -KILL $PPID"), -9)
        self.assertEqual(self.shell(node, "wkim-backup --newest --restic").strip(), whole)
        self.shell(node, f"restic restore latest --tag wkim-files --target out; restic dump {whole} wkim | wk check-backup - --files-from 'out{disk}'")
        self.assertEqual(list(node.root.glob("out/**/key")), [])

    def test_the_last_copy_of_a_lost_attachment_is_tagged(self) -> None:
        folder = self.dir / "files"
        cluster, ann, _ = start(self, in_folder(folder), count=1)
        file, node = ann.store(b"kept"), cluster.nodes[0]
        User(node, "ann").send(json.dumps({"type": 8, "url": file}))
        repository = f"-r {self.dir}/other"
        nightly = f"wkim-backup --restic -c wk.json -- {repository} --tag=nightly --no-cache; restic {repository} forget --keep-last 1 --keep-tag wkim-last-copy"
        self.shell(node, f"restic {repository} init; {nightly}; rm {folder}/{file}; {nightly}; {nightly}")
        self.shell(node, f"restic {repository} restore latest --tag wkim-last-copy --include {folder}/{file} --target /")
        self.assertEqual((folder / file).read_bytes(), b"kept")
        self.shell(node, nightly)
        self.assertEqual([each["tags"] for each in json.loads(self.shell(node, f"restic {repository} snapshots --json"))], [["nightly", "wkim-with-files"], ["nightly", "wkim-files"]])

    def test_a_damaged_attachment_does_not_displace_its_last_intact_copy(self) -> None:
        folder = self.dir / "files"
        cluster, ann, _ = start(self, in_folder(folder), count=1)
        file, node = ann.store(b"kept"), cluster.nodes[0]
        User(node, "ann").send(json.dumps({"type": 8, "url": file}))
        nightly = "wkim-backup --restic -c wk.json; restic forget --keep-last 1 --keep-tag wkim-last-copy"
        self.shell(node, f"restic init; {nightly}; printf KEPT >{folder}/{file}; {nightly}; {nightly}")
        self.shell(node, f"restic restore latest --tag wkim-files,wkim-last-copy --target {self.dir}/out")
        self.shell(node, f"wk restore {self.dir}/out{folder} --lost-files")
        self.assertEqual(ann.read(file), (200, b"kept"))

    def test_a_host_without_the_folder_fetches_the_attachments(self) -> None:
        folder = self.dir / "files"
        cluster, ann, _ = start(self, in_folder(folder), count=1)
        file, node = ann.store(b"kept"), cluster.nodes[0]
        self.shell(node, "restic init")
        for container in "first", "second":
            self.shell(node, f"unshare -mu sh -ec 'hostname {container}; mount -t tmpfs none {folder}; wkim-backup --restic -c wk.json'")
        self.shell(node, FORGET)
        self.assertEqual(len(json.loads(self.shell(node, "restic snapshots --json"))), 2)
        self.shell(node, f"restic restore latest --tag wkim-files --target {self.dir}/restored")
        self.assertEqual([each.read_bytes() for each in self.dir.glob(f"restored/**/{file}")], [b"kept"])

    def test_the_last_backup_of_a_predecessor_is_never_forgotten(self) -> None:
        nightly = f"wkim-backup --restic -c wk.json; {FORGET}"
        cluster, ann, _ = start(self, in_folder(self.dir / "files"), count=1)
        file = ann.store(b"kept")
        User(cluster.nodes[0], "ann").send(json.dumps({"type": 8, "url": file}))
        self.assertIn("1 messages, 1 attachments", self.shell(cluster.nodes[0], f"restic init; {nightly}"))
        cluster.nodes[0].stop()

        node = start(self, in_folder(self.dir / "empty"), count=1)[0].nodes[0]
        self.shell(node, f"{nightly}; {nightly}")
        last, files = json.loads(self.shell(node, "restic snapshots --json --tag wkim-predecessor"))
        self.assertIn(file, self.shell(node, f"restic ls {files['id']}"))
        self.assertIn(f"before that is {last['short_id']}", self.shell(node, "wkim-backup --newest --restic", 1))
        srv.wait_for(lambda: last["short_id"] in json.dumps(node.call("GET", "/cluster/health")[1]))
        node.stop()
        self.shell(node, f"rm -r data/data; restic dump {last['id']} wkim | wk restore - --no-files")
        self.shell(node.start(), "wkim-backup --restic --no-files -c wk.json")
        self.assertEqual(json.loads(self.shell(node, "restic snapshots --json --tag wkim-predecessor")), [])

    def test_a_killed_job_leaves_no_snapshot(self) -> None:
        """This restic kills the job when the first bytes have come, and then reads to the end."""
        node = self.empty_node(1).start()
        self.ok(node, "/channel", channel_id="g0", channel_type=2, subscribers=["ann"])
        self.send(node, 20, 200_000)
        fatal = node.root / "bin/restic"
        fatal.parent.mkdir()
        fatal.write_text('#!/bin/sh\n[ "$1" != backup ] || { head -c 1 >/dev/null; kill -KILL $PPID; }\nPATH=${PATH#*:} exec restic "$@"\n')
        fatal.chmod(0o755)
        self.shell(node, "restic init; PATH=$PWD/bin:$PATH exec wkim-backup --restic -c wk.json", -9)
        self.assertEqual(self.shell(node, "restic list snapshots"), "")

    def test_one_percent_more_messages_add_at_most_ten_percent(self):
        cluster = self.serve({"cluster": {"slotCount": 64}}, count=5)
        first, second, *_ = cluster.nodes
        self.assertEqual(first.post("/cluster/backup/stream?dedup=yes", {})[0], 400)
        self.shell(first, "restic init")
        self.fill(first, range(1, ROUNDS + 1))
        before = self.back_up(first)
        self.assertGreater(before, CHANNELS * ROUNDS * SIZE)

        self.fill(second, [ROUNDS + 1])
        cluster.lose(first)  # other leaders, and other replicas to read
        srv.wait_for(lambda: second.call("GET", "/health")[0] == 200, 120, "the new leaders")
        added = self.back_up(second) / before - 1
        print(f"added: {added:.1%}", flush=True)
        self.assertLessEqual(added, 0.1)
        for node in cluster.nodes:
            node.kill()

        node = self.empty_node(1, slotCount=64).start(120)
        self.shell(node, "restic dump --path /wkim latest wkim | wk restore - --online --skip-seq 1000000")
        self.assert_history(node)

    def assert_history(self, node):
        sent = [payloads(seq) for seq in range(1, ROUNDS + 2)]
        for i in range(0, CHANNELS, 7):
            page = self.ok(node, "/channel/messagesync", login_uid="ann", channel_id=f"u{i}", channel_type=1, limit=200)
            self.assertTrue([b64decode(m["payload"]) for m in page["messages"]] == [row[i] for row in sent], i)


if __name__ == "__main__":
    unittest.main()
