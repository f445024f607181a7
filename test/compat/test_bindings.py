"""The bindings keep the interface of each release, and released types keep their fields.

GROWN lists the types to which 0.2.0 added fields.  They cannot match both releases, and keep those of 0.2.0.
"""
import json
import os
import re
import shutil
import subprocess
import sys

from releases import BUILD, LONG, NUMBERED, PREVIOUS, ROOT, V0_1, V0_2, V0_7, Case, go, run

# isort: split
import tools

HERE = ROOT / "test/compat"
# Go and C++ take long to compile, and the previous release was itself compared with those before it.
COMPILED = NUMBERED if LONG else [PREVIOUS]


def install_griffe():
    return tools.install([HERE / "requirements.txt"], [sys.executable, "-m", "venv", "."],
                         ["bin/pip", "install", "-q", "-r", "requirements.txt"])


class Python(Case):
    GROWN = ("wkim.ChannelName", "wkim.Message")

    def sources(self, tree):
        package = shutil.copytree(tree / "bindings/python/wkim", self.folder / tree.name / "wkim")
        run(sys.executable, tree / "bindings/python/generate.py", tree / "include/wkim", package)
        return package.parent

    def classes(self, tree):
        return json.loads(run(sys.executable, HERE / "python_classes.py",
                              env=dict(os.environ, PYTHONPATH=str(self.sources(tree)))))

    def test_griffe(self):
        venv, new = install_griffe(), self.sources(ROOT)
        breaks = [run(venv / "bin/python", HERE / "python_api.py", self.sources(r.tree), new) for r in NUMBERED]
        # These passed **options to Client, which is compared here.  test_client.py checks that they have its signatures.
        spelled_out = r"(?m)^wkim\.client\.SyncClient\.(__init__|send): Parameter was removed: \[variadic keyword\] .*\n"
        breaks = [re.sub(spelled_out, "", text) for text in breaks]
        self.assertFalse(any(breaks), "\n".join(breaks))

    def test_classes(self):
        """Dataclasses and named tuples keep their fields.  Others get no property, which no subclass could assign."""
        new = self.classes(ROOT)
        for release in NUMBERED:
            old = self.classes(release.tree)
            self.assertGreater(len(old), 25)
            if release is V0_2:  # these broke programs of 0.1.0, and are plain attributes now
                old["wkim.Conversation"].remove("recents: tuple[Message, ...]")
                old.update({name: [] for name in old if name.endswith((".Node", ".Service"))})
            for name, members in old.items():
                kept = new[name][:len(members)] if release is V0_1 and name in self.GROWN else new[name]
                self.assertEqual(kept, members, f"{name} of {release.version} now has {kept}")

    def test_overrides(self):
        """The package passes an overridable method no argument that its released signatures lack."""
        released = [release.tree / "bindings/python/wkim" for release in NUMBERED]

        def breaks(tree):
            return run(sys.executable, HERE / "python_overrides.py", tree / "bindings/python/wkim", *released)
        self.assertIn("an override of Client.send may not take topic", breaks(V0_7.tree))
        self.assertEqual(breaks(ROOT), "")

    def test_programs(self):
        for release in NUMBERED:
            run(sys.executable, HERE / "python_programs.py", f"Level{release.level}",
                env=self.python_environment(release.tree))
        run(sys.executable, HERE / "python_programs.py", env=self.python_environment())


class Go(Case):
    GROWN = ("Error", "Message", "Options", "Outgoing")

    def test_apidiff_and_fields(self):
        def exported(tree):
            return go(tree / "bindings/go", "list", "-export", "-f", "{{.Export}}").splitlines()[-1]
        tool, fields = BUILD / "compat/goapi", self.folder / "fields.go"
        (self.folder / "go.mod").write_text(
            f'module fields\ngo 1.19\nrequire wkim v0.0.0\nreplace wkim => "{ROOT}/bindings/go"\n')
        for release in COMPILED:
            with self.subTest(release.version):
                breaks = run(tool, exported(release.tree), exported(ROOT), fields)
                for name in self.GROWN if release is V0_1 else ():
                    fields.write_text(fields.read_text().replace(f"= wkim.{name}(", "= ("))
                    breaks = re.sub(rf"(?m)^{name}\.\w+: new field\n", "", breaks)
                self.assertGreater(fields.read_text().count("= wkim."), 8)
                go(self.folder, "build")
                self.assertFalse(breaks)


class Cpp(Case):
    GROWN = ("wkim::Error", "wkim::Message", "wkim::Options")
    SCOPES = ("NamespaceDecl", "CXXRecordDecl")

    def aggregates(self, tree, source=""):
        """Compiles the source.  Returns (name, type) of the fields of each public aggregate; a base has no name."""
        (self.folder / "wkim").unlink(missing_ok=True)
        (self.folder / "wkim").symlink_to(tree / "bindings/cpp")
        done = subprocess.run(["clang++", "-std=c++20", "-fsyntax-only", "-w", "-I", self.folder, "-I", ROOT / "include",
                               "-Xclang", "-ast-dump", "-Xclang", "-ast-dump-filter=wkim", "-xc++", "-"],
                              input="#include <wkim/wkim.hpp>\n" + source, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        found, path = {}, []
        for indent, kind, rest in re.findall(r"^([|` -]*)(\w+) (.*)", done.stdout, re.M):
            del path[len(indent) // 2:]
            name = re.search(r"(class )?(\w+)( definition| nested)?$", rest) if kind in self.SCOPES else None
            if kind == "AccessSpecDecl" and path[-1] != "?":
                path[-1] = path[-1].rstrip("?") + ("" if rest.endswith("public") else "?")
            scope = "::".join(path)     # a "?" marks what programs cannot name
            if kind == "DefinitionData" and " aggregate " in f" {rest}" and not re.search(r"\?|detail|^wkim_", scope):
                found[scope] = []
            elif kind in ("FieldDecl", "public") and scope in found:
                field, of_type = re.search(r"(\w*) ?'([^']+)'", rest).groups()
                # Programs cannot name a base in detail, so it is where a struct keeps what its new accessors return.
                found[scope].append((field, "detail" if kind == "public" and of_type.startswith("detail::") else of_type))
            path.append("template" if kind == "ClassTemplateDecl" else name[2] + "?" * bool(name[1]) if name else "?")
        return found

    def test_fields(self):
        released = {release: self.aggregates(release.tree) for release in COMPILED}
        bindings = [f"void bind({name} &_) {{ auto &[{', '.join(dict(fields))}] = _; }}\n"
                    for name, fields in released[PREVIOUS].items()
                    if fields and all(dict(fields)) and "template" not in name]
        self.assertGreater(len(bindings), 30)
        new = self.aggregates(ROOT, "".join(bindings))
        for release, structs in released.items():
            self.assertGreater(len(structs), 10)
            for name, fields in structs.items():
                kept = new[name][:len(fields)] if release is V0_1 and name in self.GROWN else new[name]
                self.assertEqual(kept, fields, f"{name} of {release.version}")


if __name__ == "__main__":  # make compat-builds runs this, because the tests have no network
    install_griffe()
