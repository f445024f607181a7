"""Moving in from WuKongIM 3: its variables, its folder, and wkim-from-v3."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import server as srv
import test_version3

TOOL = sys.executable, str(srv.ROOT / "server/tools/from_v3.py")
ADMIN = {"username": "root", "password": "a long, long one", "permissions": [{"resource": "*", "actions": ["*"]}]}
SETTINGS = {
    "node.id": 2,
    "node.data_dir": "old",
    "cluster.listen_addr": "127.0.0.1:7012",
    "cluster.nodes": [{"id": n, "addr": f"127.0.0.1:701{n}"} for n in (1, 2, 3)],
    "cluster.join_token": "0123456789abcdef0123",
    "api.listen_addr": "127.0.0.1:5012",
    "gateway.token_auth_on": True,
    "gateway.listeners": [{"network": "tcp", "address": "127.0.0.1:5112"}],
    "manager.users": [ADMIN],
    "message.person_whitelist_enabled": True,
    "webhook.focus_events": ["msg.notify", "msg.offline"],
    "log.max_age": 7,
}
VARIABLES = {"WK_" + key.upper().replace(".", "_"): json.dumps(value).strip('"') for key, value in SETTINGS.items()}
MEANING = {
    "cluster.nodeId": "2",
    "cluster.addr": "tcp://127.0.0.1:7012",
    "cluster.serverAddr": "127.0.0.1:7012",
    "httpAddr": "127.0.0.1:5012",
    "tokenAuthOn": "true",
    "addr": "tcp://127.0.0.1:5112",
    "wsAddr": "ws://127.0.0.1:5200",
    "auth.users": "root",
    "whitelistOffOfPerson": "false",
    "webhook.focusEvents": "msg.notify.*msg.offline",
    "log.maxAge": "7d",
    "customerService.visitorsOn": "false",
}


class Folder(test_version3.Node):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory(prefix="wkim-api-")
        self.addCleanup(folder.cleanup)
        self.dir = Path(folder.name)

    def command(self, code: int, *words: str, **variables: str) -> str:
        prefix = "env", f"HOME={self.dir}", *(f"{name}={value}" for name, value in variables.items())
        done = subprocess.run([*prefix, *words], cwd=self.dir, capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr


class Settings(Folder):
    def check(self, code: int, *words: str, **variables: str) -> str:
        return self.command(code, srv.PROGRAM, "check-config", "-v", *words, **variables)

    def assert_values(self, shown: str, values: dict[str, str]) -> None:
        for key, value in values.items():
            self.assertRegex(shown, rf"(?m)^\s*{key}\W+{value}")

    def test_variables_are_obeyed_or_warned_of(self) -> None:
        ignored = self.check(0, **VARIABLES)
        for name in VARIABLES:
            self.assertRegex(ignored, f"warning: .*{name} .*wukongim3")
        obeyed = self.check(0, **VARIABLES, WK_CLUSTER_ID="x", WK_COMPAT="wukongim3")
        self.assert_values(obeyed, {**MEANING, "rootDir": "old", "cluster.initNodes": "1@127.0.0.1:7011.*3@"})
        self.assertRegex(obeyed, "warning: .*WK_CLUSTER_ID has no effect")
        both = self.check(0, WK_COMPAT="wukongim3", WK_CLUSTER_NODEID="5", WK_NODE_ID="6")
        self.assert_values(both, {"cluster.nodeId": "5", "tokenAuthOn": "true"})
        self.assertRegex(both, "warning: .*WK_NODE_ID")

    def test_advice_on_compat_passes_a_strict_check(self) -> None:
        self.command(0, srv.PROGRAM, "init")
        strict = "-c", "wk.yaml", "--strict-config"
        self.assertRegex(self.check(0, *strict, WK_NODE_ID="1", WK_LOG_LEVEL="info"), "warning: .*WK_NODE_ID")
        s3 = {"PUBLICURL": "https://chat.example.com", "BUCKET": "chat", "PATHSTYLE": "false", "ACCESSKEY": "a", "SECRETKEY": "b"}
        self.assertRegex(self.check(0, *strict, **{"WK_FILES_S3_" + k: v for k, v in s3.items()}), "warning: .*ambiguous")
        self.assertIn("did you mean", self.check(78, *strict, WK_CLUSTER_JOIN_TOKEN="x"))
        self.check(0, *strict, WK_GATEWAY_TOKEN_AUTH_ON="true")
        shown = self.check(0, "--strict-config", WK_HTTPADDR="127.0.0.1:5001", WK_MANAGER_ON="false", WK_GATEWAY_TOKEN_AUTH_ON="false")
        self.assert_values(shown, {"tokenAuthOn": "true"})

    def test_a_bad_variable_stops_the_start(self) -> None:
        for name in "WK_GATEWAY_LISTENERS", "WK_CLUSTER_NODES", "WK_MANAGER_USERS", "WK_GATEWAY_TOKEN_AUTH_ON":
            for value in "[", "[{}]":
                self.assertIn(name, self.check(78, WK_COMPAT="wukongim3", **{name: value}))

    def test_its_folder_and_file_are_refused(self) -> None:
        (self.dir / "old" / "slotmeta").mkdir(parents=True)
        (self.dir / "old" / "slotmeta" / "LOCK").touch()
        for words in ("--set", "rootDir=old"), ("--set", "dataDir=old"), ("-c", "wukongim.toml"):
            self.assertIn("wkim-from-v3", self.check(78, *words))

    def test_the_file_is_converted(self) -> None:
        lines = (f"{key} = {json.dumps(value, separators=(',', '='))}\n" for key, value in SETTINGS.items())
        (self.dir / "old.toml").write_text("".join(lines) + "[presence]\nroute_ttl = '90s'\n")
        convert = *TOOL, "config", "old.toml", "--out", "wk.yaml"
        self.assertIn("not needed: [presence] route_ttl", self.command(0, *convert))
        self.assert_values(self.check(0, "-c", "wk.yaml"), {**MEANING, "rootDir": "old/wkim", "cluster.seed": "127.0.0.1:7011",
                                                            "messageRetry.on": "false", "proto.namedSystemSender": "true"})
        self.assertIn("exists", self.command(2, *convert))

    def test_the_file_must_be_utf8(self) -> None:
        convert = *TOOL, "config", "old.toml", "--out", "wk.yaml"
        for encoding, code, said in ("utf-16", 2, "old.toml is not UTF-8"), ("utf-8-sig", 0, "Wrote wk.yaml"):
            (self.dir / "old.toml").write_text("node = {id = 1, data_dir = 'old'}\n", encoding=encoding)
            self.assertIn(said, self.command(code, *convert))

    def convert(self, code: int, text: str) -> tuple[str, str]:
        """What the tool said, and the resulting settings."""
        (self.dir / "old.toml").write_text("node.id = 1\n" + text)
        (self.dir / "wk.yaml").unlink(missing_ok=True)
        return self.command(code, *TOOL, "config", "old.toml", "--out", "wk.yaml"), self.check(0, "-c", "wk.yaml")

    def test_every_key_and_field_is_carried_or_named(self) -> None:
        said, shown = self.convert(1, """
            stray = 0
            log = {max_backups = 0, compress = false}
            webhook.before_send = {timeout = "2s", novel = ""}
            manager.users = [{username = "a", password = "b", locked = true, permissions = [{resource = "*", actions = ["*"]}]}]
            gateway.listeners = [
                {network = "tcp", address = "127.0.0.1:1883", protocol = "mqtt"},
                {network = "tcp", address = "127.0.0.1:5100", proxy_protocol_trusted_cidrs = ["127.0.0.9/32"]},
                {network = "websocket", address = "127.0.0.1:5200", path = "/im", tls = {cert = "x"}}]""")
        for name in "stray max_backups compress novel locked 1883 listeners.path tls.cert differ node.data_dir".split():
            self.assertIn(name, said)
        self.assert_values(shown, {"proxyProtocol.trusted": "127.0.0.9/32", "webhook.before_send.timeout": "2s",
                                   "addr": "tcp://127.0.0.1:5100"})

    def test_what_protects_or_deletes_is_carried(self) -> None:
        hooks = "webhook = {secret = 'first-0123', before_send.secret = 'second-0123'}\n"
        said, shown = self.convert(0, hooks + "channel = {message_retention_max_age = '90m', message_retention_physical_gc_enable = true}")
        self.assert_values(shown, {"compat": "wukongim3 easySdk$", "retention.maxAge": "(0h90m|1h30m)"})
        self.assertRegex((self.dir / "wk.yaml").read_text(), '(?s)secret: "first-0123".*before_send.*secret: "second-0123"')
        self.assertIn("httpOpen: true", said)
        self.convert(0, "channel.message_retention_max_age = '0s'")
        (self.dir / "old.toml").write_text("node.id = 1\nchannel.message_retention_max_age = '720h'")
        self.assertIn("only hid", self.command(1, *TOOL, "config", "old.toml", "--out", "hidden.yaml"))
        self.assertIn("retention.on", self.check(78, "-c", "hidden.yaml"))

    def test_a_setting_without_a_counterpart_is_reported_unless_it_changes_nothing(self) -> None:
        (self.dir / "none").mkdir()
        (self.dir / "old/plugins").mkdir(parents=True)
        (self.dir / "old/plugins/filter.wkp").touch()
        self.convert(0, "mqtt = {enable = false, workers = 3}\nmessage.system_uid = '____system'\nplugin.dir = 'none'")
        self.convert(0, "node.data_dir = 'old'\nplugin.enable = false")
        for line, name in (("mqtt.enable = true", "mqtt.enable"), ("message.system_uid = 'sys'", "message.system_uid"),
                           ("node.data_dir = 'old'", "plugin.dir"), ("plugin.dir = 'elsewhere'", "plugin.dir"), ("log.novel = 0", "log.novel")):
            self.assertIn("warning: " + name, self.convert(1, line)[0])

    def test_its_published_secrets_are_refused(self) -> None:
        for variables in {"WK_MANAGER_JWT_SECRET": "wukongim-dev-manager-secret"}, {"WK_MANAGER_USERS": json.dumps([{**ADMIN, "password": "a1234567"}])}:
            self.assertIn("published sample", self.check(78, WK_COMPAT="wukongim3", **variables))

    def test_a_door_that_was_open_stays_closed_and_is_named(self) -> None:
        closed = {"tokenAuthOn": "true", "httpOpen": "false"}
        for line, advice in (("gateway.token_auth_on = false", "tokenAuthOn: false"),
                             ("api.listen_addr = '0.0.0.0:5001'", "managerToken.*httpOpen: true"),
                             ("api.listen_addr = ':5001'", "managerToken.*httpOpen: true")):
            said, shown = self.convert(1, line)
            self.assertRegex(said, "warning: .*" + advice)
            self.assert_values(shown, closed)
        for host in "127.0.0.2", "[::1]", "localhost":
            self.assert_values(self.convert(0, f"api.listen_addr = '{host}:5001'")[1], closed)

    def test_clients_get_no_limits_that_version_3_lacks(self) -> None:
        self.assert_values(self.convert(0, "")[1], {"limits.sendPerSecond": "0", "clients.newChatsPerHour": "0", "demo.on": "false",
                                                    "clients.systemContent": "true", "proxyProtocol.trusted": "127.0.0.1"})

    def test_a_gateway_that_was_off_stays_off_the_network(self) -> None:
        said, shown = self.convert(0, "gateway.listeners = []")
        self.assertIn("no tcp listener", said)
        self.assert_values(shown, {"addr": "tcp://127.0.0.1:", "wsAddr": "ws://127.0.0.1:"})

    def test_trusted_proxies_are_read_from_the_variable(self) -> None:
        listeners = [{"network": "tcp", "address": "127.0.0.1:5100", "proxy_protocol_trusted_cidrs": ["127.0.0.9", "::1"]}]
        shown = self.check(0, WK_COMPAT="wukongim3", WK_GATEWAY_LISTENERS=json.dumps(listeners))
        self.assert_values(shown, {"proxyProtocol.trusted": "127.0.0.9.*::1"})

    def test_the_table_names_keys_that_exist(self) -> None:
        table = (srv.ROOT / "lib/config/load/v3_keys.def").read_text()
        keys = re.findall(r'^WK_V3_KEY\("[\w.]+", "\w+",\s+"([^"]+)"', table, re.MULTILINE)
        self.assertEqual(len(keys), table.count("\nWK_V3_KEY"))
        self.assert_values(self.check(0), {key: "" for names in keys for key in names.split(" and ")})


class SignIn(Folder):
    def test_no_uid_gets_past_the_token_check(self) -> None:
        for dialects in [], ["wukongim3"], ["wukongim2", "wukongim3"]:
            with self.subTest(dialects):
                self.node = self.serve({"compat": dialects, "cluster": {"slotCount": 4}}, preset={})
                for uid in "____manager", "guest___vstr":
                    self.login(uid, 2, token="")
                    self.login(uid, 2, token="any")
                self.ok("/user/token", uid="____manager", token="its own", device_flag=1)
                self.login("____manager", token="its own")
                self.assertNotIn("sign in without a token", self.command(0, srv.PROGRAM, "check-config", "-c", str(self.node.config)))
                self.assertNotIn("without a token", self.node.tail(1000))

    def test_the_manager_token_still_signs_the_manager_in(self) -> None:
        self.node = self.serve({"managerToken": "right", "cluster": {"slotCount": 4}}, token="right", preset={})
        self.login("____manager", 2, token="")
        self.login("____manager", token="right")


class Data(Folder):
    """test/v3data has the conversion of the data, which needs Go."""

    def move_in(self, bundle: str) -> None:
        self.node = self.serve({"compat": ["wukongim2", "wukongim3"], "cluster": {"slotCount": 4}}, start=False, preset={})
        self.command(0, srv.PROGRAM, "import", "-c", str(self.node.config), bundle)
        self.node.start()

    def test_an_export_of_version_3_is_refused_with_advice(self) -> None:
        (self.dir / "export").mkdir()
        (self.dir / "export/manifest.json").write_text('{"format": "wkdb-import-bundle", "version": 1}')
        self.assertIn("wkim-from-v3 data", self.command(2, srv.PROGRAM, "import", "export"))

    def test_a_bundle_keeps_a_send_ban_and_its_version(self) -> None:
        self.start()
        answers = [self.ok("/channel/send_ban", channel_id="a@b", channel_type=1, send_ban=on) for on in (1, 0, 1)]
        self.node.stop()
        self.command(0, srv.PROGRAM, "export", "-c", str(self.node.config), "--out", "bundle")
        self.move_in("bundle")
        self.assertEqual(self.ok("/channel/send_ban?channel_id=a@b&channel_type=1"), answers[-1])
        self.assertEqual(self.send("a", "b", 1)["reason"], 25)


if __name__ == "__main__":
    unittest.main()
