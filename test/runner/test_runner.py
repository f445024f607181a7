"""The rule for skips, checked with the real test frameworks, parallel suites, and the start of the benchmarks."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

TEST = Path(__file__).resolve().parents[1]
PASS = "echo 1 passed, 0 failed"
# Each has one test that passes and one that is skipped.
SAMPLES = {
    "sample.py": ("python3 sample.py", """import unittest
class Sample(unittest.TestCase):
    def test_a(self): pass
    def test_b(self): self.skipTest("reason")
unittest.main()
"""),
    "sample.c": (f"cc sample.c -lcmocka && sh {TEST}/run.sh ./a.out", """#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
static void a(void **state) {}
static void b(void **state) { skip(); }
int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a), cmocka_unit_test(b)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
"""),
    "sample_test.go": ("go test -vet=off -v sample_test.go", """package sample
import "testing"
func TestA(t *testing.T) { t.Run("b", func(t *testing.T) { t.Skip("reason") }) }
"""),
    "sample.mjs": ("node sample.mjs", """import test from "node:test";
test("a", () => {});
test("b", { skip: "reason" }, () => {});
"""),
}


class Runner(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def suites(self, *arguments, **env):
        done = subprocess.run(["sh", TEST / "suites.sh", *arguments], cwd=self.folder, timeout=300,
                              env={**os.environ, "CI": "", **env}, capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()[-1]

    def assert_one_skip(self, *suites):
        self.assertEqual(self.suites(*suites), (0, "1 passed, 0 failed, 1 skipped"))
        self.assertEqual(self.suites(*suites, CI="true"), (1, "1 passed, 1 failed"))

    def test_a_skip_in_each_framework(self):
        for name, (command, source) in SAMPLES.items():
            with self.subTest(name):
                (self.folder / name).write_text(source)
                self.assert_one_skip(command)

    def test_a_wrapper_cannot_hide_a_skip(self):
        command, source = SAMPLES["sample.py"]
        (self.folder / "sample.py").write_text(source)
        self.assert_one_skip(f"{command}; {PASS}")

    def test_without_namespaces(self):
        (self.folder / "unshare").symlink_to("/bin/false")
        path = f"{self.folder}:{os.environ['PATH']}"
        self.assert_one_skip(PASS, f"PATH='{path}' sh {TEST}/network.sh {PASS}")
        self.assertEqual(self.suites("--parallel", PASS, PASS, SUITE_JOBS="2", PATH=path), (0, "2 passed, 0 failed"))

    def test_a_suite_fails_if_it_runs_nothing_or_exits_with_an_error(self):
        for suite in ("true", "echo 0 passed, 0 failed", f"sh {TEST}/run.sh /bin/true", f"sh {TEST}/run.sh"):
            self.assertEqual(self.suites(PASS, suite), (1, "1 passed, 1 failed"), suite)
        self.assertEqual(self.suites(PASS + "; exit 3"), (1, "1 passed, 1 failed"))

    def test_parallel_suites_hold_the_same_port_at_the_same_time(self):
        if subprocess.run(["unshare", "-n", "true"], capture_output=True).returncode:
            self.skipTest("network namespaces need root")
        os.mkfifo(self.folder / "meet")
        suites = [f"""timeout 60 python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 27999)); """
                  f"""open("meet", "{mode}")' && {PASS}""" for mode in "rw"]
        self.assertEqual(self.suites("--parallel", *suites, SUITE_JOBS="2"), (0, "2 passed, 0 failed"))


class Benchmarks(unittest.TestCase):
    def test_their_tables_of_rows_load(self):
        """Nothing else in CI starts these programs."""
        for program, row in ("perf.py", "window16"), ("growth.py", "recover"):
            self.assertIn(row, subprocess.check_output(["python3", TEST / "perf" / program, "--help"], text=True, timeout=60))


if __name__ == "__main__":
    unittest.main(verbosity=2)
