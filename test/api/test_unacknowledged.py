"""A message that leaves a connection without a RECVACK counts as missed.  ../cluster/test_silent.py waits the ten seconds."""
import collections
import unittest
from typing import Any

import server as srv
import wkproto
from pushed import Pushed, register, say
from updates import User


class Unacknowledged(srv.Running, unittest.TestCase):
    def start(self, members: list[str], **options: Any) -> None:
        """The member `away` has no connection, and shows when a message has had its ordinary events."""
        self.pushed, self.offline = Pushed(self), Pushed(self)
        self.server = self.serve({"push": {"httpAddr": self.pushed.url}, "cluster": {"slotCount": 4},
                                  "webhook": {"httpAddr": self.offline.url, "focusEvents": ["msg.offline"]}, **options})
        self.ann = User(self.server, "ann")
        self.ann.ok("/channel", subscribers=["ann", "away", *members])
        for uid in "ann", "away", *members:
            register(self.server, uid)

    def connect(self, uid: str, **more: Any) -> wkproto.Client:
        client: wkproto.Client = wkproto.login(self.server.tcp, uid, **{"ack": False, **more})
        self.addCleanup(client.close)
        return client

    def deliver(self, *clients: wkproto.Client) -> str:
        message_id: str = say(self.ann)
        for client in clients:
            self.assertTrue(client.wait("RECV", messageId=int(message_id)))
        self.pushed.wait(message_id)
        self.offline.wait(message_id)
        return message_id

    def told(self, message_id: str) -> tuple[list[str], list[str]]:
        """The devices and the users that the two events have named, apart from `away`."""
        devices = [d["token"] for e in self.pushed.accepted if e["message_idstr"] == message_id for d in e["devices"]]
        users = [uid for e in self.offline.accepted if e["message_idstr"] == message_id for uid in e["to_uids"]]
        return sorted(d for d in devices if d != "away-phone"), sorted(uid for uid in users if uid != "away")

    def expect(self, message_id: str, devices: list[str], users: list[str]) -> None:
        srv.eventually(lambda: self.assertEqual(self.told(message_id), (devices, users)))

    def drain(self) -> None:
        """A stop waits for the reports of its connections, and the next start sends the rows that they left."""
        self.server.stop()
        self.server.start()
        self.deliver()

    def test_the_end_of_a_connection_reports_what_it_has_not_acknowledged(self) -> None:
        self.start(["bob", "cat", "dan"])
        register(self.server, "bob", "tablet", device_flag=2)
        clients = bob, cat, _, _ = self.connect("bob"), self.connect("cat"), self.connect("dan", ack=True), self.connect("ann")
        first = say(self.ann)
        cat.recvack(cat.wait("RECV"))
        second = self.deliver(*clients)
        self.assertEqual(self.told(first), (["bob-tablet"], []))
        for client in clients:
            client.close()
        self.expect(second, ["bob-phone", "bob-tablet", "cat-phone"], ["bob", "cat"])
        self.expect(first, ["bob-phone", "bob-tablet"], ["bob"])
        self.assertTrue(bob.closed.is_set())

    def test_of_several_connections_the_last_silent_one_decides(self) -> None:
        self.start(["bob", "cat"])
        bobs = [self.connect("bob", device=name) for name in ("one", "two")]
        silent, reading = self.connect("cat", device="phone"), self.connect("cat", flag=1, ack=True)
        message_id = self.deliver(*bobs, silent, reading)
        bobs[0].close()
        silent.close()
        self.expect(message_id, ["cat-phone"], [])
        bobs[1].close()
        self.expect(message_id, ["bob-phone", "cat-phone"], ["bob"])

    def test_a_message_is_reported_once_wherever_the_end_falls(self) -> None:
        """Each connection ends at another point of the ordinary selection, which may then find it gone."""
        members = [f"user{i}" for i in range(12)]
        self.start(members)
        clients, sent = [self.connect(uid) for uid in members], []
        for client in clients:
            sent.append(say(self.ann))
            client.close()
        for message_id in sent:
            self.expect(message_id, sorted(f"{uid}-phone" for uid in members), sorted(members))

    def test_a_message_whose_tries_are_used_up_is_reported(self) -> None:
        self.start(["bob"], messageRetry={"interval": "100ms", "scanInterval": "50ms", "maxCount": 1})
        bob = self.connect("bob")
        self.expect(self.deliver(bob), ["bob-phone"], ["bob"])
        self.assertTrue(bob.ping())

    def test_reports_outlast_a_stop_and_an_outage_of_the_receiver(self) -> None:
        self.start(["bob"])
        bob = self.connect("bob")
        message_id = self.deliver(bob)
        self.pushed.status = self.offline.status = 500
        self.server.stop()
        self.pushed.status = self.offline.status = 200
        self.server.start()
        self.expect(message_id, ["bob-phone"], ["bob"])

    def test_the_silent_members_of_a_group_share_one_event(self) -> None:
        members = [f"user{i}" for i in range(20)]
        self.start(members)
        message_id = self.deliver(*(self.connect(uid) for uid in members))
        self.drain()
        self.expect(message_id, sorted(f"{uid}-phone" for uid in members), sorted(members))
        requests = collections.Counter(e["message_idstr"] for e in self.offline.accepted)
        self.assertLess(requests[message_id], len(members) / 2)

    def test_a_member_who_has_been_removed_since_is_not_told(self) -> None:
        self.start(["bob", "cat"])
        clients = self.connect("bob"), self.connect("cat")
        message_id = self.deliver(*clients)
        self.ann.ok("/channel/subscriber_remove", subscribers=["bob"])
        for client in clients:
            client.close()
        self.drain()
        self.expect(message_id, ["cat-phone"], ["cat"])

    def test_nothing_is_reported_without_repeats(self) -> None:
        self.start(["bob"], messageRetry={"on": False})
        message_id = self.deliver(self.connect("bob"))
        self.drain()
        self.assertEqual(self.told(message_id), ([], []))

    def test_a_dialect_keeps_its_rule_for_offline_users(self) -> None:
        self.start(["bob"], compat=["wukongim3"], messageRetry={"on": True})
        message_id = self.deliver(self.connect("bob"))
        self.drain()
        self.expect(message_id, ["bob-phone"], ["ann"])


if __name__ == "__main__":
    unittest.main()
