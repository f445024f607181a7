"""wkim-setup reads wk.yaml as the server does. It needs root, because it runs the server's commands as root."""
import pathlib
import sys
import tempfile
import types
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "test/api"), str(ROOT / "server/tools")]
sys.dont_write_bytecode = True
import server as srv
from wkim_setup import config, node
from wkim_setup.state import State
from wkim_setup.system import Failure

BUCKET = "publicUrl: 'https://s3.example.com', region: r, bucket: chat, accessKey: key, secretKey: secret"
TOKEN = "0123456789abcdef" * 4


class Reading(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory(prefix="wkim-setup-")
        self.addCleanup(temporary.cleanup)
        folder = pathlib.Path(temporary.name)
        # None of the files exists, as on a new machine.
        self.layout = types.SimpleNamespace(server=srv.PROGRAM, config=folder / "wk.yaml", app_key=folder / "app.key",
                                            authority=folder / "authority.pem", certificate=folder / "node.pem")

    def read(self, text, encoding="utf-8"):
        return config.Config(self.layout, text.encode(encoding))

    def test_every_form_of_yaml_names_the_same_data(self):
        for text in ('"dataDir": /mnt/disk\n', "dataDir : /mnt/disk\n", "dataDir: >-\n  /mnt/disk\n", "{dataDir: /mnt/disk}\n",
                     "backup.dir: &disk /mnt/disk\ndataDir: *disk\n", "\ufeffdataDir: /mnt/disk # mine\r\n"):
            with self.subTest(text):
                self.assertEqual(str(self.read(text).data_dir), "/mnt/disk")

    def test_a_bucket_on_one_line_replaces_the_folder(self):
        self.assertEqual(str(self.read("rootDir: /srv\nfiles.dir: files\n").files_dir), "/srv/files")
        self.assertIsNone(self.read(f"rootDir: /srv\nfiles.dir: files\nfiles.s3: {{{BUCKET}}}\n").files_dir)

    def test_a_default_is_no_value_of_the_file(self):
        settings = self.read("mode: release\n")
        self.assertEqual((settings.get("cluster.addr"), str(settings.data_dir)), ("", "/var/lib/wkim/wukongim/data"))

    def test_a_change_is_read_back(self):
        settings = self.read("rootDir: /old\ncluster:\n  nodeId: 2\n")
        self.assertEqual(settings.get("cluster.nodeId"), "2")
        settings.set("rootDir", "/new")
        settings.set("cluster.nodeId", None)
        self.assertEqual((str(settings.data_dir), settings.get("cluster.nodeId")), ("/new/data", ""))

    def test_a_key_that_cannot_be_removed_is_named(self):
        settings = self.read("cluster: {nodeId: 2}\n")
        settings.set("cluster.nodeId", None)
        with self.assertRaisesRegex(Failure, "cannot set cluster.nodeId"):
            config.check(settings, {"cluster.nodeId": None}, strict=False)

    def test_a_new_file_has_the_wanted_values_before_its_keys_exist(self):
        single = State(name="chat.example.com", origins=["https://app.example.com", "http://localhost:3000"])
        cluster = State(name=single.name, origins=single.origins, nodes={"10.0.0.1": 1, "10.0.0.2": 2, "10.0.0.3": 3}, address="10.0.0.2",
                        is_cluster=True, join_token=TOKEN, shared_folder="/mnt/share/files")
        settings = config.from_init(self.layout, config.wanted_keys(self.layout, single))
        for state in single, cluster:
            wanted = config.wanted_keys(self.layout, state)
            for key, value in wanted.items() if state is cluster else ():
                settings.set(key, value)
            self.assertEqual(node.keys_to_change(types.SimpleNamespace(state=state), settings, wanted, is_copy=True), {})
        self.assertRegex(settings.get("managerToken"), r"^\w{32,}$")

    def test_a_secret_is_read_from_its_line_or_refused(self):
        for text in f"managerToken: {TOKEN} # mine\n", f"managerToken: '{TOKEN}'\n", f'managerToken:\n  "{TOKEN}"\n':
            self.assertEqual(self.read(text).get("managerToken"), TOKEN)
        for text in f"managerToken: >-\n  {TOKEN}\n", f"{{managerToken: {TOKEN}}}\n", f"jwt.secret: &a {TOKEN}\nmanagerToken: *a\n":
            with self.subTest(text), self.assertRaisesRegex(Failure, "cannot read managerToken in .*wk.yaml"):
                self.read(text).get("managerToken")

    def test_an_unreadable_file_is_refused_with_the_cause(self):
        with self.assertRaisesRegex(Failure, r"(?s)would refuse .*wk.yaml.*did not find expected"):
            self.read("rootDir: /srv\ndataDir: [x\n").get("rootDir")
        for encoding in "utf-16", "latin-1":
            with self.subTest(encoding), self.assertRaisesRegex(Failure, "wk.yaml is not UTF-8"):
                self.read("rootDir: /café\n", encoding)


if __name__ == "__main__":
    unittest.main()
