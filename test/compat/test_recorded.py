"""The recorded data of every release opens whole.  This needs no old build: make old-data."""
import base64
import calendar
import contextlib
import itertools
import json
import os
import re
import runpy
import shutil
import sys
import tempfile
import time
import unittest
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any
from unittest import mock

from recordings import (
    APNS_TOKEN,
    BACKUPS,
    FOREVER,
    GIVEN_UP,
    PLAIN,
    SETTINGS,
    STYLED,
    archive,
    await_webhooks,
    cluster_of,
    cluster_sizes,
    data_of,
    has_files,
    move_in,
    records,
    reminding,
    stored_level,
    unpack,
)
from releases import BUILD, FIRST, FLOOR, NEW, NUMBERED, PREVIOUS, ROOT, V0_4, Case, Release, command, run, said, srv, status, three

sys.path.append(str(ROOT / "test/fault"))

# isort: split
import checksums
import client_api
import pushed
from disks import MIB, Disk
from feed import Sink
from file_store import fetch, stored, troubles
from programs import Postgres
from receiver import Receiver
from test_erased_streams import Answer
from updates import RED, User, b64

Faults = runpy.run_path(str(ROOT / "test/fault/load.py"))["Faults"]    # This folder has a load.py too.
EMBEDDED = """
import base64, json, sys, wkim.sync
with wkim.sync.Node(sys.argv[1], json.loads(sys.argv[2])) as node:
    print(json.dumps([base64.b64encode(m.payload).decode() for m in node.history("room", channel_type=2)]))
"""


def needs(condition: Callable[[Release], object]) -> Callable[[Any], Any]:
    """Tags a test of something that only some releases can make."""
    def tag(test: Any) -> Any:
        test.condition = condition
        return test
    return tag


class Recording(Case):
    """Nodes that start from the archive of `old`."""

    recording: Path
    facts: dict[str, Any]
    added: Sequence[str] = ()   # records that a test expects beyond the recorded export

    @classmethod
    def setUpClass(cls) -> None:
        cls.recording = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        unpack(archive(cls.old), cls.recording)
        cls.facts = json.loads((cls.recording / "facts.json").read_text())

    def empty(self, **options: Any) -> srv.Server:
        self.hook = Receiver()
        self.addCleanup(self.hook.close)
        webhook = {"httpAddr": self.hook.url, "msgNotifyEventPushInterval": "20ms"}
        node: srv.Server = self.serve(srv.merged(SETTINGS, {"files": {"dir": "files"}, "webhook": webhook, **options}), start=False)
        client_api.open_port(node)
        return node

    def killed(self, **options: Any) -> srv.Server:
        node = self.empty(**options)
        move_in(self.recording / "node", node)
        if has_files(self.old):
            shutil.copytree(self.recording / "files", node.root / "data/files")
        return node

    def killed_cluster(self, count: int, options: dict[str, Any] = SETTINGS, name: str = "") -> three.Cluster:
        cluster = cluster_of(options, count)
        self.addCleanup(self.end, cluster)
        for data in (self.recording / (name or f"nodes-{count}")).glob("[0-9]"):
            shutil.copytree(data, data_of(cluster.nodes[int(data.name)]))
        return cluster

    def assert_raised(self, node: srv.Server) -> None:
        """The running node is at the floor, and has said so once if its data was below."""
        level = max(FLOOR, self.old.level)
        srv.eventually(lambda: self.assertEqual((status(node)["level"], stored_level(node)), (level, level)), 120)
        self.assertEqual(re.findall(r"level_raised from=(\d+) to=(\d+)", (node.root / "out.log").read_text()),
                         [(str(self.old.level), str(FLOOR))] * (self.old.level < FLOOR))

    def assert_same(self, bundle: Path, expected: str) -> None:
        found, wanted = Counter(records(bundle)), Counter(records(self.recording / expected))
        self.assertGreater(len(wanted), 100)
        if self.old.level == 2:     # After a restore, the chat of a user whom 0.2.0 has erased returns to that user's list.
            found -= Counter(line for line in found if re.search(r'^\{"t":"conversation".*"uid":"\w+-erased"', line))
        wanted.update(self.added)
        self.assertFalse(found != wanted, f"missing: {list(wanted - found)[:5]}\nadded: {list(found - wanted)[:5]}")

    def assert_exports(self, node: srv.Server, expected: str = "export") -> None:
        """An export fails while webhooks or changes of conversations are under way, so the node first completes those."""
        def is_idle() -> bool:
            self.assertEqual(node.stop(), 0)
            if "under way" not in said(NEW, node, "export", "--dry-run"):
                return True
            node.start(60).settle()
            await_webhooks(node)
            return False
        srv.wait_for(is_idle, 60, "the work that is under way")
        command(NEW, node, "export", "--out", node.root / "export")
        self.assert_same(node.root / "export", expected)

    def assert_cluster_exports(self, nodes: list[srv.Server], expected: str) -> None:
        """The replicas are equal, and a backup of the cluster has the records of the export."""
        for node in nodes:
            srv.wait_for(node.ready, 120, "the start")
        nodes[0].settle()
        for node in nodes:
            self.assert_raised(node)
        self.assertEqual(checksums.problems(nodes), [])
        numbers = itertools.count()

        def backup_is_whole() -> None:  # Changes of conversations may still be on their way from slot to slot.
            name, restored = f"now{next(numbers)}", self.empty()
            command(NEW, nodes[0], "backup", name)
            command(NEW, restored, "restore", nodes[0].root / "data/backups" / name, "--skip-seq", "0")
            self.assert_exports(restored, expected)
        srv.eventually(backup_is_whole, 20)


