"""A room's changes reach viewers on all nodes as an unbroken chain of pages, also after its leader is lost."""
import json
import unittest

import three
import wkproto
from three import srv
from updates import User, enable_hints

ROOM = {"channel_id": "stage", "channel_type": 9}


class RoomChanges(three.Running, unittest.TestCase):
    def expect_recall(self, viewer: wkproto.Client, message: str) -> None:
        while True:
            page = json.loads(viewer.wait("EVENT", event="messages_changed")["data"])
            self.assertEqual(page["from"], self.revisions.get(viewer.uid, "0" * 16))
            self.revisions[viewer.uid] = page["to"]
            if any(row["message_idstr"] == message and row.get("revoke") for row in page.get("updates", [])):
                return

    def test_pages_go_on_under_a_new_leader(self) -> None:
        cluster = self.serve({"cluster": {"slotCount": 6}}).settle()
        leader = cluster.leader_of("stage")
        nodes = [*(node for node in cluster.nodes if node is not leader), leader]
        host = User(nodes[0], "host", **ROOM)
        srv.eventually(lambda: host.ok("/channel", open=1))
        first, second = host.send("one"), host.send("two")
        self.revisions: dict[str, str] = {}
        viewers = [wkproto.login(node.tcp, f"viewer{i}") for i, node in enumerate(nodes)]
        for viewer in viewers:
            self.addCleanup(viewer.close)
            enable_hints(viewer, changes=True)
            self.assertEqual(viewer.join("stage"), 1)
        host.ok("/message/revoke", message_id=first)
        for viewer in viewers:
            self.expect_recall(viewer, first)

        cluster.lose(leader)
        for viewer in viewers[:2]:
            srv.wait_for(lambda v=viewer: host.post("/message/send", payload="aGk=") and v.wait("RECV", 1, plain=b"hi"), 60)
        srv.eventually(lambda: host.ok("/message/revoke", message_id=second), 60)
        for viewer in viewers[:2]:
            self.expect_recall(viewer, second)


if __name__ == "__main__":
    unittest.main()
