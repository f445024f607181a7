"""wkim-server import --continue, and the files of a bundle. Every bundle comes from wkim-convert.

SEEDS="1 2 3" chooses the random histories."""

from __future__ import annotations

import base64
import copy
import csv
import gzip
import http.server
import io
import itertools
import json
import os
import random
import shutil
import subprocess
import threading
import time
import unittest
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit

import client_api
import file_store
import server as srv
import test_convert
from fields import taken
from test_convert import HEADER, NOON, PNG, said, workspace

OPTIONS = {"tokenAuthOn": True, "cluster": {"slotCount": 2}, "storage": {"sync": False}}
USERS = [f"U{n}" for n in range(1, 6)]
EMOJI = "+1", "tada", "eyes"


@dataclass
class Said:
    number: int  # its id; several messages share a second
    second: int
    sender: str
    text: str
    root: Said | None
    file: bytes
    edited: bool = False
    pinned: bool = False
    reactions: set[tuple[str, str]] = field(default_factory=set)

    @property
    def ts(self) -> str:
        return f"{NOON + self.second}.{self.number:06}"


class OldSystem:
    """Three groups and two direct chats that keep changing. A chat's first message is never deleted."""

    def __init__(self, rng: random.Random, pace: int = 1) -> None:
        self.rng, self.numbers, self.now, self.pace = rng, itertools.count(1), 1, pace
        self.zone = 0  # of the days of its exports, in seconds
        self.members = {f"C{n}": set(rng.sample(USERS, 3)) for n in range(3)}
        self.pairs = {"D1": ["U1", "U2"], "D2": ["U2", "U3"]}
        self.chats: dict[str, list[Said]] = {name: [] for name in [*self.members, *self.pairs]}
        self.roles: dict[str, list[str]] = {}  # the owner, and an admin
        for name in self.chats:
            self.say(name, 0)

    def say(self, chat: str, second: int) -> None:
        number, earlier = next(self.numbers), [m for m in self.chats[chat] if m.second <= second and not m.root]
        root = self.rng.choice(earlier) if earlier and self.rng.random() < 0.2 else None
        file = PNG + self.rng.randbytes(8) if self.rng.random() < 0.15 else b""
        sender = self.rng.choice(self.pairs.get(chat) or sorted(self.members[chat]))
        self.chats[chat].append(Said(number, second, sender, f"text {number}", root, file))

    def change_message(self, chat: str, message: Said) -> None:
        what = self.rng.random()
        if what < 0.3:
            self.chats[chat].remove(message)
        elif what < 0.6:
            message.text, message.edited = message.text + "!", True
        elif what < 0.95:
            message.reactions ^= {(self.rng.choice(USERS[:2]), self.rng.choice(EMOJI))}
        else:
            message.pinned = True

    def go_on(self) -> None:
        for _ in range(self.rng.randint(20, 60)):
            chat, what = self.rng.choice(sorted(self.chats)), self.rng.random()
            changeable = [message for message in self.chats[chat] if message.second]
            if what < 0.45:
                self.now += self.rng.randint(0, self.pace)
                self.say(chat, self.now)
            elif what < 0.47:  # such as one that an earlier export did not see
                self.say(chat, self.rng.randint(1, self.now))
            elif what < 0.6 and chat in self.members:
                self.members[chat] = self.members[chat] ^ {self.rng.choice(USERS)} or {"U1"}
            elif changeable:
                self.change_message(chat, self.rng.choice(changeable))
        self.say("C0", self.now)
        self.roles = {name: self.rng.sample(sorted(uids), min(2, len(uids))) for name, uids in self.members.items()}

    def day(self, second: int) -> str:
        return time.strftime("%Y-%m-%d", time.gmtime(NOON + second + self.zone))

    def part(self, begins: str, has_day_files: bool) -> OldSystem:
        """What an exporter might get from that day on. It omits chats, lists of members, and the files of days.
        It may also miss the replies whose roots are older."""
        part, rng = copy.copy(self), self.rng
        part.chats, part.members = {}, {name: uids if rng.random() < 0.6 else set() for name, uids in self.members.items()}
        for name, messages in self.chats.items():
            days = sorted({self.day(m.second) for m in messages if self.day(m.second) >= begins})
            days = [day for day in days if not has_day_files or rng.random() < 0.8] if name == "C0" or rng.random() < 0.8 else []
            finds_all_replies = not has_day_files or rng.random() < 0.5
            part.chats[name] = [m for m in messages if self.day(m.second) in days and
                                (finds_all_replies or not m.root or m.root not in messages or self.day(m.root.second) >= begins)]
        return part

    def as_slack(self) -> dict[str, Any]:
        files: dict[str, Any] = {
            "users.json": [{"id": uid, "name": uid} for uid in USERS],
            "channels.json": [{"id": name, "name": name, "creator": self.roles[name][0], "members": sorted(uids)}
                              for name, uids in self.members.items()],
            "dms.json": [{"id": name, "members": pair} for name, pair in self.pairs.items()]}
        for name, messages in self.chats.items():
            for day, of_day in itertools.groupby(sorted(messages, key=lambda m: m.second), lambda m: self.day(m.second)):
                files[f"{name}/{day}.json"] = [{
                    "ts": m.ts, "user": m.sender, "text": m.text, "thread_ts": m.root and m.root.ts, "pinned_to": [name] * m.pinned,
                    "edited": {"ts": f"{NOON + m.second + len(m.text)}.0"} if m.edited else None,
                    "files": [{"id": f"F{m.number}", "name": "a.png", "mimetype": "image/png"}] if m.file else [],
                    "reactions": [{"name": emoji, "users": [uid]} for uid, emoji in sorted(m.reactions)]} for m in of_day]
        return files

    def as_table(self, with_ids: bool) -> str:
        out = io.StringIO()
        rows = csv.writer(out)
        rows.writerow(["id", "time", "from", "to", "group", "text", "thread", "file"])
        for name, messages in self.chats.items():
            for m in messages:
                peer = next((uid for uid in self.pairs.get(name, ()) if uid != m.sender), "")
                rows.writerow([m.number if with_ids else "", NOON + m.second, m.sender, peer, "" if peer else name, m.text,
                               m.root.number if m.root and with_ids else "", f"__uploads/F{m.number}/a.png" if m.file else ""])
        return out.getvalue()

    def members_table(self) -> str:
        role = {(name, uid): role for name, uids in self.roles.items() for uid, role in zip(uids, ("owner", "admin"), strict=False)}
        return "group,uid,role\n" + "".join(f"{name},{uid},{role.get((name, uid), '')}\n"
                                            for name, uids in self.members.items() for uid in sorted(uids))


