"""Random changes to files and messages on three nodes, compared with file_rules.py.

A run begins with the recorded cluster of 0.8.0 under 0.9.0, and upgrades node by node.
Each round kills a leader while files are due for deletion.  One round backs the cluster up halfway, and restores it at the end.
After each round, the folder or the bucket must hold exactly the files that the rules say.
The seed fixes the changes, but not their timing.

  sh test/network.sh python3 test/compat/compat.py file_model.InFolder      WKIM_TEST_SEED and WKIM_TEST_ROUNDS change the run
"""
import base64
import copy
import http.client
import itertools
import json
import os
import pathlib
import random
import shutil
import sys
import time
from typing import Any

from file_rules import File, Message, Rules
from recordings import archive, cluster_of, data_of, unpack
from releases import NEW, ROOT, V0_8, Case, command, run, srv, start, three

# isort: split
import client_api
from file_store import fetch, put, stored, troubles

sys.path.append(str(ROOT / "test/deploy"))
from test_backup_s3 import Seaweed

ROUNDS = int(os.environ.get("WKIM_TEST_ROUNDS", "2"))
WRITERS, READER = ["ann", "bob", "cleo"], "reader"   # The reader is never erased.
DIRECT = "ann@reader"
KINDS = {"image": "image/png", "video": "video/mp4", "audio": "audio/ogg", "other": "application/pdf"}
SLOTS, WAIT_S = 6, 120
# How often a round has each change.
CHANGES = {"upload": 3, "upload_avatar": 1, "send_new": 14, "send_encrypted": 2, "share_again": 7, "quote": 5, "name_any": 6,
           "name_ended": 3, "edit": 6, "recall": 3, "delete_message": 3, "expire": 2, "trim": 2, "delete_file": 2, "purge": 1, "erase": 1}
ERASE = "/manager/v1/user/erase"
SITUATIONS = {*(f"ended by {cause}" for cause in ("an edit", "a recall", "a deletion", "expiry", "retention", "a purge", "an erasure", "its id")),
              "kept by another message", "shared again", "quoted", "named in another chat", "named without a record",
              "named after its end", "forgotten by a restore", "revived by a restore"}


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


class World(Case):
    """The cluster and the requests.  Each request can be repeated, because a leader may be missing."""

    has_bytes_in_backup: bool

    def files(self) -> dict[str, Any]:
        """The section `files`."""
        raise NotImplementedError

    def kept(self) -> set[str]:
        raise NotImplementedError

    def begin(self, seed: int) -> None:
        self.random, self.numbers, self.rules = random.Random(seed), itertools.count(), Rules()
        self.groups: list[str] = []
        self.expiring: dict[str, float] = {}   # By file: when a message that the rules have already removed expires.
        self.steps: list[str] = []
        self.erased: set[str] = set()   # since the backup
        self.epoch, self.has_records = "0", False
        options = {"managerToken": "manager", "files": self.files(), "cluster": {"slotCount": SLOTS}, "storage": {"sync": False},
                   "retention": {"on": seed % 2 == 1, "scanInterval": "1s"}, "defaults": "0.7"}
        unpack(archive(V0_8), self.folder, "nodes-3")
        self.servers = cluster_of(options, token="manager")
        self.addCleanup(self.end, self.servers)
        self.nodes: list[srv.Server] = self.servers.nodes
        self.asked = itertools.cycle(self.nodes)
        for number, node in enumerate(self.nodes):
            shutil.copytree(self.folder / f"nodes-3/{number}", data_of(node))
            (data_of(node) / "CLOCK").unlink()      # After such a long stop, a node would put off what it deletes by age.
            client_api.open_port(node)
            node.program = str(self.old.server)
        self.servers.start()

    def call(self, path: str, body: Any, method: str = "POST", port: str = "http") -> tuple[int, Any]:
        def attempt() -> tuple[int, Any]:
            node = next(node for node in self.asked if node.alive())
            try:
                status, answer = node.call(method, path, body, timeout=60, port=port)
            except (OSError, http.client.HTTPException) as error:
                self.fail(f"{path}: {error}")
            self.assertLess(status, 500, (path, body, answer))
            return status, answer
        result: tuple[int, Any] = srv.eventually(attempt, WAIT_S)
        return result

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.call(path, body)
        self.assertEqual(status, 200, (path, body, answer))
        return answer

    def at(self, chat: str, uid: str) -> dict[str, Any]:
        """How this user names the chat."""
        if chat == DIRECT:
            return {"login_uid": uid, "channel_id": "ann" if uid == READER else READER, "channel_type": 1}
        return {"login_uid": uid, "channel_id": chat, "channel_type": 2}

    def new_group(self) -> None:
        self.groups.append(f"group{next(self.numbers)}")
        self.ok("/channel", channel_id=self.groups[-1], channel_type=2, subscribers=[*WRITERS, READER])

    def switch(self, node: srv.Server) -> None:
        node.options["files"] = {**self.files(), "deleteAfter": "1s"}
        node.write_config()
        node.program = str(NEW)
        start(NEW, node)

    def revive(self) -> None:
        for node in self.nodes:
            if not node.alive():
                node.launch()
        self.servers.wait(WAIT_S)


