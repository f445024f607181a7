"""What record.py writes besides Case.fill, whose cases leave out some routes and all background work."""
import collections
import json
import re
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from recordings import APNS_TOKEN, PLAIN, STYLED
from releases import ROOT, console, srv, wkproto

# isort: split
import pushed
from file_store import Owner, put
from updates import ROOM, User, b64, edit

FAR_S = 10**9   # about 30 years


def commands_of(entry: bytes) -> Iterator[int]:
    """An entry is a series of u16 operation, varint length and request."""
    at = 0
    while at < len(entry):
        yield int.from_bytes(entry[at:at + 2], "big")
        at, length, shift = at + 2, 0, 0
        while True:
            length, more, at, shift = length | (entry[at] & 127) << shift, entry[at] & 128, at + 1, shift + 7
            if not more:
                break
        at += length


def logged(data: Path, slots: int = 6) -> collections.Counter[str]:
    """How often the slots' log has each command.  lib/wal/README describes the records."""
    names = {int(number): name for name, number in re.findall(r"^IM_COMMAND\((\w+), (\d+)", (ROOT / "lib/im/ops.def").read_text(), re.M)}
    found: collections.Counter[str] = collections.Counter()
    for path in data.glob("log/*.seg"):
        log, at = path.read_bytes(), 4096
        while log[at:at + 4] == b"WKR1":
            length, group, kind, has_hard_state, count, runs = struct.unpack_from("<4xIIBB26xII", log, at)
            words = at + 64 + 24 * (has_hard_state & 1) + 12 * runs
            entry = words + 4 * count
            for word in struct.unpack_from(f"<{count}I", log, words) if kind == 1 and group < slots else ():
                size = word & 0xffffff
                found.update(names[op] for op in commands_of(log[entry:entry + size]) if word == size and op in names)
                entry += size
            at += -(-length // 8) * 8
    return found


def text(words: str, **more: Any) -> str:
    return json.dumps({"type": 1, "content": words, **more})


class Writes:
    """One round of writes to a node.  `name` keeps its users and groups apart from those of another round."""

    def __init__(self, node: srv.Server, name: str) -> None:
        self.node, self.name = node, name
        self.ann, self.ben = User(node, "ann"), User(node, "ben")

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.node.post(path, body)
        assert status == 200, (path, answer)
        return answer

    def manage(self, path: str, body: Any = None) -> Any:
        port = self.node.ports["manager"]
        status, answer = console.call(port, "/manager/v1/" + path, body, console.login(port, "root", "root-pw"))
        assert status < 300, (path, answer)
        return answer

    def group(self, suffix: str, *members: str) -> User:
        user = User(self.node, members[0], channel_id=f"{self.name}-{suffix}", channel_type=2)
        user.ok("/channel", subscribers=members)
        return user

    def all(self) -> None:
        for part in (self.messages, self.connection, self.updates, self.erasure, self.devices, self.people, self.mention, self.room,
                     self.threads, self.binding):
            part()

    def every_slot(self) -> None:
        for number in range(18):
            self.group(f"group{number}", "ann", f"user{number}").send(text("hello"), client_msg_no="hello", wait=1)

    def messages(self) -> None:
        self.ann.ok("/channel", subscribers=["ann", "ben"])
        self.ann.send(text(f"word {self.name} 消息", mention={"uids": ["ben"]}), header={"red_dot": 1}, wait=1)
        writer = self.group("long", "ann")
        for number in range(140):   # enough for a checkpoint
            writer.send(str(number), client_msg_no=f"n{number}")
        writer.send("it lasts", expire=FAR_S, topic="topic", wait=1)
        for end in "deleted", "purged", "kept":
            stream = self.group(end, "ann")
            stream.send("{}", client_msg_no="m", is_stream=1, wait=1)
            for number, (kind, payload) in enumerate((("delta", {"kind": "text", "delta": "streamed"}), ("close", {"end_reason": 1}))):
                stream.ok("/message/event", client_msg_no="m", event_id=f"e{number}", event_type="stream." + kind, payload=payload)
            if end == "deleted":
                stream.ok("/message/delete", message_seqs=[1])
            elif end == "purged":
                stream.ok("/channel/delete", purge=1)

    def expiry(self, data: Path) -> None:
        """Returns when the retention has removed a message."""
        before = logged(data)["OVER"]
        self.group("expiring", "ann").send("it ends", expire=1, wait=1)
        srv.wait_for(lambda: logged(data)["OVER"] > before, 120, "the expiry")

    def connection(self) -> None:
        uid = f"{self.name}-online"
        self.ok("/user/token", uid=uid, token="t")
        client = wkproto.login(self.node.tcp, uid, token="t")
        assert client.say("ann", 1, text("hello"))["reasonCode"] == 1
        client.close()

    def updates(self) -> None:
        self.ok("/user/token", uid=f"{self.name}-expiring", token="t", expire=FAR_S)
        message = self.ann.send(text("first draft"), wait=1)
        self.ann.ok("/message/update", **edit(message, text(f"word edited {self.name}")))
        for user, emoji in (self.ben, STYLED), (self.ben, PLAIN), (self.ann, PLAIN):
            user.ok("/message/reaction", message_id=message, emoji=emoji, on=True)

    def erasure(self) -> None:
        uid = f"{self.name}-erased"
        user = self.group("erasure", uid, "ann")
        self.ok("/user/token", uid=uid, token="t")
        user.send("erased text", client_msg_no="own", wait=1)
        User(self.node, uid, channel_id="ann", channel_type=1).send("erased too", wait=1)
        user.ok("/message/reaction", message_id=User(self.node, "ann", **user.channel).send("it stays", wait=1), emoji="+1", on=True)
        user.ok("/channel/read", message_seq="2")
        self.ok("/profile/set", login_uid=uid, name="Erased")
        self.manage("user/erase", {"uid": uid})
        srv.wait_for(lambda: self.manage(f"user/erase?uid={uid}")["state"] == "done", 120, "the erasure")
        self.manage("user/ban", {"uid": f"{self.name}-banned", "banned": True})

    def devices(self) -> None:
        pushed.register(self.node, f"{self.name}-phone", provider="apns", token=self.name.encode().ljust(32, b"\xab").hex().upper())
        for key in "kept", "deleted":
            self.ok("/store/put", partition=self.name, key=key, value=b64("value"))
        self.ok("/store/delete", partition=self.name, key="deleted")

    def token_spellings(self) -> None:
        token = APNS_TOKEN.hex()
        for uid, spelling in ("upper", token.upper()), ("spaced", f"<{APNS_TOKEN.hex(' ', 4)}>"), ("mixed", token.replace("a", "A")):
            pushed.register(self.node, uid, "old", provider="apns", token=spelling)

    def people(self) -> None:
        uid = f"{self.name}-owner"
        self.ok("/profile/set", login_uid=uid, name="Owner", extra="extra")
        self.ok("/user/block", login_uid=uid, uids=["pest", "forgiven"])
        self.ok("/user/unblock", login_uid=uid, uids=["forgiven"])
        self.ok("/user/privacy", login_uid=uid, who_may_write="known")
        groups = [self.ok("/group/create", login_uid=uid, name="Club", uids=["ann", "ben"])["channel_id"] for _ in range(2)]
        owner, ann, ben = (User(self.node, one, channel_id=groups[0], channel_type=2) for one in (uid, "ann", "ben"))
        owner.ok("/group/add", uids=["cleo", "dora"])
        owner.ok("/group/remove", uids=["dora"])
        owner.ok("/group/member", member="ann", role="admin")
        owner.ok("/group/member", member="cleo", mute_until=-1)
        for words in "an insult", "a joke":
            owner.ok("/message/report", message_id=ann.send(words, wait=1))
        self.manage("reports/dismiss", {"ids": [self.manage("reports?limit=100")["items"][0]["id"]]})
        owner.ok("/group/settings", who_sends="admins")
        self.ok("/group/settings", channel_id=groups[0], channel_type=2, url=f"https://example.com/{self.name}")
        ben.ok("/group/leave")
        self.ok("/group/disband", login_uid=uid, channel_id=groups[1], channel_type=2)

    def mention(self) -> None:
        """The group of each round is in a slot that has had no mention yet."""
        self.group("mention", "ann", "mia").send(text("look", mention={"uids": ["mia"]}), header={"red_dot": 1}, wait=1)

    def room(self) -> None:
        room = {"channel_id": f"{self.name}-show", "channel_type": 9}
        self.ok("/channel", **room, open=1, slow_mode=5)
        self.ok("/group/member", **room, member="troll", mute_until=2**31 - 1)
        User(self.node, "ann", **room).send(text("on air"), wait=1)

    def threads(self) -> None:
        user = self.group("threads", "ann", "ben")
        for more in {}, {"topic": "re:1"}:
            user.send(text("a thread"), wait=1, **more)

    def binding(self) -> None:
        """The bound user is no subscriber.  The group also gets a limit, which is awake on a node with retention."""
        group = self.group("commands", "ann").channel
        self.ok("/message/cmd/bind", uid=f"{self.name}-bound", **group)
        self.ok("/channel/retention", max_messages=1000, **group)

    def store(self, content: str) -> str:
        target = Owner(self.node, "ann").ok("/file/upload", **ROOM, size=len(content), content_type="text/plain", for_message=True)
        assert put(target, content.encode()).status == 200
        return str(target["file_id"])

    def listed_files(self) -> dict[str, str]:
        """The contents of two files that messages carry only by their file_ids, of which an edit has set one."""
        kept = {self.store(content): content for content in (f"listed in {self.name}", f"edited in {self.name}")}
        listed, edited = kept
        self.ann.send("encrypted", file_ids=[listed], wait=1)
        self.ann.ok("/message/update", **edit(self.ann.send("encrypted", wait=1), "encrypted again"), file_ids=[edited])
        return kept

    def files(self, data: Path) -> dict[str, str]:
        """The content of the file that stays, by its id.  The message of a second one is recalled."""
        kept, before = {}, logged(data)["FILE_STEPS"]
        for content in f"kept in {self.name}", f"recalled in {self.name}":
            file_id = self.store(content)
            message = self.ann.send(json.dumps({"type": 8, "url": file_id, "name": "notes"}), wait=1)
            if content.startswith("kept"):
                kept[file_id] = content
            else:
                self.ann.ok("/message/revoke", message_id=message)
        # The leader notes the time of a file's end a moment later.
        srv.wait_for(lambda: logged(data)["FILE_STEPS"] > before, 120, "the end of the file")
        return kept
