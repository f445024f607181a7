"""What is hidden from a user reaches them through no outlet.  visibility.py has the table, which test/cluster runs."""
import base64
import gzip
import json
import re
import subprocess
import unittest
from typing import Any

import access
import client_api
import server as srv
import told
import wkproto
from client_api import Caller
from updates import ROOM, User, edit, enable_hints
from visibility import NO_ROW, OUTLETS, READERS, TOLD, cells, erase, numbers

QUICK = {"search": {"on": False}, "storage": {"sync": False}}


class Coverage(unittest.TestCase):
    def test_the_table_has_every_outlet_and_reader(self) -> None:
        self.assertEqual(set(cells()), {(outlet, reader) for outlet in OUTLETS for reader in READERS})

    def test_every_route_and_event_has_a_row_or_a_reason_for_none(self) -> None:
        events = re.findall(r'^name = "(.+)"$', (srv.ROOT / "docs/reference/events.toml").read_text(), re.M)
        named = " ".join([*(outlet.names for outlet in OUTLETS.values()), *NO_ROW.values()]).split()
        self.assertEqual(set(named), {*events, *(path for _, path in client_api.ROUTES)}, "see OUTLETS and NO_ROW in visibility.py")

    def test_every_outlet_that_tells_of_a_message_has_its_columns(self) -> None:
        outlets = {name.lower() for name in re.findall(r"^IM_OUTLET\((\w+),", (srv.ROOT / "lib/im/outlets.def").read_text(), re.M)}
        columns = {*outlets, "badge", *(outlet + delay for outlet in told.EVENTS for delay in ("_late", "_dead"))}
        self.assertEqual(set(cells(TOLD)), {(way, column) for way in told.WAYS for column in columns}, "see TOLD in visibility.py")

    def test_every_webhook_is_an_outlet_or_is_addressed_to_no_user(self) -> None:
        for_the_backend = {"msg.notify", "msg.stream", "msg.report", "group.change", "user.onlinestatus", "user.session.status", "agent.loop_limit"}
        events = re.findall(r'X\(\w+, "([a-z._]+)"\)', (srv.ROOT / "include/wkim/hook.h").read_text())
        self.assertEqual(set(events), {*told.EVENTS.values(), *for_the_backend}, "see EVENTS in told.py")


class Told(srv.Running, unittest.TestCase):
    """The table TOLD on one node.  test/cluster has its late columns on three."""
    maxDiff = None

    def test_at_once(self) -> None:
        run = told.Run(self)
        run.check(run.at_once())

    def test_after_an_outage(self) -> None:
        run = told.Run(self)
        run.check(run.late())

    def test_in_a_replay(self) -> None:
        run = told.Run(self, msgNotifyEventRetryMaxCount=1)
        run.check(run.dead())


class BesideTheTable(srv.Running, unittest.TestCase):
    def test_members_hear_when_a_chat_leaves_their_lists_and_when_it_returns(self) -> None:
        server = self.serve(QUICK)
        group, ann = User(server, "bob"), wkproto.login(server.tcp, "ann")
        self.addCleanup(ann.close)
        group.ok("/channel", subscribers=["ann", "bob"])
        enable_hints(ann)
        for path, body, total in ("/channel/info", {"disband": 1}, 0), ("/channel/info", {"disband": 0}, 1), ("/channel/delete", {}, 0):
            if body.get("disband"):
                group.send("unread")
            group.ok(path, **body)
            self.assertEqual(json.loads(ann.wait("EVENT", event="conversation_updated")["data"]), ROOM, (path, body))
            self.assertEqual(server.post("/conversations/unread", {"uid": "ann"})[1]["total"], total)

    def test_a_system_account_cannot_be_blocked(self) -> None:
        server = self.serve(QUICK)
        self.assertEqual(server.post("/user/systemuids_add", {"uids": ["shop"]})[0], 200)
        status, answer = server.post("/user/block", {"login_uid": "ann", "uids": ["eve", "shop"]})
        self.assertEqual((status, "a system account cannot be blocked" in json.dumps(answer)), (400, True), answer)
        self.assertEqual(server.post("/user/blocked", {"login_uid": "ann"})[1]["uids"], [])

    def test_a_mention_by_a_blocked_sender_gives_way_to_the_next_one(self) -> None:
        server = client_api.serve(self, {**QUICK, "clientApi": {"selfService": True}})
        User(server, "ann").ok("/channel", subscribers=["ann", "bob", "eve"])
        for uid in "eve", "eve", "bob":
            User(server, uid).send(json.dumps({"type": 1, "mention": {"uids": ["ann"]}}))
        for path, seq in ("/user/block", 3), ("/user/unblock", 1):
            self.assertEqual(server.post(path, {"login_uid": "ann", "uids": ["zoe", "eve", "abe"]})[0], 200)
            (row,) = server.post("/conversation/list", {"uid": "ann"})[1]["conversations"]
            self.assertEqual((row["unread"], row["mention_seq"]), (3, seq))


