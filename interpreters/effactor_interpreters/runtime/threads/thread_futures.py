"""The futures that `ask_threadsafe` returns, and a handler's wait for one of them.

If a handler in a thread blocks for the reply, its actor waits for the reply too, so that deadlock
detection sees it, and a stop can cancel it.
"""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any, final, override

from effactor.actors._errors import Deadlock
from effactor_interpreters.runtime.asking.ask import PendingAsk, begin_waiting
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import Wait, WaitEdge, reject, settle, wait_for
from effactor_interpreters.runtime.state.thread_turn import turn_of_thread

type _Reply = asyncio.Future[object] | DirectReply


class FutureForThread(Future[Any]):
    """The outcome of a thread's ask. A handler that blocks on it may close a cycle."""

    # Lets an actor wait for the outcome on its event loop. None if the ask has a timeout.
    wait_on_loop: Callable[[Cell], Awaitable[None]] | None = None

    @override
    def result(self, timeout: float | None = None) -> Any:
        self._wait_as_actor(timeout)
        return super().result(timeout)

    @override
    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._wait_as_actor(timeout)
        return super().exception(timeout)

    def _wait_as_actor(self, timeout: float | None) -> None:
        """In a handler's thread, let the actor wait for a reply that nothing else would replace."""
        turn = turn_of_thread()
        if turn is None or timeout is not None or self.done():
            return
        wait = self._wait_on_loop()
        if wait is None:
            return
        try:
            turn.wait_for(partial(wait, turn.cell))
        except asyncio.CancelledError:
            self.cancel()
            raise

    def _wait_on_loop(self) -> Callable[[Cell], Awaitable[None]] | None:
        return self.wait_on_loop


@final
class DirectReply(FutureForThread):
    """The future of an ask that a thread has appended to a `ThreadRun`, and also its reply object.

    The receiver's thread, the event loop and a thread that cancels may all try to settle it. The
    first one wins.
    """

    def __init__(self, target: Cell, message: object) -> None:
        super().__init__()
        self._target = target
        self._message = message
        self._cancellations = count()

    @override
    def set_result(self, result: Any) -> None:
        with suppress(InvalidStateError):
            super().set_result(result)

    @override
    def set_exception(self, exception: BaseException | None) -> None:
        with suppress(InvalidStateError):
            super().set_exception(exception)

    @override
    def cancel(self) -> bool:
        if not super().cancel():
            return False
        if next(self._cancellations) == 0:
            self.set_running_or_notify_cancel()  # wakes any thread in `concurrent.futures.wait`
            world = self._target.system.world
            with suppress(RuntimeError):  # the loop is closed, and the mailbox with it
                world.from_thread("ask_threadsafe", partial(world.on_ask_cancelled, self._target))
        return True

    @override
    def add_done_callback(self, fn: Callable[[Future[Any]], object]) -> None:
        """Add a callback. It runs on the event loop, so that it cannot hold up the receiver."""
        super().add_done_callback(fn if self.done() else partial(self._call_on_loop, fn))

    def _call_on_loop(self, callback: Callable[[Future[Any]], object], _self: object) -> None:
        try:
            self._target.system.world.from_thread("ask_threadsafe", partial(callback, self))
        except RuntimeError:  # the loop is closed
            callback(self)

    @override
    def _wait_on_loop(self) -> Callable[[Cell], Awaitable[None]]:
        return partial(wait_for_reply, self._target, self._message, self)


# Python's errors and `repr` show this name, and users know the object as a `Future`.
FutureForThread.__name__ = "Future"
DirectReply.__name__ = "Future"


@final
class _WaitForFuture(Wait):
    """An actor's wait for an ask that is answered through the future *reply*."""

    __slots__ = ("_reply", "_world")

    def __init__(self, target: Cell, message: object, reply: _Reply) -> None:
        super().__init__(target, message)
        self._reply = reply
        self._world = target.system.world
        reply.add_done_callback(self._on_reply)

    def _on_reply(self, _reply: object) -> None:
        settle(self)

    @override
    def edge(self) -> WaitEdge | None:
        self.worker = getattr(self._reply, "worker", None)
        is_answered = self._reply.done() or self._world.is_reply_in_transit(self._reply)
        return None if is_answered else super().edge()


async def wait_for_reply(target: Cell, message: object, reply: _Reply, asker: Cell) -> None:
    """Wait in a handler of *asker* until *reply* is settled, if need be with a `Deadlock`."""
    if target.system.loop is not asker.system.loop:
        return
    wait = _WaitForFuture(target, message, reply)
    if wait.edge() is None:
        return
    try:
        begin_waiting(target, PendingAsk(wait), message, None, asker)
        await wait_for(wait)
    except Deadlock as deadlock:
        reject(reply, deadlock)
        target.system.world.on_ask_cancelled(target)
