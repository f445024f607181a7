"""Secrets that a deployment left unfilled: check-config, the start, a reload and the verdict agree."""
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

import server as srv

KEYS = re.findall(r'^X\("([\w.]+)", SECRET,', (srv.ROOT / "lib/config/config.def").read_text(), re.MULTILINE)
ADMITTING = {"managerToken", "previousManagerToken", "jwt.secret", "jwt.previousSecret", "cluster.joinToken",
             "cluster.previousJoinToken"}
# A sample stops the start in these. As managerToken, it works only for this machine.
NO_SAMPLE = ADMITTING - {"managerToken", "previousManagerToken"}
TEMPORARY = {key for key in KEYS if "previous" in key or "sessionToken" in key}
REAL = "9f3c1b7e5a0d4c68"
PLACEHOLDERS = [
    "${TOKEN}", "${token}", f"${{TOKEN:-{REAL}}}", "${A:-${B}}", "${A}${B}", "${A}-${B}", "$${TOKEN}", "${{ secrets.TOKEN }}",
    "$TOKEN", "$MANAGER_TOKEN", "$db_password", "$env:Token", "$(NAME)", "$(openssl rand -hex 32)", "$(cat $(ls))",
    "`openssl rand -hex 32`", "`uuidgen`", "{{ name }}", "{{.Values.token}}", "{% raw %}", "<%= token %>", "#{Token}", "#{Token}#",
    "%{token}", "%(ENV_X)s", "%TOKEN%", "@JOIN_TOKEN@", "__TOKEN__", "{token}", "((token))", "[[ .token ]]", "<your-token>",
    "<no value>", "<path:kv/v2#token>", '""', "''", '" "', "\u201c\u201d", '"${TOKEN}"', "'{{ name }}'", "\"'$(NAME)'\""]
SECRETS = [REAL, "a${b}", "${a}b", "${a", f"${{a}}{REAL}${{b}}", "${a}9}", "$ecret", "$uperSecret", "$K7QX9ZP2", "$2b$12$abc", "x$(y)",
           "{{a}}b", "<aB3$x>", "`a7!Q`", "@Passw0rd@", "%a1b2%", "{3F2504E0-4F89}", '"abc', "it's", "change-me-9f3c", "$"]
QUIET = {"httpAddr": "127.0.0.1:5001", "proxyProtocol.trusted": "127.0.0.1"}  # passes --strict-config
REPORT = re.compile(r"^(warning: )?config: ([\w.]+): (.*) \(docs/operations/security.md#unfilled-secrets\) \[(.*)\]$", re.MULTILINE)


def variable(key):
    return "WK_" + key.upper().replace(".", "_")


def samples():
    """The values that our own files give to secrets, apart from commands that generate one."""
    names = "|".join({key.rpartition(".")[2] for key in KEYS} - {"password"} | {variable(key) for key in KEYS} | {"WKIM_TOKEN"})
    setting = re.compile(rf"""(?:^[ #]*|[{{,] ?|--set [\w.]*|export |-e )(?:{names})(?:: |=)["']?([^\s"'`,}}$]+)["']?(?= *(?:$|[#,}}\\]|--|\w+=))""",
                         re.MULTILINE)
    account = re.compile(r'"\w+:([^\s":]+):(?:\*|\[\S+\])"')
    files = [*srv.ROOT.glob("README*"), srv.ROOT / "server/wk.yaml", *srv.ROOT.glob("bindings/*/README.md"),
             *(path for folder in ("docs", "examples") for path in (srv.ROOT / folder).rglob("*")
               if path.suffix in (".md", ".yaml", ".conf") and not {"node_modules", "templates"} & set(path.parts))]
    texts = [path.read_text(encoding="utf-8") for path in files]
    return sorted({value for text in texts for pattern in (setting, account) for value in pattern.findall(text)})


