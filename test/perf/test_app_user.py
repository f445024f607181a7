"""The simulated user of the row `app` makes the requests of the real adapter.

Each of the two has chats of its own on one node. They take the same steps, and after each one they must have sent the same
requests with the same bodies. If this fails after a change of the adapter, make that change in app_user.py too.
"""

import asyncio
import base64
import collections
import json
import pathlib
import tempfile
import unittest
from collections.abc import Awaitable, Callable
from typing import Any

from app_user import AppUser, Key, fields_of
from device import Json, Times
from programs import ROOT, SERVER, Api, LimitedNode, Node, Wkim, stop_all

TOKEN, LIMIT_S = "made-up", 60
TEXT = json.dumps({"type": 1, "content": "text"}).encode()
POSITIONS = ("completed_coverage", "update_cursor")  # whose values only count as set or not
# When a hint comes after the adapter's delay instead of within it, it costs one more of these.
GATHERED = '/conversation/retry {"channels"'


class Side:
    """Records what a user sends and hears."""

    def __init__(self, uid: str) -> None:
        self.name = uid
        self.sent: list[tuple[str, Any]] = []
        self.news_heard: list[str] = []
        self.group, self.other, self.direct = (f"{uid}-group", 2), (f"{uid}-other", 2), (f"{uid}-peer", 1)

    async def do(self, name: str, *values: Any) -> None:
        raise NotImplementedError

    def take_sent(self) -> collections.Counter[str]:
        def text(path: str, body: Json | None) -> str:
            plain = {key: bool(value) if key in POSITIONS else value for key, value in (body or {}).items()}
            return f"{path} {json.dumps(plain, sort_keys=True)}".replace(self.name, "USER")

        sent, self.sent = self.sent, []
        return collections.Counter(text(*one) for one in sent)


class Real(Side):
    async def start(self, node: Node) -> None:
        self.process = await asyncio.create_subprocess_exec(
            "node", ROOT / "test/perf/app_user.mjs", f"http://127.0.0.1:{node.client_api}", self.name, TOKEN,
            stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE)

    async def do(self, name: str, *values: Any) -> None:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(json.dumps([name, *values]).encode() + b"\n")
        answer = json.loads(await self.process.stdout.readline())
        self.sent += answer["sent"]
        self.news_heard += answer["heard"]


class Simulated(Side, AppUser):
    def __init__(self, uid: str, node: Node) -> None:
        Side.__init__(self, uid)
        AppUser.__init__(self, uid, TOKEN, Times())
        self.node = node

    async def do(self, name: str, *values: Any) -> None:
        more = {"sign_in": [self.node], "write": [TEXT]}.get(name, [])
        if (result := getattr(self, name)(*values, *more)) is not None:
            await result
        if self.failure:
            raise self.failure

    async def post(self, kind: str, path: str, body: Json | None) -> Any:
        self.sent.append((path, body))
        return await super().post(kind, path, body)

    def tell(self, name: str, data: Json) -> None:
        self.sent.append((name, data))
        super().tell(name, data)

    def heard(self, packet: Json) -> None:
        if packet["type"] == "RECV":
            self.sent.append(("RECVACK", None))
        self.news_heard.append(packet.get("event", "message" if packet["type"] == "RECV" else ""))
        super().heard(packet)


