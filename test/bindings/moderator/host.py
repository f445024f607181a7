"""The Python host of ../admission.py.  usage: host.py TAKER WAY..."""
import asyncio
import inspect
import sys

import wkim
import wkim.sync


async def result(value):
    return await value if inspect.isawaitable(value) else value


class Host:
    async def send_batch(self, node, text):
        [sent] = await result(node.send_many([wkim.Outgoing("bob", text, "ann")], enforce=True))
        if isinstance(sent, wkim.Error):
            raise sent

    async def run(self, node, way, text):
        old = await result(node.send("bob", "old", from_uid="ann"))
        calls = {"send": lambda: (self.send_batch(node, text) if way == "batch"
                                  else node.send("bob", text, from_uid="ann", enforce=True)),
                 "edit": lambda: node.updates("bob", login_uid="ann").edit(old.message_id, text, enforce=True),
                 "profile": lambda: node.people.set_profile("ann", name=text, login_uid="ann"),
                 "create": lambda: node.groups.create(text, login_uid="ann"),
                 "rename": lambda: node.people.set_profile(self.team, channel_type=2, name=text, login_uid="ann")}
        for kind, call in calls.items():
            try:
                await result(call())
                print(way, kind, text, 0)
            except wkim.Refused as refused:
                print(way, kind, text, int(refused.reason))

    async def run_both(self, node, way):
        for text in "fine", "casino":
            await self.run(node, way, text)

    async def judge(self, offer):
        if offer.payload == b"nest":
            await self.run_both(self.node, "nested")
        return 200 if offer.token == "casino" or b"casino" in offer.payload else True

    async def serve(self, node, ways):
        self.node, self.team = node, (await result(node.groups.create("team", login_uid="ann"))).channel_id
        for way in ways:
            if way == "nested":
                await result(node.send("ann", b"nest", from_uid="bob", enforce=True))
            elif way == "remote":
                async with wkim.RemoteNode("http://127.0.0.1:7101") as remote:
                    await self.run_both(remote, way)
            else:
                await self.run_both(node, way)
        print("serving", flush=True)
        await asyncio.sleep(3600)

    async def main(self, taker, *ways):
        judge = self.judge if taker == "asyncio" else lambda offer: asyncio.run(self.judge(offer))
        options = {"config": {"rootDir": "data", "cluster.slotCount": 2, "addr": "tcp://127.0.0.1:7100",
                              "httpAddr": "127.0.0.1:7101", "httpOpen": True, "tokenAuthOn": False},
                   "on_login": judge, "on_send": judge, "admit_timeout": 30}
        if taker == "asyncio":
            async with wkim.Service(**options) as node:
                await self.serve(node, ways)
        else:
            with wkim.sync.Service(**options) as node:
                await self.serve(node, ways)


asyncio.run(Host().main(*sys.argv[1:]))
