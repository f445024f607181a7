"""The protocol between nodes for tests, as lib/peer speaks it: frames, hellos and proofs."""
import hashlib
import hmac
import os
import struct

HELLO, PROOF, REFUSE, PING, SLOTS = 1, 2, 3, 4, 16


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def frame(kind, body, cls=0, cut=0, length=None):
    """As lib/peer writes it."""
    head = struct.pack(">IBBH", len(body) if length is None else length, cls, cut, kind)
    return head + struct.pack(">I", crc32c(head + body)) + body


def hello(node, **more):
    """What a node says of itself; `more` replaces fields."""
    h = {"magic": 0x574b4c4b, "min": 2, "max": 2, "generation": 0, "level": 10, "cluster": bytes(16),
         "uuid": os.urandom(16), "boot": 1, "position": 0, "clock": 0, "dial": 1, "joins": 0, "token": 1, "notes": b"",
         **more}
    return struct.pack(">IHHHII16s16sQQQQQB16s", h["magic"], h["min"], h["max"], node, h["generation"], h["level"],
                       h["cluster"], h["uuid"], h["boot"], h["position"], h["clock"], h["dial"], h["joins"],
                       h["token"], os.urandom(16)) + struct.pack(">HH", 0, len(h["notes"])) + h["notes"]


def proof(token, own, theirs, voids=0):
    text = struct.pack(">BQQ", 1, voids, len(own))
    return text[1:9] + hmac.new(token, text + own + theirs, hashlib.sha256).digest()
