"""Old data on a slow disk: shards leave the reading to other threads, on leaders, on followers and in a replay."""
import concurrent.futures
import contextlib
import os
import sys
import threading
import unittest

import three
from test_edits import Retrying
from test_monitoring import values
from three import srv

# isort: split
sys.path.append(str(three.ROOT / "test" / "fault"))
import wkproto
from slow_disk import SlowDisk
from updates import User, b64, edit

STRICT = "WKIM_STABLE_LEADERS" in os.environ  # a busy machine causes elections by itself
SEND_BAN = 25
USERS = [f"user{i}-{'x' * 60}" for i in range(200)]  # long names and texts keep rows in blocks of their own


def token(uid):
    return uid * 8


def in_parallel(work, items):
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        return list(pool.map(work, items))


def chat(server, uid, peer):
    return User(server, uid, channel_id=peer, channel_type=1)


def fill(server, senders):
    """Every user has a token, and a chat with each sender."""
    in_parallel(lambda uid: User(server, uid).ok("/user/token", uid=uid, token=token(uid), device_level=1), USERS)
    for sender in senders:
        answer = User(server, sender).ok("/message/sendbatch", from_uid=sender, subscribers=USERS,
                                         payload=b64(os.urandom(900).hex()))
        assert not answer["fail_uids"], answer


def use_slow_disk(test, node):
    disk = SlowDisk(node.root)
    disk.hold_compactions()
    test.addCleanup(disk.release_compactions)
    node.environment = disk.environment
    return disk


