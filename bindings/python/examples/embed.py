"""A node inside a program, without asyncio.  Ctrl-C ends it."""
import time

import wkim.sync

with wkim.sync.Node("data", listen="tcp://127.0.0.1:5100") as node:
    node.token_set("alice", "secret")
    try:
        print("clients connect to", *node.addresses, flush=True)
        while True:
            time.sleep(1)  # the rest of your program
    except KeyboardInterrupt:
        print("ending")
