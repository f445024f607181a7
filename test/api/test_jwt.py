"""Client sign-in by JWT, and stored tokens that expire.  The tokens are made by Debian's PyJWT."""
import base64
import hashlib
import hmac
import json
import pathlib
import signal
import subprocess
import tempfile
import time
import unittest

import server as srv
import wkproto

SECRET = "a shared secret of at least 32 bytes"
SIGN = "import json, jwt, sys; print(jwt.encode(*json.load(sys.stdin)))"
ACCEPTED, REFUSED = 1, 2


def sign(key=SECRET, algorithm="HS256", header=None, **claims):
    claims = {"sub": "anna", "iat": time.time(), "exp": int(time.time()) + 600, **claims}
    arguments = [{k: v for k, v in claims.items() if v is not None}, key, algorithm, header]
    return subprocess.check_output(["/usr/bin/python3", "-c", SIGN], input=json.dumps(arguments), text=True).strip()


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Keys:
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.shared = self.item("shared", "HS256", SECRET + "\r\n")

    def item(self, name, algorithm, text):
        (self.folder / name).write_text(text)
        return f"{name}:{algorithm}:{self.folder / name}"

    def pair(self, kind, option):
        private = subprocess.check_output(["openssl", "genpkey", "-quiet", "-algorithm", kind, "-pkeyopt", option],
                                          text=True)
        return private, subprocess.check_output(["openssl", "pkey", "-pubout"], input=private, text=True)

    def connect(self, server, token, **more):
        client = wkproto.login(server.tcp, "anna", token=token, **more)
        self.addCleanup(client.close)
        return client

    def reason(self, server, token, uid="anna", flag=0):
        client = wkproto.Client(server.tcp, uid, flag=flag, token=token, device="probe")
        answer = client.wait("CONNACK")
        client.close()
        self.assertIsNotNone(answer)
        return answer["reasonCode"]

    def quit(self, server, flag):
        self.assertEqual(server.post("/user/device_quit", {"uid": "anna", "device_flag": flag})[0], 200)


