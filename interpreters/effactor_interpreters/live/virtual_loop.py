"""`VirtualLoop`: an event loop whose clock moves only on request, and which says when it is idle.

It uses one private name of asyncio.
"""

import asyncio
import heapq
import math
import selectors
from collections.abc import Callable, Generator
from contextvars import Context
from typing import Final, final, override

from effactor._internal.context_managers import contextmanager
from effactor._internal.private_names import PYTHON, PrivateNames, Used

# asyncio fires the timers that are due before `time() + _clock_resolution`. Its nanosecond vanishes
# in that sum after 200 days, and a clock that stands still then never fires a timer. Python 3.15.1
# has fixed that, so we can stop setting it once we require that version. See `_run_once` in:
# https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/base_events.py
_ASYNCIO: Final = PrivateNames(
    "worker(eager=True)", PYTHON, Used("asyncio.base_events:BaseEventLoop", "_clock_resolution")
)
_RESOLUTION: Final = 1e-6  # seconds, as in a `datetime`


def _resolution_at(clock: float) -> float:
    return max(_RESOLUTION, math.ulp(clock))


@final
class _Selector(selectors.DefaultSelector):
    """Keeps the clock. The loop is idle when it asks its selector to wait.

    Attributes:
        clock: The seconds that have passed for the loop.
        waits_for_real: Whether to wait for the next timer, as an ordinary loop does.
        passes_time: Whether to do so, too, while nobody waits for `idle`.
        idle: Resolved when the loop is idle. With `waits_for_real`, that is after one wait.
    """

    def __init__(self) -> None:
        super().__init__()
        self.clock = 0.0
        self.waits_for_real = False
        self.passes_time = False
        self.idle: asyncio.Future[None] | None = None

    @override
    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout == 0:
            return super().select(0)
        if timeout is not None and timeout <= 2 * _resolution_at(self.clock):
            # asyncio may fire this timer although the clock has not reached it, so the loop is not
            # idle. Such a gap is a rounding error of a skip, and we close it.
            self.clock += timeout
            return super().select(0)
        if self.waits_for_real or (self.passes_time and self.idle is None):
            events = super().select(timeout)
            if timeout is not None and not events:
                self.clock += timeout
            self.wake()
            return events
        if self.idle is None:
            return super().select(None)  # no timer can become due, so wait for another thread
        events = super().select(0)
        if not events:
            self.wake()
        return events

    def wake(self) -> None:
        if self.idle is not None and not self.idle.done():
            self.idle.set_result(None)
        self.idle = None


@final
class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop on which time passes only in `skip`, `wait_for_real` and `passing_time`."""

    def __init__(self) -> None:
        _ASYNCIO.check()
        self._virtual = _Selector()
        self._timers: list[asyncio.TimerHandle] = []  # a heap; asyncio's own is private
        super().__init__(self._virtual)
        self._clock_resolution = _RESOLUTION

    @override
    def time(self) -> float:
        return self._virtual.clock

    @override
    def call_at[*Ts](
        self,
        when: float,
        callback: Callable[[*Ts], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        timer = super().call_at(when, callback, *args, context=context)
        heapq.heappush(self._timers, timer)
        return timer

    def seconds_to_timer(self) -> float:
        """Return the seconds until the idle loop's next timer; infinite if it has none."""
        fired_by = self.time() + self._clock_resolution
        while self._timers and (self._timers[0].cancelled() or self._timers[0].when() < fired_by):
            heapq.heappop(self._timers)
        return self._timers[0].when() - self.time() if self._timers else math.inf

    def skip(self, seconds: float) -> None:
        """Move the clock forward."""
        self._virtual.clock += seconds
        self._clock_resolution = _resolution_at(self.time())

    async def until_idle(self) -> None:
        """Wait until the loop has nothing to do, or until `wake`. One task may wait at a time."""
        self._virtual.idle = self.create_future()
        await self._virtual.idle

    async def wait_for_real(self) -> None:
        """Let real time pass, until the next timer or until the network or a thread has news."""
        self._virtual.waits_for_real = True
        try:
            await self.until_idle()
        finally:
            self._virtual.waits_for_real = False

    @contextmanager
    def passing_time(self, *, passes: bool) -> Generator[None]:
        """Say whether real time passes during the block, except in `until_idle`."""
        before = self._virtual.passes_time
        self._virtual.passes_time = passes
        try:
            yield
        finally:
            self._virtual.passes_time = before

    def wake(self) -> None:
        """End the wait of `until_idle` or `wait_for_real`, although the loop may be busy."""
        self._virtual.wake()

    def follow_real_time(self) -> None:
        """From now on, wait for each timer as an ordinary loop does."""
        self._virtual.waits_for_real = True
