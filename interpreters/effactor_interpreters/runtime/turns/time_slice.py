"""`TimeSlice`: the time budget for inline asks, which call the handler directly.

An inline ask does not return to the event loop. Without a limit, a task that keeps asking, or
thousands of tasks that are ready together, would keep timers and sockets waiting.

A slice allows `SECONDS` of inline asks. The time from a task's first ask to the end of its latest
one counts. The time between two tasks does not: the loop would have run both in this turn anyway.
When a slice is used up, the next one begins only if the loop has had a turn since it began. Until
then, asks go through the run queue. The fibers that a `ProgramRun` serves itself share this time.

Invariants:

* A task's first ask is refused only if asks have used a whole slice since the loop's last turn, or
  if the run queue has paused the slice after many tells.
* Between two turns of the loop, asks get one slice, plus a short remainder of the previous slice.
* Only code on the loop gets time. Other threads and loops take the slow path, which refuses them.

Rejected:

* A callback in each turn of the loop to end the slice. It costs more than the ask of a request.
* Counting asks, and reading the clock on every sixteenth ask. Sixteen slow handlers overrun a
  slice.
* A small share of time for each task. The total would be unbounded, especially with eager tasks.
"""

from asyncio import AbstractEventLoop, Future
from collections.abc import Callable
from contextvars import Context
from threading import get_ident
from typing import Final, final
from weakref import ref

from effactor_interpreters.runtime.turns.current_task import current_tasks, running_loop

SECONDS: Final = 0.008
"""How many seconds inline asks may take before the event loop must get to run."""

_CARRIED_OVER: Final = 0.0005
"""How many seconds of unused time budget carry over to the next loop iteration. An occasional ask
can use this remainder instead of starting a new budget, which would cost a `call_soon`.
"""


def _no_time() -> float:
    return 0.0


@final
class TimeSlice:
    """The time that remains for inline asks. No ask runs inline until `enable` is called.

    Attributes:
        clock: Returns the time in seconds. Until `enable`, it is a cheap stub that returns 0.
        now: The cached time, updated after each handler call and when a new task starts asking.
        is_paused: Whether all asks go through the run queue until `resume`.
    """

    __slots__ = (
        "_asker",
        "_awaits_loop",
        "_deadline",
        "_loop",
        "_paused_thread",
        "_thread",
        "clock",
        "is_paused",
        "now",
    )

    def __init__(self) -> None:
        self.clock: Callable[[], float] = _no_time
        self.now: float = 0.0
        self.is_paused: bool = False
        self._deadline = 0.0
        self._loop: AbstractEventLoop
        self._thread: int | None = None
        # The value that `_thread` had before `pause` cleared it. `resume` restores this value.
        self._paused_thread: int | None = None
        # A weak reference to the task that asked most recently. It starts as `object`, because
        # calling `object()` returns a value that is never the current task.
        self._asker: Callable[[], object] = object
        self._awaits_loop = False  # true from the start of a slice until the event loop next runs

    def enable(self, loop: AbstractEventLoop, clock: Callable[[], float]) -> None:
        """Allow inline asks in the calling thread, which must be running *loop*."""
        self._loop = loop
        self._thread = get_ident()
        self.clock = clock

    def disable(self) -> None:
        """Send all asks through the run queue from now on."""
        self._thread = None
        self._paused_thread = None

    def pause(self) -> None:
        """Send all asks through the run queue until `resume`."""
        if not self.is_paused:
            self.is_paused = True
            self._paused_thread = self._thread
            self._thread = None

    def resume(self) -> None:
        """End a pause, if there is one."""
        if self.is_paused:
            self.is_paused = False
            self._thread = self._paused_thread

    def has_time(self) -> bool:
        """Return whether an ask may be handled inline now."""
        if get_ident() != self._thread:
            return False
        task = current_tasks.get(self._loop)
        if task is None and running_loop() is not self._loop:
            return False  # the caller is not running on our event loop
        # Check whether the asking asyncio task has changed. An ask from inside a handler is not a
        # change: `task` is then an actor instead of a `Future`, and its time is charged to the task
        # that called the handler.
        if task is not self._asker() and issubclass(type(task), Future):
            # Use a weak reference, so that we do not keep a finished task and its result alive.
            self._asker = ref(task)
            now = self.clock()
            # A different task is asking. The time since the previous task's last ask should not use
            # up the budget, so extend the deadline by that much.
            self._deadline += now - self.now
            self.now = now
        return self.now < self._deadline or self._begin_next()

    def has_time_left(self) -> bool:
        """Read the clock, and return whether work that `has_time` has allowed may continue."""
        self.now = self.clock()
        return self._thread is not None and (self.now < self._deadline or self._begin_next())

    def _begin_next(self) -> bool:
        if self._awaits_loop:
            return False
        self._awaits_loop = True
        self._loop.call_soon(self._loop_had_a_turn, context=Context())
        self.now = self.clock()
        self._deadline = self.now + SECONDS
        return True

    def _loop_had_a_turn(self) -> None:
        self._deadline = min(self._deadline, self.now + _CARRIED_OVER)
        self._awaits_loop = False
