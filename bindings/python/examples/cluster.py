"""A member of a cluster that does an operator's work without wkim-server.  README.md shows how to run three of them.

usage: cluster.py DATA_DIR [KEY=VALUE...]                    runs a node, and reads commands from the standard input
       cluster.py --export BUNDLE DATA_DIR
       cluster.py --import BUNDLE DATA_DIR [KEY=VALUE...]

The commands are: wait, proceed, plan NODE..., recover NODE..., may-stop, stop, verify, send TEXT, history.
"""
import asyncio
import sys

import wkim

PAUSE_S = 0.2


async def wait(node: wkim.Node) -> str:
    if await node.wait_ready(1):
        return "ready"
    return "waiting: " + "; ".join(wait.text for wait in node.cluster.status().waits)


async def stop(node: wkim.Node) -> str:
    """The answer reserves nothing, so tell only one node at a time to stop."""
    while not (await node.cluster.may_stop()).may_stop:
        await asyncio.sleep(PAUSE_S)
    await node.close()
    return "stopped"


async def verify(node: wkim.Node) -> str:
    await node.cluster.verify()
    while not (found := await node.cluster.verification()).done:
        await asyncio.sleep(PAUSE_S)
    return f"verified: {found.slots_compared} slots, {found.differences} differences"


async def perform(node: wkim.Node, command: str, text: str) -> str:
    if command == "wait":
        return await wait(node)
    if command == "proceed":  # gives up the data that `wait` has named
        await node.cluster.proceed()
        return "proceeded"
    if command in ("plan", "recover"):  # a person reads the plan before the data of these nodes is given up
        plan = await node.cluster.recover([int(word) for word in text.split()], dry_run=command == "plan")
        return f"{command}: {len(plan.slots)} slots without {len(plan.nodes)} nodes"
    if command == "may-stop":
        answer = await node.cluster.may_stop()
        return "yes" if answer.may_stop else "no: " + answer.reason
    if command == "stop":
        return await stop(node)
    if command == "verify":
        return await verify(node)
    if command == "send":
        await node.send("ben", text, from_uid="ann")
        return "sent"
    if command == "history":
        return "history: " + " ".join([message.text async for message in node.iter_history("ben", login_uid="ann")])
    return f"error: there is no command {command!r}"


async def serve(node: wkim.Node) -> None:
    async with node.hold():
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, _, text = line.strip().partition(" ")
            try:
                result = await perform(node, command, text)
            except wkim.Error as error:
                result = "error: " + error.text
            print(result, flush=True)
            if result == "stopped":
                return


def node_of(data_dir: str, *settings: str) -> wkim.Node:
    config = {key: value for key, _, value in (setting.partition("=") for setting in settings)}
    return wkim.Node(data_dir, config)


async def main(words: list[str]) -> None:
    if len(words) == 3 and words[0] == "--export":
        print((await node_of(words[2]).export_bundle(words[1])).messages, "messages")
    elif len(words) >= 3 and words[0] == "--import":
        print((await node_of(*words[2:]).import_bundle(words[1])).messages, "messages")
    elif words and not words[0].startswith("-"):
        await serve(node_of(*words))
    else:
        sys.exit(__doc__)


try:
    asyncio.run(main(sys.argv[1:]))
except wkim.Error as error:
    print("error:", error.text)
    sys.exit(1)
