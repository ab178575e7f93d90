"""`RetriedTimeouts`: lets a timeout expire that a `retry` will handle, however long it is.

A retry says that a second attempt is as good as the first. So the search may *force* such a timeout
to expire, although `max_delay` does not reach it. That spends none of `max_delay`.

Invariant: a forced timeout makes no other timeout fire, and no retry give up. Three rules keep it:

* We force a timeout only if the program's frames and the schedule show that another attempt
  follows, and that it begins before any enclosing timeout expires and before a sleep of the test
  ends. To learn that, we call the predicate of `while_` and the function of `alt` in advance, with
  a timeout error. We force only the timeouts of a retry's first attempts: `_LAST_FORCED_ATTEMPT`.
* The clock moves to the deadline only if no other timer is affected. Otherwise it stands still,
  and the timeout expires early.
* What we cannot foresee makes the run *inconclusive*: it ends, and is no failure. A do-block may
  catch the error, another timeout may come due during the further attempts, or those may all fail.
  The verdict counts such runs in its line `allowed`, as "TimeoutError (came early)".

The timeouts of a durable run are not forced, because the run compares them with the clock. Nor are
those of a streamed reply, or those in an `async def`.

Rejected:

* Always moving the clock. Leases and heartbeats would expire, or else keep the timeout from firing.
* Never moving the clock. A second attempt may rely on the time that the first one has taken.
* Postponing the other timeouts. A test may expect one of them to fire.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor.actors._errors import AskTimeout
from effactor.programs._errors import Timeout
from effactor.programs._names import name_of
from effactor_interpreters.fibers.ancestry import ancestors
from effactor_interpreters.fibers.attempts import Attempts
from effactor_interpreters.fibers.catching import ReachedRetry, retries_reached
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.frames import continues_with_attempt
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.fibers.timeouts import TimeoutWait
from effactor_interpreters.fibers.timer_labels import MessageTimerLabel
from effactor_interpreters.runtime.actors.ephemeral_ask import EphemeralAsk
from effactor_interpreters.runtime.state.replies import FiberWait
from effactor_interpreters.simulation.events.events import Firing, MessageArrival, ReplyProxy
from effactor_interpreters.simulation.events.timers import (
    MAX_OFFERED,
    SimulatedTimer,
    SimulatedTimers,
    is_timeout,
)

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.in_flight import EventsInFlight
    from effactor_interpreters.simulation.world.clock import VirtualClock
    from effactor_interpreters.simulation.world.record import RunRecord

_LAST_FORCED_ATTEMPT: Final = 3
"""We force no timeout after this attempt of a retry, because a schedule may never end."""

_IS_PAUSE: Final = attrgetter("is_pause")


class RunInconclusive(BaseException):
    """Ends a run that a forced timeout has made inconclusive. The test must not catch it."""


class _Handling(NamedTuple):
    """How the error of a timeout will be handled.

    Attributes:
        waiter: The fiber that gets the error.
        retry: The retry that will begin another attempt.
        given_up: The retries within that one, which have no attempt left.
        resumes_at: When the next attempt begins at the latest, in nanoseconds.
    """

    waiter: Fiber[Any]
    retry: ReachedRetry
    given_up: list[Attempts]
    resumes_at: int


@dataclass(slots=True)
class _OpenRetry:
    """A retry that has not ended since we forced the timeout of its attempt *number*."""

    fiber: Fiber[Any]
    number: int


class RetriedTimeouts:
    """Offers the timeouts that may be forced, and watches what follows from them.

    Attributes:
        has_forced: Whether this run has forced a timeout.
    """

    def __init__(
        self,
        clock: VirtualClock,
        record: RunRecord,
        timers: SimulatedTimers,
        under_way: EventsInFlight,
    ) -> None:
        self.has_forced: bool = False
        self._clock = clock
        self._record = record
        self._timers = timers
        self._under_way = under_way
        self._retried: dict[SimulatedTimer, _Handling] = {}
        # For a timeout, the timeouts within its program that would expire before it.
        self._inner: dict[SimulatedTimer, list[SimulatedTimer]] = {}
        self._open: dict[Attempts, _OpenRetry] = {}
        self._skipped = 0  # the nanoseconds that have not passed, because the clock stood still

    # ------------------------------------------------------------ which timeouts may be forced

    def pending(self) -> list[SimulatedTimer]:
        """Return the pending timeouts that a retry will handle."""
        new = self._timers.new_timeouts
        for timer in new:
            if not timer.cancelled:
                self._examine(timer)
        new.clear()
        if not self._retried:
            return []
        self._retried = {timer: how for timer, how in self._retried.items() if not timer.cancelled}
        return list(self._retried)

    def offers(self, *, until: int) -> list[Firing]:
        """Return the timeouts that may be forced in this step. The test waits up to *until*.

        What is left of `max_delay` does not matter. Otherwise a failure could need an unrelated
        delay, only to use that up, and its report would blame that delay.
        """
        timers = self.pending()
        # A test sleeps in order to let work finish, so the next attempt must begin before it wakes.
        pause = self._timers.first_that(_IS_PAUSE)
        if pause is not None:
            until = min(until, pause.when)
        # An ask that times out before it arrives is discarded, which only uses up an attempt.
        undelivered = set(self._fibers_with_undelivered_asks())
        return [
            Firing(timer, is_early=True, is_forced=True)
            for timer in timers
            if self._retried[timer].resumes_at < until
            and self._retried[timer].waiter not in undelivered
            and all(inner.cancelled for inner in self._inner.get(timer, ()))
        ][:MAX_OFFERED]

    def _fibers_with_undelivered_asks(self) -> Iterator[Fiber[Any]]:
        for event in self._under_way.pending():
            if isinstance(event, MessageArrival) and type(event.reply) is ReplyProxy:
                waiter = _waiter_of(event.reply.asked)
                if waiter is not None:
                    yield from ancestors(waiter)

    def _examine(self, timer: SimulatedTimer) -> None:
        """Add *timer* to `_retried` if its error will lead to another attempt."""
        waiter = _waiter_of(timer.wait)
        if waiter is None or waiter.retry is None:
            return
        enclosing = [outer for outer in _timeouts_around(waiter) if outer is not timer]
        for outer in enclosing:
            if timer.when < outer.when:
                self._inner.setdefault(outer, []).append(timer)
        if any(outer.when <= timer.when for outer in enclosing):
            return
        handling = self._handling_of(timer, waiter)
        if handling is None or handling.retry.attempts.count > _LAST_FORCED_ATTEMPT:
            return
        around_retry = _timeouts_around(handling.retry.fiber.parent)
        if all(outer.when > handling.resumes_at + self._skipped for outer in around_retry):
            self._retried[timer] = handling

    def _handling_of(self, timer: SimulatedTimer, waiter: Fiber[Any]) -> _Handling | None:
        left = (timer.when - self._clock.nanoseconds + self._skipped) / SECOND
        expires_at = waiter.owner.system.world.now() + timedelta(seconds=left)
        given_up: list[Attempts] = []
        for retry in retries_reached(waiter, _error_of(timer)):
            pause = retry.attempt.function.longest_delay(retry.error, expires_at)
            if pause is not None:
                return _Handling(waiter, retry, given_up, timer.when + round(pause * SECOND))
            given_up.append(retry.attempts)
        return None

    # ------------------------------------------------------------ what follows from it

    def on_timer(self, firing: Firing) -> None:
        """Prepare for a timer that is about to fire.

        Raises:
            RunInconclusive: If it is a time limit that a forced timeout may have caused to expire.
        """
        timer = firing.timer
        if firing.is_forced:
            self._force(timer)
        elif self._open and _is_time_limit(timer) and timer not in self.pending():
            self._end_run()

    def _force(self, timer: SimulatedTimer) -> None:
        self.has_forced = True
        handling = self._retried[timer]
        for attempts in handling.given_up:
            self._open.pop(attempts, None)
        retry = handling.retry
        self._open[retry.attempts] = _OpenRetry(retry.fiber, retry.attempts.count)
        self._record.is_inconclusive = True  # until the retry has got the error
        if not self._may_move_clock(timer):
            now = self._clock.nanoseconds
            self._skipped += timer.when - now
            self._timers.move([(timer, now)])

    def _may_move_clock(self, timer: SimulatedTimer) -> bool:
        """Return whether the other timers are only later timeouts, and the slow call's sleep."""
        others = [other for other in self._timers.pending() if other is not timer]
        if sum(other.is_work for other in others) > 1:
            return False
        return all(
            other.is_work or (_is_time_limit(other) and other.when > timer.when) for other in others
        )

    def after_step(self) -> None:
        """Check what the retries have done with their forced timeouts.

        Raises:
            RunInconclusive: If a retry has ended without another attempt, or has given up.
        """
        if not self._open:
            return
        is_error_on_its_way = False
        for attempts, retry in list(self._open.items()):
            is_same_attempt = attempts.count == retry.number
            if attempts.is_in_attempt:
                is_error_on_its_way |= is_same_attempt
            elif not continues_with_attempt(retry.fiber):
                del self._open[attempts]
                if is_same_attempt or attempts.has_transient_error:
                    self._end_run()
        self._record.is_inconclusive = is_error_on_its_way

    def _end_run(self) -> None:
        self._open.clear()
        self._record.is_inconclusive = True
        raise RunInconclusive