class Check(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_check(self, text, *args, **env):
        (self.folder / "wk.yaml").write_text(text, encoding="utf-8")
        clean = {k: v for k, v in os.environ.items() if not k.upper().startswith("WK")}
        done = subprocess.run([srv.PROGRAM, "check-config", "-c", "wk.yaml", *args], cwd=self.folder, encoding="utf-8",
                              env={**clean, "HOME": str(self.folder), **env}, capture_output=True, timeout=60, check=False)
        self.assertNotIn(REAL, done.stderr + done.stdout)
        return done.returncode, done.stderr + done.stdout

    def check(self, values, *args, **env):
        return self.run_check("".join(f"{key}: {json.dumps(value)}\n" for key, value in {**QUIET, **values}.items()), *args, **env)

    def give(self, source, values, *args):
        """What check-config says if this source has the values."""
        if source == "file":
            return self.check(values, *args)[1]
        if source == "flag":
            return self.check({}, *args, *(f"--set={key}={value}" for key, value in values.items()))[1]
        if source == "variable":
            return self.check({}, *args, **{variable(key): value for key, value in values.items()})[1]
        for key, value in values.items():
            (self.folder / key).write_text(value + "\n", encoding="utf-8")
        return self.check({}, *args, **{variable(key) + "_FILE": key for key in values})[1]

    def expect(self, said, cause, keys, errors=()):
        found = REPORT.findall(said)
        self.assertCountEqual([key for _, key, _, _ in found], keys, said)
        self.assertCountEqual([key for warning, key, _, _ in found if not warning], errors, said)
        self.assertEqual([text for _, _, text, _ in found if cause not in text], [])

    def test_each_placeholder_is_found_in_every_secret(self):
        self.assertLess(ADMITTING, set(KEYS))
        for value in PLACEHOLDERS:
            with self.subTest(value):
                self.expect(self.give("file", dict.fromkeys(KEYS, value)), "placeholder", KEYS, ADMITTING)
                self.expect(self.give("variable", dict.fromkeys(KEYS, value)), "placeholder", KEYS, ADMITTING)

    def test_every_source_is_checked(self):
        for source in "file", "flag", "variable", "_FILE":
            for value, cause, errors in ("${X}", "placeholder", ADMITTING), ('"change-me"', "sample", NO_SAMPLE):
                with self.subTest(source=source, value=value):
                    self.expect(self.give(source, dict.fromkeys(KEYS, value)), cause, KEYS, errors)

    def test_each_sample_of_our_own_files_is_found_in_every_secret(self):
        found = samples()
        self.assertLessEqual({"change-me", "change-me-too", "a-long-random-secret", "PASSWORD"}, set(found))
        for value in found:
            with self.subTest(value):
                self.expect(self.give("file", dict.fromkeys(KEYS, value)), "sample", KEYS, NO_SAMPLE)

    def test_an_empty_source_is_found_for_every_secret_that_is_not_temporary(self):
        lasting = set(KEYS) - TEMPORARY
        for value in "", " \t":
            for source in "file", "flag", "variable":
                self.expect(self.give(source, dict.fromkeys(KEYS, value)), "empty", lasting)
            self.expect(self.check({}, **{variable(key) + "_FILE": value for key in KEYS})[1], "empty", lasting)
        for value in "", "~", "null", "#{Token}", "{token}", "[]", "!Token":
            self.expect(self.run_check("".join(f"{key}: {value}\n" for key in KEYS))[1], "empty", lasting)
        for said in self.run_check("auth:\n  users:\n"), self.check({"auth.users": ""}), self.check({}, WK_AUTH_USERS=""):
            self.expect(said[1], "empty", ["auth.users"])

    def test_only_strict_config_fails_for_a_warning(self):
        for value in "change-me", "", f'"{REAL}"':
            self.assertEqual([self.check({"managerToken": value}, *flags)[0] for flags in ([], ["--strict-config"])], [0, 78], value)

    def test_real_and_absent_secrets_pass(self):
        self.assertEqual(self.check({"auth.users": []}, "--strict-config")[0], 0)
        for value in SECRETS:
            code, said = self.check({"managerToken": value}, "--strict-config")
            self.assertEqual(code, 0, (value, said))

    def test_an_empty_source_that_another_one_overrides_passes(self):
        (self.folder / "token").write_text(REAL)
        for values, env in (({"managerToken": None}, {"WK_MANAGERTOKEN": REAL}), ({"managerToken": "${X}"}, {"WK_MANAGERTOKEN": REAL}),
                            ({}, {"WK_MANAGERTOKEN": " ", "WK_MANAGERTOKEN_FILE": "token"}),
                            ({}, {"WK_MANAGERTOKEN": REAL, "WK_MANAGERTOKEN_FILE": ""})):
            code, said = self.check(values, "--strict-config", **env)
            self.assertEqual(code, 0, said)

    def test_a_blank_variable_never_overrides_the_file(self):
        values = {**dict.fromkeys(KEYS, REAL), "auth.users": [f"boss:{REAL}:*"], "cluster.discovery.etcd.username": "u",
                  "files.s3.publicUrl": "https://s3.example.com", "files.s3.bucket": "b", "files.s3.accessKey": "a"}
        said = self.check(values, "-v", **{variable(key): " " for key in [*KEYS, "auth.users"]})[1]
        self.expect(said, "another source applies", set(KEYS) - TEMPORARY | {"auth.users"})
        for key in KEYS:
            self.assertIn(f"\n{key}: ******", said)
        self.assertIn("\nauth.users: boss:******:*", said)

    def test_secrets_inside_other_values_are_found(self):
        for password, cause, errors in (("${PW}", "placeholder", ["auth.users"]), ("{{ pw }}", "placeholder", ["auth.users"]),
                                        ("PASSWORD", "sample", ["auth.users"]), ("", "empty", [])):
            said = self.check({"auth.users": [f"ann:{REAL}:*", f"bob:{password}:[*:r]"]})[1]
            self.expect(said, cause, ["auth.users"], errors)
            self.assertIn('the password of "bob"', said)
        urls = {"webhook.httpAddr": "http://u:${PW}@a/", "push.httpAddr": f"http://u:{REAL}@a/?a=&b={REAL}&key=$(KEY)",
                "cluster.discovery.etcd.endpoints": ["http://a:1", "http://u:$(PW)@a:2"]}
        others = {"datasource.addr": "http://key:@a:1/", "plugin.install": ["http://a/p?os=${os}"]}
        self.expect(self.check({**urls, **others})[1], "placeholder", list(urls))

    def test_a_malformed_account_shows_no_password(self):
        for item in REAL, f"ann:${{PW:-{REAL}}}:*", f"ann:a:{REAL}:*":
            self.assertEqual(self.check({"auth.users": [item]})[0], 78)

    def test_files_that_hold_a_secret_are_checked(self):
        for name in "admin.password", "jwt.secret", "hs.key":
            (self.folder / name).write_text("{{ a_name_that_is_long_enough_for_a_key }}\n")
        values = {"rootDir": ".", "clientJwt.keys": ["a:HS256:hs.key"]}
        keys = ["auth.users", "jwt.secret", "clientJwt.keys"]
        self.expect(self.check(values)[1], "placeholder", keys, keys)
        self.expect(self.check({"rootDir": ".", "jwt.secret": REAL, "auth.users": [f"ann:{REAL}:*"]})[1], "", [])

    def test_a_yaml_tag_does_not_fill_a_secret(self):
        self.assertIn("managerToken: the tag (!...) has no effect", self.run_check("managerToken: !env Token\n")[1])

    def test_kept_quotes_are_reported_and_stay(self):
        for key, value in (("clientApi.origins", '"https://a.example"'), ("clientApi.origins", "'https://a.example https://b.example'"),
                           ("rootDir", '"data"'), ("cluster.zone", '""'), ("auth.users", f'"ann:{REAL}:[*:r]"'),
                           ("managerToken", f'"{REAL}"')):
            said = self.check({}, "-v", **{variable(key): value})[1]
            self.assertIn(f"warning: config: {key}: is in quotes", said)
            self.assertIn(f"\n{key}: {value}" if REAL not in value else "******", said)
        self.assertIn("its quotes are part of the value", self.check({}, WK_HTTPADDR='"127.0.0.1:5001"')[1])


class Node(srv.Running, unittest.TestCase):
    def notices(self, server, token):
        status, health = server.call("GET", "/cluster/health", headers={"token": token})
        self.assertEqual(status, 200)
        return {r["subject"]: r["severity"] for r in health["reasons"] if r["key"] == "secret_unfilled"}

    def reload(self, server, token, expected):
        server.write_config()
        server.process.send_signal(signal.SIGHUP)
        srv.eventually(lambda: self.assertEqual(self.notices(server, token), dict.fromkeys(expected, "notice")))

    def test_a_placeholder_stops_the_start(self):
        server = self.serve({"managerToken": "${TOKEN}"}, start=False)
        server.launch()
        self.assertEqual(server.process.wait(60), 78)
        self.assertIn("managerToken: is an unfilled placeholder", server.tail())

    def test_the_verdict_follows_the_secrets_that_are_in_use(self):
        server = self.serve({"managerToken": "change-me", "jwt": {"secret": None}, "webhook": {"secret": "change-me"},
                             "cluster": {"joinToken": "", "slotCount": 1}}, token="change-me")
        self.assertEqual(self.notices(server, "change-me"),
                         dict.fromkeys(["managerToken", "jwt.secret", "webhook.secret", "cluster.joinToken"], "notice"))
        del server.options["jwt"], server.options["cluster"]["joinToken"]
        self.reload(server, "change-me", ["managerToken", "webhook.secret"])
        del server.options["webhook"]  # the old secret signs until a restart
        server.options.update(managerToken=REAL, previousManagerToken="change-me")
        self.reload(server, REAL, ["previousManagerToken", "webhook.secret"])
        srv.eventually(lambda: self.assertRegex(server.tail(200), "secret_unfilled.*previousManagerToken"))
        server.options.update(previousManagerToken="", webhook={"secret": REAL})
        self.reload(server, REAL, [])
        self.assertNotIn(REAL, server.tail(1000))

    def test_a_reload_refuses_a_placeholder_and_a_blank_variable_keeps_the_token(self):
        server = self.serve({"managerToken": REAL, "cluster": {"slotCount": 1}}, token=REAL,
                            environment={"WK_MANAGERTOKEN": " "})
        server.options["managerToken"] = "$(NAME)"
        self.reload(server, REAL, ["managerToken"])
        srv.eventually(lambda: self.assertRegex(server.tail(200), "config_not_reloaded.*unfilled placeholder"))
        self.assertEqual([server.call("GET", "/route", headers={"token": token})[0] for token in ("", "$(NAME)", REAL)], [401, 401, 200])


if __name__ == "__main__":
    unittest.main()