class Staged(srv.Running, test_convert.Converting):
    node: srv.Server

    def new_node(self, files: dict[str, Any] | None = None, **more: object) -> srv.Server:
        ports = {"clientApi": {"addr": f"127.0.0.1:{srv.free_ports(1)[0]}"}}
        self.node = self.serve({**OPTIONS, **ports, **more, "files": {"dir": "files"} if files is None else files}, start=False)
        return self.node

    def command(self, *words: object) -> list[str]:
        return [str(word) for word in (srv.PROGRAM, "import", "-c", self.node.config, *words, self.bundle)]

    def take(self, code: int | None, *words: str) -> str:
        done = subprocess.run(self.command(*words), capture_output=True, text=True, timeout=120 * srv.PATIENCE, check=False)
        self.assertIn(done.returncode, (0, 1) if code is None else (code,), done.stdout + done.stderr)
        return done.stdout + done.stderr

    def rehearse_and_take(self, code: int | None, *words: str) -> str:
        """The dry run must say what the import then says."""
        report = self.node.root / "data/import-left-out.jsonl"
        report.unlink(missing_ok=True)
        dry = self.take(code, "--continue", "--dry-run", *words)
        self.assertFalse(report.exists())
        real = self.take(code, "--continue", *words)
        told = [[line for line in text.splitlines() if line.startswith(("messages:", "members:", "files:", "chats:", "import:", "chat ", "kept:"))
                 and " a second" not in line] for text in (dry, real)]
        self.assertEqual(*told)
        return real

    def stored(self) -> list[dict[str, Any]]:
        """The stopped node's records."""
        out = self.dir / "stored"
        shutil.rmtree(out, ignore_errors=True)
        subprocess.run([srv.PROGRAM, "export", "-c", self.node.config, "--out", out], capture_output=True, check=True)
        return [json.loads(line) for path in sorted(out.glob("*.gz")) for line in gzip.decompress(path.read_bytes()).splitlines()]

    def ok(self, path: str, **body: object) -> Any:
        status, answer = self.node.post(path, body)
        self.assertEqual(status, 200, answer)
        return answer

    def ask(self, path: str, uid: str, chat: str, kind: int = 2, **more: object) -> Any:
        """The answer, or the status of a refusal."""
        status, body = self.node.post(path, {"login_uid": uid, "channel_id": chat, "channel_type": kind, "enforce": True, **more})
        return body if status == 200 else status

    def page(self, uid: str, chat: str, kind: int = 2, **more: object) -> Any:
        page = self.ask("/channel/messagesync", uid, chat, kind, limit=1000, **more)
        return page if isinstance(page, int) else [{**m, **json.loads(base64.b64decode(m["payload"]) or "{}")} for m in page["messages"]]

    def history(self, uid: str, chat: str, kind: int = 2, **more: object) -> Any:
        page = self.page(uid, chat, kind, **more)
        return page if isinstance(page, int) else [message.get("content") for message in page]

    def download(self, uid: str, chat: str, kind: int, file_id: str) -> Any:
        links = self.ask("/file/links", uid, chat, kind, file_ids=[file_id])
        if isinstance(links, int):
            return links
        response = file_store.fetch(links["links"][0]["url"])
        return response.body, response.headers["Content-Type"]