class OneNode(srv.Running, unittest.TestCase):
    def setUp(self):
        self.node = self.serve({"cluster": {"slotCount": 1}, "limits": {"shards": 1}, "tokenAuthOn": True,
                                "storage": {"segmentSize": "1MiB"}})
        fill(self.node, ["ann", USERS[0]])
        self.member = User(self.node, USERS[1])
        self.member.ok("/channel", subscribers=USERS)
        self.member.ok("/channel/blacklist_add", uids=USERS[-1:])
        self.ids = [self.member.send("." * 1000, client_msg_no=f"n{i}", is_stream=int(i == 60)) for i in range(140)]
        self.disk = use_slow_disk(self, self.node)

    def stop(self):
        self.disk.release_compactions()
        self.assertEqual(self.node.stop(), 0)
        self.disk.hold_compactions()

    def restart(self):
        self.stop()
        self.node.start()
        self.disk.reset_counts()

    def login(self, uid):
        return contextlib.closing(wkproto.login(self.node.tcp, uid, token=token(uid)))

    def say(self, uid, channel, kind, reason=1):
        with self.login(uid) as client:
            self.assertEqual(client.say(channel, kind, b"hello")["reasonCode"], reason)

    def expire(self):
        self.member.ok("/messages/retention", through_seq=40)
        srv.wait_for(lambda: values([self.node], "wkim_retention_removed_total", reason="history")[0])

    def test_no_operation_reads_on_a_shard(self):
        ok, ids, uid = self.member.ok, self.ids, USERS[100]
        operations = {
            "login and direct message": lambda: self.say(uid, "ann", 1),
            "group message": lambda: self.say(uid, "room", 2),
            "denied message": lambda: self.say(USERS[-1], "room", 2, reason=4),
            "command": lambda: (self.member.send("do", header={"sync_once": 1}), ok("/message/sync", uid=uid)),
            "retry": lambda: self.assertEqual(self.member.send("." * 1000, client_msg_no="n3"), ids[3]),
            "conversations": lambda: self.assertTrue(ok("/conversation/sync", uid=uid, msg_count=1)),
            "unread count": lambda: ok("/conversations/clearUnread", uid=uid),
            "history": lambda: (self.member.history(enforce=True), ok("/messages", message_ids=[int(ids[5])])),
            "members": lambda: (ok("/channel/subscriber_remove", subscribers=USERS[150:170]),
                                ok("/channel/subscriber_add", subscribers=["new"])),
            "tokens": lambda: (ok("/user/token", uid=USERS[70], token="new"),
                               ok("/user/device_quit", uid=USERS[30], device_flag=-1)),
            "event": lambda: ok("/message/event", client_msg_no="n60", event_id="e", event_type="stream.close",
                                payload={}),
            "edit": lambda: ok("/message/update", **edit(ids[20], "edited")),
            "reaction and receipt": lambda: (ok("/message/reaction", message_id=ids[20], emoji="+", on=True),
                                             ok("/channel/read", message_seq="9")),
            "recall": lambda: ok("/message/revoke", message_id=ids[60]),
            "deletion": lambda: ok("/message/delete", message_seqs=[21, 90]),
            "sweep": self.expire,
            "channel deletion": lambda: ok("/channel/delete", purge=1),
        }
        for name, operation in operations.items():
            with self.subTest(name):
                self.restart()
                operation()
                self.assertGreater(self.disk.reads, 0)
                self.assertEqual(self.disk.shard_reads, 0)

    def test_a_hanging_read_delays_only_its_chat_which_keeps_its_order(self):
        self.restart()
        active = chat(self.node, "a", "b")
        active.send("first")
        with self.login(USERS[2]) as client:
            with self.disk.frozen():
                self.disk.reset_counts()
                for i in range(20):
                    client.send("room", 2, b"hello", number=f"late{i}")
                srv.wait_for(lambda: self.disk.reads)
                active.send("second")
                self.assertEqual(values([self.node], "wkim_prefetches_pending"), [1])
            self.assertEqual(client.say("room", 2, b"last")["messageSeq"], 161)
        self.assertEqual([m["client_msg_no"] for m in self.member.history(limit=21)][:20],
                         [f"late{i}" for i in range(20)])

    def test_the_verdict_names_a_read_that_hangs(self) -> None:
        def named() -> bool:
            return "disk_slow" in [reason["key"] for reason in self.node.call("GET", "/cluster/health")[1]["reasons"]]
        self.restart()
        with self.login(USERS[2]) as client, self.disk.frozen():
            client.send("room", 2, b"hello")
            srv.wait_for(named, 60)
        srv.wait_for(lambda: not named(), 60)

    def test_loading_a_chat_takes_no_more_reads_when_it_is_spread_over_more_files(self):
        slow, ids, reads = chat(self.node, "a", "b"), [], []
        for i in range(11):
            self.restart()  # which writes a table file
            ids.append(slow.send("hello", client_msg_no=f"n{i}"))
            reads.append(self.disk.reads)
        self.assertLessEqual(reads[10], reads[6] + 2, reads)  # both are two messages after a checkpoint
        slow.ok("/message/delete", message_seqs=[3])
        self.restart()
        slow.ok("/message/update", **edit(ids[1], "edited"))  # the newest file has only this one, before a gap
        self.restart()
        self.assertEqual([slow.send("hello", client_msg_no=f"n{i}") for i in range(11)], ids)
        slow.send("last")
        self.assertEqual([m["message_seq"] for m in slow.history(limit=20)], [1, 2, *range(4, 13)])

    def test_a_loaded_chat_recognizes_every_retry(self):
        old, ids = chat(self.node, "a", "b"), []
        for count in (1, 2, 135, 1):  # in one table file each
            ids += [old.send("hello", client_msg_no=f"n{len(ids) + i}") for i in range(count)]
            self.restart()
            self.assertEqual([old.send("hello", client_msg_no=f"n{i}") for i in range(len(ids))], ids)

    def test_a_replay_reads_no_more_on_the_shard_than_opening_the_slot(self):
        self.restart()
        self.stop()
        self.node.start()
        opening = self.disk.shard_reads
        fill(self.node, ["ann"])
        self.node.kill()
        self.disk.reset_counts()
        self.node.start()
        self.assertGreater(values([self.node], "wkim_prefetches_total")[0], len(USERS))
        self.assertLessEqual(self.disk.shard_reads, opening)
        self.assertEqual(len(chat(self.node, "ann", USERS[7]).history()), 2)


