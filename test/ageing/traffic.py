"""The app's traffic, week by week, and a record of the messages that must be there.

It repeats every PERIOD weeks with new names, so the live data of two such weeks is of the same size.
"""

import base64
import collections
import contextlib
import dataclasses
import json
import random
import zlib
from typing import Any

from nodes import DAY, WAIT_S, Nodes, load, srv

import wkproto  # nodes.py has put test/api on the path

PERSON, GROUP = 1, 2
PERIOD = 3  # a group ends in one of three ways
STAY = 3  # weeks until a new user is erased and a new group ends
REGULARS = [f"regular{i}" for i in range(6)]  # they stay, as do their direct chats and load.ROOMS
READERS = [f"reader{i}" for i in range(16)]  # never online
FRIENDS = REGULARS[:2]  # of each new user
ROUNDS = 2  # a regular's messages to each chat in a week
WEEKLY_MESSAGES = ROUNDS * len(REGULARS) * (len(load.ROOMS) + len(READERS))
WORDS = "lunch train photo ticket meeting weekend invoice holiday".split()
Json = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Chat:
    """As one of its members names it."""
    uid: str
    name: str
    kind: int

    @property
    def address(self) -> Json:
        return {"login_uid": self.uid, "enforce": False, **self.named}

    @property
    def named(self) -> Json:
        """For the routes that take no login_uid."""
        return {"channel_id": self.name, "channel_type": self.kind}


@dataclasses.dataclass
class Message:
    sender: str
    last_week: int  # in which it can be read
    checksum: int


def encode(payload: bytes) -> str:
    return base64.b64encode(payload).decode()


