"""Nobody sees what they should not: groups and uids are deleted and used again, and users are banned and signed out.  See README."""
import base64
import contextlib
import dataclasses
import http.client
import itertools
import json
import os
import random
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any

from world import TOKEN, Cluster, NotNow, srv, words_in

# isort: split
import client_api
import wkproto
from access import SEARCH
from pushed import Pushed
from signed import new_jwt

LONG = bool(os.environ.get("LONG"))
ROUNDS = int(os.environ.get("ROUNDS", "16" if LONG else "2"))
SEED = int(os.environ.get("SEED") or (time.time() if LONG else 1))
WITHOUT = os.environ.get("WITHOUT", "").split()
USERS, GROUPS, FLAGS = ["ann", "ben", "cat", "dan", "eve"], ["red", "blue"], (0, 1, 2)
DEVICES_MAX = 3     # of a uid, that keep trying; signed-out ones count too
REGISTRATIONS_MAX = 10
OPTIONS = {"managerToken": TOKEN, "tokenAuthOn": True, "search": {"on": True}, "cluster": {"slotCount": 4},
           "clientApi": {"requestsPerSecond": 0}}
UNREACHABLE = OSError, http.client.HTTPException
Request = tuple[str, dict[str, Any]]


# ---- the model

@dataclasses.dataclass
class Message:
    word: str
    author: str
    is_command: bool
    readers: set[str]   # of a direct chat; an erasure takes a uid out


@dataclasses.dataclass
class Group:
    """What an id stands for.  Creating it again replaces the object."""

    members: set[str] = dataclasses.field(default_factory=set)
    denied: set[str] = dataclasses.field(default_factory=set)
    messages: list[Message] = dataclasses.field(default_factory=list)
    deleted: bool = False

    def admits(self, uid: str) -> bool:
        return uid in self.members and uid not in self.denied and not self.deleted


@dataclasses.dataclass
class Device:
    """It keeps its token and its connection after it has lost access, and goes on using both."""

    uid: str
    flag: int
    name: str       # its device id and its push token
    token: str
    is_jwt: bool    # which has no claim for the flag
    is_own: bool    # The token names the device.
    signed_in: bool = True
    token_holds: bool = True
    client: wkproto.Client | None = None
    may_be_kicked: bool = False     # on its present connection
    may_get: set[str] = dataclasses.field(default_factory=set)      # the words that its present connection may bring
    may_be_told: set[str] = dataclasses.field(default_factory=set)  # the same for notifications, which need no token


class Model:
    def __init__(self) -> None:
        self.groups = {name: Group(deleted=True) for name in GROUPS}
        self.direct: list[Message] = []
        self.banned: set[str] = set()
        self.devices: list[Device] = []

    def readable(self, uid: str) -> list[Message]:
        return [*(m for group in self.groups.values() if group.admits(uid) for m in group.messages),
                *(m for m in self.direct if uid in m.readers)]

    def words(self, uid: str) -> set[str]:
        return {m.word for m in self.readable(uid)}

    def may_call(self, device: Device) -> bool:
        return device.token_holds and device.uid not in self.banned

    def note_rights(self) -> None:
        """A connection may get what its user could read while it was open, because a delivery can be under way."""
        for device in self.devices:
            if device.signed_in and device.uid not in self.banned:
                device.may_be_told |= self.words(device.uid)
            if self.may_call(device):
                device.may_get |= self.words(device.uid)
            device.may_be_kicked |= not device.signed_in or device.uid in self.banned

    def note_connection(self, device: Device) -> None:
        """A new connection inherits nothing from the last one."""
        device.may_get = self.words(device.uid) if self.may_call(device) else set()
        device.may_be_kicked = False

    def sign_out(self, uid: str, flag: int | None) -> None:
        for device in (d for d in self.devices if d.uid == uid):
            device.signed_in &= flag not in (None, device.flag)
            device.token_holds &= device.signed_in and not device.is_jwt

    def erase(self, uid: str) -> None:
        """A ban and the entries of deny lists outlast it."""
        self.sign_out(uid, None)
        for group in self.groups.values():
            group.members.discard(uid)
            group.messages = [m for m in group.messages if m.author != uid]
        self.direct = [m for m in self.direct if m.author != uid]
        for message in self.direct:
            message.readers.discard(uid)


# ---- requests

def group_of(name: str) -> dict[str, Any]:
    return {"channel_id": name, "channel_type": 2}


def person(uid: str) -> dict[str, Any]:
    return {"channel_id": uid, "channel_type": 1}


