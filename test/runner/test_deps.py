"""The build finds its packages by probing, and names the missing ones."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class Packages(unittest.TestCase):
    def setUp(self):
        """A PATH without apt and dpkg, and a folder of headers that goes before the system's."""
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin = self.folder / "bin"
        self.bin.mkdir()
        for folder in ("/usr/bin", "/bin"):
            for program in Path(folder).iterdir():
                if not program.name.startswith(("apt", "dpkg")) and not (self.bin / program.name).is_symlink():
                    (self.bin / program.name).symlink_to(program)

    def make(self, *goals):
        done = subprocess.run([shutil.which("make"), "-j4", f"B={self.folder}/build", f"CFLAGS=-I{self.folder}", "SUDO=",
                               *goals], cwd=ROOT, env={"PATH": str(self.bin)}, text=True, timeout=300,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout

    def hide(self, header):
        (self.folder / header).write_text("#error not installed\n")

    def test_installed_libraries_need_no_package_manager(self):
        self.hide("libpq-fe.h")
        self.assertEqual(self.make("deps", "test-deps"), (0, ""))

    def test_a_plain_make_names_the_package_and_make_deps_before_it_compiles(self):
        self.hide("yaml.h")
        code, output = self.make()
        self.assertEqual(code, 2)
        self.assertIn("(by their names in Debian): libyaml-dev\nRun make deps", output)
        self.assertEqual(list(self.folder.glob("build/lib/**/*.o")), [])

    def test_an_interrupted_download_of_the_pages_packages_is_repeated(self):
        web = self.folder / "server/web"
        for package in web, web / "console":
            (package / "node_modules/esbuild").mkdir(parents=True)
            (package / "package-lock.json").touch()
        (self.folder / "bindings/typescript/src").mkdir(parents=True)
        npm = self.bin / "npm"
        npm.unlink(missing_ok=True)
        npm.write_text('#!/bin/sh\necho "$1"\n')
        npm.chmod(0o755)
        output = subprocess.check_output(["sh", shutil.copy(ROOT / "server/web/build.sh", web), self.folder],
                                         env={"PATH": str(self.bin)}, text=True, timeout=60)
        self.assertEqual(output.split(), ["ci", "run", "ci", "run"])

    def test_apt_gets_only_what_is_missing(self):
        self.hide("jansson.h")
        self.assertIn("there is no apt-get: install what Debian calls libjansson-dev\n", self.make("deps")[1])
        apt = self.bin / "apt-get"
        apt.write_text('#!/bin/sh\necho "apt-get $*"\n')
        os.chmod(apt, 0o755)
        code, output = self.make("deps")
        self.assertEqual((code, output.splitlines()[-1]),
                         (0, "apt-get install -y -q --no-install-recommends libjansson-dev"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
