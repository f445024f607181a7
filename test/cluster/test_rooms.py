"""A live room with viewers on several shards of three nodes."""
import json
import os
import unittest

import three
import client_api
import room_moderation
import wkproto
from test_monitoring import values
from three import srv
from updates import User, edit

ROOM = {"channel_id": "stage", "channel_type": 9}
EACH = 8  # viewers on a node
OK, DENIED = 1, 4


class Rooms(three.Running, unittest.TestCase):
    def test_viewers_on_all_nodes(self) -> None:
        self.cluster = self.serve({"cluster": {"slotCount": 6}, "limits": {"shards": 3}}).settle()
        srv.eventually(lambda: self.post(self.cluster.nodes[0], "/channel", open=1))
        self.leader = self.cluster.leader_of("stage")
        self.others = [node for node in self.cluster.nodes if node is not self.leader]
        self.viewers = [self.connect(node, f"viewer{i}") for i, node in enumerate([*self.others, self.leader] * EACH)]
        self.check_joins_write_nothing()
        self.check_counts([EACH] * 3)
        self.check_one_copy_for_each_node()
        self.check_http_join()
        self.check_denial()
        self.check_slow_mode()
        self.check_join_during_election()

    def check_slow_mode(self) -> None:
        """A user has one turn, whichever node and way is used, and each node can say why."""
        talk = {**ROOM, "channel_id": "talk"}
        users = [User(node, "fan", **talk) for node in self.cluster.nodes]
        users[0].ok("/channel", open=1, slow_mode=3600)
        message = users[0].send("by the back-end")
        users[0].send("{}", client_msg_no="s", is_stream=1, enforce=True)
        delta = {"client_msg_no": "s", "event_id": "1", "event_type": "stream.delta", "payload": {"kind": "text", "delta": "a"}}
        for user in users:
            for path, body in ("/message/update", edit(message, "new")), ("/message/event", delta):
                status, answer = user.post(path, **body, enforce=True)
                self.assertEqual((status, "slow_mode: try again in 3" in answer.get("msg", "")), (429, True), answer)

    def test_a_moderated_show_outlasts_its_leader(self) -> None:
        cluster = client_api.serve(self, room_moderation.OPTIONS).settle()
        show = room_moderation.Show(self, cluster.nodes)
        show.run()
        leader = cluster.leader_of("stage")
        show.nodes = [node for node in cluster.nodes if node is not leader]
        show.mod.server, show.fan.server = show.nodes
        show.guest.server = show.nodes[0]
        fan, guest = show.watch(show.fan), show.watch(show.guest)
        show.mod.ok("/group/member", **ROOM, member="fan", mute_until=-1)
        cluster.lose(leader)
        srv.eventually(lambda: show.mod.ok("/profile/set", **ROOM, extra="Still on air"), 60)
        for viewer in fan, guest:
            room_moderation.event(viewer, "room_updated", extra="Still on air")
        srv.eventually(lambda: self.assertEqual(show.say(fan), room_moderation.MUTED), 60)
        self.assertEqual(show.fan.refusal("/group/member", **ROOM, member="fan", mute_until=0), room_moderation.FORBIDDEN)

    def connect(self, node: srv.Server, uid: str) -> wkproto.Client:
        client: wkproto.Client = wkproto.login(node.tcp, uid)
        self.addCleanup(client.close)
        return client

    def post(self, node: srv.Server, path: str, **fields: object) -> object:
        status, body = node.post(path, {**ROOM, **fields})
        self.assertEqual(status, 200, body)
        return body

    def broadcast(self, sender: wkproto.Client, viewers: list[wkproto.Client], payload: bytes, flags: int = 0) -> None:
        self.assertEqual(sender.say("stage", 9, payload, flags=flags)["reasonCode"], OK)
        for viewer in viewers:
            if viewer is not sender:
                self.assertIsNotNone(viewer.wait("RECV", plain=payload), viewer.uid)

    def check_counts(self, by_node: list[int]) -> None:
        def check() -> None:
            self.assertEqual(values([*self.others, self.leader], "wkim_room_viewers"), by_node)
            for node in self.cluster.nodes:
                status, body = node.call("GET", "/room/info?channel_id=stage")
                self.assertEqual(status, 200, body)
                self.assertEqual(body["viewers"], sum(by_node))
        srv.eventually(check)

    def check_joins_write_nothing(self) -> None:
        """A new cluster still writes by itself, so one undisturbed attempt counts. Each has new users."""
        def committed() -> list[int]:
            return [slot["committed"] for node in self.cluster.nodes for slot in node.call("GET", "/cluster/status")[1]["slots"]]

        def attempt() -> None:
            guests = [self.connect(node, os.urandom(8).hex()) for node in self.cluster.nodes]
            before = committed()
            for action in 0, 1:
                self.assertEqual([guest.join("stage", action) for guest in guests], [OK] * 3)
                self.check_counts([1 - action] * 3)
            self.assertEqual(committed(), before)
        srv.eventually(attempt, 60)
        self.assertEqual({viewer.join("stage") for viewer in self.viewers}, {OK})

    def check_one_copy_for_each_node(self) -> None:
        """Unstored messages from the leader's node cross links only for their viewers."""
        def attempt() -> None:
            leader = self.cluster.leader_of("stage")
            others = [node for node in self.cluster.nodes if node is not leader]
            sender = self.viewers[[*self.others, self.leader].index(leader)]
            before = values(others, "wkim_peer_received_bytes_total")
            for _ in range(10):
                self.broadcast(sender, self.viewers, os.urandom(30000), wkproto.NO_PERSIST)
            after = values(others, "wkim_peer_received_bytes_total")
            self.assertEqual([round((after[i] - before[i]) / 300000) for i in (0, 1)], [1, 1])
        srv.eventually(attempt)

    def check_http_join(self) -> None:
        """The connection, the user's leader and the request are on three nodes."""
        gateway, asked = (node for node in self.cluster.nodes if node is not self.cluster.leader_of("phone"))
        phone = self.connect(gateway, "phone")
        self.assertEqual(self.post(asked, "/room/join", uid="phone", device_flag=0), {"connections": 1})
        self.broadcast(self.viewers[0], [phone, *self.viewers], b"joined")
        self.assertEqual(self.post(asked, "/room/leave", uid="phone", device_flag=0), {"connections": 1})
        self.check_counts([EACH] * 3)

    def check_denial(self) -> None:
        denied, *rest = self.viewers
        self.post(self.others[1], "/channel/blacklist_add", uids=[denied.uid])
        self.assertEqual(json.loads(denied.wait("EVENT", event="room_left")["data"]), {**ROOM, "reason": DENIED})
        self.broadcast(rest[0], rest, b"secret")
        self.assertEqual(denied.join("stage"), DENIED)
        self.assertIsNone(denied.wait("RECV", 0, plain=b"secret"))
        self.check_counts([EACH - 1, EACH, EACH])

    def check_join_during_election(self) -> None:
        """The SUB arrives while the room has no leader."""
        leader = self.cluster.leader_of("stage")
        early, late = (self.connect(node, f"user{i}") for i, node in enumerate(self.cluster.nodes) if node is not leader)
        self.assertEqual(early.join("stage"), OK)
        self.cluster.lose(leader)
        self.assertEqual(late.join("stage"), OK)
        srv.eventually(lambda: self.broadcast(late, [early], b"to the old viewer"), 60)
        srv.eventually(lambda: self.broadcast(early, [late], b"to the new viewer"), 60)


if __name__ == "__main__":
    unittest.main()