def channels_of(uid: str) -> list[dict[str, Any]]:
    return [*map(group_of, GROUPS), *(person(other) for other in USERS if other != uid)]


def reads(uid: str) -> list[Request]:
    """Only what a route requires, and limits that leave nothing out.  None asks for a check."""
    channels = channels_of(uid)
    return [*(("/channel/messagesync", {**channel, "limit": 1000}) for channel in channels),
            *(("/messages", {**group_of(name), "message_seqs": list(range(1, 100))}) for name in GROUPS),
            ("/channel/messagesyncbatch", {"items": [{**channel, "limit": 100} for channel in channels]}),
            ("/conversation/sync", {"msg_count": 100}), ("/conversation/list", {}),
            ("/conversation/syncByChannels", {"channels": channels, "msg_count": 100}),
            ("/message/sync", {"limit": 100}), (SEARCH, {"payload": {"content": "all"}, "limit": 100})]


class LockedOut(unittest.TestCase):
    def setUp(self) -> None:
        self.random, self.model, self.counter = random.Random(SEED), Model(), itertools.count(1)
        self.routing = random.Random(SEED)      # How often it is asked depends on timing.
        self.log: list[str] = []
        self.tokens: dict[tuple[str, int], str] = {}
        self.last_seq: dict[tuple[str, bool], int] = {}
        self.outlets: set[str] = set()          # those that have shown something
        self.signed_out: set[tuple[bool, bool]] = set()     # is_jwt and is_own of the devices that were signed out alone
        self.pushed, self.pushes_checked = Pushed(self), 0
        self.cluster = Cluster({**OPTIONS, "push": {"httpAddr": self.pushed.url}}, token=TOKEN)
        self.addCleanup(self.cluster.close)
        for node in self.cluster.nodes:
            client_api.open_port(node)
        self.cluster.start().settle()

    def node(self) -> srv.Server:
        node: srv.Server = self.routing.choice(self.cluster.up)
        return node

    def pick(self, choices: Any) -> Any:
        if not (choices := sorted(choices)):
            raise NotNow
        return self.random.choice(choices)

    def call(self, path: str, body: dict[str, Any] | list[str] | None) -> tuple[int, Any]:
        """Repeats a request whose outcome is unknown, as a back-end must."""
        def answered() -> tuple[int, Any]:
            try:
                status, answer = self.node().call("GET" if body is None else "POST", path, body, timeout=60,
                                                  port="manager" if path.startswith("/manager/") else "http")
            except UNREACHABLE as error:
                raise AssertionError(path) from error
            assert status < 500, (path, body, status, answer)
            return status, answer
        result: tuple[int, Any] = srv.eventually(answered, 60)
        return result

    def change(self, path: str, *refusals: int, **body: Any) -> Any:
        self.log.append(f"  {path} {({**body, 'payload': words_in(body)} if 'payload' in body else body)}")
        status, answer = self.call(path, body)
        self.assertTrue(status < 300 or status in refusals, (path, body, status, answer))
        return answer

    # ---- changes: each returns the users whom it concerns

    def pick_group(self, deleted: bool | None = None) -> tuple[str, Group]:
        name = self.pick(name for name, group in self.model.groups.items() if deleted in (None, group.deleted))
        return name, self.model.groups[name]

    def create_group(self) -> set[str]:
        name, old = self.pick_group(deleted=True)
        members = self.random.sample(USERS, 3)
        body = {**group_of(name), "subscribers": members}
        if self.random.random() < 0.3:
            srv.eventually(lambda: self.assertEqual(self.change("/channel/batch", channels=[body])["data"]["failed"], []), 60)
        else:
            self.change("/channel", **body)
        self.model.groups[name] = Group(set(members))
        return {*old.members, *members}

    def delete_group(self) -> set[str]:
        name, group = self.pick_group(deleted=False)
        members, how = group.members, self.random.choice(["keep", "keep", "disband", "purge"])
        if how == "disband":
            self.change("/group/disband", 403, **group_of(name))      # A repeat is refused.
        else:
            self.change("/channel/delete", **group_of(name), **({"purge": 1} if how == "purge" else {}))
        group.deleted = True
        if how != "keep":
            group.members, group.denied = set(), set()
        if how == "purge":
            group.messages = []
        return members

    def replace_group(self) -> set[str]:
        return self.delete_group() | self.create_group()

    def undelete_group(self) -> set[str]:
        name, group = self.pick_group(deleted=True)
        self.change(self.random.choice(["/channel", "/channel/info"]), **group_of(name), disband=0)
        group.deleted = False
        return group.members

    def join_or_leave(self) -> set[str]:
        (name, group), uid = self.pick_group(), self.pick(USERS)
        self.change("/channel/subscriber_" + ("remove" if uid in group.members else "add"), **group_of(name), subscribers=[uid])
        group.members = group.members ^ {uid}
        return {uid}

    def deny_or_admit(self) -> set[str]:
        name, group = self.pick_group(deleted=False)
        uid = self.pick(group.denied or group.members)
        self.change("/channel/blacklist_" + ("remove" if uid in group.denied else "add"), **group_of(name), uids=[uid])
        group.denied ^= {uid}
        return {uid}

    def ban_or_unban(self) -> set[str]:
        uid = self.pick(self.model.banned or {d.uid for d in self.model.devices if d.signed_in})
        self.change("/channel/info", **person(uid), ban=int(uid not in self.model.banned))
        self.model.banned ^= {uid}
        return {uid}

    def sign_in(self, uid: str = "") -> set[str]:
        """Mostly as a kind of device that the user has already."""
        uid, is_jwt, is_own = uid or self.pick({*USERS} - self.model.banned), self.random.random() < 0.5, self.random.random() < 0.6
        flag = self.random.choice([*FLAGS, *[d.flag for d in self.model.devices if d.uid == uid and d.signed_in] * 4])
        name, token = f"{uid}-{next(self.counter)}", ""
        if not is_jwt and is_own:
            self.change("/user/token", uid=uid, token=(token := f"token of {name}"), device_flag=flag, device_id=name)
        elif not is_jwt and (uid, flag) not in self.tokens:
            self.tokens[uid, flag] = f"token{next(self.counter)}"
            self.change("/user/token", uid=uid, token=self.tokens[uid, flag], device_flag=flag)
        device = Device(uid, flag, name, token if is_jwt or is_own else self.tokens[uid, flag], is_jwt, is_own)
        self.log.append(f"  {device.name} signs in with flag {flag}" + " and a JWT" * is_jwt + " of its own" * is_own)
        self.model.devices.append(device)
        self.model.note_rights()

        def accepted() -> None:
            """A JWT from the millisecond of a sign-out is revoked too."""
            device.token = new_jwt(sub=uid, **({"device_id": name} if is_own else {})) if is_jwt else device.token
            self.assertEqual(self.ask(device, flag, "/conversation/list", {})[0], 200)
        srv.eventually(accepted, 60)
        self.change("/push/register", uid=uid, device_id=device.name, device_flag=flag, provider="fcm", token=device.name)
        return {uid}

    def sign_out(self) -> set[str]:
        uid, flag = self.pick({(d.uid, d.flag) for d in self.model.devices if d.signed_in})
        named = self.random.choice([flag, flag, None])
        self.change("/user/device_quit", uid=uid, **({} if named is None else {"device_flag": named}))
        self.model.sign_out(uid, named)
        self.tokens = {key: token for key, token in self.tokens.items() if key[0] != uid or named not in (None, key[1])}
        return {uid}

    def pick_device(self, fits: Callable[[Device], bool]) -> Device:
        """One that has another of its kind beside it, if there is any."""
        present = [d for d in self.model.devices if d.signed_in]
        paired = {d.name for d in present if fits(d) and any(o is not d and (o.uid, o.flag) == (d.uid, d.flag) for o in present)}
        name = self.pick(paired or {d.name for d in present if fits(d)})
        return next(d for d in present if d.name == name)

    def await_end(self, device: Device) -> None:
        self.assertTrue(not device.client or device.client.closed.wait(60), f"the connection of {device.name} stays open")

    def sign_out_device(self) -> set[str]:
        device = self.pick_device(lambda _: True)
        if self.model.may_call(device) and device.flag != 2:
            self.try_connecting(device, device.flag)
        self.change("/user/device_quit", uid=device.uid, device_id=device.name, reason="lost",
                    **self.random.choice([{"device_flag": device.flag}, {}]))
        device.signed_in = device.token_holds = False
        self.model.note_rights()
        self.talk({device.uid})
        self.check_device(device, connects=False)
        self.await_end(device)
        self.check_device(device, connects=True)
        self.signed_out |= {(device.is_jwt, device.is_own)}
        return {device.uid}

    def end_session(self) -> set[str]:
        device = self.pick_device(lambda d: self.model.may_call(d) and d.flag != 2)
        self.try_connecting(device, device.flag)
        sessions = [row["session_id"] for row in self.call("/user/onlinestatus", [device.uid])[1] if row["device_id"] == device.name]
        if len(sessions) != 1:      # A killed node's connection counts for a while.
            raise NotNow
        device.may_be_kicked = True
        self.change("/user/device_quit", uid=device.uid, session_id=sessions[0])
        self.await_end(device)
        return {device.uid}

    def erase(self) -> set[str]:
        """Somebody else gets the uid."""
        uid, path = self.pick({*USERS} - self.model.banned), "/manager/v1/user/erase"
        self.change(path, uid=uid)
        srv.wait_for(lambda: self.call(f"{path}?uid={uid}", None)[1]["state"] == "done", 120, "the erasure")
        self.model.erase(uid)
        self.tokens = {key: token for key, token in self.tokens.items() if key[0] != uid}
        return self.sign_in(uid)

    def send(self, author: str, channel: dict[str, Any], messages: list[Message], readers: set[str]) -> None:
        message = Message(f"word{next(self.counter)}x", author, self.random.random() < 0.15, readers)
        messages.append(message)
        self.model.note_rights()
        payload = base64.b64encode(json.dumps({"type": 1, "content": f"all {message.word}"}).encode()).decode()
        seq = self.change("/message/send", **channel, from_uid=author, payload=payload, client_msg_no=f"no{next(self.counter)}",
                          header={"red_dot": 1, "sync_once": int(message.is_command)}, wait=1)["data"]["message_seq"]
        key = "@".join(sorted(readers)) or channel["channel_id"], message.is_command
        self.assertGreater(seq, self.last_seq.get(key, 0), f"a sequence number of {key} repeats")
        self.last_seq[key] = seq

    def talk(self, concerned: set[str]) -> None:
        """A new message in every group, and one for a user whom the change concerns."""
        authors = {*USERS} - self.model.banned
        for name, group in self.model.groups.items():
            with contextlib.suppress(NotNow):
                self.send(self.pick(filter(group.admits, authors)), group_of(name), group.messages, set())
        uid = self.pick(concerned or USERS)
        author = self.pick(authors - {uid})
        self.send(author, person(uid), self.model.direct, {author, uid})

    # ---- checks

    def see(self, outlet: str, who: str, found: set[str], allowed: set[str]) -> None:
        self.assertFalse(found - allowed, f"{who} got {sorted(found - allowed)} through {outlet}")
        self.outlets |= {outlet} if found else set()

    def ask(self, device: Device, flag: int, path: str, body: dict[str, Any]) -> tuple[int, Any]:
        try:
            named = {} if device.is_own else {"X-WK-Device-Id": device.name}
            status, answer = client_api.Caller(self.node(), device.uid, device.token, flag).call(path, body, headers=named)
        except UNREACHABLE:
            return 503, None
        return status, answer

    def try_connecting(self, device: Device, flag: int) -> None:
        if device.client and not device.client.closed.is_set():
            return
        self.check_connection(device)
        self.model.note_connection(device)
        with contextlib.suppress(OSError):
            named = f"not {device.name}" if device.is_jwt and device.is_own else device.name     # The claim decides.
            device.client = wkproto.Client(self.node().tcp, device.uid, flag=flag, device=named, token=device.token)
            self.addCleanup(device.client.close)
            answer = device.client.wait("CONNACK")
            if answer and answer["reasonCode"] == 1:
                self.assertTrue(self.model.may_call(device), f"{device.name} has connected with flag {flag}")
            else:
                device.client.close()
                self.assertFalse(answer and answer["reasonCode"] == 2 and self.model.may_call(device), f"{device.name} was refused")

    def check_connection(self, device: Device) -> None:
        while device.client and (frame := device.client.wait("RECV", 0)):
            self.see("its connection", device.name, words_in(frame["payload"].decode()), device.may_get)
        kicked = device.client and device.client.wait("DISCONNECT", 0)
        self.assertTrue(not kicked or device.may_be_kicked, f"{device.name} was kicked: {kicked}")

    def check_deliveries(self) -> None:
        for device in self.model.devices:
            self.check_connection(device)
        devices, events = {d.name: d for d in self.model.devices}, self.pushed.accepted[self.pushes_checked:]
        self.pushes_checked += len(events)
        for event in events:
            for target in event["devices"]:
                self.see("push", target["token"], words_in(event), devices[target["token"]].may_be_told)

    def check_device(self, device: Device, connects: bool) -> None:
        """A revoked token is also tried as another kind of device."""
        flag = device.flag if device.token_holds else self.routing.choice(FLAGS)
        if connects:
            self.try_connecting(device, flag)
        requests = reads(device.uid)
        if not self.model.may_call(device):
            status = self.ask(device, flag, *self.routing.choice(requests))[0]
            self.assertIn(status, (401, 403, 503), f"{device.name} has used the client API with flag {flag}")
            return
        for path, body in self.routing.sample(requests, 4):
            status, answer = self.ask(device, flag, path, body)
            self.assertNotEqual(status, 401, f"{device.name} was refused on the client API")
            self.see(path, device.name, words_in(answer), self.model.words(device.uid))

    def check_lists(self, uid: str) -> None:
        """A sign-out has taken the devices and registrations that it names, and no others."""
        present = [d for d in self.model.devices if d.uid == uid and d.signed_in]
        listed = {d["device_id"] for d in self.call("/device/list", {"uid": uid})[1]["devices"] if d["own_token"]}
        # A JWT's device is noted beside its first request, and a kill may lose that until the next.
        self.assertLessEqual({d.name for d in present if d.is_own and not d.is_jwt}, listed, f"the devices of {uid}")
        self.assertLessEqual(listed, {d.name for d in present if d.is_own}, f"the devices of {uid}")
        registered = {d["device_id"] for d in self.call("/push/devices", {"uid": uid})[1]["devices"]}
        newest = {d.name for d in [d for d in self.model.devices if d.uid == uid][-REGISTRATIONS_MAX:] if d.signed_in}
        self.assertTrue(newest <= registered <= {d.name for d in present}, f"the registrations of {uid} are {registered}")
        for device in filter(self.model.may_call, present):
            self.assertNotEqual(self.ask(device, device.flag, "/conversation/list", {})[0], 401, f"{device.name} was refused")

    def check_user(self, uid: str) -> None:
        """Through the back-end, which names the user.  The history must also be complete."""
        history: set[str] = set()
        for path, body in reads(uid):
            names = "login_uid" if path.startswith(("/channel/", "/messages")) else "uid"
            found = words_in(self.call(path, {**body, names: uid})[1])
            self.see(f"{path} of the back-end", uid, found, self.model.words(uid))
            history |= found if path == "/channel/messagesync" else set()
        if uid not in self.model.banned:
            self.assertEqual(history, {m.word for m in self.model.readable(uid) if not m.is_command}, f"the history of {uid}")
        self.check_lists(uid)
        for device in [d for d in self.model.devices if d.uid == uid][-DEVICES_MAX:]:
            self.check_device(device, connects=device.flag != 2)    # Those with flag 2 sleep, and so are notified.

    # ---- the run

    def step(self, action: Callable[[], set[str]]) -> None:
        self.log.append(action.__name__)
        with contextlib.suppress(NotNow):
            concerned = action()
            self.model.note_rights()
            self.talk(concerned)
            for uid in sorted(concerned):
                self.check_user(uid)
            self.check_deliveries()

    def play_round(self) -> None:
        """A node is killed during one of the changes, and is away for the next few."""
        deck = [self.replace_group, self.replace_group, self.delete_group, self.create_group, self.undelete_group, self.join_or_leave,
                self.deny_or_admit, self.ban_or_unban, self.sign_in, self.sign_in, self.sign_out, self.sign_out_device,
                self.sign_out_device, self.end_session, self.erase] * 2
        deck = [action for action in self.random.sample(deck, len(deck)) if action.__name__ not in WITHOUT]
        victim, at = self.random.choice(self.cluster.nodes), self.random.randrange(len(deck) - 6)
        killer = threading.Timer(self.random.uniform(0, 0.01), victim.kill)
        for number, action in enumerate(deck):
            if number == at:
                self.log.append(f"kill node {self.cluster.nodes.index(victim)}")
                killer.start()
            if number == at + 6:
                killer.join()
                self.log.append("start it again")
                victim.start(120)
            self.step(action)
        for uid in USERS:
            self.check_user(uid)
        self.check_deliveries()

    def test_nobody_sees_what_they_should_not(self) -> None:
        try:
            for uid in USERS * 3:
                self.sign_in(uid)
            for _ in GROUPS:
                self.step(self.create_group)
            for number in range(1, ROUNDS + 1):
                self.log.append(f"---- round {number}")
                self.play_round()
            paths = {path for path, _ in reads(USERS[0])}
            self.assertEqual({"its connection", "push", *paths, *(f"{path} of the back-end" for path in paths)} - self.outlets, set(),
                             "these outlets have never shown anything, so they prove nothing")
            if "sign_out_device" not in WITHOUT:
                self.assertGreater(len(self.signed_out), 1, "too few kinds of tokens were signed out alone")
        except Exception:
            print(f"\nSEED={SEED} ROUNDS={ROUNDS}", *self.log, sep="\n")
            raise


if __name__ == "__main__":
    unittest.main()
