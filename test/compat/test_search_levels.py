"""Search and the spellings of a reaction, beside nodes of 0.2.0 and after the upgrade."""
import json

from releases import LEVEL, NEW, V0_2, V0_8, Case, command, launch, srv, start, status, three

# isort: split
from updates import User

PLAIN, STYLED = "❤", "❤\ufe0f"


class SearchLevels(Case):
    old = V0_2

    def test_every_node_finds_everything_at_each_stage(self):
        cluster = three.Cluster(srv.merged(self.old.options, {"search": {"on": True}}), 4)
        self.addCleanup(self.end, cluster)
        for node in cluster.nodes:
            launch(self.old.server, node)
        cluster.wait()
        sent = []

        def finds(node):
            code, answer = node.post("/plugins/wk.plugin.search/usersearch", {"uid": "ben", "payload": {"content": "word"}, "limit": 99})
            self.assertEqual((code, answer.get("partial")), (200, False), answer)
            self.assertCountEqual([m["message_idstr"] for m in answer["messages"]], sent)

        def chat():
            for i in range(12):
                user = User(cluster, f"peer{i}", channel_id="ben", channel_type=1)
                sent.append(srv.eventually(lambda user=user: user.send(json.dumps({"content": "word"}), client_msg_no=f"n{len(sent)}")))
            for node in cluster.nodes:
                srv.eventually(lambda node=node: finds(node), 60)
        chat()
        for nodes in (cluster.nodes[:2], cluster.nodes[2:]):
            for node in nodes:
                start(NEW, node)
            chat()
        srv.eventually(lambda: command(NEW, cluster.nodes[0], "upgrade"), 60)
        srv.wait_for(lambda: all(status(node)["level"] == LEVEL for node in cluster.nodes))
        chat()

    def test_an_index_of_0_8_is_rebuilt_after_the_upgrade_and_after_a_rollback(self) -> None:
        node = start(V0_8.server, self.serve(srv.merged(V0_8.options, {"search": {"on": True}}), start=False))
        ann, sent = User(node, "ann", channel_id="ben", channel_type=1), []

        def is_complete(text: str) -> bool:
            code, answer = node.post("/plugins/wk.plugin.search/usersearch", {"uid": "ben", "text": text, "limit": 99})
            self.assertEqual(code, 200, answer)
            if not answer["partial"]:
                self.assertCountEqual([m["message_idstr"] for m in answer["messages"]], sent, text)
            return not answer["partial"]
        for rebuilds, program in enumerate((V0_8.server, NEW, V0_8.server, NEW)):
            start(program, node)
            sent += [ann.send(json.dumps({"content": "invoices for ann@example.com 消息"})) for _ in range(10)]
            srv.wait_for(lambda: all(is_complete(text) for text in ("in", "invoice", "ann@ex", "消", "消息")), 60)
            self.assertEqual((node.root / "out.log").read_text().count("search_index_rebuilding"), rebuilds)
            self.assertEqual([path.name for path in node.root.rglob("search/*.db")], ["index.db"])

    def test_spellings_of_an_emoji_become_one_reaction(self):
        node = start(self.old.server, self.node())
        ann, ben, cat = (User(node, uid) for uid in ("ann", "ben", "cat"))
        ann.ok("/channel", subscribers=["ann", "ben", "cat"])
        message = ann.send("hello")

        def react(user, emoji, on=True):
            user.ok("/message/reaction", message_id=message, emoji=emoji, on=on)
            return [(r["emoji"], r["count"], r["mine"]) for r in user.history(include=["reactions"])[0].get("reactions") or []]
        react(ben, STYLED)
        react(ben, PLAIN)
        start(NEW, node)
        self.assertEqual(react(ann, PLAIN), [(STYLED, 1, False), (PLAIN, 2, True)])
        command(NEW, node, "upgrade")
        self.assertEqual(react(ann, STYLED), [(STYLED, 2, True)])
        self.assertEqual(react(cat, PLAIN), [(STYLED, 3, True)])
        for after, page in (("", (["ann", "ben"], True)), ("ben", (["cat"], False))):
            answer = ann.ok("/message/reactions", message_id=message, emoji=PLAIN, limit=2, after=after)
            self.assertEqual((answer["uids"], answer["more"]), page)
        self.assertEqual(react(ben, PLAIN, False), [(STYLED, 2, False)])
        node.kill()
        start(NEW, node)
        self.assertEqual(react(ann, STYLED, False), [(STYLED, 1, False)])
        self.assertEqual(react(cat, PLAIN, False), [])
        react(ann, "🏳\u200d🌈")
        self.assertEqual(react(ben, "🏳\ufe0f\u200d🌈"), [("🏳\u200d🌈", 2, True)])
