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


if __name__ == "__main__":
    unittest.main()