class Recorded(Recording):
    def assert_whole(self, node: srv.Server, with_files: bool = True) -> None:
        """The running node serves the room and its files.  Then it stops, and its data is sound and equals the export."""
        ben = User(node, "ben")
        self.assertEqual([message["payload"] for message in ben.history(limit=100)], self.facts["room"])
        for file_id, content in self.facts["files"].items() if with_files else ():
            self.assertEqual(fetch(ben.ok("/file/links", file_ids=[file_id])["links"][0]["url"]).body.decode(), content)
        self.assert_exports(node)
        command(NEW, node, "check-data")

    def test_the_killed_node_in_the_server(self) -> None:
        node = self.killed().start(60)
        srv.wait_for(self.hook.messages, 60, "the webhook that was waiting")
        await_webhooks(node)
        self.assert_raised(node)
        self.assert_whole(node)
        self.assertEqual([message["message_idstr"] for message in self.hook.messages()], [self.facts["unannounced"]])
        self.assertLessEqual({body["message_idstr"] for _, body in self.hook.all("msg.offline")}, {self.facts["unannounced"]})
        self.assertEqual(self.hook.entries(), [])

    @needs(has_files)
    def test_the_folder_gets_its_owner(self) -> None:
        node = self.killed().start(60)
        folder = node.root / "data/files"
        self.assertEqual(({name for name in self.facts["files"] if not (folder / name).exists()}, troubles(node)), (set(), {}))
        mark, recorded = folder / "meta/owner", self.recording / "files/meta/owner"
        before = recorded.read_text() if self.old.level >= 9 else ""
        srv.wait_for(lambda: mark.exists() and mark.read_text() != before, 60, "the node's mark")
        self.assertIn(f"level {max(FLOOR, self.old.level)}", mark.read_text())
        self.assertTrue(mark.read_text().startswith("".join(before.splitlines(True)[:2])), "the place or its owner has changed")
        self.assertEqual(troubles(node), {})
        await_webhooks(node)
        self.assert_whole(node)

    @needs(lambda release: release.level >= 9)
    def test_a_copy_of_the_node_does_not_own_the_folder(self) -> None:
        node = self.killed()
        shutil.copy(self.recording / "node/HOME_INODE", data_of(node))
        node.start(60)
        srv.eventually(lambda: self.assertIn("attachments_waiting", troubles(node)), 60)
        self.assertEqual((node.root / "data/files/meta/owner").read_text(), (self.recording / "files/meta/owner").read_text())

    @needs(lambda release: release.level >= 9)
    def test_the_stored_digests_show_damage(self) -> None:
        """A file without a digest would get that of its damaged bytes."""
        node = self.killed()
        for file_id, content in self.facts["files"].items():
            (node.root / "data/files" / file_id).write_text(content.swapcase())
        command(NEW, node.start(60), "verify")
        srv.eventually(lambda: self.assertIn(f"({len(self.facts['files'])})", troubles(node).get("attachments_lost", "")), 60)

    @needs(lambda release: release.level >= 9)
    def test_bindings_and_limits_still_act(self) -> None:
        node = self.killed().start(60)
        for name in "stored", "logged":
            User(node, "ann", channel_id=f"{name}-commands", channel_type=2).send("command", header={"sync_once": 1}, wait=1)
            commands = srv.wait_for(lambda: node.post("/message/sync", {"uid": f"{name}-bound", "limit": 10})[1])  # noqa: B023
            self.assertEqual([message["payload"] for message in commands], [b64("command")])
            limits = node.call("GET", f"/channel/retention?channel_id={name}-commands&channel_type=2")[1]
            self.assertEqual((limits["max_messages"], limits["retention_on"]), (1000, 1))

    @needs(lambda release: release.level >= 9)
    def test_waiting_reminders_are_sent_and_sent_ones_are_not_repeated(self) -> None:
        node = self.empty()
        node.options = srv.merged(node.options, reminding(self.hook.url))
        node.write_config()
        move_in(self.recording / "reminders", node)

        def reminded() -> set[str]:
            return {reminder["uid"] for _, body in self.hook.all("msg.unread") for reminder in body}
        node.start(60)
        for uid in "reminded", "first", "second":
            User(node, "ann", channel_id=uid, channel_type=1).send("unread", wait=1, **RED)
            srv.wait_for(lambda: uid == "reminded" or uid in reminded(), 60, "a reminder")  # noqa: B023
        srv.eventually(lambda: self.assertEqual(reminded(), {"pending", "queued", "first", "second"}), 60)

    @needs(lambda release: release.level >= 9)
    def test_a_rehearsal_stays_one_and_counts_the_newer_file(self) -> None:
        node = self.empty()
        move_in(self.recording / "rehearsal/node", node)
        shutil.copytree(self.recording / "rehearsal/files", node.root / "data/files")
        self.assertIn("makes no backups", command(NEW, node.start(60), "backup", "again", code=1))
        files = {name.removesuffix(".type") for name in stored(node.root / "data/files")}
        self.assertIn(self.facts["stray"], files)
        srv.eventually(lambda: self.assertEqual(re.findall(r"(?m)^wkim_files\b\S* (\d+)", node.call("GET", "/metrics")[1]), [str(len(files))]))

    def test_the_killed_node_in_an_embedded_node(self) -> None:
        node = self.killed()
        config = {"cluster.slotCount": 6, "retention.forgetAfter": "0", "streamCache.chunkInactivityTimeout": FOREVER}
        output = run(sys.executable, "-c", EMBEDDED, data_of(node), json.dumps(config), env=self.python_environment())
        self.assertEqual(json.loads(output.splitlines()[-1]), self.facts["room"])
        # The webhooks of the last message still wait, since this node has no endpoint for them.
        self.assertRegex(command(NEW, node, "export", "--out", node.root / "export", code=1), r"export: [1-4] webhooks .* under way")
        self.assert_same(node.root / "export", "export")
        self.assertEqual(stored_level(node), max(FLOOR, self.old.level))

    @needs(cluster_sizes)
    def test_the_killed_clusters(self) -> None:
        for count in cluster_sizes(self.old):
            with self.subTest(count), contextlib.closing(self.killed_cluster(count)) as cluster:   # The next one needs its ports.
                self.assert_cluster_exports(cluster.start().nodes, f"nodes-{count}/export")

    @needs(cluster_sizes)
    def test_the_backups_of_clusters(self) -> None:
        for count, flags in itertools.product(cluster_sizes(self.old), ([], ["--online"])):
            with self.subTest(count=count, flags=flags):
                node = self.empty().start(60) if flags else self.empty()
                command(NEW, node, "restore", self.recording / f"nodes-{count}/backup", "--skip-seq", "0", *flags)
                self.assert_exports(node, f"nodes-{count}/export")

    @needs(has_files)
    def test_a_survivor_goes_on_and_a_given_up_directory_stays_out(self) -> None:
        survivor, _, given_up = self.killed_cluster(3, name="recovered").nodes
        given_up.launch()
        if self.old.level >= 8:     # It has a mark, so it needs nobody to tell it.
            srv.eventually(lambda: self.assertIn(GIVEN_UP, said(NEW, given_up, "status")), 60)
        survivor.start(60)
        srv.eventually(lambda: self.assertIn(GIVEN_UP, said(NEW, given_up, "status")), 60)
        self.assert_cluster_exports([survivor], "recovered/export")

    @needs(lambda release: release is not FIRST)
    def test_the_bundle(self) -> None:
        node = self.empty()
        command(NEW, node, "import", self.recording / "export")
        self.assert_whole(node.start(60), with_files=self.old.level >= 8)

    def backups(self) -> dict[str, bool]:
        """The recorded backups, and whether each has the attachments."""
        forms = {name: name == "backup" and self.old.level >= 8 for name, level in BACKUPS.items() if self.old.level >= level}
        return forms | ({"backup.nightly": True} if has_files(self.old) else {})

    @needs(lambda release: release is not FIRST)
    def test_the_backups_offline(self) -> None:
        for name, with_files in self.backups().items():
            with self.subTest(name):
                node = self.empty()
                command(NEW, node, "restore", self.recording / name, "--skip-seq", "0")
                self.assertEqual(stored_level(node), max(FLOOR, self.old.level))
                self.assert_whole(node.start(60), with_files)

    @needs(lambda release: release is not FIRST)
    def test_the_backups_online(self) -> None:
        for name, with_files in self.backups().items():
            with self.subTest(name):
                node = self.empty().start(60)
                command(NEW, node, "restore", self.recording / name, "--online", "--skip-seq", "0")
                self.assert_whole(node, with_files)

    @needs(has_files)
    def test_the_attachments_of_a_backup_are_linked_and_come_back(self) -> None:
        """Below level 9 they have no digests.  The folder's files get theirs with the new backup, and the old one then repairs them."""
        old = self.folder / "old"
        shutil.copytree(self.recording / "backup.nightly", old)
        self.assertNotRegex(run(NEW, "check-backup", old), "damaged|lacks")
        node = self.killed(backup={"dir": str(self.folder)}).start(60)
        command(NEW, node, "backup", "new", "--previous", "old")
        for file_id in self.facts["files"]:
            self.assertTrue((old / "files" / file_id).samefile(self.folder / "new/files" / file_id))
            (node.root / "data/files" / file_id).write_text(self.facts["files"][file_id].swapcase())
        command(NEW, node, "verify")
        srv.eventually(lambda: self.assertIn(f"({len(self.facts['files'])})", troubles(node).get("attachments_lost", "")), 60)
        command(NEW, node, "restore", old, "--lost-files")
        self.assertEqual({file_id: (node.root / "data/files" / file_id).read_text() for file_id in self.facts["files"]}, self.facts["files"])
        srv.wait_for(lambda: not troubles(node))

    def test_the_stored_number_of_slots_counts(self) -> None:
        self.assertEqual(len(status(self.killed(cluster={"slotCount": 7}).start(60))["slots"]), 6)

    @needs(lambda release: release.level == 1)
    def test_an_open_stream_goes_on(self) -> None:
        ann = User(self.killed().start(60), "ann", channel_id="stored-open", channel_type=2)
        ann.ok("/message/event", client_msg_no="m", event_id="next", event_type="stream.delta", payload={"kind": "text", "delta": "!"})
        self.assertEqual(ann.history(event_summary_mode="full")[0]["event_meta"]["events"][0]["snapshot"]["text"], "begun!")

    @needs(lambda release: release.level >= 2)
    def test_cursors_continue_and_search_finds_both_rounds(self) -> None:
        node = self.killed(search={"on": True}).start(60)
        sink, ben = Sink(node), User(node, "ben")
        sink.cursors, ben.cursor = dict(enumerate(self.facts["feed_cursors"])), self.facts["update_cursor"]
        self.assertIn("word edited logged", str(sink.drain().texts("room")))
        self.assertNotIn("copy_begin", sink.kinds)
        ben.uid = "ann"
        page = ben.page()
        self.assertFalse(page["reset_required"])
        self.assertIn(b"word edited logged", b"".join(base64.b64decode(message["payload"]) for message in page["updates"]))

        def found() -> None:
            answer = ben.ok("/plugins/wk.plugin.search/usersearch", uid="ben", payload={"content": "word"})
            self.assertFalse(answer["partial"])
            self.assertCountEqual([json.loads(message["payload_json"])["content"] for message in answer["messages"]],
                                  [form.format(name) for form in ("word {} 消息", "word edited {}") for name in ("stored", "logged")])
        srv.eventually(found, 60)
        self.assertEqual((node.root / "out.log").read_text().count("search_index_rebuilding"), self.old.level < 8)

    @needs(lambda release: release.level >= 2)
    def test_the_mirror_continues_in_its_tables(self) -> None:
        node, database = self.killed().start(60), Postgres()
        self.addCleanup(database.close)
        run(database.bin / "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-f", self.recording / "mirror.sql", database.conninfo)
        generations = "SELECT DISTINCT generation FROM mirror.messages WHERE channel_id = 'room'"
        before = database.rows(generations)
        run(BUILD / "wkim-mirror", "--once", "--api", node.base, "--database", database.conninfo, "--schema", "mirror")
        self.assertEqual(database.rows(generations), before, "the mirror copied the slot again")
        mirrored = database.rows("SELECT payload FROM mirror.messages_text WHERE channel_id = 'room' ORDER BY message_seq")
        self.assertEqual([payload or "" for payload, in mirrored], [base64.b64decode(p or "").decode() for p in self.facts["room"]])

    @needs(lambda release: release.level >= 2)
    def test_the_spellings_of_an_emoji_are_one_reaction(self) -> None:
        node = self.killed().start(60)
        ann, ben = User(node, "ann"), User(node, "ben")
        messages = [message["message_idstr"] for message in ann.history(limit=100, include=["reactions"]) if message.get("reactions")]
        self.assertEqual(len(messages), 2)

        def shown(message_id: str) -> list[tuple[str, int, bool]]:
            [message] = (m for m in ann.history(limit=100, include=["reactions"]) if m["message_idstr"] == message_id)
            return [(reaction["emoji"], reaction["count"], reaction["mine"]) for reaction in message.get("reactions") or []]
        for message in messages:
            self.assertEqual(shown(message), [(STYLED, 2, True)])
            self.assertEqual(ann.ok("/message/reactions", message_id=message, emoji=PLAIN)["uids"], ["ann", "ben"])
            ben.ok("/message/reaction", message_id=message, emoji=PLAIN, on=False)
            self.assertEqual(shown(message), [(PLAIN if self.old.level == 2 else STYLED, 1, True)])
            ann.ok("/message/reaction", message_id=message, emoji=STYLED, on=False)
            self.assertEqual(shown(message), [])

    @needs(lambda release: release.level >= 3)
    def test_an_apns_token_replaces_the_spellings_that_were_stored(self) -> None:
        node = self.killed().start(60)
        pushed.register(node, "next", "new", provider="apns", token=APNS_TOKEN.hex().replace("a", "A"))
        srv.eventually(lambda: self.assertEqual([(uid, device["token"]) for uid in ("upper", "spaced", "mixed", "next")
                                                 for device in pushed.devices(node, uid).values()], [("next", APNS_TOKEN.hex())]))

    @needs(lambda release: release.level >= 4)
    def test_the_mentions_of_both_rounds_are_found(self) -> None:
        chats = User(self.killed(clientApi={"selfService": True}).start(60), "mia").ok("/conversation/list", uid="mia")["conversations"]
        self.assertEqual({chat["channel_id"]: chat.get("mention_seq") for chat in chats}, {"stored-mention": 1, "logged-mention": 1})

    @needs(lambda release: release.level >= 4)
    def test_the_node_keeps_its_time_although_the_clock_is_set_back(self) -> None:
        """The file CLOCK of 0.4.0 lacks its second part."""
        node, faults = self.killed(), Faults(self.folder)
        faults.step_clock(calendar.timegm((2026, 1, 1, 0, 0, 0)) - int(time.time()))
        node.environment = faults.environment
        ann = User(node.start(60), "ann")
        ann.send("hello", wait=1)
        *_, recorded, new = ann.history(limit=100)
        self.assertAlmostEqual(new["timestamp"], recorded["timestamp"], delta=600)

    @needs(lambda release: release.level >= 5)
    def test_a_mute_in_a_room_is_listed_and_can_be_lifted(self) -> None:
        """0.5.0 stored it in the room's main row."""
        node = self.killed().start(60)
        room = {"channel_id": "stored-show", "channel_type": 9}
        for member, until, muted in ("new", -1, ["new", "troll"]), ("troll", 0, ["new"]):
            self.assertEqual(node.post("/group/member", {**room, "member": member, "mute_until": until})[0], 200)
            self.assertEqual([mute["uid"] for mute in node.post("/group/mutes", room)[1]["mutes"]], muted)

    @needs(lambda release: release.level >= 7)
    def test_erased_text_stays_erased_when_its_writer_goes_on(self) -> None:
        node = self.killed().start(60)
        for name, lane, left in self.facts["erased_streams"]:
            answer = Answer.__new__(Answer)     # Its constructor would send the message again.
            vars(answer).update(server=node, name=name, lane=lane, writer="bot", channel={"channel_id": name, "channel_type": 2})
            answer.go_on()
            self.assertEqual(answer.text(), left, name)

    @needs(lambda release: release is V0_4)
    def test_a_table_that_exceeds_the_free_space_is_converted(self) -> None:
        disk = self.enterContext(Disk(self.folder / "disk", 96 * MIB, "tmpfs"))
        shutil.copytree(self.recording / "large", disk.path / "data")
        disk.leave_free(5 * MIB)
        node = self.serve(srv.merged(SETTINGS, {"dataDir": str(disk.path / "data")}), start=False).start(120)
        self.assertIn("tables_converting percent=100", node.tail(1000))
        self.assert_exports(node, "large-export")