class LiveEvents(srv.Running, unittest.TestCase):
    """The cases that the table does not have."""

    def start(self, options: dict[str, Any], *uids: str) -> None:
        self.server = self.serve({**QUICK, **options})
        self.bot = User(self.server, "bot")
        self.connect(*uids)

    def connect(self, *uids: str) -> None:
        self.clients = {uid: wkproto.login(self.server.tcp, uid) for uid in uids}
        for client in self.clients.values():
            self.addCleanup(client.close)
            enable_hints(client)

    def hear(self, event: str, word: str) -> set[str]:
        """The users who have got such an event.  A direct message to each comes after it, unless the group is large."""
        number = f"n{next(numbers)}"
        for uid, client in self.clients.items():
            User(self.server, "bot", channel_id=uid, channel_type=1).send("sync", client_msg_no=number)
            self.assertTrue(client.wait("RECV", clientMsgNo=number))
        return {uid for uid, client in self.clients.items()
                if any(one.get("event") == event and word.encode() in one["data"] for one in client.kept)}

    def write(self, stream: str, **more: Any) -> str:
        word = f"word{next(numbers)}z"
        self.bot.ok("/message/event", **{"from_uid": "bot", "client_msg_no": stream, "event_id": word, "event_type": "stream.delta",
                                         "payload": {"kind": "text", "delta": word}, **more})
        return word

    def readers(self, stream: str, **more: Any) -> set[str]:
        return self.hear("stream.delta", self.write(stream, **more))

    def assert_readers_in_large_group(self, *streams: tuple[str, set[str]]) -> None:
        """A large group is served in pieces, so a direct message can overtake its events.  This waits for the readers."""
        def check() -> None:
            self.assertEqual([self.hear("stream.delta", word) for word in words], [readers for _, readers in streams])

        words = [self.write(stream) for stream, _ in streams]
        srv.eventually(check)

    def open(self, stream: str, **more: Any) -> None:
        self.bot.send("{}", client_msg_no=stream, is_stream=1, **more)

    def add(self, *uids: str) -> None:
        self.bot.ok("/channel/subscriber_add", subscribers=uids)

    def test_streams_of_one_group_have_their_own_readers(self) -> None:
        self.start({}, "ann", "bob", "cat")
        self.bot.ok("/channel", subscribers=["bot", "ann", *map(str, range(600))], history="joined")
        for stream, newcomer in ("first", "bob"), ("second", "cat"):
            self.open(stream)
            self.add(newcomer)
        self.open("third")
        first, second, third = ("first", {"ann"}), ("second", {"ann", "bob"}), ("third", {"ann", "bob", "cat"})
        for restarts in True, False:
            self.assert_readers_in_large_group(third, second, first, second, third)
            if restarts:
                self.assertEqual(self.server.stop(), 0)
                self.server.start()
                self.connect("ann", "bob", "cat")
        self.bot.ok("/channel/info", history="all")
        self.assert_readers_in_large_group(("first", {"ann", "bob", "cat"}))
        self.bot.ok("/channel/blacklist_add", uids=["bob"])
        self.assert_readers_in_large_group(("first", {"ann", "cat"}))
        self.bot.ok("/conversations/delete", uid="cat")
        self.assert_readers_in_large_group(("third", {"ann"}))
        self.bot.ok("/channel/blacklist_remove", uids=["bob"])
        self.open("fourth")
        self.assert_readers_in_large_group(("fourth", {"ann", "bob", "cat"}))
        self.bot.ok("/channel/info", disband=1)
        self.assert_readers_in_large_group(("fourth", set()))

    def test_a_stream_that_is_not_stored_keeps_its_first_members(self) -> None:
        self.start({}, "ann", "bob")
        self.bot.ok("/channel", subscribers=["bot"], history="joined")
        self.bot.send("before")
        self.add("ann")
        self.open("passing", header={"no_persist": 1})
        self.assertEqual(self.readers("passing"), {"ann"})
        self.add("bob")
        self.assertEqual(self.readers("passing"), {"ann"})

    def test_a_member_of_a_data_source_joins_with_the_next_message(self) -> None:
        source, lists = access.data_source(self)
        self.start({"datasource": {**source, "cacheExpire": "1ms"}, "channel": {"history": "joined"}}, "ann", "bob")
        lists["getSubscribers", "room"] = ["bot", "ann"]
        self.open("first")
        lists["getSubscribers", "room"] = ["bot", "ann", "bob"]
        srv.wait_for(lambda: User(self.server, "bob").post("/channel/messagesync", enforce=True)[0] == 200)
        self.assertEqual(self.readers("first"), {"ann"})
        self.open("second")
        self.assertEqual([self.readers("first"), self.readers("second")], [{"ann"}, {"ann", "bob"}])

    def test_private_lanes_are_pushed_to_all_only_on_request(self) -> None:
        for options, readers in ({"event": {"pushPrivate": True}}, {"ann", "bot"}), ({}, {"bot"}):
            self.start(options, "ann", "bot")
            self.bot.ok("/channel", subscribers=["bot", "ann"])
            self.open("answer")
            self.assertEqual(self.readers("answer", event_key="tool", visibility="private"), readers)
            self.assertEqual([self.readers("answer", event_key="tool"), self.readers("answer")], [readers, {"ann", "bot"}])

    def test_a_lane_is_still_private_after_a_crash(self) -> None:
        self.start({"event": {"pushPrivate": False}}, "ann", "bot")
        self.bot.ok("/channel", subscribers=["bot", "ann"])
        self.open("answer")
        self.bot.ok("/message/event", from_uid="bot", client_msg_no="answer", event_id="first", event_type="stream.delta",
                    event_key="tool", visibility="private", payload={"kind": "text", "delta": "secret"})
        self.server.kill()
        self.server.start()
        self.connect("ann", "bot")
        self.assertEqual(self.readers("answer", event_key="tool"), {"bot"})

    def test_a_newcomer_hears_that_an_earlier_pin_has_changed(self) -> None:
        self.start({"message": {"revokeWindow": "1h"}}, "ann", "bob")
        self.bot.ok("/channel", subscribers=["bot", "ann"], history="joined")
        message = self.bot.send("rules")
        self.assertEqual(self.server.post("/message/pin", {**ROOM, "message_id": message, "on": True})[0], 200)
        self.assertTrue(self.clients["ann"].wait("EVENT", event="channel_updated"))
        self.add("bob")
        for path, body in ("/message/update", edit(message, "new rules")), ("/message/revoke", {"message_id": message}):
            self.bot.ok(path, **body)
            self.assertTrue(self.clients["bob"].wait("EVENT", event="channel_updated"), path)
            self.assertEqual(self.hear("message_updated", message), {"ann"})


