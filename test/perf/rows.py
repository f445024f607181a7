"""The table of loads that perf.py and compare.py measure.

To add a row, give it a name and a load: a function from paired.Run to figures. Sides other than "build"
and "release" are those of loads.SIDES, and "redis" for loads.Pairs. Each file rows_*.py adds its own table ROWS.
"""

import functools
import importlib
import pathlib

import loads
from cluster import idle_cluster
from loads import Pairs, Wkload
from paired import Row

WINDOW1 = Pairs(20, window=1)
WINDOW16 = Pairs(20, window=16)
PAIRS2000 = Pairs(2000, window=1)
CLUSTER1 = Pairs(20, window=1, nodes=3)
CLUSTER16 = Pairs(20, window=16, nodes=3)
# The warm-up covers the first message of every pair, which also creates its conversations.
CLUSTER_PACED = Wkload("pairs", "acks_per_s", "--pairs 1000 --rate 1000 --warmup 1.5", nodes=3)

ROWS = {
    "conversations": Row("/conversation/sync, a page of 20 of 5,000", loads.conversation_sync, default=True),
    "logins": Row("logins", Wkload("connect", "logins_per_s"), default=True),
    "cluster-paced": Row("three nodes, 1,000 pairs, 1,000 messages/s in all", CLUSTER_PACED, default=True),
    "pairs2000": Row("2,000 pairs, window 1", PAIRS2000, default=True),
    "pairs2000-ws": Row("2,000 pairs, window 1", PAIRS2000, "ws", "build", {"per_s": ">= 0.8"}, default=True),
    "pairs2000-wss": Row("2,000 pairs, window 1", PAIRS2000, "wss", "build", default=True),
    "pairs2000-jsonrpc": Row("2,000 pairs, window 1", PAIRS2000, "jsonrpc", "build", default=True),
    "window16": Row("20 pairs, window 16", WINDOW16, default=True),
    "window16-redis": Row("20 pairs, window 16", WINDOW16, "build", "redis", {"per_s": ">= 0.8"}, default=True),
    "window16-ws": Row("20 pairs, window 16", WINDOW16, "ws", "build", {"per_s": ">= 0.8"}, default=True),
    "window16-wss": Row("20 pairs, window 16", WINDOW16, "wss", "build", default=True),
    "window16-jsonrpc": Row("20 pairs, window 16", WINDOW16, "jsonrpc", "build", default=True),
    "stored-nats": Row("20 pairs, window 16, stored without a sync",
                       Wkload("pairs", "acks_per_s", "--pairs 20 --window 16", synced=False), "build", "nats",
                       default=True),
    "synced-nats": Row("20 pairs, window 16, synced before the acknowledgement", WINDOW16, "build", "nats"),
    "fanout-nats": Row("deliveries in a group of 1,000, 100 messages/s, not stored",
                       Wkload("fanout", "deliveries_per_s", "--members 1000 --rate 100 --no-persist", synced=False),
                       "build", "nats", default=True),
    "idle4096": Row("three idle nodes, 4,096 slots, then kill -9 of one", functools.partial(idle_cluster, slots=4096),
                    default=True),
    "idle64": Row("three idle nodes, 64 slots, then kill -9 of one", functools.partial(idle_cluster, slots=64)),
    "window1": Row("20 pairs, window 1", WINDOW1),
    "window1-redis": Row("20 pairs, window 1", WINDOW1, "build", "redis"),
    "unstored": Row("100 pairs, messages not stored", Wkload("pairs", "acks_per_s", "--pairs 100 --no-persist")),
    "groups": Row("deliveries in 30 groups of 10", Wkload("groups", "deliveries_per_s", "--groups 30 --members 10")),
    "fanout": Row("deliveries in a group of 1,000, 100 messages/s",
                  Wkload("fanout", "deliveries_per_s", "--members 1000 --rate 100")),
    "http-send": Row("/message/send, 64 connections", loads.http_send),
    "http-history": Row("/channel/messagesync of 100 messages, 64 connections", loads.http_history),
    "memory": Row("5,000 idle connections", loads.idle_connections),
    "disk": Row("100 pairs, from the start to an orderly stop", loads.disk_writes),
    "cluster1": Row("three nodes, 20 pairs, window 1", CLUSTER1),
    "cluster16": Row("three nodes, 20 pairs, window 16", CLUSTER16),
    "cluster16-single": Row("three nodes, 20 pairs, window 16", CLUSTER16, "build", "single"),
    "cluster16-version2": Row("three nodes, 20 pairs, window 16", CLUSTER16, "build", "version2"),
}

for path in sorted(pathlib.Path(__file__).parent.glob("rows_*.py")):
    for name, row in importlib.import_module(path.stem).ROWS.items():
        if ROWS.setdefault(name, row) is not row:
            raise ValueError(f"{path.name}: another row is called {name}")
