"""Finds the encoding of a table.

Unicode can be recognised. Three legacy encodings are taken if no other common one reads the file as ordinary text,
and the result is shown to the user. In any other case the user gets the candidates, and has to name one."""

from __future__ import annotations

import codecs
import itertools
import os
import re
from collections.abc import Iterator
from pathlib import Path

from . import code_pages
from .account import Account, quoted
from .code_pages import decoded

MARKS = ((codecs.BOM_UTF32_LE, "utf-32"), (codecs.BOM_UTF32_BE, "utf-32"), (codecs.BOM_UTF16_LE, "utf-16"),
         (codecs.BOM_UTF16_BE, "utf-16"), (codecs.BOM_UTF8, "utf-8-sig"))
OTHER_FILES = {b"PK\x03\x04": "a spreadsheet or a ZIP file", b"\xd0\xcf\x11\xe0": "a spreadsheet",
               b"\x1f\x8b": "compressed", b"SQLite format": "a database"}
SAMPLE_BYTES = 1 << 20
TAKEN_UNASKED = "cp1252", "gb18030", "cp932"


def lines_beyond_ascii(path: Path) -> Iterator[tuple[int, bytes]]:
    with path.open("rb") as file:
        for number, line in enumerate(iter(lambda: file.readline(16 * SAMPLE_BYTES), b""), 1):
            if not line.isascii():
                yield number, line


def is_utf8(path: Path) -> bool:
    decoder = codecs.getincrementaldecoder("utf-8")()
    with path.open("rb") as file:
        try:
            while block := file.read(SAMPLE_BYTES):
                decoder.decode(block)
            decoder.decode(b"", final=True)
        except UnicodeError:
            return False
    return True


def example(line: bytes, encodings: list[str]) -> list[str]:
    """Each encoding's reading of a line, from shortly before the first character in which they differ."""
    texts = [line.decode(encoding, "replace").rstrip() for encoding in encodings]
    same = len(os.path.commonprefix(texts)) if len(texts) > 1 else len(re.split(b"[\x80-\xff]", line)[0])
    start = re.sub(r"\w{0,20}$", "", texts[0][:same])
    return [quoted(text[len(start):][:40]) for text in texts]


def legacy_encoding(path: Path, account: Account) -> str:
    lines, size = [], 0
    for number, line in itertools.islice(lines_beyond_ascii(path), 2000):
        lines.append((number, line))
        if (size := size + len(line)) > SAMPLE_BYTES:
            break
    if sum(bool(decoded(line, "utf-8")) for _, line in lines) >= len(lines) / 2:
        return "utf-8"  # with damaged rows, which are then refused one by one
    sample = b"".join(line for _, line in lines)
    fitting = code_pages.fitting(sample)
    if len(fitting) == 1 and fitting[0] in TAKEN_UNASKED:
        number, line = lines[0]
        account.notes.append(f"{path} is read as {fitting[0]}, so that line {number} has {example(line, fitting)[0]}; "
                             "if that is wrong, give --encoding")
        return fitting[0]
    offered = fitting or code_pages.likely(sample)
    number, line = max(lines, key=lambda item: len({decoded(item[1], name) for name in offered}))
    choices = "".join(f"\n  --encoding {name:<8} {text}" for name, text in zip(offered, example(line, offered)))
    raise ValueError(f"{path}, line {number}, is not UTF-8: name the file's encoding, after checking that it gives the "
                     f"right text:{choices}")


def encoding_of(path: Path, named: str | None, account: Account) -> str:
    """A byte-order mark, or text that is valid UTF-8, outranks `named`, which stands for all files of a conversion."""
    with path.open("rb") as file:
        start = file.read(4096)
    for mark, kind in OTHER_FILES.items():
        if start.startswith(mark):
            raise ValueError(f"{path} is {kind}: save the table as CSV or JSON Lines")
    for mark, encoding in MARKS:
        if start.startswith(mark):
            return encoding
    if start.count(0) > len(start) / 8:
        return named or ("utf-16-le" if start[1::2].count(0) > start[0::2].count(0) else "utf-16-be")
    if is_utf8(path):
        return "utf-8"
    return named or legacy_encoding(path, account)
