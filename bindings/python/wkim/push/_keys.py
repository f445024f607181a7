"""Reads private keys in the forms that tools print and that secret stores leave behind."""
# mypy: disable-error-code="import-not-found,import-untyped"
import base64
import re
from typing import Any

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ._config import Config, blame, decode, read_bytes

PEM = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----", re.DOTALL)
# A label and its value, in plain text, JSON, a JSON Web Key or a file of environment variables.
PRIVATE = re.compile(r"""(?:private[ _-]?key|"d)["']?\s*[:=]\s*["']?([\w+/-]+)""", re.IGNORECASE)
PUBLIC = re.compile(r"""public[ _-]?key["']?\s*[:=]\s*["']?([\w+/-]+)""", re.IGNORECASE)
SCALAR_SIZES, POINT_SIZE = (31, 32), 65  # some tools drop a leading zero


def _base64(text: str) -> bytes:
    """Takes both alphabets, and returns nothing for other text."""
    text = "".join(text.split()).strip("\"'").rstrip("=")
    try:
        return base64.b64decode(text.replace("-", "+").replace("_", "/") + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        return b""


def _from_der(data: bytes) -> Any:
    try:
        return serialization.load_der_private_key(data, None)
    except TypeError:
        raise ValueError("the key is encrypted; remove its password with `openssl pkey`") from None
    except (ValueError, UnsupportedAlgorithm):
        return None


def _from_pem(text: str) -> Any:
    blocks = dict(PEM.findall(text))
    if not blocks:
        raise ValueError("the key is cut off: its END line is missing")
    body = next((body for label, body in blocks.items() if label.endswith("PRIVATE KEY")), None)
    if body is None:
        raise ValueError(f"holds a {next(iter(blocks)).lower()}, but the private key is needed")
    if "ENCRYPTED" in body:
        raise ValueError("the key is encrypted; remove its password with `openssl pkey`")
    if key := _from_der(_base64(body)):
        return key
    raise ValueError("the text between the key's BEGIN and END lines is damaged")


def public_point(key: Any) -> bytes:
    return bytes(key.public_key().public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint))


def parse(text: str) -> Any:
    """Returns a private key of any algorithm, or None if the text does not look like one."""
    text = re.sub(r"\\+[nr]", "\n", text).replace("\\/", "/")
    if "-----BEGIN" in text:
        return _from_pem(text)
    private, public = PRIVATE.search(text), PUBLIC.search(text)
    data = _base64(private[1] if private else text)
    if b"-----BEGIN" in data:
        return _from_pem(data.decode(errors="replace"))
    if (public and not private) or len(data) == POINT_SIZE:
        raise ValueError("holds a public key, but the private key is needed")
    if len(data) not in SCALAR_SIZES:
        return _from_der(data)
    try:
        key = ec.derive_private_key(int.from_bytes(data, "big"), ec.SECP256R1())
    except ValueError:
        return None
    if public and _base64(public[1]) != public_point(key):
        raise ValueError("the public and the private key in it are not a pair")
    return key


def read_p256(config: Config, name: str, expected: str) -> Any:
    with blame(name):
        data = read_bytes(config, name)
        key = _from_der(data) or parse(decode(data, config[name]))
        if not key:
            raise ValueError(f"holds no private key; it must be {expected}")
        if not isinstance(key, ec.EllipticCurvePrivateKey) or not isinstance(key.curve, ec.SECP256R1):
            raise ValueError(f"must hold a P-256 private key, such as {expected}")
        return key


def pem(key: Any) -> str:
    return str(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                 serialization.NoEncryption()).decode())
