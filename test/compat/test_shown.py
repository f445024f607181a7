"""Pages of shown chats in a cluster with a node of 0.7.0, which knows nothing of them."""
import zlib

from releases import NEW, V0_7, Case, srv, start, status, three

# isort: split
import client_api
from shown import Chat, Listener, check_audiences

OPTIONS = {"defaults": "0.7", "cluster": {"slotCount": 2}, "storage": {"sync": False}}


class Shown(Case):
    old = V0_7

    def test_an_old_node_as_gateway_and_as_leader(self) -> None:
        programs = NEW, self.old.server, NEW
        cluster = self.cluster(*programs, options=srv.merged(self.old.options, OPTIONS))
        for program, node in zip(programs, cluster.nodes):
            self.assertEqual(node.stop(), 0)
            client_api.open_port(node)
            start(program, node)
        new, old, other = cluster.nodes

        def lead(*indexes: int) -> None:
            def leads() -> bool:
                for slot, index in enumerate(indexes):
                    new.post(f"/cluster/slots/{slot}/leader", {"node_id": three.FIRST_ID + index})
                return [slot["leader"] - three.FIRST_ID for slot in status(new)["slots"]] == list(indexes)
            srv.wait_for(leads, 60, "the new leaders")

        def chat_in(channel_slot: int, user_slot: int) -> Chat:
            while True:
                chat = Chat(new, 2)
                if [zlib.crc32(name.encode()) % 2 for name in (chat.channel["channel_id"], chat.ben.uid)] == [channel_slot, user_slot]:
                    return chat

        lead(0, 0)
        check_audiences(self, new, other, 2)
        lead(0, 1)
        chat = chat_in(0, 1)   # the old node leads the user's slot, and passes pages on
        showing = Listener(self, other, chat.caller, [chat.channel])
        hinted, in_rooms = Listener(self, old, chat.caller), Listener(self, old, chat.caller, changes=True)
        showing.await_page(chat.edit("second"))
        nothing = {**chat.channel, "from": "0" * 16, "to": "0" * 16, "event": "messages_changed", "id": "messages_changed"}
        self.assertEqual(in_rooms.await_page("to"), nothing)
        self.assertEqual([hinted.hints(), in_rooms.hints(), hinted.pages()], [{("message_updated",) * 2}] * 2 + [[]])

        chat = chat_in(1, 0)   # it leads the channel, so a connection that shows the chat gets ordinary hints
        showing = Listener(self, other, chat.caller, [chat.channel])
        chat.edit("second")
        chat.ann.ok("/channel/read", message_seq=1)
        srv.eventually(lambda: self.assertEqual(showing.hints(), {("message_updated",) * 2, ("channel_updated",) * 2}))