class Erasure(srv.Running, unittest.TestCase):
    def start(self) -> None:
        self.server = client_api.serve(self, QUICK)
        self.talk("ann", "ben").send("to ben")

    def talk(self, uid: str, peer: str) -> User:
        return User(self.server, uid, channel_id=peer, channel_type=1)

    def reads(self, uid: str, peer: str) -> list[str]:
        return [base64.b64decode(m["payload"]).decode() for m in self.talk(uid, peer).history(enforce=True) or []]

    def bundle(self) -> Any:
        self.assertEqual(self.server.stop(), 0)
        out = self.server.root / f"bundle{next(numbers)}"
        subprocess.run([srv.PROGRAM, "export", "--out", out, "--config", self.server.config], check=True, capture_output=True, timeout=120)
        return out

    def test_each_side_starts_at_its_own_erasure_also_in_a_copy(self) -> None:
        self.start()
        erase(self.server, "ben")
        self.talk("ben", "ann").send("to ann")
        self.talk("ann", "ben").send("to the new ben")
        recents = self.talk("ben", "ann").ok("/conversation/sync", uid="ben", msg_count=9)[0]["recents"]
        self.assertEqual(sorted(m["message_seq"] for m in recents), [2, 3])
        self.assertEqual(self.reads("ann", "ben"), ["to ben", "to ann", "to the new ben"])
        erase(self.server, "ann")
        self.talk("ben", "ann").send("to the new ann")
        bundle = self.bundle()
        self.server = self.serve({**QUICK, "cluster": {"slotCount": 3}}, start=False)
        subprocess.run([srv.PROGRAM, "import", bundle, "--config", self.server.config], check=True, capture_output=True, timeout=120)
        self.server.start()
        self.assertEqual([self.reads("ann", "ben"), self.reads("ben", "ann")], [["to the new ann"], ["to ann", "to the new ann"]])

    def test_the_position_ends_with_the_messages_that_it_hides(self) -> None:
        def is_stored() -> bool:
            files = list(self.bundle().glob("*.jsonl.gz"))
            self.server.start()
            return any(b"hidden_to" in gzip.decompress(file.read_bytes()) for file in files)

        self.start()
        erase(self.server, "ben")
        self.talk("ann", "ben").send("later")
        self.assertTrue(is_stored())
        self.talk("ann", "ben").ok("/messages/retention", through_seq=1)
        self.assertFalse(is_stored())
        self.assertEqual(self.reads("ben", "ann"), ["later"])

    def test_the_files_of_the_erased_user_are_hidden_too(self) -> None:
        self.start()
        chat = {"channel_id": "ann", "channel_type": 1}
        for erases, status in (True, 403), (False, 200):
            file = Caller(self.server, "ben").ok("/file/upload", **chat, size=1, content_type="a/b")["file_id"]
            self.talk("ben", "ann").send(json.dumps({"file": file}))
            if erases:
                erase(self.server, "ben")
            self.assertEqual(Caller(self.server, "ben").call("/file/links", {**chat, "file_ids": [file]})[0], status)


if __name__ == "__main__":
    unittest.main()
