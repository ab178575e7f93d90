"""`RerunBudget`: the limit on the reruns that shrink a failure and look for its cause.

`Trials` asks the budget before each rerun, and charges it afterwards. If nothing is left, the rerun
raises `BudgetSpent`. A stage of the analysis catches that and returns what it knows so far, so no
stage needs a limit of its own. `share` keeps an early stage from using up the later stages' part.

Invariants:

* Without a time limit, only steps count, so a report is the same on every machine. The
  analysis of a saved token, or of an example of Hypothesis, never has a time limit.
* No rerun begins after the budget has ended. A rerun that has begun is never interrupted.
* If a rerun was refused, the report says that the analysis was cut short.

Rejected: the same number of steps for every failure. The cause of a race among 30 workflows takes
over 100 reruns of 2,000 steps, which are worth a minute. For a run of 10,000 steps, that minute
buys too few reruns, so the user would wait and learn no more than the first reruns have shown.
"""

import math
from collections.abc import Callable, Generator
from time import perf_counter
from typing import Final

from effactor._internal.context_managers import contextmanager

MOST_STEPS: Final = 800_000
"""The budget for a failing run of up to `_LONGEST_WITH_FULL_BUDGET` steps."""

FEWEST_STEPS: Final = 30_000
"""The budget for the longest runs."""

_LONGEST_WITH_FULL_BUDGET: Final = 2_500
"""Above this many steps, a failing run that is twice as long gets an eighth of the budget."""

_STEPS_OF_SETUP: Final = 50
"""What we charge for each rerun besides its steps, for the test's fixtures and its `reset`."""


class BudgetSpent(Exception):
    """Raised in place of a rerun for which no steps or no time are left."""


def steps_to_analyze(length: int) -> int:
    """Return the budget of steps for a failing run that has *length* steps."""
    if length <= _LONGEST_WITH_FULL_BUDGET:
        return MOST_STEPS
    return max(FEWEST_STEPS, MOST_STEPS * _LONGEST_WITH_FULL_BUDGET**3 // length**3)


class RerunBudget:
    """The steps and the seconds that are left for reruns. By default there is no limit.

    Attributes:
        has_refused: Whether `check` has refused a rerun.
        on_rerun: An optional callback, called after each rerun.
    """

    def __init__(self, steps: float = math.inf, seconds: float | None = None) -> None:
        self.has_refused: bool = False
        self.on_rerun: Callable[[], None] | None = None
        self._spent = 0
        self._limit = steps
        self._deadline = None if seconds is None else perf_counter() + seconds

    @property
    def is_late(self) -> bool:
        return self._deadline is not None and perf_counter() >= self._deadline

    @property
    def is_spent(self) -> bool:
        return self.is_late or self._spent >= self._limit

    def can_pay(self, steps: int) -> bool:
        return not self.is_spent and self._spent + steps <= self._limit

    def check(self, steps: int = 0) -> None:
        """Raise `BudgetSpent` if the budget has ended, or if fewer than *steps* are left."""
        if not self.can_pay(steps):
            self.has_refused = True
            raise BudgetSpent

    def charge(self, steps: int) -> None:
        """Pay for a rerun that has taken this many steps."""
        self._spent += _STEPS_OF_SETUP + steps
        if self.on_rerun is not None:
            self.on_rerun()

    @contextmanager
    def share(self, fraction: float) -> Generator[None]:
        """Let the block spend only a fraction of what is left. What it does not spend remains."""
        limit = self._limit
        deadline = self._deadline
        self._limit = self._spent + fraction * (limit - self._spent)
        if deadline is not None:
            now = perf_counter()
            self._deadline = now + fraction * (deadline - now)
        try:
            yield
        finally:
            self._limit = limit
            self._deadline = deadline
