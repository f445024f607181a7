#!/usr/bin/env python3
"""Answers of the routes of version 2 that no transcript shows: tags, connections, receivers by list.

usage: python3 test/api/test_answers.py        (build/wkim-server; WKIM_SERVER: another one)
"""
import base64
import time
import unittest

import server as srv
import wkproto

X = base64.b64encode(b"x").decode()


class Answers(srv.Running, unittest.TestCase):
    def connect(self, server, uid, **more):
        client = wkproto.login(server.tcp, uid, **more)
        self.addCleanup(client.close)
        return client

    def keys(self, server, query):
        return [t["key"] for t in server.call("GET", "/tags" + query)[1]]

    def test_tags_are_found_by_the_channel_named_whole_else_by_the_key(self):
        server = self.serve({"compat": ["wukongim2"]})
        for channel in ("g1", "g2"):
            server.post("/channel", {"channel_id": channel, "channel_type": 2, "subscribers": ["ann"]})
            server.post("/message/send", {"channel_id": channel, "channel_type": 2, "payload": X})
        one = server.call("GET", "/tag?channel_id=g1&channel_type=2")[1]["key"]
        two = server.call("GET", "/tag?channel_id=g2&channel_type=2")[1]["key"]
        for query, key in (("tag_key=" + one, one), ("tag_key=%20" + one + "%20", one),
                           ("tag_key=%s&channel_id=g2&channel_type=2" % one, one),
                           ("tag_key=%20&channel_id=g2&channel_type=2", two)):
            self.assertEqual(server.call("GET", "/tag?" + query)[1].get("key"), key, query)
        for query, keys in (("?channel_id=g1&channel_type=2&tag_key=" + two, [one]),
                            ("?channel_id=g1&channel_type=2&tag_key=nosuch", [one]),
                            ("?channel_id=g1&tag_key=" + two, [two]), ("?channel_id=nosuch&channel_type=2", []),
                            ("?channel_type=2&tag_key=nosuch", [])):
            self.assertEqual(self.keys(server, query), keys, query)
        for query in ("", "?channel_id=g1", "?channel_type=2"):
            self.assertEqual(sorted(self.keys(server, query)), sorted([one, two]), query)
        for body, left in (({"channel_id": "g1"}, 2), ({"tag_key": "nosuch", "channel_id": "g1", "channel_type": 2}, 2),
                           ({"tag_key": " ", "channel_id": "g1", "channel_type": 2}, 1), ({"tag_key": two}, 0)):
            self.assertEqual(server.post("/tag/remove", body), (200, {"status": 200}))
            self.assertEqual(len(self.keys(server, "")), left, body)

    def test_only_the_connection_that_is_named_whole_is_kicked(self):
        server = self.serve({"compat": ["wukongim2"]})
        ann = self.connect(server, "ann")
        self.connect(server, "bob")
        ids = {c["uid"]: c["id"] for c in server.call("GET", "/connz")[1]["connections"]}
        for body in ({"conn_id": ids["ann"]}, {"uid": "bob", "conn_id": ids["ann"]}, {"uid": "ann", "conn_id": -1},
                     {"uid": "ann", "conn_id": ids["ann"], "node_id": 77}, {"conn_id": -1},
                     {"uid": "ann", "conn_id": ids["bob"]}):
            for path in ("/conn/kick", "/conn/remove"):
                self.assertEqual(server.post(path, body), (200, {"status": 200}), body)
        self.assertTrue(ann.ping())
        self.assertEqual(len(server.post("/user/onlinestatus", ["ann", "bob"])[1]), 2)
        server.post("/conn/kick", {"uid": "ann", "conn_id": ids["ann"], "node_id": 1001, "op_node_id": 1001})
        self.assertEqual(ann.wait("DISCONNECT")["reason"], "server kick")

    def test_bytes_of_messages_are_counted_apart_from_those_of_packets(self):
        server = self.serve({"disableEncryption": True})
        ann, bob = self.connect(server, "ann"), self.connect(server, "bob")
        ann.say("bob", 1, "x" * 1000)
        self.assertIsNotNone(bob.wait("RECV"))
        bob.ping()
        rows = {c["uid"]: c for c in server.call("GET", "/connz")[1]["connections"]}
        for uid, sent, got in (("ann", 1, 0), ("bob", 0, 1)):
            one = rows[uid]
            self.assertEqual([one[k] for k in ("in_msgs", "in_msg_bytes", "out_msgs", "out_msg_bytes")],
                             [sent, sent * 1000, got, got * 1000])
            self.assertGreater(one["in_packet_bytes"], one["in_msg_bytes"])
            self.assertGreater(one["out_packet_bytes"], one["out_msg_bytes"])
        by_bytes = server.call("GET", "/connz?sort=inMsgBytesDesc")[1]["connections"]
        self.assertEqual([c["uid"] for c in by_bytes], ["ann", "bob"])

    def test_pages_of_connections_are_cut_from_one_order(self):
        server = self.serve({"cluster": {"slotCount": 4}})
        clients = [self.connect(server, "u%d" % i) for i in range(60)]
        for i, client in enumerate(clients):
            for _ in range(i * 7 % 5):
                client.say("nobody", 1, "x" * (i % 11 + 1))
        rows = server.call("GET", "/connz?limit=100")[1]["connections"]
        self.assertEqual(len(rows), 60)
        for sort, member, sign in (("", "id", 1), ("idDesc", "id", -1), ("nonsenseDesc", "id", 1), ("inMsg", "in_msgs", 1),
                                   ("inMsgBytesDesc", "in_msg_bytes", -1), ("outPacket", "out_packets", 1)):
            order = [c["uid"] for c in sorted(rows, key=lambda c: (sign * c[member], c["id"]))]
            for offset, limit in ((0, 1), (0, 3), (2, 3), (55, 20), (60, 5)):
                page = server.call("GET", "/connz?sort=%s&offset=%d&limit=%d" % (sort, offset, limit))[1]
                self.assertEqual(([c["uid"] for c in page["connections"]], page["total"]),
                                 (order[offset:offset + limit], 60), (sort, offset, limit))
        time.sleep(0.05)
        clients[0].ping()
        self.connect(server, "last")
        for query, uid in (("sort=uptime", "last"), ("sort=idle&uid=u", "u0"), ("uid=u59", "u59")):
            self.assertEqual(server.call("GET", "/connz?limit=1&" + query)[1]["connections"][0]["uid"], uid)

    def test_an_id_of_blanks_is_refused_in_the_words_of_version_2(self):
        server = self.serve({"compat": ["wukongim2"]})
        status, answer = server.post("/channel/blacklist_add", {"channel_id": " ", "channel_type": 2, "uids": ["ann"]})
        self.assertEqual((status, answer["msg"]), (400, "channel_id不能为空！"))

    def test_a_command_to_receivers_by_list_gets_a_number_of_its_own(self):
        server = self.serve()
        ann = self.connect(server, "ann")
        body = {"payload": X, "subscribers": ["ann", "bob"], "header": {"sync_once": 1}, "client_msg_no": "mine"}
        for header in ({"sync_once": 1}, {"sync_once": 1}, {"sync_once": 1, "no_persist": 1}):
            self.assertEqual(server.post("/message/send", {**body, "header": header})[0], 200)
            self.assertRegex(ann.wait("RECV")["clientMsgNo"], "^[0-9a-f]{32}0$")


if __name__ == "__main__":
    unittest.main(verbosity=1)