class SameRequests(unittest.IsolatedAsyncioTestCase):
    maxDiff = None

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().slow_callback_duration = LIMIT_S  # the back-end's calls block
        folder = tempfile.TemporaryDirectory(prefix="wkim-perf-")
        self.addCleanup(folder.cleanup)
        self.addCleanup(stop_all)
        node = Wkim(pathlib.Path(folder.name), "node", program=SERVER, node=LimitedNode, settings={
            "clientApi.addr": "", "storage.sync": "false", "external.ip": "127.0.0.1"}).nodes[0]
        self.api, real, simulated = Api(node.http), Real("real"), Simulated("simulated", node)
        await real.start(node)
        self.addAsyncCleanup(real.process.wait)
        self.addCleanup(lambda: real.process.returncode is None and real.process.kill())
        self.addCleanup(simulated.disconnect)
        self.sides: list[Side] = [real, simulated]
        self.ids: dict[Key, str] = {}  # of each chat's newest message from the peer
        for side in self.sides:
            self.api.post("/user/token", {"uid": side.name, "token": TOKEN, "device_flag": 0})
            for chat in side.group, side.other:
                self.api.post("/channel", fields_of(chat) | {"subscribers": [side.name, side.direct[0]]})
            for chat in side.group, side.other, side.direct:
                self.peer_sends(side, chat)

    def peer_calls(self, side: Side, path: str, chat: Key, **more: object) -> Any:
        peer = side.direct[0]
        channel = fields_of((side.name, 1) if chat == side.direct else chat)
        return self.api.post(path, {**channel, "uid": peer, "login_uid": peer, "enforce": False, "from_uid": peer, **more})

    def peer_sends(self, side: Side, chat: Key) -> None:
        self.ids[chat] = self.peer_calls(side, "/message/send", chat, payload=base64.b64encode(TEXT).decode(), header={"red_dot": 1},
                                         wait=1)["data"]["message_idstr"]

    async def step(self, title: str, act: Callable[[Side], Awaitable[None] | None], *awaited: str) -> collections.Counter[str]:
        """`awaited` are the events that the step causes.  Returns the number of requests by route."""
        async def take(side: Side) -> collections.Counter[str]:
            side.news_heard.clear()
            if (result := act(side)) is not None:
                await result
            while not set(awaited) <= set(side.news_heard):
                await side.do("rest")
                await asyncio.sleep(0.02)
            await side.do("rest")
            return side.take_sent()

        real, simulated = await asyncio.wait_for(asyncio.gather(*map(take, self.sides)), LIMIT_S)
        for text in real & simulated:
            if text.startswith(GATHERED) and "include_profiles" in text and abs(real[text] - simulated[text]) == 1:
                real[text] = simulated[text]
        self.assertEqual(dict(simulated), dict(real), f"{title}: the simulated user (-) and the adapter (+) differ")
        return collections.Counter(text.split()[0] for text in real.elements())

    async def test_a_session(self) -> None:
        step, read = self.step, "conversation_updated"

        def peer_changes(path: str, chat: str, **more: object) -> Callable[[Side], None]:
            return lambda side: self.peer_calls(side, path, getattr(side, chat), message_id=self.ids[getattr(side, chat)], **more) and None

        await step("signing in", lambda side: side.do("sign_in"))
        opening = await step("opening a group", lambda side: side.do("open", side.group), read)
        self.assertEqual([path for path in sorted(opening.elements()) if path[0] == "/"], ["/channel/messagesync", "/conversations/read"])
        reading = await step("a message in it", lambda side: self.peer_sends(side, side.group), "message", read)
        self.assertEqual((reading["/conversations/read"], reading["/conversation/retry"] > 0), (1, False))
        await step("another member reads it", peer_changes("/conversations/read", "group", message_seq=2), "messages_changed")
        await step("a reaction", peer_changes("/message/reaction", "group", emoji="+", on=True), "messages_changed")
        await step("a recall", peer_changes("/message/revoke", "group"), "message_updated")
        await step("a message in another chat", lambda side: self.peer_sends(side, side.other), "message")
        await step("a recall there", peer_changes("/message/revoke", "other"), "message_updated")
        await step("writing", lambda side: side.do("write"), read)
        await step("the poll", lambda side: side.do("poll"))
        opening = await step("opening a direct chat", lambda side: side.do("open", side.direct), read)
        self.assertEqual(opening["/channel/messagesync"], 1)
        await step("opening the group again", lambda side: side.do("open", side.group))
        await step("going back to the list", lambda side: side.do("leave"))
        await step("disconnecting", lambda side: side.do("disconnect"))
        await step("a message meanwhile", lambda side: self.peer_sends(side, side.other))
        returning = await step("signing in again", lambda side: side.do("sign_in"))
        self.assertEqual(returning["/channel/messagesync"], 1)
        await step("disconnecting again", lambda side: side.do("disconnect"))
        await step("messages in two chats", lambda side: self.peer_sends(side, side.other) or self.peer_sends(side, side.direct))
        returning = await step("signing in a third time", lambda side: side.do("sign_in"))
        self.assertEqual((returning["/channel/messagesyncbatch"], returning["/channel/messagesync"]), (1, 0))


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # programs.py leaves its connections to the garbage collector
