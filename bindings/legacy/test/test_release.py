"""Builds sources of release 9114ef45, taken from the git history, against wkim-legacy."""
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

RELEASE = "9114ef45"
CC, CXX = os.environ.get("CC", "cc"), os.environ.get("CXX", "c++")
CFLAGS = "-Wall -Wextra -Werror $(pkg-config --cflags wkim-legacy)"
LIBS = "$(pkg-config --libs wkim-legacy)"

# That release had WuKongIM's defaults. This header sets the two keys that give them back to its programs.
OLD_DEFAULTS = """#include <wkim/wkim.h>
static inline int config_as_it_was(wkim_config **out)
{
    int rc = wkim_config_new(out);
    rc = rc ? rc : wkim_config_set(*out, "compat", "wukongim2", WKIM_SOURCE_FLAG, NULL, NULL);
    return rc ? rc : wkim_config_set(*out, "tokenAuthOn", "false", WKIM_SOURCE_FLAG, NULL, NULL);
}
#undef wkim_config_new
#define wkim_config_new config_as_it_was
"""


class Release(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        archive = subprocess.run(["git", "archive", RELEASE, "examples", "include", "test/abi", "test/support",
                                  "test/unit/node", "lib/base"], capture_output=True)
        if archive.returncode:
            raise unittest.SkipTest(f"the git history with {RELEASE} is missing")
        subprocess.run(["tar", "-x"], input=archive.stdout, cwd=cls.folder, check=True)
        pathlib.Path(cls.folder, "old_defaults.h").write_text(OLD_DEFAULTS)

    def shell(self, command, source=""):
        done = subprocess.run(command, shell=True, cwd=self.folder, input=source, capture_output=True, text=True,
                              timeout=300)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def example(self, name, flags=""):
        return self.shell(f"{CC} -std=c11 {CFLAGS} {flags} examples/{name}.c {LIBS} && ./a.out {name}-data")

    def test_example_embed_node(self):
        output = self.example("embed_node")
        self.assertRegex(output, r"sent: code 0, message_id [1-9]\d+, message_seq 1")
        self.assertIn('"hello"}" from robot', output)

    def test_example_feed_session(self):
        self.assertIn("SENDACK reason 1 message_seq 1", self.example("feed_session", "-include old_defaults.h"))

    def test_the_unit_tests_of_the_release(self):
        for name in ("test_node", "test_send", "test_source"):
            with self.subTest(name):
                self.assertIn("PASSED", self.shell(
                    f"{CC} -D_GNU_SOURCE {CFLAGS} -Ilib -Itest/support -include old_defaults.h test/unit/node/{name}.c "
                    f"test/support/tmpdir.c lib/base/clock.c lib/base/error.c {LIBS} -lcmocka && ./a.out"))

    def test_the_headers_declare_the_same(self):
        old, new = (self.shell(f"{CC} {flags} -E -P -", "#include <wkim/wkim.h>") for flags in ("-Iinclude", CFLAGS))
        self.assertEqual(re.findall(r"\w+|\S", old), re.findall(r"\w+|\S", new.replace("wkim_legacy_", "wkim_")))

    def test_every_function_links_from_c99_and_cpp(self):
        names = re.findall(r"\bwkim_\w+", self.shell("cat test/abi/symbols.txt"))
        self.assertGreater(len(names), 90)
        table = ",".join(f"(void (*)(void)){name}" for name in names)
        source = f"#include <wkim/wkim.h>\nvoid (*all[])(void) = {{{table}}};\nint main(void) {{ return 0; }}\n"
        for compiler in (f"{CC} -xc -std=c99", f"{CXX} -xc++ -std=c++17"):
            self.shell(f"{compiler} -pedantic {CFLAGS} - {LIBS}", source)


if __name__ == "__main__":
    unittest.main(verbosity=2)
