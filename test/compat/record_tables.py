"""Records recorded/tables.tar.xz: the large tables of 0.4.0, and what the conversion of 0.5.0 left of them."""
import re
import sys
import unittest
from pathlib import Path

from record import pack
from recordings import CHATS, FULL_CHATS, FULL_MESSAGES, MESSAGES, TABLE_OPTIONS, TABLE_SAMPLES, TABLES, payload
from releases import ROOT, V0_4, V0_5, Case, launch, run, srv, start, wkproto

sys.path.append(str(ROOT / "test/fault"))
from disks import MIB, Disk


class Tables(Case):
    def write(self, node: srv.Server, kind: str, chats: int, seqs: range) -> None:
        start(V0_4.server, node)
        for chat in range(chats):
            node.post("/channel", {"channel_id": f"g{chat}", "channel_type": 2, "subscribers": ["ann"]})
        ann = wkproto.login(node.tcp, "ann")
        for seq in seqs:
            for number in [ann.send(f"g{chat}", 2, payload(kind, chat, seq)) for chat in range(chats)]:
                self.assertEqual(ann.wait("SENDACK", 60, clientSeq=number)["reasonCode"], 1)
            srv.wait_for(lambda: not re.search(r"db_(compact|flush)_num_in_progress(\{[^}]*\})? [1-9]",
                                               node.call("GET", "/metrics")[1]), 300)
        ann.close()
        self.assertEqual(node.stop(), 0)

    def keep(self, data: Path, name: str) -> None:
        run("find", data, "(", "-name", "LOG", "-o", "-name", "LOG.old.*", "-o", "-name", "*.sock", ")", "-delete")
        run("cp", "-a", data, self.folder / name)

    def old_node(self, options: object) -> srv.Server:
        node: srv.Server = self.serve(srv.merged({"api": {"metrics": True}}, options), start=False)
        return node

    def runTest(self) -> None:
        for name in TABLE_SAMPLES:
            *codecs, kind = name.split("-")
            node = self.old_node(srv.merged(TABLE_OPTIONS, {"storage": {"memtableSize": "256MiB"}}))
            for half, codec in enumerate(codecs):
                node.options["storage"]["compression"] = codec
                node.write_config()
                self.write(node, kind, CHATS, range(half * MESSAGES // 2 + 1, (half + 1) * MESSAGES // 2 + 1))
            self.keep(node.root / "data/data", name)
        # In the first case, the output outgrows the input.  In the second, the holes free nothing.
        for kind, name, codec in ("tmpfs", "lz4-none-text", "none"), ("btrfs", "lz4-lz4-noise", "lz4"):
            node = self.old_node(srv.merged(TABLE_OPTIONS, {"storage": {"compression": codec}}))
            with Disk(node.root / "data", 96 * MIB, kind) as disk:
                run("cp", "-a", "--sparse=never", self.folder / name, disk.path / "data")
                disk.leave_free(4 * MIB)
                for _ in range(2):
                    launch(V0_5.server, node)
                    self.assertEqual(node.process.wait(120), 1, node.tail())
                self.assertTrue((disk.path / "data/state/messages.part").exists())
                print(kind, "has", disk.free(), "bytes free")
                self.keep(disk.path / "data", f"stranded-on-{kind}")
        node = self.old_node({"storage": {"memtableSize": "4MiB", "logSize": "8MiB", "segmentSize": "1MiB"}, "cluster": {"slotCount": 6}})
        self.write(node, "noise", FULL_CHATS, range(1, FULL_MESSAGES + 1))
        self.assertGreater(max(table.stat().st_size for table in node.root.rglob("*.sst")), 40 * MIB)
        self.keep(node.root / "data/data", "full")
        pack(self.folder, TABLES, 2)


if __name__ == "__main__":
    sys.exit(not unittest.TextTestRunner().run(Tables()).wasSuccessful())
