"""wkim-setup reads wk.yaml as the server does, and passes its changes on. It needs root, because it runs the server's commands as root."""
import json
import pathlib
import sys
import tempfile
import types
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "test/api"), str(ROOT / "server/tools")]
sys.dont_write_bytecode = True
import server as srv
from wkim_setup import backups, changes, config, node, system
from wkim_setup.bundle import Bundle, File
from wkim_setup.plan import Plan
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

    def test_an_edit_changes_only_its_value_in_every_form(self):
        for before, changed, removed in (
            ("# é\nclientApi:\n  origins:\n  - https://a.example\n  - null\n  # mine\n  page: true\n",
             "# é\nclientApi:\n  origins: NEW\n  # mine\n  page: true\n", "# é\nclientApi:\n  # mine\n  page: true\n"),
            ('{rootDir: /é😀, "clientApi": {origins: [https://a.example], page: true}}',
             '{rootDir: /é😀, "clientApi": {origins: NEW, page: true}}', '{rootDir: /é😀, "clientApi": {origins: null, page: true}}'),
            ("clientapi.Origins : >-\n  https://a.example\n\nmode: test\n", "clientapi.Origins: NEW\n\nmode: test\n", "\nmode: test\n"),
            ("mode: test\r\nclientApi.origins: [] # mine\r\n", "mode: test\r\nclientApi.origins: NEW # mine\r\n", "mode: test\r\n"),
            ("mode: test", "mode: test\nclientApi.origins: NEW\n", "mode: test"),
        ):
            for value, after in (["https://b.example"], changed.replace("NEW", '["https://b.example"]')), (None, removed):
                with self.subTest(before, value=value):
                    settings = self.read(before)
                    settings.set("clientApi.origins", value)
                    self.assertEqual(settings.text, after)

    def test_an_edit_that_would_do_something_else_is_refused(self):
        for text in "dataDir: &disk /a\nbackup.dir: *disk\n", "backup.dir: &disk /a\ndataDir: *disk\n", "dataDir: /a\ndataDir: /b\n":
            settings = self.read(text)
            with self.subTest(text), self.assertRaisesRegex(Failure, "cannot set dataDir in .*wk.yaml"):
                settings.set("dataDir", None)
            self.assertEqual(settings.text, text)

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

    def test_a_secret_is_read_in_every_form(self):
        for text in (f"managerToken: {TOKEN} # mine\n", f"managerToken: '{TOKEN}'\n", f'managerToken:\n  "{TOKEN}"\n',
                     f"managerToken: >-\n  {TOKEN}\n", f"{{managerToken: {TOKEN}}}\n", f"jwt.secret: &a {TOKEN}\nmanagerToken: *a\n"):
            with self.subTest(text):
                self.assertEqual(self.read(text).get("managerToken"), TOKEN)

    def test_an_unreadable_file_is_refused_with_the_cause(self):
        with self.assertRaisesRegex(Failure, r"(?s)would refuse .*wk.yaml.*did not find expected"):
            self.read("rootDir: /srv\ndataDir: [x\n").get("rootDir")
        for encoding in "utf-16", "latin-1":
            with self.subTest(encoding), self.assertRaisesRegex(Failure, "wk.yaml is not UTF-8"):
                self.read("rootDir: /café\n", encoding)


