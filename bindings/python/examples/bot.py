import asyncio, logging, signal, wkim

async def main() -> None:
    node = wkim.Node("data", {"tokenAuthOn": False}, listen=["tcp://127.0.0.1:5100", "ws://127.0.0.1:5200"],
                     on_send=lambda offer: "casino" not in offer.text)
    async with node:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: asyncio.create_task(node.close()))
        async for message in node.messages(to="robot"):
            try:
                await node.reply(message, "You said: " + message.text[:200])
            except wkim.Error as error:  # the user has blocked the robot, or there is an outage
                logging.warning("no answer to %s: %s", message.from_uid, error)

asyncio.run(main())
