"""Pinned messages: who pins, who sees them, how clients hear of a change, and what ends a pin."""
import base64
import json
import subprocess
import unittest

import client_api
import server as srv
import wkproto
from client_api import Caller
from feed import Sink
from fields import taken
from test_datasource import Source
from updates import ROOM, User, b64, edit, enable_hints

OPTIONS = {"clientApi": {"selfService": True}, "search": {"on": False}, "storage": {"sync": False}, "feed": {"on": True},
           "cluster": {"slotCount": 2}, "customerService": {"visitorsOn": True}}
STAGE = {"channel_id": "stage", "channel_type": 9}
FORBIDDEN, NO_ACCESS, NO_MESSAGE = (403, "forbidden"), (403, "channel_not_accessible"), (404, "message_not_found")
DONE = (200, {"status": 200})


class Client:
    """One user's requests about one channel, on the client port."""

    def __init__(self, server, uid, channel=ROOM, token=None):
        self.caller, self.channel, self.cursor = Caller(server, uid, token), channel, ""

    def ok(self, path, **body):
        return self.caller.ok(path, **self.channel, **body)

    def answer(self, path, **body):
        return self.caller.refusal(path, **self.channel, **body)

    def pin(self, message, on=True):
        return self.answer("/message/pin", message_id=message, on=on)

    def pinned(self, **more):
        return self.ok("/channel/messagesync", **{"view": "pinned", "limit": 20, **more})["messages"]

    def pins(self, **more):
        return [message["message_seq"] for message in self.pinned(**more)]

    def page(self, *include, **more):
        page = self.ok("/channel/messageupdates", update_cursor=self.cursor, include=["deletions", *include], **more)
        self.cursor = page["next_update_cursor"]
        return page

    def changed(self, *include):
        return self.page("pins", *include)["pins_changed"]


