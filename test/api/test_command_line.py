"""Options may stand anywhere, and a command without its configuration says so."""
import os
import subprocess
import unittest

import server as srv

PROGRAM = os.path.abspath(srv.PROGRAM)


class CommandLine(srv.Running, unittest.TestCase):
    def setUp(self):
        self.node = self.serve({"managerToken": "a-token-of-this-test", "cluster": {"slotCount": 2}}, token="a-token-of-this-test")

    def run_command(self, *words):
        done = subprocess.run([PROGRAM, *map(str, words)], cwd=self.node.root, capture_output=True, text=True, check=False,
                              env={**os.environ, "HOME": str(self.node.root)})   # the default rootDir is below HOME
        return done.returncode, done.stdout + done.stderr

    def test_options_may_stand_between_a_command_and_its_arguments(self):
        config = ("-c", self.node.config)
        code, said = self.run_command("backup", *config, "nightly")
        self.assertEqual(code, 0, said)
        saved = next(self.node.root.rglob("nightly"))
        self.assertEqual(self.run_command("restore", "--data", self.node.root / "restored", saved)[0], 0)
        for words in ("leave", *config, 7), ("lead", 1, *config, 7), ("move", *config, 1, "--set=mode=test", 1001, 7):
            code, said = self.run_command(*words)
            self.assertNotIn(code, (0, 64), said)
            self.assertIn("this node is alone", said)   # the server's own answer

    def test_a_missing_argument_is_named(self):
        for words, name in (["restore"], "restore DIR"), (["backup", "--dedup"], "backup NAME"), (["lead", 1], "lead SLOT NODE"), \
                           (["leave", "three"], "leave NODE"):
            code, said = self.run_command(*words, "-c", self.node.config)
            self.assertEqual(code, 64, said)
            self.assertIn(f'missing: "{name}"', said)

    def test_a_command_without_the_configuration_asks_for_it(self):
        address = f"--set=httpAddr=127.0.0.1:{self.node.ports['http']}"
        for words in (["status", address], ["verify", address], ["upgrade", address], ["discard", 3, address], ["proceed", "--yes", address],
                      ["recover", 2, 3, "--yes", address], ["backup", "x", address], ["replicas", 3, address],
                      ["status", address, "--set=managerToken=another"], ["check-data", "--set=mode=test"]):
            with self.subTest(words[0]):
                code, said = self.run_command(*words)
                self.assertNotEqual(code, 0)
                self.assertIn("-c FILE", said)
        self.assertNotIn("hint", self.run_command("status", "-c", self.node.config)[1])


if __name__ == "__main__":
    unittest.main()
