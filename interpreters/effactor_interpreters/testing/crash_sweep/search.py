"""Choose the trials of a crash sweep. Each finished trial suggests further trials.

A trial without a crash lists the points that it reaches. For a single program, we then try:

* a crash at each point, with downtimes based on the timers that the resumed run waits for;
* the arrival of a withheld signal after each transaction;
* a cancellation at each point, even in a thread, and a crash at each point of its finalizers;
* the loss of the answer of each step that a `retry` would repeat.

Three rules keep the number of trials proportional to the length of the run. A trial has at most one
crash, one late signal and one cancellation. A point that several trials reach is used only once.
And the fixed downtimes, which are not based on a timer, are tried only in a loop's first iteration.

A client is tried in several orders of events. Each order is a seed for the scheduler and for the
steps' delays. The process dies at each point of each order. Each further crash happens at a random
transaction of the trial's last process. Answers are lost only in the first order.

Outages come last, for both kinds of sweep. A retried step that has a cleanup around it loses its
answer in all attempts. Then each cleanup step fails, once for each way in which the cleanup was
reached. If many trials reach it in the same way, we use the trial with the most to undo.

Rejected: choosing the first crash at random too. A race between three runs then showed up in only 1
of 300 trials.
"""

from collections import deque
from collections.abc import Iterator
from random import Random
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor_interpreters.testing.crash_sweep.trials import (
    AFTER,
    BEFORE,
    LateSignal,
    PlannedCrash,
    Point,
    RunMoment,
    Trial,
)

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.execution import (
        Execution,
        Resumption,
    )
    from effactor_interpreters.testing.crash_sweep.history import RetriedAnswer

_MINUTE: Final = 60
_HOUR: Final = 60 * _MINUTE
_DAY: Final = 24 * _HOUR
# The downtimes to try between a crash and the restart, in seconds. A simulation without servers
# starts at midnight. So the restarts happen in the next minute, in the afternoon, and late in the
# evening over a year later, on a different day and month.
_DOWNTIMES: Final = (_MINUTE + 1, 13 * _HOUR + 7 * _MINUTE + 11, 403 * _DAY + 22 * _HOUR + 1_943)
# How many of a run's earliest timers get a trial in which the process stays down until the timer is
# overdue. The run's last timer gets such a trial too.
_MAX_TIMERS: Final = 3


