"""The records of files, and read marks that can wait, in a cluster and a folder of 0.8.0."""
from releases import NEW, V0_8, Case, command, srv, start

# isort: split
import client_api
from file_store import Owner, fetch, put, stored
from updates import ROOM, User


class Files(Case):
    old = V0_8

    def test_a_mixed_cluster_records_nothing_and_older_files_stay(self) -> None:
        folder = self.folder / "files"
        cluster = self.cluster(*[self.old.server] * 3, options=srv.merged(self.old.options, {"files": {"dir": str(folder)}}))
        first, second, _ = cluster.nodes

        def switch(program: object, *nodes: srv.Server) -> None:
            for node in nodes:
                self.assertEqual(node.stop(), 0)
                node.options["files"] = {"dir": str(folder), **({"deleteAfter": "1s"} if program == NEW else {})}
                client_api.open_port(node)
                start(program, node)
            cluster.wait()

        def share(node: srv.Server, recall: bool) -> str:
            target = srv.eventually(lambda: Owner(node, "ann").ok("/file/upload", **ROOM, size=2, content_type="a/b", for_message=True), 60)
            srv.wait_for(lambda: put(target, b"ab").status in (200, 412))
            message = User(node, "ann").send(target["file_id"])
            if recall:
                User(node, "ann").ok("/message/revoke", message_id=message)
            return str(target["file_id"])

        def assert_readable(files: list[str]) -> None:
            for node in cluster.nodes:
                links = srv.eventually(lambda: User(node, "bob").ok("/file/links", file_ids=files)["links"])  # noqa: B023
                self.assertEqual([fetch(link["url"]).body for link in links], [b"ab"] * len(files))

        switch(self.old.server, *cluster.nodes)
        User(first, "ann").ok("/channel", subscribers=["ann", "bob"])
        older = [share(first, False), share(first, True)]
        switch(NEW, first, second)
        older += [share(node, recall) for node in cluster.nodes for recall in (False, True)]
        status, answer = first.post("/file/list", ROOM)
        self.assertEqual((status, "feature level 8" in answer["msg"]), (503, True))
        assert_readable(older)
        switch(self.old.server, first)
        assert_readable(older)

        switch(NEW, first, cluster.nodes[2])
        command(NEW, first, "upgrade")
        srv.wait_for(lambda: all(node.post("/file/list", ROOM)[0] == 200 for node in cluster.nodes))
        recalled, live = share(second, True), share(first, False)
        self.assertEqual(User(first, "bob").refusal("/file/links", file_ids=[recalled]), (403, "file_ended"))
        self.assertEqual([file["file_id"] for file in first.post("/file/list", ROOM)[1]["files"]], [live])
        assert_readable([*older, live])
        self.assertEqual(first.post("/file/delete", {"file_id": older[0]})[0], 404)
        User(first, "ann").ok("/messages/retention", through_seq=len(older) + 2)
        srv.eventually(lambda: self.assertEqual({name[:98] for name in stored(folder)}, set(older)), 60)


class Marks(Case):
    old = V0_8

    def test_a_mark_that_can_wait_is_stored_whichever_release_leads(self) -> None:
        cluster = self.cluster(*[self.old.server] * 3, options=self.old.options)
        upgraded = cluster.nodes[0]
        self.assertEqual(upgraded.stop(), 0)
        client_api.open_port(upgraded)
        start(NEW, upgraded)
        cluster.wait()

        def group_of_each_leader() -> dict[srv.Server, str]:
            found = {cluster.leader_of(f"group{i}"): f"group{i}" for i in range(32)}
            self.assertEqual(len(found), 3)
            return found
        groups = srv.eventually(group_of_each_leader, 120)  # The restarted node gets its slots back a little later.
        bob = client_api.Caller(upgraded, "bob")
        bob.ok("/conversations/unread")
        for name in groups.values():
            ann = User(upgraded, "ann", channel_id=name, channel_type=2)
            ann.ok("/channel", subscribers=["ann", "bob"])
            ann.send("hello")
            bob.ok("/conversations/read", message_seq=1, can_wait=True, **ann.channel)
            self.assertEqual(bob.ok("/channel/reads", **ann.channel)["reads"], [{"uid": "bob", "message_seq": "1"}])
            self.assertEqual(bob.ok("/conversation/retry", channels=[ann.channel])["conversations"][0]["read_seq"], 1)
