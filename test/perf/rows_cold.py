"""Loads on old data: chats that are not in memory, on a slow disk and after a crash.

The release writes the data once. For the other sides, this build raises its feature level. It is all
kept in WKIM_PERF_DATA, by default build/perf-data. Ten million messages take 4 GB and several minutes.
"""

import base64
import concurrent.futures
import functools
import itertools
import json
import os
import pathlib
import random
import selectors
import shutil
import signal
import socket
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from unittest import mock

from growth import CONNECTIONS, PAYLOAD_BYTES, PEERS, recipients, settle
from paired import Figures, Row, Run
from programs import BUILD, PORTS, ROOT, Api, Failed, Node, srv

sys.path.append(str(ROOT / "test" / "fault"))
from slow_disk import SlowDisk

DATA = pathlib.Path(os.environ.get("WKIM_PERF_DATA", BUILD / "perf-data")) / "107f96da"
SENDERS = range(100)  # with PEERS chats each
WAKERS = 32
Chat = tuple[str, str]


def start(folder: pathlib.Path, program: pathlib.Path) -> Node:
    node = Node(folder, srv.free_ports(5, PORTS), program=program)
    node.wait(300)
    return node


def send_to_all_peers(node: Node, senders: Sequence[int]) -> None:
    def work(part: Sequence[int]) -> None:
        api = Api(node.http)
        for sender in part:
            api.send_batch(f"s{sender}", recipients(sender), os.urandom(PAYLOAD_BYTES))

    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(work, (senders[i::CONNECTIONS] for i in range(CONNECTIONS))))


def link_or_copy(source: str, target: str) -> None:
    if source.endswith(".sst") and os.stat(source).st_dev == os.stat(os.path.dirname(target)).st_dev:
        os.link(source, target)  # table files never change
    else:
        shutil.copy2(source, target)


def write_data(run: Run, target: pathlib.Path, messages_each: int, base: pathlib.Path | None = None) -> None:
    """The chats are written in turn, so that each is spread over all table files."""
    partial = DATA / "partial"
    shutil.rmtree(partial, ignore_errors=True)
    DATA.mkdir(parents=True, exist_ok=True)
    if base:
        shutil.copytree(base, partial, copy_function=link_or_copy)
    node = start(partial, run.program)
    if base:
        Api(node.http).post("/cluster/upgrade", {})
    send_to_all_peers(node, list(SENDERS) * messages_each)
    settle(node)
    node.stop()
    partial.rename(target)


def old_data(run: Run, messages_each: int) -> pathlib.Path:
    """Returns a node's folder."""
    base = DATA / str(messages_each)
    kept = base if run.side == "release" else base.with_suffix(".upgraded")
    if not base.exists():
        if run.side != "release":
            raise Failed("the release has not written its data yet: add the rows old-chats and crash-start first")
        write_data(run, base, messages_each)
    if not kept.exists():
        write_data(run, kept, 0, base)
    shutil.copytree(kept, run.folder / "node", copy_function=link_or_copy)
    os.sync()
    return run.folder / "node"


