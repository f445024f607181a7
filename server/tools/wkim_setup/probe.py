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
# CDNs turn away a request that has no agent, or Python's.
AGENT = "wkim-setup"
REFUSALS = (401, 403, 429)


class Unreachable(system.Failure):
    """No answer has come, or none under a certificate that is trusted."""


class Refused(system.Failure):
    """The answer has turned this caller away."""


def failure(text: str, status: int) -> system.Failure:
    return Refused(text) if status in REFUSALS else system.Failure(text)


@dataclass(frozen=True)
class Route:
    """The way to the public name: through the proxy at this host:port, or else where DNS leads."""

    name: str = ""
    proxy: str = ""
    checks_certificate: bool = True

    @property
    def url(self) -> str:
        return f"https://{self.name}/im"

    def connect(self, host: str, port: int) -> ssl.SSLSocket:
        """Other hosts, such as a bucket, are reached as usual."""
        context, address = ssl.create_default_context(), (host, port)
        if self.proxy and address == (self.name, 443):
            proxy_host, _, proxy_port = self.proxy.rpartition(":")
            address = proxy_host.strip("[]"), int(proxy_port)
            if not self.checks_certificate:
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with socket.create_connection(address, SECONDS) as plain:
            return context.wrap_socket(plain, server_hostname=host)

    def opener(self) -> urllib.request.OpenerDirector:
        route = self

        class Connection(http.client.HTTPConnection):
            default_port = 443

            def connect(self) -> None:
                self.sock = route.connect(self.host, self.port)

        class Handler(urllib.request.HTTPSHandler):
            def https_open(self, req: urllib.request.Request) -> http.client.HTTPResponse:
                return self.do_open(Connection, req)

        return urllib.request.build_opener(urllib.request.ProxyHandler({}), Handler(context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)))


BY_NAME = Route()


def request(url: str, body: bytes | None = None, headers: dict[str, str] | None = None, method: str | None = None,
            route: Route = BY_NAME) -> bytes:
    shown = url.partition("?")[0]  # The query of a file's URL is a credential.
    asked = urllib.request.Request(url, body, {"User-Agent": AGENT, **(headers or {})}, method=method)
    try:
        with route.opener().open(asked, timeout=SECONDS) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        raise failure(f"{shown} answered {error.code} {error.read(300).decode(errors='replace')}".rstrip(), error.code) from None
    except (OSError, http.client.HTTPException) as error:
        raise Unreachable(f"{shown}: {error.reason if isinstance(error, urllib.error.URLError) else error}") from None


def obstacle(url: str, headers: dict[str, str] | None = None, route: Route = BY_NAME) -> str:
    """Returns why a GET fails, or nothing."""
    try:
        request(url, headers=headers, route=route)
    except system.Failure as error:
        return str(error)
    return ""


@dataclass
class Api:
    url: str
    headers: dict[str, str]
    route: Route = BY_NAME

    def call(self, path: str, body: dict[str, object] | None = None) -> Any:
        content = None if body is None else json.dumps(body).encode()
        answer = request(self.url + path, content, {**self.headers, "Content-Type": "application/json"}, route=self.route)
        try:
            return json.loads(answer)
        except ValueError:
            raise system.Failure(f"{self.url}{path} did not answer as a node does") from None

    def members(self) -> set[int]:
        return {node["id"] for node in self.call("/cluster/status")["nodes"]}

    def new_token(self, uid: str, seconds: int) -> str:
        token = secrets.token_hex(32)
        self.call("/user/token", {"uid": uid, "token": token, "device_flag": DEVICE_FLAG, "expire": seconds})
        return token


def local_api(config: Config) -> Api:
    host, _, port = config.get("httpAddr").rpartition(":")
    host = "127.0.0.1" if host in ("", "0.0.0.0", "[::]") else host
    return Api(f"http://{host}:{port or API_PORT}", {"token": config.api_token()})


def client_api(url: str, uid: str, token: str, route: Route = BY_NAME) -> Api:
    return Api(url, {"Authorization": f"Bearer {token}", "X-WK-Uid": uid, "X-WK-Device-Flag": str(DEVICE_FLAG)}, route)


def file_url(client: Api, signed: str, is_in_folder: bool) -> str:
    """A folder's file is asked of `client`. Another node may have signed the URL under a former name, which the signature omits."""
    return client.url + signed[signed.index("/files/"):] if is_in_folder else signed


def upload(client: Api, uid: str, content: bytes, is_in_folder: bool) -> str:
    """Puts a file into the user's chat with itself, and returns its id."""
    signed = client.call("/file/upload", {"channel_id": uid, "channel_type": 1, "size": len(content),
                                          "content_type": "text/plain", "for_message": True})
    request(file_url(client, signed["url"], is_in_folder), content, signed["headers"], "PUT", client.route)
    return str(signed["file_id"])


def pass_file(client: Api, local: Api, is_in_folder: bool = False) -> None:
    content = secrets.token_hex(16).encode()
    file_id = upload(client, UID, content, is_in_folder)
    links = client.call("/file/links", {"channel_id": UID, "channel_type": 1, "file_ids": [file_id]})
    if request(file_url(client, links["links"][0]["url"], is_in_folder), route=client.route) != content:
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


def pass_message(route: Route, token: str) -> None:
    name, key = route.name, base64.b64encode(secrets.token_bytes(16)).decode()
    payload = base64.b64encode(b'{"type": 1, "content": "This is a test of wkim-setup."}').decode()
    try:
        with route.connect(name, 443) as connection:
            stream: Any = connection.makefile("rwb")
            connection.sendall(f"GET /ws HTTP/1.1\r\nHost: {name}\r\nUser-Agent: {AGENT}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                               f"Sec-WebSocket-Key: {key}\r\nSec-WebSocket-Version: 13\r\n\r\n".encode())
            answer = http.client.HTTPResponse(connection)
            answer.begin()
            if answer.status != 101:
                raise failure(f"wss://{name}/ws answered {answer.status} {answer.reason}", answer.status)
            call_over_websocket(stream, "connect", {"uid": UID, "token": token, "deviceFlag": DEVICE_FLAG})
            call_over_websocket(stream, "send", {"channelId": UID, "channelType": 1, "payload": payload, "expire": 60,
                                                 "clientMsgNo": secrets.token_hex(16)})
    except (OSError, ValueError, struct.error, http.client.HTTPException) as error:
        raise system.Failure(f"wss://{name}/ws: {error}") from None


def pass_through(route: Route, config: Config) -> None:
    """Only this server knows the new token, so another server under the same name fails the test."""
    request(f"{route.url}/readyz", route=route)
    local = local_api(config)
    token = local.new_token(UID, 300)
    pass_message(route, token)
    if config.files_dir or config.get("files.s3.publicUrl"):
        pass_file(client_api(route.url, UID, token, route), local, config.files_dir is not None)
    if config.get("clientApi.page") == "true":
        request(f"{route.url}/chat/embed.js", route=route)
