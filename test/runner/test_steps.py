"""The suite table and the runner of its steps, on small makefiles."""
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import table

STEPS = Path(__file__).resolve().with_name("steps.py")
MAKEFILE = """
good:
\t@echo 2 passed, 0 failed
bad:
\t@false
named:
\t@seq 50; echo FAILED the_test; echo its cause; seq 50; false
skips:
\t@echo 1 passed, 0 failed, 1 skipped
reader:
\t@timeout 60 cat meet
writer:
\t@timeout 60 sh -c 'echo >meet'
first:
\t@sleep 0.5; touch ready
counted:
\t@echo >>build/runs; echo 2 passed, 0 failed
mended:
\t@test -f build/mended
hangs:
\t@echo 2 passed, 0 failed; sh -c 'echo $$$$ >pid; exec sleep 600'; true
suite:
\t@WKIM_TEST_SHARDS=7 sh $(SUITES) "python3 drawn.py"
mounts:
\t@mkdir disk && mount -t tmpfs none disk && touch disk/file && false
orphan:
\t@sh -c '$(PYTHON) -c "import time; any(time.process_time() > 2 for _ in iter(int, 1))" & echo $$! >pid'
\t@timeout 200 sh -c 'while [ -e /proc/$$(cat pid) ]; do sleep 0.1; done'
second:
\t@test -f ready
"""
DRAWN = """
import os, random, unittest
class Drawn(unittest.TestCase):
    def test_it(self):
        seed = os.environ.get("SEED") or random.randrange(10**9)
        print(f"SEED={seed}", flush=True)
        self.fail(f"<{seed} on {os.environ['WKIM_TEST_SHARDS']} shards>")
unittest.main()
"""


