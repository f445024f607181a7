"""A user's budgets.  The same tests run on one node and on a cluster, where each call and client takes the next node."""
import concurrent.futures
import re
import time

import client_api
import server as srv
import wkproto
from client_api import Caller
from limited import b64

OK, DENIED, NOT_ALLOWED, RATE_LIMIT = 1, 4, 11, 22
PERSON, GROUP, SERVICE = 1, 2, 3
UNSTORED, COMMAND = 1, 4
CHATS, MIB = 4, 1 << 20         # a chat is earned back in 15 minutes
OPTIONS = {"clients": {"newChatsPerHour": CHATS, "channelTypes": [], "systemContent": True},
           "files": {"bytesPerDay": 10 * MIB}, "search": {"on": False}, "api": {"metrics": True}}


def to(uid):
    return {"channel_id": uid, "channel_type": PERSON}


class Budgets:
    """Mix-in for a TestCase with `serve`."""

    def start(self, options=None, **more):
        self.server = client_api.serve(self, srv.merged(OPTIONS, options or {}), **more)
        return self.server

    def ok(self, path, **body):
        status, answer = self.server.post(path, body)
        self.assertEqual(status, 200, answer)
        return answer

    def login(self, uid, count=1):
        token = Caller(self.server, uid, device_level=0).token
        clients = [wkproto.login(self.server.tcp, uid, flag=1, device=f"d{i}", token=token) for i in range(count)]
        for client in clients:
            self.addCleanup(client.close)
        return clients

    def reasons(self, sends):
        """Writes all (client, channel, type, flags) before it reads a SENDACK."""
        sent = [(c, c.send(channel, kind, "hi", f"{c.sock.fileno()}-{c.seq}", flags)) for c, channel, kind, flags in sends]
        return [c.wait("SENDACK", clientSeq=seq)["reasonCode"] for c, seq in sent]

    def first(self, client, *uids):
        return [client.say(uid, PERSON, "hi", number="first")["reasonCode"] for uid in uids]

    def refused(self, budget):
        pages = [n.call("GET", "/metrics")[1] for n in getattr(self.server, "up", [self.server])]
        return sum(int(re.search(rf'^wkim_budget_refused_total{{budget="{budget}"}} (\d+)', page, re.M)[1]) for page in pages)

    def check_chats_spread_over_connections(self):
        eve = self.login("eve", 6)
        kinds = [(PERSON, "", 0), (PERSON, "", UNSTORED), (PERSON, "", COMMAND), (SERVICE, "|help", 0), (11, "", 0)]
        sends = [(eve[i % 6], f"victim{i}{kinds[i % 5][1]}", *kinds[i % 5][::2]) for i in range(60)]
        self.assertEqual(sorted(self.reasons(sends)), [OK] * CHATS + [NOT_ALLOWED] * (60 - CHATS))
        self.assertEqual(self.refused("new_chats"), 60 - CHATS)

        [ben] = self.login("ben")
        self.assertEqual(self.reasons([(eve[0], "ben", PERSON, flags) for flags in (0, UNSTORED, 0)]), [NOT_ALLOWED] * 3)
        self.assertEqual(self.first(eve[0], "ben"), [NOT_ALLOWED])
        srv.eventually(lambda: self.assertIn("clients.newChatsPerHour", str(
            self.server.call("GET", "/message/trace?client_msg_no=first"))))
        rpc = wkproto.JsonClient(self.server.tcp, "eve", token=Caller(self.server, "eve", flag=2).token, deviceFlag=2)
        self.addCleanup(rpc.close)
        answer = rpc.call("send", channelId="ben", channelType=PERSON, payload=b64("hi"))
        self.assertEqual(answer["result"]["reasonCode"], NOT_ALLOWED)
        self.assertEqual(self.ok("/conversation/list", uid="ben")["conversations"], [])

        # What is no new chat still works, and Ben got nothing before it.
        self.ok("/channel", channel_id="room", channel_type=GROUP, subscribers=["eve"])
        self.ok("/message/send", from_uid="eve", payload=b64("introduced"), **to("cleo"))
        self.assertEqual(self.first(ben, "eve") + self.first(eve[1], "ben", "cleo", "eve", "helpdesk"), [OK] * 5)
        self.assertEqual(ben.wait("RECV")["messageSeq"], 2)
        self.assertEqual(self.reasons([(eve[2], "room", GROUP, 0), (eve[2], "eve|help", SERVICE, 0)]), [OK] * 2)

    def check_a_chat_is_charged_once(self):
        ann = self.login("ann", 3)
        self.ok("/channel/blacklist_add", uids=["ann"], **to("blocker"))
        self.assertEqual(self.first(ann[0], *["blocker"] * 2 * CHATS), [DENIED] * 2 * CHATS)
        self.assertEqual(self.reasons([(c, "typed", PERSON, UNSTORED) for c in ann * 3]), [OK] * 9)
        self.assertEqual(self.reasons([(c, "typed", PERSON, f) for c in ann for f in (UNSTORED, 0)]), [OK] * 6)
        repeats = [c.send("repeated", PERSON, "hi", "same") for c in ann]
        self.assertEqual([c.wait("SENDACK", clientSeq=seq)["messageSeq"] for c, seq in zip(ann, repeats, strict=True)], [1] * 3)
        queued = [ann[0].send("queued", PERSON, str(i), f"q{i}") for i in range(100)]
        self.assertEqual([ann[0].wait("SENDACK", clientSeq=seq)["messageSeq"] for seq in queued], list(range(1, 101)))
        self.assertEqual(self.first(ann[1], "last", "one too many", "last"), [OK, NOT_ALLOWED, OK])

    def check_uploads(self):
        token = Caller(self.server, "eve").token
        upload = {**to("ben"), "size": 3 * MIB, "content_type": "video/mp4"}
        eve = Caller(self.server, "eve", token)
        self.assertEqual(eve.refusal("/file/upload", **{**upload, "size": 10 * MIB + 1}), (413, "too_large"))
        self.assertIn(b"files.bytesPerDay", eve.raw)
        for _ in range(4):
            self.assertEqual(eve.refusal("/file/upload", **{**upload, "channel_id": "closed", "channel_type": GROUP})[0], 403)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            answers = pool.map(lambda _: Caller(self.server, "eve", token).call("/file/upload", upload)[0], range(24))
            self.assertEqual(sorted(answers), [200] * 3 + [429] * 21)
        self.assertEqual(eve.refusal("/file/upload", enforce=False, **upload), (429, "budget_exceeded"))
        [retry_s] = eve.headers.get_all("Retry-After")
        self.assertAlmostEqual(int(retry_s), 86400 * 2 / 10, delta=600)
        self.assertIn(f"files.bytesPerDay: try again in {retry_s} s".encode(), eve.raw)
        self.assertEqual(self.server.post("/file/upload", {**upload, "login_uid": "eve"})[0], 429)
        self.assertEqual(self.refused("upload_bytes"), 24)
        self.ok("/file/upload", login_uid="eve", enforce=False, **upload)
        eve.ok("/file/upload", **{**upload, "size": MIB})
        Caller(self.server, "ann").ok("/file/upload", **upload)

    def check_system_accounts(self):
        helpdesk = self.login("helpdesk", 3)
        self.assertEqual(self.reasons([(helpdesk[i % 3], f"user{i}", PERSON, 0) for i in range(30)]), [OK] * 30)
        for _ in range(3):
            self.ok("/file/upload", login_uid="helpdesk", enforce=True, size=20 * MIB, content_type="a/b", **to("ben"))

    def test_new_chats_and_uploads(self):
        self.start()
        self.ok("/user/systemuids_add", uids=["helpdesk"])
        self.check_chats_spread_over_connections()
        self.check_a_chat_is_charged_once()
        self.check_uploads()
        self.check_system_accounts()

    def test_connections_share_the_send_rate(self):
        self.start({"limits": {"sendPerSecond": 1000, "sendPerSecondPerUser": 5}})
        self.ok("/user/systemuids_add", uids=["helpdesk"])
        self.ok("/channel", channel_id="room", channel_type=GROUP, subscribers=["eve", "ann"])
        eve, [ann] = self.login("eve", 9), self.login("ann")
        began = time.monotonic()
        reasons = self.reasons([(c, "room", GROUP, i % 2) for i in range(30) for c in eve])
        self.assertEqual(set(reasons), {OK, RATE_LIMIT})
        self.assertTrue(5 <= reasons.count(OK) <= 5 * (1 + time.monotonic() - began), reasons.count(OK))
        self.assertEqual(self.refused("sends"), reasons.count(RATE_LIMIT))
        self.assertEqual(self.reasons([(ann, "room", GROUP, 0)] * 5), [OK] * 5)
        srv.wait_for(lambda: self.reasons([(eve[0], "room", GROUP, 0)]) == [OK])
        self.check_system_accounts()
