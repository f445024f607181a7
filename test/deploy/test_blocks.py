"""No block of the manual goes on with Docker or Kubernetes after a failure. test_procedures.py runs them on real containers."""

import re
import tempfile
import unittest
from pathlib import Path

from blocks import BLOCK, paste_command, with_each_failure
from hosts import ROOT, run

TOOLS = "docker", "kubectl", "helm"
SCRIPTS = "backup.sh", "restore.sh", "roll.sh", "wait.sh", "examples/cluster/install.sh"
# After a failure, a block may only show its cause.
TOOL = """#!/bin/sh
case " $* " in *' logs '* | *' describe '* | *' --failed '*) exit ;; esac
[ ! -e {folder}/failed ] || echo "${{0##*/}} $*" >>{folder}/late
case $* in *host-gateway*) echo 172.17.0.1 ;; esac
"""


def all_blocks() -> list[str]:
    pages = run("git", "-C", ROOT, "ls-files", "docs/*.md", "examples/*.md", "README*.md").split()
    return [block for page in pages for block in BLOCK.findall((ROOT / page).read_text())]


class Blocks(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-blocks-")))
        (self.dir / "bin").mkdir()
        for name in TOOLS:
            (self.dir / "bin" / name).write_text(TOOL.format(folder=self.dir))
            (self.dir / "bin" / name).chmod(0o755)

    def paste(self, block: str, folder: Path) -> str:
        """Returns the calls that followed a failure."""
        (self.dir / "late").write_text("")
        run(*paste_command(block, self.dir), cwd=folder, env={"PATH": f"{self.dir}/bin:/usr/bin:/bin", "HOME": folder})
        return (self.dir / "late").read_text()

    def calls_after_each_failure(self, block: str) -> list[str]:
        calls = []
        for pasted in with_each_failure(block):
            folder = Path(tempfile.mkdtemp(dir=self.dir))
            for name in "examples/cluster", "examples/cluster-demo":
                (folder / name).mkdir(parents=True)
            for name in SCRIPTS:
                (folder / name).symlink_to(self.dir / "bin/docker")
            (folder / "wkim").symlink_to(".")
            (folder / ".env").write_text("MANAGER_TOKEN=secret\n")
            calls.append(self.paste(pasted, folder))
            self.assertTrue((self.dir / "failed").exists(), f"this block ended before its failure:\n{pasted}")
        return calls

    def test_a_terminal_goes_on_after_a_failure(self) -> None:
        block = "docker first\ndocker second\ndocker third\n"
        self.assertEqual(self.calls_after_each_failure(block), ["docker second\ndocker third\n", "docker third\n", ""])

    def test_every_block_ends_at_its_first_failure(self) -> None:
        found = [block for block in all_blocks() if any(f"{name} " in block for name in TOOLS) or "./roll.sh" in block]
        self.assertGreater(len(found), 25)
        for block in found:
            with self.subTest(block=block):
                self.assertEqual(set(self.calls_after_each_failure(block)), {""})

    def test_no_wait_is_endless(self) -> None:
        for block in all_blocks():
            self.assertNotRegex(block, r"(?m)^ *(until|while) .*sleep")
            if re.search(r"(?m)^[^#]*(docker|kubectl) .*(--wait\b(?!=false)|\bwait |rollout status)", block):
                self.assertRegex(block, "(docker|docker compose|kubectl) logs")


if __name__ == "__main__":
    unittest.main()
