"""Replays the recordings of WuKongIM 3.4.6 (test/vectors/v3) with the dialect wukongim3.

explained_v3.json lists the files that run. For each step that differs, it has the reason and the places that differ. Any other
difference fails, and so does a listed one that has gone. An answer may have more members than the recorded one."""

import base64
import contextlib
import hashlib
import hmac
import json
import socket
import struct
import threading
import time
import unittest
import urllib.parse
from collections.abc import Callable
from typing import Any

import receiver
import server as srv
from test_http_v2 import Compare, Transcript

Json = dict[str, Any]

EXPLAINED: dict[str, dict[str, Json]] = json.loads((srv.ROOT / "test/api/explained_v3.json").read_text())
SECRET = "hook-secret"
OPTIONS = {"compat": ["wukongim3", "easySdk"], "httpOpen": True, "cluster": {"nodeId": 1, "slotCount": 4}, "storage": {"sync": False},
           "external": {"tcpAddr": "im.example.com:5100", "wsAddr": "ws://im.example.com:5200"}}
# These files were recorded with webhooks.
HOOKS = {"webhooks-v3": ["msg.notify", "msg.offline", "user.onlinestatus", "user.session.status"],
         "jsonrpc-v3-agent-groups": ["msg.notify", "msg.offline", "agent.loop_limit"]}
CLOSED = {"closed": True}


class Connection:
    """A JSON-RPC client on a WebSocket. It acknowledges each message, and keeps the notifications apart from the answers."""

    def __init__(self, address: tuple[str, int]) -> None:
        self.sock = socket.create_connection(address, timeout=20)
        self.sock.sendall(b"GET / HTTP/1.1\r\nHost: im.test\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                          b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n")
        self.sock.settimeout(None)
        self.frames: list[Json] = []
        self.answers: list[Json] = []
        self.has_ended = False
        self.changed = threading.Condition()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        with contextlib.suppress(OSError), self.sock.makefile("rb") as stream:
            while stream.readline().strip():
                pass
            while len(head := stream.read(2)) == 2 and head[0] & 15 in (1, 2):
                size = head[1] if head[1] < 126 else int.from_bytes(stream.read(2 if head[1] == 126 else 8), "big")
                self.keep(json.loads(stream.read(size)))
        with self.changed:
            self.frames.append(CLOSED)
            self.has_ended = True
            self.changed.notify()

    def keep(self, frame: Json) -> None:
        params = frame.get("params", {})
        if frame.get("method") == "event" and isinstance(params.get("data"), str):
            params["data"] = {"json_text": json.loads(params["data"])}
        if frame.get("method") == "recv":
            self.send({"method": "recvack", "params": {key: params.get(key, 0) for key in ("messageId", "messageSeq")}})
        with self.changed:
            (self.frames if "method" in frame else self.answers).append(frame)
            self.changed.notify()

    def send(self, value: Json) -> None:
        data = json.dumps(value).encode()
        size = bytes([0x80 | len(data)]) if len(data) < 126 else struct.pack(">BH", 0xFE, len(data))
        with contextlib.suppress(OSError):
            self.sock.sendall(b"\x81" + size + bytes(4) + data)

    def call(self, request: Json) -> Json:
        self.send(request)
        with self.changed:
            if not self.changed.wait_for(lambda: self.answers or self.has_ended, 20 * srv.PATIENCE):
                return {"no_answer": True}
            return self.answers.pop(0) if self.answers else CLOSED

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self.sock.shutdown(socket.SHUT_RDWR)
        self.sock.close()


class Hooks(receiver.Endpoint):
    """Keeps each item of a webhook. A word in the payload chooses the answer to msg.before_send."""

    def __init__(self) -> None:
        self.items: list[Json] = []
        super().__init__(self.respond)

    def respond(self, path: str, headers: dict[str, str], raw: bytes) -> tuple[int, dict[str, str], bytes]:
        event, body = urllib.parse.parse_qs(urllib.parse.urlsplit(path).query)["event"][0], json.loads(raw)
        signed = headers.get("X-WK-Timestamp", "").encode() + b"." + raw
        is_signed = headers.get("X-WK-Signature") == "sha256=" + hmac.new(SECRET.encode(), signed, hashlib.sha256).hexdigest()
        self.items += [{"event": event, "signature": "timestamp.body" if is_signed else "wrong", "in_array": isinstance(body, list),
                        "item": item} for item in (body if isinstance(body, list) else [body])]
        text = base64.b64decode(body["payload"]) if event == "msg.before_send" else b""
        answer: Json = {"allow": b"deny" not in text}
        if b"deny200" in text:
            answer["reason_code"] = 200
        if b"rewrite" in text:
            answer["payload"] = base64.b64encode(b'{"type":1,"content":"changed"}').decode()
        return 500 if b"broken" in text else 200, {}, json.dumps(answer).encode()

    def of(self, events: list[str]) -> list[Json]:
        def order(one: Json) -> tuple[str, str]:
            return one["event"], one["item"].get("client_msg_no", "") if isinstance(one["item"], dict) else ""
        return sorted((one for one in list(self.items) if one["event"] in events), key=order)


