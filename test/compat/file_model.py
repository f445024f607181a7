"""Random changes to files and messages on three nodes, compared with file_rules.py.

A run begins with the recorded cluster of 0.9.0 under the previous release, and upgrades node by node.
Each round kills a leader while files are due for deletion, and sets single clocks wrong.
One round backs the cluster up halfway, and restores it at the end, first beside the cluster and then in its place.
In each other round all clocks jump.  After the restore, each round also has a copy beside the cluster and damaged files.
After each round, the folder or the bucket must hold exactly the files that the rules say, and the verdict must know of no loss.
The seed fixes the changes, but not their timing.

  sh test/network.sh python3 test/compat/compat.py file_model.InFolder      WKIM_TEST_SEED and WKIM_TEST_ROUNDS change the run
"""
import collections
import itertools
import json
import os
import shutil
import time
from typing import Any

from file_changes import DIRECT, KINDS, READER, WAIT_S
from file_clocks import Clocks
from file_copies import Copies
from file_damage import Damage
from file_places import Bucket, Folder
from file_rules import File
from releases import NEW, command, srv

# isort: split
from file_store import fetch

ROUNDS = int(os.environ.get("WKIM_TEST_ROUNDS", "2"))
RESTORING_ROUND = (ROUNDS - 1) // 2
# How often a round has each change.
CHANGES = {"upload": 3, "upload_avatar": 1, "send_new": 14, "send_encrypted": 2, "share_again": 7, "quote": 5, "name_any": 6,
           "name_ended": 3, "edit": 6, "recall": 3, "delete_message": 3, "expire": 2, "trim": 2, "delete_file": 2, "purge": 1, "erase": 1}
SITUATIONS = {*(f"ended by {cause}" for cause in ("an edit", "a recall", "a deletion", "expiry", "retention", "a purge", "an erasure", "its id")),
              "kept by another message", "shared again", "quoted", "named in another chat", "named without a record",
              "named after its end", "forgotten by a restore", "revived by a restore", "clocks ahead", "a plain copy", "a rehearsal"}
FOLDER_SITUATIONS = {"damaged before a restore", "lost and brought back", "lost without a copy"}


