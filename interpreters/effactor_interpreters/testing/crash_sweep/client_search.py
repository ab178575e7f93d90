"""`ClientSearch`: chooses the trials of a client.

An order is a seed: of the scheduler, and of the delays of the steps. For each order, a trial
without a crash lists its points, and the process then dies at each of them. Each later crash is
drawn from the transactions that the last process of such a trial has made. In the first order, the
answer of each step that a `retry` would repeat is lost once.

Rejected: drawing the first crash, too. A race of three runs then showed in 1 of 300 trials.
"""

from __future__ import annotations

from collections import deque
from random import Random
from typing import TYPE_CHECKING, final

from effactor_interpreters.testing.crash_sweep.search import DOWNTIMES
from effactor_interpreters.testing.crash_sweep.trials import (
    AFTER,
    BEFORE,
    ClientTrial,
    PlannedCrash,
    RunMoment,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.testing.crash_sweep.client_execution import ClientExecution


@final
class ClientSearch:
    """The trials that are still to run."""

    def __init__(self, seed: int, orders: int, crashes: int, max_downtime: float) -> None:
        self._most_crashes = crashes
        self._downtimes = [int(min(each, max_downtime)) for each in DOWNTIMES]
        self._random = Random(seed)
        self._trials = deque(ClientTrial(seed, order) for order in range(orders))

    def trials(self) -> Iterator[ClientTrial]:
        """Yield the trials, those with fewer crashes first. Call `learn` after each."""
        while self._trials:
            yield self._trials.popleft()

    def learn(self, execution: ClientExecution) -> None:
        """Add the trials that follow from one that has passed."""
        trial = execution.trial
        if trial.lost is not None:
            return
        if trial.order == 0 and not trial.crashes:
            answers = range(len(execution.history.retried_answers))
            self._trials += [trial._replace(lost=number) for number in answers]
        if len(trial.crashes) >= self._most_crashes:
            return
        moments = execution.moments
        if trial.crashes and execution.transactions:
            number = self._random.randint(1, execution.transactions)
            moments = [RunMoment(number, self._random.choice((BEFORE, AFTER)))]
        for moment in moments:
            crash = PlannedCrash(moment, self._draw_downtime(trial))
            self._trials.append(trial._replace(crashes=(*trial.crashes, crash)))

    def _draw_downtime(self, trial: ClientTrial) -> int:
        # The first order has none, so that a story names a downtime only if that may matter.
        if trial.order == 0 or self._random.choice((True, False)):
            return 0
        return self._random.choice(self._downtimes)