def places(differences: list[str]) -> set[str]:
    return {text.partition(": ")[0] for text in differences}


class Replay(Transcript):
    """The recorded pauses become waits for the recorded result. A frame or a webhook that should not exist, and comes after its
    step has passed, is found by the next step that looks."""

    def __init__(self, server: srv.Server, hooks: Hooks) -> None:
        super().__init__(server, None)
        self.hooks = hooks

    def observe(self, step: Json, look: Callable[[], Any], expected: set[str]) -> tuple[Any, list[str]]:
        """Looks until only the expected places differ. Only a step that was recorded after a pause gets more than one look."""
        end = time.monotonic() + (20 * srv.PATIENCE if step.get("wait_ms") else 0)
        while True:
            seen = look()
            differences: list[str] = Compare(step, None).diff(step["response"]["body"], seen)
            if places(differences) == expected or time.monotonic() > end:
                return seen, differences
            time.sleep(0.02)

    def received(self, step: Json, expected: set[str]) -> list[str]:
        for name in step["ids"]:  # What the server has queued for a connection comes before the answer.
            self.clients[name].call({"id": "ping", "method": "ping"})
        seen, differences = self.observe(step, lambda: {name: list(self.clients[name].frames) for name in step["ids"]}, expected)
        for name, frames in seen.items():
            del self.clients[name].frames[:len(frames)]
        return differences

    def posted(self, step: Json, expected: set[str]) -> list[str]:
        seen, differences = self.observe(step, lambda: self.hooks.of(step["hooks"]), expected)
        for one in seen:
            self.hooks.items.remove(one)
        return differences

    def called(self, step: Json) -> list[str]:
        if step["rpc"] == "close":
            self.clients.pop(step["id"]).close()
            return []
        if step["rpc"] == "open":
            self.clients[step["id"]] = Connection(self.server.ws)
        answer = self.clients[step["id"]].call(self.fill(step["send"]))
        self.capture(step, answer)
        differences: list[str] = Compare(step, None).diff(step["response"]["body"], answer)
        return differences

    def play(self, step: Json, expected: set[str]) -> list[str]:
        if step.get("wait_ms"):
            self.server.settle()
        if "hooks" in step:
            return self.posted(step, expected)
        if step.get("rpc") == "received":
            return self.received(step, expected)
        differences: list[str] = self.called(step) if "rpc" in step else self.http(step, False)
        return differences


def parse(line: str) -> Json:
    """WuKongIM has the `streamId` "0" in each message, where we have none."""
    step: Json = json.loads(line.replace('"streamId": "0", ', ""))
    return step


class Recorded(srv.Running, unittest.TestCase):
    def play(self, name: str) -> None:
        hooks = Hooks()
        self.addCleanup(hooks.close)
        webhook = {"httpAddr": hooks.url + "/hook", "secret": SECRET, "focusEvents": HOOKS.get(name), "msgNotifyEventPushInterval": "20ms",
                   "before_send": {"enabled": True, "http_addr": hooks.url + "/before", "timeout": "20s"}}
        replay = Replay(self.serve({**OPTIONS, **({"webhook": webhook} if name in HOOKS else {})}, preset={}), hooks)
        self.addCleanup(lambda: [client.close() for client in replay.clients.values()])
        steps = [parse(line) for line in (srv.VECTORS / "v3" / f"{name}.jsonl").read_text("utf-8").splitlines()]
        for step in steps:
            expected = set(EXPLAINED[name].get(str(step["step"]), {}).get("differs", []))
            differences = replay.play(step, expected)
            if places(differences) != expected:
                with self.subTest(step=step["step"]):
                    self.fail("\n  ".join([step["note"], f"{step.get('request') or step.get('send')}"[:400], *differences,
                                           f"explained: {sorted(expected)}"]))
        print(f"{name}: {len(steps) - len(EXPLAINED[name])} of {len(steps)} steps as recorded, {len(EXPLAINED[name])} explained")

    def test_there_are_few_exceptions(self) -> None:
        self.assertLessEqual(sum(map(len, EXPLAINED.values())), 25)


for file in EXPLAINED:
    setattr(Recorded, "test_" + file.replace("-", "_"), lambda self, name=file: self.play(name))

if __name__ == "__main__":
    unittest.main()
