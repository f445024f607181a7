"""Records, feed cursors, the search index and the mirror's tables of a release survive a rollback and the upgrade."""
import json
import shutil
import sys

from releases import BUILD, NEW, ROOT, Case, command, run, srv, start

# isort: split
from feed import Sink
from programs import Postgres
from updates import User, edit

RECORDS = """
import sys, wkim.sync
with wkim.sync.Node(sys.argv[1], {"cluster.slotCount": 6}) as node:
    record = node.store.get("ann", "log")
    node.store.put("ann", "log", (record.value if record else b"") + b"+")
    print(node.store.get("ann", "log").value.decode())
"""


def text(words):
    return json.dumps({"type": 1, "content": words})


class Consumers(Case):
    def setUp(self):
        super().setUp()
        self.server = start(self.old.server, self.node(search={"on": True}))
        self.ann, self.texts = User(self.server, "ann"), {}
        self.ann.ok("/channel", subscribers=["ann", "ben"])

    def stages(self):
        """Old release, new one, rollback, new one, upgrade.  Each adds a message, an edit and a reaction."""
        ids = []
        for stage, program in enumerate((self.old.server, NEW, self.old.server, NEW, NEW), 1):
            start(program, self.server)
            if stage == 5:
                command(NEW, self.server, "upgrade")
            self.texts[stage] = text(f"word sent{stage}")
            ids.append(self.ann.send(self.texts[stage]))
            self.ann.ok("/message/reaction", message_id=ids[-1], emoji="+1", on=True)
            if stage > 1:
                self.texts[stage - 1] = text(f"word edited{stage}")
                self.ann.ok("/message/update", **edit(ids[-2], self.texts[stage - 1]))
            yield stage

    def test_feed_cursors_continue_without_a_copy(self):
        sink = Sink(self.server).drain()
        dormant = Sink(self.server).drain()
        for slot, cursor in sink.cursors.items():
            self.assertEqual(self.server.post("/feed/ack", {"consumer": "c", "slot": slot, "cursor": cursor})[0], 200)
        for stage in self.stages():
            self.assertEqual((sink.drain().texts("room"), len(sink.of("reaction", "room"))), (self.texts, stage))
        resumed = Sink(self.server)
        resumed.step(consumer="c")
        for consumer, copies in ((sink, 6), (dormant, 6), (resumed, 0)):
            self.assertEqual((consumer.drain().texts("room"), consumer.kinds.count("copy_begin")), (self.texts, copies))

    def test_update_cursors_continue_without_a_reset(self):
        self.ann.page()
        for stage in self.stages():
            page = self.ann.page()
            self.assertEqual((page["reset_required"], [int(m["message_seq"]) for m in page["updates"]]),
                             (False, [stage - 1] if stage > 1 else []))

    def test_search_finds_the_current_text(self):
        def found():
            answer = self.ann.ok("/plugins/wk.plugin.search/usersearch", uid="ben", payload={"content": "word"})
            self.assertEqual((answer["partial"], {m["message_seq"]: m["payload_json"] for m in answer["messages"]}),
                             (False, self.texts))
        for _ in self.stages():
            srv.eventually(found, 60)

    def test_both_mirrors_continue_in_the_old_tables(self):
        database = Postgres()
        self.addCleanup(database.close)
        old, generations = self.old.tree / "build", set()
        for stage in self.stages():
            for schema, build in (("kept", old), ("replaced", old if stage in (1, 3) else BUILD)):
                run(build / "wkim-mirror", "--once", "--api", self.server.base, "--database", database.conninfo,
                    "--schema", schema, "--consumer", schema)
                self.assertEqual(dict(database.rows(f"SELECT message_seq, payload FROM {schema}.messages_text")), self.texts)
                self.assertEqual(database.run(f"SELECT count(*) FROM {schema}.reactions"), str(stage))
                generations |= {(schema, *row) for row in database.rows(f"SELECT generation FROM {schema}.messages")}
        self.assertEqual(len(generations), 2, "a mirror copied the slot again")

    def test_records_in_a_folder_a_backup_and_a_bundle(self):
        node, old, new = self.server, self.python_environment(self.old.tree), self.python_environment(ROOT)

        def append(env):
            node.stop()
            return run(sys.executable, "-c", RECORDS, node.root / "data/data", env=env).splitlines()[-1]
        self.assertEqual([append(old), append(new), append(old)], ["+", "++", "+++"])
        command(self.old.server, node, "export", "--out", node.root / "bundle")
        node.options["backup"] = {"dir": str(node.root / "backups")}
        node.write_config()
        command(self.old.server, start(self.old.server, node), "backup", "saved")
        command(NEW, start(NEW, node), "upgrade")
        self.assertEqual(append(new), "++++")
        for word, folder in (("restore", "backups/saved"), ("import", "bundle")):
            shutil.rmtree(node.root / "data")
            command(NEW, node, word, node.root / folder)
            self.assertEqual(append(new), "++++")
