"""Threads: which messages are replies, the views that show them, and what ends their index rows."""
import json
import random
import re
import shutil
import unittest

import client_api
import server as srv
import wkproto
from client_api import Caller
from manager import ACCOUNTS, Manager
from replies import SYNC, check_views_equal_history, outline, pages, say, seqs, whole
from test_export import export, run
from updates import ROOM, User, b64, edit

OPTIONS = {"search": {"on": False}, "storage": {"sync": False}, "api": {"metrics": True}}
VISITOR = "guest___vstr"


class Case(srv.Running, unittest.TestCase):
    def start(self, **options):
        self.server = client_api.serve(self, {**OPTIONS, **options})
        self.open_room()

    def open_room(self):
        self.backend = User(self.server, "ann")
        self.backend.ok("/channel", subscribers=["ann", "bob"], history="joined")
        self.ann, self.bob = Caller(self.server, "ann"), Caller(self.server, "bob")

    def say(self, root=None, **more):
        return say(self.server, root, **more)

    def login(self, caller):
        client = wkproto.login(self.server.tcp, caller.uid, flag=1, token=caller.token)
        self.addCleanup(client.close)
        return client

    def flood(self, roots, payload="hi"):
        """A reply to each root, or a plain message for None."""
        client = self.login(self.ann)
        for start in range(0, len(roots), 200):
            sent = [client.send("room", 2, payload, setting=wkproto.TOPIC, topic=f"re:{root}" if root else "")
                    for root in roots[start:start + 200]]
            self.assertEqual({client.wait("SENDACK", 60, clientSeq=number)["reasonCode"] for number in sent}, {1})
        client.close()

    def thread(self, root, reader=None):
        return seqs(whole(reader or self.ann, view="thread", root_seq=root))

    def id_of(self, seq):
        return self.backend.ok("/messages", message_seqs=[seq])["messages"][0]["message_idstr"]


