"""Reads the size of a picture that every browser shows, so that apps can reserve its space. It needs no package."""

from __future__ import annotations

import re
import struct
from typing import NamedTuple

# EXIF orientations 5 to 8 turn a photo by a quarter. The tag comes in either byte order.
TURNED = re.compile(rb"\x01\x12\0\x03\0\0\0\x01\0[\x05-\x08]|\x12\x01\x03\0\x01\0\0\0[\x05-\x08]")
JPEG_EXIF, JPEG_FRAMES = 0xE1, (0xC0, 0xC1, 0xC2)


class Picture(NamedTuple):
    content_type: str
    width: int
    height: int


def jpeg_size(data: bytes) -> tuple[int, int]:
    at, turned = 2, False
    while data[at + 1] not in JPEG_FRAMES:
        end = at + 2 + struct.unpack_from(">H", data, at + 2)[0]
        turned = turned or (data[at + 1] == JPEG_EXIF and bool(TURNED.search(data, at, end)))
        at = end
    height, width = struct.unpack_from(">HH", data, at + 5)
    return (height, width) if turned else (width, height)


def webp_size(data: bytes) -> tuple[int, int]:
    if data[12:16] == b"VP8X":
        return int.from_bytes(data[24:27], "little") + 1, int.from_bytes(data[27:30], "little") + 1
    if data[12:16] == b"VP8L":
        (bits,) = struct.unpack_from("<I", data, 21)
        return (bits & 0x3FFF) + 1, (bits >> 14 & 0x3FFF) + 1
    width, height = struct.unpack_from("<HH", data, 26)
    return width & 0x3FFF, height & 0x3FFF


def describe(start: bytes) -> Picture | None:
    """`start` is the beginning of a file. Returns None for any other file, and for a picture that ends too early."""
    try:
        if start.startswith(b"\x89PNG\r\n\x1a\n"):
            return Picture("image/png", *struct.unpack_from(">II", start, 16))
        if start.startswith((b"GIF87a", b"GIF89a")):
            return Picture("image/gif", *struct.unpack_from("<HH", start, 6))
        if start.startswith(b"\xff\xd8\xff"):
            return Picture("image/jpeg", *jpeg_size(start))
        if start.startswith(b"RIFF") and start[8:12] == b"WEBP":
            return Picture("image/webp", *webp_size(start))
    except (struct.error, IndexError):
        pass
    return None
