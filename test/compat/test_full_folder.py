"""The tables of 0.4.0, which compacted in whole runs, convert on a disk that is 80 % full and then open in the previous release."""
import base64
import re
import runpy
import shutil

from recordings import FULL_CHATS as CHATS
from recordings import FULL_MESSAGES as MESSAGES
from recordings import TABLES, payload, unpack
from releases import NEW, ROOT, Case, command, launch, run, srv, start, wkproto


class FullFolder(Case):
    def assert_history(self, node, first):
        for chat in range(CHATS):
            _, page = node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": f"g{chat}", "channel_type": 2,
                                                         "pull_mode": 1, "start_message_seq": 1, "limit": MESSAGES}, 120)
            found = [base64.b64decode(m["payload"]) for m in page["messages"] if m["message_seq"] <= MESSAGES]
            self.assertTrue(found == [payload("noise", chat, seq) for seq in range(first, MESSAGES + 1)], (chat, len(found)))

    def kill_during_conversion(self, node, state):
        faults = runpy.run_path(str(ROOT / "test/fault/load.py"))["Faults"](self.folder)
        part, done = state / "messages.part", state / "messages.done"
        node.environment = faults.environment

        def kill_when(condition, sync_ms):
            faults.set("state", "sync", delay_ms=sync_ms)
            launch(NEW, node)
            srv.wait_for(lambda: condition() or not node.alive(), 150)
            self.assertTrue(node.alive(), node.tail())
            node.kill()

        for piece in "0.sst", "9.sst":
            kill_when((part / piece).exists, 100)
        self.assertIn("half converted", command(NEW, node, "repair-data", code=2))
        kill_when(lambda: not part.exists(), 30)
        for syncs in range(2, 12):  # while the family is replaced
            kill_when(lambda n=syncs: faults.met("state", "sync") >= n or not done.exists(), 60)
        faults.end()

    def test_it_converts_frees_space_and_rolls_back(self):
        disk = self.folder / "data"
        disk.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=2g", "none", disk)
        self.addCleanup(run, "umount", disk)
        unpack(TABLES, disk, "full")
        (disk / "full").rename(disk / "data")
        storage = {"memtableSize": "4MiB", "logSize": "8MiB", "segmentSize": "1MiB"}
        node = self.serve({"storage": storage, "cluster": {"slotCount": 6}, "api": {"metrics": True}},
                          start=False, root=self.folder)

        def compacting():
            return re.search(r"db_(compact|flush)_num_in_progress(\{[^}]*\})? [1-9]", str(node.call("GET", "/metrics")[1]))

        def send_until(condition):
            client = wkproto.login(node.tcp, "ann")
            reasons = set()
            srv.wait_for(lambda: reasons.add(client.say("g0", 2, b"hello", 60)["reasonCode"]) or condition(), 150)
            client.close()
            self.assertEqual(reasons, {1})

        self.assertGreater(max(table.stat().st_size for table in disk.rglob("*.sst")), 40 << 20)
        size = shutil.disk_usage(disk).used * 5 // 4
        run("mount", "-o", f"remount,size={size}", disk)

        self.kill_during_conversion(node, disk / "data/state")
        start(NEW, node)
        send_until(lambda: not compacting())
        self.assert_history(start(self.old.server, node), 1)

        start(NEW, node)
        for chat in range(CHATS):
            body = {"channel_id": f"g{chat}", "channel_type": 2, "through_seq": MESSAGES // 2}
            self.assertEqual(node.post("/messages/retention", body)[0], 200)
        send_until(lambda: shutil.disk_usage(disk).used < size * 0.6)
        node.kill()
        start(self.old.server, node)
        send_until(lambda: not compacting())
        self.assert_history(node, MESSAGES // 2 + 1)
