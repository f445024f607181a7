#!/usr/bin/env python3
"""check-config and the start judge certificate files alike."""

import subprocess
import unittest

import server as srv

USERS = {
    "wssConfig": (["wssAddr=wss://127.0.0.1:{wss}"], ["certFile", "keyFile"]),
    "cluster.tls": (["cluster.joinToken=secret"], ["caFile", "certFile", "keyFile"]),
    "outbound": ([], ["caFile"]),
    "webhook.grpcTls": (["webhook.grpcAddr=127.0.0.1:{wss}"], ["caFile", "certFile", "keyFile"]),
}
GOOD = {"caFile": "cert.pem", "certFile": "cert.pem", "keyFile": "key.pem"}
BAD = [("caFile", "ca.der", "PEM"), ("certFile", "joined.pem", "chain"), ("keyFile", "locked.pem", "is encrypted"),
       ("keyFile", "other.pem", "belongs to the certificate")]


class Files(srv.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.node = self.serve({"cluster": {"slotCount": 1}}, start=False)
        text = srv.certificate(self.node.root)[0].read_text()
        (self.node.root / "joined.pem").write_text(text + text.strip() + text)
        for words in ("x509 -in cert.pem -outform DER -out ca.der", "genpkey -algorithm ed25519 -out other.pem",
                      "pkey -in key.pem -aes128 -passout pass:abcd -out locked.pem"):
            subprocess.run(["openssl", *words.split()], cwd=self.node.root, check=True)

    def run_with(self, group: str, *words: str, **files: str) -> subprocess.CompletedProcess[str]:
        needs, keys = USERS[group]
        settings = [s.format(**self.node.ports) for s in needs] + [f"{group}.{k}={(GOOD | files)[k]}" for k in keys]
        command = [srv.PROGRAM, *words, "-c", "wk.json", *(word for s in settings for word in ("--set", s))]
        return subprocess.run(command, cwd=self.node.root, input="abcd\n", text=True, timeout=120, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)

    def test_both_name_the_file_and_the_cause(self) -> None:
        for group, (_, keys) in USERS.items():
            self.assertEqual(self.run_with(group, "check-config").returncode, 0)
            for key, file, cause in (row for row in BAD if row[0] in keys):
                for words in ["check-config"], []:
                    with self.subTest(group=group, file=file, words=words):
                        done = self.run_with(group, *words, **{key: file})
                        self.assertGreater(done.returncode, 0)
                        self.assertRegex(done.stdout, f"{group}.{key}: .*{file}.*{cause}")
                        self.assertNotIn("Enter", done.stdout)

    def test_the_warning_of_an_expiry_follows_its_key(self) -> None:
        for hours, warns in (24, False), (72, True):
            done = self.run_with("wssConfig", "check-config", "--set", f"manager.certificateWarning={hours}h")
            self.assertEqual("expires within" in done.stdout, warns, done.stdout)

    def test_a_strict_start_is_stopped_at_most_14_days_early(self) -> None:
        subprocess.run("openssl x509 -in cert.pem -key key.pem -days 20 -out later.pem".split(), cwd=self.node.root, check=True)
        done = self.run_with("wssConfig", "check-config", "--set", "manager.certificateWarning=30d", certFile="later.pem")
        self.assertEqual((done.returncode, "expires within" in done.stdout), (0, False), done.stdout)


if __name__ == "__main__":
    unittest.main()
