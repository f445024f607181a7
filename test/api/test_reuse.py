"""A channel that is created under the id of a deleted one starts empty.  visibility.py checks every outlet of its old messages."""
import base64
import concurrent.futures
import json
import re
import subprocess
import unittest
from typing import Any

import server as srv
import wkproto
from feed import Sink
from fields import taken
from updates import User, b64
from visibility import erase, readable

OPTIONS = {"managerToken": "manager", "storage": {"sync": False}, "feed": {"on": True}, "search": {"on": False},
           "cluster": {"slotCount": 4}, "clientApi": {"selfService": True}}
NOT_A_MEMBER, DISBANDED = 3, 24
NO_ACCESS = 403, "channel_not_accessible"


class Channel:
    """The back-end's requests about one channel."""

    def __init__(self, server: srv.Server, name: str, kind: int = 2) -> None:
        self.server, self.address = server, {"channel_id": name, "channel_type": kind}

    def post(self, path: str, **body: Any) -> tuple[int, Any]:
        status, answer = self.server.post(path, {**taken(path, self.address), **body})
        return status, answer

    def ok(self, path: str, **body: Any) -> Any:
        status, answer = self.post(path, **body)
        assert status == 200, (path, body, answer)
        return answer

    def get(self, path: str) -> Any:
        status, answer = self.server.call("GET", path + "?channel_id={channel_id}&channel_type={channel_type}".format(**self.address))
        assert status == 200, (path, answer)
        return answer

    def say(self, words: str, **more: Any) -> Any:
        return self.ok("/message/send", payload=b64(words), wait=1, **more)["data"]

    def seen(self, uid: str) -> Any:
        """The numbers and texts that the user reads, or the refusal.  Without a uid, those that the back-end reads."""
        status, answer = self.post("/channel/messagesync", login_uid=uid or "back-end", enforce=bool(uid))
        if status != 200:
            return status, answer["code"]
        return {m["message_seq"]: base64.b64decode(m["payload"]).decode() for m in answer["messages"]}

    def lists(self) -> list[list[str]]:
        return [self.get("/channel/subscribers")["subscribers"],
                *([m["uid"] for m in self.get("/channel/" + name)] for name in ("blacklist", "whitelist"))]


class Case(srv.Running, unittest.TestCase):
    server: srv.Server

    def start(self, **options: Any) -> None:
        self.server = self.serve(srv.merged(OPTIONS, options), token="manager")

    def used(self, name: str = "class", kind: int = 2) -> Channel:
        channel = Channel(self.server, name, kind)
        channel.ok("/channel", subscribers=["ann", "ben"])
        channel.say("old")
        return channel

    def assert_starts_empty(self, channel: Channel) -> None:
        """For a used channel that was created again for chen."""
        channel.say("new")
        self.assertEqual((channel.seen("chen"), channel.seen(""), channel.lists()), ({2: "new"}, {2: "new"}, [["chen"], [], []]))

    def listed(self, uid: str) -> list[str]:
        return [row["channel_id"] for row in self.server.post("/conversation/channels", {"uid": uid})[1]]


