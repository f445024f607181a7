"""The verdict warns of the certificate and the authority that the links between nodes use, and follows their renewal."""
import os
import pathlib
import shutil
import subprocess
import unittest

import three
from failures import configure, faults
from three import srv

CERT, CA = "cluster.tls.certFile", "cluster.tls.caFile"
SOON, LATE = "2", "90"  # days


class LinkCertificates(three.Running, unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.serve({"cluster": {"slotCount": 1, "joinToken": "the-join-token-of-this-test"}}, count=2, start=False)
        self.node = self.cluster.nodes[0]
        self.folder: pathlib.Path = self.node.root
        for node in self.cluster.nodes:
            configure(node, {"cluster": {"tls": {key: str(self.folder / key) for key in ("caFile", "certFile", "keyFile")}}})

    def certify(self, name: str, days: str, authority: str = "") -> None:
        signer = f"-CA {authority}.pem -CAkey {authority}.key" if authority else ""
        words = f"req -x509 -newkey ed25519 -nodes -subj /CN={name} -days {days} -keyout {name}.key -out {name}.pem {signer}"
        subprocess.run(["openssl", *words.split()], cwd=self.folder, check=True, capture_output=True)

    def install(self, file: str, *sources: str) -> None:
        """All files have one modification time, as after unpacking a reproducible archive."""
        draft = self.folder / "draft"
        draft.write_text("".join((self.folder / source).read_text() for source in sources))
        os.utime(draft, (0, 0))
        shutil.move(draft, self.folder / file)

    def use(self, name: str) -> None:
        self.install("certFile", f"{name}.pem")
        self.install("keyFile", f"{name}.key")

    def assert_reported(self, *expected: tuple[str, str]) -> None:
        def check() -> None:
            reasons = self.node.call("GET", "/cluster/health")[1]["reasons"]
            self.assertEqual({(one["key"], one["subject"]) for one in reasons if one["key"].startswith("certificate")}, set(expected))

        srv.eventually(check)

    def test_a_renewal_counts_once_the_links_can_use_it(self) -> None:
        self.certify("ca", LATE)
        self.certify("old", SOON, "ca")
        self.certify("new", LATE, "ca")
        self.install("caFile", "ca.pem")
        self.use("old")
        self.cluster.start()
        self.assert_reported(("certificate_expiring", CERT))
        self.install("certFile", "new.pem")
        srv.wait_for(lambda: "certificate_kept" in self.node.tail(1000), what="the missing key to be logged")
        self.assert_reported(("certificate_expiring", CERT))
        self.install("keyFile", "new.key")
        self.assert_reported()

    def test_the_authority_that_has_signed_counts_and_is_replaced_without_a_restart(self) -> None:
        for name, days in ("old-ca", SOON), ("new-ca", LATE):
            self.certify(name, days)
            self.certify(name.removesuffix("-ca"), LATE, name)
        self.install("caFile", "old-ca.pem", "new-ca.pem")
        self.use("old")
        clocks = [faults(node) for node in self.cluster.nodes]
        self.cluster.start()
        self.assert_reported(("certificate_expiring", CA))
        for clock in clocks:
            clock.step_clock(3 * 86400)
        self.assert_reported(("certificate_expired", CA))
        self.use("new")
        self.assert_reported()
        self.install("caFile", "new-ca.pem")
        other = self.cluster.nodes[1]
        other.kill()
        other.launch()
        self.cluster.wait()


if __name__ == "__main__":
    unittest.main()
