"""The client API on five nodes, most of which do not hold the slots that a request needs."""
import unittest

import three  # isort: split

import client_api
from updates import User


class ClientPort(three.Running, unittest.TestCase):
    def check_files(self, cluster):
        ann = User(cluster, "ann", channel_id="files", channel_type=2)
        ann.ok("/channel", subscribers=["ann"], history="joined")
        file = ann.ok("/file/upload", size=1, content_type="a/b")["file_id"]
        ann.send(file)
        ann.ok("/channel/subscriber_add", subscribers=["late"])

        def answers(uid):
            return [User(node, uid, **ann.channel).post("/file/links", file_ids=[file])[1] for node in cluster.nodes]

        self.assertEqual({answer["msg"] for answer in answers("late")}, {"file_ids[0] is from before the user joined"})
        three.srv.wait_for(lambda: len({answer["links"][0]["url"] for answer in answers("ann")}) == 1)

    def test_access_holds_and_a_lost_majority_is_no_bad_token(self):
        cluster = client_api.serve(self, {"cluster": {"reqTimeout": "5s"}}, count=5)
        client_api.check_routes(self, cluster)
        self.check_files(cluster)
        caller = client_api.Caller(cluster, "ann")
        accepted = client_api.Caller(cluster.nodes[0], "bob")
        accepted.ok("/conversation/list")
        for node in cluster.nodes[1:]:
            cluster.lose(node)
        three.srv.wait_for(lambda: caller.call("/conversation/list")[0] != 200)
        self.assertEqual(caller.refusal("/conversation/list"), (503, "unavailable"))
        self.assertEqual(accepted.refusal("/conversation/list"), (503, "unavailable"))

    def test_a_sync_returns_what_it_can_read_while_a_slot_is_down(self):
        """Here every account is read as a large one, which first asks all slots for news."""
        cluster = client_api.serve(self, {"cluster": {"slotCount": 6, "slotReplicaCount": 1, "reqTimeout": "5s"},
                                          "conversation": {"cacheSize": "32KiB"}}, environment=three.srv.EAGER_DORMANCY).settle()
        own = cluster.leader_of("ann")
        groups = [f"group{i}" for i in range(20)]
        lucky = next(uid for uid in (f"user{i}" for i in range(99)) if cluster.leader_of(uid) is own)
        victim = next(node for node in map(cluster.leader_of, groups) if node is not own)
        readable = [name for name in groups if cluster.leader_of(name) is not victim]
        for name in groups:
            writer = User(cluster, "bob", channel_id=name, channel_type=2)
            writer.ok("/channel", subscribers=["bob", "ann", *[lucky] * (name in readable)])
            writer.send("hello")
        phone = client_api.Caller(own, "ann")

        def by_back_end(path, uid="ann", **body):
            status, answer = own.post(path, {"uid": uid, **body}, timeout=60)
            self.assertEqual(status, 200, answer)
            return answer

        def expect(names, partial):
            for ask in by_back_end, phone.ok:
                answer = ask("/conversation/sync", msg_count=1, version=7, allow_partial=True)
                self.assertCountEqual([row["channel_id"] for row in answer["conversations"]], names)
                self.assertEqual(answer["partial"], partial)
                self.assertEqual({row["version"] == 7 for row in answer["conversations"]}, {partial})
            self.assertEqual(len(by_back_end("/conversation/sync", lucky, msg_count=1)), len(readable))

        for _ in range(3):
            three.srv.eventually(lambda: expect(groups, False), 120)
        cluster.lose(victim)
        three.srv.eventually(lambda: expect(readable, True), 120)
        self.assertEqual(phone.call("/conversation/sync", {"msg_count": 1})[0], 503)


if __name__ == "__main__":
    unittest.main()