class Sender:
    """One connection that calls /message/send. http.client would take as much CPU time as the server."""

    def __init__(self, node: Node, chats: Iterator[Chat]) -> None:
        self.socket = socket.create_connection(("127.0.0.1", node.http), timeout=60)
        self.chats, self.answer, self.began = chats, b"", 0.0
        self.times_ms: list[float] = []

    def send(self) -> bool:
        """False: no chat is left."""
        chat = next(self.chats, None)
        if chat:
            body = json.dumps({"from_uid": chat[0], "channel_id": chat[1], "channel_type": 1,
                               "client_msg_no": os.urandom(16).hex(),
                               "payload": base64.b64encode(os.urandom(PAYLOAD_BYTES)).decode()})
            self.answer, self.began = b"", time.monotonic()
            self.socket.sendall(f"POST /message/send HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                                f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        return bool(chat)

    def receive(self) -> bool:
        """True: the answer is complete."""
        more = self.socket.recv(65536)
        self.answer += more
        head, separator, body = self.answer.partition(b"\r\n\r\n")
        if not more or (separator and not head.startswith(b"HTTP/1.1 200")):
            raise Failed(f"/message/send: {self.answer[:400]!r}")
        if not separator or len(body) < int(head.lower().split(b"content-length:")[1].split()[0]):
            return False
        self.times_ms.append(1000 * (time.monotonic() - self.began))
        return True


def drive(senders: Sequence[Sender], seconds: float) -> float:
    """Until the time is over or a sender has no chat left. Returns how long it took."""
    began, going = time.monotonic(), True
    with selectors.DefaultSelector() as selector:
        for sender in senders:
            selector.register(sender.socket, selectors.EVENT_READ, sender)
            sender.send()
        while selector.get_map():
            events = selector.select(60)
            if not events:
                raise Failed("/message/send is not answered")
            for key, _ in events:
                if key.data.receive():
                    going = going and time.monotonic() < began + seconds and key.data.send()
                    if not going:
                        selector.unregister(key.fileobj)
                        key.data.socket.close()
    return time.monotonic() - began


def wake_old_chats(run: Run) -> Figures:
    folder, disk = old_data(run, run.scaled(1000 if run.side == "tenfold" else 100)), SlowDisk(run.folder, BUILD)
    with mock.patch.dict(os.environ, disk.environment):
        node = start(folder, run.program)
    chats = [(f"s{sender}", peer) for sender in SENDERS for peer in recipients(sender)]
    old = iter(random.Random(1).sample(chats, len(chats)))
    warm_up, alone, beside = (Sender(node, itertools.repeat(("a", "b"))) for _ in range(3))
    wakers = [Sender(node, old) for _ in range(WAKERS)]
    drive([warm_up], 1.5)  # a new log writes a spare file
    drive([alone], 1)
    disk.reset_counts()
    cpu_s = node.cpu_s()
    seconds = drive([*wakers, beside], run.seconds)
    woken = sum(len(waker.times_ms) for waker in wakers)
    return {"per_s": woken / seconds, "us_each": 1e6 * (node.cpu_s() - cpu_s) / woken,
            "reads_each": disk.reads / woken, "shard_reads": disk.shard_reads,
            "active_ms": statistics.mean(beside.times_ms),
            "active_slowdown": statistics.mean(beside.times_ms) / statistics.mean(alone.times_ms)}


def start_after_kill(run: Run) -> Figures:
    """The log holds one message to each chat, and the page cache none of the files."""
    node = start(old_data(run, run.scaled(1000)), run.program)
    send_to_all_peers(node, SENDERS)
    node.stop(signal.SIGKILL)
    os.sync()
    for path in filter(pathlib.Path.is_file, node.folder.rglob("*")):
        with open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    began = time.monotonic()
    node.start()
    node.wait(300)
    figures = {"start_s": time.monotonic() - began, "cpu_s": node.cpu_s()}
    for sender in SENDERS:
        page = Api(node.http).post("/channel/messagesync", {
            "login_uid": f"s{sender}", "channel_id": recipients(sender)[sender % PEERS], "channel_type": 1, "limit": 1})
        if [message["message_seq"] for message in page["messages"]] != [run.scaled(1000) + 1]:
            raise Failed(f"a chat of s{sender} lacks its last message")
    return figures


ROWS = {
    "old-chats": Row("sends to 10,000 old chats on a slow disk, and an active chat meanwhile", wake_old_chats,
                     targets={"per_s": ">= 0.9", "active_slowdown": "build <= 2.5"}, default=True),
    "crash-start": Row("start after kill -9 with 10 million messages", start_after_kill,
                       targets={"start_s": "<= 1.1"}),
    # A load of its own, which runs after crash-start has written the data.
    "old-chats-tenfold": Row("old-chats with 10 million messages against 1 million", functools.partial(wake_old_chats),
                             "tenfold", "build", {"per_s": ">= 0.5"}),
}
