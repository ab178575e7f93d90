"""Let a program get the results of its ended steps before a timeout interrupts it.

A result needs several turns of the event loop to get from a task or a thread to its fiber, and
further turns to pass through `gather` and the like. An interrupt on that way would drop the result,
and with it the item or the lock that the step has taken.

Invariants:

* If no step has ended, the timeout expires at once.
* Otherwise it expires when the program has ended or waits again. We set no timer, and wait for no
  step that an interrupt would shorten.
* A program that never waits gets `MAX_TURNS` turns. One that runs out of fuel counts as waiting.

A durable run needs none of this inside its fibers, which all wait whenever a timer fires. Its
engine delivers the outcomes first.

Rejected: postponing each timeout by a moment, or by some turns of the loop. Steps would begin and
end after their deadline, and no fixed number is enough in each order of the simulator.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol, cast, final

from effactor.programs._program import Pure
from effactor_interpreters.fibers.fork_and_join import awaited_fibers
from effactor_interpreters.fibers.signal_order import MAX_TURNS

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


class EndingWait(Protocol):
    """A `Pending` that may have one of two further attributes, and then has this method.

    `has_result` is true if its step has ended, and the result is on its way to the fiber.
    `is_ending` is true if it only waits until cancelled or finished work has stopped.
    """

    def after_end(self, callback: Callable[[], object], /) -> None:
        """Call *callback* when that result has arrived, or that work has stopped."""


def has_ended_step(fiber: Fiber) -> bool:
    """Return whether *fiber*, or a fiber inside it, has yet to receive a result that exists."""
    return any(_is_woken(each) or _has_result(each) for each in _fibers_inside(fiber))


@final
class LastTurns:
    """Calls *expire* when the fiber *program* has used the results of its ended steps."""

    def __init__(self, program: Fiber, expire: Callable[[], None]) -> None:
        self._program = program
        self._expire = expire
        self._turns = 0
        self._ready: set[Fiber] = set()  # the fibers whose turns we have last waited for

    def begin(self) -> None:
        self._turns += 1
        if self._turns > MAX_TURNS or not self._wait_for_next_turn():
            self._expire()

    def _wait_for_next_turn(self) -> bool:
        """Arrange to look at the program again. Return False if it has nothing left to do."""
        fibers = _fibers_inside(self._program)
        # A fiber that has had its turn, and is ready without a result, has run out of fuel.
        had_turn = self._ready
        self._ready = {each for each in fibers if each.pending is None}
        if any(_is_woken(each) or each not in had_turn for each in self._ready):
            self._look_after_ready_fibers()
            return True
        waits = [each.pending for each in fibers if _has_result(each)] or _only_ending(fibers)
        if waits:
            cast("EndingWait", waits[-1]).after_end(self._look_after_ready_fibers)
        return bool(waits)

    def _look_after_ready_fibers(self) -> None:
        # The fibers of one owner take their turns in order, also in the simulator.
        follower = self._program.child(Pure(None))
        follower.on_end = lambda _: self.begin()
        follower.begin()


def _only_ending(fibers: list[Fiber]) -> list[object]:
    """Return the waits of *fibers* if an interrupt would shorten none, as for a race's losers."""
    waits: list[object] = [each.pending for each in fibers if not awaited_fibers(each)]
    return waits if all(getattr(wait, "is_ending", False) for wait in waits) else []


def _is_woken(fiber: Fiber) -> bool:
    return fiber.pending is None and fiber.next_program is None


def _has_result(fiber: Fiber) -> bool:
    return getattr(fiber.pending, "has_result", False)


def _fibers_inside(root: Fiber) -> list[Fiber]:
    """Return *root*, its branches and its forks at any depth, unless they have ended."""
    found: dict[Fiber, None] = {}
    remaining = [root]
    while remaining:
        fiber = remaining.pop()
        if fiber.outcome is None and fiber not in found:
            found[fiber] = None
            remaining += awaited_fibers(fiber)
            remaining += (fork.fiber for scope in fiber.scopes() for fork in scope.members)
    return list(found)