class Views(Case):
    def test_only_the_plain_number_of_an_earlier_message_makes_a_reply(self):
        self.start()
        self.say()
        others = ["news", "re:", "re:0", "re:01", "re:+1", "re:1 ", "re: 1", "RE:1", "re:1x", "re:-1", "re:1.0", "re:١",
                  f"re:{2**64 + 1}", "re:15", "re:17"]   # the last two name themselves and a later message
        for topic in others:
            self.say(topic=topic)
        self.assertEqual((self.say(), self.say(1), self.say(18)), (17, 18, 19))
        self.assertEqual(outline(self.bob), {**dict.fromkeys(range(2, 18), 0), 1: 1})
        self.assertEqual([self.thread(root) for root in (1, 15, 17, 18, 99, 2**63 - 1)], [[18], [], [], [19], [], []])
        check_views_equal_history(self, self.bob)

    def test_a_request_without_a_view_gains_only_what_it_asks_for(self):
        self.start()
        for root in None, 1, 1, None:
            self.say(root)
        for window in {}, {"limit": 2}, {"start_message_seq": 5, "limit": 3}, {"start_message_seq": 1, "pull_mode": 1, "limit": 3}:
            plain, counted = (self.backend.ok(SYNC, **window, include=include) for include in ([], ["threads"]))
            self.assertEqual(list(plain), ["start_message_seq", "end_message_seq", "more", "messages"])
            self.assertEqual([message.pop("thread", None) for message in counted["messages"]],
                             [{"count": 2, "last_seq": 3} if seq == 1 else None for seq in seqs(plain["messages"])])
            self.assertEqual(counted, plain)
        self.assertNotIn("thread", self.bob.ok(SYNC, **ROOM, view="main")["messages"][0])
        [item] = self.bob.ok(SYNC + "batch", items=[ROOM], include=["threads", "reactions"])["items"]
        self.assertEqual((item["messages"][0]["thread"]["count"], item["messages"][0]["reactions"]), (2, []))

    def test_a_range_means_what_it_does_in_the_plain_history(self):
        self.start()
        for root in None, 1, None, 1, 1, None, 1:
            self.say(root)
        for start, end, up, limit, wanted in [(0, 0, 0, 2, ([5, 7], 1)), (0, 0, 1, 2, ([5, 7], 1)), (5, 2, 0, 9, ([4, 5], 0)),
                                              (2, 5, 1, 2, ([2, 4], 0)), (0, 5, 1, 1, ([2], 1)), (999, 0, 0, 1, ([7], 1)),
                                              (8, 0, 1, 9, ([], 0)), (2, 5, 0, 9, ([], 0)), (5, 2, 1, 9, ([], 0))]:
            page = self.backend.ok(SYNC, view="thread", root_seq=1, start_message_seq=start, end_message_seq=end,
                                   pull_mode=up, limit=limit)
            self.assertEqual((seqs(page["messages"]), page["more"]), wanted, (start, end, up))
        empty = self.backend.ok(SYNC, channel_id="nothing", view="main")
        self.assertEqual((empty["messages"], empty["more"]), ([], 0))

    def test_each_item_of_a_batch_has_its_own_view(self):
        self.start()
        self.say(self.say())
        self.assertEqual(self.server.post("/message/pin", {**ROOM, "message_id": self.id_of(2), "on": True})[0], 200)
        views = [{}, {"view": "main"}, {"view": "thread", "root_seq": 1}, {"view": "pinned"}]
        items = self.bob.ok(SYNC + "batch", items=[{**ROOM, **view} for view in views], include=["reactions"])["items"]
        self.assertEqual([seqs(item["messages"]) for item in items], [[1, 2], [1], [2], [2]])
        self.assertEqual(items, [{**ROOM, **self.bob.ok(SYNC, **ROOM, **view, include=["reactions"])} for view in views])
        self.assertEqual(self.bob.refusal(SYNC + "batch", items=[ROOM, {**ROOM, "view": "thread"}]), (400, "invalid_request"))

    def test_bad_requests_name_their_cause(self):
        self.start()
        for body, cause in [({"view": "Main"}, "view must be"), ({"view": "thread"}, "needs root_seq"), ({"view": 1}, "view"),
                            ({"view": "main", "root_seq": 1}, "root_seq is for"), ({"root_seq": 1}, "root_seq is for"),
                            ({"view": "thread", "root_seq": "1"}, "root_seq"), ({"view": "thread", "root_seq": -1}, "root_seq")]:
            for status, answer in self.backend.post(SYNC, **body), self.bob.call(SYNC, {**ROOM, **body}):
                self.assertEqual((status, cause in json.dumps(answer)), (400, True), (body, answer))
        self.say(self.say())
        for view in {"view": "main"}, {"view": "thread", "root_seq": 1}, {"include": ["threads"]}:
            self.assertEqual(Caller(self.server, "eve").refusal(SYNC, **ROOM, **view), (403, "channel_not_accessible"))

    def test_replies_to_a_root_that_the_reader_cannot_see_are_in_the_main_view(self):
        self.start()
        early, recalled, deleted = self.say(), self.say(), self.say()
        self.say(early)
        self.bob.ok("/conversations/clear", **ROOM, message_seq=early)
        self.backend.ok("/channel/subscriber_add", subscribers=["cat"])
        cat, expired = Caller(self.server, "cat"), self.say(expire=1)
        self.assertEqual([self.say(root) for root in (early, recalled, deleted, expired)], [6, 7, 8, 9])
        self.backend.ok("/message/revoke", message_id=self.id_of(recalled))
        self.backend.ok("/message/delete", message_seqs=[deleted])
        srv.eventually(lambda: self.assertEqual(outline(self.ann), {1: 2, 2: 1, 8: 0, 9: 0}))
        self.assertEqual(outline(self.bob), {2: 1, 4: 0, 6: 0, 8: 0, 9: 0})
        self.assertEqual((outline(cat), self.thread(early, cat)), (dict.fromkeys([6, 7, 8, 9], 0), [6]))
        for reader in self.backend, self.ann, self.bob, cat:
            check_views_equal_history(self, reader)

    def test_a_reply_stays_through_edits_and_recalls_and_ends_with_its_message(self):
        self.start(**ACCOUNTS)
        root = self.say()
        edited, recalled, deleted = self.say(root), self.say(root), self.say(root)
        self.say(root, uid="bob")
        self.say(root, expire=1)
        self.say(root, header={"sync_once": 1})
        self.backend.ok("/message/update", **edit(self.id_of(edited), "new"))
        self.backend.ok("/message/revoke", message_id=self.id_of(recalled))
        self.backend.ok("/message/delete", message_seqs=[deleted])
        self.assertEqual(Manager([self.server], "admin").call("POST", "user/erase", uid="bob")[0], 202)
        srv.eventually(lambda: self.assertEqual((outline(self.ann), self.thread(root)), ({root: 2}, [edited, recalled])), 60)
        check_views_equal_history(self, self.ann)
        self.backend.ok("/messages/retention", through_seq=edited)
        self.assertEqual((outline(self.ann), self.thread(root)), ({recalled: 0}, [recalled]))

    def test_the_reply_of_a_visitor_counts_as_long_as_the_history_shows_it(self):
        self.start(customerService={"visitorsOn": True})
        root = self.say()
        kept = self.say(root, uid="x" * 100 + VISITOR, expire=1)
        self.say(root, expire=1)
        srv.eventually(lambda: self.assertEqual(seqs(self.backend.history()), [root, kept]))
        self.assertEqual(outline(self.ann), {root: 1})

    def test_a_page_has_the_reactions_and_the_streamed_text_of_its_messages(self):
        self.start()
        root = self.say(client_msg_no="root", is_stream=1)
        reply = self.say(root, client_msg_no="reply", is_stream=1)
        for seq, number in (root, "root"), (reply, "reply"):
            self.bob.ok("/message/reaction", **ROOM, message_id=self.id_of(seq), emoji=number, on=True)
            self.backend.ok("/message/event", from_uid="ann", client_msg_no=number, event_id="1", event_type="stream.delta",
                            payload={"kind": "text", "delta": number})
        for view, number in ({"view": "main"}, "root"), ({"view": "thread", "root_seq": root}, "reply"):
            for reader in self.bob, User(self.server, "bob"), self.ann:
                [message] = reader.ok(SYNC, **ROOM, **view, include=["reactions", "threads"])["messages"]
                self.assertEqual(message["reactions"], [{"emoji": number, "count": 1, "mine": reader is not self.ann}])
                self.assertEqual((message["stream_data"], "thread" in message), (b64(number), number == "root"))

    def test_every_protocol_sends_and_receives_the_topic(self):
        self.start()
        root, bob = self.say(), self.login(self.bob)
        ann = wkproto.JsonClient(self.server.tcp, "ann", token=self.ann.token, deviceFlag=1)
        self.addCleanup(ann.sock.close)
        self.say(root)
        self.assertIn("result", ann.call("send", channelId="room", channelType=2, payload=b64("hi"), topic="re:1",
                                         setting={"topic": True}))
        self.assertEqual([bob.wait("RECV", messageSeq=seq).get("topic") for seq in (2, 3)], ["re:1"] * 2)
        bob.say("room", 2, "hi", setting=wkproto.TOPIC, topic="re:1")
        self.assertEqual([message["topic"] for message in whole(self.ann, view="thread", root_seq=root)], ["re:1"] * 3)

    def test_direct_chats_and_rooms_have_threads(self):
        self.start(customerService={"visitorsOn": True})
        stage = {"channel_id": "stage", "channel_type": 9}
        self.backend.ok("/channel", **stage, open=1)
        for sent, read, reader in (({"channel_id": "bob", "channel_type": 1}, {"channel_id": "ann", "channel_type": 1}, self.bob),
                                   (stage, stage, Caller(self.server, VISITOR, ""))):
            self.say(self.say(**sent), **sent)
            [root] = reader.ok(SYNC, **read, view="main", include=["threads"])["messages"]
            self.assertEqual(root["thread"], {"count": 1, "last_seq": 2})

    def test_the_views_equal_the_history_after_random_changes(self):
        self.start()
        rng, last, readers = random.Random(srv.SEED), self.say(), [self.backend, self.bob]
        for step in range(90):
            last = self.say(rng.choice([None, rng.randint(1, last + 1), max(1, last - 3)]))
            if rng.random() < 0.15:
                self.backend.ok("/message/delete", message_seqs=[rng.randint(1, last)])
            if step == 40:
                self.backend.ok("/channel/subscriber_add", subscribers=["cat"])
                readers.append(Caller(self.server, "cat"))
        self.bob.ok("/conversations/clear", **ROOM, message_seq=20)
        self.backend.ok("/messages/retention", through_seq=10)
        for reader in readers:
            check_views_equal_history(self, reader, limits=[7])


