"""Tell when a run has settled, although some timers, such as those of heartbeats, never end.

Heartbeats, polling and endless retries keep a run going without any progress. So time is
counted in rounds here, as in the theory of self-stabilisation (Dolev, "Self-Stabilization",
2000): a round is over when each timer that was set at its beginning has fired or been
cancelled, and no message is under way. What liveness demands must have happened after some rounds.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.timers import VirtualTimer
    from effactor_interpreters.simulation.world.world import SimulatedWorld

STEADY: Final = 5
"""A run has settled when for so many rounds only timers have fired that always come back."""

PATIENCE: Final = 100
"""After so many rounds nothing new is expected, whatever the timers are for."""

_EARLY: Final = 100
_BEATS: Final = 200


class Rounds:
    """Counts the rounds since something began.

    Args:
        ending: Whether all that is left is to settle. Then no message waits for ever: timers
            come before messages in the first rounds alone.

    Attributes:
        passed: How many rounds are over.
        steady: In how many of them, without a break up to now, only timers have fired that
            always come back.
        is_fair: Whether timers wait until no message is under way.
        is_cut: Whether a round was ended early, as others had fired often before one of its timers.
        rested: The step before which no message was under way the last time.
    """

    __slots__ = (
        "_early",
        "_ending",
        "_fired",
        "_left",
        "_others",
        "_world",
        "is_cut",
        "is_fair",
        "passed",
        "rested",
        "steady",
    )

    def __init__(self, world: SimulatedWorld, *, ending: bool = False) -> None:
        self.passed: int = 0
        self.steady: int = 0
        self.is_fair: bool = False
        self.is_cut: bool = False
        self.rested: int = world.steps
        self._world = world
        self._ending = ending
        self._left: list[VirtualTimer] = world.timers.pending()  # of those that it began with
        self._fired = 0
        self._others = False
        self._early = 0

    def fires(self, timer: VirtualTimer, *, early: bool) -> None:
        """Learn that a timer is about to fire."""
        if early:
            self._early += 1
            self.is_fair = self._ending and (self.is_fair or self._early >= _EARLY)
        else:
            self.rested = self._world.steps
            self._count()
        self._fired += 1
        self._others = self._others or not timer.recurs

    def _count(self) -> None:
        """Begin another round if this one is over."""
        left, injector = self._left, self._world.injector
        while left and (
            left[-1].cancelled or (injector is not None and injector.state.stops(left[-1]))
        ):
            left.pop()
        if left and self._fired < _BEATS:
            return
        self.is_cut = bool(left)
        self.passed += 1
        self.steady = 0 if self._others else self.steady + 1
        self.is_fair = self._ending and (self.is_fair or self.steady > 0)
        self._fired, self._others = 0, False
        self._left = self._world.timers.pending()
