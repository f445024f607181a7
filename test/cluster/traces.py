"""Finds texts in the files of a node, also in compressed tables, backups and bundles, and in base64."""
import base64
import contextlib
import ctypes
import gzip
import pathlib
import re
import secrets
import string
import struct
from collections.abc import Iterable, Iterator

LZ4, SNAPPY = ctypes.CDLL("liblz4.so.1"), ctypes.CDLL("libsnappy.so.1")
BLOCK_BYTES_MAX = 1 << 21
TRAILER_BYTES = 5   # behind each block of a table: its kind of compression (0 or 4), and a checksum


class Text:
    """A text with a word that occurs nowhere else. Compression hides the word, because its halves come before it."""

    def __init__(self) -> None:
        first, second = ("".join(secrets.choice(string.ascii_lowercase) for _ in range(n)) for n in (14, 8))
        self.content = f"x{first} y{second} {first}{second}" + " and so on" * 20
        # The search index stores only the part of a word that differs from the word before it.
        self.word = (first[8:] + second).encode()
        self.forms = [self.word, *(base64.b64encode(self.word[skip:skip + 12]) for skip in range(3))]


def table_blocks(data: bytes) -> Iterator[bytes]:
    """Tries every place where a block can begin, so it also finds what the index does not name."""
    out, source = ctypes.create_string_buffer(BLOCK_BYTES_MAX), ctypes.create_string_buffer(data, len(data))
    for at in (0, *(found.start() + TRAILER_BYTES for found in re.finditer(b"[\0\4]", data))):
        size = 0
        for n, byte in enumerate(data[at:at + 3]):
            size |= (byte & 127) << 7 * n
            if byte < 128:
                start = at + n + 1
                if size and LZ4.LZ4_decompress_safe_partial(ctypes.byref(source, start), out, len(data) - start, size, size) == size:
                    yield ctypes.string_at(out, size)
                break


def backup_frames(data: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(data):
        length = struct.unpack_from(">I", data, at)[0]
        frame, size = data[at + 8:at + 8 + length], ctypes.c_size_t()
        at += 8 + length
        if frame:
            assert SNAPPY.snappy_uncompressed_length(frame, ctypes.c_size_t(length), ctypes.byref(size)) == 0
            out = ctypes.create_string_buffer(size.value)
            assert SNAPPY.snappy_uncompress(frame, ctypes.c_size_t(length), out, ctypes.byref(size)) == 0
            yield out.raw


def contents(path: pathlib.Path) -> bytes:
    """The file's bytes, and behind them all that they decompress to."""
    data = path.read_bytes().rstrip(b"\0") if path.suffix in (".seg", ".old") else path.read_bytes()
    if path.suffix == ".sst":
        return b"".join([data, *table_blocks(data)])
    if path.suffix == ".backup":
        return b"".join([data, *backup_frames(data)])
    return gzip.decompress(data) if path.suffix == ".gz" else data


def find(folders: Iterable[pathlib.Path], texts: dict[str, Text]) -> dict[str, list[str]]:
    """The files that hold each text, by its name. Texts that are nowhere are left out."""
    found: dict[str, list[str]] = {}
    for path in (path for folder in folders for path in folder.rglob("*")):
        with contextlib.suppress(FileNotFoundError):
            data = contents(path) if path.is_file() else b""
            for name, text in texts.items():
                if any(form in data for form in text.forms):
                    found.setdefault(name, []).append(str(path))
    return found