class Limits(Case):
    def rows_read(self, **request):
        def total():
            return int(re.search(r"^wkim_store_rows_read_total\S* (\d+)", self.server.call("GET", "/metrics")[1], re.M)[1])

        def cost():
            before = total()
            self.backend.ok(SYNC, limit=20, include=["threads", "reactions"], **request)
            return total() - before
        return min(cost() for _ in range(3))    # background work reads too

    def test_a_page_skips_a_thousand_replies_and_costs_no_more_with_further_ones(self):
        self.start()
        self.flood([None, None, 2] + [1] * 1100 + [2])
        self.bob.ok("/message/reaction", **ROOM, message_id=self.id_of(500), emoji="+1", on=True)
        views = {"view": "main"}, {"view": "thread", "root_seq": 1}, {"view": "thread", "root_seq": 2}
        before = [self.rows_read(**view) for view in views]
        self.assertLess(max(before[1:]), 150)
        self.flood([1] * 1400 + [None])
        for view, rows in zip(views, before, strict=False):
            srv.eventually(lambda view=view, rows=rows: self.assertLess(self.rows_read(**view), rows * 1.2 + 30))
        for up, wanted in (True, [([1, 2], 1002), ([], 2002), ([2505], 2505)]), (False, [([2505], 1505), ([], 505), ([1, 2], 1)]):
            self.assertEqual([(seqs(page["messages"]), page["through_seq"]) for page in pages(self.bob, up, 9, view="main")], wanted)
        self.assertEqual(whole(self.bob, view="main")[0]["thread"], {"count": 100, "last_seq": 2504})
        self.assertEqual(len(whole(self.bob, False, 1000, view="thread", root_seq=1)), 2500)

    def test_a_page_skips_four_mebibytes(self):
        self.start()
        self.flood([None] + [1] * 9, "x" * 500_000)
        self.assertEqual([page["through_seq"] for page in pages(self.bob, False, 9, view="main")], [4, 1])
        check_views_equal_history(self, self.backend, limits=[9])


class Index(Case):
    def test_it_survives_a_crash_and_is_rebuilt_by_an_import(self):
        self.start()
        root = self.say()
        self.say(root)
        self.server.kill()
        self.server.start()
        self.say(root)
        self.assertEqual(outline(self.bob), {root: 2})
        check_views_equal_history(self, self.bob)
        bundle = export(self.server)
        shutil.rmtree(self.server.root / "data")
        run(self.server, "import", bundle)
        self.server.start()
        self.assertEqual((outline(self.backend), self.thread(root, self.backend)), ({root: 2}, [2, 3]))


if __name__ == "__main__":
    unittest.main()
