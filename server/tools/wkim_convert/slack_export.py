"""The files of a Slack export, in a ZIP file or a folder. Nothing is unpacked to the disk, and nothing outside is read."""

from __future__ import annotations

import contextlib
import functools
import io
import json
import os
import re
import stat
import unicodedata
import zipfile
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path, PurePosixPath
from typing import IO, Any

from .account import Unreadable, quoted

FILE_BYTES_MAX = 256 << 20  # of one JSON file, which is parsed in memory
EXPANSION_MAX = 200  # Slack's JSON compresses about 10 to 30 times
UTF8_NAME, ENCRYPTED = 0x800, 0x1

Files = dict[PurePosixPath, Callable[[], IO[bytes]]]


def normal(name: str) -> str:
    """macOS stores accented letters in another form than Slack's lists have."""
    return unicodedata.normalize("NFC", name)


def is_data(path: PurePosixPath) -> bool:
    """slackdump keeps users' uploads in __uploads, and one of them could be named like a list of chats."""
    return path.suffix == ".json" and not path.name.startswith("._") and not {"__MACOSX", "__uploads"} & set(path.parts)


def entry_name(entry: zipfile.ZipInfo) -> str:
    """Slack writes names in UTF-8, but does not always say so."""
    name = entry.filename
    if not entry.flag_bits & UTF8_NAME:
        with contextlib.suppress(UnicodeError):
            name = name.encode("cp437").decode()
    return normal(name).replace("\\", "/")


def zip_files(archive: zipfile.ZipFile, source: Path) -> Files:
    limit = max(FILE_BYTES_MAX, EXPANSION_MAX * source.stat().st_size)
    if (total := sum(entry.file_size for entry in archive.infolist())) > limit:
        raise ValueError(f"{source} unpacks to {total >> 20} MiB, beyond the limit of {FILE_BYTES_MAX >> 20} MiB or "
                         f"{EXPANSION_MAX} times its size; if you trust it, unpack it and name the folder")
    files: Files = {}
    for entry in archive.infolist():
        name = entry_name(entry)
        path = PurePosixPath(name)
        if ".." in path.parts or re.match(r"/|[A-Za-z]:/", name) or stat.S_ISLNK(entry.external_attr >> 16):
            raise ValueError(f"{source} names a path outside itself, or has a link: {quoted(name)}")
        if entry.is_dir() or not is_data(path):
            continue
        # Python can bound the output of these two methods only.
        if entry.flag_bits & ENCRYPTED or entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            raise ValueError(f"{source} is encrypted, or not compressed as Slack does it: unpack it and name the folder")
        if path in files:
            raise ValueError(f"{source} has two files with the name {quoted(name)}")
        if entry.file_size > FILE_BYTES_MAX:
            raise ValueError(f"{quoted(name)} in {source} is beyond the limit of {FILE_BYTES_MAX >> 20} MiB for a file")
        files[path] = functools.partial(archive.open, entry)
    return files


def folder_files(source: Path) -> Files:
    def fail(error: OSError) -> None:
        raise error

    files: Files = {}
    for folder, folders, names in os.walk(source, onerror=fail):
        for name in folders + names:
            file = Path(folder, name)
            path = PurePosixPath(normal(file.relative_to(source).as_posix()))
            if file.is_symlink():
                raise ValueError(f"{source} has a link, which could name a path outside it: {quoted(str(path))}")
            if is_data(path) and file.is_file():
                files[path] = functools.partial(io.FileIO, file)
    return files


@contextlib.contextmanager
def opened(source: Path) -> Iterator[Files]:
    if source.is_dir():
        yield folder_files(source)
        return
    try:
        archive = zipfile.ZipFile(source)
    except (zipfile.BadZipFile, NotImplementedError) as error:
        raise ValueError(f"{source} is neither a folder nor a complete ZIP file: {error}") from None
    with archive:
        yield zip_files(archive, source)


def load(files: Files, path: PurePosixPath) -> list[Any]:
    """Every file that matters holds an array."""
    try:
        with files[path]() as file:
            data = bytearray()
            while len(data) <= FILE_BYTES_MAX and (block := file.read(1 << 20)):
                data += block
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError):
        raise Unreadable("a file of the archive is damaged") from None
    if len(data) > FILE_BYTES_MAX:
        raise ValueError(f"{quoted(str(path))} is beyond the limit of {FILE_BYTES_MAX >> 20} MiB for a file")
    try:
        items = json.loads(data)
    except (ValueError, RecursionError) as error:
        raise Unreadable("a file is not valid JSON", str(error)) from None
    if items is None:  # as exporters in Go write an empty list
        return []
    if not isinstance(items, list):
        raise Unreadable("a file holds no JSON array")
    return items
