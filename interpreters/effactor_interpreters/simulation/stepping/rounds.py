"""`RoundCounter`: decide when a run has settled, although its timers never end.

Heartbeats, polling and endless retries keep a run going without any progress. So time is
counted in rounds, as in the theory of self-stabilisation (Dolev, "Self-Stabilization",
2000): a round is over when each timer that was set at its beginning has fired or been
cancelled, and no message is under way. What liveness demands must have happened after some rounds.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Container

    from effactor_interpreters.simulation.events.timers import SimulatedTimer, SimulatedTimers
    from effactor_interpreters.simulation.world.counters import Counters


STEADY: Final = 5
"""A run has settled when for so many rounds only timers have fired that always come back."""

MAX_ROUNDS: Final = 100
"""After so many rounds nothing new is expected, whatever the timers are for."""

_EARLY: Final = 100
"""While a run settles, so many timers may fire before messages; then it becomes fair."""
_BEATS: Final = 200
"""After so many timers a round is cut: a distant timer must not make it endless."""


class RoundCounter:
    """Counts the rounds since something began.

    Attributes:
        passed: How many rounds are over.
        steady: In how many of them, without a break up to now, only timers have fired that
            always come back.
        is_fair: Whether timers wait until no message is under way.
        is_cut: Whether a round was ended early, as others had fired often before one of its timers.
        rested: The step before which no message was under way the last time.
    """

    def __init__(self, counters: Counters, timers: SimulatedTimers, paused: Container[str]) -> None:
        self._counters = counters
        self._timers = timers
        self._paused = paused
        self.begin()

    def begin(self, *, ending: bool = False) -> None:
        """Count from zero.

        Args:
            ending: Whether all that is left is to settle. Then no message waits for ever: timers
                come before messages in the first rounds alone.
        """
        self.passed: int = 0
        self.steady: int = 0
        self.is_fair: bool = False
        self.is_cut: bool = False
        self.rested: int = self._counters.steps
        self._ending = ending
        self._left: list[SimulatedTimer] = self._timers.pending()  # of those that it began with
        self._fired = 0
        self._others = False
        self._early = 0

    def fires(self, timer: SimulatedTimer, *, early: bool) -> None:
        """Learn that a timer is about to fire."""
        if early:
            self._early += 1
            self.is_fair = self._ending and (self.is_fair or self._early >= _EARLY)
        else:
            self.rested = self._counters.steps
            self._count()
        self._fired += 1
        self._others = self._others or not timer.recurs

    def _count(self) -> None:
        """Begin another round if this one is over."""
        left = self._left
        # A timer that has fired counts as cancelled. One of a paused actor is not waited for.
        while left and (left[-1].cancelled or left[-1].source in self._paused):
            left.pop()
        if left and self._fired < _BEATS:
            return
        self.is_cut = bool(left)
        self.passed += 1
        self.steady = 0 if self._others else self.steady + 1
        self.is_fair = self._ending and (self.is_fair or self.steady > 0)
        self._fired = 0
        self._others = False
        self._left = self._timers.pending()
