"""The bot of ../restarts.py."""
import asyncio
import signal
import sys

import wkim


async def main():
    folder, address, *keys = sys.argv[1:]
    async with wkim.Node(folder, dict(key.split("=", 1) for key in keys), listen=address) as node:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: asyncio.ensure_future(node.close()))
        questions = node.messages(to="robot")
        print("ready", flush=True)
        async for message in questions:
            await asyncio.sleep(0.02)
            stored = 0
            while stored < 2:
                try:
                    await node.send(message.from_uid, message.payload, from_uid="robot", client_msg_no=str(message.message_id))
                    stored += 1
                except wkim.Error as error:
                    if error.code == wkim.ErrorCode.ESTOPPED:
                        raise


asyncio.run(main())
