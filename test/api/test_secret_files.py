"""Secrets as editors and shells save them: each is used as it was typed, or refused with the cause."""
import base64
import hmac
import json
import os
import subprocess
import time
import unittest

import server as srv
import wkproto

SECRET = "a typed secret of at least 32 bytes"
WIDE = SECRET + " 密码🔑"
UTF8 = [f"{mark}{WIDE}{end}".encode() for mark in ("", "\ufeff") for end in ("", "\n", "\r\n")]
NOT_UTF8 = [f"{mark}{SECRET}\r\n".encode(name) for name in ("utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")
            for mark in ("", "\ufeff")]
NOT_UTF8 += [(SECRET + text).encode(name) for name, text in (("cp1252", "é"), ("gbk", "密码"), ("gb18030", "🔑"), ("shift_jis", "鍵"))]
NOT_UTF8 += [("пароль" * 6).encode("utf-16-le")]  # valid UTF-8, and without a NUL


def token(key, kid=None, **claims):
    def encoded(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")
    parts = {"alg": "HS256", "kid": kid}, {"exp": int(time.time()) + 600, **claims}
    text = b".".join(encoded(json.dumps(part).encode()) for part in parts)
    return (text + b"." + encoded(hmac.digest(key, text, "sha256"))).decode()


def run(*words, typed=b"", **env):
    done = subprocess.run([srv.PROGRAM, *words], input=typed, capture_output=True, timeout=60, check=False, env={**os.environ, **env})
    return done.returncode, (done.stdout + done.stderr).decode()


class SecretFiles(srv.Running, unittest.TestCase):
    def node(self, files, **options):
        node = self.serve({"cluster": {"slotCount": 1}, **options}, start=False)
        (node.root / "data").mkdir(exist_ok=True)
        for name, content in files.items():
            (node.root / "data" / name).write_bytes(content)
        return node

    def with_keys(self, *contents):
        node = self.node({f"key{n}": content for n, content in enumerate(contents)})
        node.options["clientJwt"] = {"keys": [f"{n}:HS256:{node.root}/data/key{n}" for n in range(len(contents))]}
        node.write_config()
        return node

    def reason(self, node, text):
        client = wkproto.Client(node.tcp, "anna", token=text)
        self.addCleanup(client.close)
        return client.wait("CONNACK")["reasonCode"]

    def signs_in(self, node, password):
        return node.call("POST", "/manager/login", {"username": "admin", "password": password}, port="manager")[0] == 200

    def test_keys_of_client_tokens(self):
        binary, spaced = b"\xff\xfe" + bytes(range(30)), f" {SECRET} \r\n".encode()
        cases = [*((content, WIDE.encode()) for content in UTF8), (spaced, SECRET.encode()), (spaced, spaced[:-2]),
                 (json.dumps({"kty": "oct", "k": base64.urlsafe_b64encode(binary).decode()}).encode(), binary)]
        node = self.with_keys(*(content for content, _ in cases)).start()
        self.assertEqual([self.reason(node, token(key, str(n), sub="anna")) for n, (_, key) in enumerate(cases)],
                         [1] * len(cases))
        self.assertIn("32 bytes", run("check-config", "-c", self.with_keys(SECRET[:20].encode() + b" " * 20).config)[1])

    def test_a_file_in_another_encoding_is_refused_with_its_name(self):
        node = self.node({})
        data = node.root / "data"
        file, check = data / "given", ("check-config", "-c", node.config)
        readers = [*((data / name, words, {}) for name in ("admin.password", "jwt.secret") for words in (check, ("-c", node.config))),
                   *((file, (*check, "--set", "clientJwt.audience=chat", "--set", setting), {}) for setting in (
                       f"clientJwt.keys=k:HS256:{file}", f"clientJwt.keys=k:RS256:{file}", f"clientJwt.jwks={file}")),
                   (file, check, {"WK_MANAGERTOKEN_FILE": file}), (file, check, {"WK_AUTH_USERS_FILE": file}),
                   (file, check, {"WK_MANAGERTOKEN_FILE": file, "WK_MANAGERTOKEN": SECRET})]
        for path, words, env in readers:
            for content in NOT_UTF8:
                with self.subTest(path=path.name, words=words[-1], env=env, content=content[:8]):
                    path.write_bytes(content)
                    status, output = run(*words, **env)
                    self.assertRegex(output, f'data/{path.name}"? is not UTF-8 text: convert it from UTF-16')
                    self.assertEqual((status, path.read_bytes()), (78, content))
            path.unlink()

    def test_a_mark_and_a_line_end_are_not_part_of_a_variables_file(self):
        node = self.node({})
        for content in UTF8:
            (node.root / "token").write_bytes(content)
            for value, status in (WIDE, 0), (SECRET, 78):  # the two variables must agree
                self.assertEqual(run("check-config", "-c", node.config, WK_MANAGERTOKEN_FILE=node.root / "token",
                                     WK_MANAGERTOKEN=value)[0], status)

    def test_typed_console_credentials_are_used_and_kept(self):
        for content, typed in [(b"Blue-Kettle-2031\n", "Blue-Kettle-2031"), (UTF8[-1], WIDE), (b"a" * 64 + b"\r\n", "a" * 64),
                               (b"b" * 65 + b"\n", "b" * 65)]:
            files = {"admin.password": content, "jwt.secret": content}
            node = self.node(files).start()
            for text, right in (typed, True), (typed + "x", False), (typed[:-1], False):
                bearer = {"Authorization": "Bearer " + token(text.encode(), username="admin")}
                self.assertEqual(self.signs_in(node, text), right, text)
                self.assertEqual(node.call("GET", "/cluster/nodes", headers=bearer, port="manager")[0], 200 if right else 401)
            self.assertEqual({name: (node.root / "data" / name).read_bytes() for name in files}, files)
            node.stop()

    def test_unusable_console_credentials_are_named_and_kept(self):
        for name, content, cause in [("admin.password", b"\r\n", "is empty"), ("admin.password", b"a\nb", "has more than one"),
                                     ("admin.password", b"c" * 64 + b"\nwrapped\n", "has more than one"),
                                     ("jwt.secret", b"abc", "has fewer")]:
            node = self.node({name: content})
            for words in ["check-config"], []:
                status, output = run(*words, "-c", node.config)
                self.assertIn(f"{name} {cause}", output)
                self.assertEqual((status, (node.root / "data" / name).read_bytes()), (78, content))

    def test_the_check_names_both_console_files_unless_settings_replace_them(self):
        node = self.node({"jwt.secret": bytes(range(32))})
        (node.root / "data/admin.password").mkdir()
        key, users = ("--set", f"jwt.secret={SECRET}"), ("--set", "auth.users=root:Blue-Kettle-2031:*")
        for flags, named in ((), (True, True)), (key, (False, True)), (users, (True, False)), (key + users, (False, False)):
            status, output = run("check-config", "-c", node.config, *flags)
            self.assertEqual(("jwt.secret is not UTF-8" in output, "admin.password: Is a directory" in output), named, output)
            self.assertEqual(status, 78 if any(named) else 0)

    def test_the_check_generates_no_console_credentials_and_reads_no_pipe(self):
        node = self.node({"jwt.secret": b""})
        data = node.root / "data"
        self.assertEqual(run("check-config", "-c", node.config)[0], 0)
        self.assertEqual({path.name: path.read_bytes() for path in data.iterdir()}, {"jwt.secret": b""})
        os.mkfifo(data / "admin.password")
        self.assertEqual(run("check-config", "-c", node.config)[0], 0)

    def test_hash_password(self):
        for typed, cause in (SECRET.encode("utf-16"), "UTF-16"), (SECRET.encode("utf-16-le"), "UTF-16"), (b"x" * 2000, "1023"):
            status, output = run("hash-password", typed=typed)
            self.assertEqual((status, cause in output), (1, True), output)
        hashed = run("hash-password", typed=f"\ufeff{WIDE} \r\n".encode())[1].strip()
        self.assertTrue(self.signs_in(self.node({}, auth={"users": [f"admin:{hashed}:*"]}).start(), WIDE + " "))

    def test_a_setting_with_a_byte_order_mark_is_reported(self):
        self.assertIn("webhook.secret: begins with a byte order mark",
                      run("check-config", "-c", self.node({}, webhook={"secret": "\ufeff" + SECRET}).config)[1])

    def test_expire_is_applied_or_refused(self):
        node, user = self.node({}, tokenAuthOn=True).start(), {"uid": "anna", "token": "t"}
        for expire in "1h", "", -1, True, [60], 1798761600000, 10**30:
            item = {**user, "expire": expire}
            for status, answer in node.post("/user/token", item), node.post("/user/token/batch", {"users": [item]}):
                self.assertEqual((status, "expire" in str(answer)), (400, True), answer)
        self.assertEqual(self.reason(node, "t"), 2)
        for expire, reason in ("600", 1), ("1", 2), (600.0, 1), (0.5, 2):
            self.assertEqual(node.post("/user/token", {**user, "expire": expire})[0], 200)
            srv.eventually(lambda reason=reason: self.assertEqual(self.reason(node, "t"), reason))


if __name__ == "__main__":
    unittest.main()
