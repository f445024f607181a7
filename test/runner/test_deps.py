"""The build finds its packages by probing, and names the missing ones. make install does without the optional ones."""
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class WithoutApt(unittest.TestCase):
    root = ROOT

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
                               *goals], cwd=self.root, env={"PATH": str(self.bin)}, text=True, timeout=300,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout

    def hide(self, header):
        (self.folder / header).write_text("#error not installed\n")


class Packages(WithoutApt):
    def test_installed_libraries_need_no_package_manager(self):
        self.hide("libpq-fe.h")
        self.assertEqual(self.make("deps", "test-deps"), (0, ""))

    def test_a_plain_make_names_the_package_and_make_deps_before_it_compiles(self):
        self.hide("yaml.h")
        code, output = self.make()
        self.assertEqual(code, 2)
        self.assertIn("(by their names in Debian): libyaml-dev\nRun make deps", output)
        self.assertEqual(list(self.folder.glob("build/lib/**/*.o")), [])

    def test_a_library_searches_only_the_private_copies_that_it_waits_for(self):
        for name in "wkim", "wkim-node", "wkim-codec":
            code, commands = self.make("-n", f"{self.folder}/build/lib{name}.so")
            self.assertEqual((code, f"-L{self.folder}/build/private" in commands), (0, "lib/private.sh" in commands), name)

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


class Install(WithoutApt):
    """The real Makefile in a tree of links. Empty files stand for what is compiled, and npm copies one source file."""

    def setUp(self):
        super().setUp()
        self.root = self.folder / "checkout"
        (self.root / "server/web/console").mkdir(parents=True)
        for path in *ROOT.iterdir(), *(ROOT / "server").iterdir():
            link = self.root / path.relative_to(ROOT)
            if not link.exists() and path.name != "build":
                link.symlink_to(path)
        shutil.copy(ROOT / "server/web/build.sh", self.root / "server/web")
        self.source = self.root / "server/web/page"
        self.source.write_text("first")
        self.npm('for page in chatdemo console; do mkdir -p "$WEB_OUT/$page"; '
                 f'cp {self.source} "$WEB_OUT/$page/index.html"; done')
        version = self.make("--eval", "version: ; @echo $(VERSION)", "version")[1].strip()
        libraries = [f"libwkim{name}{end}" for name in ("", "-node", "-codec") for end in (".a", f".so.{version}")]
        (self.folder / "build").mkdir()
        for name in *libraries, "wkim-server", "wkload", "wkim-mirror", "from-v3-data", "from-v3-data.licenses":
            (self.folder / "build" / name).touch()
        self.prefix = self.folder / "stage/opt/wkim"

    def npm(self, build):
        """Without a command for the build, there is no npm."""
        npm = self.bin / "npm"
        npm.unlink(missing_ok=True)
        if build:
            npm.write_text(f'#!/bin/sh\n[ "$1" = run ] || exit 0\n{build}\n')
            npm.chmod(0o755)

    def install(self):
        """Returns what it says that it left out."""
        built = ("all", "lib", "server", "load", "mirror", "v3-data")
        code, output = self.make("install", "PREFIX=/opt/wkim", f"DESTDIR={self.folder}/stage",
                                 "MAKE=make " + " ".join(f"-o {target}" for target in built))
        self.assertEqual(code, 0, output)
        for name in "lib/pkgconfig/wkim.pc", "bin/wkim-server", "libexec/wkim/from-v3-data":
            self.assertTrue((self.prefix / name).exists(), name)
        return re.findall(r"^left out: (.*?),", output, re.M)

    def pages(self, folder=None):
        return [page.read_text() for page in (folder or self.prefix / "share/wkim").glob("*/index.html")]

    def test_a_second_install_has_the_pages_of_the_new_sources(self):
        self.assertEqual((self.install(), self.pages()), ([], ["first"] * 2))
        self.source.write_text("second")
        os.utime(self.source, (0, 0))
        self.assertEqual((self.install(), self.pages()), ([], ["second"] * 2))

    def test_pages_that_are_built_need_no_npm(self):
        self.assertEqual(self.make("web")[0], 0)
        self.npm(None)
        self.assertEqual(self.make("web"), (0, ""))
        self.assertEqual((self.install(), self.pages()), ([], ["first"] * 2))

    def test_stale_pages_are_left_out_when_npm_is_missing(self):
        self.install_with_stale_pages(None)

    def test_stale_pages_are_left_out_when_their_build_fails(self):
        self.install_with_stale_pages("false")

    def install_with_stale_pages(self, build):
        self.assertEqual(self.make("web")[0], 0)
        self.source.write_text("second")
        self.npm(build)
        self.assertEqual((self.install(), self.pages()), (["the demo page and the console"], []))
        self.assertEqual(self.pages(self.root / "build/web"), [])

    def test_only_the_mirror_needs_the_headers_of_postgresql(self):
        mirror = self.prefix / "bin/wkim-mirror"
        self.hide("libpq-fe.h")
        self.assertEqual((self.install(), self.pages(), mirror.exists()), (["wkim-mirror"], ["first"] * 2, False))
        (self.folder / "libpq-fe.h").unlink()
        self.assertEqual((self.install(), mirror.exists()), ([], True))


if __name__ == "__main__":
    unittest.main(verbosity=2)
