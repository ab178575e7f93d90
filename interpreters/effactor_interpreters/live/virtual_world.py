"""`VirtualWorld`: the world of Django's eager worker, on a `VirtualLoop` and without a file."""

import asyncio
import math
from collections.abc import Callable, Generator
from contextvars import ContextVar
from datetime import UTC, datetime
from sqlite3 import Connection
from typing import final, override

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.live.virtual_loop import VirtualLoop
from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.state.step_hooks import StepHooks
from effactor_interpreters.storage.sqlite.database import SqliteDatabase

_async_steps_around: ContextVar[tuple[object, ...]] = ContextVar("effactor_eager", default=())
"""The `async def` steps from which this code was called. `VirtualWorld` sets and reads it."""


@final
class _InMemory(SqliteDatabase):
    is_file = False
    poll_interval = math.inf  # no other process can change it

    @override
    async def transact[A](self, function: Callable[[Connection], A], *, writes: bool = True) -> A:
        # The base class commits in a thread, during which the loop would seem to be idle.
        await asyncio.sleep(0)
        return self.apply(function)


@final
class VirtualWorld(LiveWorld, StepHooks):
    """The live world with another clock and store. Unlike Django's hooks, it closes nothing.

    Args:
        time: The test's `time.time()`.
    """

    def __init__(self, loop: VirtualLoop, time: float) -> None:
        super().__init__()
        self.clock: Callable[[], float] = loop.time
        self.now: Callable[[], datetime] = self._time_of_day
        self.begun_async_steps: int = 0
        self._virtual_loop = loop
        self._epoch = time  # the time of day at which the loop's clock was 0
        self._time_of_test = time
        self._async_steps: set[object] = set()

    def _time_of_day(self) -> datetime:
        return datetime.fromtimestamp(self._epoch + self._virtual_loop.time(), UTC)

    def follow(self, time: float) -> None:
        """Move the time of day as far as the test's clock has moved, also backwards."""
        passed = time - self._time_of_test
        self._time_of_test = time
        if passed > 0:
            self._virtual_loop.skip(passed)
        else:
            self._epoch += passed

    def has_async_steps(self) -> bool:
        """Return whether an `async def` step runs, apart from those that wait for this call."""
        return bool(self._async_steps.difference(_async_steps_around.get()))

    def is_in_async_step(self) -> bool:
        """Return whether the calling task belongs to an `async def` step that still runs."""
        return not self._async_steps.isdisjoint(_async_steps_around.get())

    @override
    def database(self, path: str) -> SqliteDatabase:
        return _InMemory(path)

    @override
    def step_hooks(self) -> StepHooks:
        return self

    @override
    @contextmanager
    def around_call_on_loop(self) -> Generator[None]:
        step = object()
        self._async_steps.add(step)
        self.begun_async_steps += 1
        self._virtual_loop.wake()  # an endless series of such steps never leaves the loop idle
        token = _async_steps_around.set((*_async_steps_around.get(), step))
        try:
            yield
        finally:
            _async_steps_around.reset(token)
            self._async_steps.remove(step)
