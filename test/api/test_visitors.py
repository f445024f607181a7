#!/usr/bin/env python3
"""What visitors, who need no token, may take of a node and of its users (docs/operations/security.md).

usage: python3 test/api/test_visitors.py
"""
import contextlib
import json
import re
import select
import signal
import socket
import struct
import time
import unittest

import server as srv
import wkproto
from test_metrics import scrape
from limited import AUTH_FAIL, NOT_ALLOW_SEND, RATE_LIMIT, TEXT, WS_CLOSE, Limited, b64, request
from test_websocket import PING, UPGRADE, frame

LONG = {"visitorsMaxPayload": "1MiB"}       # one message spends the budget of many seconds


def data_segments_in(sock):
    """How many TCP segments with data have arrived. Unlike the number of reads, it does not depend on when we read."""
    offset = 152                            # of tcpi_data_segs_in in struct tcp_info
    return struct.unpack_from("I", sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, offset + 4), offset)[0]


class Visitors(Limited, unittest.TestCase):
    def slow_user(self, server, uid, port):
        """One that speaks JSON-RPC on "tcp" or "ws" and reads only when told: a function that reads up to a text,
        and tells how many bytes came before it.  With may_close it also stops at a close, and returns all bytes."""
        self.ok(server, "/user/token", {"uid": uid, "token": "t", "device_flag": 0, "device_level": 0})
        sock, login = self.narrow_socket(getattr(server, port)), request("connect", uid=uid, token="t")
        heard = bytearray()

        def read_up_to(text, may_close=False):
            searched = 0
            while heard.find(text.encode(), searched) < 0:
                searched, more = max(0, len(heard) - len(text)), sock.recv(1 << 20)
                if may_close and not more:
                    break
                heard.extend(more or self.fail(uid + " was closed"))
            return heard if may_close else heard.index(text.encode())

        sock.sendall(UPGRADE + frame(TEXT, login) if port == "ws" else login)
        read_up_to("reasonCode")
        return read_up_to

    def narrow_socket(self, address):
        sock = socket.socket()
        self.addCleanup(sock.close)
        sock.settimeout(20)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 256)     # the node's socket takes little, too
        sock.connect(address)
        return sock

    def test_visitors_need_a_token_when_they_are_switched_off(self):
        for on, want in ((True, 1), (False, AUTH_FAIL)):
            server = self.serve({"tokenAuthOn": True, "customerService": {"visitorsOn": on}})
            self.assertEqual(self.connack(server, "guest1___vstr")[1], want)
            server.stop()
            self.assertEqual("customerService.visitorsOn is true, so visitors sign in without a token" in server.tail(1000), on)

    def test_a_visitor_has_few_connections(self):
        server = self.with_visitors()
        many = [self.connack(server, "eve___vstr", device="d%d" % i) for i in range(9)]
        self.assertEqual([reason for _, reason in many], [1] * 8 + [RATE_LIMIT])
        # one that is pushed out gets messages for a while, so it makes no room at once
        self.assertEqual(self.connack(server, "eve___vstr", device="d0")[1], RATE_LIMIT)
        many[0][0].close()
        srv.eventually(lambda: self.assertEqual(self.connack(server, "eve___vstr", device="d0")[1], 1))
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        self.assertEqual([self.connack(server, "ann", token="t", device="d%d" % i)[1] for i in range(9)], [1] * 9)

    def test_visitors_leave_most_places_to_users(self):
        server = self.with_visitors({"limits": {"maxConnections": 40}})
        many = [self.connack(server, "v%d___vstr" % i) for i in range(12)]
        self.assertEqual([reason for _, reason in many], [1] * 10 + [RATE_LIMIT] * 2)
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        self.assertEqual(self.connack(server, "ann", token="t")[1], 1)
        many[0][0].close()
        srv.eventually(lambda: self.assertEqual(self.connack(server, "eve___vstr")[1], 1))

    def test_visitors_that_end_their_rest_together_go_on_in_turns(self):
        server = self.with_visitors({"limits": {"shards": 1},
                                     "customerService": {"visitorsBytesPerSecond": "64KiB", **LONG}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann = self.opened(server.tcp, request("connect", uid="ann", token="t", deviceFlag=0), True)[0]
        crowd = [self.opened(server.tcp, request("connect", uid="v%d___vstr" % i), True)[0] for i in range(600)]
        self.connack(server, "eve___vstr")[0].say("bob", 1, "x" * 400000)      # all rest for seconds
        for sock in crowd:
            sock.sendall(b'{}{"method":"ping","id":"late","x":[' + b"{}," * 600 + b"0]}")
        poll = select.poll()
        heard = {sock: sock.recv(4096) for sock in crowd}
        for sock in crowd:
            self.assertIn(b'"error"', heard[sock])
            poll.register(sock, select.POLLIN)
        poll.poll(30000)
        ann.sendall(request("ping"))
        ann.recv(4096)
        if srv.TIMED:
            self.assertLess(len(poll.poll(0)), len(crowd))
        for sock in crowd:
            self.assertTrue(b'"late"' in heard[sock] or b'"late"' in sock.recv(4096))

    def crowd_that_owes_a_recvack(self):
        """(server, 600 visitors, a function that makes their message due again in one round and waits for the first)"""
        server = self.with_visitors({"limits": {"shards": 1},
                                     "messageRetry": {"interval": "2s", "scanInterval": "100ms", "maxCount": 5}})
        uids = ["v%d___vstr" % i for i in range(600)]
        crowd = [self.opened(server.tcp, request("connect", uid=uid), True)[0] for uid in uids]
        self.ok(server, "/channel", {"channel_id": "hall", "channel_type": 2, "subscribers": uids + ["bob"]})
        self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": "hall", "channel_type": 2, "payload": b64("hi")})
        poll = select.poll()
        self.early_resends = 0                      # a slow test finds some with the first RECV
        for sock in crowd:
            heard = sock.recv(4096)
            self.assertIn(b'"recv"', heard)
            self.early_resends += heard.count(b'"recv"') - 1
            poll.register(sock, select.POLLIN)

        def resend():
            server.process.send_signal(signal.SIGSTOP)
            time.sleep(2.5)
            server.process.send_signal(signal.SIGCONT)
            poll.poll(30000)
            return poll

        return server, crowd, resend

    @srv.timed
    def test_visitors_are_written_to_in_turns(self):
        server, crowd, resend = self.crowd_that_owes_a_recvack()
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann = self.opened(server.tcp, request("connect", uid="ann", token="t", deviceFlag=0), True)[0]
        for _ in range(3):              # a test that is held up finds all of them served
            poll = resend()
            ann.sendall(request("ping"))
            ann.recv(4096)
            served = len(poll.poll(0))
            for sock in crowd:
                self.assertIn(b'"recv"', sock.recv(4096))
            if served < len(crowd):
                return
        self.fail("the user waited for all writes to visitors")

    def test_what_waits_for_its_turn_is_written_before_the_end(self):
        server, crowd, resend = self.crowd_that_owes_a_recvack()
        resend()
        for sock in crowd:
            sock.shutdown(socket.SHUT_WR)
        # Resends are read again in batches, so only those that the server has queued must arrive.
        arrived = sum(sock.makefile("rb").read().count(b'"recv"') for sock in crowd)
        self.assertGreater(arrived, 0)
        self.assertEqual(scrape(server).get("wkim_retry_total"), self.early_resends + arrived)

    def test_what_a_visitor_sends_before_its_goodbye_is_stored(self):
        server = self.with_visitors()
        sock, heard = self.opened(server.ws, UPGRADE + frame(TEXT, request("connect", uid="eve___vstr")), True)
        while b"reasonCode" not in heard:
            heard += sock.recv(4096) or self.fail("it was closed after %r" % heard)
        sock.sendall(b"".join(frame(TEXT, request("send", channelId="ann", channelType=1, payload=b64("x" * n)))
                              for n in (45000, 45000, 1, 1)) + WS_CLOSE)        # it has to rest after the second
        srv.eventually(lambda: self.assertEqual(
            [(c["channel_id"], c["last_msg_seq"]) for c in self.ok(server, "/conversation/sync", {"uid": "ann", "msg_count": 1})],
            [("eve___vstr", 4)]))
        srv.eventually(lambda: self.assertFalse(server.call("GET", "/connz")[1]["connections"]))

    def test_frames_for_an_old_visitor_leave_one_by_one(self):
        server = self.with_visitors()
        sock = self.opened(server.tcp, wkproto.connect_frame("eve___vstr", version=3), True)[0]

        def segments_of_20_pongs():
            before, pongs = data_segments_in(sock), b""
            sock.sendall(b"\x70" * 20)
            while len(pongs) < 20:
                pongs += sock.recv(100) or self.fail("it was closed")
            return data_segments_in(sock) - before

        # A shard that has used up the visitors' time slice writes all that waits at once, so not every burst is paced.
        srv.eventually(lambda: self.assertGreaterEqual(segments_of_20_pongs(), 10))

    def test_visitors_that_acknowledge_nothing_are_sent_little_again(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "customerService": {"visitorsBytesPerSecond": "64KiB"},
                             "messageRetry": {"interval": "200ms", "scanInterval": "100ms", "maxCount": 3}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        got = {}
        for uid, least in (("ann", 40), ("eve___vstr", 11)):
            client = self.connack(server, uid, token="t", ack=False)[0]
            for _ in range(10):
                self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": uid, "channel_type": 1,
                                                  "payload": b64("x" * 200000)})
            self.assertTrue(all(client.wait("RECV") for _ in range(least)), uid)
            got[uid] = least + sum(1 for _ in iter(lambda: client.wait("RECV", 2), None))
        self.assertEqual(got["ann"], 40)
        if srv.TIMED:
            self.assertIn(got["eve___vstr"], range(11, 25))

    def test_a_burst_of_visitors_is_less_than_the_output_of_a_user_holds(self):
        server = self.with_visitors({"customerService": LONG})
        many = [self.connack(server, "v%d___vstr" % i)[0] for i in range(8)]
        for visitor in many:
            visitor.send("ann", 1, "x" * 700000, "no")
        taken = sum(visitor.wait("SENDACK")["reasonCode"] == 1 for visitor in many)
        self.assertGreater(taken, 0)
        if srv.TIMED:
            self.assertIn(taken, range(1, 5))

    def test_the_name_of_a_visitor_counts_as_json_would_have_it(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "customerService": {"visitorsBytesPerSecond": "64KiB"}})
        for name, waits in (("eve", False), ("\x01" * 248, True)):
            eve = self.connack(server, name + "___vstr", device="d")[0]
            with server.paused():
                for i in range(32):
                    eve.send("ann", 1, "x", "no%d" % i)
            self.assertEqual([eve.wait("SENDACK")["reasonCode"] for _ in range(32)], [1] * 32)
            self.assertEqual(self.limited(server, "visitors") > 0, waits)

    def test_one_receiver_gets_a_share_of_the_budget_of_visitors(self):
        server = self.with_visitors({"customerService": LONG})
        many = [self.connack(server, "v%d___vstr" % i)[0] for i in range(4)]
        self.assertEqual(many[0].say("ann", 1, "x" * 700000)["reasonCode"], 1)      # hers of ten seconds
        self.assertEqual(many[1].say("ann", 1, "x")["reasonCode"], RATE_LIMIT)
        self.assertEqual(many[2].say("ann|7", 3, "x")["reasonCode"], RATE_LIMIT)
        # Receivers are told apart by a hash, so one in a thousand shares hers.
        self.assertTrue(any(many[3].say(uid, 1, "x")["reasonCode"] == 1 for uid in ("bob", "cy")))

    def test_visitors_pay_for_the_receivers_of_large_channels(self):
        server = self.with_visitors({"customerService": {"visitorsSendPerSecond": 10}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        for channel, size in (("hall", 20000), ("room", 300)):
            self.ok(server, "/channel", {"channel_id": channel, "channel_type": 6,
                                         "subscribers": ["u%d" % i for i in range(size)]})
        ann, eve = (self.connack(server, uid, token="t")[0] for uid in ("ann", "eve___vstr"))
        sent = [eve.send("hall", 6, "x") for _ in range(2)]         # each is its share of 8 seconds
        self.assertEqual([eve.wait("SENDACK", clientSeq=n)["reasonCode"] for n in sent], [1, RATE_LIMIT])
        self.assertEqual(ann.say("hall", 6, "x")["reasonCode"], 1)
        self.assertEqual(eve.say("nobody", 6, "x")["reasonCode"], 1)
        srv.eventually(lambda: self.assertEqual(eve.say("room", 6, "x")["reasonCode"], 1))

    def test_no_list_is_loaded_to_refuse_a_visitor(self):
        server = self.with_visitors({"api": {"metrics": True}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        self.ok(server, "/channel", {"channel_id": "g", "channel_type": 2,
                                     "subscribers": ["ann", "denied___vstr", "member___vstr", "allowed___vstr"]})
        for channel, kind, uids in (("g", 2, "blacklist"), ("ann", 1, "blacklist"), ("g", 2, "whitelist")):
            self.ok(server, "/channel/%s_add" % uids, {"channel_id": channel, "channel_type": kind, "uids": [
                "denied___vstr" if uids == "blacklist" else "allowed___vstr"]})
        server.stop()
        server.start()

        def reason(name, channel, kind):
            return self.connack(server, name + "___vstr")[0].say(channel, kind, "x")["reasonCode"]

        self.assertEqual([reason(name, "g", 2) for name in ("eve", "denied", "member")], [3, 4, 13])
        self.assertEqual(reason("denied", "ann", 1), 4)
        self.assertEqual(self.counted(server, 'wkim_tag_cache_total{result="miss"}'), 0)
        self.assertEqual(reason("allowed", "g", 2), 1)

    def assert_budget_is_reached(self, reasons, usual):
        """A slow node may not reach it; unit/im/message/test_read_budget.c does so on virtual time."""
        self.assertEqual(set(reasons), {usual, RATE_LIMIT})

    @srv.timed
    def test_visitors_pay_for_the_long_lists_that_their_messages_load(self):
        server = self.with_visitors({"limits": {"shards": 1}, "conversation": {"on": False}})
        halls, members = ["hall%d" % i for i in range(24)], ["u%d" % i for i in range(20000)]
        for hall in halls:
            self.ok(server, "/channel", {"channel_id": hall, "channel_type": 3, "subscribers": members})
        server.stop()
        server.start()
        visitors = [self.connack(server, hall + "___vstr")[0] for hall in halls]
        for visitor, hall in zip(visitors, halls):
            visitor.send(hall, 3, "x")
        self.assert_budget_is_reached([visitor.wait("SENDACK")["reasonCode"] for visitor in visitors], 1)
        for visitor, hall in zip(visitors, halls):
            srv.eventually(lambda: self.assertEqual(visitor.say(hall, 3, "x")["reasonCode"], 1))

    def channels(self, server, count, size):
        for i in range(count):
            self.ok(server, "/channel", {"channel_id": "c%d" % i, "channel_type": 6,
                                         "subscribers": ["u%d" % k for k in range(size)]})

    def test_a_message_of_a_visitor_may_be_too_long_for_so_many(self):
        server = self.with_visitors()
        self.channels(server, 1, 190)
        eve = self.connack(server, "eve___vstr")[0]
        self.assertEqual(eve.say("c0", 6, "x" * 50000)["reasonCode"], RATE_LIMIT)
        self.assertEqual(eve.say("c0", 6, "x" * 5000)["reasonCode"], 1)

    def test_a_member_has_one_share_for_all_its_channels(self):
        server = self.with_visitors({"customerService": LONG})
        self.channels(server, 2, 3)
        self.ok(server, "/channel", {"channel_id": "other", "channel_type": 6, "subscribers": ["ann"]})
        many = [self.connack(server, "v%d___vstr" % i)[0] for i in range(3)]
        self.assertEqual(many[0].say("c0", 6, "x" * 700000)["reasonCode"], 1)       # theirs of ten seconds
        self.assertEqual(many[1].say("c1", 6, "x")["reasonCode"], RATE_LIMIT)
        self.assertEqual(many[2].say("other", 6, "x")["reasonCode"], 1)

    def test_a_payload_that_is_too_long_takes_nothing_from_other_visitors_of_its_receiver(self):
        server = self.with_visitors()
        eve, joe = (self.connack(server, name + "___vstr")[0] for name in ("eve", "joe"))
        self.assertEqual(eve.say("ann", 1, "x" * 600000)["reasonCode"], NOT_ALLOW_SEND)
        self.assertEqual(joe.say("ann", 1, "x")["reasonCode"], 1)

    def test_ids_and_payloads_of_visitors_are_short(self):
        server = self.with_visitors()
        self.assertEqual([self.connack(server, "v" * n + "___vstr", device="d")[1] for n in (248, 249)], [1, 2])
        self.assertEqual([self.connack(server, "v___vstr", device="d" * n)[1] for n in (255, 256)], [1, 2])
        self.ok(server, "/user/token", {"uid": "a" * 256, "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve = (self.connack(server, uid, token="t")[0] for uid in ("a" * 256, "eve___vstr"))
        self.assertEqual([who.say("c" * n, 6, "x")["reasonCode"] for who, n in ((eve, 255), (eve, 256), (ann, 256))],
                         [1, 16, 1])
        self.assertEqual([who.say("c%d" % n, 6, "x" * n)["reasonCode"]
                          for who, n in ((eve, 65536), (eve, 65537), (ann, 65537))], [1, NOT_ALLOW_SEND, 1])
        self.assertEqual([eve.say("c", 6, "x", setting=wkproto.TOPIC, **{name: "n" * n})["reasonCode"]
                          for name in ("number", "topic") for n in (255, 256)], [1, NOT_ALLOW_SEND] * 2)

    @srv.timed
    def test_visitors_pay_for_what_their_short_sends_make_the_node_read(self):
        server = self.with_visitors({"limits": {"shards": 1},
                                     "customerService": {"visitorsSendPerSecond": 0, "visitorsBytesPerSecond": "1GiB"}})
        self.ok(server, "/message/send", {"from_uid": "ann", "channel_id": "hall", "channel_type": 6,
                                          "client_msg_no": "hers", "payload": b64("x" * 700000)})
        eve = self.connack(server, "eve___vstr")[0]
        sent = [eve.send("hall", 6, "x", "hers") for _ in range(2000)]
        reasons = [eve.wait("SENDACK", clientSeq=n)["reasonCode"] for n in sent]
        self.assert_budget_is_reached(reasons, NOT_ALLOW_SEND)
        srv.eventually(lambda: self.assertEqual(eve.say("hall", 6, "x")["reasonCode"], 1))

    @srv.timed
    def test_visitors_pay_for_all_messages_that_their_repeats_are_compared_with(self):
        server = self.with_visitors({"limits": {"shards": 1},
                                     "customerService": {"visitorsSendPerSecond": 0, "visitorsBytesPerSecond": "1GiB"}})
        eve = self.connack(server, "eve___vstr")[0]
        for i in range(16):
            eve.say("hall", 6, "%d" % i * (30000 if i else 1), number="no")
        sent = [eve.send("hall", 6, "0", "no") for _ in range(2000)]
        self.assert_budget_is_reached([eve.wait("SENDACK", clientSeq=n)["reasonCode"] for n in sent], 1)

    def test_expired_messages_of_visitors_leave_nothing_to_pass_over(self):
        for retention in (False, True):
            server = self.with_visitors({"retention": {"on": retention, "scanInterval": "1s"}})
            self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
            for uid in ("eve___vstr", "ann"):
                self.connack(server, uid, token="t")[0].say("hall", 6, "x", expire=1)
            ask = {"login_uid": "ann", "enforce": False, "channel_id": "hall", "channel_type": 6, "limit": 10}

            def senders(server=server, ask=ask):
                return [m["from_uid"] for m in self.ok(server, "/channel/messagesync", ask)["messages"]]
            srv.wait_for(lambda: "ann" not in senders())        # the visitor's message is older
            if retention:                                       # a pass that must leave hers
                srv.wait_for(lambda server=server: re.search(
                    r"^wkim_retention_removed_total\S* [1-9]", server.call("GET", "/metrics", port="manager")[1], re.M))
            self.assertEqual(senders(), ["eve___vstr"])

    def test_a_visitor_may_not_use_the_number_of_another_sender(self):
        server = self.with_visitors()
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve, mal = (self.connack(server, uid, token="t")[0] for uid in ("ann", "eve___vstr", "mal___vstr"))
        self.assertEqual(ann.say("hall", 6, "x", number="hers")["messageSeq"], 1)
        self.assertEqual(eve.say("hall", 6, "y", number="hers")["reasonCode"], NOT_ALLOW_SEND)
        self.assertEqual([who.say("hall", 6, "y", number="1")["messageSeq"] for who in (eve, mal, eve, ann)], [2, 3, 2, 4])

    def test_a_visitor_cannot_hide_a_number_in_order_to_take_it(self):
        hers, twin = "no-347690", "no-34198"                    # of one fingerprint
        server = self.with_visitors({"customerService": {"visitorsSendPerSecond": 0, "visitorsBytesPerSecond": 0}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve = (self.connack(server, uid, token="t")[0] for uid in ("ann", "eve___vstr"))
        ann.say("hall", 6, "x", number=hers)
        for i in range(16):
            eve.say("hall", 6, "%d" % i, number=twin)
        self.assertEqual(eve.say("hall", 6, "y", number=hers)["reasonCode"], NOT_ALLOW_SEND)
        for first in range(0, 10240, 128):                      # until it is no repeat any more
            for i in range(first, first + 128):
                eve.send("hall", 6, "y", number="own-%d" % i)
            for _ in range(128):
                eve.wait("SENDACK")
        self.assertEqual(eve.say("hall", 6, "y", number=hers)["reasonCode"], 1)
        for number, sender in ((hers, "ann"), ("own-7", "eve___vstr"), ("own-10239", "eve___vstr")):
            found = server.post("/message", {"channel_id": "hall", "channel_type": 6, "client_msg_no": number})[1]
            self.assertEqual(found["from_uid"], sender)
        for i in range(200):                                    # a look-up does not read them all
            eve.say("hall", 6, "%d" % i, number=hers)
        found = server.post("/message", {"channel_id": "hall", "channel_type": 6, "client_msg_no": hers})[1]
        self.assertNotIn("from_uid", found)

    def test_visitors_share_a_budget(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "customerService": {"visitorsBytesPerSecond": "64KiB", **LONG}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve, mal = (self.connack(server, uid, token="t")[0] for uid in ("ann", "eve___vstr", "mal___vstr"))
        self.assertEqual(eve.say("bob", 1, "x" * 1000000)["reasonCode"], 1)     # that of 15 seconds
        self.assertEqual(mal.say("bob", 1, "x")["reasonCode"], RATE_LIMIT)
        self.assertEqual(ann.say("bob", 1, "x" * 1000000)["reasonCode"], 1)
        self.assertEqual(self.limited(server, "visitors"), 2)

    def test_a_visitor_beyond_the_budget_waits_and_loses_nothing(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "customerService": {"visitorsSendPerSecond": 100}})
        eve = self.connack(server, "eve___vstr")[0]
        with server.paused():
            sent = [eve.send("bob", 1, "x") for _ in range(250)]
        acks = [eve.wait("SENDACK", clientSeq=n) for n in sent]
        self.assertEqual([(a["reasonCode"], a["messageSeq"]) for a in acks], [(1, n + 1) for n in range(250)])
        self.assertGreater(self.limited(server, "visitors"), 0)

    def test_visitors_go_first_when_memory_is_used_up(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "limits": {"clientMemory": "32MiB", "shards": 1}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann, begun = self.connack(server, "ann", token="t")[0], b"\x30\xff\xff\x3f"      # a SEND of 1 MiB
        ann.raw(begun + bytes(900000))
        for i in range(400):
            self.connack(server, "v%d___vstr" % i)[0].raw(begun + bytes(120000))
        srv.eventually(lambda: self.assertGreater(self.limited(server, "clients"), 0))
        self.assertFalse(ann.closed.wait(0.5))

    def test_visitors_go_first_also_when_each_holds_little(self):
        server = self.with_visitors({"api": {"metrics": True}, "limits": {"clientMemory": "1MiB", "shards": 1}})
        for uid in ("v%d___vstr" % i for i in range(300)):
            client = self.connack(server, uid, ack=False)[0]
            self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": uid, "channel_type": 1, "payload": b64("x" * 5000)})
            self.assertTrue(client.wait("RECV"))
        self.assertGreater(self.limited(server, "clients"), 0)

    def test_the_list_of_what_a_visitor_has_not_acknowledged_counts_as_its_memory(self):
        server = self.with_visitors({"api": {"metrics": True}, "limits": {"clientMemory": "1MiB", "shards": 1}})
        uids = ["v%d___vstr" % i for i in range(60)]
        self.ok(server, "/channel", {"channel_id": "news", "channel_type": 6, "subscribers": uids})
        for uid in uids:
            self.connack(server, uid, ack=False)
        self.ok(server, "/user/token", {"uid": "bob", "token": "t", "device_flag": 0, "device_level": 0})
        bob = self.connack(server, "bob", token="t")[0]
        with server.paused():       # all at once, before a retry can drop the first from the lists
            for _ in range(300):    # a message counts once, but each of the lists has 20 KiB then
                bob.send("news", 6, "x")
        srv.eventually(lambda: self.assertGreater(self.limited(server, "clients"), 0))

    def test_a_user_that_does_not_acknowledge_is_closed_whoever_sends(self):
        server = self.with_visitors({"limits": {"maxUnacked": 20}})
        for uid in ("ann", "bob"):
            self.ok(server, "/user/token", {"uid": uid, "token": "t", "device_flag": 0, "device_level": 0})
        for uid in ("bob", "eve___vstr"):
            ann, sender = self.connack(server, "ann", token="t", ack=False)[0], self.connack(server, uid, token="t")[0]
            for seq in range(1, 22):
                self.assertEqual(sender.say("ann", 1, "x")["reasonCode"], 1)
                self.assertEqual(ann.wait("RECV")["messageSeq"], seq)
            self.assertTrue(ann.closed.wait(20), uid)

    def assert_no_gap(self, read_up_to, texts):
        """Asserts that a slow user gets the texts in order until it is closed.  Returns whether it got all."""
        heard = read_up_to(b64(texts[-1]), may_close=True)
        got = sorted((text for text in texts if b64(text).encode() in heard), key=lambda text: heard.index(b64(text).encode()))
        self.assertEqual(got, texts[:len(got)])
        return got == texts

    def test_a_slow_user_has_no_gap_or_is_closed(self):
        server = self.with_visitors({"customerService": {"visitorsBytesPerSecond": 0}})
        eve = self.connack(server, "eve___vstr")[0]
        for port, count, stays in (("tcp", 30, True), ("ws", 30, True), ("tcp", 200, False), ("ws", 200, False)):
            uid, texts = port + str(count), ["no.%03d" % i for i in range(count)]
            read_up_to = self.slow_user(server, uid, port)
            for text in texts:
                self.assertEqual(eve.say(uid, 1, text + "x" * 65000)["reasonCode"], 1)
            self.ok(server, "/message/send", {"from_uid": eve.uid, "channel_id": uid, "channel_type": 1, "payload": b64("an end")})
            self.assertEqual(self.assert_no_gap(read_up_to, texts + ["an end"]), stays, uid)

    def test_what_a_back_end_sends_in_the_name_of_a_visitor_is_not_held_back(self):
        server = self.with_visitors()
        read_up_to = self.slow_user(server, "ann", "tcp")
        for text in ["x" * 65000] * 10 + ["the last"]:
            self.ok(server, "/message/send", {"header": {"no_persist": 1}, "from_uid": "eve___vstr", "channel_id": "ann",
                                              "channel_type": 1, "payload": b64(text)})
        read_up_to(b64("the last"))

    def test_the_trace_knows_the_acknowledgement_of_a_message_of_a_visitor(self):
        server = self.with_visitors({"limits": {"maxUnacked": 20}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve = self.connack(server, "ann", token="t", ack=False)[0], self.connack(server, "eve___vstr")[0]
        last = [eve.say("ann", 1, "x") and ann.wait("RECV") for _ in range(15)][-1]
        ann.recvack(last)
        trace = "/message/trace?message_id=%d" % last["messageId"]
        srv.eventually(lambda: self.assertEqual(server.call("GET", trace)[1]["receivers"]["acknowledged"], 1))

    def test_visitors_are_refused_before_slow_users_are_closed_and_leave_no_gap(self):
        server = self.with_visitors({"customerService": {"visitorsBytesPerSecond": 0},
                                     "limits": {"clientMemory": "6MiB", "shards": 1}})
        eve = self.connack(server, "eve___vstr")[0]
        users = {"u%d" % i: self.slow_user(server, "u%d" % i, ("tcp", "ws")[i % 2]) for i in range(10)}
        stored = {uid: [] for uid in users}
        for i, uid in enumerate(list(users) * 40):
            reason = eve.say(uid, 1, "no.%03d" % i + "x" * 30000)["reasonCode"]
            self.assertIn(reason, (1, RATE_LIMIT))
            if reason == RATE_LIMIT:    # the users must read now, because one that stays stuck is closed
                break
            stored[uid].append("no.%03d" % i)
        self.assertEqual(reason, RATE_LIMIT)
        for uid, read_up_to in users.items():
            self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": uid, "channel_type": 1, "payload": b64("of bob")})
            self.assertTrue(self.assert_no_gap(read_up_to, stored[uid] + ["of bob"]))
            self.assertIn(len(stored[uid]), range(1, 40))

    def test_a_fan_out_that_exceeds_the_memory_leaves_no_gap(self):
        server = self.with_visitors({"customerService": {"visitorsBytesPerSecond": 0},
                                     "limits": {"clientMemory": "4MiB", "shards": 1}})
        users = {"u%d" % i: self.slow_user(server, "u%d" % i, ("tcp", "ws")[i % 2]) for i in range(60)}
        self.ok(server, "/channel", {"channel_id": "news", "channel_type": 6, "subscribers": list(users)})
        eve = self.connack(server, "eve___vstr")[0]
        eve.send("news", 6, "of eve" + "x" * 65000)     # she may be evicted before her SENDACK
        newest = "/channel/max_message_seq?channel_id=news&channel_type=6"
        srv.eventually(lambda: self.assertEqual(server.call("GET", newest)[1]["message_seq"], 1))
        self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": "news", "channel_type": 6, "payload": b64("of bob")})
        self.assertIn(True, [self.assert_no_gap(read_up_to, ["of eve", "of bob"]) for read_up_to in users.values()])

    def test_visitors_are_refused_while_any_shard_is_short_of_memory_and_leave_no_gap(self):
        server = self.with_visitors({"api": {"metrics": True}, "customerService": {"visitorsBytesPerSecond": 0},
                                     "limits": {"clientMemory": "16MiB", "shards": 4}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve = self.connack(server, "ann", token="t")[0], self.connack(server, "eve___vstr")[0]
        holder = self.connack(server, "bob___vstr", ack=False)[0]
        for _ in range(5):
            self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": holder.uid, "channel_type": 1, "payload": b64("x" * 500000)})
            self.assertTrue(holder.wait("RECV"))
        for visitor in [eve] + [self.connack(server, "v%d___vstr" % i)[0] for i in range(8)]:
            self.assertEqual(visitor.say("ann", 1, "x")["reasonCode"], RATE_LIMIT)
        self.assertEqual(self.limited(server, "visitors"), 9)
        self.assertEqual(ann.say("bob", 1, "x")["reasonCode"], 1)
        holder.close()
        srv.eventually(lambda: self.assertEqual(self.counted(server, "wkim_recvack_pending"), 0))
        self.assertEqual(eve.say("ann", 1, "x")["reasonCode"], 1)
        self.assertEqual(ann.wait("RECV")["messageSeq"], 1)

    def test_a_stuck_user_does_not_keep_visitors_refused(self):
        server = self.with_visitors({"limits": {"clientMemory": "4MiB", "shards": 1}})
        for uid in ("ann", "stuck"):
            self.ok(server, "/user/token", {"uid": uid, "token": "t", "device_flag": 0, "device_level": 0})
        ann, eve = self.connack(server, "ann", token="t")[0], self.connack(server, "eve___vstr")[0]
        stuck = self.connack(server, "stuck", token="t", ack=False)[0]
        for _ in range(5):
            self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": "stuck", "channel_type": 1, "payload": b64("x" * 500000)})
            self.assertTrue(stuck.wait("RECV"))
        self.assertEqual(eve.say("ann", 1, "x")["reasonCode"], RATE_LIMIT)
        self.assertTrue(stuck.closed.wait(25))
        self.assertEqual(eve.say("ann", 1, "x")["reasonCode"], 1)
        self.assertEqual(ann.wait("RECV")["messageSeq"], 1)

    def test_what_a_websocket_has_written_is_not_counted_as_memory(self):
        server = self.with_visitors({"limits": {"clientMemory": "1MiB", "shards": 1}})
        users = {"u%d" % i: self.slow_user(server, "u%d" % i, "ws") for i in range(55)}
        for uid, read_up_to in users.items():
            self.ok(server, "/message/send", {"header": {"no_persist": 1}, "from_uid": "bob", "channel_id": uid, "channel_type": 1,
                                              "payload": b64("x" * 9000 + "of bob")})
            read_up_to(b64("of bob"))
        self.assertEqual(self.connack(server, "eve___vstr")[0].say("u0", 1, "of eve")["reasonCode"], 1)
        users["u0"](b64("of eve"))

    def test_no_user_is_closed_for_what_one_visitor_holds(self):
        server = self.with_visitors({"limits": {"clientMemory": "1MiB", "shards": 1}})
        self.ok(server, "/user/token", {"uid": "ann", "token": "t", "device_flag": 0, "device_level": 0})
        ann = self.connack(server, "ann", token="t", ack=False)[0]
        self.ok(server, "/message/send", {"from_uid": "bob", "channel_id": "ann", "channel_type": 1, "payload": b64("x" * 20000)})
        self.assertTrue(ann.wait("RECV"))
        self.stuffed_visitor(server)
        self.assertFalse(ann.closed.wait(2))

    def stuffed_visitor(self, server):
        """The socket of one on a WebSocket that has asked for 100 long answers, and reads none."""
        sock = self.narrow_socket(server.ws)
        sock.sendall(UPGRADE + frame(TEXT, request("connect", uid="eve___vstr")))
        heard = b""
        while b"reasonCode" not in heard:
            heard += sock.recv(4096) or self.fail("it was closed after %r" % heard)
        ping = json.dumps({"method": "ping", "id": "<" * 4096}).encode()
        sock.sendall(frame(TEXT, ping) * 100)
        return sock

    @srv.timed
    def test_pongs_do_not_pile_up_for_a_visitor(self):
        sock, heard = self.stuffed_visitor(self.with_visitors()), b""
        time.sleep(1)
        sock.sendall(frame(PING, b"#" * 125) * 32)
        time.sleep(1)
        while heard.count(b'"result"') < 20:
            heard += sock.recv(1 << 20) or self.fail("it was closed")
        self.assertLess(heard.count(b"#"), 32 * 125)

    def test_nothing_is_kept_for_a_visitor_that_ended_and_does_not_read(self):
        server = self.with_visitors({"limits": {"shards": 1, "wsThreads": 1}})
        sock, heard = self.stuffed_visitor(server), b""
        sock.sendall(frame(TEXT, request("disconnect")))
        srv.eventually(lambda: self.assertFalse(server.call("GET", "/connz")[1]["connections"]))
        # Another login passes through the same shard and listener thread, so both have dealt with that end by its answer.
        other, answer = self.opened(server.ws, UPGRADE + frame(TEXT, request("connect", uid="fay___vstr")), True)
        while b"reasonCode" not in answer:
            answer += other.recv(4096) or self.fail("it was closed after %r" % answer)
        with contextlib.suppress(ConnectionError):
            while more := sock.recv(1 << 20):
                heard += more
        self.assertLess(heard.count(b'"result"'), 50)

    def test_pings_of_visitors_count_for_their_budget(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "customerService": {"visitorsSendPerSecond": 50}})
        eve = self.connack(server, "eve___vstr")[0]
        eve.raw(b"\x70" * 6400)
        self.assertTrue(all(eve.wait("PONG") for _ in range(6400)))
        self.assertGreater(self.limited(server, "visitors"), 0)

    def test_useless_frames_of_visitors_count_for_their_budget(self):
        server = self.with_visitors({"api": {"metrics": True},
                                     "customerService": {"visitorsSendPerSecond": 50}})
        login = b'{"method":"connect","id":"c","params":{"uid":"eve___vstr"}}'
        with socket.create_connection(server.tcp, 20) as eve:
            eve.sendall(login + b"{}" * 60)
            heard = b""
            while heard.count(b'"error"') < 60:
                heard += eve.recv(65536) or self.fail("it was closed after %r" % heard)
        self.assertGreater(self.limited(server, "visitors"), 0)


if __name__ == "__main__":
    unittest.main()
