"""An upgrade harms nobody silently: check-config says what changes, and a new default deletes nothing at once."""
import os
import pathlib
import re
import subprocess
import tempfile
import time
import unittest

import server as srv

SECRET, DAY_MS = "9f3c1b7e5a0d4c68", 86400000
DOORS = {"tokenAuthOn", "customerService.visitorsOn", "event.pushPrivate"}
DIALECT = set(re.findall(r'^WK_VALUE\("wukongim2", "([\w.]+)"', (srv.ROOT / "lib/config/compat.def").read_text(), re.MULTILINE))
FOR_ALL = {"manager.allUsers", "clients.adminsModerate", "retention.forgetAfter", "retention.keepAbuseRecords", "retention.on"}


class Check(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def command(self, *words, cwd=None):
        done = subprocess.run([srv.PROGRAM, *words], cwd=cwd or self.folder, env={**os.environ, "HOME": str(cwd or self.folder)},
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout + done.stderr

    def check(self, text, *flags):
        (self.folder / "old.yaml").write_text(text)
        return self.command("check-config", "-c", "old.yaml", *flags)

    def changed(self, text):
        return set(re.findall(r"^info: upgrade: (\S+) is not set, and is now", self.check(text), re.MULTILINE))

    def test_it_names_each_default_that_is_new_to_this_file(self):
        self.assertEqual(self.changed(""), DOORS | DIALECT | FOR_ALL)
        self.assertEqual(self.changed("defaults: 0.5"), DOORS | DIALECT | FOR_ALL)
        self.assertEqual(self.changed("tokenAuthOn: true"), DOORS - {"tokenAuthOn"} | DIALECT | FOR_ALL)
        self.assertEqual(self.changed("compat: [wukongim2]"), DOORS | FOR_ALL)
        self.assertEqual(self.changed("defaults: 0.6"), {"event.pushPrivate", "retention.on"})
        self.assertEqual(self.changed("defaults: 0.7\nfiles.dir: files"), {"retention.on", "files.deleteAfter"})

    def test_it_names_the_keys_that_keep_the_old_results(self):
        self.assertRegex(self.check("", "--strict-config"), "(?s)ok, 0 warnings.*WK_HTTPOPEN=true.*WK_COMPAT=wukongim2")
        self.assertIn("httpOpen: true", self.check("defaults: 0.7"))
        self.assertIn("httpOpen: true", self.check("defaults: 0.7\nmanagerToken: change-me"))
        self.assertIn("cluster.joinToken", self.check(f"defaults: 0.7\nmanagerToken: {SECRET}\ncluster.initNodes: [1001@a, 1002@b]"))

    def test_a_file_from_the_last_init_gets_one_note_and_a_new_one_none(self):
        self.assertRegex(self.check(f"defaults: 0.7\nmanagerToken: {SECRET}\nstorage.requireDataDir: false"), r"\Aconfig: ok, 0 warnings\ninfo: upgrade: retention.on .*\n\Z")
        self.command("init")
        self.assertEqual(self.command("check-config", "-c", "wk.yaml"), "config: ok, 0 warnings\n")
        self.assertNotIn("defaults", (self.folder / "wk.yaml").read_text())

    def test_it_advises_the_keys_that_a_file_from_an_earlier_init_lacks(self):
        old = "# Written by wkim-server init.\nclientApi.addr: 127.0.0.1:5400\n"
        self.assertRegex(self.check(old), "(?s)storage.requireDataDir: true.*clientApi.onSockets: true")
        self.assertNotIn("requireDataDir", self.check(f"{old}cluster: {{seed: [a], joinToken: {SECRET}}}"))

    def test_it_says_that_older_data_is_raised_for_good(self):
        state = self.folder / "wukongim/data/state"
        state.mkdir(parents=True)
        for level, is_said in (8, True), (9, False):
            (state / "FORMAT").write_text(f"wkim store {level + 2}\n")
            self.assertEqual("cannot be undone" in self.check(""), is_said)

    def test_an_older_value_of_defaults_gets_a_warning(self):
        self.assertIn("warning: config: defaults: 0.6 has no effect", self.check("defaults: 0.6"))

    def test_it_names_each_line_that_spells_out_a_former_default(self):
        text = "defaults: 0.7\ntokenAuthOn: false\nlimits:\n  sendPerSecond: 0\n  maxConnectionsPerUser: 5\nevent:\n  pushPrivate: true\n"
        pattern = r"(?m)^info: upgrade: ([\w.]+): \S+ is the former default.*old.yaml:(\d+)"
        self.assertCountEqual(re.findall(pattern, self.check(text)), [("tokenAuthOn", "2"), ("limits.sendPerSecond", "4"), ("event.pushPrivate", "7")])
        self.assertCountEqual(re.findall(pattern, self.check(text + "compat: [wukongim2]")), [("tokenAuthOn", "2"), ("event.pushPrivate", "7")])

    def test_the_notes_end_when_the_data_shows_that_the_upgrade_is_over(self):
        first_start = self.folder / "wukongim/data/FIRST_START"
        first_start.parent.mkdir(parents=True)
        now_ms = int(time.time() * 1000)
        for ms, has_notes in (now_ms, True), (now_ms - 31 * DAY_MS, False), (0, False):
            first_start.write_text(f"{ms}\n")
            self.assertEqual(bool(self.changed("")), has_notes, ms)

    def test_a_file_from_init_leads_to_the_same_data_from_everywhere(self):
        elsewhere = self.folder / "elsewhere"
        elsewhere.mkdir()
        for i, (flags, data) in enumerate((([], "wukongim/data"), (["--set", "rootDir=public"], "public/data"), (["--set", "dataDir=rows"], "rows"))):
            self.command("init", "-c", f"{i}.yaml", *flags)
            self.assertRegex(self.command("check-config", "-v", "-c", self.folder / f"{i}.yaml", cwd=elsewhere),
                             rf"(?m)^dataDir: {re.escape(str(self.folder / data))}( |$)")


class FirstStart(srv.Running, unittest.TestCase):
    def test_only_older_data_gets_a_time_and_the_log_says_once_what_has_changed(self):
        server = self.serve({"cluster": {"slotCount": 2}})
        first_start, log = server.root / "data/data/FIRST_START", server.root / "out.log"
        self.assertEqual((first_start.read_text(), log.read_text().count("default_changed")), ("0\n", 0))
        server.stop()
        first_start.unlink()
        began_ms = time.time() * 1000
        server.start().stop()
        noted, said = first_start.read_text(), log.read_text().count("default_changed")
        self.assertTrue(began_ms - 1 <= int(noted) <= time.time() * 1000)
        self.assertRegex(log.read_text(), "default_changed .*retention.forgetAfter is not set")
        server.start().stop()
        self.assertEqual((first_start.read_text(), log.read_text().count("default_changed")), (noted, said))

    def test_a_restore_gets_a_time_and_is_no_upgrade(self):
        server, copy = self.serve({"cluster": {"slotCount": 2}}), self.serve(start=False)
        subprocess.run([srv.PROGRAM, "backup", "b", "--config", server.config], check=True, capture_output=True)
        subprocess.run([srv.PROGRAM, "restore", server.root / "data/backups/b", "--config", copy.config], check=True, capture_output=True)
        copy.start().stop()
        self.assertGreater(int((copy.root / "data/data/FIRST_START").read_text()), 0)
        self.assertNotIn("default_changed", (copy.root / "out.log").read_text())


if __name__ == "__main__":
    unittest.main()
