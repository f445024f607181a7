"""A send with `enforce` gets the verdict of a client's SEND.  These tests need several slots, so they also run on a cluster."""
import base64
import contextlib
import json

import client_rules as rules
import wkproto
from client_rules import BAD_ID, DENIED, NO_MEMBER, NOT_ALLOWED, NOT_LISTED, SENT, TEXT, named, ok
from receiver import Endpoint
from updates import b64

BAN, SEND_BAN = 19, 25
BEN = ("ben", 1)


def send(server, uid, channel, payload=TEXT, flags=0, path="/message/send"):
    """Returns the reason."""
    status, answer = server.post(path, {**named(channel), "from_uid": uid, "payload": b64(payload), "enforce": True,
                                        "no_persist": flags & 1, "sync_once": flags >> 2})
    return SENT if status == 200 else answer["reason"]


def check_people(test, server):
    """The server needs clients.systemContent, because commands meet the same rules."""
    group = (ok(server, "/group/create", login_uid="ben", name="team", uids=["ann", "muted"])["channel_id"], 2)
    ok(server, "/group/member", login_uid="ben", channel_id=group[0], member="muted", mute_until=-1)
    ok(server, "/user/block", login_uid="ben", uids=["blocked"])
    ok(server, "/user/privacy", login_uid="shy", who_may_write="known")
    ok(server, "/channel/info", **named(("silenced", 1)), send_ban=1)
    ok(server, "/channel/info", **named(("banned", 1)), ban=1)
    for uid, channel, reason in (("muted", group, SEND_BAN), ("eve", group, NO_MEMBER), ("ann", group, SENT),
                                 ("blocked", BEN, DENIED), ("silenced", BEN, SEND_BAN), ("ann", ("ann", 1), SENT),
                                 ("ann", ("shy", 1), NOT_LISTED), ("shy", ("ann", 1), SENT), ("ann", ("shy", 1), SENT),
                                 ("ann", ("ben\0", 1), BAD_ID)):
        with contextlib.closing(wkproto.login(server.tcp, uid)) as client:
            test.assertEqual([send(server, uid, channel), send(server, uid, channel, path="/message/send?async=1"),
                              send(server, uid, channel, flags=rules.SYNC_ONCE), client.say(*channel, TEXT)["reasonCode"]],
                             [reason] * 4, (uid, channel))
    test.assertEqual(send(server, "banned", BEN), BAN)
    test.assertEqual([m["from_uid"] for m in ok(server, "/channel/messagesync", login_uid="ben", **named(group))["messages"]
                      if m["payload"] == b64(TEXT)], ["ann"] * 3)
    for enforce, failed in (True, ["ben", "shy"]), (False, []):
        test.assertEqual(ok(server, "/message/sendbatch", from_uid="blocked", subscribers=["ann", "ben", "shy"],
                            payload=b64(TEXT), enforce=enforce)["fail_uids"], failed)


def repeat(server, way, uid, channel, number, text):
    """Returns the reason, and the id and seq of a stored message.  A client logs in anew, as after a lost SENDACK."""
    if way == "client":
        with contextlib.closing(wkproto.login(server.tcp, uid)) as client:
            ack = client.say(*channel, text, number=number)
        return (SENT, ack["messageId"], ack["messageSeq"]) if ack["reasonCode"] == SENT else (ack["reasonCode"],)
    status, answer = server.post("/message/send", {**named(channel), "from_uid": uid, "payload": b64(text), "wait": 1,
                                                   "client_msg_no": number, "enforce": way == "enforced"})
    return (SENT, answer["message_id"], answer["message_seq"]) if status == 200 else (answer["reason"],)


