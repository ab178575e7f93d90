"""`RunTimers`: the open sleeps, pauses and timeouts of one run.

Durations are not stored. An open timer has the duration that the current code gives it, counted
from the event at which it began. A timer that has fired stays fired. If the expression of a
`free_cron` has changed, its sleep is due immediately, and the program starts a new sleep. That
keeps the new schedule's times from lying in the past.

When a stuck run continues, each open timeout restarts. Sleeps and pauses keep their due times. The
timeouts directly around a step also restart after it has waited for a thread: see
`sql.thread_turns`.

A decided race is a result. So a due timeout is *deferred* while its program only waits for the
losers of races that were open when it first came due. Nothing of that is stored: a machine that has
replayed the run finds the timeout due, and defers it again.

The engines let new steps begin before a due timer fires, so that a branch can hand its result on.
They do not wait for *late* steps, those of a branch that has begun after the deadline.

Rejected:

* Stored due times. A `timeout(1)` that is moved from a step to the whole program, as
  `timeout(500)`, would inherit the one second, and fail the run.
* A clock that stands still while the run is stuck. A repeated step needs its full timeout.
"""

import heapq
import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING, NamedTuple, final

from effactor_interpreters.durable.records.events import RunWait, TimeoutRank
from effactor_interpreters.fibers.ancestry import fiber_and_ancestors
from effactor_interpreters.fibers.ended_steps import OpenParts, only_ending_waits, open_parts
from effactor_interpreters.fibers.frames import continues_with_attempt

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


@final
@dataclass(slots=True, eq=False)
class RunTimer:
    """A timer of a run.

    Attributes:
        key: Its name, which is unique in the run.
        position: The position that is stored when the timer fires. Several timeouts can begin at
            one position.
        seconds: Its duration.
        due: In seconds since 1970; infinite while it is postponed.
        is_timeout: Whether it is a timeout; otherwise it is a sleep or a pause.
        fire: Lets the program continue.
        timers: The timers of its run.
        is_outdated: Whether it is the sleep of a `free_cron` whose expression has since changed.
        paused: The fiber that waits for it, if it is the pause of a schedule.
        program: The fiber that it limits, if it is a timeout.
        parts_when_due: What was open in that fiber when the timeout was first found to be due.
    """

    key: str
    position: str
    seconds: float
    due: float
    is_timeout: bool
    fire: Callable[[], None]
    timers: RunTimers
    is_outdated: bool = False
    paused: Fiber | None = None
    program: Fiber | None = None
    parts_when_due: OpenParts | None = None

    def on_due(self) -> None:
        if self.program is not None and self.parts_when_due is None:
            self.parts_when_due = open_parts(self.program)

    def waits_for_losers(self) -> bool:
        """Return whether it is a timeout that must not fire yet, although it is due."""
        self.on_due()
        if self.program is None or self.parts_when_due is None:
            return False
        return bool(only_ending_waits(self.program, self.parts_when_due.groups))

    def is_passed_by(self, fiber: Fiber) -> bool:
        """Return whether *fiber* has begun inside this timeout after its deadline."""
        if self.parts_when_due is None or fiber in self.parts_when_due.fibers:
            return False
        is_inside = any(each is self.program for each in fiber_and_ancestors(fiber))
        return is_inside and self.timers.is_open(self)

    @property
    def is_backoff(self) -> bool:
        """Whether it is the pause of a `retry`, which an eager worker skips."""
        return self.paused is not None and continues_with_attempt(self.paused)

    @property
    def text(self) -> str:
        """A description for display."""
        return f"timer {float(self.seconds)} s"

    def as_wait(self) -> RunWait:
        """Describe the timer for display. A paused timeout has no due time."""
        due = None if self.due == math.inf else self.due
        return RunWait(self.position, "timer", self.text, due)

    def cancel(self) -> None:
        self.timers.remove(self)


class _Queued(NamedTuple):
    due: float
    order: int  # timers that are due together fire in the order in which they began
    timer: RunTimer


