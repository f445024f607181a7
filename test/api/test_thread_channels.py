#!/usr/bin/env python3
"""Channels of type 13 take their members and rules from their parent, and end with their root.

usage: python3 test/api/test_thread_channels.py [-v]
"""
import json
import re
import shutil
import unittest
from typing import Any, ClassVar

import client_api
import server as srv
import wkproto
from access import SEARCH, text
from client_rules import WebSocketClient
from manager import ACCOUNTS, Manager
from pushed import Pushed, register
from test_datasource import Source
from test_export import export, records, run, write
from thread_channels import THREAD, Thread, texts, thread_of
from updates import User, b64, edit, enable_hints

SENT, NO_MEMBER, DENIED, NO_ROOT, NOT_ALLOWED, NOT_LISTED, BAD_ID, BANNED, DISBANDED = 1, 3, 4, 5, 11, 13, 16, 19, 24
RED_DOT, SYNC_ONCE = 2, 4
OPTIONS = {"cluster": {"slotCount": 8}, "search": {"on": True}, "files": client_api.FILES, "message": {"revokeWindow": "1h"}, **ACCOUNTS}


class Case(srv.Running, unittest.TestCase):
    server: ClassVar[srv.Server]

    def connect(self, uid: str, server: Any = None) -> wkproto.Client:
        client = wkproto.login((server or self.server).tcp, uid)
        self.addCleanup(client.close)
        return client


