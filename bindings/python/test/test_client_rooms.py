"""Live rooms in wkim.client, against a real server."""
import base64
import threading
import unittest
from unittest import mock

import wkim
from test_streaming import client_api, srv, urls
from wkim.client import SyncClient

ROOM, LIVE, LIMIT = "直播 a+b", 9, 60


class ClientRooms(srv.Running, unittest.TestCase):
    def setUp(self):
        self.server, self.online = client_api.serve(self, {"storage": {"sync": False}}), threading.Event()
        self.online.set()
        self.post("/channel", open=1, slow_mode=3600)

    def open(self, catch_up=True):
        (ws, api), token = urls(self.server), client_api.Caller(self.server, "bot", flag=0).token
        bot = SyncClient(ws, "bot", token=lambda: self.online.wait(LIMIT) and token, catch_up=api if catch_up else False)
        self.addCleanup(bot.close)
        return bot.__enter__()

    def post(self, path, **fields):
        self.assertEqual(self.server.post(path, {"channel_id": ROOM, "channel_type": LIVE, **fields})[0], 200)

    def say(self, texts, **fields):
        for text in texts:
            self.post("/message/send", from_uid="host", payload=base64.b64encode(text.encode()).decode(), **fields)

    def expect(self, room, texts):
        self.assertEqual("".join(room.receive(LIMIT).payload.decode() for _ in texts), texts)

    def away(self, meanwhile):
        self.online.clear()
        self.server.stop()
        self.server.start()
        meanwhile()
        self.online.set()

    def test_history_and_live_messages_merge_across_a_reconnect(self):
        bot = self.open()
        self.say("abc")
        room = bot.join(ROOM, history=2)
        self.assertRaisesRegex(wkim.Error, "EEXIST", bot.join, ROOM)
        bot.send(ROOM, "its own", channel_type=LIVE)
        self.assertRaisesRegex(wkim.Refused, "RATE_LIMIT", bot.send, ROOM, "too soon", channel_type=LIVE)
        self.say("d")
        self.expect(room, "bcd")
        self.away(lambda: self.say("ef"))
        self.expect(room, "ef")
        self.say("g")
        self.expect(room, "g")
        srv.wait_for(lambda: room.viewers() == 1)
        self.say("p", channel_id="bot", channel_type=1)
        self.expect(bot, "p")
        self.away(lambda: self.post("/channel", open=0))
        self.assertRaisesRegex(wkim.Refused, "NOT_SUBSCRIBER", room.receive, LIMIT)

    def test_a_slow_reader_keeps_the_newest_and_one_page_before_them(self):
        self.say("0")
        room = self.open().join(ROOM)
        with mock.patch.multiple("wkim._room", WAITING_MAX=2, PAGE=3):
            self.say("abcdefgh")
            srv.wait_for(lambda: [m.payload for m in room._room._waiting.copy()] == [b"g", b"h"])
            self.expect(room, "defgh")
        room.leave()
        self.assertEqual(list(room), [])
        srv.wait_for(lambda: room.viewers() == 0)

    def test_refusals_without_the_client_api(self):
        bot = self.open(catch_up=False)
        self.assertRaisesRegex(wkim.Refused, "NOT_SUBSCRIBER", bot.join, "unknown")
        self.assertRaisesRegex(wkim.Error, "catch_up", bot.join, ROOM, history=1)
        for _ in range(36):  # more than a burst, so reason 22 is retried
            bot.join(ROOM).leave()
        room = bot.join(ROOM)
        self.say("u", header={"no_persist": 1})
        self.expect(room, "u")
        self.assertRaisesRegex(wkim.Error, "ETIMEOUT", room.receive, 0)
        self.post("/channel/blacklist_add", uids=["bot"])
        self.assertRaisesRegex(wkim.Refused, "removed from the room.*DENYLIST", room.receive, LIMIT)
        self.assertTrue(bot.connected)
