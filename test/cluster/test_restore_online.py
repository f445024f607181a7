"""`restore --online` and `--skip-seq`. restore_large.py has the long scenario."""
import base64
import json
import unittest
import urllib.request

import restores  # isort: skip
import checksums
import console
import receiver
import wkproto
from backups import GROUPS, SLOTS
from restores import SKIP
from three import srv


def epoch(node):
    body = json.dumps({"uid": "ben"}).encode()
    with urllib.request.urlopen(node.base + "/conversation/sync", body, timeout=60) as response:
        return int(response.headers["X-WK-Content-Epoch"])


class Online(restores.Restores, unittest.TestCase):
    def source(self, options=None):
        node = self.single(options)
        for group in GROUPS:
            self.ok(node, "/channel", channel_id=group, channel_type=2, subscribers=["ann", "ben"])
        self.send(node, 80, 20_000)
        return node

    def test_five_nodes_through_kills_a_takeover_and_a_frozen_node(self):
        data = self.save(self.source()).read_bytes()
        half = len(data) // 2
        cluster = self.serve({"cluster": {"slotCount": SLOTS}, "limits": {"shards": 2},
                              "auth": {"users": ["root:root-pw:*"]}}, count=5)
        first, second, third, _, frozen = cluster.nodes
        srv.eventually(lambda: console.login(first.ports["manager"], "root", "root-pw"))
        self.assertEqual([epoch(node) for node in cluster.nodes], [0] * 5)
        early = wkproto.login(third.tcp, "ben")
        self.addCleanup(early.close)

        self.assertIn("repeat the restore", self.finish(self.begin(first, data[:half // 2]), code=1))
        srv.wait_for(lambda: not third.call("GET", "/connz")[1]["connections"])
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            self.assert_closed(node)
        self.assertEqual(third.post("/user/token", {"uid": "eve", "token": "t"})[0], 503)
        srv.eventually(lambda: self.assertIn("restore has not finished", self.shell(third, "wk status", 1)))

        older = self.begin(second, data[:half])
        newer = self.begin(third, data[:half])
        self.assertIn("taken over", self.finish(older, data[half:], 1))
        with frozen.paused():
            self.assertIn(f"all {SLOTS} slots", self.finish(newer, data[half:]))
        cluster.wait()
        self.assertEqual({epoch(node) for node in cluster.nodes} - {0}, {epoch(frozen)})
        self.assert_has(cluster, self.acknowledged)
        self.assertEqual(self.say(cluster, "g1"), SKIP + 3)
        self.assertEqual(checksums.problems(cluster.nodes), [])
        cluster.lose(cluster.leader_of("g1"))
        self.assertEqual(self.say(cluster, "g1", client_msg_no="once"), SKIP + 4)
        self.assertEqual(self.unread(cluster)["g1"], 4)

    def test_refusals_and_another_backup_after_a_damaged_one(self):
        source = self.source()
        older = self.save(source)
        self.say(source, "g0")
        self.ok(source, "/user/systemuids_add", uids=["robot"])
        newer = self.save(source, "newer").read_bytes()
        self.assertIn("has data", self.shell(source, f"wk restore {older} --online", 1))
        self.assertEqual(self.say(source, "g0"), 4)
        other = self.single({"cluster": {"slotCount": 3}})
        self.assertIn(f"cluster.slotCount: {SLOTS}", self.shell(other, f"wk restore {older} --online", 1))

        node = self.single({"managerToken": "a-token-for-operators"}, start=False)
        node.headers["token"] = node.options["managerToken"]
        self.shell(node, f"wk restore {older} --online", 2)
        self.assertIn("skip_seq", self.shell(node.start(), f"wk restore {older} --online --skip-seq 1000000001", 1))
        self.shell(node, f"head -c 500000 {older} > cut; wk restore cut --online", 1)
        self.assertTrue(node.ready())
        self.assertIn("damaged", self.finish(self.begin(node, newer[:-20] + bytes(20)), code=1))
        self.assert_closed(node)
        self.assertIn("used again", self.shell(node, f"wk restore {older} --online --skip-seq 0"))
        self.assert_has(node, self.acknowledged)
        self.assertEqual(self.say(node, "g0"), 3)
        self.assertNotIn("robot", str(node.call("GET", "/user/systemuids")))
        self.assertIn("finished restore", self.shell(node, f"wk restore {older} --online", 1))

    def test_webhooks_search_and_effects_go_on(self):
        hook = receiver.Receiver()
        self.addCleanup(hook.close)
        hook.status = 500
        options = {"webhook": {"httpAddr": f"http://127.0.0.1:{hook.port}/"}, "search": {"on": True},
                   "cluster": {"slotCount": 2}}
        text = base64.b64encode(b'{"type":1,"content":"needle"}').decode()
        node = self.single(options)
        self.ok(node, "/channel", channel_id="room", channel_type=2, subscribers=["ann", "ben"])
        for _ in range(2):  # the second backup has the command ids of two logs
            for _ in range(30):
                self.say(node, "room", payload=text)
            saved = self.save(node)
            node.kill()
            node = self.single(options)
            self.shell(node, f"wk restore {saved} --online --skip-seq 0")
        self.say(node, "room")
        node.kill()
        hook.status = 200
        node.start()
        srv.eventually(lambda: self.assertEqual([m["message_seq"] for m in hook.messages()], list(range(1, 62))), 60)
        node.kill()

        node = self.single(options)
        self.shell(node, f"wk restore {saved} --online")
        srv.eventually(lambda: self.assertEqual(len(hook.messages()), 61 + 60), 60)
        srv.eventually(lambda: self.assertEqual(
            len(self.ok(node, "/plugins/wk.plugin.search/usersearch", uid="ben", text="needle", limit=20)["messages"]), 20))
        self.ok(node, "/channel/subscriber_add", channel_id="room", channel_type=2, subscribers=["cleo"])
        self.say(node, "room")
        self.assertEqual(self.unread(node, "cleo"), {"room": 1})


class Skip(restores.Restores, unittest.TestCase):
    def restored(self, saved, online, skip=SKIP, options=None):
        node = self.single(options, start=online)
        self.shell(node, f"wk restore {saved} --skip-seq {skip}" + " --online" * online)
        return node if online else node.start()

    def setUp(self):
        super().setUp()
        node = self.single()
        for group in ("room", "idle"):
            self.ok(node, "/channel", channel_id=group, channel_type=2, subscribers=["ann", "ben"])
            for number in range(3):
                self.say(node, group, client_msg_no=f"old{number}")
        self.say(node, "room", header={"sync_once": 1})
        self.saved = self.save(node)

    def test_by_default_each_restore_of_a_backup_gives_numbers_that_no_client_has_seen(self):
        seen = {"room": 3, "ben": 0}
        for online in (False, True):
            node = self.single(start=online)
            self.assertIn("at least 1000000", self.shell(node, f"wk restore {self.saved}" + " --online" * online))
            node = node if online else node.start()
            for channel, kind in ("room", 2), ("ben", 1):   # The backup does not know the second.
                numbers = [self.say(node, channel, channel_type=kind) for _ in range(5)]
                self.assertGreater(numbers[0], max(seen[channel], 1_000_000))
                seen[channel] = numbers[-1]

    def test_counts_and_pages_leave_out_the_gap(self):
        for online in (False, True):
            node = self.restored(self.saved, online, options={"conversation": {"countQuiet": online}})
            self.assertEqual(self.unread(node), {"room": 3, "idle": 3})
            self.assertEqual(self.seqs(node, "room", start_message_seq=500, limit=2), [2, 3])
            new = [self.say(node, "room", client_msg_no=f"new{n}") for n in range(2)]
            self.assertEqual(new, [SKIP + 4, SKIP + 5])
            self.assertEqual(self.say(node, "ben", channel_type=1), SKIP + 1)
            page = self.ok(node, "/channel/messagesync", login_uid="ben", channel_id="ann", channel_type=1, limit=1, enforce=True)
            self.assertEqual((len(page["messages"]), page["more"]), (1, 0))
            self.assertEqual(self.say(node, "room", header={"sync_once": 1}), SKIP + 2)
            self.assertEqual([m["message_seq"] for m in self.ok(node, "/message/sync", uid="ben")], [1, SKIP + 2])
            self.assertEqual(self.unread(node), {"room": 5, "idle": 3, "ann": 1})
            node.stop()
            self.assertEqual(self.say(node.start(), "room", client_msg_no="new0"), new[0])
            self.assertEqual(self.seqs(node, "room", limit=3), [3, *new])
            self.assertEqual(self.seqs(node, "room", start_message_seq=new[0] - 1, limit=2), [2, 3])
            self.assertEqual(self.seqs(node, "room", start_message_seq=11, pull_mode=1), new)
            found = self.ok(node, "/messages", login_uid="ben", enforce=False, channel_id="room", channel_type=2,
                            client_msg_nos=["old1", "none", "new1"])["messages"]
            self.assertEqual([m["message_seq"] for m in found], [2, new[1]])
            self.ok(node, "/conversations/setUnread", uid="ben", channel_id="room", channel_type=2, unread=3)
            self.assertEqual(self.unread(node)["room"], 3)
            self.ok(node, "/message/delete", channel_id="room", channel_type=2, message_seqs=[3, new[0]])
            self.assertEqual(self.unread(node)["room"], 1)

    def test_it_survives_restores_and_an_export(self):
        node = self.restored(self.saved, True)
        self.say(node, "room")
        node = self.restored(self.save(node), False, 7)
        self.say(node, "room")
        node = self.restored(self.save(node), True, 0)
        node.stop()
        self.shell(node, "wk export --out bundle")
        imported = self.single({"cluster": {"slotCount": 3}}, start=False)
        self.shell(imported, f"wk import {node.root}/bundle")
        for each in (node.start(), imported.start()):
            self.assertEqual([self.say(each, "room"), self.say(each, "idle")], [SKIP + 13, SKIP + 11])
            self.assertEqual(self.unread(each), {"room": 6, "idle": 4})

    def test_retention_counts_messages_and_erases_across_the_gap(self):
        skip = 1_000_000_000
        node = self.restored(self.saved, True, skip, {"retention": {"on": True, "maxMessages": 3, "scanInterval": "1s"}})
        self.say(node, "room")
        srv.eventually(lambda: self.assertEqual(self.seqs(node, "room"), [2, 3, skip + 4]))
        new = [self.say(node, "room") for _ in range(3)]
        srv.eventually(lambda: self.assertEqual(self.seqs(node, "room"), new))
        srv.eventually(lambda: self.assertEqual(
            node.call("GET", "/channel/retention?channel_id=room&channel_type=2")[1]["removing"], 0))
