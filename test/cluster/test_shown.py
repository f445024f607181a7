"""Pages of a shown chat, where the channel's leader, the user's leader and the gateway node differ."""
import unittest

import three

# isort: split
import client_api
import server as srv
from shown import Chat, Listener, check_audiences


class Shown(three.Running, unittest.TestCase):
    def test_on_every_node_and_after_the_leader_has_died(self) -> None:
        cluster = client_api.serve(self, {"search": {"on": False}, "storage": {"sync": False}})
        for node, channel_type in zip(cluster.nodes, (2, 1, 2), strict=False):
            check_audiences(self, cluster, node, channel_type)

        chat = Chat(cluster, 2)
        leader = cluster.leader_of(chat.channel["channel_id"])
        gateway = next(node for node in cluster.nodes if node is not leader)
        chat.ann.server = chat.caller.server = gateway
        one = Listener(self, gateway, chat.caller, [chat.channel])
        one.await_page(chat.edit("before"))
        cluster.lose(leader)
        # Events are lost while the leaders change, so this edits until a page arrives.
        for version in range(1, 100):
            payload = srv.eventually(lambda: chat.edit(f"edit {version}", version), 60)  # noqa: B023
            if len([page for page in one.pages() if page.get("updates")]) > 1:
                break
            one.client.wait("EVENT", 1, event="message_updated")
        self.assertEqual(one.await_page(payload)["to"], chat.cursor()[:16])


if __name__ == "__main__":
    unittest.main()
