"""A small client, which proves that a message and a file really pass."""

from __future__ import annotations

import base64
import http.client
import json
import secrets
import socket
import ssl
import struct
import urllib.error
import urllib.request
from dataclasses import dataclass
from typing import Any, BinaryIO

from . import system
from .config import API_PORT, Config

UID = "wkim-setup"
SECONDS = 20
DEVICE_FLAG = 1
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def request(url: str, body: bytes | None = None, headers: dict[str, str] | None = None, method: str | None = None) -> bytes:
    shown = url.partition("?")[0]  # The query of a file's URL is a credential.
    try:
        with OPENER.open(urllib.request.Request(url, body, headers or {}, method=method), timeout=SECONDS) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        raise system.Failure(f"{shown} answered {error.code} {error.read(300).decode(errors='replace')}".rstrip()) from None
    except (OSError, http.client.HTTPException) as error:
        raise system.Failure(f"{shown}: {getattr(error, 'reason', error)}") from None


def obstacle(url: str, headers: dict[str, str] | None = None) -> str:
    """Returns why a GET fails, or nothing."""
    try:
        request(url, headers=headers)
    except system.Failure as error:
        return str(error)
    return ""


@dataclass
class Api:
    url: str
    headers: dict[str, str]

    def call(self, route: str, body: dict[str, object] | None = None) -> Any:
        content = None if body is None else json.dumps(body).encode()
        answer = request(self.url + route, content, {**self.headers, "Content-Type": "application/json"})
        try:
            return json.loads(answer)
        except ValueError:
            raise system.Failure(f"{self.url}{route} did not answer as a node does") from None

    def members(self) -> set[int]:
        return {node["id"] for node in self.call("/cluster/status")["nodes"]}

    def new_token(self, uid: str, seconds: int) -> str:
        token = secrets.token_hex(32)
        self.call("/user/token", {"uid": uid, "token": token, "device_flag": DEVICE_FLAG, "expire": seconds})
        return token


def local_api(config: Config) -> Api:
    host, _, port = config.get("httpAddr").rpartition(":")
    host = "127.0.0.1" if host in ("", "0.0.0.0", "[::]") else host
    return Api(f"http://{host}:{port or API_PORT}", {"token": config.get("managerToken")})


def client_api(url: str, uid: str, token: str) -> Api:
    return Api(url, {"Authorization": f"Bearer {token}", "X-WK-Uid": uid, "X-WK-Device-Flag": str(DEVICE_FLAG)})


def upload(client: Api, uid: str, content: bytes, public_url: str = "") -> str:
    """Puts a file into the user's chat with itself, and returns its id. `public_url` is bypassed, if it is given."""
    signed = client.call("/file/upload", {"channel_id": uid, "channel_type": 1, "size": len(content),
                                          "content_type": "text/plain", "for_message": True})
    url = signed["url"].replace(public_url, client.url, 1) if public_url else signed["url"]
    request(url, content, signed["headers"], "PUT")
    return str(signed["file_id"])


def pass_file(client: Api, local: Api) -> None:
    content = secrets.token_hex(16).encode()
    file_id = upload(client, UID, content)
    links = client.call("/file/links", {"channel_id": UID, "channel_type": 1, "file_ids": [file_id]})
    if request(links["links"][0]["url"]) != content:
        raise system.Failure("a file came back with other content")
    local.call("/file/delete", {"file_id": file_id})


def call_over_websocket(stream: BinaryIO, method: str, params: dict[str, object]) -> None:
    text = json.dumps({"jsonrpc": "2.0", "id": method, "method": method, "params": params}).encode()
    assert 126 <= len(text) < 65536
    mask = secrets.token_bytes(4)
    stream.write(struct.pack("!BBH", 0x81, 0x80 | 126, len(text)) + mask + bytes(b ^ mask[i % 4] for i, b in enumerate(text)))
    stream.flush()
    answer: dict[str, Any] = {}
    while answer.get("id") != method:
        kind, size = struct.unpack("!BB", stream.read(2))
        if size >= 126:
            size = int.from_bytes(stream.read(2 if size == 126 else 8), "big")
        frame = stream.read(size)
        answer = json.loads(frame) if kind & 0x0F in (1, 2) else {}
    if answer.get("result", {}).get("reasonCode") != 1:
        raise system.Failure(f"the node refused `{method}` of the user {UID}: {json.dumps(answer)}")


def pass_message(name: str, token: str) -> None:
    key = base64.b64encode(secrets.token_bytes(16)).decode()
    payload = base64.b64encode(b'{"type": 1, "content": "This is a test of wkim-setup."}').decode()
    try:
        with socket.create_connection((name, 443), SECONDS) as plain:
            with ssl.create_default_context().wrap_socket(plain, server_hostname=name) as connection:
                stream: Any = connection.makefile("rwb")
                connection.sendall(f"GET /ws HTTP/1.1\r\nHost: {name}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                                   f"Sec-WebSocket-Key: {key}\r\nSec-WebSocket-Version: 13\r\n\r\n".encode())
                status = stream.readline().decode(errors="replace").strip()
                if status.split()[1:2] != ["101"]:
                    raise system.Failure(f"wss://{name}/ws answered {status}")
                http.client.parse_headers(stream)
                call_over_websocket(stream, "connect", {"uid": UID, "token": token, "deviceFlag": DEVICE_FLAG})
                call_over_websocket(stream, "send", {"channelId": UID, "channelType": 1, "payload": payload, "expire": 60,
                                                     "clientMsgNo": secrets.token_hex(16)})
    except (OSError, ValueError, struct.error, http.client.HTTPException) as error:
        raise system.Failure(f"wss://{name}/ws: {error}") from None


def pass_through_public_address(name: str, config: Config) -> None:
    """Only this server knows the new token, so another server under the same name fails the test."""
    local = local_api(config)
    token = local.new_token(UID, 300)
    pass_message(name, token)
    if config.files_dir or config.get("files.s3.publicUrl"):
        pass_file(client_api(f"https://{name}/im", UID, token), local)
