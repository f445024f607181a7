"""message_updates.show: changes go to the connections that show their chat.  visibility.py checks who may get them."""
import json
import time
import unittest

import access
import client_api
import server as srv
import wkproto
from client_api import Caller
from shown import Chat, Listener, check_audiences
from updates import ROOM, User, edit, show

QUICK = {"search": {"on": False}, "storage": {"sync": False}}


class Shown(srv.Running, unittest.TestCase):
    def test_each_connection_gets_what_it_has_asked_for(self) -> None:
        server = client_api.serve(self, QUICK)
        for channel_type in 1, 2:
            check_audiences(self, server, server, channel_type)

    def test_a_list_that_is_withdrawn_or_refused_leaves_ordinary_hints(self) -> None:
        server = client_api.serve(self, QUICK)
        chat = Chat(server, 2)
        listeners = []
        for channels, answer in (
                (None, "0"), (b"[", "channels is a list"), (b"{}", "channels is a list"), ([7], "channel_id"),
                ([{"channel_id": "", "channel_type": 2}], "channel_id"), ([{"channel_id": "a", "channel_type": 256}], "channel_type"),
                ([{**chat.channel, "reads": 1}], "reads"), ([chat.channel] * 129, "128"), (b" " * 40000, "32 KiB")):
            listeners.append(Listener(self, server, chat.caller, [chat.channel] * 128))
            self.assertIn(answer, json.dumps(show(listeners[-1].client, channels)))
        showing = Listener(self, server, chat.caller, [chat.channel])
        chat.ann.ok("/message/reaction", message_id=chat.message, emoji="like", on=True)
        showing.await_page("like")
        for one in listeners:
            self.assertTrue(one.client.wait("EVENT", event="channel_updated"))
            self.assertEqual(one.pages(), [])

    def test_json_rpc(self) -> None:
        server = client_api.serve(self, QUICK)
        chat = Chat(server, 2)
        client = wkproto.JsonClient(server.tcp, chat.ben.uid, token=chat.caller.token, deviceFlag=1)
        self.addCleanup(client.close)
        for name, data, answer in ("enable", {"enabled": True}, "ready"), ("show", {"channels": [chat.channel]}, "shown"):
            client.sock.sendall(json.dumps({"method": "event", "params": {"type": f"message_updates.{name}", "data": json.dumps(data)}}).encode())
            self.assertEqual(client.next()["params"]["type"], f"message_updates.{answer}")
        payload = chat.edit("second")
        hint, page = client.next()["params"], client.next()["params"]
        self.assertEqual((hint["id"], page["id"], json.loads(page["data"])["updates"][0]["payload"]), ("carried", "messages_changed", payload))

    def test_a_reader_who_may_see_only_a_part_of_a_page_finds_a_gap(self) -> None:
        server = client_api.serve(self, QUICK)
        chat = Chat(server, 2)
        chat.ann.send("second")
        chat.caller.ok("/conversations/clear", **chat.channel, message_seq=1)
        one, cursor = Listener(self, server, chat.caller, [chat.channel]), chat.cursor()
        chat.ann.ok("/message/delete", message_seqs=[1, 2])
        first = one.await_page("to")
        self.assertEqual((first.get("deleted"), first["from"] > cursor[:16]), (None, True))

    def test_a_page_needs_a_fresh_answer_of_the_data_source(self) -> None:
        for expiry, pushes in ("1h", True), ("1ms", False):
            source, lists = access.data_source(self)
            server = client_api.serve(self, {**QUICK, "datasource": {**source, "cacheExpire": expiry}})
            ann = User(server, "ann")
            lists["getSubscribers", "room"] = ["ann", "ben"]
            message, ben = ann.send("first"), Caller(server, "ben")
            one = Listener(self, server, ben, [ROOM])
            ben.ok("/channel/messagesync", **ROOM)
            lists["getSubscribers", "room"] = ["ann"]
            time.sleep(0.002)   # the shorter expiry
            ann.ok("/message/update", **edit(message, "secret"))
            self.assertEqual("updates" in one.await_page("room"), pushes)
            self.assertEqual(ben.call("/channel/messagesync", ROOM)[0], 200 if pushes else 403)

    def test_without_the_client_api_nothing_is_pushed(self) -> None:
        server = self.serve({**QUICK, "tokenAuthOn": True})
        chat = Chat(server, 2)
        one = Listener(self, server, chat.caller, [chat.channel])
        chat.edit("second")
        chat.ann.ok("/channel/read", message_seq=1)
        srv.eventually(lambda: self.assertEqual(one.hints(), {("message_updated",) * 2, ("channel_updated",) * 2}))
        self.assertEqual(one.pages(), [])


if __name__ == "__main__":
    unittest.main()
