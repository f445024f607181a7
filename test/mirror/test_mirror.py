#!/usr/bin/env python3
"""wkim-mirror between real nodes and a real PostgreSQL. The tables are compared with the ordinary HTTP API."""
import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import http.server
import itertools
import json
import random
import re
import subprocess
import threading
import types
import unittest

from programs import ROOT, Cluster, Mirror, Postgres, srv
from fields import taken
from manager import ACCOUNTS, Manager

OPTIONS = {"feed": {"on": True}, "cluster": {"slotCount": 6}}
GROUPS = [f"group-{n}" for n in range(7)] + ["群'\"\\;--"]
USERS = ["ann", "ben", "小明"]
TABLES = {
    "messages": "message_seq, message_id, wkim.as_text(from_uid) f, wkim.as_text(client_msg_no) n, "
                "timestamp_ms / 1000 t, version, recalled, encode(payload, 'hex')",
    "reactions": "message_seq, wkim.as_text(emoji) e, wkim.as_text(uid) u",
    "reads": "wkim.as_text(uid) u, message_seq",
    "members": "wkim.as_text(uid) u",
    "channels": "channel_type",
}
COUNT_WRITES = """
    CREATE TABLE wkim.writes (id bigint, version bigint);
    CREATE FUNCTION wkim.note() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN INSERT INTO wkim.writes VALUES (NEW.message_id, NEW.version); RETURN NULL; END';
    CREATE TRIGGER note AFTER INSERT OR UPDATE ON wkim.messages FOR EACH ROW EXECUTE FUNCTION wkim.note()"""

COUNT_COPIED = """
    CREATE TABLE wkim.statements (copy boolean);
    CREATE FUNCTION wkim.note_statement() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN INSERT INTO wkim.statements VALUES (current_query() LIKE ''COPY%''); RETURN NULL; END';
    CREATE TRIGGER statements AFTER INSERT ON wkim.messages FOR EACH ROW EXECUTE FUNCTION wkim.note_statement()"""


def encoded(payload):
    return base64.b64encode(payload).decode()


