"""`Countdown` and `LoopTimeout`: time limits that do not run out while the event loop is blocked.

An ordinary timeout would blame a server for an answer that we have not been reading. So these
limits count the ticks of a timer. A block uses up one tick, however long it lasts.

All limits of one length on one loop share their timer, because a timer for each statement costs
more than the rest of this module. So the first tick of a limit may come early.
"""

import asyncio
from collections.abc import Callable
from contextvars import Context
from typing import Any, Final, Self, final, override
from weakref import WeakValueDictionary

# A loop that is blocked in each iteration uses up one tick in each. Opening a connection takes
# dozens of iterations, and must still succeed then.
_TICKS: Final = 100


class Countdown:
    """Counts *seconds* down, from its creation until `cancel`.

    Args:
        seconds: The length of the limit.
        progress: Called at each tick. The countdown starts again whenever its result has changed.
    """

    def __init__(self, seconds: float, progress: Callable[[], object] | None = None) -> None:
        self._seconds = seconds
        self._progress = progress
        self._last_progress: object = None
        self._ticks_left = _TICKS
        self._loop = asyncio.get_running_loop()
        self._ticker = _tickers.get((self._loop, seconds)) or _Ticker(self._loop, seconds)
        self._ticker.countdowns[self] = None

    @property
    def has_ended(self) -> bool:
        return not self._ticks_left

    def seconds_left(self) -> float:
        """Return how much of the limit has not been used."""
        self._restart_after_progress()
        return self._seconds * self._ticks_left / _TICKS

    def cancel(self) -> None:
        self._ticker.countdowns.pop(self, None)

    def on_tick(self) -> None:
        self._restart_after_progress()
        self._ticks_left -= 1
        if self.has_ended:
            self.cancel()

    def _restart_after_progress(self) -> None:
        if self._progress is not None and (progress := self._progress()) != self._last_progress:
            self._last_progress = progress
            self._ticks_left = _TICKS


@final
class LoopTimeout(Countdown):
    """Like `asyncio.timeout`, but for a plain `with`, and with the time of a `Countdown`."""

    _task: asyncio.Task[Any]
    _earlier_cancellations: int

    def __enter__(self) -> Self:
        task = asyncio.current_task(self._loop)
        assert task is not None
        self._task = task
        return self

    def __exit__(self, kind: type[BaseException] | None, *_details: object) -> None:
        if self._ticks_left:
            del self._ticker.countdowns[self]
            return
        is_cancelled_by_others = self._task.uncancel() > self._earlier_cancellations
        if kind is asyncio.CancelledError and not is_cancelled_by_others:
            raise TimeoutError

    @override
    def on_tick(self) -> None:
        super().on_tick()
        if self._ticks_left == _TICKS // 2:
            # Not on entry: an actor would take us for a timeout block whose end it cannot see, and
            # would not check the rest of its handler for deadlocks.
            self._earlier_cancellations = self._task.cancelling()
        elif self.has_ended:
            self._task.cancel()


@final
class _Ticker:
    """The timer of all countdowns of one length on one loop. It stops when it finds none."""

    def __init__(self, loop: asyncio.AbstractEventLoop, seconds: float) -> None:
        self.countdowns: dict[Countdown, None] = {}  # an ordered set
        self._loop = loop
        self._seconds = seconds
        _tickers[loop, seconds] = self
        self._set_timer()

    def _set_timer(self) -> None:
        # An empty context, so that the timer does not keep a caller's variables alive.
        self._loop.call_later(self._seconds / _TICKS, self._tick, context=Context())

    def _tick(self) -> None:
        for countdown in list(self.countdowns):
            countdown.on_tick()
        if self.countdowns:
            self._set_timer()
        else:
            del _tickers[self._loop, self._seconds]


# The values are weak, so that a ticker disappears when its loop is closed and drops its timers.
_tickers: Final[WeakValueDictionary[tuple[asyncio.AbstractEventLoop, float], _Ticker]] = (
    WeakValueDictionary()
)
