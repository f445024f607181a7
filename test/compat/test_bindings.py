"""No public name of the previous release's bindings has gone, or changed so that its programs break. Types may gain fields."""
import re
import shutil
import subprocess
import sys

from releases import BUILD, PREVIOUS, ROOT, Case, go, run

# isort: split
import tools

HERE = ROOT / "test/compat"


def install_griffe():
    return tools.install([HERE / "requirements.txt"], [sys.executable, "-m", "venv", "."],
                         ["bin/pip", "install", "-q", "-r", "requirements.txt"])


class Python(Case):
    def sources(self, tree):
        package = shutil.copytree(tree / "bindings/python/wkim", self.folder / tree.name / "wkim")
        run(sys.executable, tree / "bindings/python/generate.py", tree / "include/wkim", package)
        return package.parent

    def test_griffe(self):
        breaks = run(install_griffe() / "bin/python", HERE / "python_api.py", self.sources(PREVIOUS.tree), self.sources(ROOT))
        self.assertFalse(breaks, "\n" + breaks)


class Go(Case):
    def test_apidiff(self):
        def exported(tree):
            return go(tree / "bindings/go", "list", "-export", "-f", "{{.Export}}").splitlines()[-1]
        breaks = run(BUILD / "compat/goapi", exported(PREVIOUS.tree), exported(ROOT))
        self.assertFalse(breaks, "\n" + breaks)


class Cpp(Case):
    SCOPES = ("NamespaceDecl", "CXXRecordDecl")
    MEMBERS = ("FieldDecl", "CXXMethodDecl", "FunctionDecl", "TypeAliasDecl", "VarDecl")
    TEMPLATES = ("ClassTemplateDecl", "FunctionTemplateDecl")

    def names(self, tree):
        """The public names in order, and with each field its type. test_programs.py compiles calls of the functions."""
        (self.folder / "wkim").unlink(missing_ok=True)
        (self.folder / "wkim").symlink_to(tree / "bindings/cpp")
        done = subprocess.run(["clang++-22", "-std=c++20", "-fsyntax-only", "-w", "-I", self.folder, "-I", ROOT / "include",
                               "-Xclang", "-ast-dump", "-Xclang", "-ast-dump-filter=wkim", "-xc++", "-"],
                              input="#include <wkim/wkim.hpp>\n", text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        found, path = [], []
        for indent, kind, rest in re.findall(r"^([|` -]*)(\w+) (.*)", done.stdout, re.M):
            del path[len(indent) // 2:]
            if kind == "AccessSpecDecl" and path[-1] != "?":
                path[-1] = path[-1].rstrip("?") + ("" if rest.endswith("public") else "?")
            scope = "::".join(filter(None, path))  # a "?" marks what programs cannot name
            is_public = path[:1] == ["wkim"] and not re.search(r"\?|detail", scope) and " implicit " not in rest
            if kind in self.MEMBERS and is_public and (member := re.search(r"(\S+) '([^']+)'", rest)):
                found.append(f"{scope}::{member[1]}" + f": {member[2]}" * (kind == "FieldDecl"))
            name = re.search(r"(class )?(\w+)( definition| nested)?$", rest) if kind in self.SCOPES else None
            path.append("" if kind in self.TEMPLATES else name[2] + "?" * bool(name[1]) if name else "?")
        return list(dict.fromkeys(found))

    def test_names(self):
        old, new = self.names(PREVIOUS.tree), self.names(ROOT)
        self.assertGreater(len(old), 500)
        self.assertEqual([name for name in old if name not in new], [])

        def fields(names):
            """By struct. Designated initializers depend on their order."""
            return sorted((name for name in names if ": " in name and name in old), key=lambda name: name.split(": ")[0].split("::")[:-1])
        self.assertEqual(fields(old), fields(new))


if __name__ == "__main__":  # make compat-builds runs this, because the tests have no network
    install_griffe()
