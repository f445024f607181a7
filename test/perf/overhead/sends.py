"""Sends through the Python package.  Usage and rules: README."""
import asyncio
import sys
import time

import wkim

WINDOW, BATCH, PEOPLE = 4096, 20000, 100
HELLO = b'{"type":1,"content":"hello"}'
NAMES = ["bob%d" % i for i in range(PEOPLE)]


async def single(node, total):
    numbers = iter(range(total))

    async def sender():
        for i in numbers:
            sent = await node.send(NAMES[i % PEOPLE], HELLO, from_uid="alice")
            assert sent.message_seq
    await asyncio.gather(*(sender() for _ in range(WINDOW)))


async def batch(node, total):
    messages = [wkim.Outgoing(NAMES[i % PEOPLE], HELLO, "alice") for i in range(BATCH)]
    for done in range(0, total, BATCH):
        for sent in await node.send_many(messages[:total - done]):
            assert isinstance(sent, wkim.Sent) and sent.message_seq, sent


async def main(data, way, total):
    async with wkim.Node(data) as node:
        begin = time.monotonic()
        await (batch if way == "batch" else single)(node, int(total))
        print(time.monotonic() - begin)

asyncio.run(main(*sys.argv[1:]))