class RandomHistories(Staged):
    def export(self, old: OldSystem, form: str, *more: str) -> None:
        for message in itertools.chain(*old.chats.values()):
            if message.file:
                self.file(f"downloads/__uploads/F{message.number}/a.png", message.file)
        (self.dir / "downloads").mkdir(exist_ok=True)
        words: list[object] = ["slack", self.zipped(old.as_slack())] if form == "slack" else [
            "table", self.file("messages.csv", old.as_table(form == "table")), "--members", self.file("members.csv", old.members_table())]
        shutil.rmtree(self.bundle, ignore_errors=True)
        done = subprocess.run([srv.ROOT / "server/tools/convert.py", *map(str, words), *more, "--files", self.dir / "downloads", "--out", self.bundle],
                              capture_output=True, text=True, check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)  # a reply may have lost its root

    def interrupt(self, rng: random.Random) -> None:
        """Kills an import some time after it has begun to write, unless it ends first."""
        mark = next(self.node.root.rglob("state")).parent / "IMPORT"
        with subprocess.Popen(self.command("--continue", "--allow-emptying"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            while process.poll() is None and not mark.exists():
                time.sleep(0.003)
            time.sleep(rng.random() ** 2 * 0.1)
            process.kill()

    def seen_in(self, uid: str, chat: str, kind: int) -> Any:
        """Everything but numbers and ids, which depend on what was deleted in between."""
        page = self.page(uid, chat, kind, include=["reactions", "threads"])
        if isinstance(page, int):
            return page
        place = {f"re:{message['message_seq']}": n for n, message in enumerate(page)}
        self.assertEqual(len({message["message_id"] for message in page}), len(page))
        return [[(m["from_uid"], m["timestamp"], m.get("content"), m.get("version"), m.get("topic") and place[m["topic"]],
                  (m.get("thread") or {}).get("count"), sorted(tuple(r.values()) for r in m.get("reactions") or []),
                  m.get("url") and (self.download(uid, chat, kind, m["url"]), m["message_seq"] - int(m["url"][66:78], 16)))
                 for m in page], *(self.history(uid, chat, kind, view=view) for view in ("main", "pinned"))]

    def seen(self, old: OldSystem) -> dict[Any, Any]:
        self.node.start()
        found: dict[Any, Any] = {(uid, name): self.seen_in(uid, name, 2) for uid in USERS for name in old.members}
        found |= {(a, b): self.seen_in(a, b, 1) for a, b in old.pairs.values()}
        for uid in USERS:
            found[uid] = sorted((chat["channel_id"], chat["unread"]) for chat in self.ok("/conversation/sync", uid=uid, msg_count=1))
        for name, uids in old.members.items():
            members = self.node.call("GET", f"/channel/subscribers?channel_id={name}&channel_type=2&include_profiles=true")[1]
            found[name] = {member["uid"]: member["role"] for member in members["subscribers"]}
            self.assertEqual({uid for uid in USERS if found[uid, name] != 403}, uids)
        self.assertEqual(self.node.stop(), 0)
        return found

    def test_exports_in_turn_give_what_the_last_gives(self) -> None:
        self.maxDiff = None
        for seed in map(int, os.environ.get("SEEDS", "0 1").split()):
            with self.subTest(seed=seed):
                rng = random.Random(seed)
                old, form = OldSystem(rng), ("slack", "table", "table without ids")[seed % 3]
                self.new_node()
                for stage in range(4):
                    old.go_on()
                    self.export(old, form)
                    if stage == 2:
                        self.interrupt(rng)
                    if stage:
                        self.assertIn("chats: 0 refused", self.rehearse_and_take(None, "--allow-emptying"))  # the chats are small
                    else:
                        self.take(0)
                in_turn = self.seen(old)
                self.assertRegex(self.take(0, "--continue"), "0 added, 0 edited, 0 deleted\nmembers: 0 added, 0 removed\nfiles: 0 ")
                self.new_node()
                self.take(0)
                self.assertEqual(in_turn, self.seen(old))

    def held(self) -> set[tuple[str, ...]]:
        """The node's members, and its messages by their texts without the marks of edits."""
        records = self.stored()
        messages = [json.loads(base64.b64decode(r["payload"])).get("content", "").rstrip("!") for r in records if r["t"] == "message"]
        texts = [text for text in messages if text]
        self.assertEqual(len(texts), len(set(texts)))
        members: set[tuple[str, ...]] = {(r["channel_id"], r["uid"]) for r in records if r["t"] == "member"}
        return members | {(text,) for text in texts}

    def test_partial_exports_lose_nothing(self) -> None:
        def facts(system: OldSystem) -> set[tuple[str, ...]]:
            return ({(name, uid) for name, uids in system.members.items() for uid in uids} |
                    {(f"text {m.number}",) for m in itertools.chain(*system.chats.values())})

        self.maxDiff = None
        for seed in map(int, os.environ.get("SEEDS", "0 1").split()):
            with self.subTest(seed=seed):
                rng = random.Random(seed)
                old, form = OldSystem(rng, pace=6 * 3600), ("slack", "table")[seed % 2]
                self.new_node()
                before: set[tuple[str, ...]] = set()
                for stage in range(4):
                    old.go_on()
                    old.zone = 900 * rng.randint(-48, 56)
                    begins = old.day(rng.randint(0, old.now) if stage else 0)
                    part = old.part(begins, form == "slack") if stage or rng.random() < 0.5 else old
                    self.export(part, form, *(["--since", begins] if rng.random() < 0.5 else []))
                    output = self.take(None, "--continue", "--allow-emptying")
                    now = self.held()
                    self.assertEqual(before & facts(old) - now, set(), output)
                    if "chats: 0 refused" in output:
                        self.assertEqual(facts(part) - now, set(), output)
                    before = now
                self.export(old, form, "--since", "0")
                self.assertIn("chats: 0 refused", self.take(None, "--continue", "--allow-emptying"))
                in_turn = self.seen(old)
                self.new_node()
                self.take(0)
                self.assertEqual(in_turn, self.seen(old))


def rows(*messages: tuple[int, str]) -> str:
    """anna's message number n in a group."""
    return HEADER + "".join(f"{n},{NOON + n},anna,,{group},{group} {n},\n" for n, group in messages)


class Conflicts(Staged):
    def epoch(self, group: str) -> str:
        body = json.dumps({"login_uid": "anna", "channel_id": group, "channel_type": 2})
        return file_store.fetch(self.node.base + "/channel/messagesync", "POST", body).headers["X-WK-Content-Epoch"]

    def test_a_chat_that_was_used_here_is_refused_whole(self) -> None:
        text = base64.b64encode(b'{"type":1,"content":"new"}').decode()
        uses: dict[str, tuple[str, dict[str, Any]]] = {
            "written": ("/message/send", {"from_uid": "ben", "payload": text}),
            "edited": ("/message/update", {"login_uid": "anna", "expected_version": "0", "request_id": "1", "payload": text}),
            "recalled": ("/message/revoke", {"login_uid": "anna"}),
            "deleted": ("/message/delete", {"message_seqs": [2]}),
            "reacted": ("/message/reaction", {"login_uid": "ben", "emoji": "x", "on": True}),
            "added": ("/channel/subscriber_add", {"subscribers": ["cat"]}),
            "removed": ("/channel/subscriber_remove", {"subscribers": ["ben"]}),
            "muted": ("/group/member", {"member": "ben", "mute_until": -1}),
            "disbanded": ("/channel/delete", {})}
        groups = [*uses, "read"]
        members = "--members", self.file("members.csv", "group,uid,role\n" + "".join(f"{g},anna,owner\n{g},ben,\n" for g in groups))
        self.new_node()
        self.table(0, rows(*itertools.product((1, 2), groups)), *members)
        self.take(0)
        self.node.start()
        for group, (path, body) in uses.items():
            first = {"message_id": self.page("anna", group)[0]["message_idstr"]} if "login_uid" in body else {}
            if "expected_version" in body:
                first["expected_content_epoch"] = self.epoch(group)
            self.ok(path, channel_id=group, channel_type=2, **taken(path, {"enforce": False, **first}), **body)
        read = {"channel_id": "read", "channel_type": 2}
        self.ok("/conversations/settings", uid="ben", **read, pinned=True, extra="mine")
        self.ok("/message/pin", login_uid="anna", **read, message_id=self.page("anna", "read")[1]["message_idstr"], on=True)
        self.ok("/channel/info", **read, send_ban=1)

        def state() -> list[Any]:
            return [self.page(uid, group, include=["reactions"]) for group in uses for uid in ("ben", "cat")]
        before = state()
        self.assertEqual(self.node.stop(), 0)
        self.table(0, rows(*itertools.product((0, 1, 2, 3), groups)), *members)
        output = self.rehearse_and_take(1)
        report = [json.loads(line) for line in (self.node.root / "data/import-left-out.jsonl").read_text().splitlines()]
        self.assertEqual([(line["record"]["t"], line["record"]["channel_id"]) for line in report],
                         [*(("log", group) for group in sorted(uses)), ("channel", "read")], output)
        self.assertIn(f"chats: {len(uses)} refused", self.take(1, "--continue"))
        self.node.start()
        self.assertEqual(state(), before)
        self.assertEqual(self.history("ben", "read"), [f"read {n}" for n in range(4)])
        self.assertEqual(self.history("ben", "read", view="pinned"), ["read 2"])  # although it has moved
        chat = next(chat for chat in self.ok("/conversation/sync", uid="ben", msg_count=1) if chat["channel_id"] == "read")
        self.assertEqual((chat["unread"], chat["pinned"], chat["extra"]), (0, True, "mine"))

    def test_an_empty_chat_takes_its_history(self) -> None:
        direct = f"9,{NOON + 3},anna,ben,,direct,\n"
        self.new_node()
        self.table(0, rows((1, "purged"), (2, "emptied")) + direct)
        self.assertIn("3 added", self.take(0, "--continue", "--dry-run"))
        self.assertEqual(list(self.node.root.rglob("state")), [])
        self.take(0, "--continue")
        self.node.start()
        self.ok("/channel/delete", channel_id="purged", channel_type=2, purge=1)
        self.ok("/message/delete", channel_id="emptied", channel_type=2, message_seqs=[1])
        self.assertEqual(self.node.stop(), 0)
        self.assertRegex(self.rehearse_and_take(1), r'(?s)chats: 1 refused.*a message was deleted here[^\n]*"emptied"')
        self.node.start()
        self.assertEqual(self.history("anna", "emptied"), [])
        self.ok("/channel/delete", channel_id="purged", channel_type=2, purge=1)
        self.ok("/messages/retention", channel_id="emptied", channel_type=2, through_seq=1)
        self.ok("/message/send", from_uid="ben", channel_id="anna", channel_type=1, payload="dHJpYWw=")
        self.ok("/messages/retention", channel_id="anna@ben", channel_type=1, through_seq=2)
        self.ok("/channel", channel_id="created", channel_type=2, history="joined")
        self.ok("/channel/subscriber_add", channel_id="created", channel_type=2, subscribers=["anna"])
        self.assertEqual(self.node.stop(), 0)
        groups = "purged", "emptied", "created"
        for numbers, added in ((3,), 4), ((3, 4), 3):
            self.table(0, rows(*itertools.product(numbers, groups)) + direct)
            self.assertIn(f"messages: {added} added", self.rehearse_and_take(0))
        self.node.start()
        self.assertEqual(self.history("ben", "anna", 1), ["direct"])
        for group in groups:
            self.assertEqual(self.history("anna", group), [f"{group} 3", f"{group} 4"])
        self.ok("/channel/subscriber_add", channel_id="created", channel_type=2, subscribers=["late"])
        self.assertEqual(self.history("late", "created"), [])

    def test_an_export_deletes_nothing_outside_its_time_unless_told(self) -> None:
        def assert_found(**totals: int) -> None:
            srv.eventually(lambda: self.assertEqual(totals, {
                text: self.ok("/plugins/wk.plugin.search/usersearch", uid="anna", text=text)["total"] for text in totals}))

        self.new_node(search={"on": True})
        thread = HEADER + f"1,{NOON + 1},anna,,team,root,\n2,{NOON + 100},anna,,team,reply,1\n3,{NOON + 101},anna,,team,gone,\n"
        self.table(0, thread)
        self.take(0)
        self.node.start()
        assert_found(reply=1, gone=1)
        self.assertEqual(self.node.stop(), 0)
        self.table(0, HEADER + f"1,{NOON + 1},anna,,team,root,\n")
        self.assertIn("after the export's last one", self.take(2, "--continue"))
        self.table(0, HEADER + f"1,{NOON + 1},anna,,team,root,\n", "--since", NOON)
        self.assertIn("after the export's last one", self.take(2, "--continue"))
        later = HEADER + f"2,{NOON + 100},anna,,team,edited,1\n4,{NOON + 102},anna,,team,new,\n"
        self.table(1, later)
        self.assertIn("kept: 1 messages", self.take(0, "--continue", "--dry-run"))
        self.table(1, later, "--since", NOON + 50)
        self.assertIn("1 added, 1 edited, 1 deleted", self.take(0, "--continue"))
        self.node.start()
        self.assertEqual(self.history("anna", "team", view="main"), ["root", "new"])
        self.assertEqual(self.history("anna", "team", view="thread", root_seq=1), ["edited"])
        assert_found(reply=0, gone=0, edited=1, new=1)
        self.assertEqual(self.node.stop(), 0)
        self.table(1, later, "--since", 0)
        self.take(0, "--continue")
        self.node.start()
        self.assertEqual(self.history("anna", "team", view="main"), ["edited", "new"])


class Bucket(http.server.BaseHTTPRequestHandler):
    objects: dict[str, tuple[bytes, str]]
    denies = False

    def answer(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.answer(206 if urlsplit(self.path).path in self.objects else 403)

    def do_PUT(self) -> None:
        content = self.rfile.read(int(self.headers["Content-Length"])), self.headers["Content-Type"]
        if self.denies or self.headers["If-None-Match"] != "*" or "X-Amz-Signature=" not in self.path:
            self.answer(403, b"<Error><Code>AccessDenied</Code></Error>")
        else:
            self.answer(200 if self.objects.setdefault(urlsplit(self.path).path, content) is content else 412)

    def log_message(self, *_: object) -> None:
        pass


class Files(Staged):
    def export(self, *messages: dict[str, Any], code: int = 0) -> None:
        for name in "F1", "F2", "F3":
            self.file(f"downloads/__uploads/{name}/a.png", PNG + name.encode() * int(name[1]))
        self.convert(code, "slack", self.zipped(workspace(**{"mpdm-anna--ben--cat-1/2024-01-02.json": messages})),
                     "--files", self.dir / "downloads")

    @staticmethod
    def picture(n: int) -> dict[str, Any]:
        return said(10 + n, text="", files=[{"id": f"F{n}", "name": "a.png", "mimetype": "image/png"}])

    def test_a_file_is_readable_with_its_message_only(self) -> None:
        self.new_node()
        self.export(said(6), said(7), self.picture(1))
        self.take(0)
        self.export(self.picture(1), self.picture(2))  # their numbers in this bundle are not the node's
        self.assertIn("files: 1 added", self.rehearse_and_take(0))
        self.node.start()
        self.ok("/channel/info", channel_id="G2", channel_type=2, history="joined")
        self.ok("/channel/subscriber_add", channel_id="G2", channel_type=2, subscribers=["late"])
        self.assertEqual(self.history("late", "G2"), [])
        pictures = self.page("U3", "G2")[2:]
        self.assertEqual([message["message_seq"] for message in pictures], [3, 4])
        for message, content in zip(pictures, (PNG + b"F1", PNG + b"F2F2"), strict=True):
            self.assertEqual([self.download(uid, chat, 2, message["url"])
                              for uid, chat in (("U3", "G2"), ("late", "G2"), ("stranger", "G2"), ("U3", "C1"))],
                             [(content, "image/png"), 403, 403, 403])

    def test_a_conversion_without_files_deletes_no_attachment(self) -> None:
        self.new_node()
        for message in self.picture(1), {**self.picture(1), "text": "see"}:  # a link would replace the first, and drop the second
            self.export(said(6), message, said(20))
            self.take(0, "--continue")
            self.convert(0, "slack", self.zipped(workspace(**{"mpdm-anna--ben--cat-1/2024-01-02.json": [said(6), message, said(20)]})))
            for dry_run in ["--dry-run"], []:
                self.assertIn("convert with --files", self.take(2, "--continue", *dry_run))
        self.export(said(6), said(20), code=1)  # the only file was really deleted
        self.assertIn("0 added, 0 edited, 2 deleted", self.take(0, "--continue"))

    def test_a_file_that_is_missing_later_deletes_no_attachment(self) -> None:
        self.new_node()
        self.export(said(6), self.picture(1), self.picture(2), said(20))
        self.take(0)
        (self.dir / "downloads/__uploads/F1/a.png").unlink()
        hidden = said(11, text="", files=[{"id": "F1", "mode": "hidden_by_limit"}])  # by Slack's free plan
        for message, code in (hidden, 0), (self.picture(1), 1):
            export = self.zipped(workspace(**{"mpdm-anna--ben--cat-1/2024-01-02.json": [said(6), message, self.picture(2), said(20)]}))
            self.convert(code, "slack", export, "--files", self.dir / "downloads")
            self.assertIn("add --lossy", self.take(2, "--continue"))
        self.convert(1, "slack", export, "--files", self.dir / "downloads", "--lossy")
        self.assertIn("0 added, 1 edited, 0 deleted", self.take(0, "--continue"))

    def test_a_late_file_does_not_copy_the_others(self) -> None:
        self.new_node()
        late = said(6, files=[{"id": "F9", "name": "late.bin", "size": 4}])
        self.file("downloads/__uploads/F9/late.bin", "ha")  # the download broke off
        self.export(late, self.picture(1), self.picture(2), code=1)
        self.take(0)
        self.file("downloads/__uploads/F9/late.bin", "half")
        self.export(late, self.picture(1), self.picture(2))
        self.assertNotIn("loses", self.rehearse_and_take(0))
        self.assertEqual(len({path.stat().st_ino for path in (self.node.root / "data/files").glob("*/*/*") if not path.suffix}), 3)
        self.node.start()
        self.assertEqual([self.download("U1", "G2", 2, message["url"])[0] for message in self.page("U1", "G2")[1:]],
                         [b"half", PNG + b"F1", PNG + b"F2F2"])

    def test_a_hidden_file_keeps_its_name(self) -> None:
        def stage(*first: dict[str, Any], hidden: bool) -> None:
            files = [{"id": "F1", "name": "Roof: 2024.png"}, {"id": "F7", "name": "Plan", "is_external": True, "permalink": "https://x.example/7"}]
            self.export(*first, *(said(11 + n, text="", files=[{"id": file["id"], "mode": "hidden_by_limit"} if hidden else file])
                                  for n, file in enumerate(files)))

        self.new_node()
        stage(said(6), hidden=False)
        self.take(0)
        stage(said(6), hidden=True)
        self.assertEqual(json.loads(base64.b64decode(next(r for r in self.records("message") if r["seq"] == 2 and r["channel_id"] == "G2")["payload"]))["name"], "a.png")
        self.assertIn("0 added, 0 edited, 0 deleted", self.take(0, "--continue"))
        stage(said(6), said(7), hidden=True)  # both move
        self.assertIn("3 added, 0 edited, 2 deleted", self.take(0, "--continue"))
        self.node.start()
        picture, link = self.page("U1", "G2")[2:]
        self.assertEqual((picture["name"], self.download("U1", "G2", 2, picture["url"])[0], link["content"]),
                         ("Roof: 2024.png", PNG + b"F1", "Plan (https://x.example/7)"))

    def test_what_cannot_be_stored_is_told(self) -> None:
        self.export(self.picture(1), self.picture(2), self.picture(3))
        self.new_node({})
        self.assertIn("set files.dir or a bucket", self.take(2))
        self.new_node({"dir": "files", "maxSize": len(PNG) + 4})
        damaged = next(record for record in self.records("file") if record["seq"] == 1)
        (self.bundle / "files" / damaged["sha256"]).write_bytes(PNG + b"xx")
        output = self.rehearse_and_take(1)
        self.assertRegex(output, r"no file of this size and checksum.*\"seq\":1\b")
        self.assertRegex(output, r"larger than files.maxSize.*\"seq\":3\b")
        self.assertEqual(len(file_store.stored(self.node.root / "data/files")), 2)  # the second, and its type

    def test_files_go_to_the_bucket_also_after_a_failure(self) -> None:
        handler: Any = type("Handler", (Bucket,), {"objects": {}, "denies": True})
        bucket = http.server.HTTPServer(("127.0.0.1", 0), handler)
        threading.Thread(target=bucket.serve_forever, daemon=True).start()
        self.addCleanup(bucket.server_close)
        self.addCleanup(bucket.shutdown)
        self.new_node({"s3": {**client_api.FILES["s3"], "publicUrl": f"http://127.0.0.1:{bucket.server_port}", "pathStyle": True}})
        self.export(self.picture(1))
        self.assertIn("answers 403 AccessDenied", self.take(2))
        handler.denies = False
        self.take(0)
        self.export(self.picture(1), self.picture(2))
        self.assertIn("files: 1 added", self.rehearse_and_take(0))
        self.node.start()
        links = self.ask("/file/links", "U1", "G2", file_ids=[message["url"] for message in self.page("U1", "G2")])["links"]
        self.assertEqual([handler.objects[urlsplit(link["url"]).path] for link in links],
                         [(PNG + b"F1", "image/png"), (PNG + b"F2F2", "image/png")])


if __name__ == "__main__":
    unittest.main()
