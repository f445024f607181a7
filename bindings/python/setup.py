"""Builds libwkim and wkim-server with make and puts them into the package.

The package calls the library through ctypes, so one wheel serves every Python on this platform.
The sdist carries the C sources in native/.  Where they cannot be compiled, or with WKIM_NATIVE=0, the package
is pure Python, which is enough for wkim.client.
"""
import os
import re
import shutil
import subprocess
import sys

from setuptools import Distribution, setup
from setuptools.command.bdist_wheel import bdist_wheel
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

HERE = os.path.dirname(os.path.abspath(__file__))
NATIVE = os.path.join(HERE, "native")
ROOT = NATIVE if os.path.isdir(NATIVE) else os.path.dirname(os.path.dirname(HERE))
if not os.path.exists(os.path.join(ROOT, "include", "wkim", "version.h")):
    raise SystemExit("wkim: the C sources are missing. Install from a whole checkout, the sdist or a wheel.")


def compiles() -> bool:
    wanted = os.environ.get("WKIM_NATIVE", "")
    if wanted not in ("", "0", "1"):
        raise SystemExit("wkim: WKIM_NATIVE is %r: it must be 0 or 1" % wanted)
    if wanted:
        return wanted == "1"
    compiler = os.environ.get("CC") or any(map(shutil.which, ("cc", "gcc", "clang")))
    return sys.platform == "linux" and bool(compiler and shutil.which("make"))


COMPILES = compiles()
WORK = os.path.join(ROOT, "build", "python-wheel" if COMPILES else "python-pure")


def version():
    with open(os.path.join(ROOT, "include", "wkim", "version.h"), encoding="utf-8") as f:
        return ".".join(re.findall(r"_(?:MAJOR|MINOR|PATCH) (\d+)", f.read()))


def build_packages():
    with open(os.path.join(ROOT, "Makefile"), encoding="utf-8") as f:
        return " ".join(re.search(r"^DEPS_BUILD := (.*)", f.read().replace("\\\n", ""), flags=re.M)[1].split())


class Source(sdist):
    def make_release_tree(self, base_dir, files):
        # egg_info lists its own files, which lie outside this folder.
        files = [name for name in files if not os.path.abspath(name).startswith(WORK + os.sep)]
        super().make_release_tree(base_dir, sorted({*files, "generate.py", "stage.sh", "wkim/py.typed"}))
        for folder in "include", "lib", "server", "bindings/typescript":
            shutil.copytree(os.path.join(ROOT, folder), os.path.join(base_dir, "native", folder), dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("node_modules", "__pycache__"))
        for name in "Makefile", "LICENSE":
            shutil.copy(os.path.join(ROOT, name), os.path.join(base_dir, "native"))


class Build(build_py):
    def run(self):
        super().run()
        make = ["make", "-C", ROOT, "-j%d" % (os.cpu_count() or 1), "WERROR=0", "build/libwkim.so", "server"]
        if not shutil.which("make") or subprocess.call(make):
            raise SystemExit("wkim: building libwkim failed. On Debian and Ubuntu it needs: apt-get install "
                             + build_packages() + "\nFor wkim.client alone, install with WKIM_NATIVE=0.")
        if subprocess.call(["sh", "server/web/build.sh", "build/web"], cwd=ROOT):
            self.warn("building the console and the demo page needs Node.js and npm; going on without them")
        subprocess.check_call(["sh", os.path.join(HERE, "stage.sh"), os.path.join(ROOT, "build"),
                               os.path.abspath(os.path.join(self.build_lib, "wkim"))])


class PureBuild(build_py):
    def run(self) -> None:
        super().run()
        package = os.path.join(self.build_lib, "wkim")
        subprocess.check_call([sys.executable, os.path.join(HERE, "generate.py"),
                               os.path.join(ROOT, "include", "wkim"), package])
        self.warn("building without libwkim: only wkim.client will work")


class Wheel(bdist_wheel):
    def get_tag(self):
        return "py3", "none", super().get_tag()[2]


class Binary(Distribution):
    def has_ext_modules(self):
        return COMPILES


os.makedirs(WORK, exist_ok=True)
setup(version=version(), distclass=Binary,
      cmdclass={"build_py": Build if COMPILES else PureBuild, "bdist_wheel": Wheel, "sdist": Source},
      options={"build": {"build_base": WORK}, "egg_info": {"egg_base": WORK}})
