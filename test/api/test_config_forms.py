"""Configuration files as people and their tools write them."""
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import threading
import unittest

import server as srv

RETRIES = "webhook.msgNotifyEventRetryMaxCount"

QUIET = "httpAddr: 127.0.0.1:5001\nproxyProtocol.trusted: 127.0.0.1\n"  # passes --strict-config


class Forms(unittest.TestCase):
    def check(self, text, *args, code=0, **env):
        """All that check-config -v prints for this file."""
        clean = {k: v for k, v in os.environ.items() if not k.startswith("WK_")}
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "wk.yaml").write_text(text + "\n", encoding="utf-8")
            done = subprocess.run([srv.PROGRAM, "check-config", "-v", "--config", "wk.yaml", *args], cwd=folder,
                                  env={**clean, "HOME": folder, **env}, capture_output=True, encoding="utf-8",
                                  timeout=60, check=False)
        self.assertEqual(done.returncode, code, text[:200] + "\n" + done.stderr[:2000])
        return done.stderr + done.stdout

    def expect(self, text, *lines, **env):
        self.assertEqual(set(lines) - set(self.check(text, **env).splitlines()), set())

    def test_a_list_that_is_set_replaces_the_built_in_one(self):
        self.expect("mode: release", "clients.channelTypes: 1 2 9  # default", "proxyProtocol.trusted: 127.0.0.1  # default")
        self.expect("clients: {channelTypes: [9]}\nproxyProtocol: {trusted: []}", "clients.channelTypes: 9", "proxyProtocol.trusted: ")

    def test_a_value_can_come_from_a_file(self):
        with tempfile.NamedTemporaryFile() as file:
            path = pathlib.Path(file.name)
            for content in (b"eu-1", b"eu-1\n", b"\xef\xbb\xbfeu-1\r\n"):
                path.write_bytes(content)
                self.expect("cluster: {zone: other}", "cluster.zone: eu-1", WK_CLUSTER_ZONE_FILE=file.name)
            path.write_text("10.0.0.1\n10.0.0.2\n")
            self.expect("", "proxyProtocol.trusted: 10.0.0.1 10.0.0.2", WK_PROXYPROTOCOL_TRUSTED_FILE=file.name)
            self.assertIn("more than one line", self.check("", code=78, WK_MANAGERTOKEN_FILE=file.name))
            self.assertIn("keep one", self.check("", code=78, WK_MANAGERTOKEN_FILE=file.name, WK_MANAGERTOKEN="x"))
            path.write_text("\n")
            self.assertIn("is empty", self.check("", code=78, WK_MANAGERTOKEN_FILE=file.name))
            self.check("", WK_PREVIOUSMANAGERTOKEN_FILE=file.name)
        self.assertIn("No such file", self.check("", code=78, WK_MANAGERTOKEN_FILE=file.name))

    def test_an_entry_point_may_copy_the_file_into_the_variable(self):
        with tempfile.NamedTemporaryFile() as file:
            pathlib.Path(file.name).write_bytes(b"eu-1\r\n")
            self.expect("", "cluster.zone: eu-1", WK_CLUSTER_ZONE_FILE=file.name, WK_CLUSTER_ZONE="eu-1")
            self.check(QUIET, "--strict-config", WK_MANAGERTOKEN_FILE=file.name, WK_MANAGERTOKEN="eu-1\r")
            self.check(QUIET, "--strict-config", WK_MANAGER_TOKEN_FILE=file.name, WK_MANAGERTOKEN="eu-1")
        # The entry point may have removed the file, or read it as another user.
        self.assertIn("No such file", self.check("", code=78, WK_MANAGERTOKEN_FILE=file.name, WK_MANAGERTOKEN="x"))

    def test_a_mistyped_variable_of_a_secret_is_reported(self):
        for name in ("WK_MANAGER_TOKEN_FILE", "WK_MANAGERTOKEN__FILE", "WK_MANAGERTOKENFILE", "WK_MANAGERTOKEN_PATH", "WK_MANGERTOKEN_FILE",
                     "WK_MANAGERTOKEN_FLIE", "WKIM_MANAGERTOKEN_FILE"):
            self.assertIn(f"{name} (did you mean WK_MANAGERTOKEN_FILE?)", self.check(QUIET, "--strict-config", code=78, **{name: "/x"}))
        for name in "WK_MANAGER_TOKEN", "WK_MANAGERTOKNE", "wk_managerToken":
            self.assertIn(f"{name} (did you mean WK_MANAGERTOKEN?)", self.check(QUIET, "--strict-config", code=78, **{name: "x"}))
        self.assertIn("WK_CLUSTER_ZONE_FILE?", self.check(QUIET, "--strict-config", code=78, WK_CLUSTERZONE_FILE="/x"))
        self.check(QUIET, "--strict-config", WK_NODE="a", WK_SERVICE_HOST="b", WK_APP_SECRET="c", WK_MODE_PATH="d", wk_mode="e",
                   WKIM_TOKEN="f", WKIM_SECRET="g")

    def test_a_back_ends_own_variable_passes_if_the_key_is_set(self):
        own = {"WKIM_MANAGER_TOKEN": "copy"}
        self.check(QUIET + "managerToken: eu-1", "--strict-config", **own)
        self.check(QUIET, "--strict-config", "--set", "managerToken=eu-1", **own)
        with tempfile.NamedTemporaryFile() as file:
            pathlib.Path(file.name).write_text("eu-1")
            self.check(QUIET, "--strict-config", WK_MANAGERTOKEN_FILE=file.name, **own)
        self.assertIn("did you mean WK_MANAGERTOKEN?", self.check(QUIET, "--strict-config", code=78, **own))
        self.check(QUIET + "managerToken: eu-1", "--strict-config", code=78, WK_MANAGER_TOKEN="meant to override")

    def test_a_no_break_space_is_named(self):
        for text, code in (("mode:\u00a0test\naddr: tcp://:1", 78), ("mode:\u00a0test", 78), ("mode: test\u00a0", 78),
                           ("cluster:\n\u00a0\u00a0nodeId: 2", 0), ("managerToken: abc\u00a0# comment", 0),
                           ("auth.users:\n  -\u00a0a:b:*", 0), ("mode:\u202ftest", 78)):
            line = 3 + re.split("[\u00a0\u202f]", text)[0].count("\n")
            self.assertIn(f"wk.yaml:{line}: a no-break space", self.check(QUIET + text, code=code))
        self.check(QUIET + "# a\u00a0b\nmanagerUID: 'it''s\u00a0b' # c\u00a0d\njwt.issuer: \"a\\\"\u00a0b\"", "--strict-config")

    def test_a_file_without_an_end_is_refused(self):
        self.assertIn("must be UTF-8", self.check("", "--config", "/dev/zero", code=78))

    def test_an_origin_that_no_browser_sends_gets_a_warning(self):
        usable = ["*", "null", "file://", "https://App.example", "http://localhost:5173", "http://[::1]:3000", "http://10.0.0.1",
                  "capacitor://localhost", "chrome-extension://abcdef", "https://xn--bcher-kva.example", "app://."]
        mistaken = ["wss://a.example", "https://b\u00fccher.example", "https://a.example:", "https://a.example:0443", "https://a:99999",
                    "https://a:port", "https://a.example;", "https://a.example,b.example", '"https://a', "https://${HOST}", "http://10.1",
                    "http://[0:0:0:0:0:0:0:1]", "file://index.html", "https://.example.com", "https://a.example\u00a0"]
        said = self.check(f"clientApi.origins: {json.dumps(usable + mistaken)}")
        self.assertEqual(re.findall(r'warning: .*no browser sends the origin "(.*)": ', said), mistaken)

    def test_budgets_that_ran_together_are_reported(self):
        budgets = QUIET + "limits.userBudgets: "
        for form in "[a:10\uff0cb:5]", "a:10;b:5", '["a:10, b:5"]', '["a:10  b:5"]', "[a:10\u3001b:5]", "[c:2, a:10 | b:5]":
            self.assertIn("ran together", self.check(budgets + form, "--strict-config", code=78))
        for form in "[a:10, b:5]", '["a:10 b:5"]', "[tenant:42:bot:5, org:7/bot:5, org:7-\u738b:5, org:7\u738b:5]":
            self.check(budgets + form, "--strict-config")

    def test_a_secret_in_a_pipe_holds_up_no_reload(self):
        pipe = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "token")
        os.mkfifo(pipe)
        server = srv.Server(environment={"WK_MANAGERTOKEN_FILE": str(pipe)}, token="first")
        self.addCleanup(server.close)
        threading.Thread(target=pipe.write_text, args=("first\n",), daemon=True).start()
        server.start()
        server.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertIn("no program has written", server.tail()), 60)
        self.assertEqual([server.call("GET", "/route", headers={"token": token})[0] for token in ("", "first")], [401, 200])
        self.assertEqual(server.stop(), 0)

    def test_a_token_from_a_file_closes_the_api_and_is_reloaded(self):
        with tempfile.NamedTemporaryFile() as file:
            server = srv.Server(environment={"WK_MANAGERTOKEN_FILE": file.name})
            self.addCleanup(server.close)

            def statuses():
                return [server.call("GET", "/route", headers={"token": token})[0] for token in ("", "first", "second")]

            pathlib.Path(file.name).write_text("first\n")
            server.start()
            self.assertEqual(statuses(), [401, 200, 401])
            pathlib.Path(file.name).write_text("second\n")
            server.process.send_signal(signal.SIGHUP)
            srv.eventually(lambda: self.assertEqual(statuses(), [401, 401, 200]))

    def test_check_config_refuses_what_the_start_refuses(self):
        many = ",".join(f"127.0.0.{i}" for i in range(1, 100))
        for setting, *more in (
                ["cluster.discovery.zookeeper.servers=127.0.0.1:1", "cluster.discovery.zookeeper.path=relative"],
                ["cluster.discovery.etcd.prefix=/", "cluster.discovery.etcd.endpoints=http://127.0.0.1:1"],
                ["cluster.discovery.kubernetes.service=Not_A_Name", "cluster.discovery.kubernetes.namespace=im",
                 "cluster.discovery.kubernetes.apiUrl=https://127.0.0.1:1"],
                [f"cluster.seed={many}"], [f"search.fields={many}"],
                ["webhook.inProcess=true", "webhook.httpAddr=http://127.0.0.1:1"],
                ["push.inProcess=true", "push.httpAddr=http://127.0.0.1:1"],
                ["datasource.inProcess=true", "datasource.addr=http://127.0.0.1:1"],
                ["logger.dir=/dev/null/logs"]):
            with self.subTest(setting[:50]):
                words = [word for one in (setting, *more, "cluster.joinToken=0123456789abcdef") for word in ("--set", one)]
                named = setting.split("=")[0].removesuffix(".servers")
                self.assertIn(f"config: {named}", self.check("", *words, code=78))
                server = srv.Server()
                self.addCleanup(server.close)
                start = subprocess.run([srv.PROGRAM, "--config", server.config, *words], capture_output=True, text=True,
                                       timeout=60, check=False)
                self.assertNotEqual(start.returncode, 0)
                self.assertIn(named, start.stdout + start.stderr)

    def test_the_file_of_an_embedding_program_passes_with_a_warning(self):
        for key, text in (("webhook.inProcess", "webhook: {inProcess: true}"), ("push.inProcess", "push: {inProcess: true}"),
                          ("datasource.inProcess", "datasource: {inProcess: true}"),
                          ("webhook.inProcessEvents",
                           "webhook: {inProcess: true, inProcessEvents: [msg.report], httpAddr: 'http://127.0.0.1:1'}")):
            said = self.check(text, "--strict-config", WK_HTTPADDR="127.0.0.1:5001", WK_PROXYPROTOCOL_TRUSTED="127.0.0.1")
            self.assertRegex(said, f"warning: .*{key} is for a program that embeds a node")

    def test_aliases_of_mappings_values_and_lists(self):
        self.expect("demo: &off\n  on: false\nmanager: *off", "manager.on: false")
        self.expect("external: {tcpAddr: &a '127.0.0.1:1'}\nintranet: {tcpAddr: *a}", "intranet.tcpAddr: 127.0.0.1:1")
        self.expect("x: &l [10.0.0.1, 10.0.0.2]\nproxyProtocol: {trusted: *l}", "proxyProtocol.trusted: 10.0.0.1 10.0.0.2")

    def test_own_keys_win_over_merged_ones_and_earlier_merges_over_later_ones(self):
        self.expect("a: &a {maxCount: bad, interval: 1s}\nb: &b {interval: 2s, scanInterval: 3s}\n"
                    "messageRetry:\n  maxCount: 7\n  <<: [*a, *b]",
                    "messageRetry.maxCount: 7", "messageRetry.interval: 1s", "messageRetry.scanInterval: 3s")
        self.expect("a: &a {demo: {on: true}}\n<<: *a\ndemo: {robot: false}", "demo.on: false  # default")

    def test_zero_is_kept_wherever_the_manual_gives_it_a_meaning(self):
        manual = (srv.ROOT / "docs/reference/configuration.md").read_text(encoding="utf-8")
        keys = re.findall(r"^\| `([\w.]+)` \|.*[ ;]0: ", manual, re.MULTILINE)
        self.assertIn("limits.coalesceDelay", keys)
        printed = self.check("", *(word for key in keys for word in ("--set", key + "=0"))).splitlines()
        self.assertEqual([line for line in printed if "not set" in line and not line.startswith("info: upgrade: ")], [])
        self.assertIn("limits.coalesceDelay: 0", [line.split("  #")[0] for line in printed])

    def test_expansion_is_bounded(self):
        repeated = "l0: &l0 {}\n" + "".join(
            f"l{i + 1}: &l{i + 1} {{{', '.join(f'k{k}: *l{i}' for k in range(9))}}}\n" for i in range(12))
        for text, message in ((repeated, "too large with aliases expanded"), ("a: &a {b: *a}", "nested too deeply"),
                              ("a: &a {<<: *a}", "merge itself"), ("a: " + "[" * 100000, "nested too deeply"),
                              ("mode: *none", "wk.yaml:1:7: found undefined alias")):
            self.assertIn(message, self.check(text, code=78))

    def test_spellings_of_numbers(self):
        for text in ("1_000", "1e+03", "1.0E3", "1000.0", "10000e-1", "0x3E8", "0o1750", "0b1111101000"):
            self.expect(f"cluster:\n  nodeId: {text}\n  initNodes: ['1000@127.0.0.1:7']", "cluster.serverAddr: 127.0.0.1:7  # default")
        self.check("channel.cacheCount: 1e+06\nstorage.cacheSize: 1.5GB\nconnIdleTime: 1.8e+11\nlogger.level: -1")
        for text in ("1.5", "1e", "1e99", "_1", "0x", "1,000"):
            self.assertIn("is not a whole number", self.check("channel.cacheCount: " + text, code=78))

    def test_retry_counts_of_any_size(self):
        self.expect(RETRIES + ": 1800", RETRIES + ": 1800")
        self.assertIn("counts as 2147483647", self.check(RETRIES + ": 99999999999999999999"))
        self.assertIn("counts as 65535", self.check("messageRetry.maxCount: 999999"))

    def test_only_the_winning_value_can_be_an_error(self):
        for value in ("${RUN_MODE}", "{{ mode }}", "[a]"):
            self.expect("mode: " + value, "mode: release", WK_MODE="release")
            self.check("mode: " + value, code=78)
        self.assertIn("\nmode: test\n", self.check("", "--mode", "test", WK_MODE="bad"))
        self.expect("cluster.initNodes: ['${A}']", "cluster.initNodes: 1001@a", WK_CLUSTER_INITNODES="1001@a")
        self.expect("monitor.on: bad\nmanager.on: false\nmode: bad\nmode: test", "manager.on: false", "mode: test")
        self.check("mode: release", code=78, WK_MODE="bad")
        self.check("proxyProtocol.trusted: [bad, 10.0.0.1]", code=78)

    def test_keys_without_effect_only_warn(self):
        self.assertRegex(self.check("conversation:\n  syncInterval: 120"), "warning: .*syncInterval.*no effect")
        unused = [line.split(":")[0] for line in self.check("").splitlines() if line.endswith("# no effect")]
        self.assertGreater(len(unused), 50)
        for value in ("-x", "[{a: b}]"):
            self.check("\n".join(f"{key}: {value}" for key in unused))
        self.assertRegex(self.check("demo: {addr: nonsense, on: false}"), "warning: .*demo.addr.*no effect")

    def test_unknown_keys_may_hold_anything(self):
        self.assertIn('unknown key "mine"', self.check("mine:\n  - name: x\n  - [1]"))

    def test_a_certificate_without_its_port_is_a_warning(self):
        for kind in ("wss", "tls"):
            self.assertRegex(self.check(kind + "Config: {certFile: cert.pem, keyFile: key.pem}"),
                             f"warning: .*{kind}Config.* unused without {kind}Addr")

    def test_the_hint_finds_a_key_that_is_indented_too_far(self):
        self.assertIn('did you mean "webhook.httpAddr"', self.check("external:\n  webhook:\n    httpAddr: http://a/", code=78))
        self.assertIn('did you mean "tokenAuthOn"', self.check("external:\n  tokenAuthOn: true", code=78))

    def test_a_grpc_target_may_name_its_resolver(self):
        self.expect("webhook.grpcAddr: dns:///hook:6979", "webhook.grpcAddr: hook:6979")

    def test_addresses_that_cannot_work_are_refused_by_name(self):
        forms = {"cluster.apiUrl": "http://%s", "external.apiUrl": "http://%s", "webhook.httpAddr": "http://%s/x",
                 "external.ip": "%s", "cluster.serverAddr": "%s:1", "cluster.initNodes": "1001@%s:1"}
        for host in ("127.0.0.12\uff1a5001", "127.0.0.12.5001", "localhost.5001", "10.0.0.256", "a;1", "[::g]", "a..b"):
            said = self.check("\n".join(f"{key}: '{form % host}'" for key, form in forms.items()), code=78)
            for key in forms:
                self.assertRegex(said, "(?m)^config: " + key)
        for host in ("im_1", "1a.example.", "10.0.0.1", "[2001:db8::1]", "b\u00fccher.example"):
            self.check("\n".join(f"{key}: '{form % host}'" for key, form in forms.items()))

    def test_client_addresses_with_a_mistake_get_a_warning(self):
        cases = {  # usable, mistaken
            "external.ip": ("im.example 2001:db8::1 [2001:db8::1]", "http://a a:5100 10.0.0.1/24 10.0.1 u@a a-"),
            "external.tcpAddr": ("a:1 [::1]:65535", "a a: a:0 a:65536 tcp://a:1 a:1/ a:51OO a:1,b:1 224.0.0.1:1"),
            "external.wsAddr": ("ws://a WSS://a:443/im?x=1", "ws//a:1 ws:/a a:1 http://a ws://a:152000 ws://ws://a "
                                "ws://a/:1 ws://a:1:2 ws://5200 ws://a#b"),
            "external.wssAddr": ("wss://a/", "ws://a https://a wsss://a wss://a:-1"),
            "external.apiUrl": ("https://a/api", "http//a httpx://a http://a:99999"),
            "external.managerAddr": ("a:1 https://a", "a:153000 ws://a"),
            "intranet.tcpAddr": ("10.0.0.1:5100", "10.0.0.1 [a]:1")}
        for key, (usable, mistaken) in cases.items():
            for value in usable.split() + mistaken.split():
                warned = "warning: config: " + key in self.check(f"{key}: '{value}'")
                self.assertEqual(warned, value in mistaken.split(), (key, value))


if __name__ == "__main__":
    unittest.main()
