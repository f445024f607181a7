"""Writes streams with the library, or with the client.  The commands are described in ../streams.py."""
import asyncio
import concurrent.futures
import contextlib
import queue
import sys
import threading

import wkim.sync
from wkim.client import SyncClient


class InLibrary:
    def __init__(self, node, channel_id, channel_type, how, earlier=None):
        self.node, self.channel_id, self.channel_type, self.how, self.earlier = node, channel_id, channel_type, how, earlier
        self.block = node.send_stream(channel_id, from_uid="bot", channel_type=channel_type, enforce=how == "user",
                                      client_msg_no=earlier.stream.sent.client_msg_no if earlier else "")
        self.stream = self.block.__enter__()

    def continued(self):
        return InLibrary(self.node, self.channel_id, self.channel_type, self.how, self)

    def write(self, lane, piece):
        self.stream.lane(lane).write(piece)

    def end(self, failure):
        self.block.__exit__(failure and type(failure), failure, None)

    def read(self, seq):
        return self.node.history(self.channel_id, login_uid="bot", channel_type=self.channel_type, start_seq=seq, limit=1)[0].stream_text


class InClient:
    def __init__(self, bot, channel_id, channel_type, _how):
        self.queue, self.begun = queue.SimpleQueue(), threading.Event()
        self.done = concurrent.futures.ThreadPoolExecutor(1).submit(bot._wait, self.stream(bot._client, channel_id, channel_type))
        self.done.add_done_callback(lambda _: self.begun.set())
        self.begun.wait()

    async def stream(self, client, channel_id, channel_type):
        """False if somebody else has stopped the answer."""
        self.task = asyncio.current_task()
        with contextlib.suppress(EOFError, asyncio.CancelledError):
            return await client.stream(channel_id, self.pieces(), channel_type=channel_type)
        return True

    async def pieces(self):
        self.begun.set()
        thread = concurrent.futures.ThreadPoolExecutor(1)
        while isinstance(piece := await asyncio.wrap_future(thread.submit(self.queue.get)), tuple):
            yield piece
        if isinstance(piece, asyncio.CancelledError):
            self.task.cancel()
            await asyncio.Event().wait()
        if piece:
            raise piece

    def write(self, lane, piece):
        self.queue.put((lane, piece))

    def end(self, failure):
        self.queue.put(failure)
        if not self.done.result():
            raise wkim.Error(wkim.ErrorCode.EDENIED, "the answer was stopped")


def main(url, *client):
    caller = SyncClient(url, "bot", token=client[1], catch_up=client[0], timeout=120) if client else wkim.sync.RemoteNode(url, token="manager")
    answers = {}
    with caller:
        for command, name, a, b in map(str.split, sys.stdin):
            try:
                if command == "open":
                    answers[name] = (InClient if client else InLibrary)(caller, a[2:], int(a[0]), b)
                elif command == "write":
                    answers[name].write(a.strip("-"), bytes.fromhex(b[1:]).decode("utf-8", "surrogatepass"))
                elif command == "continue":
                    answers[name] = answers[name].continued()
                elif command == "end":
                    answers[name].end({"close": None, "error": EOFError(), "cancel": asyncio.CancelledError()}[a])
                print(answers[name].read(int(a)).encode().hex() if command == "read" else "", "ok", flush=True)
            except wkim.Error as error:
                print("", error, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
