"""Calls and events for asyncio: the loop watches the descriptors of the queues."""
import asyncio
import contextlib
import functools
import inspect
from typing import Any, AsyncIterator, Awaitable, Callable, Mapping, Optional, Sequence, Union

from . import _closing, _native
from ._abi import Err, Offer, Sent
from ._admit import Admission, Decision, Verdict
from ._batch import Batch, Outgoing
from ._hooks import Hooks, Request
from ._library import LIB, Error, call, check
from ._native import Backlog, Event, Native, Queue, Value

type Handler = Callable[[Offer], Awaitable[Verdict] | Verdict]
type Hook[T] = Callable[[T], Awaitable[object] | None]
# Answers or events in a row before other tasks get their turn.
TURN = 256
Lock, sleep, current = asyncio.Lock, asyncio.sleep, asyncio.current_task


@contextlib.asynccontextmanager
async def repeating(function: Callable[[], Awaitable[None]], seconds: float) -> AsyncIterator[None]:
    """Calls the function at this interval while the block runs."""
    async def repeat() -> None:
        while True:
            await asyncio.sleep(seconds)
            await function()

    task = asyncio.create_task(repeat())
    try:
        yield
    finally:
        task.cancel()


async def uninterrupted[T](work: Awaitable[T]) -> T:
    """Waits for work that must not be left half done.  A cancellation takes effect after it."""
    future, cancelled = asyncio.ensure_future(work), None
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError as error:
            cancelled = error
    if cancelled is not None:
        raise cancelled from (None if future.cancelled() else future.exception())
    return future.result()


