"""Refuses or changes messages of clients before they are stored or delivered."""
import asyncio

import wkim


async def moderate(offer: wkim.Offer) -> wkim.Verdict:
    if "casino" in offer.text:
        return wkim.Reason.NOT_ALLOW_SEND
    if "darn" in offer.text:
        return wkim.Replace(offer.text.replace("darn", "****"))
    return True


async def main() -> None:
    async with wkim.Node("data", listen="tcp://127.0.0.1:5100", on_send=moderate) as node:
        await node.token_set("alice", "secret")
        messages = node.messages()
        print("clients connect to", *node.addresses)
        async for message in messages:
            print("stored:", repr(message.text))

asyncio.run(main())