class Pins(srv.Running, unittest.TestCase):
    def start(self, **options):
        """A group that hides its history from newcomers.  ann owns it, and bob is a member."""
        self.server = client_api.serve(self, srv.merged(OPTIONS, options))
        self.author = User(self.server, "bob")
        self.backend("/channel", subscribers=["ann", "bob"], history="joined")
        self.backend("/group/member", member="ann", role="owner")
        self.ann, self.bob = Client(self.server, "ann"), Client(self.server, "bob")

    def backend(self, path, **body):
        status, answer = self.server.post(path, {**taken(path, ROOM), **body})
        self.assertEqual(status, 200, (path, answer))
        return answer

    def join(self, uid):
        self.backend("/channel/subscriber_add", subscribers=[uid])
        return Client(self.server, uid)

    def say_and_pin(self, count, **more):
        messages = [self.author.send(f"text {i}", **more) for i in range(count)]
        self.assertEqual([self.ann.pin(message) for message in messages], [DONE] * count)
        return messages

    def connect(self, client, **hints):
        connection = wkproto.login(self.server.tcp, client.caller.uid, flag=1, token=client.caller.token)
        self.addCleanup(connection.close)
        enable_hints(connection, **hints)
        return connection

    def test_only_admins_and_the_back_end_pin_in_a_group(self):
        self.start()
        message = self.author.send("rules")
        for on in True, False:
            self.assertEqual([self.bob.pin(message, on), Client(self.server, "eve").pin(message, on)], [FORBIDDEN, NO_ACCESS])
            self.assertEqual(self.author.refusal("/message/pin", message_id=message, on=on), FORBIDDEN)
        self.assertEqual(Client(self.server, "eve").answer("/channel/messagesync", view="pinned"), NO_ACCESS)
        self.backend("/group/member", member="bob", role="admin")
        self.assertEqual([self.bob.pin(message), self.bob.pin(message), self.ann.pins()], [DONE, DONE, [1]])
        self.assertEqual([self.ann.pin(message, False), self.ann.pin(message, False), self.bob.pins()], [DONE, DONE, []])
        self.backend("/message/pin", message_id=message, on=True)
        self.assertEqual(self.bob.pins(), [1])
        self.backend("/channel/delete")
        self.assertEqual(self.server.post("/message/pin", {**ROOM, "message_id": message, "on": True})[0], 403)
        self.backend("/message/pin", message_id=message, on=False)

    def test_bad_requests_name_their_cause_and_never_act_as_the_back_end(self):
        self.start()
        message = self.author.send("rules")
        body = {**ROOM, "message_id": message, "on": True}
        for change, word in (({"login_uid": ""}, "login_uid"), ({"login_uid": None}, "login_uid"), ({"login_uid": " "}, "login_uid"),
                             ({"loginUid": "bob"}, "login_uid"), ({"uid": "bob"}, "login_uid"), ({"enforce": True}, "login_uid"),
                             ({"login_uid": "____system"}, "login_uid"), ({"on": None}, "on is"), ({"message_id": "0"}, "message_id"),
                             ({"enfroce": True}, "enforce"), ({"channel_id": ""}, "channel_id"),
                             ({"channel_id": "bob", "channel_type": 1}, "a@b")):
            status, answer = self.server.post("/message/pin", {**body, **change})
            self.assertEqual((status, word in answer.get("msg", "")), (400, True), (change, answer))
        self.assertEqual([self.ann.pin("12345", on) for on in (True, False)], [NO_MESSAGE] * 2)
        self.assertEqual(self.ann.pins(), [])

    def test_a_client_pins_only_with_self_service(self):
        self.start(clientApi={"selfService": False})
        message = self.author.send("rules")
        self.assertEqual(self.ann.pin(message), (404, "not_configured"))
        self.backend("/message/pin", login_uid="ann", message_id=message, on=True)
        self.assertEqual(self.bob.pins(), [1])

    def test_either_user_of_a_direct_chat_pins(self):
        self.start()
        ann, bob = (Client(self.server, uid, {"channel_id": peer, "channel_type": 1}) for uid, peer in (("ann", "bob"), ("bob", "ann")))
        message = User(self.server, "ann", **ann.channel).send("our address")
        self.assertEqual([bob.pin(message), ann.pins(), ann.pin(message, False), bob.pins()], [DONE, [1], DONE, []])
        eve = Client(self.server, "eve", {"channel_id": "ann@bob", "channel_type": 1})
        self.backend("/message/pin", **eve.channel, message_id=message, on=True)
        self.assertEqual([eve.pin(message, False), eve.answer("/channel/messagesync", view="pinned")], [NO_ACCESS] * 2)
        self.assertEqual(bob.pins(), [1])

    def test_a_channel_has_twenty_pins_which_page_as_history(self):
        self.start()
        extra = self.author.send("one more")
        messages = self.say_and_pin(19)
        self.say_and_pin(1, expire=3600)
        self.assertEqual([self.ann.pin(extra), self.ann.pin(messages[0])], [(409, "limit_reached"), DONE])
        self.assertEqual([self.bob.pins(), self.bob.pins(limit=3)], [list(range(2, 22)), [19, 20, 21]])
        self.assertEqual(self.bob.pins(limit=2, start_message_seq=5, pull_mode=1), [5, 6])
        self.assertEqual(self.bob.pins(limit=2, start_message_seq=5, pull_mode=0), [4, 5])
        self.backend("/message/revoke", login_uid="bob", message_id=messages[0])
        self.assertEqual([self.ann.pin(messages[0]), self.ann.pin(extra)], [(422, "message_not_updatable"), DONE])
        self.assertEqual(self.bob.pins()[:2], [1, 3])

    def fill_a_direct_chat(self, **options):
        self.start(**options)
        ann, bob = (Client(self.server, uid, {"channel_id": peer, "channel_type": 1}) for uid, peer in (("ann", "bob"), ("bob", "ann")))
        messages = [User(self.server, "ann", **ann.channel).send(str(i)) for i in range(23)]
        self.assertEqual([ann.pin(message) for message in messages[:20]], [DONE] * 20)
        ann.ok("/conversations/clear", message_seq=20)
        self.assertEqual(ann.pin(messages[20]), (409, "limit_reached"))
        bob.ok("/conversations/clear", message_seq=2)
        return ann, bob, messages

    def test_pins_that_both_users_have_hidden_make_room(self):
        ann, bob, messages = self.fill_a_direct_chat()
        self.assertEqual([ann.pin(messages[20]), bob.pin(messages[21]), bob.pin(messages[22])], [DONE, DONE, (409, "limit_reached")])
        self.assertEqual([ann.pins(), bob.pins()], [[21, 22], list(range(3, 23))])

    def test_an_expired_pin_makes_room_although_retention_is_off(self):
        self.start()
        self.say_and_pin(19)

        def pin_a_brief_message():
            self.assertEqual(self.ann.pin(self.author.send("brief", expire=2)), DONE)
        srv.eventually(pin_a_brief_message)
        srv.wait_for(lambda: len(self.bob.pins()) == 19)
        self.say_and_pin(1)
        self.assertEqual(len(self.bob.pins()), 20)

    def test_a_newcomer_reads_downloads_and_reports_pins_and_nothing_else_from_before(self):
        self.start()
        shown_file, hidden_file = (self.author.ok("/file/upload", size=1, content_type="a/b")["file_id"] for _ in "12")
        shown, hidden = self.author.send(shown_file), self.author.send(hidden_file)
        self.author.ok("/message/reaction", message_id=shown, emoji="+", on=True)
        self.ann.pin(shown)
        cleo = self.join("cleo")
        self.backend("/group/member", member="cleo", role="admin")

        def admitted(message, file):
            return [cleo.answer("/file/links", file_ids=[file])[0], cleo.answer("/message/report", message_id=message)[0]]
        [row] = cleo.pinned(include=["reactions"])
        self.assertEqual((row["payload"], row["reactions"]), (b64(shown_file), [{"emoji": "+", "count": 1, "mine": False}]))
        self.assertEqual([admitted(shown, shown_file), admitted(hidden, hidden_file)], [[200, 200], [403, 404]])
        self.assertEqual(cleo.answer("/file/links", file_ids=[shown_file, hidden_file]), NO_ACCESS)
        self.assertEqual(cleo.ok("/channel/messagesync", limit=20)["messages"], [])
        self.assertEqual(cleo.ok("/messages", message_seqs=[1], message_ids=[int(shown)])["messages"], [])
        self.assertEqual([cleo.answer("/message/reaction", message_id=shown, emoji="+", on=True),
                          cleo.answer("/message/reactions", message_id=shown, emoji="+"), cleo.pin(hidden)], [NO_MESSAGE] * 3)
        self.assertEqual([cleo.pin(shown, False), cleo.pin(shown, False), self.bob.pins()], [DONE, DONE, []])
        self.assertEqual(admitted(shown, shown_file), [403, 404])

    def test_a_clear_and_a_ban_hide_pins(self):
        self.start()
        first, _ = self.say_and_pin(2)
        self.ann.ok("/conversations/clear", message_seq=1)
        self.assertEqual([self.ann.pins(), self.bob.pins(), self.ann.pin(first, False)], [[2], [1, 2], NO_MESSAGE])
        self.backend("/channel/blacklist_add", uids=["bob"])
        self.assertEqual(self.bob.answer("/channel/messagesync", view="pinned"), NO_ACCESS)

    def test_the_cursor_and_the_feed_follow_every_change_of_a_pin(self):
        self.start(retention={"on": True, "scanInterval": "1s"})
        sink = Sink(self.server).drain()
        messages = self.say_and_pin(5)
        other = self.author.send("not pinned")
        self.say_and_pin(1, is_stream=1, client_msg_no="answer")
        cleo = self.join("cleo")
        self.assertEqual([cleo.changed(), cleo.changed()], [True, False])

        def after(change, changed, pins, *include):
            change()
            self.assertEqual([cleo.changed(*include), cleo.changed(*include), cleo.pins()], [changed, False, pins])
            self.assertEqual(sink.drain().of("channel", "room")[()].get("pins"), [str(seq) for seq in pins] or None)

        def event(kind, **more):
            self.author.ok("/message/event", from_uid="bob", client_msg_no="answer", event_id=kind, event_type="stream." + kind, **more)

        def react(emoji):
            return lambda: self.author.ok("/message/reaction", message_id=messages[1], emoji=emoji, on=True)
        everything = [1, 2, 3, 4, 5, 7]
        after(lambda: self.ann.pin(messages[0]), False, everything)
        after(lambda: self.author.ok("/message/update", **edit(other, "new")), False, everything)
        after(lambda: self.author.ok("/message/update", **edit(messages[0], "new")), True, everything)
        self.assertEqual(cleo.pinned()[0]["payload"], b64("new"))
        after(react("a"), False, everything)
        after(react("b"), True, everything, "reactions")
        event("delta", payload={"kind": "text", "delta": "so far"})
        self.assertEqual(base64.b64decode(cleo.pinned()[-1]["stream_data"]), b"so far")
        after(lambda: event("finish"), True, everything)
        after(lambda: self.ann.pin(messages[4], False), True, [1, 2, 3, 4, 7])
        after(lambda: self.author.ok("/message/revoke", message_id=messages[3]), True, [1, 2, 3, 7])
        after(lambda: self.backend("/message/delete", message_seqs=[3]), True, [1, 2, 7])
        after(lambda: self.backend("/messages/retention", through_seq=2), True, [7])
        after(lambda: self.backend("/messages/retention", through_seq=4), False, [7])
        after(lambda: self.backend("/message/delete", message_seqs=[7]), True, [])
        srv.eventually(lambda: self.say_and_pin(1, expire=2))
        srv.wait_for(lambda: "pins" not in sink.drain().of("channel", "room")[()])
        self.assertEqual([cleo.changed(), cleo.pins()], [True, []])

    def test_one_page_of_a_long_catch_up_reports_the_change(self):
        self.start()
        messages = [self.author.send("old") for _ in range(5)]
        self.bob.page()
        for i, message in enumerate(messages):
            self.author.ok("/message/update", **edit(message, "new"))
            if i == 2:
                self.ann.pin(messages[0])
        self.assertEqual([self.bob.page("pins", limit=2)["pins_changed"] for _ in range(3)], [False, True, False])

    def test_members_get_a_hint_and_other_programs_notice_nothing(self):
        self.start()
        message = self.author.send("rules", header={"red_dot": 1})
        connection = self.connect(self.bob)
        self.bob.page()
        before = self.ann.caller.ok("/conversation/sync", msg_count=5)
        self.ann.pin(message)
        self.assertEqual(json.loads(connection.wait("EVENT", event="channel_updated")["data"]), ROOM)
        page = self.bob.page("reactions", "reads")
        self.assertEqual((page["updates"], page["reset_required"], "pins_changed" in page), ([], False, False))
        self.assertEqual([(row["unread"], row["recents"]) for row in self.ann.caller.ok("/conversation/sync", msg_count=5)],
                         [(row["unread"], row["recents"]) for row in before])

    def test_a_rooms_admins_pin_and_its_pages_say_so(self):
        self.start()
        self.backend("/channel", **STAGE, open=1)
        self.backend("/group/member", **STAGE, member="mod", role="admin")
        host = User(self.server, "host", **STAGE)
        mod, fan, guest = Client(self.server, "mod", STAGE), Client(self.server, "fan", STAGE), Client(self.server, "g___vstr", STAGE, "")
        message = host.send("welcome")
        viewer = self.connect(fan, changes=True)
        self.assertEqual(viewer.join("stage"), 1)

        def next_page():
            while (page := json.loads(viewer.wait("EVENT", event="messages_changed")["data"]))["from"] == page["to"]:
                pass
            return page
        self.assertEqual([fan.pin(message), mod.pin(message), next_page().get("pins_changed")], [FORBIDDEN, DONE, True])
        host.ok("/message/reaction", message_id=message, emoji="+", on=True)
        self.assertNotIn("pins_changed", next_page())
        self.assertEqual([fan.pins(), guest.pins()], [[1], [1]])
        for _ in range(200):
            host.send("chatter")
        self.assertEqual([fan.pins(), guest.pins()], [[1], []])

    def test_only_the_back_end_pins_in_a_group_of_a_data_source(self):
        source = Source()
        self.addCleanup(source.close)
        source.group("room", ["ann", "bob"])
        self.server = client_api.serve(self, {**OPTIONS, "datasource": {"addr": source.url, "membersOn": True, "requestTimeout": "20s"}})
        message, ann = User(self.server, "ann").send("rules"), Client(self.server, "ann")
        self.assertEqual(ann.pin(message), FORBIDDEN)
        self.backend("/message/pin", message_id=message, on=True)
        self.assertEqual([ann.pins(), Client(self.server, "eve").answer("/channel/messagesync", view="pinned")], [[1], NO_ACCESS])

    def test_erasure_and_purge_end_pins(self):
        self.start()
        self.say_and_pin(1)
        self.ann.pin(User(self.server, "ann").send("stays"))
        self.ann.page()
        self.assertEqual(self.server.call("POST", "/manager/v1/user/erase", {"uid": "bob"}, port="manager")[0] // 100, 2)
        srv.wait_for(lambda: self.ann.pins() == [2], 60)
        self.assertTrue(self.ann.changed())
        self.backend("/channel/delete", purge=1)
        self.backend("/channel", subscribers=["ann"])
        self.assertEqual(self.ann.pins(), [])
        self.assertNotIn("pins", Sink(self.server).drain().of("channel", "room")[()])

    def test_a_bundle_carries_pins(self):
        self.start()
        messages = self.say_and_pin(3)
        self.ann.pin(messages[1], False)
        User(self.server, "ann", channel_id="bob", channel_type=1).ok(
            "/message/pin", message_id=User(self.server, "bob", channel_id="ann", channel_type=1).send("hi"), on=True)
        self.server.stop()
        old, self.server = self.server, self.serve({**OPTIONS, "cluster": {"slotCount": 3}}, start=False)
        for server, words in (old, ["export", "--out"]), (self.server, ["import"]), (self.server, ["import", "--merge"]):
            subprocess.run([srv.PROGRAM, *words, old.root / "bundle", "--config", server.config], check=True, capture_output=True, timeout=120)
        self.server.start()
        sink = Sink(self.server).drain()
        self.assertEqual([m["message_idstr"] for m in User(self.server, "ann").history(view="pinned", limit=20)], messages[::2])
        self.assertEqual(sorted(row["pins"] for key, row in sink.rows.items() if key[0] == "channel" and "pins" in row), [["1"], ["1", "3"]])


if __name__ == "__main__":
    unittest.main()
