"""The cluster of file_model.py, and what its users and its operator do in ordinary times."""
import base64
import copy
import http.client
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import sys
import time
from typing import Any

from file_places import Place
from file_rules import File, Message, Rules
from recordings import archive, cluster_of, data_of, unpack
from releases import NEW, ROOT, V0_9, Case, run, srv, start, three

# isort: split
import client_api
from file_store import put

sys.path.append(str(ROOT / "test"))
from fault.load import Faults

WRITERS, READER = ["ann", "bob", "cleo"], "reader"   # The reader is never erased.
DIRECT = "ann@reader"
KINDS = {"image": "image/png", "video": "video/mp4", "audio": "audio/ogg", "other": "application/pdf"}
SLOTS, WAIT_S, DAY_S = 6, 120, 86400
ERASE = "/manager/v1/user/erase"


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


class World(Case):
    """The cluster and the requests.  Each request can be repeated, because a leader may be missing."""

    place: Place

    def begin(self, seed: int) -> None:
        self.random, self.numbers, self.rules = random.Random(seed), itertools.count(), Rules()
        self.chance = random.Random(-seed - 1)   # It draws the mishaps, so they do not shift the ordinary changes.
        self.groups: list[str] = []
        self.short_lived: list[str] = []   # These messages expire after an hour.
        self.expiring: dict[str, float] = {}   # By file: when a message that the rules have already removed expires.
        self.steps: list[str] = []
        self.erased: set[str] = set()   # since the backup
        self.epoch, self.have_clocks_jumped = "0", False
        options = {"managerToken": "manager", "files": self.place.settings, "cluster": {"slotCount": SLOTS}, "storage": {"sync": False},
                   "retention": {"on": seed % 2 == 1, "scanInterval": "1s"}}
        unpack(archive(V0_9), self.folder, "nodes-3")
        self.servers = cluster_of(options, token="manager")
        self.addCleanup(self.end, self.servers)
        self.nodes: list[srv.Server] = self.servers.nodes
        self.asked = itertools.cycle(self.nodes)
        self.clocks = [Faults(node.root) for node in self.nodes]
        for number, node in enumerate(self.nodes):
            node.environment = self.clocks[number].environment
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
        node.options["files"] = {**self.place.settings, "deleteAfter": "1s"}
        node.write_config()
        node.program = str(NEW)
        start(NEW, node)

    def revive(self) -> None:
        for node in self.nodes:
            if not node.alive():
                node.launch()
        self.servers.wait(WAIT_S)

    def set_clocks(self, offset_s: int) -> None:
        for clock in self.clocks:
            clock.step_clock(offset_s)

    def set_right(self) -> None:
        self.set_clocks(0)
        self.revive()

    def state(self, name: str) -> str:
        return str(self.ok("/file/get", file_id=name)["state"])

    def verdict(self) -> dict[str, list[dict[str, Any]]]:
        """The reasons, by their key.  All nodes must be running."""
        found: dict[str, list[dict[str, Any]]] = {}
        for reason in next(self.asked).call("GET", "/cluster/health", timeout=60)[1]["reasons"]:
            found.setdefault(reason["key"], []).append(reason)
        return found

    def await_losses(self, count: int) -> None:
        """Every node must know of exactly so many lost files."""
        def check() -> None:
            texts = [reason["text"] for reason in self.verdict().get("attachments_lost", [])]
            self.assertEqual(re.findall(r"\((\d+)\)", " ".join(texts)), [str(count)] * len(self.nodes) if count else [], texts)
        srv.eventually(check, WAIT_S)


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
        self.rules.files[name] = File(chat, uid, data, kind, bool(chat) or name.endswith("4ec04d"), declared, encrypted)
        return name

    def await_expiry(self, files: list[str]) -> None:
        """Whether a file is carried again must not depend on how fast the test runs."""
        until = max((self.expiring.pop(file, 0) for file in files), default=0)
        srv.wait_for(lambda: time.time() > until)

    def await_end(self, name: str) -> None:
        """The leader needs a moment to notice the end of a shared file's other messages.  Once the clocks have jumped, only it judges expiry."""
        if self.rules.state(name) == "ended" and (self.rules.files[name].shared or self.have_clocks_jumped):
            srv.wait_for(lambda: self.state(name) != "carried", WAIT_S, "the end of a file")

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
            self.recall_message(name)

    def recall_message(self, name: str) -> None:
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

    def delete_by_id(self, name: str) -> None:
        self.ok("/file/delete", file_id=name)
        self.rules.end(name, "its id")

    def delete_file(self) -> None:
        for name in self.pick_files("carried", "declared", "uploaded"):
            self.delete_by_id(name)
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
        self.erase_user(self.random.choice(WRITERS))

    def erase_user(self, uid: str) -> None:
        self.assertEqual(self.call(ERASE, {"uid": uid}, port="manager")[0], 202)
        self.erased.add(uid)
        self.follow_erasure(uid)

    def follow_erasure(self, uid: str) -> None:
        srv.wait_for(lambda: self.call(f"{ERASE}?uid={uid}", None, "GET", "manager")[1]["state"] == "done", WAIT_S, "the erasure")
        self.rules.erase(uid)
        self.assertEqual(self.place.kept() & self.rules.erased(), set(), "left by an erasure that is done")
        for group in self.groups:
            self.ok("/channel/subscriber_add", channel_id=group, channel_type=2, subscribers=[uid])

    def kill(self) -> None:
        """The leader of a slot stays away until the next kill or comparison."""
        self.revive()
        slot = self.random.randrange(SLOTS)
        leader = srv.wait_for(lambda: self.call("/cluster/status", None, "GET")[1]["slots"][slot]["leader"], WAIT_S, "a leader")
        self.nodes[leader - three.FIRST_ID].kill()

    def back_up(self) -> None:
        node = next(node for node in self.nodes if node.alive())
        run(ROOT / "server/tools/wkim-backup", self.folder / "backups", "1", "-c", node.config,
            env={**os.environ, "PATH": f"{NEW.parent}:{os.environ['PATH']}"})
        self.backup: pathlib.Path = max(self.folder.glob("backups/auto-*"))
        self.erased.clear()
        self.saved = copy.deepcopy(self.rules), list(self.groups)