class Traffic:
    def __init__(self, nodes: Nodes, kept_weeks: int, weekly_bytes: int) -> None:
        self.nodes, self.call, self.kept_weeks = nodes, nodes.call, kept_weeks
        self.size, self.random = weekly_bytes // WEEKLY_MESSAGES, random.Random(srv.SEED)
        self.week = self.sent = 0
        self.history: dict[Chat, dict[int, Message]] = collections.defaultdict(dict)  # by sequence number
        self.groups: dict[int, Chat] = {}  # by the week of their creation
        self.rooms = [Chat(REGULARS[0], room, GROUP) for room in load.ROOMS]  # one in each slot
        self.clients: dict[str, wkproto.Client] = {}
        for room in load.ROOMS:
            self.call("/channel", {"channel_id": room, "channel_type": GROUP, "subscribers": REGULARS + READERS[:4]})

    def text(self, **more: object) -> bytes:
        return json.dumps({"type": 1, "content": " ".join(self.random.sample(WORDS, 4)), **more}).encode()

    def send(self, sender: str, messages: list[tuple[Chat, bytes]], expire: int = 0) -> Json:
        """Nothing is retried. Returns the last SENDACK."""
        client, pending = self.clients[sender], []
        for chat, payload in messages:
            self.sent += 1
            to = chat.uid if chat.name == sender else chat.name
            pending.append(client.send(to, chat.kind, payload, f"no{self.sent}", wkproto.RED_DOT, expire=expire))
        for number, (chat, payload) in zip(pending, messages, strict=True):
            ack = client.wait("SENDACK", WAIT_S, clientSeq=number)
            assert ack and ack["reasonCode"] == 1, f"a send was refused: {ack}"
            assert ack["messageSeq"] not in self.history[chat], f"{chat} repeats a sequence number: {ack}"
            last_week = self.week if expire else self.week + self.kept_weeks - 1
            self.history[chat][ack["messageSeq"]] = Message(sender, last_week, zlib.crc32(payload))
        return ack

    @contextlib.contextmanager
    def online(self, uid: str) -> Any:
        self.clients[uid] = wkproto.login(self.nodes.server.tcp, uid, token="secret")
        try:
            yield
        finally:
            self.clients.pop(uid).close()

    def run_week(self, week: int) -> None:
        self.week = week
        if week >= STAY:
            self.end_group(week - STAY)
            self.erase_user(f"user{week - STAY}")
        for uid in REGULARS:
            self.session(uid)
        self.new_user(f"user{week}")

    def session(self, uid: str) -> None:
        """These messages fill the disk. Their random bytes cannot be compressed."""
        chats = self.rooms + [Chat(uid, reader, PERSON) for reader in READERS]
        with self.online(uid):
            self.call("/conversation/list", {"uid": uid, "limit": 5})
            self.call("/conversations/unread", {"uid": uid})
            for _ in range(ROUNDS):
                self.nodes.allow_time_to_reclaim()
                self.send(uid, [(chat, self.random.randbytes(self.size)) for chat in chats])

    def new_user(self, uid: str) -> None:
        self.call("/user/token", {"uid": uid, "token": "secret", "device_flag": 0, "device_level": 1})
        self.call("/profile/set", {"uid": uid, "name": uid.title()})
        self.call("/push/register", {"uid": uid, "device_id": "phone", "provider": "fcm", "token": f"token-{uid}"})
        self.call("/user/block", {"login_uid": uid, "uid": uid, "uids": READERS[:1]})
        self.call("/channel/subscriber_add", {**self.rooms[0].named, "subscribers": [uid]})
        created = self.call("/group/create", {"login_uid": FRIENDS[0], "name": f"Week {self.week}", "request_id": uid,
                                              "uids": [*FRIENDS[1:], uid]})
        group = self.groups[self.week] = Chat(FRIENDS[0], created["channel_id"], GROUP)
        direct = [Chat(friend, uid, PERSON) for friend in FRIENDS]
        with self.online(uid), self.online(FRIENDS[0]):
            self.send(uid, [(chat, self.text()) for chat in [self.rooms[0], group, *direct] * 5])
            for chat in self.rooms[0], group, direct[0]:
                self.talk(chat, uid)
        self.call("/plugins/wk.plugin.search/usersearch", {"uid": uid, "text": WORDS[0], "limit": 5})

    def talk(self, chat: Chat, other: str) -> None:
        """A mention, a reaction, a receipt, a draft, a report, an edit, a deletion and expiring messages."""
        ack = self.send(other, [(chat, self.text(mention={"uids": [chat.uid]}))])
        message = {**chat.address, "message_id": str(ack["messageId"])}
        self.call("/message/reaction", {**message, "emoji": "+1", "on": True})
        self.call("/message/report", {**message, "reason": "spam"})
        self.call("/conversations/read", {**chat.address, "uid": chat.uid, "message_seq": ack["messageSeq"]})
        self.call("/conversations/settings", {**chat.address, "uid": chat.uid, "extra": "draft"})

        ack, edited = self.send(chat.uid, [(chat, self.text())]), self.text(edited=True)
        self.call("/message/update", {**chat.address, "message_id": str(ack["messageId"]), "payload": encode(edited),
                                      "request_id": f"r{self.sent}", "expected_version": "0",
                                      "expected_content_epoch": "0"})
        self.history[chat][ack["messageSeq"]].checksum = zlib.crc32(edited)

        ack = self.send(chat.uid, [(chat, self.text())])
        self.call("/message/delete", {**chat.address, "message_seqs": [ack["messageSeq"]]})
        del self.history[chat][ack["messageSeq"]]
        self.send(chat.uid, [(chat, self.text())] * 3, expire=DAY)

    def end_group(self, week: int) -> None:
        group = self.groups.pop(week)
        self.verify(group)
        del self.history[group]
        if week % PERIOD == 0:
            self.call("/group/disband", group.address)
        elif week % PERIOD == 1:
            self.call("/channel/delete", {**group.named, "purge": 1})
        else:
            for uid in *FRIENDS, f"user{week}":
                self.call("/group/leave", {**group.address, "login_uid": uid})

    def erase_user(self, uid: str) -> None:
        self.call("/manager/v1/user/erase", {"uid": uid})
        for chat in self.rooms[0], *(Chat(friend, uid, PERSON) for friend in FRIENDS):
            self.history[chat] = {seq: m for seq, m in self.history[chat].items() if m.sender != uid}

    def wait_for_removals(self) -> None:
        """Until this week's erasure is done, and retention has reached each slot."""
        if self.week >= STAY:
            path = f"/manager/v1/user/erase?uid=user{self.week - STAY}"
            srv.wait_for(lambda: self.call(path)["state"] == "done", WAIT_S, "an erasure")
        for room in self.rooms:
            old = [seq for seq, m in self.history[room].items() if m.last_week < self.week and m.sender == REGULARS[-1]]
            path = f"/channel/retention?channel_id={room.name}&channel_type={GROUP}"
            if old:
                srv.wait_for(lambda path=path, old=old: self.call(path)["first_message_seq"] > max(old), WAIT_S,
                             f"retention in {room.name}")
        for chat, messages in self.history.items():
            self.history[chat] = {seq: m for seq, m in messages.items() if m.last_week >= self.week}

    def verify(self, chat: Chat) -> None:
        """The chat has the acknowledged messages that are within retention, and soon no others."""
        expected = {seq: m.checksum for seq, m in self.history[chat].items() if m.last_week >= self.week}

        def check() -> set[int]:
            found: dict[int, int] = {}
            while True:
                page = self.call("/channel/messagesync", {**chat.address, "pull_mode": 1, "limit": 500,
                                                          "start_message_seq": max(found, default=0) + 1})
                found |= {m["message_seq"]: zlib.crc32(base64.b64decode(m["payload"])) for m in page["messages"]}
                if not page["more"] or not page["messages"]:
                    break
            lost = {seq for seq, _ in expected.items() - found.items()}
            assert lost or found == expected, f"{chat} still has the messages {sorted(found.keys() - expected.keys())}"
            return lost

        lost = srv.eventually(check, WAIT_S)
        assert not lost, f"{chat} has lost or changed the messages {sorted(lost)}"