@final
class RunTimers:
    """The open timers of a run, in the order in which they are due."""

    def __init__(self) -> None:
        self._open: dict[str, RunTimer] = {}
        # The open timeouts at each position, outermost first.
        self._timeouts: dict[str, list[RunTimer]] = {}
        # Entries of closed or rescheduled timers stay in the heap until they reach the top.
        self._heap: list[_Queued] = []
        self._order = count()
        self.passed: list[RunTimer] = []  # the timeouts that were due before the latest new event
        self.deferred: list[RunTimer] = []  # the timeouts that `defer` has taken out of the heap

    def __iter__(self) -> Iterator[RunTimer]:
        return iter(self._open.values())

    def add(self, timer: RunTimer) -> None:
        self._open[timer.key] = timer
        if timer.is_timeout:
            self._timeouts.setdefault(timer.position, []).append(timer)
        self._queue(timer)

    def _queue(self, timer: RunTimer) -> None:
        heapq.heappush(self._heap, _Queued(timer.due, next(self._order), timer))

    def remove(self, timer: RunTimer) -> None:
        """Remove *timer*. Do nothing if it was already removed."""
        was_open = self._open.pop(timer.key, None) is not None
        if was_open and timer.is_timeout:
            self._timeouts[timer.position].remove(timer)
            if not self._timeouts[timer.position]:
                del self._timeouts[timer.position]

    def is_open(self, timer: RunTimer) -> bool:
        """Return whether *timer* has neither fired nor been cancelled."""
        return timer.key in self._open

    @property
    def are_all_closed(self) -> bool:
        return not self._open

    @property
    def has_timeouts(self) -> bool:
        """Whether the run has any pending timeout."""
        return bool(self._timeouts)

    def restart_timeouts(self, now: float) -> None:
        """Restart each open timeout from *now*, except for the timeouts that `postpone` paused."""
        self._heap = list(filter(self._is_current, self._heap))
        for timer in self:
            if timer.is_timeout and timer.due < math.inf:
                timer.due = now + timer.seconds
                timer.parts_when_due = None
        self._heap = [queued._replace(due=queued.timer.due) for queued in self._heap]
        heapq.heapify(self._heap)

    def can_postpone(self, position: str) -> bool:
        """Return whether there are timeouts at *position* that are not paused yet."""
        return position in self._timeouts and not self.are_postponed(position)

    def are_postponed(self, position: str) -> bool:
        """Return whether `postpone` has paused the timeouts at *position*."""
        if position not in self._timeouts:
            return False
        return any(timer.due == math.inf for timer in self._timeouts[position])

    def postpone(self, position: str) -> None:
        """Pause the timeouts at *position* until `begin_postponed` restarts them."""
        for timer in self._timeouts.get(position, ()):
            timer.due = math.inf

    def begin_postponed(self, position: str, now: float) -> None:
        """Restart the paused timeouts at *position*, with their full duration from *now*."""
        for timer in self._timeouts.get(position, ()):
            timer.due = now + timer.seconds
            self._queue(timer)

    def note_passed(self, now: float) -> None:
        """Note what is open in the timeouts that are due, before their programs continue."""
        self.passed = [timer for timer in self.due_by(now) + self.deferred if timer.is_timeout]
        for timeout in self.passed:
            timeout.on_due()

    def defer(self, timeout: RunTimer) -> None:
        """Treat *timeout* as not due until `end_deferrals`."""
        self._heap = [queued for queued in self._heap if queued.timer is not timeout]
        heapq.heapify(self._heap)
        self.deferred.append(timeout)

    def end_deferrals(self) -> None:
        """Make the deferred timeouts due again, because their programs may have continued."""
        for timeout in self.deferred:
            self._queue(timeout)
        self.deferred = []

    def _is_current(self, queued: _Queued) -> bool:
        return self.is_open(queued.timer) and queued.due == queued.timer.due

    def next_due(self) -> float | None:
        """Return the time at which the first timer is due; None if there is none."""
        while self._heap and not self._is_current(self._heap[0]):
            heapq.heappop(self._heap)
        return self._heap[0].due if self._heap else None

    def due_by(self, now: float, limit: float = math.inf) -> list[RunTimer]:
        """Return up to *limit* timers that are due by *now*, earliest first. They stay open."""
        due_timers: list[_Queued] = []
        while len(due_timers) < limit and (due := self.next_due()) is not None and due <= now:
            due_timers.append(heapq.heappop(self._heap))
        # We popped these entries only to read them in order, so push them back.
        for queued in due_timers:
            heapq.heappush(self._heap, queued)
        return [queued.timer for queued in due_timers]

    def rank_of(self, timeout: RunTimer) -> TimeoutRank:
        """Return the index of *timeout* among the nested timeouts that share its position."""
        siblings = self._timeouts[timeout.position]
        return TimeoutRank(siblings.index(timeout), len(siblings), timeout.seconds)

    def find_sleep(self, position: str) -> RunTimer | None:
        """Return the open sleep or pause at *position*, or None."""
        return self._open.get(position)

    def find_timeout(self, position: str, stored: TimeoutRank) -> RunTimer | None:
        """Find the open timeout that a stored timeout event refers to.

        This works even if the code has since added or removed timeouts at *position*.
        """
        siblings = self._timeouts.get(position)
        if siblings is None:
            return None
        if len(siblings) == stored.total:
            return siblings[stored.rank]
        # The code has added or removed a timeout, so the stored index is useless. Take the
        # innermost timeout with the same duration, or else the innermost of all.
        equally_long = [timer for timer in siblings if timer.seconds == stored.seconds]
        if equally_long:
            return equally_long[-1]
        return siblings[-1]

    def waits(self) -> Iterator[RunWait]:
        """Yield the open timers for display."""
        return (timer.as_wait() for timer in self)
