#!/usr/bin/env python3
"""The manager's data routes on three nodes.  Consecutive requests go to different nodes."""
import unittest

import three

# isort: split
import server as srv
import wkproto
from manager import ACCOUNTS, Manager, b64, send


def group(name):
    return {"channel_id": name, "channel_type": 2}


class Data(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = three.Cluster(ACCOUNTS)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start()
        cls.admin = Manager(cls.cluster.nodes, "admin")

    def api(self, path, **body):
        status, answer = self.cluster.post(path, body)
        self.assertEqual(status, 200, answer)

    def connect(self, uid):
        """One connection on each node."""
        clients = [wkproto.login(node.tcp, uid, flag=i) for i, node in enumerate(self.cluster.nodes)]
        for client in clients:
            self.addCleanup(client.close)
        return clients

    def ids(self, **query):
        return self.admin.column("message_id", "messages", **query)

    def test_users_are_listed_once_at_any_page_size_and_scan_limit(self):
        uids = [f"paged-{i}" for i in range(90)]
        for uid in uids:
            for flag in (0, 7):
                self.api("/user/token", uid=uid, token="t", device_flag=flag)
        times = self.admin.column("created_ms", "users", q="paged-", limit=13)
        self.assertEqual((len(times), times), (90, sorted(times, reverse=True)))
        for limit, scan_limit in ((20, 1), (2, 40), (7, 200)):
            self.assertCountEqual(self.admin.column("uid", "users", q="paged-", limit=limit, scan_limit=scan_limit), uids)
        self.assertEqual(set(self.admin.column("device_count", "users", q="paged-", scan_limit=1)), {2})

        def page(**query):
            return self.admin.get("/cluster/users", q="paged-", **query)["data"]
        rows = page(limit=90)
        self.assertEqual(page(limit=5, offset_created_at=rows[9]["created_at"]), rows[10:15])
        self.assertEqual(page(limit=5, offset_created_at=rows[10]["created_at"], pre=1), rows[5:10])

    def test_message_filters(self):
        for i in range(6):
            self.api("/channel", **group(f"room-{i}"), subscribers=["ann", "ben"])
        sent = [send(self.cluster, "ben" if i % 5 else "ann", f"room-{i % 6}", f"note {i}.", client_msg_no=f"no-{i}")
                for i in range(60)]
        newest = sorted(sent, reverse=True)
        self.assertEqual(self.ids(from_uid="ann", limit=5), sorted(sent[::5], reverse=True))
        self.assertEqual(self.ids(text="note ", limit=17), newest)
        for limit, scan_limit in ((2, 50), (20, 9)):
            self.assertCountEqual(self.ids(text="note ", limit=limit, scan_limit=scan_limit), sent)
        self.assertEqual(self.ids(**group("room-1"), limit=3), sent[1::6][::-1])
        for query in ({"message_id": sent[7]}, {"client_msg_no": "no-7"}, {"text": "note 7."}):
            self.assertEqual(self.ids(**query), [sent[7]])
        times = self.admin.column("timestamp_ms", "messages", text="note ", limit=60)
        self.assertEqual(self.ids(text="note ", since_ms=times[40], until_ms=times[20]),
                         [one for one, at in zip(newest, times, strict=True) if times[40] <= at <= times[20]])
        for pre, expected in ((0, newest[11:14]), (1, newest[7:10])):
            page = self.admin.get("/cluster/messages", payload=b64("note "), offset_message_id=newest[10], limit=3, pre=pre)
            self.assertEqual([row["message_id"] for row in page["data"]], expected)
        trace = self.admin.get("message/trace", message_id=sent[0], **group("room-0"))
        self.assertIn(("ben", "offline"), [(one["uid"], one["state"]) for one in trace["receivers"]["list"]])

    def test_a_long_channel_pages_across_deleted_messages(self):
        self.api("/channel", **group("long"), subscribers=["writer"])
        client = self.connect("writer")[0]
        for _ in range(6):
            last = [client.send("long", 2, b"x") for _ in range(100)][-1]
            self.assertTrue(client.wait("SENDACK", clientSeq=last))
        self.api("/messages/retention", **group("long"), through_seq=50)
        self.api("/message/delete", **group("long"), message_seqs=list(range(290, 320)))
        self.assertEqual(self.admin.column("message_seq", "messages", **group("long"), limit=47),
                         [seq for seq in range(600, 50, -1) if not 290 <= seq < 320])
        for seq, status in ((50, 404), (51, 200), (300, 404), (601, 404)):
            self.assertEqual(self.admin.call("POST", "message/reveal", **group("long"), message_seq=seq)[0], status)
        notice = send(self.cluster, "", "long", "from the system")
        self.assertEqual(self.ids(from_uid="____system", **group("long")), [notice])
        written = self.ids(from_uid="writer", limit=200)
        self.assertEqual(len(written), 520)
        self.assertCountEqual(self.ids(from_uid="writer", limit=30, scan_limit=500), written)

    def test_large_payloads_shorten_a_page_and_lose_nothing(self):
        sent = [send(self.cluster, "bulky", f"peer-{i % 3}", "x" * 30000, kind=1) for i in range(120)]
        first = self.admin.get("/cluster/messages", from_uid="bulky", limit=1000)
        rest = self.admin.get("/cluster/messages", from_uid="bulky", limit=1000, cursor=first["next_cursor"])
        self.assertEqual([row["message_id"] for row in first["data"] + rest["data"]], sorted(sent, reverse=True))

    def test_connections_of_all_nodes(self):
        clients = self.connect("conn-1") + self.connect("conn-12")
        self.assertEqual(len(self.admin.column("id", "connections", uid="conn-1", limit=1)), 6)
        self.assertEqual(len(set(self.admin.column("node_id", "connections", uid="conn-1", exact=1))), 3)
        for count, client in enumerate(clients):
            for _ in range(count):
                client.say("nobody", 1, b"x")
        self.assertEqual(self.admin.column("in_msgs", "connections", uid="conn-1", sort="inMsgDesc", limit=4),
                         [5, 4, 3, 2, 1, 0])
        rows = self.admin.get("connections", uid="conn-1", exact=1)["items"]
        self.assertEqual(len(rows), 3)
        self.admin.post("connections/kick", uid="conn-1", id=rows[0]["id"], node_id=rows[0]["node_id"])
        self.assertTrue(clients[rows[0]["device_flag"]].wait("DISCONNECT"))
        self.admin.post("user/kick", uid="conn-12")
        for client in clients[3:]:
            self.assertTrue(client.wait("DISCONNECT"))
        self.assertEqual(self.admin.column("uid", "connections", uid="conn-1"), ["conn-1"] * 2)

    def test_a_ban_disconnects_and_keeps_other_flags(self):
        self.api("/channel/info", channel_id="rude", channel_type=1, send_ban=1)
        clients, bystander = self.connect("rude"), self.connect("rude-not")[0]
        self.admin.post("user/ban", uid="rude", banned=True)
        for client in clients:
            self.assertTrue(client.wait("DISCONNECT"))
        self.assertTrue(bystander.ping())
        again = wkproto.Client(self.cluster.tcp, "rude")
        self.addCleanup(again.close)
        self.assertEqual(again.wait("CONNACK")["reasonCode"], 19)
        user = self.admin.get("user", uid="rude")
        self.assertEqual((user["banned"], user["send_banned"]), (True, True))
        self.admin.post("user/ban", uid="rude", banned=False)
        self.connect("rude")

    def test_channels_members_and_conversations(self):
        name = '../<b>"团队" 100%'
        self.api("/channel", **group(name), large=1)
        uids = [f"member-{i:02}" for i in range(25)]
        for kind, listed in (("subscribers", uids), ("allowlist", uids), ("denylist", ["ex-" + uid for uid in uids])):
            self.admin.post("channel/members/add", **group(name), list=kind, uids=listed)
            self.admin.post("channel/members/remove", **group(name), list=kind, uids=listed[:1])
            self.assertEqual(self.admin.column("uid", "channel/members", **group(name), list=kind), listed[1:])
        self.assertEqual(self.admin.column("uid", "channel/members", **group(name), uid=uids[3]), [uids[3]])
        send(self.cluster, "", name, "hello")
        send(self.cluster, "friend", uids[1], "hello", kind=1)
        self.assertCountEqual(self.admin.column("channel_id", "user/conversations", uid=uids[1], limit=1), [name, "friend"])
        self.admin.post("channel/flags", **group(name), ban=True)
        channel = self.admin.get("channel", **group(name))
        self.assertEqual([channel[key] for key in ("ban", "large", "subscriber_count", "last_seq")], [True, True, 24, 1])
        for query, found in (({"ban": 1}, 1), ({"ban": 0}, 0), ({"subscriber_count_gte": 25}, 0),
                             ({"denylist_count_lte": 24}, 1), ({"allowlist_count_lte": 23}, 0), ({"channel_type": 3}, 0)):
            self.assertEqual(self.admin.column("channel_id", "channels", q="团队", **query), [name] * found, query)
        led = [row for node in self.admin.get("/cluster/nodes")["data"]
               for row in self.admin.get(f"/cluster/nodes/{node['id']}/channels", q="团队")["data"]]
        self.assertEqual([row["slot_id"] for row in led], [channel["slot"]])

    def test_secrets_are_revealed_on_request_and_audited(self):
        self.api("/user/token", uid="shy", token="the-token", device_flag=1)
        send(self.cluster, "shy", "pal", "the payload", kind=1)
        self.assertNotIn("the-token", str(self.admin.get("user", uid="shy")))
        self.assertNotIn("payload", self.admin.get("messages", from_uid="shy")["items"][0])
        self.assertEqual(self.admin.post("user/token/reveal", uid="shy", device_flag=1), {"token": "the-token"})
        for pair in ("shy@pal", "pal@shy"):
            self.assertEqual(self.admin.post("message/reveal", channel_id=pair, channel_type=1, message_seq=1),
                             {"payload": b64("the payload")})
        self.admin.get("messages", from_uid="shy", text="the payload")
        self.admin.get("/cluster/devices", uid="shy")
        self.admin.get("/cluster/messages", from_uid="shy")
        self.cluster.call("GET", "/cluster/messages?from_uid=shy")
        entries = self.admin.get("audit", q="shy")["items"]
        self.assertCountEqual([f"{entry['actor']} {entry['action']}" for entry in entries],
                              ["admin POST /manager/v1/user/token/reveal", *["admin POST /manager/v1/message/reveal"] * 2,
                               "admin GET /manager/v1/messages", "admin GET /cluster/devices",
                               "admin GET /cluster/messages", "(managerToken) GET /cluster/messages"])
        self.assertNotRegex(str(entries), "the-token|the payload")

    def test_search_box(self):
        self.api("/channel", **group("sought"), subscribers=["tokenless"])
        message = send(self.cluster, "tokenless", "sought", "x", client_msg_no="sought-no")
        self.connect("only-online")
        support = Manager(self.cluster.nodes, "support")
        for text, kinds in (("tokenless", ["users"]), ("only-online", ["users"]), ("sought", ["channels"]),
                            (message, ["messages"]), ("sought-no", ["messages"]), ("absent", [])):
            self.assertEqual([kind for kind, rows in self.admin.get("search", q=text).items() if rows], kinds, text)
            self.assertEqual(any(support.get("search", q=text).values()), kinds == ["users"])

    def test_bad_input_is_named(self):
        for method, path, fields, status, text in (
                ("GET", "users", {"cursor": "!"}, 400, "cursor"), ("GET", "messages", {"cursor": "AAAA"}, 400, "cursor"),
                ("GET", "connections", {"cursor": "AAAA"}, 400, "cursor"), ("GET", "users", {"limit": -1}, 400, "limit"),
                ("GET", "messages", {"message_id": "x"}, 400, "message_id"), ("GET", "user", {}, 400, "uid"),
                ("GET", "users", {"q": "x" * 5000}, 413, "4096"), ("GET", "channel", group("none"), 404, "channel"),
                ("GET", "connections", {"node_id": 7}, 404, "node"),
                ("GET", "channel/members", {**group("none"), "list": "x"}, 400, "list"),
                ("POST", "user/ban", {"uid": "a", "banned": "yes"}, 400, "banned"),
                ("POST", "user/kick", {"uid": "a", "device_flag": "web"}, 400, "device_flag")):
            answer = self.admin.call(method, path, **fields)
            self.assertEqual(answer[0], status, (path, answer))
            self.assertIn(text, str(answer[1]))


class OneSlot(srv.Running, unittest.TestCase):
    def test_cursors_between_short_and_long_channels(self):
        server = self.serve({**ACCOUNTS, "cluster": {"slotCount": 1}})
        admin = Manager([server], "admin")
        sent = [send(server, "ann", f"peer-{size}", "x", kind=1)
                for size in (1, 2, 3, 40, 127, 128, 129, 200) for _ in range(size)]
        self.assertEqual(admin.column("message_id", "messages"), sent[::-1])
        for limit, scan_limit in ((5, 1), (3, 200), (7, 450), (50, 1500), (1000, 700)):
            self.assertCountEqual(admin.column("message_id", "messages", limit=limit, scan_limit=scan_limit), sent)


class Changes(three.Running, unittest.TestCase):
    def test_an_election_and_a_lost_node(self):
        cluster = self.serve(ACCOUNTS)
        admin = Manager(cluster.nodes[:2], "admin")

        def leader():
            return admin.get("/cluster/slots/1/config")["leader_id"]
        before = leader()
        srv.eventually(lambda: admin.post("/cluster/slots/1/election"))
        srv.eventually(lambda: self.assertNotIn(leader(), (0, before)))
        sent = [send(cluster, "ann", f"peer-{i}", "x", kind=1) for i in range(20)]
        self.addCleanup(wkproto.login(cluster.nodes[0].tcp, "ann").close)
        cluster.lose(cluster.nodes[2])
        page = admin.get("connections")
        self.assertEqual((page["total"], page["unreachable"]), (1, [three.FIRST_ID + 2]))
        srv.eventually(lambda: self.assertCountEqual(admin.column("message_id", "messages"), sent))


if __name__ == "__main__":
    unittest.main()
