"""`SystemLoop`: the event loop of the actor system, as the thread of the worker sees it."""

from __future__ import annotations

import asyncio
import threading
import time
from concurrent.futures import Future
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Generic, TypeVar, final

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

A = TypeVar("A")


@final
class SystemLoop:
    """Hands work to the running event loop, from another thread, and notices if it is blocked.

    Attributes:
        tasks: The work that has begun and not ended. Only that loop uses them.
    """

    def __init__(self) -> None:
        self.tasks: dict[asyncio.Task[Any], None] = {}
        self._loop = asyncio.get_running_loop()
        self._asked_at: float | None = None  # until the loop has answered

    @property
    def is_closed(self) -> bool:
        """Whether the loop will never run again."""
        return self._loop.is_closed()

    def call_soon(self, function: Callable[[], object]) -> None:
        """Call a function there, unless the loop is closed."""
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function)

    def blocked_for(self) -> float:
        """Return for how many seconds the loop has not answered an earlier call of this method."""
        asked_at = self._asked_at
        if asked_at is not None:
            return time.monotonic() - asked_at
        self._asked_at = time.monotonic()
        self.call_soon(self._answer)
        return 0.0

    def _answer(self) -> None:
        self._asked_at = None


@final
class Handover(Generic[A]):
    """One coroutine that runs on the `SystemLoop`.

    Attributes:
        result: For the loop that has made this object. It is done only when the coroutine has
            ended, also after `cancel`.
        has_begun: Whether the coroutine has begun.
        has_waited: Whether the system's loop has had a turn since then.
    """

    def __init__(self, loop: SystemLoop, work: Callable[[], Coroutine[Any, Any, A]]) -> None:
        self._loop = loop
        self._work = work
        self._ended: Future[A] = Future()
        self._task: asyncio.Task[None] | None = None
        self._lock = threading.Lock()  # decides between the beginning and `take_back`
        self.result: asyncio.Future[A] = asyncio.wrap_future(self._ended)
        self.has_begun: bool = False
        self.has_waited: bool = False
        loop.call_soon(self._create_task)

    def take_back(self) -> bool:
        """Make sure that the coroutine never begins; return False if it has begun."""
        with self._lock:
            return not self.has_begun and self._ended.cancel()

    def cancel(self) -> None:
        """Cancel the coroutine, once."""
        if not self.take_back():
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
        # At once, and not in a callback: the next step may block the loop before that.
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
        self._ended.cancel()