@final
class ProgramSearch:
    """The queue of trials for a sweep of a single program."""

    def __init__(self, seed: int, late_signals: int, max_downtime: float) -> None:
        """Queue the first trials.

        *late_signals* is how many signals to try sending late: either all of the sweep's signals,
        or 0.
        """
        self._max_downtime = max_downtime
        self._trials = deque([Trial(seed)])
        for number in range(late_signals):
            self._trials.append(Trial(seed, late=LateSignal(number, "last")))
        self._cancellations: deque[Trial] = deque()
        self._places: set[str] = set()
        self._lost_steps: set[str] = set()
        self._kinds: set[str] = set()
        self._first_of_their_kinds: set[Trial] = set()

    def __len__(self) -> int:
        """Return the number of queued trials. More may be added later."""
        has_begun_cancellations = self._trials is self._cancellations
        return len(self._trials) + (0 if has_begun_cancellations else len(self._cancellations))

    def without_cancellation(self) -> Iterator[Trial]:
        """Yield the trials that do not cancel the run, simplest first.

        The caller must call `add_follow_ups` after each trial.
        """
        while self._trials:
            yield self._trials.popleft()

    def with_cancellation(self) -> Iterator[Trial]:
        """Yield the trials that cancel the run.

        Call this only after consuming all the trials from `without_cancellation`.
        """
        # Make the cancellation trials the main queue. `add_follow_ups` appends to that queue, so
        # its new trials are yielded too.
        self._trials = self._cancellations
        # We try the long downtimes in `_DOWNTIMES` only for the first crash point of each kind.
        # Forget the kinds seen so far, so that cancelled runs get the long downtimes too.
        self._kinds.clear()
        return self.without_cancellation()

    def add_follow_ups(self, execution: Execution) -> None:
        """Queue the follow-up trials for a trial that has passed."""
        trial = execution.trial
        if trial.lost is not None:
            return
        if trial.crashes:
            is_at_once = not trial.crashes[0].downtime
            # Each crash is first tried with an immediate restart, and `_add_downtimes` then queues
            # variants of that trial. Do not queue variants of the variants, or the search would
            # never end.
            is_first_restart = is_at_once and _arrival_of(trial) not in {"down", "restart"}
            if is_first_restart and execution.resumption is not None:
                self._add_downtimes(trial, execution.resumption)
        elif trial.cancel is not None:
            if execution.history.has_steps_after_cancel():
                self._add_crashes_in_finalizers(trial, execution.points)
        else:
            self._add_points(trial, execution.points)
            self._add_lost_answers(trial, execution.history.retried_answers)
            if trial.late is not None and trial.late.arrival == "last":
                self._add_arrivals(trial, trial.late, execution.points)

    def _add_points(self, trial: Trial, points: list[Point]) -> None:
        # Skip the crash points that earlier trials have reached. If this trial reaches a new point
        # several times, keep every occurrence: the workflow may have restarted with `Again`, and
        # have a different state each time.
        new_points = [point for point in points if point.place not in self._places]
        self._places.update(point.place for point in new_points)
        for point in new_points:
            self._add_crash(trial, point)
            if point.can_cancel:
                self._cancellations.append(trial._replace(cancel=point.moment))

    def _add_lost_answers(self, trial: Trial, answers: list[RetriedAnswer]) -> None:
        steps = [answer.text for answer in answers]
        new_steps = [number for number, step in enumerate(steps) if step not in self._lost_steps]
        self._lost_steps.update(steps)
        self._trials += [trial._replace(lost=number) for number in new_steps]

    def _add_crashes_in_finalizers(self, trial: Trial, points: list[Point]) -> None:
        # Try a crash at every point after the cancellation. Do so even if another trial has crashed
        # there, because a finalizer's work depends on where the run was cancelled. To save time, a
        # trial that also delays a signal skips the kinds of points that we have already tried.
        for point in points:
            if trial.late is None or point.kind not in self._kinds:
                self._add_crash(trial, point)

    def _add_crash(self, trial: Trial, point: Point) -> None:
        if not point.can_crash:
            return
        crash = trial._replace(crashes=(PlannedCrash(point.moment),))
        self._trials.append(crash)
        if point.kind not in self._kinds:
            self._kinds.add(point.kind)
            self._first_of_their_kinds.add(crash)

    def _add_arrivals(self, trial: Trial, late: LateSignal, points: list[Point]) -> None:
        for point in points:
            if point.is_withholding and point.moment.offset == AFTER:
                self._trials.append(trial._replace(late=late._replace(arrival=point.moment)))

    def _add_downtimes(self, trial: Trial, resumption: Resumption) -> None:
        # Stay down until one second after each timer is due. The rounding removes the millisecond
        # that the restart took.
        timers = sorted({int(max(0, round(seconds, 2))) + 1 for seconds in resumption.timers})
        downtimes = {it for it in timers[:_MAX_TIMERS] + timers[-1:] if it <= self._max_downtime}
        is_in_step = trial.crash is not None and trial.crash.is_in_step
        if trial in self._first_of_their_kinds:
            # For a crash in the middle of a step, try only the longest downtime, because a step can
            # have many crash points. The crashes just before and after the step are tried with
            # every downtime anyway.
            fixed = _DOWNTIMES[-1:] if is_in_step else _DOWNTIMES
            downtimes.update(int(min(each, self._max_downtime)) for each in fixed)
        elif is_in_step or trial.cancel is not None:
            return
        # Queue one trial for each downtime. Skip a downtime of 0, which `max_downtime=0` produces,
        # because we have just tried an immediate restart.
        self._trials += [_down_for(trial, each) for each in sorted(downtimes) if each]
        if trial.late is not None and resumption.lacks_signal:
            down = _down_for(trial, max(downtimes, default=0))
            self._trials.append(down._replace(late=trial.late._replace(arrival="down")))
            self._trials.append(down._replace(late=trial.late._replace(arrival="restart")))