class Machines(unittest.TestCase):
    """Three machines pass their settings on, without files or services. The third has another kind of installation."""

    def setUp(self):
        self.plans, self.configs = {}, {}
        nodes = {f"10.0.0.{number}": number for number in (1, 2, 3)}
        for number, folder in (1, "/missing/a"), (2, "/missing/a"), (3, "/missing/b"):
            folder = pathlib.Path(folder)
            layout = types.SimpleNamespace(server=srv.PROGRAM, config_dir=folder, config=folder / "wk.yaml", app_key=folder / "app.key",
                                           old_key=folder / "app.key.old", authority=folder / "ca.pem", certificate=folder / "node.pem")
            state = State(name="chat.example.com", origins=["https://app.example.com"], nodes=nodes, address=f"10.0.0.{number}",
                          is_cluster=True, join_token=TOKEN, shared_folder="/mnt/share/files")
            text = "".join(f"{key}: {json.dumps(value)}\n" for key, value in config.wanted_keys(layout, state).items())
            self.plans[number], self.configs[number] = Plan(layout, state), config.Config(layout, text.encode())
            self.apply(number)

    def apply(self, number):
        plan, settings = self.plans[number], self.configs[number]
        wanted = config.wanted_keys(plan.layout, plan.state)
        if plan.follows:
            changes.merge(plan, settings, wanted)
        for key, value in node.keys_to_change(plan, settings, wanted, is_copy=False).items():
            settings.set(key, value)
        plan.state.keys = wanted
        changes.record(plan, settings)
        plan.follows = False

    def edit(self, number, values):
        for key, value in values.items():
            self.configs[number].set(key, value)
        self.apply(number)

    def bring(self, source, number):
        before, layout = self.plans[number].state, self.plans[number].layout
        sent = self.plans[source].state.for_another_machine().encode()
        plan = Plan(layout, State.decode(sent, "the file"))
        plan.brought = Bundle(State.decode(sent, "the file"), {layout.config: File(self.configs[source].encode())})
        plan.state.address = before.address
        return plan

    def join(self, source, *numbers, replace=False):
        for number in numbers:
            plan = self.bring(source, number)
            changes.follow(plan, self.plans[number].state, replace)
            self.plans[number] = plan
            self.apply(number)

    def each(self, key):
        return [settings.get(key) for settings in self.configs.values()]

    def test_a_setting_travels_from_any_machine_and_so_does_its_removal(self):
        for key, first, second in ("webhook.httpAddr", "http://10.0.0.1:80/a", "http://b"), ("limits.sendPerSecond", "5", "7"):
            for source, value in (1, first), (2, second), (3, first), (1, second), (2, None):
                self.edit(source, {key: value})
                self.join(source, *{1, 2, 3} - {source})
                self.assertEqual(self.each(key), [value or ""] * 3)

    def test_each_machine_keeps_its_addresses_disks_and_place(self):
        self.edit(1, {"httpAddr": "10.0.0.1:5001", "external.tcpAddr": "10.0.0.1:5100", "external.ip": "192.0.2.1", "dataDir": "/mnt/disk",
                      "cluster.zone": "a", "outbound.caFile": "/missing/a/ca.crt"})
        self.join(1, 2, 3)
        for key, form in ("httpAddr", "10.0.0.{}:5001"), ("external.tcpAddr", "10.0.0.{}:5100"), ("cluster.nodeId", "{}"):
            self.assertEqual(self.each(key), [form.format(number) for number in (1, 2, 3)])
        for key in "external.ip", "dataDir", "cluster.zone":
            self.assertEqual(self.each(key)[1:], ["", ""])
        self.assertEqual(self.each("outbound.caFile")[1:], ["/missing/a/ca.crt", "/missing/b/ca.crt"])

    def test_an_edit_of_one_machine_stays_unless_the_nodes_must_agree(self):
        self.edit(1, {"storage.cacheSize": "1GiB"})
        self.join(1, 2, 3)
        self.edit(2, {"storage.cacheSize": "2GiB"})
        self.configs[2].set("message.editWindow", "1h")
        self.configs[2].set("clientApi.origins", ["https://wrong.example.com"])
        self.edit(1, {"storage.cacheSize": "3GiB"})
        self.join(1, 2, 3)
        self.assertEqual(self.each("storage.cacheSize"), ["3GiB", "2GiB", "3GiB"])
        self.assertIn("keeps its own storage.cacheSize.", self.plans[2].notes[0])
        self.assertEqual((self.each("message.editWindow"), self.each("clientApi.origins")), ([""] * 3, ["https://app.example.com"] * 3))

    def test_a_key_of_the_operator_outlasts_a_rotation(self):
        self.edit(1, {"clientJwt.keys": ["app:HS256:/missing/a/app.key", "mine:ES256:/missing/a/mine.pem"]})
        for has_old_key, old in (True, " app:HS256:/missing/b/app.key.old"), (False, ""):
            self.plans[1].state.has_old_key = has_old_key
            self.apply(1)
            self.join(1, 3)
            self.assertEqual(self.each("clientJwt.keys")[2], f"app:HS256:/missing/b/app.key{old} mine:ES256:/missing/b/mine.pem")
            self.assertEqual(self.plans[3].state.history, self.plans[1].state.history)

    def test_a_machine_that_missed_a_change_cannot_undo_it(self):
        self.edit(1, {"message.editWindow": "1h"})
        self.edit(2, {"message.revokeWindow": "1h"})
        for source in 2, 3:
            with self.assertRaisesRegex(Failure, "has a change that the file lacks"):
                self.join(source, 1)
        self.join(2, 1, 3, replace=True)
        self.assertEqual((self.each("message.editWindow"), self.each("message.revokeWindow")), ([""] * 3, ["1h"] * 3))

    def test_a_new_machine_listens_only_on_what_it_has(self):
        self.edit(1, {"httpAddr": "192.0.2.1:5002", "tlsAddr": "tls://0.0.0.0:5443", "external.ip": "192.0.2.1"})
        for address, rehearsal, expected in (("10.0.0.3", False, ["10.0.0.3:5002", "tls://0.0.0.0:5443", ""]),
                                             ("", False, ["127.0.0.1:5002", "tls://0.0.0.0:5443", "192.0.2.1"]),
                                             ("", True, ["127.0.0.1:5002", "tls://127.0.0.1:5443", "192.0.2.1"])):
            plan = self.bring(1, 3)
            plan.state.address, plan.state.rehearsal = address, rehearsal
            copy = changes.brought_config(plan)
            changes.adapt_copy(plan, copy)
            self.assertEqual([copy.get(key) for key in ("httpAddr", "tlsAddr", "external.ip")], expected)
            self.assertIn(f"httpAddr was 192.0.2.1:5002 on the other machine, and is {expected[0]} on this one.", plan.notes)


