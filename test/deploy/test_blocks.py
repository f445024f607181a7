"""No block of the manual goes on with Docker or Kubernetes after a failure. test_procedures.py runs them on real containers."""

import shutil
import tempfile
import unittest
from pathlib import Path

from blocks import BLOCK, blocks, paste_command, with_each_failure
from example import EXAMPLE, compose_config
from hosts import ROOT, run

TOOLS = "docker", "kubectl", "helm"
# It prints what the blocks wait for, but nothing into base64.
TOOL = """#!/bin/sh
[ ! -e {folder}/failed ] || echo "${{0##*/}} $*" >>{folder}/late
case $* in *jsonpath*) ;; *) echo wkim-server recover 2 3 ;; esac
"""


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
        run(*paste_command(block, self.dir), cwd=folder, env={"PATH": f"{self.dir}/bin:/usr/bin:/bin"})
        return (self.dir / "late").read_text()

    def calls_after_each_failure(self, block: str) -> list[str]:
        calls = []
        for pasted in with_each_failure(block):
            folder = Path(tempfile.mkdtemp(dir=self.dir))
            for name in "examples/cluster", "backups/auto-1Z":
                (folder / name).mkdir(parents=True)
            if ">.env" not in block:
                (folder / ".env").write_text("COMPOSE_FILE=compose.yaml:compose.public.yaml\n")
            calls.append(self.paste(pasted, folder))
            self.assertTrue((self.dir / "failed").exists(), f"this block ended before its failure:\n{pasted}")
        return calls

    def test_a_terminal_goes_on_after_a_failure(self) -> None:
        block = "docker first\nuntil docker second; do sleep 1; done\ndocker third\n"
        self.assertEqual(self.calls_after_each_failure(block), ["docker second\ndocker third\n", "docker third\n", ""])

    def test_every_block_ends_at_its_first_failure(self) -> None:
        pages = run("git", "-C", ROOT, "ls-files", "docs/*.md", "examples/*.md", "README*.md").split()
        found = [block for page in pages for block in BLOCK.findall((ROOT / page).read_text()) if any(f"{name} " in block for name in TOOLS)]
        self.assertGreater(len(found), 25)
        for block in found:
            with self.subTest(block=block):
                self.assertEqual(set(self.calls_after_each_failure(block)), {""})

    def names(self, folder: Path) -> set[str]:
        project = compose_config(cwd=folder, env={})
        return {project["name"], *(part["name"] for kind in ("volumes", "networks") for part in project[kind].values())}

    def test_a_public_cluster_shares_nothing_with_another_checkout(self) -> None:
        first, second, demo = (shutil.copytree(EXAMPLE, self.dir / name / "cluster", ignore=shutil.ignore_patterns(".env", "backups"))
                               for name in "abc")
        write = blocks("Serve real users")[0]
        for folder in first, second:
            self.paste(write, folder)
        self.assertEqual(self.names(first) & (self.names(second) | self.names(demo)), set())
        self.assertEqual((first / ".env").stat().st_mode & 0o777, 0o600)

        settings = (first / ".env").read_text()
        self.paste(write, first)
        self.assertEqual((first / ".env").read_text(), settings)

        # Earlier releases wrote no name, and their volumes hold users' data.
        (first / ".env").write_text(settings.split("\n", 1)[1])
        self.assertLessEqual({"wkim_node1", "wkim_node2", "wkim_node3", "wkim_files"}, self.names(first))


if __name__ == "__main__":
    unittest.main()
