"""Carries the files that the owner has downloaded. Each becomes a message of its own, and a copy in the bundle.

A file's id contains the sequence number of its message, which is known only after the sort. Until then, the payload
has the file's checksum in its place."""

from __future__ import annotations

import hashlib
import json
import mimetypes
import os
import re
import shutil
from pathlib import Path
from typing import NamedTuple

from . import pictures
from .account import Unreadable

FOLDER = "files"
PICTURE, FILE = 2, 8
CONTENT_TYPE = re.compile(r"[\w.+-]{1,100}/[\w.+-]{1,150}", re.ASCII)
WEB_PAGE = re.compile(rb"(\xef\xbb\xbf)?\s*<(!doctype html|html)", re.IGNORECASE)
# Programs also save web pages as .doc and .xls, so these are not among them.
NO_WEB_PAGE = re.compile(r"(image|audio|video)/.+|application/(pdf|zip|vnd\.(openxmlformats|oasis).+)")
OFFICE_ENDINGS = ".docx", ".xlsx", ".pptx"  # Python knows their types only from the system's list


class WrongFile(Exception):
    """The download is not the file that the message had."""


class Attachment(NamedTuple):
    path: str
    sha256: str
    size: int
    content_type: str


def file_id(file: Attachment, sender: str, channel: bytes, seq: int, old_id: str | None) -> str:
    """As the server makes it: the uploader, the channel, and the last message before the upload."""
    uploader, place, rest = (hashlib.sha256(part).hexdigest()
                             for part in (sender.encode(), channel, (file.sha256 + (old_id or "")).encode()))
    return f"{uploader[:32]}/{place[:32]}/{seq - 1:012x}{rest[:20]}"


def put(file: Attachment, bundle: Path) -> None:
    target = bundle / FOLDER / file.sha256
    target.parent.mkdir(exist_ok=True)
    if not target.exists():
        try:
            os.link(file.path, target)
        except OSError:
            shutil.copyfile(file.path, target)


class Downloads:
    """The folder of --files. No name leads out of it."""

    def __init__(self, folder: Path) -> None:
        if not folder.is_dir():
            raise ValueError(f"--files {folder} is not a folder; unpack an archive first")
        self.named, self.folder = folder, folder.resolve()
        self.complete = True  # no message so far has a file that exists and is not here

    def read(self, relative: str, name: str, content_type: str = "", stated_size: int = 0) -> tuple[bytes, Attachment] | None:
        """Returns the payload and the file, or None if there is no such file or it is empty. Raises WrongFile."""
        path = Path(os.path.realpath(self.folder / relative.replace("\0", "")))
        if not path.is_relative_to(self.folder):
            raise Unreadable("a file is outside the folder of --files", relative)
        if not os.path.isfile(path) or not (size := path.stat().st_size):
            return None
        with path.open("rb") as file:
            start = file.read(1 << 20)
            digest = hashlib.sha256(start)
            while block := file.read(1 << 20):
                digest.update(block)
        content: dict[str, object] = {"type": FILE, "url": digest.hexdigest(), "name": name, "size": size}
        if picture := pictures.describe(start):
            content_type = picture.content_type
            content.update(type=PICTURE, width=picture.width, height=picture.height)
        elif not CONTENT_TYPE.fullmatch(content_type):
            content_type = mimetypes.guess_type("file" + Path(name).suffix)[0] or "application/octet-stream"
        is_binary = NO_WEB_PAGE.fullmatch(content_type) or name.lower().endswith(OFFICE_ENDINGS)
        if size != stated_size and is_binary and WEB_PAGE.match(start):
            raise WrongFile(f"a file in {self.named} is a web page, such as one that asks the downloader to sign in")
        if stated_size not in (0, size):
            raise WrongFile(f"a file in {self.named} does not have the size that the export states")
        payload = json.dumps(content, ensure_ascii=False, separators=(",", ":")).encode(errors="replace")
        return payload, Attachment(str(path), digest.hexdigest(), size, content_type)

    def by_slack_id(self) -> dict[str, list[tuple[str, str]]]:
        """The path and name of each copy. slackdump saves a file as __uploads/ID/NAME, or as CHANNEL/attachments/ID-NAME."""
        def fail(error: OSError) -> None:
            raise error

        found: dict[str, list[tuple[str, str]]] = {}
        for folder, _, names in os.walk(self.folder, onerror=fail):
            for name in sorted(names):
                in_own_folder = re.fullmatch(r"(F[A-Z0-9]+)", os.path.basename(folder))
                slack_id = in_own_folder or re.match(r"(F[A-Z0-9]+)-", name)
                if slack_id and name != ".DS_Store" and not name.startswith("._"):
                    found.setdefault(slack_id[1], []).append((os.path.join(folder, name), name if in_own_folder else name[slack_id.end():]))
        return found
