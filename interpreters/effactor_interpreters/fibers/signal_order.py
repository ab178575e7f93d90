"""Lets the oldest signal win a `race`, outside of durable runs.

The branches of a race start one after the other, and need several turns to end. So a signal that a
wait finds at once could overtake an older signal for which another branch is about to wait. We hold
such a signal back until every branch waits, and then hand out the held signals, the oldest first.
A loser is interrupted before its signal is handed out, and leaves it for the next wait. The later
branches do not act meanwhile: see `paused_branches`.

Durable runs have the same rule, in `durable.machine.requests`.

Rejected:

* Reading the names of the signals from the branches' programs. A do-block does not show them.
* Holding back each signal. The oldest of all signals needs no look at the other branches.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Final, final

from effactor.programs._program import Pure
from effactor_interpreters.fibers.ancestry import ancestors
from effactor_interpreters.fibers.frames import branches_of
from effactor_interpreters.fibers.parallel import BranchGroup
from effactor_interpreters.fibers.paused_branches import PausedBranch, pause_later_branches

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber

# How many turns each branch gets to come to a wait. Without a limit, a branch that never waits
# would hold a signal or a timeout back for ever.
MAX_TURNS: Final = 100


@final
@dataclass(eq=False, repr=False)
class HeldSignal:
    """A fiber's wait for a signal that it has taken from its queue, but may not have yet.

    Attributes:
        serial: The signal's place in the order of sending.
        give_back: Puts the signal back into its queue.
        after_release: Called once the fiber has been resumed with the signal.
    """

    fiber: Fiber
    serial: int
    value: object
    give_back: Callable[[], None]
    describe: Callable[[], str]
    after_release: Callable[[], None] | None = None

    def __lt__(self, other: HeldSignal) -> bool:
        return self.serial < other.serial

    def release(self) -> None:
        self.fiber.resume(self.value, self.give_back)
        if self.after_release is not None:
            self.after_release()

    def _cancel_wait(self) -> bool:
        self.give_back()
        return True


@final
class SignalOrder:
    """Decides when the branches of one race, and of the races inside it, get their signals."""

    def __init__(self, race: BranchGroup) -> None:
        self._race = race
        self._held: list[HeldSignal] = []  # a heap
        self._paused: list[PausedBranch] = []
        self._is_releasing = False
        self._last_receiver: Fiber | None = None
        self._turns = 0

    def admits(self, fiber: Fiber) -> bool:
        """Return whether *fiber* may get the oldest of all signals now. If so, it must get it."""
        if self._held or may_win_first(self._last_receiver, fiber):
            return False
        self._last_receiver = fiber
        return True

    def hold(self, signal: HeldSignal) -> None:
        if not self._is_releasing:
            self._is_releasing = True
            self._release_after_ready_fibers()
        heappush(self._held, signal)
        self._paused += pause_later_branches(signal.fiber)

    def _release_after_ready_fibers(self) -> None:
        # The fibers of one owner take their turns in order, also in the simulator.
        follower = self._race.fiber.child(Pure(None))
        follower.on_end = self._release_oldest
        follower.begin()

    def _release_oldest(self, _outcome: object) -> None:
        self._turns += 1
        if self._turns >= MAX_TURNS or not _has_ready_fiber(self._race.branches()):
            self._turns = 0
            while self._paused and not self._held:
                self._paused.pop(0).resume()
            while self._held:
                signal = heappop(self._held)
                if signal.fiber.pending is signal:  # otherwise the fiber was interrupted
                    self._last_receiver = signal.fiber
                    signal.release()
                    break
        self._is_releasing = bool(self._held or self._paused)
        if self._is_releasing:
            self._release_after_ready_fibers()


def may_win_first(receiver: Fiber | None, fiber: Fiber) -> bool:
    """Return whether a signal's *receiver* is in another branch than *fiber*, which still runs."""
    if receiver is None:
        return False
    own = set(ancestors(fiber))
    others = [each for each in ancestors(receiver) if each not in own]
    return _has_ready_fiber(others[-1:])


def _has_ready_fiber(fibers: Sequence[Fiber]) -> bool:
    """Return whether one of *fibers*, or of the branches for which they wait, can continue."""
    remaining = list(fibers)
    while remaining:
        fiber = remaining.pop()
        if fiber.pending is None and fiber.outcome is None:
            return True
        remaining += branches_of(fiber.pending)
    return False
