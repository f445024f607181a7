"""The table of what clients may send: each channel type, header, payload type and transport, for each kind of sender."""
import base64
import itertools
import json
import pathlib
import re
import subprocess
import tempfile
import threading

import client_api
import server as srv
import test_websocket
import wkproto
from pushed import Pushed, register
from updates import edit

NO_PERSIST, RED_DOT, SYNC_ONCE = 1, 2, 4
SENT, NO_MEMBER, DENIED, NOT_ALLOWED, NOT_LISTED, BAD_ID, BAD_TYPE = 1, 3, 4, 11, 13, 16, 23
VICTIM, SENDERS = "ben", ["stranger", "blocked", "denied", "friend"]
TYPES = list(range(1, 13))
CHANNELS = [({1: VICTIM, 3: VICTIM + "|shop", 10: VICTIM, 11: VICTIM}.get(kind, "room"), kind) for kind in [0, *TYPES, 255]]
SMUGGLED = [("ben@friend", 1), ("ben____cmd", 1), ("room____cmd", 2)]
HEADERS = [0, RED_DOT, RED_DOT | NO_PERSIST, RED_DOT | SYNC_ONCE, NO_PERSIST | SYNC_ONCE]
TEXT, TYPING = '{"type":1}', '{"type":99,"cmd":"typing"}'
PAYLOADS = [TEXT, TYPING, '{"type":99}', '{"type":1000}', '{"type":2000}']


def from_init():
    """What `wkim-server init` writes, without its folder, its addresses and its limits on a sender's rate."""
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([srv.PROGRAM, "init", "--set", "rootDir=.", "--set", "storage.requireDataDir=false"], cwd=folder, check=True, capture_output=True)
        lines = (pathlib.Path(folder) / "wk.yaml").read_text().splitlines()
        shown = subprocess.run([srv.PROGRAM, "check-config", "-v", "-c", "wk.yaml"], cwd=folder, check=True,
                               capture_output=True, text=True).stdout
    options, section = {"disableEncryption": False, "limits": {"sendPerSecond": 0, "sendPerSecondPerUser": 0}}, {}
    for line in lines:
        key, _, value = line.strip().partition(":")
        if not value:
            section = options.setdefault(key, {}) if key[0] != "#" else section
        elif key[0] != "#" and not key.lower().endswith("addr") and key not in ("managerToken", "rootDir"):
            (section if line[0] == " " else options)[key] = "release" if key == "mode" else json.loads(value)
    # The rules for clients are built in. They are spelled out, so that tests can read and scale them.
    options["clients"] = {key: [int(item) for item in value.split()] if key == "channelTypes" else json.loads(value)
                          for key, value in re.findall(r"^clients\.(\w+): (.*?) *#", shown, re.MULTILINE)}
    return options


class WebSocketClient(wkproto.Client):
    def __init__(self, *args, **more):
        self.upgraded = threading.Event()
        super().__init__(*args, **more)

    def raw(self, data):
        assert self.upgraded.wait(60)
        super().raw(test_websocket.frame(test_websocket.BINARY, data))

    def read(self):
        self.sock.sendall(test_websocket.UPGRADE)
        split = wkproto.Splitter(self.version)
        with self.sock.makefile("rb") as stream:
            while stream.readline().strip():
                pass
            self.upgraded.set()
            while head := stream.read(2):
                size = int.from_bytes(stream.read({126: 2, 127: 8}[head[1]]), "big") if head[1] > 125 else head[1]
                data = stream.read(size)
                for one in split.feed(data) if head[0] & 15 == test_websocket.BINARY else ():
                    self.take(one)


def connect(test, server, user, websocket=False):
    kind, address = (WebSocketClient, ("127.0.0.1", server.ports["ws"])) if websocket else (wkproto.Client, server.tcp)
    client = kind(address, user.uid, flag=user.flag, token=user.token, device=kind.__name__, encrypt=True)
    test.addCleanup(client.close)
    test.assertEqual(client.wait("CONNACK")["reasonCode"], 1)
    return client


def send_binary(client, rows):
    sent = [client.send(*channel, payload, number, flags) for number, channel, flags, payload in rows]
    return [client.wait("SENDACK", 60, clientSeq=seq)["reasonCode"] for seq in sent]


def send_json(test, server, user, rows):
    client = wkproto.JsonClient(server.tcp, user.uid, token=user.token, deviceFlag=user.flag, deviceId="json")
    test.addCleanup(client.close)
    for number, (name, kind), flags, payload in rows:
        header = {"noPersist": bool(flags & NO_PERSIST), "redDot": bool(flags & RED_DOT), "syncOnce": bool(flags & SYNC_ONCE)}
        answer = client.call("send", channelId=name, channelType=kind, clientMsgNo=number, header=header,
                             payload=base64.b64encode(payload.encode()).decode())
        yield answer["result"]["reasonCode"] if "result" in answer else answer["error"]["code"]


TRANSPORTS = {"tcp": lambda test, server, user, rows: send_binary(connect(test, server, user), rows),
              "ws": lambda test, server, user, rows: send_binary(connect(test, server, user, websocket=True), rows),
              "json": send_json}


def reason(offered, sender, channel, flags, payload):
    kind = channel[1]
    if channel in SMUGGLED:
        return BAD_ID
    if kind not in offered:
        return BAD_TYPE
    if (flags & SYNC_ONCE or payload != TEXT) and not (payload == TYPING and flags & NO_PERSIST):
        return NOT_ALLOWED
    if (sender == "blocked" and kind in (1, 3, 10, 11)) or (sender == "denied" and kind not in (1, 11)):
        return DENIED
    return SENT if sender == "friend" or kind in (1, 11) else NOT_LISTED if kind == 6 else NO_MEMBER