def _waiter_of(wait: object) -> Fiber[Any] | None:
    """Return the fiber that gets the error if *wait* times out, or None if it is no program's."""
    if not isinstance(wait, TimeoutWait | FiberWait):
        return None
    fiber: Fiber[Any] | None = wait.fiber
    return fiber.asker if isinstance(fiber, EphemeralAsk) else fiber


def _error_of(timer: SimulatedTimer) -> Exception:
    """Return an error like the one with which *timer* will end its wait."""
    wait = timer.wait
    if isinstance(wait, TimeoutWait):
        return Timeout(wait.seconds, name_of(wait.program))
    assert isinstance(wait, FiberWait)
    return AskTimeout(wait.target.full_path, wait.message, timer.lasts / SECOND)


def _timeouts_around(fiber: Fiber[Any] | None) -> Iterator[SimulatedTimer]:
    """Yield the timers of the `timeout`s that *fiber* and its ancestors wait for."""
    for each in () if fiber is None else ancestors(fiber):
        if isinstance(each.pending, TimeoutWait) and isinstance(each.pending.timer, SimulatedTimer):
            yield each.pending.timer


def _is_time_limit(timer: SimulatedTimer) -> bool:
    """Return whether *timer* is a timeout, the test's sleep, or an actor's single timer."""
    if isinstance(timer.what, MessageTimerLabel):
        return not timer.what.recurs
    return timer.is_pause or is_timeout(timer.what)
