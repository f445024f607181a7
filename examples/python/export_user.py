#!/usr/bin/env python3
"""Writes one user's profile, chats and files into a ZIP file, as far as that user may see them.

usage: [WKIM_API=http://127.0.0.1:5001] WKIM_TOKEN=... python3 export_user.py UID FILE.zip
"""
from __future__ import annotations

import base64
import json
import os
import re
import shutil
import sys
import time
import urllib.error
import urllib.request
import zipfile
from collections.abc import Iterator
from typing import Any

Object = dict[str, Any]

API, TOKEN = os.environ.get("WKIM_API", "http://127.0.0.1:5001"), os.environ.get("WKIM_TOKEN", "")
FILE_ID = re.compile(r"[0-9a-f]{32}(/[0-9a-f]{32}){2}")  # any other `url` is a stranger's text, and is never fetched


def call(path: str, **body: Any) -> Any:
    """With `enforce`, the server answers as if the user had asked."""
    request = urllib.request.Request(API + path, json.dumps({**body, "enforce": True}).encode(), {"token": TOKEN})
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


def add_file(archive: zipfile.ZipFile, name: str, uid: str, file_id: str, **place: Any) -> bool:
    """Returns False if the file is gone, or if the message names one that its readers cannot get."""
    try:
        links = call("/file/links", login_uid=uid, file_ids=[file_id], **place)["links"]
        download = urllib.request.urlopen(links[0]["url"], timeout=60)
    except urllib.error.HTTPError as error:
        if error.code not in (400, 403, 404):
            raise
        return False
    with download, archive.open(name, "w", force_zip64=True) as copy:
        shutil.copyfileobj(download, copy)
        if download.length:
            raise OSError(f"the download of {name} broke off")
    return True


def export(uid: str, archive: zipfile.ZipFile) -> None:
    profile = call("/profiles", login_uid=uid, uids=[uid])["users"][0]
    chats, missing = list(conversations(uid)), []
    if FILE_ID.fullmatch(profile["avatar"]) and not add_file(archive, "avatar", uid, profile["avatar"], avatar=True):
        missing.append("avatar")
    for number, chat in enumerate(chats, 1):
        channel, files = {key: chat[key] for key in ("channel_id", "channel_type")}, {}
        chat["folder"] = f"chats/{number}"  # ids and names are users' text, so they make no paths
        with archive.open(f"{chat['folder']}/messages.jsonl", "w", force_zip64=True) as lines:
            for message in map(readable, messages(uid, channel)):
                content = message.get("content")
                if isinstance(content, dict) and FILE_ID.fullmatch(str(content.get("url"))):
                    name = re.sub(r"[^\w.-]", "_", str(content.get("name", "file")))[-50:]
                    message["file"] = f"{chat['folder']}/{message['message_seq']}-{name}"
                    files[message["file"]] = content["url"]
                lines.write(json.dumps(message, ensure_ascii=False).encode(errors="replace") + b"\n")
        missing += [name for name, file_id in files.items() if not add_file(archive, name, uid, file_id, **channel)]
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
