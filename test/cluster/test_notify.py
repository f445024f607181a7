"""Push and conversation hints on five nodes, where a group and its members have different leaders."""
import json
import unittest

import three  # isort: split

import server as srv
import wkproto
from pushed import Pushed, devices, register, say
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
        self.assertEqual(sorted(device["uid"] for device in pushed.wait(sent)["devices"]), others)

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


if __name__ == "__main__":
    unittest.main()
