"""The certificates with which the nodes know each other, and the authority that signs them.

A renewal signs the authority's certificate again with the same key and name. Old and new certificates therefore
accept each other, and the nodes can get theirs in any order.
"""

from __future__ import annotations

import secrets
import tempfile
from pathlib import Path

from . import system
from .layout import STATE_DIR, Layout

AUTHORITY_KEY = STATE_DIR / "authority.key"
NODE_DAYS, AUTHORITY_DAYS = 5 * 365, 10 * 365
EXTENSIONS = """[req]
distinguished_name = name
[name]
[authority]
basicConstraints = critical, CA:TRUE, pathlen:0
keyUsage = critical, keyCertSign
subjectKeyIdentifier = hash
[node]
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = serverAuth, clientAuth
authorityKeyIdentifier = keyid
"""


def new_key() -> bytes:
    return system.run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256").encode()


def authority_key(layout: Layout) -> bytes | None:
    """Every machine of a cluster has the key, so that any of them can admit a new one. A single server has none yet."""
    key = system.read(AUTHORITY_KEY)
    if not key and layout.authority.exists():
        raise system.Failure(f"this machine lacks {AUTHORITY_KEY}. Run `wkim-setup` on a machine that has it, such as the "
                             "cluster's first, and then `wkim-setup join` here, with the file that it writes")
    return key


def issue(authority_key: bytes, addresses: list[str]) -> tuple[bytes, dict[str, bytes]]:
    """Returns the authority's certificate, and each node's certificate with its key, so that the two change as one."""
    with tempfile.TemporaryDirectory(prefix="wkim-setup-") as folder:
        settings, signer, authority, key, request, certificate = (Path(folder, str(number)) for number in range(6))
        settings.write_text(EXTENSIONS)
        signer.write_bytes(authority_key)
        system.run("openssl", "req", "-config", settings, "-x509", "-extensions", "authority", "-key", signer,
                   "-subj", "/CN=wkim cluster authority", "-days", AUTHORITY_DAYS, "-out", authority)
        nodes = {}
        for address in addresses:
            key.write_bytes(new_key())
            system.run("openssl", "req", "-config", settings, "-new", "-key", key, "-subj", f"/CN={address}", "-out", request)
            system.run("openssl", "x509", "-req", "-in", request, "-CA", authority, "-CAkey", signer, "-days", NODE_DAYS,
                       "-set_serial", secrets.randbits(127), "-extfile", settings, "-extensions", "node", "-out", certificate)
            nodes[address] = certificate.read_bytes() + key.read_bytes()
        return authority.read_bytes(), nodes