class OneServer(Case):
    @classmethod
    def setUpClass(cls) -> None:
        cls.server = srv.Server(OPTIONS)
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    def thread(self, *members: str, **settings: Any) -> Thread:
        return Thread(self.server, self._testMethodName + members[0], list(members), **settings)

    def received(self, client: wkproto.Client) -> list[str]:
        """The replies that came before a message that is now sent to this user."""
        User(self.server, "marker", channel_id=client.uid, channel_type=1).send("end")
        self.assertTrue(client.wait("RECV", fromUid="marker"))
        found, client.kept = [one["plain"].decode() for one in client.kept if one["type"] == "RECV" and one["channelType"] == THREAD], []
        return found

    def found(self, uid: str, word: str, **more: Any) -> list[tuple[str, int]]:
        answer = self.server.post(SEARCH, {"uid": uid, "payload": {"content": word}, **more})[1]
        return [(hit["channel_id"], hit["channel_type"]) for hit in answer["messages"]]

    def test_all_transports_reply_in_order_and_leave_the_parent_alone(self) -> None:
        thread = self.thread("ann", "bob", "cat")
        ann, web = self.connect("ann"), WebSocketClient(("127.0.0.1", self.server.ports["ws"]), "bob")
        self.addCleanup(web.close)
        self.assertTrue(web.wait("CONNACK"))
        rpc = wkproto.JsonClient(self.server.tcp, "cat", token="t", deviceFlag=1)
        self.addCleanup(rpc.close)
        sent = [str(i) for i in range(30)]
        numbers = [ann.send(thread.id, THREAD, one, number=one, flags=RED_DOT) for one in sent]
        self.assertEqual([ann.wait("SENDACK", clientSeq=number)["messageSeq"] for number in numbers], list(range(1, 31)))
        self.assertEqual(ann.say(thread.id, THREAD, "0", number="0")["messageSeq"], 1)
        self.assertEqual(web.wait("RECV", messageSeq=30)["channelId"], thread.id)
        self.assertEqual(web.say(thread.id, THREAD, "web")["messageSeq"], 31)
        self.assertEqual(rpc.call("send", channelId=thread.id, channelType=THREAD, payload=b64("rpc"))["result"]["messageSeq"], 32)
        answer = thread.backend.ok("/message/send", from_uid="bob", payload=b64("http"), thread_root_message_id=thread.root)
        self.assertEqual((answer["thread_channel_id"], answer["thread_channel_type"]), (thread.id, THREAD))
        self.assertTrue(ann.wait("RECV", channelId=thread.id, channelType=THREAD, messageSeq=33))
        self.assertEqual(thread.seen_by("cat"), [*sent, "web", "rpc", "http"])
        self.assertEqual(texts(thread.backend.history()), ["root"])
        chats = self.server.post("/conversation/sync", {"uid": "cat", "msg_count": 1})[1]
        self.assertEqual([(chat["channel_type"], chat["last_msg_seq"], chat["unread"]) for chat in chats], [(2, 1, 1)])

    def test_each_user_of_a_direct_chat_names_the_other(self) -> None:
        with_dan, with_eva = ({"channel_id": uid, "channel_type": 1} for uid in ("dan", "eva"))
        root = User(self.server, "dan", **with_eva).send("root")
        of_dan, of_eva = thread_of(with_eva, root), thread_of(with_dan, root)
        dan, eva, outsider = self.connect("dan"), self.connect("eva"), self.connect("fay")
        enable_hints(eva)
        ack = dan.say(of_dan["channel_id"], THREAD, text("violet"))
        self.assertEqual(eva.wait("RECV", channelType=THREAD)["channelId"], of_eva["channel_id"])
        User(self.server, "dan", **of_dan).ok("/message/update", **edit(str(ack["messageId"]), text("violet too")))
        self.assertEqual(json.loads(eva.wait("EVENT", event="message_updated")["data"])["channel_id"], of_eva["channel_id"])
        self.assertEqual(texts(User(self.server, "eva", **of_eva).history(enforce=None)), [text("violet too")])
        [summary] = User(self.server, "eva", **with_dan).ok("/channel/thread/summaries", root_message_ids=[root], include_last_reply=1)["summaries"]
        self.assertEqual({summary["thread_channel_id"], summary["last_reply"]["channel_id"]}, {of_eva["channel_id"]})
        srv.eventually(lambda: self.assertEqual(self.found("eva", "violet"), [(of_eva["channel_id"], THREAD)]))

        of_pair = thread_of({"channel_id": "dan@eva", "channel_type": 1}, root)
        self.assertEqual([outsider.say(channel["channel_id"], THREAD, "x")["reasonCode"] for channel in (of_pair, of_eva)], [BAD_ID, NO_ROOT])
        for channel in of_pair, of_eva:
            self.assertFalse(User(self.server, "fay", **channel).post("/channel/messagesync", enforce=None)[1].get("messages"))
        User(self.server, "eva", **with_dan).ok("/channel/blacklist_add", channel_id="eva", uids=["dan"])
        self.assertEqual(dan.say(of_dan["channel_id"], THREAD, "x")["reasonCode"], DENIED)

    def test_the_rules_of_the_parent_apply_at_once(self) -> None:
        thread = self.thread("gil", "hal", "ida", "jon")
        hal, ida, jon = map(self.connect, ("hal", "ida", "jon"))
        thread.reply("gil", "one")
        thread.backend.ok("/channel/subscriber_remove", subscribers=["hal"])
        thread.backend.ok("/channel/blacklist_add", uids=["ida"])
        thread.reply("gil", "two")
        self.assertTrue(jon.wait("RECV", messageSeq=2))
        self.assertEqual([self.received(client) for client in (hal, ida)], [["one"], ["one"]])
        self.assertEqual([client.say(thread.id, THREAD, "x")["reasonCode"] for client in (hal, ida)], [NO_MEMBER, DENIED])
        self.assertEqual([thread.seen_by(uid) for uid in ("hal", "ida", "jon", "stranger")], [None, None, ["one", "two"], None])
        for path, change, reason in (("/channel/whitelist_add", {"uids": ["gil"]}, NOT_LISTED), ("/channel/info", {"ban": 1}, BANNED),
                                     ("/channel/info", {"ban": 0, "disband": 1}, DISBANDED)):
            thread.backend.ok(path, **change)
            self.assertEqual(jon.say(thread.id, THREAD, "x")["reasonCode"], reason)
        self.assertIsNone(thread.seen_by("jon"))

    def test_whoever_cannot_see_the_root_gets_nothing_of_its_thread(self) -> None:
        thread = self.thread("kim", "lee", "max", history="joined")
        thread.backend.ok("/channel/subscriber_add", subscribers=["late"])
        self.assertEqual(self.server.post("/conversations/clear", {"uid": "max", **thread.parent, "message_seq": 1})[0], 200)
        lee, late, cleared = map(self.connect, ("lee", "late", "max"))
        for client in lee, late, cleared:
            enable_hints(client)
        file = thread.ok("/file/upload", login_uid="kim", size=1, content_type="a/b")["file_id"]
        reply = thread.reply("kim", text("indigo"), file_ids=[file])
        thread.ok("/message/update", login_uid="kim", **edit(reply, text("indigo too")), file_ids=[file])
        self.assertTrue(lee.wait("EVENT", event="message_updated"))
        srv.eventually(lambda: self.assertEqual(self.found("lee", "indigo", **thread.parent), [(thread.id, THREAD)]))
        self.assertEqual(self.received(late), [])
        self.assertIn("Signature", str(thread.ok("/file/links", login_uid="lee", file_ids=[file])))
        for client in late, cleared:
            with self.subTest(client.uid):
                self.assertEqual(client.say(thread.id, THREAD, "x")["reasonCode"], NO_ROOT)
                self.assertIsNone(client.wait("EVENT", 0, event="message_updated"))
                self.assertEqual((thread.seen_by(client.uid), self.found(client.uid, "indigo")), ([], []))
                self.assertEqual(thread.ok("/messages", login_uid=client.uid, message_ids=[int(reply)])["messages"], [])
                links = self.server.post("/file/links", {**thread.channel, "login_uid": client.uid, "file_ids": [file]})
                self.assertNotIn("Signature", str(links))
                status = self.server.post("/message/reaction", {**thread.channel, "login_uid": client.uid, "message_id": reply, "emoji": "+", "on": True})[0]
                self.assertEqual(status, 404)

    def test_streams_and_admins(self) -> None:
        thread = self.thread("ned", "oli", "pam")
        self.assertEqual(self.server.post("/group/member", {**thread.parent, "member": "pam", "role": "admin"})[0], 200)
        oli = self.connect("oli")
        reply = thread.reply("ned", text(""), client_msg_no="answer", is_stream=1)
        for number, kind in enumerate(("stream.delta", "stream.close")):
            thread.ok("/message/event", from_uid="ned", client_msg_no="answer", event_id=str(number), event_type=kind,
                      payload={"kind": "text", "delta": "hello"})
        self.assertEqual(json.loads(oli.wait("EVENT", event="stream.delta")["data"])["channel_id"], thread.id)
        self.assertIn("hello", str(thread.ok("/channel/messagesync", login_uid="oli", event_summary_mode="full")))
        recall = {**thread.channel, "message_id": reply}
        self.assertEqual([self.server.post("/message/revoke", {**recall, "login_uid": uid})[0] for uid in ("oli", "pam")], [403, 200])

    def test_a_thread_ends_with_its_root(self) -> None:
        ends = {"deleted": lambda thread: thread.backend.ok("/message/delete", message_seqs=[1]),
                "purged": lambda thread: thread.backend.ok("/messages/retention", through_seq=1),
                "limited": lambda thread: (thread.backend.ok("/channel/retention", max_messages=1), thread.backend.send("next")),
                "erased": lambda thread: Manager([self.server], "admin").call("POST", "user/erase", uid="erased")}
        ray = self.connect("ray")
        for name, end in ends.items():
            with self.subTest(name):
                thread = self.thread(name, "ray")
                thread.reply("ray", text("crimson"))
                srv.eventually(lambda: self.assertTrue(self.found("ray", "crimson")))
                end(thread)
                srv.eventually(lambda thread=thread: self.assertEqual(thread.stored(), []), 60)
                self.assertEqual((thread.seen_by("ray"), self.found("ray", "crimson")), ([], []))
                self.assertEqual(ray.say(thread.id, THREAD, "x")["reasonCode"], NO_ROOT)

    def test_replies_go_by_themselves_and_a_recalled_root_keeps_the_others(self) -> None:
        thread = self.thread("sam", "gone")
        for uid, words in ("sam", "old"), ("sam", "deleted"), ("gone", "erased"), ("sam", "kept"):
            thread.reply(uid, words)
        thread.backend.ok("/message/revoke", message_id=thread.root)
        thread.ok("/message/delete", message_seqs=[2])
        self.assertEqual(thread.seen_by("sam"), ["old", "erased", "kept"])
        thread.backend.ok("/channel/retention", max_messages=3)
        Manager([self.server], "admin").call("POST", "user/erase", uid="gone")
        srv.eventually(lambda: self.assertEqual(thread.seen_by("sam"), ["kept"]), 60)

    def test_an_erasure_is_done_only_when_the_replies_to_the_users_own_root_are_gone(self) -> None:
        for _ in range(30):   # The scan meets about every second root before its thread.
            self.thread("author").reply("author", "an erased reply")
        operator = Manager([self.server], "admin")

        def is_done() -> bool:
            return bool(operator.get("user/erase", uid="author")["state"] == "done")

        def failures() -> list[str]:
            return re.findall(r'^wkim_job_fail.*"erasure".*', self.server.call("GET", "/metrics", port="manager")[1], re.MULTILINE)
        before = failures()
        with self.server.hold("retention"):   # That removes the rows of a thread which has ended.
            operator.call("POST", "user/erase", uid="author")
            srv.wait_for(lambda: is_done() or failures() != before, 60)
            self.assertFalse(is_done())
        srv.wait_for(is_done, 60)

    def test_bad_requests_name_their_cause(self) -> None:
        thread, tom = self.thread("tom"), self.connect("tom")
        send = {"from_uid": "tom", "payload": b64("x")}
        for path, body, word in (
                ("/message/send", {**send, **thread.parent, "thread_root_message_id": "07"}, "thread_root_message_id"),
                ("/message/send", {**send, **thread.channel, "thread_root_message_id": thread.root}, "thread_root_message_id"),
                ("/message/send", {**send, **thread.channel, "header": {"sync_once": 1}}, "commands"),
                ("/message/send", {**send, "channel_id": "t1/2/7/Zw==", "channel_type": THREAD}, "no thread's id"),
                ("/channel", {**thread.channel, "subscribers": ["eve"]}, "parent"),
                ("/channel/subscriber_add", {**thread.channel, "subscribers": ["eve"]}, "parent"),
                ("/channel/retention", {**thread.channel, "max_messages": 1}, "parent"),
                ("/conversations/setUnread", {**thread.channel, "uid": "tom", "unread": 1}, "parent"),
                ("/channel/thread/summaries", {**thread.parent, "login_uid": "tom", "root_message_ids": ["1"] * 201}, "200")):
            status, answer = self.server.post(path, body)
            self.assertEqual((status, word in answer.get("msg", "")), (400, True), (body, answer))
        sends = (thread_of(thread.parent, "7")["channel_id"], 0), (thread.id, SYNC_ONCE), ("plain", 0)
        self.assertEqual([tom.say(name, THREAD, "x", flags=flags)["reasonCode"] for name, flags in sends], [NO_ROOT, NOT_ALLOWED, BAD_ID])
        self.assertEqual(thread.stored(), [])