class StartsEmpty(Case):
    def test_after_every_deletion_and_through_every_creation(self) -> None:
        self.start()
        deletions: list[tuple[str, dict[str, int]]] = [
            ("/channel/delete", {}), ("/channel/delete", {"purge": 1}), ("/channel/info", {"disband": 1}),
            ("/channel", {"disband": 1}), ("/group/disband", {})]
        for number, (path, body) in enumerate(deletions):
            for batch in False, True:
                with self.subTest(path=path, body=body, batch=batch):
                    channel = self.used(f"class{number}{batch}")
                    channel.ok(path, **body)
                    if batch:
                        done = channel.ok("/channel/batch", channels=[{**channel.address, "subscribers": ["chen"]}])
                        self.assertEqual(done["data"]["failed"], [])
                    else:
                        channel.ok("/channel", subscribers=["chen"])
                    self.assertEqual(self.listed("ben"), [])
                    self.assert_starts_empty(channel)
                    self.assertEqual(channel.seen("ben"), NO_ACCESS)

    def test_every_type(self) -> None:
        self.start()
        for kind in *range(2, 11), 12:      # The ids of types 1 and 11 are pairs of users.
            with self.subTest(kind=kind):
                channel = self.used(kind=kind)
                channel.ok("/channel/delete")
                channel.ok("/channel/subscriber_add", subscribers=["dana"])
                self.assertEqual(channel.seen("dana"), NO_ACCESS)
                self.assertEqual(channel.post("/message/send", payload=b64("late"), wait=1)[1]["reason"], DISBANDED)
                channel.ok("/channel", subscribers=["chen"])
                self.assert_starts_empty(channel)

    def test_a_chat_with_an_agent(self) -> None:
        self.start()
        chat, to_bot = Channel(self.server, "chen@bot", 11), Channel(self.server, "bot", 11)
        to_bot.say("old", from_uid="chen")
        self.assertEqual(to_bot.seen("chen"), {1: "old"})
        chat.ok("/channel/delete")
        self.assertEqual(to_bot.seen("chen"), NO_ACCESS)
        self.assertEqual(chat.post("/channel")[0], 400, "such an id cannot be created")
        chat.ok("/channel/delete", purge=1)
        chat.ok("/channel/info", disband=0)
        to_bot.say("new", from_uid="chen")
        self.assertEqual(to_bot.seen("chen"), {2: "new"})

    def test_a_group_is_like_one_that_never_existed(self) -> None:
        self.start()
        sink, old, fresh = Sink(self.server), self.used(), Channel(self.server, "fresh")
        message = str(old.say("pinned")["message_id"])
        old.ok("/group/member", member="ann", role="owner")
        old.ok("/group/member", member="ben", mute_until=-1)
        old.ok("/group/settings", who_sends="admins", max_members=3)
        code = old.ok("/group/invite", login_uid="ann")["code"]
        old.ok("/message/pin", login_uid="ann", message_id=message, on=True)
        old.ok("/message/reaction", login_uid="ann", message_id=message, emoji="+1", on=True)
        old.ok("/channel/read", login_uid="ben", message_seq=2)
        old.ok("/profile/set", name="Last year")
        old.ok("/channel/blacklist_add", uids=["chen"])
        old.ok("/channel/whitelist_add", uids=["ann"])
        old.ok("/channel/retention", max_messages=5)
        old.ok("/channel/info", history="all", large=1, send_ban=1, ban=1)
        sink.drain()
        old.ok("/channel/delete")

        def state(channel: Channel) -> str:
            channel.ok("/channel", subscribers=["ben", "chen"])
            answers = [channel.get("/channel/info"), channel.lists(), channel.ok("/group/info"), channel.ok("/group/mutes"),
                       channel.ok("/channel/reads", login_uid="chen")["reads"],
                       channel.ok("/channel/messagesync", login_uid="chen", view="pinned")["messages"],
                       channel.ok("/profiles", channels=[channel.address]),
                       {**channel.get("/channel/retention"), "first_message_seq": 0, "max_message_seq": 0, "removing": 0}]
            return json.dumps(answers).replace(str(channel.address["channel_id"]), "")

        self.assertEqual(state(old), state(fresh))
        self.assertEqual(old.post("/group/join", login_uid="eve", code=code)[0], 403)
        self.assertEqual(sink.drain().rows, Sink(self.server).drain().rows)
        self.assertNotRegex(repr(sink.rows), "'ann'|Last year|pinned'")

    def test_a_room_forgets_its_moderation_and_settings(self) -> None:
        self.start()
        room = Channel(self.server, "stage", 9)
        room.ok("/channel", open=1, slow_mode=60)
        room.say("old")
        room.ok("/group/member", member="ann", role="admin")
        room.ok("/group/member", member="ben", mute_until=-1)
        room.ok("/channel/delete")
        self.assertEqual(room.post("/channel", open=1, history="joined")[0], 400)
        self.assertEqual(room.seen(""), {1: "old"}, "a refused creation has purged the room")
        room.ok("/channel", open=1)
        ben = wkproto.login(self.server.tcp, "ben")
        self.addCleanup(ben.close)
        self.assertEqual([ben.say("stage", 9, words)["reasonCode"] for words in ("one", "two")], [1, 1])
        self.assertEqual(room.seen("chen"), {2: "one", 3: "two"})
        self.assertEqual(room.post("/group/member", login_uid="ann", member="ben", mute_until=-1)[0], 403)

    def test_an_open_stream_and_a_connected_member_stay_behind(self) -> None:
        self.start()
        channel = self.used()
        ben, chen = (wkproto.login(self.server.tcp, uid) for uid in ("ben", "chen"))
        for client in ben, chen:
            self.addCleanup(client.close)
        channel.say("{}", from_uid="ann", client_msg_no="stream", is_stream=1)
        delta = {"from_uid": "ann", "client_msg_no": "stream", "event_type": "stream.delta", "payload": {"kind": "text", "delta": "hush"}}
        channel.ok("/message/event", **delta, event_id="1")
        channel.ok("/channel/delete")
        channel.ok("/channel", subscribers=["ann", "chen"])
        self.assertNotEqual(channel.post("/message/event", **delta, event_id="2")[0], 200)
        self.assertEqual(ben.say("class", 2, "hello")["reasonCode"], NOT_A_MEMBER)
        channel.say("new")
        for client in ben, chen:
            User(self.server, "ann", channel_id=client.uid, channel_type=1).send("last", client_msg_no="last")
            self.assertTrue(client.wait("RECV", clientMsgNo="last"))
        self.assertEqual([[word in repr(client.kept) for word in ("hush", "b'new'")] for client in (ben, chen)],
                         [[True, False], [False, True]])

    def test_racing_creations_keep_each_other_s_members_and_messages(self) -> None:
        self.start(storage={"sync": True})
        channel, uids = self.used(), [f"user{i}" for i in range(8)]

        def create(uid: str) -> None:
            channel.ok("/channel", subscribers=[uid])
            channel.say(uid)

        with concurrent.futures.ThreadPoolExecutor(len(uids)) as pool:
            for _ in range(10):
                channel.ok("/channel/delete")
                list(pool.map(create, uids))
                self.assertEqual((channel.lists()[0], sorted(channel.seen("").values())), (uids, uids))

    def test_a_creation_that_races_a_deletion_revives_nothing(self) -> None:
        self.start(storage={"sync": True})
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            for number in range(30):
                channel = self.used(f"class{number}")
                list(pool.map(channel.ok, ["/channel/delete", "/channel"]))
                self.assertEqual(channel.seen("ben"), NO_ACCESS)

    def test_after_a_restart_and_a_crash(self) -> None:
        self.start(storage={"sync": True})
        channel = self.used()
        channel.ok("/channel/delete")
        self.server.stop()
        self.server.start()
        channel.ok("/channel", subscribers=["chen"])
        self.server.kill()
        self.server.start()
        self.assert_starts_empty(channel)

    def test_an_import_does_not_fill_a_deleted_group(self) -> None:
        self.start()
        other = self.serve(OPTIONS, token="manager")
        Channel(other, "class").ok("/channel", subscribers=["chen"])
        channel = self.used()
        channel.ok("/channel/delete")
        bundle = str(other.root / "bundle")
        for server, words in (other, ["export", "--out", bundle]), (self.server, ["import", bundle]):
            server.stop()
            done = subprocess.run([srv.PROGRAM, *words, "--config", str(server.config)], capture_output=True, text=True, timeout=60,
                                  check=False)
        self.server.start()
        self.assertEqual((channel.seen("chen"), channel.seen("ben")), (NO_ACCESS, NO_ACCESS), done)


