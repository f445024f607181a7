#!/usr/bin/env python3
"""Bundles: what one node exports, another one answers.

usage: python3 test/api/test_export.py [-v]
"""
import gzip
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
import unittest.mock
import zlib

import server as srv
import test_http_v2
import test_import
import test_kill_routes
from test_kill_routes import Calls, b64


def run(server, *words, code=0):
    done = subprocess.run([srv.PROGRAM, *words, "--config", server.config], timeout=120 * srv.PATIENCE, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode in ((0, 1) if code is None else (code,)) and not srv.REPORT.search(done.stdout), (words, done.returncode, done.stdout)
    return done.stdout


def export(server, *words, code=0):
    out = pathlib.Path(tempfile.mkdtemp(dir=server.root))
    assert server.stop() == 0
    run(server, "export", "--out", out, *words, code=code)
    return out


def records(bundle):
    return [json.loads(line) for f in sorted(bundle.glob("*.gz")) for line in gzip.decompress(f.read_bytes()).splitlines()]


def same_records(a, b):
    a, b = (sorted(map(json.dumps, records(x))) for x in (a, b))
    assert a == b, sorted(set(a) ^ set(b))[:10]


def write(folder, lines):
    text = "".join(json.dumps(r) + "\n" for r in lines).encode()
    folder.mkdir(exist_ok=True)
    (folder / "all.jsonl").write_bytes(text)
    (folder / "manifest.json").write_text(json.dumps({"format": "wkim-bundle", "version": 1, "scope": "full", "files": [
        {"path": "all.jsonl", "rows": len(lines), "bytes": len(text), "sha256": hashlib.sha256(text).hexdigest()}]}))
    return folder


def move(server):
    """Nothing but a bundle is left of its data."""
    bundle = export(server)
    shutil.rmtree(server.root / "data")
    run(server, "import", bundle)
    same_records(bundle, export(server))
    return bundle


class Moving(test_http_v2.Transcript):
    def step(self, step, patient):
        if step["step"] % 180 == 0 and not self.clients:
            move(self.server)
            self.server.start()
        return super().step(step, patient)


class Export(srv.Running, unittest.TestCase):
    transcript = Moving

    def test_the_examples_of_the_reference_are_imported(self) -> None:
        server = self.serve({"cluster": {"slotCount": 4}, "conversation": {"countQuiet": True}}, start=False)
        blocks = dict(re.findall(r"^```(\w+)\n(.*?)^```$", (srv.ROOT / "docs/reference/bundle.md").read_text(), re.M | re.S))
        subprocess.run([sys.executable, "-c", blocks["python"]], cwd=server.root, check=True, timeout=60)
        group = write(server.root / "group", [json.loads(line) for line in blocks["json"].splitlines()])
        run(server, "import", "--dry-run", server.root / "bundle")
        run(server, "import", server.root / "bundle", group)
        server.start()
        for uid, peer, role in ("anna", "ben", "owner"), ("ben", "anna", "admin"):
            (message,) = server.post("/channel/messagesync", {"login_uid": uid, "channel_id": peer, "channel_type": 1, "limit": 9})[1]["messages"]
            self.assertEqual((message["from_uid"], message["timestamp"], message["payload"]),
                             ("anna", 1704189600, b64('{"type": 1, "content": "Hello"}')))
            chats = server.post("/conversation/list", {"uid": uid})[1]["conversations"]
            self.assertEqual({chat["channel_id"]: chat["unread"] for chat in chats}, {peer: 0, "team": 0})
            self.assertEqual(server.post("/group/info", {"login_uid": uid, "channel_id": "team", "channel_type": 2})[1]["role"], role)

    def test_an_import_skips_sequence_numbers_and_skips_add_up(self) -> None:
        server = self.serve({"cluster": {"slotCount": 4}})

        def send(to: str) -> list[int]:
            chat = {"channel_id": to, "channel_type": 1}
            self.assertEqual(server.post("/message/send", {**chat, "from_uid": "ann", "payload": "aGk=", "wait": 1})[0], 200)
            return [m["message_seq"] for m in server.post("/channel/messagesync", {**chat, "login_uid": "ann", "limit": 9})[1]["messages"]]

        send("ben")
        for skip, known, new in (1000, [1, 1002], [1001]), (50, [1, 1002, 1053], [1051]):
            bundle = export(server)
            shutil.rmtree(server.root / "data")
            self.assertIn("skip_seq", run(server, "import", bundle, "--skip-seq", "1000000001", code=2))
            run(server, "import", bundle, "--skip-seq", str(skip))
            server.start()
            self.assertEqual((send("ben"), send(f"new{skip}")), (known, new))

    def test_the_recorded_calls_are_answered_across_moves(self):
        test_http_v2.Recorded.play(self, "http-v2", test_http_v2.OPTIONS)

    def test_what_any_route_stored_arrives_in_other_slots(self):
        server = self.serve(test_kill_routes.OPTIONS)
        calls, long = Calls(self, server), {"channel_id": "long", "channel_type": 2}
        # Feed cursors belong to slots, so a bundle has none: consumers copy again.
        checks = [case("k%d" % i) for i, (path, case) in enumerate(calls.all().items()) if not path.startswith("/feed/")]
        calls.group("long", "ann", "bob")
        for seq in range(1, 130):               # 128 would complete a block of the index of client_msg_nos
            calls.send("x", "long", client_msg_no="n%d" % seq, from_uid="ann" if seq == 128 else "boss",
                       is_stream=int(seq == 129))
        calls.ok("/message/delete", dict(long, message_seqs=[128]))
        calls.ok("/message/event", dict(long, client_msg_no="n129", event_id="e", event_type="stream.delta",
                                        payload={"kind": "text", "delta": "Hel"}))

        def answers():
            return [calls.ok("/messages", dict(long, login_uid="ann", client_msg_nos=["n5"]))["messages"][0],
                    calls.conversation("ann", "long"), calls.conversation("bob", "long"), calls.history("long")]
        before = answers()
        server.options["cluster"]["slotCount"] = 5
        server.write_config()
        bundle = move(server)
        self.assertEqual({r["t"] for r in records(bundle)}, set(
            "push_device user device channel member log message conversation system_uid plugin_user channel_state deleted sent "
            "event_state event_delta commands_handed conversations_left reaction receipt group pin".split()))
        self.assertIn("were here already", run(server, "import", bundle, "--merge"))
        same_records(bundle, export(server))
        server.start()
        self.assertEqual(answers(), before)
        for check in checks:
            check()

    def chat(self, server, word, count):
        calls = Calls(self, server)
        calls.ok("/user/token", {"uid": "ann", "token": "secret-" + word})
        calls.group("g", "ann")
        for channel in ["g"] * count + [word]:
            calls.send(word, channel)
        return calls

    def test_conflicts_are_reported_and_histories_not_mixed(self):
        theirs, ours = self.serve(), self.serve()
        self.chat(theirs, "theirs", 3)
        calls, bundle = self.chat(ours, "ours", 1), export(theirs)
        ours.stop()
        self.assertIn("has data already", run(ours, "import", bundle, code=2))
        self.assertNotIn("secret-", run(ours, "import", bundle, "--merge", code=1))
        report = [json.loads(x) for x in (ours.root / "data" / "import-left-out.jsonl").read_text().splitlines()]
        self.assertEqual([r["record"]["seq"] for r in report if r["record"]["t"] == "message"], [1, 2, 3])
        self.assertEqual([r["record"]["t"] for r in report if "replaced" in r["why"]], ["device"])
        self.assertIn("no bundle", run(ours, "import", ours.root, "--merge", code=2))     # and it still starts
        ours.start()
        self.assertEqual([m["payload"] for c in ("g", "theirs") for m in calls.history(c)], [b64("ours"), b64("theirs")])
        self.assertEqual(calls.send("next", "g", wait=1)["message_seq"], 2)

    def test_a_wrong_path_leaves_no_unfinished_node(self):
        server = self.serve(start=False)
        for words in ("nowhere",), (server.root,), ("--continue", "nowhere"), ("--from-v2", "nowhere"), ("--from-v2", server.root):
            self.assertNotIn("not finished", run(server, "import", *words, code=2))
        self.assertFalse((server.root / "data" / "data" / "state").exists())
        server.start()

    def test_an_import_that_failed_goes_on(self):
        server, g = self.serve(start=False), {"channel_id": "g", "channel_type": 2}
        lines = [dict(g, t="log", last_seq=9)] + [dict(g, t="message", seq=n, message_id=str(n), payload=b64("x" * 100000))
                                                  for n in range(1, 10)]
        bundle = write(server.root / "bundle", lines + [7])
        self.assertIn("line 11", run(server, "import", bundle, "--dry-run", code=2))
        self.assertFalse((server.root / "data").exists())
        run(server, "import", bundle, code=2)
        self.assertIn("is not finished", run(server, code=78))
        self.assertIn("is not finished", run(server, "export", "--dry-run", code=2))
        self.assertIn("from other folders", run(server, "import", write(server.root / "other", []), code=2))
        said = run(server, "import", write(bundle, lines + [{"t": "poem"}]), code=1)
        self.assertRegex(said, "(?s)does not know its kind.*were here already")
        self.assertEqual([r.get("seq", 0) for r in records(export(server))], list(range(10)))

    def test_an_export_says_what_is_wrong_with_the_folder(self):
        server = self.serve()
        out = server.root / "out"
        self.assertIn("stop it first", run(server, "export", "--out", out, code=2))
        self.assertIn("no data directory", run(server, "export", "--out", out, "--data", server.root, code=2))
        server.stop()
        self.assertIn("has no users", run(server, "export", "--out", out, code=2))
        self.assertFalse((out / "manifest.json").exists())
        self.chat(server.start(), "lost", 1)
        server.kill()
        before = test_import.digest(server.root / "data")
        with unittest.mock.patch.dict(os.environ, TMPDIR=str(server.root / "missing")):
            self.assertRegex(run(server, "export", "--dry-run", code=1), "only in the log.*scratch folder")
        self.assertNotIn("only in the log", run(server, "export", "--out", out, code=None))
        self.assertEqual(len([r for r in records(out) if r["t"] == "message"]), 2)
        self.assertIn("name an empty folder", run(server, "export", "--out", out, code=2))
        self.assertEqual(test_import.digest(server.root / "data"), before)

    def old_data(self, server):
        with tarfile.open(test_import.RECORDED / "single.tar.gz") as archive:
            archive.extractall(server.root)
        return server.root / "single"

    def test_the_way_back_has_the_messages_since_the_move(self):
        server, again = self.serve(start=False), self.serve(start=False)
        old = self.old_data(server)
        before = test_import.digest(old)
        run(server, "import", "--from-v2", old)
        sent = Calls(self, server.start()).send("new", "team", from_uid="", wait=1)
        since = export(server, "--since", "import")
        self.assertEqual([(r["seq"], r["payload"]) for r in records(since) if r["t"] != "log"],
                         [(sent["message_seq"], b64("new"))])
        self.assertEqual(test_import.digest(old), before)
        run(again, "import", "--from-v2", old)
        run(again, "import", since, "--merge")
        same_records(export(server), export(again))

    def test_newer_messages_named_first_do_not_shut_out_older_ones(self):
        server, again = self.serve(start=False), self.serve(start=False)
        run(server, "import", "--from-v2", self.old_data(server))
        full = export(server)
        Calls(self, server.start()).send("new", "team", from_uid="", wait=1)
        since = export(server, "--since", "import")
        self.assertIn("import those first", run(again, "import", since, code=2))
        run(again, "import", since, full)
        same_records(export(server), export(again))

    def test_a_bundle_that_was_skipped_leaves_no_gap(self):
        server, again = self.serve(start=False), self.serve(start=False)
        run(server, "import", "--from-v2", self.old_data(server))
        full = export(server)
        Calls(self, server.start()).send("middle", "team", from_uid="", wait=1)
        middle, then = export(server, "--since", "import"), int(time.time()) + 1
        time.sleep(1.1)
        Calls(self, server.start()).send("late", "team", from_uid="", wait=1)
        late = export(server, "--since", str(then))
        self.assertIn("messages before these are missing", run(again, "import", full, late, code=1))
        self.assertIn("an earlier run has left a report", run(again, "import", middle, late, "--merge"))
        same_records(export(server), export(again))

    def test_an_export_without_the_log_says_so(self):
        server = self.serve(start=False)
        run(server, "import", "--from-v2", self.old_data(server))
        for path in (server.root / "data" / "data" / "log").iterdir():
            path.unlink()
        self.assertIn("lost with it", run(server, "export", "--dry-run", code=1))
        since = export(server, "--since", "1", code=1)
        self.assertEqual(json.loads((since / "manifest.json").read_text())["scope"], "delta")

    def test_a_merge_neither_cuts_nor_locks_what_the_node_has(self):
        server = self.serve(start=False)
        run(server, "import", "--from-v2", self.old_data(server))
        limits = {"t": "channel_state", "channel_id": "team", "channel_type": 2, "keep_set": 7, "keep_messages": 1}
        self.assertIn("retention", run(server, "import", "--merge", write(server.root / "cuts", [limits]), code=1))
        run(server, "import", "--merge", write(server.root / "bad", [7]), code=2)
        self.assertEqual([r for r in records(export(server)) if r.get("keep_set")], [])

    def test_a_failed_import_names_the_file_and_no_other_one_finishes_it(self):
        server = self.serve(start=False)
        old = self.old_data(server)
        run(server, "import", "--from-v2", old)
        bundle = export(server)
        with open(old / "db/wukongimdb/shard005/000004.sst", "r+b") as f:
            f.seek(300)
            f.write(b"XXXX")
        self.assertIn("shard005/000004.sst", run(server, "import", "--merge", "--from-v2", old, code=2))
        self.assertIn("unfinished import", run(server, "import", "--merge", bundle, code=2))

    def test_an_import_that_cannot_start_its_node_leaves_no_empty_server(self):
        server = self.serve(start=False)
        data = server.root / "data" / "data"
        data.mkdir(parents=True)
        (data / "log").touch()
        run(server, "import", "--from-v2", self.old_data(server), code=2)
        self.assertTrue((data / "IMPORT").exists())

    def test_options_of_other_commands_are_refused(self):
        server = self.serve(start=False)
        for words in (("repair-data", "--dry-run"), ("restore", "x", "--dry-run"), ("import", "x", "--data", "y")):
            self.assertIn("does not take", run(server, *words, code=64))

    def test_old_data_right_in_rootdir_stop_the_start(self):
        server = self.serve(start=False)
        self.assertIn("--from-v2", run(server, "check-config", "--set", "rootDir=%s" % self.old_data(server), code=78))

    def member(self, number, **more):
        server = self.serve({"cluster": {"nodeId": number, "joinToken": "secret", "slotCount": 4,
                                         "slotReplicaCount": 1, **more}}, start=False)
        server.options["cluster"]["serverAddr"] = "127.0.0.1:%d" % server.ports["cluster"]
        server.write_config()
        return server

    def test_others_join_after_an_import_and_each_exports_its_slots(self):
        first = self.member(1)
        second = self.member(2, seed=[first.options["cluster"]["serverAddr"]])
        old = self.old_data(first)
        self.assertIn("let the others join", run(second, "import", "--from-v2", old, code=2))
        run(first, "import", "--from-v2", old)
        whole = export(first)
        history = Calls(self, first.start(60)).history("team")
        second.start(60)
        srv.eventually(lambda: self.assertEqual(
            [n.get("slot_count") for n in first.call("GET", "/cluster/nodes")[1]["data"]], [2, 2]), 120)
        srv.eventually(lambda: run(first, "status"), 120)
        srv.eventually(lambda: self.assertEqual(Calls(self, second).history("team"), history))
        part = export(second, code=1)
        self.assertEqual(run(second, "export", "--dry-run", code=1).count("is not on this node"), 2)
        first.stop()                            # it may still have the slots that it gave away
        subprocess.run([srv.PROGRAM, "export", "--config", first.config, "--out", first.root / "part"],
                       capture_output=True, check=False)
        self.assertIn("one of several", run(first, "import", whole, "--merge", code=2))
        alone = self.serve(start=False)
        run(alone, "import", part, first.root / "part")
        same_records(whole, export(alone))
        manifest = json.loads((part / "manifest.json").read_text())
        lacks = sorted(set(range(4)) - set(manifest["slots"]))
        self.assertEqual([slot for slot, index in enumerate(manifest["applied"]) if not index], lacks)
        self.assertIn("missing slots: %d, %d\n" % tuple(lacks), run(self.serve(start=False), "import", part, code=1))

    def test_a_replica_that_was_behind_brings_nothing_back(self):
        server = self.serve(start=False)
        users = ["u%d" % n for n in range(16)]

        def replica(newest):
            """It has the new tokens in these slots only."""
            folder = write(pathlib.Path(tempfile.mkdtemp(dir=server.root)), [
                {"t": "device", "uid": uid, "token": "new" if slot_of(uid) in newest else "old"}
                for uid in users])
            manifest = json.loads((folder / "manifest.json").read_text())
            manifest.update(slots=[0, 1], source={"slot_count": 2, "cluster_id": "aa"},
                            applied=[9 if slot in newest else 8 for slot in (0, 1)])
            (folder / "manifest.json").write_text(json.dumps(manifest))
            return folder

        def slot_of(uid):
            return zlib.crc32(uid.encode()) % 2
        run(server, "import", replica([]), replica([0]), replica([1]), replica([]))
        self.assertEqual({r["uid"]: r["token"] for r in records(export(server.start())) if r["t"] == "device"},
                         dict.fromkeys(users, "new"))

    def test_a_longer_log_of_an_earlier_term_does_not_win(self):
        server = self.serve(start=False)

        def replica(token, applied, term):
            folder = write(server.root / token, [{"t": "device", "uid": "ann", "token": token}])
            manifest = json.loads((folder / "manifest.json").read_text())
            manifest.update(slots=[0], source={"slot_count": 1, "cluster_id": "aa"}, applied=[applied], terms=[term])
            (folder / "manifest.json").write_text(json.dumps(manifest))
            return folder
        said = run(server, "import", replica("acknowledged", 8, 3), replica("unconfirmed", 9, 2))
        self.assertIn("erase them again", said)
        self.assertEqual([r["token"] for r in records(export(server.start())) if r["t"] == "device"], ["acknowledged"])

    def test_parts_are_whole_only_if_they_have_every_slot_of_one_cluster(self):
        server = self.serve(start=False)

        def part(slots, cluster="aa", count=4):
            folder = write(pathlib.Path(tempfile.mkdtemp(dir=server.root)), [])
            manifest = json.loads((folder / "manifest.json").read_text())
            manifest.update(scope="node", source={"slot_count": count})
            if slots is not None:
                manifest.update(slots=slots, source={"slot_count": count, "cluster_id": cluster})
            (folder / "manifest.json").write_text(json.dumps(manifest))
            return folder

        def missing(*parts, code=1):
            said = run(server, "import", "--dry-run", *parts, code=code)
            return [line.split("missing slots: ")[-1] for line in said.splitlines() if "missing slots" in line]
        self.assertEqual(missing(part([0, 1]), part([1, 2]), part([3]), code=0), [])
        self.assertEqual(missing(part([0]), part([2])), ["1, 3"])
        self.assertEqual(missing(part([0, 1]), part([2, 3], cluster="bb")), ["2, 3", "0, 1"])
        self.assertEqual(missing(part([0, 1]), part([2, 3], count=5)), ["2, 3", "0, 1, 4"])
        self.assertEqual(missing(part([-1, "0", 1, 2, 3, 1 << 40])), ["0"])
        for unknown in part(None), part([0], count=1 << 40):
            self.assertIn("its export said which", run(server, "import", "--dry-run", part([0, 1, 2, 3]), unknown, code=1))


if __name__ == "__main__":
    unittest.main(verbosity=1)