class OwnServers(Case):
    def test_absent_members_of_the_parent_are_told(self) -> None:
        pushed, hooks = Pushed(self), Pushed(self)
        server = self.serve({"push": {"httpAddr": pushed.url}, "webhook": {"httpAddr": hooks.url, "focusEvents": ["msg.offline"]}})
        thread = Thread(server, "team", ["ann", "bob", "muted", "left"])
        for uid in "bob", "muted", "left":
            register(server, uid)
        thread.backend.ok("/channel/subscriber_remove", subscribers=["left"])
        self.assertEqual(server.post("/conversations/settings", {"uid": "muted", **thread.parent, "mute_until": -1})[0], 200)
        reply = thread.reply("ann", text("hello"), header={"red_dot": 1})
        event = pushed.wait(reply)
        self.assertEqual((event["channel_id"], [device["uid"] for device in event["devices"]]), (thread.id, ["bob"]))
        self.assertEqual(sorted(hooks.wait(reply)["to_uids"]), ["bob", "muted"])

    def test_the_data_source_is_asked_about_the_parent(self) -> None:
        source = Source()
        self.addCleanup(source.close)
        source.group("team", ["ann", "bob"])
        server = self.serve({"datasource": {"addr": source.url, "membersOn": True}})
        thread = Thread(server, "team", ["ann", "eve"])
        ann, bob, eve = (self.connect(uid, server) for uid in ("ann", "bob", "eve"))
        self.assertEqual([client.say(thread.id, THREAD, "one")["reasonCode"] for client in (ann, eve)], [SENT, NO_MEMBER])
        self.assertTrue(bob.wait("RECV", channelId=thread.id))
        self.assertEqual([thread.seen_by(uid) for uid in ("bob", "eve")], [["one"], None])

    def test_an_import_links_threads_whatever_the_slots_and_the_order(self) -> None:
        server = self.serve({"cluster": {"slotCount": 3}})
        kept, purged, rootless = (Thread(server, name, ["ann", "bob"]) for name in ("kept", "purged", "rootless"))
        for thread in kept, purged, rootless:
            thread.reply("bob", "reply in " + thread.parent["channel_id"])
        purged.backend.ok("/messages/retention", through_seq=1)
        server.kill()
        self.assertEqual((server.start().ready(), kept.seen_by("ann"), purged.stored()), (True, ["reply in kept"], []))
        lines = [line for line in records(export(server)) if line.get("channel_id") != "rootless"]
        self.assertNotIn(b64("reply in purged"), str(lines))
        lines.sort(key=lambda line: line.get("channel_type") != THREAD)
        shutil.rmtree(server.root / "data")
        server.options["cluster"]["slotCount"] = 7
        server.write_config()
        self.assertIn("the root of this thread", run(server, "import", write(server.root / "bundle", lines), code=None))
        server.start()
        kept.reply("ann", "new")
        self.assertEqual((kept.seen_by("bob"), kept.seen_by("eve"), rootless.stored()), (["reply in kept", "new"], None, []))
        kept.backend.ok("/message/delete", message_seqs=[1])
        self.assertEqual(kept.stored(), [])
        self.assertEqual(server.stop(), 0)
        run(server, "check-data")


if __name__ == "__main__":
    unittest.main()
