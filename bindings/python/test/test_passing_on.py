"""A reader that has ended, in whatever way, may have passed its last event on.  close() leaves time for that answer."""
import asyncio
import contextlib
import itertools
import math
import threading
import time
from unittest import mock

import wkim
import wkim.sync
from test_wkim import LIMIT, Folder
from wkim._native import Native

SMALL = {"cluster.slotCount": 1}
READERS = {"messages": lambda node: node.messages(to="robot"), "events": lambda node: node.events(),
           "changes": lambda node: node.changes(messages=True)}


class SlowAnswer:
    """Stands in for the clock.  The last event is half a second old until the answer is written, and that begins only when close()
    has been told to wait, or has not waited."""

    def __init__(self):
        self.due, self.done, self.result, self.ages = threading.Event(), threading.Event(), None, []

    @contextlib.contextmanager
    def clock(self):
        def stop_waits(native, state, age_s):
            self.ages.append(age_s)
            waits = library(native, state, math.inf if self.done.is_set() or age_s == math.inf else 0.5)
            if waits:
                self.due.set()
            return waits

        library = Native.stop_waits
        try:
            with mock.patch.object(Native, "stop_waits", stop_waits):
                yield self
        finally:
            self.due.set()

    @contextlib.contextmanager
    def writing(self):
        try:
            yield
            self.result = "stored"
        except wkim.Error as error:
            self.result = error.code.name
        finally:
            self.done.set()


class Tasks(Folder):
    """Each ending gets a function that makes a reader, and one that passes an event on."""

    async def cancelled(self, reader, pass_on):
        async def read():
            async for event in reader():
                pass_on(event)
        task = asyncio.create_task(read())
        await self.passed.wait()
        task.cancel()

    async def returned(self, reader, pass_on):
        async def read(events):
            async for event in events:
                return pass_on(event)
        self.kept = reader()
        await asyncio.create_task(read(self.kept))

    async def raised(self, reader, pass_on):
        async def read():
            async for event in reader():
                pass_on(event)
                raise KeyError
        self.kept = await asyncio.gather(read(), return_exceptions=True)

    async def left_by_the_closer(self, reader, pass_on):
        self.kept = reader()
        async for event in self.kept:
            pass_on(event)
            break

    async def closed(self, reader, pass_on):
        with contextlib.closing(reader()) as events:
            pass_on(await events.__anext__())

    async def replaced(self, reader, pass_on):
        async def read():
            async for _ in reader():
                pass
        await self.closed(reader, pass_on)
        self.kept = asyncio.create_task(read())
        await asyncio.sleep(0)

    async def outlived_by_its_task(self, reader, pass_on):
        async def read(events):
            with contextlib.suppress(asyncio.CancelledError):
                async for event in events:
                    pass_on(event)
            await asyncio.Event().wait()
        self.kept = asyncio.create_task(read(reader()))
        await self.passed.wait()
        self.kept.cancel()

    async def timed_out(self, reader, pass_on):
        async def read(events):
            pass_on(await asyncio.wait_for(events.__anext__(), LIMIT))
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(events.__anext__(), 0.01)
        self.kept = reader()
        await asyncio.create_task(read(self.kept))

    async def still_waiting(self, reader, pass_on):
        async def read():
            async for event in reader():
                pass_on(event)
        self.kept = asyncio.create_task(read())
        await self.passed.wait()

    def outcome(self, ending, reader=READERS["messages"]):
        async def answer(node, event):
            await asyncio.to_thread(slow.due.wait)
            with slow.writing():
                await node.reply(event, "hello")

        async def main():
            def pass_on(event):
                answers.append(asyncio.create_task(answer(node, event)))
                self.passed.set()

            def new_reader():
                if not self.passed.is_set():
                    questions.append(asyncio.create_task(node.send("robot", "hello", from_uid="ann")))
                return reader(node)

            self.passed, questions, answers = asyncio.Event(), [], []
            with slow.clock():
                async with wkim.Node(self.data, SMALL) as node:
                    await ending(new_reader, pass_on)
            await asyncio.gather(*questions, *answers)

        slow, began = SlowAnswer(), time.monotonic()
        asyncio.run(main())
        self.assertTrue(all(0 <= age <= time.monotonic() - began for age in slow.ages), slow.ages)
        return slow.result

    def test_each_ending(self):
        endings = [self.cancelled, self.returned, self.raised, self.left_by_the_closer, self.closed, self.replaced,
                   self.outlived_by_its_task, self.timed_out]
        for ending, reader in zip(endings, itertools.cycle(READERS)):
            with self.subTest(ending=ending.__name__, reader=reader):
                self.assertEqual(self.outcome(ending, READERS[reader]), "stored")

    def test_a_reader_that_waits_for_more_is_not_waited_for(self):
        self.assertEqual(self.outcome(self.still_waiting), "ESTOPPED")


class Threads(Folder):
    def in_a_thread(self, function):
        def run():
            with contextlib.suppress(KeyError):
                function()
        thread = threading.Thread(target=run)
        thread.start()
        thread.join(LIMIT)

    def returned(self, events, pass_on):
        self.in_a_thread(lambda: pass_on(next(events)))

    def raised(self, events, pass_on):
        self.in_a_thread(lambda: {}[pass_on(next(events))])

    def left_by_the_closer(self, events, pass_on):
        pass_on(next(events))

    def closed_by_another_thread(self, events, pass_on):
        threading.Thread(target=lambda: [pass_on(event) for event in events]).start()
        self.assertTrue(self.passed.wait(LIMIT))
        events.close()

    def outcome(self, ending, reader, keeps_the_reader):
        def answer(event):
            slow.due.wait()
            with slow.writing():
                node.reply(event, "hello")

        def pass_on(event):
            threading.Thread(target=answer, args=[event]).start()
            self.passed.set()

        self.passed = threading.Event()
        with SlowAnswer().clock() as slow, wkim.sync.Node(self.data, SMALL) as node:
            events = reader(node)
            node.send("robot", "hello", from_uid="ann")
            ending(events, pass_on)
            if not keeps_the_reader:
                del events
        self.assertTrue(slow.done.wait(LIMIT))
        return slow.result

    def test_each_ending(self):
        endings = [self.returned, self.raised, self.left_by_the_closer, self.closed_by_another_thread]
        for (ending, keeps), reader in zip(itertools.product(endings, (True, False)), itertools.cycle(READERS)):
            with self.subTest(ending=ending.__name__, keeps=keeps, reader=reader):
                self.assertEqual(self.outcome(ending, READERS[reader], keeps), "stored")

    def test_a_reader_that_got_no_event_is_not_waited_for(self):
        with SlowAnswer().clock() as slow:
            with wkim.sync.Node(self.data, SMALL) as node:
                node.messages()
            self.assertFalse(slow.due.is_set())