class Keeping(unittest.TestCase):
    def setUp(self):
        self.volume = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-setup-")))

    def save(self, machine, line="", drop_in=""):
        """Returns how many backups stay after that machine has saved its settings."""
        root = self.volume / machine
        paths = {"ENVIRONMENT": root / "wkim.env", "OFFERED_KEEP": root / "keep", "AGREED_KEEP": root / "keep.env",
                 "DROP_IN_PATH": root / "unit.d/wkim-setup.conf"}
        system.write(paths["ENVIRONMENT"], f"{line}\n".encode(), 0o600)
        system.write(root / "unit.d/override.conf", f"[Service]\nEnvironment=A=b {drop_in}\n".encode(), 0o600)
        with mock.patch.multiple(backups, **paths), mock.patch.object(system, "unit_property", return_value=drop_in or "A=b BACKUP_KEEP=7"):
            backups.agree_on_keep(self.volume)
        return int(paths["AGREED_KEEP"].read_text().removeprefix("BACKUP_KEEP="))

    def test_only_a_written_number_lowers_how_many_stay(self):
        self.assertEqual([self.save("a"), self.save("a", "BACKUP_KEEP=30"), self.save("b")], [7, 30, 30])
        self.assertEqual([self.save("a", "#BACKUP_KEEP=30"), self.save("a"), self.save("b")], [30] * 3)
        self.assertEqual([self.save("a", "BACKUP_KEEP=7"), self.save("b")], [7, 7])
        self.assertEqual([self.save("b", drop_in="BACKUP_KEEP=20"), self.save("b"), self.save("b", drop_in="BACKUP_KEEP=7")], [20, 20, 7])

    def test_a_new_machine_or_a_removed_line_can_raise_it(self):
        self.assertEqual([self.save("a", "BACKUP_KEEP='3'"), self.save("b", "BACKUP_KEEP=2"), self.save("a")], [3, 3, 7])
        self.assertEqual([self.save("c", "BACKUP_KEEP=9"), self.save("b", "BACKUP_KEEP=4"), self.save("a")], [9, 4, 4])


if __name__ == "__main__":
    unittest.main()
