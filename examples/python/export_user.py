#!/usr/bin/env python3
"""Writes one user's profile, chats and files into a ZIP file, as far as that user may see them.

usage: [WKIM_API=http://127.0.0.1:5001] WKIM_TOKEN=... python3 export_user.py UID FILE.zip
"""
from __future__ import annotations

import base64
import json
import mimetypes
import os
import re
import shutil
import sys
import tempfile
import time
import unicodedata
import urllib.error
import urllib.request
import zipfile
from collections.abc import Iterator
from typing import Any

Object = dict[str, Any]

API, TOKEN = os.environ.get("WKIM_API", "http://127.0.0.1:5001"), os.environ.get("WKIM_TOKEN", "")
FILE_ID = re.compile(r"[0-9a-f]{32}(/[0-9a-f]{32}){2}")  # any other `url` is a stranger's text, and is never fetched
ENDINGS = {"image/webp": ".webp", "image/avif": ".avif", "audio/webm": ".weba", "audio/mp4": ".m4a"}  # not every Python knows these


def call(path: str, **body: Any) -> Any:
    """The body names the user, so the server answers as if they had asked."""
    request = urllib.request.Request(API + path, json.dumps(body).encode(), {"token": TOKEN})
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.load(response)


def conversations(uid: str) -> Iterator[Object]:
    page: Object = {"done": False, "next_cursor": ""}
    while not page["done"]:
        page = call("/conversation/list", uid=uid, cursor=page["next_cursor"], include_profiles=True)
        if page["unresolved"]:
            raise OSError("some chats are unavailable; try again later")
        yield from page["conversations"]


def messages(uid: str, channel: Object) -> Iterator[Object]:
    start = 1
    while start:
        page = call("/channel/messagesync", login_uid=uid, **channel, start_message_seq=start, pull_mode=1, limit=500,
                    include=["reactions"])
        yield from page["messages"]
        start = page["messages"][-1]["message_seq"] + 1 if page["more"] else 0


def readable(message: Object) -> Object:
    """A payload that is not JSON stays in base64."""
    try:
        message["content"] = json.loads(base64.b64decode(message["payload"]))
        del message["payload"]
    except (ValueError, RecursionError):
        pass
    if "stream_data" in message:
        message["stream_text"] = base64.b64decode(message.pop("stream_data")).decode(errors="replace")
    return {"time": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(message["timestamp"])), **message}


def file_name(given: object) -> str:
    """Keeps the letters, marks and digits of every script. The name's end has the ending, so its start is cut."""
    kept = "".join(c if unicodedata.category(c)[0] in "LMN" or c in ".-" else "_" for c in str(given or "file"))
    return kept[-50:]


def add_file(archive: zipfile.ZipFile, name: str, uid: str, file_id: str, missing: list[str], **place: Any) -> str:
    """Returns the name in the archive, which gets the ending of the file's type if it has none. It is added to `missing`
    if the file is gone, or if the message names one that its readers cannot get."""
    try:
        links = call("/file/links", login_uid=uid, file_ids=[file_id], **place)["links"]
        download = urllib.request.urlopen(links[0]["url"], timeout=60)
    except urllib.error.HTTPError as error:
        if error.code not in (400, 403, 404):
            raise
        missing.append(name)
        return name
    content_type = download.headers.get_content_type()
    has_ending = re.search(r"\.\d*[a-zA-Z][a-zA-Z\d]*$", name)  # "Photo 10.32.07" has none
    if not has_ending and content_type != "application/octet-stream":
        name += ENDINGS.get(content_type) or mimetypes.guess_extension(content_type) or ""
    with download, archive.open(name, "w", force_zip64=True) as copy:
        shutil.copyfileobj(download, copy)
        if download.length:
            raise OSError(f"the download of {name} broke off")
    return name


def export(uid: str, archive: zipfile.ZipFile) -> None:
    profile = call("/profiles", login_uid=uid, uids=[uid])["users"][0]
    chats = list(conversations(uid))
    missing: list[str] = []
    if FILE_ID.fullmatch(profile["avatar"]):
        add_file(archive, "avatar", uid, profile["avatar"], missing, avatar=True)
    for number, chat in enumerate(chats, 1):
        channel = {key: chat[key] for key in ("channel_id", "channel_type")}
        chat["folder"] = f"chats/{number}"  # ids and names are users' text, so they make no paths
        with tempfile.TemporaryFile() as lines:  # an archive takes one file at a time
            for message in map(readable, messages(uid, channel)):
                content = message.get("content")
                if isinstance(content, dict) and FILE_ID.fullmatch(str(content.get("url"))):
                    name = f"{chat['folder']}/{message['message_seq']}-{file_name(content.get('name'))}"
                    message["file"] = add_file(archive, name, uid, content["url"], missing, **channel)
                lines.write(json.dumps(message, ensure_ascii=False).encode(errors="replace") + b"\n")
            lines.seek(0)
            with archive.open(f"{chat['folder']}/messages.jsonl", "w", force_zip64=True) as copy:
                shutil.copyfileobj(lines, copy)
        del chat["last_message"]
    archive.writestr("user.json", json.dumps({"profile": profile, "chats": chats, "missing_files": missing}, ensure_ascii=False, indent=1))
    print(f"{len(chats)} chats, {len(missing)} missing files")


def main(uid: str, path: str) -> None:
    os.umask(0o077)
    with open(path, "xb") as file:
        try:
            with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
                export(uid, archive)
        except BaseException:
            os.unlink(path)  # half an export must not be handed out as a whole one
            raise


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except urllib.error.HTTPError as refusal:
        sys.exit(f"export_user: {refusal.url}: {refusal.code} {refusal.read().decode(errors='replace')}")
    except OSError as failure:
        sys.exit(f"export_user: {failure}")
