"""Under the settings of `init`, removed text has left every file of every node after 30 days, whatever removed it."""
import json
import pathlib
import re
import tempfile
import time
import unittest
import zlib
from typing import Any

import failures as f
import three
import traces
from three import srv

# isort: split
from client_api import open_port
from file_store import put
from receiver import Receiver
from updates import User, edit

DAY_S, DEADLINE_DAYS, SLOTS = 86400, 30, 2
WAYS = "recalled", "edited", "deleted", "expired", "limited", "trimmed", "purged", "erased", "streamed"
STAYS = "kept", "reported"
ROOM_OF_EACH_SLOT = {zlib.crc32(name.encode()) % SLOTS: name for name in (f"last{i}" for i in range(20))}.values()


def said(text: traces.Text, **more: Any) -> str:
    return json.dumps({"type": 1, "content": text.content, **more})


class Deadline(three.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.out = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-removal-")))
        self.texts: dict[str, traces.Text] = {}
        self.ids: dict[str, list[str]] = {way: [] for way in WAYS + STAYS}
        hook = Receiver()
        hook.status = 503
        self.addCleanup(hook.close)
        self.cluster = self.serve({
            "cluster": {"slotCount": SLOTS}, "api": {"metrics": True}, "search": {"on": True}, "storage": {"segmentSize": "1MiB"},
            "retention": {"clockStepDelay": 0, "scanInterval": "1s"},
            "webhook": {"httpAddr": hook.url, "msgNotifyEventRetryMaxCount": 1, "focusEvents": ["msg.notify"]},
            "managerToken": "manager"}, start=False, token="manager")
        for node in self.cluster.nodes:
            f.configure(node, {"files": {"dir": str(self.out / "files"), "deleteAfter": "7d"}})
            open_port(node)
        self.clocks = [f.faults(node) for node in self.cluster.nodes]
        self.cluster.start().settle()
        for way in WAYS + STAYS:
            self.author(way).ok("/channel", subscribers=["ann", "ben", "cat"])

    def author(self, way: str) -> User:
        return User(self.cluster, "cat" if way == "erased" else "ann", channel_id=way, channel_type=2)

    def go_to(self, day: int) -> None:
        for clock in self.clocks:
            clock.step_clock(day * DAY_S)
        for node in self.cluster.nodes:
            probe = User(node, "ann", channel_id="ben", channel_type=1)

            def has_arrived(probe: User = probe) -> None:
                probe.send("what time is it?")
                self.assertGreater(probe.history()[-1]["timestamp"], time.time() + (day - 0.5) * DAY_S)
            srv.eventually(has_arrived, 60)

    def write(self, age: str, expire_s: int) -> None:
        """One message with an attachment for each way."""
        for way in WAYS + STAYS:
            user, text = self.author(way), self.texts.setdefault(f"{way} {age}", traces.Text())
            if way == "streamed":
                self.ids[way].append(user.send('{"type":1}', client_msg_no=age, is_stream=1))
                for kind in "stream.delta", "stream.close":
                    user.ok("/message/event", from_uid=user.uid, client_msg_no=age, event_id=kind, event_type=kind,
                            payload={"kind": "text", "delta": text.content})
                continue
            file = self.texts.setdefault(f"{way} {age} file", traces.Text()).content.encode()
            target = user.ok("/file/upload", size=len(file), content_type="text/plain")
            self.assertEqual(put(target, file).status, 200)
            self.ids[way].append(user.send(said(text, url=target["file_id"]), expire=expire_s if way == "expired" else 0))

    def remove(self) -> None:
        for i in range(2):
            for way in "recalled", "streamed":
                self.author(way).ok("/message/revoke", message_id=self.ids[way][i], enforce=False)
            self.author("edited").ok("/message/update", **edit(self.ids["edited"][i], '{"type":1}'), enforce=False)
            User(self.cluster, "ben", channel_id="reported", channel_type=2).ok(
                "/message/report", message_id=self.ids["reported"][i], reason="rude")
            for way in "deleted", "reported":
                self.author(way).ok("/message/delete", message_ids=[int(self.ids[way][i])], enforce=False)
        self.author("limited").send("the newest")
        for way, path, body in (("limited", "/channel/retention", {"max_messages": 1}), ("purged", "/channel/delete", {"purge": 1}),
                                ("trimmed", "/messages/retention", {"through_seq": 2})):
            self.assertEqual(self.cluster.post(path, {"channel_id": way, "channel_type": 2, **body})[0], 200)
        self.assertEqual(self.cluster.call("POST", "/manager/v1/user/erase", {"uid": "cat"}, port="manager")[0], 202)
        srv.eventually(lambda: self.assertEqual(
            self.cluster.call("GET", "/manager/v1/user/erase?uid=cat", port="manager")[1]["state"], "done"), 90)

        def rows_are_deleted() -> None:
            metrics = "".join(node.call("GET", "/metrics")[1] for node in self.cluster.nodes)
            self.assertRegex(metrics, r'wkim_retention_removed_total\S*"expired"\S* [1-9]')
            self.assertRegex(metrics, r"wkim_retention_trims_total\S* [1-9]")
            self.assertNotRegex(metrics, r"\nwkim_retention_erasing_slots\S* [1-9]")
        srv.eventually(rows_are_deleted, 60)

    def await_indexes(self) -> None:
        """A node that has indexed a later message of each slot has seen everything before it."""
        later = {room: traces.Text() for room in ROOM_OF_EACH_SLOT}
        for room, text in later.items():
            user = User(self.cluster, "ann", channel_id=room, channel_type=2)
            user.ok("/channel", subscribers=["ann"])
            user.send(said(text))
        for node in self.cluster.nodes:
            self.expect_in([node.root / "data/data/search"], "", later)

    def expect_in(self, folders: list[pathlib.Path], kind: str, texts: dict[str, traces.Text]) -> None:
        def check() -> None:
            found = traces.find(folders, texts)
            self.assertEqual({name for name, paths in found.items() if any(re.search(kind, p) for p in paths)}, set(texts))
        self.assertTrue(texts)
        srv.eventually(check, 90)

    def named(self, pattern: str) -> dict[str, traces.Text]:
        return {name: text for name, text in self.texts.items() if re.fullmatch(pattern, name)}

    def copy(self, node: srv.Server, *words: object) -> None:
        done = f.command(node, *map(str, words))
        self.assertIn(done.returncode, (0, 1), done.stdout)   # 1: webhooks are under way

    def test_no_file_export_or_backup_has_removed_text(self) -> None:
        nodes = self.cluster.nodes
        self.write("old", DAY_S * 3 // 2)
        self.go_to(1)
        for node in nodes:
            self.expect_in([node.root], r"\.sst$", self.named(r"\w+ old"))
        self.write("new", DAY_S // 2)

        # The search must be able to see each kind of file, and to see more than the plain bytes.
        messages, files = self.named(r"(?!streamed)\w+ \w+"), self.named(r".* file")
        for node in nodes:
            self.expect_in([node.root], r"\.seg$", self.named(r"\w+ new"))
            self.expect_in([node.root], "/search/", messages)
        tables = b"".join(path.read_bytes() for path in nodes[0].root.rglob("*.sst"))
        self.assertFalse(all(text.word in tables for text in self.named(r"\w+ old").values()))
        self.expect_in([node.root for node in nodes], "/webhook-dead/", messages)
        self.expect_in([self.out / "files"], "", files)
        self.copy(nodes[0], "backup", "earlier", "--files")
        earlier = (nodes[0].root / "data/backups/earlier").rename(self.out / "earlier")

        self.go_to(2)
        self.remove()
        self.await_indexes()
        self.go_to(2 + DEADLINE_DAYS)
        stays = set(self.named(r"kept .*|reported \w+( file)?"))
        for node in nodes:
            def only_those_stay(node: srv.Server = node) -> None:
                found = traces.find([node.root, self.out / "files"], self.texts)
                self.assertEqual(set(found), stays, {name: found[name] for name in set(found) - stays})
            srv.eventually(only_those_stay, 120)

        self.copy(nodes[0], "backup", "later", "--files")
        self.assertEqual(set(traces.find([nodes[0].root / "data/backups/later"], self.texts)), stays)
        self.assertEqual(set(traces.find([earlier], self.texts)), set(self.texts))
        nodes[0].stop()
        self.copy(nodes[0], "export", "--out", self.out / "bundle")
        self.assertEqual(set(traces.find([self.out / "bundle"], self.texts)), stays)
        nodes[0].start(60)


if __name__ == "__main__":
    unittest.main()