def named(channel):
    return {"channel_id": channel[0], "channel_type": channel[1]}


def ok(server, path, **body):
    status, answer = server.post(path, body)
    assert status == 200, (path, body, answer)
    return answer


def make_channels(server):
    """The blocked person is an agent of the victim's support chats, and no member elsewhere."""
    ok(server, "/channel/blacklist_add", **named((VICTIM, 1)), uids=["blocked"])
    for channel in CHANNELS:
        if channel[1] in TYPES and channel[1] not in (1, 11):
            ok(server, "/channel", **named(channel), subscribers=["friend", "denied", "blocked" if channel[1] in (3, 10) else VICTIM])
            ok(server, "/channel/blacklist_add", **named(channel), uids=["denied"])
    ok(server, "/channel/whitelist_add", **named(("room", 6)), uids=["friend", "denied"])


def check_sends(test, server, offered, users, notified, transports):
    """Returns the number of rows."""
    victim, accepted, count = connect(test, server, users[VICTIM]), {}, 0
    for sender, transport in itertools.product(SENDERS, transports):
        rows = [(f"{sender[0]}{transport[0]}{i}", *row)
                for i, row in enumerate(itertools.product(CHANNELS + SMUGGLED, HEADERS, PAYLOADS))]
        reasons = list(TRANSPORTS[transport](test, server, users[sender], rows))
        wrong = [(row, got) for row, got in zip(rows, reasons, strict=True) if got != reason(offered, sender, *row[1:])]
        test.assertEqual(wrong[:10], [], (sender, transport))
        accepted |= {row[0]: (sender, row[1][1], row[2]) for row, got in zip(rows, reasons, strict=True) if got == SENT}
        count += len(rows)
    test.assertEqual({(sender, kind) for sender, kind, _ in accepted.values()},
                     {("friend", kind) for kind in offered} | set(itertools.product(("stranger", "denied"), {1, 11} & offered)))
    stored = {number: row for number, row in accepted.items() if not row[2] & NO_PERSIST}
    listed = [(sender, kind) for sender, kind, _ in stored.values() if kind not in (9, 11)]
    test.assertEqual({victim.wait("RECV", 60)["clientMsgNo"] for _ in accepted}, set(accepted))

    def told(field):
        return {event["client_msg_no"] for event in notified.accepted
                if VICTIM in [who["uid"] if field == "devices" else who for who in event.get(field, ())]}

    def check():
        test.assertEqual(told("to_uids"), {number for number, row in accepted.items() if row[1] != 11})
        test.assertEqual(told("devices"), {n for n, (_, kind, flags) in stored.items() if flags & RED_DOT and kind not in (9, 11)})
        conversations = users[VICTIM].ok("/conversation/list")["conversations"]
        test.assertEqual({(c["last_message"]["from_uid"], c["channel_type"]) for c in conversations if c.get("last_message")},
                         set(listed))
        test.assertEqual(users[VICTIM].ok("/conversations/unread")["total"],
                         sum(kind not in (9, 11) for _, kind, flags in stored.values() if flags & RED_DOT))
    srv.eventually(check, 60)
    test.assertTrue(victim.ping())
    test.assertIsNone(victim.wait("RECV", 0))
    return count


def check_requests(test, server, offered, users):
    """Uploads, and edits of a message that the back-end has sent in the user's name."""
    for sender, channel in itertools.product(SENDERS, [c for c in CHANNELS if c[1] in TYPES]):
        user, where = users[sender], (sender, channel)
        allowed = reason(offered, sender, channel, 0, TEXT) == SENT
        status, _ = user.call("/file/upload", {**named(channel), "size": 1, "content_type": "image/png"})
        test.assertEqual(status, 200 if allowed else 403, where)
        sent = server.post("/message/send", {**named(channel), "from_uid": sender, "payload": "e30="})
        test.assertEqual(sent[0], 200, where)
        for payload in reversed(PAYLOADS):
            status, answer = user.call("/message/update", {**named(channel), **edit(str(sent[1]["data"]["message_id"]), payload)})
            expected = ((403, "content_not_allowed") if payload != TEXT and channel[1] in offered
                        else (200, None) if allowed else (403, "channel_not_accessible"))
            test.assertEqual((status, answer.get("code")), expected, (*where, payload))


def check_table(test, options, transports, **more):
    notified = Pushed(test)
    options = srv.merged(srv.merged(from_init(), options), {
        "clientApi": {"selfService": False},  # it limits the rate of typing signals: see test_talk.py
        "search": {"on": False}, "push": {"httpAddr": notified.url},
        "webhook": {"httpAddr": notified.url, "focusEvents": ["msg.offline"]}})
    server = client_api.serve(test, options, **more)
    server.settle()  # an unstored message may be lost while its leader moves
    users = {uid: client_api.Caller(server, uid) for uid in [VICTIM, *SENDERS]}
    client_api.Caller(server, VICTIM, flag=0, device_level=1)   # a phone that is away, so that msg.offline names the victim
    register(server, VICTIM)
    make_channels(server)
    offered = set(options["clients"]["channelTypes"])
    test.assertEqual(check_sends(test, server, offered, users, notified, transports), 1700 * len(transports))
    check_requests(test, server, offered, users)
