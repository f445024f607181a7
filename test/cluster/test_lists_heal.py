"""A restore and a repair return chats to the lists that lack them.  test_recover.py has the same after a recovery."""
from damage import ROOMS, Damage
from failures import command, configure
from three import srv


class ListsHeal(Damage):
    def without_conversation(self, count: int) -> list[srv.Server]:
        """Bob is a member of a room with one new message, and lacks its conversation."""
        nodes = self.fill(3, count)
        with self.stopped(*nodes):
            for node in nodes:
                configure(node, {"conversation": {"on": False}})
        self.must(nodes[0], "/channel/subscriber_add", channel_id=ROOMS[0], channel_type=2, subscribers=["bob"])
        self.must(nodes[0], "/message/send", from_uid="ann", channel_id=ROOMS[0], channel_type=2, payload="aGk=", wait=1,
                  header={"red_dot": 1})
        for node in nodes:
            configure(node, {"conversation": {"on": True}})
        return nodes

    def unread(self, node: srv.Server) -> dict[str, int]:
        return {row["channel_id"]: row["unread"] for row in self.must(node, "/conversation/sync", uid="bob", msg_count=1)}

    def repair(self, nodes: list[srv.Server]) -> None:
        with self.stopped(*nodes):
            for node in nodes:
                self.lose_a_block(node, 0.5)
        srv.eventually(lambda: self.assertEqual(self.unread(nodes[0]), {ROOMS[0]: 1}), 60)

    def test_after_a_merge_of_lossy_replicas(self) -> None:
        self.repair(self.without_conversation(3))

    def test_after_a_restore_or_a_repair_of_a_single_node(self) -> None:
        node, = nodes = self.without_conversation(1)
        with self.stopped(node):
            pass
        self.assertEqual(command(node, "backup", "saved").returncode, 0)
        restored = srv.Server()
        self.addCleanup(restored.close)
        self.assertEqual(command(restored, "restore", next(node.root.rglob("saved"))).returncode, 0)
        restored.start()
        srv.eventually(lambda: self.assertEqual(self.unread(restored), {ROOMS[0]: 1}), 60)
        self.assertEqual(self.unread(node), {})
        self.repair(nodes)