class Changes(World):
    """Each change goes to the servers and to the rules.  One that finds nothing to work on does nothing."""

    def pick_chat(self) -> str:
        return self.random.choice([*self.groups, DIRECT])

    def pick_writer(self, chat: str) -> str:
        return "ann" if chat == DIRECT else self.random.choice(WRITERS)

    def pick_files(self, *states: str, chat: str = "", most: int = 1) -> list[str]:
        """Files whose ids may be written in the clear."""
        chats = [chat] if chat else [*self.groups, DIRECT]
        names = [name for name, file in self.rules.files.items()
                 if file.chat in chats and not file.encrypted and (not states or self.rules.state(name) in states)]
        return self.random.sample(names, min(most, len(names)))

    def pick_messages(self) -> list[str]:
        """At most one, which usually carries a file."""
        needs_file = self.random.random() < 0.75
        names = [name for name, message in self.rules.messages.items() if message.carried or not needs_file]
        return self.random.sample(names, min(1, len(names)))

    def store(self, chat: str, uid: str, declared: bool = False, encrypted: bool = False) -> str:
        kind = self.random.choice(list(KINDS)) if chat else "image"
        data = self.random.randbytes(self.random.randrange(1, 100))
        where = {**self.at(chat, uid), "for_message": declared} if chat else {"login_uid": uid, "avatar": True}

        def attempt() -> str:
            target = self.ok("/file/upload", **where, size=len(data), content_type=KINDS[kind])
            response = put(target, data)
            self.assertEqual(response.status, 200, response.body)
            return str(target["file_id"])
        name: str = srv.eventually(attempt, WAIT_S)
        self.rules.files[name] = File(chat, uid, data, kind, self.has_records and bool(chat), declared, encrypted)
        return name

    def await_expiry(self, files: list[str]) -> None:
        """Whether a file is carried again must not depend on how fast the test runs."""
        until = max((self.expiring.pop(file, 0) for file in files), default=0)
        srv.wait_for(lambda: time.time() > until)

    def await_end(self, name: str) -> None:
        """After a shared file has lost its newest or longest-lived message, the leader needs a moment to notice the end of the rest."""
        if self.rules.files[name].shared and self.rules.state(name) == "ended":
            srv.wait_for(lambda: self.ok("/file/get", file_id=name)["state"] != "carried", WAIT_S, "the end of a file")

    def payload(self, files: list[str]) -> str:
        self.await_expiry(files)
        for name in files:
            self.await_end(name)
        text = json.dumps({"type": 8, "urls": files, "number": next(self.numbers)})
        return b64(text.replace("/", self.random.choice(["/", "\\/"])).encode())

    def send(self, chat: str, uid: str, files: list[str], by_backend: bool = False, **more: Any) -> str:
        body = {"payload": self.payload(files), "client_msg_no": f"no{next(self.numbers)}", **more}
        sent = self.ok("/message/send", **self.at(chat, uid), from_uid=uid, enforce=not by_backend, wait=1, **body)["data"]
        name = str(sent["message_id"])
        self.rules.messages[name] = Message(chat, uid, sent["message_seq"])
        self.rules.write(name, files, by_backend)
        return name

    def upload(self) -> None:
        chat = self.pick_chat()
        self.store(chat, self.pick_writer(chat), declared=self.random.random() < 0.5)

    def upload_avatar(self) -> None:
        self.store("", self.random.choice(WRITERS))

    def send_new(self, **more: Any) -> str:
        chat = self.pick_chat()
        uid = self.pick_writer(chat)
        files = [self.store(chat, uid, declared=self.random.random() < 0.5) for _ in range(self.random.choice([1, 1, 2]))]
        return self.send(chat, uid, files, **more)

    def send_encrypted(self) -> None:
        chat = self.pick_chat()
        uid = self.pick_writer(chat)
        name = self.store(chat, uid, encrypted=True)
        self.send(chat, uid, [], payload=b64(bytes(byte ^ self.random.randrange(256) for byte in name.encode())))

    def share_again(self) -> None:
        """By the uploader, or by the back-end in anybody's name."""
        for name in self.pick_files("carried", "declared", "uploaded"):
            file, by_backend = self.rules.files[name], self.random.random() < 0.4
            self.send(file.chat, self.pick_writer(file.chat) if by_backend else file.uploader, [name], by_backend)

    def quote(self) -> None:
        chat = self.random.choice(self.groups)
        for name, file in self.random.sample(list(self.rules.files.items()), len(self.rules.files)):
            if file.chat == chat:
                self.send(chat, self.random.choice([uid for uid in WRITERS if uid != file.uploader]), [name])
                return

    def name_any(self) -> None:
        chat = self.pick_chat()
        files = self.pick_files(most=2) + self.pick_files("unrecorded", chat=chat)
        self.send(chat, self.pick_writer(chat), list(dict.fromkeys(files)), by_backend=self.random.random() < 0.3)

    def name_ended(self) -> None:
        for name in self.pick_files("ended"):
            self.send(self.rules.files[name].chat, self.rules.files[name].uploader, [name], by_backend=self.random.random() < 0.3)

    def edit(self) -> None:
        for name in self.pick_messages():
            message, by_backend = self.rules.messages[name], self.random.random() < 0.3
            files = [file for file in message.named if self.random.random() < 0.4]
            files += [file for file in self.pick_files(chat=message.chat, most=self.random.randrange(3)) if file not in files]
            self.ok("/message/update", **self.at(message.chat, message.sender), message_id=name, enforce=not by_backend,
                    payload=self.payload(files), expected_version=str(message.version), expected_content_epoch=self.epoch,
                    request_id=str(next(self.numbers)))
            message.version += 1
            self.rules.write(name, files, by_backend)

    def recall(self) -> None:
        for name in self.pick_messages():
            message = self.rules.messages[name]
            self.ok("/message/revoke", **self.at(message.chat, message.sender), enforce=False, message_id=name)
            self.rules.remove([name], "a recall")

    def delete_message(self) -> None:
        for name in self.pick_messages():
            message = self.rules.messages[name]
            self.ok("/message/delete", **self.at(message.chat, message.sender), enforce=False, message_seqs=[message.seq])
            self.rules.remove([name], "a deletion")

    def expire(self) -> None:
        """A new file, and one that other messages carry too."""
        chat = self.pick_chat()
        uid = self.pick_writer(chat)
        files = [self.store(chat, uid, declared=True), *self.pick_files("carried", chat=chat)]
        self.rules.remove([self.send(chat, uid, files, by_backend=True, expire=1)], "expiry")
        self.expiring.update(dict.fromkeys(files, time.time() + 1.1))

    def trim(self) -> None:
        chat = self.pick_chat()
        messages = {name: message for name, message in self.rules.messages.items() if message.chat == chat}
        for last in self.random.sample(list(messages.values())[:6], min(1, len(messages))):
            self.trim_through(last)

    def trim_through(self, last: Message) -> None:
        self.ok("/messages/retention", **self.at(last.chat, READER), enforce=False, through_seq=last.seq)
        self.rules.remove([name for name, message in self.rules.messages.items() if message.chat == last.chat and message.seq <= last.seq],
                          "retention")

    def trim_new(self) -> None:
        """Erasures may have left no file for the other trims."""
        self.trim_through(self.rules.messages[self.send_new()])

    def delete_file(self) -> None:
        for name in self.pick_files("carried", "declared", "uploaded"):
            self.ok("/file/delete", file_id=name)
            self.rules.end(name, "its id")
        for name in self.pick_files("unrecorded"):
            self.assertEqual(self.call("/file/delete", {"file_id": name})[0], 200 if self.rules.files[name].forgotten else 404)
            if self.rules.files[name].forgotten:
                self.rules.end(name, "its id")

    def purge(self) -> None:
        group = self.groups.pop(0)
        self.ok("/channel/delete", channel_id=group, channel_type=2, purge=1)
        self.rules.remove([name for name, message in self.rules.messages.items() if message.chat == group], "a purge")
        self.new_group()

    def erase(self) -> None:
        uid = self.random.choice(WRITERS)
        self.assertEqual(self.call(ERASE, {"uid": uid}, port="manager")[0], 202)
        self.erased.add(uid)
        self.follow_erasure(uid)

    def follow_erasure(self, uid: str) -> None:
        srv.wait_for(lambda: self.call(f"{ERASE}?uid={uid}", None, "GET", "manager")[1]["state"] == "done", WAIT_S, "the erasure")
        self.rules.erase(uid)
        for group in self.groups:
            self.ok("/channel/subscriber_add", channel_id=group, channel_type=2, subscribers=[uid])

    def kill(self) -> None:
        """The leader of a slot stays away until the next kill or comparison."""
        self.revive()
        slot = self.random.randrange(SLOTS)
        leader = srv.wait_for(lambda: self.call("/cluster/status", None, "GET")[1]["slots"][slot]["leader"], WAIT_S, "a leader")
        self.nodes[leader - three.FIRST_ID].kill()


