"""`RunQueue`: the cells and fibers of a system that are ready, and the callback that runs them.

To the event loop, all actors of a system are one callback, `drain`. It runs the cells and fibers
that are ready, in order.

Invariants:

* While `ready` is not empty, `drain` is scheduled or runs, and it is never scheduled twice.
* After `SLICE` seconds of `drain` the event loop gets a turn, so that timers and sockets are
  served. Asks on the sender's stack have a limit of their own: see `TimeSlice`.
* An entry of `ready` may be out of date, because a sender has run that turn on its own stack.
  So `run_turn` goes by the state of the cell.

Rejected:

* A callback of the event loop for each turn. A turn of the loop costs more than several asks.
* This queue in a simulation. There each entry is an event, and no ask runs on its sender's stack:
  see `simulation/events/turns.py`.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, Generic, Protocol, TypeVar

from effactor_interpreters.runtime.turns.time_slice import TimeSlice

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable


SLICE: Final = 0.002
"""Seconds of actors' work before the event loop gets a turn."""


MANY_TOLD: Final = 256
"""Messages that are told before the event loop gets a turn: a power of two."""


MANY_TOLD_MASK: Final = MANY_TOLD - 1
"""`not count & MANY_TOLD_MASK` holds for each multiple of `MANY_TOLD`."""


class Ready(Protocol):
    """An entry of the run queue: a cell or a fiber."""

    def run_turn(self) -> object:
        """Do what it was made ready for."""


class Scheduler(Protocol):
    """What the run queue needs of its world."""

    @property
    def inline(self) -> bool:
        """Whether time passes while code runs."""
        ...

    def clock(self) -> float:
        """Return the seconds of a clock that only moves forward."""
        ...

    def schedule(self, drain: Callable[[], None], /) -> None:
        """Call a function soon."""

    def let_others_run(self) -> Awaitable[object]:
        """Give the event loop a turn."""
        ...


W = TypeVar("W", bound=Scheduler)


class RunQueue(Generic[W]):
    """The run queue. It is the base class of `System`, which saves each message a look-up."""

    def __init__(self, world: W) -> None:
        self.world: W = world
        self.ready: deque[Any] = deque()
        self.scheduled: bool = False  # whether the world has been asked to drain it
        self.time_slice: TimeSlice = TimeSlice()
        self.told: int = 0  # messages that coroutines have told since the last drain

    def make_ready(self, item: Ready) -> None:
        """Put a cell or a fiber into the run queue."""
        self.ready.append(item)
        if not self.scheduled:
            self.scheduled = True
            self.world.schedule(self.drain)

    def drain(self) -> None:
        """Run what is ready, until nothing is or the time is over."""
        self.told = 0
        ready = self.ready
        try:
            if self.world.inline:
                clock = self.world.clock
                deadline = clock() + SLICE
                while ready:
                    ready.popleft().run_turn()
                    if clock() >= deadline:
                        break
            else:
                # A private system has no time slices, so its turns are counted instead.
                for _ in range(len(ready)):
                    if ready:
                        ready.popleft().run_turn()
        finally:
            if ready:
                self.world.schedule(self.drain)
            else:
                self.scheduled = False

    async def let_others_run(self) -> None:
        """Give the event loop a turn: a coroutine that only tells would never end its step."""
        self.told = 0
        await self.world.let_others_run()
