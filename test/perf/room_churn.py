"""A tenth of a room's viewers is replaced each second, and some do not read. Direct chats must lose nothing,
and memory must return to its level. The README describes the method."""

import argparse
import base64
import concurrent.futures
import os
import pathlib
import signal
import sys
import tempfile
import time

from programs import Api, Failed, Wkim, srv, stop_all
from viewer import HEAP, LIVE, Viewer, open_room

ROOM = "wlive"  # of wkload
BULK = "bulk"  # a second room, whose large messages fill the buffers of those who do not read
VIEWERS, SKIPPED = "wkim_room_viewers", "wkim_room_skipped_total"
MIB = 1 << 20
# What a node may keep after the first wave, in tables that have grown and caches of stored messages, and after the second.
CACHE_BYTES, SLACK_BYTES = 5 * MIB, MIB // 2


def total(server: Wkim, metric: str) -> float:
    return sum(node.metric(metric) for node in server.nodes)


def heap(server: Wkim) -> float:
    """Without the store's write buffers, which hold the stored messages."""
    return total(server, HEAP) - total(server, "db_memtable_size")


def stalled_viewers(server: Wkim, count: int) -> list[Viewer]:
    """They are so far behind that the server skips them."""
    viewers = [Viewer(server.nodes[i % len(server.nodes)], f"stalled{i}", small_buffers=True) for i in range(count)]
    for viewer in viewers:
        viewer.confirm()
        for room in ROOM, BULK:
            viewer.join(room)
            viewer.confirm()
    api, skipped = Api(server.http), total(server, SKIPPED)
    message = {"header": {"no_persist": 1}, "from_uid": "host", "channel_id": BULK, "channel_type": LIVE,
               "payload": base64.b64encode(bytes(16384)).decode()}
    for _ in range(64):
        api.post("/message/send", message)
    srv.wait_for(lambda: total(server, SKIPPED) >= skipped + count, what="stalled viewers to be skipped")
    return viewers


def read_direct_messages(viewer: Viewer, count: int) -> None:
    numbers: list[int] = []
    while len(numbers) < count:
        packet = viewer.packet()
        if packet.get("channelType") == 1:
            numbers.append(packet["messageSeq"])
    assert numbers == list(range(numbers[0], numbers[0] + count)), f"{viewer.uid} got the direct messages {numbers}"


def wave(server: Wkim, viewers: int, seconds: float, pairs: int) -> None:
    """wkload fails if a reading viewer or a pair sees a gap, a repetition or a closed connection."""
    stalled = stalled_viewers(server, max(6, viewers // 100))
    late_readers, api, direct, peak = stalled[:3], Api(server.http), 0, 0.0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        room = pool.submit(server.load, "live", seconds, "--members", viewers, "--churn", viewers // 10, "--rate", 2)
        srv.wait_for(lambda: room.done() or total(server, VIEWERS) >= 0.9 * viewers, 60, "the audience")
        chats = pool.submit(server.load, "pairs", seconds, "--pairs", pairs, "--both", "--rate", 5 * pairs, "--size", 32)
        while not room.done():
            api.send_batch("friend", [viewer.uid for viewer in late_readers], b"hello")
            direct, peak = direct + 1, max(peak, heap(server))
            time.sleep(0.5)
    watched, chatted = room.result(), chats.result()
    replaced = watched["logins"] - watched["connections"]
    print(f"{viewers} viewers for {seconds:g} s: {replaced} replaced, login and join p99 {watched['login_us']['p99'] / 1e3:.0f} ms, "
          f"{len(stalled)} stalled, {watched['received']} deliveries; "
          f"{chatted['received']} of {chatted['sent']} direct messages, p99 {chatted['send_recv_us']['p99'] / 1e3:.0f} ms; "
          f"heap up to {peak / MIB:.1f} MiB", flush=True)
    assert replaced >= 0.9 * seconds * (viewers // 10), "too few viewers were replaced"
    assert watched["received"] >= 0.7 * watched["expected"], "the viewers got too few messages"
    srv.wait_for(lambda: total(server, VIEWERS) == 2 * len(stalled), what="only the stalled viewers to remain")
    for viewer in late_readers:
        read_direct_messages(viewer, direct)
    for viewer in stalled:
        viewer.sock.close()
    srv.wait_for(lambda: total(server, VIEWERS) == 0, what="all viewers to be gone")


def heap_returns(server: Wkim, level: float, slack: int) -> float:
    time.sleep(2)  # the result is the next level, which must not include what is still being freed
    try:
        srv.wait_for(lambda: heap(server) <= level + slack * len(server.nodes), 20, "memory to return to its level")
    finally:
        print(f"heap: {level / MIB:.2f} MiB before, {heap(server) / MIB:.2f} afterwards", flush=True)
    return heap(server)


def check(server: Wkim, viewers: int, seconds: float) -> None:
    for room in ROOM, BULK:
        open_room(server.nodes[0], room)
    cold = heap(server)
    wave(server, viewers, seconds, pairs=20)
    level = heap_returns(server, cold, CACHE_BYTES)
    wave(server, viewers, seconds, pairs=1)  # more stored messages would hide a small leak
    heap_returns(server, level, SLACK_BYTES)
    server.stop()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--viewers", type=int, default=7500)
    parser.add_argument("--seconds", type=float, default=15, help="of each of the two waves")
    parser.add_argument("--nodes", type=int, default=3)
    args = parser.parse_args()
    if args.viewers < 10 or args.seconds < 1 or args.nodes < 1:
        parser.error("at least 10 viewers, 1 second and 1 node are needed")
    os.environ["MALLOC_CONF"] = "tcache:false"  # jemalloc counts its per-thread caches as in use
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="wkim-churn-") as folder:
        try:
            check(Wkim(pathlib.Path(folder), "churn", args.nodes, settings={"limits.shards": 2}), args.viewers, args.seconds)
        except (AssertionError, Failed) as error:
            print(f"FAILED {error}\n0 passed, 1 failed")
            return 1
        finally:
            stop_all()
    print("1 passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
