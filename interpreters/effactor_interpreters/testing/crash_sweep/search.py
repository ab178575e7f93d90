"""Choose the trials of a sweep. Each that has run suggests further ones.

A trial without a crash lists the points that it passes. For one program, from them follow:

* a crash at each point, and from what the resumed run waits for, the downtimes;
* the arrival of a withheld signal after each transaction;
* a cancellation at each point, also in a thread, and a crash at each point of its finalizers;
* the loss of the answer of each step that a `retry` would repeat.

Three rules keep the number of trials proportional to the length of the run. A trial has at most one
crash, one late signal and one cancellation. A point that several trials pass is used once. And the
downtimes that no timer suggests are tried only in the first round of a loop.

A client has several orders. An order is a seed: of the scheduler, and of the delays of the steps.
The process dies at each point of each order. Each later crash is drawn from the transactions that
the last process of such a trial has made. Answers are lost in the first order.

Outages come last, for both. A retried step that has a cleanup around it loses its answer in all
attempts. Then each step of a cleanup fails, once for each way in which the cleanup was reached.
Many trials reach it in the same way; the one with the most to undo is used.

Rejected: drawing the first crash, too. A race of three runs then showed in 1 of 300 trials.
"""

from __future__ import annotations

from collections import deque
from random import Random
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor_interpreters.testing.crash_sweep.trials import (
    AFTER,
    BEFORE,
    LateSignal,
    PlannedCrash,
    RunMoment,
    Trial,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.testing.crash_sweep.execution import (
        Execution,
        Resumption,
    )
    from effactor_interpreters.testing.crash_sweep.history import RetriedAnswer
    from effactor_interpreters.testing.crash_sweep.trials import Point

_MINUTE: Final = 60
_HOUR: Final = 60 * _MINUTE
_DAY: Final = 24 * _HOUR
# Without servers, a simulation begins at midnight. So a run resumes in the next minute, in the
# afternoon, and late in the evening of another day, month and year.
_DOWNTIMES: Final = (_MINUTE + 1, 13 * _HOUR + 7 * _MINUTE + 11, 403 * _DAY + 22 * _HOUR + 1_943)
_MAX_TIMERS: Final = 3  # that get a downtime of their own, besides the last one


@final
class ProgramSearch:
    """The trials of one program that are still to run."""

    def __init__(self, seed: int, late_signals: int, max_downtime: float) -> None:
        """*late_signals* is the number of signals, or 0 if none may be late."""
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
        """Count the trials that are known to be left."""
        has_begun_cancellations = self._trials is self._cancellations
        return len(self._trials) + (0 if has_begun_cancellations else len(self._cancellations))

    def without_cancellation(self) -> Iterator[Trial]:
        """Yield these trials, the simplest first. Call `learn` after each."""
        while self._trials:
            yield self._trials.popleft()

    def with_cancellation(self) -> Iterator[Trial]:
        """Yield the other trials, after those."""
        # One queue from now on, so that the crashes which `learn` adds are yielded too.
        self._trials = self._cancellations
        # Each kind of point gets the fixed downtimes once more, after a cancellation.
        self._kinds.clear()
        return self.without_cancellation()

    def learn(self, execution: Execution) -> None:
        """Add the trials that follow from one that has passed."""
        trial = execution.trial
        if trial.lost is not None:
            return
        if trial.crashes:
            is_at_once = not trial.crashes[0].downtime
            # The other trials come from `_add_downtimes`, and would suggest themselves for ever.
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
        # Within one trial all count: an `Again` can lead to the same place in another state.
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
        # What a finalizer finds depends on where the run was cancelled, so each of its points
        # counts again. A late signal adds only the finalizers that no other trial has.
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
        # One second after a timer is due; the restart itself has taken a millisecond.
        timers = sorted({int(max(0, round(seconds, 2))) + 1 for seconds in resumption.timers})
        downtimes = {it for it in timers[:_MAX_TIMERS] + timers[-1:] if it <= self._max_downtime}
        is_in_step = trial.crash is not None and trial.crash.is_in_step
        if trial in self._first_of_their_kinds:
            # The points around the step have all of them, and a step has many awaits.
            fixed = _DOWNTIMES[-1:] if is_in_step else _DOWNTIMES
            downtimes.update(int(min(each, self._max_downtime)) for each in fixed)
        elif is_in_step or trial.cancel is not None:
            return
        # `max_downtime` may make one 0, and that is the trial which has just run.
        self._trials += [_down_for(trial, each) for each in sorted(downtimes) if each]
        if trial.late is not None and resumption.lacks_signal:
            down = _down_for(trial, max(downtimes, default=0))
            self._trials.append(down._replace(late=trial.late._replace(arrival="down")))
            self._trials.append(down._replace(late=trial.late._replace(arrival="restart")))


@final
class ClientSearch:
    """The trials of a client that are still to run."""

    def __init__(self, seed: int, orders: int, crashes: int, max_downtime: float) -> None:
        self._most_crashes = crashes
        self._downtimes = [int(min(each, max_downtime)) for each in _DOWNTIMES]
        self._random = Random(seed)
        self._trials = deque(Trial(seed, order) for order in range(orders))

    def __len__(self) -> int:
        """Count the trials that are known to be left."""
        return len(self._trials)

    def trials(self) -> Iterator[Trial]:
        """Yield the trials, those with fewer crashes first. Call `learn` after each."""
        while self._trials:
            yield self._trials.popleft()

    def learn(self, execution: Execution) -> None:
        """Add the trials that follow from one that has passed."""
        trial = execution.trial
        if trial.lost is not None:
            return
        if trial.order == 0 and not trial.crashes:
            answers = range(len(execution.history.retried_answers))
            self._trials += [trial._replace(lost=number) for number in answers]
        if len(trial.crashes) >= self._most_crashes:
            return
        # After a claim and the like, a crash does the same as before the next transaction.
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
        # The first order has none, so that a story names a downtime only if that may matter.
        if trial.order == 0 or self._random.choice((True, False)):
            return 0
        return self._random.choice(self._downtimes)


class _Merit(NamedTuple):
    """How well a trial suits the outage of a step that it has reached. The greatest is used."""

    has_no_crash: bool
    steps_before: int
    cancelled_at: RunMoment


class _Candidate(NamedTuple):
    trial: Trial
    merit: _Merit


@final
class OutageSearch:
    """The trials with an outage that are still to run, of one program or of a client."""

    def __init__(self) -> None:
        self._lost_steps: set[str] = set()
        self._losses: deque[Trial] = deque()
        self._failures: dict[str, _Candidate] = {}  # by the place of the cleanup's step

    def __len__(self) -> int:
        """Count the trials that are known to be left."""
        return len(self._losses) + len(self._failures)

    def trials(self) -> Iterator[Trial]:
        """Yield the trials. Call `learn` after each, and before that with all other trials."""
        while self._losses:
            yield self._losses.popleft()
        for place in list(self._failures):
            yield self._failures.pop(place).trial

    def learn(self, execution: Execution) -> None:
        """Add the trials that follow from one that has passed."""
        trial = execution.trial
        if trial.outage is not None:
            return
        if not trial.crashes and trial.cancel is None and trial.lost is None:
            self._add_losses(trial, execution.history.retried_answers)
        for step in execution.outages.cleanup_steps:
            merit = _Merit(not trial.crashes, step.steps_before, trial.cancel or RunMoment(0, 0))
            if step.place not in self._failures or merit > self._failures[step.place].merit:
                self._failures[step.place] = _Candidate(trial._replace(outage=step.number), merit)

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
