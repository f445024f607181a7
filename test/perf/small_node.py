"""A back-end writes to each of a million users on a node of 256 MiB, and reads some of their conversations.

The node must stay under 90% of its memory. It reads its limit from a stand-in for its cgroup, so that an excess is measured
instead of killed. Needs root.
"""

import argparse
import concurrent.futures
import os
import pathlib
import signal
import sys
import tempfile

from overload import SmallNode
from programs import SERVER, Api, Failed, Node, Wkim, stop_all

BATCH, READ_PER_BATCH, MOST = 1000, 50, 0.9


def write_to_all(node: Node, users: int) -> None:
    api = Api(node.http)
    for first in range(0, users, BATCH):
        uids = [f"user{i}" for i in range(first, first + BATCH)]
        api.send_batch("news", uids, b'{"type":1,"content":"Hello"}')
        for uid in uids[:READ_PER_BATCH]:
            api.post("/conversation/list", {"uid": uid})
        if (first + BATCH) % (users // 10) < BATCH:
            print(f"{first + BATCH:9} users: {node.proc('status', 'RssAnon') >> 10} MiB", flush=True)


def peak_mib(folder: pathlib.Path, args: argparse.Namespace) -> float:
    SmallNode.limit_mib = args.mib
    node, peak_kib = Wkim(folder, "small", 1, args.program, SmallNode, {}).nodes[0], 0
    print(f"{0:9} users: {node.proc('status', 'RssAnon') >> 10} MiB", flush=True)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(write_to_all, node, args.users)
        while concurrent.futures.wait([load], 0.1).not_done:
            peak_kib = max(peak_kib, node.proc("status", "RssAnon"))
    load.result()
    return peak_kib / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--users", type=int, default=1_000_000)
    parser.add_argument("--mib", type=int, default=256, help="the node's memory")
    parser.add_argument("--program", type=pathlib.Path, default=SERVER, help="another wkim-server")
    args = parser.parse_args()
    if os.geteuid():
        parser.error("this needs root")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="wkim-small-") as folder:
        try:
            peak = peak_mib(pathlib.Path(folder), args)
        finally:
            stop_all()
    print(f"peak: {peak:.0f} MiB, which is {peak / args.mib:.0%} of the limit")
    if peak > MOST * args.mib:
        raise Failed(f"the node took more than {MOST:.0%} of its memory")


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"FAILED {error}")