class SignIn(Keys, srv.Running, unittest.TestCase):
    def start(self, *keys, start=True, **settings):
        return self.serve({"clientJwt": {"keys": list(keys or [self.shared]), **settings},
                           "cluster": {"slotCount": 2}, "logger": {"level": "debug"}}, start=start)

    def refused(self, server, token, cause, **login):
        log = server.root / "logs" / "info.log"
        before = log.read_text().count(cause)
        self.assertEqual(self.reason(server, token, **login), REFUSED)
        srv.eventually(lambda: self.assertGreater(log.read_text().count(cause), before, cause))

    def command(self, server, *words):
        return subprocess.run([srv.PROGRAM, *words, "--config", server.config], text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def test_each_key_is_bound_to_its_algorithm(self):
        rsa, rsa_public = self.pair("RSA", "rsa_keygen_bits:2048")
        certificate, ec = (path.read_text() for path in srv.certificate(self.folder))
        s = self.start(self.shared, self.item("r", "RS256", rsa_public), self.item("e", "ES256", certificate))
        for key, algorithm, kid in (SECRET, "HS256", "shared"), (rsa, "RS256", "r"), (ec, "ES256", "e"):
            token = sign(key, algorithm, {"kid": kid})
            self.assertEqual(self.reason(s, token), ACCEPTED)
            self.assertEqual(self.reason(s, sign(key, algorithm)), ACCEPTED)
            head, _, signature = token.split(".")
            self.refused(s, f"{head}.{sign(sub='ben').split('.')[1]}.{signature}", "signature", uid="ben")
            for short in "", "AA", signature[:20], signature + "AAAA":
                self.assertEqual(self.reason(s, token.removesuffix(signature) + short), REFUSED)
        self.refused(s, sign("another secret of at least 32 bytes"), "signature")
        self.refused(s, sign(self.pair("EC", "ec_paramgen_curve:P-256")[0], "ES256"), "signature")
        self.refused(s, sign(None, "none"), "alg and kid")
        self.refused(s, sign(SECRET, "HS512"), "alg and kid")
        self.refused(s, sign(header={"kid": "unknown"}), "alg and kid")
        text = base64url(b'{"alg":"HS256","kid":"r"}') + "." + sign().split(".")[1]
        mac = hmac.new(rsa_public.encode(), text.encode(), hashlib.sha256).digest()
        self.refused(s, f"{text}.{base64url(mac)}", "alg and kid")  # a public key is no HMAC secret

    def test_claims(self):
        s, now = self.start(issuer="shop", audience="chat"), int(time.time())
        good = {"iss": "shop", "aud": "chat"}
        for claims in {"exp": now - 5}, {"nbf": now + 30}, {"aud": ["mail", "chat"]}, {"device_flag": 0}:
            self.assertEqual(self.reason(s, sign(**good | claims)), ACCEPTED, claims)
        for claims, cause in [({"exp": now - 61}, "expired"), ({"exp": 0}, "expired"), ({"exp": None}, "needs exp"),
                              ({"iat": "now"}, "Unix seconds"), ({"exp": now * 1000}, "Unix seconds"),
                              ({"device_level": 2}, "device_level is"), ({"sub": "ben"}, "sub or"),
                              ({"device_flag": 1}, "sub or"), ({"iss": "other"}, "iss or aud"),
                              ({"aud": None}, "iss or aud"), ({"nbf": now + 600}, "future"),
                              ({"iat": now + 600}, "future"), ({"more": "x" * 16384}, "16 KiB")]:
            with self.subTest(cause=cause):
                self.refused(s, sign(**good | claims), cause)
        self.refused(s, "", "no token")

    def test_an_accepted_token_is_remembered_only_for_its_signature(self):
        s, token = self.start(), sign(device_flag=0)
        signed, _, signature = token.rpartition(".")
        other_signature = sign("another secret, also 32 bytes or more").rpartition(".")[2]
        other_claims = sign(device_flag=0, device_level=1).rpartition(".")[0]
        for _ in range(2):
            self.assertEqual(self.reason(s, token), ACCEPTED)
            self.assertEqual(self.reason(s, token, uid="bob"), REFUSED)
            self.assertEqual(self.reason(s, token, flag=1), REFUSED)
            self.assertEqual(self.reason(s, f"{signed}.{other_signature}"), REFUSED)
            self.assertEqual(self.reason(s, f"{other_claims}.{signature}"), REFUSED)

    def test_a_master_token_replaces_the_other_connection(self):
        s = self.start()
        first = self.connect(s, sign(), device="phone")
        self.connect(s, sign(device_level=1), device="tablet")
        self.assertIsNotNone(first.wait("DISCONNECT"))

    def test_a_jwt_does_not_sign_the_manager_in(self):
        s = self.serve({"clientJwt": {"keys": [self.shared]}, "managerToken": "boss"}, token="boss")
        self.assertEqual(self.reason(s, sign(sub="____manager"), uid="____manager"), REFUSED)

    def test_signing_out_revokes_earlier_tokens(self):
        s, token, of_another = self.start(), sign(), sign(device_flag=9)
        client = self.connect(s, token, flag=1)
        self.quit(s, 1)
        self.assertIsNotNone(client.wait("DISCONNECT"))
        self.refused(s, token, "revoked", flag=1)
        self.refused(s, token, "revoked", flag=9)
        self.assertEqual(self.reason(s, of_another, flag=9), ACCEPTED)
        self.quit(s, -1)
        s.kill()
        s.start()
        self.refused(s, of_another, "revoked", flag=9)
        self.assertEqual(self.reason(s, sign(), flag=1), ACCEPTED)

    def test_the_sign_out_of_any_flag_revokes_a_token_that_names_none_also_after_a_restart(self):
        s = self.start()
        for flag in 200, 255, 0, 7:
            token = sign()
            self.assertEqual(self.reason(s, token, flag=1), ACCEPTED)
            self.quit(s, flag)
            self.refused(s, token, "revoked", flag=1)
            s.kill()
            s.start()
            self.refused(s, token, "revoked", flag=1)

    def test_a_token_that_entra_dated_back_counts_from_its_real_issue(self):
        s, before = self.start(), time.time() - 300
        self.quit(s, -1)
        after = time.time() - 299.99
        for issuer in "login.microsoftonline.com/tenant/v2.0", "sts.windows.net/tenant/", "tenant.ciamlogin.com/tenant/v2.0":
            self.refused(s, sign(iss="https://" + issuer, iat=before, nbf=before), "revoked")
            self.assertEqual(self.reason(s, sign(iss="https://" + issuer, iat=after, nbf=after)), ACCEPTED)
        for issuer in None, "https://tenant.b2clogin.com/", "https://sts.windows.net.example.com/":
            self.refused(s, sign(iss=issuer, iat=after, nbf=after), "revoked")

    def test_keys_rotate_on_sighup_and_a_bad_file_changes_nothing(self):
        s, newer = self.start(), "the next secret, also 32 bytes or more"
        old, new = sign(), sign(newer)

        def reload(*keys):
            s.options["clientJwt"]["keys"] = list(keys)
            s.write_config()
            s.process.send_signal(signal.SIGHUP)

        def expect(*reasons):
            srv.eventually(lambda: self.assertEqual((self.reason(s, old), self.reason(s, new)), reasons))

        reload(self.shared, self.item("next", "HS256", newer))
        expect(ACCEPTED, ACCEPTED)
        reload(self.item("next", "HS256", "short"))
        srv.eventually(lambda: self.assertIn("32 bytes", (s.root / "logs" / "error.log").read_text()))
        expect(ACCEPTED, ACCEPTED)
        reload(self.item("next", "HS256", newer))
        expect(REFUSED, ACCEPTED)
        reload(self.item("next", "HS256", SECRET))  # only the file changes
        expect(ACCEPTED, REFUSED)
        reload()
        expect(REFUSED, REFUSED)

    def test_unusable_keys_are_named(self):
        private, public = self.pair("EC", "ec_paramgen_curve:P-384")
        for item, cause in [("file", "part is missing"), ("a:HS256:absent", "No such file"),
                            (self.item("b", "HS128", SECRET), "algorithm must"),
                            (self.item("c", "HS256", public), "PEM file is no"),
                            (self.item("d", "ES256", public), "P-256"), (self.item("e", "RS256", public), "RSA key"),
                            (self.item("f", "ES256", private), "no PEM public key"), (self.shared, "jwt.secret")]:
            done = self.command(self.start(item, start=False), "check-config", "--set", f"jwt.secret={SECRET}")
            self.assertEqual(done.returncode, 78)
            self.assertIn(cause, done.stdout)

    def test_expiry_and_revocation_survive_export_and_import(self):
        s, token = self.start(), sign()
        self.quit(s, -1)
        s.post("/user/token", {"uid": "ben", "token": "t", "expire": 1})
        s.post("/user/token/batch", {"users": [{"uid": "cleo", "token": "t", "expire": 1},
                                               {"uid": "dan", "token": "t", "expire": 600}]})
        srv.eventually(lambda: self.assertEqual(self.reason(s, "t", uid="cleo"), REFUSED))
        s.stop()
        moved, bundle = self.start(start=False), self.folder / "bundle"
        for done in self.command(s, "export", "--out", bundle), self.command(moved, "import", bundle):
            self.assertEqual(done.returncode, 0, done.stdout)
        moved.start()
        self.refused(moved, token, "revoked")
        self.refused(moved, "t", "expired", uid="ben")
        self.assertEqual(self.reason(moved, "t", uid="dan"), ACCEPTED)
        moved.post("/user/token", {"uid": "ben", "token": "t"})
        self.assertEqual(self.reason(moved, "t", uid="ben"), ACCEPTED)

    def test_close_on_expiry_closes_without_a_disconnect(self):
        closing, keeping = self.start(), self.start(closeOnExpiry=False)
        lasting = self.connect(closing, sign(), flag=1)
        for seconds in 2, 8, 32:    # a busy machine needs a longer life of the token to sign in with it
            token = sign(exp=time.time() - 60 + seconds)
            kept, closed = (wkproto.Client(server.tcp, "anna", token=token) for server in (keeping, closing))
            self.addCleanup(kept.close)
            self.addCleanup(closed.close)
            reasons = [client.wait("CONNACK")["reasonCode"] for client in (kept, closed)]
            if REFUSED not in reasons:
                break
        self.assertEqual(reasons, [ACCEPTED, ACCEPTED])
        self.assertTrue(closed.closed.wait(90))
        self.assertIsNone(closed.wait("DISCONNECT", 0.5))
        self.assertFalse(kept.closed.is_set() or lasting.closed.is_set())


if __name__ == "__main__":
    unittest.main()
