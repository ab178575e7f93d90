"""`SystemLoop`: lets the Temporal worker's thread run code on the actor system's event loop."""

import asyncio
import threading
import time
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Any, Final, final

# If the loop has not started a coroutine after this many seconds, we cancel the coroutine, so that
# Temporal can retry its activity on another worker.
_START_TIMEOUT: Final = 5.0


@final
class SystemLoop:
    """Schedules work on an event loop from another thread, and detects if the loop is blocked.

    Attributes:
        tasks: The unfinished tasks that we have started. Use them only on the target loop.
    """

    def __init__(self) -> None:
        self.tasks: dict[asyncio.Task[Any], None] = {}
        self._loop = asyncio.get_running_loop()
        self._answer: asyncio.Future[None] | None = None
        self._answered_at = time.monotonic()

    @property
    def is_closed(self) -> bool:
        return self._loop.is_closed()

    def call_soon(self, function: Callable[[], object]) -> None:
        """Schedule *function* on the actor system's loop, unless that loop is closed."""
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function)

    def cancel_tasks(self) -> None:
        """Cancel the unfinished tasks. Call this only on the target loop."""
        for task in self.tasks:
            if not task.cancelling():
                task.cancel()

    async def blocked_for(self, seconds: float) -> float:
        """Ping the system's loop, and return for how many seconds it has been unresponsive.

        Return 0 if it answers within *seconds*.
        """
        # Send only one ping at a time, so that pings do not pile up on a blocked loop.
        if self._answer is None or self._answer.done():
            answer: Future[None] = Future()
            self._answer = asyncio.wrap_future(answer)
            self.call_soon(partial(self._reply, answer))
        answered, _ = await asyncio.wait([self._answer], timeout=seconds)
        return 0.0 if answered else time.monotonic() - self._answered_at

    def _reply(self, answer: Future[None]) -> None:
        self._answered_at = time.monotonic()
        answer.set_result(None)


@final
class LoopCall[A]:
    """Runs one coroutine on the `SystemLoop`, on behalf of another thread.

    Attributes:
        result: A future on the caller's loop. Even after `cancel`, it is done only once the
            coroutine has ended.
        has_begun: Whether the coroutine has started.
        has_waited: Whether the coroutine has yielded to its event loop at least once.
    """

    def __init__(self, loop: SystemLoop, work: Callable[[], Coroutine[Any, Any, A]]) -> None:
        self._loop = loop
        self._work = work
        self._ended: Future[A] = Future()
        self._task: asyncio.Task[None] | None = None
        self._lock = threading.Lock()  # guards the race between starting and cancelling
        self.result: asyncio.Future[A] = asyncio.wrap_future(self._ended)
        self._made_at = time.monotonic()
        self.has_begun: bool = False
        self.has_waited: bool = False
        loop.call_soon(self._create_task)

    def cancel_if_overdue(self) -> bool:
        """Cancel the coroutine if it has waited too long to start. Return whether we did."""
        return time.monotonic() - self._made_at > _START_TIMEOUT and self._cancel_if_unstarted()

    def _cancel_if_unstarted(self) -> bool:
        with self._lock:
            return not self.has_begun and self._ended.cancel()

    def cancel(self) -> None:
        """Cancel the coroutine. Further calls have no effect."""
        if not self._cancel_if_unstarted():
            self._loop.call_soon(self._cancel_task)

    def _cancel_task(self) -> None:
        if self._task is not None and not self._task.cancelling():
            self._task.cancel()

    def _create_task(self) -> None:
        self._task = asyncio.create_task(self._run())
        self._loop.tasks[self._task] = None
        self._task.add_done_callback(self._task_ended)

    async def _run(self) -> None:
        with self._lock:
            if self._ended.cancelled():
                return
            self.has_begun = True
        turn = asyncio.get_running_loop().call_soon(self._note_turn)
        # Set the result here instead of in a done callback, because another step may block the loop
        # before the callback runs.
        try:
            self._ended.set_result(await self._work())
        except Exception as error:
            self._ended.set_exception(error)
        finally:
            turn.cancel()

    def _note_turn(self) -> None:
        self.has_waited = True

    def _task_ended(self, task: asyncio.Task[None]) -> None:
        del self._loop.tasks[task]
        # A cancelled task has set no result, so pass the cancellation on to the waiting thread. If
        # the future already has a result, this does nothing.
        self._ended.cancel()
