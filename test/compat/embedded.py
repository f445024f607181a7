"""Run by test_programs.py on a data folder of feature level 1: a new feature waits for the upgrade."""
import sys

import wkim.sync

with wkim.sync.Node(sys.argv[1], {"cluster.slotCount": 6}) as node:
    try:
        node.store.put("ann", "key", "too early")
    except wkim.Error as error:
        print(error)
    node.cluster.upgrade()
    node.store.put("ann", "key", "stored")
    print(node.store.get("ann", "key").value)
