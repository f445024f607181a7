"""A group message to JSON-RPC clients, in base64 and as an object.

The messages are not stored and need no acknowledgement, so that nearly all the work is their delivery.
"""

import base64
import contextlib
import dataclasses
import json
import socket
import time

import loads
from paired import Figures, Row, Run
from programs import Api, Failed

MEMBERS = 100
BURST = 20  # messages that are sent before the clients read
PAYLOAD = json.dumps({"type": 1, "content": "Shall we meet at the station at half past six? 六点半在车站见面好吗？",
                      "mention": {"all": 0, "uids": ["u1", "u2"]},
                      "reply": {"message_id": "2133612670618000000", "message_seq": 7, "from_uid": "u3"}},
                     ensure_ascii=False, separators=(",", ":")).encode()


def read_until(client: socket.socket, mark: bytes, times: int = 1) -> bytes:
    received = b""
    while received.count(mark) < times:
        part = client.recv(1 << 16)
        if not part:
            raise Failed(f"the server closed a connection after {received[-200:]!r}")
        received += part
    return received


def log_in(client: socket.socket, params: dict[str, object]) -> None:
    client.sendall(b"GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                   b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
    read_until(client, b"\r\n\r\n")
    request = json.dumps({"method": "connect", "id": "1", "params": params}).encode()
    client.sendall(bytes([0x81, 0x80 | len(request), 0, 0, 0, 0]) + request)
    read_until(client, b'"reasonCode":1,')


@dataclasses.dataclass(frozen=True)
class Group:
    objects: bool  # the clients connect with a name in snake_case

    def __call__(self, run: Run) -> Figures:
        with loads.servers(run) as server, contextlib.ExitStack() as stack:
            api, uids = Api(server.http), [f"u{i}" for i in range(MEMBERS)]
            group = {"channel_id": "group", "channel_type": 2}
            api.post("/channel", {**group, "subscribers": uids})
            host, port = server.nodes[0].listeners["ws"].split(":")
            clients = [stack.enter_context(socket.create_connection((host, int(port)), 60)) for _ in uids]
            for client, uid in zip(clients, uids, strict=True):
                log_in(client, {"uid": uid, "device_id" if self.objects else "deviceId": "phone"})
            message = {**group, "header": {"no_persist": 1}, "from_uid": "sender", "payload": base64.b64encode(PAYLOAD).decode()}
            expected = PAYLOAD if self.objects else base64.b64encode(PAYLOAD)
            copies, began, cpu = 0, time.monotonic(), server.cpu_s()
            while not copies or time.monotonic() - began < run.seconds:
                for _ in range(BURST):
                    api.post("/message/send", message)
                for client in clients:
                    read_until(client, expected, BURST)
                copies += BURST * MEMBERS
            return {"us_each": 1e6 * (server.cpu_s() - cpu) / copies}


ROWS = {
    "group-base64": Row("deliveries to 100 JSON-RPC clients, in base64", Group(objects=False), targets={"us_each": "<= 1.1"}),
    "group-objects": Row("deliveries to 100 JSON-RPC clients, as objects", Group(objects=True), targets={"us_each": "<= 1.1"}),
}