class Caller:
    """Starts a node, and gives each call its answer.  Used by one event loop."""

    def __init__(self, values: Mapping[str, Value], admission: Admission, hooks: Hooks) -> None:
        self._values, self._admission, self.__hooks = values, admission, hooks
        self._native: Optional[Native] = None
        self._loop: asyncio.AbstractEventLoop
        self._waiting: dict[int, tuple[asyncio.Future[Any], Callable[[int], Any]]] = {}
        self._streams: list[Events] = []
        self._deciding: set[asyncio.Task[None]] = set()
        self._ending: Optional[asyncio.Future[None]] = None
        self.__closing: Optional[Native] = None  # it still takes calls
        _native.OF_PROCESS.add(self)

    def _new_native(self) -> Native:
        return Native(self, self._values)

    def _disown(self) -> None:
        self._native, self._ending, self._streams = None, None, []

    def _aside(self, function: Callable[..., object], *arguments: Any) -> asyncio.Future[Any]:
        """Runs what blocks.  It is no task, so the end of asyncio.run waits for it instead of cancelling it."""
        loop = asyncio.get_running_loop()
        try:
            return loop.run_in_executor(None, function, *arguments)
        except RuntimeError:  # executors take no work once the main thread has returned
            done = loop.create_future()
        done.set_result(function(*arguments))
        return done

    async def _start(self, timeout: float) -> None:
        """After a failure the caller stops the node."""
        await self._aside(self.__attach().start, timeout)

    async def _start_unready(self) -> None:
        """As _start, but returns once the node runs."""
        await self._aside(self.__attach().begin)

    def _open_remote(self) -> None:
        """Gives a remote node a C node in this process and event loop, unless it has one."""
        if self._native is not None and self._loop.is_closed():
            self._native.close()
            self._native = None
        if self._native is None:
            asyncio.get_running_loop()  # raises before anything is created
            self._waiting = {}
            self.__attach()
        elif not self._loop.is_running() and all(future.done() for future, _ in self._waiting.values()):
            with contextlib.suppress(RuntimeError):  # methods that are no coroutines need no loop
                self.__move_to(asyncio.get_running_loop())

    def __move_to(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop.remove_reader(self._queue.fd)
        self._loop.remove_reader(self._offers.fd)
        self._loop = loop
        loop.add_reader(self._queue.fd, self._answers)

    def __own_loop(self) -> asyncio.AbstractEventLoop:
        """Raises before a call does anything whose answer would go to another loop."""
        if asyncio.get_running_loop() is not self._loop:
            raise Error(Err.EINVAL, "another event loop is using this node: call it from there, or use wkim.sync")
        return self._loop

    def __attach(self) -> Native:
        native = self._new_native()
        self._queue, self._offers = Queue(), Queue()
        self._loop = asyncio.get_running_loop()
        self._native = native
        self._loop.add_reader(self._queue.fd, self._answers)
        self._loop.add_reader(self._offers.fd, self._take_offers)
        self._admission.register(native, self._offers)
        self.__hooks.register(native, functools.partial(_hand_to_loop, self._loop, self._deciding))
        return native

    async def _stop(self) -> None:
        if self._native is not None and not self._native.embedded:
            self.__own_loop()
        native = self._native
        if native is not None:
            _closing.mark_closer(native, self._streams, current())
        if native is not None and native is not self.__closing:
            self.__closing, self._ending = native, self._loop.create_future()
            if _closing.has_work(native, self._streams) or self.__hooks.events or self.__hooks.pushes:
                self._aside(native.prepare_stop).add_done_callback(
                    lambda count: self.__linger(native, _closing.LastEvents(native, self._streams, count.result())))
            else:
                self.__close(native)
        if self._ending is not None:
            await uninterrupted(self._ending)  # so that the folder is free

    def __linger(self, native: Native, last_events: _closing.LastEvents) -> None:
        """Callbacks and no task, which the end of asyncio.run would cancel."""
        if last_events.pending():
            self._loop.call_later(_closing.PAUSE_S, self.__linger, native, last_events)
        else:
            self.__close(native)

    def __close(self, native: Native) -> None:
        self._native, self.__closing, ending = None, None, self._ending
        if ending is not None:  # else this is a forked child
            self._loop.remove_reader(self._offers.fd)
            self._aside(native.close).add_done_callback(lambda _: self._end(ending))

    def _end(self, ending: asyncio.Future[None]) -> None:
        for task in self._deciding:
            task.cancel()
        while self._streams:
            self._streams.pop()._node_stopped()
        self._offers.free()
        while self._waiting and self._answers():
            pass
        for future, _ in self._waiting.values():
            if not future.done():
                future.set_exception(Error(Err.ESTOPPED, "the node stopped before it answered"))
        self._waiting.clear()
        self._loop.remove_reader(self._queue.fd)
        self._queue.free()
        ending.set_result(None)

    def _take_offers(self) -> None:
        for _ in range(TURN):
            reply = self._offers.take()
            if reply is None:
                return
            decision = Decision(self._admission, self._offers, reply)
            task = self._loop.create_task(self._decide(decision))
            self._deciding.add(task)
            task.add_done_callback(self._deciding.discard)
            task.add_done_callback(decision.drop)

    async def _decide(self, decision: Decision) -> None:
        try:
            verdict = decision.handler(decision.offer)
            if inspect.isawaitable(verdict):
                verdict = await asyncio.wait_for(verdict, self._admission.timeout)
            decision.answer(verdict)
        except Exception:
            decision.report()
        except asyncio.CancelledError:
            if self._native is not None:  # else the end of the node did it
                decision.report()
            raise

    async def _slow_call(self, function: Any, *arguments: Any) -> None:
        """A call without a queue that may wait for the disk."""
        await self._aside(self._running().call, function, *arguments)

    def _running(self) -> Native:
        if self._native is None:
            raise _native.stopped()
        return self._native

    async def _call[T](self, read: Callable[[int], T], function: Any, *arguments: Any) -> T:
        node, loop = self._running(), self.__own_loop()
        self._queue.tag = tag = self._queue.tag + 1
        with node:
            call(function, node.address, *arguments, self._queue.address, tag)
        future: asyncio.Future[T] = loop.create_future()
        self._waiting[tag] = future, read
        return await future

    async def _send_many(self, messages: Sequence[Outgoing], enforce: bool) -> list[Union[Sent, Error]]:
        node, loop, queue = self._running(), self.__own_loop(), Queue()
        ready = asyncio.Event()
        loop.add_reader(queue.fd, ready.set)
        try:
            batch = Batch(node, queue, messages, enforce)
            while not batch.done:
                if self._native is not node:
                    assert self._ending is not None
                    await asyncio.shield(self._ending)
                    while batch.take():
                        pass
                    break
                ready.clear()
                with node:
                    idle = batch.step()
                if idle:
                    await ready.wait()
                else:
                    await asyncio.sleep(0)
            return batch.results
        finally:
            if queue.address:  # a forked child shares the selector
                loop.remove_reader(queue.fd)
            queue.free()

    def _answers(self) -> int:
        """Settles what was answered; how many there were."""
        for done in range(TURN):
            reply = self._queue.take()
            if reply is None:
                return done
            future, read = self._waiting.pop(LIB.wkim_reply_tag(reply))
            if future.done():
                LIB.wkim_reply_free(reply)
                continue
            try:
                future.set_result(_native.answer(reply, read))
            except Exception as error:
                future.set_exception(error)
        return TURN


def _hand_to_loop(loop: asyncio.AbstractEventLoop, tasks: set[asyncio.Task[None]], request: Request) -> None:
    def start() -> None:
        task = loop.create_task(_handle(request))
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        task.add_done_callback(request.drop)

    try:
        loop.call_soon_threadsafe(start)
    except RuntimeError:  # the loop is closed
        request.drop()


async def _handle(request: Request) -> None:
    try:
        result = request.run()
        if inspect.isawaitable(result):
            result = await asyncio.wait_for(result, request.timeout)
        request.answer(result)
    except Exception as error:
        request.fail(error)


class Events(Backlog):
    """Events of a node since this object was made.  Ends when the node has stopped and all are read."""

    def __init__(self, caller: Caller, mask: int, limit: int, keep: Callable[[Event], bool]) -> None:
        super().__init__(caller._running(), keep)
        self._caller = caller
        if caller._streams:
            raise Error(Err.EEXIST, "events of this node are being read already: close() the first reader")
        self._queue = events = Queue()
        self._turns = 0
        self._ready: Optional[asyncio.Future[None]] = None
        with self._node:
            check(LIB.wkim_node_events(self._node.address, events.address, mask, limit))
        caller._streams.append(self)

    def _ordered(self) -> None:
        """Notes who wants the next event.  Another task may fetch it, as with asyncio.wait_for."""
        try:
            self._asked_by(current())
        except RuntimeError:  # outside the event loop
            self._relayed = True

    async def _next(self) -> Optional[Event]:
        """None: there are no more."""
        self._asked_by(current())
        self._asks += 1
        try:
            return await self.__wait()
        finally:
            self._asks -= 1

    async def __wait(self) -> Optional[Event]:
        while (events := self._queue) is not None and events.address:
            self._turns += 1
            if self._turns % TURN == 0:
                await asyncio.sleep(0)  # with no event in hand, so that a cancellation loses none
                continue
            taken, found = self._take(events)
            if found is not None:
                return found
            if not taken and self._complete:
                self._queue = None
            elif not taken:
                await self._readable(events)
        return None

    async def _readable(self, events: Queue) -> None:
        loop = self._caller._loop
        self._ready = ready = loop.create_future()
        loop.add_reader(events.fd, self._wake)
        try:
            await ready
        finally:
            if self._ready is ready and self in self._caller._streams:  # a cancelled read may end late
                loop.remove_reader(events.fd)

    def _wake(self) -> None:
        if self._ready is not None and not self._ready.done():
            self._ready.set_result(None)

    def _unwatch(self) -> None:
        if self._queue is not None:
            self._caller._loop.remove_reader(self._queue.fd)
        self._wake()

    def _node_stopped(self) -> None:
        self._unwatch()
        super()._node_stopped()

    def close(self) -> None:
        """Stops reading; a loop over these events ends."""
        if self in self._caller._streams:
            self._caller._streams.remove(self)
            self._unwatch()
            with contextlib.suppress(Error), self._node:
                LIB.wkim_node_events(self._node.address, None, 0, 0)
            self._queue = None
        self._discard()
