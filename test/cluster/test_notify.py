"""Notifications and conversation hints in a cluster, where a group and its members have different leaders."""
import json
import signal
import unittest

import three  # isort: split

import server as srv
import wkproto
from pushed import Pushed, Stalled, devices, fill_sockets, register, say
from test_datasource import Source
from updates import ROOM, User, enable_hints

SLOTS = 10
MEMBERS = [f"member{i}" for i in range(10)]


class Notify(three.Running, unittest.TestCase):
    def start(self, **options):
        cluster = self.serve({"cluster": {"slotCount": SLOTS}, "managerToken": "manager-token", **options},
                             count=5, token="manager-token")
        return cluster.settle()

    def test_a_new_leader_skips_denied_departed_and_erased_members(self):
        pushed, source = Pushed(self), Source()
        self.addCleanup(source.close)
        cluster = self.start(push={"httpAddr": pushed.url}, datasource={"addr": source.url, "membersOn": True})
        denied, departed, erased, *others = MEMBERS
        for uid in MEMBERS:
            register(cluster, uid)
        source.group("room", ["ann", *MEMBERS])
        pushed.status = 500
        sent = say(User(cluster, "ann"))
        source.group("room", ["ann", *(uid for uid in MEMBERS if uid != departed)], deny=[denied])
        cluster.call("POST", "/manager/v1/user/erase", {"uid": erased}, port="manager")
        srv.eventually(lambda: self.assertEqual(devices(cluster, erased), {}), 60)
        cluster.lose(cluster.leader_of("room"))
        pushed.recover()
        pushed.wait(sent)       # those whose slot had no leader come in a later event
        for node in cluster.up:
            srv.eventually(lambda node=node: self.assertIn('wkim_webhook_queue_depth{event="msg.push"} 0',
                                                           node.call("GET", "/metrics", port="manager")[1]), 60)
        self.assertEqual(sorted(device["uid"] for event in pushed.accepted for device in event["devices"]), others)

    def test_removed_members_get_a_hint_on_every_node(self):
        cluster = self.start()
        ann = User(cluster, "ann")
        ann.ok("/channel", subscribers=["ann", *MEMBERS])
        say(ann)
        clients = [wkproto.login(cluster.tcp, uid) for uid in MEMBERS]
        for client in clients:
            self.addCleanup(client.close)
            enable_hints(client)
        ann.ok("/channel/subscriber_remove", subscribers=MEMBERS)
        for client in clients:
            self.assertEqual(json.loads(client.wait("EVENT", event="conversation_updated")["data"]), ROOM)


class LiveOrNotified(three.Running, unittest.TestCase):
    def start(self, members, offline=False, **cluster):
        self.pushed, self.offline = Pushed(self), Pushed(self)
        self.cluster = self.serve({
            "cluster": {"slotCount": 6, **cluster}, "tokenAuthOn": True, "push": {"httpAddr": self.pushed.url},
            "webhook": {"httpAddr": self.offline.url, "focusEvents": ["msg.offline"]} if offline else {}}).settle()
        self.leader = self.cluster.leader_of("room")
        self.other = next(node for node in self.cluster.nodes if node is not self.leader)
        self.ann = User(self.leader, "ann")
        self.ann.ok("/channel", subscribers=["ann", *members])
        for uid in members:
            self.ann.ok("/user/token", uid=uid, token="t", device_level=1)
            register(self.leader, uid)

    def test_clients_of_a_frozen_node_are_pushed_and_no_others(self):
        self.start(MEMBERS)
        frozen = MEMBERS[:6]
        for uid in MEMBERS:
            self.addCleanup(wkproto.login((self.other if uid in frozen else self.leader).tcp, uid, token="t").close)
        self.addCleanup(self.cluster.lose, self.other)
        self.other.process.send_signal(signal.SIGSTOP)
        sent = {say(self.ann) for _ in range(3)}
        srv.eventually(lambda: self.assertEqual([self.pushed.named(uid) for uid in frozen], [sent] * len(frozen)), 40)
        srv.eventually(lambda: self.assertIn('wkim_webhook_queue_depth{event="msg.push"} 0',
                                             self.leader.call("GET", "/metrics", port="manager")[1]), 40)
        self.assertEqual([uid for uid in MEMBERS if self.pushed.named(uid)], frozen)

    def test_what_a_node_took_and_could_not_write_is_reported(self):
        self.start([*MEMBERS[:4], "reader"], offline=True)
        self.addCleanup(wkproto.login(self.leader.tcp, "reader", token="t").close)
        clients = {uid: Stalled(self, self.other, uid, i % 2, "t") for i, uid in enumerate(MEMBERS[:4])}
        sent = fill_sockets(self.ann)
        srv.wait_for(lambda: all(sent[-1] in self.offline.named(uid) for uid in clients), what="the last list")
        self.assertEqual(self.offline.named("reader") | self.pushed.named("reader"), set())
        self.cluster.lose(self.other)
        missed = {uid: set(sent) - client.written(sent) for uid, client in clients.items()}
        for receiver in self.offline, self.pushed:
            srv.eventually(lambda receiver=receiver: self.assertEqual(
                [ids - receiver.named(uid) for uid, ids in missed.items()], [set()] * len(clients)), 40)

    def test_a_slot_without_a_leader_delays_only_its_users(self):
        self.start(MEMBERS, slotReplicaCount=1, channelReplicaCount=1)
        waiting = [uid for uid in MEMBERS if self.cluster.leader_of(uid) is self.other]
        self.assertTrue(0 < len(waiting) < len(MEMBERS))
        self.pushed.status = 500
        sent = {say(self.ann)}
        srv.wait_for(lambda: self.pushed.refused, what="a request that has to be checked again")
        self.other.kill()
        self.pushed.status = 200
        sent |= {say(self.ann) for _ in range(140)}
        srv.eventually(lambda: self.assertEqual([uid for uid in MEMBERS if self.pushed.named(uid) != sent], waiting), 30)
        self.other.start()
        srv.eventually(lambda: self.assertEqual([uid for uid in MEMBERS if self.pushed.named(uid) != sent], []), 60)
        self.assertEqual(sum(len(event["devices"]) for event in self.pushed.accepted), len(sent) * len(MEMBERS))


if __name__ == "__main__":
    unittest.main()
