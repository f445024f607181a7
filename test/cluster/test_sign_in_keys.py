"""The verdict names a node that accepts other JWTs than the rest, and allows for a rotation."""
import signal
import unittest

import three

# isort: split
import server as srv
from test_jwt import ACCEPTED, Keys, sign

NEXT = "the next secret, of at least 32 bytes"


class SignInKeys(Keys, three.Running, unittest.TestCase):
    def setUp(self):
        super().setUp()
        self.settings = {"keys": [self.shared], "audience": "chat"}
        self.nodes = self.serve({"clientJwt": self.settings, "cluster": {"slotCount": 6}}).nodes

    def reload(self, node, **changes):
        node.options["clientJwt"] = {**self.settings, **changes}
        node.write_config()
        node.process.send_signal(signal.SIGHUP)

    def expect(self, *expected):
        """Every node's verdict has exactly these: the node, the setting and the severity."""
        def check():
            for node in self.nodes:
                reasons = node.call("GET", "/cluster/health")[1]["reasons"]
                self.assertEqual([(r["node"], r["subject"], r["severity"]) for r in reasons if r["key"] == "sign_in_differs"],
                                 list(expected))
        srv.eventually(check)

    def test_the_odd_node_is_named(self):
        self.expect()
        (self.folder / "other").write_text(NEXT)
        for change, setting in (({"keys": [f"shared:HS256:{self.folder / 'other'}"]}, "keys"),
                                ({"keys": [self.item("renamed", "HS256", (self.folder / "shared").read_text())]}, "keys"),
                                ({"audience": "caht"}, "audience"), ({"uidClaim": "oid"}, "uidClaim")):
            self.reload(self.nodes[2], **change)
            self.expect((1003, f"clientJwt.{setting}", "degraded"))
            self.reload(self.nodes[2])
            self.expect()

    def test_a_rotation_is_a_notice_until_a_token_needs_the_missing_key(self):
        both = [self.shared, self.item("next", "HS256", NEXT)]
        for node in self.nodes[:2]:
            self.reload(node, keys=both)
        self.expect((1003, "clientJwt.keys", "notice"))
        srv.wait_for(lambda: any(self.reason(self.nodes[0], sign(NEXT, sub=f"user{i}", aud="chat"), f"user{i}") == ACCEPTED
                                 for i in range(20)))
        self.expect((1003, "clientJwt.keys", "degraded"))
        self.reload(self.nodes[2], keys=both)
        self.expect()

    def test_the_form_of_a_key_file_makes_no_difference(self):
        for algorithm, kind, option in ("ES256", "EC", "ec_paramgen_curve:P-256"), ("RS256", "RSA", "rsa_keygen_bits:2048"):
            public, other = self.pair(kind, option)[1], self.pair(kind, option)[1]
            forms = [public, public.replace("\n", "\r\n"), other]
            for node, text in zip(self.nodes, forms, strict=True):
                (node.root / "key").write_text(text)
                self.reload(node, keys=[f"app:{algorithm}:{node.root / 'key'}"])
            self.expect((1003, "clientJwt.keys", "degraded"))
            (self.nodes[2].root / "key").write_text("".join(public.splitlines()[1:-1]))
            self.nodes[2].process.send_signal(signal.SIGHUP)
            self.expect()


if __name__ == "__main__":
    unittest.main()
