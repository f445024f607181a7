"""A restore repeats the erasures that are newer than its backup, from whichever record has survived."""
import shutil
import unittest
from typing import Any

import restores  # isort: skip
import wkproto
from backups import SLOTS
from three import srv

ERASE = "/manager/v1/user/erase"
TOKEN = "a-token-for-operators"
OPTIONS = {"tokenAuthOn": True, "managerToken": TOKEN, "cluster": {"slotCount": SLOTS}}


class Erased(restores.Restores, unittest.TestCase):
    def fill(self, node: Any) -> None:
        node.headers["token"] = TOKEN
        self.ok(node, "/channel", channel_id="room", channel_type=2, subscribers=["ann", "ben", "cleo"])
        for uid in "ann", "ben", "cleo":
            self.register(node, uid)

    def register(self, node: Any, uid: str) -> None:
        self.ok(node, "/user/token", uid=uid, token="t", device_flag=0)
        self.say(node, "room", from_uid=uid)

    def erase(self, node: Any, *uids: str) -> None:
        for uid in uids:
            self.assertEqual(node.call("POST", ERASE, {"uid": uid}, port="manager")[0], 202)
        self.await_erased(node, uids[-1])

    def await_erased(self, node: Any, uid: str) -> None:
        srv.wait_for(lambda: node.call("GET", f"{ERASE}?uid={uid}", port="manager")[1]["state"] == "done", 60, "the erasure")

    def assert_first_answer_has(self, node: Any, uids: list[str]) -> None:
        page = self.ok(node, "/channel/messagesync", login_uid="ben", enforce=False, channel_id="room", channel_type=2, limit=10)
        self.assertEqual([message["from_uid"] for message in page["messages"]], uids)
        for uid in {"ann", "cleo"} - {*uids}:
            self.assertEqual(self.ok(node, "/conversation/sync", uid=uid, enforce=False), [])
            with self.assertRaisesRegex(RuntimeError, "login of"):
                wkproto.login(node.tcp, uid, token="t").close()
        wkproto.login(node.tcp, "ben", token="t").close()

    def restore(self, node: Any, backup: str, online: bool) -> str:
        if online:
            node.start()
        said = self.shell(node, f"wk restore {backup}" + " --online" * online)
        if not online:
            node.launch()
        return str(said)

    def test_each_record_is_enough(self) -> None:
        for record, online in ("state", False), ("log", True), ("audit", False), ("backup", True), ("stream", False):
            with self.subTest(record):
                node = self.single(OPTIONS)
                self.fill(node)
                self.shell(node, "wk backup monday")
                self.erase(node, "ann", "cleo")
                self.shell(node, {"backup": "wk backup tuesday", "stream": "wk backup - --dedup > data/backups/tuesday"}.get(record, ""))
                node.kill() if record == "log" else node.stop()
                self.shell(node, f"mkdir kept; mv data/audit data/data/{{state,log}} kept; rm -r data/data; mkdir data/data.old; "
                                 f"[ ! -e kept/{record} ] || mv kept/{record} data/{'' if record == 'audit' else 'data.old'}")
                self.assertIn("2 erased users", self.restore(node, "data/backups/monday", online))
                srv.wait_for(node.ready)
                self.assert_first_answer_has(node, ["ben"])
                self.await_erased(node, "cleo")
                node.kill()

    def test_neither_a_stranger_nor_an_older_erasure_costs_a_user(self) -> None:
        node = self.single(OPTIONS)
        volume = node.root / "data/backups"
        stranger = self.single({**OPTIONS, "backup": {"dir": str(volume)}})
        self.fill(node)
        self.shell(node, "wk backup monday")
        self.erase(node, "ann")
        self.register(node, "ann")
        self.shell(node, "wk backup tuesday")
        for _ in range(3):
            self.fill(stranger)
        self.erase(stranger, "cleo")
        self.shell(stranger, "wk backup wednesday")
        numbers = []
        for day, uids in ("monday", ["ben", "cleo"]), ("tuesday", ["ben", "cleo", "ann"]):
            node.stop()
            self.shell(node, f"mv data/data data/data.{day}; wk restore {volume}/{day}" + " --skip-seq 90000000" * (day == "monday"))
            self.assert_first_answer_has(node.start(), uids)
            numbers.append(self.say(node, "room", from_uid="ben"))
        self.assertGreater(numbers[1], numbers[0])   # The old data also tells how far the first restore has skipped.

    def test_without_a_record_it_says_so(self) -> None:
        node = self.single(OPTIONS)
        self.fill(node)
        self.assertIn("no later record", self.shell(self.single(OPTIONS, start=False), f"wk restore {self.save(node)}"))

    def test_a_cluster_erases_before_it_serves(self) -> None:
        cluster = self.serve(OPTIONS, count=3, token=TOKEN)
        first, second, third = cluster.nodes
        self.fill(first)
        saved = self.save(first)
        self.erase(first, "ann")
        for node in cluster.nodes:
            node.kill()
            shutil.move(node.root / "data/data", node.root / "data/data.old")
        cluster.start()
        self.assertIn("erased again", self.finish(self.begin(second, saved.read_bytes())))
        self.assert_first_answer_has(third, ["ben", "cleo"])
