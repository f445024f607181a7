"""Your program decides who may log in."""
import asyncio
import secrets

import wkim

TOKENS = {"alice": "secret"}


async def check(login: wkim.Offer) -> bool:
    token = TOKENS.get(login.uid)  # or await your database
    return token is not None and login.token.isascii() and secrets.compare_digest(token, login.token)


async def main() -> None:
    config = {"tokenAuthOn": False}  # check takes the place of the node's own tokens
    async with wkim.Node("data", config, listen="tcp://127.0.0.1:5100", on_login=check) as node:
        events = node.events()
        print("clients connect to", *node.addresses)
        async for event in events:
            if isinstance(event, wkim.Presence) and event.online:
                print(event.uid, "is in")

asyncio.run(main())