class Model(Changes):
    def check_model(self, seed: int) -> None:
        self.begin(seed)
        try:
            self.upgrade()
            for number in range(ROUNDS):
                self.play_round(backs_up=number == (ROUNDS - 1) // 2)
            self.step("trim_new", "compare")
        except BaseException:
            print(f"WKIM_TEST_SEED={seed} WKIM_TEST_ROUNDS={ROUNDS}, after:", *self.steps)
            raise
        states = [self.rules.state(name) for name in self.rules.files]
        print(f"seed {seed}: {len(self.steps)} steps, {len(self.kept())} of {len(states)} files are left;", dict(self.rules.seen))
        if seed == 1:   # Another seed may miss a situation.
            self.assertEqual(SITUATIONS - (+self.rules.seen).keys(), set())
            self.assertEqual(set(states), {"unrecorded", "uploaded", "declared", "carried", "ended"})
            self.assertTrue(self.of_level_7 & self.rules.stored())
            self.assertTrue(any(file.encrypted and file.recorded and file.stored for file in self.rules.files.values()))

    def step(self, *changes: str) -> None:
        for change in changes:
            self.steps.append(change)
            getattr(self, change)()

    def upgrade(self) -> None:
        """Files get no record at feature level 7.  The first node of this build raises the cluster to 8, and `upgrade` to 9."""
        self.step(*["new_group"] * 3, *["send_new"] * 6, "upload", "upload_avatar", "send_encrypted", "name_any")
        self.of_level_7 = self.rules.stored()
        for node in self.nodes:
            self.switch(node)
            srv.wait_for(lambda: all(one.post("/file/list", self.at(DIRECT, READER))[0] == 200 for one in self.nodes), WAIT_S)
            self.has_records = True
            self.step("send_new", "name_any", "recall")
        srv.eventually(lambda: command(NEW, self.nodes[0], "upgrade"), WAIT_S)
        self.step(*["send_new"] * 6)

    def play_round(self, backs_up: bool) -> None:
        """Whatever is due at the backup is still due after the restore, which undoes the rest of the round."""
        changes = [change for change, times in CHANGES.items() for _ in range(times)]
        self.random.shuffle(changes)
        changes.insert(self.random.randrange(len(changes) // 2, len(changes)), "kill")
        if backs_up:
            changes.insert(len(changes) // 2, "back_up")
        self.step(*changes, "compare")
        if backs_up:
            self.step("restore", "compare")

    def back_up(self) -> None:
        node = next(node for node in self.nodes if node.alive())
        run(ROOT / "server/tools/wkim-backup", self.folder / "backups", "1", "-c", node.config,
            env={**os.environ, "PATH": f"{NEW.parent}:{os.environ['PATH']}"})
        self.erased.clear()
        self.saved = copy.deepcopy(self.rules), list(self.groups)

    def restore(self) -> None:
        """As in docs/operations/backup.md."""
        [backup] = self.folder.glob("backups/auto-*")
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.root / "data/data")
        audit = self.nodes[1].root / "data/audit"
        audit.mkdir(exist_ok=True)
        for number in 0, 2:
            for log in self.nodes[number].root.glob("data/audit/actions.jsonl"):
                shutil.copy(log, audit / f"actions-node{number}.jsonl")
        self.revive()
        command(NEW, self.nodes[1], "restore", backup, "--online", "--skip-seq", "1000")
        self.servers.wait(WAIT_S)
        srv.wait_for(lambda: "attachments_waiting" in troubles(self.nodes[1]), WAIT_S)
        command(NEW, self.nodes[1], "proceed", "--yes")   # The former cluster is gone, so this one need not watch for an hour.
        rules, self.groups = self.saved
        self.rules.restore(rules, self.has_bytes_in_backup)
        for uid in sorted(self.erased):
            self.follow_erasure(uid)
        response = fetch(self.nodes[0].base + "/conversation/sync", "POST", json.dumps({"uid": READER}), self.nodes[0].headers)
        self.epoch = response.headers["X-WK-Content-Epoch"]

    def compare(self) -> None:
        """A file that has ended by mistake may not be deleted yet, but its state and its link show it."""
        self.revive()
        self.await_expiry(list(self.expiring))
        expected = self.rules.stored()

        def describe(names: set[str]) -> dict[str, Any]:
            return {name: (self.rules.files.get(name), self.ok("/file/get", file_id=name)["state"]) for name in names}

        def nothing_is_left_over() -> set[str]:
            kept = self.kept()
            self.assertFalse(kept - expected, f"not deleted: {describe(kept - expected)}")
            return kept
        self.assertEqual(describe(expected - srv.eventually(nothing_is_left_over, WAIT_S)), {}, "deleted by mistake")
        for name, file in self.rules.files.items():
            self.compare_file(name, file)
        for chat in *self.groups, DIRECT:
            self.compare_list(chat, self.random.choice(["", *KINDS]))

    def compare_file(self, name: str, file: File) -> None:
        if file.forgotten:   # It has a record while it is being deleted.
            srv.wait_for(lambda: self.ok("/file/get", file_id=name)["state"] == "unrecorded", WAIT_S, "the end of a deletion")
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
    has_bytes_in_backup = True

    def files(self) -> dict[str, Any]:
        return {"dir": str(self.folder / "files")}

    def kept(self) -> set[str]:
        return {name.removesuffix(".type") for name in stored(pathlib.Path(self.files()["dir"]))}

    def test_the_files_are_those_of_the_rules(self) -> None:
        self.check_model(srv.SEED)


class InSeaweed(Model):
    has_bytes_in_backup = False

    def setUp(self) -> None:
        super().setUp()
        self.environment = {"PATH": os.environ["PATH"]}
        Seaweed.start_s3(self)
        srv.eventually(lambda: self.rclone("mkdir s3:chat && rclone touch s3:chat/a && rclone delete s3:chat"), 180)

    def rclone(self, words: str) -> str:
        return str(run("sh", "-c", f"rclone {words}", env=self.environment))

    def files(self) -> dict[str, Any]:
        secret = self.environment["RCLONE_CONFIG_S3_SECRET_ACCESS_KEY"]
        return {"s3": {"publicUrl": "http://127.0.0.1:8333", "bucket": "chat", "accessKey": "test", "secretKey": secret}}

    def kept(self) -> set[str]:
        return set(self.rclone("lsf -q -R --fast-list --files-only s3:chat").split()) - {"meta/owner"}

    def test_the_files_are_those_of_the_rules(self) -> None:
        self.check_model(srv.SEED)
