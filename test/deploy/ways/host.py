"""Runs a node or a service with no settings but a node's folder, until it is killed.  usage: host.py node|service"""

import signal
import sys

import wkim.sync

if sys.argv[1] == "service":
    with wkim.sync.Service():
        signal.pause()
else:
    with wkim.sync.Node("data", listen=["ws://0.0.0.0:5200", "tcp://0.0.0.0:5100"]) as node:
        for uid in "anna", "ben":
            node.token_set(uid, f"of-{uid}")
        signal.pause()
