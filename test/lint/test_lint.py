"""Plants faults in a scratch repository and checks that the right tool reports each."""
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNUSED_IMPORT = "import os\n"
WRONG_PYTHON_TYPE = 'count: int = "one"\n'
WRONG_TYPESCRIPT_TYPE = 'export const count: number = "one";\n'
TSCONFIG = '{"compilerOptions": {"strict": true, "jsx": "preserve", "lib": ["es5"]}}'


class Lint(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in (".clang-format", ".gitignore", "bindings/go/env.sh", "pkgconfig/wkim.pc.in"):
            self.write(name, (ROOT / name).read_text())
        self.write("old.py", UNUSED_IMPORT)
        self.git("init")
        self.commit()
        self.git("tag", "baseline")

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments],
                       cwd=self.root, check=True, capture_output=True)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-m", "Change")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def lint(self, status, *paths):
        done = subprocess.run([sys.executable, ROOT / "test/lint/lint.py", "--baseline=baseline", *paths],
                              cwd=self.root, capture_output=True, text=True, timeout=600)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_each_tool_reports_its_fault(self):
        self.write("console/tsconfig.json", TSCONFIG)
        for name, text, finding in [
            ("test/spaces.c", "int  a;\n", "clang-format-violations"),
            ("null.c", "int f(void)\n{\n    int *p = 0;\n    return *p;\n}\n", "NullDereference"),
            ("test/unused.py", UNUSED_IMPORT, "F401"),
            ("typed.py", WRONG_PYTHON_TYPE, "[assignment]"),
            ("go/a.go", "package a\n\nfunc F(a int) { a = a }\n", "self-assignment"),
            ("test/undefined.mjs", "missing();\n", "no-undef"),
            ("console/src/view.tsx", WRONG_TYPESCRIPT_TYPE, "TS2322"),
            ("script", "#!/bin/sh\nls $1\n", "SC2086"),
        ]:
            with self.subTest(name):
                self.write(name, text)
                output = self.lint(1, name)
                self.assertIn(finding, output)
                self.assertIn(" 1 failed", output)

    def test_a_file_that_has_passed_is_checked_again_when_a_header_changes(self):
        self.write("lib/first.c", '#include "n.h"\nint f(void)\n{\n    return 2 / N;\n}\n')
        self.write("lib/second.c", "int a;\n")
        self.write("include/n.h", "#define N 1\n")
        self.lint(0)
        for header in "lib/n.h", "include/n.h":  # a new one that is found first, and then the old one
            self.write(header, "#define N 0\n")
            for _ in range(2):
                self.assertRegex(self.lint(1), "first.c:4:.*[Dd]ivision by zero")
            (self.root / header).unlink()

    def test_each_header_of_the_cpp_binding_is_analyzed_and_must_compile_alone(self):
        def header(name, text):
            self.write(f"bindings/cpp/{name}.hpp", f"#ifndef {name}_hpp\n#define {name}_hpp\n{text}#endif\n")
        header("core", "")
        header("a", '#include "b.hpp"\n')
        header("b", "inline int f()\n{\n    int *p = nullptr;\n    return *p;\n}\n")
        self.assertRegex(self.lint(1), "b.hpp:6:.*NullDereference")
        header("b", "struct B;\n")
        header("c", "extern B *b;\n")
        self.assertRegex(self.lint(1), "c.hpp:3:.*unknown type name 'B'")

    def test_each_folder_is_held_to_its_version_of_python(self):
        for folder in "server/tools", "bindings/python/wkim":
            self.write(f"{folder}/syntax.py", "type Count = int\n")
            self.write(f"{folder}/library.py", "import itertools\n\nprint(itertools.batched)\n")
        self.lint(0, "bindings")
        output = self.lint(1, "server/tools/syntax.py")
        self.assertIn("FAILED ruff", output)
        self.assertRegex(self.lint(1, "server/tools/library.py"), "library.py:3:.*attr-defined")

    def test_tests_are_not_type_checked(self):
        self.write("test/typed.py", WRONG_PYTHON_TYPE)
        self.write("console/tsconfig.json", TSCONFIG)
        self.write("console/view.test.tsx", WRONG_TYPESCRIPT_TYPE)
        self.write("console/view.tsx", "export const count: number = 1;\n")
        self.assertIn("3 passed", self.lint(0))

    def test_a_moved_and_rewritten_file_is_exempt_but_its_old_name_is_not(self):
        self.git("mv", "old.py", "moved.py")
        self.lint(0)
        self.commit()
        self.write("moved.py", "import sys\nimport json\n")
        self.commit()
        self.git("mv", "moved.py", "moved again.py")
        self.commit()
        self.lint(0)
        self.write("old.py", UNUSED_IMPORT)
        self.commit()
        self.assertIn("old.py:1", self.lint(1))

    def test_a_missing_file_or_history_is_an_error(self):
        self.assertIn("does not exist", self.lint(2, "absent.py"))
        shutil.rmtree(self.root / ".git")
        self.git("init")
        self.assertIn("history", self.lint(2))


if __name__ == "__main__":
    unittest.main()
