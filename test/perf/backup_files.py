"""Two nightly backups of 100,000 small attachments, without a change between them.  The second may take a third of the first one's
time, and the node may gain 64 MiB.  It needs about 2 GiB of free disk space.  usage: backup_files.py [FILES]"""
import os
import pathlib
import resource
import secrets
import subprocess
import sys
import tempfile
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import server as srv
from file_store import MIB, in_folder, start
from files import cpu_seconds

COUNT, SIZE, PER_CHAT, CHATS_PER_USER = int(sys.argv.pop(1)) if len(sys.argv) > 1 else 100_000, 2000, 20, 5
MEMORY_MAX, RATIO_MAX = 64 * MIB, 1 / 3


def fill(folder: pathlib.Path) -> None:
    """Writes the files as uploads leave them, but without a sync for each.  They are copies of the one upload, so its label fits."""
    [label] = folder.glob("*/*/*.type")
    text, data = label.read_bytes(), label.with_suffix("").read_bytes()
    for number in range(COUNT):
        if number % (PER_CHAT * CHATS_PER_USER) == 0:
            user = folder / secrets.token_hex(16)
        if number % PER_CHAT == 0:
            chat = user / secrets.token_hex(16)
            chat.mkdir(parents=True)
        file = chat / secrets.token_hex(16)
        file.write_bytes(data)
        file.with_suffix(".type").write_bytes(text)
    subprocess.run(["sync", "-f", folder], check=True)


class BackupFiles(srv.Running, unittest.TestCase):
    def cpu_seconds(self) -> float:
        script = resource.getrusage(resource.RUSAGE_CHILDREN)
        return script.ru_utime + script.ru_stime + cpu_seconds(self.server.process.pid)

    def back_up(self, name: str, target: pathlib.Path) -> float:
        path = f"{pathlib.Path(srv.PROGRAM).parent}:{os.environ['PATH']}"
        began, cpu = time.monotonic(), self.cpu_seconds()
        with subprocess.Popen([srv.ROOT / "server/tools/wkim-backup", target, "2", "-c", self.server.config], env={"PATH": path}) as script:
            while script.poll() is None:
                self.peak = max(self.peak, self.server.memory())
                time.sleep(0.02)
        seconds = time.monotonic() - began
        self.assertEqual(script.returncode, 0)
        print(f"the {name} backup: {seconds:.1f} s, and {self.cpu_seconds() - cpu:.1f} s of CPU time in the script and the node", flush=True)
        return seconds

    def test_a_second_backup_without_changes(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-")))
        self.server, ann, _ = start(self, in_folder(folder / "files"))
        ann.store(os.urandom(SIZE))
        fill(folder / "files")
        before = self.peak = self.server.memory()
        first, second = (self.back_up(name, folder / "backups") for name in ("first", "second"))
        print(f"second / first: ratio {second / first:.2f}, at most {RATIO_MAX:.2f}; the node gained {(self.peak - before) / MIB:.1f} MiB", flush=True)
        self.assertEqual(sum(1 for _ in max(folder.glob("backups/auto-*")).glob("files/*/*/" + "?" * 32)), COUNT + 1)
        self.assertLessEqual(self.peak - before, MEMORY_MAX)
        self.assertLessEqual(second / first, RATIO_MAX)


if __name__ == "__main__":
    srv.SHARDS = 0
    unittest.main()
