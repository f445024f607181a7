"""Replies to a thread channel arrive in order on all nodes, and keep their parent's rules under a new leader."""
import unittest

import three  # isort: split

import wkproto
from thread_channels import THREAD, Thread

srv = three.srv
NO_MEMBER = 3


class ThreeNodes(three.Running, unittest.TestCase):
    def test_a_thread_follows_its_parent(self) -> None:
        cluster = self.serve().settle()
        uids = ["ann", "bob", "cat"]
        thread = Thread(cluster, "room", uids)
        clients = [wkproto.login(node.tcp, uid) for node, uid in zip(cluster.nodes, uids, strict=True)]
        for client in clients:
            self.addCleanup(client.close)
        sent: list[str] = []
        for client in clients:
            numbers = [client.send(thread.id, THREAD, f"{client.uid} {i}") for i in range(10)]
            acks = [client.wait("SENDACK", clientSeq=number) for number in numbers]
            self.assertEqual([ack["messageSeq"] for ack in acks], list(range(len(sent) + 1, len(sent) + 11)))
            sent += [f"{client.uid} {i}" for i in range(10)]
        for client in clients:
            got = [client.wait("RECV", channelId=thread.id)["plain"].decode() for _ in range(20)]
            self.assertEqual(got, [text for text in sent if not text.startswith(client.uid)])

        thread.backend.ok("/channel/subscriber_remove", subscribers=["cat"])
        self.assertEqual(clients[2].say(thread.id, THREAD, "x")["reasonCode"], NO_MEMBER)
        cluster.lose(cluster.leader_of("room"))
        srv.eventually(lambda: thread.reply("bob", "after", client_msg_no="after"), 120)
        srv.eventually(lambda: self.assertEqual([thread.seen_by(uid) for uid in ("ann", "cat")], [[*sent, "after"], None]), 60)
        srv.eventually(lambda: thread.backend.ok("/message/delete", message_seqs=[1]), 60)
        for _ in cluster.up:
            srv.eventually(lambda: self.assertEqual(thread.stored(), []), 60)


if __name__ == "__main__":
    unittest.main()