class Steps(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "test").mkdir()
        (self.root / "Makefile").write_text(MAKEFILE)

    def run_rows(self, rows, *names, run="ci", **env):
        """A row is whole, or lacks the columns RUN and CPU."""
        whole = [row if row.split()[0] in table.RUNS else f"{run} " + row.replace(" ", " - ", 1) for row in rows]
        (self.root / table.TABLE).write_text("\n".join(whole))
        done = subprocess.run([sys.executable, STEPS, run, *names], cwd=self.root, timeout=300, text=True,
                              env={"PATH": os.environ["PATH"], **env}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.output = done.stdout
        return done.returncode, done.stdout.splitlines()[-1]

    def test_the_summary_names_the_failure(self):
        self.run_rows(["host - named"])
        self.assertRegex(self.output.split("==== summary")[1], "FAILED the_test\n.*its cause")

    def test_the_last_lines_say_how_to_repeat_the_failure(self):
        (self.root / "drawn.py").write_text(DRAWN)
        self.run_rows(["host - suite", "host - good"], SUITES=str(STEPS.parents[1] / "suites.sh"), KEEP_GOING="1")
        test, seed, again = (line.partition(": ")[2] for line in self.output.splitlines()[-4:-1])
        self.assertEqual(test, "Drawn.test_it")
        repeated = subprocess.run(["sh", "-c", again], cwd=self.root, text=True, capture_output=True, timeout=300)
        for output in self.output, repeated.stderr:
            self.assertIn(f"<{seed} on 7 shards>", output)
        self.run_rows(["host - named"])
        self.assertRegex(self.output, r"failed: the_test\n.*\n again: make named\n0 passed, 1 failed\n$")

    def test_a_failed_step_leaves_no_mount(self):
        if subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode:
            self.skipTest("mounts need root")
        self.addCleanup(subprocess.run, ["umount", self.root / "disk"], capture_output=True)
        self.assertEqual(self.run_rows(["own - mounts"]), (1, "0 passed, 1 failed"))
        self.assertNotIn("mount:", self.output)
        self.assertEqual(list((self.root / "disk").iterdir()), [])

    def test_a_failure_stops_the_run_unless_it_keeps_going(self):
        rows = ["host - bad", "host - good"]
        self.assertEqual(self.run_rows(rows), (1, "0 passed, 1 failed"))
        self.assertEqual(self.run_rows(rows, KEEP_GOING="1"), (1, "2 passed, 1 failed"))
        self.assertEqual(self.run_rows(rows, "good"), (0, "2 passed, 0 failed"))
        self.assertIn("god is not a step of ci", self.run_rows(rows, "god")[1])

    def test_a_step_that_hangs_is_ended_and_its_processes_are_named(self):
        self.assertEqual(self.run_rows(["idle - hangs"], STEP_SECONDS="5"), (1, "2 passed, 1 failed"))
        self.assertRegex(self.output.split("==== summary")[1], "did not end within 5 s.*\n.*sleep 600")
        stat, deadline = Path("/proc", (self.root / "pid").read_text().strip(), "stat"), time.monotonic() + 60
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            while stat.read_text().rpartition(") ")[2][0] not in "ZX":  # A killed process ends only when it next gets a core.
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.01)
        self.assertIn("STEP_SECONDS must be a positive number", self.run_rows(["own - good"], STEP_SECONDS="1h")[1])

    def test_the_cpu_time_includes_processes_that_outlive_their_parents(self):
        self.assertEqual(self.run_rows(["own - orphan"], PYTHON=sys.executable), (0, "1 passed, 0 failed"))
        self.assertGreaterEqual(int(re.search(r"(\d+) s CPU  make orphan", self.output)[1]), 2)

    def test_the_full_run_has_the_steps_of_ci_but_not_their_short_forms(self):
        (self.root / "Makefile").write_text("%:\n\t@true\n")
        rows = ["ci own - - a", "ci own - - b SHORT=1", "full own - a b", "full own - - c", "release own - - d"]
        for run, names, ran in (("ci", [], "a, b SHORT=1"), ("full", [], "a, b, c"), ("full", ["a", "b"], "a, b")):
            self.assertEqual(self.run_rows(rows, *names, run=run)[0], 0)
            self.assertEqual(", ".join(re.findall(r"CPU  make (.*)", self.output.split("==== summary")[1])), ran)

    def test_skips_are_counted_and_fail_in_ci(self):
        self.assertEqual(self.run_rows(["own - skips"]), (0, "1 passed, 0 failed, 1 skipped"))
        self.assertEqual(self.run_rows(["own - skips"], CI="true"), (1, "1 passed, 1 failed"))

    def test_steps_that_may_overlap_do(self):
        os.mkfifo(self.root / "meet")
        for one, other in (("host:1", "own:1"), ("own:1.9", "own:2"), ("own:2", "host"), ("idle", "alone")):
            self.assertEqual(self.run_rows([f"{one} - reader", f"{other} - writer"], STEP_CORES="2"), (0, "2 passed, 0 failed"))

    def test_a_larger_machine_runs_more_steps(self):
        os.mkfifo(self.root / "meet")
        self.assertEqual(self.run_rows(["own:2 - reader", "own:2 - writer"], STEP_CORES="4"), (0, "2 passed, 0 failed"))
        self.assertIn("[:CORES]", self.run_rows(["own:many - good"])[1])

    def test_the_others_wait(self):
        for one, other in (("host:0.1", "host:0.1 -"), ("alone", "idle -"), ("own:0.1", "alone -"), ("idle", "own first"),
                           ("own:2", "own:0.1 -"), ("own", "own:0.1 -")):
            self.assertEqual(self.run_rows([f"{one} - first", f"{other} second"], STEP_CORES="2"), (0, "2 passed, 0 failed"))
            (self.root / "ready").unlink()
        self.assertEqual(self.run_rows(["own:0 - good", "own:0 - first", "own good,first second"]), (0, "4 passed, 0 failed"))

    def test_a_release_run_goes_on_after_what_has_passed_on_this_commit(self):
        def commit():
            for words in (["init"], ["add", "."], ["commit", "--allow-empty", "-m", "A change"]):
                subprocess.run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", *words],
                               cwd=self.root, check=True, capture_output=True)

        def run(**env):
            result = self.run_rows(["host - counted", "host - mended"], run="release", **env)
            return *result, len((self.root / "build/runs").read_text())
        (self.root / ".gitignore").write_text("build\nsuites.txt\n")
        commit()
        self.assertEqual(run(), (1, "2 passed, 1 failed", 1))
        self.assertEqual(run(), (1, "2 passed, 1 failed", 1))
        (self.root / "build/mended").touch()
        self.assertEqual(run(), (0, "3 passed, 0 failed", 1))
        self.assertEqual(run(AGAIN="1"), (0, "3 passed, 0 failed", 2))
        (self.root / "changed").touch()
        self.assertEqual([run()[2], run()[2]], [3, 4])
        commit()
        self.assertEqual([run()[2], run()[2]], [5, 5])
        (self.root / "build/mended").unlink()
        self.assertEqual([run(AGAIN="1")[0], run()[0]], [1, 1])

    def test_a_part_has_the_preparations_and_what_its_steps_wait_for(self):
        (self.root / "Makefile").write_text("%:\n\t@true\n")
        rows = ["alone - ci-deps", "idle - old-builds", "alone - check", "alone - ci-build", "own - a", "own - b",
                "own a c", "own old-builds,c d", "own - e"]
        ran = []
        for part in "1/3", "2/3", "3/3":
            self.assertEqual(self.run_rows(rows, "--part", part)[0], 0)
            ran.append(" ".join(re.findall(r"CPU  make (\S+)", self.output.split("==== summary")[1])))
        self.assertEqual(ran, ["ci-deps old-builds ci-build a c d", "ci-deps check ci-build e", "ci-deps ci-build b"])
        self.run_rows(["ci own 10 - a", "ci own 10 - b", "ci own 90 - c", "ci own 10 - d"], "--part", "2/2")
        self.assertEqual(re.findall(r"CPU  make (\S+)", self.output.split("==== summary")[1]), ["a", "b", "d"])
        for part in "0/3", "4/3", "3", "a/b":
            self.assertIn("such as 2/4", self.run_rows(rows, "--part", part)[1])

    def test_the_jobs_of_the_workflow_run_every_step_of_the_full_run(self):
        root = STEPS.parents[2]
        steps = table.of_run(table.read(root), "full")
        jobs = re.findall(r"--part (\d+)/(\d+)", (root / ".github/workflows/ci.yml").read_text())
        self.assertEqual({step for number, count in jobs for step in table.part(steps, int(number), int(count))}, set(steps))

    def test_asan_gets_every_suite_that_is_not_excluded_and_ci_does_not_repeat_those(self):
        def suites(expression, *settings):
            return set(subprocess.check_output(["make", "-s", "--eval", f"show: ; @echo {expression}", "show", *settings],
                                               cwd=test.parent, env={"PATH": os.environ["PATH"]}, text=True).split())
        test = STEPS.parents[1]
        excluded = {line for line in (test / "runner/without_asan.txt").read_text().splitlines() if line[:1] not in "#"}
        found = {f"{folder}/{path.stem}" for folder in ("api", "cluster") for path in (test / folder).glob("test_*.py")}
        self.assertEqual(excluded - found, set(), "without_asan.txt names suites that do not exist")
        self.assertEqual(suites("$(ASAN_SUITES)"), found - excluded)
        plain = "$(foreach folder,api cluster,$(addprefix $(folder)/,$(call suites_of,$(folder))))"
        self.assertEqual((suites(plain), suites(plain, "SKIP_ASAN_SUITES=1")), (found, excluded))

    def test_a_malformed_row_is_named(self):
        for row in ("fast - good", "own good", "own later good", "ci own long - good"):
            self.assertIn("suites.txt:1: ", self.run_rows([row])[1])

    def test_unassigned_suites_are_found(self):
        (self.root / "Makefile").write_text("HELP_EVERYDAY := all\nall: ## build\nnew: ## a suite\n"
                                            "hidden:\n\tsh test/suites.sh test/some/test_a.py\n")
        (self.root / table.TABLE).write_text("ci own - - gone\n")
        for name in ("some/test_a.py", "some/test_b.py", "forgotten/run.sh"):
            (self.root / "test" / name).parent.mkdir(exist_ok=True)
            (self.root / "test" / name).touch()
        self.assertEqual([text.split(" (")[0] for text in table.problems(self.root)], [
            "make hidden has no row", "make new has no row", "there is no target gone",
            "no target runs test/forgotten", "no target runs test/some/test_b.py"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