class YearsLater(Recorded):
    """The recordings do not go stale.  The mirror is left out, because PostgreSQL's user cannot read the file of faults."""

    test_the_mirror_continues_in_its_tables = None  # type: ignore[assignment]
    test_the_node_keeps_its_time_although_the_clock_is_set_back = None  # type: ignore[assignment]

    def setUp(self) -> None:
        super().setUp()
        faults = Faults(self.folder)
        faults.step_clock(calendar.timegm((2037, 1, 1, 0, 0, 0)) - int(time.time()))
        self.enterContext(mock.patch.dict(os.environ, faults.environment))


def load_tests(loader: unittest.TestLoader, _tests: Any, _pattern: Any) -> unittest.TestSuite:
    """RELEASES selects recordings by their names."""
    named = os.environ.get("RELEASES", "").split()
    chosen = [release for release in (FIRST, *NUMBERED) if not named or (release.version or release.commit) in named]
    suite = unittest.TestSuite()
    for base, releases in (Recorded, chosen), (YearsLater, [release for release in chosen if release is PREVIOUS]):
        for release in releases:
            case: Any = type(f"{base.__name__} {release.version or release.commit}", (base,), {"old": release})
            suite.addTests(case(name) for name in loader.getTestCaseNames(case)
                           if getattr(getattr(case, name), "condition", bool)(release))
    return suite