class Chat:
    def __init__(self, api):
        self.api, self.numbers, self.rounds = api, itertools.count(), 0
        for group in GROUPS:
            self.post("/channel", group, subscribers=USERS)

    def post(self, path, group, **fields):
        usual = {"login_uid": "ann", "enforce": False, "channel_id": group, "channel_type": 2}
        status, answer = self.api.post(path, {**taken(path, usual), **fields})
        assert status == 200, (path, answer)
        return answer

    def get(self, path, group):
        status, answer = self.api.call("GET", f"{path}?channel_type=2&channel_id=%{group.encode().hex('%')}")
        assert status == 200, (path, answer)
        return answer

    def send(self, group, payload):
        return self.post("/message/send", group, from_uid="ann", wait=1, payload=encoded(payload))["data"]

    def round(self):
        """A message and a varying set of other changes."""
        n = next(self.numbers)
        group, guest = GROUPS[n % len(GROUPS)], f"guest-{n % 5}"
        sent = self.send(group, json.dumps({"type": 1, "content": f"text {n}"}).encode())
        message, seq = {"message_id": str(sent["message_id"])}, sent["message_seq"]
        self.post("/channel/subscriber_add", group, subscribers=[guest])
        self.post("/channel/read", group, login_uid=guest, message_seq=str(seq))
        self.post("/message/reaction", group, **message, login_uid=USERS[n % 3], emoji="👍", on=True)
        for period, path, fields in (
            (3, "/message/update", {**message, "expected_version": "0", "expected_content_epoch": "0",
                                    "request_id": str(n), "payload": encoded(b"edited \0\xff")}),
            (9, "/message/reaction", {**message, "emoji": "👍", "on": False}),
            (5, "/message/revoke", message),
            (7, "/message/delete", {"message_seqs": [max(1, seq - 1)]}),
            (11, "/channel/subscriber_remove", {"subscribers": [guest]}),
            (23, "/channel/subscriber_add", {"subscribers": [*USERS, guest], "reset": 1}),
            (29, "/messages/retention", {"through_seq": max(1, seq // 2)}),
        ):
            if n % period == 0:
                self.post(path, group, **fields)
        self.rounds += 1

    def history(self, group):
        start = 1
        while page := self.post("/channel/messagesync", group, start_message_seq=start, pull_mode=1, limit=500,
                                include=["reactions"])["messages"]:
            yield from page
            start = page[-1]["message_seq"] + 1

    def contents(self, groups):
        rows = {table: set() for table in TABLES}
        for group in groups:
            for m in self.history(group):
                rows["messages"].add((group, m["message_seq"], m["message_id"], m["from_uid"], m["client_msg_no"],
                                      m["timestamp"], int(m.get("version", 0)), m.get("revoke", 0),
                                      base64.b64decode(m["payload"]).hex()))
                for emoji in (reaction["emoji"] for reaction in m.get("reactions", [])):
                    uids = self.post("/message/reactions", group, message_id=str(m["message_id"]), emoji=emoji)["uids"]
                    rows["reactions"] |= {(group, m["message_seq"], emoji, uid) for uid in uids}
            reads = self.post("/channel/reads", group)["reads"]
            rows["reads"] |= {(group, read["uid"], int(read["message_seq"])) for read in reads}
            rows["members"] |= {(group, uid) for uid in self.get("/channel/subscribers", group)["subscribers"]}
            rows["channels"].add((group, 2))
        return rows

    @contextlib.contextmanager
    def load(self):
        done = threading.Event()

        def run():
            while not done.wait(0.01):
                with contextlib.suppress(AssertionError, OSError, http.client.HTTPException):  # A node is down.
                    self.round()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(run) for _ in range(2)]
            try:
                yield
            finally:
                done.set()
            for writer in writers:
                writer.result()


class MirrorTest(srv.Running, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.db = Postgres()
        cls.addClassCleanup(cls.db.close)

    def setUp(self):
        self.db.run("DROP SCHEMA IF EXISTS wkim CASCADE")

    def mirror(self, nodes, *arguments, **more):
        mirror = Mirror(self.db, nodes, *arguments, **more)
        self.addCleanup(mirror.close)
        return mirror

    def once(self, node, *arguments, status=0, **more):
        mirror = self.mirror([node], "--once", *arguments, **more)
        self.assertEqual(mirror.process.wait(60), status, mirror.output())
        return mirror.output()

    def expect(self, query, rows):
        srv.eventually(lambda: self.assertEqual(self.db.rows(query), rows))

    def assert_mirrored(self, chat, groups=GROUPS):
        def compare():
            for table, rows in chat.contents(groups).items():
                self.assertTrue(rows, table)
                query = f"SELECT wkim.as_text(channel_id) c, {TABLES[table]} FROM wkim.{table}"
                if table == "channels":
                    query += " WHERE present AND NOT disband"
                self.assertEqual(set(self.db.rows(query)), rows, table)
        srv.eventually(compare)

    def advance(self, chat):
        """Waits until the load and the mirror have both made progress."""
        query = "SELECT count(*) FROM wkim.writes"
        rounds, writes = chat.rounds, int(self.db.run(query))
        srv.eventually(lambda: self.assertGreater(chat.rounds, rounds + 15), 60)
        srv.eventually(lambda: self.assertGreater(int(self.db.run(query)), writes + 15), 60)

    def test_mirror_database_and_leader_are_killed_under_load(self):
        cluster = Cluster(OPTIONS)
        self.addCleanup(self.end, cluster)
        chat = Chat(cluster.start())
        slots = cluster.call("GET", "/cluster/allslot")[1]["data"]
        nodes = sorted(cluster.nodes, key=lambda node: node.options["cluster"]["nodeId"] != slots[0]["leader_id"])
        with chat.load():
            srv.eventually(lambda: self.assertGreater(chat.rounds, 20))
            mirror = self.mirror(nodes)
            self.expect("SELECT bool_or(copying) FROM wkim.cursors", [(False,)])
            self.db.run(COUNT_WRITES)
            for _ in range(3):
                self.advance(chat)
                mirror.close()
                mirror = self.mirror(nodes)
            rival = self.mirror(nodes, "--jobs=3")
            srv.eventually(lambda: self.assertIn("mirroring", rival.output()))
            self.advance(chat)
            self.db.kill()
            self.db.start()
            self.advance(chat)
            cluster.lose(nodes[0])
            self.advance(chat)
        self.assert_mirrored(chat)
        self.expect("SELECT id, version FROM wkim.writes GROUP BY 1, 2 HAVING count(*) > 1", [])
        self.expect("SELECT DISTINCT generation, error FROM wkim.cursors", [(1, None)])
        self.assertEqual((mirror.stop(), rival.stop()), (0, 0))

    def test_two_mirrors_apply_each_change_once(self):
        server = self.serve(OPTIONS)
        chat = Chat(server)
        self.once(server)
        query = "SELECT sum(changes) FROM wkim.cursors"
        before = int(self.db.run(query))
        for _ in range(2):
            self.mirror([server])
        for n in range(200):
            chat.send(GROUPS[n % len(GROUPS)], b"text")
        self.expect("SELECT count(*) FROM wkim.messages", [(200,)])
        self.expect(query, [(before + 200,)])

    def test_a_backlog_in_which_a_member_leaves_and_returns(self):
        server = self.serve(OPTIONS)
        chat = Chat(server)
        for _ in range(20):
            chat.round()
        chat.post("/channel/read", GROUPS[1], login_uid="ben", message_seq="1")
        self.once(server)
        chat.post("/channel/subscriber_remove", GROUPS[1], subscribers=["ben"])
        chat.post("/channel/subscriber_add", GROUPS[1], subscribers=["ben"])
        for _ in range(60):
            chat.round()
        chat.post("/channel/delete", GROUPS[0], purge=1)
        self.mirror([server])
        self.assert_mirrored(chat, GROUPS[1:])

    def test_large_batches_use_copy_and_give_the_same_rows_as_upserts(self):
        server = self.serve(srv.merged(OPTIONS, {"cluster": {"slotCount": 1}}))
        chat, old, new = Chat(server), GROUPS[0], GROUPS[-1]
        first = chat.send(old, b"first")
        self.once(server)
        self.db.run(COUNT_WRITES + ";" + COUNT_COPIED)
        sent = [chat.post("/message/send", group, from_uid="小明", wait=1, payload=encoded(bytes(range(n + 1))),
                          client_msg_no=f'<{n}>\t"\\', topic="t" * (n % 2), setting=8 * (n % 2), expire=n * 9999,
                          header={"red_dot": int(n % 3 == 0)})["data"]
                for n in range(40) for group in (old, new)]
        for group, message in (old, first), (new, sent[1]):
            chat.post("/message/update", group, message_id=str(message["message_id"]), expected_version="0",
                      expected_content_epoch="0", request_id="1", payload=encoded(b"edited"))
        chat.post("/message/revoke", new, message_id=str(sent[3]["message_id"]))
        chat.post("/message/send", new, from_uid="ann", wait=1, payload=encoded(b"s"), client_msg_no="s", is_stream=1)
        chat.post("/message/event", new, from_uid="ann", client_msg_no="s", event_id="1", event_type="stream.close",
                  payload={"snapshot": {"kind": "text", "text": '"}]\\'}})
        self.once(server)
        # The edit of a stored message sends its channel through the upsert.
        self.expect("SELECT copy, count(*) FROM wkim.statements GROUP BY 1 ORDER BY 1", [(False, 40), (True, 41)])
        self.expect("SELECT count(*), count(DISTINCT id) ids FROM wkim.writes", [(82, 82)])
        self.expect("SELECT count(event_meta), sum(recalled::int), sum(version) v FROM wkim.messages", [(1, 1, 3)])
        query = "SELECT to_jsonb(m) - 'generation' FROM wkim.messages m ORDER BY channel_id, message_seq"
        rows = self.db.rows(query)
        self.assertEqual(set(self.db.rows(f"SELECT wkim.as_text(channel_id) c, {TABLES['messages']} FROM wkim.messages")),
                         chat.contents([old, new])["messages"])
        for change in "SELECT", "DELETE FROM wkim.messages":  # A new copy by upserts, then one by COPY
            self.db.run(change + "; UPDATE wkim.cursors SET cursor = ''")
            self.once(server)
            self.assertEqual(self.db.rows(query), rows)
        self.expect("SELECT DISTINCT generation FROM wkim.messages", [(3,)])

    def test_a_large_batch_obeys_constraints_and_row_level_security(self):
        server = self.serve(OPTIONS)
        chat = Chat(server)
        self.once(server)
        self.db.run("ALTER TABLE wkim.messages ADD CONSTRAINT polite CHECK (payload <> 'rude')")
        for n in range(50):
            chat.send(GROUPS[0], b"rude" if n == 40 else b"kind")
        self.assertIn("polite", self.once(server, status=1))
        self.expect("SELECT count(*) FROM wkim.messages", [(0,)])
        self.db.run("""ALTER TABLE wkim.messages DROP CONSTRAINT polite, ENABLE ROW LEVEL SECURITY;
                       CREATE ROLE limited LOGIN; CREATE POLICY everything ON wkim.messages USING (true);
                       GRANT USAGE ON SCHEMA wkim TO limited; GRANT ALL ON ALL TABLES IN SCHEMA wkim TO limited""")
        self.once(server, f"--database={self.db.conninfo} user=limited")
        self.expect("SELECT count(*) FROM wkim.messages", [(50,)])

    def test_plans_made_for_tiny_tables_search_by_key(self):
        server = self.serve(OPTIONS)
        chat, log = Chat(server), self.db.root / "log"
        chat.round()
        chat.round()
        self.once(server)
        self.db.run("VACUUM ANALYZE")
        for _ in range(30):
            chat.round()
        start = log.stat().st_size
        self.once(server, "--jobs=1", f"--database={self.db.conninfo} options='-c session_preload_libraries=auto_explain "
                                      "-c auto_explain.log_min_duration=0'")
        scans = re.findall(r"Scan.* on (messages|reactions|reads|members) .*\n(.*)", log.read_bytes()[start:].decode())
        self.assertEqual({(table, "Index Cond: ((channel_id = " in detail) for table, detail in scans},
                         {(table, True) for table in ("messages", "reactions", "reads", "members")})

    def test_any_spelling_of_an_answer_is_read_and_malformed_ones_are_refused(self):
        class Node(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response(200)
                self.end_headers()
                self.wfile.write(answer.encode())

            def log_message(self, *_):
                pass

        mock = http.server.HTTPServer(("127.0.0.1", srv.free_ports(1)[0]), Node)
        threading.Thread(target=mock.serve_forever, daemon=True).start()
        self.addCleanup(mock.server_close)
        self.addCleanup(mock.shutdown)
        node = types.SimpleNamespace(base=f"http://127.0.0.1:{mock.server_port}")
        change = {"unknown": [[], {}, -1.5e30, None, {"kind": "read"}], "kind": "message", "channel_type": 255,
                  "channel_id": "", "channel_id_base64": encoded(b"\0\xff"), "key": {"message_seq": "7"},
                  "data": {"message_id": str(2**63 - 1), "from_uid": "👍\\", "payload": encoded(b"\xff" * 4)}}
        good = json.dumps({"slot_count": 1, "slots": [{"cursor": "01", "changes": [change]}]}, indent=1)
        for answer in ("", good[:-1], good[:good.index("kind")], good + "}", good + "\0", '{"a":}', '{"a" 1}', "{1:1}",
                       "[1,]", "[[]1]", "[}", "[nul]", '"\\"', "[" * 100000):
            self.assertIn("not valid JSON", self.once(node, status=1), answer[:20])
        for answer in good.replace("/////w==", "/////w="), good.replace("/////w==", "!!!!"), good.replace("\\ud", "\\x"):
            self.assertIn("invalid text or base64", self.once(node, status=1), answer)
        answer = good.replace("/", "\\/")
        self.once(node)
        self.expect("SELECT channel_id::text, channel_type, message_seq, message_id, wkim.as_text(from_uid), "
                    "payload::text FROM wkim.messages", [("\\x00ff", 255, 7, 2**63 - 1, "👍\\", "\\xffffffff")])

    def test_an_expired_feed_is_copied_again(self):
        server = self.serve(srv.merged(OPTIONS, {"feed": {"maxAge": "2s"}}))
        chat = Chat(server)
        for _ in range(40):
            chat.round()
        self.assertIn("copy complete", self.once(server))
        self.assert_mirrored(chat)
        for _ in range(40):
            chat.round()
        chat.post("/channel/delete", GROUPS[0], purge=1)
        used = self.db.rows("SELECT slot, cursor FROM wkim.cursors WHERE slot IN (SELECT slot FROM wkim.messages)")
        request = {"cursors": [{"slot": slot, "cursor": cursor} for slot, cursor in used]}
        srv.eventually(lambda: self.assertEqual(
            [slot["expired"] for slot in server.post("/feed/read", request)[1]["slots"]], [True] * len(used)), 60)
        self.assertIn("expired", self.once(server))
        self.assert_mirrored(chat, GROUPS[1:])

    def test_a_rejected_record_stops_only_its_slot_and_is_not_skipped(self):
        server = self.serve(OPTIONS)
        chat = Chat(server)
        self.once(server)
        self.db.run("ALTER TABLE wkim.messages ADD CONSTRAINT polite CHECK (payload <> 'rude')")
        chat.send(GROUPS[0], b"rude")
        for group in GROUPS:
            chat.send(group, b"kind")
        self.assertIn("polite", self.once(server, status=1))
        self.mirror([server], "--jobs=1")
        self.expect("SELECT error LIKE '%polite%' FROM wkim.cursors WHERE error IS NOT NULL", [(True,)])
        others = self.db.rows("SELECT channel_id FROM wkim.channels JOIN wkim.cursors USING (slot) "
                              "WHERE error IS NULL ORDER BY 1")
        self.assertTrue(others)
        self.expect("SELECT channel_id FROM wkim.messages ORDER BY 1", others)
        self.db.run("ALTER TABLE wkim.messages DROP CONSTRAINT polite")
        self.expect("SELECT count(*) FROM wkim.messages", [(len(GROUPS) + 1,)])
        self.expect("SELECT DISTINCT error FROM wkim.cursors", [(None,)])

    def test_a_restore_stops_the_mirror_until_the_operator_resets_it(self):
        server, restored = self.serve(OPTIONS), self.serve(OPTIONS, start=False)
        chat, query = Chat(server), "SELECT payload FROM wkim.messages_text ORDER BY message_seq"
        chat.send(GROUPS[0], b"before")
        for node, *command in ((server, "backup", "one"), (restored, "restore", server.root / "data/backups/one")):
            subprocess.run([srv.PROGRAM, *command, "-c", node.config], check=True, stdout=subprocess.DEVNULL)
        chat.send(GROUPS[0], b"after")
        self.once(server)
        output = self.once(restored.start(), status=3)
        self.assertIn("restored", output)
        self.expect(query, [("before",), ("after",)])
        self.db.run(output.split("then run: ")[1].splitlines()[0])
        self.once(restored)
        self.expect(query, [("before",)])

    def test_another_cluster_stops_the_mirror_and_changes_no_row(self):
        server, *others = (self.serve(srv.merged(OPTIONS, {"cluster": {"slotCount": n}})) for n in (2, 2, 3))
        Chat(server).send(GROUPS[0], b"kept")
        self.once(server)
        for other in others:
            self.once(other, status=3)
            other.post("/feed/read", {})
            Chat(other).send(GROUPS[0], b"foreign")
            self.once(other, status=3)
            self.expect("SELECT payload FROM wkim.messages_text", [("kept",)])
        self.once(server)

    def test_an_older_view_gains_the_streamed_answer(self):
        server, message = self.serve(OPTIONS), {"channel_id": "ann", "channel_type": 1, "client_msg_no": "m"}
        server.post("/message/send", {**message, "is_stream": 1, "payload": "e30="})
        self.once(server)
        self.db.run("DROP VIEW wkim.messages_text; CREATE VIEW wkim.messages_text AS "
                    "SELECT wkim.as_text(channel_id) AS channel_id FROM wkim.messages")
        for kind in ("stream.delta", "stream.finish"):
            server.post("/message/event", {**message, "event_id": kind, "event_type": kind,
                                           "payload": {"kind": "text", "delta": "answer"}})
        self.once(server)
        self.expect("SELECT stream_text FROM wkim.messages_text", [("answer",)])

    def test_the_view_shows_text_and_survives_binary_payloads(self):
        server = self.serve(OPTIONS)
        chat, group = Chat(server), GROUPS[-1]
        for payload in ('{"content":"你好"}'.encode(), b"\0\xff", b'"\\u0000"'):
            chat.send(group, payload)
        self.once(server, '--schema=My "chat"')
        self.expect("SELECT channel_id, from_uid, payload, payload_json->>'content' "
                    'FROM "My ""chat""".messages_text ORDER BY message_seq',
                    [(group, "ann", '{"content":"你好"}', "你好"), (group, "ann", "\\x00ff", None),
                     (group, "ann", '"\\u0000"', None)])

    def test_a_pooler_gets_its_sessions_back_unchanged(self):
        server = self.serve(OPTIONS)
        chat = Chat(server)
        state = ("SELECT pg_backend_pid(), (SELECT count(*) FROM pg_prepared_statements), "
                 "(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'), "
                 "(SELECT string_agg(setting, ',' ORDER BY name) FROM pg_settings WHERE name !~ '^(plpgsql|client_enc)')")
        for size in 3, 1:
            for _ in range(12):
                chat.round()
            for _ in range(40):
                chat.send(GROUPS[1], b"by COPY")
            with self.db.pooler(size) as pool:
                before = self.db.run(state, pool)
                self.assertNotIn("database", self.once(server, f"--database={self.db.conninfo} {pool}"))
                self.assertIn(before, [self.db.run(state, pool) for _ in range(size)])
            self.assert_mirrored(chat)

    def test_a_trigger_finds_the_tables_of_the_application_and_may_deadlock(self):
        server = self.serve(OPTIONS)
        self.db.run("CREATE TABLE messages (note bigint); CREATE TABLE cursors ()")
        self.addCleanup(self.db.run, "DROP TABLE messages, cursors")
        self.once(server)
        self.db.run("""CREATE SEQUENCE wkim.calls; CREATE FUNCTION wkim.note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                           IF nextval('calls') = 1 THEN RAISE deadlock_detected; END IF;
                           INSERT INTO messages (note) VALUES (NEW.message_seq); RETURN NULL; END $$;
                       CREATE TRIGGER note AFTER INSERT ON wkim.messages FOR EACH ROW EXECUTE FUNCTION wkim.note()""")
        Chat(server).send(GROUPS[0], b"text")
        self.assertIn("tries again", self.once(server))
        self.expect("SELECT note, payload FROM messages, wkim.messages_text", [(1, "text")])

    def test_a_switchover_that_keeps_the_connections(self):
        server, old = self.serve(OPTIONS), self.enterContext(contextlib.closing(Postgres()))
        mirror = self.mirror([server], f"--database={old.conninfo} host={old.root},{self.db.root} "
                                       "target_session_attrs=read-write")
        srv.eventually(lambda: self.assertIn("copy complete", mirror.output()))
        old.run("ALTER SYSTEM SET default_transaction_read_only = on")
        old.run("SELECT pg_reload_conf()")
        srv.wait_for(lambda: old.run("SHOW transaction_read_only") == "on")
        Chat(server).send(GROUPS[0], b"moved")
        self.expect("SELECT payload FROM wkim.messages_text", [("moved",)])
        self.assertNotIn("stopped", mirror.output())

    def test_the_longest_ids(self):
        def stored(name, shortened):
            return "#sha256:" + hashlib.sha256(name.encode()).hexdigest() if shortened else name

        server, noise = self.serve(OPTIONS), random.Random(1).randbytes(4000).hex()
        chat, keys = Chat(server), [(noise[:a], noise[-b:]) for a, b in ((4089, 2044), (2450, 130), (2449, 2044))]
        keys += [("x" * 3000, "ben"), ("y" * 2000, "z" * 2000)]
        for group, uid in keys:
            chat.post("/channel", group, subscribers=["ann", uid])
            sent = chat.send(group, b"text")
            chat.post("/message/reaction", group, message_id=str(sent["message_id"]), login_uid=uid,
                      emoji=noise[5000:5064], on=True)
        self.once(server)
        self.assertCountEqual(
            self.db.rows("SELECT wkim.as_text(channel_id) c, wkim.as_text(uid) FROM wkim.reactions "
                         "JOIN wkim.members USING (channel_id, uid) JOIN wkim.messages USING (channel_id)"),
            [(stored(group, n in (0, 3)), stored(uid, n in (2, 4))) for n, (group, uid) in enumerate(keys)])
        for column, name in ("channel_id", keys[3][0]), ("uid", keys[4][1]):  # as 0.2.0 stored them
            self.db.run(f"UPDATE wkim.members SET {column} = '{name}' WHERE {column} = '{stored(name, True)}'")
        for group, uid in keys:
            chat.post("/channel/subscriber_remove", group, subscribers=[uid])
        self.once(server)
        self.expect("SELECT wkim.as_text(uid), count(*) FROM wkim.members WHERE length(channel_id) > 64 GROUP BY 1", [("ann", 5)])

    def test_odd_characters_in_the_tables_of_an_earlier_release(self):
        self.db.run("CREATE SCHEMA wkim; SET search_path = wkim;" + (ROOT / "test/mirror/schema-0.2.0.sql").read_text())
        server = self.serve(OPTIONS)
        chat = Chat(server)
        texts = {rb"a\u0000b": "a\ufffdb", rb"\uD83D\ud83d\ude00\ude00": "\ufffd😀\ufffd", rb"\\u0000\\\u0000": "\\u0000\\\ufffd",
                 "é好😀".encode() + b"\xff\0\x01!": "é好😀\ufffd\ufffd\ufffd!", b"\xed\xa0\xbd": "\ufffd" * 3,
                 b"ab\xff\\ude00" * 20000: "ab\ufffd\ufffd" * 20000, b'"': None}
        for text in texts:
            chat.send(GROUPS[0], b'{"content":"%s"}' % text)
        stream = {"from_uid": "ann", "client_msg_no": "s"}
        chat.post("/message/send", GROUPS[0], **stream, wait=1, is_stream=1, payload=encoded('\ufeff{"content":"s"}'.encode()))
        chat.post("/message/event", GROUPS[0], **stream, event_id="1", event_type="stream.close",
                  payload={"snapshot": {"kind": "text", "text": "\0\ud83d"}})
        self.once(server)
        self.expect("SELECT payload_json->>'content' FROM wkim.messages_text ORDER BY message_seq",
                    [(text,) for text in (*texts.values(), "s")])

    def expect_details(self, names, roles, settings):
        self.assertEqual([self.db.rows(query + " ORDER BY 1") for query in (
            "SELECT wkim.as_text(name), channel_type FROM wkim.channel_profiles",
            "SELECT wkim.as_text(uid), role, mute_until FROM wkim.member_roles",
            "SELECT wkim.as_text(owner), who_adds, who_sends, max_members FROM wkim.group_settings")], [names, roles, settings])

    def test_profiles_roles_and_settings_follow_and_an_erasure_leaves_no_name(self):
        server = self.serve(srv.merged(OPTIONS, ACCOUNTS))
        chat, odd = Chat(server), "群'\"\\;--"
        self.once(server)
        group = chat.post("/group/create", "", name=odd, uids=["ben", "cat", "dan"])["channel_id"]
        server.post("/profile/set", {"uid": "ann", "name": "Ann", "avatar": "https://example.com/a", "extra": "{}"})
        chat.post("/group/member", group, member="ben", role="admin")
        chat.post("/group/member", group, member="cat", mute_until=-1)
        chat.post("/group/member", group, member="dan", mute_until=4000000000)
        chat.post("/group/settings", group, who_sends="admins")
        chat.post("/channel/whitelist_add", group, uids=["ann", "ben"])
        chat.post("/channel/whitelist_remove", group, uids=["ann", "ben"])
        self.once(server)
        self.expect_details([("Ann", 1), (odd, 2)], [("ann", "owner", 0), ("ben", "admin", 0), ("cat", "member", -1),
                                                     ("dan", "member", 4000000000)], [("ann", "admins", "admins", 1000)])
        self.expect("SELECT wkim.as_text(channel_id || avatar || extra) FROM wkim.channel_profiles WHERE channel_type = 1",
                    [("annhttps://example.com/a{}",)])
        chat.post("/group/member", group, member="cat", mute_until=0)
        chat.post("/group/remove", group, uids=["dan"])
        admin = Manager([server], "admin")
        self.assertEqual(admin.call("POST", "user/erase", uid="ann")[0], 202)
        srv.eventually(lambda: self.assertEqual(admin.get("user/erase", uid="ann")["state"], "done"), 60)
        self.once(server)
        self.expect_details([(odd, 2)], [("ben", "owner", 0)], [("ben", "admins", "admins", 1000)])
        chat.post("/channel/delete", group, purge=1)
        self.once(server)
        self.expect_details([], [], [])

    def test_released_tables_gain_the_details_and_keep_their_rows(self):
        """A role without rights to the new tables advances only `cursors`, as a released mirror does."""
        self.db.run("CREATE SCHEMA wkim; SET search_path = wkim;" + (ROOT / "test/mirror/schema-0.2.0.sql").read_text() +
                    "; CREATE ROLE older LOGIN; GRANT USAGE ON SCHEMA wkim TO older;"
                    "GRANT ALL ON ALL TABLES IN SCHEMA wkim TO older")
        server = self.serve(OPTIONS)
        chat, versions = Chat(server), "SELECT xmin::text FROM wkim.messages UNION SELECT xmin::text FROM wkim.members ORDER BY 1"
        chat.post("/channel/subscriber_add", GROUPS[0], subscribers=[f"a{n}" for n in range(2500)])  # several pages
        server.post("/group/member", {"channel_id": GROUPS[0], "member": "ben", "role": "owner"})
        for name, copy_again in ("Ann", False), ("Anna", False), ("", True):
            chat.send(GROUPS[0], b"text")
            server.post("/profile/set", {"uid": "ann", "name": name})
            self.assertIn("are not mirrored", self.once(server, f"--database={self.db.conninfo} user=older"))
            before = self.db.rows(versions)
            if copy_again:
                self.db.run("UPDATE wkim.detail_cursors SET cursor = ''")
            self.once(server)
            self.expect_details([(name, 1)] if name else [], [("ben", "owner", 0)], [("ben", "admins", "all", 0)])
            self.assertEqual(self.db.rows(versions), before)
            self.expect("SELECT count(*) FROM wkim.cursors JOIN wkim.detail_cursors USING (slot, cursor)", [(6,)])

    def test_bad_addresses_beside_a_good_one(self):
        server, without_feed = self.serve(OPTIONS), self.serve()
        Chat(server).send(GROUPS[0], b"text")
        self.assertIn("feed.on", self.once(without_feed, f"--api={server.base}/typo", f"--api={server.base}"))
        self.expect("SELECT payload FROM wkim.messages_text", [("text",)])
        self.once(without_feed, f"--api={server.base}/typo", status=1)

    def test_another_encoding_is_named(self):
        server = self.serve(OPTIONS)
        for encoding, status in ("LATIN1", 1), ("SQL_ASCII", 0):
            self.db.run(f"CREATE DATABASE {encoding} ENCODING '{encoding}' TEMPLATE template0")
            self.assertIn(f"encoding is {encoding}",
                          self.once(server, f"--database={self.db.conninfo} dbname={encoding.lower()}", status=status))

    def test_mistakes_are_explained(self):
        server = self.serve({**OPTIONS, "managerToken": "secret"}, token="secret")
        self.assertIn("--jobs", self.once(server, "--jobs=0", status=2))
        self.assertIn("WKIM_TOKEN", self.once(server, status=1))
        missing = f"--database={self.db.conninfo} dbname=missing"
        self.assertIn('"missing" does not exist', self.once(server, missing, token="secret", status=1))
        self.once(server, token="secret")
        self.assertIn("feed.on", self.once(self.serve(), status=1))


if __name__ == "__main__":
    unittest.main(verbosity=2)
