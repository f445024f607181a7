"""A test of the previous release is left out only if today's tree has the same code for it."""
import pathlib
import tempfile
import unittest

from repeated import Changes

RELEASE = {
    "test/vectors/wire.json": "[1]",
    "test/api/rig.py": '''
ROOT = "here"
VECTORS = ROOT + "/test/vectors"
LIMIT = 5
def start(): return LIMIT
def other(): return 0
class Running:
    def serve(self): return 1
''',
    "test/api/test_chat.py": '''
import unittest
import rig
class Shared:
    def test_shared(self): assert 1
class Chat(Shared, rig.Running, unittest.TestCase):
    def test_starts(self): rig.start()
    def test_recorded(self): open(rig.VECTORS)
class Plain(unittest.TestCase):
    def test_plain(self): assert 2
''',
    "bindings/go/a_test.go": '''package wkim_test

func helper() int { return 3 }

func TestHelped(t *testing.T) { helper() }

func TestAlone(t *testing.T) { alone(4) }
''',
    "bindings/cpp/test/rules.cpp": "rules 1",
    "bindings/cpp/examples/bot.cpp": "bot 1",
    "bindings/cpp/test/run.py": '''class Cpp:
    def test_rules(self): run("rules")
    def test_bot(self): run("bot.cpp")
main()
''',
}
CHAT = ["Chat.test_recorded", "Chat.test_shared", "Chat.test_starts"]


class Repeated(unittest.TestCase):
    def tree(self, files: dict[str, str]) -> pathlib.Path:
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        return root

    def after(self, old: str, new: str, suite: str = "api/test_chat") -> list[str] | None:
        """The tests that run after this replacement in today's tree."""
        self.assertEqual("".join(RELEASE.values()).count(old), 1)
        today = {name: text.replace(old, new) for name, text in RELEASE.items()}
        return Changes(self.tree(RELEASE), self.tree(today)).tests(suite)

    def test_comments_additions_and_unused_helpers_change_nothing(self) -> None:
        self.assertEqual(self.after("assert 2", "assert 2  # two\n    def test_new(self): pass\n    def unused(self): pass"), [])
        self.assertEqual(self.after("return 0", "return 9"), [])

    def test_a_changed_or_removed_test_runs(self) -> None:
        self.assertEqual(self.after("assert 2", "assert 9"), ["Plain.test_plain"])
        self.assertEqual(self.after("def test_plain(self): assert 2", "def test_new(self): pass"), ["Plain.test_plain"])
        self.assertEqual(self.after("assert 1", "assert 9"), ["Chat.test_shared"])

    def test_a_change_of_what_it_uses_makes_it_run(self) -> None:
        self.assertEqual(self.after("LIMIT = 5", "LIMIT = 9"), ["Chat.test_starts"])
        self.assertEqual(self.after("return 1", "return 9"), CHAT)
        self.assertEqual(self.after("assert 2", "assert 2\n    def setUp(self): pass"), ["Plain.test_plain"])
        self.assertEqual(self.after("class Plain", "@rig.timed\nclass Plain"), ["Plain.test_plain"])
        self.assertEqual(self.after("[1]", "[9]"), ["Chat.test_recorded"])
        self.assertIsNone(self.after("import rig", "import rig\nrig.LIMIT = 9"))

    def test_a_test_that_reads_its_tree_always_runs(self) -> None:
        files = {name: text.replace("assert 2", "open(rig.ROOT)") for name, text in RELEASE.items()}
        self.assertEqual(Changes(self.tree(files), self.tree(files)).tests("api/test_chat"), ["Plain.test_plain"])

    def test_a_removed_file_runs(self) -> None:
        today = {name: text for name, text in RELEASE.items() if name != "test/api/test_chat.py"}
        self.assertEqual(Changes(self.tree(RELEASE), self.tree(today)).tests("api/test_chat"), [*CHAT, "Plain.test_plain"])

    def test_go_and_cpp(self) -> None:
        self.assertEqual(self.after("return 3", "return 9", "go"), ["TestHelped"])
        self.assertEqual(self.after("alone(4)", "alone(9)", "go"), ["TestAlone"])
        self.assertIsNone(self.after("func helper", "func init() {}\n\nfunc helper", "go"))
        self.assertEqual(self.after("rules 1", "rules 9", "cpp"), ["Cpp.test_rules"])
        self.assertIsNone(self.after("bot 1", "bot 9", "cpp"))