class Model(Clocks, Copies, Damage):
    def check_model(self, seed: int) -> None:
        self.begin(seed)
        self.seconds: collections.defaultdict[str, float] = collections.defaultdict(float)
        self.jumps = itertools.cycle(["jump_ahead", "jump_back", "jump_far_back"])
        self.copies = itertools.cycle(["rehearse", "copy_plainly"])
        try:
            self.upgrade()
            for number in range(ROUNDS):
                self.play_round(number)
            self.step("trim_new", "compare")
        except BaseException:
            print(f"WKIM_TEST_SEED={seed} WKIM_TEST_ROUNDS={ROUNDS}, after:", *self.steps)
            raise
        states = [self.rules.state(name) for name in self.rules.files]
        print(f"seed {seed}: {len(self.steps)} steps, {len(self.place.kept())} of {len(states)} files are left;", dict(self.rules.seen))
        print("seconds:", {change: round(seconds) for change, seconds in self.seconds.items() if seconds >= 1})
        if seed == 1:   # Another seed may miss a situation.
            situations = SITUATIONS | FOLDER_SITUATIONS if isinstance(self.place, Folder) else SITUATIONS
            self.assertEqual(situations - (+self.rules.seen).keys(), set())
            self.assertEqual(set(states), {"unrecorded", "uploaded", "declared", "carried", "ended"})
            self.assertTrue(any(file.encrypted and file.recorded and file.stored for file in self.rules.files.values()))

    def step(self, *changes: str) -> None:
        for change in changes:
            self.steps.append(change)
            began = time.monotonic()
            getattr(self, change)()
            self.seconds[change] += time.monotonic() - began

    def upgrade(self) -> None:
        """The cluster is at feature level 8, until the first node of this build raises it."""
        self.step(*["new_group"] * 3, *["send_new"] * 6, "upload", "upload_avatar", "send_encrypted", "name_any")
        for node in self.nodes:
            self.switch(node)
            srv.wait_for(lambda: all(one.post("/file/list", self.at(DIRECT, READER))[0] == 200 for one in self.nodes), WAIT_S)
            self.step("send_new", "name_any", "recall")
        srv.eventually(lambda: command(NEW, self.nodes[0], "upgrade"), WAIT_S)
        self.step(*["send_new"] * 6)

    def play_round(self, number: int) -> None:
        """Whatever is due at the backup is still due after the restore, which undoes the rest of the round."""
        changes = [change for change, times in CHANGES.items() for _ in range(times)]
        self.random.shuffle(changes)
        changes.insert(self.random.randrange(len(changes) // 2, len(changes)), "kill")
        if number == RESTORING_ROUND:
            changes.insert(len(changes) // 2, "back_up")
        for skew in "skew_ahead", "skew_back":
            changes.insert(self.chance.randrange(len(changes)), skew)
        self.step(*changes)
        if number == RESTORING_ROUND:
            self.step("compare", "copy_plainly", "damage_before_restore", "restore", "compare")
            return
        self.step(next(self.jumps), "compare")
        if number > RESTORING_ROUND:
            self.step(next(self.copies), "damage")
        self.step("recall_short_lived")

    def restore(self) -> None:
        """As in docs/operations/restore.md."""
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.root / "data/data")
        audit = self.nodes[1].root / "data/audit"
        audit.mkdir(exist_ok=True)
        for number in 0, 2:
            for log in self.nodes[number].root.glob("data/audit/actions.jsonl"):
                shutil.copy(log, audit / f"actions-node{number}.jsonl")
        self.revive()
        command(NEW, self.nodes[1], "restore", self.backup, "--online", "--skip-seq", "1000")
        self.servers.wait(WAIT_S)
        srv.wait_for(lambda: len(self.verdict().get("attachments_waiting", [])) == len(self.nodes), WAIT_S, "each node's look at the mark")
        command(NEW, self.nodes[1], "proceed", "--yes")   # The former cluster is gone, so this one need not watch for an hour.
        if isinstance(self.place, Folder):   # The restore has written nothing into the former cluster's folder.
            command(NEW, self.nodes[1], "verify")
            srv.wait_for(lambda: self.nodes[1].call("GET", "/cluster/verify")[1]["state"] == "done", WAIT_S, "the verification")
            command(NEW, self.nodes[1], "restore", self.backup, "--lost-files")
        rules, self.groups = self.saved
        self.rules.restore(rules, with_bytes=isinstance(self.place, Folder))
        for uid in sorted(self.erased):
            self.follow_erasure(uid)
        response = fetch(self.nodes[0].base + "/conversation/sync", "POST", json.dumps({"uid": READER}), self.nodes[0].headers)
        self.epoch = response.headers["X-WK-Content-Epoch"]

    def compare(self) -> None:
        """A file that has ended by mistake may not be deleted yet, but its state and its link show it."""
        self.set_right()
        self.await_expiry(list(self.expiring))
        expected = self.rules.stored()

        def describe(names: set[str]) -> dict[str, Any]:
            return {name: (self.rules.files.get(name), self.state(name)) for name in names}

        def nothing_is_left_over() -> set[str]:
            kept = self.place.kept()
            self.assertFalse(kept - expected, f"not deleted: {describe(kept - expected)}")
            return kept
        self.assertEqual(describe(expected - srv.eventually(nothing_is_left_over, WAIT_S)), {}, "deleted by mistake")
        for name, file in self.rules.files.items():
            self.compare_file(name, file)
        for chat in *self.groups, DIRECT:
            self.compare_list(chat, self.random.choice(["", *KINDS]))
        self.await_losses(0)

    def compare_file(self, name: str, file: File) -> None:
        if file.forgotten:   # It has a record while it is being deleted.
            srv.wait_for(lambda: self.state(name) == "unrecorded", WAIT_S, "the end of a deletion")
        state, found = self.rules.state(name), self.ok("/file/get", file_id=name)
        self.assertEqual(found["state"].replace("deleting", "ended").replace("deleted", "ended"), state, (name, file))
        if file.stored:
            self.assertEqual(fetch(found["url"]).body, file.data, (name, file))
        if file.chat not in (*self.groups, DIRECT):
            return
        status, answer = self.call("/file/links", {**self.at(file.chat, READER), "file_ids": [name]})
        refusal = self.rules.refusal(name)
        self.assertEqual((status, answer.get("code")), (403 if refusal else 200, refusal), (name, file, state))
        if state == "declared":
            self.ok("/file/links", **self.at(file.chat, file.uploader), file_ids=[name])

    def compare_list(self, chat: str, kind: str) -> None:
        pages: list[dict[str, Any]] = [{"next_cursor": "", "more": 1, "files": []}]
        while pages[-1]["more"]:
            pages.append(self.ok("/file/list", **self.at(chat, READER), kind=kind, limit=3, cursor=pages[-1]["next_cursor"]))
        listed = [(file["message_seq"], file["file_id"]) for page in pages for file in page["files"]]
        self.assertEqual(sorted(listed), [row for row in self.rules.listed(chat) if kind in ("", self.rules.files[row[1]].kind)], chat)
        self.assertEqual(listed, sorted(listed, key=lambda row: -row[0]))


class InFolder(Model):
    def test_the_files_are_those_of_the_rules(self) -> None:
        self.place = Folder(self.folder / "files")
        self.check_model(srv.SEED)


class InSeaweed(Model):
    def test_the_files_are_those_of_the_rules(self) -> None:
        self.place = Bucket(self, has_versions=False)
        self.check_model(srv.SEED)


class InSeaweedWithVersions(Model):
    def test_the_files_are_those_of_the_rules(self) -> None:
        self.place = Bucket(self, has_versions=True)
        self.check_model(srv.SEED)
