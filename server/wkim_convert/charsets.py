"""Finds the encoding of a table.

Unicode can be recognised. A legacy encoding is taken only if it is the single one in which the file reads as ordinary
text, and the result is shown to the user. In any other case the user has to name it."""

from __future__ import annotations

import codecs
import itertools
import re
from collections.abc import Iterator
from pathlib import Path

from .account import Account, quoted

MARKS = ((codecs.BOM_UTF32_LE, "utf-32"), (codecs.BOM_UTF32_BE, "utf-32"), (codecs.BOM_UTF16_LE, "utf-16"),
         (codecs.BOM_UTF16_BE, "utf-16"), (codecs.BOM_UTF8, "utf-8-sig"))
OTHER_FILES = {b"PK\x03\x04": "a spreadsheet or a ZIP file", b"\xd0\xcf\x11\xe0": "a spreadsheet",
               b"\x1f\x8b": "compressed", b"SQLite format": "a database"}
SAMPLE_BYTES = 1 << 20
NOT_WESTERN = re.compile(r"[À-ÿ]{4}|[A-Za-z][¹³¼½¾¿¶±¤¦¨¯¸×÷][a-z]|[\x81\x8d\x8f\x90\x9d]")
CHINESE = re.compile(r"[\u4e00-\u9fff]")


def decoded(data: bytes, encoding: str) -> str:
    try:
        return data.decode(encoding)
    except UnicodeError:
        return ""


def is_western(sample: bytes) -> bool:
    text = decoded(sample, "cp1252")
    return bool(text) and not NOT_WESTERN.search(text) and not re.search(r"[^\x00-\x7f\xa0]{5}", text)


def is_chinese(sample: bytes) -> bool:
    """Nearly all characters are common ones, and most stand beside another, unlike two accents within a word."""
    text = decoded(sample, "gb18030")
    codes = [letter.encode("gb18030") for letter in CHINESE.findall(text)]
    common = [code[0] for code in codes if 0xB0 <= code[0] <= 0xD7 and code[1] >= 0xA1]
    could_be_korean = bool(decoded(sample, "euc-kr")) and len(common) > 8 and max(common) <= 0xC8
    within_words = len(re.findall(r"[A-Za-z][\u4e00-\u9fff][A-Za-z]", text))
    return bool(codes) and len(common) >= 0.8 * len(codes) and within_words < len(codes) / 2 and not could_be_korean


def is_japanese(sample: bytes) -> bool:
    text = decoded(sample, "cp932")
    return len(re.findall(r"[\u3041-\u30ff]", text)) > len(re.findall(r"[^\x00-\x7f]", text)) / 4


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


def legacy_encoding(path: Path, account: Account) -> str:
    lines, size = [], 0
    for number, line in itertools.islice(lines_beyond_ascii(path), 2000):
        lines.append((number, line))
        if (size := size + len(line)) > SAMPLE_BYTES:
            break
    if sum(bool(decoded(line, "utf-8")) for _, line in lines) >= len(lines) / 2:
        return "utf-8"  # with damaged rows, which are then refused one by one
    sample = b"".join(line for _, line in lines)
    tests = {"cp1252": is_western, "gb18030": is_chinese, "cp932": is_japanese}
    fitting = [name for name, fits in tests.items() if fits(sample)]
    number, line = lines[0]
    if len(fitting) != 1:
        raise ValueError(f"{path}, line {number}, is not UTF-8: name the file's encoding with --encoding, such as "
                         f"{' or '.join(fitting or ('cp1252', 'gb18030'))}")
    example = re.findall(r"\w{0,20}[^\x00-\x7f]\w{0,20}", line.decode(fitting[0]))[0]
    account.notes.append(f"{path} is read as {fitting[0]}, so that line {number} has {quoted(example)}; "
                         "if that is wrong, give --encoding")
    return fitting[0]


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