class EnforcedSends:
    """Mix-in for a TestCase whose `start(**options)` sets self.server."""

    def test_enforced_sends_meet_people_budgets_and_moderation(self):
        def respond(_path, _headers, body):
            text = base64.b64decode(json.loads(body)["payload"])
            return 200, {}, json.dumps({"allow": text != b"casino", "payload": b64("***") if text == b"rude" else ""}).encode()
        moderator = Endpoint(respond)
        self.addCleanup(moderator.close)
        self.start(clients={"newChatsPerHour": 4, "systemContent": True}, limits={"sendPerSecondPerUser": 20},
                   webhook={"before_send": {"enabled": True, "http_addr": moderator.url, "timeout": "60s"}})
        server = self.server
        check_people(self, server)
        self.assertEqual([send(server, "eve", BEN, text) for text in ("casino", "rude")], [NOT_ALLOWED, SENT])
        self.assertEqual([m["payload"] for m in ok(server, "/channel/messagesync", login_uid="eve", **named(BEN))["messages"]],
                         [b64("***")])
        self.assertEqual([send(server, "eve", (uid, 1)) for uid in "wxyz"], [SENT] * 3 + [NOT_ALLOWED])
        body = {"from_uid": "eve", "payload": b64(TEXT), "enforce": True}
        self.assertIn("sendPerSecondPerUser", str(ok(server, "/message/sendbatch", **body, subscribers=["ben"] * 128)["reason"]))
        for path, to in ("/message/send", named(BEN)), ("/message/sendbatch", {"subscribers": ["ben"]}):
            status, answer = server.post(path + "?enforce=true", {"from_uid": "blocked", "payload": b64(TEXT), **to})
            self.assertEqual((status, "in the body" in str(answer)), (400, True), answer)
        for wrong in ({"from_uid": ""}, {"from_uid": "____system"}, {"enforce": "yes"}, {"enforce": 1},
                      {"channel_id": "", "subscribers": ["ben"], "sync_once": 1}):
            status, answer = server.post("/message/send", {**body, **named(BEN), **wrong})
            self.assertEqual((status, "enforce" in str(answer)), (400, True), answer)

    def test_the_repeat_of_a_stored_message_gets_its_result_whatever_forbids_it_now(self):
        silenced = set()
        moderator = Endpoint(lambda _path, _headers, body: (
            200, {}, json.dumps({"allow": json.loads(body)["from_uid"] not in silenced, "reason_code": 200}).encode()))
        self.addCleanup(moderator.close)
        self.start(webhook={"before_send": {"enabled": True, "http_addr": moderator.url, "timeout": "60s"}})
        server, users = self.server, ("client", "enforced")
        cases = [  # in a group, what happens, the reason for a new message, who is refused
            (False, lambda uid, to: ok(server, "/user/block", login_uid=to[0], uids=[uid]), DENIED, users),
            (False, lambda uid, to: ok(server, "/user/privacy", login_uid=to[0], who_may_write="known"), NOT_LISTED, users),
            (False, lambda uid, to: ok(server, "/channel/info", **named((uid, 1)), send_ban=1), SEND_BAN, users),
            (False, lambda uid, to: ok(server, "/channel/info", **named((uid, 1)), ban=1), BAN, ["enforced"]),
            (False, lambda uid, to: silenced.add(uid), 200, [*users, "plain"]),
            (True, lambda uid, to: ok(server, "/group/member", channel_id=to[0], member=uid, mute_until=-1), SEND_BAN, users),
            (True, lambda uid, to: ok(server, "/group/remove", channel_id=to[0], uids=[uid]), NO_MEMBER, users),
            (True, lambda uid, to: ok(server, "/channel/info", **named(to), ban=1), BAN, [*users, "plain"]),
        ]
        for i, (in_group, forbid, reason, ways) in enumerate(cases):
            for way in ways:
                with self.subTest(case=i, way=way):
                    uid, to = f"{way}{i}", (f"peer-{way}{i}", 1)
                    if in_group:
                        to = (ok(server, "/group/create", login_uid=to[0], name="team", uids=[uid])["channel_id"], 2)
                    first = repeat(server, way, uid, to, "n1", TEXT)
                    self.assertEqual(first[0], SENT)
                    forbid(uid, to)
                    self.assertEqual([repeat(server, way, uid, to, *message) for message in (("n1", TEXT), ("n2", TEXT), ("n1", "x"))],
                                     [first, (reason,), (reason,)])
                    stored = ok(server, "/channel/messagesync", login_uid=uid, enforce=False, **named(to))["messages"]
                    self.assertEqual([m["message_seq"] for m in stored if m["from_uid"] == uid], [first[2]])