class Failover(three.Running, unittest.TestCase):
    SLOTS = 6
    SENDERS = tuple(f"sender{i}" for i in range(20 if STRICT else 3))

    def connect(self, uid, node):
        def attempt():
            try:
                return wkproto.login(node.tcp, uid, token=token(uid))
            except (OSError, RuntimeError) as error:
                raise AssertionError(error) from error
        client = srv.eventually(attempt, 60)
        self.addCleanup(client.close)
        return client

    def restart_on_slow_disks(self, cluster):
        self.assertEqual(in_parallel(srv.Server.stop, cluster.nodes), [0] * 3)
        disks = {node: use_slow_disk(self, node) for node in cluster.nodes}
        cluster.start()
        return disks

    def test_a_new_leader_takes_over_the_users_who_stay_connected(self):
        cluster = self.serve({"cluster": {"slotCount": 1}, "tokenAuthOn": True})
        api = Retrying(cluster)
        fill(api, self.SENDERS[:1])
        in_parallel(lambda uid: chat(api, uid, uid).ok("/channel/info", send_ban=1), USERS)
        member = User(api, "ann")
        member.ok("/channel", subscribers=USERS)
        disks = self.restart_on_slow_disks(cluster)
        victim = cluster.settle().leader_of("room")
        api.nodes = others = [node for node in cluster.nodes if node is not victim]
        # The new leader's own users must not share all their blocks with those of the other node.
        first_half = USERS[:len(USERS) // 2]
        clients = in_parallel(lambda uid: self.connect(uid, others[uid in first_half]), USERS)
        for disk in disks.values():
            disk.reset_counts()
        cluster.lose(victim)
        member.send("after", client_msg_no="after")
        for client in clients:
            self.assertTrue(client.wait("RECV", payload=b"after"), client.kept)
        self.assertEqual(clients[0].say("room", 2, b"banned")["reasonCode"], SEND_BAN)
        self.assertEqual([disks[node].shard_reads for node in others], [0, 0])

    def test_a_leader_is_killed_under_sends_to_old_chats_and_a_reconnect_storm(self):
        cluster = self.serve({"cluster": {"slotCount": self.SLOTS}, "tokenAuthOn": True})
        api = Retrying(cluster)
        fill(api, self.SENDERS)
        disks = self.restart_on_slow_disks(cluster)
        if STRICT:  # moves that balance the leaders count as elections too
            srv.wait_for(lambda: values(cluster.nodes, "wkim_slot_leaders") == [self.SLOTS // 3] * 3, 120)
        victim = max(cluster.nodes, key=lambda node: values([node], "wkim_slot_leaders"))
        others = [node for node in cluster.nodes if node is not victim]
        in_parallel(lambda uid: self.connect(uid, victim), USERS)
        for disk in disks.values():
            disk.reset_counts()
        elections = "wkim_elections_total"
        allowed = sum(values(others, elections) + values([victim], "wkim_slot_leaders") +
                      values([victim], "wkim_cluster_leader"))
        chats = [chat(api, sender, uid) for sender in self.SENDERS for uid in USERS]
        under_way = threading.Event()

        def send(one):
            if one is chats[len(chats) // 4]:
                under_way.set()
            return one.send("again", client_msg_no="again")

        def reconnect(i):
            self.connect(USERS[i], others[i % 2])
            self.assertEqual(len(User(api, USERS[i]).ok("/conversation/sync", uid=USERS[i], msg_count=1)),
                             len(self.SENDERS))

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            sent = pool.submit(in_parallel, send, chats)
            self.assertTrue(under_way.wait(120))
            cluster.lose(victim)
            api.nodes = others
            in_parallel(reconnect, range(len(USERS)))
        stored = in_parallel(lambda one: [m["message_idstr"] for m in one.history()][1:], chats)
        self.assertEqual(stored, [[message] for message in sent.result()])
        for node in others:
            self.assertGreater(disks[node].reads, 50)
            self.assertEqual(disks[node].shard_reads, 0)
        if STRICT:
            self.assertLessEqual(sum(values(others, elections)), allowed)
