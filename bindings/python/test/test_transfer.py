"""Import and export."""
import asyncio
import fcntl
import json
import os
import pathlib
import signal
import struct
import subprocess
import sys
import tarfile
import threading

import wkim
import wkim.sync
from test_remote import SERVICE
from test_wkim import LIMIT, TESTS, Folder

# isort: split
from receiver import Receiver

SMALL = {"cluster.slotCount": 2}


class Transfer(Folder):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.data)

    def node(self, name, module=wkim.sync, **options):
        return module.Node(self.root / name, SMALL, **options)

    def bundle(self, name, text):
        source = self.node(name)
        with source:
            source.send("bob", text, from_uid="ann")
            self.assertRaisesRegex(wkim.Error, "EBUSY.*the node runs", source.export_bundle, None)
        self.assertEqual(source.export_bundle(self.root / f"{name}.bundle").messages, 1)
        return self.root / f"{name}.bundle"

    def texts(self, node):
        with node:
            return [message.text for message in node.history("bob", login_uid="ann")]

    def test_a_bundle_moves_into_a_service_with_its_file_and_callbacks(self):
        bundle, notified = self.bundle("old", "hello"), []
        receiver = Receiver()
        self.addCleanup(receiver.close)
        (self.root / "wk.yaml").write_text(f"rootDir: {self.root}/service\nwebhook:\n  httpAddr: {receiver.url}\n")
        service = wkim.sync.Service(self.root / "wk.yaml", SERVICE, env=False, on_notify=notified.append,
                                    data_source=wkim.DataSource(system_uids=lambda: []))
        self.assertEqual(service.import_bundle(bundle, dry_run=True).messages, 1)
        self.assertFalse((self.root / "service").exists())
        self.assertEqual(service.import_bundle(str(bundle), skip_seq=100).messages, 1)
        self.assertRaisesRegex(wkim.Error, "EEXIST.*has data already", service.import_bundle, [bundle])
        self.assertEqual((self.texts(service), notified), (["hello"], []))
        with service:
            self.assertEqual(service.send("bob", "later", from_uid="ann").message_seq, 102)
            self.assertRaisesRegex(wkim.Error, "EBUSY.*the node runs", service.import_bundle, bundle)
        self.assertEqual([service.export_bundle(None, since_ms=since).messages for since in (0, 2**50)], [2, 0])

    def test_a_newer_export_continues_a_chat(self):
        node, rows = self.node("staged"), "time,from,to,text\n"
        for n, text in enumerate(("first", "second")):
            rows += f"{1700000000 + n},ann,bob,{text}\n"
            (self.root / "table.csv").write_text(rows)
            subprocess.run([sys.executable, f"{TESTS}/../server/tools/convert.py", "table", self.root / "table.csv", "--out",
                            self.root / text], check=True, capture_output=True)
            changes = node.import_continue(self.root / text, dry_run=True)
            self.assertEqual((changes.messages, changes.added), (n + 1, 1))
            self.assertEqual(node.import_continue(self.root / text), changes)
        self.assertEqual(self.texts(node), ["first", "second"])
        (self.root / "table.csv").write_text("time,from,to,text\n1700000002,ann,bob,third\n")
        subprocess.run([sys.executable, f"{TESTS}/../server/tools/convert.py", "table", self.root / "table.csv", "--since", "0", "--out",
                        self.root / "third"], check=True, capture_output=True)
        told = []
        self.assertRaisesRegex(wkim.Error, "EINVAL.*allow-emptying", node.import_continue, self.root / "third", on_missing=told.append)
        self.assertEqual([(sorted(chat.channel_id.split("@")), chat.messages, chat.deleted) for chat in told], [(["ann", "bob"], 2, 2)])
        with self.assertLogs("wkim"):
            self.assertEqual(node.import_continue(self.root / "third", allow_emptying=True).deleted, 2)
        self.assertRaisesRegex(wkim.Error, "EINVAL.*wkim-convert", node.import_continue, self.bundle("old", "hello"))

    def test_what_is_left_out_is_told_or_logged(self):
        bundle, other, told = self.bundle("old", "hello"), self.node("other"), []
        self.bundle("other", "different")
        counts = other.import_bundle(bundle, merge=True, on_left_out=lambda why, record: told.append((why, json.loads(record))))
        self.assertGreater(counts.left_out, 0)
        with self.assertLogs("wkim") as logs:
            other.import_bundle(bundle, merge=True)
        self.assertIn(told[0][0], "\n".join(logs.output))
        with self.assertLogs("wkim") as logs:
            other.import_bundle(bundle, merge=True, on_left_out=lambda *_: 1 / 0)
        self.assertIn("ZeroDivisionError", "\n".join(logs.output))

        def press_ctrl_c_once(*_):
            if told:
                told.clear()
                os.kill(os.getpid(), signal.SIGINT)
        self.assertRaises(KeyboardInterrupt, other.import_bundle, bundle, merge=True, on_left_out=press_ctrl_c_once)
        self.assertEqual(self.texts(other), ["different"])

    def test_other_tasks_run_and_a_cancellation_waits_until_the_folder_is_free(self):
        bundle, told, go_on = self.bundle("old", "hello"), threading.Event(), threading.Event()
        self.bundle("other", "different")

        def left_out(*_):
            told.set()
            go_on.wait(LIMIT)

        async def main():
            node = self.node("other", wkim)
            with self.assertRaisesRegex(TypeError, "plain functions"):
                await node.import_bundle(bundle, on_progress=main)
            importing = asyncio.ensure_future(node.import_bundle(bundle, merge=True, on_left_out=left_out))
            self.assertTrue(await asyncio.to_thread(told.wait, LIMIT))
            importing.cancel()
            self.assertFalse((await asyncio.wait([importing], timeout=0.05))[0])
            go_on.set()
            await asyncio.wait([importing])
            self.assertTrue(importing.cancelled())
            self.assertEqual((await node.export_bundle(self.root / "again")).messages, 1)
        asyncio.run(main())

    def test_data_of_version_2_is_followed_until_its_server_stops(self):
        with tarfile.open(f"{TESTS}/vectors/import-v2/single.tar.gz") as archive:
            archive.extractall(self.root)
        old, node = self.root / "single", self.node("new")
        with open(old / "db/wukongimdb/shard000/LOCK", "r+b") as lock:
            fcntl.fcntl(lock, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_WRLCK, 0, 0, 0, 0))  # as a running server
            self.assertRaisesRegex(wkim.Error, "EBUSY.*old server runs", node.import_v2, old)
            counts = node.import_v2(old, follow=True, on_progress=lambda so_far: so_far.passes and lock.close())
        self.assertEqual((counts.passes, node.export_bundle(None).messages), (1, 42))
        self.assertEqual(node.export_bundle(None, since_import=True).messages, 0)

    def test_wrong_folders_are_named(self):
        node = self.node("new")
        self.assertRaisesRegex(wkim.Error, "ENOTFOUND", node.export_bundle, self.root / "bundle")
        self.assertRaisesRegex(wkim.Error, "EINVAL.*no folder", node.import_bundle, [])
        for function in node.import_bundle, node.import_v2:
            self.assertRaisesRegex(wkim.Error, "ENOTFOUND.*nowhere", function, self.root / "nowhere")
        node.import_bundle(self.bundle("old", "hello"))
        self.assertEqual(self.texts(node), ["hello"])
