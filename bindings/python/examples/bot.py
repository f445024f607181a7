import asyncio, contextlib, signal, wkim

async def moderate(offer: wkim.Offer) -> bool:
    return "casino" not in offer.text

async def main() -> None:
    async with wkim.Node("data", listen=["tcp://:5100", "ws://:5200"], on_send=moderate) as node:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: asyncio.create_task(node.close()))
        async for message in node.messages(to="robot"):
            with contextlib.suppress(wkim.Refused):  # by somebody who has blocked the robot
                await node.reply(message, "You said: " + message.text[:200])

asyncio.run(main())