class ComesBack(Case):
    def test_with_disband_0(self) -> None:
        self.start()
        channel = self.used()
        for path in "/channel", "/channel/info":
            channel.ok("/channel/delete")
            channel.ok("/channel/info", large=1)
            self.assertEqual(channel.seen("ben"), NO_ACCESS)
            channel.ok(path, disband=0)
            self.assertEqual(channel.seen("ben"), {1: "old"})

    def test_in_the_dialect_of_version_2(self) -> None:
        for compat, disband in (["wukongim2"], 0), (["wukongim2", "wukongim3"], 1):
            self.start(compat=compat)
            channel = self.used()
            channel.ok("/channel/delete")
            channel.ok("/channel", subscribers=["chen"])
            self.assertEqual((channel.seen(""), channel.get("/channel/info")["disband"]), ({1: "old"}, disband))
            self.assertEqual(channel.lists()[0], ["ann", "ben", "chen"])

    def test_a_channel_that_was_not_deleted_keeps_everything(self) -> None:
        self.start()
        channel = self.used()
        channel.ok("/channel", subscribers=["chen"])
        self.assertEqual((channel.seen("ben"), channel.seen("chen")), ({1: "old"}, {1: "old"}))

    def test_a_user_is_never_purged(self) -> None:
        self.start()
        ann = Channel(self.server, "ann", 1)
        ann.ok("/channel/blacklist_add", uids=["eve"])
        ann.ok("/channel/info", disband=1)
        ann.ok("/channel")
        self.assertEqual((ann.get("/channel/info")["disband"], ann.lists()[1]), (0, ["eve"]))


class ErasedUid(Case):
    """visibility.py has its direct chats."""

    def test_the_next_holder_has_no_group_and_no_role(self) -> None:
        self.start()
        group, room = self.used(), Channel(self.server, "stage", 9)
        room.ok("/channel", open=1)
        for channel in group, room:
            channel.ok("/group/member", member="ben", role="admin")
        erase(self.server, "ben")
        group.say("new")
        self.assertEqual((group.seen("ben"), self.listed("ben")), (NO_ACCESS, []))
        group.ok("/channel/subscriber_add", subscribers=["ben"])
        for channel in group, room:
            self.assertEqual(channel.post("/group/member", login_uid="ben", member="ann", mute_until=-1)[0], 403)

    def test_the_next_holder_gets_no_earlier_command(self) -> None:
        self.start()
        group = self.used()
        targets = [group.address, {"channel_id": "ben", "channel_type": 1}, {"subscribers": ["ben", "chen"]}]

        def command(word: str) -> list[str]:
            for number, target in enumerate(targets):
                body = {**target, "from_uid": "ann", "payload": b64(f"{word}-number-{number}"), "header": {"sync_once": 1}}
                self.assertEqual(self.server.post("/message/send", body)[0], 200)

            def synced() -> list[str]:
                got = readable(json.dumps(self.server.post("/message/sync", {"uid": "ben", "limit": 100})[1]))
                self.assertEqual(got.count(word + "-number"), len(targets))
                return re.findall(r"(\w+)-number", got)
            words: list[str] = srv.eventually(synced)
            return words

        command("earlier")
        erase(self.server, "ben")
        group.ok("/channel/subscriber_add", subscribers=["ben"])
        self.assertEqual(command("later"), ["later"] * len(targets))


if __name__ == "__main__":
    unittest.main()