@final
class ClientSearch:
    """The queue of trials for a sweep of a client function, which may start several runs."""

    def __init__(self, seed: int, orders: int, crashes: int, max_downtime: float) -> None:
        self._most_crashes = crashes
        self._downtimes = [int(min(each, max_downtime)) for each in _DOWNTIMES]
        self._random = Random(seed)
        self._trials = deque(Trial(seed, order) for order in range(orders))

    def __len__(self) -> int:
        """Return the number of queued trials. More may be added later."""
        return len(self._trials)

    def trials(self) -> Iterator[Trial]:
        """Yield the trials, fewest crashes first. Call `add_follow_ups` after each trial."""
        while self._trials:
            yield self._trials.popleft()

    def add_follow_ups(self, execution: Execution) -> None:
        """Queue the follow-up trials for a trial that has passed."""
        trial = execution.trial
        if trial.lost is not None:
            return
        if trial.order == 0 and not trial.crashes:
            answers = range(len(execution.history.retried_answers))
            self._trials += [trial._replace(lost=number) for number in answers]
        if len(trial.crashes) >= self._most_crashes:
            return
        # Skip the point after a bookkeeping transaction, such as claiming a run. A crash there is
        # equivalent to a crash before the next transaction.
        moments = [
            it.moment
            for it in execution.points
            if it.can_crash and (it.has_changes or it.moment.offset != AFTER)
        ]
        transactions = execution.counter.moment.transaction
        if trial.crashes and transactions:
            number = self._random.randint(1, transactions)
            moments = [RunMoment(number, self._random.choice((BEFORE, AFTER)))]
        for moment in moments:
            crash = PlannedCrash(moment, self._draw_downtime(trial))
            self._trials.append(trial._replace(crashes=(*trial.crashes, crash)))

    def _draw_downtime(self, trial: Trial) -> int:
        # The sweep tries several orders of events. In the first order, always restart immediately.
        # A bug that needs no downtime is then usually reported without one.
        if trial.order == 0 or self._random.choice((True, False)):
            return 0
        return self._random.choice(self._downtimes)


class _Suitability(NamedTuple):
    """A sort key for choosing among the trials that reach the same cleanup step.

    We repeat only the trial with the highest key, and make the cleanup step fail in that
    repetition.
    """

    has_no_crash: bool
    steps_before: int
    cancelled_at: RunMoment


class _Candidate(NamedTuple):
    trial: Trial
    suitability: _Suitability


@final
class OutageSearch:
    """The queue of trials in which a step fails in all its attempts."""

    def __init__(self) -> None:
        self._lost_steps: set[str] = set()
        self._losses: deque[Trial] = deque()
        # Maps each cleanup step to the best trial found so far in which to make that step fail.
        self._failures: dict[str, _Candidate] = {}

    def __len__(self) -> int:
        """Return the number of queued trials. More may be added later."""
        return len(self._losses) + len(self._failures)

    def trials(self) -> Iterator[Trial]:
        """Yield the trials in which all attempts of a step fail.

        Before it iterates, the caller must pass all of the sweep's other trials to
        `add_follow_ups`. It must do the same with each yielded trial, after running it.
        """
        while self._losses:
            yield self._losses.popleft()
        for place in list(self._failures):
            yield self._failures.pop(place).trial

    def add_follow_ups(self, execution: Execution) -> None:
        """Queue the follow-up trials for a trial that has passed."""
        trial = execution.trial
        if trial.outage is not None:
            return
        if not trial.crashes and trial.cancel is None and trial.lost is None:
            self._add_losses(trial, execution.history.retried_answers)
        for step in execution.outages.cleanup_steps:
            suitability = _Suitability(
                not trial.crashes, step.steps_before, trial.cancel or RunMoment(0, 0)
            )
            if (
                step.place not in self._failures
                or suitability > self._failures[step.place].suitability
            ):
                self._failures[step.place] = _Candidate(
                    trial._replace(outage=step.number), suitability
                )

    def _add_losses(self, trial: Trial, answers: list[RetriedAnswer]) -> None:
        for number, answer in enumerate(answers):
            if answer.leads_to_cleanup and answer.text not in self._lost_steps:
                self._lost_steps.add(answer.text)
                self._losses.append(trial._replace(lost=number, loses_all=True))


def _down_for(trial: Trial, seconds: int) -> Trial:
    [crash] = trial.crashes
    return trial._replace(crashes=(crash._replace(downtime=seconds),))


def _arrival_of(trial: Trial) -> object:
    return None if trial.late is None else trial.late.arrival
